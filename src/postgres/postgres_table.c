#include "postgres/postgres_table.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/search.h"
#include "base/strbuf.h"
#include "postgres/postgres_internal.h"

#include "table_definitions_sql.h"
#include "table_fingerprints_sql.h"
#include "table_versions_sql.h"

#include <assert.h>

enum { TABLE_AGE_MS = 1000, COLUMNS_SHOWN = 400 /* bytes of their names in a message */ };

struct postgres_table {
    char *asked;           /* the name that it is found by */
    struct table_def *def; /* NULL = there is none */
    int64_t asked_ms;      /* when the catalog was read; 0 = it must be read again */
    char *version;         /* of table_versions.sql, as it was then */
    char *fingerprint;     /* of table_fingerprints.sql, likewise; "" = it has none */
    bool is_listed;        /* it is among those of the query that is being made */
    bool has_foreign;      /* a partition is foreign, and the log has warned of that */
};

/* This statement is only parsed. LOCK TABLE would refuse a foreign table, and a role that has its
 * permissions by column. */
#define LOCK_SQL "INSERT INTO %s DEFAULT VALUES"

/* The columns of table_definitions.sql. */
enum { TABLES_JSON, TABLES_FOREIGN_PARTITION, TABLES_VERSION, TABLES_FINGERPRINT };

void postgres_tables_deinit(struct postgres_tables *tables)
{
    for (size_t i = 0; i < tables->count; i++) {
        table_def_free(tables->items[i]->def);
        free(tables->items[i]->asked);
        free(tables->items[i]->version);
        free(tables->items[i]->fingerprint);
        free(tables->items[i]);
    }
    free((void *)tables->items);
    *tables = (struct postgres_tables){0};
}

void postgres_tables_invalidate(struct postgres_tables *tables)
{
    for (size_t i = 0; i < tables->count; i++) {
        tables->items[i]->asked_ms = 0;
    }
}

static bool table_update(struct postgres_table *table, const char *json, struct err *err)
{
    struct table_def *old = table->def;

    if (old != NULL && strcmp(old->text, json) == 0) {
        return true;
    }
    table->def = json[0] == '\0' ? NULL : table_def_new(json);
    table_def_free(old);
    return json[0] == '\0' || table->def != NULL ||
           err_set(err, ERR_DECISION, 0, "the catalog's answer about %s can't be read",
                   table->asked);
}

/* A foreign partition is no reason to stop: it may be an archive that gets none of the job's
 * rows. */
static void table_warn_of_foreign(struct postgres_table *table, const char *partition)
{
    if (partition[0] != '\0' && !table->has_foreign) {
        log_warning("%s is a foreign table, which commits separately from the job's progress (the "
                    "table oncesink_job): after a crash it may get duplicate rows. Set "
                    "output.database to the server that has the table",
                    partition);
    }
    table->has_foreign = partition[0] != '\0';
}

/* The index of the table with that name, or else where it would be. */
static size_t tables_search(const struct postgres_tables *tables, const char *name)
{
    struct search search = {.until = tables->count};

    while (search_next(&search)) {
        search_narrow(&search, strcmp(tables->items[search.at]->asked, name) < 0);
    }
    return search.at;
}

/* Adds the table if it is new. */
static struct postgres_table *tables_entry(struct postgres_tables *tables, const char *name)
{
    size_t at = tables_search(tables, name);

    if (at == tables->count || strcmp(tables->items[at]->asked, name) != 0) {
        tables->items = mem_grow((void *)tables->items, tables->count + 1, sizeof(void *));
        memmove((void *)(tables->items + at + 1), (void *)(tables->items + at),
                (tables->count++ - at) * sizeof(void *));
        tables->items[at] = mem_zero(sizeof(struct postgres_table));
        tables->items[at]->asked = mem_text(name);
    }
    return tables->items[at];
}

/* The tables that one query asks for, each once. */
struct table_list {
    struct postgres_table **items;
    size_t count;
    struct buffer names; /* as texts of SQL */
};

static struct table_list table_list_make(struct postgres_tables *tables, const char *const *names,
                                         size_t count,
                                         bool (*is_wanted)(const struct postgres_table *table))
{
    struct table_list list = {.items = mem_array(count, sizeof(void *))};

    for (size_t i = 0; i < count; i++) {
        struct postgres_table *table = tables_entry(tables, names[i]);

        if (!table->is_listed && is_wanted(table)) {
            char *name = postgres_quote_text(table->asked);

            strbuf_list(&list.names, ", ", "%s", name);
            free(name);
            table->is_listed = true;
            list.items[list.count++] = table;
        }
    }
    for (size_t i = 0; i < list.count; i++) {
        list.items[i]->is_listed = false;
    }
    return list;
}

static char *table_list_query(const struct table_list *list, const char *file)
{
    assert(list->count > 0);
    return postgres_query(file, ":names", list->names.at);
}

static void table_list_deinit(struct table_list *list)
{
    free((void *)list->items);
    buffer_deinit(&list->names);
}

static bool table_is_there(const struct postgres_table *table)
{
    return table->def != NULL;
}

static bool table_is_invalid(const struct postgres_table *table)
{
    return table->asked_ms == 0;
}

static bool table_is_old(const struct postgres_table *table)
{
    return clock_monotonic_ms() - table->asked_ms >= TABLE_AGE_MS;
}

static bool table_needs_confirming(const struct postgres_table *table)
{
    return !table_is_invalid(table) && table->fingerprint[0] != '\0' && table_is_old(table);
}

static bool table_needs_describing(const struct postgres_table *table)
{
    return table_is_invalid(table) || (table->fingerprint[0] == '\0' && table_is_old(table));
}

/* A table whose fingerprint is the same counts as just read. Any other becomes invalid. Takes the
 * list. */
static bool tables_confirm(struct postgres *postgres, struct table_list list, struct err *err)
{
    bool ok = list.count == 0 ||
              postgres_run(postgres, table_list_query(&list, TABLE_FINGERPRINTS_SQL), err);

    for (int row = 0; ok && row < (int)list.count; row++) {
        bool is_same = strcmp(postgres_text(postgres, row, 0), list.items[row]->fingerprint) == 0;

        list.items[row]->asked_ms = is_same ? clock_monotonic_ms() : 0;
    }
    table_list_deinit(&list);
    return ok;
}

/* One query describes all tables, since planning it costs more than running it. Takes the list. */
static bool tables_describe(struct postgres *postgres, struct table_list list, struct err *err)
{
    bool ok = list.count == 0 ||
              postgres_run(postgres, table_list_query(&list, TABLE_DEFINITIONS_SQL), err);

    for (int row = 0; ok && row < (int)list.count; row++) {
        struct postgres_table *table = list.items[row];

        table_warn_of_foreign(table, postgres_text(postgres, row, TABLES_FOREIGN_PARTITION));
        free(table->version);
        table->version = mem_text(postgres_text(postgres, row, TABLES_VERSION));
        free(table->fingerprint);
        table->fingerprint = mem_text(postgres_text(postgres, row, TABLES_FINGERPRINT));
        ok = table_update(table, postgres_text(postgres, row, TABLES_JSON), err);
        if (table->def != NULL) {
            table->def->postgres.settings = &postgres->config->table;
        }
        table->asked_ms = table->def != NULL ? clock_monotonic_ms() : 0;
    }
    table_list_deinit(&list);
    return ok;
}

bool postgres_tables_read(struct postgres_tables *tables, struct postgres *postgres,
                          const char *const *names, size_t count, struct err *err)
{
    return tables_confirm(postgres, table_list_make(tables, names, count, table_needs_confirming),
                          err) &&
           tables_describe(postgres, table_list_make(tables, names, count, table_needs_describing),
                           err);
}

struct table_def *postgres_tables_peek(struct postgres_tables *tables, const char *name)
{
    return tables_entry(tables, name)->def;
}

bool postgres_tables_find(struct postgres_tables *tables, struct postgres *postgres,
                          const char *name, struct table_def **def_out, struct err *err)
{
    if (!postgres_tables_read(tables, postgres, &name, 1, err)) {
        return false;
    }
    *def_out = postgres_tables_peek(tables, name);
    return true;
}

bool postgres_table_has_values(struct postgres *postgres, const struct table_def *def,
                               const struct column *column, bool *has_out, struct err *err)
{
    return postgres_run_test(
               postgres,
               mem_print("SELECT row_security_active(id) OR NOT "
                         "has_table_privilege(id, 'SELECT') FROM CAST(%lld AS oid) id",
                         (long long)def->postgres.id),
               has_out, err) &&
           (*has_out ||
            postgres_run_test(postgres,
                              mem_print("SELECT EXISTS (SELECT FROM %s WHERE num_nonnulls(%s) > 0)",
                                        def->name, column != NULL ? column->sql_name : "1"),
                              has_out, err));
}

bool postgres_table_refuse_missing(const struct postgres *postgres, const char *name,
                                   struct err *err)
{
    return err_set(err, ERR_SETTINGS, 0,
                   "the database %s has no table %s: create it, or fix its name",
                   postgres_name(postgres), name);
}

bool postgres_tables_need(struct postgres_tables *tables, struct postgres *postgres,
                          const char *name, struct table_def **def_out, struct err *err)
{
    return postgres_tables_find(tables, postgres, name, def_out, err) &&
           (*def_out != NULL || postgres_table_refuse_missing(postgres, name, err));
}

struct locking {
    struct postgres *postgres;
    struct table_list list;
    bool has_changed; /* some table's columns have */
};

static void locking_take_versions(void *arg, size_t statement)
{
    struct locking *locking = arg;

    (void)statement;
    for (int row = 0; row < (int)locking->list.count; row++) {
        struct postgres_table *table = locking->list.items[row];

        if (strcmp(postgres_text(locking->postgres, row, 0), table->version) != 0) {
            table->asked_ms = 0;
            locking->has_changed = true;
        }
    }
}

bool postgres_tables_lock(struct postgres_tables *tables, struct postgres *postgres,
                          const char *const *names, size_t count, struct err *err)
{
    struct locking locking = {.postgres = postgres};
    bool ok = postgres_tables_read(tables, postgres, names, count, err);

    locking.list = table_list_make(tables, names, count, table_is_there);
    for (size_t i = 0; ok && i < locking.list.count; i++) {
        char *sql = mem_print(LOCK_SQL, locking.list.items[i]->def->name);

        ok = postgres_send_parse(postgres, sql, err);
        free(sql);
    }
    /* This statement sees what was committed during the wait for the locks. */
    if (ok && locking.list.count > 0) {
        char *sql = table_list_query(&locking.list, TABLE_VERSIONS_SQL);

        ok = postgres_send(postgres, sql, err) &&
             postgres_finish_rows(postgres, locking_take_versions, &locking, err);
        free(sql);
    }
    table_list_deinit(&locking.list);
    return ok && (!locking.has_changed ||
                  tables_describe(postgres, table_list_make(tables, names, count, table_is_invalid),
                                  err));
}

/* ---- the user's SQL ---- */

static bool table_refuse_column(const struct table_def *def, const char *name, struct err *err)
{
    struct buffer names = {0};

    for (size_t i = 0; i < def->count; i++) {
        strbuf_list(&names, ", ", "%s", def->columns[i].name);
    }
    err_set(err, ERR_SETTINGS, 0,
            "the table %s of the database has no column \"%s\": add it, or fix the SQL. A name "
            "with capitals needs double quotes. The table has: %.*s",
            def->name, name, err_fit(strbuf_text(&names), COLUMNS_SHOWN), strbuf_text(&names));
    buffer_deinit(&names);
    return false;
}

bool postgres_table_check(const struct table_def *def, const struct rows_table *rows,
                          struct err *err)
{
    const struct table_key *key = table_def_primary(def);
    size_t count = rows->column_count - (rows_have_op_column(rows) ? 1 : 0);
    size_t key_columns = 0;

    for (size_t i = 0; i < count; i++) {
        const struct column *column =
            table_def_column(def, rows->columns[i], strlen(rows->columns[i]), i);

        if (column == NULL) {
            return table_refuse_column(def, rows->columns[i], err);
        }
        key_columns += table_key_has(key, (size_t)(column - def->columns)) ? 1 : 0;
    }
    if (rows_have_op_column(rows) && !rows->never_deletes &&
        (key == NULL || key_columns < key->count)) {
        return err_set(err, ERR_SETTINGS, 0,
                       "INSERT INTO db.%s has " ROWS_DELETES
                       ", but no row could be found: %s. If the statement never deletes, leave "
                       "that column out",
                       rows->name,
                       key == NULL ? "give the table a primary key"
                                   : "name all columns of the table's primary key in its list");
    }
    return true;
}
