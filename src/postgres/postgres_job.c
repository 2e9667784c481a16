#include "postgres/postgres_job.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/strbuf.h"
#include "config/config_inputs.h"
#include "table/def/table_form.h"

#include <inttypes.h>
#include <stdlib.h>

#define TABLE_SQL                                                                                  \
    "CREATE TABLE IF NOT EXISTS oncesink_job (job text PRIMARY KEY, "                              \
    "ledger text NOT NULL DEFAULT '', batch bigint NOT NULL DEFAULT 0, "                           \
    "stamp text NOT NULL DEFAULT '', incarnation text NOT NULL DEFAULT '', "                       \
    "offsets jsonb NOT NULL DEFAULT '[]', written timestamptz NOT NULL DEFAULT now())"

#define SHARED          "shared" /* instead of a ledger's uuid */
#define WRITTEN_COLUMNS "ledger, batch, stamp, incarnation"

#define LOCK_SQL                                                                                   \
    "INSERT INTO oncesink_job (job) VALUES (%s) "                                                  \
    "ON CONFLICT (job) DO UPDATE SET job = excluded.job RETURNING " WRITTEN_COLUMNS

/* Continues a RETURNING. A staged batch can't get smaller, so with a time limit it might never be
 * written. Only newer servers have transaction_timeout. postgres_on_notice needs the warnings. The
 * savepoints are those of postgres_write.c. */
#define FOR_BATCH_SQL                                                                              \
    ", to_json(now()) #>> '{}', CASE WHEN current_setting('transaction_timeout', true) <> '0' "    \
    "THEN set_config('transaction_timeout', '0', true) END; "                                      \
    "SET LOCAL statement_timeout = 0; SET LOCAL client_min_messages = warning; "                   \
    "SAVEPOINT rows; SAVEPOINT chunk"

/* postgres_job.tables, whether the job is shared or not. */
#define TABLES_SQL "coalesce(offsets -> 0 -> 'tables', offsets -> 'tables', '[]')"

/* The row's word for table_form_partitioned_key; null before the first batch. A row may lack the
 * word. A lone job with the key `old_tables` has then used the record's key, and one without it the
 * primary key. Of a shared job nothing tells. */
#define KEY_SQL                                                                                    \
    "CASE WHEN ledger = '" SHARED "' THEN coalesce(offsets ->> 'partitioned_key', 'undecided') "   \
    "WHEN batch > 0 THEN coalesce(offsets -> 0 ->> 'partitioned_key', "                            \
    "CASE WHEN offsets -> 0 ? 'old_tables' THEN 'record' ELSE 'primary' END) END"

#define MAPPING_SQL "coalesce(coalesce(offsets -> 0, offsets) ->> 'mapping', '')"

enum { LEDGER, BATCH, STAMP, INCARNATION, WRITTEN_COUNT }; /* WRITTEN_COLUMNS */

static void job_from_row(const struct postgres *postgres, struct postgres_job *found)
{
    struct rows_written *written = &found->written;

    *found = (struct postgres_job){.has_table = true};
    if (postgres_row_count(postgres) > 0) {
        snprintf(written->ledger, sizeof(written->ledger), "%s",
                 postgres_text(postgres, 0, LEDGER));
        written->batch = postgres_number(postgres, 0, BATCH);
        snprintf(written->stamp, sizeof(written->stamp), "%s", postgres_text(postgres, 0, STAMP));
        snprintf(found->incarnation, sizeof(found->incarnation), "%s",
                 postgres_text(postgres, 0, INCARNATION));
        found->is_shared = strcmp(written->ledger, SHARED) == 0;
    }
}

bool postgres_job_run(struct postgres *postgres, const char *sql, const char *job, const char *rest,
                      struct err *err)
{
    return postgres_runf(postgres, err, "%s WHERE job = %s%s", sql, postgres_literal(postgres, job),
                         rest);
}

bool postgres_job_read(struct postgres *postgres, const char *job, bool wait,
                       struct postgres_job *found_out, struct err *err)
{
    *found_out = (struct postgres_job){0};
    if (!postgres_run_test(postgres, mem_text("SELECT to_regclass('oncesink_job') IS NOT NULL"),
                           &found_out->has_table, err)) {
        return false;
    }
    if (!found_out->has_table) {
        return true;
    }
    if (!postgres_job_run(postgres, "SELECT " WRITTEN_COLUMNS " FROM oncesink_job", job,
                          wait ? " FOR UPDATE" : "", err)) {
        return false;
    }
    job_from_row(postgres, found_out);
    return true;
}

/* A row may lack `began` and the repeats. Then any batch may have retried. */
bool postgres_job_read_inputs(struct postgres *postgres, const char *job,
                              struct postgres_job *found, struct ledger_inputs *inputs_out,
                              struct err *err)
{
    enum { TOPIC, PARTITION, OFFSET, TOPIC_ID, BEGAN, RETRIED, REREAD, HAS_UNSENT };

    *inputs_out = (struct ledger_inputs){0};
    if (found->written.batch == 0) {
        return true; /* the table may be missing, too */
    }
    if (!postgres_job_run(
            postgres,
            "SELECT topic, partition, \"offset\", topic_id, coalesce(began, -1), "
            "coalesce(max(retried) OVER (), batch), coalesce(max(reread) OVER (), 0), "
            "count(unsent) OVER () > 0 "
            "FROM oncesink_job, jsonb_to_recordset(offsets) "
            "AS i (topic text, partition int, \"offset\" bigint, topic_id text, "
            "began bigint, retried bigint, reread bigint, unsent text)",
            job, " ORDER BY topic COLLATE \"C\", partition", err)) {
        return false;
    }
    inputs_out->count = (size_t)postgres_row_count(postgres);
    inputs_out->items = mem_array(inputs_out->count, sizeof(*inputs_out->items));
    for (int i = 0; i < (int)inputs_out->count; i++) {
        struct ledger_input *input = &inputs_out->items[i];

        input->topic = mem_text(postgres_text(postgres, i, TOPIC));
        input->partition = (int32_t)postgres_number(postgres, i, PARTITION);
        input->next_offset = postgres_number(postgres, i, OFFSET);
        snprintf(input->topic_id, TOPIC_ID_SIZE, "%s", postgres_text(postgres, i, TOPIC_ID));
        input->began_offset = postgres_number(postgres, i, BEGAN);
        found->repeats.retried = postgres_number(postgres, i, RETRIED);
        found->repeats.reread = postgres_number(postgres, i, REREAD);
        found->has_unsent = postgres_is_true(postgres, i, HAS_UNSENT);
    }
    return true;
}

bool postgres_job_read_unsent(struct postgres *postgres, const char *job, char **list_out,
                              struct err *err)
{
    if (!postgres_job_run(postgres, "SELECT max(offsets -> 0 ->> 'unsent') FROM oncesink_job", job,
                          "", err)) {
        return false;
    }

    const char *list = postgres_text(postgres, 0, 0);

    *list_out = list[0] == '\0' ? NULL : mem_text(list);
    return true;
}

bool postgres_job_delete_unsent(struct postgres *postgres, const char *job, const char *stamp,
                                struct err *err)
{
    return postgres_runf(postgres, err,
                         "UPDATE oncesink_job SET offsets = offsets #- '{0,unsent}' "
                         "WHERE job = %s AND stamp = '%s' AND offsets -> 0 ? 'unsent'",
                         postgres_literal(postgres, job), stamp);
}

bool postgres_job_read_facts(struct postgres *postgres, const char *job, char **json_out,
                             struct err *err)
{
    if (!postgres_job_run(postgres, "SELECT max(offsets ->> 0) FROM oncesink_job", job, "", err)) {
        return false;
    }
    *json_out = mem_text(postgres_text(postgres, 0, 0));
    return true;
}

bool postgres_job_agree_on_key(struct postgres *postgres, const char *job,
                               enum partitioned_key ours, enum partitioned_key *key_out,
                               struct err *err)
{
    enum partitioned_key key;
    bool ok = true;

    if (!postgres_job_run(postgres, "SELECT max(" KEY_SQL ") FROM oncesink_job", job, "", err)) {
        return false;
    }
    key = table_form_partitioned_key(postgres_text(postgres, 0, 0));
    if (key == PARTITIONED_KEY_AUTO) {
        key = ours != PARTITIONED_KEY_AUTO ? ours : PARTITIONED_KEY_RECORD;
    } else if (key == PARTITIONED_KEY_UNDECIDED &&
               (ours == PARTITIONED_KEY_RECORD || ours == PARTITIONED_KEY_PRIMARY)) {
        ok = postgres_runf(
            postgres, err,
            POSTGRES_BEGIN POSTGRES_MEMBER_LOCKS
            "UPDATE oncesink_job SET offsets = offsets || '{\"partitioned_key\":\"%s\"}' "
            "WHERE job = %s AND ledger = '" SHARED "'; COMMIT",
            table_form_partitioned_word(ours), postgres_literal(postgres, job));
        key = ours;
    }
    if (ok) {
        *key_out = key;
    }
    return ok;
}

/* A shared job's row has a batch from its first start on: `is_new` says that none is written. */
bool postgres_job_read_mapping(struct postgres *postgres, const char *job,
                               struct postgres_mapping *mapping_out, struct err *err)
{
    struct postgres_job found;

    *mapping_out = (struct postgres_mapping){0};
    if (!postgres_job_read(postgres, job, false, &found, err) ||
        (found.written.batch > 0 &&
         !postgres_job_run(postgres, "SELECT " MAPPING_SQL ", offsets ? 'is_new' FROM oncesink_job",
                           job, "", err))) {
        return false;
    }
    if (found.written.batch > 0 && postgres_row_count(postgres) > 0) {
        mapping_out->text = mem_text(postgres_text(postgres, 0, 0));
        mapping_out->has_rows = !postgres_is_true(postgres, 0, 1);
    }
    return true;
}

bool postgres_job_put_mapping(struct postgres *postgres, const char *job, const char *mapping,
                              bool is_shared, struct err *err)
{
    return postgres_runf(postgres, err,
                         POSTGRES_BEGIN POSTGRES_MEMBER_LOCKS
                         "UPDATE oncesink_job SET offsets = jsonb_set(offsets, CASE ledger "
                         "WHEN '" SHARED "' THEN '{mapping}' ELSE '{0,mapping}' END::text[], "
                         "to_jsonb(%s::text)) WHERE job = %s",
                         postgres_literal(postgres, mapping), postgres_literal(postgres, job)) &&
           (!is_shared ||
            postgres_job_run(postgres, "UPDATE oncesink_offset SET owner = ''", job, "", err)) &&
           postgres_runf(postgres, err, "COMMIT");
}

bool postgres_job_make_table(struct postgres *postgres, struct err *err)
{
    return postgres_run(postgres, mem_text(POSTGRES_CREATE_LOCK "; " TABLE_SQL), err) ||
           (err->kind == ERR_DECISION &&
            err_wrap(err,
                     "the job can't make its table oncesink_job; oncesink-postgres(7), "
                     "Permissions, has the statement. Run it as a role that may create tables"));
}

bool postgres_job_try(struct postgres *postgres, struct err *err)
{
    return postgres_run(
        postgres,
        mem_text("INSERT INTO oncesink_job (job) SELECT '' WHERE false "
                 "ON CONFLICT (job) DO UPDATE SET job = excluded.job RETURNING " WRITTEN_COLUMNS),
        err);
}

bool postgres_job_run_begin(struct postgres *postgres, char *sql, int columns,
                            struct postgres_xact_start *begun_out, struct err *err)
{
    bool ok =
        postgres_run(postgres, mem_print("%s%s", sql, begun_out != NULL ? FOR_BATCH_SQL : ""), err);

    free(sql);
    if (ok && begun_out != NULL && postgres_row_count(postgres) > 0) {
        snprintf(begun_out->text, sizeof(begun_out->text), "%s",
                 postgres_text(postgres, 0, columns));
    }
    return ok;
}

bool postgres_job_begin_ahead(struct postgres *postgres, const char *job, struct err *err)
{
    return postgres_ask_ahead(
        postgres, mem_print(POSTGRES_BEGIN LOCK_SQL FOR_BATCH_SQL, postgres_literal(postgres, job)),
        err);
}

bool postgres_job_begin(struct postgres *postgres, const char *job,
                        struct postgres_xact_start *begun_out, struct postgres_job *found_out,
                        struct err *err)
{
    const char *locks = begun_out == NULL ? POSTGRES_MEMBER_LOCKS : "";
    bool ok = postgres_job_run_begin(
        postgres, mem_print(POSTGRES_BEGIN "%s" LOCK_SQL, locks, postgres_literal(postgres, job)),
        WRITTEN_COUNT, begun_out, err);

    if (ok) {
        job_from_row(postgres, found_out);
    }
    return ok;
}

/* Adds an item of `offsets`, without its closing brace. Names and ids of topics have nothing that
 * needs quoting. */
static void job_open_item(struct buffer *json, const struct ledger_inputs *inputs, size_t index)
{
    const struct ledger_input *input = &inputs->items[index];

    strbuf_add(json,
               "%s{\"topic\":\"%s\",\"partition\":%d,\"offset\":%" PRId64
               ",\"topic_id\":\"%s\",\"began\":%" PRId64,
               index == 0 ? "" : ",", input->topic, (int)input->partition, input->next_offset,
               input->topic_id, input->began_offset);
}

/* The facts about the whole job are stored in the first input's item: the job may not be allowed to
 * add a column, and readers expect an input in each item. */
bool postgres_job_commit(struct postgres *postgres, const char *job, const struct postgres_job *now,
                         const struct ledger_inputs *inputs, struct err *err)
{
    struct buffer json = {0};
    const char *mapping =
        now->mapping != NULL ? postgres_literal(postgres, now->mapping) : MAPPING_SQL;
    bool ok;

    strbuf_add(&json, "[");
    for (size_t i = 0; i < inputs->count; i++) {
        job_open_item(&json, inputs, i);
        if (i == 0) {
            strbuf_add(&json, ",\"retried\":%" PRId64 ",\"reread\":%" PRId64 ",\"forms\":%s",
                       now->repeats.retried, now->repeats.reread,
                       now->forms != NULL ? now->forms : "{}");
            strbuf_add(&json, ",\"partitioned_key\":\"%s\",\"tables\":%s",
                       table_form_partitioned_word(now->partitioned_key), now->tables);
        }
        if (i == 0 && now->unsent != NULL) {
            strbuf_add(&json, ",\"unsent\":\"%s\"", now->unsent);
        }
        strbuf_add(&json, "}");
    }
    strbuf_add(&json, "]");
    ok = postgres_runf(postgres, err,
                       "UPDATE oncesink_job SET (" WRITTEN_COLUMNS ") = ('%s', %" PRId64
                       ", '%s', '%s'), written = now(), "
                       "offsets = jsonb_set(%s, '{0,mapping}', to_jsonb(%s::text)) "
                       "WHERE job = %s; COMMIT",
                       now->written.ledger, now->written.batch, now->written.stamp,
                       now->incarnation, postgres_literal(postgres, json.at), mapping,
                       postgres_literal(postgres, job));
    buffer_deinit(&json);
    return ok;
}

/* The items keep their order and their other keys, which upgrade_job_row reads. */
bool postgres_job_commit_offsets(struct postgres *postgres, const char *job,
                                 const struct ledger_inputs *inputs, int64_t reread,
                                 struct err *err)
{
    struct buffer items = {0};

    for (size_t i = 0; i < inputs->count; i++) {
        job_open_item(&items, inputs, i);
        strbuf_add(&items, "}");
    }
    return postgres_runf(
        postgres, err,
        "UPDATE oncesink_job SET offsets = jsonb_set((SELECT jsonb_agg(coalesce("
        "jsonb_set(stored, '{offset}', given -> 'offset'), stored, given) ORDER BY place) "
        "FROM jsonb_array_elements(offsets) WITH ORDINALITY s (stored, place) "
        "FULL JOIN jsonb_array_elements('[%s]') g (given) "
        "ON stored -> 'topic' = given -> 'topic' AND stored -> 'partition' = given -> 'partition'"
        "), '{0,reread}', '%" PRId64 "') WHERE job = %s; COMMIT",
        postgres_keep(postgres, strbuf_take(&items)), reread, postgres_literal(postgres, job));
}

#define ALL_TABLES_SQL                                                                             \
    "(SELECT jsonb_agg(DISTINCT i) FROM jsonb_array_elements(" TABLES_SQL " || added) i)"

/* Each member knows only some of the tables, so none takes any away. */
bool postgres_job_add_tables(struct postgres *postgres, const char *job, const char *tables,
                             bool is_start, struct err *err)
{
    return postgres_runf(
        postgres, err,
        POSTGRES_BEGIN POSTGRES_MEMBER_LOCKS
        "UPDATE oncesink_job SET offsets = CASE ledger WHEN '" SHARED "' THEN offsets - 'is_new' "
        "|| jsonb_build_object('tables', " ALL_TABLES_SQL ") "
        "ELSE jsonb_set(offsets, '{0,tables}', " ALL_TABLES_SQL ") END "
        "FROM (SELECT jsonb '%s' AS added) a "
        "WHERE job = %s AND %s AND NOT " TABLES_SQL " @> added; COMMIT",
        tables, postgres_literal(postgres, job),
        is_start ? "batch > 0 AND NOT offsets ? 'is_new'" : "ledger = '" SHARED "'");
}

bool postgres_job_find_other(struct postgres *postgres, const struct config *config, int64_t table,
                             char **job_out, struct err *err)
{
    if (!postgres_run(postgres,
                      mem_print("SELECT DISTINCT job, i ->> 'topic' FROM oncesink_job, "
                                "jsonb_array_elements(" TABLES_SQL ") i "
                                "WHERE i ->> 'oid' = '%" PRId64 "' ORDER BY 1",
                                table),
                      err)) {
        return false;
    }
    *job_out = NULL;
    for (int row = 0; *job_out == NULL && row < postgres_row_count(postgres); row++) {
        if (strcmp(postgres_text(postgres, row, 0), config->job_name) != 0 &&
            !config_inputs_has(config, postgres_text(postgres, row, 1))) {
            *job_out = mem_text(postgres_text(postgres, row, 0));
        }
    }
    return true;
}

/* The statement only lets that job's row forget its tables, so it can't harm that job. */
static char *job_tell_ahead(const struct config *config, const char *other, int64_t offset,
                            const struct shared_offset *ours)
{
    char *name = postgres_quote_text(other);
    char *text = mem_print(
        "job '%s' is at offset %" PRId64 " of '%s'[%d], and this job only at %" PRId64
        ". Both fill the same table from that topic. %s. If this job shall write those records "
        "anyway, stop that job, and run: UPDATE oncesink_job SET offsets = offsets #- CASE ledger "
        "WHEN '" SHARED "' THEN '{tables}'::text[] ELSE '{0,tables}' END WHERE job = %s;",
        other, offset, ours->topic, (int)ours->partition, ours->next_offset,
        config->start_takeover ? "Before a new job's first start, give the connector the old job's "
                                 "offsets, as in oncesink-jdbc(7)"
                               : "Continue with that job, or empty the table, or fill another one",
        name);

    free(name);
    return text;
}

bool postgres_job_find_ahead(struct postgres *postgres, const struct config *config,
                             const char *tables, const struct shared_offsets *next,
                             char **fault_out, struct err *err)
{
    enum { JOB, TOPIC, PARTITION, OFFSET, TOPIC_ID };
    static const char MAY_READ[] =
        "SELECT has_table_privilege(to_regclass('oncesink_job'), 'SELECT'), "
        "has_table_privilege(to_regclass('oncesink_offset'), 'SELECT')";
    static const char OF_SHARED[] = "UNION ALL SELECT topic, partition, next_offset, topic_id FROM "
                                    "oncesink_offset WHERE job = j.job";
    char *sql;

    *fault_out = NULL;
    if (!postgres_run(postgres, mem_text(MAY_READ), err)) {
        return false;
    }
    if (!postgres_is_true(postgres, 0, 0)) {
        return true;
    }
    sql = mem_print("SELECT job, o.* FROM oncesink_job j, LATERAL (SELECT * FROM "
                    "jsonb_to_recordset(CASE ledger WHEN '" SHARED "' THEN '[]' ELSE offsets END) "
                    "AS i (topic text, partition int, \"offset\" bigint, topic_id text) %s) o "
                    "WHERE (job, topic) IN (SELECT job, t ->> 'topic' "
                    "FROM oncesink_job, jsonb_array_elements(" TABLES_SQL ") t "
                    "WHERE t IN (SELECT jsonb_array_elements('%s'))) ORDER BY written DESC, 2, 3",
                    postgres_is_true(postgres, 0, 1) ? OF_SHARED : "", tables);
    if (!postgres_run(postgres, sql, err)) {
        return false;
    }
    for (int row = 0; *fault_out == NULL && row < postgres_row_count(postgres); row++) {
        const char *other = postgres_text(postgres, row, JOB);
        const char *id = postgres_text(postgres, row, TOPIC_ID);
        const int64_t offset = postgres_number(postgres, row, OFFSET);
        const struct shared_offset *ours =
            shared_offsets_find(next, postgres_text(postgres, row, TOPIC),
                                (int32_t)postgres_number(postgres, row, PARTITION));

        /* Another cluster may have a topic of the same name. */
        if (ours != NULL && offset > ours->next_offset && strcmp(other, config->job_name) != 0 &&
            (id[0] == '\0' || ours->topic_id[0] == '\0' || strcmp(id, ours->topic_id) == 0)) {
            *fault_out = job_tell_ahead(config, other, offset, ours);
        }
    }
    return true;
}

/* A process that runs alone stops at the other ledger's name, if the batch is above 0. */
bool postgres_job_commit_shared(struct postgres *postgres, const char *job,
                                enum partitioned_key key, const char *mapping, struct err *err)
{
    return postgres_runf(
        postgres, err,
        "UPDATE oncesink_job SET ledger = '" SHARED "', "
        "batch = greatest(batch, 1), stamp = '', incarnation = '', written = now(), "
        "offsets = jsonb_build_object('partitioned_key', coalesce(" KEY_SQL ", '%s'), "
        "'tables', " TABLES_SQL ", "
        "'mapping', CASE WHEN batch > 0 THEN " MAPPING_SQL " ELSE %s END) || CASE "
        "WHEN batch = 0 OR offsets ? 'is_new' THEN jsonb '{\"is_new\":true}' ELSE '{}' END "
        "WHERE job = %s; COMMIT",
        table_form_partitioned_word(key),
        postgres_literal(postgres, mapping != NULL ? mapping : ""),
        postgres_literal(postgres, job));
}

bool postgres_job_delete(struct postgres *postgres, const char *job, struct err *err)
{
    struct postgres_job found;

    return postgres_job_read(postgres, job, false, &found, err) &&
           (!found.has_table ||
            postgres_job_run(postgres, "DELETE FROM oncesink_job", job, "", err));
}

/* Terminates the role's sessions that are changing oncesink_job, and that match a condition. */
#define TERMINATE_OLD_SQL                                                                          \
    "SELECT pg_terminate_backend(pid) FROM (SELECT pid FROM pg_stat_activity "                     \
    "WHERE datname = current_database() AND usename = session_user AND %s = %s AND pid IN "        \
    "(SELECT pid FROM pg_locks WHERE relation = 'oncesink_job'::regclass AND "                     \
    "mode = 'RowExclusiveLock') OFFSET 0) old"

/* A transaction of an earlier process is found by the job's name (application_name). Once this
 * process has begun a transaction, only that one's start time is used. Otherwise two copies of a
 * job could terminate each other's sessions for ever. */
bool postgres_job_terminate_old(struct postgres *postgres, const char *job,
                                const struct postgres_xact_start *begun, struct err *err)
{
    bool is_own = begun->text[0] != '\0';
    bool ok =
        postgres_runf(postgres, err, TERMINATE_OLD_SQL, is_own ? "xact_start" : "application_name",
                      postgres_literal(postgres, is_own ? begun->text : job));

    if (ok && postgres_row_count(postgres) > 0) {
        log_notice("the job has ended the transaction that its last connection left open in the "
                   "database");
    }
    /* Without the permission for this, the job waits for the lock, and says so. */
    return ok || err->kind == ERR_DECISION;
}
