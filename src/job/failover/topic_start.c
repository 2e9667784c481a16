/* K6, the start.
 *
 *     the topic → its head → judge ─► the group's choice ─► fence → commit `owner`
 *         ▲                                  │ a standby                 │
 *         └─── now and then, or after trouble ┴──────────────────────────┤
 *                                                                        ▼
 *           keep the file, or restore ◄─ check the sum ◄─ read it all ◄─ its head → judge
 *
 * So a wrong setting fences nobody, and each start checks the topic. The second verdict decides:
 * until the fence, the last owner could write. Both verdicts also say whether this process may run
 * the job (topic_admit.c). */
#include "job/failover/ledger_topic_internal.h"

#include "base/clock.h"
#include "base/log.h"
#include "kafka/create_topic.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { AGAIN_MS = 500, INIT_PATIENCE_MS = 30000 };

/* ---- the verdict ---- */

static bool start_refuse_conflict(const struct ledger_topic *it, const char *path,
                                  const struct ledger_head *head, const struct local_ledger *local,
                                  struct err *err)
{
    char *away = ledger_file_advise_away(path);

    err_set(err, ERR_DECISION, 0,
            "ledger %s (id %.12s, batch %" PRId64
            ") has commits that ledger.topic '%s' (id %.12s, batch %" PRId64
            ") lacks: the two have diverged, and you must choose one. To continue with the local "
            "file, set ledger.topic to a topic that doesn't exist yet. To continue with the "
            "topic's ledger, move the local file away with this command: %s",
            path, local->uuid, local->batch, it->name, head->uuid, head->batch, away);
    free(away);
    return false;
}

bool topic_judge(struct ledger_topic *it, const char *path, const struct ledger_head *head,
                 bool checks, struct local_ledger *local_out, bool *restores_out, struct err *err)
{
    const char *job = it->config->job_name;
    enum head_verdict verdict;

    if (!ledger_file_look(path, job, false, local_out, err)) {
        return false;
    }
    if (checks && ledger_head_judge(head, local_out, job, it->name_and_id) == HEAD_KEEP &&
        !ledger_file_look(path, job, true, local_out, err)) {
        return false;
    }
    verdict = ledger_head_judge(head, local_out, job, it->name_and_id);
    *restores_out = verdict == HEAD_RESTORE;
    switch (verdict) {
    case HEAD_KEEP:
    case HEAD_RESTORE:
        break;
    case HEAD_OTHER_JOB:
        return err_set(err, ERR_SETTINGS, 0,
                       "ledger.topic '%s' belongs to the job '%s', not to '%s': each job needs a "
                       "topic of its own",
                       it->name, head->job, job);
    case HEAD_NO_LEDGER:
        return err_set(err, ERR_LEDGER, 0,
                       "ledger %s is damaged, and ledger.topic '%s' has no copy. Move the file "
                       "away; then see oncesink-recover(8), 'A lost or damaged ledger'",
                       path, it->name);
    case HEAD_CONFLICT:
        return start_refuse_conflict(it, path, head, local_out, err);
    }
    return true;
}

bool topic_refuse_damage(const struct ledger_topic *it, struct err *err)
{
    return err_set(err, ERR_DECISION, 0,
                   "ledger.topic '%s' has lost records, or has damaged ones, so the ledger can't "
                   "be restored. Start the job on the machine that ran it last: that repairs the "
                   "topic. If that disk is lost, set ledger.topic to a new name, and see "
                   "oncesink-recover(8), 'A lost or damaged ledger'",
                   it->name);
}

/* ---- before the fence ---- */

/* The open segment is never compacted, and each start reads it. */
static bool start_create_topic(struct ledger_topic *it, struct err *err)
{
    struct new_topic wanted = {
        .name = it->name,
        .partitions = 1,
        .replicas = (int32_t)it->config->output_replicas,
        .settings = {{"cleanup.policy", "compact"}, {"segment.bytes", "67108864"}},
        .setting_count = 2,
    };

    if (!create_topic_ask_inputs(it->admin, it->config, &it->patience, &wanted.inputs, err) ||
        !create_topic(it->admin, &wanted, &it->patience, err) ||
        !topic_await(it, TOPIC_MISSING_MS, err)) {
        return err->cause == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED
                   ? topic_refuse_right(it, "Create", err)
                   : err_wrap(err, "ledger.topic");
    }
    return topic_known(it)->partitions > 0 || topic_refuse_lost(it, "is gone", err);
}

static bool start_judge(struct ledger_topic *it, struct topic_look *look, struct err *err)
{
    return topic_judge(it, it->file.path, &look->tail.head, false, &look->local, &look->restores,
                       err);
}

static bool start_look(struct ledger_topic *it, struct topic_look *look, struct err *err)
{
    return topic_await(it, 0, err) &&
           (topic_known(it)->partitions > 0 || start_create_topic(it, err)) &&
           topic_check(it, err) && topic_read_tail(it, 0, &look->tail, &look->log, err) &&
           start_judge(it, look, err);
}

/* K11, the recovery tool. The group may give the partition to any member while it has no owner. So
 * the tool doesn't join beside another member, and gives the partition up if one has come since. */
static bool start_await_turn(struct ledger_topic *it, bool stands_by, bool *is_due_out,
                             struct err *err)
{
    const bool is_tool = it->definition.text == NULL;

    if (it->is_standby) {
        topic_end_reading(it);
    }
    return (!is_tool || standby_await_alone(it, err)) &&
           standby_await_turn(it, stands_by, is_due_out, err) &&
           (!is_tool || standby_await_alone(it, err));
}

/* Afterwards only this process can write, until another one fences. */
static bool start_fence(struct ledger_topic *it, struct topic_look *look, struct err *err)
{
    return writer_fence(it, err) &&
           writer_claim(it, LEDGER_KEY_OWNER, it->replica.timeline.id, err) &&
           topic_read_tail(it, it->writer.last_offset + 1, &look->tail, &look->log, err) &&
           topic_check_writer(it, &look->tail, err) && start_judge(it, look, err) &&
           admit_check(it, look, err);
}

static bool start_claim(struct ledger_topic *it, bool stands_by, struct topic_look *look,
                        struct err *err)
{
    struct err told = {0};
    struct wait wait;

    for (;;) {
        bool is_due = false;

        if (!start_look(it, look, err) || !admit_check(it, look, err)) {
            return false;
        }
        if (it->obstacle.kind != ERR_NONE) {
            *err = it->obstacle;
            writer_close(&it->writer);
            topic_end_reading(it);
            if (!stands_by || !standby_stay_out(it, strcmp(told.text, err->text) != 0, err)) {
                return false;
            }
            told = it->obstacle;
            continue;
        }
        if (!start_await_turn(it, stands_by, &is_due, err)) {
            return false;
        }
        if (is_due) {
            continue;
        }
        if (start_fence(it, look, err)) {
            if (it->obstacle.kind == ERR_NONE) {
                return true;
            }
            continue;
        }
        if (err->kind != ERR_PRODUCER) {
            return false;
        }
        log_warning("%s; trying again with a new producer", err->text);
        wait_init(&wait, &it->patience);
        if (!wait_pause(&wait, AGAIN_MS, err)) {
            return false;
        }
    }
}

/* ---- after it ---- */

/* A file that is kept mends the topic with the first sync. */
static bool start_check_image(struct ledger_topic *it, bool has_kept_file, struct err *err)
{
    const struct ledger_image *image = &it->image;

    if (image->head.timeline.id[0] == '\0' ? !image->has_pages && it->log_start == 0
                                           : ledger_image_is_whole(image)) {
        return true;
    }
    if (!has_kept_file) {
        return topic_refuse_damage(it, err);
    }
    log_warning("ledger.topic '%s' has lost records, or has damaged ones; the job writes the local "
                "ledger to the topic again",
                it->name);
    return true;
}

static void start_tell(const struct ledger_topic *it, const struct local_ledger *local,
                       bool restores, int64_t took_ms)
{
    const struct ledger_head *head = &it->image.head;

    if (restores) {
        log_notice("the ledger is restored from ledger.topic '%s': batch %" PRId64 ", %" PRId64
                   " KiB in %" PRId64 " ms",
                   it->name, head->batch, (int64_t)head->pages * head->page_size / 1024, took_ms);
    } else if (strcmp(local->topic, it->name_and_id) == 0 &&
               local->acknowledged > head->timeline.commits) {
        log_warning(
            "ledger.topic '%s' lacks commits of the ledger that the brokers had acknowledged. The "
            "job writes the local ledger file to the topic again, and continues",
            it->name);
    }
    if (topic_known(it)->replicas == 1) {
        log_warning("ledger.topic '%s' has one replica: if that broker's disk is lost, only this "
                    "machine has the ledger. Add replicas to the topic",
                    it->name);
    }
}

static bool start_take_over(struct ledger_topic *it, bool stands_by, struct err *err)
{
    const char *path = it->file.path;
    struct ledger_restore *restore = NULL;
    struct topic_look look;
    const struct ledger_head *head = &look.tail.head;
    struct local_ledger local;
    int64_t begun_ms;
    bool restores;
    bool ok;

    if (!topic_connect(it, err) || !start_claim(it, stands_by, &look, err)) {
        return false;
    }
    begun_ms = clock_monotonic_ms();
    if (!topic_judge(it, path, head, true, &local, &restores, err)) {
        return false;
    }
    it->log_start = look.log.from;
    it->replica.acknowledged = it->replica.timeline.commits = head->timeline.commits;
    ok = (!restores || ledger_restore_open(path, &restore, err)) &&
         topic_read_image(it, head, look.log, restore, err) &&
         start_check_image(it, !restores && local.state == LOCAL_SOUND, err) &&
         (!restores || ledger_restore_finish(restore, &it->image.head, err));
    ledger_restore_close(restore);
    if (!ok) {
        ledger_topic_explain(it, err); /* compaction may have kept only a later owner's pages */
        return false;
    }
    topic_end_reading(it);
    start_tell(it, &local, restores, clock_monotonic_ms() - begun_ms);
    if (!restores && local.timeline.commits > it->replica.timeline.commits) {
        it->replica.timeline.commits = local.timeline.commits;
    }
    return true;
}

bool ledger_topic_take_over(struct ledger_topic *it, bool stands_by, struct err *err)
{
    return job_definition_read(it->config, &it->definition, err) &&
           start_take_over(it, stands_by, err);
}

bool ledger_topic_borrow(struct ledger_topic *it, struct err *err)
{
    return start_take_over(it, false, err);
}

/* ---- before the first start ---- */

bool ledger_topic_name_first(const struct config *config, struct err *err)
{
    const struct patience patience = {.timeout_ms = INIT_PATIENCE_MS};
    struct ledger_topic *it;
    struct topic_look look;
    bool ok = ledger_topic_open(config, &patience, &it, err) && topic_connect(it, err) &&
              start_look(it, &look, err) && admit_check_first(it, &look, err);

    if (ok && look.tail.head.timeline.id[0] == '\0') {
        ok = standby_await_alone(it, err) && writer_fence(it, err) &&
             writer_claim(it, LEDGER_KEY_FIRST, look.local.uuid, err);
        if (ok) {
            log_notice("the job's first start will use the ledger on this machine. Start the job "
                       "on this machine first: processes on other machines wait until then");
        }
    } else if (ok && look.restores) {
        log_warning(
            "ledger.topic '%s' has a ledger already. The job's next start replaces the local "
            "ledger file with the topic's ledger, so the job won't use what you write to the local "
            "file. To edit the job's tables, see oncesink-availability(7), 'Editing a table'",
            it->name);
    }
    ledger_topic_close(it);
    return ok;
}
