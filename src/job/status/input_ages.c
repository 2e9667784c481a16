/* age.h has the rule for one partition. This file fetches the records that the rule asks for, with
 * a consumer of its own: the job's reader doesn't fetch while the job is stuck or a topic is
 * paused. A job that keeps up never makes that consumer. */
#include "job/status/input_ages.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "config/config_inputs.h"

#include <stdlib.h>
#include <string.h>

enum {
    QUESTION_PAUSE_MS = 1000,
    ANSWER_MS_MAX = 10000,
    CONSUMER_IDLE_MS = 30000,
    EVENT_TRIES_MAX = 4, /* values at a range's end that are parsed to find a change event */
};

/* ---- beside the topics' inputs ---- */

static bool ages_match(const struct input_ages *ages, const struct ledger_inputs *inputs)
{
    bool is_same = ages->count == inputs->count;

    for (size_t i = 0; is_same && i < inputs->count; i++) {
        is_same = ages->items[i].partition == inputs->items[i].partition &&
                  strcmp(ages->items[i].topic, inputs->items[i].topic) == 0;
    }
    return is_same;
}

static void ages_free_items(struct input_ages *ages)
{
    for (size_t i = 0; i < ages->count; i++) {
        free(ages->items[i].topic);
    }
    free(ages->items);
    free(ages->states);
}

/* Partitions come and go. Those that stay keep their state. */
static void ages_follow(struct input_ages *ages, const struct ledger_inputs *inputs)
{
    struct ledger_age *items;
    struct age *states;

    if (ages_match(ages, inputs)) {
        return;
    }
    items = mem_array(inputs->count, sizeof(*items));
    states = mem_array(inputs->count, sizeof(*states));
    for (size_t i = 0; i < inputs->count; i++) {
        items[i] = (struct ledger_age){.topic = mem_text(inputs->items[i].topic),
                                       .partition = inputs->items[i].partition,
                                       .since_ms = AGE_UNKNOWN};
    }
    for (size_t i = 0; i < ages->count; i++) {
        int64_t at = ledger_inputs_find(inputs, ages->items[i].topic, ages->items[i].partition);

        if (at >= 0) {
            items[at].source_ms = ages->items[i].source_ms;
            states[at] = ages->states[i];
        }
    }
    ages_free_items(ages);
    ages->items = items;
    ages->states = states;
    ages->count = inputs->count;
}

void input_ages_look(struct input_ages *ages, const struct planner *planner, bool has_ages)
{
    const struct topics *topics = planner->topics;
    int64_t now_ms = clock_wall_ms(&planner->runtime->clock);
    /* Before the first answer, the end offsets are those that the last process has left. */
    bool has_ends = planner->ends.asked_ms > 0 || planner->log_ends_ms > 0;
    bool is_named = false;

    ages_follow(ages, &topics->inputs);
    for (size_t i = 0; i < ages->count; i++) {
        const struct ledger_input *input = &topics->inputs.items[i];
        struct ledger_age *item = &ages->items[i];
        struct age *state = &ages->states[i];
        int64_t settled = topics_settled_until(topics, input);

        if (i == 0 || strcmp(input->topic, topics->inputs.items[i - 1].topic) != 0) {
            is_named = config_inputs_lists(topics->config, input->topic);
        }
        item->is_elsewhere = group_assignment_state(&topics->assignment, input->topic,
                                                    input->partition) != PARTITION_OWNED;
        if (!is_named || item->is_elsewhere) {
            *state = (struct age){0};
            item->source_ms = 0;
        } else if (has_ages && has_ends) {
            age_see(state, (struct age_offsets){.settled = settled, .end = input->end_offset},
                    now_ms);
        }
        item->since_ms = age_since_ms(state);
    }
}

/* ---- the oldest records ---- */

static void ages_forget_question(struct input_ages *ages)
{
    for (size_t i = 0; i < ages->asked; i++) {
        free((char *)(uintptr_t)ages->question[i].topic);
    }
    ages->asked = 0;
}

static void ages_take_answers(struct input_ages *ages, int64_t now_ms)
{
    for (size_t i = 0; i < ages->count; i++) {
        struct age *age = &ages->states[i];

        for (size_t q = 0; age->is_asked && q < ages->asked; q++) {
            const struct first_record *record = &ages->question[q];

            if (record->partition != ages->items[i].partition ||
                strcmp(record->topic, ages->items[i].topic) != 0) {
                continue;
            }
            if (record->answer == FIRST_RECORD_FOUND) {
                age_found(age, record->timestamp_ms);
            } else if (record->answer == FIRST_RECORD_NONE) {
                age_found_none(age, record->found_offset);
            } else {
                age_failed(age, now_ms);
            }
        }
    }
    ages_forget_question(ages);
}

static void ages_ask(struct input_ages *ages, const struct config *config, int64_t now_ms)
{
    struct err err;

    for (size_t left = ages->count; left > 0 && ages->asked < FIRST_RECORDS_MAX; left--) {
        size_t at = ages->next++ % ages->count;

        if (age_is_due(&ages->states[at], now_ms)) {
            ages->question[ages->asked++] =
                (struct first_record){.topic = mem_text(ages->items[at].topic),
                                      .partition = ages->items[at].partition,
                                      .offset = age_ask(&ages->states[at], now_ms)};
        }
    }
    if (ages->asked == 0) {
        return;
    }
    ages->asked_ms = clock_monotonic_ms();
    if (ages->consumer == NULL &&
        !first_records_new(config, CLIENT_INPUT_LOG, &ages->consumer, &err)) {
        log_debug("the lag in seconds goes without timestamps: %s", err.text);
        ages_take_answers(ages, now_ms);
        return;
    }
    first_records_ask(ages->consumer, ages->question, ages->asked);
}

void input_ages_turn(struct input_ages *ages, const struct runtime *runtime)
{
    int64_t waited_ms = clock_monotonic_ms() - ages->asked_ms;
    int64_t now_ms = clock_wall_ms(&runtime->clock);
    size_t unanswered = ages->consumer == NULL ? 0 : first_records_wait(ages->consumer, 0);

    if (ages->asked > 0 && (unanswered == 0 || waited_ms >= ANSWER_MS_MAX)) {
        first_records_end(ages->consumer);
        ages_take_answers(ages, now_ms);
    } else if (ages->asked == 0 && ages->consumer != NULL && waited_ms >= CONSUMER_IDLE_MS) {
        first_records_free(ages->consumer);
        ages->consumer = NULL;
    } else if (ages->asked == 0 && waited_ms >= QUESTION_PAUSE_MS) {
        ages_ask(ages, runtime->config, now_ms);
    }
}

/* ---- the source's time ---- */

/* 0 = the record is no change event. */
static int64_t source_ms_of(struct change_schemas *schemas, const struct active_batch *active,
                            size_t at)
{
    struct bytes value = active->records.items[at].value;
    struct change change;
    int64_t source_ms;

    if (memmem(value.at, (size_t)value.size, "ts_ms", strlen("ts_ms")) == NULL) {
        return 0; /* far cheaper than parsing */
    }
    change_read(&change, schemas, &active->plan, &active->records, at);
    source_ms = change_source(&change)->time_ms;
    change_deinit(&change);
    return source_ms;
}

/* Of the records from `first` to before `limit`. The last event counts, not the greatest time: one
 * from the future would stay for ever. */
static int64_t last_source_ms(struct change_schemas *schemas, const struct active_batch *active,
                              size_t first, size_t limit)
{
    const struct input_record *records = active->records.items;
    int64_t source_ms = 0;

    for (int tries = 0; limit-- > first && tries < EVENT_TRIES_MAX && source_ms == 0;) {
        if (records[limit].fate == RECORD_IN_BATCH && records[limit].value.size > 0) {
            source_ms = source_ms_of(schemas, active, limit);
            tries++;
        }
    }
    return source_ms;
}

void input_ages_delivered(struct input_ages *ages, const struct topics *topics,
                          struct targets *targets)
{
    const struct active_batch *active = topics->active;

    if (active->records.count == 0 || active->plan.range_count == 0) {
        return; /* a batch without ranges retries old records */
    }
    ages_follow(ages, &topics->inputs);
    for (size_t r = 0, first = 0; r < active->plan.range_count; r++) {
        const struct range *range = &active->plan.ranges[r];
        const char *topic = active->plan.definition.inputs[range->input].topic;
        size_t limit = first + records_count_range(&active->records, r);
        int64_t input = ledger_inputs_find(&topics->inputs, topic, range->partition);
        int64_t source_ms = last_source_ms(targets != NULL ? &targets_find(targets, topic)->schemas
                                                           : &ages->schemas,
                                           active, first, limit);

        if (source_ms > 0 && input >= 0) {
            ages->items[input].source_ms = source_ms;
        }
        first = limit;
    }
}

void input_ages_deinit(struct input_ages *ages)
{
    first_records_free(ages->consumer);
    ages_forget_question(ages);
    ages_free_items(ages);
    change_schemas_deinit(&ages->schemas);
    *ages = (struct input_ages){0};
}
