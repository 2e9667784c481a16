/* What a change does to a table: the rules of output.table, for the ledger and for PostgreSQL.
 *
 *     row_make: find the row's key ─► choose the operation ─► fill a cell for each column
 *
 * oncesink-tables(7) has the rules for users. Main thread. */
#ifndef ROW_H
#define ROW_H

#include "table/change/source_table.h"
#include "table/row/field_map.h"
#include "table/value/cell.h"

enum row_op {
    ROW_SKIP,     /* a tombstone whose key identifies no row, or an ignored delete */
    ROW_WRITE,    /* an upsert; without a key a new row */
    ROW_DELETE,   /* without a key, of one row that equals the cells */
    ROW_TRUNCATE, /* all rows are deleted, but those with another kafka_topic */
    /* The row gets the key in `others`; if that key exists, the row is deleted. With kafka_deleted
     * the row stays, and a deleted copy of it gets that key, unless a living row has it. With
     * output.table.deletes = ignore, it replaces a row with that key: the source has deleted that
     * one. */
    ROW_MOVE,
    ROW_REPLACE, /* the row that `others` identify is deleted, then this one is written */
};

/* What row_make needs to know besides the record and the table. */
struct row_source {
    const struct table_settings *settings;
    enum partitioned_key partitioned_key; /* as in struct targets */
    bool is_one_topic;                    /* only one topic fills the table */
    bool is_one_partition;                /* only one partition fills the table */
    bool is_retry;                        /* the record was set aside earlier */
    const struct source_table *table;     /* what the topic's events have told; NULL = nothing */
    bool is_paired;  /* it is one half of a change of a key; the batch has both, the delete first */
    bool may_alter;  /* output.alter.columns is on, and none of its statements was refused */
    bool is_matched; /* row_match_usual has just returned true for this record */
};

enum {
    ROW_FAULT_SIZE = 1024,
    ROW_LARGE_BYTES = 100, /* PostgreSQL hardly ever stores a smaller value apart (TOAST) */
    /* PostgreSQL stores a row's largest values apart, until 2,000 bytes are left. So a large value
     * is of *TOAST size* if its row is that wide with no value counting for more than this one. The
     * limit is half of that, as the copy's sizes differ from the source's. */
    ROW_TOASTED_BYTES = 1000,
};

/* The reasons for refusing a row: it has a CELL_UNAVAILABLE but no old row; it has no key, and no
 * row equals its `before`. */
#define ROW_NO_OLD_VALUE                                                                           \
    "Debezium has left out this large value, and the table has no old row with it. Take a "        \
    "blocking snapshot, or set " CELL_WHOLE_ROWS " in the source"
#define ROW_NO_EQUAL                                                                               \
    "the table has no row that equals this change's old row. Likely causes: a new column with a "  \
    "default, which older rows lack here; a repeated event; several partitions. Give the "         \
    "source's table a primary key, or fill the table again"
#define ROW_NO_AGE                                                                                 \
    "it isn't retried, since the job can't determine which of the table's rows are newer than "    \
    "this event. Delete the rows that should go yourself"

/* Zero at first. Its memory is reused from record to record, for any table. */
struct row {
    enum row_op op;
    uint64_t table;              /* the `subject` of its table */
    const struct table_key *key; /* NULL = no key identifies the row */
    struct cell *cells, *others; /* one for each of the table's columns */
    bool is_insert;              /* the source had no row with its key before */
    bool may_have_new_key;       /* an update may hide a change of key: warn if it finds no row */
    bool is_ignored;             /* a ROW_SKIP that the settings ask for */
    bool lacks_values;           /* a cell is CELL_UNAVAILABLE */
    bool has_misfit;             /* only kafka_raw has a field, as its column refuses the value */
    bool delete_follows;         /* so without an old row it is left out; the caller sets this */

    /* The names of the record's fields that have no column, and aren't excluded. */
    struct yyjson_val **extras;
    size_t extra_count;

    char fault[ROW_FAULT_SIZE]; /* why the record was refused; "" = it wasn't */
    bool is_table_fault;        /* see row_refuse_table */

    struct field *fields; /* of a write: the field of each column */

    /* Private to row.c. */
    size_t room, extra_room;
};

void row_deinit(struct row *row);

/* Turns the change into a row. False: the record doesn't fit the table, and `fault` says why. The
 * cells are valid as long as the change is. Notes in `def` which columns have got a field, and logs
 * each kind of warning once. */
bool row_make(struct row *row, struct table_def *def, const struct row_source *source,
              struct change *change);

/* True: output.table.key says that the table is a copy of a source table. */
static inline bool row_is_for_copy(const struct table_settings *settings)
{
    return settings->key == TABLE_KEY_KEY || settings->key == TABLE_KEY_VALUE;
}

/* Most records have the same fields, in the same order. All that depends only on their names needs
 * to be checked once. After that, row_keep_usual notes the names in `def`. It leaves out a record
 * with a schema, and one that has a null without a column, as that field's type is still unknown.
 *
 * row_match_usual returns true if the record has these names. Then it has found each column's
 * field for row_make. With 7 fields and 4 columns, that saves 14% of the instructions that make a
 * row of plain JSON, and 7% with a change event. */
void row_keep_usual(const struct row *row, struct table_def *def, const struct change *change);
bool row_match_usual(struct row *row, const struct table_def *def, const struct change *change);

/* The table's key that identifies a row, unless a record's key matches another unique index. NULL =
 * each record is a new row. */
const struct table_key *row_usual_key(const struct table_def *def,
                                      const struct table_settings *settings);

/* True: the table takes each record as a new row, so it takes no delete. */
static inline bool row_is_always_new(const struct table_def *def,
                                     const struct table_settings *settings)
{
    return def->is_appended ||
           (settings->key != TABLE_KEY_KEY && row_usual_key(def, settings) == NULL);
}

/* Fills `fault` with "SUBJECT: WHY", and returns false. */
bool row_refuse(struct row *row, const char *subject, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Fills `fault`, and returns false. The table or a setting is at fault, and not this record. So
 * on.bad.record doesn't apply: the topic waits until a person has pasted what the text names. */
bool row_refuse_table(struct row *row, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* True, and fills `fault`, if the "key" or "value" begins with a schema registry's id. */
bool row_refuse_schema_id(struct row *row, const struct change_part *part, const char *name);

/* Refuses a null that may_be_unchanged_toast, since it would erase a value of TOAST size. */
void row_refuse_erasing(struct row *row, const char *column);

/* Warns, once for the table, that a row which `may_have_new_key` has found no old row. */
void row_warn_of_no_row(struct table_def *def);

/* The name of the part's field for that column; NULL = it is missing. */
struct yyjson_val *row_part_name(const struct table_def *def, const struct change_part *part,
                                 const struct column *column);

/* The source's field that fills the column; NULL = no event has told. `source` may be NULL. */
const struct source_field *row_source_field(const struct source_table *source,
                                            const struct table_def *def,
                                            const struct column *column);

/* ---- base64_paths.c ---- */

/* Where the record's value has bytes, for kafka_base64. `def` owns the text. */
struct base64_paths base64_paths_of(struct table_def *def, const struct change *change);

#endif
