/* Either nobody has read the partition yet, or Kafka has forgotten its offset.
 *
 *     a copy       its records name their input offsets: it goes on after the last one,
 *                  if the input has that record (I4, this topic's offset)
 *     a SQL job    its records don't. It begins only if nothing can have been sent yet
 *                  (G11, the outputs that can't tell)
 *
 * The outputs are asked before the group. A member claims a partition before it sends anything, so
 * what another member's first batch writes meanwhile isn't mistaken for the output of an earlier
 * run. */
#include "job/sharing/start_offsets.h"

#include "base/advice.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/strlist.h"
#include "job/core/ownership.h"
#include "job/core/topics_inputs.h"
#include "job/sharing/copied_tails.h"
#include "job/sharing/shared_group.h"
#include "job/sharing/takeover_lone.h"
#include "job/stage/pipeline.h"

#include <inttypes.h>
#include <stdlib.h>

struct unmarked {
    struct recovery *recovery;
    struct group_offset *items;
    const size_t *inputs;
    size_t count;

    struct copied_tails copied; /* of a copy */
    bool is_untold;             /* of a SQL job: as in struct takeover_unmarked */
    bool forgotten;             /* the group has no offset for any partition */
};

/* ---- what is known ---- */

static bool unmarked_ask_group(struct unmarked *unmarked, struct err *err)
{
    const struct recovery *recovery = unmarked->recovery;
    struct group_offset *items = shared_group_offsets(recovery, err);

    unmarked->forgotten = true;
    for (size_t i = 0; items != NULL && i < recovery->topics->inputs.count; i++) {
        unmarked->forgotten &= items[i].offset < 0;
    }
    free(items);
    return items != NULL;
}

/* *is_used_out: one of the topics has ever had a record. Retention doesn't set an end offset
 * back. */
static bool topics_ask_use(struct runtime *runtime, enum side side, const struct strlist *names,
                           bool *is_used_out, struct err *err)
{
    struct patience patience = loop_patience(&runtime->loop, -1);
    struct topic_metadata *metadata =
        topic_metadata_new(runtime->admin[side], (const char *const *)names->items, names->count);
    struct listed_offset *ends = NULL;
    size_t count = 0;
    bool ok = names->count == 0 || topic_metadata_refresh(metadata, &patience, err);

    for (size_t i = 0; ok && i < names->count; i++) {
        const struct topic_info *info = topic_metadata_find(metadata, names->items[i]);

        for (int32_t p = 0; p < info->partitions; p++) {
            ends = mem_grow(ends, count + 1, sizeof(*ends));
            ends[count++] = (struct listed_offset){.topic = info->topic, .partition = p};
        }
    }
    ok =
        ok && (count == 0 || runtime_list_offsets(runtime, side, OFFSET_LOG_END, ends, count, err));
    *is_used_out = false;
    for (size_t i = 0; ok && i < count; i++) {
        *is_used_out |= ends[i].offset > 0;
    }
    free(ends);
    topic_metadata_free(metadata);
    return ok;
}

static bool unmarked_ask_sql(struct unmarked *unmarked, struct err *err)
{
    const struct recovery *recovery = unmarked->recovery;
    struct runtime *runtime = recovery->runtime;
    const struct config *config = runtime->config;
    const struct user_sql *sql = recovery->pipeline->sql; /* the job has no database */
    char *topic = user_sql_sends(sql) ? pipeline_default_topic(config) : NULL;
    struct strlist outputs = {0};
    bool has_input = false;
    bool has_output = false;
    bool ok;

    if (topic != NULL) {
        strlist_add(&outputs, topic);
    }
    for (size_t i = 0; i < config->input_topics.count; i++) {
        strlist_add_once(&outputs,
                         config_topic_name(config->error_topic, config->input_topics.items[i]));
    }
    ok = topics_ask_use(runtime, SIDE_INPUTS, &config->input_topics, &has_input, err) &&
         topics_ask_use(runtime, SIDE_OUTPUTS, &outputs, &has_output, err);
    unmarked->is_untold = has_input && (has_output || user_sql_names_topics(sql));
    strlist_deinit(&outputs);
    return ok;
}

static bool unmarked_ask_copies(struct unmarked *unmarked, struct err *err)
{
    size_t *inputs = mem_array(unmarked->count, sizeof(*inputs));
    size_t count = 0;
    bool ok;

    for (size_t i = 0; i < unmarked->count; i++) {
        if (unmarked->items[i].offset < 0) {
            inputs[count++] = unmarked->inputs[i];
        }
    }
    ok = copied_tails_find(unmarked->recovery, inputs, count, &unmarked->copied, err);
    free(inputs);
    return ok;
}

static bool unmarked_ask(struct unmarked *unmarked, struct err *err)
{
    bool ok = unmarked->recovery->pipeline != NULL ? unmarked_ask_sql(unmarked, err)
                                                   : unmarked_ask_copies(unmarked, err);

    return ok && unmarked_ask_group(unmarked, err);
}

/* Neither the outputs nor this ledger show that the item's partition was read. */
static bool unmarked_is_new(const struct unmarked *unmarked, size_t item)
{
    size_t index = unmarked->inputs[item];
    const struct ledger_input *input = &unmarked->recovery->topics->inputs.items[index];
    const struct last_copies *last = &unmarked->copied.last;

    return input->next_offset == input->first_offset &&
           (last->count == 0 || last->inputs[index].next < 0);
}

/* ---- what follows ---- */

static bool unmarked_refuse(const struct unmarked *unmarked, const struct ledger_input *input,
                            struct err *err)
{
    const struct config *config = unmarked->recovery->runtime->config;

    if (unmarked->recovery->pipeline != NULL) {
        return err_set(
            err, ERR_DECISION, 0,
            "group '%s' has no offset for '%s'[%" PRId32
            "], and the outputs can't tell whether the job has read it. Kafka forgets the offsets "
            "of a group that has had no member for offsets.retention.minutes. Stop all processes "
            "of the job. If the topic was deleted and created again: %s. Otherwise, if the job has "
            "run before, set the offsets to where it was "
            "(kafka-consumer-groups --reset-offsets): else records come twice. Then, or if this is "
            "its first start: %s",
            config->group_id, input->topic, input->partition,
            advice_command("forget --input %s", input->topic).text,
            advice_command("reconcile --yes").text);
    }
    return err_set(
        err, ERR_DECISION, 0,
        "group '%s' has no offset for '%s'[%" PRId32
        "] any more, and the outputs' last records don't tell how far it was copied. Kafka forgets "
        "the offsets of a group that has had no member for offsets.retention.minutes. Stop all "
        "processes of the job. To look through the whole outputs: %s. If they can't tell, set the "
        "offset yourself (kafka-consumer-groups --reset-offsets), then: %s",
        config->group_id, input->topic, input->partition,
        advice_command("reconcile --to-last-copied --yes").text,
        advice_command("reconcile --yes").text);
}

/* I4, this topic's offset. */
static bool unmarked_check_copy(const struct unmarked *unmarked, size_t index, struct err *err)
{
    const struct config *config = unmarked->recovery->runtime->config;
    const struct ledger_input *input = &unmarked->recovery->topics->inputs.items[index];
    const struct copied_input *copy = &unmarked->copied.last.inputs[index];
    bool has_one_output =
        config->partitioner == PARTITIONER_SAME && config->on_bad_record != ON_BAD_RECORD_SET_ASIDE;
    bool is_in_ledger =
        input->next_offset != input->first_offset && input->next_offset >= copy->next;

    if (copy->proof == COPIES_OTHER) {
        /* The unread part of another output may have copies of the new topic. */
        return unmarked->copied.is_cut && !has_one_output ? unmarked_refuse(unmarked, input, err)
                                                          : last_copies_refuse(copy, err);
    }
    return copy->proof != COPIES_UNPROVED || is_in_ledger ||
           err_set(
               err, ERR_DECISION, 0,
               "group '%s' has no offset for '%s'[%" PRId32
               "], and the last record that was copied isn't at offset %" PRId64
               " any more. Stop all processes of the job. If the topic was deleted and created "
               "again, read it from its beginning (%s). If it is the same, and was compacted: %s",
               config->group_id, input->topic, input->partition, copy->next - 1,
               advice_command("forget --input %s", input->topic).text,
               advice_command("reconcile --to-last-copied --yes").text);
}

static bool unmarked_report(const struct unmarked *unmarked, const char *what, size_t count,
                            const struct ledger_input *last, struct err *err)
{
    static const char WORDS[] =
        "group '%s' has no offset for %zu of its input partitions ('%s'[%" PRId32 "]): %s";
    const struct runtime *runtime = unmarked->recovery->runtime;
    const char *group = runtime->config->group_id;

    if (count == 0) {
        return true;
    }
    log_notice(WORDS, group, count, last->topic, last->partition, what);
    return runtime_event(runtime, EVENT_MARK, 0, err, WORDS, group, count, last->topic,
                         last->partition, what);
}

/* The partitions begin after their last copied records in the outputs, or else at the first offsets
 * that this ledger has for them. */
static bool unmarked_begin(struct unmarked *unmarked, struct err *err)
{
    const struct copied_tails *copied = &unmarked->copied;
    const struct ledger_input *last_copied = NULL;
    const struct ledger_input *last_new = NULL;
    size_t copied_count = 0;
    size_t new_count = 0;
    bool skips_nothing = unmarked->recovery->runtime->config->start == CONFIG_START_EARLIEST;

    for (size_t i = 0; i < unmarked->count; i++) {
        size_t index = unmarked->inputs[i];
        const struct ledger_input *input = &unmarked->recovery->topics->inputs.items[index];
        struct takeover_unmarked found = {
            .first = input->first_offset,
            .next = input->next_offset,
            .copied = copied->last.count == 0 ? -1 : copied->last.inputs[index].next,
            .by_us = copied->by_us,
            .by_others = copied->by_others,
            .is_cut = copied->is_cut,
            .forgotten = unmarked->forgotten,
            .is_untold = unmarked->is_untold};

        if (unmarked->items[i].offset >= 0) {
            continue;
        }
        if (found.copied >= 0 && !unmarked_check_copy(unmarked, index, err)) {
            return false;
        }
        if (!takeover_begin(&found, &unmarked->items[i].offset)) {
            return unmarked_refuse(unmarked, input, err);
        }
        if (!unmarked_is_new(unmarked, i)) {
            last_copied = input;
            copied_count++;
        } else {
            last_new = input;
            new_count++;
        }
    }
    if (unmarked->forgotten && copied_count == 0) {
        log_info(OWNERSHIP_NEW_JOB);
    }
    return unmarked_report(unmarked, "going on after their last copied records", copied_count,
                           last_copied, err) &&
           unmarked_report(
               unmarked,
               unmarked->recovery->pipeline != NULL
                   ? "beginning where auto.offset.reset says, as if they were new"
                   : "beginning where auto.offset.reset says, as the outputs have nothing of them",
               unmarked->forgotten && skips_nothing ? 0 : new_count, last_new, err);
}

bool start_offsets_find(struct recovery *recovery, struct group_offset *items, const size_t *inputs,
                        size_t count, struct err *err)
{
    struct unmarked unmarked = {
        .recovery = recovery, .items = items, .inputs = inputs, .count = count};
    bool is_needed = false;
    bool ok;

    for (size_t i = 0; i < count; i++) {
        is_needed |= items[i].offset < 0;
    }
    if (!is_needed) {
        return true;
    }
    ok = unmarked_ask(&unmarked, err) && unmarked_begin(&unmarked, err);
    copied_tails_deinit(&unmarked.copied);
    return ok;
}

/* ---- I6, another group's offsets ---- */

static bool unmarked_move_new(struct unmarked *all, struct err *err)
{
    struct group_offset *firsts = mem_array(all->count, sizeof(*firsts));
    size_t count = 0;
    bool ok;

    for (size_t i = 0; i < all->count; i++) {
        if (unmarked_is_new(all, i)) {
            firsts[count++] = all->items[i];
        }
    }
    ok = count == 0 || topics_inputs_ask_group(all->recovery->topics, firsts, count, err);
    for (size_t i = 0, next = 0; ok && i < all->count; i++) {
        if (unmarked_is_new(all, i)) {
            all->items[i] = firsts[next++];
        }
    }
    free(firsts);
    return ok;
}

bool start_offsets_begin_all(struct recovery *recovery, struct err *err)
{
    const struct topics *topics = recovery->topics;
    size_t *inputs = mem_array(topics->inputs.count, sizeof(*inputs));
    struct unmarked all = {.recovery = recovery,
                           .items = mem_array(topics->inputs.count, sizeof(*all.items)),
                           .inputs = inputs};
    bool ok;

    for (size_t i = 0; i < topics->inputs.count; i++) {
        const struct ledger_input *input = &topics->inputs.items[i];

        if (definition_find_input(&topics->definition, input->topic) >= 0 &&
            topics_has_input(topics, input) && !topics_inputs_is_other(topics, input)) {
            all.items[all.count] = (struct group_offset){
                .topic = input->topic, .partition = input->partition, .offset = -1};
            inputs[all.count++] = i;
        }
    }
    ok = unmarked_ask_group(&all, err) && (!all.forgotten || unmarked_ask(&all, err));
    if (ok && all.forgotten && all.count > 0) {
        ok = unmarked_begin(&all, err) && unmarked_move_new(&all, err) &&
             takeover_lone_commit_first(recovery, all.items, all.count, err);
    }
    copied_tails_deinit(&all.copied);
    free(all.items);
    free(inputs);
    return ok;
}
