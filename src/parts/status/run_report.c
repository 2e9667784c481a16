/* A run with --until-end shows its progress: on a terminal in one line that changes, elsewhere in a
 * log line now and then. This file finds the figures, and run_progress.c has the words. */
#include "base/log.h"
#include "base/mem.h"
#include "base/strbuf.h"
#include "base/text.h"
#include "config/config_time.h"
#include "core/keeper.h"
#include "parts/status/status_internal.h"
#include "parts/until_end/until_end.h"
#include "table/target.h"

#include <stdlib.h>

enum { SHOW_MS = 250, LOG_MS = 10000 };

/* −1 = the ledger can't be read. */
static int64_t count_set_aside(struct job *job)
{
    struct ledger_figures *figures = &job->status->figures;
    struct err ignored;

    return ledger_figures(job->runtime.ledger, figures, &ignored) ? figures->set_aside : -1;
}

static struct run_progress measure_run(const struct job *job)
{
    const struct status *status = job->status;
    struct run_progress progress = status->run.settled;

    progress.ms = status->started ? clock_now_ms(&job->runtime.clock) - status->run.began_ms : 0;
    progress.left = until_end_left(&job->planner);
    /* The ledger passes a staged batch's offsets before the batch is delivered. */
    if (progress.left >= 0 && job->active.plan.is_staged &&
        job->runtime.identity->settled < job->runtime.identity->batch) {
        progress.left += batch_planned(&job->active.plan);
    }
    return progress;
}

void run_report_begin(struct job *job)
{
    struct run_report *run = &job->status->run;

    run->began_ms = run->logged_ms = clock_now_ms(&job->runtime.clock);
    run->set_aside_before = count_set_aside(job);
}

void run_report_step(struct job *job, int64_t acknowledged)
{
    struct run_report *run = &job->status->run;
    const int64_t now_ms = clock_now_ms(&job->runtime.clock);
    struct run_progress progress;
    char *text;

    if (!job->planner.has_goals || now_ms - run->shown_ms < SHOW_MS) {
        return;
    }
    run->shown_ms = now_ms;
    progress = measure_run(job);
    if (!job->active.plan.is_staged) { /* a copy's batch can be most of the run */
        progress.records += acknowledged;
        progress.offsets += acknowledged;
        progress.left -= acknowledged;
    }
    if (progress.left <= 0) {
        return;
    }
    text = run_progress_text(&progress);
    if (!log_progress(text) && now_ms - run->logged_ms >= LOG_MS) {
        run->logged_ms = now_ms;
        log_info("%s", text);
    }
    free(text);
}

/* The sqlite3 command for the first of output.table's tables that the ledger has. */
static void advise_query(const struct job *job, struct buffer *line)
{
    const struct targets *targets =
        job->pipeline == NULL ? NULL : output_table_targets(job->pipeline->table);

    for (size_t i = 0; targets != NULL && job->database == NULL && i < targets->count; i++) {
        if (targets->items[i]->def != NULL) {
            char *path = advice_path(job->runtime.config->ledger_path);
            char *query = mem_print("SELECT * FROM %s LIMIT 10", targets->items[i]->sql_name);
            char *word = text_shell_word(query);

            strbuf_add(line, ". To look inside: sqlite3 -box %s %s", path, word);
            free(word);
            free(query);
            free(path);
            return;
        }
    }
}

void run_report_end(struct job *job, bool ok, struct err *err)
{
    const struct status *status = job->status;
    struct buffer line = {0};
    struct run_progress progress;
    char *text;

    if (!ok && err->kind != ERR_FORCED) {
        return; /* the error is the last line */
    }
    progress = measure_run(job);
    if (status->started && status->run.set_aside_before >= 0) {
        progress.set_aside = count_set_aside(job) - status->run.set_aside_before;
    }
    /* Our offsets tell nothing of other members' partitions, nor of retries that wait. */
    if (ok && !stop_requested(&job->runtime.loop.stop)) {
        progress.left = 0;
    } else if (job->topics.keeper->shares_inputs || job->retries ||
               (progress.left == 0 && job->active.phase != PHASE_IDLE)) {
        progress.left = -1;
    }
    text = run_progress_last_text(&progress);
    if (ok) {
        char end[CONFIG_TIME_SIZE];

        if (job->options->end_time_ms >= 0) {
            strbuf_add(&line, "; the end time was %s",
                       config_time_text(job->options->end_time_ms, end));
        }
        advise_query(job, &line);
        log_notice("%s%s", text, strbuf_text(&line));
    } else {
        const struct err forced = *err;

        err_set(err, ERR_FORCED, forced.cause, "%s; %s", forced.text, text);
    }
    buffer_deinit(&line);
    free(text);
}
