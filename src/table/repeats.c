#include "table/repeats.h"

#include "table/rounds.h"
#include "table/strbuf.h"

#include <inttypes.h>

/* ---- deletes that were read ---- */

struct latest_delete {
    int64_t partition;
    int64_t offset;
    struct source_position position;
};

static struct latest_delete *repeats_add(struct repeats *repeats)
{
    repeats->items = mem_grow(repeats->items, repeats->count + 1, sizeof(*repeats->items));
    return &repeats->items[repeats->count++];
}

static struct latest_delete *repeats_find(const struct repeats *repeats, int32_t partition)
{
    for (size_t i = 0; i < repeats->count; i++) {
        if (repeats->items[i].partition == partition) {
            return &repeats->items[i];
        }
    }
    return NULL;
}

/* The text has four numbers and a semicolon for each partition. */
char *repeats_write(const struct repeats *repeats)
{
    struct buffer text = {0};

    for (size_t i = 0; i < repeats->count; i++) {
        const struct latest_delete *item = &repeats->items[i];

        strbuf_add(&text, "%" PRId64 " %" PRId64 " %" PRId64 " %" PRId64 ";", item->partition,
                   item->offset, item->position.time_ms, item->position.order);
    }
    return strbuf_take(&text);
}

void repeats_reset(struct repeats *repeats, const char *text)
{
    free(repeats->items);
    *repeats = (struct repeats){0};
    for (char *end; text != NULL; text = end + 1) {
        struct latest_delete item;

        item.partition = strtoll(text, &end, 10);
        item.offset = strtoll(end, &end, 10);
        item.position.time_ms = strtoll(end, &end, 10);
        item.position.order = strtoll(end, &end, 10);
        if (*end != ';') {
            return;
        }
        *repeats_add(repeats) = item;
    }
}

/* Offsets go back after a rewind, and in a topic that was created again. */
void repeats_note_delete(struct repeats *repeats, const struct change *change,
                         struct source_position position)
{
    struct latest_delete *latest = repeats_find(repeats, change->partition);

    if (latest == NULL) {
        latest = repeats_add(repeats);
    } else if (change->record->offset > latest->offset &&
               !source_position_is_after(position, latest->position)) {
        return;
    }
    *latest = (struct latest_delete){
        .partition = change->partition, .offset = change->record->offset, .position = position};
    repeats->has_changed = true;
}

bool repeats_has(const struct repeats *repeats, const struct change *change,
                 struct source_position position)
{
    const struct latest_delete *latest = repeats_find(repeats, change->partition);

    return latest != NULL && change->record->offset > latest->offset &&
           source_position_is_after(latest->position, position);
}

/* ---- tombstones that will be read ---- */

static bool record_is_tombstone(const struct input_record *record)
{
    return record->value.size < 0 && record->key.size > 0;
}

/* The slot for the record's partition and key: it has their tombstone, or is empty. */
static const struct input_record **tombstones_find(const struct tombstones *tombstones,
                                                   const struct input_record *record)
{
    uint64_t hash = rounds_hash(ROUNDS_HASH_FIRST + record->range, record->key);
    size_t at = (hash ^ hash >> 32) % tombstones->room;

    for (const struct input_record *found; (found = tombstones->slots[at]) != NULL;) {
        if (found->range == record->range && found->key.size == record->key.size &&
            memcmp(found->key.at, record->key.at, (size_t)record->key.size) == 0) {
            break;
        }
        at = (at + 1) % tombstones->room;
    }
    return &tombstones->slots[at];
}

static void tombstones_fill(struct tombstones *tombstones, const struct records *records)
{
    tombstones->room = 1;
    for (size_t i = 0; i < records->count; i++) {
        tombstones->room += record_is_tombstone(&records->items[i]) ? 2 : 0;
    }
    tombstones->slots = mem_array(tombstones->room, sizeof(*tombstones->slots));
    for (size_t i = 0; i < records->count; i++) {
        if (record_is_tombstone(&records->items[i])) {
            *tombstones_find(tombstones, &records->items[i]) = &records->items[i];
        }
    }
}

bool tombstones_follow(struct tombstones *tombstones, const struct records *records,
                       const struct input_record *record)
{
    const struct input_record *last;

    if (tombstones->slots == NULL) {
        tombstones_fill(tombstones, records);
    }
    last = *tombstones_find(tombstones, record);
    return last != NULL && last->offset > record->offset;
}
