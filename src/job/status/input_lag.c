/* The job's lag, also while it makes no plan, and which records it can't read yet.
 *
 * Each plan asks for the inputs' end offsets, and that is mostly enough. This file asks
 *
 * - while the job makes no plans: outputs are away, the disk is full, or SQL takes long;
 * - for paused topics, which no plan reads;
 * - with isolation.level=read_committed, where a plan asks only for the last stable offset.
 *
 * In the last case a transaction that never ends looks as if no more records came. Records that
 * were in the log a minute ago and still can't be read wait for such a transaction.
 *
 * Errors are ignored here: the job meets them itself, and tells of them. */
#include "job/status/input_lag.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/strlist.h"
#include "config/config_inputs.h"
#include "config/config_tools.h"
#include "job/core/plan_ends.h"
#include "job/core/topics.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum {
    LOOK_MS = 10000,        /* so old may the ends be while no plan asks for them, */
    LOOK_STABLE_MS = 60000, /* … and while plans ask for the last stable offsets */
    NOTE_MS = 10000,        /* the ledger gets them so often */
    WAITING_MS = 60000,     /* records that have waited so long are told of */
};

static bool lag_is_due(const struct input_lag *lag, const struct planner *planner, int64_t now_ms)
{
    bool left_out = planner->topics->left_out.count > 0; /* plans say nothing of these */
    int64_t age_ms =
        left_out || now_ms - planner->ends.asked_ms >= LOOK_MS ? LOOK_MS : LOOK_STABLE_MS;

    if (now_ms - planner->runtime->clock_began_ms < age_ms || now_ms - lag->asked_ms < age_ms) {
        return false; /* the job has just begun, or we have just asked */
    }
    return left_out || now_ms - planner->log_ends_ms >= age_ms;
}

/* Every partition that is ours, of the topics in the settings. The names are copies: the topics'
 * list may be made anew before the answer comes. */
static void list_partitions(const struct topics *topics, struct input_lag *lag)
{
    bool is_open = topics->metadata.known[SIDE_INPUTS] != NULL; /* a start may wait before that */
    const char *topic = "";
    char *name = NULL; /* NULL = the settings don't have the topic any more */

    lag->items = mem_array(topics->inputs.count, sizeof(*lag->items));
    for (size_t i = 0; i < topics->inputs.count; i++) {
        const struct ledger_input *input = &topics->inputs.items[i];

        if (strcmp(topic, input->topic) != 0) {
            topic = input->topic;
            name = config_inputs_lists(topics->config, topic) ? mem_text(topic) : NULL;
            if (name != NULL) {
                strlist_add(&lag->names, name);
            }
        }
        if (name != NULL && (!is_open || topics_has_input(topics, input)) &&
            group_assignment_state(&topics->assignment, topic, input->partition) ==
                PARTITION_OWNED) {
            lag->items[lag->count++] =
                (struct listed_offset){.topic = name, .partition = input->partition};
        }
    }
}

static void lag_forget_question(struct input_lag *lag)
{
    list_offsets_free(lag->question);
    lag->question = NULL;
    free(lag->items);
    lag->items = NULL;
    lag->count = 0;
    strlist_deinit(&lag->names);
}

static void lag_take_answer(struct input_lag *lag, struct planner *planner)
{
    struct ledger_inputs *inputs = &planner->topics->inputs;
    bool done = false;
    struct err ignored; /* brokers are away */
    bool ok = list_offsets_wait(lag->question, 0, &done, &ignored);

    if (ok && !done) {
        return;
    }
    for (size_t i = 0; ok && i < lag->count; i++) {
        const struct listed_offset *end = &lag->items[i];
        int64_t input = ledger_inputs_find(inputs, end->topic, end->partition);

        if (input >= 0 && end->error == RD_KAFKA_RESP_ERR_NO_ERROR) {
            inputs->items[input].end_offset = end->offset;
            planner->log_ends_ms = lag->asked_ms;
        }
    }
    lag_forget_question(lag);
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

void input_lag_turn(struct input_lag *lag, struct planner *planner)
{
    const struct runtime *runtime = planner->runtime;
    struct ledger_inputs *inputs = &planner->topics->inputs;
    int64_t now_ms = clock_now_ms(&runtime->clock);

    if (lag->question != NULL) {
        lag_take_answer(lag, planner);
    } else if (lag_is_due(lag, planner, now_ms)) {
        lag->asked_ms = now_ms;
        list_partitions(planner->topics, lag);
        lag->question =
            list_offsets_ask(runtime->admin[SIDE_INPUTS], OFFSET_LOG_END, lag->items, lag->count);
    }
    if (planner->log_ends_ms > lag->noted_ms && now_ms - lag->noted_ms >= NOTE_MS &&
        (!is_behind(inputs) || ledger_note_ends(runtime->ledger, inputs, now_ms))) {
        lag->noted_ms = now_ms;
    }
}

void input_lag_deinit(struct input_lag *lag)
{
    lag_forget_question(lag);
    free(lag->written);
    *lag = (struct input_lag){0};
}

/* ---- open transactions ---- */

/* Have both ends been asked since the last look? Only then they can be compared with it. */
static bool waiting_is_due(const struct input_lag *lag, const struct planner *planner,
                           int64_t now_ms)
{
    return planner->runtime->config->isolation == ISOLATION_READ_COMMITTED &&
           now_ms - lag->looked_ms >= WAITING_MS && planner->ends.asked_ms > lag->looked_ms &&
           planner->log_ends_ms > lag->looked_ms && plan_ends_known(planner);
}

/* True: records have begun to wait. `stable`: the last stable offset. */
static bool has_begun_to_wait(int64_t stable, struct written *written, int64_t log_end)
{
    bool waits = stable < written->until;
    bool is_new = waits && !written->told;

    if (!waits) {
        written->until = log_end;
    }
    written->told = waits;
    return is_new;
}

static void warn_of_waiting(const struct config *config, const struct ledger_input *input,
                            int64_t stable, size_t others)
{
    char *more = others > 0 ? mem_print(", as in %zu other input partitions", others) : NULL;

    log_warning(
        "input '%s'[%" PRId32 "]: a transaction is open at offset %" PRId64 ", and %" PRId64
        " offsets wait for its end (isolation.level=read_committed)%s; %s",
        input->topic, input->partition, stable, input->end_offset - stable,
        more != NULL ? more : "",
        config_tools_transaction(config, SIDE_INPUTS, input->topic, input->partition, stable).text);
    free(more);
}

void input_lag_warn(struct input_lag *lag, const struct planner *planner)
{
    const struct topics *topics = planner->topics;
    int64_t now_ms = clock_now_ms(&planner->runtime->clock);
    const struct ledger_input *first = NULL;
    int64_t first_stable = 0;
    size_t waiting = 0;
    size_t at = 0;

    if (!waiting_is_due(lag, planner, now_ms)) {
        return;
    }
    lag->looked_ms = now_ms;
    if (lag->written_count != topics->inputs.count) {
        free(lag->written);
        lag->written_count = topics->inputs.count;
        lag->written = mem_array(lag->written_count, sizeof(*lag->written));
    }
    for (int64_t i = topics_next_input(topics, -1); i >= 0; i = topics_next_input(topics, i)) {
        const struct ledger_input *input = &topics->inputs.items[i];
        int64_t stable = planner->ends.items[at++].offset;

        if (has_begun_to_wait(stable, &lag->written[i], input->end_offset) && waiting++ == 0) {
            first = input;
            first_stable = stable;
        }
    }
    if (first != NULL) {
        warn_of_waiting(planner->runtime->config, first, first_stable, waiting - 1);
    }
}

size_t input_lag_waiting(const struct input_lag *lag, const struct topics *topics)
{
    size_t count = 0;

    for (size_t i = 0; i < lag->written_count; i++) {
        count += lag->written[i].told &&
                 topics_reads_input(topics, &topics->definition, &topics->inputs.items[i]);
    }
    return count;
}
