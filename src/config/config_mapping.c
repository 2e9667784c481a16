#include "config/config_mapping.h"

#include "base/count.h"
#include "base/mem.h"
#include "base/strbuf.h"
#include "base/text.h"
#include "config/config_match.h"
#include "config/config_table.h"
#include "formats/field_type.h"

#include <ctype.h>
#include <string.h>
#include <unistd.h>

struct strlist config_mapping_entries(const char *list)
{
    struct strlist entries = {0};

    while (list != NULL) {
        const char *begin = list;
        const char *end = list + strcspn(list, ",");

        list = *end == ',' ? end + 1 : NULL;
        text_trim(&begin, &end);
        strlist_add(&entries, mem_print("%.*s", (int)(end - begin), begin));
    }
    return entries;
}

char *config_mapping_lost_entry(const char *old, const char *list)
{
    struct strlist before = config_mapping_entries(old);
    struct strlist entries = config_mapping_entries(list);
    char *lost = NULL;

    for (size_t i = 0; lost == NULL && i < before.count; i++) {
        if (before.items[i][0] != '\0' && !strlist_has(&entries, before.items[i])) {
            lost = mem_text(before.items[i]);
        }
    }
    strlist_deinit(&entries);
    strlist_deinit(&before);
    return lost;
}

const char *config_mapping_cut(char *entry)
{
    const char *colon = strrchr(entry, ':');
    const char *begin = entry;
    const char *end = colon;

    if (colon == NULL) {
        return NULL;
    }
    text_trim(&begin, &end);
    entry[end - entry] = '\0';
    return colon + 1 + strspn(colon + 1, " \t");
}

/* Why the entry would match nothing; NULL = it is a name, or a path that exclusion.h follows. */
static const char *entry_fault(const char *entry, bool may_be_path)
{
    char *plain = may_be_path ? strbuf_replace(mem_text(entry), "[*]", "") : mem_text(entry);
    const bool is_path = strstr(plain, "$.") != NULL || strncmp(plain, "$[", 2) == 0;
    const bool is_odd =
        strpbrk(plain, "*\\") != NULL ||
        (is_path && (!may_be_path || strpbrk(plain, "[]\"") != NULL ||
                     strstr(plain, "..") != NULL || strrchr(plain, '.')[1] == '\0'));

    free(plain);
    if (!is_odd) {
        return NULL;
    }
    return may_be_path ? "takes FIELD, TABLE.FIELD or a path like $.items[*].card, and no patterns"
                       : "takes FIELD or TABLE.FIELD, and no patterns or paths";
}

static bool check_entries(const struct config *config, const char *name, const char *list,
                          struct err *err)
{
    struct strlist entries = config_mapping_entries(list);
    bool is_rename = list == config->table.rename;
    const char *why = NULL;

    for (size_t i = 0; why == NULL && i < entries.count; i++) {
        const struct strlist earlier = {.items = entries.items, .count = i};
        char *entry = entries.items[i];
        const char *column = is_rename ? config_mapping_cut(entry) : entry;

        if (config->output_table == NULL) {
            why = "needs output.table";
        } else if (column == NULL || column[0] == '\0' || entry[0] == '\0') {
            why = is_rename ? "must have FIELD:COLUMN, with commas between" : "has an empty entry";
        } else if (strlist_has(&earlier, entry)) {
            why = "names a field twice";
        } else if (list == config->table.hash &&
                   ((strchr(entry, '.') != NULL && strncmp(entry, "$.", 2) != 0) ||
                    entry_fault(entry, true) != NULL)) {
            why = "takes FIELD or a path like $.user.email, and no patterns. Each entry holds for "
                  "all tables";
        } else {
            why = entry_fault(entry, list == config->table.exclude || list == config->table.hash);
        }
    }
    strlist_deinit(&entries);
    return why == NULL ||
           err_set(err, ERR_SETTINGS, 0, "%s: %s %s", config_row_origin(config, name), name, why);
}

/* Avro's names, where it has one. */
static const struct {
    const char *name;
    struct field_type type;
} TYPES[] = {
    {"boolean", {.kind = FIELD_BOOLEAN}},
    {"long", {.kind = FIELD_INT64}},
    {"double", {.kind = FIELD_FLOAT64}},
    {"decimal", {.kind = FIELD_VARIABLE_DECIMAL}},
    {"string", {.kind = FIELD_TEXT}},
    {"bytes", {.kind = FIELD_BYTES}},
    {"json", {.kind = FIELD_JSON}},
    {"uuid", {.kind = FIELD_UUID}},
    {"date", {.kind = FIELD_DATE}},
    {"time-millis", {.kind = FIELD_TIME, .digits = 3}},
    {"time-micros", {.kind = FIELD_TIME, .digits = 6}},
    {"time-nanos", {.kind = FIELD_TIME, .digits = 9}},
    {"timestamp", {.kind = FIELD_INSTANT, .digits = 3}},
    {"unix-seconds", {.kind = FIELD_INSTANT}},
    {"timestamp-millis", {.kind = FIELD_INSTANT, .digits = 3}},
    {"timestamp-micros", {.kind = FIELD_INSTANT, .digits = 6}},
    {"timestamp-nanos", {.kind = FIELD_INSTANT, .digits = 9}},
    {"local-timestamp-millis", {.kind = FIELD_TIMESTAMP, .digits = 3}},
    {"local-timestamp-micros", {.kind = FIELD_TIMESTAMP, .digits = 6}},
    {"local-timestamp-nanos", {.kind = FIELD_TIMESTAMP, .digits = 9}},
    {"duration-seconds", {.kind = FIELD_DURATION}},
    {"duration-millis", {.kind = FIELD_DURATION, .digits = 3}},
    {"duration-micros", {.kind = FIELD_DURATION, .digits = 6}},
    {"duration-nanos", {.kind = FIELD_DURATION, .digits = 9}},
};

const struct field_type *config_mapping_type(const char *name)
{
    for (size_t i = 0; i < COUNT(TYPES); i++) {
        if (strcmp(TYPES[i].name, name) == 0) {
            return &TYPES[i].type;
        }
    }
    return NULL;
}

void config_mapping_derive(struct config *config)
{
    struct strlist entries = config_mapping_entries(config->table.type_list);
    const char *address = config->database != NULL ? config->database : "";

    config->table.types =
        strlist_has(&entries, "debezium") ? TABLE_TYPES_DEBEZIUM : TABLE_TYPES_SCHEMA;
    config->table.names_time_zone = strcasestr(address, "TimeZone") != NULL;
    config->table.names_date_style = strcasestr(address, "DateStyle") != NULL;
    if (config->table.rules == TABLE_RULES_APPEND && config->table.key == TABLE_KEY_AUTO) {
        config->table.key = TABLE_KEY_NONE;
    }
    strlist_deinit(&entries);
}

static bool check_types(const struct config *config, struct err *err)
{
    struct strlist entries = config_mapping_entries(config->table.type_list);
    struct buffer names = {0};
    bool ok = true;

    for (size_t i = 0; i < COUNT(TYPES); i++) {
        strbuf_list(&names, ", ", "%s", TYPES[i].name);
    }
    for (size_t i = 0; ok && i < entries.count; i++) {
        char *entry = entries.items[i];
        const char *type = config_mapping_cut(entry);

        ok = type == NULL ? strcmp(entry, "schema") == 0 || strcmp(entry, "debezium") == 0
                          : entry[0] != '\0' && config_mapping_type(type) != NULL;
        if (!ok) {
            err_set(err, ERR_SETTINGS, 0,
                    "%s: output.table.types takes schema, debezium or FIELD:TYPE, and not "
                    "'%s%s%s'. The types: %s",
                    config_row_origin(config, "output.table.types"), entry, type != NULL ? ":" : "",
                    type != NULL ? type : "", names.at);
        }
    }
    buffer_deinit(&names);
    strlist_deinit(&entries);
    return ok;
}

static bool check_deletes(const struct config *config, struct err *err)
{
    const struct table_settings *table = &config->table;
    const char *column = table->deleted_column;
    const char *other = NULL;

    if (column != NULL && table->deletes != TABLE_DELETES_MARK) {
        return err_set(err, ERR_SETTINGS, 0,
                       "%s: output.table.deleted.column needs output.table.deletes = mark",
                       config_row_origin(config, "output.table.deleted.column"));
    }
    if (column != NULL && table->version != NULL && strcmp(column, table->version) == 0) {
        return err_set(
            err, ERR_SETTINGS, 0,
            "%s: output.table.deleted.column can't be the column of output.table.version",
            config_row_origin(config, "output.table.deleted.column"));
    }
    if (table->version != NULL) {
        other = "output.table.version";
    } else if (table->deletes == TABLE_DELETES_MARK) {
        other = "output.table.deletes = mark";
    } else if (config->source_database != NULL) {
        other = "source.database";
    }
    return table->upsert != TABLE_UPSERT_IGNORE || other == NULL ||
           err_set(err, ERR_SETTINGS, 0,
                   "%s: output.table.upsert = ignore can't go with %s, since no row is ever "
                   "updated. Leave one of them out",
                   config_row_origin(config, "output.table.upsert"), other);
}

static bool check_rules(const struct config *config, struct err *err)
{
    const struct table_settings *table = &config->table;
    const char *other = NULL;

    if (table->rules != TABLE_RULES_APPEND) {
        return true;
    }
    if (table->key == TABLE_KEY_KEY || table->key == TABLE_KEY_VALUE) {
        other = "output.table.key";
    } else if (table->key_fields != NULL) {
        other = "output.table.key.fields";
    } else if (table->upsert != TABLE_UPSERT_REPLACE) {
        other = "output.table.upsert";
    } else if (table->deletes != TABLE_DELETES_APPLY) {
        other = "output.table.deletes";
    } else if (table->version != NULL) {
        other = "output.table.version";
    } else if (config->source_database != NULL) {
        other = "source.database";
    }
    return other == NULL ||
           err_set(err, ERR_SETTINGS, 0,
                   "%s: %s can't go with output.table.rules = append, which makes a new row of "
                   "each record. Leave one of them out",
                   config_row_origin(config, other), other);
}

bool config_mapping_check(const struct config *config, struct err *err)
{
    const struct table_settings *table = &config->table;

    if (!check_rules(config, err) || !config_match_check(config, err)) {
        return false;
    }
    if (table->key_fields != NULL && table->key != TABLE_KEY_KEY && table->key != TABLE_KEY_VALUE) {
        return err_set(err, ERR_SETTINGS, 0,
                       "%s: output.table.key.fields needs output.table.key = key or value, which "
                       "says where these fields are",
                       config_row_origin(config, "output.table.key.fields"));
    }
    if (table->hash != NULL && table->hash_secret == NULL) {
        return err_set(err, ERR_SETTINGS, 0,
                       "%s: output.table.hash needs a secret, or anybody could find the original "
                       "values by hashing guesses. Put a random text into a file, and set: "
                       "output.table.hash.secret = ${file:PATH}",
                       config_row_origin(config, "output.table.hash"));
    }
    if (table->hash_secret != NULL &&
        (access(table->hash_secret, F_OK) == 0 || strncmp(table->hash_secret, "file:", 5) == 0 ||
         strncmp(table->hash_secret, "env:", 4) == 0)) {
        return err_set(
            err, ERR_SETTINGS, 0,
            "%s: output.table.hash.secret looks like the name of a file or variable, but this "
            "guessable text itself would be the secret. Write ${file:PATH} or ${env:NAME}",
            config_row_origin(config, "output.table.hash.secret"));
    }
    return check_deletes(config, err) && check_types(config, err) &&
           check_entries(config, "output.table.rename", table->rename, err) &&
           check_entries(config, "output.table.exclude", table->exclude, err) &&
           check_entries(config, "output.table.hash", table->hash, err) &&
           check_entries(config, "output.table.include", table->include, err) &&
           check_entries(config, "output.table.key.fields", table->key_fields, err);
}

/* As in firstName, line2Text and HTTPServer. `at` isn't the first letter. */
static bool letter_begins_word(const unsigned char *at)
{
    return isupper(at[0]) && (islower(at[-1]) || isdigit(at[-1]) || at[-1] > 127 ||
                              (isupper(at[-1]) && islower(at[1])));
}

char *config_mapping_name(enum table_names_setting names, const char *name)
{
    const unsigned char *letters = (const unsigned char *)name;
    char *spelled = mem_zero(2 * strlen(name) + 1);
    char *next = spelled;

    for (size_t i = 0; letters[i] != '\0'; i++) {
        if (names == TABLE_NAMES_SNAKE && i > 0 && letter_begins_word(&letters[i])) {
            *next++ = '_';
        }
        *next++ = (char)(names == TABLE_NAMES_EXACT ? letters[i] : tolower(letters[i]));
    }
    return spelled;
}
