/* O4, the missing mark. Without a mark, only the outputs show that a newer ledger has been at work.
 * But SQL names its outputs only when it runs, and by then the job has written the mark again. So
 * the start reads the topics that rows may have named: the default one, and those of the ledger.
 *
 * Today's SQL may need none of them. So they don't become outputs here, and one that is missing or
 * forbidden stops nothing. */
#include "job/stage/stage_internal.h"

#include "base/log.h"
#include "base/mem.h"
#include "job/core/output_scan.h"
#include "job/core/range_reader.h"
#include "job/stage/pipeline.h"
#include "kafka/record_headers.h"

#include <stdlib.h>
#include <string.h>

struct earlier {
    struct job *job;
    struct ledger_outputs rows;
    struct strlist topics;
    struct listed_offset *starts, *ends; /* these and the next two: one for each partition */
    int64_t *places;                     /* the ledger's (R6, the place); −1 = it has none */
    struct range_span *spans;
    size_t count;
    bool is_first; /* the ledger is new, and nobody has told it to start over */
    bool has_warned;
};

static void earlier_list_topics(struct earlier *it)
{
    char *by_default = pipeline_default_topic(it->job->runtime.config);

    if (by_default != NULL) {
        strlist_add(&it->topics, by_default);
    }
    for (size_t i = 0; i < it->rows.count; i++) {
        strlist_add_once(&it->topics, mem_text(it->rows.items[i].topic));
    }
}

static int64_t earlier_place(const struct earlier *it, const struct topic_info *info,
                             int32_t partition)
{
    const int64_t at = ledger_outputs_find(&it->rows, info->topic, partition);
    const char *id = at < 0 ? "" : it->rows.items[at].topic_id;
    const bool is_recreated =
        id[0] != '\0' && info->topic_id[0] != '\0' && strcmp(id, info->topic_id) != 0;

    return at < 0 || is_recreated ? -1 : it->rows.items[at].next_offset;
}

static void earlier_warn(const char *topic, const char *why)
{
    log_warning("the group has no mark, and '%s' %s: nothing tells whether this is the newest "
                "ledger. If it isn't, all that was delivered since is duplicated",
                topic, why);
}

static void earlier_add_partitions(struct earlier *it, const char *topic,
                                   const struct topic_info *info)
{
    const size_t count = it->count + (size_t)info->partitions;

    if (info->partitions == 0) {
        return;
    }
    if (info->rights_known && !info->may_read) {
        earlier_warn(topic, "may not be read");
        return;
    }
    it->starts = mem_grow(it->starts, count, sizeof(*it->starts));
    it->ends = mem_grow(it->ends, count, sizeof(*it->ends));
    it->places = mem_grow(it->places, count, sizeof(*it->places));
    for (int32_t partition = 0; partition < info->partitions; partition++, it->count++) {
        it->starts[it->count] = (struct listed_offset){.topic = topic, .partition = partition};
        it->ends[it->count] = it->starts[it->count];
        it->places[it->count] = earlier_place(it, info, partition);
    }
}

static bool earlier_list_partitions(struct earlier *it, const struct patience *patience,
                                    struct err *err)
{
    struct topic_metadata *metadata =
        topic_metadata_new(it->job->runtime.admin[SIDE_OUTPUTS],
                           (const char *const *)it->topics.items, it->topics.count);
    bool ok;

    topic_metadata_note_hidden(metadata);
    ok = topic_metadata_refresh(metadata, patience, err);
    if (ok) {
        topic_metadata_ask_ids(metadata);
        topic_metadata_step(metadata, TOPIC_ANSWER_MS);
    }
    for (size_t i = 0; ok && i < it->topics.count; i++) {
        const char *topic = it->topics.items[i];

        earlier_add_partitions(it, topic, topic_metadata_find(metadata, topic));
    }
    topic_metadata_free(metadata);
    return ok;
}

/* Another ledger's records may be of an earlier life of the job, or of a former member. Only a new
 * ledger surely repeats them, unless the SQL sends its rows elsewhere now. */
static bool earlier_passes_other(struct earlier *it, size_t span)
{
    if (it->is_first && !user_sql_names_topics(it->job->pipeline->sql)) {
        return false;
    }
    if (!it->has_warned && (it->is_first || it->places[span] >= 0)) {
        earlier_warn(it->spans[span].topic, "has records of another ledger of this job");
        it->has_warned = true;
    }
    return true;
}

static bool earlier_take(void *arg, size_t span, const rd_kafka_message_t *message, struct err *err)
{
    struct earlier *it = arg;
    struct runtime *runtime = &it->job->runtime;
    const struct verdict_self self = runtime_self(runtime);
    struct provenance provenance;
    enum found found;
    bool is_known = true;

    if (!record_headers_provenance(message, &provenance)) {
        return true;
    }
    if (it->places[span] >= 0 &&
        !ledger_knows_incarnation(runtime->ledger, provenance.incarnation, &is_known, err)) {
        return false;
    }
    found = verdict_on_record(&self, &provenance, is_known);
    if (found == FOUND_OTHER_LEDGER && earlier_passes_other(it, span)) {
        return true;
    }
    return (found != FOUND_OTHER_LEDGER && found != FOUND_AHEAD && found != FOUND_COPY) ||
           output_scan_refuse(&it->job->recovery, found, &provenance, &it->spans[span],
                              message->offset, err);
}

static bool earlier_read(struct earlier *it, const struct patience *patience, struct err *err)
{
    struct runtime *runtime = &it->job->runtime;
    struct range_reader *reader = NULL;
    bool has_records = false;
    bool ok;

    if (!runtime_list_offsets(runtime, SIDE_OUTPUTS, OFFSET_LOG_START, it->starts, it->count,
                              err) ||
        !runtime_list_offsets(runtime, SIDE_OUTPUTS, OFFSET_LAST_STABLE, it->ends, it->count,
                              err)) {
        return false;
    }
    it->spans = mem_array(it->count, sizeof(*it->spans));
    for (size_t i = 0; i < it->count; i++) {
        const struct listed_offset *end = &it->ends[i];
        const int64_t from = it->places[i] >= 0 ? it->places[i] : end->offset - TAIL_OFFSETS;

        it->spans[i] =
            (struct range_span){.topic = end->topic,
                                .partition = end->partition,
                                .from = from > it->starts[i].offset ? from : it->starts[i].offset,
                                .until = end->offset};
        has_records |= it->spans[i].from < it->spans[i].until;
    }
    ok = !has_records ||
         (range_reader_new(runtime->config, CLIENT_OUTPUT_COMMITTED, &reader, err) &&
          range_reader_read(reader, it->spans, it->count, earlier_take, it, patience, err));
    range_reader_free(reader);
    return ok;
}

bool stage_read_earlier_outputs(struct job *job, struct err *err)
{
    struct runtime *runtime = &job->runtime;
    const struct patience patience = loop_patience(&runtime->loop, -1);
    struct earlier it = {.job = job};
    bool is_anew = false;
    bool ok;

    if (job->pipeline == NULL || !pipeline_sends(job->pipeline) ||
        runtime->config->provenance != PROVENANCE_HEADERS) {
        return true;
    }
    if (!ledger_has_begun_anew(runtime->ledger, &is_anew, err) ||
        !ledger_outputs_load(runtime->ledger, &it.rows, err)) {
        return false;
    }
    it.is_first = runtime->identity->batch == 0 && !is_anew;
    earlier_list_topics(&it);
    ok = (it.topics.count == 0 || earlier_list_partitions(&it, &patience, err)) &&
         (it.count == 0 || earlier_read(&it, &patience, err));
    free(it.spans);
    free(it.places);
    free(it.ends);
    free(it.starts);
    strlist_deinit(&it.topics);
    ledger_outputs_deinit(&it.rows);
    return ok;
}
