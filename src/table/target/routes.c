#include "table/target/routes.h"

#include "base/search.h"
#include "base/strbuf.h"
#include "base/text.h"
#include "config/config_route.h"
#include "protocol/packed_headers.h"

#include <strings.h>
#include <yyjson.h>

enum { VALUE_BYTES_MAX = 255, VALUE_SHOWN_BYTES = 100, NAME_BYTES_MAX = 63 };

/* ---- a topic's values ---- */

/* Where the value is in the topic's routes, or belongs. */
static size_t routes_search(const struct topic_target *topic, const char *value, bool *is_there_out)
{
    struct search search = {.until = topic->route_count};

    *is_there_out = false;
    while (!*is_there_out && search_next(&search)) {
        const int order = strcmp(topic->routes[search.at].value, value);

        *is_there_out = order == 0;
        if (order != 0) {
            search_narrow(&search, order < 0);
        }
    }
    return search.at;
}

struct topic_target *routes_peek(const struct topic_target *topic, const char *value)
{
    bool is_there;
    const size_t at = routes_search(topic, value, &is_there);

    return is_there ? topic->routes[at].table : NULL;
}

/* `name` replaces {route}. `claim` is for a table that is new. */
static void routes_add(struct targets *targets, struct topic_target *topic, const char *value,
                       const char *name, enum target_claim claim)
{
    struct topic_target *table = targets_add_route(targets, topic, name);
    bool is_there;
    const size_t at = routes_search(topic, value, &is_there);

    assert(!is_there);
    if (table->target->value == NULL) {
        table->target->value = mem_text(value);
        table->target->claim = claim;
        for (size_t i = 0; i < targets->created.count; i += 2) {
            table->target->was_created |=
                strcmp(targets->created.items[i], table->target->name) == 0;
        }
    }
    topic->routes = mem_grow(topic->routes, topic->route_count + 1, sizeof(*topic->routes));
    memmove(&topic->routes[at + 1], &topic->routes[at],
            (topic->route_count++ - at) * sizeof(*topic->routes));
    topic->routes[at] = (struct route){.value = mem_text(value), .table = table};
}

/* ---- tables that values name ---- */

static struct target *targets_find_name(const struct targets *targets, const char *name)
{
    for (size_t i = 0; i < targets->count; i++) {
        if (dialect_is_same_name(targets->dialect, targets->items[i]->name, name)) {
            return targets->items[i];
        }
    }
    return NULL;
}

/* Adds the value if it would name that table in this topic. */
static void routes_add_created(struct targets *targets, struct topic_target *topic,
                               const char *table, const char *value)
{
    const struct target *target = targets_find_name(targets, table);
    char *name = config_route_name(value);
    char *own = name == NULL ? NULL : targets_name_table(targets, topic->topic, name);

    if (targets->config->table.route_others == ROUTE_OTHERS_CREATE && own != NULL &&
        strcmp(own, table) == 0 && routes_peek(topic, value) == NULL &&
        (target == NULL || target->claim != CLAIM_LISTED)) {
        routes_add(targets, topic, value, name, CLAIM_HELD);
    }
    free(own);
    free(name);
}

void routes_note_created(struct targets *targets, const char *name, const char *value)
{
    struct target *target = targets_find_name(targets, name);

    for (size_t i = 0; i < targets->created.count; i += 2) {
        if (strcmp(targets->created.items[i], name) == 0) {
            return;
        }
    }
    strlist_add(&targets->created, mem_text(name));
    strlist_add(&targets->created, mem_text(value));
    value = targets->created.items[targets->created.count - 1]; /* it may have been the target's */
    if (target != NULL) {
        target->was_created = true;
    }
    /* Another process may have created the table for another spelling of the value. */
    if (target != NULL && target->claim != CLAIM_LISTED) {
        free(target->value);
        target->value = mem_text(value);
        target->claim = CLAIM_HELD;
        target->asked_ms = 0;
    }
    for (size_t i = 0; i < targets->unrouted->topics.count; i++) {
        routes_add_created(targets, targets->unrouted->fillers[i], name, value);
    }
}

void routes_open(struct targets *targets, struct topic_target *topic)
{
    struct strlist entries = config_mapping_entries(targets->config->table.route_values);
    const bool is_filter = strstr(targets->config->output_table, ROUTE_PLACE) == NULL;

    for (size_t i = 0; i < entries.count; i++) {
        char *name = config_route_cut(entries.items[i]);

        routes_add(targets, topic, entries.items[i], is_filter ? "" : name, CLAIM_LISTED);
        free(name);
    }
    for (size_t i = 0; i < targets->created.count; i += 2) {
        routes_add_created(targets, topic, targets->created.items[i],
                           targets->created.items[i + 1]);
    }
    strlist_deinit(&entries);
}

/* Why no value may name a table so; NULL = it may. `name` replaces {route}, and may be NULL. */
static const char *routes_judge_name(const struct targets *targets, const char *topic,
                                     const char *name)
{
    static const char *const RESERVED[] = {"oncesink_", "sqlite_", "pg_"};
    const struct mapping_scope scope = {.config = targets->config, .topic = topic, .route = name};
    char *whole;
    const char *table;
    const char *why = NULL;

    if (name == NULL) {
        return "can't name a table: it must begin with a letter or a digit, and have only ASCII "
               "letters, digits, spaces and . - / : _";
    }
    whole = mapping_scope_table(&scope);
    table =
        strchr(whole, '.') != NULL && !targets->dialect->is_ledger ? strchr(whole, '.') + 1 : whole;
    for (size_t i = 0; i < sizeof(RESERVED) / sizeof(RESERVED[0]); i++) {
        if (strncasecmp(table, RESERVED[i], strlen(RESERVED[i])) == 0) {
            why = "would give a table a name that begins with oncesink_, sqlite_ or pg_";
        }
    }
    if (strlen(table) > NAME_BYTES_MAX) {
        why = "would give a table a name of more than 63 bytes";
    }
    free(whole);
    return why;
}

#define NOT_ITS_TABLE "names a table that exists, and that the job hasn't created for this value"

/* Why a value that has no route gets no table; NULL = it can get one, of that name. */
static const char *routes_judge_new(const struct targets *targets, const char *topic,
                                    const char *value, const char *name)
{
    const char *why = routes_judge_name(targets, topic, name);
    char *table = why == NULL ? targets_name_table(targets, topic, name) : NULL;
    const struct target *target = why == NULL ? targets_find_name(targets, table) : NULL;
    size_t count = 0;

    free(table);
    if (why != NULL) {
        return why;
    }
    if (target != NULL) {
        return target->claim != CLAIM_LISTED && strcmp(target->value, value) == 0
                   ? NULL
                   : "names the table of another value";
    }
    for (size_t i = 0; i < targets->count; i++) {
        count += targets->items[i]->claim == CLAIM_HELD || targets->items[i]->claim == CLAIM_OPEN;
    }
    return count < ROUTES_CREATED_MAX
               ? NULL
               : "needs a new table, but the job creates at most 200 tables for routes";
}

/* ---- a record ---- */

/* As Kafka's clients do, it takes the last header of that name. */
static struct bytes record_last_header(const struct input_record *record, const char *wanted)
{
    const struct bytes wanted_name = {.at = wanted, .size = (int64_t)strlen(wanted)};
    struct bytes found = {.size = -1};
    struct bytes name;
    struct bytes value;

    for (struct bytes rest = record->headers;
         rest.size > 0 && packed_headers_take(&rest, &name, &value);) {
        found = bytes_are_equal(&name, &wanted_name) ? value : found;
    }
    return found;
}

/* The route's bytes; null = the record has none. *is_text_out: it is no number or boolean. */
static struct bytes change_route(const struct change *change, const struct change_part *image,
                                 const char *route, bool *is_text_out)
{
    yyjson_val *json = image->json;

    *is_text_out = true;
    if (route[0] == ROUTE_HEADER[0]) {
        return record_last_header(change->record, route + strlen(ROUTE_HEADER));
    }
    if (route[0] == ROUTE_SCHEMA[0]) {
        const char *name = change->schema_name;

        return (struct bytes){.at = name, .size = name == NULL ? -1 : (int64_t)strlen(name)};
    }
    for (const char *at = route + 1; *at++ == '.'; at += strcspn(at, ".")) {
        json = yyjson_obj_getn(json, at, strcspn(at, "."));
    }
    *is_text_out = yyjson_is_str(json);
    if (yyjson_is_bool(json)) {
        return yyjson_is_true(json) ? (struct bytes){"true", 4} : (struct bytes){"false", 5};
    }
    return yyjson_is_str(json) || yyjson_is_raw(json) ? change_json_text(json)
                                                      : (struct bytes){.size = -1};
}

/* The value may have any bytes, and the reason goes into a log. */
static void row_refuse_route(struct row *row, const char *value, const char *why,
                             const char *advice)
{
    char shown[VALUE_SHOWN_BYTES + 1];
    const size_t size = text_valid(value, strnlen(value, VALUE_SHOWN_BYTES));

    for (size_t i = 0; i < size; i++) {
        shown[i] = (unsigned char)value[i] < ' ' || value[i] == '\x7f' ? '?' : value[i];
    }
    shown[size] = '\0';
    row_refuse(row, "route", "'%s%s' %s. %s", shown, value[size] != '\0' ? "…" : "", why, advice);
}

#define LIST_IT "Give it a table in output.table.route.values, as VALUE:NAME"

/* For output.table.route.others = create. */
static enum route_verdict routes_find_new(struct targets *targets, struct topic_target *topic,
                                          const char *value, bool may_add, struct row *why)
{
    char *name = config_route_name(value);
    const char *fault = routes_judge_new(targets, topic->topic, value, name);

    if (fault == NULL && may_add) {
        char *table = targets_name_table(targets, topic->topic, name);

        routes_add(targets, topic, value, name, CLAIM_OPEN);
        /* Its key depends on whether several topics fill it. */
        for (size_t i = 0; i < targets->unrouted->topics.count; i++) {
            routes_add_created(targets, targets->unrouted->fillers[i], table, value);
        }
        free(table);
    } else {
        row_refuse_route(why, value, fault != NULL ? fault : "has no table", LIST_IT);
    }
    free(name);
    if (fault != NULL) {
        return ROUTE_BAD;
    }
    return may_add ? ROUTE_FOUND : ROUTE_NEW;
}

enum route_verdict routes_find(struct targets *targets, struct topic_target *topic,
                               const struct change *change, const struct change_part *image,
                               bool may_add, struct topic_target **table_out, struct row *why)
{
    const struct table_settings *settings = &targets->config->table;
    char value[VALUE_BYTES_MAX + 1];
    bool is_text;
    const struct bytes text = change_route(change, image, settings->route, &is_text);
    struct topic_target *table;

    *table_out = NULL;
    /* A value that can't be read may be of a listed type, so it is never skipped. */
    if (settings->route[0] == ROUTE_PATH[0] && !change_part_is_null(image) &&
        !yyjson_is_obj(image->json)) {
        (void)(row_refuse_schema_id(why, image, "value") ||
               row_refuse(why, "value", "no JSON object, so it has no route"));
        return ROUTE_BAD;
    }
    if (text.size < 0 || text.size > VALUE_BYTES_MAX ||
        memchr(text.at, '\0', (size_t)text.size) != NULL) {
        row_refuse(why, "route", "the %s has no text of at most 255 bytes in %s%s",
                   change->op == CHANGE_TOMBSTONE ? "tombstone" : "record", settings->route,
                   settings->route_others == ROUTE_OTHERS_BAD
                       ? ". To leave such records out, set: output.table.route.others = skip"
                       : "");
        return ROUTE_OTHER;
    }
    memcpy(value, text.at, (size_t)text.size);
    value[text.size] = '\0';
    table = routes_peek(topic, value);
    if ((table == NULL || table->target->claim != CLAIM_LISTED) &&
        (settings->route_others != ROUTE_OTHERS_CREATE || !is_text)) {
        row_refuse_route(why, value, is_text ? "isn't listed" : "is no text, and isn't listed",
                         settings->route_others == ROUTE_OTHERS_BAD
                             ? "Add it to output.table.route.values. Or, to leave such records "
                               "out, set: output.table.route.others = skip"
                             : LIST_IT);
        return ROUTE_OTHER;
    }
    if (table == NULL) {
        const enum route_verdict verdict = routes_find_new(targets, topic, value, may_add, why);

        if (verdict != ROUTE_FOUND) {
            return verdict;
        }
        table = routes_peek(topic, value);
    }
    if (table->target->claim == CLAIM_REFUSED ||
        (table->target->claim == CLAIM_HELD && strcmp(table->target->value, value) != 0)) {
        row_refuse_route(why, value, NOT_ITS_TABLE, LIST_IT);
        return ROUTE_BAD;
    }
    *table_out = table;
    return ROUTE_FOUND;
}
