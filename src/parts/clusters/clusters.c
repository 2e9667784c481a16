/* On which clusters the job's topics are.
 *
 * A client learns its cluster's id with the first answer about topics, and learns it anew when the
 * address leads elsewhere. */
#include "parts/clusters/clusters.h"

#include "config/config_client.h"
#include "config/config_list.h"
#include "kafka/client.h"
#include "kafka/client_conf.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

void topics_clusters_ask(rd_kafka_t *client, char id_out[CLUSTER_ID_SIZE])
{
    char *id = rd_kafka_clusterid(client, 0);

    snprintf(id_out, CLUSTER_ID_SIZE, "%s", id == NULL ? "" : id);
    if (id != NULL) {
        rd_kafka_mem_free(client, id);
    }
}

#define LEADS                                                                                      \
    "bootstrap.servers leads to another cluster than before (its id is %s, and was %s): mend the " \
    "address. If the job's "

/* Ids that aren't known don't differ. The way out is for both: a wrong address, and a cluster that
 * was replaced. */
static bool compare(const struct config *config, enum side side, const char *before,
                    const char *now, struct err *err)
{
    if (before[0] == '\0' || now[0] == '\0' || strcmp(before, now) == 0) {
        return true;
    }
    if (side == SIDE_INPUTS) {
        return err_set(err, ERR_DECISION, 0,
                       LEADS "inputs are there from now on, and are to be read from their "
                             "beginning: oncesink-recover forget %s --input %s",
                       now, before, config_path(config),
                       config->input_topics.count > 0 ? config->input_topics.items[0] : "TOPIC");
    }
    return err_set(err, ERR_DECISION, 0,
                   "%s" LEADS "outputs are there from now on: oncesink-recover accept-loss %s",
                   config->two_clusters ? "output." : "", now, before, config_path(config));
}

/* Both addresses lead to the cluster `id`. The settings allow an output to have an input's name
 * only because they can't know that. */
static bool check_names(const struct topics *topics, const char *id, struct err *err)
{
    const struct config *config = topics->runtime->config;
    const struct config_list *inputs = &config->input_topics;
    const char *both = NULL;

    for (size_t i = 0; i < inputs->count; i++) {
        char *output = config_topic_name(config->output_topic, inputs->items[i]);
        char *errors = config_topic_name(config->error_topic, inputs->items[i]);

        if ((!config_is_sql(config) && config_list_has(inputs, output)) ||
            (config->on_bad_record == ON_BAD_RECORD_SET_ASIDE && config_list_has(inputs, errors))) {
            both = inputs->items[i];
        }
        free(output);
        free(errors);
    }
    for (size_t i = 0; i < topics->named_count; i++) {
        both = config_list_has(inputs, topics->named[i]) ? topics->named[i] : both;
    }
    return both == NULL ||
           err_set(
               err, ERR_DECISION, 0,
               "the brokers of bootstrap.servers and those of output.bootstrap.servers say that "
               "they are the same cluster, %s, and records of '%s' would go to an input: the "
               "job would read what it writes, without end. If it is one, mend the address, or "
               "set other names for outputs and error topics. If they are two, give one of them "
               "another id (Docker's images have a fixed one: set CLUSTER_ID)",
               id, both);
}

struct learning {
    struct runtime *runtime;
    enum side side;
    const char *id;
};

static bool put_id(void *arg, struct err *err)
{
    const struct learning *learning = arg;

    return ledger_cluster_put(learning->runtime->ledger, learning->side, learning->id, err);
}

static bool check_side(struct topics *topics, enum side side, const char *now, struct err *err)
{
    char *known = topics->clusters[side];
    struct learning learning = {.runtime = topics->runtime, .side = side, .id = now};

    if (now[0] == '\0' || strcmp(known, now) == 0) {
        return true;
    }
    if (known[0] == '\0' && !ledger_cluster_load(topics->runtime->ledger, side, known, err)) {
        return false;
    }
    if (known[0] == '\0') {
        if (!runtime_transaction(topics->runtime, put_id, &learning, err)) {
            return false;
        }
        memcpy(known, now, CLUSTER_ID_SIZE);
    }
    return compare(topics->runtime->config, side, known, now, err);
}

bool topics_clusters_check_again(const struct topics *topics, enum side side, struct err *err)
{
    const struct runtime *runtime = topics->runtime;
    struct patience patience = {.timeout_ms = METADATA_WAIT_MS};
    char now[CLUSTER_ID_SIZE];
    struct err trouble;

    if (!topic_metadata_refresh(topics->metadata.known[side], &patience, &trouble)) {
        return true;
    }
    topics_clusters_ask(runtime->admin[side], now);
    return compare(runtime->config, side, topics->clusters[side], now, err);
}

bool topics_clusters_check_producer(const struct topics *topics, rd_kafka_t *producer,
                                    struct err *err)
{
    char now[CLUSTER_ID_SIZE];

    topics_clusters_ask(producer, now);
    return compare(topics->runtime->config, SIDE_OUTPUTS, topics->clusters[SIDE_OUTPUTS], now, err);
}

bool topics_clusters_check(struct topics *topics, struct err *err)
{
    char now[SIDES][CLUSTER_ID_SIZE];

    for (enum side side = 0; side < SIDES; side++) {
        topics_clusters_ask(topics->runtime->admin[side], now[side]);
    }
    if (topics->runtime->config->two_clusters && now[SIDE_INPUTS][0] != '\0' &&
        strcmp(now[SIDE_INPUTS], now[SIDE_OUTPUTS]) == 0 &&
        !check_names(topics, now[SIDE_INPUTS], err)) {
        return false;
    }
    return check_side(topics, SIDE_INPUTS, now[SIDE_INPUTS], err) &&
           check_side(topics, SIDE_OUTPUTS, now[SIDE_OUTPUTS], err);
}

static bool ask_client(const struct config *config, enum client_purpose purpose,
                       const struct patience *patience, char id_out[CLUSTER_ID_SIZE],
                       struct err *err)
{
    const struct client_options options = {.purpose = purpose};
    struct config_list topics = {0};
    rd_kafka_t *client;
    bool ok;

    if (!client_new(config, &options, &client, err)) {
        return false;
    }
    ok = topic_metadata_list(client, patience, &topics, err);
    topics_clusters_ask(client, id_out);
    config_list_deinit(&topics);
    client_free(client, "a client that has asked for its cluster");
    return ok;
}

bool topics_clusters_check_own(const struct config *config, rd_kafka_t *const admins[SIDES],
                               const struct patience *patience, struct err *err)
{
    static const struct {
        enum config_client client;
        enum client_purpose purpose;
        const char *prefix;
    } OWN[] = {{CONFIG_CONSUMER, CLIENT_INPUT, "consumer"},
               {CONFIG_PRODUCER, CLIENT_PRODUCER, "producer"}};

    for (size_t i = 0; i < sizeof(OWN) / sizeof(OWN[0]); i++) {
        char known[CLUSTER_ID_SIZE];
        char own[CLUSTER_ID_SIZE];

        if (config_client_own(config, OWN[i].client, "metadata.broker.list") == NULL) {
            continue;
        }
        if (!ask_client(config, OWN[i].purpose, patience, own, err)) {
            return false;
        }
        topics_clusters_ask(admins[client_conf_side(OWN[i].purpose)], known);
        if (strcmp(known, own) != 0) {
            return err_set(err, ERR_SETTINGS, 0,
                           "%s.bootstrap.servers leads to another cluster than bootstrap.servers "
                           "(their ids are %s and %s). If the outputs are on another cluster, name "
                           "it with output.bootstrap.servers",
                           OWN[i].prefix, own, known);
        }
    }
    return true;
}

bool topics_clusters_check_ledger(const struct config *config, rd_kafka_t *const admins[SIDES],
                                  struct ledger *ledger, struct err *err)
{
    bool ok = true;

    for (enum side side = 0; ok && side < SIDES; side++) {
        char before[CLUSTER_ID_SIZE];
        char now[CLUSTER_ID_SIZE];

        topics_clusters_ask(admins[side], now);
        ok = ledger_cluster_load(ledger, side, before, err) &&
             compare(config, side, before, now, err);
    }
    return ok;
}
