/* What a batch of a SQL pipeline sends: its output records, in order. Plain data; main thread.
 *
 * A record's *position* is its index here. It stands in the record's header, and recovery goes on
 * behind the highest one that it finds in an output partition (R4, reading back).
 *
 * The ledger keeps the outbox until the batch is settled, packed into one blob. Bytes that come
 * unchanged from an input record aren't in it: it names that record, and recovery reads the input
 * again.
 *
 * The blob is oncesink_outbox.data. It outlives an upgrade, so its layout must stay readable.
 * Numbers are varints: groups of seven bits, the lowest first; the highest bit of a byte says that
 * another group follows.
 *
 *     version        1
 *     topics         their count; for each the size of its name, and the name
 *     records        their count; then for each record, in the order of sending:
 *       flags        1, 2, 4: key, value, headers are those of an input record; 8: a dead letter
 *       topic        index into the topics
 *       partition    its number
 *       timestamp    difference d to the record before, or to planned_wall_ms for the first one;
 *                    zigzag: 2d, or −2d − 1 if d is negative
 *       input        only with flag 1, 2 or 4: index of its range among the batch's, which are
 *                    sorted by topic and partition; then the offset from that range's beginning
 *       parts        for each of key, value and headers that isn't the input's: 0 for null, or its
 *                    size plus 1 and its bytes. packed_headers.h has the layout of the headers
 *       reason       only with flag 8: its size, and its text */
#ifndef OUTBOX_H
#define OUTBOX_H

#include "base/strlist.h"
#include "protocol/outputs.h"
#include "protocol/records.h"
#include "protocol/rows.h"

/* Parts of an output record that are those of its input record. */
enum { OUTBOX_KEY = 1, OUTBOX_VALUE = 2, OUTBOX_HEADERS = 4, OUTBOX_PARTS = 7 };

enum { OUTBOX_BY_KEY = -1 };

struct outbox_record {
    struct bytes key, value, headers;
    int64_t timestamp_ms;
    int64_t offset;     /* of the input record that `same` is about */
    uint32_t range;     /* its range of the batch */
    uint32_t topic;     /* index into the outbox's topics */
    int32_t partition;  /* OUTBOX_BY_KEY: still to be chosen */
    unsigned same;      /* parts that come from the input record */
    const char *reason; /* why the input record was set aside; NULL = this is no error record */
    size_t output;      /* index into the outputs, once that is known */
    bool is_delivered;  /* recovery found it in its output */
    bool is_lost;       /* its input record is gone, so it can't be sent any more */
};

/* Zero at first. */
struct outbox {
    struct outbox_record *items;
    size_t count;
    size_t room;
    char **topics;
    size_t topic_count;
    size_t last_topic;  /* that outbox_topic gave; most records go where the one before went */
    size_t lost;        /* how many records are lost */
    struct arena bytes; /* of the items, without the parts that are the same */
    struct rows rows;   /* for the database; they have a blob of their own */
    struct strlist refused_topics, refusals; /* of outbox_refuse_topic, side by side */
};

void outbox_deinit(struct outbox *outbox);

/* Forgets records and rows, and keeps the topics. */
void outbox_clear(struct outbox *outbox);

/* Index of the topic, which is added if it isn't there. */
uint32_t outbox_topic(struct outbox *outbox, const char *topic);

/* outbox_topic was last called for this topic. */
bool outbox_topic_is_last(const struct outbox *outbox, const char *topic);

/* Kafka refuses the name, so the SQL's next runs may not send there. Takes `why`, which continues a
 * sentence that begins with the name. */
void outbox_refuse_topic(struct outbox *outbox, const char *topic, char *why);

/* That reason; NULL = the name isn't refused. */
const char *outbox_topic_refusal(const struct outbox *outbox, const char *topic);

/* Room for so many records: they needn't be moved as they come. */
void outbox_reserve(struct outbox *outbox, size_t count);

/* Adds a record. Copies its bytes, but for the parts in `same`: these must live as long as the
 * outbox. */
void outbox_add(struct outbox *outbox, const struct outbox_record *record);

/* The same, but all its bytes must live as long as the outbox. */
void outbox_borrow(struct outbox *outbox, const struct outbox_record *record);

/* For a loop over all records that is at `index`: the processor loads the key of a later one. A
 * batch is larger than its cache. */
static PREFETCHES void outbox_prefetch(const struct outbox *outbox, size_t index)
{
    if (index + 3 * RECORDS_AHEAD < outbox->count) { /* little is done with each */
        bytes_prefetch(outbox->items[index + 3 * RECORDS_AHEAD].key);
    }
}

/* How much memory its records and rows take, without the parts that are the same. */
size_t outbox_size(const struct outbox *outbox);

/* The blob for the ledger, the caller's to free. `batch` has the ranges. `whole`: per input topic
 * of its definition: the records' bytes go into the blob, since the topic is compacted and may lose
 * them. */
void *outbox_pack(const struct outbox *outbox, const struct batch *batch, const bool *whole,
                  size_t *size_out);

/* Fills a zero outbox. False: that is no outbox of this batch. The parts that are the same are null
 * until outbox_fill. */
bool outbox_unpack(const void *blob, size_t size, const struct batch *batch,
                   struct outbox *outbox_out);

/* Finds the output of each record, and marks those outputs as reached. False: one isn't there. */
bool outbox_find_outputs(struct outbox *outbox, struct outputs *outputs);

/* The lowest offset of each range that records need which aren't delivered; the range's end when
 * none does. Returns whether any does. */
bool outbox_needs(const struct outbox *outbox, const struct batch *batch, int64_t *offsets_out);

/* Fills the parts that are the same, of the records that aren't delivered. Those whose input record
 * isn't in `records` are lost: returns the position of the first one, or −1. `records` must live as
 * long as the outbox.
 *
 * epochs[range]: the leader epoch of the last record that the SQL read there, −1 = unknown. A
 * record with a later one isn't the same record: the log was cut and written again. */
int64_t outbox_fill(struct outbox *outbox, const struct records *records, const int32_t *epochs);

#endif
