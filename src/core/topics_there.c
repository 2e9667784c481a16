#include "core/topics_there.h"

#include "base/wait.h"

#include <inttypes.h>

enum { GONE_PAUSE_MS = 100 };

bool topics_is_there(const struct topics *topics, const char *input)
{
    const struct topic_info *info = topic_sides_find(&topics->metadata, SIDE_INPUTS, input);

    return info != NULL && info->partitions > 0;
}

bool topics_is_gone(const struct topics *topics, const struct ledger_input *input)
{
    const struct topic_info *info = topic_sides_find(&topics->metadata, SIDE_INPUTS, input->topic);

    return info != NULL && info->partitions <= input->partition;
}

/* So long the answers have been the same. */
static int64_t known_ms(const struct topic_info *info)
{
    return info->counted_ms - info->counted_since_ms;
}

bool topics_check_missing(const struct topics *topics, const char *input, int64_t missing_ms,
                          struct err *err)
{
    const struct topic_info *info = topic_sides_find(&topics->metadata, SIDE_INPUTS, input);

    if (info != NULL && info->is_hidden) {
        return topic_metadata_refuse_hidden(input, err);
    }
    if (info == NULL || info->partitions > 0 || known_ms(info) < missing_ms) {
        return true;
    }
    err_set(err, ERR_DECISION, RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART,
            "the input topic '%s' has been missing for %" PRId64 " s", input,
            known_ms(info) / 1000);
    return err_about(err, input);
}

static bool is_doubtful(const struct topic_info *info, int32_t partitions)
{
    return info != NULL && !info->is_hidden && info->partitions < partitions &&
           known_ms(info) < TOPIC_GONE_MS;
}

/* A topic of the definition in force that has been gone, in whole or in part, for a moment only;
 * NULL = none. */
static const char *find_doubtful(const struct topics *topics)
{
    const struct definition *definition = topics_definition_in_force(topics);

    for (size_t i = 0; i < topics->inputs.count; i++) {
        const struct ledger_input *input = &topics->inputs.items[i];

        if (is_doubtful(topic_sides_find(&topics->metadata, SIDE_INPUTS, input->topic),
                        input->partition + 1) &&
            topics_reads_input(topics, definition, input)) {
            return input->topic;
        }
    }
    for (size_t i = 0; i < definition->output_count; i++) {
        const struct definition_output *output = &definition->outputs[i];

        if (is_doubtful(topic_sides_find(&topics->metadata, SIDE_OUTPUTS, output->topic),
                        output->partitions)) {
            return output->topic;
        }
    }
    for (size_t i = 0; i < topics->outputs.count; i++) { /* error topics, too */
        const struct output *output = &topics->outputs.items[i];

        if (output->reached &&
            is_doubtful(topic_sides_find(&topics->metadata, SIDE_OUTPUTS, output->topic),
                        output->partition + 1)) {
            return output->topic;
        }
    }
    return NULL;
}

bool topics_make_sure(struct topics *topics, struct err *err)
{
    struct patience patience = loop_patience(&topics->runtime->loop, -1);
    struct err trouble;
    const char *topic;
    struct wait wait;

    wait_init(&wait, &patience);
    if (find_doubtful(topics) != NULL &&
        !topic_sides_find_hidden(&topics->metadata, &patience, err)) {
        return false;
    }
    while ((topic = find_doubtful(topics)) != NULL) {
        err_set(&trouble, ERR_TEMPORARY, RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART,
                "a broker says that the topic '%s' isn't there, or has fewer partitions", topic);
        if (!wait_pause(&wait, GONE_PAUSE_MS, &trouble) ||
            !topic_sides_refresh(&topics->metadata, &patience, &trouble)) {
            *err = trouble;
            return false;
        }
    }
    return true;
}

bool topics_has_output(const struct topics *topics, const struct output *output)
{
    const struct topic_info *info =
        topic_sides_find(&topics->metadata, SIDE_OUTPUTS, output->topic);

    return info == NULL || output->partition < info->partitions; /* NULL: an error topic */
}
