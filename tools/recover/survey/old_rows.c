#include "recover/survey/old_rows.h"

#include "job/stage/pipeline.h"
#include "ledger/ledger_scratch.h"
#include "sql/filled_tables.h"
#include "table/def/old_offsets.h"
#include "table/target/target.h"

#include <stdio.h>
#include <stdlib.h>

enum { DATABASE_PATIENCE_MS = 10000 };

struct old_rows {
    struct survey *survey;
    const char *topic;
    struct database_admin *admin; /* NULL = the table is in the ledger */
    const struct target *target;
    char *where; /* SQL: the row may have an offset of the old topic */
    bool compares_offsets;
};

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

    if (use >= OFFSET_IS_VERSION) {
        (void)old_offsets_refuse(def, use, rows->topic, survey_wall_ms(), harm);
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
    const enum offset_use use = old_offsets_use(def, config->table.version);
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
    free(rows->where);
    rows->where = old_offsets_condition(def, use, rows->topic);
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
    ok = ledger_scratch_open(survey->view.path, config->job_name, false, &scratch, &err) &&
         pipeline_open(config, scratch, 0, &pipeline, &err) &&
         (rows.admin == NULL || database_admin_load_tables(rows.admin, pipeline, &err));
    if (ok) {
        const struct topic_target *input =
            targets_find_topic(output_table_targets(pipeline->table), topic);

        for (size_t i = 0; ok && i < input->table_count; i++) {
            rows.target = input->tables[i]->target;
            ok = old_rows_judge(&rows, harm, &err);
        }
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
