/* The ledger's side of the stored mapping (table/target/stored_mapping.h) and of near misses. */
#include "job/tables/output_table_internal.h"

#include "config/config_inputs.h"
#include "config/config_table.h"
#include "ledger/ledger_form.h"
#include "ledger/ledger_skipped.h"
#include "ledger/ledger_state.h"
#include "table/target/near_miss.h"
#include "table/target/routes.h"
#include "table/target/target_begin.h"

/* A table's value is "none" while its records have brought only deletes and bad records. A route's
 * table may get its first record at any time, so there no value means the same. */
#define STATE_UPSERTS "upserts"

bool output_table_check_moves(struct output_table *table, const char *stored,
                              const struct table_catalog *catalog, struct err *err)
{
    const struct config *config = table->targets->config;
    struct targets *targets = targets_new(config);
    struct ledger_inputs inputs = {0};
    bool ok = ledger_inputs_load(table->ledger, &inputs, err);

    for (size_t i = 0; i < table->targets->created.count; i += 2) {
        routes_note_created(targets, table->targets->created.items[i],
                            table->targets->created.items[i + 1]);
    }
    for (size_t i = 0; i < inputs.count; i++) { /* patterns may have found nothing yet */
        if (config_inputs_has(config, inputs.items[i].topic)) {
            (void)targets_find(targets, inputs.items[i].topic);
        }
    }
    ok = ok && stored_mapping_check_moves(targets, stored, catalog, err);
    ledger_inputs_deinit(&inputs);
    targets_free(targets);
    return ok;
}

bool output_table_find_form(struct output_table *table, const char *name, unsigned *form_out,
                            struct err *err)
{
    return ledger_form_find(table->ledger, name, table->sqlite == NULL, form_out, err);
}

/* The ledger knows a batch with records of these topics; NULL = of any. */
static bool output_table_has_batch(const struct output_table *table, const struct strlist *topics,
                                   bool *has_out, struct err *err)
{
    struct ledger_inputs inputs = {0};
    bool ok = ledger_inputs_load(table->ledger, &inputs, err);

    *has_out = false;
    for (size_t i = 0; ok && !*has_out && i < inputs.count; i++) {
        ok = (topics != NULL && !strlist_has(topics, inputs.items[i].topic)) ||
             ledger_skipped_has_read(table->ledger, &inputs.items[i], has_out, err);
    }
    ledger_inputs_deinit(&inputs);
    return ok;
}

bool output_table_store_mapping(struct output_table *table, int64_t wall_ms, struct err *err)
{
    const struct table_catalog catalog = sqlite_tables_catalog(table->sqlite);
    char *found = NULL;
    bool has_batch = false;
    bool ok = ledger_state_find(table->ledger, STATE_MAPPING, "", &found, err) &&
              output_table_has_batch(table, NULL, &has_batch, err);
    const char *stored = found != NULL ? found : "";
    char *text = stored_mapping_write(table->targets->config, has_batch ? stored : "");

    if (ok && strcmp(text, stored) != 0) {
        ok = (!has_batch || output_table_check_moves(table, stored, &catalog, err)) &&
             ledger_state_put(table->ledger, STATE_MAPPING, "", text, wall_ms, err);
    }
    table->targets->hides_moves = stored_mapping_hides_moves(text);
    free(text);
    free(found);
    return ok;
}

/* No delete creates a table. But a table that was only renamed would miss the delete. */
static bool output_table_check_missing(const struct output_table *table,
                                       const struct target *target, struct err *err)
{
    bool is_gone = target->has_upsert; /* a member has asked the database */

    if (!config_shares_database(table->targets->config) &&
        !output_table_has_upsert(table, target, &is_gone, err)) {
        return false;
    }
    if (!is_gone) {
        return true;
    }
    err_set(err, ERR_SETTINGS, 0,
            "the table %s doesn't exist, but " TARGET_IS_LATE ". Otherwise create it, or add '%s' "
            "to input.topics.exclude",
            target->name, target->topics.items[0]);
    return target_blame(target, err);
}

static bool output_table_note_upsert(struct output_table *table, struct target *target,
                                     int64_t time_ms, struct err *err)
{
    char *state = NULL;
    bool ok;

    /* A route's table is missed only if it would lose deletes. Otherwise its next record tells. */
    if (target->def == NULL &&
        (target->route == NULL || table->targets->config->table.key != TABLE_KEY_NONE) &&
        !output_table_check_missing(table, target, err)) {
        return false;
    }
    if (target->has_upsert || (target->route != NULL && !target->has_run_fields)) {
        return true;
    }
    ok = ledger_state_find(table->ledger, STATE_UPSERTS, target->name, &state, err);
    if (ok && target->has_run_fields) {
        target->has_upsert = state == NULL ? target->route == NULL : strcmp(state, "none") != 0;
        ok = target->has_upsert ||
             ledger_state_stage(table->ledger, STATE_UPSERTS, target->name, "some", time_ms, err);
    } else if (ok && state == NULL) {
        ok = output_table_has_batch(table, &target->topics, &target->has_upsert, err) &&
             (target->has_upsert ||
              ledger_state_stage(table->ledger, STATE_UPSERTS, target->name, "none", time_ms, err));
    }
    free(state);
    return ok;
}

bool output_table_note_upserts(struct output_table *table, const struct batch_run *run,
                               struct err *err)
{
    bool ok = true;

    for (size_t i = 0; ok && i < run->batch->range_count; i++) {
        const struct range *range = &run->batch->ranges[i];
        const struct topic_target *topic =
            targets_find_topic(table->targets, run->batch->definition.inputs[range->input].topic);

        for (size_t t = 0; ok && range->from < range->until && t < topic->table_count; t++) {
            struct target *target = topic->tables[t]->target;

            ok = !target_is_ours(target) ||
                 output_table_note_upsert(table, target, run->time_ms, err);
        }
    }
    return ok;
}

bool output_table_has_upsert(const struct output_table *table, const struct target *target,
                             bool *has_out, struct err *err)
{
    char *state = NULL;
    bool ok = ledger_state_find(table->ledger, STATE_UPSERTS, target->name, &state, err);

    *has_out = false;
    if (ok && (state == NULL ? target->route == NULL : strcmp(state, "none") != 0)) {
        ok = output_table_has_batch(table, &target->topics, has_out, err);
    }
    free(state);
    return ok;
}

/* The events so far tell of their source's table, and none of them was a snapshot's. */
static bool topic_lacks_snapshot(const struct topic_target *topic)
{
    const struct source_table *source = &topic->drift.source;

    return drift_is_known(&topic->drift) && source->table != NULL && source->table[0] != '\0' &&
           source->snapshot.time_ms == 0;
}

bool output_table_check_expired(const struct output_table *table, const struct target *target,
                                struct err *err)
{
    const struct config *config = table->targets->config;
    struct ledger_inputs inputs = {0};
    bool ok;

    /* A log of events needs no snapshot. A member may begin where another process has stopped. */
    if (config->table.key == TABLE_KEY_NONE || config->table.rules == TABLE_RULES_APPEND ||
        config->table.route != NULL || config->group_share || target->is_compacted ||
        config->given == NULL ||
        config_row_given(config, config_row("auto.offset.reset"))->origin != NULL) {
        return true;
    }
    ok = ledger_inputs_load(table->ledger, &inputs, err);
    for (size_t i = 0; ok && i < inputs.count; i++) {
        const struct ledger_input *input = &inputs.items[i];

        if (input->began_offset > 0 && strlist_has(&target->topics, input->topic) &&
            topic_lacks_snapshot(targets_find_topic(table->targets, input->topic))) {
            err_set(err, ERR_SETTINGS, 0,
                    "the first events of '%s'[%d] have expired, and the remaining events don't "
                    "begin with a snapshot, so the new table %s would lack rows. To get all rows, "
                    "first let Debezium take a new snapshot; skip this step if missing rows are "
                    "acceptable. Then set: input.start = earliest",
                    input->topic, (int)input->partition, target->name);
            ok = err_about(err, input->topic);
        }
    }
    ledger_inputs_deinit(&inputs);
    return ok;
}

static bool target_check_empty(struct target *target, const struct table_catalog *catalog,
                               struct err *err)
{
    bool has_rows = false;

    if (target->must_be_empty_at == 0) {
        return true;
    }
    if (!catalog->has_values(catalog->arg, target->def, NULL, &has_rows, err)) {
        return false;
    }
    if (has_rows) {
        err_set(err, ERR_DECISION, 0,
                "%s has no key and already has rows, so the new snapshot in topic '%s' would "
                "duplicate these rows. If the snapshot has only some of the rows, or other writers "
                "fill the table too, first see oncesink-debezium(7), 'A snapshot without a key'. "
                "Otherwise run: DELETE FROM %s",
                target->name, target->topics.items[0], target->def->name);
        return target_blame(target, err);
    }
    target->was_empty_at = target->must_be_empty_at;
    return true;
}

bool output_table_judge_near_misses(struct output_table *table, const struct table_catalog *catalog,
                                    struct err *err)
{
    bool ok = true;

    for (size_t i = 0; ok && i < table->targets->count; i++) {
        struct target *target = table->targets->items[i];

        ok = target->near_miss.field == NULL ||
             near_miss_judge(table->targets, target, catalog, err) || target_blame(target, err);
        ok = ok && target_check_empty(target, catalog, err);
    }
    return ok && output_table_judge_resets(table, catalog, err);
}
