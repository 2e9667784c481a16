/* Tells whether a column gives a field back, by the rule of oncesink-tables(7), "Reading a record
 * back". The job must know that before it writes the row (append.h).
 *
 * It knows each type that ddl.c may guess. A type such as uuid comes from a schema or from the
 * user, so its conversion is wanted, and PostgreSQL judges the value. Any thread. */
#ifndef CELL_FIT_H
#define CELL_FIT_H

#include "table/value/cell.h"

enum cell_fit {
    FIT_NONE,  /* the database would refuse the cell */
    FIT_LOOSE, /* it takes the cell, but a reader gets another value or type */
    FIT_EXACT,
};

/* `cell` has a value, which was made of `field`. */
enum cell_fit cell_fit(const struct cell *cell, const struct dialect *dialect,
                       const struct column *column, struct field field);

/* For PostgreSQL, beside cell_fit. JSON Schema names a value's type, but a record may have more
 * digits than a double, or any text for a time. */
enum cell_fit cell_fit_unchecked(const struct column *column, struct field field);

/* True: an integer or a double of SQLite gives the number back. A zero byte follows it. */
bool cell_fit_is_exact_in_sqlite(struct bytes number);

/* True: the bytes are UTF-8, without U+0000. */
bool cell_fit_is_text(struct bytes bytes);

/* True: the text has more letters than a column such as varchar(5) takes. */
bool cell_fit_is_too_long(const struct column *column, struct bytes text);

/* True: a reader of SQLite takes the text for an object or an array. */
bool cell_fit_is_bracketed(struct bytes text);

/* By the field's schema, the column would give its value another meaning: a number would become a
 * time, a time a number or a day, or either of them bytes. */
bool cell_fit_is_for_other_type(const struct column *column, struct field field);

#endif
