/* The last part of check_brokers: is the ledger of the settings this job's, and its newest? */
#include "check/check_internal.h"

#include "base/advice.h"
#include "base/mem.h"
#include "job/core/earlier_run.h"
#include "job/core/ownership.h"
#include "kafka/group_offsets.h"
#include "kafka/start_group.h"
#include "ledger/ledger.h"
#include "job/guards/clusters.h"
#include "protocol/shared_offsets.h"
#include "job/database/second_writer.h"

#include <errno.h>
#include <inttypes.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

enum { MIB = 1048576 };

/* What the group has for the inputs. The caller frees *items_out, also after an error. */
static bool read_marks(const struct check *check, struct group_offset **items_out,
                       size_t *count_out, struct err *err)
{
    struct group_offset *items = NULL;
    size_t count = 0;

    for (size_t i = 0; i < check->config->input_topics.count; i++) {
        const struct topic_info *info =
            topic_sides_find(&check->metadata, SIDE_INPUTS, check->config->input_topics.items[i]);

        for (int32_t p = 0; p < info->partitions; p++) {
            items = mem_grow(items, count + 1, sizeof(*items));
            items[count++] = (struct group_offset){.topic = info->topic, .partition = p};
        }
    }
    *items_out = items;
    *count_out = count;
    return count == 0 ||
           group_offsets_read(check->admin[SIDE_INPUTS], check->config->group_id,
                              OFFSETS_AS_THEY_ARE, items, count, &check->patience, err);
}

/* The verdict on the group's marks; its batch is −1 if there is none. *foreign_out: how many
 * offsets have no mark. */
static bool find_mark(const struct check *check, struct mark_found *found_out, size_t *foreign_out,
                      struct err *err)
{
    const struct runtime runtime = runtime_borrow(check->config, check->ledger, check->admin);
    struct group_offset *items;
    size_t count;
    bool ok = read_marks(check, &items, &count, err);

    *found_out = (struct mark_found){.text.batch = -1};
    *foreign_out = 0;
    for (size_t i = 0; ok && i < count; i++) {
        *foreign_out += items[i].offset >= 0 && !items[i].ours;
        ok = ownership_add_mark(&runtime, &items[i], found_out, err);
    }
    free(items);
    return ok;
}

/* The job may be running, and have written the mark since the ledger was opened. With ledger.topic
 * the view stays as old as it is. A former member's ledger follows the group. */
static bool is_still_behind(const struct check *check, const struct mark_text *mark)
{
    struct ledger *ledger = NULL;
    struct mark_found found = {0};
    struct err err;
    bool ok = check->config->ledger_topic == NULL && mark->hold == MARK_ALONE &&
              ledger_open_to_read(check->view.path, &ledger, &err);
    const struct runtime runtime = runtime_borrow(check->config, ledger, check->admin);

    ok = ok && ownership_add_mark(&runtime, &(struct group_offset){.ours = true, .text = *mark},
                                  &found, &err);
    ledger_close(ledger);
    return ok && found.verdict != MARK_FINE;
}

/* Would a start refuse the ledger? Other lines tell why an output can't be read. */
static void check_ownership(struct check *check, const struct mark_found *found)
{
    const struct runtime runtime = runtime_borrow(check->config, check->ledger, check->admin);
    struct earlier_run run = {.runtime = &runtime,
                              .metadata = &check->metadata,
                              .patience = &check->patience,
                              .has_marks = found->has_mark};
    /* The ledgers for which check_earlier_run looks at a start. */
    const bool is_unseen = check->config->provenance != PROVENANCE_HEADERS ||
                           (check->config->pipeline_sql != NULL &&
                            check->config->delivery == DELIVERY_TRANSACTIONAL && !found->has_mark);
    const bool needs_look = runtime.identity->batch == 0 ||
                            (is_unseen && runtime.identity->batch == runtime.identity->settled);
    struct err err;

    if (check->config->group_share) {
        return;
    }
    if (found->verdict == MARK_OTHER_LEDGER ||
        (found->verdict != MARK_FINE && is_still_behind(check, &found->text))) {
        ownership_refuse(&runtime, found->verdict, &found->text, &err);
        check_fault(check, "%s", err.text);
    } else if (needs_look && !earlier_run_check(&run, &err) &&
               (run.is_other_ledger || run.unknown > 0 || run.is_unreadable ||
                (run.is_stale && !found->has_mark))) { /* with marks, the job may run just now */
        check_fault(check, "%s", err.text);
    }
}

static void check_folder(struct check *check, bool is_new)
{
    char *path = mem_text(check->config->ledger_path);
    const char *folder = dirname(path);
    struct statvfs disk;

    if (is_new) {
        check_say(check, "ledger", check->config->ledger_path,
                  "is new: the first start creates it; %" PRIu64 " MiB are free there",
                  statvfs(folder, &disk) == 0 ? (uint64_t)disk.f_bavail * disk.f_frsize / MIB : 0);
    } else if (access(check->view.path, W_OK) != 0) {
        check_fault(check, "this user can't write into it: %s", strerror(errno));
    }
    if (access(folder, W_OK | X_OK) != 0) {
        check_fault(check, "this user can't create files in %s: %s", folder, strerror(errno));
    }
    free(path);
}

static bool is_other_topic(const struct check *check, const char *topic, const char *id)
{
    const struct topic_info *info = topic_sides_find(&check->metadata, SIDE_INPUTS, topic);

    return info != NULL && info->topic_id[0] != '\0' && id[0] != '\0' &&
           strcmp(info->topic_id, id) != 0;
}

/* True: something was said of the topic. */
static bool check_shared_offset(struct check *check, const struct shared_offsets *offsets,
                                const struct group_offset *item)
{
    const struct shared_offset *row = shared_offsets_find(offsets, item->topic, item->partition);
    bool is_of_lone_process = item->ours && item->text.hold == MARK_ALONE;

    if (row != NULL && is_other_topic(check, item->topic, row->topic_id)) {
        check_fault(check,
                    "input '%s' was deleted and recreated. To read it from its beginning: %s",
                    item->topic, advice_command("forget --input %s", item->topic).text);
        return true;
    }
    if (item->offset >= 0 && !is_of_lone_process &&
        !shared_offsets_have_topic(offsets, item->topic)) {
        check_fault(check,
                    "the group has offsets of '%s', and the database has nothing of it: it may be "
                    "another database. If it is the right one: %s",
                    item->topic, advice_command("mend").text);
        return true;
    }
    return false;
}

/* If the group can't be read, check_ledger says so. */
void check_shared_offsets(struct check *check, const struct shared_offsets *offsets)
{
    const char *told = "";
    struct group_offset *items;
    size_t count;
    struct err err;
    bool ok = read_marks(check, &items, &count, &err);

    check->has_shared_offsets = offsets->count > 0;
    for (size_t i = 0; ok && i < count; i++) {
        if (strcmp(items[i].topic, told) != 0 && check_shared_offset(check, offsets, &items[i])) {
            told = items[i].topic;
        }
    }
    free(items);
}

/* Inputs that were deleted and recreated since the ledger's last batch. */
static bool check_read_inputs(struct check *check, struct ledger *ledger, struct err *err)
{
    struct ledger_inputs inputs;

    if (!ledger_inputs_load(ledger, &inputs, err)) {
        return false;
    }
    for (size_t i = 0; i < inputs.count; i++) {
        const char *topic = inputs.items[i].topic;

        if ((i == 0 || strcmp(topic, inputs.items[i - 1].topic) != 0) &&
            is_other_topic(check, topic, inputs.items[i].topic_id)) {
            check_fault(check,
                        "input '%s' was deleted and recreated. To read it from its beginning: %s",
                        topic, advice_command("forget --input %s", topic).text);
        }
    }
    ledger_inputs_deinit(&inputs);
    return true;
}

/* Losses that the job has noticed, and that nobody has decided. */
static bool check_losses(struct check *check, struct ledger *ledger, struct err *err)
{
    struct ledger_loss *losses;
    size_t count;

    if (!ledger_losses_load(ledger, &losses, &count, err)) {
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        check_fault(check,
                    "output '%s'[%" PRId32 "] has lost records. To continue without them: %s",
                    losses[i].topic, losses[i].partition, advice_command("accept-loss").text);
    }
    free(losses);
    return true;
}

/* G11, the outputs that can't tell. Only the start looks whether the outputs have had records. */
static void check_first_start(struct check *check)
{
    const struct config *config = check->config;

    if (!config->group_share || !config_stages_batches(config) || config->database != NULL ||
        !check->has_records) {
        return;
    }
    check_warn(check,
               "the job will stop if its outputs have had records, or if its SQL names topics: the "
               "job then cannot determine whether it has run before. If it has never run: %s",
               advice_command("reconcile --yes").text);
}

/* The next start chooses the job's first offsets. */
static bool check_is_new(const struct check *check, const struct mark_text *mark)
{
    struct ledger_inputs inputs = {0};
    struct err err;
    bool is_new;

    if (check->config->group_share || mark->batch > MARK_BATCH_NONE) {
        return mark->batch < 0 && !check->has_shared_offsets;
    }
    is_new = check->ledger == NULL ||
             (ledger_inputs_load(check->ledger, &inputs, &err) && inputs.count == 0);
    ledger_inputs_deinit(&inputs);
    return is_new;
}

static void check_foreign_offsets(struct check *check, size_t count, bool is_new)
{
    struct err err;

    check_say(check, "group", check->config->group_id,
              "has another program's offsets for %zu input partitions", count);
    if (check->config->group_share) {
        check_fault(check, "a shared job stops at them. Give it another group.id, or see: %s",
                    advice_command("reconcile").text);
    } else if (is_new && !start_group_check_foreign(check->config, &err)) {
        check_fault(check, "%s", err.text);
    } else if (is_new) {
        check_warn(check, "the job begins where input.start says, and overwrites them");
    }
}

/* I6, another group's offsets. */
static void check_start_group(struct check *check, bool is_new)
{
    const char *group = check->config->start_group;
    struct group_offset *items = NULL;
    size_t count;
    struct err err;

    if (!is_new && check->config->start_takeover) {
        check_say(check, "start", group, "must stay stopped: the job has its own offsets");
    } else if (!is_new) {
        check_say(check, "start", group, "no longer counts: the job has its own offsets");
    } else if (read_marks(check, &items, &count, &err) &&
               start_group_read(check->admin[SIDE_INPUTS], check->config, items, count,
                                &check->patience, &err)) {
        check_say(check, "start", group, "has no members: the job begins at its offsets");
    } else {
        check_say(check, "start", group, "can't be used");
        check_fault(check, "%s", err.text);
    }
    free(items);
}

void check_ledger(struct check *check)
{
    struct ledger *ledger = check->ledger;
    struct mark_found found;
    struct err err;
    size_t foreign;
    bool is_told = find_mark(check, &found, &foreign, &err);

    if (!is_told) {
        check_say(check, "group", check->config->group_id, "can't be read");
        check_fault(check, "%s", err.text);
    } else if (foreign > 0) {
        check_foreign_offsets(check, foreign, check_is_new(check, &found.text));
    } else if (found.text.batch < 0) {
        check_say(check, "group", check->config->group_id, "has no offsets of these inputs yet");
        check_first_start(check);
    } else {
        check_say(check, "group", check->config->group_id, "has the offsets of batch %" PRId64,
                  found.text.batch);
    }
    if (is_told && check->config->start_group != NULL) {
        check_start_group(check, check_is_new(check, &found.text));
    }
    if (check->topic_fault.kind != ERR_NONE) {
        return; /* nothing tells which ledger would go on */
    }
    if (ledger == NULL && check->ledger_fault.kind == ERR_NONE) {
        check_folder(check, true);
        check_ownership(check, &found);
        return;
    }
    if (ledger == NULL) {
        check_say(check, "ledger", check->config->ledger_path, "can't be read");
        check_fault(check, "%s", check->ledger_fault.text);
        return;
    }
    check_say(check, "ledger", check->config->ledger_path, "%shas settled batch %" PRId64,
              check->view.folder != NULL ? "will be restored from ledger.topic, which " : "",
              ledger_identity(ledger)->settled);
    check_ownership(check, &found);
    check_folder(check, false);
    if (!ledger_check_job(ledger, check->config->job_name, &err) ||
        !clusters_check_ledger(check->config, check->admin, ledger, &err) ||
        !check_read_inputs(check, ledger, &err) || !check_losses(check, ledger, &err) ||
        (!check->config->group_share &&
         !second_writer_check_ledger(check->admin[SIDE_INPUTS], check->config, ledger,
                                     &check->patience, &err))) {
        check_fault(check, "%s", err.text);
    }
}
