/* The mark in the job's Kafka group. */
#include "job/core/group_mark.h"

#include "base/clock.h"
#include "base/mem.h"
#include "base/wait.h"
#include "job/core/topics_marks.h"

#include <stdlib.h>

enum {
    MARK_MS = 100,
    OCCUPIED_MS = 5000, /* how often a mark is tried while consumers are in the group */
    /* the same for the first mark, which the job waits for (O5, the mark before the mode) */
    FIRST_MS = 500,
    FIRST_MS_MAX = 3000, /* the end of that wait, if the job may go on without it */
};

void group_mark_write(struct group_mark *mark)
{
    struct topics *topics = mark->topics;
    struct group_offset *offsets;
    size_t count = 0;
    bool is_synced;
    struct err ignored;

    if (!ledger_synced(mark->runtime->ledger, true, &is_synced, &ignored)) {
        return;
    }
    offsets = mem_array(topics->inputs.count, sizeof(*offsets));
    for (size_t i = 0; i < topics->inputs.count; i++) {
        const struct ledger_input *input = &topics->inputs.items[i];

        if (definition_find_input(&topics->definition, input->topic) < 0 ||
            !topics_has_input(topics, input)) {
            continue; /* the group would refuse its offset */
        }
        offsets[count++] = (struct group_offset){.topic = input->topic,
                                                 .partition = input->partition,
                                                 .offset = topics_settled_until(topics, input)};
    }
    topics_marks_sign(topics, offsets, count);
    group_offsets_begin(mark->writer, mark->runtime->identity->settled, offsets, count);
    mark->written_ms = clock_now_ms(&mark->runtime->clock);
    mark->owed = false;
    free(offsets);
}

static int64_t age_ms(const struct group_mark *mark)
{
    return clock_now_ms(&mark->runtime->clock) - mark->written_ms;
}

bool group_mark_is_old(const struct group_mark *mark)
{
    return mark->written_ms == 0 ||
           age_ms(mark) >= broker_settings_mark_age_ms(mark->topics->brokers);
}

void group_mark_write_owed(struct group_mark *mark, bool at_once)
{
    bool occupied = group_offsets_occupied(mark->writer);
    bool is_due;

    if (!group_offsets_idle(mark->writer)) {
        return;
    }
    if (occupied) { /* consumers use the group, which has refused the last mark: try now and then */
        mark->owed = true;
        is_due = age_ms(mark) >= (mark->is_first ? FIRST_MS : OCCUPIED_MS);
    } else {
        is_due = at_once || mark->written_ms == 0 || age_ms(mark) >= MARK_MS;
    }
    if (mark->owed && is_due) {
        group_mark_write(mark);
    }
}

static bool group_mark_is_late(const struct group_mark *mark)
{
    return !group_offsets_idle(mark->writer) && age_ms(mark) >= MARK_MS;
}

/* The turn that ends a mark may begin the next one, which isn't waited for. */
bool group_mark_wait(struct group_mark *mark, struct err *err)
{
    while (group_mark_is_late(mark)) {
        if (!loop_turn(&mark->runtime->loop, err)) {
            return false;
        }
        if (group_mark_is_late(mark)) {
            loop_wait(&mark->runtime->loop, WAIT_STEP_MS);
        }
    }
    return true;
}

bool group_mark_is_written(const struct group_mark *mark)
{
    return !mark->owed && group_offsets_idle(mark->writer) && !group_offsets_occupied(mark->writer);
}

bool group_mark_write_first(struct group_mark *mark, struct err *err)
{
    const struct config *config = mark->runtime->config;
    struct loop *loop = &mark->runtime->loop;
    int64_t end_ms = clock_monotonic_ms() + FIRST_MS_MAX;

    mark->owed = true; /* it is written by the loop */
    while (!group_mark_is_written(mark)) {
        if (!mark->must_be_first &&
            (group_offsets_occupied(mark->writer) || clock_monotonic_ms() >= end_ms)) {
            break;
        }
        if (group_offsets_occupied(mark->writer)) {
            wait_tell("group '%s' has members: processes of this job leave it some seconds after "
                      "their end, others must be ended",
                      config->group_id);
        }
        if (!loop_turn(loop, err)) {
            return false;
        }
        if (stop_requested(&loop->stop)) {
            return err_set(err, ERR_STOPPED, 0, "asked to stop while group '%s' had members",
                           config->group_id);
        }
        if (!group_mark_is_written(mark)) {
            loop_wait(loop, WAIT_STEP_MS);
        }
    }
    mark->is_first = false;
    return true;
}

void group_mark_committed(struct group_mark *mark)
{
    mark->written_ms = clock_now_ms(&mark->runtime->clock);
}
