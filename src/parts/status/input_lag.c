/* How far the job is behind, also while it makes no plan.
 *
 * A plan asks where its inputs end, and that is mostly enough. It isn't
 *   - while something keeps the job from planning: outputs that are away, a full disk, long SQL;
 *   - for topics that stand still, which no plan reads;
 *   - with isolation.level=read_committed: a plan asks for the last stable offset, and records may
 *     wait behind it for the end of a transaction.
 *
 * What goes wrong here is of no consequence: the job meets it itself, and tells. */
#include "parts/status/input_lag.h"

#include "base/mem.h"
#include "config/config_list.h"
#include "core/topics_there.h"

#include <stdlib.h>
#include <string.h>

enum {
    LOOK_MS = 10000,        /* so old may the ends be while no plan asks for them, */
    LOOK_STABLE_MS = 60000, /* … and while plans ask for the last stable offsets */
    NOTE_MS = 10000,        /* the ledger gets them so often */
};

static bool is_due(const struct planner *planner, int64_t now_ms)
{
    bool left_out = planner->topics->missing.count > 0; /* plans say nothing of these */
    int64_t age_ms = left_out || now_ms - planner->ends_ms >= LOOK_MS ? LOOK_MS : LOOK_STABLE_MS;

    return now_ms - planner->runtime->clock_began_ms >= age_ms &&
           now_ms - planner->lag.asked_ms >= age_ms &&
           (left_out || now_ms - planner->log_ends_ms >= age_ms);
}

/* Every partition that is ours, of the topics in the settings. The names are copies: the topics'
 * list may be made anew before the answer comes. */
static void list_partitions(const struct topics *topics, struct lag_look *look)
{
    bool is_open = topics->metadata.known[SIDE_INPUTS] != NULL; /* a start may wait before that */
    const char *topic = "";
    char *name = NULL; /* NULL = the settings don't have the topic any more */

    look->items = mem_array(topics->inputs.count, sizeof(*look->items));
    for (size_t i = 0; i < topics->inputs.count; i++) {
        const struct ledger_input *input = &topics->inputs.items[i];

        if (strcmp(topic, input->topic) != 0) {
            topic = input->topic;
            name = config_list_has(&topics->config->input_topics, topic) ? mem_text(topic) : NULL;
            if (name != NULL) {
                config_list_add(&look->names, name);
            }
        }
        if (name != NULL && (!is_open || !topics_is_gone(topics, input)) &&
            shards_state(&topics->shards, topic, input->partition) == SHARD_OURS) {
            look->items[look->count++] =
                (struct listed_offset){.topic = name, .partition = input->partition};
        }
    }
}

void input_lag_forget(struct planner *planner)
{
    struct lag_look *look = &planner->lag;

    list_offsets_free(look->question);
    look->question = NULL;
    free(look->items);
    look->items = NULL;
    look->count = 0;
    config_list_deinit(&look->names);
}

static void ask(struct planner *planner, int64_t now_ms)
{
    struct lag_look *look = &planner->lag;

    look->asked_ms = now_ms;
    list_partitions(planner->topics, look);
    look->question = list_offsets_ask(planner->runtime->admin[SIDE_INPUTS], OFFSET_LOG_END,
                                      look->items, look->count);
}

static void take_answer(struct planner *planner)
{
    struct ledger_inputs *inputs = &planner->topics->inputs;
    struct lag_look *look = &planner->lag;
    bool done = false;
    struct err ignored;

    if (!list_offsets_wait(look->question, 0, &done, &ignored)) {
        input_lag_forget(planner); /* brokers are away */
        return;
    }
    if (!done) {
        return;
    }
    for (size_t i = 0; i < look->count; i++) {
        const struct listed_offset *end = &look->items[i];
        int64_t input = ledger_inputs_find(inputs, end->topic, end->partition);

        if (input >= 0 && end->error == RD_KAFKA_RESP_ERR_NO_ERROR) {
            inputs->items[input].end_offset = end->offset;
            planner->log_ends_ms = look->asked_ms;
        }
    }
    input_lag_forget(planner);
}

static bool is_behind(const struct ledger_inputs *inputs)
{
    for (size_t i = 0; i < inputs->count; i++) {
        if (inputs->items[i].end_offset > inputs->items[i].next_offset) {
            return true;
        }
    }
    return false;
}

void input_lag_turn(struct planner *planner)
{
    const struct runtime *runtime = planner->runtime;
    int64_t now_ms = clock_now_ms(&runtime->clock);

    if (planner->lag.question != NULL) {
        take_answer(planner);
    } else if (is_due(planner, now_ms)) {
        ask(planner, now_ms);
    }
    if (planner->log_ends_ms > planner->lag.noted_ms && now_ms - planner->lag.noted_ms >= NOTE_MS &&
        (!is_behind(&planner->topics->inputs) ||
         ledger_note_ends(runtime->ledger, &planner->topics->inputs, now_ms))) {
        planner->lag.noted_ms = now_ms;
    }
}
