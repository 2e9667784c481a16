/* librdkafka tells in one place only that it will repeat a request: in a debug line, on the
 * broker's thread, before the records go back to their queue.
 *
 *     BROKER: TOPIC [0]: MessageSet with 30 message(s) (…) encountered error: WORDS (actions …)
 *
 * An interceptor doesn't see a partition's error code. A delivery report comes too late, and calls
 * a record "not persisted" whose leader has written it and then stepped down.
 * tests/flow/test_producer.c fails with a version of librdkafka that has no such line. */
#include "kafka/resend_guard.h"

#include "base/clock.h"
#include "base/log.h"
#include "kafka/client.h"

#include <stdio.h>
#include <string.h>

/* Records are old after half of producer.id.expiration.ms. The other half is a margin for clocks
 * that differ, and for the time that a repeated request takes. */
enum { AGES_IN_MEMORY = 2 };

enum { REASON_SIZE = 512 };

static void resend_guard_learn_age(struct resend_guard *resend_guard)
{
    resend_guard->age_ms_max =
        broker_settings_producer_memory_ms(resend_guard->brokers) / AGES_IN_MEMORY;
}

void resend_guard_init(struct resend_guard *resend_guard, const struct config *config,
                       const struct broker_settings *brokers)
{
    resend_guard->brokers = brokers;
    resend_guard->user_debugs = false;
    for (size_t i = 0; i < config->kafka_count; i++) {
        resend_guard->user_debugs |= config->kafka[i].client != CONFIG_CONSUMER &&
                                     strcmp(config->kafka[i].name, "debug") == 0;
    }
    resend_guard_reset(resend_guard);
}

void resend_guard_reset(struct resend_guard *resend_guard)
{
    resend_guard->doubt = RD_KAFKA_RESP_ERR_NO_ERROR;
    resend_guard->oldest_ms = INT64_MAX;
    resend_guard_learn_age(resend_guard);
}

/* May a broker forget the producer over a record that was added? Any thread. */
static bool resend_guard_has_old(const struct resend_guard *resend_guard)
{
    return resend_guard->oldest_ms < CLOCK_SYSTEM.wall_ms(NULL) - resend_guard->age_ms_max;
}

/* Any thread. In spite of its name, rd_kafka_test_fatal_error is the way to stop a producer without
 * waiting for its threads. It needs the client's lock, which is free at that debug line: librdkafka
 * raises its own fatal errors right behind it. */
static void resend_guard_judge(const struct resend_guard *resend_guard, rd_kafka_t *producer,
                               const char *output)
{
    rd_kafka_resp_err_t doubt = resend_guard->doubt;
    char reason[REASON_SIZE];

    if (doubt == RD_KAFKA_RESP_ERR_NO_ERROR || !resend_guard_has_old(resend_guard)) {
        return;
    }
    snprintf(reason, sizeof(reason),
             "a request for %.270s may be written already (%s), and brokers may not detect "
             "duplicates of records with such old timestamps (producer.id.expiration.ms)",
             output, rd_kafka_err2str(doubt));
    rd_kafka_test_fatal_error(producer, RESEND_GUARD_ENDED, reason);
}

const char *resend_guard_reason(const char *fatal_text)
{
    const char *reason = strstr(fatal_text, "a request for ");

    return reason != NULL ? reason : fatal_text;
}

/* ---- the debug line ---- */

/* The error whose words these are. */
static rd_kafka_resp_err_t failure_code(const char *words)
{
    const struct rd_kafka_err_desc *errors;
    size_t count;

    rd_kafka_get_err_descs(&errors, &count);
    for (size_t i = 0; i < count; i++) {
        size_t size = errors[i].desc == NULL ? 0 : strlen(errors[i].desc);

        if (size > 0 && strncmp(words, errors[i].desc, size) == 0 &&
            strncmp(words + size, " (", 2) == 0) {
            return errors[i].code;
        }
    }
    return RD_KAFKA_RESP_ERR_UNKNOWN;
}

static void resend_guard_note_failure(struct resend_guard *resend_guard, rd_kafka_t *producer,
                                      const char *line, const char *words)
{
    rd_kafka_resp_err_t code = failure_code(words);
    const char *behind_broker = strstr(line, ": ");
    char output[272] = "an output";

    switch ((int)code) {
    case RD_KAFKA_RESP_ERR__RETRY: /* it has never left */
    case RD_KAFKA_RESP_ERR__TIMED_OUT_QUEUE:
    case RD_KAFKA_RESP_ERR_NOT_ENOUGH_REPLICAS: /* the broker refuses before it writes */
    case RD_KAFKA_RESP_ERR_INVALID_MSG:
        return;
    default:
        if (strstr(words, "(actions Permanent") != NULL) {
            return; /* it isn't repeated: its records are reported */
        }
        resend_guard->doubt = code;
        if (behind_broker != NULL) {
            snprintf(output, sizeof(output), "%.*s", (int)strcspn(behind_broker + 2, ":"),
                     behind_broker + 2);
        }
    }
    resend_guard_judge(resend_guard, producer, output);
}

void resend_guard_hear(struct resend_guard *resend_guard, const rd_kafka_t *producer, int level,
                       const char *facility, const char *line)
{
    static const char ERROR[] = " error: ";
    const char *error = strcmp(facility, "MSGSET") == 0 ? strstr(line, ERROR) : NULL;

    if (level < LOG_DEBUG || resend_guard->user_debugs) {
        client_log(producer, level, facility, line);
    }
    if (error != NULL) {
        resend_guard_note_failure(resend_guard, (rd_kafka_t *)(uintptr_t)producer, line,
                                  error + strlen(ERROR));
    } else if (strcmp(facility, "FAIL") == 0 && strstr(line, "(_PURGE_QUEUE)") != NULL) {
        /* A purge cuts a connection on which a request is half sent. librdkafka then reports those
         * that wait for their answers as never sent. */
        resend_guard->doubt = RD_KAFKA_RESP_ERR__TRANSPORT;
    }
}

void resend_guard_look(struct resend_guard *resend_guard, rd_kafka_t *producer)
{
    resend_guard_learn_age(resend_guard);
    resend_guard_judge(resend_guard, producer, "an output");
}
