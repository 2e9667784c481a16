/* A table of MySQL or MariaDB: the statements that read it, and its values for PostgreSQL.
 *
 *     mysql_table_add_column… → mysql_table_add_key_part… → mysql_table_define
 *
 * The definition gives each column a type of PostgreSQL that holds all its values. So the table is
 * compared like one of PostgreSQL (comparison.h), and nothing is rounded to the copy's type.
 *
 * A row's *position* has a text for each part of a key, and tells where the next piece begins. In
 * all SQL here, the table is called `t`. Functions without I/O; main thread. */
#ifndef MYSQL_TABLE_H
#define MYSQL_TABLE_H

#include "recover/compare/comparison.h"

enum mysql_kind {
    MYSQL_NUMBER,
    MYSQL_TEXT,
    MYSQL_CHAR,
    MYSQL_ENUM,
    MYSQL_UUID,
    MYSQL_BYTES,
    MYSQL_DATE,
    MYSQL_DATETIME,
    MYSQL_TIME,
    MYSQL_UNKNOWN, /* From here on, a key can't be paged by them. */
    MYSQL_SET,
    MYSQL_JSON,
    MYSQL_FLOAT,
    MYSQL_BITS,
    MYSQL_GEOMETRY,
};

struct mysql_column {
    char *name, *sql_name;
    char *type;    /* PostgreSQL's */
    char *charset; /* "" = it has none */
    enum mysql_kind kind;
    int size;               /* the count of its bits, or of an enum's labels */
    char *required_default; /* as SHOW COLUMNS has it; "" = none; NULL = the column may be null */
    char **labels;          /* NULL, or by their numbers: those of mysql_select_note_label */
};

enum { MYSQL_KEY_PARTS_MAX = 32 };

/* A unique index. */
struct mysql_key {
    char *name;
    size_t columns[MYSQL_KEY_PARTS_MAX];
    bool is_descending[MYSQL_KEY_PARTS_MAX];
    size_t count;
    bool can_page;
};

/* Zero at first. The texts are owned. */
struct mysql_table {
    struct mysql_column *columns;
    size_t count;
    struct mysql_key *keys;
    size_t key_count;
};

void mysql_table_deinit(struct mysql_table *table);

/* `type`: as SHOW COLUMNS has it. `required_default`: as in struct mysql_column. */
void mysql_table_add_column(struct mysql_table *table, const char *name, const char *type,
                            const char *collation, const char *required_default);

/* Key by key. `order`: 'A' or 'D' if the index is sorted by the column's whole value. */
void mysql_table_add_key_part(struct mysql_table *table, const char *key_name, const char *column,
                              char order);

/* Drops the keys that can't be paged. The others, and the columns, have the same indexes in the
 * definition. The caller frees it. */
struct table_def *mysql_table_define(struct mysql_table *table, const char *sql_name);

/* Sets `fingerprint`, `is_table` and `cascades` from the answer to SHOW CREATE TABLE. */
void mysql_table_read_statement(const char *statement, struct relation *relation);

/* ---- mysql_select.c; `comparison` is made from the table's definition ---- */

/* Of the compared column at that index. */
const struct mysql_column *mysql_select_column(const struct mysql_table *table,
                                               const struct comparison *comparison, size_t index);

/* The key by which the table is read; NULL = there is none. */
const struct mysql_key *mysql_select_key(const struct mysql_table *table,
                                         const struct comparison *comparison);

/* A statement for the compared columns and then the position, in the key's order. `where` may be
 * "". The caller frees it. */
char *mysql_select(const struct mysql_table *table, const struct comparison *comparison,
                   const char *where, int limit);

/* False: no literal is sure to find this part of a position again. `text` may be NULL. */
bool mysql_select_can_find(const struct mysql_column *column, const char *text, size_t size);

/* Of a text whose copy is a uuid. False: mysql_select_at wouldn't find it. That tries a UUID with
 * and without its hyphens, in small letters and in capitals. */
bool mysql_select_can_spell(const struct mysql_column *column, const char *text);

/* Lets mysql_select_at ask for an enum's label by its number: in enum('a', 'A'), the index takes
 * 'A' for the first. False: the label has had another number, too. */
bool mysql_select_note_label(struct mysql_column *column, const char *label, int64_t number);

/* Adds the condition for the rows behind the position. */
void mysql_select_after(const struct mysql_table *table, const struct mysql_key *key,
                        const char *const *position, struct buffer *where);

/* Adds an alternative for a candidate's key (side_scan.h). It may also find a row with another key,
 * as `ann` finds `Ann`. */
void mysql_select_at(const struct mysql_table *table, const struct comparison *comparison,
                     const char *candidate, struct buffer *where);

/* Adds a text as a literal. */
void mysql_select_quote(const char *text, struct buffer *sql);

/* ---- mysql_value.c ---- */

/* Counts of values that PostgreSQL can't hold, and that are compared as the copy gets them. */
struct known_losses {
    int64_t zero_dates, nul_values;
};

/* A value with U+0000 that the job can't store travels as this text, and a hash. */
#define MYSQL_NUL_STAND_IN "U+0000 in "

/* A column's values, as an array in PostgreSQL's binary form. */
struct mysql_values {
    const struct mysql_column *column;
    bool replaces_nul;     /* output.table.nul = replace */
    bool replaces_escapes; /* … also where JSON spells it \u0000, for a jsonb */
    struct buffer *array;
    struct known_losses *losses;
};

/* The type of the array's items: "text" or "bytea". */
const char *mysql_values_type(const struct mysql_column *column);

void mysql_values_begin(const struct mysql_values *values, int count);

/* `value` has a zero byte behind it; NULL = null. */
void mysql_values_add(const struct mysql_values *values, const char *value, size_t size);

/* The column has dates, and the year, the month or the day is zero. */
bool mysql_value_is_zero_date(const struct mysql_column *column, const char *value, size_t size);

#endif
