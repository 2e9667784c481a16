/* Which rows go to PostgreSQL together. */
#include "table/row/rounds.h"

#include "draw.h"
#include "base/strbuf.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

enum { DELETE, WRITE, MERGE }; /* statements */
enum { ROWS_MAX = 24, KEYS = 4, COLUMNS = 2, SEEDS = 30000 };

/* A capital is another text for the same key. */
static struct round_row round_row_of(size_t row, const char *key, uint8_t statement)
{
    return (struct round_row){.row = (uint32_t)row,
                              .statement = statement,
                              .erases = statement == DELETE,
                              .writes = statement != DELETE,
                              .key_is_exact = key[0] >= 'a',
                              .key = {.at = key, .size = 1},
                              .has_rank = true};
}

/* Rows and rounds as rounds.h draws them. Behind a row, ! is `has_own_round`, ? `is_needed`,
 * ~ `may_need_row` and ^ `is_guarded`. The letter behind = is its `unique`. */
static void assert_plan(const char *rows, enum table_order order, const char *expected)
{
    struct round_row items[ROWS_MAX];
    const char *words[ROWS_MAX];
    struct buffer found = {0};
    char *all = strdup(rows);
    size_t count = 0;
    struct round_row **plan;

    for (char *rest = all, *word; (word = strsep(&rest, " ")) != NULL; count++) {
        words[count] = word;
        items[count] = word[0] == '-' ? round_row_of(count, word + 1, DELETE)
                                      : round_row_of(count, word, WRITE);
        items[count].has_own_round = strchr(word, '!') != NULL;
        items[count].is_needed = strchr(word, '?') != NULL;
        items[count].may_need_row = strchr(word, '~') != NULL;
        items[count].is_guarded = strchr(word, '^') != NULL;
        items[count].unique = strchr(word, '=') != NULL ? (uint8_t)strchr(word, '=')[1] : 0;
    }
    plan = rounds_plan(items, count, order);
    for (size_t i = 0; i < count; i++) {
        if (plan[i]->round != ROUND_LEFT_OUT) {
            strbuf_list(&found, i > 0 && plan[i - 1]->round != plan[i]->round ? " | " : " ", "%s",
                        words[plan[i]->row]);
        }
    }
    assert_string_equal(strbuf_text(&found), expected);
    buffer_deinit(&found);
    free(plan);
    free(all);
}

static void the_rounds_are_as_the_header_draws_them(void **state)
{
    const char *rows = "a1 b1 a2 -b c1 a3 b2";

    (void)state;
    assert_plan(rows, ORDER_FREE, "-b c1 a3 | b2");
    assert_plan(rows, ORDER_KEPT, "a1 b1 | a2 | -b | c1 a3 b2");
    assert_plan(rows, ORDER_SINGLE, "a1 | b1 | a2 | -b | c1 | a3 | b2");
}

static void no_row_passes_one_with_its_own_round_and_a_needed_one_stays(void **state)
{
    (void)state;
    assert_plan("a1 b1! a2 -c a3", ORDER_FREE, "a1 | b1! | -c a3");
    assert_plan("a1? b1 a2 a3", ORDER_FREE, "a1? b1 | a3");
}

static void keys_with_several_texts_stay_in_order(void **state)
{
    (void)state;
    assert_plan("A1 B1 A2", ORDER_FREE, "B1 A2");
    assert_plan("A1 -b a2 -c A3", ORDER_FREE, "A1 | -b | a2 | -c | A3");
    assert_plan("-A a1 -A", ORDER_FREE, "a1 | -A");
    assert_plan("-A a1~ -A", ORDER_FREE, "-A | a1~ | -A");
}

static void in_a_kept_order_only_a_row_that_no_other_can_notice_is_left_out(void **state)
{
    (void)state;
    assert_plan("a1=x a2=x b1=y a3=x a4=x", ORDER_KEPT, "a1=x | b1=y a4=x");
    assert_plan("a1=x! a2=x! b1=y! a3=x!", ORDER_KEPT, "a1=x! | b1=y! | a3=x!");
    assert_plan("a1=x a2=x a3=x", ORDER_SINGLE, "a1=x | a2=x | a3=x");
    /* It takes a value, or holds one for a while. */
    assert_plan("a1=x a2=y b1=x a3=y", ORDER_KEPT, "a1=x | a2=y b1=x | a3=y");
    assert_plan("a1=x a2=y a3=x", ORDER_KEPT, "a1=x | a2=y | a3=x");
    /* The first row may have had no effect, or be gone. */
    assert_plan("a1=x^ a2=x^ b1=x^ a3=x^ a4=x^", ORDER_KEPT, "a1=x^ | a2=x^ b1=x^ | a4=x^");
    assert_plan("a1=x -c! a2=x a3=x", ORDER_KEPT, "a1=x | -c! | a2=x | a3=x");
    assert_plan("a1=x -A a2=x a3=x", ORDER_KEPT, "a1=x | -A | a2=x | a3=x");
    assert_plan("a1=x a2=x? a3=x", ORDER_KEPT, "a1=x | a2=x? | a3=x");
}

/* ---- against a table that gets one row after the other ---- */

struct stored {
    int64_t is_there, rank;
    uint64_t source;
    int64_t columns[COLUMNS];
    int64_t was_deleted; /* as a cascade would show */
};

static struct stored *table_row(struct stored *table, const struct round_row *item)
{
    return &table[(item->key.at[0] | ' ') - 'a'];
}

static bool table_refuses(struct stored *table, const struct round_row *item)
{
    return item->may_need_row && !table_row(table, item)->is_there;
}

/* `kept` has a bit for each column. A version always decides, a timestamp only between sources. */
static void table_apply(struct stored *table, const struct round_row *item, bool is_version)
{
    struct stored *row = table_row(table, item);

    if ((item->writes || item->is_guarded) && row->is_there && item->rank < row->rank &&
        (is_version || item->source != row->source)) {
        return;
    }
    if (item->erases) {
        *row = (struct stored){.was_deleted = true};
        return;
    }
    row->is_there = true;
    row->rank = item->rank;
    row->source = item->source;
    for (size_t i = 0; i < COLUMNS; i++) {
        row->columns[i] = (item->kept >> i & 1) != 0 ? row->columns[i] : item->row + 1;
    }
}

static struct round_row round_row_draw(uint64_t *random, size_t row, bool has_capitals,
                                       bool is_version)
{
    static const char LETTERS[] = "abcdABCD";
    const char *key = &LETTERS[draw_below(random, has_capitals ? 2 * KEYS : KEYS)];
    struct round_row item = round_row_of(row, key, (uint8_t)draw_below(random, MERGE + 1));

    item.kept = item.statement == MERGE ? 1 + draw_below(random, 3) : 0;
    item.rank = draw_below(random, 3);
    item.source = is_version ? 0 : draw_below(random, 2);
    item.has_own_round = draw_below(random, 20) == 0 || (item.kept != 0 && !item.key_is_exact);
    item.may_need_row = item.kept == 1;
    item.is_needed = draw_below(random, 10) == 0;
    return item;
}

/* Nothing is left out that must stay, and a round has each text of a key once. */
static void assert_rounds(struct round_row *const *plan, size_t count, enum table_order order)
{
    for (size_t i = 0; i < count; i++) {
        const struct round_row *item = plan[i];

        assert_true(order == ORDER_FREE || item->row == i);
        if (item->round == ROUND_LEFT_OUT) {
            assert_true(order == ORDER_FREE && !item->is_needed && !item->has_own_round);
            continue;
        }
        for (size_t k = i + 1; k < count && plan[k]->round == item->round; k++) {
            assert_true(order != ORDER_SINGLE && !item->has_own_round && !plan[k]->has_own_round);
            assert_int_not_equal(plan[k]->key.at[0], item->key.at[0]);
        }
    }
}

static void rounds_print(const struct round_row *items, size_t count)
{
    for (const struct round_row *item = items; item < items + count; item++) {
        print_error("%c: statement %d, kept %d, rank %d, source %d: round %u\n", item->key.at[0],
                    item->statement, (int)item->kept, (int)item->rank, (int)item->source,
                    item->round);
    }
}

static void a_plan_leaves_the_table_that_its_rows_leave_one_by_one(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        uint64_t random = seed;
        size_t count = 1 + draw_below(&random, ROWS_MAX);
        enum table_order order = seed % 4 == 0 ? draw_below(&random, ORDER_SINGLE + 1) : ORDER_FREE;
        bool has_capitals = draw_below(&random, 3) == 0;
        bool is_version = draw_below(&random, 2) == 0;
        bool guards_deletes = !is_version && draw_below(&random, 2) == 0;
        struct stored expected[KEYS] = {0}, found[KEYS] = {0};
        struct round_row items[ROWS_MAX];
        struct round_row **plan;
        bool should_refuse = false, has_refused = false;

        for (size_t i = 0; i < KEYS; i++) {
            expected[i].is_there = found[i].is_there = draw_below(&random, 2);
        }
        for (size_t i = 0; i < count; i++) {
            items[i] = round_row_draw(&random, i, has_capitals, is_version);
            items[i].is_guarded = items[i].erases && guards_deletes;
            should_refuse |= table_refuses(expected, &items[i]);
            table_apply(expected, &items[i], is_version);
        }
        plan = rounds_plan(items, count, order);
        assert_rounds(plan, count, order);
        for (size_t i = 0; i < count; i++) {
            if (plan[i]->round != ROUND_LEFT_OUT) {
                has_refused |= table_refuses(found, plan[i]);
                table_apply(found, plan[i], is_version);
            }
        }
        free(plan);
        if (memcmp(found, expected, sizeof(found)) != 0 || has_refused != should_refuse) {
            rounds_print(items, count);
            fail_msg("the seed %d gives another table or refusal", (int)seed);
        }
    }
}

static void a_row_with_its_own_round_knows_the_earlier_one_of_its_key(void **state)
{
    const struct bytes key = {.at = "k", .size = 1};
    struct round_row rows[] = {{.key = key}, {.key = key, .has_own_round = true}, {.key = key}};

    (void)state;
    free(rounds_plan(rows, 3, ORDER_FREE));
    assert_ptr_equal(rows[1].earlier, &rows[0]);
    assert_ptr_equal(rows[2].earlier, &rows[1]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_rounds_are_as_the_header_draws_them),
        cmocka_unit_test(no_row_passes_one_with_its_own_round_and_a_needed_one_stays),
        cmocka_unit_test(keys_with_several_texts_stay_in_order),
        cmocka_unit_test(in_a_kept_order_only_a_row_that_no_other_can_notice_is_left_out),
        cmocka_unit_test(a_plan_leaves_the_table_that_its_rows_leave_one_by_one),
        cmocka_unit_test(a_row_with_its_own_round_knows_the_earlier_one_of_its_key),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
