/* The ledger's own WAL fills the disk: somebody reads the ledger in one long transaction. */
#include "support_fault_vfs.h"
#include "support_ledger.h"

#include "base/log.h"
#include "base/wait.h"
#include "job/runtime/runtime.h"
#include "ledger/ledger_internal.h"

#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <cmocka.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

enum { ROOM_BYTES = 2 * 1024 * 1024, WRITES = 250, PAUSES_MAX = 5 };

struct reader {
    pid_t pid;
    int end; /* closed: the reader ends */
    int pauses;
};

/* Another process that has a read transaction open. */
static void reader_begin(struct reader *reader)
{
    int ready[2];
    int end[2];
    char byte;

    assert_int_equal(pipe(ready), 0);
    assert_int_equal(pipe(end), 0);
    reader->pid = fork();
    if (reader->pid == 0) {
        sqlite3 *person = NULL;

        close(end[1]);
        sqlite3_open(place.path, &person);
        sqlite3_exec(person, "BEGIN; SELECT count(*) FROM mine", NULL, NULL, NULL);
        (void)!write(ready[1], "x", 1);
        (void)!read(end[0], &byte, 1);
        _exit(0);
    }
    reader->end = end[1];
    close(end[0]);
    assert_int_equal(read(ready[0], &byte, 1), 1);
    close(ready[0]);
    close(ready[1]);
}

static void reader_end(const struct reader *reader)
{
    close(reader->end);
    assert_int_equal(waitpid(reader->pid, NULL, 0), reader->pid);
}

/* Does what the job asks for, and frees no room. */
static void end_the_reader_that_is_named(void *arg)
{
    struct reader *reader = arg;
    char command[32];

    assert_true(++reader->pauses < PAUSES_MAX);
    if (reader->pauses == 1) {
        snprintf(command, sizeof(command), "or: kill %ld", (long)reader->pid);
        if (strstr(wait_reason(), command) == NULL) {
            fail_msg("'%s' isn't in: %s", command, wait_reason());
        }
        reader_end(reader);
    }
}

static bool write_one(void *arg, struct err *err)
{
    return ledger_exec(
        arg, "REPLACE INTO mine SELECT 1 + max(at) % 20, max(at) + 1, zeroblob(20000) FROM mine",
        err);
}

static void a_wal_that_has_filled_the_disk_is_emptied_when_its_reader_ends(void **state)
{
    struct reader reader = {0};
    const struct loop_task task = {
        .name = "person", .alive = end_the_reader_that_is_named, .arg = &reader};
    struct runtime runtime = {0};
    struct err err = {0};

    (void)state;
    fault_vfs_install();
    runtime.ledger = must_open(&place);
    must(ledger_exec(runtime.ledger,
                     "CREATE TABLE mine (id INTEGER PRIMARY KEY, at, bytes);"
                     "INSERT INTO mine VALUES (0, 0, NULL)",
                     &err));
    reader_begin(&reader);
    loop_add(&runtime.loop, &task);
    fault_vfs_leave_room(ROOM_BYTES);
    for (int i = 0; i < WRITES; i++) { /* 5 MB */
        must(runtime_transaction(&runtime, write_one, runtime.ledger, &err));
    }
    assert_true(reader.pauses > 0);
    assert_int_equal(ask_integer(&place, "SELECT max(at) FROM mine"), WRITES);
    ledger_close(runtime.ledger);
    fault_vfs_leave_room(INT64_MAX);
    fault_vfs_remove();
}

/* A large WAL is told once, so it must go when its reader does, not after the next 8 MiB. */
static void a_copy_that_a_reader_held_up_is_tried_again_soon(void **state)
{
    struct ledger *ledger = must_open(&place);
    struct reader reader;
    struct err err = {0};

    (void)state;
    must(ledger_exec(ledger, "CREATE TABLE mine (bytes)", &err));
    reader_begin(&reader);
    for (int i = 0; i < 12; i++) {
        must(ledger_exec(ledger, "INSERT INTO mine VALUES (zeroblob(1000000))", &err));
    }
    ledger_checkpoint_wal(ledger);
    reader_end(&reader);
    usleep(1200000);
    ledger_checkpoint_wal(ledger);
    must(ledger_exec(ledger, "DELETE FROM mine WHERE rowid = 1", &err));
    assert_in_range(ledger->wal_pages, 1, 1000); /* 12 MB would be 2900 */
    ledger_close(ledger);
}

/* As if the pause after the last try were over. */
static int64_t shrunk_wal_bytes(struct ledger *ledger)
{
    ledger->wal_again_ms = 0;
    ledger_shrink_wal(ledger);
    return ledger_wal_bytes(ledger);
}

/* The others end their transactions only after the call, so a wait for them would never end. */
static void a_large_wal_shrinks_once_nobody_is_in_the_way(void **state)
{
    struct ledger *ledger = must_open(&place);
    sqlite3 *person = NULL;
    struct err err = {0};
    int64_t bytes;

    (void)state;
    must(ledger_exec(ledger, "CREATE TABLE mine AS SELECT zeroblob(20000000) AS bytes", &err));
    assert_int_equal(sqlite3_open(place.path, &person), SQLITE_OK);
    assert_int_equal(sqlite3_exec(person, "BEGIN; SELECT 1 FROM mine", NULL, NULL, NULL),
                     SQLITE_OK);
    bytes = shrunk_wal_bytes(ledger);
    assert_true(bytes > 20000000);
    assert_int_equal(shrunk_wal_bytes(ledger), bytes); /* further tries add nothing */
    assert_int_equal(sqlite3_exec(person, "COMMIT; BEGIN IMMEDIATE", NULL, NULL, NULL), SQLITE_OK);
    assert_int_equal(shrunk_wal_bytes(ledger), bytes);
    assert_int_equal(
        sqlite3_exec(person, "INSERT INTO mine VALUES ('x'); COMMIT", NULL, NULL, NULL), SQLITE_OK);
    sqlite3_close(person);
    assert_int_equal(shrunk_wal_bytes(ledger), 16 * 1024 * 1024);
    shrunk_wal_bytes(ledger);
    assert_int_equal(ledger->wal_again_ms, 0); /* it hasn't tried again */
    assert_int_equal(ask_integer(&place, "SELECT sum(length(bytes)) FROM mine"), 20000001);
    ledger_close(ledger);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(
            a_wal_that_has_filled_the_disk_is_emptied_when_its_reader_ends, place_setup,
            place_teardown),
        cmocka_unit_test_setup_teardown(a_copy_that_a_reader_held_up_is_tried_again_soon,
                                        place_setup, place_teardown),
        cmocka_unit_test_setup_teardown(a_large_wal_shrinks_once_nobody_is_in_the_way, place_setup,
                                        place_teardown),
    };

    log_set_level(LOG_ERROR);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
