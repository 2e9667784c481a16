/* Has each output partition got the markers of our transactions?
 *
 *     each log's start, last stable offset and end
 *       ├ our last committed record is stable: it is read
 *       │    └ only read_uncommitted finds it: LOST
 *       └ a transaction is open: its records are read
 *            ├ the first is another program's: nothing can be told
 *            ├ no header tells whose it is: UNSURE, and a member waits until it has ended
 *            ├ the first is another member's, whom we succeed or who hides ours: AWAITED
 *            │    └ it outlasts that member's fencing: ABORTED or UNDECIDED
 *            └ our last one tells how ours has ended: COMMITTED, ABORTED, UNDECIDED or UNSURE
 *
 * The last record is enough, because the job notes each commit before it begins the next
 * transaction. */
#include "job/guards/markers.h"

#include "base/log.h"
#include "base/mem.h"
#include "config/config_tools.h"
#include "job/core/keeper.h"
#include "job/core/topics_outputs.h"
#include "job/guards/lost.h"
#include "job/guards/markers_group.h"
#include "kafka/record_headers.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

struct marker_partition {
    struct ledger_output row; /* borrows its topic */
    int64_t stored_offset;    /* the committed_offset that the ledger has */
    bool may_read;
    int64_t log[OFFSET_LOG_END + 1]; /* by enum offset_kind */
    int64_t last;                    /* offset of our last unstable record; −1 = none */
    struct provenance provenance;    /* of that record */
    struct provenance other;         /* of the first unstable record, if another member wrote it */
    int64_t unstable;                /* how many records were read from the last stable offset on */
    enum marker_state state;
};

struct markers {
    struct recovery *recovery;
    bool is_idempotent; /* by now: only what transactions have committed before is checked */
    struct markers_group group;
    const struct provenance *fenced; /* names another member's producer that the check has fenced */
    struct ledger_outputs rows;
    struct marker_partition *partitions;
    size_t count;
    struct range_span *spans; /* of the next reading */
    size_t *span_partitions;  /* beside them: index into `partitions` */
    size_t span_count;
};

/* ---- which partitions ---- */

static void markers_add(struct markers *markers, const struct ledger_output *row)
{
    const struct topics *topics = markers->recovery->topics;
    const struct topic_info *unnamed = markers->group.unnamed;
    bool is_unnamed = unnamed != NULL && strcmp(row->topic, unnamed->topic) == 0;
    const struct topic_info *info =
        is_unnamed ? unnamed : topic_sides_find(&topics->metadata, SIDE_OUTPUTS, row->topic);
    int64_t output = outputs_find(&topics->outputs, row->topic, row->partition);

    if (info == NULL || row->partition >= info->partitions) {
        return;
    }
    if (output >= 0 && !topics_outputs_needs_check(topics, &topics->outputs.items[output])) {
        return;
    }
    /* Dead-letter topics join the outputs in mid-batch. So the start checks them, but doesn't wait
     * for their leaders. */
    if (output < 0 && !is_unnamed && (topics->markers_checked || info->leaderless_since_ms != 0)) {
        return;
    }
    if (markers->is_idempotent && row->committed_offset == 0) {
        return;
    }
    markers->partitions[markers->count++] = (struct marker_partition){
        .row = *row,
        .stored_offset = row->committed_offset,
        .may_read = !info->rights_known || info->may_read,
        .last = -1,
    };
}

static bool markers_choose(struct markers *markers, struct err *err)
{
    const struct topics *topics = markers->recovery->topics;
    const struct topic_info *unnamed = markers->group.unnamed;
    size_t more = topics->outputs.count + (unnamed != NULL ? (size_t)unnamed->partitions : 0);
    size_t room;

    if (!ledger_outputs_load(topics->runtime->ledger, &markers->rows, err)) {
        return false;
    }
    room = markers->rows.count + more;
    markers->partitions = mem_array(room, sizeof(*markers->partitions));
    markers->spans = mem_array(room, sizeof(*markers->spans));
    markers->span_partitions = mem_array(room, sizeof(*markers->span_partitions));
    for (size_t i = 0; i < markers->rows.count; i++) {
        markers_add(markers, &markers->rows.items[i]);
    }
    /* A member sends its first batch before the ledger knows the outputs. */
    for (size_t i = 0; i < more; i++) {
        struct ledger_output row = {0};

        if (i < topics->outputs.count) {
            row.topic = topics->outputs.items[i].topic;
            row.partition = topics->outputs.items[i].partition;
        } else if (unnamed != NULL) {
            row.topic = unnamed->topic;
            row.partition = (int32_t)(i - topics->outputs.count);
        }
        if (row.topic != NULL &&
            ledger_outputs_find(&markers->rows, row.topic, row.partition) < 0) {
            markers_add(markers, &row);
        }
    }
    return true;
}

static void markers_deinit(struct markers *markers)
{
    ledger_outputs_deinit(&markers->rows);
    free(markers->group.marks);
    free(markers->partitions);
    free(markers->spans);
    free(markers->span_partitions);
}

/* ---- asking and reading ---- */

static bool markers_ask(struct markers *markers, enum offset_kind kind, struct err *err)
{
    struct listed_offset *items = mem_array(markers->count, sizeof(*items));
    bool ok;

    for (size_t i = 0; i < markers->count; i++) {
        items[i].topic = markers->partitions[i].row.topic;
        items[i].partition = markers->partitions[i].row.partition;
    }
    ok = runtime_list_offsets(markers->recovery->runtime, SIDE_OUTPUTS, kind, items, markers->count,
                              err);
    for (size_t i = 0; ok && i < markers->count; i++) {
        markers->partitions[i].log[kind] = items[i].offset;
    }
    free(items);
    return ok;
}

/* Leaves it out if it can't be read from its beginning. */
static void markers_add_span(struct markers *markers, size_t index, int64_t from, int64_t until)
{
    const struct marker_partition *partition = &markers->partitions[index];

    if (partition->may_read && from >= partition->log[OFFSET_LOG_START]) {
        markers->span_partitions[markers->span_count] = index;
        markers->spans[markers->span_count++] = (struct range_span){
            .topic = partition->row.topic,
            .partition = partition->row.partition,
            .from = from,
            .until = until,
        };
    }
}

/* Reads the spans, and forgets them. */
static bool markers_read(struct markers *markers, enum client_purpose purpose,
                         range_reader_found found, struct err *err)
{
    struct runtime *runtime = markers->recovery->runtime;
    struct patience patience = loop_patience(&runtime->loop, -1);
    struct range_reader *reader = NULL;
    bool ok =
        markers->span_count == 0 || (range_reader_new(runtime->config, purpose, &reader, err) &&
                                     range_reader_read(reader, markers->spans, markers->span_count,
                                                       found, markers, &patience, err));

    range_reader_free(reader);
    markers->span_count = 0;
    return ok;
}

/* ---- the last committed record ---- */

static bool on_committed(void *arg, size_t span, const rd_kafka_message_t *, struct err *)
{
    const struct markers *markers = arg;

    markers->partitions[markers->span_partitions[span]].row.committed_offset = 0;
    return true;
}

static bool on_aborted(void *arg, size_t span, const rd_kafka_message_t *, struct err *)
{
    const struct markers *markers = arg;

    markers->partitions[markers->span_partitions[span]].state = MARKER_LOST;
    return true;
}

/* Compaction may have deleted the record. Then neither kind of consumer finds it. */
static bool markers_read_last(struct markers *markers, enum client_purpose purpose,
                              range_reader_found found, struct err *err)
{
    for (size_t i = 0; i < markers->count; i++) {
        const struct marker_partition *partition = &markers->partitions[i];
        int64_t until = partition->row.committed_offset;

        if (until <= partition->log[OFFSET_LAST_STABLE]) {
            markers_add_span(markers, i, until - 1, until);
        }
    }
    return markers_read(markers, purpose, found, err);
}

/* ---- the open transaction ---- */

/* A log that ends too early was cut (R8, an output that lost records). */
static bool partition_is_open(const struct markers *markers, size_t index)
{
    const struct marker_partition *partition = &markers->partitions[index];
    int64_t end = partition->log[OFFSET_LOG_END];

    if (markers->is_idempotent && partition->row.committed_offset < end) {
        return false;
    }
    return partition->log[OFFSET_LAST_STABLE] < end && partition->row.committed_offset <= end &&
           partition->state != MARKER_LOST;
}

static bool partition_waits_for_other(const struct marker_partition *partition)
{
    return partition->other.ledger[0] != '\0';
}

static bool on_unstable(void *arg, size_t span, const rd_kafka_message_t *message, struct err *)
{
    const struct markers *markers = arg;
    struct marker_partition *partition = &markers->partitions[markers->span_partitions[span]];
    struct verdict_self self = runtime_self(markers->recovery->runtime);
    struct provenance provenance;
    enum found found = record_headers_provenance(message, &provenance)
                           ? verdict_on_record(&self, &provenance, true)
                           : FOUND_STRANGER;

    partition->unstable++;
    if (found != FOUND_STRANGER && found != FOUND_OTHER_LEDGER) {
        partition->last = message->offset;
        partition->provenance = provenance;
    } else if (found == FOUND_OTHER_LEDGER && partition->unstable == 1 &&
               markers->recovery->topics->keeper->shares_inputs) {
        partition->other = provenance;
    } else if (partition->last < 0 && !partition_waits_for_other(partition)) {
        markers->spans[span].until = message->offset + 1;
    }
    return true;
}

/* The ledger has each plan, and the batch under way knows what of it is committed. */
static enum marker_state state_by_batch(const struct recovery *recovery,
                                        const struct provenance *record)
{
    const struct active_batch *active = recovery->active;
    int64_t range;
    int64_t until;

    if (record->batch <= recovery->runtime->identity->settled) {
        return MARKER_COMMITTED;
    }
    if (active->phase == PHASE_IDLE || record->batch != active->plan.number) {
        return MARKER_UNSURE;
    }
    range = batch_find_range(&active->plan, record->topic, record->partition);
    if (active->plan.is_staged) {
        until = delivered_committed_until(&active->delivered, 0, 0);
    } else if (range >= 0) {
        until = active_batch_missing_from(active, (size_t)range);
    } else {
        return MARKER_UNSURE;
    }
    return active->complete || record->offset < until ? MARKER_COMMITTED : MARKER_ABORTED;
}

/* Our own transaction may hang behind the other member's. That shows only when the other has
 * ended. */
static enum marker_state state_of_other(const struct markers *markers,
                                        const struct marker_partition *partition)
{
    const struct provenance *other = &partition->other;

    if (partition->last < partition->row.committed_offset &&
        !markers_group_succeeds(&markers->group, other)) {
        return MARKER_FINE;
    }
    if (strcmp(other->ledger, markers->fenced->ledger) != 0 ||
        strcmp(other->incarnation, markers->fenced->incarnation) != 0) {
        return MARKER_AWAITED;
    }
    return markers_group_judge(&markers->group, other) == MARKER_ABORTED ? MARKER_ABORTED
                                                                         : MARKER_UNDECIDED;
}

static bool has_committed_unstable(const struct marker_partition *partition)
{
    return partition->log[OFFSET_LAST_STABLE] < partition->row.committed_offset;
}

static bool judge_open(struct markers *markers, struct marker_partition *partition, struct err *err)
{
    const struct topics *topics = markers->recovery->topics;
    int64_t end = partition->log[OFFSET_LOG_END];
    int64_t last = partition->last >= 0 ? partition->last : end - 1;

    if (topics->keeper->shares_inputs && !markers_group_read(&markers->group, err)) {
        return false;
    }
    if (partition_waits_for_other(partition)) {
        partition->state = state_of_other(markers, partition);
    } else if (last < partition->row.committed_offset) {
        partition->state = MARKER_COMMITTED;
    } else if (partition->last < 0) {
        bool is_foreign = partition->unstable > 0 &&
                          topics_definition_in_force(topics)->provenance == PROVENANCE_HEADERS;

        partition->state = is_foreign ? MARKER_FINE : MARKER_UNSURE;
    } else if (topics->keeper->shares_inputs) {
        partition->state = markers_group_judge(&markers->group, &partition->provenance);
    } else if (has_committed_unstable(partition) &&
               partition->unstable < end - partition->log[OFFSET_LAST_STABLE]) {
        /* A marker follows the committed records, and hasn't ended them. They may be of a former
         * transactional.id, and then an abort would only destroy them. */
        partition->state = MARKER_UNSURE;
    } else {
        partition->state = state_by_batch(markers->recovery, &partition->provenance);
    }
    if (partition->state == MARKER_COMMITTED && last >= partition->row.committed_offset) {
        partition->row.committed_offset = last + 1; /* a kill came before the note */
    }
    return true;
}

/* Finds each partition's state. The end is asked for first: a record that came between the two
 * answers would look like an open transaction. */
static bool markers_look(struct markers *markers, struct err *err)
{
    bool ok = markers_ask(markers, OFFSET_LOG_END, err) &&
              markers_ask(markers, OFFSET_LAST_STABLE, err) &&
              markers_ask(markers, OFFSET_LOG_START, err) &&
              markers_read_last(markers, CLIENT_OUTPUT_COMMITTED, on_committed, err) &&
              markers_read_last(markers, CLIENT_OUTPUT, on_aborted, err);

    for (size_t i = 0; ok && i < markers->count; i++) {
        const int64_t *log = markers->partitions[i].log;

        if (partition_is_open(markers, i)) {
            markers_add_span(markers, i, log[OFFSET_LAST_STABLE], log[OFFSET_LOG_END]);
        }
    }
    ok = ok && markers_read(markers, CLIENT_OUTPUT, on_unstable, err);
    for (size_t i = 0; ok && i < markers->count; i++) {
        ok = !partition_is_open(markers, i) || judge_open(markers, &markers->partitions[i], err);
    }
    /* A topic was deleted or forbidden just now, say. The delivery knows what to do about that. */
    if (!ok && err->kind == ERR_DECISION) {
        log_warning("the outputs aren't checked for skipped transaction markers: %s", err->text);
        return true;
    }
    return ok;
}

/* Other members have open transactions all the time, so only a wait shows one that hangs. Those
 * that end may have hidden our last committed record. */
static bool markers_outwait(struct markers *markers, struct err *err)
{
    if (!markers->recovery->topics->keeper->shares_inputs) {
        return true;
    }
    for (size_t i = 0; i < markers->count; i++) {
        struct marker_partition *partition = &markers->partitions[i];

        if (partition->state != MARKER_UNSURE) {
            continue;
        }
        if (!markers_group_outwait(&markers->group, &partition->row, partition->log[OFFSET_LOG_END],
                                   err)) {
            return false;
        }
        partition->log[OFFSET_LAST_STABLE] = partition->log[OFFSET_LOG_END];
        partition->state = MARKER_FINE;
        if (!markers_read_last(markers, CLIENT_OUTPUT_COMMITTED, on_committed, err) ||
            !markers_read_last(markers, CLIENT_OUTPUT, on_aborted, err)) {
            return false;
        }
    }
    return true;
}

/* ---- what follows ---- */

static bool markers_put(void *arg, struct err *err)
{
    const struct markers *markers = arg;
    bool ok = true;

    for (size_t i = 0; ok && i < markers->count; i++) {
        const struct marker_partition *partition = &markers->partitions[i];

        ok = partition->row.committed_offset == partition->stored_offset ||
             ledger_output_put_committed(markers->recovery->runtime->ledger, &partition->row, err);
    }
    return ok;
}

static bool markers_store(struct markers *markers, struct err *err)
{
    for (size_t i = 0; i < markers->count; i++) {
        if (markers->partitions[i].row.committed_offset != markers->partitions[i].stored_offset) {
            return runtime_transaction(markers->recovery->runtime, markers_put, markers, err);
        }
    }
    return true;
}

/* Stores every loss, so that one decision covers all. */
static bool markers_check_losses(const struct markers *markers, struct err *err)
{
    bool ok = true;

    for (size_t i = 0; i < markers->count; i++) {
        if (markers->partitions[i].state == MARKER_LOST) {
            ok = lost_refuse_aborted(markers->recovery->topics, &markers->partitions[i].row, err);
        }
    }
    return ok;
}

static bool refuse_hanging(const struct config *config, const struct marker_partition *partition,
                           struct err *err)
{
    const struct ledger_output *row = &partition->row;
    int64_t offset = partition->log[OFFSET_LAST_STABLE];
    bool is_other = partition_waits_for_other(partition);
    const char *why = "the next commit would duplicate its records. ";

    if (partition->state == MARKER_UNDECIDED) {
        why = "its records may be committed. Before you abort it, save them with a "
              "read_uncommitted consumer. When the job has caught up after the abort, produce "
              "those that read_committed consumers still lack. ";
    } else if (is_other) {
        why = "read_committed consumers wait there. The job will send its records again. ";
    } else if (has_committed_unstable(partition)) {
        why = "the next commit would duplicate its records. Committed records hang with it: the "
              "job will report them as lost. ";
    }
    return err_set(
        err, ERR_DECISION, 0,
        "output '%s'[%" PRId32 "] has a hanging transaction of this job at offset %" PRId64
        " (written with the ledger whose id is %s), and %s%sIf the job has exited, start the job "
        "again after you have aborted the transaction. To abort the transaction: %s",
        row->topic, row->partition, offset,
        is_other ? partition->other.ledger : partition->provenance.ledger, why,
        is_other && partition->state == MARKER_UNDECIDED
            ? "If that ledger still exists, first run its process alone: its next "
              "commit there may end the transaction. "
            : "",
        config_tools_abort(config, SIDE_OUTPUTS, row->topic, row->partition, offset).text);
}

/* Logs what hangs. Returns a partition that the job must wait for; NULL = there is none. */
static struct marker_partition *markers_tell(const struct markers *markers)
{
    struct marker_partition *hanging = NULL;

    for (size_t i = 0; i < markers->count; i++) {
        struct marker_partition *partition = &markers->partitions[i];
        const struct ledger_output *row = &partition->row;
        struct err why;

        if (partition->state == MARKER_ABORTED || partition->state == MARKER_UNDECIDED) {
            refuse_hanging(markers->recovery->runtime->config, partition, &why);
            log_warning("%s", why.text);
            hanging = partition;
        } else if (partition->state == MARKER_AWAITED && hanging == NULL) {
            hanging = partition;
        } else if (partition->state == MARKER_COMMITTED) {
            log_warning("output '%s'[%" PRId32
                        "] lacks the marker of a committed transaction. Don't abort the "
                        "transaction: it ends when this process commits another record to that "
                        "partition, with the same transactional.id",
                        row->topic, row->partition);
        } else if (partition->state == MARKER_UNSURE) {
            log_warning(
                "output '%s'[%" PRId32
                "] has an open transaction, and the job cannot determine whether the transaction "
                "hangs. If this process has aborted the transaction, and the brokers have skipped "
                "the abort marker (KAFKA-20734), the transaction's records between offsets %" PRId64
                " and %" PRId64
                " will become duplicates. See oncesink-guarantee(7), 'Skipped transaction markers'",
                row->topic, row->partition, partition->log[OFFSET_LAST_STABLE],
                partition->log[OFFSET_LOG_END] - 1);
        }
    }
    return hanging;
}

/* Waits until the partition's oldest open transaction has ended, for timeout_ms at most. */
static bool await_end(struct runtime *runtime, const struct marker_partition *partition,
                      int64_t timeout_ms, bool *has_ended_out, struct err *err)
{
    int64_t end_ms = clock_monotonic_ms() + timeout_ms;
    struct patience patience = loop_patience(&runtime->loop, -1);
    struct listed_offset stable = {.topic = partition->row.topic,
                                   .partition = partition->row.partition,
                                   .offset = partition->log[OFFSET_LAST_STABLE]};
    struct wait wait;

    wait_init(&wait, &patience);
    wait.told = true;
    while (stable.offset <= partition->log[OFFSET_LAST_STABLE] && clock_monotonic_ms() < end_ms) {
        err_set(err, ERR_TEMPORARY, 0, "output '%s' has an open transaction of ledger %s",
                stable.topic, partition->other.ledger);
        if (partition->state != MARKER_AWAITED) {
            refuse_hanging(runtime->config, partition, err);
        }
        if (!wait_pause(&wait, MARKERS_PAUSE_MS, err) ||
            !runtime_list_offsets(runtime, SIDE_OUTPUTS, OFFSET_LAST_STABLE, &stable, 1, err)) {
            return false;
        }
    }
    *has_ended_out = stable.offset > partition->log[OFFSET_LAST_STABLE];
    return true;
}

/* A transaction that only seems to hang ends by itself: that of an id which the job couldn't fence
 * (T9, the last id). Another member may be dead, and its partitions may wait for this process. So
 * that member is fenced after session.timeout.ms. If it lives, it only repeats a batch. */
static bool markers_await(const struct markers *markers, const struct marker_partition *partition,
                          struct provenance *fenced, struct err *err)
{
    struct runtime *runtime = markers->recovery->runtime;
    bool hangs = partition->state != MARKER_AWAITED;
    int64_t timeout_ms = runtime->config->session_timeout_ms;
    bool has_ended;

    if (hangs) {
        log_notice("waiting for the abort: nothing is sent until then");
        timeout_ms = runtime->config->transaction_timeout_ms + MARKERS_EXPIRY_MS;
    }
    if (!await_end(runtime, partition, timeout_ms, &has_ended, err)) {
        return false;
    }
    if (has_ended || hangs) {
        return has_ended || refuse_hanging(runtime->config, partition, err);
    }
    if (!markers_group_fence(&markers->group, &partition->other, err)) {
        return err_action(err->kind) == ERR_REPLACE; /* the next check tries again */
    }
    *fenced = partition->other;
    return true;
}

bool markers_run(const struct markers_group *group, struct err *err)
{
    struct recovery *recovery = group->recovery;
    const struct topics *topics = recovery->topics;
    struct provenance fenced = {0};
    bool has_waited = true;
    bool ok = true;

    /* An abort ends all that hangs, committed records too. So the check is repeated after it. */
    while (ok && has_waited) {
        struct markers markers = {.recovery = recovery,
                                  .is_idempotent = recovery->delivery->transaction == NULL,
                                  .group = *group,
                                  .fenced = &fenced};
        const struct marker_partition *hanging;

        ok = markers_choose(&markers, err) && markers_look(&markers, err) &&
             markers_outwait(&markers, err) && markers_store(&markers, err) &&
             markers_check_losses(&markers, err);
        hanging = ok ? markers_tell(&markers) : NULL;
        has_waited = hanging != NULL;
        ok = ok && (!has_waited || markers_await(&markers, hanging, &fenced, err));
        markers_deinit(&markers);
    }
    if (!ok) {
        err->topic[0] = '\0'; /* else the job would pause that topic, and go on unchecked */
        return false;
    }
    for (size_t i = 0; i < topics->outputs.count; i++) {
        struct output *output = &topics->outputs.items[i];

        output->markers_checked |= topics_outputs_needs_check(topics, output);
    }
    recovery->topics->markers_checked = true;
    return true;
}
