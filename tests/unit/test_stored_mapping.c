/* The stored text of a mapping, and which other mapping may take its place. */
#include "config/config_table.h"
#include "table/target/stored_mapping.h"

#include "support_stderr.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define TEXT(text) ((char[]){text})
#define CONFIG(pattern, ...)                                                                       \
    (&(struct config){.database = TEXT("postgresql:///d"),                                         \
                      .output_table = TEXT(pattern),                                               \
                      .table = {__VA_ARGS__}})
#define MAPPING(...) CONFIG("{topic}", __VA_ARGS__)
#define DEFAULTS     MAPPING(.names = TABLE_NAMES_EXACT)

/* The topics are Orders and Lines. The database has one table, with one column. */
struct catalog_case {
    const char *table, *column;
    bool is_empty;
};

#define ORDERS(name) ((struct catalog_case){.table = "\"Orders\"", .column = (name)})

static bool catalog_describe(void *arg, const char *name, struct table_def **def_out,
                             struct err *err)
{
    const struct catalog_case *has = arg;
    char *json = mem_print("{\"name\":\"t\",\"database\":true,\"keys\":[],"
                           "\"columns\":[{\"name\":\"%s\",\"type\":\"text\"}]}",
                           has->column);

    (void)err;
    *def_out = strcmp(name, has->table) == 0 ? table_def_new(json) : NULL;
    free(json);
    return true;
}

static bool catalog_has_values(void *arg, const struct table_def *def, const struct column *column,
                               bool *has_out, struct err *err)
{
    (void)def;
    (void)column;
    (void)err;
    *has_out = !((const struct catalog_case *)arg)->is_empty;
    return true;
}

/* The log or the error must have `told`; NULL = the log must be empty. */
static bool may_change(const struct config *old, const struct config *now, struct catalog_case has,
                       const char *told)
{
    const struct table_catalog catalog = {
        .arg = &has, .describe = catalog_describe, .has_values = catalog_has_values};
    struct targets *targets = targets_new(now);
    char *stored = stored_mapping_write(old, "");
    struct err err = {0};

    (void)targets_find(targets, "Orders");
    (void)targets_find(targets, "Lines");

    const bool may = stored_mapping_check_moves(targets, stored, &catalog, &err);
    const char *log = stderr_read();

    assert_int_equal(err.kind, may ? ERR_NONE : ERR_SETTINGS);
    if (told == NULL) {
        assert_string_equal(log, "");
    } else if (strstr(log, told) == NULL && strstr(err.text, told) == NULL) {
        fail_msg("no '%s' in: %s%s", told, log, err.text);
    }
    free(stored);
    targets_free(targets);
    (void)stderr_read();
    return may;
}

/* Ledgers of releases have these texts and ids. */
static void the_text_has_no_defaults_and_its_id_never_changes(void **state)
{
    const struct config *config = MAPPING(.names = TABLE_NAMES_SNAKE, .exclude = TEXT(" a ,b"));
    char *text = stored_mapping_write(config, "");
    struct err err;

    (void)state;
    assert_string_equal(text, "output.table.names = snake\noutput.table.exclude = a, b\n");
    assert_int_equal(stored_mapping_id(config), UINT64_C(0x72fa5df8dfbf8de9));
    assert_int_equal(stored_mapping_id(DEFAULTS), 0);
    assert_true(stored_mapping_check_same(config, text, "", &err));
    assert_false(stored_mapping_check_same(DEFAULTS, text, "Do so", &err));
    assert_non_null(
        strstr(err.text, "exclude = a, b), but these settings have (the defaults). Do so"));
    free(text);
}

static void a_spelling_that_was_left_is_remembered(void **state)
{
    char *first = stored_mapping_write(MAPPING(.names = TABLE_NAMES_LOWER), "");
    char *second = stored_mapping_write(DEFAULTS, first);
    char *third = stored_mapping_write(DEFAULTS, second);

    (void)state;
    assert_false(stored_mapping_hides_moves(first));
    assert_true(stored_mapping_hides_moves(second));
    assert_true(stored_mapping_hides_moves(third));
    free(third);
    free(second);
    free(first);
}

static void a_filled_column_must_be_renamed_first(void **state)
{
    const struct config *renaming = MAPPING(.rename = TEXT("a:b"));
    const struct catalog_case empty = {.table = "\"Orders\"", .column = "a", .is_empty = true};

    (void)state;
    assert_false(may_change(DEFAULTS, renaming, ORDERS("a"), "RENAME COLUMN \"a\" TO \"b\";"));
    assert_false(may_change(renaming, DEFAULTS, ORDERS("b"), "RENAME COLUMN \"b\" TO \"a\";"));
    assert_true(may_change(DEFAULTS, renaming, ORDERS("b"), NULL));
    assert_true(may_change(DEFAULTS, renaming, empty, NULL));
    assert_false(
        may_change(DEFAULTS, MAPPING(.rename = TEXT("a:b, c:a")), ORDERS("a"), "two starts"));
    assert_false(may_change(MAPPING(.deletes = TABLE_DELETES_MARK, .deleted_column = TEXT("a")),
                            MAPPING(.deletes = TABLE_DELETES_MARK, .deleted_column = TEXT("b")),
                            ORDERS("a"), "RENAME COLUMN \"a\" TO \"b\";"));
}

static void a_filled_table_must_be_renamed_first(void **state)
{
    const struct config *lower = MAPPING(.names = TABLE_NAMES_LOWER);

    (void)state;
    assert_false(may_change(DEFAULTS, lower, ORDERS("a"), "\"Orders\" RENAME TO \"orders\";"));
    assert_true(
        may_change(DEFAULTS, lower, (struct catalog_case){.table = "orders", .column = "a"}, NULL));
    assert_false(may_change(CONFIG("x.{1}", .match = TEXT("(.*)")),
                            CONFIG("y.{1}", .match = TEXT("(.*)")),
                            (struct catalog_case){.table = "x.\"Orders\"", .column = "a"},
                            "\"x\".\"Orders\" SET SCHEMA \"y\";"));
}

static void a_topic_may_leave_a_table_that_it_has_shared(void **state)
{
    (void)state;
    assert_true(may_change(
        CONFIG("Orders", .match = TEXT(".*")), DEFAULTS, ORDERS("a"),
        "'Lines' now fills the table \"Lines\". The topic's earlier rows stay in \"Orders\""));
}

static void a_table_with_kafka_raw_keeps_its_rules(void **state)
{
    const struct config *append = MAPPING(.rules = TABLE_RULES_APPEND);

    (void)state;
    assert_false(may_change(append, DEFAULTS, ORDERS("kafka_raw"), "with --append"));
    assert_false(may_change(DEFAULTS, append, ORDERS("kafka_raw"), "without --append"));
    assert_true(may_change(append, append, ORDERS("kafka_raw"), NULL));
    assert_true(may_change(append, DEFAULTS, ORDERS("old_kafka_raw"), NULL));
}

static void a_lost_exclusion_is_refused_and_a_table_without_a_key_takes_any_key_format(void **state)
{
    const struct config *excluding = MAPPING(.exclude = TEXT("card"));
    struct config *strings = DEFAULTS;
    struct config *none = DEFAULTS;
    char list[ERR_TEXT_MAX] = {0};

    (void)state;
    strings->key_format = TEXT("string");
    assert_true(may_change(DEFAULTS, excluding, ORDERS("a"), NULL));
    none->given = mem_array(CONFIG_ROW_COUNT, sizeof(*none->given));
    assert_false(may_change(excluding, none, ORDERS("a"), "output.table.exclude = card"));
    assert_false(may_change(MAPPING(.include = TEXT("a")), none, ORDERS("a"), "include = a"));
    memset(list, 'y', sizeof(list) - 1);
    assert_false(may_change(MAPPING(.exclude = list), none, ORDERS("a"), "set it as before"));
    config_row_given(none, config_row("output.table.exclude"))->origin = TEXT("-X");
    assert_true(may_change(excluding, none, ORDERS("a"), NULL));
    free(none->given);
    assert_true(may_change(strings, DEFAULTS, ORDERS("a"), NULL)); /* the table has no key */
    assert_true(may_change(DEFAULTS, strings, ORDERS("a"), NULL));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_text_has_no_defaults_and_its_id_never_changes,
                                        stderr_set_up, stderr_tear_down),
        cmocka_unit_test_setup_teardown(a_spelling_that_was_left_is_remembered, stderr_set_up,
                                        stderr_tear_down),
        cmocka_unit_test_setup_teardown(a_filled_column_must_be_renamed_first, stderr_set_up,
                                        stderr_tear_down),
        cmocka_unit_test_setup_teardown(a_filled_table_must_be_renamed_first, stderr_set_up,
                                        stderr_tear_down),
        cmocka_unit_test_setup_teardown(a_topic_may_leave_a_table_that_it_has_shared, stderr_set_up,
                                        stderr_tear_down),
        cmocka_unit_test_setup_teardown(a_table_with_kafka_raw_keeps_its_rules, stderr_set_up,
                                        stderr_tear_down),
        cmocka_unit_test_setup_teardown(
            a_lost_exclusion_is_refused_and_a_table_without_a_key_takes_any_key_format,
            stderr_set_up, stderr_tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
