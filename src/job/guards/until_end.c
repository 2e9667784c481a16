/* --until-end and --end-time: the goals are set once, and no plan goes beyond them. */
#include "job/guards/until_end.h"

#include "base/log.h"
#include "base/mem.h"
#include "job/core/keeper.h"
#include "job/core/plan_ends.h"
#include "job/core/topics_inputs.h"
#include "job/core/topics_marks.h"
#include "kafka/first_records.h"
#include "protocol/verdicts.h"

#include <inttypes.h>
#include <stdlib.h>

enum { OTHERS_ASK_MS = 500, OTHERS_WAIT_MS = 3000, RECORDS_WAIT_MS = 60000 };

int64_t until_end_goal(const struct planner *planner, const char *topic, int32_t partition)
{
    const struct listed_offset wanted = {.topic = topic, .partition = partition};
    const struct listed_offset *found;

    found = bsearch(&wanted, planner->goals, planner->goal_count, sizeof(*found),
                    listed_offset_compare);
    return found == NULL ? 0 : found->offset; /* added since, or no longer read */
}

/* The goals are still the end offsets. The ledger gets them for its view `lag`, since a partition
 * with only later records is in no batch. */
static void until_end_note_lag(struct planner *planner)
{
    struct topics *topics = planner->topics;

    for (int64_t i = topics_next_input(topics, -1); i >= 0; i = topics_next_input(topics, i)) {
        struct ledger_input *input = &topics->inputs.items[i];
        const int64_t end = until_end_goal(planner, input->topic, input->partition);

        input->end_offset = end > input->end_offset ? end : input->end_offset;
    }
    ledger_note_ends(planner->runtime->ledger, &topics->inputs,
                     clock_now_ms(&planner->runtime->clock));
}

/* Lowers each goal to the offset in `at_time`. If the run can't end at that time, a warning names
 * the first such partition. */
static void until_end_lower_goals(struct planner *planner, const struct listed_offset *at_time)
{
    const struct topics *topics = planner->topics;
    bool is_held = false;
    bool is_beyond = false;

    for (size_t i = 0; i < planner->goal_count; i++) {
        struct listed_offset *goal = &planner->goals[i];
        const int64_t next = topics_inputs_find(topics, goal->topic, goal->partition)->next_offset;
        const int64_t wanted = at_time[i].offset;

        if (!is_held && at_time[i].is_held) {
            is_held = true;
            log_warning("--end-time isn't reached in '%s'[%" PRId32
                        "]: a transaction is open at offset %" PRId64
                        ", so this run reads the partition only up to that offset. To get the "
                        "remaining records, run the job again when the transaction has ended",
                        goal->topic, goal->partition, wanted);
        }
        /* A member's ledger doesn't know where the job is. */
        if (!is_beyond && next > wanted && !at_time[i].is_held && !topics->keeper->shares_inputs) {
            is_beyond = true;
            log_warning("--end-time is at offset %" PRId64 " of '%s'[%" PRId32 "], but the job is "
                        "already at %" PRId64
                        ". A partition that is beyond that time stays where it is",
                        wanted, goal->topic, goal->partition, next);
        }
        goal->offset = wanted < goal->offset ? wanted : goal->offset;
    }
}

/* Asks for the time first, so that no end offset lies below it. */
static bool until_end_ask(struct planner *planner, int64_t end_time_ms, struct err *err)
{
    struct runtime *runtime = planner->runtime;
    const struct patience patience = loop_patience(&runtime->loop, RECORDS_WAIT_MS);
    const struct time_search search = {.config = runtime->config,
                                       .admin = runtime->admin[SIDE_INPUTS],
                                       .topics = &planner->topics->metadata,
                                       .ends_at_open = true};
    const size_t count = end_time_ms < 0 ? 0 : planner->goal_count;
    struct listed_offset *at_time = mem_array(count, sizeof(*at_time));
    bool ok;

    if (end_time_ms > clock_wall_ms(&runtime->clock)) {
        log_warning("--end-time is in the future. This run takes only records that exist now, and "
                    "doesn't wait for more");
    }
    for (size_t i = 0; i < count; i++) {
        at_time[i] = planner->goals[i];
        at_time[i].time_ms = end_time_ms;
        at_time[i].offset =
            topics_inputs_find(planner->topics, at_time[i].topic, at_time[i].partition)
                ->next_offset;
    }
    ok = (count == 0 || first_records_find_time(&search, at_time, count, &patience, err)) &&
         runtime_list_offsets(runtime, SIDE_INPUTS, plan_ends_kind(planner), planner->goals,
                              planner->goal_count, err);
    if (ok && count > 0) {
        until_end_note_lag(planner);
        until_end_lower_goals(planner, at_time);
    }
    free(at_time);
    return ok;
}

/* The goals' partitions, for reading their marks. The caller frees the list. */
static struct group_offset *until_end_list(const struct planner *planner)
{
    struct group_offset *items = mem_array(planner->goal_count, sizeof(*items));

    for (size_t i = 0; i < planner->goal_count; i++) {
        items[i] = (struct group_offset){.topic = planner->goals[i].topic,
                                         .partition = planner->goals[i].partition};
    }
    return items;
}

/* If the group's offsets are at the goals, a member ends before a takeover has judged the marks. */
static bool until_end_check_marks(struct planner *planner, struct err *err)
{
    const struct config *config = planner->runtime->config;
    struct group_offset *items = until_end_list(planner);
    char *default_topic = config->pipeline_sql != NULL && config->database == NULL
                              ? config_topic_name(config->output_topic, items[0].topic)
                              : NULL;
    bool ok =
        runtime_read_marks(planner->runtime, OFFSETS_AS_THEY_ARE, items, planner->goal_count,
                           err) &&
        topics_marks_check_group(planner->topics, items, planner->goal_count, default_topic, err);

    free(default_topic);
    free(items);
    return ok;
}

bool until_end_set(struct planner *planner, int64_t end_time_ms, struct err *err)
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
    if (topics->keeper->shares_inputs && planner->goal_count > 0 &&
        !until_end_check_marks(planner, err)) {
        return false;
    }
    planner->has_goals = until_end_ask(planner, end_time_ms, err);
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
    items = until_end_list(planner);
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
