/* What the survey asks about the partitions that a command has kept. */
#include "recover/survey/survey.h"

#include "base/mem.h"
#include "base/wait.h"
#include "job/core/range_reader.h"
#include "job/core/topics_inputs.h"
#include "kafka/first_records.h"
#include "kafka/group_members.h"
#include "kafka/record_headers.h"
#include "kafka/start_group.h"
#include "ledger/ledger_pages.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    STABLE_PAUSE_MS = 200,
    FIRST_WINDOW = 1000, /* records */
    WIDER = 8,
};

/* ---- logs ---- */

static bool ask_log(struct survey *survey, enum side side, enum offset_kind kind, int64_t time_ms,
                    struct err *err)
{
    struct survey_side *partitions = &survey->partitions[side];
    struct listed_offset *items = mem_array(partitions->count, sizeof(*items));
    const struct time_search search = {
        .config = survey->config, .admin = survey->admin[side], .topics = &survey->metadata};
    size_t count = 0;
    bool ok;

    for (size_t i = 0; i < partitions->count; i++) {
        if (partitions->items[i].is_there) {
            items[count++] = (struct listed_offset){.topic = partitions->items[i].topic,
                                                    .partition = partitions->items[i].partition,
                                                    .time_ms = time_ms};
        }
    }
    ok = kind == OFFSET_AT_TIME
             ? first_records_find_time(&search, items, count, &survey->patience, err)
             : list_offsets_get(survey->admin[side], kind, items, count, &survey->patience, err);
    for (size_t i = partitions->count; ok && i-- > 0;) {
        if (partitions->items[i].is_there) {
            partitions->items[i].log[kind] = items[--count].offset;
        }
    }
    free(items);
    return ok;
}

bool survey_ask_log(struct survey *survey, enum side side, enum offset_kind kind, struct err *err)
{
    return ask_log(survey, side, kind, survey->config->start_ms, err);
}

bool survey_ask_span(struct survey *survey, enum side side, enum offset_kind end, struct err *err)
{
    return survey_ask_log(survey, side, OFFSET_LOG_START, err) &&
           survey_ask_log(survey, side, end, err);
}

bool survey_ask_to_time(struct survey *survey, struct err *err)
{
    return ask_log(survey, SIDE_INPUTS, OFFSET_AT_TIME, survey->line.to_time_ms, err);
}

bool survey_ask_stable(struct survey *survey, struct err *err)
{
    const struct survey_side *partitions = &survey->partitions[SIDE_OUTPUTS];
    struct wait wait;

    if (!survey_ask_span(survey, SIDE_OUTPUTS, OFFSET_LOG_END, err)) {
        return false;
    }
    wait_init(&wait, &survey->patience);
    for (;;) {
        struct err trouble = {.kind = ERR_NONE};

        if (!survey_ask_log(survey, SIDE_OUTPUTS, OFFSET_LAST_STABLE, err)) {
            return false;
        }
        for (size_t i = 0; i < partitions->count && trouble.kind == ERR_NONE; i++) {
            const struct survey_partition *partition = &partitions->items[i];

            if (partition->log[OFFSET_LAST_STABLE] < partition->log[OFFSET_LOG_END]) {
                err_set(&trouble, ERR_TEMPORARY, 0,
                        "'%s'[%" PRId32 "]: a transaction is open at offset %" PRId64,
                        partition->topic, partition->partition, partition->log[OFFSET_LAST_STABLE]);
            }
        }
        if (trouble.kind == ERR_NONE) {
            return true;
        }
        if (!wait_pause(&wait, STABLE_PAUSE_MS, &trouble)) {
            *err = trouble;
            return false;
        }
    }
}

/* ---- records ---- */

struct reading {
    struct survey_partition *partitions;
    struct range_span *spans; /* beside them */
    survey_found found;
    void *arg;
};

static bool on_record(void *arg, size_t span, const rd_kafka_message_t *message, struct err *err)
{
    struct reading *reading = arg;
    struct survey_partition *partition = &reading->partitions[span];

    if (!reading->found(reading->arg, partition, message, err)) {
        return false;
    }
    reading->spans[span].until = partition->until;
    return true;
}

/* The reader stays for the next call: making one takes longer than a short reading. */
static bool take_reader(struct survey *survey, enum client_purpose purpose, struct err *err)
{
    if (survey->reader != NULL && survey->reader_purpose != purpose) {
        range_reader_free(survey->reader);
        survey->reader = NULL;
    }
    survey->reader_purpose = purpose;
    return survey->reader != NULL ||
           range_reader_new(survey->config, purpose, &survey->reader, err);
}

bool survey_read(struct survey *survey, enum side side, enum client_purpose purpose,
                 survey_found found, void *arg, struct err *err)
{
    struct survey_side *partitions = &survey->partitions[side];
    struct range_span *spans = mem_array(partitions->count, sizeof(*spans));
    struct reading reading = {
        .partitions = partitions->items, .spans = spans, .found = found, .arg = arg};
    bool any = false;
    bool ok;

    for (size_t i = 0; i < partitions->count; i++) {
        const struct survey_partition *partition = &partitions->items[i];

        spans[i] = (struct range_span){.topic = partition->topic,
                                       .partition = partition->partition,
                                       .from = partition->from,
                                       .until = partition->until};
        any |= partition->from < partition->until;
    }
    ok = !any || (take_reader(survey, purpose, err) &&
                  range_reader_read(survey->reader, spans, partitions->count, on_record, &reading,
                                    &survey->patience, err));
    for (size_t i = 0; i < partitions->count; i++) {
        partitions->items[i].from = spans[i].from;
    }
    free(spans);
    return ok;
}

bool survey_read_back(struct survey *survey, enum side side, enum client_purpose purpose,
                      survey_found found,
                      bool (*enough)(void *arg, const struct survey_partition *partition),
                      void *arg, struct err *err)
{
    struct survey_side *partitions = &survey->partitions[side];
    int64_t *lowest = mem_array(partitions->count, sizeof(*lowest));
    int64_t *reached = mem_array(partitions->count, sizeof(*reached));
    int64_t window = FIRST_WINDOW;
    bool more = true;
    bool ok = true;

    for (size_t i = 0; i < partitions->count; i++) {
        lowest[i] = partitions->items[i].from;
        reached[i] = partitions->items[i].until;
    }
    while (ok && more) {
        more = false;
        for (size_t i = 0; i < partitions->count; i++) {
            struct survey_partition *partition = &partitions->items[i];

            partition->from = partition->until = reached[i];
            if (reached[i] > lowest[i] && !enough(arg, partition)) {
                more = true;
                reached[i] = reached[i] - window > lowest[i] ? reached[i] - window : lowest[i];
                partition->from = reached[i];
            }
        }
        ok = survey_read(survey, side, purpose, found, arg, err);
        window = window < INT64_MAX / WIDER ? window * WIDER : window;
    }
    for (size_t i = 0; i < partitions->count; i++) {
        partitions->items[i].from = reached[i];
    }
    free(lowest);
    free(reached);
    return ok;
}

bool survey_is_ours(const struct survey *survey, const rd_kafka_message_t *message,
                    struct provenance *provenance_out)
{
    return record_headers_provenance(message, provenance_out) &&
           strncmp(provenance_out->ledger, ledger_identity(survey->ledger)->uuid,
                   PROVENANCE_LEDGER_SIZE - 1) == 0;
}

/* ---- the group ---- */

bool survey_ask_members(const struct survey *survey, enum side side, const char *group,
                        size_t *count_out, struct err *err)
{
    rd_kafka_event_t *event;

    if (!group_members_ask(survey->admin[side], group, &survey->patience, &event, err)) {
        return false;
    }
    *count_out = group_members_count(event);
    rd_kafka_event_destroy(event);
    return true;
}

bool survey_ask_first(struct survey *survey, bool is_new, struct err *err)
{
    const struct config *config = survey->config;
    const struct survey_side *inputs = &survey->partitions[SIDE_INPUTS];
    struct group_offset *items = mem_array(inputs->count, sizeof(*items));
    enum offset_kind first = topics_inputs_first(config);
    bool ok;

    ok = survey_ask_log(survey, SIDE_INPUTS, first, err);
    for (size_t i = 0; i < inputs->count; i++) {
        const struct survey_partition *input = &inputs->items[i];

        items[i] = (struct group_offset){
            .topic = input->topic, .partition = input->partition, .offset = input->log[first]};
    }
    if (ok && is_new && config->start_group != NULL) {
        ok = start_group_read(survey->admin[SIDE_INPUTS], config, items, inputs->count,
                              &survey->patience, err);
    }
    for (size_t i = 0; i < inputs->count; i++) {
        inputs->items[i].began = items[i].offset;
    }
    free(items);
    return ok;
}

bool survey_ask_marks(struct survey *survey, enum group_offsets_reading reading, struct err *err)
{
    struct survey_side *partitions = &survey->partitions[SIDE_INPUTS];
    struct group_offset *marks = mem_array(partitions->count, sizeof(*marks));
    const bool has_offsets = survey->config->group_share && survey->config->database == NULL;
    size_t count = 0;
    bool ok;

    for (size_t i = 0; i < partitions->count; i++) {
        partitions->items[i].mark =
            (struct group_offset){.topic = partitions->items[i].topic,
                                  .partition = partitions->items[i].partition,
                                  .offset = -1};
        if (partitions->items[i].is_there) {
            marks[count++] = partitions->items[i].mark;
        }
    }
    ok = group_offsets_read(survey->admin[SIDE_INPUTS], survey->config->group_id, reading, marks,
                            count, &survey->patience, err);
    for (size_t i = partitions->count; ok && i-- > 0;) {
        struct survey_partition *input = &partitions->items[i];

        if (input->is_there) {
            input->mark = marks[--count];
            input->is_other |= has_offsets && survey_judge_input(input) == MARK_TOPIC_OTHER;
        }
    }
    free(marks);
    return ok;
}

static bool marks_name(const struct survey *survey, const char *topic)
{
    const struct topic_info any = {.topic = (char *)(uintptr_t)topic, .topic_id = "any"};

    return survey_judge_output(survey, &any) != MARK_TOPIC_UNTOLD;
}

static bool ask_topics_and_marks(struct survey *survey, struct topics_wanted wanted,
                                 struct err *err)
{
    if (!survey_ask_topics_for(survey, wanted, err)) {
        return false;
    }
    survey_keep(survey, SIDE_INPUTS, survey_is_read, NULL);
    return survey_ask_marks(survey, OFFSETS_AS_THEY_ARE, err);
}

/* A mark has only a hash of each name, so the cluster's topics are tried. */
bool survey_ask_marked(struct survey *survey, struct topics_wanted wanted, struct err *err)
{
    const size_t known = survey->marked.count;
    struct strlist all = {0};
    bool ok = ask_topics_and_marks(survey, wanted, err) &&
              (survey->config->pipeline_sql == NULL ||
               topic_metadata_list(survey->admin[SIDE_OUTPUTS], &survey->patience, &all, err));

    for (size_t i = 0; ok && i < all.count; i++) {
        if (marks_name(survey, all.items[i]) &&
            !strlist_has(&survey->names[SIDE_OUTPUTS], all.items[i])) {
            strlist_add(&survey->marked, mem_text(all.items[i]));
        }
    }
    strlist_deinit(&all);
    return ok && (survey->marked.count == known || ask_topics_and_marks(survey, wanted, err));
}

enum mark_topic survey_judge_input(const struct survey_partition *input)
{
    return mark_judge_input(&input->mark.text.topics, survey_topic_id(input));
}

enum mark_topic survey_judge_output(const struct survey *survey, const struct topic_info *output)
{
    const struct survey_side *inputs = &survey->partitions[SIDE_INPUTS];
    enum mark_topic worst = MARK_TOPIC_UNTOLD;

    for (size_t i = 0; output != NULL && i < inputs->count; i++) {
        const struct mark_topics *mark = &inputs->items[i].mark.text.topics;
        const enum mark_topic found =
            mark_judge_output(mark->outputs, mark->output_count, output->topic, output->topic_id);

        worst = found > worst ? found : worst;
    }
    return worst;
}

struct mark_text survey_mark(const struct survey *survey)
{
    const struct ledger_identity *identity = ledger_identity(survey->ledger);
    struct mark_text mark = {.delivery = identity->batch_by_mark ? DELIVERY_TRANSACTIONAL
                                                                 : DELIVERY_IDEMPOTENT,
                             .batch = identity->settled,
                             .slice = 1,
                             .slices = 1};

    memcpy(mark.uuid, identity->uuid, UUID_SIZE);
    memcpy(mark.incarnation, identity->incarnation, INCARNATION_SIZE);
    return mark;
}

bool survey_write_marks(struct survey *survey, const struct mark_text *mark, struct err *err)
{
    const struct survey_side *partitions = &survey->partitions[SIDE_INPUTS];
    struct group_offset *items = mem_array(partitions->count, sizeof(*items));
    size_t count = 0;
    bool ok;

    for (size_t i = 0; i < partitions->count; i++) {
        const struct survey_partition *input = &partitions->items[i];

        if (input->to >= 0 && input->is_there) {
            struct mark_topics *topics = &items[count].text.topics;

            items[count++] = (struct group_offset){.topic = input->topic,
                                                   .partition = input->partition,
                                                   .offset = input->to,
                                                   .text.records = mark->records};
            if (survey->config->group_share) {
                *topics = input->mark.text.topics;
            }
            snprintf(topics->input_id, TOPIC_ID_SIZE, "%s",
                     input->is_other && !input->begins_anew ? SURVEY_DELETED_ID
                                                            : survey_topic_id(input));
        }
    }
    /* K2, the sync: the mark may name a start that only this disk knows. */
    ok = count == 0 || ((survey->ledger_topic == NULL || ledger_pages_sync(survey->ledger, err)) &&
                        group_offsets_commit(survey->admin[SIDE_INPUTS], survey->config->group_id,
                                             items, count, mark, &survey->patience, err));
    free(items);
    return ok;
}
