/* oncesink-recover repair: compares, and writes the source's rows where the copy differs. compare.h
 * has the steps of a run. With --watch, a table gets a run whenever it is due:
 *
 *     it is new, or its signature has changed ─► run ─┬─ wrote nothing ─► due in a day
 *                                                     ├─ wrote rows ────► due at the next poll
 *                                                     ├─ … once more ───► due after a growing pause
 *                                                     └─ failed ────────► due after a growing pause
 *
 * A repair may be killed at any moment: it writes in transactions, and its files have no
 * names. */
#include "recover/commands/compare.h"

#include "base/clock.h"
#include "base/text.h"

#include <signal.h>
#include <unistd.h>

enum {
    POLL_S = 10,
    DAY_MS = 24 * 3600 * 1000,
    FAILURES_MAX = 6,            /* the pause doubles so often, to about ten minutes */
    REPAIR_PAUSE_MS = 60 * 1000, /* after the second repair in a row; it doubles up to a day */
};

/* Tables without a topic can't be repaired, so only the metrics are worth their queries. */
static bool watch_list(struct compare *compare, struct err *err)
{
    const struct command_line *line = &compare->survey->line;
    struct strlist others = {0};
    bool ok = compare_list(compare, err) && (line->metrics == NULL || line->table_count > 0 ||
                                             diff_list_others(compare->diff, &others, err));

    strlist_deinit(&others);
    return ok;
}

/* Chooses the tables that are due. False: there is none. */
static bool watch_choose(struct compare *compare)
{
    bool is_any = false;

    for (size_t i = 0; i < compare->diff->count; i++) {
        struct diff_table *table = &compare->diff->tables[i];
        const struct watch_state *state = watch_state_of(compare, table);

        table->is_chosen &= state->signature == NULL || clock_monotonic_ms() >= state->due_ms ||
                            strcmp(state->signature, table->signature) != 0;
        is_any |= table->is_chosen;
    }
    return is_any;
}

/* Returns the pause after a run that has found rows to write. If each event brings a wrong value,
 * no repair lasts, and the source must not be scanned without end. */
static int64_t watch_pause_ms(struct watch_state *state, const struct diff_table *table)
{
    int64_t pause_ms = state->pause_ms;

    if (pause_ms == REPAIR_PAUSE_MS) {
        fprintf(stderr,
                "oncesink-recover: %s differs again after its repair, so --watch gives it a pause "
                "that doubles, from a minute to a day. Something else may write to the copy, "
                "or the connector may round or change a column\n",
                TEXT_SHOWN(table->name));
    }
    if (pause_ms < DAY_MS) {
        state->pause_ms = pause_ms == 0 ? REPAIR_PAUSE_MS : 2 * pause_ms;
    }
    return pause_ms < DAY_MS ? pause_ms : DAY_MS;
}

static void watch_schedule(struct compare *compare, bool has_failed)
{
    for (size_t i = 0; i < compare->diff->count; i++) {
        const struct diff_table *table = &compare->diff->tables[i];
        struct watch_state *state = watch_state_of(compare, table);
        bool is_first;

        if (!table->is_chosen) {
            continue;
        }
        is_first = state->failures > 0;
        if (state->signature == NULL || strcmp(state->signature, table->signature) != 0) {
            is_first = true;
            state->pause_ms = 0;
        }
        free(state->signature);
        state->signature = mem_text(table->signature);
        state->due_ms = clock_monotonic_ms();
        if (has_failed || table->err.kind != ERR_NONE) {
            state->due_ms += (int64_t)POLL_S * 1000 * ((1 << state->failures) - 1);
            state->failures += state->failures < FAILURES_MAX ? 1 : 0;
        } else if (diff_total(table->written) + table->changed_meanwhile > 0) {
            state->due_ms += watch_pause_ms(state, table);
            state->failures = 0;
        } else {
            /* An event from before the migration may have changed a row that is still wrong. That
             * earns only one more run, since some rows always keep changing. */
            state->due_ms += is_first && table->changing > 0 ? 0 : DAY_MS;
            state->pause_ms = 0;
            state->failures = 0;
        }
    }
}

static bool watch_run(struct compare *compare, struct err *err)
{
    bool is_judged = compare_ask_topics(compare, err) && compare_judge(compare, err);
    bool ok = is_judged && (!compare->survey->line.yes || diff_repair(compare->diff, err));

    if (is_judged) {
        compare->survey->answer.code = compare_report(compare);
    }
    watch_schedule(compare, !ok);
    if (!ok) {
        compare->survey->answer.code = err_exit_code(err->kind);
    }
    return ok;
}

/* In a container, the first process ignores a signal that it has no handler for. */
static void watch_on_signal(int)
{
    _exit(0);
}

/* Only a refusal at the start ends it. Later ones, as of a standby during a failover, may pass. */
static bool watch(struct compare *compare, struct err *err)
{
    struct err told = {0};
    struct err unwritten;
    bool has_begun = false;

    signal(SIGTERM, watch_on_signal);
    signal(SIGINT, watch_on_signal);
    for (bool was_listed = true;; sleep(POLL_S)) {
        size_t count_before = compare->diff->count;
        bool is_listed =
            (has_begun || compare_ask_topics(compare, err)) && watch_list(compare, err);
        bool is_due = is_listed && watch_choose(compare);

        if (!is_listed && !has_begun && err->kind != ERR_TEMPORARY) {
            return false;
        }
        has_begun |= is_listed;
        if (is_listed && (!is_due || watch_run(compare, err))) {
            told.text[0] = '\0';
        } else if (strcmp(told.text, err->text) != 0) {
            told = *err;
            fprintf(stderr, "oncesink-recover: %s; --watch goes on\n", err->text);
        }
        /* The metrics also tell that a server is away or back, and that a table has gone. */
        if ((is_due || is_listed != was_listed || compare->diff->count != count_before) &&
            !compare_write_metrics(
                compare, is_listed ? compare->survey->answer.code : err_exit_code(err->kind),
                &unwritten)) {
            (void)command_line_failed(&unwritten);
        }
        was_listed = is_listed;
    }
}

static bool run_repair(struct survey *survey, struct err *err)
{
    struct compare compare;
    bool ok;

    if (!survey->line.watch) {
        return compare_run(survey, true, err);
    }
    ok = compare_init(&compare, survey, true, err) && watch(&compare, err);
    compare_deinit(&compare);
    return ok;
}

int cmd_repair(int argc, char **argv)
{
    static const struct command_line_usage USAGE = {
        .doc = "Compares the job's tables with their source, source.database, and writes the rows "
               "that differ. With PostgreSQL as the source, it works while source and job run. "
               "With MySQL "
               "or MariaDB, the job must be stopped.\vFILE is the job's settings.",
        .takes = TAKES_TABLES | TAKES_REPAIR | TAKES_YES,
        .ledger = USES_NO_LEDGER,
    };

    return survey_run(argc, argv, &USAGE, run_repair);
}
