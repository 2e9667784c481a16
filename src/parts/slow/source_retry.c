/* A fresh consumer for readings that got nothing, and the end of the consumers that it replaces.
 *
 * There are at most SOURCE_CONSUMERS_MAX. A further one takes over the partitions of consumers[1],
 * the oldest but the first, too. */
#include "core/source.h"

#include "base/log.h"
#include "base/wait.h"
#include "kafka/client_reaper.h"
#include "core/source_internal.h"

#include <assert.h>

enum { CLOSING_MAX = 8 }; /* consumers that are being closed at the same time */

bool source_can_retry(const struct source *source)
{
    return source->replaced_count < SOURCE_REPLACED_MAX && client_reaper_count() < CLOSING_MAX;
}

bool source_retry(struct source *source, const size_t *indexes, size_t count, struct err *err)
{
    struct source_consumer *fresh;
    struct err trouble;

    assert(count > 0 && source_can_retry(source));
    source->retried_ms = wait_now_ms();
    if (!source_consumer_new(source->config, source->purpose, source->expected_partitions, true,
                             &fresh, &trouble)) {
        log_warning("no fresh consumer: %s; going on with the one there is", trouble.text);
        return true;
    }
    source_assignment_add(source, fresh);
    for (size_t i = 0; i < count; i++) {
        assert(indexes[i] < source->range_count);
        source_assignment_move(source, source->reading[indexes[i]], fresh);
    }
    for (size_t i = 0; i < count; i++) {
        source_budget_retried(source, indexes[i]);
    }
    if (!source_assignment_replace_unused(source, err)) {
        return false;
    }
    if (source->consumer_count > SOURCE_CONSUMERS_MAX) {
        source_assignment_move_all(source, source->consumers[1], fresh);
        if (!source_assignment_replace_unused(source, err)) {
            return false;
        }
    }
    return source_assignment_apply(source, err);
}

bool source_has_replaced(const struct source *source)
{
    return source->replaced_count > 0;
}

void source_close_replaced(struct source *source)
{
    for (size_t i = 0; i < source->replaced_count; i++) {
        source_consumer_close(source->replaced[i]);
    }
    source->replaced_count = 0;
    (void)client_reaper_count(); /* joins the threads of those that have closed */
}
