/* For those who only read (K11, the recovery tool). They take no lock, join no group and fence
 * nobody, so the job may run meanwhile. The head is read before the file: a file of the running job
 * then continues it. */
#include "job/failover/ledger_topic_internal.h"

#include "base/mem.h"

#include <errno.h>
#include <ftw.h>
#include <inttypes.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { PATIENCE_MS = 60000, SHORT_PATIENCE_MS = 5000, FOLDERS_OPEN = 4 };

static int copy_delete_one(const char *path, const struct stat *found, int kind, struct FTW *place)
{
    (void)found;
    (void)kind;
    (void)place;
    return remove(path);
}

void ledger_view_close(struct ledger_view *view)
{
    if (view->folder != NULL) {
        nftw(view->folder, copy_delete_one, FOLDERS_OPEN, FTW_DEPTH | FTW_PHYS);
    }
    free(view->folder);
    free(view->path);
    *view = (struct ledger_view){0};
}

/* The ledger's folder is meant to have room for it, and may be a pod's only writable one. */
static bool copy_make_folder(const struct config *config, char **folder_out, struct err *err)
{
    char *path = mem_text(config->ledger_path);
    const char *folder = dirname(path);
    char *made;

    if (access(folder, W_OK) != 0) {
        folder = getenv("TMPDIR") != NULL ? getenv("TMPDIR") : P_tmpdir;
    }
    made = mem_print("%s/ledger-copy.XXXXXX", folder);
    free(path);
    if (mkdtemp(made) == NULL) {
        err_set(err, ERR_LEDGER, errno, "no folder %s for a copy of the ledger: %s", made,
                strerror(errno));
        free(made);
        return false;
    }
    *folder_out = made;
    return true;
}

/* While the job runs, compaction may delete a page that this head needs. */
static bool copy_refuse(struct ledger_topic *it, struct offset_span log, struct err *err)
{
    int64_t end;

    if (!topic_ask_offset(it, OFFSET_LAST_STABLE, &end, err)) {
        return false;
    }
    return end == log.until
               ? topic_refuse_damage(it, err)
               : err_set(err, ERR_TEMPORARY, 0,
                         "ledger.topic '%s' has changed while it was read: try again", it->name);
}

static bool copy_restore(struct ledger_topic *it, const struct ledger_head *head,
                         struct offset_span log, struct ledger_view *view, struct err *err)
{
    char *path = mem_print("%s/ledger.db", view->folder);
    struct ledger_restore *restore = NULL;
    bool ok;

    it->patience.timeout_ms = PATIENCE_MS;
    ok = ledger_restore_open(path, &restore, err) &&
         topic_read_image(it, head, log, restore, err) &&
         (ledger_image_is_whole(&it->image) || copy_refuse(it, log, err)) &&
         ledger_restore_finish(restore, head, err);
    ledger_restore_close(restore);
    ledger_image_deinit(&it->image);
    if (!ok) {
        free(path);
    } else {
        free(view->path);
        view->path = path;
        fprintf(stderr,
                "This reads a copy of the ledger from ledger.topic '%s', as of batch %" PRId64
                ". It can't show whether the job runs.\n",
                it->name, head->batch);
    }
    return ok;
}

bool ledger_view_open(const struct config *config, bool is_strict, struct ledger_view *view,
                      struct err *err)
{
    bool file_serves = !is_strict && access(config->ledger_path, F_OK) == 0;
    struct ledger_topic it = {.config = config,
                              .name = config->ledger_topic,
                              .patience.timeout_ms = file_serves ? SHORT_PATIENCE_MS : PATIENCE_MS};
    struct ledger_image tail = {0}; /* a topic that isn't there has no head */
    struct offset_span log = {0};
    struct local_ledger local = {0};
    bool restores = false;
    bool ok;

    *view = (struct ledger_view){.path = mem_text(config->ledger_path)};
    if (config->ledger_topic == NULL) {
        return true;
    }
    ok = topic_connect(&it, err) && topic_await(&it, 0, err) &&
         (topic_known(&it)->partitions == 0 ||
          (topic_check(&it, err) && topic_read_tail(&it, 0, &tail, &log, err))) &&
         topic_judge(&it, config->ledger_path, &tail.head, is_strict, &local, &restores, err) &&
         (!restores || (copy_make_folder(config, &view->folder, err) &&
                        copy_restore(&it, &tail.head, log, view, err)));
    if (ok) {
        view->head = tail.head;
        view->info = *topic_known(&it);
        view->info.topic = NULL;
    }
    topic_disconnect(&it);
    if (ok && file_serves && tail.head.timeline.id[0] == '\0' && local.topic[0] != '\0') {
        ok = err_set(err, ERR_DECISION, 0, "ledger.topic '%s' has none", it.name);
    }
    file_serves &= !restores; /* it is known to be outdated */
    if (!ok && file_serves) {
        fprintf(stderr, "warning: this reads %s, which may not be the job's newest ledger: %s\n",
                config->ledger_path, err->text);
    }
    return ok || file_serves;
}
