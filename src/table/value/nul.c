#include "table/value/nul.h"

#define REPLACEMENT "\xef\xbf\xbd"

/* As a line has them: a zero byte, and JSON's escapes for U+0000 and for a backslash. */
#define LINE_NUL            "\\000"
#define LINE_JSON_NUL       "\\\\u0000"
#define LINE_JSON_BACKSLASH "\\\\\\\\"

static bool nul_may_be_in(const char *text, size_t size)
{
    return memmem(text, size, LINE_NUL, strlen(LINE_NUL)) != NULL ||
           memmem(text, size, LINE_JSON_NUL, strlen(LINE_JSON_NUL)) != NULL;
}

/* Moves `rest` behind `text`, if it begins with that. */
static bool value_skip(struct bytes *rest, const char *text)
{
    const int64_t size = (int64_t)strlen(text);

    if (rest->size < size || memcmp(rest->at, text, (size_t)size) != 0) {
        return false;
    }
    *rest = (struct bytes){.at = rest->at + size, .size = rest->size - size};
    return true;
}

/* The type json can hold JSON's escape, and jsonb can't. A line has an array as JSON, too: there
 * the escape would become a zero byte in an item. */
static bool column_refuses_escape(const struct column *column, struct bytes value)
{
    if (column->kind == COLUMN_JSON && !column_type_begins(column, "jsonb")) {
        return false;
    }
    return column->is_list ? value.at[0] == '[' : column->kind == COLUMN_JSON;
}

static void nul_put_value(struct buffer *out, struct bytes value, const struct column *column)
{
    const bool refuses_escape = column_refuses_escape(column, value);

    while (value.size > 0) {
        const int64_t size = value.at[0] == '\\' && value.size > 1 ? 2 : 1;

        if (value_skip(&value, LINE_NUL) || (refuses_escape && value_skip(&value, LINE_JSON_NUL))) {
            buffer_put(out, REPLACEMENT, strlen(REPLACEMENT));
        } else if (value_skip(&value, LINE_JSON_BACKSLASH)) {
            buffer_put(out, LINE_JSON_BACKSLASH, strlen(LINE_JSON_BACKSLASH));
        } else {
            buffer_put(out, value.at, (size_t)size);
            value = (struct bytes){.at = value.at + size, .size = value.size - size};
        }
    }
}

struct column *nul_find_column(const struct rows_table *rows, const struct table_def *def,
                               size_t index)
{
    const char *name = rows->columns[index];
    struct column *column = table_def_column(def, name, strlen(name), index);

    if (column == NULL || column->kind == COLUMN_BYTES || column->source == FROM_KEY ||
        rows->roles[index] == ROWS_KEY || table_def_key_has(def, table_def_primary(def), column)) {
        return NULL;
    }
    return column;
}

/* Takes the origin and the values from the line, and leaves its op. */
static void nul_put_values(struct buffer *out, struct bytes *line, const struct rows_table *rows,
                           const struct table_def *def)
{
    const struct bytes origin = rows_take_raw(line);

    buffer_put(out, origin.at, (size_t)origin.size);
    for (size_t i = 0; i + 1 < rows->column_count; i++) {
        const struct bytes value = rows_take_raw(line);
        struct column *column =
            nul_may_be_in(value.at, (size_t)value.size) ? nul_find_column(rows, def, i) : NULL;

        buffer_put(out, "\t", 1);
        if (column != NULL) {
            nul_put_value(out, value, column);
        } else {
            buffer_put(out, value.at, (size_t)value.size);
        }
    }
}

/* In a table without a key, an update finds its row by the old values. */
static void nul_put_others(struct buffer *out, struct bytes line, const struct rows_table *rows,
                           const struct table_def *def)
{
    struct buffer others = {0};
    struct buffer replaced = {0};

    rows_others(line, &others);
    nul_put_values(&replaced, &(struct bytes){.at = others.at, .size = (int64_t)others.size}, rows,
                   def);
    rows_escape(out, replaced.at, replaced.size);
    buffer_put(out, &(char){ROWS_REPLACE}, 1);
    buffer_deinit(&others);
    buffer_deinit(&replaced);
}

void nul_replace(struct rows_table *rows, struct table_def *def)
{
    struct bytes lines = {.at = rows->lines.at, .size = (int64_t)rows->lines.size};
    struct buffer out = {0};

    if (rows->roles == NULL || lines.size == 0 || !nul_may_be_in(lines.at, rows->lines.size)) {
        return;
    }
    while (lines.size > 0) {
        const struct bytes line = rows_take_line(&lines);
        struct bytes rest = line;

        nul_put_values(&out, &rest, rows, def);
        buffer_put(&out, "\t", 1);
        if (rows_op(rows, line) == ROWS_REPLACE) {
            nul_put_others(&out, line, rows, def);
        } else {
            buffer_put(&out, rest.at, (size_t)rest.size);
        }
        buffer_put(&out, "\n", 1);
    }
    buffer_deinit(&rows->lines);
    rows->lines = out;
}
