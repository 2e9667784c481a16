/* What a member sets aside waits in the database, since its ledger may be lost at any time.
 *
 *     what is set aside           its entry has              its dead letter    a retry uses
 *     a record, by the SQL or     the record                 the record         the record
 *       because it fits no table
 *     a row of output.table       the record, and the row    the row, as JSON   the record
 *     a row of the user's SQL     the row                    the row, as JSON   the row
 *
 * So dead letters are the same as those of a job that runs alone. */
#include "job/database/database_internal.h"

#include "job/stage/pipeline.h"
#include "ledger/ledger_edit.h"

#include <inttypes.h>
#include <stdlib.h>

/* ---- entries are added ---- */

static struct aside_entry entry_of_record(const struct job *job, const struct batch_run *run,
                                          const struct batch_aside *aside)
{
    return (struct aside_entry){
        .record = stage_kept_record(job, run->batch, run->records, aside->record),
        .has_record = true,
        .reason = aside->reason,
        .refused_row.size = -1,
        .packed_row.size = -1,
    };
}

/* The caller frees its packed_row. */
static struct aside_entry entry_of_row(const struct database_refused *refused,
                                       const struct ledger_refused_row *row)
{
    struct aside_entry entry = {
        .record = row->record,
        .has_record = row->record.topic != NULL,
        .reason = row->reason,
        .refused_row = {.at = row->value, .size = (int64_t)strlen(row->value)},
        .packed_row.size = -1,
    };

    if (!entry.has_record) {
        size_t size;

        entry.record = database_refused_origin(refused, row);
        entry.packed_row.at = ledger_refused_pack(row, &size);
        entry.packed_row.size = (int64_t)size;
    }
    return entry;
}

bool database_entries_put(struct database *database, struct database_refused *refused,
                          struct err *err)
{
    const struct batch_run *run = stage_last_run(database->job);
    const char *job = database->job->runtime.config->job_name;
    struct postgres *postgres = database->postgres;
    /* A failed retry gets no second dead letter. */
    bool sends =
        !run->is_retry && database->job->runtime.config->on_bad_record != ON_BAD_RECORD_KEEP;
    const char *state = sends ? "unsent" : "kept";
    size_t count;
    const int64_t *ids = stage_retried(database->job, &count);
    bool ok = count == 0 || postgres_aside_delete_wanted(postgres, job, ids, count, err);

    if (!ok || run->aside_count + refused->count == 0) {
        return ok;
    }
    for (size_t i = 0; ok && i < run->aside_count; i++) {
        const struct aside_entry entry = entry_of_record(database->job, run, &run->asides[i]);

        ok = postgres_aside_send(postgres, job, state, &entry, err);
    }
    database_refused_attach_records(refused, run->batch, run->records);
    for (size_t i = 0; ok && i < refused->count; i++) {
        const struct aside_entry entry = entry_of_row(refused, &refused->rows[i]);

        ok = postgres_aside_send(postgres, job, state, &entry, err);
        free((void *)(uintptr_t)entry.packed_row.at);
    }
    return (ok && postgres_finish(postgres, err)) || err_wrap(err, "oncesink_set_aside");
}

/* ---- dead letters ---- */

struct sending {
    struct job *job;
    struct err *err;
    bool ok;
};

static void sending_add_record(struct outbox *outbox, const struct aside_entry *entry,
                               const struct output *output)
{
    const struct ledger_record *record = &entry->record;
    struct bytes headers =
        pipeline_name_input((struct bytes){.at = record->headers, .size = record->headers_size},
                            record->topic, record->partition, record->offset);

    outbox_add(outbox, &(struct outbox_record){
                           .key = {.at = record->key, .size = record->key_size},
                           .value = {.at = record->value, .size = record->value_size},
                           .headers = headers,
                           .timestamp_ms = record->timestamp_ms,
                           .topic = outbox_topic(outbox, output->topic),
                           .partition = output->partition,
                           .reason = entry->reason,
                       });
    free((void *)(uintptr_t)headers.at);
}

static bool sending_add_entry(void *arg, const struct aside_entry *entry)
{
    struct sending *sending = arg;
    struct job *job = sending->job;
    struct outbox *outbox = &job->active.outbox;
    const struct definition *definition = &job->active.plan.definition;
    int input = definition_find_input(definition, entry->record.topic);
    const struct output *output;
    size_t index;

    sending->ok = aside_reach(&job->delivery, definition->inputs[input].error_topic,
                              entry->record.partition, &index, sending->err);
    if (!sending->ok) {
        return false;
    }
    output = &job->topics.outputs.items[index];
    if (entry->refused_row.size < 0) {
        sending_add_record(outbox, entry, output);
    } else {
        const struct ledger_refused_row row = {.origin.error_topic = output->topic,
                                               .value = (char *)(uintptr_t)entry->refused_row.at,
                                               .reason = (char *)(uintptr_t)entry->reason,
                                               .error_partition = output->partition};

        ledger_refused_error_record(&row, clock_wall_ms(&job->runtime.clock), outbox);
    }
    outbox->items[outbox->count - 1].output = index;
    return true;
}

bool database_entries_send(struct database *database, const struct shared_offsets *ranges,
                           struct err *err)
{
    struct sending sending = {.job = database->job, .err = err, .ok = true};

    return postgres_aside_load(database->postgres, database->job->runtime.config->job_name,
                               ASIDE_UNSENT, ranges, sending_add_entry, &sending, err) &&
           sending.ok;
}

/* ---- records that a person wants skipped ---- */

struct skipping {
    struct runtime *runtime;
    const struct aside_entry *entry;
    struct err *err;
    bool ok;
};

static bool skipping_store(void *arg, struct err *err)
{
    const struct skipping *skipping = arg;

    return ledger_skip_put(skipping->runtime->ledger, &skipping->entry->record,
                           skipping->entry->reason, clock_wall_ms(&skipping->runtime->clock), err);
}

static bool skipping_add_entry(void *arg, const struct aside_entry *entry)
{
    struct skipping *skipping = arg;
    struct runtime *runtime = skipping->runtime;
    bool is_known = false;

    skipping->entry = entry;
    skipping->ok =
        ledger_is_skipped(runtime->ledger, &entry->record, &is_known, skipping->err) &&
        (is_known || runtime_transaction(runtime, skipping_store, skipping, skipping->err));
    return skipping->ok;
}

bool database_entries_skip(struct database *database, const struct shared_offsets *partitions,
                           struct err *err)
{
    struct skipping skipping = {.runtime = &database->job->runtime, .err = err, .ok = true};

    return postgres_aside_load(database->postgres, database->job->runtime.config->job_name,
                               ASIDE_SKIPPED, partitions, skipping_add_entry, &skipping, err) &&
           skipping.ok;
}

/* ---- retries ---- */

struct retrying {
    struct database *database;
    enum aside_choice choice;
    bool (*each_row)(void *arg, int64_t id, struct rows *one);
    bool (*each_record)(void *arg, int64_t id, const struct ledger_record *record);
    void *arg;
    int64_t damaged; /* id of an entry; 0 = none is */
};

void database_entries_forget_retried(struct database *database)
{
    for (size_t i = 0; i < database->retried_count; i++) {
        ledger_row_origin_deinit(&database->retried[i]);
    }
    free(database->retried);
    database->retried = NULL;
    database->retried_count = 0;
}

/* If the row is refused again, its new entry stays with the same partition. */
static void retrying_keep_origin(struct database *database, const struct aside_entry *entry)
{
    const struct definition *definition = &database->job->topics.definition;
    int input = definition_find_input(definition, entry->record.topic);

    database->retried =
        mem_grow(database->retried, database->retried_count + 1, sizeof(*database->retried));
    database->retried[database->retried_count++] = (struct ledger_row_origin){
        .input = (uint32_t)input,
        .partition = entry->record.partition,
        .offset = entry->record.offset,
        .error_topic = mem_text(definition->inputs[input].error_topic),
    };
}

static bool retrying_add_entry(void *arg, const struct aside_entry *entry)
{
    struct retrying *retrying = arg;
    struct rows one = {0};
    bool wants_more = false;

    if (entry->has_record) {
        return retrying->each_record(retrying->arg, entry->id, &entry->record);
    }
    if (entry->packed_row.size > 0 &&
        rows_unpack(entry->packed_row.at, (size_t)entry->packed_row.size, &one) &&
        one.table_count == 1 && rows_count(&one) == 1) {
        retrying_keep_origin(retrying->database, entry);
        wants_more = retrying->each_row(retrying->arg, entry->id, &one);
    } else {
        retrying->damaged = entry->id;
    }
    rows_deinit(&one);
    return wants_more;
}

static bool retrying_attempt(struct database *database, void *arg, struct err *err)
{
    struct retrying *retrying = arg;
    struct shared_offsets held = {0};
    bool ok;

    database_list_held(database, &held);
    ok = held.count == 0 ||
         (database_reach(database, err) &&
          postgres_aside_load(database->postgres, database->job->runtime.config->job_name,
                              retrying->choice, &held, retrying_add_entry, retrying, err));
    shared_offsets_deinit(&held);
    return ok;
}

static bool retrying_load(struct retrying *retrying, struct err *err)
{
    struct database *database = retrying->database;

    postgres_wait_with(database->postgres, stage_patience(database->job));
    if (!database_try(database, retrying_attempt, retrying, err)) {
        return false;
    }
    return retrying->damaged == 0 ||
           err_set(err, ERR_DECISION, 0,
                   "an entry of oncesink_set_aside has neither a record nor a row that could be "
                   "retried. To leave the entry out of the retry: UPDATE oncesink_set_aside SET "
                   "state = 'kept' WHERE id = %" PRId64,
                   retrying->damaged);
}

static bool load_rows(struct job *job, bool (*each)(void *arg, int64_t id, struct rows *one),
                      void *arg, struct err *err)
{
    database_entries_forget_retried(job->database);
    return retrying_load(
        &(struct retrying){
            .database = job->database, .choice = ASIDE_WANTED_ROWS, .each_row = each, .arg = arg},
        err);
}

static bool load_records(struct job *job,
                         bool (*each)(void *arg, int64_t id, const struct ledger_record *record),
                         void *arg, struct err *err)
{
    return retrying_load(&(struct retrying){.database = job->database,
                                            .choice = ASIDE_WANTED_RECORDS,
                                            .each_record = each,
                                            .arg = arg},
                         err);
}

const struct retry_source RETRY_FROM_DATABASE = {.load_rows = load_rows,
                                                 .load_records = load_records};
