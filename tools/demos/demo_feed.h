/* The demo's Kafka: librdkafka's mock cluster in this process, with a topic full of orders. Errors
 * end the process (demo_give_up). Main thread. */
#ifndef DEMO_FEED_H
#define DEMO_FEED_H

#include "demos/demo_reader.h"

#include <librdkafka/rdkafka.h>
#include <librdkafka/rdkafka_mock.h>

enum {
    DEMO_PARTITIONS = 3,
    DEMO_ORDERS = 30000, /* in all partitions */
};

struct demo_feed {
    rd_kafka_t *host; /* the producer that feeds; the cluster lives in it */
    rd_kafka_mock_cluster_t *cluster;
    struct demo_topics topics;
};

/* Makes the cluster and the input topic with its orders. One order of a hundred has no price. */
void demo_feed_open(struct demo_feed *feed);

/* Makes a new topic for the output. */
void demo_feed_set_output(struct demo_feed *feed, const char *topic);

/* The nth write request from now on gets no answer, though its records are stored. So the service
 * stands still in the middle of a batch. */
void demo_feed_hold(struct demo_feed *feed, int nth);

/* Has this request come? */
bool demo_feed_holds(const struct demo_feed *feed);

void demo_feed_close(struct demo_feed *feed);

#endif
