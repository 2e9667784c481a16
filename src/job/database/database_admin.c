#include "job/database/database_admin.h"

#include "base/failpoint.h"
#include "base/mem.h"
#include "base/strbuf.h"
#include "job/database/database_columns.h"
#include "postgres/postgres_source.h"
#include "postgres/postgres_write.h"

#include <inttypes.h>
#include <stdlib.h>

enum { RETRY_MS = 500 };

struct database_admin {
    const struct config *config;
    struct postgres *postgres;
    struct postgres_tables tables;
};

struct database_admin *database_admin_new(const struct config *config, struct patience patience)
{
    struct database_admin *admin = mem_zero(sizeof(*admin));

    admin->config = config;
    admin->postgres = postgres_new(config);
    postgres_wait_with(admin->postgres, patience);
    return admin;
}

void database_admin_free(struct database_admin *admin)
{
    if (admin != NULL) {
        postgres_tables_deinit(&admin->tables);
        postgres_free(admin->postgres);
        free(admin);
    }
}

bool database_admin_ask(struct database_admin *admin, struct ledger *ledger, bool beside,
                        struct database_progress *progress, struct err *err)
{
    return postgres_connect(admin->postgres, err) &&
           database_progress_ask(progress, admin->postgres, admin->config->job_name, ledger, beside,
                                 err);
}

bool database_admin_await_commits(struct database_admin *admin, struct err *err)
{
    struct postgres *postgres = admin->postgres;
    const char *job = admin->config->job_name;
    struct postgres_job found;
    bool ok =
        postgres_connect(postgres, err) && postgres_job_read(postgres, job, false, &found, err);

    if (ok && found.has_table) {
        ok = postgres_job_begin(postgres, job, NULL, &found, err) &&
             (!found.is_shared || postgres_offset_lock(postgres, job, err));
    }
    postgres_disconnect(postgres);
    return ok;
}

const char *database_admin_name(const struct database_admin *admin)
{
    return postgres_name(admin->postgres);
}

bool database_admin_read_inputs(struct database_admin *admin, struct database_progress *progress,
                                struct ledger_inputs *inputs_out, struct err *err)
{
    return postgres_job_read_inputs(admin->postgres, admin->config->job_name, &progress->found,
                                    inputs_out, err);
}

bool database_admin_read_facts(struct database_admin *admin, char **json_out, struct err *err)
{
    return postgres_job_read_facts(admin->postgres, admin->config->job_name, json_out, err);
}

bool database_admin_jump(struct database_admin *admin, struct ledger *ledger,
                         const struct ledger_inputs *inputs, struct err *err)
{
    struct postgres *postgres = admin->postgres;
    const char *job = admin->config->job_name;
    struct database_progress progress = {0};
    struct ledger_repeats repeats;

    return ledger_database_repeats(ledger, &repeats, err) &&
           postgres_job_begin(postgres, job, NULL, &progress.found, err) &&
           database_progress_judge(&progress, ledger, err) &&
           database_progress_check(&progress, admin->config, ledger, postgres_name(postgres),
                                   err) &&
           failpoint("skip-row-locked", err) &&
           postgres_job_commit_offsets(postgres, job, inputs, repeats.reread, err);
}

bool database_admin_forget_job(struct database_admin *admin, struct err *err)
{
    return postgres_job_delete(admin->postgres, admin->config->job_name, err);
}

static bool admin_find_input(struct database_admin *admin, const char *topic, bool *has_out,
                             struct err *err)
{
    struct postgres *postgres = admin->postgres;
    const char *job = admin->config->job_name;
    struct shared_offsets offsets = {0};
    struct ledger_inputs inputs = {0};
    struct postgres_job found;
    bool ok = postgres_connect(postgres, err) &&
              postgres_job_read(postgres, job, false, &found, err) &&
              (found.is_shared ? postgres_offset_read(postgres, job, &offsets, err)
                               : postgres_job_read_inputs(postgres, job, &found, &inputs, err));

    *has_out =
        shared_offsets_find(&offsets, topic, 0) != NULL || ledger_inputs_count(&inputs, topic) > 0;
    shared_offsets_deinit(&offsets);
    ledger_inputs_deinit(&inputs);
    postgres_disconnect(postgres);
    return ok;
}

bool database_has_input(const struct config *config, const char *topic,
                        const struct patience *patience, bool *has_out, struct err *err)
{
    struct database_admin *admin = database_admin_new(config, *patience);
    struct wait wait;
    bool ok;

    wait_init(&wait, patience);
    do {
        ok = admin_find_input(admin, topic, has_out, err);
    } while (!ok && err->kind == ERR_TEMPORARY && patience->timeout_ms < 0 &&
             wait_pause(&wait, RETRY_MS, err));
    database_admin_free(admin);
    return ok;
}

bool database_lacks_batch(const struct config *config, struct ledger *ledger,
                          const struct patience *patience, bool *lacks_out, struct err *err)
{
    struct database_admin *admin = database_admin_new(config, *patience);
    struct database_progress progress = {0};
    struct wait wait;
    bool ok;

    wait_init(&wait, patience);
    do {
        ok = database_admin_ask(admin, ledger, true, &progress, err);
        postgres_disconnect(admin->postgres);
    } while (!ok && err->kind == ERR_TEMPORARY && patience->timeout_ms < 0 &&
             wait_pause(&wait, RETRY_MS, err));
    database_admin_free(admin);
    *lacks_out = ok && progress.verdict == ROWS_LEVEL;
    return ok;
}

/* ---- a shared job ---- */

bool database_admin_ask_shared(struct database_admin *admin, struct database_shared *state,
                               struct err *err)
{
    struct postgres *postgres = admin->postgres;
    const char *job = admin->config->job_name;

    if (!postgres_connect(postgres, err) ||
        !postgres_job_read(postgres, job, false, &state->job, err) ||
        !postgres_offset_find_tables(postgres, &state->has_tables, err)) {
        return false;
    }
    return !state->has_tables || (postgres_offset_read(postgres, job, &state->offsets, err) &&
                                  postgres_aside_count(postgres, job, &state->entries, err));
}

bool database_admin_choose(struct database_admin *admin, const struct ledger_record *which,
                           bool want, void (*each)(void *arg, const char *reason, int64_t count),
                           void *arg, struct err *err)
{
    return postgres_aside_choose(admin->postgres, admin->config->job_name, which, want, each, arg,
                                 err);
}

bool database_admin_skip(struct database_admin *admin, const struct ledger_record *record,
                         const char *reason, struct err *err)
{
    const struct aside_entry entry = {
        .record = *record, .reason = reason, .refused_row.size = -1, .packed_row.size = -1};

    return postgres_aside_send(admin->postgres, admin->config->job_name, "skip", &entry, err) &&
           postgres_finish(admin->postgres, err);
}

bool database_admin_move(struct database_admin *admin, const struct shared_offsets *offsets,
                         const char *forgotten, struct err *err)
{
    struct postgres *postgres = admin->postgres;
    const char *job = admin->config->job_name;
    struct postgres_job found;
    bool ok;

    if (!postgres_job_read(postgres, job, false, &found, err) ||
        (!found.has_table && !postgres_job_make_table(postgres, err)) ||
        !postgres_offset_make_tables(postgres, err) ||
        !postgres_job_begin(postgres, job, NULL, &found, err)) {
        return false;
    }
    if (!found.is_shared && found.written.batch > 0) {
        return err_set(err, ERR_DECISION, 0, DATABASE_NOT_SHARED, postgres_name(postgres));
    }
    if (!postgres_offset_lock(postgres, job, err)) {
        return false;
    }
    if (forgotten != NULL) {
        ok = postgres_offset_delete(postgres, job, forgotten, err) &&
             postgres_aside_leave_topic(postgres, job, forgotten, err);
    } else {
        ok = postgres_aside_delete_from(postgres, job, offsets, err);
    }
    return ok && postgres_offset_put(postgres, job, offsets, err) &&
           postgres_job_commit_shared(postgres, job, PARTITIONED_KEY_RECORD, NULL, err);
}

/* ---- the rules of output.table ---- */

static struct database_columns admin_columns(struct database_admin *admin,
                                             struct pipeline *pipeline)
{
    return (struct database_columns){.postgres = admin->postgres,
                                     .tables = &admin->tables,
                                     .pipeline = pipeline,
                                     .is_shared = config_shares_database(admin->config)};
}

static bool admin_check_moves(struct database_admin *admin, struct pipeline *pipeline,
                              struct err *err)
{
    struct database_columns columns = admin_columns(admin, pipeline);
    struct postgres_mapping stored = {0};
    bool ok = postgres_job_read_mapping(admin->postgres, admin->config->job_name, &stored, err) &&
              database_columns_check_moves(&columns, &stored, err);

    free(stored.text);
    return ok;
}

/* The rules about two tables need all definitions. A table that is refused waits for its turn. */
bool database_admin_begin_rules(struct database_admin *admin, struct pipeline *pipeline,
                                struct err *err)
{
    const struct database_columns columns = admin_columns(admin, pipeline);

    return (postgres_is_connected(admin->postgres) || postgres_connect(admin->postgres, err)) &&
           admin_check_moves(admin, pipeline, err) &&
           (database_columns_load(&columns, NULL, err) || err->kind == ERR_SETTINGS ||
            err->kind == ERR_DECISION);
}

bool database_admin_load_target(struct database_admin *admin, struct pipeline *pipeline,
                                struct target *target, struct err *err)
{
    const struct database_columns columns = admin_columns(admin, pipeline);

    return database_columns_load_target(&columns, target, err);
}

bool database_admin_judge_ddl(struct database_admin *admin, struct pipeline *pipeline,
                              struct target *target, struct err *err)
{
    struct database_columns columns = admin_columns(admin, pipeline);
    const struct table_catalog catalog = database_columns_catalog(&columns);

    /* Until the job's first start as a shared one, only its ledger knows what it has written. */
    return (!columns.is_shared ||
            postgres_offset_find_tables(admin->postgres, &columns.is_shared, err)) &&
           output_table_judge_near_misses(pipeline->table, &catalog, err) &&
           database_columns_find_types(admin->postgres, &target->ddl, err) &&
           database_columns_claim(&columns, target, err) &&
           (target->def != NULL || !admin->config->table.create_tables ||
            database_columns_check_new_table(&columns, target, err));
}

bool database_admin_try_create(struct database_admin *admin, const struct target *target,
                               const char *statement, struct err *err)
{
    const bool ok = postgres_run(admin->postgres, mem_text("BEGIN"), err) &&
                    database_columns_run(admin->postgres, target, statement, err);
    struct err second;

    return postgres_run(admin->postgres, mem_text("ROLLBACK"), ok ? err : &second) && ok;
}

bool database_admin_each_aside(struct database_admin *admin, const struct ledger_record *from,
                               void (*each)(void *arg, int64_t offset), void *arg, struct err *err)
{
    bool has_tables;

    return postgres_offset_find_tables(admin->postgres, &has_tables, err) &&
           (!has_tables ||
            postgres_aside_each(admin->postgres, admin->config->job_name, from, each, arg, err));
}

/* ---- a dry run ---- */

bool database_admin_dry_run(struct database_admin *admin, struct pipeline *pipeline,
                            const struct database_progress *progress, struct err *err)
{
    bool is_shared = config_shares_database(admin->config);
    const struct database_columns columns = admin_columns(admin, pipeline);

    if ((pipeline->table != NULL && !admin_check_moves(admin, pipeline, err)) ||
        !database_columns_load(&columns, NULL, err) ||
        !postgres_run(admin->postgres, mem_text("BEGIN"), err)) {
        return false;
    }
    if (!progress->found.has_table && !postgres_job_make_table(admin->postgres, err)) {
        return false;
    }
    if (is_shared && (!postgres_offset_make_tables(admin->postgres, err) ||
                      !postgres_offset_try(admin->postgres, err))) {
        return false;
    }
    if (admin->config->source_database != NULL && pipeline->table != NULL &&
        !postgres_source_try(admin->postgres, err)) {
        return false;
    }
    return postgres_job_try(admin->postgres, err);
}

bool database_admin_find_table(struct database_admin *admin, const char *name,
                               struct table_def **def_out, struct err *err)
{
    return postgres_tables_need(&admin->tables, admin->postgres, name, def_out, err);
}

bool database_admin_try_rows(struct database_admin *admin, struct table_def *def,
                             const struct rows_table *rows, struct err *err)
{
    return postgres_write(admin->postgres, &(struct postgres_rows){.def = def, .rows = rows}, err);
}

/* ---- for --check=rows ---- */

bool database_admin_load_tables(struct database_admin *admin, struct pipeline *pipeline,
                                struct err *err)
{
    const struct database_columns columns = {
        .postgres = admin->postgres, .tables = &admin->tables, .pipeline = pipeline};

    return postgres_connect(admin->postgres, err) && database_columns_load(&columns, NULL, err);
}

bool database_admin_may_read(struct database_admin *admin, const struct table_def *def,
                             bool *may_out, struct err *err)
{
    return postgres_lookup_may_read(admin->postgres, def, may_out, err);
}

bool database_admin_has_rows(struct database_admin *admin, const struct table_def *def,
                             const char *where, bool *has_out, struct err *err)
{
    return postgres_lookup_any(admin->postgres, def, where, has_out, err);
}

bool database_admin_find_ahead(struct database_admin *admin, const struct target *target,
                               const struct shared_offsets *next, char **warning_out,
                               struct err *err)
{
    struct buffer tables = {0};
    bool ok;

    strbuf_add(&tables, "[");
    for (size_t i = 0; i < target->topics.count; i++) {
        strbuf_add(&tables, "%s{\"topic\":\"%s\",\"oid\":%" PRId64 "}", i == 0 ? "" : ",",
                   target->topics.items[i], target->def->postgres.id);
    }
    strbuf_add(&tables, "]");
    ok = postgres_job_find_ahead(admin->postgres, admin->config, tables.at, next, warning_out, err);
    buffer_deinit(&tables);
    return ok;
}

bool database_admin_look_up(struct database_admin *admin, const struct table_def *def,
                            struct lookup_row *const *rows, size_t count, struct err *err)
{
    enum { LOOKUP_MS = 600000 };

    postgres_wait_with(admin->postgres, (struct patience){.timeout_ms = LOOKUP_MS});
    return postgres_lookup(admin->postgres, def, rows, count, err);
}
