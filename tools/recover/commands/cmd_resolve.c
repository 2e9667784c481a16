/* oncesink-recover resolve CONF lets a person decide what nobody can find out any more.
 *
 * The service has stopped (exit 77): a batch is in doubt, and nothing tells what of it has arrived.
 * In idempotent mode an output's log begins above the place from which it must be read back
 * (retention, DeleteRecords). In transactional mode the group's marks are gone, and no output tells
 * (resolve_group.c). The person says what holds for the records that can't be told:
 *
 *     delivered   They were there, and are gone because somebody wanted that. They aren't sent
 *                 again. If they never were there, they are lost.
 *     missing     They weren't there, or shall be there again. They are sent again. A reader may
 *                 have them twice.
 *
 * What is left of the batch in the outputs tells as much as it can (resolve_outputs.h).
 *
 * The decision is stored like a checkpoint of the batch: its progress, and the output's place at
 * the log's end. The next start finishes the batch as after any crash.
 *
 * With output.provenance=positions the service also stops at an output that has other records than
 * it expects (job/guards/positions.h). That output must be named: nothing here tells which it
 * is. */
#include "recover/commands/resolve_group.h"
#include "base/strbuf.h"
#include "recover/commands/resolve_outputs.h"

#include "job/core/checkpoint.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const struct command_line_usage USAGE = {
    .doc =
        "Decides what can't be told of a batch in doubt, because an output's log doesn't reach "
        "back to it any more or was compacted, or (transactional mode) neither marks nor outputs "
        "tell. CONF is the service's settings file. The service must not run.\v"
        "--assume delivered: what can't be told counts as delivered and is not sent again; if it "
        "wasn't there, it is lost. --assume missing: it is sent again; if it was there, it may "
        "have been read twice. It holds for all outputs, or for those of --output; decide "
        "others in another call. What can be told is not touched by it.\n\n"
        "Without --yes nothing is changed. Then start the service, which finishes the batch. "
        "Exit: 0 shown, or done; 64 --assume is missing; 75 the service runs, or no broker "
        "answers; 77 something else has to be done first; 65, 78 ledger or settings can't be "
        "used.",
    .takes = TAKES_YES | TAKES_ASSUME,
};

/* ---- what to decide ---- */

/* What is gone there, and what the next start does about it. */
static void describe_output(const struct resolving *it, size_t index)
{
    const struct output *output = &it->outputs.items[index];
    const struct resolve_output *found = &it->found[index];
    const int64_t *log = found->partition->log;
    enum assumption assume = it->survey->line.assume;
    bool open = found->untold > 0 && assume == ASSUME_NOTHING;
    int64_t left = resolve_count_left(it, index, open ? ASSUME_MISSING : assume);
    char gone[96] = "is empty now";
    char last[64] = "";

    if (found->is_compacted && log[OFFSET_LOG_START] <= output->place) {
        snprintf(gone, sizeof(gone), "has lost at most %s records to compaction",
                 TEXT_NUMBER(resolve_count_lacking(it, index)));
    } else if (log[OFFSET_LOG_START] <= output->place) {
        snprintf(gone, sizeof(gone), "has records that can't be told apart");
    } else if (log[OFFSET_LOG_START] < log[OFFSET_LOG_END]) {
        snprintf(gone, sizeof(gone), "begins at offset %s now", TEXT_NUMBER(log[OFFSET_LOG_START]));
    }
    if (open) {
        snprintf(last, sizeof(last), " with --assume missing, and %s with --assume delivered",
                 resolve_count_left(it, index, ASSUME_DELIVERED) == 0 ? "none" : "fewer");
    }
    answer_add(&it->survey->answer,
               "%s[%d] %s. The next start sends %s%s records of batch %" PRId64 "%s.",
               output->topic, (int)output->partition, gone,
               left > 0 && left == resolve_count_planned(it) ? "all " : "",
               left == 0 ? "no" : TEXT_NUMBER(left), it->survey->batch.number, last);
}

/* The records that are sent with one assumption, and not with the other. */
static int64_t count_open(const struct resolving *it, size_t index)
{
    return resolve_count_left(it, index, ASSUME_MISSING) -
           resolve_count_left(it, index, ASSUME_DELIVERED);
}

/* No more records can have arrived unseen than the log lacks offsets. Where keys choose the
 * partition, nothing tells its share of the batch. */
static void warn_of_delivered(const struct resolving *it, size_t index)
{
    const struct survey_partition *partition = it->found[index].partition;
    const struct batch *batch = &it->survey->batch;
    int64_t lacking = resolve_count_lacking(it, index);
    int64_t open = count_open(it, index);

    if (it->survey->line.assume != ASSUME_MISSING && open > lacking &&
        (batch->is_staged || batch->definition.partitioner != PARTITIONER_KEY ||
         partition->info->partitions == 1)) {
        answer_add(&it->survey->answer,
                   "--assume delivered may lose records: it gives up %s offsets, and at most %s "
                   "records can have been in %s[%d].",
                   TEXT_NUMBER(open), TEXT_NUMBER(lacking), partition->topic,
                   (int)partition->partition);
    }
}

static bool choose_named(struct resolving *it, const char *name, struct err *err)
{
    for (size_t i = 0; i < it->outputs.count; i++) {
        struct resolve_output *found = &it->found[i];
        char there[TOPIC_NAME_MAX + 16];

        snprintf(there, sizeof(there), "%s[%d]", it->outputs.items[i].topic,
                 (int)it->outputs.items[i].partition);
        if (strcmp(there, name) == 0 && (found->cut || resolve_is_counted(it, i))) {
            found->untold += found->cut ? 0 : 1; /* its one source */
            found->cut = found->chosen = true;
            return true;
        }
    }
    if (strchr(name, '[') == NULL) {
        return err_set(err, ERR_USAGE, 0, "--output needs a partition, as in '%s[0]'", name);
    }
    return err_set(
        err, ERR_USAGE, 0,
        "--output %s: there is nothing to decide for that output partition. To list the partitions "
        "that need a decision, run resolve without --output and without --yes",
        name);
}

/* Sets survey->answer.nothing if no output needs a decision. */
static bool choose_outputs(struct resolving *it, struct err *err)
{
    const struct command_line *line = &it->survey->line;
    struct answer *answer = &it->survey->answer;

    for (size_t i = 0; i < line->output_count; i++) {
        if (!choose_named(it, line->outputs[i], err)) {
            return false;
        }
    }
    answer->nothing = true;
    for (size_t i = 0; i < it->outputs.count; i++) {
        struct resolve_output *found = &it->found[i];

        found->chosen |= line->output_count == 0 && found->cut;
        answer->nothing &= !found->cut;
        answer->must_decide |= found->untold > 0;
        if (found->cut && (found->chosen || !line->yes)) {
            describe_output(it, i);
            warn_of_delivered(it, i);
        }
        if (found->chosen && line->assume != ASSUME_NOTHING) {
            answer_count_add(line->assume == ASSUME_MISSING ? &answer->duplicated : &answer->lost,
                             count_open(it, i));
        }
    }
    return true;
}

/* ---- doing it ---- */

/* Everything below the log's end is accounted for now. */
static bool decide_output(struct resolving *it, size_t index, struct err *err)
{
    const struct resolve_output *found = &it->found[index];
    enum assumption assume = it->survey->line.assume;
    struct ledger_output row =
        survey_output(found->partition, found->partition->log[OFFSET_LOG_END]);

    if (found->untold > 0 && assume == ASSUME_NOTHING) {
        return err_set(err, ERR_USAGE, 0, "'%s'[%d] needs --assume delivered|missing", row.topic,
                       (int)row.partition);
    }
    for (size_t s = 0; s < resolve_count_sources(it); s++) {
        if (resolve_source_reaches(it, s, index)) {
            delivered_set(&it->delivered, s, index, resolve_conclude_source(it, s, index, assume));
        } else if (delivered_at(&it->seen, s, index)->offset >= 0) { /* dead letters */
            delivered_set(&it->delivered, s, index,
                          resolve_conclude_source(it, s, index, ASSUME_MISSING));
        }
    }
    return ledger_output_move(it->survey->ledger, &row, err) &&
           ledger_output_put_unordered(it->survey->ledger, row.topic, row.partition, err);
}

static bool put_decisions(struct resolving *it, struct err *err)
{
    struct progress *progress;
    size_t count;
    bool ok = ledger_begin(it->survey->ledger, err);

    for (size_t i = 0; ok && i < it->outputs.count; i++) {
        ok = !it->found[i].chosen || decide_output(it, i, err);
    }
    progress = checkpoint_progress(&it->delivered, &it->outputs, &count);
    ok = ok && ledger_save_progress(it->survey->ledger, &it->survey->batch, progress, count, err) &&
         survey_note_answer(it->survey, err);
    free(progress);
    return ledger_finish(it->survey->ledger, ok, err);
}

/* ---- the command ---- */

/* For --json: the batch in doubt, and the outputs that need a decision. */
static char *list_members(const struct resolving *it)
{
    struct buffer json = {0};
    const char *comma = "";

    strbuf_add(&json, ",\"batch\":%" PRId64 ",\"outputs\":[", it->survey->batch.number);
    for (size_t i = 0; i < it->outputs.count; i++) {
        const struct output *output = &it->outputs.items[i];
        const struct resolve_output *found = &it->found[i];

        if (found->cut) {
            const int64_t *log = found->partition->log;

            strbuf_add(&json,
                       "%s{\"topic\":\"%s\",\"partition\":%d,\"case\":\"%s\",\"fence\":%" PRId64
                       ",\"next\":%" PRId64 ",\"log_start\":%" PRId64 ",\"log_end\":%" PRId64
                       ",\"sources_told\":%zu,\"sources_untold\":%zu}",
                       comma, output->topic, (int)output->partition,
                       log[OFFSET_LOG_START] <= output->place ? "readable" : "begins-above-fence",
                       output->place, output->place, log[OFFSET_LOG_START], log[OFFSET_LOG_END],
                       found->told, found->untold);
            comma = ",";
        }
    }
    strbuf_add(&json, "]");
    return strbuf_take(&json);
}

static bool resolve_batch(struct resolving *it, struct err *err)
{
    struct survey *survey = it->survey;

    if (!survey_open_ledger(survey, err)) {
        return false;
    }
    if (!survey->in_doubt) {
        survey->answer.nothing = true;
        return true;
    }
    if ((survey->batch.is_staged && !resolve_load_outbox(it, err)) ||
        !survey_ask_topics(survey, err)) {
        return false;
    }
    if (survey->batch.definition.delivery == DELIVERY_TRANSACTIONAL) {
        return resolve_group(survey, resolve_count_planned(it), err);
    }
    return resolve_read_outputs(it, err) && choose_outputs(it, err) &&
           (!survey->line.yes || survey->answer.nothing || put_decisions(it, err));
}

bool run_resolve(struct survey *survey, struct err *err)
{
    struct resolving it = {.survey = survey};
    bool ok = resolve_batch(&it, err);

    if (ok) {
        survey->answer.members = list_members(&it);
    }
    delivered_deinit(&it.delivered);
    delivered_deinit(&it.seen);
    free(it.found);
    outputs_deinit(&it.outputs);
    outbox_deinit(&it.outbox);
    return ok;
}

int cmd_resolve(int argc, char **argv)
{
    return survey_run(argc, argv, &USAGE, run_resolve);
}
