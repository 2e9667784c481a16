/* What can go wrong: brokers are silent, a range can't be read on, or the rest of it is empty (a
 * compacted tail). Then the reading ends early, and the batch meets the same in its turn, when it
 * can wait and tell. */
#include "job/stage/read_ahead.h"

#include "base/mem.h"

#include <assert.h>
#include <stdlib.h>

void read_ahead_drop(struct read_ahead *ahead)
{
    free(ahead->readings);
    records_deinit(&ahead->records);
    *ahead = (struct read_ahead){0};
}

void read_ahead_begin(struct read_ahead *ahead, struct source *source, const struct batch *batch,
                      struct batch_loader loader)
{
    struct read_ahead before = *ahead;
    struct err ignored;

    *ahead = (struct read_ahead){
        .loader = loader,
        .readings = mem_array(batch->range_count, sizeof(*ahead->readings)),
        .count = batch->range_count,
        .turn = before.turn,
    };
    ahead->loader.records = &ahead->records;
    for (size_t i = 0; i < ahead->count; i++) {
        ahead->readings[i].range = batch->ranges[i];
        ahead->done += batch->ranges[i].from >= batch->ranges[i].until ? 1 : 0;
    }
    if (source_begin(source, &batch->definition, ahead->readings, ahead->count, &ignored)) {
        ahead->source = source;
    }
    read_ahead_drop(&before);
}

/* False: the range can't be read on. */
static bool take(struct read_ahead *ahead, size_t range, size_t *count_out)
{
    struct source_reading *reading = &ahead->readings[range];
    int32_t epoch = reading->epoch;
    rd_kafka_message_t *messages[SOURCE_TAKE_MAX];
    struct source_taken taken;
    struct err ignored;

    if (!source_take(ahead->source, reading, messages, SOURCE_TAKE_MAX, &taken, &ignored)) {
        return false;
    }
    ahead->needs_schema =
        !batch_load_add(&ahead->loader, range, reading, messages, taken.count, &ignored);
    *count_out = taken.count;
    ahead->done += reading->done ? 1 : 0;
    if (taken.empty_from >= 0) {
        reading->next = taken.empty_from;
        reading->epoch = epoch;
    }
    return taken.trouble == SOURCE_FINE && taken.empty_from < 0 && !ahead->needs_schema;
}

static bool is_full(const struct read_ahead *ahead)
{
    return records_size(&ahead->records) >= ahead->loader.bytes_max;
}

bool read_ahead_is_enough(const struct read_ahead *ahead)
{
    return ahead->source != NULL && (is_full(ahead) || ahead->done == ahead->count);
}

bool read_ahead_step(struct read_ahead *ahead)
{
    for (size_t i = 0; ahead->source != NULL && i < ahead->count && !is_full(ahead); i++) {
        size_t range = ahead->turn++ % ahead->count;
        size_t count = 0;

        if (!ahead->readings[range].done && !take(ahead, range, &count)) {
            ahead->source = NULL;
        }
        if (count > 0) {
            return true;
        }
    }
    return false;
}

void read_ahead_take(struct read_ahead *ahead, int64_t *from, int32_t *epochs,
                     struct records *records_out)
{
    assert(!ahead->needs_schema); /* that record isn't decoded */
    for (size_t i = 0; i < ahead->count; i++) {
        from[i] = ahead->readings[i].next;
        epochs[i] = ahead->readings[i].epoch;
    }
    *records_out = ahead->records;
    ahead->records = (struct records){0};
    if (ahead->source != NULL) {
        source_fetch_slowly(ahead->source);
    }
    ahead->source = NULL;
}
