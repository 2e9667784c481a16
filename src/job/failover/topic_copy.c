/* For those who only read (K11, the recovery tool). They take no lock, join no group and fence
 * nobody, so the job may run meanwhile. The head is read before the file: a file of the running job
 * then continues it. */
#include "job/failover/ledger_topic_internal.h"

#include "base/mem.h"
#include "kafka/group_members.h"

#include <errno.h>
#include <ftw.h>
#include <inttypes.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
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
static char *copy_name_folder(const struct config *config)
{
    char *path = mem_text(config->ledger_path);
    const char *folder = dirname(path);
    char *name;

    if (access(folder, W_OK) != 0) {
        folder = getenv("TMPDIR") != NULL ? getenv("TMPDIR") : P_tmpdir;
    }
    name = mem_print("%s/ledger-copy.XXXXXX", folder);
    free(path);
    return name;
}

/* A standby has the ledger's lock. It takes one name, so that kills leave one copy at most. */
static bool copy_make_folder(const struct ledger_topic *it, char **folder_out, struct err *err)
{
    const bool has_lock = it->file.path != NULL;
    char *made = has_lock ? mem_print("%s.copy", it->file.path) : copy_name_folder(it->config);

    if (has_lock) {
        nftw(made, copy_delete_one, FOLDERS_OPEN, FTW_DEPTH | FTW_PHYS);
    }
    if (has_lock ? mkdir(made, S_IRWXU) != 0 : mkdtemp(made) == NULL) {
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

bool topic_copy(struct ledger_topic *it, const struct ledger_head *head, struct offset_span log,
                struct ledger_view *view, struct err *err)
{
    struct ledger_restore *restore = NULL;
    char *path;
    bool ok;

    if (!copy_make_folder(it, &view->folder, err)) {
        return false;
    }
    path = mem_print("%s/ledger.db", view->folder);
    ok = ledger_restore_open(path, &restore, err) &&
         topic_read_image(it, head, log, restore, err) &&
         (ledger_image_is_whole(&it->image) || copy_refuse(it, log, err)) &&
         ledger_restore_finish(restore, head, err);
    ledger_restore_close(restore);
    ledger_image_deinit(&it->image);
    if (ok) {
        free(view->path);
        view->path = path;
    } else {
        free(path);
    }
    return ok;
}

/* A copy has no lock that names its owner. Each member of the group works, or will at its turn. */
static enum ledger_elsewhere copy_ask_owner(struct ledger_topic *it)
{
    const struct patience patience = {.timeout_ms = SHORT_PATIENCE_MS};
    enum group_use use = GROUP_USE_UNKNOWN;
    struct err ignored;

    if (!group_members_ask_use(it->admin, it->name, false, &patience, &use, &ignored)) {
        return ELSEWHERE_UNKNOWN;
    }
    return use == GROUP_USE_MEMBERS ? ELSEWHERE_RUNNING : ELSEWHERE_NOBODY;
}

/* `is_optional`: the caller can go on without the topic, so it isn't asked for long. *look tells
 * how far this has come, also after a failure. */
static bool copy_view(const struct config *config, bool is_strict, bool is_optional,
                      struct topic_look *look, struct ledger_view *view, struct err *err)
{
    struct ledger_topic it = {.config = config,
                              .name = config->ledger_topic,
                              .patience.timeout_ms = is_optional ? SHORT_PATIENCE_MS : PATIENCE_MS};
    const struct ledger_head *head = &look->tail.head;
    bool ok;

    *view = (struct ledger_view){.path = mem_text(config->ledger_path)};
    *look = (struct topic_look){0}; /* a topic that isn't there has no head */
    if (config->ledger_topic == NULL) {
        return true;
    }
    view->elsewhere = ELSEWHERE_UNKNOWN;
    ok = topic_connect(&it, err) && topic_await(&it, 0, err) &&
         (topic_known(&it)->partitions == 0 ||
          (topic_check(&it, err) && topic_read_tail(&it, 0, &look->tail, &look->log, err))) &&
         topic_judge(&it, config->ledger_path, head, is_strict, &look->local, &look->restores, err);
    it.patience.timeout_ms = PATIENCE_MS;
    ok = ok && (!look->restores || topic_copy(&it, head, look->log, view, err));
    if (ok && look->restores) {
        fprintf(stderr,
                "This reads a copy of the ledger from ledger.topic '%s', as of batch %" PRId64
                ".\n",
                it.name, head->batch);
    }
    if (ok) {
        view->head = *head;
        view->info = *topic_known(&it);
        view->info.topic = NULL;
        view->elsewhere = look->restores && !is_strict ? copy_ask_owner(&it) : ELSEWHERE_NOBODY;
    }
    topic_disconnect(&it);
    return ok;
}

bool ledger_view_open(const struct config *config, bool is_strict, struct ledger_view *view,
                      struct err *err)
{
    bool file_serves = !is_strict && access(config->ledger_path, F_OK) == 0;
    struct topic_look look;
    bool ok = copy_view(config, is_strict, file_serves, &look, view, err);

    if (ok && file_serves && view->head.timeline.id[0] == '\0' && look.local.topic[0] != '\0') {
        ok = err_set(err, ERR_DECISION, 0, "ledger.topic '%s' has none", config->ledger_topic);
        view->elsewhere = ELSEWHERE_UNKNOWN;
    }
    file_serves &= !look.restores; /* it is known to be outdated */
    if (!ok && file_serves) {
        fprintf(stderr, "warning: this reads %s, which may not be the job's newest ledger: %s\n",
                config->ledger_path, err->text);
    }
    return ok || file_serves;
}

void ledger_view_try(const struct config *config, struct ledger_view *view)
{
    struct topic_look look;
    struct err err;

    if (!copy_view(config, false, true, &look, view, &err)) {
        fprintf(stderr,
                "warning: this begins with %s, and not with the ledger in ledger.topic: %s\n",
                access(view->path, F_OK) == 0 ? view->path : "empty tables", err.text);
    }
}
