/* For cell.c: finds values that have two readings, or that their column would change. Each call
 * returns why the value is refused, with the line that says what is meant; NULL = it isn't. The
 * text is in the cell's buffer. Main thread. */
#ifndef CELL_DOUBT_H
#define CELL_DOUBT_H

#include "table/value/cell.h"

/* A field on its way to a cell. */
struct cell_reading {
    struct cell *cell;
    const struct cell_rules *rules;
    const struct column *column;
    bool in_key;
    struct field field; /* with the type by which it is converted */
    bool is_given;      /* an entry of output.table.types names that type */
    bool is_derived;    /* output.table.types = debezium has derived it from the column */
};

/* Before the conversion: by the field's type and its JSON. `own`: the schema's type, or NULL. */
const char *cell_doubt_field(const struct cell_reading *reading, const struct field_type *own);

/* For a cell that has its field's text: the column's type may be guessed, and changes the value. */
const char *cell_doubt_guess(const struct cell_reading *reading);

#endif
