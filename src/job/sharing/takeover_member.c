/* Taking partitions over.
 *
 *     the marks are read
 *       ─► the last owners are fenced (G2, ending the last owner's transaction)
 *       ─► the outputs are checked (T10, the skipped marker)
 *       ─► the stable offsets are read (G3, reading after that)
 *       ─► the same offsets are committed with our mark (G4, the claim)
 *            ├─ written: the partitions are ours
 *            ├─ refused: the group has changed, and a rebalance follows
 *            └─ unclear: we rejoin, so that a late copy is refused (G5, joining anew)
 *
 * With a database, the partitions are acquired there before they are claimed (M2, acquire).
 *
 * All new partitions go through this together, so a takeover takes the time of one. */
#include "job/sharing/members.h"
#include "job/sharing/takeover_member.h"

#include "base/failpoint.h"
#include "base/log.h"
#include "base/mem.h"
#include "job/core/topics_inputs.h"
#include "job/core/topics_marks.h"
#include "kafka/start_group.h"
#include "job/database/database.h"
#include "job/guards/markers.h"
#include "job/sharing/takeover_lone.h"
#include "job/sharing/start_offsets.h"
#include "job/sharing/shared_group.h"
#include "job/stage/pipeline.h"
#include "protocol/takeover.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { RELEASE_MS = 2000 };

struct takeover_run {
    struct recovery *recovery;
    struct group_offset *items; /* what the group has */
    size_t *inputs;             /* for each item: its index into the topics' inputs */
    size_t count;
    char **owners; /* ledgers of members that may have something open */
    size_t owner_count;
    char lone_ledger
        [UUID_SIZE];       /* the ledger of a last owner that doesn't share the job; "" = none */
    bool has_new_producer; /* it was made after the group gave us these partitions */
    bool needs_producer;   /* nothing was taken over: a new producer must come first */
};

static const struct ledger_input *input_of(const struct takeover_run *run, size_t item)
{
    return &run->recovery->topics->inputs.items[run->inputs[item]];
}

static void list_assigned(struct takeover_run *run)
{
    const struct topics *topics = run->recovery->topics;

    run->items = mem_array(topics->inputs.count, sizeof(*run->items));
    run->inputs = mem_array(topics->inputs.count, sizeof(*run->inputs));
    for (size_t i = 0; i < topics->inputs.count; i++) {
        const struct ledger_input *input = &topics->inputs.items[i];

        if (group_assignment_state(&topics->assignment, input->topic, input->partition) ==
                PARTITION_ASSIGNED &&
            definition_find_input(&topics->definition, input->topic) >= 0 &&
            topics_has_input(topics, input)) {
            run->items[run->count] =
                (struct group_offset){.topic = input->topic, .partition = input->partition};
            run->inputs[run->count++] = i;
        }
    }
}

static void takeover_deinit(struct takeover_run *run)
{
    for (size_t i = 0; i < run->owner_count; i++) {
        free(run->owners[i]);
    }
    free(run->owners);
    free(run->items);
    free(run->inputs);
}

static bool takeover_read_marks(struct takeover_run *run, enum group_offsets_reading reading,
                                struct err *err)
{
    return runtime_read_marks(run->recovery->runtime, reading, run->items, run->count, err);
}

/* ---- G2, ending the last owner's transaction ---- */

static void add_owner(struct takeover_run *run, const char *uuid)
{
    for (size_t i = 0; i < run->owner_count; i++) {
        if (strcmp(run->owners[i], uuid) == 0) {
            return;
        }
    }
    run->owners[run->owner_count++] = mem_text(uuid);
}

static bool find_owners(struct takeover_run *run, struct err *err)
{
    const struct runtime *runtime = run->recovery->runtime;
    bool ok = true;

    run->owners = mem_array(run->count, sizeof(*run->owners));
    for (size_t i = 0; ok && i < run->count; i++) {
        const struct group_offset *item = &run->items[i];
        struct takeover_found found = {
            .has_offset = item->offset >= 0, .ours = item->ours, .text = item->text};
        enum takeover next = takeover_next(runtime->identity->uuid, runtime->incarnation, &found);

        switch (next) {
        case TAKEOVER_CLAIM:
        case TAKEOVER_END_ALONE: /* none is left: takeover_lone_end */
            break;
        case TAKEOVER_END_MEMBER:
            add_owner(run, item->text.uuid);
            break;
        case TAKEOVER_END_TWIN: /* a copy of our ledger may have a newer producer than ours */
            run->needs_producer = !run->has_new_producer;
            break;
        case TAKEOVER_MOVED_ONE:
        case TAKEOVER_IDEMPOTENT:
            ok = shared_refuse(run->recovery, next, item, err);
            break;
        }
    }
    return ok;
}

/* Brokers may skip the marker of what this ends (T10, the skipped marker). */
static bool end_owners(struct takeover_run *run, struct err *err)
{
    struct recovery *recovery = run->recovery;
    char *default_topic = recovery->pipeline != NULL && recovery->database == NULL
                              ? pipeline_default_topic(recovery->runtime->config)
                              : NULL;
    bool ok = true;

    for (size_t i = 0; ok && i < run->owner_count; i++) {
        ok = takeover_lone_end_member(recovery, run->owners[i], err);
    }
    ok = ok && markers_check_takeover(recovery, run->items, run->count, default_topic, err);
    free(default_topic);
    return ok;
}

/* ---- where to begin (G3, reading after that) ---- */

static enum mark_topic takeover_judge_input(const struct takeover_run *run, size_t item)
{
    return mark_judge_input(&run->items[item].text.topics,
                            topics_inputs_id(run->recovery->topics, input_of(run, item)));
}

/* Kafka deletes a topic's offsets with the topic. They aren't forgotten then, and there is nothing
 * to take over. If the topic was recreated, the next look at the topics refuses it. */
static bool takeover_drop_deleted(struct takeover_run *run, struct err *err)
{
    struct topics *topics = run->recovery->topics;
    struct patience patience = loop_patience(&run->recovery->runtime->loop, -1);
    bool is_in_doubt = false;
    size_t kept = 0;

    for (size_t i = 0; i < run->count; i++) {
        const bool has_id = run->items[i].text.topics.input_id[0] != '\0';

        is_in_doubt |=
            run->items[i].offset < 0 || (has_id && takeover_judge_input(run, i) != MARK_TOPIC_SAME);
    }
    if (is_in_doubt && !topic_sides_refresh(&topics->metadata, &patience, err)) {
        return false;
    }
    if (is_in_doubt) {
        (void)topics_inputs_await_ids(topics, TOPIC_ANSWER_MS); /* the log tells of no answer */
    }
    for (size_t i = 0; i < run->count; i++) {
        if (topics_inputs_is_other(topics, input_of(run, i))) {
            topics_recheck_soon(topics);
        } else if (topics_has_input(topics, input_of(run, i))) {
            run->items[kept] = run->items[i];
            run->inputs[kept++] = run->inputs[i];
        }
    }
    run->count = kept;
    return true;
}

/* I4, this topic's offset; R8, an output that lost records. The group takes an offset by its
 * topic's name, also after that topic was recreated. A database has offsets of its own. */
static bool takeover_check_topics(struct takeover_run *run, struct err *err)
{
    struct topics *topics = run->recovery->topics;

    for (size_t i = 0; i < run->count; i++) {
        struct group_offset *item = &run->items[i];

        topics_marks_take(topics, &item->text.topics);
        if (item->text.topics.input_id[0] != '\0' &&
            takeover_judge_input(run, i) == MARK_TOPIC_UNTOLD) {
            return err_set(err, ERR_TEMPORARY, 0,
                           "no broker has returned the topic id of input '%s', so the job cannot "
                           "check that the group's offset belongs to this topic",
                           item->topic);
        }
        if (takeover_judge_input(run, i) != MARK_TOPIC_OTHER) {
            continue;
        }
        if (run->recovery->database == NULL) {
            return topics_inputs_refuse_other(item->topic,
                                              topics_inputs_id(topics, input_of(run, i)),
                                              item->text.topics.input_id, "group", err);
        }
        *item =
            (struct group_offset){.topic = item->topic, .partition = item->partition, .offset = -1};
    }
    return topics_marks_check_outputs(topics, err);
}

/* I6, another group's offsets, or those of `latest`. This comes before the stable offsets are read:
 * a killed member may have left the same transaction open, and no mark names it. */
static bool takeover_begin_job(struct takeover_run *run, struct err *err)
{
    struct recovery *recovery = run->recovery;
    const struct config *config = recovery->runtime->config;

    if ((config->start_group == NULL && config->start != CONFIG_START_LATEST) ||
        recovery->database != NULL) {
        return true;
    }
    return takeover_drop_deleted(run, err) && start_offsets_begin_all(recovery, err);
}

/* Afterwards each item has the offset that is claimed. */
static bool find_start_offsets(struct takeover_run *run, struct err *err)
{
    struct recovery *recovery = run->recovery;
    const struct runtime *runtime = recovery->runtime;
    struct err why;
    bool ok = recovery->database != NULL
                  ? database_acquire(recovery->database, run->items, run->count, err)
                  : start_offsets_find(recovery, run->items, run->inputs, run->count, err);

    if (ok && runtime->config->start_group != NULL &&
        start_group_is_ahead(runtime->admin[SIDE_INPUTS], runtime->config, run->items, run->count,
                             &why)) {
        log_warning("%s", why.text);
    }
    return ok;
}

/* ---- G4, the claim ---- */

/* `items` with marks of this process. What the batch under way has delivered stays in the text. */
static struct group_offset *marks_sign(const struct recovery *recovery,
                                       const struct group_offset *items, size_t count,
                                       enum mark_hold hold)
{
    const struct runtime *runtime = recovery->runtime;
    struct group_offset *signed_items = mem_array(count, sizeof(*signed_items));

    for (size_t i = 0; i < count; i++) {
        struct mark_text *text = &signed_items[i].text;

        signed_items[i] = items[i];
        if (!items[i].ours || strcmp(text->uuid, runtime->identity->uuid) != 0) {
            *text =
                (struct mark_text){.batch = runtime->identity->settled, .slice = 1, .slices = 1};
        }
        memcpy(text->uuid, runtime->identity->uuid, UUID_SIZE);
        memcpy(text->incarnation, runtime->incarnation, INCARNATION_SIZE);
        text->delivery = DELIVERY_TRANSACTIONAL;
        text->hold = hold;
        signed_items[i].ours = true;
    }
    topics_marks_sign(recovery->topics, signed_items, count);
    return signed_items;
}

/* Commits the items with our marks. If the answer is UNCLEAR, the group is joined anew, and no
 * partition is ours any more (G5, joining anew). */
static bool marks_commit(struct recovery *recovery, const struct group_offset *items, size_t count,
                         enum mark_hold hold, struct patience patience,
                         enum membership_answer *answer_out, struct err *err)
{
    struct membership *membership = recovery->delivery->membership;
    struct group_offset *ours = marks_sign(recovery, items, count, hold);
    struct err trouble;

    *answer_out = membership_commit(membership, ours, count, &patience, &trouble);
    free(ours);
    if (*answer_out == MEMBERSHIP_REFUSED) {
        if (trouble.kind != ERR_TEMPORARY) { /* a permission, for example */
            *err = trouble;
            return false;
        }
        log_debug("the group refuses our mark: %s", trouble.text);
    }
    if (*answer_out != MEMBERSHIP_UNCLEAR) {
        return true;
    }
    log_notice(
        "the job doesn't know whether its offsets were committed: %s. This process is joining the "
        "group again, so that the brokers refuse the commit request if it arrives late",
        trouble.text);
    group_assignment_deinit(&recovery->topics->assignment);
    return membership_rejoin(membership, err);
}

/* ---- the ledger, which only records what Kafka has committed ---- */

/* The offset is within a range of the batch under way. Then the ledger's offset stays behind until
 * that batch is settled. */
static bool is_under_way(const struct recovery *recovery, const struct group_offset *item)
{
    const struct active_batch *active = recovery->active;
    int64_t range = active->phase == PHASE_IDLE
                        ? -1
                        : batch_find_range(&active->plan, item->topic, item->partition);

    return range >= 0 && item->offset >= active->plan.ranges[range].from &&
           item->offset <= active->plan.ranges[range].until;
}

static const char *last_reader(const struct takeover_run *run, const struct group_offset *item)
{
    if (item->ours && strcmp(item->text.uuid, run->recovery->runtime->identity->uuid) != 0) {
        return item->text.uuid;
    }
    return run->lone_ledger[0] != '\0' ? run->lone_ledger : TAKEOVER_LONE_NOT_NOTED;
}

static bool put_moved_offsets(void *arg, struct err *err)
{
    const struct takeover_run *run = arg;
    bool ok = true;

    for (size_t i = 0; ok && i < run->count; i++) {
        const struct group_offset *item = &run->items[i];
        const struct ledger_input *input = input_of(run, i);

        if (item->offset != input->next_offset && !is_under_way(run->recovery, item)) {
            ok = takeover_lone_follow_input(run->recovery->runtime, input, item->offset,
                                            last_reader(run, item), err);
        }
    }
    return ok;
}

static bool takeover_store(struct takeover_run *run, struct err *err)
{
    struct topics *topics = run->recovery->topics;

    if (!runtime_transaction(run->recovery->runtime, put_moved_offsets, run, err)) {
        return false;
    }
    for (size_t i = 0; i < run->count; i++) {
        struct ledger_input *input = &topics->inputs.items[run->inputs[i]];

        if (!is_under_way(run->recovery, &run->items[i]) &&
            input->next_offset != run->items[i].offset) {
            input->next_offset = run->items[i].offset;
            input->leader_epoch = -1;
        }
        group_assignment_set(&topics->assignment, input->topic, input->partition, PARTITION_OWNED);
    }
    log_info("%zu input partitions are this process' now", run->count);
    return true;
}

/* ---- the batch under way (G7, going on from the group) ---- */

static void batch_adopt(const struct takeover_run *run, bool ours)
{
    struct active_batch *active = run->recovery->active;
    struct batch *batch = &active->plan;
    int64_t *until = mem_array(batch->range_count, sizeof(*until));
    int64_t *records = mem_array(batch->range_count, sizeof(*records));

    for (size_t r = 0; r < batch->range_count; r++) {
        until[r] = -1;
    }
    for (size_t i = 0; ours && i < run->count; i++) {
        const struct group_offset *item = &run->items[i];

        if (is_under_way(run->recovery, item)) {
            int64_t r = batch_find_range(batch, item->topic, item->partition);
            /* An earlier batch may have had the same number, if the ledger never heard of it. That
             * one's mark would be at this range's beginning. */
            bool is_of_batch =
                item->text.batch == batch->number && item->offset > batch->ranges[r].from;

            until[r] = item->offset;
            records[r] = is_of_batch ? item->text.records : 0;
        }
    }
    for (size_t r = 0; r < batch->range_count; r++) {
        if (until[r] < 0) {
            until[r] = batch->ranges[r].until = batch->ranges[r].from;
        }
    }
    active_batch_take_marks(active, until, records, active->slices, false);
}

/* A staged batch is sent again whole, or was committed whole. Otherwise it is given up (G10, the
 * batch in memory). */
static void batch_adopt_staged(const struct takeover_run *run, bool ours)
{
    struct active_batch *active = run->recovery->active;
    struct batch *batch = &active->plan;
    size_t found[RANGE_LOST + 1] = {0};

    for (size_t i = 0; ours && i < run->count; i++) {
        const struct group_offset *item = &run->items[i];
        int64_t r = batch_find_range(batch, item->topic, item->partition);

        if (r >= 0) {
            found[takeover_judge_range(run->recovery->runtime->identity->uuid, batch->number,
                                       &batch->ranges[r], item->offset,
                                       item->ours ? &item->text : NULL)]++;
        }
    }
    active_batch_take_position(active, 0, 0, found[RANGE_COMMITTED] == batch->range_count);
    if (!active->complete && found[RANGE_UNSENT] < batch->range_count) {
        batch_empty(batch);
    }
}

/* ---- the calls ---- */

static bool takeover_perform(struct takeover_run *run, bool *ours_out, struct err *err)
{
    enum membership_answer answer;

    /* We may have dropped out of the group. Then others have the partitions: don't fence them. */
    if (!membership_is_there(run->recovery->delivery->membership)) {
        return true;
    }
    if (!shared_check_modes(run->recovery, err)) {
        return false;
    }
    /* Before the marks of a process that ran alone are replaced: it may have to finish a batch. */
    if (run->recovery->database != NULL && !database_begin_inputs(run->recovery->database, err)) {
        return false;
    }
    if (!takeover_read_marks(run, OFFSETS_AS_THEY_ARE, err) ||
        !takeover_lone_end(run->recovery, run->items, run->count, run->lone_ledger, err) ||
        !find_owners(run, err)) {
        return false;
    }
    if (run->needs_producer) {
        return true;
    }
    if (!end_owners(run, err) || !takeover_begin_job(run, err) ||
        !takeover_read_marks(run, OFFSETS_STABLE, err) || !takeover_drop_deleted(run, err) ||
        !takeover_check_topics(run, err)) {
        return false;
    }
    if (run->count == 0) {
        return true;
    }
    if (!find_start_offsets(run, err) || !failpoint("takeover-before-claim", err) ||
        !marks_commit(run->recovery, run->items, run->count, MARK_HELD,
                      loop_patience(&run->recovery->runtime->loop, -1), &answer, err)) {
        return false;
    }
    *ours_out = answer == MEMBERSHIP_WRITTEN;
    if (!*ours_out) {
        return true;
    }
    return failpoint("takeover-after-claim", err) && takeover_store(run, err);
}

bool members_take_over(struct recovery *recovery, struct err *err)
{
    struct active_batch *active = recovery->active;
    struct takeover_run run = {.recovery = recovery, .has_new_producer = true};
    bool ours = false;
    bool ok;

    list_assigned(&run);
    ok = run.count == 0 || takeover_perform(&run, &ours, err);
    if (ok && active->phase != PHASE_IDLE) {
        if (active->plan.is_staged) {
            batch_adopt_staged(&run, ours);
        } else {
            batch_adopt(&run, ours);
        }
    }
    if (ok && active->phase == PHASE_IN_DOUBT) {
        active_batch_move(active, MOVE_READ_BACK);
    }
    takeover_deinit(&run);
    return ok;
}

bool takeover_member_take_assigned(struct recovery *recovery, bool *needs_producer_out,
                                   struct err *err)
{
    struct takeover_run run = {.recovery = recovery};
    bool ours = false;
    bool ok;

    assert(recovery->active->phase == PHASE_IDLE);
    list_assigned(&run);
    ok = run.count == 0 || takeover_perform(&run, &ours, err);
    *needs_producer_out = run.needs_producer;
    takeover_deinit(&run);
    return ok;
}

bool takeover_member_release(struct recovery *recovery,
                             const struct membership_partition *partitions, size_t count,
                             bool *rejoined_out, struct err *err)
{
    struct group_offset *items = mem_array(count, sizeof(*items));
    enum membership_answer answer = MEMBERSHIP_WRITTEN;
    size_t ours = 0;
    bool ok;

    for (size_t i = 0; i < count; i++) {
        const struct ledger_input *input =
            topics_inputs_find(recovery->topics, partitions[i].topic, partitions[i].partition);

        if (input != NULL && !topics_inputs_is_other(recovery->topics, input) &&
            group_assignment_state(&recovery->topics->assignment, input->topic, input->partition) ==
                PARTITION_OWNED) {
            items[ours++] = (struct group_offset){
                .topic = input->topic, .partition = input->partition, .offset = input->next_offset};
        }
    }
    /* A stop mustn't cut a goodbye short. */
    ok = ours == 0 || marks_commit(recovery, items, ours, MARK_FREE,
                                   (struct patience){.timeout_ms = RELEASE_MS}, &answer, err);
    *rejoined_out = answer == MEMBERSHIP_UNCLEAR;
    free(items);
    return ok;
}

/* M4, Kafka follows. After a refusal the transaction is tried, which knows what to do then. */
bool members_commit_offsets(struct recovery *recovery, struct err *err)
{
    struct active_batch *active = recovery->active;
    const struct batch *batch = &active->plan;
    struct group_offset *items = mem_array(batch->range_count, sizeof(*items));
    enum membership_answer answer;
    bool ok;

    assert(recovery->database != NULL && active->outbox.count == 0);
    for (size_t i = 0; i < batch->range_count; i++) {
        const struct range *range = &batch->ranges[i];

        items[i] = (struct group_offset){.topic = batch->definition.inputs[range->input].topic,
                                         .partition = range->partition,
                                         .offset = range->until,
                                         .ours = true,
                                         .text = {.batch = batch->number, .slice = 1, .slices = 1}};
        memcpy(items[i].text.uuid, recovery->runtime->identity->uuid, UUID_SIZE);
    }
    ok = marks_commit(recovery, items, batch->range_count, MARK_HELD,
                      delivery_patience(recovery->delivery), &answer, err);
    free(items);
    active->complete = answer == MEMBERSHIP_WRITTEN;
    if (answer != MEMBERSHIP_UNCLEAR) {
        return true;
    }
    return ok && err_set(err, ERR_TEMPORARY, 0, "the group may not have the batch's offsets");
}
