/* Readings that were waited for too long, in the batch under way.
 *
 *     slower than the others ──► another consumer
 *     silent for too long    ──► a fresh consumer ──► … ──► the batch failed: rest, then again
 *
 * Readings that fail in the same look share a fresh consumer and an event: a dead leader of 300
 * partitions makes one of each. */
#include "job/guards/slow_fetch.h"

#include "base/clamp.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/wait.h"
#include "job/core/reader.h"
#include "job/core/source_partition.h"
#include "job/core/topics.h"
#include "job/guards/slow_fetch_rules.h"
#include "job/guards/slow_fetch_second.h"
#include "job/guards/topic_pause.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

enum { LOOK_MS_MIN = 50, LOOK_MS_MAX = 1000, SILENT_MS = 1000 };
enum { NAMES_SIZE = 400, NOTE_SIZE = 800, NAMED_MAX = 3 };
enum { SPARED_MAX = 63 }; /* so often a partition goes without a second reader at most */

static const char *topic_of(const struct reader *reader, size_t index)
{
    const struct batch *batch = &reader->active->plan;

    return batch->definition.inputs[batch->ranges[index].input].topic;
}

/* How many readings are in that state; their indexes go to `indexes_out` (room for all, or
 * NULL). */
static size_t list_readings(const struct reader *reader, enum slow_fetch_state state,
                            size_t *indexes_out)
{
    size_t count = 0;

    for (size_t i = 0; i < reader->count; i++) {
        if (reader->readings[i].slow.state == state) {
            if (indexes_out != NULL) {
                indexes_out[count] = i;
            }
            count++;
        }
    }
    return count;
}

/* The partitions of those readings in words: "'x'[1] from offset 5, … and 17 more". */
static void name_readings(const struct reader *reader, const size_t *indexes, size_t count,
                          char *text, size_t size)
{
    size_t used = 0;

    text[0] = '\0';
    for (size_t i = 0; i < count && i < NAMED_MAX && used < size; i++) {
        const struct source_reading *reading = &reader->readings[indexes[i]];
        int wrote = snprintf(text + used, size - used, "%s'%s'[%" PRId32 "] from offset %" PRId64,
                             i > 0 ? ", " : "", topic_of(reader, indexes[i]),
                             reading->range.partition, reading->next);

        used += wrote > 0 ? (size_t)wrote : 0;
    }
    if (count > NAMED_MAX && used < size) {
        snprintf(text + used, size - used, " and %zu more", count - NAMED_MAX);
    }
}

/* ── events ──────────────────────────────────────────────────────────────────────────────────── */

struct note {
    const struct reader *reader;
    enum ledger_event_kind kind;
    char text[NOTE_SIZE];
};

static bool note_steps(void *arg, struct err *err)
{
    const struct note *note = arg;
    struct runtime *runtime = note->reader->runtime;

    return runtime_event(runtime, note->kind, note->reader->active->plan.number, err, "%s",
                         note->text);
}

/* Waits while the disk is full: trouble with brokers must not become the end because of it. */
__attribute__((format(printf, 4, 5))) static bool note(const struct reader *reader,
                                                       enum ledger_event_kind kind, struct err *err,
                                                       const char *format, ...)
{
    struct note note = {.reader = reader, .kind = kind};
    va_list args;

    va_start(args, format);
    vsnprintf(note.text, sizeof(note.text), format, args);
    va_end(args);
    return runtime_transaction(reader->runtime, note_steps, &note, err);
}

bool slow_fetch_note_empty(const struct reader *reader, const struct source_reading *reading,
                           int64_t from, struct err *err)
{
    return note(reader, EVENT_GAP, err,
                "input '%s'[%d]: nothing readable between %" PRId64 " and %" PRId64 " (compacted)",
                reading->partition->topic, (int)reading->range.partition, from,
                reading->range.until);
}

/* ── slower than the others ──────────────────────────────────────────────────────────────────── */

/* If a broker is slow on every connection, a second reader only throws away the answer that was on
 * its way. So back off: after 1, 2, 3 … second readers in vain, the partition goes without one 1,
 * 3, 7 … times. */
static bool is_spared(struct source_reading *reading)
{
    struct slow_fetch_partition *partition = &reading->partition->slow;

    reading->slow.was_slower = true;
    if (partition->spared > 0) {
        partition->spared--;
        return true;
    }
    return reading->partition->trouble != SOURCE_FINE || reading->partition->waiting;
}

static bool help_slower(struct reader *reader, int64_t now_ms, struct err *err)
{
    const struct speculation_settings *settings = &reader->config.speculation;
    size_t *slower;
    size_t count = 0;
    size_t found;
    bool ok = true;

    if (!settings->enabled || now_ms - reader->slow.compared_ms < settings->interval_ms ||
        !slow_fetch_second_can_begin(reader->source)) {
        return true;
    }
    reader->slow.compared_ms = now_ms;
    slower = mem_array(reader->count, sizeof(*slower));
    found = slow_fetch_rules_compare(settings, reader->readings, reader->count, slower);
    for (size_t i = 0; i < found; i++) {
        struct source_reading *reading = &reader->readings[slower[i]];

        if (!is_spared(reading)) {
            slower[count++] = slower[i];
            reading->slow.second_from = reading->next;
            reading->slow.second_at_ms = reading->waited_ms;
            log_debug("input %s[%" PRId32
                      "] is slow: a second consumer reads on from offset %" PRId64,
                      reading->partition->topic, reading->range.partition, reading->next);
        }
    }
    ok = count == 0 || slow_fetch_second_begin(reader->source, slower, count, false, err);
    free(slower);
    return ok;
}

void slow_fetch_end(const struct reader *reader)
{
    for (size_t i = 0; i < reader->count; i++) {
        const struct source_reading *reading = &reader->readings[i];
        int64_t first_ms = reading->slow.second_at_ms;
        int64_t second_ms = reading->waited_ms - first_ms;
        struct slow_fetch_partition *partition;

        if (first_ms == 0 || !reading->done) {
            continue;
        }
        partition = &reading->partition->slow;
        partition->vain = second_ms < first_ms ? 0 : 2 * partition->vain + 1;
        partition->vain = partition->vain < SPARED_MAX ? partition->vain : SPARED_MAX;
        partition->spared = partition->vain;
        log_info("input %s[%" PRId32 "] was slow: waited %" PRId64 " ms; from offset %" PRId64
                 " on a second consumer brought the rest, after %" PRId64 " ms",
                 reading->partition->topic, reading->range.partition, first_ms,
                 reading->slow.second_from, second_ms);
    }
}

/* ── a failed attempt ────────────────────────────────────────────────────────────────────────── */

static struct slow_fetch_limits limits_of(const struct reader *reader)
{
    return (struct slow_fetch_limits){.timeout_ms = reader->config.fetch_timeout_ms,
                                      .failures_max = reader->config.task_max_failures};
}

static bool tell_attempt(struct reader *reader, const size_t *failed, size_t count, struct err *err)
{
    struct slow_fetch_limits limits = limits_of(reader);
    int64_t waited_ms =
        slow_fetch_rules_attempt_ms(&limits, reader->readings[failed[0]].slow.rests);
    int64_t failures = 0;
    char names[NAMES_SIZE];

    for (size_t i = 0; i < count; i++) {
        int64_t some = reader->readings[failed[i]].slow.failures;

        failures = some > failures ? some : failures;
    }
    name_readings(reader, failed, count, names, sizeof(names));
    if (failures == 0) {
        log_notice("batch %" PRId64 " begins again: input %s", reader->active->plan.number, names);
        return true;
    }
    log_warning("batch %" PRId64 ": input %s: nothing came within %" PRId64
                " ms from the brokers (failure %" PRId64 " of %" PRId64
                " allowed); the job tries again with a new Kafka consumer",
                reader->active->plan.number, names, waited_ms, failures, limits.failures_max);
    return note(reader, EVENT_ATTEMPT, err,
                "input %s: nothing came within %" PRId64 " ms, failure %" PRId64 " of %" PRId64
                "; reading on with a fresh consumer",
                names, waited_ms, failures, limits.failures_max);
}

/* Those that have failed go on with a fresh consumer; later, while too many old ones are open. */
static bool replace_silent(struct reader *reader, struct err *err)
{
    size_t *failed = mem_array(reader->count, sizeof(*failed));
    size_t count = list_readings(reader, SLOW_MOVING, failed);
    bool can_begin = slow_fetch_second_can_begin(reader->source);
    bool ok = true;

    reader->is_paused = count > 0 && !can_begin && source_has_replaced(reader->source);
    if (count > 0 && can_begin) {
        ok = tell_attempt(reader, failed, count, err) &&
             slow_fetch_second_begin(reader->source, failed, count, true, err);
        for (size_t i = 0; i < count; i++) {
            reader->readings[failed[i]].slow.state = SLOW_RUNNING;
            reader->readings[failed[i]].silent_ms = 0;
        }
    }
    free(failed);
    return ok;
}

static bool tell_failure(struct reader *reader, struct err *err)
{
    struct slow_fetch_limits limits = limits_of(reader);
    size_t *resting = mem_array(reader->count, sizeof(*resting));
    size_t count = list_readings(reader, SLOW_RESTING, resting);
    int64_t rest_ms = reader->slow.rest_until_ms - clock_monotonic_ms();
    int64_t waited_ms =
        slow_fetch_rules_attempt_ms(&limits, reader->readings[resting[0]].slow.rests - 1);
    char names[NAMES_SIZE];

    rest_ms = rest_ms > 0 ? rest_ms : 0;
    name_readings(reader, resting, count, names, sizeof(names));
    free(resting);
    log_error("batch %" PRId64 " failed: input %s: nothing came within %" PRId64
              " ms from the brokers, in %" PRId64 " attempts (task.max.failures). The job skips no "
              "record, and tries the batch again in %" PRId64 " ms",
              reader->active->plan.number, names, waited_ms, limits.failures_max, rest_ms);
    return note(reader, EVENT_FAILURE, err,
                "batch %" PRId64 " failed: input %s: nothing came within %" PRId64 " ms in %" PRId64
                " attempts; kept, begins again in %" PRId64 " ms",
                reader->active->plan.number, names, waited_ms, limits.failures_max, rest_ms);
}

/* ── a topic that is gone ────────────────────────────────────────────────────────────────────── */

/* ERR_DECISION: a reading has given nothing for a while, and its topic hasn't been there for so
 * long, or has no leader. librdkafka waits for ever for a topic that was deleted. */
static bool check_topics(struct reader *reader, int64_t now_ms, struct err *err)
{
    struct topics *topics = reader->topics;
    int64_t missing_ms = topic_pause_may_add(topics) ? TOPIC_GONE_MS : TOPIC_MISSING_MS;
    struct patience patience = loop_patience(&reader->runtime->loop, METADATA_WAIT_MS);
    struct err trouble; /* brokers that are away are told of elsewhere */
    bool ok = true;

    if (now_ms - reader->slow.topics_ms < SILENT_MS) {
        return true;
    }
    for (size_t i = 0; ok && i < reader->count; i++) {
        if (reader->readings[i].done || reader->readings[i].silent_ms < SILENT_MS) {
            continue;
        }
        if (reader->slow.topics_ms != now_ms) {
            reader->slow.topics_ms = now_ms;
            if (!topic_sides_refresh(&topics->metadata, &patience, &trouble)) {
                return true;
            }
        }
        ok = topic_pause_check_missing(topics, topic_of(reader, i), missing_ms, err);
        if (ok && topic_pause_may_add(topics)) {
            ok = topic_pause_check_leader(topics, topic_of(reader, i), err);
        }
    }
    return ok;
}

/* ── all of it ───────────────────────────────────────────────────────────────────────────────── */

static void tell_arrivals(const struct reader *reader)
{
    for (size_t i = 0; i < reader->count; i++) {
        const struct source_reading *reading = &reader->readings[i];

        if (reading->slow.state == SLOW_RESTING && reading->slow.arrivals != reading->arrivals) {
            log_notice("batch %" PRId64 ": input '%s'[%" PRId32 "] gives records again",
                       reader->active->plan.number, topic_of(reader, i), reading->range.partition);
        }
    }
}

/* Not too often, so that readings which time out close together share one fresh consumer. */
static int64_t look_every_ms(const struct reader *reader)
{
    return clamp(reader->config.fetch_timeout_ms / 10, LOOK_MS_MIN, LOOK_MS_MAX);
}

bool slow_fetch_step(struct reader *reader, bool idle, bool *consumers_ended_out, struct err *err)
{
    struct slow_fetch_limits limits = limits_of(reader);
    int64_t now_ms = clock_monotonic_ms();
    bool failed;

    if (idle && source_has_replaced(reader->source)) {
        slow_fetch_second_close(reader->source);
        *consumers_ended_out = true;
    }
    if (!help_slower(reader, now_ms, err)) {
        return false;
    }
    if (!reader->is_paused && now_ms - reader->slow.looked_ms < look_every_ms(reader)) {
        return true;
    }
    reader->slow.looked_ms = now_ms;
    if (!check_topics(reader, now_ms, err)) {
        return false;
    }
    tell_arrivals(reader);
    failed =
        slow_fetch_rules_judge(&reader->slow, &limits, reader->readings, reader->count, now_ms);
    reader->silent_count = list_readings(reader, SLOW_RESTING, NULL);
    if (failed && !tell_failure(reader, err)) {
        return false;
    }
    return replace_silent(reader, err);
}
