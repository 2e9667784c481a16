/* New rows without defaults go by COPY. All others go by statements with arrays of values, in the
 * rounds of table/rounds.h. These statements are pipelined: none waits for the one before it.
 *
 * All rows are tried first. If PostgreSQL refuses that, chunks of them are tried, in their order,
 * each under a savepoint:
 *
 *     a chunk fails ─► its beginning is tried: up to the row that the error names, or half of it
 *     ─► … ─► a chunk of one row fails: the row is refused ─► the next chunk begins after it
 *
 * So a row is refused only by its own error, with the rows before it in the table. */
#include "postgres/postgres_writer.h"

#include "base/failpoint.h"
#include "base/log.h"
#include "base/text.h"
#include "table/row.h"

enum {
    COPY_BYTES = 64 << 10,       /* are sent at once */
    STATEMENT_BYTES = 256 << 10, /* PostgreSQL writes these while the next ones are made */
    RESET_CHECKS_MAX = 100,      /* only so many rows are checked for values that they reset */
    VALUE_SHOWN = 100,           /* bytes of it in a message */
};

/* One attempt to write a range of the writer's rows. */
struct chunk {
    struct postgres_writer *writer;
    size_t *sent; /* for each statement sent: its row's index, if it had just one; else SIZE_MAX */
    size_t sent_count;
    /* After a failure. */
    size_t named;      /* index of the row that seems to be the cause; SIZE_MAX = unknown */
    bool may_be_value; /* postgres_may_be_value */
};

/* A staged batch can't get smaller, so with a time limit it might never be written. Only newer
 * servers have transaction_timeout. postgres_on_notice needs the warnings. */
#define WRITE_BEGIN_SQL                                                                            \
    "SET LOCAL statement_timeout = 0; SET LOCAL client_min_messages = warning; "                   \
    "SELECT to_json(now()) #>> '{}', CASE WHEN current_setting('transaction_timeout', true) "      \
    "<> '0' THEN set_config('transaction_timeout', '0', true) END; "                               \
    "SAVEPOINT rows; SAVEPOINT chunk"

/* Terminates the role's sessions that are changing oncesink_job, and that match a condition. */
#define TERMINATE_OLD_SQL                                                                          \
    "SELECT pg_terminate_backend(pid) FROM (SELECT pid FROM pg_stat_activity "                     \
    "WHERE datname = current_database() AND usename = session_user AND %s = %s AND pid IN "        \
    "(SELECT pid FROM pg_locks WHERE relation = 'oncesink_job'::regclass AND "                     \
    "mode = 'RowExclusiveLock') OFFSET 0) old"

bool postgres_write_begin(struct postgres *postgres, struct postgres_xact_start *begun_out,
                          struct err *err)
{
    if (!postgres_run(postgres, mem_text(WRITE_BEGIN_SQL), err)) {
        return false;
    }
    snprintf(begun_out->text, sizeof(begun_out->text), "%s", postgres_text(postgres, 0, 0));
    return true;
}

/* A transaction of an earlier process is found by the job's name (application_name). Once this
 * process has begun a transaction, only that one's start time is used. Otherwise two copies of a
 * job could terminate each other's sessions for ever. */
bool postgres_write_terminate_old(struct postgres *postgres, const char *job,
                                  const struct postgres_xact_start *begun, struct err *err)
{
    bool is_own = begun->text[0] != '\0';
    char *value = postgres_quote_text(is_own ? begun->text : job);
    bool ok = postgres_run(
        postgres, mem_print(TERMINATE_OLD_SQL, is_own ? "xact_start" : "application_name", value),
        err);

    free(value);
    if (ok && postgres_row_count(postgres) > 0) {
        log_notice("the job has ended the transaction that its last connection left open in the "
                   "database");
    }
    /* Without the permission for this, the job waits for the lock, and says so. */
    return ok || err->kind == ERR_DECISION;
}

bool postgres_write_anew(struct postgres *postgres, struct err *err)
{
    return postgres_run(
        postgres, mem_text("ROLLBACK TO rows; SET CONSTRAINTS ALL IMMEDIATE; SAVEPOINT chunk"),
        err);
}

bool postgres_write_end(struct postgres *postgres, struct err *err)
{
    return postgres_run(postgres, mem_text("SET CONSTRAINTS ALL IMMEDIATE"), err);
}

/* After an error about content. `err` stays, unless this fails. */
static bool writer_roll_back(struct postgres_writer *writer, struct err *err)
{
    struct err trouble;

    if (!postgres_run(writer->postgres, mem_text("ROLLBACK TO chunk"), &trouble)) {
        *err = trouble;
        return false;
    }
    return true;
}

/* ---- a chunk by COPY ---- */

static bool chunk_copy(struct chunk *chunk, size_t from, size_t until, struct err *err)
{
    struct postgres_writer *writer = chunk->writer;
    struct buffer text = {0};
    char *copy = statement_copy(writer);
    bool ok =
        postgres_run(writer->postgres, mem_print("RELEASE chunk; SAVEPOINT chunk; %s", copy), err);

    for (size_t at = from; ok && at < until; at++) {
        postgres_writer_add_to_copy(writer, writer->lines[writer->rows[at].row], &text);
        if (text.size >= COPY_BYTES || at + 1 == until) {
            ok = postgres_copy_put(writer->postgres, text.at, text.size, err) &&
                 failpoint("database-in-copy", err);
            text.size = 0;
        }
    }
    ok = ok && postgres_copy_end(writer->postgres, err);
    if (!ok && postgres_refused_line(writer->postgres) > 0) {
        chunk->named = from + postgres_refused_line(writer->postgres) - 1;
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

static bool chunk_send_savepoint(struct chunk *chunk, struct err *err)
{
    chunk_count_sent(chunk, SIZE_MAX);
    chunk_count_sent(chunk, SIZE_MAX);
    return postgres_send(chunk->writer->postgres, "RELEASE chunk", NULL, 0, err) &&
           postgres_send(chunk->writer->postgres, "SAVEPOINT chunk", NULL, 0, err);
}

/* `last`: the row that was added to the arrays last. */
static bool chunk_send(struct chunk *chunk, enum statement statement, const struct round_row *last,
                       struct err *err)
{
    struct postgres_writer *writer = chunk->writer;

    chunk_count_sent(chunk, writer->arrays.rows == 1 ? (size_t)(last - writer->rows) : SIZE_MAX);
    return postgres_writer_send(writer, statement, err);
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
        postgres_writer_add_to_arrays(writer, line, false);
        postgres_writer_add_to_arrays(writer, others, true);
        ok = chunk_send(chunk, STATEMENT_MOVE, planned, err);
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
    if (!chunk_send(chunk, STATEMENT_TRY, last, err)) {
        return false;
    }
    chunk_count_sent(chunk, SIZE_MAX);
    return postgres_send(chunk->writer->postgres, "ROLLBACK TO chunk", NULL, 0, err);
}

static bool chunk_send_rounds(struct chunk *chunk, struct round_row **plan, size_t count,
                              struct err *err)
{
    struct postgres_writer *writer = chunk->writer;
    bool ok = true;

    for (size_t i = 0; ok && i < count; i++) {
        const struct round_row *planned = plan[i];
        bool is_last = i + 1 == count || plan[i + 1]->round != planned->round ||
                       plan[i + 1]->statement != planned->statement;
        enum rows_op op = rows_op(writer->from->rows, writer->lines[planned->row]);
        /* Rows of a table that refers to itself are checked at their statement's end. */
        bool is_full = writer->arrays.size >= STATEMENT_BYTES && writer->def->order == ORDER_FREE;

        if (op != ROWS_WRITE && op != ROWS_DELETE) {
            ok = chunk_send_special(chunk, planned, op, err);
            continue;
        }
        postgres_writer_add_to_arrays(writer, writer->lines[planned->row], false);
        if (is_last || is_full) {
            ok = planned->round == ROUND_LEFT_OUT
                     ? chunk_send_left_out(chunk, planned, err)
                     : chunk_send(chunk, planned->statement, planned, err);
        }
    }
    return ok;
}

/* A statement has returned a row, so it has failed. A merge returns the flags of the row that it
 * couldn't write. A delete that has found no equal row returns an empty text, and one that can't
 * be retried the letter of its op. */
static bool chunk_refuse_found(const struct postgres_writer *writer, struct err *err)
{
    const char *flags = postgres_text(writer->postgres, 0, 0);
    const char *needed = strchr(flags, FLAG_NEEDED);

    if (flags[0] == ROWS_TRUNCATE || flags[0] == ROWS_DELETE) {
        return err_set(err, ERR_CONTENT, 0, "PostgreSQL: %s: " ROW_NO_AGE,
                       flags[0] == ROWS_DELETE ? "delete" : "truncate");
    }
    if (needed == NULL) {
        return err_set(err, ERR_CONTENT, 0, "PostgreSQL: " ROW_NO_EQUAL);
    }
    return err_set(err, ERR_CONTENT, 0, "PostgreSQL: %s: " ROW_NO_OLD_VALUE,
                   writer->from->rows->columns[needed - flags]);
}

static bool chunk_run(struct chunk *chunk, size_t from, size_t until, struct err *err)
{
    struct postgres_writer *writer = chunk->writer;
    struct round_row **plan = rounds_plan(writer->rows + from, until - from, writer->def->order);
    bool ok;

    chunk->sent_count = 0;
    ok = chunk_send_savepoint(chunk, err) && chunk_send_rounds(chunk, plan, until - from, err) &&
         postgres_finish(writer->postgres, err);
    free(plan);
    chunk->may_be_value = !ok && postgres_may_be_value(writer->postgres);
    if (ok && postgres_row_count(writer->postgres) > 0) {
        ok = chunk_refuse_found(writer, err);
    }
    if (!ok && postgres_refused_line(writer->postgres) > 0) {
        chunk->named = chunk->sent[postgres_refused_line(writer->postgres) - 1];
    }
    return ok;
}

static bool chunk_try(struct chunk *chunk, size_t from, size_t until, struct err *err)
{
    const struct postgres_writer *writer = chunk->writer;

    chunk->named = SIZE_MAX;
    chunk->may_be_value = false; /* COPY names the column itself */
    if (!writer->is_keyed && writer->only_writes && !writer->has_flags && writer->def->takes_copy &&
        writer->def->order != ORDER_SINGLE) {
        return chunk_copy(chunk, from, until, err);
    }
    return chunk_run(chunk, from, until, err);
}

/* ---- a single row that fails ---- */

static bool writer_name_column(struct postgres_writer *writer, struct bytes line, size_t culprit,
                               struct err *err)
{
    struct bytes value = {.size = -1};
    char *shown;
    char flag;

    (void)rows_take_value(&line);
    for (size_t i = 0; i <= culprit; i++) {
        value = postgres_writer_take_value(writer, &writer->slots[i], &line, &flag);
    }
    shown = mem_print("%.*s", (int)(value.size < ERR_TEXT_MAX ? value.size : ERR_TEXT_MAX),
                      value.size < 0 ? "" : value.at);
    snprintf(err->text + strlen(err->text), sizeof(err->text) - strlen(err->text),
             " (column %s: \"%.*s\")", writer->slots[culprit].column->name,
             err_fit(shown, VALUE_SHOWN), shown);
    text_clean(err->text, sizeof(err->text));
    err->kind = ERR_CONTENT;
    free(shown);
    return writer_roll_back(writer, err);
}

/* PostgreSQL doesn't say which column's value is invalid, and some types report that with the
 * SQLSTATE of another error. So each value is tried by itself. If one fails, `err` names it and is
 * ERR_CONTENT. False: the values couldn't be tried. */
static bool writer_find_column(struct postgres_writer *writer, struct bytes line, struct err *err)
{
    struct buffer array = {0};
    struct bytes rest = line;
    struct err why;
    bool ok = true;

    (void)rows_take_value(&rest);
    for (size_t i = 0; ok && i < writer->width; i++) {
        const struct slot *slot = &writer->slots[i];
        bool is_there = slot->column != NULL;
        char *statement = is_there ? statement_try_column(slot->column) : mem_text("");
        char flag;

        array_begin(&array);
        array_add(&array, postgres_writer_take_value(writer, slot, &rest, &flag));
        array_end(&array, 1);
        ok = postgres_send(writer->postgres, statement, &array, is_there ? 1 : 0, &why);
        free(statement);
    }
    buffer_deinit(&array);
    if (ok && postgres_finish(writer->postgres, &why)) {
        return true;
    }
    *err = why;
    return ok && (why.kind == ERR_CONTENT || why.kind == ERR_DECISION) &&
           writer_name_column(writer, line, postgres_refused_line(writer->postgres) - 1, err);
}

/* PostgreSQL's message about U+0000 names neither the column nor a remedy: adds both to `err`.
 * False: the error is another one. */
static bool writer_explain_zero(struct postgres_writer *writer, struct bytes line, struct err *err)
{
    bool is_in_json = strstr(err->text, "\\u0000") != NULL;
    struct bytes zero = is_in_json ? (struct bytes){.at = "\\u0000", .size = 6}
                                   : (struct bytes){.at = "", .size = 1};

    if (!is_in_json && strstr(err->text, "0x00") == NULL) {
        return false;
    }
    (void)rows_take_value(&line);
    for (size_t i = 0; i < writer->width; i++) {
        const struct column *column = writer->slots[i].column;
        char flag;
        struct bytes value = postgres_writer_take_value(writer, &writer->slots[i], &line, &flag);

        if (column != NULL && value.size > 0 && (!is_in_json || column->kind == COLUMN_JSON) &&
            memmem(value.at, (size_t)value.size, zero.at, (size_t)zero.size) != NULL) {
            snprintf(err->text + strlen(err->text), sizeof(err->text) - strlen(err->text),
                     " (column %s has U+0000: oncesink-sql(7), batch, tells how to take it out)",
                     column->name);
            return true;
        }
    }
    return false;
}

static bool chunk_refuse(const struct chunk *chunk, const struct round_row *planned,
                         struct err *err)
{
    struct postgres_writer *writer = chunk->writer;
    struct bytes line = writer->lines[planned->row];

    if (!writer_explain_zero(writer, line, err) && chunk->may_be_value &&
        !writer_find_column(writer, line, err)) {
        return false;
    }
    return err->kind == ERR_CONTENT &&
           writer->from->refused(writer->from->arg, planned->row, line, err);
}

/* ---- all rows ---- */

struct search {
    size_t at;    /* the rows before it are written, or refused */
    size_t fails; /* if above `at`: some row from `at` to before this one is refused */
    size_t named; /* the row that the error has named; it may be the wrong one */
    size_t size;  /* of the next chunk, when no failure is known */
    size_t after; /* the index after the last refused row */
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

static bool writer_search(struct chunk *chunk, struct err *err)
{
    struct postgres_writer *writer = chunk->writer;
    struct search search = {.size = writer->count};

    while (search.at < writer->count) {
        size_t until = search_next_end(&search, writer->count);

        if (chunk_try(chunk, search.at, until, err)) {
            search.size *= search.fails <= search.at ? 2 : 1;
            search.at = until;
            continue;
        }
        /* ERR_DECISION may be a row's fault, too. That shows once the row is tried by itself. */
        if ((err->kind != ERR_CONTENT && err->kind != ERR_DECISION) ||
            !writer_roll_back(writer, err)) {
            return false;
        }
        if (until - search.at > 1) {
            search.fails = until;
            search.named = chunk->named;
            continue;
        }
        if (!chunk_refuse(chunk, &writer->rows[search.at], err)) {
            return false;
        }
        /* Size the next chunk by the gap between the last two refused rows. */
        search = (struct search){.at = until, .size = until - search.after, .after = until};
    }
    return true;
}

/* Some field is missing in the line, and the log hasn't warned of its column. */
static bool writer_may_reset(struct postgres_writer *writer, struct bytes line)
{
    (void)rows_take_value(&line);
    for (size_t i = 0; i < writer->width; i++) {
        const struct column *column = writer->slots[i].column;
        struct bytes value = rows_take_value(&line);

        if (rows_take_flag(&value) == ROWS_MISSING && column != NULL &&
            !was_warned(column->warned, WARN_OF_DEFAULT)) {
            return true;
        }
    }
    return false;
}

/* True: the row has a doubtful null. Warns if the batch itself brings the value that it erases. */
static bool writer_check_doubts(struct postgres_writer *writer, const struct round_row *planned)
{
    struct bytes line = writer->lines[planned->row];
    struct bytes earlier = planned->earlier != NULL ? writer->lines[planned->earlier->row] : line;
    bool has_doubts = false;

    (void)rows_take_value(&line);
    (void)rows_take_value(&earlier);
    for (size_t i = 0; i < writer->width; i++) {
        struct bytes value = rows_take_value(&line);
        bool was_large = rows_take_value(&earlier).size >= ROW_LARGE_BYTES;

        if (rows_take_flag(&value) != ROWS_DOUBTFUL || writer->slots[i].column == NULL) {
            continue;
        }
        has_doubts = true;
        if (was_large) {
            row_warn_of_null(writer->def, writer->slots[i].column);
        }
    }
    return has_doubts;
}

/* Warns if existing rows will lose values to missing fields, or to doubtful nulls. An error is
 * ignored here: a row whose key PostgreSQL can't read is refused later. */
static bool writer_warn_of_resets(struct chunk *chunk, struct err *err)
{
    struct postgres_writer *writer = chunk->writer;
    struct postgres *postgres = writer->postgres;

    if (writer->has_doubts) { /* for each row's `earlier` */
        free(rounds_plan(writer->rows, writer->count, ORDER_FREE));
    }
    writer->asks_old = true;
    for (size_t i = 0; i < writer->count; i++) {
        struct bytes line = writer->lines[writer->rows[i].row];

        if ((writer->has_doubts && writer_check_doubts(writer, &writer->rows[i])) ||
            (writer->has_flags && i < RESET_CHECKS_MAX && writer_may_reset(writer, line))) {
            postgres_writer_add_to_arrays(writer, line, false);
        }
    }
    writer->asks_old = false;
    if (writer->arrays.rows == 0) {
        return true;
    }
    if (!chunk_send_savepoint(chunk, err) ||
        !postgres_writer_send(writer, STATEMENT_OLD_VALUES, err)) {
        return false;
    }
    if (!postgres_finish(postgres, err)) {
        return (err->kind == ERR_CONTENT || err->kind == ERR_DECISION) &&
               writer_roll_back(writer, err);
    }
    for (int row = 0; row < postgres_row_count(postgres); row++) {
        for (size_t i = 0; i < writer->width; i++) {
            char flag = postgres_text(postgres, row, 0)[i];
            char old = postgres_text(postgres, row, 1)[i];

            if (flag == FLAG_MISSING && old != '0') {
                row_warn_of_reset(writer->def, writer->slots[i].column);
            } else if (flag == FLAG_DOUBTFUL && old == '2') {
                row_warn_of_null(writer->def, writer->slots[i].column);
            }
        }
    }
    return true;
}

/* Runs the usual statements without any row, so that PostgreSQL checks them and the permissions. */
static bool writer_try_statements(struct postgres_writer *writer, struct err *err)
{
    bool deletes = writer->is_keyed && rows_follow_topic(writer->from->rows);

    return postgres_writer_send(writer, writer->needs_merge ? STATEMENT_MERGE : STATEMENT_WRITE,
                                err) &&
           (!deletes || postgres_writer_send(writer, STATEMENT_DELETE, err)) &&
           postgres_finish(writer->postgres, err);
}

bool postgres_write(struct postgres *postgres, struct table_def *def,
                    const struct postgres_rows *rows, struct err *err)
{
    struct postgres_writer writer = {.postgres = postgres, .def = def, .from = rows};
    struct chunk chunk = {.writer = &writer};
    bool ok = postgres_writer_init(&writer, err);

    if (ok && rows->rows->count == 0) {
        ok = writer_try_statements(&writer, err);
    } else if (ok) {
        ok = writer_warn_of_resets(&chunk, err) && writer_search(&chunk, err);
    }
    postgres_writer_deinit(&writer);
    free(chunk.sent);
    return ok;
}
