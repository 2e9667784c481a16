/* Where the inputs end, for the plan.
 *
 *     known well enough ─────────────────────────────► planner->ends
 *     asked ahead, while a batch is acknowledged ──► answered in time ──► planner->ends
 *                                                  └ not, or in part ─┐
 *     asked ◄─────────────────────────────────────────────────────────┘
 *
 * An end only grows: one that was told a moment ago only leaves out what came since. An end that
 * has moved back is seen by the reader. */
#include "job/core/plan_ends.h"

#include "base/clock.h"
#include "base/mem.h"
#include "base/wait.h"
#include "job/core/keeper.h"
#include "job/core/topics_inputs.h"
#include "job/guards/until_end.h"

#include <stdlib.h>

enum {
    ENDS_WAIT_MS = 3000,
    PARTITIONS_A_MS = 20, /* a question about so many may take a millisecond longer */
    ENDS_AGE_MS = 200,
    ENDS_LATE_MS = 100, /* beyond twice the shortest wait */
    STILL_AGE_MS = 5000,
    CROWD = 2000,
    CROWD_AGE_MS_MAX = 10000,
};

int64_t plan_ends_range(const struct planner *planner, size_t input)
{
    const struct ledger_input *known = &planner->topics->inputs.items[input];

    if (planner->active->phase == PHASE_IDLE) {
        return -1;
    }
    if (planner->active->plan.is_staged && planner->topics->keeper->stores_plans) {
        return -1; /* its staging has moved the inputs already */
    }
    return batch_find_range(&planner->active->plan, known->topic, known->partition);
}

int64_t plan_ends_next(const struct planner *planner, size_t input)
{
    int64_t range = plan_ends_range(planner, input);

    return range >= 0 ? planner->active->plan.ranges[range].until
                      : planner->topics->inputs.items[input].next_offset;
}

enum offset_kind plan_ends_kind(const struct planner *planner)
{
    return planner->runtime->config->isolation == ISOLATION_READ_COMMITTED ? OFFSET_LAST_STABLE
                                                                           : OFFSET_LOG_END;
}

/* What there is to ask for, as things are now. */
static struct ends ends_to_ask(const struct planner *planner, int64_t now_ms)
{
    const struct topics *topics = planner->topics;
    struct ends ends = {
        .items = mem_array(topics->inputs.count, sizeof(*ends.items)),
        .asked_ms = now_ms,
        .counted_ms = topics->counted_ms,
        .assignment_changes = topics->assignment.changes,
    };

    for (int64_t i = topics_next_input(topics, -1); i >= 0; i = topics_next_input(topics, i)) {
        const struct ledger_input *input = &topics->inputs.items[i];

        ends.items[ends.count++] =
            (struct listed_offset){.topic = input->topic, .partition = input->partition};
    }
    return ends;
}

static bool ends_are_current(const struct planner *planner, const struct ends *ends)
{
    return ends->counted_ms == planner->topics->counted_ms &&
           ends->assignment_changes == planner->topics->assignment.changes;
}

/* A lower end than our offset isn't truncation until a newer leader says so (I2, the lower end). */
static bool ends_check(struct planner *planner, size_t input, const struct listed_offset *end,
                       struct err *err)
{
    const struct ledger_input *known = &planner->topics->inputs.items[input];
    int64_t next = plan_ends_next(planner, input);

    if (end->offset >= next) {
        return true;
    }
    topics_recheck_soon(planner->topics); /* is it still the same topic? */
    if (end->leader_epoch < 0 || known->leader_epoch < 0 ||
        end->leader_epoch <= known->leader_epoch) {
        return true;
    }
    return topics_inputs_refuse_cut(planner->topics, known->topic, known->partition, next,
                                    end->offset, err);
}

int64_t plan_ends_of(const struct planner *planner, size_t input, size_t at)
{
    const struct ledger_input *known = &planner->topics->inputs.items[input];
    int64_t goal =
        !planner->until_end ? INT64_MAX : until_end_goal(planner, known->topic, known->partition);

    return planner->ends.items[at].offset < goal ? planner->ends.items[at].offset : goal;
}

bool plan_ends_known(const struct planner *planner)
{
    return planner->ends.count > 0 && ends_are_current(planner, &planner->ends);
}

/* Interval 0 with a backlog: the ends of a moment ago still leave a whole batch. Asking again for
 * each small batch would cost more than the batch. */
static bool ends_will_do(const struct planner *planner, int64_t now_ms)
{
    const struct topics *topics = planner->topics;
    int64_t most = planner->runtime->config->batch_max_records;
    int64_t left = 0;
    size_t at = 0;

    if (planner->tick.interval_ms > 0 || most == 0 || !plan_ends_known(planner) ||
        now_ms - planner->ends.asked_ms >= ENDS_AGE_MS) {
        return false;
    }
    for (int64_t i = topics_next_input(topics, -1); i >= 0; i = topics_next_input(topics, i)) {
        int64_t more = plan_ends_of(planner, (size_t)i, at++) - plan_ends_next(planner, (size_t)i);

        left += more > 0 ? more : 0;
    }
    return left >= most;
}

bool plan_ends_reached(const struct planner *planner)
{
    const struct topics *topics = planner->topics;
    size_t at = 0;

    if (!plan_ends_known(planner)) {
        return false;
    }
    for (int64_t i = topics_next_input(topics, -1); i >= 0; i = topics_next_input(topics, i)) {
        if (planner->ends.items[at++].offset > plan_ends_next(planner, (size_t)i)) {
            return false;
        }
    }
    return true;
}

/* Nothing was there when the brokers were last asked, and the reader has met nothing since. */
static bool inputs_are_still(const struct planner *planner)
{
    const struct topics *topics = planner->topics;
    bool still = planner->active->phase == PHASE_IDLE &&
                 source_waits_at_ends(planner->reader->source) && plan_ends_reached(planner);

    for (int64_t i = topics_next_input(topics, -1); still && i >= 0;
         i = topics_next_input(topics, i)) {
        const struct ledger_input *input = &topics->inputs.items[i];

        still = source_is_at_end(planner->reader->source, input->topic, input->partition);
    }
    return still;
}

/* Thousands of partitions cost so much to ask about that this is done less often while nothing
 * comes: 10,000 every 10 s. */
static bool inputs_are_quiet_crowd(const struct planner *planner, int64_t now_ms)
{
    int64_t count = (int64_t)planner->ends.count;
    int64_t rest_ms = count < CROWD_AGE_MS_MAX ? count : CROWD_AGE_MS_MAX;

    return count >= CROWD && planner->active->phase == PHASE_IDLE &&
           now_ms - planner->ends.asked_ms < rest_ms && plan_ends_reached(planner);
}

/* They are answered: planner->ends takes them. */
static bool ends_take(struct planner *planner, enum offset_kind kind, const struct ends *ends,
                      struct err *err)
{
    struct topics *topics = planner->topics;
    bool is_log_end = kind == OFFSET_LOG_END;
    size_t at = 0;

    free(planner->ends.items);
    planner->ends = *ends;
    planner->log_ends_ms = is_log_end ? ends->asked_ms : planner->log_ends_ms;
    for (int64_t i = topics_next_input(topics, -1); i >= 0; i = topics_next_input(topics, i)) {
        const struct listed_offset *end = &ends->items[at++];
        int64_t *log_end = &topics->inputs.items[i].end_offset;

        *log_end = is_log_end || end->offset > *log_end ? end->offset : *log_end;
        if (!ends_check(planner, (size_t)i, end, err)) {
            return false;
        }
    }
    return true;
}

static bool ends_ask_now(struct planner *planner, enum offset_kind kind, int64_t now_ms,
                         int wait_ms, struct err *err)
{
    struct ends ends = ends_to_ask(planner, now_ms);
    int64_t most_ms =
        (wait_ms >= 0 ? wait_ms : ENDS_WAIT_MS) + (int64_t)ends.count / PARTITIONS_A_MS;
    struct patience patience = loop_patience(&planner->runtime->loop, most_ms);
    const int64_t began_ms = clock_monotonic_ms();
    int64_t took_ms;

    planner->ends.count = 0;
    if (!list_offsets_get(planner->runtime->admin[SIDE_INPUTS], kind, ends.items, ends.count,
                          &patience, err)) {
        free(ends.items);
        return false;
    }
    took_ms = clock_monotonic_ms() - began_ms;
    if (planner->reader->source != NULL) {
        source_note_round_trip(planner->reader->source, took_ms);
    }
    if (planner->fastest_ms == 0 || took_ms < planner->fastest_ms) {
        planner->fastest_ms = took_ms > 0 ? took_ms : 1;
    }
    return ends_take(planner, kind, &ends, err);
}

/* Most likely nothing has come. If so, the logs' ends say it, and they also tell how many records
 * wait behind open transactions. Only if there are some, the last stable offsets are needed. */
static bool ends_ask_again(struct planner *planner, int64_t now_ms, int wait_ms, struct err *err)
{
    if (!ends_ask_now(planner, OFFSET_LOG_END, now_ms, wait_ms, err)) {
        return false;
    }
    if (plan_ends_kind(planner) == OFFSET_LOG_END || plan_ends_reached(planner)) {
        return true;
    }
    return ends_ask_now(planner, plan_ends_kind(planner), now_ms, wait_ms, err);
}

/* ---- asked ahead ---- */

static void ahead_forget(struct planner *planner)
{
    list_offsets_free(planner->question);
    planner->question = NULL;
    free(planner->ahead.items);
    planner->ahead = (struct ends){0};
}

void plan_ends_ask(struct planner *planner)
{
    struct ends *ahead = &planner->ahead;
    int64_t now_ms = clock_now_ms(&planner->runtime->clock);

    if (planner->question != NULL || planner->topics->inputs.count > LIST_OFFSETS_AT_ONCE ||
        ends_will_do(planner, now_ms)) {
        return;
    }
    topics_inputs_ask_ids_ahead(planner->topics);
    *ahead = ends_to_ask(planner, now_ms);
    planner->question = list_offsets_ask(planner->runtime->admin[SIDE_INPUTS],
                                         plan_ends_kind(planner), ahead->items, ahead->count);
}

void plan_ends_renew(struct planner *planner)
{
    const int64_t age_ms = clock_now_ms(&planner->runtime->clock) - planner->ahead.asked_ms;
    bool done = false;
    struct err trouble;

    if (planner->question != NULL && age_ms >= ENDS_AGE_MS / 2 &&
        (!list_offsets_wait(planner->question, 0, &done, &trouble) || done)) {
        ahead_forget(planner);
    }
    plan_ends_ask(planner);
}

/* True: the early question was answered for all partitions. Otherwise the caller asks again, and
 * learns what is wrong. */
static bool ahead_is_answered(struct planner *planner)
{
    int64_t until_ms = clock_monotonic_ms() + ENDS_AGE_MS;
    bool done = false;
    struct err trouble;

    while (!done) {
        int64_t left_ms = until_ms - clock_monotonic_ms();

        if (!list_offsets_wait(planner->question, left_ms > 0 ? (int)left_ms : 0, &done,
                               &trouble) ||
            (!done && left_ms <= 0)) {
            return false;
        }
    }
    for (size_t i = 0; i < planner->ahead.count; i++) {
        if (planner->ahead.items[i].error != RD_KAFKA_RESP_ERR_NO_ERROR) {
            return false;
        }
    }
    return true;
}

/* *taken_out: planner->ends are what was asked ahead. */
static bool ends_take_ahead(struct planner *planner, int64_t now_ms, bool *taken_out,
                            struct err *err)
{
    struct ends *ahead = &planner->ahead;
    bool ok = true;

    *taken_out = planner->question != NULL && ends_are_current(planner, ahead) &&
                 now_ms - ahead->asked_ms < ENDS_AGE_MS && ahead_is_answered(planner);
    if (*taken_out) {
        ok = ends_take(planner, plan_ends_kind(planner), ahead, err);
        ahead->items = NULL;
    }
    ahead_forget(planner);
    return ok;
}

static bool ends_await(struct planner *planner, int64_t now_ms, int wait_ms, struct err *err)
{
    bool taken = false;

    if (!ends_take_ahead(planner, now_ms, &taken, err)) {
        return false;
    }
    return taken || ends_will_do(planner, now_ms) ||
           ends_ask_now(planner, plan_ends_kind(planner), now_ms, wait_ms, err);
}

bool plan_ends_learn(struct planner *planner, int64_t now_ms, int wait_ms, struct err *err)
{
    const int64_t late_ms = clock_monotonic_ms() + 2 * planner->fastest_ms + ENDS_LATE_MS;
    bool still = inputs_are_still(planner);
    bool ok;

    /* A reader that hangs reports no new records either. So trust its silence for 5 s at most. */
    if ((still && now_ms - planner->ends.asked_ms < STILL_AGE_MS) ||
        inputs_are_quiet_crowd(planner, now_ms)) {
        return true;
    }
    /* The topics' ids are needed if there is something to read. Ask early, unless the question is
     * expensive and probably in vain. */
    if (planner->ends.count < CROWD || !planner->found_nothing) {
        topics_inputs_ask_ids(planner->topics);
    }
    ok = still ? ends_ask_again(planner, now_ms, wait_ms, err)
               : ends_await(planner, now_ms, wait_ms, err);
    /* A topic may have gone and come back meanwhile. Then these ends are the new one's, and the ids
     * that were asked for beside them aren't (I4, this topic's offset). */
    if (ok && clock_monotonic_ms() >= late_ms && !plan_ends_reached(planner)) {
        topics_inputs_ask_ids_again(planner->topics);
    }
    return ok;
}

void plan_ends_deinit(struct planner *planner)
{
    ahead_forget(planner);
    free(planner->ends.items);
}
