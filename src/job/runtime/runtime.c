/* What every part of a running job needs. */
#include "job/runtime/runtime.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/wait.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

enum { FULL_PAUSE_MS = 1000 };

/* `first`: the log tells it once. */
static bool runtime_wait_for_room(struct runtime *runtime, bool first, struct err *err)
{
    char reader[LEDGER_READER_SIZE];

    ledger_tell_reader(runtime->ledger, reader);
    wait_tell("%s; %s", err->text, reader[0] != '\0' ? reader : "free some room there");
    if (first) {
        log_error("%s; paused, trying again every second", wait_reason());
    }
    loop_sleep(&runtime->loop, FULL_PAUSE_MS);
    loop_alive(&runtime->loop);
    if (stop_requested(&runtime->loop.stop)) {
        return err_set(err, ERR_FORCED, 0, "stopped with the ledger's disk full");
    }
    runtime->ledger_is_full = true;
    return true;
}

static bool transaction(struct runtime *runtime, bool ahead, runtime_steps steps, void *arg,
                        struct err *err)
{
    int64_t begun_ms = clock_monotonic_ms();

    for (int64_t failures = 0;; failures++) {
        if ((ahead ? ledger_begin_unsynced(runtime->ledger, err)
                   : ledger_begin(runtime->ledger, err)) &&
            steps(arg, err) && ledger_commit(runtime->ledger, err)) {
            if (runtime->ledger_is_full) {
                log_notice("the ledger works again after %" PRId64 " ms",
                           clock_monotonic_ms() - begun_ms);
            }
            runtime->ledger_is_full = false;
            return true;
        }
        ledger_rollback(runtime->ledger);
        if (err_action(err->kind) != ERR_PAUSE) {
            return false;
        }
        /* The first time nothing is waited for: once the WAL is empty, its old room is enough. */
        if (failures > 0 && !runtime_wait_for_room(runtime, failures == 1, err)) {
            return false;
        }
        ledger_empty_wal(runtime->ledger);
    }
}

bool runtime_transaction(struct runtime *runtime, runtime_steps steps, void *arg, struct err *err)
{
    return transaction(runtime, false, steps, arg, err);
}

bool runtime_transaction_unsynced(struct runtime *runtime, runtime_steps steps, void *arg,
                                  struct err *err)
{
    return transaction(runtime, true, steps, arg, err);
}

bool runtime_event(const struct runtime *runtime, enum ledger_event_kind kind, int64_t batch,
                   struct err *err, const char *format, ...)
{
    char text[sizeof(err->text)];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    return ledger_event(runtime->ledger, kind, batch, clock_wall_ms(&runtime->clock), err, "%s",
                        text);
}

struct storing {
    struct runtime *runtime;
    int64_t batch;
};

static bool store_warnings(void *arg, struct err *err)
{
    const struct storing *storing = arg;

    return ledger_warnings(storing->runtime->ledger, storing->batch,
                           clock_wall_ms(&storing->runtime->clock), err);
}

bool runtime_commit_warnings(struct runtime *runtime, int64_t batch, struct err *err)
{
    const struct pending_warning *pending;

    if (warnings_pending(&pending) > 0 &&
        !runtime_transaction(runtime, store_warnings, &(struct storing){runtime, batch}, err)) {
        return false;
    }
    warnings_committed();
    return true;
}

bool runtime_list_offsets(struct runtime *runtime, enum side side, enum offset_kind kind,
                          struct listed_offset *items, size_t count, struct err *err)
{
    struct patience patience = loop_patience(&runtime->loop, -1);

    return list_offsets_get(runtime->admin[side], kind, items, count, &patience, err);
}

bool runtime_read_marks(struct runtime *runtime, enum group_offsets_reading reading,
                        struct group_offset *items, size_t count, struct err *err)
{
    struct patience patience = loop_patience(&runtime->loop, -1);

    return group_offsets_read(runtime->admin[SIDE_INPUTS], runtime->config->group_id, reading,
                              items, count, &patience, err);
}

/* K8, the last writer. If ledger.topic has lost its end, a replaced process may go on, and stage
 * another batch under the same number. The ledger knows its incarnation from before. */
bool runtime_knows_mark(const struct runtime *runtime, const struct mark_text *mark,
                        bool *knows_out, struct err *err)
{
    bool precedes = false;

    if (!ledger_knows_incarnation(runtime->ledger, mark->incarnation, knows_out, err) ||
        (runtime->config->ledger_topic != NULL && mark->batch > runtime->identity->settled &&
         !ledger_incarnation_precedes(runtime->ledger, mark->incarnation, mark->batch, &precedes,
                                      err))) {
        return false;
    }
    *knows_out &= !precedes;
    return true;
}

struct runtime runtime_borrow(const struct config *config, struct ledger *ledger,
                              rd_kafka_t *const admin[SIDES])
{
    static const struct ledger_identity NEW;
    struct runtime runtime = {.config = config,
                              .ledger = ledger,
                              .identity = ledger != NULL ? ledger_identity(ledger) : &NEW,
                              .admin = {admin[SIDE_INPUTS], admin[SIDE_OUTPUTS]}};

    provenance_job(config->job_name, runtime.job_hash);
    return runtime;
}

bool runtime_new_incarnation(struct runtime *runtime, bool idle, struct err *err)
{
    int64_t wall_ms = clock_wall_ms(&runtime->clock);

    runtime->idle_since_wall_ms = idle ? runtime->idle_since_wall_ms : wall_ms;
    return ledger_draw_digits(runtime->incarnation, INCARNATION_SIZE, err) &&
           ledger_new_producer(runtime->ledger, runtime->incarnation, runtime->idle_since_wall_ms,
                               wall_ms, err);
}

char *runtime_member_id(const struct runtime *runtime, const char *uuid)
{
    return mem_print("%s-%s", runtime->config->transactional_id, uuid);
}

struct verdict_self runtime_self(const struct runtime *runtime)
{
    const struct ledger_identity *identity = runtime->identity;
    bool in_doubt = identity->batch > identity->settled;
    struct verdict_self self = {
        .uuid = identity->uuid,
        .settled = identity->settled,
        .in_doubt = in_doubt ? identity->batch : 0,
        .by_mark = in_doubt && identity->batch_by_mark,
    };

    memcpy(self.job, runtime->job_hash, sizeof(self.job));
    return self;
}
