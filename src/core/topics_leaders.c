#include "core/topics_leaders.h"

#include "base/wait.h"
#include "parts/held/held.h"

#include <inttypes.h>

enum { LEADERLESS_MS = 30000 }; /* an election takes less */

bool topics_leaders_check(const struct topics *topics, const char *input, struct err *err)
{
    const struct topic_info *info = topic_sides_find(&topics->metadata, SIDE_INPUTS, input);
    int64_t since_ms = info == NULL ? 0 : info->leaderless_since_ms;

    if (since_ms == 0 || wait_now_ms() - since_ms < LEADERLESS_MS ||
        !topics_can_hold(topics, input)) {
        return true;
    }
    err_set(err, ERR_DECISION, RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE,
            "no broker has led its partition %" PRId32 " for %" PRId64
            " s: start the brokers that have its replicas",
            info->leaderless, (wait_now_ms() - since_ms) / 1000);
    return err_about(err, input);
}

static bool has_leaders(const struct topics *topics, const char *input)
{
    const struct topic_info *info = topic_sides_find(&topics->metadata, SIDE_INPUTS, input);

    return info != NULL && info->leaderless_since_ms == 0;
}

void topics_leaders_look(struct topics *topics)
{
    const struct config_list *inputs = &topics->runtime->config->input_topics;
    struct err why;

    for (size_t i = 0; i < topics->held_count; i++) {
        if (topics->held[i].cause == RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE &&
            has_leaders(topics, topics->held[i].topic)) {
            topics->held[i].again_ms = 0;
        }
    }
    for (size_t i = 0; i < inputs->count; i++) {
        if (!topics_is_held(topics, inputs->items[i]) &&
            !topics_leaders_check(topics, inputs->items[i], &why)) {
            topics_hold(topics, &why);
        }
    }
}
