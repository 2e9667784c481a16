/* Outputs that take no records because too few of their replicas are in sync.
 *
 * The brokers refuse each request then (NOT_ENOUGH_REPLICAS). librdkafka tries again, and tells
 * nobody why. */
#include "core/topics_replicas.h"

#include <inttypes.h>
#include <stdio.h>

enum { ANSWER_MS = 500 };

void topics_replicas_describe(struct topics *topics, char *text, size_t size)
{
    const struct definition *definition = topics_definition_in_force(topics);
    struct patience patience = loop_patience(&topics->runtime->loop, ANSWER_MS);
    struct err trouble;

    text[0] = '\0';
    topics_ask_and_wait(topics); /* min.insync.replicas */
    if (!topic_sides_refresh(&topics->metadata, &patience, &trouble)) {
        return;
    }
    for (size_t i = 0; i < definition->output_count && text[0] == '\0'; i++) {
        const struct topic_info *info =
            topic_sides_find(&topics->metadata, SIDE_OUTPUTS, definition->outputs[i].topic);

        /* Brokers want no more than there are. */
        if (info != NULL && info->in_sync < info->min_in_sync && info->in_sync < info->replicas) {
            snprintf(text, size,
                     "output '%s'[%" PRId32 "] has %" PRId32
                     " of its replicas in sync, and its min.insync.replicas is %" PRId32
                     ": start the brokers that are away",
                     info->topic, info->fewest, info->in_sync, info->min_in_sync);
        }
    }
}
