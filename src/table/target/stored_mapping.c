#include "table/target/stored_mapping.h"

#include "base/hmac.h"
#include "base/strbuf.h"
#include "config/config_mapping.h"
#include "config/config_table.h"

#include <assert.h>

#define NAMES_CHANGED "# output.table.names was changed\n"

static void stored_add_list(struct buffer *text, const char *name, const char *list)
{
    struct strlist entries = config_mapping_entries(list);

    for (size_t i = 0; i < entries.count; i++) {
        if (i == 0) {
            strbuf_add(text, "%s = ", name);
        }
        strbuf_add(text, "%s%s", entries.items[i], i + 1 < entries.count ? ", " : "\n");
    }
    strlist_deinit(&entries);
}

/* A default isn't stored. Nor is output.table.upsert = merge, since earlier releases haven't. */
static void stored_add_row(struct buffer *text, const struct config *config,
                           const struct config_row *row)
{
    const struct table_settings *settings = &config->table;
    const void *field = (const char *)config + row->offset;

    if (field == &settings->match && settings->match != NULL) {
        /* The groups mean nothing without their places. */
        strbuf_add(text, "output.table = %s\noutput.table.match = %s\n", config->output_table,
                   settings->match);
    } else if (field == &settings->route && settings->route != NULL && settings->match == NULL) {
        strbuf_add(text, "output.table = %s\n%s = %s\n", config->output_table, row->name,
                   settings->route);
    } else if (row->is_secret) {
        if (settings->hash != NULL && settings->hash_secret != NULL) { /* not in a stored mapping */
            strbuf_add(text, STORED_SECRET "%.16s\n", hmac_of(settings->hash_secret, "", 0).hex);
        }
    } else if (row->type == CONFIG_TYPE_TEXT) {
        stored_add_list(text, row->name, *(char *const *)field);
    } else if (field != &settings->upsert || settings->upsert == TABLE_UPSERT_IGNORE) {
        assert(row->type == CONFIG_TYPE_WORD);
        for (const struct config_word *word = row->words; word->word != NULL; word++) {
            if (word->value == *(const int *)field && strcmp(word->word, row->fallback) != 0) {
                stored_add_list(text, row->name, word->word);
            }
        }
    }
}

/* NULL = the mapping has no such place. */
static const struct config_row *stored_row(int place)
{
    for (size_t i = 0; i < CONFIG_ROW_COUNT; i++) {
        if (CONFIG_ROWS[i].stored_place == place) {
            return &CONFIG_ROWS[i];
        }
    }
    return NULL;
}

char *stored_mapping_value(const char *stored, const char *beginning)
{
    const char *at = strstr(stored, beginning);

    if (at == NULL) {
        return NULL;
    }
    at += strlen(beginning);
    return mem_print("%.*s", (int)strcspn(at, "\n"), at);
}

enum table_names_setting stored_mapping_names(const char *stored)
{
    if (strstr(stored, "output.table.names = lower\n") != NULL) {
        return TABLE_NAMES_LOWER;
    }
    return strstr(stored, "output.table.names = snake\n") != NULL ? TABLE_NAMES_SNAKE
                                                                  : TABLE_NAMES_EXACT;
}

bool stored_mapping_hides_moves(const char *stored)
{
    return strstr(stored, NAMES_CHANGED) != NULL;
}

char *stored_mapping_write(const struct config *config, const char *stored)
{
    const struct table_settings *settings = &config->table;
    const enum table_names_setting names = stored_mapping_names(stored);
    const char *secret = strstr(stored, STORED_SECRET);
    struct buffer text = {0};

    for (int place = 1; stored_row(place) != NULL; place++) {
        stored_add_row(&text, config, stored_row(place));
    }
    if (secret != NULL && settings->hash == NULL) { /* the tables keep their hashes */
        strbuf_add(&text, "%.*s\n", (int)strcspn(secret, "\n"), secret);
    }
    if (config_has_string_keys(config)) {
        strbuf_add(&text, STORED_STRING_KEYS); /* earlier releases have stored no other format */
    }
    if (stored_mapping_hides_moves(stored) ||
        (names != TABLE_NAMES_EXACT && names != settings->names)) {
        strbuf_add(&text, NAMES_CHANGED);
    }
    return strbuf_take(&text);
}

/* FNV-0, which must stay the same in all releases. */
uint64_t stored_mapping_id(const struct config *config)
{
    char *text = stored_mapping_write(config, "");
    uint64_t id = 0;

    for (const char *at = text; *at != '\0'; at++) {
        id = (id * UINT64_C(1099511628211)) ^ (uint8_t)*at;
    }
    free(text);
    return id;
}

/* In one line, for a message. */
static char *stored_show(const char *text)
{
    struct buffer shown = {0};

    for (const char *end; text[0] != '#' && (end = strchr(text, '\n')) != NULL; text = end + 1) {
        strbuf_list(&shown, "; ", "%.*s", (int)(end - text), text);
    }
    return shown.size > 0 ? strbuf_take(&shown) : mem_text("the defaults");
}

bool stored_mapping_check_same(const struct config *config, const char *stored, const char *advice,
                               struct err *err)
{
    char *text = stored_mapping_write(config, stored);
    char *ours = stored_show(text);
    char *theirs = stored_show(stored);
    bool ok = strcmp(ours, theirs) == 0 ||
              err_set(err, ERR_SETTINGS, 0,
                      "the job fills its tables with another mapping than these settings have. A "
                      "mapping is the settings that choose and name tables and columns. The job "
                      "has used (%s), but these settings have (%s). %s",
                      theirs, ours, advice);

    free(theirs);
    free(ours);
    free(text);
    return ok;
}
