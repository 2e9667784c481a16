/* What the tests of drift and alter share: a change event from a few words. */
#ifndef EVENT_CASE_H
#define EVENT_CASE_H

#include "field_case.h"

#include "base/mem.h"
#include "table/change/change.h"

/* JSON has ' for ". */
struct event_case {
    const char *fields; /* of the row's schema, as in [{'field':'v','type':'int32'}]; NULL = none */
    const char *row;    /* NULL = {} */
    const char *key;    /* NULL = {'id':1} */
    const char *source; /* more members of `source`; NULL = only the table t */
    int time_ms;
    int offset;
};

#define FIELD(name, type, more) "{'field':'" name "','type':'" type "'" more "}"
#define NAMED(name, parameters) ",'name':'" name "','parameters':{" parameters "}"
#define DECIMAL(precision, scale)                                                                  \
    NAMED("org.apache.kafka.connect.data.Decimal",                                                 \
          "'scale':'" #scale "','connect.decimal.precision':'" #precision "'")
#define ENUM(labels) NAMED("io.debezium.data.Enum", "'allowed':'" labels "'")

/* Zero at first. */
struct event_reader {
    struct change_schemas schemas;
    struct records records;
    struct change change;
};

static inline void event_reader_deinit(struct event_reader *reader)
{
    change_deinit(&reader->change);
    records_deinit(&reader->records);
    change_schemas_deinit(&reader->schemas);
    *reader = (struct event_reader){0};
}

/* Takes the text. */
static inline struct bytes event_bytes(char *text)
{
    char *json = field_case_json(text);

    free(text);
    return (struct bytes){.at = json, .size = (int64_t)strlen(json)};
}

/* The change is valid until the next call. */
static inline struct change *event_read(struct event_reader *reader, struct event_case event)
{
    static struct definition_input input = {.topic = "in"};
    static struct range range;
    static const struct batch BATCH = {
        .definition = {.inputs = &input, .input_count = 1}, .ranges = &range, .range_count = 1};
    const char *key = event.key != NULL ? event.key : "{'id':1}";
    char *payload =
        mem_print("{'op':'c','after':%s,'source':{'connector':'postgresql','ts_ms':%d,%s}}",
                  event.row != NULL ? event.row : "{}", event.time_ms,
                  event.source != NULL ? event.source : "'table':'t'");
    const struct input_record record = {
        .key =
            event_bytes(mem_print("{'schema':{'type':'struct','doc':%s},'payload':%s}", key, key)),
        .value =
            event_bytes(event.fields == NULL
                            ? mem_text(payload)
                            : mem_print("{'schema':{'type':'struct','fields':[{'field':'after',"
                                        "'type':'struct','fields':[%s]}]},'payload':%s}",
                                        event.fields, payload)),
        .headers.size = -1,
        .offset = event.offset,
    };

    change_deinit(&reader->change);
    records_add(&reader->records, &record);
    change_read(&reader->change, &reader->schemas, &BATCH, &reader->records,
                reader->records.count - 1);
    free((void *)(uintptr_t)record.key.at);
    free((void *)(uintptr_t)record.value.at);
    free(payload);
    return &reader->change;
}

#endif
