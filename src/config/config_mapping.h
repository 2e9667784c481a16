/* The lists of output.table.rename, exclude, include, key.fields and types, as texts. mapping.h
 * says what their entries mean. Main thread. */
#ifndef CONFIG_MAPPING_H
#define CONFIG_MAPPING_H

#include "config/config.h"

struct field_type;

/* The entries of a list, without blanks around them. Accepts NULL. */
struct strlist config_mapping_entries(const char *list);

/* The first entry of `old` that `list` lacks, for the caller to free; NULL = there is none. */
char *config_mapping_lost_entry(const char *old, const char *list);

/* Cuts an entry OLD:NEW down to OLD, and returns NEW. NULL: it has no colon. */
const char *config_mapping_cut(char *entry);

/* The logical type that output.table.types calls `name`; NULL = there is none. */
const struct field_type *config_mapping_type(const char *name);

/* Sets those members of config->table that follow from output.table.types and output.database. */
void config_mapping_derive(struct config *config);

/* For config_finish. */
MUST_CHECK bool config_mapping_check(const struct config *config, struct err *err);

/* The name as output.table.names spells it. Only ASCII letters change, as in PostgreSQL. The caller
 * frees it. */
char *config_mapping_name(enum table_names_setting names, const char *name);

#endif
