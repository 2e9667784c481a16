#include "job/stage/table_check.h"

#include "base/mem.h"
#include "job/stage/bad_records.h"
#include "table/target/target.h"

/* The job may go on without the record. */
static bool check_aside(struct ledger *ledger, struct output_table *table, struct batch_run *run,
                        const struct batch_aside *aside, struct err *err)
{
    const struct input_record *input = &run->records->items[aside->record];
    const struct range *range = &run->batch->ranges[input->range];
    const struct ledger_record record = {.topic = run->batch->definition.inputs[range->input].topic,
                                         .partition = range->partition,
                                         .offset = input->offset};
    bool skipped;

    if (!ledger_is_skipped(ledger, &record, &skipped, err)) {
        return false;
    }
    if (!skipped) {
        char *name = bad_records_name(run, aside->record);
        char *cause = output_table_explain(table, run, aside);
        char *advice = bad_records_advice(run, aside->record);

        err_set(err, ERR_DECISION, 0, "%s doesn't fit the table (%s%s): change the table, %s", name,
                aside->reason, cause, advice);
        err_about(err, record.topic);
        free(name);
        free(cause);
        free(advice);
    }
    return skipped;
}

bool table_check_run(struct ledger *ledger, struct output_table *table, struct batch_run *run,
                     struct err *err)
{
    const struct targets *targets = output_table_targets(table);
    bool must_stop = run->batch->definition.on_bad_record == ON_BAD_RECORD_STOP;

    if (targets == NULL) {
        return true;
    }
    for (size_t i = 0; must_stop && i < run->aside_count; i++) {
        if (!check_aside(ledger, table, run, &run->asides[i], err)) {
            return false;
        }
    }
    if (!output_table_note_upserts(table, run, err)) {
        return false;
    }
    for (size_t i = 0; i < targets->count; i++) {
        target_warnings_end(targets->items[i], run->batch, run->records);
    }
    return output_table_store(table, run->batch->number, run->time_ms, err);
}
