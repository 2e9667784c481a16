/* C5, the paused topic, in a job with output.table: a refusal pauses its topic, and the other
 * tables go on. Topics pause together if they fill one table, or tables that an enforced foreign
 * key joins: a paused parent's late delete would remove newer children.
 *
 *     a refusal that is about a topic (err_about)
 *       ├ the batch is planned: it loses the ranges of these topics, and is staged without them
 *       └ the batch is staged: it is taken back first (database_take_back) */
#include "job/stage/stage_internal.h"

#include "base/mem.h"
#include "job/guards/topic_pause.h"

#include <stdlib.h>
#include <strings.h>
#include <yyjson.h>

/* ---- the topics that pause together ---- */

/* In the ledger, the user's trigger enforces a foreign key. */
static bool pause_is_child_by_trigger(const struct target *target, const struct table_def *parent)
{
    yyjson_arr_iter names =
        yyjson_arr_iter_with(yyjson_obj_get(yyjson_doc_get_root(parent->doc), "children"));

    for (yyjson_val *name; (name = yyjson_arr_iter_next(&names)) != NULL;) {
        if (strcasecmp(change_json_name(name), target->name) == 0) {
            return true;
        }
    }
    return false;
}

/* A definition has only the foreign keys that are enforced. */
static bool pause_depends_on(const struct target *target, const struct target *other)
{
    return target->def != NULL && other->def != NULL &&
           (table_def_refers_to(target->def, other->def) ||
            table_def_is_part_of(target->def, other->def) ||
            pause_is_child_by_trigger(target, other->def));
}

/* With routes, a topic has several tables, and they pause with it. */
static bool pause_joins(const struct target *a, const struct target *b)
{
    for (size_t i = 0; a->route != NULL && i < a->topics.count; i++) {
        if (strlist_has(&b->topics, a->topics.items[i])) {
            return true;
        }
    }
    return pause_depends_on(a, b) || pause_depends_on(b, a);
}

/* The topic, and the inputs that pause with it. strlist_deinit frees the names. */
static struct strlist pause_list_group(struct job *job, const char *topic)
{
    const struct strlist *inputs = &job->runtime.config->input_topics;
    struct targets *targets = output_table_targets(job->pipeline->table);
    const struct topic_target *first = targets_find_topic(targets, topic);
    struct strlist group = {0};
    size_t count = 0;
    size_t *found;
    bool *is_found;

    for (size_t i = 0; i < inputs->count; i++) { /* a pattern may have found more */
        (void)targets_find(targets, inputs->items[i]);
    }
    found = mem_array(targets->count + 1, sizeof(*found));
    is_found = mem_array(targets->count + 1, sizeof(*is_found));
    for (; count < first->table_count; count++) {
        found[count] = first->tables[count]->target->index;
        is_found[found[count]] = true;
    }
    for (size_t at = 0; at < count; at++) {
        for (size_t i = 0; i < targets->count; i++) {
            if (!is_found[i] && pause_joins(targets->items[found[at]], targets->items[i])) {
                is_found[i] = true;
                found[count++] = i;
            }
        }
    }
    for (size_t i = 0; i < inputs->count; i++) {
        const struct topic_target *input = targets_find_topic(targets, inputs->items[i]);

        if (input == first ||
            (input->table_count > 0 && is_found[input->tables[0]->target->index])) {
            strlist_add(&group, mem_text(inputs->items[i]));
        }
    }
    free(found);
    free(is_found);
    return group;
}

static size_t pause_count_ranges(const struct batch *batch, const struct strlist *group)
{
    size_t count = 0;

    for (size_t i = 0; i < batch->range_count; i++) {
        count += strlist_has(group, batch->definition.inputs[batch->ranges[i].input].topic);
    }
    return count;
}

/* ---- pausing them ---- */

bool stage_pause_is_possible(struct job *job, const struct err *why)
{
    struct strlist group;
    bool is_possible;

    if (job->runtime.config->output_table == NULL || why->topic[0] == '\0' ||
        (why->kind != ERR_DECISION && why->kind != ERR_SETTINGS)) {
        return false;
    }
    group = pause_list_group(job, why->topic);
    /* If the topic is paused already, only a smaller batch keeps the error from coming again. */
    is_possible =
        strlist_has(&group, why->topic) && topic_pause_leaves_input(&job->topics, &group) &&
        (!topics_is_paused(&job->topics, why->topic) ||
         (job->active.phase != PHASE_IDLE && pause_count_ranges(&job->active.plan, &group) > 0));
    strlist_deinit(&group);
    return is_possible;
}

/* The records of the other topics stay in memory, so they aren't read again. */
static void pause_leave_out(struct job *job, const struct strlist *group)
{
    const struct batch *batch = &job->active.plan;
    size_t *ends;

    if (job->staging == NULL || !job->staging->is_loaded ||
        pause_count_ranges(batch, group) == batch->range_count) {
        stage_give_up(job);
        settle_nothing(job);
        tick_settled(&job->planner.tick, true);
        return;
    }
    ends = mem_array(batch->range_count, sizeof(*ends));
    for (size_t i = 0; i < batch->range_count; i++) {
        const char *topic = batch->definition.inputs[batch->ranges[i].input].topic;

        ends[i] = strlist_has(group, topic) ? 0 : SIZE_MAX;
    }
    staging_cut_before(job->staging, ends);
    free(ends);
}

bool stage_pause(struct job *job, const struct err *why)
{
    const enum batch_phase phase = job->active.phase;
    struct strlist group;

    if ((phase != PHASE_IDLE && phase != PHASE_PLANNED) || !stage_pause_is_possible(job, why)) {
        return false;
    }
    group = pause_list_group(job, why->topic);
    topic_pause_add_group(&job->topics, &group, why);
    if (phase == PHASE_PLANNED) {
        pause_leave_out(job, &group);
    }
    strlist_deinit(&group);
    return true;
}

bool stage_pause_check(struct job *job, struct err *err)
{
    const struct batch *batch = &job->active.plan;
    bool ok = true;

    for (size_t i = 0; ok && i < job->topics.paused_count; i++) {
        const struct topic_pause *pause = &job->topics.paused[i];
        struct strlist group;

        if (pause->cause != TOPIC_PAUSE_FOR_TABLE || !topics_is_there(&job->topics, pause->topic) ||
            definition_find_input(&batch->definition, pause->topic) >= 0) {
            continue;
        }
        group = pause_list_group(job, pause->topic);
        if (strlist_has(&group, pause->topic) && pause_count_ranges(batch, &group) > 0) {
            err_set(err, ERR_DECISION, 0, "%s", pause->why);
            ok = err_about(err, pause->topic);
        }
        strlist_deinit(&group);
    }
    return ok;
}
