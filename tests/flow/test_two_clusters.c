/* Inputs and outputs on different clusters: two mocks. */
#include "support_mock.h"

#include "base/strlist.h"
#include "config/config_names.h"
#include "job/guards/clusters.h"
#include "kafka/client_cluster.h"
#include "kafka/topic_sides.h"

#include <string.h>

struct pair {
    struct mock *mocks[SIDES];
    rd_kafka_t *admins[SIDES];
};

static struct pair make_pair(void)
{
    struct pair pair;

    for (enum side side = 0; side < SIDES; side++) {
        pair.mocks[side] = mock_new(1);
        pair.admins[side] = mock_client(pair.mocks[side], CLIENT_ADMIN);
    }
    mock_topic(pair.mocks[SIDE_INPUTS], "orders", 3);
    mock_topic(pair.mocks[SIDE_OUTPUTS], "orders", 5);
    return pair;
}

static void free_pair(struct pair *pair)
{
    client_free_admins(pair->admins);
    mock_free(pair->mocks[SIDE_INPUTS]);
    mock_free(pair->mocks[SIDE_OUTPUTS]);
}

/* Asks for "orders" on both sides. */
static void ask(struct topic_sides *topics, rd_kafka_t *const admins[SIDES])
{
    struct patience patience = mock_patience(120000);
    struct err err;

    *topics = (struct topic_sides){0};
    topic_sides_add(topics, SIDE_INPUTS, strdup("orders"));
    topic_sides_add(topics, SIDE_OUTPUTS, strdup("orders"));
    topic_sides_add(topics, SIDE_OUTPUTS, strdup("orders"));
    topic_sides_open(topics, admins);
    assert_true(topic_sides_refresh(topics, &patience, &err));
}

static void topics_with_the_same_name_are_told_apart(void **state)
{
    struct pair pair = make_pair();
    rd_kafka_t *const one[SIDES] = {pair.admins[SIDE_INPUTS], pair.admins[SIDE_INPUTS]};
    struct topic_sides topics;

    (void)state;
    ask(&topics, pair.admins);
    assert_int_equal(topic_sides_find(&topics, SIDE_INPUTS, "orders")->partitions, 3);
    assert_int_equal(topic_sides_find(&topics, SIDE_OUTPUTS, "orders")->partitions, 5);
    assert_null(topic_sides_find(&topics, SIDE_OUTPUTS, "others"));
    topic_sides_close(&topics);

    ask(&topics, one); /* one cluster: it is one topic */
    assert_ptr_equal(topic_sides_find(&topics, SIDE_INPUTS, "orders"),
                     topic_sides_find(&topics, SIDE_OUTPUTS, "orders"));
    topic_sides_close(&topics);
    free_pair(&pair);
}

static void what_another_cluster_acknowledges_is_not_believed(void **state)
{
    struct pair pair = make_pair();
    struct runtime runtime = {.config = &pair.mocks[SIDE_INPUTS]->config,
                              .admin = {pair.admins[SIDE_INPUTS], pair.admins[SIDE_OUTPUTS]}};
    struct topics topics = {.runtime = &runtime};
    struct err err = {.kind = ERR_NONE};

    (void)state;
    ask(&topics.metadata, pair.admins);
    assert_true(clusters_check_producer(&topics, pair.admins[SIDE_OUTPUTS], &err));
    client_cluster_ask(pair.admins[SIDE_OUTPUTS], topics.clusters[SIDE_OUTPUTS]);
    assert_true(topics.clusters[SIDE_OUTPUTS][0] != '\0');
    assert_true(clusters_check_producer(&topics, pair.admins[SIDE_OUTPUTS], &err));
    assert_true(clusters_check_again(&topics, SIDE_OUTPUTS, &err));

    /* As if the outputs' address led to the inputs' cluster now */
    assert_false(clusters_check_producer(&topics, pair.admins[SIDE_INPUTS], &err));
    assert_int_equal(err.kind, ERR_DECISION);
    assert_non_null(strstr(err.text, "another cluster than before"));
    runtime.admin[SIDE_OUTPUTS] = pair.admins[SIDE_INPUTS];
    assert_false(clusters_check_again(&topics, SIDE_OUTPUTS, &err));
    topic_sides_close(&topics.metadata);
    free_pair(&pair);
}

static void one_id_at_both_addresses_may_be_that_of_two_clusters(void **state)
{
    struct pair pair = make_pair();
    struct config config = pair.mocks[SIDE_INPUTS]->config;
    struct runtime runtime = {.config = &config,
                              .admin = {pair.admins[SIDE_INPUTS], pair.admins[SIDE_INPUTS]}};
    struct topics topics = {.runtime = &runtime};
    char id[CLUSTER_ID_SIZE];
    struct err err;

    (void)state;
    config.two_clusters = true;
    config.output_topic = "{topic}";
    config.error_topic = "{topic}_error";
    strlist_add(&config.input_topics, strdup("orders"));
    ask(&topics.metadata, runtime.admin);
    client_cluster_ask(runtime.admin[SIDE_INPUTS], id);
    assert_false(clusters_check(&topics, &err));
    assert_non_null(strstr(err.text, id));
    assert_non_null(strstr(err.text, "set CLUSTER_ID"));
    strlist_deinit(&config.input_topics);
    topic_sides_close(&topics.metadata);
    free_pair(&pair);
}

static void a_client_s_own_address_leads_to_the_same_cluster(void **state)
{
    struct pair pair = make_pair();
    rd_kafka_t *const admins[SIDES] = {pair.admins[SIDE_INPUTS], pair.admins[SIDE_INPUTS]};
    struct config *config = &pair.mocks[SIDE_INPUTS]->config;
    struct config_kafka *own = &config->kafka[config->kafka_count++];
    struct patience patience = mock_patience(120000);
    struct topic_sides topics;
    struct err err;

    (void)state;
    config->names = config_names_new();
    ask(&topics, admins);
    for (enum config_client client = CONFIG_CONSUMER; client <= CONFIG_PRODUCER; client++) {
        *own = config->kafka[0];
        own->client = client;
        assert_true(clusters_check_own(config, admins, &patience, &err));
        own->value = pair.mocks[SIDE_OUTPUTS]->kafka[0].value;
        assert_false(clusters_check_own(config, admins, &patience, &err));
        assert_int_equal(err.kind, ERR_SETTINGS);
        assert_non_null(strstr(err.text, client == CONFIG_CONSUMER ? "consumer.bootstrap.servers"
                                                                   : "producer.bootstrap.servers"));
    }
    config_names_free(config->names);
    topic_sides_close(&topics);
    free_pair(&pair);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(topics_with_the_same_name_are_told_apart),
        cmocka_unit_test(what_another_cluster_acknowledges_is_not_believed),
        cmocka_unit_test(one_id_at_both_addresses_may_be_that_of_two_clusters),
        cmocka_unit_test(a_client_s_own_address_leads_to_the_same_cluster),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
