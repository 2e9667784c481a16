/* How far each range of a batch is delivered to each output partition.
 *
 * For each pair of range and output partition the table has the highest record that is delivered:
 * its input offset, and its index among the records made from that input record. A range's records
 * reach an output partition in order: all up to that one are there, and none above it (R4, reading
 * back).
 *
 * Most ranges go to a single output partition. So a range's row only covers the outputs from the
 * lowest to the highest that it has reached; a table of all pairs would take 16 MB for a thousand
 * partitions. Pure; main thread. */
#ifndef DELIVERED_H
#define DELIVERED_H

#include <stddef.h>
#include <stdint.h>

struct delivered_entry {
    int64_t offset; /* −1 = nothing yet */
    int32_t index;
    uint32_t records; /* how many are delivered */
};

struct delivered_row {
    size_t first, count; /* of the outputs that it covers */
    struct delivered_entry *entries;
};

struct delivered {
    size_t ranges, outputs;
    struct delivered_row *rows; /* one a range; callers may read them, but not change them */
};

void delivered_init(struct delivered *delivered, size_t ranges, size_t outputs);
void delivered_deinit(struct delivered *delivered); /* accepts zero */

/* There are more output partitions now; the entries stay. */
void delivered_widen(struct delivered *delivered, size_t outputs);

/* A record is delivered: raises the entry to (offset, index) and counts the record. False: the
 * record isn't above the entry, as it was known already or came out of order; nothing changes. */
bool delivered_add(struct delivered *delivered, size_t range, size_t output, int64_t offset,
                   int32_t index);

/* Replaces the entry by what is known from elsewhere, such as a checkpoint. */
void delivered_set(struct delivered *delivered, size_t range, size_t output,
                   struct delivered_entry entry);

bool delivered_has(const struct delivered *delivered, size_t range, size_t output, int64_t offset,
                   int32_t index);

/* The entry; one with offset −1 if nothing is delivered. Valid until the next change. */
const struct delivered_entry *delivered_at(const struct delivered *delivered, size_t range,
                                           size_t output);

/* The lowest input offset of a range that may still be undelivered. The range begins at `from`, and
 * its records can go to the outputs [first, first + count). */
int64_t delivered_lowest(const struct delivered *delivered, size_t range, size_t first,
                         size_t count, int64_t from);

/* Transactional: the first input offset of a range that isn't committed. The range begins at
 * `from`. A transaction commits its records in order over all outputs, so the highest entry
 * counts. */
int64_t delivered_committed_until(const struct delivered *delivered, size_t range, int64_t from);

/* How many records of the range are delivered. */
int64_t delivered_records(const struct delivered *delivered, size_t range);

#endif
