/* oncesink-recover restart-from-beginning CONF: the job begins anew, as if it had never run. Its
 * inputs go to where auto.offset.reset says, and the tables that its SQL fills are emptied. What is
 * in the output topics stays.
 *
 * The ledger is still the same one, so nobody takes the earlier records for those of the new
 * batches: these have new numbers, and the outputs' places (R6) move behind all that is there. A
 * batch in doubt counts as settled. For what of it may still arrive, the settle wait (R3) comes
 * first.
 *
 * If the ledger was lost, a new one takes the job over: it writes its mark over the other one's
 * (O2). That comes last. If we are killed before it, the next start writes the marks of the same
 * ledger itself, and refuses a new one as before: the same command does it then. */
#include "recover/command_line.h"

#include "base/mem.h"
#include "kafka/group_offsets.h"
#include "kafka/list_offsets.h"
#include "ledger/filled_tables.h"
#include "ledger/ledger_repair.h"
#include "ledger/ledger_scratch.h"
#include "parts/sql/pipeline.h"
#include "recover/cluster.h"
#include "core/topics_inputs.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

static const struct command_line_usage USAGE = {
    .doc = "Lets the job begin anew: it reads its inputs again from where auto.offset.reset says, "
           "and the tables that its SQL fills are emptied. What is in the output topics stays, and "
           "comes a second time. If the ledger is lost, a new one takes the job over. FILE is the "
           "job's settings. The service must not run.\v"
           "Without --yes nothing is changed. Exit: 0 shown, or done; 75 the service runs, or no "
           "broker answers; 77 several processes share the job, or an input has fewer partitions "
           "than before; 65, 78 ledger or settings can't be used.",
    .takes = TAKES_YES,
};

struct restarting {
    struct cluster cluster;
    bool is_lost;          /* there is no ledger */
    struct ledger *ledger; /* if it is lost: one in memory, until a new one is made */
    struct ledger_inputs known;
    struct listed_offset *inputs; /* where each input partition begins */
    size_t count;
    struct filled_tables tables;
    char other[UUID_SIZE]; /* the ledger whose mark the group carries, if it isn't this one; "" */
    struct answer answer;
};

/* ---- looking ---- */

static bool open_ledger(struct restarting *it, struct err *err)
{
    const struct config *config = it->cluster.config;

    it->is_lost = access(config->ledger_path, F_OK) != 0 && errno == ENOENT;
    return it->is_lost
               ? ledger_scratch_open(config->ledger_path, config->job_name, false, &it->ledger, err)
               : cluster_open_ledger(&it->cluster, &it->ledger, err);
}

static bool open_all(struct restarting *it, const struct command_line *line, struct err *err)
{
    if (!cluster_open(line, &it->cluster, err)) {
        return false;
    }
    it->cluster.takes_others = true;
    if (it->cluster.config->group_share) {
        return cluster_refuse_shared(&it->cluster, err);
    }
    return open_ledger(it, err) && ledger_inputs_load(it->ledger, &it->known, err) &&
           cluster_ask_topics(&it->cluster, it->ledger, NULL, err);
}

/* Tables that are there may have other columns than today's text: that is what people change. */
static bool find_tables(struct restarting *it, struct err *err)
{
    const struct config *config = it->cluster.config;
    struct ledger *scratch = NULL;
    struct user_sql_text source;
    char *text = NULL;
    bool ok;

    if (!config_is_sql(config)) {
        return true;
    }
    ok = ledger_scratch_open(config->ledger_path, config->job_name, false, &scratch, err) &&
         (text = pipeline_text(config, scratch, &source, err)) != NULL &&
         filled_tables_find(it->ledger, scratch, &source, &it->tables, err);
    free(text);
    ledger_close(scratch);
    return ok;
}

static bool find_beginnings(struct restarting *it, struct err *err)
{
    const struct config *config = it->cluster.config;

    for (size_t t = 0; t < config->input_topics.count; t++) {
        const char *topic = config->input_topics.items[t];
        int32_t partitions = cluster_partitions(&it->cluster, SIDE_INPUTS, topic);
        size_t before = ledger_inputs_count(&it->known, topic);

        if (partitions > 0 && partitions < (int32_t)before) {
            return cluster_refuse_partitions(&it->cluster, topic, partitions, (int32_t)before, err);
        }
        it->inputs = mem_grow(it->inputs, it->count + (size_t)partitions, sizeof(*it->inputs));
        for (int32_t p = 0; p < partitions; p++) {
            it->inputs[it->count++] =
                (struct listed_offset){.topic = topic, .partition = p, .time_ms = config->start_ms};
        }
    }
    return list_offsets_get(it->cluster.admin[SIDE_INPUTS], topics_inputs_first(config), it->inputs,
                            it->count, &it->cluster.patience, err);
}

static bool find_other_ledger(struct restarting *it, struct err *err)
{
    struct group_offset *marks = mem_array(it->count, sizeof(*marks));
    bool ok;

    for (size_t i = 0; i < it->count; i++) {
        marks[i] = (struct group_offset){.topic = it->inputs[i].topic,
                                         .partition = it->inputs[i].partition};
    }
    ok = group_offsets_read(it->cluster.admin[SIDE_INPUTS], it->cluster.config->group_id,
                            OFFSETS_AS_THEY_ARE, marks, it->count, &it->cluster.patience, err);
    for (size_t i = 0; ok && i < it->count; i++) {
        if (marks[i].offset >= 0 && marks[i].ours &&
            strcmp(marks[i].text.uuid, ledger_identity(it->ledger)->uuid) != 0) {
            memcpy(it->other, marks[i].text.uuid, UUID_SIZE);
        }
    }
    free(marks);
    return ok;
}

/* ---- telling ---- */

static void tell_ledger(struct restarting *it)
{
    const char *path = it->cluster.config->ledger_path;
    char *folder = path[0] == '/' ? NULL : getcwd(NULL, 0);

    if (it->is_lost) {
        answer_add(&it->answer, "There is no ledger %s%s%s: a new one is made.",
                   folder == NULL ? "" : folder, folder == NULL ? "" : "/", path);
    }
    if (it->other[0] != '\0') {
        answer_add(&it->answer,
                   "The job has run with another ledger (%s), and goes on with this one: that one "
                   "can't be used any more.",
                   it->other);
    }
    free(folder);
}

static void tell_inputs(struct restarting *it)
{
    const struct ledger_identity *identity = ledger_identity(it->ledger);

    if (identity->settled < identity->batch) {
        answer_add(&it->answer, "Batch %" PRId64 ", which isn't finished, is given up.",
                   identity->batch);
    }
    for (size_t i = 0; i < it->count; i++) {
        const struct listed_offset *input = &it->inputs[i];
        int64_t known = ledger_inputs_find(&it->known, input->topic, input->partition);

        if (known >= 0 && it->known.items[known].next_offset != input->offset) {
            answer_add(&it->answer, "%s[%d] goes from offset %" PRId64 " to %" PRId64, input->topic,
                       (int)input->partition, it->known.items[known].next_offset, input->offset);
        }
    }
}

static void tell_tables(struct restarting *it)
{
    for (size_t i = 0; i < it->tables.count; i++) {
        const struct filled_table *table = &it->tables.items[i];
        char rows[NUMBER_SIZE];

        answer_add(&it->answer, "The table %s loses its %s rows%s.", table->name,
                   command_line_number(table->rows, rows),
                   table->has_changed ? ", and is made anew, as its definition has changed" : "");
    }
}

/* A lost ledger knew how many records the job had sent: the topics of output.topic have as many or
 * more. */
static bool count_outputs(struct restarting *it, int64_t *records_out, struct err *err)
{
    const struct config *config = it->cluster.config;
    size_t topics = strstr(config->output_topic, "{topic}") != NULL ? config->input_topics.count
                    : it->count > 0                                 ? 1
                                                                    : 0;
    bool ok = true;

    for (size_t t = 0; ok && t < topics; t++) {
        char *topic = config_topic_name(config->output_topic, config->input_topics.items[t]);
        int32_t partitions = cluster_partitions(&it->cluster, SIDE_OUTPUTS, topic);

        for (int32_t p = 0; ok && p < partitions; p++) {
            int64_t start = 0;
            int64_t end = 0;

            ok = cluster_log(&it->cluster, SIDE_OUTPUTS, topic, p, &start, &end, err);
            *records_out += end - start;
        }
        free(topic);
    }
    return ok;
}

static bool tell_outputs(struct restarting *it, struct err *err)
{
    bool is_new = ledger_identity(it->ledger)->batch == 0;
    struct ledger_figures figures = {0};
    char number[NUMBER_SIZE];

    if (!ledger_figures(it->ledger, &figures, err) ||
        (is_new && !count_outputs(it, &figures.outputs, err))) {
        return false;
    }
    if (figures.outputs > 0) {
        answer_add(&it->answer,
                   "The output topics keep %s %s records%s. What the job sends again is there "
                   "twice then.",
                   is_new ? "their" : "the", command_line_number(figures.outputs, number),
                   is_new ? "" : " that the job has sent");
    }
    return true;
}

static bool look(struct restarting *it, struct err *err)
{
    if (!find_beginnings(it, err) || !find_tables(it, err) || !find_other_ledger(it, err)) {
        return false;
    }
    tell_ledger(it);
    tell_inputs(it);
    tell_tables(it);
    return tell_outputs(it, err);
}

/* ---- doing it ---- */

static bool put_input(struct restarting *it, const struct listed_offset *place, struct err *err)
{
    const struct topic_info *info =
        topic_sides_find(&it->cluster.metadata, SIDE_INPUTS, place->topic);
    int64_t at = ledger_inputs_find(&it->known, place->topic, place->partition);
    const struct ledger_input *known = at < 0 ? NULL : &it->known.items[at];
    struct ledger_input input = {.topic = (char *)(uintptr_t)place->topic,
                                 .partition = place->partition,
                                 .next_offset = place->offset,
                                 .leader_epoch = -1};
    bool other = known != NULL &&
                 cluster_is_other_topic(&it->cluster, SIDE_INPUTS, place->topic, known->topic_id);

    memcpy(input.topic_id, info->topic_id, TOPIC_ID_SIZE);
    return known != NULL && !other && input.next_offset < known->next_offset
               ? ledger_rewind(it->ledger, &input, err)
               : ledger_input_put(it->ledger, &input, err);
}

/* An input that the settings don't name now goes back to where the job began with it: if it is
 * named again, its records are missing in the tables, too. */
static bool put_inputs(struct restarting *it, struct err *err)
{
    bool ok = true;

    for (size_t i = 0; ok && i < it->count; i++) {
        ok = put_input(it, &it->inputs[i], err);
    }
    for (size_t i = 0; ok && i < it->known.count; i++) {
        struct ledger_input input = it->known.items[i];

        if (cluster_partitions(&it->cluster, SIDE_INPUTS, input.topic) == 0 &&
            input.first_offset < input.next_offset) {
            input.next_offset = input.first_offset;
            input.leader_epoch = -1;
            ok = ledger_rewind(it->ledger, &input, err);
        }
    }
    return ok;
}

/* All that is in the outputs lies below their places. One that is gone has nothing. */
static bool find_places(struct restarting *it, struct ledger_outputs *outputs, struct err *err)
{
    struct listed_offset *ends;
    size_t count = 0;
    bool ok;

    if (!ledger_outputs_load(it->ledger, outputs, err)) {
        return false;
    }
    ends = mem_array(outputs->count, sizeof(*ends));
    for (size_t i = 0; i < outputs->count; i++) {
        const struct ledger_output *output = &outputs->items[i];

        if (output->partition < cluster_partitions(&it->cluster, SIDE_OUTPUTS, output->topic)) {
            ends[count++] =
                (struct listed_offset){.topic = output->topic, .partition = output->partition};
        }
    }
    ok = cluster_log_ends(&it->cluster, SIDE_OUTPUTS, false, ends, count, err);
    for (size_t i = outputs->count; i-- > 0;) {
        struct ledger_output *output = &outputs->items[i];
        const struct topic_info *info =
            topic_sides_find(&it->cluster.metadata, SIDE_OUTPUTS, output->topic);
        bool is_there = count > 0 && ends[count - 1].topic == output->topic;

        output->next_offset = is_there ? ends[--count].offset : 0;
        output->refreshed_wall_ms = cluster_wall_ms();
        memcpy(output->topic_id, info->topic_id, TOPIC_ID_SIZE);
    }
    free(ends);
    return ok;
}

static bool put_all(struct restarting *it, const struct ledger_outputs *outputs, struct err *err)
{
    bool ok = ledger_begin_anew(it->ledger, err) && put_inputs(it, err);

    for (size_t i = 0; ok && i < outputs->count; i++) {
        ok = ledger_output_put(it->ledger, &outputs->items[i], err);
    }
    return ok && filled_tables_empty(it->ledger, &it->tables, err) &&
           cluster_take(&it->cluster, SIDE_INPUTS, it->ledger, err) &&
           cluster_take(&it->cluster, SIDE_OUTPUTS, it->ledger, err) &&
           ledger_event(it->ledger, EVENT_OPERATOR, 0, cluster_wall_ms(), err,
                        "the job begins anew%s%s",
                        it->other[0] == '\0' ? "" : ", and takes over from ledger ", it->other);
}

/* Marks name a start, and a new ledger has none yet. */
static bool name_start(struct ledger *ledger, struct err *err)
{
    char incarnation[INCARNATION_SIZE];
    uint32_t number;

    if (ledger_identity(ledger)->incarnation[0] != '\0') {
        return true;
    }
    if (getrandom(&number, sizeof(number), 0) != (ssize_t)sizeof(number)) {
        return err_set(err, ERR_FAILED, errno, "no random numbers: %s", strerror(errno));
    }
    snprintf(incarnation, sizeof(incarnation), "%08" PRIx32, number);
    return ledger_learn_incarnation(ledger, incarnation, cluster_wall_ms(), err);
}

static bool make_ledger(struct restarting *it, struct err *err)
{
    const struct ledger_options options = {.path = it->cluster.config->ledger_path,
                                           .job = it->cluster.config->job_name,
                                           .create = true};

    ledger_close(it->ledger);
    it->ledger = NULL;
    return ledger_open(&options, &it->ledger, err);
}

static bool act(struct restarting *it, struct err *err)
{
    struct ledger_outputs outputs = {0};
    bool ok;

    cluster_settle(&it->cluster);
    ok = (!it->is_lost || make_ledger(it, err)) && find_places(it, &outputs, err) &&
         ledger_begin(it->ledger, err);
    if (ok && !(name_start(it->ledger, err) && put_all(it, &outputs, err) &&
                ledger_commit(it->ledger, err))) {
        ledger_rollback(it->ledger);
        ok = false;
    }
    ledger_outputs_deinit(&outputs);
    return ok && (it->count == 0 || /* no input is there yet */
                  cluster_mark_settled(&it->cluster, it->ledger, it->inputs, it->count, err));
}

int cmd_restart_from_beginning(int argc, char **argv)
{
    struct command_line arguments;
    struct restarting it = {0};
    struct err err = {0};
    bool ok;

    command_line_parse(argc, argv, &USAGE, &arguments);
    ok = open_all(&it, &arguments, &err) && look(&it, &err) && (!arguments.yes || act(&it, &err));
    if (ok) {
        answer_print(&it.answer, &arguments, false);
    }
    free(it.answer.text);
    free(it.inputs);
    filled_tables_deinit(&it.tables);
    ledger_inputs_deinit(&it.known);
    ledger_close(it.ledger);
    cluster_close(&it.cluster);
    return ok ? 0 : command_line_failed(&err);
}
