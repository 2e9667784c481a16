#include "postgres/postgres_offset.h"

#include "base/log.h"
#include "base/strbuf.h"

#include <inttypes.h>

/* A living owner has ended its batch before it gives a partition up. So postgres_offset_acquire
 * only waits for a process that hangs, or whose machine is gone. */
enum { ACQUIRE_LOCK_MS = 1000 };

/* oncesink-availability(7) has the same statements, for roles that may not create tables. */
#define TABLES_SQL                                                                                 \
    "CREATE TABLE IF NOT EXISTS oncesink_offset (job text, topic text, partition integer, "        \
    "topic_id text NOT NULL, next_offset bigint NOT NULL, owner text NOT NULL, "                   \
    "PRIMARY KEY (job, topic, partition)); "                                                       \
    "CREATE TABLE IF NOT EXISTS oncesink_set_aside ("                                              \
    "id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, job text NOT NULL, topic text NOT NULL, " \
    "partition integer NOT NULL, record_offset bigint NOT NULL, state text NOT NULL, "             \
    "reason text NOT NULL, noted timestamptz NOT NULL DEFAULT now(), timestamp_ms bigint, "        \
    "key bytea, value bytea, headers bytea, refused_row bytea, packed_row bytea); "                \
    "CREATE INDEX IF NOT EXISTS oncesink_set_aside_open ON oncesink_set_aside "                    \
    "(job, topic, partition) WHERE state <> 'kept'"

#define ENTRIES_OF_ROW                                                                             \
    "FROM oncesink_set_aside a WHERE (a.job, a.topic, a.partition) = (o.job, o.topic, "            \
    "o.partition)"

#define READ_SQL                                                                                   \
    "SELECT topic, partition, topic_id, next_offset, owner, "                                      \
    "coalesce((SELECT min(record_offset) " ENTRIES_OF_ROW " AND state = 'unsent'), -1), "          \
    "EXISTS (SELECT " ENTRIES_OF_ROW " AND state = 'wanted') "                                     \
    "FROM oncesink_offset o WHERE job = %s ORDER BY topic COLLATE \"C\", partition"

#define IS_LISTED "o.job = %s AND (o.topic, o.partition) = (p.topic, p.partition)"

bool postgres_offset_find_tables(struct postgres *postgres, bool *are_there_out, struct err *err)
{
    return postgres_run_test(postgres,
                             mem_text("SELECT to_regclass('oncesink_offset') IS NOT NULL AND "
                                      "to_regclass('oncesink_set_aside') IS NOT NULL"),
                             are_there_out, err);
}

bool postgres_offset_make_tables(struct postgres *postgres, struct err *err)
{
    bool are_there;

    if (!postgres_offset_find_tables(postgres, &are_there, err)) {
        return false;
    }
    if (are_there || postgres_run(postgres, mem_text(POSTGRES_CREATE_LOCK "; " TABLES_SQL), err)) {
        return true;
    }
    return err->kind == ERR_DECISION &&
           err_wrap(err, "the job can't make its tables oncesink_offset and oncesink_set_aside; "
                         "oncesink-availability(7), In PostgreSQL, has the statements. Run them as "
                         "a role that may create tables");
}

bool postgres_offset_try(struct postgres *postgres, struct err *err)
{
    return postgres_run(
        postgres,
        mem_text("INSERT INTO oncesink_offset SELECT * FROM oncesink_offset WHERE false; "
                 "UPDATE oncesink_offset SET owner = '' WHERE false; "
                 "DELETE FROM oncesink_offset WHERE false; "
                 "INSERT INTO oncesink_set_aside (job) SELECT job FROM oncesink_set_aside "
                 "WHERE false; UPDATE oncesink_set_aside SET state = '' WHERE false; "
                 "DELETE FROM oncesink_set_aside WHERE false"),
        err);
}

/* Names and ids of topics, and owners, have nothing that needs quoting. */
char *postgres_offset_values(const struct shared_offsets *partitions)
{
    struct buffer text = {0};

    assert(partitions->count > 0);
    for (size_t i = 0; i < partitions->count; i++) {
        const struct shared_offset *item = &partitions->items[i];

        strbuf_add(&text,
                   "%s('%s', %" PRId32 ", '%s', '%s', %" PRId64 "::bigint, %" PRId64 "::bigint)",
                   i == 0 ? "(VALUES " : ", ", item->topic, item->partition, item->topic_id,
                   item->owner, item->next_offset, item->until);
    }
    strbuf_add(&text, ") AS p (topic, partition, topic_id, owner, next_offset, until)");
    return strbuf_take(&text);
}

/* After READ_SQL. Returns true. */
static bool offsets_add_rows(const struct postgres *postgres, struct shared_offsets *offsets)
{
    enum { TOPIC, PARTITION, TOPIC_ID, NEXT_OFFSET, OWNER, FIRST_UNSENT, HAS_WANTED };

    for (int i = 0; i < postgres_row_count(postgres); i++) {
        struct shared_offset row = {
            .topic = (char *)(uintptr_t)postgres_text(postgres, i, TOPIC),
            .partition = (int32_t)postgres_number(postgres, i, PARTITION),
            .next_offset = postgres_number(postgres, i, NEXT_OFFSET),
            .first_unsent = postgres_number(postgres, i, FIRST_UNSENT),
            .has_wanted = postgres_is_true(postgres, i, HAS_WANTED),
        };

        snprintf(row.topic_id, sizeof(row.topic_id), "%s", postgres_text(postgres, i, TOPIC_ID));
        snprintf(row.owner, sizeof(row.owner), "%s", postgres_text(postgres, i, OWNER));
        (void)shared_offsets_put(offsets, &row);
    }
    return true;
}

bool postgres_offset_read(struct postgres *postgres, const char *job,
                          struct shared_offsets *offsets, struct err *err)
{
    return postgres_runf(postgres, err, READ_SQL, postgres_literal(postgres, job)) &&
           offsets_add_rows(postgres, offsets);
}

bool postgres_offset_had_table(struct postgres *postgres, const char *job,
                               const struct strlist *topics, bool *had_out, struct err *err)
{
    const bool ok = postgres_runf(
        postgres, err,
        "SELECT DISTINCT topic FROM oncesink_offset JOIN oncesink_job USING (job) WHERE "
        "job = %s AND next_offset > 0 AND offsets -> 'tables' @> "
        "jsonb_build_array(jsonb_build_object('topic', topic))",
        postgres_literal(postgres, job));

    *had_out = false;
    for (int i = 0; ok && i < postgres_row_count(postgres); i++) {
        *had_out |= strlist_has(topics, postgres_text(postgres, i, 0));
    }
    return ok;
}

/* A separate statement reads the rows: only its new snapshot has the entries of a transaction that
 * the UPDATE has waited for. */
bool postgres_offset_acquire(struct postgres *postgres, const char *job,
                             const struct shared_offsets *partitions, const char *owner,
                             struct shared_offsets *offsets, struct err *err)
{
    const char *name = postgres_literal(postgres, job);

    return postgres_runf(postgres, err,
                         POSTGRES_BEGIN "SET LOCAL lock_timeout = %d; "
                                        "UPDATE oncesink_offset o SET owner = '%s', topic_id = "
                                        "coalesce(nullif(o.topic_id, ''), p.topic_id) FROM %s "
                                        "WHERE " IS_LISTED "; " READ_SQL "; COMMIT",
                         ACQUIRE_LOCK_MS, owner,
                         postgres_keep(postgres, postgres_offset_values(partitions)), name, name) &&
           offsets_add_rows(postgres, offsets);
}

/* A row's xmax names the transaction that is changing it. No time-out of the server would end a
 * client that hangs in COPY. */
bool postgres_offset_terminate_holders(struct postgres *postgres, const char *job,
                                       const struct shared_offsets *partitions, struct err *err)
{
    bool ok = postgres_runf(
        postgres, err,
        "SELECT pg_terminate_backend(pid) FROM (SELECT pid FROM pg_stat_activity "
        "WHERE usename = session_user AND "
        "application_name = current_setting('application_name') AND backend_xid::text IN "
        "(SELECT o.xmax::text FROM oncesink_offset o, %s WHERE " IS_LISTED ") "
        "OFFSET 0) holders",
        postgres_keep(postgres, postgres_offset_values(partitions)),
        postgres_literal(postgres, job));

    if (ok && postgres_row_count(postgres) > 0) {
        log_notice("the job has ended the transaction that the last owner of its partitions left "
                   "open in the database");
    }
    /* Without the permission for this, the job waits for the lock, and says so. */
    return ok || err->kind == ERR_DECISION;
}

bool postgres_offset_begin(struct postgres *postgres, const char *job,
                           const struct shared_offsets *partitions,
                           struct postgres_xact_start *begun_out, struct err *err)
{
    bool ok = postgres_job_run_begin(
        postgres,
        mem_print(POSTGRES_BEGIN POSTGRES_MEMBER_LOCKS
                  "UPDATE oncesink_offset o SET next_offset = p.until FROM %s WHERE " IS_LISTED
                  " AND (o.owner, o.next_offset) = (p.owner, p.next_offset) RETURNING 1",
                  postgres_keep(postgres, postgres_offset_values(partitions)),
                  postgres_literal(postgres, job)),
        1, begun_out, err);

    if (ok && (size_t)postgres_row_count(postgres) != partitions->count) {
        return err_set(err, ERR_TEMPORARY, 0, POSTGRES_OFFSET_MOVED);
    }
    return ok;
}

bool postgres_offset_put(struct postgres *postgres, const char *job,
                         const struct shared_offsets *offsets, struct err *err)
{
    return offsets->count == 0 ||
           postgres_runf(
               postgres, err,
               "INSERT INTO oncesink_offset (job, topic, partition, topic_id, next_offset, owner) "
               "SELECT %s, topic, partition, topic_id, next_offset, '' FROM %s "
               "ON CONFLICT (job, topic, partition) DO UPDATE SET topic_id = excluded.topic_id, "
               "next_offset = excluded.next_offset, owner = ''",
               postgres_literal(postgres, job),
               postgres_keep(postgres, postgres_offset_values(offsets)));
}

bool postgres_offset_lock(struct postgres *postgres, const char *job, struct err *err)
{
    return postgres_job_run(postgres, "SELECT FROM oncesink_offset", job, " FOR UPDATE", err);
}

bool postgres_offset_delete(struct postgres *postgres, const char *job, const char *topic,
                            struct err *err)
{
    const char *rest =
        topic == NULL ? "" : postgres_keep(postgres, mem_print(" AND topic = '%s'", topic));

    return postgres_job_run(postgres, "DELETE FROM oncesink_offset", job, rest, err);
}
