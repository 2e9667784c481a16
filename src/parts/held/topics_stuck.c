#include "parts/held/topics_stuck.h"

#include "kafka/client.h"
#include "parts/acls/acls.h"
#include "parts/held/held.h"
#include "core/topics_there.h"

/* Another reason, such as a record that is refused, is the topic's own. */
static bool may_be_shared(const struct err *why)
{
    return why->cause == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED ||
           client_errors_is_missing((rd_kafka_resp_err_t)why->cause);
}

bool topics_hold_stuck(struct topics *topics, const struct err *why)
{
    const struct definition *definition = topics_definition_in_force(topics);
    struct patience patience = loop_patience(&topics->runtime->loop, METADATA_WAIT_MS);
    struct err err;

    if (!topics_hold(topics, why)) {
        return false;
    }
    if (!may_be_shared(why) || !topic_sides_refresh(&topics->metadata, &patience, &err) ||
        !topics_make_sure(topics, &err)) {
        return true; /* the others show later */
    }
    topics_acls_ask(topics);
    for (size_t i = 0; i < definition->input_count; i++) {
        const char *input = definition->inputs[i].topic;

        loop_alive(&topics->runtime->loop);
        if (!topics_is_held(topics, input) &&
            (!topics_check_missing(topics, input, TOPIC_GONE_MS, &err) ||
             !topics_acls_check_input(topics, i, &err))) {
            topics_hold(topics, &err);
        }
    }
    return true;
}
