/* What a topic's change events tell of the table that they come from. The job keeps it as JSON, so
 * that it notices a migration also across a restart. With source.database it also writes the JSON
 * to the table oncesink_source, where oncesink-recover compare and repair read it:
 *
 *     {"connector": "postgresql", "db": "shop", "schema": "public", "table": "orders",
 *      "has_schema": true, "key": ["id"],
 *      "fields": [{"name": "id", "type": "int32", "required": true},
 *                 {"name": "iban", "type": "string", "masked": true}, …]}
 *
 * source_table.c has the other members. One that is missing is false, zero or "". Later releases
 * must read this form. Any thread. */
#ifndef SOURCE_TABLE_H
#define SOURCE_TABLE_H

#include "base/err.h"
#include "base/strlist.h"
#include "formats/field_type.h"

#include <stdint.h>

struct source_field {
    char *name;
    enum field_kind kind; /* of a list, that of its items; FIELD_ANY = no schema tells it */
    bool is_list;
    int digits, precision; /* as in struct field_type */
    bool is_required;
    bool is_masked; /* the connector masks, hashes or truncates its values */
    bool has_default;
    char *labels; /* as in struct field_type */

    /* What migrations have done to it. */
    enum field_kind old_kind; /* before its type changed last; FIELD_ANY = it never did */
    bool has_joined_key;      /* the key didn't have it at first */
    bool has_left_key;        /* the key had it once */
};

/* When an event happened in the source. */
struct source_position {
    int64_t time_ms;
    int64_t order; /* among the events of one millisecond */
};

/* Where an event is in the source's log. PostgreSQL's transactions overlap there, and come in the
 * order of their commits. MySQL's positions begin again in each file. */
struct log_position {
    struct source_position at;
    int64_t part; /* grows with each transaction, or with each file; 0 = the event doesn't tell */
};

/* Zero is empty. The names are owned. */
struct source_table {
    char *connector, *db, *schema, *table; /* as the events' `source` has them */
    char *prefix;                          /* its `name`, which is the connector's topic.prefix */
    char *old_db;                          /* before the database was renamed; "" = it never was */
    bool has_schema;                       /* without one, the fields are those that were seen */
    bool shows_masks;                      /* the events' format would tell `is_masked` */
    bool has_several_sources;              /* events of other tables came in this topic, too */
    bool mixes_tables;                     /* … and a sign has told that they have other fields */
    bool shares_keys;                      /* a sign has told that other topics may hit its rows */
    bool keeps_old_forms;                  /* the copy has a form (table/def/table_form.h) */
    bool lacks_soft_deletes;               /* … by which kafka_deleted gets its field */
    struct strlist key;                    /* the names of the key's fields; none = it has no key */
    struct source_field *fields;
    size_t count;
    struct source_position since;    /* of the event that has told the key and the fields */
    struct source_position snapshot; /* of the last full snapshot; zero = none was seen */
};

void source_table_deinit(struct source_table *source);

/* NULL = it has no field of that name. */
const struct source_field *source_table_field(const struct source_table *source, const char *name);

/* How many of the fields of `a` are in `b`, too. */
size_t source_table_count_common(const struct source_table *a, const struct source_table *b);

static inline bool source_position_is_after(struct source_position a, struct source_position b)
{
    return a.time_ms != b.time_ms ? a.time_ms > b.time_ms : a.order > b.order;
}

/* For `db`, `schema` and `table`. An empty name is unknown: a flattened event may lack it. */
bool source_names_differ(const char *a, const char *b);

/* Adds what another process knows of the same topic: the later key and fields count. Takes what
 * `other` owns. */
void source_table_merge(struct source_table *source, struct source_table *other);

/* Equal descriptions give equal texts. The caller frees it. */
char *source_table_write(const struct source_table *source);

/* False: the text is no such JSON. */
MUST_CHECK bool source_table_read(const char *json, struct source_table *source_out);

#endif
