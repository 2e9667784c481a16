/* For those who only read (K11, the recovery tool). They take no lock, join no group and fence
 * nobody, so the job may run meanwhile. The head is read before the file: a file of the running job
 * then continues it. */
#include "parts/ledger_topic/ledger_topic_internal.h"

#include "base/mem.h"
#include "kafka/group_members.h"

#include <errno.h>
#include <ftw.h>
#include <inttypes.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { PATIENCE_MS = 60000, SHORT_PATIENCE_MS = 5000, TRIES_MAX = 3, FOLDERS_OPEN = 4 };

static char *copy_folder; /* NULL = there is none */

/* A topic that isn't there has no head. */
static bool copy_look(struct ledger_topic *it, bool checks, struct ledger_image *tail_out,
                      struct offset_span *log_out, bool *restores_out, struct err *err)
{
    struct local_ledger local;

    ledger_image_init(tail_out, NULL, 0);
    return topic_await(it, 0, err) &&
           (topic_known(it)->partitions == 0 ||
            (topic_check(it, err) && topic_read_tail(it, 0, tail_out, log_out, err))) &&
           topic_judge(it, it->config->ledger_path, &tail_out->head, checks, &local, restores_out,
                       err);
}

bool ledger_topic_look(const struct config *config, const struct patience *patience,
                       struct ledger_topic_look *look_out, struct err *err)
{
    struct ledger_topic it = {
        .config = config, .name = config->ledger_topic, .patience = *patience};
    struct ledger_image tail = {0};
    struct offset_span log;
    bool ok;

    *look_out = (struct ledger_topic_look){0};
    ok = topic_connect(&it, err) && copy_look(&it, false, &tail, &log, &look_out->restores, err);
    if (it.metadata != NULL) {
        look_out->info = *topic_known(&it);
        look_out->info.topic = NULL;
    }
    look_out->head = tail.head;
    topic_disconnect(&it);
    return ok;
}

/* ---- a temporary copy ---- */

static int copy_delete_one(const char *path, const struct stat *found, int kind, struct FTW *place)
{
    (void)found;
    (void)kind;
    (void)place;
    return remove(path);
}

static void copy_delete(void)
{
    nftw(copy_folder, copy_delete_one, FOLDERS_OPEN, FTW_DEPTH | FTW_PHYS);
    free(copy_folder);
}

/* The ledger's folder is meant to have room for it, and may be a pod's only writable one. */
static bool copy_make_folder(const struct config *config, struct err *err)
{
    char *path = mem_text(config->ledger_path);
    const char *folder = dirname(path);

    if (access(folder, W_OK) != 0) {
        folder = getenv("TMPDIR") != NULL ? getenv("TMPDIR") : P_tmpdir;
    }
    copy_folder = mem_print("%s/ledger-copy.XXXXXX", folder);
    free(path);
    return (mkdtemp(copy_folder) != NULL && atexit(copy_delete) == 0) ||
           err_set(err, ERR_LEDGER, errno, "no folder %s for a copy of the ledger: %s", copy_folder,
                   strerror(errno));
}

static bool copy_restore(struct ledger_topic *it, const struct ledger_head *head,
                         struct offset_span log, const char *path, struct err *err)
{
    struct ledger_restore *restore = NULL;
    bool ok;

    ledger_image_init(&it->image, head, log.until);
    ok = ledger_restore_open(path, &restore, err) &&
         topic_read(it, log, &it->image, restore, err) &&
         (ledger_image_is_whole(&it->image) || topic_refuse_damage(it, err)) &&
         ledger_restore_finish(restore, head, err);
    ledger_restore_close(restore);
    ledger_image_deinit(&it->image);
    return ok;
}

/* The copy itself can't show that. */
static void copy_tell(struct ledger_topic *it, const struct ledger_head *head)
{
    const struct patience patience = {.timeout_ms = SHORT_PATIENCE_MS};
    const rd_kafka_MemberDescription_t *owner = NULL;
    rd_kafka_event_t *group = NULL;
    struct err ignored;

    fprintf(stderr,
            "This reads a copy of the ledger from ledger.topic '%s', as of batch %" PRId64 ".",
            it->name, head->batch);
    if (group_members_ask(it->admin, it->name, &patience, &group, &ignored)) {
        owner = group_members_owner(group, it->name, 0);
    }
    if (owner != NULL) {
        fprintf(stderr, " The job runs on %s.", rd_kafka_MemberDescription_host(owner));
    }
    fputc('\n', stderr);
    rd_kafka_event_destroy(group);
}

/* *path_out stays NULL if the file serves. While the job runs, compaction may delete a page that
 * the head needs: then a later head is tried. */
static bool copy_read(struct ledger_topic *it, bool checks, char **path_out, struct err *err)
{
    struct ledger_image tail;
    struct offset_span log;
    int64_t tried = -1;
    bool restores;

    for (int tries = 1; copy_look(it, checks, &tail, &log, &restores, err); tries++) {
        char *path;

        if (!restores) {
            return true;
        }
        if (copy_folder == NULL && !copy_make_folder(it->config, err)) {
            return false;
        }
        if (tail.head.timeline.commits == tried) {
            return topic_refuse_damage(it, err);
        }
        path = mem_print("%s/ledger.db", copy_folder);
        it->patience.timeout_ms = PATIENCE_MS;
        if (copy_restore(it, &tail.head, log, path, err)) {
            copy_tell(it, &tail.head);
            *path_out = path;
            return true;
        }
        free(path);
        if (err->kind != ERR_DECISION || tries == TRIES_MAX) {
            return false;
        }
        tried = tail.head.timeline.commits;
    }
    return false;
}

bool ledger_topic_read_copy(struct config *config, bool may_be_old, struct err *err)
{
    const bool has_file = may_be_old && access(config->ledger_path, F_OK) == 0;
    struct ledger_topic it = {.config = config,
                              .name = config->ledger_topic,
                              .patience.timeout_ms = has_file ? SHORT_PATIENCE_MS : PATIENCE_MS};
    char *path = NULL;
    bool ok;

    if (config->ledger_topic == NULL) {
        return true;
    }
    ok = topic_connect(&it, err) && copy_read(&it, !may_be_old, &path, err);
    topic_disconnect(&it);
    if (path != NULL) {
        free(config->ledger_path);
        config->ledger_path = path;
    }
    if (!ok && has_file) {
        fprintf(stderr, "warning: this reads %s, which may not be the job's newest ledger: %s\n",
                config->ledger_path, err->text);
    }
    return ok || has_file;
}
