/* The waits between the two looks, which keep a change that is under way from looking like drift.
 * They watch the job's topics: a partition's log[OFFSET_LOG_END] is its end as last asked, and
 * `from` is how far its records were read. */
#include "recover/compare.h"

#include "base/advice.h"
#include "base/clock.h"
#include "change/change.h"
#include "ledger/ledger_scratch.h"
#include "parts/serde/serde.h"
#include "parts/stage/batch_load.h"

#include <inttypes.h>
#include <time.h>

enum {
    TOPICS_POLL_MS = 500,
    SERVER_POLL_MS = 100,
    STALL_MS = 15000,    /* without progress for so long at least, a job or a standby is stopped */
    NEWEST_RECORDS = 16, /* a partition's newest event is among so many, behind tombstones */
};

static void compare_sleep(int64_t ms)
{
    const struct timespec nap = {.tv_sec = ms / 1000, .tv_nsec = ms % 1000 * 1000000};

    nanosleep(&nap, NULL);
}

static int64_t compare_stall_ms(const struct compare *compare)
{
    int64_t wait_ms = compare->survey->line.wait_ms;

    return wait_ms > STALL_MS ? wait_ms : STALL_MS;
}

/* ---- events ---- */

static bool compare_read_event(struct compare *compare, const rd_kafka_message_t *message,
                               struct event_time *time_out, struct err *err)
{
    const struct survey *survey = compare->survey;
    struct definition_input input = {.topic = (char *)(uintptr_t)rd_kafka_topic_name(message->rkt)};
    struct range range = {.partition = message->partition};
    const struct batch batch = {.definition.inputs = &input, .ranges = &range};
    struct records records = {0};
    struct batch_loader loader = {.records = &records, .patience = &survey->patience};
    struct change_schemas schemas = {0};
    struct change change = {0};
    bool ok = compare->scratch != NULL ||
              (ledger_scratch_open("", survey->config->job_name, false, &compare->scratch, err) &&
               serde_open(survey->config, compare->scratch, NULL, NULL, &compare->serde, err));

    loader.serde = compare->serde;
    ok = ok && batch_load_message(&loader, 0, message, err);
    if (ok) {
        change_read(&change, &schemas, &batch, &records, 0);
        *time_out = (struct event_time){.ms = change_source(&change)->time_ms,
                                        .lsn = change_source(&change)->lsn,
                                        .is_snapshot = change.is_snapshot_read};
    }
    change_deinit(&change);
    change_schemas_deinit(&schemas);
    records_deinit(&records);
    return ok;
}

/* ---- V3, the wait for Debezium ---- */

struct arrivals {
    struct compare *compare;
    int64_t looked_ms;
    int64_t late_ms; /* when an event from before the look has last arrived */
};

/* A partition's events are in the order of their commits. So its first new one tells whether any is
 * from before the look, and once one isn't, no later one is. A snapshot's time tells nothing. */
static bool arrivals_note(void *arg, struct survey_partition *partition,
                          const rd_kafka_message_t *message, struct err *err)
{
    struct arrivals *arrivals = arg;
    struct event_time time;

    if (message->payload == NULL) {
        return true;
    }
    if (!compare_read_event(arrivals->compare, message, &time, err)) {
        return false;
    }
    if (time.is_snapshot || (time.ms > 0 && time.ms <= arrivals->looked_ms)) {
        arrivals->late_ms = clock_monotonic_ms();
    } else {
        partition->own = arrivals; /* it has got past the look */
    }
    partition->until = message->offset + 1;
    return true;
}

/* Each late event shows that Debezium is still behind, so the time begins again. */
bool compare_await_debezium(struct compare *compare, int64_t looked_ms, struct err *err)
{
    struct survey *survey = compare->survey;
    const struct survey_side *inputs = &survey->partitions[SIDE_INPUTS];
    struct arrivals arrivals = {
        .compare = compare, .looked_ms = looked_ms, .late_ms = clock_monotonic_ms()};
    bool ok = survey_ask_log(survey, SIDE_INPUTS, OFFSET_LOG_END, err);

    while (ok && clock_monotonic_ms() - arrivals.late_ms < survey->line.wait_ms) {
        compare_tell(compare, "waiting for changes that are under way: %" PRId64 " s more (--wait)",
                     (arrivals.late_ms + survey->line.wait_ms - clock_monotonic_ms()) / 1000 + 1);
        compare_sleep(TOPICS_POLL_MS);
        for (size_t i = 0; i < inputs->count; i++) {
            inputs->items[i].from = inputs->items[i].log[OFFSET_LOG_END];
        }
        ok = survey_ask_log(survey, SIDE_INPUTS, OFFSET_LOG_END, err);
        for (size_t i = 0; i < inputs->count; i++) {
            struct survey_partition *partition = &inputs->items[i];

            partition->until =
                partition->own != NULL ? partition->from : partition->log[OFFSET_LOG_END];
        }
        ok =
            ok && survey_read(survey, SIDE_INPUTS, CLIENT_INPUT_LOG, arrivals_note, &arrivals, err);
    }
    for (size_t i = 0; i < inputs->count; i++) {
        inputs->items[i].from = 0; /* for compare_read_newest */
    }
    return ok;
}

/* ---- V4, the wait for the job ---- */

/* The copy has the offsets of the last batch that had rows. A later batch, of tombstones or dead
 * letters only, shows only in the group's marks, which never go ahead of the copy's rows. */
static int64_t partition_lag(const struct survey_partition *partition,
                             const struct shared_offsets *written)
{
    const struct shared_offset *row =
        shared_offsets_find(written, partition->topic, partition->partition);
    int64_t next = partition->log[OFFSET_LOG_START];

    /* Offsets of a topic that has been created again say nothing about today's records. */
    if (row != NULL && row->next_offset > next &&
        !shared_offset_is_of_other_topic(row, survey_topic_id(partition))) {
        next = row->next_offset;
    }
    if (partition->mark.ours && partition->mark.offset > next) {
        next = partition->mark.offset;
    }
    return next < partition->log[OFFSET_LOG_END] ? partition->log[OFFSET_LOG_END] - next : 0;
}

/* *behind_out: a partition that the job hasn't finished; NULL = there is none. */
static bool compare_ask_lag(struct compare *compare, int64_t *lag_out,
                            const struct survey_partition **behind_out, struct err *err)
{
    const struct survey_side *inputs = &compare->survey->partitions[SIDE_INPUTS];
    struct shared_offsets written = {0};
    bool ok = diff_ask_offsets(compare->diff, &written, err);

    *lag_out = 0;
    *behind_out = NULL;
    for (size_t i = 0; ok && i < inputs->count; i++) {
        int64_t lag = partition_lag(&inputs->items[i], &written);

        *lag_out += lag;
        *behind_out = lag > 0 ? &inputs->items[i] : *behind_out;
    }
    shared_offsets_deinit(&written);
    return ok;
}

bool compare_await_job(struct compare *compare, struct err *err)
{
    struct survey *survey = compare->survey;
    int64_t stall_ms = compare_stall_ms(compare) + 2 * survey->config->batch_interval_ms;
    int64_t moved_ms = clock_monotonic_ms();
    int64_t lag_before = INT64_MAX;

    if (!survey_ask_log(survey, SIDE_INPUTS, OFFSET_LOG_START, err) ||
        !survey_ask_log(survey, SIDE_INPUTS, OFFSET_LOG_END, err)) {
        return false;
    }
    for (;;) {
        const struct survey_partition *behind;
        int64_t lag;

        if (!compare_ask_lag(compare, &lag, &behind, err)) {
            return false;
        }
        if (behind == NULL) {
            return true;
        }
        moved_ms = lag < lag_before ? clock_monotonic_ms() : moved_ms;
        lag_before = lag;
        if (clock_monotonic_ms() - moved_ms > stall_ms) {
            return err_set(err, ERR_TEMPORARY, 0,
                           "some rows differ, but the job hasn't written all of '%s'[%" PRId32
                           "], and has made no progress for %" PRId64 " s. Start it, or see what "
                           "holds it up (%s), and try again",
                           behind->topic, behind->partition, stall_ms / 1000,
                           advice_command("status").text);
        }
        compare_tell(compare, "waiting for the job to write %" PRId64 " more records", lag);
        compare_sleep(SERVER_POLL_MS);
        if (!survey_ask_marks(survey, OFFSETS_AS_THEY_ARE, err)) {
            return false;
        }
    }
}

/* ---- V5, the standby ---- */

static bool newest_note(void *arg, struct survey_partition *partition,
                        const rd_kafka_message_t *message, struct err *err)
{
    struct compare *compare = arg;
    struct event_time *newest = &compare->newest;
    struct event_time time;

    (void)partition;
    if (!compare_read_event(compare, message, &time, err)) {
        return false;
    }
    newest->lsn = time.lsn > newest->lsn ? time.lsn : newest->lsn;
    newest->ms = !time.is_snapshot && time.ms > newest->ms ? time.ms : newest->ms;
    return true;
}

/* The job can't have applied a newer event than its topics have. */
static bool compare_read_newest(struct compare *compare, struct err *err)
{
    struct survey *survey = compare->survey;
    const struct survey_side *inputs = &survey->partitions[SIDE_INPUTS];

    if (!survey_ask_log(survey, SIDE_INPUTS, OFFSET_LOG_START, err) ||
        !survey_ask_log(survey, SIDE_INPUTS, OFFSET_LOG_END, err)) {
        return false;
    }
    for (size_t i = 0; i < inputs->count; i++) {
        struct survey_partition *partition = &inputs->items[i];

        partition->until = partition->log[OFFSET_LOG_END];
        if (partition->from < partition->until - NEWEST_RECORDS) {
            partition->from = partition->until - NEWEST_RECORDS;
        }
        if (partition->from < partition->log[OFFSET_LOG_START]) {
            partition->from = partition->log[OFFSET_LOG_START];
        }
    }
    return survey_read(survey, SIDE_INPUTS, CLIENT_INPUT_LOG, newest_note, compare, err);
}

/* An event's LSN lies before that of its COMMIT, so the time of the commit counts, too. A standby
 * that has replayed no commit since its start doesn't know that time. */
bool compare_await_replay(void *arg, struct err *err)
{
    struct compare *compare = arg;
    const struct server_facts *source = &compare->diff->source;
    int64_t begun_ms = clock_monotonic_ms();

    if (!source->is_standby) {
        return true;
    }
    if (!compare_read_newest(compare, err)) {
        return false;
    }
    while (diff_ask_source(compare->diff, err)) {
        if (!source->is_standby ||
            (source->replay_lsn >= compare->newest.lsn &&
             (source->replay_ms == 0 || source->replay_ms >= compare->newest.ms))) {
            return true;
        }
        if (clock_monotonic_ms() - begun_ms > compare_stall_ms(compare)) {
            return err_set(
                err, ERR_TEMPORARY, 0,
                "source.database is a standby that stays behind the copy: try again when "
                "it has caught up, or name the primary");
        }
        compare_tell(compare, "waiting for the standby to replay what the copy has");
        compare_sleep(SERVER_POLL_MS);
    }
    return false;
}
