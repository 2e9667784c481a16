/* What the SQL set aside stays in the ledger, and goes through the SQL again once when a person
 * wants it. */
#include "support_ledger.h"

#include "ledger/ledger_edit.h"
#include "ledger/ledger_retry.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

enum { PARTITIONS = 2 };

/* Three settled batches, of which each has set one record aside. */
static struct ledger *with_set_aside_by(bool sql)
{
    struct ledger *ledger = with_inputs(PARTITIONS);
    struct batch batch;

    for (int64_t number = 1; number <= 3; number++) {
        sample_batch(&batch, number, PARTITIONS, (number - 1) * 100, 100);
        for (size_t i = 0; sql && i < batch.definition.input_count; i++) {
            batch.definition.inputs[i].output = DEFINITION_SQL;
        }
        must_stage(ledger, &batch, 7);
        must_settle(ledger, &batch);
        batch_deinit(&batch);
    }
    return ledger;
}

static struct ledger *with_set_aside(void)
{
    return with_set_aside_by(true);
}

struct seen {
    int64_t rows[8];
    size_t count;
    int64_t offsets; /* their sum */
};

static bool see(void *arg, int64_t row, const struct ledger_record *record)
{
    struct seen *seen = arg;

    assert_string_equal(record->topic, "a");
    assert_int_equal(record->value_size, -1);
    seen->rows[seen->count++] = row;
    seen->offsets += record->offset;
    return true;
}

static struct seen load(struct ledger *ledger)
{
    struct seen seen = {0};
    struct err err = {0};

    must(ledger_retry_load(ledger, LEDGER_RETRY_WANTED, see, &seen, &err));
    return seen;
}

static void want(struct ledger *ledger, const struct ledger_record *which)
{
    struct err err = {0};

    must(ledger_begin(ledger, &err));
    must(ledger_retry_want(ledger, which != NULL ? which : &(struct ledger_record){0}, 0, &err));
    must(ledger_commit(ledger, &err));
}

static void done(struct ledger *ledger, int64_t batch, const struct seen *seen)
{
    struct err err = {0};

    must(ledger_begin(ledger, &err));
    must(ledger_retry_done(ledger, batch, seen->rows, seen->count, &err));
    must(ledger_commit(ledger, &err));
}

static void count_reason(void *arg, const char *reason, int64_t records)
{
    assert_string_equal(reason, "no JSON");
    *(int64_t *)arg += records;
}

static void each_record_is_wanted_and_done_once(void **state)
{
    const struct ledger_record second = {.topic = "a", .partition = 0, .offset = 100};
    struct ledger *ledger = with_set_aside();
    int64_t kept = 0;
    struct seen seen;
    struct err err = {0};

    (void)state;
    assert_int_equal(load(ledger).count, 0);
    want(ledger, &second);
    seen = load(ledger);
    assert_int_equal(seen.count, 1);
    assert_int_equal(seen.offsets, 100);
    done(ledger, 4, &seen);
    must(ledger_retry_reasons(ledger, &(struct ledger_record){0}, 0, count_reason, &kept, &err));
    assert_int_equal(kept, 2);
    must(ledger_retry_reasons(ledger, &second, 0, count_reason, &kept, &err));
    assert_int_equal(kept, 2);
    want(ledger, NULL);
    seen = load(ledger);
    assert_int_equal(seen.count, 2);
    assert_int_equal(seen.offsets, 200);
    ledger_close(ledger);
}

static void records_of_an_older_ledger_can_be_tried_again(void **state)
{
    static const int VERSIONS[] = {12, 13};

    (void)state;
    for (size_t i = 0; i < sizeof(VERSIONS) / sizeof(VERSIONS[0]); i++) {
        struct ledger *ledger;

        place_remove(&place);
        place_make(&place);
        ledger_close(with_set_aside());
        make_older(&place, VERSIONS[i]);
        ledger = must_open(&place);
        want(ledger, NULL);
        assert_int_equal(load(ledger).count, 3);
        ledger_close(ledger);
    }
}

/* Kept records with higher numbers than those of the batches. */
#define NEWER(count)                                                                               \
    "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < " #count ") "        \
    "INSERT INTO oncesink_set_aside (batch, topic, partition, offset, timestamp_ms, reason, "      \
    "error_topic, error_partition, wall_ms, by_sql) "                                              \
    "SELECT 3, 'a', 1, i, 0, 'new', 'a_error', 0, 0, 1 FROM n;"

static void the_newest_records_outlive_their_batches(void **state)
{
    struct ledger *ledger = with_set_aside();
    struct err err = {0};

    (void)state;
    tell(&place, NEWER(9999));
    want(ledger, &(struct ledger_record){.topic = "a", .partition = 0, .offset = 0});
    must(ledger_prune(ledger, 0, &err));
    assert_int_equal(ask_integer(&place, "SELECT count(*) FROM batches"), 0);
    assert_int_equal(ask_integer(&place, "SELECT count(*) FROM set_aside_records"), 9999 + 2);
    assert_int_equal(ask_integer(&place, "SELECT count(*) FROM set_aside_records WHERE batch = 2"),
                     0);
    ledger_close(ledger);
}

static void what_a_copy_set_aside_is_never_deleted(void **state)
{
    struct ledger *ledger = with_set_aside_by(false);
    struct err err = {0};

    (void)state;
    tell(&place,
         "INSERT INTO oncesink_pipeline SELECT 9, delivery, provenance, partitioner, "
         "isolation, on_data_loss, on_bad_record FROM oncesink_pipeline LIMIT 1;"
         "INSERT INTO oncesink_pipeline_input VALUES (9, 'a', '', NULL, 'a_error');" NEWER(10000));
    must(ledger_prune(ledger, 0, &err));
    assert_int_equal(ask_integer(&place, "SELECT count(*) FROM set_aside_records WHERE reason = "
                                         "'no JSON'"),
                     3);
    ledger_close(ledger);
}

/* ---- from an error topic ---- */

static struct ledger_error_record error_record(int64_t batch)
{
    return (struct ledger_error_record){.record = {.topic = "a",
                                                   .offset = (batch - 1) * 100,
                                                   .timestamp_ms = 7,
                                                   .key_size = -1,
                                                   .value_size = -1,
                                                   .headers_size = -1},
                                        .batch = batch,
                                        .incarnation = "0000000a",
                                        .reason = "no JSON",
                                        .error_topic = "a_error"};
}

static enum ledger_aside find(struct ledger *ledger, int64_t batch)
{
    const struct ledger_error_record from = error_record(batch);
    enum ledger_aside aside;
    struct err err = {0};

    must(ledger_retry_find(ledger, &from, &aside, &err));
    return aside;
}

static void take_back(struct ledger *ledger, int64_t batch)
{
    const struct ledger_error_record from = error_record(batch);
    struct err err = {0};

    must(ledger_begin(ledger, &err));
    must(ledger_retry_take_back(ledger, &from, 0, &err));
    must(ledger_commit(ledger, &err));
}

static void a_record_comes_back_from_its_error_topic_once(void **state)
{
    struct ledger *ledger = with_set_aside();
    struct seen seen;
    struct err err = {0};

    (void)state;
    tell(&place, "UPDATE oncesink_set_aside SET value = x'00' WHERE batch = 2;"
                 "DELETE FROM oncesink_set_aside WHERE batch = 1;");
    assert_int_equal(find(ledger, 1), LEDGER_ASIDE_GONE);
    assert_int_equal(find(ledger, 3), LEDGER_ASIDE_KEPT);
    take_back(ledger, 1);
    take_back(ledger, 3);
    assert_int_equal(find(ledger, 1), LEDGER_ASIDE_TRIED);
    seen = load(ledger);
    assert_int_equal(seen.count, 2);
    assert_int_equal(seen.offsets, 200);
    done(ledger, 4, &seen);
    take_back(ledger, 1);
    assert_int_equal(load(ledger).count, 0);
    tell(&place, NEWER(10001));
    must(ledger_prune(ledger, 0, &err));
    assert_int_equal(find(ledger, 1), LEDGER_ASIDE_TRIED);
    assert_int_equal(find(ledger, 2), LEDGER_ASIDE_GONE);
    ledger_close(ledger);
}

static void what_was_retried_loses_its_bytes_when_the_batch_is_settled(void **state)
{
    static const char WITHOUT_BYTES[] = "SELECT count(*) FROM oncesink_set_aside WHERE retry = 4 "
                                        "AND coalesce(key, value, headers) IS NULL";
    struct batch batch;
    struct ledger *ledger = with_set_aside();
    struct seen seen;

    (void)state;
    want(ledger, NULL);
    seen = load(ledger);
    tell(&place, "UPDATE oncesink_set_aside SET key = x'00', value = x'00', headers = x'00'");
    sample_batch(&batch, 4, PARTITIONS, 300, 100);
    must_stage(ledger, &batch, 7);
    done(ledger, 4, &seen);
    assert_int_equal(ask_integer(&place, WITHOUT_BYTES), 0);
    must_settle(ledger, &batch);
    assert_int_equal(ask_integer(&place, WITHOUT_BYTES), 3);
    batch_deinit(&batch);
    ledger_close(ledger);
}

static void what_the_job_reads_again_does_not_come_back(void **state)
{
    struct ledger *ledger = with_set_aside();
    struct ledger_error_record copys = error_record(1);
    enum ledger_aside aside;
    struct err err = {0};

    (void)state;
    copys.incarnation = "0badcafe";
    must(ledger_retry_find(ledger, &copys, &aside, &err));
    assert_int_equal(aside, LEDGER_ASIDE_VOID);
    must(ledger_begin(ledger, &err));
    must(ledger_learn_incarnation(ledger, copys.incarnation, 0, &err));
    must(ledger_retry_void(ledger, 3, 3, &err));
    must(ledger_retry_void(ledger, 3, 5, &err));
    must(ledger_commit(ledger, &err));
    must(ledger_retry_find(ledger, &copys, &aside, &err));
    assert_int_equal(aside, LEDGER_ASIDE_VOID);
    assert_int_equal(find(ledger, 3), LEDGER_ASIDE_KEPT);
    assert_int_equal(find(ledger, 4), LEDGER_ASIDE_VOID);
    assert_int_equal(find(ledger, 5), LEDGER_ASIDE_VOID);
    assert_int_equal(find(ledger, 6), LEDGER_ASIDE_GONE);
    must(ledger_begin(ledger, &err));
    must(ledger_begin_anew(ledger, &err));
    must(ledger_commit(ledger, &err));
    assert_int_equal(find(ledger, 3), LEDGER_ASIDE_VOID);
    assert_int_equal(find(ledger, 4), LEDGER_ASIDE_GONE);
    ledger_close(ledger);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(each_record_is_wanted_and_done_once, place_setup,
                                        place_teardown),
        cmocka_unit_test_setup_teardown(records_of_an_older_ledger_can_be_tried_again, place_setup,
                                        place_teardown),
        cmocka_unit_test_setup_teardown(the_newest_records_outlive_their_batches, place_setup,
                                        place_teardown),
        cmocka_unit_test_setup_teardown(what_a_copy_set_aside_is_never_deleted, place_setup,
                                        place_teardown),
        cmocka_unit_test_setup_teardown(a_record_comes_back_from_its_error_topic_once, place_setup,
                                        place_teardown),
        cmocka_unit_test_setup_teardown(what_was_retried_loses_its_bytes_when_the_batch_is_settled,
                                        place_setup, place_teardown),
        cmocka_unit_test_setup_teardown(what_the_job_reads_again_does_not_come_back, place_setup,
                                        place_teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
