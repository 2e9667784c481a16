#include "formats/json_map.h"

#include "base/mem.h"
#include "formats/proto_lookup.h"

#include <stdlib.h>

/* Where an entry stands in the JSON: `,"key":value` */
struct json_map_key {
    size_t start;
    uint32_t size;
    bool is_replaced; /* by a later entry with the same key */
};

void json_map_deinit(struct json_map_keys *keys)
{
    mem_free_rare(keys->items);
}

void json_map_note_key(struct json_map_keys *keys, const struct buffer *json, size_t start)
{
    enum { ROOM_MIN = 16 };

    if (keys->count == keys->room) {
        keys->room = 2 * keys->room + ROOM_MIN;
        keys->items = mem_grow(keys->items, keys->room, sizeof(*keys->items));
    }
    keys->items[keys->count++] = (struct json_map_key){
        .start = start,
        .size = (uint32_t)(json->size - start),
    };
}

static void json_map_mark_replaced(struct json_map_key *items, size_t count, const char *json)
{
    struct proto_names seen;

    proto_names_init(&seen, count);
    for (size_t i = count; i-- > 0;) {
        items[i].is_replaced =
            !proto_names_add_sized(&seen, json + items[i].start, items[i].size, 0);
    }
    free(seen.slots);
}

void json_map_end(struct json_map_keys *keys, size_t first, struct buffer *json)
{
    const size_t until = keys->count;
    size_t size;

    keys->count = first;
    if (until - first < 2) {
        return;
    }
    json_map_mark_replaced(keys->items + first, until - first, json->at);
    size = keys->items[first].start;
    for (size_t i = first; i < until; i++) {
        const size_t start = keys->items[i].start;
        const size_t end = i + 1 < until ? keys->items[i + 1].start : json->size;

        if (keys->items[i].is_replaced) {
            continue;
        }
        if (size < start) {
            memmove(json->at + size, json->at + start, end - start);
        }
        size += end - start;
    }
    json->size = size;
}
