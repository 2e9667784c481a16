/* A record, read as a change of a row.
 *
 *     {"schema":…,"payload":…}                 Kafka Connect's envelope: it gives the types
 *         {"before":…,"after":…,"op":"u"}      Debezium's change event: it says what happened
 *             {"id":1,"name":"tea"}            the row
 *
 * The two outer layers are optional. A record's key can have Connect's envelope, but is never a
 * change event. Main thread. */
#ifndef CHANGE_H
#define CHANGE_H

#include "base/buffer.h"
#include "protocol/records.h"
#include "table/change/source_table.h"

struct yyjson_doc;
struct yyjson_val;

/* ExtractNewRecordState can write a delete as the old row with this field. */
#define CHANGE_DELETED_FIELD "__deleted"
/* Its add.fields = op adds this one. */
#define CHANGE_OP_FIELD "__op"
/* ByLogicalTableRouter adds this field to the key. It names the table in the source. */
#define CHANGE_ROUTER_FIELD "__dbz__physicalTableIdentifier"

enum change_op {
    CHANGE_WRITE,  /* an insert, a snapshot's row, or a row that isn't in an event */
    CHANGE_UPDATE, /* an update event; `before` may have the old row */
    CHANGE_DELETE, /* a delete event; `before` may have the old row */
    CHANGE_TOMBSTONE,
    CHANGE_TRUNCATE,
};

/* The record's key, or one of its row images (`after`, `before`). */
struct change_part {
    struct yyjson_val *json; /* NULL: it is null, or no JSON */
    /* The record's bytes, or the string that was inside an envelope. Null if the envelope had other
     * JSON than a string, or if the part is null. */
    struct bytes text;
    const struct field_type *type; /* NULL = it has no schema */
    bool is_string;                /* `text` was a JSON string, even if it looks like a number */
};

enum change_snapshot {
    SNAPSHOT_NONE,
    SNAPSHOT_INCREMENTAL,
    SNAPSHOT_FIRST, /* a table's first row in a full snapshot */
    SNAPSHOT_LATER, /* any other row of one */
};

/* What a change event tells of its origin: Debezium's `source`, as typed values. A flattened event
 * (ExtractNewRecordState) has what add.fields has copied, such as `__table` or `__source_table`.
 * NULL or 0 = the record doesn't tell. The texts are valid as long as the change is, and needn't be
 * UTF-8. */
struct change_source {
    const char *prefix; /* the connector's topic.prefix */
    const char *db, *schema, *table;
    enum change_snapshot snapshot;
    int64_t time_ms;   /* when the source made the change */
    uint32_t xid;      /* PostgreSQL's txId, without its epoch */
    const char *file;  /* MySQL's binary log */
    int64_t server_id; /* MySQL's */
    struct log_position position;

    /* A flattened event has none of these. */
    struct bytes connector;
    struct bytes lsn_text; /* as it is written: not each connector's is a number */
    int64_t lsn;
    bool has_sequence;       /* PostgreSQL's */
    int64_t last_commit_lsn; /* the end of the transaction before; 0 in the connector's first */
};

enum { CHANGE_DOCS_MAX = 9, CHANGE_ROOM_BYTES = 8 << 10 };

struct change {
    enum change_op op;
    struct change_part key, row, before;
    struct change_part new_key; /* from the header of a delete that changes a primary key */
    struct yyjson_val *event;   /* NULL = the value is no change event */
    bool has_lost_types;        /* the format (Protobuf) has dropped Debezium's logical types */
    bool has_false_schema;      /* the value's envelope has a `schema` such as "orders.v1" */
    bool may_lack_utf8;         /* its JSON may have a string that isn't UTF-8 */
    bool is_decoded;       /* the value's types come from value.format, and not from an envelope */
    bool is_debezium;      /* an event, or what ExtractNewRecordState has left of one */
    bool is_snapshot_read; /* the event's `op` is "r" */

    /* Records with the same number have the same schema; 0 = there is none. */
    uintptr_t key_schema, value_schema;
    const char *schema_name; /* of the value: its record, union branch or message; NULL = none */

    const struct input_record *record;
    const char *topic;
    int32_t partition;

    /* Private to this folder. */
    bool has_read_source;
    size_t doc_count, room_used;
    const struct records *records;
    struct bytes value;       /* put together on demand, if the record has only a part of it */
    struct yyjson_val *whole; /* the value with its envelopes; parsed on demand */
    /* These come last, and aren't cleared for each record. */
    struct change_source source;
    struct yyjson_doc *docs[CHANGE_DOCS_MAX];
    alignas(max_align_t) char room[CHANGE_ROOM_BYTES]; /* for the documents of a small record */
};

/* A cache of Connect's schemas. Each record of a topic repeats the same few kilobytes of schema, so
 * the cache compares these bytes, and only the payload is parsed. Zero at first. */
struct change_schemas {
    struct known_schema **items; /* the most recently used first */
    size_t count;
    uintptr_t last_number;
    bool has_string_keys; /* the owner sets it for key.format = string: keys aren't parsed */
};

void change_schemas_deinit(struct change_schemas *schemas);

/* Parses the record at `index`. The change's types are valid until the next call with these
 * schemas. If `schemas` is NULL, envelopes aren't unwrapped (FORM_KEEPS_ENVELOPE). */
void change_read(struct change *change, struct change_schemas *schemas, const struct batch *batch,
                 const struct records *records, size_t index);
void change_deinit(struct change *change); /* accepts zero */

/* The record's whole value, which record->value may not be. Valid until change_deinit. */
struct bytes change_value(struct change *change);

/* The row image that has all fields of the source's table; NULL = the record has none. MongoDB's
 * documents come as strings, and each has fields of its own. */
const struct change_part *change_full_image(const struct change *change);

static inline bool change_writes_row(const struct change *change)
{
    return change->op == CHANGE_WRITE || change->op == CHANGE_UPDATE;
}

static inline bool change_part_is_null(const struct change_part *part)
{
    return part->json == NULL && part->text.size < 0;
}

/* A member of the change event or of Connect's envelope, such as `op`; NULL = neither has it. */
struct yyjson_val *change_envelope_member(struct change *change, const char *name);
bool change_is_envelope_name(const char *name, size_t size);

/* Never NULL. The first call reads it, so a record costs nothing if nobody asks. */
const struct change_source *change_source(const struct change *change);

/* False: the record doesn't tell its position in the source's log, or is a snapshot's row. */
bool change_position(const struct change *change, struct log_position *position_out);

/* The name of the connector that has written the record, such as "postgresql"; null = the record
 * doesn't tell. */
struct bytes change_connector_name(const struct change *change);
bool change_is_from_postgres(const struct change *change);

enum change_connector { CONNECTOR_OTHER, CONNECTOR_MYSQL, CONNECTOR_MARIADB };

/* Which of Debezium's connectors has written the record. */
enum change_connector change_connector(const struct change *change);

/* Debezium sends a change of a primary key as a delete and an insert. For that insert, returns the
 * old key as JSON. Returns null for any other record. */
struct bytes change_old_key(const struct input_record *record);

/* The value of the header __debezium.NAME; null = the record has none. */
struct bytes change_header(const struct input_record *record, const char *name);

/* ---- JSON as records have it ---- */

/* Parses whatever SQLite accepts as JSON, so that one invalid string doesn't cost a record its
 * other fields. Invalid UTF-8 is kept, and a lone UTF-16 surrogate becomes three such bytes.
 * Numbers keep their digits. NULL: the text isn't JSON. */
struct yyjson_doc *change_json_read(struct bytes text);
bool change_json_is_valid(struct bytes text);

/* True: all strings and names in the value are UTF-8. */
bool change_json_is_utf8(struct yyjson_val *value);

/* The text of a field's name, which is never NULL. */
const char *change_json_name(struct yyjson_val *name);

/* The bytes of a string, or the digits of a number. `at` is NULL for any other value. */
struct bytes change_json_text(struct yyjson_val *value);

/* True: the value is a string in base64, and its bytes were appended. */
bool change_json_read_base64(struct yyjson_val *value, struct buffer *out);

/* A value of such a document as JSON; the caller frees it. `size_out` may be NULL. */
char *change_json_write(struct yyjson_val *value, size_t *size_out);

/* Appends that JSON. */
void change_json_put(struct yyjson_val *value, struct buffer *out);

#endif
