/* One run of output.table over a batch's records.
 *
 *     each record, in change_order() ────► a change ─► a row ─► the ledger's table, or the outbox
 *                                              │          └ it doesn't fit: it is set aside
 *                                              └ its table or a column is missing: the run fails,
 *                                                after noting the columns that all records need
 *
 * The run also fails if a column is too narrow (table/ddl/alter.h). */
#include "job/tables/output_table_internal.h"

#include "base/clock.h"
#include "table/change/change_order.h"
#include "config/config_list.h"
#include "table/row/exclusion.h"
#include "table/row/headers.h"
#include "table/row/later_events.h"
#include "table/target/near_miss.h"
#include "table/target/target_begin.h"

#include <yyjson.h>

/* ---- a record ---- */

/* True: only one partition fills the record's table. For a sample (--try) only the partitions that
 * the sample names count. */
static bool table_run_has_one_partition(const struct table_run *table_run, size_t record)
{
    const struct batch_run *run = table_run->run;
    uint32_t input = run->batch->ranges[run->records->items[record].range].input;
    size_t ranges = 0;

    if (table_run->topic->target->topics.count > 1) {
        return false;
    }
    if (run->partitions != NULL) {
        return run->partitions[input] == 1;
    }
    for (size_t i = 0; i < run->batch->range_count; i++) {
        ranges += run->batch->ranges[i].input == input ? 1 : 0;
    }
    return ranges == 1;
}

/* Where deleted rows stay, a row that comes back to a table would find outdated large values there.
 * So the old row must be unmarked: an unavailable mark asks the statement for that. The old row of
 * a changed key is always marked. */
static bool row_check_old_values(struct row *row, const struct table_def *def,
                                 const struct table_settings *settings, const struct change *change)
{
    const struct column *mark = def->parts[FROM_DELETED];

    if (settings->deletes == TABLE_DELETES_IGNORE ||
        (mark != NULL && change_old_key(change->record).size >= 0)) {
        return row_refuse(row, "value",
                          "Debezium has left out a large value. The table keeps rows that have "
                          "moved to another route's table, so the stored value may be outdated. "
                          "Take a blocking snapshot, and set " CELL_WHOLE_ROWS " in the source");
    }
    if (mark != NULL) {
        row->cells[mark - def->columns].kind = CELL_UNAVAILABLE;
    }
    return true;
}

bool table_run_make_row(struct table_run *table_run, struct change *change, size_t record,
                        bool is_matched)
{
    const struct topic_target *topic = table_run->topic;
    const struct row_source source = {
        .settings = table_run->settings,
        .partitioned_key = table_run->targets->partitioned_key,
        .is_one_topic = topic->target->topics.count <= 1,
        .is_one_partition = table_run_has_one_partition(table_run, record),
        .is_retry = table_run->run->is_retry,
        .table = &topic->drift.source,
        /* Pairs aren't known before the sort: assume that this record has one. */
        .is_paired = table_run->order == NULL ||
                     (table_run->is_paired != NULL && table_run->is_paired[record]),
        .may_alter = table_run->settings->alter_columns && !topic->target->alter.was_refused,
        .is_matched = is_matched,
    };

    return row_make(&table_run->row, topic->target->def, &source, change) &&
           (table_run->settings->route == NULL || !table_run->row.lacks_values ||
            row_check_old_values(&table_run->row, topic->target->def, table_run->settings, change));
}

bool table_run_set_aside(struct table_run *table_run, size_t record, struct err *err)
{
    struct batch_run *run = table_run->run;
    struct input_record *input = &run->records->items[record];
    const char *topic =
        definition_error_topic(&run->batch->definition, run->batch->ranges[input->range].input);
    const char *why = config_topic_fault(topic, &run->batch->definition, run->two_clusters);

    if (table_run->row.is_table_fault) {
        err_set(err, ERR_DECISION, 0, "%s", table_run->row.fault);
        return err_about(err, table_run->topic->topic);
    }
    if (topic[0] != '\0' && why != NULL) {
        return err_set(err, ERR_DECISION, 0, "output.table: the dead-letter topic '%s' %s", topic,
                       why);
    }
    input->fate = RECORD_SET_ASIDE;
    batch_run_add_aside(run, record, table_run->row.fault);
    return true;
}

/* ---- all records ---- */

static bool table_run_write(struct table_run *table_run, struct target *target, size_t record,
                            struct err *err)
{
    struct batch_run *run = table_run->run;
    struct input_record *input = &run->records->items[record];
    const struct range *range = &run->batch->ranges[input->range];
    bool is_one_partition = table_run_has_one_partition(table_run, record);

    if (table_run->row.op == ROW_SKIP || table_run->is_dry) {
        return true;
    }
    if (target->def->dialect->is_ledger) {
        return sqlite_table_spell_times(table_run->sqlite, table_run->topic, &table_run->row,
                                        is_one_partition, err) &&
               sqlite_table_add(table_run->sqlite, target, input, &table_run->row, is_one_partition,
                                err);
    }
    fk_order_add(&table_run->fk_order, target, &table_run->row,
                 &(struct rows_origin){
                     .input = range->input, .partition = range->partition, .offset = input->offset},
                 is_one_partition);
    if (run->outbox_max > 0 && table_run->fk_order.size > (size_t)run->outbox_max) {
        run->excess = EXCESS_MEMORY;
        run->last = record;
        return err_set(err, ERR_CONTENT, 0,
                       "output.table: the rows that wait to be written need more memory than the "
                       "part of memory.max.bytes that is reserved for rows");
    }
    return true;
}

/* False: the retried record is refused. Only its topic tells that a tombstone is Debezium's. */
static bool table_run_judge_retried(struct table_run *table_run, const struct change *change,
                                    size_t at)
{
    const size_t record = table_run->order[at];
    const struct topic_target *topic = table_run->topic;
    const bool is_paired =
        table_run->is_paired != NULL && table_run->is_paired[record] && at + 1 < table_run->count;

    later_events_judge(table_run->run->later, record,
                       is_paired ? table_run->order[at + 1] : SIZE_MAX,
                       change->is_debezium || drift_is_known(&topic->drift), topic->target->def,
                       table_run->settings, &table_run->row);
    return table_run->row.fault[0] == '\0';
}

/* Learns of the source's table. False: it shares its topic with another table by accident, or it
 * may have another topic's excluded values. */
static bool table_run_observe(struct table_run *table_run, struct topic_target *topic,
                              struct change *change)
{
    const struct config *config = table_run->targets->config;
    const struct source_position since = topic->drift.source.since;
    const bool is_first = !drift_is_known(&topic->drift);
    bool is_checked;

    if (topic->target->def != NULL && config->table.types == TABLE_TYPES_DEBEZIUM) {
        change->is_debezium = true;
    }
    drift_observe(&topic->drift, change, config->table.create_columns ? topic->target->def : NULL);
    if (topic->drift.source.has_several_sources &&
        !name_clash_check(topic, &config->table, change, &table_run->row)) {
        return false;
    }
    if (config->table.exclude == NULL || !drift_is_known(&topic->drift)) {
        return true;
    }
    /* Deletes don't set `has_records`. While only they come, one check in each run is enough. */
    is_checked =
        topic->map->has_records || (change->row.json == NULL && topic->target->run_records > 0);
    if (is_checked && !is_first && !source_position_is_after(topic->drift.source.since, since)) {
        return true;
    }
    return relatives_check(table_run->targets, topic, change, is_first,
                           !table_run->is_dry && !config->group_share, &table_run->row);
}

/* For a dry run: the event is older than the source's last migration. */
static bool topic_is_newer_than(const struct topic_target *topic, const struct change *change)
{
    const int64_t time_ms = change->is_debezium ? change_source(change)->position.at.time_ms : 0;

    return time_ms > 0 && time_ms < topic->drift.source.since.time_ms;
}

/* Writes the record's row, or sets the record aside. Once DDL is needed the run will be rolled
 * back, so later records only add their missing columns. */
static bool table_run_take(struct table_run *table_run, struct change *change, size_t at,
                           struct err *err)
{
    size_t record = table_run->order[at];
    struct topic_target *topic = table_run->topic;
    struct target *target = topic->target;
    struct row *row = &table_run->row;
    const struct table_settings *settings = table_run->settings;
    bool is_usual = target->def != NULL && row_match_usual(row, target->def, change);
    bool fits;

    if (table_run->is_dry && topic_is_newer_than(topic, change)) {
        return true;
    }
    if ((!is_usual && !target_takes_form(target, settings, change, row)) ||
        (topic->map != NULL && !exclusion_check(topic->map, change, &topic->drift.source, row)) ||
        !table_run_observe(table_run, topic, change)) {
        return table_run_set_aside(table_run, record, err);
    }
    if (table_run_ends_before(table_run, change, record)) {
        return true;
    }
    if (target->def == NULL) {
        return table_run_note_missing(table_run, target, change, record, err);
    }

    alter_check_types(&target->alter, target->def, change, &topic->drift.source);
    fits = table_run_make_row(table_run, change, record, is_usual);
    if (row->has_misfit) {
        alter_check_misfits(&target->alter, target->def, row);
    }
    fits = fits && alter_check_values(&target->alter, target->def, change, row);
    if (fits) {
        table_run_note_reset(table_run, topic, change);
        output_table_check_topics(topic, row);
        output_table_follow_repeats(table_run->run, &table_run->tombstones, topic, change, row);
    }

    if ((!batch_run_is_sample(table_run->run) && near_miss_find(table_run->targets, target, row)) ||
        target->alter.is_due) {
        table_run->needs_ddl = target->needs_ddl = true;
    }
    table_run_note_extras(table_run, topic, change);
    if (target->ddl.untyped != NULL && settings->create_columns) {
        return table_run_refuse_guess(table_run, target, record, err);
    }
    if (table_run->needs_ddl) {
        return true;
    }

    if (fits && table_run->run->later != NULL) {
        fits = table_run_judge_retried(table_run, change, at);
    }
    fits = fits && target_fields_note(table_run->targets, target, change, row);
    if (fits && !table_run_write(table_run, target, record, err)) {
        return false;
    }
    if (row->fault[0] != '\0') {
        alter_warn(&target->alter, target->def, true);
        return table_run_set_aside(table_run, record, err);
    }
    target->has_run_fields |= yyjson_obj_size(change->row.json) > 0;
    target->is_headers_told = target->is_headers_told ||
                              headers_tell_left_out(target->def, settings, change->record->headers);
    if (!is_usual && target->run_records == 1 && !target_may_be_envelope(change->row.json)) {
        row_keep_usual(row, target->def, change);
    }
    return true;
}

/* A change event may fit once its table is altered. */
bool table_run_try(struct table_run *table_run, struct change *change, size_t record, void *,
                   struct err *err)
{
    return table_run->topic->target->def == NULL ||
           (table_run->settings->alter_columns && change->is_debezium) ||
           table_run_make_row(table_run, change, record, false) || table_run->row.is_table_fault ||
           table_run_set_aside(table_run, record, err);
}

/* A record that doesn't fit must not affect the order of the others. In change_order it would, if
 * its timestamp is later than that of the next record in its partition. So such records are tried
 * first, and set aside before the sorting. A fault of the table waits for the record's turn:
 * earlier records or a new column may end it. */
static bool table_run_prefilter(struct table_run *table_run, struct err *err)
{
    const struct batch_run *run = table_run->run;
    const struct input_record *items = run->records->items;
    const struct input_record *next = NULL;
    bool ok = true;

    if (run->first == run->limit || items[run->first].range == items[run->limit - 1].range) {
        return true;
    }
    for (size_t i = run->limit; ok && i-- > run->first;) {
        if (items[i].fate == RECORD_IN_BATCH && next != NULL && next->range == items[i].range &&
            next->timestamp_ms < items[i].timestamp_ms) {
            ok = table_run_visit(table_run, i, table_run_try, NULL, err);
        }
        next = items[i].fate == RECORD_IN_BATCH ? &items[i] : next;
    }
    return ok;
}

static int aside_compare(const void *a, const void *b)
{
    size_t first = ((const struct batch_aside *)a)->record;
    size_t second = ((const struct batch_aside *)b)->record;

    return (first > second) - (first < second);
}

static void table_run_sort(struct table_run *table_run)
{
    const struct batch_run *run = table_run->run;
    bool has_parents = false;

    for (size_t i = 0; i < table_run->targets->count; i++) {
        has_parents |= table_run->targets->items[i]->is_parent;
    }
    table_run->order = has_parents
                           ? change_order_by_log(run, &table_run->count)
                           : change_order(run->records, run->first, run->limit, &table_run->count);
    table_run->is_paired = change_order_join_keys(run, table_run->order, table_run->count);
}

bool table_run_init(struct table_run *table_run, struct output_table *table, struct batch_run *run,
                    struct err *err)
{
    const struct definition *definition = &run->batch->definition;
    struct targets *targets = table->targets;
    bool ok = true;

    *table_run = (struct table_run){.sqlite = table->sqlite,
                                    .run = run,
                                    .targets = targets,
                                    .settings = &targets->config->table,
                                    .resets = &table->resets,
                                    .is_dry = table->is_dry};
    table_run->inputs = mem_array(definition->input_count, sizeof(*table_run->inputs));
    for (size_t i = 0; i < definition->input_count; i++) {
        table_run->inputs[i] = targets_find_topic(targets, definition->inputs[i].topic);
        ok = ok && field_map_check_route(table_run->inputs[i]->map, err);
    }
    for (size_t i = 0; ok && table->sqlite != NULL && i < targets->count; i++) {
        struct target *target = targets->items[i];

        ok = target->asked_ms > 0 || output_table_load(table, target, err);
    }
    /* Another table's topic may be paused for this check. */
    for (size_t i = 0; ok && table->sqlite != NULL && i < run->batch->range_count; i++) {
        const struct topic_target *topic = table_run->inputs[run->batch->ranges[i].input];

        for (size_t t = 0; ok && t < topic->table_count; t++) {
            ok = target_check(targets, topic->tables[t]->target, err) ||
                 err_about(err, topic->topic);
        }
    }
    return ok;
}

void table_run_deinit(struct table_run *table_run)
{
    fk_order_finish(&table_run->fk_order);
    rows_deinit(&table_run->rows);
    row_deinit(&table_run->row);
    hashed_types_deinit(&table_run->hashed_types);
    free(table_run->tombstones.slots);
    free(table_run->is_paired);
    free(table_run->order);
    free(table_run->inputs);
    free(table_run->ends);
}

bool table_run_begin(struct output_table *table, struct batch_run *run, struct err *err)
{
    struct targets *targets = table->targets;
    struct table_run *table_run = mem_zero(sizeof(*table_run));
    bool ok = table_run_init(table_run, table, run, err) && output_table_load_sources(table, err);

    table->run = table_run;
    warnings_renew(clock_monotonic_ms());
    for (size_t i = 0; i < targets->count; i++) {
        target_begin_run(targets->items[i]);
        targets->items[i]->routed_records = 0;
    }
    if (targets->unrouted != NULL) {
        targets->unrouted->routed_records = 0;
    }
    targets_rank(targets);
    fk_order_init(&table_run->fk_order, &table_run->rows, targets, run->is_retry);
    if (!ok || !table_run_prefilter(table_run, err)) {
        return false;
    }
    table_run_sort(table_run);
    return true;
}

/* A batch is larger than the processor's cache, and its order jumps between partitions. With 20,000
 * records of 48 partitions, making the rows takes 10 to 14% less CPU time; of 3, up to 4% less. */
static PREFETCHES void table_run_prefetch(const struct table_run *table_run)
{
    const struct input_record *items = table_run->run->records->items;
    const uint32_t *later = &table_run->order[table_run->taken];

    if (table_run->taken + 2 * (size_t)RECORDS_AHEAD < table_run->count) {
        bytes_prefetch((struct bytes){.at = (const char *)&items[later[2 * (size_t)RECORDS_AHEAD]],
                                      .size = sizeof(*items)});
        __builtin_prefetch(items[later[RECORDS_AHEAD]].key.at);
        bytes_prefetch(items[later[RECORDS_AHEAD]].value);
    }
}

static bool table_run_take_checked(struct table_run *table_run, struct change *change, size_t,
                                   void *, struct err *err)
{
    const struct topic_target *topic = table_run->topic;

    return table_run_take(table_run, change, table_run->taken, err) &&
           (topic->map == NULL || field_map_check_record(topic->map, change, err) ||
            err_about(err, topic->topic));
}

bool table_run_take_some(struct table_run *table_run, size_t count_max, struct err *err)
{
    bool ok = true;

    table_run->is_taking = true;
    for (; ok && count_max > 0 && table_run->taken < table_run->count; count_max--) {
        table_run_prefetch(table_run);
        ok = table_run_visit(table_run, table_run->order[table_run->taken], table_run_take_checked,
                             NULL, err);
        table_run->taken++;
    }
    return ok;
}

/* A definition from PostgreSQL may be a second old, and lack a column that has just been added. So
 * the first such run ends as for DDL, which reads the catalog again. */
static bool table_run_check_fields(struct table_run *table_run, struct err *err)
{
    struct targets *targets = table_run->targets;
    const struct target *target = targets_find_unplaced(targets);

    targets->must_reread = target != NULL && !targets->must_reread && table_run->sqlite == NULL &&
                           !batch_run_is_sample(table_run->run);
    table_run->needs_ddl = targets->must_reread;
    return target == NULL || targets->must_reread || target_refuse_fields(targets, target, err);
}

/* Ends the run after its last record. */
static enum run_outcome table_run_end(struct table_run *table_run, struct batch_run *run)
{
    const struct targets *targets = table_run->targets;

    if (table_run->rekeyed != NULL) {
        table_run_rekey(table_run);
    }
    /* The dead-letter topics get the records in the order of their offsets. */
    if (run->aside_count > run->forced) {
        qsort(run->asides + run->forced, run->aside_count - run->forced, sizeof(*run->asides),
              aside_compare);
    }
    if (table_run->needs_ddl) {
        return table_run->ends != NULL ? RUN_NEEDS_EARLIER_END : RUN_NEEDS_DDL;
    }
    if (run->later != NULL && run->later->is_due) {
        return RUN_NEEDS_LATER_EVENTS;
    }
    fk_order_finish(&table_run->fk_order);
    targets_warn_of_entries(table_run->targets);
    targets_warn_of_cascades(table_run->targets);
    run->outbox->rows = table_run->rows;
    table_run->rows = (struct rows){0};
    for (size_t i = 0; i < targets->count; i++) {
        alter_warn(&targets->items[i]->alter, targets->items[i]->def, false);
    }
    return RUN_DONE;
}

void output_table_free_run(struct output_table *table)
{
    table_run_deinit(table->run);
    free(table->run);
    table->run = NULL;
}

bool output_table_run(struct output_table *table, struct batch_run *run, struct err *err)
{
    bool ok;

    assert(table->run == NULL || table->run->run == NULL); /* output_table_finish was called */
    if (table->run != NULL && table->run->taken != run->limit) {
        output_table_drop(table); /* the batch has more records by now */
    }
    strlist_deinit(&table->resets.due);
    batch_run_begin(run, &(struct rows){0});
    ok = table->run != NULL || table_run_begin(table, run, err);
    if (ok && table->sqlite != NULL) {
        ok = sqlite_tables_begin_run(table->sqlite, run, err) &&
             table_run_take_some(table->run, SIZE_MAX, err) &&
             (table->run->needs_ddl || sqlite_tables_flush(table->sqlite, err));
        sqlite_tables_end_run(table->sqlite);
    } else if (ok) {
        ok = table_run_take_some(table->run, SIZE_MAX, err);
    }
    ok = ok && (table->run->needs_ddl || table_run_check_fields(table->run, err));
    ok = ok && targets_check_side_effects(table->targets, err);
    if (ok) {
        run->outcome = table_run_end(table->run, run);
    }
    free(table->ends);
    table->ends = table->run->ends;
    table->run->ends = NULL;
    output_table_free_run(table);
    return ok;
}

bool output_table_collect_refused(struct output_table *table, const struct err *why,
                                  struct buffer *refused)
{
    return table != NULL && table->sqlite != NULL &&
           sqlite_tables_collect_refused(table->sqlite, why, refused);
}

const size_t *output_table_batch_ends(const struct output_table *table)
{
    return table->ends;
}
