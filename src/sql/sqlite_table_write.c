/* Rows go into a table of the ledger one by one, so constraints and triggers see each of them.
 *
 * All statements of a table with N columns have the same parameters:
 *
 *     ?1 … ?N         the cells
 *     ?N+1            a letter for each: v it has a value or is NULL, d default, k kept
 *     ?N+2 … ?2N+1    the new key of a row that moves */
#include "sql/sqlite_table.h"

#include "table/version_guard.h"
#include "table/compat.h"
#include "table/strbuf.h"

enum { LOOKS_MAX = 100 }; /* in a run */

struct writing {
    struct user_sql *sql;
    const struct target *target;
    struct table_def *def;
    struct fill_table *table;
};

void fill_write_forget(struct fill *fill, const struct target *target)
{
    if (target->index >= fill->table_count) {
        return;
    }
    for (size_t i = 0; i < FILL_STATEMENTS; i++) {
        sqlite3_finalize(fill->tables[target->index].statements[i]);
    }
    fill->tables[target->index] = (struct fill_table){0};
}

static struct writing writing_begin(struct user_sql *sql, const struct target *target,
                                    const struct table_key *key, bool is_one_partition)
{
    struct fill *fill = sql->fill;
    bool is_retry = sql->run != NULL && sql->run->is_retry;
    struct fill_table *table;

    if (target->index >= fill->table_count) {
        fill->tables = mem_grow(fill->tables, target->index + 1, sizeof(*fill->tables));
        while (fill->table_count <= target->index) {
            fill->tables[fill->table_count++] = (struct fill_table){0};
        }
    }
    table = &fill->tables[target->index];
    is_one_partition &= is_retry; /* only a retry asks for it */
    if (table->key != key || table->is_retry != is_retry ||
        table->is_one_partition != is_one_partition) {
        fill_write_forget(fill, target);
        *table = (struct fill_table){
            .key = key, .is_retry = is_retry, .is_one_partition = is_one_partition};
    }
    return (struct writing){.sql = sql, .target = target, .def = target->def, .table = table};
}

/* ---- the statements ---- */

/* Lists for SQL, each grown by every column that it is about. */
struct lists {
    struct buffer names, values, keys, same_key, new_key, has_new_key;
    struct buffer excluded, updates, equal, parts, deleted, filled;
};

static void lists_add_value(struct lists *lists, const struct column *column, size_t at,
                            size_t marks)
{
    const char *name = column->sql_name;
    const char *fallback = column->fallback != NULL ? column->fallback : "NULL";

    script_list(&lists->excluded, ", ", "%s = excluded.%s", name, name);
    script_list(&lists->updates, ", ",
                "%s = CASE substr(?%zu, %zu, 1) WHEN 'v' THEN ?%zu WHEN 'd' THEN (%s) ELSE %s END",
                name, marks, at, at, fallback, name);
    if (column->source == FROM_FIELD) {
        script_list(&lists->equal, " AND ", "(substr(?%zu, %zu, 1) = 'k' OR %s IS ?%zu)", marks, at,
                    name, at);
    } else if (column->source != FROM_VALUE && column->source != FROM_KEY) {
        script_list(&lists->deleted, ", ", "%s = ?%zu", name, at);
    }
}

static void lists_init(struct lists *lists, const struct writing *writing, const char *version)
{
    const struct table_def *def = writing->def;
    size_t marks = def->count + 1;

    *lists = (struct lists){0};
    for (size_t i = 0, at = 1; i < def->count; i++, at++) {
        const struct column *column = &def->columns[i];
        const char *name = column->sql_name;

        script_list(&lists->filled, ", ", "%s IS NOT NULL", name);
        if (column->maker == MADE_GENERATED) {
            continue;
        }
        script_list(&lists->names, ", ", "%s", name);
        if (column->fallback != NULL) {
            script_list(&lists->values, ", ", "iif(substr(?%zu, %zu, 1) = 'v', ?%zu, (%s))", marks,
                        at, at, column->fallback);
        } else {
            script_list(&lists->values, ", ", "?%zu", at);
        }
        if (column->source != FROM_FIELD ||
            (version != NULL && strcmp(version, column->name) == 0)) {
            script_list(&lists->parts, ", ", "?%zu AS %s", at, name);
        }
        if (table_key_has(writing->table->key, i)) {
            script_list(&lists->keys, ", ", "%s", name);
            script_list(&lists->same_key, " AND ", "%s = ?%zu", name, at);
            script_list(&lists->new_key, ", ", "%s = ?%zu", name, marks + at);
            script_list(&lists->has_new_key, " AND ", "%s = ?%zu", name, marks + at);
        } else {
            lists_add_value(lists, column, at, marks);
        }
    }
}

static void lists_deinit(struct lists *lists)
{
    struct buffer *all[] = {&lists->names,    &lists->values,  &lists->keys,
                            &lists->same_key, &lists->new_key, &lists->has_new_key,
                            &lists->excluded, &lists->updates, &lists->equal,
                            &lists->parts,    &lists->deleted, &lists->filled};

    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++) {
        buffer_deinit(all[i]);
    }
}

/* Takes the condition, which may be NULL. */
static void statement_add_newest(struct buffer *text, const struct lists *lists, char *condition)
{
    if (condition != NULL) {
        script_add(text, " AND (SELECT %s FROM (SELECT %s) s)", condition, lists->parts.at);
    }
    free(condition);
}

static void statement_write(struct buffer *text, const struct writing *writing,
                            const struct lists *lists, const struct newest *newest)
{
    char *condition = newest_for_write(newest, "excluded");

    script_add(text, "INSERT INTO %s AS t (%s) VALUES (%s)", writing->def->name, lists->names.at,
               lists->values.at);
    if (writing->table->key != NULL && lists->excluded.size == 0) {
        script_add(text, " ON CONFLICT (%s) DO NOTHING", lists->keys.at);
    } else if (writing->table->key != NULL) {
        script_add(text, " ON CONFLICT (%s) DO UPDATE SET %s WHERE %s", lists->keys.at,
                   lists->excluded.at, condition != NULL ? condition : "true");
    }
    free(condition);
}

/* With the column kafka_deleted, rows stay. */
static void statement_delete(struct buffer *text, const struct writing *writing,
                             const struct lists *lists, const struct newest *newest, bool is_all)
{
    const char *table = writing->def->name;
    const struct column *deleted = writing->def->parts[FROM_DELETED];
    char *is_alive =
        deleted == NULL ? mem_text("true") : mem_print("%s IS NOT 1", deleted->sql_name);

    if (deleted != NULL) {
        script_add(text, "UPDATE %s AS t SET %s WHERE %s", table, lists->deleted.at, is_alive);
    } else {
        script_add(text, "DELETE FROM %s AS t WHERE true", table);
    }
    if (!is_all && writing->table->key != NULL) {
        script_add(text, " AND %s", lists->same_key.at);
    } else if (!is_all) {
        script_add(text, " AND _rowid_ = (SELECT _rowid_ FROM %s WHERE %s AND %s LIMIT 1)", table,
                   is_alive, lists->equal.at);
    }
    statement_add_newest(text, lists, newest_for_delete(newest, "s"));
    free(is_alive);
}

static char *statement_text(const struct writing *writing, enum fill_statement which)
{
    const struct table_def *def = writing->def;
    const char *version = writing->sql->fill->targets->config->table.version;
    struct newest newest = {.is_retry = writing->table->is_retry,
                            .is_one_partition = writing->table->is_one_partition};
    struct buffer text = {0};
    struct lists lists;

    memcpy(newest.parts, def->parts, sizeof(newest.parts));
    newest.version = version == NULL ? NULL : table_def_column(def, version, strlen(version), 0);
    lists_init(&lists, writing, version);
    switch (which) {
    case FILL_WRITE:
        statement_write(&text, writing, &lists, &newest);
        break;
    case FILL_UPDATE:
        script_add(&text, "UPDATE %s AS t SET %s WHERE %s", def->name, lists.updates.at,
                   lists.same_key.at);
        statement_add_newest(&text, &lists, newest_for_write(&newest, "s"));
        break;
    case FILL_EXISTS:
        script_add(&text, "SELECT %s FROM %s WHERE %s", lists.filled.at, def->name,
                   lists.same_key.at);
        break;
    case FILL_MOVE:
        script_add(&text,
                   "UPDATE %s AS t SET %s WHERE %s AND NOT EXISTS (SELECT 1 FROM %s WHERE %s)",
                   def->name, lists.new_key.at, lists.same_key.at, def->name, lists.has_new_key.at);
        statement_add_newest(&text, &lists, newest_for_delete(&newest, "s"));
        break;
    case FILL_DELETE:
    case FILL_TRUNCATE:
    case FILL_STATEMENTS:
        statement_delete(&text, writing, &lists, &newest, which == FILL_TRUNCATE);
        break;
    }
    lists_deinit(&lists);
    return script_take(&text);
}

/* NULL: `err` tells why not. */
static sqlite3_stmt *writing_statement(const struct writing *writing, enum fill_statement which,
                                       struct err *err)
{
    struct user_sql *sql = writing->sql;
    sqlite3_stmt **statement = &writing->table->statements[which];
    enum user_sql_phase phase = sql->phase;
    char *text;

    if (*statement != NULL) {
        return *statement;
    }
    text = statement_text(writing, which);
    sql->refusal[0] = '\0';
    sql->phase = USER_SQL_RUNNING; /* the table's triggers are the user's */
    if (sqlite3_prepare_v3(sql->ledger->db, text, -1, SQLITE_PREPARE_PERSISTENT, statement, NULL) !=
        SQLITE_OK) {
        user_sql_error(sql, ERR_SETTINGS, (struct sql_piece){0}, err);
    }
    sql->phase = phase;
    free(text);
    return *statement;
}

bool fill_write_prepare(struct user_sql *sql, const struct target *target, struct err *err)
{
    const struct table_key *key = row_usual_key(target->def, &sql->fill->targets->config->table);
    struct writing writing = writing_begin(sql, target, key, false);

    return writing_statement(&writing, FILL_WRITE, err) != NULL &&
           (key == NULL || writing_statement(&writing, FILL_DELETE, err) != NULL);
}

/* ---- running them ---- */

/* A whole number beyond 64 bits keeps its digits as a text. */
static void bind_number(sqlite3_stmt *statement, int at, struct bytes digits)
{
    int64_t integer;

    if (strpbrk(digits.at, ".eE") != NULL) {
        sqlite3_bind_double(statement, at, strtod(digits.at, NULL));
    } else if (cell_read_integer(digits, &integer)) {
        sqlite3_bind_int64(statement, at, integer);
    } else {
        sqlite3_bind_text64(statement, at, digits.at, (sqlite3_uint64)digits.size, SQLITE_STATIC,
                            SQLITE_UTF8);
    }
}

static void bind_cell(sqlite3_stmt *statement, int at, const struct table_def *def,
                      const struct column *column, const struct cell *cell)
{
    sqlite3_uint64 size = (sqlite3_uint64)cell->text.size;
    bool keeps_digits = column->kind == COLUMN_TEXT && released_keeps_digits(def);

    if (cell->kind < CELL_TEXT) {
        sqlite3_bind_null(statement, at);
    } else if (cell->kind == CELL_BYTES) {
        sqlite3_bind_blob64(statement, at, cell->text.at, size, SQLITE_STATIC);
    } else if (cell->kind == CELL_TEXT || keeps_digits) {
        sqlite3_bind_text64(statement, at, cell->text.at, size, SQLITE_STATIC, SQLITE_UTF8);
    } else if (cell->kind == CELL_BOOLEAN) {
        sqlite3_bind_int(statement, at, cell->text.at[0] == 't');
    } else {
        bind_number(statement, at, cell->text);
    }
}

/* `others` may be NULL. */
static void writing_bind(const struct writing *writing, sqlite3_stmt *statement,
                         const struct cell *cells, const struct cell *others)
{
    static const char LETTERS[] = {
        [CELL_ABSENT] = 'k',  [CELL_NULL] = 'v', [CELL_DEFAULT] = 'd',
        [CELL_MISSING] = 'd', [CELL_KEPT] = 'k', [CELL_UNAVAILABLE] = 'k'};
    const struct table_def *def = writing->def;
    int count = (int)def->count;
    int used = sqlite3_bind_parameter_count(statement);
    char *marks = used > count ? mem_zero(def->count + 1) : NULL;

    for (int i = 0; i < count; i++) {
        if (i < used) {
            bind_cell(statement, i + 1, def, &def->columns[i], &cells[i]);
        }
        if (others != NULL && count + 1 + i < used) {
            bind_cell(statement, count + 2 + i, def, &def->columns[i], &others[i]);
        }
        if (marks != NULL) {
            marks[i] = (char)(cells[i].kind < CELL_TEXT ? LETTERS[cells[i].kind] : 'v');
        }
    }
    if (marks != NULL) {
        sqlite3_bind_text(statement, count + 1, marks, count, free);
    }
}

static bool writing_run(const struct writing *writing, enum fill_statement which,
                        const struct cell *cells, const struct cell *others, struct err *err)
{
    struct user_statement statement = {.prepared = writing_statement(writing, which, err),
                                       .changes_tables = true};

    if (statement.prepared == NULL) {
        return false;
    }
    writing_bind(writing, statement.prepared, cells, others);
    return user_sql_step(writing->sql, &statement, err);
}

/* Looks for the row with the cells' key, and warns of the values that it would lose. */
static bool writing_look(const struct writing *writing, const struct cell *cells,
                         bool *is_there_out, struct err *err)
{
    sqlite3_stmt *statement = writing_statement(writing, FILL_EXISTS, err);
    int code;

    if (statement == NULL) {
        return false;
    }
    writing_bind(writing, statement, cells, NULL);
    code = sqlite3_step(statement);
    *is_there_out = code == SQLITE_ROW;
    for (size_t i = 0; code == SQLITE_ROW && i < writing->def->count; i++) {
        if (cells[i].kind == CELL_MISSING && sqlite3_column_int(statement, (int)i) != 0) {
            row_warn_of_reset(writing->def, &writing->def->columns[i]);
        }
    }
    if (code != SQLITE_ROW && code != SQLITE_DONE) {
        user_sql_step_fail(writing->sql, &(struct user_statement){0}, code, err);
    }
    sqlite3_reset(statement);
    return code == SQLITE_ROW || code == SQLITE_DONE;
}

/* An upsert checks NOT NULL before it looks for the old row. So a row that leaves columns as they
 * are is looked for first. */
static bool writing_write(const struct writing *writing, struct row *row, struct err *err)
{
    const struct table_def *def = writing->def;
    const struct column *unavailable = NULL;
    bool is_partial = false;
    bool may_lose = false;
    bool is_there = false;
    bool needs_look;

    for (size_t i = 0; row->key != NULL && i < def->count; i++) {
        enum cell_kind kind = row->cells[i].kind;

        is_partial |= kind == CELL_KEPT || kind == CELL_UNAVAILABLE ||
                      (kind == CELL_ABSENT && def->columns[i].maker != MADE_GENERATED);
        may_lose |= kind == CELL_MISSING && !was_warned(def->columns[i].warned, WARN_OF_DEFAULT);
        unavailable = kind == CELL_UNAVAILABLE ? &def->columns[i] : unavailable;
    }
    /* For the sake of a warning, only some rows of a run are looked for. */
    needs_look = is_partial || (may_lose && writing->table->looks++ < LOOKS_MAX);
    if (needs_look && !writing_look(writing, row->cells, &is_there, err)) {
        return false;
    }
    if (unavailable != NULL && !is_there) {
        row_refuse(row, unavailable->name, ROW_NO_OLD_VALUE);
        return true;
    }
    return writing_run(writing, is_partial && is_there ? FILL_UPDATE : FILL_WRITE, row->cells, NULL,
                       err);
}

static bool writing_delete(const struct writing *writing, struct row *row, const struct cell *cells,
                           struct err *err)
{
    if (!writing_run(writing, FILL_DELETE, cells, NULL, err)) {
        return false;
    }
    if (row->key == NULL && sqlite3_changes64(writing->sql->ledger->db) == 0) {
        row_refuse(row, "before", ROW_NO_EQUAL);
    }
    return true;
}

bool fill_write(struct user_sql *sql, const struct target *target, struct row *row,
                bool is_one_partition, struct err *err)
{
    struct writing writing = writing_begin(sql, target, row->key, is_one_partition);

    switch (row->op) {
    case ROW_SKIP:
        break;
    case ROW_WRITE:
        return writing_write(&writing, row, err);
    case ROW_DELETE:
        return writing_delete(&writing, row, row->cells, err);
    case ROW_TRUNCATE:
        return writing_run(&writing, FILL_TRUNCATE, row->cells, NULL, err);
    case ROW_MOVE:
        return writing_run(&writing, FILL_MOVE, row->cells, row->others, err) &&
               writing_delete(&writing, row, row->cells, err);
    case ROW_REPLACE:
        if (!writing_delete(&writing, row, row->others, err)) {
            return false;
        }
        return row->fault[0] != '\0' || writing_write(&writing, row, err);
    }
    return true;
}
