/* Rows go into a table of the ledger one by one, so constraints and triggers see each of them.
 * sqlite_table_statement.c has the SQL, and explains its parameters. */
#include "sql/tables/sqlite_table_internal.h"

#include "base/strbuf.h"
#include "table/def/table_form.h"

#include <search.h>

void sqlite_table_forget(struct sqlite_tables *tables, const struct target *target)
{
    if (target->index >= tables->count) {
        return;
    }
    for (size_t i = 0; i < TABLE_STATEMENTS; i++) {
        sqlite3_finalize(tables->items[target->index].statements[i]);
    }
    tables->items[target->index] = (struct sqlite_table){0};
}

static struct sqlite_writer writer_begin(struct sqlite_tables *tables, const struct target *target,
                                         const struct row *row, bool is_one_partition)
{
    struct user_sql *sql = tables->sql;
    bool is_retry = sql->run != NULL && sql->run->is_retry;
    struct sqlite_table *table;

    if (target->index >= tables->count) {
        tables->items = mem_grow(tables->items, target->index + 1, sizeof(*tables->items));
        while (tables->count <= target->index) {
            tables->items[tables->count++] = (struct sqlite_table){0};
        }
    }
    table = &tables->items[target->index];
    is_one_partition &= is_retry; /* only a retry's version guard uses it */
    if (table->key != row->key || table->is_retry != is_retry ||
        table->is_one_partition != is_one_partition) {
        sqlite_table_forget(tables, target);
        *table = (struct sqlite_table){
            .key = row->key, .is_retry = is_retry, .is_one_partition = is_one_partition};
    }
    return (struct sqlite_writer){.sql = sql,
                                  .settings = &tables->targets->config->table,
                                  .def = target->def,
                                  .table = table,
                                  .written = &tables->written,
                                  .refused = tables->refused};
}

/* ---- the statements ---- */

/* NULL: `err` tells why not. */
static sqlite3_stmt *writer_statement(const struct sqlite_writer *writer,
                                      enum table_statement which, struct err *err)
{
    struct user_sql *sql = writer->sql;
    sqlite3_stmt **statement = &writer->table->statements[which];
    enum user_sql_phase phase = sql->phase;
    char *text;
    int code;

    if (*statement != NULL) {
        return *statement;
    }
    text = sqlite_statement_text(writer, which);
    sql->refusal[0] = '\0';
    sql->phase = USER_SQL_RUNNING; /* the table's triggers are the user's */
    code =
        sqlite3_prepare_v3(sql->ledger->db, text, -1, SQLITE_PREPARE_PERSISTENT, statement, NULL);
    if (code == SQLITE_NOMEM && sql->run != NULL) {
        user_sql_step_fail(sql, &(struct user_statement){0}, code, err);
    } else if (code != SQLITE_OK) {
        user_sql_error(sql, ERR_SETTINGS, (struct sql_piece){0}, err);
    }
    sql->phase = phase;
    free(text);
    return *statement;
}

bool sqlite_table_prepare(struct sqlite_tables *tables, const struct target *target,
                          struct err *err)
{
    const struct table_key *key = row_usual_key(target->def, &tables->targets->config->table);
    struct sqlite_writer writer = writer_begin(tables, target, &(struct row){.key = key}, false);

    return writer_statement(&writer, TABLE_WRITE, err) != NULL &&
           (key == NULL || writer_statement(&writer, TABLE_DELETE, err) != NULL);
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
    bool keeps_digits = column->kind == COLUMN_TEXT && !(def->form & FORM_SHORT_NUMBERS);

    if (!cell_has_value(cell)) {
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
static void writer_bind(const struct sqlite_writer *writer, sqlite3_stmt *statement,
                        const struct cell *cells, const struct cell *others)
{
    static const char LETTERS[] = {[CELL_ABSENT] = 'k',
                                   [CELL_NULL] = 'v',
                                   [CELL_DEFAULT] = 'd',
                                   [CELL_KEPT] = 'k',
                                   [CELL_UNAVAILABLE] = 'u'};
    const struct table_def *def = writer->def;
    int count = (int)def->count;
    int used = sqlite3_bind_parameter_count(statement);
    char *flags = used > count ? mem_zero(def->count + 1) : NULL;

    for (int i = 0; i < count; i++) {
        if (i < used) {
            bind_cell(statement, i + 1, def, &def->columns[i], &cells[i]);
        }
        if (others != NULL && count + 1 + i < used) {
            bind_cell(statement, count + 2 + i, def, &def->columns[i], &others[i]);
        }
        if (flags != NULL) {
            flags[i] = (char)(cell_has_value(&cells[i]) ? 'v' : LETTERS[cells[i].kind]);
        }
    }
    if (flags != NULL) {
        sqlite3_bind_text(statement, count + 1, flags, count, free);
    }
}

/* The row's name in the tree `written`. NULL: nobody needs it. `cells` may be NULL. */
static char *writer_row_name(const struct sqlite_writer *writer, const struct cell *cells)
{
    struct buffer name = {0};

    if (!writer->table->is_retry || writer->table->key == NULL || cells == NULL) {
        return NULL;
    }
    strbuf_add(&name, "%s", writer->def->name);
    for (size_t i = 0; i < writer->def->count; i++) {
        if (table_key_has(writer->table->key, i) && cell_has_value(&cells[i])) {
            strbuf_add(&name, " %zu:", i);
            for (int64_t at = 0; at < cells[i].text.size; at++) {
                strbuf_add(&name, "%02x", (unsigned char)cells[i].text.at[at]);
            }
        }
    }
    return strbuf_take(&name);
}

static int name_compare(const void *a, const void *b)
{
    return strcmp(a, b);
}

/* Binds whether this run has written the row, if the statement asks. */
static void writer_bind_written(const struct sqlite_writer *writer, sqlite3_stmt *statement, int at,
                                const struct cell *cells)
{
    if (at <= sqlite3_bind_parameter_count(statement)) {
        char *name = writer_row_name(writer, cells);

        sqlite3_bind_int(statement, at,
                         name != NULL && tfind(name, writer->written, name_compare) != NULL);
        free(name);
    }
}

static void writer_note_written(const struct sqlite_writer *writer, const struct cell *cells)
{
    char *name = writer_row_name(writer, cells);
    char **found = name == NULL ? NULL : (char **)tsearch(name, writer->written, name_compare);

    if (found == NULL || *found != name) {
        free(name);
    }
}

static bool writer_run(const struct sqlite_writer *writer, enum table_statement which,
                       const struct cell *cells, const struct cell *others, struct err *err)
{
    struct user_statement statement = {.prepared = writer_statement(writer, which, err),
                                       .changes_tables = true};

    if (statement.prepared == NULL) {
        return false;
    }
    writer_bind(writer, statement.prepared, cells, others);
    writer_bind_written(writer, statement.prepared, 2 * (int)writer->def->count + 2, cells);
    writer_bind_written(writer, statement.prepared, 2 * (int)writer->def->count + 3, others);
    if (!user_sql_step(writer->sql, &statement, err)) {
        return false;
    }
    if (sqlite3_changes64(writer->sql->ledger->db) > 0) {
        writer_note_written(writer, others != NULL ? others : cells);
    }
    return true;
}

bool sqlite_table_write_rows(struct sqlite_tables *tables, const struct target *target,
                             const struct cell *cells, struct err *err)
{
    const struct table_def *def = target->def;
    const struct sqlite_writer writer = writer_begin(tables, target, &(struct row){0}, false);
    struct user_statement statement = {.prepared = writer_statement(&writer, TABLE_WRITE_ROWS, err),
                                       .changes_tables = true};

    for (int row = 0, at = 0; statement.prepared != NULL && row < TABLE_ROWS_AT_ONCE; row++) {
        for (size_t i = 0; i < def->count; i++, at++) {
            bind_cell(statement.prepared, at + 1, def, &def->columns[i], &cells[at]);
        }
    }
    return statement.prepared != NULL && user_sql_step(writer.sql, &statement, err);
}

/* `sizes`: TABLE_EXISTS, at a row. */
static bool value_has_toast_size(sqlite3_stmt *sizes, int column, int count)
{
    const int64_t size = sqlite3_column_int64(sizes, column);
    int64_t width = 0;

    for (int i = 0; size >= ROW_LARGE_BYTES && i < count; i++) {
        const int64_t other = sqlite3_column_int64(sizes, i);

        width += other < size ? other : size;
    }
    return width >= ROW_TOASTED_BYTES;
}

/* Looks up the old row, and refuses `row` if a null for unchanged TOAST would erase a value.
 * TABLE_EXISTS has each value's size, and then whether the version guard lets `row` pass. */
static bool writer_find_row(const struct sqlite_writer *writer, struct row *row, bool *is_there_out,
                            struct err *err)
{
    const int count = (int)writer->def->count;
    sqlite3_stmt *statement = writer_statement(writer, TABLE_EXISTS, err);
    int code;

    if (statement == NULL) {
        return false;
    }
    writer_bind(writer, statement, row->cells, NULL);
    code = sqlite3_step(statement);
    *is_there_out = code == SQLITE_ROW;
    for (int i = 0; code == SQLITE_ROW && i < count; i++) {
        if (row->cells[i].may_be_unchanged_toast && sqlite3_column_int(statement, count) != 0 &&
            value_has_toast_size(statement, i, count)) {
            row_refuse_erasing(row, writer->def->columns[i].name);
        }
    }
    if (code != SQLITE_ROW && code != SQLITE_DONE) {
        user_sql_step_fail(writer->sql, &(struct user_statement){0}, code, err);
    }
    sqlite3_reset(statement);
    return code == SQLITE_ROW || code == SQLITE_DONE;
}

bool sqlite_table_has_row(struct sqlite_tables *tables, const struct target *target,
                          const struct table_key *key, struct cell *cells, bool is_one_partition,
                          bool *has_out, struct err *err)
{
    struct row row = {.key = key, .cells = cells};
    const struct sqlite_writer writer = writer_begin(tables, target, &row, is_one_partition);

    return writer_find_row(&writer, &row, has_out, err);
}

static bool row_may_have_unchanged_toast(const struct row *row, const struct table_def *def)
{
    for (size_t i = 0; row->key != NULL && i < def->count; i++) {
        if (row->cells[i].may_be_unchanged_toast) {
            return true;
        }
    }
    return false;
}

static bool error_is_of_values(const struct err *err)
{
    return err->kind == ERR_CONTENT &&
           (err->cause == SQLITE_CONSTRAINT_CHECK || err->cause == SQLITE_CONSTRAINT_NOTNULL);
}

bool sqlite_tables_collect_refused(struct sqlite_tables *tables, const struct err *why,
                                   struct buffer *refused)
{
    /* A trigger's statement may break a constraint because of earlier rows. */
    static const char HAS_TRIGGER_SQL[] =
        "SELECT EXISTS (SELECT 1 FROM (SELECT * FROM sqlite_schema UNION ALL SELECT * FROM "
        "sqlite_temp_schema) WHERE type = 'trigger' AND tbl_name = ?1 COLLATE NOCASE)";
    const struct targets *targets = tables->targets;
    bool can = refused != NULL && error_is_of_values(why) && targets->config->table.route == NULL;
    bool has_trigger = false;
    struct err ignored; /* the next run meets it again */

    for (size_t i = 0; can && i < targets->count; i++) {
        can = ledger_ask_if(tables->sql->ledger, &has_trigger, &ignored, HAS_TRIGGER_SQL,
                            targets->items[i]->name) &&
              !has_trigger;
    }
    tables->refused = can ? refused : NULL;
    return can;
}

/* The write of a whole row has failed. True: it is collected, and the run continues. */
static bool writer_collect(const struct sqlite_writer *writer, const struct err *err)
{
    const struct user_sql *sql = writer->sql;
    struct batch_aside aside;

    if (writer->refused == NULL || !error_is_of_values(err) ||
        sqlite3_get_autocommit(sql->ledger->db) != 0) {
        return false;
    }
    aside = (struct batch_aside){.record = (size_t)(sql->last - sql->run->records->items),
                                 .reason = mem_text(err->text)};
    buffer_put(writer->refused, &aside, sizeof(aside));
    return true;
}

/* An upsert checks NOT NULL before it finds the old row. So a write that leaves some columns
 * unchanged looks the row up first, and uses UPDATE if it exists. */
static bool writer_write(const struct sqlite_writer *writer, struct row *row, struct err *err)
{
    const struct table_def *def = writer->def;
    const struct column *unavailable = NULL;
    bool is_partial = false;
    bool is_there = false;
    bool expects_row =
        row->may_have_new_key && warning_is_due(WARN_UPDATE_WITHOUT_ROW, def->subject);
    bool needs_lookup;

    for (size_t i = 0; row->key != NULL && i < def->count; i++) {
        enum cell_kind kind = row->cells[i].kind;

        is_partial |= cell_keeps_old_value(&row->cells[i]) ||
                      (kind == CELL_ABSENT && def->columns[i].generation != GENERATED_STORED);
        if (kind == CELL_UNAVAILABLE && def->columns[i].source != FROM_DELETED) {
            unavailable = &def->columns[i];
        }
    }
    needs_lookup = is_partial || expects_row || row_may_have_unchanged_toast(row, def);
    if (needs_lookup && !writer_find_row(writer, row, &is_there, err)) {
        return false;
    }
    if (row->fault[0] != '\0') {
        return true;
    }
    if (unavailable != NULL && !is_there) {
        if (!row->delete_follows) {
            row_refuse(row, unavailable->name, ROW_NO_OLD_VALUE);
        }
        return true;
    }
    if (is_partial && is_there && writer->settings->upsert == TABLE_UPSERT_IGNORE) {
        return true;
    }
    if (expects_row && !is_there) {
        row_warn_of_no_row(writer->def);
    }
    return writer_run(writer, is_partial && is_there ? TABLE_UPDATE : TABLE_WRITE, row->cells, NULL,
                      err) ||
           (row->op == ROW_WRITE && !is_partial && writer_collect(writer, err));
}

static bool writer_delete(const struct sqlite_writer *writer, struct row *row,
                          const struct cell *cells, struct err *err)
{
    if (!writer_run(writer, TABLE_DELETE, cells, NULL, err)) {
        return false;
    }
    if (row->key == NULL && sqlite3_changes64(writer->sql->ledger->db) == 0) {
        row_refuse(row, "before", ROW_NO_EQUAL);
    }
    return true;
}

bool sqlite_tables_begin_run(struct sqlite_tables *tables, struct batch_run *run, struct err *err)
{
    bool ok = sqlite_sort_begin(tables, run, err);

    user_sql_enter_run(tables->sql, run);
    return ok;
}

void sqlite_tables_end_run(struct sqlite_tables *tables)
{
    sqlite_sort_deinit(&tables->sort);
    tdestroy(tables->written, free);
    tables->written = NULL;
    user_sql_leave_run(tables->sql);
}

bool sqlite_table_write(struct sqlite_tables *tables, const struct target *target,
                        struct input_record *input, struct row *row, bool is_one_partition,
                        struct err *err)
{
    struct sqlite_writer writer = writer_begin(tables, target, row, is_one_partition);

    tables->sql->last = input; /* if a trigger fails, this record is the cause */
    switch (row->op) {
    case ROW_SKIP:
        break;
    case ROW_WRITE:
        return writer_write(&writer, row, err);
    case ROW_DELETE:
        return (!row_may_have_unchanged_toast(row, target->def) ||
                writer_find_row(&writer, row, &(bool){false}, err)) &&
               (row->fault[0] != '\0' || writer_delete(&writer, row, row->cells, err));
    case ROW_TRUNCATE:
        return writer_run(&writer, TABLE_TRUNCATE, row->cells, NULL, err);
    case ROW_MOVE:
        return (writer.settings->deletes != TABLE_DELETES_IGNORE ||
                writer_run(&writer, TABLE_FREE_KEY, row->cells, row->others, err)) &&
               writer_run(&writer, TABLE_MOVE, row->cells, row->others, err) &&
               writer_delete(&writer, row, row->cells, err);
    case ROW_REPLACE:
        if (!writer_delete(&writer, row, row->others, err)) {
            return false;
        }
        return row->fault[0] != '\0' || writer_write(&writer, row, err);
    }
    return true;
}
