/* The partitions of this process, by topic and partition. */
#include "core/group_assignment.h"

#include "base/mem.h"

#include <stdlib.h>
#include <string.h>

void shards_deinit(struct shards *shards)
{
    for (size_t i = 0; i < shards->count; i++) {
        free(shards->items[i].topic);
    }
    free(shards->items);
    *shards = (struct shards){.shared = shards->shared, .changes = shards->changes + 1};
}

/* Where the partition is, or belongs. */
static size_t find(const struct shards *shards, const char *topic, int32_t partition,
                   bool *is_there)
{
    size_t from = 0;
    size_t until = shards->count;

    *is_there = false;
    while (from < until && !*is_there) {
        size_t middle = from + (until - from) / 2;
        const struct shard *shard = &shards->items[middle];
        int order = strcmp(shard->topic, topic);

        if (order == 0 && shard->partition == partition) {
            *is_there = true;
            from = middle;
        } else if (order < 0 || (order == 0 && shard->partition < partition)) {
            from = middle + 1;
        } else {
            until = middle;
        }
    }
    return from;
}

enum shard_state shards_state(const struct shards *shards, const char *topic, int32_t partition)
{
    bool is_there;
    size_t at;

    if (!shards->shared) {
        return SHARD_OURS;
    }
    at = find(shards, topic, partition, &is_there);
    return is_there ? shards->items[at].state : SHARD_AWAY;
}

void shards_set(struct shards *shards, const char *topic, int32_t partition, enum shard_state state)
{
    bool is_there;
    size_t at = find(shards, topic, partition, &is_there);
    struct shard *shard;

    shards->changes++;
    if (is_there && state == SHARD_AWAY) {
        free(shards->items[at].topic);
        shards->count--;
        memmove(&shards->items[at], &shards->items[at + 1],
                (shards->count - at) * sizeof(*shards->items));
        return;
    }
    if (!is_there && state != SHARD_AWAY) {
        shards->items = mem_grow(shards->items, shards->count + 1, sizeof(*shards->items));
        shard = &shards->items[at];
        memmove(shard + 1, shard, (shards->count - at) * sizeof(*shard));
        *shard = (struct shard){.topic = mem_text(topic), .partition = partition};
        shards->count++;
        is_there = true;
    }
    if (is_there) {
        shards->items[at].state = state;
    }
}

bool shards_any(const struct shards *shards, enum shard_state state)
{
    size_t at = 0;

    while (at < shards->count && shards->items[at].state != state) {
        at++;
    }
    return at < shards->count;
}

void shards_give_again(struct shards *shards)
{
    shards->changes++;
    for (size_t i = 0; i < shards->count; i++) {
        shards->items[i].state = SHARD_GIVEN;
    }
}
