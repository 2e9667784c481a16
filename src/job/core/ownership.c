/* The group's mark at start.
 *
 * This reading is early: a stale ledger must not fence the live owner (T5, two readings of the
 * mark), so what is pending in a transaction isn't waited for. In transactional mode resume.c reads
 * once more, after its producer has fenced all others, and that reading decides.
 *
 * The offsets of every input partition are read, and protocol/verdicts.c judges them. A mark that
 * is behind or gone is no reason to stop in idempotent mode: SQLite is the authority, and the mark
 * is written again. */
#include "job/core/ownership.h"

#include "base/advice.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "job/core/earlier_run.h"
#include "job/core/keeper.h"
#include "job/database/database.h"
#include "job/sharing/members.h"
#include "job/stage/stage.h"
#include "kafka/start_group.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

bool ownership_add_mark(const struct runtime *runtime, const struct group_offset *item,
                        struct mark_found *found, struct err *err)
{
    const struct verdict_self self = runtime_self(runtime);
    bool is_known = false;

    if (item->offset < 0 || !item->ours) {
        return true;
    }
    if (runtime->ledger != NULL && !runtime_knows_mark(runtime, &item->text, &is_known, err)) {
        return false;
    }
    verdict_add_mark(&self, &item->text, is_known, found);
    return true;
}

bool ownership_has_tables(const struct config *config)
{
    return config_kind(config)->keeps_state && config->database == NULL &&
           !pipeline_needs_only_marks(config);
}

struct advice ownership_command(bool has_tables)
{
    return advice_command(has_tables ? "restart-from-beginning" : "rebuild");
}

struct advice ownership_use_that(const struct config *config, bool has_tables)
{
    struct advice advice = advice_wrong_folder(config->ledger_path);
    const size_t used = strlen(advice.text);

    snprintf(advice.text + used, ADVICE_SIZE - used,
             "use that ledger (another job.name is for another job, which copies everything from "
             "its beginning); if it is lost, %s",
             has_tables ? "replace this one with a backup of it and reconcile that; "
                          "without one, start over, with empty tables:"
                        : "recreate it:");
    return advice;
}

/* Whoever types the same line gets the same group. Each has the rows in a file of their own, so a
 * second group duplicates nothing. Neither does a new ledger that starts over. */
static bool refuse_same_line(const struct runtime *runtime, struct err *err)
{
    const char *group = runtime->config->group_id;
    const bool is_new = runtime->identity->batch == 0;
    char *setting = mem_print("group.id=%s-%.6s", group, runtime->identity->uuid);
    char *word = text_shell_word(setting);

    err_set(err, ERR_DECISION, 0,
            "group '%s' has offsets from another ledger than the file %s. Each ledger needs its "
            "own consumer group. If the same command is also used in another folder or on another "
            "machine, choose a new group: add -X %s to your command from now on%s%s",
            group, runtime->config->ledger_path, word,
            is_new ? ". If the file was deleted, first run this command, and then repeat yours: "
                   : "",
            is_new ? advice_command("restart-from-beginning --yes").text : "");
    free(word);
    free(setting);
    return false;
}

/* `where`: the words before "batch 7". */
static bool refuse_newer(const struct runtime *runtime, bool is_ahead, const char *where,
                         int64_t batch, const char *incarnation, struct err *err)
{
    if (is_ahead) {
        return err_set(
            err, ERR_DECISION, 0,
            "the ledger is stale: the ledger's last finished batch is %" PRId64
            ", but %s batch %" PRId64
            ". The ledger is an old copy or a restored backup, or the disk didn't keep the last "
            "writes. Start the job with the newest ledger. If no newer ledger exists, stop all "
            "processes of the job, and bring this ledger up to date: %s",
            runtime->identity->settled, where, batch, advice_command("reconcile").text);
    }
    return err_set(
        err, ERR_DECISION, 0,
        "a copy of this ledger has run: %s batch %" PRId64
        ", but this ledger doesn't know the process (id %s) that wrote that batch. Using both "
        "ledgers can duplicate records. Stop all processes of the job, and keep only the ledger "
        "that is further ahead. Then bring that ledger up to date, on its machine: %s",
        where, batch, incarnation, advice_command("reconcile").text);
}

bool ownership_refuse(const struct runtime *runtime, enum mark_verdict verdict,
                      const struct mark_text *mark, struct err *err)
{
    const struct config *config = runtime->config;
    const char *group = config->group_id;
    bool has_tables;

    if (verdict != MARK_OTHER_LEDGER) {
        char where[ERR_TEXT_MAX];

        snprintf(where, sizeof(where), "group '%s' has the offsets of", group);
        return refuse_newer(runtime, verdict == MARK_AHEAD, where, mark->batch, mark->incarnation,
                            err);
    }
    if (mark->hold != MARK_ALONE) {
        return err_set(
            err, ERR_DECISION, 0,
            "several processes share this job (group '%s' has offsets from ledger %s): set "
            "group.share = true here, too. To return to a single process, see "
            "oncesink-availability(7)",
            group, mark->uuid);
    }
    has_tables = ownership_has_tables(config);
    if (runtime->ledger == NULL) {
        return err_set(err, ERR_DECISION, 0, "the job has run with another ledger: %s %s",
                       ownership_use_that(config, has_tables).text,
                       ownership_command(has_tables).text);
    }
    if (config->flags != NULL && has_tables) {
        return refuse_same_line(runtime, err);
    }
    return err_set(err, ERR_DECISION, 0,
                   "group '%s' has offsets from another ledger (%s, batch %" PRId64
                   "; ours is %s%s): %s %s",
                   group, mark->uuid, mark->batch, runtime->identity->uuid,
                   runtime->identity->settled == 0 ? ", which is new" : "",
                   ownership_use_that(config, has_tables).text, ownership_command(has_tables).text);
}

bool ownership_refuse_record(const struct runtime *runtime, enum found found,
                             const struct provenance *provenance, const struct range_span *span,
                             int64_t offset, struct err *err)
{
    const struct config *config = runtime->config;
    char where[TOPIC_NAME_MAX + 64];
    bool has_tables;

    snprintf(where, sizeof(where), "'%s'[%d] offset %" PRId64 "%s", span->topic,
             (int)span->partition, offset, found == FOUND_OTHER_LEDGER ? "" : " belongs to");
    if (found != FOUND_OTHER_LEDGER) {
        return refuse_newer(runtime, found == FOUND_AHEAD, where, provenance->batch,
                            provenance->incarnation, err);
    }
    /* Without the lost ledger's marks, nothing tells `rebuild` how far SQL has read. */
    has_tables = config_kind(config)->keeps_state && config->database == NULL;
    return err_set(err, ERR_DECISION, 0,
                   "%s was written by this job's name '%s' with another ledger (%s…): %s %s", where,
                   config->job_name, provenance->ledger,
                   ownership_use_that(config, has_tables).text, ownership_command(has_tables).text);
}

bool ownership_note_foreign(struct recovery *recovery, struct err *err)
{
    log_warning("the offsets of group '%s' were set by someone else; the job continues from the "
                "offsets in its ledger, and overwrites the group's offsets at its next commit",
                recovery->runtime->config->group_id);
    return runtime_event(recovery->runtime, EVENT_MARK, 0, err,
                         "the offsets of group '%s' were set by someone else",
                         recovery->runtime->config->group_id);
}

struct told {
    bool was_member;   /* this ledger's last process shared the job: its marks are there, */
    bool strangers;    /* … and other ledgers' that have delivered something */
    bool transactions; /* some marks were written by transactions, */
    bool others;       /* … and some weren't, or are of another ledger */
    bool missing;      /* some partitions have none, */
    bool foreign;      /* … but an offset */
};

static struct told look_at_marks(const struct recovery *recovery, const struct group_offset *items,
                                 size_t count)
{
    struct told told = {0};

    for (size_t i = 0; i < count; i++) {
        const struct mark_text *text = &items[i].text;
        bool ours = items[i].ours && strcmp(text->uuid, recovery->runtime->identity->uuid) == 0;

        told.missing |= items[i].offset < 0 || !items[i].ours;
        if (items[i].offset >= 0) {
            told.foreign |= !items[i].ours;
            told.was_member |= ours && text->hold != MARK_ALONE;
            told.strangers |= items[i].ours && !ours && text->batch != MARK_BATCH_NONE;
            told.transactions |= items[i].ours && text->delivery == DELIVERY_TRANSACTIONAL;
            told.others |= !ours || text->delivery != DELIVERY_TRANSACTIONAL;
        }
    }
    return told;
}

static bool mark_judge(struct recovery *recovery, const struct group_offset *items, size_t count,
                       struct err *err)
{
    const struct runtime *runtime = recovery->runtime;
    struct told told = look_at_marks(recovery, items, count);
    struct mark_found found = {0};

    for (size_t i = 0; i < count; i++) {
        if (!ownership_add_mark(runtime, &items[i], &found, err)) {
            return false;
        }
    }
    recovery->delivery->mark->is_first = told.transactions || told.missing;
    recovery->delivery->mark->must_be_first = told.transactions;
    recovery->lacks_marks = !found.has_mark;
    recovery->is_told =
        found.has_mark && found.text.batch == runtime->identity->settled && !told.others;
    if (found.verdict == MARK_OTHER_LEDGER && found.text.hold != MARK_ALONE &&
        !members_take_batch(recovery, err)) {
        return false;
    }
    if (found.verdict != MARK_FINE) {
        return ownership_refuse(runtime, found.verdict, &found.text, err);
    }
    if (!told.foreign) {
        return true;
    }
    if (recovery->topics->inputs.count == 0 && !start_group_check_foreign(runtime->config, err)) {
        return false;
    }
    /* A transactional job judges them once more when nothing is pending, and stops there. */
    return !recovery->topics->keeper->reads_outputs || ownership_note_foreign(recovery, err);
}

/* O4, the missing mark. The look at the outputs' ends (output_scan.c) comes too late for
 * transactional SQL, which names its outputs only after the mark is written again. And it misses
 * what a lost ledger has sent to a busy output. A batch in doubt names its outputs, and its
 * recovery reads them. */
static bool check_earlier_run(struct recovery *recovery, struct err *err)
{
    struct runtime *runtime = recovery->runtime;
    const struct patience patience = loop_patience(&runtime->loop, -1);
    const bool is_sql = recovery->pipeline != NULL && pipeline_sends(recovery->pipeline);
    struct earlier_run run = {.runtime = runtime,
                              .metadata = &recovery->topics->metadata,
                              .patience = &patience,
                              .pipeline = recovery->pipeline,
                              .skips_tail = runtime->config->provenance == PROVENANCE_HEADERS &&
                                            (!is_sql || recovery->topics->keeper->reads_outputs)};

    if (is_sql && !earlier_run_note_start(runtime, recovery->was_member, err)) {
        return false;
    }
    if (!recovery->lacks_marks || recovery->active->phase != PHASE_IDLE ||
        (run.skips_tail && runtime->identity->batch > 0)) {
        return true;
    }
    topic_sides_step(&recovery->topics->metadata, METADATA_WAIT_MS); /* ids and permissions */
    return earlier_run_check(&run, err);
}

static bool was_member(const struct recovery *recovery, const struct group_offset *items,
                       size_t count)
{
    struct told told = look_at_marks(recovery, items, count);

    return told.was_member && !told.strangers && recovery->active->phase == PHASE_IDLE;
}

bool ownership_tell_new(struct recovery *recovery, struct err *err)
{
    const bool is_new = recovery->lacks_marks && recovery->runtime->identity->batch == 0;
    bool is_anew = false;

    recovery->lacks_marks = false;
    if (is_new && !ledger_has_begun_anew(recovery->runtime->ledger, &is_anew, err)) {
        return false;
    }
    if (is_new && !is_anew) {
        log_info(OWNERSHIP_NEW_JOB);
    }
    return true;
}

bool ownership_check(struct recovery *recovery, struct err *err)
{
    struct group_offset *items = NULL;
    size_t count = 0;
    bool ok;

    for (size_t i = 0; i < recovery->runtime->config->input_topics.count; i++) {
        const char *topic = recovery->runtime->config->input_topics.items[i];
        const struct topic_info *info =
            topic_sides_find(&recovery->topics->metadata, SIDE_INPUTS, topic);

        for (int32_t p = 0; info != NULL && p < info->partitions; p++) {
            items = mem_grow(items, count + 1, sizeof(*items));
            items[count++] = (struct group_offset){.topic = topic, .partition = p, .offset = -1};
        }
    }
    ok = runtime_read_marks(recovery->runtime, OFFSETS_AS_THEY_ARE, items, count, err);
    recovery->was_member = ok && was_member(recovery, items, count);
    ok = ok && (!recovery->was_member || members_follow_group(recovery, items, count, err)) &&
         mark_judge(recovery, items, count, err);
    free(items);
    return ok && database_check_group(recovery->runtime, err) && check_earlier_run(recovery, err);
}
