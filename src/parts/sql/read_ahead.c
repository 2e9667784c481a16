/* What can go wrong: brokers are silent, a range can't be read on, or the rest of it is empty (a
 * compacted tail). Then the reading ends early, and the batch meets the same in its turn, when it
 * can wait and tell. */
#include "parts/sql/read_ahead.h"

#include "base/mem.h"
#include "parts/sql/batch_load.h"

#include <stdlib.h>
#include <string.h>

enum { TAKE_MAX = 500 };

void read_ahead_drop(struct read_ahead *ahead)
{
    definition_deinit(&ahead->definition);
    free(ahead->ranges);
    free(ahead->left);
    free(ahead->is_done);
    records_deinit(&ahead->records);
    *ahead = (struct read_ahead){0};
}

void read_ahead_begin(struct read_ahead *ahead, struct source *source,
                      struct translator *translator, const struct batch *batch, size_t bytes_max)
{
    size_t count = batch->range_count;
    struct read_ahead before = *ahead;
    struct err met_again;

    *ahead = (struct read_ahead){
        .translator = translator,
        .bytes_max = bytes_max,
        .ranges = mem_array(count, sizeof(*ahead->ranges)),
        .range_count = count,
        .left = mem_array(count, sizeof(*ahead->left)),
        .is_done = mem_array(count, sizeof(*ahead->is_done)),
    };
    definition_copy(&batch->definition, &ahead->definition);
    memcpy(ahead->ranges, batch->ranges, count * sizeof(*ahead->ranges));
    memcpy(ahead->left, batch->ranges, count * sizeof(*ahead->left));
    if (source_begin(source, &ahead->definition, ahead->ranges, count, &met_again)) {
        ahead->source = source;
    }
    read_ahead_drop(&before);
}

/* False: the range can't be read on. */
static bool take(struct read_ahead *ahead, size_t range, size_t *count_out)
{
    rd_kafka_message_t *messages[TAKE_MAX];
    struct source_taken taken;
    struct err met_again;

    if (!source_take(ahead->source, range, messages, TAKE_MAX, &taken, &met_again)) {
        return false;
    }
    for (size_t i = 0; i < taken.count; i++) {
        batch_load_add(&ahead->records, range, messages[i]);
        ahead->lacks_schema |= !translator_read(ahead->translator, &ahead->records,
                                                ahead->records.count - 1, NULL, &met_again);
        rd_kafka_message_destroy(messages[i]);
    }
    *count_out = taken.count;
    ahead->left[range].from = taken.position;
    if (!taken.stalled) {
        ahead->left[range].leader_epoch = source_leader_epoch(ahead->source, range);
    }
    if (taken.done) {
        ahead->is_done[range] = true;
        ahead->done++;
    }
    return taken.trouble == SOURCE_FINE && !taken.stalled && !ahead->lacks_schema;
}

static bool is_full(const struct read_ahead *ahead)
{
    return records_size(&ahead->records) >= ahead->bytes_max;
}

bool read_ahead_is_enough(const struct read_ahead *ahead)
{
    return ahead->source != NULL && (is_full(ahead) || ahead->done == ahead->range_count);
}

bool read_ahead_step(struct read_ahead *ahead)
{
    for (size_t i = 0; ahead->source != NULL && i < ahead->range_count && !is_full(ahead); i++) {
        size_t range = ahead->turn++ % ahead->range_count;
        size_t count = 0;

        if (!ahead->is_done[range] && !take(ahead, range, &count)) {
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
    for (size_t i = 0; i < ahead->range_count; i++) {
        from[i] = ahead->left[i].from;
        epochs[i] = ahead->left[i].leader_epoch;
    }
    *records_out = ahead->records;
    ahead->records = (struct records){0};
    if (ahead->source != NULL) {
        source_fetch_slowly(ahead->source);
    }
    ahead->source = NULL;
}
