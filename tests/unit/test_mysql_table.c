/* The statements that read a table of MySQL, and its values. That MySQL understands them takes a
 * server: test_recover_mysql.py. */
#include "recover/compare/mysql_table.h"

#include "base/count.h"
#include "base/strbuf.h"
#include "recover/compare/relation.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

/* A table whose only column, k, is its key. It is compared with itself. */
struct scene {
    struct config config;
    struct relation relation;
    struct mysql_table table;
    struct table_def *def;
    struct comparison comparison;
};

static struct scene *scene_new(const char *type, char order)
{
    struct scene *scene = mem_zero(sizeof(*scene));
    struct comparison_facts facts = {.config = &scene->config, .name = "db.t", .is_mysql = true};

    mysql_table_add_column(&scene->table, "k", type, "", "");
    mysql_table_add_key_part(&scene->table, "expression", "", 'A');
    mysql_table_add_key_part(&scene->table, "PRIMARY", "k", order);
    scene->def = mysql_table_define(&scene->table, "`t`");
    scene->relation.enums = scene->relation.unlisted = "";
    facts.defs[IN_COPY] = facts.defs[IN_SOURCE] = scene->def;
    facts.relations[IN_COPY] = facts.relations[IN_SOURCE] = &scene->relation;
    comparison_init(&scene->comparison, &facts);
    return scene;
}

static void scene_free(struct scene *scene)
{
    comparison_deinit(&scene->comparison);
    table_def_free(scene->def);
    mysql_table_deinit(&scene->table);
    free(scene);
}

static void a_type_holds_all_values_and_only_some_can_be_paged(void **state)
{
    static const struct {
        const char *mysql, *postgres;
        char order;
        size_t compared, in_key;
    } CASES[] = {
        {"int(10) unsigned", "bigint", 'A', 1, 1},
        {"bigint unsigned", "numeric(20,0)", 'D', 1, 1},
        {"decimal(9,2) unsigned zerofill", "numeric(9,2)", 'A', 1, 1},
        {"time /* mariadb-5.3 */", "interval", 'A', 1, 1},
        {"text", "text", '\0', 1, 0},
        {"float(7,2)", "real", 'A', 1, 0},
        {"set('a')", "text", 'A', 1, 0},
        {"vector(3)", "MySQL's vector", 'A', 0, 0},
    };

    (void)state;
    for (size_t i = 0; i < COUNT(CASES); i++) {
        struct scene *scene = scene_new(CASES[i].mysql, CASES[i].order);

        assert_string_equal(scene->def->columns[0].type, CASES[i].postgres);
        assert_int_equal(scene->comparison.count, CASES[i].compared);
        assert_int_equal(scene->comparison.key_count, CASES[i].in_key);
        scene_free(scene);
    }
}

static void a_key_of_the_copy_becomes_a_typed_literal_or_null(void **state)
{
    static const char *const CASES[][3] = {
        {"int", "{-7}", "-7"},
        {"int", "{\"7 or 8\"}", "NULL"},
        {"int", "{\"\"}", "NULL"},
        {"varchar(9)", "{\"\\\",}\\\\'\"}", "_utf8mb4 x'222c7d5c27'"},
        {"binary(2)", "{\"\\\\x00ff\"}", "x'00ff'"},
        {"uuid", "{it's}", "NULL"},
        {"date", "{\"2026-01-02 00:00:00\"}", "DATE '2026-01-02'"},
        {"date", "{\"2026-01-02 BC\"}", "NULL"},
        {"timestamp(1)", "{\"2026-01-02 03:04:05.6+00\"}", "TIMESTAMP '2026-01-02 03:04:05.6'"},
        {"time", "{-838:59:59}", "TIME '-838:59:59'"},
        {"time", "{839:00:00}", "NULL"},
    };

    (void)state;
    for (size_t i = 0; i < COUNT(CASES); i++) {
        struct scene *scene = scene_new(CASES[i][0], 'A');
        struct buffer where = {0};

        mysql_select_at(&scene->table, &scene->comparison, CASES[i][1], &where);
        assert_string_equal(where.at + strlen("t.`k` = "), CASES[i][2]);
        buffer_deinit(&where);
        scene_free(scene);
    }
}

static void an_enum_is_paged_by_the_numbers_of_its_labels(void **state)
{
    struct scene *scene = scene_new("enum('z','it''s, a','b')", 'A');
    struct buffer where = {0};

    (void)state;
    mysql_select_after(&scene->table, scene->table.keys, (const char *[]){"1"}, &where);
    assert_string_equal(where.at, "(false OR t.`k` = 2 OR t.`k` = 3)");
    buffer_deinit(&where);
    scene_free(scene);
}

static void only_a_real_escape_of_u0000_is_replaced(void **state)
{
    static const char TEXT[] = "\\\\u0000\\\\\\u0000\0\\";
    static const char ITEM[] = "\0\0\0\x10\\\\u0000\\\\\xef\xbf\xbd\xef\xbf\xbd\\";
    const struct mysql_column column = {.kind = MYSQL_TEXT};
    struct known_losses losses = {0};
    struct buffer array = {0};
    const struct mysql_values values = {.column = &column,
                                        .replaces_nul = true,
                                        .replaces_escapes = true,
                                        .array = &array,
                                        .losses = &losses};

    (void)state;
    mysql_values_add(&values, TEXT, sizeof(TEXT) - 1);
    assert_int_equal(array.size, sizeof(ITEM) - 1);
    assert_memory_equal(array.at, ITEM, array.size);
    assert_int_equal(losses.nul_values, 1);
    buffer_deinit(&array);
}

static void a_zero_date_becomes_what_debezium_sends(void **state)
{
    static char *const CASES[][2] = {
        {NULL, ""},
        {"", "1970-01-01"},
        {"0000-00-00 00:00:00", "1970-01-01"},
        {"CURRENT_TIMESTAMP", "1970-01-01"},
        {"2099-12-31 01:02:03", "2099-12-31 01:02:03"},
    };
    static const char ZERO[] = "0000-00-00 00:00:00";

    (void)state;
    for (size_t i = 0; i < COUNT(CASES); i++) {
        const struct mysql_column column = {.kind = MYSQL_DATETIME,
                                            .required_default = CASES[i][0]};
        struct known_losses losses = {0};
        struct buffer array = {0};
        const struct mysql_values values = {.column = &column, .array = &array, .losses = &losses};

        mysql_values_add(&values, ZERO, strlen(ZERO));
        assert_int_equal(array.size, sizeof(uint32_t) + strlen(CASES[i][1]));
        assert_memory_equal(array.at + sizeof(uint32_t), CASES[i][1], strlen(CASES[i][1]));
        buffer_deinit(&array);
    }
}

static void a_definition_tells_cascades_and_ignores_inserts(void **state)
{
#define RULE "`a` FOREIGN KEY (`p`) REFERENCES `p` (`id`) ON DELETE SET NULL"
#define HEAD "CREATE TABLE `t` (\n  CONSTRAINT " RULE ",\n  CONSTRAINT `b` FOREIGN KEY (`q`)\n)"
    struct relation relation = {0};

    (void)state;
    mysql_table_read_statement(HEAD " AUTO_INCREMENT=7 CHARSET=latin1", &relation);
    assert_string_equal(relation.fingerprint, HEAD " CHARSET=latin1\n");
    assert_string_equal(relation.cascades, RULE);
    assert_true(relation.is_table);
    relation_deinit(&relation);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_type_holds_all_values_and_only_some_can_be_paged),
        cmocka_unit_test(a_key_of_the_copy_becomes_a_typed_literal_or_null),
        cmocka_unit_test(an_enum_is_paged_by_the_numbers_of_its_labels),
        cmocka_unit_test(only_a_real_escape_of_u0000_is_replaced),
        cmocka_unit_test(a_zero_date_becomes_what_debezium_sends),
        cmocka_unit_test(a_definition_tells_cascades_and_ignores_inserts),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
