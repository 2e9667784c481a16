/* May this process run the job? A start asks at each look at the topic, and last after the fence.
 *
 * K16, the job's definition. The head has the digest of the current definition, so a process with
 * that digest reads nothing more. Any other process judges itself by the ledger, once for each
 * current definition. If it must restore a copy for that, it compiles its SQL there, too.
 *
 * K17, the first ledger. A topic without a head may name the ledger that --init has made. */
#include "job/failover/ledger_topic_internal.h"

#include "job/stage/pipeline.h"
#include "ledger/ledger_scratch.h"

#include <string.h>

bool admit_check_first(const struct ledger_topic *it, const struct topic_look *look,
                       struct err *err)
{
    const struct ledger_image *tail = &look->tail;

    if (tail->head.timeline.id[0] != '\0' || tail->first[0] == '\0' || look->local.batch > 0 ||
        strcmp(tail->first, look->local.uuid) == 0) {
        return true;
    }
    return err_set(err, ERR_DECISION, 0,
                   "the job begins with the ledger %.12s, which --init has made elsewhere: start "
                   "the job there. If that ledger is gone, delete ledger.topic '%s', which has no "
                   "ledger yet",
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
        it->first_key = admit_key(head);
        it->definition.since = head->timeline.commits;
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
        return true;
    }
    return false;
}

bool ledger_view_judge(const struct config *config, const struct ledger_view *view, struct err *err)
{
    struct job_definition definition;
    const bool ok = job_definition_read(config, &definition, err) &&
                    job_definition_judge(&definition, config, view->path, false, err);

    job_definition_deinit(&definition);
    return ok;
}
