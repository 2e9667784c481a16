/* What the survey asks of the database of output.database. */
#include "recover/survey.h"

#include "ledger/ledger_database.h"
#include "ledger/ledger_scratch.h"
#include "parts/sql/pipeline.h"

#include <stdlib.h>
#include <string.h>

/* Without a ledger, a new one stands for it. */
static bool open_scratch(const struct survey *survey, struct ledger **scratch_out, struct err *err)
{
    const struct config *config = survey->config;

    return ledger_scratch_open(survey->ledger != NULL ? config->ledger_path : "", config->job_name,
                               false, scratch_out, err);
}

bool survey_ask_database(struct survey *survey, bool beside, struct err *err)
{
    struct ledger *scratch = NULL;
    bool ok;

    if (survey->config->database == NULL) {
        return true;
    }
    if (survey->postgres == NULL) {
        survey->postgres = postgres_new(survey->config);
        postgres_wait_with(survey->postgres, survey->patience, NULL, NULL);
    }
    ok = (survey->ledger != NULL || open_scratch(survey, &scratch, err)) &&
         postgres_connect(survey->postgres, err) &&
         database_place_ask(&survey->database, survey->postgres, survey->config->job_name,
                            survey->ledger != NULL ? survey->ledger : scratch, beside, err);
    ledger_close(scratch);
    return ok;
}

bool survey_ask_sql(struct survey *survey, struct err *err)
{
    struct ledger *scratch = NULL;
    struct user_sql *sql = NULL;
    bool ok =
        survey->config->database == NULL || (open_scratch(survey, &scratch, err) &&
                                             pipeline_open(survey->config, scratch, 0, &sql, err));

    survey->database.is_alone = sql != NULL && user_sql_is_for_database(sql);
    user_sql_close(sql);
    ledger_close(scratch);
    return ok;
}

bool survey_tell_retried(struct survey *survey, int64_t after_batch, struct err *err)
{
    char *records = NULL;
    bool ok = ledger_database_retried(survey->ledger, after_batch, &records, err);

    if (records != NULL) {
        fprintf(stderr,
                "Later batches have retried records, whose rows aren't written again by this. They "
                "are in an error topic, and this retries all that waits there: oncesink-recover "
                "retry %s%s\n",
                config_path(survey->config), records);
    }
    free(records);
    return ok;
}

bool survey_check_database(const struct survey *survey, struct err *err)
{
    return survey->postgres == NULL ||
           database_place_check(&survey->database, survey->config, survey->ledger,
                                postgres_name(survey->postgres), err);
}

/* A partition that the job hadn't read then begins where it did. */
bool survey_follow_database(struct survey *survey, struct err *err)
{
    const struct survey_places *inputs = &survey->places[SIDE_INPUTS];
    struct ledger_inputs then = {0};
    bool ok = postgres_job_read_inputs(survey->postgres, survey->config->job_name, &then, err);

    for (size_t i = 0; ok && i < inputs->count; i++) {
        struct survey_place *place = &inputs->items[i];
        int64_t at = ledger_inputs_find(&then, place->topic, place->partition);
        const char *id = at < 0 ? "" : then.items[at].topic_id;

        place->to = at >= 0                ? then.items[at].next_offset
                    : place->input != NULL ? place->input->first_offset
                                           : -1;
        ok = id[0] == '\0' || survey_topic_id(place)[0] == '\0' ||
             strcmp(id, survey_topic_id(place)) == 0 ||
             err_set(
                 err, ERR_DECISION, 0,
                 "the offsets in the database are of another topic than today's '%s': where to "
                 "go on can't be proved. To begin anew: oncesink-recover restart-from-beginning %s",
                 place->topic, config_path(survey->config));
    }
    ledger_inputs_deinit(&then);
    return ok;
}
