/* Writes a table's rows, and finds those that PostgreSQL refuses. Chunks of rows are tried in their
 * order, each under a savepoint:
 *
 *     a chunk fails ─► its beginning is tried: up to the row that the error names, or half of it
 *     ─► … ─► a chunk of one row fails: the row is refused ─► the next chunk begins after it
 *
 * So a row is refused only by its own error, with the rows before it in the table. ON CONFLICT may
 * be left out until the first failure, and that one refuses no row.
 *
 * That takes several round trips for each refused row. There are two shorter ways:
 *
 *   - postgres_suspects.c finds all rows that break the same constraints. Only the first is tried.
 *   - With ORDER_SINGLE, each row has statements of its own, so each error is a row's own. A chunk
 *     then has several savepoints, and only the rows after the last one are written again.
 *
 * If a short way has refused several rows, the table's next batch takes it from the beginning. */
#include "postgres/postgres_writer.h"

#include "base/clamp.h"

enum {
    /* With ORDER_SINGLE. PostgreSQL skips a row much faster than it writes one. */
    CHUNK_GAPS = 2,       /* a chunk is as long as so many gaps between refused rows */
    CHUNK_SAVEPOINTS = 6, /* at most */
    FIRST_ROWS = 256,     /* of the first chunk, if the last batch had refused rows */
    STEP_ROWS_MIN = 8,    /* after a savepoint, PostgreSQL parses the statement again */
};

struct search {
    struct postgres_writer *writer;
    struct chunk chunk;
    size_t at;         /* the rows before it are written, or refused */
    size_t fails;      /* if above `at`: some row from `at` to before this one is refused */
    size_t named;      /* the row that the error has named; it may be the wrong one */
    size_t size;       /* of the next chunk, when no failure is known */
    size_t after;      /* the index after the last refused row */
    size_t retried;    /* the index after the last row that had a second try */
    size_t refused;    /* rows so far */
    size_t taken_out;  /* rows, by postgres_suspects_find */
    bool has_inquired; /* that has run */
};

static bool search_names_rows(const struct search *search)
{
    return search->writer->def->postgres.order == ORDER_SINGLE;
}

static size_t search_next_end(const struct search *search)
{
    const size_t at = search->at;
    const size_t count = search->writer->count;

    if (search->fails <= at) {
        return search->size < count - at ? at + search->size : count;
    }
    if (search->named >= at && search->named < search->fails) {
        return search->named > at ? search->named : at + 1;
    }
    return at + (search->fails - at + 1) / 2;
}

/* Refused suspects are the likely cause of a failure, so it is forgotten. */
static bool search_inquire(struct search *search, struct err *err)
{
    const size_t count = search->writer->count;

    search->has_inquired = true;
    if (!postgres_suspects_find(search->writer, search->at, err)) {
        return false;
    }
    search->taken_out = count - search->writer->count;
    search->fails = search->taken_out > 0 ? 0 : search->fails;
    return true;
}

/* `err` is the own error of the row `bad`. The rows from `at` to before it aren't written yet. */
static bool search_refuse(struct search *search, size_t bad, struct err *err)
{
    struct postgres_writer *writer = search->writer;
    const size_t row = writer->rows[bad].row;

    if (!postgres_bad_value_find(writer, writer->lines[row], search->chunk.may_be_value, err) ||
        err->kind != ERR_CONTENT || !postgres_suspects_refuse(writer, row, err) ||
        !writer->from->refused(writer->from->arg, row, writer->lines[row], err)) {
        return false;
    }
    search->refused++;
    if (search_names_rows(search)) {
        search->size = CHUNK_GAPS * (bad + 1) / search->refused;
    } else {
        search->size = bad + 1 - search->after; /* expect a similar gap */
    }
    memmove(&writer->rows[search->at + 1], &writer->rows[search->at],
            (bad - search->at) * sizeof(*writer->rows));
    search->at++;
    search->after = bad + 1;
    search->fails = search->retried = 0;
    return true;
}

/* The chunk up to `until` has failed with `err`. */
static bool search_on_failure(struct search *search, size_t until, struct err *err)
{
    struct postgres_writer *writer = search->writer;
    const struct chunk *chunk = &search->chunk;
    const bool is_duplicate = postgres_fault(writer->postgres)->is_duplicate;

    if (writer->rows == NULL) {
        postgres_writer_read_rows(writer);
    }
    if (writer->method == WRITE_INSERT) {
        const bool inquires = !is_duplicate && !search->has_inquired;
        const bool ok = !inquires || search_inquire(search, err);

        writer->method = inquires && search->taken_out > 0 ? WRITE_INSERT : WRITE_UPSERT;
        return ok;
    }
    if (chunk->step > 0) {
        if (chunk->named == SIZE_MAX) {
            return false; /* a savepoint itself has failed */
        }
        search->at += (chunk->named - search->at) / chunk->step * chunk->step;
    }
    if (search_names_rows(search) && chunk->named != SIZE_MAX && !is_duplicate) {
        return search_refuse(search, chunk->named, err);
    }
    if (until - search->at > 1) {
        search->fails = until;
        search->named = chunk->named;
        return search->has_inquired || search_inquire(search, err);
    }
    /* Another transaction may have inserted the row's key at the same moment. It has committed by
     * now, so a second try finds that row, and updates it. */
    if (writer_has_key(writer) && is_duplicate && search->retried != until) {
        search->fails = search->retried = until;
        return true;
    }
    return search_refuse(search, search->at, err);
}

/* Tries the next chunk. */
static bool search_step(struct search *search, struct err *err)
{
    struct postgres_writer *writer = search->writer;
    const size_t until = chunk_limit_end(writer->from, search->at, search_next_end(search));

    /* More than 64 savepoints slow other sessions down, which a single refused row isn't worth. */
    if (search_names_rows(search) && search->refused > 1) {
        search->chunk.step = (size_t)clamp((int64_t)(until - search->at) / CHUNK_SAVEPOINTS + 1,
                                           STEP_ROWS_MIN, INT64_MAX);
    }
    if (!chunk_try(&search->chunk, search->at, until, err)) {
        return postgres_write_abort(writer, err) && search_on_failure(search, until, err);
    }
    search->size *= search->fails <= search->at && search->size < writer->count ? 2 : 1;
    search->at = until;
    return true;
}

bool postgres_search(struct postgres_writer *writer, struct err *err)
{
    struct search search = {.writer = writer,
                            .chunk.writer = writer,
                            .size = writer->count,
                            .fails = writer->from->has_failed ? writer->count : 0,
                            .named = writer->from->named};
    bool *has_refused = &writer->def->postgres.has_refused;
    bool ok = !(writer->from->has_failed || *has_refused) || search_inquire(&search, err);

    if (*has_refused && search_names_rows(&search)) {
        search.size = FIRST_ROWS;
    }
    while (ok && search.at < writer->count) {
        ok = search_step(&search, err);
    }
    ok = ok && postgres_suspects_refuse(writer, writer->from->rows->count, err) &&
         postgres_write_roll_back(writer, err);
    *has_refused = (search_names_rows(&search) ? search.refused : search.taken_out) > 1;
    postgres_suspects_deinit(&writer->suspects);
    free(search.chunk.sent);
    return ok;
}
