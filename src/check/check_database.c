/* A part of check_brokers: the database of output.database. The job's own statements run without
 * any row, in a transaction that is never committed. So PostgreSQL itself tells of each permission
 * that is missing. */
#include "check/check_internal.h"

#include "base/mem.h"
#include "ledger/ledger_scratch.h"
#include "parts/database/database_columns.h"
#include "parts/database/database_standing.h"
#include "parts/sql/pipeline.h"
#include "postgres/postgres_write.h"
#include "table/layout.h"
#include "table/script.h"

#include <inttypes.h>
#include <stdlib.h>

enum { ANSWER_MS = 10000 };

struct checking {
    struct check *check;
    struct postgres *postgres;
    struct postgres_tables tables;
    struct ledger *scratch;
    struct user_sql *sql;
    struct postgres_job found;
};

/* Without a ledger, the scratch stands for the new one. */
static bool checking_compare(struct checking *it, struct err *err)
{
    const struct config *config = it->check->config;
    struct database_standing place = {.is_alone = user_sql_is_for_database(it->sql)};
    struct ledger *ledger = check_open_ledger(config);
    struct err trouble;
    bool ok;

    ok = database_standing_ask(&place, it->postgres, config->job_name,
                               ledger != NULL ? ledger : it->scratch, true, err);
    if (ok) {
        it->found = place.found;
        check_say(it->check, "database", postgres_name(it->postgres),
                  place.found.place.batch == 0 ? "answers" : "has the rows of batch %" PRId64,
                  place.found.place.batch);
        if (!database_standing_check(&place, config, ledger != NULL ? ledger : it->scratch,
                                     postgres_name(it->postgres), &trouble)) {
            check_fault(it->check, "%s", trouble.text);
        }
    }
    ledger_close(ledger);
    return ok;
}

/* Names the columns that the rows have, and tries their statements. */
static bool checking_try_rows(struct checking *it, const struct rows_table *rows, struct err *err)
{
    struct buffer text = {0};
    struct table_def *def;

    if (!postgres_tables_need(&it->tables, it->postgres, rows->name, &def, err)) {
        return false;
    }
    for (size_t c = 0; c < rows->column_count; c++) {
        const struct column *column =
            table_def_column(def, rows->columns[c], strlen(rows->columns[c]), c);
        bool is_key;

        if (column == NULL) {
            continue;
        }
        is_key = rows->roles != NULL
                     ? rows->roles[c] == ROWS_KEY
                     : table_key_has(table_def_primary(def), (size_t)(column - def->columns));
        script_list(&text, ", ", "%s %s%s", column->name, column->type, is_key ? " (key)" : "");
    }
    check_say(it->check, "table", def->name, "%s", script_text(&text));
    buffer_deinit(&text);
    return rows->column_count == (rows_follow_topic(rows) ? 1 : 0) ||
           postgres_write(it->postgres, def, &(struct postgres_rows){.rows = rows}, err);
}

/* It is created as the job would create it. */
static bool checking_try_missing(struct checking *it, struct target *target, struct err *err)
{
    const struct targets *targets = user_sql_targets(it->sql);
    char *statement;
    bool ok;

    check_sample_table(it->check, it->scratch, target);
    if (!targets->config->table.create_tables) {
        check_say(it->check, "table", target->name, "is missing");
        (void)database_columns_refuse(targets, target, err);
        check_fault(it->check, "%s", err->text);
        return true;
    }
    if (!lack_has_columns(&target->lack)) {
        check_say(it->check, "table", target->name, "is created when its first record comes");
        return true;
    }
    statement = target_statement(targets, target);
    check_say(it->check, "table", target->name, "will be created: %s", statement);
    ok = database_columns_run(it->postgres, target, statement, err);
    free(statement);
    return ok;
}

static bool checking_write(struct checking *it, struct err *err)
{
    const struct rows *shape = user_sql_shape(it->sql);
    const struct targets *targets = user_sql_targets(it->sql);
    bool ok = postgres_run(it->postgres, mem_text("BEGIN"), err) &&
              (it->found.has_table || postgres_job_make_table(it->postgres, err)) &&
              postgres_job_try(it->postgres, err);

    for (size_t i = 0; ok && i < shape->table_count; i++) {
        ok = checking_try_rows(it, &shape->tables[i], err);
    }
    for (size_t i = 0; ok && targets != NULL && i < targets->count; i++) {
        struct rows rows = {0};

        if (targets->items[i]->def == NULL) {
            ok = checking_try_missing(it, targets->items[i], err);
            continue;
        }
        layout_add_shape(&rows, targets->items[i], &targets->config->table);
        ok = checking_try_rows(it, &rows.tables[0], err);
        rows_deinit(&rows);
    }
    return ok;
}

static bool checking_meet(struct checking *it, struct err *err)
{
    const struct database_columns columns = {
        .postgres = it->postgres, .tables = &it->tables, .sql = it->sql};

    return database_columns_meet(&columns, NULL, err);
}

void check_database(struct check *check)
{
    const struct config *config = check->config;
    struct checking it = {.check = check, .postgres = postgres_new(config)};
    struct err err;

    postgres_wait_with(it.postgres, (struct patience){.timeout_ms = ANSWER_MS}, NULL, NULL);
    if (!ledger_scratch_open(config->ledger_path, config->job_name, false, &it.scratch, &err) ||
        !pipeline_open(config, it.scratch, 0, &it.sql, &err) ||
        !postgres_connect(it.postgres, &err) || !checking_compare(&it, &err)) {
        check_say(check, "database", "output.database", "can't be used");
        check_fault(check, "%s", err.text);
    } else if (!checking_meet(&it, &err) || !checking_write(&it, &err)) {
        check_fault(check, "%s", err.text);
    }
    user_sql_close(it.sql);
    ledger_close(it.scratch);
    postgres_tables_deinit(&it.tables);
    postgres_free(it.postgres);
}
