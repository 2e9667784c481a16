/* The user's tables are copied by SQL that is made from the file's schema: the file is attached,
 * but may only be read. What the job has stored comes from a reader, which has today's schema. */
#include "ledger/ledger_scratch.h"

#include "base/mem.h"
#include "ledger/ledger_internal.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

/* What isn't the ledger's nor SQLite's own. A virtual table makes its shadow tables itself. */
#define THEIRS(schema)                                                                             \
    "(SELECT rowid AS place, type, name, sql FROM " schema ".sqlite_schema WHERE sql NOT NULL "    \
    "AND tbl_name NOT GLOB 'oncesink_*' AND name NOT GLOB 'sqlite_*' "                             \
    "AND name NOT GLOB 'oncesink_*' AND name NOT IN "                                              \
    "(SELECT name FROM pragma_table_list WHERE schema = '" schema "' AND type = 'shadow'))"

/* Tables come first, then rows, then triggers. The short views for people may have given way to a
 * table. */
static const char COPY_SQL[] = "WITH theirs AS " THEIRS(
    "file") ", "
            "tables AS (SELECT place, name, (SELECT group_concat(printf('\"%w\"', name)) FROM "
            "pragma_table_info(t.name, 'file')) AS columns FROM theirs t WHERE type = 'table') "
            "SELECT group_concat(line, ';') FROM (SELECT line FROM ("
            "SELECT 1 AS step, place, printf('DROP VIEW IF EXISTS main.\"%w\"', name) AS line FROM "
            "theirs "
            "WHERE type IN ('table', 'view') "
            "UNION ALL SELECT 2, place, sql FROM theirs WHERE type = 'table' "
            "UNION ALL SELECT 3, place, printf('INSERT INTO main.\"%w\" (%s) SELECT %s FROM "
            "file.\"%w\" "
            "LIMIT %d', name, columns, columns, name, ?) FROM tables "
            "UNION ALL SELECT 4, place, sql FROM theirs WHERE type <> 'table') ORDER BY step, "
            "place)";

/* The statements that copy the registries' answers, the job's state, and the tables' forms. */
static const char STORED_SQL[] =
    "SELECT group_concat(line, ';') FROM ("
    "SELECT printf('INSERT INTO main.oncesink_schema VALUES (%Q, %Q, %Q, %d)', "
    "registry, path, answer, wall_ms) AS line FROM oncesink_schema UNION ALL "
    "SELECT printf('INSERT INTO main.oncesink_state VALUES (%Q, %Q, %Q, %d)', "
    "kind, name, value, wall_ms) FROM oncesink_state UNION ALL "
    "SELECT sql FROM sqlite_schema WHERE type = 'trigger' AND name GLOB 'oncesink_form_*')";

/* What stands between the expressions of two columns, to join them with a comma. Parentheses around
 * every 50 keep the whole below SQLite's limit for the depth of an expression. */
#define JOINT(number) "iif(" number " % 50 = 0, ') || '','' || (', ' || '','' || ')"

/* For each table a statement that adds its rows to oncesink_row, as text. */
/* clang-format off */
static const char NOTE_SQL[] =
    "SELECT group_concat(printf('INSERT INTO oncesink_row SELECT %d, %Q, %s, (%s), "
    "''{'' || (%s) || ''}'' FROM main.\"%w\"', "
    "?, name, coalesce(first, 'rowid'), coalesce(key, 'rowid'), fields, name), ';') "
    "FROM (SELECT name, "
    "(SELECT printf('\"%w\"', name) FROM pragma_table_info(t.name) WHERE pk = 1) AS first, "
    "(SELECT group_concat(printf('quote(\"%w\")', name), " JOINT("pk") ") "
    "FROM pragma_table_info(t.name) WHERE pk > 0) AS key, "
    "(SELECT group_concat(printf('%Q || json_quote(iif(typeof(\"%w\") = ''blob'', quote(\"%w\"), "
    "\"%w\"))', json_quote(name) || ':', name, name, name), " JOINT("cid") ") "
    "FROM pragma_table_info(t.name)) AS fields "
    "FROM " THEIRS("main") " t WHERE type = 'table')";
/* clang-format on */

static const char ROWS_SQL[] =
    "SELECT printf('{\"table\":%s%s%s}', json_quote(name), ifnull(',\"was\":' || was, ''), "
    "ifnull(',\"is\":' || now, '')) FROM (SELECT name, first, key, "
    "max(iif(later, NULL, fields)) AS was, max(iif(later, fields, NULL)) AS now "
    "FROM oncesink_row GROUP BY name, first, key) WHERE was IS NOT now ORDER BY name, first, key";

static const char EVENTS_SQL[] = "SELECT '# ' || text FROM oncesink_event ORDER BY event";

/* ---- making it ---- */

/* Runs the statements that the query gives as a text. `parameter`: the query's. */
static bool run_made(struct ledger *ledger, const char *sql, int64_t parameter, struct err *err)
{
    return ledger_exec_made(ledger, ledger_rows(ledger, err, sql, parameter), "copy its tables",
                            err);
}

/* As a URI, since only that can say that the file may only be read. */
static bool attach(struct ledger *ledger, struct err *err)
{
    char *uri = mem_text("file:");
    char *sql;
    bool ok;

    for (const char *at = ledger->path; *at != '\0'; at++) {
        char *longer = mem_print(strchr("%?#", *at) != NULL ? "%s%%%02x" : "%s%c", uri, *at);

        free(uri);
        uri = longer;
    }
    sql = sqlite3_mprintf("ATTACH '%q?mode=ro' AS file", uri);
    ok = sqlite3_exec(ledger->db, sql, NULL, NULL, NULL) == SQLITE_OK ||
         ledger_error(ledger, err, "cannot be opened");
    sqlite3_free(sql);
    free(uri);
    return ok;
}

static bool copy_tables(struct ledger *ledger, const char *job, bool whole, struct err *err)
{
    struct ledger *reader = NULL;
    char *stored = NULL;
    bool ok = ledger_open_beside(ledger->path, &reader, err) &&
              ledger_check_job(reader, job, err) &&
              ledger_take_text(reader, ledger_rows(reader, err, STORED_SQL), &stored, err);

    ledger_close(reader);
    ok = ok && attach(ledger, err) && ledger_begin(ledger, err) &&
         run_made(ledger, COPY_SQL, whole ? -1 : 1, err) &&
         (stored == NULL || ledger_exec(ledger, stored, err)) && ledger_commit(ledger, err) &&
         ledger_exec(ledger, "DETACH file", err) && ledger_check_job(ledger, NULL, err);
    free(stored);
    return ok;
}

/* A start that died early leaves an empty file. */
static bool is_there(const char *path)
{
    struct stat found;

    return stat(path, &found) == 0 ? found.st_size > 0 : errno != ENOENT;
}

bool ledger_scratch_open(const char *path, const char *job, bool whole, struct ledger **ledger_out,
                         struct err *err)
{
    const int flags =
        SQLITE_OPEN_READWRITE | SQLITE_OPEN_URI | SQLITE_OPEN_NOMUTEX | SQLITE_OPEN_EXRESCODE;
    struct ledger *ledger = ledger_new(path);

    if ((sqlite3_open_v2(":memory:", &ledger->db, flags, NULL) != SQLITE_OK &&
         !ledger_error(ledger, err, "cannot be tried in memory")) ||
        !ledger_schema_prepare(ledger, &(struct ledger_options){.job = job}, err) ||
        (is_there(path) && !copy_tables(ledger, job, whole, err))) {
        ledger_close(ledger);
        return false;
    }
    *ledger_out = ledger;
    return true;
}

/* A ledger that has followed another one doesn't count that one's records. */
static const char INPUTS_SQL[] =
    "SELECT group_concat(printf('INSERT INTO main.oncesink_input (topic, partition, first_offset, "
    "next_offset, began_offset, records) VALUES (%Q, %d, %d, %d, %s, %d)', topic, partition, "
    "first_offset, next_offset, quote(began_offset), records + EXISTS (SELECT 1 FROM "
    "oncesink_incarnation WHERE began_with = 'found')), ';') FROM oncesink_input "
    "WHERE NOT is_retired";

bool ledger_scratch_copy_inputs(struct ledger *ledger, struct ledger *own, struct err *err)
{
    char *sql = NULL;
    bool ok = ledger_take_text(own, ledger_rows(own, err, INPUTS_SQL), &sql, err) &&
              (sql == NULL || ledger_exec(ledger, sql, err));

    free(sql);
    return ok;
}

int64_t ledger_scratch_memory(void)
{
    return sqlite3_memory_used();
}

/* ---- what has changed ---- */

static bool scratch_print(struct ledger *ledger, const char *sql, FILE *out, struct err *err)
{
    sqlite3_stmt *row = ledger_rows(ledger, err, sql);
    bool ok = true;

    while (ledger_next(ledger, row, &ok, err)) {
        fprintf(out, "%s\n", ledger_text(row, 0));
    }
    return ok;
}

bool ledger_scratch_print_events(struct ledger *ledger, FILE *out, struct err *err)
{
    return scratch_print(ledger, EVENTS_SQL, out, err);
}

bool ledger_scratch_mark(struct ledger *ledger, struct err *err)
{
    return ledger_exec(ledger, "CREATE TABLE oncesink_row (later, name, first, key, fields)",
                       err) &&
           run_made(ledger, NOTE_SQL, 0, err);
}

bool ledger_scratch_print_rows(struct ledger *ledger, FILE *out, struct err *err)
{
    return run_made(ledger, NOTE_SQL, 1, err) && scratch_print(ledger, ROWS_SQL, out, err);
}
