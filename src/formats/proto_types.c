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
    if ((count & (count - 1)) != 0) {
        return array;
    }
    return mem_grow(array, count > 0 ? count * 2 : 1, size);
}

char *proto_keep(struct proto *proto, const void *text, size_t size)
{
    return arena_copy(&proto->texts, text, size);
}

static void count_part(struct proto *proto, const char *name)
{
    proto->part_count++;
    if (strlen(name) > PROTO_NAME_BYTES_MAX) {
        proto->long_name = name;
    }
}

bool proto_check_size(const struct proto *proto, struct err *err)
{
    enum { SHOWN_MAX = 40 };

    if (proto->long_name != NULL) {
        return err_set(err, ERR_SETTINGS, 0, "the name %.*s… is longer than the limit of %d bytes",
                       err_fit(proto->long_name, SHOWN_MAX), proto->long_name,
                       PROTO_NAME_BYTES_MAX);
    }
    return proto->part_count <= PROTO_PARTS_MAX ||
           err_set(err, ERR_SETTINGS, 0,
                   "the schema has more than the limit of %d files, messages, fields, enums and "
                   "values of enums",
                   PROTO_PARTS_MAX);
}

/* The name with that of what it stands in. */
static const char *full_name(struct proto *proto, const struct proto_message *parent,
                             const char *name)
{
    char *joined = mem_print("%s%s%s", parent == NULL ? "" : parent->name,
                             parent == NULL || *parent->name == '\0' ? "" : ".", name);
    const char *kept = proto_keep(proto, joined, strlen(joined));

    free(joined);
    count_part(proto, kept);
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
        message->maps_before = parent->maps;
        if (parent->maps > 0) {
            while (parent->parent != NULL) {
                parent = parent->parent;
            }
            parent->is_index_unsure = true;
        }
    }
    return message;
}

/* The file with this name. A new one has no top yet. */
static struct proto_file *note_file(struct proto *proto, const char *name)
{
    const uint32_t count = (uint32_t)proto->file_count;
    uint32_t found =
        count == 0 ? PROTO_NONE : proto_names_find(&proto->file_names, name, strlen(name));

    if (found != PROTO_NONE) {
        return &proto->files[found];
    }
    /* The table can't grow, so it is made anew whenever the array grows. */
    if ((count & (count - 1)) == 0) {
        free(proto->file_names.slots);
        proto_names_init(&proto->file_names, 2 * (size_t)count);
        for (uint32_t i = 0; i < count; i++) {
            (void)proto_names_add(&proto->file_names, proto->files[i].name, i);
        }
    }
    proto->files = one_more(proto->files, count, sizeof(*proto->files));
    proto->files[count] = (struct proto_file){.name = proto_keep(proto, name, strlen(name))};
    (void)proto_names_add(&proto->file_names, proto->files[count].name, count);
    proto->file_count++;
    proto->part_count++;
    return &proto->files[count];
}

struct proto_message *proto_add_file(struct proto *proto, const char *name)
{
    struct proto_file *file = note_file(proto, name);

    if (file->top != NULL) {
        proto->file = file->top;
        return NULL;
    }
    file->top = proto_add_message(proto, NULL, "", false);
    return file->top;
}

bool proto_import(struct proto *proto, const char *name, struct err *err)
{
    const char *own = proto_own_file(name);

    if (note_file(proto, name)->top == NULL && own != NULL) {
        return proto_take_text(proto, name, own, strlen(own), err);
    }
    return proto_check_size(proto, err);
}

void proto_add_field(struct proto *proto, struct proto_message *message,
                     const struct proto_field *field)
{
    message->fields = one_more(message->fields, message->count, sizeof(*message->fields));
    message->fields[message->count++] = *field;
    count_part(proto, field->name);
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

void proto_add_value(struct proto *proto, struct proto_enum *enumeration, const char *name,
                     int32_t number)
{
    count_part(proto, name);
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

bool proto_feature(struct proto_features *features, uint64_t feature, uint64_t value)
{
    if (feature == PROTO_PRESENCE) { /* explicit, implicit, required */
        features->presence = value != 2;
        features->required = value == 3;
        return value >= 1 && value <= 3;
    }
    if (feature == PROTO_ENCODING) { /* packed, expanded */
        features->packed = value != 2;
    } else if (feature == PROTO_FRAMING) { /* with its size, or between two tags */
        features->delimited = value == 2;
    } else {
        return true;
    }
    return value == 1 || value == 2;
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
    free(proto->file_names.slots);
    free(proto->types.slots);
    arena_free(&proto->texts);
    free(proto);
}
