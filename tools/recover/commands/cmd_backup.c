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
#include <stdlib.h>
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

static void on_finding(void *arg, const char *check, const char *finding, const char *json)
{
    (void)arg;
    (void)json;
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

int cmd_backup(int argc, char **argv)
{
    struct command_line arguments;
    struct ledger_identity identity = {0};
    struct err err = {0};
    int64_t findings = 0;
    struct config *config;
    struct ledger_view view;
    bool ok;

    command_line_parse(argc, argv, &USAGE, &arguments);
    ok = command_line_open(&arguments, &config, &view, &err) &&
         ledger_backup(view.path, arguments.copy, &err);
    if (ok && !look_at_copy(arguments.copy, &identity, &findings, &err)) {
        unlink(arguments.copy);
        ok = false;
    }
    if (ok && config == NULL) {
        warn_of_topic(view.path);
    }
    ledger_view_close(&view);
    config_free(config);
    if (!ok) {
        return command_line_failed(&err);
    }
    if (arguments.json) {
        printf("{\"sound\":%s,\"batch\":%" PRId64 ",\"settled\":%" PRId64 ",\"uuid\":\"%s\"}\n",
               findings == 0 ? "true" : "false", identity.batch, identity.settled, identity.uuid);
    } else {
        printf("%s: ledger %.12s as of batch %" PRId64 " settled%s, %s\n"
               "how to use it later: oncesink-troubleshooting(7), 'A lost or damaged ledger'\n",
               arguments.copy, identity.uuid, identity.settled,
               identity.batch > identity.settled ? ", one batch in doubt" : "",
               findings == 0 ? "sound" : "not sound");
    }
    return findings == 0 ? 0 : EXIT_NOT_SO;
}
