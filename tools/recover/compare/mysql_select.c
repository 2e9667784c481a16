/* The statements that read a table of MySQL. Each literal has its column's type. Otherwise
 * MySQL would compare in another order than the index has, and a piece would skip rows. */
#include "recover/compare/mysql_table.h"

#include "base/strbuf.h"

#include <ctype.h>
#include <fnmatch.h>

enum { DATE_SIZE = 10, NUMBER_SIZE_MAX = 68, TIME_HOURS_MAX = 838 };

const struct mysql_column *mysql_select_column(const struct mysql_table *table,
                                               const struct comparison *comparison, size_t index)
{
    return &table->columns[comparison->columns[index].columns[IN_SOURCE] -
                           comparison->facts.defs[IN_SOURCE]->columns];
}

const struct mysql_key *mysql_select_key(const struct mysql_table *table,
                                         const struct comparison *comparison)
{
    return comparison->source_key == NULL
               ? NULL
               : &table->keys[comparison->source_key - comparison->facts.defs[IN_SOURCE]->keys];
}

/* ---- the columns ---- */

static void select_add_value(const struct mysql_column *column, struct buffer *sql)
{
    if (column->kind == MYSQL_BITS) {
        strbuf_add(sql, "lpad(bin(t.%s + 0), %d, '0')", column->sql_name, column->size);
    } else { /* a float's own text has only six digits. The sum also turns -0 into 0 */
        strbuf_add(sql, "t.%s%s", column->sql_name, column->kind == MYSQL_FLOAT ? " + 0e0" : "");
    }
}

/* An enum sorts by its labels' numbers. The position is null for a value that its text doesn't lead
 * back to: an enum's invalid value, or a letter that has two codes in its character set. */
static void select_add_position(const struct mysql_column *column, struct buffer *sql)
{
    const char *name = column->sql_name;

    if (column->kind == MYSQL_ENUM) {
        strbuf_add(sql, ", nullif(t.%s + 0, 0)", name);
    } else if (column->kind == MYSQL_BYTES) {
        strbuf_add(sql, ", concat('\\\\x', hex(t.%s))", name);
    } else if (column->charset[0] != '\0' && strncmp(column->charset, "utf", 3) != 0 &&
               strcmp(column->charset, "ucs2") != 0) {
        strbuf_add(
            sql, ", if(hex(convert(convert(t.%s USING utf8mb4) USING %s)) = hex(t.%s), t.%s, NULL)",
            name, column->charset, name, name);
    } else {
        strbuf_add(sql, ", t.%s", name);
    }
}

/* Without the index, MySQL would sort by only the first max_sort_length bytes. */
char *mysql_select(const struct mysql_table *table, const struct comparison *comparison,
                   const char *where, int limit)
{
    const struct mysql_key *key = mysql_select_key(table, comparison);
    struct buffer sql = {0};

    for (size_t i = 0; i < comparison->count; i++) {
        strbuf_add(&sql, "%s", i == 0 ? "SELECT " : ", ");
        select_add_value(mysql_select_column(table, comparison, i), &sql);
    }
    for (size_t i = 0; key != NULL && i < key->count; i++) {
        select_add_position(&table->columns[key->columns[i]], &sql);
    }
    strbuf_add(&sql, " FROM %s t", comparison->facts.defs[IN_SOURCE]->name);
    if (key != NULL) {
        char *index = strbuf_quote(key->name, '`');

        strbuf_add(&sql, " FORCE INDEX (%s)%s%s", index, where[0] == '\0' ? "" : " WHERE ", where);
        free(index);
        for (size_t i = 0; i < key->count; i++) {
            strbuf_add(&sql, "%s t.%s%s", i == 0 ? " ORDER BY" : ",",
                       table->columns[key->columns[i]].sql_name,
                       key->is_descending[i] ? " DESC" : "");
        }
    }
    strbuf_add(&sql, " LIMIT %d", limit);
    return strbuf_take(&sql);
}

/* ---- literals ---- */

void mysql_select_quote(const char *text, struct buffer *sql)
{
    strbuf_add(sql, "_utf8mb4 x'");
    for (; *text != '\0'; text++) {
        strbuf_add(sql, "%02x", (unsigned char)*text);
    }
    strbuf_add(sql, "'");
}

static bool text_has_only(const char *text, const char *letters)
{
    return text[strspn(text, letters)] == '\0';
}

/* `text` is a position, or a form from the copy, and so may be anything. What the column can't hold
 * becomes NULL, which finds no row. */
static void select_add_literal(const struct mysql_column *column, const char *text,
                               struct buffer *sql)
{
#define DIGITS   "+([0-9])"
#define FRACTION "?(." DIGITS ")"
#define CLOCK    DIGITS ":[0-9][0-9]:[0-9][0-9]" FRACTION
#define MOMENT   "[0-9][0-9][0-9][0-9]-[0-9][0-9]-[0-9][0-9]?( " CLOCK ")?([+]00)"
#define IS(form) (strlen(text) <= NUMBER_SIZE_MAX && fnmatch(form, text, FNM_EXTMATCH) == 0)
    const enum mysql_kind kind = column->kind;

    if (kind == MYSQL_TEXT || kind == MYSQL_CHAR || kind == MYSQL_ENUM) {
        mysql_select_quote(text, sql); /* MySQL gives it the column's collation, or fails */
    } else if (kind == MYSQL_NUMBER && IS("?(-)" DIGITS FRACTION)) {
        strbuf_add(sql, "%s", text);
    } else if (kind == MYSQL_BYTES && strncmp(text, "\\x", 2) == 0 &&
               text_has_only(text + 2, "0123456789abcdefABCDEF")) {
        strbuf_add(sql, "x'%s'", text + 2);
    } else if (kind == MYSQL_UUID && text_has_only(text, "0123456789abcdef-")) {
        strbuf_add(sql, "cast('%s' AS uuid)", text);
    } else if (kind == MYSQL_DATE && IS(MOMENT)) {
        strbuf_add(sql, "DATE '%.*s'", DATE_SIZE, text);
    } else if (kind == MYSQL_DATETIME && IS(MOMENT)) {
        strbuf_add(sql, "TIMESTAMP '%.*s'", (int)strcspn(text, "+"), text);
    } else if (kind == MYSQL_TIME && IS("?(-)" CLOCK) &&
               strtol(text + strspn(text, "-"), NULL, 10) <= TIME_HOURS_MAX) {
        strbuf_add(sql, "TIME '%s'", text);
    } else {
        strbuf_add(sql, "NULL");
    }
#undef IS
}

/* The index pads a char with blanks, but a NO PAD collation doesn't. So the two disagree on the
 * order of control characters. */
bool mysql_select_can_find(const struct mysql_column *column, const char *text, size_t size)
{
    if (text == NULL || strlen(text) != size) {
        return false;
    }
    for (size_t i = 0; column->kind == MYSQL_CHAR && i < size; i++) {
        if ((unsigned char)text[i] < ' ') {
            return false;
        }
    }
    return !mysql_value_is_zero_date(column, text, size);
}

/* 0 = it isn't known. */
static int column_label_number(const struct mysql_column *column, const char *label)
{
    for (int number = 1; column->labels != NULL && number <= column->size; number++) {
        if (column->labels[number] != NULL && strcmp(column->labels[number], label) == 0) {
            return number;
        }
    }
    return 0;
}

bool mysql_select_note_label(struct mysql_column *column, const char *label, int64_t number)
{
    if (number < 1 || number > column->size) {
        return true; /* the table was altered meanwhile, which the scan's end tells */
    }
    if (column->labels == NULL) {
        column->labels = mem_array((size_t)column->size + 1, sizeof(*column->labels));
    }
    if (column->labels[number] == NULL && column_label_number(column, label) == 0) {
        column->labels[number] = mem_text(label);
    }
    return column->labels[number] != NULL;
}

/* ---- a UUID that is a text or bytes ---- */

enum { UUID_DIGITS = 32, SPELLED_SIZE = 37 };
enum { UUID_HYPHENS = 1, UUID_CAPITALS = 2, UUID_SPELLINGS = 4 };

/* Spells the UUID in `text` in that way. False: it has none, whatever its hyphens and braces. */
static bool uuid_spell(const char *text, int spelling, char out[SPELLED_SIZE])
{
    size_t digits = 0;

    for (; *text != '\0'; text++) {
        if (strchr("-{}", *text) != NULL) {
            continue;
        }
        if (!isxdigit((unsigned char)*text) || digits == UUID_DIGITS) {
            return false;
        }
        if ((spelling & UUID_HYPHENS) != 0 && digits >= 8 && digits <= 20 && digits % 4 == 0) {
            *out++ = '-';
        }
        *out++ = (char)((spelling & UUID_CAPITALS) != 0 ? toupper(*text) : tolower(*text));
        digits++;
    }
    *out = '\0';
    return digits == UUID_DIGITS;
}

bool mysql_select_can_spell(const struct mysql_column *column, const char *text)
{
    char spelled[SPELLED_SIZE];

    if (column->kind == MYSQL_ENUM) { /* it is asked for by its label's number */
        return !uuid_spell(text, UUID_HYPHENS, spelled) || strcmp(spelled, text) == 0;
    }
    for (int spelling = 0; spelling < UUID_SPELLINGS; spelling++) {
        if (!uuid_spell(text, spelling, spelled) || strcmp(spelled, text) == 0) {
            return true;
        }
    }
    return false;
}

/* Adds the test for a key whose form is a UUID. False: it is none. */
static bool select_add_uuid(const struct mysql_column *column, const char *form,
                            struct buffer *where)
{
    char spelled[SPELLED_SIZE];

    if (column->kind == MYSQL_UUID || column->kind == MYSQL_ENUM || !uuid_spell(form, 0, spelled)) {
        return false;
    }
    if (column->kind == MYSQL_BYTES) {
        strbuf_add(where, "= x'%s'", spelled);
        return true;
    }
    for (int spelling = 0; spelling < UUID_SPELLINGS; spelling++) {
        (void)uuid_spell(form, spelling, spelled);
        strbuf_add(where, "%s'%s'", spelling == 0 ? "IN (" : ", ", spelled);
    }
    strbuf_add(where, ")");
    return true;
}

/* ---- conditions ---- */

/* `sign`: '<', '=' or '>'. For an enum, MySQL uses the index only with a list. */
static void select_add_test(const struct mysql_column *column, char sign, const char *position,
                            struct buffer *where)
{
    long number = strtol(position, NULL, 10);

    if (column->kind != MYSQL_ENUM) {
        strbuf_add(where, "t.%s %c ", column->sql_name, sign);
        select_add_literal(column, position, where);
    } else if (sign == '=') {
        strbuf_add(where, "t.%s = %ld", column->sql_name, number);
    } else {
        long until = sign == '>' ? column->size + 1 : number;

        strbuf_add(where, "(false");
        for (long label = sign == '>' ? number + 1 : 0; label < until; label++) {
            strbuf_add(where, " OR t.%s = %ld", column->sql_name, label);
        }
        strbuf_add(where, ")");
    }
}

/* For (a, b) > (1, 2), MySQL would read the index from its beginning. */
void mysql_select_after(const struct mysql_table *table, const struct mysql_key *key,
                        const char *const *position, struct buffer *where)
{
    for (size_t last = 0; last < key->count; last++) {
        strbuf_add(where, "%s", last == 0 ? "" : " OR ");
        for (size_t i = 0; i < last; i++) {
            select_add_test(&table->columns[key->columns[i]], '=', position[i], where);
            strbuf_add(where, " AND ");
        }
        select_add_test(&table->columns[key->columns[last]], key->is_descending[last] ? '<' : '>',
                        position[last], where);
    }
}

/* Reads an item of an array as PostgreSQL writes it. *rest is at the brace or comma before the
 * item, and moves to the one behind it. The caller frees the item. */
static char *array_take_item(const char **rest)
{
    const char *at = *rest + (**rest == '\0' ? 0 : 1);
    char *item = mem_zero(strlen(at) + 1);
    bool is_quoted = false;

    for (size_t size = 0; *at != '\0' && (is_quoted || (*at != ',' && *at != '}')); at++) {
        if (*at == '"') {
            is_quoted = !is_quoted;
        } else {
            at += at[0] == '\\' && at[1] != '\0' ? 1 : 0;
            item[size++] = *at;
        }
    }
    *rest = at;
    return item;
}

void mysql_select_at(const struct mysql_table *table, const struct comparison *comparison,
                     const char *candidate, struct buffer *where)
{
    const char *between = " OR ";

    for (size_t i = 0; i < comparison->key_count; i++) {
        const struct mysql_column *column = mysql_select_column(table, comparison, i);
        char *form = array_take_item(&candidate);
        int number = column_label_number(column, form);

        if (table_key_has(comparison->source_key, (size_t)(column - table->columns))) {
            strbuf_list(where, between, "t.%s ", column->sql_name);
            if (number > 0) {
                strbuf_add(where, "= %d", number);
            } else if (comparison->columns[i].columns[IN_COPY]->kind != COLUMN_UUID ||
                       !select_add_uuid(column, form, where)) {
                strbuf_add(where, "= ");
                select_add_literal(column, form, where);
            }
            between = " AND ";
        }
        free(form);
    }
}
