#include "check/needed_lines.h"

#include "base/count.h"
#include "base/mem.h"
#include "base/strbuf.h"
#include "config/config_mapping.h"
#include "config/config_table.h"
#include "config/config_value.h"

#include <stdlib.h>
#include <string.h>

/* The settings from which config_finish derives nothing, but by config_mapping_derive. */
static const char *const NAMES[] = {
    "output.table.exclude", "output.table.include",  "output.table.rename", "output.table.types",
    "output.table.key",     "output.table.deletes",  "output.table.upsert", "output.table.rules",
    "output.create.tables", "output.create.columns", "output.table.hash",
};

void needed_lines_init(struct needed_lines *lines, const struct config *config)
{
    *lines = (struct needed_lines){.config = *config};
}

void needed_lines_deinit(struct needed_lines *lines)
{
    strlist_deinit(&lines->names);
    strlist_deinit(&lines->options);
    strlist_deinit(&lines->texts);
}

/* The value with which the message ends; NULL = it doesn't end with a line of that setting. */
static const char *message_find_value(const char *message, const char *name)
{
    static const char *const FORMS[][2] = {{"set: ", " = "}, {"set ", " = "}, {"add to ", ": "}};
    const char *value = NULL;

    for (size_t i = 0; value == NULL && i < COUNT(FORMS); i++) {
        char *words = mem_print("%s%s%s", FORMS[i][0], name, FORMS[i][1]);
        const char *at = strstr(message, words);

        value = at != NULL ? at + strlen(words) : NULL;
        if (value != NULL && (strstr(value, ". ") != NULL || strstr(value, " = ") != NULL)) {
            value = NULL;
        }
        free(words);
    }
    return value;
}

/* Adds the entries that the list lacks. False: it lacks none, or it would be too long. */
static bool needed_lines_add_entries(struct needed_lines *lines, const struct config_row *row,
                                     const char *value)
{
    char **list = (char **)(void *)((char *)&lines->config + row->offset);
    const bool is_default =
        *list == NULL || (row->fallback != NULL && strcmp(*list, row->fallback) == 0);
    struct strlist old = config_mapping_entries(*list);
    struct strlist entries = config_mapping_entries(value);
    struct buffer merged = {0};
    bool is_new = false;

    strbuf_add(&merged, "%s", is_default ? "" : *list);
    for (size_t i = 0; i < entries.count; i++) {
        if (!strlist_has(&old, entries.items[i])) {
            strbuf_list(&merged, ", ", "%s", entries.items[i]);
            is_new = true;
        }
    }
    is_new = is_new && (int64_t)merged.size <= row->max;
    if (is_new) {
        *list = strbuf_take(&merged);
        strlist_add(&lines->texts, *list);
    }
    buffer_deinit(&merged);
    strlist_deinit(&entries);
    strlist_deinit(&old);
    return is_new;
}

/* The connection keeps its options: only the rules for values learn of them. */
static void needed_lines_derive(struct needed_lines *lines)
{
    struct table_settings *settings = &lines->config.table;

    config_mapping_derive(&lines->config);
    for (size_t i = 0; i < lines->options.count; i++) {
        settings->names_time_zone |= strstr(lines->options.items[i], "TimeZone") != NULL;
        settings->names_date_style |= strstr(lines->options.items[i], "DateStyle") != NULL;
    }
}

bool needed_lines_take(struct needed_lines *lines, const char *message, bool has_one_table)
{
    const char *option = strstr(message, ": options=-c");
    bool is_new = false;
    struct err err;

    if (option != NULL) {
        option += strlen(": options=");
        is_new = !strlist_has(&lines->options, option);
        strlist_add_once(&lines->options, mem_text(option));
    }
    for (size_t i = 0; !is_new && i < COUNT(NAMES); i++) {
        const struct config_row *row = config_row(NAMES[i]);
        const char *value = message_find_value(message, row->name);

        if (value != NULL && row->type == CONFIG_TYPE_TEXT) {
            is_new = needed_lines_add_entries(lines, row, value);
        } else if (value != NULL) {
            struct config tried = lines->config;

            is_new = has_one_table && !strlist_has(&lines->names, row->name) &&
                     config_value_set(&tried, row, NULL, value, &err) &&
                     config_mapping_check(&tried, &err);
            lines->config = is_new ? tried : lines->config;
        }
        if (is_new) {
            strlist_add_once(&lines->names, mem_text(row->name));
        }
    }
    needed_lines_derive(lines);
    return is_new;
}

void needed_lines_print(const struct needed_lines *lines, FILE *out)
{
    if (lines->names.count > 0) {
        fputs("# Unless you choose another way above, set these, in place of their old lines:\n",
              out);
    }
    for (size_t i = 0; i < lines->names.count; i++) {
        char *value = config_value_text(&lines->config, config_row(lines->names.items[i]));

        fprintf(out, "%s = %s\n", lines->names.items[i], value);
        free(value);
    }
    if (lines->options.count > 0) {
        fputs("# Add to output.database, after ? or &, or to its options after %20:\noptions=",
              out);
    }
    for (size_t i = 0; i < lines->options.count; i++) {
        fprintf(out, "%s%s", lines->options.items[i], i + 1 < lines->options.count ? "%20" : "\n");
    }
}
