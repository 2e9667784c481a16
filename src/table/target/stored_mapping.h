/* The mapping that has filled a job's tables is stored with its offsets, as the lines of a settings
 * file. Defaults are left out, so a job of an earlier release has the text "".
 *
 * Another mapping may take its place if no values stay behind under an old name. The catalog alone
 * tells that, so the job goes on as soon as the user has run the ALTER. Main thread. */
#ifndef STORED_MAPPING_H
#define STORED_MAPPING_H

#include "config/config_format.h"
#include "table/target/target.h"

#define STATE_MAPPING "mapping" /* its kind in oncesink_state */

/* Questions to the database that has the tables. */
struct table_catalog {
    void *arg;
    /* `name`: as in struct target. The caller frees the definition; NULL = the table is missing. */
    bool (*describe)(void *arg, const char *name, struct table_def **def_out, struct err *err);
    /* Some row has a value in the column, or may have. `column`: NULL = there is a row. */
    bool (*has_values)(void *arg, const struct table_def *def, const struct column *column,
                       bool *has_out, struct err *err);
};

/* The text that takes the place of `stored`; the caller frees it. */
char *stored_mapping_write(const struct config *config, const char *stored);

/* A hash of the settings' text; 0 = the defaults. Staged and refused rows keep it. */
uint64_t stored_mapping_id(const struct config *config);

/* ERR_SETTINGS: the settings have another mapping. The message shows both, and then `advice`. */
MUST_CHECK bool stored_mapping_check_same(const struct config *config, const char *stored,
                                          const char *advice, struct err *err);

/* ERR_SETTINGS: the settings move a filled table or column of the targets' topics. The log then has
 * the statements. Or `stored` excludes fields, and the settings don't even have an empty list. Or
 * another key.format may miss stored keys. */
MUST_CHECK bool stored_mapping_check_moves(const struct targets *targets, const char *stored,
                                           const struct table_catalog *catalog, struct err *err);

/* output.table.names has left `lower` or `snake`. The column firstname doesn't tell how its field
 * is spelled, so only a record can show that it has moved (near_miss.h). */
bool stored_mapping_hides_moves(const char *stored);

/* ---- for stored_mapping_moves.c ---- */

#define STORED_SECRET      "output.table.hash.secret = fingerprint "
#define STORED_STRING_KEYS "key.format = " FORMAT_STRING "\n"

/* The rest of the line that begins so, for the caller to free; NULL = there is none. */
char *stored_mapping_value(const char *stored, const char *beginning);
enum table_names_setting stored_mapping_names(const char *stored);

static inline bool config_has_string_keys(const struct config *config)
{
    return config->key_format != NULL && strcmp(config->key_format, FORMAT_STRING) == 0;
}

#endif
