/* The table oncesink_set_aside, which only shared jobs have: an *entry* for each record or row that
 * was set aside. Its column `state` goes this way:
 *
 *     the batch commits ─────► unsent ───── Kafka has its dead letter ───► kept ◄─┐
 *                                                                           │     │ refused
 *                                                    oncesink-recover retry ▼     │ again
 *                                                        deleted ◄─ written ─ wanted
 *
 * An entry is added with its batch (M1, one transaction), and becomes `kept` in a later transaction
 * (M5, acknowledge), or at once with on.bad.record = keep. An entry in the state `skip` has no
 * record: it only says that a person wants the record at that offset skipped. Main thread. */
#ifndef POSTGRES_ASIDE_H
#define POSTGRES_ASIDE_H

#include "ledger/ledger.h"
#include "postgres/postgres_offset.h"

/* Borrows everything. */
struct aside_entry {
    int64_t id;
    /* Topic, partition and offset are always there. A row of SQL has those of a record of its
     * batch. */
    struct ledger_record record;
    bool has_record; /* its timestamp and bytes, too */
    const char *reason;
    struct bytes refused_row; /* of rows_json; null = the record has led to no row */
    struct bytes packed_row;  /* of rows_pack, for an entry without a record; else null */
};

/* Sends the statement that adds an entry in that state. postgres_finish must follow the last. */
MUST_CHECK bool postgres_aside_send(struct postgres *postgres, const char *job, const char *state,
                                    const struct aside_entry *entry, struct err *err);

enum aside_choice {
    ASIDE_UNSENT,         /* from the partition's next_offset on, and below `until`; oldest first */
    ASIDE_SKIPPED,        /* from its next_offset on */
    ASIDE_WANTED_ROWS,    /* without a record; oldest first */
    ASIDE_WANTED_RECORDS, /* by topic, partition and offset */
};

/* Calls `each` for such entries of these partitions, until it returns false. `each` must not use
 * the connection. Of the wanted entries only the first few MiB are loaded. */
MUST_CHECK bool postgres_aside_load(struct postgres *postgres, const char *job,
                                    enum aside_choice choice,
                                    const struct shared_offsets *partitions,
                                    bool (*each)(void *arg, const struct aside_entry *entry),
                                    void *arg, struct err *err);

struct aside_counts {
    int64_t waiting; /* all entries but those of `skip`; of these: */
    int64_t unsent, wanted;
};

/* As ledger_skipped_each_aside. */
MUST_CHECK bool postgres_aside_each(struct postgres *postgres, const char *job,
                                    const struct ledger_record *from,
                                    void (*each)(void *arg, int64_t offset), void *arg,
                                    struct err *err);

/* Reads the whole table. */
MUST_CHECK bool postgres_aside_count(struct postgres *postgres, const char *job,
                                     struct aside_counts *counts_out, struct err *err);

/* ---- inside a transaction of postgres_offset_begin ---- */

/* Deletes the entries that a batch retries. ERR_TEMPORARY: one isn't wanted any more (M3, the
 * fence). */
MUST_CHECK bool postgres_aside_delete_wanted(struct postgres *postgres, const char *job,
                                             const int64_t *ids, size_t count, struct err *err);

/* M5, acknowledge: Kafka has the dead letters below each partition's `until`, so their entries
 * become `kept`. The `skip` entries below it are deleted. */
MUST_CHECK bool postgres_aside_ack_sent(struct postgres *postgres, const char *job,
                                        const struct shared_offsets *partitions, struct err *err);

/* ---- for oncesink-recover ---- */

/* `which`: as in ledger_retry_reasons. With `want` the kept entries are wanted from now on. Calls
 * `each` for each of their reasons, the most frequent one first. */
MUST_CHECK bool postgres_aside_choose(struct postgres *postgres, const char *job,
                                      const struct ledger_record *which, bool want,
                                      void (*each)(void *arg, const char *reason, int64_t count),
                                      void *arg, struct err *err);

/* The job will read the records from each partition's next_offset on again: deletes their
 * entries. */
MUST_CHECK bool postgres_aside_delete_from(struct postgres *postgres, const char *job,
                                           const struct shared_offsets *partitions,
                                           struct err *err);

/* The topic was recreated, so the offsets of its entries mean nothing in it. They stay for a
 * retry, but no dead letter is sent for them any more. */
MUST_CHECK bool postgres_aside_leave_topic(struct postgres *postgres, const char *job,
                                           const char *topic, struct err *err);

#endif
