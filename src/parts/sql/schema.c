/* A key is often one text. Then SQL gets the text itself, without the quotes that make JSON of it,
 * and may send such a text. */
#include "parts/sql/schema.h"

#include "base/mem.h"
#include "formats/avro.h"
#include "formats/json_schema.h"
#include "formats/number.h"
#include "formats/proto.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <yyjson.h>

struct message_type {
    const struct proto_message *message;
    struct field_type type;
    struct message_type *next;
};

struct schema {
    enum schema_kind kind;
    struct avro *avro;
    struct proto *proto;
    const struct proto_message *message; /* which the settings name; NULL = none */
    bool is_text;                        /* a record is one text */
    struct field_type type;              /* of its records, but for Protobuf: */
    struct message_type *message_types;
};

/* ---- making it ---- */

static bool takes_text(const struct schema *schema)
{
    struct json_writer data = {0};
    struct err no;
    bool takes = schema->kind == SCHEMA_AVRO && avro_encode(schema->avro, "\"a\"", 3, &data, &no);

    json_writer_deinit(&data);
    return takes;
}

static bool compile(struct schema *schema, const struct schema_file *files, size_t count,
                    const char *message, struct err *err)
{
    switch (schema->kind) {
    case SCHEMA_AVRO:
        schema->avro = avro_new(files, count, err);
        if (schema->avro != NULL) {
            avro_fields(schema->avro, &schema->type);
        }
        return schema->avro != NULL;
    case SCHEMA_PROTOBUF:
        schema->proto = proto_new(files, count, err);
        if (schema->proto == NULL || message == NULL) {
            return schema->proto != NULL;
        }
        schema->message = proto_named(schema->proto, message[0] == '\0' ? NULL : message);
        return schema->message != NULL || err_set(err, ERR_SETTINGS, 0, "has no message%s%s",
                                                  message[0] == '\0' ? "" : " ", message);
    case SCHEMA_JSON:
        json_schema_fields(files, count, &schema->type);
        break;
    case SCHEMA_NUMBER:
        abort(); /* it has no files */
    }
    return true;
}

struct schema *schema_new(enum schema_kind kind, const struct schema_file *files, size_t count,
                          const char *message, struct err *err)
{
    struct schema *schema = mem_zero(sizeof(*schema));

    schema->kind = kind;
    if (!compile(schema, files, count, message, err)) {
        schema_free(schema);
        return NULL;
    }
    schema->is_text = takes_text(schema);
    return schema;
}

struct schema *schema_new_number(enum field_kind kind)
{
    struct schema *schema = mem_zero(sizeof(*schema));

    *schema = (struct schema){.kind = SCHEMA_NUMBER, .type = {.kind = kind, .is_required = true}};
    return schema;
}

void schema_free(struct schema *schema)
{
    if (schema == NULL) {
        return;
    }
    for (struct message_type *known = schema->message_types, *next; known != NULL; known = next) {
        next = known->next;
        field_type_deinit(&known->type);
        free(known);
    }
    field_type_deinit(&schema->type);
    avro_free(schema->avro);
    proto_free(schema->proto);
    free(schema);
}

/* ---- reading ---- */

/* Takes the quotes off, in place: escapes are longer than what they stand for. */
static bool unquote(struct translated *made, char *at, struct err *err)
{
    yyjson_doc *doc = yyjson_read(made->text.at, (size_t)made->text.size, YYJSON_READ_NOFLAG);
    yyjson_val *root = yyjson_doc_get_root(doc);

    if (yyjson_is_str(root)) {
        memcpy(at, yyjson_get_str(root), yyjson_get_len(root));
        made->text = (struct bytes){.at = at, .size = (int64_t)yyjson_get_len(root)};
        made->is_unquoted = true;
    }
    yyjson_doc_free(doc);
    return doc != NULL || err_set(err, ERR_CONTENT, 0, "isn't JSON");
}

/* A file may have thousands of messages, and records name few of them. So a type is made when the
 * first record needs it. */
static const struct field_type *schema_message_type(struct schema *schema,
                                                    const struct proto_message *message)
{
    struct message_type *known = schema->message_types;

    while (known != NULL && known->message != message) {
        known = known->next;
    }
    if (known == NULL) {
        known = mem_zero(sizeof(*known));
        *known = (struct message_type){.message = message, .next = schema->message_types};
        proto_fields(message, &known->type);
        schema->message_types = known;
    }
    return &known->type;
}

static bool decode_proto(struct schema *schema, struct bytes data, const struct bytes *index,
                         struct json_writer *room, const struct field_type **type_out,
                         struct err *err)
{
    const struct proto_message *message = schema->message;
    const uint8_t *at = (const uint8_t *)data.at;
    size_t size = (size_t)data.size;

    if (message == NULL && index == NULL) {
        message = proto_indexed(schema->proto, &at, &size);
    } else if (message == NULL) {
        const uint8_t *index_at = (const uint8_t *)index->at;
        size_t index_size = (size_t)index->size;

        message = proto_indexed(schema->proto, &index_at, &index_size);
    }
    if (message == NULL) {
        return err_set(err, ERR_CONTENT, 0, "its message isn't one of the schema's");
    }
    *type_out = schema_message_type(schema, message);
    return proto_decode(message, at, size, room, err);
}

bool schema_decode(struct schema *schema, struct bytes data, const struct bytes *index,
                   struct json_writer *room, struct translated *made_out, struct err *err)
{
    bool ok = false;

    json_writer_reset(room);
    *made_out = (struct translated){.text = data, .type = &schema->type};
    switch (schema->kind) {
    case SCHEMA_JSON:
        if (data.size == 0 || data.at[0] != '"') {
            return data.size > 0 || err_set(err, ERR_CONTENT, 0, "has no data");
        }
        return unquote(made_out, json_room(room, (size_t)data.size), err);
    case SCHEMA_AVRO:
        ok = avro_decode(schema->avro, data.at, (size_t)data.size, room, err);
        break;
    case SCHEMA_PROTOBUF:
        ok = decode_proto(schema, data, index, room, &made_out->type, err);
        break;
    case SCHEMA_NUMBER:
        ok = number_decode(schema->type.kind, data.at, (size_t)data.size, room, err);
        break;
    }
    if (!ok) {
        return false;
    }
    made_out->text = (struct bytes){.at = room->at, .size = (int64_t)room->size};
    return room->at[0] != '"' || unquote(made_out, room->at, err);
}

struct translated schema_describe(struct schema *schema, struct bytes text)
{
    struct translated made = {.text = text, .type = &schema->type};

    if (schema->kind == SCHEMA_PROTOBUF) {
        assert(schema->message != NULL);
        made.type = schema_message_type(schema, schema->message);
    }
    if (made.type->kind == FIELD_TEXT || made.type->kind == FIELD_BYTES) {
        made.is_unquoted = true;
    } else if (made.type->count == 0) {
        /* A time, for example, can be a text or a number. */
        yyjson_doc *doc = yyjson_read(text.at, (size_t)text.size, YYJSON_READ_NUMBER_AS_RAW);

        made.is_unquoted = doc == NULL;
        yyjson_doc_free(doc);
    }
    return made;
}

/* ---- writing ---- */

static bool encode_json(const struct bytes *text, struct json_writer *data, struct err *err)
{
    yyjson_doc *doc = yyjson_read(text->at, (size_t)text->size, YYJSON_READ_NUMBER_AS_RAW);

    if (doc == NULL && (text->size == 0 || strchr("{[", text->at[0]) != NULL)) {
        return err_set(err, ERR_CONTENT, 0, "isn't JSON");
    }
    if (doc != NULL) {
        json_put(data, text->at, (size_t)text->size);
    } else {
        json_put_string(data, text->at, (size_t)text->size);
    }
    yyjson_doc_free(doc);
    return true;
}

static bool encode_avro(const struct schema *schema, const struct bytes *text,
                        struct json_writer *data, struct err *err)
{
    struct json_writer quoted = {0};
    bool ok;

    if (!schema->is_text) {
        return avro_encode(schema->avro, text->at, (size_t)text->size, data, err);
    }
    json_put_string(&quoted, text->at, (size_t)text->size);
    ok = avro_encode(schema->avro, quoted.at, quoted.size, data, err);
    json_writer_deinit(&quoted);
    return ok;
}

bool schema_encode(const struct schema *schema, const struct bytes *text, struct json_writer *data,
                   struct err *err)
{
    const struct proto_message *message = schema->message;

    assert(schema->kind != SCHEMA_NUMBER);
    if (schema->kind == SCHEMA_JSON) {
        return encode_json(text, data, err);
    }
    if (schema->kind == SCHEMA_AVRO) {
        return encode_avro(schema, text, data, err);
    }
    message = message == NULL ? proto_named(schema->proto, NULL) : message;
    if (message == NULL) {
        return err_set(err, ERR_CONTENT, 0, "the schema has no message");
    }
    proto_put_index(message, data);
    return proto_encode(message, text->at, (size_t)text->size, data, err);
}
