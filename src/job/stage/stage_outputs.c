/* Where the rows go that a batch's SQL has given: the output partition of each.
 *
 *     SQL has run ─► staging_find_outputs ─► staged ─► staging_note_reached
 *                     └ rows name topics that the job doesn't know: rolled back,
 *                       staging_learn_topics, and the SQL runs again
 *
 * If Kafka refuses a name, that run fails at the row which has the name. So its record is a bad one
 * (on.bad.record). */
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
#include <string.h>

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
                   "the SQL has inserted a row into output for partition %" PRId32
                   " of topic '%s', but the topic's partition count is only %" PRId32
                   ". Fix the SQL, or add partitions: %s",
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

        if (found >= 0) {
            counts[i] = definition->outputs[found].partitions;
            firsts[i] = (size_t)outputs_find(outputs, outbox->topics[i], 0);
        }
    }
    for (size_t i = 0; ok && i < outbox->count; i++) {
        struct outbox_record *record = &outbox->items[i];

        outbox_prefetch(outbox, i);
        if (counts[record->topic] == 0) { /* the topics of earlier runs don't count */
            strlist_add(&staging->unknown, mem_text(outbox->topics[record->topic]));
            counts[record->topic] = -1;
        }
        if (staging->unknown.count > 0) {
            continue;
        }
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
    return ok && (staging->unknown.count == 0 ||
                  err_set(err, ERR_FAILED, 0, "the topic '%s' is new", staging->unknown.items[0]));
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

/* Kafka has no two topics whose names differ only in '.' and '_'. */
static bool names_collide(const char *a, const char *b)
{
    for (; *a != '\0' && *b != '\0'; a++, b++) {
        if ((*a == '.' ? '_' : *a) != (*b == '.' ? '_' : *b)) {
            return false;
        }
    }
    return *a == *b;
}

/* Refuses the unknown names that collide with a topic, or with an earlier one of these names. No
 * person could create such a topic either, so the job must not wait for it. */
static bool staging_refuse_collisions(struct staging *staging, struct err *err)
{
    struct job *job = staging->job;
    const struct patience patience = stage_patience(job);
    struct strlist there = {0};

    for (size_t i = 0; i < staging->unknown.count; i++) {
        const char *name = staging->unknown.items[i];
        size_t other = 0;

        if (strpbrk(name, "._") == NULL ||
            outbox_topic_refusal(&job->active.outbox, name) != NULL) {
            continue;
        }
        if (there.count == 0 &&
            !topic_metadata_list(job->runtime.admin[SIDE_OUTPUTS], &patience, &there, err)) {
            return false;
        }
        while (other < there.count && !names_collide(name, there.items[other])) {
            other++;
        }
        if (other == there.count) {
            strlist_add(&there, mem_text(name));
        } else if (!strlist_has(&there, name)) {
            outbox_refuse_topic(&job->active.outbox, name,
                                mem_print("collides with the topic '%s': Kafka allows no names "
                                          "that differ only in '.' and '_'",
                                          there.items[other]));
        }
    }
    strlist_deinit(&there);
    return true;
}

/* True: `err` says that brokers refuse the name of one of the topics from topics->named[first] on,
 * and the job has dropped that topic. It may collide with one that the job's user can't see. A name
 * that comes again after its refusal is from the settings, and stops the job. */
static bool staging_refuse_name(struct staging *staging, size_t first, const struct err *err)
{
    struct topics *topics = &staging->job->topics;
    struct outbox *outbox = &staging->job->active.outbox;

    if (err->cause != RD_KAFKA_RESP_ERR_TOPIC_EXCEPTION ||
        outbox_topic_refusal(outbox, err->topic) != NULL) {
        return false;
    }
    for (size_t i = first; i < topics->named_count; i++) {
        if (strcmp(topics->named[i], err->topic) == 0) {
            outbox_refuse_topic(outbox, err->topic, mem_print("is refused: %s", err->text));
            free(topics->named[i]);
            topics->named[i] = topics->named[--topics->named_count];
            topics_ask_anew(topics);
            return true;
        }
    }
    return false;
}

/* What has become of the inputs meanwhile concerns the next batch: this one has been read. */
bool staging_learn_topics(struct staging *staging, struct err *err)
{
    struct job *job = staging->job;
    const size_t refused = job->active.outbox.refusals.count;
    const size_t first = job->topics.named_count;

    for (size_t i = 0; i < staging->unknown.count; i++) {
        if (!config_inputs_check_output(job->runtime.config, staging->unknown.items[i], err)) {
            return false;
        }
    }
    if (!staging_refuse_collisions(staging, err)) {
        return false;
    }
    if (job->active.outbox.refusals.count > refused) {
        strlist_deinit(&staging->unknown); /* the next run tells which of them are still needed */
        return true;
    }
    staging_name_topics(&job->topics, &staging->unknown);
    strlist_deinit(&staging->unknown);
    while (!start_refresh(job, err)) {
        if (!staging_refuse_name(staging, first, err) && !topic_pause_add(&job->topics, err)) {
            return refuse_topic(job, err);
        }
    }
    definition_take_outputs(&job->active.plan.definition, &job->topics.definition);
    return true;
}
