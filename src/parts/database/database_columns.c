#include "parts/database/database_columns.h"

#include "base/log.h"
#include "postgres/postgres_job.h"
#include "table/target.h"

enum { ANSWER_MS = 10000 };

/* ---- the tables as they are ---- */

/* PostgreSQL refuses a write that a policy forbids, but a delete just finds no row. */
static void columns_warn_of_policies(struct table_def *def)
{
    if (def->hides_rows && warn_once(&def->warned, WARN_OF_POLICY)) {
        log_warning("%s has row security, and its policies don't let the job's role see and %s "
                    "every row. A delete of such a row does nothing, without an error. If records "
                    "may delete any row, give the role policies with USING (true)",
                    def->name, def->parts[FROM_DELETED] != NULL ? "update" : "delete");
    }
}

/* After postgres_tables_read. */
static bool columns_define_target(const struct database_columns *columns, struct target *target,
                                  struct err *err)
{
    const struct table_settings *settings =
        &output_table_targets(columns->pipeline->table)->config->table;
    struct table_def *def = postgres_tables_peek(columns->tables, target->name);

    if (def != NULL && (settings->key == TABLE_KEY_KEY || row_usual_key(def, settings) != NULL)) {
        columns_warn_of_policies(def);
    }
    if (def != NULL && target->def != NULL && !target->needs_ddl &&
        table_def_differs(def, target->def)) {
        log_notice("the columns of the table %s have changed: the job goes on with them",
                   def->name);
    }
    if (def == NULL && target->def != NULL && settings->create_tables) {
        log_warning("the table %s is gone. Its next record creates it again, without the rows that "
                    "it had",
                    target->name);
    }
    if (!output_table_define(columns->pipeline->table, target, def == NULL ? NULL : def->text,
                             err)) {
        return false;
    }
    if (columns->is_shared && target->def != NULL && target->def->release != RELEASE_NONE) {
        return err_set(
            err, ERR_SETTINGS, 0,
            "group.share = true can't go with the table %s: it is filled by the rules of "
            "an earlier release, which only this ledger knows. Other processes might "
            "write its keys in another form. Fill a new table, or run one process; see "
            "share/doc/oncesink/CHANGELOG.md, Tables of earlier releases",
            target->def->name);
    }
    return target_check(output_table_targets(columns->pipeline->table), target, err);
}

static bool columns_load_list(const struct database_columns *columns, struct target *const *list,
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
    for (size_t i = 0; ok && i < count; i++) {
        ok = columns_define_target(columns, list[i], err);
    }
    free((void *)names);
    free((void *)jsons);
    return ok;
}

static bool columns_load_target(const struct database_columns *columns, struct target *target,
                                struct err *err)
{
    return columns_load_list(columns, &target, 1, err);
}

static bool columns_load_targets(const struct database_columns *columns, const struct batch *batch,
                                 struct err *err)
{
    struct targets *targets = output_table_targets(columns->pipeline->table);
    struct target **list;
    size_t count = 0;
    bool ok;

    for (size_t i = 0; batch != NULL && i < batch->definition.input_count; i++) {
        (void)targets_find(targets, batch->definition.inputs[i].topic);
    }
    if (batch == NULL || batch->range_count == 0) {
        return columns_load_list(columns, targets->items, targets->count, err);
    }
    list = mem_array(batch->range_count, sizeof(void *));
    for (size_t i = 0; i < batch->range_count; i++) {
        uint32_t input = batch->ranges[i].input;

        if (i == 0 || input != batch->ranges[i - 1].input) {
            list[count++] = targets_find(targets, batch->definition.inputs[input].topic);
        }
    }
    ok = columns_load_list(columns, list, count, err);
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

        ok = def != NULL ? postgres_table_check(def, &shape->tables[i], err)
                         : postgres_table_refuse_missing(columns->postgres, names[i], err);
        if (ok && def != NULL && rows_have_op_column(&shape->tables[i])) {
            columns_warn_of_policies(def);
        }
    }
    free((void *)names);
    return ok;
}

/* ---- foreign keys between the job's tables ---- */

bool database_columns_find_foreign_keys(const struct database_columns *columns,
                                        void (*warn)(void *arg, const char *text), void *arg,
                                        struct err *err)
{
    const struct targets *targets = output_table_targets(columns->pipeline->table);
    const struct rows *shape = pipeline_shape(columns->pipeline);
    size_t count = targets != NULL ? targets->count : shape->table_count;
    const char **names = mem_array(count, sizeof(*names));
    struct table_def **defs = mem_array(count, sizeof(struct table_def *));
    bool are_checked;
    bool ok;

    for (size_t i = 0; i < count; i++) {
        names[i] = targets != NULL ? targets->items[i]->name : shape->tables[i].name;
    }
    ok = postgres_tables_read(columns->tables, columns->postgres, names, count, err) &&
         postgres_run(columns->postgres,
                      mem_text("SELECT current_setting('session_replication_role') <> 'replica'"),
                      err);
    are_checked = ok && postgres_is_true(columns->postgres, 0, 0);
    for (size_t i = 0; are_checked && i < count; i++) {
        defs[i] = postgres_tables_peek(columns->tables, names[i]);
    }
    for (size_t i = 0; are_checked && i < count * count; i++) {
        const struct table_def *child = defs[i / count];
        const struct table_def *parent = defs[i % count];

        if (child != NULL && parent != NULL && table_def_refers_to(child, parent)) {
            char *text = mem_print(
                "the table %s has a foreign key to %s, and several processes fill them. A row is "
                "refused if another process hasn't written its parent yet. See "
                "oncesink-sharing(7), What needs one order",
                child->name, parent->name);

            warn(arg, text);
            free(text);
        }
    }
    free((void *)names);
    free((void *)defs);
    return ok;
}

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

bool database_columns_refuse(const struct targets *targets, const struct target *target,
                             struct err *err)
{
    char *statement = ddl_has_columns(&target->ddl) ? target_statement(targets, target) : NULL;

    err_set(err, ERR_SETTINGS, 0,
            "the database has no table %s: create it, set output.create.tables = true, or fix its "
            "name%s%s",
            target->name,
            statement == NULL ? "" : ". The records ask for: ", statement == NULL ? "" : statement);
    /* A statement that is cut off is of no use: log it whole instead. */
    if (statement != NULL && strlen(err->text) + 1 >= sizeof(err->text)) {
        log_notice("the records of the missing table ask for: %s", statement);
        *strstr(err->text, ". The records") = '\0';
    }
    free(statement);
    return false;
}

/* CREATE SCHEMA needs its permission even if the schema is there. */
bool database_columns_run(struct postgres *postgres, const struct target *target,
                          const char *statement, struct err *err)
{
    char *schema = target->def == NULL ? target->schema : NULL;
    bool ok = postgres_run(postgres, mem_text(POSTGRES_CREATE_LOCK), err);

    if (ok && schema != NULL) {
        char *name = postgres_quote_text(schema);

        ok = postgres_run(postgres, mem_print("SELECT to_regnamespace(%s) IS NULL", name), err) &&
             (!postgres_is_true(postgres, 0, 0) ||
              postgres_run(postgres, mem_print("CREATE SCHEMA %s", schema), err));
        free(name);
    }
    return ok && postgres_run(postgres, mem_text(statement), err);
}

/* Begins the transaction. *is_done_out: somebody has changed the table since this process read
 * its definition, so the records must be compared with it again. Then the transaction has ended. */
static bool columns_begin_creating(const struct database_columns *columns,
                                   const struct target *target, bool *is_done_out, struct err *err)
{
    struct postgres *postgres = columns->postgres;
    struct table_def *def;

    *is_done_out = false;
    if (!columns->is_shared && target_needs_creating(target)) {
        return postgres_run(postgres, mem_text(POSTGRES_BEGIN), err);
    }
    postgres_tables_invalidate(columns->tables);
    if (!postgres_run(postgres, mem_text(POSTGRES_BEGIN POSTGRES_MEMBER_LOCKS POSTGRES_CREATE_LOCK),
                      err) ||
        !postgres_tables_find(columns->tables, postgres, target->name, &def, err)) {
        return false;
    }
    if (def == NULL || target->def == NULL) {
        *is_done_out = def != target->def;
    } else {
        *is_done_out = strcmp(def->text, target->def->text) != 0;
    }
    return !*is_done_out || postgres_run(postgres, mem_text("COMMIT"), err);
}

static bool columns_create_for(const struct database_columns *columns, struct target *target,
                               struct err *err)
{
    const struct targets *targets = output_table_targets(columns->pipeline->table);
    const char *setting = target->def == NULL ? "output.create.tables" : "output.create.columns";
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
        return columns_load_target(columns, target, err);
    }
    statement = target_statement(targets, target);
    ok = database_columns_run(columns->postgres, target, statement, err) &&
         postgres_run(columns->postgres, mem_text("COMMIT"), err);
    if (ok) {
        log_notice("%s: %s", setting, statement);
        target_warn_of_guesses(target);
    } else if (err->kind == ERR_DECISION || err->kind == ERR_CONTENT) {
        const struct err why = *err;

        err_set(err, ERR_DECISION, 0, "%s: %s. Create it yourself, or let somebody who may: %s",
                setting, why.text, statement);
    }
    free(statement);
    postgres_tables_invalidate(columns->tables);
    return ok && columns_load_target(columns, target, err) && target_check_created(target, err);
}

bool database_columns_create(const struct database_columns *columns, struct err *err)
{
    const struct targets *targets = output_table_targets(columns->pipeline->table);

    for (size_t i = 0; i < targets->count; i++) {
        struct target *target = targets->items[i];

        if (target->needs_ddl && target_needs_creating(target) &&
            !columns_create_for(columns, target, err)) {
            return false;
        }
    }
    return database_columns_alter(columns, err);
}

/* ---- columns that are too narrow ---- */

/* Readers queue up behind an ALTER that waits for its lock, so it doesn't wait long. A rewrite
 * takes as long as it takes. A date becomes its midnight in UTC. */
#define ALTER_SETTINGS                                                                             \
    "SET LOCAL lock_timeout = '1s'; SET LOCAL statement_timeout = 0; SET LOCAL TimeZone = 'UTC'"

static bool columns_run_alteration(struct postgres *postgres, struct target *target,
                                   const struct alteration *item, struct err *err)
{
    if (postgres_run(postgres, mem_print("SAVEPOINT wider; %s", item->statement), err)) {
        return true;
    }
    if ((err->kind != ERR_DECISION && err->kind != ERR_CONTENT) ||
        postgres_may_be_transient(postgres)) {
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
    ok = ok && columns_load_target(columns, target, err);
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

/* ---- for --try ---- */

/* `err` tells why the database can't be asked, and stays if the ledger can't stand in for it. */
static bool columns_learn_from_0_3(struct pipeline *pipeline, struct err *err)
{
    const struct targets *targets = output_table_targets(pipeline->table);

    for (size_t i = 0; i < targets->count; i++) {
        struct target *target = targets->items[i];

        if (target->def == NULL &&
            (!output_table_load_of_0_3(pipeline->table, target, err) || target->def == NULL)) {
            return false;
        }
    }
    log_warning("%s. So the columns are those that release 0.3 has kept, without their types: "
                "values are shown unconverted",
                err->text);
    return true;
}

bool database_columns_learn(const struct config *config, struct pipeline *pipeline, struct err *err)
{
    const struct targets *targets = output_table_targets(pipeline->table);
    struct postgres_tables tables = {0};
    struct database_columns columns = {.tables = &tables, .pipeline = pipeline};
    bool are_known = true;
    bool ok;

    for (size_t i = 0; config->database != NULL && targets != NULL && i < targets->count; i++) {
        are_known &= targets->items[i]->def != NULL;
    }
    if (are_known) {
        return true;
    }
    columns.postgres = postgres_new(config);
    postgres_wait_with(columns.postgres, (struct patience){.timeout_ms = ANSWER_MS});
    ok = postgres_connect(columns.postgres, err) ? database_columns_load(&columns, NULL, err)
                                                 : columns_learn_from_0_3(pipeline, err);
    postgres_tables_deinit(&tables);
    postgres_free(columns.postgres);
    return ok;
}

static bool columns_assume(struct pipeline *pipeline, struct target *target, const char *json,
                           struct err *err)
{
    return output_table_store_defs(pipeline->table, &target, &json, 1, 0, err) &&
           output_table_define(pipeline->table, target, json, err);
}

static bool columns_assume_altered(struct pipeline *pipeline, struct target *target,
                                   struct err *err)
{
    struct alter *alter = &target->alter;
    char *json = alter_assume_done(alter, target->def);
    bool ok;

    for (size_t i = 0; i < alter->count; i++) {
        if (alter_should_run(alter, &alter->items[i])) {
            log_notice("the job would run: %s", alter->items[i].statement);
            alter_give_up(alter, target->def, &alter->items[i], NULL);
        }
    }
    ok = columns_assume(pipeline, target, json, err);
    free(json);
    return ok;
}

bool database_columns_assume_created(struct pipeline *pipeline, struct err *err)
{
    const struct targets *targets = output_table_targets(pipeline->table);
    bool ok = true;

    for (size_t i = 0; ok && i < targets->count; i++) {
        struct target *target = targets->items[i];
        char *text;

        if (!target->needs_ddl) {
            continue;
        }
        if (!target_needs_creating(target)) {
            ok = columns_assume_altered(pipeline, target, err);
            continue;
        }
        if (target->def == NULL && !targets->config->table.create_tables) {
            return database_columns_refuse(targets, target, err);
        }
        text = target_statement(targets, target);
        log_notice("the job would run: %s", text);
        target_warn_of_guesses(target);
        free(text);
        text = ddl_assume_done(&target->ddl, target->def,
                               target->def != NULL ? target->def->name : target->sql_name);
        ok = columns_assume(pipeline, target, text, err) && target_check_created(target, err) &&
             target_check(targets, target, err);
        free(text);
    }
    return ok;
}
