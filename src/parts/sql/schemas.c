#include "parts/sql/schemas.h"

#include "base/mem.h"
#include "base/wait.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <yyjson.h>

enum {
    FILES_MAX = 1001, /* that one schema refers to */
    DEPTH_MAX = 50,
    MISSING_MS = 60000, /* so long it isn't asked again for a schema that it doesn't have */
};

struct named_schema {
    struct framing framing;
    struct schema *schema; /* NULL = it can't be used: */
    char *fault;
    int64_t asked_ms; /* CLOCK_MONOTONIC */
};

void schemas_deinit(struct schemas *schemas)
{
    for (size_t i = 0; i < schemas->count; i++) {
        schema_free(schemas->items[i].schema);
        free(schemas->items[i].fault);
    }
    free(schemas->items);
    *schemas = (struct schemas){.registry = schemas->registry};
}

/* ---- a schema and those that it refers to ---- */

struct fetching {
    struct registry *registry;
    const struct patience *patience;
    struct schema_file files[FILES_MAX];
    yyjson_doc *docs[FILES_MAX]; /* have the files' bytes */
    size_t count;
    enum schema_kind kind;
    uint32_t id;
};

static char *path_of(const char *subject, const char *version)
{
    char *path = mem_text("subjects/");
    char *whole;

    for (const char *at = subject; *at != '\0'; at++) {
        bool is_plain = isalnum((unsigned char)*at) || strchr("-._~", *at) != NULL;
        char *longer = mem_print(is_plain ? "%s%c" : "%s%%%02X", path, (unsigned char)*at);

        free(path);
        path = longer;
    }
    whole = mem_print("%s/versions/%s", path, version);
    free(path);
    return whole;
}

static bool read_kind(yyjson_val *answer, enum schema_kind *kind_out, struct err *err)
{
    yyjson_val *type = yyjson_obj_get(answer, "schemaType");

    if (type == NULL || yyjson_equals_str(type, "AVRO")) {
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

static bool fetch_file(struct fetching *fetching, const char *path, enum registry_age age,
                       const char *name, unsigned depth, struct err *err);

/* Each goes before the one that refers to it, once. */
static bool fetch_references(struct fetching *fetching, yyjson_val *answer, unsigned depth,
                             struct err *err)
{
    yyjson_arr_iter references = yyjson_arr_iter_with(yyjson_obj_get(answer, "references"));
    bool ok = true;

    for (yyjson_val *item; ok && (item = yyjson_arr_iter_next(&references)) != NULL;) {
        const char *name = yyjson_get_str(yyjson_obj_get(item, "name"));
        const char *subject = yyjson_get_str(yyjson_obj_get(item, "subject"));
        char *version = mem_print("%" PRId64, yyjson_get_sint(yyjson_obj_get(item, "version")));
        char *path = path_of(subject == NULL ? "" : subject, version);
        bool is_there = name == NULL || subject == NULL;

        for (size_t i = 0; !is_there && i < fetching->count; i++) {
            is_there = strcmp(fetching->files[i].name, name) == 0;
        }
        ok = is_there || fetch_file(fetching, path, REGISTRY_KEPT, name, depth + 1, err);
        free(version);
        free(path);
    }
    return ok;
}

/* `name` must live as long as `fetching`. */
static bool fetch_file(struct fetching *fetching, const char *path, enum registry_age age,
                       const char *name, unsigned depth, struct err *err)
{
    char *answer;
    yyjson_doc *doc;
    yyjson_val *root;
    yyjson_val *text;

    if (fetching->count == FILES_MAX || depth > DEPTH_MAX) {
        return err_set(err, ERR_CONTENT, 0, "refers to too many others, or to itself");
    }
    if (!registry_get(fetching->registry, path, age, fetching->patience, &answer, err)) {
        return false;
    }
    doc = yyjson_read(answer, strlen(answer), YYJSON_READ_NOFLAG);
    free(answer);
    root = yyjson_doc_get_root(doc);
    text = yyjson_obj_get(root, "schema");
    if (!yyjson_is_str(text)) {
        yyjson_doc_free(doc);
        return err_set(err, ERR_CONTENT, 0, "the schema registry's answer to %s has no schema",
                       path);
    }
    if (!fetch_references(fetching, root, depth, err) || !read_kind(root, &fetching->kind, err)) {
        yyjson_doc_free(doc);
        return false;
    }
    fetching->id = (uint32_t)yyjson_get_uint(yyjson_obj_get(root, "id"));
    fetching->docs[fetching->count] = doc;
    fetching->files[fetching->count++] = (struct schema_file){
        .name = name, .at = yyjson_get_str(text), .size = yyjson_get_len(text)};
    return true;
}

/* NULL: registry_get's errors, or ERR_CONTENT. */
static struct schema *fetch_schema(const struct schemas *schemas, const char *path,
                                   enum registry_age age, const struct patience *patience,
                                   uint32_t *id_out, struct err *err)
{
    struct fetching *fetching = mem_zero(sizeof(*fetching));
    struct schema *schema = NULL;

    fetching->registry = schemas->registry;
    fetching->patience = patience;
    if (fetch_file(fetching, path, age, "", 0, err)) {
        schema = schema_new(fetching->kind, fetching->files, fetching->count, NULL, err);
        *id_out = fetching->id;
        if (schema == NULL) {
            err->kind = ERR_CONTENT;
        }
    }
    for (size_t i = 0; i < fetching->count; i++) {
        yyjson_doc_free(fetching->docs[i]);
    }
    free(fetching);
    return schema;
}

/* ---- by name ---- */

static struct named_schema *schemas_find(struct schemas *schemas, const struct framing *framing)
{
    if (schemas->count > 0 && framing_is_same(&schemas->items[schemas->last].framing, framing)) {
        return &schemas->items[schemas->last];
    }
    for (size_t i = 0; i < schemas->count; i++) {
        if (framing_is_same(&schemas->items[i].framing, framing)) {
            schemas->last = i;
            return &schemas->items[i];
        }
    }
    return NULL;
}

static bool fetch_named(const struct schemas *schemas, struct named_schema *named,
                        const struct patience *patience, struct err *err)
{
    char name[FRAMING_NAME_SIZE];
    char *path;
    uint32_t id;

    framing_name(&named->framing, name);
    path = mem_print("schemas/%s/%s", named->framing.is_guid ? "guids" : "ids", name);
    named->schema = fetch_schema(schemas, path, REGISTRY_KEPT, patience, &id, err);
    free(path);
    if (named->schema == NULL && err->kind != ERR_CONTENT) {
        return false;
    }
    free(named->fault);
    named->fault = named->schema == NULL ? mem_print("schema %s: %s", name, err->text) : NULL;
    named->asked_ms = wait_now_ms();
    return true;
}

bool schemas_named(struct schemas *schemas, const struct framing *framing, const char *topic,
                   bool is_key, const struct patience *patience, struct schema **schema_out,
                   struct err *err)
{
    struct named_schema *found = schemas_find(schemas, framing);
    struct named_schema named = {.framing = *framing};

    (void)topic;
    (void)is_key;
    if (found == NULL) {
        if (!fetch_named(schemas, &named, patience, err)) {
            return false;
        }
        schemas->items = mem_grow(schemas->items, schemas->count + 1, sizeof(*schemas->items));
        schemas->last = schemas->count++;
        found = &schemas->items[schemas->last];
        *found = named;
    } else if (found->schema == NULL && patience != NULL &&
               wait_now_ms() - found->asked_ms >= MISSING_MS &&
               !fetch_named(schemas, found, patience, err)) {
        return false;
    }
    *schema_out = found->schema;
    return found->schema != NULL || err_set(err, ERR_CONTENT, 0, "%s", found->fault);
}

bool schemas_latest(struct schemas *schemas, const char *subject, const struct patience *patience,
                    struct schema **schema_out, uint32_t *id_out, struct err *err)
{
    char *path = path_of(subject, "latest");

    *schema_out = fetch_schema(schemas, path, REGISTRY_NEWEST, patience, id_out, err);
    free(path);
    if (*schema_out == NULL && err->kind == ERR_CONTENT) {
        char why[ERR_TEXT_MAX];

        snprintf(why, sizeof(why), "%s", err->text);
        err_set(err, ERR_DECISION, 0,
                "'%s' has no schema with which records could be written (%s): register one, then "
                "start again",
                subject, why);
    }
    return *schema_out != NULL;
}
