/* input.start counts only for topics that are new to the ledger. Users who change it often expect
 * the job to move, so the next start tells them which command does that. */
#include "job/guards/reconfigure.h"

#include "base/advice.h"
#include "base/log.h"
#include "base/mem.h"
#include "config/config_table.h"
#include "config/config_time.h"
#include "job/core/job_internal.h"
#include "job/core/keeper.h"
#include "job/core/topics_inputs.h"

#include <stdlib.h>
#include <string.h>

#define NO_EFFECT                                                                                  \
    "input.start (auto.offset.reset) has changed, but counts only for topics that are new to the " \
    "job"

enum { ASK_MS = 5000 };

/* What would take the job to input.start. */
enum start_move {
    MOVE_NONE,
    MOVE_SKIP,
    MOVE_RESTART,
    MOVE_RESTART_WITH_LESS, /* it may not read again all that the job has read */
};

/* A setting that was given for the first run only, and is gone now, asks for nothing. group:NAME
 * has its own warning (start_group.h), and means `earliest` after the first start. */
static bool start_has_changed(const struct config *config, const char *last)
{
    char *now;
    bool has_changed;

    if (last == NULL || !config_row_is_set(config, SETTING_START) || config->start_group != NULL) {
        return false;
    }
    now = config_row_shown(config, config_row(SETTING_START));
    has_changed =
        strcmp(now, strncmp(last, "group:", strlen("group:")) == 0 ? "earliest" : last) != 0;
    free(now);
    return has_changed;
}

/* A partition agrees with the setting if the job has begun at that offset, or goes on there. */
static enum start_move start_choose_move(const struct topics *topics,
                                         const struct listed_offset *wanted, size_t count)
{
    bool is_restarted = topics->runtime->identity->settled > 0;
    bool is_behind = false;
    bool is_beyond = false;
    bool reads_less = false;

    for (size_t i = 0; i < count; i++) {
        const struct ledger_input *input =
            topics_inputs_find(topics, wanted[i].topic, wanted[i].partition);

        is_beyond |=
            wanted[i].offset < input->next_offset && wanted[i].offset != input->began_offset;
        reads_less |=
            wanted[i].offset > input->began_offset && input->next_offset > input->began_offset;
        is_behind |= wanted[i].offset > input->next_offset;
        is_restarted &= input->next_offset == input->began_offset;
    }
    if (is_beyond) {
        return reads_less ? MOVE_RESTART_WITH_LESS : MOVE_RESTART;
    }
    if (is_restarted) {
        return MOVE_NONE; /* `latest` and a duration have moved on since that command */
    }
    /* A job that is behind `earliest` has lost records, and the reader reports that. */
    return is_behind && topics->runtime->config->start != CONFIG_START_EARLIEST ? MOVE_SKIP
                                                                                : MOVE_NONE;
}

static enum start_move start_ask_move(const struct topics *topics)
{
    struct runtime *runtime = topics->runtime;
    const struct patience patience = loop_patience(&runtime->loop, ASK_MS);
    struct listed_offset *wanted = mem_array(topics->inputs.count, sizeof(*wanted));
    enum start_move move = MOVE_RESTART_WITH_LESS; /* without an answer */
    size_t count = 0;
    struct err ignored;

    for (int64_t i = topics_next_input(topics, -1); i >= 0; i = topics_next_input(topics, i)) {
        wanted[count++] = (struct listed_offset){.topic = topics->inputs.items[i].topic,
                                                 .partition = topics->inputs.items[i].partition,
                                                 .time_ms = runtime->config->start_ms};
    }
    if (topics_inputs_ask_first(topics, topics_inputs_first(runtime->config), wanted, count,
                                &patience, &ignored)) {
        move = start_choose_move(topics, wanted, count);
    }
    free(wanted);
    return move;
}

static const char *start_restart_cost(const struct job *job)
{
    if (job->pipeline == NULL) {
        return "sends records again, so the output topics get duplicates";
    }
    if (job->runtime.config->database == NULL) {
        return "empties the tables that the job fills, and any output topics get duplicates";
    }
    return "empties any tables that the job fills in the ledger. PostgreSQL keeps its rows: tables "
           "without a primary key get duplicates, and so do any output topics";
}

static void start_advise_move(const struct job *job)
{
    const struct config *config = job->runtime.config;
    const enum start_move move = start_ask_move(&job->topics);
    char time[CONFIG_TIME_SIZE];

    if (move == MOVE_RESTART) {
        log_warning(
            NO_EFFECT
            ". Starting over %s. To start over at the new input.start, stop the job and run: %s",
            start_restart_cost(job), advice_command("restart-from-beginning").text);
    } else if (move == MOVE_RESTART_WITH_LESS) {
        log_warning(NO_EFFECT
                    ". The job continues at its offsets. To start over at the new input.start, you "
                    "could use the recovery tool's command restart-from-beginning, but that "
                    "command %s. Records before the new input.start, and records that Kafka has "
                    "deleted, wouldn't be read again",
                    start_restart_cost(job));
    } else if (move == MOVE_SKIP) {
        const struct advice skip = config->start == CONFIG_START_LATEST
                                       ? advice_command("skip --to-end --reason input.start")
                                       : advice_command("skip --to-time %s --reason input.start",
                                                        config_time_text(config->start_ms, time));

        log_warning(NO_EFFECT
                    ". So the job still delivers the records before the new input.start. To skip "
                    "those records, and keep all tables, stop the job and run: %s",
                    skip.text);
    }
}

bool reconfigure_warn_of_start(const struct job *job, struct err *err)
{
    const struct config *config = job->runtime.config;
    bool has_changed;
    char *last;

    if (!ledger_last_setting(job->runtime.ledger, SETTING_START, &last, err)) {
        return false;
    }
    has_changed = start_has_changed(config, last);
    free(last);
    /* A member's ledger doesn't know where the job is. */
    if (has_changed && job->topics.keeper->shares_inputs) {
        log_warning(NO_EFFECT
                    ". To move a shared job's offsets, see oncesink-availability(7), 'Sending "
                    "records again'. Moving them back gives duplicates");
    } else if (has_changed) {
        start_advise_move(job);
    }
    return true;
}
