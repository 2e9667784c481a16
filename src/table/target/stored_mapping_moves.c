/* Finds what another mapping would leave behind in the tables: values under an old name, or keys
 * of an old form. */
#include "table/target/stored_mapping.h"

#include "base/log.h"
#include "base/strbuf.h"
#include "config/config_mapping.h"
#include "config/config_match.h"
#include "config/config_table.h"
#include "table/def/mapping.h"
#include "table/def/soft_delete.h"
#include "table/target/routes.h"

#include <ctype.h>

struct moves {
    const struct table_catalog *catalog;
    const struct config *old, *now;
    bool had_string_keys;
    const struct targets *targets; /* of `now` */
    struct targets *old_targets;
    bool has_other_secret;
    const char *topic, *route;
    struct table_def *def;     /* of the topic's table */
    struct strlist statements; /* several topics may ask for the same one */
};

static struct mapping_scope moves_scope(const struct moves *moves, const struct config *config)
{
    struct mapping_scope scope = table_def_scope(moves->def, config, moves->topic);

    scope.route = moves->route;
    return scope;
}

static const struct column *moves_column_of(const struct moves *moves, const struct config *config,
                                            const char *field)
{
    const struct mapping_scope scope = moves_scope(moves, config);
    char *name = mapping_column(&scope, field);
    const struct column *column = table_def_find(moves->def, name);

    free(name);
    return column;
}

/* A field that `renaming` renames in this table, and to which `config` gives the column. The caller
 * frees it; NULL = there is none. */
static char *moves_find_field(const struct moves *moves, const struct config *renaming,
                              const struct config *config, const struct column *column)
{
    const struct mapping_scope scope = moves_scope(moves, renaming);
    struct strlist fields = mapping_fields(&scope, renaming->table.rename);
    char *found = NULL;

    for (size_t i = 0; found == NULL && i < fields.count; i++) {
        /* An entry with a dot is another table's, unless the column has a dot, too. */
        if ((strchr(fields.items[i], '.') == NULL || strchr(column->name, '.') != NULL) &&
            moves_column_of(moves, config, fields.items[i]) == column) {
            found = mem_text(fields.items[i]);
        }
    }
    strlist_deinit(&fields);
    return found;
}

/* The name that the column must get, for the caller to free. *is_taken_out: output.table.rename
 * gives its old name to a field. */
static char *moves_new_name(const struct moves *moves, const struct column *column,
                            bool *is_taken_out)
{
    const char *mark = soft_delete_name(&moves->now->table);
    char *was_renamed = moves_find_field(moves, moves->old, moves->old, column);
    char *leaving = moves_find_field(moves, moves->now, moves->old, column);
    char *coming = moves_find_field(moves, moves->now, moves->now, column);
    const char *field = leaving;
    char *name;

    if (coming != NULL && moves_column_of(moves, moves->old, coming) == column) {
        field = coming;
    } else if (coming == NULL && was_renamed != NULL) {
        field = was_renamed;
    } else if (coming == NULL && leaving == NULL && strcmp(column->name, mark) != 0 &&
               moves_column_of(moves, moves->old, column->name) == column) {
        field = column->name;
    }
    if (moves->now->table.deletes == TABLE_DELETES_MARK &&
        column == soft_delete_column(moves->def, &moves->old->table)) {
        name = mem_text(mark);
    } else if (field == NULL || column->source != FROM_FIELD) {
        name = mem_text(column->name);
    } else {
        const struct mapping_scope scope = moves_scope(moves, moves->now);

        name = mapping_column(&scope, field);
    }
    *is_taken_out = coming != NULL;
    free(coming);
    free(leaving);
    free(was_renamed);
    return name;
}

static bool moves_check_column(struct moves *moves, const struct column *column, struct err *err)
{
    const struct table_def *def = moves->def;
    bool is_taken;
    char *name = moves_new_name(moves, column, &is_taken);
    char *quoted = strbuf_quote(name, '"');
    const struct column *other = table_def_find(def, name);
    bool is_left = false;
    bool ok = other == column ||
              moves->catalog->has_values(moves->catalog->arg, def, column, &is_left, err);

    if (is_left && is_taken) { /* the catalog wouldn't show whether the ALTER has run */
        ok = err_set(err, ERR_SETTINGS, 0,
                     "output.table.rename can't move the filled column %s of %s from one field to "
                     "another in one step. Do that in two starts of the job: first map the old "
                     "field to a new column name",
                     column->name, def->name);
    } else if (is_left) {
        strlist_add_once(
            &moves->statements,
            mem_print("ALTER TABLE %s RENAME COLUMN %s TO %s;%s", def->root_name, column->sql_name,
                      quoted,
                      other == NULL ? "" : " -- both exist: first drop or rename one of them"));
    }
    free(quoted);
    free(name);
    return ok;
}

static bool moves_add_table(struct moves *moves, const struct target *old, const struct target *now,
                            bool is_taken, struct err *err)
{
    const size_t old_prefix = old->schema == NULL ? 0 : strlen(old->schema) + 1;
    const char *name = now->sql_name + (now->schema == NULL ? 0 : strlen(now->schema) + 1);

    if (moves->def->form != 0 && !moves->def->dialect->is_ledger) {
        return err_set(err, ERR_SETTINGS, 0,
                       "the new settings would rename the table %s, but the table must keep its "
                       "name: the table stores keys or values in an earlier release's format, and "
                       "the job remembers that format by the table's name. Undo the change that "
                       "renames the table. To rename only columns, use output.table.rename",
                       old->name);
    }
    if (strcmp(old->sql_name + old_prefix, name) != 0) {
        strlist_add_once(
            &moves->statements,
            mem_print("ALTER TABLE %s RENAME TO %s;%s", old->sql_name, name,
                      is_taken ? " -- both exist: first drop or rename one of them" : ""));
    }
    if (old->schema != NULL && now->schema != NULL && strcmp(old->schema, now->schema) != 0) {
        strlist_add_once(&moves->statements,
                         mem_print("CREATE SCHEMA IF NOT EXISTS %s;", now->schema));
        strlist_add_once(&moves->statements, mem_print("ALTER TABLE %s.%s SET SCHEMA %s;",
                                                       old->schema, name, now->schema));
    }
    return true;
}

/* kafka_raw is special only with output.table.rules = append. A run that forgets --append would
 * drop values from a table whose readers count on all of them. */
static bool moves_check_rules(const struct moves *moves, struct err *err)
{
    const struct table_def *def = moves->def;
    const bool was_appended = moves->old->table.rules == TABLE_RULES_APPEND;
    const struct column *raw = table_def_find(def, "kafka_raw");
    bool is_filled = false;

    if (raw == NULL || was_appended == (moves->now->table.rules == TABLE_RULES_APPEND)) {
        return true;
    }
    if (!moves->catalog->has_values(moves->catalog->arg, def, was_appended ? NULL : raw, &is_filled,
                                    err)) {
        return false;
    }
    return !is_filled || err_set(err, ERR_SETTINGS, 0,
                                 "the table %s was filled while the job ran %s --append "
                                 "(output.table.rules = append), and that setting has changed now. "
                                 "Start the job as before. Or, to keep the new setting, first run: "
                                 "ALTER TABLE %s RENAME COLUMN kafka_raw TO old_kafka_raw;",
                                 def->name, was_appended ? "with" : "without", def->root_name);
}

/* With key.format = string, a key that is a JSON object or has quotes gets another form. A table
 * that was filled with that format has such keys whole. In any other table they look like plain
 * ones, so each row counts. But a column for integers refuses such a key. */
static bool moves_check_key_form(const struct moves *moves, const struct column *column,
                                 struct err *err)
{
    const char *name = moves->def->name;
    struct column probe = *column;
    bool may_miss = false;
    bool ok;

    probe.sql_name =
        mem_print("nullif(substr(CAST(%s AS text), 1, 1) IN ('{', '\"'), false)", column->sql_name);
    ok = moves->catalog->has_values(moves->catalog->arg, moves->def,
                                    moves->had_string_keys ? &probe : column, &may_miss, err);
    free(probe.sql_name);
    return ok && (!may_miss ||
                  err_set(err, ERR_SETTINGS, 0,
                          "the table %s was filled while the job ran %s key.format = string, and "
                          "key.format has changed now. A key that is a JSON object or has quotes "
                          "would no longer match its row, so the new format needs an empty table. "
                          "To keep the rows, set: key.format = %s",
                          name, moves->had_string_keys ? "with" : "without",
                          moves->had_string_keys ? FORMAT_STRING : "plain"));
}

static bool moves_check_keys(const struct moves *moves, struct err *err)
{
    const struct table_def *def = moves->def;
    const enum table_key_setting setting = moves->now->table.key;
    bool ok = true;

    if (moves->had_string_keys == config_has_string_keys(moves->now) || setting == TABLE_KEY_NONE ||
        setting == TABLE_KEY_VALUE || moves->now->table.rules == TABLE_RULES_APPEND) {
        return true;
    }
    for (size_t at = 0; at < def->key_count; at++) {
        const struct table_key *key = &def->keys[at];

        for (size_t i = 0; ok && i < key->count; i++) {
            const struct column *column = &def->columns[key->columns[i]];

            ok = (column->source != FROM_FIELD && column->source != FROM_KEY) ||
                 (column->kind == COLUMN_INTEGER && !moves->had_string_keys) ||
                 moves_check_key_form(moves, column, err);
        }
    }
    return ok;
}

/* True: the path begins with that name, whatever their case and their underscores. */
static bool path_begins_alike(const char *path, const char *name)
{
    for (;; path++, name++) {
        path += strspn(path, "_");
        name += strspn(name, "_");
        if (*name == '\0' || tolower((unsigned char)*path) != tolower((unsigned char)*name)) {
            return *name == '\0' && (*path == '\0' || *path == '.');
        }
    }
}

/* *has_out: some row has the hash's entry in this column of a key. kafka_key has a key whole. */
static bool moves_key_has(const struct moves *moves, const struct column *column, const char *entry,
                          bool *has_out, struct err *err)
{
    char *field = moves_find_field(moves, moves->now, moves->now, column);
    const bool is_named = path_begins_alike(entry, field != NULL ? field : column->name) ||
                          strcmp(entry, "kafka_key") == 0;
    char *pattern = mem_print("%%\"%.*s\"%%", (int)strcspn(entry, "."), entry);
    char *quoted = strbuf_quote(pattern, '\'');
    struct column probe = *column;
    bool ok;

    probe.sql_name = mem_print("nullif(lower(CAST(%s AS text)) LIKE lower(%s), false)",
                               column->sql_name, quoted);
    ok = (!is_named && column->source != FROM_KEY) ||
         moves->catalog->has_values(moves->catalog->arg, moves->def, is_named ? NULL : &probe,
                                    has_out, err);
    free(probe.sql_name);
    free(quoted);
    free(pattern);
    free(field);
    return ok;
}

/* Sets *has_out if stored keys have an entry of the list that `other` lacks. */
static bool moves_keys_have(const struct moves *moves, const char *list, const char *other,
                            bool *has_out, struct err *err)
{
    const struct mapping_scope scope = moves_scope(moves, moves->now);
    const struct table_def *def = moves->def;
    struct strlist entries = mapping_fields(&scope, list);
    bool ok = true;

    for (size_t i = 0; i < entries.count; i++) {
        const bool is_spared = mapping_lists(&scope, other, entries.items[i]) ||
                               (strcmp(entries.items[i], "kafka_key") == 0 &&
                                row_is_always_new(def, &moves->now->table));

        for (size_t c = 0; ok && !*has_out && !is_spared && c < def->count; c++) {
            ok = !table_def_is_in_key(def, &def->columns[c]) ||
                 moves_key_has(moves, &def->columns[c], entries.items[i], has_out, err);
        }
    }
    strlist_deinit(&entries);
    return ok;
}

/* Equal values must keep equal hashes, and a key must keep finding its row. */
static bool moves_check_hashes(const struct moves *moves, struct err *err)
{
    const char *old = moves->old->table.hash;
    const char *now = moves->now->table.hash;
    bool is_filled = false;
    const bool ok =
        moves->has_other_secret
            ? moves->catalog->has_values(moves->catalog->arg, moves->def, NULL, &is_filled, err)
            : moves_keys_have(moves, old, now, &is_filled, err) &&
                  moves_keys_have(moves, now, old, &is_filled, err);

    return ok &&
           (!is_filled || err_set(err, ERR_SETTINGS, 0,
                                  "the table %s was filled while the job ran with another %s, so "
                                  "new records wouldn't match its rows. Undo the change of that "
                                  "setting, or let the job fill new, empty tables",
                                  moves->def->name,
                                  moves->has_other_secret ? "output.table.hash.secret"
                                                          : "output.table.hash for its key"));
}

/* The topic leaves the filled table `old`. With output.table.match, renaming that table may be
 * wrong for other topics. */
static bool moves_check_others(const struct moves *moves, const struct target *old,
                               const struct target *now, bool *may_rename_out, struct err *err)
{
    const struct targets *targets = moves->targets;
    const char *coming = NULL;

    for (size_t i = 0; i < targets->topic_count; i++) {
        const struct topic_target *other = targets->topics[i];

        if (targets_find(moves->old_targets, other->topic) == old && other->target != now &&
            targets->unrouted == NULL) {
            log_notice("the topic '%s' now fills the table %s. The topic's earlier rows stay in "
                       "%s, because the topic '%s' has used that table, too",
                       moves->topic, now->name, old->name, other->topic);
            *may_rename_out = false;
            return true;
        }
        if (dialect_is_same_name(targets->dialect, other->target->name, old->name)) {
            coming = other->topic;
        }
    }
    *may_rename_out = true;
    return coming == NULL || /* the catalog wouldn't show whether the ALTER has run */
           err_set(err, ERR_SETTINGS, 0,
                   "the table %s has rows of the topic '%s', but the new settings give that "
                   "table's name to the topic '%s'. Make this change in two starts of the job: "
                   "first with table names that aren't in use, and then with the final names. Each "
                   "time, run the ALTER TABLE statements that the job prints",
                   old->name, moves->topic, coming);
}

static bool moves_check_table(struct moves *moves, const struct target *old,
                              const struct target *now, struct err *err)
{
    const struct table_catalog *catalog = moves->catalog;
    struct table_def *old_def = NULL;
    struct table_def *def = NULL;
    bool is_left = false;
    bool ok = catalog->describe(catalog->arg, old->name, &old_def, err) &&
              catalog->describe(catalog->arg, now->name, &def, err);

    if (ok && old_def != NULL && !dialect_is_same_name(old_def->dialect, old->name, now->name)) {
        ok = catalog->has_values(catalog->arg, old_def, NULL, &is_left, err);
    }
    if (ok && is_left && (moves->old->table.match != NULL || moves->now->table.match != NULL)) {
        ok = moves_check_others(moves, old, now, &is_left, err);
    }
    moves->def = is_left ? old_def : def;
    ok = ok &&
         (moves->def == NULL || (moves_check_rules(moves, err) && moves_check_keys(moves, err) &&
                                 moves_check_hashes(moves, err)));
    for (size_t i = 0; ok && moves->def != NULL && i < moves->def->count; i++) {
        ok = moves_check_column(moves, &moves->def->columns[i], err);
    }
    ok = ok && (!is_left || moves_add_table(moves, old, now, def != NULL, err));
    table_def_free(old_def);
    table_def_free(def);
    return ok;
}

static bool moves_keep_table(const struct moves *moves, const struct target *old)
{
    bool is_kept = false;

    for (size_t i = 0; i < moves->targets->count; i++) {
        is_kept |= strcmp(moves->targets->items[i]->name, old->name) == 0;
    }
    return is_kept;
}

/* The table that the route had; `now` if it had none, or if other routes keep that one. */
static const struct target *moves_find_old_route(const struct moves *moves,
                                                 const struct route *route)
{
    const struct topic_target *topic = targets_find_topic(moves->old_targets, moves->topic);
    const struct topic_target *old =
        moves->old->table.route == NULL ? topic : routes_peek(topic, route->value);
    const struct target *now = route->table->target;
    const bool is_kept = old != NULL && moves_keep_table(moves, old->target);

    if (now->claim == CLAIM_LISTED && !now->was_created && old == NULL) {
        log_notice("the route '%s' of '%s' is new. Its table %s gets no records that the job has "
                   "read already",
                   route->value, moves->topic, now->name);
    } else if (is_kept && strcmp(old->target->name, now->name) != 0) {
        log_notice("the route '%s' now fills %s. Its earlier rows stay in %s", route->value,
                   now->name, old->target->name);
    }
    return old == NULL || is_kept ? now : old->target;
}

/* No route has that table any more. One may get it back, so the secret must still be its own. */
static bool moves_check_left_route(struct moves *moves, const struct route *route, struct err *err)
{
    const struct table_catalog *catalog = moves->catalog;
    const char *name = route->table->target->name;
    bool is_split = false;
    bool ok = catalog->describe(catalog->arg, name, &moves->def, err);

    moves->route = route->table->target->route;
    if (!ok || moves->def == NULL) {
        return ok;
    }
    ok = moves_check_hashes(moves, err) &&
         (moves->now->table.route_others != ROUTE_OTHERS_CREATE ||
          catalog->has_values(catalog->arg, moves->def, NULL, &is_split, err));
    table_def_free(moves->def);
    return ok &&
           (!is_split ||
            err_set(err, ERR_SETTINGS, 0,
                    "records with the route value '%s' have filled the table %s. With the new "
                    "settings, new records with that value would go to another table, and the old "
                    "rows would not move. Keep %s:%s in output.table.route.values",
                    route->value, name, route->value, moves->route));
}

static bool moves_check_topic(struct moves *moves, const struct topic_target *topic,
                              struct err *err)
{
    const struct topic_target *old = targets_find_topic(moves->old_targets, topic->topic);
    bool ok = true;

    moves->topic = topic->topic;
    if (moves->targets->unrouted == NULL) {
        return moves_check_table(moves, old->target, topic->target, err);
    }
    for (size_t i = 0; ok && i < topic->route_count; i++) {
        const struct route *route = &topic->routes[i];

        moves->route = route->table->target->route;
        ok =
            moves_check_table(moves, moves_find_old_route(moves, route), route->table->target, err);
    }
    for (size_t i = 0; ok && topic->target == moves->targets->unrouted && i < old->route_count;
         i++) {
        const struct route *route = &old->routes[i];

        ok = routes_peek(topic, route->value) != NULL || route->table->target->route == NULL ||
             moves_keep_table(moves, route->table->target) ||
             moves_check_left_route(moves, route, err);
    }
    return ok;
}

/* An exclusion may keep a secret out, and is easily forgotten on a command line. */
static bool stored_check_exclusion(const struct config *config, const char *name, const char *list,
                                   const char *stored, struct err *err)
{
    char *beginning = mem_print("%s = ", name);
    char *old = stored_mapping_value(stored, beginning);
    /* A list that is cut off would let fields in. */
    const bool is_long = old != NULL && strlen(old) > ERR_TEXT_MAX / 2;
    bool ok =
        old == NULL || list != NULL || config_row_is_set(config, name) ||
        err_set(err, ERR_SETTINGS, 0,
                "earlier runs of the job have used %s to keep fields out of the tables, but that "
                "setting is missing now. If the tables may get all fields, give that setting an "
                "empty value. Otherwise set %s%s",
                name,
                is_long ? "it as before. The ledger's oncesink_state has the list" : beginning,
                is_long ? "" : old);

    free(old);
    free(beginning);
    return ok;
}

/* Each paused topic prints the old list with its own entries. Pasting a second such line over the
 * first one would let the first topic's fields in. */
static bool stored_check_pasted(const char *list, const char *stored, struct err *err)
{
    char *old = stored_mapping_value(stored, "output.table.exclude = ");
    char *added = config_mapping_lost_entry(list, old);
    char *lost = config_mapping_lost_entry(old, list);
    const bool ok =
        added == NULL || lost == NULL || strstr(added, ".$.") == NULL ||
        strstr(lost, ".$.") == NULL ||
        err_set(err, ERR_SETTINGS, 0,
                "output.table.exclude has the new entry %.100s, but no longer has the old entry "
                "%.100s. The job refuses that, because you may have overwritten the old entry by "
                "mistake. To remove the old entry, first start the job once with only that "
                "removal. To keep both entries, %s",
                added, lost, mapping_advice("exclude", list, ERR_TEXT_MAX / 2, "%s", lost).text);

    free(lost);
    free(added);
    free(old);
    return ok;
}

static bool stored_has_other_secret(const struct config *config, const char *stored)
{
    const char *old = strstr(stored, STORED_SECRET);
    char *text = stored_mapping_write(config, "");
    const char *now = strstr(text, STORED_SECRET);
    const bool differs = old != NULL && now != NULL && strncmp(old, now, strcspn(old, "\n")) != 0;

    free(text);
    return differs;
}

/* The job knows a table that a value has named only by that name. */
static bool stored_check_created(const struct targets *targets, const struct config *old,
                                 struct err *err)
{
    return targets->created.count == 0 ||
           targets->config->table.route_others != ROUTE_OTHERS_CREATE ||
           old->table.route_others != ROUTE_OTHERS_CREATE ||
           strcmp(old->output_table, targets->config->output_table) == 0 ||
           err_set(err, ERR_SETTINGS, 0,
                   "output.table has changed, but the job has already created tables with the old "
                   "names, such as %s (output.table.route.others = create). The rows would not "
                   "move to the new tables. To use the new names, begin a new job. Otherwise set: "
                   "output.table = %s",
                   targets->created.items[0], old->output_table);
}

bool stored_mapping_check_moves(const struct targets *targets, const char *stored,
                                const struct table_catalog *catalog, struct err *err)
{
    char *table = stored_mapping_value(stored, "output.table = ");
    struct config old = {
        .database = targets->config->database,
        .output_table = table != NULL ? table : targets->config->output_table,
        .table = {.rules = strstr(stored, "output.table.rules = append\n") != NULL
                               ? TABLE_RULES_APPEND
                               : TABLE_RULES_DEFAULT,
                  .match = stored_mapping_value(stored, "output.table.match = "),
                  .names = stored_mapping_names(stored),
                  .rename = stored_mapping_value(stored, "output.table.rename = "),
                  .hash = stored_mapping_value(stored, "output.table.hash = "),
                  .route = stored_mapping_value(stored, "output.table.route = "),
                  .route_values = stored_mapping_value(stored, "output.table.route.values = "),
                  .route_others = strstr(stored, "output.table.route.others = create\n") != NULL
                                      ? ROUTE_OTHERS_CREATE
                                      : ROUTE_OTHERS_BAD,
                  .deleted_column = stored_mapping_value(stored, "output.table.deleted.column = ")},
    };

    /* output.table has changed, too, from a value that isn't stored. So no old name is known. */
    if (table == NULL && old.table.match == NULL &&
        config_match_last_placeholder(old.output_table) != 0) {
        old.table.match = mem_text(targets->config->table.match);
    }

    struct targets *old_targets = targets_new(&old);
    struct moves moves = {.catalog = catalog,
                          .old = &old,
                          .now = targets->config,
                          .had_string_keys = strstr(stored, STORED_STRING_KEYS) != NULL,
                          .has_other_secret = stored_has_other_secret(targets->config, stored),
                          .targets = targets,
                          .old_targets = old_targets};
    bool ok = stored_check_pasted(moves.now->table.exclude, stored, err) &&
              stored_check_created(targets, &old, err) &&
              stored_check_exclusion(moves.now, "output.table.hash", moves.now->table.hash, stored,
                                     err) &&
              stored_check_exclusion(moves.now, "output.table.exclude", moves.now->table.exclude,
                                     stored, err) &&
              stored_check_exclusion(moves.now, "output.table.include", moves.now->table.include,
                                     stored, err);

    for (size_t i = 0; old_targets->unrouted != NULL && i < targets->created.count; i += 2) {
        routes_note_created(old_targets, targets->created.items[i], targets->created.items[i + 1]);
    }
    for (size_t i = 0; ok && i < targets->topic_count; i++) {
        ok = moves_check_topic(&moves, targets->topics[i], err);
    }
    for (size_t i = 0; ok && i < moves.statements.count; i++) {
        log_error("the new mapping needs: %s", moves.statements.items[i]);
    }
    ok = ok &&
         (moves.statements.count == 0 ||
          stored_mapping_check_same(targets->config, stored,
                                    "Stored values would stay behind under their old names. Run "
                                    "the statements above and start again, or take the change back",
                                    err));
    strlist_deinit(&moves.statements);
    targets_free(old_targets);
    free(table);
    free(old.table.match);
    free(old.table.rename);
    free(old.table.hash);
    free(old.table.route);
    free(old.table.route_values);
    free(old.table.deleted_column);
    return ok;
}
