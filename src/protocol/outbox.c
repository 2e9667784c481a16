/* The outbox, and its blob. outbox.h has the layout. */
#include "protocol/outbox.h"

#include "base/mem.h"
#include "formats/proto_wire.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

enum { VERSION = 1, HAS_REASON = 8 };

enum { ROOM_FIRST = 4096 }; /* room that isn't used takes memory, too: that of the batch before */

void outbox_clear(struct outbox *outbox)
{
    arena_free(&outbox->bytes);
    rows_deinit(&outbox->rows);
    outbox->count = 0;
}

void outbox_deinit(struct outbox *outbox)
{
    outbox_clear(outbox);
    for (size_t i = 0; i < outbox->topic_count; i++) {
        free(outbox->topics[i]);
    }
    free(outbox->topics);
    free(outbox->items);
    strlist_deinit(&outbox->refused_topics);
    strlist_deinit(&outbox->refusals);
    *outbox = (struct outbox){0};
}

bool outbox_topic_is_last(const struct outbox *outbox, const char *topic)
{
    return outbox->topic_count > 0 && strcmp(outbox->topics[outbox->last_topic], topic) == 0;
}

uint32_t outbox_topic(struct outbox *outbox, const char *topic)
{
    if (outbox_topic_is_last(outbox, topic)) {
        return (uint32_t)outbox->last_topic;
    }
    for (size_t i = 0; i < outbox->topic_count; i++) {
        if (strcmp(outbox->topics[i], topic) == 0) {
            outbox->last_topic = i;
            return (uint32_t)i;
        }
    }
    outbox->topics = mem_grow(outbox->topics, outbox->topic_count + 1, sizeof(*outbox->topics));
    outbox->topics[outbox->topic_count] = mem_text(topic);
    outbox->last_topic = outbox->topic_count++;
    return (uint32_t)outbox->last_topic;
}

void outbox_refuse_topic(struct outbox *outbox, const char *topic, char *why)
{
    strlist_add(&outbox->refused_topics, mem_text(topic));
    strlist_add(&outbox->refusals, why);
}

const char *outbox_topic_refusal(const struct outbox *outbox, const char *topic)
{
    for (size_t i = 0; i < outbox->refused_topics.count; i++) {
        if (strcmp(outbox->refused_topics.items[i], topic) == 0) {
            return outbox->refusals.items[i];
        }
    }
    return NULL;
}

static void copy(struct outbox *outbox, struct bytes *bytes)
{
    if (bytes->size >= 0) {
        bytes->at = arena_copy(&outbox->bytes, bytes->at, (size_t)bytes->size);
    }
}

void outbox_reserve(struct outbox *outbox, size_t count)
{
    if (count > outbox->room) {
        outbox->room = count;
        outbox->items = mem_grow(outbox->items, count, sizeof(*outbox->items));
    }
}

static struct outbox_record *add(struct outbox *outbox)
{
    if (outbox->count == outbox->room) {
        outbox_reserve(outbox, ROOM_FIRST + 2 * outbox->room);
    }
    return &outbox->items[outbox->count++];
}

void outbox_borrow(struct outbox *outbox, const struct outbox_record *record)
{
    *add(outbox) = *record;
}

void outbox_add(struct outbox *outbox, const struct outbox_record *record)
{
    struct outbox_record *added = add(outbox);

    assert(record->topic < outbox->topic_count);
    *added = *record;
    if ((record->same & OUTBOX_KEY) == 0) {
        copy(outbox, &added->key);
    }
    if ((record->same & OUTBOX_VALUE) == 0) {
        copy(outbox, &added->value);
    }
    if ((record->same & OUTBOX_HEADERS) == 0) {
        copy(outbox, &added->headers);
    }
    if (record->reason != NULL) {
        added->reason = arena_copy(&outbox->bytes, record->reason, strlen(record->reason));
    }
}

size_t outbox_size(const struct outbox *outbox)
{
    return outbox->bytes.taken + outbox->count * sizeof(*outbox->items) + rows_size(&outbox->rows);
}

/* ---- writing ---- */

struct writer {
    char *bytes;
    size_t size, room;
};

static void make_room(struct writer *writer, size_t size)
{
    if (writer->size + size > writer->room) {
        writer->room = 2 * (writer->size + size);
        writer->bytes = mem_grow(writer->bytes, writer->room, 1);
    }
}

static void put(struct writer *writer, const void *bytes, size_t size)
{
    make_room(writer, size);
    if (size > 0) {
        memcpy(writer->bytes + writer->size, bytes, size);
    }
    writer->size += size;
}

static inline void put_number(struct writer *writer, uint64_t number)
{
    make_room(writer, PROTO_VARINT_BYTES_MAX);
    writer->size =
        (size_t)(proto_write_varint(writer->bytes + writer->size, number) - writer->bytes);
}

/* Small numbers of either sign become small ones. */
static uint64_t fold(int64_t number)
{
    return number < 0 ? ~((uint64_t)number << 1) : (uint64_t)number << 1;
}

static void put_bytes(struct writer *writer, const struct bytes *bytes)
{
    put_number(writer, (uint64_t)(bytes->size + 1));
    if (bytes->size > 0) {
        put(writer, bytes->at, (size_t)bytes->size);
    }
}

static void put_record(struct writer *writer, const struct outbox_record *record,
                       const struct batch *batch, const bool *whole, int64_t *timestamp_ms)
{
    const struct range *range = record->same == 0 ? NULL : &batch->ranges[record->range];
    unsigned same = range == NULL || whole[range->input] ? 0 : record->same;
    char *to;

    make_room(writer, 6 * PROTO_VARINT_BYTES_MAX);
    to = writer->bytes + writer->size;
    to = proto_write_varint(to, same | (record->reason != NULL ? HAS_REASON : 0));
    to = proto_write_varint(to, record->topic);
    to = proto_write_varint(to, (uint64_t)record->partition);
    to = proto_write_varint(to, fold(record->timestamp_ms - *timestamp_ms));
    *timestamp_ms = record->timestamp_ms;
    if (same != 0) {
        to = proto_write_varint(to, record->range);
        to = proto_write_varint(to, (uint64_t)(record->offset - range->from));
    }
    writer->size = (size_t)(to - writer->bytes);
    if ((same & OUTBOX_KEY) == 0) {
        put_bytes(writer, &record->key);
    }
    if ((same & OUTBOX_VALUE) == 0) {
        put_bytes(writer, &record->value);
    }
    if ((same & OUTBOX_HEADERS) == 0) {
        put_bytes(writer, &record->headers);
    }
    if (record->reason != NULL) {
        put_number(writer, strlen(record->reason));
        put(writer, record->reason, strlen(record->reason));
    }
}

/* Dead letters come last, and may be several times as large as their batch. A blob that grew to
 * their size step by step would leave as much memory behind. Room that isn't used takes none. */
static void make_room_for_dead_letters(struct writer *writer, const struct outbox *outbox)
{
    size_t size = 0;

    for (size_t i = outbox->count; i > 0 && outbox->items[i - 1].reason != NULL; i--) {
        const struct outbox_record *record = &outbox->items[i - 1];

        size += (size_t)(record->key.size + record->value.size + record->headers.size +
                         PROTO_VARINT_BYTES_MAX) +
                strlen(record->reason);
    }
    make_room(writer, size);
}

void *outbox_pack(const struct outbox *outbox, const struct batch *batch, const bool *whole,
                  size_t *size_out)
{
    struct writer writer = {0};
    int64_t timestamp_ms = batch->planned_wall_ms;

    make_room_for_dead_letters(&writer, outbox);
    put_number(&writer, VERSION);
    put_number(&writer, outbox->topic_count);
    for (size_t i = 0; i < outbox->topic_count; i++) {
        put_number(&writer, strlen(outbox->topics[i]));
        put(&writer, outbox->topics[i], strlen(outbox->topics[i]));
    }
    put_number(&writer, outbox->count);
    for (size_t i = 0; i < outbox->count; i++) {
        put_record(&writer, &outbox->items[i], batch, whole, &timestamp_ms);
    }
    *size_out = writer.size;
    return writer.bytes;
}

/* ---- reading ---- */

/* After a mistake the blob's `at` is NULL, and everything read is 0. */
static uint64_t take_number(struct proto_bytes *blob)
{
    uint64_t number = 0;

    if (blob->at != NULL && !proto_take_varint(blob, &number)) {
        blob->at = NULL;
    }
    return number;
}

static int64_t unfold(uint64_t number)
{
    return (int64_t)(number >> 1) ^ -(int64_t)(number & 1);
}

static const char *take(struct proto_bytes *blob, uint64_t size)
{
    const uint8_t *bytes = blob->at;

    if (blob->at == NULL || size > (uint64_t)(blob->end - blob->at)) {
        blob->at = NULL;
        return NULL;
    }
    blob->at += size;
    return (const char *)bytes;
}

static struct bytes take_bytes(struct proto_bytes *blob, struct arena *arena)
{
    uint64_t size = take_number(blob);
    const char *at = size == 0 ? NULL : take(blob, size - 1);

    if (at == NULL) {
        return (struct bytes){.size = -1};
    }
    return (struct bytes){.at = arena_copy(arena, at, size - 1), .size = (int64_t)size - 1};
}

static bool take_record(struct proto_bytes *blob, const struct batch *batch, struct outbox *outbox,
                        int64_t *timestamp_ms)
{
    uint64_t bits = take_number(blob);
    struct outbox_record record = {
        .same = bits & OUTBOX_PARTS,
        .topic = (uint32_t)take_number(blob),
        .key.size = -1,
        .value.size = -1,
        .headers.size = -1,
    };

    record.partition = (int32_t)take_number(blob);
    *timestamp_ms += unfold(take_number(blob));
    record.timestamp_ms = *timestamp_ms;
    if (record.same != 0) {
        record.range = (uint32_t)take_number(blob);
        if (record.range >= batch->range_count) {
            return false;
        }
        record.offset = batch->ranges[record.range].from + (int64_t)take_number(blob);
        if (record.offset >= batch->ranges[record.range].until) {
            return false;
        }
    }
    if ((record.same & OUTBOX_KEY) == 0) {
        record.key = take_bytes(blob, &outbox->bytes);
    }
    if ((record.same & OUTBOX_VALUE) == 0) {
        record.value = take_bytes(blob, &outbox->bytes);
    }
    if ((record.same & OUTBOX_HEADERS) == 0) {
        record.headers = take_bytes(blob, &outbox->bytes);
    }
    if ((bits & HAS_REASON) != 0) {
        uint64_t size = take_number(blob);
        const char *reason = take(blob, size);

        record.reason = reason == NULL ? NULL : arena_copy(&outbox->bytes, reason, size);
    }
    *add(outbox) = record;
    return blob->at != NULL && bits <= (HAS_REASON | OUTBOX_PARTS) &&
           record.topic < outbox->topic_count && record.partition >= 0;
}

static bool unpack(struct proto_bytes *blob, const struct batch *batch, struct outbox *outbox)
{
    int64_t timestamp_ms = batch->planned_wall_ms;
    uint64_t count;

    if (take_number(blob) != VERSION) {
        return false;
    }
    count = take_number(blob);
    for (uint64_t i = 0; i < count; i++) {
        uint64_t size = take_number(blob);
        const char *name = take(blob, size);
        char topic[TOPIC_NAME_MAX + 1] = "";

        if (name == NULL || size == 0 || size > TOPIC_NAME_MAX) {
            return false;
        }
        memcpy(topic, name, size);
        if (outbox_topic(outbox, topic) != i) {
            return false;
        }
    }
    count = take_number(blob);
    for (uint64_t i = 0; i < count; i++) {
        if (!take_record(blob, batch, outbox, &timestamp_ms)) {
            return false;
        }
    }
    return blob->at == blob->end;
}

bool outbox_unpack(const void *blob, size_t size, const struct batch *batch,
                   struct outbox *outbox_out)
{
    struct proto_bytes rest = {.at = blob};

    if (blob != NULL) {
        rest.end = rest.at + size;
    }
    if (blob == NULL || !unpack(&rest, batch, outbox_out)) {
        outbox_deinit(outbox_out);
        return false;
    }
    return true;
}

bool outbox_find_outputs(struct outbox *outbox, struct outputs *outputs)
{
    for (size_t i = 0; i < outbox->count; i++) {
        struct outbox_record *record = &outbox->items[i];
        int64_t found = outputs_find(outputs, outbox->topics[record->topic], record->partition);

        if (found < 0) {
            return false;
        }
        record->output = (size_t)found;
        outputs->items[found].reached = true;
    }
    return true;
}

/* ---- the parts that are the same ---- */

bool outbox_needs(const struct outbox *outbox, const struct batch *batch, int64_t *offsets_out)
{
    bool any = false;

    for (size_t i = 0; i < batch->range_count; i++) {
        offsets_out[i] = batch->ranges[i].until;
    }
    for (size_t i = 0; i < outbox->count; i++) {
        const struct outbox_record *record = &outbox->items[i];

        if (record->same != 0 && !record->is_delivered) {
            any = true;
            if (record->offset < offsets_out[record->range]) {
                offsets_out[record->range] = record->offset;
            }
        }
    }
    return any;
}

static bool is_same(const struct input_record *record, int32_t last_epoch)
{
    return last_epoch < 0 || record->leader_epoch <= last_epoch; /* an unknown epoch is −1 */
}

int64_t outbox_fill(struct outbox *outbox, const struct records *records, const int32_t *epochs)
{
    int64_t first_lost = -1;

    outbox->lost = 0;
    for (size_t i = 0; i < outbox->count; i++) {
        struct outbox_record *record = &outbox->items[i];
        int64_t found;

        if (record->same == 0 || record->is_delivered) {
            continue;
        }
        found = records_find(records, record->range, record->offset);
        if (found < 0 || !is_same(&records->items[found], epochs[record->range])) {
            record->is_lost = true;
            first_lost = outbox->lost++ == 0 ? (int64_t)i : first_lost;
            continue;
        }
        if ((record->same & OUTBOX_KEY) != 0) {
            record->key = records->items[found].key;
        }
        if ((record->same & OUTBOX_VALUE) != 0) {
            record->value = records->items[found].value;
        }
        if ((record->same & OUTBOX_HEADERS) != 0) {
            record->headers = records->items[found].headers;
        }
    }
    return first_lost;
}
