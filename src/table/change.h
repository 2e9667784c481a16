/* A record, read as a change of a row.
 *
 *     {"schema":…,"payload":…}                 Kafka Connect's envelope: it gives the types
 *         {"before":…,"after":…,"op":"u"}      Debezium's change event: it says what happened
 *             {"id":1,"name":"tea"}            the row
 *
 * Each layer but the last may be missing. A key has only the first one. Main thread. */
#ifndef CHANGE_H
#define CHANGE_H

#include "protocol/records.h"

struct yyjson_doc;
struct yyjson_val;

/* ExtractNewRecordState can write a delete as the old row with this field. */
#define CHANGE_DELETED_FIELD "__deleted"

enum change_op {
    CHANGE_WRITE,  /* a row, and nothing tells whether it is new */
    CHANGE_UPDATE, /* an update event; `before` may have the old row */
    CHANGE_DELETE, /* a delete event; `before` may have the old row */
    CHANGE_TOMBSTONE,
    CHANGE_TRUNCATE,
};

/* A key, or a row. */
struct change_part {
    struct yyjson_val *json; /* NULL: it is null, or no JSON */
    /* The record's bytes, or the text that was inside an envelope. Null if `json` was inside one,
     * and if the part is null. */
    struct bytes text;
    const struct field_type *type; /* NULL = it has no schema */
    bool is_string;                /* `text` was a string of JSON, whatever it looks like */
};

enum { CHANGE_DOCS_MAX = 8 };

struct change {
    enum change_op op;
    struct change_part key, row, before;
    struct change_part new_key; /* of a delete that is half of a change of the key */
    struct yyjson_val *event;   /* NULL = the value is no change event */
    bool has_lost_types;        /* its schema doesn't tell all that Debezium knew */
    bool is_debezium;           /* an event, or what ExtractNewRecordState has left of one */

    const struct input_record *record;
    const char *topic;
    int32_t partition;

    /* The change's own. */
    struct yyjson_doc *docs[CHANGE_DOCS_MAX];
    size_t doc_count;
    struct yyjson_val *whole; /* the value with all its envelopes, once somebody has asked */
    struct field_type types[2];
};

/* Connect's schemas that were seen last. Each record of a topic has the same few kilobytes, so they
 * are recognised by their bytes, and only the payload is parsed. Zero at first. */
struct change_schemas {
    struct known_schema **items; /* the last one used first */
    size_t count;
};

void change_schemas_deinit(struct change_schemas *schemas);

/* Reads the record at `index`. Its types hold until the next call with these schemas. `schemas`
 * NULL: no envelope is taken off. */
void change_read(struct change *change, struct change_schemas *schemas, const struct batch *batch,
                 const struct records *records, size_t index);
void change_deinit(struct change *change); /* accepts zero */

static inline bool change_part_is_null(const struct change_part *part)
{
    return part->json == NULL && part->text.size < 0;
}

/* A member of an envelope, such as `op`; NULL = none has it. */
struct yyjson_val *change_envelope_member(struct change *change, const char *name);
bool change_is_envelope_name(const char *name, size_t size);

enum change_connector { CONNECTOR_OTHER, CONNECTOR_MYSQL, CONNECTOR_MARIADB };

/* Which of Debezium's connectors has written the record. */
enum change_connector change_connector(const struct change *change);

/* Debezium sends a change of a key as a delete and an insert. Returns that insert's old key, as
 * JSON; null for any other record. */
struct bytes change_old_key(const struct input_record *record);

/* ---- JSON as records have it ---- */

/* Reads all that SQLite takes for JSON, so that one odd string doesn't cost a record its other
 * fields. Bytes that aren't UTF-8 stay, and half a UTF-16 pair becomes such bytes. Numbers keep
 * their digits. NULL: it isn't JSON. */
struct yyjson_doc *change_json_read(struct bytes text);

/* The text of a field's name, which is never NULL. */
const char *change_json_name(struct yyjson_val *name);

/* A value of such a document as JSON; the caller frees it. `size_out` may be NULL. */
char *change_json_write(struct yyjson_val *value, size_t *size_out);

#endif
