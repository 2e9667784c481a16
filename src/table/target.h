/* The tables that output.table fills, and which topic goes where.
 *
 *     targets_find ─► the catalog is asked ─► target_define ─► rows are made
 *                           ▲                                       │ the table lacks something
 *                           └────────── it is created ◄─────────────┘
 *
 * Main thread. */
#ifndef TARGET_H
#define TARGET_H

#include "table/ddl.h"
#include "table/row.h"

/* Does each column find a field, and each field a column (target_warnings.c)? */
struct target_warnings {
    int64_t records;             /* with fields, so far */
    struct config_list left_out; /* fields without a column that the log has named */
    uint64_t left_out_hash;      /* of those that the last record had */
    bool has_batch;              /* one has ended since the start */
    bool has_events;             /* of Debezium's, whose tombstones follow a delete event */
    int64_t tombstones;          /* that were skipped, */
    int64_t new_tombstones;      /* … and in this run */
    size_t last_record;          /* of this run that had fields, plus 1; 0 = none */
};

struct target {
    size_t index;              /* among the targets */
    char *name;                /* as target_name_in_database has it; in the ledger without quotes */
    char *sql_name;            /* in quotes, since it may be a word of SQL */
    char *schema;              /* in quotes; NULL = none is named */
    struct config_list topics; /* that fill it */

    struct table_def *def; /* NULL = it is missing, or the catalog wasn't asked yet */
    int64_t asked_ms;      /* CLOCK_MONOTONIC; 0 = never */
    size_t rank;           /* its parents by foreign keys have lower ones */
    bool is_parent;        /* of another target */

    bool needs_ddl; /* the last run has ended, as the table is missing or lacks columns, */
    struct ddl ddl; /* … which are these */
    struct change_schemas schemas;
    struct target_warnings warnings;
    bool is_sharing_told;
};

struct topic_target {
    char *topic;
    struct target *target;
};

struct targets {
    const struct config *config;
    const struct dialect *dialect;
    struct target **items;
    size_t count;
    struct topic_target *topics; /* by name */
    size_t topic_count;
    bool needs_ranks; /* a definition has changed */
};

/* With a target for each topic that the settings have now. `config` is borrowed. */
struct targets *targets_new(const struct config *config);
void targets_free(struct targets *targets); /* accepts NULL */

/* The topic's table, which is added if it is new. */
struct target *targets_find(struct targets *targets, const char *topic);

/* The target has that table from now on. Takes `def`; NULL = the table is missing. If the table is
 * as before, the old definition stays, with what was said of it. True: it has changed. */
bool target_define(struct targets *targets, struct target *target, struct table_def *def);

/* Brings `rank` and `is_parent` up to date. */
void targets_rank(struct targets *targets);

/* ERR_SETTINGS: no batch may be made for the target, as it is defined. */
MUST_CHECK bool target_check(const struct targets *targets, struct target *target, struct err *err);

/* Forgets what the last run has found. */
void target_begin_run(struct target *target);

/* What it lacked was created, and it is defined anew. ERR_DECISION: it still lacks some of that. */
MUST_CHECK bool target_check_created(struct target *target, struct err *err);

/* Its table was created: warns if Debezium's records had no schema that told the types. */
void target_warn_of_guesses(const struct target *target);

/* For change_read. */
struct change_schemas *target_schemas(struct target *target);

/* The statement that gives the table what it lacks; the caller frees it. */
char *target_statement(const struct targets *targets, const struct target *target);

/* A name as PostgreSQL reads it, and as struct rows_table has it; the caller frees it. `schema` may
 * be NULL. */
char *target_name_in_database(const char *schema, const char *table);

/* ---- target_warnings.c ---- */

/* The record at `index` has given that row. */
void target_warnings_row(struct target *target, const struct change *change, const struct row *row,
                         size_t index);

/* The run counts: logs what looks wrong. */
void target_warnings_end(struct target *target, const struct batch *batch,
                         const struct records *records);

/* The names of the row's fields, for a message; the caller frees them. */
char *target_field_names(const struct change *change);

#endif
