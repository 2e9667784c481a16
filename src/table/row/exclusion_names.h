/* Exclusions go by name. This finds the signs that an excluded value comes under a name which
 * output.table.exclude lacks:
 *
 *     an entry is spelled as for another tool        u[0].email, $.after.ssn, "email"
 *     a path leads into bytes                        $.attachment.email
 *     the source has renamed a column                ssn ─► tax_id
 *     another table of the source has the same rows  sales ─► sales_2026, users ─► accounts
 *
 * Main thread. */
#ifndef EXCLUSION_NAMES_H
#define EXCLUSION_NAMES_H

#include "table/row/row.h"

/* True: the topic's records need exclusion_check_spelling, since they have this field. */
bool exclusion_may_misspell(const struct field_map *map, const char *field);

/* ERR_DECISION: an entry misses a field of this record only by its spelling. */
MUST_CHECK bool exclusion_check_spelling(struct field_map *map, const struct change *change,
                                         struct err *err);

/* `field` is the path of a string that is no JSON, and `text` that string, which isn't empty. True:
 * after its first letter, the text has the last name of a path that leads into the field. */
bool exclusion_is_named(const struct field_map *map, const char *field, const char *text,
                        bool needs_quotes);

/* True: the text has that name in JSON, which follows other text, or is in base64. */
bool exclusion_is_hidden(const struct field_map *map, const char *field, const char *text);

/* `type`: the row's; may be NULL. False: a path leads into bytes, and row->fault says so. */
bool exclusion_check_bytes(struct field_map *map, const struct field_type *type, struct row *row);

/* `source`: what the topic's earlier events have told. False: the source may have renamed an
 * excluded field, and row->fault says so. */
bool exclusion_check_renames(struct field_map *map, const struct change *change,
                             const struct source_table *source, struct row *row);

/* The source's table of `map` has the rows of the topic `other`, or may have: `relation` says why.
 * False: it has a field that is excluded only there, and row->fault says so. */
bool exclusion_check_relative(struct field_map *map, const struct source_table *source,
                              const char *other, const char *relation, struct row *row);

#endif
