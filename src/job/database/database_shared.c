/* A member of a shared job, and its database. The database commits first, and the consumer group
 * after it (M4, Kafka follows):
 *
 *     M2, acquire: our owner is written, the next offset is read
 *        │
 *        ├─ the group is behind ─► a batch that reads nothing ──────────────────┐
 *        ▼                                                                      ▼
 *     a batch: fence, rows, entries, COMMIT ────────────────► Kafka: dead letters and offsets
 *        │                                                                      │
 *        ▼ trouble                                                              ▼
 *     M6, reacquire: the batch is given up                   M5, acknowledge: entries are `kept`
 *
 * A batch commits as a whole (M1, one transaction), and only while its partitions are this member's
 * (M3, the fence). Nothing asks what became of a COMMIT without an answer: the member acquires its
 * partitions again, and reads their offsets. */
#include "job/database/database_internal.h"

#include "base/clamp.h"
#include "base/clock.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "job/core/topics_inputs.h"

#include <inttypes.h>

enum {
    POLL_MS = 5000,
    COUNT_SHARE = 100, /* counting the entries may use 1/100 of the time at most */
    ANSWER_MARGIN = 4, /* the next batch may take so many times as long as the last one */
};

static const char *job_name(const struct database *database)
{
    return database->job->runtime.config->job_name;
}

static bool is_ours(const struct database *database, const struct shared_offset *row)
{
    const struct topics *topics = &database->job->topics;
    const struct ledger_input *input = topics_inputs_find(topics, row->topic, row->partition);

    return input != NULL && topics_reads_input(topics, &topics->definition, input);
}

/* The group's committed offset. Only for a partition that is ours. */
static int64_t group_offset_of(const struct database *database, const struct shared_offset *row)
{
    return topics_inputs_find(&database->job->topics, row->topic, row->partition)->next_offset;
}

void database_list_held(const struct database *database, struct shared_offsets *partitions)
{
    for (size_t i = 0; i < database->held.count; i++) {
        const struct shared_offset *row = &database->held.items[i];

        if (is_ours(database, row)) {
            shared_offsets_put(partitions, row)->until = row->next_offset;
        }
    }
}

/* ERR_DECISION: the row's offset is one of a deleted topic. */
static bool check_topic_id(const struct database *database, const struct shared_offset *row,
                           struct err *err)
{
    const struct topics *topics = &database->job->topics;
    const char *id =
        topics_inputs_id(topics, topics_inputs_find(topics, row->topic, row->partition));

    return !shared_offset_is_of_other_topic(row, id) ||
           topics_inputs_refuse_other(row->topic, id, row->topic_id, "database", err);
}

/* ---- M2, acquire ---- */

struct acquiring {
    struct shared_offsets wanted;
    struct shared_offsets found; /* all rows of the job */
    int attempts;
};

static bool acquiring_attempt(struct database *database, void *arg, struct err *err)
{
    struct acquiring *acquiring = arg;
    char owner[STAMP_SIZE];

    shared_offsets_deinit(&acquiring->found);
    if (!database_reach(database, err) || !ledger_draw_digits(owner, sizeof(owner), err)) {
        return false;
    }
    if (acquiring->attempts++ > 0 &&
        !postgres_offset_terminate_holders(database->postgres, job_name(database),
                                           &acquiring->wanted, err)) {
        return false;
    }
    return postgres_offset_acquire(database->postgres, job_name(database), &acquiring->wanted,
                                   owner, &acquiring->found, err) &&
           database_check_mapping(database, err);
}

static bool acquiring_warn_of_restore(const struct database *database,
                                      const struct shared_offset *row, int64_t group,
                                      struct err *err)
{
    struct err what;

    err_set(&what, ERR_DECISION, 0,
            "the database %s has the rows of '%s'[%" PRId32 "] only before offset %" PRId64
            ", but the job had already written all rows before offset %" PRId64
            ". The database was restored, or has failed over without its last commits. The job "
            "writes the missing rows again. The dead letters of these offsets may be sent twice",
            postgres_name(database->postgres), row->topic, row->partition, row->next_offset, group);
    log_warning("%s", what.text);
    return runtime_event(&database->job->runtime, EVENT_RECOVERY, 0, err, "%s", what.text);
}

static bool acquiring_hold(struct database *database, const struct acquiring *acquiring,
                           struct group_offset *item, struct err *err)
{
    const struct shared_offset *row =
        shared_offsets_find(&acquiring->found, item->topic, item->partition);

    if (row == NULL) { /* it was there a moment ago */
        return err_set(err, ERR_TEMPORARY, 0, POSTGRES_OFFSET_MOVED);
    }
    if (!check_topic_id(database, row, err)) {
        return false;
    }
    if (item->offset > row->next_offset &&
        !acquiring_warn_of_restore(database, row, item->offset, err)) {
        return false;
    }
    item->offset = shared_offset_claim(row, item->offset);
    (void)shared_offsets_put(&database->held, row);
    return true;
}

bool database_acquire(struct database *database, struct group_offset *items, size_t count,
                      struct err *err)
{
    struct patience patience = loop_patience(&database->job->runtime.loop, -1);
    struct acquiring acquiring = {0};
    bool ok;

    database->watch_ms = 0; /* I8, the second writer: look before these partitions are read */
    for (size_t i = 0; i < count; i++) {
        const struct ledger_input *input =
            topics_inputs_find(&database->job->topics, items[i].topic, items[i].partition);
        struct shared_offset row = {.topic = input->topic, .partition = input->partition};

        memcpy(row.topic_id, input->topic_id, TOPIC_ID_SIZE);
        (void)shared_offsets_put(&acquiring.wanted, &row);
    }
    postgres_wait_with(database->postgres, patience);
    ok = database_keep_trying(database, acquiring_attempt, &acquiring, &patience, err);
    for (size_t i = 0; ok && i < count; i++) {
        ok = acquiring_hold(database, &acquiring, &items[i], err);
    }
    /* Their last owner may have seen a migration. */
    targets_unpublish(output_table_targets(database->job->pipeline->table));
    /* Poll at once: these partitions may have retries or skips waiting. */
    database->poll_ms = 0;
    shared_offsets_deinit(&acquiring.wanted);
    shared_offsets_deinit(&acquiring.found);
    return ok;
}

/* ---- M4, Kafka follows ---- */

void database_plan_follow(struct database *database)
{
    const struct definition *definition = &database->job->topics.definition;
    struct range *ranges = NULL;
    size_t count = 0;

    for (size_t i = 0; i < database->held.count; i++) {
        const struct shared_offset *row = &database->held.items[i];

        if (is_ours(database, row) && group_offset_of(database, row) < row->next_offset) {
            ranges = mem_grow(ranges, count + 1, sizeof(*ranges));
            ranges[count++] = (struct range){
                .input = (uint32_t)definition_find_input(definition, row->topic),
                .partition = row->partition,
                .from = group_offset_of(database, row),
                .until = row->next_offset,
                .leader_epoch = -1,
                .end_epoch = -1,
            };
        }
    }
    database->follows = count > 0;
    if (database->follows) {
        stage_plan_unread(database->job, ranges, count);
    }
}

/* ---- M5, acknowledge ---- */

/* `arg`: the partitions, each with its `until` as the group's offset. */
static bool ack_attempt(struct database *database, void *arg, struct err *err)
{
    struct shared_offsets *partitions = arg;

    for (size_t i = 0; i < partitions->count; i++) {
        struct shared_offset *row = &partitions->items[i];

        row->next_offset = row->until;
        /* After a new producer the partition was acquired again, and has a new owner. */
        memcpy(row->owner, shared_offsets_find(&database->held, row->topic, row->partition)->owner,
               STAMP_SIZE);
    }
    return database_reach(database, err) &&
           postgres_offset_begin(database->postgres, job_name(database), partitions, NULL, err) &&
           postgres_aside_ack_sent(database->postgres, job_name(database), partitions, err) &&
           postgres_run(database->postgres, mem_text("COMMIT"), err);
}

bool database_ack_sent(struct database *database, struct err *err)
{
    const struct topics *topics = &database->job->topics;
    struct shared_offsets *sent = &database->sent;
    bool is_due = sent->count > 0;
    bool ok;

    /* If the batch was given up, the poll after the next database_acquire acknowledges what is
     * due. */
    for (size_t i = 0; is_due && i < sent->count; i++) {
        const struct shared_offset *range = &sent->items[i];

        is_due = group_assignment_state(&topics->assignment, range->topic, range->partition) ==
                     PARTITION_OWNED &&
                 group_offset_of(database, range) == range->until;
    }
    postgres_wait_with(database->postgres, delivery_patience(&database->job->delivery));
    database_unsent_ack(database);
    ok = !is_due ||
         (failpoint("database-before-note", err) && database_try(database, ack_attempt, sent, err));
    shared_offsets_deinit(sent);
    return ok;
}

/* ---- a batch (M1, one transaction) ---- */

/* The offsets that the batch's transaction must find, and those that it stores (M3, the fence). A
 * retry moves no offset, and fences all our partitions: its entries may be of any of them. */
static void list_ranges(const struct database *database, struct shared_offsets *ranges)
{
    const struct batch *batch = &database->job->active.plan;

    if (batch->range_count == 0) {
        database_list_held(database, ranges);
    }
    for (size_t i = 0; i < batch->range_count; i++) {
        const struct range *range = &batch->ranges[i];
        const char *topic = batch->definition.inputs[range->input].topic;
        struct shared_offset *row = shared_offsets_put(
            ranges, shared_offsets_find(&database->held, topic, range->partition));

        row->next_offset = range->from;
        row->until = range->until;
    }
}

/* The job's row names a table before that table gets rows, so another job's truncate is refused.
 * This takes a query only after connecting, and when the tables change. */
static bool publish_tables(struct database *database, struct err *err)
{
    char *tables = NULL;
    bool ok = database_list_tables(database, &tables, err);

    if (ok &&
        (database->published_tables == NULL || strcmp(tables, database->published_tables) != 0)) {
        ok = postgres_job_add_tables(database->postgres, job_name(database), tables, false, err);
    }
    free(database->published_tables);
    database->published_tables = tables; /* after a failure the member connects again */
    return ok;
}

static bool write_attempt(struct database *database, void *arg, struct err *err)
{
    const struct shared_offsets *ranges = arg;
    struct job *job = database->job;
    struct postgres *postgres = database->postgres;
    struct database_refused refused;
    int64_t began_ms;
    bool ok;

    if (!database_reach(database, err) || !database_publish_sources(database, err) ||
        !publish_tables(database, err) ||
        !postgres_offset_begin(postgres, job_name(database), ranges, &database->begun, err)) {
        return false;
    }
    began_ms = clock_monotonic_ms();
    database_refused_init(&refused, job);
    database_refused_in_member(&refused, database->retried, database->retried_count);
    ok = database_write_rows(database, &refused, err) && failpoint("database-after-rows", err) &&
         database_entries_put(database, &refused, err) &&
         database_watch_before_commit(database, err) && failpoint("database-before-commit", err) &&
         postgres_run(postgres, mem_text("COMMIT"), err) && failpoint("database-after-commit", err);
    if (ok) {
        database_refused_report(&refused);
    }
    database_refused_deinit(&refused);
    database_limit_learn(database, began_ms, ok, err);
    return ok;
}

/* Serves the group, which would take the partitions of a member that doesn't poll. The next turn of
 * the loop meets what has come. */
static bool write_is_stopped(void *arg)
{
    struct job *job = arg;
    const struct patience patience = loop_patience(&job->runtime.loop, -1);
    struct err trouble;

    if (!membership_step(job->delivery.membership, &trouble)) {
        log_debug("%s", trouble.text);
    }
    return patience.stopped(patience.arg);
}

/* M10, the slow batch. A slow statement looks like a connection that hangs, so no answer is awaited
 * for ever. But each try waits longer than the one before, and has fewer records. */
static bool write_patiently(struct database *database, struct shared_offsets *ranges,
                            struct err *err)
{
    struct job *job = database->job;
    int64_t limit_ms =
        clamp(database->answer_ms, job->runtime.config->max_poll_interval_ms, INT64_MAX);
    int64_t half = batch_half(&job->active.plan);
    int64_t began_ms = clock_monotonic_ms();
    int64_t took_ms;
    struct patience patience = delivery_patience(&job->delivery);
    bool ok;

    patience.timeout_ms = limit_ms;
    patience.stopped = write_is_stopped;
    patience.arg = job;
    postgres_wait_with(database->postgres, patience);
    ok = database_try(database, write_attempt, ranges, err);
    took_ms = clock_monotonic_ms() - began_ms;
    if (ok) {
        database->answer_ms = ANSWER_MARGIN * took_ms;
    } else if (err->kind == ERR_TEMPORARY && took_ms >= limit_ms) {
        database->answer_ms = 2 * limit_ms;
        job->planner.records_max = half > 0 ? half : job->planner.records_max;
        log_notice("batch %" PRId64 " takes too long in the database: the next one is half as "
                   "large, and the job waits twice as long for an answer",
                   job->active.plan.number);
    }
    return ok;
}

static bool send_attempt(struct database *database, void *arg, struct err *err)
{
    return database_reach(database, err) && database_entries_send(database, arg, err);
}

/* The dead letters are read back from their entries, as they are after database_acquire. */
static bool deliver_ranges(struct database *database, struct shared_offsets *ranges,
                           struct err *err)
{
    struct active_batch *active = &database->job->active;

    if (database->follows) {
        return database_try(database, send_attempt, ranges, err);
    }
    if (!write_patiently(database, ranges, err)) {
        return false;
    }
    database->failures = 0;
    for (size_t i = 0; i < ranges->count; i++) {
        const struct shared_offset *range = &ranges->items[i];

        shared_offsets_find(&database->held, range->topic, range->partition)->next_offset =
            range->until;
    }
    active->outbox.count = 0;
    if (active->plan.range_count == 0) {
        active->complete = true; /* a retry has nothing for Kafka */
        database->count_ms = database->poll_ms = 0;
        return true;
    }
    return active->plan.sql.set_aside == 0 || database_try(database, send_attempt, ranges, err);
}

bool database_deliver_shared(struct database *database, struct err *err)
{
    struct job *job = database->job;
    struct shared_offsets ranges = {0};
    bool ok;

    postgres_wait_with(database->postgres, delivery_patience(&job->delivery));
    list_ranges(database, &ranges);
    ok = deliver_ranges(database, &ranges, err);
    database->follows = false;
    database_entries_forget_retried(database);
    shared_offsets_deinit(&database->sent);
    if (ok && job->active.outbox.count > 0) {
        database->sent = ranges;
    } else {
        shared_offsets_deinit(&ranges);
    }
    return ok;
}

/* ---- M7, poll ---- */

/* Checks that owners and offsets are as this member left them. Adds to `due` the partitions whose
 * dead letters Kafka has, while their entries are still `unsent`. */
static bool poll_compare(struct database *database, const struct shared_offsets *held,
                         const struct shared_offsets *found, struct shared_offsets *due,
                         struct err *err)
{
    for (size_t i = 0; i < held->count; i++) {
        const struct shared_offset *ours = &held->items[i];
        const struct shared_offset *row = shared_offsets_find(found, ours->topic, ours->partition);

        if (row == NULL || row->next_offset != ours->next_offset ||
            strcmp(row->owner, ours->owner) != 0) {
            return err_set(err, ERR_TEMPORARY, 0, POSTGRES_OFFSET_MOVED);
        }
        if (!check_topic_id(database, row, err)) {
            return false;
        }
        database->job->retries |= row->has_wanted;
        if (row->first_unsent >= 0 && group_offset_of(database, row) == row->next_offset) {
            (void)shared_offsets_put(due, ours);
        }
    }
    return true;
}

static bool poll_offsets(struct database *database, const struct shared_offsets *held,
                         struct err *err)
{
    struct shared_offsets found = {0};
    struct shared_offsets due = {0};
    bool ok = postgres_offset_read(database->postgres, job_name(database), &found, err) &&
              poll_compare(database, held, &found, &due, err) &&
              (due.count == 0 || ack_attempt(database, &due, err)) &&
              database_entries_skip(database, held, err);

    shared_offsets_deinit(&found);
    shared_offsets_deinit(&due);
    return ok;
}

static bool poll_count(struct database *database, struct err *err)
{
    int64_t began_ms = clock_monotonic_ms();
    struct aside_counts counts;

    if (began_ms < database->count_ms) {
        return true;
    }
    if (!postgres_aside_count(database->postgres, job_name(database), &counts, err)) {
        return false;
    }
    database->waiting = counts.waiting;
    database->count_ms = began_ms + COUNT_SHARE * (clock_monotonic_ms() - began_ms);
    return true;
}

static bool poll_attempt(struct database *database, void *arg, struct err *err)
{
    const struct shared_offsets *held = arg;

    return database_reach(database, err) &&
           (held->count == 0 || poll_offsets(database, held, err)) && poll_count(database, err);
}

bool database_poll(struct database *database, struct err *err)
{
    struct shared_offsets held = {0};
    bool ok;

    if (clock_monotonic_ms() < database->poll_ms) {
        return true;
    }
    database->poll_ms = clock_monotonic_ms() + POLL_MS;
    postgres_wait_with(database->postgres, stage_patience(database->job));
    database_list_held(database, &held);
    ok = database_try(database, poll_attempt, &held, err);
    if (!ok && held.count == 0 && err->kind == ERR_TEMPORARY) {
        ok = true; /* a member without partitions only counts entries */
    }
    shared_offsets_deinit(&held);
    return ok;
}

int64_t database_waiting(const struct database *database)
{
    return database->waiting;
}

/* ---- --until-end ---- */

static bool row_is_at_end(const struct database *database, const struct shared_offset *row,
                          int64_t goal)
{
    const struct topics *topics = &database->job->topics;

    if (row == NULL || row->next_offset < goal || row->has_wanted) {
        return false;
    }
    if (shared_offset_is_of_other_topic(
            row, topics_inputs_find(topics, row->topic, row->partition)->topic_id)) {
        return false; /* database_acquire refuses it */
    }
    return row->first_unsent < 0 || row->first_unsent >= goal;
}

bool database_is_at_end(struct database *database)
{
    const struct planner *planner = &database->job->planner;
    struct shared_offsets found = {0};
    struct err ignored;
    bool is_at_end;

    if (!database->is_shared) {
        return true;
    }
    postgres_wait_with(database->postgres, stage_patience(database->job));
    is_at_end = database_reach(database, &ignored) &&
                postgres_offset_read(database->postgres, job_name(database), &found, &ignored);
    if (!is_at_end) {
        postgres_disconnect(database->postgres);
    }
    for (size_t i = 0; is_at_end && i < planner->goal_count; i++) {
        const struct listed_offset *goal = &planner->goals[i];

        is_at_end = row_is_at_end(
            database, shared_offsets_find(&found, goal->topic, goal->partition), goal->offset);
    }
    shared_offsets_deinit(&found);
    if (is_at_end) { /* the run's last line tells how many entries wait now */
        database->count_ms = 0;
        database->waiting = -1;
        poll_count(database, &ignored);
    }
    return is_at_end;
}
