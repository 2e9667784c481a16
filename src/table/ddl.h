/* The columns that a table lacks for its records, and the SQL that makes them: for
 * output.create.tables and output.create.columns, or for a message. Main thread. */
#ifndef DDL_H
#define DDL_H

#include "config/config.h"
#include "table/change.h"
#include "table/table_def.h"

/* More than a table of either database can have: the database refuses them. */
enum { DDL_COLUMNS_MAX = 2001 };

struct ddl_column {
    char *name;
    /* By the record's schema, or else by its values. FIELD_ANY: all of them were null. */
    enum field_kind kind;
    bool is_list; /* of that kind */
    bool is_guessed;
    bool is_key;
};

/* Zero at first. */
struct ddl {
    struct ddl_column *columns;
    size_t count;
    bool has_record;     /* one has told the key */
    bool is_for_columns; /* the table is there */
    bool has_lost_types; /* a record of Debezium's has no schema */
};

void ddl_deinit(struct ddl *ddl);

/* Notes the field of the change's row with that name, which has no column in `def`. False: no
 * column can be made for it, or not yet. */
bool ddl_add_field(struct ddl *ddl, const struct table_def *def, const struct change *change,
                   struct yyjson_val *name);

/* Notes the fields and the key of a change whose table is missing. */
void ddl_add_change(struct ddl *ddl, const struct dialect *dialect,
                    const struct table_settings *settings, const struct change *change);

/* Some column's type is known. */
bool ddl_has_columns(const struct ddl *ddl);

/* CREATE TABLE, or with `def` ALTER TABLE. `name`: for SQL. The caller frees the text. */
char *ddl_statement(const struct ddl *ddl, const struct table_def *def, const char *name,
                    const struct dialect *dialect);

/* The JSON of the table as it would be after that, for trials. The caller frees it. */
char *ddl_assume_done(const struct ddl *ddl, const struct table_def *def, const char *name);

#endif
