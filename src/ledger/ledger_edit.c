/* What a person decides about the ledger (oncesink-recover).
 *
 * An old copy of a ledger may have batches that the true ledger planned or finished differently.
 * They would contradict the numbers that hold now. So ledger_renumber deletes batches, as if they
 * were old. Positions, totals, events, incarnations and records that were set aside stay. */
#include "ledger/ledger_edit.h"

#include "ledger/ledger_internal.h"

#include <assert.h>
#include <inttypes.h>

#define DROP_STAGED_SQL                                                                            \
    "DELETE FROM oncesink_outbox; DELETE FROM oncesink_rows;"                                      \
    "DELETE FROM oncesink_state WHERE kind GLOB 'before *';"

#define ANEW_NOTE "the job has begun anew" /* among the settings */

/* ---- batches ---- */

static bool set_numbers(struct ledger *ledger, int64_t settled, int64_t in_doubt, struct err *err)
{
    const int64_t pruned = settled == ledger->identity.settled ? ledger->identity.pruned : settled;

    if (!ledger_run(ledger, err,
                    "UPDATE oncesink_ledger SET settled = ?1, batch = ?1 + ?2, pruned = ?3 "
                    "WHERE id = 1",
                    settled, in_doubt, pruned)) {
        return false;
    }
    ledger->identity.pruned = pruned;
    ledger->identity.settled = settled;
    ledger->identity.batch = settled + in_doubt;
    return true;
}

bool ledger_renumber(struct ledger *ledger, int64_t settled, struct err *err)
{
    const bool same = settled == ledger->identity.settled;

    assert(ledger->in_transaction && settled >= ledger->identity.settled);
    if (!ledger_exec(ledger, DROP_STAGED_SQL, err) ||
        !ledger_exec(ledger,
                     same ? "DELETE FROM oncesink_batch_progress;"
                            "DELETE FROM oncesink_batch_range "
                            "WHERE batch > (SELECT settled FROM oncesink_ledger);"
                            "DELETE FROM oncesink_batch WHERE state <> 'settled';"
                          : "DELETE FROM oncesink_batch_progress;"
                            "DELETE FROM oncesink_batch_range;"
                            "DELETE FROM oncesink_batch;",
                     err) ||
        !set_numbers(ledger, settled, 0, err)) {
        return false;
    }
    ledger->identity.settled_by_mark = same && ledger->identity.settled_by_mark;
    ledger->identity.batch_by_mark = ledger->identity.settled_by_mark;
    return true;
}

/* The batch in doubt gets the ledger's last number. A stored plan never changes, so its rows are
 * written anew. */
static const char KEEP_UNSETTLED_SQL[] =
    "PRAGMA defer_foreign_keys = ON;"
    "DELETE FROM oncesink_batch_progress;"
    "DELETE FROM oncesink_batch_range WHERE batch IN "
    "(SELECT batch FROM oncesink_batch WHERE state = 'settled');"
    "DELETE FROM oncesink_batch WHERE state = 'settled';"
    "UPDATE oncesink_set_aside SET batch = (SELECT batch FROM oncesink_ledger) "
    "WHERE batch = (SELECT batch FROM oncesink_batch);"
    "UPDATE oncesink_set_aside SET retry = (SELECT batch FROM oncesink_ledger) "
    "WHERE retry = (SELECT batch FROM oncesink_batch);"
    "UPDATE oncesink_refused_row SET batch = (SELECT batch FROM oncesink_ledger) "
    "WHERE stamp = (SELECT stamp FROM oncesink_outbox);"
    "UPDATE oncesink_refused_row SET retry = (SELECT batch FROM oncesink_ledger) "
    "WHERE retry = (SELECT batch FROM oncesink_batch);"
    "UPDATE oncesink_database SET retried = (SELECT batch FROM oncesink_ledger) "
    "WHERE retried = (SELECT batch FROM oncesink_batch);"
    "INSERT INTO oncesink_batch_range SELECT l.batch, topic, partition, from_offset, until_offset, "
    "end_offset, leader_epoch, records FROM oncesink_batch_range, oncesink_ledger l;"
    "DELETE FROM oncesink_batch_range WHERE batch <> (SELECT batch FROM oncesink_ledger);"
    "REPLACE INTO oncesink_batch (batch, pipeline, incarnation, state, tick_ms, started_ms, "
    "planned_wall_ms, planned, rate, limited_by, sql_ms, rows_changed) "
    "SELECT l.batch, pipeline, b.incarnation, state, tick_ms, started_ms, planned_wall_ms, "
    "planned, rate, limited_by, sql_ms, rows_changed FROM oncesink_batch b, oncesink_ledger l;";

bool ledger_renumber_in_doubt(struct ledger *ledger, int64_t number, struct err *err)
{
    assert(ledger->in_transaction && ledger->identity.batch > ledger->identity.settled);
    assert(number > ledger->identity.batch);
    if (!set_numbers(ledger, number - 1, 1, err) || !ledger_exec(ledger, KEEP_UNSETTLED_SQL, err)) {
        return false;
    }
    ledger->identity.settled_by_mark = false;
    return true;
}

static const char BEGIN_ANEW_SQL[] =
    "DELETE FROM oncesink_batch_progress;"
    "DELETE FROM oncesink_batch_range;"
    "DELETE FROM oncesink_batch;" DROP_STAGED_SQL "DELETE FROM oncesink_set_aside;"
    "DELETE FROM oncesink_refused_row;"
    "DELETE FROM oncesink_loss;"
    "DELETE FROM oncesink_state WHERE kind IN ('routed', 'upserts');"
    "UPDATE oncesink_output SET committed_offset = 0;"
    "DELETE FROM oncesink_void_batches;"
    "INSERT INTO oncesink_void_batches SELECT 0, batch FROM oncesink_ledger WHERE batch > 0;"
    "UPDATE oncesink_ledger SET settled = batch, pruned = batch WHERE id = 1;"
    "INSERT OR REPLACE INTO oncesink_setting (name, value) VALUES ('" ANEW_NOTE "', 'yes');";

bool ledger_begin_anew(struct ledger *ledger, struct err *err)
{
    assert(ledger->in_transaction);
    if (!ledger_exec(ledger, BEGIN_ANEW_SQL, err)) {
        return false;
    }
    ledger->identity.settled = ledger->identity.pruned = ledger->identity.batch;
    ledger->identity.settled_by_mark = ledger->identity.batch_by_mark = false;
    return true;
}

bool ledger_has_begun_anew(struct ledger *ledger, bool *anew_out, struct err *err)
{
    return ledger_setting_is_noted(ledger, ANEW_NOTE, anew_out, err);
}

#define IN_DOUBT "(SELECT batch FROM oncesink_batch WHERE state <> 'settled')"

/* A range has its `records` once it is staged. */
static const char GIVE_UP_SQL[] =
    "UPDATE oncesink_input AS i SET next_offset = r.from_offset, leader_epoch = r.leader_epoch, "
    "records = i.records - r.records FROM oncesink_batch_range r WHERE r.batch = " IN_DOUBT
    " AND r.records IS NOT NULL AND r.topic = i.topic AND r.partition = i.partition;"
    "DELETE FROM oncesink_set_aside WHERE batch = " IN_DOUBT ";"
    "UPDATE oncesink_ledger SET total_set_aside = total_set_aside - changes();"
    "UPDATE oncesink_set_aside SET retry = 0 WHERE retry = " IN_DOUBT ";"
    "UPDATE oncesink_database SET total_refused = total_refused - "
    "(SELECT count(*) FROM oncesink_refused_row JOIN oncesink_outbox USING (stamp));"
    "DELETE FROM oncesink_refused_row WHERE stamp = (SELECT stamp FROM oncesink_outbox);"
    "UPDATE oncesink_ledger SET total_set_aside = total_set_aside - changes();"
    "DELETE FROM oncesink_state WHERE (kind, name) IN "
    "(SELECT substr(kind, 8), name FROM oncesink_state WHERE kind GLOB 'before *');"
    "UPDATE oncesink_state SET kind = substr(kind, 8) WHERE kind GLOB 'before *' AND value <> '';"
    "UPDATE oncesink_refused_row SET retry = 0 WHERE retry = " IN_DOUBT ";";

bool ledger_give_up_batch(struct ledger *ledger, struct err *err)
{
    assert(ledger->identity.batch > ledger->identity.settled);
    return ledger_exec(ledger, GIVE_UP_SQL, err) &&
           ledger_renumber(ledger, ledger->identity.settled, err);
}

#define USER_TABLES                                                                                \
    "sqlite_schema WHERE type = 'table' AND name NOT GLOB 'oncesink_*' AND name NOT GLOB "         \
    "'sqlite_*'"

bool ledger_has_user_tables(struct ledger *ledger, bool *has_out, struct err *err)
{
    return ledger_ask_if(ledger, has_out, err, "SELECT 1 FROM " USER_TABLES);
}

static bool has_rows_of_user(struct ledger *ledger, bool *has_out, struct err *err)
{
    sqlite3_stmt *table =
        ledger_rows(ledger, err, "SELECT printf('SELECT 1 FROM \"%w\"', name) FROM " USER_TABLES);
    bool ok = true;

    *has_out = false;
    while (ledger_next(ledger, table, &ok, err)) {
        sqlite3_stmt *row = NULL;

        /* A table that can't be read may have rows. */
        sqlite3_prepare_v2(ledger->db, ledger_text(table, 0), -1, &row, NULL);
        *has_out |= row == NULL || sqlite3_step(row) != SQLITE_DONE;
        sqlite3_finalize(row);
    }
    return ok;
}

bool ledger_is_unused(struct ledger *ledger, bool *is_out, struct err *err)
{
    bool is_used = ledger->identity.batch > 0;
    bool ok =
        is_used || ledger_ask_if(ledger, &is_used, err,
                                 "SELECT 1 FROM oncesink_jump UNION ALL "
                                 "SELECT 1 FROM oncesink_skip UNION ALL "
                                 "SELECT 1 FROM oncesink_input WHERE lost_until > 0 UNION ALL "
                                 "SELECT 1 FROM oncesink_incarnation WHERE began_with = 'found' "
                                 "UNION ALL SELECT 1 FROM oncesink_setting WHERE name = ?",
                                 ANEW_NOTE);

    ok = ok && (is_used || has_rows_of_user(ledger, &is_used, err));
    *is_out = !is_used;
    return ok;
}

bool ledger_followed_when(struct ledger *ledger, int64_t *wall_ms_out, struct err *err)
{
    return ledger_ask(
        ledger, wall_ms_out, err,
        "SELECT max(began_wall_ms) FROM oncesink_incarnation WHERE began_with = 'found'");
}

bool ledger_forget_range(struct ledger *ledger, const char *topic, int32_t partition,
                         struct err *err)
{
    assert(ledger->in_transaction);
    return ledger_run(ledger, err,
                      "DELETE FROM oncesink_batch_progress WHERE topic = ? AND partition = ?",
                      topic, partition) &&
           ledger_run(ledger, err,
                      "DELETE FROM oncesink_batch_range WHERE topic = ? AND partition = ? "
                      "AND batch IN (SELECT batch FROM oncesink_batch WHERE state <> 'settled')",
                      topic, partition) &&
           ledger_count_planned(ledger, err) &&
           /* No recovery will count the range's records, nor find their sequence numbers. */
           ledger_producer_id_put(ledger, PRODUCER_ID_NONE, err);
}

/* ---- where an input began ---- */

/* The topic began again when an offset has jumped back, and no person has rewound it. */
bool ledger_input_began(struct ledger *ledger, const struct ledger_input *input,
                        struct ledger_beginning *began_out, struct err *err)
{
    sqlite3_stmt *row =
        ledger_rows(ledger, err,
                    "SELECT to_offset, batch, 0 FROM oncesink_jump "
                    "WHERE topic = ?1 AND partition = ?2 AND to_offset < from_offset "
                    "AND rewound = 0 UNION ALL SELECT first_offset, 0, 1 FROM oncesink_input "
                    "WHERE topic = ?1 AND partition = ?2 ORDER BY 3, 2 DESC LIMIT 1",
                    input->topic, input->partition);
    bool ok = true;

    *began_out = (struct ledger_beginning){0};
    while (ledger_next(ledger, row, &ok, err)) {
        *began_out = (struct ledger_beginning){.offset = sqlite3_column_int64(row, 0),
                                               .after_batch = sqlite3_column_int64(row, 1)};
    }
    return ok;
}

bool ledger_input_put_began(struct ledger *ledger, const char *topic, int32_t partition,
                            int64_t offset, struct err *err)
{
    assert(ledger->in_transaction);
    return ledger_run(
        ledger, err, "UPDATE oncesink_input SET began_offset = ? WHERE topic = ? AND partition = ?",
        offset, topic, partition);
}

bool ledger_input_retire(struct ledger *ledger, const char *topic, int32_t partition,
                         struct err *err)
{
    assert(ledger->in_transaction);
    return ledger_run(ledger, err,
                      "UPDATE oncesink_input SET is_retired = 1 WHERE topic = ? AND partition = ?",
                      topic, partition);
}

bool ledger_sent_again_after(struct ledger *ledger, const char *topic, int32_t partition,
                             int64_t offset, int64_t *batch_out, struct err *err)
{
    return ledger_ask(ledger, batch_out, err,
                      "SELECT max(batch) FROM oncesink_jump WHERE topic = ? AND partition = ? "
                      "AND to_offset < from_offset AND to_offset <= ?",
                      topic, partition, offset);
}

bool ledger_input_move(struct ledger *ledger, const struct ledger_input *input, struct err *err)
{
    return ledger_input_put(ledger, input, err) &&
           ledger_run(ledger, err,
                      "UPDATE oncesink_jump SET rewound = 1 "
                      "WHERE jump = (SELECT max(jump) FROM oncesink_jump)");
}

bool ledger_batch_began(struct ledger *ledger, int64_t batch, const struct ledger_input *input,
                        int64_t *offset_out, struct err *err)
{
    struct ledger_beginning began;

    if (ledger->identity.pruned == ledger->identity.batch) {
        return err_set(err, ERR_USAGE, 0, "the ledger has no batch");
    }
    if (batch <= ledger->identity.pruned || batch > ledger->identity.batch) {
        return err_set(err, ERR_USAGE, 0,
                       "the ledger has the batches %" PRId64 " to %" PRId64 ", and not %" PRId64,
                       ledger->identity.pruned + 1, ledger->identity.batch, batch);
    }
    if (!ledger_input_began(ledger, input, &began, err)) {
        return false;
    }
    if (batch <= began.after_batch) {
        *offset_out = began.offset;
        return true;
    }
    return ledger_ask(
        ledger, offset_out, err,
        "SELECT ifnull((SELECT from_offset FROM oncesink_batch_range "
        "WHERE batch >= ? AND topic = ? AND partition = ? ORDER BY batch LIMIT 1), ?)",
        batch, input->topic, input->partition, input->next_offset);
}

/* ---- records and outputs ---- */

bool ledger_next_set_aside(struct ledger *ledger, const char *topic, int32_t partition,
                           int64_t from, int64_t *offset_out, struct err *err)
{
    return ledger_ask(ledger, offset_out, err,
                      "SELECT ifnull(min(offset), ?) FROM oncesink_set_aside "
                      "WHERE topic = ? AND partition = ? AND offset >= ?",
                      INT64_MAX, topic, partition, from);
}

bool ledger_skip_put(struct ledger *ledger, const struct ledger_record *record, const char *reason,
                     int64_t wall_ms, struct err *err)
{
    assert(ledger->in_transaction);
    return ledger_run(ledger, err,
                      "INSERT OR REPLACE INTO oncesink_skip (topic, partition, offset, topic_id, "
                      "reason, wall_ms) SELECT topic, partition, ?, topic_id, ?, ? "
                      "FROM oncesink_input WHERE topic = ? AND partition = ?",
                      record->offset, reason, wall_ms, record->topic, record->partition);
}

bool ledger_is_skipped(struct ledger *ledger, const struct ledger_record *record, bool *skipped_out,
                       struct err *err)
{
    return ledger_ask_if(ledger, skipped_out, err,
                         "SELECT 1 FROM oncesink_skip "
                         "JOIN oncesink_input USING (topic, partition, topic_id) "
                         "WHERE topic = ? AND partition = ? AND offset = ?",
                         record->topic, record->partition, record->offset);
}

bool ledger_skips_count(struct ledger *ledger, const char *topic, const struct range *range,
                        int64_t *count_out, struct err *err)
{
    return ledger_ask(ledger, count_out, err,
                      "SELECT count(*) FROM oncesink_skip "
                      "JOIN oncesink_input USING (topic, partition, topic_id) "
                      "WHERE topic = ? AND partition = ? AND offset >= ? AND offset < ?",
                      topic, range->partition, range->from, range->until);
}

bool ledger_was_copied_to(struct ledger *ledger, const char *input, const char *output,
                          bool *was_out, struct err *err)
{
    return ledger_ask_if(
        ledger, was_out, err,
        "SELECT 1 FROM oncesink_pipeline_input WHERE topic = ? AND output_topic = ? LIMIT 1", input,
        output);
}

bool ledger_was_copied_otherwise(struct ledger *ledger, const char *input,
                                 const struct definition_output *output,
                                 enum partitioner partitioner, bool *was_out, struct err *err)
{
    return ledger_ask_if(
        ledger, was_out, err,
        "SELECT 1 FROM oncesink_pipeline p JOIN oncesink_pipeline_input i USING (pipeline) "
        "JOIN oncesink_pipeline_output o ON o.pipeline = p.pipeline AND o.topic = i.output_topic "
        "WHERE i.topic = ? AND (o.topic <> ? OR (p.partitioner = 'key') <> ? "
        "OR (o.topic_id = ? AND o.partitions <> ?)) LIMIT 1",
        input, output->topic, partitioner == PARTITIONER_KEY, output->topic_id, output->partitions);
}

bool ledger_ran_without_headers(struct ledger *ledger, bool *ran_out, struct err *err)
{
    return ledger_ask_if(ledger, ran_out, err,
                         "SELECT 1 FROM oncesink_pipeline WHERE provenance <> 'headers' LIMIT 1");
}

/* Inputs of a SQL pipeline have no output of their own. */
bool ledger_ran_sql(struct ledger *ledger, bool *ran_out, struct err *err)
{
    return ledger_ask_if(
        ledger, ran_out, err,
        "SELECT 1 FROM oncesink_pipeline_input WHERE output_topic IS NULL LIMIT 1");
}

bool ledger_last_refusal(struct ledger *ledger, char **text_out, struct err *err)
{
    sqlite3_stmt *row = ledger_rows(ledger, err,
                                    "SELECT text FROM oncesink_event WHERE kind = 'refusal' AND "
                                    "event = (SELECT max(event) FROM oncesink_event)");

    return ledger_take_text(ledger, row, text_out, err);
}
