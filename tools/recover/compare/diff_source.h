/* What differs between the kinds of source. The copy is always in PostgreSQL.
 *
 *     diff_postgres.c      PostgreSQL, which is read like the copy
 *     diff_mysql.c         MySQL and MariaDB: the server and its catalog
 *     diff_mysql_rows.c    … and its rows
 *
 * A call with a `side` also reads the copy, through DIFF_POSTGRES. The caller puts the side's name
 * before an error, unless a call says otherwise. Main thread. */
#ifndef DIFF_SOURCE_H
#define DIFF_SOURCE_H

#include "recover/compare/diff.h"
#include "recover/compare/side_scan.h"

struct lookup;

typedef void row_taker(void *arg, const struct scanned_row *row);

/* The names are without quotes. */
struct source_column {
    int64_t table_id;
    const char *schema, *table, *name;
};

typedef void column_taker(void *arg, const struct source_column *column);

struct diff_source {
    /* ---- the server ---- */

    bool (*reach)(struct diff *diff, struct err *err); /* connects, unless that is done */
    bool (*ask_facts)(struct diff *diff, struct err *err);

    /* ---- its catalog ---- */

    const char *(*schema_of)(const struct diff *diff, const struct source_table *table);
    char *(*sql_name)(const char *schema, const char *table); /* `schema` may be NULL */
    bool (*ask_relations)(struct diff *diff, enum table_side side, char *const *names, size_t count,
                          struct relation *relations_out, struct err *err);
    /* Once the topics' tables have their relations: completes the list, and refuses a source that
     * the events aren't from. Its errors are complete. */
    bool (*finish_list)(struct diff *diff, const struct server_facts *copy, struct err *err);
    bool (*list_others)(struct diff *diff, struct other_tables *others, struct err *err);
    /* Adds the entries of source.exclude.columns that name no column. */
    bool (*list_strays)(struct diff *diff, struct strlist *entries, struct err *err);
    /* Gives at least those columns whose name `entry` ends with. */
    bool (*list_columns)(struct diff *diff, const char *entry, column_taker *take, void *arg,
                         struct err *err);
    /* Sets the side's entry of `defs`. */
    bool (*describe)(struct diff *diff, struct diff_table *table, enum table_side side,
                     struct err *err);

    /* ---- its rows ---- */

    bool (*has_rows)(struct diff *diff, const struct diff_table *table, enum table_side side,
                     bool *has_rows_out, struct err *err);
    /* Gives each row, and sets `range_rows` and `losses`. It takes `rows` as an estimate. If the
     * table can't be read safely, it sets `not_compared`, and fails with ERR_NONE.
     * NULL = side_scan.h scans this source. */
    bool (*read_rows)(struct diff *diff, struct diff_table *table, row_taker *take, void *arg,
                      struct err *err);
    /* Fills the side's versions. */
    bool (*look_up)(struct diff *diff, const struct diff_table *table, enum table_side side,
                    struct lookup *lookup, struct err *err);
};

extern const struct diff_source DIFF_POSTGRES, DIFF_MYSQL;

static inline const struct diff_source *diff_reader(const struct diff *diff, enum table_side side)
{
    return side == IN_COPY ? &DIFF_POSTGRES : diff->kind;
}

/* ---- between diff_mysql.c and diff_mysql_rows.c ---- */

/* As mysql_client_run. It connects again if it must, and outlasts a short lock. */
MUST_CHECK bool diff_mysql_run(struct diff *diff, char *sql, struct err *err);

MUST_CHECK bool diff_mysql_read_rows(struct diff *diff, struct diff_table *table, row_taker *take,
                                     void *arg, struct err *err);
MUST_CHECK bool diff_mysql_look_up(struct diff *diff, const struct diff_table *table,
                                   enum table_side side, struct lookup *lookup, struct err *err);

/* As diff_mysql_look_up, with the rows' values, for diff_repair.c. */
MUST_CHECK bool diff_mysql_read_values(struct diff *diff, const struct diff_table *table,
                                       struct lookup *lookup, struct err *err);

#endif
