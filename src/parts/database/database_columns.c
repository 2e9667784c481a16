#include "parts/database/database_columns.h"

#include "base/log.h"
#include "table/target.h"

enum { ANSWER_MS = 10000 };

/* ---- the tables as they are ---- */

static bool columns_meet_target(const struct database_columns *columns, struct target *target,
                                struct err *err)
{
    struct table_def *def;

    if (!postgres_tables_find(columns->tables, columns->postgres, target->name, &def, err)) {
        return false;
    }
    if (def != NULL && target->def != NULL && !target->is_lacking &&
        strcmp(def->text, target->def->text) != 0) {
        log_notice("the columns of the table %s have changed: the job goes on with them",
                   def->name);
    }
    if (def == NULL && target->def != NULL &&
        user_sql_targets(columns->sql)->config->table.create_tables) {
        log_warning("the table %s is gone. Its next record creates it again, without the rows that "
                    "it had",
                    target->name);
    }
    return user_sql_define(columns->sql, target, def == NULL ? NULL : def->text, columns->wall_ms,
                           err) &&
           target_check(user_sql_targets(columns->sql), target, err);
}

static bool columns_meet_targets(const struct database_columns *columns, const struct batch *batch,
                                 struct err *err)
{
    struct targets *targets = user_sql_targets(columns->sql);
    bool ok = true;

    for (size_t i = 0; batch != NULL && i < batch->definition.input_count; i++) {
        (void)targets_find(targets, batch->definition.inputs[i].topic);
    }
    if (batch == NULL || batch->range_count == 0) {
        for (size_t i = 0; ok && i < targets->count; i++) {
            ok = columns_meet_target(columns, targets->items[i], err);
        }
        return ok;
    }
    for (size_t i = 0; ok && i < batch->range_count; i++) {
        uint32_t input = batch->ranges[i].input;

        if (i == 0 || input != batch->ranges[i - 1].input) {
            ok = columns_meet_target(
                columns, targets_find(targets, batch->definition.inputs[input].topic), err);
        }
    }
    return ok;
}

bool database_columns_meet(const struct database_columns *columns, const struct batch *batch,
                           struct err *err)
{
    const struct rows *shape = user_sql_shape(columns->sql);
    bool ok = user_sql_targets(columns->sql) == NULL || columns_meet_targets(columns, batch, err);

    for (size_t i = 0; ok && i < shape->table_count; i++) {
        struct table_def *def;

        ok = postgres_tables_need(columns->tables, columns->postgres, shape->tables[i].name, &def,
                                  err) &&
             postgres_table_check(def, &shape->tables[i], err);
    }
    return ok;
}

/* ---- what they lack ---- */

bool database_columns_refuse(const struct targets *targets, const struct target *target,
                             struct err *err)
{
    char *statement = lack_has_columns(&target->lack) ? target_statement(targets, target) : NULL;

    err_set(err, ERR_SETTINGS, 0,
            "the database has no table %s: create it, set output.create.tables = true, or fix its "
            "name%s%s",
            target->name,
            statement == NULL ? "" : ". The records ask for: ", statement == NULL ? "" : statement);
    /* A statement that has lost its end is of no use. */
    if (statement != NULL && strlen(err->text) + 1 >= sizeof(err->text)) {
        log_notice("the records of the missing table ask for: %s", statement);
        *strstr(err->text, ". The records") = '\0';
    }
    free(statement);
    return false;
}

/* CREATE SCHEMA needs its permission even if the schema is there. Two jobs may create the same
 * thing at the same moment, and IF NOT EXISTS alone doesn't cope with that. */
bool database_columns_run(struct postgres *postgres, const struct target *target,
                          const char *statement, struct err *err)
{
    char *schema = target->def == NULL ? target->schema : NULL;
    bool ok = postgres_run(postgres,
                           mem_text("SELECT pg_advisory_xact_lock(hashtext('oncesink_job'))"), err);

    if (ok && schema != NULL) {
        char *name = postgres_quote_text(schema);

        ok = postgres_run(postgres, mem_print("SELECT to_regnamespace(%s) IS NULL", name), err) &&
             (!postgres_is_true(postgres, 0, 0) ||
              postgres_run(postgres, mem_print("CREATE SCHEMA %s", schema), err));
        free(name);
    }
    return ok && postgres_run(postgres, mem_text(statement), err);
}

/* A batch is staged for the new table, so a crash of the server must not take the table back. */
#define CREATE_BEGIN_SQL                                                                           \
    "BEGIN; SELECT set_config('synchronous_commit', 'on', true) "                                  \
    "WHERE current_setting('synchronous_commit') = 'off'"

static bool columns_create_for(const struct database_columns *columns, struct target *target,
                               struct err *err)
{
    const struct targets *targets = user_sql_targets(columns->sql);
    const char *setting = target->def == NULL ? "output.create.tables" : "output.create.columns";
    char *statement;
    bool ok;

    if (target->def == NULL && !targets->config->table.create_tables) {
        return database_columns_refuse(targets, target, err);
    }
    statement = target_statement(targets, target);
    ok = postgres_run(columns->postgres, mem_text(CREATE_BEGIN_SQL), err) &&
         database_columns_run(columns->postgres, target, statement, err) &&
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
    postgres_tables_doubt(columns->tables);
    return ok && columns_meet_target(columns, target, err) && target_check_created(target, err);
}

bool database_columns_create(const struct database_columns *columns, struct err *err)
{
    const struct targets *targets = user_sql_targets(columns->sql);

    for (size_t i = 0; i < targets->count; i++) {
        if (targets->items[i]->is_lacking && !columns_create_for(columns, targets->items[i], err)) {
            return false;
        }
    }
    return true;
}

/* ---- for --try ---- */

bool database_columns_learn(const struct config *config, struct user_sql *sql, struct err *err)
{
    const struct targets *targets = user_sql_targets(sql);
    struct postgres_tables tables = {0};
    struct database_columns columns = {.tables = &tables, .sql = sql};
    bool are_known = true;
    bool ok;

    for (size_t i = 0; config->database != NULL && targets != NULL && i < targets->count; i++) {
        are_known &= targets->items[i]->def != NULL;
    }
    if (are_known) {
        return true;
    }
    columns.postgres = postgres_new(config);
    postgres_wait_with(columns.postgres, (struct patience){.timeout_ms = ANSWER_MS}, NULL, NULL);
    ok = postgres_connect(columns.postgres, err) && database_columns_meet(&columns, NULL, err);
    postgres_tables_deinit(&tables);
    postgres_free(columns.postgres);
    return ok;
}

bool database_columns_imagine(struct user_sql *sql, struct err *err)
{
    const struct targets *targets = user_sql_targets(sql);
    bool ok = true;

    for (size_t i = 0; ok && i < targets->count; i++) {
        struct target *target = targets->items[i];
        char *text;

        if (!target->is_lacking) {
            continue;
        }
        if (target->def == NULL && !targets->config->table.create_tables) {
            return database_columns_refuse(targets, target, err);
        }
        text = target_statement(targets, target);
        log_notice("the job would run: %s", text);
        target_warn_of_guesses(target);
        free(text);
        text = lack_imagine(&target->lack, target->def,
                            target->def != NULL ? target->def->name : target->sql_name);
        ok = user_sql_define(sql, target, text, 0, err) && target_check_created(target, err) &&
             target_check(targets, target, err);
        free(text);
    }
    return ok;
}
