/* oncesink-recover retry CONF: records that the SQL has set aside go through it once more, for
 * example after the SQL was mended.
 *
 * Here they are only marked in the ledger, which gets older ones back from their error topic
 * (retry_errors.c). The next start puts them through the SQL before it reads anything else
 * (parts/sql/stage_retry.c). */
#include "recover/command_line.h"

#include "base/mem.h"
#include "ledger/ledger_retry.h"
#include "recover/cluster.h"
#include "recover/retry_errors.h"

#include <inttypes.h>
#include <stdlib.h>

static const struct command_line_usage USAGE = {
    .doc = "Puts records that were set aside through today's SQL, each once: all that the ledger "
           "has, or those of --record, which also takes older ones from an error topic. What fails "
           "again is set aside again. FILE is the job's settings. The service must not run.\v"
           "Without --yes nothing is changed. Exit: 0 shown, or done; 64 there is no such record; "
           "75 the service runs, or no broker answers; 77 the job has no SQL, or the error topic "
           "doesn't keep times; 65, 78 ledger or settings can't be used.",
    .takes = TAKES_YES | TAKES_RECORDS,
};

enum { REASONS_SHOWN = 10 };

struct retrying {
    struct cluster cluster;
    struct ledger *ledger;
    struct answer answer;
    int64_t records; /* that the ledger has */
    int64_t reasons;
    bool *in_errors;            /* beside the places: an error topic has them */
    struct retry_errors errors; /* what those have */
};

static void take_reason(void *arg, const char *reason, int64_t records)
{
    struct retrying *it = arg;
    char number[NUMBER_SIZE];

    it->records += records;
    if (it->reasons++ < REASONS_SHOWN) {
        answer_add(&it->answer, "%s: %s", command_line_number(records, number), reason);
    }
}

static struct ledger_record record_of(const struct command_line_place *place)
{
    return (struct ledger_record){
        .topic = place->topic, .partition = place->partition, .offset = place->offset};
}

/* ---- looking ---- */

static bool refuse_place(const struct retrying *it, const struct command_line_place *place,
                         struct err *err)
{
    const struct config *config = it->cluster.config;
    char *errors = config_topic_name(config->error_topic, place->topic);

    err_set(err, ERR_USAGE, 0,
            "the ledger has no record of '%s' there that was set aside and hasn't been put through "
            "the SQL again. If it is older than those that the ledger keeps, name its place in the "
            "error topic: oncesink-recover retry %s --record '%s[PARTITION]:OFFSET'",
            place->topic, config_path(config), errors);
    free(errors);
    return false;
}

static bool look_at(struct retrying *it, const struct command_line_place *place, bool *in_errors,
                    struct err *err)
{
    const struct ledger_record which = record_of(place);
    int64_t before = it->records;

    if (!ledger_retry_reasons(it->ledger, &which, take_reason, it, err)) {
        return false;
    }
    *in_errors = it->records == before;
    return !*in_errors || !cluster_reads(&it->cluster, place->topic) ||
           refuse_place(it, place, err);
}

static bool look(struct retrying *it, const struct command_line *line, struct err *err)
{
    bool ok = true;

    if (!cluster_open(line, &it->cluster, err) ||
        !cluster_open_ledger(&it->cluster, &it->ledger, err)) {
        return false;
    }
    if (!config_is_sql(it->cluster.config)) {
        return err_set(err, ERR_DECISION, 0,
                       "this job has no SQL. To send its input again from a record on: "
                       "oncesink-recover rewind %s --to TOPIC[PARTITION]=OFFSET",
                       config_path(it->cluster.config));
    }
    if (line->place_count == 0) {
        return ledger_retry_reasons(it->ledger, NULL, take_reason, it, err);
    }
    it->in_errors = mem_array(line->place_count, sizeof(*it->in_errors));
    for (size_t i = 0; ok && i < line->place_count; i++) {
        ok = look_at(it, &line->places[i], &it->in_errors[i], err);
    }
    return ok;
}

/* Without `wants` they are only counted. */
static bool read_errors(struct retrying *it, const struct command_line *line, bool wants,
                        struct err *err)
{
    bool ok = true;

    for (size_t i = 0; ok && i < line->place_count; i++) {
        ok = !it->in_errors[i] ||
             retry_errors_read(&it->cluster, it->ledger, &line->places[i], wants, &it->errors, err);
    }
    return ok;
}

/* ---- doing it ---- */

static bool want_all(struct retrying *it, const struct command_line *line, struct err *err)
{
    bool ok = line->place_count > 0 || ledger_retry_want(it->ledger, NULL, err);

    for (size_t i = 0; ok && i < line->place_count; i++) {
        const struct ledger_record which = record_of(&line->places[i]);

        ok = it->in_errors[i] || ledger_retry_want(it->ledger, &which, err);
    }
    return ok && read_errors(it, line, true, err);
}

static bool act(struct retrying *it, const struct command_line *line, struct err *err)
{
    if (!ledger_begin(it->ledger, err)) {
        return false;
    }
    if (want_all(it, line, err) &&
        (it->records + it->errors.wanted == 0 ||
         ledger_event(it->ledger, EVENT_OPERATOR, 0, cluster_wall_ms(), err,
                      "%" PRId64 " records that were set aside shall go through the SQL again",
                      it->records + it->errors.wanted)) &&
        ledger_commit(it->ledger, err)) {
        return true;
    }
    ledger_rollback(it->ledger);
    return false;
}

/* ---- telling ---- */

static void tell_errors(struct retrying *it)
{
    const struct retry_errors *errors = &it->errors;
    const struct {
        int64_t records;
        const char *what;
    } lines[] = {
        {errors->wanted, "from the error topic"},
        {errors->tried, "left out, as they went through the SQL again, or the next start does it"},
        {errors->read_again, "left out, as the job has begun anew since, or gone on with an older "
                             "ledger: it reads them again by itself"},
        {errors->unnamed, "left out, as they don't say which input record they are: an earlier "
                          "version has written them. Those that the ledger still has go through "
                          "the SQL without --record"},
        {errors->others, "left out, as this job hasn't set them aside"},
    };
    char number[NUMBER_SIZE];

    for (size_t i = 0; i < sizeof(lines) / sizeof(lines[0]); i++) {
        if (lines[i].records > 0) {
            answer_add(&it->answer, "%s: %s", command_line_number(lines[i].records, number),
                       lines[i].what);
        }
    }
    if (errors->is_full) {
        answer_add(&it->answer,
                   "There are more. One call takes %s: call it again for the next ones.",
                   command_line_number(RETRY_ERRORS_MAX, number));
    }
}

static void tell(struct retrying *it, const struct command_line *line)
{
    int64_t records = it->records + it->errors.wanted;
    char number[NUMBER_SIZE];

    tell_errors(it);
    if (records > 0) {
        answer_add(&it->answer,
                   "The next start puts %s record%s through the SQL, before it reads others.",
                   command_line_number(records, number), records == 1 ? "" : "s");
    } else {
        answer_add(&it->answer, line->place_count == 0
                                    ? "The ledger has no record that was set aside."
                                    : "No record is left that could go through the SQL again.");
    }
    answer_print(&it->answer, line, records == 0);
}

int cmd_retry(int argc, char **argv)
{
    struct command_line arguments;
    struct retrying it = {0};
    struct err err = {0};
    bool ok;

    command_line_parse(argc, argv, &USAGE, &arguments);
    ok = look(&it, &arguments, &err) &&
         (arguments.yes ? act(&it, &arguments, &err) : read_errors(&it, &arguments, false, &err));
    if (ok) {
        tell(&it, &arguments);
    }
    free(it.answer.text);
    free(it.in_errors);
    free(arguments.places);
    ledger_close(it.ledger);
    cluster_close(&it.cluster);
    return ok ? 0 : command_line_failed(&err);
}
