/* Sends the dead letters of the database's last batch, which a lost ledger may not have sent (D8,
 * the unsent dead letters).
 *
 *     the list in the job's row ─► its records are read from the inputs ─► a batch without ranges
 *     sets them aside for the same reasons ─► staged and delivered like a retry
 *
 * The pipeline doesn't run, so the batch has no rows. */
#include "job/stage/stage_internal.h"

#include "base/log.h"
#include "base/mem.h"
#include "config/config_topics.h"
#include "job/core/topics_inputs.h"
#include "job/stage/batch_load.h"
#include "ledger/ledger_refused.h"
#include "ledger/ledger_unsent.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

struct resending {
    struct job *job;
    struct ledger_unsent list;
    struct retry *retry; /* has a range for each partition of the list's records */
    size_t *next;        /* for each range: the first item that the reader hasn't passed */
    struct patience patience;
    struct records records;
};

/* False: it is a row, or the job has gone back and will meet the record by itself. */
static bool resending_needs_record(const struct resending *it, const struct unsent_letter *letter)
{
    const struct ledger_input *input =
        topics_inputs_find(&it->job->topics, letter->topic, letter->partition);

    return letter->offset >= 0 && (input == NULL || letter->offset < input->next_offset);
}

static void resending_list_ranges(struct resending *it)
{
    struct batch *from = &it->retry->from;

    it->next = mem_array(it->list.count, sizeof(*it->next));
    for (size_t i = 0; i < it->list.count; i++) {
        const struct unsent_letter *letter = &it->list.items[i];
        const int input = definition_find_input(&from->definition, letter->topic);

        if (input >= 0 && resending_needs_record(it, letter)) {
            struct range *range = retry_add_range(from, (uint32_t)input, letter->partition);

            if (range->until == 0) {
                range->from = letter->offset;
                it->next[from->range_count - 1] = i;
            }
            range->until = letter->offset + 1;
        }
    }
}

/* A record with another time is another one: the log was cut, and written again. */
static bool resending_take(void *arg, size_t range, const rd_kafka_message_t *message,
                           struct err *err)
{
    struct resending *it = arg;
    const struct unsent_letter *items = it->list.items;
    const struct batch_loader loader = {
        .records = &it->records, .serde = it->job->serde, .patience = &it->patience};
    size_t *next = &it->next[range];

    while (items[*next].offset < message->offset) { /* the span ends with an item */
        ++*next;
    }
    return items[*next].offset != message->offset ||
           items[*next].timestamp_ms != rd_kafka_message_timestamp(message, NULL) ||
           batch_load_message(&loader, range, message, err);
}

static bool resending_read(struct resending *it, struct err *err)
{
    const struct batch *from = &it->retry->from;
    struct range_span *spans = mem_array(from->range_count, sizeof(*spans));
    struct range_reader *reader = NULL;
    bool ok = true;

    for (size_t i = 0; ok && i < from->range_count; i++) {
        const int64_t until = from->ranges[i].until;

        ok = retry_find_span(it->job, from, i, true, &spans[i], err);
        spans[i].until = until > spans[i].from ? until : spans[i].from;
    }
    if (ok && from->range_count > 0) {
        ok = range_reader_new(it->job->runtime.config, CLIENT_INPUT, &reader, err) &&
             range_reader_read(reader, spans, from->range_count, resending_take, it, &it->patience,
                               err);
    }
    records_sort(&it->records, from->range_count);
    range_reader_free(reader);
    free(spans);
    return ok || err_wrap(err, "reading the records of unsent dead letters");
}

/* Index of the letter's record; −1 = it wasn't read. */
static int64_t resending_find(const struct resending *it, const struct records *records,
                              const struct unsent_letter *letter)
{
    const int64_t range = batch_find_range(&it->retry->from, letter->topic, letter->partition);

    return range < 0 || letter->offset < 0 ? -1
                                           : records_find(records, (size_t)range, letter->offset);
}

/* A record that compaction has replaced is no loss: a slower job would never have seen it. */
static bool resending_is_lost(const struct resending *it, const struct unsent_letter *letter)
{
    const struct topics *topics = &it->job->topics;
    const struct topic_info *info = topic_sides_find(&topics->metadata, SIDE_INPUTS, letter->topic);

    if (!resending_needs_record(it, letter) || resending_find(it, &it->records, letter) >= 0) {
        return false;
    }
    return definition_find_input(&topics->definition, letter->topic) < 0 || info == NULL ||
           strcmp(info->cleanup_policy, "compact") != 0;
}

static bool resending_check_losses(const struct resending *it, struct err *err)
{
    const struct unsent_letter *first = NULL;
    size_t count = 0;
    struct err loss;

    for (size_t i = 0; i < it->list.count; i++) {
        if (resending_is_lost(it, &it->list.items[i]) && count++ == 0) {
            first = &it->list.items[i];
        }
    }
    if (first == NULL) {
        return true;
    }
    err_set(
        &loss, ERR_DECISION, 0,
        "the job's previous ledger was lost, so the dead letters of %zu records may not have been "
        "sent. To send them, the job must read these records again. The first record is '%s'[%d] "
        "offset %" PRId64 ", but %s",
        count, first->topic, (int)first->partition, first->offset,
        definition_find_input(&it->retry->from.definition, first->topic) < 0
            ? "that topic is paused or not in input.topics (fix that, and no dead letter is lost)"
            : "that topic no longer has them");
    if (it->retry->from.definition.on_data_loss != ON_DATA_LOSS_CONTINUE) {
        return err_set(
            err, ERR_DECISION, 0,
            "%s. To continue without these dead letters, start once with on.data.loss=continue",
            loss.text);
    }
    log_warning("%s; going on without them (on.data.loss=continue)", loss.text);
    return runtime_event(&it->job->runtime, EVENT_GAP, 0, err, "%s", loss.text);
}

/* The batch takes the records and the retry. */
static void resending_plan(struct resending *it)
{
    struct job *job = it->job;
    struct batch_run *run;

    staging_plan(job, &(struct batch){0});
    it->retry->from.planned_wall_ms = job->active.plan.planned_wall_ms;
    job->active.records = it->records;
    later_events_init(&it->retry->later, &job->active.records);
    job->staging->retry = it->retry;
    run = &job->staging->run;
    run->batch = &it->retry->from;
    run->records = &job->active.records;
    run->outbox = &job->active.outbox;
    for (size_t i = 0; i < it->list.count; i++) {
        const struct unsent_letter *letter = &it->list.items[i];
        const int64_t record = resending_find(it, run->records, letter);
        const struct ledger_refused_row row = {.origin.error_topic =
                                                   (char *)(uintptr_t)letter->topic,
                                               .error_partition = letter->partition,
                                               .value = (char *)(uintptr_t)letter->row,
                                               .reason = (char *)(uintptr_t)letter->reason};

        if (letter->offset < 0) {
            ledger_refused_error_record(&row, letter->timestamp_ms, run->outbox);
        } else if (record >= 0) {
            batch_run_force_aside(run, (size_t)record, letter->reason);
        }
    }
    pipeline_add_dead_letters(job->pipeline, run);
    log_notice("sending %zu dead letters again: the job's previous ledger was lost, and they may "
               "not have been sent",
               run->outbox->count);
}

bool stage_plan_unsent(struct job *job, const char *list, struct err *err)
{
    struct resending it = {
        .job = job, .retry = mem_zero(sizeof(*it.retry)), .patience = stage_patience(job)};
    bool ok = ledger_unsent_unpack(list, &it.list) ||
              err_set(err, ERR_DECISION, 0,
                      "the job's list of unsent dead letters is damaged. To go on without them: "
                      "UPDATE oncesink_job SET offsets = offsets #- '{0,unsent}' WHERE job = '%s'",
                      job->runtime.config->job_name);

    it.retry->is_unsent = true;
    definition_copy(&job->topics.definition, &it.retry->from.definition);
    it.retry->from.definition.on_bad_record = ON_BAD_RECORD_SET_ASIDE; /* S4, no dead letter */
    resending_list_ranges(&it);
    if (ok && !config_topics_check_sending(job->runtime.config, err)) { /* K12, the mode */
        ok = err_wrap(err, "a lost ledger has left dead letters that the job must send");
    }
    ok = ok && resending_read(&it, err) && resending_check_losses(&it, err);
    if (ok) {
        resending_plan(&it);
    } else {
        records_deinit(&it.records);
        retry_free(it.retry);
    }
    ledger_unsent_deinit(&it.list);
    free(it.next);
    return ok;
}
