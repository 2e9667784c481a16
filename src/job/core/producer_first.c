/* R12, the first record. After a recovery, a broker's "success" may be about a dead producer's
 * record with the same sequence number. So each partition's first record travels alone, and counts
 * only when a reading has shown it. All partitions do that side by side.
 *
 *     FIRST_DUE ─► FIRST_ADDED ─► FIRST_SENT ─► acknowledged: in `firsts` ─ read ─► FIRST_NONE
 *                  alone in an        └──── the partition's later bundles are withheld ────┘
 *                  open bundle
 *
 * A first record that isn't read breaks the producer. The withheld bundles are never sent then. */
#include "job/core/producer_internal.h"

#include "base/clock.h"
#include "base/mem.h"

#include <stdlib.h>

void producer_first_note(struct producer *producer, const struct first_ack *first)
{
    if (producer->broken) {
        producer->unknown++;
        return;
    }
    if (producer->first_count == 0) {
        producer->firsts_ms = clock_monotonic_ms();
    }
    producer->firsts = mem_grow(producer->firsts, producer->first_count + 1, sizeof(*first));
    producer->firsts[producer->first_count++] = *first;
}

bool producer_first_withholds(struct producer *producer, struct bundle *bundle)
{
    const struct producer_topic *topic = rd_kafka_topic_opaque(bundle->topic);
    struct output *to = &producer->outputs->items[topic->outputs[bundle->partition]];

    if (to->first == FIRST_ADDED) {
        to->first = FIRST_SENT;
        return false;
    }
    if (to->first != FIRST_SENT || producer->broken) {
        return false;
    }
    producer->withheld =
        mem_grow(producer->withheld, producer->withheld_count + 1, sizeof(struct bundle *));
    producer->withheld[producer->withheld_count++] = bundle;
    return true;
}

/* Each bundle that must still wait comes back into the list, in its order. */
static void withheld_send(struct producer *producer)
{
    struct bundle **bundles = producer->withheld;
    size_t count = producer->withheld_count;

    producer->withheld = NULL;
    producer->withheld_count = 0;
    for (size_t i = 0; i < count; i++) {
        producer_send_bundle(producer, bundles[i]);
    }
    free(bundles);
}

void producer_first_give_up(struct producer *producer)
{
    producer->unknown += producer->first_count;
    producer->first_count = 0;
    for (size_t i = 0; i < producer->withheld_count; i++) {
        producer_note_unsent(producer, producer->withheld[i], RD_KAFKA_RESP_ERR__PURGE_QUEUE);
    }
    producer->withheld_count = 0;
}

void producer_prove(struct producer *producer, int after_ms)
{
    if (producer->first_count == 0 || producer->broken ||
        clock_monotonic_ms() - producer->firsts_ms < after_ms) {
        return;
    }
    if (!producer->owner.read_firsts(producer->owner.arg, producer->firsts, producer->first_count,
                                     &producer->trouble)) {
        producer->broken = true;
        return;
    }
    for (size_t i = 0; i < producer->first_count; i++) {
        const struct first_ack *first = &producer->firsts[i];

        producer->outputs->items[first->output].first = FIRST_NONE;
        producer_count_delivered(producer, first->output, first->offset, &first->origin);
        producer_set_sequence(producer, first->output);
    }
    producer->firsts_open -= producer->first_count;
    producer->first_count = 0;
    withheld_send(producer);
}
