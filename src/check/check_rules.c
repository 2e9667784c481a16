/* Tries the rules of output.table on the newest records of each table. The job's own pipeline runs,
 * on a scratch ledger, and writes no row:
 *
 *     the sample ─► a run ─► it needs DDL: that is judged, and assumed ─► a run
 *                     └────► a refusal ─► it ends with a setting: that is applied ─► a run
 *                                └──────► it needs a statement or a choice: the next table
 *
 * So no refusal hides another one that a setting cures. The sample lacks the records that the job
 * has set aside or skipped. No transaction is open in PostgreSQL while records are read. */
#include "check/check_internal.h"

#include "base/clock.h"
#include "base/log.h"
#include "check/needed_lines.h"
#include "check/reading.h"
#include "job/database/database_admin.h"
#include "job/database/database_columns.h"
#include "job/stage/bad_records.h"
#include "job/stage/table_check.h"
#include "ledger/ledger_skipped.h"

enum { ANSWER_MS = 10000 };

struct rules {
    struct check *check;
    bool may_create;
    struct needed_lines lines;
    struct targets *tables; /* only their names and topics: these outlast each pipeline */
    struct ledger_inputs inputs;
    struct ledger_skipped skipped;
    struct database_admin *admin; /* NULL = the tables are the ledger's */
    struct pipeline *pipeline;    /* with the settings of `lines`; NULL = they have changed */

    /* The table whose turn it is. */
    struct reading reading;
    struct batch_run run;
    size_t range; /* for rules_leave_out */
};

static void rules_close_pipeline(struct rules *rules)
{
    pipeline_close(rules->pipeline);
    rules->pipeline = NULL;
}

static void rules_tell(struct rules *rules, const char *message)
{
    if (!strlist_has(&rules->check->faults, message)) {
        check_fault(rules->check, "%s", message);
    }
}

/* True: the message ends with a setting, which holds from now on. */
static bool rules_follow(struct rules *rules, const char *message)
{
    if (!needed_lines_take(&rules->lines, message, rules->tables->count == 1)) {
        return false;
    }
    rules_tell(rules, message);
    rules_close_pipeline(rules);
    return true;
}

/* Also checks the settings against those with which the job has filled its tables. */
static bool rules_open_pipeline(struct rules *rules, struct err *err)
{
    if (rules->pipeline != NULL) {
        return true;
    }
    if (!pipeline_open(&rules->lines.config, rules->check->scratch, 0, &rules->pipeline, err) ||
        (rules->admin != NULL && !database_admin_begin_rules(rules->admin, rules->pipeline, err))) {
        rules_close_pipeline(rules);
        return false;
    }
    output_table_make_dry(rules->pipeline->table);
    return true;
}

/* ---- the sample ---- */

/* NULL: the ledger doesn't know the range's partition. */
static const struct ledger_input *rules_input(const struct rules *rules, size_t range)
{
    const struct listed_offset *listed = &rules->reading.listed[range];
    const int64_t at = ledger_inputs_find(&rules->inputs, listed->topic, listed->partition);

    return at < 0 ? NULL : &rules->inputs.items[at];
}

static void rules_leave_out(void *arg, int64_t offset)
{
    struct rules *rules = arg;
    const struct records *records = &rules->reading.records;
    const int64_t at = records_find(records, rules->range, offset);

    if (at >= 0 && records->items[at].fate != RECORD_GIVEN_UP) {
        batch_run_force_aside(&rules->run, (size_t)at, "");
    }
}

/* Leaves out the records that the job has set aside or skipped, or that precede its start. */
static bool rules_thin_sample(struct rules *rules, struct err *err)
{
    const struct records *records = &rules->reading.records;
    struct ledger *own = rules->check->ledger;
    bool ok = true;

    for (size_t i = 0; ok && i < records->count; i++) {
        const struct input_record *record = &records->items[i];
        const struct listed_offset *listed = &rules->reading.listed[record->range];
        const struct ledger_input *input = rules_input(rules, record->range);
        const struct ledger_record id = {
            .topic = listed->topic, .partition = listed->partition, .offset = record->offset};

        rules->range = record->range;
        if (i == 0 || record->range != records->items[i - 1].range) {
            ok = config_shares_database(rules->check->config)
                     ? database_admin_each_aside(rules->admin, &id, rules_leave_out, rules, err)
                     : own == NULL ||
                           ledger_skipped_each_aside(own, &id, rules_leave_out, rules, err);
        }
        if ((input != NULL && id.offset < input->began_offset) ||
            ledger_skipped_pass(&rules->skipped, id.topic, id.partition, id.offset) != id.offset) {
            rules_leave_out(rules, id.offset);
        }
    }
    return ok;
}

static bool rules_sample(struct rules *rules, struct err *err)
{
    struct reading *reading = &rules->reading;

    if (!reading_end_at(reading, rules->check, OFFSET_LAST_STABLE, err) ||
        !reading_list(reading, rules->check, OFFSET_LOG_START, err)) {
        return false;
    }
    reading_share_sample(reading);
    reading->patience.timeout_ms = ANSWER_MS;
    reading->deadline_ms = clock_monotonic_ms() + READ_MS;
    return reading_fill(reading, rules->check->sampler, err) && rules_thin_sample(rules, err);
}

/* ---- the tables ---- */

static bool rules_try_ddl(struct rules *rules, struct target *target, struct err *err)
{
    const struct targets *targets = output_table_targets(rules->pipeline->table);
    bool ok = database_admin_judge_ddl(rules->admin, rules->pipeline, target, err);

    if (ok && target->def == NULL && target->claim != CLAIM_REFUSED &&
        targets->config->table.create_tables && rules->may_create) {
        char *statement = target_statement(targets, target);

        check_say(rules->check, "table", target->name, "will be created: %s", statement);
        ok = database_admin_try_create(rules->admin, target, statement, err);
        free(statement);
    }
    return ok;
}

/* After RUN_NEEDS_DDL: as staging_mend, but PostgreSQL keeps nothing. */
static bool rules_assume_ddl(struct rules *rules, const struct target *tried, struct err *err)
{
    struct targets *targets = output_table_targets(rules->pipeline->table);
    bool ok = table_check_new_keys(&rules->check->metadata, targets, err);

    if (!ok || rules->admin == NULL) {
        return ok && output_table_run_ddl(rules->pipeline->table, 0, err);
    }
    for (size_t i = 0; ok && i < targets->count; i++) {
        ok = (targets->items[i] != tried && !targets->items[i]->needs_ddl) ||
             rules_try_ddl(rules, targets->items[i], err);
    }
    return ok && database_columns_assume_created(rules->pipeline, err);
}

static bool rules_run(struct rules *rules, struct err *err)
{
    struct ledger *scratch = rules->check->scratch;
    const bool ok = ledger_begin(scratch, err) &&
                    pipeline_run(&rules->lines.config, scratch, rules->pipeline, &rules->run, err);

    ledger_rollback(scratch);
    return ok;
}

/* Runs the pipeline over the sample until it needs no more DDL. */
static bool rules_attempt(struct rules *rules, const struct target *table, struct err *err)
{
    struct target *target;

    batch_run_begin(&rules->run, &(struct rows){0});
    if (!rules_open_pipeline(rules, err)) {
        return false;
    }
    target = targets_find(output_table_targets(rules->pipeline->table), table->topics.items[0]);
    if (rules->admin != NULL &&
        !(table == rules->tables->unrouted
              ? database_admin_load_tables(rules->admin, rules->pipeline, err)
              : database_admin_load_target(rules->admin, rules->pipeline, target, err))) {
        return false;
    }
    for (bool is_due = rules->run.limit > rules->run.forced; is_due;) {
        if (!rules_run(rules, err)) {
            return false;
        }
        is_due = rules->run.outcome == RUN_NEEDS_DDL;
        if (is_due && !rules_assume_ddl(rules, target, err)) {
            return false;
        }
    }
    if (target->def == NULL && target_is_ours(target) && rules->admin != NULL &&
        !rules->lines.config.table.create_tables) {
        return database_columns_refuse(rules->tables, target, err);
    }
    return true;
}

/* The job has yet to read the record, as far as the ledger and the settings tell. */
static bool rules_is_ahead(const struct rules *rules, const struct input_record *record)
{
    const struct config *config = rules->check->config;
    const struct ledger_input *input = rules_input(rules, record->range);

    if (config->group_share) {
        return false;
    }
    return input != NULL ? record->offset >= input->next_offset
                         : config->start == CONFIG_START_EARLIEST && config->start_group == NULL;
}

/* Follows the line of one bad record. False: none has a line. */
static bool rules_follow_bad_record(struct rules *rules, const struct target *table)
{
    bool is_followed = false;

    for (size_t i = rules->run.forced; !is_followed && i < rules->run.aside_count; i++) {
        char *message = mem_print("%s: %s", table->name, rules->run.asides[i].reason);

        is_followed = rules_follow(rules, message);
        free(message);
    }
    return is_followed;
}

/* Of the bad records that no setting cures. The first `left_out` asides aren't among them. */
static void rules_tell_bad_records(struct rules *rules, size_t left_out)
{
    const struct config *config = rules->check->config;
    const struct batch_run *run = &rules->run;
    const bool stops = config->on_bad_record == ON_BAD_RECORD_STOP;
    bool is_fault = config->start_takeover && (stops || run->aside_count == run->limit);
    size_t shown = left_out;
    char *name;

    if (run->aside_count == left_out) {
        return;
    }
    for (size_t i = left_out; stops && !is_fault && i < run->aside_count; i++) {
        is_fault = rules_is_ahead(rules, &run->records->items[run->asides[i].record]);
        shown = is_fault ? i : shown;
    }
    name = bad_records_name(run, run->asides[shown].record);
    (is_fault ? check_fault : check_warn)(
        rules->check, "%zu of the %zu newest records would be bad records, such as %s: %s",
        run->aside_count - left_out, run->limit - left_out, name, run->asides[shown].reason);
    free(name);
}

static void rules_try_table(struct rules *rules, const struct target *table)
{
    struct reading *reading = &rules->reading;
    struct outbox outbox = {0};
    size_t left_out;
    struct err err;
    bool ok;

    reading_init(reading, rules->check, table);
    reading->batch.definition.on_bad_record = ON_BAD_RECORD_KEEP;
    rules->run = (struct batch_run){
        .batch = &reading->batch, .records = &reading->records, .outbox = &outbox};
    if (reading->listed != NULL && !rules_sample(rules, &err)) {
        check_say(rules->check, "rules", table->name, "not tried");
        check_warn(rules->check, "%s", err.text);
    } else {
        left_out = rules->run.forced;
        rules->run.limit = reading->records.count;
        check_say(rules->check, "rules", table->name, "records: %zu", rules->run.limit - left_out);
        do {
            ok = rules_attempt(rules, table, &err);
        } while (rules_follow_bad_record(rules, table) || (!ok && rules_follow(rules, err.text)));
        if (!ok) {
            rules_tell(rules, err.text);
        }
        rules_tell_bad_records(rules, left_out);
    }
    batch_run_drop_asides(&rules->run);
    outbox_deinit(&outbox);
    reading_deinit(reading);
}

void check_rules(struct check *check, bool may_create)
{
    const struct config *config = check->config;
    struct rules rules = {.check = check, .may_create = may_create, .tables = targets_new(config)};
    struct err err;
    bool ok = check->ledger == NULL || (ledger_inputs_load(check->ledger, &rules.inputs, &err) &&
                                        ledger_skipped_load(check->ledger, &rules.skipped, &err));

    needed_lines_init(&rules.lines, config);
    if (config->database != NULL) {
        rules.admin = database_admin_new(config, (struct patience){.timeout_ms = ANSWER_MS});
    }
    check_say(check, "rules", "output.table", "are tried on each table's newest records");
    log_set_level(LOG_ERROR); /* notices and alerts are the job's: old records would cause them */
    while (ok && !rules_open_pipeline(&rules, &err)) {
        ok = rules_follow(&rules, err.text);
    }
    if (!ok) {
        rules_tell(&rules, err.text);
    }
    if (ok && rules.tables->unrouted != NULL && rules.tables->unrouted->topics.count > 0) {
        rules_try_table(&rules, rules.tables->unrouted); /* one sample for all routes */
    }
    for (size_t i = 0; ok && rules.tables->unrouted == NULL && i < rules.tables->count; i++) {
        if (rules.tables->items[i]->topics.count > 0) {
            rules_try_table(&rules, rules.tables->items[i]);
        }
    }
    rules_close_pipeline(&rules);
    log_set_level((enum log_level)config->log_level);
    needed_lines_print(&rules.lines, check->out);
    if (check->faults.count > 0) {
        fputs("# Fix what is marked with !, and then check again: one refusal may hide another\n",
              check->out);
    }
    database_admin_free(rules.admin);
    ledger_skipped_deinit(&rules.skipped);
    ledger_inputs_deinit(&rules.inputs);
    targets_free(rules.tables);
    needed_lines_deinit(&rules.lines);
}
