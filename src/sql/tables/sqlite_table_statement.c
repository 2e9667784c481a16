/* The SQL that writes a row into a table of the ledger.
 *
 * All statements of a table with N columns have the same parameters:
 *
 *     ?1 … ?N         the cells
 *     ?N+1            a letter for each cell: v a value or NULL, d the default, k unchanged
 *     ?N+2 … ?2N+1    the new key of a row that moves
 *     ?2N+2, ?2N+3    in a retry: has this run written the row with the key? With the new key?
 *
 * TABLE_WRITE_ROWS has only cells: ?N+1 … ?2N are those of its second row. */
#include "sql/tables/sqlite_table_internal.h"

#include "base/strbuf.h"
#include "table/def/soft_delete.h"
#include "table/row/version_guard.h"

/* What the column kafka_deleted has in a deleted row, as SQL. */
static const char *deleted_literal(const struct column *deleted)
{
    return soft_delete_is_text(deleted) ? "'true'" : "1";
}

/* The lists that the statements are built from. Each column adds to those that concern it. */
struct lists {
    struct buffer names, values, keys, same_key, new_key, has_new_key;
    struct buffer excluded, updates, equal, parts, deleted, sizes, copied;
};

static void lists_add_value(struct lists *lists, const struct column *column, size_t at,
                            size_t flags)
{
    const char *name = column->sql_name;
    const char *default_expr = column->default_expr != NULL ? column->default_expr : "NULL";

    strbuf_list(&lists->excluded, ", ", "%s = excluded.%s", name, name);
    strbuf_list(&lists->updates, ", ",
                "%s = CASE substr(?%zu, %zu, 1) WHEN 'v' THEN ?%zu WHEN 'd' THEN (%s) ELSE %s END",
                name, flags, at, at, default_expr, name);
    if (column->source == FROM_FIELD) {
        strbuf_list(&lists->equal, " AND ", "(substr(?%zu, %zu, 1) IN ('k', 'u') OR %s IS ?%zu)",
                    flags, at, name, at);
    } else if (column->source < FROM_KEY || column->source == FROM_DELETED) {
        strbuf_list(&lists->deleted, ", ", "%s = ?%zu", name, at);
    }
}

static void lists_init(struct lists *lists, const struct sqlite_writer *writer, const char *version)
{
    const struct table_def *def = writer->def;
    size_t flags = def->count + 1;

    *lists = (struct lists){0};
    for (size_t i = 0, at = 1; i < def->count; i++, at++) {
        const struct column *column = &def->columns[i];
        const char *name = column->sql_name;

        strbuf_list(&lists->sizes, ", ", "length(CAST(%s AS BLOB))", name);
        if (column->generation == GENERATED_STORED) {
            continue;
        }
        strbuf_list(&lists->names, ", ", "%s", name);
        if (column->default_expr != NULL) {
            strbuf_list(&lists->values, ", ", "iif(substr(?%zu, %zu, 1) = 'v', ?%zu, (%s))", flags,
                        at, at, column->default_expr);
        } else {
            strbuf_list(&lists->values, ", ", "?%zu", at);
        }
        if (column->source != FROM_FIELD ||
            (version != NULL && strcmp(version, column->name) == 0)) {
            strbuf_list(&lists->parts, ", ", "?%zu AS %s", at, name);
        }
        if (table_key_has(writer->table->key, i) ||
            (column->source != FROM_FIELD && column->source != FROM_VALUE &&
             column->source != FROM_HEADERS)) {
            strbuf_list(&lists->copied, ", ", "?%zu", flags + at);
        } else {
            strbuf_list(&lists->copied, ", ", "%s", name);
        }
        if (table_key_has(writer->table->key, i)) {
            strbuf_list(&lists->keys, ", ", "%s", name);
            strbuf_list(&lists->same_key, " AND ", "%s = ?%zu", name, at);
            strbuf_list(&lists->new_key, ", ", "%s = ?%zu", name, flags + at);
            strbuf_list(&lists->has_new_key, " AND ", "%s = ?%zu", name, flags + at);
        } else {
            lists_add_value(lists, column, at, flags);
        }
    }
}

static void lists_deinit(struct lists *lists)
{
    struct buffer *all[] = {
        &lists->names,       &lists->values,   &lists->keys,    &lists->same_key, &lists->new_key,
        &lists->has_new_key, &lists->excluded, &lists->updates, &lists->equal,    &lists->parts,
        &lists->deleted,     &lists->sizes,    &lists->copied};

    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++) {
        buffer_deinit(all[i]);
    }
}

/* Appends the version guard's condition, and frees it. Accepts NULL. */
static void statement_add_guard(struct buffer *text, const struct lists *lists, char *condition)
{
    if (condition != NULL) {
        strbuf_add(text, " AND (SELECT %s FROM (SELECT %s) s)", condition, lists->parts.at);
    }
    free(condition);
}

static void statement_write(struct buffer *text, const struct sqlite_writer *writer,
                            const struct lists *lists, const struct version_guard *guard)
{
    char *condition = version_guard_for_write(guard, "excluded");

    strbuf_add(text, "INSERT INTO %s AS t (%s) VALUES (%s)", writer->def->name, lists->names.at,
               lists->values.at);
    if (writer->table->key != NULL &&
        (lists->excluded.size == 0 || writer->settings->upsert == TABLE_UPSERT_IGNORE)) {
        strbuf_add(text, " ON CONFLICT (%s) DO NOTHING", lists->keys.at);
    } else if (writer->table->key != NULL) {
        strbuf_add(text, " ON CONFLICT (%s) DO UPDATE SET %s WHERE %s", lists->keys.at,
                   lists->excluded.at, condition != NULL ? condition : "true");
    }
    free(condition);
}

/* OR FAIL spares SQLite a copy of each page that the statement changes. */
static void statement_write_rows(struct buffer *text, const struct table_def *def,
                                 const struct lists *lists)
{
    strbuf_add(text, "INSERT OR FAIL INTO %s (%s) VALUES (?", def->name, lists->names.at);
    for (size_t at = 1; at < TABLE_ROWS_AT_ONCE * def->count; at++) {
        strbuf_add(text, "%s", at % def->count == 0 ? "), (?" : ", ?");
    }
    strbuf_add(text, ")");
}

/* With the column kafka_deleted, a delete is a soft delete: an UPDATE. */
static void statement_delete(struct buffer *text, const struct sqlite_writer *writer,
                             const struct lists *lists, const struct version_guard *guard,
                             bool is_all)
{
    const char *table = writer->def->name;
    const struct column *deleted = writer->def->parts[FROM_DELETED];
    char *is_alive = deleted == NULL
                         ? mem_text("true")
                         : mem_print("%s IS NOT %s", deleted->sql_name, deleted_literal(deleted));

    if (deleted != NULL) {
        strbuf_add(text, "UPDATE %s AS t SET %s WHERE %s", table, lists->deleted.at, is_alive);
    } else {
        strbuf_add(text, "DELETE FROM %s AS t WHERE true", table);
    }
    if (!is_all && writer->table->key != NULL) {
        strbuf_add(text, " AND %s", lists->same_key.at);
    } else if (!is_all) {
        strbuf_add(text, " AND _rowid_ = (SELECT _rowid_ FROM %s WHERE %s AND %s LIMIT 1)", table,
                   is_alive, lists->equal.at);
    } else {
        statement_add_guard(text, lists, version_guard_for_truncate(guard, "s"));
    }
    statement_add_guard(text, lists, version_guard_for_delete(guard, "s"));
    free(is_alive);
}

static void statement_move(struct buffer *text, const struct table_def *def,
                           const struct lists *lists, const struct version_guard *guard)
{
    const struct column *deleted = def->parts[FROM_DELETED];

    if (deleted == NULL) {
        strbuf_add(
            text, "UPDATE %s AS t SET %s WHERE %s AND NOT EXISTS (SELECT 1 FROM %s WHERE %s)",
            def->name, lists->new_key.at, lists->same_key.at, def->name, lists->has_new_key.at);
    } else {
        strbuf_add(text, "INSERT INTO %s AS t (%s) SELECT %s FROM %s t WHERE %s AND %s IS NOT %s",
                   def->name, lists->names.at, lists->copied.at, def->name, lists->same_key.at,
                   deleted->sql_name, deleted_literal(deleted));
    }
    statement_add_guard(text, lists, version_guard_for_delete(guard, "s"));
    if (deleted != NULL) {
        char *is_own_row = mem_print("?%zu", 2 * def->count + 3);
        struct version_guard of_new_key = *guard;
        char *condition;

        of_new_key.is_own_row = is_own_row;
        condition = version_guard_for_delete(&of_new_key, "excluded");
        strbuf_add(text, " ON CONFLICT (%s) DO UPDATE SET %s WHERE %s IS %s AND %s", lists->keys.at,
                   lists->excluded.at, deleted->sql_name, deleted_literal(deleted),
                   condition != NULL ? condition : "true");
        free(condition);
        free(is_own_row);
    }
}

char *sqlite_statement_text(const struct sqlite_writer *writer, enum table_statement which)
{
    const struct table_def *def = writer->def;
    const struct column *deleted = def->parts[FROM_DELETED];
    const char *version = writer->settings->version;
    char *is_own_row = mem_print("?%zu", 2 * def->count + 2);
    struct version_guard guard = {.is_ledger = true,
                                  .has_key = writer->table->key != NULL,
                                  .is_retry = writer->table->is_retry,
                                  .is_judged =
                                      writer->table->is_retry && writer->sql->run->later != NULL,
                                  .is_own_row = is_own_row,
                                  .is_one_partition = writer->table->is_one_partition};
    struct buffer text = {0};
    struct lists lists;

    memcpy(guard.parts, def->parts, sizeof(guard.parts));
    guard.version = version == NULL ? NULL : table_def_find(def, version);
    lists_init(&lists, writer, version);
    switch (which) {
    case TABLE_WRITE:
        statement_write(&text, writer, &lists, &guard);
        break;
    case TABLE_WRITE_ROWS:
        statement_write_rows(&text, def, &lists);
        break;
    case TABLE_UPDATE:
        strbuf_add(&text, "UPDATE %s AS t SET %s WHERE %s", def->name, lists.updates.at,
                   lists.same_key.at);
        statement_add_guard(&text, &lists, version_guard_for_write(&guard, "s"));
        break;
    case TABLE_EXISTS:
        strbuf_add(&text, "SELECT %s, true", lists.sizes.at);
        statement_add_guard(&text, &lists, version_guard_for_write(&guard, "s"));
        strbuf_add(&text, " FROM %s AS t WHERE %s", def->name, lists.same_key.at);
        if (deleted != NULL) { /* an unavailable mark needs an unmarked row */
            strbuf_add(&text, " AND (substr(?%zu, %td, 1) <> 'u' OR %s IS NOT %s)", def->count + 1,
                       deleted - def->columns + 1, deleted->sql_name, deleted_literal(deleted));
        }
        break;
    case TABLE_MOVE:
        statement_move(&text, def, &lists, &guard);
        break;
    case TABLE_FREE_KEY:
        strbuf_add(&text, "DELETE FROM %s WHERE %s AND EXISTS (SELECT 1 FROM %s WHERE %s)",
                   def->name, lists.has_new_key.at, def->name, lists.same_key.at);
        break;
    case TABLE_DELETE:
    case TABLE_TRUNCATE:
    case TABLE_STATEMENTS:
        statement_delete(&text, writer, &lists, &guard, which == TABLE_TRUNCATE);
        break;
    }
    lists_deinit(&lists);
    free(is_own_row);
    return strbuf_take(&text);
}
