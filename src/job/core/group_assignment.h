/* Which input partitions this process has, when several share the job. Plain data; main thread. */
#ifndef GROUP_ASSIGNMENT_H
#define GROUP_ASSIGNMENT_H

#include <stddef.h>
#include <stdint.h>

enum assignment_state {
    PARTITION_ELSEWHERE, /* another process has it, or nobody */
    /* the group has given it to us: it must be taken over before it is read (G2, ending the last
     * owner's transaction) */
    PARTITION_ASSIGNED,
    PARTITION_OWNED,
};

struct assigned_partition {
    char *topic;
    int32_t partition;
    enum assignment_state state;
};

/* Zero: the job isn't shared, and every partition is ours. */
struct group_assignment {
    bool shared;
    struct assigned_partition *items; /* those that aren't away */
    size_t count;
    uint64_t changes; /* grows whenever other partitions may be ours */
};

void group_assignment_deinit(struct group_assignment *assignment);

enum assignment_state group_assignment_state(const struct group_assignment *assignment,
                                             const char *topic, int32_t partition);
void group_assignment_set(struct group_assignment *assignment, const char *topic, int32_t partition,
                          enum assignment_state state);

/* Is there a partition in that state? */
bool group_assignment_any(const struct group_assignment *assignment, enum assignment_state state);

/* There is a new producer: each partition that is ours must be taken over again (G4, the claim). */
void group_assignment_reassign(struct group_assignment *assignment);

#endif
