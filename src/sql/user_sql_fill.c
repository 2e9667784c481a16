/* SQL that writes each record into a table, made from the table's definition (output.table).
 *
 *     the definition: in the user's text, else in the ledger's file, else a record's own parts
 *          └─► made in a database in memory, which tells the columns
 *                   └─► INSERT INTO set_aside    what doesn't fit the table
 *                       DELETE                   the rows of records without a value
 *                       INSERT                   the others
 *
 * Types and NOT NULL are checked beforehand. A record that breaks a CHECK or another UNIQUE makes
 * the INSERT fail, and the record is looked for then (parts/sql/bad_records.c). */
#include "sql/user_sql_internal.h"

#include "base/log.h"
#include "base/mem.h"

#include <assert.h>
#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

static const char NEW_TABLE[] = " (\n    kafka_topic TEXT NOT NULL,\n"
                                "    kafka_partition INTEGER NOT NULL,\n"
                                "    kafka_offset INTEGER NOT NULL,\n"
                                "    kafka_timestamp INTEGER NOT NULL,\n"
                                "    kafka_key TEXT,\n    kafka_value TEXT\n) STRICT";

/* `part`: of the record itself; NULL = the column is a JSON field. `in_key`: the record's key tells
 * the column; with the offset in its primary key each record is a row of its own. table_info leaves
 * out generated columns. */
static const char COLUMNS_SQL[] =
    "WITH t AS (SELECT *, CASE WHEN lower(name) IN " KAFKA_COLUMNS " THEN substr(lower(name), 7) "
    "END AS part FROM pragma_table_info(?1)) "
    "SELECT name, part, upper(type), \"notnull\", dflt_value, "
    "(SELECT strict FROM pragma_table_list(?1)), "
    "pk > 0 AND NOT EXISTS (SELECT 1 FROM t WHERE pk > 0 AND part = 'offset') AS in_key, "
    "(SELECT count(*) FROM t WHERE pk > 0) AS keys, '$.' || json_quote(name) FROM t ORDER BY cid";

/* Pieces of the statements, each grown by every column that it is about. */
enum piece {
    NAMES,
    VALUES,
    KEY_NAMES,
    KEY_VALUES,
    UPDATES,
    KEY_CHECKS,
    VALUE_CHECKS,
    PIECES,
};

struct table {
    char *name; /* as it stands in SQL */
    sqlite3_str *pieces[PIECES];
    size_t keys;                           /* columns that the record's key tells */
    bool has_key_fields, has_value_fields; /* columns that are JSON fields */
    bool needs_value;                      /* one of the latter is NOT NULL */
    struct table_facts facts;
};

/* ---- names ---- */

static bool name_is_plain(const char *name)
{
    size_t size = strlen(name);

    for (size_t i = 0; i < size; i++) {
        if (!isalnum((unsigned char)name[i]) && name[i] != '_') {
            return false;
        }
    }
    return size > 0 && !isdigit((unsigned char)name[0]);
}

static char *quoted(const char *name)
{
    bool plain = name_is_plain(name) && sqlite3_keyword_check(name, (int)strlen(name)) == 0;

    return sqlite3_mprintf(plain ? "%s" : "\"%w\"", name);
}

/* ---- a column ---- */

struct column {
    const char *name, *part, *type, *fallback;
    bool is_required; /* NOT NULL, without a default */
    bool is_strict;   /* takes only its type */
    bool in_key;
    bool is_field; /* of JSON; else it is a part of the record */
    char *source;  /* what it gets of the record */
};

static bool column_is_integer(const struct column *column)
{
    return column->is_strict &&
           (strcmp(column->type, "INTEGER") == 0 || strcmp(column->type, "INT") == 0);
}

/* A column of a key that has several is a JSON field of it. */
static void read_column(const struct table *table, sqlite3_stmt *row, struct column *column)
{
    enum { NAME, PART, TYPE, NOT_NULL, DEFAULT, STRICT, IN_KEY, KEYS, PATH };
    const char *of;

    *column = (struct column){
        .name = ledger_text(row, NAME),
        .part = (const char *)sqlite3_column_text(row, PART),
        .type = ledger_text(row, TYPE),
        .fallback = (const char *)sqlite3_column_text(row, DEFAULT),
        .in_key = sqlite3_column_int(row, IN_KEY) != 0,
    };
    of = column->in_key ? "key" : "value";
    if (column->in_key) {
        column->fallback = NULL;
    }
    column->is_required =
        column->in_key || (sqlite3_column_int(row, NOT_NULL) != 0 && column->fallback == NULL);
    /* An INTEGER PRIMARY KEY is always strict. */
    column->is_strict = column->in_key || sqlite3_column_int(row, STRICT) != 0;
    if (column->part == NULL && column->in_key && sqlite3_column_int(row, KEYS) == 1) {
        column->part = of;
    }
    column->is_field = column->part == NULL;
    column->source =
        !column->is_field
            ? sqlite3_mprintf("%s", column->part)
            : sqlite3_mprintf("%s ->> %Q", of,
                              name_is_plain(column->name) ? column->name : ledger_text(row, PATH));
    column->source =
        table_source(&table->facts, column->name, column->type, column->is_field, column->source);
}

/* Only key and value can lack something. */
static void add_checks(sqlite3_str *checks, const struct column *column)
{
    const char *source = column->source;
    const char *label = column->is_field ? column->name : column->part;

    if (!column->is_field && strcmp(label, "key") != 0 && strcmp(label, "value") != 0) {
        return;
    }
    if (column->is_required) {
        sqlite3_str_appendf(checks, "    WHEN %s IS NULL THEN '%q: missing'\n", source, label);
    }
    if (column_is_integer(column)) {
        sqlite3_str_appendf(checks, "    WHEN CAST(%s AS INTEGER) <> %s THEN '%q: no integer'\n",
                            source, source, label);
    } else if (column->is_strict && strcmp(column->type, "REAL") == 0) {
        sqlite3_str_appendf(checks,
                            "    WHEN typeof(%s) = 'text' AND CAST(%s AS REAL) <> %s "
                            "THEN '%q: no number'\n",
                            source, source, source, label);
    }
}

/* Rows are found by the key, so that is converted here and not by the table. */
static char *column_value(const struct column *column)
{
    if (column->in_key && column_is_integer(column)) {
        return sqlite3_mprintf("CAST(%s AS INTEGER)", column->source);
    }
    if (column->is_strict && strcmp(column->type, "BLOB") == 0) {
        return sqlite3_mprintf("CAST(%s AS BLOB)", column->source);
    }
    return column->fallback == NULL
               ? sqlite3_mprintf("%s", column->source)
               : sqlite3_mprintf("ifnull(%s, %s)", column->source, column->fallback);
}

static void piece_add(sqlite3_str *list, const char *item)
{
    sqlite3_str_appendf(list, "%s%s", sqlite3_str_length(list) > 0 ? ", " : "", item);
}

static void add_column(struct table *table, sqlite3_stmt *row)
{
    struct column column;
    char *name;
    char *value;

    read_column(table, row, &column);
    name = quoted(column.name);
    value = column_value(&column);
    piece_add(table->pieces[NAMES], name);
    piece_add(table->pieces[VALUES], value);
    if (column.in_key) {
        piece_add(table->pieces[KEY_NAMES], name);
        piece_add(table->pieces[KEY_VALUES], value);
        add_checks(table->pieces[KEY_CHECKS], &column);
        table->has_key_fields |= column.is_field;
        table->keys++;
    } else {
        char *update = sqlite3_mprintf("%s = excluded.%s", name, name);

        piece_add(table->pieces[UPDATES], update);
        add_checks(table->pieces[VALUE_CHECKS], &column);
        table->has_value_fields |= column.is_field;
        table->needs_value |= column.is_field && column.is_required;
        sqlite3_free(update);
    }
    sqlite3_free(column.source);
    sqlite3_free(name);
    sqlite3_free(value);
}

/* ---- a table ---- */

/* SQLite tells what the definition means. */
static bool table_read(struct table *table, struct ledger *ledger, const char *text,
                       const char *name, const char *definition, struct err *err)
{
    sqlite3 *db = NULL;
    sqlite3_stmt *row = NULL;
    bool ok = sqlite3_open(":memory:", &db) == SQLITE_OK &&
              sqlite3_exec(db, definition, NULL, NULL, NULL) == SQLITE_OK &&
              sqlite3_prepare_v2(db, COLUMNS_SQL, -1, &row, NULL) == SQLITE_OK &&
              sqlite3_bind_text(row, 1, name, -1, SQLITE_STATIC) == SQLITE_OK;

    table->name = quoted(name);
    for (size_t i = 0; i < PIECES; i++) {
        table->pieces[i] = sqlite3_str_new(NULL);
    }
    if (ok) {
        table_facts_read(ledger, text, db, name, &table->facts);
    }
    while (ok && sqlite3_step(row) == SQLITE_ROW) {
        add_column(table, row);
    }
    if (!ok) {
        const char *hint = user_sql_hint(sqlite3_errmsg(db));

        err_set(err, ERR_SETTINGS, 0, "output.table: the definition of %s: %s%s%s", name,
                sqlite3_errmsg(db), *hint == '\0' ? "" : "; ", hint);
    }
    sqlite3_finalize(row);
    sqlite3_close(db);
    return ok;
}

static void table_deinit(struct table *table)
{
    for (size_t i = 0; i < PIECES; i++) {
        sqlite3_free(sqlite3_str_finish(table->pieces[i]));
    }
    sqlite3_free(table->name);
}

static const char *piece_text(const struct table *table, enum piece piece)
{
    return sqlite3_str_value(table->pieces[piece]); /* NULL = empty, which is printed so */
}

/* ---- its statements ---- */

/* Behind a line that knows what to do with null. */
static void add_json_check(sqlite3_str *sql, const char *part)
{
    sqlite3_str_appendf(sql,
                        "    WHEN %s BETWEEN char(0) AND char(1) "
                        "THEN '%s: begins with a schema registry''s id: %s.format = registry "
                        "reads it'\n"
                        "    WHEN NOT json_valid(%s) THEN '%s: not JSON'\n"
                        "    WHEN json_type(%s) <> 'object' THEN '%s: no JSON object'\n",
                        part, part, part, part, part, part, part);
}

static void write_set_aside(sqlite3_str *sql, const struct table *table, const char *where)
{
    bool is_keyed = table->keys > 0;

    if (!is_keyed && !table->has_value_fields && piece_text(table, VALUE_CHECKS) == NULL) {
        return; /* any record fits */
    }
    sqlite3_str_appendall(sql,
                          "-- What doesn't fit the table leaves the batch.\n"
                          "INSERT INTO set_aside\n"
                          "SELECT topic, partition, offset, reason FROM (SELECT topic, partition, "
                          "offset, CASE\n");
    if (table->has_key_fields) {
        sqlite3_str_appendall(sql, "    WHEN key IS NULL THEN 'key: missing'\n");
        add_json_check(sql, "key");
    }
    sqlite3_str_appendf(sql, "%s", piece_text(table, KEY_CHECKS));
    if (is_keyed || table->has_value_fields) {
        sqlite3_str_appendf(sql, "    WHEN value IS NULL THEN %s\n",
                            is_keyed || !table->needs_value ? "NULL" : "'value: missing'");
    }
    if (table->has_value_fields) {
        add_json_check(sql, "value");
    }
    sqlite3_str_appendf(sql,
                        "%s    END AS reason FROM batch_changes%s)\nWHERE reason IS NOT NULL;\n\n",
                        piece_text(table, VALUE_CHECKS), where);
}

/* SQLite judges by the first column of a list whether it can use the index for all of them; with a
 * constant there it can. */
static void write_delete(sqlite3_str *sql, const struct table *table, const char *where)
{
    bool is_list = table->keys > 1;

    sqlite3_str_appendf(sql,
                        "-- A record without a value deletes its row.\n"
                        "DELETE FROM %s WHERE %s%s%s IN\n"
                        "    (SELECT %s%s FROM batch_changes%s %s value IS NULL);\n\n",
                        table->name, is_list ? "(1, " : "", piece_text(table, KEY_NAMES),
                        is_list ? ")" : "", is_list ? "1, " : "", piece_text(table, KEY_VALUES),
                        where, where[0] == '\0' ? "WHERE" : "AND");
}

/* `where`: which records are the table's. */
static void write_statements(sqlite3_str *sql, const struct table *table, const char *where)
{
    write_set_aside(sql, table, where);
    if (table->keys == 0) {
        sqlite3_str_appendf(sql, "INSERT INTO %s (%s)\nSELECT %s FROM batch_changes%s;\n",
                            table->name, piece_text(table, NAMES), piece_text(table, VALUES),
                            where);
        return;
    }
    write_delete(sql, table, where);
    table_add_insert(sql, &table->facts,
                     &(struct table_insert){.table = table->name,
                                            .names = piece_text(table, NAMES),
                                            .values = piece_text(table, VALUES),
                                            .key_names = piece_text(table, KEY_NAMES),
                                            .key_values = piece_text(table, KEY_VALUES),
                                            .keys = table->keys,
                                            .updates = piece_text(table, UPDATES),
                                            .where = where});
}

/* ---- where the definition stands ---- */

/* *found_out: the table's CREATE statement, if the text has one. *other_out: the name of a table
 * that it has besides, the caller's to free; NULL = none. */
static bool find_in_text(const struct user_sql_text *text, const char *table,
                         struct sql_piece *found_out, char **other_out, struct err *err)
{
    const char *at = text->text;
    struct sql_piece statement;

    while (statement = sql_statement(&at), statement.at < statement.end) {
        struct sql_create create;

        if (!sql_begins(statement, "CREATE")) {
            return err_set(err, ERR_SETTINGS, 0,
                           "%s:%d: with output.table the file has CREATE statements only: leave "
                           "out output.table, or this statement",
                           text->file, sql_line_of(text->text, statement.at));
        }
        sql_create_read(statement, &create);
        if (sql_is(create.kind, "TABLE") && strcasecmp(create.name, table) == 0) {
            *found_out = statement;
        } else if (sql_is(create.kind, "TABLE") && *other_out == NULL) {
            *other_out = mem_text(create.name);
        }
        free(create.name);
    }
    return true;
}

/* The definition that the ledger's file has, or else that of a new table; for sqlite3_free.
 * `other`: a table that the text defines; NULL = none. */
static bool find_elsewhere(struct ledger *ledger, const struct user_sql_text *text,
                           const char *table, const char *other, char **definition_out,
                           struct err *err)
{
    char *type = NULL;
    char *there = NULL;
    bool ok = ledger == NULL || user_sql_find(ledger, table, &type, &there, err);

    if (type != NULL && strcmp(type, "table") == 0) {
        *definition_out = sqlite3_mprintf("%s", there);
    } else {
        if (ok && other != NULL) {
            log_warning("%s defines the table %s, but the records go into a new one, %s: is "
                        "output.table = %s meant?",
                        text->file, other, table, other);
        }
        *definition_out =
            sqlite3_mprintf("CREATE TABLE IF NOT EXISTS %z%s", quoted(table), NEW_TABLE);
    }
    free(type);
    free(there);
    return ok;
}

/* `alone`: no other target may be what the text's tables are for. */
static bool add_target(sqlite3_str *sql, struct ledger *ledger, const struct user_sql_text *text,
                       const struct user_sql_target *target, const char *where, bool alone,
                       struct err *err)
{
    struct table table = {0};
    struct sql_piece own = {0};
    char *definition = NULL;
    char *other = NULL;
    bool ok = find_in_text(text, target->table, &own, &other, err);

    if (ok && own.at != NULL) {
        definition = sqlite3_mprintf("%.*s", (int)(own.end - own.at), own.at);
    } else if (ok) {
        ok = find_elsewhere(ledger, text, target->table, alone ? other : NULL, &definition, err);
        sqlite3_str_appendf(sql, "%s;\n\n", definition);
    }
    ok = ok && table_read(&table, ledger, text->text, target->table, definition, err);
    if (ok) {
        write_statements(sql, &table, where);
    }
    table_deinit(&table);
    free(other);
    sqlite3_free(definition);
    return ok;
}

/* ---- all of it ---- */

/* The last statement may lack its semicolon. */
static bool is_open(const char *text)
{
    bool open = false;

    for (struct sql_piece token; token = sql_token(&text), token.at < token.end;) {
        open = !sql_is(token, ";");
    }
    return open;
}

bool user_sql_fill(struct ledger *ledger, const struct user_sql_text *text,
                   const struct user_sql_target *targets, size_t count, char **text_out,
                   struct err *err)
{
    sqlite3_str *sql = sqlite3_str_new(NULL);
    bool ok = true;
    char *whole;

    sqlite3_str_appendf(sql, "%s%s", text->text,
                        is_open(text->text)     ? "\n;\n"
                        : text->text[0] != '\0' ? "\n"
                                                : "");
    for (size_t i = 0; ok && i < count; i++) {
        const struct user_sql_target *target = &targets[i];
        char *where =
            sqlite3_mprintf(target->topic == NULL ? "" : " WHERE topic = %Q", target->topic);

        ok = add_target(sql, ledger, text, target, where, count == 1, err);
        sqlite3_free(where);
    }
    whole = sqlite3_str_finish(sql);
    assert(whole != NULL); /* there is memory */
    if (ok) {
        *text_out = mem_text(whole);
    }
    sqlite3_free(whole);
    return ok;
}
