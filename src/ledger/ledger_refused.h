/* Rows that the database has refused (D4, the refused row), in oncesink_refused_row. They go the
 * way of records that were set aside (ledger_retry.h):
 *
 *     ledger_refused_put ─► kept ─ledger_refused_want→ wanted ─ledger_retry_done→ done
 *
 * One that has its record is retried as that record, and ledger_retry_load gives it. Any other is
 * retried as the row that it is. What is refused again is kept anew. A row that is done keeps its
 * bytes: it is wanted again if the database loses the batch that has retried it. Main thread. */
#ifndef LEDGER_REFUSED_H
#define LEDGER_REFUSED_H

#include "ledger/ledger_retry.h"
#include "protocol/outbox.h"

/* Where a row comes from. Owns its texts. */
struct ledger_row_origin {
    char *topic; /* of its record; NULL = unknown */
    int32_t partition;
    int64_t offset;
    char *error_topic; /* "" = the row has no dead letter */
    /* Of a member's row: index into the definition's inputs, also without `topic`. */
    uint32_t input;
};

void ledger_row_origin_deinit(struct ledger_row_origin *origin);

struct ledger_refused_row {
    size_t position; /* among the batch's rows */
    struct ledger_row_origin origin;
    char *value; /* of rows_json */
    char *reason;
    int32_t error_partition; /* must have a place */

    struct ledger_record record;    /* that it was made of; without a topic = the row is kept: */
    const struct rows_table *table; /* borrowed, as is the line */
    struct bytes line;
};

/* rows_pack of this row alone. The caller frees it. */
void *ledger_refused_pack(const struct ledger_refused_row *row, size_t *size_out);

/* [txn] These rows of the staged batch are left out. Its outbox gets a record for each, behind the
 * others, unless on.bad.record is keep. */
MUST_CHECK bool ledger_refused_put(struct ledger *ledger, const struct batch *batch,
                                   const struct ledger_refused_row *rows, size_t count,
                                   int64_t wall_ms, struct err *err);

/* Sets left_out[position] of each that is. `count`: how many rows the staged batch has. */
MUST_CHECK bool ledger_refused_left_out(struct ledger *ledger, bool *left_out, size_t count,
                                        struct err *err);

/* The row's record for its error topic. */
void ledger_refused_error_record(const struct ledger_refused_row *row, int64_t wall_ms,
                                 struct outbox *outbox);

/* ---- a person gives a row up ---- */

/* The batch that is staged with rows for the database, and how many it has. Both are 0 if there is
 * no such batch. */
MUST_CHECK bool ledger_refused_staged(struct ledger *ledger, int64_t *batch_out, int64_t *rows_out,
                                      struct err *err);

/* That batch has read the record. */
MUST_CHECK bool ledger_refused_is_staged(struct ledger *ledger, const struct ledger_record *record,
                                         bool *is_out, struct err *err);

/* [txn] That row of the staged batch may be set aside. */
MUST_CHECK bool ledger_refused_skip(struct ledger *ledger, int64_t position, struct err *err);
MUST_CHECK bool ledger_refused_is_skipped(struct ledger *ledger, int64_t position, bool *is_out,
                                          struct err *err);

/* ---- a person wants rows retried ---- */

/* As ledger_retry_reasons. Adds the rows that can't be retried (schema/0021_refused.sql) to
 * *unfit. */
MUST_CHECK bool ledger_refused_reasons(struct ledger *ledger, const struct ledger_record *which,
                                       int64_t after_batch,
                                       void (*take)(void *arg, const char *reason, int64_t rows),
                                       void *arg, int64_t *unfit, struct err *err);

/* [txn] As ledger_retry_want. */
MUST_CHECK bool ledger_refused_want(struct ledger *ledger, const struct ledger_record *which,
                                    int64_t after_batch, struct err *err);

/* A row's record in an error topic. */
struct ledger_error_row {
    int64_t batch;
    const char *incarnation;
    int64_t position; /* in the batch's outbox */
    struct bytes value;
};

/* As ledger_retry_find. A row that can't be retried is GONE. */
MUST_CHECK bool ledger_refused_find(struct ledger *ledger, const struct ledger_error_row *from,
                                    enum ledger_aside *aside_out, struct err *err);

/* The topic of the row's input record, the caller's to free; NULL = unknown. */
MUST_CHECK bool ledger_refused_topic(struct ledger *ledger, const struct ledger_error_row *from,
                                     char **topic_out, struct err *err);

/* [txn] The row is KEPT, and wanted from now on. */
MUST_CHECK bool ledger_refused_want_one(struct ledger *ledger, const struct ledger_error_row *from,
                                        struct err *err);

/* ---- a batch retries them ---- */

/* Calls `take` for each wanted row that is retried as a row, the oldest first, until it returns
 * false. `one` has one table with that row; `take` may move it out. `id` names the row for
 * ledger_retry_done. */
MUST_CHECK bool ledger_refused_load(struct ledger *ledger,
                                    bool (*take)(void *arg, int64_t id, struct rows *one),
                                    void *arg, struct err *err);

/* Of the rows that this batch retries as rows, in the order of ledger_refused_load. Adds to an
 * empty array, which the caller frees, also after an error. */
MUST_CHECK bool ledger_refused_origins(struct ledger *ledger, int64_t batch,
                                       struct ledger_row_origin **origins, size_t *count,
                                       struct err *err);

#endif
