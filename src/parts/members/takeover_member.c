/* Taking partitions over.
 *
 *     marks read ─► last owners' transactions ended (G2) ─► stable offsets read (G3)
 *                                                                     │
 *     ours ◄── written ── claimed: the same offset with our mark (G4) ◄┘
 *              refused:   the group has changed, and will tell
 *              unclear:   the group is joined anew, so that a late copy is refused (G5)
 *
 * With a database, the partitions are taken there before they are claimed (M2).
 *
 * All new partitions go through this together, so a takeover takes the time of one. */
#include "parts/members/members.h"
#include "parts/members/takeover_member.h"

#include "base/failpoint.h"
#include "base/log.h"
#include "base/mem.h"
#include "core/topics_inputs.h"
#include "parts/database/database.h"
#include "parts/members/takeover_lone.h"
#include "parts/members/start_offsets.h"
#include "parts/members/shared_group.h"
#include "protocol/takeover.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { RELEASE_MS = 2000 };

struct taking {
    struct recovery *recovery;
    struct group_offset *items; /* what the group has */
    size_t *inputs;             /* beside them: index into the topics' inputs */
    size_t count;
    char **owners; /* ledgers of members that may have something open */
    size_t owner_count;
    char alone[UUID_SIZE]; /* the ledger of a last owner that doesn't share the job; "" = none */
    bool has_new_producer; /* it was made after the group gave us these partitions */
    bool needs_producer;   /* nothing was taken: a new one must come first */
};

static const struct ledger_input *input_of(const struct taking *taking, size_t item)
{
    return &taking->recovery->topics->inputs.items[taking->inputs[item]];
}

static void list_given(struct taking *taking)
{
    const struct topics *topics = taking->recovery->topics;

    taking->items = mem_array(topics->inputs.count, sizeof(*taking->items));
    taking->inputs = mem_array(topics->inputs.count, sizeof(*taking->inputs));
    for (size_t i = 0; i < topics->inputs.count; i++) {
        const struct ledger_input *input = &topics->inputs.items[i];

        if (group_assignment_state(&topics->assignment, input->topic, input->partition) ==
                PARTITION_ASSIGNED &&
            definition_find_input(&topics->definition, input->topic) >= 0) {
            taking->items[taking->count] =
                (struct group_offset){.topic = input->topic, .partition = input->partition};
            taking->inputs[taking->count++] = i;
        }
    }
}

static void taking_deinit(struct taking *taking)
{
    for (size_t i = 0; i < taking->owner_count; i++) {
        free(taking->owners[i]);
    }
    free(taking->owners);
    free(taking->items);
    free(taking->inputs);
}

static bool taking_read(struct taking *taking, enum group_offsets_reading reading, struct err *err)
{
    return runtime_read_marks(taking->recovery->runtime, reading, taking->items, taking->count,
                              err);
}

/* ---- G2: the last owners' transactions ---- */

static void add_owner(struct taking *taking, const char *uuid)
{
    for (size_t i = 0; i < taking->owner_count; i++) {
        if (strcmp(taking->owners[i], uuid) == 0) {
            return;
        }
    }
    taking->owners[taking->owner_count++] = mem_text(uuid);
}

static bool find_owners(struct taking *taking, struct err *err)
{
    const struct runtime *runtime = taking->recovery->runtime;
    bool ok = true;

    taking->owners = mem_array(taking->count, sizeof(*taking->owners));
    for (size_t i = 0; ok && i < taking->count; i++) {
        const struct group_offset *item = &taking->items[i];
        struct takeover_found found = {
            .has_offset = item->offset >= 0, .ours = item->ours, .text = item->text};
        enum takeover next = takeover_next(runtime->identity->uuid, runtime->incarnation, &found);

        switch (next) {
        case TAKEOVER_CLAIM:
        case TAKEOVER_END_ALONE: /* none is left: takeover_lone_end */
            break;
        case TAKEOVER_END_MEMBER:
            add_owner(taking, item->text.uuid);
            break;
        case TAKEOVER_END_TWIN: /* a copy of our ledger may have a newer producer than ours */
            taking->needs_producer = !taking->has_new_producer;
            break;
        case TAKEOVER_MOVED_ONE:
        case TAKEOVER_IDEMPOTENT:
            ok = shared_refuse(taking->recovery, next, item, err);
            break;
        }
    }
    return ok;
}

static bool end_owners(struct taking *taking, struct err *err)
{
    bool ok = true;

    for (size_t i = 0; ok && i < taking->owner_count; i++) {
        ok = takeover_lone_end_member(taking->recovery, taking->owners[i], err);
    }
    return ok;
}

/* ---- G3: where to begin ---- */

/* Afterwards each item has the offset that is claimed. */
static bool find_beginnings(struct taking *taking, struct err *err)
{
    struct recovery *recovery = taking->recovery;

    if (!taking_read(taking, OFFSETS_STABLE, err)) {
        return false;
    }
    if (recovery->database != NULL) {
        return database_acquire(recovery->database, taking->items, taking->count, err);
    }
    return start_offsets_find(recovery, taking->items, taking->inputs, taking->count, err);
}

/* ---- G4: the claim ---- */

/* `items` with marks of this process. What the batch under way has delivered stays in the text. */
static struct group_offset *sign(const struct recovery *recovery, const struct group_offset *items,
                                 size_t count, enum mark_hold hold)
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
    return signed_items;
}

/* Commits the items with our marks. If the answer is UNCLEAR, the group is joined anew, and no
 * partition is ours any more (G5). */
static bool commit(struct recovery *recovery, const struct group_offset *items, size_t count,
                   enum mark_hold hold, int64_t timeout_ms, enum membership_answer *answer_out,
                   struct err *err)
{
    struct membership *membership = recovery->delivery->membership;
    /* With a time-out it is a goodbye, which a stop mustn't cut short. */
    struct patience patience = timeout_ms < 0 ? loop_patience(&recovery->runtime->loop, -1)
                                              : (struct patience){.timeout_ms = timeout_ms};
    struct group_offset *ours = sign(recovery, items, count, hold);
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
    log_notice("committing a mark: %s; joining the group again, so that a late copy is refused",
               trouble.text);
    group_assignment_deinit(&recovery->topics->assignment);
    return membership_rejoin(membership, err);
}

/* ---- the ledger, which is a diary here ---- */

/* The batch under way goes on there: the ledger stays behind until that is settled. */
static bool is_under_way(const struct recovery *recovery, const struct group_offset *item)
{
    const struct active_batch *active = recovery->active;
    int64_t range = active->phase == PHASE_IDLE
                        ? -1
                        : batch_find_range(&active->plan, item->topic, item->partition);

    return range >= 0 && item->offset >= active->plan.ranges[range].from &&
           item->offset <= active->plan.ranges[range].until;
}

static const char *last_reader(const struct taking *taking, const struct group_offset *item)
{
    if (item->ours && strcmp(item->text.uuid, taking->recovery->runtime->identity->uuid) != 0) {
        return item->text.uuid;
    }
    return taking->alone[0] != '\0' ? taking->alone : TAKEOVER_LONE_NOT_NOTED;
}

static bool put_jumps(void *arg, struct err *err)
{
    const struct taking *taking = arg;
    bool ok = true;

    for (size_t i = 0; ok && i < taking->count; i++) {
        const struct group_offset *item = &taking->items[i];
        const struct ledger_input *input = input_of(taking, i);

        if (item->offset != input->next_offset && !is_under_way(taking->recovery, item)) {
            ok = takeover_lone_follow_input(taking->recovery->runtime, input, item->offset,
                                            last_reader(taking, item), err);
        }
    }
    return ok;
}

static bool note(struct taking *taking, struct err *err)
{
    struct topics *topics = taking->recovery->topics;

    if (!runtime_transaction(taking->recovery->runtime, put_jumps, taking, err)) {
        return false;
    }
    for (size_t i = 0; i < taking->count; i++) {
        struct ledger_input *input = &topics->inputs.items[taking->inputs[i]];

        if (!is_under_way(taking->recovery, &taking->items[i]) &&
            input->next_offset != taking->items[i].offset) {
            input->next_offset = taking->items[i].offset;
            input->leader_epoch = -1;
        }
        group_assignment_set(&topics->assignment, input->topic, input->partition, PARTITION_OWNED);
    }
    log_info("%zu input partitions are this process' now", taking->count);
    return true;
}

/* ---- G7: the batch under way ---- */

static void adopt(const struct taking *taking, bool ours)
{
    struct active_batch *active = taking->recovery->active;
    struct batch *batch = &active->plan;
    int64_t *until = mem_array(batch->range_count, sizeof(*until));
    int64_t *records = mem_array(batch->range_count, sizeof(*records));

    for (size_t r = 0; r < batch->range_count; r++) {
        until[r] = -1;
    }
    for (size_t i = 0; ours && i < taking->count; i++) {
        const struct group_offset *item = &taking->items[i];

        if (is_under_way(taking->recovery, item)) {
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

/* G10: a SQL batch is sent again whole, or is there whole. Otherwise it is given up. */
static void adopt_staged(const struct taking *taking, bool ours)
{
    struct active_batch *active = taking->recovery->active;
    struct batch *batch = &active->plan;
    size_t found[RANGE_LOST + 1] = {0};

    for (size_t i = 0; ours && i < taking->count; i++) {
        const struct group_offset *item = &taking->items[i];
        int64_t r = batch_find_range(batch, item->topic, item->partition);

        if (r >= 0) {
            found[takeover_judge_range(taking->recovery->runtime->identity->uuid, batch->number,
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

static bool take(struct taking *taking, bool *ours_out, struct err *err)
{
    enum membership_answer answer;

    /* We may have dropped out of the group. Then others have the partitions: don't fence them. */
    if (!membership_is_there(taking->recovery->delivery->membership)) {
        return true;
    }
    if (!shared_check_modes(taking->recovery, err)) {
        return false;
    }
    /* Before the marks of a process that ran alone are replaced: it may have to finish a batch. */
    if (taking->recovery->database != NULL &&
        !database_begin_inputs(taking->recovery->database, err)) {
        return false;
    }
    if (!taking_read(taking, OFFSETS_AS_THEY_ARE, err) ||
        !takeover_lone_end(taking->recovery, taking->items, taking->count, taking->alone, err) ||
        !find_owners(taking, err)) {
        return false;
    }
    if (taking->needs_producer) {
        return true;
    }
    if (!end_owners(taking, err) || !find_beginnings(taking, err) ||
        !failpoint("takeover-before-claim", err) ||
        !commit(taking->recovery, taking->items, taking->count, MARK_HELD, -1, &answer, err)) {
        return false;
    }
    *ours_out = answer == MEMBERSHIP_WRITTEN;
    if (!*ours_out) {
        return true;
    }
    return failpoint("takeover-after-claim", err) && note(taking, err);
}

bool members_take_over(struct recovery *recovery, struct err *err)
{
    struct active_batch *active = recovery->active;
    struct taking taking = {.recovery = recovery, .has_new_producer = true};
    bool ours = false;
    bool ok;

    list_given(&taking);
    ok = taking.count == 0 || take(&taking, &ours, err);
    if (ok && active->phase != PHASE_IDLE) {
        if (active->plan.is_staged) {
            adopt_staged(&taking, ours);
        } else {
            adopt(&taking, ours);
        }
    }
    if (ok && active->phase == PHASE_IN_DOUBT) {
        active_batch_move(active, MOVE_READ_BACK);
    }
    taking_deinit(&taking);
    return ok;
}

bool takeover_member_take_assigned(struct recovery *recovery, bool *needs_producer_out,
                                   struct err *err)
{
    struct taking taking = {.recovery = recovery};
    bool ours = false;
    bool ok;

    assert(recovery->active->phase == PHASE_IDLE);
    list_given(&taking);
    ok = taking.count == 0 || take(&taking, &ours, err);
    *needs_producer_out = taking.needs_producer;
    taking_deinit(&taking);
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

        if (input != NULL && group_assignment_state(&recovery->topics->assignment, input->topic,
                                                    input->partition) == PARTITION_OWNED) {
            items[ours++] = (struct group_offset){
                .topic = input->topic, .partition = input->partition, .offset = input->next_offset};
        }
    }
    ok = ours == 0 || commit(recovery, items, ours, MARK_FREE, RELEASE_MS, &answer, err);
    *rejoined_out = answer == MEMBERSHIP_UNCLEAR;
    free(items);
    return ok;
}
