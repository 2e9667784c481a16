/* May this process run the job? A start asks at each look at the topic, and last after the fence.
 *
 * K16, the job's definition. The head has the digest of the current definition, so a process with
 * that digest reads nothing more. Any other process judges itself by the ledger, once for each
 * current definition. If it must restore a copy for that, it compiles its SQL there, too.
 * A standby with another definition stores its first look at the topic in the file LEDGER.standby,
 * as "DIGEST KEY SINCE". Otherwise a restart would make its definition the newest one.
 *
 * K17, the first ledger. A topic without a head may name the ledger that --init has made. */
#include "job/failover/ledger_topic_internal.h"

#include "base/mem.h"
#include "job/stage/pipeline.h"
#include "ledger/ledger_scratch.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define FIRST_LOOK_FILE "%s.standby"

enum { FIRST_LOOK_SIZE = 64 };

bool admit_check_first(const struct ledger_topic *it, const struct topic_look *look,
                       struct err *err)
{
    const struct ledger_image *tail = &look->tail;

    if (tail->head.timeline.id[0] != '\0' || tail->first[0] == '\0' || look->local.batch > 0 ||
        strcmp(tail->first, look->local.uuid) == 0) {
        return true;
    }
    return err_set(err, ERR_DECISION, 0,
                   "the job's first start must use the ledger with the id %.12s, which --init has "
                   "created on another machine or in another folder. Start the job with that "
                   "ledger first. If that ledger is lost, delete the Kafka topic '%s' "
                   "(ledger.topic), which has no ledger yet, and start the job again",
                   tail->first, it->name);
}

/* A table that can't be copied into memory proves nothing against the SQL. */
static bool admit_compile(const struct config *config, const char *path, struct err *err)
{
    struct ledger *scratch = NULL;
    struct pipeline *pipeline = NULL;
    const bool ok = !config_kind(config)->stages_batches ||
                    !ledger_scratch_open(path, config->job_name, false, &scratch, err) ||
                    pipeline_open(config, scratch, 0, &pipeline, err);

    pipeline_close(pipeline);
    ledger_close(scratch);
    return ok;
}

/* Changes whenever the current definition may have. */
static uint64_t admit_key(const struct ledger_head *head)
{
    return head->digest != 0 ? head->digest
                             : bytes_fnv(1, (struct bytes){head->timeline.id, UUID_SIZE});
}

/* Sets the definition's `since`, and returns the admit_key of the first look. That is the look at
 * `head`, unless a standby with this definition has stored an earlier one. */
static uint64_t admit_load_first_look(const char *ledger_path, const struct ledger_head *head,
                                      struct job_definition *definition)
{
    char *path = mem_print(FIRST_LOOK_FILE, ledger_path);
    FILE *file = fopen(path, "re");
    char line[FIRST_LOOK_SIZE];
    char *rest;
    uint64_t key = admit_key(head);

    definition->since = head->timeline.commits;
    if (file != NULL) {
        if (fgets(line, sizeof(line), file) != NULL && strchr(line, '\n') != NULL &&
            strtoull(line, &rest, 16) == definition->digest) {
            key = strtoull(rest, &rest, 16);
            definition->since = strtoll(rest, NULL, 10);
        }
        fclose(file);
    }
    free(path);
    return key;
}

/* The file isn't truncated, so a kill never erases a line that is written again. */
bool admit_store_first_look(struct ledger_topic *it, struct err *err)
{
    if (it->is_look_stored || it->first_key == it->definition.digest) {
        return true;
    }
    char *path = mem_print(FIRST_LOOK_FILE, it->file.path);
    char *folder_path = mem_text(path);
    const int folder = open(dirname(folder_path), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    const int fd = folder < 0 ? -1 : open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0640);

    it->is_look_stored =
        (fd >= 0 &&
         dprintf(fd, "%016" PRIx64 " %016" PRIx64 " %" PRId64 "\n", it->definition.digest,
                 it->first_key, it->definition.since) > 0 &&
         fsync(fd) == 0 && fsync(folder) == 0) ||
        err_set(err, errno == ENOSPC || errno == EDQUOT ? ERR_LEDGER_FULL : ERR_LEDGER, errno,
                "cannot write %s: %s", path, strerror(errno));
    if (fd >= 0) {
        close(fd);
    }
    if (folder >= 0) {
        close(folder);
    }
    free(folder_path);
    free(path);
    return it->is_look_stored;
}

static bool admit_judge(struct ledger_topic *it, const struct topic_look *look, struct err *err)
{
    const struct ledger_head *head = &look->tail.head;
    const bool has_head = head->timeline.id[0] != '\0';
    const bool has_waited = has_head && admit_key(head) != it->first_key;
    struct ledger_view copy = {0};
    bool ok;

    if (!look->restores) {
        ok = look->local.state != LOCAL_SOUND ||
             job_definition_judge(&it->definition, it->config, it->file.path, has_waited, err);
        if (ok || !has_head || !ledger_is_damaged(err)) {
            return ok;
        }
    }
    ok = topic_copy(it, head, look->log, &copy, err) &&
         job_definition_judge(&it->definition, it->config, copy.path, has_waited, err) &&
         admit_compile(it->config, copy.path, err);
    ledger_view_close(&copy);
    /* Before its first batch, the ledger may not know its inputs. */
    it->judged_key = head->batch > 0 ? admit_key(head) : 0;
    return ok;
}

bool admit_check(struct ledger_topic *it, const struct topic_look *look, struct err *err)
{
    const struct ledger_head *head = &look->tail.head;
    const bool is_replaced = it->obstacle.cause == JOB_DEFINITION_REPLACED;

    if (it->definition.text != NULL &&
        !job_definition_check_files(&it->definition, it->config, err)) {
        return false;
    }
    if (it->first_key == 0) {
        it->first_key = admit_load_first_look(it->file.path, head, &it->definition);
    }
    /* A topic that is lost doesn't make a replaced definition current again. */
    if (admit_key(head) == it->judged_key || (is_replaced && head->timeline.id[0] == '\0')) {
        return true;
    }
    it->judged_key = 0;
    it->obstacle = (struct err){0};
    if (!admit_check_first(it, look, &it->obstacle) || it->definition.text == NULL ||
        head->digest == it->definition.digest || admit_judge(it, look, err)) {
        return true;
    }
    if (err->kind == ERR_SETTINGS && err->cause == JOB_DEFINITION_REPLACED) {
        it->obstacle = *err;
        return admit_store_first_look(it, err);
    }
    return false;
}

bool ledger_view_judge(const struct config *config, const struct ledger_view *view, struct err *err)
{
    struct job_definition definition;
    bool ok = job_definition_read(config, &definition, err);

    if (ok) {
        const uint64_t key = admit_load_first_look(config->ledger_path, &view->head, &definition);
        const bool has_waited = view->head.timeline.id[0] != '\0' && admit_key(&view->head) != key;

        ok = job_definition_judge(&definition, config, view->path, has_waited, err);
    }
    job_definition_deinit(&definition);
    return ok;
}
