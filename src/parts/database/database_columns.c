#include "parts/database/database_columns.h"

#include "base/log.h"
#include "base/mem.h"
#include "parts/sql/pipeline.h"

#include <stdlib.h>

enum { ANSWER_MS = 10000 };

#define KEPT_AS "postgresql" /* among the answers of schema registries */

bool database_columns_load(struct ledger *ledger, const char *table, char **columns_out,
                           struct err *err)
{
    return ledger_answer_find(ledger, KEPT_AS, table, columns_out, err);
}

static void columns_put(struct json_writer *text, const char *before, const char *name,
                        const char *behind)
{
    char *quoted = postgres_quote_name(name);

    json_put(text, before, strlen(before));
    json_put(text, quoted, strlen(quoted));
    json_put(text, behind, strlen(behind));
    free(quoted);
}

/* A key that PostgreSQL makes is none that a record could tell. */
static char *columns_describe(const struct postgres_table *table)
{
    struct json_writer text = {0};
    bool has_key = true;
    size_t keys = 0;

    for (size_t i = 0; i < table->count; i++) {
        const struct postgres_column *column = &table->columns[i];
        bool is_part = strncmp(column->name, "kafka_", strlen("kafka_")) == 0;

        has_key &= !(column->is_key && column->is_made);
        if (!column->is_made) {
            columns_put(&text, text.size == 0 ? "" : ", ", column->name,
                        column->kind == POSTGRES_JSON               ? " ANY"
                        : column->kind == POSTGRES_BYTES && is_part ? " BLOB"
                                                                    : " TEXT");
            json_put(&text, " DEFAULT NULL",
                     column->fallback != NULL ? strlen(" DEFAULT NULL") : 0);
        }
    }
    for (size_t i = 0; has_key && i < table->count; i++) {
        if (table->columns[i].is_key) {
            columns_put(&text, keys++ == 0 ? ", PRIMARY KEY (" : ", ", table->columns[i].name, "");
        }
    }
    json_put(&text, ")", keys > 0 ? 1 : 0);
    json_put(&text, "", 1);
    return text.at;
}

static bool columns_store(struct ledger *ledger, const struct postgres_table *table,
                          const char *columns, int64_t wall_ms, struct err *err)
{
    bool ok = ledger_begin(ledger, err) &&
              ledger_answer_put(ledger, KEPT_AS, table->asked, columns, wall_ms, err);

    return ledger_finish(ledger, ok, err);
}

/* No batch may be staged whose rows can never be written. */
static bool columns_check(const struct postgres_table *table, const char *columns, struct err *err)
{
    for (size_t i = 0; i < table->count; i++) {
        const char *name = table->columns[i].name;

        if (strcmp(name, ROWS_DELETES) == 0 || strcmp(name, "oncesink_n") == 0) {
            return err_set(err, ERR_SETTINGS, 0,
                           "output.table: the job needs the name %s for itself: rename that "
                           "column of the table %s",
                           name, table->name);
        }
    }
    return columns[0] != '\0' ||
           err_set(err, ERR_SETTINGS, 0,
                   "output.table: the table %s has no column that a record could fill",
                   table->name);
}

static bool columns_keep(struct ledger *ledger, const struct postgres_table *table, int64_t wall_ms,
                         bool *changed, struct err *err)
{
    char *now = columns_describe(table);
    char *before = NULL;
    bool ok = database_columns_load(ledger, table->asked, &before, err);

    if (ok && (before == NULL || strcmp(before, now) != 0)) {
        ok = columns_check(table, now, err) && columns_store(ledger, table, now, wall_ms, err);
        *changed |= ok;
        if (ok && before != NULL) {
            log_notice("the columns of the table %s have changed: the job goes on with them",
                       table->name);
        }
    }
    free(before);
    free(now);
    return ok;
}

/* What the ledger has got counts, whatever fails after it. */
bool database_columns_meet(const struct config *config, struct ledger *ledger,
                           struct postgres *postgres, struct postgres_tables *tables,
                           int64_t wall_ms, struct user_sql **sql, struct err *err)
{
    const struct rows *shape = user_sql_shape(*sql);
    bool changed = false;
    bool ok = true;

    for (size_t i = 0; ok && i < shape->table_count; i++) {
        const struct postgres_table *table;

        ok = postgres_tables_find(tables, postgres, shape->tables[i].name, &table, err) &&
             (config->output_table == NULL ? postgres_table_check(table, &shape->tables[i], err)
                                           : columns_keep(ledger, table, wall_ms, &changed, err));
    }
    if (changed) {
        user_sql_close(*sql);
        *sql = NULL;
        ok = pipeline_open(config, ledger, wall_ms, sql, err) && ok;
    }
    return ok;
}

bool database_columns_learn(const struct config *config, struct ledger *ledger,
                            struct user_sql **sql, struct err *err)
{
    const struct rows *shape = user_sql_shape(*sql);
    struct postgres_tables tables = {0};
    struct postgres *postgres;
    bool are_known = true;
    bool ok = true;

    for (size_t i = 0; ok && config->output_table != NULL && i < shape->table_count; i++) {
        char *columns = NULL;

        ok = database_columns_load(ledger, shape->tables[i].name, &columns, err);
        are_known &= columns != NULL;
        free(columns);
    }
    if (!ok || are_known) {
        return ok;
    }
    postgres = postgres_new(config);
    postgres_wait_with(postgres, (struct patience){.timeout_ms = ANSWER_MS}, NULL, NULL);
    ok = postgres_connect(postgres, err) &&
         database_columns_meet(config, ledger, postgres, &tables, 0, sql, err);
    postgres_tables_deinit(&tables);
    postgres_free(postgres);
    return ok;
}
