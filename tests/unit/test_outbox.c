/* An outbox as the ledger keeps it, and what becomes of it when input records are gone. */
#include "protocol/outbox.h"

#include "support_batch.h"

#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <cmocka.h>
#include <stdlib.h>
#include <string.h>

enum { FROM = 100, RECORDS = 10 };

static struct bytes text(const char *value)
{
    return (struct bytes){.at = value, .size = value == NULL ? -1 : (int64_t)strlen(value)};
}

/* Its values are those of the input, in order: a[0]@100, a[1]@100, a[0]@101, a[1]@101, … Its keys
 * are the pipeline's own. */
static void fill(struct outbox *outbox, const struct batch *batch)
{
    for (size_t i = 0; i < 2 * (size_t)RECORDS; i++) {
        struct outbox_record record = {
            .topic = outbox_topic(outbox, i % 2 == 0 ? "out" : "other"),
            .partition = 0,
            .key = text("key"),
            .value = text("value"),
            .headers = text(NULL),
            .timestamp_ms = batch->planned_wall_ms - (int64_t)i,
            .same = OUTBOX_VALUE,
            .range = (uint32_t)i % 2,
            .offset = FROM + (int64_t)i / 2,
        };

        outbox_add(outbox, &record);
    }
}

/* The outbox as it comes back from the ledger. */
static void stored(struct batch *batch, struct outbox *outbox_out)
{
    static const bool WHOLE[3];
    struct outbox outbox = {0};
    size_t size = 0;
    void *blob;

    sample_batch(batch, 1, 2, FROM, RECORDS);
    fill(&outbox, batch);
    blob = outbox_pack(&outbox, batch, WHOLE, &size);
    assert_true(outbox_unpack(blob, size, batch, outbox_out));
    outbox_deinit(&outbox);
    assert_false(outbox_unpack(blob, size - 1, batch, &outbox));
    free(blob);
}

static const int32_t EPOCHS[] = {3, -1}; /* of the last record that the SQL read of each range */

/* What the input still has: all of a[1], and a[0] from `first` on; there the record at `other` was
 * written by a later leader. */
static void read_input(struct records *records, int64_t first, int64_t other)
{
    for (uint32_t range = 0; range < 2; range++) {
        for (int64_t offset = range == 0 ? first : FROM; offset < FROM + RECORDS; offset++) {
            struct input_record record = {.key = text(NULL),
                                          .value = text("value"),
                                          .headers = text(NULL),
                                          .offset = offset,
                                          .range = range,
                                          .leader_epoch = offset == other ? 4 : 3};

            records_add(records, &record);
        }
    }
    records_sort(records, 2);
}

static void it_comes_back_with_references_to_the_input(void **state)
{
    struct batch batch;
    struct outbox outbox = {0};
    struct records records = {0};
    int64_t from[2];

    (void)state;
    stored(&batch, &outbox);
    assert_int_equal(outbox.count, 2 * RECORDS);
    assert_int_equal(outbox.items[5].offset, FROM + 2);
    assert_int_equal(outbox.items[5].timestamp_ms, batch.planned_wall_ms - 5);
    assert_memory_equal(outbox.items[5].key.at, "key", 4);
    assert_int_equal(outbox.items[5].value.size, -1);
    for (size_t i = 0; i < 7; i++) {
        outbox.items[i].is_delivered = true;
    }
    assert_true(outbox_needs(&outbox, &batch, from));
    assert_int_equal(from[0], FROM + 4);
    assert_int_equal(from[1], FROM + 3);
    read_input(&records, FROM, -1);
    assert_int_equal(outbox_fill(&outbox, &records, EPOCHS), -1);
    assert_int_equal(outbox.lost, 0);
    assert_int_equal(outbox.items[6].value.size, -1);
    assert_memory_equal(outbox.items[7].value.at, "value", 6);
    records_deinit(&records);
    outbox_deinit(&outbox);
    batch_deinit(&batch);
}

static void records_whose_input_is_gone_are_lost_and_no_others(void **state)
{
    struct batch batch;
    struct outbox outbox = {0};
    struct records records = {0};

    (void)state;
    stored(&batch, &outbox);
    outbox.items[0].is_delivered = true; /* needs nothing any more */
    read_input(&records, FROM + 3, -1);
    assert_int_equal(outbox_fill(&outbox, &records, EPOCHS), 2);
    assert_int_equal(outbox.lost, 2);
    for (size_t i = 0; i < outbox.count; i++) {
        assert_int_equal(outbox.items[i].is_lost, i == 2 || i == 4);
    }
    records_deinit(&records);
    outbox_deinit(&outbox);
    batch_deinit(&batch);
}

/* a[1] has such a record, too, but nobody knows the epoch that was read there. */
static void a_record_that_took_the_place_of_another_is_not_sent(void **state)
{
    struct batch batch;
    struct outbox outbox = {0};
    struct records records = {0};

    (void)state;
    stored(&batch, &outbox);
    read_input(&records, FROM, FROM + 4);
    assert_int_equal(outbox_fill(&outbox, &records, EPOCHS), 8);
    assert_int_equal(outbox.lost, 1);
    records_deinit(&records);
    outbox_deinit(&outbox);
    batch_deinit(&batch);
}

static void its_outputs_are_found_and_reached(void **state)
{
    struct batch batch;
    struct outbox outbox = {0};
    struct outputs outputs = {0};

    (void)state;
    stored(&batch, &outbox);
    outputs_add(&outputs, "out", 0);
    outputs_add(&outputs, "out", 1);
    assert_false(outbox_find_outputs(&outbox, &outputs));
    outputs_add(&outputs, "other", 0);
    assert_true(outbox_find_outputs(&outbox, &outputs));
    assert_int_equal(outbox.items[0].output, 0);
    assert_int_equal(outbox.items[1].output, 2);
    assert_false(outputs.items[1].reached);
    assert_true(outputs.items[0].reached && outputs.items[2].reached);
    outputs_deinit(&outputs);
    outbox_deinit(&outbox);
    batch_deinit(&batch);
}

static void leader_epoch_0_is_a_known_one(void **state)
{
    struct batch batch;
    struct outbox outbox = {0};
    struct records records = {0};

    (void)state;
    stored(&batch, &outbox);
    read_input(&records, FROM, -1);
    assert_int_equal(outbox_fill(&outbox, &records, (const int32_t[]){0, -1}), 0);
    assert_int_equal(outbox.lost, RECORDS);
    records_deinit(&records);
    outbox_deinit(&outbox);
    batch_deinit(&batch);
}

/* Does an outbox of this one record come back from its blob, for a batch with so many ranges? */
static bool comes_back(struct outbox_record record, size_t ranges, struct outbox *outbox_out)
{
    static const bool WHOLE[3];
    char topic[TOPIC_NAME_MAX + 1] = "";
    struct outbox outbox = {0};
    struct batch batch;
    size_t size = 0;
    size_t all;
    void *blob;
    bool ok;

    sample_batch(&batch, 1, 2, FROM, RECORDS);
    memset(topic, 't', TOPIC_NAME_MAX);
    (void)outbox_topic(&outbox, topic);
    outbox_add(&outbox, &record);
    blob = outbox_pack(&outbox, &batch, WHOLE, &size);
    all = batch.range_count;
    batch.range_count = ranges;
    ok = outbox_unpack(blob, size, &batch, outbox_out);
    batch.range_count = all;
    free(blob);
    outbox_deinit(&outbox);
    batch_deinit(&batch);
    return ok;
}

static void a_record_at_the_edges_comes_back_and_none_beyond_them(void **state)
{
    const struct outbox_record last = {.partition = 128, /* the first number of two bytes */
                                       .key = text(""),
                                       .value = text(NULL),
                                       .headers = text(NULL),
                                       .same = OUTBOX_VALUE,
                                       .range = 1,
                                       .offset = FROM + RECORDS - 1};
    struct outbox_record other = last;
    struct outbox outbox = {0};

    (void)state;
    assert_true(comes_back(last, 2, &outbox));
    assert_int_equal(outbox.items[0].partition, 128);
    assert_int_equal(outbox.items[0].key.size, 0);
    outbox_deinit(&outbox);
    other.same = OUTBOX_PARTS;
    other.reason = "a dead letter";
    assert_true(comes_back(other, 2, &outbox));
    assert_string_equal(outbox.items[0].reason, "a dead letter");
    outbox_deinit(&outbox);

    assert_false(comes_back(last, 1, &outbox));
    other.offset++;
    assert_false(comes_back(other, 2, &outbox));
}

static void the_bytes_of_a_compacted_topic_go_into_the_blob(void **state)
{
    static const bool WHOLE[] = {true, true, true};
    struct batch batch;
    struct outbox outbox = {0};
    struct outbox back = {0};
    int64_t from[2];
    size_t size = 0;
    void *blob;

    (void)state;
    sample_batch(&batch, 1, 2, FROM, RECORDS);
    fill(&outbox, &batch);
    blob = outbox_pack(&outbox, &batch, WHOLE, &size);
    assert_true(outbox_unpack(blob, size, &batch, &back));
    assert_false(outbox_needs(&back, &batch, from));
    assert_memory_equal(back.items[0].value.at, "value", 6);
    free(blob);
    outbox_deinit(&back);
    outbox_deinit(&outbox);
    batch_deinit(&batch);
}

static void a_blob_with_one_wrong_byte_is_refused(void **state)
{
    enum { NAME_SIZE = 2, BITS = 5, TOPIC = 6 };
    /* The version; one topic, "t"; one record with null for its key, value and headers. */
    static const uint8_t GOOD[] = {1, 1, 1, 't', 1, 0, 0, 0, 0, 0, 0, 0};
    static const uint8_t WRONG[][2] = {{NAME_SIZE, 100}, {BITS, 64}, {TOPIC, 1}};
    static const uint8_t NO_NAME[] = {1, 1, 0, 0};
    const struct batch batch = {0};
    struct outbox outbox = {0};

    (void)state;
    assert_true(outbox_unpack(GOOD, sizeof(GOOD), &batch, &outbox));
    outbox_deinit(&outbox);
    for (size_t i = 0; i < sizeof(WRONG) / sizeof(WRONG[0]); i++) {
        uint8_t blob[sizeof(GOOD)];

        memcpy(blob, GOOD, sizeof(blob));
        blob[WRONG[i][0]] = WRONG[i][1];
        assert_false(outbox_unpack(blob, sizeof(blob), &batch, &outbox));
    }
    assert_false(outbox_unpack(NO_NAME, sizeof(NO_NAME), &batch, &outbox));
}

static void only_the_parts_that_are_the_inputs_are_filled_in(void **state)
{
    struct records records = {0};

    (void)state;
    records_add(&records, &(struct input_record){.key = text("key"),
                                                 .value = text("value"),
                                                 .headers = text("headers")});
    for (int same = 0; same <= (OUTBOX_KEY | OUTBOX_VALUE | OUTBOX_HEADERS); same++) {
        struct outbox_record record = {.key = text("own"),
                                       .value = text("own"),
                                       .headers = text("own"),
                                       .same = (uint8_t)same};
        struct outbox outbox = {.items = &record, .count = 1};

        assert_int_equal(outbox_fill(&outbox, &records, EPOCHS), -1);
        assert_string_equal(record.key.at, (same & OUTBOX_KEY) != 0 ? "key" : "own");
        assert_string_equal(record.value.at, (same & OUTBOX_VALUE) != 0 ? "value" : "own");
        assert_string_equal(record.headers.at, (same & OUTBOX_HEADERS) != 0 ? "headers" : "own");
    }
    records_deinit(&records);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(it_comes_back_with_references_to_the_input),
        cmocka_unit_test(records_whose_input_is_gone_are_lost_and_no_others),
        cmocka_unit_test(a_record_that_took_the_place_of_another_is_not_sent),
        cmocka_unit_test(its_outputs_are_found_and_reached),
        cmocka_unit_test(leader_epoch_0_is_a_known_one),
        cmocka_unit_test(a_record_at_the_edges_comes_back_and_none_beyond_them),
        cmocka_unit_test(the_bytes_of_a_compacted_topic_go_into_the_blob),
        cmocka_unit_test(a_blob_with_one_wrong_byte_is_refused),
        cmocka_unit_test(only_the_parts_that_are_the_inputs_are_filled_in),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
