/* The group's offsets are the job's truth when several processes share it. So they are compared
 * with no ledger. Those without a mark are somebody else's: either the job goes on there, or behind
 * the last record that it has copied (last_copied.h). */
#include "recover/reconcile_shared.h"

#include "base/mem.h"
#include "base/wait.h"
#include "kafka/group_members.h"
#include "kafka/group_offsets.h"
#include "ledger/ledger.h"
#include "recover/last_copied.h"
#include "runtime/runtime.h"
#include "core/transaction.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { MEMBERS_PAUSE_MS = 500 };

struct offsets {
    struct group_offset *items;
    size_t count;
};

/* A lost ledger loses nothing here: *ledger_out = NULL. */
static bool open_ledger(struct cluster *cluster, struct ledger **ledger_out, struct err *err)
{
    const char *path = cluster->config->ledger_path;

    return command_line_finds(path, err) &&
           (access(path, F_OK) != 0 || cluster_open_ledger(cluster, ledger_out, err));
}

/* A process that has stopped or died stays in the group until its session ends. */
static bool await_empty_group(struct cluster *cluster, struct err *err)
{
    struct err trouble;
    struct wait wait;

    wait_init(&wait, &cluster->patience);
    for (;;) {
        rd_kafka_event_t *members = NULL;
        size_t count;

        if (!group_members_ask(cluster->admin[SIDE_INPUTS], cluster->config->group_id,
                               &cluster->patience, &members, err)) {
            return false;
        }
        count = group_members_count(members);
        rd_kafka_event_destroy(members);
        if (count == 0) {
            return true;
        }
        err_set(&trouble, ERR_TEMPORARY, 0,
                "%zu processes are in group '%s': stop them all, then try again", count,
                cluster->config->group_id);
        if (!wait_pause(&wait, MEMBERS_PAUSE_MS, &trouble)) {
            *err = trouble;
            return false;
        }
    }
}

static bool end_transaction(struct cluster *cluster, const char *uuid, struct err *err)
{
    const struct runtime runtime = {.config = cluster->config};
    char *id = runtime_member_id(&runtime, uuid);
    bool ok = transaction_end_of(cluster->config, id, &cluster->patience, err);

    free(id);
    return ok;
}

/* What a killed process has left open would have to be waited for, for transaction.timeout.ms. If
 * somebody has written over all its marks, and its ledger is elsewhere, it still is. */
static bool end_transactions(struct cluster *cluster, const struct ledger *ledger,
                             const struct offsets *offsets, struct err *err)
{
    const char *ours = ledger == NULL ? "" : ledger_identity(ledger)->uuid;
    bool ok = ledger == NULL || end_transaction(cluster, ours, err);

    for (size_t i = 0; ok && i < offsets->count; i++) {
        const struct group_offset *item = &offsets->items[i];
        bool is_new =
            item->ours && item->text.hold == MARK_HELD && strcmp(item->text.uuid, ours) != 0;

        for (size_t j = 0; is_new && j < i; j++) {
            is_new = !offsets->items[j].ours || offsets->items[j].text.hold != MARK_HELD ||
                     strcmp(offsets->items[j].text.uuid, item->text.uuid) != 0;
        }
        ok = !is_new || end_transaction(cluster, item->text.uuid, err);
    }
    return ok;
}

/* The inputs' offsets that have no mark; for --to-last-copied also those that aren't there. */
static bool find_unmarked(struct cluster *cluster, const struct ledger *ledger, bool last_copied,
                          struct offsets *offsets, struct err *err)
{
    const struct config_list *topics = &cluster->config->input_topics;
    size_t unmarked = 0;

    for (size_t i = 0; i < topics->count; i++) {
        int32_t partitions = cluster_partitions(cluster, SIDE_INPUTS, topics->items[i]);

        offsets->items =
            mem_grow(offsets->items, offsets->count + (size_t)partitions, sizeof(*offsets->items));
        for (int32_t p = 0; p < partitions; p++) {
            offsets->items[offsets->count++] =
                (struct group_offset){.topic = topics->items[i], .partition = p};
        }
    }
    if (!group_offsets_read(cluster->admin[SIDE_INPUTS], cluster->config->group_id,
                            OFFSETS_AS_THEY_ARE, offsets->items, offsets->count, &cluster->patience,
                            err) ||
        (last_copied && !end_transactions(cluster, ledger, offsets, err))) {
        return false;
    }
    for (size_t i = 0; i < offsets->count; i++) {
        if (offsets->items[i].offset >= 0 ? !offsets->items[i].ours : last_copied) {
            offsets->items[unmarked++] = offsets->items[i];
        }
    }
    offsets->count = unmarked;
    return true;
}

static void tell(const struct group_offset *item, const struct last_copied *found,
                 struct answer *answer)
{
    char now[64] = "the group has no offset";

    if (item->offset >= 0) {
        snprintf(now, sizeof(now), "somebody has set its offset to %" PRId64, item->offset);
    }
    if (found == NULL) {
        answer_add(answer, "%s[%" PRId32 "]: %s, and the job goes on there.", item->topic,
                   item->partition, now);
    } else if (found->doubt == NULL) {
        answer_add(answer,
                   "%s[%" PRId32 "]: %s. The job has copied the records below %" PRId64
                   ", and goes on there.",
                   item->topic, item->partition, now, found->next);
    } else {
        answer_add(answer,
                   "%s[%" PRId32 "]: %s. Nothing tells up to where it was copied: %s. It was at "
                   "least up to %" PRId64 ".",
                   item->topic, item->partition, now, found->doubt,
                   found->next < 0 ? 0 : found->next);
    }
}

/* Sets each offset to behind the last record that was copied. Those that nothing tells of are left
 * out and counted. */
static bool take_last_copied(struct cluster *cluster, struct ledger *ledger,
                             struct offsets *offsets, size_t *untold_out, struct answer *answer,
                             struct err *err)
{
    struct last_copied *found = mem_array(offsets->count, sizeof(*found));
    size_t count = 0;
    bool ok;

    for (size_t i = 0; i < offsets->count; i++) {
        found[i].topic = offsets->items[i].topic;
        found[i].partition = offsets->items[i].partition;
    }
    ok = last_copied_find(cluster, ledger, found, offsets->count, err);
    for (size_t i = 0; ok && i < offsets->count; i++) {
        struct group_offset item = offsets->items[i];

        if (found[i].next < 0 && found[i].doubt == NULL) {
            if (item.offset < 0) {
                continue; /* nobody has read it yet */
            }
            found[i].doubt = mem_text("it wasn't, and there is no ledger that has its beginning");
        }
        tell(&item, &found[i], answer);
        if (found[i].doubt == NULL) {
            item.offset = found[i].next;
            offsets->items[count++] = item;
        } else {
            ++*untold_out;
        }
    }
    for (size_t i = 0; i < offsets->count; i++) {
        free(found[i].doubt);
    }
    offsets->count = count;
    free(found);
    return ok;
}

/* The mark of a partition that this machine's process has given up. */
static bool write_marks(struct cluster *cluster, struct ledger *ledger,
                        const struct offsets *offsets, struct err *err)
{
    struct mark_text text = {.delivery = DELIVERY_TRANSACTIONAL, .hold = MARK_FREE};
    char words[MARK_TEXT_SIZE];

    memset(text.uuid, '0', UUID_SIZE - 1);
    memset(text.incarnation, '0', INCARNATION_SIZE - 1);
    if (ledger != NULL && ledger_identity(ledger)->incarnation[0] != '\0') {
        const struct ledger_identity *identity = ledger_identity(ledger);

        memcpy(text.uuid, identity->uuid, UUID_SIZE);
        memcpy(text.incarnation, identity->incarnation, INCARNATION_SIZE);
        text.batch = identity->settled;
    }
    mark_text_format(&text, words);
    return cluster_write_marks(cluster, offsets->items, offsets->count, words, err) &&
           (ledger == NULL || ledger_event(ledger, EVENT_OPERATOR, 0, cluster_wall_ms(), err,
                                           "the job goes on at %zu offsets of its group that "
                                           "had no mark",
                                           offsets->count));
}

/* Only when the others have their marks may reconcile take the offsets that a person sets now. */
static bool refuse_untold(const struct cluster *cluster, size_t count, bool yes, struct err *err)
{
    const struct config *config = cluster->config;

    return err_set(err, ERR_DECISION, 0,
                   "nothing tells up to where %zu input partitions were copied (see above).%s Look "
                   "for the last record of each, set the offsets of group '%s' behind these "
                   "(kafka-consumer-groups --reset-offsets), then: oncesink-recover reconcile %s "
                   "--yes",
                   count, yes ? "" : " First do the others: add --yes.", config->group_id,
                   config_path(config));
}

bool reconcile_shared(struct cluster *cluster, const struct command_line *line, struct err *err)
{
    struct offsets offsets = {0};
    struct answer answer = {0};
    struct ledger *ledger = NULL;
    size_t untold = 0;
    bool ok = open_ledger(cluster, &ledger, err) && cluster_ask_topics(cluster, NULL, NULL, err) &&
              (!line->to_last_copied || await_empty_group(cluster, err)) &&
              find_unmarked(cluster, ledger, line->to_last_copied, &offsets, err);

    if (ok && line->to_last_copied && offsets.count > 0) {
        ok = take_last_copied(cluster, ledger, &offsets, &untold, &answer, err);
    } else {
        for (size_t i = 0; ok && i < offsets.count; i++) {
            tell(&offsets.items[i], NULL, &answer);
        }
    }
    ok = ok && (!line->yes || offsets.count == 0 || write_marks(cluster, ledger, &offsets, err));
    if (ok) {
        answer.next = untold > 0 ? "set the offsets of those that nothing tells of" : NULL;
        answer_print(&answer, line, offsets.count == 0 && untold == 0);
        ok = untold == 0 || refuse_untold(cluster, untold, line->yes || offsets.count == 0, err);
    }
    free(answer.text);
    free(offsets.items);
    ledger_close(ledger);
    return ok;
}
