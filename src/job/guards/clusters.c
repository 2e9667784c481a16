/* On which clusters the job's topics are.
 *
 * A client learns its cluster's id with the first answer about topics, and learns it anew when the
 * address leads elsewhere. */
#include "job/guards/clusters.h"

#include "base/advice.h"
#include "base/strlist.h"
#include "config/config_client.h"
#include "kafka/client.h"
#include "kafka/client_cluster.h"

#include <string.h>

#define LEADS                                                                                      \
    "bootstrap.servers leads to another cluster than before (its id is %s, and was %s): fix the "  \
    "address. If the job's "

/* An unknown id is no reason to stop. The message covers both causes: a wrong address, and a
 * cluster that was replaced. */
static bool clusters_compare(const struct config *config, enum side side, const char *before,
                             rd_kafka_t *client, struct err *err)
{
    char now[CLUSTER_ID_SIZE];

    client_cluster_ask(client, now);
    if (before[0] == '\0' || now[0] == '\0' || strcmp(before, now) == 0) {
        return true;
    }
    if (side == SIDE_INPUTS) {
        return err_set(
            err, ERR_DECISION, 0,
            LEADS "inputs have moved to this cluster, read them from their beginning: %s", now,
            before,
            advice_command("forget --input %s",
                           config->input_topics.count > 0 ? config->input_topics.items[0] : "TOPIC")
                .text);
    }
    return err_set(err, ERR_DECISION, 0, "%s" LEADS "outputs are there from now on: %s",
                   config->two_clusters ? "output." : "", now, before,
                   advice_command("accept-loss").text);
}

/* Both addresses lead to the cluster `id`. The settings allow an output to have an input's name
 * only because they can't know that. */
static bool clusters_check_names(const struct topics *topics, const char *id, struct err *err)
{
    const struct config *config = topics->runtime->config;
    const struct strlist *inputs = &config->input_topics;
    const char *both = NULL;

    for (size_t i = 0; i < inputs->count; i++) {
        struct strlist outputs = topics_outputs_of(config, inputs->items[i]);

        for (size_t o = 0; o < outputs.count; o++) {
            both = strlist_has(inputs, outputs.items[o]) ? inputs->items[i] : both;
        }
        strlist_deinit(&outputs);
    }
    for (size_t i = 0; i < topics->named_count; i++) {
        both = strlist_has(inputs, topics->named[i]) ? topics->named[i] : both;
    }
    return both == NULL ||
           err_set(err, ERR_DECISION, 0,
                   "bootstrap.servers and output.bootstrap.servers lead to the same cluster id, "
                   "%s, so the job would read what it writes, without end (this concerns the topic "
                   "'%s'). If there is only one cluster, fix the address, or give the output and "
                   "dead-letter topics names that no input has. If there are two clusters, give "
                   "them different ids (with Docker's images, set CLUSTER_ID)",
                   id, both);
}

static bool clusters_put(void *arg, struct err *err)
{
    const struct topics *topics = arg;
    bool ok = true;

    for (enum side side = 0; ok && side < SIDES; side++) {
        ok = topics->clusters[side][0] == '\0' ||
             ledger_cluster_put(topics->runtime->ledger, side, topics->clusters[side], err);
    }
    return ok;
}

bool clusters_check(struct topics *topics, struct err *err)
{
    rd_kafka_t *const *admins = topics->runtime->admin;
    char now[SIDES][CLUSTER_ID_SIZE];
    bool is_new = false;

    for (enum side side = 0; side < SIDES; side++) {
        client_cluster_ask(admins[side], now[side]);
    }
    if (topics->runtime->config->two_clusters && now[SIDE_INPUTS][0] != '\0' &&
        strcmp(now[SIDE_INPUTS], now[SIDE_OUTPUTS]) == 0 &&
        !clusters_check_names(topics, now[SIDE_INPUTS], err)) {
        return false;
    }
    for (enum side side = 0; side < SIDES; side++) {
        char *known = topics->clusters[side];

        if (known[0] == '\0' && !ledger_cluster_load(topics->runtime->ledger, side, known, err)) {
            return false;
        }
        if (known[0] == '\0') {
            memcpy(known, now[side], CLUSTER_ID_SIZE);
            is_new |= known[0] != '\0';
        }
        if (!clusters_compare(topics->runtime->config, side, known, admins[side], err)) {
            return false;
        }
    }
    return !is_new || runtime_transaction(topics->runtime, clusters_put, topics, err);
}

bool clusters_check_again(const struct topics *topics, enum side side, struct err *err)
{
    struct patience patience = {.timeout_ms = METADATA_WAIT_MS};
    struct err trouble;

    if (!topic_metadata_refresh(topics->metadata.known[side], &patience, &trouble)) {
        return true; /* without an answer, the caller's own error stands */
    }
    return clusters_compare(topics->runtime->config, side, topics->clusters[side],
                            topics->runtime->admin[side], err);
}

bool clusters_check_producer(const struct topics *topics, rd_kafka_t *producer, struct err *err)
{
    return clusters_compare(topics->runtime->config, SIDE_OUTPUTS, topics->clusters[SIDE_OUTPUTS],
                            producer, err);
}

static bool clusters_ask(const struct config *config, enum client_purpose purpose,
                         const struct patience *patience, char id_out[CLUSTER_ID_SIZE],
                         struct err *err)
{
    const struct client_options options = {.purpose = purpose};
    struct strlist topics = {0};
    rd_kafka_t *client;
    bool ok;

    if (!client_new(config, &options, &client, err)) {
        return false;
    }
    ok = topic_metadata_list(client, patience, &topics, err);
    client_cluster_ask(client, id_out);
    strlist_deinit(&topics);
    client_free(client, "a client that has asked for its cluster");
    return ok;
}

bool clusters_check_own(const struct config *config, rd_kafka_t *const admins[SIDES],
                        const struct patience *patience, struct err *err)
{
    for (enum config_client client = CONFIG_CONSUMER; client <= CONFIG_PRODUCER; client++) {
        bool is_producer = client == CONFIG_PRODUCER;
        char known[CLUSTER_ID_SIZE];
        char own[CLUSTER_ID_SIZE];

        if (config_client_own(config, client, "metadata.broker.list") == NULL) {
            continue;
        }
        if (!clusters_ask(config, is_producer ? CLIENT_PRODUCER : CLIENT_INPUT, patience, own,
                          err)) {
            return false;
        }
        client_cluster_ask(admins[is_producer ? SIDE_OUTPUTS : SIDE_INPUTS], known);
        if (strcmp(known, own) != 0) {
            return err_set(err, ERR_SETTINGS, 0,
                           "%s.bootstrap.servers leads to another cluster than bootstrap.servers "
                           "(their ids are %s and %s). If the outputs are on another cluster, name "
                           "it with output.bootstrap.servers",
                           is_producer ? "producer" : "consumer", own, known);
        }
    }
    return true;
}

bool clusters_check_ledger(const struct config *config, rd_kafka_t *const admins[SIDES],
                           struct ledger *ledger, struct err *err)
{
    bool ok = true;

    for (enum side side = 0; ok && side < SIDES; side++) {
        char before[CLUSTER_ID_SIZE];

        ok = ledger_cluster_load(ledger, side, before, err) &&
             clusters_compare(config, side, before, admins[side], err);
    }
    return ok;
}
