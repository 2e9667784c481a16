/* A key is often one text. Then the pipeline gets the text itself, without JSON's quotes, and SQL
 * may send such a text. Where such a record can also be null, the pipeline gets NULL for that. */
#include "job/serde/schema.h"

#include "base/hash.h"
#include "base/mem.h"
#include "formats/avro.h"
#include "formats/json_schema.h"
#include "formats/json_writer.h"
#include "formats/number.h"
#include "formats/proto.h"

#include <assert.h>
#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <yyjson.h>

struct message_type {
    const struct proto_message *message;
    struct field_type type;
    struct message_type *next;
};

/* Of an Avro schema that is a union. It is filled when the first record has it. */
struct branch_type {
    struct field_type any, own;
};

struct schema {
    enum schema_kind kind;
    struct avro *avro;
    struct proto *proto;
    struct json_schema *json;
    const char *name;                    /* of `json`; NULL = none */
    const struct proto_message *message; /* which the settings name; NULL = none */
    bool has_text;                       /* a record may be one text */
    bool has_no_length;     /* Avro: a record is bytes, without their number before them */
    struct field_type type; /* of its records, but for Protobuf: */
    struct message_type *message_types;
    struct branch_type *branch_types; /* NULL = `type` tells all */
};

/* ---- compiling ---- */

static bool compile(struct schema *schema, const struct schema_file *files, size_t count,
                    const char *message, struct err *err)
{
    switch (schema->kind) {
    case SCHEMA_AVRO:
        schema->avro = avro_new(files, count, err);
        if (schema->avro == NULL) {
            return false;
        }
        avro_fields(schema->avro, &schema->type);
        if (schema->type.kind == FIELD_ANY) {
            schema->branch_types =
                mem_array(avro_branch_count(schema->avro), sizeof(*schema->branch_types));
        }
        schema->has_text = avro_has_text(schema->avro);
        /* Confluent's serializers leave the length of a bare `bytes` out. A schema without
         * `message` is a registry's. */
        schema->has_no_length = message == NULL && avro_is_bytes(schema->avro);
        /* A registry's schema can't be corrected, and its producer has followed Avro's rule. */
        return message == NULL || avro_decimal_mistake(schema->avro) == NULL ||
               err_set(err, ERR_SETTINGS, 0, "%s", avro_decimal_mistake(schema->avro));
    case SCHEMA_PROTOBUF:
        schema->proto = proto_new(files, count, err);
        if (schema->proto == NULL || message == NULL) {
            return schema->proto != NULL;
        }
        schema->message = proto_named(schema->proto, message[0] == '\0' ? NULL : message);
        return schema->message != NULL || err_set(err, ERR_SETTINGS, 0, "has no message%s%s",
                                                  message[0] == '\0' ? "" : " ", message);
    case SCHEMA_JSON:
        schema->json = json_schema_new(files, count);
        json_schema_fields(schema->json, &schema->type);
        schema->name = json_schema_name(schema->json);
        schema->has_text = schema->type.kind == FIELD_TEXT;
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
    for (size_t i = 0; schema->branch_types != NULL && i < avro_branch_count(schema->avro); i++) {
        field_type_deinit(&schema->branch_types[i].own);
    }
    free(schema->branch_types);
    field_type_deinit(&schema->type);
    avro_free(schema->avro);
    json_schema_free(schema->json);
    proto_free(schema->proto);
    free(schema);
}

const char *schema_outer_message(const struct schema *schema, const char **first_out)
{
    const struct proto_message *outer =
        schema->message == NULL ? NULL : proto_user_of(schema->proto, schema->message);

    if (outer == NULL) {
        return NULL;
    }
    *first_out = proto_name(schema->message);
    return proto_name(outer);
}

/* ---- reading ---- */

/* Takes the quotes off, in place: escapes are longer than what they stand for. */
static bool unquote(struct translated *made, char *at, yyjson_read_flag flags, struct err *err)
{
    yyjson_doc *doc = yyjson_read(made->text.at, (size_t)made->text.size, flags);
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

/* A file's messages are a choice of types, too. It is noted without a value. */
static struct avro_choice message_choice(const char *name)
{
    return (struct avro_choice){.type = hash_bytes(name, strlen(name))};
}

static bool decode_proto(struct schema *schema, struct bytes data, const struct bytes *index,
                         unsigned options, struct avro_choices *choices, struct buffer *room,
                         struct translated *made_out, struct err *err)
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
        return err_set(err, ERR_CONTENT, 0, "its Protobuf message isn't one of the schema's%s",
                       proto_index_is_unsure(schema->proto)
                           ? ", or may be one of two: serializers number them differently after a "
                             "map. Define nested messages before the maps"
                           : "");
    }
    if (choices != NULL) {
        avro_choices_add(choices, message_choice(proto_name(message)));
    }
    if (!proto_decode(message, at, size, options, room, err)) {
        return false;
    }
    made_out->type = schema_message_type(schema, message);
    made_out->schema_name = proto_name(message);
    return true;
}

static bool decode_avro(const struct schema *schema, struct bytes data, unsigned options,
                        struct avro_choices *choices, struct buffer *room, struct err *err)
{
    struct buffer datum = {0};
    bool ok;

    if (!schema->has_no_length) {
        return avro_decode(schema->avro, data.at, (size_t)data.size, options, choices, room, err);
    }
    avro_put_long_number(&datum, data.size);
    buffer_put(&datum, data.at, (size_t)data.size);
    ok = avro_decode(schema->avro, datum.at, datum.size, options, choices, room, err);
    buffer_deinit(&datum);
    return ok;
}

static void schema_name_branch(struct schema *schema, struct bytes data, struct translated *made)
{
    const size_t index = avro_branch_of(schema->avro, data.at, (size_t)data.size);

    if (index == avro_branch_count(schema->avro)) {
        return;
    }
    made->schema_name = avro_branch_name(schema->avro, index);
    if (schema->branch_types != NULL) {
        struct branch_type *branch = &schema->branch_types[index];

        if (branch->any.branch == NULL) {
            avro_branch_fields(schema->avro, index, &branch->own);
            branch->any.branch = &branch->own;
        }
        made->type = &branch->any;
    }
}

bool schema_decode(struct schema *schema, struct bytes data, const struct bytes *index,
                   unsigned options, struct avro_choices *choices, struct buffer *room,
                   struct translated *made_out, struct err *err)
{
    struct bytes *text = &made_out->text;
    bool ok = false;

    buffer_reset(room);
    *made_out = (struct translated){.text = data, .type = &schema->type};
    switch (schema->kind) {
    case SCHEMA_JSON:
        ok = data.size > 0 || err_set(err, ERR_CONTENT, 0, "has no data");
        made_out->schema_name = schema->name;
        break;
    case SCHEMA_AVRO:
        ok = decode_avro(schema, data, options, choices, room, err);
        schema_name_branch(schema, data, made_out);
        break;
    case SCHEMA_PROTOBUF:
        ok = decode_proto(schema, data, index, options, choices, room, made_out, err);
        break;
    case SCHEMA_NUMBER:
        ok = number_decode(schema->type.kind, data.at, (size_t)data.size, room, err);
        break;
    }
    if (!ok) {
        return false;
    }
    if (schema->kind != SCHEMA_JSON) {
        *text = (struct bytes){.at = room->at, .size = (int64_t)room->size};
    }
    if (schema->has_text && text->size == 4 && memcmp(text->at, "null", 4) == 0) {
        *text = (struct bytes){.size = -1};
        return true;
    }
    if (text->at[0] != '"') {
        return true;
    }
    return unquote(made_out, room->size > 0 ? room->at : buffer_room(room, (size_t)data.size),
                   (options & DECODED_KEEPS_BYTES) && schema->kind != SCHEMA_JSON
                       ? YYJSON_READ_ALLOW_INVALID_UNICODE
                       : YYJSON_READ_NOFLAG,
                   err);
}

struct translated schema_describe(struct schema *schema, struct bytes text)
{
    struct translated made = {.text = text, .type = &schema->type};

    if (schema->kind == SCHEMA_PROTOBUF) {
        assert(schema->message != NULL);
        made.type = schema_message_type(schema, schema->message);
        made.schema_name = proto_name(schema->message);
    } else if (schema->kind == SCHEMA_AVRO) {
        schema_name_branch(schema, (struct bytes){.at = ""}, &made); /* unless it is a union */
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

/* Appends the JSON if it fits. */
static bool put_checked(struct schema *schema, const char *json, size_t size, struct buffer *data,
                        struct err *err)
{
    if (!json_schema_check(schema->json, json, size, err)) {
        return false;
    }
    buffer_put(data, json, size);
    return true;
}

static bool put_quoted(struct schema *schema, const struct bytes *text, struct buffer *data,
                       struct err *err)
{
    struct buffer quoted = {0};
    bool ok;

    json_put_string(&quoted, text->at, (size_t)text->size);
    ok = put_checked(schema, quoted.at, quoted.size, data, err);
    buffer_deinit(&quoted);
    return ok;
}

/* 123 is both JSON and a text: the schema decides. */
static bool encode_json(struct schema *schema, const struct bytes *text, struct buffer *data,
                        struct err *err)
{
    int64_t first = 0;
    yyjson_doc *doc;
    bool is_json;
    bool is_quoted;
    struct err as_text_too;

    while (first < text->size && isspace((unsigned char)text->at[first])) {
        first++;
    }
    /* What begins as an object or a list is meant as one, even if it is broken. */
    if (!schema->has_text &&
        (first == text->size || text->at[first] == '{' || text->at[first] == '[')) {
        return put_checked(schema, text->at, (size_t)text->size, data, err);
    }
    doc = yyjson_read(text->at, (size_t)text->size, YYJSON_READ_NUMBER_AS_RAW);
    is_json = doc != NULL;
    is_quoted = yyjson_is_str(yyjson_doc_get_root(doc));
    yyjson_doc_free(doc);
    if (is_quoted) {
        return put_checked(schema, text->at, (size_t)text->size, data, err);
    }
    if (!is_json || schema->has_text) {
        return put_quoted(schema, text, data, err);
    }
    return put_checked(schema, text->at, (size_t)text->size, data, err) ||
           put_quoted(schema, text, data, &as_text_too);
}

static bool encode_avro(const struct schema *schema, const struct bytes *text,
                        const struct avro_choices *choices, struct buffer *data, struct err *err)
{
    size_t start = data->size;
    size_t length = 1; /* so many bytes the number of the bytes has */

    if (!avro_encode_bare(schema->avro, text->at, (size_t)text->size, choices, data, err)) {
        return false;
    }
    if (schema->has_no_length) {
        while ((data->at[start + length - 1] & 0x80) != 0) {
            length++;
        }
        data->size -= length;
        memmove(data->at + start, data->at + start + length, data->size - start);
    }
    return true;
}

static bool message_was_read(const void *choices, const char *name)
{
    return choices != NULL && avro_choices_have(choices, message_choice(name));
}

bool schema_encode(struct schema *schema, const struct bytes *text,
                   const struct avro_choices *choices, struct buffer *data, struct err *err)
{
    const struct proto_message *message = schema->message;

    assert(schema->kind != SCHEMA_NUMBER);
    if (schema->kind == SCHEMA_JSON) {
        return encode_json(schema, text, data, err);
    }
    if (schema->kind == SCHEMA_AVRO) {
        return encode_avro(schema, text, choices, data, err);
    }
    if (message == NULL) {
        message = proto_choose(schema->proto, text->at, (size_t)text->size, message_was_read,
                               choices, err);
    }
    if (message == NULL) {
        return false;
    }
    proto_put_index(message, data);
    return proto_encode(message, text->at, (size_t)text->size, data, err);
}
