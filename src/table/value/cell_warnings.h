/* For cell.c: each call warns if a value may be stored wrongly, once for its column. Main thread.
 */
#ifndef CELL_WARNINGS_H
#define CELL_WARNINGS_H

#include "table/value/cell.h"

/* A string that looks like JSON or like a decimal in base64, for a column of that type. */
void cell_warn_of_form(const struct cell_rules *rules, struct column *column,
                       struct yyjson_val *json);

/* Debezium's bytes in another encoding than base64. */
void cell_warn_of_encoding(const struct table_def *def, struct column *column, struct field field);

/* A decimal without a scale that can be used. */
void cell_warn_of_scale(const struct table_def *def, struct column *column,
                        const struct field_type *type);

/* Bytes in a column for text, or a UUID with swapped parts. */
void cell_warn_of_bytes(const struct table_def *def, struct column *column,
                        const struct cell *cell);

/* A value that the column's guessed type changes. */
void cell_warn_of_guess(const struct cell_rules *rules, struct column *column, bool in_key,
                        const struct cell *cell);

/* A number or boolean in a column for text. */
void cell_warn_of_text(const struct cell_rules *rules, struct column *column,
                       struct yyjson_val *json);

#endif
