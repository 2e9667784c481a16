/* The ledger's side of the stored mapping (table/stored_mapping.h) and of near misses. */
#include "output_table/output_table_internal.h"

#include "config/config_inputs.h"
#include "ledger/ledger_origin.h"
#include "ledger/ledger_state.h"
#include "table/near_miss.h"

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

bool output_table_is_of_0_3(struct output_table *table, const char *name, bool *is_out,
                            struct err *err)
{
    enum ledger_origin origin = ORIGIN_TODAY;
    bool ok = ledger_origin_of_table(table->ledger, name, true, &origin, err);

    *is_out = origin != ORIGIN_TODAY;
    return ok;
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

bool output_table_judge_near_misses(struct output_table *table, const struct table_catalog *catalog,
                                    bool has_shared_batch, struct err *err)
{
    bool ok = true;

    for (size_t i = 0; ok && i < table->targets->count; i++) {
        struct target *target = table->targets->items[i];
        bool has_batch;

        ok = target->near_miss.field == NULL ||
             (output_table_has_batch(table, &target->topics, &has_batch, err) &&
              near_miss_judge(table->targets, target, has_batch || has_shared_batch, catalog, err));
    }
    return ok;
}
