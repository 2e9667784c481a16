/* The proof is the one that a recovery would use. It depends on what the batch writes.
 *
 * - Rows for a database: the database lacks the stamp of the batch (D1, one transaction).
 * - Records of a transactional job: no mark names the batch, before or after the fence
 *   (T5, two readings of the mark).
 * - Records of an idempotent job: no output has a record of the batch
 *   (R3, the settle wait; R4, reading back).
 *
 * The database gets its rows before Kafka, but it may have lost them since: so both are asked.
 * Changes to the ledger's own tables were committed when the batch was staged. */
#include "recover/survey/unsent_batch.h"

#include "job/core/resume.h"
#include "job/core/transaction.h"
#include "ledger/ledger_database.h"
#include "ledger/ledger_edit.h"
#include "ledger/ledger_refused.h"
#include "recover/survey/evidence_scan.h"
#include "recover/survey/moved_inputs.h"

#include <inttypes.h>
#include <stdlib.h>

static bool marks_lack_batch(struct survey *survey, enum group_offsets_reading reading,
                             bool *lack_out, struct err *err)
{
    const struct survey_side *inputs = &survey->partitions[SIDE_INPUTS];
    bool has_mark = false;
    bool has_batch = false;

    if (!survey_ask_marks(survey, reading, err)) {
        return false;
    }
    /* Each transaction has the marks of all inputs (T4, the mark of a slice). */
    for (size_t i = 0; i < inputs->count; i++) {
        const struct group_offset *mark = &inputs->items[i].mark;

        has_mark |= mark->ours && mark->text.delivery == DELIVERY_TRANSACTIONAL &&
                    (survey->batch.range_count == 0 ||
                     survey_range(survey, mark->topic, mark->partition) != NULL);
        has_batch |= mark->ours && mark->text.batch >= survey->batch.number;
    }
    *lack_out = has_mark && !has_batch;
    return true;
}

static bool outputs_lack_batch(struct survey *survey, bool *lack_out, struct err *err)
{
    const struct survey_side *outputs = &survey->partitions[SIDE_OUTPUTS];
    const struct batch *batch = &survey->batch;
    struct evidence_scan scan = {.survey = survey, .definition = &batch->definition};
    bool ok = evidence_scan_read(&scan, err);

    *lack_out = ok && scan.evidence.batch < batch->number && batch->progress_count == 0;
    for (size_t i = 0; *lack_out && i < outputs->count; i++) {
        const struct survey_partition *output = &outputs->items[i];
        bool tells = batch->definition.provenance == PROVENANCE_HEADERS &&
                     !scan.evidence.outputs[i].lost && !output->info->compacted;

        *lack_out = output->output == NULL ||
                    (!output->is_other &&
                     (tells || output->log[OFFSET_LOG_END] == output->output->next_offset));
    }
    evidence_scan_deinit(&scan);
    return ok;
}

static bool database_lacks_batch_rows(struct survey *survey, bool *lacks_out, struct err *err)
{
    struct rows_written written;
    char stamp[STAMP_SIZE] = "";

    if (!ledger_database_load(survey->ledger, &written, stamp, err)) {
        return false;
    }
    *lacks_out = stamp[0] == '\0';
    if (*lacks_out || survey->database_admin == NULL) {
        return true; /* it has none, or the settings no longer name the database */
    }
    if (!database_admin_await_commits(survey->database_admin, err) ||
        !survey_ask_database(survey, false, err)) {
        return false;
    }
    *lacks_out = survey->database.verdict == ROWS_LEVEL;
    return true;
}

/* rows_changed counts the rows for a database, too, but not those that triggers write. */
static bool batch_spares_tables(const struct survey *survey, bool *spares_out, struct err *err)
{
    int64_t staged = 0;
    int64_t rows = 0;
    bool has_tables = false;
    bool ok = ledger_refused_staged(survey->ledger, &staged, &rows, err) &&
              ledger_has_user_tables(survey->ledger, &has_tables, err);

    *spares_out =
        !survey->batch.is_staged || (survey->batch.sql.rows_changed <= rows &&
                                     (!has_tables || survey->database.fills_only_database));
    return ok;
}

bool unsent_batch_prove(struct survey *survey, struct err *err)
{
    const bool is_transactional = survey->batch.definition.delivery == DELIVERY_TRANSACTIONAL;
    bool is_unsent = survey->outdated.signs == 0;

    if ((is_unsent && !batch_spares_tables(survey, &is_unsent, err)) ||
        (is_unsent && !database_lacks_batch_rows(survey, &is_unsent, err))) {
        return false;
    }
    if (is_unsent &&
        !(is_transactional ? marks_lack_batch(survey, OFFSETS_AS_THEY_ARE, &is_unsent, err)
                           : outputs_lack_batch(survey, &is_unsent, err))) {
        return false;
    }
    if (!is_unsent) {
        return moved_inputs_check_settled(survey, err);
    }
    for (size_t i = 0; i < survey->inputs.count; i++) {
        survey->inputs.items[i].next_offset =
            survey_settled_until(survey, &survey->inputs.items[i]);
    }
    return true;
}

/* T9, the last id, is the one that may have a transaction open. */
static bool fence_batch(struct survey *survey, struct err *err)
{
    bool is_unsent = false;
    char *id = NULL;
    bool ok = ledger_last_setting(survey->ledger, SETTING_PRODUCER, &id, err) &&
              transaction_end_of(survey->config, id != NULL ? id : survey->config->transactional_id,
                                 &survey->patience, err) &&
              marks_lack_batch(survey, OFFSETS_STABLE, &is_unsent, err);

    free(id);
    return ok && (is_unsent || moved_inputs_check_settled(survey, err));
}

bool unsent_batch_give_up(struct survey *survey, struct err *err)
{
    const int64_t number = survey->batch.number;
    bool ok;

    if (survey->batch.definition.delivery == DELIVERY_TRANSACTIONAL && !fence_batch(survey, err)) {
        return false;
    }
    ok = ledger_begin(survey->ledger, err) && ledger_give_up_batch(survey->ledger, err) &&
         ledger_event(survey->ledger, EVENT_OPERATOR, 0, survey_wall_ms(), err,
                      "batch %" PRId64 " is given up: nothing of it had arrived", number);
    batch_deinit(&survey->batch);
    survey->in_doubt = false;
    return ledger_finish(survey->ledger, ok, err);
}
