/* Records that were set aside go through today's pipeline once more, because a person wants that
 * (oncesink-recover retry).
 *
 *     wanted records ─► from the ledger into memory, up to batch.max.bytes ─► a batch without
 *     ranges ─► stage.c: the user's tables, the outbox, and that these records are done, in one
 *     transaction ─► delivered as every staged batch ─► the next ones, before anything else is read
 *
 * For the pipeline they have the topics, partitions and offsets that they came from, so a batch in
 * memory has ranges for them. It isn't stored: no input moves. The outbox has all of their bytes,
 * since the inputs may have deleted them. What fails again is set aside again, also with
 * on.bad.record=stop.
 *
 * A change event for output.table must not undo a later one, so the job first reads its partition
 * again (table/row/later_events.h). The command can't do that: a shared job goes on meanwhile.
 *
 * A job that excludes fields has stored no whole record (table/row/exclusion.h). It reads each
 * original from the input again, and uses the stored one only if the original is gone.
 *
 * Rows that the database has refused come the same way, if the ledger has their records. The others
 * come first, in batches of their own: these have the rows as they were, and the pipeline doesn't
 * run. */
#include "job/stage/stage_internal.h"

#include "base/log.h"
#include "base/mem.h"
#include "job/core/keeper.h"
#include "job/core/topics_inputs.h"
#include "job/stage/batch_load.h"
#include "job/stage/pipeline.h"
#include "kafka/list_offsets.h"
#include "kafka/record_headers.h"
#include "ledger/ledger_refused.h"
#include "ledger/ledger_unsent.h"
#include "table/row/exclusion.h"

#include <stdlib.h>
#include <string.h>

/* Writing a table takes locks of PostgreSQL until the transaction ends, and it has few. */
enum { RETRY_TABLES_MAX = 64 };

void retry_free(struct retry *retry)
{
    if (retry != NULL) {
        batch_deinit(&retry->from);
        later_events_deinit(&retry->later);
        free(retry->rows);
        free(retry);
    }
}

struct loading {
    struct retry *retry;
    struct records *records;
    struct rows rows;
    size_t bytes_max;
    size_t count_max; /* 0 = no limit */
    bool is_full;
};

static void retry_note(struct retry *retry, int64_t row)
{
    retry->rows = mem_grow(retry->rows, retry->count + 1, sizeof(*retry->rows));
    retry->rows[retry->count++] = row;
}

/* ---- records ---- */

struct range *retry_add_range(struct batch *batch, uint32_t input, int32_t partition)
{
    struct range *last = batch->range_count == 0 ? NULL : &batch->ranges[batch->range_count - 1];

    if (last != NULL && last->input == input && last->partition == partition) {
        return last;
    }
    batch->ranges = mem_grow(batch->ranges, batch->range_count + 1, sizeof(*batch->ranges));
    last = &batch->ranges[batch->range_count++];
    *last = (struct range){.input = input, .partition = partition, .leader_epoch = -1};
    return last;
}

static bool loading_take_record(void *arg, int64_t row, const struct ledger_record *record)
{
    struct loading *loading = arg;
    struct retry *retry = loading->retry;
    struct batch *batch = &retry->from;
    int input = definition_find_input(&batch->definition, record->topic);
    struct range *range;

    if (input < 0) {
        retry->strange++;
        return true;
    }
    range = retry_add_range(batch, (uint32_t)input, record->partition);
    if (record->offset < range->until) {
        return true; /* it was set aside twice, and the next batch has the other one */
    }
    range->from = range->until == 0 ? record->offset : range->from;
    range->until = record->offset + 1;
    records_add(loading->records,
                &(struct input_record){
                    .key = {.at = record->key, .size = record->key_size},
                    .value = {.at = record->value, .size = record->value_size},
                    .headers = {.at = record->headers, .size = record->headers_size},
                    .offset = record->offset,
                    .timestamp_ms = record->timestamp_ms,
                    .range = (uint32_t)(batch->range_count - 1),
                    .leader_epoch = -1,
                });
    retry_note(retry, row);
    loading->is_full =
        retry->count == loading->count_max || records_size(loading->records) >= loading->bytes_max;
    return !loading->is_full;
}

bool stage_reload_retried(struct job *job, struct batch *from, struct records *records,
                          struct err *err)
{
    struct retry retry = {0};
    struct loading loading = {.retry = &retry, .records = records, .bytes_max = SIZE_MAX};
    bool ok;

    definition_copy(&job->active.plan.definition, &retry.from.definition);
    ok = ledger_retry_load(job->runtime.ledger, job->active.plan.number, loading_take_record,
                           &loading, err);
    records_sort(records, retry.from.range_count);
    *from = retry.from;
    free(retry.rows);
    return ok;
}

bool retry_find_span(struct job *job, const struct batch *from, size_t index, bool is_needed,
                     struct range_span *span_out, struct err *err)
{
    const struct range *range = &from->ranges[index];
    const struct patience patience = stage_patience(job);
    struct listed_offset start = {.topic = from->definition.inputs[range->input].topic,
                                  .partition = range->partition};
    const struct ledger_input *input =
        topics_inputs_find(&job->topics, start.topic, start.partition);

    *span_out = (struct range_span){.topic = start.topic, .partition = start.partition};
    if (input == NULL || !is_needed) {
        return true;
    }
    if (!list_offsets_get(job->runtime.admin[SIDE_INPUTS], OFFSET_LOG_START, &start, 1, &patience,
                          err)) {
        return false;
    }
    span_out->from = start.offset > range->from ? start.offset : range->from;
    span_out->until = input->next_offset > span_out->from ? input->next_offset : span_out->from;
    return true;
}

/* ---- the originals of records that were stored without their excluded fields ---- */

static bool record_is_withheld(const struct input_record *record)
{
    struct bytes own;

    return exclusion_withheld(record->headers, &own) != WITHHELD_NOTHING;
}

static struct bytes originals_copy(struct records *records, const void *at, size_t size)
{
    return records_copy(records, (struct bytes){.at = at, .size = at == NULL ? -1 : (int64_t)size});
}

/* A record with another time is another one: the log was cut, and written again. */
static bool originals_take(void *arg, size_t range, const rd_kafka_message_t *message,
                           struct err *err)
{
    struct loading *loading = arg;
    struct records *records = loading->records;
    const int64_t at = records_find(records, range, message->offset);
    struct input_record *record = at < 0 ? NULL : &records->items[at];

    (void)err;
    if (record != NULL && record_is_withheld(record) &&
        record->timestamp_ms == rd_kafka_message_timestamp(message, NULL)) {
        size_t size = 0;
        void *headers = record_headers_pack(message, &size);

        record->key = originals_copy(records, message->key, message->key_len);
        record->value = originals_copy(records, message->payload, message->len);
        record->headers = originals_copy(records, headers, size);
        free(headers);
    }
    return true;
}

static bool loading_read_originals(struct loading *loading, struct job *job, struct err *err)
{
    const struct batch *from = &loading->retry->from;
    const struct patience patience = stage_patience(job);
    struct range_span *spans = mem_array(from->range_count, sizeof(*spans));
    struct range_reader *reader = NULL;
    bool is_needed = false;
    bool ok = true;

    for (size_t i = 0; i < loading->records->count; i++) {
        is_needed |= record_is_withheld(&loading->records->items[i]);
    }
    for (size_t i = 0; ok && is_needed && i < from->range_count; i++) {
        const int64_t until = from->ranges[i].until;

        ok = retry_find_span(job, from, i, true, &spans[i], err);
        if (until < spans[i].until) {
            spans[i].until = until > spans[i].from ? until : spans[i].from;
        }
    }
    if (ok && is_needed) {
        ok = range_reader_new(job->runtime.config, CLIENT_INPUT, &reader, err) &&
             range_reader_read(reader, spans, from->range_count, originals_take, loading, &patience,
                               err);
    }
    range_reader_free(reader);
    free(spans);
    return ok || err_wrap(err, "reading the retried records from their topics");
}

/* True: the record's original is gone, and the stored one can't take its place. It has a fault. */
static bool record_lacks_original(struct records *records, size_t index)
{
    struct input_record *record = &records->items[index];
    const struct translated key = {.text = record->key};
    const struct translated value = {.text = record->value};
    struct bytes own;

    if (exclusion_withheld(record->headers, &own) != WITHHELD_RECORD) {
        record->headers = own;
        return false;
    }
    records_translate(
        records, index, key, value,
        "its topic no longer has it, and the job has stored only a part of the record, because of "
        "output.table.exclude or include. Produce the record again");
    return true;
}

/* ---- rows ---- */

/* With the same lines, the two tables would be equal. */
static bool table_takes_lines(const struct rows_table *table, struct rows *one)
{
    struct rows_table filled = *table;
    size_t sizes[2];
    void *packed[2];
    bool is_same;

    filled.lines = one->tables[0].lines;
    filled.count = one->tables[0].count;
    packed[0] = rows_pack(&(struct rows){.tables = &filled, .table_count = 1}, &sizes[0]);
    packed[1] = rows_pack(one, &sizes[1]);
    is_same = sizes[0] == sizes[1] && memcmp(packed[0], packed[1], sizes[0]) == 0;
    free(packed[0]);
    free(packed[1]);
    return is_same;
}

/* The rows keep their order: a parent stays before its children. */
static bool loading_take_row(void *arg, int64_t id, struct rows *one)
{
    struct loading *loading = arg;
    struct rows *rows = &loading->rows;
    struct rows_table *last = rows->table_count == 0 ? NULL : &rows->tables[rows->table_count - 1];

    one->tables[0].is_retry = one->tables[0].roles != NULL; /* newer rows are left alone */
    one->tables[0].spares_marked = one->tables[0].is_retry;
    if (last != NULL && table_takes_lines(last, one)) {
        buffer_put(&last->lines, one->tables[0].lines.at, one->tables[0].lines.size);
        last->count++;
    } else {
        rows->tables = mem_grow(rows->tables, rows->table_count + 1, sizeof(*rows->tables));
        rows->tables[rows->table_count++] = one->tables[0];
        one->table_count = 0;
    }
    retry_note(loading->retry, id);
    loading->is_full = loading->retry->count == loading->count_max ||
                       rows->table_count == RETRY_TABLES_MAX ||
                       rows_size(rows) >= loading->bytes_max;
    return !loading->is_full;
}

/* ---- a batch of them ---- */

bool stage_retry_open(struct job *job, struct err *err)
{
    bool has_unsent = false;

    if (!ledger_retry_has(job->runtime.ledger, LEDGER_RETRY_WANTED, &job->retries, err) ||
        !ledger_unsent_is_due(job->runtime.ledger, &has_unsent, err)) {
        return false;
    }
    if (job->retries && job->topics.keeper->shares_inputs) {
        log_warning(
            "records in this ledger wait for a retry, but a process with group.share = true "
            "doesn't retry them. They stay in the ledger until the job runs without group.share");
        job->retries = false;
    }
    job->retries |= has_unsent && !job->topics.keeper->shares_inputs;
    return true;
}

bool stage_retry_load_rows(struct job *job, bool (*take)(void *arg, int64_t id, struct rows *one),
                           void *arg, struct err *err)
{
    return ledger_refused_load(job->runtime.ledger, take, arg, err);
}

bool stage_retry_load_records(struct job *job,
                              bool (*take)(void *arg, int64_t id,
                                           const struct ledger_record *record),
                              void *arg, struct err *err)
{
    return ledger_retry_load(job->runtime.ledger, LEDGER_RETRY_WANTED, take, arg, err);
}

void retry_cut(struct retry *retry, struct records *records, size_t count)
{
    const struct input_record *last = &records->items[count - 1];

    records->count = count;
    retry->count = count;
    retry->from.range_count = last->range + 1;
    retry->from.ranges[last->range].until = last->offset + 1;
}

static bool loading_translate(struct loading *loading, struct job *job, struct err *err)
{
    const struct batch *from = &loading->retry->from;
    struct records *records = loading->records;
    struct patience patience = stage_patience(job);
    const struct batch_loader loader = {
        .records = records,
        .bytes_max = loading->bytes_max,
        .serde = job->serde,
    };

    for (size_t i = 0; i < records->count; i++) {
        const struct range *range = &from->ranges[records->items[i].range];

        if (!record_lacks_original(records, i) &&
            !serde_read(job->serde, records, i, from->definition.inputs[range->input].topic,
                        &patience, err)) {
            return false;
        }
        if (batch_load_is_overfull(&loader)) {
            retry_cut(loading->retry, records, i + 1);
            loading->is_full = true;
        }
    }
    return true;
}

static bool loading_run(struct loading *loading, struct job *job, const struct retry_source *source,
                        struct err *err)
{
    if (source->load_rows != NULL && !source->load_rows(job, loading_take_row, loading, err)) {
        return false;
    }
    loading->retry->has_rows = loading->retry->count > 0;
    if (loading->retry->has_rows) {
        return true; /* rows have a batch of their own */
    }
    return source->load_records(job, loading_take_record, loading, err) &&
           loading_read_originals(loading, job, err) && loading_translate(loading, job, err);
}

static bool retry_plan(struct job *job, const struct retry_source *source, struct err *err)
{
    const struct rate_split split =
        plan_split(&job->planner, &job->planner.estimate, clock_now_ms(&job->runtime.clock));
    struct retry *retry = mem_zero(sizeof(*retry));
    struct records records = {0};
    struct loading loading = {.retry = retry,
                              .records = &records,
                              .bytes_max = (size_t)job->runtime.config->batch_max_bytes,
                              .count_max = (size_t)split.records_max};

    definition_copy(&job->topics.definition, &retry->from.definition);
    if (retry->from.definition.on_bad_record == ON_BAD_RECORD_STOP) {
        retry->from.definition.on_bad_record = ON_BAD_RECORD_SET_ASIDE;
    }
    if (!loading_run(&loading, job, source, err)) {
        rows_deinit(&loading.rows);
        records_deinit(&records);
        retry_free(retry);
        return false;
    }
    if (retry->count == 0) {
        if (retry->strange > 0) {
            log_warning("%zu records can't be retried yet: they wait for their topics, which are "
                        "paused or not in input.topics",
                        retry->strange);
        }
        job->retries = false;
        job->retry_inputs =
            retry->strange > 0 ? definition_hash_inputs(&retry->from.definition) : 0;
        retry_free(retry);
        return true;
    }
    staging_plan(job,
                 &(struct batch){.limited_by = loading.is_full ? LIMITED_MEMORY : LIMITED_NONE});
    retry->from.planned_wall_ms = job->active.plan.planned_wall_ms;
    records_sort(&records, retry->from.range_count);
    job->active.records = records;
    job->active.outbox.rows = loading.rows;
    later_events_init(&retry->later, &job->active.records);
    job->staging->retry = retry;
    job->staging->run.later = &retry->later;
    return true;
}

bool stage_plan_retry(struct job *job, const struct retry_source *source, struct err *err)
{
    char *unsent = NULL;
    bool ok = source->load_unsent == NULL || source->load_unsent(job, &unsent, err);

    if (ok) {
        ok = unsent != NULL ? stage_plan_unsent(job, unsent, err) : retry_plan(job, source, err);
    }
    free(unsent);
    return ok;
}

const int64_t *stage_retried(const struct job *job, size_t *count_out)
{
    const struct retry *retry = job->staging->retry;

    *count_out = retry == NULL ? 0 : retry->count;
    return retry == NULL ? NULL : retry->rows;
}

bool retry_store(const struct staging *staging, struct err *err)
{
    const struct job *job = staging->job;
    const struct retry *retry = staging->retry;
    int64_t batch = job->active.plan.number;

    if (retry->is_unsent) {
        return runtime_event(&job->runtime, EVENT_OPERATOR, batch, err,
                             "%zu dead letters that a lost ledger may not have sent are sent again",
                             job->active.outbox.count);
    }
    if (!ledger_retry_done(job->runtime.ledger, batch, retry->rows, retry->count, err)) {
        return false;
    }
    if (retry->has_rows) {
        return runtime_event(&job->runtime, EVENT_OPERATOR, batch, err,
                             "%zu rows that were refused go to the database again", retry->count);
    }
    return runtime_event(&job->runtime, EVENT_OPERATOR, batch, err,
                         "%zu records that were set aside went through the SQL again, and %zu were "
                         "set aside again",
                         retry->count, staging->run.aside_count);
}

void retry_tell(const struct retry *retry)
{
    const size_t count = retry == NULL ? 0 : later_events_count_outdated(&retry->later);

    if (count > 0) {
        log_notice("%zu retried change events are left out: later events have replaced or deleted "
                   "their rows",
                   count);
    }
}

/* ---- the events after the retried ones ---- */

enum { LATER_BYTES_MAX = 1 << 20 }; /* are in memory at once */

struct later_reading {
    struct staging *staging;
    struct patience patience;
    struct records records;
};

static bool later_flush(struct later_reading *reading, struct err *err)
{
    const struct staging *staging = reading->staging;
    struct batch_run run = {.batch = staging->run.batch,
                            .records = &reading->records,
                            .partitions = staging->partitions,
                            .later = staging->run.later};
    bool ok = output_table_note_later(staging->job->pipeline->table, &run, err);

    records_deinit(&reading->records);
    reading->records = (struct records){0};
    return ok;
}

static bool later_take(void *arg, size_t range, const rd_kafka_message_t *message, struct err *err)
{
    struct later_reading *reading = arg;
    const struct batch_loader loader = {.records = &reading->records,
                                        .serde = reading->staging->job->serde,
                                        .patience = &reading->patience};

    return batch_load_message(&loader, range, message, err) &&
           (records_size(&reading->records) < LATER_BYTES_MAX || later_flush(reading, err));
}

/* What follows the job's own offsets is written after the retry. */
bool retry_read_later(struct staging *staging, struct err *err)
{
    struct retry *retry = staging->retry;
    struct later_reading reading = {.staging = staging, .patience = stage_patience(staging->job)};
    struct range_reader *reader = NULL;
    struct range_span *spans;
    bool ok = true;

    spans = mem_array(retry->from.range_count, sizeof(*spans));
    for (uint32_t i = 0; ok && i < retry->from.range_count; i++) {
        ok = retry_find_span(staging->job, &retry->from, i,
                             later_events_need_range(&retry->later, i), &spans[i], err);
    }
    ok = ok && range_reader_new(staging->job->runtime.config, CLIENT_INPUT, &reader, err) &&
         range_reader_read(reader, spans, retry->from.range_count, later_take, &reading,
                           &reading.patience, err) &&
         later_flush(&reading, err);
    retry->later.is_due = !ok;
    range_reader_free(reader);
    records_deinit(&reading.records);
    free(spans);
    return ok || err_wrap(err, "looking for the events after the retried ones");
}
