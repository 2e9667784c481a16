/* R9, the forgotten producer: keeps an idempotent producer from repeating a request that the broker
 * may write a second time.
 *
 * librdkafka repeats a request that has failed, and relies on the broker to recognise it. But a
 * broker forgets a producer by the timestamps of its last records, and copies keep theirs.
 *
 *     clear ─ a request fails, and may be written ─► in doubt ─ a record is old ─► ended
 *       ▲                                               │
 *       └───────────── nothing is on its way ───────────┘
 *
 * An ended producer has a fatal error and sends nothing more. The job replaces it, and reads the
 * outputs back (R2, replacing a producer). Main thread, if nothing else is said. */
#ifndef RESEND_GUARD_H
#define RESEND_GUARD_H

#include "config/config.h"
#include "kafka/broker_settings.h"

#include <stdatomic.h>

/* The fatal error of an ended producer. librdkafka itself never makes this one fatal. */
#define RESEND_GUARD_ENDED RD_KAFKA_RESP_ERR__OUTDATED

struct resend_guard {
    const struct broker_settings *brokers;
    bool user_debugs; /* the settings ask for librdkafka's debug lines */

    /* Brokers' threads use these, too. */
    _Atomic int64_t age_ms_max;        /* of a record that isn't old */
    _Atomic int64_t oldest_ms;         /* the lowest timestamp since resend_guard_reset */
    _Atomic rd_kafka_resp_err_t doubt; /* how the last request in doubt has failed; 0 = none has */
};

/* `brokers`: of the outputs' cluster, borrowed; NULL = Kafka's defaults. */
void resend_guard_init(struct resend_guard *resend_guard, const struct config *config,
                       const struct broker_settings *brokers);

/* No record may be on its way. */
void resend_guard_reset(struct resend_guard *resend_guard);

/* For each record, before librdkafka has it. −1, no timestamp, is old for brokers, too. */
static inline void resend_guard_add(struct resend_guard *resend_guard, int64_t timestamp_ms)
{
    if (timestamp_ms < resend_guard->oldest_ms) {
        resend_guard->oldest_ms = timestamp_ms;
    }
}

/* Takes each log line of a producer (client_options.hear), on the thread that writes it. May end
 * the producer. Passes the line on to client_log; a debug line only if the user has set `debug`. */
void resend_guard_hear(struct resend_guard *resend_guard, const rd_kafka_t *producer, int level,
                       const char *facility, const char *line);

/* To be called often while records are on their way, as they age. May end the producer. */
void resend_guard_look(struct resend_guard *resend_guard, rd_kafka_t *producer);

/* For people: the part of an ended producer's fatal error that says why. */
const char *resend_guard_reason(const char *fatal_text);

#endif
