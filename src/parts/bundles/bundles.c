/* What can go wrong: librdkafka doesn't take a bundle, as the producer has failed or the partition
 * is gone. Then the producer is broken at once, so no later bundle is sent behind the hole. */
#include "parts/bundles/bundles.h"

#include "base/mem.h"
#include "core/sent_record.h"
#include "protocol/provenance.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

enum {
    ROOM_FIRST = 4,
    /* A bundle isn't split, so it may be only this part of the largest request. */
    REQUEST_PART = 8,
};

/* Once librdkafka has it, nothing changes it, and brokers' threads read it. */
struct bundle {
    struct producer *producer;
    struct producer_topic *topic;
    int32_t partition;
    bool is_odd_lap;
    uint64_t cost; /* of all records; it is more than their bytes in a request */
    int32_t count, room;
    void *cookies[];
};

struct bundles {
    struct producer *producer;
    uint64_t cost_max; /* of a bundle with several records */
    int64_t count_max;
    struct bundle **open; /* beside the outputs; NULL = none */
    size_t *outputs;      /* those that have an open one */
    size_t output_count, room;
};

/* ---- librdkafka ---- */

#if defined(ONCESINK_RDKAFKA_PRODUCE_BUNDLE) && defined(ONCESINK_RDKAFKA_TIMESTAMP_ZERO)

static const bool CAN_BUNDLE = true;

/* In a broker's thread, and again if the request is sent again. */
static void make_bundled(void *opaque, int32_t index, rd_kafka_bundled_t *bundled)
{
    const struct bundle *bundle = opaque;
    const struct producer_owner *owner = &bundle->producer->owner;
    struct output_record record;

    static_assert(sizeof(bundled->last_value) >= PROVENANCE_TEXT_SIZE, "our header fits");
    owner->make(owner->arg, bundle->cookies + index, (size_t)(bundle->count - index), &record,
                bundled->last_value);
    sent_record_complete(&record);
    bundled->key = record.key;
    bundled->key_size = record.key_size;
    bundled->value = record.value;
    bundled->value_size = record.value_size;
    bundled->timestamp = record.timestamp_ms;
    bundled->headers = record.headers;
    bundled->last_name = record.provenance == NULL ? NULL : PROVENANCE_HEADER;
    bundled->last_value_size = record.provenance_size;
}

static rd_kafka_error_t *produce_bundle(struct bundle *bundle)
{
    return rd_kafka_produce_bundle(bundle->topic->handle, bundle->partition, bundle->count,
                                   bundle->cost, make_bundled, bundle);
}

#else

static const bool CAN_BUNDLE = false;

static rd_kafka_error_t *produce_bundle(struct bundle *bundle)
{
    (void)bundle;
    abort(); /* bundles_begin has made none */
}

#endif

static int64_t number_set(const rd_kafka_conf_t *conf, const char *name)
{
    char text[32] = "";
    size_t size = sizeof(text);

    rd_kafka_conf_get(conf, name, text, &size);
    return strtoll(text, NULL, 10);
}

/* One may want to see each record that is sent. */
static bool has_plugins(const rd_kafka_conf_t *conf)
{
    size_t size = 0;

    return rd_kafka_conf_get(conf, "plugin.library.paths", NULL, &size) == RD_KAFKA_CONF_OK &&
           size > 1;
}

void bundles_begin(struct producer *producer)
{
    const rd_kafka_conf_t *conf = rd_kafka_conf(producer->handle);

    bundles_free(producer->bundles);
    producer->bundles = NULL;
    if (!CAN_BUNDLE || producer->owner.make == NULL || has_plugins(conf)) {
        return;
    }
    producer->bundles = mem_zero(sizeof(*producer->bundles));
    *producer->bundles = (struct bundles){
        .producer = producer,
        .cost_max = (uint64_t)number_set(conf, "batch.size") / REQUEST_PART,
        .count_max = number_set(conf, "batch.num.messages"),
    };
}

void bundles_free(struct bundles *bundles)
{
    if (bundles != NULL) {
        assert(bundles->output_count == 0);
        free(bundles->open);
        free(bundles->outputs);
        free(bundles);
    }
}

/* ---- outcomes ---- */

void bundles_report(struct bundle *bundle, struct producer_report *report)
{
    producer_count_back(bundle->producer, (uint64_t)bundle->count, bundle->cost,
                        bundle->is_odd_lap);
    for (int32_t i = 0; i < bundle->count; i++) {
        producer_note_report(bundle->producer, report, bundle->cookies[i]);
        report->offset += report->offset >= 0 ? 1 : 0;
    }
    free(bundle);
}

static void report_unsent(struct bundle *bundle, rd_kafka_resp_err_t code)
{
    bundles_report(bundle, &(struct producer_report){.topic = bundle->topic,
                                                     .partition = bundle->partition,
                                                     .code = code,
                                                     .offset = -1,
                                                     .has_not_arrived = true});
}

/* ---- open bundles ---- */

static void hand_over(struct bundle *bundle)
{
    struct producer *producer = bundle->producer;
    rd_kafka_error_t *error;

    if (producer->broken) {
        report_unsent(bundle, RD_KAFKA_RESP_ERR__PURGE_QUEUE);
        return;
    }
    error = produce_bundle(bundle);
    if (error != NULL) {
        producer_look_for_fatal(producer); /* its error says more than this one */
        producer_break(producer, rd_kafka_error_code(error), bundle->topic->name, bundle->partition,
                       rd_kafka_error_string(error));
        report_unsent(bundle, rd_kafka_error_code(error));
        rd_kafka_error_destroy(error);
    }
}

/* Where the output's open bundle is. */
static struct bundle **place_of(struct bundles *bundles, size_t output)
{
    if (output >= bundles->room) {
        size_t room = bundles->producer->outputs->count;

        bundles->open = mem_grow(bundles->open, room, sizeof(struct bundle *));
        memset(bundles->open + bundles->room, 0, (room - bundles->room) * sizeof(struct bundle *));
        bundles->outputs = mem_grow(bundles->outputs, room, sizeof(*bundles->outputs));
        bundles->room = room;
    }
    return &bundles->open[output];
}

static struct bundle *with_room(struct bundle *bundle, int32_t room)
{
    bundle = mem_grow(bundle, 1, sizeof(*bundle) + (size_t)room * sizeof(void *));
    bundle->room = room;
    return bundle;
}

void bundles_add(struct bundles *bundles, struct producer_topic *topic,
                 const struct output_record *record, uint64_t cost)
{
    struct bundle **place = place_of(bundles, record->output);
    struct bundle *bundle = *place;

    if (bundle == NULL) {
        bundles->outputs[bundles->output_count++] = record->output;
    } else if (bundle->cost + cost > bundles->cost_max || bundle->count == bundles->count_max ||
               bundle->is_odd_lap != record->is_odd_lap) {
        hand_over(bundle);
        bundle = NULL;
    }
    if (bundle == NULL) {
        bundle = with_room(NULL, ROOM_FIRST);
        bundle->producer = bundles->producer;
        bundle->topic = topic;
        bundle->partition = bundles->producer->outputs->items[record->output].partition;
        bundle->is_odd_lap = record->is_odd_lap;
        bundle->cost = 0;
        bundle->count = 0;
    } else if (bundle->count == bundle->room) {
        bundle = with_room(bundle, 2 * bundle->room);
    }
    bundle->cookies[bundle->count++] = record->cookie;
    bundle->cost += cost;
    *place = bundle;
}

/* In the order in which they were opened. */
static void close_all(struct bundles *bundles, bool send)
{
    for (size_t i = 0; i < bundles->output_count; i++) {
        struct bundle **place = &bundles->open[bundles->outputs[i]];

        if (send) {
            hand_over(*place);
        } else {
            report_unsent(*place, RD_KAFKA_RESP_ERR__PURGE_QUEUE);
        }
        *place = NULL;
    }
    bundles->output_count = 0;
}

void bundles_hand_over(struct bundles *bundles)
{
    close_all(bundles, true);
}

void bundles_give_up(struct bundles *bundles)
{
    if (bundles != NULL) {
        close_all(bundles, false);
    }
}
