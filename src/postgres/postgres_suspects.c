/* An error costs PostgreSQL as much as hundreds of rows, and tells of one row only. So after the
 * first error, queries find the *suspects*: all rows that break a CHECK, a NOT NULL, a varchar's
 * length or a foreign key. Suspects that break just the same constraints have the same *cause*.
 *
 *     the catalog ─► all rows, with the columns of constraints ─► the suspects, with all columns
 *
 * Then each cause's first suspect is written by itself, and rolled back:
 *
 *     a constraint refuses it ─► all suspects of the cause get that error, and aren't written
 *     anything else ───────────► the constraint may be deferred or disabled: they are ordinary rows
 *
 * That is only right if a row's values alone decide its error. So a row is no suspect if a trigger,
 * a default, an old row or an earlier row may have a say. If a query fails, as it does for an
 * invalid value, there are no suspects. postgres_search.c finds all other refused rows. */
#include "postgres/postgres_writer.h"

#include "base/count.h"
#include "base/hash_set.h"
#include "base/strbuf.h"
#include "base/strlist.h"
#include "table_constraints_sql.h"

#include <inttypes.h>

enum {
    ROWS_MIN = 64,               /* fewer don't make up for three round trips */
    STATEMENT_BYTES = 256 << 10, /* of lines; PostgreSQL reads these while the next are made */
};

enum { CATALOG_KIND, CATALOG_NAME, CATALOG_TEXT, CATALOG_USED };

struct cause {
    char *broken; /* 't' or 'f' for each constraint, and 'd' for each default that is taken */
    size_t first; /* of its suspects: an index of the writer's rows */
    char *reason; /* of all its suspects; NULL = they are ordinary rows */
};

/* The first query clears rows that are unknown, or makes them suspects. */
enum verdict : uint8_t { VERDICT_NONE, VERDICT_UNKNOWN, VERDICT_SUSPECT };

struct inquiry {
    struct postgres_writer *writer;
    struct inquiry_column {
        char *type;                      /* with its collation */
        bool is_used;                    /* by a CHECK or a foreign key */
    } *columns;                          /* one for each column_map */
    struct strlist checks, foreign_keys; /* conditions that are true if a row breaks them */
    enum verdict *verdicts;              /* one for each of the writer's rows */

    /* The query that is under way. */
    bool has_all_columns;
    size_t *asked; /* indexes of the writer's rows; a row's number in the query is its place here */
    size_t asked_count;
    size_t sent_count;     /* of those; the others are in the arrays */
    struct buffer *arrays; /* the first and last number, the nulls, and one for each column_map */
    char *nulls;           /* of one row: 't' for each null that is refused, 'd' for a default */
};

/* ---- the catalog ---- */

/* Only then does a missing parent refuse the row, and nothing else does so first. */
static bool writer_always_checks_parents(const struct postgres_writer *writer)
{
    const struct table_in_postgres *table = &writer->def->postgres;

    if (table->order != ORDER_FREE || !table->is_ordered_by_keys) {
        return false;
    }
    if (!writer_has_key(writer)) {
        return writer->def->key_count == 0;
    }
    return !writer->is_guarded && writer->from->rows->conflict != ROWS_FIRST_STAYS;
}

/* A cast to bit(5) or varchar(5)[] cuts off a value that the table refuses. */
static bool column_hides_refusal(const struct column *column)
{
    return column->kind == COLUMN_BITS ||
           (column->is_list && column->kind == COLUMN_TEXT && strchr(column->type, '(') != NULL);
}

/* False: a constraint reads a column that the rows lack. */
static bool inquiry_take_column(struct inquiry *inquiry, int row)
{
    const struct postgres_writer *writer = inquiry->writer;
    const bool is_used = postgres_is_true(writer->postgres, row, CATALOG_USED);

    for (size_t i = 0; i < writer->width; i++) {
        const struct column *column = writer->maps[i].column;

        if (column != NULL && inquiry->columns[i].type == NULL &&
            strcmp(column->name, postgres_text(writer->postgres, row, CATALOG_NAME)) == 0) {
            inquiry->columns[i] = (struct inquiry_column){
                .type = mem_text(postgres_text(writer->postgres, row, CATALOG_TEXT)),
                .is_used = is_used};
            return true;
        }
    }
    return !is_used;
}

/* Reads the answer of table_constraints.sql. False: the table can have no suspects. Foreign keys
 * are checked last, so they can be left to the search. But they have no order among themselves. */
static bool inquiry_take_catalog(struct inquiry *inquiry)
{
    const struct postgres_writer *writer = inquiry->writer;
    bool knows_parents = writer_always_checks_parents(writer);
    bool ok = true;

    for (int row = 0; ok && row < postgres_row_count(writer->postgres); row++) {
        const char kind = postgres_text(writer->postgres, row, CATALOG_KIND)[0];
        const char *text = postgres_text(writer->postgres, row, CATALOG_TEXT);

        if (kind == 'a') {
            ok = inquiry_take_column(inquiry, row);
        } else if (kind == 'c') {
            ok = text[0] != '\0';
            strlist_add(&inquiry->checks, mem_text(text));
        } else {
            knows_parents &= text[0] != '\0';
            strlist_add(&inquiry->foreign_keys, mem_text(text));
        }
    }
    if (!knows_parents) {
        strlist_deinit(&inquiry->foreign_keys);
    }
    for (size_t i = 0; ok && i < writer->width; i++) {
        const struct column *column = writer->maps[i].column;

        ok = column == NULL || (inquiry->columns[i].type != NULL && !column_hides_refusal(column));
    }
    return ok;
}

/* ---- the queries ---- */

static bool inquiry_sends(const struct inquiry *inquiry, size_t at)
{
    return inquiry->writer->maps[at].column != NULL &&
           (inquiry->has_all_columns || inquiry->columns[at].is_used);
}

/* A subquery with the rows, whose values are as the table would store them. oncesink_broken has a
 * letter for each NOT NULL and each length. A varchar drops the spaces beyond its length. */
static void inquiry_add_rows(const struct inquiry *inquiry, struct buffer *text)
{
    const struct postgres_writer *writer = inquiry->writer;
    struct buffer arrays = {0};

    strbuf_add(&arrays, "generate_series($1[1]::integer, $1[2]::integer) AS n, unnest($2) AS m");
    strbuf_add(text, "(SELECT n AS oncesink_row, m");
    for (size_t i = 0; i < writer->width; i++) {
        if (inquiry->has_all_columns && writer->maps[i].size_max < INT64_MAX &&
            column_type_begins(writer->maps[i].column, "character")) {
            strbuf_add(text,
                       " || CASE WHEN length(rtrim(c%zu)) > %" PRId64 " THEN 't' ELSE 'f' END",
                       i + 1, writer->maps[i].size_max);
        }
    }
    strbuf_add(text, " AS oncesink_broken");
    for (size_t i = 0; i < writer->width; i++) {
        if (inquiry_sends(inquiry, i)) {
            strbuf_add(&arrays, ", unnest($%zu) AS c%zu", i + 3, i + 1);
            strbuf_add(text, ", ");
            statement_add_cast(text, writer->maps[i].column, i + 1);
            strbuf_add(text, "::%s AS %s", inquiry->columns[i].type,
                       writer->maps[i].column->sql_name);
        }
    }
    strbuf_add(text, " FROM (SELECT %s) u OFFSET 0)", arrays.at);
    buffer_deinit(&arrays);
}

/* An update that keeps a foreign key's value isn't checked. So the old row must have its parents,
 * which it may lack if the constraint is NOT VALID. */
static void inquiry_add_old_row(const struct inquiry *inquiry, struct buffer *text)
{
    const struct postgres_writer *writer = inquiry->writer;

    strbuf_add(text, " AND NOT EXISTS (SELECT FROM ONLY %s t WHERE", writer->def->name);
    for (const struct column_map *map = writer->maps; map < writer->maps + writer->width; map++) {
        if (map->is_key) {
            strbuf_add(text, " t.%s %s s.%s AND", map->column->sql_name, map->column->equals,
                       map->column->sql_name);
        }
    }
    strbuf_add(text, " (SELECT false");
    for (size_t i = 0; i < inquiry->foreign_keys.count; i++) {
        strbuf_add(text, " OR %s", inquiry->foreign_keys.items[i]);
    }
    strbuf_add(text, " FROM (SELECT t.*) s) OFFSET 0)");
}

/* The first query returns the numbers of the rows that break a condition. The second one returns
 * each row's number and what it breaks; num_nulls makes it read all values. The caller frees the
 * text. */
static char *inquiry_text(const struct inquiry *inquiry)
{
    const struct strlist *const lists[] = {&inquiry->checks, &inquiry->foreign_keys};
    struct buffer conditions = {0};
    struct buffer text = {0};

    for (size_t list = 0; list < COUNT(lists); list++) {
        for (size_t i = 0; i < lists[list]->count; i++) {
            strbuf_add(&conditions,
                       inquiry->has_all_columns ? " || CASE WHEN %s THEN 't' ELSE 'f' END"
                                                : " OR %s",
                       lists[list]->items[i]);
        }
    }
    if (inquiry->has_all_columns) {
        strbuf_add(&text, "SELECT oncesink_row, oncesink_broken%s FROM ", strbuf_text(&conditions));
        inquiry_add_rows(inquiry, &text);
        strbuf_add(&text, " s WHERE num_nulls(s.*) = 0");
        if (inquiry->foreign_keys.count > 0 && writer_has_key(inquiry->writer)) {
            inquiry_add_old_row(inquiry, &text);
        }
    } else {
        strbuf_add(&text, "SELECT oncesink_row FROM ");
        inquiry_add_rows(inquiry, &text);
        strbuf_add(&text, " s WHERE false%s", strbuf_text(&conditions));
    }
    buffer_deinit(&conditions);
    return strbuf_take(&text);
}

/* Adds the row to the arrays, and returns what can be told of it without PostgreSQL. */
static enum verdict inquiry_add_row(struct inquiry *inquiry, size_t at)
{
    struct postgres_writer *writer = inquiry->writer;
    struct bytes rest = writer->lines[writer->rows[at].row];
    bool has_own_values = true;
    bool may_refuse = false;

    (void)rows_take_value(&rest);
    for (size_t i = 0; i < writer->width; i++) {
        const struct column_map *map = &writer->maps[i];
        struct bytes value;
        char flag;

        if (inquiry_sends(inquiry, i)) {
            value = postgres_writer_take_value(writer, map, &rest, &flag);
            array_add(&inquiry->arrays[i + 2], value);
        } else {
            value = rows_take_value(&rest);
            flag = postgres_writer_take_flag(writer, map, &value, &(bool){false});
        }
        inquiry->nulls[i] = 'f';
        if (map->column == NULL) {
            continue;
        }
        if (flag != FLAG_VALUE) {
            inquiry->nulls[i] = 'd'; /* the default may be the error, so this is another cause */
            has_own_values &= flag == FLAG_DEFAULT &&
                              (map->column->default_expr == NULL || !inquiry->columns[i].is_used);
        }
        if (column_map_may_refuse(map, value, flag)) {
            may_refuse = true;
            inquiry->nulls[i] = value.size < 0 ? 't' : inquiry->nulls[i];
        }
    }
    inquiry->asked[inquiry->asked_count++] = at;
    if (inquiry->has_all_columns) {
        array_add(&inquiry->arrays[1],
                  (struct bytes){.at = inquiry->nulls, .size = (int64_t)writer->width});
    }
    if (!has_own_values) {
        return VERDICT_NONE;
    }
    return may_refuse ? VERDICT_SUSPECT : VERDICT_UNKNOWN;
}

/* From 1 on; 0 = the row breaks nothing. */
static uint32_t suspects_find_cause(struct suspects *suspects, const char *broken, size_t at)
{
    if (strchr(broken, 't') == NULL) {
        return 0;
    }
    for (uint32_t i = 0; i < suspects->cause_count; i++) {
        if (strcmp(suspects->causes[i].broken, broken) == 0) {
            return i + 1;
        }
    }
    suspects->causes = mem_grow(suspects->causes, suspects->cause_count + 1, sizeof(struct cause));
    suspects->causes[suspects->cause_count] =
        (struct cause){.broken = mem_text(broken), .first = at};
    return ++suspects->cause_count;
}

static void inquiry_take_answer(void *arg, size_t)
{
    struct inquiry *inquiry = arg;
    struct postgres_writer *writer = inquiry->writer;

    for (int row = 0; row < postgres_row_count(writer->postgres); row++) {
        const size_t at = inquiry->asked[postgres_number(writer->postgres, row, 0)];

        if (inquiry->has_all_columns) {
            writer->suspects.of_rows[writer->rows[at].row] =
                suspects_find_cause(&writer->suspects, postgres_text(writer->postgres, row, 1), at);
        } else if (inquiry->verdicts[at] == VERDICT_UNKNOWN) {
            inquiry->verdicts[at] = VERDICT_SUSPECT;
        }
    }
}

static void inquiry_begin_arrays(struct inquiry *inquiry)
{
    for (size_t i = 0; i < inquiry->writer->width + 2; i++) {
        array_begin(&inquiry->arrays[i]);
    }
    inquiry->sent_count = inquiry->asked_count;
}

/* The arrays that the query doesn't need stay empty: unnest gives nulls for them. */
static bool inquiry_send(struct inquiry *inquiry, const char *text, struct err *err)
{
    const size_t bounds[] = {inquiry->sent_count, inquiry->asked_count - 1};
    const size_t rows = inquiry->asked_count - inquiry->sent_count;
    const size_t width = inquiry->writer->width;

    for (size_t i = 0; i < COUNT(bounds); i++) {
        char number[24];

        array_add(&inquiry->arrays[0],
                  (struct bytes){.at = number,
                                 .size = snprintf(number, sizeof(number), "%zu", bounds[i])});
    }
    array_end(&inquiry->arrays[0], COUNT(bounds));
    array_end(&inquiry->arrays[1], inquiry->has_all_columns ? rows : 0);
    for (size_t i = 0; i < width; i++) {
        array_end(&inquiry->arrays[i + 2], inquiry_sends(inquiry, i) ? rows : 0);
    }
    return postgres_send_with(inquiry->writer->postgres, text, POSTGRES_TEXT_ARRAY, inquiry->arrays,
                              width + 2, err);
}

/* Judges the rows that have this verdict, in one round trip. Without a CHECK or a foreign key, the
 * first query isn't needed. The planner takes each row's subqueries for costly, and would compile
 * the query. The rollback undoes the setting that prevents this. */
static bool inquiry_ask(struct inquiry *inquiry, enum verdict verdict, struct err *err)
{
    struct postgres_writer *writer = inquiry->writer;
    const bool asks = verdict == VERDICT_SUSPECT
                          ? memchr(inquiry->verdicts, verdict, writer->count) != NULL
                          : inquiry->checks.count + inquiry->foreign_keys.count > 0;
    bool ok = !asks || postgres_send(writer->postgres, "SET LOCAL jit = off", err);
    size_t size = 0;
    char *text;

    inquiry->has_all_columns = verdict == VERDICT_SUSPECT;
    inquiry->asked_count = 0;
    inquiry_begin_arrays(inquiry);
    text = inquiry_text(inquiry);
    for (size_t at = 0; ok && at < writer->count; at++) {
        if (inquiry->verdicts[at] == verdict) {
            inquiry->verdicts[at] = inquiry_add_row(inquiry, at);
            size += (size_t)writer->lines[writer->rows[at].row].size;
        }
        if (size >= STATEMENT_BYTES || (size > 0 && at + 1 == writer->count)) {
            ok = !asks || inquiry_send(inquiry, text, err);
            inquiry_begin_arrays(inquiry);
            size = 0;
        }
    }
    free(text);
    return ok &&
           (!asks || (postgres_send(writer->postgres, "ROLLBACK TO chunk", err) &&
                      postgres_finish_rows(writer->postgres, inquiry_take_answer, inquiry, err)));
}

/* A row may lack its parent if a later row replaces it, since it is then left out (rounds.h). In a
 * table with a CHECK, each row is written. */
static void inquiry_clear_replaced(struct inquiry *inquiry)
{
    const struct postgres_writer *writer = inquiry->writer;
    struct hash_set suspected = {0};
    struct hash_set later = {0};

    if (inquiry->foreign_keys.count == 0 || !writer_has_key(writer) ||
        writer->def->postgres.has_row_checks) {
        return;
    }
    for (size_t at = 0; at < writer->count; at++) {
        if (inquiry->verdicts[at] == VERDICT_SUSPECT) {
            (void)hash_set_add(&suspected, bytes_fnv(BYTES_FNV_FIRST, writer->rows[at].key));
        }
    }
    for (size_t at = writer->count; at-- > 0;) {
        const uint64_t key = bytes_fnv(BYTES_FNV_FIRST, writer->rows[at].key);

        if (hash_set_has(&suspected, key) && !hash_set_add(&later, key)) {
            inquiry->verdicts[at] = VERDICT_NONE;
        }
    }
    hash_set_deinit(&suspected);
    hash_set_deinit(&later);
}

/* ---- the causes ---- */

/* NULL = the row isn't refused as a suspect. */
static const char *suspects_reason(const struct suspects *suspects, size_t row)
{
    if (suspects->cause_count == 0 || suspects->of_rows[row] == 0) {
        return NULL;
    }
    return suspects->causes[suspects->of_rows[row] - 1].reason;
}

/* True: the causes tell of all constraints that give this SQLSTATE. */
static bool inquiry_explains(const struct inquiry *inquiry, const char *state)
{
    if (strcmp(state, "23503") == 0) {
        return inquiry->foreign_keys.count > 0;
    }
    return strcmp(state, "23514") == 0 /* a CHECK */ || strcmp(state, "23502") == 0 /* a null */ ||
           strcmp(state, "22001") == 0 /* a length */;
}

/* Sets the cause's reason, if a constraint refuses its first suspect. */
static bool inquiry_try(const struct inquiry *inquiry, struct cause *cause, struct err *err)
{
    struct postgres_writer *writer = inquiry->writer;
    struct chunk chunk = {.writer = writer};
    const bool is_written = chunk_try(&chunk, cause->first, cause->first + 1, err);

    free(chunk.sent);
    writer->is_aborted = true;
    if (is_written) {
        return true;
    }
    if (err->kind != ERR_CONTENT ||
        !inquiry_explains(inquiry, postgres_fault(writer->postgres)->state)) {
        return postgres_write_abort(writer, err);
    }
    if (!postgres_bad_value_find(writer, writer->lines[writer->rows[cause->first].row],
                                 chunk.may_be_value, err)) {
        return false;
    }
    cause->reason = mem_text(err->text);
    return true;
}

/* Takes the refused suspects out of the writer's rows. As in the search, a row is refused only with
 * ON CONFLICT. */
static bool inquiry_try_all(const struct inquiry *inquiry, struct err *err)
{
    struct postgres_writer *writer = inquiry->writer;
    const enum write_method method = writer->method;
    size_t kept = 0;
    bool ok = true;

    writer->method = method == WRITE_INSERT ? WRITE_UPSERT : method;
    for (uint32_t i = 0; ok && i < writer->suspects.cause_count; i++) {
        ok = inquiry_try(inquiry, &writer->suspects.causes[i], err);
    }
    writer->method = method;
    for (size_t at = 0; ok && at < writer->count; at++) {
        if (suspects_reason(&writer->suspects, writer->rows[at].row) == NULL) {
            writer->rows[kept++] = writer->rows[at];
        }
    }
    writer->count = ok ? kept : writer->count;
    return ok;
}

static bool inquiry_run(struct inquiry *inquiry, size_t from, struct err *err)
{
    struct postgres_writer *writer = inquiry->writer;
    char *id = mem_print("%" PRId64, writer->def->postgres.id);
    char *query = postgres_query(TABLE_CONSTRAINTS_SQL, ":table", id);
    const bool ok =
        postgres_runf(writer->postgres, err, "%s; %s", postgres_write_begin(writer), query);

    free(query);
    free(id);
    if (!ok || !inquiry_take_catalog(inquiry)) {
        return ok;
    }
    for (size_t at = from; at < writer->count; at++) {
        if (writer->rows[at].writes && writer->rows[at].statement == STATEMENT_WRITE) {
            inquiry->verdicts[at] = VERDICT_UNKNOWN;
        }
    }
    writer->suspects.of_rows = mem_array(writer->from->rows->count, sizeof(uint32_t));
    if (!inquiry_ask(inquiry, VERDICT_UNKNOWN, err)) {
        return false;
    }
    inquiry_clear_replaced(inquiry);
    return inquiry_ask(inquiry, VERDICT_SUSPECT, err) && inquiry_try_all(inquiry, err);
}

bool postgres_suspects_find(struct postgres_writer *writer, size_t from, struct err *err)
{
    struct inquiry inquiry = {.writer = writer};
    const size_t count = writer->count - from;
    bool ok;

    if (count < ROWS_MIN || (writer->from->rows_max > 0 && count > writer->from->rows_max) ||
        writer->def->postgres.order == ORDER_SINGLE || writer_needs_merge(writer)) {
        return true;
    }
    inquiry.columns = mem_array(writer->width, sizeof(*inquiry.columns));
    inquiry.verdicts = mem_array(writer->count, sizeof(*inquiry.verdicts));
    inquiry.arrays = mem_array(writer->width + 2, sizeof(*inquiry.arrays));
    inquiry.asked = mem_array(count, sizeof(*inquiry.asked));
    inquiry.nulls = mem_zero(writer->width);
    ok = inquiry_run(&inquiry, from, err);
    for (size_t i = 0; i < writer->width + 2; i++) {
        buffer_deinit(&inquiry.arrays[i]);
    }
    for (size_t i = 0; i < writer->width; i++) {
        free(inquiry.columns[i].type);
    }
    strlist_deinit(&inquiry.checks);
    strlist_deinit(&inquiry.foreign_keys);
    free(inquiry.columns);
    free(inquiry.verdicts);
    free(inquiry.arrays);
    free(inquiry.asked);
    free(inquiry.nulls);
    if (ok) {
        return true;
    }
    postgres_suspects_deinit(&writer->suspects);
    return postgres_write_abort(writer, err);
}

bool postgres_suspects_refuse(struct postgres_writer *writer, size_t until, struct err *err)
{
    struct suspects *suspects = &writer->suspects;

    for (; suspects->next < until; suspects->next++) {
        const char *reason = suspects_reason(suspects, suspects->next);
        struct err why;

        if (reason == NULL) {
            continue;
        }
        err_set(&why, ERR_CONTENT, 0, "%s", reason);
        if (!writer->from->refused(writer->from->arg, suspects->next, writer->lines[suspects->next],
                                   &why)) {
            *err = why;
            return false;
        }
    }
    return true;
}

void postgres_suspects_deinit(struct suspects *suspects)
{
    for (uint32_t i = 0; i < suspects->cause_count; i++) {
        free(suspects->causes[i].broken);
        free(suspects->causes[i].reason);
    }
    free(suspects->causes);
    free(suspects->of_rows);
    *suspects = (struct suspects){0};
}
