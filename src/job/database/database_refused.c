/* What the ledger keeps of a refused row decides how it is retried:
 *
 *     output.table ─► its record, of which a retry makes a new row for the table as it is then
 *                      └ the input has lost the record since the batch was staged ─► the row
 *     the user's SQL ─► the row, since the SQL has had its other effects */
#include "job/database/database_refused.h"

#include "base/advice.h"
#include "base/log.h"
#include "base/mem.h"
#include "job/core/job_internal.h"
#include "job/core/topics_outputs.h"
#include "job/stage/pipeline.h"
#include "ledger/ledger_database.h"
#include "ledger/ledger_edit.h"
#include "table/target/target_begin.h"

#include <inttypes.h>
#include <stdlib.h>

/* Bytes of a row, and of PostgreSQL's error, in a message. The command at its end must fit, too. */
enum { ROW_SHOWN = 200, REASON_SHOWN = 300 };

void database_refused_init(struct database_refused *refused, struct job *job)
{
    *refused = (struct database_refused){.job = job};
}

void database_refused_in_member(struct database_refused *refused, struct ledger_row_origin *earlier,
                                size_t earlier_count)
{
    refused->is_member = refused->knows_batch = true;
    refused->is_retry = stage_last_run(refused->job)->is_retry;
    refused->earlier = earlier;
    refused->earlier_count = earlier_count;
}

static void refused_row_deinit(struct ledger_refused_row *row)
{
    ledger_row_origin_deinit(&row->origin);
    free(row->value);
    free(row->reason);
}

void database_refused_reset(struct database_refused *refused)
{
    for (size_t i = 0; i < refused->count; i++) {
        refused_row_deinit(&refused->rows[i]);
    }
    refused->count = refused->first = 0;
}

void database_refused_deinit(struct database_refused *refused)
{
    database_refused_reset(refused);
    free(refused->rows);
    if (!refused->is_member) {
        for (size_t i = 0; i < refused->earlier_count; i++) {
            ledger_row_origin_deinit(&refused->earlier[i]);
        }
        free(refused->earlier);
    }
}

/* ---- a row is refused ---- */

/* The ledger tells whether the batch is a retry, also after a restart. No retry has ranges. */
static bool refused_load_batch(struct database_refused *refused, struct err *err)
{
    struct ledger *ledger = refused->job->runtime.ledger;
    const struct batch *plan = &refused->job->active.plan;

    if (refused->knows_batch || plan->range_count > 0) {
        return true;
    }
    refused->knows_batch = true;
    return ledger_retry_has(ledger, plan->number, &refused->is_retry, err) &&
           ledger_refused_origins(ledger, plan->number, &refused->earlier, &refused->earlier_count,
                                  err);
}

/* The line of a retried row names its input by an earlier definition, so the ledger is asked. The
 * error topic that the row had may be none of the job's any more: then it gets the first one. */
static struct ledger_row_origin refused_earlier_origin(const struct definition *definition,
                                                       const struct ledger_row_origin *earlier)
{
    size_t input = definition->input_count - 1;

    while (input > 0 && strcmp(definition->inputs[input].error_topic, earlier->error_topic) != 0) {
        input--;
    }
    return (struct ledger_row_origin){
        .topic = mem_text(earlier->topic),
        .partition = earlier->partition,
        .offset = earlier->offset,
        .error_topic = mem_text(definition_error_topic(definition, input)),
        .input = earlier->input,
    };
}

/* Only where a table follows a topic is it certain which record a row was made of. */
static struct ledger_row_origin refused_line_origin(const struct definition *definition,
                                                    const struct rows_table *table,
                                                    struct bytes line)
{
    const struct rows_origin origin = rows_origin(line);
    uint32_t index = origin.input < definition->input_count ? origin.input : 0;
    const struct definition_input *input = &definition->inputs[index];

    return (struct ledger_row_origin){
        .topic = rows_have_op_column(table) ? mem_text(input->topic) : NULL,
        .partition = origin.partition,
        .offset = origin.offset,
        .error_topic = mem_text(definition_error_topic(definition, index)),
        .input = index,
    };
}

static char *refused_json(const struct rows_table *table, struct bytes line,
                          const struct ledger_row_origin *origin)
{
    char *name = origin->topic == NULL ? NULL
                                       : mem_print("%s[%" PRId32 "]:%" PRId64, origin->topic,
                                                   origin->partition, origin->offset);
    char *json = rows_json(table, line, name);

    free(name);
    return mem_grow(json, strlen(json) + 1, 1); /* all rows of a batch may be refused */
}

/* The row is all that its record has led to, so the record can be kept or skipped instead. */
static bool refused_is_record(const struct database_refused *refused,
                              const struct ledger_refused_row *row)
{
    return refused->job->runtime.config->output_table != NULL && row->origin.topic != NULL &&
           refused->earlier_count == 0;
}

static struct ledger_record refused_record(const struct ledger_refused_row *row)
{
    return (struct ledger_record){.topic = row->origin.topic,
                                  .partition = row->origin.partition,
                                  .offset = row->origin.offset};
}

struct ledger_record database_refused_origin(const struct database_refused *refused,
                                             const struct ledger_refused_row *row)
{
    const struct batch *batch = stage_last_run(refused->job)->batch;
    struct ledger_record origin = {.topic = batch->definition.inputs[row->origin.input].topic,
                                   .partition = row->origin.partition,
                                   .offset = row->origin.offset};
    int64_t r = batch_find_range(batch, origin.topic, origin.partition);

    if (batch->range_count == 0) {
        return origin; /* a row that is retried as a row keeps its origin */
    }
    if (r >= 0 && origin.offset >= batch->ranges[r].from &&
        origin.offset < batch->ranges[r].until) {
        return origin;
    }
    return (struct ledger_record){.topic = batch->definition.inputs[batch->ranges[0].input].topic,
                                  .partition = batch->ranges[0].partition,
                                  .offset = batch->ranges[0].from};
}

/* A member's rows have no lasting position, so a person skips a row by its origin. But SQL that
 * sorts or groups gives the row another origin once more records have come. So each skipped record
 * of the batch stands for one refused row, unless that record was set aside itself. */
static bool refused_member_may_go(const struct database_refused *refused,
                                  const struct ledger_refused_row *row, bool *may_out,
                                  struct err *err)
{
    const struct batch_run *run = stage_last_run(refused->job);
    const struct ledger_record origin = database_refused_origin(refused, row);
    struct ledger *ledger = refused->job->runtime.ledger;
    int64_t unused = 0;
    bool ok = ledger_is_skipped(ledger, &origin, may_out, err);

    if (!ok || *may_out || refused_is_record(refused, row)) {
        return ok;
    }
    for (size_t i = 0; ok && i < run->batch->range_count; i++) {
        const struct range *range = &run->batch->ranges[i];
        int64_t skips = 0;

        ok = ledger_skips_count(ledger, run->batch->definition.inputs[range->input].topic, range,
                                &skips, err);
        unused += skips;
    }
    for (size_t i = 0; ok && unused > 0 && i < run->aside_count; i++) {
        const struct ledger_record record =
            stage_kept_record(refused->job, run->batch, run->records, run->asides[i].record);
        bool is_skipped = false;

        ok = ledger_is_skipped(ledger, &record, &is_skipped, err);
        unused -= is_skipped;
    }
    *may_out = (int64_t)refused->count <= unused;
    return ok;
}

/* May the row be set aside? The settings allow that, or oncesink-recover skip does. */
static bool refused_may_go(const struct database_refused *refused,
                           const struct ledger_refused_row *row, bool *may_out, struct err *err)
{
    const struct active_batch *active = &refused->job->active;
    struct ledger *ledger = refused->job->runtime.ledger;
    const struct ledger_record record = refused_record(row);

    if (active->plan.definition.on_bad_record != ON_BAD_RECORD_STOP || refused->is_retry) {
        *may_out = true;
        return true;
    }
    if (refused->is_member) {
        return refused_member_may_go(refused, row, may_out, err);
    }
    if (!ledger_refused_is_skipped(ledger, (int64_t)row->position, may_out, err)) {
        return false;
    }
    if (*may_out || !refused_is_record(refused, row)) {
        return true;
    }
    /* The row wasn't skipped by its position, but its record may have been. */
    return ledger_is_skipped(ledger, &record, may_out, err);
}

/* The end of the message; the caller frees it. */
static char *refused_advice(const struct database_refused *refused,
                            const struct ledger_refused_row *row)
{
    static const char FORMAT[] = ", or set %s, then start again; or set this one aside: %s";
    const struct job *job = refused->job;
    const char *policy =
        pipeline_advise_policy(pipeline_can_keep(job->runtime.config, job->pipeline));
    struct targets *targets = output_table_targets(job->pipeline->table);
    const char *replica = targets != NULL && row->origin.topic != NULL &&
                                  strstr(row->reason, "violates foreign key constraint") != NULL
                              ? targets_advise_replica(targets, row->origin.topic)
                              : NULL;

    /* The row is right, and must not be set aside. */
    if (replica != NULL) {
        return mem_print(" if only the copy has that foreign key. The source has checked its own "
                         "foreign key, but a child's event may come before its parent's. So %s",
                         replica);
    }
    if (job->active.complete) {
        return mem_text(", then start again");
    }
    if (refused->is_member || refused_is_record(refused, row)) {
        const struct ledger_record origin =
            refused->is_member ? database_refused_origin(refused, row) : refused_record(row);

        return mem_print(FORMAT, policy,
                         advice_command("skip --record %s[%d]:%" PRId64 " --reason refused",
                                        origin.topic, (int)origin.partition, origin.offset)
                             .text);
    }

    return mem_print(FORMAT, policy,
                     advice_command("skip --row %" PRId64 ":%zu --reason refused",
                                    job->active.plan.number, row->position)
                         .text);
}

/* If Kafka has committed the batch's last transaction, no dead letter can be added, and the job
 * must stop. That happens only when the database had the batch, and was restored since. */
static bool refused_check(const struct database_refused *refused,
                          const struct ledger_refused_row *row, struct err *err)
{
    const struct active_batch *active = &refused->job->active;
    const char *dots = strlen(row->value) > ROW_SHOWN ? "…" : "";
    bool may_go = false;
    char *advice;
    char *shown;

    if (!active->complete && !refused_may_go(refused, row, &may_go, err)) {
        return false;
    }
    if (may_go) {
        return true;
    }
    advice = refused_advice(refused, row);
    /* An event must have no value. But only its values identify a row of SQL. */
    shown = refused->job->runtime.config->output_table != NULL && row->origin.topic != NULL
                ? mem_print("it is from '%s'[%d] offset %" PRId64, row->origin.topic,
                            (int)row->origin.partition, row->origin.offset)
                : mem_print("%.*s%s", err_fit(row->value, ROW_SHOWN), row->value, dots);
    err_set(err, ERR_DECISION, 0,
            "a row of batch %" PRId64 " is refused by %.*s%s: %s. Change the table%s",
            active->plan.number, err_fit(row->reason, REASON_SHOWN), row->reason,
            strlen(row->reason) > REASON_SHOWN ? "…" : "", shown, advice);
    free(shown);
    free(advice);
    return row->origin.topic != NULL && err_about(err, row->origin.topic);
}

/* Names the statements that would let the table take more. */
static void refused_warn_of_columns(const struct database_refused *refused)
{
    const struct targets *targets = output_table_targets(refused->job->pipeline->table);

    for (size_t i = 0; targets != NULL && i < targets->count; i++) {
        struct target *target = targets->items[i];

        if (target->alter.count > 0 && strcmp(target->name, refused->table->name) == 0) {
            alter_warn(&target->alter, target->def, true);
        }
    }
}

bool database_refused_add(void *arg, size_t row, struct bytes line, struct err *err)
{
    struct database_refused *refused = arg;
    const struct definition *definition = &refused->job->active.plan.definition;
    struct ledger_refused_row *added;

    refused->rows = mem_grow(refused->rows, refused->count + 1, sizeof(*refused->rows));
    added = &refused->rows[refused->count++];
    *added = (struct ledger_refused_row){.position = refused->first + row,
                                         .reason = mem_text(err->text),
                                         .table = refused->table,
                                         .line = line};
    if (!refused_load_batch(refused, err)) {
        return false;
    }
    added->origin = added->position < refused->earlier_count
                        ? refused_earlier_origin(definition, &refused->earlier[added->position])
                        : refused_line_origin(definition, refused->table, line);
    added->value = refused_json(refused->table, line, &added->origin);
    refused_warn_of_columns(refused);
    return refused_check(refused, added, err);
}

bool database_refused_add_table(struct database_refused *refused, const bool *left_out,
                                struct err *err)
{
    struct bytes *lines;
    bool ok = true;

    if (!refused_load_batch(refused, err) || refused->earlier_count == 0) {
        return false;
    }
    lines = rows_lines(refused->table);
    for (size_t row = 0; ok && row < refused->table->count; row++) {
        ok = left_out[row] || database_refused_add(refused, row, lines[row], err);
    }
    free(lines);
    return ok;
}

/* ---- a record with several rows ---- */

struct gone_record {
    struct rows_origin origin;
    bool has_row;
};

static int origin_compare(const void *a, const void *b)
{
    static_assert(sizeof(struct rows_origin) == 2 * sizeof(int64_t), "it has no padding");
    return memcmp(a, b, sizeof(struct rows_origin));
}

/* The origin of each of the batch's rows. The caller frees them. */
static struct rows_origin *rows_list_origins(const struct rows *rows)
{
    struct rows_origin *origins = mem_array(rows_count(rows), sizeof(*origins));

    for (size_t t = 0, at = 0; t < rows->table_count; t++) {
        struct bytes *lines = rows_lines(&rows->tables[t]);

        for (size_t i = 0; i < rows->tables[t].count; i++) {
            origins[at++] = rows_origin(lines[i]);
        }
        free(lines);
    }
    return origins;
}

bool database_refused_spread(struct database_refused *refused, bool *left_out, bool *has_more_out,
                             struct err *err)
{
    const struct rows *rows = &refused->job->active.outbox.rows;
    const size_t count = rows_count(rows);
    struct rows_origin *origins;
    struct gone_record *gone;
    size_t gone_count = 0;
    size_t kept = 0;

    *has_more_out = false;
    if (refused->job->runtime.config->table.route == NULL ||
        (refused->count == 0 && memchr(left_out, 1, count) == NULL)) {
        return true;
    }
    if (!refused_load_batch(refused, err)) {
        return false;
    }
    if (refused->earlier_count > 0) {
        return true; /* these rows are retried without their records */
    }
    origins = rows_list_origins(rows);
    for (size_t i = 0; i < refused->count; i++) {
        left_out[refused->rows[i].position] = true;
    }
    gone = mem_array(count, sizeof(*gone));
    for (size_t at = 0; at < count; at++) {
        gone[gone_count].origin = origins[at];
        gone_count += left_out[at];
    }
    qsort(gone, gone_count, sizeof(*gone), origin_compare);
    for (size_t at = 0; at < count; at++) {
        if (!left_out[at] &&
            bsearch(&origins[at], gone, gone_count, sizeof(*gone), origin_compare)) {
            left_out[at] = *has_more_out = true;
        }
    }
    for (size_t i = 0; i < refused->count; i++) { /* each record keeps its first refused row */
        struct gone_record *record = bsearch(&origins[refused->rows[i].position], gone, gone_count,
                                             sizeof(*gone), origin_compare);

        assert(record != NULL);
        if (record->has_row) {
            refused_row_deinit(&refused->rows[i]);
        } else {
            refused->rows[kept++] = refused->rows[i];
        }
        record->has_row = true;
    }
    refused->count = kept;
    free(gone);
    free(origins);
    return true;
}

/* ---- their records ---- */

/* Index of the range that the row's record was read from; −1 = no record is kept for it. */
static int64_t refused_range(const struct database_refused *refused,
                             const struct ledger_refused_row *row, const struct batch *batch)
{
    if (!refused_is_record(refused, row)) {
        return -1;
    }
    return batch_find_range(batch, row->origin.topic, row->origin.partition);
}

/* The rows borrow their records' bytes. */
void database_refused_attach_records(struct database_refused *refused, const struct batch *batch,
                                     struct records *records)
{
    for (size_t i = 0; i < refused->count; i++) {
        struct ledger_refused_row *row = &refused->rows[i];
        int64_t range = refused_range(refused, row, batch);
        int64_t at = range < 0 ? -1 : records_find(records, (size_t)range, row->origin.offset);

        if (at >= 0) {
            row->record = stage_kept_record(refused->job, batch, records, (size_t)at);
        }
    }
}

/* Reads the records from Kafka again, in each range from the first refused one on. */
static bool refused_read_again(const struct database_refused *refused, struct records *records,
                               struct err *err)
{
    const struct batch *batch = &refused->job->active.plan;
    int64_t *from = mem_array(batch->range_count, sizeof(*from));
    bool needs_any = false;
    bool ok;

    for (size_t i = 0; i < batch->range_count; i++) {
        from[i] = batch->ranges[i].until;
    }
    for (size_t i = 0; i < refused->count; i++) {
        int64_t range = refused_range(refused, &refused->rows[i], batch);

        if (range >= 0 && refused->rows[i].origin.offset < from[range]) {
            from[range] = refused->rows[i].origin.offset;
            needs_any = true;
        }
    }
    ok = !needs_any || stage_read_again(refused->job, from, records, err);
    free(from);
    return ok;
}

/* Records that aren't in memory any more are loaded into `reloaded`. `retried` gets the ranges of a
 * retry, whose plan has none. Both are zero at first. */
static bool refused_find_records(struct database_refused *refused, struct batch *retried,
                                 struct records *reloaded, struct err *err)
{
    struct active_batch *active = &refused->job->active;

    if (!refused->is_retry && active->records.count > 0) {
        database_refused_attach_records(refused, &active->plan, &active->records);
        return true;
    }
    if (refused->is_retry ? !stage_reload_retried(refused->job, retried, reloaded, err)
                          : !refused_read_again(refused, reloaded, err)) {
        return false;
    }
    database_refused_attach_records(refused, refused->is_retry ? retried : &active->plan, reloaded);
    return true;
}

/* ---- storing them in the ledger ---- */

/* Chooses each row's partition of the dead-letter topic. If the batch hasn't sent to that partition
 * so far, the ledger gets its place. */
static bool refused_choose_partitions(struct database_refused *refused, struct err *err)
{
    struct job *job = refused->job;

    for (size_t i = 0; i < refused->count; i++) {
        struct ledger_refused_row *row = &refused->rows[i];
        size_t output;

        if (!aside_reach(&job->delivery, row->origin.error_topic, row->origin.partition, &output,
                         err)) {
            return false;
        }
        row->error_partition = job->topics.outputs.items[output].partition;
    }
    return true;
}

struct storing {
    const struct database_refused *refused;
    int64_t wall_ms;
    char stamp[STAMP_SIZE];
};

/* A backup of the ledger from before this transaction lacks the refused rows. With the batch's old
 * stamp, that backup would take the committed batch for its own, and never send their dead
 * letters. */
static bool refused_put(void *arg, struct err *err)
{
    struct storing *storing = arg;
    const struct database_refused *refused = storing->refused;
    const struct job *job = refused->job;

    return ledger_database_restamp(job->runtime.ledger, storing->stamp, err) &&
           ledger_refused_put(job->runtime.ledger, &job->active.plan, refused->rows, refused->count,
                              storing->wall_ms, err);
}

bool database_refused_store(struct database_refused *refused, struct err *err)
{
    struct job *job = refused->job;
    struct outbox *outbox = &job->active.outbox;
    struct storing storing = {.refused = refused, .wall_ms = clock_wall_ms(&job->runtime.clock)};
    struct records reloaded = {0};
    struct batch retried = {0};
    bool sends = refused->count > 0 && refused->rows[0].origin.error_topic[0] != '\0';
    bool are_found;
    bool ok;

    if (refused->count == 0) {
        return true;
    }
    ok = refused_find_records(refused, &retried, &reloaded, err) &&
         (!sends || refused_choose_partitions(refused, err)) &&
         runtime_transaction(&job->runtime, refused_put, &storing, err);
    records_deinit(&reloaded);
    batch_deinit(&retried);
    if (!ok) {
        return false;
    }
    memcpy(outbox->rows.stamp, storing.stamp, STAMP_SIZE);
    for (size_t i = 0; sends && i < refused->count; i++) {
        ledger_refused_error_record(&refused->rows[i], storing.wall_ms, outbox);
        free(refused->rows[i].value); /* the next copy can take its memory */
        refused->rows[i].value = NULL;
    }
    are_found = outbox_find_outputs(outbox, &job->topics.outputs);
    assert(are_found);
    database_refused_report(refused);
    return true;
}

void database_refused_report(const struct database_refused *refused)
{
    struct batch *plan = &refused->job->active.plan;

    if (refused->count == 0) {
        return;
    }
    plan->sql.set_aside += (int64_t)refused->count;
    log_warning("batch %" PRId64 ": %zu rows are refused, and set aside; the job continues without "
                "these rows. The first refusal was: %s. The %s lists the refused "
                "rows. Fix the cause, and then retry the rows: %s",
                plan->number, refused->count, refused->rows[0].reason,
                refused->is_member ? "table oncesink_set_aside" : "ledger's view set_aside_records",
                advice_command("retry").text);
}
