#include "parts/database/database_admin.h"

#include "base/mem.h"
#include "parts/database/database_columns.h"
#include "postgres/postgres_write.h"

#include <stdlib.h>

struct database_visit {
    const struct config *config;
    struct postgres *postgres;
    struct postgres_tables tables;
};

struct database_visit *database_visit_new(const struct config *config, struct patience patience)
{
    struct database_visit *visit = mem_zero(sizeof(*visit));

    visit->config = config;
    visit->postgres = postgres_new(config);
    postgres_wait_with(visit->postgres, patience, NULL, NULL);
    return visit;
}

void database_visit_free(struct database_visit *visit)
{
    if (visit != NULL) {
        postgres_tables_deinit(&visit->tables);
        postgres_free(visit->postgres);
        free(visit);
    }
}

bool database_visit_ask(struct database_visit *visit, struct ledger *ledger, bool beside,
                        struct database_standing *standing, struct err *err)
{
    return postgres_connect(visit->postgres, err) &&
           database_standing_ask(standing, visit->postgres, visit->config->job_name, ledger, beside,
                                 err);
}

const char *database_visit_name(const struct database_visit *visit)
{
    return postgres_name(visit->postgres);
}

bool database_visit_read_inputs(struct database_visit *visit, struct database_standing *standing,
                                struct ledger_inputs *inputs_out, struct err *err)
{
    return postgres_job_read_inputs(visit->postgres, visit->config->job_name, &standing->found,
                                    inputs_out, err);
}

bool database_visit_forget_job(struct database_visit *visit, struct err *err)
{
    return postgres_job_delete(visit->postgres, visit->config->job_name, err);
}

/* ---- a shared job ---- */

bool database_visit_ask_shared(struct database_visit *visit, struct database_shared *state,
                               struct err *err)
{
    struct postgres *postgres = visit->postgres;
    const char *job = visit->config->job_name;

    if (!postgres_connect(postgres, err) ||
        !postgres_job_read(postgres, job, false, &state->job, err) ||
        !postgres_offset_find_tables(postgres, &state->has_tables, err)) {
        return false;
    }
    return !state->has_tables || (postgres_offset_read(postgres, job, &state->offsets, err) &&
                                  postgres_aside_count(postgres, job, &state->entries, err));
}

bool database_visit_choose(struct database_visit *visit, const struct ledger_record *which,
                           bool want, void (*take)(void *arg, const char *reason, int64_t count),
                           void *arg, struct err *err)
{
    return postgres_aside_choose(visit->postgres, visit->config->job_name, which, want, take, arg,
                                 err);
}

bool database_visit_skip(struct database_visit *visit, const struct ledger_record *record,
                         const char *reason, struct err *err)
{
    const struct aside_entry entry = {
        .record = *record, .reason = reason, .refused_row.size = -1, .packed_row.size = -1};

    return postgres_aside_send(visit->postgres, visit->config->job_name, "skip", &entry, err) &&
           postgres_finish(visit->postgres, err);
}

bool database_visit_move(struct database_visit *visit, const struct shared_offsets *offsets,
                         const char *forgotten, struct err *err)
{
    struct postgres *postgres = visit->postgres;
    const char *job = visit->config->job_name;
    struct postgres_job found;
    bool ok;

    if (!postgres_job_read(postgres, job, false, &found, err) ||
        (!found.has_table && !postgres_job_make_table(postgres, err)) ||
        !postgres_offset_make_tables(postgres, err) ||
        !postgres_job_begin(postgres, job, true, &found, err)) {
        return false;
    }
    if (!found.is_shared && found.place.batch > 0) {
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
           postgres_job_commit_shared(postgres, job, err);
}

bool database_visit_find_orders(struct database_visit *visit, struct user_sql *sql,
                                void (*warn)(void *arg, const char *text), void *arg,
                                struct err *err)
{
    const struct database_columns columns = {
        .postgres = visit->postgres, .tables = &visit->tables, .sql = sql};

    return database_columns_find_orders(&columns, warn, arg, err);
}

/* ---- a rehearsal ---- */

bool database_visit_rehearse(struct database_visit *visit, struct user_sql *sql,
                             const struct database_standing *standing, struct err *err)
{
    bool is_shared = config_shares_database(visit->config);
    const struct database_columns columns = {
        .postgres = visit->postgres, .tables = &visit->tables, .sql = sql, .is_shared = is_shared};

    if (!database_columns_meet(&columns, NULL, err) ||
        !postgres_run(visit->postgres, mem_text("BEGIN"), err)) {
        return false;
    }
    if (!standing->found.has_table && !postgres_job_make_table(visit->postgres, err)) {
        return false;
    }
    if (is_shared && (!postgres_offset_make_tables(visit->postgres, err) ||
                      !postgres_offset_try(visit->postgres, err))) {
        return false;
    }
    return postgres_job_try(visit->postgres, err);
}

bool database_visit_find_table(struct database_visit *visit, const char *name,
                               struct table_def **def_out, struct err *err)
{
    return postgres_tables_need(&visit->tables, visit->postgres, name, def_out, err);
}

bool database_visit_try_rows(struct database_visit *visit, struct table_def *def,
                             const struct rows_table *rows, struct err *err)
{
    return postgres_write(visit->postgres, def, &(struct postgres_rows){.rows = rows}, err);
}

bool database_visit_try_create(struct database_visit *visit, const struct target *target,
                               const char *statement, struct err *err)
{
    return database_columns_run(visit->postgres, target, statement, err);
}
