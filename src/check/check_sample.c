/* A part of check_brokers: a look at an input's newest records. */
#include "check/check_internal.h"

#include "base/log.h"
#include "job/core/range_reader.h"
#include "job/stage/batch_load.h"
#include "table/ddl/append.h"
#include "table/target/near_miss.h"

enum { SAMPLE_MS = 5000, TABLE_RECORDS = 100 };

/* Gives `found` the records at the last `count` offsets before that end, until it returns false.
 * Whatever goes wrong leaves them fewer: other parts tell of missing permissions. */
static void check_read_newest(const struct check *check, const struct listed_offset *end,
                              int64_t count, range_reader_found found, void *arg)
{
    const struct patience patience = {.timeout_ms = SAMPLE_MS};
    struct range_span span = {.topic = end->topic,
                              .partition = end->partition,
                              .from = end->offset - count,
                              .until = end->offset};
    struct range_reader *reader = NULL;
    struct err err;

    if (!range_reader_new(check->config, CLIENT_INPUT, &reader, &err) ||
        !range_reader_read(reader, &span, 1, found, arg, &patience, &err)) {
        log_debug("the sample of '%s' ends early: %s", end->topic, err.text);
    }
    range_reader_free(reader);
}

/* ---- for a table ---- */

enum { TABLE_BYTES = 1 << 20 }; /* see batch_load_is_overfull */

struct table_sample {
    const struct check *check;
    struct serde *serde;
    struct records records;
};

static bool table_sample_take(void *arg, size_t span, const rd_kafka_message_t *message,
                              struct err *err)
{
    struct table_sample *sample = arg;
    const struct batch_loader loader = {
        .records = &sample->records,
        .bytes_max = TABLE_BYTES,
        .serde = sample->serde,
        .patience = &sample->check->patience,
    };

    if (sample->records.count == TABLE_RECORDS || batch_load_is_overfull(&loader)) {
        return err_set(err, ERR_STOPPED, 0, "it is large enough");
    }
    return batch_load_message(&loader, span, message, err);
}

/* The end of a partition of the topic that has records, and how many offsets; 0 = none has. */
static int64_t table_sample_find(const struct check *check, const char *topic,
                                 struct listed_offset *end_out)
{
    const struct topic_info *info = topic_sides_find(&check->metadata, SIDE_INPUTS, topic);
    rd_kafka_t *admin = check->admin[SIDE_INPUTS];
    struct err err;

    for (int32_t partition = 0; info != NULL && partition < info->partitions; partition++) {
        struct listed_offset start = {.topic = topic, .partition = partition};

        *end_out = start;
        if (!list_offsets_get(admin, OFFSET_LOG_START, &start, 1, &check->patience, &err) ||
            !list_offsets_get(admin, OFFSET_LAST_STABLE, end_out, 1, &check->patience, &err)) {
            break;
        }
        if (end_out->offset > start.offset) {
            return end_out->offset - start.offset;
        }
    }
    return 0;
}

/* True, and fills `fault`: the record isn't in the format that the settings name. */
static bool table_sample_is_unreadable(const struct table_sample *sample,
                                       const struct target *target, const struct change *change,
                                       struct row *row)
{
    const char *fault = records_raw(&sample->records, change->record).fault;

    if (fault != NULL) {
        snprintf(row->fault, sizeof(row->fault), "%.*s", err_fit(fault, ROW_FAULT_SIZE - 1), fault);
        return true;
    }
    if (change->row.json != NULL || change_part_is_null(&change->row) ||
        sample->check->config->table.rules == TABLE_RULES_APPEND ||
        (target->def != NULL && table_def_keeps_value(target->def))) {
        return false;
    }
    if (!row_refuse_schema_id(row, &change->row, "value")) {
        row_refuse(row, "value", "no JSON object");
    }
    return true;
}

void check_sample_table(struct check *check, struct ledger *ledger, struct targets *targets,
                        struct target *target)
{
    struct definition_input input = {.topic =
                                         target->topics.count > 0 ? target->topics.items[0] : NULL};
    struct range range = {0};
    const struct batch batch = {
        .definition = {.inputs = &input, .input_count = 1}, .ranges = &range, .range_count = 1};
    struct table_sample sample = {.check = check};
    struct row refused = {0};
    struct row unreadable = {0};
    size_t unreadable_count = 0;
    struct field_map *map;
    bool agrees = true;
    struct listed_offset end;
    int64_t offsets = input.topic == NULL ? 0 : table_sample_find(check, input.topic, &end);
    struct err err;

    if (offsets > 0 && serde_open(check->config, ledger, NULL, NULL, &sample.serde, &err)) {
        check_read_newest(check, &end, offsets < TABLE_RECORDS ? offsets : TABLE_RECORDS,
                          table_sample_take, &sample);
    }
    map = offsets > 0 ? targets_find_topic(targets, input.topic)->map : NULL;
    for (size_t i = 0; agrees && i < sample.records.count; i++) {
        struct change change;

        change_read(&change, target_schemas(target), &batch, &sample.records, i);
        append_read_event(&change, target->def, &check->config->table);
        unreadable_count +=
            table_sample_is_unreadable(&sample, target, &change, &unreadable) ? 1 : 0;
        if (target->def != NULL) {
            target->def->map = map;
            near_miss_find_in_sample(targets, target, &change);
            agrees = map == NULL || field_map_check_record(map, &change, &err);
        } else if (target_takes_form(target, &check->config->table, &change, &refused)) {
            const char *missing = ddl_add_change(&target->ddl, &DIALECT_POSTGRES, map,
                                                 &check->config->table, &change);

            ddl_add_origin(&target->ddl, &DIALECT_POSTGRES, map, &check->config->table, &change,
                           target->topics.count > 1);
            if (missing != NULL) {
                row_refuse(&refused, missing, "missing");
            }
            agrees = append_check_format(check->config, &change, &err) &&
                     (map == NULL || field_map_check_record(map, &change, &err));
        }
        change_deinit(&change);
    }
    if (unreadable_count > 0) {
        (check->config->start_takeover ? check_fault : check_warn)(
            check, "the job can't read %zu of the %zu newest records of '%s': %s", unreadable_count,
            sample.records.count, input.topic, unreadable.fault);
    }
    if (refused.fault[0] != '\0') {
        check_warn(check, "the topic '%s' has bad records: %s", input.topic, refused.fault);
    }
    if (!agrees) {
        check_fault(check, "%s", err.text);
        ddl_deinit(&target->ddl);
    }
    records_deinit(&sample.records);
    serde_close(sample.serde);
}
