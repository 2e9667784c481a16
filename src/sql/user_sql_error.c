/* Messages about the user's SQL: file and line, SQLite's words, and a hint. */
#include "sql/user_sql_internal.h"

#include "formats/framing.h"
#include "formats/json_reader.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { STATEMENT_SHOWN = 60 }; /* bytes of it in a message */

bool user_sql_refuse(const struct user_sql *sql, const char *at, struct err *err,
                     const char *format, ...)
{
    char words[ERR_TEXT_MAX];
    va_list args;

    va_start(args, format);
    vsnprintf(words, sizeof(words), format, args);
    va_end(args);
    return err_set(err, ERR_SETTINGS, 0, "%s:%d: %s", sql->file, sql_line_of(sql->text, at), words);
}

static const char *user_sql_hint(const char *words)
{
    static const struct {
        const char *words, *hint;
    } HINTS[] = {
        {"near \"DO\"", "after INSERT … SELECT write WHERE true before ON CONFLICT"},
        {"UPSERT not implemented",
         "leave out ON CONFLICT: in the database, a row replaces the one with its primary key"},
        {"no such table: db.", "the database only takes rows: INSERT INTO db.TABLE (COLUMN, …)"},
        {"near \"CREATE\"", "is there no semicolon before it?"},
        {"near \"INSERT\"", "is there no semicolon before it?"},
        {"near \"UPDATE\"", "is there no semicolon before it?"},
        {"near \"DELETE\"", "is there no semicolon before it?"},
        {"unsafe use of", "only a TEMP view or TEMP trigger can use it, not a table or an index"},
        {"no such function: hmac", "it needs a secret. Put a random text into a file, and set: "
                                   "output.table.hash.secret = ${file:PATH}"},
        {"no such column", "a string goes in single quotes, and a field of a JSON value is "
                           "value ->> 'name'"},
        {"values were supplied",
         "name the columns that you give, as in INSERT INTO output (key, value)"},
        {"batch may not be modified", "INSERT INTO set_aside takes records out of it"},
        {"malformed JSON", "json_valid() tells which values are JSON"},
        {"unknown datatype", "a STRICT table has INTEGER, REAL, TEXT, BLOB and ANY"},
    };

    for (size_t i = 0; i < sizeof(HINTS) / sizeof(HINTS[0]); i++) {
        if (strcasestr(words, HINTS[i].words) != NULL) {
            return HINTS[i].hint;
        }
    }
    return "";
}

static const char *hint_for(const struct user_sql *sql, const char *words)
{
    bool has_value = sql->run != NULL && sql->last != NULL && sql->last->value.size > 0;

    if (has_value && strstr(words, "malformed JSON") != NULL) {
        const struct bytes value = sql->last->value;

        if (framing_is_likely(value.at, (size_t)value.size)) {
            return "the value begins with a schema registry's id: value.format = registry reads it";
        }
        if (json_reader_is_deep(value.at, (size_t)value.size)) {
            return "the value " JSON_READER_TOO_DEEP;
        }
    }
    return user_sql_hint(words);
}

bool user_sql_error(const struct user_sql *sql, enum err_kind kind, struct sql_piece statement,
                    struct err *err)
{
    sqlite3 *db = sql->ledger->db;
    const char *words = sql->refusal[0] != '\0' ? sql->refusal : sqlite3_errmsg(db);
    /* SQLite has one code for a typo and for a missing table. Only its message differs. */
    int cause = strstr(words, "syntax error") != NULL ? EINVAL : sqlite3_extended_errcode(db);
    int offset = sqlite3_error_offset(db);
    const char *hidden;
    const char *hint;
    char *shown;

    if (statement.at == NULL) {
        return err_set(err, kind, cause, "output.table: %s", words);
    }
    hidden = kind == ERR_SETTINGS ? sql_hidden(statement) : NULL;
    hint = hidden != NULL ? hidden : hint_for(sql, words);
    shown = sql_line(statement);
    err_set(err, kind, cause, "%s:%d: %s%s%s%s (%.*s%s)", sql->file,
            sql_line_of(sql->text, statement.at + (offset > 0 ? offset : 0)), words,
            *hint == '\0' ? "" : "; ", hint,
            hidden != NULL ? " is among its blanks: write an ordinary space" : "",
            err_fit(shown, STATEMENT_SHOWN), shown, strlen(shown) > STATEMENT_SHOWN ? "…" : "");
    free(shown);
    return false;
}
