/* Turns the values of staged lines into what PostgreSQL gets: arrays for a statement, or the text
 * of a COPY. */
#include "postgres/postgres_writer.h"

#include "base/count.h"
#include "table/row/row.h"
#include "table/value/coerce.h"

#include <arpa/inet.h>

enum { TEXT_OID = 25, ARRAY_HEAD_WORDS = 5 };

/* ---- arrays ---- */

void array_begin(struct buffer *array)
{
    array->size = 0;
    buffer_put(array, (uint32_t[ARRAY_HEAD_WORDS]){0}, ARRAY_HEAD_WORDS * sizeof(uint32_t));
}

void array_add(struct buffer *array, struct bytes text)
{
    uint32_t size = htonl((uint32_t)text.size); /* −1 is null there, too */

    buffer_put(array, &size, sizeof(size));
    buffer_put(array, text.at, text.size < 0 ? 0 : (size_t)text.size);
}

/* Dimensions, flags, the items' type, their number, and the first one's index. */
void array_end(struct buffer *array, size_t count)
{
    const uint32_t head[ARRAY_HEAD_WORDS] = {htonl(1), 0, htonl(TEXT_OID), htonl((uint32_t)count),
                                             htonl(1)};

    memcpy(array->at, head, sizeof(head));
}

/* ---- values ---- */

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
    for (size_t i = 0; i < COUNT(BEGINNINGS); i++) {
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

/* The flag of a staged value from SQL, which has none of its own. The value may become null. A new
 * row isn't refused for a placeholder: in a history table, each row has a new key. */
static char writer_flag_of_sql(const struct postgres_writer *writer, const struct column_map *map,
                               struct bytes *value)
{
    if (value->size < 0 && writer->nulls_are_defaults && map->column->default_expr != NULL &&
        (map->column->is_required || !writer->from->is_of_sql)) {
        return FLAG_DEFAULT;
    }
    if (!writer_has_key(writer) || !value_is_placeholder(*value)) {
        return FLAG_VALUE;
    }
    if ((map->column->kind == COLUMN_JSON && value->at[0] == '_') ||
        map->column->kind == COLUMN_DATE) { /* its cast would fail */
        value->size = -1;
        return FLAG_UNAVAILABLE;
    }
    return FLAG_PLACEHOLDER;
}

char postgres_writer_take_flag(const struct postgres_writer *writer, const struct column_map *map,
                               struct bytes *value, bool *is_text_out)
{
    enum rows_flag flag = rows_take_flag(value);

    *is_text_out = flag == ROWS_TEXT;
    switch (flag) {
    case ROWS_DEFAULT:
    case ROWS_MISSING:
        return FLAG_DEFAULT;
    case ROWS_KEPT:
        return map->is_left_alone ? FLAG_DEFAULT : FLAG_KEPT;
    case ROWS_UNAVAILABLE:
        return FLAG_UNAVAILABLE;
    case ROWS_OBSOLETE:
        return FLAG_OBSOLETE;
    case ROWS_MAYBE_TOAST:
        return FLAG_MAYBE_TOAST;
    case ROWS_NO_FLAG:
    case ROWS_TEXT:
        break;
    }
    if (writer->from->rows->roles == NULL && !map->is_key && map->column != NULL) {
        return writer_flag_of_sql(writer, map, value);
    }
    return FLAG_VALUE;
}

struct bytes postgres_writer_take_value(struct postgres_writer *writer,
                                        const struct column_map *map, struct bytes *rest,
                                        char *flag_out)
{
    struct bytes value = rows_take_value(rest);
    bool is_text;

    *flag_out = postgres_writer_take_flag(writer, map, &value, &is_text);
    if (value.size > 0 && memchr(value.at, '\\', (size_t)value.size) != NULL) {
        writer->unescaped.size = 0;
        rows_unescape(&writer->unescaped, value);
        value = (struct bytes){.at = writer->unescaped.at, .size = (int64_t)writer->unescaped.size};
    }
    if (value.size < 0 || map->skips_coercion) {
        return value;
    }
    return coerce_value(writer->def, map->column, value, is_text, &writer->converted);
}

size_t postgres_writer_array_count(const struct postgres_writer *writer)
{
    size_t count = 1;

    for (size_t i = 0; i < writer->width; i++) {
        count += writer->maps[i].column != NULL ? 1 : 0;
    }
    return count;
}

void postgres_writer_add_to_arrays(struct postgres_writer *writer, struct bytes line,
                                   bool is_second)
{
    struct arrays *arrays = &writer->arrays;
    size_t count = postgres_writer_array_count(writer);
    struct buffer *first = arrays->items + (is_second ? count : 0);
    struct buffer *array = first + 1;
    char *flags = buffer_room(&writer->flags, writer->width + 1);
    int64_t flag_count = writer->has_flags ? (int64_t)writer->width : -1;

    assert(!is_second || arrays->rows > 0);
    for (size_t i = 0; (arrays->rows == 0 || is_second) && i < count; i++) {
        array_begin(&first[i]);
    }
    arrays->rows += is_second ? 0 : 1;
    arrays->size += (size_t)line.size + writer->width * sizeof(uint32_t);
    (void)rows_take_value(&line);
    for (size_t i = 0; i < writer->width; i++) {
        struct bytes value = postgres_writer_take_value(writer, &writer->maps[i], &line, &flags[i]);

        if (arrays->has_only_key && !writer->maps[i].is_key && !writer->maps[i].widens_key) {
            value.size = -1;
        }
        if (writer->maps[i].column != NULL) {
            array_add(array++, value);
        } else {
            flags[i] = FLAG_VALUE;
        }
        if (flags[i] == FLAG_MAYBE_TOAST) {
            arrays->may_erase = true;
            flag_count = (int64_t)writer->width;
        }
    }
    if (arrays->adds_update) {
        flags[writer->width] = FLAG_UPDATE;
        flag_count = (int64_t)writer->width + 1;
        arrays->adds_update = false;
    }
    array_add(first, (struct bytes){.at = flags, .size = flag_count});
}

bool postgres_writer_send(struct postgres_writer *writer, enum statement statement, struct err *err)
{
    struct arrays *arrays = &writer->arrays;
    size_t count = postgres_writer_array_count(writer) *
                   (statement == STATEMENT_MOVE || statement == STATEMENT_FREE_KEY ? 2 : 1);

    assert(statement < STATEMENTS);
    if (writer->statements[statement] == NULL) {
        writer->statements[statement] = statement_text(writer, statement);
    }
    for (size_t i = 0; i < count; i++) {
        if (arrays->rows == 0) {
            array_begin(&arrays->items[i]);
        }
        array_end(&arrays->items[i], arrays->rows);
    }
    if (statement != STATEMENT_ERASES) {
        arrays->rows = arrays->size = 0;
        arrays->may_erase = false;
    }
    return postgres_send_with(writer->postgres, writer->statements[statement], POSTGRES_TEXT_ARRAY,
                              arrays->items, count, err);
}

/* True: PostgreSQL gets the staged value as it is. */
static bool column_map_keeps(const struct column_map *map, struct bytes staged)
{
    if (staged.size > 0 && staged.at[0] == '\\') { /* perhaps a flag */
        return false;
    }
    return map->skips_coercion || coerce_keeps(map->column, staged);
}

/* Puts a value, and a tab. `staged`: the value with its flag and its escapes. */
static void writer_put_for_copy(struct postgres_writer *writer, const struct column_map *map,
                                struct bytes staged, struct buffer *text)
{
    char flag;
    struct bytes value = postgres_writer_take_value(writer, map, &staged, &flag);

    if (value.size < 0) {
        buffer_put(text, "\\N", 2);
    } else {
        rows_escape(text, value.at, (size_t)value.size);
    }
    buffer_put(text, "\t", 1);
}

/* A line has the escapes and the tabs of COPY, so most values are copied together. */
void postgres_writer_add_to_copy(struct postgres_writer *writer, struct bytes line,
                                 struct buffer *text)
{
    struct bytes origin = rows_take_raw(&line);
    const char *from = origin.at + origin.size + 1; /* what isn't put yet */
    const char *until = from;

    for (size_t i = 0; i < writer->width; i++) {
        const struct column_map *map = &writer->maps[i];
        struct bytes staged = rows_take_raw(&line);

        until = staged.at + staged.size + 1;
        if (map->column == NULL || !column_map_keeps(map, staged)) {
            buffer_put(text, from, (size_t)(staged.at - from));
            from = until;
            if (map->column != NULL) {
                writer_put_for_copy(writer, map, staged, text);
            }
        }
    }
    buffer_put(text, from, (size_t)(until - from));
    text->at[text->size - 1] = '\n';
}
