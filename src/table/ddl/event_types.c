#include "table/ddl/event_types.h"

#include "base/hash.h"
#include "base/strbuf.h"
#include "formats/avro.h"

#include <inttypes.h>

enum {
    SEEN_MAX = 20000, /* later fields aren't remembered */
    HASH_DIGITS = 16,
    IS_BYTES = 1,         /* the lowest bit of a field's hash; without it, the field is a string */
    UNIONS_DEPTH_MAX = 3, /* a union may have itself inside */
    BRANCHES_MAX = 500,   /* of one field, with those of the unions inside */
};

/* ---- in the ledger ---- */

void event_types_reset(struct event_types *types, const char *text)
{
    hash_set_deinit(&types->seen);
    hash_set_deinit(&types->checked);
    types->has_changed = false;
    while (text != NULL && strspn(text, "0123456789abcdef") == HASH_DIGITS) {
        hash_set_add(&types->seen, strtoull(text, NULL, 16));
        text += HASH_DIGITS + strspn(text + HASH_DIGITS, " ");
    }
}

char *event_types_write(const struct event_types *types)
{
    struct buffer text = {0};

    for (size_t i = 0; i < types->seen.count; i++) {
        strbuf_list(&text, " ", "%0*" PRIx64, HASH_DIGITS, types->seen.items[i]);
    }
    return strbuf_take(&text);
}

/* The ledger stores these hashes, so they must never change. */
static uint64_t hash_name(uint64_t hash, const char *name)
{
    return bytes_fnv(hash, (struct bytes){.at = name, .size = (int64_t)strlen(name) + 1});
}

/* ---- strings and bytes ---- */

struct field_walk {
    struct hash_set strings; /* a hash for each string and each bytes value inside the field */
    size_t branches;         /* that were looked into */
};

/* `path` is the hash of the names that lead to `type`. A union's branch has no name in JSON. Nor
 * has a list's item, and in Protobuf a value may become a list of values. */
static void field_walk_add(struct field_walk *walk, const struct field_type *type, uint64_t path,
                           int unions_depth)
{
    struct field_type branch = {0};

    if ((type->kind == FIELD_TEXT || type->kind == FIELD_BYTES) && walk->strings.count < SEEN_MAX) {
        hash_set_add(&walk->strings, path << 1 | (type->kind == FIELD_BYTES ? IS_BYTES : 0));
    }
    for (size_t i = 0; i < type->count; i++) {
        const char *name = type->members[i].name;

        field_walk_add(walk, &type->members[i], name == NULL ? path : hash_name(path, name),
                       unions_depth);
    }
    if (type->avro_union == NULL || unions_depth == UNIONS_DEPTH_MAX) {
        return;
    }
    for (size_t i = 0;
         walk->branches < BRANCHES_MAX && avro_union_fields(type->avro_union, i, &branch); i++) {
        walk->branches++;
        field_walk_add(walk, &branch, path, unions_depth + 1);
        field_type_deinit(&branch);
    }
}

/* True: a string in the field was bytes in an earlier version, or the reverse. */
static bool event_types_note_field(struct event_types *types, const struct field_type *field,
                                   uint64_t path)
{
    struct field_walk walk = {0};
    bool has_both = false;

    field_walk_add(&walk, field, path, 0);
    for (size_t i = 0; i < walk.strings.count; i++) {
        const uint64_t hash = walk.strings.items[i];

        has_both |=
            !hash_set_has(&types->seen, hash) && hash_set_has(&types->seen, hash ^ IS_BYTES);
    }
    for (size_t i = 0; i < walk.strings.count && types->seen.count < SEEN_MAX; i++) {
        types->has_changed |= hash_set_add(&types->seen, walk.strings.items[i]);
    }
    hash_set_deinit(&walk.strings);
    return has_both;
}

static void event_types_check_field(struct event_types *types, const struct table_def *def,
                                    const struct change *change, const struct field_type *field,
                                    bool has_raw)
{
    static const struct field_type STRING = {.kind = FIELD_TEXT};
    const char *name = field->name == NULL ? "value" : field->name;
    const uint64_t path = hash_name(hash_name(BYTES_FNV_FIRST, change->schema_name), name);
    const bool is_scalar = field->kind == FIELD_TEXT || field->kind == FIELD_BYTES;

    /* Such a field's own column shows its bytes, as it shows a string. kafka_raw has it as JSON. */
    bool has_both = event_types_note_field(types, is_scalar ? &STRING : field, path);

    if (is_scalar && has_raw) {
        has_both |= event_types_note_field(types, field, hash_name(path, "kafka_raw"));
    }
    if (has_both) {
        warning_say(WARN_STRING_OR_BYTES, hash_join(def->subject, warning_subject(name)),
                    "%s: the field %.100s of %.200s has bytes in one version of its schema, and a "
                    "string in another. Inside JSON, bytes are a string in base64, so the rows "
                    "don't tell which a value was. The change is at '%s'[%d] offset %" PRId64,
                    def->name, name, change->schema_name, change->topic, (int)change->partition,
                    change->record->offset);
    }
}

static void event_types_check_fields(struct event_types *types, const struct table_def *def,
                                     const struct change *change, bool has_raw)
{
    const struct field_type *type = change->row.type;

    type = type->branch != NULL ? type->branch : type;
    if (!hash_set_add(&types->checked, hash_join((uintptr_t)type, has_raw))) {
        return;
    }
    if (type->kind != FIELD_STRUCT) {
        event_types_check_field(types, def, change, type, has_raw);
        return;
    }
    for (size_t i = 0; i < type->count; i++) {
        event_types_check_field(types, def, change, &type->members[i], has_raw);
    }
}

void event_types_observe(struct event_types *types, const struct table_def *def,
                         const struct change *change, const struct row *row)
{
    const struct column *raw = def->parts[FROM_RAW];

    if (!def->is_appended || change->schema_name == NULL) {
        return;
    }
    if (change->is_decoded && change->row.type != NULL) {
        event_types_check_fields(types, def, change,
                                 raw != NULL && cell_has_value(&row->cells[raw - def->columns]));
    }
}
