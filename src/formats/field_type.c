#include "formats/field_type.h"

#include "base/count.h"
#include "base/mem.h"

#include <limits.h>
#include <string.h>
#include <yyjson.h>

#define CONNECT    "org.apache.kafka.connect.data."
#define DEBEZIUM   "io.debezium."
#define STRUCTURED DEBEZIUM "time.Structured"

/* FIELD_ANY: the name means what its base type says. */
static const struct logical_type {
    const char *name;
    enum field_kind kind;
    int digits;
    const char *extension_type;
} LOGICAL_TYPES[] = {
    {CONNECT "Decimal", .kind = FIELD_DECIMAL},
    {CONNECT "Date", .kind = FIELD_DATE},
    {CONNECT "Time", FIELD_TIME, .digits = 3},
    {CONNECT "Timestamp", FIELD_TIMESTAMP, .digits = 3},
    {DEBEZIUM "time.Date", .kind = FIELD_DATE},
    {DEBEZIUM "time.IsoDate", .kind = FIELD_DATE},
    {DEBEZIUM "time.Time", FIELD_TIME, .digits = 3},
    {DEBEZIUM "time.MicroTime", FIELD_TIME, .digits = 6},
    {DEBEZIUM "time.NanoTime", FIELD_TIME, .digits = 9},
    {DEBEZIUM "time.IsoTime", FIELD_TIME, .digits = 6},
    {DEBEZIUM "time.ZonedTime", FIELD_ZONED_TIME, .digits = 6},
    {DEBEZIUM "time.Timestamp", FIELD_TIMESTAMP, .digits = 3},
    {DEBEZIUM "time.MicroTimestamp", FIELD_TIMESTAMP, .digits = 6},
    {DEBEZIUM "time.NanoTimestamp", FIELD_TIMESTAMP, .digits = 9},
    {DEBEZIUM "time.IsoTimestamp", FIELD_TIMESTAMP, .digits = 6},
    {DEBEZIUM "time.ZonedTimestamp", FIELD_INSTANT, .digits = 6},
    {DEBEZIUM "time.MicroDuration", FIELD_DURATION, .digits = 6},
    {DEBEZIUM "time.NanoDuration", FIELD_DURATION, .digits = 9},
    {DEBEZIUM "time.Interval", FIELD_DURATION, .digits = 6},
    {DEBEZIUM "data.VariableScaleDecimal", .kind = FIELD_VARIABLE_DECIMAL},
    {DEBEZIUM "data.Json", .kind = FIELD_JSON},
    {DEBEZIUM "data.Bits", .kind = FIELD_BITS},
    {DEBEZIUM "data.Uuid", .kind = FIELD_UUID},
    {DEBEZIUM "data.Xml", .kind = FIELD_XML},
    {DEBEZIUM "data.geometry.Point", .kind = FIELD_POINT},
    {DEBEZIUM "data.geometry.Geometry", FIELD_GEOMETRY, .extension_type = "geometry"},
    {DEBEZIUM "data.geometry.Geography", FIELD_GEOMETRY, .extension_type = "geography"},
    {STRUCTURED "Date", .kind = FIELD_DATE},
    {STRUCTURED "Time", FIELD_TIME, .digits = 6},
    {STRUCTURED "ZonedTime", FIELD_ZONED_TIME, .digits = 6},
    {STRUCTURED "Timestamp", FIELD_TIMESTAMP, .digits = 6},
    {STRUCTURED "ZonedTimestamp", FIELD_INSTANT, .digits = 6},
    {STRUCTURED "Duration", FIELD_DURATION, .digits = 6},
    {DEBEZIUM "time.Year", .kind = FIELD_ANY},
    {DEBEZIUM "data.Enum", .kind = FIELD_ANY},
    {DEBEZIUM "data.EnumSet", .kind = FIELD_ANY},
    {DEBEZIUM "data.Ltree", .kind = FIELD_ANY},
    {DEBEZIUM "data.Tsvector", .kind = FIELD_ANY},
    {DEBEZIUM "data.DoubleVector", FIELD_ANY, .extension_type = "vector"},
    {DEBEZIUM "data.FloatVector", FIELD_ANY, .extension_type = "halfvec"},
    {DEBEZIUM "data.SparseVector", .kind = FIELD_ANY},
    {DEBEZIUM "data.SparseDoubleVector", FIELD_ANY, .extension_type = "sparsevec"},
    {DEBEZIUM "data.geometry.Circle", .kind = FIELD_ANY},
    {DEBEZIUM "data.geometry.Line", .kind = FIELD_ANY},
};

static const struct {
    const char *name;
    enum field_kind kind;
} BASES[] = {
    {"boolean", FIELD_BOOLEAN}, {"int8", FIELD_INT16},      {"int16", FIELD_INT16},
    {"int32", FIELD_INT32},     {"int64", FIELD_INT64},     {"float", FIELD_FLOAT32},
    {"double", FIELD_FLOAT64},  {"string", FIELD_TEXT},     {"bytes", FIELD_BYTES},
    {"array", FIELD_LIST},      {"map", FIELD_MAP},         {"struct", FIELD_STRUCT},
    {"float32", FIELD_FLOAT32}, {"float64", FIELD_FLOAT64},
};

void field_type_deinit(struct field_type *type)
{
    for (size_t i = 0; i < type->count; i++) {
        field_type_deinit(&type->members[i]);
    }
    free(type->members);
    yyjson_doc_free(type->default_value);
    free(type->name);
    free(type->labels);
    *type = (struct field_type){0};
}

struct field_type *field_type_add(struct field_type *type, const char *name)
{
    type->members = mem_grow(type->members, type->count + 1, sizeof(*type->members));
    type->members[type->count] = (struct field_type){.name = mem_text(name)};
    return &type->members[type->count++];
}

const struct field_type *field_type_member(const struct field_type *type, const char *name)
{
    for (size_t i = 0; type != NULL && i < type->count; i++) {
        if (type->members[i].name != NULL && strcmp(type->members[i].name, name) == 0) {
            return &type->members[i];
        }
    }
    return NULL;
}

const struct field_type *field_type_item(const struct field_type *type)
{
    bool has_items = type != NULL && (type->kind == FIELD_LIST || type->kind == FIELD_MAP);

    return has_items && type->count > 0 ? &type->members[0] : NULL;
}

enum field_kind field_kind_named(const char *name)
{
    for (size_t i = 0; name != NULL && i < COUNT(BASES); i++) {
        if (strcmp(name, BASES[i].name) == 0) {
            return BASES[i].kind;
        }
    }
    return FIELD_ANY;
}

static const char *field_text(yyjson_val *object, const char *name)
{
    return yyjson_get_str(yyjson_obj_get(object, name));
}

/* A parameter is a text with a number in it. False: it is missing, or out of range. */
static bool field_parameter(const char *text, int min, int max, int *number_out)
{
    char *end = NULL;
    long number = text == NULL ? 0 : strtol(text, &end, 10);

    if (end == text || *end != '\0' || number < min || number > max) {
        return false;
    }
    *number_out = (int)number;
    return true;
}

void field_type_make_decimal(struct field_type *type, const char *scale, const char *precision)
{
    if (field_parameter(scale, -FIELD_SIZE_MAX, FIELD_SIZE_MAX, &type->digits)) {
        type->kind = FIELD_DECIMAL;
        (void)field_parameter(precision, 1, FIELD_SIZE_MAX, &type->precision);
    } else {
        type->has_unusable_scale = scale != NULL;
    }
}

static bool name_begins(const char *name, const char *beginning)
{
    return name != NULL && strncmp(name, beginning, strlen(beginning)) == 0;
}

void field_type_set_logical(struct field_type *type, const char *name, yyjson_val *parameters)
{
    const char *labels = field_text(parameters, "allowed");
    const struct logical_type *known = NULL;

    /* A hashed column has `masked`, too. */
    type->is_masked = yyjson_obj_get(parameters, "masked") != NULL ||
                      yyjson_obj_get(parameters, "truncateLength") != NULL;
    if (name != NULL && strcmp(name, DEBEZIUM "data.Enum") == 0) {
        type->labels = mem_text(labels != NULL ? labels : "");
    }
    for (size_t i = 0; name != NULL && known == NULL && i < COUNT(LOGICAL_TYPES); i++) {
        known = strcmp(LOGICAL_TYPES[i].name, name) == 0 ? &LOGICAL_TYPES[i] : NULL;
    }
    if (known == NULL) {
        type->is_unknown =
            name_begins(name, DEBEZIUM "time.") || name_begins(name, DEBEZIUM "data.");
        return;
    }
    type->extension_type = known->extension_type;
    if (known->kind == FIELD_ANY) {
        return;
    }
    type->is_structured = name_begins(name, STRUCTURED);
    if (known->kind == FIELD_DECIMAL) {
        field_type_make_decimal(type, field_text(parameters, "scale"),
                                field_text(parameters, "connect.decimal.precision"));
        return;
    }
    type->kind = known->kind;
    type->digits = known->digits;
    if (type->kind == FIELD_BITS) {
        /* A `bit varying` without a limit has the length INT_MAX. */
        (void)field_parameter(field_text(parameters, "length"), 1, INT_MAX - 1, &type->digits);
    }
}

yyjson_doc *field_default_copy(yyjson_val *value)
{
    yyjson_mut_doc *between = yyjson_mut_doc_new(NULL);
    yyjson_doc *copy = yyjson_mut_val_imut_copy(yyjson_val_mut_copy(between, value), NULL);

    if (copy == NULL) {
        abort(); /* out of memory, as in mem.h */
    }
    yyjson_mut_doc_free(between);
    return copy;
}

static void field_read_connect(struct field_type *type, yyjson_val *schema, int depth)
{
    const char *keys = field_text(yyjson_obj_get(schema, "keys"), "type");
    yyjson_arr_iter fields = yyjson_arr_iter_with(yyjson_obj_get(schema, "fields"));
    yyjson_val *preset = yyjson_obj_get(schema, "default");

    if (depth >= FIELD_DEPTH_MAX) {
        return;
    }
    type->kind = field_kind_named(field_text(schema, "type"));
    type->is_required = yyjson_is_false(yyjson_obj_get(schema, "optional"));
    type->shows_masks = true;
    type->has_default = preset != NULL && !yyjson_is_null(preset);
    type->default_value = type->has_default ? field_default_copy(preset) : NULL;
    if (type->kind == FIELD_MAP && keys != NULL && field_kind_named(keys) != FIELD_TEXT) {
        struct field_type *pair = field_type_add(type, NULL);

        type->kind = FIELD_LIST; /* of pairs: [[1,"a"],[2,"b"]] */
        pair->kind = FIELD_STRUCT;
        field_read_connect(field_type_add(pair, "key"), yyjson_obj_get(schema, "keys"), depth + 2);
        field_read_connect(field_type_add(pair, "value"), yyjson_obj_get(schema, "values"),
                           depth + 2);
    } else if (type->kind == FIELD_LIST || type->kind == FIELD_MAP) {
        field_read_connect(field_type_add(type, NULL),
                           yyjson_obj_get(schema, type->kind == FIELD_LIST ? "items" : "values"),
                           depth + 1);
    }
    for (yyjson_val *field;
         type->kind == FIELD_STRUCT && (field = yyjson_arr_iter_next(&fields));) {
        const char *name = field_text(field, "field");

        if (name != NULL) {
            field_read_connect(field_type_add(type, name), field, depth + 1);
        }
    }
    field_type_set_logical(type, field_text(schema, "name"), yyjson_obj_get(schema, "parameters"));
}

void field_type_read_connect(struct field_type *type, yyjson_val *schema)
{
    field_read_connect(type, schema, 0);
}
