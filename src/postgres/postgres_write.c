/* Many new rows without defaults go by COPY. All others go by statements with arrays of values, in
 * the rounds of rounds.h. These statements are pipelined: none waits for the one before it.
 *
 * All rows are tried first, those of many tables in one pipeline. Each table has a savepoint. If
 * PostgreSQL refuses a table's rows, it skips the rest of the pipeline. Then postgres_search.c
 * tries *chunks* of these rows. Each chunk is a round trip, and has `rows_max` rows at most. */
#include "postgres/postgres_writer.h"

#include "base/failpoint.h"
#include "table/row/row.h"

enum {
    COPY_BYTES = 64 << 10,       /* are sent at once */
    COPY_ROWS_MIN = 1000,        /* with a key: fewer don't make up for a COPY's round trips */
    STATEMENT_BYTES = 256 << 10, /* PostgreSQL writes these while the next ones are made */
};

bool postgres_write_anew(struct postgres *postgres, bool is_immediate, struct err *err)
{
    return postgres_runf(postgres, err, "ROLLBACK TO rows; %sSAVEPOINT chunk",
                         is_immediate ? "SET CONSTRAINTS ALL IMMEDIATE; " : "");
}

bool postgres_write_abort(struct postgres_writer *writer, const struct err *err)
{
    writer->is_aborted = true;
    return err->kind == ERR_CONTENT || err->kind == ERR_DECISION;
}

const char *postgres_write_begin(struct postgres_writer *writer)
{
    const bool is_due = writer->is_aborted;

    writer->is_aborted = false;
    return is_due ? "ROLLBACK TO chunk" : "RELEASE chunk; SAVEPOINT chunk";
}

bool postgres_write_roll_back(struct postgres_writer *writer, struct err *err)
{
    const bool is_due = writer->is_aborted;

    writer->is_aborted = false;
    return !is_due || postgres_run(writer->postgres, mem_text("ROLLBACK TO chunk"), err);
}

/* ---- a chunk by COPY ---- */

static bool chunk_copy(struct chunk *chunk, size_t from, size_t until, struct err *err)
{
    struct postgres_writer *writer = chunk->writer;
    const struct buffer *all = &writer->from->rows->lines;
    struct bytes unread = {.at = all->at, .size = (int64_t)all->size};
    struct buffer text = {0};
    char *copy = statement_copy(writer);
    bool ok = postgres_runf(writer->postgres, err, "%s; %s", postgres_write_begin(writer), copy);

    assert(writer->rows != NULL || from == 0);
    for (size_t at = from; ok && at < until; at++) {
        postgres_writer_add_to_copy(writer,
                                    writer->rows == NULL ? rows_take_line(&unread)
                                                         : writer->lines[writer->rows[at].row],
                                    &text);
        if (text.size >= COPY_BYTES || at + 1 == until) {
            ok = postgres_copy_put(writer->postgres, text.at, text.size, err) &&
                 failpoint("database-in-copy", err);
            text.size = 0;
        }
    }
    ok = ok && postgres_copy_end(writer->postgres, err);
    if (!ok && postgres_fault(writer->postgres)->line > 0) {
        chunk->named = from + postgres_fault(writer->postgres)->line - 1;
    }
    buffer_deinit(&text);
    free(copy);
    return ok;
}

/* ---- a chunk by statements ---- */

static void chunk_count_sent(struct chunk *chunk, size_t index)
{
    if ((chunk->sent_count & (chunk->sent_count - 1)) == 0) { /* 0, or a power of two */
        chunk->sent = mem_grow(chunk->sent, 2 * chunk->sent_count + 1, sizeof(*chunk->sent));
    }
    chunk->sent[chunk->sent_count++] = index;
}

static bool chunk_send_command(struct chunk *chunk, const char *command, struct err *err)
{
    chunk_count_sent(chunk, SIZE_MAX);
    return postgres_send(chunk->writer->postgres, command, err);
}

static bool chunk_send_savepoint(struct chunk *chunk, struct err *err)
{
    if (chunk->writer->is_aborted) {
        chunk->writer->is_aborted = false;
        return chunk_send_command(chunk, "ROLLBACK TO chunk", err);
    }
    return chunk_send_command(chunk, "RELEASE chunk", err) &&
           chunk_send_command(chunk, "SAVEPOINT chunk", err);
}

/* `last`: the row that was added to the arrays last. */
static bool chunk_send(struct chunk *chunk, enum statement statement, const struct round_row *last,
                       struct err *err)
{
    struct postgres_writer *writer = chunk->writer;

    if (statement == STATEMENT_WRITE && writer->method == WRITE_INSERT) {
        statement = STATEMENT_INSERT;
    }
    if (writer->arrays.may_erase && (statement == STATEMENT_WRITE || statement == STATEMENT_MERGE ||
                                     statement == STATEMENT_DELETE)) {
        /* A query of a partitioned table locks each partition. A rollback frees these locks. */
        const bool unlocks = table_def_has_partition_key(writer->def);

        if ((unlocks && !chunk_send_command(chunk, "SAVEPOINT erases", err)) ||
            !chunk_send(chunk, STATEMENT_ERASES, last, err) ||
            (unlocks && !(chunk_send_command(chunk, "ROLLBACK TO erases", err) &&
                          chunk_send_command(chunk, "RELEASE erases", err)))) {
            return false;
        }
    }
    chunk_count_sent(chunk, writer->arrays.rows == 1 ? (size_t)(last - writer->rows) : SIZE_MAX);
    return postgres_writer_send(writer, statement, err);
}

static bool chunk_send_move(struct chunk *chunk, enum statement statement,
                            const struct round_row *planned, struct bytes others, struct err *err)
{
    postgres_writer_add_to_arrays(chunk->writer, chunk->writer->lines[planned->row], false);
    postgres_writer_add_to_arrays(chunk->writer, others, true);
    return chunk_send(chunk, statement, planned, err);
}

/* A truncate, a move to another key, or a row that replaces another one. */
static bool chunk_send_special(struct chunk *chunk, const struct round_row *planned,
                               enum rows_op op, struct err *err)
{
    struct postgres_writer *writer = chunk->writer;
    struct bytes line = writer->lines[planned->row];
    struct buffer text = {0};
    struct bytes others;
    bool ok;

    if (op == ROWS_TRUNCATE) {
        postgres_writer_add_to_arrays(writer, line, false);
        return chunk_send(chunk, STATEMENT_TRUNCATE, planned, err);
    }
    rows_others(line, &text);
    others = (struct bytes){.at = text.at, .size = (int64_t)text.size};
    if (op == ROWS_MOVE) {
        /* In a retry, the row with the new key may be the newer one. */
        bool replaces =
            writer->from->rows->conflict == ROWS_MOVE_REPLACES && !writer->guard.is_retry;

        ok = (!replaces || chunk_send_move(chunk, STATEMENT_FREE_KEY, planned, others, err)) &&
             chunk_send_move(chunk, STATEMENT_MOVE, planned, others, err);
    } else {
        postgres_writer_add_to_arrays(writer, others, false);
        ok = chunk_send(chunk, STATEMENT_DELETE, planned, err);
    }
    buffer_deinit(&text);
    if (ok) {
        postgres_writer_add_to_arrays(writer, line, false);
    }
    return ok &&
           chunk_send(chunk, op == ROWS_MOVE ? STATEMENT_DELETE : planned->statement, planned, err);
}

/* A row that a later one overwrites is still checked, so that it is refused as if it came by
 * itself. These rows come first after the chunk's savepoint, so the rollback undoes nothing
 * else. */
static bool chunk_send_left_out(struct chunk *chunk, const struct round_row *last, struct err *err)
{
    if (last->statement != STATEMENT_WRITE || !chunk->writer->needs_trying) {
        return chunk_send(chunk, STATEMENT_READ, last, err);
    }
    return chunk_send(chunk, STATEMENT_TRY, last, err) &&
           chunk_send_command(chunk, "ROLLBACK TO chunk", err);
}

/* After rounds_plan. True: the row is an update, so the table should have its key. If the row
 * replaces earlier rows that were left out, the first of these decides. */
static bool writer_expects_row(const struct postgres_writer *writer,
                               const struct round_row *planned)
{
    if (!writer->has_updates || planned->round == ROUND_LEFT_OUT) {
        return false;
    }
    while (planned->earlier != NULL && planned->earlier->round == ROUND_LEFT_OUT) {
        planned = planned->earlier;
    }
    return rows_is_update(writer->from->rows, writer->lines[planned->row]);
}

static bool chunk_send_rounds(struct chunk *chunk, size_t from, size_t until, struct err *err)
{
    struct postgres_writer *writer = chunk->writer;
    size_t count = until - from;
    struct round_row **plan = rounds_plan(writer->rows + from, count, writer->def->postgres.order);
    bool ok = true;

    for (size_t i = 0; ok && i < count; i++) {
        const struct round_row *planned = plan[i];
        bool is_last = i + 1 == count || plan[i + 1]->round != planned->round ||
                       plan[i + 1]->statement != planned->statement;
        enum rows_op op = rows_op(writer->from->rows, writer->lines[planned->row]);
        /* Rows of a table that refers to itself are checked at their statement's end. */
        bool is_full =
            writer->arrays.size >= STATEMENT_BYTES && writer->def->postgres.order == ORDER_FREE;

        if (op != ROWS_WRITE && op != ROWS_DELETE) {
            ok = chunk_send_special(chunk, planned, op, err);
            continue;
        }
        writer->arrays.adds_update = op == ROWS_WRITE && writer_expects_row(writer, planned);
        postgres_writer_add_to_arrays(writer, writer->lines[planned->row], false);
        if (is_last || is_full) {
            ok = planned->round == ROUND_LEFT_OUT
                     ? chunk_send_left_out(chunk, planned, err)
                     : chunk_send(chunk, planned->statement, planned, err);
        }
    }
    free(plan);
    return ok;
}

/* Puts our own words into `err`, if the statement has raised a REFUSAL. */
static bool writer_explain_refusal(const struct postgres_writer *writer, struct err *err)
{
    const char *found = strstr(err->text, REFUSAL);
    const char *cause = found == NULL ? "" : found + strlen(REFUSAL);
    size_t position = strtoul(cause + (cause[0] == REFUSAL_ERASES ? 1 : 0), NULL, 10);

    if (cause[0] == REFUSAL_TRUNCATE || cause[0] == REFUSAL_DELETE) {
        err_set(err, ERR_CONTENT, 0, "PostgreSQL: %s: " ROW_NO_AGE,
                cause[0] == REFUSAL_DELETE ? "delete" : "truncate");
    } else if (cause[0] == REFUSAL_OTHER_JOB && writer->from->other_job != NULL) {
        err_set(err, ERR_CONTENT, 0,
                "PostgreSQL: truncate: this job refuses the truncate event, because the job '%s' "
                "fills the table from another topic. Without a column kafka_topic, this job can't "
                "determine which rows are its own. Delete this source's rows yourself, and then "
                "skip the event: see oncesink-debezium(7), Several sources in one table",
                writer->from->other_job);
    } else if (cause[0] == REFUSAL_NO_EQUAL) {
        err_set(err, ERR_CONTENT, 0, "PostgreSQL: " ROW_NO_EQUAL);
    } else if (position == 0 || position > writer->width) {
        return false;
    } else if (cause[0] == REFUSAL_ERASES) {
        struct row row = {0};

        row_refuse_erasing(&row, writer->from->rows->columns[position - 1]);
        err_set(err, ERR_CONTENT, 0, "PostgreSQL: %s", row.fault);
    } else {
        err_set(err, ERR_CONTENT, 0, "PostgreSQL: %s: " ROW_NO_OLD_VALUE,
                writer->from->rows->columns[position - 1]);
    }
    return true;
}

/* Only the table knows these things, and a write's answer tells them: an update has found no row,
 * or a new row has got Debezium's placeholder. */
static void answer_warn(const struct postgres *postgres, const struct postgres_rows *table)
{
    if (postgres_text(postgres, 0, 0)[0] == '\0') {
        row_warn_of_no_row(table->def);
        return;
    }
    for (int row = 0; row < postgres_row_count(postgres); row++) {
        const char *flags = postgres_text(postgres, row, 0);

        if (flags[0] == '-') {
            const size_t at = strtoul(flags + 1, NULL, 10) - 1;
            const char *name = table->rows->columns[at];

            cell_warn_of_placeholder(table->def,
                                     table_def_column(table->def, name, strlen(name), at));
        }
    }
}

static void writer_take_answer(void *arg, size_t statement)
{
    const struct postgres_writer *writer = arg;

    (void)statement;
    answer_warn(writer->postgres, writer->from);
}

static bool chunk_run(struct chunk *chunk, size_t from, size_t until, struct err *err)
{
    struct postgres *postgres = chunk->writer->postgres;
    bool ok = true;

    chunk->sent_count = 0;
    for (size_t at = from, end; ok && at < until; at = end) {
        end = chunk->step > 0 && until - at > chunk->step ? at + chunk->step : until;
        ok = chunk_send_savepoint(chunk, err) && chunk_send_rounds(chunk, at, end, err);
    }
    if (ok && postgres_finish_rows(postgres, writer_take_answer, chunk->writer, err)) {
        return true;
    }
    chunk->may_be_value =
        !writer_explain_refusal(chunk->writer, err) && postgres_fault(postgres)->may_be_value;
    if (postgres_fault(postgres)->line > 0) {
        chunk->named = chunk->sent[postgres_fault(postgres)->line - 1];
    }
    return false;
}

/* A COPY takes two round trips of its own, and saves about two microseconds for each row. */
static bool writer_is_small(const struct postgres_writer *writer)
{
    const int64_t count = (int64_t)writer->from->rows->count;

    return writer->from->is_small &&
           (count < COPY_ROWS_MIN || count < postgres_round_trip_us(writer->postgres));
}

/* A small part of the batch isn't worth a COPY. But an INSERT
 * names types, and may fail for want of a permission that a COPY doesn't need. */
static bool writer_copies(const struct postgres_writer *writer)
{
    const struct table_def *def = writer->def;

    if (writer->method != WRITE_APPEND &&
        (writer->method != WRITE_INSERT || writer->from->rows->count < COPY_ROWS_MIN)) {
        return false;
    }
    if (!writer->only_writes || writer->has_flags || !def->postgres.takes_copy) {
        return false;
    }
    return def->postgres.order == ORDER_KEPT ||
           (def->postgres.order == ORDER_FREE &&
            (!writer_is_small(writer) || writer->from->has_failed || def->postgres.has_refused));
}

bool chunk_try(struct chunk *chunk, size_t from, size_t until, struct err *err)
{
    assert(from < until && until <= chunk->writer->count);
    assert(chunk->writer->method != WRITE_PARTITIONED);
    chunk->named = SIZE_MAX;
    chunk->may_be_value = false; /* COPY names the column itself */
    return writer_copies(chunk->writer) ? chunk_copy(chunk, from, until, err)
                                        : chunk_run(chunk, from, until, err);
}

/* ---- all rows ---- */

size_t chunk_limit_end(const struct postgres_rows *rows, size_t from, size_t until)
{
    return rows->rows_max > 0 && until - from > rows->rows_max ? from + rows->rows_max : until;
}

/* Runs the usual statements without any row, so that PostgreSQL checks them and the permissions. */
static bool writer_try_statements(struct postgres_writer *writer, struct err *err)
{
    bool deletes = writer_has_key(writer) && rows_have_op_column(writer->from->rows) &&
                   !writer->from->rows->never_deletes;

    return postgres_writer_send(
               writer, writer_needs_merge(writer) ? STATEMENT_MERGE : STATEMENT_WRITE, err) &&
           (!deletes || postgres_writer_send(writer, STATEMENT_DELETE, err)) &&
           postgres_finish(writer->postgres, err);
}

/* PostgreSQL is idle while the rows are read. A COPY of them all needs no reading. */
static bool writer_copies_unread(const struct postgres_writer *writer)
{
    const struct postgres_rows *from = writer->from;

    return from->rows->are_plain && !from->has_failed && !from->def->postgres.has_refused &&
           writer_copies(writer) &&
           chunk_limit_end(from, 0, from->rows->count) == from->rows->count &&
           (from->left_out == NULL || memchr(from->left_out, 1, from->rows->count) == NULL);
}

bool postgres_write(struct postgres *postgres, const struct postgres_rows *rows, struct err *err)
{
    struct postgres_writer writer = {.postgres = postgres, .def = rows->def, .from = rows};
    bool ok = postgres_writer_init(&writer, err);

    if (ok && writer_copies_unread(&writer)) {
        writer.count = rows->rows->count;
    } else if (ok) {
        postgres_writer_read_rows(&writer);
    }
    if (ok && rows->rows->count == 0) {
        ok = writer_try_statements(&writer, err);
    } else if (ok) {
        ok = (writer.method != WRITE_PARTITIONED ||
              postgres_partitions_choose_upserts(&writer, err)) &&
             postgres_search(&writer, err);
    }
    postgres_writer_deinit(&writer);
    return ok;
}

/* ---- many tables in one round trip ---- */

struct pipelined {
    struct postgres *postgres;
    const struct postgres_rows *tables;
    struct chunk chunk; /* counts the statements of all tables */
    /* For each table that is sent: the number of its last statement before the rows, and of its
     * last one of all. */
    struct pipelined_span {
        size_t head, end;
    } *spans;
    size_t count;
    size_t rows; /* of these tables */
    size_t at;   /* the table that the answers have come to */
};

/* False: the rows are left to postgres_write. Before they are read, writer_copies tells whether
 * they may go by COPY. Many such rows aren't read here: PostgreSQL would idle for two readings. */
static bool writer_init_pipelined(struct postgres_writer *writer)
{
    struct err ignored; /* postgres_write reports it */

    if (!postgres_writer_init(writer, &ignored) || writer->method == WRITE_PARTITIONED ||
        (writer_copies(writer) && !writer_is_small(writer))) {
        return false;
    }
    postgres_writer_read_rows(writer);
    return !writer_copies(writer);
}

/* Sends the next table's rows, unless they need postgres_write. */
static bool pipelined_send(struct pipelined *pipelined, struct err *err)
{
    const struct postgres_rows *table = &pipelined->tables[pipelined->count];
    struct postgres_writer writer = {
        .postgres = pipelined->postgres, .def = table->def, .from = table};
    struct chunk *chunk = &pipelined->chunk;
    bool ok = true;

    pipelined->rows += table->rows->count;
    if (table->def == NULL || table->def->postgres.has_refused || table->has_other_mapping ||
        chunk_limit_end(table, 0, pipelined->rows) < pipelined->rows) {
        return true;
    }
    chunk->writer = &writer;
    if (writer_init_pipelined(&writer)) {
        struct pipelined_span *span = &pipelined->spans[pipelined->count++];

        ok = chunk_send_savepoint(chunk, err);
        span->head = chunk->sent_count;
        ok = ok && chunk_send_rounds(chunk, 0, writer.count, err);
        span->end = chunk->sent_count;
    }
    chunk->writer = NULL;
    postgres_writer_deinit(&writer);
    return ok;
}

/* The index of the statement's table; `count` if the statement came after all tables. */
static size_t pipelined_find(struct pipelined *pipelined, size_t statement)
{
    while (pipelined->at < pipelined->count && pipelined->spans[pipelined->at].end < statement) {
        pipelined->at++;
    }
    return pipelined->at;
}

static void pipelined_take_answer(void *arg, size_t statement)
{
    struct pipelined *pipelined = arg;

    answer_warn(pipelined->postgres, &pipelined->tables[pipelined_find(pipelined, statement)]);
}

bool postgres_write_pipelined(struct postgres *postgres, struct postgres_rows *tables, size_t count,
                              bool is_last, size_t *written_out, struct err *err)
{
    struct pipelined pipelined = {.postgres = postgres, .tables = tables};
    bool ok = true;

    pipelined.spans = mem_array(count + 1, sizeof(*pipelined.spans));
    for (size_t i = 0; ok && i < count && pipelined.count == i; i++) {
        ok = pipelined_send(&pipelined, err);
    }
    is_last &= pipelined.count == count;
    ok = ok && (!is_last || postgres_send(postgres, "SET CONSTRAINTS ALL IMMEDIATE", err));
    *written_out = pipelined.count;
    if (ok && (pipelined.count > 0 || is_last) &&
        !postgres_finish_rows(postgres, pipelined_take_answer, &pipelined, err)) {
        size_t statement = postgres_fault(postgres)->line;
        size_t failed = *written_out = pipelined_find(&pipelined, statement);

        ok = statement > 0 && failed < pipelined.count &&
             (err->kind == ERR_CONTENT || err->kind == ERR_DECISION) &&
             postgres_run(postgres, mem_text("ROLLBACK TO chunk"), err);
        if (ok) {
            tables[failed].has_failed = statement > pipelined.spans[failed].head;
            tables[failed].named = pipelined.chunk.sent[statement - 1];
        }
    }
    free(pipelined.spans);
    free(pipelined.chunk.sent);
    return ok;
}
