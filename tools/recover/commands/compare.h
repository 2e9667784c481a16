/* What `compare` and `repair` share. A run goes so:
 *
 *     compare_list ─► the command chooses ─► compare_judge ─► (diff_repair) ─► compare_report
 *
 * compare.c has the run, compare_wait.c its waits, and compare_report.c its answer. The work in the
 * two databases is behind recover/compare/diff.h. Main thread. */
#ifndef COMPARE_H
#define COMPARE_H

#include "recover/compare/verdict.h"
#include "recover/survey/survey.h"

/* What the last run with a table has found. It outlasts the run, for --watch and its metrics. */
struct watch_state {
    char *topic, *name; /* two names may give one topic */
    bool is_reported, is_compared;
    enum verdict verdict;
    int64_t rows, unjudged;
    int64_t left[DIFF_KINDS]; /* rows that differed, and weren't repaired */
    int64_t repaired;         /* in all runs */

    char *signature;  /* of the table in that run; NULL = there was none */
    int64_t due_ms;   /* when it needs the next run, even with this signature */
    int failures;     /* runs in a row */
    int64_t pause_ms; /* after the next run, if that finds rows to write */
};

struct compare {
    struct survey *survey;
    struct diff *diff;
    bool is_repair;
    struct strlist others; /* the source's tables that the job doesn't fill */
    struct watch_state *states;
    size_t state_count;
    int failure_code; /* the exit code of a repair from MySQL that has failed; else 0 */
    int64_t told_ms;  /* when progress was last shown */

    /* compare_wait.c */
    struct ledger *scratch; /* NULL = no record was read yet. It keeps a registry's schemas */
    struct serde *serde;
    int64_t newest_lsn, newest_ms; /* of the events in the job's topics, for a standby */
};

/* ERR_SETTINGS: it isn't a job that can be compared. Call compare_deinit also then. */
MUST_CHECK bool compare_init(struct compare *compare, struct survey *survey, bool is_repair,
                             struct err *err);
void compare_deinit(struct compare *compare);

/* V13, the stopped job. */
static inline bool compare_needs_stopped_job(const struct compare *compare)
{
    return compare->is_repair && compare->diff->is_mysql;
}

/* Asks Kafka for the job's topics. */
MUST_CHECK bool compare_ask_topics(struct compare *compare, struct err *err);

/* Lists the tables, and chooses those of --table. ERR_USAGE: one of them isn't there. */
MUST_CHECK bool compare_list(struct compare *compare, struct err *err);

/* Finds the rows that differ in the chosen tables. ERR_TEMPORARY: that can't be told now. */
MUST_CHECK bool compare_judge(struct compare *compare, struct err *err);

/* All of one run, with its answer. Sets the survey's exit code. */
MUST_CHECK bool compare_run(struct survey *survey, bool is_repair, struct err *err);

/* The table's, which is added if it is new. Valid until the next call. */
struct watch_state *watch_state_of(struct compare *compare, const struct diff_table *table);

/* Shows the line on stderr, unless progress was shown a few seconds ago. */
void compare_tell(struct compare *compare, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* ---- compare_wait.c ---- */

/* V3, the wait for Debezium, and V9, the proof. The source's facts must be from after the first
 * look. Tells the diff what the events prove. ERR_DECISION: they are from another server.
 * ERR_TEMPORARY: a repair must wait for the heartbeat. */
MUST_CHECK bool compare_await_debezium(struct compare *compare, struct err *err);

/* V4, the wait for the job. */
MUST_CHECK bool compare_await_job(struct compare *compare, struct err *err);

/* V13, the stopped job. With --yes, the job can't start until compare_deinit. ERR_TEMPORARY: it is
 * running, or as compare_check_read. */
MUST_CHECK bool compare_check_stopped(struct compare *compare, struct err *err);

/* ERR_TEMPORARY: the job hasn't read all that its topics have now. */
MUST_CHECK bool compare_check_read(struct compare *compare, struct err *err);

/* Before the scan. A stale standby may equal a stale copy, so all tables are unproven unless it
 * replays a commit from after the source's facts were asked for. Returns at once for a primary. */
MUST_CHECK bool compare_await_commit(struct compare *compare, struct err *err);

/* V5, the standby. Returns at once for a primary. `arg` is the struct compare. */
MUST_CHECK bool compare_await_replay(void *arg, struct err *err);

/* ---- compare_report.c ---- */

/* Prints what the run has found in the chosen tables, and remembers it. Returns the exit code. */
int compare_report(struct compare *compare);

/* Writes the file of --metrics, if there is one. `code`: of the last run. */
MUST_CHECK bool compare_write_metrics(struct compare *compare, int code, struct err *err);

#endif
