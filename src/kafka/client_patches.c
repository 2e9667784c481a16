/* What depends on our patches of librdkafka (tools/librdkafka/), and what is done without them. */
#include "kafka/client.h"

#include "kafka/client_conf.h"

#include <assert.h>
#include <string.h>

const char *client_unpatched_cost(void)
{
#ifdef ONCESINK_RDKAFKA_STOCK
    return "This librdkafka is unpatched: a job can lose records in two rare cases,\n"
           "compressed records may exceed the memory limit, and jobs are slower.\n"
           "See oncesink-guarantee(7), What it relies on.\n";
#else
    return "";
#endif
}

bool client_is_patched(void)
{
#ifdef ONCESINK_RDKAFKA_STOCK
    return false;
#else
    return true;
#endif
}

void client_fetch_wait(rd_kafka_t *consumer, int wait_ms)
{
#ifdef ONCESINK_RDKAFKA_FETCH_WAIT
    char set[16];
    size_t size = sizeof(set);

    if (rd_kafka_conf_get(rd_kafka_conf(consumer), "fetch.wait.max.ms", set, &size) ==
            RD_KAFKA_CONF_OK &&
        strcmp(set, CLIENT_FETCH_WAIT_MS) == 0) {
        rd_kafka_fetch_wait_set(consumer, wait_ms);
    }
#else
    (void)consumer;
    (void)wait_ms;
#endif
}

bool client_sends_in_order(void)
{
#ifdef ONCESINK_RDKAFKA_ONE_REQUEST
    return true;
#else
    return false;
#endif
}

/* Without our patch coordinator-given-up, a call that librdkafka has ended kills the process when
 * the coordinator is back. So there it has as long as a call can have. A mark that was given up may
 * be written late then, like that of a killed process (O2, the mark). */
rd_kafka_AdminOptions_t *client_group_options(rd_kafka_t *admin, rd_kafka_admin_op_t call)
{
#ifdef ONCESINK_RDKAFKA_STOCK
    const int timeout_ms = 3600 * 1000;
#else
    const int timeout_ms = CLIENT_GROUP_CALL_MS - 1000;
#endif
    rd_kafka_AdminOptions_t *options = rd_kafka_AdminOptions_new(admin, call);
    char text[256];

    rd_kafka_AdminOptions_set_request_timeout(options, timeout_ms, text, sizeof(text));
    return options;
}

#ifdef ONCESINK_RDKAFKA_PRODUCE_HOLD
bool client_can_hold_sending(void)
{
    return true;
}

void client_hold_sending(rd_kafka_t *producer, bool hold)
{
    rd_kafka_produce_hold(producer, hold);
}
#else
bool client_can_hold_sending(void)
{
    return false;
}

void client_hold_sending(rd_kafka_t *producer, bool hold)
{
    (void)producer;
    (void)hold;
    assert(!"client_can_hold_sending");
}
#endif
