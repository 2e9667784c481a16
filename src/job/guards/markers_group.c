/* The calls that begin the check, and a member's part of it. A member compares an output record's
 * header with the group's marks. Without a header it waits. */
#include "job/guards/markers_group.h"

#include "base/mem.h"
#include "config/config_tools.h"
#include "job/core/topics_inputs.h"
#include "job/core/topics_marks.h"
#include "job/guards/markers.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

bool markers_group_read(struct markers_group *group, struct err *err)
{
    const struct topics *topics = group->recovery->topics;

    if (group->marks != NULL) {
        return true;
    }
    group->marks = mem_array(topics->inputs.count, sizeof(*group->marks));
    for (size_t i = 0; i < topics->inputs.count; i++) {
        const struct ledger_input *input = &topics->inputs.items[i];

        if (topics_has_input(topics, input)) {
            group->marks[group->count++] =
                (struct group_offset){.topic = input->topic, .partition = input->partition};
        }
    }
    return group->count == 0 || runtime_read_marks(topics->runtime, OFFSETS_AS_THEY_ARE,
                                                   group->marks, group->count, err);
}

static bool mark_is_of_ledger(const struct group_offset *mark, const struct provenance *record)
{
    return mark->ours && strncmp(mark->text.uuid, record->ledger, PROVENANCE_LEDGER_SIZE - 1) == 0;
}

static bool mark_is_of_producer(const struct group_offset *mark, const struct provenance *record)
{
    return mark_is_of_ledger(mark, record) &&
           strcmp(mark->text.incarnation, record->incarnation) == 0;
}

/* If another producer has passed the record, it may have sent the record again. */
static enum marker_state state_of_copy(const struct markers_group *group,
                                       const struct provenance *record)
{
    for (size_t i = 0; i < group->count; i++) {
        const struct group_offset *mark = &group->marks[i];

        if (mark->offset < 0 || mark->partition != record->partition ||
            strcmp(mark->topic, record->topic) != 0) {
            continue;
        }
        if (mark->offset <= record->offset) {
            return MARKER_ABORTED;
        }
        return mark_is_of_producer(mark, record) ? MARKER_COMMITTED : MARKER_UNDECIDED;
    }
    return MARKER_UNDECIDED;
}

/* What SQL sends names no input offset, but its batch is one transaction (G10, the batch in
 * memory). A claim may repeat the number of an earlier batch that the ledger never noted. Only a
 * commit moves an offset past the ledger's. */
static enum marker_state state_of_result(const struct markers_group *group,
                                         const struct provenance *record)
{
    const struct recovery *recovery = group->recovery;
    bool is_behind = false;
    bool has_number = false;

    for (size_t i = 0; i < group->count; i++) {
        const struct group_offset *mark = &group->marks[i];
        const struct ledger_input *input =
            topics_inputs_find(recovery->topics, mark->topic, mark->partition);

        if (!mark_is_of_producer(mark, record)) {
            continue;
        }
        if (mark->text.batch > record->batch ||
            (mark->text.batch == record->batch && mark->offset > input->next_offset)) {
            return MARKER_COMMITTED;
        }
        has_number |= mark->text.batch == record->batch;
        is_behind |= mark->text.hold == MARK_HELD;
    }
    return is_behind && !has_number ? MARKER_ABORTED : MARKER_UNDECIDED;
}

enum marker_state markers_group_judge(const struct markers_group *group,
                                      const struct provenance *record)
{
    return record->topic[0] != '\0' ? state_of_copy(group, record) : state_of_result(group, record);
}

static bool mark_holds(const struct group_offset *mark, const struct provenance *record)
{
    return mark_is_of_ledger(mark, record) && mark->text.hold != MARK_FREE;
}

/* A member that keeps other partitions checks the transactions of its next producer itself. */
bool markers_group_succeeds(const struct markers_group *group, const struct provenance *record)
{
    size_t held = 0;
    size_t taken = 0;

    for (size_t i = 0; i < group->taken_count; i++) {
        if (mark_holds(&group->taken[i], record) && mark_is_of_producer(&group->taken[i], record)) {
            return true;
        }
        taken += mark_holds(&group->taken[i], record);
    }
    for (size_t i = 0; i < group->count; i++) {
        held += mark_holds(&group->marks[i], record);
    }
    return group->count > 0 && held <= taken;
}

bool markers_group_fence(const struct markers_group *group, const struct provenance *record,
                         struct err *err)
{
    struct runtime *runtime = group->recovery->runtime;
    struct patience patience = loop_patience(&runtime->loop, -1);

    for (size_t i = 0; i < group->count; i++) {
        if (mark_holds(&group->marks[i], record)) {
            char *id = runtime_member_id(runtime, group->marks[i].text.uuid);
            bool ok = transaction_end_of(runtime->config, id, &patience, err);

            free(id);
            return ok;
        }
    }
    return true;
}

static bool refuse_untold(const struct config *config, const struct listed_offset *stable,
                          struct err *err)
{
    return err_set(
        err, ERR_DECISION, 0,
        "output '%s'[%" PRId32 "] has a transaction at offset %" PRId64
        " that doesn't end, and the job cannot determine its producer. If another program began "
        "the transaction, wait for its end, then start the job. Otherwise the transaction hangs. "
        "Its producer may have committed it, so aborting it could lose records. In that case: (1) "
        "save the records with a read_uncommitted consumer; (2) abort the transaction; (3) start "
        "the job; (4) when the job has caught up, produce the saved records that read_committed "
        "consumers still lack. The command for step 2: %s",
        stable->topic, stable->partition, stable->offset,
        config_tools_abort(config, SIDE_OUTPUTS, stable->topic, stable->partition, stable->offset)
            .text);
}

bool markers_group_outwait(const struct markers_group *group, const struct ledger_output *output,
                           int64_t end, struct err *err)
{
    struct runtime *runtime = group->recovery->runtime;
    const int64_t end_ms =
        clock_monotonic_ms() + runtime->config->transaction_timeout_ms + MARKERS_EXPIRY_MS;
    struct patience patience = loop_patience(&runtime->loop, -1);
    struct listed_offset stable = {.topic = output->topic, .partition = output->partition};
    struct wait wait;

    wait_init(&wait, &patience);
    while (runtime_list_offsets(runtime, SIDE_OUTPUTS, OFFSET_LAST_STABLE, &stable, 1, err)) {
        if (stable.offset >= end) {
            return true;
        }
        if (clock_monotonic_ms() >= end_ms) {
            return refuse_untold(runtime->config, &stable, err);
        }
        err_set(err, ERR_TEMPORARY, 0,
                "output '%s'[%" PRId32 "]: nothing is sent until the transaction at offset %" PRId64
                " has ended. The transaction may belong to another process of this job: its "
                "records have no header that names their producer",
                stable.topic, stable.partition, stable.offset);
        if (!wait_pause(&wait, MARKERS_PAUSE_MS, err)) {
            return false;
        }
    }
    return false;
}

/* ---- the calls ---- */

void markers_doubt(struct recovery *recovery)
{
    const struct outputs *outputs = &recovery->topics->outputs;

    for (size_t i = 0; i < outputs->count; i++) {
        outputs->items[i].markers_checked &= !outputs->items[i].reached;
    }
}

bool markers_check(struct recovery *recovery, struct err *err)
{
    return markers_run(&(struct markers_group){.recovery = recovery}, err);
}

bool markers_check_takeover(struct recovery *recovery, const struct group_offset *taken,
                            size_t count, const char *default_topic, struct err *err)
{
    struct runtime *runtime = recovery->runtime;
    const struct outputs *outputs = &recovery->topics->outputs;
    struct markers_group group = {.recovery = recovery, .taken = taken, .taken_count = count};
    struct topic_metadata *metadata = NULL;
    bool is_from_other = false;
    bool ok = true;

    for (size_t i = 0; i < count; i++) {
        is_from_other |= taken[i].ours && strcmp(taken[i].text.uuid, runtime->identity->uuid) != 0;
    }
    for (size_t i = 0; is_from_other && i < outputs->count; i++) {
        outputs->items[i].markers_checked = false;
    }
    if (default_topic != NULL && outputs_find(outputs, default_topic, 0) < 0) {
        ok = topics_marks_ask_output(recovery->topics, default_topic, &metadata, err);
        group.unnamed = topic_metadata_find(metadata, default_topic);
    }
    ok = ok && markers_run(&group, err);
    topic_metadata_free(metadata);
    return ok;
}
