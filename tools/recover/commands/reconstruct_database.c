/* reconcile and rebuild for a job that fills only its database. The job's row there tells where the
 * inputs go on. But offsets aren't all that the ledger had (D5, the state beside the offsets):
 *
 *     where the job began     the row has it, too
 *     what was retried        the row only tells up to which batch that may have happened
 *     the tables' forms       the row has them, or upgrade_job_row finds them
 *     unsent dead letters     the row lists them, and the next start sends them
 *     tables that SQL reads   a person must fill them
 *
 * What can't be brought back is told on stderr. */
#include "recover/commands/reconstruct.h"

#include "base/advice.h"
#include "base/mem.h"
#include "ledger/ledger_database.h"
#include "ledger/ledger_edit.h"
#include "ledger/ledger_form.h"
#include "ledger/ledger_unsent.h"
#include "ledger/upgrade.h"
#include "table/target/target.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

static bool find_unsure(struct reconstruct *it, struct err *err)
{
    const struct ledger_repeats *found = &it->survey->database.found.repeats;
    struct ledger *ledger = it->survey->ledger;
    int64_t settled = it->is_lost ? 0 : ledger_identity(ledger)->settled;
    struct ledger_repeats known = {0};

    if (it->survey->database.verdict == ROWS_BEHIND) {
        return true; /* the ledger knows all that the database has */
    }
    if (!it->is_lost && !ledger_database_repeats(ledger, &known, err)) {
        return false;
    }
    if (found->retried > settled || found->reread > known.reread) {
        it->unsure_until = found->retried > found->reread ? found->retried - 1 : found->reread;
    }
    return true;
}

/* The lost ledger knew the tables' forms (table/def/table_form.h). */
static bool find_forms(struct survey *survey, struct err *err)
{
    if (survey->config->output_table == NULL || survey->database.found.written.batch == 0) {
        return true;
    }

    struct targets *targets = targets_new(survey->config);
    struct ledger_inputs then = {0};
    struct strlist tables = {0};
    char *facts = NULL;
    struct err why;
    bool ok = database_admin_read_inputs(survey->database_admin, &survey->database, &then, err) &&
              database_admin_read_facts(survey->database_admin, &facts, err);

    for (size_t i = 0; i < then.count; i++) {
        strlist_add(&tables, mem_text(targets_find(targets, then.items[i].topic)->name));
    }
    free(survey->forms);
    survey->forms = NULL;
    if (ok && !upgrade_job_row(facts, &tables, &survey->forms, &why)) {
        fprintf(stderr, "%s\n", why.text);
    }
    free(facts);
    strlist_deinit(&tables);
    ledger_inputs_deinit(&then);
    targets_free(targets);
    return ok;
}

static void tell_what_is_lacking(const struct reconstruct *it)
{
    const struct survey *survey = it->survey;

    if (it->unsure_until > 0) {
        fprintf(stderr,
                "The database may have the rows of records that the batches up to %" PRId64
                " have set aside: the ledger can't tell which were retried or read again. So the "
                "next start doesn't retry these, and the command retry leaves them out.\n",
                it->unsure_until);
    }
    if (survey->config->on_bad_record == ON_BAD_RECORD_KEEP &&
        (it->is_lost || survey->database.verdict == ROWS_AHEAD)) {
        fprintf(stderr,
                "With on.bad.record = keep, only the lost ledger had the bad records from batch "
                "%" PRId64 " on. The job doesn't read them again, and can't retry them.\n",
                it->is_lost ? 1 : ledger_identity(survey->ledger)->settled + 1);
    }
    if (survey->read_tables == NULL) {
        return;
    }
    if (it->is_lost) {
        fprintf(stderr,
                "The SQL reads tables that are lost with the ledger: %s. While they are empty, "
                "rows will be missing or wrong. Before the job starts, create them with %s, and "
                "fill them.\n",
                survey->read_tables, advice_command("--init").text);
    } else if (survey->database.verdict == ROWS_AHEAD) {
        fprintf(stderr,
                "The SQL reads tables that are as old as this ledger: %s. If they were changed "
                "since, change them again before the job starts.\n",
                survey->read_tables);
    }
}

bool reconstruct_follow_database(struct reconstruct *it, struct err *err)
{
    struct survey *survey = it->survey;
    int64_t found = survey->database.found.written.batch;
    int64_t last = reconstruct_last_batch(it);

    if (!survey_follow_database(survey, err) || !find_unsure(it, err) ||
        !(it->is_lost ? find_forms(survey, err) : survey_tell_retried(survey, found, err)) ||
        (!it->is_lost && !survey_tell_unsent(survey, found, err))) {
        return false;
    }
    tell_what_is_lacking(it);
    for (size_t i = 0; i < survey->partitions[SIDE_INPUTS].count; i++) {
        const struct survey_partition *input = &survey->partitions[SIDE_INPUTS].items[i];

        it->inputs[i].next = input->to;
        survey->answer.lost.is_unknown |= input->is_other;
        if (input->is_other && input->partition == 0) {
            fprintf(stderr,
                    "%s was deleted and recreated, and its unread records are lost. To read "
                    "the new topic, run this afterwards: %s\n",
                    input->topic, advice_command("forget --input %s", input->topic).text);
        }
    }
    it->result = (struct evidence_result){.batch = last, .settled = last};
    it->follows_database = it->writes_marks = it->must_decide = true;
    it->mark = (struct mark_text){
        .delivery = survey->config->delivery, .batch = last, .slice = 1, .slices = 1};
    memcpy(it->mark.uuid, it->uuid, UUID_SIZE);
    memcpy(it->mark.incarnation, survey->database.found.incarnation, INCARNATION_SIZE);
    it->verdict = it->is_lost ? "lost" : "stale";
    snprintf(it->words, sizeof(it->words),
             "the job goes on after batch %" PRId64 ", the last one that the database has. So no "
             "row is written twice; dead letters of that batch and of later ones may come twice",
             found);
    return true;
}

bool reconstruct_put_database(const struct reconstruct *it, int64_t settled, struct err *err)
{
    const struct survey *survey = it->survey;
    const struct survey_side *inputs = &survey->partitions[SIDE_INPUTS];
    const struct postgres_job *found = &survey->database.found;
    const struct ledger_catch_up catch_up = {.settled = settled,
                                             .batch = found->written.batch,
                                             .retried = found->repeats.retried,
                                             .unsure_until = it->unsure_until};
    bool ok = ledger_database_put(survey->ledger, &found->written, err) &&
              (survey->database.verdict == ROWS_BEHIND ||
               ledger_database_catch_up(survey->ledger, &catch_up, err)) &&
              (survey->database.verdict == ROWS_BEHIND || !found->has_unsent ||
               ledger_unsent_make_due(survey->ledger, found->written.batch, err)) &&
              ledger_database_go_back(survey->ledger, found->written.batch, err) &&
              (survey->forms == NULL || ledger_form_import(survey->ledger, survey->forms, err));

    for (size_t i = 0; ok && i < inputs->count; i++) {
        const struct survey_partition *partition = &inputs->items[i];

        ok = ledger_input_put_began(survey->ledger, partition->topic, partition->partition,
                                    partition->began, err);
    }
    return ok;
}
