#include "protocol/shared_offsets.h"

#include "base/search.h"

#include <stdlib.h>

void shared_offsets_deinit(struct shared_offsets *offsets)
{
    for (size_t i = 0; i < offsets->count; i++) {
        free(offsets->items[i].topic);
    }
    free(offsets->items);
    *offsets = (struct shared_offsets){0};
}

/* The index of the first item that isn't before the partition. */
static size_t offsets_place(const struct shared_offsets *offsets, const char *topic,
                            int32_t partition)
{
    struct search search = {.until = offsets->count};

    while (search_next(&search)) {
        const struct shared_offset *item = &offsets->items[search.at];

        search_narrow(&search,
                      partition_compare(item->topic, item->partition, topic, partition) < 0);
    }
    return search.at;
}

struct shared_offset *shared_offsets_find(const struct shared_offsets *offsets, const char *topic,
                                          int32_t partition)
{
    size_t at = offsets_place(offsets, topic, partition);

    if (at == offsets->count || offsets->items[at].partition != partition ||
        strcmp(offsets->items[at].topic, topic) != 0) {
        return NULL;
    }
    return &offsets->items[at];
}

bool shared_offsets_have_topic(const struct shared_offsets *offsets, const char *topic)
{
    size_t at = offsets_place(offsets, topic, 0);

    return at < offsets->count && strcmp(offsets->items[at].topic, topic) == 0;
}

struct shared_offset *shared_offsets_put(struct shared_offsets *offsets,
                                         const struct shared_offset *offset)
{
    struct shared_offset copy = *offset;
    struct shared_offset *item = shared_offsets_find(offsets, offset->topic, offset->partition);

    copy.topic = mem_text(offset->topic);
    if (item != NULL) {
        free(item->topic);
    } else {
        size_t at = offsets_place(offsets, copy.topic, copy.partition);

        offsets->items = mem_grow(offsets->items, offsets->count + 1, sizeof(*offsets->items));
        item = &offsets->items[at];
        memmove(item + 1, item, (offsets->count++ - at) * sizeof(*item));
    }
    *item = copy;
    return item;
}

bool shared_offset_is_of_other_topic(const struct shared_offset *offset, const char *topic_id)
{
    return offset->topic_id[0] != '\0' && topic_id[0] != '\0' &&
           strcmp(offset->topic_id, topic_id) != 0;
}

int64_t shared_offset_claim(const struct shared_offset *offset, int64_t group)
{
    if (group >= 0 && group <= offset->next_offset) {
        return group;
    }
    /* The group can't tell which dead letters were sent. A duplicate is better than a gap. */
    if (offset->first_unsent >= 0 && offset->first_unsent < offset->next_offset) {
        return offset->first_unsent;
    }
    return offset->next_offset;
}

enum shared_beginning shared_offset_begin(const struct shared_first *first)
{
    const struct takeover_found *group = &first->group;
    bool has_mark = group->has_offset && group->ours;
    bool is_settled_alone = has_mark && group->text.hold == MARK_ALONE && group->text.slices > 0;

    if (first->alone_offset >= 0) {
        /* The database was restored to a time before the sharing. */
        if (has_mark && group->text.hold != MARK_ALONE &&
            first->group_offset >= first->alone_offset) {
            return BEGIN_AT_ALONE;
        }
        return is_settled_alone && first->group_offset == first->alone_offset ? BEGIN_AT_ALONE
                                                                              : BEGIN_UNSETTLED;
    }
    /* A process that ran alone has chosen the beginning, and has had no batch since. */
    if (is_settled_alone && group->text.batch <= first->alone_batch) {
        return BEGIN_AT_GROUP;
    }
    if (first->database_has_topic) {
        return BEGIN_AT_START;
    }
    if (group->has_offset) {
        return BEGIN_OTHER_DATABASE;
    }
    return first->group_has_topic ? BEGIN_AT_START : BEGIN_AT_RESET;
}
