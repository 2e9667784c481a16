/* librdkafka tells in one place only that it will repeat a request: in a debug line, on the
 * broker's thread, before the records go back to their queue.
 *
 *     MSGSET: … TOPIC [0]: MessageSet with 30 message(s) (…) encountered error: WORDS (actions …)
 *
 * An interceptor doesn't see a partition's error code. A delivery report comes too late, and calls
 * a record "not persisted" whose leader has written it and then stepped down. A patch wouldn't
 * guard those who use their system's library. tests/flow/test_producer.c fails with a library that
 * has no such line. */
#include "kafka/repeats.h"

#include "base/clock.h"
#include "base/log.h"
#include "kafka/client.h"

#include <string.h>

/* Records are old after this part of the brokers' memory. The rest is for clocks that differ, and
 * for a repeated request's way. */
enum { AGES_IN_MEMORY = 2 };

static void repeats_learn_age(struct repeats *repeats)
{
    repeats->age_ms_max = broker_settings_producer_memory_ms(repeats->brokers) / AGES_IN_MEMORY;
}

void repeats_init(struct repeats *repeats, const struct config *config,
                  const struct broker_settings *brokers)
{
    repeats->brokers = brokers;
    repeats->user_debugs = false;
    for (size_t i = 0; i < config->kafka_count; i++) {
        repeats->user_debugs |= config->kafka[i].client != CONFIG_CONSUMER &&
                                strcmp(config->kafka[i].name, "debug") == 0;
    }
    repeats_reset(repeats);
}

void repeats_reset(struct repeats *repeats)
{
    repeats->in_doubt = false;
    repeats->is_forgotten = false;
    repeats->oldest_ms = INT64_MAX;
    repeats_learn_age(repeats);
}

bool repeats_has_old(const struct repeats *repeats)
{
    return repeats->oldest_ms < CLOCK_SYSTEM.wall_ms(NULL) - repeats->age_ms_max;
}

/* Any thread. In spite of its name, this call is the way to stop a producer without waiting for its
 * threads. It needs the client's lock, which is free at that debug line: librdkafka raises its own
 * fatal errors right behind it. */
static void repeats_judge(const struct repeats *repeats, rd_kafka_t *producer)
{
    if (repeats->in_doubt && (repeats->is_forgotten || repeats_has_old(repeats))) {
        rd_kafka_test_fatal_error(producer, REPEATS_ENDED, "a request may not be repeated");
    }
}

static bool failure_is(const char *failure, rd_kafka_resp_err_t code)
{
    return strstr(failure, rd_kafka_err2str(code)) != NULL;
}

/* The request isn't repeated; or it has never left; or the broker refuses before it writes. */
static bool failure_is_harmless(const char *failure)
{
    return strstr(failure, "(actions Permanent") != NULL ||
           failure_is(failure, RD_KAFKA_RESP_ERR__RETRY) ||
           failure_is(failure, RD_KAFKA_RESP_ERR__TIMED_OUT_QUEUE) ||
           failure_is(failure, RD_KAFKA_RESP_ERR_NOT_ENOUGH_REPLICAS);
}

/* librdkafka may take a new epoch then, and number the records of all partitions anew (its #4953).
 * No broker recognises a request after that. */
static bool failure_renumbers(const char *failure)
{
    return failure_is(failure, RD_KAFKA_RESP_ERR_UNKNOWN_PRODUCER_ID) ||
           failure_is(failure, RD_KAFKA_RESP_ERR_OUT_OF_ORDER_SEQUENCE_NUMBER);
}

void repeats_hear(struct repeats *repeats, const rd_kafka_t *producer, int level,
                  const char *facility, const char *line)
{
    const char *failure = strcmp(facility, "MSGSET") == 0 ? strstr(line, " error: ") : NULL;

    if (level < LOG_DEBUG || repeats->user_debugs) {
        client_log(producer, level, facility, line);
    }
    if (failure == NULL) {
        return;
    }
    if (failure_renumbers(failure)) {
        repeats->is_forgotten = true;
    } else if (failure_is_harmless(failure)) {
        return;
    } else {
        repeats->in_doubt = true;
    }
    repeats_judge(repeats, (rd_kafka_t *)(uintptr_t)producer);
}

void repeats_look(struct repeats *repeats, rd_kafka_t *producer)
{
    repeats_learn_age(repeats);
    repeats_judge(repeats, producer);
}
