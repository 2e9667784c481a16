#include "protocol/records.h"

#include "base/hash.h"
#include "base/mem.h"
#include "base/search.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

enum { ROOM_FIRST = 4096 }; /* room that isn't used takes memory, too: that of the batch before */

/* Each record is in the table three times: by its key, by its value, and by both. */
struct records_text {
    uint32_t record; /* its index and 1; 0 = the slot is free */
    bool by_key, by_value;
    bool is_torn; /* another record has the same text from other bytes */
};

void records_deinit(struct records *records)
{
    free(records->items);
    free(records->raw);
    free(records->texts);
    free(records->schemas);
    free(records->last_schemas);
    avro_choices_deinit(&records->choices);
    arena_free(&records->bytes);
    *records = (struct records){0};
}

struct bytes records_copy(struct records *records, struct bytes bytes)
{
    if (bytes.size < 0) {
        return (struct bytes){.size = -1};
    }
    return (struct bytes){
        .at = arena_copy(&records->bytes, bytes.at, (size_t)bytes.size),
        .size = bytes.size,
    };
}

void records_reserve(struct records *records, size_t count)
{
    if (count > records->room) {
        records->room = count;
        records->items = mem_grow(records->items, count, sizeof(*records->items));
    }
}

void records_add(struct records *records, const struct input_record *record)
{
    if (records->count == records->room) {
        records_reserve(records, ROOM_FIRST + 2 * records->room);
    }
    records->is_unsorted |=
        records->count > 0 && records->items[records->count - 1].range > record->range;
    records->items[records->count++] = (struct input_record){
        .key = records_copy(records, record->key),
        .value = records_copy(records, record->value),
        .headers = records_copy(records, record->headers),
        .offset = record->offset,
        .timestamp_ms = record->timestamp_ms,
        .range = record->range,
        .leader_epoch = record->leader_epoch,
        .fate = RECORD_IN_BATCH,
        .key_is_text = false,
        .value_is_text = false,
        .raw = 0,
        .schema = 0,
    };
}

/* ---- Connect's schemas ---- */

/* The beginning of the value that the next ones may repeat; its size is 0 if there is none. Any
 * beginning would be right, since the value is put together again before it is read. */
static struct bytes value_schema(struct bytes value)
{
    static const char BEGIN[] = "{\"schema\":{";
    static const char END[] = ",\"payload\":";
    const char *end = NULL;

    if (value.size > (int64_t)strlen(BEGIN) && memcmp(value.at, BEGIN, strlen(BEGIN)) == 0) {
        end = memmem(value.at, (size_t)value.size, END, strlen(END));
    }
    return (struct bytes){.at = value.at, .size = end == NULL ? 0 : end - value.at};
}

static uint32_t *records_last_schema(struct records *records, size_t range)
{
    while (records->last_schema_count <= range) {
        records->last_schemas =
            mem_grow(records->last_schemas, records->last_schema_count + 1, sizeof(uint32_t));
        records->last_schemas[records->last_schema_count++] = 0;
    }
    return &records->last_schemas[range];
}

void records_add_short(struct records *records, const struct input_record *record)
{
    uint32_t *schema = records_last_schema(records, record->range);
    struct input_record rest = *record;
    struct bytes begin = {0};

    if (*schema != 0) {
        begin = records->schemas[*schema - 1];
    }
    if (begin.size == 0 || begin.size >= record->value.size ||
        memcmp(begin.at, record->value.at, (size_t)begin.size) != 0) {
        begin = value_schema(record->value);
        if (begin.size == 0) {
            records_add(records, record);
            return;
        }
        records->schemas = mem_grow(records->schemas, records->schema_count + 1, sizeof(begin));
        records->schemas[records->schema_count++] = records_copy(records, begin);
        *schema = (uint32_t)records->schema_count;
    }
    rest.value.at += begin.size;
    rest.value.size -= begin.size;
    records_add(records, &rest);
    records->items[records->count - 1].schema = *schema;
    records->left_out += (size_t)begin.size;
}

struct bytes records_whole_value(const struct records *records, const struct input_record *record)
{
    const struct bytes *begin = &records->schemas[record->schema - 1];
    int64_t size = begin->size + record->value.size;
    char *whole = mem_grow(NULL, (size_t)size + 1, 1);

    memcpy(mempcpy(whole, begin->at, (size_t)begin->size), record->value.at,
           (size_t)record->value.size + 1);
    return (struct bytes){.at = whole, .size = size};
}

const struct input_record *records_make_whole(struct records *records, size_t index)
{
    struct input_record *record = &records->items[index];

    if (record->schema != 0) {
        struct bytes whole = records_whole_value(records, record);

        record->value = records_copy(records, whole);
        record->schema = 0;
        free((void *)(uintptr_t)whole.at);
    }
    return record;
}

/* ---- other formats ---- */

static bool is_end(const struct bytes *part, const struct bytes *whole)
{
    return part->size >= 0 && whole->size >= 0 && part->at >= whole->at &&
           part->at + part->size == whole->at + whole->size;
}

void records_translate(struct records *records, size_t index, struct translated key,
                       struct translated value, const char *fault)
{
    struct input_record *record = &records->items[index];
    struct raw_bytes *raw;

    assert(index < records->count && record->raw == 0 && record->schema == 0);
    if (records->raw_count == records->raw_room) {
        records->raw_room = records->raw_room == 0 ? ROOM_FIRST : 2 * records->raw_room;
        records->raw = mem_grow(records->raw, records->raw_room, sizeof(*records->raw));
    }
    raw = &records->raw[records->raw_count++];
    *raw = (struct raw_bytes){
        .key = record->key,
        .value = record->value,
        .key_type = key.type,
        .value_type = value.type,
        .schema_name = value.schema_name,
        .key_is_unquoted = key.is_unquoted,
    };
    record->raw = (uint32_t)records->raw_count;
    if (fault != NULL) {
        raw->fault = arena_copy(&records->bytes, fault, strlen(fault));
        records->faults++;
    }
    record->key = is_end(&key.text, &raw->key) ? key.text : records_copy(records, key.text);
    record->value =
        is_end(&value.text, &raw->value) ? value.text : records_copy(records, value.text);
}

struct raw_bytes records_raw(const struct records *records, const struct input_record *record)
{
    return record->raw == 0 ? (struct raw_bytes){.key = record->key, .value = record->value}
                            : records->raw[record->raw - 1];
}

/* ---- all records ---- */

/* Fills the place `first`, then the one that this has emptied, and so on. */
static void records_move_cycle(struct input_record *items, size_t *from, size_t first)
{
    const struct input_record kept = items[first];

    for (size_t at = first; from[at] != at;) {
        size_t emptied = from[at];

        items[at] = emptied == first ? kept : items[emptied];
        from[at] = at;
        at = emptied;
    }
}

/* In place: a second array would add a third to the memory of small records. */
void records_sort(struct records *records, size_t ranges)
{
    size_t *next; /* where the range's next record goes */
    size_t *from; /* the record that belongs at each place */

    if (!records->is_unsorted) {
        return;
    }
    next = mem_array(ranges + 1, sizeof(*next));
    from = mem_array(records->count, sizeof(*from));

    for (size_t i = 0; i < records->count; i++) {
        assert(records->items[i].range < ranges);
        next[records->items[i].range + 1]++;
    }
    for (size_t r = 0; r < ranges; r++) {
        next[r + 1] += next[r];
    }
    for (size_t i = 0; i < records->count; i++) {
        from[next[records->items[i].range]++] = i;
    }
    for (size_t i = 0; i < records->count; i++) {
        if (from[i] != i) {
            records_move_cycle(records->items, from, i);
        }
    }
    free(next);
    free(from);
    records->is_unsorted = false;
}

void records_prefetch(const struct records *records, size_t index)
{
    const struct input_record *later;

    if (index + RECORDS_AHEAD >= records->count) {
        return;
    }
    later = &records->items[index + RECORDS_AHEAD];
    __builtin_prefetch(later->key.at);
    bytes_prefetch(later->value);
}

/* How many records stand before that place. */
static size_t records_before(const struct records *records, size_t range, int64_t offset)
{
    struct search search = {.until = records->count};

    while (search_next(&search)) {
        const struct input_record *record = &records->items[search.at];

        search_narrow(&search,
                      record->range < range || (record->range == range && record->offset < offset));
    }
    return search.at;
}

int64_t records_find(const struct records *records, size_t range, int64_t offset)
{
    size_t at = records_before(records, range, offset);

    return at < records->count && records->items[at].range == range &&
                   records->items[at].offset == offset
               ? (int64_t)at
               : -1;
}

/* The slot for these texts, which may be free. */
static struct records_text *text_slot(const struct records *records, const struct bytes *key,
                                      const struct bytes *value)
{
    const struct bytes *parts[] = {key, value};
    uint64_t hash = 0;

    for (size_t i = 0; i < 2; i++) {
        bool has_bytes = parts[i] != NULL && parts[i]->size >= 0;

        hash = hash_join(hash, has_bytes ? hash_bytes(parts[i]->at, (size_t)parts[i]->size) : 0);
    }
    for (;; hash++) {
        struct records_text *slot = &records->texts[hash & (records->text_room - 1)];
        const struct input_record *record;

        if (slot->record == 0) {
            return slot;
        }
        record = &records->items[slot->record - 1];
        if (slot->by_key == (key != NULL) && slot->by_value == (value != NULL) &&
            (key == NULL || bytes_are_equal(key, &record->key)) &&
            (value == NULL || bytes_are_equal(value, &record->value))) {
            return slot;
        }
    }
}

static void text_add(struct records *records, size_t index, bool by_key, bool by_value)
{
    const struct input_record *record = &records->items[index];
    struct records_text *slot =
        text_slot(records, by_key ? &record->key : NULL, by_value ? &record->value : NULL);
    struct raw_bytes raw = records_raw(records, record);
    struct raw_bytes first;

    if (slot->record == 0) {
        *slot = (struct records_text){
            .record = (uint32_t)index + 1, .by_key = by_key, .by_value = by_value};
        return;
    }
    /* A schema's id may be in a header. Then only the type tells that it is another schema. */
    first = records_raw(records, &records->items[slot->record - 1]);
    slot->is_torn |=
        by_key && (raw.key_type != first.key_type || !bytes_are_equal(&raw.key, &first.key));
    slot->is_torn |= by_value && (raw.value_type != first.value_type ||
                                  !bytes_are_equal(&raw.value, &first.value));
}

const struct input_record *records_find_text(struct records *records, const struct bytes *key,
                                             const struct bytes *value)
{
    const struct records_text *slot;

    if (records->texts == NULL) {
        for (records->text_room = 1; records->text_room <= 4 * records->count;) {
            records->text_room *= 2;
        }
        records->texts = mem_array(records->text_room, sizeof(*records->texts));
        for (size_t i = 0; i < records->count; i++) {
            if (records->items[i].raw != 0 &&
                records_raw(records, &records->items[i]).fault == NULL) {
                text_add(records, i, true, false);
                text_add(records, i, false, true);
                text_add(records, i, true, true);
            }
        }
    }
    slot = text_slot(records, key, value);
    return slot->record == 0 || slot->is_torn ? NULL : &records->items[slot->record - 1];
}

size_t records_count_range(const struct records *records, size_t range)
{
    return records_before(records, range + 1, INT64_MIN) -
           records_before(records, range, INT64_MIN);
}

struct records_scan *records_scan_open(struct records *records)
{
    struct records_scan *scan = &records->scan;

    scan->cursors++;
    scan->is_mixed |= scan->cursors > 1;
    return scan;
}

void records_scan_close(struct records_scan *scan)
{
    if (--scan->cursors == 0) {
        *scan = (struct records_scan){0};
    }
}

size_t records_size(const struct records *records)
{
    size_t size = records->bytes.taken + records->count * sizeof(*records->items) +
                  records->raw_count * sizeof(*records->raw) +
                  records->choices.room * sizeof(*records->choices.slots);
    size_t quarter = (size + records->left_out) / 4;

    return size > quarter ? size : quarter;
}
