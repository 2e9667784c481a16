#include "job/stage/table_check.h"

#include "base/mem.h"
#include "base/strbuf.h"
#include "job/stage/bad_records.h"
#include "kafka/topic_sides.h"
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
    if (strstr(aside->reason, ": missing") == NULL || change_part_is_null(&change.row)) {
        text = mem_text(aside->reason);
    } else {
        text = mem_print("%s; the record has %s", aside->reason,
                         names.size > 0 ? names.at : "no fields");
    }
    buffer_deinit(&names);
    change_deinit(&change);
    return text;
}

/* The job may go on without the record. */
static bool check_aside(struct ledger *ledger, struct output_table *table, struct batch_run *run,
                        const struct batch_aside *aside, struct err *err)
{
    const struct ledger_record record = bad_records_origin(run, aside->record);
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

/* A compacted topic keeps only the latest record of each key, so its table may, too. */
bool table_check_new_keys(const struct topic_sides *metadata, const struct targets *targets,
                          struct err *err)
{
    for (size_t i = 0; targets != NULL && i < targets->count; i++) {
        struct target *target = targets->items[i];

        for (size_t t = 0; target->needs_ddl && t < target->topics.count; t++) {
            const struct topic_info *info =
                metadata == NULL ? NULL
                                 : topic_sides_find(metadata, SIDE_INPUTS, target->topics.items[t]);

            target->is_compacted = (t == 0 || target->is_compacted) && info != NULL &&
                                   info->configured && info->compacted;
        }
        if (target->ddl.has_guessed_key && !target->is_compacted &&
            targets->config->table.create_tables) {
            err_set(err, ERR_DECISION, 0,
                    "output.create.tables: with the key's fields as its primary key, %s would keep "
                    "only the latest record of each key. If you want that, set output.table.key = "
                    "key. For a row for each record, set: output.table.rules = append",
                    target->name);
            return err_about(err, target->topics.items[0]);
        }
    }
    return true;
}
