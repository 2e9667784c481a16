/* The end offsets come first: most dead-letter topics are empty, and need no consumer. No wait is
 * endless, since a partition without a leader mustn't hold up the job's other topics. */
#include "job/guards/topic_writers.h"

#include "base/clock.h"
#include "base/mem.h"
#include "kafka/first_records.h"
#include "kafka/group_offsets.h"
#include "kafka/list_offsets.h"
#include "kafka/topic_metadata.h"

#include <stdlib.h>
#include <string.h>

struct writer_search {
    const struct config *config;
    struct wait wait;
    struct listed_offset *partitions;
    enum topic_writer **writers; /* beside them: their topic's */
    size_t count;
};

static void writer_raise(enum topic_writer *writer, enum topic_writer to)
{
    *writer = to > *writer ? to : *writer;
}

/* Keeps the partitions that may have a record. */
static bool writers_drop_empty(struct writer_search *search, rd_kafka_t *admin, struct err *err)
{
    struct list_offsets *question =
        list_offsets_ask(admin, OFFSET_LOG_END, search->partitions, search->count);
    int64_t end_ms = clock_monotonic_ms() + TOPIC_ANSWER_MS;
    struct err trouble;
    bool done = false;
    bool ok = true;
    size_t kept = 0;

    while (ok && !done && clock_monotonic_ms() < end_ms &&
           list_offsets_wait(question, WAIT_STEP_MS, &done, &trouble)) {
        ok = wait_check(&search->wait, err);
    }
    list_offsets_free(question);
    for (size_t i = 0; i < search->count; i++) {
        const struct listed_offset *end = &search->partitions[i];

        if (!done || end->error != RD_KAFKA_RESP_ERR_NO_ERROR || end->offset > 0) {
            search->partitions[kept] = *end;
            search->writers[kept++] = search->writers[i];
        }
    }
    search->count = kept;
    return ok;
}

static enum topic_writer writer_of(const struct config *config, const struct first_record *record)
{
    char job[PROVENANCE_JOB_SIZE];

    if (record->answer != FIRST_RECORD_FOUND) {
        return record->answer == FIRST_RECORD_NONE ? WRITER_NONE : WRITER_UNKNOWN;
    }
    if (record->job[0] == '\0') {
        return WRITER_FOREIGN;
    }
    provenance_job(config->job_name, job);
    return strcmp(record->job, job) == 0 ? WRITER_THIS_JOB : WRITER_OTHER_JOB;
}

static bool writers_read(struct writer_search *search, struct err *err)
{
    struct first_record items[FIRST_RECORDS_MAX];
    struct first_records *records = NULL;
    bool ok =
        search->count == 0 || first_records_new(search->config, CLIENT_INPUT_LOG, &records, err);

    for (size_t from = 0; ok && from < search->count; from += FIRST_RECORDS_MAX) {
        int64_t end_ms = clock_monotonic_ms() + TOPIC_ANSWER_MS;
        size_t count = 0;

        for (; count < FIRST_RECORDS_MAX && from + count < search->count; count++) {
            items[count] =
                (struct first_record){.topic = search->partitions[from + count].topic,
                                      .partition = search->partitions[from + count].partition};
        }
        first_records_ask(records, items, count);
        while (ok && first_records_wait(records, WAIT_STEP_MS) > 0 &&
               clock_monotonic_ms() < end_ms) {
            ok = wait_check(&search->wait, err);
        }
        first_records_end(records);
        for (size_t i = 0; i < count; i++) {
            writer_raise(search->writers[from + i], writer_of(search->config, &items[i]));
        }
    }
    first_records_free(records);
    return ok;
}

bool topic_writers_find(const struct config *config, rd_kafka_t *admin,
                        const struct strlist *topics, const struct patience *patience,
                        enum topic_writer *writers_out, struct err *err)
{
    struct topic_metadata *metadata =
        topic_metadata_new(admin, (const char *const *)topics->items, topics->count);
    struct writer_search search = {.config = config};
    bool ok;

    topic_metadata_note_hidden(metadata);
    ok = topic_metadata_refresh(metadata, patience, err);
    for (size_t i = 0; ok && i < topics->count; i++) {
        const struct topic_info *info = topic_metadata_find(metadata, topics->items[i]);

        writers_out[i] = WRITER_NONE;
        for (int32_t p = 0; p < info->partitions; p++) {
            search.partitions =
                mem_grow(search.partitions, search.count + 1, sizeof(*search.partitions));
            search.writers = mem_grow(search.writers, search.count + 1, sizeof(*search.writers));
            search.partitions[search.count] =
                (struct listed_offset){.topic = info->topic, .partition = p};
            search.writers[search.count++] = &writers_out[i];
        }
    }
    wait_init(&search.wait, patience);
    ok = ok && writers_drop_empty(&search, admin, err) && writers_read(&search, err);
    free(search.partitions);
    free(search.writers);
    topic_metadata_free(metadata);
    return ok;
}

bool topic_was_read(const struct config *config, rd_kafka_t *admin, const char *topic,
                    const struct patience *patience, bool *was_out, struct err *err)
{
    struct topic_metadata *metadata = topic_metadata_new(admin, &topic, 1);
    bool ok = topic_metadata_refresh(metadata, patience, err);
    size_t count = ok ? (size_t)topic_metadata_find(metadata, topic)->partitions : 0;
    struct group_offset *offsets = mem_array(count, sizeof(*offsets));

    for (size_t i = 0; i < count; i++) {
        offsets[i] = (struct group_offset){.topic = topic, .partition = (int32_t)i};
    }
    ok = ok && (count == 0 || group_offsets_read(admin, config->group_id, OFFSETS_AS_THEY_ARE,
                                                 offsets, count, patience, err));
    *was_out = false;
    for (size_t i = 0; ok && i < count; i++) {
        *was_out |= offsets[i].ours;
    }
    free(offsets);
    topic_metadata_free(metadata);
    return ok;
}
