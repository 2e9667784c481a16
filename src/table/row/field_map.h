/* What the mapping (mapping.h) makes of one topic's fields, for its table as it is now. The mapping
 * is asked when a field first appears, and later records find the answer here.
 *
 *     field_map_bind ─► field_map_check_table ─► for each record: field_map_find for its fields,
 *                                                then field_map_check_record
 *
 * A job without a mapping has NULL for a map. Main thread. */
#ifndef FIELD_MAP_H
#define FIELD_MAP_H

#include "table/change/change.h"
#include "table/def/mapping.h"
#include "table/def/table_def.h"

enum { FIELD_MAP_BUCKETS = 128 };

struct mapped_field {
    char *name;
    size_t name_size;
    char *column_name;     /* truncated, as the database does it */
    struct column *column; /* NULL = the table lacks it, or the field is excluded */
    bool is_excluded;
    bool is_displaced; /* `rename` gives its column to another field, and doesn't name this one */
    char *misspelt;    /* as mapping_misspelt gives it */

    /* Private to field_map.c. */
    bool is_in_exclude, is_in_rename;
    bool shares_column; /* with a field that came earlier */
    struct mapped_field *next;
};

struct field_map {
    const struct config *config;
    struct mapping_scope scope;
    struct strlist key_fields;   /* of output.table.key.fields */
    const struct table_key *key; /* the table's key of these fields; NULL = it has none */
    struct field_type types;     /* as mapping_types gives them */
    bool may_exclude;            /* `exclude`, `include` or `hash` is set */
    struct strlist paths;   /* of `exclude`, as mapping_paths gives them; then those of `hash` */
    size_t cut_count;       /* so many are of `exclude` */
    bool hashes_key;        /* `hash` has kafka_key, which means a key without fields */
    bool has_hashed_key;    /* the table's key is one column, and its field is hashed */
    uint32_t path_initials; /* field_map_initial of each of them that has a dot */
    bool has_records;       /* with fields, since the start */

    /* Private to field_map.c. */
    const struct dialect *dialect;
    const struct table_def *def;
    struct strlist met_paths;
    bool *is_spared;   /* for each column */
    bool has_included; /* `include` names a column */
    bool has_excluded; /* a field has come that is left out */
    bool has_doubts;   /* some field shares its column, or is misspelt in the settings */
    struct mapped_field *buckets[FIELD_MAP_BUCKETS];
    size_t count;
    struct mapped_field *overflow; /* the last field for which the map had no room */
};

/* A bit for the name's first letter, whatever its case. */
static inline uint32_t field_map_initial(const char *name)
{
    return UINT32_C(1) << (name[0] & 31);
}

/* NULL: there is no mapping. Borrows its arguments. `route`: as in struct mapping_scope. */
struct field_map *field_map_new(const struct config *config, const struct dialect *dialect,
                                const char *topic, const char *route);
void field_map_free(struct field_map *map); /* accepts NULL */

/* The table has a new definition, which gets this map. Either may be NULL. */
void field_map_bind(struct field_map *map, struct table_def *def);

/* Never NULL. Valid until the next call. */
const struct mapped_field *field_map_find(struct field_map *map, const char *name, size_t size);

/* A record has had a nested field at this one of `paths`. */
void field_map_meet_path(struct field_map *map, const char *path);

/* A field of that name has come since field_map_bind, or field_map_meet_path was called for it. */
bool field_map_has(const struct field_map *map, const char *name);

/* `include` leaves fields out, and names none of the table's columns. Accepts NULL. */
bool field_map_includes_nothing(const struct field_map *map);

/* True: the table gets the fields of a record's key. */
bool field_map_takes_key(const struct field_map *map);

/* ERR_SETTINGS: a record would lose its route when it is rewritten, and a run may be repeated.
 * Accepts NULL. */
MUST_CHECK bool field_map_check_route(const struct field_map *map, struct err *err);

/* ERR_SETTINGS: the table contradicts the lists, or output.table.key.fields. Accepts NULL. */
MUST_CHECK bool field_map_check_table(const struct field_map *map, struct err *err);

/* ERR_DECISION: two of the record's fields meet in one column, an entry misspells one, or its key
 * has an excluded field. */
MUST_CHECK bool field_map_check_record(struct field_map *map, const struct change *change,
                                       struct err *err);

/* ---- with or without a map ---- */

/* `def` may be NULL. */
static inline struct mapping_scope table_def_scope(const struct table_def *def,
                                                   const struct config *config, const char *topic)
{
    const bool is_partition = def != NULL && def->root_name != def->name;

    return (struct mapping_scope){
        .config = config, .topic = topic, .root = is_partition ? def->root_name : NULL};
}

/* As table_def_column, but for a field's name. */
static inline struct column *table_def_field_column(const struct table_def *def, const char *name,
                                                    size_t size, size_t near)
{
    return def->map == NULL ? table_def_column(def, name, size, near)
                            : field_map_find(def->map, name, size)->column;
}

/* Valid as field_map_find's result is. */
static inline const char *field_map_column_name(struct field_map *map, const char *name)
{
    return map == NULL ? name : field_map_find(map, name, strlen(name))->column_name;
}

static inline bool field_map_excludes(struct field_map *map, const char *name)
{
    return map != NULL && map->may_exclude && field_map_find(map, name, strlen(name))->is_excluded;
}

/* True: the column at `index` belongs to an excluded field, so no statement writes it. */
static inline bool field_map_spares(const struct table_def *def, size_t index)
{
    return def->map != NULL && def->map->is_spared[index];
}

/* The types that output.table.types gives to columns; NULL = it gives none. */
static inline const struct field_type *field_map_types(const struct field_map *map)
{
    return map == NULL || map->types.count == 0 ? NULL : &map->types;
}

/* The key that output.table.key.fields names; NULL = it names none. */
static inline const struct table_key *field_map_key(const struct table_def *def)
{
    return def->map == NULL ? NULL : def->map->key;
}

/* The name of the field's new column; "" if the field's name has a zero byte. With
 * output.table.rules = append also for a name such as kafka_deleted, whose column would change what
 * the table gets. */
const char *field_map_new_column(struct field_map *map, struct yyjson_val *name, bool is_appended);

/* False: the table can't have a column for this field, because of its name, or as it is full. */
bool field_map_may_add(const struct table_def *def, struct yyjson_val *name);

#endif
