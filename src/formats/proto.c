/* Schemas and their messages: which reader a file needs, and how a record says what it is. */
#include "formats/proto.h"

#include "base/mem.h"
#include "base/text.h"
#include "formats/proto_wire.h"

static bool has_control(const uint8_t *bytes, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        if (bytes[i] < '\t' || (bytes[i] > '\r' && bytes[i] < ' ')) {
            return true;
        }
    }
    return false;
}

static bool is_compiled(const struct schema_file *file)
{
    const uint8_t *bytes = file->at;

    /* Each compiled schema has small numbers in it. But a text may have such a byte, too. */
    if (!has_control(bytes, file->size)) {
        return false;
    }
    if (proto_is_descriptor(bytes, file->size)) {
        return true;
    }
    /* It may be damaged. The tag that it begins with is a line end. */
    return bytes[0] == '\n' && !proto_begins_as_text(file->at, file->size);
}

static bool take_file(struct proto *proto, const struct schema_file *file, struct err *err)
{
    size_t mark = text_mark(file->at, file->size);

    if (is_compiled(file)) {
        return proto_take_descriptors(proto, file->name, file->at, file->size, err);
    }
    return proto_take_text(proto, file->name, (const char *)file->at + mark, file->size - mark,
                           err);
}

void proto_imports(const struct schema_file *file, void (*found)(void *arg, const char *name),
                   void *arg)
{
    size_t mark = text_mark(file->at, file->size);

    if (!is_compiled(file)) {
        proto_text_imports((const char *)file->at + mark, file->size - mark, found, arg);
    }
}

struct proto *proto_new(const struct schema_file *files, size_t count, struct err *err)
{
    struct proto *proto = mem_zero(sizeof(*proto));
    bool ok = true;

    for (size_t i = 0; ok && i < count; i++) {
        ok = take_file(proto, &files[i], err);
    }
    if (!ok || !proto_link(proto, err)) {
        proto_free(proto);
        return NULL;
    }
    return proto;
}

const char *proto_name(const struct proto_message *message)
{
    return message->name;
}

const struct proto_message *proto_named(const struct proto *proto, const char *name)
{
    uint32_t found;

    if (name == NULL) {
        return proto->file->nested_count > 0 ? proto->file->nested[0] : NULL;
    }
    found = proto_find_type(proto, proto->file->name, name);
    return found < proto->message_count ? proto->messages[found] : NULL;
}

const struct proto_message *proto_user_of(const struct proto *proto,
                                          const struct proto_message *part)
{
    for (size_t i = 0; i < proto->file->nested_count; i++) {
        const struct proto_message *message = proto->file->nested[i];

        for (size_t f = 0; message != part && f < message->count; f++) {
            if (message->fields[f].message == part) {
                return message;
            }
        }
    }
    return NULL;
}

/* ---- Confluent's indexes ----
 *
 * How many numbers follow, and the numbers: [1, 0] is the first message inside the file's second
 * one. A lone zero stands for [0]. They are zigzag numbers, so those that aren't negative are
 * doubled. Confluent's libraries for C++ and older ones for Python didn't double them: an odd count
 * tells. */

/* True: a serializer that counts the entries of maps means another message by the index. */
static bool index_has_two_readings(const struct proto_message *parent, size_t index)
{
    for (size_t i = 0; parent->maps > 0 && i < index; i++) {
        if (i + parent->nested[i]->maps_before == index) {
            return true;
        }
    }
    return false;
}

const struct proto_message *proto_indexed(const struct proto *proto, const uint8_t **at,
                                          size_t *size)
{
    const struct proto_message *message = proto->file;
    struct proto_bytes in = {.at = *at, .end = *at + *size};
    uint64_t count;
    unsigned doubled;

    if (!proto_take_varint(&in, &count)) {
        return NULL;
    }
    doubled = count % 2 == 0 ? 1 : 0;
    count >>= doubled;
    for (uint64_t i = 0; i < (count == 0 ? 1 : count); i++) {
        uint64_t index = 0;

        if ((count > 0 && !proto_take_varint(&in, &index)) ||
            index >> doubled >= message->nested_count ||
            index_has_two_readings(message, index >> doubled)) {
            return NULL;
        }
        message = message->nested[index >> doubled];
    }
    *at = in.at;
    *size = (size_t)(in.end - in.at);
    return message;
}

bool proto_index_is_unsure(const struct proto *proto)
{
    return proto->file->is_index_unsure;
}

void proto_put_index(const struct proto_message *message, struct buffer *datum)
{
    size_t indexes[PROTO_DEPTH_MAX + 1];
    size_t count = 0;

    for (; message->parent != NULL; message = message->parent) {
        indexes[count++] = message->index;
    }
    if (count == 1 && indexes[0] == 0) {
        buffer_put(datum, "", 1);
        return;
    }
    proto_put_varint(datum, count * 2);
    while (count > 0) {
        proto_put_varint(datum, indexes[--count] * 2);
    }
}
