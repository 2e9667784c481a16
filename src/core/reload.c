/* Settings that change: while the job runs (SIGHUP), and from one start to the next. */
#include "core/job_internal.h"

#include "base/log.h"
#include "base/mem.h"
#include "config/config_renew.h"
#include "config/config_table.h"
#include "kafka/client.h"
#include "core/resume.h"
#include "parts/held/held.h"

#include <stdlib.h>
#include <string.h>

void reload_settings(struct job *job)
{
    const struct job_options *options = job->options;
    struct config *fresh = NULL;
    bool login = false;
    struct err err;

    if (!options->read_again(options->arg, &fresh, &err)) {
        log_error("SIGHUP: the settings stay as they were: %s", err.text);
        return;
    }
    log_notice("SIGHUP: the settings were read again");
    config_renew(options->config, fresh, &login);
    if (login) {
        client_renew_login(options->config);
    }
    log_set_level((enum log_level)options->config->log_level);
    log_set_format((enum log_format)options->config->log_format);
    config_free(fresh);
    topics_held_try_all(&job->topics);
}

bool reload_note_start(struct job *job, struct err *err)
{
    struct runtime *runtime = &job->runtime;
    struct ledger_setting *settings = mem_array(CONFIG_ROW_COUNT + 1, sizeof(*settings));
    size_t count = 0;
    bool ok;

    for (size_t i = 0; i < CONFIG_ROW_COUNT; i++) {
        const struct config_row *row = &CONFIG_ROWS[i];

        if (strcmp(row->name, SETTING_GROUP) == 0 && job->active.phase == PHASE_IN_DOUBT) {
            continue; /* the last start's group may have to be asked about the batch (O4) */
        }
        settings[count++] = (struct ledger_setting){
            .name = row->name, .value = config_row_shown(runtime->config, row)};
    }
    if (job->sql != NULL) { /* the file may have the same name and another text */
        char hash[PROVENANCE_JOB_SIZE];

        provenance_job(user_sql_source(job->sql), hash);
        settings[count++] =
            (struct ledger_setting){.name = "CRC-32 of the SQL", .value = mem_text(hash)};
    }
    ok =
        ledger_note_settings(runtime->ledger, settings, count, clock_wall_ms(&runtime->clock), err);
    for (size_t i = 0; i < count; i++) {
        free(settings[i].value);
    }
    free(settings);
    return ok;
}
