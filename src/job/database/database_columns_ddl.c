/* Creates and alters the tables of output.table. */
#include "job/database/database_columns.h"

#include "base/failpoint.h"
#include "base/log.h"
#include "postgres/postgres_offset.h"
#include "postgres/postgres_route.h"
#include "table/target/routes.h"
#include "table/target/target_begin.h"

/* ---- missing tables and columns ---- */

#define EXTENSION_TYPE_SQL                                                                         \
    "SELECT format_type(t.oid, NULL) FROM pg_extension JOIN pg_type t ON typnamespace = "          \
    "extnamespace WHERE extname IN ('postgis', 'vector') AND typname = '%s' AND "                  \
    "has_schema_privilege(extnamespace, 'USAGE') AND has_type_privilege(t.oid, 'USAGE')"

bool database_columns_find_types(struct postgres *postgres, struct ddl *ddl, struct err *err)
{
    for (size_t i = 0; i < ddl->count; i++) {
        struct ddl_column *column = &ddl->columns[i];

        if (column->extension_type == NULL || column->type != NULL) {
            continue;
        }
        if (!postgres_run(postgres, mem_print(EXTENSION_TYPE_SQL, column->extension_type), err)) {
            return false;
        }
        if (postgres_row_count(postgres) > 0) {
            column->type = mem_text(postgres_text(postgres, 0, 0));
        }
    }
    return true;
}

#define NO_TABLE                                                                                   \
    "the database has no table %s: create it, set output.create.tables = true, or fix its name"

bool database_columns_refuse(const struct targets *targets, const struct target *target,
                             struct err *err)
{
    char *statement = ddl_has_columns(&target->ddl) ? target_statement(targets, target) : NULL;

    err_set(err, ERR_SETTINGS, 0, NO_TABLE "%s%s", target->name,
            statement == NULL ? "" : ". The records ask for: ", statement == NULL ? "" : statement);
    /* A statement that is cut off is of no use: log it whole instead. */
    if (statement != NULL && strlen(err->text) + 1 >= sizeof(err->text)) {
        log_error("the records of the missing table ask for: %s", statement);
        err_set(err, ERR_SETTINGS, 0, NO_TABLE, target->name);
    }
    free(statement);
    return false;
}

/* CREATE SCHEMA needs its permission even if the schema is there. */
bool database_columns_run(struct postgres *postgres, const struct target *target,
                          const char *statement, struct err *err)
{
    bool ok = postgres_run(postgres, mem_text(POSTGRES_CREATE_LOCK), err);

    if (ok && target->def == NULL && target->schema != NULL) {
        ok = postgres_runf(postgres, err, "SELECT to_regnamespace(%s) IS NULL",
                           postgres_literal(postgres, target->schema)) &&
             (!postgres_is_true(postgres, 0, 0) ||
              postgres_runf(postgres, err, "CREATE SCHEMA %s", target->schema));
    }
    return ok && postgres_run(postgres, mem_text(statement), err);
}

/* The table is asked for first: its row in oncesink_route is committed with it. */
bool database_columns_claim(const struct database_columns *columns, struct target *target,
                            struct err *err)
{
    bool is_taken = false;

    if (target->claim != CLAIM_OPEN) {
        return true;
    }
    if (!postgres_route_find_name(columns->postgres, target->sql_name, &is_taken, err) ||
        (is_taken && !database_columns_read_routes(columns, true, err))) {
        return false;
    }
    if (is_taken && target->claim == CLAIM_OPEN) {
        target->claim = CLAIM_REFUSED;
    }
    return true;
}

/* Begins the transaction. *is_done_out: somebody has changed the table since this process read
 * its definition, so the records must be compared with it again. Then the transaction has ended. */
static bool columns_begin_creating(const struct database_columns *columns, struct target *target,
                                   bool *is_done_out, struct err *err)
{
    struct postgres *postgres = columns->postgres;
    struct table_def *def = NULL;

    *is_done_out = false;
    if (!columns->is_shared && target_needs_creating(target) && target->claim != CLAIM_OPEN) {
        return postgres_run(postgres, mem_text(POSTGRES_BEGIN), err);
    }
    postgres_tables_invalidate(columns->tables);
    if (!postgres_run(postgres, mem_text(POSTGRES_BEGIN POSTGRES_MEMBER_LOCKS POSTGRES_CREATE_LOCK),
                      err) ||
        !database_columns_claim(columns, target, err) ||
        (target_is_ours(target) &&
         !postgres_tables_find(columns->tables, postgres, target->name, &def, err))) {
        return false;
    }
    if (def == NULL || target->def == NULL) {
        *is_done_out = def != target->def || target->claim == CLAIM_REFUSED;
    } else {
        *is_done_out = strcmp(def->text, target->def->text) != 0;
    }
    return !*is_done_out || postgres_run(postgres, mem_text("COMMIT"), err);
}

/* No row: the schema doesn't exist. */
#define NEIGHBOURS_SQL                                                                             \
    "SELECT coalesce(relname, '') FROM pg_namespace n LEFT JOIN pg_class ON relnamespace = n.oid " \
    "AND relkind IN ('r', 'p') WHERE n.oid = to_regnamespace(coalesce(%s, "                        \
    "quote_ident(current_schema())))"

bool database_columns_ask_upsert(const struct database_columns *columns,
                                 const struct target *target, bool *has_out, struct err *err)
{
    const struct config *config = output_table_targets(columns->pipeline->table)->config;

    *has_out = false;
    return (target->route != NULL && !target->was_created) ||
           postgres_offset_had_table(columns->postgres, config->job_name, &target->topics, has_out,
                                     err);
}

bool database_columns_check_new_table(const struct database_columns *columns,
                                      const struct target *target, struct err *err)
{
    struct postgres *postgres = columns->postgres;
    const struct output_table *table = columns->pipeline->table;
    const struct targets *targets = output_table_targets(table);
    bool is_late = false;
    bool ok =
        (columns->is_shared ? database_columns_ask_upsert(columns, target, &is_late, err)
                            : output_table_has_upsert(table, target, &is_late, err)) &&
        postgres_runf(postgres, err, NEIGHBOURS_SQL, postgres_literal(postgres, target->schema));
    char *why = is_late ? mem_text(TARGET_IS_LATE) : NULL;

    for (int row = 0; ok && why == NULL && row < postgres_row_count(postgres); row++) {
        why = target_doubt_name(targets, target, postgres_text(postgres, row, 0));
    }
    if (ok && why != NULL) {
        char *statement = target_statement(targets, target);
        char *command = target->schema != NULL && postgres_row_count(postgres) == 0
                            ? mem_print("CREATE SCHEMA %s; %s", target->schema, statement)
                            : mem_text(statement);

        ok = target_refuse_creation(target, why, command, err);
        free(command);
        free(statement);
    }
    free(why);
    return ok && output_table_check_expired(table, target, err);
}

/* *is_changed_out: the caller must read the table's new definition. */
static bool columns_create_for(const struct database_columns *columns, struct target *target,
                               bool *is_changed_out, struct err *err)
{
    struct targets *targets = output_table_targets(columns->pipeline->table);
    const bool is_routed = target->def == NULL && target->route != NULL;
    const bool is_new = target->def == NULL;
    const char *setting = is_new ? "output.create.tables" : "output.create.columns";
    char *statement;
    bool is_done;
    bool ok;

    if (!database_columns_find_types(columns->postgres, &target->ddl, err)) {
        return false;
    }
    if (target->def == NULL && !targets->config->table.create_tables) {
        return database_columns_refuse(targets, target, err);
    }
    if (!columns_begin_creating(columns, target, &is_done, err)) {
        return false;
    }
    if (is_done) {
        return database_columns_load_target(columns, target, err);
    }
    if (is_new && !database_columns_check_new_table(columns, target, err)) {
        return false;
    }
    statement = target_statement(targets, target);
    ok = database_columns_run(columns->postgres, target, statement, err) &&
         (!is_routed || postgres_route_put(columns->postgres, targets->config->job_name,
                                           target->name, target->value, err)) &&
         failpoint("database-create-before-commit", err) &&
         postgres_run(columns->postgres, mem_text("COMMIT"), err) &&
         failpoint("database-create-after-commit", err);
    if (ok && is_routed) {
        routes_note_created(targets, target->name, target->value);
    }
    if (ok) {
        log_notice("%s: %s", setting, statement);
    } else if (err->kind == ERR_DECISION || err->kind == ERR_CONTENT) {
        const struct err why = *err;

        err_set(err, ERR_DECISION, 0,
                "%s: %s. Create it yourself, with a role that has the permission: %s", setting,
                why.text, statement);
    }
    free(statement);
    postgres_tables_invalidate(columns->tables);
    *is_changed_out = ok;
    return ok;
}

static bool columns_load_changed(const struct database_columns *columns, struct target *const *list,
                                 size_t count, struct err *err)
{
    bool ok = count == 0 || database_columns_load_list(columns, list, count, err);

    for (size_t i = 0; ok && i < count; i++) {
        ok = target_check_created(list[i], err) || target_blame(list[i], err);
    }
    return ok;
}

bool database_columns_create(const struct database_columns *columns, struct err *err)
{
    const struct targets *targets = output_table_targets(columns->pipeline->table);
    const size_t count = targets->count;
    /* One question reads the new tables of all routes almost as fast as one of them. */
    struct target **routed = mem_array(count, sizeof(*routed));
    size_t routed_count = 0;
    bool ok = true;

    if (targets->must_reread) {
        postgres_tables_invalidate(columns->tables);
    }
    for (size_t i = 0; ok && i < count; i++) {
        struct target *target = targets->items[i];
        bool is_changed = false;

        ok = (target->unplaced.topic == NULL || target->needs_ddl ||
              database_columns_load_target(columns, target, err)) &&
             (!target->needs_ddl || !target_needs_creating(target) ||
              columns_create_for(columns, target, &is_changed, err));
        if (is_changed && target->def == NULL && target->route != NULL) {
            routed[routed_count++] = target;
        } else if (is_changed) {
            ok = columns_load_changed(columns, &target, 1, err);
        }
        ok = ok || target_blame(target, err);
    }
    ok = ok && columns_load_changed(columns, routed, routed_count, err);
    free((void *)routed);
    return ok && database_columns_alter(columns, err);
}

/* ---- columns that are too narrow ---- */

/* A rewrite takes as long as it takes. A date becomes its midnight in UTC. */
#define ALTER_SETTINGS "SET LOCAL statement_timeout = 0; SET LOCAL TimeZone = 'UTC'"

static bool columns_run_alteration(struct postgres *postgres, struct target *target,
                                   const struct alteration *item, struct err *err)
{
    if (postgres_run(postgres, mem_print("SAVEPOINT wider; %s", item->statement), err)) {
        return true;
    }
    if ((err->kind != ERR_DECISION && err->kind != ERR_CONTENT) ||
        postgres_fault(postgres)->may_be_transient) {
        return err_wrap(err, "output.alter.columns: %s", item->statement);
    }
    alter_give_up(&target->alter, target->def, item, err->text);
    return postgres_run(postgres, mem_text("ROLLBACK TO wider"), err);
}

/* The transaction has no rows, so these can use a new label of an enum afterwards. */
static bool columns_alter_for(const struct database_columns *columns, struct target *target,
                              struct err *err)
{
    struct postgres *postgres = columns->postgres;
    struct alter *alter = &target->alter;
    bool is_done;
    bool ok;

    ddl_deinit(&target->ddl);
    target->needs_ddl = true;
    ok = columns_begin_creating(columns, target, &is_done, err);
    if (ok && !is_done) {
        ok = postgres_run(postgres, mem_text(ALTER_SETTINGS), err);
        for (size_t i = 0; ok && i < alter->count; i++) {
            ok = !alter_should_run(alter, &alter->items[i]) ||
                 columns_run_alteration(postgres, target, &alter->items[i], err);
        }
        ok = ok && postgres_run(postgres, mem_text("COMMIT"), err);
        for (size_t i = 0; ok && i < alter->count; i++) {
            if (alter_should_run(alter, &alter->items[i])) {
                log_notice("output.alter.columns: %s", alter->items[i].statement);
            }
        }
        postgres_tables_invalidate(columns->tables);
    }
    ok = ok && database_columns_load_target(columns, target, err);
    /* A new definition has no items. DROP NOT NULL does nothing against a domain's NOT NULL. */
    for (size_t i = 0; ok && !is_done && i < alter->count; i++) {
        if (alter_should_run(alter, &alter->items[i])) {
            alter_give_up(alter, target->def, &alter->items[i], "the statement has had no effect");
        }
    }
    target->needs_ddl = false;
    return ok;
}

bool database_columns_alter(const struct database_columns *columns, struct err *err)
{
    const struct targets *targets = output_table_targets(columns->pipeline->table);

    for (size_t i = 0; targets != NULL && i < targets->count; i++) {
        if (targets->items[i]->alter.is_due &&
            !columns_alter_for(columns, targets->items[i], err)) {
            return false;
        }
    }
    return true;
}
