/* Each file's JSON becomes types, the last file's type is the schema. Types with a name are found
 * again by it, in later files too, and inside themselves. */
#include "formats/avro_schema.h"

#include "base/hash.h"
#include "base/mem.h"
#include "base/text.h"
#include "formats/json_writer.h"

#include <search.h>
#include <stdlib.h>
#include <string.h>

struct build {
    struct avro *avro;
    struct err *err;
    unsigned depth;
    void *named;            /* the types with a name, as a tree of tsearch */
    uint64_t field;         /* the hash of the name of the field that is being built */
    const char *field_name; /* NULL = there is no such field */
};

/* What has neither a name nor parts is never changed, so one of each is enough. */
static const struct avro_type PLAIN[] = {
    {.kind = AVRO_NULL},  {.kind = AVRO_BOOLEAN}, {.kind = AVRO_INT},   {.kind = AVRO_LONG},
    {.kind = AVRO_FLOAT}, {.kind = AVRO_DOUBLE},  {.kind = AVRO_BYTES}, {.kind = AVRO_STRING},
};

static const struct avro_type *build_type(struct build *build, yyjson_val *value,
                                          const char *space);

static struct avro_type *new_type(struct build *build, enum avro_kind kind, size_t count)
{
    struct avro_type *type = mem_zero(sizeof(*type));

    type->kind = kind;
    type->count = (uint32_t)count;
    type->parts = mem_array(count, sizeof(*type->parts));
    type->next = build->avro->types;
    build->avro->types = type;
    return type;
}

/* ---- names ---- */

static char *full_name(const char *name, const char *space)
{
    return strchr(name, '.') != NULL || space[0] == '\0' ? mem_text(name)
                                                         : mem_print("%s.%s", space, name);
}

static int compare_types(const void *a, const void *b)
{
    return strcmp(((const struct avro_type *)a)->name, ((const struct avro_type *)b)->name);
}

static const struct avro_type *find_full(const struct build *build, const char *name)
{
    const struct avro_type wanted = {.name = (char *)(uintptr_t)name};
    const struct avro_type *const *found = tfind(&wanted, &build->named, compare_types);

    return found == NULL ? NULL : *found;
}

/* From now on the name means this type: several files may define the same one. */
static void add_named(struct build *build, const struct avro_type *type)
{
    const struct avro_type **place = tsearch(type, &build->named, compare_types);

    if (place == NULL) {
        abort(); /* as mem.h does */
    }
    *place = type;
}

/* For tdestroy: the types belong to the schema. */
static void keep_type(void *type)
{
    (void)type;
}

static bool check_name_size(struct build *build, const char *name, size_t size)
{
    return size <= AVRO_NAME_BYTES_MAX ||
           err_set(build->err, ERR_SETTINGS, 0, "a name has more than %d bytes: %.*s…",
                   AVRO_NAME_BYTES_MAX, err_fit(name, TEXT_SHOWN_SIZE), name);
}

/* Java's Avro also finds a type without a namespace from within one. */
static const struct avro_type *find_type(struct build *build, const char *name, const char *space)
{
    const struct avro_type *type;
    char *full;

    for (size_t i = 0; i < sizeof(PLAIN) / sizeof(PLAIN[0]); i++) {
        if (strcmp(name, avro_type_name(&PLAIN[i])) == 0) {
            return &PLAIN[i];
        }
    }
    full = full_name(name, space);
    type = find_full(build, full);
    if (type == NULL) {
        type = find_full(build, name);
    }
    if (type == NULL) {
        err_set(build->err, ERR_SETTINGS, 0,
                "the schema has no type \"%s\", and neither do the schemas that it refers to",
                full);
    }
    free(full);
    return type;
}

/* `,"name":`, as the decoder puts it. */
static bool name_part(struct build *build, struct avro_part *part, yyjson_val *name)
{
    struct buffer json = {0};
    size_t size = yyjson_get_len(name);

    if (!yyjson_is_str(name) || size == 0) {
        return err_set(build->err, ERR_SETTINGS, 0, "a field or a symbol has no name");
    }
    if (!check_name_size(build, yyjson_get_str(name), size)) {
        return false;
    }
    memset(buffer_room(&json, AVRO_NAME_ROOM), 0, AVRO_NAME_ROOM);
    buffer_put(&json, ",", 1);
    json_put_string(&json, yyjson_get_str(name), size);
    buffer_put(&json, ":", 1);
    part->json = json.at;
    part->json_size = json.size;
    part->name = json.at + 2;
    part->name_size = size;
    return json.size == size + 4 || err_set(build->err, ERR_SETTINGS, 0,
                                            "a name has a quote, a backslash or a control "
                                            "character: %.*s",
                                            (int)size, part->name);
}

/* ---- logical types ---- */

static const struct {
    const char *name;
    enum avro_kind plain, kind;
    uint32_t digits;
} LOGICAL[] = {
    {"decimal", AVRO_BYTES, AVRO_DECIMAL, 0},
    {"decimal", AVRO_FIXED, AVRO_DECIMAL, 0},
    {"date", AVRO_INT, AVRO_DATE, 0},
    {"time-millis", AVRO_INT, AVRO_TIME, 3},
    {"time-micros", AVRO_LONG, AVRO_TIME, 6},
    {"timestamp-millis", AVRO_LONG, AVRO_TIMESTAMP, 3},
    {"timestamp-micros", AVRO_LONG, AVRO_TIMESTAMP, 6},
    {"timestamp-nanos", AVRO_LONG, AVRO_TIMESTAMP, 9},
    {"local-timestamp-millis", AVRO_LONG, AVRO_LOCAL_TIMESTAMP, 3},
    {"local-timestamp-micros", AVRO_LONG, AVRO_LOCAL_TIMESTAMP, 6},
    {"local-timestamp-nanos", AVRO_LONG, AVRO_LOCAL_TIMESTAMP, 9},
    {"uuid", AVRO_FIXED, AVRO_UUID, 0},
};

/* `none` if there is no such number. The schema is read with its numbers as text. */
static uint64_t number_of(yyjson_val *object, const char *name, uint64_t none)
{
    const char *text = yyjson_get_raw(yyjson_obj_get(object, name));
    char *end = NULL;
    uint64_t number = text == NULL || text[0] == '-' ? none : strtoull(text, &end, 10);

    return end != NULL && *end == '\0' ? number : none;
}

static void note_decimal_mistake(struct build *build, const char *mistake)
{
    if (build->avro->decimal_mistake == NULL) {
        build->avro->decimal_mistake = mem_print(
            "the decimal %.100s would be read as bytes: %s. Write it as in \"type\": {\"type\": "
            "\"bytes\", \"logicalType\": \"decimal\", \"precision\": 9, \"scale\": 2}",
            build->field_name != NULL ? build->field_name : "value", mistake);
    }
}

/* Connect's own parameters may make a decimal, too. */
static bool is_plain_bytes(const struct avro_type *type)
{
    for (uint32_t i = 0; type->kind == AVRO_UNION && i < type->count; i++) {
        if (is_plain_bytes(type->parts[i].type)) {
            return true;
        }
    }
    return (type->kind == AVRO_BYTES || type->kind == AVRO_FIXED) &&
           type->logical_type.kind == FIELD_ANY;
}

/* True: `object` asks for a decimal, but `type` has stayed bytes. */
static bool misses_decimal(const struct avro_type *type, yyjson_val *object)
{
    return yyjson_equals_str(yyjson_obj_get(object, "logicalType"), "decimal") &&
           is_plain_bytes(type);
}

/* As Avro demands, a logical type that is unknown or makes no sense counts as if it weren't
 * there. */
static void set_logical(struct build *build, struct avro_type *type, yyjson_val *value)
{
    const char *name = yyjson_get_str(yyjson_obj_get(value, "logicalType"));
    uint64_t precision = number_of(value, "precision", 0);
    /* Only a missing scale is 0. One that can't be read must not move the point. */
    uint64_t scale =
        yyjson_obj_get(value, "scale") == NULL ? 0 : number_of(value, "scale", UINT64_MAX);

    for (size_t i = 0; name != NULL && i < sizeof(LOGICAL) / sizeof(LOGICAL[0]); i++) {
        enum avro_kind kind = LOGICAL[i].kind;

        if (type->kind != LOGICAL[i].plain || strcmp(name, LOGICAL[i].name) != 0 ||
            (kind == AVRO_DECIMAL &&
             (precision == 0 || precision > AVRO_DECIMAL_DIGITS || scale > precision)) ||
            (kind == AVRO_UUID && type->size != 16)) {
            continue;
        }
        type->kind = kind;
        type->precision = (uint32_t)precision;
        type->digits = kind == AVRO_DECIMAL ? (uint32_t)scale : LOGICAL[i].digits;
        type->units = 1;
        for (uint32_t digit = 0; digit < LOGICAL[i].digits; digit++) {
            type->units *= 10;
        }
        return;
    }
    if (misses_decimal(type, value)) {
        note_decimal_mistake(build, "its precision or scale is missing, in quotes, or too large");
    }
}

/* ---- types ---- */

static const struct avro_type *build_union(struct build *build, yyjson_val *value,
                                           const char *space)
{
    struct avro_type *type = new_type(build, AVRO_UNION, yyjson_arr_size(value));
    const uint64_t field = build->field;
    size_t others = 0; /* than null */
    yyjson_val *branch;
    size_t i;
    size_t count;

    yyjson_arr_foreach(value, i, count, branch)
    {
        type->parts[i].type = build_type(build, branch, space);
        if (type->parts[i].type == NULL) {
            return NULL;
        }
        others += type->parts[i].type->kind != AVRO_NULL;
    }
    type->choice_field = others > 1 ? field | 1 : 0;
    return type;
}

static const struct avro_type *build_list(struct build *build, enum avro_kind kind,
                                          yyjson_val *inside, const char *space)
{
    struct avro_type *type = new_type(build, kind, 1);

    if (inside == NULL) {
        err_set(build->err, ERR_SETTINGS, 0, "%s has no \"%s\"",
                kind == AVRO_ARRAY ? "an array" : "a map", kind == AVRO_ARRAY ? "items" : "values");
        return NULL;
    }
    type->parts[0].type = build_type(build, inside, space);
    return type->parts[0].type == NULL ? NULL : type;
}

/* A union's default is of its first branch. Bytes and times are spelled otherwise in a record. */
static bool default_is_plain(const struct avro_type *type)
{
    const struct avro_type *first =
        type->kind == AVRO_UNION && type->count > 0 ? type->parts[0].type : type;

    return first->kind <= AVRO_DOUBLE || first->kind == AVRO_STRING || first->kind == AVRO_ENUM;
}

static bool build_field(struct build *build, struct avro_part *part, yyjson_val *field,
                        const char *space)
{
    yyjson_val *preset = yyjson_obj_get(field, "default");
    yyjson_val *type = yyjson_obj_get(field, "type");

    if (!name_part(build, part, yyjson_obj_get(field, "name"))) {
        return false;
    }
    build->field = hash_bytes(part->json, part->json_size);
    build->field_name = yyjson_get_str(yyjson_obj_get(field, "name"));
    if (type == NULL) {
        err_set(build->err, ERR_SETTINGS, 0, "it has no type");
    } else {
        part->type = build_type(build, type, space);
    }
    if (part->type == NULL) {
        return err_wrap(build->err, "field %s", yyjson_get_str(yyjson_obj_get(field, "name")));
    }
    if (misses_decimal(part->type, field)) {
        note_decimal_mistake(build,
                             "\"logicalType\" stands beside the field's type, not inside it");
    }
    if (preset != NULL) {
        part->preset = mem_zero(sizeof(*part->preset));
        part->preset->value = preset;
        part->has_default = !yyjson_is_null(preset);
        if (part->has_default && default_is_plain(part->type)) {
            part->preset->plain = field_default_copy(preset);
        }
    }
    return true;
}

/* A record's fields, or an enum's symbols. The type has its name already, for what is inside. */
static bool build_parts(struct build *build, struct avro_type *type, yyjson_val *list)
{
    bool is_record = type->kind == AVRO_RECORD;
    char *space = mem_text(type->name);
    char *dot = strrchr(space, '.');
    bool ok = true;
    yyjson_val *value;
    size_t i;
    size_t count;

    *(dot == NULL ? space : dot) = '\0';
    yyjson_arr_foreach(list, i, count, value)
    {
        ok = ok && (is_record ? build_field(build, &type->parts[i], value, space)
                              : name_part(build, &type->parts[i], value));
    }
    free(space);
    return ok && avro_sort_parts(type, build->err);
}

static const struct avro_type *build_named(struct build *build, enum avro_kind kind,
                                           yyjson_val *value, const char *space)
{
    const char *own = yyjson_get_str(yyjson_obj_get(value, "namespace"));
    const char *name = yyjson_get_str(yyjson_obj_get(value, "name"));
    yyjson_val *list = yyjson_obj_get(value, kind == AVRO_RECORD ? "fields" : "symbols");
    struct avro_type *type = new_type(build, kind, yyjson_arr_size(list));

    if (name == NULL) {
        err_set(build->err, ERR_SETTINGS, 0, "%s %s has no name", kind == AVRO_ENUM ? "an" : "a",
                yyjson_get_str(yyjson_obj_get(value, "type")));
        return NULL;
    }
    type->name = full_name(name, own != NULL ? own : space);
    if (!check_name_size(build, type->name, strlen(type->name))) {
        return NULL;
    }
    add_named(build, type);
    avro_note_logical_type(type, value);
    if (kind == AVRO_FIXED) {
        type->is_fixed = true;
        type->size = number_of(value, "size", UINT64_MAX);
        set_logical(build, type, value);
        if (type->size > INT32_MAX) {
            err_set(build->err, ERR_SETTINGS, 0, "%s has no valid size", type->name);
            return NULL;
        }
        return type;
    }
    if (!yyjson_is_arr(list)) {
        err_set(build->err, ERR_SETTINGS, 0, "%s has no list of %s", type->name,
                kind == AVRO_RECORD ? "fields" : "symbols");
        return NULL;
    }
    if (!build_parts(build, type, list)) {
        err_wrap(build->err, "%s", type->name);
        return NULL;
    }
    return type;
}

static const struct avro_type *build_object(struct build *build, yyjson_val *value,
                                            const char *space)
{
    static const struct {
        const char *name;
        enum avro_kind kind;
    } NAMED[] = {{"record", AVRO_RECORD},
                 {"error", AVRO_RECORD},
                 {"enum", AVRO_ENUM},
                 {"fixed", AVRO_FIXED}};
    yyjson_val *inside = yyjson_obj_get(value, "type");
    const char *name = yyjson_get_str(inside);
    const struct avro_type *plain;
    struct avro_type *type;

    if (inside == NULL) {
        err_set(build->err, ERR_SETTINGS, 0, "an object of the schema has no \"type\"");
        return NULL;
    }
    if (name == NULL) {
        return build_type(build, inside, space);
    }
    if (strcmp(name, "array") == 0) {
        return build_list(build, AVRO_ARRAY, yyjson_obj_get(value, "items"), space);
    }
    if (strcmp(name, "map") == 0) {
        return build_list(build, AVRO_MAP, yyjson_obj_get(value, "values"), space);
    }
    for (size_t i = 0; i < sizeof(NAMED) / sizeof(NAMED[0]); i++) {
        if (strcmp(name, NAMED[i].name) == 0) {
            return build_named(build, NAMED[i].kind, value, space);
        }
    }
    plain = find_type(build, name, space);
    if (plain == NULL || plain->name != NULL || yyjson_obj_size(value) == 1) {
        return plain;
    }
    type = new_type(build, plain->kind, 0);
    avro_note_logical_type(type, value);
    set_logical(build, type, value);
    return type;
}

static const struct avro_type *build_type(struct build *build, yyjson_val *value, const char *space)
{
    const struct avro_type *type = NULL;

    if (build->depth == AVRO_DEPTH_MAX) {
        err_set(build->err, ERR_SETTINGS, 0, "more than %d types are inside each other",
                AVRO_DEPTH_MAX);
        return NULL;
    }
    build->depth++;
    if (yyjson_is_str(value)) {
        type = find_type(build, yyjson_get_str(value), space);
    } else if (yyjson_is_arr(value)) {
        type = build_union(build, value, space);
    } else if (yyjson_is_obj(value)) {
        type = build_object(build, value, space);
    } else {
        err_set(build->err, ERR_SETTINGS, 0, "a type must be a name, an object or a list, not %s",
                yyjson_get_type_desc(value));
    }
    build->depth--;
    return type;
}

/* ---- a schema ---- */

static void refuse_json(const char *text, size_t size, const yyjson_read_err *why, struct err *err)
{
    enum { LETTER_BYTES = 3 }; /* of those that are looked for */
    size_t at = why->pos < size ? why->pos : size;
    size_t letter = size - at < LETTER_BYTES ? size - at : LETTER_BYTES;
    const char *cause = text_hidden(text + at, letter);
    size_t line = 1;

    if (letter == LETTER_BYTES &&
        (memcmp(text + at, "“", letter) == 0 || memcmp(text + at, "”", letter) == 0)) {
        cause = "a curly quote";
    }
    for (size_t i = 0; i < at; i++) {
        line += text[i] == '\n';
    }
    err_set(err, ERR_SETTINGS, 0, "an Avro schema must be JSON: %s in line %zu",
            cause != NULL ? cause : why->msg, line);
}

/* What people save in place of a schema; NULL = it is nothing of that kind. */
static const char *mistaken_for_schema(yyjson_val *root)
{
    const char *text = yyjson_get_str(root);

    if (text != NULL && strpbrk(text, "{[\"") != NULL) {
        return "the schema stands in quotes: jq -r . takes them off";
    }
    if (yyjson_obj_get(root, "type") != NULL) {
        return NULL;
    }
    if (yyjson_is_str(yyjson_obj_get(root, "schema"))) {
        return "this is a registry's answer: jq -r .schema takes the schema out of it";
    }
    if (yyjson_obj_get(root, "protocol") != NULL) {
        return "this is an Avro protocol, not the schema of one type";
    }
    return NULL;
}

/* Java's Avro takes comments, too. */
static yyjson_doc *read_file(const struct schema_file *file, struct err *err)
{
    size_t mark = text_mark(file->at, file->size);
    const char *text = (const char *)file->at + mark;
    const char *mistake;
    yyjson_read_err why;
    /* yyjson writes into the text only if it is told to. */
    yyjson_doc *doc =
        yyjson_read_opts((char *)(uintptr_t)text, file->size - mark,
                         YYJSON_READ_NUMBER_AS_RAW | YYJSON_READ_ALLOW_COMMENTS, NULL, &why);

    if (doc == NULL) {
        refuse_json(text, file->size - mark, &why, err);
        return NULL;
    }
    mistake = mistaken_for_schema(yyjson_doc_get_root(doc));
    if (mistake != NULL) {
        err_set(err, ERR_SETTINGS, 0, "%s", mistake);
        yyjson_doc_free(doc);
        return NULL;
    }
    return doc;
}

struct avro *avro_new(const struct schema_file *files, size_t count, struct err *err)
{
    struct avro *avro = mem_zero(sizeof(*avro));
    struct build build = {.avro = avro, .err = err};
    yyjson_doc **docs = mem_array(count, sizeof(*docs));

    for (size_t i = 0; i < count; i++) {
        docs[i] = read_file(&files[i], err);
        avro->root = docs[i] == NULL ? NULL : build_type(&build, yyjson_doc_get_root(docs[i]), "");
        if (avro->root == NULL) {
            if (i + 1 < count && files[i].name != NULL) {
                err_wrap(err, "%s", files[i].name);
            }
            break;
        }
    }
    if (avro->root != NULL && !avro_encode_defaults(avro, err)) {
        avro->root = NULL;
    }
    tdestroy(build.named, keep_type);
    for (size_t i = 0; i < count; i++) {
        yyjson_doc_free(docs[i]);
    }
    free(docs);
    if (avro->root == NULL) {
        avro_free(avro);
        return NULL;
    }
    return avro;
}

const char *avro_decimal_mistake(const struct avro *avro)
{
    return avro->decimal_mistake;
}

void avro_free(struct avro *avro)
{
    if (avro == NULL) {
        return;
    }
    for (struct avro_type *type = avro->types, *next; type != NULL; type = next) {
        next = type->next;
        for (uint32_t i = 0; i < type->count; i++) {
            if (type->parts[i].preset != NULL) {
                buffer_deinit(&type->parts[i].preset->datum);
                yyjson_doc_free(type->parts[i].preset->plain);
            }
            free(type->parts[i].preset);
            free(type->parts[i].json);
        }
        free(type->parts);
        field_type_deinit(&type->logical_type);
        free(type->by_name);
        free(type->name);
        free(type);
    }
    free(avro->decimal_mistake);
    free(avro);
}
