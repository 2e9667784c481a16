/* What the readers of schemas add to. Memory belongs to struct proto from the first moment, so a
 * reader that gives up half-way frees nothing itself. */
#include "formats/proto_types.h"

#include "base/mem.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

/* Room for one more: an array grows when its count is a power of two. */
static void *one_more(void *array, size_t count, size_t size)
{
    return (count & (count - 1)) == 0 ? mem_grow(array, count > 0 ? count * 2 : 1, size) : array;
}

char *proto_keep(struct proto *proto, const void *text, size_t size)
{
    return arena_copy(&proto->texts, text, size);
}

/* The name with that of what it stands in. */
static const char *full_name(struct proto *proto, const struct proto_message *parent,
                             const char *name)
{
    char *joined = mem_print("%s%s%s", parent == NULL ? "" : parent->name,
                             parent == NULL || *parent->name == '\0' ? "" : ".", name);
    const char *kept = proto_keep(proto, joined, strlen(joined));

    free(joined);
    return kept;
}

struct proto_message *proto_add_message(struct proto *proto, struct proto_message *parent,
                                        const char *name, bool listed)
{
    struct proto_message *message = mem_zero(sizeof(*message));

    proto->messages =
        one_more(proto->messages, proto->message_count, sizeof(struct proto_message *));
    proto->messages[proto->message_count++] = message;
    message->name = full_name(proto, parent, name);
    message->proto = proto;
    message->parent = parent;
    message->listed = listed;
    if (listed) {
        assert(parent != NULL);
        parent->nested =
            one_more(parent->nested, parent->nested_count, sizeof(struct proto_message *));
        message->index = parent->nested_count;
        parent->nested[parent->nested_count++] = message;
    }
    return message;
}

static struct proto_file *find_file(const struct proto *proto, const char *name)
{
    for (size_t i = 0; i < proto->file_count; i++) {
        if (strcmp(proto->files[i].name, name) == 0) {
            return &proto->files[i];
        }
    }
    return NULL;
}

struct proto_message *proto_add_file(struct proto *proto, const char *name)
{
    const struct proto_file *there = find_file(proto, name);
    struct proto_message *top;

    if (there != NULL) {
        proto->file = there->top;
        return NULL;
    }
    top = proto_add_message(proto, NULL, "", false);
    proto->files = one_more(proto->files, proto->file_count, sizeof(*proto->files));
    proto->files[proto->file_count++] = (struct proto_file){
        .name = proto_keep(proto, name, strlen(name)),
        .top = top,
    };
    return top;
}

bool proto_import(struct proto *proto, const char *name, struct err *err)
{
    const char *own = proto_own_file(name);

    if (find_file(proto, name) != NULL) {
        return true;
    }
    if (own != NULL) {
        return proto_take_text(proto, name, own, strlen(own), err);
    }
    if (proto->missing == NULL || strstr(proto->missing, name) == NULL) {
        char *all = mem_print("%s%s%s", proto->missing == NULL ? "" : proto->missing,
                              proto->missing == NULL ? "" : ", ", name);

        proto->missing = proto_keep(proto, all, strlen(all));
        free(all);
    }
    return true;
}

struct proto_field *proto_add_field(struct proto_message *message)
{
    struct proto_field *field;

    message->fields = one_more(message->fields, message->count, sizeof(*message->fields));
    field = &message->fields[message->count++];
    *field = (struct proto_field){.oneof = PROTO_NONE};
    return field;
}

void proto_add_param(struct proto_field *field, const char *key, const char *value)
{
    if (key == NULL) {
        return;
    }
    if (strcmp(key, "connect.type") == 0) {
        field->connect_type = value;
    } else if (strcmp(key, "scale") == 0) {
        field->scale = value;
    } else if (strcmp(key, "precision") == 0) {
        field->precision = value;
    }
}

struct proto_enum *proto_add_enum(struct proto *proto, const struct proto_message *parent,
                                  const char *name)
{
    struct proto_enum *enumeration = mem_zero(sizeof(*enumeration));

    proto->enums = one_more(proto->enums, proto->enum_count, sizeof(struct proto_enum *));
    proto->enums[proto->enum_count++] = enumeration;
    enumeration->name = full_name(proto, parent, name);
    return enumeration;
}

void proto_add_value(struct proto_enum *enumeration, const char *name, int32_t number)
{
    enumeration->values =
        one_more(enumeration->values, enumeration->count, sizeof(*enumeration->values));
    enumeration->values[enumeration->count++] =
        (struct proto_enum_value){.name = name, .number = number};
}

bool proto_edition(int64_t edition, struct proto_features *features_out)
{
    if (edition < PROTO_2 || edition > PROTO_2024) {
        return false;
    }
    *features_out = (struct proto_features){
        .presence = edition != PROTO_3,
        .packed = edition != PROTO_2,
    };
    return true;
}

void proto_feature(struct proto_features *features, uint64_t feature, uint64_t value)
{
    if (feature == PROTO_PRESENCE) { /* explicit, implicit, required */
        features->presence = value != 2;
        features->required = value == 3;
    } else if (feature == PROTO_ENCODING) { /* packed, expanded */
        features->packed = value != 2;
    } else if (feature == PROTO_FRAMING) { /* with its size, or between two tags */
        features->delimited = value == 2;
    }
}

void proto_free(struct proto *proto)
{
    if (proto == NULL) {
        return;
    }
    for (size_t i = 0; i < proto->message_count; i++) {
        struct proto_message *message = proto->messages[i];

        free(message->nested);
        free(message->fields);
        free(message->by_number.slots);
        free(message->by_name.slots);
        free(message->order);
        free(message);
    }
    for (size_t i = 0; i < proto->enum_count; i++) {
        struct proto_enum *enumeration = proto->enums[i];

        free(enumeration->values);
        free(enumeration->by_number.slots);
        free(enumeration->by_name.slots);
        free(enumeration);
    }
    free(proto->messages);
    free(proto->enums);
    free(proto->files);
    free(proto->types.slots);
    arena_free(&proto->texts);
    free(proto);
}
