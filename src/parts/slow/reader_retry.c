/* The read tasks of the batch under way.
 *
 *     asked, for each look at a range ─► look, now and then ─┬─► failed: a fresh consumer
 *                                                            └─► the batch failed: rest, then again
 *
 * Tasks that fail in the same look share a fresh consumer and an event: a dead leader of 300
 * partitions makes one of each. */
#include "parts/slow/reader_retry.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/wait.h"
#include "parts/held/held.h"
#include "core/topics_leaders.h"
#include "core/topics_there.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

enum { LOOK_MS_MIN = 50, LOOK_MS_MAX = 1000, SILENT_MS = 1000 };
enum { NAMES_SIZE = 400, NOTE_SIZE = 800, NAMED_MAX = 3 };

void reader_retry_begin(struct reader *reader)
{
    reader->task_room = mem_array(reader->part_count, sizeof(*reader->task_room));
    reader->task_some = mem_array(reader->part_count, sizeof(*reader->task_some));
    retry_policy_init(&reader->tasks, reader->task_room, reader->part_count,
                      reader->runtime->config->fetch_timeout_ms,
                      reader->runtime->config->task_max_failures);
    reader->tasks_looked_ms = wait_now_ms();
}

void reader_retry_end(struct reader *reader)
{
    free(reader->task_room);
    free(reader->task_some);
    reader->task_room = NULL;
    reader->task_some = NULL;
    reader->tasks = (struct retry_policy){0};
}

void reader_retry_asked(struct reader *reader, size_t part, const struct source_taken *taken)
{
    enum read_task_found found = READ_TASK_EXCUSED;

    if (taken->done) {
        found = READ_TASK_FINISHED;
    } else if (taken->count > 0 || taken->moved) {
        found = READ_TASK_CAME;
    } else if (taken->waiting) {
        found = READ_TASK_NOTHING;
    }
    if (reader->tasks.tasks[part].state == READ_TASK_RESTING && found != READ_TASK_NOTHING &&
        found != READ_TASK_EXCUSED) {
        log_notice("batch %" PRId64 ": input '%s'[%" PRId32 "] gives records again",
                   reader->active->plan.number,
                   reader->active->plan.definition.inputs[reader->parts[part].input].topic,
                   reader->parts[part].partition);
    }
    retry_policy_note(&reader->tasks, part, found, wait_now_ms());
}

bool reader_retry_must_pause(const struct reader *reader)
{
    return source_has_replaced(reader->source) && !source_can_retry(reader->source) &&
           retry_policy_list(&reader->tasks, READ_TASK_FAILED, NULL) > 0;
}

/* The partitions of those tasks in words: "'x'[1] from offset 5, … and 17 more". */
static void name_them(const struct reader *reader, const size_t *reads, size_t count, char *text,
                      size_t size)
{
    size_t used = 0;

    text[0] = '\0';
    for (size_t i = 0; i < count && i < NAMED_MAX && used < size; i++) {
        const struct range *range = &reader->parts[reads[i]];
        int wrote =
            snprintf(text + used, size - used, "%s'%s'[%" PRId32 "] from offset %" PRId64,
                     i > 0 ? ", " : "", reader->active->plan.definition.inputs[range->input].topic,
                     range->partition, source_position(reader->source, reads[i]));

        used += wrote > 0 ? (size_t)wrote : 0;
    }
    if (count > NAMED_MAX && used < size) {
        snprintf(text + used, size - used, " and %zu more", count - NAMED_MAX);
    }
}

/* ── events ──────────────────────────────────────────────────────────────────────────────────── */

struct note {
    struct reader *reader;
    enum ledger_event_kind kind;
    char text[NOTE_SIZE];
};

static bool note_steps(void *arg, struct err *err)
{
    const struct note *note = arg;
    struct runtime *runtime = note->reader->runtime;

    return ledger_event(runtime->ledger, note->kind, note->reader->active->plan.number,
                        clock_wall_ms(&runtime->clock), err, "%s", note->text);
}

/* Waits while the disk is full: trouble with brokers must not become the end because of it. */
__attribute__((format(printf, 4, 5))) static bool note(struct reader *reader,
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

/* ── a failed attempt ────────────────────────────────────────────────────────────────────────── */

static int64_t most_failures(const struct reader *reader, const size_t *reads, size_t count)
{
    int64_t most = 0;

    for (size_t i = 0; i < count; i++) {
        int64_t failures = reader->tasks.tasks[reads[i]].failures;

        most = failures > most ? failures : most;
    }
    return most;
}

/* Those that have failed begin again with a fresh consumer. */
static bool begin_again(struct reader *reader, struct err *err)
{
    size_t *failed = reader->task_some;
    size_t count = retry_policy_list(&reader->tasks, READ_TASK_FAILED, failed);
    int64_t failures = most_failures(reader, failed, count);
    int64_t waited_ms;
    char names[NAMES_SIZE];

    if (count == 0 || !source_can_retry(reader->source)) {
        return true; /* later: see reader_retry_must_pause */
    }
    name_them(reader, failed, count, names, sizeof(names));
    waited_ms = retry_policy_attempt_ms(&reader->tasks, reader->tasks.tasks[failed[0]].rests);
    if (failures == 0) {
        log_notice("batch %" PRId64 " begins again: input %s", reader->active->plan.number, names);
    } else {
        log_warning(
            "batch %" PRId64 ": input %s: nothing came within %" PRId64 " ms (failure %" PRId64
            " of %" PRId64 " allowed); reading on with a fresh consumer",
            reader->active->plan.number, names, waited_ms, failures, reader->tasks.failures_max);
        if (!note(reader, EVENT_ATTEMPT, err,
                  "input %s: nothing came within %" PRId64 " ms, failure %" PRId64 " of %" PRId64
                  "; reading on with a fresh consumer",
                  names, waited_ms, failures, reader->tasks.failures_max)) {
            return false;
        }
    }
    if (!source_retry(reader->source, failed, count, err)) {
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        retry_policy_restarted(&reader->tasks, failed[i]);
    }
    return true;
}

/* ── a topic that is gone ────────────────────────────────────────────────────────────────────── */

/* ERR_DECISION: a range has given nothing for a while, and its topic hasn't been there for so
 * long, or has no leader. */
static bool check_topics(const struct reader *reader, int64_t missing_ms, struct err *err)
{
    bool ok = true;

    for (size_t i = 0; ok && i < reader->tasks.count; i++) {
        const char *topic = reader->active->plan.definition.inputs[reader->parts[i].input].topic;

        ok = reader->tasks.tasks[i].waited_ms < SILENT_MS ||
             (topics_check_missing(reader->topics, topic, missing_ms, err) &&
              (!topics_may_hold(reader->topics) ||
               topics_leaders_check(reader->topics, topic, err)));
    }
    return ok;
}

static bool is_any_silent(const struct reader *reader)
{
    for (size_t i = 0; i < reader->tasks.count; i++) {
        if (reader->tasks.tasks[i].waited_ms >= SILENT_MS) {
            return true;
        }
    }
    return false;
}

/* librdkafka waits for ever for a topic that was deleted. */
static bool look_for_missing(struct reader *reader, int64_t now_ms, struct err *err)
{
    struct patience patience = loop_patience(&reader->runtime->loop, METADATA_WAIT_MS);
    struct err trouble; /* brokers that are away are told of elsewhere */

    if (now_ms - reader->topics_looked_ms < SILENT_MS || !is_any_silent(reader)) {
        return true;
    }
    reader->topics_looked_ms = now_ms;
    return !topic_sides_refresh(&reader->topics->metadata, &patience, &trouble) ||
           check_topics(reader, topics_may_hold(reader->topics) ? TOPIC_GONE_MS : TOPIC_MISSING_MS,
                        err);
}

/* ── the batch ───────────────────────────────────────────────────────────────────────────────── */

static bool batch_failed(struct reader *reader, struct err *err)
{
    size_t *resting = reader->task_some;
    size_t count = retry_policy_list(&reader->tasks, READ_TASK_RESTING, resting);
    int64_t rest_ms = reader->tasks.rest_until_ms - wait_now_ms();
    int64_t waited_ms =
        retry_policy_attempt_ms(&reader->tasks, reader->tasks.tasks[resting[0]].rests - 1);
    char names[NAMES_SIZE];

    rest_ms = rest_ms > 0 ? rest_ms : 0;
    name_them(reader, resting, count, names, sizeof(names));
    log_error("batch %" PRId64 " failed: input %s: nothing came within %" PRId64 " ms in %" PRId64
              " attempts (task.max.failures); the batch is kept and begins again "
              "in %" PRId64 " ms",
              reader->active->plan.number, names, waited_ms, reader->tasks.failures_max, rest_ms);
    return note(reader, EVENT_FAILURE, err,
                "batch %" PRId64 " failed: input %s: nothing came within %" PRId64 " ms in %" PRId64
                " attempts; kept, begins again in %" PRId64 " ms",
                reader->active->plan.number, names, waited_ms, reader->tasks.failures_max, rest_ms);
}

/* Not too often: those whose time is over soon after another's fail with it. */
static int64_t look_every_ms(const struct reader *reader)
{
    int64_t some_ms = reader->tasks.timeout_ms / 10;

    return some_ms < LOOK_MS_MIN ? LOOK_MS_MIN : some_ms > LOOK_MS_MAX ? LOOK_MS_MAX : some_ms;
}

bool reader_retry_step(struct reader *reader, bool idle, bool *consumers_ended_out, struct err *err)
{
    int64_t now_ms = wait_now_ms();
    enum retry_policy_verdict verdict;

    *consumers_ended_out = idle && source_has_replaced(reader->source);
    if (*consumers_ended_out) {
        source_close_replaced(reader->source);
    }
    if (now_ms - reader->tasks_looked_ms < look_every_ms(reader)) {
        return true;
    }
    reader->tasks_looked_ms = now_ms;
    if (!look_for_missing(reader, now_ms, err)) {
        return false;
    }
    verdict = retry_policy_judge(&reader->tasks, now_ms);
    switch (verdict) {
    case RETRY_POLICY_GO_ON:
        return true;
    case RETRY_POLICY_EXPIRED:
        return batch_failed(reader, err) && begin_again(reader, err);
    case RETRY_POLICY_FAILED:
    case RETRY_POLICY_RESTED:
        return begin_again(reader, err);
    }
    return true;
}

size_t reader_retry_silent(const struct reader *reader)
{
    return retry_policy_list(&reader->tasks, READ_TASK_RESTING, NULL);
}
