/* Counting partitions again. */
#include "core/topics_refresh.h"

#include "parts/acls/acls.h"
#include "core/topics_inputs.h"
#include "parts/patterns/patterns.h"
#include "core/topics_wait.h"

bool topics_refresh(struct topics *topics, bool *counted_out, struct err *err)
{
    int64_t now_ms = clock_now_ms(&topics->runtime->clock);
    bool suspicious = topics->counted_ms == 0; /* topics_recheck_soon was called */

    if (topic_sides_step(&topics->metadata, 0) && suspicious) {
        topics_ask(topics);
    }
    *counted_out = !topics_are_counted(topics) || topics_patterns_are_due(topics);
    if (!*counted_out) {
        return true;
    }
    if (!topics_wait(topics, err)) {
        return false;
    }
    suspicious |= topics->asked_ms >= now_ms; /* the list is another one */
    topic_sides_step(&topics->metadata, suspicious ? METADATA_WAIT_MS : 0);
    return topics_make_definition(topics, err) && topics_inputs_check_ids(topics, err) &&
           topics_acls_check(topics, err) && topics_inputs_take_up(topics, err) &&
           topics_inputs_learn_ids(topics, err) &&
           topics_arrange_outputs(topics, &topics->definition, err);
}
