/* Writes the source's rows into the copy, for `repair`. Main thread.
 *
 *     repair_lock → side_scan_lookup → repair_write… → COMMIT */
#ifndef REPAIR_H
#define REPAIR_H

#include "recover/compare/side_scan.h"

enum repair_op { REPAIR_DELETE, REPAIR_UPDATE, REPAIR_INSERT, REPAIR_NONE };

/* The texts are borrowed. */
struct repair_row {
    const char *tid;     /* of the copy's row; NULL for an insert */
    const char *values;  /* LOOKUP_VALUES of the source's row; NULL for a delete */
    const char *hashes;  /* its LOOKUP_HASHES */
    const char *changed; /* for an update: for each compared column, 't' if it is written */
};

/* How far the job has read the table's topic. A new row gets this in its kafka_ columns, so that a
 * retry of an older record leaves the row alone. */
struct repair_position {
    const char *topic; /* borrowed */
    int64_t offset;    /* of the last record; -1 = none, or the row's partition is unknown */
};

/* Begins a transaction, and locks the copy's table against writers (V6, the table's lock). The
 * server ends each statement and each idle time after two seconds. ERR_TEMPORARY: the lock wasn't
 * free within that time. */
MUST_CHECK bool repair_lock(const struct side_scan *copy, struct err *err);

/* Writes all rows or none. An update also revives a soft-deleted row. ERR_CONTENT: the copy has
 * refused a row, or would have changed a value; the transaction goes on. The text has no value. */
MUST_CHECK bool repair_write(const struct side_scan *copy, struct repair_position position,
                             enum repair_op op, const struct repair_row *rows, size_t count,
                             struct err *err);

#endif
