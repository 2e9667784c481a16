/* oncesinkd --check=rows. One table after the other is rehearsed (rehearsal.h), with all
 * partitions of the topics that fill it:
 *
 *     the log's start ……… ├── the sample ──┤── the later records ──┤
 *                                          the job's start         the log's end, after the lookup
 *
 * If the old sink has stopped, it has written those beyond its group's offsets only if it was
 * killed.
 *
 * The consumers join no group, and the ledger is a scratch. */
#include "check/check_brokers.h"

#include "base/clamp.h"
#include "base/clock.h"
#include "check/reading.h"
#include "check/rehearsal.h"
#include "kafka/group_members.h"
#include "kafka/group_offsets.h"
#include "table/target/target.h"

#include <inttypes.h>

struct rows_check {
    struct check check;
    struct pipeline *pipeline;
    struct database_admin *admin;
    struct range_reader *follower; /* also reads uncommitted records, as the old sink may */
    size_t equal;                  /* rows, of all tables */
};

/* ---- offsets ---- */

/* `items` has room for each range. */
static bool reading_ask_group(const struct reading *reading, const struct check *check,
                              const char *group, struct group_offset *items, struct err *err)
{
    for (size_t i = 0; i < reading->batch.range_count; i++) {
        items[i].topic = reading->listed[i].topic;
        items[i].partition = reading->listed[i].partition;
    }
    return group_offsets_read(check->admin[SIDE_INPUTS], group, OFFSETS_AS_THEY_ARE, items,
                              reading->batch.range_count, &check->patience, err);
}

/* Unlike the job's start, this accepts a group with members. */
static bool reading_end_at_group(struct reading *reading, const struct check *check,
                                 struct err *err)
{
    const size_t count = reading->batch.range_count;
    const char *group = check->config->start_group;
    struct group_offset *items = mem_array(count, sizeof(*items));
    bool ok = reading_ask_group(reading, check, group, items, err) &&
              reading_list(reading, check, OFFSET_LOG_END, err);

    for (size_t i = 0; ok && i < count; i++) {
        reading->batch.ranges[i].until = items[i].offset;
        ok = items[i].offset <= reading->listed[i].offset ||
             err_set(err, ERR_DECISION, 0,
                     "input.start: group '%s' is beyond the end of '%s'[%" PRId32 "]", group,
                     items[i].topic, items[i].partition);
    }
    free(items);
    return ok;
}

static bool reading_plan_sample(struct reading *reading, const struct check *check, struct err *err)
{
    static const enum offset_kind STARTS[] = {[CONFIG_START_EARLIEST] = OFFSET_LOG_START,
                                              [CONFIG_START_LATEST] = OFFSET_LAST_STABLE,
                                              [CONFIG_START_TIME] = OFFSET_AT_TIME};
    bool ok = check->config->start_group != NULL
                  ? reading_end_at_group(reading, check, err)
                  : reading_end_at(reading, check, STARTS[check->config->start], err);

    if (!ok || !reading_list(reading, check, OFFSET_LOG_START, err)) {
        return false;
    }
    reading_share_sample(reading);
    return true;
}

/* After the lookup: ends the ranges behind all records that the table may have. `listed` gets the
 * logs' ends. A consumer commits when it leaves, so the offsets are read after the members. */
static bool reading_plan_later(struct reading *reading, const struct check *check,
                               bool *is_at_rest_out, struct err *err)
{
    const struct config *config = check->config;
    struct group_offset *own = mem_array(reading->batch.range_count, sizeof(*own));
    enum group_use use = GROUP_USE_UNKNOWN;
    bool ok = config->start_group == NULL ||
              (group_members_ask_use(check->admin[SIDE_INPUTS], config->start_group, true,
                                     &check->patience, &use, err) &&
               reading_ask_group(reading, check, config->group_id, own, err));
    bool is_at_rest = ok && use == GROUP_USE_EMPTY;

    /* A rehearsal needs no ACL for the job's own group. Without one, the job may have begun. */
    ok = ok || err->cause == RD_KAFKA_RESP_ERR_GROUP_AUTHORIZATION_FAILED;

    /* A job that has begun writes the later records itself. */
    for (size_t i = 0; i < reading->batch.range_count; i++) {
        is_at_rest &= own[i].offset < 0;
    }
    free(own);
    *is_at_rest_out = is_at_rest;
    return ok && (is_at_rest ? reading_end_at_group(reading, check, err)
                             : reading_end_at(reading, check, OFFSET_LOG_END, err));
}

/* ---- records ---- */

/* The job can't read beyond an open transaction, though the old sink may have. */
static bool reading_keep_to_stable(struct reading *reading, struct check *check, struct err *err)
{
    bool ok = reading_list(reading, check, OFFSET_LAST_STABLE, err);

    for (size_t i = 0; ok && i < reading->batch.range_count; i++) {
        struct range *range = &reading->batch.ranges[i];
        const struct listed_offset *stable = &reading->listed[i];

        if (stable->offset < range->until) {
            check_say(check, "input", stable->topic,
                      "not checked from offset %" PRId64 " of partition %" PRId32
                      " on: a transaction is still open there",
                      stable->offset, stable->partition);
            range->until = clamp(stable->offset, range->from, range->until);
        }
    }
    return ok;
}

static bool reading_is_done(const struct reading *reading)
{
    for (size_t i = 0; i < reading->batch.range_count; i++) {
        if (reading->batch.ranges[i].from < reading->batch.ranges[i].until) {
            return false;
        }
    }
    return true;
}

static void reading_tell_empty_topics(const struct reading *reading, struct check *check)
{
    const struct batch *batch = &reading->batch;

    for (size_t input = 0; input < batch->definition.input_count; input++) {
        bool has_records = false;

        for (size_t i = 0; !has_records && i < reading->records.count; i++) {
            has_records = batch->ranges[reading->records.items[i].range].input == input;
        }
        if (!has_records) {
            check_say(check, "input", batch->definition.inputs[input].topic,
                      "not checked: no record was read before the job's start");
        }
    }
}

/* ---- a table ---- */

static bool rows_check_follow(struct rows_check *it, struct rehearsal *rehearsal,
                              struct reading *reading, typeof(&rehearsal_discard) take,
                              struct err *err)
{
    struct batch_run run = {.batch = &reading->batch, .records = &reading->records};
    bool ok = true;

    reading->deadline_ms = clock_monotonic_ms() + READ_MS;
    while (ok && !reading_is_done(reading) && rehearsal_needs_later(rehearsal)) {
        ok = reading_fill(reading, it->follower, err) &&
             output_table_preview(it->pipeline->table, &run, take, rehearsal, err);
    }
    return ok;
}

/* `reading` has the sample. */
static bool rows_check_rehearse(struct rows_check *it, const struct table_def *def,
                                struct reading *reading, struct err *err)
{
    struct rehearsal *rehearsal = rehearsal_new(def, &it->check.config->table);
    struct batch_run run = {.batch = &reading->batch, .records = &reading->records};
    bool is_at_rest = false;
    bool ok = output_table_preview(it->pipeline->table, &run, rehearsal_add, rehearsal, err) &&
              rehearsal_look_up(rehearsal, it->admin, err) &&
              reading_plan_later(reading, &it->check, &is_at_rest, err) &&
              rows_check_follow(it, rehearsal, reading, rehearsal_discard, err);

    for (size_t i = 0; ok && is_at_rest && i < reading->batch.range_count; i++) {
        reading->batch.ranges[i].until = reading->listed[i].offset;
    }
    ok = ok && (!is_at_rest || rows_check_follow(it, rehearsal, reading, rehearsal_doubt, err));
    if (ok) {
        it->equal += rehearsal_report(rehearsal, &it->check);
    }
    rehearsal_free(rehearsal);
    return ok;
}

/* An earlier try at the takeover may have written beyond the sample's end. */
static bool rows_check_other_jobs(struct rows_check *it, const struct target *target,
                                  const struct batch *sample, struct err *err)
{
    struct shared_offsets next = {0};
    char *warning = NULL;
    bool ok;

    if (!it->check.config->start_takeover || target->def == NULL) {
        return true;
    }
    for (size_t i = 0; i < sample->range_count; i++) {
        const struct range *range = &sample->ranges[i];
        const struct shared_offset item = {.topic = target->topics.items[range->input],
                                           .partition = range->partition,
                                           .next_offset = range->until};

        shared_offsets_put(&next, &item);
    }
    ok = database_admin_find_ahead(it->admin, target, &next, &warning, err);
    if (warning != NULL) {
        check_say(&it->check, "table", target->def->name, "another job is ahead");
        check_fault(&it->check, "rows may be written twice: %s", warning);
    }
    free(warning);
    shared_offsets_deinit(&next);
    return ok;
}

static bool rows_check_table(struct rows_check *it, const struct target *target,
                             struct reading *reading, struct err *err)
{
    struct check *check = &it->check;
    bool may_read;

    if (!reading_plan_sample(reading, check, err) ||
        !rows_check_other_jobs(it, target, &reading->batch, err) ||
        !reading_keep_to_stable(reading, check, err)) {
        return false;
    }
    reading->deadline_ms = clock_monotonic_ms() + READ_MS;
    if (!reading_fill(reading, check->sampler, err)) {
        return false;
    }
    reading_tell_empty_topics(reading, check);
    if (reading->records.count == 0) {
        return true;
    }
    if (target->def == NULL) {
        check_say(check, "table", target->name, "records: %zu", reading->records.count);
        check_fault(check, "the table is missing: output.table must name the old sink's for '%s'",
                    reading->listed[reading->records.items[0].range].topic);
        return true;
    }
    if (!database_admin_may_read(it->admin, target->def, &may_read, err)) {
        return false;
    }
    if (!may_read) {
        check_say(check, "table", target->def->name,
                  "not checked: the role may not SELECT all its rows and columns");
        return true;
    }
    return rows_check_rehearse(it, target->def, reading, err);
}

/* ---- all tables ---- */

static bool rows_check_open(struct rows_check *it, struct err *err)
{
    const struct config *config = it->check.config;

    it->admin = database_admin_new(config, it->check.patience);
    return pipeline_open(config, it->check.scratch, 0, &it->pipeline, err) &&
           range_reader_new(config, CLIENT_INPUT_LOG, &it->follower, err) &&
           database_admin_load_tables(it->admin, it->pipeline, err);
}

static bool rows_check_all(struct rows_check *it, struct err *err)
{
    const struct targets *targets = output_table_targets(it->pipeline->table);
    struct check *check = &it->check;
    size_t unchecked = 0; /* tables */

    for (size_t i = 0; i < check->config->input_topics.count; i++) {
        const char *topic = check->config->input_topics.items[i];

        if (topic_sides_find(&check->metadata, SIDE_INPUTS, topic)->partitions == 0) {
            check_say(check, "input", topic, "isn't there");
            check_fault(check, "fix the name in input.topics");
        }
    }
    for (size_t i = 0; i < targets->count; i++) {
        const size_t equal_before = it->equal;
        struct reading reading;
        bool ok;

        reading_init(&reading, check, targets->items[i]);
        ok = reading.listed == NULL || rows_check_table(it, targets->items[i], &reading, err);
        reading_deinit(&reading);
        if (!ok) {
            return false;
        }
        unchecked += it->equal == equal_before ? 1 : 0;
    }
    check_rules(check, false);
    fprintf(check->out, "# not checked: constraints, triggers, %solder records\n",
            check->config->table.version != NULL ? "output.table.version, " : "");
    if (check->faults.count > 0) {
        return err_set(
            err, ERR_DECISION, 0,
            "the job would not write the same rows as the old sink (the connector that the job "
            "replaces) has written. The lines marked with ! show what differs or must be fixed");
    }
    if (it->equal == 0) {
        return err_set(
            err, ERR_DECISION, 0,
            "no row was checked. The check needs records from before input.start, whose rows the "
            "old sink has already written. Make sure that these records exist, and that the job's "
            "PostgreSQL role may SELECT their rows. A row can't be checked while new records "
            "change it: if all rows keep changing, stop the old sink first");
    }
    if (unchecked > 0) {
        fprintf(check->out,
                "# incomplete: no row was checked in %zu of %zu tables. No difference in the "
                "others' rows (%zu)\n",
                unchecked, targets->count, it->equal);
        return true;
    }
    fprintf(check->out, "# good: no difference in the rows that were checked (%zu)\n", it->equal);
    return true;
}

bool check_rows(struct config *config, FILE *out, struct err *err)
{
    struct rows_check it = {0};
    bool ok;

    if (config->database == NULL || config->output_table == NULL) {
        return err_set(err, ERR_SETTINGS, 0, "--check=rows needs output.table and output.database");
    }
    if (config->table.route != NULL) {
        return err_set(err, ERR_SETTINGS, 0, "--check=rows can't go with output.table.route");
    }
    ok = check_open(&it.check, config, false, out, err) && rows_check_open(&it, err) &&
         rows_check_all(&it, err);
    fflush(out);
    range_reader_free(it.follower);
    database_admin_free(it.admin);
    pipeline_close(it.pipeline);
    check_close(&it.check);
    return ok;
}
