/* Rows that PostgreSQL refuses in a batch's transaction (D4, the refused row; setting
 * on.bad.record). Main thread.
 *
 *     database_refused_add… → database_refused_store → COMMIT → database_refused_deinit
 *
 * Only database_refused_store changes the ledger or the batch. Until then all can be dropped. A
 * member of a shared job stores them in the database instead (database_entries.c). */
#ifndef DATABASE_REFUSED_H
#define DATABASE_REFUSED_H

#include "ledger/ledger_refused.h"

struct job;

struct database_refused {
    struct job *job;
    const struct rows_table *table; /* that is being written, */
    size_t first;                   /* … and the position of its first row in the batch */
    struct ledger_refused_row *rows;
    size_t count;

    bool is_member;   /* `earlier` is borrowed then */
    bool knows_batch; /* the next three are filled, which happens at the first refused row */
    bool is_retry;
    struct ledger_row_origin *earlier; /* one for each row, if the batch retries rows as rows */
    size_t earlier_count;
};

void database_refused_init(struct database_refused *refused, struct job *job);

/* The batch is a member's, so no ledger knows it. `earlier`: as in the struct. */
void database_refused_in_member(struct database_refused *refused, struct ledger_row_origin *earlier,
                                size_t earlier_count);

/* Forgets the rows: the batch is written once more. */
void database_refused_reset(struct database_refused *refused);

/* For postgres_rows.refused. ERR_DECISION: the job may not go on without the row. */
MUST_CHECK bool database_refused_add(void *arg, size_t row, struct bytes line, struct err *err);

/* No row can be written to the table, and `err` says why. If the batch retries rows, this refuses
 * all of the table's rows that aren't left out. Else returns false, and `err` stays. */
MUST_CHECK bool database_refused_add_table(struct database_refused *refused, const bool *left_out,
                                           struct err *err);

/* With routes, a record may have rows for several tables. It is set aside once, and as a whole: a
 * retry makes all of them again. `left_out` has a flag for each of the batch's rows. This sets the
 * flags of all rows of each record that has a refused row, or one that is left out.
 * *has_more_out: some of them may have been written. */
MUST_CHECK bool database_refused_spread(struct database_refused *refused, bool *left_out,
                                        bool *has_more_out, struct err *err);

/* When this returns true, the ledger's disk has the refused rows, with what a retry needs, and the
 * outbox has their dead letters, if the job sends any. The batch has a new stamp. */
MUST_CHECK bool database_refused_store(struct database_refused *refused, struct err *err);

/* Gives each row of output.table its record. `batch` has the ranges of `records`. */
void database_refused_attach_records(struct database_refused *refused, const struct batch *batch,
                                     struct records *records);

/* Topic, partition and offset under which a member keeps the row: those of the record that the SQL
 * had read last, or else of another one of the batch. */
struct ledger_record database_refused_origin(const struct database_refused *refused,
                                             const struct ledger_refused_row *row);

/* After the rows are stored: counts them in the batch, and logs a warning. */
void database_refused_report(const struct database_refused *refused);

void database_refused_deinit(struct database_refused *refused);

#endif
