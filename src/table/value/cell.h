/* A cell is the value that one column of a row gets from a record's field. Main thread. */
#ifndef CELL_H
#define CELL_H

#include "base/buffer.h"
#include "config/config.h"
#include "table/change/change.h"
#include "table/def/table_def.h"

/* Debezium sends it in place of a large value (TOAST) that an update didn't change. */
#define CELL_PLACEHOLDER "__debezium_unavailable_value"

/* For messages: with this, the source logs whole rows. */
#define CELL_WHOLE_ROWS "REPLICA IDENTITY FULL (MySQL: binlog_row_image=FULL)"

enum cell_kind {
    CELL_ABSENT, /* the column isn't written at all: the database fills it */
    CELL_NULL,
    CELL_DEFAULT,     /* the column's default, else NULL */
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
    /* A CELL_NULL that Debezium may have sent for an unchanged large value. */
    bool may_be_unchanged_toast;
    bool is_table_fault; /* cell_fill has refused what all records have: see row_refuse_table */
    struct bytes text;   /* if cell_has_value; borrowed from the change or `room` */
    struct buffer room;  /* reused from record to record */
};

static inline bool cell_has_value(const struct cell *cell)
{
    return cell->kind == CELL_TEXT || cell->kind == CELL_NUMBER || cell->kind == CELL_BOOLEAN ||
           cell->kind == CELL_BYTES;
}

static inline bool cell_keeps_old_value(const struct cell *cell)
{
    return cell->kind == CELL_KEPT || cell->kind == CELL_UNAVAILABLE;
}

/* True: a new row gets NULL or the column's default. */
static inline bool cell_inserts_no_value(const struct cell *cell)
{
    return !cell_has_value(cell) && cell->kind != CELL_UNAVAILABLE;
}

/* One field of a record's key or value. */
struct field {
    struct yyjson_val *json;       /* NULL = the record has no such field */
    const struct field_type *type; /* NULL = unknown */
};

/* What a cell depends on, beside its column and its field. */
struct cell_rules {
    const struct table_def *def;
    const struct table_settings *settings;
    const struct change *change;
    const struct field_type *given; /* as field_map_types gives them */
    bool is_log; /* each record is a new row, so Debezium's placeholder is stored as it is */
};

/* The type that an entry of output.table.types gives to the column's field; NULL = none does. The
 * logical type of a schema wins. `own` may be NULL. */
static inline const struct field_type *cell_given_type(const struct field_type *given,
                                                       const char *column,
                                                       const struct field_type *own)
{
    return given == NULL || (own != NULL && own->kind >= FIELD_DECIMAL)
               ? NULL
               : field_type_member(given, column);
}

/* Fills the cell from a field that exists and isn't null. Returns why the column can't take the
 * field; NULL = it can. */
const char *cell_fill(struct cell *cell, const struct cell_rules *rules,
                      const struct column *column, bool in_key, struct field field);

/* As cell_fill, for a text that isn't parsed as JSON: the record's key, value or topic. */
const char *cell_fill_text(struct cell *cell, const struct table_def *def,
                           const struct column *column, bool in_key, struct bytes text);

/* Fills the cell with a string, a number or a boolean as it is, without a check. */
void cell_take_scalar(struct cell *cell, struct yyjson_val *json);

/* True: the text is Debezium's placeholder for any type, as a string or as JSON. A zero byte must
 * follow the text. */
bool cell_is_placeholder(struct bytes text);

/* The same for a field. Only an array of decimals needs `item_type`. */
bool cell_json_is_placeholder(struct yyjson_val *json, const struct field_type *item_type);

/* Warns, once for the column, that a new row has got the placeholder itself. */
void cell_warn_of_placeholder(const struct table_def *def, const struct column *column);

void cell_fill_integer(struct cell *cell, int64_t number);

/* True: the text is a whole number that fits an int64; 7.0 counts too. A zero byte must follow the
 * text. */
bool cell_read_integer(struct bytes text, int64_t *number_out);

/* The same for a double. */
bool cell_read_real(struct bytes text, double *number_out);

#endif
