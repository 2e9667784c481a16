/* What has happened to the rows of retried records since these were set aside. A deleted row
 * leaves no trace in its table, but the record's partition still tells.
 *
 *     a run: later_events_judge ──► is_due ─► the run is rolled back
 *            ▲                                      │
 *            └── later_events_note for each record of the partitions, up to where the job is
 *
 * Rows are compared by the table's key, which needn't be the records' key. No I/O; main thread. */
#ifndef LATER_EVENTS_H
#define LATER_EVENTS_H

#include "table/row/row.h"

struct later_events {
    bool is_due; /* rows were judged that nobody has looked for; the reader resets it */

    /* Private. */
    const struct records *retried;
    struct retried_event *events; /* one for each of them */
    bool merges;                  /* a later write may leave a part of its row as it was */
    void *rows;                   /* a tree of tsearch */
};

/* Borrows the retried records, which are sorted. */
void later_events_init(struct later_events *later, const struct records *retried);
void later_events_deinit(struct later_events *later); /* accepts zero */

/* `row` fits, and is made of that retried record. It becomes ROW_SKIP if a later record has
 * replaced or deleted it. It gets a fault if one did in part, or if the partition may have lost
 * such a record. `next`: the record that the run takes after it, if the two are a change of a key;
 * else SIZE_MAX. `is_event`: the record is Debezium's. */
void later_events_judge(struct later_events *later, size_t record, size_t next, bool is_event,
                        const struct table_def *def, const struct table_settings *settings,
                        struct row *row);

/* True: records of that range were judged, so its partition must be read, from the range's first
 * offset on. */
bool later_events_need_range(const struct later_events *later, uint32_t range);

/* A record of such a partition, and what row_make has made of it. */
void later_events_note(struct later_events *later, const struct change *change,
                       const struct row *row);

/* How many records were left out. */
size_t later_events_count_outdated(const struct later_events *later);

#endif
