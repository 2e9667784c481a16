/* A bundle is one allocation, with a slot for each record. Its slots are equally large, so a record
 * whose header is too long for them begins a new bundle. */
#include "kafka/bundles.h"

#include "base/mem.h"
#include "kafka/sent_record.h"
#include "protocol/provenance.h"
#include "protocol/records.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

enum {
    /* A bundle isn't split, so it may be only this part of the largest request. */
    REQUEST_PART = 8,
    FRAME_BYTES_MAX = 48, /* of a record in a request: its numbers, and the name of our header */
    CACHE_LINE = 64,
};

/* The slot of a record that came whole. */
struct held_record {
    void *cookie;
    const void *key, *value;
    rd_kafka_headers_t *headers;
    int64_t timestamp_ms;
    uint32_t key_size, value_size;
    uint32_t provenance_size; /* 0 = it has none */
    char provenance[];
};

struct bundles {
    record_maker *make;
    const void *make_arg;
    size_t size_max; /* of a bundle with several records */
    int64_t count_max;
    struct bundle **open; /* beside the outputs; NULL = none */
    size_t *outputs;      /* those that have an open one, from `taken` on */
    size_t output_count, taken, room;
};

static void *slot_of(const struct bundle *bundle, int32_t index)
{
    return (void *)(uintptr_t)&bundle->slots[(size_t)index * bundle->slot_words];
}

/* ---- librdkafka ---- */

/* These two run in a broker's thread, and again if the request is sent again. */
static void give_made(void *opaque, int32_t index, rd_kafka_bundled_t *bundled)
{
    const struct bundle *bundle = opaque;
    struct output_record record;

    static_assert(sizeof(bundled->last_value) >= PROVENANCE_TEXT_SIZE, "our header fits");
    bundle->bundles->make(bundle->bundles->make_arg, bundle->slots, (size_t)index,
                          (size_t)bundle->count, &record, bundled->last_value);
    sent_record_complete(&record);
    bundled->key = record.key;
    bundled->key_size = record.key_size;
    bundled->value = record.value;
    bundled->value_size = record.value_size;
    bundled->timestamp = record.timestamp_ms;
    bundled->headers = record.headers;
    bundled->keeps_headers = false;
    bundled->last_name = record.provenance == NULL ? NULL : PROVENANCE_HEADER;
    bundled->last_value_size = record.provenance_size;
}

static void give_held(void *opaque, int32_t index, rd_kafka_bundled_t *bundled)
{
    enum { AHEAD = 4 };
    const struct bundle *bundle = opaque;
    const struct held_record *held = slot_of(bundle, index);

    if (index + AHEAD < bundle->count) {
        const struct held_record *later = slot_of(bundle, index + AHEAD);

        __builtin_prefetch(later->key);
        bytes_prefetch((struct bytes){.at = later->value, .size = later->value_size});
    }
    bundled->key = held->key;
    bundled->key_size = held->key_size;
    bundled->value = held->value;
    bundled->value_size = held->value_size;
    bundled->timestamp = held->timestamp_ms;
    bundled->headers = held->headers;
    bundled->keeps_headers = true;
    bundled->last_name = NULL;
    if (held->provenance_size > 0) {
        bundled->last_name = PROVENANCE_HEADER;
        bundled->last_value_size = held->provenance_size;
        memcpy(bundled->last_value, held->provenance, held->provenance_size);
    }
}

rd_kafka_error_t *bundle_give(struct bundle *bundle)
{
    return rd_kafka_produce_bundle(bundle->topic, bundle->partition, bundle->count, bundle->size,
                                   bundle->bundles->make != NULL ? give_made : give_held, bundle);
}

/* Only librdkafka can tell: a header's name may have zero bytes. */
static size_t headers_size(const rd_kafka_headers_t *headers)
{
    return headers == NULL ? 0 : rd_kafka_headers_wire_size(headers);
}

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

struct bundles *bundles_new(rd_kafka_t *producer, record_maker *make, const void *make_arg)
{
    const rd_kafka_conf_t *conf = rd_kafka_conf(producer);
    struct bundles *bundles;

    if (has_plugins(conf)) {
        return NULL;
    }
    bundles = mem_zero(sizeof(*bundles));
    *bundles = (struct bundles){
        .make = make,
        .make_arg = make_arg,
        .size_max = (size_t)number_set(conf, "batch.size") / REQUEST_PART,
        .count_max = number_set(conf, "batch.num.messages"),
    };
    return bundles;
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

/* ---- one bundle ---- */

static struct bundle *bundle_grow(struct bundle *bundle, int32_t room, size_t slot_words)
{
    bundle = mem_grow(bundle, 1, sizeof(*bundle) + (size_t)room * slot_words * sizeof(void *));
    bundle->room = room;
    bundle->slot_words = slot_words;
    return bundle;
}

static size_t held_words(const struct output_record *record)
{
    const size_t align = alignof(struct held_record);
    size_t size = offsetof(struct held_record, provenance) + record->provenance_size;

    return (size + align - 1) / align * (align / sizeof(void *));
}

static void held_fill(struct held_record *held, const struct output_record *record)
{
    assert(record->provenance_size <= PROVENANCE_TEXT_SIZE);
    held->cookie = record->cookie;
    held->key = record->key;
    held->value = record->value;
    held->headers = record->headers;
    held->timestamp_ms = record->timestamp_ms;
    held->key_size = (uint32_t)record->key_size;
    held->value_size = (uint32_t)record->value_size;
    held->provenance_size = (uint32_t)record->provenance_size;
    if (record->provenance_size > 0) {
        memcpy(held->provenance, record->provenance, record->provenance_size);
    }
}

void *bundle_cookie(const struct bundle *bundle, int32_t index)
{
    if (bundle->bundles->make == NULL && index + RECORDS_AHEAD < bundle->count) {
        const struct held_record *later = slot_of(bundle, index + RECORDS_AHEAD);

        /* It is an input message, and librdkafka has more of it on both sides. */
        bytes_prefetch((struct bytes){.at = (const char *)((uintptr_t)later->cookie - CACHE_LINE),
                                      .size = 4 * CACHE_LINE});
    }
    return *(void **)slot_of(bundle, index);
}

void bundle_free(struct bundle *bundle)
{
    for (int32_t i = 0; bundle->bundles->make == NULL && i < bundle->count; i++) {
        const struct held_record *held = slot_of(bundle, i);

        if (held->headers != NULL) {
            rd_kafka_headers_destroy(held->headers);
        }
    }
    free(bundle);
}

/* ---- open bundles ---- */

/* Where the output's open bundle is. */
static struct bundle **place_of(struct bundles *bundles, size_t output)
{
    if (output >= bundles->room) {
        size_t room = 2 * output + 1;

        bundles->open = mem_grow(bundles->open, room, sizeof(struct bundle *));
        memset(bundles->open + bundles->room, 0, (room - bundles->room) * sizeof(struct bundle *));
        bundles->outputs = mem_grow(bundles->outputs, room, sizeof(*bundles->outputs));
        bundles->room = room;
    }
    return &bundles->open[output];
}

struct bundle *bundles_add(struct bundles *bundles, rd_kafka_topic_t *topic, int32_t partition,
                           const struct output_record *record, uint64_t cost)
{
    const bool is_held = bundles->make == NULL;
    const size_t slot_words = is_held ? held_words(record) : 1;
    /* The headers of a record that is made later aren't known. Its cost has room for them. */
    const size_t size = is_held ? FRAME_BYTES_MAX + record->key_size + record->value_size +
                                      headers_size(record->headers) + record->provenance_size
                                : cost;
    struct bundle **place = place_of(bundles, record->output);
    struct bundle *bundle = *place;
    struct bundle *full = NULL;

    assert(bundles->taken == 0);
    if (bundle == NULL) {
        bundles->outputs[bundles->output_count++] = record->output;
    } else if (bundle->size + size > bundles->size_max || bundle->count == bundles->count_max ||
               bundle->is_odd_lap != record->is_odd_lap || bundle->slot_words < slot_words) {
        full = bundle;
        bundle = NULL;
    }
    if (bundle == NULL) {
        bundle = bundle_grow(NULL, 1, slot_words);
        bundle->bundles = bundles;
        bundle->topic = topic;
        bundle->partition = partition;
        bundle->is_odd_lap = record->is_odd_lap;
        bundle->cost = bundle->size = 0;
        bundle->count = 0;
    } else if (bundle->count == bundle->room) {
        bundle = bundle_grow(bundle, 2 * bundle->room, bundle->slot_words);
    }
    if (is_held) {
        held_fill(slot_of(bundle, bundle->count), record);
    } else {
        bundle->slots[bundle->count] = record->cookie;
    }
    bundle->count++;
    bundle->cost += cost;
    bundle->size += size;
    *place = bundle;
    return full;
}

struct bundle *bundles_take(struct bundles *bundles)
{
    struct bundle **place;
    struct bundle *bundle;

    if (bundles == NULL || bundles->output_count == 0) {
        return NULL;
    }
    place = &bundles->open[bundles->outputs[bundles->taken++]];
    bundle = *place;
    *place = NULL;
    if (bundles->taken == bundles->output_count) {
        bundles->taken = bundles->output_count = 0;
    }
    return bundle;
}
