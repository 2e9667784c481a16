/* Writes the source's rows into the copy, for `repair`. Main thread.
 *
 *     postgres_repair_lock → postgres_scan_look → postgres_repair_write… → COMMIT */
#ifndef POSTGRES_REPAIR_H
#define POSTGRES_REPAIR_H

#include "compare/side_scan.h"

enum repair_op { REPAIR_DELETE, REPAIR_UPDATE, REPAIR_INSERT, REPAIR_OPS };

/* The texts are borrowed. */
struct repair_row {
    const char *place;   /* of the copy's row; NULL for an insert */
    const char *values;  /* LOOK_VALUES of the source's row; NULL for a delete */
    const char *hashes;  /* its LOOK_HASHES */
    const char *changed; /* for an update: for each compared column, 't' if it is written */
};

/* Begins a transaction, and locks the copy's table against writers (V6, the table's lock). The
 * server ends each statement and each idle time after two seconds. ERR_TEMPORARY: the lock wasn't
 * free within that time. */
MUST_CHECK bool postgres_repair_lock(const struct postgres_scan *copy, struct err *err);

/* Writes all rows or none. An update also revives a soft-deleted row. ERR_CONTENT: the copy has
 * refused a row, or would have changed a value; the transaction goes on. The text has no value. */
MUST_CHECK bool postgres_repair_write(const struct postgres_scan *copy, enum repair_op op,
                                      const struct repair_row *rows, size_t count, struct err *err);

#endif
