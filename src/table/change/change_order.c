#include "table/change/change_order.h"

#include "table/change/change.h"

/* A record's sort key. */
struct entry {
    int64_t time_ms; /* the latest timestamp of its partition so far */
    int64_t commit; /* where the transaction before its own ends in the source's log; 0 = unknown */
    int64_t position; /* where it is in that log; 0 = unknown */
    /* Debezium sends a change of a primary key as a delete and an insert, often in the same
     * millisecond and to two partitions. The insert sorts last: it may need the old row's large
     * values. */
    bool is_late;
    uint32_t record;
};

static bool entry_is_after(const struct entry *a, const struct entry *b)
{
    if (a->time_ms != b->time_ms) {
        return a->time_ms > b->time_ms;
    }
    if (a->commit != b->commit) {
        return a->commit > b->commit;
    }
    return a->position != b->position ? a->position > b->position : a->is_late && !b->is_late;
}

/* Transactions overlap in PostgreSQL's log, and come in the order of their commits. So an LSN
 * tells nothing without `sequence`. */
static void entry_read_log(struct entry *entry, struct change_schemas *schemas,
                           const struct batch_run *run, size_t record)
{
    struct change change;

    change_read(&change, schemas, run->batch, run->records, record);
    if (change.event != NULL) {
        const struct change_source *source = change_source(&change);

        entry->commit = source->last_commit_lsn;
        entry->position = source->has_sequence || source->lsn == 0 ? source->position.at.order : 0;
    }
    change_deinit(&change);
}

/* The end of the sorted run that begins at `at`. */
static size_t entries_run_end(const struct entry *entries, const uint32_t *order, size_t at,
                              size_t count)
{
    while (at + 1 < count && !entry_is_after(&entries[order[at]], &entries[order[at + 1]])) {
        at++;
    }
    return at < count ? at + 1 : count;
}

/* A stable merge sort. Each partition's entries are a sorted run already. Returns their indexes;
 * the caller frees them. */
static uint32_t *entries_sort(const struct entry *entries, size_t count)
{
    uint32_t *order = mem_array(count + 1, sizeof(*order));

    for (size_t i = 0; i < count; i++) {
        order[i] = (uint32_t)i;
    }
    while (entries_run_end(entries, order, 0, count) < count) {
        uint32_t *merged = mem_array(count + 1, sizeof(*merged));

        for (size_t to = 0; to < count;) {
            size_t middle = entries_run_end(entries, order, to, count);
            size_t end = entries_run_end(entries, order, middle, count);

            for (size_t left = to, right = middle; to < end; to++) {
                bool is_left = right == end ||
                               (left < middle &&
                                !entry_is_after(&entries[order[left]], &entries[order[right]]));

                merged[to] = order[is_left ? left++ : right++];
            }
        }
        free(order);
        order = merged;
    }
    return order;
}

/* `run`: NULL = the source's log doesn't count. */
static uint32_t *records_order(const struct records *records, size_t first, size_t limit,
                               const struct batch_run *run, size_t *count_out)
{
    struct change_schemas schemas = {0};
    struct entry *entries = mem_grow(NULL, limit - first + 1, sizeof(*entries));
    bool has_partitions =
        first < limit && records->items[first].range != records->items[limit - 1].range;
    uint32_t *order;
    size_t count = 0;

    assert(limit <= records->count);
    for (size_t i = first; i < limit; i++) {
        const struct input_record *record = &records->items[i];
        const struct entry *before = count > 0 ? &entries[count - 1] : NULL;
        struct entry *entry = &entries[count];

        if (record->fate >= RECORD_SET_ASIDE) {
            continue;
        }
        *entry = (struct entry){.time_ms = record->timestamp_ms,
                                .is_late = has_partitions && change_old_key(record).size >= 0};
        if (has_partitions && run != NULL) {
            entry_read_log(entry, &schemas, run, i);
        }
        if (before != NULL && records->items[before->record].range == record->range &&
            entry_is_after(before, entry)) {
            *entry = *before;
        }
        entry->record = (uint32_t)i;
        count++;
    }
    order = entries_sort(entries, count);
    for (size_t i = 0; i < count; i++) {
        order[i] = entries[order[i]].record;
    }
    free(entries);
    change_schemas_deinit(&schemas);
    *count_out = count;
    return order;
}

uint32_t *change_order(const struct records *records, size_t first, size_t limit, size_t *count_out)
{
    return records_order(records, first, limit, NULL, count_out);
}

uint32_t *change_order_by_log(const struct batch_run *run, size_t *count_out)
{
    return records_order(run->records, run->first, run->limit, run, count_out);
}
