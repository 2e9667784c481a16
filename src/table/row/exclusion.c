#include "table/row/exclusion.h"

#include "base/count.h"
#include "config/config_format.h"
#include "protocol/packed_headers.h"
#include "table/row/cutting.h"
#include "table/row/exclusion_names.h"
#include "table/row/hashing.h"

#include <yyjson.h>

/* ---- rows ---- */

bool exclusion_cut(struct field_map *map, struct change *change, struct records *records,
                   struct input_record *record)
{
    struct cutting cutting = {.map = map, .is_event = change->event != NULL};
    struct bytes value;

    if (!cutting_enters(map, change->row.json) && !cutting_enters(map, change->before.json)) {
        return false;
    }
    cutting.key = cutting_plain_key(&change->key, records);
    value = cutting_run(&cutting, change_value(change), &change->row, records);
    if (cutting.cuts > 0) {
        record->value = value;
        record->schema = 0;
        record->key_is_excluded |= cutting.has_cut_key;
    }
    return cutting.cuts > 0;
}

struct bytes exclusion_write_value(struct field_map *map, struct change *change,
                                   struct buffer *room)
{
    struct cutting cutting = {
        .map = map, .is_withholding = true, .is_event = change->event != NULL, .key.size = -1};
    struct records scratch = {0};
    const struct bytes text = cutting_run(&cutting, change_value(change), &change->row, &scratch);

    room->size = 0;
    buffer_put(room, text.at, (size_t)text.size);
    *buffer_room(room, 1) = '\0';
    records_deinit(&scratch);
    if (cutting.is_unreadable) {
        return (struct bytes){.size = -1};
    }
    return (struct bytes){.at = room->at, .size = (int64_t)room->size};
}

bool exclusion_check(struct field_map *map, const struct change *change,
                     const struct source_table *source, struct row *row)
{
    struct cutting key;

    if (!map->may_exclude) {
        return true;
    }
    key = cutting_try_key(map, &change->key);
    if (key.cuts > 0 && field_map_takes_key(map)) {
        return row_refuse_table(
            row,
            "output.table.exclude leaves out a nested field that is in the keys of the topic '%s'. "
            "The table stores these keys, so take the field off that list",
            map->scope.topic);
    }
    if (cutting_enters(map, change->row.json) &&
        !exclusion_check_bytes(map, change->row.type, row)) {
        return false;
    }
    if (cutting_try(map, change->row.json).is_unreadable ||
        cutting_try(map, change->before.json).is_unreadable) {
        return row_refuse(row, "value",
                          "a path of output.table.exclude leads into invalid JSON, or into base64");
    }
    if (key.is_unreadable && field_map_takes_key(map)) {
        return row_refuse(row, "key", "invalid JSON, which may have an excluded field");
    }
    return hashing_check_key(map, change, row) && exclusion_check_renames(map, change, source, row);
}

const char *exclusion_find_image(const struct table_def *def, const struct change *change)
{
    static const char *const NAMES[] = {"before", "after"};

    for (size_t i = 0; i < COUNT(NAMES); i++) {
        const struct column *column = table_def_find(def, NAMES[i]);

        if (column != NULL && !field_map_spares(def, (size_t)(column - def->columns)) &&
            value_may_have_fields(yyjson_obj_get(change->row.json, NAMES[i]))) {
            return NAMES[i];
        }
    }
    return NULL;
}

bool exclusion_check_member(const struct table_def *def, const char *name, struct row *row)
{
    return def->map == NULL || !def->map->may_exclude ||
           (strcmp(name, "before") != 0 && strcmp(name, "after") != 0) ||
           row_refuse_table(row, EXCLUSION_WHOLE_ROWS, name, def->name);
}

/* ---- records that are set aside ---- */

static bool bytes_begin(struct bytes bytes, const char *text)
{
    return bytes.size >= (int64_t)strlen(text) && memcmp(bytes.at, text, strlen(text)) == 0;
}

enum withheld exclusion_withheld(struct bytes headers, struct bytes *own_out)
{
    struct bytes name;
    struct bytes value;

    *own_out = headers;
    for (struct bytes rest = headers; rest.size > 0;) {
        const int64_t before = headers.size - rest.size;

        if (!packed_headers_take(&rest, &name, &value)) {
            break;
        }
        if (rest.size == 0 && bytes_begin(name, WITHHELD_HEADER)) {
            own_out->at = before == 0 ? NULL : headers.at;
            own_out->size = before == 0 ? -1 : before;
            return bytes_begin(value, "fields") ? WITHHELD_FIELDS : WITHHELD_RECORD;
        }
    }
    return WITHHELD_NOTHING;
}

/* Debezium's headers may repeat the key. */
static struct bytes headers_withhold(struct bytes own, bool has_cut_key, const char *what,
                                     struct records *records)
{
    struct buffer block = {0};
    struct bytes name;
    struct bytes value;

    while (own.size > 0 && packed_headers_take(&own, &name, &value)) {
        if (!has_cut_key || !bytes_begin(name, "__debezium.")) {
            packed_headers_add(&block, name, value);
        }
    }
    packed_headers_add(&block,
                       (struct bytes){.at = WITHHELD_HEADER, .size = sizeof(WITHHELD_HEADER) - 1},
                       (struct bytes){.at = what, .size = (int64_t)strlen(what)});
    value = records_copy(records, (struct bytes){.at = block.at, .size = (int64_t)block.size});
    buffer_deinit(&block);
    return value;
}

static bool format_is_plain(const char *text)
{
    struct config_format format;

    return text == NULL || (config_format_read(text, &format) && format.kind == FORMAT_PLAIN);
}

struct input_record exclusion_withhold(struct field_map *map, const struct change *change,
                                       struct records *records)
{
    struct input_record kept = *change->record;
    const bool has_plain_key = format_is_plain(map->config->key_format);
    const bool is_decoded = kept.raw != 0 && records_raw(records, &kept).fault == NULL;
    struct cutting key = {.map = map,
                          .hashed = CUTTING_DROPS,
                          .is_withholding = true,
                          .is_key = true,
                          .key.size = -1};
    struct cutting value = {.map = map,
                            .hashed = CUTTING_DROPS,
                            .is_withholding = true,
                            .is_event = change->event != NULL,
                            .key = cutting_plain_key(&change->key, records)};
    struct bytes own;
    const enum withheld was = exclusion_withheld(kept.headers, &own);
    bool is_exact;

    assert(kept.schema == 0);
    if (kept.value.size >= 0) {
        kept.value = cutting_run(&value, kept.value, &change->row, records);
    }
    if (!has_plain_key && !is_decoded && was == WITHHELD_NOTHING) {
        key.is_unreadable = true;
    } else if (kept.key.size > 0 && text_may_have_fields(kept.key.at)) {
        kept.key = cutting_run(&key, kept.key, &change->key, records);
    }
    if (value.is_unreadable) {
        kept.value = own = (struct bytes){.size = -1};
    }
    if (value.is_unreadable || value.has_cut_key || kept.key_is_excluded || key.is_unreadable ||
        kept.key_needs_hash || ((map->hashes_key || map->has_hashed_key) && !kept.is_hashed)) {
        kept.key = (struct bytes){.size = -1};
    }

    const bool has_cut_key = !bytes_are_equal(&kept.key, &change->record->key);

    /* A retry must not hash a hash, and needs the record's route. */
    is_exact = map->config->table.hash == NULL && map->config->table.route == NULL &&
               was != WITHHELD_RECORD && !value.is_unreadable && !value.has_cut_more &&
               !has_cut_key && has_plain_key && format_is_plain(map->config->value_format);
    kept.headers = headers_withhold(own, has_cut_key, is_exact ? "fields" : "record", records);
    kept.raw = 0;
    return kept;
}
