/* The rows travel as JSON: [{"n": 0, "wants": "vna", "c0": "17"}, …]. json_to_recordset reads each
 * value as COPY does: it rounds a number to its column, and refuses a text that a cast would cut.
 *
 * Then both sides are compared as text. Some types have no equality operator, and some treat
 * different values as equal. */
#include "postgres/postgres_lookup.h"

#include "base/clock.h"
#include "base/strbuf.h"
#include "formats/json_writer.h"

#define BEGIN_READING                                                                              \
    "BEGIN READ ONLY; SET LOCAL extra_float_digits = 3; SET LOCAL jit = off; "                     \
    "SELECT set_config('statement_timeout', '%d', true) "                                          \
    "WHERE current_setting('statement_timeout') = '0'"

enum {
    STATEMENT_MS = 60000,
    NEAREST_MS = 10000, /* for one row's search; none begins after as much time for all */
};

struct lookup {
    struct postgres *postgres;
    const struct table_def *def;
    struct lookup_row *const *rows;
    size_t count;
    int statement_ms; /* unless the session has a limit */
};

bool postgres_lookup_may_read(struct postgres *postgres, const struct table_def *def, bool *may_out,
                              struct err *err)
{
    bool ok = postgres_run_test(postgres,
                                mem_print("SELECT has_table_privilege(%s, 'SELECT')",
                                          postgres_literal(postgres, def->name)),
                                may_out, err);

    *may_out &= def->postgres.limited == NULL || strchr(def->postgres.limited, 'r') == NULL;
    return ok;
}

bool postgres_lookup_any(struct postgres *postgres, const struct table_def *def,
                         const char *condition, bool *has_out, struct err *err)
{
    return postgres_run_test(
        postgres,
        mem_print("SET LOCAL statement_timeout = 0; SELECT EXISTS (SELECT FROM %s WHERE %s)",
                  def->name, condition),
        has_out, err);
}

/* ---- the parameter ---- */

/* The rows that weren't refused. `only`: the one column that gets its values; NULL = all do. */
static struct buffer lookup_json(const struct lookup *lookup, const struct column *only)
{
    struct buffer json = {0};

    strbuf_add(&json, "[");
    for (size_t n = 0; n < lookup->count; n++) {
        const struct lookup_cell *cells = lookup->rows[n]->cells;

        if (lookup->rows[n]->refuser != NULL) {
            continue;
        }
        strbuf_add(&json, "%s{\"n\":%zu,\"wants\":\"", json.size > 1 ? "," : "", n);
        for (size_t c = 0; c < lookup->def->count; c++) {
            strbuf_add(&json, "%c", (char)cells[c].want);
        }
        strbuf_add(&json, "\"");
        for (size_t c = 0; c < lookup->def->count; c++) {
            if (cells[c].want == LOOKUP_VALUE &&
                (only == NULL || only == &lookup->def->columns[c])) {
                /* Invalid UTF-8 stays, so that PostgreSQL refuses it as it would in a write. */
                strbuf_add(&json, ",\"c%zu\":", c);
                (void)json_put_exact_string(&json, cells[c].text.at, (size_t)cells[c].text.size);
            }
        }
        strbuf_add(&json, "}");
    }
    strbuf_add(&json, "]");
    return json;
}

/* ---- the statements ---- */

/* Begins a statement: oncesink_rows has the parameter's rows, with the columns' types. */
static struct buffer lookup_begin_sql(const struct table_def *def)
{
    struct buffer types = {0};
    struct buffer sql = {0};

    strbuf_add(&sql, "WITH oncesink_rows AS MATERIALIZED (SELECT n, wants");
    for (size_t c = 0; c < def->count; c++) {
        const struct column *column = &def->columns[c];

        /* json_to_recordset would take a document's text for a JSON string. */
        strbuf_add(&types, ", c%zu %s", c, column->kind == COLUMN_JSON ? "text" : column->type);
        strbuf_add(&sql, ", c%zu::%s", c, column->type);
    }
    strbuf_add(&sql, " FROM json_to_recordset($1::text::json) AS r (n int, wants text%s))",
               strbuf_text(&types));
    buffer_deinit(&types);
    return sql;
}

/* An array of the texts to compare: of the table's row t, or of the wanted row s. */
static void lookup_add_texts(struct buffer *sql, const struct table_def *def, bool of_table)
{
    strbuf_add(sql, "ARRAY[");
    for (size_t c = 0; c < def->count; c++) {
        const char *name = def->columns[c].sql_name;

        strbuf_add(sql, "%sCASE substr(s.wants, %zu, 1) WHEN 'a' THEN NULL ", c > 0 ? ", " : "",
                   c + 1);
        if (of_table) {
            strbuf_add(sql, "WHEN 'f' THEN left(t.%s::text, 0) ELSE t.%s::text", name, name);
        } else {
            strbuf_add(sql, "WHEN 'f' THEN '' ELSE s.c%zu::text", c);
        }
        strbuf_add(sql, " END COLLATE \"C\"");
    }
    strbuf_add(sql, "]::text[]");
}

enum { ANSWER_ROW, ANSWER_COUNT, ANSWER_COLUMN, ANSWER_WANTED, ANSWER_FOUND };

/* A row of the answer for each column in which s differs from f, or one without a column. */
static void lookup_add_differences(struct buffer *sql, const struct table_def *def)
{
    strbuf_add(sql, " LEFT JOIN LATERAL unnest(");
    lookup_add_texts(sql, def, false);
    strbuf_add(sql, ", f.texts) WITH ORDINALITY d (wanted, found, place) "
                    "ON d.wanted IS DISTINCT FROM d.found");
}

#define SELECT_DIFFERENCES                                                                         \
    " SELECT s.n, f.count, d.place, quote_nullable(left(d.wanted, 200)), "                         \
    "quote_nullable(left(d.found, 200)) FROM oncesink_rows s CROSS JOIN LATERAL "

static void lookup_add_by_key(struct buffer *sql, const struct table_def *def,
                              const struct table_key *key)
{
    strbuf_add(sql, SELECT_DIFFERENCES "(SELECT count(*) OVER (), ");
    lookup_add_texts(sql, def, true);
    strbuf_add(sql, " AS texts FROM %s%s t WHERE true", def->postgres.has_children ? "ONLY " : "",
               def->name);
    for (size_t i = 0; i < key->count; i++) {
        const struct column *column = &def->columns[key->columns[i]];

        strbuf_add(sql, " AND t.%s %s s.c%zu", column->sql_name, column->equals, key->columns[i]);
    }
    strbuf_add(sql, " LIMIT 1) f");
    lookup_add_differences(sql, def);
}

/* For one row. The table's row must have at least one of its values. ORDER BY would take a lone 0
 * for a column's number. */
static void lookup_add_nearest(struct buffer *sql, const struct table_def *def,
                               const struct lookup_cell *cells)
{
    struct buffer values = {0}; /* how many are equal */
    struct buffer nulls = {0};  /* the same, for the other wants */

    for (size_t c = 0; c < def->count; c++) {
        const char *name = def->columns[c].sql_name;

        if (cells[c].want == LOOKUP_VALUE) {
            strbuf_add(&values, " + ((t.%s::text = s.c%zu::text COLLATE \"C\") IS TRUE)::int", name,
                       c);
        } else if (cells[c].want != LOOKUP_ANY) {
            strbuf_add(&nulls, " + (t.%s::text IS %sNULL)::int", name,
                       cells[c].want == LOOKUP_NULL ? "" : "NOT ");
        }
    }
    strbuf_add(sql, SELECT_DIFFERENCES "(SELECT 0 AS count, ");
    lookup_add_texts(sql, def, true);
    strbuf_add(
        sql,
        " AS texts FROM (SELECT * FROM %s t WHERE 0%s > 0 ORDER BY 0 + 0%s%s DESC LIMIT 1) t) f",
        def->name, strbuf_text(&values), strbuf_text(&values), strbuf_text(&nulls));
    lookup_add_differences(sql, def);
    buffer_deinit(&values);
    buffer_deinit(&nulls);
}

/* The newest records have similar ids and times. Their bounds let PostgreSQL use an index, or at
 * least pass over most rows without making their texts. */
static void lookup_add_bounds(struct buffer *sql, const struct lookup *lookup)
{
    for (size_t c = 0; c < lookup->def->count; c++) {
        const struct column *column = &lookup->def->columns[c];
        bool has_bounds = !column->is_list &&
                          (column->kind == COLUMN_INTEGER || column->kind == COLUMN_DATE ||
                           column->kind == COLUMN_TIMESTAMP || column->kind == COLUMN_INSTANT);

        for (size_t n = 0; has_bounds && n < lookup->count; n++) {
            has_bounds = lookup->rows[n]->cells[c].want == LOOKUP_VALUE;
        }
        if (has_bounds) {
            strbuf_add(sql,
                       " AND t.%s BETWEEN (SELECT min(c%zu) FROM oncesink_rows) "
                       "AND (SELECT max(c%zu) FROM oncesink_rows)",
                       column->sql_name, c, c);
        }
    }
}

static void lookup_add_without_key(struct buffer *sql, const struct lookup *lookup)
{
    const struct table_def *def = lookup->def;

    strbuf_add(sql, ", oncesink_wanted AS (SELECT n, wants, ");
    lookup_add_texts(sql, def, false);
    strbuf_add(sql, " AS texts FROM oncesink_rows s), oncesink_found AS MATERIALIZED "
                    "(SELECT wants, texts, count(*) FROM (SELECT s.wants, ");
    lookup_add_texts(sql, def, true);
    strbuf_add(sql, " AS texts FROM %s t, (SELECT DISTINCT wants FROM oncesink_rows) s WHERE true",
               def->name);
    lookup_add_bounds(sql, lookup);
    strbuf_add(sql,
               " OFFSET 0) t WHERE (wants, texts) IN (SELECT wants, texts FROM oncesink_wanted) "
               "GROUP BY 1, 2) "
               "SELECT n, (row_number() OVER (PARTITION BY wants, texts ORDER BY n) <= count)::int"
               ", 0 FROM oncesink_wanted JOIN oncesink_found USING (wants, texts)");
}

/* ---- asking ---- */

static void lookup_take(void *arg, size_t statement)
{
    const struct lookup *lookup = arg;
    const struct postgres *postgres = lookup->postgres;

    (void)statement;
    for (int i = 0; i < postgres_row_count(postgres); i++) {
        size_t n = (size_t)postgres_number(postgres, i, ANSWER_ROW);
        size_t place = (size_t)postgres_number(postgres, i, ANSWER_COLUMN);

        if (n >= lookup->count || place > lookup->def->count) {
            continue;
        }
        lookup->rows[n]->found = postgres_number(postgres, i, ANSWER_COUNT);
        if (place > 0) {
            struct lookup_cell *cell = &lookup->rows[n]->cells[place - 1];

            cell->differs = true;
            cell->wanted = mem_text(postgres_text(postgres, i, ANSWER_WANTED));
            cell->found = mem_text(postgres_text(postgres, i, ANSWER_FOUND));
        }
    }
}

/* `only`: as for lookup_json. ERR_CONTENT: a value may be the cause, and the connection is fine. */
static bool lookup_ask(struct lookup *lookup, const char *sql, const struct column *only,
                       struct err *err)
{
    struct postgres *postgres = lookup->postgres;
    struct buffer json = lookup_json(lookup, only);
    bool ok = postgres_run(postgres, mem_print(BEGIN_READING, lookup->statement_ms), err) &&
              postgres_send_with(postgres, sql, POSTGRES_INFERRED, &json, 1, err) &&
              postgres_finish_rows(postgres, lookup_take, lookup, err);

    buffer_deinit(&json);
    if (!ok && err->kind == ERR_DECISION && postgres_fault(postgres)->may_be_value) {
        err->kind = ERR_CONTENT;
    }
    if (!ok && err->kind != ERR_CONTENT) {
        return false;
    }
    return postgres_run(postgres, mem_text("ROLLBACK"), err) && ok;
}

/* PostgreSQL names neither the row nor the column of a value that it refuses. */
static bool lookup_find_refused(struct lookup *lookup, struct err *err)
{
    struct buffer sql = lookup_begin_sql(lookup->def);
    bool ok = true;

    strbuf_add(&sql, " SELECT 0, 0, 0 FROM oncesink_rows WHERE n < 0");
    for (size_t c = 0; ok && c < lookup->def->count; c++) {
        const struct column *column = &lookup->def->columns[c];

        if (lookup_ask(lookup, sql.at, column, err)) {
            continue;
        }
        ok = err->kind == ERR_CONTENT;
        for (size_t n = 0; ok && n < lookup->count; n++) {
            struct lookup one = {lookup->postgres, lookup->def, &lookup->rows[n], 1, STATEMENT_MS};

            if (lookup->rows[n]->refuser == NULL && !lookup_ask(&one, sql.at, column, err)) {
                ok = err->kind == ERR_CONTENT;
                lookup->rows[n]->refuser = column;
                lookup->rows[n]->refusal = mem_text(err->text);
            }
        }
    }
    buffer_deinit(&sql);
    return ok;
}

/* The search only explains a finding, so its time-out is no error. */
static bool lookup_find_nearest(const struct lookup *lookup, struct err *err)
{
    const int64_t end_ms = clock_monotonic_ms() + NEAREST_MS;
    bool ok = true;

    for (size_t n = 0; ok && n < lookup->count && clock_monotonic_ms() < end_ms; n++) {
        struct lookup one = {lookup->postgres, lookup->def, &lookup->rows[n], 1, NEAREST_MS};
        struct buffer sql;

        if (lookup->rows[n]->found > 0 || lookup->rows[n]->refuser != NULL) {
            continue;
        }
        sql = lookup_begin_sql(lookup->def);
        lookup_add_nearest(&sql, lookup->def, lookup->rows[n]->cells);
        ok = lookup_ask(&one, sql.at, NULL, err);
        buffer_deinit(&sql);
    }
    if (!ok && err->kind == ERR_TEMPORARY) {
        postgres_disconnect(lookup->postgres);
        return postgres_connect(lookup->postgres, err);
    }
    return ok;
}

bool postgres_lookup(struct postgres *postgres, const struct table_def *def,
                     struct lookup_row *const *rows, size_t count, struct err *err)
{
    struct lookup lookup = {.postgres = postgres,
                            .def = def,
                            .rows = rows,
                            .count = count,
                            .statement_ms = STATEMENT_MS};
    struct buffer sql = lookup_begin_sql(def);
    bool ok;

    if (rows[0]->key != NULL) {
        lookup_add_by_key(&sql, def, rows[0]->key);
    } else {
        lookup_add_without_key(&sql, &lookup);
    }
    ok = lookup_ask(&lookup, sql.at, NULL, err);
    if (!ok && err->kind == ERR_CONTENT) {
        ok = lookup_find_refused(&lookup, err) && lookup_ask(&lookup, sql.at, NULL, err);
    }
    buffer_deinit(&sql);
    ok = ok && (rows[0]->key != NULL || lookup_find_nearest(&lookup, err));
    if (!ok && err->kind == ERR_CONTENT) {
        err->kind = ERR_DECISION;
    }
    return ok || err_wrap(err, "cannot look up rows in %s", def->name);
}
