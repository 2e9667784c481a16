#include "table/change/change.h"

#include "base/text.h"
#include "protocol/packed_headers.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <yyjson.h>

#define SCHEMA_BEGIN  "{\"schema\":"
#define SCHEMA_END    ",\"payload\":"
#define HEADER_PREFIX "__debezium."

enum { SCHEMAS_MAX = 64 };

static const struct change_part NULL_PART = {.text.size = -1};

/* ---- parsing ---- */

static yyjson_val *change_keep(struct change *change, yyjson_doc *doc)
{
    if (doc != NULL) {
        assert(change->doc_count < CHANGE_DOCS_MAX);
        change->docs[change->doc_count++] = doc;
    }
    return yyjson_doc_get_root(doc);
}

/* yyjson's allocator for change->room. Its own pool costs as much as malloc. This one saves 9 to
 * 17% of the instructions that make a row of a change event, and 3% with plain JSON. */
static void *room_malloc(void *arg, size_t size)
{
    struct change *change = arg;
    char *block = change->room + change->room_used;

    if (size > sizeof(change->room) - change->room_used) {
        return NULL;
    }
    change->room_used += (size + sizeof(max_align_t) - 1) & ~(sizeof(max_align_t) - 1);
    return block;
}

static void *room_realloc(void *arg, void *old, size_t old_size, size_t size)
{
    void *block = room_malloc(arg, size);

    if (block != NULL) {
        memcpy(block, old, old_size < size ? old_size : size);
    }
    return block;
}

static void room_free(void *arg, void *block)
{
    (void)arg;
    (void)block;
}

/* As yyjson_read. The document is valid only as long as the change is. */
static yyjson_doc *change_parse(struct change *change, struct bytes text, yyjson_read_flag flags)
{
    const yyjson_alc room = {room_malloc, room_realloc, room_free, change};
    size_t size = (size_t)text.size;
    yyjson_doc *doc = NULL;

    flags |= YYJSON_READ_NUMBER_AS_RAW;
    if (size < sizeof(change->room) / 8) { /* a document may take eight times its text */
        doc = yyjson_read_opts((char *)(uintptr_t)text.at, size, flags, &room, NULL);
    }
    return doc != NULL ? doc : yyjson_read(text.at, size, flags);
}

static struct bytes bytes_after(struct bytes bytes, size_t size)
{
    return (struct bytes){.at = bytes.at + size, .size = bytes.size - (int64_t)size};
}

static const char *skip_blanks(const char *at)
{
    while (*at == ' ' || *at == '\t' || *at == '\r' || *at == '\n') {
        at++;
    }
    return at;
}

/* Only an object is parsed: most keys are plain texts, and only objects have fields. Programs
 * of Windows may write a byte order mark before it. */
static struct change_part part_of_text(struct change *change, struct bytes text)
{
    struct change_part part = {.text = text};

    if (text.size > 0 && text.at[0] != '{') {
        text = bytes_after(text, text_mark(text.at, (size_t)text.size));
    }
    if (text.size > 0 && *skip_blanks(text.at) == '{') {
        yyjson_doc *doc = change_parse(change, text, 0);

        change->may_lack_utf8 |= doc == NULL;
        part.json = change_keep(change, doc != NULL ? doc : change_json_read(text));
    }
    return part;
}

/* The part for a value inside an envelope. A string may contain JSON, as MongoDB's rows do. */
static struct change_part part_inside(struct change *change, yyjson_val *json,
                                      const struct field_type *type)
{
    struct change_part part = {.json = json, .text.size = -1, .type = type};

    if (json == NULL || yyjson_is_null(json)) {
        part.json = NULL;
    } else if (yyjson_is_str(json)) {
        part = part_of_text(change, change_json_text(json));
        part.type = part.json == NULL ? type : NULL;
        part.is_string = true;
    }
    return part;
}

/* ---- Kafka Connect's envelope ---- */

struct known_schema {
    struct field_type type;
    char *name;       /* NULL = it has none */
    uintptr_t number; /* not its address, which a later schema may get */
    size_t size;
    char head[]; /* what Connect writes before the payload */
};

static void known_schema_free(struct known_schema *schema)
{
    field_type_deinit(&schema->type);
    free(schema->name);
    free(schema);
}

void change_schemas_deinit(struct change_schemas *schemas)
{
    for (size_t i = 0; i < schemas->count; i++) {
        known_schema_free(schemas->items[i]);
    }
    free(schemas->items);
    *schemas = (struct change_schemas){0};
}

static void change_schemas_put_first(struct change_schemas *schemas, struct known_schema *schema,
                                     size_t from)
{
    memmove(schemas->items + 1, schemas->items, from * sizeof(*schemas->items));
    schemas->items[0] = schema;
}

/* The schema whose head begins the text; NULL = none is known. */
static const struct known_schema *change_schemas_find(struct change_schemas *schemas,
                                                      struct bytes text)
{
    for (size_t i = 0; i < schemas->count; i++) {
        struct known_schema *schema = schemas->items[i];

        if (schema->size <= (size_t)text.size && memcmp(schema->head, text.at, schema->size) == 0) {
            change_schemas_put_first(schemas, schema, i);
            return schema;
        }
    }
    return NULL;
}

/* Adds the schema unless it is known. Blanks and the order of the envelope's members don't
 * count. */
static const struct known_schema *change_schemas_add(struct change_schemas *schemas,
                                                     yyjson_val *json)
{
    char *compact = change_json_write(json, NULL);
    char *head = mem_print(SCHEMA_BEGIN "%s" SCHEMA_END, compact);
    size_t size = strlen(head);

    if (change_schemas_find(schemas, (struct bytes){.at = head, .size = (int64_t)size}) == NULL) {
        struct known_schema *schema = mem_zero(sizeof(*schema) + size);

        schema->number = ++schemas->last_number;
        schema->name = mem_text(yyjson_get_str(yyjson_obj_get(json, "name")));
        schema->size = size;
        memcpy(schema->head, head, size);
        field_type_read_connect(&schema->type, json);
        if (schemas->count == SCHEMAS_MAX) {
            known_schema_free(schemas->items[--schemas->count]);
        }
        schemas->items = mem_grow(schemas->items, ++schemas->count, sizeof(*schemas->items));
        change_schemas_put_first(schemas, schema, schemas->count - 1);
    }
    free(head);
    free(compact);
    return schemas->items[0];
}

/* `rest`: all after the schema's head. False: that isn't one value and a brace. */
static bool part_read_payload(struct change *change, const struct known_schema *schema,
                              struct bytes rest, struct change_part *part_out)
{
    yyjson_doc *doc = change_parse(change, rest, YYJSON_READ_STOP_WHEN_DONE);

    if (doc == NULL || yyjson_doc_get_read_size(doc) + 1 != (size_t)rest.size ||
        rest.at[rest.size - 1] != '}') {
        yyjson_doc_free(doc);
        return false;
    }
    *part_out = part_inside(change, change_keep(change, doc), &schema->type);
    return true;
}

/* False: the schema is new, or the text isn't byte for byte as Connect's JsonConverter writes
 * it. */
static bool part_read_known(struct change *change, struct change_schemas *schemas,
                            struct bytes text, struct change_part *part_out)
{
    const struct known_schema *schema;

    if (text.size <= (int64_t)strlen(SCHEMA_BEGIN) ||
        memcmp(text.at, SCHEMA_BEGIN "{", strlen(SCHEMA_BEGIN) + 1) != 0 ||
        (schema = change_schemas_find(schemas, text)) == NULL) {
        return false;
    }
    return part_read_payload(change, schema, bytes_after(text, schema->size), part_out);
}

/* True: the value lacks its schema (records_add_short), which is known. So the value has been read
 * without putting it together. */
static bool change_read_short(struct change *change, struct change_schemas *schemas)
{
    const struct input_record *record = change->record;
    const size_t end_size = strlen(SCHEMA_END);

    for (size_t i = 0; record->schema != 0 && schemas != NULL && i < schemas->count; i++) {
        struct known_schema *schema = schemas->items[i];
        struct bytes begin = change->records->schemas[record->schema - 1];

        if (schema->size == (size_t)begin.size + end_size &&
            memcmp(schema->head, begin.at, (size_t)begin.size) == 0) {
            change_schemas_put_first(schemas, schema, i);
            change->value_schema = schema->number;
            return strncmp(record->value.at, SCHEMA_END, end_size) == 0 &&
                   part_read_payload(change, schema, bytes_after(record->value, end_size),
                                     &change->row);
        }
    }
    return false;
}

/* An ordinary row may have just the fields `schema` and `payload`, too. We take it for a row if
 * `schema` can't be a schema, and `payload` can't be a row. */
static bool is_connect_envelope(yyjson_val *json, bool is_key)
{
    yyjson_val *schema = yyjson_obj_size(json) == 2 ? yyjson_obj_get(json, "schema") : NULL;
    yyjson_val *payload = schema == NULL ? NULL : yyjson_obj_get(json, "payload");

    if (payload == NULL) {
        return false;
    }
    if (is_key || yyjson_is_obj(schema) || yyjson_is_null(schema)) {
        return true;
    }
    return yyjson_is_obj(payload) || yyjson_is_null(payload) ||
           (yyjson_is_str(payload) && *skip_blanks(yyjson_get_str(payload)) == '{');
}

/* Reads the key or the row, and unwraps Connect's envelope. `type`: from the schema of the record's
 * format, such as Avro; NULL = there is none. */
static void part_read(struct change *change, struct change_schemas *schemas, struct bytes text,
                      const struct field_type *type, bool is_key)
{
    uintptr_t *number = is_key ? &change->key_schema : &change->value_schema;
    struct change_part *part = is_key ? &change->key : &change->row;
    const struct known_schema *known;
    yyjson_val *schema;

    if (schemas != NULL && part_read_known(change, schemas, text, part)) {
        *number = schemas->items[0]->number;
        return;
    }
    *part = part_of_text(change, text);
    part->type = type;
    if (schemas == NULL || !is_connect_envelope(part->json, is_key)) {
        *number = (uintptr_t)type; /* the serde never frees one */
        return;
    }
    schema = yyjson_obj_get(part->json, "schema");
    change->has_false_schema = !is_key && !yyjson_is_obj(schema) && !yyjson_is_null(schema);
    known = yyjson_is_obj(schema) ? change_schemas_add(schemas, schema) : NULL;
    *number = known == NULL ? 0 : known->number;
    *part = part_inside(change, yyjson_obj_get(part->json, "payload"),
                        known == NULL ? NULL : &known->type);
}

/* ---- Debezium's events ---- */

bool change_is_envelope_name(const char *name, size_t size)
{
#define IS(literal) (size == strlen(literal) && memcmp(name, literal, strlen(literal)) == 0)
    return IS("before") || IS("after") || IS("source") || IS("op") || IS("ts_ms") || IS("ts_us") ||
           IS("ts_ns") || IS("payload") || IS("schema") || IS("transaction") || IS("@unknown");
#undef IS
}

/* The letter in the event's `op`; 0 = the value is no change event. */
static char event_op(yyjson_val *value)
{
    yyjson_obj_iter names = yyjson_obj_iter_with(value);
    yyjson_val *op;

    for (yyjson_val *name; (name = yyjson_obj_iter_next(&names)) != NULL;) {
        if (!change_is_envelope_name(unsafe_yyjson_get_str(name), yyjson_get_len(name))) {
            return 0;
        }
    }
    op = yyjson_obj_get(value, "op");
    if (!yyjson_is_str(op) || yyjson_get_len(op) != 1 ||
        strchr("crudt", yyjson_get_str(op)[0]) == NULL) {
        return 0;
    }
    if (yyjson_obj_get(value, "after") == NULL && yyjson_obj_get(value, "before") == NULL) {
        return 0;
    }
    return yyjson_get_str(op)[0];
}

static void change_open_event(struct change *change, char op)
{
    const struct field_type *type = change->row.type;

    change->event = change->row.json;
    change->is_debezium = true;
    change->is_snapshot_read = op == 'r';
    change->before = part_inside(change, yyjson_obj_get(change->event, "before"),
                                 field_type_member(type, "before"));
    change->row = NULL_PART;
    if (op == 't') {
        change->op = CHANGE_TRUNCATE;
        return;
    }
    if (op != 'd') {
        change->row = part_inside(change, yyjson_obj_get(change->event, "after"),
                                  field_type_member(type, "after"));
    }
    if (change_part_is_null(&change->row)) {
        change->op = CHANGE_DELETE;
    } else if (op == 'u') {
        change->op = CHANGE_UPDATE;
    }
}

/* Finds the header __debezium.NAME. With the name "" any of Debezium's will do. */
static bool find_header(struct bytes headers, const char *name, struct bytes *value_out)
{
    const size_t prefix = strlen(HEADER_PREFIX);
    const size_t size = headers.size > 0 ? strlen(name) : 0;
    struct bytes found;

    while (headers.size > 0 && packed_headers_take(&headers, &found, value_out)) {
        if ((size_t)found.size < prefix || memcmp(found.at, HEADER_PREFIX, prefix) != 0) {
            continue;
        }
        if (size == 0 ||
            ((size_t)found.size == prefix + size && memcmp(found.at + prefix, name, size) == 0)) {
            return true;
        }
    }
    return false;
}

struct bytes change_header(const struct input_record *record, const char *name)
{
    struct bytes value;

    return find_header(record->headers, name, &value) ? value : (struct bytes){.size = -1};
}

struct bytes change_old_key(const struct input_record *record)
{
    return change_header(record, "oldkey");
}

/* ByLogicalTableRouter adds its field to the record's key, but not to the key in a header. */
static yyjson_val *change_route_key(struct change *change, yyjson_val *key)
{
    yyjson_val *table = yyjson_obj_get(change->key.json, CHANGE_ROUTER_FIELD);
    yyjson_mut_doc *doc;
    yyjson_mut_val *copy;

    if (table == NULL || yyjson_obj_get(key, CHANGE_ROUTER_FIELD) != NULL) {
        return key;
    }
    doc = yyjson_mut_doc_new(NULL);
    copy = yyjson_val_mut_copy(doc, key);
    yyjson_mut_obj_add_val(doc, copy, CHANGE_ROUTER_FIELD, yyjson_val_mut_copy(doc, table));
    key = change_keep(change, yyjson_mut_val_imut_copy(copy, NULL));
    yyjson_mut_doc_free(doc);
    return key;
}

/* The header is JSON, with or without Connect's envelope, whatever the key's format is. */
static void change_read_new_key(struct change *change)
{
    const struct bytes text = change_header(change->record, "newkey");
    yyjson_val *json;

    if (text.size <= 0) {
        return;
    }
    json = change_keep(change, change_parse(change, text, 0));
    if (is_connect_envelope(json, true)) {
        json = yyjson_obj_get(json, "payload");
    }
    if (yyjson_is_obj(json)) {
        change->new_key = (struct change_part){
            .json = change_route_key(change, json), .text.size = -1, .type = change->key.type};
    }
}

/* ---- a record ---- */

const struct change_part *change_full_image(const struct change *change)
{
    const struct change_part *row = change->op == CHANGE_DELETE ? &change->before : &change->row;

    if (!change->is_debezium || !yyjson_is_obj(row->json) || row->is_string) {
        return NULL;
    }
    return row->type != NULL || change->op != CHANGE_DELETE ? row : NULL;
}

struct bytes change_value(struct change *change)
{
    if (change->record->schema == 0) {
        return change->record->value;
    }
    if (change->value.at == NULL) {
        change->value = records_whole_value(change->records, change->record);
    }
    return change->value;
}

void change_read(struct change *change, struct change_schemas *schemas, const struct batch *batch,
                 const struct records *records, size_t index)
{
    const struct input_record *record = &records->items[index];
    const struct range *range = &batch->ranges[record->range];
    const struct raw_bytes raw = records_raw(records, record);
    struct bytes header;
    char op;

    assert(index < records->count);
    memset(change, 0, offsetof(struct change, source));
    change->op = CHANGE_WRITE;
    change->before = change->new_key = NULL_PART;
    change->record = record;
    change->records = records;
    change->topic = batch->definition.inputs[range->input].topic;
    change->partition = range->partition;
    if (schemas != NULL && schemas->has_string_keys) {
        change->key = (struct change_part){.text = record->key, .is_string = true};
    } else {
        part_read(change, schemas, record->key, raw.key_type, true);
        change->key.is_string |= raw.key_is_unquoted;
    }
    change->is_decoded = raw.value_type != NULL;
    change->has_lost_types = raw.value_type != NULL && raw.value_type->has_lost_logical_types;
    if (!change_read_short(change, schemas)) {
        part_read(change, schemas, change_value(change), raw.value_type, false);
    }
    if (change_part_is_null(&change->row)) {
        change->op = CHANGE_TOMBSTONE;
    }
    change->schema_name = raw.schema_name;
    if (schemas == NULL) {
        return;
    }
    if (schemas->count > 0 && schemas->items[0]->number == change->value_schema) {
        change->schema_name = schemas->items[0]->name;
    }
    op = event_op(change->row.json);
    if (op != 0) {
        change_open_event(change, op);
    } else {
        change->is_debezium = find_header(record->headers, "", &header);
    }
    if (change->is_debezium && change->op != CHANGE_UPDATE && !schemas->has_string_keys) {
        change_read_new_key(change);
    }
}

void change_deinit(struct change *change)
{
    mem_free_rare((void *)(uintptr_t)change->value.at);
    change->value.at = NULL;
    while (change->doc_count > 0) {
        yyjson_doc_free(change->docs[--change->doc_count]);
    }
}

yyjson_val *change_envelope_member(struct change *change, const char *name)
{
    yyjson_val *member = yyjson_obj_get(change->event, name);

    if (member != NULL || (strcmp(name, "schema") != 0 && strcmp(name, "payload") != 0)) {
        return member;
    }
    if (change->whole == NULL) {
        change->whole = part_of_text(change, change_value(change)).json;
    }
    return yyjson_obj_get(change->whole, name);
}
