/* What a settled batch leaves in the ledger. */
#include "core/settlement.h"

#include "base/mem.h"
#include "core/plan_limits.h"

#include <stdlib.h>
#include <string.h>

/* Its inputs were settled when it was staged. */
static void fill_staged(struct ledger_settlement *row, const struct active_batch *active)
{
    row->was_staged = true;
    row->records = active->plan.sql.records;
    row->outputs = (int64_t)(active->outbox.count - active->outbox.lost);
}

static void fill_inputs(struct settlement *settlement, const struct job *job)
{
    const struct batch *batch = &job->active.plan;
    struct ledger_settlement *row = &settlement->row;

    settlement->inputs = mem_array(batch->range_count, sizeof(*settlement->inputs));
    settlement->input_records = mem_array(batch->range_count, sizeof(int64_t));
    for (size_t r = 0; r < batch->range_count; r++) {
        const struct range *range = &batch->ranges[r];
        const struct definition_input *input = &batch->definition.inputs[range->input];

        if (range->until == range->from) {
            continue; /* another process has it now */
        }
        settlement->inputs[r] = (struct ledger_input){
            .topic = input->topic,
            .partition = range->partition,
            .next_offset = range->until,
            .leader_epoch = job->reader.epochs[r],
        };
        memcpy(settlement->inputs[r].topic_id, input->topic_id, TOPIC_ID_SIZE);
        settlement->input_records[r] = active_batch_records(&job->active, r);
        row->records += settlement->input_records[r];
    }
    row->outputs = row->records; /* each record makes one */
    row->inputs = settlement->inputs;
    row->input_records = settlement->input_records;
    row->input_count = batch->range_count;
}

void settlement_init(struct settlement *settlement, const struct job *job)
{
    const struct active_batch *active = &job->active;
    int64_t acknowledged_ms = job->delivery.acknowledged_ms;
    int64_t scheduling_ms = active->plan.started_ms - active->plan.tick_ms;

    *settlement = (struct settlement){
        .row =
            {
                .batch = active->plan.number,
                .ended_ms = acknowledged_ms,
                .settled_wall_ms = clock_wall_ms(&job->runtime.clock),
                .processing_ms = acknowledged_ms - active->plan.started_ms,
                .scheduling_ms = scheduling_ms > 0 ? scheduling_ms : 0,
                .found = active->found_delivered,
                .recovered = active->recovered,
            },
    };
    if (active->plan.is_staged) {
        fill_staged(&settlement->row, active);
    } else {
        fill_inputs(settlement, job);
    }
    plan_limits_count(&job->planner, &settlement->row, &settlement->estimate);
}

void settlement_deinit(struct settlement *settlement)
{
    free(settlement->inputs);
    free(settlement->input_records);
}
