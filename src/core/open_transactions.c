/* Input records that wait for the end of somebody's transaction.
 *
 * With isolation.level=read_committed an input ends, for the job, where its oldest open transaction
 * begins. So a transaction that never ends looks as if nothing came any more. What was in the log a
 * minute ago and still can't be read waits for such a transaction. */
#include "core/open_transactions.h"

#include "base/log.h"
#include "base/mem.h"
#include "config/config_tools.h"
#include "core/plan_ends.h"

#include <inttypes.h>
#include <stdlib.h>

enum { LOOK_MS = 60000 };

char *open_transactions_advice(const struct config *config, enum side side, const char *topic,
                               int32_t partition, int64_t offset)
{
    char *reach = config_tools_reach(config, side);
    char *advice = mem_print(
        "whose it is: kafka-transactions.sh %s describe-producers --topic %s --partition %" PRId32
        "; to end it, if its producer is gone: kafka-transactions.sh %s abort --topic %s "
        "--partition %" PRId32 " --start-offset %" PRId64,
        reach, topic, partition, reach, topic, partition, offset);

    free(reach);
    return advice;
}

/* Have both ends been asked since the last look? Only then they can be compared with it. */
static bool is_due(const struct planner *planner, int64_t now_ms)
{
    return planner->runtime->config->isolation == ISOLATION_READ_COMMITTED &&
           now_ms - planner->looked_ms >= LOOK_MS && planner->ends_ms > planner->looked_ms &&
           planner->log_ends_ms > planner->looked_ms && plan_end_offsets_known(planner);
}

/* True: records have begun to wait. `stable`: the last stable offset. */
static bool judge(int64_t stable, struct written *written, int64_t log_end)
{
    bool waits = stable < written->until;
    bool is_new = waits && !written->told;

    if (!waits) {
        written->until = log_end;
    }
    written->told = waits;
    return is_new;
}

static void tell(const struct planner *planner, const struct ledger_input *input, int64_t stable,
                 size_t others)
{
    char *advice = open_transactions_advice(planner->runtime->config, SIDE_INPUTS, input->topic,
                                            input->partition, stable);
    char *more = others > 0 ? mem_print(", as in %zu other input partitions", others) : NULL;

    log_warning("input '%s'[%" PRId32 "]: a transaction is open at offset %" PRId64 ", and %" PRId64
                " offsets wait for its end (isolation.level=read_committed)%s; %s",
                input->topic, input->partition, stable, input->end_offset - stable,
                more != NULL ? more : "", advice);
    free(more);
    free(advice);
}

static void judge_all(struct planner *planner)
{
    const struct topics *topics = planner->topics;
    const struct ledger_input *first = NULL;
    int64_t first_stable = 0;
    size_t waiting = 0;
    size_t at = 0;

    for (int64_t i = topics_next_input(topics, -1); i >= 0; i = topics_next_input(topics, i)) {
        const struct ledger_input *input = &topics->inputs.items[i];
        int64_t stable = planner->ends[at++].offset;

        if (judge(stable, &planner->written[i], input->end_offset) && waiting++ == 0) {
            first = input;
            first_stable = stable;
        }
    }
    if (first != NULL) {
        tell(planner, first, first_stable, waiting - 1);
    }
}

void open_transactions_look(struct planner *planner)
{
    const struct topics *topics = planner->topics;
    int64_t now_ms = clock_now_ms(&planner->runtime->clock);

    if (!is_due(planner, now_ms)) {
        return;
    }
    planner->looked_ms = now_ms;
    if (planner->written_count != topics->inputs.count) {
        free(planner->written);
        planner->written_count = topics->inputs.count;
        planner->written = mem_array(planner->written_count, sizeof(*planner->written));
    }
    judge_all(planner);
}

size_t open_transactions_count(const struct planner *planner)
{
    const struct topics *topics = planner->topics;
    size_t count = 0;

    for (size_t i = 0; i < planner->written_count; i++) {
        count += planner->written[i].told &&
                 topics_reads_input(topics, &topics->definition, &topics->inputs.items[i]);
    }
    return count;
}
