/* Signs of drift that only the topic shows, and none of its records. Kafka doesn't tell which keys
 * have moved, or what a removed record was. So a stop would mostly be false, and the job alerts:
 *
 *     the topic has more partitions ─► a key's older record may be read after its newer one
 *     the job reads an old gap      ─► compaction may have removed a tombstone there */
#include "job/stage/stage_internal.h"

#include "base/log.h"
#include "base/mem.h"
#include "job/stage/pipeline.h"
#include "ledger/ledger_state.h"
#include "table/target/target.h"

#include <inttypes.h>
#include <stdlib.h>

#define STATE_PARTITIONS "partitions"
#define STATE_COMPACTED  "compacted"

/* *number_out: 0 = the ledger has none. */
static bool drift_find_number(const struct staging *staging, const char *kind, const char *name,
                              int64_t *number_out, struct err *err)
{
    char *text = NULL;
    bool ok = ledger_state_find(staging->job->runtime.ledger, kind, name, &text, err);

    *number_out = text == NULL ? 0 : strtoll(text, NULL, 10);
    free(text);
    return ok;
}

static bool drift_put_number(const struct staging *staging, const char *kind, const char *name,
                             int64_t number, struct err *err)
{
    char *text = mem_print("%" PRId64, number);
    bool ok =
        ledger_state_put(staging->job->runtime.ledger, kind, name, text, staging->run.time_ms, err);

    free(text);
    return ok;
}

/* Frees the sign. */
static bool drift_alert(const struct staging *staging, const struct target *target, char *sign,
                        struct err *err)
{
    char *text = mem_print("%s may differ from its source now: %s", target->name, sign);
    bool ok = ledger_warning(staging->job->runtime.ledger, WARN_DRIFT, text,
                             staging->job->active.plan.number, staging->run.time_ms, err);

    log_warning("%s; see oncesink-troubleshooting(7), Signs of drift", text);
    free(text);
    free(sign);
    return ok;
}

static bool drift_check_growth(const struct staging *staging, const struct target *target,
                               const struct topic_info *info, struct err *err)
{
    const struct table_def *def = target->def;
    int64_t before;

    if (staging->job->runtime.config->table.version != NULL ||
        (def->parts[FROM_PARTITION] != NULL && def->parts[FROM_TIMESTAMP] != NULL)) {
        return true;
    }
    if (!drift_find_number(staging, STATE_PARTITIONS, info->topic, &before, err)) {
        return false;
    }
    return info->partitions <= before ||
           (drift_put_number(staging, STATE_PARTITIONS, info->topic, info->partitions, err) &&
            (before == 0 ||
             drift_alert(staging, target,
                         mem_print("'%s' has got more partitions, so a key may be in two. The "
                                   "record that is read last wins, even if it is the older one. "
                                   "The columns kafka_partition and kafka_timestamp prevent that",
                                   info->topic),
                         err)));
}

/* True: an offset of the range has no record, and the next record is older than `before_ms`. */
static bool drift_has_old_gap(const struct staging *staging, size_t first, size_t range,
                              int64_t before_ms)
{
    const struct input_record *items = &staging->run.records->items[first];
    int64_t next = staging->run.batch->ranges[range].from;

    for (int64_t i = 0; i < staging->input_records[range]; next = items[i++].offset + 1) {
        if (items[i].offset > next && items[i].timestamp_ms < before_ms) {
            return true;
        }
    }
    return false;
}

/* A tombstone outlasts the records of its key by delete.retention.ms. So a job that has begun to
 * read the partition since then has no row that a removed tombstone would delete. After an alert
 * the time counts anew, so one backlog gives one alert. `first`: the range's first record. */
static bool drift_check_compaction(const struct staging *staging, const struct target *target,
                                   const struct topic_info *info, size_t first, size_t index,
                                   struct err *err)
{
    const struct range *range = &staging->run.batch->ranges[index];
    const int64_t expired_ms = staging->run.time_ms - info->delete_retention_ms;
    char *name = mem_print("%s[%" PRId32 "]", info->topic, range->partition);
    int64_t since_ms = 0;
    bool ok = range->from == 0 || drift_find_number(staging, STATE_COMPACTED, name, &since_ms, err);
    const bool is_late = since_ms != 0 && since_ms < expired_ms &&
                         drift_has_old_gap(staging, first, index, expired_ms);

    ok = ok && ((since_ms != 0 && !is_late) ||
                drift_put_number(staging, STATE_COMPACTED, name, staging->run.time_ms, err));
    ok = ok &&
         (!is_late ||
          drift_alert(
              staging, target,
              mem_print("the job lags beyond delete.retention.ms in %s, and has missed offsets "
                        "there. If those offsets had tombstones, deleted rows stay in the table",
                        name),
              err));
    free(name);
    return ok;
}

/* The topic's first table in which a record may replace a row; NULL = it has none. */
static const struct target *drift_find_keyed(const struct topic_target *topic,
                                             const struct table_settings *settings)
{
    for (size_t i = 0; i < topic->table_count; i++) {
        const struct target *target = topic->tables[i]->target;

        if (target->def != NULL && !row_is_always_new(target->def, settings)) {
            return target;
        }
    }
    return NULL;
}

bool staging_check_drift(const struct staging *staging, struct err *err)
{
    const struct job *job = staging->job;
    const struct batch *batch = &job->active.plan;
    const struct table_settings *settings = &job->runtime.config->table;
    struct targets *targets = output_table_targets(job->pipeline->table);
    size_t first = 0;
    bool ok = true;

    for (size_t i = 0; ok && targets != NULL && i < batch->range_count;
         first += (size_t)staging->input_records[i++]) {
        const char *topic = batch->definition.inputs[batch->ranges[i].input].topic;
        const struct topic_info *info = topic_sides_find(&job->topics.metadata, SIDE_INPUTS, topic);
        const struct target *target =
            drift_find_keyed(targets_find_topic(targets, topic), settings);

        if (info == NULL || staging->input_records[i] == 0 || target == NULL ||
            staging->run.records->items[first].key.size < 0) {
            continue;
        }
        ok = drift_check_growth(staging, target, info, err) &&
             (!info->compacted || info->delete_retention_ms <= 0 ||
              settings->deletes == TABLE_DELETES_IGNORE ||
              drift_check_compaction(staging, target, info, first, i, err));
    }
    return ok;
}
