/* The input records of a batch, held in memory for SQL. Plain data; main thread. */
#ifndef RECORDS_H
#define RECORDS_H

#include "base/mem.h"
#include "formats/avro_choices.h"
#include "formats/field_type.h"
#include "protocol/batch.h"

#include <string.h>

/* A zero byte stands behind the bytes, and isn't counted. */
struct bytes {
    const char *at;
    int64_t size; /* −1 = null; an empty value isn't null */
};

/* FNV-1a. Begin with BYTES_FNV_FIRST. Ledgers store its values (repeats.h), so it must never
 * change, and base/hash.h is no substitute. */
#define BYTES_FNV_FIRST UINT64_C(14695981039346656037)

static inline uint64_t bytes_fnv(uint64_t hash, struct bytes bytes)
{
    for (int64_t i = 0; i < bytes.size; i++) {
        hash = (hash ^ (unsigned char)bytes.at[i]) * UINT64_C(1099511628211);
    }
    return hash;
}

/* gcc takes a function that only prefetches for one without effect, and drops its calls. */
#define PREFETCHES __attribute__((always_inline)) inline

/* The processor loads their beginning and end, for later. Between these it goes on by itself. */
static PREFETCHES void bytes_prefetch(struct bytes bytes)
{
    enum { CACHE_LINE = 64, BYTES_MAX = 512 };

    for (int64_t at = 0; at < bytes.size && at < BYTES_MAX; at += CACHE_LINE) {
        __builtin_prefetch(bytes.at + at);
    }
    if (bytes.size > 0) { /* they needn't begin with a line, so they may reach into one more */
        __builtin_prefetch(bytes.at + bytes.size - 1);
    }
}

enum record_fate {
    RECORD_IN_BATCH,
    RECORD_LEAVING, /* set aside by the statement that runs: that one still sees it */
    RECORD_SET_ASIDE,
    RECORD_GIVEN_UP, /* the same, before the SQL ran */
};

struct input_record {
    struct bytes key, value;
    struct bytes headers; /* packed (packed_headers.h has the layout); null = none */
    int64_t offset;
    int64_t timestamp_ms;
    uint32_t range;                  /* index into the batch's ranges */
    int32_t leader_epoch;            /* −1 = unknown */
    enum record_fate fate : 8;       /* small, as there are many records */
    bool key_is_text, value_is_text; /* SQL has looked, and found no zero byte in it */
    bool key_is_excluded : 1;        /* it equals a value that exclusion_cut has removed */
    bool key_needs_hash : 1;         /* it equals a value that hashing_apply has replaced */
    bool is_hashed : 1;              /* by hashing_apply */
    /* 0 = key and value are the record's raw bytes; else records_raw has these, and SQL sees what
     * was made of them */
    uint32_t raw;
    /* 0 = `value` is whole. Else it lacks its beginning, Connect's schema: see records_add_short */
    uint32_t schema;
};

/* What the serde has made of a key or a value. */
struct translated {
    struct bytes text;
    const struct field_type *type; /* as in struct raw_bytes */
    const char *schema_name;       /* the same */
    bool is_unquoted;
};

/* What a record has in Kafka, where SQL sees something else. */
struct raw_bytes {
    struct bytes key, value;
    const char *fault; /* why nothing could be made of them; NULL = it could */
    /* What their schemas say about the JSON; NULL = they have none. Borrowed from the serde,
     * which keeps them until it is closed. */
    const struct field_type *key_type, *value_type;
    /* The full name of the value's record, union branch or message; NULL = none. Borrowed, too. */
    const char *schema_name;
    /* The key's JSON was one string, and SQL sees its text. Then 123 and null are texts. */
    bool key_is_unquoted;
};

/* How the statement that runs reads the records: it tells which record a row has come from. */
struct records_scan {
    unsigned cursors; /* that are open */
    unsigned columns; /* which they read, a bit for each */
    bool is_mixed;    /* a row may have come from another record than the one that was read last */
    bool is_straight; /* the last row for `output` was surely made of that record */
};

/* Zero at first. */
struct records {
    struct input_record *items; /* by range and offset, once they are sorted */
    size_t count;
    size_t room;
    bool is_unsorted;
    struct raw_bytes *raw; /* of the items that have some */
    size_t raw_count, raw_room;
    size_t faults;         /* so many can't be read */
    struct bytes *schemas; /* the beginnings of values */
    size_t schema_count;
    uint32_t *last_schemas; /* of each range, as in a record */
    size_t last_schema_count;
    size_t left_out;             /* bytes that the values lack */
    struct arena bytes;          /* of the items */
    struct avro_choices choices; /* of their unions */
    struct records_text *texts;  /* a hash table for records_find_text; NULL until that is called */
    size_t text_room;            /* a power of two */
    struct records_scan scan;
};

void records_deinit(struct records *records);

/* Room for so many: they needn't be moved as they come. */
void records_reserve(struct records *records, size_t count);

/* A copy that lasts as long as the records. */
struct bytes records_copy(struct records *records, struct bytes bytes);

/* Adds a record behind those of its range, and copies its bytes. */
void records_add(struct records *records, const struct input_record *record);

/* The same, but each schema of Kafka Connect is held once. JsonConverter begins each value with the
 * same few kilobytes, up to "payload". The record's `value` is only the rest. */
void records_add_short(struct records *records, const struct input_record *record);

/* The whole value of such a record; the caller frees its bytes. */
struct bytes records_whole_value(const struct records *records, const struct input_record *record);

/* Gives the record its whole value, which lasts as long as the records. Returns the record. */
const struct input_record *records_make_whole(struct records *records, size_t index);

/* SQL sees `key` and `value` in place of the record's raw bytes, which stay beside them. Copies
 * them, unless they are the end of those bytes. `fault`: why SQL can't see the record; NULL = it
 * can. Once for each record, before records_sort. */
void records_translate(struct records *records, size_t index, struct translated key,
                       struct translated value, const char *fault);

/* What the record has in Kafka, if its value is whole. */
struct raw_bytes records_raw(const struct records *records, const struct input_record *record);

/* Puts the ranges one behind the other. `ranges`: how many there are. */
void records_sort(struct records *records, size_t ranges);

enum { RECORDS_AHEAD = 12 }; /* so many are worked on while one comes from memory */

/* For a loop over all records that is at `index`: the processor loads the bytes of a later one. A
 * batch is larger than its cache. */
void records_prefetch(const struct records *records, size_t index);

/* Index of the record, or −1. They must be sorted. */
int64_t records_find(const struct records *records, size_t range, int64_t offset);

/* A statement begins to read the records with one more cursor, or ends that. */
struct records_scan *records_scan_open(struct records *records);
void records_scan_close(struct records_scan *scan);

/* A translated record of which SQL sees that key and that value; NULL for either = any. NULL: there
 * is none, or there are several that differ there in their raw bytes. They must be sorted. */
const struct input_record *records_find_text(struct records *records, const struct bytes *key,
                                             const struct bytes *value);

static inline bool bytes_are_equal(const struct bytes *a, const struct bytes *b)
{
    return a->size == b->size && (a->size <= 0 || memcmp(a->at, b->at, (size_t)a->size) == 0);
}

/* How many are of that range. They must be sorted. */
size_t records_count_range(const struct records *records, size_t range);

/* How much memory they take. Each record may become a dead letter, and is made whole then. So this
 * is at least a quarter of their whole size. */
size_t records_size(const struct records *records);

#endif
