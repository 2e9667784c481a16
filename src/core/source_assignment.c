/* Which consumer reads which partition.
 *
 *     consumers[0] ──got nothing──► a fresh consumer ──got nothing again──► another …
 *        ▲                                    │
 *        └──── a minute without a retry ──────┘ (source_assignment_fold)
 *
 * A partition goes on with its next record: what its old consumer had fetched ahead is fetched
 * again. A consumer that has lost its last partition is replaced: it reads nothing more, but stays
 * open until its messages are delivered and destroyed (source_close_replaced). */
#include "core/source_internal.h"

#include "base/mem.h"
#include "base/wait.h"
#include "parts/slow/slow_probe.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

enum { FOLD_MS = 60000 };

bool source_assignment_open(struct source *source, struct err *err)
{
    if (!source_consumer_new(source->config, source->purpose, source->expected_partitions, false,
                             &source->consumers[0], err)) {
        return false;
    }
    source->consumer_count = 1;
    source->fold_ms = FOLD_MS;
    return true;
}

void source_assignment_close(struct source *source)
{
    for (size_t i = 0; i < source->consumer_count; i++) {
        source_consumer_free(source->consumers[i]);
    }
    for (size_t i = 0; i < source->replaced_count; i++) {
        source_consumer_free(source->replaced[i]);
    }
    free(source->partitions);
}

struct source_partition *source_assignment_partition(struct source *source, const char *topic,
                                                     int32_t partition)
{
    size_t at;

    if (source_partition_find(source->partitions, source->partition_count, topic, partition, &at)) {
        return source->partitions[at];
    }
    source->partitions =
        mem_grow(source->partitions, source->partition_count + 1, sizeof(source->partitions[0]));
    memmove(&source->partitions[at + 1], &source->partitions[at],
            (source->partition_count - at) * sizeof(source->partitions[0]));
    source->partitions[at] =
        source_consumer_partition(source->consumers[0], topic, partition, source->fd);
    source->partition_count++;
    return source->partitions[at];
}

void source_assignment_end_probe(struct source *source, struct source_partition *partition)
{
    if (partition->probe != NULL) {
        source_probe_free(partition->probe);
        partition->probe = NULL;
        source->probe_count--;
    }
}

/* ── all consumers ───────────────────────────────────────────────────────────────────────────── */

static void set_pace(const struct source *source, const struct source_consumer *consumer)
{
    static const int WAIT_MS[] = {
        [SOURCE_READING] = 10,
        [SOURCE_BETWEEN] = 100,
        [SOURCE_RESTING] = 900,
        [SOURCE_CROWDED] = 100,
    };
    /* A reading must not be given up because a leader keeps its request. */
    int64_t most = source->config->fetch_timeout_ms / 2;

    client_fetch_wait(consumer->client,
                      WAIT_MS[source->pace] < most ? WAIT_MS[source->pace] : (int)most);
}

void source_assignment_pace(struct source *source, enum source_pace pace)
{
    if (source->pace != pace) {
        source->pace = pace;
        for (size_t i = 0; i < source->consumer_count; i++) {
            set_pace(source, source->consumers[i]);
        }
    }
}

void source_assignment_add(struct source *source, struct source_consumer *consumer)
{
    source->consumers[source->consumer_count++] = consumer;
    set_pace(source, consumer);
}

bool source_assignment_apply(struct source *source, struct err *err)
{
    for (size_t i = 0; i < source->consumer_count; i++) {
        if (!source_consumer_apply(source->consumers[i], err)) {
            return false;
        }
    }
    return true;
}

/* ── from one consumer to another ────────────────────────────────────────────────────────────── */

static void put_in_place_of(struct source *source, const struct source_partition *old,
                            struct source_partition *new)
{
    size_t at;
    bool found = source_partition_find(source->partitions, source->partition_count, old->topic,
                                       old->partition, &at);

    assert(found && source->partitions[at] == old);
    (void)found;
    source->partitions[at] = new;
    for (size_t i = 0; i < source->range_count; i++) {
        if (source->reading[i] == old) {
            source->reading[i] = new;
        }
    }
}

void source_assignment_move(struct source *source, struct source_partition *partition,
                            struct source_consumer *to)
{
    struct source_partition *old = partition;
    struct source_partition *new =
        source_consumer_partition(to, old->topic, old->partition, source->fd);
    bool assigned = old->assigned;

    assert(old->consumer != to);
    source_consumer_unassign(old->consumer, old);
    new->next = new->seen = old->next;
    new->epoch = old->epoch;
    new->in_batch = old->in_batch;
    new->waiting = old->waiting;
    new->had_turn = old->had_turn;
    new->turn = old->turn;
    old->waiting = false;
    new->damaged_tries = old->damaged_tries;
    new->probe = old->probe; /* it asks about the log, whoever reads that */
    old->probe = NULL;
    if (assigned) {
        source_consumer_expect(to, new->topic);
        source_consumer_assign_compared(to, new, old->next, old->epoch);
        new->missing_since_ms = old->missing_since_ms; /* another consumer doesn't bring it back */
    }
    put_in_place_of(source, old, new);
}

void source_assignment_move_all(struct source *source, const struct source_consumer *from,
                                struct source_consumer *to)
{
    for (size_t i = 0; i < source->partition_count; i++) {
        if (source->partitions[i]->consumer == from) {
            source_assignment_move(source, source->partitions[i], to);
        }
    }
}

void source_assignment_replace(struct source *source, struct source_consumer *consumer)
{
    if (consumer != NULL) {
        assert(source->replaced_count < SOURCE_REPLACED_MAX + SOURCE_CONSUMERS_MAX);
        source->replaced[source->replaced_count++] = consumer;
    }
}

static bool has_partition(const struct source *source, const struct source_consumer *consumer)
{
    for (size_t i = 0; i < source->partition_count; i++) {
        if (source->partitions[i]->consumer == consumer) {
            return true;
        }
    }
    return false;
}

bool source_assignment_replace_unused(struct source *source, struct err *err)
{
    size_t kept = 0;
    bool fine = true;

    for (size_t i = 0; i < source->consumer_count; i++) {
        struct source_consumer *consumer = source->consumers[i];

        if (has_partition(source, consumer)) {
            source->consumers[kept++] = consumer;
            continue;
        }
        fine = fine && source_consumer_apply(consumer, err);
        source_assignment_replace(source, consumer);
    }
    source->consumer_count = kept;
    return fine;
}

bool source_assignment_fold(struct source *source, struct err *err)
{
    size_t most = 0;

    if (source->consumer_count == 1 || source->replaced_count >= SOURCE_REPLACED_MAX ||
        wait_now_ms() - source->retried_ms < source->fold_ms) {
        return true;
    }
    for (size_t i = 1; i < source->consumer_count; i++) {
        most = source->consumers[i]->assigned > source->consumers[most]->assigned ? i : most;
    }
    for (size_t i = 0; i < source->consumer_count; i++) {
        if (i != most) {
            source_assignment_move_all(source, source->consumers[i], source->consumers[most]);
        }
    }
    return source_assignment_replace_unused(source, err);
}
