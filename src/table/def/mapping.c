#include "table/def/mapping.h"

#include "base/count.h"
#include "base/mem.h"
#include "base/strbuf.h"
#include "config/config_mapping.h"
#include "config/config_match.h"
#include "config/config_route.h"
#include "formats/field_type.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

bool mapping_is_set(const struct table_settings *settings)
{
    return settings->names != TABLE_NAMES_EXACT || settings->rename != NULL ||
           settings->exclude != NULL || settings->include != NULL || settings->key_fields != NULL ||
           settings->hash != NULL ||
           (settings->type_list != NULL && strchr(settings->type_list, ':') != NULL);
}

struct mapping_advice mapping_advice(const char *name, const char *old, size_t old_max,
                                     const char *format, ...)
{
    struct mapping_advice advice;
    size_t size;
    va_list args;

    if (old == NULL) {
        snprintf(advice.text, sizeof(advice.text), "set: output.table.%s = ", name);
    } else if (strlen(old) <= old_max) {
        snprintf(advice.text, sizeof(advice.text), "set: output.table.%s = %s, ", name, old);
    } else {
        snprintf(advice.text, sizeof(advice.text), "add to output.table.%s: ", name);
    }
    size = strlen(advice.text);
    va_start(args, format);
    vsnprintf(advice.text + size, sizeof(advice.text) - size, format, args);
    va_end(args);
    return advice;
}

/* ---- names ---- */

bool mapping_has_one_table(const struct config *config)
{
    return config->table.match == NULL && strchr(config->output_table, '{') == NULL;
}

char *mapping_pattern(const struct config *config, const char *topic)
{
    const struct table_settings *table = &config->table;

    return table->match == NULL
               ? mem_text(config->output_table)
               : config_match_fill(table->match, config->output_table, table->names, topic);
}

char *mapping_table(enum table_names_setting names, const char *pattern, const char *topic)
{
    char *spelled = config_mapping_name(names, topic);
    char *whole = mem_text(spelled);
    char *rest;
    char *table;

    for (char *dot = whole; names != TABLE_NAMES_EXACT && (dot = strchr(dot, '.')) != NULL;) {
        *dot = '_';
    }
    rest = config_topic_name(pattern, whole);
    table = config_table_name(rest, spelled);
    free(rest);
    free(whole);
    free(spelled);
    return table;
}

char *mapping_topic_table(const struct config *config, const char *topic)
{
    char *pattern = mapping_pattern(config, topic);
    char *table = mapping_table(config->table.names, pattern, topic);

    free(pattern);
    return table;
}

char *mapping_scope_table(const struct mapping_scope *scope)
{
    char *table = mapping_topic_table(scope->config, scope->topic);

    return scope->route == NULL ? table : strbuf_replace(table, ROUTE_PLACE, scope->route);
}

/* ---- entries ---- */

typedef int compare_names(const char *a, const char *b, size_t size);

/* The FIELD of an entry whose TABLE is `name`, or its end behind a dot; else NULL. */
static const char *entry_behind(const char *entry, const char *name, compare_names *compare)
{
    for (;;) {
        size_t size = strlen(name);

        if (compare(entry, name, size) == 0 && entry[size] == '.') {
            return entry + size + 1;
        }
        name = strchr(name, '.');
        if (name == NULL) {
            return NULL;
        }
        name++;
    }
}

/* The FIELD of an entry whose TABLE is the topic or its table; else NULL. */
static const char *entry_own_field(const struct mapping_scope *scope, const char *entry,
                                   compare_names *compare)
{
    const char *field = entry_behind(entry, scope->topic, compare);

    if (field == NULL && strchr(entry, '.') != NULL) {
        char *table = mapping_scope_table(scope);

        field = entry_behind(entry, table, compare);
        free(table);
    }
    return field;
}

static const char *name_last_part(const char *name)
{
    const char *dot = strrchr(name, '.');

    return dot == NULL ? name : dot + 1;
}

/* The root's name without quotes. PostgreSQL leaves out a schema of the search path. */
static char *root_plain_name(const char *root)
{
    char *name = mem_print("%s%s", strchr(root, '.') == NULL ? "public." : "", root);
    size_t size = 0;

    for (const char *at = name; *at != '\0'; at++) {
        if (*at != '"') {
            name[size++] = *at;
        }
    }
    name[size] = '\0';
    return name;
}

/* The same for the root of the topic's table. The job needn't read the root's topic, so each part
 * of the entry is tried as the end of that topic's name. */
static const char *entry_root_field(const struct mapping_scope *scope, const char *entry,
                                    compare_names *compare)
{
    const struct config *config = scope->config;
    const int prefix = (int)(name_last_part(scope->topic) - scope->topic);
    char *root = root_plain_name(scope->root);
    char *in_server = mem_print("%.*s.%s", (int)strcspn(scope->topic, "."), scope->topic, root);
    const char *field = entry_behind(entry, in_server, compare);

    for (const char *at = entry, *dot; field == NULL && (dot = strchr(at, '.')) != NULL;
         at = dot + 1) {
        char *topic = mem_print("%.*s%.*s", prefix, scope->topic, (int)(dot - at), at);
        char *table = mapping_topic_table(config, topic);

        if (strcmp(name_last_part(table), name_last_part(root)) == 0) {
            field = entry_own_field(&(struct mapping_scope){.config = config, .topic = topic},
                                    entry, compare);
        }
        free(table);
        free(topic);
    }
    free(in_server);
    free(root);
    return field;
}

/* The entry without its TABLE, if that is the topic's or its root's, and without a path's "$.". */
static const char *entry_field(const struct mapping_scope *scope, const char *entry,
                               compare_names *compare)
{
    const char *field = entry_own_field(scope, entry, compare);

    if (field == NULL && scope->root != NULL) {
        field = entry_root_field(scope, entry, compare);
    }
    field = field != NULL ? field : entry;
    return strncmp(field, "$.", 2) == 0 ? field + 2 : field;
}

/* A field's own name may have a dot, too. */
static bool entry_names(const struct mapping_scope *scope, const char *entry, const char *field)
{
    return strstr(entry, field) != NULL &&
           (strcmp(entry, field) == 0 || strcmp(entry_field(scope, entry, strncmp), field) == 0);
}

static struct strlist list_entries(const struct mapping_scope *scope, const char *list)
{
    struct strlist entries = config_mapping_entries(list);

    for (size_t i = 0; i < entries.count; i++) {
        if (list == scope->config->table.rename) {
            (void)config_mapping_cut(entries.items[i]);
        }
        entries.items[i] = strbuf_replace(entries.items[i], "[*]", ""); /* as exclusion.h says */
    }
    return entries;
}

/* Only `exclude` reaches partitions. The other lists would change the columns or the key of a table
 * that an earlier release has filled. */
static struct mapping_scope list_scope(struct mapping_scope scope, const char *list)
{
    const struct table_settings *settings = &scope.config->table;

    if (list == settings->include || list == settings->rename || list == settings->key_fields) {
        scope.root = NULL;
    }
    return scope;
}

bool mapping_lists(const struct mapping_scope *scope, const char *list, const char *field)
{
    const struct mapping_scope listed = list_scope(*scope, list);
    struct strlist entries = list_entries(scope, list);
    bool is_named = false;

    for (size_t i = 0; !is_named && i < entries.count; i++) {
        is_named = entry_names(&listed, entries.items[i], field);
    }
    strlist_deinit(&entries);
    return is_named;
}

struct strlist mapping_fields(const struct mapping_scope *scope, const char *list)
{
    const struct mapping_scope listed = list_scope(*scope, list);
    struct strlist entries = list_entries(scope, list);

    for (size_t i = 0; i < entries.count; i++) {
        const char *field = entry_field(&listed, entries.items[i], strncmp);

        memmove(entries.items[i], field, strlen(field) + 1);
    }
    return entries;
}

struct strlist mapping_paths(const struct mapping_scope *scope, const char *list)
{
    const bool is_unrouted = scope->config->table.route != NULL && scope->route == NULL;
    struct strlist paths = mapping_fields(scope, list);
    struct strlist entries = list_entries(scope, list);

    for (size_t i = 0; i < entries.count; i++) {
        if (strstr(entries.items[i], "$.") == NULL) {
            strlist_add_once(&paths, mem_text(entries.items[i]));
        }
        for (const char *at = entries.items[i];
             is_unrouted && at[0] != '$' && (at = strchr(at, '.')) != NULL;) {
            at++;
            strlist_add_once(&paths, mem_text(strncmp(at, "$.", 2) == 0 ? at + 2 : at));
        }
    }
    strlist_deinit(&entries);
    return paths;
}

bool mapping_cuts(const struct mapping_scope *scope, const char *list, const char *field)
{
    struct strlist paths = mapping_paths(scope, list);
    const size_t size = strlen(field);
    bool is_cut = false;

    for (size_t i = 0; !is_cut && i < paths.count; i++) {
        is_cut = strncasecmp(paths.items[i], field, size) == 0 && paths.items[i][size] == '.';
    }
    strlist_deinit(&paths);
    return is_cut;
}

/* output.table.hash ignores case. So an entry is misspelt only if it names the field's column. */
static char *mapping_misspelt_hash(const struct mapping_scope *scope, const char *field)
{
    struct strlist entries = mapping_fields(scope, scope->config->table.hash);
    char *column = mapping_column(scope, field);
    bool is_hidden = mapping_excludes(scope, field);
    const char *meant = NULL;
    char *found;

    for (size_t i = 0; i < entries.count; i++) {
        is_hidden |= strcasecmp(entries.items[i], field) == 0;
        meant = strcasecmp(entries.items[i], column) == 0 ? entries.items[i] : meant;
    }
    found = meant == NULL || is_hidden ? NULL : mem_text(meant);
    free(column);
    strlist_deinit(&entries);
    return found;
}

char *mapping_misspelt(const struct mapping_scope *scope, const char *field)
{
    const struct table_settings *settings = &scope->config->table;
    const char *lists[] = {settings->exclude, settings->include, settings->rename,
                           settings->key_fields};
    const struct mapping_scope own = {
        .config = scope->config, .topic = scope->topic, .route = scope->route};
    char *spelled = config_mapping_name(settings->names, field);
    char *found = settings->hash == NULL ? NULL : mapping_misspelt_hash(scope, field);

    for (size_t l = 0; l < COUNT(lists); l++) {
        struct strlist entries = list_entries(&own, lists[l]);

        for (size_t i = 0; found == NULL && i < entries.count; i++) {
            const char *meant = entry_field(&own, entries.items[i], strncasecmp);

            if ((strcasecmp(meant, field) == 0 || strcasecmp(meant, spelled) == 0) &&
                !mapping_lists(scope, lists[l], field) &&
                !mapping_lists(scope, settings->exclude, field)) {
                found = mem_text(entry_field(&own, entries.items[i], strncmp));
            }
        }
        strlist_deinit(&entries);
    }
    free(spelled);
    return found;
}

/* ---- fields ---- */

char *mapping_column(const struct mapping_scope *scope, const char *field)
{
    struct strlist entries = config_mapping_entries(scope->config->table.rename);
    const char *renamed = NULL;
    const struct mapping_scope own = {
        .config = scope->config, .topic = scope->topic, .route = scope->route};
    size_t longest = 0;
    char *column;

    for (size_t i = 0; i < entries.count; i++) {
        char *entry = entries.items[i];
        const char *name = config_mapping_cut(entry);

        if (strlen(entry) > longest && entry_names(&own, entry, field)) {
            longest = strlen(entry);
            renamed = name;
        }
    }
    column = renamed != NULL ? mem_text(renamed)
                             : config_mapping_name(scope->config->table.names, field);
    strlist_deinit(&entries);
    return column;
}

bool mapping_excludes(const struct mapping_scope *scope, const char *field)
{
    const struct table_settings *settings = &scope->config->table;

    return mapping_lists(scope, settings->exclude, field) ||
           (settings->include != NULL && !mapping_lists(scope, settings->include, field));
}

struct strlist mapping_key_fields(const struct mapping_scope *scope)
{
    struct strlist entries = config_mapping_entries(scope->config->table.key_fields);
    struct strlist own = {0};
    struct strlist common = {0};

    for (size_t i = 0; i < entries.count; i++) {
        const char *field = entry_own_field(scope, entries.items[i], strncmp);

        if (field != NULL) {
            strlist_add(&own, mem_text(field));
        } else if (strchr(entries.items[i], '.') == NULL) {
            strlist_add(&common, mem_text(entries.items[i]));
        }
    }
    strlist_deinit(&entries);
    strlist_deinit(own.count > 0 ? &common : &own);
    return own.count > 0 ? own : common;
}

void mapping_types(const struct mapping_scope *scope, struct field_type *types_out)
{
    const struct mapping_scope own = {
        .config = scope->config, .topic = scope->topic, .route = scope->route};

    /* field_type_member finds the first member, so entries with a table come first. */
    for (int with_table = 1; with_table >= 0; with_table--) {
        struct strlist entries = config_mapping_entries(scope->config->table.type_list);

        for (size_t i = entries.count; i-- > 0;) {
            char *entry = entries.items[i];
            const char *name = config_mapping_cut(entry);
            const char *field = with_table ? entry_own_field(&own, entry, strncmp) : entry;

            if (name != NULL && field != NULL) {
                struct field_type *member = field_type_add(types_out, NULL);

                *member = *config_mapping_type(name);
                member->name = mapping_column(&own, field);
            }
        }
        strlist_deinit(&entries);
    }
}
