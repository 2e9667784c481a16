/* Where the rows go that a batch's SQL has given: the output partition of each.
 *
 *     SQL has run ─► staging_find_outputs ─► staged ─► staging_note_reached
 *                     └ rows name topics that the job doesn't know: rolled back,
 *                       staging_learn_topics, and the SQL runs again */
#include "job/stage/stage_internal.h"

#include "base/mem.h"
#include "base/strlist.h"
#include "config/config_inputs.h"
#include "config/config_tools.h"
#include "job/core/topics_outputs.h"
#include "job/guards/topic_pause.h"
#include "kafka/route.h"

#include <inttypes.h>
#include <stdlib.h>

static int32_t partition_of(struct staging *staging, const struct outbox_record *record,
                            int32_t count)
{
    if (record->reason != NULL) {
        return record->partition % count;
    }
    if (record->partition != OUTBOX_BY_KEY) {
        return record->partition;
    }
    return route_row(&staging->turn, record->key.at,
                     record->key.size < 0 ? 0 : (size_t)record->key.size, count);
}

static bool refuse_partition(const struct staging *staging, const struct outbox_record *record,
                             int32_t count, struct err *err)
{
    const char *topic = staging->job->active.outbox.topics[record->topic];

    return err_set(err, ERR_DECISION, 0,
                   "a row for output names partition %" PRId32 " of '%s', which has %" PRId32
                   ": correct the SQL, or add partitions: %s",
                   record->partition, topic, count,
                   config_tools_partitions(staging->job->runtime.config, SIDE_OUTPUTS, topic, count,
                                           record->partition + 1)
                       .text);
}

bool staging_find_outputs(struct staging *staging, struct err *err)
{
    struct outbox *outbox = &staging->job->active.outbox;
    const struct outputs *outputs = &staging->job->topics.outputs;
    const struct definition *definition = &staging->job->active.plan.definition;
    int32_t *counts = mem_array(outbox->topic_count, sizeof(*counts));
    size_t *firsts = mem_array(outbox->topic_count, sizeof(*firsts));
    bool ok = true;

    free(staging->reached);
    staging->reached = mem_array(outputs->count, sizeof(*staging->reached));
    staging->reached_count = outputs->count;
    for (size_t i = 0; i < outbox->topic_count; i++) {
        int found = definition_find_output(definition, outbox->topics[i]);

        if (found < 0) {
            strlist_add(&staging->unknown, mem_text(outbox->topics[i]));
            ok = err_set(err, ERR_FAILED, 0, "the topic '%s' is new", outbox->topics[i]);
        } else {
            counts[i] = definition->outputs[found].partitions;
            firsts[i] = (size_t)outputs_find(outputs, outbox->topics[i], 0);
        }
    }
    for (size_t i = 0; ok && i < outbox->count; i++) {
        struct outbox_record *record = &outbox->items[i];

        outbox_prefetch(outbox, i);
        record->partition = partition_of(staging, record, counts[record->topic]);
        if (record->partition >= counts[record->topic]) {
            ok = refuse_partition(staging, record, counts[record->topic], err);
            break;
        }
        record->output = firsts[record->topic] + (size_t)record->partition;
        staging->reached[record->output] = true;
    }
    free(counts);
    free(firsts);
    return ok;
}

void staging_note_reached(const struct staging *staging)
{
    struct outputs *outputs = &staging->job->topics.outputs;

    for (size_t i = 0; i < outputs->count; i++) {
        outputs->items[i].reached = i < staging->reached_count && staging->reached[i];
    }
}

/* ---- topics that aren't known yet ---- */

static bool put_unlooked(void *arg, struct err *err)
{
    const struct topics *topics = arg;
    bool ok = true;

    for (size_t i = 0; ok && i < topics->outputs.count; i++) {
        struct output output = topics->outputs.items[i];

        output.place = 0; /* nothing is known of it */
        ok = output.looked || output.stored >= 0 || topics_outputs_store_one(topics, &output, err);
    }
    return ok;
}

/* What is in the topic says that the ledger is an old copy. oncesink-recover reconcile must look
 * there too, so the ledger names the topic. `err` stays. */
static bool refuse_topic(struct job *job, struct err *err)
{
    struct err trouble;

    if (err->kind == ERR_DECISION &&
        !runtime_transaction(&job->runtime, put_unlooked, &job->topics, &trouble)) {
        *err = trouble;
    }
    return false;
}

void staging_name_topics(struct topics *topics, const struct strlist *names)
{
    topics->named =
        mem_grow(topics->named, topics->named_count + names->count, sizeof(*topics->named));
    for (size_t i = 0; i < names->count; i++) {
        topics->named[topics->named_count++] = mem_text(names->items[i]);
    }
    topics_ask_anew(topics);
}

/* What has become of the inputs meanwhile concerns the next batch: this one has been read. */
bool staging_learn_topics(struct staging *staging, struct err *err)
{
    struct job *job = staging->job;

    for (size_t i = 0; i < staging->unknown.count; i++) {
        if (!config_inputs_check_output(job->runtime.config, staging->unknown.items[i], err)) {
            return false;
        }
    }
    staging_name_topics(&job->topics, &staging->unknown);
    strlist_deinit(&staging->unknown);
    while (!start_refresh(job, err)) {
        if (!topic_pause_add(&job->topics, err)) {
            return refuse_topic(job, err);
        }
    }
    definition_take_outputs(&job->active.plan.definition, &job->topics.definition);
    return true;
}
