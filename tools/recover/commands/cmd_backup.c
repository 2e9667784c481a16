/* oncesink-recover backup FILE COPY copies the ledger while the service runs, and checks the copy
 * as `verify` does.
 *
 * The copy is as old as its moment. If a job started with it later, it would deliver again what was
 * delivered since. The service refuses that; `reconcile` brings the copy up to date first. */
#include "recover/command_line.h"

#include "ledger/ledger.h"
#include "ledger/ledger_edit.h"
#include "ledger/ledger_file.h"
#include "ledger/ledger_verify.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

static const struct command_line_usage USAGE = {
    .doc = "Copies the ledger into a new file COPY, consistently, while the service runs, and "
           "checks the "
           "copy. A file that is there is never written over.\v"
           "To begin from a backup: replace the ledger with it, then run oncesink-recover "
           "reconcile CONF, with the file of the job's settings, which brings it up to what was "
           "delivered since. The service "
           "refuses an older ledger that wasn't reconciled.\n\n"
           "Exit: 0 copied and consistent; 2 copied, but the ledger isn't consistent (see verify); "
           "1 not "
           "copied; 65 the ledger can't be read.",
    .takes = TAKES_COPY,
};

static void on_finding(void *, const char *check, const char *finding, const char *)
{
    fprintf(stderr, "oncesink-recover: in the copy: %s: %s\n", check, finding);
}

static bool look_at_copy(const char *path, struct ledger_identity *identity_out,
                         int64_t *findings_out, struct err *err)
{
    struct ledger *copy = NULL;
    bool good = ledger_open_to_read(path, &copy, err) &&
                ledger_verify(copy, on_finding, NULL, findings_out, err);

    if (good) {
        *identity_out = *ledger_identity(copy);
    }
    ledger_close(copy);
    return good;
}

/* Only the settings name the brokers, which know whether this is the file of a standby. */
static void warn_of_topic(const char *path)
{
    struct local_ledger local;
    struct err ignored;

    if (ledger_file_look(path, NULL, false, &local, &ignored) && local.topic[0] != '\0' &&
        local.timeline_batch == local.batch) {
        fprintf(stderr,
                "warning: the job has ledger.topic, so %s may not be its newest ledger. Give the "
                "job's settings in place of that file\n",
                path);
    }
}

static bool copy_ledger(const struct command_line *line, struct config *config,
                        const struct ledger_view *view, int64_t *findings_out, struct err *err)
{
    struct ledger_identity identity = {0};

    if (!ledger_backup(view->path, line->copy, err)) {
        return false;
    }
    if (!look_at_copy(line->copy, &identity, findings_out, err)) {
        unlink(line->copy);
        return false;
    }
    if (config == NULL) {
        warn_of_topic(view->path);
    }
    if (line->json) {
        printf("{\"sound\":%s,\"batch\":%" PRId64 ",\"settled\":%" PRId64 ",\"uuid\":\"%s\"}\n",
               *findings_out == 0 ? "true" : "false", identity.batch, identity.settled,
               identity.uuid);
    } else {
        printf("%s: ledger %.12s as of batch %" PRId64 " settled%s, %s\n"
               "how to use it later: oncesink-recover(8), 'A lost or damaged ledger'\n",
               line->copy, identity.uuid, identity.settled,
               identity.batch > identity.settled ? ", one batch in doubt" : "",
               *findings_out == 0 ? "sound" : "not sound");
    }
    return true;
}

int cmd_backup(int argc, char **argv)
{
    return command_line_run(argc, argv, &USAGE, copy_ledger);
}
