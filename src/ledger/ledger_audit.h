/* What the ledger says of settled batches, for oncesink-recover audit. Takes a ledger of
 * ledger_open_to_read, also while the service runs. Main thread. */
#ifndef LEDGER_AUDIT_H
#define LEDGER_AUDIT_H

#include "ledger/ledger.h"
#include "protocol/audit.h"

/* Fills audit->first, batches and count with the settled batches from `from` to `to` that the
 * ledger still has. */
MUST_CHECK bool ledger_audit_load(struct ledger *ledger, int64_t from, int64_t to,
                                  struct audit *audit, struct err *err);

/* audit->find_range; `arg` is the ledger. */
MUST_CHECK bool ledger_audit_range(void *arg, const struct provenance *record, int64_t above,
                                   struct audit_range *range_out, struct err *err);

/* An input partition's part of a batch. */
struct ledger_audit_part {
    char *topic; /* owned; "" = the records that a SQL pipeline has sent, by their positions */
    int32_t partition;
    int64_t from, until;
    int64_t records;
};

/* The parts of a settled batch; *parts_out and the topics in it are the caller's to free. */
MUST_CHECK bool ledger_audit_parts(struct ledger *ledger, int64_t batch,
                                   struct ledger_audit_part **parts_out, size_t *count_out,
                                   struct err *err);

/* In oncesink_setting: output.table or output.database has changed after the first record. */
#define NOTE_OTHER_TABLES "other tables were filled"

#endif
