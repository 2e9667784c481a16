/* The timestamp and the writer of the first record at or after an offset, for some input partitions
 * at once.
 *
 *     first_records_new → (first_records_ask → first_records_wait… → first_records_end)…
 *     → first_records_free
 *
 * ListOffsets finds an offset by a time, but not a time by an offset. So a consumer fetches the
 * record. It passes over transaction markers and compacted gaps. Main thread. */
#ifndef FIRST_RECORDS_H
#define FIRST_RECORDS_H

#include "base/err.h"
#include "config/config.h"
#include "kafka/client.h"
#include "kafka/list_offsets.h"
#include "kafka/topic_sides.h"
#include "protocol/provenance.h"

/* Partitions in one question. Each may bring a whole record batch, so this bounds the traffic. */
enum { FIRST_RECORDS_MAX = 100 };

enum first_record_answer {
    FIRST_RECORD_UNANSWERED,
    FIRST_RECORD_FOUND,
    FIRST_RECORD_NONE,   /* the log has no record from that offset on */
    FIRST_RECORD_FAILED, /* the topic is missing, or may not be read */
};

struct first_record {
    /* The question. If retention has deleted the offset, the log's first record answers. */
    const char *topic; /* borrowed until first_records_end */
    int32_t partition;
    int64_t offset;
    int64_t since_ms; /* older records are passed over; 0 = none is */
    /* The answer. */
    enum first_record_answer answer;
    int64_t timestamp_ms;          /* FIRST_RECORD_FOUND; −1 = the record has none */
    char job[PROVENANCE_JOB_SIZE]; /* … the job in its header; "" = it has none */
    int64_t found_offset;          /* of that record; with FIRST_RECORD_NONE the log's end */
};

struct first_records;

/* Makes the consumer; doesn't wait for a broker. `purpose`: CLIENT_INPUT_LOG also finds records
 * that aren't committed, and CLIENT_INPUT those that the job reads. Errors: as client_new. */
MUST_CHECK bool first_records_new(const struct config *config, enum client_purpose purpose,
                                  struct first_records **records_out, struct err *err);

/* Also while a question is under way. Doesn't wait (client_reaper.h). Accepts NULL. */
void first_records_free(struct first_records *records);

/* `items` are borrowed: at most FIRST_RECORDS_MAX, and no partition twice. */
void first_records_ask(struct first_records *records, struct first_record *items, size_t count);

/* Waits at most timeout_ms. Returns how many items are still unanswered. */
size_t first_records_wait(struct first_records *records, int timeout_ms);

/* Ends the question, also one that isn't answered. */
void first_records_end(struct first_records *records);

struct time_search {
    const struct config *config;
    rd_kafka_t *admin;                /* of the inputs' cluster */
    const struct topic_sides *topics; /* tell which inputs are compacted */
    /* The search ends at an open transaction, and sets the item's is_held. Else it takes that
     * transaction for committed. */
    bool ends_at_open;
};

/* Sets each item's offset to its first record of time_ms or later, or to the log's end.
 *
 * The broker's search also finds aborted records, and transaction markers with the time of their
 * commit. A mirror's records after these may be older, so this reads on to a record that the job
 * would read.
 *
 * A broker finds no record if compaction has emptied the last batch of the segment that it
 * searches. Timestamps needn't rise, so such a partition is read, from the offset that the item has
 * at the call. The patience begins anew while records come. ERR_TEMPORARY: a partition can't be
 * read. */
MUST_CHECK bool first_records_find_time(const struct time_search *search,
                                        struct listed_offset *items, size_t count,
                                        const struct patience *patience, struct err *err);

#endif
