/* Protobuf to JSON, without a tree of values between.
 *
 * A message is gone through twice. First each field's last value and its place are noted, since the
 * last one counts and fields may come in any order. Then the fields are written in the schema's
 * order, with defaults for those that aren't there.
 *
 * Whatever stands in an object or a list is written with a comma before it; the first comma becomes
 * the opening bracket.
 *
 * The limits are looked at after each message and each value of a list. Between two looks the JSON
 * grows by no more than the record's bytes and one message's names and defaults give. */
#include "formats/json_map.h"
#include "formats/proto_forms.h"

#include "base/mem.h"
#include "formats/json_writer.h"

#include <stdlib.h>

/* Where a field stands in its message. */
struct slot {
    const uint8_t *from; /* its first tag; NULL = it isn't there */
    const uint8_t *to;   /* behind its last value */
    struct proto_value last;
    bool several;
    uint32_t chosen; /* of a oneof's first member: the member that is set, or PROTO_NONE */
};

enum { SLOTS = 256 }; /* of all messages that are in each other; more come from the heap */

struct decoder {
    struct buffer *json;
    struct err *err;
    struct slot *slots;
    size_t used;     /* of SLOTS */
    size_t size_max; /* of `json`; less while put_parts holds copies */
    size_t steps, steps_max;
    struct json_map_keys keys;
    unsigned options;
};

static bool put_message(struct decoder *decoder, const struct proto_message *message,
                        struct proto_bytes in, unsigned depth);

static bool within_limits(const struct decoder *decoder)
{
    if (decoder->json->size > decoder->size_max) {
        return decoded_refuse(decoder->err);
    }
    return decoder->steps <= decoder->steps_max || proto_refuse_steps(decoder->err);
}

static bool other_type(const struct decoder *decoder, const struct proto_message *message,
                       const struct proto_field *field)
{
    return err_set(decoder->err, ERR_CONTENT, 0,
                   "the field '%s' of %s was written with another type than the schema has",
                   field->name, message->name);
}

/* All integers are varints of up to 64 bits, so a producer may widen a field's type. */
static bool check_width(const struct decoder *decoder, const struct proto_message *message,
                        const struct proto_field *field, uint64_t bits)
{
    bool is_cut = false;

    if (field->type == PROTO_INT32 || field->type == PROTO_ENUM) {
        is_cut = (int64_t)bits != (int32_t)bits;
    } else if (field->type == PROTO_UINT32 || field->type == PROTO_SINT32) {
        is_cut = bits > UINT32_MAX;
    } else if (field->type == PROTO_BOOL) {
        is_cut = bits > 1;
    }
    return !is_cut ||
           err_set(decoder->err, ERR_CONTENT, 0,
                   "the field '%s' of %s has a number that is out of range for the field's type in "
                   "the job's schema. In that schema, give the field the type that the producer "
                   "uses, such as %s",
                   field->name, message->name, field->type == PROTO_SINT32 ? "sint64" : "int64");
}

/* ---- values ---- */

static void put_enum(struct buffer *json, const struct proto_enum *enumeration, int32_t number)
{
    uint32_t found = proto_numbers_find(&enumeration->by_number, (uint32_t)number);

    if (enumeration->null) {
        buffer_put(json, "null", 4);
    } else if (found == PROTO_NONE) {
        json_put_int(json, number);
    } else {
        const char *name = enumeration->values[found].name;

        json_put_string(json, name, strlen(name));
    }
}

static bool put_value(struct decoder *decoder, const struct proto_field *field,
                      const struct proto_value *value, unsigned depth)
{
    struct buffer *json = decoder->json;
    const uint64_t bits = value->bits;
    double real;
    float small;

    switch (field->type) {
    case PROTO_DOUBLE:
        memcpy(&real, &bits, sizeof(real));
        json_put_double(json, real);
        return true;
    case PROTO_FLOAT:
        memcpy(&small, &bits, sizeof(small));
        json_put_float(json, small);
        return true;
    case PROTO_INT64:
    case PROTO_SFIXED64:
        json_put_int(json, (int64_t)bits);
        return true;
    case PROTO_UINT64:
    case PROTO_FIXED64:
        json_put_uint(json, bits);
        return true;
    case PROTO_INT32:
    case PROTO_SFIXED32:
        json_put_int(json, (int32_t)bits);
        return true;
    case PROTO_UINT32:
    case PROTO_FIXED32:
        json_put_uint(json, (uint32_t)bits);
        return true;
    case PROTO_SINT32:
        json_put_int(json, (int32_t)((uint32_t)bits >> 1 ^ (0 - ((uint32_t)bits & 1))));
        return true;
    case PROTO_SINT64:
        json_put_int(json, (int64_t)(bits >> 1 ^ (0 - (bits & 1))));
        return true;
    case PROTO_BOOL:
        buffer_put(json, bits != 0 ? "true" : "false", bits != 0 ? 4 : 5);
        return true;
    case PROTO_STRING:
        return json_put_exact_string(json, value->contents, bits) ||
               (decoder->options & DECODED_KEEPS_BYTES) ||
               err_set(decoder->err, ERR_CONTENT, 0,
                       "the field '%s' isn't UTF-8: if the field isn't text, give it the type "
                       "bytes in the schema",
                       field->name);
    case PROTO_BYTES:
        json_put_base64(json, value->contents, bits);
        return true;
    case PROTO_ENUM:
        put_enum(json, field->enumeration, (int32_t)bits);
        return true;
    case PROTO_MESSAGE:
    case PROTO_GROUP:
        return put_message(decoder, field->message, proto_contents(value), depth + 1);
    case PROTO_NAMED:
    case PROTO_TYPES:
    default:
        abort(); /* proto_link leaves none */
    }
}

/* ---- lists and maps ---- */

/* Numbers in a row, without tags. */
static bool put_packed(struct decoder *decoder, const struct proto_message *message,
                       const struct proto_field *field, const struct proto_value *all)
{
    struct proto_bytes in = proto_contents(all);
    struct proto_value value = {0};
    const size_t fixed_size = field->wire == PROTO_64_BITS ? 8 : 4;

    while (in.at < in.end) {
        bool taken = field->wire == PROTO_VARINT ? proto_take_varint(&in, &value.bits)
                                                 : proto_take_fixed(&in, fixed_size, &value.bits);

        if (!taken) {
            return err_set(decoder->err, ERR_CONTENT, 0,
                           "the numbers of the field '%s' are damaged", field->name);
        }
        buffer_put(decoder->json, ",", 1);
        if (!check_width(decoder, message, field, value.bits) ||
            !put_value(decoder, field, &value, 0) || !within_limits(decoder)) {
            return false;
        }
    }
    return true;
}

/* A map's entry is a message with a key and a value, and either may be left out. */
static bool put_entry(struct decoder *decoder, const struct proto_message *entry,
                      struct proto_bytes in, unsigned depth)
{
    struct buffer *json = decoder->json;
    const struct proto_field *fields[2];
    struct proto_value values[2] = {{0}, {0}};
    const size_t start = json->size;
    bool quoted;

    for (uint32_t i = 0; i < 2; i++) {
        fields[i] = &entry->fields[proto_numbers_find(&entry->by_number, i + 1)];
        if (fields[i]->enumeration != NULL) {
            values[i].bits = (uint64_t)fields[i]->enumeration->values[0].number;
        }
    }
    while (in.at < in.end) {
        struct proto_value value;

        if (!proto_take_value(&in, &value)) {
            return proto_refuse_bytes(entry, decoder->err);
        }
        if (value.number <= 2) {
            if (value.wire != fields[value.number - 1]->wire) {
                return other_type(decoder, entry, fields[value.number - 1]);
            }
            if (!check_width(decoder, entry, fields[value.number - 1], value.bits)) {
                return false;
            }
            values[value.number - 1] = value;
        }
    }
    quoted = fields[0]->type == PROTO_STRING;
    buffer_put(json, ",\"", quoted ? 1 : 2);
    if (!put_value(decoder, fields[0], &values[0], depth)) {
        return false;
    }
    json_map_note_key(&decoder->keys, json, start);
    buffer_put(json, quoted ? ":" : "\":", quoted ? 1 : 2);
    return put_value(decoder, fields[1], &values[1], depth);
}

/* The field's next value; false: it has no more. find_fields has seen that the bytes are fields.
 * Those of others that stand between are passed once for each list, so they count as steps. */
static bool next_value(struct decoder *decoder, const struct proto_field *field,
                       struct proto_bytes *in, struct proto_value *value)
{
    while (in->at < in->end && proto_take_value(in, value)) {
        if (value->number == field->number) {
            return true;
        }
        decoder->steps += value->wire == PROTO_GROUP_BEGIN ? 1 + value->bits : 1;
    }
    return false;
}

static bool put_repeated(struct decoder *decoder, const struct proto_message *message,
                         const struct proto_field *field, const struct slot *slot, unsigned depth)
{
    struct proto_bytes in = {.at = slot->from, .end = slot->to};
    const size_t start = decoder->json->size;
    const size_t first = decoder->keys.count;
    struct proto_value value;
    bool ok = true;

    while (ok && next_value(decoder, field, &in, &value)) {
        if (field->map) {
            ok = put_entry(decoder, field->message, proto_contents(&value), depth + 1);
        } else if (value.wire != field->wire) {
            ok = put_packed(decoder, message, field, &value);
        } else {
            buffer_put(decoder->json, ",", 1);
            ok = put_value(decoder, field, &value, depth);
        }
        ok = ok && within_limits(decoder);
    }
    if (ok) {
        json_map_end(&decoder->keys, first, decoder->json);
    }
    json_close_brackets(decoder->json, start, field->map ? "{}" : "[]");
    return ok;
}

/* ---- messages ---- */

/* A message that comes in several parts is the message of all their bytes. Each depth may need such
 * a copy, so the copies count as JSON. */
static bool put_parts(struct decoder *decoder, const struct proto_field *field,
                      const struct slot *slot, unsigned depth)
{
    struct buffer all = {0};
    struct proto_bytes in = {.at = slot->from, .end = slot->to};
    struct proto_value value;
    const size_t size_max = decoder->size_max;
    bool ok;

    while (next_value(decoder, field, &in, &value)) {
        buffer_put(&all, value.contents, value.bits);
    }
    value = slot->last;
    value.contents = (const uint8_t *)all.at;
    value.bits = all.size;
    decoder->size_max = all.size < size_max ? size_max - all.size : 0;
    ok = within_limits(decoder) && put_value(decoder, field, &value, depth);
    decoder->size_max = size_max;
    buffer_deinit(&all);
    return ok;
}

/* A list of numbers may be packed or not, whatever the schema says. */
static bool fits(const struct proto_field *field, enum proto_wire_type wire)
{
    return wire == field->wire ||
           (wire == PROTO_SIZED && field->repeated && field->wire != PROTO_GROUP_BEGIN);
}

/* A member of a oneof takes the place of the one that came before it. True: there was one. */
static bool choose_member(struct slot *slots, uint32_t oneof, uint32_t member)
{
    const uint32_t before = slots[oneof].chosen;

    slots[oneof].chosen = member;
    if (before == PROTO_NONE || before == member) {
        return false;
    }
    slots[before].from = NULL;
    return true;
}

/* Notes where each field stands. */
static bool find_fields(struct decoder *decoder, const struct proto_message *message,
                        struct proto_bytes in, struct slot *slots, bool *has_unknown)
{
    struct slot unknown; /* fields of a newer schema */

    for (size_t i = 0; i < message->count; i++) {
        slots[i].from = NULL;
        slots[i].chosen = PROTO_NONE;
    }
    while (in.at < in.end) {
        const uint8_t *from = in.at;
        const struct proto_field *field = NULL;
        struct slot *slot = &unknown;
        uint32_t number;
        enum proto_wire_type wire;
        uint32_t found;

        if (!proto_take_tag(&in, &number, &wire)) {
            return proto_refuse_bytes(message, decoder->err);
        }
        found = proto_numbers_find(&message->by_number, number);
        if (found != PROTO_NONE) {
            field = &message->fields[found];
            slot = &slots[found];
            if (!fits(field, wire)) {
                return other_type(decoder, message, field);
            }
            slot->several = slot->from != NULL;
            slot->from = slot->several ? slot->from : from;
            if (((field->oneof != PROTO_NONE && choose_member(slots, field->oneof, found)) ||
                 (slot->several && !field->repeated)) &&
                !(decoder->options & DECODED_MERGES)) {
                return err_set(decoder->err, ERR_CONTENT, 0,
                               "the field '%s' of %s occurs more than once in the record, or "
                               "together with another field of the same oneof. The job's schema "
                               "doesn't allow that. Change the field in the schema: %s",
                               field->name, message->name,
                               slot->several ? "make it repeated" : "take it out of its oneof");
            }
        } else {
            *has_unknown = true;
        }
        slot->last.number = number;
        slot->last.wire = wire;
        if (!proto_take_contents(&in, &slot->last)) {
            if (wire == PROTO_GROUP_BEGIN && slot->last.bits > PROTO_DEPTH_MAX) {
                return err_set(decoder->err, ERR_CONTENT, 0,
                               "more than %d groups are nested, in a %s", PROTO_DEPTH_MAX,
                               message->name);
            }
            return proto_refuse_bytes(message, decoder->err);
        }
        if (wire == PROTO_VARINT && field != NULL &&
            !check_width(decoder, message, field, slot->last.bits)) {
            return false;
        }
        slot->to = in.at;
    }
    return true;
}

/* Most texts are short: copying a fixed size is faster than a call that looks how much it is. */
static void put_text(struct buffer *json, struct proto_text text)
{
    if (text.size <= PROTO_TEXT_SPARE) {
        memcpy(buffer_room(json, PROTO_TEXT_SPARE), text.at, PROTO_TEXT_SPARE);
        json->size += text.size;
    } else {
        buffer_put(json, text.at, text.size);
    }
}

static bool put_field(struct decoder *decoder, const struct proto_message *message,
                      const struct proto_field *field, const struct slot *slot, unsigned depth)
{
    if (field->repeated) {
        return put_repeated(decoder, message, field, slot, depth);
    }
    return slot->several && field->message != NULL ? put_parts(decoder, field, slot, depth)
                                                   : put_value(decoder, field, &slot->last, depth);
}

static bool put_fields(struct decoder *decoder, const struct proto_message *message,
                       const struct slot *slots, unsigned depth)
{
    bool ok = true;

    for (size_t i = 0; ok && i < message->count; i++) {
        const struct proto_field *field = &message->fields[i];

        if (slots[i].from == NULL) {
            put_text(decoder->json, field->absent);
        } else {
            put_text(decoder->json, field->key);
            ok = field->repeated || slots[i].several
                     ? put_field(decoder, message, field, &slots[i], depth)
                     : put_value(decoder, field, &slots[i].last, depth);
        }
    }
    return ok;
}

/* The value of the one field that is set, without its name. */
static bool put_bare(struct decoder *decoder, const struct proto_message *message,
                     const struct slot *slots, unsigned depth)
{
    const struct proto_field *first = &message->fields[0];

    for (size_t i = 0; i < message->count; i++) {
        const struct proto_field *field = &message->fields[i];

        if (slots[i].from == NULL) {
            continue;
        }
        if (field->oneof != PROTO_NONE && field->type == PROTO_DOUBLE && !field->repeated) {
            proto_put_value_number(decoder->json, slots[i].last.bits);
            return true;
        }
        return put_field(decoder, message, field, &slots[i], depth);
    }
    if (first->absent.size == 0) {
        buffer_put(decoder->json, "null", 4);
    } else {
        buffer_put(decoder->json, first->absent.at + first->key.size,
                   first->absent.size - first->key.size);
    }
    return true;
}

/* find_fields has seen that the bytes are fields. */
static void put_unknown(struct decoder *decoder, const struct proto_message *message,
                        struct proto_bytes in)
{
    struct buffer unknown = {0};
    struct proto_value value;

    for (const uint8_t *from = in.at; in.at < in.end && proto_take_value(&in, &value);
         from = in.at) {
        if (proto_numbers_find(&message->by_number, value.number) == PROTO_NONE) {
            buffer_put(&unknown, from, (size_t)(in.at - from));
        }
    }
    buffer_put(decoder->json, ",\"@unknown\":", strlen(",\"@unknown\":"));
    json_put_base64(decoder->json, unknown.at, unknown.size);
    buffer_deinit(&unknown);
}

/* Finds the fields, and writes them with `put`. */
static bool with_slots(struct decoder *decoder, const struct proto_message *message,
                       struct proto_bytes in, unsigned depth,
                       bool (*put)(struct decoder *, const struct proto_message *,
                                   const struct slot *, unsigned))
{
    bool fits = message->count <= SLOTS - decoder->used;
    struct slot *slots =
        fits ? decoder->slots + decoder->used : mem_grow(NULL, message->count, sizeof(*slots));
    bool has_unknown = false;
    bool ok;

    decoder->used += fits ? message->count : 0;
    decoder->steps += message->count;
    ok = find_fields(decoder, message, in, slots, &has_unknown) &&
         put(decoder, message, slots, depth);
    if (ok && has_unknown && put == put_fields && (decoder->options & DECODED_KEEPS_UNKNOWN)) {
        put_unknown(decoder, message, in);
    }
    if (fits) {
        decoder->used -= message->count;
    } else {
        free(slots);
    }
    return ok && within_limits(decoder);
}

/* Any message, with the name of its type before it. If the schema hasn't got that type, its
 * bytes. */
static bool put_any(struct decoder *decoder, const struct proto_message *message,
                    struct proto_bytes in, unsigned depth)
{
    struct buffer *json = decoder->json;
    struct proto_value url = {.number = 1, .wire = PROTO_SIZED};
    struct proto_value contents = {.number = 2, .wire = PROTO_SIZED};
    const struct proto_message *type;
    bool ok = true;

    if (!proto_take_pair(in, &url, &contents)) {
        return proto_refuse_bytes(message, decoder->err);
    }
    if (url.bits == 0) {
        buffer_put(json, "{}", 2);
        return true;
    }
    buffer_put(json, "{\"@type\":", 9);
    json_put_string(json, url.contents, url.bits);
    type = proto_any_type(message->proto, (const char *)url.contents, url.bits);
    if (type != NULL && type->form == PROTO_OBJECT) {
        ok = with_slots(decoder, type, proto_contents(&contents), depth + 1, put_fields);
    } else {
        buffer_put(json, ",\"value\":", 9);
        if (type == NULL) {
            json_put_base64(json, contents.contents, contents.bits);
        } else {
            ok = put_message(decoder, type, proto_contents(&contents), depth + 1);
        }
    }
    buffer_put(json, "}", 1);
    return ok;
}

static bool put_message(struct decoder *decoder, const struct proto_message *message,
                        struct proto_bytes in, unsigned depth)
{
    size_t start = decoder->json->size;
    bool ok;

    if (depth > PROTO_DEPTH_MAX) {
        return err_set(decoder->err, ERR_CONTENT, 0,
                       "Protobuf messages are nested deeper than the limit of %d levels; the "
                       "message that is too deep has the type %s",
                       PROTO_DEPTH_MAX, message->name);
    }
    switch (message->form) {
    case PROTO_OBJECT:
        ok = with_slots(decoder, message, in, depth, put_fields);
        json_close_brackets(decoder->json, start, "{}");
        return ok;
    case PROTO_BARE:
        return with_slots(decoder, message, in, depth, put_bare);
    case PROTO_ANY:
        return put_any(decoder, message, in, depth);
    case PROTO_TIMESTAMP:
    case PROTO_DURATION:
    case PROTO_FIELD_MASK:
    case PROTO_DECIMAL:
    default:
        return proto_put_form(message, in, decoder->json, decoder->err);
    }
}

bool proto_decode(const struct proto_message *message, const void *datum, size_t size,
                  unsigned options, struct buffer *json, struct err *err)
{
    struct slot slots[SLOTS]; /* clearing them would cost as much as half a record */
    const size_t start = json->size;
    struct decoder decoder = {
        .json = json,
        .err = err,
        .slots = slots,
        .size_max = start + decoded_bytes_max(size),
        .steps_max = proto_steps_max(size),
        .options = options,
    };
    const struct proto_value all = {.contents = datum, .bits = size};
    bool ok;

    ok = put_message(&decoder, message, proto_contents(&all), 1);
    json_map_deinit(&decoder.keys);
    if (!ok) {
        json->size = start;
    }
    return ok;
}
