#include "postgres/postgres_source.h"

#include "postgres/postgres_job.h"

#define TABLE_SQL                                                                                  \
    "CREATE TABLE IF NOT EXISTS oncesink_source (job text, topic text, copy text NOT NULL, "       \
    "source jsonb NOT NULL, written timestamptz NOT NULL DEFAULT now(), PRIMARY KEY (job, topic))"

void source_topics_deinit(struct source_topics *topics)
{
    for (size_t i = 0; i < topics->count; i++) {
        free(topics->items[i].topic);
        free(topics->items[i].copy);
        source_table_deinit(&topics->items[i].source);
    }
    free(topics->items);
    *topics = (struct source_topics){0};
}

struct source_table *source_topics_find(const struct source_topics *topics, const char *topic)
{
    for (size_t i = 0; i < topics->count; i++) {
        if (strcmp(topics->items[i].topic, topic) == 0) {
            return &topics->items[i].source;
        }
    }
    return NULL;
}

static bool postgres_source_find_table(struct postgres *postgres, bool *is_there_out,
                                       struct err *err)
{
    return postgres_run_test(
        postgres, mem_text("SELECT to_regclass('oncesink_source') IS NOT NULL"), is_there_out, err);
}

/* IF NOT EXISTS needs the right to create tables even if the table is there. */
static bool postgres_source_make_table(struct postgres *postgres, struct err *err)
{
    bool is_there;

    if (!postgres_source_find_table(postgres, &is_there, err)) {
        return false;
    }
    return is_there || postgres_run(postgres, mem_text(POSTGRES_CREATE_LOCK "; " TABLE_SQL), err) ||
           (err->kind == ERR_DECISION &&
            err_wrap(err, "source.database: the job can't make its table oncesink_source; "
                          "oncesink-postgres(7), The table oncesink_source, has the statement. Run "
                          "it as a role that may create tables"));
}

bool postgres_source_begin(struct postgres *postgres, const char *job, struct err *err)
{
    return postgres_runf(postgres, err,
                         POSTGRES_BEGIN POSTGRES_MEMBER_LOCKS
                         "SELECT pg_advisory_xact_lock(hashtext('oncesink_source'), hashtext(%s))",
                         postgres_literal(postgres, job)) &&
           postgres_source_make_table(postgres, err);
}

/* No job has the name ''. */
bool postgres_source_try(struct postgres *postgres, struct err *err)
{
    return postgres_source_make_table(postgres, err) &&
           postgres_source_put(postgres, "", "", "", "{}", err);
}

bool postgres_source_put(struct postgres *postgres, const char *job, const char *topic,
                         const char *copy, const char *json, struct err *err)
{
    return postgres_runf(
        postgres, err,
        "INSERT INTO oncesink_source AS t (job, topic, copy, source) VALUES (%s, %s, %s, %s) "
        "ON CONFLICT (job, topic) DO UPDATE SET copy = excluded.copy, source = "
        "excluded.source, written = now() "
        "WHERE (t.copy, t.source) <> (excluded.copy, excluded.source)",
        postgres_literal(postgres, job), postgres_literal(postgres, topic),
        postgres_literal(postgres, copy), postgres_literal(postgres, json));
}

bool postgres_source_read(struct postgres *postgres, const char *job,
                          struct source_topics *topics_out, struct err *err)
{
    struct source_topics topics = {0};
    bool is_there;
    int count;

    if (!postgres_source_find_table(postgres, &is_there, err) ||
        (is_there && !postgres_job_run(postgres, "SELECT topic, copy, source FROM oncesink_source",
                                       job, " ORDER BY topic COLLATE \"C\"", err))) {
        return false;
    }
    count = is_there ? postgres_row_count(postgres) : 0;
    topics.items = mem_array((size_t)count, sizeof(*topics.items));
    for (int row = 0; row < count; row++) {
        struct source_topic *item = &topics.items[topics.count];

        if (source_table_read(postgres_text(postgres, row, 2), &item->source)) {
            item->topic = mem_text(postgres_text(postgres, row, 0));
            item->copy = mem_text(postgres_text(postgres, row, 1));
            topics.count++;
        }
    }
    *topics_out = topics;
    return true;
}
