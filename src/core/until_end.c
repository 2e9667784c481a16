/* --until-end. */
#include "core/until_end.h"

#include "base/mem.h"
#include "kafka/group_offsets.h"

#include <stdlib.h>
#include <string.h>

enum { OTHERS_ASK_MS = 500, OTHERS_WAIT_MS = 3000 };

/* Several processes share the job: have they done the rest? Their offsets are the group's. */
static bool have_others_reached(struct planner *planner)
{
    struct runtime *runtime = planner->runtime;
    struct patience patience = loop_patience(&runtime->loop, OTHERS_WAIT_MS);
    int64_t now_ms = clock_now_ms(&runtime->clock);
    struct group_offset *items;
    struct err trouble;
    bool reached;

    if (now_ms - planner->others_asked_ms < OTHERS_ASK_MS) {
        return false;
    }
    planner->others_asked_ms = now_ms;
    items = mem_array(planner->goal_count, sizeof(*items));
    for (size_t i = 0; i < planner->goal_count; i++) {
        items[i] = (struct group_offset){.topic = planner->goals[i].topic,
                                         .partition = planner->goals[i].partition};
    }
    reached =
        group_offsets_read(runtime->admin[SIDE_INPUTS], runtime->config->group_id,
                           OFFSETS_AS_THEY_ARE, items, planner->goal_count, &patience, &trouble);
    for (size_t i = 0; reached && i < planner->goal_count; i++) {
        reached = items[i].offset >= planner->goals[i].offset;
    }
    free(items);
    return reached;
}

bool until_end_is_reached(struct planner *planner)
{
    const struct topics *topics = planner->topics;

    for (size_t i = 0; i < topics->inputs.count; i++) {
        const struct ledger_input *input = &topics->inputs.items[i];

        if (shards_state(&topics->shards, input->topic, input->partition) == SHARD_OURS &&
            input->next_offset < until_end_of(planner, input->topic, input->partition)) {
            return false;
        }
    }
    return !topics->shards.shared || have_others_reached(planner);
}

static int compare_goals(const void *a, const void *b)
{
    const struct listed_offset *left = a;
    const struct listed_offset *right = b;
    int by_topic = strcmp(left->topic, right->topic);

    return by_topic != 0
               ? by_topic
               : (left->partition > right->partition) - (left->partition < right->partition);
}

int64_t until_end_of(const struct planner *planner, const char *topic, int32_t partition)
{
    const struct listed_offset wanted = {.topic = topic, .partition = partition};
    const struct listed_offset *found;

    if (!planner->until_end) {
        return INT64_MAX;
    }
    found = bsearch(&wanted, planner->goals, planner->goal_count, sizeof(*found), compare_goals);
    return found == NULL ? 0 : found->offset; /* added since, or no longer read */
}

bool until_end_begin(struct planner *planner, struct err *err)
{
    const struct topics *topics = planner->topics;
    bool committed = planner->runtime->config->isolation == ISOLATION_READ_COMMITTED;
    struct patience patience = loop_patience(&planner->runtime->loop, -1);

    planner->goals = mem_array(topics->inputs.count, sizeof(*planner->goals));
    for (size_t i = 0; i < topics->inputs.count; i++) { /* those of other processes too */
        const struct ledger_input *input = &topics->inputs.items[i];

        if (definition_find_input(&topics->definition, input->topic) >= 0) {
            planner->goals[planner->goal_count++] = (struct listed_offset){
                .topic = mem_text(input->topic), .partition = input->partition};
        }
    }
    return list_offsets_get(planner->runtime->admin[SIDE_INPUTS],
                            committed ? OFFSET_LAST_STABLE : OFFSET_LOG_END, planner->goals,
                            planner->goal_count, &patience, err);
}
