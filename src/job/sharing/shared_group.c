/* What the job's group says: the offsets of all inputs, and who has which partition. */
#include "base/advice.h"
#include "job/sharing/members.h"
#include "job/sharing/shared_group.h"

#include "base/mem.h"
#include "job/core/topics_inputs.h"
#include "kafka/group_members.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { MOVED_SHOWN = 5 };

struct group_offset *shared_group_offsets(const struct recovery *recovery, struct err *err)
{
    const struct topics *topics = recovery->topics;
    struct group_offset *items = mem_array(topics->inputs.count, sizeof(*items));

    for (size_t i = 0; i < topics->inputs.count; i++) {
        items[i] = (struct group_offset){.topic = topics->inputs.items[i].topic,
                                         .partition = topics->inputs.items[i].partition};
    }
    if (!runtime_read_marks(recovery->runtime, OFFSETS_AS_THEY_ARE, items, topics->inputs.count,
                            err)) {
        free(items);
        return NULL;
    }
    return items;
}

/* The offsets that have no mark, each with what this process' ledger knows of the partition. Other
 * processes may have copied more. The caller frees the text. */
static char *list_moved(const struct recovery *recovery, const struct group_offset *items,
                        size_t count)
{
    char *text = NULL;
    size_t size;
    size_t moved = 0;
    FILE *out = open_memstream(&text, &size);

    for (size_t i = 0; out != NULL && i < count; i++) {
        const struct ledger_input *input =
            topics_inputs_find(recovery->topics, items[i].topic, items[i].partition);

        if (items[i].offset < 0 || items[i].ours || moved++ >= MOVED_SHOWN) {
            continue;
        }
        fprintf(out, "%s'%s'[%" PRId32 "] %" PRId64, moved == 1 ? "" : ", ", items[i].topic,
                items[i].partition, items[i].offset);
        if (input != NULL && input->next_offset != input->first_offset) {
            fprintf(out, " (the job was at %" PRId64 " or further)", input->next_offset);
        }
    }
    if (out != NULL && moved > MOVED_SHOWN) {
        fprintf(out, ", and %zu more", moved - MOVED_SHOWN);
    }
    if (out != NULL) {
        fclose(out);
    }
    return text;
}

/* The list comes last: if the text is too long, the commands are whole. */
static bool refuse_moved(const struct recovery *recovery, const struct group_offset *item,
                         struct err *err)
{
    const struct config *config = recovery->runtime->config;
    struct err trouble;
    struct group_offset *all = shared_group_offsets(recovery, &trouble);
    char *moved = all != NULL ? list_moved(recovery, all, recovery->topics->inputs.count)
                              : list_moved(recovery, item, 1);

    err_set(err, ERR_DECISION, 0,
            "somebody else has set offsets in group '%s'. Stop all processes of the job. To "
            "continue where the job was, run: %s. To continue at the changed offsets, which may "
            "skip or duplicate records, run: %s. The changed offsets are: %s",
            config->group_id, advice_command("reconcile --to-last-copied --yes").text,
            advice_command("reconcile --yes").text, moved == NULL ? "" : moved);
    free(moved);
    free(all);
    return false;
}

/* `one_topic`: members have other topics of the job, so the advised run reads only this one. */
static bool refuse_idempotent(const struct recovery *recovery, const struct group_offset *item,
                              bool one_topic, struct err *err)
{
    const struct config *config = recovery->runtime->config;

    return err_set(
        err, ERR_DECISION, 0,
        "group '%s' has offsets from a process with delivery.mode = idempotent (ledger %.12s). "
        "Before the job can be shared again, run it once alone with that ledger: %s",
        config->group_id, item->text.uuid,
        advice_command("--until-end --set group.share=false --set delivery.mode=transactional%s%s",
                       one_topic ? " --set input.topics=" : "", one_topic ? item->topic : "")
            .text);
}

bool shared_refuse(const struct recovery *recovery, enum takeover why,
                   const struct group_offset *item, struct err *err)
{
    return why == TAKEOVER_IDEMPOTENT ? refuse_idempotent(recovery, item, true, err)
                                      : refuse_moved(recovery, item, err);
}

bool shared_check_modes(struct recovery *recovery, struct err *err)
{
    const struct topics *topics = recovery->topics;
    const struct group_offset *idempotent = NULL;
    struct group_offset *items;
    bool members = false; /* they have, or had, some of the partitions */

    if (recovery->modes_checked) {
        return true;
    }
    items = shared_group_offsets(recovery, err);
    if (items == NULL) {
        return false;
    }
    for (size_t i = 0; i < topics->inputs.count; i++) {
        const struct group_offset *item = &items[i];

        if (item->offset < 0 || !item->ours ||
            definition_find_input(&topics->definition, item->topic) < 0) {
            continue;
        }
        members |= item->text.hold != MARK_ALONE;
        if (item->text.delivery != DELIVERY_TRANSACTIONAL) {
            idempotent = item;
        }
    }
    recovery->modes_checked =
        idempotent == NULL || refuse_idempotent(recovery, idempotent, members, err);
    free(items);
    return recovery->modes_checked;
}

/* A member can't finish such a batch: the group may give its partitions to others. */
bool members_refuse_batch(struct recovery *recovery, struct err *err)
{
    return recovery->active->phase != PHASE_IN_DOUBT ||
           err_set(err, ERR_DECISION, 0,
                   "batch %" PRId64
                   " was begun without group.share, and is unfinished. Before you start the job "
                   "with group.share = true, finish the batch with this command: %s%s",
                   recovery->active->plan.number,
                   advice_command("--until-end --set group.share=false").text,
                   recovery->active->plan.is_staged ? ". If that says that several processes share "
                                                      "the job already, delete this ledger instead"
                                                    : "");
}

/* ---- who has which partition ---- */

static void add_stranger(struct group_survey *survey, const rd_kafka_MemberDescription_t *member)
{
    const char *host = rd_kafka_MemberDescription_host(member);
    size_t used = strlen(survey->strangers);

    snprintf(survey->strangers + used, sizeof(survey->strangers) - used, "%s'%s' at %s",
             used == 0 ? "" : ", ", rd_kafka_MemberDescription_client_id(member),
             host[0] == '/' ? host + 1 : host);
}

/* A partition that is still ours is no orphan: the group is about to revoke it. */
static bool is_orphan(const struct topics *topics, const bool *has, size_t index)
{
    const struct ledger_input *input = &topics->inputs.items[index];

    return !has[index] && definition_find_input(&topics->definition, input->topic) >= 0 &&
           group_assignment_state(&topics->assignment, input->topic, input->partition) ==
               PARTITION_ELSEWHERE;
}

/* `has`: a flag for each of the topics' inputs. Sets those of the member's partitions. */
static void judge_member(const struct topics *topics, const rd_kafka_MemberDescription_t *member,
                         bool *has, struct group_survey *survey)
{
    const rd_kafka_topic_partition_list_t *list =
        rd_kafka_MemberAssignment_partitions(rd_kafka_MemberDescription_assignment(member));
    bool stranger = !group_members_is_process(member);

    if (stranger) {
        add_stranger(survey, member);
    }
    for (int i = 0; list != NULL && i < list->cnt; i++) {
        const struct ledger_input *input =
            topics_inputs_find(topics, list->elems[i].topic, list->elems[i].partition);

        if (input != NULL) {
            has[input - topics->inputs.items] = true;
            survey->taken += stranger;
        }
    }
}

static bool is_member(const rd_kafka_event_t *members, const char *uuid)
{
    bool found = false;

    for (size_t i = 0; i < group_members_count(members) && !found; i++) {
        const char *instance =
            rd_kafka_MemberDescription_group_instance_id(group_members_at(members, i));

        found = instance != NULL && strcmp(instance, uuid) == 0;
    }
    return found;
}

/* Who must rejoin for a partition without an owner? Its last owner, which the mark names, if that
 * is still a member. So it is up to us if we were that owner, or if that owner is gone. `has`: as
 * in judge_member. */
static bool judge_orphans(const struct recovery *recovery, const rd_kafka_event_t *members,
                          const bool *has, struct group_survey *survey, struct err *err)
{
    const char *uuid = recovery->runtime->identity->uuid;
    struct group_offset *items = shared_group_offsets(recovery, err);

    for (size_t i = 0; items != NULL && i < recovery->topics->inputs.count; i++) {
        const struct group_offset *item = &items[i];

        survey->up_to_us |= is_orphan(recovery->topics, has, i) &&
                            (!item->ours || strcmp(item->text.uuid, uuid) == 0 ||
                             !is_member(members, item->text.uuid));
    }
    free(items);
    return items != NULL;
}

static bool judge_members(const struct recovery *recovery, const rd_kafka_event_t *members,
                          struct group_survey *survey, struct err *err)
{
    const struct topics *topics = recovery->topics;
    bool *has = mem_array(topics->inputs.count, sizeof(*has));
    bool ok;

    for (size_t i = 0; i < group_members_count(members); i++) {
        judge_member(topics, group_members_at(members, i), has, survey);
    }
    for (size_t i = 0; i < topics->inputs.count; i++) {
        survey->orphans += is_orphan(topics, has, i);
    }
    ok = survey->orphans == 0 || judge_orphans(recovery, members, has, survey, err);
    free(has);
    return ok;
}

bool shared_group_survey(const struct recovery *recovery, struct group_survey *survey_out,
                         struct err *err)
{
    const struct runtime *runtime = recovery->runtime;
    struct patience patience = loop_patience(&recovery->runtime->loop, -1);
    struct group_survey survey = {0};
    rd_kafka_event_t *members;
    bool ok;

    *survey_out = survey;
    if (!group_members_ask(runtime->admin[SIDE_INPUTS], runtime->config->group_id, &patience,
                           &members, err)) {
        return err->kind == ERR_TEMPORARY;
    }
    survey.settled = group_members_are_settled(members);
    ok = !survey.settled || judge_members(recovery, members, &survey, err);
    rd_kafka_event_destroy(members);
    if (ok) {
        *survey_out = survey;
    }
    return ok || err->kind == ERR_TEMPORARY;
}
