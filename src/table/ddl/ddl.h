/* Collects the columns that records need and their table doesn't have, and writes the CREATE TABLE
 * or ALTER TABLE for them. output.create.tables and output.create.columns run that statement;
 * without these settings a message shows it. Main thread. */
#ifndef DDL_H
#define DDL_H

#include "config/config.h"
#include "table/change/change.h"
#include "table/row/field_map.h"
#include "table/value/cell.h"

/* Marks a table for sqlite_table_times.c. Before the first column, SQLite keeps it through each
 * ALTER TABLE. Ledgers have this text: never change it. */
#define DDL_PADS_TIMES "/* oncesink: timestamps have six digits */"

/* Zero at first. */
struct ddl {
    struct ddl_column *columns;
    size_t count;
    size_t next_column;   /* fields mostly keep their order, so a search begins here, */
    size_t next_member;   /* … and here in the record's type */
    size_t taken;         /* of the dialect's columns_max, by the table as it is */
    bool has_record;      /* the key was taken from a record already */
    bool is_for_columns;  /* the table exists: ALTER TABLE */
    bool is_appended;     /* output.table.rules = append */
    const char *untyped;  /* a column whose field Debezium sends without its type; NULL = none */
    bool is_of_mysql;     /* a record is from MySQL or MariaDB */
    bool has_guessed_key; /* no setting has asked for the primary key */
};

void ddl_deinit(struct ddl *ddl);

/* Adds a column for the field `name` of the change's row, which has no column in `def`. False: no
 * column can have that name, or the field's type isn't known yet. */
bool ddl_add_field(struct ddl *ddl, const struct table_def *def, const struct change *change,
                   struct yyjson_val *name);

/* After ddl_add_field, for a field that the older rows' records didn't have: gives these rows the
 * constant default of its schema, as its source has done. */
void ddl_fill_older_rows(struct ddl *ddl, const struct table_def *def, const struct change *change,
                         struct yyjson_val *name);

/* Adds the fields and the key of a change whose table is missing. `map` may be NULL. If the
 * record lacks a field of output.table.key.fields, it adds nothing and returns that; else NULL. */
const char *ddl_add_change(struct ddl *ddl, const struct dialect *dialect, struct field_map *map,
                           const struct table_settings *settings, const struct change *change);

/* Call it after ddl_add_change. Adds the kafka_ columns without which the new table would lose the
 * record's key, or mix up the records of one key. `is_shared`: several topics fill the table. */
void ddl_add_origin(struct ddl *ddl, const struct dialect *dialect, const struct field_map *map,
                    const struct table_settings *settings, const struct change *change,
                    bool is_shared);

/* Adds the column of output.table.deletes = mark. `def`: NULL = the table is missing. False: it
 * can't have that column. */
bool ddl_add_deleted(struct ddl *ddl, const struct table_def *def, const struct dialect *dialect,
                     const struct table_settings *settings);

/* Adds a kafka_ column that the table lacks. `def`: NULL = the table is missing. False: it has no
 * room, or another column has the name. */
bool ddl_add_part(struct ddl *ddl, const struct table_def *def, const struct dialect *dialect,
                  enum column_source source);

/* Adds the kafka_ columns of output.table.rules = append that the table lacks. `def`: NULL = the
 * table is missing. False: it has no room for all of them. */
bool ddl_add_record_columns(struct ddl *ddl, const struct table_def *def,
                            const struct dialect *dialect);

/* Adds the column for a change event's `op`, which the table lacks. False: it has no room. */
bool ddl_add_op(struct ddl *ddl, const struct table_def *def, const struct dialect *dialect);

/* Some column's type is known. */
bool ddl_has_columns(const struct ddl *ddl);

/* ---- ddl_types.c ---- */

/* Refines a new column's type with one more field. A schema wins over a guess. Of two schemas the
 * first wins, as it would if its record were in an earlier batch, unless the later type is
 * wider. */
void ddl_column_learn(const struct ddl *ddl, struct ddl_column *column, const struct change *change,
                      struct field field);

/* With output.table.rules = append, kafka_raw has the values that don't fit. So the column is for
 * most values, or else for all. A column of numbers takes any number. */
void ddl_column_guess_for_most(struct ddl_column *column);

/* ---- ddl_statement.c ---- */

/* CREATE TABLE if `def` is NULL, else ALTER TABLE. `name` is the table's, quoted for SQL. The
 * caller frees the text. */
char *ddl_statement(const struct ddl *ddl, const struct table_def *def, const char *name,
                    const struct dialect *dialect);

/* For --try: the JSON (table_def.h) of a PostgreSQL table as it would be after ddl_statement. The
 * caller frees it. */
char *ddl_assume_done(const struct ddl *ddl, const struct table_def *def, const char *name);

#endif
