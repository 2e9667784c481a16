/* What a change does to a table: the rules of output.table, for the ledger and for PostgreSQL.
 *
 *     row_make: which row is meant? ─► what happens to it? ─► a cell for each column
 *
 * oncesink-tables(7) has the rules for users. Main thread. */
#ifndef ROW_H
#define ROW_H

#include "table/cell.h"

enum row_op {
    ROW_SKIP,     /* a tombstone that tells no row */
    ROW_WRITE,    /* an upsert; without a key a new row */
    ROW_DELETE,   /* without a key, of one row that equals the cells */
    ROW_TRUNCATE, /* all rows are deleted */
    ROW_MOVE,     /* the row gets the key in `others`; if that is taken, it is deleted */
    ROW_REPLACE,  /* the row that `others` tell is deleted, and then this one is written */
};

/* What the job knows of the record's surroundings. */
struct row_source {
    const struct table_settings *settings;
    bool is_one_topic;     /* the table gets the records of one topic, */
    bool is_one_partition; /* … which has one partition */
    bool new_key_follows;  /* the insert that ends this change of a key comes later in the batch */
};

enum { ROW_FAULT_SIZE = 256 };

/* Why a row is refused that has a CELL_UNAVAILABLE, and one that finds no equal row. */
#define ROW_NO_OLD_VALUE                                                                           \
    "Debezium has left out this large value, and the table has no old row with it. Take a new "    \
    "snapshot of the row, or set REPLICA IDENTITY FULL in the source"
#define ROW_NO_EQUAL                                                                               \
    "the table has no row that equals the old row of this change, which has no key. Give the "     \
    "source's table a primary key, or fill the table again"

/* Zero at first. It keeps its memory from record to record, and serves any table. */
struct row {
    enum row_op op;
    const struct table_key *key; /* NULL = none tells the row */
    struct cell *cells, *others; /* beside the table's columns */

    /* Fields of the record that have no column: the values that are their names. */
    struct yyjson_val **extras;
    size_t extra_count;

    /* Why the record gives no row, and the value that is the cause; NULL = none is. */
    char fault[ROW_FAULT_SIZE];
    struct yyjson_val *culprit;

    /* The row's own. */
    struct field *fields;
    size_t room, extra_room;
};

void row_deinit(struct row *row);

/* False: the record doesn't fit the table, and `fault` says why. The cells hold as long as the
 * change does. Notes in `def` which columns have got fields, and logs once what looks wrong. */
bool row_make(struct row *row, struct table_def *def, const struct row_source *source,
              struct change *change);

/* The key that tells a row, unless a record's key says otherwise; NULL = each record is a new
 * row. */
const struct table_key *row_usual_key(const struct table_def *def,
                                      const struct table_settings *settings);

/* Fills `fault` with "SUBJECT: WHY". */
void row_refuse(struct row *row, const char *subject, const char *why);

/* A CELL_MISSING has taken the place of a value: the log says so, once. */
void row_warn_of_reset(const struct table_def *def, struct column *column);

#endif
