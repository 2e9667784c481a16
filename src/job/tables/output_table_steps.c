/* A run for PostgreSQL may begin before its batch has its turn, and go in steps. It changes only
 * what is in memory, so to drop it is like a rollback. */
#include "job/tables/output_table_internal.h"

#include "ledger/ledger_database.h"

enum { STEP_RECORDS = 128 }; /* about a millisecond at most, for which PostgreSQL has work queued */

/* The caller loads and checks a batch's definitions only in its turn. */
static bool output_table_knows_tables(const struct output_table *table, const struct batch *batch)
{
    size_t count;
    struct target **list = targets_list(table->targets, &batch->definition, batch, &count);
    struct err ignored;
    bool knows = true;

    /* A route may have no table for ever. If a record needs it, the run is dropped. */
    for (size_t i = 0; knows && i < count; i++) {
        knows = list[i]->def == NULL ? list[i]->route != NULL
                                     : target_check(table->targets, list[i], &ignored);
    }
    free((void *)list);
    return knows;
}

void output_table_begin(struct output_table *table, struct batch_run *run)
{
    struct err ignored;

    assert(table->run == NULL && table->sqlite == NULL);
    if (run->limit > 0 && run->records->faults == 0 &&
        output_table_knows_tables(table, run->batch) && !table_run_begin(table, run, &ignored)) {
        output_table_drop(table);
    }
}

bool output_table_step(struct output_table *table)
{
    struct table_run *table_run = table->run;
    struct err ignored;

    if (table_run == NULL) {
        return false;
    }
    table_run->is_early = true;
    if (!table_run_take_some(table_run, STEP_RECORDS, &ignored) || table_run->needs_ddl ||
        table_run->rekeyed != NULL || table_run->run->aside_count > 0 ||
        targets_find_unplaced(table->targets) != NULL) {
        output_table_drop(table);
        return false;
    }
    if (table_run->taken < table_run->count) {
        return true;
    }
    fk_order_finish(&table_run->fk_order);
    if (!table->targets->config->group_share) { /* a member's ledger gets no rows */
        ledger_database_pack_rows(&table_run->rows);
    }
    return false;
}

void output_table_finish(struct output_table *table)
{
    while (output_table_step(table)) {
    }
    if (table->run != NULL) {
        table->run->run = NULL;
    }
}

bool output_table_is_finished(const struct output_table *table)
{
    return table != NULL && table->run != NULL && table->run->run == NULL;
}

void output_table_drop(struct output_table *table)
{
    if (table == NULL || table->run == NULL) {
        return;
    }
    output_table_free_run(table);
    for (size_t i = 0; i < table->targets->count; i++) {
        target_begin_run(table->targets->items[i]);
    }
}
