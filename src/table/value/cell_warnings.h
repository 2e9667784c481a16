/* For cell.c: each call warns if a value may be stored wrongly, once for its column. Main thread.
 */
#ifndef CELL_WARNINGS_H
#define CELL_WARNINGS_H

#include "table/value/cell.h"

/* Bytes that look like a UUID with swapped parts. */
void cell_warn_of_uuid(const struct table_def *def, struct column *column, const struct cell *cell);

#endif
