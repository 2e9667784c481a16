#include "postgres/postgres_aside.h"

#include "base/strbuf.h"
#include "base/text.h"
#include "postgres/postgres_job.h"

#include <inttypes.h>
#include <stdlib.h>

#define IS_LISTED "a.job = %s AND (a.topic, a.partition) = (p.topic, p.partition)"

/* One query takes only so many entries: its answer is in memory, and it may have a time limit. */
enum { PAGE_BYTES = 2 << 20, PAGE_ENTRIES = 5000 };

/* ---- an entry is added ---- */

/* A database that isn't in UTF-8 may have no code for a character of the reason, and then no batch
 * could commit. So there the reason is stored with escapes. */
#define ADD_SQL                                                                                    \
    "INSERT INTO oncesink_set_aside (job, topic, partition, record_offset, state, reason, "        \
    "timestamp_ms, key, value, headers, refused_row, packed_row) VALUES ($1, $2, "                 \
    "$3::text::integer, $4::text::bigint, $5, CASE getdatabaseencoding() WHEN 'UTF8' THEN "        \
    "convert_from($6, 'UTF8') ELSE encode($6, 'escape') END, $7::text::bigint, $8, $9, $10, $11, " \
    "$12)"

/* Borrows the bytes. A size of −1 is null. */
static struct buffer parameter_of_bytes(const void *at, int64_t size)
{
    if (size < 0) {
        return (struct buffer){0};
    }
    return (struct buffer){.at = (char *)(uintptr_t)(size == 0 ? "" : at), .size = (size_t)size};
}

static struct buffer parameter_of_text(const char *text)
{
    return parameter_of_bytes(text, (int64_t)strlen(text));
}

bool postgres_aside_send(struct postgres *postgres, const char *job, const char *state,
                         const struct aside_entry *entry, struct err *err)
{
    enum { DIGITS_SIZE = 24 };
    const struct ledger_record *record = &entry->record;
    const struct buffer null = {0};
    size_t reason_room = TEXT_CLEAN_GROWTH * (strlen(entry->reason) + 1);
    char *reason = mem_zero(reason_room);
    char partition[DIGITS_SIZE];
    char offset[DIGITS_SIZE];
    char timestamp[DIGITS_SIZE];
    bool ok;

    snprintf(reason, reason_room, "%s", entry->reason);
    if (text_valid(reason, strlen(reason)) < strlen(reason)) {
        text_clean(reason, reason_room);
    }
    snprintf(partition, sizeof(partition), "%" PRId32, record->partition);
    snprintf(offset, sizeof(offset), "%" PRId64, record->offset);
    snprintf(timestamp, sizeof(timestamp), "%" PRId64, record->timestamp_ms);

    const struct buffer parameters[] = {
        parameter_of_text(job),
        parameter_of_text(record->topic),
        parameter_of_text(partition),
        parameter_of_text(offset),
        parameter_of_text(state),
        parameter_of_text(reason),
        entry->has_record ? parameter_of_text(timestamp) : null,
        entry->has_record ? parameter_of_bytes(record->key, record->key_size) : null,
        entry->has_record ? parameter_of_bytes(record->value, record->value_size) : null,
        entry->has_record ? parameter_of_bytes(record->headers, record->headers_size) : null,
        parameter_of_bytes(entry->refused_row.at, entry->refused_row.size),
        parameter_of_bytes(entry->packed_row.at, entry->packed_row.size),
    };

    ok = postgres_send_with(postgres, ADD_SQL, POSTGRES_INFERRED, parameters,
                            sizeof(parameters) / sizeof(parameters[0]), err);
    free(reason);
    return ok;
}

/* ---- entries are read ---- */

enum { ID, TOPIC, PARTITION, OFFSET, REASON, TIMESTAMP, KEY, VALUE, HEADERS, ROW, PACKED, COLUMNS };

/* The hex digits get the prefix x, to tell empty from null: postgres_text gives "" for null. */
#define LOAD_SQL                                                                                   \
    "SELECT id, topic, partition, record_offset, reason, timestamp_ms, "                           \
    "'x' || encode(key, 'hex'), 'x' || encode(value, 'hex'), 'x' || encode(headers, 'hex'), "      \
    "'x' || encode(refused_row, 'hex'), 'x' || encode(packed_row, 'hex') "                         \
    "FROM (SELECT a.*, row_number() OVER w AS place, coalesce(sum(200 + coalesce(length(key), 0) " \
    "+ coalesce(length(value), 0) + coalesce(length(headers), 0) + "                               \
    "coalesce(length(refused_row), 0) + coalesce(length(packed_row), 0)) "                         \
    "OVER (w ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING), 0) AS before "                     \
    "FROM (SELECT a.* FROM oncesink_set_aside a, %s WHERE " IS_LISTED " AND %s "                   \
    "AND id > %" PRId64 " ORDER BY %s LIMIT %d) a WINDOW w AS (ORDER BY %s)) entries "             \
    "WHERE before < %d ORDER BY place"

/* Not by the primary key's index, which has all `kept` entries, too. */
#define BY_ID "id + 0"

static const struct {
    const char *condition;
    const char *order;
    bool needs_all; /* … and not only the first page */
} CHOICES[] = {
    [ASIDE_UNSENT] = {"state = 'unsent' AND record_offset >= p.next_offset AND "
                      "record_offset < p.until",
                      BY_ID, true},
    [ASIDE_SKIPPED] = {"state = 'skip' AND record_offset >= p.next_offset", BY_ID, true},
    [ASIDE_WANTED_ROWS] = {"state = 'wanted' AND timestamp_ms IS NULL", BY_ID, false},
    [ASIDE_WANTED_RECORDS] = {"state = 'wanted' AND timestamp_ms IS NOT NULL",
                              "a.topic COLLATE \"C\", a.partition, record_offset, id", false},
};

static int hex_digit(char letter)
{
    return letter <= '9' ? letter - '0' : letter - 'a' + 10;
}

/* The bytes stay in `room`. */
static struct bytes entry_bytes(const char *text, struct buffer *room)
{
    size_t size = strlen(text) / 2;
    char *at;

    if (text[0] == '\0') {
        return (struct bytes){.size = -1};
    }
    buffer_reset(room);
    at = buffer_room(room, size + 1);
    for (size_t i = 0; i < size; i++) {
        at[i] = (char)(hex_digit(text[1 + 2 * i]) << 4 | hex_digit(text[2 + 2 * i]));
    }
    at[size] = '\0';
    return (struct bytes){.at = at, .size = (int64_t)size};
}

static struct aside_entry entry_read(const struct postgres *postgres, int row,
                                     struct buffer rooms[COLUMNS])
{
    struct bytes fields[COLUMNS] = {0};

    for (int column = KEY; column < COLUMNS; column++) {
        fields[column] = entry_bytes(postgres_text(postgres, row, column), &rooms[column]);
    }
    return (struct aside_entry){
        .id = postgres_number(postgres, row, ID),
        .record = {.topic = postgres_text(postgres, row, TOPIC),
                   .partition = (int32_t)postgres_number(postgres, row, PARTITION),
                   .offset = postgres_number(postgres, row, OFFSET),
                   .timestamp_ms = postgres_number(postgres, row, TIMESTAMP),
                   .key = fields[KEY].at,
                   .key_size = fields[KEY].size,
                   .value = fields[VALUE].at,
                   .value_size = fields[VALUE].size,
                   .headers = fields[HEADERS].at,
                   .headers_size = fields[HEADERS].size},
        .has_record = postgres_text(postgres, row, TIMESTAMP)[0] != '\0',
        .reason = postgres_text(postgres, row, REASON),
        .refused_row = fields[ROW],
        .packed_row = fields[PACKED],
    };
}

bool postgres_aside_load(struct postgres *postgres, const char *job, enum aside_choice choice,
                         const struct shared_offsets *partitions,
                         bool (*each)(void *arg, const struct aside_entry *entry), void *arg,
                         struct err *err)
{
    struct buffer rooms[COLUMNS] = {0};
    const char *order = CHOICES[choice].order;
    int64_t last_id = 0;
    bool wants_more;
    bool ok;

    do {
        ok = postgres_runf(postgres, err, LOAD_SQL,
                           postgres_keep(postgres, postgres_offset_values(partitions)),
                           postgres_literal(postgres, job), CHOICES[choice].condition, last_id,
                           order, PAGE_ENTRIES, order, PAGE_BYTES);
        wants_more = ok && postgres_row_count(postgres) > 0;
        for (int row = 0; wants_more && row < postgres_row_count(postgres); row++) {
            const struct aside_entry entry = entry_read(postgres, row, rooms);

            last_id = entry.id;
            wants_more = each(arg, &entry);
        }
    } while (wants_more && CHOICES[choice].needs_all);
    for (int column = 0; column < COLUMNS; column++) {
        buffer_deinit(&rooms[column]);
    }
    return ok;
}

bool postgres_aside_each(struct postgres *postgres, const char *job,
                         const struct ledger_record *from, void (*each)(void *arg, int64_t offset),
                         void *arg, struct err *err)
{
    char *where = mem_print(" AND topic = '%s' AND partition = %d AND record_offset >= %" PRId64,
                            from->topic, (int)from->partition, from->offset);
    const bool ok =
        postgres_job_run(postgres, "SELECT record_offset FROM oncesink_set_aside", job, where, err);

    for (int row = 0; ok && row < postgres_row_count(postgres); row++) {
        each(arg, postgres_number(postgres, row, 0));
    }
    free(where);
    return ok;
}

bool postgres_aside_count(struct postgres *postgres, const char *job,
                          struct aside_counts *counts_out, struct err *err)
{
    if (!postgres_job_run(postgres,
                          "SELECT count(*), count(*) FILTER (WHERE state = 'unsent'), "
                          "count(*) FILTER (WHERE state = 'wanted') FROM oncesink_set_aside",
                          job, " AND state <> 'skip'", err)) {
        return false;
    }
    *counts_out = (struct aside_counts){.waiting = postgres_number(postgres, 0, 0),
                                        .unsent = postgres_number(postgres, 0, 1),
                                        .wanted = postgres_number(postgres, 0, 2)};
    return true;
}

/* ---- their states change ---- */

bool postgres_aside_delete_wanted(struct postgres *postgres, const char *job, const int64_t *ids,
                                  size_t count, struct err *err)
{
    struct buffer rest = {0};
    bool ok;

    assert(count > 0);
    for (size_t i = 0; i < count; i++) {
        strbuf_add(&rest, "%s%" PRId64, i == 0 ? " AND state = 'wanted' AND id IN (" : ",", ids[i]);
    }
    strbuf_add(&rest, ") RETURNING 1");
    ok = postgres_job_run(postgres, "DELETE FROM oncesink_set_aside", job, strbuf_text(&rest), err);
    buffer_deinit(&rest);
    if (ok && (size_t)postgres_row_count(postgres) != count) {
        return err_set(
            err, ERR_TEMPORARY, 0,
            "entries of the table oncesink_set_aside were changed or deleted by another session "
            "while the job was retrying their records, so the job doesn't commit this retry");
    }
    return ok;
}

#define ACK_SQL                                                                                    \
    "UPDATE oncesink_set_aside SET state = 'kept' WHERE state = 'unsent' AND id = ANY (ARRAY("     \
    "SELECT id FROM oncesink_set_aside a, %s WHERE " IS_LISTED                                     \
    " AND state = 'unsent' AND record_offset < p.until LIMIT %d)) RETURNING 1; "                   \
    "DELETE FROM oncesink_set_aside a USING %s WHERE " IS_LISTED                                   \
    " AND state = 'skip' AND record_offset < p.until"

bool postgres_aside_ack_sent(struct postgres *postgres, const char *job,
                             const struct shared_offsets *partitions, struct err *err)
{
    bool ok;

    do {
        const char *name = postgres_literal(postgres, job);
        const char *values = postgres_keep(postgres, postgres_offset_values(partitions));

        ok = postgres_runf(postgres, err, ACK_SQL, values, name, PAGE_ENTRIES, values, name);
    } while (ok && postgres_row_count(postgres) == PAGE_ENTRIES);
    return ok;
}

bool postgres_aside_choose(struct postgres *postgres, const char *job,
                           const struct ledger_record *which, bool want,
                           void (*each)(void *arg, const char *reason, int64_t count), void *arg,
                           struct err *err)
{
    struct buffer rest = {0};
    bool ok;

    strbuf_add(&rest, " AND state = 'kept'");
    if (which != NULL) {

        strbuf_add(&rest,
                   " AND topic = %s AND %" PRId32 " IN (partition, -1) AND %" PRId64
                   " IN (record_offset, -1)",
                   postgres_literal(postgres, which->topic), which->partition, which->offset);
    }
    strbuf_add(&rest, "%s) SELECT reason, count(*) FROM chosen GROUP BY 1 ORDER BY 2 DESC, 1",
               want ? " RETURNING reason" : "");
    ok = postgres_job_run(postgres,
                          want ? "WITH chosen AS (UPDATE oncesink_set_aside SET state = 'wanted'"
                               : "WITH chosen AS (SELECT reason FROM oncesink_set_aside",
                          job, strbuf_text(&rest), err);
    for (int row = 0; ok && row < postgres_row_count(postgres); row++) {
        each(arg, postgres_text(postgres, row, 0), postgres_number(postgres, row, 1));
    }
    buffer_deinit(&rest);
    return ok;
}

bool postgres_aside_delete_from(struct postgres *postgres, const char *job,
                                const struct shared_offsets *partitions, struct err *err)
{
    return postgres_runf(postgres, err,
                         "DELETE FROM oncesink_set_aside a USING %s WHERE " IS_LISTED
                         " AND state <> 'skip' AND record_offset >= p.next_offset",
                         postgres_keep(postgres, postgres_offset_values(partitions)),
                         postgres_literal(postgres, job));
}

bool postgres_aside_leave_topic(struct postgres *postgres, const char *job, const char *topic,
                                struct err *err)
{
    const char *name = postgres_literal(postgres, job);

    return postgres_runf(
        postgres, err,
        "DELETE FROM oncesink_set_aside WHERE (job, topic, state) = (%s, '%s', 'skip'); "
        "UPDATE oncesink_set_aside SET state = 'kept' "
        "WHERE (job, topic, state) = (%s, '%s', 'unsent')",
        name, topic, name, topic);
}
