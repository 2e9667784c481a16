#include "recover/survey/losses.h"

#include "base/mem.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* What a lost output had lies between `from` and `until`. */
static bool is_lost(const void *, const struct survey_partition *partition)
{
    return partition->from < partition->until;
}

static bool refuse_missing(const struct survey *survey, const struct survey_partition *partition,
                           struct err *err)
{
    return err_set(err, ERR_DECISION, 0,
                   "output '%s'[%d] isn't there: create it again, then try again: %s",
                   partition->topic, (int)partition->partition,
                   survey_advise_output(survey, partition->topic, partition->partition).text);
}

/* `stored`: the loss that the job has met there, NULL = none. A topic that nobody has recreated
 * yet can only be judged when it is there. */
static bool judge_output(const struct survey *survey, struct survey_partition *partition,
                         bool is_other, const struct ledger_loss *stored, struct err *err)
{
    /* A member stores an output's row with its first batch there, and may meet a loss before. */
    if (partition->output == NULL && stored == NULL) {
        return true;
    }
    if (!is_other && !partition->is_there) {
        return stored == NULL || refuse_missing(survey, partition, err);
    }
    partition->from = is_other ? 0 : partition->log[OFFSET_LOG_END];
    partition->until = partition->output == NULL ? 0 : partition->output->next_offset;
    if (stored != NULL) {
        partition->from =
            stored->found_offset < partition->from ? stored->found_offset : partition->from;
        partition->until =
            stored->known_offset > partition->until ? stored->known_offset : partition->until;
    }
    return true;
}

/* The losses that the job has met. */
struct stored_losses {
    struct ledger_loss *items;
    size_t count;
};

static const struct ledger_loss *find_stored(const struct stored_losses *stored,
                                             const struct survey_partition *partition)
{
    for (size_t i = 0; i < stored->count; i++) {
        if (stored->items[i].partition == partition->partition &&
            strcmp(stored->items[i].topic, partition->topic) == 0) {
            return &stored->items[i];
        }
    }
    return NULL;
}

/* A new topic may have another number of partitions. Then lost records belong in partitions that
 * had none, so those count as lost, too. So do those that are gone: if one is added again, its
 * row must not tell of a second loss. */
static void add_other_partitions(const struct survey_side *outputs, bool moved)
{
    const struct topic_info *done = NULL;

    for (size_t i = 0; i < outputs->count; i++) {
        const struct survey_partition *lost = &outputs->items[i];

        if (!is_lost(NULL, lost) || !(moved || lost->is_other) || lost->is_error ||
            lost->info == done) {
            continue;
        }
        done = lost->info;
        for (size_t o = 0; o < outputs->count; o++) {
            struct survey_partition *other = &outputs->items[o];

            if (other->info == lost->info && other->info != NULL && !is_lost(NULL, other)) {
                other->is_other = lost->is_other;
                other->from = 0;
                other->until = 1;
            }
        }
    }
}

/* The place moves back to the cut. It never moves forward past records of the batch in doubt: the
 * next start must read those back, or it would send them again. */
static int64_t place_after(const struct survey *survey, const struct survey_partition *partition)
{
    if (survey->in_doubt && partition->output != NULL &&
        partition->output->next_offset < partition->from) {
        return partition->output->next_offset;
    }
    return partition->from;
}

static void losses_list(struct survey *survey, const struct stored_losses *stored,
                        struct losses *losses, const char *what_next)
{
    const struct survey_side *outputs = &survey->partitions[SIDE_OUTPUTS];

    survey_keep(survey, SIDE_OUTPUTS, is_lost, NULL);
    losses->items = mem_array(outputs->count, sizeof(*losses->items));
    for (size_t i = 0; i < outputs->count; i++) {
        struct survey_partition *partition = &outputs->items[i];
        const struct ledger_loss *met = find_stored(stored, partition);
        struct ledger_loss *loss = &losses->items[i];
        const char *how = partition->is_other ? "was recreated, without" : "has lost";

        partition->to = place_after(survey, partition);
        if (met != NULL && met->is_aborted && met->found_offset == partition->from) {
            *loss = *met;
            answer_add(&survey->answer,
                       "%s[%d] has lost what the job had committed last, up to offset %s: "
                       "only a consumer with isolation.level=read_uncommitted gets it. %s",
                       loss->topic, (int)loss->partition, TEXT_NUMBER(loss->found_offset),
                       what_next);
            continue;
        }
        *loss = (struct ledger_loss){.partition = partition->partition,
                                     .known_offset = partition->until,
                                     .found_offset = partition->from};
        snprintf(loss->topic, sizeof(loss->topic), "%s", partition->topic);
        if (met == NULL && !losses_had_records(partition)) {
            continue;
        }
        answer_add(&survey->answer,
                   "%s[%d] %s what the job had written there from offset %s to %s. %s", loss->topic,
                   (int)loss->partition, losses->moved ? "is on another cluster now, without" : how,
                   TEXT_NUMBER(loss->found_offset), TEXT_NUMBER(loss->known_offset - 1), what_next);
    }
    if (losses->moved && outputs->count == 0) {
        answer_add(&survey->answer, "The outputs are on another cluster now.");
    }
}

bool losses_find(struct survey *survey, struct losses *losses, const char *what_next,
                 struct err *err)
{
    const struct survey_side *outputs = &survey->partitions[SIDE_OUTPUTS];
    struct stored_losses stored = {0};
    bool ok;

    if (!survey_open_ledger(survey, err) || !survey_ask_topics_for(survey, ON_ANY_CLUSTER, err) ||
        !survey_has_moved(survey, SIDE_OUTPUTS, &losses->moved, err)) {
        return false;
    }
    survey_settle(survey); /* a new leader may tell an end that is still too low */
    ok = survey_ask_log(survey, SIDE_OUTPUTS, OFFSET_LOG_END, err) &&
         ledger_losses_load(survey->ledger, &stored.items, &stored.count, err);
    for (size_t i = 0; ok && i < outputs->count; i++) {
        struct survey_partition *partition = &outputs->items[i];

        ok = judge_output(survey, partition, losses->moved || partition->is_other,
                          find_stored(&stored, partition), err);
    }
    if (ok) {
        add_other_partitions(outputs, losses->moved);
        losses_list(survey, &stored, losses, what_next);
    }
    free(stored.items);
    return ok;
}

bool losses_accept(const struct survey *survey, const struct losses *losses, struct err *err)
{
    const struct survey_side *outputs = &survey->partitions[SIDE_OUTPUTS];
    bool ok = true;

    for (size_t i = 0; ok && i < outputs->count; i++) {
        const struct ledger_output row = survey_output(&outputs->items[i], outputs->items[i].to);

        ok = ledger_output_move(survey->ledger, &row, err) &&
             ledger_output_put_unordered(survey->ledger, row.topic, row.partition, err) &&
             ledger_loss_drop(survey->ledger, &losses->items[i], err);
    }
    return ok && survey_take_cluster(survey, SIDE_OUTPUTS, err) && survey_note_answer(survey, err);
}
