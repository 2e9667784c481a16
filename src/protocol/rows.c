#include "protocol/rows.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/strbuf.h"
#include "formats/json_writer.h"

#include <inttypes.h>
#include <math.h>
#include <stdlib.h>

/* Each letter that a line can't have as it is, and what stands for it behind a backslash. */
static const char SPECIAL[] = "\\\t\n\r";
static const char ESCAPED[] = "\\tnr";

#define PUT(writer, literal) buffer_put(writer, literal, sizeof(literal) - 1)

void rows_deinit(struct rows *rows)
{
    for (size_t i = 0; i < rows->table_count; i++) {
        struct rows_table *table = &rows->tables[i];

        for (size_t c = 0; c < table->column_count; c++) {
            free(table->columns[c]);
        }
        free(table->columns);
        free(table->name);
        free(table->roles);
        buffer_deinit(&table->lines);
    }
    free(rows->tables);
    buffer_deinit(&rows->blob);
    *rows = (struct rows){0};
}

struct rows_table *rows_add_table(struct rows *rows, char *name)
{
    rows->tables = mem_grow(rows->tables, rows->table_count + 1, sizeof(*rows->tables));
    rows->tables[rows->table_count] = (struct rows_table){.name = name};
    return &rows->tables[rows->table_count++];
}

void rows_add_column(struct rows_table *table, char *name)
{
    table->columns = mem_grow(table->columns, table->column_count + 1, sizeof(*table->columns));
    table->columns[table->column_count++] = name;
}

void rows_begin(struct rows *rows, const struct rows *shape)
{
    assert(rows->table_count == 0);
    for (size_t i = 0; i < shape->table_count; i++) {
        struct rows_table *table = rows_add_table(rows, mem_text(shape->tables[i].name));

        for (size_t c = 0; c < shape->tables[i].column_count; c++) {
            rows_add_column(table, mem_text(shape->tables[i].columns[c]));
        }
    }
}

bool rows_have_op_column(const struct rows_table *table)
{
    return table->roles != NULL ||
           strcmp(table->columns[table->column_count - 1], ROWS_DELETES) == 0;
}

size_t rows_count(const struct rows *rows)
{
    size_t count = 0;

    for (size_t i = 0; i < rows->table_count; i++) {
        count += rows->tables[i].count;
    }
    return count;
}

size_t rows_size(const struct rows *rows)
{
    size_t size = 0;

    for (size_t i = 0; i < rows->table_count; i++) {
        size += rows->tables[i].lines.size;
    }
    return size;
}

/* ---- escapes ---- */

/* 0: no byte of the eight is a backslash, or a control letter up to '\r'. Subtracting from a
 * smaller byte sets its highest bit. */
static uint64_t rows_mark_specials(uint64_t word)
{
    const uint64_t each = UINT64_MAX / 255;
    uint64_t apart = word ^ (each * '\\');

    return ((word - each * ('\r' + 1)) | (apart - each)) & ~word & (each * 0x80);
}

/* Copies a text that needs no escape, as most do. False: it may need one. The last word overlaps
 * the one before it, and so do the halves of a short text. */
static bool rows_copy_plain(char *to, const char *text, size_t size)
{
    enum { WORD = sizeof(uint64_t), HALF = WORD / 2 };
    uint64_t word;
    uint64_t marks = 0;
    uint32_t first;
    uint32_t last;

    if (size < HALF) {
        return false;
    }
    if (size < WORD) {
        memcpy(to, memcpy(&first, text, HALF), HALF);
        memcpy(to + size - HALF, memcpy(&last, text + size - HALF, HALF), HALF);
        return rows_mark_specials((uint64_t)first << 32 | last) == 0;
    }
    for (size_t i = 0; i + WORD < size; i += WORD) {
        memcpy(to + i, memcpy(&word, text + i, WORD), WORD);
        marks |= rows_mark_specials(word);
    }
    memcpy(to + size - WORD, memcpy(&word, text + size - WORD, WORD), WORD);
    return (marks | rows_mark_specials(word)) == 0;
}

/* A zero byte becomes \000: PostgreSQL then refuses the row in its own words. */
static OUT_OF_LINE void rows_escape_each(struct buffer *out, const char *text, size_t size)
{
    size_t plain = 0; /* where the bytes begin that aren't put yet */

    for (size_t i = 0; i < size; i++) {
        const char *special;

        if (((unsigned char)text[i] > '\r' && text[i] != '\\') ||
            (special = strchr(SPECIAL, text[i])) == NULL) {
            continue;
        }
        buffer_put(out, text + plain, i - plain);
        plain = i + 1;
        if (text[i] == '\0') {
            PUT(out, "\\000");
        } else {
            PUT(out, "\\");
            buffer_put(out, &ESCAPED[special - SPECIAL], 1);
        }
    }
    if (plain < size) {
        buffer_put(out, text + plain, size - plain);
    }
}

void rows_escape(struct buffer *out, const char *text, size_t size)
{
    if (rows_copy_plain(buffer_room(out, size), text, size)) {
        out->size += size;
    } else {
        rows_escape_each(out, text, size);
    }
}

void rows_escape_blob(struct buffer *out, struct bytes blob)
{
    static const char DIGITS[] = "0123456789abcdef";

    PUT(out, "\\\\x");
    for (int64_t i = 0; i < blob.size; i++) {
        unsigned char byte = (unsigned char)blob.at[i];

        buffer_put(out, (char[]){DIGITS[byte >> 4], DIGITS[byte & 15]}, 2);
    }
}

void rows_unescape(struct buffer *out, struct bytes value)
{
    for (int64_t i = 0; i < value.size; i++) {
        char letter = value.at[i];

        if (letter == '\\' && i + 1 < value.size) {
            const char *escaped = strchr(ESCAPED, value.at[++i]);

            letter = (char)(escaped != NULL ? SPECIAL[escaped - ESCAPED] : '\0');
            i += escaped != NULL ? 0 : 2;
        }
        buffer_put(out, &letter, 1);
    }
}

/* ---- a row is made ---- */

void rows_open(struct rows_table *table, const struct rows_origin *origin)
{
    json_put_int(&table->lines, origin->input);
    PUT(&table->lines, " ");
    json_put_int(&table->lines, origin->partition);
    PUT(&table->lines, " ");
    json_put_int(&table->lines, origin->offset);
}

void rows_put_null(struct rows_table *table)
{
    PUT(&table->lines, "\t\\N");
}

bool rows_looks_like_number(struct bytes text)
{
    int64_t first = text.size > 1 && text.at[0] == '-' ? 1 : 0;
    bool has_point = false;

    for (int64_t i = first; i < text.size; i++) {
        if (text.at[i] == '.' && i > first && !has_point) {
            has_point = true;
        } else if (text.at[i] < '0' || text.at[i] > '9') {
            return false;
        }
    }
    return text.size > 0;
}

void rows_put_text(struct rows_table *table, struct bytes text)
{
    if (rows_looks_like_number(text)) {
        rows_put_flag(table, ROWS_TEXT);
    } else {
        PUT(&table->lines, "\t");
    }
    rows_escape(&table->lines, text.at, (size_t)text.size);
}

void rows_put_number(struct rows_table *table, struct bytes digits)
{
    PUT(&table->lines, "\t");
    buffer_put(&table->lines, digits.at, (size_t)digits.size);
}

void rows_put_flag(struct rows_table *table, enum rows_flag flag)
{
    table->are_plain &= flag == ROWS_TEXT;
    buffer_put(&table->lines, (char[]){'\t', '\\', (char)flag}, 3);
}

void rows_put_integer(struct rows_table *table, int64_t number)
{
    PUT(&table->lines, "\t");
    json_put_int(&table->lines, number);
}

void rows_put_real(struct rows_table *table, double number)
{
    PUT(&table->lines, "\t");
    if (isfinite(number)) {
        json_put_double(&table->lines, number);
    } else if (number > 0) {
        PUT(&table->lines, "Infinity");
    } else {
        PUT(&table->lines, "-Infinity"); /* SQLite has no NaN */
    }
}

void rows_put_blob(struct rows_table *table, struct bytes blob)
{
    PUT(&table->lines, "\t");
    rows_escape_blob(&table->lines, blob);
}

void rows_put_op(struct rows_table *table, enum rows_op op, const struct rows_table *others)
{
    table->are_plain &= op == ROWS_WRITE;
    PUT(&table->lines, "\t");
    if (others != NULL) {
        rows_escape(&table->lines, others->lines.at, others->lines.size);
    }
    buffer_put(&table->lines, (char[]){(char)op}, 1);
}

void rows_put_update(struct rows_table *table)
{
    buffer_put(&table->lines, (char[]){'\t', ROWS_UPDATE, ROWS_WRITE}, 3);
}

void rows_close(struct rows_table *table)
{
    PUT(&table->lines, "\n");
    table->count++;
}

/* ---- rows are read ---- */

/* What stands before the next `end`, or all that is left. */
static struct bytes rows_take_until(struct bytes *rest, char end)
{
    const char *found = rest->size > 0 ? memchr(rest->at, end, (size_t)rest->size) : NULL;
    struct bytes taken = {.at = rest->at, .size = found == NULL ? rest->size : found - rest->at};

    rest->at += found == NULL ? 0 : taken.size + 1;
    rest->size = found == NULL ? -1 : rest->size - taken.size - 1;
    return taken;
}

struct bytes rows_take_line(struct bytes *rest)
{
    return rows_take_until(rest, '\n');
}

struct bytes *rows_lines(const struct rows_table *table)
{
    struct bytes *lines = mem_grow(NULL, table->count, sizeof(*lines));
    struct bytes rest = {.at = table->lines.at, .size = (int64_t)table->lines.size};

    for (size_t i = 0; i < table->count; i++) {
        lines[i] = rows_take_line(&rest);
    }
    return lines;
}

struct bytes rows_take_raw(struct bytes *rest)
{
    return rows_take_until(rest, '\t');
}

struct bytes rows_take_value(struct bytes *rest)
{
    struct bytes value = rows_take_raw(rest);

    if (value.size == 2 && value.at[0] == '\\' && value.at[1] == 'N') {
        value.size = -1;
    }
    return value;
}

struct rows_origin rows_origin(struct bytes line)
{
    struct rows_origin origin;
    char *at;

    origin.input = (uint32_t)strtoul(line.at, &at, 10);
    origin.partition = (int32_t)strtol(at, &at, 10);
    origin.offset = strtoll(at, &at, 10);
    return origin;
}

enum rows_op rows_op(const struct rows_table *table, struct bytes line)
{
    return rows_have_op_column(table) ? (enum rows_op)line.at[line.size - 1] : ROWS_WRITE;
}

bool rows_is_update(const struct rows_table *table, struct bytes line)
{
    return table->roles != NULL && rows_op(table, line) == ROWS_WRITE &&
           line.at[line.size - 2] == ROWS_UPDATE;
}

void rows_others(struct bytes line, struct buffer *out)
{
    const char *begin = (const char *)memrchr(line.at, '\t', (size_t)line.size) + 1;

    rows_unescape(out, (struct bytes){.at = begin, .size = line.at + line.size - 1 - begin});
}

char *rows_json(const struct rows_table *table, struct bytes line, const char *input)
{
    size_t count = table->column_count - (rows_have_op_column(table) ? 1 : 0);
    enum rows_op op = rows_op(table, line);
    const char *verb = op == ROWS_WRITE || op == ROWS_REPLACE ? ",\"is\":{" : ",\"was\":{";
    char *name = mem_print("db.%s", table->name);
    struct buffer out = {0};
    struct buffer text = {0};

    PUT(&out, "{\"table\":");
    json_put_string(&out, name, strlen(name));
    if (input != NULL) {
        PUT(&out, ",\"input\":");
        json_put_string(&out, input, strlen(input));
    }
    buffer_put(&out, verb, strlen(verb));
    (void)rows_take_value(&line);
    for (size_t c = 0; c < count; c++) {
        struct bytes value = rows_take_value(&line);

        (void)rows_take_flag(&value);
        buffer_put(&out, ",", c > 0 ? 1 : 0);
        json_put_string(&out, table->columns[c], strlen(table->columns[c]));
        PUT(&out, ":");
        buffer_reset(&text);
        rows_unescape(&text, value);
        if (value.size < 0) {
            PUT(&out, "null");
        } else {
            json_put_string(&out, buffer_room(&text, 0) - text.size, text.size);
        }
    }
    buffer_put(&out, "}}", sizeof("}}")); /* with its zero byte */
    buffer_deinit(&text);
    free(name);
    return out.at;
}

/* ---- in the ledger ---- */

/* No name begins so: a backslash in a name is written twice. */
#define ROLES_FLAG "\\R"

static void rows_pack_roles(struct buffer *out, const struct rows_table *table)
{
    const char *retry = table->spares_marked ? "2" : "1";

    PUT(out, "\t" ROLES_FLAG);
    buffer_put(out, table->is_retry ? retry : "0", 1);
    buffer_put(out, table->is_one_partition ? "1" : "0", 1);
    buffer_put(out, table->roles, strlen(table->roles));
    if (table->conflict != ROWS_UPSERT) {
        const char conflict = (char)table->conflict;

        buffer_put(out, &conflict, 1);
    }
    if (table->mapping_id != 0) {
        strbuf_add(out, " %" PRIu64, table->mapping_id);
    }
}

/* `rest`: behind the flag. */
static bool rows_unpack_roles(struct bytes rest, struct rows_table *table)
{
    struct bytes id = rest;
    int last;

    rest = rows_take_until(&id, ' ');
    for (int64_t i = 0; i < id.size; i++) {
        table->mapping_id = 10 * table->mapping_id + (uint8_t)(id.at[i] - '0');
    }
    last = rest.size > 0 ? (uint8_t)rest.at[rest.size - 1] : 0;
    if (last == ROWS_FIRST_STAYS || last == ROWS_MOVE_REPLACES) {
        table->conflict = (enum rows_conflict)last;
        rest.size--;
    }
    if (table->column_count == 0 || (size_t)rest.size != 2 + table->column_count - 1) {
        return false;
    }
    table->is_retry = rest.at[0] != '0';
    table->spares_marked = rest.at[0] == '2';
    table->is_one_partition = rest.at[1] == '1';
    table->roles = mem_print("%.*s", (int)rest.size - 2, rest.at + 2);
    return strlen(table->roles) == table->column_count - 1;
}

void *rows_pack(const struct rows *rows, size_t *size_out)
{
    struct buffer out = {0};

    (void)buffer_room(&out, rows_size(rows));
    for (size_t i = 0; i < rows->table_count; i++) {
        const struct rows_table *table = &rows->tables[i];

        if (table->count == 0) {
            continue;
        }
        rows_escape(&out, table->name, strlen(table->name));
        for (size_t c = 0; c < table->column_count; c++) {
            PUT(&out, "\t");
            rows_escape(&out, table->columns[c], strlen(table->columns[c]));
        }
        if (table->roles != NULL) {
            rows_pack_roles(&out, table);
        }
        PUT(&out, "\n");
        buffer_put(&out, table->lines.at, table->lines.size);
        PUT(&out, "\n");
    }
    *size_out = out.size;
    return out.at;
}

static char *rows_take_name(struct bytes *rest)
{
    struct buffer name = {0};

    rows_unescape(&name, rows_take_until(rest, '\t'));
    buffer_put(&name, "", 1);
    return name.at;
}

static size_t rows_count_values(struct bytes line)
{
    size_t count = 0;

    for (; line.size >= 0; count++) {
        (void)rows_take_value(&line);
    }
    return count;
}

bool rows_unpack(const void *blob, size_t size, struct rows *rows)
{
    struct bytes rest = {.at = blob, .size = (int64_t)size};

    while (rest.size > 0) {
        struct bytes line = rows_take_line(&rest);
        struct rows_table *table = rows_add_table(rows, rows_take_name(&line));

        while (line.size >= 0 && (line.size < 2 || memcmp(line.at, ROLES_FLAG, 2) != 0)) {
            rows_add_column(table, rows_take_name(&line));
        }
        if (line.size >= 0 &&
            !rows_unpack_roles((struct bytes){.at = line.at + 2, .size = line.size - 2}, table)) {
            return false;
        }
        while (line = rows_take_line(&rest), line.size > 0) {
            if (rows_count_values(line) != 1 + table->column_count) {
                return false;
            }
            buffer_put(&table->lines, line.at, (size_t)line.size);
            rows_close(table);
        }
        if (table->column_count == 0 || rest.size < 0) {
            return false;
        }
    }
    return true;
}

/* ---- what does the database have? ---- */

/* Stamps decide, and not numbers: two copies of a ledger give one number to different batches. */
enum rows_verdict rows_judge(const struct rows_written *found, const struct rows_written *written,
                             const char *staged)
{
    if (found->batch > 0 && strcmp(found->ledger, written->ledger) != 0) {
        return ROWS_OTHER_LEDGER;
    }
    if (strcmp(found->stamp, written->stamp) == 0) {
        return ROWS_LEVEL;
    }
    if (staged[0] != '\0' && strcmp(found->stamp, staged) == 0) {
        return ROWS_THERE;
    }
    return found->batch < written->batch ? ROWS_BEHIND : ROWS_AHEAD;
}
