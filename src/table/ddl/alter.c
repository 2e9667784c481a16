/* Keeps the statements that alter_check.c has found: tells of them, and stores them. */
#include "table/ddl/alter.h"

#include "base/log.h"
#include "base/strlist.h"

#include <yyjson.h>

enum { ITEMS_MAX = 100 }; /* later ones are found again when these have run */

/* ---- the items ---- */

void alteration_deinit(struct alteration *item)
{
    free(item->statement);
    free(item->type);
    strlist_deinit(&item->key);
}

void alter_reset(struct alter *alter)
{
    for (size_t i = 0; i < alter->count; i++) {
        alteration_deinit(&alter->items[i]);
    }
    free(alter->items);
    *alter = (struct alter){.settings = alter->settings,
                            .was_refused = alter->was_refused,
                            .given_up = alter->given_up};
}

void alter_deinit(struct alter *alter)
{
    alter_reset(alter);
    strlist_deinit(&alter->given_up);
}

bool alter_should_run(const struct alter *alter, const struct alteration *item)
{
    return alter->settings->alter_columns && item->need == ALTER_WIDENS &&
           !strlist_has(&alter->given_up, item->statement);
}

/* After `first`, the type of `second` would narrow the column again. */
static bool alteration_covers(const struct alteration *first, const struct alteration *second)
{
    if (first->column == NULL || first->column != second->column || first->need != second->need ||
        first->need == ALTER_CONVERTS) {
        return false;
    }
    return first->kind == FIELD_TEXT || (second->kind != FIELD_TEXT && first->kind > second->kind);
}

void alter_add(struct alter *alter, struct alteration item)
{
    bool is_new = alter->count < ITEMS_MAX;

    for (size_t i = 0; is_new && i < alter->count; i++) {
        is_new = strcmp(alter->items[i].statement, item.statement) != 0 &&
                 !alteration_covers(&alter->items[i], &item);
        /* An item from the ledger is told, too, once this process has seen its cause. */
        alter->items[i].is_migration |= !is_new && item.is_migration;
    }
    if (!is_new) {
        alteration_deinit(&item);
        return;
    }
    alter->items = mem_grow(alter->items, alter->count + 1, sizeof(*alter->items));
    alter->items[alter->count++] = item;
    alter->is_due |= alter_should_run(alter, &item);
    alter->has_changed = true;
}

/* ---- messages ---- */

/* A new column is NULL in older rows, and only the source knows their values. */
static void alter_warn_of_null_keys(const struct table_def *def, const struct alteration *item)
{
    for (size_t i = 0; i < item->key.count; i++) {
        const char *name = item->key.items[i];
        const struct column *column = table_def_find(def, name);

        if (column != NULL && !column->is_required) {
            log_notice(
                "%s: the table's new key includes the column %s, which may be NULL in older rows. "
                "These rows need a value before the key is changed: see oncesink-debezium(7), A "
                "changed key. If the source's migration gave all older rows the same value, put "
                "that value in place of VALUE, and run: UPDATE %s SET %s = VALUE WHERE %s IS NULL",
                def->name, column->name, def->postgres.primary_table, column->sql_name,
                column->sql_name);
        }
    }
}

void alter_give_up(struct alter *alter, const struct table_def *def, const struct alteration *item,
                   const char *why)
{
    if (why != NULL) {
        alter->was_refused = true;
        log_notice("output.alter.columns: cannot alter %s: %s. The unchanged table may refuse "
                   "rows. Remove that cause, then run: %s",
                   def->name, why, item->statement);
        alter_warn_of_null_keys(def, item);
    }
    strlist_add(&alter->given_up, mem_text(item->statement));
    alter->is_due = false;
    for (size_t i = 0; i < alter->count; i++) {
        alter->is_due |= alter_should_run(alter, &alter->items[i]);
    }
}

void alter_warn(struct alter *alter, const struct table_def *def, bool is_refused)
{
    static const char *const ADVICE[] = {
        [ALTER_WIDENS] = "To widen it, set output.alter.columns = true, or run",
        [ALTER_BY_HAND] = "If it shall take them, run",
        [ALTER_CONVERTS] = ("If only a setting of the connector has changed, ignore this. After a "
                            "migration of the source, run this with that migration's USING clause"),
    };

    for (size_t i = 0; i < alter->count; i++) {
        struct alteration *item = &alter->items[i];

        if ((is_refused || item->is_migration) && !alter_should_run(alter, item) &&
            !strlist_has(&alter->given_up, item->statement) && !item->is_told) {
            item->is_told = true;
            log_notice("%s can't take all values that its records may have. %s%s: %s", def->name,
                       def->dialect->is_ledger ? DIALECT_STOP_FIRST
                           "The column must be in no view or index meanwhile. "
                                               : "",
                       ADVICE[item->need], item->statement);
            alter_warn_of_null_keys(def, item);
        }
    }
}

/* ---- as JSON ---- */

/* Don't store a key change: its event causes it again. */
char *alter_write(const struct alter *alter, const struct table_def *def)
{
    yyjson_mut_doc *doc = yyjson_mut_doc_new(NULL);
    yyjson_mut_val *root = yyjson_mut_obj(doc);
    yyjson_mut_val *list = yyjson_mut_obj_add_arr(doc, root, "items");
    char *json;

    yyjson_mut_obj_add_str(doc, root, "table", def->text);
    for (size_t i = 0; i < alter->count; i++) {
        if (alter->items[i].key.count == 0) {
            yyjson_mut_val *item = yyjson_mut_arr_add_obj(doc, list);

            yyjson_mut_obj_add_str(doc, item, "statement", alter->items[i].statement);
            yyjson_mut_obj_add_int(doc, item, "need", alter->items[i].need);
        }
    }
    json = yyjson_mut_val_write(root, YYJSON_WRITE_ALLOW_INVALID_UNICODE, NULL);
    yyjson_mut_doc_free(doc);
    return json;
}

void alter_read(struct alter *alter, const struct table_def *def, const char *json)
{
    yyjson_doc *doc = yyjson_read(json, strlen(json), YYJSON_READ_ALLOW_INVALID_UNICODE);
    yyjson_val *root = yyjson_doc_get_root(doc);
    bool is_same = yyjson_equals_str(yyjson_obj_get(root, "table"), def->text);
    yyjson_arr_iter items = yyjson_arr_iter_with(is_same ? yyjson_obj_get(root, "items") : NULL);

    for (yyjson_val *item; (item = yyjson_arr_iter_next(&items)) != NULL;) {
        const char *statement = yyjson_get_str(yyjson_obj_get(item, "statement"));
        int need = yyjson_get_int(yyjson_obj_get(item, "need"));

        if (statement != NULL && need >= ALTER_WIDENS && need <= ALTER_CONVERTS) {
            alter_add(alter, (struct alteration){.statement = mem_text(statement),
                                                 .need = (enum alter_need)need});
        }
    }
    alter->has_changed = false;
    yyjson_doc_free(doc);
}

char *alter_assume_done(const struct alter *alter, const struct table_def *def)
{
    yyjson_mut_doc *doc = yyjson_doc_mut_copy(def->doc, NULL);
    yyjson_mut_val *root = yyjson_mut_doc_get_root(doc);
    char *json;

    for (size_t i = 0; i < alter->count; i++) {
        const struct alteration *item = &alter->items[i];

        if (alter_should_run(alter, item) && item->column != NULL) {
            yyjson_mut_obj_put(yyjson_mut_arr_get(yyjson_mut_obj_get(root, "columns"),
                                                  (size_t)(item->column - def->columns)),
                               yyjson_mut_str(doc, "type"), yyjson_mut_str(doc, item->type));
        } else if (alter_should_run(alter, item) && item->key.count > 0) {
            yyjson_mut_obj_put(yyjson_mut_arr_get_first(yyjson_mut_obj_get(root, "keys")),
                               yyjson_mut_str(doc, "columns"),
                               yyjson_mut_arr_with_str(doc, (const char **)(void *)item->key.items,
                                                       item->key.count));
        }
    }
    json = yyjson_mut_write(doc, YYJSON_WRITE_ALLOW_INVALID_UNICODE, NULL);
    yyjson_mut_doc_free(doc);
    return json;
}
