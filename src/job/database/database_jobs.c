/* Several jobs may fill one database. Each names its topics and tables in its row of oncesink_job,
 * so that the others can tell. */
#include "job/database/database_internal.h"

#include "base/mem.h"
#include "base/strbuf.h"
#include "job/database/second_writer.h"
#include "table/row/row.h"

#include <inttypes.h>
#include <stdlib.h>

/* NULL = the table doesn't exist, or wasn't read yet. */
static const struct table_def *database_target_def(struct database *database,
                                                   const struct target *target)
{
    if (!target_is_ours(target)) {
        return NULL;
    }
    return target->def != NULL ? target->def
                               : postgres_tables_peek(&database->tables, target->name);
}

static void table_list_add(struct buffer *list, const char *topic, const struct table_def *def)
{
    if (def != NULL) {
        strbuf_list(list, ",", "{\"topic\":\"%s\",\"oid\":%" PRId64 "}", topic, def->postgres.id);
    }
}

bool database_list_tables(struct database *database, char **json_out, struct err *err)
{
    const struct job *job = database->job;
    const struct targets *targets = output_table_targets(job->pipeline->table);
    const struct rows *shape = pipeline_shape(job->pipeline);
    const struct definition *definition = &job->topics.definition;
    struct buffer list = {0};
    bool ok = true;

    for (size_t i = 0; targets != NULL && i < targets->topic_count; i++) {
        table_list_add(&list, targets->topics[i]->topic,
                       database_target_def(database, targets->topics[i]->target));
    }
    /* The user's SQL may fill each of its tables from each input. */
    for (size_t i = 0; ok && i < shape->table_count; i++) {
        const char *name = shape->tables[i].name;
        struct table_def *def = postgres_tables_peek(&database->tables, name);

        ok = def != NULL ||
             postgres_tables_find(&database->tables, database->postgres, name, &def, err);
        for (size_t input = 0; ok && input < definition->input_count; input++) {
            table_list_add(&list, definition->inputs[input].topic, def);
        }
    }
    if (ok) {
        *json_out = mem_print("[%s]", strbuf_text(&list));
    }
    buffer_deinit(&list);
    return ok;
}

/* Once, at the start. The job's row names the tables of quiet topics, too, so that another job's
 * truncate is refused. */
static bool database_note_tables(struct database *database, struct err *err)
{
    const struct job *job = database->job;
    struct targets *targets = output_table_targets(job->pipeline->table);
    size_t count = 0;
    struct target **list = targets_list(targets, &job->topics.definition, NULL, &count);
    const char **names = mem_array(count, sizeof(*names));
    char *tables = NULL;
    bool ok;

    for (size_t i = 0; i < count; i++) {
        names[i] = list[i]->name;
    }
    /* A schema that the role may not use stops the job only when its topic has a record. */
    ok = postgres_tables_read(&database->tables, database->postgres, names, count, err) ||
         err->kind == ERR_DECISION;
    database->has_noted_tables =
        ok && database_list_tables(database, &tables, err) &&
        postgres_job_add_tables(database->postgres, job->runtime.config->job_name, tables, true,
                                err);
    free((void *)names);
    free((void *)list);
    free(tables);
    return database->has_noted_tables;
}

/* An INSERT is an upsert only if it names the whole primary key. */
static bool insert_appends(const struct table_def *def, const struct rows_table *insert)
{
    const struct table_key *key = table_def_primary(def);
    size_t named = 0;

    for (size_t i = 0; i < insert->column_count; i++) {
        const char *name = insert->columns[i];
        const struct column *column = table_def_column(def, name, strlen(name), 0);

        named += column != NULL && table_key_has(key, (size_t)(column - def->columns)) ? 1 : 0;
    }
    return key == NULL || named < key->count;
}

/* `if_filled`: leaves the table out if it is empty. */
static bool table_list_add_topics(struct buffer *list, struct database *database,
                                  const struct table_def *def, const struct strlist *topics,
                                  bool if_filled, struct err *err)
{
    bool has_rows = true;

    if (if_filled && !postgres_table_has_values(database->postgres, def, NULL, &has_rows, err)) {
        return false;
    }
    for (size_t i = 0; has_rows && i < topics->count; i++) {
        table_list_add(list, topics->items[i], def);
    }
    return true;
}

/* The job's tables that take a record a second time as a new row. */
static bool database_list_appended(struct database *database, bool if_filled, struct buffer *list,
                                   struct err *err)
{
    const struct targets *targets = output_table_targets(database->job->pipeline->table);
    const struct rows *shape = pipeline_shape(database->job->pipeline);
    const struct config *config = database->job->runtime.config;
    bool ok = true;

    for (size_t i = 0; ok && targets != NULL && i < targets->count; i++) {
        const struct table_def *def = database_target_def(database, targets->items[i]);

        ok = def == NULL || !row_is_always_new(def, &config->table) ||
             table_list_add_topics(list, database, def, &targets->items[i]->topics, if_filled, err);
    }
    for (size_t i = 0; ok && targets == NULL && i < shape->table_count; i++) {
        const struct table_def *def =
            postgres_tables_peek(&database->tables, shape->tables[i].name);

        ok = def == NULL || !insert_appends(def, &shape->tables[i]) ||
             table_list_add_topics(list, database, def, &config->input_topics, if_filled, err);
    }
    return ok;
}

/* *fault_out: which other job has written these offsets to such a table; NULL = none has. */
static bool database_find_job_ahead(struct database *database, struct shared_offsets *next,
                                    bool if_filled, char **fault_out, struct err *err)
{
    struct buffer list = {0};
    bool ok = database_list_appended(database, if_filled, &list, err);

    free(*fault_out);
    *fault_out = NULL;
    if (ok && list.size > 0) {
        char *tables = mem_print("[%s]", list.at);

        ok = postgres_job_find_ahead(database->postgres, database->job->runtime.config, tables,
                                     next, fault_out, err);
        free(tables);
    }
    buffer_deinit(&list);
    return ok;
}

/* A second try under a new name, as at a takeover, may begin before the first one's offsets. */
static bool database_check_job_ahead(struct database *database, struct err *err)
{
    const struct job *job = database->job;
    struct shared_offsets next = {0};
    char *fault = NULL;
    bool ok;

    if (!second_writer_is_watched(job->runtime.config) && job->runtime.identity->settled > 0) {
        return true;
    }
    database_list_held(database, &next);
    for (size_t i = 0; !database->is_shared && i < job->topics.inputs.count; i++) {
        const struct ledger_input *input = &job->topics.inputs.items[i];
        const int64_t range = batch_find_range(&job->active.plan, input->topic, input->partition);
        struct shared_offset item = {
            .topic = input->topic,
            .partition = input->partition,
            .next_offset = range < 0 ? input->next_offset : job->active.plan.ranges[range].from};

        memcpy(item.topic_id, input->topic_id, sizeof(item.topic_id));
        shared_offsets_put(&next, &item);
    }
    /* Users empty a table to fill it again. Looking for rows costs round trips for each table. */
    ok = database_find_job_ahead(database, &next, false, &fault, err) &&
         (fault == NULL || database_find_job_ahead(database, &next, true, &fault, err)) &&
         (fault == NULL || err_set(err, ERR_SETTINGS, 0, "rows would be written twice: %s", fault));
    database->has_seen_jobs = ok && next.count > 0; /* a member begins without partitions */
    free(fault);
    shared_offsets_deinit(&next);
    return ok;
}

bool database_meet_other_jobs(struct database *database, struct err *err)
{
    return (database->has_noted_tables || database_note_tables(database, err)) &&
           (database->has_seen_jobs || database_check_job_ahead(database, err));
}
