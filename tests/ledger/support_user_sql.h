/* Runs a text of the user's SQL over a batch, and tells what it left. */
#ifndef SUPPORT_USER_SQL_H
#define SUPPORT_USER_SQL_H

#include "config/config.h"
#include "sql/filled_tables.h"

#define SQL_TIME_MS INT64_C(1700000000000)

/* The batch's ranges: 'orders'[0] from offset 10 on, 'orders'[1] and 'refunds'[0] from 0 on. */
enum sql_range { ORDERS_0, ORDERS_1, REFUNDS_0 };

/* A record, behind those of its range. NULL = null. */
struct sql_input {
    const char *key, *value;
    enum sql_range range;
    struct bytes headers; /* packed; .at == NULL: none */
    bool is_timeless;     /* has no timestamp, as old producers write them */
    int64_t after_ms;     /* the timestamp is so much behind SQL_TIME_MS */
};

/* Opens the text, runs it over the records and commits. The answer is what it left, or its
 * complaint; it holds until the next call:
 *
 *     TOPIC KEY=VALUE    an output record, with * behind bytes that weren't copied; then
 *                        "headers" if it has some, and "timeless" without a timestamp
 *     -KEY REASON        a record that was set aside */
const char *run_sql(struct ledger *ledger, const struct user_sql_text *source,
                    const struct sql_input *inputs, size_t count);

/* The same at another time of the batch. */
const char *run_sql_at(struct ledger *ledger, const struct user_sql_text *source,
                       const struct sql_input *inputs, size_t count, int64_t time_ms);

/* A job with output.table, whose inputs are `orders` and `refunds`. */
struct table_job {
    const char *own;   /* the text of pipeline.sql; NULL = none */
    const char *table; /* output.table; NULL = t */
    struct table_settings settings;
    bool is_retry;
    bool is_one_by_one;    /* each record is a batch */
    bool is_one_partition; /* of `orders`, which is the only input */
    int64_t sort_bytes;    /* as in struct batch_run */
    /* With output.database: each table as its catalog tells it, by the order of the inputs. */
    const char *defs[2];
    bool is_ahead;         /* its rows are made before the batch's turn (output_table_begin) */
    const char *later_def; /* of the first table, which the catalog tells in that turn */
};

/* As run_sql. What tables lack is created. A row for a database is a line of rows_json. */
const char *run_table_job(struct ledger *ledger, const struct table_job *job,
                          const struct sql_input *inputs, size_t count);

/* The tables that the text fills, as restart-from-beginning finds them. */
struct filled_tables find_filled(struct ledger *ledger, struct ledger *scratch,
                                 const struct user_sql_text *source);

/* Fails the test if the answer hasn't these words. */
void assert_says(const char *answer, const char *words);

#endif
