/* The ledgers in tests/releases, which earlier releases have left, some of them by a kill in the
 * middle of a batch: each is opened whole, also when a person has worked in the file. */
#include "ledger/ledger_verify.h"
#include "support_ledger.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static const struct release {
    const char *ledger;
    const char *uuid;
    int64_t batch, settled;
    int64_t records;    /* in all */
    int64_t next;       /* the sum of the inputs' next offsets */
    const char *places; /* of the outputs, by topic and partition */
    int64_t planned;    /* in doubt; 0 = nothing is */
} RELEASES[] = {
    {"settled", "8c57277dcbec9077ac0f037de89cc314", 4, 4, 1201, 1201, "450,450,1,150,150", 0},
    {"in-doubt-headers", "c1daed9466c032cf4a01142242aa8758", 2, 1, 600, 600, "150,4629,150,150",
     12000},
    {"in-doubt-positions", "a63a44b57223c45218a1afc25049b9a3", 2, 1, 600, 600, "151,4825,150,150",
     12000},
    {"in-doubt-transactional", "58aeed7a554242c5eb2b95b8c2a368d9", 2, 1, 600, 600,
     "8111,9499,150,150", 60000},
    {"in-doubt-set-aside", "a47817edf0cf5a55edea2211d935997f", 2, 1, 600, 600, "0,150,150,150,150",
     3000},
};
enum { RELEASE_COUNT = sizeof(RELEASES) / sizeof(RELEASES[0]) };

static void unpack(const struct release *release)
{
    char command[1024];

    snprintf(command, sizeof(command),
             "cd '%.*s/../releases/0.1/ledgers' && rm -f '%s'* && gzip -dc %s.db.gz >'%s' && "
             "if [ -f %s.db-wal.gz ]; then gzip -dc %s.db-wal.gz >'%s-wal'; fi",
             (int)(strrchr(__FILE__, '/') - __FILE__), __FILE__, place.path, release->ledger,
             place.path, release->ledger, release->ledger, place.path);
    assert_int_equal(system(command), 0); /* NOLINT(*-env33-c,*-command-processor) */
}

static void fail_of(void *arg, const char *check, const char *finding, const char *json)
{
    const struct release *release = arg;

    (void)json;
    print_error("%s: %s: %s\n", release->ledger, check, finding);
}

static void verify(const struct release *release)
{
    struct ledger *reader = NULL;
    struct err err = {0};
    int64_t count;

    must(ledger_open_to_read(place.path, &reader, &err));
    must(ledger_verify(reader, fail_of, (void *)(uintptr_t)release, &count, &err));
    assert_int_equal(count, 0);
    ledger_close(reader);
}

/* The batch in doubt, with its definition and what was stored while it was delivered. */
static void load_unsettled(struct ledger *ledger, const struct release *release)
{
    struct batch batch = {0};
    bool found;
    struct err err = {0};

    must(ledger_unsettled(ledger, &batch, &found, &err));
    assert_int_equal(found, release->planned > 0);
    if (found) {
        assert_int_equal(batch_planned(&batch), release->planned);
    }
    batch_deinit(&batch);
}

static void open_whole(const struct release *release)
{
    struct ledger *ledger = NULL;
    struct err err = {0};
    char job[64];
    char text[128];
    const struct ledger_options options = {.path = place.path, .job = job, .create = true};

    snprintf(job, sizeof(job), "sample-%s", release->ledger);
    must(ledger_open(&options, &ledger, &err));
    assert_string_equal(ledger_identity(ledger)->uuid, release->uuid);
    assert_int_equal(ledger_identity(ledger)->batch, release->batch);
    assert_int_equal(ledger_identity(ledger)->settled, release->settled);
    assert_string_equal(ledger_identity(ledger)->codec, "none");
    assert_int_equal(ask_integer(&place, "SELECT records FROM totals"), release->records);
    assert_int_equal(ask_integer(&place, "SELECT sum(next_offset) FROM lag"), release->next);
    assert_int_equal(ask_integer(&place, "SELECT coalesce(sum(planned), 0) FROM in_doubt"),
                     release->planned);
    ask_text(&place, "SELECT group_concat(next_offset) FROM oncesink_output", text, sizeof(text));
    assert_string_equal(text, release->places);
    load_unsettled(ledger, release);
    verify(release);
    must_start(ledger, "0000000a");
    ledger_close(ledger);
}

static void each_ledger_of_an_earlier_release_is_opened_whole(void **state)
{
    (void)state;
    for (size_t i = 0; i < RELEASE_COUNT; i++) {
        unpack(&RELEASES[i]);
        open_whole(&RELEASES[i]);
    }
}

/* Views of tables that are gone since, or were never there. And one of ours was dropped. */
static void a_persons_own_tables_and_views_are_in_nobodys_way(void **state)
{
    static const char PERSON[] =
        "CREATE TABLE notes (id INTEGER PRIMARY KEY, text TEXT);"
        "INSERT INTO notes (text) VALUES ('kept');"
        "CREATE VIEW where_is AS SELECT r.batch, o.topic, o.fence_offset FROM oncesink_batch_range "
        "r JOIN oncesink_batch_output o USING (batch);"
        "CREATE VIEW sent AS SELECT topic, records FROM oncesink_output;"
        "CREATE VIEW gone AS SELECT * FROM never_there;"
        "CREATE VIEW last AS SELECT * FROM batches LIMIT 1;"
        "CREATE INDEX by_records ON oncesink_output (records);"
        "CREATE TRIGGER noted AFTER UPDATE ON oncesink_output BEGIN "
        "INSERT INTO notes (text) VALUES (NEW.records); END;"
        "DROP VIEW lag;";

    (void)state;
    for (size_t i = 0; i < RELEASE_COUNT; i++) {
        unpack(&RELEASES[i]);
        tell(&place, PERSON);
        open_whole(&RELEASES[i]);
        assert_int_equal(ask_integer(&place, "SELECT count(*) FROM notes WHERE text = 'kept'"), 1);
        assert_int_equal(ask_integer(&place, "SELECT count(*) FROM sqlite_schema WHERE name IN "
                                             "('where_is', 'sent', 'gone', 'last')"),
                         4);
        assert_int_equal(ask_integer(&place, "SELECT batch FROM last"), RELEASES[i].batch);
    }
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, place_setup, place_teardown)
    const struct CMUnitTest tests[] = {
        TEST(each_ledger_of_an_earlier_release_is_opened_whole),
        TEST(a_persons_own_tables_and_views_are_in_nobodys_way),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
