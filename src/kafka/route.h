/* Chooses a record's output partition (the setting output.partitioner), always the same for the
 * same record. Pure; any thread. */
#ifndef ROUTE_H
#define ROUTE_H

#include "protocol/batch.h"

/* Returns the partition, below `count`, which is > 0. With the partitioner `key`: by Kafka's
 * murmur2 hash of the key, as Java producers do. With `same`, and for a null key (key == NULL): the
 * input partition modulo `count`. An empty key isn't null. */
int32_t route_partition(enum partitioner partitioner, int32_t input_partition, const void *key,
                        size_t key_size, int32_t count);

/* The same for a row of a SQL pipeline, which has no input partition. Rows without a key take
 * turns; *turn counts them. */
int32_t route_row(uint32_t *turn, const void *key, size_t key_size, int32_t count);

#endif
