/* References are followed as Confluent's Java client follows them: depth first, and the first one
 * of a name counts. A subject that names no context is in that of the schema that refers to it.
 *
 * In the ledger, for the key schemas/ids/7?subject=orders-value:
 *
 *     KEY                   the schema itself
 *     KEY reference NAME    each reference. Schemas share none, so that none changes another's.
 *     KEY descriptor        of Protobuf, where the text isn't enough */
#include "job/serde/registry_schema.h"

#include "base/mem.h"
#include "config/config_address.h"
#include "formats/json_writer.h"
#include "formats/proto.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum {
    FILES_MAX = REGISTRY_SCHEMA_REFERENCES_MAX + 1,
    VERSION_LATEST = -1,
    COMPARED_VALUES_MAX =
        20000, /* yyjson_equals recurses: a larger schema must have the same text */
};

struct registry_schema_file {
    const char *name; /* in the answer that refers to it; "" = the schema itself */
    yyjson_doc *doc;
};

struct registry_schema {
    struct registry *registry;
    enum schema_kind kind;
    struct registry_schema_file files[FILES_MAX]; /* as they were met: the schema itself is first */
    size_t count;
    size_t order[FILES_MAX]; /* indexes of `files`, each after those that it refers to */
    size_t ordered;
    size_t bytes;
    bool has_latest;        /* a reference means whichever version is the latest */
    yyjson_doc *descriptor; /* stands for the first file; NULL = none */
};

void registry_schema_free(struct registry_schema *schema)
{
    if (schema == NULL) {
        return;
    }
    for (size_t i = 0; i < schema->count; i++) {
        yyjson_doc_free(schema->files[i].doc);
    }
    yyjson_doc_free(schema->descriptor);
    free(schema);
}

yyjson_val *registry_schema_answer(const struct registry_schema *schema)
{
    return yyjson_doc_get_root(schema->files[0].doc);
}

/* ---- the text in an answer ---- */

static struct bytes answer_text(yyjson_doc *answer)
{
    yyjson_val *text = yyjson_obj_get(yyjson_doc_get_root(answer), "schema");

    return (struct bytes){.at = yyjson_get_str(text), .size = (int64_t)yyjson_get_len(text)};
}

/* Serializers register a Protobuf descriptor in base64, and some registries answer with it. No
 * .proto text is base64, as each has blanks or semicolons. False: it is a text. */
static bool answer_read_descriptor(yyjson_doc *answer, struct buffer *descriptor)
{
    struct bytes text = answer_text(answer);

    return text.size > 0 && json_read_base64(descriptor, text.at, (size_t)text.size, true);
}

static bool answer_read_kind(yyjson_doc *answer, enum schema_kind *kind_out, struct err *err)
{
    yyjson_val *type = yyjson_obj_get(yyjson_doc_get_root(answer), "schemaType");

    if (type == NULL || yyjson_is_null(type) || yyjson_equals_str(type, "AVRO")) {
        *kind_out = SCHEMA_AVRO;
    } else if (yyjson_equals_str(type, "PROTOBUF")) {
        *kind_out = SCHEMA_PROTOBUF;
    } else if (yyjson_equals_str(type, "JSON")) {
        *kind_out = SCHEMA_JSON;
    } else {
        return err_set(err, ERR_CONTENT, 0, "is of the type %s, which Oncesink can't read",
                       yyjson_is_str(type) ? yyjson_get_str(type) : "?");
    }
    return true;
}

/* The answer that is compiled for a file. */
static yyjson_doc *file_answer(const struct registry_schema *schema, size_t index)
{
    if (index == 0 && schema->descriptor != NULL) {
        return schema->descriptor;
    }
    return schema->files[index].doc;
}

/* The files as a compiler takes them. They borrow from the answers. */
struct sources {
    struct schema_file *files;
    struct buffer *descriptors; /* for each file; empty if it is a text */
    size_t count;
};

static struct sources sources_make(const struct registry_schema *schema)
{
    struct sources sources = {.files = mem_array(schema->count, sizeof(*sources.files)),
                              .descriptors = mem_array(schema->count, sizeof(*sources.descriptors)),
                              .count = schema->count};

    for (size_t i = 0; i < sources.count; i++) {
        size_t index = schema->order[i];
        yyjson_doc *answer = file_answer(schema, index);
        struct buffer *descriptor = &sources.descriptors[i];
        struct bytes bytes = answer_text(answer);

        if (schema->kind == SCHEMA_PROTOBUF && answer_read_descriptor(answer, descriptor)) {
            bytes = (struct bytes){.at = descriptor->at, .size = (int64_t)descriptor->size};
        }
        sources.files[i] = (struct schema_file){
            .name = schema->files[index].name, .at = bytes.at, .size = (size_t)bytes.size};
    }
    return sources;
}

static void sources_deinit(struct sources *sources)
{
    for (size_t i = 0; i < sources->count; i++) {
        buffer_deinit(&sources->descriptors[i]);
    }
    free(sources->descriptors);
    free(sources->files);
}

/* ---- references ---- */

/* Where the answers come from. */
struct gathering {
    struct registry_schema *schema;
    const struct patience *patience; /* NULL = from the ledger, */
    const char *key;                 /* with this key */
};

struct reference {
    const char *name, *subject;
    int64_t version;
};

/* The context in front of a subject, as ":.eu:" in ":.eu:orders-value". Its size is 0 if there is
 * none. Accepts NULL. */
static struct bytes subject_context(const char *subject)
{
    const char *end = NULL;

    if (subject != NULL && strncmp(subject, ":.", 2) == 0) {
        end = strchr(subject + 2, ':');
    }
    if (end == NULL) {
        return (struct bytes){.at = ""};
    }
    return (struct bytes){.at = subject, .size = end + 1 - subject};
}

/* Old records still need a version that was deleted since. */
static char *reference_path(const struct reference *reference, struct bytes context)
{
    char *subject = mem_print("%.*s%s", (int)context.size, context.at, reference->subject);
    char *escaped = config_address_encode(subject);
    char *path =
        mem_print("subjects/%s/versions/%" PRId64 "?deleted=true", escaped, reference->version);

    free(escaped);
    free(subject);
    return path;
}

static char *reference_key(const char *key, const char *name)
{
    return mem_print("%s reference %s", key, name);
}

/* `context` goes in front of the reference's subject. */
static bool reference_get(const struct gathering *gathering, const struct reference *reference,
                          struct bytes context, yyjson_doc **answer_out, struct err *err)
{
    struct registry *registry = gathering->schema->registry;
    const struct patience *patience = gathering->patience;
    char *path = patience != NULL ? reference_path(reference, context)
                                  : reference_key(gathering->key, reference->name);
    const bool ok = patience != NULL
                        ? registry_ask(registry, path, REGISTRY_USUAL, patience, answer_out, err)
                        : registry_recall(registry, path, answer_out, err);

    free(path);
    return ok && (*answer_out != NULL || err_set(err, ERR_CONTENT, 0, "a reference wasn't kept"));
}

static bool gather_file(const struct gathering *gathering, struct registry_schema_file file,
                        struct bytes context, unsigned depth, struct err *err);

/* `context` and `depth` are those of the schema that has the reference. */
static bool gather_reference(const struct gathering *gathering, yyjson_val *item,
                             struct bytes context, unsigned depth, struct err *err)
{
    struct registry_schema *schema = gathering->schema;
    yyjson_val *version = yyjson_obj_get(item, "version");
    struct reference reference = {.name = yyjson_get_str(yyjson_obj_get(item, "name")),
                                  .subject = yyjson_get_str(yyjson_obj_get(item, "subject")),
                                  .version = yyjson_get_sint(version)};
    struct registry_schema_file file = {.name = reference.name};
    struct bytes own = subject_context(reference.subject);

    if (reference.name == NULL || reference.subject == NULL || !yyjson_is_int(version)) {
        return err_set(err, ERR_CONTENT, 0, "has a reference without name, subject or version");
    }
    for (size_t i = 1; i < schema->count; i++) {
        if (strcmp(schema->files[i].name, reference.name) == 0) {
            return true;
        }
    }
    if (schema->count == FILES_MAX) {
        return err_set(err, ERR_CONTENT, 0, "refers to more than %d other schemas",
                       REGISTRY_SCHEMA_REFERENCES_MAX);
    }
    if (depth == REGISTRY_SCHEMA_DEPTH_MAX) {
        return err_set(err, ERR_CONTENT, 0, "has references that are more than %d deep",
                       REGISTRY_SCHEMA_DEPTH_MAX);
    }
    schema->has_latest |= reference.version == VERSION_LATEST;
    if (own.size > 0) {
        context = (struct bytes){.at = ""};
    }
    return reference_get(gathering, &reference, context, &file.doc, err) &&
           gather_file(gathering, file, own.size > 0 ? own : context, depth + 1, err);
}

/* Takes the file's answer, also when it fails. */
static bool gather_file(const struct gathering *gathering, struct registry_schema_file file,
                        struct bytes context, unsigned depth, struct err *err)
{
    struct registry_schema *schema = gathering->schema;
    yyjson_val *references = yyjson_obj_get(yyjson_doc_get_root(file.doc), "references");
    yyjson_arr_iter items = yyjson_arr_iter_with(references);
    size_t index = schema->count++;

    schema->files[index] = file;
    schema->bytes += yyjson_doc_get_read_size(file.doc);
    if (schema->bytes > (size_t)REGISTRY_SCHEMA_MIB_MAX << 20) {
        return err_set(err, ERR_CONTENT, 0, "is larger than %d MiB with its references",
                       REGISTRY_SCHEMA_MIB_MAX);
    }
    if (references != NULL && !yyjson_is_null(references) && !yyjson_is_arr(references)) {
        return err_set(err, ERR_CONTENT, 0, "has references that are no list");
    }
    for (yyjson_val *item; (item = yyjson_arr_iter_next(&items)) != NULL;) {
        if (!gather_reference(gathering, item, context, depth, err)) {
            return false;
        }
    }
    schema->order[schema->ordered++] = index;
    return true;
}

/* Takes the answer for the schema itself, also when it fails. */
static struct registry_schema *gather_all(struct registry *registry, struct gathering gathering,
                                          yyjson_doc *answer, struct err *err)
{
    const char *subject = yyjson_get_str(yyjson_obj_get(yyjson_doc_get_root(answer), "subject"));
    struct registry_schema_file file = {.name = "", .doc = answer};

    gathering.schema = mem_zero(sizeof(*gathering.schema));
    gathering.schema->registry = registry;
    if (!gather_file(&gathering, file, subject_context(subject), 0, err) ||
        !answer_read_kind(answer, &gathering.schema->kind, err)) {
        registry_schema_free(gathering.schema);
        err->cause = 0;
        return NULL;
    }
    return gathering.schema;
}

/* ---- from the registry ---- */

struct registry_schema *registry_schema_ask(struct registry *registry, const char *path,
                                            enum registry_question question,
                                            const struct patience *patience, struct err *err)
{
    yyjson_doc *answer;

    assert(patience != NULL);
    if (!registry_ask(registry, path, question, patience, &answer, err)) {
        return NULL;
    }
    return gather_all(registry, (struct gathering){.patience = patience}, answer, err);
}

static bool registry_schema_needs_descriptor(const struct registry_schema *schema)
{
    struct sources sources = sources_make(schema);
    struct err told_by_compile;
    struct proto *proto = proto_new(sources.files, sources.count, &told_by_compile);
    bool needs = proto != NULL && proto_index_is_unsure(proto);

    proto_free(proto);
    sources_deinit(&sources);
    return needs;
}

bool registry_schema_ask_descriptor(struct registry_schema *schema, const char *path,
                                    const struct patience *patience, struct err *err)
{
    struct buffer bytes = {0};
    yyjson_doc *answer = NULL;
    char *question;
    bool ok;

    if (schema->kind != SCHEMA_PROTOBUF || !registry_schema_needs_descriptor(schema)) {
        return true;
    }
    question = mem_print("%s%cformat=serialized", path, strchr(path, '?') == NULL ? '?' : '&');
    ok = registry_ask(schema->registry, question, REGISTRY_OPTIONAL, patience, &answer, err) ||
         err->kind == ERR_CONTENT;
    if (answer != NULL && answer_read_descriptor(answer, &bytes)) {
        schema->descriptor = answer;
    } else {
        yyjson_doc_free(answer);
    }
    buffer_deinit(&bytes);
    free(question);
    return ok;
}

/* ---- in the ledger ---- */

bool registry_schema_keep(const struct registry_schema *schema, const char *key, struct err *err)
{
    struct registry_answer *answers = mem_array(schema->count + 1, sizeof(*answers));
    size_t count = 0;
    bool ok;

    for (; count < schema->count; count++) {
        const struct registry_schema_file *file = &schema->files[count];

        answers[count].key = count == 0 ? mem_text(key) : reference_key(key, file->name);
        answers[count].doc = file->doc;
    }
    if (schema->descriptor != NULL) {
        answers[count++] = (struct registry_answer){.key = mem_print("%s descriptor", key),
                                                    .doc = schema->descriptor};
    }
    ok = registry_keep(schema->registry, answers, count, err);
    for (size_t i = 0; i < count; i++) {
        free(answers[i].key);
    }
    free(answers);
    return ok;
}

bool registry_schema_recall(struct registry *registry, const char *key,
                            struct registry_schema **schema_out, struct err *err)
{
    struct registry_schema *schema;
    yyjson_doc *answer;
    char *descriptor_key;
    bool ok;

    *schema_out = NULL;
    if (!registry_recall(registry, key, &answer, err)) {
        return false;
    }
    if (answer == NULL) {
        return true;
    }
    schema = gather_all(registry, (struct gathering){.key = key}, answer, err);
    if (schema == NULL) {
        return err->kind == ERR_CONTENT;
    }
    descriptor_key = mem_print("%s descriptor", key);
    ok = registry_recall(registry, descriptor_key, &schema->descriptor, err);
    free(descriptor_key);
    if (!ok) {
        registry_schema_free(schema);
        return false;
    }
    *schema_out = schema;
    return true;
}

/* ---- using it ---- */

struct schema *registry_schema_compile(const struct registry_schema *schema, struct err *err)
{
    struct sources sources = sources_make(schema);
    struct schema *compiled = schema_new(schema->kind, sources.files, sources.count, NULL, err);

    if (compiled == NULL) {
        err->kind = ERR_CONTENT;
    }
    sources_deinit(&sources);
    return compiled;
}

void registry_schema_put_content(const struct registry_schema *schema, struct buffer *content)
{
    json_put_int(content, schema->kind);
    for (size_t i = 0; i < schema->count; i++) {
        const char *name = schema->files[schema->order[i]].name;
        struct bytes text = answer_text(file_answer(schema, schema->order[i]));

        json_put_string(content, name, strlen(name));
        json_put_string(content, text.at, (size_t)text.size);
    }
}

/* The next letter that isn't white space. Moves *at after it. */
static char text_take_letter(const char **at)
{
    *at += strspn(*at, " \t\r\n");
    return *(*at)++;
}

/* A new version of a registry may print a schema in another way. */
static bool answer_is_same(enum schema_kind kind, yyjson_doc *a, yyjson_doc *b)
{
    struct bytes texts[] = {answer_text(a), answer_text(b)};
    yyjson_doc *docs[2];
    bool is_same;

    assert(texts[0].at != NULL); /* only answers with a schema are kept */
    assert(texts[1].at != NULL);
    if (strcmp(texts[0].at, texts[1].at) == 0) {
        return true;
    }
    if (kind == SCHEMA_PROTOBUF) {
        char letter;

        do {
            letter = text_take_letter(&texts[0].at);
            is_same = letter == text_take_letter(&texts[1].at);
        } while (is_same && letter != '\0');
        return is_same;
    }
    docs[0] = yyjson_read(texts[0].at, (size_t)texts[0].size, YYJSON_READ_NOFLAG);
    docs[1] = yyjson_read(texts[1].at, (size_t)texts[1].size, YYJSON_READ_NOFLAG);
    is_same = yyjson_doc_get_val_count(docs[0]) <= COMPARED_VALUES_MAX &&
              yyjson_equals(yyjson_doc_get_root(docs[0]), yyjson_doc_get_root(docs[1]));
    yyjson_doc_free(docs[0]);
    yyjson_doc_free(docs[1]);
    return is_same;
}

bool registry_schema_is_same(const struct registry_schema *a, const struct registry_schema *b)
{
    bool is_same = a->kind == b->kind && answer_is_same(a->kind, a->files[0].doc, b->files[0].doc);

    if (a->has_latest && b->has_latest) {
        return is_same; /* its references may change */
    }
    is_same &= a->count == b->count;
    for (size_t i = 1; is_same && i < a->count; i++) {
        is_same = strcmp(a->files[i].name, b->files[i].name) == 0 &&
                  answer_is_same(a->kind, a->files[i].doc, b->files[i].doc);
    }
    return is_same;
}
