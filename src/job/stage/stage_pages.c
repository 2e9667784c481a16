/* K14, the batch's pages. ledger.topic must take them in one transaction. A small input can change
 * every page of a large table, so only the pipeline's run shows how many pages there are.
 *
 *     the run ─► its pages are within the limit ─► commit ─► the sync's time sets the next limit
 *       ▲              │ no
 *       └─ roll back, and keep fewer records
 *
 * The limit is what the topic takes in a quarter of transaction.timeout.ms. A start assumes a slow
 * topic. The limit then grows in steps, because a quota lets the first bytes pass at full speed. */
#include "job/stage/stage_internal.h"

#include "base/clamp.h"
#include "ledger/ledger_pages.h"

#include <inttypes.h>

enum {
    TIMEOUT_PART = 4,
    GROWTH_MAX = 3,
    SLOW_BYTES_PER_MS = 25,      /* the lowest limit takes a whole timeout at this speed */
    PAGE_BYTES_MIN = 256 * 1024, /* even a small batch changes a dozen pages */
    INPUT_BYTES_MIN = 64 * 1024,
};

static constexpr double AIM = 0.8; /* of the limit, so that few batches run twice */

/* Learns from the syncs since the last batch. Returns the limit in bytes. */
static int64_t pages_renew_limit(struct job *job)
{
    struct page_limit *limit = &job->page_limit;
    const int64_t timeout_ms = job->runtime.config->transaction_timeout_ms;
    const int64_t took_ms = clamp(ledger_pages_take_send_ms(job->runtime.ledger), 1, INT64_MAX);
    const int64_t fitting = limit->last_bytes * (timeout_ms / TIMEOUT_PART) / took_ms;
    const int64_t least = clamp(timeout_ms * SLOW_BYTES_PER_MS, PAGE_BYTES_MIN, INT64_MAX);

    if (fitting < limit->last_bytes) {
        limit->bytes = fitting;
    } else if (limit->last_bytes > 0) { /* a small batch is no reason to lower the limit */
        limit->bytes =
            clamp(clamp(fitting, 0, GROWTH_MAX * limit->last_bytes), limit->bytes, INT64_MAX);
    }
    limit->last_bytes = 0;
    return clamp(clamp(limit->bytes, least, INT64_MAX), 2 * limit->fixed_bytes, INT64_MAX);
}

bool staging_check_pages(struct staging *staging, struct err *err)
{
    struct job *job = staging->job;
    struct page_limit *limit = &job->page_limit;
    const size_t count = job->active.records.count;
    int64_t bytes;
    int64_t most;
    double fitting;

    limit->input_bytes = 0;
    /* A retried batch has no ranges of its own that could end earlier. */
    if (job->ledger_topic == NULL || count == 0 || staging->retry != NULL) {
        return true;
    }
    bytes = clamp(ledger_pages_count_bytes(job->runtime.ledger), 1, INT64_MAX);
    most = pages_renew_limit(job);
    fitting = AIM * (double)count * (double)most / (double)bytes;
    if (staging->record_bytes == 0) { /* records that are cut off keep their memory */
        staging->record_bytes = records_size(&job->active.records) / count;
    }
    if (bytes > most && count > 1) {
        staging->fitting_records = fitting < 1 ? 1 : (size_t)fitting;
        return err_set(err, ERR_TEMPORARY, 0, "the batch changes %" PRId64 " KiB of pages",
                       bytes / 1024);
    }
    /* SQL may rewrite a whole table for each batch. Smaller batches would only do so more often. */
    if (bytes > most || bytes < limit->fixed_bytes) {
        limit->fixed_bytes = bytes;
    }
    limit->last_bytes = bytes;
    if (job->active.plan.limited_by == LIMITED_MEMORY) {
        limit->input_bytes =
            clamp((int64_t)(fitting * (double)staging->record_bytes), INPUT_BYTES_MIN, INT64_MAX);
    }
    return true;
}
