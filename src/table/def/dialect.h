/* What differs between a table of PostgreSQL and a table of the ledger, which is SQLite's: types,
 * names and statements. A rule or a message that only one of them has stays beside its subject in
 * table/, and asks `is_ledger`. Any thread. */
#ifndef DIALECT_H
#define DIALECT_H

#include "formats/field_type.h"

#include <stddef.h>

struct column;
struct table_def;

/* What a JSON value is. */
enum ddl_class { DDL_TEXT, DDL_NUMBER, DDL_BOOLEAN, DDL_STRUCT, DDL_CLASSES };

/* A column that records need, and their table doesn't have yet (ddl.h). */
struct ddl_column {
    char *name;
    /* From the record's schema, or else guessed from the values. FIELD_ANY: all were null. */
    enum field_kind kind;
    bool is_list; /* an array of `kind` */
    bool is_guessed;
    bool is_mixed; /* a guess that must take other values than strings, too */
    bool is_key;
    bool is_part;               /* a kafka_ column, whose type no field changes */
    bool has_two_types;         /* schemas disagree, so the values decide */
    size_t counts[DDL_CLASSES]; /* of its values, with output.table.rules = append */
    char *older_value;          /* the default that fills the older rows; NULL = none. Owned */
    const char *default_expr;   /* NULL = none */
    /* The source's column has this type of PostGIS or pgvector; NULL = it hasn't. */
    const char *extension_type;
    bool is_extension_list; /* an array of that type */
    char *type;             /* the database's name of that type, if it has the extension; owned */
};

struct dialect {
    /* What does the name of the column's type mean? Sets its `kind`, `is_list` and `size`. */
    void (*read_type)(struct column *column);
    /* Which type does a new column get? The caller frees the name. */
    char *(*type_for)(const struct ddl_column *column);
    /* How does a column get another type? The caller frees the statement; NULL = it can't. */
    char *(*retype)(const struct table_def *def, const struct column *column, const char *type);

    const char *add_column;   /* stands between ALTER TABLE name and the new column */
    const char *table_suffix; /* ends a CREATE TABLE */

    const char *const *reserved_names; /* no column can have one; NULL ends them */
    size_t columns_max;
    const char *column_rules; /* for a message: why a field may get no column */

    size_t name_max;    /* longer names are cut to so many bytes */
    bool ignores_case;  /* in DDL, `Name` and `name` are one column, or one table */
    bool checks_values; /* the database refuses wrong types and NULLs; otherwise table/ does */
    bool is_ledger;
};

/* SQLite changes a type in several statements. What the job writes between them would be lost. */
#define DIALECT_STOP_FIRST "Stop the job before you change the table. "

extern const struct dialect DIALECT_POSTGRES;
extern const struct dialect DIALECT_SQLITE;

/* How many bytes of the name the database keeps. */
size_t dialect_name_size(const struct dialect *dialect, const char *name, size_t size);

/* False: no column can have that name. */
bool dialect_allows_name(const struct dialect *dialect, const char *text);

/* Both names must be cut to dialect_name_size already. */
bool dialect_is_same_name(const struct dialect *dialect, const char *a, const char *b);

#endif
