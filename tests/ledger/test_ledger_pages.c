/* A replica in memory gets the ledger's pages, and a file is restored from them. */
#include "support_ledger.h"

#include "base/mem.h"
#include "ledger/ledger_cache.h"
#include "ledger/ledger_file.h"
#include "ledger/ledger_pages.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

enum { PAGE_BYTES = 4096, ROUNDS = 300 };

struct copy {
    struct ledger_replica replica;
    struct ledger_head head;
    char *pages;
    int sends;
    size_t last_count;
    int failures;   /* so many sends fail next */
    bool is_mended; /* … and are tried again */
};

static bool copy_send(void *arg, const struct ledger_changes *changes, struct err *err)
{
    struct copy *copy = arg;
    char page[PAGE_BYTES];
    uint32_t number;

    if (copy->failures > 0) {
        copy->failures--;
        return err_set(err, ERR_RESTART, 0, "the replica is away");
    }
    copy->pages = mem_grow(copy->pages, changes->head.pages, PAGE_BYTES);
    for (size_t i = 0; i < changes->count; i++) {
        if (!ledger_changes_read(changes, i, &number, page, err)) {
            return false;
        }
        memcpy(copy->pages + (size_t)(number - 1) * PAGE_BYTES, page, PAGE_BYTES);
    }
    copy->head = changes->head;
    copy->last_count = changes->count;
    copy->sends++;
    return true;
}

static bool copy_mend(void *arg, struct err *err)
{
    (void)err;
    return ((struct copy *)arg)->is_mended;
}

static void copy_wait(void *arg, int64_t waited_ms)
{
    (void)arg;
    (void)waited_ms;
}

static struct ledger *with_copy(struct copy *copy)
{
    struct ledger *ledger = with_inputs(1);
    struct err err;

    tell(&place, "CREATE TABLE notes (n INTEGER, b BLOB)");
    *copy = (struct copy){.replica = {copy_send,
                                      copy_mend,
                                      copy_wait,
                                      copy,
                                      "t",
                                      {"11111111111111111111111111111111", 0},
                                      0}};
    must(ledger_pages_follow(ledger, &copy->replica, &err));
    must(ledger_pages_sync(ledger, &err));
    return ledger;
}

static bool copy_restore(const struct copy *copy, const char *path, struct err *err)
{
    struct ledger_head head = copy->head;
    struct ledger_restore *restore = NULL;
    bool ok = ledger_restore_open(path, &restore, err);

    for (uint32_t page = head.pages; ok && page > 0; page--) {
        ok = ledger_restore_put(
            restore, page,
            (struct bytes){copy->pages + (size_t)(page - 1) * PAGE_BYTES, PAGE_BYTES}, err);
    }
    ask_text(&place, "SELECT job FROM oncesink_ledger", head.job, sizeof(head.job));
    ok = ok && ledger_restore_finish(restore, &head, err);
    ledger_restore_close(restore);
    return ok;
}

static void assert_copy_is_equal(const struct copy *copy)
{
    static const char CONTENT[] =
        "SELECT (SELECT count(*) FROM oncesink_event) * 1000000 + total(n) + total(length(b)) "
        "+ (SELECT count(*) FROM pragma_integrity_check WHERE integrity_check <> 'ok') FROM notes";
    struct place other;
    struct err err;

    place_make(&other);
    must(copy_restore(copy, other.path, &err));
    assert_int_equal(ask_integer(&other, CONTENT), ask_integer(&place, CONTENT));
    place_remove(&other);
}

static void commit_event(struct ledger *ledger, bool defers)
{
    struct err err;

    must(defers ? ledger_begin_unsynced(ledger, &err) : ledger_begin(ledger, &err));
    must(ledger_event(ledger, EVENT_OPERATOR, 0, 1, &err, "a note"));
    if (defers) {
        ledger_defer_sync(ledger);
    }
    must(ledger_commit(ledger, &err));
}

static void a_commit_sends_only_its_pages_and_an_idle_ledger_none(void **state)
{
    struct copy copy;
    struct ledger *ledger = with_copy(&copy);
    struct err err;

    (void)state;
    assert_int_equal(copy.last_count, copy.head.pages);
    commit_event(ledger, false);
    assert_in_range(copy.last_count, 2, 5);
    assert_int_equal(
        ask_integer(&place,
                    "SELECT timeline_commits * 10 + timeline_acknowledged FROM oncesink_ledger"),
        21);
    must(ledger_begin(ledger, &err) && ledger_commit(ledger, &err));
    ledger_pages_renew(ledger, false);
    ledger_close(ledger);
    assert_int_equal(copy.sends, 2);
    free(copy.pages);
}

/* K3, the pin; K4, other programs. They also act between a commit and its sync. */
static void the_replica_has_all_edits_whatever_others_checkpoint(void **state)
{
    static const char UNWRITTEN_PAGES[] = "PRAGMA secure_delete = OFF; BEGIN; "
                                          "INSERT INTO notes VALUES (0, randomblob(90000)); "
                                          "DELETE FROM notes WHERE n = 0; COMMIT";
    static const char *const EDITS[] = {
        "INSERT INTO notes VALUES (7, randomblob(30000))",
        "UPDATE notes SET n = n + 1",
        "DELETE FROM notes WHERE rowid % 2",
        UNWRITTEN_PAGES,
        "VACUUM",
        "PRAGMA busy_timeout = 0; PRAGMA wal_checkpoint(PASSIVE)",
        "PRAGMA busy_timeout = 0; PRAGMA wal_checkpoint(RESTART)",
        "PRAGMA busy_timeout = 0; PRAGMA wal_checkpoint(TRUNCATE)",
    };
    enum { EDIT_COUNT = sizeof(EDITS) / sizeof(EDITS[0]) };
    struct copy copy;
    struct ledger *ledger = with_copy(&copy);
    unsigned seed = 1;
    bool is_synced;
    struct err err;

    (void)state;
    for (int round = 0; round < ROUNDS; round++) {
        for (int steps = rand_r(&seed) % 6; steps > 0; steps--) {
            const int step = rand_r(&seed) % (EDIT_COUNT + 4);

            if (step < EDIT_COUNT) {
                tell(&place, EDITS[step]);
            } else if (step == EDIT_COUNT) {
                ledger_empty_wal(ledger);
            } else {
                commit_event(ledger, step > EDIT_COUNT + 1);
            }
        }
        ledger_pages_renew(ledger, false);
        must(ledger_synced(ledger, true, &is_synced, &err));
        assert_copy_is_equal(&copy);
    }
    ledger_close(ledger);
    free(copy.pages);
}

static void no_checkpoint_takes_the_frames_that_the_replica_lacks(void **state)
{
    struct copy copy;
    struct ledger *ledger = with_copy(&copy);
    bool is_synced;
    struct err err;

    (void)state;
    commit_event(ledger, true);
    tell(&place, "PRAGMA busy_timeout = 0; PRAGMA wal_checkpoint(TRUNCATE)");
    must(ledger_synced(ledger, true, &is_synced, &err));
    assert_copy_is_equal(&copy);
    assert_true(ledger_empty_wal(ledger));
    ledger_close(ledger);
    free(copy.pages);
}

static void a_failed_send_is_repeated_or_fails_every_later_call(void **state)
{
    struct copy copy;
    struct ledger *ledger = with_copy(&copy);
    struct err err;

    (void)state;
    copy.failures = 2;
    copy.is_mended = true;
    commit_event(ledger, false);
    assert_copy_is_equal(&copy);
    copy.failures = 1;
    copy.is_mended = false;
    assert_false(ledger_pages_sync(ledger, &err));
    assert_false(ledger_begin(ledger, &err));
    assert_int_equal(err.kind, ERR_RESTART);
    assert_int_equal(copy.sends, 2);
    ledger_close(ledger);
    free(copy.pages);
}

static void pages_that_are_not_the_heads_ledger_replace_no_file(void **state)
{
    struct copy copy;
    struct ledger *ledger = with_copy(&copy);
    struct err err;

    (void)state;
    commit_event(ledger, false);
    ledger_close(ledger);
    copy.head.timeline.commits++;
    assert_false(copy_restore(&copy, place.path, &err));
    memset(copy.pages, 'x', PAGE_BYTES);
    assert_false(copy_restore(&copy, place.path, &err));
    assert_int_equal(ask_integer(&place, "SELECT timeline_commits FROM oncesink_ledger"), 2);
    free(copy.pages);
}

/* K8, the last writer. */
static void only_a_later_incarnation_can_have_delivered_anothers_batch(void **state)
{
    static const char *const INCARNATIONS[] = {"aaaaaaaa", "bbbbbbbb", "cccccccc"};
    struct ledger *ledger = with_inputs(1);
    struct batch batch;
    struct err err;
    bool precedes;

    (void)state;
    must_start(ledger, INCARNATIONS[0]);
    must_start(ledger, INCARNATIONS[1]);
    sample_batch(&batch, 1, 1, 0, 100);
    must_plan(ledger, &batch);
    must_start(ledger, INCARNATIONS[2]);
    for (size_t i = 0; i < 3; i++) {
        must(ledger_incarnation_precedes(ledger, INCARNATIONS[i], 1, &precedes, &err));
        assert_int_equal(precedes, i == 0);
    }
    batch_deinit(&batch);
    ledger_close(ledger);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_commit_sends_only_its_pages_and_an_idle_ledger_none,
                                        place_setup, place_teardown),
        cmocka_unit_test_setup_teardown(the_replica_has_all_edits_whatever_others_checkpoint,
                                        place_setup, place_teardown),
        cmocka_unit_test_setup_teardown(a_failed_send_is_repeated_or_fails_every_later_call,
                                        place_setup, place_teardown),
        cmocka_unit_test_setup_teardown(pages_that_are_not_the_heads_ledger_replace_no_file,
                                        place_setup, place_teardown),
        cmocka_unit_test_setup_teardown(only_a_later_incarnation_can_have_delivered_anothers_batch,
                                        place_setup, place_teardown),
        cmocka_unit_test_setup_teardown(no_checkpoint_takes_the_frames_that_the_replica_lacks,
                                        place_setup, place_teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
