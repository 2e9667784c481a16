/* After a crash of Kafka Connect, Debezium repeats its last events. A repeated update may find its
 * row deleted, and then has no old row for a large value that it lacks. That is no bad record: the
 * row's delete is repeated, too. Two things tell that it follows:
 *
 *     the partition has brought a delete already that is later in the source than the update
 *     the batch has a later tombstone with the update's key
 *
 * The first holds wherever batches end. The second serves a process that hasn't read the earlier
 * events, and one that reads them again. Only events with a position in the source's log count.
 * Main thread. */
#ifndef REPEATS_H
#define REPEATS_H

#include "table/change.h"
#include "table/source_table.h"

/* The latest delete or truncate of each partition of a topic. Zero at first. */
struct repeats {
    struct latest_delete *items;
    size_t count;
    bool has_changed; /* since repeats_reset */
};

/* Goes on from a stored text (repeats_write). With NULL it only frees the memory. */
void repeats_reset(struct repeats *repeats, const char *text);

/* The caller frees the text. */
char *repeats_write(const struct repeats *repeats);

/* `position`: of that change in the source (drift_position); so for the next call. */
void repeats_note_delete(struct repeats *repeats, const struct change *change,
                         struct source_position position);

/* True: an earlier record of the partition was a delete that is later in the source. */
bool repeats_has(const struct repeats *repeats, const struct change *change,
                 struct source_position position);

/* A hash table of a batch's last tombstone for each key. Zero at first; free `slots`. */
struct tombstones {
    const struct input_record **slots;
    size_t room;
};

/* True: a tombstone with the record's key follows it in its partition. All calls must have the same
 * `records`. */
bool tombstones_follow(struct tombstones *tombstones, const struct records *records,
                       const struct input_record *record);

#endif
