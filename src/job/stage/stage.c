/* Stages a batch: runs the pipeline (the user's SQL, or output.table), and stores its results.
 *
 *     planned (in memory) → input read → one ledger transaction: the pipeline, its tables, the
 *     plan, the records set aside, the outbox, the inputs' next offsets → staged
 *          ├ a row names a topic that isn't known: rolled back, the brokers are asked, again
 *          ├ a row needs a schema that isn't known: the same with the schema registry
 *          ├ output.table needs a new table or column: rolled back, the DDL is run, again
 *          ├ a table's key changes: rolled back, the batch ends before that event, again
 *          ├ ledger.topic can't take so many pages: rolled back, the batch ends earlier, again
 *          ├ the run needs too much memory or time: the same (stage_shrink.c)
 *          ├ a statement fails: rolled back, the records that cause it are looked for; they are set
 *          │ aside and the pipeline runs again, or the job stops (on.bad.record)
 *          └ somebody asks the job to stop while the pipeline runs: rolled back
 *
 * So the pipeline has run exactly once when the transaction is committed, and never runs again for
 * that batch. What can go wrong besides: the input is lost, the ledger can't be written.
 *
 * A member of a shared job stores nothing in that transaction (G10, the batch in memory). Its batch
 * counts only when Kafka or the database commits it, and the ledger hears of it afterwards.
 *
 * With a backlog the next batch is begun while one is delivered (stage_next.c). */
#include "job/stage/stage_internal.h"

#include "base/advice.h"
#include "base/clock.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/strlist.h"
#include "base/wait.h"
#include "job/core/keeper.h"
#include "job/stage/bad_records.h"
#include "job/stage/pipeline.h"
#include "job/stage/table_check.h"
#include "ledger/ledger_cache.h"
#include "ledger/ledger_database.h"
#include "ledger/ledger_state.h"

#include <stdlib.h>
#include <string.h>

/* Until the batch is staged nothing of it is kept, so a stop needn't wait for the pipeline, or for
 * a schema. */
static bool is_stopped(void *arg)
{
    struct loop *loop = arg;

    loop_alive(loop);
    return stop_requested(&loop->stop);
}

struct patience stage_patience(struct job *job)
{
    return (struct patience){.timeout_ms = -1, .stopped = is_stopped, .arg = &job->runtime.loop};
}

bool stage_open(struct job *job, struct err *err)
{
    struct runtime *runtime = &job->runtime;
    struct patience patience = stage_patience(job);
    bool ran_idle = false;

    if (!config_kind(runtime->config)->stages_batches) {
        return true;
    }
    if (!pipeline_open(runtime->config, runtime->ledger, clock_wall_ms(&runtime->clock),
                       &job->pipeline, err) ||
        !serde_open(runtime->config, runtime->ledger, runtime, &patience, &job->serde, err) ||
        !ledger_grow_cache(runtime->ledger, stage_cache_bytes(job), err) ||
        !ledger_ran_idle(runtime->ledger, &ran_idle, err)) {
        return false;
    }
    if (runtime->config->output_table == NULL) { /* with rows, the peak is too near to its limit */
        mem_keep_longer();
    }
    stage_size_first(job);
    job->planner.quiet_ms = ran_idle ? -1 : runtime->clock_began_ms;
    return stage_retry_open(job, err);
}

/* ---- the transaction ---- */

struct ledger_record stage_kept_record(const struct job *job, const struct batch *batch,
                                       struct records *records, size_t index)
{
    const struct range *range = &batch->ranges[records->items[index].range];
    struct input_record kept;

    (void)pipeline_keep_record(job->pipeline, batch, records, index, &kept);
    return (struct ledger_record){
        .topic = batch->definition.inputs[range->input].topic,
        .partition = range->partition,
        .offset = kept.offset,
        .timestamp_ms = kept.timestamp_ms,
        .key = kept.key.at,
        .key_size = kept.key.size,
        .value = kept.value.at,
        .value_size = kept.value.size,
        .headers = kept.headers.at,
        .headers_size = kept.headers.size,
    };
}

static bool store_set_aside(const struct staging *staging, struct err *err)
{
    const struct job *job = staging->job;
    const struct batch_run *run = &staging->run;
    int64_t wall_ms = clock_wall_ms(&job->runtime.clock);
    bool ok = true;

    for (size_t i = 0; ok && i < run->aside_count; i++) {
        const struct input_record *input = &run->records->items[run->asides[i].record];
        const struct ledger_record record =
            stage_kept_record(job, run->batch, run->records, run->asides[i].record);
        const char *topic =
            definition_error_topic(&run->batch->definition, run->batch->ranges[input->range].input);
        int32_t partition = 0;

        if (topic[0] != '\0') { /* the dead letters come last */
            partition = run->outbox->items[run->outbox->count - run->aside_count + i].partition;
        }
        ok = ledger_set_aside(job->runtime.ledger, job->active.plan.number, &record,
                              run->asides[i].reason, topic, partition, wall_ms, err);
    }
    return ok;
}

/* The outbox usually refers to the input for bytes that are unchanged. It keeps its own copy where
 * the input may lose them: in a compacted topic, and for records that are retried. */
static void pack_outbox(struct staging *staging)
{
    const struct definition *definition = &staging->job->active.plan.definition;
    const struct topic_sides *metadata = &staging->job->topics.metadata;
    bool *compacted = mem_array(definition->input_count, sizeof(*compacted));

    for (size_t i = 0; i < definition->input_count; i++) {
        const struct topic_info *info =
            topic_sides_find(metadata, SIDE_INPUTS, definition->inputs[i].topic);

        compacted[i] =
            staging->retry != NULL || info == NULL || !info->configured || info->compacted;
    }
    free(staging->packed);
    staging->packed = outbox_pack(&staging->job->active.outbox, staging->run.batch, compacted,
                                  &staging->packed_size);
    free(compacted);
}

/* Where the inputs go on. */
static void list_inputs(struct staging *staging)
{
    const struct batch *batch = &staging->job->active.plan;

    free(staging->inputs);
    staging->inputs = mem_array(batch->range_count, sizeof(*staging->inputs));
    for (size_t i = 0; i < batch->range_count; i++) {
        const struct definition_input *input = &batch->definition.inputs[batch->ranges[i].input];

        staging->inputs[i] = (struct ledger_input){
            .topic = input->topic,
            .partition = batch->ranges[i].partition,
            .next_offset = batch->ranges[i].until,
            .leader_epoch = staging->epochs[i],
        };
        memcpy(staging->inputs[i].topic_id, input->topic_id, TOPIC_ID_SIZE);
    }
}

static struct ledger_staging staging_row(struct staging *staging)
{
    const struct job *job = staging->job;
    const struct batch *batch = &job->active.plan;

    list_inputs(staging);
    return (struct ledger_staging){
        .batch = batch->number,
        .sql_ms = batch->sql.run_ms,
        .rows_changed = batch->sql.rows_changed,
        .outputs = (int64_t)job->active.outbox.count,
        .outbox = staging->packed,
        .outbox_size = staging->packed_size,
        .rows = job->database != NULL ? &job->active.outbox.rows : NULL,
        .inputs = staging->inputs,
        .input_records = staging->input_records,
        .input_count = batch->range_count,
    };
}

/* What a batch leaves, beside the user's tables. */
static bool staging_store(struct staging *staging, struct err *err)
{
    struct job *job = staging->job;
    struct batch *batch = &job->active.plan;
    const struct ledger_staging row = staging_row(staging);

    if (row.rows != NULL &&
        !ledger_database_put_rows(job->runtime.ledger, &job->active.outbox.rows, err)) {
        return false;
    }
    if (!plan_store(&job->planner, batch, err) || !store_set_aside(staging, err) ||
        !ledger_stage(job->runtime.ledger, &row, err)) {
        return false;
    }
    if (staging->retry != NULL && !retry_store(staging, err)) {
        return false;
    }
    return failpoint("stage-before-commit", err);
}

int32_t *stage_count_partitions(const struct job *job, const struct definition *definition)
{
    int32_t *partitions = mem_array(definition->input_count, sizeof(*partitions));

    for (size_t i = 0; i < definition->input_count; i++) {
        const struct topic_info *info =
            topic_sides_find(&job->topics.metadata, SIDE_INPUTS, definition->inputs[i].topic);

        partitions[i] = info == NULL ? 0 : info->partitions;
    }
    return partitions;
}

/* Runs the pipeline over the records, and finds the outputs. */
static bool staging_run(struct staging *staging, struct err *err)
{
    struct job *job = staging->job;
    struct active_batch *active = &job->active;
    struct batch_sql *sql = &active->plan.sql;
    int64_t began_ms = clock_monotonic_ms();

    staging->run.batch = staging->retry == NULL ? &active->plan : &staging->retry->from;
    staging->run.records = &active->records;
    staging->run.outbox = &active->outbox;
    staging->run.limit = active->records.count;
    stage_limit_run(job, &staging->run);
    staging->run.is_retry = staging->retry != NULL;
    free(staging->partitions);
    staging->partitions = stage_count_partitions(job, &staging->run.batch->definition);
    staging->run.partitions = staging->partitions;
    staging->runs_pipeline = (staging->is_idle || staging->run.limit > 0) &&
                             (staging->retry == NULL || !staging->retry->is_unsent);
    if (staging->runs_pipeline && !(pipeline_run(job->runtime.config, job->runtime.ledger,
                                                 job->pipeline, &staging->run, err) &&
                                    batch_run_is_done(&staging->run, err))) {
        return false;
    }
    if (serde_needs_schemas(job->serde)) {
        return err_set(err, ERR_TEMPORARY, 0, "the SQL sends records whose schema isn't known yet");
    }
    sql->run_ms = clock_monotonic_ms() - began_ms;
    sql->set_aside = (int64_t)staging->run.aside_count;
    sql->rows_changed = staging->run.rows_changed + (int64_t)rows_count(&job->active.outbox.rows);
    return staging_find_outputs(staging, err);
}

static bool is_in_memory(const struct staging *staging)
{
    return !staging->job->topics.keeper->stores_plans;
}

static bool staging_transaction(void *arg, struct err *err)
{
    struct staging *staging = arg;

    if (is_in_memory(staging) && !ledger_state_reset_routed(staging->job->runtime.ledger, err)) {
        return false;
    }
    if (!staging_run(staging, err) || !staging_check_drift(staging, err)) {
        return false;
    }
    if (is_in_memory(staging)) {
        return staging->job->database == NULL ||
               ledger_draw_digits(staging->job->active.outbox.rows.stamp, STAMP_SIZE, err);
    }
    pack_outbox(staging);
    return staging_store(staging, err) && staging_check_pages(staging, err);
}

/* ---- all of it ---- */

struct staging *staging_new(struct job *job)
{
    const struct active_batch *active = &job->active;
    struct staging *staging = mem_zero(sizeof(*staging));

    staging->job = job;
    staging->is_idle = active->plan.range_count == 0;
    staging->turn = (uint32_t)active->plan.number;
    staging->default_topic = pipeline_default_topic(job->runtime.config);
    staging->run = (struct batch_run){
        .default_topic = staging->default_topic,
        .is_large = job->has_large_batches,
        .two_clusters = job->runtime.config->two_clusters,
        .time_ms = clock_wall_ms(&job->runtime.clock),
        .sort_bytes = stage_sort_bytes(job),
        .stopped = is_stopped,
        .stopped_arg = &job->runtime.loop,
    };
    serde_join(job->serde, &staging->run);
    return staging;
}

void staging_plan(struct job *job, struct batch *batch)
{
    struct planner *planner = &job->planner;

    batch->number = job->runtime.identity->batch + 1;
    batch->started_ms = clock_now_ms(&job->runtime.clock);
    batch->planned_wall_ms = clock_wall_ms(&job->runtime.clock);
    batch->tick_ms = tick_take(&planner->tick, batch->started_ms, &batch->missed_ticks);
    definition_copy(&job->topics.definition, &batch->definition);
    batch->inputs_hash = definition_hash_inputs(&batch->definition);
    plan_adopt(planner, batch);
    job->staging = staging_new(job);
    job->staging->is_idle = false;
    job->staging->is_loaded = true;
}

static void staging_free(struct staging *staging)
{
    if (staging == NULL) {
        return;
    }
    batch_run_drop_asides(&staging->run);
    retry_free(staging->retry);
    strlist_deinit(&staging->unknown);
    free(staging->default_topic);
    free(staging->partitions);
    free(staging->inputs);
    free(staging->input_records);
    free(staging->epochs);
    free(staging->reached);
    free(staging->packed);
    free(staging);
}

/* G13, up to the bad record. False: the batch has no record of its partition before it. */
static bool staging_cut_before_bad(struct staging *staging)
{
    const struct records *records = staging->run.records;
    const size_t bad = staging->run.stopped_by - 1;
    const size_t count = staging->job->active.plan.range_count;
    size_t *ends = mem_array(count, sizeof(*ends));
    bool has_earlier = false;

    for (size_t i = 0; i < count; i++) {
        ends[i] = i == records->items[bad].range ? bad : SIZE_MAX;
    }
    for (size_t i = 0; i < bad; i++) {
        has_earlier |= records->items[i].range == records->items[bad].range;
    }
    if (has_earlier) {
        staging_cut_before(staging, ends);
    }
    staging->run.stopped_by = 0;
    free(ends);
    return has_earlier;
}

/* The transaction was rolled back. True: its cause is gone, so run it again. */
static bool staging_mend(struct staging *staging, stage_table_creator *create, struct err *err)
{
    struct job *job = staging->job;
    struct patience patience = stage_patience(job);

    if (staging->fitting_records > 0) {
        log_info("%s, too many for one transaction on ledger.topic: it keeps %zu of %zu records",
                 err->text, staging->fitting_records, job->active.records.count);
        staging_cut_to(staging, staging->fitting_records);
        staging->fitting_records = 0;
        return true;
    }
    if (staging->unknown.count > 0) {
        return staging_learn_topics(staging, err);
    }
    if (serde_needs_schemas(job->serde)) {
        return serde_learn(job->serde, &patience, err);
    }
    if (err->kind == ERR_CONTENT && bad_records_set_aside(job->runtime.config, job->runtime.ledger,
                                                          job->pipeline, &staging->run, err)) {
        return true;
    }
    if (batch_run_is_too_large(&staging->run, err)) {
        staging_shrink(staging, err);
        return true;
    }
    if (err->kind == ERR_DECISION && staging->run.stopped_by > 0 &&
        job->topics.keeper->shares_inputs && job->database == NULL) {
        return staging_cut_before_bad(staging);
    }
    if (err->kind != ERR_NONE) {
        return false;
    }
    if (staging->run.outcome == RUN_NEEDS_EARLIER_END) {
        staging_cut_before(staging, output_table_batch_ends(job->pipeline->table));
        return true;
    }
    if (staging->run.outcome == RUN_NEEDS_LATER_EVENTS) {
        return retry_read_later(staging, err);
    }
    assert(staging->run.outcome == RUN_NEEDS_DDL);
    if (!table_check_new_keys(&job->topics.metadata, output_table_targets(job->pipeline->table),
                              err)) {
        return false;
    }
    if (create != NULL) {
        return create(job, err);
    }
    return output_table_run_ddl(job->pipeline->table, clock_wall_ms(&job->runtime.clock), err);
}

static bool staging_commit(struct staging *staging, stage_table_creator *create, struct err *err)
{
    struct job *job = staging->job;
    /* The disk may still be writing when this returns: the producer holds records back. */
    bool syncs_later = !is_in_memory(staging);

    for (;;) {
        bool is_committed;

        staging_isolate_suspect(staging);
        is_committed =
            syncs_later
                ? runtime_transaction_unsynced(&job->runtime, staging_transaction, staging, err)
                : runtime_transaction(&job->runtime, staging_transaction, staging, err);
        if (is_committed) {
            break;
        }
        if (!staging_mend(staging, create, err)) {
            return false;
        }
    }
    job->delivery.unsynced |= syncs_later;
    output_table_committed(job->pipeline->table);
    warnings_committed();
    return failpoint("stage-after-commit", err);
}

void stage_stored(struct job *job)
{
    plan_stored(&job->planner);
    topics_settled(&job->topics, &job->active.plan, job->staging->inputs);
    staging_free(job->staging);
    job->staging = NULL;
}

/* Once in a process: no dead-letter topic shows that there are bad records. */
static void staging_warn_of_kept(const struct staging *staging)
{
    static bool is_said;
    const struct config *config = staging->job->runtime.config;
    const struct batch_run *run = &staging->run;
    char *name;

    if (is_said || config->on_bad_record != ON_BAD_RECORD_KEEP || run->aside_count == 0) {
        return;
    }
    name = bad_records_name(run, run->asides[0].record);
    log_warning("%s is set aside (%s). The %s has this record, and will get all further bad "
                "records. To try them again: %s",
                name, run->asides[0].reason,
                config_shares_database(config) ? "table oncesink_set_aside"
                                               : "ledger's view set_aside_records",
                advice_command("retry").text);
    free(name);
    is_said = true;
}

static void staging_finish(struct staging *staging)
{
    struct job *job = staging->job;

    staging_note_reached(staging);
    staging_warn_of_kept(staging);
    retry_tell(staging->retry);
    stage_size_next(job);
    staging_grow(staging);
    if (staging->runs_pipeline) {
        job->planner.quiet_ms = staging->is_idle ? -1 : clock_now_ms(&job->runtime.clock);
    }
    if (!is_in_memory(staging)) {
        stage_stored(job);
    }
    active_batch_stage(&job->active, job->topics.outputs.count);
}

bool stage_batch(struct job *job, stage_table_creator *create, struct err *err)
{
    if (job->staging == NULL) {
        job->staging = staging_new(job);
    }
    /* An idle run has no input, and a retry has brought its own. */
    if (!job->staging->is_idle && !job->staging->is_loaded && !staging_load(job->staging, err)) {
        return false;
    }
    if (!staging_commit(job->staging, create, err)) {
        return false;
    }
    staging_finish(job->staging);
    return true;
}

/* ---- a member's batch ---- */

void stage_plan_unread(struct job *job, struct range *ranges, size_t count)
{
    staging_plan(job, &(struct batch){.ranges = ranges, .range_count = count});
    job->staging->epochs = mem_array(count, sizeof(*job->staging->epochs));
    for (size_t i = 0; i < count; i++) {
        job->staging->epochs[i] = -1;
    }
    staging_count_records(job->staging);
}

const struct batch_run *stage_last_run(const struct job *job)
{
    return &job->staging->run;
}

bool stage_store(struct job *job, struct err *err)
{
    struct staging *staging = job->staging;
    struct batch *batch = &job->active.plan;
    struct ledger_staging row = staging_row(staging);

    row.outbox = "";
    if (!plan_store(&job->planner, batch, err)) {
        return false;
    }
    if (job->database != NULL) { /* it has what was set aside */
        row.set_aside_elsewhere = batch->sql.set_aside;
        row.refused_elsewhere = batch->sql.set_aside - (int64_t)staging->run.aside_count;
    } else if (!store_set_aside(staging, err)) {
        return false;
    }
    return ledger_stage(job->runtime.ledger, &row, err);
}

void stage_give_up(struct job *job)
{
    stage_drop_next(job);
    staging_free(job->staging);
    job->staging = NULL;
}

void stage_close(struct job *job)
{
    if (job->pipeline != NULL) {
        stage_give_up(job);
    }
    serde_close(job->serde);
    job->serde = NULL;
}
