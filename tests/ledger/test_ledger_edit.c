/* What oncesink-recover does to a ledger leaves it sound. A backup is complete, a single file, and
 * never replaces another file. */
#include "support_ledger.h"

#include "ledger/ledger_edit.h"
#include "ledger/ledger_verify.h"

#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <cmocka.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { PARTITIONS = 2 };

static void plan(struct ledger *ledger, int64_t number, int64_t from)
{
    struct batch batch;

    sample_batch(&batch, number, PARTITIONS, from, 100);
    must_plan(ledger, &batch);
    batch_deinit(&batch);
}

static void settle(struct ledger *ledger, int64_t number, int64_t from)
{
    struct batch batch;

    sample_batch(&batch, number, PARTITIONS, from, 100);
    must_settle(ledger, &batch);
    batch_deinit(&batch);
}

/* Batch 1 settled, batch 2 in doubt. */
static struct ledger *live(void)
{
    struct ledger *ledger = with_inputs(PARTITIONS);

    plan(ledger, 1, 0);
    settle(ledger, 1, 0);
    plan(ledger, 2, 100);
    return ledger;
}

static void on_finding(void *arg, const char *check, const char *finding, const char *json)
{
    (void)arg;
    (void)json;
    print_error("%s: %s\n", check, finding);
}

static void assert_sound(const char *path)
{
    struct ledger *reader = NULL;
    struct err err = {0};
    int64_t count = -1;

    must(ledger_open_to_read(path, &reader, &err));
    must(ledger_verify(reader, on_finding, NULL, &count, &err));
    ledger_close(reader);
    assert_int_equal(count, 0);
}

static void move_inputs(struct ledger *ledger, int64_t to)
{
    struct ledger_input input = {.topic = (char *)(uintptr_t)"a", .next_offset = to};
    struct err err = {0};

    input.leader_epoch = -1;
    for (input.partition = 0; input.partition < PARTITIONS; input.partition++) {
        must(ledger_input_put(ledger, &input, &err));
    }
}

static void numbers_go_on_behind_what_another_process_settled(void **state)
{
    struct ledger *ledger = live();
    struct err err = {0};
    struct batch batch;
    bool found;

    (void)state;
    must(ledger_knows_incarnation(ledger, "0000000b", &found, &err));
    assert_false(found);
    must(ledger_begin(ledger, &err));
    must(ledger_learn_incarnation(ledger, "0000000b", 5, &err));
    must(ledger_learn_incarnation(ledger, "0000000b", 6, &err));
    must(ledger_renumber(ledger, 7, &err));
    move_inputs(ledger, 700);
    must(ledger_commit(ledger, &err));
    assert_sound(place.path);
    must(ledger_unsettled(ledger, &batch, &found, &err));
    assert_false(found);
    must(ledger_knows_incarnation(ledger, "0000000b", &found, &err));
    assert_true(found);
    plan(ledger, 8, 700);
    assert_sound(place.path);
    settle(ledger, 8, 700);
    assert_sound(place.path);
    ledger_close(ledger);
    ledger = must_open(&place);
    assert_int_equal(ask_integer(&place, "SELECT batch FROM oncesink_ledger"), 8);
    assert_int_equal(ask_integer(&place, "SELECT starts FROM totals"), 1);
    ledger_close(ledger);
}

static void a_batch_in_doubt_alone_is_dropped_and_planned_anew(void **state)
{
    struct ledger *ledger = live();
    struct err err = {0};

    (void)state;
    must(ledger_begin(ledger, &err));
    must(ledger_renumber(ledger, 1, &err));
    must(ledger_commit(ledger, &err));
    assert_sound(place.path);
    assert_int_equal(ask_integer(&place, "SELECT max(batch) FROM oncesink_batch"), 1);
    plan(ledger, 2, 100);
    settle(ledger, 2, 100);
    assert_sound(place.path);
    ledger_close(ledger);
}

static void a_staged_batch_in_doubt_is_kept_under_another_number(void **state)
{
    struct ledger *ledger = live();
    struct batch batch;
    struct batch found;
    struct progress progress = {
        .topic = (char *)(uintptr_t)"out", .partition = 1, .offset = 6, .records = 4};
    struct err err = {0};
    bool in_doubt = false;

    (void)state;
    settle(ledger, 2, 100);
    sample_batch(&batch, 3, PARTITIONS, 200, 100);
    must_stage(ledger, &batch, 7);
    must(ledger_begin(ledger, &err));
    must(ledger_save_progress(ledger, &batch, &progress, 1, &err));
    must(ledger_commit(ledger, &err));
    assert_sound(place.path);
    must(ledger_unsettled(ledger, &found, &in_doubt, &err));
    assert_int_equal(found.progress_count, 1);
    assert_int_equal(found.progress[0].offset, 6);
    batch_deinit(&found);
    must(ledger_begin(ledger, &err));
    must(ledger_renumber_in_doubt(ledger, 9, &err));
    must(ledger_commit(ledger, &err));
    assert_sound(place.path);
    ledger_close(ledger);
    ledger = must_open(&place);
    must(ledger_unsettled(ledger, &found, &in_doubt, &err));
    assert_true(in_doubt && found.is_staged);
    assert_int_equal(found.number, 9);
    assert_int_equal(found.range_count, PARTITIONS);
    assert_int_equal(found.ranges[1].from, 200);
    assert_int_equal(found.set_aside_count, 1);
    assert_int_equal(found.progress_count, 0);
    assert_int_equal(found.sql.run_ms, 3);
    assert_int_equal(ask_integer(&place, "SELECT records FROM oncesink_outbox"), 7);
    batch_deinit(&found);
    batch_deinit(&batch);
    ledger_close(ledger);
}

static void a_job_begins_anew_with_a_staged_batch_under_way(void **state)
{
    struct ledger *ledger = live();
    struct batch batch;
    struct err err = {0};
    bool anew;

    (void)state;
    settle(ledger, 2, 100);
    sample_batch(&batch, 3, PARTITIONS, 200, 100);
    must_stage(ledger, &batch, 7);
    must(ledger_has_begun_anew(ledger, &anew, &err));
    assert_false(anew);
    must(ledger_begin(ledger, &err));
    must(ledger_begin_anew(ledger, &err));
    move_inputs(ledger, 0);
    must(ledger_commit(ledger, &err));
    assert_sound(place.path);
    must(ledger_has_begun_anew(ledger, &anew, &err));
    assert_true(anew);
    assert_int_equal(ask_integer(&place, "SELECT count(*) FROM oncesink_set_aside"), 0);
    must(ledger_prune(ledger, 1, &err));
    assert_sound(place.path); /* it still knows which batches are gone */
    plan(ledger, 4, 0);
    settle(ledger, 4, 0);
    assert_sound(place.path);
    batch_deinit(&batch);
    ledger_close(ledger);
}

static void what_was_rolled_back_was_not_done(void **state)
{
    struct ledger *ledger = live();
    struct err err = {0};

    (void)state;
    must(ledger_begin(ledger, &err));
    must(ledger_renumber(ledger, 7, &err));
    ledger_rollback(ledger);
    assert_sound(place.path);
    settle(ledger, 2, 100);
    assert_sound(place.path);
    ledger_close(ledger);
}

static void a_lost_ledger_keeps_its_uuid(void **state)
{
    static const char UUID[] = "0123456789abcdef0123456789abcdef";
    const struct ledger_options options = {
        .path = place.path, .job = "job", .create = true, .uuid = UUID};
    struct ledger *ledger = NULL;
    struct err err = {0};

    (void)state;
    must(ledger_open(&options, &ledger, &err));
    assert_string_equal(ledger_identity(ledger)->uuid, UUID);
    must(ledger_begin(ledger, &err));
    must(ledger_learn_incarnation(ledger, "0000000c", 5, &err));
    must(ledger_renumber(ledger, 4, &err));
    move_inputs(ledger, 50);
    must(ledger_commit(ledger, &err));
    plan(ledger, 5, 50);
    assert_sound(place.path);
    ledger_close(ledger);
}

static void a_backup_is_one_file_and_whole(void **state)
{
    struct ledger *ledger = live();
    struct err err = {0};
    struct stat file;
    char copy[128];
    char beside[160];

    (void)state;
    snprintf(copy, sizeof(copy), "%s/copy.db", place.directory);
    must(ledger_backup(place.path, copy, &err));
    settle(ledger, 2, 100); /* the owner goes on, and the copy doesn't change */
    assert_int_equal(stat(copy, &file), 0);
    assert_int_equal(file.st_mode & 0777, 0640);
    snprintf(beside, sizeof(beside), "%s-wal", copy);
    assert_int_equal(access(beside, F_OK), -1);
    assert_sound(copy);
    assert_int_equal(access(beside, F_OK), -1);
    assert_false(ledger_backup(place.path, copy, &err));
    assert_int_equal(err.kind, ERR_USAGE);
    assert_sound(copy);
    ledger_close(ledger);
    must(rename(copy, place.path) == 0);
    ledger = must_open(&place);
    settle(ledger, 2, 100); /* the copy still has batch 2 in doubt */
    ledger_close(ledger);
}

static void a_backup_that_fails_leaves_nothing(void **state)
{
    struct ledger *ledger = live();
    struct err err = {0};
    char copy[128];

    (void)state;
    snprintf(copy, sizeof(copy), "%s/nowhere/copy.db", place.directory);
    assert_false(ledger_backup(place.path, copy, &err));
    assert_int_equal(err.kind, ERR_FAILED);
    assert_non_null(strstr(err.text, strerror(ENOENT)));
    assert_false(ledger_backup(copy, place.path, &err));
    assert_int_equal(err.kind, ERR_LEDGER);
    ledger_close(ledger);
}

static bool is_skipped(struct ledger *ledger, int64_t offset)
{
    const struct ledger_record record = {.topic = "a", .partition = 1, .offset = offset};
    bool skipped = false;
    struct err err = {0};

    must(ledger_is_skipped(ledger, &record, &skipped, &err));
    return skipped;
}

static void a_record_that_is_given_up_belongs_to_its_topic(void **state)
{
    const struct ledger_record record = {.topic = "a", .partition = 1, .offset = 150};
    struct ledger_input again = {
        .topic = (char *)(uintptr_t)"a", .topic_id = "another", .partition = 1};
    struct ledger *ledger = live();
    struct err err = {0};

    (void)state;
    assert_false(is_skipped(ledger, 150));
    must(ledger_begin(ledger, &err));
    must(ledger_skip_put(ledger, &record, "too large", 5000, &err));
    must(ledger_skip_put(ledger, &record, "much too large", 6000, &err));
    must(ledger_commit(ledger, &err));
    assert_true(is_skipped(ledger, 150));
    assert_false(is_skipped(ledger, 151));
    must(ledger_begin(ledger, &err));
    must(ledger_input_put(ledger, &again, &err));
    must(ledger_commit(ledger, &err));
    assert_false(is_skipped(ledger, 150));
    ledger_close(ledger);
}

static void each_side_has_its_cluster(void **state)
{
    struct ledger *ledger = live();
    char id[CLUSTER_ID_SIZE];
    struct err err = {0};

    (void)state;
    must(ledger_cluster_load(ledger, SIDE_OUTPUTS, id, &err));
    assert_string_equal(id, "");
    must(ledger_begin(ledger, &err));
    must(ledger_cluster_put(ledger, SIDE_INPUTS, "paris", &err));
    must(ledger_cluster_put(ledger, SIDE_OUTPUTS, "rome", &err));
    must(ledger_cluster_put(ledger, SIDE_OUTPUTS, "berlin", &err));
    must(ledger_commit(ledger, &err));
    must(ledger_cluster_load(ledger, SIDE_INPUTS, id, &err));
    assert_string_equal(id, "paris");
    must(ledger_cluster_load(ledger, SIDE_OUTPUTS, id, &err));
    assert_string_equal(id, "berlin");
    ledger_close(ledger);
}

static int64_t lost_until(struct ledger *ledger)
{
    struct ledger_inputs inputs;
    struct err err = {0};
    int64_t until;

    must(ledger_inputs_load(ledger, &inputs, &err));
    assert_int_equal(inputs.items[0].lost_until, 0);
    until = inputs.items[1].lost_until;
    ledger_inputs_deinit(&inputs);
    return until;
}

static void an_accepted_loss_belongs_to_these_offsets_of_this_topic(void **state)
{
    struct ledger_input input = {.topic = (char *)(uintptr_t)"a",
                                 .topic_id = "an id that is learnt",
                                 .partition = 1,
                                 .next_offset = 100};
    struct ledger *ledger = live();
    struct ledger_inputs inputs;
    struct err err = {0};

    (void)state;
    must(ledger_begin(ledger, &err));
    must(ledger_input_loss_accept(ledger, "a", 1, 150, &err));
    must(ledger_input_loss_accept(ledger, "a", 1, 120, &err));
    must(ledger_commit(ledger, &err));
    assert_int_equal(lost_until(ledger), 150);
    settle(ledger, 2, 100);
    assert_int_equal(lost_until(ledger), 150);
    must(ledger_begin(ledger, &err));
    must(ledger_input_put(ledger, &input, &err)); /* forget, rewind */
    must(ledger_commit(ledger, &err));
    assert_int_equal(lost_until(ledger), 0);
    must(ledger_inputs_load(ledger, &inputs, &err));
    assert_int_equal(inputs.items[1].end_offset, -1); /* it was the other topic's */
    ledger_inputs_deinit(&inputs);
    ledger_close(ledger);
}

static void assert_sent_again_after(struct ledger *ledger, int64_t offset, int64_t wanted)
{
    struct err err = {0};
    int64_t batch = -1;

    must(ledger_sent_again_after(ledger, "a", 1, offset, &batch, &err));
    assert_int_equal(batch, wanted);
}

static void a_ledger_without_batches_says_so(void **state)
{
    struct ledger *ledger = with_inputs(PARTITIONS);
    int64_t offset;
    struct err err = {0};

    (void)state;
    assert_false(ledger_batch_began(ledger, 1, &(struct ledger_input){0}, &offset, &err));
    assert_string_equal(err.text, "the ledger has no batch");
    ledger_close(ledger);
}

static void what_is_rewound_is_still_the_same_topic(void **state)
{
    struct ledger_input input = {
        .topic = (char *)(uintptr_t)"a", .partition = 1, .next_offset = 100, .leader_epoch = -1};
    struct ledger *ledger = live();
    struct ledger_beginning began;
    int64_t offset = -1;
    struct err err = {0};

    (void)state;
    settle(ledger, 2, 100);
    must(ledger_batch_began(ledger, 2, &input, &offset, &err));
    assert_int_equal(offset, 100);
    assert_false(ledger_batch_began(ledger, 3, &input, &offset, &err));
    assert_int_equal(err.kind, ERR_USAGE);
    must(ledger_begin(ledger, &err));
    must(ledger_input_move(ledger, &input, &err));
    must(ledger_commit(ledger, &err));
    must(ledger_input_began(ledger, &input, &began, &err));
    assert_int_equal(began.offset, 0);
    assert_int_equal(began.after_batch, 0);
    assert_sent_again_after(ledger, 99, 0);
    assert_sent_again_after(ledger, 100, 2);
    assert_sound(place.path);
    input.next_offset = 0;
    must(ledger_begin(ledger, &err));
    must(ledger_input_put(ledger, &input, &err)); /* oncesink-recover forget */
    must(ledger_commit(ledger, &err));
    must(ledger_input_began(ledger, &input, &began, &err));
    assert_int_equal(began.after_batch, 2);
    assert_sent_again_after(ledger, 99, 2);
    must(ledger_batch_began(ledger, 2, &input, &offset, &err));
    assert_int_equal(offset, 0);
    ledger_close(ledger);
}

static void only_an_output_with_duplicates_may_be_unordered(void **state)
{
    const struct ledger_doubles doubles = {.topic = "out", .partition = 1, .records = 3};
    struct ledger *ledger = live();
    struct ledger_outputs outputs;
    struct err err = {0};

    (void)state;
    tell(&place, "REPLACE INTO oncesink_output (topic, partition, next_offset, refreshed_wall_ms) "
                 "VALUES ('out', 0, 5, 0), ('out', 1, 5, 0)");
    must(ledger_doubled(ledger, &doubles, 0, "any words", &err));
    must(ledger_event(ledger, EVENT_OPERATOR, 0, 0, &err, "out[0] is only named"));
    must(ledger_outputs_load(ledger, &outputs, &err));
    assert_false(outputs.items[ledger_outputs_find(&outputs, "out", 0)].may_be_unordered);
    assert_true(outputs.items[ledger_outputs_find(&outputs, "out", 1)].may_be_unordered);
    ledger_outputs_deinit(&outputs);
    ledger_close(ledger);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(numbers_go_on_behind_what_another_process_settled,
                                        place_setup, place_teardown),
        cmocka_unit_test_setup_teardown(a_batch_in_doubt_alone_is_dropped_and_planned_anew,
                                        place_setup, place_teardown),
        cmocka_unit_test_setup_teardown(a_staged_batch_in_doubt_is_kept_under_another_number,
                                        place_setup, place_teardown),
        cmocka_unit_test_setup_teardown(a_job_begins_anew_with_a_staged_batch_under_way,
                                        place_setup, place_teardown),
        cmocka_unit_test_setup_teardown(what_was_rolled_back_was_not_done, place_setup,
                                        place_teardown),
        cmocka_unit_test_setup_teardown(a_lost_ledger_keeps_its_uuid, place_setup, place_teardown),
        cmocka_unit_test_setup_teardown(a_backup_is_one_file_and_whole, place_setup,
                                        place_teardown),
        cmocka_unit_test_setup_teardown(a_record_that_is_given_up_belongs_to_its_topic, place_setup,
                                        place_teardown),
        cmocka_unit_test_setup_teardown(each_side_has_its_cluster, place_setup, place_teardown),
        cmocka_unit_test_setup_teardown(an_accepted_loss_belongs_to_these_offsets_of_this_topic,
                                        place_setup, place_teardown),
        cmocka_unit_test_setup_teardown(a_ledger_without_batches_says_so, place_setup,
                                        place_teardown),
        cmocka_unit_test_setup_teardown(what_is_rewound_is_still_the_same_topic, place_setup,
                                        place_teardown),
        cmocka_unit_test_setup_teardown(only_an_output_with_duplicates_may_be_unordered,
                                        place_setup, place_teardown),
        cmocka_unit_test_setup_teardown(a_backup_that_fails_leaves_nothing, place_setup,
                                        place_teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
