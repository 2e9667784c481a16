/* How a column of the copy is compared with the source's column, whose type may be another.
 *
 * Two values are equal if their *forms* are: a text that each server makes of its own value, and
 * that depends only on the meaning. In all SQL here, the table is called `t`. The transaction must
 * have fixed the time zone and the styles. Functions without I/O; main thread. */
#ifndef FORM_H
#define FORM_H

#include "base/err.h"
#include "formats/field_type.h"
#include "table/def/table_def.h"

/* In the order in which a row is read (V2, the copy first). */
enum table_side { IN_COPY, IN_SOURCE, TABLE_SIDES };

/* A column of the copy, and the source's column of that name. */
struct column_pair {
    const struct column *copy, *source;
    bool is_enum[TABLE_SIDES];
    enum field_kind field;
    bool encodings_differ; /* of the two databases */
    bool is_mysql;         /* `source` stands for a column of MySQL (mysql_table.h) */
};

/* The source's type is one of PostgreSQL. */
static inline bool form_knows_type(const struct column_pair *pair)
{
    return !pair->is_mysql || pair->source->kind != COLUMN_OTHER;
}

struct compared_column {
    const struct column *columns[TABLE_SIDES];
    char *forms[TABLE_SIDES]; /* SQL */
    char *value;              /* SQL for the source: the text that the copy's column is given */
    bool is_respelled;        /* an event may spell `value` otherwise, and then miss the row */
    bool can_be_key;

    /* Private. */
    bool is_enum[TABLE_SIDES];
    bool is_plain; /* both forms are the values' own texts */
};

/* False: the two types can't be compared. */
MUST_CHECK bool form_init(struct compared_column *compared, const struct column_pair *pair);
void form_deinit(struct compared_column *compared);

/* SQL that makes a value of the column's type from `form`, so that the index finds the row. The
 * form may be the other side's: what the column can't hold gives null. NULL = there is no such SQL,
 * and the server reads the table. The caller frees it. */
char *form_probe(const struct compared_column *compared, enum table_side side, const char *form);

#endif
