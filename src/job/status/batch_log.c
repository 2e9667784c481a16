#include "job/status/batch_log.h"

#include "base/log.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

enum { EVERY_MS = 60000, BUSY_MS_MIN = 1000, RATE_TEXT_SIZE = 48, SQL_TEXT_SIZE = 160 };

static void say_batch(enum log_level level, const struct active_batch *active,
                      const struct ledger_settlement *row)
{
    const struct batch *batch = &active->plan;
    char rate[RATE_TEXT_SIZE] = "";
    char sql[SQL_TEXT_SIZE] = "";

    if (batch->rate > 0) {
        snprintf(rate, sizeof(rate), ", rate %.0f/s", batch->rate);
    }
    if (batch->is_staged) {
        snprintf(sql, sizeof(sql),
                 "; SQL: %" PRId64 " ms, %" PRId64 " set aside, %" PRId64 " outputs, %" PRId64
                 " rows changed",
                 batch->sql.run_ms, batch->sql.set_aside, row->outputs, batch->sql.rows_changed);
    }
    log_line(level,
             "batch %" PRId64 " settled: %" PRId64 " records of %" PRId64 " offsets in %" PRId64
             " ms, %" PRId64 " ms after its tick%s, limited by %s%s%s",
             batch->number, row->records, batch_planned(batch), row->processing_ms,
             row->scheduling_ms, rate, LIMITED_WORDS[batch->limited_by],
             active->recovered ? ", finished by recovery" : "", sql);
}

static void say_sum(struct batch_log *log, int64_t now_ms)
{
    log_info("%" PRId64 " batches settled in the last %" PRId64 " s, up to batch %" PRId64
             ": %" PRId64 " records, the longest took %" PRId64 " ms",
             log->last - log->first + 1, (now_ms - log->said_ms + 999) / 1000, log->last,
             log->records, log->longest_ms);
    *log = (struct batch_log){.said_ms = now_ms};
}

void batch_log_settled(struct batch_log *log, const struct active_batch *active,
                       const struct ledger_settlement *row, int64_t now_ms)
{
    bool alone = log->said_ms == 0 || active->recovered;

    say_batch(alone ? LOG_INFO : LOG_DEBUG, active, row);
    if (log->said_ms == 0) {
        log->said_ms = now_ms;
    }
    if (alone) {
        return;
    }
    log->first = log->first == 0 ? active->plan.number : log->first;
    log->last = active->plan.number;
    log->records += row->records;
    log->longest_ms = row->processing_ms > log->longest_ms ? row->processing_ms : log->longest_ms;
}

void batch_log_turn(struct batch_log *log, const struct active_batch *active, int64_t acknowledged,
                    int64_t now_ms)
{
    const struct batch *batch = &active->plan;

    if (active->phase == PHASE_DELIVERING && now_ms - batch->started_ms >= EVERY_MS &&
        now_ms - log->said_ms >= EVERY_MS) {
        log_info("batch %" PRId64 " is under way: %" PRId64 " records acknowledged of %" PRId64
                 " offsets",
                 batch->number, acknowledged, batch_planned(batch));
        log->said_ms = now_ms;
    } else if (log->first > 0 && now_ms - log->said_ms >= EVERY_MS) {
        say_sum(log, now_ms);
    }
}

void batch_log_end(struct batch_log *log, int64_t now_ms)
{
    if (log->first > 0) {
        say_sum(log, now_ms);
    }
}

/* Records and time of busy batches are added up until they span a session, judged, and begun
 * anew. */
bool session_pace_add(struct session_pace *pace, int64_t records, int64_t processing_ms,
                      int64_t most, int64_t session_ms, double *rate_out)
{
    double rate;

    assert(records >= 0 && most > 0 && session_ms > 0);
    if (pace->told || records == 0) { /* none: only aborted or compacted ones were there */
        return false;
    }
    if (processing_ms < BUSY_MS_MIN) {
        pace->records = pace->ms = 0;
        return false;
    }
    pace->records += records;
    pace->ms += processing_ms;
    if (pace->ms < session_ms) {
        return false;
    }
    rate = (double)pace->records * 1000 / (double)pace->ms;
    pace->records = pace->ms = 0;
    if (rate * (double)session_ms > (double)most * 1000) {
        return false;
    }
    pace->told = true;
    *rate_out = rate;
    return true;
}
