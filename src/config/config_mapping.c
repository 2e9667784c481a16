#include "config/config_mapping.h"

#include "base/mem.h"
#include "base/text.h"
#include "config/config_match.h"
#include "config/config_table.h"

#include <ctype.h>
#include <string.h>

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
        } else if (strpbrk(entry, "*\\") != NULL) { /* as a name, it would exclude nothing */
            why = "takes FIELD or TABLE.FIELD, and no patterns";
        } else if (strlist_has(&earlier, entry)) {
            why = "names a field twice";
        }
    }
    strlist_deinit(&entries);
    return why == NULL ||
           err_set(err, ERR_SETTINGS, 0, "%s: %s %s", config_row_origin(config, name), name, why);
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
    return check_deletes(config, err) &&
           check_entries(config, "output.table.rename", table->rename, err) &&
           check_entries(config, "output.table.exclude", table->exclude, err) &&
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
