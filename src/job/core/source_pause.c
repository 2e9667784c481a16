/* A job that keeps up fetches only around its ticks. A leader answers a fetch as soon as it has one
 * record. Fetching all the time would cost a request for each, though it then waits for the tick.
 *
 *     tick            source_pause: unassigned            assigned again   tick
 *      │ the batch │                                      │◄── lead_ms ──►│
 *
 * The lead is long enough to fetch what has come meanwhile. So the batch finds its records there,
 * and neither its latency nor its processing time grows.
 *
 * The record before a partition's next one isn't fetched again, as its whole record batch would
 * come at each tick. The leader's epoch shows that the log is the same (source_begin).
 *
 * fetch.min.bytes can't do this: it is fixed for a client's life, and a resting consumer must hear
 * of a single record at once. */
#include "job/core/source_internal.h"

#include "kafka/client_conf.h"

enum {
    /* Assigning a partition costs about as much as so many fetches. */
    PARTITION_RECORDS_MIN = 4,
    RECORDS_MIN = 32,

    INTERVAL_MS_MAX = 2000, /* a record that is deleted before it is fetched is lost */
    LEAD_MS_MIN = 10,
    LEAD_ROUND_TRIPS = 2,
    BYTES_A_MS = 200 << 10,
    BYTES_A_ROUND_TRIP = 1 << 20,
};

void source_note_round_trip(struct source *source, int64_t ms)
{
    source->round_trip_ms = ms;
}

static int64_t lead_ms(const struct source *source)
{
    const int64_t bytes = source->batch_offsets * source->record_bytes;

    return LEAD_MS_MIN + bytes / BYTES_A_MS +
           (LEAD_ROUND_TRIPS + bytes / BYTES_A_ROUND_TRIP) * source->round_trip_ms;
}

/* Whoever tunes the fetches gets them as they are. */
static bool may_pause(const struct source *source)
{
    const int64_t partitions = (int64_t)source->consumers[0]->assigned;

    return source->consumer_count == 1 && source->pace == SOURCE_BETWEEN &&
           source->config->batch_interval_ms <= INTERVAL_MS_MAX &&
           source->batch_offsets >= RECORDS_MIN &&
           source->batch_offsets >= PARTITION_RECORDS_MIN * partitions &&
           client_conf_value(source->config, CLIENT_INPUT, "fetch.min.bytes") == NULL &&
           client_conf_value(source->config, CLIENT_INPUT, "fetch.wait.max.ms") == NULL;
}

/* A partition that has records and wasn't in the batch may be paused, or another member's. */
static bool pause_all(struct source *source, struct err *err)
{
    for (size_t i = 0; i < source->partition_count; i++) {
        struct source_partition *partition = source->partitions[i];

        if (partition->assigned && partition->trouble == SOURCE_FINE) {
            partition->is_paused = partition->in_batch || source_partition_near_end(partition, 0);
            source_unassign(partition);
        }
    }
    return source_apply(source, err);
}

/* The first partition may get a request of its own, and the others wait for its answer. */
static bool resume_all(struct source *source, struct err *err)
{
    source_set_pace(source, SOURCE_READING);
    for (size_t i = 0; i < source->partition_count; i++) {
        struct source_partition *partition = source->partitions[i];

        if (partition->is_paused) {
            source_resume(partition);
        }
    }
    return source_apply(source, err);
}

bool source_pause(struct source *source, int64_t *wait_ms, struct err *err)
{
    const int64_t lead = lead_ms(source);

    if (!source->is_paused && *wait_ms > 2 * lead && may_pause(source)) {
        source->is_paused = true;
        if (!pause_all(source, err)) {
            return false;
        }
    }
    if (source->is_paused && *wait_ms > lead) {
        *wait_ms -= lead;
    } else if (source->is_paused) {
        source->is_paused = false;
        source->batch_offsets = 0; /* if the tick finds nothing, there is no further pause */
        return resume_all(source, err);
    } else if (source->pace == SOURCE_READING && *wait_ms > 2 * lead) {
        source_fetch_slowly(source);
    }
    return true;
}
