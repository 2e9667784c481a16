/* The *mapping* turns a topic and its fields into a table and its columns: output.table.match,
 * names, rename, exclude, include and key.fields.
 *
 * An entry of these lists is FIELD or TABLE.FIELD, as the records spell them. TABLE is the topic's
 * name or the name of the table that it fills, or the end of either behind a dot. An entry with a
 * table wins over one without. A partitioned table's entry in `exclude` covers its partitions.
 * In `exclude`, FIELD may be a path such as $.items[*].card, and TABLE.FIELD is a path, too.
 *
 * Of `config`, only output_table and table are read. The functions parse the lists, so don't call
 * them for each record. The caller frees what they return. Any thread. */
#ifndef MAPPING_H
#define MAPPING_H

#include "config/config.h"
#include "config/config_mapping.h"

/* Whose fields are meant. Borrows its members. */
struct mapping_scope {
    const struct config *config;
    const char *topic;
    const char *root;  /* as table_def.root_name, if the topic's table is a partition; else NULL */
    const char *route; /* replaces {route}; NULL = the job has no routes, or the table is unknown */
};

/* False: each field has the column of its own name, and no entry gives it a type. */
bool mapping_is_set(const struct table_settings *settings);

/* True: output.table is one table for all topics. */
bool mapping_has_one_table(const struct config *config);

/* output.table as it holds for this topic: with the groups of output.table.match filled in. */
char *mapping_pattern(const struct config *config, const char *topic);

/* As config_table_name, for such a pattern or a part of it. What the pattern spells out stays. */
char *mapping_table(enum table_names_setting names, const char *pattern, const char *topic);

/* Both in turn: the topic's TABLE or SCHEMA.TABLE, without quotes. */
char *mapping_topic_table(const struct config *config, const char *topic);

/* The same with the scope's route. */
char *mapping_scope_table(const struct mapping_scope *scope);

/* The name of the field's column, also if the field is excluded. It isn't truncated. */
char *mapping_column(const struct mapping_scope *scope, const char *field);

/* True: `exclude` names the field, or `include` doesn't. But a table always gets its key, its
 * version and the mark of a delete: `include` needn't name these. */
bool mapping_excludes(const struct mapping_scope *scope, const char *field);

/* The fields that output.table.key.fields names for the topic; there may be none. */
struct strlist mapping_key_fields(const struct mapping_scope *scope);

/* Adds a member to the zero `types_out` for each entry FIELD:TYPE of output.table.types. It has the
 * name of the field's column. Of two entries for one field, the later one wins. */
void mapping_types(const struct mapping_scope *scope, struct field_type *types_out);

struct mapping_advice {
    char text[ERR_TEXT_MAX];
};

/* The end of a message: "set: output.table.NAME = OLD, ENTRIES". The format gives the entries.
 * `old` may be NULL. If it has more than `old_max` bytes, the text asks to add the entries: a cut
 * line would drop some. Like advice_command's, the text lives until the end of its statement. */
struct mapping_advice mapping_advice(const char *name, const char *old, size_t old_max,
                                     const char *format, ...) __attribute__((format(printf, 4, 5)));

/* ---- `list` is one of the four in config->table, and may be NULL ---- */

bool mapping_lists(const struct mapping_scope *scope, const char *list, const char *field);

/* The list's entries in their order, without a new name, and without TABLE where that is the
 * topic's. Other entries with a dot stay whole, as a field's own name may have one. */
struct strlist mapping_fields(const struct mapping_scope *scope, const char *list);

/* For `exclude`: each reading of each entry as a path from the row, such as "items.card". If the
 * table of a routed record is unknown, any beginning of an entry may be its TABLE. */
struct strlist mapping_paths(const struct mapping_scope *scope, const char *list);

/* True: one of these paths leads into the field. */
bool mapping_cuts(const struct mapping_scope *scope, const char *list, const char *field);

/* An entry, as mapping_fields gives it, that misses the field only by case, or is spelled as
 * output.table.names spells the column. NULL = there is none. */
char *mapping_misspelt(const struct mapping_scope *scope, const char *field);

#endif
