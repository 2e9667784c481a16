/* `forget` lets the job read a recreated topic only once the old topic's rows are safe
 * (table/def/old_offsets.h). A restore may undo that. Until the next batch it passes the progress
 * check. So the job looks at the rows itself while oncesink_job has the old topic's id. */
#include "job/database/database_internal.h"

#include "config/config_inputs.h"
#include "job/database/database_columns.h"
#include "postgres/postgres_lookup.h"
#include "table/def/old_offsets.h"

#include <stdlib.h>

/* `found`: the job's row. If the role may not read the table, `forget` has warned. */
static bool old_rows_exist(struct database *database, const struct postgres_job *found,
                           const struct table_def *def, const char *condition, bool *exist_out,
                           struct err *err)
{
    struct postgres *postgres = database->postgres;
    struct postgres_job later;

    if (!postgres_lookup_may_read(postgres, def, exist_out, err) ||
        (*exist_out && !postgres_lookup_any(postgres, def, condition, exist_out, err)) ||
        !postgres_job_read(postgres, database->job->runtime.config->job_name, false, &later, err)) {
        return false;
    }
    /* An earlier connection's COMMIT may have added rows of the new topic meanwhile. */
    *exist_out &= later.written.batch == found->written.batch;
    return true;
}

static bool old_rows_check_table(struct database *database, const struct postgres_job *found,
                                 const char *topic, struct target *target, struct err *err)
{
    const struct database_columns columns = database_columns(database);
    struct targets *targets = output_table_targets(database->job->pipeline->table);
    enum offset_use use;
    char *condition;
    bool exist = false;
    bool ok;

    if (!database_columns_load_target(&columns, target, err)) {
        return false;
    }
    use = old_offsets_use(target->def, targets->config->table.version);
    if (use < OFFSET_IS_VERSION) {
        return true;
    }
    condition = old_offsets_condition(target->def, use, topic);
    ok = old_rows_exist(database, found, target->def, condition, &exist, err);
    free(condition);
    if (!ok) {
        return err_wrap(err, "input '%s' was recreated, and the old rows of %s can't be checked",
                        topic, target->def->name);
    }
    if (!exist) {
        return true;
    }
    (void)old_offsets_refuse(target->def, use, topic, columns.wall_ms, err);
    return err_wrap(err, "input '%s' was recreated", topic);
}

static bool old_rows_check_topic(struct database *database, const struct postgres_job *found,
                                 const char *name, struct err *err)
{
    const struct database_columns columns = database_columns(database);
    const struct topic_target *topic =
        targets_find_topic(output_table_targets(columns.pipeline->table), name);
    bool ok = database_columns_read_routes(&columns, false, err);

    for (size_t i = 0; ok && i < topic->table_count; i++) {
        ok = old_rows_check_table(database, found, name, topic->tables[i]->target, err);
    }
    return ok;
}

bool database_check_old_rows(struct database *database, struct postgres_job *found, struct err *err)
{
    const struct runtime *runtime = &database->job->runtime;
    struct ledger_inputs then = {0};
    struct ledger_inputs now = {0};
    bool ok;

    if (output_table_targets(database->job->pipeline->table) == NULL) {
        return true;
    }
    ok = postgres_job_read_inputs(database->postgres, runtime->config->job_name, found, &then,
                                  err) &&
         ledger_inputs_load(runtime->ledger, &now, err);
    for (size_t i = 0; ok && i < now.count; i++) {
        const struct ledger_input *input = &now.items[i];
        const int64_t at = input->partition == 0 ? ledger_inputs_find(&then, input->topic, 0) : -1;

        ok = at < 0 || !config_inputs_has(runtime->config, input->topic) ||
             !ledger_input_is_other_topic(&then.items[at], input) ||
             old_rows_check_topic(database, found, input->topic, err);
    }
    ledger_inputs_deinit(&now);
    ledger_inputs_deinit(&then);
    return ok;
}
