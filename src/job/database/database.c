/* A job that runs alone. One batch is one transaction of PostgreSQL:
 *
 *     the job's row is locked and read (D1, one transaction)
 *       ├─ it has this batch: COMMIT, which waits until the standbys have it, too
 *       ├─ it has the batch before:
 *       │    the rows ─► the ledger's disk has the batch (D2, fsync before COMMIT)
 *       │             ─► and the refused rows (D4, the refused row) ─► COMMIT
 *       └─ anything else: the job stops (D3, the progress check)
 *
 * Whatever goes wrong, the connection is ended, and all begins again at the top. So a COMMIT
 * without an answer is like a kill: the job's row tells what became of it. */
#include "job/database/database_internal.h"

#include "base/clock.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "base/mem.h"
#include "job/core/delivery_producer.h"
#include "job/core/keeper.h"
#include "job/database/database_columns.h"
#include "job/database/database_progress.h"
#include "job/database/second_writer.h"
#include "ledger/ledger_database.h"
#include "ledger/ledger_form.h"
#include "ledger/ledger_state.h"

#include <inttypes.h>
#include <stdlib.h>

enum {
    PAUSE_MS = 200,
    WATCH_MS = 60000,
    WATCH_LATE_MS = 10000,    /* a batch may put off a look for so long */
    TRANSIENT_TRIES_MAX = 10, /* tries after postgres_fault.may_be_transient */
};

struct database *database_new(struct job *job)
{
    struct database *database;

    if (job->runtime.config->database == NULL) {
        return NULL;
    }
    database = mem_zero(sizeof(*database));
    database->job = job;
    database->postgres = postgres_new(job->runtime.config);
    database->is_shared = job->topics.keeper->shares_inputs;
    database->may_list_unsent = !database->is_shared;
    database->waiting = -1;
    return database;
}

void database_free(struct database *database)
{
    if (database != NULL) {
        postgres_tables_deinit(&database->tables);
        postgres_free(database->postgres);
        shared_offsets_deinit(&database->held);
        shared_offsets_deinit(&database->sent);
        database_entries_forget_retried(database);
        free(database->published_tables);
        free(database->mapping);
        free(database);
    }
}

/* ---- before a batch ---- */

/* D3, the progress check. *is_there_out: the database has the staged batch already. */
static bool database_check_progress(const struct database *database,
                                    const struct postgres_job *found, bool *is_there_out,
                                    struct err *err)
{
    const struct runtime *runtime = &database->job->runtime;
    struct database_progress progress = {
        .found = *found, .fills_only_database = pipeline_is_for_database(database->job->pipeline)};

    /* Reading the ledger now would wait for its fsync. The usual verdict needs no new reading. */
    if (database->job->delivery.unsynced && !found->is_shared &&
        rows_judge(&found->written, &database->written, "") == ROWS_LEVEL) {
        *is_there_out = false;
        return true;
    }

    if (!database_progress_judge(&progress, runtime->ledger, err)) {
        return false;
    }
    *is_there_out = progress.verdict == ROWS_THERE;
    return database_progress_check(&progress, runtime->config, runtime->ledger,
                                   postgres_name(database->postgres), err);
}

static bool database_store_name(void *arg, struct err *err)
{
    const struct database *database = arg;

    return ledger_database_name(database->job->runtime.ledger, postgres_name(database->postgres),
                                err);
}

static bool database_store_key(void *arg, struct err *err)
{
    const struct database *database = arg;
    struct runtime *runtime = &database->job->runtime;

    return ledger_state_put(runtime->ledger, STATE_PARTITIONED_KEY, "",
                            table_form_partitioned_word(database->partitioned_key),
                            clock_wall_ms(&runtime->clock), err);
}

bool database_agree_on_key(struct database *database, struct err *err)
{
    struct runtime *runtime = &database->job->runtime;
    struct targets *targets = output_table_targets(database->job->pipeline->table);
    enum partitioned_key before = database->partitioned_key;
    enum partitioned_key ours;
    bool ok = ledger_form_partitioned_key(runtime->ledger, &ours, err) &&
              postgres_job_agree_on_key(database->postgres, runtime->config->job_name, ours,
                                        &database->partitioned_key, err) &&
              (database->partitioned_key == before ||
               runtime_transaction(runtime, database_store_key, database, err));

    if (ok && targets != NULL) {
        targets->partitioned_key = database->partitioned_key;
    }
    return ok;
}

/* A member doesn't check its progress here: it does so in each transaction (M3, the fence). */
static bool database_on_connect(struct database *database, struct err *err)
{
    struct postgres *postgres = database->postgres;
    const char *job = database->job->runtime.config->job_name;
    struct postgres_job found;
    bool is_there;

    free(database->published_tables); /* the database may be restored */
    database->published_tables = NULL;
    if (!postgres_job_read(postgres, job, false, &found, err)) {
        return false;
    }
    if (!database->is_shared && !database_check_progress(database, &found, &is_there, err)) {
        return false;
    }
    if (!found.has_table && !postgres_job_make_table(postgres, err)) {
        return false;
    }
    if (!database_agree_on_key(database, err)) {
        return false;
    }
    return database->is_shared ? postgres_offset_make_tables(postgres, err)
                               : postgres_job_terminate_old(postgres, job, &database->begun, err) &&
                                     database_check_old_rows(database, &found, err);
}

static bool database_connect(struct database *database, struct err *err)
{
    struct postgres *postgres = database->postgres;
    char *before = mem_text(postgres_name(postgres));
    bool ok = postgres_connect(postgres, err) && database_on_connect(database, err);

    if (ok && strcmp(before, postgres_name(postgres)) != 0) {
        ok = runtime_transaction(&database->job->runtime, database_store_name, database, err);
    }
    free(before);
    return ok;
}

bool database_reach(struct database *database, struct err *err)
{
    return postgres_is_connected(database->postgres) || database_connect(database, err);
}

struct database_columns database_columns(struct database *database)
{
    return (struct database_columns){.postgres = database->postgres,
                                     .tables = &database->tables,
                                     .pipeline = database->job->pipeline,
                                     .topics = &database->job->topics,
                                     .is_shared = database->is_shared,
                                     .wall_ms = clock_wall_ms(&database->job->runtime.clock)};
}

/* After a failed attempt. */
static void database_disconnect(struct database *database, struct err *err)
{
    postgres_disconnect(database->postgres);
    postgres_tables_invalidate(&database->tables);
    targets_unpublish(
        output_table_targets(database->job->pipeline->table)); /* it may be restored */
    if (err->kind == ERR_CONTENT) {
        err->kind = ERR_DECISION; /* no row has caused it, so none can be set aside */
    }
}

bool database_keep_trying(struct database *database, database_attempt *attempt, void *arg,
                          const struct patience *patience, struct err *err)
{
    bool is_stale = postgres_is_connected(database->postgres);
    int failures = 0;
    struct wait wait;

    wait_init(&wait, patience);
    for (; !attempt(database, arg, err); is_stale = false) {
        database_disconnect(database, err);
        /* An old connection may be dead, or its columns stale: try once more at once. */
        if (is_stale && (err->kind == ERR_TEMPORARY || err->kind == ERR_DECISION)) {
            continue;
        }
        /* Poolers report transient errors as XX000: try ten more times. */
        if (err->kind == ERR_DECISION && postgres_fault(database->postgres)->may_be_transient &&
            failures++ < TRANSIENT_TRIES_MAX) {
            err->kind = ERR_TEMPORARY;
        }
        if (err->kind != ERR_TEMPORARY || !wait_pause(&wait, PAUSE_MS, err)) {
            return false;
        }
    }
    wait_succeeded(&wait, "the database");
    return true;
}

bool database_try(struct database *database, database_attempt *attempt, void *arg, struct err *err)
{
    int failures_max;

    if (attempt(database, arg, err)) {
        return true;
    }
    database_disconnect(database, err);
    /* The rows may have been made for columns that have changed since. So the first failure only
     * gives the batch up: the next batch is made for the new columns. */
    failures_max = postgres_fault(database->postgres)->may_be_transient ? TRANSIENT_TRIES_MAX : 1;
    if ((err->kind == ERR_DECISION || err->kind == ERR_SETTINGS) &&
        database->failures++ < failures_max) {
        err->kind = ERR_TEMPORARY;
    }
    return false;
}

/* The batch whose tables must be read; NULL = all tables. oncesink_source describes idle topics,
 * too, and tells by which release's rules their tables are filled. */
static const struct batch *database_batch_to_load(const struct database *database)
{
    const struct job *job = database->job;
    const struct definition *definition = &job->topics.definition;
    struct targets *targets = output_table_targets(job->pipeline->table);
    bool needs_all = job->active.phase == PHASE_IDLE;

    if (targets != NULL && job->runtime.config->source_database != NULL) {
        for (size_t i = 0; i < definition->input_count; i++) {
            const struct topic_target *topic =
                targets_find_topic(targets, definition->inputs[i].topic);

            needs_all |= !topic->is_published && topic->target->def == NULL;
        }
    }
    return needs_all ? NULL : &job->active.plan;
}

/* A member's ledger doesn't know what other processes have written. One of them may just have
 * created the table, so the catalog is read again after the question. */
static bool database_ask_of_missing(struct database *database, struct err *err)
{
    const struct database_columns columns = database_columns(database);
    const struct batch *batch = &database->job->active.plan;
    struct targets *targets = output_table_targets(columns.pipeline->table);
    size_t count;
    struct target **list = targets_list(targets, &batch->definition, batch, &count);
    bool ok = true;

    for (size_t i = 0; ok && i < count; i++) {
        if (list[i]->def == NULL && (list[i]->route == NULL || list[i]->was_created)) {
            postgres_tables_invalidate(columns.tables);
            ok = database_columns_ask_upsert(&columns, list[i], &list[i]->has_upsert, err) &&
                 database_columns_load_target(&columns, list[i], err);
        }
    }
    free((void *)list);
    return ok;
}

static bool database_load_columns(struct database *database, void *arg, struct err *err)
{
    const struct database_columns columns = database_columns(database);

    (void)arg;
    if (!database_reach(database, err) || !database_meet_other_jobs(database, err) ||
        !database_columns_load(&columns, database_batch_to_load(database), err) ||
        (database->is_shared && database->job->active.phase != PHASE_IDLE &&
         !database_ask_of_missing(database, err)) ||
        !database_publish_sources(database, err)) {
        return false;
    }
    /* Only when staging takes a moment: an open transaction holds back PostgreSQL's vacuum. */
    return database->is_shared || !output_table_is_finished(database->job->pipeline->table) ||
           postgres_job_begin_ahead(database->postgres, database->job->runtime.config->job_name,
                                    err);
}

bool database_prepare(struct database *database, struct err *err)
{
    struct patience patience = stage_patience(database->job);
    char staged[STAMP_SIZE];

    postgres_wait_with(database->postgres, patience);
    database->is_altered_for_staged = true; /* this process stages the batches from now on */
    if (!database_agree_on_mapping(database, err) ||
        !database_keep_trying(database, database_load_columns, NULL, &patience, err)) {
        return false;
    }
    database_unsent_ack(database); /* at the start, for an earlier process */
    return database->is_shared ||
           ledger_database_load(database->job->runtime.ledger, &database->written, staged, err);
}

bool database_check_group(struct runtime *runtime, struct err *err)
{
    struct patience patience = loop_patience(&runtime->loop, -1);

    return second_writer_check_ledger(runtime->admin[SIDE_INPUTS], runtime->config, runtime->ledger,
                                      &patience, err);
}

/* A look that finds a second writer stays due, so a batch that is tried again meets it again. */
static bool database_look_at_group(struct database *database, bool is_writing, struct err *err)
{
    struct runtime *runtime = &database->job->runtime;
    struct patience patience = loop_patience(&runtime->loop, -1);
    rd_kafka_t *admin = runtime->admin[SIDE_INPUTS];
    struct shared_offsets held = {0};
    bool ok;

    if (database->is_shared) {
        database_list_held(database, &held);
        ok = second_writer_check_shared(admin, runtime->config, &held, err);
        shared_offsets_deinit(&held);
    } else {
        ok = second_writer_check_ledger(admin, runtime->config, runtime->ledger,
                                        is_writing ? NULL : &patience, err);
    }
    if (ok) {
        database->watch_ms = clock_now_ms(&runtime->clock) + WATCH_MS;
        database->watched_inputs = database->job->topics.inputs.count;
    }
    return ok;
}

bool database_watch_group(struct database *database, struct err *err)
{
    if (database == NULL || !second_writer_is_watched(database->job->runtime.config) ||
        (clock_now_ms(&database->job->runtime.clock) < database->watch_ms &&
         database->watched_inputs == database->job->topics.inputs.count)) {
        return true;
    }
    return database_look_at_group(database, false, err);
}

bool database_watch_before_commit(struct database *database, struct err *err)
{
    const struct runtime *runtime = &database->job->runtime;

    return !second_writer_is_watched(runtime->config) ||
           clock_now_ms(&runtime->clock) < database->watch_ms + WATCH_LATE_MS ||
           database_look_at_group(database, true, err);
}

static bool database_create(struct database *database, void *arg, struct err *err)
{
    struct database_columns columns = database_columns(database);
    const struct table_catalog catalog = database_columns_catalog(&columns);

    (void)arg;
    return database_reach(database, err) &&
           output_table_judge_near_misses(columns.pipeline->table, &catalog, err) &&
           database_columns_create(&columns, err);
}

bool database_run_ddl(struct job *job, struct err *err)
{
    struct database *database = job->database;
    struct patience patience = stage_patience(job);

    if (!second_writer_check_tables(job->runtime.admin[SIDE_INPUTS],
                                    output_table_targets(job->pipeline->table), &job->topics.inputs,
                                    err)) {
        return false;
    }
    postgres_wait_with(database->postgres, patience);
    return database->is_shared
               ? database_try(database, database_create, NULL, err)
               : database_keep_trying(database, database_create, NULL, &patience, err);
}

const struct retry_source *database_retry_source(const struct database *database)
{
    static const struct retry_source ALONE = {.load_unsent = database_unsent_load,
                                              .load_rows = stage_retry_load_rows,
                                              .load_records = stage_retry_load_records};
    static const struct retry_source WITHOUT_DATABASE = {.load_records = stage_retry_load_records};

    if (database == NULL) {
        return &WITHOUT_DATABASE;
    }
    return database->is_shared ? &RETRY_FROM_DATABASE : &ALONE;
}

/* ---- a batch ---- */

static bool database_commit(struct database *database, struct err *err)
{
    const struct job *job = database->job;
    struct postgres_job now = {.written.batch = job->active.plan.number};
    char *tables = NULL;
    char *forms = NULL;
    char *mapping = NULL;
    char *unsent = NULL;
    bool ok = database_list_tables(database, &tables, err) &&
              database_unsent_list(database, &unsent, err) &&
              ledger_state_find(job->runtime.ledger, STATE_MAPPING, "", &mapping, err) &&
              ledger_form_export(job->runtime.ledger, &forms, err);

    now.mapping = mapping;
    now.unsent = unsent;
    now.tables = tables;
    now.forms = forms;
    now.partitioned_key = database->partitioned_key;
    memcpy(now.written.ledger, job->runtime.identity->uuid, UUID_SIZE);
    memcpy(now.written.stamp, job->active.outbox.rows.stamp, STAMP_SIZE);
    memcpy(now.incarnation, job->runtime.incarnation, INCARNATION_SIZE);
    ok = ok && ledger_database_repeats(job->runtime.ledger, &now.repeats, err) &&
         failpoint("database-before-commit", err) &&
         postgres_job_commit(database->postgres, job->runtime.config->job_name, &now,
                             &job->topics.inputs, err) &&
         failpoint("database-after-commit", err);
    free(unsent);
    free(mapping);
    free(forms);
    free(tables);
    return ok;
}

/* An earlier start without output.alter.columns may have staged the batch, and stopped at it. */
static bool database_alter_for_staged(struct database *database, struct err *err)
{
    const struct database_columns columns = database_columns(database);

    if (database->is_altered_for_staged || !database->job->runtime.config->table.alter_columns) {
        return true;
    }
    database->is_altered_for_staged =
        database_columns_load(&columns, &database->job->active.plan, err) &&
        database_columns_alter(&columns, err);
    return database->is_altered_for_staged;
}

/* Writes the rows and the stamp in one transaction, unless the database has the stamp already.
 * Commits once the staged batch is on the ledger's disk (delivery_await_disk). The next batch is
 * begun while PostgreSQL is at work. */
static bool database_write(struct database *database, void *arg, struct err *err)
{
    struct job *job = database->job;
    struct postgres *postgres = database->postgres;
    struct database_refused refused;
    int64_t began_ms;
    struct postgres_job found;
    bool is_there = false;
    bool ok;

    (void)arg;
    postgres_wait_with(postgres, delivery_patience(&job->delivery));
    if (!database_reach(database, err) || !database_alter_for_staged(database, err) ||
        !database_publish_sources(database, err) ||
        !postgres_job_begin(postgres, job->runtime.config->job_name, &database->begun, &found,
                            err) ||
        !database_check_progress(database, &found, &is_there, err)) {
        return false;
    }
    /* The batch can be read before a synchronous standby has it. This transaction has changed the
     * job's row, so its COMMIT waits for the standby, which gets the batch first. */
    if (is_there) {
        return postgres_run(postgres, mem_text("COMMIT"), err);
    }
    began_ms = clock_monotonic_ms();
    database_refused_init(&refused, job);
    ok = database_write_rows(database, &refused, err) && failpoint("database-after-rows", err) &&
         delivery_await_disk(&job->delivery, true, err) &&
         database_watch_before_commit(database, err) && database_refused_store(&refused, err) &&
         database_commit(database, err);
    database_refused_deinit(&refused);
    database_limit_learn(database, began_ms, ok, err);
    return ok;
}

bool database_deliver(struct job *job, struct err *err)
{
    struct patience patience = loop_patience(&job->runtime.loop, -1);

    if (job->database == NULL) {
        return err_set(err, ERR_SETTINGS, 0,
                       "batch %" PRId64
                       " is unfinished, and has rows for PostgreSQL, but with the current settings "
                       "the job doesn't write to PostgreSQL. Start the job once more with the "
                       "earlier output.database and the earlier SQL or output.table, so that the "
                       "job can finish the batch. Then change the settings",
                       job->active.plan.number);
    }
    if (job->database->is_shared) {
        return database_deliver_shared(job->database, err);
    }
    return database_keep_trying(job->database, database_write, NULL, &patience, err);
}
