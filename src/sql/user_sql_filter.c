/* A *filter* is a statement that sends records on as they are:
 *
 *     INSERT INTO output (key, value) SELECT key, value FROM batch WHERE condition
 *
 * It takes time to carry each column through SQLite. So the statement below runs instead. It reads
 * a hidden column once for each record that meets the condition. That reading sends the record
 * (output_pass in user_sql_tables.c).
 *
 *     SELECT count(oncesink_pass) FROM batch WHERE(condition)
 *
 * The parentheses let SQLite find out whether more follows the condition, as ORDER BY or UNION: the
 * text doesn't compile then. Whatever isn't recognised runs as it was written. */
#include "sql/user_sql_internal.h"

#include "base/mem.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define PASS_ALL "SELECT count(" USER_SQL_PASS ") FROM batch"

/* Moves behind the next tokens. False: they aren't those of `words`. */
static bool filter_skip(const char **at, const char *words)
{
    for (struct sql_piece word; word = sql_token(&words), word.at < word.end;) {
        struct sql_piece token = sql_token(at);

        if (token.end - token.at != word.end - word.at ||
            sqlite3_strnicmp(token.at, word.at, (int)(word.end - word.at)) != 0) {
            return false;
        }
    }
    return true;
}

/* A bit of user_statement.passed; 0 = the token is no column that a filter passes. */
static unsigned filter_column(struct sql_piece token)
{
    return sql_is(token, "partition")   ? 1U << BATCH_PARTITION
           : sql_is(token, "timestamp") ? 1U << BATCH_TIMESTAMP
           : sql_is(token, "key")       ? 1U << BATCH_KEY
           : sql_is(token, "value")     ? 1U << BATCH_VALUE
           : sql_is(token, "headers")   ? 1U << BATCH_HEADERS
                                        : 0;
}

/* Moves behind `FROM batch`, and returns the columns that both lists have; 0 = it is no filter. */
static unsigned filter_read_columns(const char **at)
{
    const char *names;
    struct sql_piece token;
    unsigned passed = 0;

    if (!filter_skip(at, "INSERT INTO output (")) {
        return 0;
    }
    names = *at;
    do {
        token = sql_token(at);
    } while (sql_is(token, ",") || filter_column(token) != 0);
    if (!sql_is(token, ")") || !filter_skip(at, "SELECT")) {
        return 0;
    }
    do {
        unsigned column = filter_column(sql_token(&names));

        token = sql_token(&names);
        if (filter_column(sql_token(at)) != column ||
            !filter_skip(at, sql_is(token, ",") ? "," : "FROM batch")) {
            return 0;
        }
        passed |= column;
    } while (sql_is(token, ","));
    return passed;
}

/* `rest` is behind `FROM batch`. NULL: it is more than a condition. The condition keeps its place
 * in the text, so that a message names the right line. */
static char *filter_text(struct sql_piece statement, const char *rest)
{
    static const char HEAD[] = PASS_ALL " WHERE(";
    struct sql_piece next = sql_token(&rest);

    if (next.at >= statement.end) {
        return mem_text(PASS_ALL);
    }
    if (!sql_is(next, "WHERE")) {
        return NULL;
    }
    assert((size_t)(rest - statement.at) >= strlen(HEAD));
    return mem_print("%-*s%.*s\n)", (int)(rest - statement.at), HEAD, (int)(statement.end - rest),
                     rest);
}

/* The text calls a function that tells what an INSERT has done. */
static bool filter_is_counted(const char *text)
{
    struct sql_piece name = {.at = text, .end = text};

    for (struct sql_piece token; token = sql_token(&text), token.at < token.end; name = token) {
        if (name.end - name.at > 2 && strchr("\"`[", *name.at) != NULL) {
            name = (struct sql_piece){.at = name.at + 1, .end = name.end - 1};
        }
        if (sql_is(token, "(") && (sql_is(name, "changes") || sql_is(name, "total_changes") ||
                                   sql_is(name, "last_insert_rowid"))) {
            return true;
        }
    }
    return false;
}

/* A person may have put a trigger into the ledger's file, or a table that hides `output`. */
bool user_sql_filter_needs_inserts(const struct user_sql *sql)
{
    struct err ignored;
    sqlite3_stmt *row = ledger_rows(
        sql->ledger, &ignored, "SELECT tbl_name, sql FROM sqlite_schema WHERE sql IS NOT NULL");
    bool needs = filter_is_counted(sql->text);
    bool ok = true;

    while (ledger_next(sql->ledger, row, &ok, &ignored)) {
        needs = needs || sqlite3_stricmp(ledger_text(row, 0), "output") == 0 ||
                filter_is_counted(ledger_text(row, 1));
    }
    return needs || !ok;
}

void user_sql_filter_prepare(struct user_sql *sql, struct user_statement *statement)
{
    const char *at = statement->text.at;
    unsigned passed = filter_read_columns(&at);
    char *text = passed == 0 ? NULL : filter_text(statement->text, at);
    sqlite3_stmt *prepared = NULL;

    if (text != NULL && !sql->needs_inserts &&
        sqlite3_prepare_v3(sql->ledger->db, text, -1, SQLITE_PREPARE_PERSISTENT, &prepared, NULL) ==
            SQLITE_OK) {
        sqlite3_finalize(statement->prepared);
        statement->prepared = prepared;
        statement->passed = passed;
    }
    free(text);
}
