/* A start with other settings than the last one. */
#include "job/guards/reconfigure.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/strlist.h"
#include "config/config_table.h"
#include "job/core/delivery_producer.h"
#include "job/core/job_internal.h"
#include "job/core/keeper_group.h"
#include "job/core/resume.h"
#include "job/core/topics_outputs.h"
#include "ledger/ledger_audit.h"
#include "table/target/target.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

/* True: the job has read a topic that now has another table. `old`: NULL = each topic has. */
static bool reconfigure_moves_input(const struct ledger_inputs *inputs, const struct config *old,
                                    const struct config *now)
{
    struct targets *old_targets = old != NULL ? targets_new(old) : NULL;
    struct targets *targets = targets_new(now);
    bool moves = false;

    for (size_t i = 0; !moves && i < inputs->count; i++) {
        const struct ledger_input *input = &inputs->items[i];

        moves = input->next_offset != input->began_offset &&
                (old == NULL || !dialect_is_same_name(targets->dialect,
                                                      targets_find(old_targets, input->topic)->name,
                                                      targets_find(targets, input->topic)->name));
    }
    targets_free(targets);
    targets_free(old_targets);
    return moves;
}

/* The offsets belong to the job, so another table gets only the records that are still to come.
 * The job doesn't create such a table (TARGET_IS_LATE).
 * output.database is a secret: the ledger knows only whether it was set. */
static bool reconfigure_note_tables(struct runtime *runtime, const char *name, struct err *err)
{
    char *now = config_row_shown(runtime->config, config_row(name));
    char *last = NULL;
    struct ledger_inputs inputs = {0};
    char *match = NULL;
    bool moves = false;
    bool ok = ledger_last_setting(runtime->ledger, name, &last, err);

    if (ok && runtime->config->output_table != NULL && last != NULL && strcmp(last, now) != 0) {
        ok = ledger_inputs_load(runtime->ledger, &inputs, err) &&
             ledger_last_setting(runtime->ledger, "output.table.match", &match, err);

        const bool had_match =
            match != NULL &&
            strcmp(match, config_row_default(config_row("output.table.match"))) != 0;
        const struct config old = {
            .database = runtime->config->database,
            .output_table = last,
            .table = {.match = had_match ? match : NULL, .names = runtime->config->table.names},
        };

        moves =
            ok && reconfigure_moves_input(&inputs, strcmp(name, "output.table") == 0 ? &old : NULL,
                                          runtime->config);
    }
    if (moves) {
        const struct ledger_setting note = {.name = NOTE_OTHER_TABLES, .value = (char[]){"yes"}};

        log_notice(
            "%s has changed since the last start. The job continues at its offsets, so the change "
            "applies only to further records: the job moves no earlier rows to another table",
            name);
        ok = ledger_note_settings(runtime->ledger, &note, 1, clock_wall_ms(&runtime->clock), err);
    }
    ledger_inputs_deinit(&inputs);
    free(match);
    free(last);
    free(now);
    return ok;
}

bool reconfigure_note_settings(struct job *job, bool ready, struct err *err)
{
    struct runtime *runtime = &job->runtime;
    struct ledger_setting *settings = mem_array(CONFIG_ROW_COUNT + 1, sizeof(*settings));
    size_t count = 0;
    bool ok;

    for (size_t i = 0; i < CONFIG_ROW_COUNT; i++) {
        const struct config_row *row = &CONFIG_ROWS[i];

        /* Keep the last start's transactional.id until what it left open is finished (T9, the last
         * id). */
        if (!ready && strcmp(row->name, SETTING_PRODUCER) == 0) {
            continue;
        }
        /* Keep its group.id, too, while that group knows of a batch in doubt (O4, the missing
         * mark). */
        if (!ready && strcmp(row->name, SETTING_GROUP) == 0 &&
            job->active.phase == PHASE_IN_DOUBT) {
            continue;
        }
        if (!ready && strcmp(row->name, SETTING_START) == 0) {
            continue; /* reconfigure_warn_of_start needs the last one */
        }
        settings[count++] = (struct ledger_setting){
            .name = row->name, .value = config_row_shown(runtime->config, row)};
    }
    /* The SQL's file may have the same name and another text. Changes of a table in PostgreSQL are
     * logged elsewhere. */
    if (job->pipeline != NULL && job->pipeline->sql != NULL) {
        char hash[PROVENANCE_JOB_SIZE];

        provenance_job(user_sql_source(job->pipeline->sql), hash);
        settings[count++] =
            (struct ledger_setting){.name = "CRC-32 of the SQL", .value = mem_text(hash)};
    }
    ok =
        reconfigure_note_tables(runtime, "output.database", err) &&
        reconfigure_note_tables(runtime, "output.table", err) &&
        ledger_note_settings(runtime->ledger, settings, count, clock_wall_ms(&runtime->clock), err);
    for (size_t i = 0; i < count; i++) {
        free(settings[i].value);
    }
    free(settings);
    return ok;
}

/* ---- the batch in doubt ---- */

bool reconfigure_apply_policies(struct job *job, struct err *err)
{
    struct runtime *runtime = &job->runtime;
    struct definition *definition = &job->active.plan.definition;
    const struct config *config = runtime->config;
    const struct definition planned = *definition;

    definition->on_bad_record = config->on_bad_record;
    definition->on_data_loss = config->on_data_loss;
    return definition_same(&planned, definition) ||
           runtime_event(runtime, EVENT_RECOVERY, job->active.plan.number, err,
                         "batch %" PRId64 " goes on with on.bad.record and on.data.loss of today",
                         job->active.plan.number);
}

/* Today's definition makes the same copies of the batch's records. A topic that it leaves out is
 * still in the settings, and paused (C5, the paused topic). */
static bool reconfigure_copies_alike(const struct batch *batch, const struct topics *topics)
{
    const struct definition *today = &topics->definition;
    const struct definition *old = &batch->definition;
    bool alike = old->delivery == today->delivery && old->provenance == today->provenance &&
                 old->partitioner == today->partitioner && old->isolation == today->isolation &&
                 !job_kind_of(today)->stages_batches;

    for (size_t r = 0; alike && r < batch->range_count; r++) {
        const struct definition_input *input = &old->inputs[batch->ranges[r].input];
        int found = definition_find_input(today, input->topic);

        if (found < 0) {
            alike = strlist_has(&topics->left_out, input->topic);
        } else {
            const struct definition_input *now = &today->inputs[found];

            alike =
                strcmp(input->error_topic, now->error_topic) == 0 &&
                strcmp(old->outputs[input->output].topic, today->outputs[now->output].topic) == 0;
        }
    }
    return alike;
}

/* If nothing is left of the batch, the next one gets its number. Its aborted records have that
 * number, too, so the outputs' places move past them. */
static bool reconfigure_store_batch(void *arg, struct err *err)
{
    const struct recovery *recovery = arg;
    const struct batch *batch = &recovery->active->plan;

    return ledger_shorten(recovery->runtime->ledger, batch, err) &&
           (batch_planned(batch) > 0 || topics_outputs_store(recovery->topics, err)) &&
           runtime_event(recovery->runtime, EVENT_RECOVERY, batch->number, err,
                         "batch %" PRId64 " ends with what was committed: the rest is copied with "
                         "today's settings",
                         batch->number);
}

bool reconfigure_end_batch(struct recovery *recovery, struct err *err)
{
    struct active_batch *active = recovery->active;
    struct batch *batch = &active->plan;

    if (batch->is_staged || active->complete || reconfigure_copies_alike(batch, recovery->topics)) {
        return true;
    }
    for (size_t r = 0; r < batch->range_count; r++) {
        int64_t until = active_batch_missing_from(active, r);

        if (until < batch->ranges[r].until) {
            batch->ranges[r].until = until;
            batch_cut_set_aside(batch, r, until);
        }
    }
    log_notice("the settings have changed, so the unfinished batch %" PRId64
               " keeps only the records that were already committed. The job copies the remaining "
               "records in later batches, with the new settings",
               batch->number);
    return runtime_transaction(recovery->runtime, reconfigure_store_batch, recovery, err);
}

/* ---- another transactional.id than at the last start (T9, the last id) ---- */

bool reconfigure_keep_last_id(struct recovery *recovery, struct err *err)
{
    struct runtime *runtime = recovery->runtime;
    const struct config *config = runtime->config;
    char *now; /* as the ledger notes it: a secret isn't there */
    char *last;

    if (!ledger_last_setting(runtime->ledger, SETTING_PRODUCER, &last, err)) {
        return false;
    }
    now = config_row_shown(config, config_row(SETTING_PRODUCER));
    if (last != NULL && strcmp(last, now) != 0) {
        runtime->transactional_id = last;
        last = NULL;
    }
    free(last);
    free(now);
    return true;
}

static void forget_last_id(struct recovery *recovery)
{
    free(recovery->runtime->transactional_id);
    recovery->runtime->transactional_id = NULL;
}

bool reconfigure_can_do_without_last_id(struct recovery *recovery, const struct err *err)
{
    if (err->cause != RD_KAFKA_RESP_ERR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED ||
        recovery->runtime->transactional_id == NULL) {
        return false;
    }
    log_notice("the last start had transactional.id '%s', which this user may not use. If that run "
               "left a transaction open, the brokers abort it when it times out",
               recovery->runtime->transactional_id);
    forget_last_id(recovery);
    return true;
}

/* Whoever goes on with the last id finds our mark when it is fenced, and stops. */
bool reconfigure_take_todays_id(struct recovery *recovery, struct err *err)
{
    for (int64_t failures = 0; recovery->runtime->transactional_id != NULL; failures++) {
        if (!loop_back_off(&recovery->runtime->loop, failures, err) ||
            !keeper_group_ready(recovery, err)) {
            return false;
        }
        if (resume_renew_marks(recovery, err)) {
            forget_last_id(recovery);
        } else if (err_action(err->kind) != ERR_REPLACE) {
            return false;
        }
        delivery_producer_end(recovery->delivery, false);
    }
    return true;
}
