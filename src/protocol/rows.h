/* What a batch of a SQL pipeline has for the database (output.database): its rows, table by table.
 * Plain data; main thread.
 *
 * A row is a line in the text format of PostgreSQL's COPY. Its first value says which record the
 * SQL had read last, and the others belong to the table's columns. A value may have a flag, which
 * COPY doesn't know. The ledger keeps the rows in one blob, oncesink_rows.rows. It outlives an
 * upgrade, so its layout must stay readable.
 *
 * The blob is a text. If it is shorter than oncesink_rows.size, it is compressed as one lz4 block.
 * Each line ends with a line feed, and tabs separate its values. The text has one section for each
 * INSERT INTO db.TABLE that has made rows, in the order of the SQL. With output.table it has one
 * for each run of rows with the same table, columns and key. A section is:
 *
 *     one line     The table's name as PostgreSQL reads it, then the names of the columns.
 *                  output.table adds one value: \R; 1 for a retry, 2 for one that wins ties, else
 *                  0; 1 or 0 for a table that one partition fills; and for each column but the last
 *                  a rows_role. A rows_conflict may follow, and then a blank and the mapping_id,
 *                  unless that is 0.
 *     each row     The record: index of its input topic in the batch's definition, partition and
 *                  offset, with blanks between them. Then one value for each column.
 *     empty line
 *
 * \N is null. \\, \t, \n, \r and \000 are a backslash, a tab, a line feed, a carriage return and a
 * zero byte. A BLOB is \\x and its hex digits. \T comes before a string that looks like a number.
 * These flags replace a value:
 *
 *     \D   the column gets its default
 *     \M   the same; only earlier releases have staged it
 *     \K   the column keeps its value; in a new row it gets its default
 *     \U   the column keeps its value; a new row is refused
 *     \O   the column keeps its value; a new row is left out
 *     \Q   null, which may stand for a large value: the row is refused if it erases one
 *
 * With output.table the last column is oncesink_deletes. Its last letter says what the row does:
 * 0 writes, 1 deletes, t deletes all rows, m gives the row another key, and r deletes another row
 * first. A line with the other values comes before m and r. u0 is a write that should find its row.
 *
 * A section without \R comes from SQL, or from an older ledger. There the primary key identifies a
 * row, and beside oncesink_deletes a null means the default: from SQL only in a NOT NULL column. */
#ifndef ROWS_H
#define ROWS_H

#include "base/buffer.h"
#include "protocol/records.h"

enum { STAMP_SIZE = 17 }; /* names one staging of a batch: 16 hex digits and a zero byte */

/* A last column of this name says what the row does: the table follows a topic. */
#define ROWS_DELETES "oncesink_deletes"

/* The last letter of that column. table/row/row.h tells what they mean. */
enum rows_op {
    ROWS_WRITE = '0',
    ROWS_DELETE = '1',
    ROWS_TRUNCATE = 't',
    ROWS_MOVE = 'm', /* before this letter, and the next one, stands a line with the other values */
    ROWS_REPLACE = 'r',
};

enum {
    ROWS_UPDATE = 'u', /* may stand before ROWS_WRITE */
};

/* Behind a backslash at the beginning of a value. table/value/cell.h tells what they mean. */
enum rows_flag {
    ROWS_NO_FLAG = 0,
    ROWS_DEFAULT = 'D',
    ROWS_MISSING = 'M',
    ROWS_KEPT = 'K',
    ROWS_UNAVAILABLE = 'U',
    ROWS_OBSOLETE = 'O',    /* as ROWS_UNAVAILABLE, in a row whose delete follows */
    ROWS_MAYBE_TOAST = 'Q', /* null, in a cell that may_be_unchanged_toast */
    ROWS_TEXT = 'T',        /* a text follows that looks like a number */
};

enum rows_role {
    ROWS_VALUE = '-',
    ROWS_KEY = 'k',
    ROWS_VERSION = 'v',
    ROWS_FIELD = 'f', /* a value, though its column is named kafka_deleted (FORM_DELETED_FIELD) */
    ROWS_MARK = 'd',  /* a delete sets it, and keeps the row */
};

/* What a row does if the table has its key already. */
enum rows_conflict {
    ROWS_UPSERT = 0,
    ROWS_FIRST_STAYS = 'i',   /* a write does nothing: output.table.upsert = ignore */
    ROWS_MOVE_REPLACES = 'o', /* a move replaces that row, too: output.table.deletes = ignore */
};

/* The rows of one INSERT, or rows of output.table that have the same columns and the same key. */
struct rows_table {
    char *name;     /* as PostgreSQL reads it: with quotes where it needs them */
    char **columns; /* as they are */
    size_t column_count;
    /* A rows_role for each column but the last. NULL: the section has no \R. Then the primary
     * key identifies a row. */
    char *roles;
    enum rows_conflict conflict;
    uint64_t mapping_id;   /* of the mapping that has made the rows (stored_mapping.h) */
    bool is_retry;         /* their records may be older than those that the table has got since */
    bool is_one_partition; /* … of the one that fills the table */
    bool spares_marked;    /* of a retry, as in struct version_guard */
    bool never_deletes;    /* of a shape: by output.table.deletes */
    struct buffer lines;
    size_t count;

    /* What output.table knows of all lines. The ledger doesn't keep it. */
    bool are_plain;   /* they are writes, with no flag but ROWS_TEXT */
    bool are_inserts; /* they are Debezium's inserts or snapshot rows: their keys should be new */
};

/* Zero at first. */
struct rows {
    char stamp[STAMP_SIZE];    /* "" = the batch doesn't go to a database */
    struct rows_table *tables; /* in the order in which they are written */
    size_t table_count;
    /* As the ledger keeps them, from ledger_database_pack_rows until they are stored. */
    struct buffer blob;
    size_t text_size;
};

void rows_deinit(struct rows *rows);

/* Both take the name. */
struct rows_table *rows_add_table(struct rows *rows, char *name);
void rows_add_column(struct rows_table *table, char *name);

/* Gives zero `rows` the tables of `shape`, without rows. */
void rows_begin(struct rows *rows, const struct rows *shape);

/* The table's last column is ROWS_DELETES. */
bool rows_have_op_column(const struct rows_table *table);

size_t rows_count(const struct rows *rows);
size_t rows_size(const struct rows *rows); /* bytes of memory */

/* ---- a row is made: rows_open, one value for each column, rows_close ---- */

struct rows_origin {
    uint32_t input; /* index into the definition's inputs */
    int32_t partition;
    int64_t offset;
};

void rows_open(struct rows_table *table, const struct rows_origin *origin);
void rows_put_null(struct rows_table *table);
void rows_put_text(struct rows_table *table, struct bytes text);
void rows_put_number(struct rows_table *table, struct bytes digits);
void rows_put_flag(struct rows_table *table, enum rows_flag flag);
void rows_put_integer(struct rows_table *table, int64_t number);
void rows_put_real(struct rows_table *table, double number);
void rows_put_blob(struct rows_table *table, struct bytes blob);
/* `others`: the one row of another table with the same columns; NULL = the op has none. */
void rows_put_op(struct rows_table *table, enum rows_op op, const struct rows_table *others);
void rows_put_update(struct rows_table *table); /* instead: a ROWS_WRITE that should find its row */
void rows_close(struct rows_table *table);

/* ---- rows are read ---- */

/* The table's lines, without their ends; the caller frees the array. */
struct bytes *rows_lines(const struct rows_table *table);
struct bytes rows_take_line(struct bytes *rest);

/* Takes the next value from the rest of a line, with its escapes. Null has the size −1. */
struct bytes rows_take_value(struct bytes *rest);
struct bytes rows_take_raw(struct bytes *rest); /* the same, but null stays \N */

/* Takes the flag off such a value. Behind any flag but ROWS_TEXT, the value is null. */
static inline enum rows_flag rows_take_flag(struct bytes *value)
{
    enum rows_flag flag;

    if (value->size < 2 || value->at[0] != '\\' || value->at[1] < 'A' || value->at[1] > 'Z') {
        return ROWS_NO_FLAG;
    }
    flag = (enum rows_flag)value->at[1];
    *value = (struct bytes){.at = value->at + 2, .size = flag == ROWS_TEXT ? value->size - 2 : -1};
    return flag;
}

struct rows_origin rows_origin(struct bytes line);

enum rows_op rows_op(const struct rows_table *table, struct bytes line);
bool rows_is_update(const struct rows_table *table, struct bytes line);

/* Of a ROWS_MOVE or a ROWS_REPLACE: appends the line with its other values to `out`. */
void rows_others(struct bytes line, struct buffer *out);

/* The text is a sign, digits, and perhaps a fraction. */
bool rows_looks_like_number(struct bytes text);

/* These append to `out`: a value as a line has it, and the other way round. */
void rows_escape(struct buffer *out, const char *text, size_t size);
void rows_escape_blob(struct buffer *out, struct bytes blob); /* as PostgreSQL's bytea */
void rows_unescape(struct buffer *out, struct bytes value);

/* The row for people, which the caller frees: {"table":"db.t","is":{"id":"1"}}. One that deletes
 * has "was" in place of "is". `input`: which record it comes from; NULL = that isn't shown. */
char *rows_json(const struct rows_table *table, struct bytes line, const char *input);

/* ---- in the ledger ---- */

/* The blob, of the caller's to free; never NULL. */
void *rows_pack(const struct rows *rows, size_t *size_out);

/* Adds the tables to `rows`. False: that is no such blob. */
bool rows_unpack(const void *blob, size_t size, struct rows *rows);

/* ---- what does the database have? ---- */

/* The last batch that was written. */
struct rows_written {
    char ledger[UUID_SIZE];
    int64_t batch; /* 0 = none */
    char stamp[STAMP_SIZE];
};

enum rows_verdict {
    ROWS_LEVEL,  /* the last one that the ledger has settled */
    ROWS_THERE,  /* the one that is staged */
    ROWS_BEHIND, /* an earlier one: the database was restored */
    ROWS_AHEAD,  /* one that the ledger doesn't know: it is an old copy */
    ROWS_OTHER_LEDGER,
};

/* D3, the progress check. `found`: in the database. `written`: by the ledger. `staged`: the stamp
 * of the batch under way; "" = there is none. */
enum rows_verdict rows_judge(const struct rows_written *found, const struct rows_written *written,
                             const char *staged);

#endif
