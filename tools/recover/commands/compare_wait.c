/* The waits between the two looks, which keep a change that is under way from looking like drift.
 * They watch the job's topics: a partition's log[OFFSET_LOG_END] is its end as last asked, and
 * `from` is how far its records were read. */
#include "recover/commands/compare.h"

#include "base/advice.h"
#include "base/clock.h"
#include "base/strbuf.h"
#include "job/serde/serde.h"
#include "job/stage/batch_load.h"
#include "ledger/ledger_scratch.h"
#include "table/change/change.h"

#include <unistd.h>
#include <inttypes.h>

#define HEARTBEAT_TABLE "debezium_heartbeat"

enum {
    TOPICS_POLL_MS = 500,
    SERVER_POLL_MS = 100,
    STALL_MS = 15000,    /* without progress for so long at least, a job or a standby is stopped */
    NEWEST_RECORDS = 16, /* a partition's newest event is among so many, behind tombstones */
};

static int64_t compare_stall_ms(const struct compare *compare)
{
    int64_t wait_ms = compare->survey->line.wait_ms;

    return wait_ms > STALL_MS ? wait_ms : STALL_MS;
}

/* ---- events ---- */

typedef void (*event_found)(void *arg, struct survey_partition *partition,
                            const struct change *change);

struct event_reading {
    struct compare *compare;
    event_found found;
    void *arg;
};

static bool event_read(void *arg, struct survey_partition *partition,
                       const rd_kafka_message_t *message, struct err *err)
{
    const struct event_reading *reading = arg;
    struct compare *compare = reading->compare;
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
    if (ok && message->payload != NULL) {
        change_read(&change, &schemas, &batch, &records, 0);
        reading->found(reading->arg, partition, &change);
    }
    change_deinit(&change);
    change_schemas_deinit(&schemas);
    records_deinit(&records);
    return ok;
}

/* As survey_read, without tombstones. */
static bool compare_read_events(struct compare *compare, event_found found, void *arg,
                                struct err *err)
{
    struct event_reading reading = {.compare = compare, .found = found, .arg = arg};

    return survey_read(compare->survey, SIDE_INPUTS, CLIENT_INPUT_LOG, event_read, &reading, err);
}

/* Reads each partition's last records, from its `from` on. */
static bool compare_read_newest(struct compare *compare, event_found found, void *arg,
                                struct err *err)
{
    struct survey *survey = compare->survey;
    const struct survey_side *inputs = &survey->partitions[SIDE_INPUTS];

    if (!survey_ask_span(survey, SIDE_INPUTS, OFFSET_LOG_END, err)) {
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
    return compare_read_events(compare, found, arg, err);
}

/* ---- V3, the wait for Debezium ---- */

struct arrivals {
    int64_t looked_ms;
    int64_t late_ms; /* when an event from before the look has last arrived */
};

/* A partition's events are in the order of their commits. So its first new one tells whether any is
 * from before the look, and once one isn't, no later one is. A snapshot's time tells nothing. */
static void arrivals_note(void *arg, struct survey_partition *partition,
                          const struct change *change)
{
    struct arrivals *arrivals = arg;
    int64_t time_ms = change_source(change)->time_ms;

    if (change->is_snapshot_read || (time_ms > 0 && time_ms <= arrivals->looked_ms)) {
        arrivals->late_ms = clock_monotonic_ms();
    } else {
        partition->own = arrivals; /* it has got past the look */
    }
    partition->until = change->record->offset + 1;
}

/* Each late event shows that Debezium is still behind, so the time begins again. */
static bool arrivals_await(struct compare *compare, int64_t looked_ms, struct err *err)
{
    struct survey *survey = compare->survey;
    const struct survey_side *inputs = &survey->partitions[SIDE_INPUTS];
    struct arrivals arrivals = {.looked_ms = looked_ms, .late_ms = clock_monotonic_ms()};
    bool ok = survey_ask_log(survey, SIDE_INPUTS, OFFSET_LOG_END, err);

    while (ok && clock_monotonic_ms() - arrivals.late_ms < survey->line.wait_ms) {
        compare_tell(compare, "waiting for changes that are under way: %" PRId64 " s more (--wait)",
                     (arrivals.late_ms + survey->line.wait_ms - clock_monotonic_ms()) / 1000 + 1);
        usleep(TOPICS_POLL_MS * 1000);
        for (size_t i = 0; i < inputs->count; i++) {
            inputs->items[i].from = inputs->items[i].log[OFFSET_LOG_END];
        }
        ok = survey_ask_log(survey, SIDE_INPUTS, OFFSET_LOG_END, err);
        for (size_t i = 0; i < inputs->count; i++) {
            struct survey_partition *partition = &inputs->items[i];

            partition->until =
                partition->own != NULL ? partition->from : partition->log[OFFSET_LOG_END];
        }
        ok = ok && compare_read_events(compare, arrivals_note, &arrivals, err);
    }
    for (size_t i = 0; i < inputs->count; i++) {
        inputs->items[i].from = 0; /* for compare_read_newest */
    }
    return ok;
}

/* ---- V9, the proof; V11, the right source ---- */

/* What the newest events of the job's topics tell. */
struct proof {
    struct server_facts looked; /* the source, after the first look */
    struct strlist connectors;  /* the topic.prefix of each that has got beyond the look */
    bool has_records;
    bool needs_source_time; /* the look has no log position, so only that time can tell */
    uint32_t highest_xid;   /* 0 = no event tells */

    /* The latest event that has a log position. After a restore that isn't the highest one. */
    struct source_position latest; /* with its record's time */
    char *latest_row;              /* of diff_event_row */

    /* The latest streamed event of MySQL. A snapshot's position names no change. */
    struct source_position streamed;
    char *streamed_file; /* NULL = there is none */
    int64_t streamed_server_id;
    struct strlist prefixes; /* of all events. One proves nothing for another connector */
};

static void proof_note(void *arg, struct survey_partition *, const struct change *change)
{
    struct proof *proof = arg;
    const struct change_source *source = change_source(change);
    const char *connector = source->prefix != NULL ? source->prefix : "";
    const struct source_position at = {.time_ms = change->record->timestamp_ms,
                                       .order = source->position.at.order};

    proof->has_records = true;
    strlist_add_once(&proof->prefixes, mem_text(connector));
    if (proof->highest_xid == 0 || xid_is_newer(&proof->looked, source->xid, proof->highest_xid)) {
        proof->highest_xid = source->xid;
    }
    if (at.order > 0 && !source_position_is_after(proof->latest, at)) {
        proof->latest = at;
        free(proof->latest_row);
        proof->latest_row = diff_event_row(change);
    }
    if (source->file != NULL && !change->is_snapshot_read && source->snapshot == SNAPSHOT_NONE &&
        !source_position_is_after(proof->streamed, source->position.at)) {
        proof->streamed = source->position.at;
        proof->streamed_server_id = source->server_id;
        free(proof->streamed_file);
        proof->streamed_file = mem_text(source->file);
    }
    /* The time counts, too: an event from before a restore may have a higher position. */
    if (!change->is_snapshot_read && at.order >= proof->looked.lsn &&
        (source->time_ms > 0 || proof->needs_source_time ? source->time_ms : at.time_ms) >=
            proof->looked.now_ms) {
        strlist_add_once(&proof->connectors, mem_text(connector));
    }
}

/* One connector's event says nothing about another's tables. */
static bool proof_holds(const struct proof *proof, const struct diff *diff)
{
    for (size_t i = 0; i < diff->count; i++) {
        const struct source_table *source = diff->tables[i].source_table;

        if (diff->tables[i].candidates.count > 0 && source != NULL && source->prefix[0] != '\0' &&
            !strlist_has(&proof->connectors, source->prefix)) {
            return false;
        }
    }
    return proof->connectors.count > 0;
}

/* The job copies the guide's heartbeat. That doesn't help if events lack their log position. */
static bool proof_is_due(const struct proof *proof, const struct diff *diff)
{
    for (size_t i = 0; i < diff->count; i++) {
        const char *dot = strrchr(diff->tables[i].name, '.');

        if (dot != NULL && strcmp(dot + 1, HEARTBEAT_TABLE) == 0 &&
            diff->tables[i].relations[IN_SOURCE].id != 0) {
            return proof->latest.order > 0 || !proof->has_records;
        }
    }
    return false;
}

/* Gives the heartbeat time until `until_ms`, which may be over. */
static bool proof_await(struct proof *proof, struct compare *compare, int64_t until_ms,
                        struct err *err)
{
    while (compare_read_newest(compare, proof_note, proof, err)) {
        if (proof_holds(proof, compare->diff)) {
            usleep(TOPICS_POLL_MS * 1000); /* for earlier events that this one has overtaken */
            return true;
        }
        if (!proof_is_due(proof, compare->diff) || clock_monotonic_ms() >= until_ms) {
            return true;
        }
        compare_tell(compare, "waiting for an event of " HEARTBEAT_TABLE);
        usleep(TOPICS_POLL_MS * 1000);
    }
    return false;
}

/* An event of MySQL counts for V9, the proof, by its time alone. That doesn't tell the server. */
static void proof_judge_server(const struct proof *proof, struct compare *compare)
{
    const struct command_line *line = &compare->survey->line;
    struct diff *diff = compare->diff;

    if (!diff->is_mysql) {
        diff->is_right_source = line->force || diff->is_caught_up ||
                                (line->deletes && proof->latest_row != NULL &&
                                 diff_source_has_row(diff, proof->latest_row));
        return;
    }
    diff->is_right_source = line->force;
    diff->is_unproven_server =
        compare->is_repair && !line->force &&
        (proof->streamed_file == NULL || proof->prefixes.count > 1 ||
         !diff_source_has_event(diff, proof->streamed_file, proof->streamed.order,
                                proof->streamed_server_id));
}

/* The source's facts must be younger than the events that were read. */
static bool proof_judge(const struct proof *proof, struct compare *compare, bool is_waived,
                        struct err *err)
{
    const struct command_line *line = &compare->survey->line;
    struct diff *diff = compare->diff;

    if (!line->force && !diff->is_mysql && !diff->source.is_standby &&
        diff->source.lsn < proof->latest.order) {
        return err_set(err, ERR_DECISION, 0,
                       "source.database isn't the server that the events are from, or has lost "
                       "changes: the events in Kafka have a higher LSN than the end of this "
                       "server's WAL. Set source.database to the server that Debezium reads. If "
                       "the server is right, and was restored, run the command once with --force. "
                       "A repair then overwrites the copy's newer rows");
    }
    diff->is_caught_up = proof_holds(proof, diff);
    diff->highest_xid = diff->is_caught_up || is_waived ? 0 : proof->highest_xid;
    proof_judge_server(proof, compare);
    if (compare->is_repair && !diff->is_caught_up && !is_waived && proof_is_due(proof, diff)) {
        return err_set(
            err, ERR_TEMPORARY, 0,
            "some rows differ, but " HEARTBEAT_TABLE " has had no new event from "
            "source.database: the connector is behind, paused, or reads another server. "
            "Nothing was written. Try again when it has caught up, with a --wait above "
            "its heartbeat.interval.ms. If it has no heartbeat any more, drop that table");
    }
    if (!diff->is_caught_up) {
        fprintf(
            stderr,
            "oncesink-recover: no new event has come, so the connector may be behind, and a late "
            "change may look like a difference. See %s\n",
            diff->is_mysql ? "oncesink-mysql(7)" : "oncesink-debezium(7), The heartbeat");
    }
    return true;
}

bool compare_await_debezium(struct compare *compare, struct err *err)
{
    const struct command_line *line = &compare->survey->line;
    bool is_waived = line->force || line->wait_ms == 0 || compare_needs_stopped_job(compare);
    int64_t until_ms = is_waived ? 0 : clock_monotonic_ms() + STALL_MS;
    struct proof proof = {.looked = compare->diff->source,
                          .needs_source_time = compare->diff->is_mysql,
                          .latest.time_ms = INT64_MIN};
    bool ok = arrivals_await(compare, proof.looked.now_ms, err) &&
              proof_await(&proof, compare, until_ms, err) && diff_ask_source(compare->diff, err) &&
              proof_judge(&proof, compare, is_waived, err);

    strlist_deinit(&proof.connectors);
    free(proof.latest_row);
    free(proof.streamed_file);
    strlist_deinit(&proof.prefixes);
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

    /* Offsets of a topic that has been recreated say nothing about today's records. */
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

#define STOP_STEPS                                                                                 \
    "A repair from MySQL or MariaDB needs these steps: stop the writes in the source, let the "    \
    "job catch up, stop the job, repair"

bool compare_check_read(struct compare *compare, struct err *err)
{
    struct survey *survey = compare->survey;
    const struct survey_partition *behind;
    int64_t lag;

    return survey_ask_span(survey, SIDE_INPUTS, OFFSET_LOG_END, err) &&
           survey_ask_marks(survey, OFFSETS_AS_THEY_ARE, err) &&
           compare_ask_lag(compare, &lag, &behind, err) &&
           (behind == NULL ||
            err_set(err, ERR_TEMPORARY, 0,
                    "the job hasn't read all of '%s'[%" PRId32
                    "], and the unread events could later overwrite the repaired rows. " STOP_STEPS,
                    behind->topic, behind->partition));
}

bool compare_check_stopped(struct compare *compare, struct err *err)
{
    int64_t pid = 0;

    return diff_find_job_session(compare->diff, &pid, err) &&
           (pid == 0 || err_set(err, ERR_TEMPORARY, 0,
                                "the job is running: it has the session %" PRId64
                                " in output.database. " STOP_STEPS,
                                pid)) &&
           (!compare->survey->line.yes || diff_lock_job(compare->diff, err)) &&
           compare_check_read(compare, err);
}

bool compare_await_job(struct compare *compare, struct err *err)
{
    struct survey *survey = compare->survey;
    int64_t stall_ms = compare_stall_ms(compare) + 2 * survey->config->batch_interval_ms;
    int64_t moved_ms = clock_monotonic_ms();
    int64_t lag_before = INT64_MAX;

    if (compare_needs_stopped_job(compare)) {
        return compare_check_read(compare, err);
    }
    if (!survey_ask_span(survey, SIDE_INPUTS, OFFSET_LOG_END, err)) {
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
                           "], and has made no progress for %" PRId64
                           " s. Start the job, or see what holds it up (%s), and try again",
                           behind->topic, behind->partition, stall_ms / 1000,
                           advice_command("status").text);
        }
        compare_tell(compare, "waiting for the job to write %" PRId64 " more records", lag);
        usleep(SERVER_POLL_MS * 1000);
        if (!survey_ask_marks(survey, OFFSETS_AS_THEY_ARE, err)) {
            return false;
        }
    }
}

/* ---- V5, the standby ---- */

bool compare_await_commit(struct compare *compare, struct err *err)
{
    struct diff *diff = compare->diff;
    int64_t asked_ms = diff->source.now_ms;
    int64_t wait_ms = compare->survey->line.wait_ms == 0 ? 0 : compare_stall_ms(compare);
    int64_t until_ms = clock_monotonic_ms() + wait_ms;

    while (diff->source.is_standby && diff->source.replay_ms < asked_ms) {
        if (clock_monotonic_ms() >= until_ms) {
            for (size_t i = 0; i < diff->count; i++) {
                strbuf_list(&diff->tables[i].unproven, "; ",
                            "the standby has replayed no new commit, and may be behind");
            }
            break;
        }
        compare_tell(compare, "waiting for the standby to replay a new commit");
        usleep(SERVER_POLL_MS * 1000);
        if (!diff_ask_source(diff, err)) {
            return false;
        }
    }
    return true;
}

static void newest_note(void *arg, struct survey_partition *, const struct change *change)
{
    struct compare *compare = arg;
    const struct change_source *source = change_source(change);

    if (source->lsn > compare->newest_lsn) {
        compare->newest_lsn = source->lsn;
    }
    if (!change->is_snapshot_read && source->time_ms > compare->newest_ms) {
        compare->newest_ms = source->time_ms;
    }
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
    /* The job can't have applied a newer event than its topics have. */
    if (!compare_read_newest(compare, newest_note, compare, err)) {
        return false;
    }
    while (diff_ask_source(compare->diff, err)) {
        if (!source->is_standby ||
            (source->lsn >= compare->newest_lsn &&
             (source->replay_ms == 0 || source->replay_ms >= compare->newest_ms))) {
            return true;
        }
        if (clock_monotonic_ms() - begun_ms > compare_stall_ms(compare)) {
            return err_set(
                err, ERR_TEMPORARY, 0,
                "source.database is a standby that stays behind the copy: try again when "
                "it has caught up, or name the primary");
        }
        compare_tell(compare, "waiting for the standby to replay what the copy has");
        usleep(SERVER_POLL_MS * 1000);
    }
    return false;
}
