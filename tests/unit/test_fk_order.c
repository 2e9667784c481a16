/* In which order the rows of a parent and of its child go to PostgreSQL. */
#include "table/target/fk_order.h"

#include "draw.h"
#include "base/strbuf.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

enum { LINES, ORDERS, TABLES }; /* the child is the first target, so ranks must decide */
enum { KEYS = 3, CHANGES = 30, SEEDS = 1000 };

#define DEF                                                                                        \
    "{\"name\":\"t\",\"database\":true,\"keys\":[{\"primary\":true,\"columns\":[\"id\"]}],"        \
    "\"columns\":[{\"name\":\"id\",\"type\":\"text\",\"literal\":true}]}"

/* A word is a row: +1 writes the order 1, -a deletes the line a, >12 gives the order 1 the key 2.
 * What else a word has is only passed on. Returns the words in the order in which the rows are
 * written, for the caller to free. */
static char *lay_out(const char *changes)
{
    struct table_def *def = table_def_new(DEF);
    struct target each[TABLES] = {
        [LINES] = {.index = LINES, .name = (char *)"lines", .def = def, .rank = 1},
        [ORDERS] = {.index = ORDERS, .name = (char *)"orders", .def = def, .is_parent = true}};
    const struct config config = {0};
    struct buffer found = {0};
    struct rows rows = {0};
    struct fk_order fk_order;
    char *all = strdup(changes);

    fk_order_init(&fk_order, &rows, &(struct targets){.config = &config, .count = TABLES}, false);
    for (char *rest = all, *word; (word = strsep(&rest, " ")) != NULL;) {
        struct cell key = {.kind = CELL_TEXT, .text = {.at = word + 1, .size = 1}};
        struct cell new_key = {.kind = CELL_TEXT, .text = {.at = word + 2, .size = 1}};
        struct row row = {.op = word[0] == '+' ? ROW_WRITE : ROW_DELETE,
                          .key = def->keys,
                          .cells = &key,
                          .others = &new_key};

        row.op = word[0] == '>' ? ROW_MOVE : row.op;
        fk_order_add(&fk_order, &each[word[1] >= 'a' ? LINES : ORDERS], &row,
                     &(struct rows_origin){.offset = word - all}, true);
    }
    fk_order_finish(&fk_order);
    for (size_t t = 0; t < rows.table_count; t++) {
        struct bytes *lines = rows_lines(&rows.tables[t]);

        for (size_t i = 0; i < rows.tables[t].count; i++) {
            strbuf_list(&found, " ", "%s", all + rows_origin(lines[i]).offset);
        }
        free(lines);
    }
    rows_deinit(&rows);
    table_def_free(def);
    free(all);
    return strbuf_take(&found);
}

static void assert_order(const char *changes, const char *expected)
{
    char *found = lay_out(changes);

    assert_string_equal(found, expected);
    free(found);
}

static void the_phases_are_as_the_header_draws_them(void **state)
{
    (void)state;
    assert_order("+1 +a -a -1 +2 +1 +b", "+1 +2 +a -a -1 +1 +b");
}

static void parents_are_written_first_and_deleted_last(void **state)
{
    (void)state;
    assert_order("+a +1 -2 -b", "+1 +a -b -2");
}

static void a_parent_keeps_its_key_until_earlier_children_are_written(void **state)
{
    (void)state;
    assert_order("+a >12 >34 +b +5", "+a >12 >34 +5 +b");
}

/* ---- against tables with a foreign key, which is ON UPDATE CASCADE ---- */

struct shop {
    bool orders[KEYS];
    char lines[KEYS]; /* the key of each one's order; 0 = it isn't there */
};

/* +a1 writes a line of the order 1. False: the foreign key refuses the change. */
static bool shop_apply(struct shop *shop, const char *word)
{
    bool *order;

    if (word[1] >= 'a') {
        if (word[0] == '+' && !shop->orders[word[2] - '0']) {
            return false;
        }
        shop->lines[word[1] - 'a'] = (char)(word[0] == '+' ? word[2] : 0);
        return true;
    }
    order = &shop->orders[word[1] - '0'];
    if (word[0] == '>' && *order && !shop->orders[word[2] - '0']) {
        shop->orders[word[2] - '0'] = true;
        for (char *line; (line = memchr(shop->lines, word[1], KEYS)) != NULL;) {
            *line = word[2];
        }
    }
    if (word[0] != '+' && memchr(shop->lines, word[1], KEYS) != NULL) {
        return false;
    }
    *order = word[0] == '+';
    return true;
}

static void changes_that_a_foreign_key_took_one_by_one_pass_in_the_new_order(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct shop expected = {0}, found = {0};
        struct buffer changes = {0};
        uint64_t random = seed;
        char *all;

        for (size_t count = 0; count < CHANGES;) {
            bool is_line = draw_below(&random, 2) == 0;
            char word[4] = {"+++-->"[draw_below(&random, is_line ? 5 : 6)]};

            word[1] = (is_line ? "abc" : "012")[draw_below(&random, KEYS)];
            word[2] = "012"[draw_below(&random, KEYS)];
            if (shop_apply(&expected, word)) {
                strbuf_list(&changes, " ", "%s", word);
                count++;
            }
        }
        all = lay_out(changes.at);
        assert_int_equal(strlen(all), changes.size);
        for (char *rest = all, *word; (word = strsep(&rest, " ")) != NULL;) {
            if (!shop_apply(&found, word)) {
                fail_msg("%s is refused, of %s", word, changes.at);
            }
        }
        assert_memory_equal(&found, &expected, sizeof(found));
        buffer_deinit(&changes);
        free(all);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_phases_are_as_the_header_draws_them),
        cmocka_unit_test(parents_are_written_first_and_deleted_last),
        cmocka_unit_test(a_parent_keeps_its_key_until_earlier_children_are_written),
        cmocka_unit_test(changes_that_a_foreign_key_took_one_by_one_pass_in_the_new_order),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
