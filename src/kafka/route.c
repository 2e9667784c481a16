/* A record's output partition. librdkafka has Kafka's own hash function, so that C and Java
 * producers choose the same partition. */
#include "kafka/route.h"

#include <assert.h>
#include <librdkafka/rdkafka.h>

int32_t route_partition(enum partitioner partitioner, int32_t input_partition, const void *key,
                        size_t key_size, int32_t count)
{
    assert(count > 0);
    assert(input_partition >= 0);
    if (partitioner == PARTITIONER_KEY && key != NULL) {
        return rd_kafka_msg_partitioner_murmur2(NULL, key, key_size, count, NULL, NULL);
    }
    return input_partition % count;
}

int32_t route_row(uint32_t *turn, const void *key, size_t key_size, int32_t count)
{
    uint32_t input_partition = key == NULL ? (*turn)++ : 0;

    return route_partition(PARTITIONER_KEY, (int32_t)(input_partition & INT32_MAX), key, key_size,
                           count);
}
