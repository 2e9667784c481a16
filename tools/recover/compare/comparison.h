/* How a table's copy is compared with its source: which columns, in which form, and by which key.
 * And why `repair` must not write to a table. Functions without I/O; main thread.
 * In all SQL here, the table is called `t`. */
#ifndef COMPARISON_H
#define COMPARISON_H

#include "base/buffer.h"
#include "recover/compare/form.h"
#include "table/change/source_table.h"

/* What the catalog says about a table, beyond its table_def. The texts are owned. */
struct relation {
    int64_t id;        /* 0 = there is no such table */
    char *fingerprint; /* changes when the table is rewritten, or gets another definition */
    char *enums;       /* for each column, 't' if its type is an enum, else 'f' */
    char *unlisted;    /* the same for a column that each publication's list lacks */
    bool is_table;     /* not a view or a foreign table, whose rows have no xmin */
    bool is_partitioned;
    bool has_triggers;     /* or rules, that a write would fire */
    bool cascades_deletes; /* another table's foreign key follows a deleted row */
    bool cascades_updates; /* … or a changed column that isn't in the primary key */
    bool has_row_filter;   /* in a publication that Debezium may read */
    char *unfiltered_in;   /* if so, the publications without one, as ",a,b," */

    /* MySQL's only. */
    bool is_denied; /* the user may not read all of it. It needn't exist */
    char *cascades; /* its foreign keys that change its rows, with "; " between; NULL = none */
};

/* What a comparison is made from. All is borrowed, and must outlive the comparison. */
struct comparison_facts {
    const struct config *config;
    const char *name;         /* the source's table as SCHEMA.TABLE, without quotes */
    struct strlist ancestors; /* likewise those that it is a partition of */
    const struct source_table *source_table; /* its row in oncesink_source; NULL = none */
    const struct table_def *defs[TABLE_SIDES];
    const struct relation *relations[TABLE_SIDES];
    bool has_stray_exclusion;   /* an entry of source.exclude.columns isn't in the source */
    bool has_unknown_exclusion; /* one of it is in neither database */
    bool has_borrowed_fields;   /* only another partition's events have shown some of them */
    bool encodings_differ;      /* or they may */
    bool is_mysql;              /* the source's definition is from mysql_table_define */
};

struct comparison {
    struct comparison_facts facts;
    struct compared_column *columns; /* those of the key first */
    size_t count;
    size_t key_count;                   /* 0 = the rows are a multiset */
    const struct table_key *source_key; /* the index that finds the source's rows, or NULL */
    /* SQL: `t` is the row whose key has the forms in the text array `k.key`. NULL without a key. */
    char *matches[TABLE_SIDES];
    const struct column *deleted; /* the copy's column that flags a soft delete; NULL = none */
    struct buffer left_out;       /* the source's other columns, as "iban (masked), …" */
    struct buffer unmapped;       /* the names of those that the mapping leaves out */
    struct buffer advice;         /* statements for the copy that would help, a line each */
    /* Those of `left_out` that are not masked, hashed or excluded, in the same form. Nobody has
     * chosen to leave them out, and they may differ. */
    struct buffer unproven;
    /* Why `repair` must not insert a row, as a sentence; NULL = it may. */
    char *insert_refusal;
    bool hides_values; /* the copy has a column of `left_out` */
    bool has_masked_key, has_hashed_key;
};

void comparison_init(struct comparison *comparison, const struct comparison_facts *facts);
void comparison_deinit(struct comparison *comparison); /* accepts zero */

/* Why `repair` must not write to the table, as a sentence about "it"; NULL = it may. `deletes`:
 * surplus rows would be deleted. */
const char *comparison_refusal(const struct comparison *comparison, bool deletes);

/* As comparison_refusal, once it is known that the copy has surplus rows. */
const char *comparison_refusal_of_surplus(const struct comparison *comparison, bool deletes,
                                          bool has_missing);

#endif
