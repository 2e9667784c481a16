/* What the files of the user's SQL share. Main thread. */
#ifndef USER_SQL_INTERNAL_H
#define USER_SQL_INTERNAL_H

#include "config/config.h"
#include "ledger/ledger_internal.h"
#include "sql/user_sql.h"
#include "sql/user_sql_text.h"

struct user_statement {
    sqlite3_stmt *prepared;
    struct sql_piece text; /* in the user's text; zero = it is one of output.table */
    bool changes_tables;   /* of the user's: its changes are counted */
};

enum user_sql_phase {
    USER_SQL_OFF,      /* what SQLite prepares is the ledger's own */
    USER_SQL_CREATING, /* the user's CREATE statements */
    USER_SQL_RUNNING,  /* the others */
};

/* From a function: the SQL is past one of our limits, so no record is the cause. SQLite's own
 * statements never fail with this code. */
enum { USER_SQL_PAST_LIMIT = SQLITE_RANGE };

struct user_sql {
    struct ledger *ledger;
    char *file;
    char *text;
    char *compiled;    /* the same for SQLite (user_sql_database.c) */
    struct rows shape; /* the tables of the database that it inserts into, without rows */
    struct user_statement *statements; /* without CREATE, in order */
    size_t count;
    bool only_creates;             /* as in struct user_sql_text */
    bool is_shared;                /* as in struct user_sql_text */
    const struct targets *targets; /* of output.table; NULL = the SQL fills the tables */

    enum user_sql_phase phase;
    char refusal[256];         /* why the last thing was forbidden; "" = nothing was */
    bool changes_tables;       /* the statement prepared last writes to a table of the user's */
    bool sends;                /* a statement inserts into `output` */
    struct strlist filled;     /* the tables of the user's that some statement writes to */
    struct strlist read;       /* the names that some statement reads from */
    struct batch_run *run;     /* NULL between runs */
    struct input_record *last; /* that `batch` gave last: its bytes needn't be copied */
    bool was_default_topic;    /* the last row of this run for `output` named no topic */
    int64_t began_cpu_ms;      /* the thread's CPU time at the beginning of the run */
    bool is_stopped;           /* else a statement that was interrupted took too long */
    struct user_sql_json *json;
};

/* ---- user_sql.c ---- */

/* [txn] The part of user_sql_open that user_sql_new leaves out. */
MUST_CHECK bool user_sql_compile(struct user_sql *sql, int64_t wall_ms, struct err *err);

/* ---- user_sql_tables.c ---- */

/* Adds the tables `batch`, `output` and `set_aside`, and the functions. */
MUST_CHECK bool user_sql_add_tables(struct user_sql *sql, struct err *err);

struct user_table {
    sqlite3_vtab base;
    struct user_sql *sql;
    size_t index; /* of a table of the database: into the rows' tables */
};

/* For xConnect: makes a copy of `table` with the columns of that CREATE TABLE. */
int user_table_declare(struct user_table table, const char *text, sqlite3_vtab **table_out);

/* What the tables of the program have in common: SQLite's callbacks for them. */
struct user_sql *user_table_sql(sqlite3_vtab *table);
int user_table_connect(sqlite3 *db, void *sql, int argc, const char *const *argv,
                       sqlite3_vtab **table_out, char **error_out);
int user_table_disconnect(sqlite3_vtab *table);
int user_table_best_index(sqlite3_vtab *table, sqlite3_index_info *info);

/* The columns of `batch`. */
enum batch_column {
    BATCH_TOPIC,
    BATCH_PARTITION,
    BATCH_OFFSET,
    BATCH_TIMESTAMP,
    BATCH_KEY,
    BATCH_VALUE,
    BATCH_HEADERS,
};

/* Gives that column of the record, without a copy. */
void user_table_give(sqlite3_context *context, struct user_sql *sql, struct input_record *record,
                     enum batch_column column);

/* ---- user_sql_passthrough.c ---- */

/* Fills the row's `same`, and `is_straight` of the records' scan. Returns the record that both are
 * about; NULL = none. */
const struct input_record *user_sql_passthrough_find(const struct user_sql *sql,
                                                     struct outbox_record *record);

/* ---- user_sql_changes.c ---- */

/* Adds the table `batch_changes` and the function field(). False: SQLite had no memory. */
MUST_CHECK bool user_sql_changes_add(struct user_sql *sql);

/* ---- user_sql_database.c ---- */

/* Fills `compiled` and `shape`, and adds a table for each INSERT INTO db.TABLE. */
MUST_CHECK bool user_sql_database_add(struct user_sql *sql, struct err *err);

/* The table stands for one of the database. */
bool user_sql_is_stand_in(const struct user_sql *sql, const char *table);

/* Where a piece of the text begins for SQLite. */
static inline const char *user_sql_compiled(const struct user_sql *sql, struct sql_piece piece)
{
    return sql->compiled + (piece.at - sql->text);
}

/* ---- user_sql_headers.c ---- */

/* The bytes of a text or blob; a number becomes text. */
struct bytes user_sql_bytes(sqlite3_value *value);

/* Adds header() and set_header(). False: SQLite had no memory. */
MUST_CHECK bool user_sql_headers_add(sqlite3 *db);

/* Headers for `output`: if they are an object of JSON, *headers becomes what it says, in *made_out,
 * which is the caller's to free. False: these are no headers. */
MUST_CHECK bool user_sql_headers_read(struct bytes *headers, char **made_out);

/* ---- user_sql_strings.c ---- */

/* Adds sha256() and REGEXP, and hmac() unless `secret` is NULL. */
MUST_CHECK bool user_sql_strings_add(struct ledger *ledger, const char *secret, struct err *err);

/* ---- user_sql_json.c ---- */

/* SQLite 3.45 brought it. The library may be newer than the header, and may demand it; older ones
 * ignore it. */
#ifndef SQLITE_RESULT_SUBTYPE
#define SQLITE_RESULT_SUBTYPE 0x001000000
#endif

enum { SUBTYPE_JSON = 'J' }; /* tells other JSON functions that a text is JSON */

struct user_sql_json;
struct yyjson_val;

/* The value parsed; it holds until the next call. NULL: it isn't plain JSON. */
struct yyjson_val *user_sql_json_root(struct user_sql_json *json, sqlite3_value *value);

/* Replaces SQLite's functions that look into a JSON text by faster ones with the results of 3.40.
 * False: SQLite had no memory; free it then, too. */
MUST_CHECK bool user_sql_json_add(sqlite3 *db, struct user_sql_json **json_out);

/* After that: applies the setting pipeline.json, also to the functions that write JSON. */
MUST_CHECK bool user_sql_json_choose(struct user_sql *sql, enum pipeline_json setting,
                                     struct err *err);

/* Finds out whether user_sql_json_refuse_zero applies to this text and this SQLite. */
MUST_CHECK bool user_sql_json_watch(struct user_sql *sql, struct err *err);

/* True, and the context has the error: the SQL's json_each or json_tree would truncate a string of
 * this key or value. */
bool user_sql_json_refuse_zero(const struct user_sql_json *json, sqlite3_context *context,
                               struct bytes text);

/* Frees the text that was parsed last. */
void user_sql_json_forget(struct user_sql_json *json);

/* The functions must not be called any more. Accepts NULL. */
void user_sql_json_free(struct user_sql_json *json);

/* ---- user_sql_json_write.c ---- */

/* Replaces the functions that write JSON, as far as this SQL needs it with that `version`
 * (sqlite3_libversion_number). False: SQLite had no memory. */
MUST_CHECK bool user_sql_json_write_add(sqlite3 *db, const char *text, int version);

/* ---- user_sql_schema.c ---- */

/* Finds a name in sqlite_schema, which has no index. Zero at first. It holds while nothing but
 * user_sql_create changes the schema. */
struct user_sql_names {
    void *tree;       /* of tsearch */
    int64_t last_row; /* of sqlite_schema that it has */
};

void user_sql_names_reset(struct user_sql_names *names);

/* [txn] Runs a CREATE statement, or compares it with what is there. */
MUST_CHECK bool user_sql_create(struct user_sql *sql, struct user_sql_names *names,
                                struct sql_piece statement, int64_t wall_ms, struct err *err);

/* ERR_SETTINGS: output.table can't fill a table of that name. `is_new`: it isn't there yet. */
MUST_CHECK bool user_sql_check_name(const char *table, bool is_new, struct err *err);

/* [txn] Runs that CREATE TABLE for output.table. */
MUST_CHECK bool user_sql_make_table(struct user_sql *sql, const char *table, const char *statement,
                                    int64_t wall_ms, struct err *err);

/* *type_out and *text_out: NULL = nothing has that name; else the caller's to free. */
MUST_CHECK bool user_sql_find(struct ledger *ledger, const char *name, char **type_out,
                              char **text_out, struct err *err);

/* ---- user_sql_error.c ---- */

/* Fills `err` with file and line of `at`, and the words. Returns false. */
bool user_sql_refuse(const struct user_sql *sql, const char *at, struct err *err,
                     const char *format, ...) __attribute__((format(printf, 4, 5)));

/* As user_sql_refuse, for what SQLite said of a statement last. */
bool user_sql_error(const struct user_sql *sql, enum err_kind kind, struct sql_piece statement,
                    struct err *err);

/* ---- user_sql_access.c ---- */

/* SQLite's authorizer, with the struct user_sql as `arg`. It also notes what the statements read
 * and write. */
int user_sql_authorize(void *arg, int action, const char *first, const char *second,
                       const char *schema, const char *inner);

/* ERR_SETTINGS: no statement of that kind may run over a batch. */
MUST_CHECK bool user_sql_check_kind(const struct user_sql *sql, struct sql_piece statement,
                                    struct err *err);

/* A table of the ledger itself. */
bool user_sql_is_ours(const char *table);

/* ---- user_sql_run.c ---- */

/* [txn] Between these two calls the statements see the run's records, and have its limits of time
 * and memory. */
void user_sql_enter_run(struct user_sql *sql, struct batch_run *run);
void user_sql_leave_run(struct user_sql *sql);

/* During a run: the part of its CPU time that it has used. */
double user_sql_time_used(const struct user_sql *sql);

/* During a run: runs a statement to its end. Errors are those of user_sql_run. */
MUST_CHECK bool user_sql_step(struct user_sql *sql, const struct user_statement *statement,
                              struct err *err);

/* Fills `err` for a statement that has failed with that code. Returns false. */
bool user_sql_step_fail(struct user_sql *sql, const struct user_statement *statement, int code,
                        struct err *err);

#endif
