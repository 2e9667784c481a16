#include "check/reading.h"

#include "base/clock.h"
#include "table/target/target.h"

enum {
    TOPIC_OFFSETS = 200,
    SHARE_OFFSETS = 10,    /* for one partition at a time: a single one may be a commit marker */
    READ_BYTES = 32 << 20, /* of the records in memory */
};

void reading_init(struct reading *reading, const struct check *check, const struct target *target)
{
    struct batch *batch = &reading->batch;

    *reading = (struct reading){.patience = {.timeout_ms = READ_MS}};
    reading->loader = (struct batch_loader){
        .records = &reading->records, .serde = check->serde, .patience = &check->patience};
    batch->definition.inputs = mem_array(target->topics.count, sizeof(struct definition_input));
    batch->definition.input_count = target->topics.count;
    for (uint32_t input = 0; input < target->topics.count; input++) {
        char *topic = target->topics.items[input];
        int32_t partitions = topic_sides_find(&check->metadata, SIDE_INPUTS, topic)->partitions;

        batch->definition.inputs[input].topic = topic;
        for (int32_t partition = 0; partition < partitions; partition++) {
            size_t at = batch->range_count++;

            batch->ranges = mem_grow(batch->ranges, at + 1, sizeof(*batch->ranges));
            batch->ranges[at] = (struct range){.input = input, .partition = partition};
            reading->listed = mem_grow(reading->listed, at + 1, sizeof(*reading->listed));
            reading->listed[at] = (struct listed_offset){
                .topic = topic, .partition = partition, .time_ms = check->config->start_ms};
        }
    }
}

void reading_deinit(struct reading *reading)
{
    records_deinit(&reading->records);
    free(reading->batch.definition.inputs);
    free(reading->batch.ranges);
    free(reading->listed);
}

bool reading_list(struct reading *reading, const struct check *check, enum offset_kind kind,
                  struct err *err)
{
    return list_offsets_get(check->admin[SIDE_INPUTS], kind, reading->listed,
                            reading->batch.range_count, &check->patience, err);
}

bool reading_end_at(struct reading *reading, const struct check *check, enum offset_kind kind,
                    struct err *err)
{
    bool ok = reading_list(reading, check, kind, err);

    for (size_t i = 0; ok && i < reading->batch.range_count; i++) {
        reading->batch.ranges[i].until = reading->listed[i].offset;
    }
    return ok;
}

/* The partitions of a topic take turns, so the busy ones get what the others lack. */
void reading_share_sample(struct reading *reading)
{
    const struct batch *batch = &reading->batch;
    int *taken = mem_array(batch->definition.input_count, sizeof(*taken));

    for (size_t i = 0; i < batch->range_count; i++) {
        if (batch->ranges[i].until < reading->listed[i].offset) {
            batch->ranges[i].until = reading->listed[i].offset;
        }
        batch->ranges[i].from = batch->ranges[i].until;
    }
    for (size_t turn = 0; turn < TOPIC_OFFSETS * batch->range_count; turn++) {
        size_t i = turn / SHARE_OFFSETS % batch->range_count;
        struct range *range = &batch->ranges[i];

        if (range->from > reading->listed[i].offset && taken[range->input] < TOPIC_OFFSETS) {
            range->from--;
            taken[range->input]++;
        }
    }
    free(taken);
}

static bool reading_take(void *arg, size_t range, const rd_kafka_message_t *message,
                         struct err *err)
{
    struct reading *reading = arg;

    if (records_size(&reading->records) >= READ_BYTES) {
        return err_set(err, ERR_STOPPED, 0, "the memory is full");
    }
    if (clock_monotonic_ms() > reading->deadline_ms) {
        return err_set(err, ERR_TEMPORARY, 0,
                       "the check could not read the records that it needs from the topic '%s' "
                       "within %d s. Run the check again. If the job replaces a sink that has a "
                       "large lag, first let that sink catch up",
                       reading->listed[range].topic, READ_MS / 1000);
    }
    reading->has_bad_record = !batch_load_message(&reading->loader, range, message, err);
    return !reading->has_bad_record;
}

bool reading_fill(struct reading *reading, struct range_reader *reader, struct err *err)
{
    const size_t count = reading->batch.range_count;
    struct range *ranges = reading->batch.ranges;
    struct range_span *spans = mem_array(count, sizeof(*spans));
    bool ok;

    records_deinit(&reading->records);
    for (size_t i = 0; i < count; i++) {
        spans[i] = (struct range_span){.topic = reading->listed[i].topic,
                                       .partition = ranges[i].partition,
                                       .from = ranges[i].from,
                                       .until = ranges[i].until};
    }
    ok = range_reader_read(reader, spans, count, reading_take, reading, &reading->patience, err) ||
         (err->kind == ERR_STOPPED && !reading->has_bad_record);
    for (size_t i = 0; i < count; i++) {
        ranges[i].from = spans[i].from;
    }
    free(spans);
    records_sort(&reading->records, count);

    /* Retention may have deleted records meanwhile. The next rehearsal takes another sample. */
    if (!ok && !reading->has_bad_record) {
        const bool is_forbidden = err->cause == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED;

        err->kind = is_forbidden ? ERR_DECISION : ERR_TEMPORARY;
    }
    return ok;
}
