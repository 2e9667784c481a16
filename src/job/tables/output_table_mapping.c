/* The ledger's side of the stored mapping (table/target/stored_mapping.h) and of near misses. */
#include "job/tables/output_table_internal.h"

#include "config/config_inputs.h"
#include "ledger/ledger_form.h"
#include "ledger/ledger_state.h"
#include "table/target/near_miss.h"

/* A table's value is "none" while its records have brought only deletes and bad records. */
#define STATE_UPSERTS "upserts"

bool output_table_check_moves(struct output_table *table, const char *stored,
                              const struct table_catalog *catalog, struct err *err)
{
    const struct config *config = table->targets->config;
    struct targets *targets = targets_new(config);
    struct ledger_inputs inputs = {0};
    bool ok = ledger_inputs_load(table->ledger, &inputs, err);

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
    struct ledger_inputs inputs;

    if (!ledger_inputs_load(table->ledger, &inputs, err)) {
        return false;
    }
    *has_out = false;
    for (size_t i = 0; i < inputs.count; i++) {
        const struct ledger_input *input = &inputs.items[i];

        *has_out |= input->next_offset != input->began_offset &&
                    (topics == NULL || strlist_has(topics, input->topic));
    }
    ledger_inputs_deinit(&inputs);
    return true;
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

bool output_table_note_upserts(struct output_table *table, const struct batch_run *run,
                               struct err *err)
{
    bool ok = true;

    for (size_t i = 0; ok && i < run->batch->range_count; i++) {
        const struct range *range = &run->batch->ranges[i];
        struct target *target =
            targets_find(table->targets, run->batch->definition.inputs[range->input].topic);
        char *state = NULL;

        if (target->has_upsert || range->from == range->until) {
            continue;
        }
        ok = ledger_state_find(table->ledger, STATE_UPSERTS, target->name, &state, err);
        if (ok && target->warnings.last_record > 0) {
            target->has_upsert = state == NULL || strcmp(state, "none") != 0;
            ok = target->has_upsert || ledger_state_put(table->ledger, STATE_UPSERTS, target->name,
                                                        "some", run->time_ms, err);
        } else if (ok && state == NULL) {
            ok = output_table_has_batch(table, &target->topics, &target->has_upsert, err) &&
                 (target->has_upsert || ledger_state_put(table->ledger, STATE_UPSERTS, target->name,
                                                         "none", run->time_ms, err));
        }
        free(state);
    }
    return ok;
}

bool output_table_has_upsert(const struct output_table *table, const struct target *target,
                             bool *has_out, struct err *err)
{
    char *state = NULL;
    bool ok = ledger_state_find(table->ledger, STATE_UPSERTS, target->name, &state, err);

    *has_out = false;
    if (ok && (state == NULL || strcmp(state, "none") != 0)) {
        ok = output_table_has_batch(table, &target->topics, has_out, err);
    }
    free(state);
    return ok;
}

bool output_table_judge_near_misses(struct output_table *table, const struct table_catalog *catalog,
                                    struct err *err)
{
    bool ok = true;

    for (size_t i = 0; ok && i < table->targets->count; i++) {
        struct target *target = table->targets->items[i];
        bool has_upsert = target->near_miss.has_shared_batch;

        /* A member's ledger keeps nothing of a run, so only the database can tell. */
        ok = target->near_miss.field == NULL ||
             ((config_shares_database(table->targets->config) ||
               output_table_has_upsert(table, target, &has_upsert, err)) &&
              near_miss_judge(table->targets, target, has_upsert, catalog, err));
    }
    return ok;
}
