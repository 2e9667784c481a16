/* What the ledger knows of the database of output.database. ledger_stage stores a batch's rows, and
 * ledger_settle notes that the database has them. Calls marked [txn] belong between ledger_begin
 * and ledger_commit. Main thread. */
#ifndef LEDGER_DATABASE_H
#define LEDGER_DATABASE_H

#include "ledger/ledger.h"
#include "protocol/outbox.h"

/* The last settled batch that went there, and the stamp of the staged one; "" = none goes there. */
MUST_CHECK bool ledger_database_load(struct ledger *ledger, struct rows_written *written_out,
                                     char staged_out[STAMP_SIZE], struct err *err);

/* [txn] A person has decided that the job goes on from what the database has. */
MUST_CHECK bool ledger_database_put(struct ledger *ledger, const struct rows_written *found,
                                    struct err *err);

/* [txn] The same, without the rows of the later batches. */
MUST_CHECK bool ledger_database_accept_loss(struct ledger *ledger, const struct rows_written *found,
                                            struct err *err);

/* What has become of records that were set aside, as the job's row in the database tells it (D5,
 * the state beside the offsets). */
struct ledger_repeats {
    int64_t retried; /* the last batch that has retried some; 0 = none has */
    int64_t reread;  /* the last batch whose records may have been read again; 0 = none */
};

MUST_CHECK bool ledger_database_repeats(struct ledger *ledger, struct ledger_repeats *repeats_out,
                                        struct err *err);

struct ledger_catch_up {
    int64_t settled;      /* the last batch that this ledger had settled */
    int64_t batch;        /* the last one that the database has, */
    int64_t retried;      /* … and the last one of these that has retried */
    int64_t unsure_until; /* as in ledger_retry_unsure_until; 0 = nothing new is unsure */
};

/* [txn] The database has batches of a lost or later ledger, and the job goes on behind them. What
 * these have set aside can be retried from the error topics. What is unsure isn't wanted any
 * more. */
MUST_CHECK bool ledger_database_catch_up(struct ledger *ledger, const struct ledger_catch_up *to,
                                         struct err *err);

/* [txn] The job reads again what the batches after that one have read. So it meets the records
 * again that they have set aside, and none of those may be retried. The refused rows that they have
 * retried are wanted again, and so are the records without a dead letter. */
MUST_CHECK bool ledger_database_go_back(struct ledger *ledger, int64_t after_batch,
                                        struct err *err);

/* Counts the records and rows that ledger_database_go_back lets the job retry again, and whose
 * retry the database has already, up to the batch `written`. */
MUST_CHECK bool ledger_database_count_retried(struct ledger *ledger, int64_t after_batch,
                                              int64_t written, int64_t *count_out, struct err *err);

/* Finds records that were set aside up to that batch, and retried after it. The text has an option
 * --record for each of their error topics. The caller frees it; NULL = there are none. */
MUST_CHECK bool ledger_database_retried(struct ledger *ledger, int64_t after_batch, char **text_out,
                                        struct err *err);

/* [txn] How people shall see it. */
MUST_CHECK bool ledger_database_name(struct ledger *ledger, const char *name, struct err *err);

/* The part of the next call that needs no ledger, and can be done earlier. The rows must not change
 * afterwards. */
void ledger_database_pack_rows(struct rows *rows);

/* [txn] Gives the rows a stamp, and stores them in place of the last ones. The transaction must
 * stage their batch (ledger_stage). */
MUST_CHECK bool ledger_database_put_rows(struct ledger *ledger, struct rows *rows, struct err *err);

/* [txn] Gives the staged batch a new stamp. The database must not have the batch, nor a COMMIT of
 * it in flight. */
MUST_CHECK bool ledger_database_restamp(struct ledger *ledger, char stamp_out[STAMP_SIZE],
                                        struct err *err);

/* Adds the staged batch's stamp and rows to zero `rows`. */
MUST_CHECK bool ledger_database_rows(struct ledger *ledger, struct rows *rows, struct err *err);

/* What the batches after that one, up to the last written one, have read: for a message. The caller
 * frees it; NULL = the ledger has none of them any more. */
MUST_CHECK bool ledger_database_offsets(struct ledger *ledger, int64_t after_batch, char **text_out,
                                        struct err *err);

/* What the staged batch has done that the ledger can't take back. */
struct ledger_staged_effects {
    bool has_changed_tables; /* of the user's, or it may have */
    bool has_skipped_row;    /* by its position, which another staging wouldn't keep */
};

MUST_CHECK bool ledger_database_staged_effects(struct ledger *ledger,
                                               struct ledger_staged_effects *effects_out,
                                               struct err *err);

#endif
