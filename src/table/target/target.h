/* A *target* is a table that output.table fills. This file knows which topic goes to which.
 *
 *     targets_find ─► the catalog is asked ─► target_define ─► rows are built
 *                           ▲                                       │ table or column missing
 *                           └───────── the DDL is run ◄─────────────┘
 *
 * Main thread. */
#ifndef TARGET_H
#define TARGET_H

#include "table/change/repeats.h"
#include "table/ddl/alter.h"
#include "table/ddl/ddl.h"
#include "table/row/row.h"
#include "table/target/drift.h"

/* The fields without a column that a run has found, and the settings' entries for them. */
struct unplaced_fields {
    const char *topic; /* of the first one that isn't null; NULL = the run may go on */
    struct strlist names, excludes, renames;
    struct ddl ddl;
    bool has_impossible; /* one can't have a column of its name */
    bool has_twin;       /* one differs only in case from a field that has a column */
};

/* Whether the job may fill the table. routes.h says why it may not. */
enum target_claim {
    CLAIM_LISTED,  /* the settings name it */
    CLAIM_OPEN,    /* a record's value names it, and nobody has looked for it yet */
    CLAIM_HELD,    /* the job has created it for that value */
    CLAIM_REFUSED, /* something else has its name */
};

struct target {
    size_t index;                  /* among the targets */
    char *name;                    /* see target_name_in_database; unquoted in the ledger */
    char *sql_name;                /* in quotes, since it may be an SQL keyword */
    char *schema;                  /* in quotes; NULL = none is named */
    struct strlist topics;         /* that fill it */
    struct topic_target **fillers; /* one for each of them */
    bool is_compacted;             /* the brokers say so of these topics; asked before any DDL */
    bool has_upsert;               /* the job has written a row; false = not asked yet */

    /* With output.table.route. */
    char *route; /* what has replaced {route} in its name; NULL = nothing has */
    char *value; /* the first route that leads to it */
    enum target_claim claim;
    bool was_created;       /* the database says that the job has created it */
    int64_t routed_records; /* in this run */

    struct table_def *def; /* NULL = it is missing, or the catalog wasn't asked yet */
    int64_t asked_ms;      /* when the catalog was asked, CLOCK_MONOTONIC; 0 = never */
    size_t rank;           /* above the ranks of the targets that its foreign keys refer to */
    bool is_parent;        /* another target's foreign key refers to it */
    const struct target *cascading_parent; /* one whose deletes change its rows; or NULL */

    bool needs_ddl; /* the last run has failed, as the table or columns are missing or too narrow */
    struct ddl ddl; /* the missing columns */
    struct alter alter; /* the columns that are too narrow */
    size_t run_records; /* that this run has read for it so far */
    struct change_schemas schemas;
    struct unplaced_fields unplaced;
    bool has_run_fields; /* this run has written a record with fields */
    bool has_batch;      /* such a run has ended since the start */
    bool is_sharing_told, is_headers_told;
    struct {
        char *field; /* NULL = this run has found none (near_miss.h) */
        size_t column;
    } near_miss;
    /* A snapshot that would double the rows begins at an offset. These are that offset plus 1. */
    int64_t must_be_empty_at; /* this run has met one; 0 = none */
    int64_t was_empty_at;     /* the table was empty before it */
};

struct route {
    char *value;
    struct topic_target *table;
};

/* A topic and a table that it fills. With routes, the topic has one without a table, too. */
struct topic_target {
    char *topic;
    char *name; /* the topic's; TOPIC/ROUTE for a routed table */
    struct target *target;
    struct topic_target **tables; /* of a topic: itself, or its routed tables */
    size_t table_count;
    struct route *routes; /* by value */
    size_t route_count;
    struct field_map *map; /* NULL = there is no mapping */
    struct drift drift;
    struct repeats repeats;
    bool is_loaded;    /* these three have what the ledger has, unless they have changed since */
    bool is_published; /* oncesink_source has the description in `drift`, too */
};

struct targets {
    const struct config *config;
    const struct dialect *dialect;
    struct target **items;
    size_t count;
    struct topic_target **topics; /* by name */
    size_t topic_count;
    enum partitioned_key partitioned_key; /* the job's, for the setting's `auto` (table_form.h) */
    uint64_t mapping_id;                  /* as stored_mapping_id */
    bool hides_moves;                     /* as stored_mapping_hides_moves */
    struct target
        *unrouted;          /* stands for no table, and isn't an item; NULL = there are no routes */
    struct strlist created; /* for routes_note_created: a table's name, then its value */
    bool has_read_created, is_skip_told;
    bool needs_ranks; /* a definition has changed */
    bool must_reread; /* the catalog, before fields without a column are refused */
    bool has_mysql;   /* some topic is from MySQL or MariaDB, and the log has said so */

    /* For targets_warn_of_entries. */
    size_t read_topics;
    int64_t entries_due_ms; /* no entry waits beyond it; 0 = none waits */
    struct strlist judged_entries;
};

/* With a target for each topic that the settings have now. `config` is borrowed. */
struct targets *targets_new(const struct config *config);
void targets_free(struct targets *targets); /* accepts NULL */

/* The topic's table, which is added if it is new. With routes that is `unrouted`: use `tables`. */
struct target *targets_find(struct targets *targets, const char *topic);
struct topic_target *targets_find_topic(struct targets *targets, const char *topic);

/* The tables of the batch's ranges, each once. Without a batch, those of all the definition's
 * inputs. The caller frees the array. `targets` may be NULL. */
struct target **targets_list(struct targets *targets, const struct definition *definition,
                             const struct batch *batch, size_t *count_out);

/* For routes.c: the table that the topic has with `route` in place of {route}, which is added if it
 * is new; or only the name that it would have, for the caller to free. */
struct topic_target *targets_add_route(struct targets *targets, struct topic_target *topic,
                                       const char *route);
char *targets_name_table(const struct targets *targets, const char *topic, const char *route);

/* False: the job must not read or write a table of that name. */
static inline bool target_is_ours(const struct target *target)
{
    return target->claim == CLAIM_LISTED || target->claim == CLAIM_HELD;
}

/* All topics need to be compared with oncesink_source again. Accepts NULL. */
void targets_unpublish(struct targets *targets);

/* Gives the target a definition. Takes `def`; NULL = the table is missing. If the definition is
 * unchanged, the old one stays, so no warning is repeated. True: the definition has changed. */
bool target_define(struct targets *targets, struct target *target, struct table_def *def);

/* Brings `rank`, `is_parent` and `cascading_parent` up to date. */
void targets_rank(struct targets *targets);

/* Checks the target against the settings. ERR_SETTINGS: the job can't fill this table. */
MUST_CHECK bool target_check(struct targets *targets, struct target *target, struct err *err);

/* After needs_ddl: the table or columns must be created. Otherwise columns must be altered. */
static inline bool target_needs_creating(const struct target *target)
{
    return target->def == NULL || ddl_has_columns(&target->ddl);
}

/* Forgets what the last run has found. */
void target_begin_run(struct target *target);

/* After a run that has succeeded. */
void target_end_run(struct target *target);

/* Call it after the DDL has run and the target was defined again. ERR_DECISION: the table or a
 * column is still missing. */
MUST_CHECK bool target_check_created(struct target *target, struct err *err);

/* The schema cache to pass to change_read; NULL for a table with FORM_KEEPS_ENVELOPE. */
struct change_schemas *target_schemas(struct target *target);

/* The DDL that creates the missing table or columns; the caller frees it. */
char *target_statement(const struct targets *targets, const struct target *target);

/* A name as PostgreSQL reads it, and as struct rows_table has it; the caller frees it. `schema` may
 * be NULL. */
char *target_name_in_database(const char *schema, const char *table);

/* ---- target_form.c ---- */

/* Looks for change events of a form that the job doesn't read, such as MongoDB's or Canal's. False:
 * the record or its table is refused, and row->fault says why. */
bool target_takes_form(struct target *target, const struct table_settings *settings,
                       const struct change *change, struct row *row);

/* False: the names of its fields show that the value is no such event. */
bool target_may_be_envelope(struct yyjson_val *value);

/* ---- target_fields.c ---- */

/* After row_make has succeeded: notes the row's fields that have no column. False: the record or
 * its table is refused at once, and row->fault says why. */
bool target_fields_note(const struct targets *targets, struct target *target, struct change *change,
                        struct row *row);

/* After a run's last record: the first target that would lose a value; NULL = there is none. */
const struct target *targets_find_unplaced(const struct targets *targets);

/* For that target: ERR_DECISION, about one topic. Returns false. */
MUST_CHECK bool target_refuse_fields(const struct targets *targets, const struct target *target,
                                     struct err *err);

void unplaced_fields_deinit(struct unplaced_fields *fields);

/* ---- target_entries.c ---- */

/* After a run that has succeeded: tells once of each entry of the mapping that has matched no
 * field. That waits for a minute, or for targets_free, if a topic without records may have it. */
void targets_warn_of_entries(struct targets *targets);

/* ---- name_clash.c ---- */

/* After drift_observe, if the topic has several sources. False: the event proves a clash, and
 * row->fault says so. */
bool name_clash_check(struct topic_target *topic, const struct table_settings *settings,
                      const struct change *change, struct row *row);

/* ---- relatives.c ---- */

/* After drift_observe, if the topic's description is new to this process, or has changed.
 * `is_first`: the topic had none before this change. `sees_all`: the job reads all of its topics.
 * False: a relative has an excluded field, and row->fault says so. */
bool relatives_check(const struct targets *targets, const struct topic_target *topic,
                     const struct change *change, bool is_first, bool sees_all, struct row *row);

#endif
