/* The tables of output.table for --try, which changes nothing in the database. */
#include "job/database/database_columns.h"

#include "base/log.h"
#include "table/target/routes.h"

#include <assert.h>

enum { ANSWER_MS = 10000 };

bool database_columns_learn(const struct config *config, struct pipeline *pipeline, struct err *err)
{
    struct targets *targets = output_table_targets(pipeline->table);
    struct postgres_tables tables = {0};
    struct database_columns columns = {.tables = &tables, .pipeline = pipeline};
    bool are_known = config->database == NULL || config->table.route_others != ROUTE_OTHERS_CREATE;
    bool ok;

    for (size_t i = 0; config->database != NULL && targets != NULL && i < targets->count; i++) {
        are_known &= targets->items[i]->def != NULL;
    }
    if (are_known) {
        return true;
    }
    columns.postgres = postgres_new(config);
    postgres_wait_with(columns.postgres, (struct patience){.timeout_ms = ANSWER_MS});
    ok = postgres_connect(columns.postgres, err) && database_columns_load(&columns, NULL, err);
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
    struct targets *targets = output_table_targets(pipeline->table);
    bool ok = true;

    assert(targets != NULL);
    for (size_t i = 0; ok && i < targets->count; i++) {
        struct target *target = targets->items[i];
        char *text;

        if (!target->needs_ddl || target->claim == CLAIM_REFUSED) {
            continue;
        }
        if (!target_needs_creating(target)) {
            ok = columns_assume_altered(pipeline, target, err);
            continue;
        }
        if (target->def == NULL && !targets->config->table.create_tables) {
            return database_columns_refuse(targets, target, err);
        }
        if (target->claim == CLAIM_OPEN) {
            routes_note_created(targets, target->name, target->value);
        }
        text = target_statement(targets, target);
        log_notice("the job would run: %s", text);
        free(text);
        text = ddl_assume_done(&target->ddl, target->def,
                               target->def != NULL ? target->def->name : target->sql_name);
        ok = columns_assume(pipeline, target, text, err) && target_check_created(target, err) &&
             target_check(targets, target, err);
        free(text);
    }
    return ok;
}
