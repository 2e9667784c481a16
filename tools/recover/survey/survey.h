/* What the commands of oncesink-recover look at before they judge and act: the job's settings,
 * ledger, topics, offsets and records. Each call finds one thing, in this order; a command stops
 * asking where it knows enough:
 *
 *     survey_run          the settings, and clients for both sides, which ask nothing yet
 *     survey_open_ledger  the ledger as its owner, with the batch in doubt
 *     outdated_ask        has a newer ledger gone on? Before any change (outdated.h)
 *     survey_ask_database which batch output.database has
 *     survey_ask_topics   each partition that the ledger or the settings name
 *     survey_keep         only those that the command is about; the calls below ask for these
 *     survey_ask_log      where their logs begin, end, or were at a time
 *     survey_ask_marks    what the job's group has committed for them
 *     survey_read         their records, forwards or backwards
 *
 * Calls wait for brokers for a minute at most (ERR_TEMPORARY, exit 75). Main thread. */
#ifndef SURVEY_H
#define SURVEY_H

#include "base/strlist.h"
#include "config/config_tools.h"
#include "job/database/database_admin.h"
#include "job/failover/ledger_topic.h"
#include "kafka/client.h"
#include "kafka/group_offsets.h"
#include "kafka/list_offsets.h"
#include "kafka/topic_sides.h"
#include "ledger/ledger.h"
#include "ledger/ledger_skipped.h"
#include "protocol/provenance.h"
#include "recover/answer.h"
#include "recover/command_line.h"

/* For an offset of a deleted topic. No topic has this id, so the job refuses the input. */
#define SURVEY_DELETED_ID "unknown"

/* A partition of an input, an output or an error topic. */
struct survey_partition {
    const char *topic; /* borrowed from the survey */
    int32_t partition;
    const struct topic_info *info;      /* NULL = brokers weren't asked about the topic */
    const struct ledger_input *input;   /* the ledger's row of an input, */
    const struct ledger_output *output; /* … or of an output; NULL = it has none */
    bool is_there;
    /* Another topic has this name than the one that the ledger knows. Or, after survey_ask_marks,
     * than the one that the offset of a shared job without a database belongs to. */
    bool is_other;
    bool begins_anew; /* `to` is an offset of today's topic all the same */
    bool is_named;    /* by the settings */
    bool is_error;    /* it is an error topic's */

    int64_t log[OFFSET_AT_TIME + 1]; /* survey_ask_log */
    struct group_offset mark;        /* survey_ask_marks */
    int64_t from, until;             /* the records to read: survey_read */
    int64_t to;    /* the next offset or the place that the command gives it; −1 = none */
    int64_t began; /* survey_follow_database, survey_ask_first: as the ledger's began_offset */
    void *own;     /* the command's; NULL at first */
};

struct survey_side {
    struct survey_partition *items; /* by topic, partition */
    size_t count;
};

/* What shows that another ledger has gone on. */
enum { OUTDATED_BY_GROUP = 1, OUTDATED_BY_DATABASE = 2, OUTDATED_BY_OUTPUTS = 4 };

struct outdated {
    unsigned signs;             /* 0 = nothing does */
    bool is_of_other_ledger;    /* … and that isn't a newer copy of this one */
    bool is_uncounted;          /* nothing tells how far the job has come, or whether at all */
    struct ledger_inputs ahead; /* next offsets up to which records may be delivered */
    int64_t newer;              /* records of a SQL pipeline's later batches */
    bool is_group_unasked;      /* `why` says what has failed */
    struct err why;             /* with signs: for people, with the command that comes first */
};

struct survey {
    struct command_line line;
    struct config *config;
    rd_kafka_t *admin[SIDES]; /* ask each side's brokers; neither read nor write records */
    struct patience patience;
    char job[PROVENANCE_JOB_SIZE]; /* job.name, as headers have it */
    struct topic_sides metadata;
    struct strlist names[SIDES]; /* of the topics that brokers are asked about */
    struct strlist errors;       /* those of them that are error topics */
    struct strlist marked;       /* outputs that only the marks know: survey_ask_marked */

    struct ledger_view view;           /* its path is the file to open */
    struct ledger_topic *ledger_topic; /* that we have taken over; NULL = none */
    struct ledger *ledger;             /* NULL = not opened */
    bool stages_batches;               /* a SQL pipeline's tables belong to the ledger's offsets */
    bool has_waited;                   /* survey_settle, since the ledger was opened */
    bool in_doubt;
    struct batch batch; /* the one in doubt; zero if there is none */
    struct ledger_inputs inputs;
    struct ledger_outputs outputs;
    struct ledger_skipped skipped; /* survey_ask_skipped */
    struct outdated outdated;      /* outdated_ask */

    struct database_admin *database_admin; /* NULL = not asked, or the job has no database */
    struct database_progress database;     /* without one, it is ROWS_LEVEL */
    struct database_shared shared;         /* survey_ask_shared */
    char *forms;       /* for ledger_form_import, if the ledger is lost; NULL = none */
    char *read_tables; /* of user_sql_read_tables */

    struct survey_side partitions[SIDES];
    struct range_reader *reader;
    enum client_purpose reader_purpose;

    struct answer answer; /* what the command says; survey_run prints it */
};

/* Runs a command from its command line to its exit code: it gets the settings and the clients. The
 * view leads to the job's newest ledger. */
int survey_run(int argc, char **argv, const struct command_line_usage *usage,
               bool (*command)(struct survey *survey, struct err *err));

/* Frees all that the survey has found, and closes the ledger. Settings and clients stay. */
void survey_forget(struct survey *survey);

/* ERR_DECISION: several processes share the job, so its group says where it goes on. */
MUST_CHECK bool survey_refuse_shared(const struct survey *survey, struct err *err);

/* ---- the ledger ---- */

/* Only opens or creates the file. With ledger.topic each commit goes there, too. */
MUST_CHECK bool survey_open_file(struct survey *survey, struct ledger_options options,
                                 struct err *err);

/* Opens it as its owner, or reads again what may have changed in it. Without --yes it can only be
 * read. ERR_LOCKED: the service runs; the text names the process. */
MUST_CHECK bool survey_open_ledger(struct survey *survey, struct err *err);

/* The same for a shared job, which needs no ledger: without the file, `ledger` stays NULL. But a
 * relative path must lead to one, or the command may run in the wrong folder. */
MUST_CHECK bool survey_open_ledger_if_any(struct survey *survey, struct err *err);

/* Forgets all that it has told. */
void survey_close_ledger(struct survey *survey);

/* Opens it to read only, also while the service runs. Doesn't look for a batch in doubt. */
MUST_CHECK bool survey_read_ledger(struct survey *survey, struct err *err);

/* Fills `skipped`. */
MUST_CHECK bool survey_ask_skipped(struct survey *survey, struct err *err);

/* [txn] Keeps each line of the answer as an event. */
MUST_CHECK bool survey_note_answer(const struct survey *survey, struct err *err);

int64_t survey_wall_ms(void);

/* The range in which the batch in doubt reads the partition; NULL = it doesn't. */
const struct range *survey_range(const struct survey *survey, const char *topic, int32_t partition);

/* Where the input's settled batches end. A staged batch has moved its next offset further on. */
int64_t survey_settled_until(const struct survey *survey, const struct ledger_input *input);

/* ---- the database ---- */

/* Does nothing without the setting, or in a shared job. `beside`: the service may run. Without a
 * ledger, only what the database has is filled. */
MUST_CHECK bool survey_ask_database(struct survey *survey, bool beside, struct err *err);

/* Of a shared job with a database: fills `shared`. */
MUST_CHECK bool survey_ask_shared(struct survey *survey, struct err *err);

/* Sets database.fills_only_database and read_tables, by today's SQL. */
MUST_CHECK bool survey_ask_sql(struct survey *survey, struct err *err);

/* Warns that the ledger deletes what later batches have set aside without a dead letter. */
MUST_CHECK bool survey_tell_unsent(struct survey *survey, int64_t after_batch, struct err *err);

/* Warns of what going back behind that batch doesn't bring again, and counts retries that it
 * does. */
MUST_CHECK bool survey_tell_retried(struct survey *survey, int64_t after_batch, struct err *err);

/* ERR_DECISION: the service would refuse it, with these words. */
MUST_CHECK bool survey_check_database(const struct survey *survey, struct err *err);

/* Sets `to` of each input to where it went on after the database's last batch, and its `began`.
 * Fills database.found.repeats. `is_other` then says that `to` is an offset of a deleted topic.
 * ERR_DECISION: as old_rows_check. */
MUST_CHECK bool survey_follow_database(struct survey *survey, struct err *err);

/* ---- topics and clusters ---- */

/* Asks for partitions, ids, replicas and configs of all topics in the settings, in the ledger's
 * outputs and in the batch in doubt, and fills `partitions`. ERR_DECISION: an address leads to
 * another cluster than the ledger's. */
MUST_CHECK bool survey_ask_topics(struct survey *survey, struct err *err);

struct topics_wanted {
    bool on_any_cluster; /* the command is also for a job that is on other clusters now */
    const char *output;  /* one more to ask about; NULL = none */
};
#define ON_ANY_CLUSTER ((struct topics_wanted){.on_any_cluster = true})
MUST_CHECK bool survey_ask_topics_for(struct survey *survey, struct topics_wanted wanted,
                                      struct err *err);

/* Frees what survey_ask_topics has found. */
void survey_forget_topics(struct survey *survey);

/* Drops the other partitions of that side. */
void survey_keep(struct survey *survey, enum side side,
                 bool (*is_wanted)(const void *arg, const struct survey_partition *partition),
                 const void *arg);

/* For survey_keep. The first: the job reads this input now, and it is there. */
bool survey_is_read(const void *unused, const struct survey_partition *partition);
bool survey_is_of_topic(const void *topic, const struct survey_partition *partition);
bool survey_has_to(const void *unused, const struct survey_partition *partition);

/* NULL = there is no such partition. Valid until the next survey_keep. */
struct survey_partition *survey_find(const struct survey *survey, enum side side, const char *topic,
                                     int32_t partition);

/* How many partitions the topic has; 0 = it doesn't exist. */
int32_t survey_partitions(const struct survey *survey, enum side side, const char *topic);

/* The topic's id; "" = unknown. */
const char *survey_topic_id(const struct survey_partition *partition);

/* The ledger's row for today's topic: an input goes on at `to`, an output's place is `next`. */
struct ledger_input survey_input(const struct survey_partition *partition);
struct ledger_output survey_output(const struct survey_partition *partition, int64_t next);

/* The definition of the next plan by today's settings. A SQL pipeline's outputs are those that the
 * ledger knows. */
MUST_CHECK bool survey_define(const struct survey *survey, struct definition *definition_out,
                              struct err *err);

/* The input partition's records can go to that output partition, but for those that are set
 * aside. */
bool survey_reaches(const struct definition *definition, const char *topic, int32_t partition,
                    const char *output, int32_t output_partition);

/* ERR_DECISION: the input has fewer partitions than the ledger knows, and isn't a new topic. */
MUST_CHECK bool survey_check_partitions(const struct survey *survey, const char *topic,
                                        struct err *err);

/* The command that creates a missing output partition, with the others that the batch in doubt or
 * else the ledger has of its topic. A topic that is there keeps its records. */
struct tool_advice survey_advise_output(const struct survey *survey, const char *topic,
                                        int32_t partition);

/* *moved_out: that side is on another cluster than the ledger's. False if either is unknown. */
MUST_CHECK bool survey_has_moved(const struct survey *survey, enum side side, bool *moved_out,
                                 struct err *err);

/* [txn] That side is on the cluster of today from now on. */
MUST_CHECK bool survey_take_cluster(const struct survey *survey, enum side side, struct err *err);

/* Waits: a request of a process that has just died may still take effect for so long
 * (R3, the settle wait). No process starts while the ledger is open, so one wait holds for all
 * steps of mend. */
void survey_settle(struct survey *survey);

/* ---- logs and records ---- */

/* Fills log[kind] of each partition that is there. OFFSET_AT_TIME: the time of input.start. */
MUST_CHECK bool survey_ask_log(struct survey *survey, enum side side, enum offset_kind kind,
                               struct err *err);

/* The same for OFFSET_LOG_START, and then for `end`. */
MUST_CHECK bool survey_ask_span(struct survey *survey, enum side side, enum offset_kind end,
                                struct err *err);

/* Fills the inputs' log[OFFSET_AT_TIME] for --to-time. */
MUST_CHECK bool survey_ask_to_time(struct survey *survey, struct err *err);

/* Sets each input's `began` to where auto.offset.reset says. `is_new`: the job has no offsets, so
 * group:NAME counts (I6, another group's offsets). */
MUST_CHECK bool survey_ask_first(struct survey *survey, bool is_new, struct err *err);

/* Fills where the outputs' logs begin and end, and returns when no transaction is open below these
 * ends: so all committed records can be read. */
MUST_CHECK bool survey_ask_stable(struct survey *survey, struct err *err);

/* A record was found. It may set the partition's `until` behind the record: then its reading
 * ends. */
typedef bool (*survey_found)(void *arg, struct survey_partition *partition,
                             const rd_kafka_message_t *message, struct err *err);

/* Reads the records [from, until) of each partition, and moves `from` on. */
MUST_CHECK bool survey_read(struct survey *survey, enum side side, enum client_purpose purpose,
                            survey_found found, void *arg, struct err *err);

/* Reads from `until` back to `from`, in windows that grow; a window's own records come in order. A
 * partition is left out as soon as it has `enough`. Then its `from` is where reading has come
 * to. */
MUST_CHECK bool survey_read_back(struct survey *survey, enum side side, enum client_purpose purpose,
                                 survey_found found,
                                 bool (*enough)(void *arg,
                                                const struct survey_partition *partition),
                                 void *arg, struct err *err);

/* This ledger has written the record. */
bool survey_is_ours(const struct survey *survey, const rd_kafka_message_t *message,
                    struct provenance *provenance_out);

/* ---- the group ---- */

/* How many consumers are in that group, which needn't be the job's. */
MUST_CHECK bool survey_ask_members(const struct survey *survey, enum side side, const char *group,
                                   size_t *count_out, struct err *err);

/* Fills the marks of the inputs that are there. */
MUST_CHECK bool survey_ask_marks(struct survey *survey, enum group_offsets_reading reading,
                                 struct err *err);

/* survey_ask_topics_for, and survey_ask_marks for the inputs that the job reads, which it keeps.
 * The outputs also have those that only the marks know, since SQL has named them. */
MUST_CHECK bool survey_ask_marked(struct survey *survey, struct topics_wanted wanted,
                                  struct err *err);

/* What the marks say about today's topic of an input; and about an output's, where one mark of a
 * deleted topic counts most. */
enum mark_topic survey_judge_input(const struct survey_partition *input);
enum mark_topic survey_judge_output(const struct survey *survey, const struct topic_info *output);

/* The mark of the ledger's last settled batch. */
struct mark_text survey_mark(const struct survey *survey);

/* Commits `to` of each input that is there and has one to the job's group, with this mark. Unlike
 * the service, it doesn't judge the old marks, which may be wrong. A shared job's new marks name
 * the outputs that the old ones did. */
MUST_CHECK bool survey_write_marks(struct survey *survey, const struct mark_text *mark,
                                   struct err *err);

#endif
