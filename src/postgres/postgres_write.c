/* New rows go straight into their table. Upserts, deletes and defaults need SQL, so these rows go
 * through a temporary table:
 *
 *     rows ─ COPY ─► the table
 *     rows ─ COPY ─► oncesink_rows ─ DELETE, INSERT … ON CONFLICT ─► the table
 *
 * Each arrow is tried with all rows first. If PostgreSQL refuses that, it is tried with parts of
 * them, in their order, each under a savepoint:
 *
 *     a part fails ─► its beginning is tried: up to the line that the error names, or half of it
 *     ─► … ─► one row fails alone: it is refused ─► the next part begins behind it
 *
 * So a row is refused only by its own error, with the rows before it in the table. */
#include "postgres/postgres_write.h"

#include "base/mem.h"

#include <stdarg.h>
#include <stdlib.h>

enum { CHUNK_BYTES = 64 << 10 };

#define STAGE     "pg_temp.oncesink_rows"
#define NEXT_PART "RELEASE part; SAVEPOINT part; "

/* Lists for SQL, each grown by every column that it is about. */
enum piece { NAMES, TYPES, VALUES, KEYS, SAME_KEYS, UPDATES, PIECES };

struct writing {
    struct postgres *postgres;
    const struct postgres_table *table;
    const struct postgres_rows *from;
    const struct postgres_column **columns; /* of each value; NULL = it isn't written */
    size_t written;                         /* the values from this one on aren't */
    size_t looked_at;                       /* those between this one and that go as they are */
    char *pieces[PIECES];
    bool is_keyed, is_staged, has_deletes, has_index;

    struct bytes *lines; /* all of them */
    size_t *rows;        /* those that are written; a part is a range of these */
    size_t count;
    struct json_writer chunk;
};

/* ---- the statements ---- */

__attribute__((format(printf, 3, 4))) static void piece_add(char **piece, const char *between,
                                                            const char *format, ...)
{
    char *item = NULL;
    char *longer;
    va_list args;

    va_start(args, format);
    if (vasprintf(&item, format, args) < 0) {
        abort(); /* as mem.h does */
    }
    va_end(args);
    longer = mem_print("%s%s%s", *piece, **piece == '\0' ? "" : between, item);
    free(item);
    free(*piece);
    *piece = longer;
}

static bool writing_has(const struct writing *it, const char *name)
{
    for (size_t c = 0; c < it->from->rows->column_count; c++) {
        if (it->columns[c] != NULL && strcmp(it->columns[c]->name, name) == 0) {
            return true;
        }
    }
    return false;
}

static bool writing_has_key(const struct writing *it)
{
    size_t keys = 0;

    for (size_t i = 0; i < it->table->count; i++) {
        const struct postgres_column *column = &it->table->columns[i];

        if (column->is_key && !writing_has(it, column->name)) {
            return false;
        }
        keys += column->is_key ? 1 : 0;
    }
    return keys > 0;
}

/* In a table that follows a topic, a field that a record lacks becomes the column's default. */
static void writing_add_column(struct writing *it, const struct postgres_column *column)
{
    char *name = postgres_quote_name(column->name);
    bool is_key = it->is_keyed && column->is_key;

    piece_add(&it->pieces[NAMES], ", ", "%s", name);
    piece_add(&it->pieces[TYPES], ", ", "%s %s", name, column->type);
    if (rows_follow_topic(it->from->rows) && column->fallback != NULL && !is_key) {
        piece_add(&it->pieces[VALUES], ", ", "coalesce(s.%s, (%s)::%s)", name, column->fallback,
                  column->type);
        it->is_staged = true;
    } else {
        piece_add(&it->pieces[VALUES], ", ", "s.%s", name);
    }
    if (is_key) {
        piece_add(&it->pieces[KEYS], ", ", "%s", name);
        piece_add(&it->pieces[SAME_KEYS], " AND ", "t.%s = s.%s", name, name);
    } else {
        piece_add(&it->pieces[UPDATES], ", ", "%s = excluded.%s", name, name);
    }
    free(name);
}

/* Which of two records of a key is newer can be told between batches, too, as in table_sql.c. */
static void writing_keep_newest(struct writing *it)
{
    if (rows_follow_topic(it->from->rows) && it->pieces[UPDATES][0] != '\0' &&
        writing_has(it, "kafka_partition") && writing_has(it, "kafka_timestamp")) {
        piece_add(&it->pieces[UPDATES], " ",
                  "WHERE (excluded.kafka_timestamp >= t.kafka_timestamp) IS NOT FALSE OR "
                  "(excluded.kafka_partition = t.kafka_partition%s)",
                  writing_has(it, "kafka_topic") ? " AND excluded.kafka_topic = t.kafka_topic"
                                                 : "");
    }
}

static void writing_init(struct writing *it)
{
    const struct rows_table *rows = it->from->rows;

    it->columns = mem_array(rows->column_count, sizeof(*it->columns));
    for (size_t c = 0; c < rows->column_count; c++) {
        it->columns[c] = postgres_table_column(it->table, rows->columns[c]);
    }
    for (size_t i = 0; i < PIECES; i++) {
        it->pieces[i] = mem_text("");
    }
    it->is_keyed = writing_has_key(it);
    it->is_staged = it->is_keyed || !it->table->takes_copy;
    for (size_t c = 0; c < rows->column_count; c++) {
        if (it->columns[c] != NULL) {
            writing_add_column(it, it->columns[c]);
            if (it->written < c || postgres_value_may_change(it->columns[c]->kind)) {
                it->looked_at = c + 1;
            }
            it->written = c + 1;
        }
    }
    writing_keep_newest(it);
    it->lines = rows_lines(rows);
    it->rows = mem_grow(NULL, rows->count, sizeof(*it->rows));
    for (size_t row = 0; row < rows->count; row++) {
        bool deletes = rows_deletes(rows, it->lines[row]);

        if ((it->from->left_out == NULL || !it->from->left_out[row]) &&
            (it->is_keyed || !deletes)) {
            it->rows[it->count++] = row;
            it->has_deletes |= deletes;
        }
    }
}

static void writing_deinit(struct writing *it)
{
    for (size_t i = 0; i < PIECES; i++) {
        free(it->pieces[i]);
    }
    free(it->columns);
    free(it->lines);
    free(it->rows);
    json_writer_deinit(&it->chunk);
}

/* ---- a part: the rows [from, until) ---- */

/* Most values stay as they are, so neighbours are put together, each with the tab behind it. */
static void writing_put_line(struct writing *it, size_t at)
{
    const struct rows_table *rows = it->from->rows;
    struct bytes rest = it->lines[it->rows[at]];
    const char *unput;
    const char *end;

    if (it->is_staged) {
        json_put_uint(&it->chunk, at);
        json_put(&it->chunk, it->has_deletes && rows_deletes(rows, rest) ? "\tt\t" : "\tf\t", 3);
    }
    (void)rows_take_value(&rest); /* where it comes from */
    rows_drop_values(&rest, rows->column_count - it->written);
    unput = rest.at;
    end = rest.at + rest.size + 1;
    for (size_t c = 0; c < it->looked_at; c++) {
        const struct postgres_column *column = it->columns[c];
        struct bytes value = rows_take_value(&rest);

        if (column != NULL && postgres_value_stays(column->kind, value)) {
            continue;
        }
        json_put(&it->chunk, unput, (size_t)(value.at - unput));
        unput = rest.size < 0 ? end : rest.at;
        if (column != NULL) {
            postgres_value_put(&it->chunk, column->kind, value);
            json_put(&it->chunk, "\t", 1);
        }
    }
    json_put(&it->chunk, unput, (size_t)(end - unput));
    it->chunk.at[it->chunk.size - 1] = '\n';
}

static bool writing_copy(struct writing *it, size_t from, size_t until, struct err *err)
{
    bool ok = postgres_run(it->postgres,
                           it->is_staged ? mem_text(NEXT_PART "COPY " STAGE " FROM STDIN")
                                         : mem_print(NEXT_PART "COPY %s (%s) FROM STDIN",
                                                     it->table->name, it->pieces[NAMES]),
                           err);

    postgres_hurry(it->postgres, it->is_staged);
    for (size_t at = from; ok && at < until; at++) {
        writing_put_line(it, at);
        if (it->chunk.size >= CHUNK_BYTES || at + 1 == until) {
            ok = postgres_copy_put(it->postgres, it->chunk.at, it->chunk.size, err);
            json_writer_reset(&it->chunk);
        }
    }
    return ok && postgres_copy_end(it->postgres, err);
}

/* A key that the part deletes and then has again becomes a new row. */
static bool writing_insert(struct writing *it, size_t from, size_t until, struct err *err)
{
    char *const *pieces = it->pieces;
    char *part = until - from == it->count
                     ? mem_text("true") /* the planner would expect few */
                     : mem_print("oncesink_n >= %zu AND oncesink_n < %zu", from, until);
    char *sql = mem_text("");

    if (!it->has_index && until - from < it->count) { /* no savepoint takes it back */
        piece_add(&sql, "", "CREATE INDEX ON " STAGE " (oncesink_n); ");
        it->has_index = true;
    }
    piece_add(&sql, "", NEXT_PART);
    if (it->has_deletes || (it->count == 0 && it->is_keyed && rows_follow_topic(it->from->rows))) {
        piece_add(&sql, "",
                  "DELETE FROM %s t USING " STAGE " s WHERE s." ROWS_DELETES " AND %s AND %s; ",
                  it->table->name, part, pieces[SAME_KEYS]);
    }
    piece_add(&sql, "", "INSERT INTO %s AS t (%s) SELECT %s FROM ", it->table->name, pieces[NAMES],
              pieces[VALUES]);
    if (it->is_keyed) {
        piece_add(&sql, "",
                  "(SELECT DISTINCT ON (%s) * FROM " STAGE
                  " WHERE %s ORDER BY %s, oncesink_n DESC) s "
                  "WHERE NOT " ROWS_DELETES " ON CONFLICT (%s) DO %s%s",
                  pieces[KEYS], part, pieces[KEYS], pieces[KEYS],
                  pieces[UPDATES][0] == '\0' ? "NOTHING" : "UPDATE SET ", pieces[UPDATES]);
    } else {
        piece_add(&sql, "", STAGE " s WHERE %s ORDER BY oncesink_n", part);
    }
    free(part);
    return postgres_run(it->postgres, sql, err);
}

/* ---- all rows ---- */

typedef bool (*writing_step)(struct writing *it, size_t from, size_t until, struct err *err);

struct search {
    size_t at;    /* the rows before it are written, or refused */
    size_t fails; /* above `at`: a row before it is refused */
    size_t named; /* … which an error has named so; it may be wrong */
    size_t size;  /* of the next part, when nothing is known */
    size_t after; /* the last refused row */
};

static size_t search_next_end(const struct search *search, size_t count)
{
    size_t at = search->at;

    if (search->fails <= at) {
        return search->size < count - at ? at + search->size : count;
    }
    if (search->named >= at && search->named < search->fails) {
        return search->named > at ? search->named : at + 1;
    }
    return at + (search->fails - at + 1) / 2;
}

/* The refused rows leave it->rows, but keep their places: SIZE_MAX. */
static bool writing_search(struct writing *it, writing_step step, struct err *err)
{
    struct search search = {.size = it->count};

    do {
        size_t until = search_next_end(&search, it->count);
        struct err trouble;
        size_t line;

        if (step(it, search.at, until, err)) {
            search.size *= search.fails <= search.at ? 2 : 1;
            search.at = until;
            continue;
        }
        line = postgres_refused_line(it->postgres);
        if (err->kind != ERR_CONTENT || until == search.at) {
            return false;
        }
        if (!postgres_run(it->postgres, mem_text("ROLLBACK TO part"), &trouble)) {
            *err = trouble;
            return false;
        }
        if (until - search.at > 1) {
            search.fails = until;
            search.named = line > 0 ? search.at + line - 1 : SIZE_MAX;
            continue;
        }
        if (it->rows[search.at] == SIZE_MAX || /* it fails without any row */
            !it->from->refused(it->from->arg, it->rows[search.at], it->lines[it->rows[search.at]],
                               err)) {
            return false;
        }
        it->rows[search.at] = SIZE_MAX;
        /* The next one is mostly as far away. */
        search = (struct search){.at = until, .size = until - search.after, .after = until};
    } while (search.at < it->count);
    return true;
}

static bool writing_run(struct writing *it, struct err *err)
{
    if (it->pieces[NAMES][0] == '\0') {
        return err_set(err, ERR_SETTINGS, 0,
                       "the table %s has none of the rows' columns, such as %s", it->table->name,
                       it->from->rows->columns[0]);
    }
    postgres_hurry(it->postgres, true); /* but in the long step */
    if (!it->is_staged) {
        return postgres_run(it->postgres, mem_text("SAVEPOINT part"), err) &&
               writing_search(it, writing_copy, err);
    }
    if (!postgres_run(it->postgres,
                      mem_print("CREATE TABLE " STAGE " (oncesink_n int, " ROWS_DELETES
                                " bool, %s); SAVEPOINT part",
                                it->pieces[TYPES]),
                      err) ||
        !writing_search(it, writing_copy, err)) {
        return false;
    }
    postgres_hurry(it->postgres, false);
    return writing_search(it, writing_insert, err) &&
           postgres_run(it->postgres, mem_text("RELEASE part; DROP TABLE " STAGE), err);
}

bool postgres_write(struct postgres *postgres, const struct postgres_table *table,
                    const struct postgres_rows *rows, struct err *err)
{
    struct writing it = {.postgres = postgres, .table = table, .from = rows};
    bool ok;

    if (!postgres_table_check(table, rows->rows, err)) {
        return false;
    }
    writing_init(&it);
    ok = writing_run(&it, err);
    postgres_hurry(postgres, false);
    writing_deinit(&it);
    return ok;
}
