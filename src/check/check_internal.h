/* What the parts of check_brokers and check_rows share. Main thread. */
#ifndef CHECK_INTERNAL_H
#define CHECK_INTERNAL_H

#include "config/config.h"
#include "job/failover/ledger_topic.h"
#include "kafka/list_offsets.h"
#include "kafka/topic_sides.h"
#include "ledger/ledger.h"

#include <librdkafka/rdkafka.h>
#include <stdio.h>

struct check {
    const struct config *config;
    FILE *out;
    rd_kafka_t *admin[SIDES];
    struct topic_sides metadata;
    struct patience patience;
    char *reach[SIDES];  /* for Kafka's tools (config_tools.h) */
    char *default_topic; /* of the rows that SQL sends; NULL = it sends none, or each names one */
    bool sends_rows;     /* the SQL inserts into `output` */
    bool has_records;    /* some input partition isn't empty */
    bool has_shared_offsets;      /* the database of a shared job has some */
    struct ledger_view view;      /* all checks read this ledger */
    struct err topic_fault;       /* why a start would refuse it; ERR_NONE = it wouldn't */
    struct ledger *ledger;        /* the view's, to read; NULL = there is none, or … */
    struct err ledger_fault;      /* … this is wrong with it */
    struct ledger *scratch;       /* with output.table or output.database: for their pipelines */
    struct serde *serde;          /* with output.table */
    struct range_reader *sampler; /* with output.table; reads as the job does */
    struct strlist faults;        /* what check_fault has printed */
};

/* Logs in to Kafka, and finds the topics. `compiles`: with trial_check.
 * check_close follows also after a failure. */
MUST_CHECK bool check_open(struct check *check, struct config *config, bool compiles, FILE *out,
                           struct err *err);
void check_close(struct check *check);

/* A line: what was looked at, its name, and how it is. */
void check_say(struct check *check, const char *what, const char *name, const char *format, ...)
    __attribute__((format(printf, 4, 5)));

/* Below it: the job runs, but look. */
void check_warn(struct check *check, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Below it: the job won't run, or it will stop. */
void check_fault(struct check *check, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Log-in, tables, permissions, and which batch it has. False: it can't be used at all. */
bool check_database(struct check *check);

/* Tries the rules of output.table on the newest records, and prints the lines that the job needs.
 * `may_create`: it also tries the statements that would create PostgreSQL's missing tables. */
void check_rules(struct check *check, bool may_create);

/* The group's offsets, and the ledger. The topics must have been found. */
void check_ledger(struct check *check);

/* Holds the offsets that a shared job's database has against the topics and the group. */
struct shared_offsets;
void check_shared_offsets(struct check *check, const struct shared_offsets *offsets);

#endif
