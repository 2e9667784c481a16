#include "config/config_quotes.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "config/config_client.h"
#include "config/config_names.h"
#include "config/config_table.h"

#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>

/* Which quotes or other stray characters the text has, and what to do; NULL = nothing. */
static const char *quotes_describe(const char *text, bool is_secret)
{
    size_t size = strlen(text);
    const char *begin = text;
    const char *end = text + size;

    if (size == 0) {
        return is_secret ? "is empty" : NULL;
    }
    text_trim(&begin, &end);
    if (size > 1 && (text[0] == '"' || text[0] == '\'') && text[size - 1] == text[0]) {
        return "is in quotation marks, which belong to the value: leave them out";
    }
    if (strstr(text, " #") != NULL) {
        return "has ' #' in it, which belongs to the value: put a comment on a line of its own";
    }
    if (begin != text || end != text + size) {
        return "has a blank at an end, or what looks like one, which belongs to the value: delete "
               "it";
    }
    return text_valid(text, size) == size ? NULL
                                          : "isn't UTF-8 (is it Windows-1252?): save it as UTF-8";
}

static void quotes_warn(const char *origin, const char *name, const char *text, bool is_secret)
{
    const char *advice = quotes_describe(text, is_secret);

    if (advice != NULL) {
        log_warning("%s: %s %s", origin, name, advice);
    }
}

/* librdkafka reads a number up to what doesn't belong to it. A unit is still there only if the
 * value would be out of range with it. */
static void warn_of_rest(const struct config_kafka *setting)
{
    char *rest;

    (void)strtod(setting->value, &rest);
    if (*rest != '\0') {
        log_warning("%s: %s can't have this value: only the number before '%s' counts",
                    setting->origin, setting->written, setting->hidden ? "[hidden]" : rest);
    }
}

/* A comment behind a list spoils its last entry: an excluded field or topic is copied after all.
 * False: the setting is no list, or has no comment. */
static bool quotes_warn_of_list(const struct config_row *row, const struct config_given *given)
{
    static const char LISTS[] =
        "@(output.table.@(exclude|include|rename|key.fields)|source.exclude.columns)";
    const bool is_list =
        row->type == CONFIG_TYPE_TOPICS || fnmatch(LISTS, row->name, FNM_EXTMATCH) == 0;

    if (!is_list || (strstr(given->value, " #") == NULL && strstr(given->value, "# ") == NULL)) {
        return false;
    }
    log_warning("%s: %s has a '#' in its value. A comment can't follow a value: the '#' becomes "
                "part of the name before it, and that name then matches nothing. Move the comment "
                "to a line of its own",
                given->origin, row->name);
    return true;
}

void config_quotes_warn(const struct config *config)
{
    for (size_t i = 0; i < CONFIG_ROW_COUNT; i++) {
        const struct config_given *given = config_row_given(config, &CONFIG_ROWS[i]);

        if (given->value != NULL && !quotes_warn_of_list(&CONFIG_ROWS[i], given) &&
            CONFIG_ROWS[i].type == CONFIG_TYPE_TEXT) {
            quotes_warn(given->origin, CONFIG_ROWS[i].name, given->value, given->hidden);
        }
    }
    for (size_t i = 0; i < config->kafka_count; i++) {
        const struct config_kafka *setting = &config->kafka[i];

        if (config_names_find(config->names, setting->name).is_number) {
            warn_of_rest(setting);
        } else {
            quotes_warn(setting->origin, setting->written, setting->value, setting->hidden);
        }
    }
}

char *config_quotes_login(const struct config *config, enum side side)
{
    static const char *const NAMES[] = {"sasl.username", "sasl.password"};

    for (size_t i = 0; i < sizeof(NAMES) / sizeof(NAMES[0]); i++) {
        const char *value = config_client_connection(config, side, NAMES[i]);
        const char *advice = value == NULL ? NULL : quotes_describe(value, true);

        if (advice != NULL) {
            return mem_print("%s %s", NAMES[i], advice);
        }
    }
    return NULL;
}
