/* D7, the batch that is taken back. Staged rows would outlive a corrected setting, and one table's
 * refusal would hold up all others.
 *
 *     the rows were made for other columns, or with another mapping ─┐
 *     the database refuses them                                      │
 *       ├ an earlier process has staged them ────────────────────────┤
 *       ├ their topic can be paused ─────────────────────────────────┴─► the database lacks the
 *       │     batch, nothing else has had an effect, and the inputs have its records ─► taken back
 *       └ otherwise the job stops, and the batch stays staged: the inputs may lose its records */
#include "job/database/database_internal.h"

#include "base/failpoint.h"
#include "base/log.h"
#include "base/mem.h"
#include "job/core/delivery_producer.h"
#include "job/core/keeper_ledger.h"
#include "job/core/topics_inputs.h"
#include "job/database/database_progress.h"
#include "job/tables/output_table_staged.h"
#include "ledger/ledger_database.h"
#include "ledger/ledger_edit.h"

#include <inttypes.h>
#include <stdlib.h>

/* ---- what keeps a batch staged ---- */

/* Compaction removes records, too, so only reading them tells. */
static bool staged_is_in_inputs(struct job *job, bool *is_out, struct err *err)
{
    const struct batch *batch = &job->active.plan;
    int64_t *from = mem_array(batch->range_count, sizeof(*from));
    struct records records = {0};
    bool ok;

    *is_out = true;
    for (size_t i = 0; i < batch->range_count; i++) {
        const struct range *range = &batch->ranges[i];
        const struct ledger_input *input = topics_inputs_find(
            &job->topics, batch->definition.inputs[range->input].topic, range->partition);

        *is_out &= input != NULL && input->next_offset == range->until &&
                   topics_has_input(&job->topics, input);
        from[i] = range->from;
    }
    ok = !*is_out || stage_read_again(job, from, &records, err);
    *is_out &= (int64_t)records.count == batch->sql.records;
    records_deinit(&records);
    free(from);
    return ok;
}

/* A retry has no ranges. The ledger has its records, unless it retries only rows. */
static bool staged_has_records(struct job *job, bool *has_out, struct err *err)
{
    struct batch from = {0};
    struct records records = {0};
    const bool is_retry = job->active.plan.range_count == 0;
    const bool ok = !is_retry || stage_reload_retried(job, &from, &records, err);

    *has_out = !is_retry || records.count > 0;
    records_deinit(&records);
    batch_deinit(&from);
    return ok;
}

/* Kafka gets the outbox after the database has the rows. But the database may be restored. */
static bool staged_is_unsent(struct job *job, bool *is_out, struct err *err)
{
    const struct active_batch *active = &job->active;

    if (active->outbox.count > 0 && !recovery_await_late(&job->recovery, err)) {
        return false;
    }
    *is_out = !active->complete && active_batch_records(active, 0) == 0;
    return true;
}

/* *obstacle_out: why the batch can't be taken back, for a message; NULL = it can. `is_wanted`:
 * otherwise only the ledger is asked. */
static bool staged_find_obstacle(struct job *job, bool is_wanted, const char **obstacle_out,
                                 struct err *err)
{
    struct ledger_staged_effects effects;
    bool is_unsent = true;
    bool is_there = true;
    bool has_records;

    *obstacle_out = NULL;
    if (!delivery_await_disk(&job->delivery, true, err) ||
        !ledger_database_staged_effects(job->runtime.ledger, &effects, err) ||
        !staged_has_records(job, &has_records, err)) {
        return false;
    }
    if (!has_records) {
        *obstacle_out = "it retries rows whose records the ledger lacks";
    } else if (effects.has_changed_tables) {
        *obstacle_out = "its SQL has changed tables of the ledger";
    } else if (effects.has_skipped_row) {
        *obstacle_out = "one of its rows is skipped";
    } else if (is_wanted &&
               (!staged_is_unsent(job, &is_unsent, err) ||
                (job->active.plan.range_count > 0 && !staged_is_in_inputs(job, &is_there, err)))) {
        return false;
    } else if (!is_unsent) {
        *obstacle_out = "Kafka has some of its output";
    } else if (!is_there) {
        *obstacle_out = "the input has lost some of its records";
    }
    return true;
}

/* ---- taking it back ---- */

static bool take_back_store(void *arg, struct err *err)
{
    const struct job *job = arg;

    return ledger_give_up_batch(job->runtime.ledger, err) &&
           failpoint("database-take-back-before-commit", err);
}

/* Memory learns what the ledger knows. */
static void take_back_apply(struct job *job)
{
    const struct batch *batch = &job->active.plan;
    const struct targets *targets = output_table_targets(job->pipeline->table);
    struct ledger_input *inputs = mem_array(batch->range_count, sizeof(*inputs));

    for (size_t i = 0; i < batch->range_count; i++) {
        const struct range *range = &batch->ranges[i];

        inputs[i] = (struct ledger_input){.topic = batch->definition.inputs[range->input].topic,
                                          .next_offset = range->from,
                                          .leader_epoch = range->leader_epoch};
    }
    job->retries |= batch->range_count == 0;
    stage_give_up(job);
    topics_settled(&job->topics, batch, inputs);
    free(inputs);
    for (size_t i = 0; targets != NULL && i < targets->topic_count; i++) {
        targets->topics[i]->is_loaded = false;
        targets->topics[i]->target->has_upsert = false;
    }
    settle_nothing(job);
    tick_settled(&job->planner.tick, true);
}

/* `cause` is for the log. */
static bool take_back(struct job *job, const char *cause, struct err *err)
{
    if (!runtime_transaction(&job->runtime, take_back_store, job, err) ||
        !failpoint("database-take-back-after-commit", err)) {
        return false;
    }
    log_notice("batch %" PRId64
               " is taken back, because %s. The job discards the rows that it has computed for the "
               "batch, and will read the batch's records from Kafka again. Nothing is lost",
               job->active.plan.number, cause);
    take_back_apply(job);
    return true;
}

/* The lock waits for a COMMIT that has had no answer (D1, one transaction). */
static bool take_back_ask_database(struct database *database, void *is_lacking_out, struct err *err)
{
    const struct runtime *runtime = &database->job->runtime;
    struct database_progress progress = {0};

    if (!database_reach(database, err) ||
        !postgres_job_begin(database->postgres, runtime->config->job_name, &database->begun,
                            &progress.found, err) ||
        !database_progress_judge(&progress, runtime->ledger, err)) {
        return false;
    }
    *(bool *)is_lacking_out = progress.verdict == ROWS_LEVEL && !progress.found.is_shared;
    return postgres_run(database->postgres, mem_text("ROLLBACK"), err);
}

static bool take_back_is_lacking(struct job *job, bool *is_out, struct err *err)
{
    const struct patience patience = loop_patience(&job->runtime.loop, -1);

    postgres_wait_with(job->database->postgres, patience);
    return database_keep_trying(job->database, take_back_ask_database, is_out, &patience, err);
}

static bool take_back_has_rows(const struct job *job)
{
    return job->database != NULL && !job->database->is_shared &&
           job->active.outbox.rows.stamp[0] != '\0' &&
           (job->active.phase == PHASE_STAGED || job->active.phase == PHASE_READ_BACK);
}

/* ---- rows that are outdated ---- */

/* A table has other types than the rows were made for, or output.alter.columns is about to give it
 * such types. */
static bool take_back_ask_of_types(struct database *database, void *is_retyped_out, struct err *err)
{
    const struct rows *rows = &database->job->active.outbox.rows;
    const struct output_table *table = database->job->pipeline->table;
    const struct targets *targets = output_table_targets(table);
    const char **names = mem_array(rows->table_count, sizeof(*names));
    bool is_retyped = false;
    bool ok;

    for (size_t i = 0; i < rows->table_count; i++) {
        names[i] = rows->tables[i].name;
    }
    ok = database_reach(database, err) &&
         postgres_tables_read(&database->tables, database->postgres, names, rows->table_count, err);
    for (size_t i = 0; ok && i < rows->table_count; i++) {
        const struct table_def *now = postgres_tables_peek(&database->tables, names[i]);

        is_retyped |= output_table_find_retyped(table, &rows->tables[i], now) != NULL;
    }
    for (size_t i = 0; i < targets->count; i++) {
        is_retyped |= targets->items[i]->alter.is_due;
    }
    *(bool *)is_retyped_out = is_retyped;
    free((void *)names);
    return ok;
}

bool database_take_back_outdated(struct job *job, struct err *err)
{
    const struct patience patience = loop_patience(&job->runtime.loop, -1);
    const struct rows *rows = &job->active.outbox.rows;
    const struct targets *targets;
    const char *obstacle = NULL;
    bool is_other = false;
    bool is_retyped = false;
    bool is_lacking = false;

    if (!take_back_has_rows(job) || job->pipeline->table == NULL) {
        return true;
    }
    targets = output_table_targets(job->pipeline->table);
    for (size_t i = 0; i < rows->table_count; i++) {
        is_other |= rows->tables[i].count > 0 && rows->tables[i].mapping_id != targets->mapping_id;
    }
    postgres_wait_with(job->database->postgres, patience);
    if (!is_other && (!output_table_recall(job->pipeline->table, &job->active.plan, err) ||
                      !database_keep_trying(job->database, take_back_ask_of_types, &is_retyped,
                                            &patience, err))) {
        return database_take_back(job, err);
    }
    if (((is_other || is_retyped) && !take_back_is_lacking(job, &is_lacking, err)) ||
        (is_lacking && !staged_find_obstacle(job, true, &obstacle, err))) {
        return false;
    }
    return !is_lacking || obstacle != NULL ||
           take_back(job,
                     is_other ? "its rows were made with another mapping"
                              : "its rows were made for other column types",
                     err);
}

/* ---- rows that are refused ---- */

bool database_take_back(struct job *job, struct err *err)
{
    const struct err why = *err;
    const char *obstacle = NULL;
    bool is_lacking = false;
    bool may_fit;
    bool is_wanted;

    if (!take_back_has_rows(job) || (why.kind != ERR_DECISION && why.kind != ERR_SETTINGS)) {
        return false;
    }
    may_fit = job->active.recovered || job->database->has_changed_column;
    job->database->has_changed_column = false;
    is_wanted = may_fit || stage_pause_is_possible(job, &why);
    records_deinit(&job->active.records); /* they are read again */
    if (!take_back_is_lacking(job, &is_lacking, err) || !is_lacking) {
        *err = why;
        return false;
    }
    if (!staged_find_obstacle(job, is_wanted, &obstacle, err)) {
        return false;
    }
    *err = why;
    if (obstacle != NULL) {
        return err_wrap(err,
                        "batch %" PRId64 " stays staged, as %s. So the job can't compute the batch "
                        "again, and new settings or SQL can't change its rows",
                        job->active.plan.number, obstacle);
    }
    return is_wanted && take_back(job, "the database refuses it", err) &&
           (may_fit || stage_pause(job, &why));
}
