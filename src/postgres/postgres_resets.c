/* A row erases an old value if its field is missing, or has a null that stands for unchanged TOAST.
 * The log warns of that once for each column. Only the table knows whether there was a value, so it
 * is asked before the rows are written. That an update has found no row needs no question: its
 * statement tells. */
#include "postgres/postgres_writer.h"

#include "base/log.h"
#include "table/def/warning.h"
#include "table/row/row.h"

enum { RESET_CHECKS_MAX = 100 }; /* only so many rows are checked for missing fields */

/* Some field is missing in the line, and the log hasn't warned of its column. */
static bool writer_may_reset(struct postgres_writer *writer, struct bytes line)
{
    (void)rows_take_value(&line);
    for (size_t i = 0; i < writer->width; i++) {
        const struct column *column = writer->maps[i].column;
        struct bytes value = rows_take_value(&line);

        if (rows_take_flag(&value) == ROWS_MISSING && column != NULL &&
            warning_is_due(WARN_MISSING_FIELD, column->subject)) {
            return true;
        }
    }
    return false;
}

static bool value_is_null(struct bytes value)
{
    enum rows_flag flag = rows_take_flag(&value);

    return value.size < 0 && (flag == ROWS_NO_FLAG || flag == ROWS_MAYBE_TOAST);
}

/* True: a null of the row may be unchanged TOAST, and erase a value of the table. Warns if the
 * batch itself brings the value that it erases. */
static bool writer_check_toast(struct postgres_writer *writer, const struct round_row *planned)
{
    struct bytes line = writer->lines[planned->row];
    struct bytes earlier = planned->earlier != NULL ? writer->lines[planned->earlier->row] : line;
    bool may_be_unchanged_toast = false;

    (void)rows_take_value(&line);
    (void)rows_take_value(&earlier);
    for (size_t i = 0; i < writer->width; i++) {
        struct bytes value = rows_take_value(&line);
        struct bytes old = rows_take_value(&earlier);

        if (rows_take_flag(&value) != ROWS_MAYBE_TOAST || writer->maps[i].column == NULL) {
            continue;
        }
        may_be_unchanged_toast |= planned->earlier == NULL || !value_is_null(old);
        if (old.size >= ROW_LARGE_BYTES) {
            row_warn_of_null(writer->def, writer->maps[i].column);
        }
    }
    return may_be_unchanged_toast;
}

bool postgres_resets_collect(struct postgres_writer *writer, size_t from, size_t until)
{
    assert(from <= until && until <= writer->count);
    if (!writer->may_be_unchanged_toast && !writer->has_flags) {
        return false;
    }
    if (writer->may_be_unchanged_toast && from == 0) { /* for each row's `earlier` */
        free(rounds_plan(writer->rows, writer->count, ORDER_FREE));
    }
    writer->arrays.purpose = ARRAYS_FOR_OLD_VALUES;
    for (size_t i = from; i < until; i++) {
        struct bytes line = writer->lines[writer->rows[i].row];

        if ((writer->may_be_unchanged_toast && writer_check_toast(writer, &writer->rows[i])) ||
            (writer->has_flags && i < RESET_CHECKS_MAX && writer_may_reset(writer, line))) {
            postgres_writer_add_to_arrays(writer, line, false);
        }
    }
    writer->arrays.purpose = ARRAYS_FOR_WRITING;
    return writer->arrays.rows > 0;
}

bool postgres_resets_expects_row(const struct postgres_writer *writer,
                                 const struct round_row *planned)
{
    if (!writer->has_updates || planned->round == ROUND_LEFT_OUT) {
        return false;
    }
    while (planned->earlier != NULL && planned->earlier->round == ROUND_LEFT_OUT) {
        planned = planned->earlier;
    }
    return rows_is_update(writer->from->rows, writer->lines[planned->row]);
}

/* Few values look like a placeholder, and only those are parsed. */
static bool value_is_placeholder(struct bytes staged)
{
    static const char *const BEGINNINGS[] = {"__deb", "X19kZ", "b68a3", "95"};
    struct buffer text = {0};
    bool is_so = false;
    const char *at;

    if (staged.size < (int64_t)strlen(CELL_PLACEHOLDER)) {
        return false;
    }
    at = staged.at + strspn(staged.at, "[{\"\\"); /* stops at the tab or newline */
    for (size_t i = 0; i < sizeof(BEGINNINGS) / sizeof(BEGINNINGS[0]); i++) {
        is_so |= strncmp(at, BEGINNINGS[i], strlen(BEGINNINGS[i])) == 0;
    }
    if (is_so) {
        rows_unescape(&text, staged);
        buffer_put(&text, "", 1);
        is_so = cell_is_placeholder((struct bytes){.at = text.at, .size = (int64_t)text.size - 1});
        buffer_deinit(&text);
    }
    return is_so;
}

/* A new row isn't refused for a placeholder: in a history table, each row has a new key. */
char postgres_resets_flag_of_sql(const struct postgres_writer *writer, const struct column_map *map,
                                 struct bytes *value)
{
    if (value->size < 0 && writer->nulls_are_defaults && map->column->default_expr != NULL) {
        return FLAG_DEFAULT;
    }
    if (!writer_has_key(writer) || !value_is_placeholder(*value)) {
        return FLAG_VALUE;
    }
    if (map->column->kind == COLUMN_JSON && value->at[0] == '_') { /* its cast would fail */
        value->size = -1;
        return FLAG_UNAVAILABLE;
    }
    return FLAG_PLACEHOLDER;
}

void postgres_resets_warn_of_default(const struct table_def *def, struct column *column)
{
    warning_say(
        WARN_SQL_NULL_AS_DEFAULT, column->subject,
        "%s: a NULL became the default of the column %s, since the statement has " ROWS_DELETES
        ". To keep NULLs, the column must allow them, and have no default",
        def->name, column->name);
}

static void warn_of_new_placeholder(const struct postgres_rows *table, size_t at)
{
    const char *name = table->rows->columns[at];
    struct column *column = table_def_column(table->def, name, strlen(name), at);

    warning_say(WARN_SQL_PLACEHOLDER, column->subject,
                "%s: the column %s gets Debezium's placeholder for a large value, as no row has "
                "that key yet. For the value itself, set " CELL_WHOLE_ROWS " in the source",
                table->def->name, name);
}

void postgres_resets_warn(const struct postgres *postgres, const struct postgres_rows *table)
{
    if (postgres_text(postgres, 0, 0)[0] == '\0') {
        row_warn_of_no_row(table->def);
        return;
    }
    for (int row = 0; row < postgres_row_count(postgres); row++) {
        const char *flags = postgres_text(postgres, row, 0);
        const char *old;

        if (flags[0] == '+') {
            row_warn_of_spared(table->def, flags + 1);
            continue;
        }
        if (flags[0] == '-') {
            warn_of_new_placeholder(table, strtoul(flags + 1, NULL, 10) - 1);
            continue;
        }
        old = postgres_text(postgres, row, 1);
        for (size_t i = 0; flags[i] != '\0'; i++) {
            const char *name = table->rows->columns[i];

            if (flags[i] == FLAG_MISSING && old[i] != '0') {
                row_warn_of_reset(table->def, table_def_column(table->def, name, strlen(name), i));
            } else if (flags[i] == FLAG_MAYBE_TOAST && old[i] == '2') {
                row_warn_of_null(table->def, table_def_column(table->def, name, strlen(name), i));
            }
        }
    }
}
