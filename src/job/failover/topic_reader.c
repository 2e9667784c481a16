/* Asks brokers about ledger.topic, and reads its committed records. */
#include "job/failover/ledger_topic_internal.h"

#include "base/clock.h"
#include "base/log.h"
#include "config/config_tools.h"
#include "job/core/range_reader.h"
#include "kafka/client_reaper.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    TOPIC_PAUSE_MS = 100,
    MARKER_PAUSE_MS = 5,
    MARKER_MS = 10000, /* a transaction whose marker takes longer hangs */
    TAIL_OFFSETS = 16, /* each further look goes back so many times as far */
    CLEANER_MS = 1000,
    TELL_AFTER_MS = 1500,
    TELL_RECORDS = 1024,
};

bool topic_connect(struct ledger_topic *it, struct err *err)
{
    const struct client_options options = {.purpose = CLIENT_ADMIN};

    if (!client_new(it->config, &options, &it->admin, err)) {
        return false;
    }
    it->metadata = topic_metadata_new(it->admin, &it->name, 1);
    topic_metadata_note_hidden(it->metadata);
    return true;
}

void topic_end_reading(struct ledger_topic *it)
{
    range_reader_free(it->reader);
    it->reader = NULL;
}

void topic_disconnect(struct ledger_topic *it)
{
    topic_end_reading(it);
    topic_metadata_free(it->metadata);
    client_free(it->admin, "ending the client that asks for ledger.topic");
    client_reaper_wait();
}

/* ---- the topic ---- */

const struct topic_info *topic_known(const struct ledger_topic *it)
{
    return topic_metadata_find(it->metadata, it->name);
}

bool topic_refuse_right(const struct ledger_topic *it, const char *operation, struct err *err)
{
    return err_set(err, ERR_DECISION, RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED,
                   "the job's user lacks the ACL %s on ledger.topic '%s': %s", operation, it->name,
                   config_tools_grant(it->config, SIDE_INPUTS, operation, "topic", it->name).text);
}

bool topic_await(struct ledger_topic *it, int64_t wait_ms, struct err *err)
{
    const int64_t end_ms = clock_monotonic_ms() + wait_ms;
    struct wait wait;

    wait_init(&wait, &it->patience);
    while (topic_metadata_refresh(it->metadata, &it->patience, err)) {
        if (topic_known(it)->is_hidden) {
            return topic_refuse_right(it, "Read", err);
        }
        if (topic_known(it)->partitions > 0 || clock_monotonic_ms() >= end_ms) {
            return true;
        }
        err_set(err, ERR_TEMPORARY, 0, "ledger.topic '%s' isn't there", it->name);
        if (!wait_pause(&wait, TOPIC_PAUSE_MS, err)) {
            return false;
        }
    }
    return false;
}

/* If the policy isn't told, topic_metadata_step warns. Retention would then show as a start that
 * moves (K9, the lost topic). */
bool topic_check(struct ledger_topic *it, struct err *err)
{
    const struct topic_info *info = topic_known(it);
    struct wait wait;

    wait_init(&wait, &it->patience);
    topic_metadata_ask(it->metadata);
    while (!topic_metadata_step(it->metadata, WAIT_STEP_MS)) {
        if (!wait_check(&wait, err)) {
            return false;
        }
    }
    snprintf(it->name_and_id, sizeof(it->name_and_id), "%s/%s", it->name, info->topic_id);
    if (info->partitions != 1) {
        return err_set(err, ERR_SETTINGS, 0,
                       "ledger.topic '%s' has %" PRId32
                       " partitions, but must have exactly one. Name a topic that doesn't exist "
                       "yet: the job creates it",
                       it->name, info->partitions);
    }
    if (info->cleanup_policy[0] != '\0' && strcmp(info->cleanup_policy, "compact") != 0) {
        return err_set(
            err, ERR_SETTINGS, 0,
            "ledger.topic '%s' has cleanup.policy=%s, so Kafka would delete parts of the ledger "
            "that the topic stores. Set cleanup.policy=compact on the topic, or set ledger.topic "
            "to a topic that doesn't exist yet: the job creates that topic",
            it->name, info->cleanup_policy);
    }
    if (info->rights_known && !info->may_read) {
        return topic_refuse_right(it, "Read", err);
    }
    return it->file.path == NULL || !info->rights_known || info->may_write ||
           topic_refuse_right(it, "Write", err);
}

bool topic_ask_offset(struct ledger_topic *it, enum offset_kind kind, int64_t *offset_out,
                      struct err *err)
{
    struct listed_offset item = {.topic = it->name};

    if (!list_offsets_get(it->admin, kind, &item, 1, &it->patience, err)) {
        return client_errors_is_missing((rd_kafka_resp_err_t)err->cause) &&
               topic_refuse_lost(it, "is gone", err);
    }
    *offset_out = item.offset;
    return true;
}

/* ---- its records ---- */

struct topic_reading {
    const struct ledger_topic *topic;
    struct offset_span span;
    struct ledger_image *image;
    struct ledger_restore *restore;
    int64_t begun_ms, records;
    bool has_failed; /* the error is one of reading_take */
};

static void reading_tell(struct topic_reading *reading, int64_t offset)
{
    const struct offset_span *span = &reading->span;

    if (++reading->records % TELL_RECORDS == 0 &&
        clock_monotonic_ms() - reading->begun_ms >= TELL_AFTER_MS) {
        wait_tell("%s ledger.topic '%s': %" PRId64 " records are read, %" PRId64
                  " %% of its offsets",
                  reading->restore != NULL ? "restoring the ledger from" : "checking",
                  reading->topic->name, reading->records,
                  (offset - span->from) * 100 / (span->until - span->from));
    }
}

static bool reading_take(void *arg, size_t span, const rd_kafka_message_t *message, struct err *err)
{
    struct topic_reading *reading = arg;
    const struct bytes key = {message->key, message->key == NULL ? -1 : (int64_t)message->key_len};
    const struct bytes value = {message->payload,
                                message->payload == NULL ? -1 : (int64_t)message->len};
    uint32_t page;

    (void)span;
    reading_tell(reading, message->offset);
    if (!ledger_image_take(reading->image, key, value, &page, err)) {
        const struct err why = *err;

        reading->has_failed = true;
        return err_set(err, why.kind, 0,
                       "the record at offset %" PRId64 " of ledger.topic '%s' %s%s",
                       message->offset, reading->topic->name, why.text,
                       why.kind == ERR_SETTINGS
                           ? ". Nobody else may write there. Name a topic that isn't there yet, "
                             "and start the job on the machine that ran it last"
                           : "");
    }
    reading->has_failed = page > 0 && reading->restore != NULL &&
                          !ledger_restore_put(reading->restore, page, value, err);
    return !reading->has_failed;
}

static bool topic_read(struct ledger_topic *it, struct offset_span span, struct ledger_image *image,
                       struct ledger_restore *restore, struct err *err)
{
    struct range_span unread = {.topic = it->name, .from = span.from, .until = span.until};
    struct topic_reading reading = {.topic = it,
                                    .span = span,
                                    .image = image,
                                    .restore = restore,
                                    .begun_ms = clock_monotonic_ms()};
    bool ok;

    if (span.from >= span.until) {
        return true;
    }
    if (it->reader == NULL &&
        !range_reader_new(it->config, CLIENT_OUTPUT_COMMITTED, &it->reader, err)) {
        return false;
    }
    ok = range_reader_read(it->reader, &unread, 1, reading_take, &reading, &it->patience, err);
    wait_over();
    if (ok || reading.has_failed) {
        return ok;
    }
    log_debug("%s", err->text); /* it speaks of outputs */
    return err_set(err, err->kind == ERR_DECISION ? ERR_RESTART : err->kind, err->cause,
                   "ledger.topic '%s' was not read to its end: %s", it->name,
                   err->kind == ERR_STOPPED ? "asked to stop"
                                            : "it has changed, or brokers are away; start again");
}

/* A wrong sum has grave consequences, so a second reading must confirm it. The log cleaner may have
 * replaced segments during the first one. */
bool topic_read_image(struct ledger_topic *it, const struct ledger_head *head,
                      struct offset_span log, struct ledger_restore *restore, struct err *err)
{
    struct wait wait;

    ledger_image_init(&it->image, head, log.until);
    if (!topic_read(it, log, &it->image, restore, err)) {
        return false;
    }
    if (head->timeline.id[0] == '\0' || ledger_image_is_whole(&it->image)) {
        return true;
    }
    err_set(err, ERR_TEMPORARY, 0, "the pages of ledger.topic '%s' don't match their checksum",
            it->name);
    log_notice("%s; reading them again", err->text);
    ledger_image_deinit(&it->image);
    ledger_image_init(&it->image, head, log.until);
    wait_init(&wait, &it->patience);
    return wait_pause(&wait, CLEANER_MS, err) && topic_read(it, log, &it->image, restore, err);
}

/* Brokers answer a commit before they write its marker. They may skip that (KAFKA-20734). */
static bool topic_await_stable(struct ledger_topic *it, int64_t at_least, int64_t *stable_out,
                               struct err *err)
{
    struct wait wait;

    wait_init(&wait, &it->patience);
    for (int64_t pause_ms = MARKER_PAUSE_MS, paused_ms = 0;; pause_ms += MARKER_PAUSE_MS) {
        if (!topic_ask_offset(it, OFFSET_LAST_STABLE, stable_out, err)) {
            return false;
        }
        if (*stable_out >= at_least) {
            return true;
        }
        err_set(err, ERR_PRODUCER, 0,
                "ledger.topic '%s' has an open transaction at offset %" PRId64, it->name,
                *stable_out);
        paused_ms += pause_ms;
        if (paused_ms > MARKER_MS || !wait_pause(&wait, pause_ms, err)) {
            return false;
        }
    }
}

bool topic_read_tail(struct ledger_topic *it, int64_t at_least, struct ledger_image *tail_out,
                     struct offset_span *log_out, struct err *err)
{
    struct offset_span log = {0};
    struct offset_span span;

    if (!topic_await_stable(it, at_least, &log.until, err) ||
        !topic_ask_offset(it, OFFSET_LOG_START, &log.from, err)) {
        return false;
    }
    span = (struct offset_span){log.until, log.until};
    ledger_image_init(tail_out, NULL, 0);
    for (int64_t back = TAIL_OFFSETS; span.from > log.from && tail_out->head.timeline.id[0] == '\0';
         back *= TAIL_OFFSETS) {
        span.from = log.until - log.from > back ? log.until - back : log.from;
        ledger_image_init(tail_out, NULL, 0);
        if (!topic_read(it, span, tail_out, NULL, err)) {
            return false;
        }
    }
    *log_out = log;
    return true;
}
