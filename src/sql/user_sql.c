/* Compiles and runs the user's SQL.
 *
 * It shares the ledger's connection, so that its tables and the offsets are committed together.
 * What it may do is judged when SQLite compiles it: nothing of the ledger's own (`authorize`). */
#include "sql/user_sql_internal.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/wait.h"
#include "config/config_list.h"
#include "formats/framing.h"
#include "formats/json_reader.h"
#include "sql/fill.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

enum {
    RUN_MS_MAX = 30000,   /* the SQL of one batch */
    LOOK_EVERY = 20000,   /* steps of SQLite's machine between two looks at the clock */
    STATEMENT_SHOWN = 60, /* bytes of it in a message */
};

/* ---- messages ---- */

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

/* What helps where SQLite's words don't. */
const char *user_sql_hint(const char *words)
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
        {"unsafe use of", "a view or trigger must be TEMP to use it"},
        {"no such column", "a string goes in single quotes, and a field of a JSON value is "
                           "value ->> 'name'"},
        {"values were supplied",
         "name the columns that you give, as in INSERT INTO output (key, value)"},
        {"batch may not be modified", "INSERT INTO set_aside takes records out of it"},
        {"malformed JSON", "json_valid() tells which values are JSON"},
        {"unknown datatype", "a STRICT table has INTEGER, REAL, TEXT, BLOB and ANY"},
    };

    for (size_t i = 0; i < sizeof(HINTS) / sizeof(HINTS[0]); i++) {
        if (strstr(words, HINTS[i].words) != NULL) {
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
    int offset = sqlite3_error_offset(db);
    const char *hidden;
    const char *hint;
    char *shown;

    if (statement.at == NULL) {
        return err_set(err, kind, sqlite3_extended_errcode(db), "output.table: %s", words);
    }
    hidden = kind == ERR_SETTINGS ? sql_hidden(statement) : NULL;
    hint = hidden != NULL ? hidden : hint_for(sql, words);
    shown = sql_line(statement);
    err_set(err, kind, sqlite3_extended_errcode(db), "%s:%d: %s%s%s%s (%.*s%s)", sql->file,
            sql_line_of(sql->text, statement.at + (offset > 0 ? offset : 0)), words,
            *hint == '\0' ? "" : "; ", hint,
            hidden != NULL ? " is among its blanks: write an ordinary space" : "",
            err_fit(shown, STATEMENT_SHOWN), shown, strlen(shown) > STATEMENT_SHOWN ? "…" : "");
    free(shown);
    return false;
}

/* ---- what the user's SQL may do ---- */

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
        if (!config_list_has(&sql->read, table)) {
            config_list_add(&sql->read, mem_text(table));
        }
        return SQLITE_OK;
    }
    if (strncasecmp(table, "sqlite_", strlen("sqlite_")) == 0) {
        return forbid(sql, "%s can't be written", table);
    }
    sql->changes_tables = true;
    if (!config_list_has(&sql->filled, table)) {
        config_list_add(&sql->filled, mem_text(table));
    }
    return SQLITE_OK;
}

/* SQLite asks this about everything that it compiles. */
static int authorize(void *arg, int action, const char *first, const char *second,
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
        return forbid(sql, "it would change settings, transactions or files, which are the "
                           "ledger's");
    }
}

/* ---- opening ---- */

/* Statements that would end the ledger's transaction or do what a stop can't undo have a reason of
 * their own. */
static bool check_kind(const struct user_sql *sql, struct sql_piece statement, struct err *err)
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
        {"PRAGMA", "the connection's settings are the ledger's"},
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

static bool prepare_statement(struct user_sql *sql, struct sql_piece statement, struct err *err)
{
    sqlite3_stmt *prepared = NULL;
    int code;

    if (!check_kind(sql, statement, err)) {
        return false;
    }
    sql->changes_tables = false;
    sql->refusal[0] = '\0';
    sql->phase = USER_SQL_RUNNING;
    code = sqlite3_prepare_v3(sql->ledger->db, user_sql_compiled(sql, statement),
                              (int)(statement.end - statement.at), SQLITE_PREPARE_PERSISTENT,
                              &prepared, NULL);
    sql->phase = USER_SQL_OFF;
    if (code != SQLITE_OK) {
        return user_sql_error(sql, ERR_SETTINGS, statement, err);
    }
    if (sqlite3_stmt_readonly(prepared) != 0 && !sql->changes_tables) {
        sqlite3_finalize(prepared);
        return user_sql_refuse(sql, statement.at, err,
                               "a SELECT alone has no effect: INSERT its rows into a table, output "
                               "or set_aside");
    }
    if (sqlite3_bind_parameter_count(prepared) > 0) {
        sqlite3_finalize(prepared);
        return user_sql_refuse(sql, statement.at, err,
                               "parameters (?, :name, $name) have no values here");
    }
    sql->statements = mem_grow(sql->statements, sql->count + 1, sizeof(*sql->statements));
    sql->statements[sql->count++] = (struct user_statement){
        .prepared = prepared, .text = statement, .changes_tables = sql->changes_tables};
    return true;
}

/* Release 0.2 took any bytes. Its jobs go on, also if 0.3 has refused them in between. */
static bool check_encoding(const struct user_sql *sql, struct err *err)
{
    const struct sql_piece foreign = sql_foreign(sql->text);

    if (foreign.at == foreign.end) {
        return true;
    }
    if (ledger_identity(sql->ledger)->upgraded_from > 0) {
        log_warning("%s:%d: a string that isn't UTF-8 (is it Windows-1252?) is used with the bytes "
                    "that it has, so it equals no string of a JSON value. Unless you mean these "
                    "bytes, save the file as UTF-8",
                    sql->file, sql_line_of(sql->text, foreign.at));
        return true;
    }
    return user_sql_refuse(
        sql, foreign.at, err,
        "a string that isn't UTF-8 (is it Windows-1252?): save the file as UTF-8");
}

/* [txn] In the order of the text, so that each statement sees the tables made before it. */
static bool compile_text(struct user_sql *sql, int64_t wall_ms, struct err *err)
{
    const char *at = sql->text;
    struct user_sql_names names = {0};
    struct sql_piece statement;
    bool ok = check_encoding(sql, err) && user_sql_json_watch(sql, err);

    while (ok && (statement = sql_statement(&at), statement.at < statement.end)) {
        ok = sql_begins(statement, "CREATE") ? user_sql_create(sql, &names, statement, wall_ms, err)
                                             : prepare_statement(sql, statement, err);
    }
    user_sql_names_reset(&names);
    return ok;
}

/* SQLite calls this while a statement runs; anything but 0 ends it. An index of a large table may
 * take minutes. */
static int look_at_clock(void *arg)
{
    struct user_sql *sql = arg;
    const struct ledger *ledger = sql->ledger;

    if (sql->run != NULL) {
        sql->is_stopped = sql->run->stopped != NULL && sql->run->stopped(sql->run->stopped_arg);
        return sql->is_stopped || wait_now_ms() > sql->until_ms;
    }
    sql->is_stopped = sql->phase == USER_SQL_CREATING && ledger->stopped != NULL &&
                      ledger->stopped(ledger->stopped_arg);
    return sql->is_stopped;
}

bool user_sql_open(struct ledger *ledger, const struct user_sql_text *text, int64_t wall_ms,
                   struct user_sql **sql_out, struct err *err)
{
    struct user_sql *sql = mem_zero(sizeof(*sql));
    bool ok;

    sql->ledger = ledger;
    sql->file = mem_text(text->file);
    sql->text = mem_text(text->text);
    sql->settings = text->settings;
    sql->only_creates = text->fills != NULL;
    if (!user_sql_add_tables(sql, err) || !user_sql_database_add(sql, err) ||
        !ledger_begin(ledger, err)) {
        user_sql_close(sql);
        return false;
    }
    sqlite3_set_authorizer(ledger->db, authorize, sql);
    sqlite3_progress_handler(ledger->db, LOOK_EVERY, look_at_clock, sql);
    ok = text->fills == NULL || fill_catalog_check_text(sql, err);
    ok = ok && compile_text(sql, wall_ms, err);
    ok = ok && (text->fills == NULL || fill_open(sql, text->fills, wall_ms, err));
    if (!ledger_finish(ledger, ok, err)) {
        user_sql_close(sql);
        return false;
    }
    *sql_out = sql;
    return true;
}

const char *user_sql_source(const struct user_sql *sql)
{
    return sql->text;
}

bool user_sql_sends(const struct user_sql *sql)
{
    return sql->sends;
}

const struct rows *user_sql_shape(const struct user_sql *sql)
{
    return &sql->shape;
}

bool user_sql_is_for_database(const struct user_sql *sql)
{
    if (sql->fill != NULL) {
        return sql->fill->targets->config->database != NULL;
    }
    return sql->shape.table_count > 0 && !sql->sends && sql->filled.count == 0;
}

/* SQLite has no columns of a view or a built-in table such as `batch` to tell of. */
char *user_sql_read_tables(const struct user_sql *sql)
{
    char *names = NULL;

    for (size_t i = 0; i < sql->read.count; i++) {
        const char *name = sql->read.items[i];
        char *before = names;

        if (sqlite3_table_column_metadata(sql->ledger->db, "main", name, NULL, NULL, NULL, NULL,
                                          NULL, NULL) == SQLITE_OK) {
            names = before == NULL ? mem_text(name) : mem_print("%s, %s", before, name);
            free(before);
        }
    }
    return names;
}

void user_sql_close(struct user_sql *sql)
{
    if (sql == NULL) {
        return;
    }
    for (size_t i = 0; i < sql->count; i++) {
        sqlite3_finalize(sql->statements[i].prepared);
    }
    fill_close(sql->fill);
    sqlite3_set_authorizer(sql->ledger->db, NULL, NULL);
    sqlite3_progress_handler(sql->ledger->db, 0, NULL, NULL);
    user_sql_json_free(sql->json);
    config_list_deinit(&sql->filled);
    config_list_deinit(&sql->read);
    free(sql->statements);
    free(sql->file);
    free(sql->text);
    free(sql->compiled);
    rows_deinit(&sql->shape);
    free(sql);
}

/* ---- running ---- */

static void forget_asides(struct user_sql_run *run)
{
    while (run->aside_count > run->forced) {
        free(run->asides[--run->aside_count].reason);
    }
}

void user_sql_add_aside(struct user_sql_run *run, size_t record, const char *reason)
{
    run->asides = mem_grow(run->asides, run->aside_count + 1, sizeof(*run->asides));
    run->asides[run->aside_count++] =
        (struct user_sql_aside){.record = record, .reason = mem_text(reason)};
}

void user_sql_force_aside(struct user_sql_run *run, size_t record, const char *reason)
{
    forget_asides(run);
    user_sql_add_aside(run, record, reason);
    run->records->items[record].place = RECORD_GIVEN_UP;
    run->forced = run->aside_count;
}

void user_sql_drop_asides(struct user_sql_run *run)
{
    run->forced = 0;
    forget_asides(run);
    free(run->asides);
    run->asides = NULL;
}

/* Before the first statement every record is in the batch, but those given up. */
static void run_begin(struct user_sql *sql, struct user_sql_run *run)
{
    outbox_clear(run->outbox);
    outbox_reserve(run->outbox, sql->sends ? run->limit - run->first : 0);
    rows_begin(&run->outbox->rows, &sql->shape);
    forget_asides(run);
    for (size_t i = run->first; i < run->limit; i++) {
        if (run->records->items[i].place != RECORD_GIVEN_UP) {
            run->records->items[i].place = RECORD_IN_BATCH;
        }
    }
    run->rows_changed = 0;
    sql->run = run;
    sql->last = NULL;
    sql->was_default_topic = false;
    sql->is_stopped = false;
    sql->until_ms = wait_now_ms() + RUN_MS_MAX;
    sql->phase = USER_SQL_RUNNING; /* SQLite may compile a statement again */
}

bool user_sql_step_fail(struct user_sql *sql, const struct user_statement *statement, int code,
                        struct err *err)
{
    const char *why = NULL;

    switch (code & 0xff) {
    case SQLITE_FULL:
    case SQLITE_IOERR:
    case SQLITE_BUSY:
    case SQLITE_CORRUPT:
    case SQLITE_CANTOPEN:
        if (code != SQLITE_CORRUPT_INDEX) {
            return ledger_error(sql->ledger, err, "cannot run %s", sql->file);
        }
        /* Versions differ about JSON, and an index may be by a field of it. */
        why = "an index doesn't agree with its table: stop the job, drop the index with sqlite3 "
              "(DROP INDEX), and the next start recreates it";
        break;
    case SQLITE_INTERRUPT:
        if (sql->is_stopped) {
            return err_set(err, ERR_STOPPED, 0, "asked to stop while %s ran", sql->file);
        }
        why = "takes longer than 30 s for one batch: make it faster (an index, a smaller "
              "batch.max.records), then start again";
        break;
    case SQLITE_NOMEM:
        why = USER_SQL_NEEDS_MEMORY;
        break;
    default:
        return user_sql_error(sql, ERR_CONTENT, statement->text, err);
    }
    snprintf(sql->refusal, sizeof(sql->refusal), "%s", why);
    return user_sql_error(sql, ERR_DECISION, statement->text, err);
}

bool user_sql_step(struct user_sql *sql, const struct user_statement *statement, struct err *err)
{
    sqlite3 *db = sql->ledger->db;
    int code;

    sql->refusal[0] = '\0';
    do {
        code = sqlite3_step(statement->prepared);
    } while (code == SQLITE_ROW); /* of RETURNING */
    if (code != SQLITE_DONE) {
        user_sql_step_fail(sql, statement, code, err);
        sqlite3_reset(statement->prepared);
        return false;
    }
    sql->run->rows_changed += statement->changes_tables ? sqlite3_changes64(db) : 0;
    sqlite3_reset(statement->prepared);
    if (sqlite3_get_autocommit(db) != 0) {
        snprintf(sql->refusal, sizeof(sql->refusal),
                 "ended the batch's transaction (OR ROLLBACK, RAISE(ROLLBACK)): use ABORT");
        return user_sql_error(sql, ERR_DECISION, statement->text, err);
    }
    return true;
}

bool user_sql_run(struct user_sql *sql, struct user_sql_run *run, struct err *err)
{
    bool ok = true;

    assert(sql->ledger->in_transaction && run->first <= run->limit);
    assert(run->limit <= run->records->count);
    run_begin(sql, run);
    /* A library without memory statistics (SQLITE_CONFIG_MEMSTATUS) ignores this in silence. */
    sqlite3_hard_heap_limit64(run->memory_max);
    for (size_t i = 0; ok && i < sql->count; i++) {
        size_t before = run->aside_count;

        ok = user_sql_step(sql, &sql->statements[i], err);
        /* A record leaves when the statement that set it aside has ended. */
        for (size_t aside = before; aside < run->aside_count; aside++) {
            run->records->items[run->asides[aside].record].place = RECORD_SET_ASIDE;
        }
    }
    ok = ok && (sql->fill == NULL || fill_run(sql, err));
    run->last = sql->last == NULL ? run->first : (size_t)(sql->last - run->records->items);
    user_sql_json_warn_of_zeros(sql->json, run);
    user_sql_json_forget(sql->json);
    sqlite3_hard_heap_limit64(0);
    sql->run = NULL;
    sql->phase = USER_SQL_OFF;
    return ok;
}
