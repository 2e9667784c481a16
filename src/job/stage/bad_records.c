/* Finds the records with which the pipeline fails, in one pass over the batch.
 *
 *     a part of the batch fails ─► its shortest beginning that fails ends in a bad record ─► what
 *     comes before that record stays in the tables ─► the next part begins after it
 *
 * So each part is like a batch of its own, and finds the tables as the good records before it have
 * left them: a record may need an earlier one, or must not repeat it. SQL has to work however the
 * records are divided into batches.
 *
 * In the end all of it is rolled back. The caller runs the pipeline over the whole batch again,
 * without the bad records, and only this run counts. If it fails, some records only fail together
 * and were in different parts: then the search begins again. Each search finds one at least, as its
 * first part is the whole batch.
 *
 * A rollback to a savepoint holds all pages that it restores in memory, and with random keys each
 * row has changed another page. So the first part is undone with its whole transaction, and the
 * later parts of output.table are short. */
#include "job/stage/bad_records.h"

#include "base/advice.h"
#include "base/log.h"
#include "base/mem.h"

#include <inttypes.h>
#include <stdlib.h>

enum {
    /* So much later is the next part's batch_time(): a table may have a row for each time. */
    PART_MS = 1000,
    TOLD_MAX = 10,                 /* the log names so many records; the ledger has all */
    PART_RECORD_BYTES = 64 * 1024, /* of the run's memory, for each record of a short part */
};

struct bad_search {
    struct ledger *ledger;
    struct pipeline *pipeline;
    struct batch_run *run;
    size_t from;      /* where the part begins */
    bool fails;       /* the last run */
    struct err why;   /* … of the last one that failed */
    const char *cure; /* … and what helps against that */
    bool is_lost;     /* a statement has also undone what earlier parts had left */
    uint32_t aside_count;
};

static const char *const CURES[] = {
    [EXCESS_NONE] = "fix the SQL",
    [EXCESS_MEMORY] = "raise memory.max.bytes",
    [EXCESS_TIME] = "make the SQL faster, as with an index",
};

/* Runs the pipeline over the part up to `until`, instead of what was run since the part began. */
static bool try_until(struct bad_search *search, size_t until, struct err *err)
{
    struct err why;

    if (search->from == 0) {
        ledger_rollback(search->ledger);
        if (!ledger_begin(search->ledger, err)) {
            return false;
        }
    } else if (!ledger_undo(search->ledger, &search->is_lost, err)) {
        return false;
    }
    search->run->first = search->from;
    search->run->limit = until;
    search->fails = !pipeline_process(search->pipeline, search->run, &why) ||
                    !batch_run_is_done(search->run, &why);
    if (search->fails && (why.kind != ERR_CONTENT || batch_run_is_too_large(search->run, &why))) {
        *err = why;
        return false;
    }
    if (search->fails) {
        search->why = why;
        search->cure = CURES[search->run->excess];
    }
    return true;
}

/* The part fails up to `fails`. Afterwards the tables have what comes before *bad_out. If even that
 * fails, it does so without any record. */
static bool find_bad(struct bad_search *search, size_t fails, size_t *bad_out, struct err *err)
{
    size_t fine = search->from;
    /* The record that was read last is mostly the bad one. That guess is worthless if the SQL sorts
     * or groups, since it has read all records by then. */
    size_t last = search->run->last + 1 < fails ? search->run->last : 0;

    for (int tries = 0; fails - fine > 1; tries++) {
        size_t until = fine + (fails - fine) / 2;

        /* Before halving, two tries test that guess: with the record, and without it. */
        if (tries == 0 && last + 1 > fine && last + 1 < fails) {
            until = last + 1;
        } else if (tries == 1 && last > fine && last < fails) {
            until = last;
        }
        if (!try_until(search, until, err)) {
            return false;
        }
        if (search->fails) {
            fails = until;
        } else {
            fine = until;
        }
    }
    *bad_out = fine;
    return !search->fails || try_until(search, fine, err);
}

/* Goes on to the next part that fails, and begins with `size` records. *until_out: where that part
 * ends; unchanged if there is none. */
static bool find_part(struct bad_search *search, size_t size, size_t *until_out, struct err *err)
{
    size_t count = search->run->records->count;
    size_t size_max = search->pipeline->table != NULL && search->run->memory_max > 0
                          ? (size_t)search->run->memory_max / PART_RECORD_BYTES + 1
                          : count;

    for (search->fails = false; !search->fails && search->from < count; size *= 2) {
        size_t until;

        size = size < size_max ? size : size_max;
        until = size < count - search->from ? search->from + size : count;
        search->run->time_ms += PART_MS;
        if (!ledger_savepoint(search->ledger, err) || !try_until(search, until, err)) {
            return false;
        }
        if (search->fails) {
            *until_out = until;
        } else {
            search->from = until;
        }
    }
    return true;
}

struct ledger_record bad_records_origin(const struct batch_run *run, size_t record)
{
    const struct input_record *input = &run->records->items[record];
    const struct range *range = &run->batch->ranges[input->range];

    return (struct ledger_record){.topic = run->batch->definition.inputs[range->input].topic,
                                  .partition = range->partition,
                                  .offset = input->offset};
}

char *bad_records_name(const struct batch_run *run, size_t record)
{
    const struct ledger_record id = bad_records_origin(run, record);

    return batch_run_is_sample(run)
               ? mem_print("line %" PRId64 " of the sample", run->lines[record])
               : mem_print("'%s'[%d] offset %" PRId64, id.topic, (int)id.partition, id.offset);
}

char *bad_records_advice(const struct batch_run *run, size_t record)
{
    const char *policy = pipeline_advise_policy(run->can_keep);
    const struct ledger_record id = bad_records_origin(run, record);

    return batch_run_is_sample(run)
               ? mem_print("or set %s", policy)
               : mem_print("or set %s, then start again; or set this one aside: %s", policy,
                           advice_command("skip --record %s[%d]:%" PRId64 " --reason refused",
                                          id.topic, (int)id.partition, id.offset)
                               .text);
}

/* May the record be set aside? The settings allow that, or oncesink-recover skip does. */
static bool look_whether_allowed(struct ledger *ledger, struct batch_run *run, size_t record,
                                 bool *allowed_out, struct err *err)
{
    const struct ledger_record id = bad_records_origin(run, record);

    *allowed_out = run->batch->definition.on_bad_record != ON_BAD_RECORD_STOP;
    if (!*allowed_out && !ledger_is_skipped(ledger, &id, allowed_out, err)) {
        return false;
    }
    run->stopped_by = *allowed_out ? 0 : record + 1;
    return true;
}

/* The log names only the first ones. */
static void tell_of_more(const struct config *config, const struct batch_run *run, uint32_t count)
{
    if (!batch_run_is_sample(run) && count > TOLD_MAX) {
        log_warning("%" PRIu32
                    " more records of this batch are set aside; %s has them, with the reasons",
                    count - TOLD_MAX,
                    config_shares_database(config) ? "the table oncesink_set_aside"
                                                   : "the ledger's view set_aside_records");
    }
}

bool bad_records_leave_unreadable(const struct config *config, struct ledger *ledger,
                                  struct batch_run *run, struct err *err)
{
    uint32_t count = 0;

    for (size_t i = 0; run->records->faults > 0 && i < run->records->count; i++) {
        const char *fault = records_raw(run->records, &run->records->items[i]).fault;
        bool allowed;
        char *name;

        if (fault == NULL || run->records->items[i].fate == RECORD_GIVEN_UP) {
            continue;
        }
        if (!look_whether_allowed(ledger, run, i, &allowed, err)) {
            return false;
        }
        name = bad_records_name(run, i);
        if (!allowed) {
            char *advice = bad_records_advice(run, i);

            err_set(err, ERR_DECISION, 0,
                    "%s can't be read: %s. Correct value.format or key.format, %s", name, fault,
                    advice);
            err_about(err, bad_records_origin(run, i).topic);
            free(advice);
        } else if (batch_run_is_sample(run) || count++ < TOLD_MAX) {
            log_warning("%s can't be read, and is set aside: %s", name, fault);
        }
        free(name);
        if (!allowed) {
            return false;
        }
        batch_run_force_aside(run, i, fault);
    }
    tell_of_more(config, run, count);
    return true;
}

/* The record makes the run fail (`search->why`): sets it aside, if that is allowed. */
static bool set_aside(struct bad_search *search, size_t bad, struct err *err)
{
    struct batch_run *run = search->run;
    bool allowed;
    char *name;
    char *advice;

    if (!look_whether_allowed(search->ledger, run, bad, &allowed, err)) {
        return false;
    }
    name = bad_records_name(run, bad);
    advice = bad_records_advice(run, bad);
    if (allowed) {
        if (batch_run_is_sample(run) || search->aside_count < TOLD_MAX) {
            log_warning("%s; set aside: %s", search->why.text, name);
        }
        search->aside_count++;
        batch_run_force_aside(run, bad, search->why.text);
    } else {
        err_set(err, ERR_DECISION, search->why.cause,
                "%s; the first record that causes it is %s: %s, %s", search->why.text, name,
                search->cure, advice);
        err_about(err, bad_records_origin(run, bad).topic);
    }
    free(name);
    free(advice);
    return allowed;
}

static int refused_compare(const void *a, const void *b)
{
    const size_t first = ((const struct batch_aside *)a)->record;
    const size_t second = ((const struct batch_aside *)b)->record;

    return (first > second) - (first < second);
}

/* One run of output.table finds all rows whose own values break a constraint. If there are any, the
 * search ends. A refused record may have stopped that run; the next one meets any other cause. */
static bool search_in_one_run(struct bad_search *search, struct err *err)
{
    struct output_table *table = search->pipeline->table;
    struct buffer refused = {0};
    struct batch_aside *asides;
    size_t count;
    bool ok;

    if (search->run->batch->definition.on_bad_record == ON_BAD_RECORD_STOP ||
        !output_table_collect_refused(table, &search->why, &refused)) {
        return true;
    }
    ok = try_until(search, search->run->records->count, err);
    output_table_collect_refused(table, &search->why, NULL);
    if (refused.size == 0) {
        return ok;
    }
    ok = ok || err->kind == ERR_DECISION;
    asides = (void *)refused.at;
    count = refused.size / sizeof(*asides);
    qsort(asides, count, sizeof(*asides), refused_compare);
    for (size_t i = 0; i < count; i++) {
        err_set(&search->why, ERR_CONTENT, 0, "%s", asides[i].reason);
        ok = ok && set_aside(search, asides[i].record, err);
        free(asides[i].reason);
    }
    buffer_deinit(&refused);
    search->fails = false;
    return ok;
}

static bool search_all(struct bad_search *search, struct err *err)
{
    const struct records *records = search->run->records;
    size_t until = records->count;

    if (!search_in_one_run(search, err)) {
        return false;
    }
    while (search->fails) {
        size_t bad;
        bool is_there;

        if (!find_bad(search, until, &bad, err)) {
            return false;
        }
        is_there = !search->fails && bad < until && records->items[bad].fate != RECORD_GIVEN_UP;
        if (!is_there && search->from == 0) {
            return err_set(err, ERR_DECISION, search->why.cause,
                           "%s; it fails without any record, too: %s, then start again",
                           search->why.text, search->cure);
        }
        if (!is_there || (search->is_lost && search->from > 0)) {
            break; /* the parts aren't like batches: only the first record is certain */
        }
        if (!set_aside(search, bad, err)) {
            return false;
        }
        until = bad - search->from + 1; /* expect the next bad record after a similar gap */
        search->from = bad + 1;
        if (!find_part(search, until, &until, err)) {
            return false;
        }
    }
    return true;
}

bool bad_records_set_aside(const struct config *config, struct ledger *ledger,
                           struct pipeline *pipeline, struct batch_run *run, struct err *err)
{
    struct bad_search search = {.ledger = ledger,
                                .pipeline = pipeline,
                                .run = run,
                                .fails = true,
                                .why = *err,
                                .cure = CURES[run->excess]};
    int64_t time_ms = run->time_ms;
    bool ok =
        !batch_run_is_too_large(run, err) && ledger_begin(ledger, err) && search_all(&search, err);

    if (ok) {
        tell_of_more(config, run, search.aside_count);
    }
    ledger_rollback(ledger);
    run->time_ms = time_ms;
    run->first = 0;
    run->limit = run->records->count;
    return ok;
}
