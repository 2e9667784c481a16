/* New rows without defaults go by COPY. All others go by statements with arrays of values, in the
 * steps of table/rounds.h; these are sent one behind the other, without waiting for each.
 *
 * All rows are tried first. If PostgreSQL refuses that, parts of them are tried, in their order,
 * each under a savepoint:
 *
 *     a part fails ─► its beginning is tried: up to the row that the error names, or half of it
 *     ─► … ─► one row fails alone: it is refused ─► the next part begins behind it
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
    LOOKS_MAX = 100,             /* rows of a batch whose old values are looked at */
    VALUE_SHOWN = 100,           /* bytes of it in a message */
};

/* One try of some rows. */
struct part {
    struct writing *writing;
    size_t *sent; /* for each statement that was sent, its only step; else SIZE_MAX */
    size_t sent_count;
    /* After a failure. */
    size_t named;      /* the step that seems to be the cause; SIZE_MAX = unknown */
    bool may_be_value; /* postgres_may_be_value */
};

/* A staged batch can't get smaller, so with a time limit it might never be written. Only newer
 * servers have transaction_timeout. postgres_on_notice needs the warnings. */
#define WRITE_BEGIN_SQL                                                                            \
    "SET LOCAL statement_timeout = 0; SET LOCAL client_min_messages = warning; "                   \
    "SELECT to_json(now()) #>> '{}', CASE WHEN current_setting('transaction_timeout', true) "      \
    "<> '0' THEN set_config('transaction_timeout', '0', true) END; "                               \
    "SAVEPOINT rows; SAVEPOINT part"

/* Of the role's sessions that are changing oncesink_job, those that fit a condition. */
#define END_OLD_SQL                                                                                \
    "SELECT pg_terminate_backend(pid) FROM (SELECT pid FROM pg_stat_activity "                     \
    "WHERE datname = current_database() AND usename = session_user AND %s = %s AND pid IN "        \
    "(SELECT pid FROM pg_locks WHERE relation = 'oncesink_job'::regclass AND "                     \
    "mode = 'RowExclusiveLock') OFFSET 0) old"

bool postgres_write_begin(struct postgres *postgres, struct postgres_moment *begun_out,
                          struct err *err)
{
    if (!postgres_run(postgres, mem_text(WRITE_BEGIN_SQL), err)) {
        return false;
    }
    snprintf(begun_out->text, sizeof(begun_out->text), "%s", postgres_text(postgres, 0, 0));
    return true;
}

/* An earlier process's transaction is known by the job's name. That isn't used later on, or two
 * copies of a job could end each other's transactions for ever. */
bool postgres_write_end_old(struct postgres *postgres, const char *job,
                            const struct postgres_moment *begun, struct err *err)
{
    bool is_own = begun->text[0] != '\0';
    char *value = postgres_quote_text(is_own ? begun->text : job);
    bool ok = postgres_run(
        postgres, mem_print(END_OLD_SQL, is_own ? "xact_start" : "application_name", value), err);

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
        postgres, mem_text("ROLLBACK TO rows; SET CONSTRAINTS ALL IMMEDIATE; SAVEPOINT part"), err);
}

bool postgres_write_end(struct postgres *postgres, struct err *err)
{
    return postgres_run(postgres, mem_text("SET CONSTRAINTS ALL IMMEDIATE"), err);
}

/* After an error about content. `err` stays, unless this fails. */
static bool writing_roll_back(struct writing *writing, struct err *err)
{
    struct err trouble;

    if (!postgres_run(writing->postgres, mem_text("ROLLBACK TO part"), &trouble)) {
        *err = trouble;
        return false;
    }
    return true;
}

/* ---- a part by COPY ---- */

static bool part_copy(struct part *part, size_t from, size_t until, struct err *err)
{
    struct writing *writing = part->writing;
    struct buffer text = {0};
    char *copy = statement_copy(writing);
    bool ok =
        postgres_run(writing->postgres, mem_print("RELEASE part; SAVEPOINT part; %s", copy), err);

    for (size_t at = from; ok && at < until; at++) {
        writing_add_to_copy(writing, writing->lines[writing->steps[at].row], &text);
        if (text.size >= COPY_BYTES || at + 1 == until) {
            ok = postgres_copy_put(writing->postgres, text.at, text.size, err) &&
                 failpoint("database-in-copy", err);
            text.size = 0;
        }
    }
    ok = ok && postgres_copy_end(writing->postgres, err);
    if (!ok && postgres_refused_line(writing->postgres) > 0) {
        part->named = from + postgres_refused_line(writing->postgres) - 1;
    }
    buffer_deinit(&text);
    free(copy);
    return ok;
}

/* ---- a part by statements ---- */

static void part_note_sent(struct part *part, size_t step)
{
    if ((part->sent_count & (part->sent_count - 1)) == 0) { /* 0, or a power of two */
        part->sent = mem_grow(part->sent, 2 * part->sent_count + 1, sizeof(*part->sent));
    }
    part->sent[part->sent_count++] = step;
}

static bool part_send_savepoint(struct part *part, struct err *err)
{
    part_note_sent(part, SIZE_MAX);
    part_note_sent(part, SIZE_MAX);
    return postgres_send(part->writing->postgres, "RELEASE part", NULL, 0, err) &&
           postgres_send(part->writing->postgres, "SAVEPOINT part", NULL, 0, err);
}

/* `last`: the step that was added to the arrays last. */
static bool part_send(struct part *part, enum statement statement, const struct step *last,
                      struct err *err)
{
    struct writing *writing = part->writing;

    part_note_sent(part, writing->arrays.rows == 1 ? (size_t)(last - writing->steps) : SIZE_MAX);
    return writing_send(writing, statement, err);
}

/* A row that isn't just written or deleted. */
static bool part_send_special(struct part *part, const struct step *step, enum rows_op op,
                              struct err *err)
{
    struct writing *writing = part->writing;
    struct bytes line = writing->lines[step->row];
    struct buffer text = {0};
    struct bytes others;
    bool ok;

    if (op == ROWS_TRUNCATE) {
        writing_add_to_arrays(writing, line, false);
        return part_send(part, STATEMENT_TRUNCATE, step, err);
    }
    rows_others(line, &text);
    others = (struct bytes){.at = text.at, .size = (int64_t)text.size};
    if (op == ROWS_MOVE) {
        writing_add_to_arrays(writing, line, false);
        writing_add_to_arrays(writing, others, true);
        ok = part_send(part, STATEMENT_MOVE, step, err);
    } else {
        writing_add_to_arrays(writing, others, false);
        ok = part_send(part, STATEMENT_DELETE, step, err);
    }
    buffer_deinit(&text);
    if (ok) {
        writing_add_to_arrays(writing, line, false);
    }
    return ok && part_send(part, op == ROWS_MOVE ? STATEMENT_DELETE : step->statement, step, err);
}

/* A row that a later one overwrites is refused as if it came alone. These rows are the first ones
 * behind the part's savepoint. */
static bool part_send_left_out(struct part *part, const struct step *last, struct err *err)
{
    if (last->statement != STATEMENT_WRITE || !part->writing->needs_trying) {
        return part_send(part, STATEMENT_READ, last, err);
    }
    if (!part_send(part, STATEMENT_TRY, last, err)) {
        return false;
    }
    part_note_sent(part, SIZE_MAX);
    return postgres_send(part->writing->postgres, "ROLLBACK TO part", NULL, 0, err);
}

static bool part_send_steps(struct part *part, struct step **plan, size_t count, struct err *err)
{
    struct writing *writing = part->writing;
    bool ok = true;

    for (size_t i = 0; ok && i < count; i++) {
        const struct step *step = plan[i];
        bool is_last = i + 1 == count || plan[i + 1]->round != step->round ||
                       plan[i + 1]->statement != step->statement;
        enum rows_op op = rows_op(writing->from->rows, writing->lines[step->row]);
        /* Rows of a table that refers to itself are checked at their statement's end. */
        bool is_full = writing->arrays.size >= STATEMENT_BYTES && writing->def->order == ORDER_FREE;

        if (op != ROWS_WRITE && op != ROWS_DELETE) {
            ok = part_send_special(part, step, op, err);
            continue;
        }
        writing_add_to_arrays(writing, writing->lines[step->row], false);
        if (is_last || is_full) {
            ok = step->round == ROUND_LEFT_OUT ? part_send_left_out(part, step, err)
                                               : part_send(part, step->statement, step, err);
        }
    }
    return ok;
}

/* A statement has given a row with the marks of one that it couldn't write, or with none. */
static bool part_refuse_found(const struct writing *writing, struct err *err)
{
    const char *marks = postgres_text(writing->postgres, 0, 0);
    const char *needed = strchr(marks, MARK_NEEDED);

    if (needed == NULL) {
        return err_set(err, ERR_CONTENT, 0, "PostgreSQL: " ROW_NO_EQUAL);
    }
    return err_set(err, ERR_CONTENT, 0, "PostgreSQL: %s: " ROW_NO_OLD_VALUE,
                   writing->from->rows->columns[needed - marks]);
}

static bool part_run(struct part *part, size_t from, size_t until, struct err *err)
{
    struct writing *writing = part->writing;
    struct step **plan = steps_plan(writing->steps + from, until - from, writing->def->order);
    bool ok;

    part->sent_count = 0;
    ok = part_send_savepoint(part, err) && part_send_steps(part, plan, until - from, err) &&
         postgres_finish(writing->postgres, err);
    free(plan);
    part->may_be_value = !ok && postgres_may_be_value(writing->postgres);
    if (ok && postgres_row_count(writing->postgres) > 0) {
        ok = part_refuse_found(writing, err);
    }
    if (!ok && postgres_refused_line(writing->postgres) > 0) {
        part->named = part->sent[postgres_refused_line(writing->postgres) - 1];
    }
    return ok;
}

static bool part_try(struct part *part, size_t from, size_t until, struct err *err)
{
    const struct writing *writing = part->writing;

    part->named = SIZE_MAX;
    part->may_be_value = false; /* COPY names the column itself */
    if (!writing->is_keyed && writing->only_writes && !writing->has_marks &&
        writing->def->takes_copy && writing->def->order != ORDER_SINGLE) {
        return part_copy(part, from, until, err);
    }
    return part_run(part, from, until, err);
}

/* ---- a row that fails alone ---- */

static bool writing_name_column(struct writing *writing, struct bytes line, size_t culprit,
                                struct err *err)
{
    struct bytes value = {.size = -1};
    char *shown;
    char mark;

    (void)rows_take_value(&line);
    for (size_t i = 0; i <= culprit; i++) {
        value = writing_take_value(writing, &writing->slots[i], &line, &mark);
    }
    shown = mem_print("%.*s", (int)(value.size < ERR_TEXT_MAX ? value.size : ERR_TEXT_MAX),
                      value.size < 0 ? "" : value.at);
    snprintf(err->text + strlen(err->text), sizeof(err->text) - strlen(err->text),
             " (column %s: \"%.*s\")", writing->slots[culprit].column->name,
             err_fit(shown, VALUE_SHOWN), shown);
    text_clean(err->text, sizeof(err->text));
    err->kind = ERR_CONTENT;
    free(shown);
    return writing_roll_back(writing, err);
}

/* PostgreSQL doesn't tell which column can't take its value, and some types have the codes of other
 * errors for that. So each value is tried alone. If one fails, `err` names it and is ERR_CONTENT.
 * False: that couldn't be tried. */
static bool writing_find_column(struct writing *writing, struct bytes line, struct err *err)
{
    struct buffer array = {0};
    struct bytes rest = line;
    struct err why;
    bool ok = true;

    (void)rows_take_value(&rest);
    for (size_t i = 0; ok && i < writing->width; i++) {
        const struct slot *slot = &writing->slots[i];
        bool is_there = slot->column != NULL;
        char *statement = is_there ? statement_try_column(slot->column) : mem_text("");
        char mark;

        array_begin(&array);
        array_add(&array, writing_take_value(writing, slot, &rest, &mark));
        array_end(&array, 1);
        ok = postgres_send(writing->postgres, statement, &array, is_there ? 1 : 0, &why);
        free(statement);
    }
    buffer_deinit(&array);
    if (ok && postgres_finish(writing->postgres, &why)) {
        return true;
    }
    *err = why;
    return ok && (why.kind == ERR_CONTENT || why.kind == ERR_DECISION) &&
           writing_name_column(writing, line, postgres_refused_line(writing->postgres) - 1, err);
}

/* PostgreSQL's words for U+0000 name no column, and no way out. False: the error is another one. */
static bool writing_explain_zero(struct writing *writing, struct bytes line, struct err *err)
{
    bool is_in_json = strstr(err->text, "\\u0000") != NULL;
    struct bytes zero = is_in_json ? (struct bytes){.at = "\\u0000", .size = 6}
                                   : (struct bytes){.at = "", .size = 1};

    if (!is_in_json && strstr(err->text, "0x00") == NULL) {
        return false;
    }
    (void)rows_take_value(&line);
    for (size_t i = 0; i < writing->width; i++) {
        const struct column *column = writing->slots[i].column;
        char mark;
        struct bytes value = writing_take_value(writing, &writing->slots[i], &line, &mark);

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

static bool part_refuse(const struct part *part, const struct step *step, struct err *err)
{
    struct writing *writing = part->writing;
    struct bytes line = writing->lines[step->row];

    if (!writing_explain_zero(writing, line, err) && part->may_be_value &&
        !writing_find_column(writing, line, err)) {
        return false;
    }
    return err->kind == ERR_CONTENT &&
           writing->from->refused(writing->from->arg, step->row, line, err);
}

/* ---- all rows ---- */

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

static bool writing_search(struct part *part, struct err *err)
{
    struct writing *writing = part->writing;
    struct search search = {.size = writing->count};

    while (search.at < writing->count) {
        size_t until = search_next_end(&search, writing->count);

        if (part_try(part, search.at, until, err)) {
            search.size *= search.fails <= search.at ? 2 : 1;
            search.at = until;
            continue;
        }
        /* Whether another error is a row's fault shows when that row is alone. */
        if ((err->kind != ERR_CONTENT && err->kind != ERR_DECISION) ||
            !writing_roll_back(writing, err)) {
            return false;
        }
        if (until - search.at > 1) {
            search.fails = until;
            search.named = part->named;
            continue;
        }
        if (!part_refuse(part, &writing->steps[search.at], err)) {
            return false;
        }
        /* The next one is mostly as far away. */
        search = (struct search){.at = until, .size = until - search.after, .after = until};
    }
    return true;
}

/* Some field is missing in the line, and the log hasn't warned of its column. */
static bool writing_may_reset(struct writing *writing, struct bytes line)
{
    (void)rows_take_value(&line);
    for (size_t i = 0; i < writing->width; i++) {
        const struct column *column = writing->slots[i].column;
        struct bytes value = rows_take_value(&line);

        if (rows_take_mark(&value) == ROWS_MISSING && column != NULL &&
            !was_warned(column->warned, WARN_OF_DEFAULT)) {
            return true;
        }
    }
    return false;
}

/* Warns where rows that are there lose values, as their records lack these fields. A key that
 * PostgreSQL can't read is refused later. */
static bool writing_look(struct part *part, struct err *err)
{
    struct writing *writing = part->writing;
    struct postgres *postgres = writing->postgres;

    for (size_t i = 0; writing->has_marks && i < writing->count && i < LOOKS_MAX; i++) {
        if (writing_may_reset(writing, writing->lines[writing->steps[i].row])) {
            writing_add_to_arrays(writing, writing->lines[writing->steps[i].row], false);
        }
    }
    if (writing->arrays.rows == 0) {
        return true;
    }
    if (!part_send_savepoint(part, err) || !writing_send(writing, STATEMENT_LOOK, err)) {
        return false;
    }
    if (!postgres_finish(postgres, err)) {
        return (err->kind == ERR_CONTENT || err->kind == ERR_DECISION) &&
               writing_roll_back(writing, err);
    }
    for (int row = 0; row < postgres_row_count(postgres); row++) {
        for (size_t i = 0; i < writing->width; i++) {
            if (postgres_text(postgres, row, 0)[i] == MARK_MISSING &&
                postgres_text(postgres, row, 1)[i] == '1') {
                row_warn_of_reset(writing->def, writing->slots[i].column);
            }
        }
    }
    return true;
}

/* The statements that most rows need, without any. */
static bool writing_try_statements(struct writing *writing, struct err *err)
{
    bool deletes = writing->is_keyed && rows_follow_topic(writing->from->rows);

    return writing_send(writing, writing->needs_merge ? STATEMENT_MERGE : STATEMENT_WRITE, err) &&
           (!deletes || writing_send(writing, STATEMENT_DELETE, err)) &&
           postgres_finish(writing->postgres, err);
}

bool postgres_write(struct postgres *postgres, struct table_def *def,
                    const struct postgres_rows *rows, struct err *err)
{
    struct writing writing = {.postgres = postgres, .def = def, .from = rows};
    struct part part = {.writing = &writing};
    bool ok = writing_init(&writing, err);

    if (ok && rows->rows->count == 0) {
        ok = writing_try_statements(&writing, err);
    } else if (ok) {
        ok = writing_look(&part, err) && writing_search(&part, err);
    }
    writing_deinit(&writing);
    free(part.sent);
    return ok;
}
