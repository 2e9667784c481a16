/* The records of ledger.topic, and the verdict of a start. */
#include "protocol/ledger_image.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define ONE   "11111111111111111111111111111111"
#define OTHER "22222222222222222222222222222222"
#define UUID  "0123456789abcdef0123456789abcdef"

enum { PAGE_BYTES = 512 };

static const struct ledger_head HEAD = {.timeline = {ONE, 10},
                                        .uuid = UUID,
                                        .batch = 5,
                                        .page_size = PAGE_BYTES,
                                        .pages = 2,
                                        .sum = 0xabc,
                                        .job = "orders"};

static struct bytes text_of(const char *text)
{
    return (struct bytes){text, text == NULL ? -1 : (int64_t)strlen(text)};
}

static void a_head_has_the_text_that_later_releases_must_read(void **state)
{
    static const char TEXT[] = "1 " ONE " 10 " UUID " 5 512 2 0000000000000abc orders";
    char text[LEDGER_HEAD_TEXT_SIZE];
    struct ledger_head head;

    (void)state;
    ledger_head_format(&HEAD, text);
    assert_string_equal(text, TEXT);
    assert_int_equal(ledger_head_parse(text_of(TEXT), &head), HEAD_TEXT_GOOD);
    ledger_head_format(&head, text);
    assert_string_equal(text, TEXT);

    head.digest = 0xdef;
    ledger_head_format(&head, text);
    assert_string_equal(text,
                        "2 " ONE " 10 " UUID " 5 512 2 0000000000000abc 0000000000000def orders");
    head.digest = 0;
    assert_int_equal(ledger_head_parse(text_of(text), &head), HEAD_TEXT_GOOD);
    assert_int_equal(head.digest, 0xdef);
}

static void nothing_else_is_a_head(void **state)
{
    static const char *const TEXTS[] = {
        NULL,
        "",
        "0 " ONE " 10 " UUID " 5 512 2 0000000000000abc orders",
        "1 " ONE " -1 " UUID " 5 512 2 0000000000000abc orders",
        "1 " ONE " 10 abc 5 512 2 0000000000000abc orders",
        "1 " ONE " 10 " UUID " 5 500 2 0000000000000abc orders",
        "1 " ONE " 10 " UUID " 5 512 0 0000000000000abc orders",
        "1 " ONE " 10 " UUID " 5 512 4294967298 0000000000000abc orders",
        "1 " ONE " 10 " UUID " 5 512 2 abc orders",
        "1 " ONE " 10 " UUID " 5 512 2 0000000000000abc ",
        "2 " ONE " 10 " UUID " 5 512 2 0000000000000abc orders",
        "2 " ONE " 10 " UUID " 5 512 2 0000000000000abc 0000000000000000 orders",
        "2 apples",
    };
    struct ledger_head head;

    (void)state;
    for (size_t i = 0; i < sizeof(TEXTS) / sizeof(TEXTS[0]); i++) {
        assert_int_equal(ledger_head_parse(text_of(TEXTS[i]), &head), HEAD_TEXT_FOREIGN);
    }
    assert_int_equal(ledger_head_parse(text_of("3 " ONE " and more"), &head), HEAD_TEXT_NEWER);
}

static void each_file_gets_the_verdict_of_its_row(void **state)
{
    static const struct {
        struct local_ledger local;
        enum head_verdict verdict;
    } CASES[] = {
        {{.state = LOCAL_NONE}, HEAD_RESTORE},
        {{.state = LOCAL_DAMAGED}, HEAD_RESTORE},
        /* The head's own timeline: level, ahead, ahead without the setting, and a backup. */
        {{LOCAL_SOUND, UUID, 5, {ONE, 10}, "t", 9, 5}, HEAD_KEEP},
        {{LOCAL_SOUND, UUID, 6, {ONE, 11}, "t", 10, 6}, HEAD_KEEP},
        {{LOCAL_SOUND, UUID, 90, {ONE, 10}, "t", 9, 5}, HEAD_KEEP},
        {{LOCAL_SOUND, UUID, 5, {ONE, 9}, "t", 8, 5}, HEAD_RESTORE},
        /* Another one: it began at the head, has seen a later head, or was replaced. */
        {{LOCAL_SOUND, UUID, 5, {OTHER, 11}, "t", 10, 5}, HEAD_KEEP},
        {{LOCAL_SOUND, UUID, 9, {OTHER, 31}, "t", 30, 9}, HEAD_KEEP},
        {{LOCAL_SOUND, UUID, 6, {OTHER, 11}, "t", 9, 6}, HEAD_RESTORE},
        /* Brokers tell no ids, and the topic was filled again from an older disk. */
        {{LOCAL_SOUND, UUID, 4, {OTHER, 31}, "t", 30, 4}, HEAD_RESTORE},
        /* It has gone on without this topic. */
        {{LOCAL_SOUND, UUID, 6, {OTHER, 8}, "t", 7, 4}, HEAD_CONFLICT},
        {{LOCAL_SOUND, UUID, 5, {OTHER, 8}, "t", 7, 4}, HEAD_RESTORE},
        {{LOCAL_SOUND, UUID, 9, {OTHER, 31}, "u", 30, 9}, HEAD_CONFLICT},
        {{LOCAL_SOUND, UUID, 5, {OTHER, 31}, "u", 30, 5}, HEAD_CONFLICT},
        {{LOCAL_SOUND, UUID, 2, {"", 0}, "", 0, 0}, HEAD_RESTORE},
        /* Another ledger. */
        {{LOCAL_SOUND, OTHER, 0, {"", 0}, "", 0, 0}, HEAD_RESTORE},
        {{LOCAL_SOUND, OTHER, 1, {OTHER, 31}, "t", 30, 1}, HEAD_CONFLICT},
    };
    const struct ledger_head none = {0};

    (void)state;
    for (size_t i = 0; i < sizeof(CASES) / sizeof(CASES[0]); i++) {
        const struct local_ledger *local = &CASES[i].local;

        if (ledger_head_judge(&HEAD, local, "orders", "t") != CASES[i].verdict) {
            fail_msg("case %zu", i);
        }
        assert_int_equal(ledger_head_judge(&HEAD, local, "other", "t"), HEAD_OTHER_JOB);
        assert_int_equal(ledger_head_judge(&none, local, "orders", "t"),
                         local->state == LOCAL_DAMAGED ? HEAD_NO_LEDGER : HEAD_KEEP);
    }
}

/* Each page is one letter, again and again; 0: a tombstone. */
static uint32_t take_page(struct ledger_image *image, const char *key, char letter)
{
    char page[PAGE_BYTES];
    struct err err;
    uint32_t number;

    memset(page, letter, sizeof(page));
    assert_true(ledger_image_take(
        image, text_of(key), (struct bytes){page, letter == 0 ? -1 : PAGE_BYTES}, &number, &err));
    return number;
}

static void an_image_is_whole_only_with_the_last_value_of_each_page(void **state)
{
    struct ledger_head head = HEAD;
    char text[LEDGER_HEAD_TEXT_SIZE];
    struct ledger_image image;
    struct err err;
    uint32_t page;

    (void)state;
    ledger_image_init(&image, &HEAD, 100);
    assert_int_equal(take_page(&image, "1", 'a'), 1);
    assert_int_equal(take_page(&image, "2", 'b'), 2);
    assert_int_equal(take_page(&image, "3", 'c'), 0);
    head.sum = image.sum;
    ledger_head_format(&head, text);
    assert_false(ledger_image_is_whole(&image));
    assert_true(ledger_image_take(&image, text_of("head"), text_of(text), &page, &err));
    assert_true(ledger_image_is_whole(&image));
    assert_string_equal(image.writer, ONE);

    take_page(&image, "1", 'b');
    take_page(&image, "2", 'a');
    assert_false(ledger_image_is_whole(&image));
    take_page(&image, "1", 'a');
    take_page(&image, "2", 0);
    assert_false(ledger_image_is_whole(&image));
    take_page(&image, "2", 'b');
    assert_true(ledger_image_take(&image, text_of("owner"), text_of(OTHER), &page, &err));
    assert_true(ledger_image_is_whole(&image));
    assert_string_equal(image.writer, OTHER);
    ledger_image_deinit(&image);
}

/* The value is from `openssl mac`. */
static void the_hash_of_a_page_never_changes(void **state)
{
    struct ledger_image image = {0};

    (void)state;
    assert_int_equal(ledger_image_hash(&image, 258, text_of("page")), UINT64_C(0x7ec97c2f8ff99edf));
    ledger_image_deinit(&image);
}

static void other_records_are_refused(void **state)
{
    static const char *const RECORDS[][2] = {{NULL, "a"},     {"7", "a customer"},  {"07", NULL},
                                             {"0", NULL},     {"4294967296", NULL}, {"head", NULL},
                                             {"owner", "me"}, {"heads", "1"}};
    struct ledger_image image = {0};
    struct err err;
    uint32_t page;

    (void)state;
    for (size_t i = 0; i < sizeof(RECORDS) / sizeof(RECORDS[0]); i++) {
        assert_false(
            ledger_image_take(&image, text_of(RECORDS[i][0]), text_of(RECORDS[i][1]), &page, &err));
        assert_int_equal(err.kind, ERR_SETTINGS);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_head_has_the_text_that_later_releases_must_read),
        cmocka_unit_test(nothing_else_is_a_head),
        cmocka_unit_test(each_file_gets_the_verdict_of_its_row),
        cmocka_unit_test(an_image_is_whole_only_with_the_last_value_of_each_page),
        cmocka_unit_test(the_hash_of_a_page_never_changes),
        cmocka_unit_test(other_records_are_refused),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
