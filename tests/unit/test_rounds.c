/* Which rows go to PostgreSQL together. */
#include "table/rounds.h"

#include "draw.h"
#include "table/strbuf.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

enum { DELETE, WRITE, MERGE }; /* statements */
enum { STEPS_MAX = 24, KEYS = 4, COLUMNS = 2, SEEDS = 30000 };

/* A capital is another text for the same key. */
static struct step step_of(size_t row, const char *key, uint8_t statement)
{
    return (struct step){.row = (uint32_t)row,
                         .statement = statement,
                         .erases = statement == DELETE,
                         .writes = statement != DELETE,
                         .key_is_exact = key[0] >= 'a',
                         .key = {.at = key, .size = 1},
                         .has_rank = true};
}

/* Rows and rounds as rounds.h draws them. Behind a row, ! is `is_alone` and ? `is_needed`. */
static void assert_plan(const char *rows, enum table_order order, const char *expected)
{
    struct step steps[STEPS_MAX];
    const char *words[STEPS_MAX];
    struct buffer found = {0};
    char *all = strdup(rows);
    size_t count = 0;
    struct step **plan;

    for (char *rest = all, *word; (word = strsep(&rest, " ")) != NULL; count++) {
        words[count] = word;
        steps[count] =
            word[0] == '-' ? step_of(count, word + 1, DELETE) : step_of(count, word, WRITE);
        steps[count].is_alone = strchr(word, '!') != NULL;
        steps[count].is_needed = strchr(word, '?') != NULL;
    }
    plan = steps_plan(steps, count, order);
    for (size_t i = 0; i < count; i++) {
        if (plan[i]->round != ROUND_LEFT_OUT) {
            script_list(&found, i > 0 && plan[i - 1]->round != plan[i]->round ? " | " : " ", "%s",
                        words[plan[i]->row]);
        }
    }
    assert_string_equal(script_text(&found), expected);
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

static void no_row_passes_one_that_is_alone_and_a_needed_one_stays(void **state)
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
}

/* ---- against a table that gets one row after the other ---- */

struct stored {
    int64_t is_there, rank;
    uint64_t source;
    int64_t columns[COLUMNS];
    int64_t was_deleted; /* as a cascade would show */
};

/* `kept` has a bit for each column. A version always decides, a timestamp only between sources. */
static void table_apply(struct stored *table, const struct step *step, bool is_version)
{
    struct stored *row = &table[(step->key.at[0] | ' ') - 'a'];

    if (step->erases) {
        *row = (struct stored){.was_deleted = true};
        return;
    }
    if (row->is_there && step->rank < row->rank && (is_version || step->source != row->source)) {
        return;
    }
    row->is_there = true;
    row->rank = step->rank;
    row->source = step->source;
    for (size_t i = 0; i < COLUMNS; i++) {
        row->columns[i] = (step->kept >> i & 1) != 0 ? row->columns[i] : step->row + 1;
    }
}

static struct step step_draw(uint64_t *random, size_t row, bool has_capitals, bool is_version)
{
    static const char LETTERS[] = "abcdABCD";
    const char *key = &LETTERS[draw_below(random, has_capitals ? 2 * KEYS : KEYS)];
    struct step step = step_of(row, key, (uint8_t)draw_below(random, MERGE + 1));

    step.kept = step.statement == MERGE ? 1 + draw_below(random, 3) : 0;
    step.rank = draw_below(random, 3);
    step.source = is_version ? 0 : draw_below(random, 2);
    step.is_alone = draw_below(random, 20) == 0 || (step.kept != 0 && !step.key_is_exact);
    step.may_need_row = step.statement == MERGE && draw_below(random, 2) == 0;
    step.is_needed = draw_below(random, 10) == 0;
    return step;
}

/* Nothing is left out that must stay, and a round has each text of a key once. */
static void assert_rounds(struct step *const *plan, size_t count, enum table_order order)
{
    for (size_t i = 0; i < count; i++) {
        const struct step *step = plan[i];

        assert_true(order == ORDER_FREE || step->row == i);
        if (step->round == ROUND_LEFT_OUT) {
            assert_true(order == ORDER_FREE && !step->is_needed && !step->is_alone);
            continue;
        }
        for (size_t k = i + 1; k < count && plan[k]->round == step->round; k++) {
            assert_true(order != ORDER_SINGLE && !step->is_alone && !plan[k]->is_alone);
            assert_int_not_equal(plan[k]->key.at[0], step->key.at[0]);
        }
    }
}

static void steps_print(const struct step *steps, size_t count)
{
    for (const struct step *step = steps; step < steps + count; step++) {
        print_error("%c: statement %d, kept %d, rank %d, source %d: round %u\n", step->key.at[0],
                    step->statement, (int)step->kept, (int)step->rank, (int)step->source,
                    step->round);
    }
}

static void a_plan_leaves_the_table_that_its_rows_leave_one_by_one(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        uint64_t random = seed;
        size_t count = 1 + draw_below(&random, STEPS_MAX);
        enum table_order order = seed % 4 == 0 ? draw_below(&random, ORDER_SINGLE + 1) : ORDER_FREE;
        bool has_capitals = draw_below(&random, 3) == 0;
        bool is_version = draw_below(&random, 2) == 0;
        struct stored expected[KEYS] = {0}, found[KEYS] = {0};
        struct step steps[STEPS_MAX];
        struct step **plan;

        for (size_t i = 0; i < count; i++) {
            steps[i] = step_draw(&random, i, has_capitals, is_version);
            table_apply(expected, &steps[i], is_version);
        }
        plan = steps_plan(steps, count, order);
        assert_rounds(plan, count, order);
        for (size_t i = 0; i < count; i++) {
            if (plan[i]->round != ROUND_LEFT_OUT) {
                table_apply(found, plan[i], is_version);
            }
        }
        free(plan);
        if (memcmp(found, expected, sizeof(found)) != 0) {
            steps_print(steps, count);
            fail_msg("the seed %d gives another table", (int)seed);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_rounds_are_as_the_header_draws_them),
        cmocka_unit_test(no_row_passes_one_that_is_alone_and_a_needed_one_stays),
        cmocka_unit_test(keys_with_several_texts_stay_in_order),
        cmocka_unit_test(a_plan_leaves_the_table_that_its_rows_leave_one_by_one),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
