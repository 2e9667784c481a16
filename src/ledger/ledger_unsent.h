/* The list of a batch's dead letters, which the job's row in PostgreSQL has until Kafka has them
 * (D8, the unsent dead letters). Main thread.
 *
 * The list is base64 of its size (a varint) and one lz4 block. The block has six texts for each
 * dead letter, in the order of struct unsent_letter, each with a zero byte at its end. It outlives
 * an upgrade, so that layout must stay readable. */
#ifndef LEDGER_UNSENT_H
#define LEDGER_UNSENT_H

#include "ledger/ledger.h"

/* A record is only named: the SQL may exist to keep some of its bytes from the database. */
struct unsent_letter {
    const char *topic; /* a record's input; a row's dead-letter topic */
    int32_t partition;
    int64_t offset; /* −1 = it is a row that the database has refused */
    int64_t timestamp_ms;
    const char *reason;
    const char *row; /* as JSON */
};

struct ledger_unsent {
    struct unsent_letter *items; /* the rows; then the records, by topic, partition and offset */
    size_t count;
    char *texts; /* of the items */
};

/* The list for the staged batch; the caller frees it. NULL = the batch has no dead letter, or is a
 * retry, whose records have had theirs. */
MUST_CHECK bool ledger_unsent_pack(struct ledger *ledger, int64_t batch, char **list_out,
                                   struct err *err);

/* Fills a zero `unsent`, which is freed also after a failure. False: that is no list. */
MUST_CHECK bool ledger_unsent_unpack(const char *list, struct ledger_unsent *unsent);
void ledger_unsent_deinit(struct ledger_unsent *unsent);

/* [txn] After ledger_database_catch_up to that batch, whose list is in the job's row. The job will
 * send these dead letters again, so those that have arrived may not be retried. */
MUST_CHECK bool ledger_unsent_make_due(struct ledger *ledger, int64_t batch, struct err *err);

/* *is_out: if the job's row has a list, the next batch must send it. */
MUST_CHECK bool ledger_unsent_is_due(struct ledger *ledger, bool *is_out, struct err *err);

#endif
