/* SQLite tells which tables the SQL writes to, also by triggers, when it compiles the statements.
 * That takes a ledger in which every table is as the text says. So the scratch ledger's tables that
 * the text defines otherwise are dropped before, and made anew by it. The others stay: an old table
 * may have a name or a type that a new one can't have. */
#include "sql/filled_tables.h"

#include "base/mem.h"
#include "ledger/ledger_form.h"
#include "sql/user_sql_internal.h"

#include <stdlib.h>
#include <string.h>

/* Runs a statement that names a table; `format` has %w or %Q for it. */
static bool table_execute(struct ledger *ledger, const char *format, const char *table,
                          struct err *err)
{
    char *sql = sqlite3_mprintf(format, table);
    bool ok = ledger_exec(ledger, sql, err);

    sqlite3_free(sql);
    return ok;
}

/* The definition of that table, without what doesn't matter; NULL = there is no such table. */
static bool table_definition(struct ledger *ledger, const char *table, char **definition_out,
                             struct err *err)
{
    char *type;
    char *text;
    bool ok = user_sql_find(ledger, table, &type, &text, err);

    *definition_out = NULL;
    if (ok && type != NULL && strcmp(type, "table") == 0) {
        *definition_out = sql_normal((struct sql_piece){.at = text, .end = text + strlen(text)});
    }
    free(type);
    free(text);
    return ok;
}

static bool table_drop_if_changed(struct ledger *scratch, const struct sql_create *wanted,
                                  struct err *err)
{
    struct sql_create there = {0};
    char *type;
    char *text;
    bool ok = user_sql_find(scratch, wanted->name, &type, &text, err);

    if (ok && type != NULL && strcmp(type, "table") == 0) {
        sql_create_read((struct sql_piece){.at = text, .end = text + strlen(text)}, &there);
        ok = sql_same(there.rest, wanted->rest) ||
             table_execute(scratch, "DROP TABLE \"%w\"", wanted->name, err);
    }
    free(there.name);
    free(type);
    free(text);
    return ok;
}

bool filled_tables_drop_changed(struct ledger *scratch, const char *text, struct err *err)
{
    struct sql_piece statement;
    bool ok = true;

    while (ok && (statement = sql_statement(&text), statement.at < statement.end)) {
        struct sql_create create;

        if (sql_begins(statement, "CREATE")) {
            sql_create_read(statement, &create);
            ok = !sql_is(create.kind, "TABLE") || table_drop_if_changed(scratch, &create, err);
            free(create.name);
        }
    }
    return ok;
}

bool filled_tables_count_rows(struct ledger *ledger, const char *table, const char *where,
                              int64_t most, int64_t *rows_out, struct err *err)
{
    char *sql = sqlite3_mprintf("SELECT count(*) FROM (SELECT 1 FROM \"%w\" WHERE %s LIMIT %lld)",
                                table, where, (long long)most);
    sqlite3_stmt *row = NULL;
    bool ok = sqlite3_prepare_v2(ledger->db, sql, -1, &row, NULL) == SQLITE_OK ||
              ledger_error(ledger, err, "cannot count the rows of %s", table);

    while (ledger_next(ledger, row, &ok, err)) {
        *rows_out = sqlite3_column_int64(row, 0);
    }
    sqlite3_finalize(row);
    sqlite3_free(sql);
    return ok;
}

/* One that the ledger doesn't have yet isn't added. */
static bool filled_table_add(struct filled_tables *tables, struct ledger *ledger,
                             struct ledger *scratch, const char *name, struct err *err)
{
    struct filled_table table = {0};
    char *there = NULL;
    char *wanted = NULL;
    bool ok = table_definition(ledger, name, &there, err) &&
              table_definition(scratch, name, &wanted, err);

    if (ok && there != NULL && wanted != NULL) {
        table.has_changed = strcmp(there, wanted) != 0;
        ok = filled_tables_count_rows(ledger, name, "1", INT64_MAX, &table.rows, err);
        table.name = mem_text(name);
        tables->items = mem_grow(tables->items, tables->count + 1, sizeof(*tables->items));
        tables->items[tables->count++] = table;
    }
    free(there);
    free(wanted);
    return ok;
}

bool filled_tables_find(struct ledger *ledger, struct ledger *scratch, const struct user_sql *sql,
                        struct filled_tables *tables_out, struct err *err)
{
    bool ok = true;

    *tables_out = (struct filled_tables){0};
    for (size_t i = 0; ok && i < sql->filled.count; i++) {
        ok = filled_table_add(tables_out, ledger, scratch, sql->filled.items[i], err);
    }
    return ok;
}

void filled_tables_deinit(struct filled_tables *tables)
{
    for (size_t i = 0; i < tables->count; i++) {
        free(tables->items[i].name);
    }
    free(tables->items);
    *tables = (struct filled_tables){0};
}

bool filled_tables_empty(struct ledger *ledger, const struct filled_tables *tables, struct err *err)
{
    char *counters = NULL; /* of AUTOINCREMENT; SQLite drops a table's with the table */
    bool ok = table_definition(ledger, "sqlite_sequence", &counters, err);

    for (size_t i = 0; ok && i < tables->count; i++) {
        const struct filled_table *table = &tables->items[i];

        ok = ledger_form_forget(ledger, table->name, false, err);
        if (table->has_changed) {
            ok = ok && table_execute(ledger, "DROP TABLE \"%w\"", table->name, err);
            continue;
        }
        ok = ok && table_execute(ledger, "DELETE FROM \"%w\"", table->name, err) &&
             (counters == NULL ||
              table_execute(ledger, "DELETE FROM sqlite_sequence WHERE name = %Q", table->name,
                            err));
    }
    free(counters);
    return ok;
}
