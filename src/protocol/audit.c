#include "protocol/audit.h"

#include "base/mem.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* An input partition, as one output partition shows it. The records of a SQL
 * pipeline have none: they all belong to the one with an empty topic. */
struct audit_source {
    char *topic; /* owned */
    int32_t partition;
    int64_t named;            /* the batch that the last record named; 0 = no record yet */
    struct audit_range range; /* the one that it belonged to */
    int64_t batch, offset;    /* the newest record so far */
};

static void audit_output_deinit(struct audit_output *output)
{
    for (size_t i = 0; i < output->source_count; i++) {
        free(output->sources[i].topic);
    }
    free(output->sources);
}

void audit_deinit(struct audit *audit)
{
    for (size_t i = 0; i < AUDIT_OUTPUTS_MAX; i++) {
        audit_output_deinit(&audit->outputs[i]);
    }
    free(audit->batches);
    *audit = (struct audit){0};
}

/* ---- an output partition ---- */

/* An output partition that was cut and has no record of ours doesn't tell which it had. */
static int64_t gone_until(const struct audit *audit)
{
    for (size_t i = 0; i < AUDIT_OUTPUTS_MAX; i++) {
        if (audit->outputs[i].is_cut) {
            return INT64_MAX;
        }
    }
    return audit->gone;
}

void audit_begin_output(struct audit *audit, size_t output, bool cut)
{
    struct audit_output *reused = &audit->outputs[output % AUDIT_OUTPUTS_MAX];

    audit->gone = reused->is_cut ? INT64_MAX : audit->gone;
    audit_output_deinit(reused);
    *reused = (struct audit_output){.is_cut = cut};
}

/* ---- a record ---- */

static bool is_of(const struct audit_source *source, const struct provenance *record)
{
    return source->partition == record->partition && strcmp(source->topic, record->topic) == 0;
}

static struct audit_source *source_of(struct audit_output *output, const struct provenance *record)
{
    if (output->source_count > 0 && is_of(&output->sources[output->last_source], record)) {
        return &output->sources[output->last_source];
    }
    for (size_t i = 0; i < output->source_count; i++) {
        if (is_of(&output->sources[i], record)) {
            output->last_source = i;
            return &output->sources[i];
        }
    }
    output->sources = mem_grow(output->sources, output->source_count + 1, sizeof(*output->sources));
    output->last_source = output->source_count++;
    output->sources[output->last_source] =
        (struct audit_source){.topic = mem_text(record->topic), .partition = record->partition};
    return &output->sources[output->last_source];
}

/* Finds the range of the record, which is another one than that of the record before. */
static bool turn(struct audit *audit, struct audit_source *source, const struct provenance *record,
                 struct err *err)
{
    /* Sent again: the next range follows the last one. */
    int64_t above = source->range.batch < source->named ? source->range.batch : 0;

    source->named = record->batch;
    source->range = (struct audit_range){.batch = record->batch, .until = INT64_MAX};
    return record->topic[0] == '\0' ||
           audit->find_range(audit->arg, record, above, &source->range, err);
}

static void suspect(struct audit *audit, size_t output, const struct audit_source *source,
                    const char *topic, int32_t partition, int64_t offset,
                    const struct provenance *record)
{
    char what[TOPIC_NAME_MAX + 64];

    /* The answer doesn't depend on which partition's records have come first. */
    if (audit->suspect[0] != '\0' && audit->suspect_output <= output) {
        return;
    }
    audit->suspect_output = output;
    if (record->topic[0] == '\0') {
        snprintf(what, sizeof(what), "record %" PRId64, record->offset);
    } else {
        snprintf(what, sizeof(what), "%s[%d] offset %" PRId64, record->topic,
                 (int)record->partition, record->offset);
    }
    snprintf(audit->suspect, sizeof(audit->suspect),
             "%s[%d] offset %" PRId64 ": %s of batch %" PRId64 " comes after offset %" PRId64
             " of batch %" PRId64 ": it is there twice, or in the wrong place",
             topic, (int)partition, offset, what, source->range.batch, source->offset,
             source->batch);
    audit->suspect_batch = source->range.batch;
}

bool audit_add(struct audit *audit, size_t output, const char *topic, int32_t partition,
               int64_t offset, const struct provenance *record, struct err *err)
{
    struct audit_output *reading = &audit->outputs[output % AUDIT_OUTPUTS_MAX];
    struct audit_source *source = source_of(reading, record);
    struct audit_batch *batch;
    int64_t index;

    if (reading->is_cut) {
        reading->is_cut = false;
        audit->gone = record->batch > audit->gone ? record->batch : audit->gone;
    }
    if ((record->batch != source->named || record->offset < source->range.from ||
         record->offset >= source->range.until) &&
        !turn(audit, source, record, err)) {
        return false;
    }
    index = source->range.batch - audit->first;
    if (index < 0 || index >= (int64_t)audit->count) {
        return true; /* of no batch that is looked at */
    }
    batch = &audit->batches[index];
    batch->found++;
    batch->found_sum += record->offset - source->range.from;
    if (source->range.batch > source->batch ||
        (source->range.batch == source->batch && record->offset > source->offset)) {
        source->batch = source->range.batch;
        source->offset = record->offset;
        return true;
    }
    suspect(audit, output, source, topic, partition, offset, record);
    if (record->batch == source->batch) {
        batch->disordered = true;
    } else {
        audit->behind++;
    }
    return true;
}

enum audit_verdict audit_judge(const struct audit *audit, size_t batch)
{
    const struct audit_batch *it = &audit->batches[batch];

    if (it->lacks_rows) {
        return AUDIT_DIFFERS;
    }
    if (it->untold) {
        return AUDIT_UNTOLD;
    }
    if (it->disordered || it->found > it->records) {
        return AUDIT_DIFFERS;
    }
    if (it->found < it->records) {
        return audit->first + (int64_t)batch <= gone_until(audit) ? AUDIT_UNTOLD : AUDIT_DIFFERS;
    }
    return it->offsets_sum < 0 || it->offsets_sum == it->found_sum ? AUDIT_THERE : AUDIT_DIFFERS;
}
