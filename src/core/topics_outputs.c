/* Output partitions that have lost records. */
#include "core/topics_outputs.h"

#include "parts/clusters/clusters.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static bool stop(const struct topics *topics, const struct ledger_loss *loss, struct err *err)
{
    const struct config *config = topics->runtime->config;
    const char *path = config_path(config);
    bool is_sql = config_is_sql(config);
    char goes_on[64] = "was emptied";

    if (loss->found_offset > 0) {
        snprintf(goes_on, sizeof(goes_on), "now goes on at %" PRId64, loss->found_offset);
    }
    return err_set(
        err, ERR_DECISION, 0,
        "output '%s'[%d] has lost records: it had them up to offset %" PRId64
        ", and %s (cut by an unclean leader election, or deleted and created again). To go on "
        "without them: oncesink-recover accept-loss %s%s%s",
        loss->topic, (int)loss->partition, loss->known_offset - 1, goes_on, path,
        is_sql ? "" : "; to send them again: oncesink-recover replay ", is_sql ? "" : path);
}

bool topics_losses_stop(const struct topics *topics, const struct output *output,
                        int64_t found_offset, struct err *err)
{
    const struct runtime *runtime = topics->runtime;
    struct ledger_loss loss = {
        .partition = output->partition,
        .known_offset = output->next,
        .found_offset = found_offset,
    };

    snprintf(loss.topic, sizeof(loss.topic), "%s", output->topic);
    return topics_clusters_check_again(topics, SIDE_OUTPUTS, err) &&
           ledger_loss_put(runtime->ledger, &loss, clock_wall_ms(&runtime->clock), err) &&
           stop(topics, &loss, err);
}

bool topics_losses_take_end(const struct topics *topics, struct output *output, int64_t end,
                            struct err *err)
{
    if (end < output->next) {
        return topics_losses_stop(topics, output, end, err);
    }
    outputs_looked_through(output, end, clock_wall_ms(&topics->runtime->clock));
    return true;
}

bool topics_losses_met(const struct topics *topics, struct err *err)
{
    bool ok = true;

    for (size_t i = 0; i < topics->outputs.count; i++) {
        const struct output *output = &topics->outputs.items[i];

        ok =
            (output->lost_at < 0 || topics_losses_stop(topics, output, output->lost_at, err)) && ok;
    }
    return ok;
}

bool topics_losses_check_ids(const struct topics *topics, struct err *err)
{
    const struct topic_info *info = NULL;

    for (size_t i = 0; i < topics->outputs.count; i++) {
        const struct output *output = &topics->outputs.items[i];

        if (i == 0 || strcmp(output->topic, topics->outputs.items[i - 1].topic) != 0) {
            info = definition_find_output(&topics->definition, output->topic) < 0
                       ? NULL /* an error topic */
                       : topic_sides_find(&topics->metadata, SIDE_OUTPUTS, output->topic);
        }
        if (info != NULL && output->next > 0 && info->topic_id[0] != '\0' &&
            output->topic_id[0] != '\0' && strcmp(info->topic_id, output->topic_id) != 0) {
            return topics_losses_stop(topics, output, 0, err);
        }
    }
    return true;
}

bool topics_losses_check(const struct topics *topics, struct err *err)
{
    struct ledger_loss *losses;
    size_t count;
    bool ok;

    if (!ledger_losses_load(topics->runtime->ledger, &losses, &count, err)) {
        return false;
    }
    ok = count == 0 || stop(topics, &losses[0], err);
    free(losses);
    return ok;
}
