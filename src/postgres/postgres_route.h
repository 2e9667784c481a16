/* The table oncesink_route, which only jobs with output.table.route have. It says which tables a
 * job has created, and for which value (table/target/routes.h). Main thread. */
#ifndef POSTGRES_ROUTE_H
#define POSTGRES_ROUTE_H

#include "postgres/postgres.h"

/* Calls `each` for the job's rows. There are none if oncesink_route is missing. */
MUST_CHECK bool postgres_route_each(struct postgres *postgres, const char *job,
                                    void (*each)(void *arg, const char *name, const char *value),
                                    void *arg, struct err *err);

/* *is_taken_out: a table can't be created as `sql_name`, or that name would find another one. */
MUST_CHECK bool postgres_route_find_name(struct postgres *postgres, const char *sql_name,
                                         bool *is_taken_out, struct err *err);

/* In the transaction that creates the table `name`. Creates oncesink_route if it is missing. */
MUST_CHECK bool postgres_route_put(struct postgres *postgres, const char *job, const char *name,
                                   const char *value, struct err *err);

#endif
