/* The outputs tell what has arrived: always in idempotent mode, and in transactional mode when the
 * group has no mark.
 *
 *     at start                          in the running process
 *     the ledger's places               the producer is purged and destroyed
 *                                       (R2, replacing a producer)
 *            └──────────────┬───────────────────┘
 *                   outputs judged (R8, an output that lost records)
 *                           │
 *            read to their ends (R4, reading back)
 *                           │
 *            can the next producer inherit the id (R11, the inherited id)?
 *                 │ yes                │ no (R14, the new id)
 *                 │              read on, until the settle wait has passed since the beginning
 *                 │              and our last record (R3, the settle wait)
 *                 └─────────┬──────────┘
 *            delivered: per source and output partition the highest offset found
 *                           │
 *            the rest is sent, each partition's first record alone (R12, the first record);
 *            late_writes.c checks the outputs (R5, late writes) */
#include "job/core/keeper_ledger.h"

#include "base/advice.h"
#include "base/clamp.h"
#include "base/clock.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/wait.h"
#include "job/core/delivery_producer.h"
#include "job/core/earlier_run.h"
#include "job/core/inherited_id.h"
#include "job/core/keeper.h"
#include "job/core/late_writes.h"
#include "job/core/output_scan.h"
#include "job/core/ownership.h"
#include "job/core/topics_outputs.h"
#include "job/guards/markers.h"
#include "job/guards/positions.h"
#include "kafka/list_offsets.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

enum {
    LOOK_STEP_MS = 40,
    SETTLE_MS = 1000,
    SETTLE_REPLICATED_MS = 3000,
    SETTLE_THROTTLED_MS_MAX = 60000,
    THROTTLED_AGE_MS_MAX = 600000,
};

/* ---- the settle wait with the read-back in it ---- */

/* `wait_ms`, unless the settings or a quota ask for another wait. */
static int64_t settle_ms_or(int64_t wait_ms, const struct config *config, struct ledger *ledger,
                            int64_t wall_ms)
{
    bool was_throttled = false;
    struct err unknown; /* then the longer wait is the safe one */

    if (config->recovery_settle_ms >= 0) {
        return config->recovery_settle_ms;
    }
    if (ledger != NULL &&
        (!ledger_was_throttled(ledger, wall_ms - THROTTLED_AGE_MS_MAX, &was_throttled, &unknown) ||
         was_throttled)) {
        wait_ms = clamp(config->request_timeout_ms, wait_ms, SETTLE_THROTTLED_MS_MAX);
        log_notice("a quota has throttled this job, so brokers may still hold its last requests: "
                   "waiting %" PRId64 " ms for them (recovery.settle.ms)",
                   wait_ms);
    }
    return wait_ms;
}

int64_t recovery_settle_ms(const struct config *config, bool is_replicated, struct ledger *ledger,
                           int64_t wall_ms)
{
    return settle_ms_or(is_replicated ? SETTLE_REPLICATED_MS : SETTLE_MS, config, ledger, wall_ms);
}

static int64_t settle_ms(const struct recovery *recovery, bool is_in_doubt)
{
    const struct runtime *runtime = recovery->runtime;
    const struct topics *topics = recovery->topics;
    bool is_replicated = false;

    for (size_t i = 0; !is_replicated && i < topics->outputs.count; i++) {
        const struct topic_info *info =
            topic_sides_find(&topics->metadata, SIDE_OUTPUTS, topics->outputs.items[i].topic);

        is_replicated = info != NULL && info->replicas > 1;
    }
    return recovery_settle_ms(runtime->config, is_replicated, is_in_doubt ? runtime->ledger : NULL,
                              clock_wall_ms(&runtime->clock));
}

/* Warns once, and keeps the status up to date. */
static void tell_slow_replica(const struct output_scan *scan, bool *told)
{
    const char *topic = scan->spans[scan->hidden].topic;
    int partition = (int)scan->spans[scan->hidden].partition;

    if (!*told) {
        log_warning("output '%s'[%d] has records that can't be read yet, because a replica is "
                    "slow; waiting for them, as they may be this job's",
                    topic, partition);
    }
    *told = true;
    wait_tell_brokers("output '%s'[%d]: a replica is slow", topic, partition);
}

/* Look at the clock before asking for the end offsets: then the last read covers everything that
 * arrived until the wait was over (R3, the settle wait). Time in which the machine was suspended
 * doesn't count: the kernel sends a dead process' last requests only after it has woken up. */
static bool wait_and_read(struct output_scan *scan, int64_t began_ms, int64_t wait_ms,
                          struct err *err)
{
    struct recovery *recovery = scan->recovery;
    bool told = false;

    for (;;) {
        bool over = verdict_settle_wait_is_over(clock_monotonic_ms(), began_ms, scan->last_ours_ms,
                                                wait_ms);
        int64_t found = scan->found;

        if (!output_scan_extend(scan, err) || !output_scan_read(scan, err)) {
            return false;
        }
        if (over || scan->found != found) {
            log_debug("recovery: %" PRId64 " records found%s", scan->found,
                      over && wait_ms > 0 ? ", the settle wait is over" : "");
        }
        if (over && scan->found == found && scan->hidden < 0) {
            return true;
        }
        if (over && scan->hidden >= 0) { /* an output has records that can't be read yet */
            tell_slow_replica(scan, &told);
        }
        if (!over || scan->hidden >= 0) {
            loop_wait(&recovery->runtime->loop, LOOK_STEP_MS);
        }
        if (!loop_turn(&recovery->runtime->loop, err)) {
            return false;
        }
    }
}

/* The outputs were read to their ends. The last producer's requests have been on their way since
 * began_ms at the latest. Waits for them if the next producer can't inherit its id. */
static bool inherit_or_wait(struct output_scan *scan, int64_t began_ms, struct err *err)
{
    struct recovery *recovery = scan->recovery;
    const struct runtime *runtime = recovery->runtime;
    const char *why = inherited_id_judge(recovery->topics, scan->has_other_id);
    int64_t wait_ms = why != NULL ? settle_ms(recovery, true)
                                  : settle_ms_or(0, runtime->config, runtime->ledger,
                                                 clock_wall_ms(&runtime->clock));
    bool waits = why != NULL || wait_ms > 0;

    if (why != NULL) {
        log_info("recovery of batch %" PRId64 ": %s; waiting %" PRId64
                 " ms for late requests (recovery.settle.ms)",
                 recovery->active->plan.number, why, wait_ms);
    }
    recovery->active->inherited_ms = why == NULL ? clock_monotonic_ms() : 0;
    return (!waits || wait_and_read(scan, began_ms, wait_ms, err)) &&
           output_scan_check_compaction(scan, err) &&
           (why == NULL || inherited_id_store(recovery->topics, PRODUCER_ID_NONE, err));
}

/* The outputs were looked through, or the mark tells what they have. `recovered`: requests of the
 * dead producer may still arrive, so the first record of each partition travels alone (R12, the
 * first record). Without headers, one sequence number always means the same record. */
static void after_look(const struct output_scan *scan, bool recovered)
{
    struct recovery *recovery = scan->recovery;
    struct outputs *outputs = &recovery->topics->outputs;
    int64_t wall_ms = clock_wall_ms(&recovery->runtime->clock);

    for (size_t i = 0; i < scan->count; i++) {
        outputs_looked_through(&outputs->items[scan->outputs[i]], scan->spans[i].until, wall_ms);
    }
    if (!recovery->topics->keeper->reads_outputs) {
        return; /* nothing that comes late can be there */
    }
    for (size_t i = 0; recovered && i < outputs->count; i++) {
        bool has_headers = !positions_apply(recovery->topics, outputs->items[i].topic);

        outputs->items[i].first = has_headers ? FIRST_DUE : FIRST_NONE;
    }
    late_writes_begin(recovery, recovered ? 0 : settle_ms(recovery, false));
}

static bool note_found(struct recovery *recovery, const struct output_scan *scan, struct err *err)
{
    struct active_batch *active = recovery->active;
    const struct runtime *runtime = recovery->runtime;
    int64_t planned = batch_planned(&active->plan);

    active_batch_move(active, MOVE_READ_BACK);
    active->found_delivered += positions_left(recovery->topics); /* only counted yet */
    log_info("recovery of batch %" PRId64 ": %" PRId64 " of at most %" PRId64
             " records were delivered; delivering the rest",
             active->plan.number, active->found_delivered, planned);
    return runtime_event(runtime, EVENT_RECOVERY, active->plan.number, err,
                         "batch %" PRId64 ": found %" PRId64 " of at most %" PRId64
                         " records delivered, %" PRId64 " twice",
                         active->plan.number, active->found_delivered, planned, scan->doubled);
}

/* The reader of the batch's outputs connects while other things are asked. */
static bool connect_reader(struct recovery *recovery, struct err *err)
{
    const struct definition *definition = &recovery->active->plan.definition;

    if (recovery->active->phase != PHASE_IN_DOUBT) {
        return true;
    }
    if (!range_reader_new(recovery->runtime->config, CLIENT_OUTPUT, &recovery->reader, err)) {
        return false;
    }
    for (size_t i = 0; i < definition->output_count; i++) {
        range_reader_expect(recovery->reader, definition->outputs[i].topic);
    }
    return true;
}

/* O4, the missing mark. No start can check a topic that only the SQL's rows name. `is_read`: the
 * scan has read the outputs' last offsets. */
static bool check_named_topics(const struct output_scan *scan, bool is_read, struct err *err)
{
    const struct recovery *recovery = scan->recovery;
    const struct topics *topics = recovery->topics;
    const struct patience patience = loop_patience(&recovery->runtime->loop, -1);
    struct strlist named = {0};
    struct earlier_run run = {.runtime = recovery->runtime,
                              .metadata = &topics->metadata,
                              .patience = &patience,
                              .pipeline = recovery->pipeline,
                              .named = &named,
                              .skips_tail = is_read};
    bool ok;

    if (recovery->pipeline == NULL || topics->keeper->shares_inputs) {
        return true;
    }
    for (size_t i = 0; i < scan->count; i++) {
        const struct range_span *span = &scan->spans[i];

        if (topics->outputs.items[scan->outputs[i]].stored <= 0 && span->until > 0 &&
            definition_find_output(&topics->definition, span->topic) >= 0) {
            strlist_add_once(&named, mem_text(span->topic));
        }
    }
    ok = named.count == 0 || earlier_run_check(&run, err);
    strlist_deinit(&named);
    return ok;
}

bool recovery_look(struct recovery *recovery, struct err *err)
{
    bool in_doubt = recovery->active->phase == PHASE_IN_DOUBT;
    bool is_told = !recovery->topics->keeper->reads_outputs || (!in_doubt && recovery->is_told);
    struct output_scan scan;
    bool ok;

    if (in_doubt && !failpoint("recover-begin", err)) {
        return false;
    }
    if (!in_doubt && recovery->topics->definition.provenance == PROVENANCE_POSITIONS &&
        !positions_check_topics(recovery->topics, err)) {
        return false;
    }
    output_scan_init(&scan, recovery, SCAN_BATCH);
    ok = output_scan_choose(&scan, false, err);
    if (ok && scan.count > 0 && !is_told) {
        ok = output_scan_read(&scan, err) &&
             (!in_doubt || inherit_or_wait(&scan, recovery->runtime->began_ms, err));
    }
    ok = ok && (in_doubt || check_named_topics(&scan, !is_told, err));
    if (ok && scan.count > 0) {
        after_look(&scan, in_doubt);
    }
    if (ok && in_doubt) {
        ok = note_found(recovery, &scan, err) && failpoint("recover-read", err);
    }
    output_scan_deinit(&scan);
    return ok;
}

/* Also reads some records before the places. If the batch isn't found, records of earlier batches
 * prove that this output keeps our headers, and so that the batch is really missing. */
static bool look_further_back(struct output_scan *scan, struct err *err)
{
    struct runtime *runtime = scan->recovery->runtime;
    struct listed_offset *first = mem_array(scan->count, sizeof(*first));
    bool ok;

    for (size_t i = 0; i < scan->count; i++) {
        first[i] = (struct listed_offset){.topic = scan->spans[i].topic,
                                          .partition = scan->spans[i].partition};
    }
    ok = runtime_list_offsets(runtime, SIDE_OUTPUTS, OFFSET_LOG_START, first, scan->count, err);
    for (size_t i = 0; ok && i < scan->count; i++) {
        int64_t from = scan->spans[i].from - TAIL_OFFSETS;

        scan->spans[i].from = from > first[i].offset ? from : first[i].offset;
    }
    free(first);
    return ok;
}

bool recovery_ask_outputs(struct recovery *recovery, struct err *err)
{
    const struct active_batch *active = recovery->active;
    bool in_doubt = active->phase == PHASE_IN_DOUBT;
    struct output_scan scan;
    bool ok;

    if (active->phase != PHASE_IDLE && !in_doubt) {
        return true; /* planned a moment ago: nothing can be there */
    }
    output_scan_init(&scan, recovery, SCAN_BATCH);
    scan.committed = true;
    ok = output_scan_choose(&scan, false, err) && (!in_doubt || look_further_back(&scan, err)) &&
         output_scan_read(&scan, err);
    if (ok && in_doubt && scan.found + scan.earlier == 0) {
        ok = err_set(err, ERR_DECISION, 0,
                     "cannot find out whether batch %" PRId64
                     " was delivered: group '%s' has no offsets from this job, and no output "
                     "record has this job's header. " ADVICE_RESOLVE,
                     active->plan.number, recovery->runtime->config->group_id,
                     ADVICE_RESOLVE_COMMANDS);
    }
    if (ok) {
        after_look(&scan, false);
    }
    output_scan_deinit(&scan);
    return ok;
}

/* ---- a producer replaced in the running process ---- */

/* While its connections stand, each request under way has an answer that will come, however slow a
 * broker is. A request that the library gives up goes back to the queue, which is purged. The
 * purge itself cuts a connection with a half-sent request: that one stays in doubt. */
static bool await_answers(struct recovery *recovery, struct err *err)
{
    struct producer *producer = recovery->delivery->producer;

    while (producer_in_flight(producer) > 0) {
        producer_purge_unsent(producer);
        if (!loop_turn(&recovery->runtime->loop, err)) {
            return false;
        }
        loop_wait(&recovery->runtime->loop, LOOK_STEP_MS);
    }
    return true;
}

static bool replace_and_read_back(struct recovery *recovery, struct err *err)
{
    struct active_batch *active = recovery->active;
    struct output_scan scan;
    int64_t began_ms;
    bool is_known;
    bool ok;

    assert(active->phase == PHASE_BROKEN);
    if (!await_answers(recovery, err)) {
        return false;
    }
    delivery_producer_purge(recovery->delivery);
    if (!failpoint("replace-after-purge", err)) {
        return false;
    }
    /* An inherited id goes only after the settle wait (R14, the new id). */
    is_known = producer_is_drained(recovery->delivery->producer) &&
               (active->inherited_ms == 0 || inherited_id_is_safe(recovery->topics));
    delivery_producer_end(recovery->delivery, false);
    active_batch_move(active, MOVE_DESTROY);
    if (!failpoint("replace-after-destroy", err) ||
        !loop_back_off(&recovery->runtime->loop, active->producers_replaced, err)) {
        return false;
    }
    if (is_known) {
        active_batch_move(active, MOVE_READ_BACK);
        return true;
    }
    if (!late_writes_look(recovery, false, err) ||
        !runtime_new_incarnation(recovery->runtime, active->producers_replaced > 1, err)) {
        return false;
    }
    output_scan_init(&scan, recovery, SCAN_BATCH);
    /* The settle wait begins once the leaders have answered: a stalled one may still hold
     * requests. */
    ok = output_scan_choose(&scan, true, err);
    began_ms = clock_monotonic_ms();
    /* To the leaders' ends: the reason for a refusal may not be replicated yet. */
    ok = ok && wait_and_read(&scan, began_ms, 0, err) && inherit_or_wait(&scan, began_ms, err);
    if (ok) {
        after_look(&scan, true);
        ok = note_found(recovery, &scan, err);
    }
    output_scan_deinit(&scan);
    return ok;
}

bool recovery_await_late(struct recovery *recovery, struct err *err)
{
    struct active_batch *active = recovery->active;
    struct output_scan scan;
    bool ok;

    if (active->inherited_ms == 0) {
        return true;
    }
    active_batch_move(active, MOVE_DOUBT);
    output_scan_init(&scan, recovery, SCAN_BATCH);
    ok = late_writes_look(recovery, false, err) && output_scan_choose(&scan, true, err) &&
         wait_and_read(&scan, active->inherited_ms, settle_ms(recovery, true), err) &&
         output_scan_check_compaction(&scan, err) &&
         inherited_id_before_omission(recovery->topics, err);
    if (ok) {
        after_look(&scan, true);
        active->inherited_ms = 0;
        ok = note_found(recovery, &scan, err);
    }
    output_scan_deinit(&scan);
    return ok;
}

/* ---- the keeper ---- */

static bool store_places(void *arg, struct err *err)
{
    return topics_outputs_store(arg, err);
}

/* O5, the mark before the mode. The job may have been transactional so far, even with other
 * ledgers. Their records lie before the outputs' places. Store the places first: once the mark is
 * replaced, only the ledger knows that these records need no judging. */
static bool write_first_mark(struct recovery *recovery, struct err *err)
{
    if (!recovery->delivery->mark->is_first) {
        return true;
    }
    if (!runtime_transaction(recovery->runtime, store_places, recovery->topics, err)) {
        return false;
    }
    topics_outputs_stored(recovery->topics);
    return group_mark_write_first(recovery->delivery->mark, err);
}

static bool renew_mark(struct recovery *recovery, struct err *err)
{
    struct group_mark *mark = recovery->delivery->mark;

    (void)err;
    if (group_mark_is_old(mark) && recovery->runtime->identity->settled > 0 &&
        group_offsets_idle(mark->writer)) {
        group_mark_write(mark);
    }
    return true;
}

/* The job may have been transactional so far (T10, the skipped marker). */
static bool check_markers(struct recovery *recovery, struct err *err)
{
    return topics_outputs_are_checked(recovery->topics) || markers_check(recovery, err);
}

const struct keeper KEEPER_LEDGER = {
    .mode = "idempotent",
    .asks = "the outputs back",
    .stores_plans = true,
    .reads_outputs = true,
    .marks_later = true,
    .start = connect_reader,
    .check = ownership_check,
    .inherit = keeper_nothing, /* R0, the stored definition */
    .begin = write_first_mark,
    .ready = check_markers,
    .replace = replace_and_read_back,
    .idle = renew_mark,
};
