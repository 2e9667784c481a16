#include "job/stage/table_check.h"

#include "base/mem.h"
#include "base/strbuf.h"
#include "job/stage/bad_records.h"
#include "table/target/target.h"

#include <yyjson.h>

enum { NAMES_BYTES_MAX = 400 };

/* The reason, and for a missing field the names of those that the record has. An event may get this
 * text, so it has no value. The caller frees it. */
static char *aside_explain(struct target *target, const struct batch_run *run,
                           const struct batch_aside *aside)
{
    struct buffer names = {0};
    struct change change;
    yyjson_obj_iter fields;
    char *text;

    change_read(&change, target_schemas(target), run->batch, run->records, aside->record);
    fields = yyjson_obj_iter_with(change.row.json);
    while (names.size < NAMES_BYTES_MAX && yyjson_obj_iter_has_next(&fields)) {
        strbuf_list(&names, ", ", "%.100s", change_json_name(yyjson_obj_iter_next(&fields)));
    }
    text = strstr(aside->reason, ": missing") == NULL || change_part_is_null(&change.row)
               ? mem_text(aside->reason)
               : mem_print("%s; the record has %s", aside->reason,
                           names.size > 0 ? names.at : "no fields");
    buffer_deinit(&names);
    change_deinit(&change);
    return text;
}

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
        char *cause =
            aside_explain(targets_find(output_table_targets(table), record.topic), run, aside);
        char *advice = bad_records_advice(run, aside->record);

        err_set(err, ERR_DECISION, 0, "%s doesn't fit the table (%s): change the table, %s", name,
                cause, advice);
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
        target_end_run(targets->items[i]);
    }
    return output_table_store(table, run->batch->number, run->time_ms, err);
}
