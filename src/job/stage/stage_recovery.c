/* A staged batch after a crash, or after its producer was replaced: what is still to be sent.
 *
 *     outbox, from the ledger ─► the outputs tell what is delivered ─► the rest needs bytes that
 *     only the input has (S3, references to the input): it is read again ─► sent
 *
 * Input records can be gone by then. The batch goes on without the output records that need them if
 * on.data.loss=continue, or if a person has accepted that (oncesink-recover accept-loss). */
#include "job/core/job_internal.h"

#include "base/advice.h"
#include "base/log.h"
#include "base/mem.h"
#include "job/core/keeper_ledger.h"
#include "job/core/topics_inputs.h"
#include "job/stage/batch_load.h"
#include "ledger/ledger_database.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

bool stage_load_outbox(struct job *job, struct err *err)
{
    struct active_batch *active = &job->active;
    void *blob = NULL;
    size_t size = 0;
    bool ok;

    if (!ledger_outbox_load(job->runtime.ledger, &blob, &size, err)) {
        return false;
    }
    ok = outbox_unpack(blob, size, &active->plan, &active->outbox) &&
         outbox_find_outputs(&active->outbox, &job->topics.outputs);
    free(blob);
    if (!ok) {
        return err_set(err, ERR_LEDGER, 0,
                       "the ledger file is damaged: the output records of batch %" PRId64
                       " can't be read from it. Stop using this ledger, as in oncesink-recover(8), "
                       "A lost or damaged ledger. To list its faults, run: %s",
                       active->plan.number, advice_command("verify").text);
    }
    return ledger_database_rows(job->runtime.ledger, &active->outbox.rows, err);
}

/* The input partition that a range of the batch reads, as the ledger has it. */
static const struct ledger_input *input_of(const struct job *job, const struct range *range)
{
    const char *topic = job->active.plan.definition.inputs[range->input].topic;

    return topics_inputs_find(&job->topics, topic, range->partition);
}

/* True: oncesink-recover accept-loss has covered all lost input records that the outbox needs. */
static bool is_loss_accepted(const struct job *job)
{
    const struct outbox *outbox = &job->active.outbox;

    for (size_t i = 0; i < outbox->count; i++) {
        const struct outbox_record *record = &outbox->items[i];

        if (record->is_lost &&
            record->offset >= input_of(job, &job->active.plan.ranges[record->range])->lost_until) {
            return false;
        }
    }
    return true;
}

/* Output records have bytes of input records that are gone. `first`: the first one's position. */
static bool judge_lost(const struct job *job, size_t first, struct err *err)
{
    const struct runtime *runtime = &job->runtime;
    const struct batch *batch = &job->active.plan;
    const struct outbox *outbox = &job->active.outbox;
    const struct outbox_record *record = &outbox->items[first];
    const struct range *range = &batch->ranges[record->range];
    const char *topic = batch->definition.inputs[range->input].topic;
    bool always = batch->definition.on_data_loss == ON_DATA_LOSS_CONTINUE;

    if (!always && !is_loss_accepted(job)) {
        return err_set(err, ERR_DECISION, 0,
                       "batch %" PRId64
                       " is in doubt (it may be partly delivered), and can't be finished: %zu of "
                       "its output records need input records that are gone from Kafka (the first "
                       "is '%s'[%d] offset %" PRId64
                       "). To continue without these output records, run: %s. To always continue "
                       "after such a loss, set on.data.loss=continue",
                       batch->number, outbox->lost, topic, (int)range->partition, record->offset,
                       advice_command("accept-loss").text);
    }
    log_warning("batch %" PRId64 ": %zu output records can't be sent, since the input records that "
                "they need are gone; going on without them (%s)",
                batch->number, outbox->lost,
                always ? "on.data.loss=continue" : "oncesink-recover accept-loss");
    return runtime_event(runtime, EVENT_GAP, batch->number, err,
                         "%zu output records weren't sent, since input records that they need are "
                         "gone, first '%s'[%d] offset %" PRId64,
                         outbox->lost, topic, (int)range->partition, record->offset);
}

/* The input topic was recreated since: another record may be at the same offset. */
static bool is_of_other_topic(const struct job *job, const struct range *range)
{
    const struct definition_input *input = &job->active.plan.definition.inputs[range->input];
    const struct topic_info *info =
        topic_sides_find(&job->topics.metadata, SIDE_INPUTS, input->topic);

    return info != NULL && info->topic_id[0] != '\0' && input->topic_id[0] != '\0' &&
           strcmp(info->topic_id, input->topic_id) != 0;
}

/* Of each range the leader epoch of the last record that the pipeline read: it is the input's, as
 * the batch moved that to the range's end. */
static int32_t *list_epochs(const struct job *job)
{
    const struct batch *batch = &job->active.plan;
    int32_t *epochs = mem_array(batch->range_count, sizeof(*epochs));

    for (size_t i = 0; i < batch->range_count; i++) {
        epochs[i] = input_of(job, &batch->ranges[i])->leader_epoch;
    }
    return epochs;
}

bool stage_read_again(struct job *job, const int64_t *from, struct records *records,
                      struct err *err)
{
    const struct batch *batch = &job->active.plan;
    int64_t *begins = mem_array(batch->range_count, sizeof(*begins));
    int64_t *until = mem_array(batch->range_count, sizeof(*until));
    int32_t *epochs = mem_array(batch->range_count, sizeof(*epochs));
    size_t kept = 0;
    bool ok;

    stage_drop_next(job); /* the source goes back */
    for (size_t i = 0; i < batch->range_count; i++) {
        const struct range *range = &batch->ranges[i];

        begins[i] = is_of_other_topic(job, range) ? range->until : from[i];
        epochs[i] = -1;
    }
    ok = batch_load(&(struct batch_loader){.records = records}, &job->reader, begins, until, epochs,
                    err);
    free(begins);
    free(until);
    free(epochs);

    /* A record with a later epoch is another one: the log was cut, and written again. */
    epochs = list_epochs(job);
    for (size_t i = 0; i < records->count; i++) {
        const struct input_record *record = &records->items[i];

        if (epochs[record->range] < 0 || record->leader_epoch <= epochs[record->range]) {
            records->items[kept++] = *record;
        }
    }
    records->count = kept;
    free(epochs);
    return ok;
}

/* *lost_out: the position of the first record whose bytes are gone; −1 = none. */
static bool outbox_read_bytes(struct job *job, int64_t *lost_out, struct err *err)
{
    struct active_batch *active = &job->active;
    int64_t *from = mem_array(active->plan.range_count, sizeof(*from));
    int32_t *epochs = list_epochs(job);
    bool ok = true;

    *lost_out = -1;
    active->outbox.lost = 0;
    for (size_t i = 0; i < active->outbox.count; i++) {
        struct outbox_record *record = &active->outbox.items[i];

        record->is_delivered = delivered_has(&active->delivered, 0, record->output, (int64_t)i, 0);
        record->is_lost = false;
    }
    if (outbox_needs(&active->outbox, &active->plan, from)) {
        ok = stage_read_again(job, from, &active->records, err);
        *lost_out = ok ? outbox_fill(&active->outbox, &active->records, epochs) : -1;
    }
    free(from);
    free(epochs);
    return ok;
}

bool stage_refill(struct job *job, struct err *err)
{
    struct active_batch *active = &job->active;
    int64_t lost;

    if (active->records.count > 0 || active->complete) {
        return true;
    }
    if (!outbox_read_bytes(job, &lost, err)) {
        return false;
    }
    if (lost >= 0 && active->inherited_ms != 0) { /* a late request may still bring them */
        records_deinit(&active->records);
        if (!recovery_await_late(&job->recovery, err) || !outbox_read_bytes(job, &lost, err)) {
            return false;
        }
    }
    return lost < 0 || judge_lost(job, (size_t)lost, err);
}
