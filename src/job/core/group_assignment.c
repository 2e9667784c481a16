/* The partitions of this process, by topic and partition. */
#include "job/core/group_assignment.h"

#include "base/mem.h"
#include "base/search.h"
#include "protocol/batch.h"

#include <stdlib.h>
#include <string.h>

void group_assignment_deinit(struct group_assignment *assignment)
{
    for (size_t i = 0; i < assignment->count; i++) {
        free(assignment->items[i].topic);
    }
    free(assignment->items);
    *assignment =
        (struct group_assignment){.shared = assignment->shared, .changes = assignment->changes + 1};
}

/* Where the partition is, or belongs. */
static size_t find(const struct group_assignment *assignment, const char *topic, int32_t partition,
                   bool *is_there)
{
    struct search search = {.until = assignment->count};

    *is_there = false;
    while (search_next(&search)) {
        const struct assigned_partition *item = &assignment->items[search.at];
        int order = partition_compare(item->topic, item->partition, topic, partition);

        if (order == 0) {
            *is_there = true;
            break;
        }
        search_narrow(&search, order < 0);
    }
    return search.at;
}

enum assignment_state group_assignment_state(const struct group_assignment *assignment,
                                             const char *topic, int32_t partition)
{
    bool is_there;
    size_t at;

    if (!assignment->shared) {
        return PARTITION_OWNED;
    }
    at = find(assignment, topic, partition, &is_there);
    return is_there ? assignment->items[at].state : PARTITION_ELSEWHERE;
}

void group_assignment_set(struct group_assignment *assignment, const char *topic, int32_t partition,
                          enum assignment_state state)
{
    bool is_there;
    size_t at = find(assignment, topic, partition, &is_there);
    struct assigned_partition *item;

    assignment->changes++;
    if (is_there && state == PARTITION_ELSEWHERE) {
        free(assignment->items[at].topic);
        assignment->count--;
        memmove(&assignment->items[at], &assignment->items[at + 1],
                (assignment->count - at) * sizeof(*assignment->items));
        return;
    }
    if (!is_there && state != PARTITION_ELSEWHERE) {
        assignment->items =
            mem_grow(assignment->items, assignment->count + 1, sizeof(*assignment->items));
        item = &assignment->items[at];
        memmove(item + 1, item, (assignment->count - at) * sizeof(*item));
        *item = (struct assigned_partition){.topic = mem_text(topic), .partition = partition};
        assignment->count++;
        is_there = true;
    }
    if (is_there) {
        assignment->items[at].state = state;
    }
}

bool group_assignment_any(const struct group_assignment *assignment, enum assignment_state state)
{
    size_t at = 0;

    while (at < assignment->count && assignment->items[at].state != state) {
        at++;
    }
    return at < assignment->count;
}

void group_assignment_reassign(struct group_assignment *assignment)
{
    assignment->changes++;
    for (size_t i = 0; i < assignment->count; i++) {
        assignment->items[i].state = PARTITION_ASSIGNED;
    }
}
