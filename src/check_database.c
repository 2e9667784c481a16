/* A part of check_brokers: the database of output.database. The job's own statements run without
 * any row, in a transaction that is never committed. So PostgreSQL itself tells of each permission
 * that is missing. */
#include "check_internal.h"

#include "base/mem.h"
#include "ledger/ledger_scratch.h"
#include "parts/database/database_columns.h"
#include "parts/database/database_place.h"
#include "parts/sql/pipeline.h"
#include "postgres/postgres_write.h"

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
    struct database_place place = {.is_alone = user_sql_is_for_database(it->sql)};
    struct ledger *ledger = check_open_ledger(config);
    struct err trouble;
    bool ok;

    ok = database_place_ask(&place, it->postgres, config->job_name,
                            ledger != NULL ? ledger : it->scratch, true, err);
    if (ok) {
        it->found = place.found;
        check_say(it->check, "database", postgres_name(it->postgres),
                  place.found.place.batch == 0 ? "answers" : "has the rows of batch %" PRId64,
                  place.found.place.batch);
        if (!database_place_check(&place, config, ledger != NULL ? ledger : it->scratch,
                                  postgres_name(it->postgres), &trouble)) {
            check_fault(it->check, "%s", trouble.text);
        }
    }
    ledger_close(ledger);
    return ok;
}

static void checking_tell_table(const struct checking *it, const struct postgres_table *table,
                                const struct rows_table *rows)
{
    struct json_writer text = {0};

    for (size_t c = 0; c < rows->column_count; c++) {
        const struct postgres_column *column = postgres_table_column(table, rows->columns[c]);

        if (column != NULL) {
            char *words = mem_print("%s%s %s%s", text.size == 0 ? "" : ", ", column->name,
                                    column->type, column->is_key ? " (key)" : "");

            json_put(&text, words, strlen(words));
            free(words);
        }
    }
    json_put(&text, "", 1);
    check_say(it->check, "table", table->name, "%s", text.at);
    json_writer_deinit(&text);
}

static bool checking_write(struct checking *it, struct err *err)
{
    const struct rows *shape = user_sql_shape(it->sql);
    bool ok = postgres_run(it->postgres, mem_text("BEGIN"), err) &&
              (it->found.has_table || postgres_job_make_table(it->postgres, err)) &&
              postgres_job_try(it->postgres, err);

    for (size_t i = 0; ok && i < shape->table_count; i++) {
        const struct postgres_table *table;

        ok = postgres_tables_find(&it->tables, it->postgres, shape->tables[i].name, &table, err);
        if (ok) {
            checking_tell_table(it, table, &shape->tables[i]);
            ok = postgres_write(it->postgres, table,
                                &(struct postgres_rows){.rows = &shape->tables[i]}, err);
        }
    }
    return ok;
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
    } else if (!database_columns_meet(config, it.scratch, it.postgres, &it.tables, 0, &it.sql,
                                      &err) ||
               !checking_write(&it, &err)) {
        check_fault(check, "%s", err.text);
    }
    user_sql_close(it.sql);
    ledger_close(it.scratch);
    postgres_tables_deinit(&it.tables);
    postgres_free(it.postgres);
}
