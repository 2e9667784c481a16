/* The input partitions.
 *
 * An input topic that was deleted and made anew has another id. The ledger's offsets mean nothing
 * in it, so the ids are compared before each plan. */
#include "job/core/topics_inputs.h"

#include "base/advice.h"
#include "base/clock.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "base/mem.h"
#include "config/config_inputs.h"
#include "job/core/keeper.h"
#include "job/guards/clusters.h"
#include "job/guards/patterns.h"
#include "kafka/first_records.h"
#include "kafka/start_group.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum {
    IDS_AGE_MS = 200,  /* a plan doesn't ask for the topic ids again sooner than this, */
    IDS_IDLE_MS = 100, /* unless no record has come for so long */
    IDS_OLD_MS = 1000, /* it asks again before it relies on older ones */
};

const struct ledger_input *topics_inputs_find(const struct topics *topics, const char *topic,
                                              int32_t partition)
{
    int64_t found = ledger_inputs_find(&topics->inputs, topic, partition);

    return found < 0 ? NULL : &topics->inputs.items[found];
}

enum offset_kind topics_inputs_first(const struct config *config)
{
    switch (config->start) {
    case CONFIG_START_EARLIEST:
        return OFFSET_LOG_START;
    case CONFIG_START_LATEST:
        return config->isolation == ISOLATION_READ_COMMITTED ? OFFSET_LAST_STABLE : OFFSET_LOG_END;
    case CONFIG_START_TIME:
        return OFFSET_AT_TIME;
    }
    return OFFSET_LOG_START;
}

struct new_inputs {
    const struct topics *topics;
    struct listed_offset *items;
    size_t count;
};

static bool inputs_put_new(void *arg, struct err *err)
{
    const struct new_inputs *added = arg;
    const struct topics *topics = added->topics;
    bool ok = true;

    for (size_t i = 0; ok && i < added->count; i++) {
        struct ledger_input input = {
            .topic = (char *)(uintptr_t)added->items[i].topic,
            .partition = added->items[i].partition,
            .next_offset = added->items[i].offset,
            .leader_epoch = -1,
        };
        const struct topic_info *info =
            topic_sides_find(&topics->metadata, SIDE_INPUTS, input.topic);
        const struct ledger_input *first = topics_inputs_find(topics, input.topic, 0);

        /* All have the id that the topic was read with, until it is judged. */
        memcpy(input.topic_id, first == NULL ? info->topic_id : first->topic_id, TOPIC_ID_SIZE);
        ok = ledger_input_put(topics->runtime->ledger, &input, err);
    }
    return ok && failpoint("first-input-before-commit", err);
}

bool topics_inputs_load(struct topics *topics, struct err *err)
{
    ledger_inputs_deinit(&topics->inputs);
    return ledger_inputs_load(topics->runtime->ledger, &topics->inputs, err);
}

/* True: new partitions of the topic are read from their beginning, whatever auto.offset.reset says.
 * `found_late`: the patterns have looked for topics before. */
static bool inputs_begin_at_start(const struct topics *topics, const char *topic, bool found_late)
{
    if (ledger_inputs_count(&topics->inputs, topic) > 0) {
        return true; /* the topic has got more partitions */
    }
    /* A pattern has found a new topic, which nobody could have read before. */
    return found_late && !config_inputs_names(topics->runtime->config, topic);
}

/* The partitions that the ledger doesn't know: those that are read from their beginning, or the
 * others. */
static struct new_inputs inputs_list_new(const struct topics *topics, bool from_beginning,
                                         bool found_late)
{
    struct new_inputs added = {.topics = topics};

    for (size_t i = 0; i < topics->definition.input_count; i++) {
        const char *topic = topics->definition.inputs[i].topic;
        const struct topic_info *info = topic_sides_find(&topics->metadata, SIDE_INPUTS, topic);

        if (inputs_begin_at_start(topics, topic, found_late) != from_beginning) {
            continue;
        }
        for (int32_t p = 0; p < info->partitions; p++) {
            if (topics_inputs_find(topics, topic, p) == NULL) {
                added.items = mem_grow(added.items, added.count + 1, sizeof(*added.items));
                added.items[added.count++] = (struct listed_offset){
                    .topic = topic, .partition = p, .time_ms = topics->runtime->config->start_ms};
            }
        }
    }
    return added;
}

/* I6, another group's offsets, are only for the first start. A member warns when it claims the
 * partitions, and input.start.takeover stops the job instead. */
static void inputs_warn_of_group(const struct topics *topics, const struct new_inputs *added)
{
    const struct config *config = topics->runtime->config;
    struct group_offset *next;
    struct err why;

    if (config->start_group == NULL || config->start_takeover || topics->keeper->shares_inputs) {
        return;
    }
    next = mem_array(added->count, sizeof(*next));
    for (size_t i = 0; i < added->count; i++) {
        const struct listed_offset *item = &added->items[i];

        next[i] = (struct group_offset){
            .topic = item->topic, .partition = item->partition, .offset = item->offset};
    }
    if (start_group_is_ahead(topics->runtime->admin[SIDE_INPUTS], config, next, added->count,
                             &why)) {
        log_warning("%s", why.text);
    }
    free(next);
}

bool topics_inputs_ask_first(const struct topics *topics, enum offset_kind from,
                             struct listed_offset *items, size_t count,
                             const struct patience *patience, struct err *err)
{
    const struct time_search search = {.config = topics->runtime->config,
                                       .admin = topics->runtime->admin[SIDE_INPUTS],
                                       .topics = &topics->metadata};

    return from == OFFSET_AT_TIME
               ? first_records_find_time(&search, items, count, patience, err)
               : list_offsets_get(search.admin, from, items, count, patience, err);
}

static bool inputs_begin(struct topics *topics, struct new_inputs *added, enum offset_kind from,
                         struct err *err)
{
    const struct patience patience = loop_patience(&topics->runtime->loop, -1);

    if (!topics_inputs_ask_first(topics, from, added->items, added->count, &patience, err) ||
        !runtime_transaction(topics->runtime, inputs_put_new, added, err) ||
        !failpoint("first-input-after-commit", err)) {
        return false;
    }
    inputs_warn_of_group(topics, added);
    if (from == OFFSET_AT_TIME &&
        topics->runtime->config->start_ms > clock_wall_ms(&topics->runtime->clock)) {
        log_warning(
            "input.start is in the future. The job doesn't wait for that time, but starts at the "
            "current end offset of each new input partition, as with input.start = latest%s",
            topics->inputs.count > 0
                ? ""
                : ". If the date or the time zone is wrong, correct input.start, and run the "
                  "recovery tool's command restart-from-beginning");
    }
    if (topics->inputs.count > 0) {
        const char *where = from == OFFSET_LOG_START ? "they are read from their beginning"
                                                     : "auto.offset.reset says where they begin";

        log_notice("%zu input partitions are new; %s", added->count, where);
        if (!runtime_event(topics->runtime, EVENT_TOPIC, 0, err, "%zu input partitions are new; %s",
                           added->count, where)) {
            return false;
        }
    }
    return topics_inputs_load(topics, err);
}

bool topics_inputs_ask_group(const struct topics *topics, struct group_offset *items, size_t count,
                             struct err *err)
{
    struct runtime *runtime = topics->runtime;
    const struct config *config = runtime->config;
    struct patience patience = loop_patience(&runtime->loop, -1);

    for (size_t i = 0; i < config->input_topics.count; i++) {
        const char *topic = config->input_topics.items[i];

        if (definition_find_input(&topics->definition, topic) < 0) {
            return err_set(err, ERR_DECISION, 0,
                           "input.start: the first start takes the offsets of all inputs from "
                           "group '%s', but '%s' can't be read now. To see why: %s",
                           config->start_group, topic, advice_command("--check=brokers").text);
        }
    }
    if (!start_group_read(runtime->admin[SIDE_INPUTS], config, items, count, &patience, err)) {
        return false;
    }
    log_notice("beginning at the offsets of group '%s'", config->start_group);
    return true;
}

/* I6, another group's offsets. */
static bool inputs_begin_at_group(struct topics *topics, struct err *err)
{
    struct new_inputs added = inputs_list_new(topics, false, false);
    struct group_offset *items = mem_array(added.count, sizeof(*items));
    bool ok;

    for (size_t i = 0; i < added.count; i++) {
        items[i] = (struct group_offset){.topic = added.items[i].topic,
                                         .partition = added.items[i].partition};
    }
    ok = topics_inputs_ask_group(topics, items, added.count, err);
    for (size_t i = 0; i < added.count; i++) {
        added.items[i].offset = items[i].offset;
    }
    ok = ok && runtime_transaction(topics->runtime, inputs_put_new, &added, err) &&
         failpoint("first-input-after-commit", err) && topics_inputs_load(topics, err);
    free(items);
    free(added.items);
    return ok;
}

bool topics_inputs_take_up(struct topics *topics, struct err *err)
{
    bool found_late = topics->inputs.count > 0;
    bool ok = found_late || topics->runtime->config->input_patterns.count == 0 ||
              patterns_have_looked(topics, &found_late, err);

    /* A member's new ledger doesn't mean that the job is new. */
    if (topics->runtime->config->start_group != NULL && topics->inputs.count == 0 &&
        !topics->keeper->shares_inputs) {
        return ok && inputs_begin_at_group(topics, err);
    }
    for (int from_beginning = 1; ok && from_beginning >= 0; from_beginning--) {
        struct new_inputs added = inputs_list_new(topics, from_beginning, found_late);
        enum offset_kind from =
            from_beginning ? OFFSET_LOG_START : topics_inputs_first(topics->runtime->config);

        ok = added.count == 0 || inputs_begin(topics, &added, from, err);
        free(added.items);
    }
    return ok;
}

/* The answer may have come after a new ledger had noted the topic. */
const char *topics_inputs_id(const struct topics *topics, const struct ledger_input *input)
{
    const struct topic_info *info = topic_sides_find(&topics->metadata, SIDE_INPUTS, input->topic);

    return input->topic_id[0] == '\0' && info != NULL ? info->topic_id : input->topic_id;
}

bool topics_inputs_refuse_other(const char *topic, const char *id, const char *old_id,
                                const char *holder, struct err *err)
{
    return err_set(err, ERR_DECISION, 0,
                   "input '%s' is another topic than the one that was read (id %s, was %s): it was "
                   "deleted and recreated, and the %s's offsets mean nothing in it. To read it "
                   "from its beginning: %s",
                   topic, id, old_id, holder, advice_command("forget --input %s", topic).text);
}

bool topics_inputs_is_other(const struct topics *topics, const struct ledger_input *input)
{
    const struct topic_info *info = topic_sides_find(&topics->metadata, SIDE_INPUTS, input->topic);

    return info != NULL && info->topic_id[0] != '\0' && input->topic_id[0] != '\0' &&
           strcmp(info->topic_id, input->topic_id) != 0;
}

static bool inputs_check_ids_of(const struct topics *topics, const struct definition *definition,
                                struct err *err)
{
    for (size_t i = 0; i < topics->inputs.count; i++) {
        const struct ledger_input *input = &topics->inputs.items[i];

        if (!topics_inputs_is_other(topics, input)) {
            continue;
        }
        if (topics_is_paused(topics, input->topic) ||
            definition_find_input(definition, input->topic) < 0) {
            continue; /* it isn't read now */
        }
        if (!clusters_check_again(topics, SIDE_INPUTS, err)) {
            return false;
        }
        topics_inputs_refuse_other(
            input->topic, topic_sides_find(&topics->metadata, SIDE_INPUTS, input->topic)->topic_id,
            input->topic_id, "ledger", err);
        return err_about(err, input->topic);
    }
    return true;
}

bool topics_inputs_check_ids(const struct topics *topics, struct err *err)
{
    return inputs_check_ids_of(topics, topics_definition_in_force(topics), err);
}

/* The topic id of an input that the ledger doesn't have yet; NULL = nothing to learn. */
static const char *inputs_id_to_learn(const struct topics *topics, const struct ledger_input *input)
{
    const struct topic_info *info = topic_sides_find(&topics->metadata, SIDE_INPUTS, input->topic);

    if (info == NULL || info->topic_id[0] == '\0' || input->topic_id[0] != '\0') {
        return NULL;
    }
    return info->topic_id;
}

static bool inputs_put_ids(void *arg, struct err *err)
{
    const struct topics *topics = arg;
    bool ok = true;

    for (size_t i = 0; ok && i < topics->inputs.count; i++) {
        struct ledger_input input = topics->inputs.items[i];
        const char *id = inputs_id_to_learn(topics, &input);

        if (id != NULL) {
            memcpy(input.topic_id, id, TOPIC_ID_SIZE);
            ok = ledger_input_put(topics->runtime->ledger, &input, err);
        }
    }
    return ok;
}

bool topics_inputs_learn_ids(struct topics *topics, struct err *err)
{
    for (size_t i = 0; i < topics->inputs.count; i++) {
        if (inputs_id_to_learn(topics, &topics->inputs.items[i]) != NULL) {
            return runtime_transaction(topics->runtime, inputs_put_ids, topics, err) &&
                   topics_inputs_load(topics, err);
        }
    }
    return true;
}

static void inputs_ask_ids_older(struct topics *topics, int64_t age_ms)
{
    int64_t now = clock_now_ms(&topics->runtime->clock);
    bool known = false; /* where ids were never told, nothing waits for them */

    for (size_t i = 0; i < topics->inputs.count && !known; i++) {
        known = topics->inputs.items[i].topic_id[0] != '\0';
    }
    if (known && now - topics->asked_ms >= age_ms && topic_sides_step(&topics->metadata, 0)) {
        topics->asked_ms = now;
        topic_sides_ask_ids(&topics->metadata);
    }
}

void topics_inputs_ask_ids(struct topics *topics)
{
    inputs_ask_ids_older(topics, IDS_AGE_MS);
}

void topics_inputs_ask_ids_ahead(struct topics *topics)
{
    inputs_ask_ids_older(topics, IDS_AGE_MS / 2);
}

void topics_inputs_ask_ids_again(struct topics *topics)
{
    topic_sides_step(&topics->metadata, METADATA_WAIT_MS); /* an older request */
    inputs_ask_ids_older(topics, 0);
}

void topics_inputs_ask_ids_after_idle(struct topics *topics, int64_t since_ms)
{
    int64_t now_ms = clock_now_ms(&topics->runtime->clock);

    /* End offsets that took long may have been asked for again, since the topic was missing. */
    if ((topics->asked_ms < since_ms || now_ms - since_ms >= IDS_IDLE_MS) &&
        now_ms - topics->runtime->identity->last_ms >= IDS_IDLE_MS) {
        topics_inputs_ask_ids_again(topics);
    }
}

bool topics_inputs_await_ids(struct topics *topics, int timeout_ms)
{
    int64_t end_ms = clock_monotonic_ms() + timeout_ms;

    if (topic_sides_step(&topics->metadata, 0)) {
        topic_sides_ask_ids(&topics->metadata);
    } else {
        topics_ask(topics); /* it replaces a question that may be about the settings, too */
    }
    while (!topic_sides_step(&topics->metadata, WAIT_STEP_MS)) {
        if (clock_monotonic_ms() >= end_ms) {
            return false;
        }
        loop_alive(&topics->runtime->loop);
    }
    return true;
}

bool topics_inputs_recheck_ids(struct topics *topics, struct err *err)
{
    /* If the end offsets took long, a topic may have gone and come back meanwhile. */
    if (clock_now_ms(&topics->runtime->clock) - topics->asked_ms >= IDS_OLD_MS) {
        topics_inputs_ask_ids(topics);
    }
    topic_sides_step(&topics->metadata, METADATA_WAIT_MS);
    /* A plan that is made while a batch is under way may have inputs which that batch lacks. */
    return topics_inputs_check_ids(topics, err) &&
           (topics->active->phase == PHASE_IDLE ||
            inputs_check_ids_of(topics, &topics->definition, err));
}

bool topics_inputs_refuse_cut(struct topics *topics, const char *topic, int32_t partition,
                              int64_t next, int64_t log_end, struct err *err)
{
    topic_sides_ask_ids(&topics->metadata);
    if (!topics_inputs_recheck_ids(topics, err)) {
        return false;
    }
    err_set(err, ERR_DECISION, 0,
            "input '%s'[%d]: offset %" PRId64 " is needed next, but the log was truncated by an "
            "unclean leader election (it ends at %" PRId64
            "). To continue with the records that the log has now: %s",
            topic, (int)partition, next, log_end, advice_command("rewind --to-cut").text);
    return err_about(err, topic);
}
