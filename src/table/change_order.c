#include "table/change_order.h"

#include "table/change.h"

struct moment {
    int64_t time_ms; /* the latest timestamp of its partition so far */
    /* Debezium sends a change of a key as a delete and an insert, often in one millisecond and to
     * two partitions. The insert comes last: it may need what the old row has. */
    bool is_late;
    uint32_t record;
};

static bool moment_is_after(const struct moment *a, const struct moment *b)
{
    return a->time_ms != b->time_ms ? a->time_ms > b->time_ms : a->is_late && !b->is_late;
}

/* Where the moments from `at` on stop being in order. */
static size_t moments_run_end(const struct moment *moments, size_t at, size_t count)
{
    while (at + 1 < count && !moment_is_after(&moments[at], &moments[at + 1])) {
        at++;
    }
    return at < count ? at + 1 : count;
}

/* A stable merge sort. Each partition's moments are a sorted run already. Frees the array that it
 * doesn't return. */
static struct moment *moments_sort(struct moment *moments, size_t count)
{
    while (moments_run_end(moments, 0, count) < count) {
        struct moment *merged = mem_grow(NULL, count, sizeof(*merged));

        for (size_t to = 0; to < count;) {
            size_t middle = moments_run_end(moments, to, count);
            size_t end = moments_run_end(moments, middle, count);

            for (size_t left = to, right = middle; to < end; to++) {
                bool is_left = right == end ||
                               (left < middle && !moment_is_after(&moments[left], &moments[right]));

                merged[to] = moments[is_left ? left++ : right++];
            }
        }
        free(moments);
        moments = merged;
    }
    return moments;
}

uint32_t *change_order(const struct records *records, size_t first, size_t limit, size_t *count_out)
{
    struct moment *moments = mem_grow(NULL, limit - first + 1, sizeof(*moments));
    bool has_partitions =
        first < limit && records->items[first].range != records->items[limit - 1].range;
    uint32_t *order;
    size_t count = 0;

    for (size_t i = first; i < limit; i++) {
        const struct input_record *record = &records->items[i];
        const struct moment *before = count > 0 ? &moments[count - 1] : NULL;
        struct moment moment = {.time_ms = record->timestamp_ms};

        if (record->fate >= RECORD_SET_ASIDE) {
            continue;
        }
        moment.is_late = has_partitions && change_old_key(record).size >= 0;
        if (before != NULL && records->items[before->record].range == record->range &&
            moment_is_after(before, &moment)) {
            moment = *before;
        }
        moment.record = (uint32_t)i;
        moments[count++] = moment;
    }
    moments = moments_sort(moments, count);
    order = mem_grow(NULL, count + 1, sizeof(*order));
    for (size_t i = 0; i < count; i++) {
        order[i] = moments[i].record;
    }
    free(moments);
    *count_out = count;
    return order;
}
