/* Which outputs a look goes through, and from where on. */
#include "job/core/output_scan.h"

#include "base/advice.h"
#include "base/mem.h"
#include "config/config_tools.h"
#include "job/core/keeper.h"
#include "job/guards/lost.h"
#include "job/guards/positions.h"
#include "kafka/list_offsets.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

static bool refuse_missing(const struct recovery *recovery, const struct output *output,
                           struct err *err)
{
    const struct batch *batch = &recovery->active->plan;
    const struct topic_info *info =
        topic_sides_find(&recovery->topics->metadata, SIDE_OUTPUTS, output->topic);
    int64_t of = definition_find_output(&batch->definition, output->topic); /* no error topics */

    return err_set(err, ERR_DECISION, 0,
                   "output '%s'[%" PRId32 "] doesn't exist, but the unfinished batch %" PRId64
                   " writes to it: create it again, then restart the job: %s",
                   output->topic, output->partition, batch->number,
                   config_tools_partitions(recovery->runtime->config, SIDE_OUTPUTS, output->topic,
                                           info == NULL ? 0 : info->partitions,
                                           of < 0 ? output->partition + 1
                                                  : batch->definition.outputs[of].partitions)
                       .text);
}

/* ERR_DECISION in words; or where to read from. */
static bool judge(const struct recovery *recovery, const struct output *output,
                  const struct output_found *found, int64_t *from_out, struct err *err)
{
    int64_t batch = recovery->active->plan.number;

    switch (verdict_on_output(found)) {
    case OUTPUT_FINE:
        *from_out = found->place >= 0 ? found->place : found->log_end - TAIL_OFFSETS;
        if (*from_out < found->log_start) {
            *from_out = found->log_start;
        }
        return true;
    case OUTPUT_LOST:
        return lost_refuse(recovery->topics, output, found->other_id ? 0 : found->log_end, err);
    case OUTPUT_LOG_START:
        return err_set(
            err, ERR_DECISION, 0,
            "cannot find out whether batch %" PRId64
            " was delivered: its records would be in output '%s'[%d] from offset %" PRId64
            " on, but the log begins at %" PRId64 " now. " ADVICE_RESOLVE,
            batch, output->topic, (int)output->partition, found->place, found->log_start,
            ADVICE_RESOLVE_COMMANDS);
    case OUTPUT_MISSING:
        return refuse_missing(recovery, output, err);
    }
    return false;
}

static bool choose_one(struct output_scan *scan, size_t index, int64_t log_start, int64_t log_end,
                       struct err *err)
{
    const struct recovery *recovery = scan->recovery;
    const struct output *output = &recovery->topics->outputs.items[index];
    const struct topic_info *info =
        topic_sides_find(&recovery->topics->metadata, SIDE_OUTPUTS, output->topic);
    struct output_found found = {
        .in_doubt = recovery->active->phase == PHASE_IN_DOUBT && output->reached,
        .told = !recovery->topics->keeper->reads_outputs && !scan->committed,
        .exists = info == NULL || output->partition < info->partitions, /* error topics: NULL */
        .other_id = info != NULL && info->topic_id[0] != '\0' && output->topic_id[0] != '\0' &&
                    strcmp(info->topic_id, output->topic_id) != 0,
        /* Acknowledged isn't committed: the ledger's place is below all of the batch */
        .place = scan->committed && output->stored >= 0 ? output->stored : output->place,
        .next = output->next,
        .log_start = log_start,
        .log_end = log_end,
    };
    int64_t from = 0;

    if (!judge(recovery, output, &found, &from, err) ||
        (!found.in_doubt && !positions_check_end(recovery->topics, output, log_end, err))) {
        return false;
    }
    output_scan_add(scan, index, from, log_end);
    return true;
}

bool output_scan_choose(struct output_scan *scan, bool again, struct err *err)
{
    struct runtime *runtime = scan->recovery->runtime;
    const struct topics *topics = scan->recovery->topics;
    bool in_doubt = scan->recovery->active->phase == PHASE_IN_DOUBT;
    struct listed_offset *first = mem_array(topics->outputs.count, sizeof(*first));
    struct listed_offset *last = mem_array(topics->outputs.count, sizeof(*last));
    size_t *chosen = mem_array(topics->outputs.count, sizeof(*chosen));
    size_t count = 0;
    bool ok = true;

    for (size_t i = 0; ok && i < topics->outputs.count; i++) {
        const struct output *output = &topics->outputs.items[i];
        const struct topic_info *info =
            topic_sides_find(&topics->metadata, SIDE_OUTPUTS, output->topic);
        bool needed = in_doubt && output->reached;

        if (!needed &&
            (again || output->looked || (in_doubt && positions_apply(topics, output->topic)))) {
            /* R7, records without our header: what others have written there is judged by today's
             * settings */
            continue;
        }
        if (info != NULL && output->partition >= info->partitions) {
            ok = !needed || choose_one(scan, i, 0, 0, err);
            continue; /* an error topic of another time */
        }
        first[count] =
            (struct listed_offset){.topic = output->topic, .partition = output->partition};
        last[count] = first[count];
        chosen[count++] = i;
    }
    ok = ok && runtime_list_offsets(runtime, SIDE_OUTPUTS, OFFSET_LOG_START, first, count, err) &&
         runtime_list_offsets(runtime, SIDE_OUTPUTS, OFFSET_LOG_END, last, count, err);
    for (size_t i = 0; ok && i < count; i++) {
        ok = choose_one(scan, chosen[i], first[i].offset, last[i].offset, err);
    }
    free(first);
    free(last);
    free(chosen);
    return ok;
}
