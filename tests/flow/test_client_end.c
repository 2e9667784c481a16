/* A consumer ends, and one of its threads chooses a broker whose own thread is just ending
 * (broker-ends-unused.patch). Sleeps put the threads into this order:
 *
 *     0. The coordinator's connection ends. Its thread wants to ask about the topic.
 *     1. The client lets go of the topic and the broker.
 *     2. The coordinator's thread takes the client's lock, and sees that the broker is up.
 *     3. The broker's thread ends its connection, and sees that nobody uses the broker.
 *     4. The coordinator's thread takes the broker.
 *
 * A slow machine may miss that order, which fails no test. The program is linked with --wrap for
 * two functions. That reaches our librdkafka, which is static, and no system's. */
#include "support_mock.h"

#include <dirent.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/stat.h>

enum { ROUNDS = 10, STEP_MS = 20, WAIT_MS_MAX = 120000 };

static atomic_bool wrapped;
static thread_local bool asking;
static thread_local int unlocks_until_late;

int real_wrlock(pthread_rwlock_t *lock) __asm__("__real_pthread_rwlock_wrlock");
int late_wrlock(pthread_rwlock_t *lock) __asm__("__wrap_pthread_rwlock_wrlock");
int real_unlock(void *mutex) __asm__("__real_mtx_unlock");
int late_unlock(void *mutex) __asm__("__wrap_mtx_unlock");

int late_wrlock(pthread_rwlock_t *lock)
{
    wrapped = true;
    if (asking) {
        asking = false;
        unlocks_until_late = 2; /* that of the brokers' states, then the broker's own */
        poll(NULL, 0, 2 * STEP_MS);
    }
    return real_wrlock(lock);
}

int late_unlock(void *mutex)
{
    int result = real_unlock(mutex);

    if (unlocks_until_late > 0 && --unlocks_until_late == 0) {
        poll(NULL, 0, 2 * STEP_MS);
    }
    return result;
}

/* Called in the thread that tells. */
static void late_log(const rd_kafka_t *client, int level, const char *facility, const char *text)
{
    (void)client;
    (void)level;
    if (strstr(text, "Closing connection due to nodename change") != NULL) {
        asking = true;
    } else if (strstr(text, "Destroy internal") != NULL) {
        poll(NULL, 0, STEP_MS);
    } else if (strcmp(facility, "TERM") == 0) {
        poll(NULL, 0, 2 * STEP_MS);
    }
}

/* What a client has for a broker holds a pipe. The mock cluster's sockets don't count: it closes
 * them in its own time. */
static int count_pipes(void)
{
    DIR *folder = opendir("/proc/self/fd");
    int count = 0;

    assert_non_null(folder);
    for (struct dirent *entry = readdir(folder); entry != NULL; entry = readdir(folder)) {
        struct stat status;

        count += fstatat(dirfd(folder), entry->d_name, &status, 0) == 0 && S_ISFIFO(status.st_mode);
    }
    closedir(folder);
    return count;
}

/* It is connected to the group's coordinator, and knows a topic. */
static rd_kafka_t *connected_consumer(const struct mock *mock)
{
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    rd_kafka_topic_partition_list_t *list = rd_kafka_topic_partition_list_new(1);
    const struct rd_kafka_metadata *metadata;
    rd_kafka_topic_t *topic;
    rd_kafka_t *consumer;
    char text[256];

    rd_kafka_conf_set(conf, "bootstrap.servers", mock->kafka[0].value, text, sizeof(text));
    rd_kafka_conf_set(conf, "group.id", "test", text, sizeof(text));
    rd_kafka_conf_set(conf, "enable.metrics.push", "false", text, sizeof(text));
    rd_kafka_conf_set(conf, "debug", "broker", text, sizeof(text));
    rd_kafka_conf_set_log_cb(conf, late_log);
    consumer = rd_kafka_new(RD_KAFKA_CONSUMER, conf, text, sizeof(text));
    assert_non_null(consumer);
    rd_kafka_topic_partition_list_add(list, "in", 0);
    assert_int_equal(rd_kafka_committed(consumer, list, WAIT_MS_MAX), 0);
    rd_kafka_topic_partition_list_destroy(list);
    topic = rd_kafka_topic_new(consumer, "in", NULL);
    assert_int_equal(rd_kafka_metadata(consumer, 0, topic, &metadata, WAIT_MS_MAX), 0);
    rd_kafka_metadata_destroy(metadata);
    rd_kafka_topic_destroy(topic);
    return consumer;
}

static void a_consumer_that_ends_leaves_nothing(void **state)
{
    struct mock *mock = *state;
    int pipes;

    mock_topic(mock, "in", 1);
    mock_feed(mock, "in", 0, 0, 1);
    if (!wrapped) {
        skip();
    }
    pipes = count_pipes();
    for (int round = 0; round < ROUNDS; round++) {
        rd_kafka_t *consumer = connected_consumer(mock);

        assert_true(count_pipes() > pipes);
        client_free(consumer, "ending a consumer");
        assert_int_equal(count_pipes(), pipes);
    }
}

static int set_up(void **state)
{
    *state = mock_new(1);
    return 0;
}

static int tear_down(void **state)
{
    mock_free(*state);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_consumer_that_ends_leaves_nothing),
    };

    return cmocka_run_group_tests(tests, set_up, tear_down);
}
