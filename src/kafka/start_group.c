/* Where another program's consumers have stopped.
 *
 *     offsets ─► members ─► offsets again ─► the logs' starts and ends
 *
 * The first reading waits for the group's coordinator, and shows a missing permission. The second
 * one counts, because a consumer commits once more when it leaves. */
#include "kafka/start_group.h"

#include "base/log.h"
#include "base/mem.h"
#include "config/config_table.h"
#include "config/config_tools.h"
#include "kafka/group_members.h"
#include "kafka/list_offsets.h"

#include <inttypes.h>
#include <stdlib.h>

static bool start_group_ask(rd_kafka_t *admin, const struct config *config,
                            struct group_offset *items, size_t count,
                            const struct patience *patience, struct err *err)
{
    const char *group = config->start_group;

    if (group_offsets_read(admin, group, OFFSETS_STABLE, items, count, patience, err)) {
        return true;
    }
    if (err->cause == RD_KAFKA_RESP_ERR_GROUP_AUTHORIZATION_FAILED) {
        err_set(err, ERR_DECISION, 0, "input.start: the job's user may not describe group '%s': %s",
                group, config_tools_grant(config, SIDE_INPUTS, "Describe", "group", group).text);
    }
    return false;
}

static bool start_group_check_stopped(rd_kafka_t *admin, const struct config *config,
                                      const struct group_offset *items, size_t count,
                                      const struct patience *patience, struct err *err)
{
    enum group_use use;
    bool has_offset = false;
    bool is_in_use;

    for (size_t i = 0; i < count; i++) {
        has_offset |= items[i].offset >= 0;
    }
    if (!group_members_ask_use(admin, config->start_group, has_offset, patience, &use, err)) {
        return false;
    }
    is_in_use = has_offset ? use != GROUP_USE_EMPTY : use == GROUP_USE_MEMBERS;
    if (has_offset && !is_in_use) {
        return true;
    }
    if (is_in_use) {
        err_set(err, ERR_DECISION, 0,
                "input.start: group '%s' has members, so its offsets may still move. Stop the "
                "members, then start again. A connector must be stopped or deleted, not paused. To "
                "see the members: kafka-consumer-groups.sh %s --describe --members --all-groups",
                config->start_group, config_tools_reach(config, SIDE_INPUTS).text);
    } else {
        err_set(err, ERR_DECISION, 0,
                "input.start: group '%s' has no offset of the job's inputs. Check its name, and "
                "input.topics. Kafka forgets the offsets of a group that has had no member for "
                "offsets.retention.minutes: then choose another input.start. To see the groups: "
                "kafka-consumer-groups.sh %s --describe --all-groups",
                config->start_group, config_tools_reach(config, SIDE_INPUTS).text);
    }
    return false;
}

static bool start_group_fit(const char *group, struct group_offset *item,
                            const struct listed_offset *start, const struct listed_offset *end,
                            struct err *err)
{
    const char *cause = "the log was truncated, or is another topic's";

    if (item->offset < 0) {
        item->offset = start->offset;
    } else if (item->offset == start->offset - 1) { /* no broker can tell what was deleted */
        cause = "one offset was deleted before the group passed it. If the producer uses "
                "transactions, that may be only a commit marker, and then no record is lost";
    } else if (item->offset < start->offset) {
        cause = "records were deleted before the group read them";
    }
    item->ours = false; /* the group may be another job's */
    item->text = (struct mark_text){0};
    return (item->offset >= start->offset && item->offset <= end->offset) ||
           err_set(err, ERR_DECISION, 0,
                   "input.start: group '%s' is at offset %" PRId64 " of '%s'[%" PRId32
                   "], outside the log (%" PRId64 " to %" PRId64
                   "): %s. Set that offset to where the job shall begin (kafka-consumer-groups "
                   "--reset-offsets), then start again",
                   group, item->offset, item->topic, item->partition, start->offset, end->offset,
                   cause);
}

bool start_group_read(rd_kafka_t *admin, const struct config *config, struct group_offset *items,
                      size_t count, const struct patience *patience, struct err *err)
{
    struct listed_offset *starts = mem_array(2 * count, sizeof(*starts));
    struct listed_offset *ends = starts + count;
    const struct group_offset *unread = NULL;
    size_t unread_count = 0;
    bool ok;

    for (size_t i = 0; i < count; i++) {
        starts[i] = ends[i] =
            (struct listed_offset){.topic = items[i].topic, .partition = items[i].partition};
    }
    ok = start_group_ask(admin, config, items, count, patience, err) &&
         start_group_check_stopped(admin, config, items, count, patience, err) &&
         start_group_ask(admin, config, items, count, patience, err) &&
         list_offsets_get(admin, OFFSET_LOG_START, starts, count, patience, err) &&
         list_offsets_get(admin, OFFSET_LOG_END, ends, count, patience, err);
    for (size_t i = 0; ok && i < count; i++) {
        if (items[i].offset < 0 && starts[i].offset < ends[i].offset) {
            unread = &items[i];
            unread_count++;
        }
        ok = start_group_fit(config->start_group, &items[i], &starts[i], &ends[i], err);
    }
    if (ok && unread != NULL) {
        log_warning("input.start: group '%s' has no offset for %zu input partitions with records "
                    "(for example '%s'[%" PRId32 "]): they are read from their beginning",
                    config->start_group, unread_count, unread->topic, unread->partition);
    }
    free(starts);
    return ok || err_about(err, ""); /* pausing one topic doesn't help */
}

bool start_group_is_ahead(rd_kafka_t *admin, const struct config *config,
                          const struct group_offset *next, size_t count, struct err *why)
{
    const struct patience patience = {.timeout_ms = START_GROUP_LOOK_MS};
    struct group_offset *items = mem_array(count, sizeof(*items));
    bool is_ahead = false;
    bool ok;

    for (size_t i = 0; i < count; i++) {
        items[i] = next[i];
    }
    ok = group_offsets_read(admin, config->start_group, OFFSETS_AS_THEY_ARE, items, count,
                            &patience, why);
    for (size_t i = 0; ok && !is_ahead && i < count; i++) {
        is_ahead = items[i].offset > next[i].offset;
        if (is_ahead) {
            err_set(
                why, ERR_DECISION, 0,
                "input.start applies only to the job's first start, so the job doesn't follow "
                "group '%s'. That group is at offset %" PRId64 " of '%s'[%" PRId32
                "] now, and the job at %" PRId64
                ". The group's consumers and the job both read the records between these offsets. "
                "Stop either the consumers or the job, and check the output for duplicates",
                config->start_group, items[i].offset, items[i].topic, items[i].partition,
                next[i].offset);
        }
    }
    free(items);
    return is_ahead;
}

bool start_group_check_foreign(const struct config *config, struct err *err)
{
    return config->database == NULL || config_row_is_set(config, "auto.offset.reset") ||
           err_set(err, ERR_DECISION, 0,
                   "the job is new, but its group '%s' has offsets of another program, which may "
                   "have filled the tables. To continue at these offsets, give the job another "
                   "group.id, and set input.start = group:%s. To overwrite them and read all "
                   "records, set input.start = earliest",
                   config->group_id, config->group_id);
}
