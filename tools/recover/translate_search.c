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
#include "recover/translate.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/wait.h"
#include "kafka/list_offsets.h"
#include "kafka/record_headers.h"
#include "ledger/ledger_repair.h"
#include "core/output_reader.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { PAUSE_MS = 200 };

/* Beside each place. */
struct finding {
    struct translation translation;
    int64_t settled;    /* up to where the job has copied; −1 = it hasn't read the partition */
    int64_t began;      /* from where on */
    int64_t start, end; /* of the copy */
    int64_t place;      /* up to where the copy had records */
    int64_t input_start, input_end;
    bool disturbed; /* the copy may be out of order */
    bool answered;  /* there was a record in this turn */
};

struct searching {
    struct cluster *cluster;
    struct ledger *ledger;
    struct translate_place *places;
    struct finding *findings;
    size_t count;
    struct output_span *spans; /* of this turn, */
    size_t *span_place;        /* … and beside them their places */
};

/* ---- where the logs begin and end ---- */

static struct listed_offset *list_logs(const struct searching *it, enum side side)
{
    struct listed_offset *logs = mem_array(it->count, sizeof(*logs));

    for (size_t i = 0; i < it->count; i++) {
        logs[i] = (struct listed_offset){.topic = side == SIDE_INPUTS ? it->places[i].topic
                                                                      : it->places[i].output,
                                         .partition = it->places[i].partition};
    }
    return logs;
}

static bool ask_inputs(struct searching *it, struct err *err)
{
    struct listed_offset *logs = list_logs(it, SIDE_INPUTS);
    bool committed = it->cluster->config->isolation == ISOLATION_READ_COMMITTED;
    bool ok = cluster_log_starts(it->cluster, SIDE_INPUTS, logs, it->count, err);

    for (size_t i = 0; ok && i < it->count; i++) {
        it->findings[i].input_start = logs[i].offset;
    }
    ok = ok && cluster_log_ends(it->cluster, SIDE_INPUTS, false, logs, it->count, err);
    for (size_t i = 0; ok && i < it->count; i++) {
        if (it->places[i].offset > logs[i].offset) {
            it->places[i].verdict = TRANSLATE_BEYOND;
            it->places[i].hitch = logs[i].offset;
        }
    }
    ok = ok && cluster_log_ends(it->cluster, SIDE_INPUTS, committed, logs, it->count, err);
    for (size_t i = 0; ok && i < it->count; i++) {
        it->findings[i].input_end = logs[i].offset;
    }
    free(logs);
    return ok;
}

/* The copy's place; INT64_MAX if another topic has its name now. */
static int64_t place_of(const struct searching *it, const struct ledger_outputs *outputs,
                        const struct translate_place *place)
{
    int64_t at = ledger_outputs_find(outputs, place->output, place->partition);

    if (at < 0) {
        return 0;
    }
    return cluster_is_other_topic(it->cluster, SIDE_OUTPUTS, place->output,
                                  outputs->items[at].topic_id)
               ? INT64_MAX
               : outputs->items[at].next_offset;
}

static bool ask_ledger(struct searching *it, struct err *err)
{
    struct ledger_inputs inputs = {0};
    struct ledger_outputs outputs = {0};
    bool ok = ledger_inputs_load(it->ledger, &inputs, err) &&
              ledger_outputs_load(it->ledger, &outputs, err);

    for (size_t i = 0; ok && i < it->count; i++) {
        const struct translate_place *place = &it->places[i];
        int64_t at = ledger_inputs_find(&inputs, place->topic, place->partition);
        struct ledger_beginning began = {0};

        ok = at < 0 || ledger_input_began(it->ledger, &inputs.items[at], &began, err);
        it->findings[i].settled = at < 0 ? -1 : inputs.items[at].next_offset;
        it->findings[i].began = began.offset;
        it->findings[i].place = place_of(it, &outputs, place);
    }
    ledger_inputs_deinit(&inputs);
    ledger_outputs_deinit(&outputs);
    return ok;
}

/* Waits until no transaction is open below the ends. */
static bool await_stable(struct searching *it, struct listed_offset *logs, struct err *err)
{
    struct wait wait;

    wait_init(&wait, &it->cluster->patience);
    for (;;) {
        struct err trouble = {.kind = ERR_NONE};

        if (!cluster_log_ends(it->cluster, SIDE_OUTPUTS, true, logs, it->count, err)) {
            return false;
        }
        for (size_t i = 0; i < it->count && trouble.kind == ERR_NONE; i++) {
            if (logs[i].offset < it->findings[i].end) {
                err_set(&trouble, ERR_TEMPORARY, 0, "%s[%d]: a transaction is open at %" PRId64,
                        logs[i].topic, (int)logs[i].partition, logs[i].offset);
            }
        }
        if (trouble.kind == ERR_NONE) {
            return true;
        }
        if (!wait_pause(&wait, PAUSE_MS, &trouble)) {
            *err = trouble;
            return false;
        }
    }
}

static bool ask_outputs(struct searching *it, struct err *err)
{
    struct listed_offset *logs = list_logs(it, SIDE_OUTPUTS);
    bool ok = cluster_log_ends(it->cluster, SIDE_OUTPUTS, false, logs, it->count, err);

    for (size_t i = 0; ok && i < it->count; i++) {
        it->findings[i].end = logs[i].offset;
        if (it->places[i].verdict == TRANSLATE_FOUND && logs[i].offset < it->findings[i].place) {
            it->places[i].verdict = TRANSLATE_LOST;
        }
    }
    ok = ok && await_stable(it, logs, err) &&
         cluster_log_starts(it->cluster, SIDE_OUTPUTS, logs, it->count, err);
    for (size_t i = 0; ok && i < it->count; i++) {
        const struct translate_place *place = &it->places[i];
        struct finding *finding = &it->findings[i];
        int64_t again;

        finding->start = logs[i].offset;
        finding->end = finding->end > finding->start ? finding->end : finding->start;
        ok = ledger_sent_again_after(it->ledger, place->topic, place->partition, place->offset,
                                     &again, err) &&
             ledger_output_disturbed(it->ledger, place->output, place->partition,
                                     &finding->disturbed, err);
        if (ok) {
            translation_init(&finding->translation, place->offset, again, finding->start,
                             finding->end);
        }
    }
    free(logs);
    return ok;
}

/* ---- the search ---- */

static bool take_header(const struct searching *it, size_t span, const rd_kafka_message_t *message,
                        struct provenance *provenance_out, struct err *err)
{
    const struct translate_place *place = &it->places[it->span_place[span]];

    return (record_headers_provenance(message, provenance_out) &&
            strcmp(provenance_out->job, it->cluster->job) == 0 &&
            provenance_out->partition == place->partition &&
            strcmp(provenance_out->topic, place->topic) == 0) ||
           err_set(err, ERR_DECISION, 0,
                   "%s[%d] has other records than copies of %s[%d]: its record %" PRId64
                   " has no header that names one",
                   place->output, (int)place->partition, place->topic, (int)place->partition,
                   message->offset);
}

static bool on_first(void *arg, size_t span, const rd_kafka_message_t *message, struct err *err)
{
    struct searching *it = arg;
    struct finding *finding = &it->findings[it->span_place[span]];
    struct provenance provenance;

    if (!take_header(it, span, message, &provenance, err)) {
        return false;
    }
    translation_record(&finding->translation, it->spans[span].from, message->offset,
                       provenance.batch, provenance.offset);
    finding->answered = true;
    it->spans[span].until = message->offset + 1;
    return true;
}

static bool on_each(void *arg, size_t span, const rd_kafka_message_t *message, struct err *err)
{
    struct searching *it = arg;
    struct provenance provenance;

    if (!take_header(it, span, message, &provenance, err)) {
        return false;
    }
    translation_add(&it->findings[it->span_place[span]].translation, message->offset,
                    provenance.batch, provenance.offset);
    return true;
}

/* *count_out: the copies that are still searched. */
static bool search_turn(struct searching *it, struct output_reader *reader, size_t *count_out,
                        struct err *err)
{
    int64_t *from = mem_array(it->count, sizeof(*from));
    size_t count = 0;
    bool ok;

    for (size_t i = 0; i < it->count; i++) {
        struct finding *finding = &it->findings[i];

        if (it->places[i].verdict == TRANSLATE_FOUND && !finding->disturbed &&
            translation_next(&finding->translation, &from[count])) {
            finding->answered = false;
            it->spans[count] = (struct output_span){.topic = it->places[i].output,
                                                    .partition = it->places[i].partition,
                                                    .from = from[count],
                                                    .until = finding->translation.high};
            it->span_place[count++] = i;
        }
    }
    ok = output_reader_read(reader, it->spans, count, on_first, it, &it->cluster->patience, err);
    for (size_t s = 0; ok && s < count; s++) {
        struct finding *finding = &it->findings[it->span_place[s]];

        if (!finding->answered) {
            translation_nothing(&finding->translation, from[s]);
        }
    }
    free(from);
    *count_out = count;
    return ok;
}

static bool read_disturbed(struct searching *it, struct output_reader *reader, struct err *err)
{
    size_t count = 0;
    bool ok;

    for (size_t i = 0; i < it->count; i++) {
        if (it->places[i].verdict == TRANSLATE_FOUND && it->findings[i].disturbed) {
            it->spans[count] = (struct output_span){.topic = it->places[i].output,
                                                    .partition = it->places[i].partition,
                                                    .from = it->findings[i].start,
                                                    .until = it->findings[i].end};
            it->span_place[count++] = i;
        }
    }
    log_set_level(LOG_INFO); /* a long reading tells how far it is */
    ok = output_reader_read(reader, it->spans, count, on_each, it, &it->cluster->patience, err);
    log_set_level(LOG_ERROR);
    for (size_t s = 0; ok && s < count; s++) {
        if (translation_repeats(&it->findings[it->span_place[s]].translation)) {
            it->places[it->span_place[s]].verdict = TRANSLATE_DISORDERED;
        }
    }
    return ok;
}

static bool search(struct searching *it, struct err *err)
{
    struct output_reader *reader = NULL;
    size_t left = it->count;
    bool ok = output_reader_new(it->cluster->config, CLIENT_OUTPUT_COMMITTED, &reader, err);

    while (ok && left > 0) {
        ok = search_turn(it, reader, &left, err);
    }
    ok = ok && read_disturbed(it, reader, err);
    output_reader_free(reader);
    return ok;
}

/* ---- the proof ---- */

/* The job has copied this record, but the copy is compacted: it has a newer one with the same key.
 * Retention deletes the log's beginning: so not if only that can be what is missing. */
static bool is_compacted(const struct searching *it, size_t index)
{
    const struct finding *finding = &it->findings[index];

    return topic_sides_find(&it->cluster->metadata, SIDE_OUTPUTS, it->places[index].output)
               ->compacted &&
           (finding->start == 0 || finding->translation.low > finding->start);
}

/* The input offsets that must have no record. */
static struct translation_gap gap_of(const struct searching *it, size_t index)
{
    const struct finding *finding = &it->findings[index];
    struct translation_gap gap = translation_gap(&finding->translation, finding->settled);

    if (!gap.ahead && finding->began < gap.until && is_compacted(it, index)) {
        gap.until = finding->began;
    }
    gap.from = gap.from > finding->input_start ? gap.from : finding->input_start;
    gap.until = gap.until < finding->input_end ? gap.until : finding->input_end;
    return gap;
}

static bool on_uncopied(void *arg, size_t span, const rd_kafka_message_t *message, struct err *err)
{
    struct searching *it = arg;
    struct translate_place *place = &it->places[it->span_place[span]];
    const struct finding *finding = &it->findings[it->span_place[span]];
    bool aside = false;

    if (!ledger_is_set_aside(it->ledger, place->topic, place->partition, message->offset, &aside,
                             err)) {
        return false;
    }
    if (!aside) {
        place->verdict = translation_gap(&finding->translation, finding->settled).ahead
                             ? TRANSLATE_NOT_COPIED
                             : TRANSLATE_LACKS;
        place->hitch = message->offset;
        it->spans[span].until = message->offset + 1;
    }
    return true;
}

static bool prove(struct searching *it, struct err *err)
{
    struct output_reader *reader = NULL;
    size_t count = 0;
    bool ok;

    for (size_t i = 0; i < it->count; i++) {
        struct translate_place *place = &it->places[i];
        const struct finding *finding = &it->findings[i];
        struct translation_gap gap = gap_of(it, i);

        place->to = finding->translation.found >= 0 ? finding->translation.found : finding->end;
        if (place->verdict != TRANSLATE_FOUND) {
            continue;
        }
        if (finding->settled < 0 || (gap.ahead && place->offset > finding->input_end)) {
            place->verdict = TRANSLATE_NOT_COPIED; /* or a transaction is open in the input */
            place->hitch = finding->settled < 0 ? 0 : gap.from;
            continue;
        }
        if (gap.from < gap.until) {
            it->spans[count] = (struct output_span){.topic = place->topic,
                                                    .partition = place->partition,
                                                    .from = gap.from,
                                                    .until = gap.until};
            it->span_place[count++] = i;
        }
    }
    ok = count == 0 || (output_reader_new(it->cluster->config, CLIENT_INPUT, &reader, err) &&
                        output_reader_read(reader, it->spans, count, on_uncopied, it,
                                           &it->cluster->patience, err));
    output_reader_free(reader);
    return ok;
}

bool translate_search(struct cluster *cluster, struct ledger *ledger,
                      struct translate_place *places, size_t count, struct err *err)
{
    struct searching it = {.cluster = cluster,
                           .ledger = ledger,
                           .places = places,
                           .findings = mem_array(count, sizeof(*it.findings)),
                           .count = count,
                           .spans = mem_array(count, sizeof(*it.spans)),
                           .span_place = mem_array(count, sizeof(*it.span_place))};
    bool ok = ask_inputs(&it, err) && ask_ledger(&it, err) && ask_outputs(&it, err) &&
              search(&it, err) && prove(&it, err);

    free(it.findings);
    free(it.spans);
    free(it.span_place);
    return ok;
}
