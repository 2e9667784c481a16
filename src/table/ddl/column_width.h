/* Which wider type a column can get without losing a value. alter.h has the list. Any thread. */
#ifndef COLUMN_WIDTH_H
#define COLUMN_WIDTH_H

#include "formats/field_type.h"
#include "table/def/table_def.h"

/* The kind whose column takes the values of both; FIELD_ANY = the column stays. */
enum field_kind column_widened(const struct column *column, const struct field_type *type,
                               enum field_kind old_kind);

/* For a column that rounds seconds: the kind whose column keeps all digits. Else FIELD_ANY. */
enum field_kind column_unrounded(const struct column *column);

#endif
