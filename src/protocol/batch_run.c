#include "protocol/batch_run.h"

#include <assert.h>
#include <stdlib.h>

static void batch_run_forget_asides(struct batch_run *run)
{
    while (run->aside_count > run->forced) {
        free(run->asides[--run->aside_count].reason);
    }
}

void batch_run_add_aside(struct batch_run *run, size_t record, const char *reason)
{
    run->asides = mem_grow(run->asides, run->aside_count + 1, sizeof(*run->asides));
    run->asides[run->aside_count++] =
        (struct batch_aside){.record = record, .reason = mem_text(reason)};
}

void batch_run_force_aside(struct batch_run *run, size_t record, const char *reason)
{
    batch_run_forget_asides(run);
    batch_run_add_aside(run, record, reason);
    run->records->items[record].fate = RECORD_GIVEN_UP;
    run->forced = run->aside_count;
}

void batch_run_drop_asides(struct batch_run *run)
{
    run->forced = 0;
    batch_run_forget_asides(run);
    free(run->asides);
    run->asides = NULL;
}

bool batch_run_is_done(const struct batch_run *run, struct err *err)
{
    if (run->outcome != RUN_DONE) {
        *err = (struct err){.kind = ERR_NONE};
    }
    return run->outcome == RUN_DONE;
}

void batch_run_begin(struct batch_run *run, const struct rows *shape)
{
    assert(run->first <= run->limit);
    assert(run->limit <= run->records->count);
    outbox_clear(run->outbox);
    rows_begin(&run->outbox->rows, shape);
    batch_run_forget_asides(run);
    for (size_t i = run->first; i < run->limit; i++) {
        if (run->records->items[i].fate != RECORD_GIVEN_UP) {
            run->records->items[i].fate = RECORD_IN_BATCH;
        }
    }
    run->outcome = RUN_DONE;
    run->rows_changed = 0;
    run->last = run->first;
}
