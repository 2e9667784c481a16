/* A table of the ledger is defined by the user's text, or else by the ledger's file. */
#include "sql/sqlite_table_internal.h"

#include "base/log.h"
#include "formats/json_writer.h"
#include "table/strbuf.h"

#include <ctype.h>
#include <strings.h>
#include <yyjson.h>

static const char RECORD_COLUMNS[] = " (\n    kafka_topic TEXT NOT NULL,\n"
                                     "    kafka_partition INTEGER NOT NULL,\n"
                                     "    kafka_offset INTEGER NOT NULL,\n"
                                     "    kafka_timestamp INTEGER NOT NULL,\n"
                                     "    kafka_key TEXT,\n    kafka_value TEXT\n) STRICT";

/* A default that is one word may be a text. An INTEGER PRIMARY KEY numbers the rows. */
static const char COLUMNS_SQL[] =
    "SELECT json_object('name', c.name, 'type', c.type, 'default', "
    "iif(dflt_value GLOB '[a-zA-Z_]*' AND dflt_value NOT GLOB '*[^a-zA-Z0-9_]*' AND "
    "upper(dflt_value) "
    "NOT IN ('NULL', 'TRUE', 'FALSE', 'CURRENT_TIME', 'CURRENT_DATE', 'CURRENT_TIMESTAMP'), "
    "quote(dflt_value), nullif(dflt_value, 'NULL')), "
    "'required', json(iif(\"notnull\", 'true', 'false')), "
    "'strict', json(iif(t.strict, 'true', 'false')), "
    "'made', CASE WHEN hidden THEN 'generated' WHEN pk AND upper(c.type) = 'INTEGER' AND NOT t.wr "
    "AND NOT EXISTS (SELECT 1 FROM pragma_table_info(?1) WHERE pk > 1) THEN 'by default' END) "
    "FROM pragma_table_xinfo(?1) c, pragma_table_list(?1) t "
    "WHERE t.schema = 'main' AND cid < ?2 ORDER BY cid";

/* The primary key comes first. Expression indexes and partial indexes don't count as keys. */
static const char KEYS_SQL[] =
    "SELECT json_object('primary', json('true'), 'columns', json_group_array(name)) "
    "FROM pragma_table_info(?1) WHERE pk > 0 HAVING count(*) > 0 UNION ALL "
    "SELECT json_object('columns', json_group_array(c.name)) "
    "FROM pragma_index_list(?1) i, pragma_index_info(i.name) c "
    "WHERE \"unique\" AND origin <> 'pk' AND NOT partial GROUP BY i.name "
    "HAVING min(cid) >= 0 AND max(cid) < ?2";

char *sqlite_table_quote(const char *name)
{
    bool is_plain = name[0] != '\0' && !isdigit((unsigned char)name[0]) &&
                    sqlite3_keyword_check(name, (int)strlen(name)) == 0;

    for (const char *at = name; *at != '\0'; at++) {
        is_plain &= isalnum((unsigned char)*at) || *at == '_';
    }
    return is_plain ? mem_text(name) : strbuf_quote(name, '"');
}

/* ---- the user's text ---- */

static bool text_check(const struct user_sql *sql, struct err *err)
{
    const char *at = sql->text;
    struct sql_piece statement;

    while (statement = sql_statement(&at), statement.at < statement.end) {
        if (!sql_begins(statement, "CREATE")) {
            return user_sql_refuse(sql, statement.at, err,
                                   "with output.table the file has CREATE statements only: leave "
                                   "out output.table, or this statement");
        }
    }
    return true;
}

bool sqlite_tables_open(struct user_sql *sql, const struct targets *targets, int64_t wall_ms,
                        struct sqlite_tables **tables_out, struct err *err)
{
    if (!text_check(sql, err) || !user_sql_compile(sql, wall_ms, err)) {
        return false;
    }
    *tables_out = mem_zero(sizeof(**tables_out));
    **tables_out = (struct sqlite_tables){.sql = sql, .targets = targets};
    return true;
}

void sqlite_tables_close(struct sqlite_tables *tables)
{
    if (tables == NULL) {
        return;
    }
    for (size_t i = 0; i < tables->count; i++) {
        sqlite_table_forget(tables, tables->targets->items[i]);
    }
    free(tables->items);
    free(tables);
}

/* How many columns the text gives that table; 0 = it doesn't define it. *other_out: a table that it
 * defines besides, for the caller to free; NULL = none. */
static size_t text_count_columns(const char *text, const char *table, char **other_out)
{
    struct sql_piece statement;
    size_t count = 0;

    *other_out = NULL;
    while (statement = sql_statement(&text), statement.at < statement.end) {
        struct sql_columns columns = {0};
        struct sql_create create;

        sql_create_read(statement, &create);
        if (sql_is(create.kind, "TABLE") && strcasecmp(create.name, table) == 0) {
            count = sql_columns_read(create.rest, &columns) ? columns.columns : 0;
        } else if (sql_is(create.kind, "TABLE") && *other_out == NULL) {
            *other_out = mem_text(create.name);
        }
        free(columns.items);
        free(create.name);
    }
    return count;
}

bool sqlite_table_is_in_text(const struct user_sql *sql, const char *table)
{
    char *other;
    size_t count = text_count_columns(sql->text, table, &other);

    free(other);
    return count > 0;
}

/* ---- a table of the ledger ---- */

static bool catalog_add_rows(struct ledger *ledger, sqlite3_stmt *row, struct buffer *json,
                             struct err *err)
{
    bool ok = true;

    for (const char *comma = ""; ledger_next(ledger, row, &ok, err); comma = ",") {
        strbuf_add(json, "%s%s", comma, ledger_text(row, 0));
    }
    return ok;
}

/* Columns that the table has after those of the text are left alone, unless the job adds some. */
static bool catalog_read(const struct sqlite_tables *tables, const char *table,
                         struct table_def **def_out, struct err *err)
{
    const struct user_sql *sql = tables->sql;
    struct ledger *ledger = sql->ledger;
    struct buffer json = {0};
    char *name = sqlite_table_quote(table);
    char *other;
    int64_t columns = (int64_t)text_count_columns(sql->text, table, &other);
    bool ok;

    if (columns == 0 || tables->targets->config->table.create_columns) {
        columns = INT64_MAX;
    }
    strbuf_add(&json, "{\"name\":");
    json_put_string(&json, name, strlen(name));
    strbuf_add(&json, ",\"columns\":[");
    ok =
        catalog_add_rows(ledger, ledger_rows(ledger, err, COLUMNS_SQL, table, columns), &json, err);
    strbuf_add(&json, "],\"keys\":[");
    ok = ok &&
         catalog_add_rows(ledger, ledger_rows(ledger, err, KEYS_SQL, table, columns), &json, err);
    strbuf_add(&json, "]}");
    if (ok) {
        *def_out = table_def_new(json.at);
        ok = *def_out != NULL || err_set(err, ERR_SETTINGS, 0,
                                         "output.table: the definition of %s can't be read", table);
    }
    buffer_deinit(&json);
    free(other);
    free(name);
    return ok;
}

/* The query has a row. Frees its text. */
static bool catalog_finds(struct ledger *ledger, char *query)
{
    sqlite3_stmt *row = NULL;
    bool finds = sqlite3_prepare_v2(ledger->db, query, -1, &row, NULL) == SQLITE_OK &&
                 sqlite3_step(row) == SQLITE_ROW;

    sqlite3_finalize(row);
    sqlite3_free(query);
    return finds;
}

/* One of the first keys that begin as a JSON object has a field of the column's name. */
static bool catalog_has_whole_keys(struct ledger *ledger, const struct table_def *def)
{
    const struct table_key *key = table_def_primary(def);
    const struct column *column = key == NULL ? NULL : &def->columns[key->columns[0]];

    return column != NULL && key->count == 1 &&
           catalog_finds(ledger,
                         sqlite3_mprintf("SELECT 1 FROM (SELECT %s AS k FROM %s WHERE k >= "
                                         "'{' AND k < '|' LIMIT 100) WHERE field(k, %Q) NOT NULL",
                                         column->sql_name, def->name, column->name));
}

bool sqlite_table_describe(struct sqlite_tables *tables, const char *table,
                           struct table_def **def_out, struct err *err)
{
    struct ledger *ledger = tables->sql->ledger;
    struct table_def *def = NULL;
    char *type = NULL;
    char *text = NULL;
    bool ok = user_sql_find(ledger, table, &type, &text, err);

    if (ok && type != NULL && strcmp(type, "table") == 0) {
        ok = user_sql_check_name(table, false, err) && catalog_read(tables, table, &def, err);
    }
    if (def != NULL) {
        def->has_whole_keys = catalog_has_whole_keys(ledger, def);
    }
    *def_out = def;
    free(type);
    free(text);
    return ok;
}

void sqlite_table_warn_of_two_forms(const struct sqlite_tables *tables, const struct table_def *def)
{
    const struct user_sql *sql = tables->sql;
    const struct table_key *key = table_def_primary(def);
    const char *odd = "k IN ('true', 'false') OR k GLOB '*[0-9].*0'";

    if (key != NULL && key->count == 1) {
        odd = def->has_whole_keys ? "k NOT GLOB '{*'" : "k GLOB '{\"schema\":*'";
    }
    for (size_t i = 0; key != NULL && i < key->count; i++) {
        const struct column *column = &def->columns[key->columns[i]];

        if (column->source == FROM_FIELD &&
            catalog_finds(sql->ledger, sqlite3_mprintf("SELECT %s AS k FROM %s WHERE typeof(k) = "
                                                       "'text' AND (%s)",
                                                       column->sql_name, def->name, odd))) {
            log_warning(
                "the table %s may have duplicate rows: two releases have written the keys in "
                "its column %s in different forms. To fill it again: oncesink-recover "
                "restart-from-beginning %s",
                def->name, column->name, sql->settings == NULL ? "FILE" : sql->settings);
            return;
        }
    }
}

/* ---- new tables and columns ---- */

static bool catalog_add_columns(struct sqlite_tables *tables, const struct target *target,
                                int64_t wall_ms, struct err *err)
{
    struct user_sql *sql = tables->sql;
    char *statement = target_statement(tables->targets, target);
    bool ok = sqlite3_exec(sql->ledger->db, statement, NULL, NULL, NULL) == SQLITE_OK ||
              err_set(err, ERR_DECISION, 0, "output.create.columns: %s (%s)",
                      sqlite3_errmsg(sql->ledger->db), statement);

    if (ok) {
        log_notice("output.create.columns: %s", statement);
        target_warn_of_guesses(target);
        ok = ledger_event(sql->ledger, EVENT_OPERATOR, 0, wall_ms, err, "output.create.columns: %s",
                          statement);
    }
    free(statement);
    return ok;
}

static bool catalog_add_table(struct sqlite_tables *tables, const struct target *target,
                              int64_t wall_ms, struct err *err)
{
    struct user_sql *sql = tables->sql;
    const struct targets *targets = tables->targets;
    char *name = sqlite_table_quote(target->name);
    char *statement = targets->config->table.create_tables
                          ? target_statement(targets, target)
                          : mem_print("CREATE TABLE IF NOT EXISTS %s%s", name, RECORD_COLUMNS);
    char *other;
    bool ok;

    (void)text_count_columns(sql->text, target->name, &other);
    if (other != NULL && targets->count == 1) {
        log_warning("%s defines the table %s, but the records go into a new one, %s: is "
                    "output.table = %s meant?",
                    sql->file, other, target->name, other);
    }
    /* A table that is created for its first record has missed none, so it needs no warning. */
    ok = user_sql_make_table(sql, target->name, statement, !target->needs_ddl, wall_ms, err);
    if (ok && targets->config->table.create_tables) {
        log_notice("output.create.tables: %s", statement);
        target_warn_of_guesses(target);
    }
    free(other);
    free(statement);
    free(name);
    return ok;
}

bool sqlite_table_run_ddl(struct sqlite_tables *tables, const struct target *target,
                          int64_t wall_ms, struct err *err)
{
    return target->def != NULL ? catalog_add_columns(tables, target, wall_ms, err)
                               : catalog_add_table(tables, target, wall_ms, err);
}
