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
    MARK_VALUE = 'v',
    MARK_DEFAULT = 'd',
    MARK_MISSING = 'm',
    MARK_KEPT = 'k',
    MARK_NEEDED = 'u'
};

/* A value of the lines. */
struct slot {
    struct column *column; /* NULL = the table doesn't have it any more */
    int64_t size_max;      /* a longer text may be refused */
    bool is_key;
    bool is_plain;     /* plain_convert has nothing to do */
    bool has_defaults; /* in some row it is a default, */
    bool is_kept;      /* … or stays as it is */
};

/* Values on their way to PostgreSQL: an array of texts for the marks, and one for each slot. */
struct arrays {
    struct buffer *items;
    size_t rows;
    size_t size; /* bytes of all */
};

struct writing {
    struct postgres *postgres;
    struct table_def *def;
    const struct postgres_rows *from;

    struct slot *slots;
    size_t width;
    bool is_keyed;
    bool needs_merge;        /* INSERT … ON CONFLICT can't do for any row */
    bool nulls_are_defaults; /* rows_table.roles tells when */
    bool has_marks;
    bool only_writes;
    bool needs_trying; /* STATEMENT_READ may not show that a row is refused */
    struct newest newest;

    struct bytes *lines; /* all of them */
    struct step *steps;  /* of those that are written; a part is a range of these */
    size_t count;
    struct arena keys; /* of several columns */

    char *statements[STATEMENTS]; /* those that were needed */
    struct arrays arrays;
    struct buffer unescaped, converted, marks;
};

/* ---- postgres_lines.c ---- */

/* Fills all but the first three members, which the caller has set. ERR_SETTINGS as
 * postgres_write. */
MUST_CHECK bool writing_init(struct writing *writing, struct err *err);
void writing_deinit(struct writing *writing);

/* Takes the slot's value from the rest of a line, as PostgreSQL gets it. It holds until the next
 * call. */
struct bytes writing_take_value(struct writing *writing, const struct slot *slot,
                                struct bytes *rest, char *mark_out);

/* How many arrays a set has. */
size_t writing_array_count(const struct writing *writing);

/* Adds the line's values to the arrays, or to a second set of them behind the first. */
void writing_add_to_arrays(struct writing *writing, struct bytes line, bool is_second);

/* Adds the line to the text of a COPY. */
void writing_add_to_copy(struct writing *writing, struct bytes line, struct buffer *text);

/* Sends the statement with the arrays (postgres_send), which are empty afterwards. */
MUST_CHECK bool writing_send(struct writing *writing, enum statement statement, struct err *err);

/* ---- postgres_statement.c ---- */

/* The caller frees each text. Where a statement gives a row, it has failed; but for
 * STATEMENT_LOOK. */
char *statement_text(const struct writing *writing, enum statement statement);
char *statement_copy(const struct writing *writing);

/* Fails if the column can't take the first text of $1. */
char *statement_try_column(const struct column *column);

/* ---- an array of texts, in PostgreSQL's binary form ---- */

void array_begin(struct buffer *array);
void array_add(struct buffer *array, struct bytes text); /* may be null */
void array_end(struct buffer *array, size_t count);

#endif
