/* A run with --until-end shows its progress: on a terminal in one line that changes, elsewhere in a
 * log line now and then. This file finds the figures, and run_progress.c has the words. */
#include "base/log.h"
#include "base/mem.h"
#include "base/strbuf.h"
#include "base/text.h"
#include "config/config_time.h"
#include "job/core/keeper.h"
#include "job/database/database.h"
#include "job/guards/until_end.h"
#include "job/status/status_internal.h"
#include "ledger/ledger_retry.h"
#include "sql/filled_tables.h"
#include "table/target/target.h"

#include <stdlib.h>

enum { SHOW_MS = 250, LOG_MS = 10000 };
enum { COUNTED_ROWS_MAX = 100000 }; /* a short run must not read all of a large table */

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

int64_t run_report_waiting(const struct job *job)
{
    int64_t waiting = 0;
    struct err ignored;

    if (job->pipeline == NULL) {
        return 0; /* a mirror can't retry */
    }
    if (job->topics.keeper->shares_inputs) {
        waiting = job->database != NULL ? database_waiting(job->database) : 0;
    } else if (!ledger_retry_count_waiting(job->runtime.ledger, &waiting, &ignored)) {
        return 0;
    }
    if (waiting > 0) {
        log_warning("dead letters that wait: %s. No run reads them again by itself. To see why "
                    "they failed, and retry them: %s",
                    TEXT_NUMBER(waiting), advice_command("retry").text);
    }
    return waiting;
}

/* The sqlite3 command for the first of output.table's tables that the ledger has. Its rows follow
 * as a comment, so that a shell still takes the rest of the line. */
static void advise_query(const struct job *job, struct buffer *line)
{
    const struct targets *targets =
        job->pipeline == NULL ? NULL : output_table_targets(job->pipeline->table);

    for (size_t i = 0; targets != NULL && job->database == NULL && i < targets->count; i++) {
        if (targets->items[i]->def != NULL) {
            char *path = advice_path(job->runtime.config->ledger_path);
            char *query = mem_print("SELECT * FROM %s LIMIT 10", targets->items[i]->sql_name);
            char *word = text_shell_word(query);
            struct err ignored;
            int64_t rows = 0;

            strbuf_add(line, ". To look inside: sqlite3 -box %s %s #", path, word);
            if (filled_tables_count_rows(job->runtime.ledger, targets->items[i]->name, "1",
                                         COUNTED_ROWS_MAX, &rows, &ignored)) {
                strbuf_add(line, " rows in this table: %s%s", TEXT_NUMBER(rows),
                           rows == COUNTED_ROWS_MAX ? " or more" : "");
            }
            free(word);
            free(query);
            free(path);
            return;
        }
    }
}

bool run_report_end(struct job *job, bool ok, struct err *err)
{
    const struct status *status = job->status;
    struct buffer line = {0};
    struct run_progress progress;
    char *text;

    if (!ok && err->kind != ERR_FORCED) {
        return false; /* the error is the last line */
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
        const int64_t waiting = run_report_waiting(job);
        char end[CONFIG_TIME_SIZE];

        if (job->options->end_time_ms >= 0) {
            strbuf_add(&line, "; the end time was %s",
                       config_time_text(job->options->end_time_ms, end));
        }
        advise_query(job, &line);
        if (job->database != NULL && status->run.rows > 0) {
            strbuf_add(&line, "; row changes: %s", TEXT_NUMBER(status->run.rows));
        }
        if (waiting > 0) {
            strbuf_add(&line, "; waiting dead letters: %s", TEXT_NUMBER(waiting));
        }
        if (progress.left == 0) {
            log_notice("%s%s", text, strbuf_text(&line));
        } else {
            ok = err_set(err, ERR_STOPPED, 0, "%s%s", text, strbuf_text(&line));
        }
    } else {
        const struct err forced = *err;

        err_set(err, ERR_FORCED, forced.cause, "%s; %s", forced.text, text);
    }
    buffer_deinit(&line);
    free(text);
    return ok;
}
