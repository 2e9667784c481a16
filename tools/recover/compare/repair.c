#include "recover/compare/repair.h"

#include "base/strbuf.h"

#include <inttypes.h>
#include <strings.h>

/* Readers never wait for this lock. Once it is held, we wait only briefly for others: a foreign key
 * may need a row that the job has locked while the job waits for us. So we give way long before the
 * server would end one of the two as a deadlock. */
#define LOCK_SQL                                                                                   \
    "SET LOCAL statement_timeout = '2s'; SET LOCAL idle_in_transaction_session_timeout = '2s'; "   \
    "LOCK TABLE %s IN SHARE ROW EXCLUSIVE MODE; SET LOCAL lock_timeout = '100ms'; "                \
    "SET CONSTRAINTS ALL IMMEDIATE"

bool repair_lock(const struct side_scan *copy, struct err *err)
{
    return side_scan_begin(copy->postgres, true, err) &&
           postgres_runf(copy->postgres, err, LOCK_SQL, side_scan_table(copy));
}

/* ---- the statements ---- */

static bool repair_writes(const struct side_scan *copy, enum repair_op op, size_t column)
{
    enum column_generation generation =
        copy->comparison->columns[column].columns[IN_COPY]->generation;

    return op != REPAIR_DELETE &&
           generation < (op == REPAIR_INSERT ? GENERATED_STORED : GENERATED_ALWAYS);
}

/* As the job writes it, or as the field __deleted has it. */
static const char *repair_flag(const struct column *deleted, bool is_deleted)
{
    if (deleted->source == FROM_DELETED || deleted->kind == COLUMN_INTEGER) {
        return is_deleted ? "'1'" : "'0'";
    }
    return is_deleted ? "'true'" : "'false'";
}

static void repair_add_text(struct buffer *sql, const char *text, const char *after)
{
    char *quoted = text == NULL ? mem_text("NULL") : postgres_quote_text(text);

    strbuf_add(sql, "%s%s", quoted, after);
    free(quoted);
}

/* The rows, as the table `k`. */
static void repair_add_rows(struct buffer *sql, const struct repair_row *rows, size_t count)
{
    strbuf_add(sql, "(SELECT key::text[], v::text[], changed::text FROM (VALUES ");
    for (size_t i = 0; i < count; i++) {
        strbuf_add(sql, "%s(", i == 0 ? "" : ", ");
        repair_add_text(sql, rows[i].tid, ", ");
        repair_add_text(sql, rows[i].values, ", ");
        repair_add_text(sql, rows[i].changed, ")");
    }
    strbuf_add(sql, ") u (key, v, changed) OFFSET 0) k");
}

static void repair_add_update(struct buffer *sql, const struct side_scan *copy,
                              const struct repair_row *rows, size_t count)
{
    const struct comparison *comparison = copy->comparison;
    struct buffer list = {0};

    for (size_t i = 0; i < comparison->count; i++) {
        const struct column *column = comparison->columns[i].columns[IN_COPY];
        size_t row = 0;

        while (row < count && rows[row].changed[i] != 't') {
            row++;
        }
        if (row < count) {
            strbuf_list(
                &list, ", ",
                "%s = CASE WHEN substr(k.changed, %zu, 1) = 't' THEN k.v[%zu]::%s ELSE t.%s END",
                column->sql_name, i + 1, i + 1, column->cast, column->sql_name);
        }
    }
    if (comparison->deleted != NULL) {
        strbuf_list(&list, ", ", "%s = %s", comparison->deleted->sql_name,
                    repair_flag(comparison->deleted, false));
    }
    strbuf_add(sql, "%s", strbuf_text(&list));
    buffer_deinit(&list);
}

/* Several new rows have one position, so a unique column can't take it. Nor does the version: the
 * server's clock may be ahead of the next event's timestamp, and the job would drop that event. */
static void repair_add_position(struct buffer *names, struct buffer *values,
                                const struct comparison_facts *facts,
                                struct repair_position position)
{
    const struct table_def *def = facts->defs[IN_COPY];
    const char *version = facts->config->table.version;
    const enum column_source last = position.offset < 0 ? FROM_TOPIC : FROM_TIMESTAMP;

    for (enum column_source source = FROM_TOPIC; source <= last; source++) {
        const struct column *column = def->parts[source];

        if (column == NULL || table_def_is_in_key(def, column) ||
            (version != NULL && strcasecmp(version, column->name) == 0)) {
            continue;
        }
        strbuf_list(names, ", ", "%s", column->sql_name);
        if (source == FROM_TOPIC) { /* a topic's name has nothing to escape */
            strbuf_list(values, ", ", "'%s'::%s", position.topic, column->cast);
        } else if (source != FROM_TIMESTAMP) {
            strbuf_list(values, ", ", "%" PRId64, source == FROM_OFFSET ? position.offset : 0);
        } else if (column->kind == COLUMN_TIMESTAMP || column->kind == COLUMN_INSTANT) {
            strbuf_list(values, ", ", "now()");
        } else {
            strbuf_list(values, ", ", "(extract(epoch FROM now()) * 1000)::bigint");
        }
    }
}

static void repair_add_insert(struct buffer *sql, const struct side_scan *copy,
                              struct repair_position position)
{
    const struct comparison *comparison = copy->comparison;
    struct buffer names = {0};
    struct buffer values = {0};

    for (size_t i = 0; i < comparison->count; i++) {
        const struct column *column = comparison->columns[i].columns[IN_COPY];

        if (repair_writes(copy, REPAIR_INSERT, i)) {
            strbuf_list(&names, ", ", "%s", column->sql_name);
            strbuf_list(&values, ", ", "k.v[%zu]::%s", i + 1, column->cast);
        }
    }
    if (comparison->deleted != NULL) {
        strbuf_list(&names, ", ", "%s", comparison->deleted->sql_name);
        strbuf_list(&values, ", ", "%s", repair_flag(comparison->deleted, false));
    }
    repair_add_position(&names, &values, &comparison->facts, position);
    strbuf_add(sql, "INSERT INTO %s AS t (%s) OVERRIDING SYSTEM VALUE SELECT %s",
               comparison->facts.defs[IN_COPY]->name, strbuf_text(&names), strbuf_text(&values));
    buffer_deinit(&names);
    buffer_deinit(&values);
}

/* It answers with the number of rows, and the sum of the hashes of what they have now. */
static char *repair_statement(const struct side_scan *copy, struct repair_position position,
                              enum repair_op op, const struct repair_row *rows, size_t count)
{
    const struct column *deleted = copy->comparison->deleted;
    const char *table = side_scan_table(copy);
    struct buffer sql = {0};

    strbuf_add(&sql, "SAVEPOINT repair; WITH written (hash) AS (");
    if (op == REPAIR_INSERT) {
        repair_add_insert(&sql, copy, position);
    } else if (op == REPAIR_UPDATE) {
        strbuf_add(&sql, "UPDATE %s t SET ", table);
        repair_add_update(&sql, copy, rows, count);
    } else if (deleted != NULL) {
        strbuf_add(&sql, "UPDATE %s t SET %s = %s", table, deleted->sql_name,
                   repair_flag(deleted, true));
    } else {
        strbuf_add(&sql, "DELETE FROM %s t", table);
    }
    strbuf_add(&sql, " %s ", op == REPAIR_DELETE && deleted == NULL ? "USING" : "FROM");
    repair_add_rows(&sql, rows, count);
    strbuf_add(&sql, " WHERE %s RETURNING 0::bigint", op == REPAIR_INSERT ? "true" : SCAN_AT_TID);
    for (size_t i = 0; i < copy->comparison->count; i++) {
        if (repair_writes(copy, op, i)) {
            strbuf_add(&sql, " # %s",
                       postgres_keep(copy->postgres, side_scan_column_hash(copy, i)));
        }
    }
    strbuf_add(&sql, ") SELECT count(*), sum(hash) FROM written");
    return sql.at; /* strbuf_take would copy a large row once more */
}

/* ---- writing ---- */

/* What repair_statement must answer if the copy has kept each value as it is. */
static uint64_t repair_sum(const struct side_scan *copy, enum repair_op op,
                           const struct repair_row *rows, size_t count)
{
    uint64_t sum = 0;

    for (size_t row = 0; op != REPAIR_DELETE && row < count; row++) {
        const char *hashes = rows[row].hashes;
        uint64_t all = 0;

        for (size_t i = 0; i < copy->comparison->count; i++) {
            uint64_t hash = side_scan_number(hashes, &hashes);

            all ^= repair_writes(copy, op, i) ? hash : 0;
        }
        sum += all;
    }
    return sum;
}

/* PostgreSQL quotes the value in the message of a data exception, and the row in a detail. */
static void repair_hide_values(const struct postgres *postgres, struct err *err)
{
    char *detail = strstr(err->text, " (");

    if (postgres_fault(postgres)->may_be_value) {
        err_set(err, ERR_CONTENT, 0, "a value doesn't fit the type of its column in the copy");
    } else if (detail != NULL) {
        *detail = '\0';
    }
}

bool repair_write(const struct side_scan *copy, struct repair_position position, enum repair_op op,
                  const struct repair_row *rows, size_t count, struct err *err)
{
    struct postgres *postgres = copy->postgres;

    if (postgres_run(postgres, repair_statement(copy, position, op, rows, count), err)) {
        if (postgres_number(postgres, 0, 0) == (int64_t)count &&
            side_scan_number(postgres_text(postgres, 0, 1), NULL) ==
                repair_sum(copy, op, rows, count)) {
            return postgres_run(postgres, mem_text("RELEASE repair"), err);
        }
        err_set(err, ERR_CONTENT, 0, "a column of the copy would round or cut its value");
    } else if (err->kind == ERR_CONTENT) {
        repair_hide_values(postgres, err);
    } else {
        return false;
    }
    /* If this fails too, its error takes the place of the refusal. */
    if (!postgres_run(postgres, mem_text("ROLLBACK TO repair; RELEASE repair"), err) &&
        err->kind == ERR_CONTENT) {
        err->kind = ERR_FAILED;
    }
    return false;
}
