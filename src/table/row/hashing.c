#include "table/row/hashing.h"

#include "base/hmac.h"
#include "protocol/packed_headers.h"
#include "table/row/cutting.h"

#include <strings.h>
#include <yyjson.h>

/* ---- values ---- */

bool hashing_reaches(const struct field_map *map, const char *name, bool or_part)
{
    const size_t size = strlen(name);
    bool reaches = false;

    for (size_t i = map == NULL ? 0 : map->cut_count; map != NULL && i < map->paths.count; i++) {
        reaches |= strncasecmp(map->paths.items[i], name, size) == 0 &&
                   strchr(or_part ? "." : "", map->paths.items[i][size]) != NULL;
    }
    return reaches;
}

static struct bytes hashing_run(struct field_map *map, struct bytes text,
                                const struct change_part *part, struct records *records)
{
    struct cutting cutting = {.map = map, .hashed = CUTTING_HASHES, .key.size = -1};

    return cutting_run(&cutting, text, part, records);
}

static bool hashing_names_header(const struct field_map *map, struct bytes name)
{
    for (size_t i = map->cut_count; i < map->paths.count; i++) {
        if (strlen(map->paths.items[i]) == (size_t)name.size &&
            strncasecmp(map->paths.items[i], name.at, (size_t)name.size) == 0) {
            return true;
        }
    }
    return false;
}

static struct bytes hashing_run_text(const struct field_map *map, struct bytes text,
                                     struct records *records)
{
    const struct hmac hmac = hmac_of(map->config->table.hash_secret, text.at, (size_t)text.size);

    return records_copy(records, (struct bytes){hmac.hex, sizeof(hmac.hex) - 1});
}

/* A change of a key has the other key in a header, with or without Connect's envelope. */
static struct bytes hashing_run_headers(struct field_map *map, const struct input_record *record,
                                        struct records *records)
{
    const struct bytes keys[] = {change_header(record, "newkey"), change_old_key(record)};
    struct bytes rest = record->headers;
    struct buffer block = {0};
    struct bytes name;
    struct bytes value;

    if (rest.size <= 0) {
        return rest;
    }
    while (rest.size > 0 && packed_headers_take(&rest, &name, &value)) {
        if (value.size >= 0 && hashing_names_header(map, name)) {
            value = hashing_run_text(map, value, records);
        } else if (value.size > 0 && (value.at == keys[0].at || value.at == keys[1].at)) {
            const struct bytes text = records_copy(records, value); /* with its zero byte */
            const bool has_envelope = strncmp(text.at, "{\"schema\":", strlen("{\"schema\":")) == 0;

            value = hashing_run(map, text,
                                &(struct change_part){.text.at = has_envelope ? NULL : text.at},
                                records);
        }
        packed_headers_add(&block, name, value);
    }
    value = records_copy(records, (struct bytes){.at = block.at, .size = (int64_t)block.size});
    buffer_deinit(&block);
    return value;
}

bool hashing_apply(struct field_map *map, struct change *change, struct records *records,
                   struct input_record *record)
{
    struct cutting cutting = {
        .map = map, .hashed = CUTTING_HASHES, .is_event = change->event != NULL};

    if (map->config->table.hash == NULL || record->is_hashed) {
        return false;
    }
    record->is_hashed = true;
    cutting.key = cutting_plain_key(&change->key, records);
    if (change->row.json != NULL || change->before.json != NULL) {
        const struct bytes value =
            cutting_run(&cutting, change_value(change), &change->row, records);

        if (cutting.cuts > 0) {
            record->value = value;
            record->schema = 0;
        }
    }
    if (yyjson_is_obj(change->key.json)) {
        record->key = hashing_run(map, record->key, &change->key, records);
    } else if (map->hashes_key && cutting.key.size >= 0) {
        record->key = hashing_run_text(map, cutting.key, records);
    } else {
        record->key_needs_hash = cutting.has_cut_key;
    }
    record->headers = hashing_run_headers(map, record, records);
    return true;
}

static bool key_is_plain(const struct change_part *key)
{
    return key->json != NULL ? yyjson_is_raw(key->json) : key->text.size >= 0;
}

bool hashing_check_key(const struct field_map *map, const struct change *change, struct row *row)
{
    const char *list = map->config->table.hash;

    if (list == NULL || map->hashes_key || !key_is_plain(&change->key) ||
        !(map->has_hashed_key || (change->record->key_needs_hash && field_map_takes_key(map)))) {
        return true;
    }
    return row_refuse_table(row,
                            "the table would get the keys of the topic '%s', and these are values "
                            "that output.table.hash names. To hash them, too, %s",
                            map->scope.topic,
                            mapping_advice("hash", list, ROW_FAULT_SIZE / 2, "kafka_key").text);
}

/* ---- types ---- */

void hashed_types_deinit(struct hashed_types *types)
{
    while (types->count > 0) {
        free(types->blocks[--types->count]);
    }
    free(types->blocks);
    types->blocks = NULL;
}

/* The copies borrow all that the types point to. */
static struct field_type *hashed_types_copy(struct hashed_types *types,
                                            const struct field_type *first, size_t count)
{
    struct field_type *block = mem_array(count, sizeof(*block));

    types->blocks = mem_grow(types->blocks, types->count + 1, sizeof(*types->blocks));
    types->blocks[types->count++] = block;
    return memcpy(block, first, count * sizeof(*block));
}

/* `type` is a copy already. `path`: the names that lead from it to the hashed value. A default on
 * the way would be a clear value. */
static void type_hash(struct field_type *type, const char *path, struct hashed_types *types)
{
    const size_t size = strcspn(path, ".");
    const char *rest = path + size + (path[size] == '.' ? 1 : 0);

    type->has_default = false;
    type->default_value = NULL;
    type->avro_union = NULL;
    if (path[0] == '\0' && type->kind != FIELD_LIST) {
        *type = (struct field_type){.kind = FIELD_TEXT,
                                    .name = type->name,
                                    .is_required = type->is_required,
                                    .is_masked = true};
        return;
    }
    if (type->branch != NULL) {
        struct field_type *branch = hashed_types_copy(types, type->branch, 1);

        type_hash(branch, path, types);
        type->branch = branch;
    }
    if (type->count > 0) {
        type->members = hashed_types_copy(types, type->members, type->count);
    }
    for (struct field_type *member = type->members; member < type->members + type->count;
         member++) {
        if (type->kind == FIELD_LIST) {
            type_hash(member, path, types);
        } else if (type->kind == FIELD_MAP && member->kind != FIELD_TEXT) {
            *member = (struct field_type){0}; /* its other keys keep their values */
        } else if (member->name != NULL && strncasecmp(member->name, path, size) == 0 &&
                   member->name[size] == '\0') {
            type_hash(member, rest, types);
            /* The path may lead into a number, which keeps its value. */
            member->is_masked |= rest[0] == '\0';
        }
    }
}

static void part_retype(const struct field_map *map, struct change_part *part,
                        struct hashed_types *types)
{
    struct field_type *type = part->type == NULL ? NULL : hashed_types_copy(types, part->type, 1);

    for (size_t i = map->cut_count; type != NULL && i < map->paths.count; i++) {
        type_hash(type, map->paths.items[i], types);
    }
    part->type = type;
}

void hashing_retype(const struct field_map *map, struct change *change, struct hashed_types *types)
{
    if (map->config->table.hash == NULL) {
        return;
    }
    hashed_types_deinit(types);
    if (map->hashes_key && key_is_plain(&change->key)) {
        change->key.type = NULL;
        change->key.is_string = true;
    }
    part_retype(map, &change->key, types);
    part_retype(map, &change->new_key, types);
    part_retype(map, &change->row, types);
    part_retype(map, &change->before, types);
}
