/* After a crash of Kafka Connect, Debezium repeats its last events. A repeated update may find its
 * row deleted, and then has no old row for a large value that it lacks. That is no bad record: the
 * row's delete is repeated, too. Two things tell that it follows:
 *
 *     the partition has brought a delete already that is later in the source than the update
 *     the batch has a later tombstone with the update's key
 *
 * The first holds wherever batches end. The second serves a process that hasn't read the earlier
 * events, and one that reads them again.
 *
 * A table without a key gets a repeated insert twice. The job can only warn, and has two signs:
 *
 *     the partition has brought any event already that is later in the source
 *     another run of the connector has passed the event's position
 *
 * The second sees a repeat of the last event, too, and one in another partition. It needs the
 * header __debezium.context.runId, which older connectors don't write.
 *
 * Only events with a position in the source's log count (change_position). Main thread. */
#ifndef REPEATS_H
#define REPEATS_H

#include "table/change/change.h"
#include "table/change/source_table.h"

/* The events that a connector has written between two of its starts. */
struct connector_run {
    uint64_t connector, id; /* hashes of its name, and of the run's id */
    struct source_position first, last;
};

/* Of one topic. Zero at first. */
struct repeats {
    struct latest_event *items; /* of each partition, among the events that were noted */
    size_t count;
    struct connector_run runs[2]; /* the last two that have appeared */
    bool has_changed;             /* since repeats_reset */
};

/* Goes on from a stored text (repeats_write). With NULL it only frees the memory. */
void repeats_reset(struct repeats *repeats, const char *text);

/* The caller frees the text. */
char *repeats_write(const struct repeats *repeats);

/* Call it for each delete and truncate, and for each event of a table without a key. */
void repeats_note(struct repeats *repeats, const struct change *change,
                  struct log_position position);

/* True: an earlier record of the partition was noted, and is later in the source. */
bool repeats_has(const struct repeats *repeats, const struct change *change,
                 struct log_position position);

/* Notes the event's run. True: the other run has events at or around this position. */
bool repeats_note_run(struct repeats *repeats, const struct change *change,
                      struct source_position at);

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
