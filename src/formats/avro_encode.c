/* The text of JSON is parsed, and written along the schema. The schema's defaults are in Avro's
 * form already: a missing field costs a copy. */
#include "formats/avro_fit.h"

#include "base/mem.h"
#include "formats/decoded.h"
#include "formats/json_writer.h"

#include <stdlib.h>

enum {
    DEFAULT_BYTES_MAX = 64 * 1024, /* some lines of a schema could ask for endlessly many */
    DEFAULTS_MIB_MAX = 32,         /* all of a schema together */
    TRIES_SPARE = 100000,          /* values that may be written in vain, to tell types apart */
    TRIES_A_BYTE = 16,             /* and so many more for each byte of the JSON */
    VALUES_ROOM = 100,
};

struct encoder {
    struct buffer *datum;
    struct err *err;
    unsigned depth;
    enum avro_bytes_form form;          /* AVRO_LETTERS: defaults are made */
    const struct avro_choices *choices; /* may be NULL */
    size_t datum_max;                   /* for datum->size */
    size_t *defaults_size;              /* while defaults are made: the bytes of all so far */
    size_t tries_left;
    bool is_final; /* the fault isn't that a type doesn't fit: no other type is tried */
    struct json_trail trail;
    uint32_t used;
    yyjson_val *values[VALUES_ROOM]; /* of the fields of records that are under way */
};

static bool encode(struct encoder *out, const struct avro_type *type, yyjson_val *value);

#define FAULT(out, ...) err_set((out)->err, ERR_CONTENT, 0, __VA_ARGS__)

/* Leaves the values as they are: to clear them all would take longer than a small record. */
static void encoder_init(struct encoder *out, struct buffer *datum, enum avro_bytes_form form,
                         struct err *err)
{
    out->datum = datum;
    out->err = err;
    out->form = form;
    out->choices = NULL;
    out->datum_max = DEFAULT_BYTES_MAX;
    out->defaults_size = NULL;
    out->tries_left = 0;
    out->is_final = false;
    out->depth = 0;
    out->used = 0;
    out->trail.size = 0;
    out->trail.is_full = false;
}

/* ---- defaults ---- */

static bool defaults_are_too_large(size_t size)
{
    return size > (size_t)DEFAULTS_MIB_MAX << 20;
}

/* `depth`: of the default that needs this one. *size: the bytes of all defaults so far. */
static void make_default(const struct avro_part *part, unsigned depth, size_t *size)
{
    struct avro_default *preset = part->preset;
    yyjson_val *value = preset->value;
    struct err ignored;
    struct encoder out;

    if (value == NULL || defaults_are_too_large(*size)) {
        return;
    }
    encoder_init(&out, &preset->datum, AVRO_LETTERS, &ignored);
    out.depth = depth;
    out.defaults_size = size;
    preset->value = NULL; /* a default that needs itself is none */
    preset->is_ready = encode(&out, part->type, value);
    *size += preset->datum.size;
}

bool avro_encode_defaults(struct avro *avro, struct err *err)
{
    size_t size = 0;

    for (struct avro_type *type = avro->types; type != NULL; type = type->next) {
        for (uint32_t i = 0; i < type->count; i++) {
            if (type->parts[i].preset != NULL) {
                make_default(&type->parts[i], 0, &size);
            }
        }
    }
    return !defaults_are_too_large(size) ||
           err_set(err, ERR_SETTINGS, 0, "the schema's defaults have more than %d MiB",
                   DEFAULTS_MIB_MAX);
}

static bool encode_missing(struct encoder *out, const struct avro_part *part)
{
    const struct avro_part *null = avro_null_branch(part->type);

    if (out->form == AVRO_LETTERS && part->preset != NULL) {
        make_default(part, out->depth, out->defaults_size);
    }
    if (part->preset != NULL && part->preset->is_ready) {
        buffer_put(out->datum, part->preset->datum.at, part->preset->datum.size);
        out->is_final = out->datum->size > out->datum_max;
        return !out->is_final || FAULT(out,
                                       "the defaults make the record too large: the limit is %d "
                                       "MiB plus %d times the size of its JSON",
                                       DECODED_SPARE_MIB, DECODED_TIMES);
    }
    if (null != NULL) {
        avro_put_number(out->datum, null - part->type->parts);
        return true;
    }
    return part->type->kind == AVRO_NULL ||
           FAULT(out, part->preset == NULL ? "is missing, and the schema has no default for it"
                                           : "is missing, and the schema's default doesn't fit it");
}

/* ---- values with others inside ---- */

/* Fields mostly come in the schema's order, so `next` is tried first. Returns type->count if there
 * is none. */
static uint32_t find_field(const struct avro_type *type, yyjson_val *key, uint32_t next)
{
    if (next < type->count &&
        yyjson_equals_strn(key, type->parts[next].name, type->parts[next].name_size)) {
        return next;
    }
    const struct avro_part *part = avro_part_named(type, key);

    return part == NULL ? type->count : (uint32_t)(part - type->parts);
}

/* The value of each field; of a name that is there twice the first, as SQL reads it. */
static bool find_values(struct encoder *out, const struct avro_type *type, yyjson_val *object,
                        yyjson_val **values)
{
    uint32_t next = 0;
    yyjson_val *key;
    yyjson_val *value;
    size_t i;
    size_t count;

    yyjson_obj_foreach(object, i, count, key, value)
    {
        uint32_t field = find_field(type, key, next);

        if (field < type->count) {
            values[field] = values[field] == NULL ? value : values[field];
            next = field + 1;
        } else if (!yyjson_is_null(value)) {
            json_trail_name(&out->trail, yyjson_get_str(key), yyjson_get_len(key));
            return FAULT(out, "the schema has no such field");
        }
    }
    return true;
}

static bool encode_fields(struct encoder *out, const struct avro_type *type, yyjson_val **values)
{
    for (uint32_t i = 0; i < type->count; i++) {
        const struct avro_part *part = &type->parts[i];

        if (values[i] != NULL ? !encode(out, part->type, values[i]) : !encode_missing(out, part)) {
            json_trail_name(&out->trail, part->name, part->name_size);
            return false;
        }
    }
    return true;
}

static bool encode_record(struct encoder *out, const struct avro_type *type, yyjson_val *object)
{
    bool is_small = type->count <= VALUES_ROOM - out->used;
    yyjson_val **values =
        is_small ? out->values + out->used : mem_array(type->count, sizeof(*values));
    bool ok;

    if (is_small) {
        memset(values, 0, type->count * sizeof(*values));
        out->used += type->count;
    }
    ok = find_values(out, type, object, values) && encode_fields(out, type, values);
    if (is_small) {
        out->used -= type->count;
    } else {
        free(values);
    }
    return ok;
}

static bool encode_map(struct encoder *out, const struct avro_type *type, yyjson_val *object)
{
    yyjson_val *key;
    yyjson_val *value;
    size_t i;
    size_t count;

    if (yyjson_obj_size(object) > 0) {
        avro_put_number(out->datum, (int64_t)yyjson_obj_size(object));
    }
    yyjson_obj_foreach(object, i, count, key, value)
    {
        avro_put_number(out->datum, (int64_t)yyjson_get_len(key));
        buffer_put(out->datum, yyjson_get_str(key), yyjson_get_len(key));
        if (!encode(out, type->parts[0].type, value)) {
            json_trail_name(&out->trail, yyjson_get_str(key), yyjson_get_len(key));
            return false;
        }
    }
    avro_put_number(out->datum, 0);
    return true;
}

static bool encode_array(struct encoder *out, const struct avro_type *type, yyjson_val *list)
{
    yyjson_val *value;
    size_t i;
    size_t count;

    if (yyjson_arr_size(list) > 0) {
        avro_put_number(out->datum, (int64_t)yyjson_arr_size(list));
    }
    yyjson_arr_foreach(list, i, count, value)
    {
        if (!encode(out, type->parts[0].type, value)) {
            json_trail_index(&out->trail, i);
            return false;
        }
    }
    avro_put_number(out->datum, 0);
    return true;
}

/* ---- unions ---- */

static bool encode_branch(struct encoder *out, const struct avro_type *type,
                          const struct avro_part *branch, yyjson_val *value)
{
    avro_put_number(out->datum, branch - type->parts);
    return encode(out, branch->type, value);
}

static bool refuse_choice(struct encoder *out, const struct avro_part *one,
                          const struct avro_part *other)
{
    out->is_final = true;
    return FAULT(out,
                 "may be %s or %s, and its JSON doesn't show which: name the type, as in "
                 "json_object('%s', …)",
                 avro_type_name(one->type), avro_type_name(other->type), avro_type_name(one->type));
}

/* The branches that the input had for this value: returns how many of the two it has filled. What
 * a field of the same name had counts first. */
static size_t find_chosen(const struct avro_choices *choices, const struct avro_type *type,
                          yyjson_val *value, const struct avro_part *chosen[2])
{
    size_t count = 0;
    uint64_t hash;

    if (choices == NULL || choices->count == 0 || type->choice_field == 0) {
        return 0;
    }
    hash = avro_choices_hash_value(value);
    for (int pass = 0; pass < 2 && count == 0; pass++) {
        for (uint32_t i = 0; i < type->count && count < 2; i++) {
            struct avro_choice choice = avro_choice_of(type, &type->parts[i], hash);

            choice.field = pass == 0 ? choice.field : 0;
            if (avro_choices_have(choices, choice)) {
                chosen[count++] = &type->parts[i];
            }
        }
    }
    return count;
}

/* Several named types fit as well as `first`, at first sight. Each is tried; one must stay. */
static bool encode_tie(struct encoder *out, const struct avro_type *type,
                       const struct avro_part *first, yyjson_val *value)
{
    const enum avro_fit fit = avro_fit(first->type, value, out->form);
    const size_t values = (size_t)(unsafe_yyjson_get_next(value) - value);
    const struct avro_part *taken = NULL;

    for (const struct avro_part *part = first; part < type->parts + type->count; part++) {
        size_t before = out->datum->size;

        if (part->type->name == NULL || avro_fit(part->type, value, out->form) != fit) {
            continue;
        }
        if (out->tries_left < values) {
            return refuse_choice(out, first, part == first ? first + 1 : part);
        }
        out->tries_left -= values;
        if (encode_branch(out, type, part, value)) {
            if (taken != NULL) {
                return refuse_choice(out, taken, part);
            }
            taken = part;
        } else if (out->is_final) {
            return false;
        } else {
            out->datum->size = before;
            out->trail.size = 0;
            out->trail.is_full = false;
        }
    }
    /* If none takes the value, the first one says why. */
    return taken != NULL || encode_branch(out, type, first, value);
}

/* A value that the input didn't have. */
static bool encode_best(struct encoder *out, const struct avro_type *type, yyjson_val *value)
{
    const struct avro_part *best = NULL;
    const struct avro_part *named;
    enum avro_fit most = FIT_NOT;
    bool is_tie = false;

    for (const struct avro_part *part = type->parts; part < type->parts + type->count; part++) {
        enum avro_fit fit = avro_fit(part->type, value, out->form);

        /* A default is one of the first type that it fits. */
        if (out->form == AVRO_LETTERS && fit != FIT_NOT) {
            return encode_branch(out, type, part, value);
        }
        if (fit > most) {
            best = part;
            most = fit;
            is_tie = false;
        } else if (fit == most && best != NULL && best->type->name != NULL) {
            is_tie |= part->type->name != NULL;
        }
    }
    named = most < FIT_ROUGHLY ? avro_named_branch(type, value) : NULL;
    if (named != NULL) {
        yyjson_obj_iter members = yyjson_obj_iter_with(value);

        return encode_branch(out, type, named,
                             yyjson_obj_iter_get_val(yyjson_obj_iter_next(&members)));
    }
    if (best == NULL) {
        return avro_refuse(type, value, out->err);
    }
    return is_tie ? encode_tie(out, type, best, value) : encode_branch(out, type, best, value);
}

static bool encode_union(struct encoder *out, const struct avro_type *type, yyjson_val *value)
{
    const struct avro_part *null = avro_null_branch(type);
    const struct avro_part *chosen[2];

    if (yyjson_is_null(value)) {
        return null != NULL ? encode_branch(out, type, null, value)
                            : avro_refuse(type, value, out->err);
    }
    if (type->count == 2 && null != NULL) {
        return encode_branch(out, type, &type->parts[null == type->parts], value);
    }
    switch (find_chosen(out->choices, type, value, chosen)) {
    case 0:
        return encode_best(out, type, value);
    case 1:
        return encode_branch(out, type, chosen[0], value);
    default:
        return refuse_choice(out, chosen[0], chosen[1]);
    }
}

/* ---- any value ---- */

static bool encode(struct encoder *out, const struct avro_type *type, yyjson_val *value)
{
    bool ok;

    if (type->kind < AVRO_ARRAY || type->kind > AVRO_RECORD) {
        return avro_put_scalar(out->datum, type, value, out->form) ||
               avro_refuse(type, value, out->err);
    }
    if (out->depth == AVRO_DEPTH_MAX) {
        out->is_final = true;
        return FAULT(out, "more than %d values are inside each other", AVRO_DEPTH_MAX);
    }
    out->depth++;
    if (type->kind == AVRO_UNION) {
        ok = encode_union(out, type, value);
    } else if (type->kind == AVRO_ARRAY && yyjson_is_arr(value)) {
        ok = encode_array(out, type, value);
    } else if (type->kind == AVRO_MAP && yyjson_is_obj(value)) {
        ok = encode_map(out, type, value);
    } else if (type->kind == AVRO_RECORD && yyjson_is_obj(value)) {
        ok = encode_record(out, type, value);
    } else {
        ok = avro_refuse(type, value, out->err);
    }
    out->depth--;
    return ok;
}

/* `size`: of the value's JSON. */
static bool encode_root(const struct avro *avro, yyjson_val *value, size_t size,
                        const struct avro_choices *choices, struct buffer *datum, struct err *err)
{
    struct encoder out;
    size_t before = datum->size;

    encoder_init(&out, datum, AVRO_BASE64, err);
    out.choices = choices;
    out.datum_max = before + decoded_bytes_max(size);
    out.tries_left = TRIES_SPARE + TRIES_A_BYTE * size;
    if (!encode(&out, avro->root, value)) {
        datum->size = before;
        return json_trail_tell(&out.trail, err);
    }
    return true;
}

static yyjson_doc *read_json(const char *json, size_t size, struct err *err)
{
    yyjson_read_err why;
    /* yyjson writes into the text only if it is told to. */
    yyjson_doc *doc =
        yyjson_read_opts((char *)(uintptr_t)json, size, YYJSON_READ_NUMBER_AS_RAW, NULL, &why);

    if (doc == NULL) {
        err_set(err, ERR_CONTENT, 0, "not JSON: %s at byte %zu", why.msg, why.pos);
    }
    return doc;
}

bool avro_encode(const struct avro *avro, const char *json, size_t size,
                 const struct avro_choices *choices, struct buffer *datum, struct err *err)
{
    yyjson_doc *doc = read_json(json, size, err);
    bool ok = doc != NULL && encode_root(avro, yyjson_doc_get_root(doc), size, choices, datum, err);

    yyjson_doc_free(doc);
    return ok;
}

/* ---- a text without its quotes ---- */

/* The type is of that kind, or a union with such a branch. */
static bool has_kind(const struct avro_type *type, enum avro_kind kind)
{
    for (uint32_t i = 0; i < type->count && type->kind == AVRO_UNION; i++) {
        if (type->parts[i].type->kind == kind) {
            return true;
        }
    }
    return type->kind == kind;
}

/* 123 is both JSON and a text. `json`: NULL = it is only a text. */
static bool encode_either(const struct avro *avro, yyjson_val *json, yyjson_val *text, size_t size,
                          const struct avro_choices *choices, struct buffer *datum, struct err *err)
{
    const struct avro_part *as_text[2];
    const struct avro_part *as_json[2];
    bool was_text = find_chosen(choices, avro->root, text, as_text) > 0;
    bool was_json = json != NULL && !yyjson_is_null(json) &&
                    find_chosen(choices, avro->root, json, as_json) > 0;
    struct err as_text_too;

    if (was_text && was_json) {
        return err_set(err, ERR_CONTENT, 0, "may be %s or %s, and its text doesn't show which",
                       avro_type_name(as_text[0]->type), avro_type_name(as_json[0]->type));
    }
    if (was_json) {
        return encode_root(avro, json, size, choices, datum, err);
    }
    /* A string takes any text. Only an object or a list that fits another type is more likely. */
    if (was_text || json == NULL || (has_kind(avro->root, AVRO_STRING) && !yyjson_is_ctn(json))) {
        return encode_root(avro, text, size, choices, datum, err);
    }
    return encode_root(avro, json, size, choices, datum, err) ||
           encode_root(avro, text, size, choices, datum, &as_text_too);
}

bool avro_encode_bare(const struct avro *avro, const char *text, size_t size,
                      const struct avro_choices *choices, struct buffer *datum, struct err *err)
{
    struct buffer quoted = {0};
    yyjson_doc *as_json;
    yyjson_doc *as_text;
    bool ok;

    if (avro->root->kind == AVRO_RECORD) {
        return avro_encode(avro, text, size, choices, datum, err);
    }
    json_put_string(&quoted, text, size);
    as_json = yyjson_read(text, size, YYJSON_READ_NUMBER_AS_RAW);
    as_text = read_json(quoted.at, quoted.size, err);
    ok = as_text != NULL && encode_either(avro, yyjson_doc_get_root(as_json),
                                          yyjson_doc_get_root(as_text), size, choices, datum, err);
    yyjson_doc_free(as_json);
    yyjson_doc_free(as_text);
    buffer_deinit(&quoted);
    return ok;
}
