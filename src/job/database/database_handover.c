/* Where the database keeps the job's progress: in its row of oncesink_job while it runs alone, or
 * in its rows of oncesink_offset while it is shared.
 *
 *     no row ──┐    sharing_start: the partitions get rows, and the job's row says `shared`
 *              ├──────────────────────────────────────────────────────────────────► shared
 *     alone ───┘                                                                      │
 *       ▲           sharing_end: the ledger has the rows' offsets; they are deleted   │
 *       └─────────────────────────────────────────────────────────────────────────────┘
 *
 * Each of the two (M8, the first rows; M9, alone again) is one transaction, which locks the job's
 * row first. A process of the other mode fails at its next batch: one that runs alone by D3, the
 * progress check, and a member by M3, the fence. */
#include "job/database/database_internal.h"

#include "base/advice.h"
#include "base/log.h"
#include "base/strlist.h"
#include "job/core/topics_inputs.h"
#include "ledger/ledger_edit.h"
#include "postgres/postgres_job.h"

#include <inttypes.h>
#include <stdlib.h>

/* ---- M8, the first rows ---- */

struct sharing_start {
    /* For each input partition that the job reads. Kafka is asked before the database: a partition
     * gets its row before its offset in the group, so an offset without a row is no race. */
    const struct ledger_input **inputs;
    struct group_offset *marks;
    struct listed_offset *starts;
    struct group_offset *firsts; /* I6, another group's offsets; NULL = they weren't asked for */
    size_t count;

    struct postgres_job job;
    struct ledger_inputs alone; /* what the job's row has, unless it is shared */
    struct shared_offsets found;
    struct shared_offsets added;
    int attempts;
};

static void sharing_start_forget(struct sharing_start *start)
{
    ledger_inputs_deinit(&start->alone);
    shared_offsets_deinit(&start->found);
    shared_offsets_deinit(&start->added);
}

static void sharing_start_list(struct sharing_start *start, const struct topics *topics)
{
    size_t room = topics->inputs.count;

    start->inputs = mem_array(room, sizeof(const struct ledger_input *));
    start->marks = mem_array(room, sizeof(*start->marks));
    start->starts = mem_array(room, sizeof(*start->starts));
    for (size_t i = 0; i < room; i++) {
        const struct ledger_input *input = &topics->inputs.items[i];

        if (definition_find_input(&topics->definition, input->topic) >= 0 &&
            topics_has_input(topics, input)) {
            start->marks[start->count] =
                (struct group_offset){.topic = input->topic, .partition = input->partition};
            start->starts[start->count] =
                (struct listed_offset){.topic = input->topic, .partition = input->partition};
            start->inputs[start->count++] = input;
        }
    }
}

static struct shared_first sharing_start_facts(const struct sharing_start *start, size_t index)
{
    const struct group_offset *mark = &start->marks[index];
    int64_t alone = ledger_inputs_find(&start->alone, mark->topic, mark->partition);
    struct shared_first first = {
        .group = {.has_offset = mark->offset >= 0, .ours = mark->ours, .text = mark->text},
        .group_offset = mark->offset,
        .alone_offset = alone < 0 ? -1 : start->alone.items[alone].next_offset,
        .alone_batch = start->job.written.batch,
        .database_has_topic = shared_offsets_have_topic(&start->found, mark->topic) ||
                              ledger_inputs_count(&start->alone, mark->topic) > 0,
    };

    /* A topic's partitions are adjacent in the array, from 0 on. */
    for (size_t i = index - (size_t)mark->partition; i < start->count && !first.group_has_topic;
         i++) {
        if (strcmp(start->marks[i].topic, mark->topic) != 0) {
            break;
        }
        first.group_has_topic = start->marks[i].offset >= 0;
    }
    return first;
}

static bool sharing_start_refuse(const struct database *database, enum shared_beginning why,
                                 const struct group_offset *mark, struct err *err)
{
    const struct config *config = database->job->runtime.config;
    const char *name = postgres_name(database->postgres);

    if (why == BEGIN_UNSETTLED) {
        return err_set(
            err, ERR_DECISION, 0,
            "the job has run without group.share before, and its last batch may be unfinished: the "
            "database %s and group '%s' don't show the same finished batch for '%s'[%" PRId32
            "]. Finish that batch before you use group.share. Run this command on the machine that "
            "has the job's old ledger: %s",
            name, config->group_id, mark->topic, mark->partition,
            advice_command("--until-end --set group.share=false").text);
    }
    return err_set(
        err, ERR_DECISION, 0,
        "group '%s' has offsets of '%s', but the database %s has no offsets for that topic, so it "
        "may be another database. Check output.database. If the database is right, stop all "
        "processes, and choose. To fill the database from the position in auto.offset.reset: %s. "
        "To skip the records before the group's offsets: %s",
        config->group_id, mark->topic, name,
        advice_command("reconcile --to-last-copied --yes").text,
        advice_command("reconcile --yes").text);
}

static void sharing_start_add(struct sharing_start *start, const struct ledger_input *input,
                              int64_t offset)
{
    struct shared_offset row = {
        .topic = input->topic, .partition = input->partition, .next_offset = offset};

    memcpy(row.topic_id, input->topic_id, TOPIC_ID_SIZE);
    (void)shared_offsets_put(&start->added, &row);
}

static bool sharing_start_choose(const struct database *database, struct sharing_start *start,
                                 size_t index, struct err *err)
{
    const struct ledger_input *input = start->inputs[index];
    const struct shared_first first = sharing_start_facts(start, index);
    enum shared_beginning where = shared_offset_begin(&first);
    int64_t log_start = start->starts[index].offset;

    switch (where) {
    case BEGIN_AT_ALONE: /* added already, with the id of the topic that was read */
        return true;
    case BEGIN_AT_GROUP:
        sharing_start_add(start, input, first.group_offset);
        return true;
    case BEGIN_AT_START:
        sharing_start_add(start, input, log_start);
        return true;
    case BEGIN_AT_RESET:
        if (start->firsts != NULL) {
            sharing_start_add(start, input, start->firsts[index].offset);
            return true;
        }
        /* As it was when this ledger learnt of the topic. */
        sharing_start_add(start, input,
                          input->first_offset > log_start ? input->first_offset : log_start);
        return true;
    case BEGIN_UNSETTLED:
    case BEGIN_OTHER_DATABASE:
        break;
    }
    return sharing_start_refuse(database, where, &start->marks[index], err);
}

/* Locks the job's row, and reads what the database has. */
static bool sharing_start_read(struct database *database, struct sharing_start *start,
                               struct err *err)
{
    struct postgres *postgres = database->postgres;
    const char *job = database->job->runtime.config->job_name;

    /* A process that hangs may hold the row. */
    if (start->attempts++ > 0 &&
        !postgres_job_terminate_old(postgres, job, &(struct postgres_xact_start){0}, err)) {
        return false;
    }
    if (!postgres_job_begin(postgres, job, NULL, &start->job, err)) {
        return false;
    }
    if (!start->job.is_shared &&
        !postgres_job_read_inputs(postgres, job, &start->job, &start->alone, err)) {
        return false;
    }
    if (start->job.has_unsent) {
        return err_set(
            err, ERR_DECISION, 0,
            "the job has run without group.share before, and its last batch is unfinished: Kafka "
            "may lack the dead letters of that batch. Finish that batch before you use "
            "group.share. Run this command on the machine that has the job's old ledger: %s",
            advice_command("--until-end --set group.share=false").text);
    }
    return postgres_offset_read(postgres, job, &start->found, err);
}

static bool sharing_start_attempt(struct database *database, void *arg, struct err *err)
{
    struct sharing_start *start = arg;
    const char *job = database->job->runtime.config->job_name;

    sharing_start_forget(start);
    if (!database_reach(database, err) || !sharing_start_read(database, start, err)) {
        return false;
    }
    for (size_t i = 0; i < start->alone.count; i++) { /* also of topics that aren't read now */
        sharing_start_add(start, &start->alone.items[i], start->alone.items[i].next_offset);
    }
    for (size_t i = 0; i < start->count; i++) {
        const struct group_offset *mark = &start->marks[i];

        if (shared_offsets_find(&start->found, mark->topic, mark->partition) == NULL &&
            !sharing_start_choose(database, start, i, err)) {
            return false;
        }
    }
    return postgres_offset_put(database->postgres, job, &start->added, err) &&
           postgres_job_commit_shared(database->postgres, job, database->partitioned_key,
                                      database->mapping, err);
}

static bool sharing_start_read_offsets(struct database *database, void *arg, struct err *err)
{
    struct sharing_start *start = arg;

    sharing_start_forget(start);
    return database_reach(database, err) &&
           postgres_offset_read(database->postgres, database->job->runtime.config->job_name,
                                &start->found, err);
}

static bool sharing_start_is_needed(const struct sharing_start *start)
{
    for (size_t i = 0; i < start->count; i++) {
        const struct group_offset *mark = &start->marks[i];

        if (shared_offsets_find(&start->found, mark->topic, mark->partition) == NULL) {
            return true;
        }
    }
    return false;
}

/* The job is new if neither the database nor its own group has an offset. */
static bool sharing_start_ask_group(struct sharing_start *start, const struct topics *topics,
                                    struct err *err)
{
    bool is_new = start->found.count == 0;

    for (size_t i = 0; i < start->count; i++) {
        is_new &= start->marks[i].offset < 0;
    }
    if (!is_new || topics->config->start_group == NULL) {
        return true;
    }
    start->firsts = mem_array(start->count, sizeof(*start->firsts));
    memcpy(start->firsts, start->marks, start->count * sizeof(*start->firsts));
    return topics_inputs_ask_group(topics, start->firsts, start->count, err);
}

bool database_begin_inputs(struct database *database, struct err *err)
{
    struct runtime *runtime = &database->job->runtime;
    struct patience patience = loop_patience(&runtime->loop, -1);
    struct sharing_start start = {0};
    bool ok;

    sharing_start_list(&start, &database->job->topics);
    postgres_wait_with(database->postgres, patience);
    ok = database_keep_trying(database, sharing_start_read_offsets, &start, &patience, err);
    if (ok && sharing_start_is_needed(&start)) {
        ok = runtime_read_marks(runtime, OFFSETS_AS_THEY_ARE, start.marks, start.count, err) &&
             runtime_list_offsets(runtime, SIDE_INPUTS, OFFSET_LOG_START, start.starts, start.count,
                                  err) &&
             sharing_start_ask_group(&start, &database->job->topics, err) &&
             database_keep_trying(database, sharing_start_attempt, &start, &patience, err);
    }
    if (ok && start.alone.count > 0) {
        log_notice("the job is shared from now on: its progress is in the table oncesink_offset of "
                   "the database %s",
                   postgres_name(database->postgres));
    }
    sharing_start_forget(&start);
    free((void *)start.inputs);
    free(start.marks);
    free(start.starts);
    free(start.firsts);
    return ok;
}

/* ---- M9, alone again ---- */

struct sharing_end {
    struct job *job;
    struct shared_offsets rows;
    struct postgres_job now; /* the job's row from now on */
};

static bool sharing_end_is_read(const struct sharing_end *end, const struct shared_offset *row)
{
    return strlist_has(&end->job->runtime.config->input_topics, row->topic);
}

static bool sharing_end_check(const struct database *database, const struct sharing_end *end,
                              struct err *err)
{
    for (size_t i = 0; i < end->rows.count; i++) {
        const struct shared_offset *row = &end->rows.items[i];
        const struct ledger_input *input =
            topics_inputs_find(&end->job->topics, row->topic, row->partition);

        if (!sharing_end_is_read(end, row)) {
            continue;
        }
        if (input == NULL || input->next_offset != row->next_offset || row->first_unsent >= 0 ||
            shared_offset_is_of_other_topic(row, input->topic_id)) {
            return err_set(
                err, ERR_DECISION, 0,
                "the job has run with group.share = true, and can't run as a single process yet: "
                "this ledger and the database %s disagree about the progress in '%s'[%" PRId32
                "]. Stop all processes of the job. Then run this command on this machine, and "
                "start the job again: %s",
                postgres_name(database->postgres), row->topic, row->partition,
                advice_command(
                    "--until-end --set group.share=true --set delivery.mode=transactional")
                    .text);
        }
    }
    return true;
}

/* The ledger gets the offsets of topics that aren't read now, since their rows are deleted. Dead
 * letters of the shared time may have been retried since, so they are unsure (D5, the state beside
 * the offsets). If the database's transaction fails after this, all is done again. */
static bool sharing_end_store(void *arg, struct err *err)
{
    struct sharing_end *end = arg;
    struct runtime *runtime = &end->job->runtime;
    struct ledger *ledger = runtime->ledger;
    struct rows_written *written = &end->now.written;
    /* Batch 0 in the job's row would mean that the job has written nothing. */
    bool ok = runtime->identity->settled > 0 || ledger_renumber(ledger, 1, err);

    for (size_t i = 0; ok && i < end->rows.count; i++) {
        const struct shared_offset *row = &end->rows.items[i];
        struct ledger_input input = {.topic = row->topic,
                                     .partition = row->partition,
                                     .next_offset = row->next_offset,
                                     .leader_epoch = -1};

        memcpy(input.topic_id, row->topic_id, TOPIC_ID_SIZE);
        ok = sharing_end_is_read(end, row) || ledger_input_put(ledger, &input, err);
    }
    memcpy(written->ledger, runtime->identity->uuid, UUID_SIZE);
    memcpy(end->now.incarnation, runtime->incarnation, INCARNATION_SIZE);
    written->batch = runtime->identity->settled;
    return ok && ledger_draw_digits(written->stamp, STAMP_SIZE, err) &&
           ledger_database_put(ledger, written, err) &&
           ledger_database_catch_up(ledger,
                                    &(struct ledger_catch_up){.settled = written->batch,
                                                              .batch = written->batch,
                                                              .retried = written->batch,
                                                              .unsure_until = written->batch},
                                    err) &&
           ledger_database_repeats(ledger, &end->now.repeats, err);
}

static bool sharing_end_commit(struct database *database, struct sharing_end *end, struct err *err)
{
    struct job *job = database->job;
    struct postgres *postgres = database->postgres;
    const char *name = job->runtime.config->job_name;
    struct aside_counts counts;

    if (!postgres_offset_lock(postgres, name, err) ||
        !postgres_offset_read(postgres, name, &end->rows, err) ||
        !sharing_end_check(database, end, err) ||
        !postgres_aside_count(postgres, name, &counts, err) ||
        !runtime_transaction(&job->runtime, sharing_end_store, end, err) ||
        !topics_inputs_load(&job->topics, err) ||
        !postgres_offset_delete(postgres, name, NULL, err) ||
        !postgres_job_commit(postgres, name, &end->now, &job->topics.inputs, err)) {
        return false;
    }
    log_notice("the job runs alone from now on: its progress is in its ledger");
    if (counts.waiting > 0) {
        log_warning("%" PRId64 " records wait in oncesink_set_aside. They can be retried when the "
                    "job is shared again",
                    counts.waiting);
    }
    return true;
}

/* Connects without database_reach, which would refuse the row of a shared job (D3, the progress
 * check). */
static bool sharing_end_attempt(struct database *database, void *arg, struct err *err)
{
    struct postgres *postgres = database->postgres;
    const char *name = database->job->runtime.config->job_name;
    struct sharing_end end = {.job = database->job};
    struct postgres_job found;
    char *tables;
    bool ok;

    (void)arg;
    if (!postgres_connect(postgres, err) ||
        !postgres_job_read(postgres, name, false, &found, err)) {
        return false;
    }
    if (!found.is_shared) {
        return true;
    }
    if (!database_agree_on_key(database, err) || !database_list_tables(database, &tables, err)) {
        return false;
    }
    end.now.tables = tables;
    end.now.partitioned_key = database->partitioned_key;
    ok = postgres_job_begin(postgres, name, NULL, &found, err) &&
         (!found.is_shared || sharing_end_commit(database, &end, err));
    free(tables);
    shared_offsets_deinit(&end.rows);
    return ok;
}

bool database_end_sharing(struct database *database, struct err *err)
{
    struct patience patience = loop_patience(&database->job->runtime.loop, -1);
    bool ok;

    postgres_wait_with(database->postgres, patience);
    ok = database_keep_trying(database, sharing_end_attempt, NULL, &patience, err);
    postgres_disconnect(database->postgres);
    return ok;
}
