/* Prints a partition's high watermark, and whether its leader has records behind that ("hidden"),
 * as the product asks for them:
 *
 *     log_ends BOOTSTRAP TOPIC PARTITION
 *
 * For test_log_ends.py. */
#include "kafka/client.h"
#include "kafka/leader_ends.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { PATIENCE_MS = 30000, LOOK_MS = 2000 };

int main(int argc, char **argv)
{
    struct patience patience = {.timeout_ms = PATIENCE_MS};
    struct config_kafka bootstrap = {.name = "bootstrap.servers"};
    struct config config = {.kafka = &bootstrap,
                            .kafka_count = 1,
                            .job_name = "log-ends",
                            .group_id = "log-ends",
                            .memory_max_bytes = 1 << 24,
                            .request_timeout_ms = PATIENCE_MS};
    const struct client_options options = {.purpose = CLIENT_OUTPUT_END};
    struct listed_offset end;
    struct err err = {.kind = ERR_NONE};
    rd_kafka_t *admins[SIDES] = {NULL};
    rd_kafka_t *consumer = NULL;
    bool fine;

    if (argc != 4) {
        return 2;
    }
    bootstrap.value = argv[1];
    end = (struct listed_offset){.topic = argv[2], .partition = (int32_t)strtol(argv[3], NULL, 10)};
    fine = client_new_admins(&config, admins, &err) &&
           client_new(&config, &options, &consumer, &err) &&
           list_offsets_get(admins[SIDE_OUTPUTS], OFFSET_LOG_END, &end, 1, &patience, &err);
    if (fine) {
        patience.timeout_ms = LOOK_MS;
        printf("%" PRId64 " %s\n", end.offset,
               leader_ends_await(consumer, &end, 1, &patience) < 0 ? "all" : "hidden");
    } else {
        fprintf(stderr, "%s\n", err.text);
    }
    client_free(consumer, "the consumer");
    client_free_admins(admins);
    return fine ? 0 : 1;
}
