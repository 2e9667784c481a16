/* What the user's SQL may do: nothing with the ledger's own tables, settings or transactions.
 *
 * SQLite asks the authorizer about all that it compiles, also for triggers and views. */
#include "sql/user_sql_internal.h"

#include "base/mem.h"
#include "base/strlist.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

bool user_sql_is_ours(const char *table)
{
    return strncasecmp(table, "oncesink_", strlen("oncesink_")) == 0;
}

/* Rows can be put into it, and nothing else. */
static bool takes_rows(const char *table)
{
    return strcasecmp(table, "output") == 0 || strcasecmp(table, "set_aside") == 0;
}

__attribute__((format(printf, 2, 3))) static int forbid(struct user_sql *sql, const char *format,
                                                        ...)
{
    va_list args;

    va_start(args, format);
    vsnprintf(sql->refusal, sizeof(sql->refusal), format, args);
    sql->refusal[err_fit(sql->refusal, sizeof(sql->refusal))] = '\0';
    va_end(args);
    return SQLITE_DENY;
}

static int authorize_table(struct user_sql *sql, int action, const char *table)
{
    if (user_sql_is_ours(table)) {
        return forbid(sql, "%s is the ledger's own table", table);
    }
    if (takes_rows(table) || user_sql_is_stand_in(sql, table)) {
        sql->sends = sql->sends || strcasecmp(table, "output") == 0;
        return action == SQLITE_INSERT
                   ? SQLITE_OK
                   : forbid(sql,
                            "%s takes new rows (INSERT); it can't be read, updated or deleted from",
                            table);
    }
    if (sql->phase == USER_SQL_CREATING) {
        return SQLITE_OK;
    }
    if (action == SQLITE_READ) {
        strlist_add_once(&sql->read, mem_text(table));
        return SQLITE_OK;
    }
    if (strncasecmp(table, "sqlite_", strlen("sqlite_")) == 0) {
        return forbid(sql, "%s can't be written", table);
    }
    sql->changes_tables = true;
    strlist_add_once(&sql->filled, mem_text(table));
    return SQLITE_OK;
}

int user_sql_authorize(void *arg, int action, const char *first, const char *second,
                       const char *schema, const char *inner)
{
    struct user_sql *sql = arg;

    (void)inner;
    if (sql->phase == USER_SQL_OFF) {
        return SQLITE_OK;
    }
    if (action == SQLITE_CREATE_TABLE && strcasecmp(schema, "temp") == 0) {
        return forbid(sql, "a temporary table is empty after each start: leave out temp");
    }
    switch (action) {
    case SQLITE_READ:
    case SQLITE_INSERT:
    case SQLITE_UPDATE:
    case SQLITE_DELETE:
        return authorize_table(sql, action, first);
    case SQLITE_CREATE_INDEX:
    case SQLITE_CREATE_TEMP_TRIGGER:
        return authorize_table(sql, action, second);
    case SQLITE_SELECT:
    case SQLITE_RECURSIVE:
        return SQLITE_OK;
    case SQLITE_FUNCTION:
        return strcasecmp(second, "load_extension") == 0
                   ? forbid(sql, "load_extension() isn't allowed")
                   : SQLITE_OK;
    case SQLITE_CREATE_TABLE:
    case SQLITE_CREATE_TEMP_VIEW:
    case SQLITE_ALTER_TABLE:
    case SQLITE_REINDEX:
        return sql->phase == USER_SQL_CREATING ? SQLITE_OK
                                               : forbid(sql, "only CREATE statements change what "
                                                             "tables there are");
    default:
        return forbid(sql, "it would change SQLite's settings, transactions or files, which only "
                           "the job may control");
    }
}

/* Statements that would end the ledger's transaction or do what a stop can't undo have a reason of
 * their own. */
bool user_sql_check_kind(const struct user_sql *sql, struct sql_piece statement, struct err *err)
{
    static const char *const ALLOWED[] = {"INSERT", "REPLACE", "UPDATE", "DELETE", "WITH"};
    static const struct {
        const char *word, *why;
    } REFUSED[] = {
        {"SELECT", "a SELECT alone has no effect: INSERT its rows into a table, output or "
                   "set_aside"},
        {"DROP", "tables are dropped by a person, with sqlite3, while the job is stopped"},
        {"ALTER", "add the column to the CREATE TABLE statement; it's taken over at the next "
                  "start"},
        {"BEGIN", "each batch is one transaction already"},
        {"COMMIT", "the batch's transaction ends by itself"},
        {"END", "the batch's transaction ends by itself"},
        {"ROLLBACK", "the batch's transaction ends by itself"},
        {"SAVEPOINT", "each batch is one transaction already"},
        {"RELEASE", "each batch is one transaction already"},
        {"PRAGMA", "only the job may change the settings of the ledger's connection"},
        {"VACUUM", "run it with sqlite3 while the job is stopped"},
        {"ATTACH", "tables live in the ledger's file, so that they are committed with the offsets"},
    };
    const char *at = statement.at;
    struct sql_piece first = sql_token(&at);

    for (size_t i = 0; i < sizeof(ALLOWED) / sizeof(ALLOWED[0]); i++) {
        if (sql_is(first, ALLOWED[i])) {
            return true;
        }
    }
    for (size_t i = 0; i < sizeof(REFUSED) / sizeof(REFUSED[0]); i++) {
        if (sql_is(first, REFUSED[i].word)) {
            return user_sql_refuse(sql, statement.at, err, "%s isn't allowed: %s", REFUSED[i].word,
                                   REFUSED[i].why);
        }
    }
    if (sql_hidden(first) != NULL) {
        return user_sql_refuse(sql, statement.at, err,
                               "%s is in the first word: write an ordinary "
                               "space",
                               sql_hidden(first));
    }
    return user_sql_refuse(sql, statement.at, err,
                           "'%.*s' begins no statement that can run here: write CREATE, INSERT, "
                           "REPLACE, UPDATE, DELETE or WITH",
                           (int)(first.end - first.at), first.at);
}
