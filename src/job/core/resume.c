/* Where a transactional job goes on, by its group's offsets.
 *
 *     offsets read, pending ones waited for (T5, two readings of the mark):
 *     nothing of ours can change them any more
 *        │
 *        ├ our mark   on from there
 *        ├ no mark    the outputs are asked (O4, the missing mark), or the ledger decides;
 *        │            the marks are written (T7, the first mark)
 *        └ else       refused: another ledger, an old one, a copy, a person */
#include "job/core/resume.h"

#include "base/advice.h"
#include "base/log.h"
#include "base/mem.h"
#include "job/core/keeper_ledger.h"
#include "job/core/ownership.h"
#include "job/core/topics_marks.h"
#include "job/guards/lost.h"
#include "protocol/takeover.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

/* ---- what the group has ---- */

/* Each input partition of the definition in force. */
struct resume {
    struct recovery *recovery;
    struct group_offset *items;     /* the group's */
    struct takeover_offset *places; /* the same, beside what the ledger knows */
    enum takeover_answer *answers;
    int64_t *ranges; /* of each: index into the batch under way, −1 = it doesn't read it */
    size_t count;
    const struct mark_text *newest; /* of the batch under way; NULL = nothing of it is committed */
    size_t told;                    /* answers that are KNOWN or LEDGER */
    size_t begun;                   /* ranges of which the newest mark tells */
};

static void resume_init(struct resume *resume, struct recovery *recovery)
{
    const struct topics *topics = recovery->topics;
    const struct active_batch *active = recovery->active;
    const struct definition *definition = topics_definition_in_force(topics);
    size_t room = topics->inputs.count;

    *resume = (struct resume){
        .recovery = recovery,
        .items = mem_array(room, sizeof(*resume->items)),
        .places = mem_array(room, sizeof(*resume->places)),
        .answers = mem_array(room, sizeof(*resume->answers)),
        .ranges = mem_array(room, sizeof(*resume->ranges)),
    };
    for (size_t i = 0; i < room; i++) {
        const struct ledger_input *input = &topics->inputs.items[i];
        int64_t range = active->phase == PHASE_IDLE
                            ? -1
                            : batch_find_range(&active->plan, input->topic, input->partition);

        if (definition_find_input(definition, input->topic) < 0 ||
            !topics_has_input(topics, input)) {
            continue; /* the group has no offset for it */
        }
        resume->items[resume->count] =
            (struct group_offset){.topic = input->topic, .partition = input->partition};
        resume->ranges[resume->count] = range;
        resume->places[resume->count++] = (struct takeover_offset){
            .from = range >= 0 ? active->plan.ranges[range].from : input->next_offset,
            .until = range >= 0 ? active->plan.ranges[range].until : input->next_offset,
        };
    }
}

static void resume_deinit(struct resume *resume)
{
    free(resume->items);
    free(resume->places);
    free(resume->answers);
    free(resume->ranges);
}

/* Finds the newest mark of the batch under way, and doubts the answers that disagree with it. One
 * transaction commits all partitions, so each should have that mark. The exceptions are a range
 * that had ended in an earlier slice, and an offset that somebody has overwritten. */
static void resume_sum_up(struct resume *resume)
{
    const struct active_batch *active = resume->recovery->active;

    resume->newest = NULL;
    resume->told = resume->begun = 0;
    for (size_t i = 0; i < resume->count; i++) {
        const struct mark_text *text = &resume->places[i].text;

        resume->told += resume->answers[i] <= TAKEOVER_LEDGER;
        if (resume->answers[i] == TAKEOVER_KNOWN && active->phase != PHASE_IDLE &&
            text->batch == active->plan.number &&
            (resume->newest == NULL || text->slice > resume->newest->slice)) {
            resume->newest = text;
        }
    }
    for (size_t i = 0; resume->newest != NULL && i < resume->count; i++) {
        const struct takeover_offset *place = &resume->places[i];

        if (resume->answers[i] != TAKEOVER_KNOWN) {
            continue;
        }
        if (place->text.batch == resume->newest->batch &&
            (place->text.slice == resume->newest->slice || place->offset == place->until)) {
            resume->begun += resume->ranges[i] >= 0;
        } else if (resume->newest->slices > 0 && place->offset != place->until) {
            resume->answers[i] = TAKEOVER_MOVED; /* whole, but not as this ledger has planned it */
        } else {
            resume->answers[i] = TAKEOVER_UNTOLD;
        }
    }
}

static bool resume_read(struct resume *resume, const char *group,
                        enum group_offsets_reading reading, struct err *err)
{
    struct runtime *runtime = resume->recovery->runtime;
    struct verdict_self self = runtime_self(runtime);
    struct patience patience = loop_patience(&runtime->loop, -1);
    bool by_transaction = runtime->identity->settled_by_mark || self.in_doubt > 0;

    if (!group_offsets_read(runtime->admin[SIDE_INPUTS], group, reading, resume->items,
                            resume->count, &patience, err)) {
        return false;
    }
    for (size_t i = 0; i < resume->count; i++) {
        struct takeover_offset *place = &resume->places[i];
        struct mark_text *text = &resume->items[i].text;

        if (resume->items[i].ours && text->without_records && resume->ranges[i] >= 0) {
            text->records = batch_records_below(&resume->recovery->active->plan,
                                                (size_t)resume->ranges[i], resume->items[i].offset);
        }
        place->offset = resume->items[i].offset;
        place->ours = resume->items[i].ours;
        place->text = *text;
        if (place->ours && !runtime_knows_mark(runtime, text, &place->incarnation_known, err)) {
            return false;
        }
        resume->answers[i] = takeover_judge(&self, by_transaction, place);
    }
    resume_sum_up(resume);
    return true;
}

/* The partition with the worst answer. */
static size_t resume_worst(const struct resume *resume)
{
    size_t worst = 0;

    for (size_t i = 1; i < resume->count; i++) {
        worst = resume->answers[i] > resume->answers[worst] ? i : worst;
    }
    return worst;
}

/* ERR_DECISION in words, if the job must stop because of an answer. */
static bool resume_check(const struct resume *resume, struct err *err)
{
    const struct config *config = resume->recovery->runtime->config;
    const struct group_offset *found;
    const struct takeover_offset *place;
    size_t worst = resume_worst(resume);

    if (resume->count == 0) {
        return true;
    }
    found = &resume->items[worst];
    place = &resume->places[worst];
    switch (resume->answers[worst]) {
    case TAKEOVER_KNOWN:
    case TAKEOVER_LEDGER:
    case TAKEOVER_UNTOLD:
        return true;
    case TAKEOVER_OTHER_LEDGER:
        return ownership_refuse(resume->recovery->runtime, MARK_OTHER_LEDGER, &found->text, err);
    case TAKEOVER_AHEAD:
        return ownership_refuse(resume->recovery->runtime, MARK_AHEAD, &found->text, err);
    case TAKEOVER_COPY:
        return ownership_refuse(resume->recovery->runtime, MARK_COPY, &found->text, err);
    case TAKEOVER_MOVED:
        return err_set(err, ERR_DECISION, 0,
                       "the offset of group '%s' at '%s'[%d] is %" PRId64
                       " (%s), but the ledger expects an offset between %" PRId64 " and %" PRId64
                       ": somebody moved it. Reading from there could skip or duplicate records. "
                       "If the recovery command skip or rewind was interrupted, run that command "
                       "again. Otherwise compare and fix the offsets: %s",
                       config->group_id, found->topic, (int)found->partition, found->offset,
                       found->ours ? "committed by this job" : "not committed by this job",
                       place->from, place->until, advice_command("reconcile").text);
    }
    return false;
}

/* ---- the marks are written ---- */

/* Writes the marks in a transaction without records. They are those of the last settled batch, or
 * of the batch under way as far as it is committed. */
static bool resume_write(struct resume *resume, struct err *err)
{
    struct runtime *runtime = resume->recovery->runtime;
    struct delivery *delivery = resume->recovery->delivery;
    struct patience patience = loop_patience(&runtime->loop, -1);
    struct mark_text text = {
        .batch = runtime->identity->settled,
        .slice = 1,
        .slices = 1,
    };

    if (resume->newest != NULL) {
        text = *resume->newest;
    }
    memcpy(text.uuid, runtime->identity->uuid, UUID_SIZE);
    memcpy(text.incarnation, runtime->incarnation, INCARNATION_SIZE);
    for (size_t i = 0; i < resume->count; i++) {
        const struct takeover_offset *place = &resume->places[i];

        resume->items[i].offset = resume->newest != NULL && resume->answers[i] == TAKEOVER_KNOWN
                                      ? place->offset
                                      : place->from;
    }
    topics_marks_sign(resume->recovery->topics, resume->items, resume->count);
    if (!transaction_begin(delivery->transaction, err) ||
        !transaction_commit(delivery->transaction, resume->items, resume->count, &text, &patience,
                            err)) {
        return false;
    }
    group_mark_committed(delivery->mark);
    return true;
}

/* True: every partition has our mark of the last settled batch, with today's topics. */
static bool are_marks_fresh(const struct resume *resume)
{
    bool are_fresh = true;

    topics_marks_sign(resume->recovery->topics, resume->items, resume->count);
    for (size_t i = 0; are_fresh && i < resume->count; i++) {
        const struct mark_text *text = &resume->places[i].text;

        are_fresh = resume->answers[i] == TAKEOVER_KNOWN && text->slices > 0 &&
                    text->batch == resume->recovery->runtime->identity->settled &&
                    mark_topics_are_equal(&text->topics, &resume->items[i].text.topics) &&
                    /* others must know whom to end (G2, ending the last owner's transaction) */
                    text->hold == MARK_ALONE;
    }
    return are_fresh;
}

/* ---- a mark is missing ---- */

static bool note_absent(struct recovery *recovery, struct err *err)
{
    struct runtime *runtime = recovery->runtime;

    if (runtime->identity->batch == 0) {
        return true; /* a new ledger */
    }
    log_warning("group '%s' has no offsets from this job's transactions (they expired, were reset "
                "or overwritten by a consumer, or the input was recreated). The job reads the "
                "output topics to find out what was delivered",
                runtime->config->group_id);
    return runtime_event(runtime, EVENT_MARK, 0, err, "group '%s' carries no mark",
                         runtime->config->group_id);
}

/* If group.id has changed, the last start's group knows how much of the batch in doubt is
 * committed. Today's group gets the same marks before anything is sent, since from then on it is
 * the one that is asked. */
static bool ask_last_group(struct resume *resume, struct err *err)
{
    struct runtime *runtime = resume->recovery->runtime;
    char *group;
    bool ok = true;

    if (!ledger_last_setting(runtime->ledger, SETTING_GROUP, &group, err)) {
        return false;
    }
    if (group != NULL && strcmp(group, runtime->config->group_id) != 0) {
        struct resume last;
        struct err trouble;

        resume_init(&last, resume->recovery);
        if (!resume_read(&last, group, OFFSETS_STABLE, &trouble)) {
            ok = trouble.kind == ERR_DECISION;
            *err = trouble;
        } else if (last.told > 0 && resume_check(&last, &trouble) &&
                   (last.newest == NULL || resume->recovery->active->plan.is_staged ||
                    last.begun == resume->recovery->active->plan.range_count)) {
            log_notice("group.id was '%s' when batch %" PRId64
                       " began: the job reads that group's offsets to find out how much of the "
                       "batch is committed",
                       group, resume->recovery->active->plan.number);
            ok = resume_write(&last, err);
            resume_deinit(resume);
            *resume = last;
            last = (struct resume){0};
        }
        resume_deinit(&last);
    }
    free(group);
    return ok;
}

static bool must_ask_outputs(const struct resume *resume)
{
    const struct active_batch *active = resume->recovery->active;

    /* Without any mark, only the outputs show whether other ledgers have been at work. */
    if (resume->told == 0) {
        return true;
    }
    if (active->phase == PHASE_IDLE || resume->newest == NULL) {
        return false; /* nothing of a batch is committed */
    }
    /* One mark tells all of a staged batch. A copy needs one for each range. */
    return !active->plan.is_staged && resume->begun < active->plan.range_count;
}

/* ---- what follows ---- */

/* The batch under way learns up to where each of its ranges is committed. Where no mark tells, the
 * outputs were asked, and `delivered` has their answer; else it is empty. */
static void adopt_ranges(const struct resume *resume)
{
    struct active_batch *active = resume->recovery->active;
    const struct batch *batch = &active->plan;
    int64_t *until = mem_array(batch->range_count, sizeof(*until));
    int64_t *records = mem_array(batch->range_count, sizeof(*records));
    bool is_whole = resume->newest != NULL && resume->newest->slices > 0;

    for (size_t r = 0; r < batch->range_count; r++) {
        until[r] = is_whole ? batch->ranges[r].until : active_batch_missing_from(active, r);
        records[r] = delivered_records(&active->delivered, r);
    }
    for (size_t i = 0; resume->newest != NULL && i < resume->count; i++) {
        if (resume->ranges[i] >= 0 && resume->answers[i] == TAKEOVER_KNOWN) {
            until[resume->ranges[i]] = resume->places[i].offset;
            records[resume->ranges[i]] = resume->places[i].text.records;
        }
    }
    active_batch_take_marks(active, until, records,
                            resume->newest != NULL ? resume->newest->slice : 0, is_whole);
}

static bool resume_adopt(const struct resume *resume, struct err *err)
{
    struct recovery *recovery = resume->recovery;
    struct active_batch *active = recovery->active;
    const struct batch *batch = &active->plan;
    const struct mark_text *newest = resume->newest;
    const char *found = "nothing of it was committed";

    /* A staged batch's outbox is committed in order, up to the position in the mark. */
    if (batch->is_staged && newest != NULL) {
        active_batch_take_position(active, newest->records, newest->slice, newest->slices > 0);
    } else if (batch->is_staged) {
        active_batch_take_position(active, delivered_committed_until(&active->delivered, 0, 0), 0,
                                   false);
    } else {
        adopt_ranges(resume);
    }
    if (active->phase != PHASE_IN_DOUBT) {
        return true; /* planned a moment ago: nothing can be there */
    }
    if (!lost_check_in_doubt(recovery->topics, newest != NULL, err)) {
        return false;
    }
    active_batch_move(active, MOVE_READ_BACK);
    if (active->complete) {
        found = "the mark says that it is whole";
    } else if (newest != NULL || active->found_delivered > 0) {
        found = "a part of it is there";
    }
    log_info("recovery of batch %" PRId64 ": %s; going on", batch->number, found);
    return runtime_event(
        recovery->runtime, EVENT_RECOVERY, batch->number, err,
        "batch %" PRId64 ": the mark says that %" PRId64 " slices of it were committed%s",
        batch->number, active->slices, active->complete ? ", and that it is whole" : "");
}

/* The ledger decides: its offsets are written over others'. */
static bool note_foreign(const struct resume *resume, struct err *err)
{
    for (size_t i = 0; i < resume->count; i++) {
        if (resume->answers[i] == TAKEOVER_LEDGER && !resume->places[i].ours) {
            return ownership_note_foreign(resume->recovery, err);
        }
    }
    return true;
}

static bool take_inputs(struct resume *resume, struct err *err)
{
    struct recovery *recovery = resume->recovery;

    if (!resume_read(resume, recovery->runtime->config->group_id, OFFSETS_STABLE, err)) {
        return false;
    }
    /* A batch is in doubt, and the group has no mark: group.id may have changed. */
    if (resume->told == 0 && recovery->active->phase == PHASE_IN_DOUBT &&
        !ask_last_group(resume, err)) {
        return false;
    }
    if (!resume_check(resume, err)) {
        return false;
    }
    if (resume->told == 0 && !note_absent(recovery, err)) {
        return false;
    }
    if (must_ask_outputs(resume) && !recovery_ask_outputs(recovery, err)) {
        return false;
    }
    if (recovery->active->phase != PHASE_IDLE) {
        return resume_adopt(resume, err); /* the batch goes on after what is committed */
    }
    /* No batch is under way: only the marks may be due. */
    if (are_marks_fresh(resume)) {
        return true;
    }
    /* Once they are written, no later start can tell that they were missing. */
    if (recovery->lacks_marks &&
        (!recovery_look(recovery, err) || !ownership_tell_new(recovery, err))) {
        return false;
    }
    return note_foreign(resume, err) && resume_write(resume, err);
}

/* ---- the calls ---- */

typedef bool resume_action(struct resume *resume, struct err *err);

static bool resume_try(struct recovery *recovery, resume_action *action, struct err *err)
{
    struct resume resume;
    bool ok;

    resume_init(&resume, recovery);
    ok = action(&resume, err);
    resume_deinit(&resume);
    return ok;
}

/* The action leaves out each topic that the metadata shows as forbidden. If an ACL has changed
 * since, Kafka refuses the whole request. So the metadata is refreshed, and the action tried once
 * more. */
static bool resume_run(struct recovery *recovery, resume_action *action, struct err *err)
{
    struct patience patience = loop_patience(&recovery->runtime->loop, -1);

    if (resume_try(recovery, action, err)) {
        return true;
    }
    if (err->cause != RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED) {
        return false;
    }
    return topic_sides_refresh(&recovery->topics->metadata, &patience, err) &&
           resume_try(recovery, action, err);
}

bool resume_begin(struct recovery *recovery, struct err *err)
{
    return resume_run(recovery, take_inputs, err);
}

static bool check_others(struct resume *resume, struct err *err)
{
    if (!resume_read(resume, resume->recovery->runtime->config->group_id, OFFSETS_AS_THEY_ARE,
                     err)) {
        return false;
    }
    /* Only the answers after TAKEOVER_MOVED tell of another process. */
    if (resume->count > 0 && resume->answers[resume_worst(resume)] > TAKEOVER_MOVED) {
        return resume_check(resume, err);
    }
    return true;
}

bool resume_check_others(struct recovery *recovery, struct err *err)
{
    return resume_run(recovery, check_others, err);
}

bool resume_renew_marks(struct recovery *recovery, struct err *err)
{
    return resume_try(recovery, resume_write, err);
}
