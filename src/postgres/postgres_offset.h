/* The table oncesink_offset, which only shared jobs have: a row for each input partition. It
 * changes in the transaction that has the partition's rows (M1, one transaction). Main thread. */
#ifndef POSTGRES_OFFSET_H
#define POSTGRES_OFFSET_H

#include "base/strlist.h"
#include "postgres/postgres_job.h"
#include "protocol/shared_offsets.h"

/* The text of an error when a row isn't as its member left it (M3, the fence; M7, poll). */
#define POSTGRES_OFFSET_MOVED                                                                      \
    "the database has another owner or offset for a partition: another process has taken it "      \
    "over, or the database was restored"

/* *are_there_out: oncesink_offset and oncesink_set_aside both exist. */
MUST_CHECK bool postgres_offset_find_tables(struct postgres *postgres, bool *are_there_out,
                                            struct err *err);

/* Creates both, unless they are there. */
MUST_CHECK bool postgres_offset_make_tables(struct postgres *postgres, struct err *err);

/* Changes nothing, but needs the job's permissions for both. */
MUST_CHECK bool postgres_offset_try(struct postgres *postgres, struct err *err);

/* Adds all rows of the job to `offsets`. */
MUST_CHECK bool postgres_offset_read(struct postgres *postgres, const char *job,
                                     struct shared_offsets *offsets, struct err *err);

/* M2, acquire, in a transaction of its own: the partitions get that owner. Then as
 * postgres_offset_read. ERR_TEMPORARY: another transaction has held one of them for a second. */
MUST_CHECK bool postgres_offset_acquire(struct postgres *postgres, const char *job,
                                        const struct shared_offsets *partitions, const char *owner,
                                        struct shared_offsets *offsets, struct err *err);

/* Terminates the sessions of the job's other processes that have locked one of the partitions'
 * rows. */
MUST_CHECK bool postgres_offset_terminate_holders(struct postgres *postgres, const char *job,
                                                  const struct shared_offsets *partitions,
                                                  struct err *err);

/* M3, the fence: begins a transaction, and moves each partition from `next_offset` to `until`.
 * ERR_TEMPORARY: one has another owner or another offset. `begun_out`: NULL, unless it is a
 * batch's transaction (postgres_job_begin). */
MUST_CHECK bool postgres_offset_begin(struct postgres *postgres, const char *job,
                                      const struct shared_offsets *partitions,
                                      struct postgres_xact_start *begun_out, struct err *err);

/* The job has read one of these topics while that had a table. */
MUST_CHECK bool postgres_offset_had_table(struct postgres *postgres, const char *job,
                                          const struct strlist *topics, bool *had_out,
                                          struct err *err);

/* ---- inside a transaction of postgres_job_begin ---- */

/* The partitions have these offsets and topic ids from now on, and no owner. */
MUST_CHECK bool postgres_offset_put(struct postgres *postgres, const char *job,
                                    const struct shared_offsets *offsets, struct err *err);

/* Waits for the members' open transactions, and keeps them from beginning others. */
MUST_CHECK bool postgres_offset_lock(struct postgres *postgres, const char *job, struct err *err);

/* `topic`: NULL = all. */
MUST_CHECK bool postgres_offset_delete(struct postgres *postgres, const char *job,
                                       const char *topic, struct err *err);

/* ---- for postgres_aside.c ---- */

/* The partitions as a table `p` for a statement, with the columns topic, partition, topic_id,
 * owner, next_offset and until. There must be one at least. The caller frees the text. */
char *postgres_offset_values(const struct shared_offsets *partitions);

#endif
