/* Whose fault a refused row is. One struct row serves all records of a run. */
#include "table/row/row.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

/* A missing table's records don't pass row_make, which would reset the row. */
static void a_schema_id_is_the_record_s_fault_also_after_a_fault_of_another_table(void **state)
{
    const struct change_part value = {.text = {.at = "\0\0\0\0\1", .size = 5}};
    struct row row = {0};

    (void)state;
    row_refuse_table(&row, "another table has no primary key");
    assert_true(row_refuse_schema_id(&row, &value, "value"));
    assert_string_equal(
        row.fault, "value: begins with a schema registry's id: value.format = registry reads it");
    assert_false(row.is_table_fault);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_schema_id_is_the_record_s_fault_also_after_a_fault_of_another_table),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
