/* The group's marks beside the ledger's places. */
#include "core/resume.h"

#include "base/log.h"
#include "base/mem.h"
#include "core/ownership.h"
#include "core/topics_there.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

void marks_init(struct marks *marks, const struct recovery *recovery)
{
    const struct topics *topics = recovery->topics;
    const struct active_batch *active = recovery->active;
    const struct definition *definition = topics_definition_in_force(topics);

    *marks = (struct marks){
        .offsets = mem_array(topics->inputs.count, sizeof(*marks->offsets)),
        .places = mem_array(topics->inputs.count, sizeof(*marks->places)),
        .ranges = mem_array(topics->inputs.count, sizeof(*marks->ranges)),
    };
    for (size_t i = 0; i < topics->inputs.count; i++) {
        const struct ledger_input *input = &topics->inputs.items[i];
        int64_t range = active->phase == PHASE_IDLE
                            ? -1
                            : batch_find_range(&active->plan, input->topic, input->partition);

        if (definition_find_input(definition, input->topic) < 0 || topics_is_gone(topics, input)) {
            continue; /* no longer read */
        }
        marks->offsets[marks->count] =
            (struct group_offset){.topic = input->topic, .partition = input->partition};
        marks->ranges[marks->count] = range;
        marks->places[marks->count++] = (struct mark_place){
            .planned = range >= 0,
            .from = range >= 0 ? active->plan.ranges[range].from : input->next_offset,
            .until = range >= 0 ? active->plan.ranges[range].until : input->next_offset,
        };
    }
}

void marks_deinit(struct marks *marks)
{
    free(marks->offsets);
    free(marks->places);
    free(marks->ranges);
}

static bool read_group(struct marks *marks, const struct recovery *recovery, const char *group,
                       enum group_offsets_reading reading, struct err *err)
{
    struct runtime *runtime = recovery->runtime;
    struct verdict_self self = runtime_self(runtime);
    struct patience patience = loop_patience(&runtime->loop, -1);

    if (!group_offsets_read(runtime->admin[SIDE_INPUTS], group, reading, marks->offsets,
                            marks->count, &patience, err)) {
        return false;
    }
    for (size_t i = 0; i < marks->count; i++) {
        struct mark_place *place = &marks->places[i];
        struct mark_text *text = &marks->offsets[i].text;

        if (marks->offsets[i].ours && text->without_records && marks->ranges[i] >= 0) {
            text->records = batch_records_below(&recovery->active->plan, (size_t)marks->ranges[i],
                                                marks->offsets[i].offset);
        }
        place->offset = marks->offsets[i].offset;
        place->ours = marks->offsets[i].ours;
        place->text = *text;
        if (place->ours && !ledger_knows_incarnation(runtime->ledger, place->text.incarnation,
                                                     &place->incarnation_known, err)) {
            return false;
        }
    }
    marks->verdict = verdict_on_marks(&self, marks->places, marks->count,
                                      runtime->identity->settled_by_mark, &marks->place);
    return true;
}

bool marks_read(struct marks *marks, const struct recovery *recovery,
                enum group_offsets_reading reading, struct err *err)
{
    return read_group(marks, recovery, recovery->runtime->config->group_id, reading, err);
}

bool marks_read_last_group(struct marks *marks, const struct recovery *recovery, struct err *err)
{
    const char *today = recovery->runtime->config->group_id;
    char *group;
    bool ok = true;

    if (!ledger_last_setting(recovery->runtime->ledger, SETTING_GROUP, &group, err)) {
        return false;
    }
    if (group != NULL && strcmp(group, today) != 0) {
        ok = read_group(marks, recovery, group, OFFSETS_STABLE, err);
        if (!ok && err->kind == ERR_DECISION) {
            log_notice("%s; the outputs may tell as well", err->text);
            marks->verdict = MARKS_ABSENT;
            ok = true;
        } else if (ok && marks->verdict > MARKS_WHOLE) {
            marks->verdict = MARKS_ABSENT; /* another job may have that group by now */
        } else if (ok) {
            log_notice("group.id was '%s' when batch %" PRId64 " began: that group tells how much "
                       "of it is committed",
                       group, recovery->active->plan.number);
        }
    }
    free(group);
    return ok;
}

bool marks_check(const struct marks *marks, const struct recovery *recovery, struct err *err)
{
    const char *group = recovery->runtime->config->group_id;
    const struct group_offset *found = &marks->offsets[marks->place];
    const struct mark_place *known = &marks->places[marks->place];

    switch (marks->verdict) {
    case MARKS_SETTLED:
    case MARKS_PART:
    case MARKS_WHOLE:
    case MARKS_ABSENT:
    case MARKS_BEHIND:
        return true;
    case MARKS_OTHER_LEDGER:
        return ownership_refuse(recovery, MARK_OTHER_LEDGER, &found->text, err);
    case MARKS_AHEAD:
        return ownership_refuse(recovery, MARK_AHEAD, &found->text, err);
    case MARKS_COPY:
        return ownership_refuse(recovery, MARK_COPY, &found->text, err);
    case MARKS_MIXED:
        return err_set(err, ERR_DECISION, 0,
                       "group '%s' carries a part of batch %" PRId64
                       " only: '%s'[%d] stands at %" PRId64
                       " with another mark than the others, though one transaction commits all: "
                       "somebody moved it. To see both sides: oncesink-recover reconcile %s",
                       group, recovery->active->plan.number, found->topic, (int)found->partition,
                       found->offset, config_path(recovery->runtime->config));
    case MARKS_MOVED:
        return err_set(err, ERR_DECISION, 0,
                       "the offset of group '%s' at '%s'[%d] is %" PRId64 " (%s), but the ledger "
                       "expects between %" PRId64 " and %" PRId64
                       ": somebody moved it, and in transactional mode the group decides; "
                       "to see both sides and mend it: oncesink-recover reconcile %s",
                       group, found->topic, (int)found->partition, found->offset,
                       found->ours ? "with a mark of this job" : "without a mark of this job",
                       known->from, known->until, config_path(recovery->runtime->config));
    }
    return false;
}
