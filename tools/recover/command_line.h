/* What the commands of oncesink-recover have in common: their command line and their errors. Each
 * command is a file cmd_NAME.c; main.c has the table of them. */
#ifndef COMMAND_LINE_H
#define COMMAND_LINE_H

#include "base/err.h"
#include "base/text.h"
#include "config/config_flags.h"
#include "job/failover/ledger_topic.h"
#include "ledger/ledger.h"
#include "protocol/batch.h"

#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

/* --assume: what counts as true where nothing tells whether a record was delivered. */
enum assumption { ASSUME_NOTHING, ASSUME_DELIVERED, ASSUME_MISSING };

enum { COMMAND_LINE_OUTPUTS_MAX = 1000, COMMAND_LINE_SETTINGS_MAX = 1000 };

/* What a command takes besides --json, --set and the flags of a job. */
enum {
    TAKES_YES = 1,
    TAKES_COPY = 2,   /* a second argument: the copy's name */
    TAKES_ASSUME = 4, /* --assume and --output */
    TAKES_INPUT = 8,  /* must be there */
    TAKES_ACCEPT_LOSS = 16,
    TAKES_BATCHES = 32, /* --from-batch and --to-batch */
    TAKES_RECORD = 64,  /* --record or --row, and --reason */
    TAKES_TARGET = 128, /* one of --to-batch, --to, --to-time and --to-cut */
    TAKES_GROUP = 256,  /* must be there */
    TAKES_LAST_COPIED = 512,
    TAKES_RECORDS = 1024,  /* --record, which may be given again, and --assume */
    TAKES_TABLES = 2048,   /* --table, --wait, --force, --metrics and --strict */
    TAKES_REPAIR = 4096,   /* --delete and --watch */
    TAKES_JUMP = 8192,     /* in place of a record: --to, or --to-time or --to-end with --input */
    TAKES_CONNECT = 16384, /* must be there */
};

/* What a command does with the job's ledger. */
enum ledger_use {
    CHANGES_LEDGER, /* with --yes, which takes ledger.topic over and fences the job */
    CHANGES_BACKUP, /* the same, for a file that people have put back */
    READS_LEDGER,   /* also with --yes */
    USES_NO_LEDGER,
};

struct command_line_usage {
    const char *doc; /* for --help; the text behind \v comes after the options */
    unsigned takes;
    enum ledger_use ledger; /* for survey_run */
};

/* An offset of an input partition. */
struct command_line_offset {
    char topic[TOPIC_NAME_MAX + 1];
    int32_t partition;
    int64_t offset;
};

static inline struct ledger_record command_line_record(const struct command_line_offset *given)
{
    return (struct ledger_record){
        .topic = given->topic, .partition = given->partition, .offset = given->offset};
}

struct command_line {
    const char *file;          /* the job's settings; or its ledger, where no broker is needed */
    struct config_flags flags; /* with all three, `file` may be NULL */
    const char *copy;
    const char *settings[COMMAND_LINE_SETTINGS_MAX]; /* --set: NAME=VALUE */
    size_t setting_count;
    bool json;
    bool yes;
    bool accept_loss;
    const char *input;  /* --input */
    const char *group;  /* --group */
    int64_t from_batch; /* 1 if not given */
    int64_t to_batch;   /* INT64_MAX if not given */
    struct command_line_offset record;
    int64_t row_batch; /* --row; 0 = not given */
    int64_t row_position;
    const char *reason;
    /* --to, or those of TAKES_RECORDS; the caller's to free; NULL = not given */
    struct command_line_offset *offsets;
    size_t offset_count;
    int64_t to_time_ms;  /* −1 = not given */
    const char *to_time; /* the same, as written; NULL = not given */
    bool to_end;
    bool to_cut;
    bool to_last_copied;
    enum assumption assume;
    const char *outputs[COMMAND_LINE_OUTPUTS_MAX]; /* TOPIC[PARTITION], as written */
    size_t output_count;
    const char **tables; /* --table; the caller's to free; NULL = all */
    size_t table_count;
    int64_t wait_ms;
    const char *metrics; /* NULL = none */
    bool strict;
    bool force;
    bool deletes;
    bool watch;
    bool connect;
    bool is_step; /* mend runs the command, and prints its answer */
};

/* The exit code when something was checked and isn't as it must be. */
enum { EXIT_NOT_SO = 2 };

/* The exit code of --strict when no table differs, but one is unproven. */
enum { EXIT_UNPROVEN = 3 };

/* Ends the process at a mistake (exit 64) and after --help (exit 0). A command of root on the job
 * of a service goes on as that service (as_service.h). */
void command_line_parse(int argc, char **argv, const struct command_line_usage *usage,
                        struct command_line *line_out);

/* Reads FILE, the flags, each --set and LEDGER into new settings, which aren't finished yet.
 * Advice is about this job from then on. */
MUST_CHECK bool command_line_configure(const struct command_line *line, struct config *config,
                                       struct err *err);

/* Runs a command that only reads the ledger, from its command line to its exit code. FILE may be
 * the ledger itself: then `config` is NULL. *findings_out above 0 gives EXIT_NOT_SO. */
typedef bool (*ledger_command)(const struct command_line *line, struct config *config,
                               const struct ledger_view *view, int64_t *findings_out,
                               struct err *err);
int command_line_run(int argc, char **argv, const struct command_line_usage *usage,
                     ledger_command command);

/* ERR_LEDGER: ledger.path is relative, and there is no such file in the working directory. */
MUST_CHECK bool command_line_finds(const char *ledger_path, struct err *err);

/* The path from the root on; the caller frees it. */
char *command_line_absolute(const char *path);

/* Prints the error on stderr and returns its exit code. */
int command_line_failed(const struct err *err);

/* ---- the commands ---- */

int cmd_status(int argc, char **argv);
int cmd_verify(int argc, char **argv);
int cmd_audit(int argc, char **argv);
int cmd_compare(int argc, char **argv);
int cmd_repair(int argc, char **argv);
int cmd_backup(int argc, char **argv);
int cmd_resolve(int argc, char **argv);
int cmd_accept_loss(int argc, char **argv);
int cmd_replay(int argc, char **argv);
int cmd_skip(int argc, char **argv);
int cmd_rewind(int argc, char **argv);
int cmd_retry(int argc, char **argv);
int cmd_restart_from_beginning(int argc, char **argv);
int cmd_forget(int argc, char **argv);
int cmd_reconcile(int argc, char **argv);
int cmd_rebuild(int argc, char **argv);
int cmd_translate(int argc, char **argv);
int cmd_offsets(int argc, char **argv);
int cmd_mend(int argc, char **argv);

/* What some of them do when settings and clients are there: mend runs them, too. */
struct survey;
bool run_accept_loss(struct survey *survey, struct err *err);
bool run_rewind(struct survey *survey, struct err *err);
bool run_forget(struct survey *survey, struct err *err);
bool run_resolve(struct survey *survey, struct err *err);
bool run_reconcile(struct survey *survey, struct err *err);
/* `replaces_file`: a file at the ledger's path is damaged or unused, and is moved away. */
bool run_rebuild(struct survey *survey, bool replaces_file, struct err *err);

#endif
