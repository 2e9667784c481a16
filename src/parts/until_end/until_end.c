/* --until-end: where the inputs ended at the start. */
#include "parts/until_end/until_end.h"

#include "base/mem.h"
#include "core/keeper.h"
#include "core/plan_ends.h"
#include "protocol/verdicts.h"

#include <stdlib.h>

enum { OTHERS_ASK_MS = 500, OTHERS_WAIT_MS = 3000 };

int64_t until_end_goal(const struct planner *planner, const char *topic, int32_t partition)
{
    const struct listed_offset wanted = {.topic = topic, .partition = partition};
    const struct listed_offset *found;

    found = bsearch(&wanted, planner->goals, planner->goal_count, sizeof(*found),
                    listed_offset_compare);
    return found == NULL ? 0 : found->offset; /* added since, or no longer read */
}

bool until_end_set(struct planner *planner, struct err *err)
{
    const struct topics *topics = planner->topics;

    planner->goals = mem_array(topics->inputs.count, sizeof(*planner->goals));
    for (size_t i = 0; i < topics->inputs.count; i++) { /* those of other processes too */
        const struct ledger_input *input = &topics->inputs.items[i];

        if (definition_find_input(&topics->definition, input->topic) >= 0) {
            planner->goals[planner->goal_count++] = (struct listed_offset){
                .topic = mem_text(input->topic), .partition = input->partition};
        }
    }
    planner->has_goals =
        runtime_list_offsets(planner->runtime, SIDE_INPUTS, plan_ends_kind(planner), planner->goals,
                             planner->goal_count, err);
    return planner->has_goals;
}

/* Several processes share the job: have they done the rest? Their offsets are the group's. */
static bool until_end_others_reached(struct planner *planner)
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
        reached = items[i].offset >= planner->goals[i].offset &&
                  !(items[i].ours && verdict_mark_is_of_lone_part(&items[i].text));
    }
    free(items);
    return reached;
}

int64_t until_end_left(const struct planner *planner)
{
    const struct topics *topics = planner->topics;
    int64_t left = 0;

    if (!planner->has_goals) {
        return -1;
    }
    for (size_t i = 0; i < topics->inputs.count; i++) {
        const struct ledger_input *input = &topics->inputs.items[i];
        const int64_t goal = until_end_goal(planner, input->topic, input->partition);

        if (group_assignment_state(&topics->assignment, input->topic, input->partition) ==
                PARTITION_OWNED &&
            input->next_offset < goal) {
            left += goal - input->next_offset;
        }
    }
    return left;
}

bool until_end_is_reached(struct planner *planner)
{
    return until_end_left(planner) == 0 &&
           (!planner->topics->keeper->shares_inputs || until_end_others_reached(planner));
}

void until_end_deinit(struct planner *planner)
{
    for (size_t i = 0; i < planner->goal_count; i++) {
        free((char *)(uintptr_t)planner->goals[i].topic);
    }
    free(planner->goals);
}
