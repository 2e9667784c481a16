/* A datum is walked once, along its schema, and its JSON is written on the way; no values are kept.
 *
 * A few damaged bytes could ask for endless work: 2^62 items that take no bytes. So there may be
 * only so many more values than bytes, and the JSON has a limit (decoded.h). */
#include "formats/avro_decimal.h"
#include "formats/avro_schema.h"
#include "formats/decoded.h"
#include "formats/json_map.h"
#include "formats/json_time.h"
#include "formats/json_writer.h"
#include "formats/proto_wire.h"

#include <inttypes.h>

enum { EMPTY_VALUES_MAX = 100000 };

struct decoder {
    struct proto_bytes rest;
    struct buffer *json;
    struct err *err;
    struct avro_choices *choices; /* NULL = nobody needs them */
    const struct avro_type *root;
    unsigned options;
    size_t json_max;   /* for json->size */
    size_t empty_left; /* so many values may still take no bytes */
    unsigned depth;
    struct json_map_keys keys;
    struct json_trail trail;
};

static bool decode(struct decoder *in, const struct avro_type *type);

/* false, as the analyzer of clang can see. No text quotes a value, or a number that may be a
 * misread one: its field may be excluded. */
#define FAULT(in, ...) ((void)err_set((in)->err, ERR_CONTENT, 0, __VA_ARGS__), false)

/* ---- what numbers and sizes are made of ---- */

static inline bool take_number(struct decoder *in, int64_t *number_out)
{
    uint64_t bits;

    if (!proto_take_varint(&in->rest, &bits)) {
        return FAULT(in, in->rest.end - in->rest.at <= PROTO_VARINT_BYTES_MAX
                             ? "the bytes end here"
                             : "a number has more than 64 bits");
    }
    *number_out = (int64_t)(bits >> 1 ^ (0 - (bits & 1)));
    return true;
}

/* The next bytes of a type that has a size of its own, or a number of them before it. */
static bool take_bytes(struct decoder *in, const struct avro_type *type, const uint8_t **bytes_out,
                       size_t *size_out)
{
    int64_t size = (int64_t)type->size;

    if (!type->is_fixed && !take_number(in, &size)) {
        return false;
    }
    if (size < 0 || size > in->rest.end - in->rest.at) {
        return FAULT(in, "its size is wrong for the %td bytes that are left",
                     in->rest.end - in->rest.at);
    }
    *bytes_out = in->rest.at;
    *size_out = (size_t)size;
    in->rest.at += size;
    return true;
}

static bool take_empty(struct decoder *in)
{
    if (in->empty_left == 0) {
        return FAULT(in,
                     "there are too many values that take no bytes: the limit is %d, and one for "
                     "each byte of the record",
                     EMPTY_VALUES_MAX);
    }
    in->empty_left--;
    return true;
}

/* Asked before each record and item. Between them the JSON grows by less than schema and datum. */
static inline bool check_size(struct decoder *in)
{
    return in->json->size <= in->json_max || decoded_refuse(in->err);
}

static bool go_deeper(struct decoder *in)
{
    if (in->depth == AVRO_DEPTH_MAX) {
        return FAULT(in, "more than %d values are inside each other", AVRO_DEPTH_MAX);
    }
    in->depth++;
    return true;
}

/* ---- single values ---- */

static bool put_string(struct decoder *in, const uint8_t *bytes, size_t size)
{
    return json_put_exact_string(in->json, bytes, size) || (in->options & DECODED_KEEPS_BYTES) ||
           FAULT(in, "isn't UTF-8: if it is no text, give it the type bytes in the schema");
}

static bool decode_text(struct decoder *in, const struct avro_type *type)
{
    const uint8_t *bytes;
    size_t size;

    if (!take_bytes(in, type, &bytes, &size)) {
        return false;
    }
    if (type->kind == AVRO_STRING) {
        return put_string(in, bytes, size);
    }
    if (type->kind != AVRO_DECIMAL) {
        json_put_base64(in->json, bytes, size);
    } else if (size <= AVRO_DECIMAL_BYTES) {
        avro_put_decimal(in->json, bytes, size, type->digits);
    } else {
        return FAULT(in, "a decimal has %zu bytes", size);
    }
    return size > 0 || !type->is_fixed || take_empty(in);
}

static bool decode_real(struct decoder *in, bool is_float)
{
    union {
        uint64_t bits;
        float small;
        double real;
    } number;

    if (!proto_take_fixed(&in->rest, is_float ? sizeof(float) : sizeof(double), &number.bits)) {
        return FAULT(in, "the bytes end here");
    }
    if (is_float) {
        json_put_float(in->json, number.small);
    } else {
        json_put_double(in->json, number.real);
    }
    return true;
}

static unsigned time_parts(const struct avro_type *type)
{
    if (type->kind == AVRO_DATE) {
        return JSON_TIME_DAY;
    }
    if (type->kind == AVRO_TIME) {
        return JSON_TIME_CLOCK;
    }
    return type->kind == AVRO_TIMESTAMP ? JSON_TIME_UTC : JSON_TIME_DAY | JSON_TIME_CLOCK;
}

/* Years with more or fewer digits would neither sort nor be read by SQLite. */
static bool decode_time(struct decoder *in, const struct avro_type *type)
{
    const int64_t first = -62167219200; /* second of the year 0 */
    const int64_t last = 253402300799;  /* of the year 9999 */
    const int64_t day = 86400;
    const int64_t units = type->units;
    int64_t number;
    int64_t seconds;
    int64_t fraction = 0;

    if (!take_number(in, &number)) {
        return false;
    }
    if (type->kind == AVRO_DATE) {
        seconds = number >= first / day && number <= last / day ? number * day : last + 1;
    } else {
        fraction = number % units;
        fraction += fraction < 0 ? units : 0;
        seconds = number / units - (number % units < 0);
    }
    if (seconds < first || seconds > last ||
        (type->kind == AVRO_TIME && (seconds < 0 || seconds >= day))) {
        json_put_int(in->json, number);
    } else {
        json_put_time_parts(in->json, time_parts(type), seconds,
                            (uint32_t)(fraction * (1000000000 / units)), (int)type->digits);
    }
    return true;
}

static bool decode_uuid(struct decoder *in, const struct avro_type *type)
{
    static const char DIGITS[] = "0123456789abcdef";
    const uint8_t *bytes;
    size_t size;
    char text[38];
    char *to = text;

    if (!take_bytes(in, type, &bytes, &size)) {
        return false;
    }
    *to++ = '"';
    for (size_t i = 0; i < size; i++) {
        if (i == 4 || i == 6 || i == 8 || i == 10) {
            *to++ = '-';
        }
        *to++ = DIGITS[bytes[i] >> 4];
        *to++ = DIGITS[bytes[i] & 15];
    }
    *to++ = '"';
    buffer_put(in->json, text, (size_t)(to - text));
    return true;
}

static bool decode_boolean(struct decoder *in)
{
    if (in->rest.at == in->rest.end) {
        return FAULT(in, "the bytes end here");
    }
    if (*in->rest.at > 1) {
        return FAULT(in, "is neither true nor false");
    }
    buffer_put(in->json, *in->rest.at == 1 ? "true" : "false", *in->rest.at == 1 ? 4 : 5);
    in->rest.at++;
    return true;
}

static bool decode_integer(struct decoder *in, bool is_int)
{
    int64_t number;

    if (!take_number(in, &number)) {
        return false;
    }
    if (is_int && (number < INT32_MIN || number > INT32_MAX)) {
        return FAULT(in, "has more than 32 bits");
    }
    json_put_int(in->json, number);
    return true;
}

/* ---- values with others inside ---- */

/* The number of a branch or a symbol. */
static bool take_part(struct decoder *in, const struct avro_type *type,
                      const struct avro_part **part_out)
{
    int64_t number;

    if (!take_number(in, &number)) {
        return false;
    }
    if (number < 0 || number >= type->count) {
        return FAULT(in, "is none of the %" PRIu32 " %s", type->count,
                     type->kind == AVRO_ENUM ? "symbols" : "types of a union");
    }
    *part_out = &type->parts[number];
    return true;
}

/* To copy a fixed size is faster, even if it is more. */
static inline void put_name(struct buffer *json, const struct avro_part *part)
{
    if (part->json_size <= AVRO_NAME_ROOM) {
        memcpy(buffer_room(json, AVRO_NAME_ROOM), part->json, AVRO_NAME_ROOM);
        json->size += part->json_size;
    } else {
        buffer_put(json, part->json, part->json_size);
    }
}

static bool decode_record(struct decoder *in, const struct avro_type *type)
{
    size_t start = in->json->size;

    if (!check_size(in)) {
        return false;
    }
    if (type->count == 0) {
        buffer_put(in->json, "{}", 2);
        return take_empty(in);
    }
    for (const struct avro_part *part = type->parts; part < type->parts + type->count; part++) {
        put_name(in->json, part);
        if (!decode(in, part->type)) {
            json_trail_name(&in->trail, part->name, part->name_size);
            return false;
        }
    }
    in->json->at[start] = '{'; /* was the first name's comma */
    buffer_put(in->json, "}", 1);
    return true;
}

/* A map's key or an array's next value. */
static bool decode_item(struct decoder *in, const struct avro_type *type)
{
    static const struct avro_type KEY = {.kind = AVRO_STRING};
    const uint8_t *key = NULL;
    const size_t start = in->json->size;
    size_t size = 0;

    buffer_put(in->json, ",", 1);
    if (type->kind == AVRO_MAP) {
        if (!take_bytes(in, &KEY, &key, &size) || !put_string(in, key, size)) {
            return false;
        }
        json_map_note_key(&in->keys, in->json, start);
        buffer_put(in->json, ":", 1);
    }
    return decode(in, type->parts[0].type);
}

/* Items come in blocks, and an empty block ends them. If the number of items is negative, the
 * block's size in bytes follows, for those who want to skip it. */
static bool decode_items(struct decoder *in, const struct avro_type *type)
{
    const char *brackets = type->kind == AVRO_MAP ? "{}" : "[]";
    const size_t start = in->json->size;
    const size_t first_key = in->keys.count;
    uint64_t index = 0;
    int64_t count;
    int64_t skip;

    do {
        if (!take_number(in, &count) || (count < 0 && !take_number(in, &skip))) {
            return false;
        }
        for (uint64_t left = count < 0 ? 0 - (uint64_t)count : (uint64_t)count; left > 0; left--) {
            if (!check_size(in)) {
                return false;
            }
            if (!decode_item(in, type)) {
                json_trail_index(&in->trail, index); /* also in a map, whose keys are values */
                return false;
            }
            index++;
        }
    } while (count != 0);
    json_map_end(&in->keys, first_key, in->json);
    json_close_brackets(in->json, start, brackets);
    return true;
}

/* A record keeps its members, so a query of them needn't know of "@type". */
static bool decode_named(struct decoder *in, const struct avro_type *branch)
{
    const bool is_record = branch->kind == AVRO_RECORD;
    const char *name = avro_type_name(branch);
    size_t comma;

    buffer_put(in->json, "{\"@type\":", strlen("{\"@type\":"));
    json_put_string(in->json, name, strlen(name));
    if (!is_record) {
        buffer_put(in->json, ",\"value\":", strlen(",\"value\":"));
    }
    comma = in->json->size;
    if (!decode(in, branch)) {
        return false;
    }
    if (is_record && branch->count > 0) {
        in->json->at[comma] = ',';
    } else {
        in->json->size = is_record ? comma : in->json->size;
        buffer_put(in->json, "}", 1);
    }
    return true;
}

/* Of a union with several types beside null. Of two that look alike, a string stays plain. */
static bool decode_choice(struct decoder *in, const struct avro_type *type,
                          const struct avro_part *branch)
{
    const unsigned option =
        branch->type->kind == AVRO_RECORD ? DECODED_NAMES_RECORDS : DECODED_NAMES_TEXTS;
    size_t start = in->json->size;
    uint64_t value;

    if ((in->options & option) && type != in->root && branch->type->kind != AVRO_STRING &&
        avro_branch_has_twin(type, branch->type)) {
        return decode_named(in, branch->type);
    }
    if (!decode(in, branch->type)) {
        return false;
    }
    if (in->choices == NULL) {
        return true;
    }
    value = avro_choices_hash_json(in->json->at + start, in->json->size - start);
    avro_choices_add(in->choices, avro_choice_of(type, branch, value));
    return true;
}

static bool decode(struct decoder *in, const struct avro_type *type)
{
    const struct avro_part *part;
    bool ok = false;

    switch (type->kind) {
    case AVRO_NULL:
        buffer_put(in->json, "null", 4);
        return take_empty(in);
    case AVRO_BOOLEAN:
        return decode_boolean(in);
    case AVRO_INT:
    case AVRO_LONG:
        return decode_integer(in, type->kind == AVRO_INT);
    case AVRO_FLOAT:
    case AVRO_DOUBLE:
        return decode_real(in, type->kind == AVRO_FLOAT);
    case AVRO_STRING:
    case AVRO_BYTES:
    case AVRO_FIXED:
    case AVRO_DECIMAL:
        return decode_text(in, type);
    case AVRO_DATE:
    case AVRO_TIME:
    case AVRO_TIMESTAMP:
    case AVRO_LOCAL_TIMESTAMP:
        return decode_time(in, type);
    case AVRO_UUID:
        return decode_uuid(in, type);
    case AVRO_ENUM:
        if (!take_part(in, type, &part)) {
            return false;
        }
        buffer_put(in->json, part->json + 1, part->json_size - 2);
        return true;
    case AVRO_UNION:
        if (!take_part(in, type, &part) || !go_deeper(in)) {
            return false;
        }
        ok = type->choice_field != 0 ? decode_choice(in, type, part) : decode(in, part->type);
        break;
    case AVRO_ARRAY:
    case AVRO_MAP:
        ok = go_deeper(in) && decode_items(in, type);
        break;
    case AVRO_RECORD:
        ok = go_deeper(in) && decode_record(in, type);
        break;
    }
    in->depth--;
    return ok;
}

size_t avro_branch_of(const struct avro *avro, const void *datum, size_t size)
{
    const struct avro_part *branch;
    struct decoder in;
    struct err ignored;

    if (avro->root->kind != AVRO_UNION) {
        return 0;
    }
    in.rest.at = datum;
    in.rest.end = in.rest.at + size;
    in.err = &ignored;
    return take_part(&in, avro->root, &branch) ? (size_t)(branch - avro->root->parts)
                                               : avro->root->count;
}

bool avro_decode(const struct avro *avro, const void *datum, size_t size, unsigned options,
                 struct avro_choices *choices, struct buffer *json, struct err *err)
{
    size_t before = json->size;
    struct decoder in;
    bool ok;

    in.rest.at = datum;
    in.rest.end = in.rest.at + size;
    in.json = json;
    in.err = err;
    in.choices = choices;
    in.root = avro->root;
    in.options = options;
    in.json_max = before + decoded_bytes_max(size);
    in.empty_left = size + EMPTY_VALUES_MAX;
    in.depth = 0;
    in.keys = (struct json_map_keys){0};
    in.trail.size = 0;
    in.trail.is_full = false;
    ok = decode(&in, avro->root) && check_size(&in);
    json_map_deinit(&in.keys);
    if (ok && in.rest.at < in.rest.end) {
        ok = FAULT(&in, "%td bytes follow the last value", in.rest.end - in.rest.at);
    }
    if (!ok) {
        json->size = before;
        return json_trail_tell(&in.trail, err);
    }
    return true;
}
