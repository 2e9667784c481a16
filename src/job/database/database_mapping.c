/* The job's row has the mapping (table/target/stored_mapping.h), and decides.
 *
 * A job that runs alone changes it after the batch that an earlier process has staged, whose rows
 * have the old names. The ledger has a copy, which goes into the row with each batch.
 *
 * A member changes it only at its start, and while the group has no other process. That takes
 * all partitions from their owners. A member that the group has lost must then acquire them again,
 * and each member compares the mapping after it has acquired any. */
#include "job/database/database_internal.h"

#include "job/database/database_columns.h"
#include "kafka/group_members.h"
#include "ledger/ledger_state.h"
#include "postgres/postgres_offset.h"

#define MEMBERS_ADVICE                                                                             \
    "All processes of the job need the same mapping. To change it, stop them all, and wait until " \
    "they have left the group (session.timeout.ms at most)"

/* ---- the catalog ---- */

static bool columns_describe(void *arg, const char *name, struct table_def **def_out,
                             struct err *err)
{
    const struct database_columns *columns = arg;
    unsigned form;
    struct table_def *def;

    if (!postgres_tables_find(columns->tables, columns->postgres, name, &def, err) ||
        !output_table_find_form(columns->pipeline->table, name, &form, err)) {
        return false;
    }
    *def_out = def == NULL ? NULL : table_def_new(def->text);
    if (*def_out != NULL) {
        (*def_out)->form = form;
    }
    return true;
}

static bool columns_have_values(void *arg, const struct table_def *def, const struct column *column,
                                bool *has_out, struct err *err)
{
    const struct database_columns *columns = arg;

    return postgres_table_has_values(columns->postgres, def, column, has_out, err);
}

struct table_catalog database_columns_catalog(struct database_columns *columns)
{
    return (struct table_catalog){
        .arg = columns, .describe = columns_describe, .has_values = columns_have_values};
}

bool database_columns_check_moves(struct database_columns *columns,
                                  const struct postgres_mapping *stored, struct err *err)
{
    const struct table_catalog catalog = database_columns_catalog(columns);
    struct output_table *table = columns->pipeline->table;

    return !stored->has_rows ||
           stored_mapping_check_same(output_table_targets(table)->config, stored->text, "", err) ||
           (database_columns_read_routes(columns, false, err) &&
            output_table_check_moves(table, stored->text, &catalog, err));
}

/* ---- the job's row ---- */

bool database_check_mapping(struct database *database, struct err *err)
{
    const struct config *config = database->job->runtime.config;
    struct postgres_mapping stored = {0};
    bool ok = config->output_table == NULL ||
              (postgres_job_read_mapping(database->postgres, config->job_name, &stored, err) &&
               (stored.text == NULL ||
                stored_mapping_check_same(config, stored.text, MEMBERS_ADVICE, err)));

    free(stored.text);
    return ok;
}

static bool database_find_other_member(struct database *database, bool *is_there_out,
                                       struct err *err)
{
    struct runtime *runtime = &database->job->runtime;
    struct patience patience = loop_patience(&runtime->loop, -1);
    rd_kafka_event_t *members;

    if (!group_members_ask(runtime->admin[SIDE_INPUTS], runtime->config->group_id, &patience,
                           &members, err)) {
        return false;
    }
    *is_there_out = false;
    for (size_t i = 0; i < group_members_count(members); i++) {
        const rd_kafka_MemberDescription_t *member = group_members_at(members, i);

        *is_there_out |= group_members_is_process(member) &&
                         strcmp(rd_kafka_MemberDescription_group_instance_id(member),
                                runtime->identity->uuid) != 0;
    }
    rd_kafka_event_destroy(members);
    return true;
}

static bool database_change_mapping(struct database *database,
                                    const struct postgres_mapping *stored, struct err *err)
{
    struct database_columns columns = database_columns(database);
    bool has_others = false;

    if (database->is_shared && !database_find_other_member(database, &has_others, err)) {
        return false;
    }
    if (has_others) { /* one of them may just have made the same change */
        return database_check_mapping(database, err);
    }
    return database_columns_check_moves(&columns, stored, err) &&
           postgres_job_put_mapping(database->postgres, database->job->runtime.config->job_name,
                                    database->mapping, database->is_shared, err);
}

static bool database_store_mapping(void *arg, struct err *err)
{
    const struct database *database = arg;
    struct runtime *runtime = &database->job->runtime;

    return ledger_state_put(runtime->ledger, STATE_MAPPING, "", database->mapping,
                            clock_wall_ms(&runtime->clock), err);
}

static bool database_mapping_attempt(struct database *database, void *arg, struct err *err)
{
    struct targets *targets = arg;
    struct postgres_mapping stored;
    bool ok;

    if (!database_reach(database, err) ||
        !postgres_job_read_mapping(database->postgres, targets->config->job_name, &stored, err)) {
        return false;
    }
    free(database->mapping);
    database->mapping = stored_mapping_write(targets->config, stored.has_rows ? stored.text : "");
    targets->hides_moves = stored_mapping_hides_moves(database->mapping);
    ok = stored.text == NULL || strcmp(stored.text, database->mapping) == 0 ||
         database_change_mapping(database, &stored, err);
    free(stored.text);
    return ok;
}

bool database_agree_on_mapping(struct database *database, struct err *err)
{
    struct runtime *runtime = &database->job->runtime;
    struct targets *targets = output_table_targets(database->job->pipeline->table);
    struct patience patience = stage_patience(database->job);
    char *noted = NULL;
    bool ok;

    if (targets == NULL || database->mapping != NULL) {
        return true;
    }
    postgres_wait_with(database->postgres, patience);
    ok = database_keep_trying(database, database_mapping_attempt, targets, &patience, err) &&
         runtime_commit_warnings(runtime, 0, err) && /* the next start sees no change */
         ledger_state_find(runtime->ledger, STATE_MAPPING, "", &noted, err) &&
         (database->mapping == NULL || strcmp(noted != NULL ? noted : "", database->mapping) == 0 ||
          runtime_transaction(runtime, database_store_mapping, database, err));
    free(noted);
    return ok;
}

/* Members that all start with a new mapping must not take each other for old ones. */
bool database_before_joining(struct database *database, struct err *err)
{
    if (database->job->pipeline->table == NULL) {
        return true;
    }
    postgres_wait_with(database->postgres, stage_patience(database->job));
    if (!database_reach(database, err)) {
        postgres_disconnect(database->postgres);
        return err->kind == ERR_TEMPORARY || err->kind == ERR_DECISION; /* it is tried again */
    }
    return database_agree_on_mapping(database, err);
}
