/* Which wider type a column can get without losing a value. alter.h has the list. Any thread. */
#ifndef COLUMN_WIDTH_H
#define COLUMN_WIDTH_H

#include "formats/field_type.h"
#include "table/def/table_def.h"

/* The kind whose column takes the values of both; FIELD_ANY = the column stays. */
enum field_kind column_widened(const struct column *column, const struct field_type *type,
                               enum field_kind old_kind);

/* If PostgreSQL's column would round or cut the value: the kind whose column keeps it. Else
 * FIELD_ANY. `text` may be an array; `kind` is that of its field, or of the items. */
enum field_kind column_unrounding(const struct column *column, enum field_kind kind,
                                  const char *text);

#endif
