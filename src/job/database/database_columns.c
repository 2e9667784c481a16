#include "job/database/database_columns.h"

#include "base/log.h"
#include "job/core/topics.h"
#include "postgres/postgres_route.h"
#include "table/def/table_form.h"
#include "table/target/routes.h"
#include "table/target/target_begin.h"

/* ---- the tables as they are ---- */

/* No further policy lifts a restrictive one. */
#define OPEN_ROWS_SQL                                                                              \
    "SELECT CASE WHEN EXISTS (SELECT FROM pg_policy WHERE polrelid = t AND NOT polpermissive) "    \
    "THEN format('ALTER ROLE %%I BYPASSRLS;', current_user) "                                      \
    "ELSE format('CREATE POLICY %%I ON %%s TO %%I USING (true);', 'oncesink_' || current_user, "   \
    "t, current_user) END FROM CAST(%lld::oid AS regclass) t"

/* PostgreSQL refuses a write that a policy forbids, but a delete just finds no row. `other_way`
 * goes into the message. */
static bool columns_check_policies(struct postgres *postgres, const struct table_def *def,
                                   bool marks, const char *other_way, struct err *err)
{
    bool is_soft = marks || def->parts[FROM_DELETED] != NULL;

    /* A delete must see its row. A soft delete is an update. */
    if (def->postgres.limited == NULL ||
        strpbrk(def->postgres.limited, is_soft ? "rw" : "rd") == NULL) {
        return true;
    }
    return postgres_run(postgres, mem_print(OPEN_ROWS_SQL, (long long)def->postgres.id), err) &&
           err_set(err, ERR_SETTINGS, 0,
                   "%s has row security, and its policies don't let the job's role see and %s "
                   "every row. A delete of a hidden row would do nothing. %sTo let the role reach "
                   "all rows, run: %s",
                   def->name, is_soft ? "update" : "delete", other_way,
                   postgres_text(postgres, 0, 0));
}

/* D1, one transaction: after a crash, the table must have the rows that oncesink_job counts. */
static bool columns_check_durable(const struct table_def *def, struct err *err)
{
    if (def->postgres.is_foreign) {
        return err_set(
            err, ERR_SETTINGS, 0,
            "%s is a foreign table, which commits separately from the job's progress (the table "
            "oncesink_job), so a crash could duplicate its rows. Fill an ordinary table instead",
            def->name);
    }
    return def->postgres.unlogged == NULL ||
           err_set(err, ERR_SETTINGS, 0,
                   "the table %s is UNLOGGED, so a crash or a failover of PostgreSQL would lose "
                   "its rows. Run: ALTER TABLE %s SET LOGGED;",
                   def->postgres.unlogged, def->postgres.unlogged);
}

static bool table_def_has_partitions(const struct table_def *def)
{
    return table_def_has_partition_key(def) ||
           (def->postgres.bases != NULL && def->root_name == def->name); /* by an expression */
}

/* Debezium's snapshot sends each row twice: to its partition's topic, and to the whole table's. */
static bool columns_check_partitions(const struct database_columns *columns,
                                     const struct target *whole, const struct table_def *def,
                                     struct err *err)
{
    const struct targets *targets = output_table_targets(columns->pipeline->table);
    const size_t count = table_def_has_partitions(def) ? targets->count : 0;

    for (size_t i = 0; whole->topics.count > 0 && i < count; i++) {
        const struct target *target = targets->items[i];
        const struct table_def *part = postgres_tables_peek(columns->tables, target->name);

        if (part != NULL && part->root_name != part->name && table_def_is_part_of(part, def)) {
            return err_set(
                err, ERR_SETTINGS, 0,
                "%s is a partition of %s. The job would fill both tables, which may duplicate "
                "rows. If the source's publication has publish_via_partition_root, remove the "
                "partitions' topics from the job's inputs. Otherwise remove the parent table's "
                "topic: add %s to input.topics.exclude, or take that topic out of input.topics",
                part->name, def->name, whole->topics.items[0]);
        }
    }
    return true;
}

/* ERR_SETTINGS: the table would silently lose rows or deletes, or get rows twice. */
static bool columns_check_target(const struct database_columns *columns,
                                 const struct target *target, const struct table_def *def,
                                 struct err *err)
{
    const struct table_settings *settings =
        &output_table_targets(columns->pipeline->table)->config->table;
    const bool deletes = settings->deletes != TABLE_DELETES_IGNORE &&
                         (settings->key == TABLE_KEY_KEY || row_usual_key(def, settings) != NULL);

    if ((!deletes ||
         columns_check_policies(
             columns->postgres, def, settings->deletes == TABLE_DELETES_MARK,
             "If no record may delete a row, set output.table.deletes = ignore. ", err)) &&
        columns_check_partitions(columns, target, def, err) && columns_check_durable(def, err)) {
        return true;
    }
    return err->kind == ERR_SETTINGS && target_blame(target, err);
}

/* After postgres_tables_read. */
static bool columns_define_target(const struct database_columns *columns, struct target *target,
                                  struct err *err)
{
    struct table_def *def = postgres_tables_peek(columns->tables, target->name);

    if (def != NULL && target->def != NULL && target->def->postgres.id != 0 &&
        def->postgres.id != target->def->postgres.id) {
        log_notice("the table %s was restored or recreated: the job continues with that table",
                   def->name);
    }
    if (def != NULL && target->def != NULL && !target->needs_ddl &&
        table_def_differs(def, target->def)) {
        log_notice(
            "the columns of the table %s have changed: the job continues with the new columns",
            def->name);
    }
    if (!output_table_define(columns->pipeline->table, target, def == NULL ? NULL : def->text,
                             err)) {
        return false;
    }
    if (def != NULL && !columns_check_target(columns, target, def, err)) {
        return false;
    }
    /* Untyped unions change no key, and only the spelling of bytes. */
    if (columns->is_shared && target->def != NULL &&
        (target->def->form & ~(unsigned)FORM_UNTYPED_UNIONS) != 0) {
        return err_set(
            err, ERR_SETTINGS, 0,
            "group.share = true can't go with the table %s, which stores keys or values in the "
            "format of an earlier release. Only this process's ledger knows that format, so other "
            "processes might write the same key differently. Let the job fill a new table, or "
            "remove group.share and run one process; see oncesink-tables(7), Forms",
            target->def->name);
    }
    return target_check(output_table_targets(columns->pipeline->table), target, err);
}

/* The topic of the target that the job reads now; NULL = all are paused, or no inputs any more. */
static const char *columns_find_input(const struct topics *topics, const struct target *target)
{
    for (size_t i = 0; i < target->topics.count; i++) {
        const char *topic = target->topics.items[i];

        if (strlist_has(&topics->config->input_topics, topic) && !topics_is_paused(topics, topic)) {
            return topic;
        }
    }
    return NULL;
}

/* All are defined, also after a refusal: their foreign keys tell which topics pause together. */
static bool columns_define_list(const struct database_columns *columns, struct target *const *list,
                                size_t count, struct err *err)
{
    bool ok = true;

    for (size_t i = 0; i < count; i++) {
        const char *input;
        struct err why;

        if (columns_define_target(columns, list[i], &why)) {
            continue;
        }
        if (columns->topics == NULL || list[i]->topics.count == 0 ||
            (why.kind != ERR_SETTINGS && why.kind != ERR_DECISION)) {
            *err = why;
            return false;
        }
        input = columns_find_input(columns->topics, list[i]);
        if (ok && input != NULL) {
            *err = why;
            ok = err_about(err, input);
        }
    }
    return ok;
}

bool database_columns_load_list(const struct database_columns *columns, struct target *const *list,
                                size_t count, struct err *err)
{
    const char **names = mem_array(count, sizeof(*names));
    const char **jsons = mem_array(count, sizeof(*jsons));
    bool ok;

    for (size_t i = 0; i < count; i++) {
        names[i] = list[i]->name;
    }
    ok = postgres_tables_read(columns->tables, columns->postgres, names, count, err);
    for (size_t i = 0; ok && i < count; i++) {
        const struct table_def *def = postgres_tables_peek(columns->tables, names[i]);

        jsons[i] = def == NULL ? NULL : def->text;
    }
    ok = ok && output_table_store_defs(columns->pipeline->table, list, jsons, count,
                                       columns->wall_ms, err);
    ok = ok && columns_define_list(columns, list, count, err);
    free((void *)names);
    free((void *)jsons);
    return ok;
}

bool database_columns_load_target(const struct database_columns *columns, struct target *target,
                                  struct err *err)
{
    return !target_is_ours(target) || database_columns_load_list(columns, &target, 1, err);
}

static void columns_take_route(void *targets, const char *name, const char *value)
{
    routes_note_created(targets, name, value);
}

bool database_columns_read_routes(const struct database_columns *columns, bool again,
                                  struct err *err)
{
    struct targets *targets = output_table_targets(columns->pipeline->table);

    if (targets->unrouted == NULL || (targets->has_read_created && !again)) {
        return true;
    }
    targets->has_read_created = postgres_route_each(columns->postgres, targets->config->job_name,
                                                    columns_take_route, targets, err);
    return targets->has_read_created;
}

/* Another member may have created a table, in which this one's deletes must find their rows. */
static bool columns_load_targets(const struct database_columns *columns, const struct batch *batch,
                                 struct err *err)
{
    struct targets *targets = output_table_targets(columns->pipeline->table);
    const size_t known = targets->created.count;
    struct target **list;
    size_t count = 0;
    bool ok;

    if (!database_columns_read_routes(columns, columns->is_shared, err)) {
        return false;
    }
    if (targets->created.count > known) {
        output_table_drop(columns->pipeline->table);
    }
    list = batch == NULL ? NULL : targets_list(targets, &batch->definition, batch, &count);
    if (batch == NULL || batch->range_count == 0) {
        list = mem_grow(list, targets->count + 1, sizeof(*list));
        for (size_t i = 0; i < targets->count; i++) {
            list[count] = targets->items[i];
            count += target_is_ours(targets->items[i]);
        }
    }
    ok = database_columns_load_list(columns, list, count, err);
    free((void *)list);
    return ok;
}

bool database_columns_load(const struct database_columns *columns, const struct batch *batch,
                           struct err *err)
{
    const struct rows *shape = pipeline_shape(columns->pipeline);
    const char **names = mem_array(shape->table_count, sizeof(*names));
    bool ok = output_table_targets(columns->pipeline->table) == NULL ||
              columns_load_targets(columns, batch, err);

    for (size_t i = 0; i < shape->table_count; i++) {
        names[i] = shape->tables[i].name;
    }
    ok = ok &&
         postgres_tables_read(columns->tables, columns->postgres, names, shape->table_count, err);
    for (size_t i = 0; ok && i < shape->table_count; i++) {
        struct table_def *def = postgres_tables_peek(columns->tables, names[i]);

        ok = def != NULL ? postgres_table_check(def, &shape->tables[i], err) &&
                               columns_check_durable(def, err)
                         : postgres_table_refuse_missing(columns->postgres, names[i], err);
        if (ok && def != NULL && rows_have_op_column(&shape->tables[i])) {
            ok = columns_check_policies(columns->postgres, def, false, "", err);
        }
    }
    free((void *)names);
    return ok;
}
