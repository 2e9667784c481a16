/* The life of a batch.
 *
 *       ┌───────────────────── find (at a start) ────────────────────┐
 *       │       plan                                                 ▼
 *      IDLE ───────────► PLANNED                                  IN_DOUBT ◄──────────┐
 *       ▲                   │ deliver                                │ read back      │ destroy
 *       │                   ▼             fail                       ▼                │
 *       │               DELIVERING ─────────────────────► BROKEN   READ_BACK          │
 *       │                   │    ▲                          └────────│────────────────┘
 *       │                   │    └──────────── deliver ──────────────┘
 *       │  settle, drop     ▼ acknowledge
 *       └────────────── DELIVERED
 *
 * The moves on the right-hand side are recovery's. A batch comes there after a crash (find) or from
 * a producer whose outcome is unknown (fail). It goes back to DELIVERING once it is known what
 * arrived. Rarely it goes from READ_BACK to IN_DOUBT again (doubt; R14, the new id).
 *
 * A transactional batch goes the same way. It is DELIVERING through all its slices. Whatever goes
 * wrong in a transaction, an abort or an unclean answer included, is `fail` (T2, the unclean
 * answer; T3, the abort): the producer is destroyed, a new one fences it and aborts what was open,
 * and the mark tells which slices are there (`read back`).
 *
 * A SQL pipeline's batch is staged between PLANNED and DELIVERING. Before that only memory knows
 * it: a crash leaves no trace of it.
 *
 * When several processes share the job, a batch can lose its partitions to others. One that has
 * lost all of them before anything of it was committed is dropped. A member's SQL batch is dropped
 * when it has lost one. It is also dropped after trouble with the database, from PLANNED or STAGED
 * (M6, reacquire).
 *
 * A planned batch is dropped when its topics are paused (C5, the paused topic). One that the
 * database refuses is dropped from STAGED or READ_BACK.
 *
 * There is no other way from one phase to another. A crash is no move: the next process begins with
 * `find`. */
#include "protocol/active_batch.h"

#include "base/log.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

static const struct {
    enum batch_phase from;
    enum batch_move move;
    enum batch_phase to;
} MOVES[] = {
    {PHASE_IDLE, MOVE_PLAN, PHASE_PLANNED},
    {PHASE_IDLE, MOVE_FIND, PHASE_IN_DOUBT},
    {PHASE_PLANNED, MOVE_DELIVER, PHASE_DELIVERING},
    {PHASE_PLANNED, MOVE_STAGE, PHASE_STAGED},
    {PHASE_STAGED, MOVE_DELIVER, PHASE_DELIVERING},
    {PHASE_DELIVERING, MOVE_FAIL, PHASE_BROKEN},
    {PHASE_DELIVERING, MOVE_ACKNOWLEDGE, PHASE_DELIVERED},
    {PHASE_BROKEN, MOVE_DESTROY, PHASE_IN_DOUBT},
    {PHASE_IN_DOUBT, MOVE_READ_BACK, PHASE_READ_BACK},
    {PHASE_READ_BACK, MOVE_DOUBT, PHASE_IN_DOUBT},
    {PHASE_READ_BACK, MOVE_DELIVER, PHASE_DELIVERING},
    {PHASE_DELIVERED, MOVE_SETTLE, PHASE_IDLE},
    {PHASE_DELIVERED, MOVE_DROP, PHASE_IDLE},
    {PHASE_PLANNED, MOVE_DROP, PHASE_IDLE},
    {PHASE_STAGED, MOVE_DROP, PHASE_IDLE},
    {PHASE_READ_BACK, MOVE_DROP, PHASE_IDLE},
};

enum { MOVE_ROWS = sizeof(MOVES) / sizeof(MOVES[0]), NO_ROW = -1 };

static int row_of(enum batch_phase phase, enum batch_move move)
{
    for (int row = 0; row < MOVE_ROWS; row++) {
        if (MOVES[row].from == phase && MOVES[row].move == move) {
            return row;
        }
    }
    return NO_ROW;
}

bool active_batch_allows(enum batch_phase phase, enum batch_move move)
{
    return row_of(phase, move) != NO_ROW;
}

enum batch_phase active_batch_next(enum batch_phase phase, enum batch_move move)
{
    int row = row_of(phase, move);

    assert(row != NO_ROW);
    return MOVES[row].to;
}

const char *active_batch_phase_name(enum batch_phase phase)
{
    static const char *const NAMES[PHASE_COUNT] = {
        [PHASE_IDLE] = "idle",           [PHASE_PLANNED] = "planned",
        [PHASE_STAGED] = "staged",       [PHASE_DELIVERING] = "delivering",
        [PHASE_BROKEN] = "broken",       [PHASE_IN_DOUBT] = "in doubt",
        [PHASE_READ_BACK] = "read back", [PHASE_DELIVERED] = "delivered",
    };

    return NAMES[phase];
}

bool active_batch_is_transactional(const struct active_batch *active)
{
    assert(active->phase != PHASE_IDLE);
    return active->plan.definition.delivery == DELIVERY_TRANSACTIONAL;
}

size_t active_batch_sources(const struct active_batch *active)
{
    return active->plan.is_staged ? 1 : active->plan.range_count;
}

/* Acknowledged isn't committed: the marks, or else the outputs, tell what is there (T5, two
 * readings of the mark). */
static void forget_delivered(struct active_batch *active)
{
    size_t outputs = active->delivered.outputs;

    delivered_deinit(&active->delivered);
    delivered_init(&active->delivered, active_batch_sources(active), outputs);
}

static void count_found(struct active_batch *active)
{
    int64_t found = 0;

    for (size_t r = 0; r < active_batch_sources(active); r++) {
        found += active_batch_records(active, r);
    }
    if (active->plan.is_staged && active->complete) {
        found = (int64_t)active->outbox.count; /* by its mark: all of it */
    }
    active->producers_replaced =
        found > active->found_delivered ? 1 : active->producers_replaced + 1;
    active->found_delivered = found;
}

void active_batch_move(struct active_batch *active, enum batch_move move)
{
    enum batch_phase next = active_batch_next(active->phase, move);

    log_debug("batch %" PRId64 ": %s → %s", active->plan.number,
              active_batch_phase_name(active->phase), active_batch_phase_name(next));
    active->phase = next;
    if (move == MOVE_FAIL) {
        active->recovered = true;
    } else if (move == MOVE_DESTROY && active->plan.definition.delivery == DELIVERY_TRANSACTIONAL) {
        forget_delivered(active);
    } else if (move == MOVE_READ_BACK) {
        count_found(active);
    }
}

void active_batch_find(struct active_batch *active)
{
    active_batch_move(active, MOVE_FIND);
    active->recovered = true;
}

void active_batch_plan(struct active_batch *active, struct batch *plan, size_t outputs)
{
    assert(active->phase == PHASE_IDLE);
    active_batch_deinit(active);
    active->plan = *plan;
    *plan = (struct batch){0};
    delivered_init(&active->delivered, active->plan.range_count, outputs);
    active_batch_move(active, MOVE_PLAN);
}

void active_batch_stage(struct active_batch *active, size_t outputs)
{
    active->plan.is_staged = true;
    delivered_deinit(&active->delivered);
    delivered_init(&active->delivered, active_batch_sources(active), outputs);
    active_batch_move(active, MOVE_STAGE);
}

void active_batch_take_marks(struct active_batch *active, int64_t *until, int64_t *records,
                             int64_t slices, bool complete)
{
    free(active->committed_until);
    free(active->committed_records);
    active->committed_until = until;
    active->committed_records = records;
    active->slices = slices;
    active->complete = complete;
    forget_delivered(active);
}

void active_batch_take_position(struct active_batch *active, int64_t until, int64_t slices,
                                bool complete)
{
    active_batch_take_marks(active, NULL, NULL, slices, complete);
    for (int64_t i = 0; i < until && i < (int64_t)active->outbox.count; i++) {
        delivered_add(&active->delivered, 0, active->outbox.items[i].output, i, 0);
    }
}

int64_t active_batch_records(const struct active_batch *active, size_t range)
{
    return delivered_records(&active->delivered, range) +
           (active->committed_records == NULL ? 0 : active->committed_records[range]);
}

int64_t active_batch_missing_from(const struct active_batch *active, size_t range)
{
    int64_t from = active->plan.ranges[range].from;

    if (active->committed_until != NULL && active->committed_until[range] > from) {
        from = active->committed_until[range];
    }
    return delivered_committed_until(&active->delivered, range, from);
}

void active_batch_progressed(struct active_batch *active)
{
    active->producers_replaced = 0;
}

void active_batch_deinit(struct active_batch *active)
{
    batch_deinit(&active->plan);
    delivered_deinit(&active->delivered);
    free(active->committed_until);
    free(active->committed_records);
    records_deinit(&active->records);
    outbox_deinit(&active->outbox);
    *active = (struct active_batch){0};
}
