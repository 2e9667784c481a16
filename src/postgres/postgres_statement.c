/* Rows come as parameters: an array of texts for each column, and before these one with the rows'
 * flags. So the job needs no table of its own for them, and leaves nothing in the session:
 *
 *     INSERT INTO orders AS t (id, cents) SELECT s.id, s.cents
 *     FROM (SELECT m AS oncesink_marks, c1::bigint AS id, c2::integer AS cents
 *           FROM (SELECT unnest($1) AS m, unnest($2) AS c1, …) u) s
 *     ON CONFLICT (id) DO UPDATE SET cents = excluded.cents */
#include "postgres/postgres_writer.h"

#include "base/count.h"
#include "base/strbuf.h"
#include "table/row/row.h"

#define FLAGS "oncesink_marks"

/* Plain SQL can't raise an error, but a cast that fails does, and its message has the text. The
 * SELECT keeps the planner from running the cast. */
#define RAISE(cause) "(SELECT '" REFUSAL "' || " cause ")::integer"

/* The lists that the statements are made of. Each column adds itself to those that concern it. */
struct lists {
    struct buffer names, values, keys, same_key, new_key, has_new_key;
    struct buffer excluded, updates, equal, deleted, copied, from_copy;
    struct buffer same_wider_key; /* same_key, and the columns that widen it */
    struct buffer rows;           /* a subquery with the rows of the arrays */
    struct buffer new_rows;       /* of a move: the same for the second set of arrays */
    bool overrides;               /* an identity gets values */
    bool may_update;
};

/* For an `interval day`, 3 is three days. A cast would read three seconds, and cut them off;
 * json_to_record reads a text as COPY does. */
void statement_add_cast(struct buffer *text, const struct column *column, size_t at)
{
    if (column->kind == COLUMN_INTERVAL && strchr(column->cast, ' ') != NULL) {
        strbuf_add(text, "(SELECT c FROM json_to_record(json_build_object('c', c%zu)) AS r (c %s))",
                   at, column->cast);
    } else {
        strbuf_add(text, "c%zu::%s", at, column->cast);
    }
}

/* The rows of the arrays from $first on. */
static void add_source(struct buffer *text, const struct postgres_writer *writer, size_t first)
{
    struct buffer arrays = {0};
    size_t parameter = first;

    strbuf_add(&arrays, "unnest($%zu) AS m", parameter++);
    strbuf_add(text, "(SELECT m AS " FLAGS);
    for (size_t i = 0; i < writer->width; i++) {
        const struct column *column = writer->maps[i].column;

        if (column != NULL) {
            strbuf_add(&arrays, ", unnest($%zu) AS c%zu", parameter++, i + 1);
            strbuf_add(text, ", ");
            statement_add_cast(text, column, i + 1);
            strbuf_add(text, " AS %s", column->sql_name);
        }
    }
    strbuf_add(text, " FROM (SELECT %s) u)", arrays.at);
    buffer_deinit(&arrays);
}

/* Most columns are compared as text: some types have no equality operator, and some treat different
 * values as equal. */
static void lists_add_equal(struct lists *lists, const struct column *column, size_t at)
{
    bool is_exact = !column->is_list && (column->kind == COLUMN_INTEGER || column->is_literal);
    const char *cast = is_exact ? "" : "::text";

    strbuf_list(&lists->equal, " AND ",
                "(substr(" FLAGS ", %zu, 1) = '%c' OR t.%s%s IS NOT DISTINCT FROM s.%s%s)", at,
                FLAG_KEPT, column->sql_name, cast, column->sql_name, cast);
}

/* `at`: the position of the column's flag, from 1 on. */
static void lists_add_value(struct lists *lists, const struct column_map *map, size_t at)
{
    const struct column *column = map->column;
    const char *name = column->sql_name;
    char *value;

    if ((map->has_defaults || map->is_kept) && column->default_expr != NULL) {
        value = mem_print("CASE WHEN substr(" FLAGS
                          ", %zu, 1) IN ('%c', '%c', '%c') THEN s.%s ELSE (%s)::%s END",
                          at, FLAG_VALUE, FLAG_PLACEHOLDER, FLAG_MAYBE_TOAST, name,
                          column->default_expr, column->cast);
    } else {
        value = mem_print("s.%s", name);
    }
    strbuf_list(&lists->values, ", ", "%s", value);
    if (lists->may_update && column->generation != GENERATED_ALWAYS) {
        strbuf_list(&lists->from_copy, ", ", "%s = s.%s", name, name);
    }
    if (lists->may_update && column->generation != GENERATED_ALWAYS && !map->is_left_alone) {
        strbuf_list(&lists->excluded, ", ", "%s = excluded.%s", name, name);
        if (map->is_kept) {
            strbuf_list(&lists->updates, ", ",
                        "%s = CASE WHEN substr(" FLAGS
                        ", %zu, 1) IN ('%c', '%c', '%c', '%c') THEN t.%s ELSE %s END",
                        name, at, FLAG_KEPT, FLAG_UNAVAILABLE, FLAG_OBSOLETE, FLAG_PLACEHOLDER,
                        name, value);
        } else {
            strbuf_list(&lists->updates, ", ", "%s = %s", name, value);
        }
    }
    if (map->source == FROM_FIELD) {
        lists_add_equal(lists, column, at);
    } else if (map->source != FROM_KEY && map->source != FROM_VALUE) {
        strbuf_list(&lists->deleted, ", ", "%s = s.%s", name, name);
    }
    free(value);
}

static void lists_init(struct lists *lists, const struct postgres_writer *writer)
{
    *lists = (struct lists){.may_update = writer->from->rows->conflict != ROWS_FIRST_STAYS};
    for (size_t i = 0; i < writer->width; i++) {
        const struct column_map *map = &writer->maps[i];
        const char *name = map->column == NULL ? NULL : map->column->sql_name;

        if (name == NULL) {
            continue;
        }
        if (map->is_key || (map->source != FROM_FIELD && map->source != FROM_VALUE)) {
            strbuf_list(&lists->copied, ", ", "n.%s", name);
        } else {
            strbuf_list(&lists->copied, ", ", "t.%s", name);
        }
        strbuf_list(&lists->names, ", ", "%s", name);
        lists->overrides |= map->column->generation == GENERATED_ALWAYS;
        if (map->is_key || map->widens_key) {
            strbuf_list(&lists->keys, ", ", "%s", name);
            strbuf_list(&lists->same_wider_key, " AND ", "t.%s %s s.%s", name, map->column->equals,
                        name);
        }
        if (!map->is_key) {
            lists_add_value(lists, map, i + 1);
            continue;
        }
        strbuf_list(&lists->values, ", ", "s.%s", name);
        strbuf_list(&lists->same_key, " AND ", "t.%s %s s.%s", name, map->column->equals, name);
        strbuf_list(&lists->new_key, ", ", "%s = n.%s", name, name);
        strbuf_list(&lists->has_new_key, " AND ", "o.%s %s n.%s", name, map->column->equals, name);
    }
}

static void lists_deinit(struct lists *lists)
{
    struct buffer *all[] = {&lists->names,          &lists->values,  &lists->keys,
                            &lists->same_key,       &lists->new_key, &lists->has_new_key,
                            &lists->excluded,       &lists->updates, &lists->equal,
                            &lists->deleted,        &lists->copied,  &lists->from_copy,
                            &lists->same_wider_key, &lists->rows,    &lists->new_rows};

    for (size_t i = 0; i < COUNT(all); i++) {
        buffer_deinit(all[i]);
    }
}

/* Frees the condition, which may be NULL. */
static void add_condition(struct buffer *text, const char *before, char *condition)
{
    if (condition != NULL) {
        strbuf_add(text, " %s %s", before, condition);
    }
    free(condition);
}

static void add_into(struct buffer *text, const struct postgres_writer *writer,
                     const struct lists *lists)
{
    strbuf_add(text, "INSERT INTO %s AS t (%s)%s SELECT ", writer->def->name, lists->names.at,
               lists->overrides ? " OVERRIDING SYSTEM VALUE" : "");
}

/* `rows`: a subquery, or the name of one. */
static void add_insert(struct buffer *text, const struct postgres_writer *writer,
                       const struct lists *lists, const char *rows)
{
    add_into(text, writer, lists);
    strbuf_add(text, "%s FROM %s s", lists->values.at, rows);
}

/* Without subqueries PostgreSQL plans the statement in half the time, which counts with many
 * tables. That works if each value only needs a cast. */
static void add_insert_of_all(struct buffer *text, const struct postgres_writer *writer,
                              const struct lists *lists)
{
    struct buffer casts = {0};
    size_t parameter = 1;
    bool needs_source = writer->has_flags;

    for (size_t i = 0; i < writer->width; i++) {
        const struct column *column = writer->maps[i].column;

        if (column != NULL) {
            needs_source |= column->kind == COLUMN_INTERVAL;
            strbuf_list(&casts, ", ", "unnest($%zu)::%s", ++parameter, column->cast);
        }
    }
    if (needs_source) {
        add_insert(text, writer, lists, lists->rows.at);
    } else {
        add_into(text, writer, lists);
        strbuf_add(text, "%s", casts.at);
    }
    buffer_deinit(&casts);
}

/* RETURNING has no system columns in a partitioned table, and is subject to row security. */
static bool table_returns_xmax(const struct table_def *def)
{
    return def->postgres.shows_xmin && def->postgres.takes_copy &&
           !table_def_has_partition_key(def);
}

/* An upsert locks the row that it updates, so only a new row has the xmax 0. If more rows are new
 * than lack FLAG_UPDATE, an update has found no row. That costs no further look into the table. */
static void add_write(struct buffer *text, const struct postgres_writer *writer,
                      const struct lists *lists, bool upserts)
{
    bool counts_new = upserts && writer->has_updates && table_returns_xmax(writer->def);

    if (counts_new) {
        strbuf_add(text, "WITH oncesink_written AS (");
    }
    add_insert_of_all(text, writer, lists);
    if (upserts && lists->excluded.size == 0) {
        strbuf_add(text, " ON CONFLICT (%s) DO NOTHING", lists->keys.at);
    } else if (upserts) {
        strbuf_add(text, " ON CONFLICT (%s) DO UPDATE SET %s", lists->keys.at, lists->excluded.at);
        add_condition(text, "WHERE", version_guard_for_write(&writer->guard, "excluded"));
    }
    if (counts_new) {
        strbuf_add(
            text,
            " RETURNING t.xmax = 0 AS is_new) SELECT NULL FROM oncesink_written WHERE is_new "
            "HAVING count(*) > (SELECT count(*) FROM unnest($1) m WHERE m IS NULL OR strpos(m, "
            "'%c') = 0)",
            FLAG_UPDATE);
    }
}

/* Each has a %c for a flag. */
#define FLAG_POSITION      "strpos(" FLAGS ", '%c')"
#define NEW_ROWS_WITH_FLAG " FROM oncesink_new WHERE " FLAG_POSITION " > 0"

/* ON CONFLICT checks the new row before it searches for an old one, and doesn't work with a
 * deferrable key. This statement fails if a new row needs a value that only an old row could
 * have (FLAG_UNAVAILABLE). */
static void add_merge(struct buffer *text, const struct postgres_writer *writer,
                      const struct lists *lists)
{
    const struct table_def *def = writer->def;
    char *table = mem_print("%s%s", def->postgres.has_children ? "ONLY " : "", def->name);
    char *guard = version_guard_for_write(&writer->guard, "s");
    /* Row security may keep a row from the UPDATE. Then its INSERT is refused. */
    bool asks_update = !def->postgres.takes_copy && guard == NULL && lists->updates.size > 0;

    assert(writer_has_key(writer));
    strbuf_add(text, "WITH oncesink_rows AS %s", lists->rows.at);
    if (lists->updates.size > 0) {
        strbuf_add(text,
                   ", oncesink_updated AS (UPDATE %s t SET %s FROM oncesink_rows s WHERE %s AND "
                   "%s%s)",
                   table, lists->updates.at, lists->same_key.at, guard == NULL ? "true" : guard,
                   asks_update ? " RETURNING s.*" : "");
    }
    strbuf_add(text,
               ", oncesink_new AS (SELECT * FROM oncesink_rows s WHERE NOT EXISTS "
               "(SELECT FROM %s t WHERE %s)), oncesink_inserted AS (",
               asks_update ? "oncesink_updated" : table, lists->same_key.at);
    free(guard);
    free(table);
    add_insert(text, writer, lists, "oncesink_new");
    strbuf_add(text,
               " WHERE strpos(coalesce(" FLAGS ", ''), '%c') = 0 AND "
               "strpos(coalesce(" FLAGS ", ''), '%c') = 0) ",
               FLAG_UNAVAILABLE, FLAG_OBSOLETE);
    strbuf_add(text, "SELECT " RAISE(FLAG_POSITION) NEW_ROWS_WITH_FLAG, FLAG_UNAVAILABLE,
               FLAG_UNAVAILABLE);
    if (writer->from->rows->roles == NULL) {
        strbuf_add(text, " UNION SELECT -" FLAG_POSITION NEW_ROWS_WITH_FLAG, FLAG_PLACEHOLDER,
                   FLAG_PLACEHOLDER);
    }
    for (size_t i = 0; i < writer->width; i++) { /* an unavailable mark needs an unmarked row */
        const struct column_map *map = &writer->maps[i];

        if (map->is_kept && map->source == FROM_DELETED) {
            strbuf_add(text,
                       " UNION SELECT " RAISE(
                           FLAG_POSITION) " FROM oncesink_rows s, %s t WHERE %s "
                                          "AND substr(" FLAGS
                                          ", %zu, 1) = '%c' AND t.%s::text IN ('true', '1')",
                       FLAG_UNAVAILABLE, def->name, lists->same_key.at, i + 1, FLAG_UNAVAILABLE,
                       map->column->sql_name);
        }
    }
    if (writer->has_updates) {
        strbuf_add(text, " UNION SELECT NULL" NEW_ROWS_WITH_FLAG, FLAG_UPDATE);
    }
}

/* With the column kafka_deleted, rows stay. `which`: a condition for t and s; NULL = all rows. The
 * tables that inherit from this one have truncates of their own. */
static void add_deletion(struct buffer *text, const struct postgres_writer *writer,
                         const struct lists *lists, const char *which)
{
    const struct column *deleted = writer->guard.parts[FROM_DELETED];
    const char *only = which == NULL && writer->def->postgres.has_children ? "ONLY " : "";
    struct version_guard guard = writer->guard;

    guard.has_key &= which != NULL;
    if (deleted != NULL) {
        strbuf_add(text, "UPDATE %s%s t SET %s FROM ", only, writer->def->name, lists->deleted.at);
    } else {
        strbuf_add(text, "DELETE FROM %s%s t USING ", only, writer->def->name);
    }
    strbuf_add(text, "%s s WHERE %s", lists->rows.at, which == NULL ? "true" : which);
    if (which == NULL) {
        add_condition(text, "AND", version_guard_for_truncate(&writer->guard, "s"));
    }
    if (deleted != NULL) {
        strbuf_add(text, " AND t.%s IS DISTINCT FROM s.%s", deleted->sql_name, deleted->sql_name);
    }
    add_condition(text, "AND", version_guard_for_delete(&guard, "s"));
}

/* Deletes one row of a table without a key. The statement fails if the table has no equal one. */
static void add_deletion_of_equal(struct buffer *text, const struct postgres_writer *writer,
                                  const struct lists *lists)
{
    const struct column *deleted = writer->guard.parts[FROM_DELETED];

    strbuf_add(text, "WITH oncesink_found AS (SELECT t.tableoid, t.ctid FROM %s t, %s s WHERE %s",
               writer->def->name, lists->rows.at,
               lists->equal.size > 0 ? lists->equal.at : "false");
    if (deleted != NULL) {
        strbuf_add(text, " AND t.%s IS DISTINCT FROM s.%s", deleted->sql_name, deleted->sql_name);
    }
    strbuf_add(text, " LIMIT 1), oncesink_deleted AS (");
    add_deletion(text, writer, lists,
                 "t.ctid = (SELECT f.ctid FROM oncesink_found f) AND "
                 "t.tableoid = (SELECT f.tableoid FROM oncesink_found f)");
    strbuf_add(text, ") SELECT " RAISE("'%c'") " WHERE NOT EXISTS (SELECT FROM oncesink_found)",
               REFUSAL_NO_EQUAL);
}

static void add_move(struct buffer *text, const struct postgres_writer *writer,
                     const struct lists *lists)
{
    strbuf_add(
        text,
        "UPDATE %s t SET %s FROM %s s, %s n WHERE %s AND NOT EXISTS (SELECT FROM %s o WHERE %s)",
        writer->def->name, lists->new_key.at, lists->rows.at, lists->new_rows.at,
        lists->same_key.at, writer->def->name, lists->has_new_key.at);
    add_condition(text, "AND", version_guard_for_delete(&writer->guard, "s"));
}

/* A move in a table with kafka_deleted. The copy is a deleted row until its insert comes. */
static void add_copy_of_row(struct buffer *text, const struct postgres_writer *writer,
                            const struct lists *lists)
{
    const char *table = writer->def->name;
    const char *deleted = writer->guard.parts[FROM_DELETED]->sql_name;

    strbuf_add(text,
               "WITH oncesink_copy AS (SELECT %s FROM %s t, %s s, %s n "
               "WHERE %s AND t.%s IS DISTINCT FROM s.%s",
               lists->copied.at, table, lists->rows.at, lists->new_rows.at, lists->same_key.at,
               deleted, deleted);
    add_condition(text, "AND", version_guard_for_delete(&writer->guard, "s"));
    strbuf_add(text,
               "), oncesink_updated AS (UPDATE %s t SET %s FROM oncesink_copy s WHERE %s AND t.%s "
               "= s.%s",
               table, lists->from_copy.at, lists->same_key.at, deleted, deleted);
    add_condition(text, "AND", version_guard_for_delete(&writer->guard, "s"));
    strbuf_add(text,
               ") INSERT INTO %s (%s)%s SELECT * FROM oncesink_copy n WHERE NOT EXISTS (SELECT "
               "FROM %s o WHERE %s)",
               table, lists->names.at, lists->overrides ? " OVERRIDING SYSTEM VALUE" : "", table,
               lists->has_new_key.at);
}

/* A delete by the key, or a truncate: TRUNCATE needs a permission of its own, and locks readers
 * out. If row_make would refuse the record with ROW_NO_AGE, the statement only fails. That is for
 * rows that are retried as rows. */
static void add_deletion_or_refusal(struct buffer *text, const struct postgres_writer *writer,
                                    const struct lists *lists, enum rows_op op)
{
    char *guard = version_guard_for_delete(&writer->guard, "s");
    bool needs_age = op == ROWS_TRUNCATE || writer->guard.version != NULL;
    int refusal = op == ROWS_TRUNCATE && writer->from->other_job != NULL ? REFUSAL_OTHER_JOB : 0;

    if (writer->guard.is_retry && guard == NULL && needs_age) {
        refusal = op == ROWS_TRUNCATE ? REFUSAL_TRUNCATE : REFUSAL_DELETE;
    }
    if (refusal != 0) {
        strbuf_add(text, "SELECT " RAISE("'%c'") " FROM %s s", refusal, lists->rows.at);
    } else {
        add_deletion(text, writer, lists, op == ROWS_TRUNCATE ? NULL : lists->same_key.at);
    }
    free(guard);
}

/* If an index has the key, OFFSET 0 makes the planner look each row up. For a join it would expect
 * each lookup to search all partitions, and might read them all instead. */
static void add_erases(struct buffer *text, const struct postgres_writer *writer,
                       const struct lists *lists)
{
    struct buffer sizes = {0};

    for (const struct column_map *map = writer->maps; map < writer->maps + writer->width; map++) {
        if (map->column != NULL) {
            strbuf_list(&sizes, ", ", "pg_column_size(t.%s)", map->column->sql_name);
        }
    }
    strbuf_add(text, "SELECT " RAISE("'%c' || o.at") " FROM %s s, LATERAL (SELECT CASE",
               REFUSAL_ERASES, lists->rows.at);
    for (size_t i = 0; i < writer->width; i++) {
        if (writer->maps[i].may_be_toast) {
            const char *name = writer->maps[i].column->sql_name;

            /* The copy may have compressed a value that its source stores apart. */
            strbuf_add(text,
                       " WHEN substr(" FLAGS ", %zu, 1) = '%c' AND (pg_column_size(t.%s::text::%s) "
                       ">= %d OR pg_column_size(t.%s) >= %d AND (SELECT sum(least(coalesce(n, 0), "
                       "pg_column_size(t.%s))) FROM unnest(ARRAY[%s]) n) >= %d) THEN %zu",
                       i + 1, FLAG_MAYBE_TOAST, name, writer->maps[i].column->type,
                       ROW_TOASTED_BYTES, name, ROW_LARGE_BYTES, name, sizes.at, ROW_TOASTED_BYTES,
                       i + 1);
        }
    }
    strbuf_add(text, " END FROM %s t WHERE %s", writer->def->name,
               writer_needs_merge(writer) ? lists->same_key.at : lists->same_wider_key.at);
    add_condition(text, "AND", version_guard_for_write(&writer->guard, "s"));
    strbuf_add(text, "%s) o (at) WHERE o.at IS NOT NULL",
               writer_needs_merge(writer) ? "" : " OFFSET 0");
    buffer_deinit(&sizes);
}

#define NUMBERED_ROWS_SQL                                                                          \
    "SELECT oncesink_row FROM (SELECT row_number() OVER () AS oncesink_row, * FROM %s s) s"

/* With OFFSET 0 each row is looked up in its own partition; a join might read them all. The highest
 * key costs one look into each partition's index. A key of several columns does without that, since
 * the index may have them in another order. */
static void add_not_in_place(struct buffer *text, const struct postgres_writer *writer,
                             const struct lists *lists)
{
    const char *table = writer->def->name;
    const char *key = NULL;
    size_t key_count = 0;

    strbuf_add(text, NUMBERED_ROWS_SQL, lists->rows.at);
    strbuf_add(text, " WHERE CASE WHEN EXISTS (SELECT FROM %s t WHERE %s OFFSET 0) THEN false",
               table, lists->same_wider_key.at);
    for (const struct column_map *map = writer->maps; map < writer->maps + writer->width; map++) {
        if (map->is_key) {
            key = map->column->sql_name;
            key_count++;
        }
    }
    if (key_count == 1) {
        strbuf_add(text, " WHEN s.%s > (SELECT t.%s FROM %s t ORDER BY 1 DESC LIMIT 1) THEN false",
                   key, key, table);
    }
    strbuf_add(text, " ELSE true END ORDER BY 1");
}

char *statement_text(const struct postgres_writer *writer, enum statement statement)
{
    const char *table = writer->def->name;
    struct buffer text = {0};
    struct lists lists;

    lists_init(&lists, writer);
    add_source(&lists.rows, writer, 1);
    if (statement == STATEMENT_MOVE || statement == STATEMENT_FREE_KEY) {
        add_source(&lists.new_rows, writer, 1 + postgres_writer_array_count(writer));
    }
    switch (statement) {
    case STATEMENT_READ:
        strbuf_add(&text, "SELECT '' FROM %s s HAVING count(s.*) < 0", lists.rows.at);
        break;
    case STATEMENT_TRY:
        add_insert(&text, writer, &lists, lists.rows.at);
        strbuf_add(&text, " ON CONFLICT (%s) DO NOTHING", lists.keys.at);
        break;
    case STATEMENT_DELETE:
        if (writer_has_key(writer)) {
            add_deletion_or_refusal(&text, writer, &lists, ROWS_DELETE);
        } else {
            add_deletion_of_equal(&text, writer, &lists);
        }
        break;
    case STATEMENT_WRITE:
    case STATEMENT_INSERT:
        add_write(&text, writer, &lists, writer_has_key(writer) && statement == STATEMENT_WRITE);
        break;
    case STATEMENT_MERGE:
        add_merge(&text, writer, &lists);
        break;
    case STATEMENT_MOVE:
        if (writer->guard.parts[FROM_DELETED] != NULL) {
            add_copy_of_row(&text, writer, &lists);
        } else {
            add_move(&text, writer, &lists);
        }
        break;
    case STATEMENT_FREE_KEY: /* only if there is a row to move: the move may be a repeat */
        strbuf_add(&text, "DELETE FROM %s o USING %s t, %s s, %s n WHERE %s AND %s", table, table,
                   lists.rows.at, lists.new_rows.at, lists.same_key.at, lists.has_new_key.at);
        break;
    case STATEMENT_TRUNCATE:
        add_deletion_or_refusal(&text, writer, &lists, ROWS_TRUNCATE);
        break;
    case STATEMENT_NOT_IN_PLACE:
        add_not_in_place(&text, writer, &lists);
        break;
    case STATEMENT_ELSEWHERE:
        strbuf_add(&text, NUMBERED_ROWS_SQL " WHERE EXISTS (SELECT FROM %s t WHERE %s) ORDER BY 1",
                   lists.rows.at, table, lists.same_key.at);
        break;
    case STATEMENT_ERASES:
    case STATEMENTS:
        add_erases(&text, writer, &lists);
        break;
    }
    lists_deinit(&lists);
    return strbuf_take(&text);
}

char *statement_copy(const struct postgres_writer *writer)
{
    struct lists lists;
    char *text;

    assert(writer->method == WRITE_APPEND || writer->method == WRITE_INSERT);
    lists_init(&lists, writer);
    text = mem_print("COPY %s (%s) FROM STDIN", writer->def->name, lists.names.at);
    lists_deinit(&lists);
    return text;
}

/* A cast would cut a text that is too long. json_to_record reads it as COPY does. */
char *statement_try_column(const struct column *column)
{
    if (!column->is_list && (column->kind == COLUMN_TEXT || column->kind == COLUMN_BITS)) {
        return mem_print("SELECT '' FROM json_to_record(json_build_object('c', $1[1])) "
                         "AS r (c %s) HAVING count(c) < 0",
                         column->type);
    }
    return mem_print("SELECT '' HAVING count($1[1]::%s) < 0", column->cast);
}
