/* The delete of a change of a key moves the row, and the insert then finds its large values. So the
 * delete must wait for what has happened to the new key before, and the insert for the delete:
 *
 *     partition 0    -2→1        +2          -2→1 is the delete of 2, whose new key is 1
 *     partition 1        +1 -3→2
 *
 * Here a record is named by its index in the order that the timestamps have given. */
#include "table/change/change_order.h"

#include "table/change/change.h"

#include <yyjson.h>

#define NONE UINT32_MAX

/* ---- which two records belong together ---- */

/* The delete or the insert of a key change. */
struct half {
    uint64_t hash; /* of the topic, the old and the new key, and the position in the source's log */
    int64_t time_ms;
    bool is_insert;
    uint32_t at;
};

/* With the zero byte, so that 1 and 12 differ from 11 and 2. */
static uint64_t hash_json(uint64_t hash, yyjson_val *json)
{
    size_t size = 0;
    char *text = json != NULL ? change_json_write(json, &size) : NULL;

    hash =
        bytes_fnv(hash, (struct bytes){.at = text, .size = text == NULL ? 0 : (int64_t)size + 1});
    free(text);
    return hash;
}

/* Without the router's field, which the header with the old key lacks. */
static uint64_t hash_key(uint64_t hash, yyjson_val *key)
{
    yyjson_obj_iter names = yyjson_obj_iter_with(key);

    for (yyjson_val *name; (name = yyjson_obj_iter_next(&names)) != NULL;) {
        if (!yyjson_equals_str(name, CHANGE_ROUTER_FIELD)) {
            hash = hash_json(hash, yyjson_obj_iter_get_val(name));
        }
    }
    return hash;
}

/* False: the record isn't the delete or the insert of a key change. The header with the old key
 * may have Connect's envelope. */
static bool half_read(struct half *half, const struct change *change, uint32_t input)
{
    struct bytes header = change_old_key(change->record);
    yyjson_doc *doc = header.size > 0
                          ? yyjson_read(header.at, (size_t)header.size, YYJSON_READ_NUMBER_AS_RAW)
                          : NULL;
    yyjson_val *old = yyjson_doc_get_root(doc);
    uint64_t hash = BYTES_FNV_FIRST + input;

    if (yyjson_obj_size(old) == 2 && yyjson_obj_get(old, "schema") != NULL &&
        yyjson_obj_get(old, "payload") != NULL) {
        old = yyjson_obj_get(old, "payload");
    }
    half->is_insert = old != NULL;
    half->time_ms = change->record->timestamp_ms;
    hash = hash_key(hash, half->is_insert ? old : change->key.json);
    hash = hash_json(hash, yyjson_obj_get(change->key.json, CHANGE_ROUTER_FIELD));
    hash = hash_key(hash, half->is_insert ? change->key.json : change->new_key.json);
    half->hash = bytes_fnv(hash, change_source(change)->lsn_text);
    yyjson_doc_free(doc);
    return half->is_insert || change->new_key.json != NULL;
}

static bool record_has_new_key(const struct input_record *record)
{
    static const char NAME[] = "__debezium.newkey";

    return record->headers.size > 0 &&
           memmem(record->headers.at, (size_t)record->headers.size, NAME, strlen(NAME)) != NULL;
}

/* A tombstone repeats the delete before it, unless a transform has dropped that delete. */
static bool record_may_be_half(const struct records *records, size_t index)
{
    const struct input_record *record = &records->items[index];
    const struct input_record *before = index > 0 ? record - 1 : NULL;

    if (!record_has_new_key(record)) {
        return change_old_key(record).size > 0;
    }
    return record->value.size >= 0 || before == NULL || before->range != record->range ||
           before->value.size < 0 || !record_has_new_key(before);
}

static int half_compare(const void *a, const void *b)
{
    const struct half *first = a;
    const struct half *second = b;

    if (first->hash != second->hash) {
        return first->hash < second->hash ? -1 : 1;
    }
    if (first->time_ms != second->time_ms) {
        return first->time_ms < second->time_ms ? -1 : 1;
    }
    if (first->is_insert != second->is_insert) {
        return first->is_insert ? 1 : -1;
    }
    return (first->at > second->at) - (first->at < second->at);
}

/* Sorted; NULL = there is none. The caller frees them. */
static struct half *halves_find(const struct batch_run *run, const uint32_t *order, size_t count,
                                size_t *count_out)
{
    struct change_schemas schemas = {0};
    struct half *halves = NULL;
    size_t found = 0;

    for (size_t at = 0; at < count; at++) {
        struct change change;

        if (!record_may_be_half(run->records, order[at])) {
            continue;
        }
        halves = halves != NULL ? halves : mem_array(count - at, sizeof(*halves));
        halves[found].at = (uint32_t)at;
        change_read(&change, &schemas, run->batch, run->records, order[at]);
        found += half_read(&halves[found], &change, run->batch->ranges[change.record->range].input);
        change_deinit(&change);
    }
    if (halves != NULL) {
        qsort(halves, found, sizeof(*halves), half_compare);
    }
    change_schemas_deinit(&schemas);
    *count_out = found;
    return halves;
}

/* ---- the new order ---- */

struct node {
    uint32_t record;
    uint32_t range;
    uint32_t next;    /* in its partition */
    uint32_t partner; /* the other half, if that is in another partition */
    bool is_insert;   /* which has such a partner */
};

/* Gives each insert the earliest free delete that isn't later. */
static void halves_pair(const struct half *halves, size_t count, struct node *nodes,
                        bool *is_paired)
{
    for (size_t i = 0, first = 0; i < count; i++) {
        struct node *delete;
        struct node *insert = &nodes[halves[i].at];

        while (first < i && (halves[first].is_insert || halves[first].hash != halves[i].hash)) {
            first++;
        }
        if (!halves[i].is_insert || first == i) {
            continue;
        }
        delete = &nodes[halves[first].at];
        is_paired[delete->record] = delete->range != insert->range || delete < insert;
        is_paired[insert->record] = is_paired[delete->record];
        if (delete->range != insert->range) {
            insert->is_insert = true;
            delete->partner = halves[i].at;
            insert->partner = halves[first].at;
        }
        first++;
    }
}

/* The first record that can come now, on the way to the next one of that range. `heads`: each
 * range's next record. Pairs that wait for each other in a circle can't be true: one is parted. */
static uint32_t nodes_find_ready(struct node *nodes, const uint32_t *heads, size_t range_count,
                                 uint32_t range, bool *is_paired)
{
    for (size_t steps = 0;; steps++) {
        struct node *head = &nodes[heads[range]];
        struct node *partner = head->partner != NONE ? &nodes[head->partner] : NULL;

        if (partner == NULL || heads[partner->range] == head->partner) {
            return heads[range];
        }
        if (steps == range_count) {
            is_paired[head->record] = is_paired[partner->record] = false;
            head->partner = partner->partner = NONE;
            return heads[range];
        }
        range = partner->range;
    }
}

bool *change_order_join_keys(const struct batch_run *run, uint32_t *order, size_t count)
{
    size_t range_count = run->batch->range_count;
    size_t half_count;
    struct half *halves = halves_find(run, order, count, &half_count);
    struct node *nodes;
    uint32_t *heads;
    bool *is_paired;

    if (halves == NULL) {
        return NULL;
    }
    nodes = mem_array(count, sizeof(*nodes));
    heads = mem_array(range_count, sizeof(*heads));
    is_paired = mem_array(run->records->count, sizeof(*is_paired));
    memset(heads, 0xff, range_count * sizeof(*heads)); /* NONE */
    for (uint32_t at = (uint32_t)count; at-- > 0;) {
        uint32_t range = run->records->items[order[at]].range;

        nodes[at] = (struct node){
            .record = order[at], .range = range, .next = heads[range], .partner = NONE};
        heads[range] = at;
    }
    halves_pair(halves, half_count, nodes, is_paired);
    for (size_t at = 0, done = 0; at < count; at++) {
        while (heads[nodes[at].range] <= at) {
            uint32_t ready =
                nodes_find_ready(nodes, heads, range_count, nodes[at].range, is_paired);

            if (nodes[ready].partner != NONE && nodes[ready].is_insert) {
                ready = nodes[ready].partner; /* the delete comes first */
            }
            for (int turn = 0; turn < 2 && ready != NONE; turn++, ready = nodes[ready].partner) {
                order[done++] = nodes[ready].record;
                heads[nodes[ready].range] = nodes[ready].next;
            }
        }
    }
    free(halves);
    free(nodes);
    free(heads);
    return is_paired;
}
