/* The types of the JSON that proto_decode gives.
 *
 * Connect's ProtobufConverter writes Connect's Decimal, Date, Time and Timestamp as well-known
 * messages. In a field's options it keeps a decimal's scale and precision, and that a number has 8
 * or 16 bits. Of a struct's name it keeps the last part. It drops all other names, so Debezium's
 * MicroTimestamp is an int64 like any other. */
#include "formats/field_build.h"
#include "formats/proto_types.h"

#include <assert.h>
#include <string.h>

enum { UINT64_DIGITS = 20, NANOS_DIGITS = 9, SHAPE_FIELDS_MAX = 4 };

static const enum field_kind KINDS[PROTO_TYPES] = {
    [PROTO_DOUBLE] = FIELD_FLOAT64, [PROTO_FLOAT] = FIELD_FLOAT32,   [PROTO_BOOL] = FIELD_BOOLEAN,
    [PROTO_INT32] = FIELD_INT32,    [PROTO_SINT32] = FIELD_INT32,    [PROTO_SFIXED32] = FIELD_INT32,
    [PROTO_INT64] = FIELD_INT64,    [PROTO_SINT64] = FIELD_INT64,    [PROTO_SFIXED64] = FIELD_INT64,
    [PROTO_UINT32] = FIELD_INT64,   [PROTO_FIXED32] = FIELD_INT64,   [PROTO_STRING] = FIELD_TEXT,
    [PROTO_UINT64] = FIELD_DECIMAL, [PROTO_FIXED64] = FIELD_DECIMAL, [PROTO_BYTES] = FIELD_BYTES,
    [PROTO_ENUM] = FIELD_TEXT,
};

/* Messages that mean one value. The end of the name and all the fields must match. */
static const struct proto_shape {
    const char *name;
    const char *fields[SHAPE_FIELDS_MAX];
    enum field_kind kind;
    int digits;
} SHAPES[] = {
    {"google.type.Date", {"year", "month", "day"}, FIELD_DATE, 0},
    {"google.type.TimeOfDay", {"hours", "minutes", "seconds", "nanos"}, FIELD_TIME, NANOS_DIGITS},
    {"VariableScaleDecimal", {"scale", "value"}, FIELD_VARIABLE_DECIMAL, 0},
    {"Point", {"x", "y", "wkb", "srid"}, FIELD_POINT, 0},
    {"Geometry", {"wkb", "srid"}, FIELD_GEOMETRY, 0},
    {"Geography", {"wkb", "srid"}, FIELD_GEOMETRY, 0},
};

static field_describe proto_describe_field;
static field_describe proto_describe_item;

static bool proto_is_called(const struct proto_message *message, const char *end)
{
    size_t size = strlen(message->name);
    const char *at;

    if (size < strlen(end)) {
        return false;
    }
    at = message->name + size - strlen(end);
    return strcmp(at, end) == 0 && (at == message->name || at[-1] == '.');
}

static bool proto_has_shape(const struct proto_message *message, const struct proto_shape *shape)
{
    size_t count = 0;

    for (; count < SHAPE_FIELDS_MAX && shape->fields[count] != NULL; count++) {
        if (count == message->count ||
            strcmp(message->fields[count].name, shape->fields[count]) != 0) {
            return false;
        }
    }
    return count == message->count && proto_is_called(message, shape->name);
}

static void proto_describe_object(struct field_build *build, struct field_type *type,
                                  const struct proto_message *message)
{
    if (!field_build_open(build, FIELD_STRUCT, message, message->count)) {
        return;
    }
    for (size_t i = 0; i < message->count; i++) {
        const struct proto_field *field = &message->fields[i];
        const struct field_source source = {.describe = proto_describe_field, .part = field};

        /* A field without a default is left out when it isn't set. */
        field_build_add(build, field->name, source)->is_required = field->absent.size > 0;
    }
    for (size_t i = 0; i < sizeof(SHAPES) / sizeof(SHAPES[0]); i++) {
        if (proto_has_shape(message, &SHAPES[i])) {
            type->kind = SHAPES[i].kind;
            type->digits = SHAPES[i].digits;
        }
    }
}

static void proto_describe_message(struct field_build *build, struct field_type *type,
                                   const struct proto_message *message)
{
    const struct proto_field *only = message->count == 1 ? &message->fields[0] : NULL;

    switch (message->form) {
    case PROTO_OBJECT:
        proto_describe_object(build, type, message);
        break;
    case PROTO_BARE:
        /* A wrapper has one value, Struct a map and ListValue a list. A Value can be anything. */
        if (only != NULL && (only->message == NULL || only->repeated)) {
            proto_describe_field(build, type, &(struct field_source){.part = only});
        }
        break;
    case PROTO_TIMESTAMP:
        type->kind = FIELD_INSTANT;
        type->digits = NANOS_DIGITS;
        break;
    case PROTO_DURATION:
        type->kind = FIELD_DURATION; /* in seconds */
        break;
    case PROTO_FIELD_MASK:
        type->kind = FIELD_TEXT;
        break;
    case PROTO_DECIMAL:
        type->kind = FIELD_VARIABLE_DECIMAL;
        break;
    case PROTO_ANY:
        break;
    }
}

/* One value of a field, also if the field has many. */
static void proto_describe_item(struct field_build *build, struct field_type *type,
                                const struct field_source *source)
{
    const struct proto_field *field = source->part;

    if (field->message != NULL) {
        proto_describe_message(build, type, field->message);
    } else if (field->enumeration == NULL || !field->enumeration->null) {
        type->kind = KINDS[field->type];
        type->precision = type->kind == FIELD_DECIMAL ? UINT64_DIGITS : 0;
    }
    if (type->kind == FIELD_INT32 && field_kind_named(field->connect_type) == FIELD_INT16) {
        type->kind = FIELD_INT16;
    }
    if (field->message != NULL && field->message->form == PROTO_DECIMAL) {
        field_type_make_decimal(type, field->scale, field->precision);
    }
}

static void proto_describe_field(struct field_build *build, struct field_type *type,
                                 const struct field_source *source)
{
    enum { ENTRY_VALUE = 2 };
    const struct proto_field *field = source->part;
    struct field_source item = {.describe = proto_describe_item, .part = field};

    if (!field->repeated) {
        proto_describe_item(build, type, source);
        return;
    }
    if (field->map) {
        const struct proto_message *entry = field->message;

        assert(entry != NULL);
        item.part = &entry->fields[proto_numbers_find(&entry->by_number, ENTRY_VALUE)];
    }
    if (field_build_open(build, field->map ? FIELD_MAP : FIELD_LIST, field, 1)) {
        field_build_add(build, NULL, item)->is_required = true;
    }
}

static void proto_describe_root(struct field_build *build, struct field_type *type,
                                const struct field_source *source)
{
    type->is_required = true;
    proto_describe_message(build, type, source->part);
}

void proto_fields(const struct proto_message *message, struct field_type *type)
{
    field_build(type, (struct field_source){.describe = proto_describe_root, .part = message});
    /* The converter leaves no mark of its own, but Debezium's change events have this form. */
    type->has_lost_logical_types =
        proto_is_called(message, "Envelope") && field_type_member(type, "op") != NULL &&
        field_type_member(field_type_member(type, "source"), "connector") != NULL;
}
