/* Second readers: which consumer goes on with a reading, and the end of consumers that nobody
 * needs.
 *
 *     consumers[0] ──slow──► a second one ──slow again──► another …
 *        ▲                        │
 *        └─ a minute without that ┘ (fold)
 *
 * A partition goes on with its next record: what its old consumer had fetched ahead is fetched
 * again. */
#include "job/guards/slow_fetch_second.h"

#include "base/clock.h"
#include "base/log.h"
#include "job/core/source_internal.h"
#include "kafka/client_reaper.h"

#include <assert.h>

enum {
    CLOSING_MAX = 8,  /* consumers that are being closed at the same time */
    QUIET_MS = 60000, /* so long after the last second reader one consumer reads all again */
};

static void move(struct source_partition *partition, struct source_consumer *to)
{
    bool was_assigned = partition->assigned;
    int64_t missing_since_ms = partition->missing_since_ms;

    if (partition->consumer == to) {
        return;
    }
    source_unassign(partition);
    source_partition_give(partition, to);
    if (was_assigned) {
        source_assign(partition, partition->next, partition->epoch);
        partition->missing_since_ms = missing_since_ms; /* another consumer doesn't bring it back */
    }
}

static void move_all(struct source *source, const struct source_consumer *from,
                     struct source_consumer *to)
{
    for (size_t i = 0; i < source->partition_count; i++) {
        if (from == NULL || source->partitions[i]->consumer == from) {
            move(source->partitions[i], to);
        }
    }
}

/* Those that have lost their last partition are replaced. To be applied before. */
static void replace_unused(struct source *source)
{
    size_t kept = 0;

    for (size_t i = 0; i < source->consumer_count; i++) {
        struct source_consumer *consumer = source->consumers[i];
        size_t at = 0;

        while (at < source->partition_count && source->partitions[at]->consumer != consumer) {
            at++;
        }
        if (at < source->partition_count) {
            source->consumers[kept++] = consumer;
        } else {
            assert(source->slow.replaced_count < SLOW_REPLACED_MAX + SLOW_CONSUMERS_MAX);
            source->slow.replaced[source->slow.replaced_count++] = consumer;
        }
    }
    source->consumer_count = kept;
}

static bool fold(struct source *source, struct err *err)
{
    struct source_consumer *most = source->consumers[0];

    for (size_t i = 1; i < source->consumer_count; i++) {
        most = source->consumers[i]->assigned > most->assigned ? source->consumers[i] : most;
    }
    move_all(source, NULL, most);
    if (!source_apply(source, err)) {
        return false;
    }
    replace_unused(source);
    return true;
}

static void end_probes(struct source *source)
{
    for (size_t i = 0; i < source->partition_count && source->slow.probe_count > 0; i++) {
        slow_fetch_forget(source, source->partitions[i]);
    }
}

bool slow_fetch_begin(struct source *source, struct err *err)
{
    end_probes(source);
    if (source->consumer_count == 1 || clock_monotonic_ms() - source->slow.moved_ms < QUIET_MS) {
        return true;
    }
    if (source->slow.replaced_count >= SLOW_REPLACED_MAX) {
        return true; /* too many wait to be closed already */
    }
    return fold(source, err);
}

void slow_fetch_free(struct source *source)
{
    end_probes(source);
    for (size_t i = 0; i < source->slow.replaced_count; i++) {
        source_consumer_free(source->slow.replaced[i], true);
    }
}

bool slow_fetch_second_can_begin(const struct source *source)
{
    return source->slow.replaced_count < SLOW_REPLACED_MAX && client_reaper_count() < CLOSING_MAX;
}

void slow_fetch_second_close(struct source *source)
{
    for (size_t i = 0; i < source->slow.replaced_count; i++) {
        source_consumer_free(source->slow.replaced[i], false);
    }
    source->slow.replaced_count = 0;
    (void)client_reaper_count(); /* joins the threads of those that have closed */
}

static struct source_consumer *other_than(const struct source *source,
                                          const struct source_consumer *consumer)
{
    return source->consumers[source->consumers[0] == consumer ? 1 : 0];
}

bool slow_fetch_second_begin(struct source *source, const size_t *indexes, size_t count,
                             bool is_fresh, struct err *err)
{
    struct source_consumer *last;
    struct err trouble;

    /* Not the closing clients: another part may have ended one since the caller asked. */
    assert(count > 0 && source->slow.replaced_count < SLOW_REPLACED_MAX);
    source->slow.moved_ms = clock_monotonic_ms();
    if ((is_fresh || source->consumer_count == 1) && !source_consumer_add(source, &trouble)) {
        log_warning("cannot create a fresh consumer for a slow fetch: %s; the job continues with "
                    "its current consumer",
                    trouble.text);
        return true;
    }
    last = source->consumers[source->consumer_count - 1];
    for (size_t i = 0; i < count; i++) {
        struct source_partition *partition = source->readings[indexes[i]].partition;

        move(partition, is_fresh ? last : other_than(source, partition->consumer));
    }
    for (size_t i = 0; i < count && is_fresh; i++) {
        source_budget_give_way(source, source->readings[indexes[i]].partition, false);
    }
    if (!source_apply(source, err)) {
        return false;
    }
    if (is_fresh) {
        replace_unused(source);
    }
    if (source->consumer_count > SLOW_CONSUMERS_MAX) {
        move_all(source, source->consumers[1], last);
        if (!source_apply(source, err)) {
            return false;
        }
        replace_unused(source);
    }
    return true;
}
