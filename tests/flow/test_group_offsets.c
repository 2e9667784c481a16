/* The group's offsets and marks on the mock cluster: written, read, and overwritten by whom. */
#include "support_mock.h"

#include "base/clock.h"
#include "base/wait.h"
#include "kafka/group_offsets.h"

#include <poll.h>
#include <stdlib.h>
#include <string.h>

#define OURS   "0123456789abcdef0123456789abcdef"
#define THEIRS "ffffffffffffffff0123456789abcdef"

enum { PARTITIONS = 3, DONE_MS_MAX = 60000, GIVEN_UP_MS = 6500 };

static struct group_offset *items_at(struct group_offset items[PARTITIONS], int64_t offset)
{
    for (int32_t i = 0; i < PARTITIONS; i++) {
        items[i] = (struct group_offset){.topic = "in", .partition = i, .offset = offset + i};
    }
    return items;
}

static bool finish(struct group_offsets *writer, struct err *err)
{
    int64_t begun_ms = clock_monotonic_ms();

    while (!group_offsets_idle(writer)) {
        struct pollfd fd = {.fd = group_offsets_fd(writer), .events = POLLIN};

        if (!group_offsets_step(writer, err)) {
            return false;
        }
        if (!group_offsets_idle(writer)) {
            poll(&fd, 1, 100);
        }
        assert_true(clock_monotonic_ms() - begun_ms < DONE_MS_MAX);
    }
    return true;
}

static struct group_offsets *writer_of(rd_kafka_t *admin, const char *group,
                                       const char *incarnation)
{
    return group_offsets_new(admin, group, OURS, incarnation, 0);
}

static void a_mark_is_read_as_it_was_written(void **state)
{
    rd_kafka_t *admin = mock_client(*state, CLIENT_ADMIN);
    struct group_offsets *writer = writer_of(admin, "round", "aaaaaaaa");
    struct patience patience = mock_patience(120000);
    struct group_offset items[PARTITIONS];
    struct err err = {.kind = ERR_NONE};

    assert_true(group_offsets_read(admin, "round", OFFSETS_AS_THEY_ARE, items_at(items, 0),
                                   PARTITIONS, &patience, &err));
    for (int32_t i = 0; i < PARTITIONS; i++) {
        assert_int_equal(items[i].offset, -1);
        assert_false(items[i].ours);
    }
    for (int64_t batch = 1; batch <= 3; batch++) {
        group_offsets_begin(writer, batch, items_at(items, 100 * batch), PARTITIONS);
        assert_false(group_offsets_idle(writer));
        assert_true(finish(writer, &err));
        assert_int_equal(group_offsets_written(writer), batch);
    }
    assert_true(group_offsets_read(admin, "round", OFFSETS_AS_THEY_ARE, items_at(items, 0),
                                   PARTITIONS, &patience, &err));
    for (int32_t i = 0; i < PARTITIONS; i++) {
        assert_int_equal(items[i].offset, 300 + i);
        assert_true(items[i].ours);
        assert_string_equal(items[i].text.uuid, OURS);
        assert_string_equal(items[i].text.incarnation, "aaaaaaaa");
        assert_int_equal(items[i].text.batch, 3);
        assert_int_equal(items[i].text.slices, 1);
    }
    group_offsets_free(writer);
    client_free(admin, "test");
}

/* librdkafka gives up a question to a coordinator that is away, but goes on looking for the
 * coordinator. When it is found, nothing must happen to the question any more. */
static void a_question_given_up_is_over_when_the_coordinator_comes_back(void **state)
{
    struct mock *mock = *state;
    rd_kafka_t *admin = mock_client(mock, CLIENT_ADMIN);
    struct group_offsets *writer = writer_of(admin, "gone", "aaaaaaaa");
    struct group_offset items[PARTITIONS];
    struct err err = {.kind = ERR_NONE};
    int64_t begun_ms;

    group_offsets_begin(writer, 1, items_at(items, 100), PARTITIONS);
    assert_true(finish(writer, &err));
    mock_away(mock, 1);
    group_offsets_begin(writer, 2, items_at(items, 200), PARTITIONS);
    for (begun_ms = clock_monotonic_ms(); clock_monotonic_ms() - begun_ms < GIVEN_UP_MS;) {
        assert_true(group_offsets_step(writer, &err));
        poll(NULL, 0, 20);
    }
    assert_false(group_offsets_idle(writer));
    mock_back(mock, 1);
    assert_true(finish(writer, &err));
    assert_int_equal(group_offsets_written(writer), 2);
    group_offsets_free(writer);
    client_free(admin, "test");
}

static void write_as(rd_kafka_t *admin, const char *group, const char *uuid,
                     const char *incarnation, int64_t batch)
{
    struct group_offsets *writer = group_offsets_new(admin, group, uuid, incarnation, batch);
    struct group_offset items[PARTITIONS];
    struct err err = {.kind = ERR_NONE};

    group_offsets_begin(writer, batch, items_at(items, batch), PARTITIONS);
    assert_true(finish(writer, &err));
    group_offsets_free(writer);
}

/* A start whose ledger knows the batches up to `known`. */
static bool may_write(rd_kafka_t *admin, const char *group, int64_t batch, int64_t known,
                      struct err *err)
{
    struct group_offsets *writer = group_offsets_new(admin, group, OURS, "bbbbbbbb", known);
    struct group_offset items[PARTITIONS];
    bool may;

    group_offsets_begin(writer, batch, items_at(items, batch), PARTITIONS);
    may = finish(writer, err);
    assert_true(group_offsets_idle(writer));
    assert_int_equal(group_offsets_written(writer), may ? batch : 0);
    group_offsets_free(writer);
    return may;
}

static void marks_of_earlier_starts_are_overwritten_but_not_those_of_a_copy(void **state)
{
    rd_kafka_t *admin = mock_client(*state, CLIENT_ADMIN);
    struct err err = {.kind = ERR_NONE};

    write_as(admin, "starts", OURS, "aaaaaaaa", 5);
    assert_false(may_write(admin, "starts", 6, 4, &err));
    assert_int_equal(err.kind, ERR_DECISION);
    assert_non_null(strstr(err.text, "aaaaaaaa"));
    assert_non_null(strstr(err.text, "bbbbbbbb"));
    assert_true(may_write(admin, "starts", 6, 5, &err));
    assert_true(may_write(admin, "starts", 7, 5, &err));
    client_free(admin, "test");
}

static void another_ledgers_mark_is_never_overwritten(void **state)
{
    rd_kafka_t *admin = mock_client(*state, CLIENT_ADMIN);
    struct err err = {.kind = ERR_NONE};

    write_as(admin, "others", THEIRS, "aaaaaaaa", 5);
    assert_false(may_write(admin, "others", 6, 5, &err));
    assert_int_equal(err.kind, ERR_DECISION);
    assert_non_null(strstr(err.text, "ffffffffffff"));
    client_free(admin, "test");
}

static void a_mark_ahead_of_the_ledger_is_never_set_back(void **state)
{
    rd_kafka_t *admin = mock_client(*state, CLIENT_ADMIN);
    struct err err = {.kind = ERR_NONE};

    write_as(admin, "ahead", OURS, "aaaaaaaa", 9);
    assert_false(may_write(admin, "ahead", 8, 9, &err));
    assert_int_equal(err.kind, ERR_DECISION);
    client_free(admin, "test");
}

/* Does what kafka-consumer-groups --reset-offsets does. `text`: beside the offset; NULL = none. */
static void reset_offsets(rd_kafka_t *admin, const char *group, const char *text)
{
    rd_kafka_topic_partition_list_t *list = rd_kafka_topic_partition_list_new(1);
    rd_kafka_queue_t *queue = rd_kafka_queue_new(admin);
    rd_kafka_AlterConsumerGroupOffsets_t *order;
    rd_kafka_event_t *event;

    rd_kafka_topic_partition_list_add(list, "in", 1)->offset = 3;
    if (text != NULL) {
        list->elems[0].metadata = strdup(text);
        list->elems[0].metadata_size = strlen(text);
    }
    order = rd_kafka_AlterConsumerGroupOffsets_new(group, list);
    rd_kafka_AlterConsumerGroupOffsets(admin, &order, 1, NULL, queue);
    event = rd_kafka_queue_poll(queue, 10000);
    assert_non_null(event);
    assert_int_equal(rd_kafka_event_error(event), 0);
    rd_kafka_event_destroy(event);
    rd_kafka_AlterConsumerGroupOffsets_destroy(order);
    rd_kafka_topic_partition_list_destroy(list);
    rd_kafka_queue_destroy(queue);
}

static void offsets_that_somebody_moved_are_written_over(void **state)
{
    rd_kafka_t *admin = mock_client(*state, CLIENT_ADMIN);
    struct group_offsets *writer = writer_of(admin, "moved", "aaaaaaaa");
    struct patience patience = mock_patience(120000);
    struct group_offset items[PARTITIONS];
    struct err err = {.kind = ERR_NONE};

    group_offsets_begin(writer, 1, items_at(items, 10), PARTITIONS);
    assert_true(finish(writer, &err));
    reset_offsets(admin, "moved", NULL);
    group_offsets_begin(writer, 2, items_at(items, 20), PARTITIONS);
    assert_true(finish(writer, &err));
    assert_true(group_offsets_read(admin, "moved", OFFSETS_AS_THEY_ARE, items_at(items, 0),
                                   PARTITIONS, &patience, &err));
    assert_int_equal(items[1].offset, 21);
    group_offsets_free(writer);
    client_free(admin, "test");
}

/* A broker that stood still executes a killed process' request when the next process has already
 * written marks. */
static void a_late_mark_of_an_earlier_start_is_overwritten(void **state)
{
    rd_kafka_t *admin = mock_client(*state, CLIENT_ADMIN);
    struct group_offsets *writer = group_offsets_new(admin, "late", OURS, "bbbbbbbb", 5);
    struct mark_text mark = {
        .uuid = OURS, .incarnation = "aaaaaaaa", .batch = 5, .slice = 1, .slices = 1};
    char text[MARK_TEXT_SIZE];
    struct group_offset items[PARTITIONS];
    struct err err = {.kind = ERR_NONE};

    mark.delivery = DELIVERY_IDEMPOTENT;
    for (int64_t batch = 6; batch < 9; batch++) {
        group_offsets_begin(writer, batch, items_at(items, 10 * batch), PARTITIONS);
        assert_true(finish(writer, &err));
        mark_text_format(&mark, text);
        reset_offsets(admin, "late", text);
        mark.batch = batch == 7 ? 6 : 5;
    }
    group_offsets_begin(writer, 9, items_at(items, 90), PARTITIONS);
    assert_false(finish(writer, &err)); /* 6 is a batch that an earlier start can't have had */
    assert_non_null(strstr(err.text, "a copy of this ledger"));
    group_offsets_free(writer);
    client_free(admin, "test");
}

static void trouble_that_passes_only_delays_a_mark(void **state)
{
    struct mock *mock = *state;
    rd_kafka_t *admin = mock_client(mock, CLIENT_ADMIN);
    struct group_offsets *writer = writer_of(admin, "trouble", "aaaaaaaa");
    struct group_offset items[PARTITIONS];
    struct err err = {.kind = ERR_NONE};

    rd_kafka_mock_push_request_errors(mock->cluster, 9 /* OffsetFetch */, 2,
                                      RD_KAFKA_RESP_ERR_COORDINATOR_LOAD_IN_PROGRESS,
                                      RD_KAFKA_RESP_ERR__TRANSPORT);
    rd_kafka_mock_push_request_errors(mock->cluster, 8 /* OffsetCommit */, 2,
                                      RD_KAFKA_RESP_ERR_NOT_COORDINATOR,
                                      RD_KAFKA_RESP_ERR_COORDINATOR_NOT_AVAILABLE);
    group_offsets_begin(writer, 1, items_at(items, 10), PARTITIONS);
    assert_true(finish(writer, &err));
    assert_int_equal(group_offsets_written(writer), 1);
    group_offsets_free(writer);
    client_free(admin, "test");
}

/* The next mark may still replace that of an earlier start. */
static void while_a_group_has_members_its_mark_waits(void **state)
{
    struct mock *mock = *state;
    rd_kafka_t *admin = mock_client(mock, CLIENT_ADMIN);
    struct group_offsets *writer = group_offsets_new(admin, "members", OURS, "bbbbbbbb", 1);
    struct group_offset items[PARTITIONS];
    struct err err = {.kind = ERR_NONE};

    write_as(admin, "members", OURS, "aaaaaaaa", 1);

    rd_kafka_mock_push_request_errors(mock->cluster, 8 /* OffsetCommit */, 1,
                                      RD_KAFKA_RESP_ERR_UNKNOWN_MEMBER_ID);
    group_offsets_begin(writer, 2, items_at(items, 20), PARTITIONS);
    assert_true(finish(writer, &err));
    assert_true(group_offsets_occupied(writer));
    assert_int_equal(group_offsets_written(writer), 0);
    group_offsets_begin(writer, 3, items_at(items, 30), PARTITIONS);
    assert_true(finish(writer, &err));
    assert_false(group_offsets_occupied(writer));
    assert_int_equal(group_offsets_written(writer), 3);
    group_offsets_free(writer);
    client_free(admin, "test");
}

static void without_a_coordinator_nothing_waits(void **state)
{
    struct mock *mock = *state;
    rd_kafka_t *admin = mock_client(mock, CLIENT_ADMIN);
    struct group_offsets *writer = writer_of(admin, "away", "aaaaaaaa");
    struct patience patience;
    struct group_offset items[PARTITIONS];
    struct err err = {.kind = ERR_NONE};
    int64_t begun_ms;

    mock_away(mock, 1);
    patience = mock_stop_after(300);
    begun_ms = clock_monotonic_ms();
    assert_false(group_offsets_read(admin, "away", OFFSETS_AS_THEY_ARE, items_at(items, 0),
                                    PARTITIONS, &patience, &err));
    assert_int_equal(err.kind, ERR_STOPPED);
    assert_true(clock_monotonic_ms() - begun_ms < 5000);
    group_offsets_begin(writer, 1, items_at(items, 10), PARTITIONS);
    for (int i = 0; i < 20; i++) {
        begun_ms = clock_monotonic_ms();
        assert_true(group_offsets_step(writer, &err));
        assert_true(clock_monotonic_ms() - begun_ms < 2000);
        assert_false(group_offsets_idle(writer));
        poll(NULL, 0, 10);
    }
    mock_back(mock, 1);
    assert_true(finish(writer, &err));
    group_offsets_begin(writer, 2, items_at(items, 20), PARTITIONS);
    assert_true(group_offsets_step(writer, &err));
    group_offsets_free(writer); /* with a question under way */
    group_offsets_free(NULL);
    client_free(admin, "test");
}

static int set_up(void **state)
{
    struct mock *mock = mock_new(1);

    mock_topic(mock, "in", PARTITIONS);
    *state = mock;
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
        cmocka_unit_test(a_mark_is_read_as_it_was_written),
        cmocka_unit_test(marks_of_earlier_starts_are_overwritten_but_not_those_of_a_copy),
        cmocka_unit_test(another_ledgers_mark_is_never_overwritten),
        cmocka_unit_test(a_mark_ahead_of_the_ledger_is_never_set_back),
        cmocka_unit_test(offsets_that_somebody_moved_are_written_over),
        cmocka_unit_test(a_late_mark_of_an_earlier_start_is_overwritten),
        cmocka_unit_test(trouble_that_passes_only_delays_a_mark),
        cmocka_unit_test(while_a_group_has_members_its_mark_waits),
        cmocka_unit_test(a_question_given_up_is_over_when_the_coordinator_comes_back),
        cmocka_unit_test(without_a_coordinator_nothing_waits),
    };

    return cmocka_run_group_tests(tests, set_up, tear_down);
}
