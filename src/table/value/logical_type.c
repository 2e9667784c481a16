#include "table/value/logical_type.h"

#include "base/strbuf.h"
#include "formats/avro_decimal.h"
#include "formats/json_writer.h"
#include "table/change/change.h"
#include "table/value/cell.h"
#include "table/value/logical_type_time.h"

#include <yyjson.h>

#define PUT(out, literal) buffer_put(out, literal, sizeof(literal) - 1)

enum {
    PADDED_BITS_MAX = 1 << 20, /* a schema of a few bytes must not ask for gigabytes of zeros */
    LIST_DEPTH_MAX = 6,        /* PostgreSQL's arrays have no more dimensions */
};

static enum logical_form logical_type_refuse(struct conversion *conversion, const char *fault)
{
    conversion->fault = fault;
    return LOGICAL_NONE;
}

/* ---- decimals ---- */

static enum logical_form put_decimal(struct conversion *conversion, yyjson_val *digits, long scale,
                                     struct buffer *out)
{
    struct buffer bytes = {0};
    enum logical_form form = LOGICAL_NUMBER;

    if (!change_json_read_base64(digits, &bytes) || bytes.size == 0) {
        form = logical_type_refuse(conversion, "its type is a decimal, and it isn't base64");
    } else if (bytes.size > AVRO_DECIMAL_BYTES || scale > FIELD_SIZE_MAX ||
               scale < -FIELD_SIZE_MAX) {
        form = logical_type_refuse(conversion, "a decimal with more than 1000 digits; Debezium's "
                                               "decimal.handling.mode=string carries it");
    } else {
        size_t begin = out->size;

        avro_put_decimal(out, (uint8_t *)bytes.at, bytes.size, scale > 0 ? (uint32_t)scale : 0);
        for (; scale < 0 && out->at[begin] != '0'; scale++) {
            PUT(out, "0");
        }
    }
    buffer_deinit(&bytes);
    return form;
}

static enum logical_form put_variable_decimal(struct conversion *conversion, yyjson_val *json,
                                              struct buffer *out)
{
    const char *scale = yyjson_get_raw(yyjson_obj_get(json, "scale"));

    if (!yyjson_is_obj(json)) {
        return LOGICAL_SAME;
    }
    if (scale == NULL || strpbrk(scale, ".eE") != NULL) {
        return logical_type_refuse(conversion, "its type is a decimal, and it has no scale");
    }
    return put_decimal(conversion, yyjson_obj_get(json, "value"), strtol(scale, NULL, 10), out);
}

/* ---- bits ---- */

static bool bit_is_set(const struct buffer *bytes, size_t bit)
{
    return bit / 8 < bytes->size && ((unsigned char)bytes->at[bit / 8] >> bit % 8 & 1) != 0;
}

/* Debezium leaves out the highest bytes if they are zero. */
static enum logical_form put_bits(struct conversion *conversion, const struct field_type *type,
                                  yyjson_val *json, struct buffer *out)
{
    bool is_number = conversion->kind == COLUMN_INTEGER || conversion->kind == COLUMN_DECIMAL ||
                     conversion->makes_numbers;
    struct buffer bytes = {0};
    enum logical_form form = is_number ? LOGICAL_NUMBER : LOGICAL_TEXT;
    size_t length;
    uint64_t number = 0;

    if (conversion->kind == COLUMN_BYTES || !yyjson_is_str(json)) {
        return LOGICAL_SAME;
    }
    if (!change_json_read_base64(json, &bytes)) {
        form = logical_type_refuse(conversion, "its type is a string of bits, and it isn't base64");
    }
    for (length = 8 * bytes.size; length > 0 && !bit_is_set(&bytes, length - 1);) {
        length--;
    }
    if (is_number && length > 64) {
        form = logical_type_refuse(conversion, "more than 64 bits are no number");
    }
    if (type->digits > 0 && type->digits <= PADDED_BITS_MAX && length < (size_t)type->digits) {
        length = (size_t)type->digits;
    }
    for (size_t bit = length; form != LOGICAL_NONE && bit-- > 0;) {
        number = number << 1 | bit_is_set(&bytes, bit);
        buffer_put(out, bit_is_set(&bytes, bit) ? "1" : "0", is_number ? 0 : 1);
    }
    if (form == LOGICAL_NUMBER) {
        json_put_uint(out, number);
    }
    buffer_deinit(&bytes);
    return form;
}

/* ---- documents ---- */

/* As an hstore has a key or a value, and an array an item. */
static void put_quoted(yyjson_val *json, struct buffer *out)
{
    size_t size = yyjson_get_len(json);
    char *json_text = yyjson_is_str(json) ? NULL : change_json_write(json, &size);
    const char *text = json_text != NULL ? json_text : yyjson_get_str(json);

    PUT(out, "\"");
    for (size_t i = 0; text != NULL && i < size; i++) {
        buffer_put(out, "\\", text[i] == '"' || text[i] == '\\' ? 1 : 0);
        buffer_put(out, &text[i], 1);
    }
    PUT(out, "\"");
    free(json_text);
}

static void put_hstore(yyjson_val *object, struct buffer *out)
{
    yyjson_obj_iter names = yyjson_obj_iter_with(object);

    for (yyjson_val *name; (name = yyjson_obj_iter_next(&names)) != NULL;) {
        yyjson_val *value = yyjson_obj_iter_get_val(name);

        buffer_put(out, ",", names.idx > 1 ? 1 : 0);
        put_quoted(name, out);
        PUT(out, "=>");
        if (yyjson_is_null(value)) {
            PUT(out, "NULL");
        } else {
            put_quoted(value, out);
        }
    }
}

static enum logical_form put_document(struct conversion *conversion, yyjson_val *json,
                                      struct buffer *out)
{
    struct bytes text = {.at = yyjson_get_str(json), .size = (int64_t)yyjson_get_len(json)};
    yyjson_doc *doc;
    bool is_object;

    if (text.at == NULL || (conversion->kind != COLUMN_JSON && conversion->kind != COLUMN_HSTORE)) {
        return LOGICAL_SAME;
    }
    if (conversion->kind == COLUMN_JSON) {
        buffer_put(out, text.at, (size_t)text.size);
        return LOGICAL_DOCUMENT;
    }
    doc = change_json_read(text);
    is_object = yyjson_is_obj(yyjson_doc_get_root(doc));
    put_hstore(yyjson_doc_get_root(doc), out);
    yyjson_doc_free(doc);
    return is_object ? LOGICAL_TEXT : LOGICAL_SAME;
}

void logical_type_keep_null_documents(const struct field_type *type, yyjson_val *list,
                                      struct buffer *out)
{
    yyjson_arr_iter items = yyjson_arr_iter_with(list);
    bool has_null = false;

    type = type != NULL && type->kind == FIELD_LIST ? field_type_item(type) : type;
    if (type == NULL || type->kind != FIELD_JSON) {
        return;
    }
    for (yyjson_val *item; (item = yyjson_arr_iter_next(&items)) != NULL;) {
        const char *text = yyjson_get_str(item);

        has_null |= text != NULL && text[strspn(text, " \t\r\n")] == 'n';
    }
    if (!has_null) {
        return;
    }
    out->size = 0;
    items = yyjson_arr_iter_with(list);
    for (yyjson_val *item; (item = yyjson_arr_iter_next(&items)) != NULL;) {
        buffer_put(out, items.idx > 1 ? "," : "{", 1);
        if (yyjson_is_null(item)) {
            PUT(out, "NULL");
        } else {
            put_quoted(item, out);
        }
    }
    PUT(out, "}");
}

/* ---- any type ---- */

/* PostgreSQL reads a UUID without its hyphens, too. */
static enum logical_form put_uuid(yyjson_val *json, struct buffer *out)
{
    enum { UUID_BYTES = 16 };
    struct buffer bytes = {0};
    bool is_uuid = change_json_read_base64(json, &bytes) && bytes.size == UUID_BYTES;

    for (size_t i = 0; is_uuid && i < UUID_BYTES; i++) {
        strbuf_add(out, "%02x", (unsigned char)bytes.at[i]);
    }
    buffer_deinit(&bytes);
    return is_uuid ? LOGICAL_TEXT : LOGICAL_SAME;
}

/* With include.unknown.datatypes, Debezium sends a value of a type that it doesn't know, such as a
 * composite type, as the bytes of its text. */
static enum logical_form put_bytes(const struct conversion *conversion, yyjson_val *json,
                                   struct buffer *out)
{
    bool is_text = conversion->kind == COLUMN_OTHER && conversion->is_debezium;

    if ((conversion->kind != COLUMN_BYTES && !is_text) || !change_json_read_base64(json, out)) {
        return LOGICAL_SAME;
    }
    return is_text ? LOGICAL_TEXT : LOGICAL_BYTES;
}

enum logical_form logical_type_put(struct conversion *conversion, const struct field_type *type,
                                   yyjson_val *json, struct buffer *out)
{
    enum field_kind kind = type == NULL ? FIELD_ANY : type->kind;

    /* These three need no schema: the column couldn't parse the value in its JSON form. */
    if (conversion->kind == COLUMN_BITS && yyjson_is_bool(json)) {
        buffer_put(out, yyjson_is_true(json) ? "1" : "0", 1);
        return LOGICAL_TEXT;
    }
    if (conversion->kind == COLUMN_HSTORE && yyjson_is_obj(json)) {
        put_hstore(json, out);
        return LOGICAL_TEXT;
    }
    if (conversion->shape != SHAPE_NONE && yyjson_is_obj(json)) {
        return logical_type_put_shape(conversion, json, out);
    }
    switch (kind) {
    case FIELD_DECIMAL:
        return yyjson_is_str(json) ? put_decimal(conversion, json, type->digits, out)
                                   : LOGICAL_SAME;
    case FIELD_VARIABLE_DECIMAL:
        return put_variable_decimal(conversion, json, out);
    case FIELD_DATE:
    case FIELD_TIME:
    case FIELD_TIMESTAMP:
    case FIELD_INSTANT:
    case FIELD_DURATION:
    case FIELD_ZONED_TIME:
        return logical_type_put_time(conversion, type, json, out);
    case FIELD_JSON:
        return put_document(conversion, json, out);
    case FIELD_BITS:
        return put_bits(conversion, type, json, out);
    case FIELD_POINT:
    case FIELD_GEOMETRY:
        return logical_type_put_geometry(conversion, json, out);
    case FIELD_BYTES:
        return conversion->kind == COLUMN_UUID ? put_uuid(json, out)
                                               : put_bytes(conversion, json, out);
    case FIELD_ANY:
    case FIELD_BOOLEAN:
    case FIELD_INT16:
    case FIELD_INT32:
    case FIELD_INT64:
    case FIELD_FLOAT32:
    case FIELD_FLOAT64:
    case FIELD_TEXT:
    case FIELD_LIST:
    case FIELD_MAP:
    case FIELD_STRUCT:
    case FIELD_UUID:
    case FIELD_XML:
        break;
    }
    return LOGICAL_SAME;
}

bool logical_type_may_differ(const struct field_type *type)
{
    if (type == NULL) {
        return false;
    }
    for (size_t i = 0; i < type->count; i++) {
        if (logical_type_may_differ(&type->members[i])) {
            return true;
        }
    }
    return type->kind >= FIELD_DECIMAL;
}

static bool put_json_at(struct conversion *conversion, const struct field_type *type,
                        yyjson_val *json, struct buffer *out, int depth);

/* Nested arrays have the same item type at each depth. A struct that comes as an array is a map's
 * pair of key and value. */
static bool put_json_list(struct conversion *conversion, const struct field_type *type,
                          yyjson_val *list, struct buffer *out, int depth)
{
    const struct field_type *item_type = type->kind == FIELD_LIST ? field_type_item(type) : type;
    yyjson_arr_iter items = yyjson_arr_iter_with(list);
    bool ok = true;

    PUT(out, "[");
    for (yyjson_val *item; ok && (item = yyjson_arr_iter_next(&items)) != NULL;) {
        if (type->kind == FIELD_STRUCT) {
            item_type = items.idx <= type->count ? &type->members[items.idx - 1] : NULL;
        }
        buffer_put(out, ",", items.idx > 1 ? 1 : 0);
        ok = put_json_at(conversion, item_type, item, out, depth + 1);
    }
    PUT(out, "]");
    return ok;
}

static bool put_json_object(struct conversion *conversion, const struct field_type *type,
                            yyjson_val *object, struct buffer *out, int depth)
{
    yyjson_obj_iter names = yyjson_obj_iter_with(object);
    bool ok = true;

    PUT(out, "{");
    for (yyjson_val *name; ok && (name = yyjson_obj_iter_next(&names)) != NULL;) {
        const struct field_type *member = type->kind == FIELD_MAP
                                              ? field_type_item(type)
                                              : field_type_member(type, yyjson_get_str(name));

        buffer_put(out, ",", names.idx > 1 ? 1 : 0);
        change_json_put(name, out);
        PUT(out, ":");
        ok = put_json_at(conversion, member, yyjson_obj_iter_get_val(name), out, depth + 1);
    }
    PUT(out, "}");
    return ok;
}

static bool put_json_at(struct conversion *conversion, const struct field_type *type,
                        yyjson_val *json, struct buffer *out, int depth)
{
    struct buffer text = {0};
    enum logical_form form = LOGICAL_SAME;

    /* Debezium's placeholder stays as it is: it is neither a document nor an array of dates. */
    if (depth > 0 && (yyjson_is_arr(json) ? cell_json_is_placeholder(json, NULL)
                                          : yyjson_equals_str(json, CELL_PLACEHOLDER))) {
        type = NULL;
    }
    if (type != NULL && type->kind != FIELD_ANY && depth < FIELD_DEPTH_MAX + LIST_DEPTH_MAX) {
        /* Connect writes a map whose keys are no texts as a list of pairs. */
        if (yyjson_is_arr(json) && type->kind != FIELD_MAP) {
            return put_json_list(conversion, type, json, out, depth);
        }
        if (yyjson_is_obj(json) && conversion->kind != COLUMN_HSTORE &&
            conversion->shape == SHAPE_NONE &&
            (type->kind == FIELD_MAP || type->kind == FIELD_STRUCT)) {
            return put_json_object(conversion, type, json, out, depth);
        }
    }
    if (!yyjson_is_null(json)) {
        form = logical_type_put(conversion, type, json, &text);
    }
    /* The database validates a whole document. A nested one is validated here: otherwise the string
     * "1,2" would become two values. */
    if (form == LOGICAL_DOCUMENT && depth > 0 && !change_json_is_valid(change_json_text(json))) {
        form = logical_type_refuse(conversion, "its type is a document, and it is no JSON");
    }
    if (form == LOGICAL_SAME) {
        change_json_put(json, out);
    } else if (form == LOGICAL_TEXT) {
        json_put_string(out, text.size == 0 ? "" : text.at, text.size);
    } else if (form == LOGICAL_BYTES) {
        json_put_base64(out, text.at, text.size);
    } else {
        buffer_put(out, text.at, text.size);
    }
    buffer_deinit(&text);
    return form != LOGICAL_NONE;
}

bool logical_type_put_json(struct conversion *conversion, const struct field_type *type,
                           yyjson_val *json, struct buffer *out)
{
    return put_json_at(conversion, type, json, out, 0);
}

/* ---- records without a schema ---- */

/* Debezium sends a time with up to three fractional digits in ms, and one with more in µs. */
static int time_digits_by_column(const struct column *column, bool is_from_mysql)
{
    /* MySQL's times, and PostgreSQL's arrays of times, always are in µs. */
    if (column->kind == COLUMN_TIME && (is_from_mysql || column->is_list)) {
        return 6;
    }
    /* The type names no precision: PostgreSQL's default is six digits, and a DATETIME has none. */
    if (column->size == COLUMN_NO_SIZE) {
        return strcasestr(column->type, "datetime") != NULL ? 3 : 6;
    }
    return column->size <= 3 ? 3 : 6;
}

bool logical_type_by_column(const struct column *column, yyjson_val *json, bool is_from_mysql,
                            struct field_type *type_out)
{
    static const enum field_kind KINDS[] = {
        [COLUMN_DECIMAL] = FIELD_DECIMAL,     [COLUMN_BYTES] = FIELD_BYTES,
        [COLUMN_JSON] = FIELD_JSON,           [COLUMN_HSTORE] = FIELD_JSON,
        [COLUMN_DATE] = FIELD_DATE,           [COLUMN_TIME] = FIELD_TIME,
        [COLUMN_TIMESTAMP] = FIELD_TIMESTAMP, [COLUMN_INTERVAL] = FIELD_DURATION,
        [COLUMN_BITS] = FIELD_BITS,           [COLUMN_POINT] = FIELD_POINT,
        [COLUMN_GEOMETRY] = FIELD_GEOMETRY,   [COLUMN_UUID] = FIELD_ANY,
    };
    struct field_type type = {.kind = KINDS[column->kind]};
    int size = column->size == COLUMN_NO_SIZE ? 0 : column->size;

    if (yyjson_is_arr(json) != column->is_list) {
        return false;
    }
    if (type.kind == FIELD_BYTES && yyjson_obj_get(json, "wkb") != NULL) {
        type.kind = FIELD_GEOMETRY;
    }
    /* Without a scale, a text can only be the number itself. */
    if (type.kind == FIELD_DECIMAL && (column->size == COLUMN_NO_SIZE || yyjson_is_obj(json))) {
        type.kind = FIELD_VARIABLE_DECIMAL;
    } else if (type.kind == FIELD_DECIMAL || type.kind == FIELD_BITS) {
        type.digits = size;
    } else if (type.kind == FIELD_TIME || type.kind == FIELD_TIMESTAMP) {
        type.digits = time_digits_by_column(column, is_from_mysql);
    } else if (type.kind == FIELD_DURATION) {
        type.digits = 6;
    }
    *type_out = type;
    return type.kind != FIELD_ANY;
}
