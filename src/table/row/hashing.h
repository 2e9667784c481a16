/* output.table.hash: a field's value becomes its HMAC-SHA-256, in hex.
 *
 *     change_read ─► hashing_apply, once for each record ─► change_read ─► hashing_retype
 *
 * The record itself is rewritten: its key, its row images, and its headers, with Debezium's keys.
 * So no later step sees a clear value, and a delete finds its row. A record that is set aside loses
 * these fields (exclusion.h). Main thread. */
#ifndef HASHING_H
#define HASHING_H

#include "table/row/row.h"

/* The types that hashing_retype has made for one change. Zero at first. */
struct hashed_types {
    struct field_type **blocks;
    size_t count;
};

void hashed_types_deinit(struct hashed_types *types);

/* True: the field is hashed; with `or_part`, a nested field counts, too. Accepts a NULL map. */
bool hashing_reaches(const struct field_map *map, const char *name, bool or_part);

/* Rewrites `record`, of which `change` was read. True: it has changed, so read it again. */
bool hashing_apply(struct field_map *map, struct change *change, struct records *records,
                   struct input_record *record);

/* Gives the change types in which each hashed field is a masked text. They are valid until the next
 * call with `types`. */
void hashing_retype(const struct field_map *map, struct change *change, struct hashed_types *types);

/* False: the table would get a key without fields that is a hashed value in the clear, and
 * row->fault says so. */
bool hashing_check_key(const struct field_map *map, const struct change *change, struct row *row);

#endif
