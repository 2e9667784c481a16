/* The group's offsets are the job's truth when several processes share it. So they are compared
 * with no ledger. Those without a mark are somebody else's: either the job goes on there, or behind
 * the last record that it has copied. The headers of the records in the outputs tell that one: the
 * job's ledgers may all be behind.
 *
 * Each output partition is read backwards, until it has shown a copy of each input partition that
 * is asked for:
 *
 *     output      … ┃ a:7 b:4 a:8 ┃ b:5 b:6 │ end      a was copied up to 8, b up to 6
 *                    second window  first
 *
 * An input partition's records are committed in order. So the last one is the highest of those that
 * the output partitions show.
 *
 * The proof: the first input record behind that one must not have been copied. Its own output
 * partition tells. It doesn't if retention or compaction may have deleted the copy.
 *
 * The records of a SQL job name no input, so nothing tells where it was. If it fills a database,
 * that does: shared_database.c. */
#include "recover/commands/reconcile_shared.h"

#include "base/advice.h"
#include "base/mem.h"
#include "config/config_inputs.h"
#include "job/sharing/last_copies.h"
#include "kafka/record_headers.h"
#include "kafka/route.h"
#include "recover/survey/moved_inputs.h"
#include "recover/survey/shared_database.h"
#include "recover/survey/shared_marks.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* ---- where the job was: the last record copied of each input that the survey has kept ---- */

/* The last copy of an input that an output shows. */
struct last_copy {
    bool may_come; /* its records can go there */
    int64_t at;    /* where the copy stands in the output; −1 = none was found yet */
};

struct last_output {
    int64_t at; /* the job's last record there; −1 = none was found */
    const struct survey_partition *input;
};

struct last_search {
    struct survey *survey;
    struct last_copy *copies;    /* [output][input] */
    struct last_output *outputs; /* beside the survey's */
    struct last_copies last;     /* beside the inputs */
    char **doubts;               /* beside the inputs: why nothing tells; NULL = it can be told */
};

static size_t input_index(const struct survey *survey, const struct survey_partition *input)
{
    return (size_t)(input - survey->partitions[SIDE_INPUTS].items);
}

/* What the output shows of the inputs. */
static struct last_copy *copies_in(const struct last_search *it,
                                   const struct survey_partition *output)
{
    const struct survey *survey = it->survey;

    return &it->copies[(size_t)(output - survey->partitions[SIDE_OUTPUTS].items) *
                       survey->partitions[SIDE_INPUTS].count];
}

/* The job's records name their input offsets. */
static bool has_copies(const struct config *config)
{
    return !config_stages_batches(config) && config->provenance == PROVENANCE_HEADERS;
}

/* A refused start leaves a ledger that knows nothing of the job's past. */
static bool has_past(const struct survey *survey)
{
    return survey->ledger != NULL && ledger_identity(survey->ledger)->batch > 0;
}

static bool has_found_copy(const struct last_search *it)
{
    bool has = false;

    for (size_t i = 0; i < it->last.count; i++) {
        has |= it->last.inputs[i].count > 0;
    }
    return has;
}

static bool may_reach(const struct survey *survey, const struct survey_partition *input,
                      const struct survey_partition *output)
{
    const struct config *config = survey->config;
    const char *form = output->is_error ? config->error_topic : config->output_topic;

    return config_inputs_leads_to(form, input->topic, output->topic) &&
           (output->is_error || config->partitioner == PARTITIONER_KEY ||
            route_partition(PARTITIONER_SAME, input->partition, NULL, 0,
                            output->info->partitions) == output->partition);
}

static bool is_reached(const void *arg, const struct survey_partition *output)
{
    const struct survey *survey = arg;
    bool is = false;

    for (size_t i = 0; output->is_there && !is && i < survey->partitions[SIDE_INPUTS].count; i++) {
        is = may_reach(survey, &survey->partitions[SIDE_INPUTS].items[i], output);
    }
    return is;
}

static bool on_copy(void *arg, struct survey_partition *output, const rd_kafka_message_t *message,
                    struct err *)
{
    struct last_search *it = arg;
    const struct survey *survey = it->survey;
    struct last_output *last = &it->outputs[output - survey->partitions[SIDE_OUTPUTS].items];
    const struct survey_partition *input;
    struct provenance provenance;

    if (!record_headers_provenance(message, &provenance) ||
        strcmp(provenance.job, survey->job) != 0) {
        return true;
    }
    input = survey_find(survey, SIDE_INPUTS, provenance.topic, provenance.partition);
    if (input != NULL) {
        struct last_copy *copy = &copies_in(it, output)[input_index(survey, input)];

        if (copy->may_come) {
            last_copies_note(&it->last.inputs[input_index(survey, input)],
                             (size_t)(last - it->outputs), message, &provenance);
        }
        if (message->offset > copy->at) {
            copy->at = message->offset;
        }
    }
    if (message->offset > last->at) {
        *last = (struct last_output){.at = message->offset, .input = input};
    }
    return true;
}

static bool has_shown_all(void *arg, const struct survey_partition *output)
{
    const struct last_search *it = arg;
    const struct last_copy *copies = copies_in(it, output);
    bool lacks = false;

    for (size_t i = 0; i < it->survey->partitions[SIDE_INPUTS].count; i++) {
        lacks |= copies[i].may_come && copies[i].at < 0;
    }
    return !lacks;
}

static void last_search_deinit(struct last_search *it)
{
    free(it->outputs);
    free(it->copies);
    last_copies_deinit(&it->last);
}

/* Finds each input's last copy, and compares it with its original. */
static bool read_copies(struct last_search *it, struct err *err)
{
    const struct survey_side *inputs = &it->survey->partitions[SIDE_INPUTS];
    const struct survey_side *outputs = &it->survey->partitions[SIDE_OUTPUTS];

    survey_keep(it->survey, SIDE_OUTPUTS, is_reached, it->survey);
    it->outputs = mem_array(outputs->count, sizeof(*it->outputs));
    it->copies = mem_array(outputs->count * inputs->count, sizeof(*it->copies));
    last_copies_init(&it->last, inputs->count);
    if (!survey_ask_stable(it->survey, err)) {
        return false;
    }
    for (size_t o = 0; o < outputs->count; o++) {
        struct survey_partition *output = &outputs->items[o];

        output->from = output->log[OFFSET_LOG_START];
        output->until = output->log[OFFSET_LOG_END];
        it->outputs[o].at = -1;
        for (size_t i = 0; i < inputs->count; i++) {
            copies_in(it, output)[i] = (struct last_copy){
                .may_come = may_reach(it->survey, &inputs->items[i], output), .at = -1};
        }
    }
    return survey_read_back(it->survey, SIDE_OUTPUTS, CLIENT_OUTPUT_COMMITTED, on_copy,
                            has_shown_all, it, err) &&
           last_copies_prove(&it->last, it->survey->config, it->survey->admin[SIDE_INPUTS],
                             &it->survey->patience, err);
}

/* The first record that the job would copy now. */
static bool on_next(void *arg, struct survey_partition *input, const rd_kafka_message_t *message,
                    struct err *)
{
    struct last_search *it = arg;
    const struct survey_side *outputs = &it->survey->partitions[SIDE_OUTPUTS];
    size_t index = input_index(it->survey, input);
    char **doubt = &it->doubts[index];

    input->until = message->offset + 1;
    for (size_t o = 0; o < outputs->count && *doubt == NULL; o++) {
        const struct survey_partition *output = &outputs->items[o];
        const struct last_copy *copy = &copies_in(it, output)[index];

        if (output->is_error || !copy->may_come ||
            route_partition(it->survey->config->partitioner, input->partition, message->key,
                            message->key_len, output->info->partitions) != output->partition) {
            continue;
        }
        if (copy->at < 0 && output->log[OFFSET_LOG_START] > 0) {
            *doubt =
                mem_print("%s[%" PRId32 "] has lost its copies", output->topic, output->partition);
        } else if (it->outputs[o].at >= 0 && it->outputs[o].input != input &&
                   output->info->compacted) {
            *doubt =
                mem_print("%s is compacted, and has newer records of other inputs", output->topic);
        }
    }
    return true;
}

static bool prove_copies(struct last_search *it, struct err *err)
{
    const struct survey_side *inputs = &it->survey->partitions[SIDE_INPUTS];
    enum offset_kind end = it->survey->config->isolation == ISOLATION_READ_COMMITTED
                               ? OFFSET_LAST_STABLE
                               : OFFSET_LOG_END;
    /* The job has run, and today's end offsets aren't where it began. */
    const bool has_lost_first = it->survey->config->start == CONFIG_START_LATEST &&
                                !has_past(it->survey) && has_found_copy(it);

    if (!survey_ask_span(it->survey, SIDE_INPUTS, end, err)) {
        return false;
    }
    for (size_t i = 0; i < inputs->count; i++) {
        struct survey_partition *input = &inputs->items[i];
        const struct copied_input *copy = &it->last.inputs[i];
        bool is_new = false;

        if (copy->proof == COPIES_OTHER) {
            return last_copies_refuse(copy, err);
        }
        if (copy->proof == COPIES_UNPROVED) {
            it->survey->answer.must_decide = it->survey->answer.lost.is_unknown = true;
            answer_add(&it->survey->answer,
                       "%s[%" PRId32
                       "] no longer has the last record that was copied. That is harmless after "
                       "compaction. If the topic was deleted and recreated, use forget instead.",
                       input->topic, input->partition);
        }
        input->to = copy->next;
        if (input->to < 0 && has_lost_first) {
            input->to = input->log[OFFSET_LOG_START];
            it->survey->answer.must_decide = true; /* `latest` may have skipped these records */
        } else if (input->to < 0 && input->input != NULL && !input->is_other) {
            input->to = input->input->next_offset;
            /* A member's ledger doesn't have the first offsets that came from another group. */
            is_new =
                input->to == input->input->first_offset && it->survey->config->start_group == NULL;
        }
        if (!is_new) {
            input->from =
                input->to > input->log[OFFSET_LOG_START] ? input->to : input->log[OFFSET_LOG_START];
            input->until = input->log[end];
        }
    }
    return survey_read(it->survey, SIDE_INPUTS, CLIENT_INPUT, on_next, it, err);
}

/* Waits until no transaction is open in the outputs. An input's `to` stays −1 if nothing of it was
 * copied and this process' ledger doesn't know it. */
static bool find_last_copied(struct survey *survey, char **doubts, struct err *err)
{
    size_t inputs = survey->partitions[SIDE_INPUTS].count;
    struct last_search it = {.survey = survey, .doubts = doubts};
    bool ok;

    if (!has_copies(survey->config)) {
        for (size_t i = 0; i < inputs; i++) {
            const struct ledger_input *input = survey->partitions[SIDE_INPUTS].items[i].input;

            survey->partitions[SIDE_INPUTS].items[i].to = input == NULL ? -1 : input->next_offset;
            doubts[i] = mem_text(config_stages_batches(survey->config)
                                     ? "the records of SQL don't name their input"
                                     : "records have no header (output.provenance)");
        }
        return true;
    }
    ok = read_copies(&it, err) && prove_copies(&it, err);
    last_search_deinit(&it);
    return ok;
}

/* ---- the command ---- */

/* An offset without a mark. `arg`: whether one that isn't there counts, too. */
static bool is_unmarked(const void *arg, const struct survey_partition *partition)
{
    return partition->mark.offset >= 0 ? !partition->mark.ours : *(const bool *)arg;
}

/* What becomes of the input. `untold`: why nothing tells where it was. */
static void tell_input(const struct survey_partition *partition, const char *untold,
                       struct answer *answer, bool last_copied)
{
    char now[64] = "the group has no offset";

    if (partition->mark.offset >= 0) {
        snprintf(now, sizeof(now), "somebody has set its offset to %" PRId64,
                 partition->mark.offset);
    }
    /* Nobody has asked where the job was. */
    answer->lost.is_unknown |= !last_copied;
    answer->duplicated.is_unknown |= !last_copied;
    if (!last_copied && partition->mark.offset < 0) {
        answer_add(answer,
                   "%s[%" PRId32 "]: %s. The job begins at %" PRId64
                   ", by auto.offset.reset. If it "
                   "has read this partition before, records come twice or are skipped. If %s was "
                   "recreated, the old topic's unread records are lost.",
                   partition->topic, partition->partition, now, partition->to, partition->topic);
    } else if (!last_copied) {
        answer_add(answer, "%s[%" PRId32 "]: %s, and the job goes on there.", partition->topic,
                   partition->partition, now);
    } else if (untold == NULL) {
        answer_add(answer,
                   "%s[%" PRId32 "]: %s. The job has copied the records below %" PRId64
                   ", and goes on there.",
                   partition->topic, partition->partition, now, partition->to);
    } else {
        answer_add(answer,
                   "%s[%" PRId32 "]: %s. Nothing tells up to where it was copied: %s. It was at "
                   "least up to %" PRId64 ".",
                   partition->topic, partition->partition, now, untold,
                   partition->to < 0 ? 0 : partition->to);
    }
}

/* Chooses where each input goes on. Those that nothing tells of are left out, and counted. */
static bool choose_offsets(struct survey *survey, bool is_new, size_t *count_out,
                           size_t *untold_out, struct err *err)
{
    const struct survey_side *inputs = &survey->partitions[SIDE_INPUTS];
    /* Without offsets, copies count even if nobody has asked for them. */
    const bool seeks = survey->line.to_last_copied || (is_new && has_copies(survey->config));
    char **doubts = mem_array(inputs->count, sizeof(*doubts));
    bool ok = true;

    if (inputs->count > 0) {
        ok = (!seeks || find_last_copied(survey, doubts, err)) &&
             (survey->line.to_last_copied || survey_ask_first(survey, is_new, err));
    }

    for (size_t i = 0; ok && i < inputs->count; i++) {
        struct survey_partition *partition = &inputs->items[i];
        const bool is_copied =
            seeks && partition->mark.offset < 0 && doubts[i] == NULL &&
            partition->to >=
                (survey->config->start_group != NULL ? partition->log[OFFSET_LOG_START] + 1 : 0);
        const bool last_copied = survey->line.to_last_copied || is_copied;

        partition->begins_anew = true;
        if (!last_copied) {
            free(doubts[i]);
            doubts[i] = NULL;
            partition->to = partition->mark.offset >= 0 ? partition->mark.offset : partition->began;
        } else if (partition->to < 0 && doubts[i] == NULL) {
            if (partition->mark.offset < 0 && survey->config->start_group == NULL) {
                continue; /* nobody has read it yet */
            }
            doubts[i] = mem_text("it wasn't, and there is no ledger that has its beginning");
        }
        tell_input(partition, doubts[i], &survey->answer, last_copied);
        survey->answer.must_decide |= partition->mark.offset >= 0; /* somebody may want that */
        if (doubts[i] == NULL) {
            ++*count_out;
        } else {
            ++*untold_out;
            partition->to = -1;
        }
    }
    for (size_t i = 0; i < inputs->count; i++) {
        free(doubts[i]);
    }
    free(doubts);
    return ok;
}

static bool write_marks(struct survey *survey, size_t count, struct err *err)
{
    return moved_inputs_write(survey, &(struct move){.marks = MARKS_FREE}, err) &&
           (survey->ledger == NULL ||
            ledger_event(survey->ledger, EVENT_OPERATOR, 0, survey_wall_ms(), err,
                         "the job goes on at %zu offsets of its group that had no mark", count));
}

/* Only when the others have their marks may reconcile take the offsets that a person sets now. */
static bool refuse_untold(const struct survey *survey, size_t untold, bool is_done, struct err *err)
{
    const struct config *config = survey->config;

    return err_set(
        err, ERR_DECISION, 0,
        "cannot determine how far %zu input partitions were copied (see above).%s Find the last "
        "copied record of each undetermined partition. Set the offset of group '%s' to that "
        "record's offset plus 1 (kafka-consumer-groups --reset-offsets). Then run: %s. If a topic "
        "was deleted and recreated, use the command forget instead",
        untold,
        is_done ? "" : " First run this command with --yes, which fixes the other partitions.",
        config->group_id, advice_command("reconcile --yes").text);
}

/* A lost ledger loses nothing here. */
static bool find_marks(struct survey *survey, bool needs_rest, struct err *err)
{
    if (!survey_open_ledger_if_any(survey, err) ||
        !survey_ask_topics_for(survey, ON_ANY_CLUSTER, err)) {
        return false;
    }
    survey_keep(survey, SIDE_INPUTS, survey_is_read, NULL);
    return needs_rest ? shared_marks_ask_at_rest(survey, err)
                      : survey_ask_marks(survey, OFFSETS_AS_THEY_ARE, err);
}

bool reconcile_shared(struct survey *survey, struct err *err)
{
    size_t count = 0;
    size_t untold = 0;
    /* The database's offsets must not move under a member. */
    const bool needs_rest =
        survey->line.to_last_copied || (survey->line.yes && config_shares_database(survey->config));
    bool ok;

    if (!find_marks(survey, needs_rest, err)) {
        return false;
    }
    if (config_shares_database(survey->config)) {
        ok = shared_reconcile(survey, &count, err);
    } else {
        const struct survey_side *inputs = &survey->partitions[SIDE_INPUTS];
        bool is_new = true; /* the group has no mark at all */
        bool lacks = false;

        for (size_t i = 0; i < inputs->count; i++) {
            is_new &= !inputs->items[i].mark.ours;
            lacks |= inputs->items[i].mark.offset < 0;
        }
        is_new &= lacks;
        lacks &= is_new || survey->line.to_last_copied || !has_copies(survey->config);
        survey_keep(survey, SIDE_INPUTS, is_unmarked, &lacks);
        ok = choose_offsets(survey, is_new, &count, &untold, err);
    }
    if (!ok || (survey->line.yes && count > 0 && !write_marks(survey, count, err))) {
        return false;
    }
    survey->answer.nothing = count + untold == 0;
    if (untold == 0) {
        return true;
    }
    survey->answer.next = "set the offsets of those that nothing tells of";
    if (!survey->line.is_step) {
        answer_print(&survey->answer, &survey->line, survey->config);
    }
    return refuse_untold(survey, untold, survey->line.yes || count == 0, err);
}

/* ---- forget ---- */

static bool is_unproved(const void *, const struct survey_partition *partition)
{
    return survey_judge_input(partition) != MARK_TOPIC_SAME;
}

/* What the group and the outputs say about an input. */
struct forgetting {
    bool in_ledger; /* the ledger has read another topic */
    bool is_old;    /* the job has */
    bool has_begun; /* some offset is of today's, and stays */
    bool is_unsure; /* one that goes back may be, too */
};

/* Sets `to` where the offset isn't proved to be of today's topic. */
static bool forgetting_judge(struct survey *survey, struct forgetting *found, struct err *err)
{
    const struct survey_side *inputs = &survey->partitions[SIDE_INPUTS];
    struct last_search it = {.survey = survey};
    size_t count;
    bool ok;

    survey_keep(survey, SIDE_INPUTS, survey_is_of_topic, survey->line.input);
    count = inputs->count;
    survey_keep(survey, SIDE_INPUTS, is_unproved, NULL);
    found->has_begun = inputs->count < count;
    found->is_unsure = false;
    ok = (!has_copies(survey->config) || read_copies(&it, err)) &&
         survey_ask_log(survey, SIDE_INPUTS, OFFSET_LOG_START, err);
    /* Neither a ledger nor a copy knows the topic that the job has read. */
    const bool is_untold = !found->in_ledger && !has_found_copy(&it);

    for (size_t i = 0; ok && i < inputs->count; i++) {
        struct survey_partition *input = &inputs->items[i];
        const bool is_unknown = is_untold && (input->input == NULL || !has_past(survey));
        const struct copied_input copy =
            i < it.last.count ? it.last.inputs[i] : (struct copied_input){0};
        const bool is_marked_old = survey_judge_input(input) == MARK_TOPIC_OTHER;

        input->begins_anew = true;
        found->is_old |= is_marked_old;
        if (copy.proof == COPIES_SAME) {
            input->to = input->mark.ours && !is_marked_old ? -1 : copy.next;
            found->has_begun = true;
            continue;
        }
        input->to = input->log[OFFSET_LOG_START];
        if (is_marked_old || copy.proof == COPIES_OTHER) {
            found->is_old = true;
            continue;
        }
        /* Where nothing is proved, the person's word counts. */
        found->is_old |= input->mark.offset < 0 &&
                         (copy.proof == COPIES_UNPROVED || (is_unknown && inputs->count == count));
        found->is_unsure |= input->mark.offset > input->to || is_unknown;
    }
    last_search_deinit(&it);
    return ok;
}

bool reconcile_shared_forget(struct survey *survey, bool in_ledger, bool *is_old_out,
                             struct err *err)
{
    const struct survey_side *inputs = &survey->partitions[SIDE_INPUTS];
    struct forgetting found = {.in_ledger = in_ledger, .is_old = in_ledger};
    size_t count = 0;

    if (!find_marks(survey, false, err)) {
        return false;
    }
    if (!in_ledger && survey_partitions(survey, SIDE_INPUTS, survey->line.input) == 0) {
        return err_set(err, ERR_USAGE, 0, "the job reads no topic '%s'", survey->line.input);
    }
    if (!forgetting_judge(survey, &found, err)) {
        return false;
    }
    for (size_t i = 0; found.is_old && i < inputs->count; i++) {
        count += inputs->items[i].to >= 0;
    }
    /* A member may begin with the new topic until it has left the group. */
    if (count > 0 && survey->line.yes &&
        (!find_marks(survey, true, err) || !forgetting_judge(survey, &found, err) ||
         !write_marks(survey, count, err))) {
        return false;
    }
    if (found.is_old && found.has_begun) {
        answer_add(&survey->answer, "A process has begun with today's topic: its offsets stay.");
    }
    if (found.is_old && found.is_unsure) {
        answer_add(&survey->answer,
                   "No mark tells which topic the job has read. If it was today's, "
                   "its records are duplicated.");
        survey->answer.duplicated.is_unknown = true;
    }
    if (found.is_old && !in_ledger) {
        answer_add(&survey->answer, "If it is the old topic's mirror on another cluster, set the "
                                    "group's offsets afterwards, or its records are duplicated.");
    }
    *is_old_out = found.is_old;
    return true;
}
