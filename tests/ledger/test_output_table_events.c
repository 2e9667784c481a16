/* Change events that have only a stand-in for the truth, and those that come in another order than
 * they happened. */
#include "support_scene.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define LARGE "'__debezium_unavailable_value'"
#define DOCS  "(id INT PRIMARY KEY, n, body TEXT)"

/* An event of PostgreSQL's connector, with its position in the log. */
#define AT(lsn, op, old, row)                                                                      \
    "{'op':'" op "','before':" old ",'after':" row                                                 \
    ",'source':{'connector':'postgresql','ts_ms':5,'lsn':" #lsn "}}"

/* ---- repeated events ---- */

#define CHANGED(lsn) "1 " AT(lsn, "u", "null", "{'n':2,'body':" LARGE "}")
#define DELETED(lsn) "1 " AT(lsn, "d", "{}", "null")
#define FIRST_ROW    .before = "INSERT INTO t VALUES (1, 1, 'long')"

static void a_repeated_update_of_a_deleted_row_is_left_out(void **state)
{
    (void)state;
    PLAY(DOCS, FIRST_ROW, .records = {CHANGED(20), DELETED(30), CHANGED(20), DELETED(30)},
         .rows = "");
    PLAY(DOCS, FIRST_ROW, .records = {CHANGED(20), DELETED(30), CHANGED(40)}, .rows = "",
         .refused = "no old row");
    PLAY(DOCS, .is_one_batch = true, .records = {CHANGED(20), DELETED(30), "1 -"}, .rows = "");
    PLAY(DOCS, .records = {"1 -", CHANGED(20), "2 -"}, .rows = "", .refused = "no old row");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_repeated_update_of_a_deleted_row_is_left_out),
    };

    return cmocka_run_group_tests(tests, scene_setup, scene_teardown);
}
