/* Every row of what is concluded from what was found. */
#include "protocol/verdicts.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#define UUID       "0123456789abcdef0123456789abcdef"
#define OTHER_UUID "fedcba9876543210fedcba9876543210"

/* ---- the settle wait ---- */

static void the_settle_wait_counts_from_the_later_of_its_beginning_and_our_last_record(
    void **unused)
{
    (void)unused;
    assert_false(verdict_settle_wait_is_over(1999, 1000, -1, 1000));
    assert_true(verdict_settle_wait_is_over(2000, 1000, -1, 1000));
    assert_false(verdict_settle_wait_is_over(2000, 1000, 1500, 1000));
    assert_true(verdict_settle_wait_is_over(2500, 1000, 1500, 1000));
    assert_true(verdict_settle_wait_is_over(2000, 1000, 900, 1000));
    assert_true(verdict_settle_wait_is_over(1000, 1000, -1, 0));
}

/* ---- a record found ---- */

static struct verdict_self self_of(int64_t settled, int64_t in_doubt)
{
    struct verdict_self self = {.uuid = UUID, .settled = settled, .in_doubt = in_doubt};

    memcpy(self.job, "0badcafe", PROVENANCE_JOB_SIZE);
    return self;
}

static struct provenance provenance_of(const char *job, const char *ledger, int64_t batch)
{
    struct provenance provenance = {.batch = batch};

    strncpy(provenance.job, job, sizeof(provenance.job) - 1);
    strncpy(provenance.ledger, ledger, sizeof(provenance.ledger) - 1);
    memcpy(provenance.incarnation, "12345678", sizeof(provenance.incarnation));
    return provenance;
}

static void each_row_of_the_table_of_found_records(void **unused)
{
    static const struct {
        const char *job, *ledger;
        int64_t batch, settled, in_doubt;
        bool known;
        enum found found;
    } ROWS[] = {
        {"0badcafe", "0123456789ab", 5, 4, 5, true, FOUND_IN_DOUBT},
        {"0badcafe", "0123456789ab", 4, 4, 5, true, FOUND_EARLIER},
        {"0badcafe", "0123456789ab", 1, 4, 0, true, FOUND_EARLIER},
        {"0badcafe", "0123456789ab", 5, 4, 0, true, FOUND_AHEAD},
        {"0badcafe", "0123456789ab", 6, 4, 5, true, FOUND_AHEAD},
        {"0badcafe", "0123456789ab", 5, 4, 0, false, FOUND_AHEAD},
        {"0badcafe", "0123456789ab", 5, 4, 5, false, FOUND_COPY},
        {"0badcafe", "0123456789ab", 3, 4, 5, false, FOUND_COPY},
        {"0badcafe", "fedcba987654", 5, 4, 5, true, FOUND_OTHER_LEDGER},
        {"0badcafe", "fedcba987654", 1, 0, 0, false, FOUND_OTHER_LEDGER},
        {"deadbeef", "0123456789ab", 5, 4, 5, true, FOUND_STRANGER},
        {"deadbeef", "fedcba987654", 9, 4, 5, false, FOUND_STRANGER},
    };

    (void)unused;
    for (size_t i = 0; i < sizeof(ROWS) / sizeof(ROWS[0]); i++) {
        struct verdict_self self = self_of(ROWS[i].settled, ROWS[i].in_doubt);
        struct provenance provenance = provenance_of(ROWS[i].job, ROWS[i].ledger, ROWS[i].batch);

        assert_int_equal(verdict_on_record(&self, &provenance, ROWS[i].known), ROWS[i].found);
    }
}

static void a_record_without_provenance_is_a_strangers(void **unused)
{
    struct verdict_self self = self_of(4, 5);

    (void)unused;
    assert_int_equal(verdict_on_record(&self, NULL, true), FOUND_STRANGER);
}

/* ---- the mark ---- */

static struct mark_text mark_of(const char *uuid, int64_t batch)
{
    struct mark_text mark = {.batch = batch};

    strncpy(mark.uuid, uuid, sizeof(mark.uuid) - 1);
    return mark;
}

static void each_row_of_the_table_of_marks(void **unused)
{
    static const struct {
        const char *uuid;
        int64_t batch, settled, in_doubt;
        bool by_mark, known;
        enum mark_verdict verdict;
    } ROWS[] = {
        {UUID, 4, 4, 0, false, true, MARK_FINE},
        {UUID, 4, 4, 5, false, true, MARK_FINE},
        {UUID, 3, 4, 0, false, true, MARK_FINE},
        {UUID, 5, 4, 0, false, true, MARK_AHEAD},
        /* An idempotent mark is sent after its batch is settled: this ledger has lost its tail. */
        {UUID, 5, 4, 5, false, true, MARK_AHEAD},
        {UUID, 5, 4, 5, true, true, MARK_FINE},
        {UUID, 5, 4, 5, true, false, MARK_COPY},
        {UUID, 6, 4, 5, true, true, MARK_AHEAD},
        {UUID, 4, 4, 0, false, false, MARK_COPY},
        {UUID, 3, 4, 5, false, false, MARK_COPY},
        {UUID, 6, 4, 5, false, false, MARK_AHEAD},
        {OTHER_UUID, 1, 4, 0, false, false, MARK_OTHER_LEDGER},
        {OTHER_UUID, 9, 0, 0, false, false, MARK_OTHER_LEDGER},
        {OTHER_UUID, MARK_BATCH_NONE, 4, 0, false, false, MARK_FINE},
    };

    (void)unused;
    for (size_t i = 0; i < sizeof(ROWS) / sizeof(ROWS[0]); i++) {
        struct verdict_self self = self_of(ROWS[i].settled, ROWS[i].in_doubt);
        struct mark_text mark = mark_of(ROWS[i].uuid, ROWS[i].batch);

        self.by_mark = ROWS[i].by_mark;
        assert_int_equal(verdict_on_mark(&self, &mark, ROWS[i].known), ROWS[i].verdict);
    }
}

static void a_new_ledgers_mark_counts_if_that_shares_the_job(void **unused)
{
    struct verdict_self self = self_of(4, 0);
    struct mark_text mark = mark_of(OTHER_UUID, MARK_BATCH_NONE);

    (void)unused;
    mark.hold = MARK_HELD;
    assert_int_equal(verdict_on_mark(&self, &mark, false), MARK_OTHER_LEDGER);
}

static void another_ledgers_mark_decides_or_else_the_newest_in_any_order(void **unused)
{
    static const struct {
        struct {
            const char *uuid;
            int64_t batch;
            bool known;
        } decides, beside;
        enum mark_verdict verdict;
    } ROWS[] = {
        {{UUID, 4, true}, {UUID, 2, false}, MARK_FINE},
        {{UUID, 4, false}, {UUID, 4, true}, MARK_COPY},
        {{UUID, 5, true}, {UUID, 4, false}, MARK_AHEAD},
        {{OTHER_UUID, 1, false}, {UUID, 9, true}, MARK_OTHER_LEDGER},
        /* The first mark of another ledger hides nothing. */
        {{UUID, 5, true}, {OTHER_UUID, MARK_BATCH_NONE, false}, MARK_AHEAD},
    };
    const struct verdict_self self = self_of(4, 0);

    (void)unused;
    for (size_t i = 0; i < sizeof(ROWS) / sizeof(ROWS[0]); i++) {
        const struct mark_text decides = mark_of(ROWS[i].decides.uuid, ROWS[i].decides.batch);
        const struct mark_text beside = mark_of(ROWS[i].beside.uuid, ROWS[i].beside.batch);
        struct mark_found found[2] = {0};

        verdict_add_mark(&self, &decides, ROWS[i].decides.known, &found[0]);
        verdict_add_mark(&self, &beside, ROWS[i].beside.known, &found[0]);
        verdict_add_mark(&self, &beside, ROWS[i].beside.known, &found[1]);
        verdict_add_mark(&self, &decides, ROWS[i].decides.known, &found[1]);
        for (size_t order = 0; order < 2; order++) {
            assert_int_equal(found[order].verdict, ROWS[i].verdict);
            assert_int_equal(found[order].text.batch, decides.batch);
        }
    }
}

static void only_a_lone_process_commits_a_part_of_its_batch(void **unused)
{
    (void)unused;
    assert_true(verdict_mark_is_of_lone_part(&(struct mark_text){.hold = MARK_ALONE}));
    assert_false(
        verdict_mark_is_of_lone_part(&(struct mark_text){.hold = MARK_ALONE, .slices = 1}));
    assert_false(verdict_mark_is_of_lone_part(&(struct mark_text){.hold = MARK_HELD}));
}

/* ---- fenced by ourselves ---- */

static void a_fourth_fencing_within_ten_minutes_is_too_many(void **unused)
{
    struct fencings fenced = {0};
    struct fencings same;

    (void)unused;
    for (int64_t now_ms = 0; now_ms < FENCINGS_MAX; now_ms++) {
        assert_true(verdict_on_fencing(&fenced, now_ms));
    }
    same = fenced;
    assert_false(verdict_on_fencing(&same, FENCINGS_MS - 1));
    assert_true(verdict_on_fencing(&fenced, FENCINGS_MS));
    assert_false(verdict_on_fencing(&fenced, FENCINGS_MS)); /* the second one is the oldest now */
}

/* ---- outputs ---- */

static void each_row_of_the_table_of_outputs(void **unused)
{
    static const struct {
        struct output_found found;
        enum output_verdict verdict;
    } ROWS[] = {
        /* in doubt, told, exists, other id, place, next, log's start and end */
        {{true, false, true, false, 100, 100, 0, 150}, OUTPUT_FINE},
        {{true, false, true, false, 100, 100, 100, 100}, OUTPUT_FINE},
        {{true, false, true, false, 0, 0, 0, 0}, OUTPUT_FINE},
        {{false, false, true, false, -1, -1, 7, 9}, OUTPUT_FINE},
        /* Retention has passed the place: that matters only to a batch that must be read back. */
        {{true, false, true, false, 100, 100, 101, 150}, OUTPUT_LOG_START},
        {{true, false, true, false, 0, 0, 1, 150}, OUTPUT_LOG_START},
        {{true, false, true, false, -1, -1, 1, 150}, OUTPUT_FINE},
        {{true, true, true, false, 100, 100, 101, 150}, OUTPUT_FINE},
        {{false, false, true, false, 100, 100, 101, 150}, OUTPUT_FINE},
        /* The log is shorter than what was delivered, or is another one. */
        {{true, false, true, false, 90, 100, 0, 99}, OUTPUT_LOST},
        {{false, false, true, false, 100, 100, 0, 99}, OUTPUT_LOST},
        {{true, true, true, false, 100, 100, 0, 99}, OUTPUT_LOST},
        {{false, false, true, true, 100, 100, 0, 150}, OUTPUT_LOST},
        {{false, false, true, true, 0, 0, 0, 5}, OUTPUT_FINE}, /* it never had a record of ours */
        {{true, false, false, false, 100, 100, 0, 0}, OUTPUT_MISSING},
    };

    (void)unused;
    for (size_t i = 0; i < sizeof(ROWS) / sizeof(ROWS[0]); i++) {
        assert_int_equal(verdict_on_output(&ROWS[i].found), ROWS[i].verdict);
    }
}

/* ---- inputs ---- */

static void each_row_of_the_table_of_inputs(void **unused)
{
    static const struct {
        struct input_found found;
        enum input_verdict verdict;
    } ROWS[] = {
        {{10, 0, 20, false, ON_DATA_LOSS_STOP, 0}, INPUT_FINE},
        {{10, 10, 10, false, ON_DATA_LOSS_STOP, 0}, INPUT_FINE},
        {{10, 11, 20, false, ON_DATA_LOSS_STOP, 0}, INPUT_LOST},
        {{10, 11, 20, false, ON_DATA_LOSS_CONTINUE, 0}, INPUT_SKIP},
        /* A person has accepted this loss, and no greater one. */
        {{10, 15, 20, false, ON_DATA_LOSS_STOP, 15}, INPUT_SKIP},
        {{10, 16, 20, false, ON_DATA_LOSS_STOP, 15}, INPUT_LOST},
        {{10, 0, 9, false, ON_DATA_LOSS_STOP, 0}, INPUT_TRUNCATED},
        /* The policy speaks of retention; a truncated log is never passed over. */
        {{10, 0, 9, false, ON_DATA_LOSS_CONTINUE, 0}, INPUT_TRUNCATED},
        {{10, 0, 20, true, ON_DATA_LOSS_CONTINUE, 0}, INPUT_TRUNCATED},
    };

    (void)unused;
    for (size_t i = 0; i < sizeof(ROWS) / sizeof(ROWS[0]); i++) {
        assert_int_equal(verdict_on_input(&ROWS[i].found), ROWS[i].verdict);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(
            the_settle_wait_counts_from_the_later_of_its_beginning_and_our_last_record),
        cmocka_unit_test(each_row_of_the_table_of_found_records),
        cmocka_unit_test(a_record_without_provenance_is_a_strangers),
        cmocka_unit_test(each_row_of_the_table_of_marks),
        cmocka_unit_test(a_new_ledgers_mark_counts_if_that_shares_the_job),
        cmocka_unit_test(another_ledgers_mark_decides_or_else_the_newest_in_any_order),
        cmocka_unit_test(only_a_lone_process_commits_a_part_of_its_batch),
        cmocka_unit_test(a_fourth_fencing_within_ten_minutes_is_too_many),
        cmocka_unit_test(each_row_of_the_table_of_outputs),
        cmocka_unit_test(each_row_of_the_table_of_inputs),
    };

    return cmocka_run_group_tests_name("protocol", tests, NULL, NULL);
}
