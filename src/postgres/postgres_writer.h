/* What the files share that write rows:
 *
 *     postgres_write.c       which rows are refused
 *     postgres_lines.c       what the rows are, and their values for PostgreSQL
 *     postgres_statement.c   the SQL
 *
 * Main thread. */
#ifndef POSTGRES_WRITER_H
#define POSTGRES_WRITER_H

#include "postgres/postgres_write.h"
#include "table/version_guard.h"
#include "table/rounds.h"

enum statement {
    STATEMENT_READ,   /* PostgreSQL only reads the values as their types */
    STATEMENT_TRY,    /* it checks the rows as new ones; the caller takes that back */
    STATEMENT_DELETE, /* by the key; without one, of a row that equals the values */
    STATEMENT_WRITE,  /* INSERT, with a key … ON CONFLICT */
    STATEMENT_MERGE,  /* UPDATE, and INSERT where there is no row */
    STATEMENT_MOVE,
    STATEMENT_TRUNCATE,
    STATEMENT_LOOK, /* which of the old rows' columns have values */
    STATEMENTS,
};

/* The letters of a row's marks, which go along with its values. */
enum {
    FLAG_VALUE = 'v',
    FLAG_DEFAULT = 'd',
    FLAG_MISSING = 'm',
    FLAG_KEPT = 'k',
    FLAG_NEEDED = 'u'
};

/* A value of the lines. */
struct slot {
    struct column *column; /* NULL = the table doesn't have it any more */
    int64_t size_max;      /* a longer text may be refused */
    bool is_key;
    bool is_plain;     /* coerce_value has nothing to do */
    bool has_defaults; /* in some row it is a default, */
    bool is_kept;      /* … or stays as it is */
};

/* Values on their way to PostgreSQL: an array of texts for the marks, and one for each slot. */
struct arrays {
    struct buffer *items;
    size_t rows;
    size_t size; /* bytes of all */
};

struct postgres_writer {
    struct postgres *postgres;
    struct table_def *def;
    const struct postgres_rows *from;

    struct slot *slots;
    size_t width;
    bool is_keyed;
    bool needs_merge;        /* INSERT … ON CONFLICT can't do for any row */
    bool nulls_are_defaults; /* rows_table.roles tells when */
    bool has_flags;
    bool only_writes;
    bool needs_trying; /* STATEMENT_READ may not show that a row is refused */
    struct version_guard guard;

    struct bytes *lines;     /* all of them */
    struct round_row *items; /* of those that are written; a part is a range of these */
    size_t count;
    struct arena keys; /* of several columns */

    char *statements[STATEMENTS]; /* those that were needed */
    struct arrays arrays;
    struct buffer unescaped, converted, flags;
};

/* ---- postgres_lines.c ---- */

/* Fills all but the first three members, which the caller has set. ERR_SETTINGS as
 * postgres_write. */
MUST_CHECK bool postgres_writer_init(struct postgres_writer *writer, struct err *err);
void postgres_writer_deinit(struct postgres_writer *writer);

/* Takes the slot's value from the rest of a line, as PostgreSQL gets it. It holds until the next
 * call. */
struct bytes postgres_writer_take_value(struct postgres_writer *writer, const struct slot *slot,
                                        struct bytes *rest, char *flag_out);

/* How many arrays a set has. */
size_t postgres_writer_array_count(const struct postgres_writer *writer);

/* Adds the line's values to the arrays, or to a second set of them behind the first. */
void postgres_writer_add_to_arrays(struct postgres_writer *writer, struct bytes line,
                                   bool is_second);

/* Adds the line to the text of a COPY. */
void postgres_writer_add_to_copy(struct postgres_writer *writer, struct bytes line,
                                 struct buffer *text);

/* Sends the statement with the arrays (postgres_send), which are empty afterwards. */
MUST_CHECK bool postgres_writer_send(struct postgres_writer *writer, enum statement statement,
                                     struct err *err);

/* ---- postgres_statement.c ---- */

/* The caller frees each text. Where a statement gives a row, it has failed; but for
 * STATEMENT_LOOK. */
char *statement_text(const struct postgres_writer *writer, enum statement statement);
char *statement_copy(const struct postgres_writer *writer);

/* Fails if the column can't take the first text of $1. */
char *statement_try_column(const struct column *column);

/* ---- an array of texts, in PostgreSQL's binary form ---- */

void array_begin(struct buffer *array);
void array_add(struct buffer *array, struct bytes text); /* may be null */
void array_end(struct buffer *array, size_t count);

#endif
