/* Whoever moves to the copy reads there exactly what he hadn't read of the input. */
#include "protocol/translation.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

enum { RECORDS_MAX = 3000 };

struct copied {
    int64_t at; /* in the output */
    int64_t batch;
    int64_t offset; /* of the input */
};

/* An output partition: what is left of it. */
struct output {
    int64_t start, end;
    struct copied records[RECORDS_MAX];
    size_t count;
    int questions; /* that the last search has asked */
};

static void copy(struct output *output, int64_t batch, int64_t offset)
{
    assert_true(output->count < RECORDS_MAX);
    output->records[output->count++] =
        (struct copied){.at = output->end++, .batch = batch, .offset = offset};
}

static void copy_all(struct output *output, int64_t batch, int64_t from, int64_t until)
{
    for (int64_t offset = from; offset < until; offset++) {
        copy(output, batch, offset);
    }
}

/* As a broker answers: the first record from `from` on that exists. */
static const struct copied *read_at(const struct output *output, int64_t from, int64_t until)
{
    for (size_t i = 0; i < output->count; i++) {
        if (output->records[i].at >= from) {
            return output->records[i].at < until ? &output->records[i] : NULL;
        }
    }
    return NULL;
}

static struct translation search(struct output *output, int64_t wanted, int64_t after_batch)
{
    struct translation translation;
    int64_t from;

    translation_init(&translation, wanted, after_batch, output->start, output->end);
    output->questions = 0;
    while (translation_next(&translation, &from)) {
        const struct copied *record = read_at(output, from, translation.high);

        assert_true(++output->questions < 100);
        if (record == NULL) {
            translation_nothing(&translation, from);
        } else {
            translation_record(&translation, from, record->at, record->batch, record->offset);
        }
    }
    return translation;
}

static void assert_found(struct output *output, int64_t wanted, int64_t at, int64_t first)
{
    struct translation translation = search(output, wanted, 0);

    assert_int_equal(translation.found, at);
    assert_int_equal(translation.first, first);
}

static void assert_gap(const struct translation *translation, int64_t settled, int64_t from,
                       int64_t until, bool ahead)
{
    struct translation_gap gap = translation_gap(translation, settled);

    assert_int_equal(gap.from, from);
    assert_int_equal(gap.until, until);
    assert_true(gap.ahead == ahead);
}

static void without_gaps_a_few_questions_find_each_record(void **state)
{
    static struct output output;

    (void)state;
    output = (struct output){.start = 500, .end = 500};
    copy_all(&output, 1, 100, 3000);
    for (int64_t wanted = 0; wanted < 3000; wanted++) {
        int64_t first = wanted < 100 ? 100 : wanted;

        assert_found(&output, wanted, first + 400, first);
        assert_true(output.questions <= 3);
    }
    assert_found(&output, 3000, -1, -1);
    assert_true(output.questions <= 3);
}

/* Below `limit`; always the same ones. */
static int64_t draw(int64_t limit)
{
    static uint64_t state = 7;

    state = state * 6364136223846793005U + 1442695040888963407U;
    return (int64_t)(state >> 33) % limit;
}

static void with_gaps_in_both_logs_it_is_the_first_record_that_was_not_read(void **state)
{
    static struct output output;
    int most = 0;

    (void)state;
    for (int run = 0; run < 300; run++) {
        int64_t wide = 1 + draw(1000); /* of some gaps */
        int64_t offset = draw(50);

        output = (struct output){.end = draw(50)};
        output.start = output.end;
        for (int64_t i = draw(300); i > 0; i--) {
            output.end += draw(4) == 0 ? draw(wide) : 0;
            copy(&output, 1, offset);
            offset += 1 + (draw(4) == 0 ? draw(wide) : 0);
        }
        output.end += draw(2) == 0 ? draw(wide) : 0;
        for (int i = 0; i < 50; i++) {
            int64_t wanted = draw(offset + 10);
            size_t at = 0;

            while (at < output.count && output.records[at].offset < wanted) {
                at++;
            }
            if (at == output.count) {
                assert_found(&output, wanted, -1, -1);
            } else {
                assert_found(&output, wanted, output.records[at].at, output.records[at].offset);
            }
            most = output.questions > most ? output.questions : most;
        }
    }
    assert_true(most <= 2 * 18 + 2); /* the widest logs have 2^18 offsets */
}

static void an_empty_log_asks_nothing_and_one_without_records_ends(void **state)
{
    static struct output output;
    struct translation translation;

    (void)state;
    output = (struct output){.start = 70, .end = 70};
    translation = search(&output, 5, 0);
    assert_int_equal(output.questions, 0);
    assert_gap(&translation, 5, 5, 5, false);
    output.end = 1000000;
    translation = search(&output, 5, 0);
    assert_int_equal(translation.found, -1);
    assert_true(output.questions <= 21);
}

/* Offsets 10 to 19 were sent by batch 2, and again by batch 4. */
static void of_records_that_were_sent_again_the_last_delivery_counts(void **state)
{
    static struct output output;

    (void)state;
    output = (struct output){.count = 0};
    copy_all(&output, 1, 0, 10);
    copy_all(&output, 2, 10, 20);
    copy_all(&output, 4, 10, 25);
    for (int64_t wanted = 10; wanted < 25; wanted++) {
        assert_int_equal(search(&output, wanted, 2).found, wanted + 10);
        assert_int_equal(search(&output, wanted, 3).found, wanted + 10);
    }
    assert_int_equal(search(&output, 25, 3).found, -1);
    assert_int_equal(search(&output, 4, 0).found, 4);
}

static struct translation look_at_all(const struct output *output, int64_t wanted)
{
    struct translation translation;

    translation_init(&translation, wanted, 0, output->start, output->end);
    for (size_t i = 0; i < output->count; i++) {
        const struct copied *record = &output->records[i];

        translation_add(&translation, record->at, record->batch, record->offset);
    }
    return translation;
}

/* 0 to 9, then 20 to 29; and 10 to 19, which were lost, behind them. */
static void out_of_order_a_place_fits_only_where_nothing_read_comes_behind(void **state)
{
    static struct output output;

    (void)state;
    output = (struct output){.count = 0};
    copy_all(&output, 1, 0, 10);
    copy_all(&output, 3, 20, 30);
    copy_all(&output, 3, 10, 20);
    copy_all(&output, 4, 30, 40);
    for (int64_t wanted = 0; wanted <= 40; wanted++) {
        struct translation translation = look_at_all(&output, wanted);

        assert_true(translation_repeats(&translation) == (wanted > 10 && wanted < 30));
        if (wanted <= 10 || wanted >= 30) {
            assert_int_equal(translation.found, wanted == 40 ? -1 : wanted);
            assert_gap(&translation, 40, wanted, wanted, false);
        }
    }
}

static void what_the_copy_lacks_must_not_be_in_the_input(void **state)
{
    static struct output output;
    struct translation translation;

    (void)state;
    output = (struct output){.start = 40, .end = 40};
    copy_all(&output, 1, 100, 110);
    copy_all(&output, 1, 120, 130);

    translation = search(&output, 105, 0); /* it is there */
    assert_gap(&translation, 130, 105, 105, false);
    translation = search(&output, 112, 0); /* 112 to 119 aren't */
    assert_gap(&translation, 130, 112, 120, false);
    translation = search(&output, 60, 0); /* the copy's beginning is gone */
    assert_gap(&translation, 130, 60, 100, false);
    translation = search(&output, 130, 0); /* at the end */
    assert_gap(&translation, 130, 130, 130, false);
    translation = search(&output, 130, 0); /* the batch isn't settled, but the record is there */
    assert_gap(&translation, 90, 130, 130, false);
    translation = search(&output, 135, 0); /* the last ones were set aside */
    assert_gap(&translation, 140, 135, 140, false);
    translation = search(&output, 150, 0); /* what lies between isn't copied yet */
    assert_gap(&translation, 140, 140, 150, true);
    assert_gap(&translation, 0, 130, 150, true);
}

static void the_unread_record_before_a_read_one_may_be_the_logs_first(void **state)
{
    struct translation translation;

    (void)state;
    translation_init(&translation, 5, 0, 0, 2);
    translation_add(&translation, 0, 1, 5);
    assert_false(translation_repeats(&translation));
    translation_add(&translation, 1, 1, 4);
    assert_true(translation_repeats(&translation));
}

/* Batch 2 is of an older topic, and went further than the group is in the new one. */
static void out_of_order_the_copy_ends_at_the_highest_offset_that_counts(void **state)
{
    struct translation translation;

    (void)state;
    translation_init(&translation, 20, 2, 0, 3);
    translation_add(&translation, 0, 2, 90);
    translation_add(&translation, 1, 3, 12);
    translation_add(&translation, 2, 3, 7);
    assert_int_equal(translation.found, -1);
    assert_gap(&translation, 0, 13, 20, true);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(without_gaps_a_few_questions_find_each_record),
        cmocka_unit_test(with_gaps_in_both_logs_it_is_the_first_record_that_was_not_read),
        cmocka_unit_test(an_empty_log_asks_nothing_and_one_without_records_ends),
        cmocka_unit_test(of_records_that_were_sent_again_the_last_delivery_counts),
        cmocka_unit_test(out_of_order_a_place_fits_only_where_nothing_read_comes_behind),
        cmocka_unit_test(what_the_copy_lacks_must_not_be_in_the_input),
        cmocka_unit_test(the_unread_record_before_a_read_one_may_be_the_logs_first),
        cmocka_unit_test(out_of_order_the_copy_ends_at_the_highest_offset_that_counts),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
