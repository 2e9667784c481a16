#include "recover/old_rows.h"

#include "base/mem.h"
#include "ledger/ledger_scratch.h"
#include "parts/stage/pipeline.h"
#include "sql/filled_tables.h"
#include "table/target.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

enum { DATABASE_PATIENCE_MS = 10000 };

struct old_rows {
    struct survey *survey;
    const char *topic;
    struct database_admin *admin; /* NULL = the table is in the ledger */
    const struct target *target;
    char *where; /* SQL: the row may have an offset of the old topic */
    bool compares_offsets;
};

/* What the table does with kafka_offset, from the least harmful use on. */
enum offset_use {
    OFFSET_UNUSED,
    OFFSET_FOR_RETRY,   /* the table has a key, so a retry compares it */
    OFFSET_IN_WIDE_KEY, /* with other columns, which may tell the two topics apart */
    OFFSET_IS_VERSION,
    OFFSET_WITH_TOPIC, /* a unique key has only it, kafka_topic and perhaps kafka_partition */
    OFFSET_WITHOUT_TOPIC,
};

static enum offset_use key_use(const struct table_def *def, const struct table_key *key)
{
    size_t counts[COLUMN_SOURCES] = {0};

    for (size_t i = 0; i < key->count; i++) {
        counts[def->columns[key->columns[i]].source]++;
    }
    if (counts[FROM_OFFSET] == 0) {
        return OFFSET_FOR_RETRY;
    }
    if (counts[FROM_TOPIC] + counts[FROM_PARTITION] + counts[FROM_OFFSET] < key->count) {
        return OFFSET_IN_WIDE_KEY;
    }
    return counts[FROM_TOPIC] > 0 ? OFFSET_WITH_TOPIC : OFFSET_WITHOUT_TOPIC;
}

static enum offset_use table_use(const struct table_def *def, const char *version)
{
    const struct column *offset = def == NULL ? NULL : def->parts[FROM_OFFSET];
    enum offset_use use = OFFSET_UNUSED;

    for (size_t i = 0; offset != NULL && i < def->key_count; i++) {
        enum offset_use one = key_use(def, &def->keys[i]);

        use = one > use ? one : use;
    }
    if (use != OFFSET_UNUSED && use < OFFSET_IS_VERSION && version != NULL &&
        strcasecmp(version, offset->name) == 0) {
        return OFFSET_IS_VERSION;
    }
    return use;
}

static bool old_rows_exist(const struct old_rows *rows, bool *exist_out, struct err *err)
{
    int64_t count = 0;
    bool ok;

    if (rows->admin != NULL) {
        return database_admin_has_rows(rows->admin, rows->target->def, rows->where, exist_out, err);
    }
    ok = filled_tables_count_rows(rows->survey->ledger, rows->target->name, rows->where, 1, &count,
                                  err);
    *exist_out = count > 0;
    return ok;
}

/* The table has old rows. Fills `harm` if the new topic's records would do some. */
static void old_rows_tell(const struct old_rows *rows, enum offset_use use, struct err *harm)
{
    const struct table_def *def = rows->target->def;
    const char *offset = def->parts[FROM_OFFSET]->sql_name;
    const struct column *topic = def->parts[FROM_TOPIC];

    if (use == OFFSET_WITH_TOPIC && topic != NULL) {
        err_set(harm, ERR_DECISION, 0,
                "a unique key of the table %s has kafka_offset, so the new topic's records would "
                "overwrite the old one's rows. First give those another topic name: "
                "UPDATE %s SET %s = '%s@%" PRId64 "' WHERE %s = '%s';",
                def->name, def->name, topic->sql_name, rows->topic, survey_wall_ms() / 1000,
                topic->sql_name, rows->topic);
    } else if (use == OFFSET_WITHOUT_TOPIC) {
        err_set(harm, ERR_DECISION, 0,
                "a unique key of the table %s has kafka_offset, so the new topic's records would "
                "overwrite the old one's rows. First set output.table to a new table",
                def->name);
    } else if (use == OFFSET_IS_VERSION) {
        err_set(harm, ERR_DECISION, 0,
                "kafka_offset is the version of the table %s, so the new topic's records would be "
                "dropped as older than their rows. First reset it: UPDATE %s SET %s = -1 WHERE %s;",
                def->name, def->name, offset, rows->where);
    } else if (use == OFFSET_IN_WIDE_KEY) {
        fprintf(stderr,
                "warning: a unique key of the table %s has kafka_offset. A record of the new topic "
                "overwrites an old row if the key's other columns are equal, too.\n",
                def->name);
    } else {
        fprintf(
            stderr,
            "warning: retry compares kafka_offset, and would take the new topic's records for "
            "older than the rows of %s. To prevent that, run this before the job starts: UPDATE "
            "%s SET %s = -1 WHERE %s;\n",
            def->name, def->name, offset, rows->where);
    }
}

static bool old_rows_judge(struct old_rows *rows, struct err *harm, struct err *err)
{
    const struct table_def *def = rows->target->def;
    const struct config *config = rows->survey->config;
    const enum offset_use use = table_use(def, config->table.version);
    const struct column *topic;
    const char *offset;
    bool exist = false;

    if (use == OFFSET_UNUSED) {
        return true;
    }
    if (harm == NULL) {
        rows->compares_offsets = true;
        return true;
    }
    /* The entries of oncesink_set_aside don't tell which topic of that name they are of. */
    if (config->group_share && config->on_bad_record != ON_BAD_RECORD_STOP) {
        fprintf(stderr,
                "warning: '%s' was recreated, and the table %s compares kafka_offset. So don't "
                "retry dead letters of the old topic: they may replace the new one's rows. Insert "
                "them yourself.\n",
                rows->topic, def->name);
        rows->survey->answer.lost.is_unknown = true;
    }
    topic = use == OFFSET_WITHOUT_TOPIC ? NULL : def->parts[FROM_TOPIC];
    offset = def->parts[FROM_OFFSET]->sql_name;
    rows->where = topic == NULL
                      ? mem_print("%s >= 0", offset)
                      : mem_print("%s = '%s' AND %s >= 0", topic->sql_name, rows->topic, offset);
    if (!old_rows_exist(rows, &exist, err)) {
        return false;
    }
    if (exist) {
        old_rows_tell(rows, use, harm);
    }
    return true;
}

/* harm->kind stays ERR_NONE if there is none, or if nothing tells. NULL: only retries matter,
 * and the result says whether the table compares their offsets. */
static bool old_rows_ask(struct survey *survey, const char *topic, struct err *harm)
{
    const struct config *config = survey->config;
    struct old_rows rows = {.survey = survey, .topic = topic};
    struct pipeline *pipeline = NULL;
    struct ledger *scratch = NULL;
    struct err err = {0};
    bool ok;

    if (config->output_table == NULL) {
        if (config->database != NULL && harm != NULL) {
            answer_add(&survey->answer,
                       "If the SQL puts offsets into a unique key, the new topic's "
                       "records overwrite the old one's rows.");
        }
        return false;
    }
    if (config->database != NULL) {
        rows.admin =
            database_admin_new(config, (struct patience){.timeout_ms = DATABASE_PATIENCE_MS});
    }
    ok = ledger_scratch_open(config->ledger_path, config->job_name, false, &scratch, &err) &&
         pipeline_open(config, scratch, 0, &pipeline, &err) &&
         (rows.admin == NULL || database_admin_load_tables(rows.admin, pipeline, &err));
    if (ok) {
        rows.target = targets_find(output_table_targets(pipeline->table), topic);
        ok = old_rows_judge(&rows, harm, &err);
    }
    if (!ok && harm == NULL) {
        fprintf(stderr, "warning: the table of '%s' can't be checked: %s\n", topic, err.text);
        rows.compares_offsets = true;
    } else if (!ok) {
        fprintf(stderr,
                "warning: the table of '%s' can't be checked. If a unique key or the version has "
                "kafka_offset, the new topic's records overwrite old rows, or are dropped: %s\n",
                topic, err.text);
        survey->answer.lost.is_unknown = true;
    }
    free(rows.where);
    pipeline_close(pipeline);
    ledger_close(scratch);
    database_admin_free(rows.admin);
    return rows.compares_offsets;
}

bool old_rows_compare_offsets(struct survey *survey, const char *topic)
{
    return old_rows_ask(survey, topic, NULL);
}

void old_rows_warn(struct survey *survey, const char *topic)
{
    struct err harm = {0};

    (void)old_rows_ask(survey, topic, &harm);
    if (harm.kind != ERR_NONE) {
        fprintf(stderr, "warning: %s\n", harm.text);
        survey->answer.lost.is_unknown = true;
    }
}

bool old_rows_check(struct survey *survey, const char *topic, struct err *err)
{
    const struct topic_info *info = topic_sides_find(&survey->metadata, SIDE_INPUTS, topic);
    struct err harm = {0};

    if (info == NULL || info->topic_id[0] == '\0') {
        old_rows_warn(survey, topic);
        return true;
    }
    (void)old_rows_ask(survey, topic, &harm);
    if (harm.kind != ERR_NONE) {
        *err = harm;
    }
    return harm.kind == ERR_NONE;
}
