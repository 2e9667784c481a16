#include "postgres/postgres_route.h"

#include "base/mem.h"

#define TABLE_SQL                                                                                  \
    "CREATE TABLE IF NOT EXISTS oncesink_route (job text, name text, value text NOT NULL, "        \
    "PRIMARY KEY (job, name))"

/* A table also needs its name for a type. */
#define IS_TAKEN_SQL                                                                               \
    "SELECT to_regclass(name) IS NOT NULL OR EXISTS (SELECT FROM pg_type t JOIN pg_namespace n "   \
    "ON n.oid = typnamespace WHERE typname = parts[cardinality(parts)] AND nspname = "             \
    "coalesce(parts[cardinality(parts) - 1], current_schema())) "                                  \
    "FROM CAST(%s AS text) name, parse_ident(name) parts"

static bool postgres_route_find_table(struct postgres *postgres, bool *is_there_out,
                                      struct err *err)
{
    return postgres_run_test(postgres, mem_text("SELECT to_regclass('oncesink_route') IS NOT NULL"),
                             is_there_out, err);
}

bool postgres_route_each(struct postgres *postgres, const char *job,
                         void (*each)(void *arg, const char *name, const char *value), void *arg,
                         struct err *err)
{
    bool is_there = false;
    const bool ok =
        postgres_route_find_table(postgres, &is_there, err) &&
        (!is_there ||
         postgres_runf(postgres, err,
                       "SELECT name, value FROM oncesink_route WHERE job = %s ORDER BY name",
                       postgres_literal(postgres, job)));

    for (int row = 0; ok && is_there && row < postgres_row_count(postgres); row++) {
        each(arg, postgres_text(postgres, row, 0), postgres_text(postgres, row, 1));
    }
    return ok;
}

bool postgres_route_find_name(struct postgres *postgres, const char *sql_name, bool *is_taken_out,
                              struct err *err)
{
    return postgres_run_test(
        postgres, mem_print(IS_TAKEN_SQL, postgres_literal(postgres, sql_name)), is_taken_out, err);
}

/* IF NOT EXISTS needs the right to create tables even if the table is there. */
bool postgres_route_put(struct postgres *postgres, const char *job, const char *name,
                        const char *value, struct err *err)
{
    bool is_there;

    if (!postgres_route_find_table(postgres, &is_there, err)) {
        return false;
    }
    if (!is_there && !postgres_run(postgres, mem_text(TABLE_SQL), err)) {
        return err->kind == ERR_DECISION &&
               err_wrap(
                   err,
                   "the job can't create its table oncesink_route. oncesink-postgres(7), The table "
                   "oncesink_route, has the statement. Run it as a role that may create tables");
    }
    return postgres_runf(postgres, err,
                         "INSERT INTO oncesink_route VALUES (%s, %s, %s) ON CONFLICT DO NOTHING",
                         postgres_literal(postgres, job), postgres_literal(postgres, name),
                         postgres_literal(postgres, value));
}
