/* A table of the ledger is defined by the user's text, or else by the ledger's file. Of a table of
 * the database the ledger keeps the catalog's last answer, so that --try needs no database. */
#include "sql/sqlite_table.h"

#include "base/log.h"
#include "base/wait.h"
#include "formats/json_writer.h"
#include "ledger/ledger_origin.h"
#include "table/strbuf.h"

#include <ctype.h>
#include <strings.h>
#include <yyjson.h>

#define KEPT_AS "postgresql" /* among the answers of schema registries */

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

/* The primary key comes first. Indexes of expressions, or of some rows only, tell no row. */
static const char KEYS_SQL[] =
    "SELECT json_object('primary', json('true'), 'columns', json_group_array(name)) "
    "FROM pragma_table_info(?1) WHERE pk > 0 HAVING count(*) > 0 UNION ALL "
    "SELECT json_object('columns', json_group_array(c.name)) "
    "FROM pragma_index_list(?1) i, pragma_index_info(i.name) c "
    "WHERE \"unique\" AND origin <> 'pk' AND NOT partial GROUP BY i.name "
    "HAVING min(cid) >= 0 AND max(cid) < ?2";

char *fill_quoted(const char *name)
{
    bool is_plain = name[0] != '\0' && !isdigit((unsigned char)name[0]) &&
                    sqlite3_keyword_check(name, (int)strlen(name)) == 0;

    for (const char *at = name; *at != '\0'; at++) {
        is_plain &= isalnum((unsigned char)*at) || *at == '_';
    }
    return is_plain ? mem_text(name) : script_quote(name, '"');
}

/* ---- the user's text ---- */

bool fill_catalog_check_text(const struct user_sql *sql, struct err *err)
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

bool fill_catalog_is_in_text(const struct user_sql *sql, const char *table)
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
        script_add(json, "%s%s", comma, ledger_text(row, 0));
    }
    return ok;
}

/* Columns that the table has after those of the text are left alone, unless the job adds some. */
static bool catalog_describe(struct user_sql *sql, const char *table, struct table_def **def_out,
                             struct err *err)
{
    struct ledger *ledger = sql->ledger;
    struct buffer json = {0};
    char *name = fill_quoted(table);
    char *other;
    int64_t columns = (int64_t)text_count_columns(sql->text, table, &other);
    bool ok;

    if (columns == 0 || sql->fill->targets->config->table.create_columns) {
        columns = INT64_MAX;
    }
    script_add(&json, "{\"name\":");
    json_put_string(&json, name, strlen(name));
    script_add(&json, ",\"columns\":[");
    ok =
        catalog_add_rows(ledger, ledger_rows(ledger, err, COLUMNS_SQL, table, columns), &json, err);
    script_add(&json, "],\"keys\":[");
    ok = ok &&
         catalog_add_rows(ledger, ledger_rows(ledger, err, KEYS_SQL, table, columns), &json, err);
    script_add(&json, "]}");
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

/* Releases 0.2 and then 0.3 have filled the table, and wrote some keys differently. */
static void catalog_warn_of_two_forms(const struct user_sql *sql, const struct table_def *def)
{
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

/* ---- either kind ---- */

/* Takes `def`, which may be NULL. */
static bool catalog_define(struct user_sql *sql, struct target *target, struct table_def *def,
                           struct err *err)
{
    static const enum table_release RELEASES[] = {
        [ORIGIN_TODAY] = RELEASE_NONE, [ORIGIN_0_3] = RELEASE_0_3, [ORIGIN_0_2] = RELEASE_0_2};
    enum ledger_origin origin = ORIGIN_TODAY;

    if (def != NULL &&
        !ledger_origin_of_table(sql->ledger, target->name, def->in_database, &origin, err)) {
        table_def_free(def);
        return false;
    }
    if (def != NULL) {
        def->release = RELEASES[origin];
        def->has_whole_keys = !def->in_database && catalog_has_whole_keys(sql->ledger, def);
    }
    if (def != NULL && !def->in_database && target->def == NULL && origin == ORIGIN_0_3 &&
        ledger_identity(sql->ledger)->upgraded_from > 0) {
        catalog_warn_of_two_forms(sql, def);
    }
    fill_write_forget(sql->fill, target);
    (void)target_define(sql->fill->targets, target, def);
    return true;
}

bool fill_catalog_ask(struct user_sql *sql, struct target *target, struct err *err)
{
    struct table_def *def = NULL;
    char *type = NULL;
    char *text = NULL;
    bool ok;

    if (sql->fill->targets->config->database != NULL) {
        /* Release 0.3 kept something else there, which is no definition. */
        ok = ledger_answer_find(sql->ledger, KEPT_AS, target->name, &text, err);
        def = ok && text != NULL ? table_def_new(text) : NULL;
    } else {
        ok = user_sql_find(sql->ledger, target->name, &type, &text, err);
        if (ok && type != NULL && strcmp(type, "table") == 0) {
            ok = user_sql_check_name(target->name, false, err) &&
                 catalog_describe(sql, target->name, &def, err);
        }
        target->asked_ms = wait_now_ms();
    }
    free(type);
    free(text);
    return ok && catalog_define(sql, target, def, err);
}

bool user_sql_define(struct user_sql *sql, struct target *target, const char *json, int64_t wall_ms,
                     struct err *err)
{
    struct ledger *ledger = sql->ledger;
    bool ok;

    if (json == NULL) {
        return catalog_define(sql, target, NULL, err);
    }
    if (target->def != NULL && strcmp(target->def->text, json) == 0) {
        return true;
    }
    ok = ledger_begin(ledger, err) &&
         ledger_answer_put(ledger, KEPT_AS, target->name, json, wall_ms, err);
    /* A table that the job has just created gets today's rules, whoever had that name before. */
    if (ok && target->is_lacking && target->def == NULL) {
        ok = ledger_origin_forget(ledger, target->name, true, err);
    }
    return ledger_finish(ledger, ok, err) && catalog_define(sql, target, table_def_new(json), err);
}

/* ---- new tables and columns ---- */

static bool catalog_add_columns(struct user_sql *sql, const struct target *target, int64_t wall_ms,
                                struct err *err)
{
    char *statement = target_statement(sql->fill->targets, target);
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

static bool catalog_add_table(struct user_sql *sql, const struct target *target, int64_t wall_ms,
                              struct err *err)
{
    const struct targets *targets = sql->fill->targets;
    char *name = fill_quoted(target->name);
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
    ok = user_sql_make_table(sql, target->name, statement, !target->is_lacking, wall_ms, err);
    if (ok && targets->config->table.create_tables) {
        log_notice("output.create.tables: %s", statement);
        target_warn_of_guesses(target);
    }
    free(other);
    free(statement);
    free(name);
    return ok;
}

bool fill_catalog_create(struct user_sql *sql, struct target *target, int64_t wall_ms,
                         struct err *err)
{
    bool ok = target->def != NULL ? catalog_add_columns(sql, target, wall_ms, err)
                                  : catalog_add_table(sql, target, wall_ms, err);

    return ok && fill_catalog_ask(sql, target, err) && target_check_created(target, err) &&
           target_check(sql->fill->targets, target, err) && fill_write_prepare(sql, target, err);
}
