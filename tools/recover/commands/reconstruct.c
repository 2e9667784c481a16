#include "recover/commands/reconstruct.h"

#include "base/advice.h"
#include "base/mem.h"
#include "job/core/ownership.h"
#include "job/stage/pipeline.h"
#include "ledger/ledger_edit.h"
#include "protocol/verdicts.h"
#include "recover/survey/outdated.h"

#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* ---- asking ---- */

void reconstruct_warn(const struct reconstruct *it, const char *format, ...)
{
    va_list values;

    if (!it->survey->line.is_step || !it->survey->line.yes) {
        va_start(values, format);
        vfprintf(stderr, format, values);
        va_end(values);
    }
}

bool reconstruct_is_left_over(struct survey *survey, bool *is_out, struct err *err)
{
    bool ok =
        ledger_is_unused(survey->ledger, is_out, err) && (!*is_out || outdated_ask(survey, err));

    *is_out = ok && *is_out && survey->outdated.is_of_other_ledger;
    return ok;
}

bool reconstruct_check_lost(const struct survey *survey, struct err *err)
{
    const char *path = survey->view.path;

    if (access(path, F_OK) == 0 && survey->config->ledger_topic != NULL) {
        return err_set(err, ERR_USAGE, 0,
                       "the job still has a ledger, in a file or in Kafka (ledger.topic), so you "
                       "can just start the job. To recreate the ledger anyway, set ledger.topic to "
                       "a topic that doesn't exist yet, and move the file %s away",
                       survey->config->ledger_path);
    }
    if (access(path, F_OK) == 0) {
        char *away = ledger_file_advise_away(path);

        err_set(err, ERR_USAGE, 0,
                "%s already exists, and this command won't overwrite it. If it is an older ledger "
                "of this job, use the command reconcile instead. Otherwise move it away first: %s",
                path, away);
        free(away);
        return false;
    }
    return errno == ENOENT || err_set(err, ERR_USAGE, errno, "%s: %s", path, strerror(errno));
}

static bool refuse_lost_tables(struct err *err)
{
    return err_set(
        err, ERR_DECISION, 0,
        "a SQL pipeline's tables can't be recreated from the outputs. With a backup: copy it to "
        "the ledger's path, then %s. Without one, start over, with empty tables: %s",
        advice_command("reconcile").text, advice_command("restart-from-beginning").text);
}

/* The newest of the marks, which must all be of one ledger. */
static bool take_marks(struct reconstruct *it, struct err *err)
{
    const struct survey_side *inputs = &it->survey->partitions[SIDE_INPUTS];
    const struct config *config = it->survey->config;
    /* The start that has found the ledger lost may have marked the group for its new one. */
    const bool is_proved = it->is_lost && it->uuid[0] != '\0';

    it->mark.batch = -1;
    for (size_t i = 0; i < inputs->count; i++) {
        struct group_offset *mark = &inputs->items[i].mark;

        if (is_proved && mark->ours && strcmp(it->uuid, mark->text.uuid) != 0 &&
            verdict_mark_says_nothing(&mark->text)) {
            mark->ours = false;
        }
        if (mark->offset < 0 || !mark->ours) {
            continue;
        }
        if (it->uuid[0] == '\0') {
            memcpy(it->uuid, mark->text.uuid, UUID_SIZE);
        }
        if (strcmp(it->uuid, mark->text.uuid) != 0) {
            const bool has_tables = ownership_has_tables(config);

            return err_set(err, ERR_DECISION, 0,
                           "group '%s' has at '%s'[%d] an offset from ledger %s, batch %" PRId64
                           ", %s %s: %s %s",
                           config->group_id, mark->topic, (int)mark->partition, mark->text.uuid,
                           mark->text.batch,
                           it->is_lost ? "and elsewhere one from" : "this ledger is", it->uuid,
                           ownership_use_that(config, has_tables).text,
                           ownership_command(has_tables).text);
        }
        if (mark->text.batch > it->mark.batch) {
            it->mark = mark->text;
        }
    }
    return true;
}

static void fill_inputs(struct reconstruct *it)
{
    const struct survey_side *inputs = &it->survey->partitions[SIDE_INPUTS];

    it->inputs = mem_array(inputs->count, sizeof(*it->inputs));
    for (size_t i = 0; i < inputs->count; i++) {
        const struct survey_partition *input = &inputs->items[i];
        bool is_marked = input->mark.offset >= 0 && input->mark.ours;

        it->inputs[i] = (struct evidence_input){
            .topic = input->topic,
            .partition = input->partition,
            .ledger = input->input == NULL ? -1 : input->input->next_offset,
            .group = input->mark.offset,
            .mark_batch = is_marked ? input->mark.text.batch : -1,
            .next = -1,
            .until = -1,
        };
    }
}

static bool ask_all(struct reconstruct *it, struct err *err)
{
    struct survey *survey = it->survey;
    const struct rows_written *found = &survey->database.found.written;

    if (!it->is_lost && !survey_open_ledger(survey, err)) {
        return false;
    }
    if (it->is_lost && survey->config->group_share) {
        return err_set(err, ERR_DECISION, 0,
                       "several processes share this job, so nothing is lost with the ledger: "
                       "start the process, which creates a new ledger");
    }
    if (!survey_ask_database(survey, false, err) || !survey_ask_sql(survey, err)) {
        return false;
    }
    if (it->is_lost && survey->stages_batches && !pipeline_needs_only_marks(survey->config) &&
        !(survey->database.fills_only_database && found->batch > 0)) {
        return refuse_lost_tables(err);
    }
    memcpy(it->uuid, it->is_lost ? found->ledger : ledger_identity(survey->ledger)->uuid,
           UUID_SIZE);
    it->lacks_headers = survey->config->provenance != PROVENANCE_HEADERS;
    if (!survey_ask_marked(survey, (struct topics_wanted){0}, err) ||
        !survey_define(survey, &it->definition, err) || !take_marks(it, err) ||
        (!it->is_lost && !it->lacks_headers &&
         !ledger_ran_without_headers(survey->ledger, &it->lacks_headers, err))) {
        return false;
    }
    fill_inputs(it);
    return true;
}

/* ---- reading ---- */

static enum delivery_mode delivery_of(const struct reconstruct *it)
{
    return it->mark.batch >= 0 ? it->mark.delivery : it->survey->config->delivery;
}

static bool read_outputs(struct reconstruct *it, struct err *err)
{
    struct survey *survey = it->survey;
    const struct survey_side *inputs = &survey->partitions[SIDE_INPUTS];

    it->scan = (struct evidence_scan){.survey = survey,
                                      .definition = &it->definition,
                                      .committed = delivery_of(it) == DELIVERY_TRANSACTIONAL,
                                      .enough = it->mark.batch};
    memcpy(it->scan.uuid, it->uuid, UUID_SIZE);
    if (!evidence_scan_read(&it->scan, err)) {
        return false;
    }
    for (size_t i = 0; i < inputs->count; i++) {
        if (it->inputs[i].mark_batch >= 0) {
            evidence_add_start(&it->scan.evidence, inputs->items[i].mark.text.incarnation);
        }
    }
    if (survey->database.found.written.batch > 0) {
        evidence_add_start(&it->scan.evidence, survey->database.found.incarnation);
    }
    if (!survey_ask_marks(survey, OFFSETS_AS_THEY_ARE, err)) {
        return false;
    }
    for (size_t i = 0; i < inputs->count; i++) {
        if (inputs->items[i].mark.offset != it->inputs[i].group) {
            return err_set(err, ERR_TEMPORARY, 0,
                           "the offset of group '%s' at '%s'[%d] has just moved: another process "
                           "works on this job; stop that process first, then try again",
                           survey->config->group_id, it->inputs[i].topic,
                           (int)it->inputs[i].partition);
        }
    }
    return true;
}

/* ---- concluding ---- */

/* For a partition without a mark. One added to a known topic begins at its oldest record. */
static bool input_may_begin_later(const struct reconstruct *it, const char *topic)
{
    const struct config *config = it->survey->config;

    for (size_t i = 0; i < it->survey->partitions[SIDE_INPUTS].count; i++) {
        const struct evidence_input *input = &it->inputs[i];

        if ((input->mark_batch >= 0 || input->ledger >= 0) &&
            (config->start_group != NULL || strcmp(input->topic, topic) == 0)) {
            return false;
        }
    }
    return config->start != CONFIG_START_EARLIEST || config->start_group != NULL;
}

/* Refuses records of an input partition that the job doesn't read. If only records of T tell of a
 * partition, it was added just before, and T reads it from its log's beginning. */
static bool check_inputs(struct reconstruct *it, struct err *err)
{
    struct survey *survey = it->survey;

    if (!survey_ask_log(survey, SIDE_INPUTS, OFFSET_LOG_START, err)) {
        return false;
    }
    for (size_t i = 0; i < it->scan.evidence.source_count; i++) {
        const struct evidence_source *source = &it->scan.evidence.sources[i];
        const struct survey_partition *partition =
            survey_find(survey, SIDE_INPUTS, source->topic, source->partition);
        struct evidence_input *input;

        if (source->topic[0] == '\0') {
            return refuse_lost_tables(err);
        }
        if (partition == NULL && survey_find(survey, SIDE_INPUTS, source->topic, 0) != NULL) {
            continue; /* the topic was recreated, with fewer partitions */
        }
        if (partition == NULL) {
            return err_set(err, ERR_DECISION, 0,
                           "the outputs hold records of '%s'[%d], which doesn't exist or isn't in "
                           "input.topics: add the topic to input.topics for this command",
                           source->topic, (int)source->partition);
        }
        input = &it->inputs[partition - survey->partitions[SIDE_INPUTS].items];
        if (input->next < 0 && input->until >= 0) {
            int64_t start = partition->log[OFFSET_LOG_START];

            /* Another output partition would get the records from before the job's beginning. */
            if (input_may_begin_later(it, source->topic) && start < source->lowest &&
                it->definition.partitioner != PARTITIONER_SAME) {
                return err_set(
                    err, ERR_DECISION, 0,
                    "the job's position in '%s'[%d] can't be proved, because the consumer group's "
                    "offsets don't show at which offset the job began. Set input.start = earliest, "
                    "and try again. Then no record is lost or duplicated, but the job may also "
                    "send some records from before the offset at which it first began",
                    source->topic, (int)source->partition);
            }
            input->next = start < source->lowest ? start : source->lowest;
        }
    }
    return true;
}

bool reconstruct_conclude(struct reconstruct *it, int64_t settled, struct err *err)
{
    const struct evidence_scan *scan = &it->scan;
    const struct evidence_case of = {
        .delivery = delivery_of(it),
        .headers = it->survey->config->provenance == PROVENANCE_HEADERS,
        .one_output = it->definition.partitioner == PARTITIONER_SAME,
        .settled = settled,
    };

    if (!evidence_conclude(&scan->evidence, &of, it->inputs,
                           it->survey->partitions[SIDE_INPUTS].count, &it->result, err) ||
        !check_inputs(it, err) || !reconstruct_prove_inputs(it, err)) {
        return false;
    }
    /* T is sent again, so today's definition must send its records to where they are. */
    return it->result.settled == it->result.batch || scan->misfit[0] == '\0' ||
           scan->misfit_batch != scan->evidence.batch ||
           err_set(
               err, ERR_DECISION, 0,
               "%s: set output.topic and output.partitioner as they were for that batch; if "
               "partitions of the output were added since, the batch's delivery can't be proved",
               scan->misfit);
}

int64_t reconstruct_last_batch(const struct reconstruct *it)
{
    const struct survey *survey = it->survey;
    const int64_t told[] = {it->scan.evidence.batch, it->mark.batch,
                            survey->database.found.written.batch};
    int64_t last = it->is_lost ? 0 : ledger_identity(survey->ledger)->batch;

    for (size_t i = 0; i < sizeof(told) / sizeof(told[0]); i++) {
        last = told[i] > last ? told[i] : last;
    }
    return last;
}

int64_t reconstruct_last_settled(const struct reconstruct *it, size_t output)
{
    const struct evidence_output *found = &it->scan.evidence.outputs[output];
    bool in_doubt =
        it->result.settled < it->result.batch && it->scan.evidence.batch == it->result.batch;

    return in_doubt || found->last < found->last_earlier ? found->last_earlier : found->last;
}

/* ---- warning ---- */

/* Retention may have passed the offsets at which the job goes on. */
static bool tell_expired_inputs(const struct reconstruct *it, struct err *err)
{
    const struct survey_side *inputs = &it->survey->partitions[SIDE_INPUTS];
    bool ok;

    if (it->survey->line.is_step && !it->must_decide) {
        return true; /* mend comes to the losses next */
    }
    ok = survey_ask_log(it->survey, SIDE_INPUTS, OFFSET_LOG_START, err);
    for (size_t i = 0; ok && i < inputs->count; i++) {
        const struct evidence_input *input = &it->inputs[i];
        int64_t next = input->next >= 0 ? input->next : input->ledger;
        int64_t start = inputs->items[i].log[OFFSET_LOG_START];

        if (next >= 0 && next < start && !inputs->items[i].is_other) {
            fprintf(stderr,
                    "%s[%d] has lost its records from offset %" PRId64 " to %" PRId64
                    ", which the job needs next. To go on without them, run this afterwards: %s\n",
                    input->topic, (int)input->partition, next, start - 1,
                    advice_command("accept-loss").text);
        }
    }
    return ok;
}

bool reconstruct_run(struct reconstruct *it,
                     bool (*conclude)(struct reconstruct *it, struct err *err),
                     bool (*act)(struct reconstruct *it, struct err *err), struct err *err)
{
    bool ok = ask_all(it, err);

    if (ok) {
        ok = read_outputs(it, err) && conclude(it, err) && tell_expired_inputs(it, err);
        if (ok) {
            reconstruct_tell_outputs(it);
            ok = !it->survey->line.yes || it->is_right || act(it, err);
        }
        if (!it->survey->line.is_step && (ok || err->kind == ERR_DECISION)) {
            reconstruct_print(it, ok ? NULL : err);
        }
        it->survey->answer.is_told = true;
        it->survey->answer.nothing |= it->is_right;
        it->survey->answer.must_decide = it->must_decide;
        answer_add(&it->survey->answer, "%s", it->words);
    }
    evidence_scan_deinit(&it->scan);
    free(it->inputs);
    definition_deinit(&it->definition);
    return ok;
}
