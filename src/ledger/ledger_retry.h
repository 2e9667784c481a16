/* Records that the SQL set aside, and that a person wants put through it again (oncesink-recover
 * retry). A record's row in oncesink_set_aside goes this way:
 *
 *     kept ─ledger_retry_want→ wanted ─ledger_retry_done→ done, by that batch
 *
 * What fails again is set aside again, and gets a row of its own. A row that is done loses its
 * record's bytes when that batch is settled, if a dead letter has them. The row stays: so no record
 * is taken from its error topic that was done. The records of refused rows (ledger_refused.h) join
 * them once they are wanted. Main thread. */
#ifndef LEDGER_RETRY_H
#define LEDGER_RETRY_H

#include "ledger/ledger.h"

/* Calls `take` for each reason of the kept records, the most frequent one first. `which`: only the
 * record with its topic, partition and offset, of which NULL and −1 mean all.
 * Those that the batches up to `after_batch` have set aside are left out. */
MUST_CHECK bool ledger_retry_reasons(struct ledger *ledger, const struct ledger_record *which,
                                     int64_t after_batch,
                                     void (*take)(void *arg, const char *reason, int64_t records),
                                     void *arg, struct err *err);

/* [txn] The kept records are wanted from now on. `which` and `after_batch` as above. */
MUST_CHECK bool ledger_retry_want(struct ledger *ledger, const struct ledger_record *which,
                                  int64_t after_batch, struct err *err);

/* [txn] The topic's wanted records and rows are only kept again. *count_out: so many. */
MUST_CHECK bool ledger_retry_cancel(struct ledger *ledger, const char *topic, int64_t *count_out,
                                    struct err *err);

/* The batches up to this one have read a deleted topic of that name. 0 = none has. */
MUST_CHECK bool ledger_retry_old_until(struct ledger *ledger, const char *topic, int64_t *batch_out,
                                       struct err *err);

/* The database may have what the batches up to this one have set aside: a lost or later ledger may
 * have retried it, or read it again (D5, the state beside the offsets), or a person may have sent
 * it again. 0 = there are no such batches. */
MUST_CHECK bool ledger_retry_unsure_until(struct ledger *ledger, int64_t *batch_out,
                                          struct err *err);

/* Counts the records and rows that are set aside, and that nobody has asked to retry. */
MUST_CHECK bool ledger_retry_count_waiting(struct ledger *ledger, int64_t *count_out,
                                           struct err *err);

/* Counts the records and rows that the batches after this one have set aside without a dead letter,
 * and that still wait. */
MUST_CHECK bool ledger_retry_count_unsent(struct ledger *ledger, int64_t after_batch,
                                          int64_t *count_out, struct err *err);

enum { LEDGER_RETRY_WANTED = 0 }; /* in place of the batch that retries them: none has yet */

/* Calls `take` for each record that the unsettled batch retries, by topic, partition and offset,
 * until it returns false. The bytes are valid during the call. `row` names it for
 * ledger_retry_done. */
MUST_CHECK bool ledger_retry_load(struct ledger *ledger, int64_t batch,
                                  bool (*take)(void *arg, int64_t row,
                                               const struct ledger_record *record),
                                  void *arg, struct err *err);

/* [txn] The batch has put these records through the SQL, or has these refused rows. */
MUST_CHECK bool ledger_retry_done(struct ledger *ledger, int64_t batch, const int64_t *rows,
                                  size_t count, struct err *err);

/* The batch retries records or refused rows. */
MUST_CHECK bool ledger_retry_has(struct ledger *ledger, int64_t batch, bool *has_out,
                                 struct err *err);

/* ---- records that come back from their error topic ---- */

struct ledger_error_record {
    struct ledger_record record; /* as it was in its input */
    int64_t batch;               /* that has set it aside, */
    const char *incarnation;     /* … in this start */
    const char *reason;
    const char *error_topic;
    int32_t error_partition;
};

enum ledger_aside {
    LEDGER_ASIDE_GONE,  /* the ledger doesn't have it any more */
    LEDGER_ASIDE_KEPT,  /* it does */
    LEDGER_ASIDE_TRIED, /* it is wanted or done */
    LEDGER_ASIDE_VOID,  /* the job reads it again by itself, or has */
};

/* Uses neither the bytes nor the reason. */
MUST_CHECK bool ledger_retry_find(struct ledger *ledger, const struct ledger_error_record *from,
                                  enum ledger_aside *aside_out, struct err *err);

/* [txn] The record is wanted, and has its bytes in the ledger. It is GONE or KEPT. */
MUST_CHECK bool ledger_retry_take_back(struct ledger *ledger,
                                       const struct ledger_error_record *from, int64_t wall_ms,
                                       struct err *err);

/* [txn] The job reads again what the batches above `after_batch`, up to `until_batch`, have read;
 * there may be none. */
MUST_CHECK bool ledger_retry_void(struct ledger *ledger, int64_t after_batch, int64_t until_batch,
                                  struct err *err);

#endif
