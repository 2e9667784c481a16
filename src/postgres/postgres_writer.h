/* Shared by the files that write rows:
 *
 *     postgres_write.c       how rows are sent
 *     postgres_search.c      which rows are refused
 *     postgres_suspects.c    which rows break a constraint
 *     postgres_bad_value.c   which of a row's values is the cause
 *     postgres_partitions.c  which rows need only their own partition
 *     postgres_lines.c       what the rows are
 *     postgres_values.c      their values for PostgreSQL
 *     postgres_statement.c   the SQL
 *
 * Main thread. */
#ifndef POSTGRES_WRITER_H
#define POSTGRES_WRITER_H

#include "postgres/postgres_write.h"
#include "table/row/rounds.h"
#include "table/row/version_guard.h"

#include <assert.h>

/* How a table's rows are written. postgres_writer_init chooses the method.
 *
 *   method       when                                      statement             may become
 *   -----------  ----------------------------------------  --------------------  ---------------
 *   APPEND       the rows have no key                      COPY or INSERT
 *   INSERT       their keys should be new                  COPY or INSERT        UPSERT, after an
 *                                                                                error
 *   UPSERT       ON CONFLICT works with their key          INSERT … ON CONFLICT
 *   PARTITIONED  it works only with the partition columns  postgres_partitions.c UPSERT or MERGE
 *                added to their key                        chooses for each row
 *   MERGE        it doesn't work, for some row or for all  UPDATE, else INSERT
 *
 * COPY is for many rows without flags or deletes: writer_copies tells. A row with a key that keeps
 * an old value is merged under any method, unless the column `is_left_alone`. */
enum write_method { WRITE_APPEND, WRITE_INSERT, WRITE_UPSERT, WRITE_PARTITIONED, WRITE_MERGE };

enum statement {
    STATEMENT_READ,   /* only casts the values to their columns' types */
    STATEMENT_TRY,    /* inserts the rows to check them; the caller rolls that back */
    STATEMENT_DELETE, /* by the key; without one, of a row that equals the values */
    STATEMENT_WRITE,  /* INSERT, with a key … ON CONFLICT */
    STATEMENT_INSERT, /* the same without ON CONFLICT */
    STATEMENT_MERGE,  /* UPDATE, and INSERT where there is no row */
    STATEMENT_MOVE,
    STATEMENT_FREE_KEY, /* before it, for ROWS_MOVE_REPLACES: deletes the row with the new key */
    STATEMENT_TRUNCATE,
    STATEMENT_ERASES, /* fails if a FLAG_MAYBE_TOAST would erase a value of TOAST size */
    /* The numbers of some of the rows, from 1 on: see postgres_partitions.c. */
    STATEMENT_NOT_IN_PLACE,
    STATEMENT_ELSEWHERE,
    STATEMENTS,
};

/* A row is sent with a text of flags, one letter for each value. They are those of enum
 * rows_flag. */
enum {
    FLAG_VALUE = 'v',
    FLAG_DEFAULT = 'd',
    FLAG_KEPT = 'k',
    FLAG_UNAVAILABLE = 'u',
    FLAG_OBSOLETE = 'o',
    FLAG_PLACEHOLDER = 'p', /* from SQL: as FLAG_KEPT, but a new row gets the value */
    FLAG_MAYBE_TOAST = 'q', /* a null */
    FLAG_UPDATE = 'x',      /* after the flags of all values: the row should be in the table */
};

/* A statement that can't do what a row asks for fails with REFUSAL in its error. One of these
 * letters follows, or the position of a FLAG_UNAVAILABLE in a new row, from 1 on. */
enum {
    REFUSAL_NO_EQUAL = 'e',
    REFUSAL_TRUNCATE = 't',
    REFUSAL_DELETE = 'd',
    REFUSAL_OTHER_JOB = 'j',
    REFUSAL_ERASES = 'q', /* the value's position follows */
};

/* One column of the staged rows, and the table's column that it goes to. */
struct column_map {
    struct column *column;     /* NULL = the table doesn't have it any more */
    int64_t size_max;          /* a longer text may be refused */
    enum column_source source; /* the column's, unless its rows_role says otherwise */
    bool is_key;
    bool widens_key;     /* a partition column that the table's key has, and the rows' key lacks */
    bool is_unique;      /* it is in a unique index, and round_row.unique is wanted */
    bool skips_coercion; /* coerce_value has nothing to do */
    bool has_defaults;   /* in some row it is a default, */
    bool is_kept;        /* … or stays as it is */
    bool is_left_alone;  /* it stays in all rows, so an upsert just doesn't update it */
    bool may_be_toast;   /* in some row it has FLAG_MAYBE_TOAST */
};

/* Values on their way to PostgreSQL: an array of texts for the flags, and one for each column. */
struct arrays {
    struct buffer *items;
    size_t rows;
    size_t size;       /* bytes of all */
    bool has_only_key; /* only the columns of the table's key get values */
    bool adds_update;  /* the next row gets FLAG_UPDATE */
    bool may_erase;    /* one of the rows has FLAG_MAYBE_TOAST */
};

/* Of postgres_suspects.c. Zero = there are none. */
struct suspects {
    struct cause *causes;
    uint32_t cause_count;
    uint32_t *of_rows; /* for each of `lines`: the number of its cause, from 1 on; 0 = none */
    size_t next;       /* of `lines`: postgres_suspects_refuse has dealt with those before it */
};

struct postgres_writer {
    struct postgres *postgres;
    struct table_def *def;
    const struct postgres_rows *from;

    struct column_map *maps;
    size_t width;
    enum write_method method;
    bool nulls_are_defaults; /* in some columns: the end of rows.h's opening tells */
    bool knows_unique;       /* rows get their round_row.unique */
    struct version_guard guard;
    bool is_guarded; /* that has a condition for writes */

    struct bytes *lines;    /* of all rows, also those that are left out */
    struct round_row *rows; /* to write, in chunks; NULL = they aren't read yet */
    size_t count;
    struct arena keys; /* holds the rows' keys */

    /* What postgres_writer_read_rows has found in them. */
    bool only_writes;
    bool has_flags;
    bool has_updates;  /* rows_is_update of some row, and WARN_UPDATE_WITHOUT_ROW is due */
    bool needs_trying; /* STATEMENT_READ may not show that a row is refused */

    struct suspects suspects;
    bool is_aborted; /* the next statement must be ROLLBACK TO chunk */

    char *statements[STATEMENTS]; /* each is made at its first use */
    struct arrays arrays;
    struct buffer unescaped, converted, flags;
};

static inline bool writer_has_key(const struct postgres_writer *writer)
{
    return writer->method != WRITE_APPEND;
}

static inline bool writer_needs_merge(const struct postgres_writer *writer)
{
    return writer->method == WRITE_PARTITIONED || writer->method == WRITE_MERGE;
}

/* ---- postgres_write.c ---- */

/* One attempt to write a range of the writer's rows. */
struct chunk {
    struct postgres_writer *writer;
    size_t *sent; /* for each statement sent: its row's index, if it had just one; else SIZE_MAX */
    size_t sent_count;
    size_t step; /* a savepoint comes after so many rows; 0 = only before the first one */
    /* After a failure. */
    size_t named;      /* index of the row that seems to be the cause; SIZE_MAX = unknown */
    bool may_be_value; /* postgres_fault.may_be_value */
};

/* Writes the rows from `from` to before `until`. After a failure, call postgres_write_abort. */
MUST_CHECK bool chunk_try(struct chunk *chunk, size_t from, size_t until, struct err *err);

/* Where a round trip ends that should have the rows up to `until`. */
size_t chunk_limit_end(const struct postgres_rows *rows, size_t from, size_t until);

/* After an error. True: it may be a row's fault, and the next round trip begins with a rollback to
 * the last savepoint. An ERR_DECISION shows whose fault it is once the row is tried by itself. */
MUST_CHECK bool postgres_write_abort(struct postgres_writer *writer, const struct err *err);

/* The statements that begin a round trip: that rollback if one is due, or else a new savepoint. */
const char *postgres_write_begin(struct postgres_writer *writer);

/* Makes that rollback now, if one is due. */
MUST_CHECK bool postgres_write_roll_back(struct postgres_writer *writer, struct err *err);

/* ---- postgres_search.c ---- */

/* Writes all rows, and calls postgres_rows.refused for those that PostgreSQL refuses. */
MUST_CHECK bool postgres_search(struct postgres_writer *writer, struct err *err);

/* ---- postgres_suspects.c ---- */

/* Takes rows that a constraint refuses out of the writer's rows, from `from` on. It may find only
 * some of them, or none. Call it once at most. */
MUST_CHECK bool postgres_suspects_find(struct postgres_writer *writer, size_t from,
                                       struct err *err);
void postgres_suspects_deinit(struct suspects *suspects);

/* Calls postgres_rows.refused for the rows that were taken out, up to before this index of `lines`.
 * That keeps all refused rows in their order. `err` stays, unless this fails. */
MUST_CHECK bool postgres_suspects_refuse(struct postgres_writer *writer, size_t until,
                                         struct err *err);

/* ---- postgres_bad_value.c ---- */

/* `err` has refused the line, and gets its column if that is found. `may_be_value`: as
 * postgres_fault.may_be_value has told. False: the search has failed, and `err` says why. */
MUST_CHECK bool postgres_bad_value_find(struct postgres_writer *writer, struct bytes line,
                                        bool may_be_value, struct err *err);

/* ---- postgres_lines.c ---- */

/* Finds the columns. The caller has set the first three members. ERR_SETTINGS as postgres_write. */
MUST_CHECK bool postgres_writer_init(struct postgres_writer *writer, struct err *err);
void postgres_writer_deinit(struct postgres_writer *writer);

/* After that: fills `rows`, and all that depends on their values. */
void postgres_writer_read_rows(struct postgres_writer *writer);

/* True: the staged value is a null that the column refuses, or may be too long for it. */
bool column_map_may_refuse(const struct column_map *map, struct bytes value, char flag);

/* ---- postgres_values.c ---- */

/* Removes the flag from a value of the column, and returns the flag's letter for PostgreSQL. */
char postgres_writer_take_flag(const struct postgres_writer *writer, const struct column_map *map,
                               struct bytes *value, bool *is_text_out);

/* Removes the column's value from the rest of a line, and returns it as PostgreSQL gets it. It is
 * valid until the next call. */
struct bytes postgres_writer_take_value(struct postgres_writer *writer,
                                        const struct column_map *map, struct bytes *rest,
                                        char *flag_out);

/* How many arrays a set has: one for the flags, and one for each column_map that has a column. */
size_t postgres_writer_array_count(const struct postgres_writer *writer);

/* Adds the line's values to the arrays, or to the second set of them, which STATEMENT_MOVE
 * needs. */
void postgres_writer_add_to_arrays(struct postgres_writer *writer, struct bytes line,
                                   bool is_second);

/* Adds the line to the text of a COPY. */
void postgres_writer_add_to_copy(struct postgres_writer *writer, struct bytes line,
                                 struct buffer *text);

/* Sends the statement with the arrays (postgres_send). They are empty afterwards, except after
 * STATEMENT_ERASES. */
MUST_CHECK bool postgres_writer_send(struct postgres_writer *writer, enum statement statement,
                                     struct err *err);

/* ---- postgres_partitions.c ---- */

/* For WRITE_PARTITIONED, once the rows are read: turns merges into upserts where the result is the
 * same. Then it sets the method. That takes one round trip or two. */
MUST_CHECK bool postgres_partitions_choose_upserts(struct postgres_writer *writer, struct err *err);

/* ---- postgres_statement.c ---- */

/* The caller frees each text. Only those from STATEMENT_NOT_IN_PLACE on return rows. But a write or
 * a merge returns one NULL if it has added a row with FLAG_UPDATE. For a new row with
 * FLAG_PLACEHOLDER, a merge returns that flag's position, negated. */
char *statement_text(const struct postgres_writer *writer, enum statement statement);
char *statement_copy(const struct postgres_writer *writer);

/* Adds a cast of a text to the column's type. `at`: the number in the text's name, as in c1. */
void statement_add_cast(struct buffer *text, const struct column *column, size_t at);

/* A statement that fails if the first text of $1 is invalid for the column. */
char *statement_try_column(const struct column *column);

/* ---- an array of texts, in PostgreSQL's binary form ---- */

void array_begin(struct buffer *array);
void array_add(struct buffer *array, struct bytes text); /* may be null */
void array_end(struct buffer *array, size_t count);

#endif
