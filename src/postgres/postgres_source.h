/* The table oncesink_source in the copy's database. For each input topic it says which table the
 * job fills, and what the change events tell of their source (source_table.h). Only a job
 * with source.database writes it. Main thread. */
#ifndef POSTGRES_SOURCE_H
#define POSTGRES_SOURCE_H

#include "postgres/postgres.h"
#include "table/change/source_table.h"

struct source_topic {
    char *topic;
    char *copy; /* the table that it fills, as struct target names it */
    struct source_table source;
};

struct source_topics {
    struct source_topic *items; /* by topic */
    size_t count;
};

void source_topics_deinit(struct source_topics *topics);

/* NULL = the topic has no row. */
struct source_table *source_topics_find(const struct source_topics *topics, const char *topic);

/* Begins a transaction in which no other member changes the job's rows. Creates the table if it is
 * missing. */
MUST_CHECK bool postgres_source_begin(struct postgres *postgres, const char *job, struct err *err);

/* Inside a transaction that will be rolled back: tries the permissions that the job needs. */
MUST_CHECK bool postgres_source_try(struct postgres *postgres, struct err *err);

/* Inside a transaction: adds or replaces the topic's row. `json`: of source_table_write. */
MUST_CHECK bool postgres_source_put(struct postgres *postgres, const char *job, const char *topic,
                                    const char *copy, const char *json, struct err *err);

/* The job's rows. There are none if the table is missing. */
MUST_CHECK bool postgres_source_read(struct postgres *postgres, const char *job,
                                     struct source_topics *topics_out, struct err *err);

#endif
