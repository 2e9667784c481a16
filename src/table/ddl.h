/* The columns that a table lacks for its records, and the SQL that makes them: for
 * output.create.tables and output.create.columns, or for a message. Main thread. */
#ifndef DDL_H
#define DDL_H

#include "config/config.h"
#include "table/change.h"
#include "table/table_def.h"

/* More than a table of either database can have: the database refuses them. */
enum { LACK_COLUMNS_MAX = 2001 };

struct lacking_column {
    char *name;
    /* By the record's schema, or else by its values. FIELD_ANY: all of them were null. */
    enum field_kind kind;
    bool is_list; /* of that kind */
    bool is_guessed;
    bool is_key;
};

/* Zero at first. */
struct lack {
    struct lacking_column *columns;
    size_t count;
    bool has_record;     /* one has told the key */
    bool is_for_columns; /* the table is there */
    bool has_lost_types; /* a record of Debezium's has no schema */
};

void lack_deinit(struct lack *lack);

/* Notes the field of the change's row with that name, which has no column in `def`. False: no
 * column can be made for it, or not yet. */
bool lack_add_field(struct lack *lack, const struct table_def *def, const struct change *change,
                    struct yyjson_val *name);

/* Notes the fields and the key of a change whose table is missing. */
void lack_add_change(struct lack *lack, bool in_database, const struct table_settings *settings,
                     const struct change *change);

/* The type of a column that takes all of such a field. */
const char *lack_type_in_database(enum field_kind kind);

/* Some column's type is known. */
bool lack_has_columns(const struct lack *lack);

/* CREATE TABLE, or with `def` ALTER TABLE. `name`: for SQL. The caller frees the text. */
char *lack_statement(const struct lack *lack, const struct table_def *def, const char *name,
                     bool in_database);

/* The JSON of the table as it would be after that, for trials. The caller frees it. */
char *lack_imagine(const struct lack *lack, const struct table_def *def, const char *name);

#endif
