/* Which input partitions this process has, when several share the job. Plain data; main thread. */
#ifndef GROUP_ASSIGNMENT_H
#define GROUP_ASSIGNMENT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum shard_state {
    SHARD_AWAY,  /* another process has it, or nobody */
    SHARD_GIVEN, /* the group has given it to us: it must be taken over before it is read (G2) */
    SHARD_OURS,
};

struct shard {
    char *topic;
    int32_t partition;
    enum shard_state state;
};

/* Zero: the job isn't shared, and every partition is ours. */
struct shards {
    bool shared;
    struct shard *items; /* those that aren't away */
    size_t count;
    uint64_t changes; /* grows whenever other partitions may be ours */
};

void shards_deinit(struct shards *shards);

enum shard_state shards_state(const struct shards *shards, const char *topic, int32_t partition);
void shards_set(struct shards *shards, const char *topic, int32_t partition,
                enum shard_state state);

/* Is there a partition in that state? */
bool shards_any(const struct shards *shards, enum shard_state state);

/* There is a new producer: each partition that is ours must be taken over again (G4). */
void shards_give_again(struct shards *shards);

#endif
