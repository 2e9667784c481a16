/* Looking through output partitions.
 *
 * Every record is judged by its provenance header:
 *
 *     of the batch under way       delivered; if it was known to be, it is there twice
 *     of an earlier batch          nothing new, but in a look for late writes it is there twice
 *     of a batch or a start that   the ledger is stale, or a copy of it has run: stop
 *     the ledger doesn't know */
#include "job/core/output_scan.h"

#include "base/advice.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/wait.h"
#include "config/config_tools.h"
#include "job/core/inherited_id.h"
#include "job/core/ownership.h"
#include "job/core/topics_inputs.h"
#include "job/core/topics_outputs.h"
#include "job/guards/positions.h"
#include "kafka/client.h"
#include "kafka/leader_ends.h"
#include "kafka/record_headers.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { OPEN_WAIT_MS = 100, LATE_WAIT_MS = 3000, HIDDEN_WAIT_MS = 2000 };

void output_scan_init(struct output_scan *scan, struct recovery *recovery,
                      enum output_scan_purpose purpose)
{
    size_t room = recovery->topics->outputs.count;

    *scan = (struct output_scan){
        .recovery = recovery, .purpose = purpose, .hidden = -1, .last_ours_ms = -1};
    scan->spans = mem_array(room, sizeof(*scan->spans));
    scan->outputs = mem_array(room, sizeof(*scan->outputs));
    scan->doubles = mem_array(room, sizeof(*scan->doubles));
    scan->seen = mem_array(room, sizeof(*scan->seen));
}

void output_scan_deinit(struct output_scan *scan)
{
    free(scan->spans);
    free(scan->outputs);
    free(scan->doubles);
    free(scan->seen);
    client_free(scan->consumer, "the consumer that looks for hidden records");
}

void output_scan_add(struct output_scan *scan, size_t output, int64_t from, int64_t until)
{
    const struct output *place = &scan->recovery->topics->outputs.items[output];

    scan->spans[scan->count] = (struct range_span){
        .topic = place->topic, .partition = place->partition, .from = from, .until = until};
    scan->seen[scan->count] = (struct output_seen){.from = from, .last = -1};
    scan->outputs[scan->count++] = output;
}

/* ---- what a record found means ---- */

/* The batch's range that a record came from; false when it is none of them. */
static bool range_of(const struct batch *batch, const struct provenance *provenance,
                     size_t *range_out)
{
    int64_t found = batch_find_range(batch, provenance->topic, provenance->partition);

    if (found < 0 || provenance->offset < batch->ranges[found].from ||
        provenance->offset >= batch->ranges[found].until) {
        return false;
    }
    *range_out = (size_t)found;
    return true;
}

static void note_double(struct output_scan *scan, size_t span, int64_t offset)
{
    struct output_doubles *doubles = &scan->doubles[span];

    doubles->first = doubles->count++ == 0 ? offset : doubles->first;
    doubles->last = offset;
    scan->doubled++;
}

/* One event for each span, however many records it has twice. */
static bool tell_doubles(struct output_scan *scan, struct err *err)
{
    const struct runtime *runtime = scan->recovery->runtime;
    const struct active_batch *active = scan->recovery->active;
    bool ok = true;

    for (size_t i = 0; ok && i < scan->count; i++) {
        const struct range_span *span = &scan->spans[i];
        struct output_doubles *doubles = &scan->doubles[i];
        const struct ledger_doubles found = {
            .topic = span->topic,
            .partition = span->partition,
            .records = doubles->count,
            .batch = active->phase == PHASE_IDLE ? 0 : active->plan.number};
        char text[TOPIC_NAME_MAX + 160];

        if (doubles->count == 0) {
            continue;
        }
        snprintf(text, sizeof(text),
                 "'%s'[%d]: %" PRId64 " records are there twice, again between offsets %" PRId64
                 " and %" PRId64,
                 span->topic, (int)span->partition, doubles->count, doubles->first, doubles->last);
        log_warning("%s. Either a broker has stored a delayed produce request, or another program "
                    "has written the job's records to this topic again. The duplicates stay in the "
                    "topic. The job notes them in its ledger, and continues",
                    text);
        ok = ledger_doubled(runtime->ledger, &found, clock_wall_ms(&runtime->clock), text, err);
        *doubles = (struct output_doubles){0};
    }
    return ok;
}

static void note_delivered(struct output_scan *scan, size_t span, size_t range,
                           const struct provenance *provenance, const rd_kafka_message_t *message)
{
    const struct topics *topics = scan->recovery->topics;
    const size_t output = scan->outputs[span];

    scan->last_ours_ms = scan->ends_ms; /* it lies below the end that was told then */
    scan->found++;
    if (!delivered_add(&scan->recovery->active->delivered, range, output, provenance->offset,
                       provenance->index)) {
        note_double(scan, span, message->offset);
    } else if (!inherited_id_note_found(topics, &topics->outputs.items[output], message)) {
        scan->has_other_id = true;
    }
}

/* Of a SQL pipeline's batch: its header has a position in the outbox. */
static bool found_staged(struct output_scan *scan, size_t span_index,
                         const struct provenance *provenance, const rd_kafka_message_t *message,
                         struct err *err)
{
    const struct active_batch *active = scan->recovery->active;
    const struct range_span *span = &scan->spans[span_index];

    if (provenance->topic[0] != '\0' || provenance->offset >= (int64_t)active->outbox.count ||
        active->outbox.items[provenance->offset].output != scan->outputs[span_index]) {
        return err_set(err, ERR_DECISION, 0,
                       "'%s'[%d] offset %" PRId64 " has a header of batch %" PRId64
                       ", but is not among that batch's output records in this ledger. So a copy "
                       "of this ledger has run. To see how far the copy got: %s",
                       span->topic, (int)span->partition, message->offset, provenance->batch,
                       advice_command("reconcile").text);
    }
    note_delivered(scan, span_index, 0, provenance, message);
    return true;
}

static bool found_in_doubt(struct output_scan *scan, size_t span_index,
                           const struct provenance *provenance, const rd_kafka_message_t *message,
                           struct err *err)
{
    struct active_batch *active = scan->recovery->active;
    const struct range_span *span = &scan->spans[span_index];
    size_t range;

    if (active->plan.is_staged) {
        return found_staged(scan, span_index, provenance, message, err);
    }
    if (batch_find_range(&active->plan, provenance->topic, provenance->partition) < 0) {
        scan->earlier++; /* its topic was deleted since, and a person had it forgotten */
        return true;
    }
    if (!range_of(&active->plan, provenance, &range)) {
        return err_set(err, ERR_DECISION, 0,
                       "'%s'[%d] offset %" PRId64 " was copied from '%s'[%d] offset %" PRId64
                       " in batch %" PRId64
                       ", but this ledger's batch has no such record. So a copy of this ledger has "
                       "run. To see how far the copy got: %s",
                       span->topic, (int)span->partition, message->offset, provenance->topic,
                       (int)provenance->partition, provenance->offset, provenance->batch,
                       advice_command("reconcile").text);
    }
    note_delivered(scan, span_index, range, provenance, message);
    return true;
}

/* Another ledger has written the record. That is fine if it belonged to a member of the shared job
 * which this ledger now continues alone. */
static bool is_taken_over(const struct output_scan *scan, const struct provenance *provenance)
{
    const struct topics *topics = scan->recovery->topics;
    const struct ledger_input *input =
        topics_inputs_find(topics, provenance->topic, provenance->partition);
    bool has_gone_on = false;

    for (size_t i = 0; !has_gone_on && i < topics->inputs.count; i++) {
        has_gone_on = topics->inputs.items[i].next_offset != topics->inputs.items[i].first_offset;
    }
    if (!has_gone_on) {
        return false; /* a new ledger has taken nothing over */
    }
    if (scan->purpose != SCAN_BATCH) {
        return false; /* the record came after our start */
    }
    if (provenance->topic[0] == '\0') {
        return false; /* it comes from SQL, and SQL jobs aren't shared */
    }
    if (definition_find_input(&topics->definition, provenance->topic) < 0) {
        return true; /* the job no longer reads that topic */
    }
    return input != NULL && provenance->offset < input->next_offset;
}

/* Records of other ledgers don't count if the job was restarted from the beginning, and this ledger
 * hasn't written to the output yet. */
static bool find_left_over(const struct output_scan *scan, size_t span, bool *over_out,
                           struct err *err)
{
    const struct recovery *recovery = scan->recovery;

    *over_out = false;
    return scan->purpose != SCAN_BATCH ||
           recovery->topics->outputs.items[scan->outputs[span]].stored >= 0 ||
           ledger_has_begun_anew(recovery->runtime->ledger, over_out, err);
}

/* R7, records without our header: the span's records are those of the batch in doubt. */
static bool is_counted(const struct output_scan *scan, size_t span)
{
    const struct recovery *recovery = scan->recovery;

    return scan->purpose == SCAN_BATCH && recovery->active->phase == PHASE_IN_DOUBT &&
           recovery->topics->outputs.items[scan->outputs[span]].reached &&
           positions_apply(recovery->topics, scan->spans[span].topic);
}

/* Of such a span only the last record is read. */
static void count_positions(struct output_scan *scan)
{
    for (size_t i = 0; i < scan->count; i++) {
        struct range_span *span = &scan->spans[i];

        if (span->from < span->until && is_counted(scan, i)) {
            struct output *output = &scan->recovery->topics->outputs.items[scan->outputs[i]];

            scan->found += span->until - span->from;
            scan->last_ours_ms = scan->ends_ms;
            output->there = span->until;
            output->there_sum = 0; /* a transaction's end is no record */
            span->from = span->until - 1;
        }
    }
}

static bool on_found(void *arg, size_t span_index, const rd_kafka_message_t *message,
                     struct err *err)
{
    struct output_scan *scan = arg;
    struct runtime *runtime = scan->recovery->runtime;
    const struct range_span *span = &scan->spans[span_index];
    struct verdict_self self = runtime_self(runtime);
    struct output_seen *seen = &scan->seen[span_index];
    struct output *output = &scan->recovery->topics->outputs.items[scan->outputs[span_index]];
    struct provenance provenance;
    bool known = false;
    bool over = false;
    enum found found;

    seen->records++;
    seen->last = message->offset;
    if (is_counted(scan, span_index)) {
        positions_note_last(output, message);
        scan->has_other_id |= !inherited_id_note_found(scan->recovery->topics, output, message);
        return true;
    }
    if (!record_headers_provenance(message, &provenance)) {
        seen->has_others = true;
        return true;
    }
    if (scan->purpose == SCAN_LATE && strcmp(provenance.incarnation, runtime->incarnation) == 0) {
        return true; /* our own, acknowledged or on its way */
    }
    if (!ledger_knows_incarnation(runtime->ledger, provenance.incarnation, &known, err)) {
        return false;
    }
    found = verdict_on_record(&self, &provenance, known);
    switch (found) {
    case FOUND_STRANGER:
        seen->has_others = true;
        return true;
    case FOUND_EARLIER:
        scan->earlier++;
        if (scan->purpose == SCAN_LATE) {
            note_double(scan, span_index, message->offset);
        }
        return true;
    case FOUND_IN_DOUBT:
        return found_in_doubt(scan, span_index, &provenance, message, err);
    case FOUND_OTHER_LEDGER:
        if (!find_left_over(scan, span_index, &over, err)) {
            return false;
        }
        if (over || is_taken_over(scan, &provenance)) {
            seen->has_others = true;
            return true;
        }
        return ownership_refuse_record(runtime, found, &provenance, span, message->offset, err);
    case FOUND_AHEAD:
    case FOUND_COPY:
        return ownership_refuse_record(runtime, found, &provenance, span, message->offset, err);
    }
    return false;
}

/* ---- compaction ---- */

/* The partition has the records of one input partition only. Then its last record tells how far
 * that one is delivered, and compaction keeps the last record of a log. */
static bool is_one_source(const struct output_scan *scan, size_t span)
{
    const struct topics *topics = scan->recovery->topics;
    const struct batch *batch = &scan->recovery->active->plan;

    return !scan->seen[span].has_others && scan->seen[span].last == scan->spans[span].until - 1 &&
           (batch->is_staged || topics_outputs_keep_apart(&topics->metadata, &batch->definition,
                                                          scan->spans[span].topic));
}

bool output_scan_check_compaction(const struct output_scan *scan, struct err *err)
{
    const struct recovery *recovery = scan->recovery;

    for (size_t i = 0; i < scan->count; i++) {
        const struct range_span *span = &scan->spans[i];
        const struct topic_info *info =
            topic_sides_find(&recovery->topics->metadata, SIDE_OUTPUTS, span->topic);

        if (info == NULL || !info->compacted ||
            !recovery->topics->outputs.items[scan->outputs[i]].reached || is_one_source(scan, i) ||
            scan->seen[i].records == span->until - scan->seen[i].from) {
            continue;
        }
        return err_set(
            err, ERR_DECISION, 0,
            "cannot find out which records of the interrupted batch %" PRId64
            " were delivered: output '%s'[%" PRId32 "] was compacted since. " ADVICE_RESOLVE,
            recovery->active->plan.number, span->topic, span->partition, ADVICE_RESOLVE_COMMANDS);
    }
    return true;
}

/* ---- reading ---- */

static void place_items(const struct output_scan *scan, struct listed_offset *items)
{
    for (size_t i = 0; i < scan->count; i++) {
        items[i] = (struct listed_offset){.topic = scan->spans[i].topic,
                                          .partition = scan->spans[i].partition};
    }
}

/* A span that ends above the last stable offset: some transaction is open there. −1 = none. */
static int64_t find_open(const struct output_scan *scan, const struct listed_offset *stable)
{
    for (size_t i = 0; i < scan->count; i++) {
        const struct range_span *span = &scan->spans[i];

        if (span->from < span->until && span->until > stable[i].offset) {
            return (int64_t)i;
        }
    }
    return -1;
}

/* Until nothing below the spans' ends is undecided: each transaction ends within its time-out. */
static bool wait_for_stable(struct output_scan *scan, struct listed_offset *items,
                            const struct patience *patience, struct err *err)
{
    struct recovery *recovery = scan->recovery;
    bool told = false;
    int64_t open;

    for (;;) {
        place_items(scan, items);
        if (!runtime_list_offsets(recovery->runtime, SIDE_OUTPUTS, OFFSET_LAST_STABLE, items,
                                  scan->count, err)) {
            return false;
        }
        open = find_open(scan, items);
        if (open < 0) {
            return true;
        }
        if (!told) {
            log_warning("output '%s'[%d]: a transaction is open at offset %" PRId64
                        "; waiting for its end, since this job's records may come after it; %s",
                        items[open].topic, (int)items[open].partition, items[open].offset,
                        config_tools_transaction(recovery->runtime->config, SIDE_OUTPUTS,
                                                 items[open].topic, items[open].partition,
                                                 items[open].offset)
                            .text);
            told = true;
        }
        wait_tell("output '%s'[%d]: a transaction is open at offset %" PRId64, items[open].topic,
                  (int)items[open].partition, items[open].offset);
        loop_wait(&recovery->runtime->loop, OPEN_WAIT_MS);
        if (!loop_turn(&recovery->runtime->loop, err)) {
            return false;
        }
        if (patience->stopped(patience->arg)) {
            return err_set(err, ERR_STOPPED, 0, "asked to stop while a transaction was open");
        }
    }
}

/* To the log's end, not to the last stable offset: what is ours may be committed above the start of
 * a stranger's transaction. A new ledger doesn't wait for that one's end. */
static bool read_committed(struct output_scan *scan, const struct patience *patience,
                           struct err *err)
{
    struct recovery *recovery = scan->recovery;
    struct listed_offset *items = mem_array(scan->count, sizeof(*items));
    struct range_reader *range_reader = NULL;
    bool is_new = recovery->runtime->identity->batch == 0;
    bool ok;

    place_items(scan, items);
    ok = list_offsets_get(recovery->runtime->admin[SIDE_OUTPUTS],
                          is_new ? OFFSET_LAST_STABLE : OFFSET_LOG_END, items, scan->count,
                          patience, err);
    for (size_t i = 0; ok && i < scan->count; i++) {
        struct range_span *span = &scan->spans[i];

        span->until = items[i].offset > span->from ? items[i].offset : span->from;
    }
    ok = ok && (is_new || wait_for_stable(scan, items, patience, err)) &&
         range_reader_new(recovery->runtime->config, CLIENT_OUTPUT_COMMITTED, &range_reader, err) &&
         range_reader_read(range_reader, scan->spans, scan->count, on_found, scan, patience, err);
    range_reader_free(range_reader);
    free(items);
    return ok;
}

/* Nothing is made for spans that are all empty. */
static bool read_all(struct output_scan *scan, const struct patience *patience, struct err *err)
{
    struct recovery *recovery = scan->recovery;
    bool any = false;

    for (size_t i = 0; i < scan->count; i++) {
        any |= scan->spans[i].from < scan->spans[i].until;
    }
    if (!any) {
        return true;
    }
    if (recovery->reader == NULL &&
        !range_reader_new(recovery->runtime->config, CLIENT_OUTPUT, &recovery->reader, err)) {
        return false;
    }
    return range_reader_read(recovery->reader, scan->spans, scan->count, on_found, scan, patience,
                             err);
}

bool output_scan_read(struct output_scan *scan, struct err *err)
{
    struct patience patience = loop_patience(&scan->recovery->runtime->loop, -1);

    count_positions(scan);
    return (scan->committed ? read_committed(scan, &patience, err)
                            : read_all(scan, &patience, err)) &&
           tell_doubles(scan, err);
}

/* R3, the settle wait: looks whether readers see all that the leaders have now. Without replicas
 * they do. */
static bool find_hidden(struct output_scan *scan, const struct listed_offset *ends, struct err *err)
{
    struct recovery *recovery = scan->recovery;
    const struct client_options options = {.purpose = CLIENT_OUTPUT_END,
                                           .partitions = (uint32_t)scan->count};
    struct patience patience = loop_patience(&recovery->runtime->loop, HIDDEN_WAIT_MS);

    scan->hidden = -1;
    if (!topic_metadata_is_replicated(recovery->topics->metadata.known[SIDE_OUTPUTS])) {
        return true;
    }
    if (scan->consumer == NULL &&
        !client_new(recovery->runtime->config, &options, &scan->consumer, err)) {
        return false;
    }
    scan->hidden = leader_ends_await(scan->consumer, ends, scan->count, &patience);
    return true;
}

bool output_scan_extend(struct output_scan *scan, struct err *err)
{
    struct runtime *runtime = scan->recovery->runtime;
    struct listed_offset *ends = mem_array(scan->count, sizeof(*ends));
    const struct active_batch *active = scan->recovery->active;
    /* Only a recovered batch can't be settled without the answer. */
    bool can_wait =
        scan->purpose == SCAN_LATE && (active->phase == PHASE_IDLE || !active->recovered);
    struct patience patience = loop_patience(&runtime->loop, can_wait ? LATE_WAIT_MS : -1);
    bool ok;

    place_items(scan, ends);
    ok = list_offsets_get(runtime->admin[SIDE_OUTPUTS], OFFSET_LOG_END, ends, scan->count,
                          &patience, err);
    if (ok && scan->purpose == SCAN_BATCH) {
        ok = find_hidden(scan, ends, err) &&
             list_offsets_get(runtime->admin[SIDE_OUTPUTS], OFFSET_LOG_END, ends, scan->count,
                              &patience, err);
    }
    scan->ends_ms = clock_monotonic_ms();
    for (size_t i = 0; ok && i < scan->count; i++) {
        if (ends[i].offset > scan->spans[i].until) {
            scan->spans[i].until = ends[i].offset;
        }
    }
    free(ends);
    return ok;
}
