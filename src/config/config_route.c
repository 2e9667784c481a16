#include "config/config_route.h"

#include "base/mem.h"
#include "config/config_mapping.h"
#include "config/config_table.h"

#include <ctype.h>
#include <string.h>

#define NAME_LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_"
#define SEPARATORS   " .-/:"

char *config_route_name(const char *value)
{
    char *name;

    if (!isalnum((unsigned char)value[0]) ||
        value[strspn(value, NAME_LETTERS SEPARATORS)] != '\0') {
        return NULL;
    }
    name = config_mapping_name(TABLE_NAMES_SNAKE, value);
    for (char *at = name; (at = strpbrk(at, SEPARATORS)) != NULL;) {
        *at = '_';
    }
    return name;
}

char *config_route_cut(char *entry)
{
    const char *name = config_mapping_cut(entry);

    if (name == NULL) {
        return config_route_name(entry);
    }
    return name[0] != '\0' && name[strspn(name, NAME_LETTERS)] == '\0' ? mem_text(name) : NULL;
}

static bool route_is_valid(const char *route)
{
    if (strncmp(route, ROUTE_PATH, strlen(ROUTE_PATH)) == 0) {
        return strpbrk(route, "[]*,\"'") == NULL && strstr(route, "..") == NULL &&
               strrchr(route, '.')[1] != '\0';
    }
    return strcmp(route, ROUTE_SCHEMA) == 0 ||
           (strncmp(route, ROUTE_HEADER, strlen(ROUTE_HEADER)) == 0 &&
            isgraph((unsigned char)route[strlen(ROUTE_HEADER)]));
}

static bool route_check_values(const struct config *config, bool has_place, struct err *err)
{
    struct strlist entries = config_mapping_entries(config->table.route_values);
    bool ok = true;

    for (size_t i = 0; ok && i < entries.count; i++) {
        const struct strlist earlier = {.items = entries.items, .count = i};
        char *value = entries.items[i];
        const bool has_name = strchr(value, ':') != NULL;
        char *name = config_route_cut(value);
        const char *why = NULL;

        if (value[0] == '\0' || strlist_has(&earlier, value)) {
            why = "is empty, or comes twice";
        } else if (strpbrk(value, "\"'") == value || strpbrk(value, "#;") != NULL) {
            why =
                "has quotes, a comment or a semicolon. Write only the values, with commas between";
        } else if (name == NULL && (has_place || has_name)) {
            why = "needs a name of letters, digits and _. Write VALUE:NAME";
        }
        ok = why == NULL ||
             err_set(err, ERR_SETTINGS, 0, "%s: output.table.route.values: the value '%s' %s",
                     config_row_origin(config, "output.table.route.values"), value, why);
        free(name);
    }
    strlist_deinit(&entries);
    return ok;
}

/* Why the settings can't work together; NULL = they can. */
static const char *route_find_fault(const struct config *config, const char *place)
{
    const struct table_settings *table = &config->table;
    const bool creates = table->route_others == ROUTE_OTHERS_CREATE;

    if (config->output_table == NULL) {
        return "needs output.table";
    }
    if (!route_is_valid(table->route)) {
        return "takes a path such as $.type, header:NAME, or schema";
    }
    if (table->route_values == NULL && !creates) {
        return "needs output.table.route.values. Or, for a table for each value, set: "
               "output.table.route.others = create";
    }
    if (creates && (place == NULL || strchr(place, '.') != NULL)) {
        return "with output.table.route.others = create needs {route} in the table's name, and not "
               "in that of its schema";
    }
    if (creates && !table->create_tables) {
        return "with output.table.route.others = create needs: output.create.tables = true";
    }
    return config->source_database == NULL
               ? NULL
               : "can't go with source.database: a routed table has only a part of its source's "
                 "rows, so it can't be compared";
}

bool config_route_check(const struct config *config, struct err *err)
{
    const char *place =
        config->output_table == NULL ? NULL : strstr(config->output_table, ROUTE_PLACE);
    const char *fault;

    if (config->table.route == NULL) {
        return (place == NULL && config->table.route_values == NULL &&
                config->table.route_others == ROUTE_OTHERS_BAD) ||
               err_set(
                   err, ERR_SETTINGS, 0,
                   "{route} and the settings for routes need output.table.route, which says where "
                   "a record has its type: a path such as $.type, header:NAME, or schema");
    }
    fault = route_find_fault(config, place);
    if (fault != NULL) {
        return err_set(err, ERR_SETTINGS, 0, "%s: output.table.route %s",
                       config_row_origin(config, "output.table.route"), fault);
    }
    return route_check_values(config, place != NULL, err);
}
