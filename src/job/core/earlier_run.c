/* An output may be long, and others may write to it, too. So only these parts of a partition are
 * read:
 *
 *     the ledger has a place there     from the place to the end
 *     it has none, or has no batch     the last TAIL_OFFSETS offsets, and as many from the time of
 *                                      the job's first input record on: a copy has that time, too
 *
 * Only committed records count, and no open transaction is waited for. Without headers nothing is
 * read: any record that the ledger doesn't know may be of an earlier run. */
#include "job/core/earlier_run.h"

#include "base/advice.h"
#include "base/clamp.h"
#include "base/log.h"
#include "base/mem.h"
#include "config/config_tools.h"
#include "job/core/output_scan.h"
#include "job/core/ownership.h"
#include "job/stage/stage.h"
#include "kafka/group_members.h"
#include "kafka/group_offsets.h"
#include "kafka/record_headers.h"
#include "ledger/ledger_scratch.h"

#include <stdlib.h>
#include <string.h>

#define ALONE_NOTE "the ledger has always run alone"

enum { GROUP_WAIT_MS = 1000 };

struct look {
    struct earlier_run *run;
    bool is_named;   /* SQL has just named the topics */
    bool is_new;     /* the ledger has had no batch */
    bool is_alone;   /* ALONE_NOTE is true, */
    bool was_member; /* … or false */
    bool is_anew;    /* restart-from-beginning has accepted the records that the outputs had */
    bool has_warned;
    struct ledger_outputs rows;
    struct strlist topics;
    struct strlist unreadable;     /* those among them that lack the ACL Read */
    struct listed_offset *offsets; /* these and the next two: one for each partition */
    int64_t *places;               /* the ledger's (R6, the place); −1 = it has none */
    struct range_span *spans;
    size_t count;
    struct range_reader *reader;
};

/* ---- what the ledger knows ---- */

static bool setting_is(struct ledger *ledger, const char *name, const char *wanted, bool *is_out,
                       struct err *err)
{
    char *value;

    if (!ledger_last_setting(ledger, name, &value, err)) {
        return false;
    }
    *is_out = value != NULL && strcmp(value, wanted) == 0;
    free(value);
    return true;
}

/* "false" stays for ever. A ledger that had batches before its first note gets no "true". */
bool earlier_run_note_start(const struct runtime *runtime, bool is_member, struct err *err)
{
    bool was_member;
    bool was_alone;

    if (!setting_is(runtime->ledger, ALONE_NOTE, "false", &was_member, err) ||
        !setting_is(runtime->ledger, ALONE_NOTE, "true", &was_alone, err)) {
        return false;
    }
    if (was_member || (!is_member && (was_alone || runtime->identity->batch > 0))) {
        return true;
    }
    return ledger_note_settings(
        runtime->ledger,
        &(struct ledger_setting){.name = ALONE_NOTE, .value = is_member ? "false" : "true"}, 1,
        clock_wall_ms(&runtime->clock), err);
}

/* ---- which partitions ---- */

enum sql_sends {
    SENDS_NOTHING,
    SENDS_TO_DEFAULT, /* or the SQL has an error */
    SENDS_TO_NAMED,   /* if it uses the default topic, it names that one, too */
};

static enum sql_sends sql_sends(const struct earlier_run *run)
{
    const struct config *config = run->runtime->config;
    const struct pipeline *pipeline = run->pipeline;
    struct pipeline *compiled = NULL;
    struct ledger *scratch = NULL;
    struct err ignored; /* the start reports it */
    enum sql_sends sends = SENDS_TO_DEFAULT;

    if (config->output_table != NULL || !config_kind(config)->stages_batches) {
        return SENDS_NOTHING;
    }
    if (pipeline == NULL &&
        ledger_scratch_open(config->ledger_path, config->job_name, false, &scratch, &ignored) &&
        pipeline_open(config, scratch, 0, &compiled, &ignored)) {
        pipeline = compiled;
    }
    if (pipeline != NULL && !pipeline_sends(pipeline)) {
        sends = SENDS_NOTHING;
    } else if (pipeline != NULL && user_sql_names_topics(pipeline->sql)) {
        sends = SENDS_TO_NAMED;
    }
    pipeline_close(compiled);
    ledger_close(scratch);
    return sends;
}

static void look_list_settings(struct look *look)
{
    const struct config *config = look->run->runtime->config;
    char *by_default;

    if (!config_kind(config)->stages_batches) {
        for (size_t i = 0; i < config->input_topics.count; i++) {
            strlist_add_once(&look->topics, config_topic_name(config->output_topic,
                                                              config->input_topics.items[i]));
        }
    } else if (config->output_table == NULL &&
               (!look->is_new || sql_sends(look->run) == SENDS_TO_DEFAULT) &&
               (by_default = pipeline_default_topic(config)) != NULL) {
        strlist_add_once(&look->topics, by_default);
    }
}

static void look_list_topics(struct look *look)
{
    for (size_t i = 0; look->is_named && i < look->run->named->count; i++) {
        strlist_add(&look->topics, mem_text(look->run->named->items[i]));
    }
    for (size_t i = 0; !look->is_named && i < look->rows.count; i++) {
        strlist_add_once(&look->topics, mem_text(look->rows.items[i].topic));
    }
    if (!look->is_named && !look->run->has_marks) {
        look_list_settings(look);
    }
}

static int64_t look_place(const struct look *look, const struct topic_info *info, int32_t partition)
{
    const int64_t at = ledger_outputs_find(&look->rows, info->topic, partition);
    const char *id = at < 0 ? "" : look->rows.items[at].topic_id;
    const bool is_recreated =
        id[0] != '\0' && info->topic_id[0] != '\0' && strcmp(id, info->topic_id) != 0;

    return at < 0 || is_recreated ? -1 : look->rows.items[at].next_offset;
}

static void look_add_partitions(struct look *look, const char *topic, const struct topic_info *info)
{
    if (info->partitions > 0 && info->rights_known && !info->may_read) {
        if (look->is_named || look->run->skips_tail || (look->is_new && look->is_anew)) {
            return;
        }
        strlist_add(&look->unreadable, mem_text(topic));
    }
    for (int32_t partition = 0; partition < info->partitions; partition++) {
        const int64_t place = look_place(look, info, partition);

        if (look->is_named && place > 0) {
            continue;
        }
        look->offsets = mem_grow(look->offsets, look->count + 1, sizeof(*look->offsets));
        look->places = mem_grow(look->places, look->count + 1, sizeof(*look->places));
        look->offsets[look->count] = (struct listed_offset){.topic = topic, .partition = partition};
        look->places[look->count++] = place;
    }
}

static bool look_list_partitions(struct look *look, struct err *err)
{
    const struct earlier_run *run = look->run;
    const char **unknown = mem_array(look->topics.count, sizeof(*unknown));
    struct topic_metadata *metadata = NULL;
    size_t count = 0;
    bool ok = true;

    for (size_t i = 0; i < look->topics.count; i++) {
        const char *topic = look->topics.items[i];
        const struct topic_info *info = topic_sides_find(run->metadata, SIDE_OUTPUTS, topic);

        if (info == NULL) {
            unknown[count++] = topic;
        } else {
            look_add_partitions(look, topic, info);
        }
    }
    if (count > 0) {
        metadata = topic_metadata_new(run->runtime->admin[SIDE_OUTPUTS], unknown, count);
        topic_metadata_note_hidden(metadata);
        ok = topic_metadata_refresh(metadata, run->patience, err);
    }
    if (count > 0 && ok) {
        topic_metadata_ask_ids(metadata);
        topic_metadata_step(metadata, TOPIC_ANSWER_MS);
    }
    for (size_t i = 0; ok && i < count; i++) {
        look_add_partitions(look, unknown[i], topic_metadata_find(metadata, unknown[i]));
    }
    topic_metadata_free(metadata);
    free(unknown);
    return ok;
}

/* ---- reading ---- */

/* False: another ledger's record in this span is no reason to stop. */
static bool look_counts_other_ledger(struct look *look, size_t span)
{
    const bool is_alone = (look->is_new && !look->was_member) || look->is_alone;

    if (look->places[span] < 0 || look->is_named) {
        /* Today's SQL may never send to a topic that it hasn't named yet. */
        return is_alone && !look->is_anew && (look->is_new || look->is_named);
    }
    if (!is_alone && !look->has_warned) { /* it may be a former member's */
        log_warning(
            "cannot find out whether this ledger is the job's newest: the consumer group has no "
            "offsets from this job, and '%s' has records of another ledger of this job. The job "
            "continues, but duplicates records if this ledger is outdated. If this ledger is a "
            "backup, stop the job, and see oncesink-recover(8), 'A lost or damaged ledger'",
            look->spans[span].topic);
        look->has_warned = true;
    }
    return is_alone;
}

static bool look_take(void *arg, size_t span, const rd_kafka_message_t *message, struct err *err)
{
    struct look *look = arg;
    const struct runtime *runtime = look->run->runtime;
    const struct verdict_self self = runtime_self(runtime);
    struct provenance provenance;
    enum found found;
    bool is_known = true; /* a ledger doesn't keep the incarnations of all its past */

    if (!record_headers_provenance(message, &provenance)) {
        return true;
    }
    if (look->places[span] >= 0 &&
        !ledger_knows_incarnation(runtime->ledger, provenance.incarnation, &is_known, err)) {
        return false;
    }
    found = verdict_on_record(&self, &provenance, is_known);
    look->run->is_other_ledger =
        found == FOUND_OTHER_LEDGER && look_counts_other_ledger(look, span);
    look->run->is_stale = found == FOUND_AHEAD || found == FOUND_COPY;
    return (!look->run->is_other_ledger && !look->run->is_stale) ||
           ownership_refuse_record(runtime, found, &provenance, &look->spans[span], message->offset,
                                   err);
}

static bool look_read(struct look *look, struct err *err)
{
    bool has_records = false;

    for (size_t i = 0; i < look->count; i++) {
        has_records |= look->spans[i].from < look->spans[i].until;
    }
    return !has_records || ((look->reader != NULL ||
                             range_reader_new(look->run->runtime->config, CLIENT_OUTPUT_COMMITTED,
                                              &look->reader, err)) &&
                            range_reader_read(look->reader, look->spans, look->count, look_take,
                                              look, look->run->patience, err));
}

static bool look_ask(struct look *look, enum offset_kind kind, struct err *err)
{
    return list_offsets_get(look->run->runtime->admin[SIDE_OUTPUTS], kind, look->offsets,
                            look->count, look->run->patience, err);
}

/* The timestamp of the oldest record that a new job begins with; INT64_MAX = there is none. */
static bool look_ask_first_time(const struct look *look, int64_t *time_ms_out, struct err *err)
{
    const struct earlier_run *run = look->run;
    const struct config *config = run->runtime->config;
    struct listed_offset *items = NULL;
    size_t count = 0;
    bool ok;

    for (size_t i = 0; config->start != CONFIG_START_LATEST && i < config->input_topics.count;
         i++) {
        const struct topic_info *info =
            topic_sides_find(run->metadata, SIDE_INPUTS, config->input_topics.items[i]);

        /* A topic without a leader is paused, and must not hold up the others. */
        for (int32_t p = 0; info != NULL && info->leaderless_since_ms == 0 && p < info->partitions;
             p++) {
            items = mem_grow(items, count + 1, sizeof(*items));
            items[count++] = (struct listed_offset){
                .topic = info->topic,
                .partition = p,
                .time_ms = config->start == CONFIG_START_TIME ? config->start_ms : 0};
        }
    }
    ok = list_offsets_get(run->runtime->admin[SIDE_INPUTS], OFFSET_AT_TIME, items, count,
                          run->patience, err);
    *time_ms_out = INT64_MAX;
    for (size_t i = 0; ok && i < count; i++) {
        if (!items[i].is_end && items[i].found_ms >= 0 && items[i].found_ms < *time_ms_out) {
            *time_ms_out = items[i].found_ms;
        }
    }
    free(items);
    return ok;
}

/* `skipped`: of each partition, the offsets before its tail. */
static bool look_read_first_copies(struct look *look, const struct range_span *skipped,
                                   struct err *err)
{
    int64_t time_ms;

    if (!look_ask_first_time(look, &time_ms, err)) {
        return false;
    }
    if (time_ms == INT64_MAX) {
        return true;
    }
    for (size_t i = 0; i < look->count; i++) {
        look->offsets[i].time_ms = time_ms;
    }
    if (!look_ask(look, OFFSET_AT_TIME, err)) {
        return false;
    }
    for (size_t i = 0; i < look->count; i++) {
        struct range_span *span = &look->spans[i];

        *span = skipped[i];
        span->from = clamp(look->offsets[i].offset, span->from, span->until);
        span->until = clamp(span->from + TAIL_OFFSETS, span->from, span->until);
    }
    return look_read(look, err);
}

/* The offset after a place is that of the transaction's marker. */
static int64_t look_first_unknown(const struct look *look, size_t at, int64_t from)
{
    return clamp(look->places[at] <= 0 ? 0 : look->places[at] + 1, from, INT64_MAX);
}

/* Offsets need no ACL Read. If they show only records that the ledger knows, none is read. */
static bool look_pass_unreadable(struct look *look, size_t at, struct range_span *skipped,
                                 struct err *err)
{
    const struct config *config = look->run->runtime->config;
    struct range_span *span = &look->spans[at];

    if (look_first_unknown(look, at, skipped->from) >= span->until) {
        skipped->from = skipped->until = span->from = span->until;
        return true;
    }
    look->run->is_unreadable = true;
    return err_set(err, ERR_DECISION, RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED,
                   "group '%s' has no offsets from this job, and '%s' has records that this ledger "
                   "doesn't know. To find out whether the job has sent them, its user needs the "
                   "ACL Read on that topic: %s",
                   config->group_id, span->topic,
                   config_tools_grant(config, SIDE_OUTPUTS, "Read", "topic", span->topic).text);
}

/* Without headers. */
static bool look_count_unknown(struct look *look, struct err *err)
{
    struct earlier_run *run = look->run;
    const struct config *config = run->runtime->config;
    const char *topic = NULL;

    for (size_t i = 0; i < look->count; i++) {
        const struct range_span *span = &look->spans[i];
        const int64_t from = look_first_unknown(look, i, span->from);

        if (from < span->until) {
            run->unknown += span->until - from;
            topic = span->topic;
        }
    }
    if (topic == NULL) {
        return true;
    }
    if (!look->is_new) {
        return err_set(
            err, ERR_DECISION, 0,
            "group '%s' has no offsets from this job, and the output '%s' has records that this "
            "ledger doesn't know. The job may have sent these records with a newer ledger, but no "
            "header shows that (see output.provenance). If a newer ledger exists, start the job "
            "with that ledger. To confirm that this ledger is the newest, run: %s",
            config->group_id, topic, advice_command("reconcile").text);
    }
    run->is_other_ledger = run->is_unproved = true;
    return err_set(
        err, ERR_DECISION, 0,
        "the ledger is new, but the output '%s' already has records. Without headers (see "
        "output.provenance), the job cannot find out whether it has sent these records. If the job "
        "has run before, start the job with its old ledger. If the job is new, or the old ledger "
        "is lost, confirm a new start, which may duplicate records: %s",
        topic, advice_command("restart-from-beginning").text);
}

/* Without headers, a mark or a person's decision must vouch for the ledger. A new ledger's marks
 * vouch only for the outputs of the settings, which were checked before. Positions have their own
 * check (R7, records without our header). */
static bool look_is_needless(const struct look *look)
{
    const struct config *config = look->run->runtime->config;

    if (config->provenance == PROVENANCE_HEADERS) {
        return false;
    }
    if (look->is_named || look->run->has_marks) { /* the ledger has a row of a refused topic */
        return !look->is_new || look->is_anew || look->was_member ||
               sql_sends(look->run) != SENDS_TO_NAMED;
    }
    return look->is_new ? look->is_anew : config->provenance == PROVENANCE_POSITIONS;
}

static bool look_through(struct look *look, struct err *err)
{
    const bool has_headers = look->run->runtime->config->provenance == PROVENANCE_HEADERS;
    const bool seeks_first_copies = (look->is_new || look->is_named) && !look->is_anew;
    struct range_span *skipped;
    bool has_skipped = false;
    bool ok;

    if (!look_list_partitions(look, err) || !look_ask(look, OFFSET_LOG_START, err)) {
        return false;
    }
    look->spans = mem_array(look->count, sizeof(*look->spans));
    skipped = mem_array(look->count, sizeof(*skipped));
    for (size_t i = 0; i < look->count; i++) {
        const struct listed_offset *start = &look->offsets[i];

        skipped[i] = (struct range_span){.topic = start->topic,
                                         .partition = start->partition,
                                         .from = clamp(look->places[i], start->offset, INT64_MAX)};
    }
    ok = look_ask(look, OFFSET_LAST_STABLE, err);
    for (size_t i = 0; ok && i < look->count; i++) {
        const int64_t end = look->offsets[i].offset;
        const bool reads_all =
            !has_headers || (look->places[i] >= 0 && !look->is_new && !look->is_named);

        skipped[i].until = clamp(reads_all ? 0 : end - TAIL_OFFSETS, skipped[i].from, INT64_MAX);
        look->spans[i] = skipped[i];
        look->spans[i].from = look->run->skips_tail ? end : skipped[i].until;
        look->spans[i].until = end;
        if (has_headers && strlist_has(&look->unreadable, skipped[i].topic)) {
            ok = look_pass_unreadable(look, i, &skipped[i], err);
        }
        has_skipped |= skipped[i].from < skipped[i].until;
    }
    ok = ok && (has_headers ? look_read(look, err) : look_count_unknown(look, err)) &&
         (!has_skipped || !seeks_first_copies || look_read_first_copies(look, skipped, err));
    free(skipped);
    return ok;
}

/* ---- a job without outputs ---- */

/* Kafka deletes a topic's offsets with the topic, and an empty group some minutes later. */
static bool group_has_lost_offsets(const struct runtime *runtime)
{
    const struct patience patience = {.timeout_ms = GROUP_WAIT_MS};
    const char *group = runtime->config->group_id;
    rd_kafka_t *admin = runtime->admin[SIDE_INPUTS];
    rd_kafka_topic_partition_list_t *offsets = NULL;
    enum group_use use = GROUP_USE_UNKNOWN;
    struct err ignored;
    bool has_lost;

    if (!group_members_ask_use(admin, group, false, &patience, &use, &ignored) ||
        use != GROUP_USE_EMPTY ||
        !group_offsets_read_all(admin, group, &patience, &offsets, &ignored)) {
        return false;
    }
    has_lost = offsets->cnt == 0;
    rd_kafka_topic_partition_list_destroy(offsets);
    return has_lost;
}

/* If a job fills only the ledger's tables, no output or database tells of a lost ledger. */
static bool look_at_empty_group(const struct look *look, struct err *err)
{
    struct earlier_run *run = look->run;
    const struct runtime *runtime = run->runtime;
    const struct config *config = runtime->config;
    struct ledger_inputs inputs = {0};
    bool has_begun;

    if (!look->is_new || look->is_anew || look->is_named || run->has_marks ||
        !config_kind(config)->stages_batches || config->database != NULL) {
        return true;
    }
    if (runtime->ledger != NULL && !ledger_inputs_load(runtime->ledger, &inputs, err)) {
        return false;
    }
    has_begun = inputs.count > 0;
    ledger_inputs_deinit(&inputs);
    if (has_begun || sql_sends(run) != SENDS_NOTHING || !group_has_lost_offsets(runtime)) {
        return true;
    }
    run->is_other_ledger = run->is_unproved = true;
    return err_set(err, ERR_DECISION, 0,
                   "the ledger is new, but group '%s' was used before, and has lost its offsets. "
                   "The job may have run earlier, on an input topic that was then recreated. In "
                   "that case, only the earlier ledger has the rows from the old topic: use that "
                   "ledger, or its backup. To start without those rows, run: %s",
                   config->group_id, advice_command("restart-from-beginning").text);
}

bool earlier_run_check(struct earlier_run *run, struct err *err)
{
    struct ledger *ledger = run->runtime->ledger;
    struct look look = {
        .run = run, .is_named = run->named != NULL, .is_new = run->runtime->identity->batch == 0};
    bool ok;

    if (ledger != NULL && (!ledger_has_begun_anew(ledger, &look.is_anew, err) ||
                           !setting_is(ledger, ALONE_NOTE, "true", &look.is_alone, err) ||
                           !setting_is(ledger, ALONE_NOTE, "false", &look.was_member, err) ||
                           !ledger_outputs_load(ledger, &look.rows, err))) {
        return false;
    }
    look_list_topics(&look);
    ok = look_at_empty_group(&look, err) && (look_is_needless(&look) || look_through(&look, err));
    range_reader_free(look.reader);
    free(look.spans);
    free(look.places);
    free(look.offsets);
    strlist_deinit(&look.topics);
    strlist_deinit(&look.unreadable);
    ledger_outputs_deinit(&look.rows);
    return ok;
}
