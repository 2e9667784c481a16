/* Where a transactional job goes on, by its group's offsets. */
#include "protocol/takeover.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define SELF  "0123456789abcdef0123456789abcdef"
#define OTHER "00000000000000000000000000000001"

static void the_mark_tells_whose_transaction_may_be_open(void **state)
{
    static const struct {
        struct takeover_found found;
        enum takeover next;
    } ROWS[] = {
        {{.has_offset = false}, TAKEOVER_CLAIM},
        {{.has_offset = true, .ours = false}, TAKEOVER_MOVED_ONE},
        {{true, true, {.uuid = OTHER, .delivery = DELIVERY_TRANSACTIONAL, .hold = MARK_HELD}},
         TAKEOVER_END_MEMBER},
        {{true,
          true,
          {.uuid = SELF,
           .incarnation = "now",
           .delivery = DELIVERY_TRANSACTIONAL,
           .hold = MARK_HELD}},
         TAKEOVER_CLAIM},
        {{true,
          true,
          {.uuid = SELF,
           .incarnation = "other",
           .delivery = DELIVERY_TRANSACTIONAL,
           .hold = MARK_HELD}},
         TAKEOVER_END_TWIN},
        {{true, true, {.uuid = OTHER, .delivery = DELIVERY_TRANSACTIONAL, .hold = MARK_FREE}},
         TAKEOVER_CLAIM},
        {{true, true, {.uuid = SELF, .delivery = DELIVERY_TRANSACTIONAL, .hold = MARK_ALONE}},
         TAKEOVER_END_ALONE},
        {{true, true, {.uuid = SELF, .delivery = DELIVERY_IDEMPOTENT}}, TAKEOVER_IDEMPOTENT},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(ROWS) / sizeof(ROWS[0]); i++) {
        assert_int_equal(takeover_next(SELF, "now", &ROWS[i].found), ROWS[i].next);
    }
}

/* 1000 was where the ledger began, and 1500 is how far it has read. */
static void without_an_offset_the_outputs_tell_where_to_begin(void **state)
{
#define POD  .copied = -1, .forgotten = true, .is_new_ledger = true
#define COPY POD, .has_headers = true
#define LATEST                                                                                     \
    .copied = -1, .start = 2, .first = 9, .next = 9, .is_latest = true, .is_new_ledger = true
    enum { CANT_BE_TOLD = -1 };
    static const struct {
        struct takeover_unmarked found;
        int64_t offset;
    } ROWS[] = {
        /* A new job; a partition that was added. */
        {{.first = 1000, .next = 1000, .copied = -1, .forgotten = true}, 1000},
        {{.first = 1000, .next = 1000, .copied = -1, .by_others = true, .is_cut = true}, 1000},
        /* Others had it, and this ledger never read it: auto.offset.reset doesn't count. */
        {{.first = 1000, .next = 1000, .copied = 700, .by_others = true, .forgotten = true}, 700},
        {{.first = 1000, .next = 1000, .copied = 1700, .by_others = true}, 1700},
        {{.first = 1000, .next = 1000, .copied = 0, .by_others = true}, 0},
        /* This ledger had it, and others before or after. */
        {{.first = 1000, .next = 1500, .copied = 1498, .by_us = true}, 1500},
        {{.first = 1000, .next = 1500, .copied = 1700, .by_others = true}, 1700},
        /* The outputs say nothing of it. */
        {{.first = 1000, .next = 1500, .copied = -1, .by_us = true, .forgotten = true}, 1500},
        {{.first = 1000, .next = 1500, .copied = -1, .by_us = true, .by_others = true},
         CANT_BE_TOLD},
        {{.first = 1000, .next = 1500, .copied = -1, .forgotten = true}, CANT_BE_TOLD},
        /* The group has forgotten all, and the outputs have the job's copies of other
         * partitions. */
        {{COPY, .by_others = true}, 0},
        {{COPY, .by_others = true, .is_cut = true}, CANT_BE_TOLD},
        {{COPY, .by_others = true, .is_trimmed = true, .end = 5}, CANT_BE_TOLD},
        {{COPY, .by_others = true, .is_trimmed = true}, 0},
        {{COPY, .by_others = true, .is_latest = true, .first = 5, .next = 5}, CANT_BE_TOLD},
        {{COPY, .by_others = true, .is_latest = true}, 0},
        /* They have none. Other programs' records don't stop a new job. */
        {{COPY, .end = 5, .is_used = true, .is_cut = true, .is_trimmed = true}, 0},
        {{COPY, .end = 5, .is_used = true, .is_emptied = true}, CANT_BE_TOLD},
        {{COPY, .is_used = true, .is_emptied = true}, 0},
        /* Without headers. */
        {{POD, .end = 5}, 0},
        {{POD, .end = 5, .is_used = true}, CANT_BE_TOLD},
        {{POD, .is_used = true}, CANT_BE_TOLD},
        {{.copied = -1, .forgotten = true, .is_used = true}, 0},
        {{.copied = -1, .end = 5, .is_used = true}, 0},
        /* SQL. */
        {{COPY, .is_sql = true, .end = 5, .is_used = true}, CANT_BE_TOLD},
        {{COPY, .is_sql = true, .end = 5, .has_other_topics = true}, CANT_BE_TOLD},
        {{COPY, .is_sql = true, .is_used = true, .has_other_topics = true}, 0},
        {{COPY, .is_sql = true, .is_used = true, .by_others = true}, CANT_BE_TOLD},
        /* With `latest`, an added topic skips its records, and an added partition doesn't. */
        {{LATEST}, 9},
        {{LATEST, .has_siblings = true}, 2},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(ROWS) / sizeof(ROWS[0]); i++) {
        int64_t offset = 0;
        bool told = takeover_begin(&ROWS[i].found, &offset);

        assert_int_equal(told ? offset : CANT_BE_TOLD, ROWS[i].offset);
    }
}

static void a_sql_batch_is_committed_only_by_its_own_mark(void **state)
{
    const struct range range = {.from = 100, .until = 200};
    const struct mark_text ours = {.uuid = SELF, .batch = 8};
    const struct mark_text earlier = {.uuid = SELF, .batch = 7};
    const struct mark_text others = {.uuid = OTHER, .batch = 8};

    (void)state;
    assert_int_equal(takeover_judge_range(SELF, 8, &range, 100, &earlier), RANGE_UNSENT);
    assert_int_equal(takeover_judge_range(SELF, 8, &range, 100, &others), RANGE_UNSENT);
    assert_int_equal(takeover_judge_range(SELF, 8, &range, 200, &ours), RANGE_COMMITTED);
    assert_int_equal(takeover_judge_range(SELF, 8, &range, 200, &earlier), RANGE_LOST);
    assert_int_equal(takeover_judge_range(SELF, 8, &range, 200, &others), RANGE_LOST);
    assert_int_equal(takeover_judge_range(SELF, 8, &range, 200, NULL), RANGE_LOST);
    assert_int_equal(takeover_judge_range(SELF, 8, &range, 150, &ours), RANGE_LOST);
}

/* ---- a job that runs alone ---- */

enum { SETTLED = 7, DOUBT = 8, FROM = 100, UNTIL = 200 };

enum text {
    NONE,
    FOREIGN,
    OURS,
    WHOLE,
    IDEMPOTENT,
    STRANGE_START,
    OTHER_LEDGER,
    OTHER_NEW,
    OTHER_MEMBER
};

struct row {
    enum text text;
    int64_t offset, batch;
    enum takeover_answer answer;
};

static struct takeover_offset make_place(const struct row *row, bool is_read)
{
    struct takeover_offset place = {
        .offset = row->offset,
        .ours = row->text > FOREIGN,
        .text = {.batch = row->batch,
                 .slices = row->text == WHOLE,
                 .delivery = row->text == IDEMPOTENT ? DELIVERY_IDEMPOTENT : DELIVERY_TRANSACTIONAL,
                 .hold = row->text == OTHER_MEMBER ? MARK_HELD : MARK_ALONE},
        .incarnation_known = row->text != STRANGE_START,
        .from = FROM,
        .until = is_read ? UNTIL : FROM,
    };

    strcpy(place.text.uuid, row->text >= OTHER_LEDGER ? OTHER : SELF);
    return place;
}

static void judge_rows(const struct row *rows, size_t count, bool in_doubt, bool by_transaction)
{
    const struct verdict_self self = {
        .uuid = SELF, .settled = SETTLED, .in_doubt = in_doubt ? DOUBT : 0, .by_mark = in_doubt};

    for (size_t i = 0; i < count; i++) {
        struct takeover_offset place = make_place(&rows[i], in_doubt);
        enum takeover_answer answer = takeover_judge(&self, by_transaction, &place);

        if (answer != rows[i].answer) {
            fail_msg("row %zu: %d instead of %d", i, (int)answer, (int)rows[i].answer);
        }
    }
}

#define JUDGE(rows, ...) judge_rows(rows, sizeof(rows) / sizeof((rows)[0]), __VA_ARGS__)

static void between_batches_the_offset_is_the_ledgers(void **state)
{
    static const struct row ROWS[] = {
        {OURS, FROM, SETTLED, TAKEOVER_KNOWN},
        {OURS, FROM, SETTLED - 3, TAKEOVER_KNOWN}, /* its topic was hidden since (C5) */
        {OURS, FROM - 1, SETTLED, TAKEOVER_MOVED},
        {OURS, FROM + 1, SETTLED, TAKEOVER_MOVED},
        {NONE, -1, 0, TAKEOVER_UNTOLD},
        {IDEMPOTENT, FROM, SETTLED, TAKEOVER_UNTOLD}, /* it came late */
        {FOREIGN, FROM, 0, TAKEOVER_UNTOLD},
        {FOREIGN, FROM - 1, 0, TAKEOVER_MOVED},
        {FOREIGN, 0, 0, TAKEOVER_MOVED}, /* 0 is an offset, too */
    };

    (void)state;
    JUDGE(ROWS, false, true);
}

static void in_doubt_the_offset_is_within_the_batch(void **state)
{
    static const struct row ROWS[] = {
        {OURS, FROM, SETTLED, TAKEOVER_KNOWN}, /* nothing of it is committed */
        {OURS, FROM + 1, SETTLED, TAKEOVER_MOVED},
        {OURS, FROM, DOUBT, TAKEOVER_KNOWN},
        {OURS, 150, DOUBT, TAKEOVER_KNOWN},
        {OURS, UNTIL, DOUBT, TAKEOVER_KNOWN},
        {WHOLE, UNTIL, DOUBT, TAKEOVER_KNOWN},
        {WHOLE, 150, DOUBT, TAKEOVER_MOVED}, /* a newer copy of the ledger has shortened it */
        {OURS, UNTIL + 1, DOUBT, TAKEOVER_MOVED},
        {OURS, FROM - 1, DOUBT, TAKEOVER_MOVED},
        {FOREIGN, 150, 0, TAKEOVER_UNTOLD},
        {FOREIGN, UNTIL + 1, 0, TAKEOVER_MOVED},
        {NONE, -1, 0, TAKEOVER_UNTOLD},
    };

    (void)state;
    JUDGE(ROWS, true, true);
}

static void others_and_copies_of_the_ledger_are_told(void **state)
{
    static const struct row ROWS[] = {
        {OTHER_LEDGER, FROM, 3, TAKEOVER_OTHER_LEDGER},
        {OTHER_NEW, FROM, MARK_BATCH_NONE, TAKEOVER_UNTOLD}, /* it has delivered nothing */
        {OTHER_MEMBER, FROM, MARK_BATCH_NONE, TAKEOVER_OTHER_LEDGER},
        {STRANGE_START, FROM, SETTLED, TAKEOVER_COPY},
        {OURS, 500, SETTLED + 5, TAKEOVER_AHEAD}, /* a backup that was made during this start */
        {STRANGE_START, 500, SETTLED + 5, TAKEOVER_AHEAD},
    };

    (void)state;
    JUDGE(ROWS, false, true);
    JUDGE(ROWS, false, false);
    JUDGE(ROWS, true, true);
}

static void after_idempotent_batches_the_ledger_decides(void **state)
{
    static const struct row ROWS[] = {
        {IDEMPOTENT, FROM - 50, SETTLED - 1, TAKEOVER_LEDGER},
        {FOREIGN, 5000, 0, TAKEOVER_LEDGER},
        {OURS, FROM - 90, 2, TAKEOVER_LEDGER},
        {NONE, -1, 0, TAKEOVER_UNTOLD},
    };

    (void)state;
    JUDGE(ROWS, false, false);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(between_batches_the_offset_is_the_ledgers),
        cmocka_unit_test(in_doubt_the_offset_is_within_the_batch),
        cmocka_unit_test(others_and_copies_of_the_ledger_are_told),
        cmocka_unit_test(after_idempotent_batches_the_ledger_decides),
        cmocka_unit_test(the_mark_tells_whose_transaction_may_be_open),
        cmocka_unit_test(without_an_offset_the_outputs_tell_where_to_begin),
        cmocka_unit_test(a_sql_batch_is_committed_only_by_its_own_mark),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
