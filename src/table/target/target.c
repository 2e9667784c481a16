#include "table/target/target.h"

#include "base/log.h"
#include "base/search.h"
#include "base/strbuf.h"
#include "base/strlist.h"
#include "config/config_format.h"
#include "config/config_route.h"
#include "protocol/rows.h"
#include "table/ddl/append.h"
#include "table/def/table_form.h"
#include "table/row/headers.h"
#include "table/row/jdbc.h"
#include "table/def/soft_delete.h"
#include "table/target/routes.h"
#include "table/target/stored_mapping.h"

#include <ctype.h>
#include <yyjson.h>

enum { RANKS_MAX = 32 };

/* ---- names ---- */

static void name_add(struct buffer *name, const char *part)
{
    char *cut =
        mem_print("%.*s", (int)dialect_name_size(&DIALECT_POSTGRES, part, strlen(part)), part);
    bool is_plain = !isdigit((unsigned char)cut[0]) &&
                    cut[strspn(cut, "abcdefghijklmnopqrstuvwxyz_0123456789")] == '\0';
    char *quoted = strbuf_quote(cut, '"');

    strbuf_list(name, ".", "%s", is_plain ? cut : quoted);
    free(quoted);
    free(cut);
}

char *target_name_in_database(const char *schema, const char *table)
{
    struct buffer name = {0};

    if (schema != NULL) {
        name_add(&name, schema);
    }
    name_add(&name, table);
    return strbuf_take(&name);
}

/* A dot in the setting separates schema and table. A dot in a topic's name doesn't. */
static void target_name(struct target *target, const struct targets *targets, const char *topic,
                        const char *route)
{
    char *pattern = strbuf_replace(mapping_pattern(targets->config, topic), ROUTE_PLACE,
                                   route != NULL ? route : ROUTE_PLACE);
    bool is_ledger = targets->dialect->is_ledger;
    const char *dot = strchr(pattern, '.');
    char *before = mem_print("%.*s", dot == NULL ? 0 : (int)(dot - pattern), pattern);
    char *schema = mapping_table(targets->config->table.names, before, topic);
    char *table =
        mapping_table(targets->config->table.names, dot == NULL ? pattern : dot + 1, topic);
    bool has_schema = schema[0] != '\0';
    char *quoted;

    if (!is_ledger) {
        target->name = target_name_in_database(has_schema ? schema : NULL, table);
        target->schema = has_schema ? strbuf_quote(schema, '"') : NULL;
    } else if (has_schema || dot == pattern) {
        target->name = mem_print("%s.%s", schema, table);
    } else {
        target->name = mem_text(table);
    }
    quoted = strbuf_quote(is_ledger ? target->name : table, '"');
    target->sql_name =
        target->schema != NULL ? mem_print("%s.%s", target->schema, quoted) : mem_text(quoted);
    free(quoted);
    free(pattern);
    free(before);
    free(schema);
    free(table);
}

/* ---- the list of targets ---- */

static void target_free(struct target *target)
{
    free(target->name);
    free(target->sql_name);
    free(target->schema);
    free(target->route);
    free(target->value);
    free(target->fillers);
    free(target->near_miss.field);
    strlist_deinit(&target->topics);
    unplaced_fields_deinit(&target->unplaced);
    table_def_free(target->def);
    ddl_deinit(&target->ddl);
    alter_deinit(&target->alter);
    change_schemas_deinit(&target->schemas);
    free(target);
}

static struct target *target_new(const struct targets *targets, const char *topic,
                                 const char *route)
{
    struct target *target = mem_zero(sizeof(*target));

    target_name(target, targets, topic, route);
    target->route = route != NULL && route[0] != '\0' ? mem_text(route) : NULL;
    target->alter.settings = &targets->config->table;
    target->schemas.has_string_keys = config_has_string_keys(targets->config);
    return target;
}

char *targets_name_table(const struct targets *targets, const char *topic, const char *route)
{
    struct target *target = target_new(targets, topic, route);
    char *name = mem_text(target->name);

    target_free(target);
    return name;
}

static struct target *targets_add(struct targets *targets, const char *topic, const char *route)
{
    struct target *target = target_new(targets, topic, route);

    for (size_t i = 0; i < targets->count; i++) {
        const char *name = targets->items[i]->name;

        if (dialect_is_same_name(targets->dialect, name, target->name)) {
            target_free(target);
            return targets->items[i];
        }
    }
    target->index = targets->count;
    targets->items = mem_grow(targets->items, targets->count + 1, sizeof(*targets->items));
    targets->items[targets->count++] = target;
    return target;
}

struct targets *targets_new(const struct config *config)
{
    struct targets *targets = mem_zero(sizeof(*targets));

    targets->config = config;
    targets->mapping_id = stored_mapping_id(config);
    targets->dialect = config->database != NULL ? &DIALECT_POSTGRES : &DIALECT_SQLITE;
    /* A table with a fixed name is a target even if input.topics' pattern matches nothing yet. */
    if (mapping_has_one_table(config)) {
        (void)targets_add(targets, "", NULL);
    }
    if (config->table.route != NULL) {
        targets->unrouted = target_new(targets, "", NULL);
        targets->unrouted->claim = CLAIM_REFUSED;
    }
    for (size_t i = 0; i < config->input_topics.count; i++) {
        (void)targets_find(targets, config->input_topics.items[i]);
    }
    return targets;
}

static void topic_target_free(struct topic_target *topic)
{
    for (size_t i = 0; i < topic->route_count; i++) {
        free(topic->routes[i].value);
    }
    field_map_free(topic->map);
    drift_deinit(&topic->drift);
    repeats_reset(&topic->repeats, NULL);
    free(topic->routes);
    free(topic->tables);
    free(topic->name);
    free(topic);
}

void targets_free(struct targets *targets)
{
    if (targets == NULL) {
        return;
    }
    if (targets->entries_due_ms != 0) { /* no further record comes */
        targets->entries_due_ms = INT64_MIN;
        targets_warn_of_entries(targets);
    }
    for (size_t i = 0; i < targets->count; i++) {
        target_free(targets->items[i]);
    }
    for (size_t i = 0; i < targets->topic_count; i++) {
        topic_target_free(targets->topics[i]);
    }
    if (targets->unrouted != NULL) {
        target_free(targets->unrouted);
    }
    strlist_deinit(&targets->created);
    strlist_deinit(&targets->judged_entries);
    free(targets->items);
    free(targets->topics);
    free(targets);
}

/* NULL: none has that name, and *at_out is where it belongs. */
static struct topic_target *targets_search(const struct targets *targets, const char *name,
                                           size_t *at_out)
{
    struct search search = {.until = targets->topic_count};

    while (search_next(&search)) {
        int order = strcmp(targets->topics[search.at]->name, name);

        if (order == 0) {
            return targets->topics[search.at];
        }
        search_narrow(&search, order < 0);
    }
    *at_out = search.at;
    return NULL;
}

/* Takes `name`. */
static struct topic_target *targets_join(struct targets *targets, struct target *target,
                                         const char *topic, char *name)
{
    struct topic_target *added = mem_zero(sizeof(*added));
    const char *slash = strchr(name, '/');
    size_t at = 0;

    (void)targets_search(targets, name, &at);
    targets->topics = mem_grow(targets->topics, targets->topic_count + 1, sizeof(*targets->topics));
    memmove(&targets->topics[at + 1], &targets->topics[at],
            (targets->topic_count++ - at) * sizeof(*targets->topics));
    targets->topics[at] = added;
    strlist_add(&target->topics, mem_text(topic));
    target->fillers = mem_grow(target->fillers, target->topics.count, sizeof(*target->fillers));
    target->fillers[target->topics.count - 1] = added;
    added->topic = target->topics.items[target->topics.count - 1];
    added->name = name;
    added->target = target;
    added->map = added->drift.map = field_map_new(targets->config, targets->dialect, added->topic,
                                                  slash != NULL ? slash + 1 : NULL);
    field_map_bind(added->map, target->def);
    return added;
}

static void topic_add_table(struct topic_target *topic, struct topic_target *table)
{
    topic->tables = mem_grow(topic->tables, topic->table_count + 1, sizeof(*topic->tables));
    topic->tables[topic->table_count++] = table;
}

struct topic_target *targets_find_topic(struct targets *targets, const char *topic)
{
    struct topic_target *found = targets_search(targets, topic, &(size_t){0});

    if (found == NULL && targets->unrouted != NULL) {
        found = targets_join(targets, targets->unrouted, topic, mem_text(topic));
        routes_open(targets, found);
    } else if (found == NULL) {
        found = targets_join(targets, targets_add(targets, topic, NULL), topic, mem_text(topic));
        topic_add_table(found, found);
    }
    return found;
}

struct topic_target *targets_add_route(struct targets *targets, struct topic_target *topic,
                                       const char *route)
{
    struct target *target = targets_add(targets, topic->topic, route);
    struct topic_target *table;

    for (size_t i = 0; i < topic->table_count; i++) {
        if (topic->tables[i]->target == target) {
            return topic->tables[i];
        }
    }
    table = targets_join(targets, target, topic->topic, mem_print("%s/%s", topic->topic, route));
    topic_add_table(topic, table);
    return table;
}

struct target **targets_list(struct targets *targets, const struct definition *definition,
                             const struct batch *batch, size_t *count_out)
{
    const size_t count = batch != NULL ? batch->range_count : definition->input_count;
    struct target **list;
    bool *is_listed;

    *count_out = 0;
    if (targets == NULL) {
        return NULL;
    }
    for (size_t i = 0; i < definition->input_count; i++) {
        (void)targets_find_topic(targets, definition->inputs[i].topic);
    }
    list = mem_array(targets->count, sizeof(*list));
    is_listed = mem_array(targets->count, sizeof(*is_listed));
    for (size_t i = 0; i < count; i++) {
        const size_t input = batch != NULL ? batch->ranges[i].input : i;
        const struct topic_target *topic =
            targets_find_topic(targets, definition->inputs[input].topic);

        for (size_t t = 0; t < topic->table_count; t++) {
            struct target *target = topic->tables[t]->target;

            if (target_is_ours(target) && !is_listed[target->index]) {
                is_listed[target->index] = true;
                list[(*count_out)++] = target;
            }
        }
    }
    free(is_listed);
    return list;
}

struct target *targets_find(struct targets *targets, const char *topic)
{
    return targets_find_topic(targets, topic)->target;
}

void targets_unpublish(struct targets *targets)
{
    for (size_t i = 0; targets != NULL && i < targets->topic_count; i++) {
        targets->topics[i]->is_published = false;
    }
}

/* ---- definitions ---- */

/* Raises the child's rank above those of its parents. True: it has changed. */
static bool targets_rank_child(const struct targets *targets, struct target *child)
{
    size_t before = child->rank;

    if (child->def == NULL || yyjson_arr_size(child->def->postgres.parents) == 0) {
        return false;
    }
    for (size_t i = 0; i < targets->count; i++) {
        struct target *parent = targets->items[i];

        if (parent->def != NULL && table_def_refers_to(child->def, parent->def)) {
            parent->is_parent = true;
            if (table_def_cascades_from(child->def, parent->def)) {
                child->cascading_parent = parent;
            }
            child->rank = child->rank > parent->rank ? child->rank : parent->rank + 1;
        }
    }
    return child->rank != before;
}

/* In a cycle of foreign keys the ranks would rise for ever, so the loop ends after RANKS_MAX
 * passes. */
void targets_rank(struct targets *targets)
{
    bool has_changed = targets->needs_ranks;

    for (size_t i = 0; has_changed && i < targets->count; i++) {
        targets->items[i]->rank = 0;
        targets->items[i]->is_parent = false;
        targets->items[i]->cascading_parent = NULL;
    }
    for (size_t pass = 0; has_changed && pass < RANKS_MAX; pass++) {
        has_changed = false;
        for (size_t i = 0; i < targets->count; i++) {
            has_changed |= targets_rank_child(targets, targets->items[i]);
        }
    }
    targets->needs_ranks = false;
}

bool target_define(struct targets *targets, struct target *target, struct table_def *def)
{
    if (def != NULL && target->def != NULL && strcmp(def->text, target->def->text) == 0) {
        table_def_free(def);
        return false;
    }
    if (def != NULL && (target->def == NULL || def->form != target->def->form)) {
        for (size_t i = 0; i < target->topics.count; i++) { /* for keeps_old_forms */
            target->fillers[i]->is_published = false;
        }
    }
    if (def != NULL) {
        jdbc_define(def, &targets->config->table);
        soft_delete_define(def, &targets->config->table);
        append_define(def, &targets->config->table);
        if (targets->config->table.headers == TABLE_HEADERS_STORE) {
            table_def_take_column(def, FROM_HEADERS);
        }
    }
    alter_reset(&target->alter);
    table_def_inherit(def, target->def);
    table_def_free(target->def);
    target->def = def;
    for (size_t i = 0; i < target->topics.count; i++) {
        field_map_bind(target->fillers[i]->map, def);
    }
    targets->needs_ranks = true;
    return true;
}

static bool target_check_sharing(const struct targets *targets, struct target *target,
                                 struct err *err)
{
    const char *place = strchr(targets->config->output_table, '{');

    while (place != NULL && strncmp(place, ROUTE_PLACE, strlen(ROUTE_PLACE)) == 0) {
        place = strchr(place + 1, '{');
    }
    if (target->topics.count < 2 || target->is_sharing_told || place == NULL) {
        return true;
    }
    if (targets->config->table.match != NULL) { /* a router often joins shards */
        target->is_sharing_told = true;
        log_notice("output.table.match joins the topics '%s' and '%s' in the same table, %s. If "
                   "the table has a key, records with equal keys replace each other",
                   target->topics.items[0], target->topics.items[1], target->name);
        return true;
    }
    return err_set(err, ERR_SETTINGS, 0,
                   "output.table = %s gives the topics '%s' and '%s' the same table, %s. Give each "
                   "topic its own job, with another output.table. If the topics should share the "
                   "table, write the table's name in output.table",
                   targets->config->output_table, target->topics.items[0], target->topics.items[1],
                   target->name);
}

/* ERR_SETTINGS: the table lacks the column of soft deletes, and won't get it. */
static bool target_check_deleted(const struct table_def *def, const struct table_settings *settings,
                                 struct err *err)
{
    const char *name = soft_delete_name(settings);
    struct ddl ddl = {0};
    bool ok;

    if (settings->deletes != TABLE_DELETES_MARK || def->parts[FROM_DELETED] != NULL) {
        return true;
    }
    ok = ddl_add_deleted(&ddl, def, def->dialect, settings) &&
         table_def_column_alike(def, name) == NULL;
    if (!ok) {
        err_set(err, ERR_SETTINGS, 0,
                "output.table.deletes = mark: the table %s can't get a column %s. The table has "
                "that name with other capitals, or has too many columns, or the name is reserved. "
                "To choose another name, set output.table.deleted.column",
                def->name, name);
    } else if (!settings->create_columns) {
        char *statement = ddl_statement(&ddl, def, def->name, def->dialect);

        ok = err_set(err, ERR_SETTINGS, 0,
                     "output.table.deletes = mark: the table %s has no column %s. Set "
                     "output.create.columns = true, or %s%s",
                     def->name, name,
                     def->dialect->is_ledger ? "add it to the table's CREATE TABLE" : "run: ",
                     def->dialect->is_ledger ? "" : statement);
        free(statement);
    }
    ddl_deinit(&ddl);
    return ok;
}

/* The same for the column of output.table.headers. */
static bool target_check_headers(const struct table_def *def, const struct table_settings *settings,
                                 struct err *err)
{
    struct ddl ddl = {0};
    bool ok = true;

    if (!headers_need_column(def, settings)) {
        return true;
    }
    if (!ddl_add_part(&ddl, def, def->dialect, FROM_HEADERS)) {
        ok = err_set(err, ERR_SETTINGS, 0,
                     "output.table.headers = store: the job can't add the column kafka_headers to "
                     "the table %s. The table has too many columns, or has a generated column with "
                     "that name. Name another table in output.table. Or, if you don't need the "
                     "headers, set output.table.headers = ignore",
                     def->name);
    } else if (!settings->create_columns) {
        char *statement = ddl_statement(&ddl, def, def->name, def->dialect);

        ok = err_set(err, ERR_SETTINGS, 0,
                     "output.table.headers = store: the table %s needs the column kafka_headers. "
                     "Set output.create.columns = true, or %s%s",
                     def->name,
                     def->dialect->is_ledger ? "add it to the table's CREATE TABLE" : "run: ",
                     def->dialect->is_ledger ? "" : statement);
        free(statement);
    }
    ddl_deinit(&ddl);
    return ok;
}

bool target_check(struct targets *targets, struct target *target, struct err *err)
{
    const struct table_settings *settings = &targets->config->table;
    const struct table_def *def = target->def;
    bool takes_something = settings->create_columns;

    if (!target_check_sharing(targets, target, err)) {
        return false;
    }
    for (size_t i = 0; i < target->topics.count; i++) {
        if (!field_map_check_table(target->fillers[i]->map, err)) {
            return false;
        }
    }
    if (def == NULL) {
        return true;
    }
    if (!def->dialect->is_ledger && table_def_find(def, ROWS_DELETES) != NULL) {
        return err_set(err, ERR_SETTINGS, 0,
                       "output.table: the job needs the name " ROWS_DELETES " for itself: rename "
                       "that column of the table %s",
                       def->name);
    }
    if (!soft_delete_check(def, settings, err) || !target_check_deleted(def, settings, err) ||
        !append_check_table(def, settings, err) || !target_check_headers(def, settings, err)) {
        return false;
    }
    if (settings->version != NULL && table_def_find(def, settings->version) == NULL) {
        return err_set(err, ERR_SETTINGS, 0,
                       "output.table.version: the table %s has no column %s: add it, or fix the "
                       "setting",
                       def->name, settings->version);
    }
    for (size_t i = 0; i < def->count; i++) {
        takes_something |= def->columns[i].generation == GENERATED_NEVER ||
                           table_key_has(table_def_primary(def), i);
    }
    return takes_something ||
           err_set(err, ERR_SETTINGS, 0,
                   "output.table: the table %s has no column that a record could fill: the "
                   "database generates all its columns, or it has none. Add columns for the "
                   "records' fields, or name another table",
                   def->name);
}

void target_begin_run(struct target *target)
{
    target->needs_ddl = false;
    free(target->near_miss.field);
    target->near_miss.field = NULL;
    target->run_records = 0;
    target->must_be_empty_at = 0;
    unplaced_fields_deinit(&target->unplaced);
    ddl_deinit(&target->ddl);
    target->has_run_fields = false;
}

void target_end_run(struct target *target)
{
    target->has_batch |= target->has_run_fields;
    target_begin_run(target);
}

bool target_check_created(struct target *target, struct err *err)
{
    target->needs_ddl = false;
    if (target->def == NULL) {
        return err_set(err, ERR_DECISION, 0,
                       "output.create.tables: the job can't find the table %s that it has created; "
                       "name its schema in output.table",
                       target->name);
    }
    for (size_t i = 0; target->ddl.is_for_columns && i < target->ddl.count; i++) {
        const struct ddl_column *column = &target->ddl.columns[i];

        if (column->kind != FIELD_ANY && table_def_find(target->def, column->name) == NULL) {
            return err_set(err, ERR_DECISION, 0,
                           "output.create.columns: the table %s didn't get the column %s: add the "
                           "column yourself, or remove the setting",
                           target->name, column->name);
        }
    }
    return true;
}

struct change_schemas *target_schemas(struct target *target)
{
    return target->def != NULL && (target->def->form & FORM_KEEPS_ENVELOPE) ? NULL
                                                                            : &target->schemas;
}

char *target_statement(const struct targets *targets, const struct target *target)
{
    return ddl_statement(&target->ddl, target->def,
                         target->def != NULL ? target->def->name : target->sql_name,
                         targets->dialect);
}
