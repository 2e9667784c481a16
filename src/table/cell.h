/* What a column gets of a field. Main thread. */
#ifndef CELL_H
#define CELL_H

#include "base/buffer.h"
#include "config/config.h"
#include "table/change.h"
#include "table/table_def.h"

/* Debezium sends it in place of a large value (TOAST) that an update didn't change. */
#define CELL_PLACEHOLDER "__debezium_unavailable_value"

enum cell_kind {
    CELL_ABSENT, /* the column isn't written at all: the database fills it */
    CELL_NULL,
    CELL_DEFAULT,     /* the column's default, else NULL */
    CELL_MISSING,     /* as CELL_DEFAULT, with a warning if it replaces a value */
    CELL_KEPT,        /* the row keeps what it has; a new row gets the default */
    CELL_UNAVAILABLE, /* as CELL_KEPT, but the row must exist */
    CELL_TEXT,
    CELL_NUMBER,  /* its digits */
    CELL_BOOLEAN, /* "true" or "false" */
    CELL_BYTES,
};

/* Zero at first. */
struct cell {
    enum cell_kind kind;
    struct bytes text;  /* from CELL_TEXT on; borrowed from the change, or from `room` */
    struct buffer room; /* stays from record to record */
};

/* A value of a record. */
struct field {
    struct yyjson_val *json;       /* NULL = the record lacks it */
    const struct field_type *type; /* NULL = unknown */
};

/* What a cell depends on, beside its column and its field. */
struct cell_rules {
    const struct table_def *def;
    const struct table_settings *settings;
    const struct change *change;
    bool is_log; /* each record is a new row, which shows what the record has: a placeholder, too */
};

/* Fills the cell with a field that is there, and isn't null. Returns why the column can't take it;
 * NULL = it can. */
const char *cell_fill(struct cell *cell, const struct cell_rules *rules, struct column *column,
                      bool in_key, struct field field);

/* The same for a text that is no JSON: a key, or a part of the record. */
const char *cell_fill_text(struct cell *cell, const struct table_def *def,
                           const struct column *column, bool in_key, struct bytes text);

void cell_fill_integer(struct cell *cell, int64_t number);

/* The text is a number without a fraction that has room in 64 bits, also as 7.0. A zero byte
 * follows it. */
bool cell_read_integer(struct bytes text, int64_t *number_out);

#endif
