/* SQLite's temporary files under the ledger's VFS: they hold what was written, a sort writes them
 * in large pieces, and a write that fails is never lost. */
#include "support_fault_vfs.h"
#include "support_ledger.h"

#include "ledger/ledger_internal.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

enum { FILE_BYTES = 400000, STEPS = 5000, ROWS = 10000, SORTED_PAGES = ROWS * 200 / 4096 };

enum { MIB = 1 << 20 };

/* Two megabytes to sort: the numbers below ROWS, shuffled. */
static const char SORT[] =
    "WITH RECURSIVE n(i) AS (VALUES (0) UNION ALL SELECT i + 1 FROM n WHERE i < 9999) "
    "SELECT printf('%0200d', i * 7919 % 10000) FROM n ORDER BY 1";

static struct ledger *ledger;

static int setup(void **state)
{
    (void)state;
    fault_vfs_install();
    place_make(&place);
    ledger = must_open(&place);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    sqlite3_hard_heap_limit64(0);
    ledger_close(ledger);
    place_remove(&place);
    fault_vfs_remove();
    return 0;
}

static int draw(unsigned *seed, int below)
{
    return rand_r(seed) % below;
}

/* A step is mostly a write behind the last one, as a sort makes them. */
static void a_file_holds_what_was_written(void **state)
{
    static char model[2 * FILE_BYTES];
    static char found[2 * FILE_BYTES];
    const int flags = SQLITE_OPEN_TEMP_JOURNAL | SQLITE_OPEN_DELETEONCLOSE | SQLITE_OPEN_CREATE |
                      SQLITE_OPEN_READWRITE | SQLITE_OPEN_EXCLUSIVE;
    sqlite3_vfs *vfs = NULL;
    sqlite3_file *file;
    sqlite3_int64 told = 0;
    unsigned seed = 1;
    int end = 0;
    int at = 0;

    (void)state;
    sqlite3_file_control(ledger->db, "main", SQLITE_FCNTL_VFS_POINTER, (void *)&vfs);
    file = calloc(1, (size_t)vfs->szOsFile);
    assert_int_equal(vfs->xOpen(vfs, NULL, file, flags, NULL), SQLITE_OK);
    for (int step = 0; step < STEPS; step++) {
        int kind = draw(&seed, 40);
        int size = 1 + draw(&seed, draw(&seed, 20) == 0 ? 100000 : 8192);

        if (step == STEPS / 2) {
            sqlite3_hard_heap_limit64(MIB); /* the file may keep two pieces more */
        }
        if ((kind == 0 || kind == 4) && end > 0) {
            int from = kind == 0 ? 0 : draw(&seed, end);

            assert_int_equal(file->pMethods->xRead(file, found, end - from, from), SQLITE_OK);
            assert_memory_equal(found, model + from, (size_t)(end - from));
        } else if (kind == 1) {
            assert_int_equal(file->pMethods->xFileSize(file, &told), SQLITE_OK);
            assert_int_equal(told, end);
        } else if (kind == 2 || end > FILE_BYTES) {
            at = end = draw(&seed, end + 1);
            assert_int_equal(file->pMethods->xTruncate(file, end), SQLITE_OK);
        } else {
            at = kind == 3 ? draw(&seed, end + 1) : at;
            memset(model + at, step, (size_t)size);
            assert_int_equal(file->pMethods->xWrite(file, model + at, size, at), SQLITE_OK);
            at += size;
            end = at > end ? at : end;
        }
    }
    assert_int_equal(file->pMethods->xClose(file), SQLITE_OK);
    free(file);
}

/* SQLITE_DONE, or why the sort has failed. Every row that it gives is the right one. */
static int sort(void)
{
    sqlite3_stmt *rows = NULL;
    int count = 0;
    int code;

    assert_int_equal(sqlite3_prepare_v2(ledger->db, SORT, -1, &rows, NULL), SQLITE_OK);
    while ((code = sqlite3_step(rows)) == SQLITE_ROW) {
        assert_int_equal(sqlite3_column_int(rows, 0), count++);
    }
    sqlite3_finalize(rows);
    assert_true(code != SQLITE_DONE || count == ROWS);
    return code;
}

/* A write that has failed once may be made again, so the sort may end well. */
static void a_sort_takes_few_writes_and_is_right_or_fails(void **state)
{
    unsigned nth = 0;
    bool fired = true;

    (void)state;
    while (fired) {
        struct fault_plan plan = {.calls = FAULT_WRITE, .kind = FAULT_TORN, .nth = ++nth};
        int code;

        fault_vfs_arm(&plan);
        code = sort();
        assert_true(code == SQLITE_DONE || code == SQLITE_IOERR_WRITE);
        fault_vfs_disarm();

        plan.kind = FAULT_DISK_FULL;
        plan.lasting = true;
        fault_vfs_arm(&plan);
        code = sort();
        fired = fault_vfs_disarm();
        assert_int_equal(code, fired ? SQLITE_FULL : SQLITE_DONE);
    }
    assert_in_range(nth, SORTED_PAGES / 20, SORTED_PAGES / 10);
}

static int sort_on_full_disk(void)
{
    int code;

    fault_vfs_arm(&(struct fault_plan){
        .calls = FAULT_WRITE, .kind = FAULT_DISK_FULL, .nth = 1, .lasting = true});
    code = sort();
    fault_vfs_disarm();
    return code;
}

static void all_sorts_together_keep_an_eighth_of_the_memory_limit(void **state)
{
    sqlite3_stmt *other = NULL;

    (void)state;
    sqlite3_hard_heap_limit64(24 * MIB); /* enough for one, and not for two */
    assert_int_equal(sort_on_full_disk(), SQLITE_DONE);

    assert_int_equal(sqlite3_prepare_v2(ledger->db, SORT, -1, &other, NULL), SQLITE_OK);
    assert_int_equal(sqlite3_step(other), SQLITE_ROW);
    assert_int_equal(sort(), SQLITE_DONE);
    assert_int_equal(sort_on_full_disk(), SQLITE_FULL);

    sqlite3_finalize(other);
    assert_int_equal(sort_on_full_disk(), SQLITE_DONE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_file_holds_what_was_written, setup, teardown),
        cmocka_unit_test_setup_teardown(all_sorts_together_keep_an_eighth_of_the_memory_limit,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(a_sort_takes_few_writes_and_is_right_or_fails, setup,
                                        teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
