/* The producer: what it takes while a partition's first record is on its way (R1). */
#include "support_mock.h"

#include "core/producer.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { PARTITIONS = 2, DRAIN_MS = 120000, DAY_MS = 24 * 3600 * 1000 };

static char clock_jump[] = "/tmp/oncesink-producer-XXXXXX";
static int cookies[2];

static void origin(void *arg, const void *cookie, struct record_origin *origin_out)
{
    int64_t *next = arg;

    (void)cookie;
    *origin_out = (struct record_origin){.offset = (*next)++};
}

static void release(void *arg, void *cookie)
{
    (void)arg;
    (void)cookie;
}

static enum producer_answer add(struct producer *producer, size_t output)
{
    struct output_record record = {
        .output = output, .value = "x", .value_size = 1, .timestamp_ms = 1, .cookie = cookies};
    struct err err = {.kind = ERR_NONE};

    return producer_add(producer, &record, &err);
}

static void drain(struct producer *producer)
{
    struct patience patience = mock_patience(DRAIN_MS);
    struct err err = {.kind = ERR_NONE};

    if (!producer_drain(producer, &patience, &err)) {
        fail_msg("%s", err.text);
    }
}

/* With a librdkafka that doesn't keep a partition's requests in order by itself. The first record
 * is a new producer's, and one after a day, when brokers have forgotten the producer. */
static void a_partition_takes_nothing_behind_its_first_record(void **state)
{
    struct mock *mock = *state;
    struct outputs outputs = {0};
    struct delivered delivered;
    struct producer *producer = NULL;
    int64_t next = 0;
    const struct producer_owner owner = {.origin = origin, .release = release, .arg = &next};
    const struct producer_options options = {.config = &mock->config, .outputs = &outputs};
    const enum producer_answer behind = client_sends_in_order() ? PRODUCER_TAKEN : PRODUCER_FULL;
    struct err err = {.kind = ERR_NONE};
    FILE *jump = fopen(clock_jump, "we");

    assert_non_null(jump);
    delivered_init(&delivered, 1, PARTITIONS);
    mock_topic(mock, "out", PARTITIONS);
    for (int32_t i = 0; i < PARTITIONS; i++) {
        size_t at = outputs_add(&outputs, "out", i);

        outputs.items[at].reached = true;
    }
    assert_true(producer_new(&options, &producer, &err));
    producer_begin_batch(producer, &delivered, &owner);

    assert_int_equal(add(producer, 0), PRODUCER_TAKEN);
    assert_int_equal(add(producer, 0), behind);
    assert_int_equal(add(producer, 1), PRODUCER_TAKEN);
    drain(producer);
    assert_int_equal(add(producer, 0), PRODUCER_TAKEN);
    assert_int_equal(add(producer, 0), PRODUCER_TAKEN);
    drain(producer);

    fprintf(jump, "%d\n", DAY_MS);
    assert_int_equal(fclose(jump), 0);
    assert_int_equal(add(producer, 0), PRODUCER_TAKEN);
    assert_int_equal(add(producer, 0), behind);
    drain(producer);

    producer_free(producer);
    delivered_deinit(&delivered);
    outputs_deinit(&outputs);
}

static int set_up(void **state)
{
    close(mkstemp(clock_jump));
    setenv("ONCESINK_CLOCK_JUMP", clock_jump, 1);
    *state = mock_new(1);
    return 0;
}

static int tear_down(void **state)
{
    mock_free(*state);
    return unlink(clock_jump);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_partition_takes_nothing_behind_its_first_record),
    };

    return cmocka_run_group_tests(tests, set_up, tear_down);
}
