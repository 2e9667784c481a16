/* One walk writes a JSON document again, without the members that are excluded, or with hashes for
 * values:
 *
 *     AT_ENVELOPE ─payload─► AT_EVENT ─before, after─► AT_ROW ─each field─► IN_ROW
 *
 * A record may lack the first two places. The walk knows the path from the row to where it is, as
 * names with dots between, and compares that with the map's paths. Main thread. */
#ifndef CUTTING_H
#define CUTTING_H

#include "table/row/row.h"

/* What becomes of the values that output.table.hash names. */
enum cutting_hashed {
    CUTTING_KEEPS,  /* they are hashed already */
    CUTTING_HASHES, /* and then nothing is cut */
    CUTTING_DROPS,  /* as if they were excluded */
};

/* The caller sets the members up to `key`. */
struct cutting {
    struct field_map *map;
    enum cutting_hashed hashed;
    bool is_withholding; /* whole fields go, too, and so does a path that begins below the row */
    bool is_key;
    bool is_event;
    struct bytes key; /* of cutting_plain_key; null = it isn't looked for */

    struct buffer out, path;
    int depth;
    size_t cuts;
    bool has_cut_more;  /* than a row loses */
    bool has_cut_key;   /* an excluded value equals `key` */
    bool is_unreadable; /* a place that may have an excluded field is no JSON */
};

/* The text of a key without fields, without JSON's quotes; null = it has fields, or is null. */
struct bytes cutting_plain_key(const struct change_part *key, struct records *records);

/* JSON may be encoded as a string again and again, as in Debezium's jsonb, and may be cut short. */
bool text_may_have_fields(const char *text);
bool value_may_have_fields(struct yyjson_val *value);

/* True: an excluded path leads into a field of this row or key. Most records end here. */
bool cutting_enters(const struct field_map *map, struct yyjson_val *row);

/* Returns the text without the excluded fields; its bytes belong to `records`. `part`: the row or
 * the key that change_read has found in the text. */
struct bytes cutting_run(struct cutting *cutting, struct bytes text, const struct change_part *part,
                         struct records *records);

/* Walks a row or a key only for what the walk finds. */
struct cutting cutting_try(struct field_map *map, struct yyjson_val *row);

/* Walks the key. A table gets a key that is no object whole, so there a name counts at any
 * depth. */
struct cutting cutting_try_key(struct field_map *map, const struct change_part *key);

#endif
