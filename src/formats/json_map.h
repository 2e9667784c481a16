/* Avro and Protobuf let a map have a key twice, and then its last value counts. SQLite would take
 * the first from JSON, so the earlier ones are taken out.
 *
 *     first = keys.count → json_map_note_key, and the value… → json_map_end(first)
 *
 * Maps may be inside each other. Any thread. */
#ifndef JSON_MAP_H
#define JSON_MAP_H

#include "base/buffer.h"

/* The keys of all maps that are being written. Zero at first. */
struct json_map_keys {
    struct json_map_key *items;
    size_t count, room;
};

void json_map_deinit(struct json_map_keys *keys);

/* A comma and a key have just been written, from `start` on. The first key has a comma, too. */
void json_map_note_key(struct json_map_keys *keys, const struct buffer *json, size_t start);

/* The last value of a map has just been written. `first`: keys->count before the map began. */
void json_map_end(struct json_map_keys *keys, size_t first, struct buffer *json);

#endif
