/* The ranges take turns, so that a batch which is cut short has something of each. The next batch
 * goes on where that one ended. So no range is left behind, and no fetched record waits for long:
 * each keeps the broker's whole answer in memory. */
#include "job/stage/batch_load.h"

#include "base/mem.h"
#include "formats/decoded.h"
#include "job/core/source_partition.h"
#include "kafka/record_headers.h"

enum { IDLE_STEP_MS = 100 };

struct load {
    struct reader *reader;
    struct batch_loader loader;
    rd_kafka_message_t *messages[SOURCE_TAKE_MAX];
    bool is_full;
};

static struct bytes bytes_of(const void *at, size_t size)
{
    return (struct bytes){.at = at, .size = at == NULL ? -1 : (int64_t)size};
}

static void add_message(const struct batch_loader *loader, size_t range,
                        const rd_kafka_message_t *message)
{
    size_t headers_size = 0;
    void *headers = record_headers_pack(message, &headers_size);
    rd_kafka_timestamp_type_t type;
    struct input_record record = {
        .key = bytes_of(message->key, message->key_len),
        .value = bytes_of(message->payload, message->len),
        .headers = bytes_of(headers, headers_size),
        .offset = message->offset,
        .timestamp_ms = rd_kafka_message_timestamp(message, &type),
        .range = (uint32_t)range,
        .leader_epoch = rd_kafka_message_leader_epoch(message),
    };

    if (loader->is_short) {
        records_add_short(loader->records, &record);
    } else {
        records_add(loader->records, &record);
    }
    mem_free_rare(headers);
}

bool batch_load_message(const struct batch_loader *loader, size_t range,
                        const rd_kafka_message_t *message, struct err *err)
{
    add_message(loader, range, message);
    return loader->serde == NULL ||
           serde_read(loader->serde, loader->records, loader->records->count - 1,
                      rd_kafka_topic_name(message->rkt), loader->patience, err);
}

bool batch_load_is_overfull(const struct batch_loader *loader)
{
    return loader->serde != NULL && loader->bytes_max > 0 &&
           records_size(loader->records) > loader->bytes_max + decoded_bytes_max(0);
}

bool batch_load_add(const struct batch_loader *loader, size_t range, struct source_reading *reading,
                    rd_kafka_message_t **messages, size_t count, struct err *err)
{
    for (size_t i = 0; i < count; i++) {
        if (i + RECORDS_AHEAD < count) { /* another thread has fetched its bytes */
            const rd_kafka_message_t *later = messages[i + RECORDS_AHEAD];

            bytes_prefetch(bytes_of(later->key, 1));
            bytes_prefetch(bytes_of(later->payload, later->len));
        }
        if (!batch_load_message(loader, range, messages[i], err)) {
            source_partition_drop(messages + i, count - i);
            return false;
        }
        if (i + 1 < count && batch_load_is_overfull(loader)) {
            source_reading_end_after(reading, messages[i]->offset,
                                     rd_kafka_message_leader_epoch(messages[i]));
            source_partition_drop(messages + i, count - i);
            return true;
        }
        rd_kafka_message_destroy(messages[i]);
    }
    return true;
}

static void note_size(struct load *load)
{
    const struct batch_loader *loader = &load->loader;

    load->is_full = loader->bytes_max > 0 && records_size(loader->records) >= loader->bytes_max;
}

static bool take(struct load *load, size_t range, bool *moved, struct err *err)
{
    size_t count = 0;
    bool ok;

    if (!reader_take(load->reader, range, load->messages, SOURCE_TAKE_MAX, &count, moved, err)) {
        source_partition_drop(load->messages, count);
        return false;
    }
    ok = batch_load_add(&load->loader, range, &load->reader->readings[range], load->messages, count,
                        err);
    note_size(load);
    return ok;
}

/* Each range once. *done_out: all are read. */
static bool pass(struct load *load, bool *moved, bool *done_out, struct err *err)
{
    struct reader *reader = load->reader;
    size_t done = 0;

    for (size_t i = 0; i < reader->count && !load->is_full; i++) {
        size_t range = reader->turn++ % reader->count;

        if (reader->readings[range].done) {
            done++;
        } else if (!take(load, range, moved, err)) {
            return false;
        }
    }
    *done_out = done == reader->count;
    return true;
}

static bool read_all(struct load *load, struct err *err)
{
    struct loop *loop = &load->reader->runtime->loop;
    bool done = false;

    for (;;) {
        bool moved = false;
        bool ended = false;

        /* Every message is destroyed, so replaced consumers can always end. */
        if (!pass(load, &moved, &done, err) || !loop_turn(loop, err) ||
            !reader_step(load->reader, true, &ended, err)) {
            return false;
        }
        if (done || load->is_full) {
            return true;
        }
        if (!moved) {
            reader_wait(load->reader, IDLE_STEP_MS);
        }
    }
}

static void note_positions(const struct reader *reader, int64_t *until_out, int32_t *epochs)
{
    const struct batch *batch = &reader->active->plan;

    for (size_t i = 0; i < batch->range_count; i++) {
        const struct source_reading *reading = &reader->readings[i];

        until_out[i] = reading->next;
        epochs[i] = reading->epoch;
    }
}

bool batch_load(const struct batch_loader *loader, struct reader *reader, const int64_t *from,
                int64_t *until_out, int32_t *epochs, struct err *err)
{
    struct load load = {.reader = reader, .loader = *loader};
    bool ok;

    note_size(&load);
    ok = reader_begin(reader, from, epochs, err) && read_all(&load, err);

    if (ok) {
        note_positions(reader, until_out, epochs);
        records_sort(loader->records, reader->active->plan.range_count);
    }
    reader_end(reader);
    source_fetch_slowly(reader->source);
    return ok;
}
