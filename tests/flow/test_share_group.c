/* One of Kafka 4's share groups has the name that the job uses as group.id. Such a group keeps no
 * offsets, and brokers answer that the consumer group doesn't exist. */
#include "support_mock.h"

#include "job/core/transaction.h"
#include "kafka/group_offsets.h"

#include <poll.h>
#include <string.h>

#define UUID "0123456789abcdef0123456789abcdef"

enum { OFFSET_COMMIT = 8, TXN_OFFSET_COMMIT = 28, PATIENCE_MS = 120000 };

static const struct group_offset ITEM = {.topic = "in", .offset = 100};

static void assert_refused(const struct err *err)
{
    assert_int_equal(err->kind, ERR_DECISION);
    assert_non_null(strstr(err->text, "'taken'"));
    assert_non_null(strstr(err->text, "(group.id)"));
}

static void refuse(struct mock *mock, int16_t request)
{
    rd_kafka_mock_push_request_errors(mock->cluster, request, 1,
                                      RD_KAFKA_RESP_ERR_GROUP_ID_NOT_FOUND);
}

static void it_is_named_in_idempotent_mode(void **state)
{
    rd_kafka_t *admin = mock_client(*state, CLIENT_ADMIN);
    struct group_offsets *writer = group_offsets_new(admin, "taken", UUID, "aaaaaaaa", 0);
    struct err err = {.kind = ERR_NONE};
    bool ok = true;

    refuse(*state, OFFSET_COMMIT);
    group_offsets_begin(writer, 1, &ITEM, 1);
    while (ok && !group_offsets_idle(writer)) {
        ok = group_offsets_step(writer, &err);
        poll(NULL, 0, 10);
    }
    assert_false(ok);
    assert_refused(&err);
    group_offsets_free(writer);
    client_free(admin, "test");
}

static void it_is_named_in_transactional_mode(void **state)
{
    struct mock *mock = *state;
    struct config config = mock->config;
    struct outputs outputs = {0};
    const struct producer_options options = {
        .config = &config, .outputs = &outputs, .transactional = true, .transactional_id = "test"};
    const struct mark_text mark = {.uuid = UUID, .incarnation = "aaaaaaaa", .batch = 1};
    struct patience patience = mock_patience(PATIENCE_MS);
    struct producer *producer = NULL;
    struct transaction *transaction;
    struct err err = {.kind = ERR_NONE};

    assert_true(producer_new(&options, &producer, &err));
    transaction = transaction_new(producer, "taken");
    assert_true(transaction_init(transaction, &patience, &err));
    assert_true(transaction_begin(transaction, &err));
    refuse(mock, TXN_OFFSET_COMMIT);
    assert_false(transaction_commit(transaction, &ITEM, 1, &mark, &patience, &err));
    assert_refused(&err);
    transaction_abort(transaction, PATIENCE_MS);
    transaction_free(transaction);
    producer_free(producer);
}

static int set_up(void **state)
{
    *state = mock_new(1);
    mock_topic(*state, "in", 1);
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
        cmocka_unit_test(it_is_named_in_idempotent_mode),
        cmocka_unit_test(it_is_named_in_transactional_mode),
    };

    return cmocka_run_group_tests(tests, set_up, tear_down);
}
