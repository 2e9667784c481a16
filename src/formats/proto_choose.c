/* JSON doesn't tell which message it is, and a file has many. Most have one that counts, the first,
 * and most JSON has no "@type": then nothing is parsed here. */
#include "formats/proto_forms.h"

#include <yyjson.h>

struct choice {
    const char *json;
    size_t size;
    const struct proto_message *first;
    proto_was_read *was_read;
    const void *arg;
};

static yyjson_doc *choice_parse(const struct choice *choice)
{
    return yyjson_read(choice->json, choice->size, YYJSON_READ_NUMBER_AS_RAW);
}

/* NULL: it names no message of the last file. */
static const struct proto_message *choice_named(const struct proto *proto,
                                                const struct choice *choice)
{
    static const char NAME[] = "\"@type\"";
    const struct proto_message *message = NULL;
    const struct proto_message *top;
    yyjson_doc *doc;
    yyjson_val *url;

    if (choice->size == 0 || memmem(choice->json, choice->size, NAME, strlen(NAME)) == NULL) {
        return NULL;
    }
    doc = choice_parse(choice);
    url = yyjson_obj_get(yyjson_doc_get_root(doc), "@type");
    if (yyjson_is_str(url)) {
        message = proto_any_type(proto, yyjson_get_str(url), yyjson_get_len(url));
    }
    yyjson_doc_free(doc);
    for (top = message; top != NULL && top->parent != NULL;) {
        top = top->parent;
    }
    return top == proto->file ? message : NULL;
}

/* The JSON fits, and has as many members as proto_decode always writes. With fewer, it is something
 * new that was made of some of the message's fields. */
static bool choice_may_be(const struct choice *choice, const struct proto_message *message)
{
    yyjson_doc *doc = choice_parse(choice);
    const size_t members = yyjson_obj_size(yyjson_doc_get_root(doc));
    size_t always = 0;
    struct buffer datum = {0};
    struct err unfit;
    bool may_be;

    yyjson_doc_free(doc);
    for (size_t i = 0; i < message->count; i++) {
        always += message->fields[i].absent.size > 0 || message->fields[i].required;
    }
    may_be = members >= always && proto_encode(message, choice->json, choice->size, &datum, &unfit);
    buffer_deinit(&datum);
    return may_be;
}

/* A message inside `outer`, other than the first, that the JSON may be. */
static const struct proto_message *choice_rival(const struct choice *choice,
                                                const struct proto_message *outer)
{
    const struct proto_message *rival = NULL;

    for (size_t i = 0; rival == NULL && i < outer->nested_count; i++) {
        const struct proto_message *message = outer->nested[i];

        if (message != choice->first && choice->was_read(choice->arg, message->name) &&
            choice_may_be(choice, message)) {
            return message;
        }
        rival = choice_rival(choice, message);
    }
    return rival;
}

const struct proto_message *proto_choose(const struct proto *proto, const char *json, size_t size,
                                         proto_was_read *was_read, const void *arg, struct err *err)
{
    const struct choice choice = {
        .json = json,
        .size = size,
        .first = proto_named(proto, NULL),
        .was_read = was_read,
        .arg = arg,
    };
    const struct proto_message *message = choice_named(proto, &choice);

    if (message != NULL) {
        return message;
    }
    if (choice.first == NULL) {
        (void)err_set(err, ERR_CONTENT, 0, "the schema has no message");
        return NULL;
    }
    message = choice_rival(&choice, proto->file);
    if (message != NULL) {
        (void)err_set(
            err, ERR_CONTENT, 0,
            "the Protobuf message type is ambiguous. The JSON fits %s, which is the type of input "
            "records, but by default the job writes the schema's first message type, %s. Name the "
            "type in your SQL, for example with json_set(value, '$.\"@type\"', '%s')",
            message->name, choice.first->name, message->name);
        return NULL;
    }
    return choice.first;
}
