/* Makes rows only to look at them, and writes nothing. A retry learns this way which rows later
 * events have changed. --check=rows learns what the job would write. */
#include "job/tables/output_table_internal.h"

#include "table/change/change_order.h"
#include "table/row/later_events.h"

#include <stdio.h>

void output_table_make_dry(struct output_table *table)
{
    table->is_dry = true;
}

static bool table_run_note_later(struct table_run *table_run, struct change *change, size_t record,
                                 void *, struct err *)
{
    table_run->row.lacks_values = false;
    if (table_run->topic->target->def != NULL) {
        (void)table_run_make_row(table_run, change, record, false);
        later_events_note(table_run->run->later, change, &table_run->row);
    }
    return true;
}

bool output_table_note_later(struct output_table *table, struct batch_run *run, struct err *err)
{
    struct table_run table_run;
    bool ok = table_run_init(&table_run, table, run, err);

    for (size_t i = 0; ok && i < run->records->count; i++) {
        ok = records_raw(run->records, &run->records->items[i]).fault != NULL ||
             table_run_visit(&table_run, i, table_run_note_later, NULL, err);
    }
    table_run_deinit(&table_run);
    return ok;
}

/* The steps of table_run_take that decide what the row is. */
static bool table_run_preview(struct table_run *table_run, struct change *change, size_t record,
                              struct err *err)
{
    const struct table_settings *settings = table_run->settings;
    struct topic_target *topic = table_run->topic;
    const char *fault = records_raw(table_run->run->records, change->record).fault;
    struct row *row = &table_run->row;

    if (fault != NULL) {
        snprintf(row->fault, sizeof(row->fault), "%.*s", err_fit(fault, ROW_FAULT_SIZE - 1), fault);
        return true;
    }
    if (target_takes_form(topic->target, settings, change, row)) {
        change->is_debezium |= settings->types == TABLE_TYPES_DEBEZIUM;
        drift_observe(&topic->drift, change, settings->create_columns ? topic->target->def : NULL);
        (void)table_run_make_row(table_run, change, record, false);
    }
    return topic->map == NULL || field_map_check_record(topic->map, change, err);
}

bool output_table_preview(struct output_table *table, struct batch_run *run,
                          void (*take)(void *arg, const struct change *change,
                                       const struct row *row),
                          void *arg, struct err *err)
{
    struct table_run table_run;
    bool ok = table_run_init(&table_run, table, run, err) && output_table_load_sources(table, err);
    size_t count = 0;
    uint32_t *order = change_order(run->records, 0, run->records->count, &count);

    for (size_t i = 0; ok && i < count; i++) {
        struct change change;
        const struct range *range = &run->batch->ranges[run->records->items[order[i]].range];

        table_run_read(&table_run, table_run.inputs[range->input], &change, order[i]);
        ok = table_run_preview(&table_run, &change, order[i], err);
        if (ok) {
            take(arg, &change, &table_run.row);
        }
        change_deinit(&change);
    }
    free(order);
    table_run_deinit(&table_run);
    return ok;
}
