#include "job/database/database_progress.h"

#include "base/advice.h"
#include "base/mem.h"
#include "ledger/ledger_database.h"

#include <inttypes.h>
#include <stdlib.h>

bool database_progress_judge(struct database_progress *progress, struct ledger *ledger,
                             struct err *err)
{
    char staged[STAMP_SIZE];

    if (!ledger_database_load(ledger, &progress->written, staged, err)) {
        return false;
    }
    progress->verdict = rows_judge(&progress->found.written, &progress->written, staged);
    return true;
}

/* A job that runs meanwhile may commit between our two readings. The ledger is read first, so the
 * database then seems to be ahead. A second reading of the ledger tells whether it really is. */
bool database_progress_ask(struct database_progress *progress, struct postgres *postgres,
                           const char *job, struct ledger *ledger, bool beside, struct err *err)
{
    const struct rows_written *found = &progress->found.written;
    struct rows_written later;
    char staged[STAMP_SIZE];

    if (!ledger_database_load(ledger, &progress->written, staged, err) ||
        !postgres_job_read(postgres, job, !beside, &progress->found, err)) {
        return false;
    }
    progress->verdict = rows_judge(found, &progress->written, staged);
    if (progress->verdict != ROWS_AHEAD) {
        return true;
    }
    if ((beside && !ledger_read_again(ledger, err)) ||
        !ledger_database_load(ledger, &later, staged, err)) {
        return false;
    }
    if (later.batch > progress->written.batch || staged[0] != '\0') {
        enum rows_verdict now = rows_judge(found, &later, staged);

        progress->verdict =
            now == ROWS_BEHIND && later.batch > progress->written.batch ? ROWS_LEVEL : now;
    }
    return true;
}

/* The command that writes the missing rows again, for the message; the caller frees it. */
static char *progress_advise_rewrite(const struct database_progress *progress,
                                     const struct ledger *ledger)
{
    int64_t found = progress->found.written.batch;

    if (!progress->fills_only_database) {
        return mem_text("");
    }
    /* To batch 1 the job can always go back: the ledger keeps where it began. */
    if (found == 0 || found >= ledger_identity(ledger)->pruned) {
        return mem_print("; or write them again: %s",
                         advice_command("rewind --to-batch %" PRId64, found + 1).text);
    }
    return mem_print("; or write them again: %s", advice_command("reconcile").text);
}

static bool progress_refuse_behind(const struct database_progress *progress, struct ledger *ledger,
                                   const char *name, struct err *err)
{
    char *offsets = NULL;
    char *again;

    /* The ranges of only some of those batches would tell of too few records. */
    if (progress->found.written.batch >= ledger_identity(ledger)->pruned &&
        !ledger_database_offsets(ledger, progress->found.written.batch, &offsets, err)) {
        return false;
    }
    again = progress_advise_rewrite(progress, ledger);
    err_set(err, ERR_DECISION, 0,
            "the database %s lacks the rows of the batches %" PRId64 " to %" PRId64
            " (%s): it was restored, has failed over without its last commits, or is another "
            "database. Restore it to a later moment%s; or continue without those rows: %s",
            name, progress->found.written.batch + 1, progress->written.batch,
            offsets == NULL ? "their offsets aren't kept" : offsets, again,
            advice_command("accept-loss").text);
    free(again);
    free(offsets);
    return false;
}

bool database_progress_check(const struct database_progress *progress, const struct config *config,
                             struct ledger *ledger, const char *name, struct err *err)
{
    if (progress->found.is_shared) {
        return err_set(
            err, ERR_DECISION, 0,
            "several processes share the job '%s' in the database %s: set group.share = true here, "
            "too. To return to a single process, see oncesink-availability(7)",
            config->job_name, name);
    }
    switch (progress->verdict) {
    case ROWS_LEVEL:
    case ROWS_THERE:
        break;
    case ROWS_BEHIND:
        return progress_refuse_behind(progress, ledger, name, err);
    case ROWS_AHEAD:
        return err_set(
            err, ERR_DECISION, 0,
            "the ledger is stale: the database %s has batches that this ledger hasn't written, up "
            "to batch %" PRId64
            ". This ledger is an old copy, or another process runs with a copy of this ledger. "
            "Start the job only with the newest ledger. If the newest ledger is lost, %s: %s",
            name, progress->found.written.batch,
            progress->fills_only_database ? "continue from the database's last batch"
                                          : "write those batches a second time",
            advice_command("reconcile").text);
    case ROWS_OTHER_LEDGER:
        return err_set(
            err, ERR_DECISION, 0,
            "the job '%s' has written into the database %s with another ledger (%s): %sset "
            "ledger.path to the file of that other ledger. If these settings are for a different "
            "job, give that job its own job.name instead. If the other ledger is lost, run: %s",
            config->job_name, name, progress->found.written.ledger,
            advice_wrong_folder(config->ledger_path).text,
            advice_command("%s",
                           progress->fills_only_database ? "rebuild" : "restart-from-beginning")
                .text);
    }
    return true;
}
