/* What is read from the text of the user's SQL, because SQLite doesn't tell it. */
#include "sql/user_sql_text.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

static void an_inserts_columns_are_found_in_any_spelling(void **state)
{
    static const struct {
        const char *sql;
        bool names_topic;
    } ROWS[] = {
        {"INSERT INTO output (topic, value) SELECT 'a', 1", true},
        {"insert or ignore into temp.\"Output\" AS o (value, [TOPIC]) VALUES (1, 'a')", true},
        {"INSERT INTO output (value) VALUES (1); REPLACE INTO output /* ) */ ('topic') VALUES (1)",
         true},
        {"INSERT INTO output SELECT * FROM rows", true},
        {"INSERT INTO output (key, value) SELECT topic, value FROM batch", false},
        {"INSERT INTO set_aside (topic) SELECT 'INTO output (topic)' -- INTO output", false},
        {"INSERT INTO output (", false},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(ROWS) / sizeof(ROWS[0]); i++) {
        if (sql_inserts_column(ROWS[i].sql, "output", "topic") != ROWS[i].names_topic) {
            fail_msg("%s", ROWS[i].sql);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_inserts_columns_are_found_in_any_spelling),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
