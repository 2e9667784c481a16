#include "parts/database/database_visit.h"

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

/* ---- a rehearsal ---- */

bool database_visit_rehearse(struct database_visit *visit, struct user_sql *sql,
                             const struct database_standing *standing, struct err *err)
{
    const struct database_columns columns = {
        .postgres = visit->postgres, .tables = &visit->tables, .sql = sql};

    if (!database_columns_meet(&columns, NULL, err) ||
        !postgres_run(visit->postgres, mem_text("BEGIN"), err)) {
        return false;
    }
    if (!standing->found.has_table && !postgres_job_make_table(visit->postgres, err)) {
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
