/* How a member of a shared job and a process that runs alone take the job over from each other.
 *
 * A member's open transaction ends when a producer with its transactional.id is initialised: the
 * member can't commit any more then.
 *
 * A process that doesn't share needs more. When it is fenced, it reads the marks. While they are
 * its own it makes a new producer, and goes on (T6, fenced by ourselves). So it isn't enough to
 * fence it: it could commit something just before our claim (G4, the claim), which would set the
 * offsets back.
 *
 * So we make a producer with its transactional.id, read the stable offsets, and commit them with
 * our mark in a transaction of that producer. If the other has made a new one meanwhile, this is
 * refused, and tried again. If it makes one later, it finds our mark, and stops. */
#include "base/advice.h"
#include "job/sharing/members.h"
#include "job/sharing/takeover_lone.h"

#include "base/log.h"
#include "base/mem.h"
#include "job/core/topics_inputs.h"
#include "job/core/topics_marks.h"
#include "ledger/ledger_edit.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

static bool is_of_lone_process(const struct group_offset *item)
{
    return item->offset >= 0 && item->ours && item->text.hold == MARK_ALONE &&
           item->text.delivery == DELIVERY_TRANSACTIONAL;
}

/* A mark of this ledger, from a time when it was a member's. */
static bool is_own_member(const struct recovery *recovery, const struct group_offset *item)
{
    return item->offset >= 0 && item->ours && item->text.hold != MARK_ALONE &&
           strcmp(item->text.uuid, recovery->runtime->identity->uuid) == 0;
}

static bool any_of_lone_process(const struct group_offset *items, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (is_of_lone_process(&items[i])) {
            return true;
        }
    }
    return false;
}

static bool any_with_offset(const struct group_offset *items, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (items[i].offset >= 0) {
            return true;
        }
    }
    return false;
}

/* Commits offsets with our mark: the lone process', or `firsts` if the group has none. */
static bool mark_free(struct recovery *recovery, struct transaction *transaction,
                      const struct group_offset *items, const struct group_offset *firsts,
                      size_t count, struct err *err)
{
    const struct runtime *runtime = recovery->runtime;
    struct patience patience = loop_patience(&recovery->runtime->loop, -1);
    struct mark_text mark = {
        .batch = runtime->identity->settled, .slice = 1, .slices = 1, .hold = MARK_FREE};
    struct group_offset *freed = mem_array(count, sizeof(*freed));
    size_t freed_count = 0;
    bool is_first = firsts != NULL && !any_with_offset(items, count);
    bool ok;

    memcpy(mark.uuid, runtime->identity->uuid, UUID_SIZE);
    memcpy(mark.incarnation, runtime->incarnation, INCARNATION_SIZE);
    for (size_t i = 0; i < count; i++) {
        if (is_first || is_of_lone_process(&items[i])) {
            freed[freed_count] = is_first ? firsts[i] : items[i];
            freed[freed_count++].text.records = 0;
        }
    }
    if (is_first) {
        topics_marks_sign(recovery->topics, freed, freed_count);
    }
    ok = freed_count == 0 ||
         (transaction_begin(transaction, err) &&
          transaction_commit(transaction, freed, freed_count, &mark, &patience, err));
    free(freed);
    return ok;
}

static bool check_whole(const struct recovery *recovery, const struct group_offset *items,
                        size_t count, struct err *err)
{
    for (size_t i = 0; recovery->pipeline != NULL && i < count; i++) {
        if (items[i].ours && verdict_mark_is_of_lone_part(&items[i].text)) {
            return err_set(
                err, ERR_DECISION, 0,
                "a process without group.share has sent only a part of its batch %" PRId64
                ". That batch must be finished before the job can be shared. On the machine that "
                "has that process's ledger (id %.12s), run: %s",
                items[i].text.batch, items[i].text.uuid,
                advice_command("--until-end --set group.share=false").text);
        }
    }
    return true;
}

static bool try_to_end(struct recovery *recovery, struct group_offset *items,
                       const struct group_offset *firsts, size_t count, struct err *err)
{
    const struct config *config = recovery->runtime->config;
    struct patience patience = loop_patience(&recovery->runtime->loop, -1);
    struct producer_options options = {
        .config = config, .outputs = &recovery->topics->outputs, .transactional = true};
    struct transaction *transaction;
    struct producer *producer;
    bool ok;

    if (!producer_new(&options, &producer, err)) {
        return false;
    }
    transaction = transaction_new(producer, config->group_id);
    ok = transaction_init(transaction, &patience, err) &&
         runtime_read_marks(recovery->runtime, OFFSETS_STABLE, items, count, err) &&
         check_whole(recovery, items, count, err) &&
         mark_free(recovery, transaction, items, firsts, count, err);
    transaction_free(transaction);
    producer_free(producer);
    return ok;
}

bool takeover_lone_end(struct recovery *recovery, struct group_offset *items, size_t count,
                       char uuid_out[UUID_SIZE], struct err *err)
{
    for (size_t i = 0; i < count; i++) {
        if (is_of_lone_process(&items[i])) {
            memcpy(uuid_out, items[i].text.uuid, UUID_SIZE);
        }
    }
    for (int64_t failures = 0; any_of_lone_process(items, count); failures++) {
        if (!loop_back_off(&recovery->runtime->loop, failures, err)) {
            return false;
        }
        /* If the other process has fenced us, the marks tell whether to try again. */
        if (!try_to_end(recovery, items, NULL, count, err) &&
            err_action(err->kind) != ERR_REPLACE) {
            return false;
        }
        if (!runtime_read_marks(recovery->runtime, OFFSETS_STABLE, items, count, err)) {
            return false;
        }
    }
    return true;
}

/* All members use the lone process' transactional.id for this, so the later one fences the earlier
 * one, or finds its offsets. */
bool takeover_lone_commit_first(struct recovery *recovery, const struct group_offset *firsts,
                                size_t count, struct err *err)
{
    struct group_offset *items = mem_array(count, sizeof(*items));
    int64_t failures = 0;
    bool ok;

    memcpy(items, firsts, count * sizeof(*items));
    do {
        ok = loop_back_off(&recovery->runtime->loop, failures++, err) &&
             try_to_end(recovery, items, firsts, count, err);
    } while (!ok && err_action(err->kind) == ERR_REPLACE);
    free(items);
    return ok;
}

/* Tries until it succeeds: another process that ends the same transaction at the same time may
 * fence us. */
bool takeover_lone_end_member(struct recovery *recovery, const char *uuid, struct err *err)
{
    struct runtime *runtime = recovery->runtime;
    struct patience patience = loop_patience(&runtime->loop, -1);
    char *id = runtime_member_id(runtime, uuid);
    bool ok;

    log_debug("ending what '%s' may have open", id);
    for (int64_t failures = 1;; failures++) {
        ok = transaction_end_of(runtime->config, id, &patience, err);
        if (ok || err_action(err->kind) != ERR_REPLACE) {
            break;
        }
        log_notice("ending what '%s' may have open: %s; trying again", id, err->text);
        if (!loop_back_off(&runtime->loop, failures, err)) {
            break;
        }
    }
    free(id);
    return ok;
}

struct following {
    struct recovery *recovery;
    const struct group_offset *items;
    size_t count;
};

/* The group may have the mark of a batch that the ledger doesn't have: the member was killed after
 * its commit in Kafka, and before it wrote the ledger. */
static bool following_store_batch(const struct following *following, struct err *err)
{
    const struct runtime *runtime = following->recovery->runtime;
    int64_t last = runtime->identity->settled;
    bool ok = true;

    for (size_t i = 0; ok && i < following->count; i++) {
        const struct mark_text *text = &following->items[i].text;

        if (is_own_member(following->recovery, &following->items[i])) {
            last = text->batch > last ? text->batch : last;
            ok = ledger_learn_incarnation(runtime->ledger, text->incarnation,
                                          clock_wall_ms(&runtime->clock), err);
        }
    }
    return ok &&
           (last == runtime->identity->settled || ledger_renumber(runtime->ledger, last, err));
}

static bool following_store(void *arg, struct err *err)
{
    const struct following *following = arg;
    bool ok = following_store_batch(following, err);

    for (size_t i = 0; ok && i < following->count; i++) {
        const struct group_offset *item = &following->items[i];
        const struct ledger_input *input =
            topics_inputs_find(following->recovery->topics, item->topic, item->partition);

        if (input != NULL && input->next_offset != item->offset &&
            is_own_member(following->recovery, item) &&
            mark_judge_input(&item->text.topics, input->topic_id) != MARK_TOPIC_OTHER) {
            ok = takeover_lone_follow_input(following->recovery->runtime, input, item->offset,
                                            TAKEOVER_LONE_NOT_NOTED, err);
        }
    }
    return ok;
}

bool members_follow_group(struct recovery *recovery, struct group_offset *items, size_t count,
                          struct err *err)
{
    struct following following = {.recovery = recovery, .items = items, .count = count};

    if (!takeover_lone_end_member(recovery, recovery->runtime->identity->uuid, err) ||
        !runtime_read_marks(recovery->runtime, OFFSETS_STABLE, items, count, err) ||
        !runtime_transaction(recovery->runtime, following_store, &following, err)) {
        return false;
    }
    group_offsets_know(recovery->delivery->mark->writer, recovery->runtime->identity->settled);
    return topics_inputs_load(recovery->topics, err);
}

static bool drop_batch(void *arg, struct err *err)
{
    const struct recovery *recovery = arg;
    const struct batch nothing = {.number = recovery->active->plan.number};

    return ledger_shorten(recovery->runtime->ledger, &nothing, err) &&
           runtime_event(recovery->runtime, EVENT_RECOVERY, nothing.number, err,
                         "the rest of the batch belongs to the processes that share the job now");
}

bool members_take_batch(struct recovery *recovery, struct err *err)
{
    const struct active_batch *active = recovery->active;

    /* Members can only have taken over a transactional job, and a staged batch has moved the
     * ledger's offsets. */
    if (active->phase == PHASE_IDLE || active->plan.is_staged ||
        !active_batch_is_transactional(active)) {
        return true;
    }
    return runtime_transaction(recovery->runtime, drop_batch, recovery, err);
}

bool takeover_lone_follow_input(struct runtime *runtime, const struct ledger_input *input,
                                int64_t offset, const char *reader, struct err *err)
{
    struct ledger_input moved = *input;

    moved.next_offset = offset;
    moved.leader_epoch = -1;
    return runtime_event(runtime, EVENT_TOPIC, 0, err,
                         "'%s'[%" PRId32 "] goes on at %" PRId64 " instead of %" PRId64
                         ": it was read by %s",
                         input->topic, input->partition, offset, input->next_offset, reader) &&
           ledger_input_put(runtime->ledger, &moved, err);
}
