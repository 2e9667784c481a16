/* Either nobody has read the partition yet, or Kafka has forgotten its offset.
 *
 *     a copy       its records name their input offsets: it goes on after the last one,
 *                  if the input has that record (I4, this topic's offset)
 *     otherwise    with SQL, without headers, or if no copy is found, it begins only if nothing
 *                  shows an earlier run (G11, the outputs that can't tell)
 *
 * If the group has no offset at all, a member judges all partitions, also those of other members.
 * After its claim, they would look as if they had been added to a running job.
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
#include <string.h>

struct unmarked {
    struct recovery *recovery;
    struct group_offset *items;
    size_t *inputs; /* for each item: its index into the topics' inputs */
    size_t count;
    size_t own_count; /* the items after these are only judged */

    struct copied_tails copied;
    bool forgotten;                      /* the group has no offset for any partition */
    struct listed_offset *starts, *ends; /* of each item's log, if takeover_begin needs them */
    struct strlist begun;                /* the topics for which the group has some offset */
};

/* Room for all inputs. */
static struct unmarked unmarked_new(struct recovery *recovery)
{
    const size_t room = recovery->topics->inputs.count;

    return (struct unmarked){.recovery = recovery,
                             .items = mem_array(room, sizeof(struct group_offset)),
                             .inputs = mem_array(room, sizeof(size_t)),
                             .starts = mem_array(room, sizeof(struct listed_offset)),
                             .ends = mem_array(room, sizeof(struct listed_offset))};
}

static void unmarked_deinit(struct unmarked *unmarked)
{
    copied_tails_deinit(&unmarked->copied);
    free(unmarked->items);
    free(unmarked->inputs);
    strlist_deinit(&unmarked->begun);
    free(unmarked->starts);
    free(unmarked->ends);
}

static void unmarked_add(struct unmarked *unmarked, size_t index)
{
    const struct ledger_input *input = &unmarked->recovery->topics->inputs.items[index];
    const size_t at = unmarked->count++;

    unmarked->inputs[at] = index;
    unmarked->items[at] =
        (struct group_offset){.topic = input->topic, .partition = input->partition, .offset = -1};
    unmarked->starts[at] = unmarked->ends[at] =
        (struct listed_offset){.topic = input->topic, .partition = input->partition};
}

/* Adds the other partitions of the topics that have no offset. */
static void unmarked_add_rest(struct unmarked *unmarked)
{
    const struct topics *topics = unmarked->recovery->topics;
    bool *is_listed = mem_array(topics->inputs.count, sizeof(*is_listed));

    for (size_t i = 0; i < unmarked->count; i++) {
        is_listed[unmarked->inputs[i]] = true;
    }
    for (size_t i = 0; i < topics->inputs.count; i++) {
        const struct ledger_input *input = &topics->inputs.items[i];

        if (!is_listed[i] && !strlist_has(&unmarked->begun, input->topic) &&
            definition_find_input(&topics->definition, input->topic) >= 0 &&
            topics_has_input(topics, input) && !topics_inputs_is_other(topics, input)) {
            unmarked_add(unmarked, i);
        }
    }
    free(is_listed);
}

/* ---- what is known ---- */

static bool unmarked_ask_group(struct unmarked *unmarked, struct err *err)
{
    const struct recovery *recovery = unmarked->recovery;
    struct group_offset *items = shared_group_offsets(recovery, err);
    const char *last = "";

    for (size_t i = 0; items != NULL && i < recovery->topics->inputs.count; i++) {
        if (items[i].offset >= 0 && strcmp(items[i].topic, last) != 0) {
            last = items[i].topic;
            strlist_add_once(&unmarked->begun, mem_text(last));
        }
    }
    unmarked->forgotten = unmarked->begun.count == 0;
    free(items);
    return items != NULL;
}

static bool unmarked_ask_outputs(struct unmarked *unmarked, struct err *err)
{
    struct recovery *recovery = unmarked->recovery;
    bool has_input = false;

    if (recovery->pipeline == NULL) {
        return copied_tails_find(recovery, unmarked->inputs, unmarked->count, unmarked->forgotten,
                                 &unmarked->copied, err);
    }
    for (size_t i = 0; i < unmarked->count; i++) {
        has_input |= unmarked->ends[i].offset > 0;
    }
    /* With an input record, any record in the outputs decides. */
    return !unmarked->forgotten ||
           copied_tails_find_sql(recovery, !has_input, &unmarked->copied, err);
}

/* After unmarked_ask_group. */
static bool unmarked_ask(struct unmarked *unmarked, struct err *err)
{
    struct runtime *runtime = unmarked->recovery->runtime;

    if (!unmarked->forgotten && runtime->config->start != CONFIG_START_LATEST) {
        return unmarked_ask_outputs(unmarked, err);
    }
    return runtime_list_offsets(runtime, SIDE_INPUTS, OFFSET_LOG_START, unmarked->starts,
                                unmarked->count, err) &&
           runtime_list_offsets(runtime, SIDE_INPUTS, OFFSET_LOG_END, unmarked->ends,
                                unmarked->count, err) &&
           unmarked_ask_outputs(unmarked, err) && unmarked_ask_group(unmarked, err);
}

static struct takeover_unmarked unmarked_describe(const struct unmarked *unmarked, size_t item)
{
    const struct recovery *recovery = unmarked->recovery;
    const struct config *config = recovery->runtime->config;
    const struct copied_tails *copied = &unmarked->copied;
    const size_t index = unmarked->inputs[item];
    const struct ledger_input *input = &recovery->topics->inputs.items[index];
    const bool is_sql = recovery->pipeline != NULL;

    return (struct takeover_unmarked){
        .first = input->first_offset,
        .next = input->next_offset,
        .copied = copied->last.count == 0 ? -1 : copied->last.inputs[index].next,
        .by_us = copied->by_us && !is_sql,
        .by_others = copied->by_others,
        .forgotten = unmarked->forgotten,
        .start = unmarked->starts[item].offset,
        .end = unmarked->ends[item].offset,
        .has_siblings = strlist_has(&unmarked->begun, input->topic),
        .is_new_ledger = recovery->runtime->identity->batch == 0,
        .is_latest = config->start == CONFIG_START_LATEST,
        .has_headers = config->provenance == PROVENANCE_HEADERS,
        .is_sql = is_sql,
        .has_other_topics = is_sql && user_sql_names_topics(recovery->pipeline->sql),
        .is_used = copied->is_used,
        .is_cut = copied->is_cut,
        .is_trimmed = copied->is_trimmed,
        .is_emptied = copied->is_emptied};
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
    const bool has_run = unmarked->copied.by_us || unmarked->copied.by_others;
    const bool has_no_copies =
        unmarked->recovery->pipeline != NULL || config->provenance != PROVENANCE_HEADERS;

    if (has_no_copies && input->next_offset != input->first_offset) {
        return err_set(
            err, ERR_DECISION, 0,
            "group '%s' has no offset for '%s'[%" PRId32
            "] any more (Kafka forgets the offsets of an empty group after "
            "offsets.retention.minutes). The job had reached at least offset %" PRId64
            ", but the outputs don't show the exact offset. Stop all processes of the job. Set the "
            "group's offsets to where the job was (kafka-consumer-groups --reset-offsets): lower "
            "offsets duplicate records, and higher offsets skip records. Then run: %s",
            config->group_id, input->topic, input->partition, input->next_offset,
            advice_command("reconcile --yes").text);
    }
    if (has_no_copies || (!has_run && input->next_offset == input->first_offset)) {
        return err_set(
            err, ERR_DECISION, 0,
            "group '%s' has no offset for '%s'[%" PRId32
            "], and the outputs don't show whether the job has read that partition. Kafka forgets "
            "the offsets of an empty group after offsets.retention.minutes. Stop all processes of "
            "the job. If the topic was deleted and recreated, run: %s. Otherwise, if the job has "
            "run before, set the group's offsets to where the job was (kafka-consumer-groups "
            "--reset-offsets), or records will be duplicated. After you have set the offsets, or "
            "if the job is new, run: %s",
            config->group_id, input->topic, input->partition,
            advice_command("forget --input %s", input->topic).text,
            advice_command("reconcile --yes").text);
    }
    return err_set(
        err, ERR_DECISION, 0,
        "group '%s' has no offset for '%s'[%" PRId32
        "] any more (Kafka forgets the offsets of an empty group after offsets.retention.minutes). "
        "The outputs' last records don't show where the job was. Stop all processes of the job. To "
        "search the whole outputs for the offset, run: %s. If the search finds no offset, set the "
        "group's offset to where the job was (kafka-consumer-groups --reset-offsets), then run: %s",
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
           err_set(err, ERR_DECISION, 0,
                   "group '%s' has no offset for '%s'[%" PRId32
                   "], and the record that the job copied last from that partition isn't at offset "
                   "%" PRId64 " any more. Stop all processes of the job. If the topic was deleted "
                   "and recreated, read the topic from its beginning (%s). If "
                   "compaction has removed the record, continue after that offset: %s",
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
    const struct ledger_input *last_copied = NULL;
    const struct ledger_input *last_new = NULL;
    size_t copied_count = 0;
    size_t new_count = 0;
    bool skips_nothing = unmarked->recovery->runtime->config->start == CONFIG_START_EARLIEST;

    for (size_t i = 0; i < (unmarked->forgotten ? unmarked->count : unmarked->own_count); i++) {
        size_t index = unmarked->inputs[i];
        const struct ledger_input *input = &unmarked->recovery->topics->inputs.items[index];
        const struct takeover_unmarked found = unmarked_describe(unmarked, i);

        if (found.copied >= 0 && !unmarked_check_copy(unmarked, index, err)) {
            return false;
        }
        if (!takeover_begin(&found, &unmarked->items[i].offset)) {
            return unmarked_refuse(unmarked, input, err);
        }
        if (i >= unmarked->own_count) {
            continue;
        }
        if (!unmarked_is_new(unmarked, i)) {
            last_copied = input;
            copied_count++;
        } else {
            last_new = input;
            new_count++;
        }
    }
    if (unmarked->forgotten && copied_count == 0 && !unmarked->copied.by_others) {
        log_info(OWNERSHIP_NEW_JOB);
    }
    return unmarked_report(unmarked, "going on after their last copied records", copied_count,
                           last_copied, err) &&
           unmarked_report(
               unmarked,
               "beginning as with new partitions, since nothing shows that they were read",
               unmarked->forgotten && skips_nothing ? 0 : new_count, last_new, err);
}

bool start_offsets_find(struct recovery *recovery, struct group_offset *items, const size_t *inputs,
                        size_t count, struct err *err)
{
    struct unmarked unmarked = unmarked_new(recovery);
    bool ok = true;

    for (size_t i = 0; i < count; i++) {
        if (items[i].offset < 0) {
            unmarked_add(&unmarked, inputs[i]);
        }
    }
    unmarked.own_count = unmarked.count;
    if (unmarked.count > 0) {
        ok = unmarked_ask_group(&unmarked, err);
        if (unmarked.forgotten) {
            unmarked_add_rest(&unmarked);
        }
        ok = ok && unmarked_ask(&unmarked, err) && unmarked_begin(&unmarked, err);
    }
    for (size_t i = 0, next = 0; ok && i < count; i++) {
        if (items[i].offset < 0) {
            items[i].offset = unmarked.items[next++].offset;
        }
    }
    unmarked_deinit(&unmarked);
    return ok;
}

/* ---- first offsets that are committed together ---- */

/* I6, another group's offsets. */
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
    struct unmarked all = unmarked_new(recovery);
    const bool has_group = recovery->runtime->config->start_group != NULL;
    bool ok = unmarked_ask_group(&all, err);
    const size_t begun = all.begun.count;

    if (ok && (all.forgotten || !has_group)) {
        unmarked_add_rest(&all);
    }
    all.own_count = all.count;
    ok = ok && (all.count == 0 || unmarked_ask(&all, err));
    if (ok && all.count > 0 && all.begun.count == begun) { /* else another member was faster */
        ok = unmarked_begin(&all, err) && (!has_group || unmarked_move_new(&all, err)) &&
             takeover_lone_commit_first(recovery, all.items, all.count, err);
    }
    unmarked_deinit(&all);
    return ok;
}
