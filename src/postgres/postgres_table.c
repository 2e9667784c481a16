#include "postgres/postgres_table.h"

#include "base/mem.h"

#include <stdlib.h>

enum { TABLE_AGE_MS = 1000, COLUMNS_SHOWN = 400 /* bytes of their names in a message */ };

/* A domain counts as the type that it is made of. */
#define COLUMNS_SQL                                                                                \
    "SELECT c.oid::regclass, c.relkind IN ('r', 'p') AND NOT c.relrowsecurity, a.attname, "        \
    "format_type(b.oid, greatest(a.atttypmod, t.typtypmod)), b.typname, "                          \
    "coalesce(pg_get_expr(d.adbin, d.adrelid), t.typdefault), "                                    \
    "a.attnum = ANY (k.conkey), a.attgenerated <> '' OR a.attidentity = 'a', a.attidentity = 'd' " \
    "FROM pg_class c JOIN pg_attribute a ON a.attrelid = c.oid "                                   \
    "JOIN pg_type t ON t.oid = a.atttypid "                                                        \
    "JOIN pg_type b ON b.oid = coalesce(nullif(t.typbasetype, 0), t.oid) "                         \
    "LEFT JOIN pg_attrdef d ON d.adrelid = c.oid AND d.adnum = a.attnum "                          \
    "LEFT JOIN pg_constraint k ON k.conrelid = c.oid AND k.contype = 'p' "                         \
    "WHERE c.oid = to_regclass(%s) AND a.attnum > 0 AND NOT a.attisdropped ORDER BY a.attnum"

static void table_forget(struct postgres_table *table)
{
    for (size_t i = 0; i < table->count; i++) {
        free(table->columns[i].name);
        free(table->columns[i].type);
        free(table->columns[i].fallback);
    }
    free(table->columns);
    free(table->name);
    *table = (struct postgres_table){.asked = table->asked};
}

void postgres_tables_deinit(struct postgres_tables *tables)
{
    for (size_t i = 0; i < tables->count; i++) {
        table_forget(&tables->items[i]);
        free(tables->items[i].asked);
    }
    free(tables->items);
    *tables = (struct postgres_tables){0};
}

static bool table_describe(struct postgres_table *table, struct postgres *postgres, struct err *err)
{
    enum { TABLE, TAKES_COPY, NAME, TYPE, BASE, FALLBACK, IS_KEY, IS_MADE, MAY_BE_MADE };
    char *name = postgres_quote_text(table->asked);
    bool ok = postgres_run(postgres, mem_print(COLUMNS_SQL, name), err);

    free(name);
    table_forget(table);
    if (!ok) {
        return false;
    }
    if (postgres_row_count(postgres) == 0) {
        return err_set(err, ERR_SETTINGS, 0,
                       "the database %s has no table %s: create it, or mend its name",
                       postgres_name(postgres), table->asked);
    }
    table->name = mem_text(postgres_text(postgres, 0, TABLE));
    table->takes_copy = postgres_is_true(postgres, 0, TAKES_COPY);
    table->count = (size_t)postgres_row_count(postgres);
    table->columns = mem_array(table->count, sizeof(*table->columns));
    table->asked_ms = wait_now_ms();
    for (int i = 0; i < (int)table->count; i++) {
        const char *fallback = postgres_text(postgres, i, FALLBACK);
        bool is_key = postgres_is_true(postgres, i, IS_KEY);

        table->columns[i] = (struct postgres_column){
            .name = mem_text(postgres_text(postgres, i, NAME)),
            .type = mem_text(postgres_text(postgres, i, TYPE)),
            .fallback = fallback[0] == '\0' ? NULL : mem_text(fallback),
            .kind = postgres_value_kind(postgres_text(postgres, i, BASE)),
            .is_key = is_key,
            .is_made = postgres_is_true(postgres, i, IS_MADE) ||
                       (postgres_is_true(postgres, i, MAY_BE_MADE) && !is_key),
        };
    }
    return true;
}

bool postgres_tables_find(struct postgres_tables *tables, struct postgres *postgres,
                          const char *name, const struct postgres_table **table_out,
                          struct err *err)
{
    struct postgres_table *table;
    size_t at = 0;

    while (at < tables->count && strcmp(tables->items[at].asked, name) != 0) {
        at++;
    }
    if (at == tables->count) {
        tables->items = mem_grow(tables->items, at + 1, sizeof(*tables->items));
        tables->items[tables->count++] = (struct postgres_table){.asked = mem_text(name)};
    }
    table = &tables->items[at];
    *table_out = table;
    return (table->count > 0 && wait_now_ms() - table->asked_ms < TABLE_AGE_MS) ||
           table_describe(table, postgres, err);
}

const struct postgres_column *postgres_table_column(const struct postgres_table *table,
                                                    const char *name)
{
    for (size_t i = 0; i < table->count; i++) {
        if (strcmp(table->columns[i].name, name) == 0) {
            return &table->columns[i];
        }
    }
    return NULL;
}

static bool table_refuse_column(const struct postgres_table *table, const char *name,
                                struct err *err)
{
    struct json_writer names = {0};

    for (size_t i = 0; i < table->count; i++) {
        json_put(&names, ", ", i > 0 ? 2 : 0);
        json_put(&names, table->columns[i].name, strlen(table->columns[i].name));
    }
    json_put(&names, "", 1);
    err_set(err, ERR_SETTINGS, 0,
            "the table %s of the database has no column \"%s\": add it, or mend the SQL. A name "
            "with capitals needs double quotes. The table has: %.*s",
            table->name, name, err_fit(names.at, COLUMNS_SHOWN), names.at);
    json_writer_deinit(&names);
    return false;
}

/* A table that follows a topic takes those columns that it has. */
bool postgres_table_check(const struct postgres_table *table, const struct rows_table *rows,
                          struct err *err)
{
    for (size_t i = 0; !rows_follow_topic(rows) && i < rows->column_count; i++) {
        if (postgres_table_column(table, rows->columns[i]) == NULL) {
            return table_refuse_column(table, rows->columns[i], err);
        }
    }
    return true;
}
