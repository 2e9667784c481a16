/* JSON to Protobuf.
 *
 * The members of an object may come in any order. The fields are written by number, as Google's
 * serializers do: so equal messages are equal bytes. What has its size before it is written behind
 * one byte for the size; longer sizes push it back. */
#include "formats/json_reader.h"
#include "formats/proto_forms.h"
#include "formats/proto_scalar.h"

#include "base/mem.h"
#include "base/nearest.h"
#include "formats/json_writer.h"

#include <assert.h>
#include <stdlib.h>

enum { SLOTS = 512 }; /* fields of all messages that are in each other; more come from the heap */

/* What the JSON has for a field. */
struct member {
    yyjson_val *value;                /* NULL = nothing */
    const struct proto_field *chosen; /* of a oneof's first field: the one that is set */
};

struct encoder {
    struct buffer *datum;
    struct err *err;
    const struct proto_message *message; /* whose fields are written now */
    struct member *slots;
    size_t used;
    size_t steps_left; /* proto_steps_max */
};

static bool put_message(struct encoder *encoder, const struct proto_field *field, yyjson_val *value,
                        unsigned depth);

/* Says what the field wants, and a piece of what it got. */
static bool unfit(const struct encoder *encoder, const struct proto_field *field, yyjson_val *value,
                  const char *wanted)
{
    enum { SHOWN_MAX = 40 };
    char *text = yyjson_val_write(value, 0, NULL);

    (void)err_set(encoder->err, ERR_CONTENT, 0, "the field '%s' of %s wants %s, not %.*s%s",
                  field->name, encoder->message->name, wanted,
                  text == NULL ? 0 : err_fit(text, SHOWN_MAX), text == NULL ? "" : text,
                  text != NULL && strlen(text) > SHOWN_MAX ? "…" : "");
    free(text);
    return false;
}

/* ---- sizes ---- */

static void put_tag(struct buffer *datum, uint32_t number, enum proto_wire_type wire)
{
    proto_put_varint(datum, (uint64_t)number << 3 | (uint64_t)wire);
}

/* Where the contents begin. */
static size_t begin_sized(struct buffer *datum, uint32_t number)
{
    put_tag(datum, number, PROTO_SIZED);
    buffer_put(datum, "", 1);
    return datum->size;
}

static void end_sized(struct buffer *datum, size_t start)
{
    size_t size = datum->size - start;
    size_t more = proto_varint_size(size) - 1;

    if (more > 0) {
        buffer_room(datum, more);
        memmove(datum->at + start + more, datum->at + start, size);
        datum->size += more;
    }
    proto_write_varint(datum->at + start - 1, size);
}

static void put_number(struct buffer *datum, enum proto_wire_type wire, uint64_t bits)
{
    if (wire == PROTO_VARINT) {
        proto_put_varint(datum, bits);
    } else {
        buffer_put(datum, &bits, wire == PROTO_64_BITS ? sizeof(uint64_t) : sizeof(uint32_t));
    }
}

static bool put_bytes(struct encoder *encoder, const struct proto_field *field, yyjson_val *value)
{
    size_t start;

    if (!yyjson_is_str(value)) {
        return unfit(encoder, field, value,
                     field->type == PROTO_STRING ? "a string" : "a string with base64");
    }
    start = begin_sized(encoder->datum, field->number);
    if (field->type == PROTO_STRING) {
        buffer_put(encoder->datum, yyjson_get_str(value), yyjson_get_len(value));
    } else if (!json_read_base64(encoder->datum, yyjson_get_str(value), yyjson_get_len(value),
                                 false)) {
        return unfit(encoder, field, value, "a string with base64");
    }
    end_sized(encoder->datum, start);
    return true;
}

/* ---- fields ---- */

/* One value with its tag. `always`: also if it is the default. */
static bool put_value(struct encoder *encoder, const struct proto_field *field, yyjson_val *value,
                      bool always, unsigned depth)
{
    struct buffer *datum = encoder->datum;
    const char *wanted;
    size_t start;
    uint64_t bits;

    if (field->type == PROTO_GROUP) {
        put_tag(datum, field->number, PROTO_GROUP_BEGIN);
        if (!put_message(encoder, field, value, depth + 1)) {
            return false;
        }
        put_tag(datum, field->number, PROTO_GROUP_END);
        return true;
    }
    if (field->type == PROTO_MESSAGE) {
        start = begin_sized(datum, field->number);
        if (!put_message(encoder, field, value, depth + 1)) {
            return false;
        }
        end_sized(datum, start);
        return true;
    }
    if (field->type == PROTO_STRING || field->type == PROTO_BYTES) {
        return (!always && yyjson_equals_str(value, "")) || put_bytes(encoder, field, value);
    }
    wanted = proto_scalar(field, value, &bits);
    if (wanted != NULL) {
        return unfit(encoder, field, value, wanted);
    }
    if (bits != 0 || always) {
        put_tag(datum, field->number, field->wire);
        put_number(datum, field->wire, bits);
    }
    return true;
}

static bool put_list(struct encoder *encoder, const struct proto_field *field, yyjson_val *list,
                     unsigned depth)
{
    yyjson_arr_iter items = yyjson_arr_iter_with(list);
    size_t start = 0;

    if (!yyjson_is_arr(list)) {
        return unfit(encoder, field, list, "a list");
    }
    if (yyjson_arr_size(list) == 0) {
        return true;
    }
    if (field->packed) {
        start = begin_sized(encoder->datum, field->number);
    }
    for (yyjson_val *item; (item = yyjson_arr_iter_next(&items)) != NULL;) {
        const char *wanted;
        uint64_t bits;

        if (!field->packed) {
            if (!put_value(encoder, field, item, true, depth)) {
                return false;
            }
            continue;
        }
        wanted = proto_scalar(field, item, &bits);
        if (wanted != NULL) {
            return unfit(encoder, field, item, wanted);
        }
        put_number(encoder->datum, field->wire, bits);
    }
    if (field->packed) {
        end_sized(encoder->datum, start);
    }
    return true;
}

static bool put_map(struct encoder *encoder, const struct proto_field *field, yyjson_val *map,
                    unsigned depth)
{
    const struct proto_message *entry = field->message;
    const struct proto_field *key = &entry->fields[proto_numbers_find(&entry->by_number, 1)];
    const struct proto_field *value = &entry->fields[proto_numbers_find(&entry->by_number, 2)];
    const struct proto_message *outer = encoder->message;
    yyjson_obj_iter items = yyjson_obj_iter_with(map);

    if (!yyjson_is_obj(map)) {
        return unfit(encoder, field, map, "an object");
    }
    encoder->message = entry;
    for (yyjson_val *name; (name = yyjson_obj_iter_next(&items)) != NULL;) {
        size_t start = begin_sized(encoder->datum, field->number);

        if (!put_value(encoder, key, name, true, depth) ||
            !put_value(encoder, value, yyjson_obj_iter_get_val(name), true, depth + 1)) {
            return false;
        }
        end_sized(encoder->datum, start);
    }
    encoder->message = outer;
    return true;
}

/* null means that a field isn't set, except where null is a value. */
static bool is_set(const struct proto_field *field, yyjson_val *value)
{
    const struct proto_message *message = field->message;

    return value != NULL &&
           (!yyjson_is_null(value) || (field->enumeration != NULL && field->enumeration->null) ||
            (message != NULL && message->form == PROTO_BARE && !field->repeated &&
             message->fields[0].oneof != PROTO_NONE));
}

static bool put_field(struct encoder *encoder, const struct proto_field *field, yyjson_val *value,
                      unsigned depth)
{
    if (field->map) {
        return put_map(encoder, field, value, depth);
    }
    if (field->repeated) {
        return put_list(encoder, field, value, depth);
    }
    return put_value(encoder, field, value, field->presence, depth);
}

/* ---- messages ---- */

static bool unknown_field(const struct encoder *encoder, const struct proto_message *message,
                          const char *name)
{
    struct nearest nearest = nearest_to(name);

    for (size_t i = 0; i < message->count; i++) {
        nearest_try(&nearest, message->fields[i].name);
    }
    return err_set(encoder->err, ERR_CONTENT, 0, "%s has no field '%s'%s%s%s", message->name, name,
                   nearest.best == NULL ? "" : ", but '", nearest.best == NULL ? "" : nearest.best,
                   nearest.best == NULL ? "" : "'");
}

/* The value of each field; NULL = there is none. */
static bool find_values(const struct encoder *encoder, const struct proto_message *message,
                        yyjson_val *object, struct member *values)
{
    yyjson_obj_iter members = yyjson_obj_iter_with(object);
    uint32_t next = 0; /* mostly the members come in the fields' order */

    memset(values, 0, message->count * sizeof(*values));
    for (yyjson_val *name; (name = yyjson_obj_iter_next(&members)) != NULL;) {
        const char *text = yyjson_get_str(name);

        assert(text != NULL); /* it is a name */
        if (next >= message->count || !yyjson_equals_str(name, message->fields[next].name)) {
            next = proto_names_find(&message->by_name, text, yyjson_get_len(name));
        }
        if (next == PROTO_NONE) {
            if (message->form == PROTO_OBJECT && strcmp(text, "@type") == 0) {
                next = 0;
                continue;
            }
            return unknown_field(encoder, message, text);
        }
        if (values[next].value != NULL) {
            return err_set(encoder->err, ERR_CONTENT, 0, "the field '%s' of %s is there twice",
                           message->fields[next].name, message->name);
        }
        values[next++].value = yyjson_obj_iter_get_val(name);
    }
    return true;
}

static bool put_values(struct encoder *encoder, const struct proto_message *message,
                       struct member *values, unsigned depth)
{
    for (size_t i = 0; i < message->count; i++) {
        const struct proto_field *field = &message->fields[message->order[i]];
        yyjson_val *value = values[message->order[i]].value;

        if (!is_set(field, value)) {
            if (field->required) {
                return err_set(encoder->err, ERR_CONTENT, 0, "the field '%s' of %s is required",
                               field->name, message->name);
            }
            continue;
        }
        if (field->oneof != PROTO_NONE) {
            const struct proto_field *chosen = values[field->oneof].chosen;

            if (chosen != NULL) {
                return err_set(encoder->err, ERR_CONTENT, 0,
                               "only one of the fields '%s' and '%s' of %s can be set",
                               chosen->name, field->name, message->name);
            }
            values[field->oneof].chosen = field;
        }
        if (!put_field(encoder, field, value, depth)) {
            return false;
        }
    }
    return true;
}

static bool put_object(struct encoder *encoder, const struct proto_message *message,
                       yyjson_val *object, unsigned depth)
{
    const struct proto_message *outer = encoder->message;
    bool fits = message->count <= SLOTS - encoder->used;
    struct member *values;
    bool ok;

    if (message->count > encoder->steps_left) {
        return proto_refuse_steps(encoder->err);
    }
    encoder->steps_left -= message->count;
    values =
        fits ? encoder->slots + encoder->used : mem_grow(NULL, message->count, sizeof(*values));
    encoder->used += fits ? message->count : 0;
    encoder->message = message;
    ok = find_values(encoder, message, object, values) &&
         put_values(encoder, message, values, depth);
    encoder->message = outer;
    if (fits) {
        encoder->used -= message->count;
    } else {
        free(values);
    }
    return ok;
}

/* The NaN or infinity that such an object stands for (proto_put_value_number), or NULL. */
static yyjson_val *odd_number(yyjson_val *value)
{
    yyjson_val *text =
        yyjson_obj_size(value) == 1 ? yyjson_obj_get(value, PROTO_NUMBER_MEMBER) : NULL;
    bool is_odd = yyjson_equals_str(text, "NaN") || yyjson_equals_str(text, "Infinity") ||
                  yyjson_equals_str(text, "-Infinity");

    return is_odd ? text : NULL;
}

/* The number of the field of google.protobuf.Value that takes this value. */
static uint32_t value_kind(yyjson_val *value)
{
    enum { KIND_NULL = 1, KIND_NUMBER, KIND_STRING, KIND_BOOL, KIND_STRUCT, KIND_LIST };

    if (yyjson_is_null(value)) {
        return KIND_NULL;
    }
    if (yyjson_is_raw(value) || odd_number(value) != NULL) {
        return KIND_NUMBER;
    }
    if (yyjson_is_str(value)) {
        return KIND_STRING;
    }
    if (yyjson_is_bool(value)) {
        return KIND_BOOL;
    }
    return yyjson_is_arr(value) ? KIND_LIST : KIND_STRUCT;
}

/* The one field that takes such a value: only google.protobuf.Value has several. Errors name the
 * field that the user knows. */
static bool put_bare(struct encoder *encoder, const struct proto_field *field, yyjson_val *value,
                     unsigned depth)
{
    const struct proto_message *message = field->message;
    struct proto_field inner = message->fields[0];

    if (inner.oneof != PROTO_NONE) {
        uint32_t found = proto_numbers_find(&message->by_number, value_kind(value));
        yyjson_val *odd = odd_number(value);

        inner = found == PROTO_NONE ? inner : message->fields[found];
        value = odd == NULL ? value : odd;
    }
    inner.name = field->name;
    return put_field(encoder, &inner, value, depth);
}

/* A time, a duration, a decimal or a list of names. */
static bool put_form(struct encoder *encoder, const struct proto_field *field, yyjson_val *value)
{
    const enum proto_form form = field->message->form;
    const char *text = json_number_text(value);

    return (text != NULL && proto_read_form(form, text, yyjson_get_len(value), encoder->datum)) ||
           unfit(encoder, field, value, proto_form_wanted(form));
}

/* {"@type": "type.googleapis.com/shop.Order", …}: the message's own fields, or its form as
 * `value`. */
static bool put_any(struct encoder *encoder, const struct proto_field *field, yyjson_val *value,
                    unsigned depth)
{
    enum { URL = 1, CONTENTS = 2 };
    struct buffer *datum = encoder->datum;
    yyjson_val *url = yyjson_obj_get(value, "@type");
    const struct proto_message *type;
    struct proto_field inner = *field;
    size_t start;
    bool ok;

    if (yyjson_is_obj(value) && yyjson_obj_size(value) == 0) {
        return true;
    }
    if (!yyjson_is_str(url)) {
        return unfit(encoder, field, value, "an object with an \"@type\"");
    }
    type = proto_any_type(field->message->proto, yyjson_get_str(url), yyjson_get_len(url));
    if ((type == NULL || type->form != PROTO_OBJECT) && yyjson_obj_size(value) > 2) {
        return unfit(encoder, field, value, "only \"@type\" and \"value\" for this type");
    }
    start = begin_sized(datum, URL);
    buffer_put(datum, yyjson_get_str(url), yyjson_get_len(url));
    end_sized(datum, start);
    start = begin_sized(datum, CONTENTS);
    if (type == NULL) {
        value = yyjson_obj_get(value, "value");
        ok = (yyjson_is_str(value) &&
              json_read_base64(datum, yyjson_get_str(value), yyjson_get_len(value), false)) ||
             err_set(encoder->err, ERR_CONTENT, 0,
                     "the type %s of the field '%s' isn't in the schema: give the field's bytes as "
                     "base64 in \"value\"",
                     yyjson_get_str(url), field->name);
    } else {
        inner.message = type;
        ok = put_message(encoder, &inner,
                         type->form == PROTO_OBJECT ? value : yyjson_obj_get(value, "value"),
                         depth + 1);
    }
    end_sized(datum, start);
    return ok;
}

static bool put_message(struct encoder *encoder, const struct proto_field *field, yyjson_val *value,
                        unsigned depth)
{
    const struct proto_message *message = field->message;

    if (depth > PROTO_DEPTH_MAX) {
        return err_set(encoder->err, ERR_CONTENT, 0, "more than %d objects are nested",
                       PROTO_DEPTH_MAX);
    }
    switch (message->form) {
    case PROTO_OBJECT:
        if (yyjson_is_obj(value)) {
            return put_object(encoder, message, value, depth);
        }
        return unfit(encoder, field, value,
                     yyjson_is_str(value) && *yyjson_get_str(value) == '{'
                         ? "an object (in SQL, json() makes one of a string)"
                         : "an object");
    case PROTO_BARE:
        return put_bare(encoder, field, value, depth);
    case PROTO_ANY:
        return put_any(encoder, field, value, depth);
    case PROTO_TIMESTAMP:
    case PROTO_DURATION:
    case PROTO_FIELD_MASK:
    case PROTO_DECIMAL:
    default:
        return put_form(encoder, field, value);
    }
}

bool proto_encode(const struct proto_message *message, const char *json, size_t size,
                  struct buffer *datum, struct err *err)
{
    struct member slots[SLOTS]; /* not cleared: most of them aren't used */
    struct encoder encoder = {
        .datum = datum,
        .err = err,
        .message = message,
        .slots = slots,
        .steps_left = proto_steps_max(size),
    };
    const struct proto_field top = {.name = "value", .message = message};
    size_t start = datum->size;
    yyjson_read_err fault;
    yyjson_doc *doc = yyjson_read_opts((char *)json, size, YYJSON_READ_NUMBER_AS_RAW, NULL, &fault);
    bool ok;

    if (doc == NULL) {
        return err_set(err, ERR_CONTENT, 0,
                       "a %s must be given as JSON, and this isn't JSON: %s at byte %zu",
                       message->name, fault.msg, fault.pos);
    }
    ok = put_message(&encoder, &top, yyjson_doc_get_root(doc), 1);
    if (!ok) {
        datum->size = start;
    }
    yyjson_doc_free(doc);
    return ok;
}
