/* The search in the outputs (protocol/translation.h) and its proof, all partitions side by side:
 *
 *     1. How far has the job copied?
 *     2. Where do the copies end?
 *     3. The search. A turn reads one record of each copy. Copies that may be out of order are read
 *        whole.
 *     4. The proof. The input is read where the copy has no records: there may be none that the job
 *        copies.
 *
 * In this order it is exact while the job runs: what it copies meanwhile stands behind the ends. */
#include "recover/commands/translate.h"

#include "base/log.h"
#include "kafka/record_headers.h"
#include "ledger/ledger_edit.h"

#include <inttypes.h>
#include <string.h>

/* ---- where the logs begin and end ---- */

/* Up to where others may read the input. */
static int64_t input_end(const struct survey *survey, const struct translate_partition *pair)
{
    return pair->input
        ->log[survey->config->isolation == ISOLATION_READ_COMMITTED ? OFFSET_LAST_STABLE
                                                                    : OFFSET_LOG_END];
}

static bool ask_inputs(const struct translating *it, struct err *err)
{
    if (!survey_ask_span(it->survey, SIDE_INPUTS, OFFSET_LOG_END, err) ||
        !survey_ask_log(it->survey, SIDE_INPUTS, OFFSET_LAST_STABLE, err)) {
        return false;
    }
    for (size_t i = 0; i < it->count; i++) {
        if (it->pairs[i].offset > it->pairs[i].input->log[OFFSET_LOG_END]) {
            it->pairs[i].verdict = TRANSLATE_BEYOND;
            it->pairs[i].problem_offset = it->pairs[i].input->log[OFFSET_LOG_END];
        }
    }
    return true;
}

/* The job may have gone on since the survey has read the ledger. */
static bool ask_ledger(const struct translating *it, struct err *err)
{
    struct ledger *ledger = it->survey->ledger;
    struct ledger_inputs inputs = {0};
    bool ok = ledger_inputs_load(ledger, &inputs, err);

    for (size_t i = 0; ok && i < it->count; i++) {
        struct translate_partition *pair = &it->pairs[i];
        int64_t at = ledger_inputs_find(&inputs, pair->input->topic, pair->input->partition);
        struct ledger_beginning began = {0};

        ok = at < 0 || ledger_input_began(ledger, &inputs.items[at], &began, err);
        pair->settled = at < 0 ? -1 : inputs.items[at].next_offset;
        pair->began = began.offset;
    }
    ledger_inputs_deinit(&inputs);
    return ok;
}

/* It has fewer records than the job has seen there, or another topic has its name now. */
static bool has_lost(const struct survey_partition *copy)
{
    return copy->output != NULL &&
           (copy->is_other || copy->log[OFFSET_LOG_END] < copy->output->next_offset);
}

static bool ask_outputs(const struct translating *it, struct err *err)
{
    bool ok = survey_ask_stable(it->survey, err);

    for (size_t i = 0; ok && i < it->count; i++) {
        struct translate_partition *pair = &it->pairs[i];
        const struct survey_partition *input = pair->input;
        struct survey_partition *copy = pair->copy;
        int64_t again;

        if (pair->verdict == TRANSLATE_FOUND && has_lost(copy)) {
            pair->verdict = TRANSLATE_LOST;
        }
        if (copy->log[OFFSET_LOG_END] < copy->log[OFFSET_LOG_START]) {
            copy->log[OFFSET_LOG_END] = copy->log[OFFSET_LOG_START];
        }
        ok = ledger_sent_again_after(it->survey->ledger, input->topic, input->partition,
                                     pair->offset, &again, err);
        pair->may_be_unordered = copy->output != NULL && copy->output->may_be_unordered;
        if (ok) {
            translation_init(&pair->translation, pair->offset, again, copy->log[OFFSET_LOG_START],
                             copy->log[OFFSET_LOG_END]);
        }
    }
    return ok;
}

/* ---- the search ---- */

/* A copy that may be out of order is read whole; of any other a turn takes one record. */
static bool on_copy(void *arg, struct survey_partition *copy, const rd_kafka_message_t *message,
                    struct err *err)
{
    const struct translating *it = arg;
    struct translate_partition *pair = copy->own;
    const struct survey_partition *input = pair->input;
    struct provenance provenance;

    if (!record_headers_provenance(message, &provenance) ||
        strcmp(provenance.job, it->survey->job) != 0 || provenance.partition != input->partition ||
        strcmp(provenance.topic, input->topic) != 0) {
        return err_set(
            err, ERR_DECISION, 0,
            "%s[%d] has records that aren't copies of %s[%d]: the record at offset %" PRId64
            " has no header that names an input record",
            copy->topic, (int)copy->partition, input->topic, (int)input->partition,
            message->offset);
    }
    if (pair->may_be_unordered) {
        translation_add(&pair->translation, message->offset, provenance.batch, provenance.offset);
        return true;
    }
    translation_record(&pair->translation, copy->from, message->offset, provenance.batch,
                       provenance.offset);
    pair->answered = true;
    copy->until = message->offset + 1;
    return true;
}

/* *more_out: some copy was still searched. */
static bool search_turn(struct translating *it, bool *more_out, struct err *err)
{
    *more_out = false;
    for (size_t i = 0; i < it->count; i++) {
        struct translate_partition *pair = &it->pairs[i];

        pair->answered = true;
        pair->copy->from = pair->copy->until = 0;
        if (pair->verdict == TRANSLATE_FOUND && !pair->may_be_unordered &&
            translation_next(&pair->translation, &pair->copy->from)) {
            pair->answered = false;
            pair->copy->until = pair->translation.high;
            pair->to = pair->copy->from;
            *more_out = true;
        }
    }
    if (!survey_read(it->survey, SIDE_OUTPUTS, CLIENT_OUTPUT_COMMITTED, on_copy, it, err)) {
        return false;
    }
    for (size_t i = 0; i < it->count; i++) {
        if (!it->pairs[i].answered) {
            translation_nothing(&it->pairs[i].translation, it->pairs[i].to);
        }
    }
    return true;
}

static bool read_unordered(struct translating *it, struct err *err)
{
    bool ok;

    for (size_t i = 0; i < it->count; i++) {
        struct survey_partition *copy = it->pairs[i].copy;
        bool is_read = it->pairs[i].verdict == TRANSLATE_FOUND && it->pairs[i].may_be_unordered;

        copy->from = is_read ? copy->log[OFFSET_LOG_START] : 0;
        copy->until = is_read ? copy->log[OFFSET_LOG_END] : 0;
    }
    log_set_level(LOG_INFO); /* a long reading tells how far it is */
    ok = survey_read(it->survey, SIDE_OUTPUTS, CLIENT_OUTPUT_COMMITTED, on_copy, it, err);
    log_set_level(LOG_ERROR);
    for (size_t i = 0; ok && i < it->count; i++) {
        struct translate_partition *pair = &it->pairs[i];

        if (pair->verdict == TRANSLATE_FOUND && pair->may_be_unordered &&
            translation_repeats(&pair->translation)) {
            pair->verdict = TRANSLATE_DISORDERED;
        }
    }
    return ok;
}

/* ---- the proof ---- */

/* The job has copied this record, but the copy is compacted: it has a newer one with the same key.
 * Retention deletes the log's beginning: so not if only that can be what is missing. */
static bool is_compacted(const struct translate_partition *pair)
{
    int64_t start = pair->copy->log[OFFSET_LOG_START];

    return pair->copy->info->compacted && (start == 0 || pair->translation.low > start);
}

/* The input offsets that must have no record. */
static struct translation_gap gap_of(const struct survey *survey,
                                     const struct translate_partition *pair)
{
    struct translation_gap gap = translation_gap(&pair->translation, pair->settled);
    int64_t start = pair->input->log[OFFSET_LOG_START];
    int64_t end = input_end(survey, pair);

    if (!gap.ahead && pair->began < gap.until && is_compacted(pair)) {
        gap.until = pair->began;
    }
    gap.from = gap.from > start ? gap.from : start;
    gap.until = gap.until < end ? gap.until : end;
    return gap;
}

static bool on_uncopied(void *arg, struct survey_partition *input,
                        const rd_kafka_message_t *message, struct err *err)
{
    const struct translating *it = arg;
    struct translate_partition *pair = input->own;
    int64_t aside = -1;

    if (!ledger_next_set_aside(it->survey->ledger, input->topic, input->partition, message->offset,
                               &aside, err)) {
        return false;
    }
    if (aside != message->offset) {
        pair->verdict = translation_gap(&pair->translation, pair->settled).ahead
                            ? TRANSLATE_NOT_COPIED
                            : TRANSLATE_MISSING_IN_COPY;
        pair->problem_offset = message->offset;
        input->until = message->offset + 1;
    }
    return true;
}

static bool prove(struct translating *it, struct err *err)
{
    for (size_t i = 0; i < it->count; i++) {
        struct translate_partition *pair = &it->pairs[i];
        struct translation_gap gap = gap_of(it->survey, pair);

        pair->to = pair->translation.found >= 0 ? pair->translation.found
                                                : pair->copy->log[OFFSET_LOG_END];
        if (pair->verdict != TRANSLATE_FOUND) {
            continue;
        }
        if (pair->settled < 0 || (gap.ahead && pair->offset > input_end(it->survey, pair))) {
            pair->verdict = TRANSLATE_NOT_COPIED; /* or a transaction is open in the input */
            pair->problem_offset = pair->settled < 0 ? 0 : gap.from;
            continue;
        }
        pair->input->from = gap.from;
        pair->input->until = gap.until;
    }
    return survey_read(it->survey, SIDE_INPUTS, CLIENT_INPUT, on_uncopied, it, err);
}

bool translate_search(struct translating *it, struct err *err)
{
    bool more = true;

    if (!ask_inputs(it, err) || !ask_ledger(it, err) || !ask_outputs(it, err)) {
        return false;
    }
    while (more) {
        if (!search_turn(it, &more, err)) {
            return false;
        }
    }
    return read_unordered(it, err) && prove(it, err);
}
