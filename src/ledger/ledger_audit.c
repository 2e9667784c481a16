#include "ledger/ledger_audit.h"

#include "base/mem.h"
#include "ledger/ledger_internal.h"

#include <inttypes.h>
#include <stdlib.h>

static bool audit_take_batch(struct ledger *ledger, sqlite3_stmt *row, struct audit *audit,
                             struct err *err)
{
    enum { BATCH, OUTPUTS, UNTOLD, SUM, LACKS_ROWS };
    int64_t number = sqlite3_column_int64(row, BATCH);

    audit->first = audit->count == 0 ? number : audit->first;
    if (number != audit->first + (int64_t)audit->count) {
        return ledger_damaged(ledger, err, "batch %" PRId64 " isn't there",
                              audit->first + (int64_t)audit->count);
    }
    audit->batches = mem_grow(audit->batches, audit->count + 1, sizeof(*audit->batches));
    audit->batches[audit->count++] = (struct audit_batch){
        .records = sqlite3_column_int64(row, OUTPUTS),
        .untold = sqlite3_column_int(row, UNTOLD) != 0,
        .offsets_sum = sqlite3_column_int64(row, SUM),
        .lacks_rows = sqlite3_column_int(row, LACKS_ROWS) != 0,
    };
    return true;
}

/* oncesink-recover forget can settle a batch without counting what it had delivered: it leaves no
 * records there, and a jump. A jump of `skip` is no such sign.
 *
 * The job has read void batches again, so their rows aren't missing. */
bool ledger_audit_load(struct ledger *ledger, int64_t from, int64_t to, struct audit *audit,
                       struct err *err)
{
    sqlite3_stmt *row = ledger_rows(
        ledger, err,
        "SELECT batch, outputs, provenance <> 'headers' OR "
        "(records = 0 AND EXISTS (SELECT 1 FROM oncesink_jump j WHERE j.batch = b.batch "
        "AND NOT (rewound AND to_offset > from_offset))), "
        "CASE WHEN records = planned AND sql_ms IS NULL THEN "
        "(SELECT sum((until_offset - from_offset) * (until_offset - from_offset - 1) / 2) "
        "FROM oncesink_batch_range r WHERE r.batch = b.batch) ELSE -1 END, "
        "EXISTS (SELECT 1 FROM oncesink_lost_batches WHERE b.batch > after_batch "
        "AND b.batch <= until_batch) AND NOT EXISTS (SELECT 1 "
        "FROM oncesink_void_batches WHERE b.batch > after_batch AND b.batch <= until_batch) "
        "FROM oncesink_batch b JOIN oncesink_pipeline USING (pipeline) "
        "WHERE state = 'settled' AND batch BETWEEN ?1 AND ?2 ORDER BY batch",
        from, to);
    bool ok = true;

    while (ledger_next(ledger, row, &ok, err)) {
        ok = audit_take_batch(ledger, row, audit, err);
    }
    return ok;
}

/* Leaves *range_out as it is if the statement gives none. */
static bool take_range(struct ledger *ledger, sqlite3_stmt *row, struct audit_range *range_out,
                       struct err *err)
{
    bool ok = true;

    while (ledger_next(ledger, row, &ok, err)) {
        *range_out = (struct audit_range){.batch = sqlite3_column_int64(row, 0),
                                          .from = sqlite3_column_int64(row, 1),
                                          .until = sqlite3_column_int64(row, 2)};
    }
    return ok;
}

/* A record that was sent again names a later batch than its own. One that names an earlier batch
 * may be of a batch that was deleted, and of an older topic with this name.
 * When a topic was forgotten in the middle of a batch, only a jump tells that the batch had it. */
static bool find_other_range(struct ledger *ledger, const struct provenance *record, int64_t above,
                             struct audit_range *range_out, struct err *err)
{
    return take_range(ledger,
                      ledger_rows(ledger, err,
                                  "SELECT batch, from_offset, until_offset FROM "
                                  "oncesink_batch_range WHERE batch > ?5 AND batch < ?1 "
                                  "AND topic = ?2 AND partition = ?3 AND from_offset <= ?4 "
                                  "AND until_offset > ?4 AND NOT EXISTS "
                                  "(SELECT 1 FROM oncesink_jump WHERE batch = ?1 AND topic = ?2 "
                                  "AND partition = ?3 AND rewound = 0) ORDER BY batch LIMIT 1",
                                  record->batch, record->topic, record->partition, record->offset,
                                  above),
                      range_out, err);
}

/* replay also sends what the batch in doubt had delivered, and names the batch before it. */
static bool find_recovered_range(struct ledger *ledger, const struct provenance *record,
                                 struct audit_range *range_out, struct err *err)
{
    return take_range(ledger,
                      ledger_rows(ledger, err,
                                  "SELECT batch, from_offset, until_offset FROM "
                                  "oncesink_batch_range JOIN oncesink_batch USING (batch) "
                                  "WHERE batch = ?1 + 1 AND outcome = 'recovered' AND topic = ?2 "
                                  "AND partition = ?3 AND from_offset <= ?4 AND until_offset > ?4 "
                                  "AND EXISTS (SELECT 1 FROM oncesink_batch WHERE batch = ?1) "
                                  "AND NOT EXISTS (SELECT 1 FROM oncesink_jump WHERE batch = ?1 "
                                  "AND topic = ?2 AND partition = ?3 AND to_offset < from_offset)",
                                  record->batch, record->topic, record->partition, record->offset),
                      range_out, err);
}

bool ledger_audit_range(void *arg, const struct provenance *record, int64_t above,
                        struct audit_range *range_out, struct err *err)
{
    struct ledger *ledger = arg;

    *range_out = (struct audit_range){0};
    return take_range(ledger,
                      ledger_rows(ledger, err,
                                  "SELECT batch, from_offset, until_offset FROM "
                                  "oncesink_batch_range WHERE batch = ? AND topic = ? "
                                  "AND partition = ? AND ?4 >= from_offset AND ?4 < until_offset",
                                  record->batch, record->topic, record->partition, record->offset),
                      range_out, err) &&
           (range_out->batch != 0 || find_other_range(ledger, record, above, range_out, err)) &&
           (range_out->batch != 0 || above == 0 ||
            find_other_range(ledger, record, 0, range_out, err)) &&
           (range_out->batch != 0 || find_recovered_range(ledger, record, range_out, err));
}

bool ledger_audit_parts(struct ledger *ledger, int64_t batch, struct ledger_audit_part **parts_out,
                        size_t *count_out, struct err *err)
{
    enum { TOPIC, PARTITION, FROM, UNTIL, RECORDS };
    sqlite3_stmt *row =
        ledger_rows(ledger, err,
                    "SELECT topic, partition, from_offset, until_offset, r.records "
                    "FROM oncesink_batch_range r JOIN oncesink_batch b USING (batch) "
                    "WHERE batch = ?1 AND sql_ms IS NULL UNION ALL "
                    "SELECT '', 0, 0, outputs, outputs FROM oncesink_batch "
                    "WHERE batch = ?1 AND sql_ms IS NOT NULL",
                    batch);
    struct ledger_audit_part *parts = NULL;
    size_t count = 0;
    bool ok = true;

    while (ledger_next(ledger, row, &ok, err)) {
        parts = mem_grow(parts, count + 1, sizeof(*parts));
        parts[count++] = (struct ledger_audit_part){
            .topic = mem_text(ledger_text(row, TOPIC)),
            .partition = sqlite3_column_int(row, PARTITION),
            .from = sqlite3_column_int64(row, FROM),
            .until = sqlite3_column_int64(row, UNTIL),
            .records = sqlite3_column_int64(row, RECORDS),
        };
    }
    if (ok) {
        *parts_out = parts;
        *count_out = count;
        return true;
    }
    while (count > 0) {
        free(parts[--count].topic);
    }
    free(parts);
    return false;
}
