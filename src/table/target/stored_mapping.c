#include "table/target/stored_mapping.h"

#include "base/log.h"
#include "base/strbuf.h"
#include "config/config_format.h"
#include "config/config_mapping.h"
#include "config/config_match.h"
#include "config/config_table.h"
#include "table/def/mapping.h"
#include "table/def/soft_delete.h"

#include <assert.h>

#define NAMES_CHANGED "# output.table.names was changed\n"
#define STRING_KEYS   "key.format = " FORMAT_STRING "\n"

/* ---- the text ---- */

static bool config_has_string_keys(const struct config *config)
{
    return config->key_format != NULL && strcmp(config->key_format, FORMAT_STRING) == 0;
}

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

/* The rest of the line that begins so, for the caller to free; NULL = there is none. */
static char *stored_value(const char *stored, const char *beginning)
{
    const char *at = strstr(stored, beginning);

    if (at == NULL) {
        return NULL;
    }
    at += strlen(beginning);
    return mem_print("%.*s", (int)strcspn(at, "\n"), at);
}

static enum table_names_setting stored_names(const char *stored)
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
    const enum table_names_setting names = stored_names(stored);
    struct buffer text = {0};

    for (int place = 1; stored_row(place) != NULL; place++) {
        stored_add_row(&text, config, stored_row(place));
    }
    if (config_has_string_keys(config)) {
        strbuf_add(&text, STRING_KEYS); /* earlier releases have stored no other format */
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
    bool ok =
        strcmp(ours, theirs) == 0 ||
        err_set(
            err, ERR_SETTINGS, 0,
            "the job fills its tables with another mapping (%s) than these settings have (%s). %s",
            theirs, ours, advice);

    free(theirs);
    free(ours);
    free(text);
    return ok;
}

/* ---- what another mapping moves ---- */

struct moves {
    const struct table_catalog *catalog;
    const struct config *old, *now;
    bool had_string_keys;
    const struct targets *targets; /* of `now` */
    struct targets *old_targets;
    const char *topic;
    struct table_def *def;     /* of the topic's table */
    struct strlist statements; /* several topics may ask for the same one */
};

static const struct column *moves_column_of(const struct moves *moves, const struct config *config,
                                            const char *field)
{
    const struct mapping_scope scope = table_def_scope(moves->def, config, moves->topic);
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
    const struct mapping_scope scope = table_def_scope(moves->def, renaming, moves->topic);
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
        const struct mapping_scope scope = table_def_scope(moves->def, moves->now, moves->topic);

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
        ok = err_set(
            err, ERR_SETTINGS, 0,
            "output.table.rename takes the filled column %s of %s from one field, and gives it to "
            "another. Do that in two starts: first give its field a column with a new name",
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
        return err_set(
            err, ERR_SETTINGS, 0,
            "the new mapping would rename the table %s. But the job knows only by that name "
            "that it keeps an older form: use output.table.rename for its columns",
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
    return !is_filled ||
           err_set(err, ERR_SETTINGS, 0,
                   "the job has filled %s %s --append (output.table.rules = append): start it the "
                   "same way. Or, to change the rules, first run: ALTER TABLE %s RENAME COLUMN "
                   "kafka_raw TO old_kafka_raw;",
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
    return ok &&
           (!may_miss ||
            err_set(err, ERR_SETTINGS, 0,
                    "the job has filled %s %s key.format = string. A key that is a JSON object or "
                    "has quotes would now miss its row. The new format needs an empty table. To "
                    "keep the rows, set: key.format = %s",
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

/* The topic leaves the filled table `old`. With output.table.match, renaming that table may be
 * wrong for other topics. */
static bool moves_check_others(const struct moves *moves, const struct target *old,
                               const struct target *now, bool *may_rename_out, struct err *err)
{
    const struct targets *targets = moves->targets;
    const char *coming = NULL;

    for (size_t i = 0; i < targets->topic_count; i++) {
        const struct topic_target *other = targets->topics[i];

        if (targets_find(moves->old_targets, other->topic) == old && other->target != now) {
            log_notice("the topic '%s' now fills %s. Its earlier rows stay in %s, which it has "
                       "shared with '%s'",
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
                   "the new mapping takes the filled table %s from the topic '%s', and gives it to "
                   "'%s'. Do that in two starts: first give the tables names that are new",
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
         (moves->def == NULL || (moves_check_rules(moves, err) && moves_check_keys(moves, err)));
    for (size_t i = 0; ok && moves->def != NULL && i < moves->def->count; i++) {
        ok = moves_check_column(moves, &moves->def->columns[i], err);
    }
    ok = ok && (!is_left || moves_add_table(moves, old, now, def != NULL, err));
    table_def_free(old_def);
    table_def_free(def);
    return ok;
}

/* An exclusion may keep a secret out, and is easily forgotten on a command line. */
static bool stored_check_exclusion(const struct config *config, const char *name, const char *list,
                                   const char *stored, struct err *err)
{
    char *beginning = mem_print("%s = ", name);
    char *old = stored_value(stored, beginning);
    /* A list that is cut off would let fields in. */
    const bool is_long = old != NULL && strlen(old) > ERR_TEXT_MAX / 2;
    bool ok =
        old == NULL || list != NULL || config_row_is_set(config, name) ||
        err_set(err, ERR_SETTINGS, 0,
                "the job has left fields out so far, but %s isn't set now. If the tables may "
                "get all fields, give that setting an empty value. Otherwise set %s%s",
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
    char *old = stored_value(stored, "output.table.exclude = ");
    char *added = config_mapping_lost_entry(list, old);
    char *lost = config_mapping_lost_entry(old, list);
    const bool ok =
        added == NULL || lost == NULL || strstr(added, ".$.") == NULL ||
        strstr(lost, ".$.") == NULL ||
        err_set(
            err, ERR_SETTINGS, 0,
            "output.table.exclude has gained %.100s, and lost %.100s, as after pasting one "
            "line over another. To remove an entry, do that in a start of its own. Otherwise %s",
            added, lost, mapping_advice("exclude", list, ERR_TEXT_MAX / 2, "%s", lost).text);

    free(lost);
    free(added);
    free(old);
    return ok;
}

bool stored_mapping_check_moves(const struct targets *targets, const char *stored,
                                const struct table_catalog *catalog, struct err *err)
{
    char *table = stored_value(stored, "output.table = ");
    struct config old = {
        .database = targets->config->database,
        .output_table = table != NULL ? table : targets->config->output_table,
        .table = {.rules = strstr(stored, "output.table.rules = append\n") != NULL
                               ? TABLE_RULES_APPEND
                               : TABLE_RULES_DEFAULT,
                  .match = stored_value(stored, "output.table.match = "),
                  .names = stored_names(stored),
                  .rename = stored_value(stored, "output.table.rename = "),
                  .deleted_column = stored_value(stored, "output.table.deleted.column = ")},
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
                          .had_string_keys = strstr(stored, STRING_KEYS) != NULL,
                          .targets = targets,
                          .old_targets = old_targets};
    bool ok = stored_check_pasted(moves.now->table.exclude, stored, err) &&
              stored_check_exclusion(moves.now, "output.table.exclude", moves.now->table.exclude,
                                     stored, err) &&
              stored_check_exclusion(moves.now, "output.table.include", moves.now->table.include,
                                     stored, err);

    for (size_t i = 0; ok && i < targets->topic_count; i++) {
        moves.topic = targets->topics[i]->topic;
        ok = moves_check_table(&moves, targets_find(old_targets, moves.topic),
                               targets->topics[i]->target, err);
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
    free(old.table.deleted_column);
    return ok;
}
