/* A table's definition, from the catalog of PostgreSQL or of the ledger's SQLite. Both catalog
 * queries return the same JSON, which the ledger can store:
 *
 *     {"name": "sales.orders",          for SQL
 *      "database": true,                it is PostgreSQL's
 *      "columns": [{"name": "id", "type": "numeric(12,2)", "default": "0", "required": true}, …],
 *      "keys": [{"columns": ["id"], "primary": true}, …]}
 *
 * table_def.c has the other members; a missing one counts as false. Main thread. */
#ifndef TABLE_DEF_H
#define TABLE_DEF_H

#include "protocol/records.h"
#include "table/def/dialect.h"
#include "table/def/warning.h"

enum column_kind {
    COLUMN_OTHER, /* any other type of PostgreSQL: it parses the text itself */
    COLUMN_ANY,   /* SQLite's: it keeps whatever it gets */
    COLUMN_TEXT,
    COLUMN_BOOLEAN,
    COLUMN_INTEGER,
    COLUMN_REAL,
    COLUMN_DECIMAL,
    COLUMN_BYTES,
    COLUMN_JSON,
    COLUMN_HSTORE,
    COLUMN_DATE,
    COLUMN_TIME,
    COLUMN_TIMESTAMP,
    COLUMN_INSTANT, /* timestamptz */
    COLUMN_INTERVAL,
    COLUMN_BITS,
    COLUMN_POINT,
    COLUMN_GEOMETRY,
    COLUMN_UUID,
};

/* Types of COLUMN_OTHER for which Debezium sends an object. */
enum column_shape {
    SHAPE_NONE,
    SHAPE_BOX,
    SHAPE_LSEG,
    SHAPE_PATH,
    SHAPE_POLYGON,
    SHAPE_CIRCLE,
    SHAPE_LINE,
    SHAPE_SPARSEVEC,
};

/* Where a column's value comes from. The column's name decides. From FROM_RAW on, earlier releases
 * have given such a column a field, so table_def_take_column must be called, too. */
enum column_source {
    FROM_FIELD,
    FROM_TOPIC, /* kafka_topic, and so on */
    FROM_PARTITION,
    FROM_OFFSET,
    FROM_TIMESTAMP,
    FROM_KEY,
    FROM_VALUE,
    FROM_DELETED,
    FROM_RAW,     /* only with output.table.rules = append */
    FROM_SCHEMA,  /* the same */
    FROM_BASE64,  /* the same */
    FROM_HEADERS, /* only with output.table.headers = store */
    COLUMN_SOURCES,
};

/* Whether the database generates the column's values. */
enum column_generation {
    GENERATED_NEVER,
    GENERATED_BY_DEFAULT, /* an identity that accepts values; SQLite's INTEGER PRIMARY KEY */
    GENERATED_ALWAYS,     /* an identity that needs OVERRIDING SYSTEM VALUE for that */
    GENERATED_STORED,     /* from other columns */
};

enum { COLUMN_NO_SIZE = -10000 };

struct column {
    const char *name;
    size_t name_size;
    char *sql_name;           /* in quotes */
    const char *type;         /* for a domain, its base type */
    const char *cast;         /* PostgreSQL's: the type for a cast that doesn't truncate */
    const char *equals;       /* its type's operator: "=", unless that needs its schema */
    const char *default_expr; /* its default, as SQL; NULL = it has none */
    enum column_kind kind;
    enum column_shape shape;
    bool is_list; /* an array, of items of that kind */
    int size;     /* a decimal's scale, a time's digits of a second, a bit string's length */
    enum column_source source;
    enum column_generation generation;
    bool is_required; /* NOT NULL */
    bool is_checked;  /* a CHECK constraint uses it */
    bool is_strict;   /* SQLite's: the table is STRICT */
    bool is_literal;  /* a text type whose values are equal only if their bytes are */
    bool is_domain;
    bool is_partition_key;     /* PostgreSQL then demands it in the primary key */
    struct yyjson_val *labels; /* of an enum; else NULL */
    uint64_t subject;          /* of warnings; another type is another subject */

    /* What the job has seen so far. */
    bool has_field;      /* some record had a field of this name */
    bool is_near_miss;   /* near_miss_judge has let the job go on */
    int misfits;         /* its last values that it couldn't take, less those that it could */
    uint64_t field_hash; /* of its field's whole name, if that may be truncated; 0 = none came */
};

/* The primary key, or a unique index. */
struct table_key {
    size_t *columns;
    size_t count;
    bool is_primary;
    bool is_deferrable;
};

/* How far rows may be reordered and grouped (rounds.h), so that the table still ends up as if they
 * came one by one. */
enum table_order {
    ORDER_FREE,   /* rows with different keys are independent */
    ORDER_KEPT,   /* not so: the table has another unique index, or a foreign key to itself */
    ORDER_SINGLE, /* a trigger must see each row: one statement for each */
};

/* A field that most records have at this position, for row_match_usual. */
struct usual_field {
    char *name;
    size_t name_size;
    const struct column *column; /* NULL = it has none */
    bool is_excluded;
};

/* What only PostgreSQL's catalog tells. */
struct table_in_postgres {
    enum table_order order;
    bool is_ordered_by_keys; /* its rows depend on each other through `keys` alone */
    bool takes_copy;         /* COPY works: not for a view, or with row security */
    /* The table has constraints that only writing a row can test: a CHECK, a domain, a partition's
     * bounds. NOT NULL and the length of a varchar don't count here. */
    bool has_row_checks;
    bool has_children; /* other tables inherit from it, and aren't its partitions */
    bool shows_xmin;   /* it has this system column, and the job may read it */
    bool is_utc;       /* the session's time zone is UTC */
    bool has_refused;  /* several rows of the last batch: see postgres_search.c */
    bool is_foreign;
    const char *unlogged; /* the table or a partition that is UNLOGGED; NULL = none */
    const char *limited;  /* commands that row security limits, as in pg_policy.polcmd; or NULL */
    size_t dropped_count; /* dropped columns, which still count for the limit of columns */
    int64_t id;
    char *primary_name;          /* of the primary key's constraint, in quotes; NULL = unknown */
    const char *primary_table;   /* has that constraint: a partition may have its parent's */
    struct yyjson_val *parents;  /* ids of the tables that its foreign keys point to */
    struct yyjson_val *cascades; /* … of those among them whose deletes change its rows */
    struct yyjson_val *bases;    /* … of those that it inherits from, or is a partition of */
    /* Of the job that writes with this definition, for coerce_value; NULL = none does. */
    const struct table_settings *settings;
};

/* Where a type of value has bytes (table/row/base64_paths.c). */
struct base64_paths {
    const struct field_type *type;
    char *text;     /* such as "$.photo, $.parts[*].hash"; NULL = nowhere */
    bool is_nested; /* some are inside an object, an array or a union */
};

/* What the job has learned from the records. */
struct table_cache {
    struct table_key source_key; /* the primary key without what partitioning has added */
    bool has_used_source_key;    /* no setting has said whether that key finds the rows */
    bool has_delete_events;      /* so a tombstone only repeats a delete */
    bool has_plain_rows;         /* a record was no change event, or a flattened one */
    struct usual_field *usual_fields;
    size_t usual_count;
    const struct field_map *usual_map; /* the one that `usual_fields` hold for */
    struct base64_paths *base64;       /* one for each type of value */
    size_t base64_count;
};

struct table_def {
    /* From the catalog. */
    char *text; /* the JSON */
    struct yyjson_doc *doc;
    const char *name;
    const char *root_name; /* of a partition's root, where columns are altered; else `name` */
    uint64_t subject;      /* of warnings; the same for each definition of the table */
    const struct dialect *dialect;
    struct column *columns;
    size_t count;
    uint64_t name_bits; /* a Bloom filter of the columns' names: many fields have no column */
    struct column *parts[COLUMN_SOURCES]; /* the kafka_* columns; NULL = there is none */
    struct table_key *keys;               /* the primary key first, if there is one */
    size_t key_count;
    bool may_replace_columns; /* SQLite's: it has no trigger, and isn't from the user's SQL */
    struct table_in_postgres postgres;

    /* From the settings. */
    bool is_appended;      /* output.table.rules = append */
    bool is_jdbc;          /* output.table.rules = jdbc */
    struct field_map *map; /* of the topic whose record is read; NULL = there is no mapping */

    /* From the ledger, and from SQLite's catalog. */
    unsigned form;   /* bits of enum table_form (table_form.h) */
    bool pads_times; /* SQLite's: its declaration has DDL_PADS_TIMES */

    struct table_cache cache;
};

/* NULL: the text is no such JSON. */
struct table_def *table_def_new(const char *json);
void table_def_free(struct table_def *def); /* accepts NULL */
void table_def_forget_usual(struct table_def *def);

/* `def` replaces `old`. Copies what the job has seen, for the table and for each column whose type
 * is unchanged. Either may be NULL. */
void table_def_inherit(struct table_def *def, const struct table_def *old);

/* The table has changed. If `old` has another oid, as before a restore, only the columns' names and
 * types count. */
bool table_def_differs(const struct table_def *def, const struct table_def *old);

/* The column of that name; NULL = there is none. Case always counts here. The search
 * begins at the index `near`. PostgreSQL truncates long names, so `name` is truncated too. */
struct column *table_def_column(const struct table_def *def, const char *name, size_t size,
                                size_t near);

static inline struct column *table_def_find(const struct table_def *def, const char *name)
{
    return table_def_column(def, name, strlen(name), 0);
}

/* A column whose name is `name` with other capitals; NULL = there is none. */
const struct column *table_def_column_alike(const struct table_def *def, const char *name);

/* NULL = it has none. */
const struct table_key *table_def_primary(const struct table_def *def);

/* A field without a column isn't lost: kafka_value or kafka_raw has it. */
static inline bool table_def_keeps_value(const struct table_def *def)
{
    return def->parts[FROM_VALUE] != NULL || def->parts[FROM_RAW] != NULL;
}

/* What a column of that name gets, whatever its capitals are. */
enum column_source column_source_of(const char *name);

/* The name of the kafka_ column for that source. */
const char *column_source_name(enum column_source source);

/* If the table has that column, it gets that part of the record from now on, and no field. */
void table_def_take_column(struct table_def *def, enum column_source source);

bool table_key_has(const struct table_key *key, size_t column); /* accepts NULL */

/* The same for one of def's columns. The key and the column may be NULL. */
static inline bool table_def_key_has(const struct table_def *def, const struct table_key *key,
                                     const struct column *column)
{
    return column != NULL && table_key_has(key, (size_t)(column - def->columns));
}

/* The column is in the primary key, or in a unique index. */
bool table_def_is_in_key(const struct table_def *def, const struct column *column);

/* The table is partitioned by some of its columns. */
bool table_def_has_partition_key(const struct table_def *def);

/* A foreign key of `def` points to `parent`, which is another table. */
bool table_def_refers_to(const struct table_def *def, const struct table_def *parent);

/* That foreign key has ON DELETE CASCADE, SET NULL or SET DEFAULT. */
bool table_def_cascades_from(const struct table_def *def, const struct table_def *parent);

/* `def` is a partition of `base`, or inherits from it. */
bool table_def_is_part_of(const struct table_def *def, const struct table_def *base);

/* True: `text` is the only spelling of its value in this column, so keys can be compared as bytes.
 * False if that isn't certain: 07 is 7. */
bool column_tells_apart(const struct column *column, struct bytes text);

/* The name of its type begins so, as "numeric(10,2)" does with "numeric(". */
bool column_type_begins(const struct column *column, const char *beginning);

#endif
