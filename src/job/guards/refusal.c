/* The broker's own checks (LogValidator and UnifiedLog in Kafka), as far as they can be repeated
 * here:
 *
 *     size         the record batch as it is sent, against max.message.bytes
 *     key          a compacted topic takes no record without one
 *     timestamp    against message.timestamp.before.max.ms and .after.max.ms, by the broker's
 *                  clock; not with message.timestamp.type=LogAppendTime
 *
 * A record that travels alone is a batch of its own, so no batch with the record is smaller. */
#include "job/guards/refusal.h"

#include "base/mem.h"
#include "config/config_client.h"
#include "config/config_tools.h"
#include "protocol/provenance.h"

#include <inttypes.h>
#include <lz4.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    BATCH_BYTES = 61, /* the header of a record batch */
    RECORD_BYTES = 7, /* at least: lengths, attributes, differences to the batch's first record */
    HEADER_BYTES = 2, /* at least: a header's two lengths */
    CLOCK_MS = 60000,
    ROOM_BYTES = 1000, /* for the header `oncesink`, and lengths */
};

/* At least so many bytes are sent when nothing is compressed. */
static int64_t least_size(const struct output_record *record)
{
    size_t bytes = BATCH_BYTES + RECORD_BYTES + record->key_size + record->value_size;
    const char *name;
    const void *value;
    size_t size;

    if (record->provenance != NULL) {
        bytes += HEADER_BYTES + sizeof(PROVENANCE_HEADER) - 1 + record->provenance_size;
    }
    for (size_t i = 0; record->headers != NULL &&
                       rd_kafka_header_get_all(record->headers, i, &name, &value, &size) == 0;
         i++) {
        bytes += HEADER_BYTES + strlen(name) + size;
    }
    return (int64_t)bytes;
}

__attribute__((format(printf, 3, 4))) static void speak(struct refusal *refusal,
                                                        enum refusal_certainty certainty,
                                                        const char *format, ...)
{
    va_list args;

    refusal->certainty = certainty;
    va_start(args, format);
    vsnprintf(refusal->why, sizeof(refusal->why), format, args);
    va_end(args);
}

/* librdkafka compresses in other pieces, and with the rest of the record: an eighth is allowed for
 * that. */
static bool lz4_leaves_too_much(const struct output_record *record, int64_t most)
{
    int64_t room = most + most / 8;
    char *smaller;
    bool too_much;

    if (room >= (int64_t)record->value_size || record->value_size > LZ4_MAX_INPUT_SIZE) {
        return false;
    }
    smaller = mem_grow(NULL, (size_t)room + 1, 1);
    too_much =
        LZ4_compress_default(record->value, smaller, (int)record->value_size, (int)room) == 0;
    free(smaller);
    return too_much;
}

static void judge_size(const struct output_record *record, const struct refusal_view *view,
                       struct refusal *refusal)
{
    int64_t most = view->topic->max_message_bytes;
    int64_t bytes = least_size(record);

    if (most >= 0 && bytes > most) {
        const char *why = ""; /* compression may make it fit */

        if (!view->compressed) {
            why = " and isn't compressed";
        } else if (view->is_lz4 && lz4_leaves_too_much(record, most)) {
            why = " that lz4 can't shrink enough";
        }

        speak(refusal, *why != '\0' ? REFUSAL_SURE : REFUSAL_OPEN,
              "it has %" PRId64 " bytes%s, and max.message.bytes is %" PRId64, bytes, why, most);
    }
}

static void judge_time(const struct output_record *record, const struct refusal_view *view,
                       struct refusal *refusal)
{
    bool ahead = record->timestamp_ms > view->wall_ms;
    int64_t most_ms =
        ahead ? view->topic->timestamp_after_max_ms : view->topic->timestamp_before_max_ms;
    int64_t away_ms;

    if (view->topic->log_append_time || record->timestamp_ms < 0) {
        return; /* −1 is no timestamp; what brokers do with lower ones isn't certain */
    }
    away_ms = ahead ? record->timestamp_ms - view->wall_ms : view->wall_ms - record->timestamp_ms;
    if (away_ms > most_ms) {
        refusal->beyond_ms = away_ms - most_ms;
        speak(refusal, REFUSAL_BY_CLOCK,
              "its timestamp is %" PRId64 " s %s, and message.timestamp.%s.max.ms is %" PRId64,
              away_ms / 1000, ahead ? "ahead" : "old", ahead ? "after" : "before", most_ms);
    }
}

void refusal_foresee(const struct output_record *record, const struct refusal_view *view,
                     struct refusal *refusal_out)
{
    refusal_out->certainty = REFUSAL_NONE;
    if (view->topic == NULL) {
        return;
    }
    judge_size(record, view, refusal_out);
    if (view->topic->compacted && record->key == NULL) {
        speak(refusal_out, REFUSAL_SURE, "it has no key, and cleanup.policy is compact");
    }
    if (refusal_out->certainty != REFUSAL_SURE) {
        judge_time(record, view, refusal_out);
    }
}

void refusal_clock_note(struct refusal_clock *clock, const struct refusal *refusal, bool refused,
                        int64_t now_ms)
{
    if (refusal->certainty != REFUSAL_BY_CLOCK) {
        return;
    }
    if (refused) {
        clock->agreed_ms = now_ms;
    } else if (refusal->beyond_ms > CLOCK_MS) {
        clock->wrong = true;
    }
}

bool refusal_is_sure(const struct refusal *refusal, const struct refusal_clock *clock,
                     int64_t now_ms)
{
    if (refusal->certainty != REFUSAL_BY_CLOCK) {
        return refusal->certainty == REFUSAL_SURE;
    }
    /* Our clock counts only if the broker has agreed with it within the last minute. */
    return !clock->wrong && clock->agreed_ms > 0 && now_ms - clock->agreed_ms < CLOCK_MS;
}

char *refusal_advice(const struct config *config, const char *codec, const char *topic, int cause,
                     size_t bytes)
{
    switch (cause) {
    case RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE:
    case RD_KAFKA_RESP_ERR_INVALID_MSG_SIZE:
    case RD_KAFKA_RESP_ERR_RECORD_LIST_TOO_LARGE:
        return mem_print("%skafka-configs.sh %s --alter --topic %s --add-config "
                         "max.message.bytes=%zu",
                         config_compresses(config, codec)
                             ? ""
                             : "producer.compression.type=lz4, as the output isn't compressed; "
                               "or ",
                         config_tools_reach(config, SIDE_OUTPUTS).text, topic, bytes + ROOM_BYTES);
    case RD_KAFKA_RESP_ERR_INVALID_TIMESTAMP:
        return mem_text("the topic's message.timestamp.after.max.ms or .before.max.ms");
    case RD_KAFKA_RESP_ERR_INVALID_RECORD:
        return mem_text("a record without a key needs another cleanup.policy than compact; one "
                        "with a key was refused by a check of schemas, see the topic's "
                        "confluent.value.schema.validation or "
                        "redpanda.value.schema.id.validation");
    default:
        return mem_text("by its settings");
    }
}
