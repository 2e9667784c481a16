/* D8, the unsent dead letters, for a job that runs alone and fills only its database. Its row lists
 * a batch's dead letters from the batch's COMMIT until Kafka has them:
 *
 *     COMMIT, with the list ─► Kafka has the dead letters ─► the list is deleted, or replaced
 *        ▲                  └► the ledger is lost ─► rebuild or reconcile ─┐
 *        └── a batch without ranges has the same dead letters (job/stage/stage_unsent.c) ◄─┘ */
#include "job/database/database_internal.h"

#include "base/log.h"
#include "ledger/ledger_unsent.h"

#include <stdlib.h>

/* The row's list, if the next batch must send it; else NULL. */
static bool unsent_read_due(struct database *database, void *list_out, struct err *err)
{
    const struct runtime *runtime = &database->job->runtime;
    bool is_due = false;

    return ledger_unsent_is_due(runtime->ledger, &is_due, err) &&
           (!is_due || (database_reach(database, err) &&
                        postgres_job_read_unsent(database->postgres, runtime->config->job_name,
                                                 list_out, err)));
}

bool database_unsent_list(struct database *database, char **list_out, struct err *err)
{
    const struct job *job = database->job;

    *list_out = NULL;
    if (job->active.outbox.count > 0 && job->active.plan.range_count == 0 &&
        !unsent_read_due(database, list_out, err)) {
        return false;
    }
    if (job->active.outbox.count > 0 && *list_out == NULL &&
        pipeline_is_for_database(job->pipeline) &&
        !ledger_unsent_pack(job->runtime.ledger, job->active.plan.number, list_out, err)) {
        return false;
    }
    database->may_list_unsent = *list_out != NULL;
    return true;
}

static bool unsent_delete(struct database *database, void *arg, struct err *err)
{
    const struct runtime *runtime = &database->job->runtime;
    struct rows_written written;
    char staged[STAMP_SIZE];
    bool is_due = false;

    (void)arg;
    if (!ledger_unsent_is_due(runtime->ledger, &is_due, err) ||
        !ledger_database_load(runtime->ledger, &written, staged, err)) {
        return false;
    }
    return is_due || (database_reach(database, err) &&
                      postgres_job_delete_unsent(database->postgres, runtime->config->job_name,
                                                 written.stamp, err));
}

void database_unsent_ack(struct database *database)
{
    struct err err;

    if (!database->may_list_unsent || database->job->active.phase != PHASE_IDLE) {
        return;
    }
    database->may_list_unsent = !database_try(database, unsent_delete, NULL, &err);
    if (database->may_list_unsent) {
        log_debug("oncesink_job still lists dead letters that are sent: %s", err.text);
    }
}

bool database_unsent_load(struct job *job, char **list_out, struct err *err)
{
    const struct patience patience = stage_patience(job);

    postgres_wait_with(job->database->postgres, patience);
    return database_keep_trying(job->database, unsent_read_due, list_out, &patience, err);
}
