#include "parts/database/database_refused.h"

#include "base/log.h"
#include "base/mem.h"
#include "core/job_internal.h"
#include "core/topics_outputs.h"

#include <inttypes.h>
#include <stdlib.h>

enum { ROW_SHOWN = 250 }; /* bytes of it in a message */

void database_refused_deinit(struct database_refused *refused)
{
    for (size_t i = 0; i < refused->count; i++) {
        free(refused->rows[i].value);
        free(refused->rows[i].reason);
    }
    free(refused->rows);
}

/* A transaction of Kafka that has ended the batch can't get more records. That is so only if the
 * database had the batch, and was restored since. */
static bool refused_check(const struct database_refused *refused, const char *value,
                          struct err *err)
{
    const struct active_batch *active = &refused->job->active;
    const struct err why = *err;

    if (active->plan.definition.on_bad_record == ON_BAD_RECORD_SET_ASIDE && !active->complete) {
        return true;
    }
    return err_set(err, ERR_DECISION, 0,
                   "a row of batch %" PRId64 " is refused by %s: %.*s%s. Change the table%s, then "
                   "start again",
                   active->plan.number, why.text, err_fit(value, ROW_SHOWN), value,
                   strlen(value) > ROW_SHOWN ? "…" : "",
                   active->complete ? "" : ", or set on.bad.record=set-aside");
}

/* Only where a table follows a topic is it certain which record a row was made of. */
bool database_refused_add(void *arg, size_t row, struct bytes line, struct err *err)
{
    struct database_refused *refused = arg;
    const struct definition *definition = &refused->job->active.plan.definition;
    const struct rows_origin origin = rows_origin(line);
    const struct definition_input *input =
        &definition->inputs[origin.input < definition->input_count ? origin.input : 0];
    bool is_known = rows_follow_topic(refused->table);
    char *name =
        mem_print("%s[%" PRId32 "]:%" PRId64, input->topic, origin.partition, origin.offset);
    char *value = rows_json(refused->table, line, is_known ? name : NULL);

    free(name);
    refused->rows = mem_grow(refused->rows, refused->count + 1, sizeof(*refused->rows));
    refused->rows[refused->count++] = (struct ledger_refused_row){
        .position = refused->first + row,
        .topic = is_known ? input->topic : NULL,
        .partition = origin.partition,
        .offset = origin.offset,
        .value = value,
        .reason = mem_text(err->text),
        .error_topic = input->error_topic,
    };
    return refused_check(refused, value, err);
}

/* Each row learns its error partition. The ledger gets the places of those that the batch hasn't
 * reached so far. */
static bool refused_find_places(struct database_refused *refused, struct err *err)
{
    struct job *job = refused->job;

    for (size_t i = 0; i < refused->count; i++) {
        struct ledger_refused_row *row = &refused->rows[i];
        size_t output;

        if (!aside_reach(&job->delivery, row->error_topic, row->partition, &output, err)) {
            return false;
        }
        row->error_partition = job->topics.outputs.items[output].partition;
    }
    return true;
}

struct storing {
    const struct database_refused *refused;
    int64_t wall_ms;
};

static bool refused_steps(void *arg, struct err *err)
{
    const struct storing *storing = arg;
    const struct database_refused *refused = storing->refused;
    const struct job *job = refused->job;

    return ledger_database_refuse(job->runtime.ledger, &job->active.plan, refused->rows,
                                  refused->count, storing->wall_ms, err);
}

bool database_refused_store(struct database_refused *refused, struct err *err)
{
    struct job *job = refused->job;
    struct outbox *outbox = &job->active.outbox;
    struct storing storing = {.refused = refused, .wall_ms = clock_wall_ms(&job->runtime.clock)};
    bool are_found;

    if (refused->count == 0) {
        return true;
    }
    if (!refused_find_places(refused, err) ||
        !runtime_transaction(&job->runtime, refused_steps, &storing, err)) {
        return false;
    }
    for (size_t i = 0; i < refused->count; i++) {
        ledger_database_error_record(&refused->rows[i], storing.wall_ms, outbox);
    }
    are_found = outbox_find_outputs(outbox, &job->topics.outputs);
    assert(are_found);
    job->active.plan.sql.set_aside += (int64_t)refused->count;
    log_warning("batch %" PRId64 ": %zu rows are refused, and set aside; the first by %s. The "
                "ledger's view set_aside_records has them",
                job->active.plan.number, refused->count, refused->rows[0].reason);
    return true;
}
