/* Finds the types that fields name, and makes what decoder and encoder look up: tables by number
 * and name, and the JSON of each field's key and default, ready to be copied. */
#include "formats/proto_types.h"

#include "base/mem.h"
#include "base/strbuf.h"
#include "formats/json_writer.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

static const enum proto_wire_type WIRES[PROTO_TYPES] = {
    [PROTO_DOUBLE] = PROTO_64_BITS,   [PROTO_FIXED64] = PROTO_64_BITS,
    [PROTO_SFIXED64] = PROTO_64_BITS, [PROTO_FLOAT] = PROTO_32_BITS,
    [PROTO_FIXED32] = PROTO_32_BITS,  [PROTO_SFIXED32] = PROTO_32_BITS,
    [PROTO_STRING] = PROTO_SIZED,     [PROTO_BYTES] = PROTO_SIZED,
    [PROTO_MESSAGE] = PROTO_SIZED,    [PROTO_GROUP] = PROTO_GROUP_BEGIN,
}; /* the others are varints */

/* A schema may give one of these names to a message with other fields. That is an ordinary one. */
static enum proto_form form_of(const struct proto_message *message)
{
    enum { FORM_FIELDS_MAX = 6 };
    static const struct {
        const char *name;
        enum proto_form form;
        enum proto_type types[FORM_FIELDS_MAX]; /* of the fields 1, 2 … */
    } FORMS[] = {
        {"google.protobuf.DoubleValue", PROTO_BARE, {PROTO_DOUBLE}},
        {"google.protobuf.FloatValue", PROTO_BARE, {PROTO_FLOAT}},
        {"google.protobuf.Int64Value", PROTO_BARE, {PROTO_INT64}},
        {"google.protobuf.UInt64Value", PROTO_BARE, {PROTO_UINT64}},
        {"google.protobuf.Int32Value", PROTO_BARE, {PROTO_INT32}},
        {"google.protobuf.UInt32Value", PROTO_BARE, {PROTO_UINT32}},
        {"google.protobuf.BoolValue", PROTO_BARE, {PROTO_BOOL}},
        {"google.protobuf.StringValue", PROTO_BARE, {PROTO_STRING}},
        {"google.protobuf.BytesValue", PROTO_BARE, {PROTO_BYTES}},
        {"google.protobuf.Struct", PROTO_BARE, {PROTO_MESSAGE}},
        {"google.protobuf.ListValue", PROTO_BARE, {PROTO_MESSAGE}},
        {"google.protobuf.Value",
         PROTO_BARE,
         {PROTO_ENUM, PROTO_DOUBLE, PROTO_STRING, PROTO_BOOL, PROTO_MESSAGE, PROTO_MESSAGE}},
        {"google.protobuf.Any", PROTO_ANY, {PROTO_STRING, PROTO_BYTES}},
        {"google.protobuf.Duration", PROTO_DURATION, {PROTO_INT64, PROTO_INT32}},
        {"google.protobuf.Timestamp", PROTO_TIMESTAMP, {PROTO_INT64, PROTO_INT32}},
        {"confluent.type.Decimal", PROTO_DECIMAL, {PROTO_BYTES, PROTO_UINT32, PROTO_INT32}},
        {"google.protobuf.FieldMask", PROTO_FIELD_MASK, {PROTO_STRING}},
    };

    for (size_t i = 0; message->count > 0 && i < sizeof(FORMS) / sizeof(FORMS[0]); i++) {
        bool fits = strcmp(message->name, FORMS[i].name) == 0;

        for (size_t j = 0; fits && j < message->count; j++) {
            const struct proto_field *field = &message->fields[j];

            fits = field->number <= FORM_FIELDS_MAX &&
                   field->type == FORMS[i].types[field->number - 1];
        }
        if (fits) {
            return FORMS[i].form;
        }
    }
    return PROTO_OBJECT;
}

/* ---- types ---- */

static bool collect_types(struct proto *proto, struct err *err)
{
    const char *twice = NULL;

    proto_names_init(&proto->types, proto->message_count + proto->enum_count);
    for (size_t i = 0; i < proto->message_count; i++) {
        const struct proto_message *message = proto->messages[i];

        if (message->listed && !proto_names_add(&proto->types, message->name, (uint32_t)i)) {
            twice = message->name;
        }
    }
    for (size_t i = 0; i < proto->enum_count; i++) {
        if (!proto_names_add(&proto->types, proto->enums[i]->name,
                             (uint32_t)(proto->message_count + i))) {
            twice = proto->enums[i]->name;
        }
    }
    return twice == NULL || err_set(err, ERR_SETTINGS, 0, "the schema defines %s twice", twice);
}

/* A name without a dot at its beginning is looked for in the scope, then in what that stands in,
 * and so on. */
uint32_t proto_find_type(const struct proto *proto, const char *scope, const char *name)
{
    size_t size = strlen(scope);
    struct buffer full = {0};
    uint32_t found;

    if (*name == '\0') {
        return PROTO_NONE;
    }
    if (*name == '.') {
        return proto_names_find(&proto->types, name + 1, strlen(name + 1));
    }
    do {
        buffer_reset(&full);
        buffer_put(&full, scope, size);
        buffer_put(&full, ".", size > 0);
        buffer_put(&full, name, strlen(name));
        found = proto_names_find(&proto->types, full.at, full.size);
        while (size > 0 && scope[size - 1] != '.') {
            size--;
        }
        size -= size > 0; /* without the dot */
    } while (found == PROTO_NONE && full.size > strlen(name));
    buffer_deinit(&full);
    return found;
}

static bool refuse_type(const struct proto *proto, const struct proto_message *message,
                        const struct proto_field *field, struct err *err)
{
    enum { NAMED_MAX = 5 };
    struct buffer missing = {0};
    size_t count = 0;

    for (size_t i = 0; i < proto->file_count; i++) {
        const struct proto_file *file = &proto->files[i];
        const char *before = count == 0 ? "; of its imports these are missing: " : ", ";

        if (file->top == NULL && count <= NAMED_MAX) {
            strbuf_add(&missing, "%s%s", before, count++ < NAMED_MAX ? file->name : "and more");
        }
    }
    (void)err_set(err, ERR_SETTINGS, 0,
                  "the field '%s' of %s has the type %s, which isn't in the schema%s%s",
                  field->name, message->name, field->type_name == NULL ? "\"\"" : field->type_name,
                  strbuf_text(&missing),
                  count == 0 ? ""
                             : "; protoc --include_imports --descriptor_set_out=FILE writes a "
                               "schema with all its imports");
    buffer_deinit(&missing);
    return false;
}

static bool link_type(struct proto *proto, const struct proto_message *message,
                      struct proto_field *field, struct err *err)
{
    uint32_t type;

    if (field->type != PROTO_NAMED && field->type != PROTO_MESSAGE && field->type != PROTO_GROUP &&
        field->type != PROTO_ENUM) {
        return true;
    }
    if (field->message == NULL) {
        type = field->type_name == NULL ? PROTO_NONE
                                        : proto_find_type(proto, message->name, field->type_name);
        if (type == PROTO_NONE) {
            return refuse_type(proto, message, field, err);
        }
        if (type >= proto->message_count) {
            field->enumeration = proto->enums[type - proto->message_count];
            field->type = PROTO_ENUM;
            return true;
        }
        field->message = proto->messages[type];
    }
    field->map = field->repeated && field->message->map_entry;
    if (field->type != PROTO_GROUP) {
        /* A map's entries and their values have sizes, whatever the file's features say. */
        bool of_map = field->map || message->map_entry;

        field->type = field->delimited && !of_map ? PROTO_GROUP : PROTO_MESSAGE;
    }
    field->presence = true;
    return true;
}

/* ---- defaults ---- */

/* Can put_default read what the schema says? */
static bool is_default_known(const struct proto_field *field)
{
    const struct proto_text value = field->default_value;
    char *end = NULL;

    if (value.size == 0 || field->type == PROTO_STRING || field->type == PROTO_BYTES) {
        return true;
    }
    if (field->type == PROTO_BOOL) {
        return strcmp(value.at, "true") == 0 || strcmp(value.at, "false") == 0;
    }
    if (field->type == PROTO_ENUM) {
        return proto_names_find(&field->enumeration->by_name, value.at, value.size) != PROTO_NONE;
    }
    if (field->type == PROTO_DOUBLE || field->type == PROTO_FLOAT) {
        (void)strtod(value.at, &end);
        return *end == '\0';
    }
    errno = 0;
    if (field->type == PROTO_UINT64 || field->type == PROTO_FIXED64) {
        (void)strtoull(value.at, &end, 0);
    } else {
        (void)strtoll(value.at, &end, 0);
    }
    return errno == 0 && *end == '\0';
}

/* Not for a message. */
static void put_default(struct buffer *json, const struct proto_field *field)
{
    const struct proto_text value = field->default_value;
    const char *text = value.at == NULL ? "0" : value.at;

    if (field->type == PROTO_DOUBLE) {
        json_put_double(json, strtod(text, NULL));
    } else if (field->type == PROTO_FLOAT) {
        json_put_float(json, strtof(text, NULL));
    } else if (field->type == PROTO_BOOL) {
        strbuf_add(json, strcmp(text, "true") == 0 ? "true" : "false");
    } else if (field->type == PROTO_STRING) {
        json_put_string(json, value.at, value.size);
    } else if (field->type == PROTO_BYTES) {
        json_put_base64(json, value.at, value.size);
    } else if (field->type == PROTO_ENUM && field->enumeration->null) {
        strbuf_add(json, "null");
    } else if (field->type == PROTO_ENUM) {
        text = value.size == 0 ? field->enumeration->values[0].name : text;
        json_put_string(json, text, strlen(text));
    } else if (field->type == PROTO_UINT64 || field->type == PROTO_FIXED64) {
        json_put_uint(json, strtoull(text, NULL, 0));
    } else {
        json_put_int(json, strtoll(text, NULL, 0));
    }
}

static void make_texts(struct proto *proto, struct proto_field *field)
{
    bool named = field->default_value.at != NULL;
    struct buffer json = {0};
    char *kept;

    buffer_put(&json, ",", 1);
    json_put_string(&json, field->name, strlen(field->name));
    buffer_put(&json, ":", 1);
    field->key.size = json.size;
    if (field->repeated) {
        buffer_put(&json, field->map ? "{}" : "[]", 2);
    } else if (field->message == NULL && field->oneof == PROTO_NONE && !field->required &&
               (named || !field->presence)) {
        put_default(&json, field);
    }
    memset(buffer_room(&json, PROTO_TEXT_SPARE), 0, PROTO_TEXT_SPARE);
    kept = proto_keep(proto, json.at, json.size + PROTO_TEXT_SPARE);
    field->key.at = kept;
    field->absent = (struct proto_text){
        .at = kept,
        .size = json.size > field->key.size ? json.size : 0,
    };
    buffer_deinit(&json);
}

/* ---- messages ---- */

/* unit_price is unitPrice in JSON. */
static const char *json_name(struct proto *proto, const char *name)
{
    char *made = proto_keep(proto, name, strlen(name));
    char *to = made;
    bool upper = false;

    for (const char *from = name; *from != '\0'; from++) {
        if (*from != '_') {
            *to++ = (char)(upper ? toupper((unsigned char)*from) : *from);
        }
        upper = *from == '_';
    }
    *to = '\0';
    return made;
}

static int compare_numbers(const void *a, const void *b, void *arg)
{
    const struct proto_field *fields = arg;
    uint32_t first = fields[*(const uint32_t *)a].number;
    uint32_t second = fields[*(const uint32_t *)b].number;

    return first < second ? -1 : first > second;
}

/* The decoder and the encoder note at a oneof's first member which one is set. */
static void link_oneofs(struct proto_message *message)
{
    struct proto_numbers firsts;

    proto_numbers_init(&firsts, message->count);
    for (uint32_t i = 0; i < message->count; i++) {
        struct proto_field *field = &message->fields[i];

        if (field->oneof != PROTO_NONE) {
            (void)proto_numbers_add(&firsts, field->oneof, i);
            field->oneof = proto_numbers_find(&firsts, field->oneof);
        }
    }
    free(firsts.slots);
}

static bool make_tables(struct proto *proto, struct proto_message *message, struct err *err)
{
    proto_numbers_init(&message->by_number, message->count);
    proto_names_init(&message->by_name, message->count * 2);
    message->order = mem_array(message->count, sizeof(*message->order));
    for (uint32_t i = 0; i < message->count; i++) {
        const struct proto_field *field = &message->fields[i];

        message->order[i] = i;
        if (!proto_numbers_add(&message->by_number, field->number, i) ||
            !proto_names_add(&message->by_name, field->name, i)) {
            return err_set(err, ERR_SETTINGS, 0,
                           "two fields of %s have the same number or the same name; one of these "
                           "fields is '%s'. Correct the schema",
                           message->name, field->name);
        }
    }
    qsort_r(message->order, message->count, sizeof(*message->order), compare_numbers,
            message->fields);
    for (uint32_t i = 0; i < message->count; i++) {
        const struct proto_field *field = &message->fields[i];

        /* Where it is another field's real name it stays that field's. */
        (void)proto_names_add(
            &message->by_name,
            field->json_name == NULL ? json_name(proto, field->name) : field->json_name, i);
    }
    return true;
}

/* A map's key is a text or a whole number. What else calls itself a map is a list. */
static bool is_map(const struct proto_message *message)
{
    uint32_t key = proto_numbers_find(&message->by_number, 1);
    uint32_t value = proto_numbers_find(&message->by_number, 2);
    enum proto_type type;

    if (!message->map_entry || key == PROTO_NONE || value == PROTO_NONE) {
        return false;
    }
    type = message->fields[key].type;
    return type != PROTO_NAMED && type != PROTO_DOUBLE && type != PROTO_FLOAT &&
           type != PROTO_BYTES && type != PROTO_MESSAGE && type != PROTO_GROUP &&
           type != PROTO_ENUM && !message->fields[key].repeated && !message->fields[value].repeated;
}

static bool link_fields(struct proto *proto, struct proto_message *message, struct err *err)
{
    for (size_t i = 0; i < message->count; i++) {
        struct proto_field *field = &message->fields[i];

        if (!link_type(proto, message, field, err)) {
            return false;
        }
        if (!is_default_known(field)) {
            return err_set(err, ERR_SETTINGS, 0,
                           "the default of the field '%s' of %s isn't of the field's type: %s",
                           field->name, message->name, field->default_value.at);
        }
        field->wire = WIRES[field->type];
        field->packed = field->packed && field->repeated && field->wire != PROTO_SIZED &&
                        field->wire != PROTO_GROUP_BEGIN;
        make_texts(proto, field);
    }
    link_oneofs(message);
    message->form = form_of(message);
    return true;
}

static bool link_enum(struct proto_enum *enumeration, struct err *err)
{
    if (enumeration->count == 0) {
        return err_set(err, ERR_SETTINGS, 0, "the enum %s has no values", enumeration->name);
    }
    enumeration->null = strcmp(enumeration->name, "google.protobuf.NullValue") == 0;
    proto_numbers_init(&enumeration->by_number, enumeration->count);
    proto_names_init(&enumeration->by_name, enumeration->count);
    for (uint32_t i = 0; i < enumeration->count; i++) {
        /* With `allow_alias` a number has several names: the first one is written. */
        (void)proto_numbers_add(&enumeration->by_number, (uint32_t)enumeration->values[i].number,
                                i);
        (void)proto_names_add(&enumeration->by_name, enumeration->values[i].name, i);
    }
    return true;
}

bool proto_link(struct proto *proto, struct err *err)
{
    bool ok = proto_check_size(proto, err) && collect_types(proto, err);

    for (size_t i = 0; ok && i < proto->enum_count; i++) {
        ok = link_enum(proto->enums[i], err);
    }
    for (size_t i = 0; ok && i < proto->message_count; i++) {
        ok = make_tables(proto, proto->messages[i], err);
        proto->messages[i]->map_entry = ok && is_map(proto->messages[i]);
    }
    for (size_t i = 0; ok && i < proto->message_count; i++) {
        ok = link_fields(proto, proto->messages[i], err);
    }
    return ok;
}
