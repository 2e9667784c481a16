/* Writes a batch's rows inside its transaction. That takes two round trips, however many tables the
 * batch has: one locks them all, and one has their rows. Only a COPY, a table with a refused
 * row, or a limit (database_limit.c) takes more. */
#include "job/database/database_internal.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "job/stage/pipeline.h"
#include "job/tables/output_table_staged.h"
#include "ledger/ledger_database.h"
#include "table/target/target_begin.h"
#include "table/value/nul.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

enum { COPIES_MAX = 4 }; /* a table that has less than this share of the rows is small */

/* The tables of the outbox that have rows. */
struct batch_tables {
    struct postgres_rows *items;
    size_t count;
    bool *left_out; /* for each row of the batch */
};

/* The rows have a truncate that can't spare the rows of other topics. */
static bool table_gets_emptied(const struct postgres_rows *table)
{
    static const char END[] = {'\t', ROWS_TRUNCATE, '\n'};
    const struct rows_table *rows = table->rows;

    if (rows->roles == NULL || rows->are_plain ||
        memmem(rows->lines.at, rows->lines.size, END, sizeof(END)) == NULL) {
        return false;
    }
    /* The table may have got that column after the rows were staged. */
    for (size_t i = 0; table->def->parts[FROM_TOPIC] != NULL && i < rows->column_count; i++) {
        if (strcmp(rows->columns[i], table->def->parts[FROM_TOPIC]->name) == 0) {
            return false;
        }
    }
    return true;
}

/* A column of these rows of output.table that the table no longer has; NULL = there is none. */
static const char *table_find_lost_column(const struct postgres_rows *table)
{
    const struct rows_table *rows = table->rows;

    /* The last one is ROWS_DELETES. */
    for (size_t i = 0; table->def != NULL && rows->roles != NULL && i + 1 < rows->column_count;
         i++) {
        if (table_def_column(table->def, rows->columns[i], strlen(rows->columns[i]), i) == NULL) {
            return rows->columns[i];
        }
    }
    return NULL;
}

/* A column may have got another type since this process made the rows. Then they must be made
 * again. An earlier process' rows have been judged by database_take_back_outdated. */
static bool database_check_types(struct database *database, const struct postgres_rows *table,
                                 struct err *err)
{
    const struct job *job = database->job;
    const char *column = output_table_find_retyped(job->pipeline->table, table->rows, table->def);

    if (column == NULL || job->active.recovered || job->active.plan.range_count == 0) {
        return true;
    }
    database->has_changed_column = true;
    return err_set(
        err, database->is_shared ? ERR_TEMPORARY : ERR_DECISION, 0,
        "the column \"%s\" of %s has changed its type since the job prepared the batch's rows",
        column, table->rows->name);
}

static bool batch_tables_init(struct batch_tables *tables, struct database *database,
                              struct database_refused *refused, struct err *err)
{
    const struct rows *rows = &database->job->active.outbox.rows;
    const struct targets *targets = output_table_targets(database->job->pipeline->table);
    const bool replaces_nul = database->job->runtime.config->table.nul == TABLE_NUL_REPLACE;
    const char **names = mem_array(rows->table_count, sizeof(*names));
    size_t count = rows_count(rows);
    size_t first = 0;
    bool ok;

    warnings_renew(clock_monotonic_ms());
    *tables = (struct batch_tables){.items = mem_array(rows->table_count, sizeof(*tables->items)),
                                    .left_out = mem_array(count, sizeof(*tables->left_out))};
    for (size_t i = 0; i < rows->table_count; i++) {
        const struct rows_table *table = &rows->tables[i];

        if (table->count > 0) {
            const bool is_other = targets != NULL && table->mapping_id != targets->mapping_id;

            names[tables->count] = table->name;
            tables->items[tables->count++] =
                (struct postgres_rows){.rows = table,
                                       .is_small = table->count * COPIES_MAX < count,
                                       .has_other_mapping = is_other,
                                       .is_of_sql = targets == NULL,
                                       .left_out = tables->left_out + first,
                                       .rows_max = (size_t)database->limit.rows,
                                       .refused = database_refused_add,
                                       .arg = refused};
        }
        first += table->count;
    }
    /* A batch that is still being synced has just been staged, so none of its rows is left out. */
    ok = (database->is_shared || database->job->delivery.unsynced ||
          ledger_refused_left_out(database->job->runtime.ledger, tables->left_out, count, err)) &&
         database_refused_spread(refused, tables->left_out, &(bool){false}, err) &&
         postgres_tables_lock(&database->tables, database->postgres, names, tables->count, err);
    for (size_t i = 0; ok && i < tables->count; i++) {
        tables->items[i].def = postgres_tables_peek(&database->tables, names[i]);
        tables->items[i].has_other_mapping |= table_find_lost_column(&tables->items[i]) != NULL;
        ok = database_check_types(database, &tables->items[i], err);
        if (ok && tables->items[i].def != NULL) {
            ok = !table_gets_emptied(&tables->items[i]) ||
                 postgres_job_find_other(database->postgres, database->job->runtime.config,
                                         tables->items[i].def->postgres.id,
                                         &tables->items[i].other_job, err);
        }
    }
    /* Refused rows point into the lines, of which an earlier pass has replaced the zero bytes. */
    for (size_t i = 0; ok && replaces_nul && refused->count == 0 && i < rows->table_count; i++) {
        struct rows_table *table = &rows->tables[i];
        struct table_def *def =
            table->count > 0 ? postgres_tables_peek(&database->tables, table->name) : NULL;

        if (def != NULL) {
            nul_replace(table, def);
        }
    }
    free((void *)names);
    return ok;
}

/* Only the table's topics must pause for the error. Returns false. */
static bool database_blame_table(const struct database *database, const struct rows_table *rows,
                                 struct err *err)
{
    const struct targets *targets = output_table_targets(database->job->pipeline->table);

    for (size_t i = 0; targets != NULL && err->topic[0] == '\0' && i < targets->count; i++) {
        if (strcmp(targets->items[i]->name, rows->name) == 0) {
            return target_blame(targets->items[i], err);
        }
    }
    return false;
}

/* A retry must not stop the job for good. So its rows are refused again if their table is gone, or
 * no longer has their columns. So are those of another mapping: they may have a field that is
 * excluded now, or delete a row that should stay. */
static bool database_write_table(struct database *database, const struct postgres_rows *table,
                                 struct database_refused *refused, struct err *err)
{
    const char *lost = table_find_lost_column(table);

    refused->table = table->rows;
    if (lost != NULL) {
        err_set(err, ERR_DECISION, 0,
                "the batch has rows for the table %s, but a column of these rows was dropped or "
                "renamed. Give the table its column \"%s\" back, and keep the column until the job "
                "has written these rows",
                table->rows->name, lost);
        database->has_changed_column = database->job->active.plan.range_count > 0;
        return database_refused_add_table(refused, table->left_out, err);
    }
    if (table->has_other_mapping) {
        err_set(err, ERR_SETTINGS, 0,
                "%s: the row was computed with another mapping (earlier output.table settings). "
                "The job can't compute the row again, because its Kafka record is gone. Write the "
                "row into the table yourself. Or retry the row with the earlier settings, but note "
                "that they then apply to new records, too",
                table->rows->name);
        if (database_refused_add_table(refused, table->left_out, err)) {
            return true;
        }
        if (err->kind != ERR_SETTINGS) {
            return false;
        }
        if (refused->first == 0) {
            log_notice("batch %" PRId64
                       " was computed before the output.table settings changed. The job writes "
                       "this batch's rows and deletes as the earlier settings made them. The new "
                       "settings apply from the next batch on",
                       database->job->active.plan.number);
        }
    }
    if (table->def == NULL) {
        postgres_table_refuse_missing(database->postgres, table->rows->name, err);
    } else if (postgres_write(database->postgres, table, err)) {
        return true;
    }
    if (err->kind == ERR_SETTINGS && database_refused_add_table(refused, table->left_out, err)) {
        return true;
    }
    /* These rows were made for the table as it was. A member can make them again. */
    if (err->kind == ERR_SETTINGS && !database->is_shared) {
        err->kind = ERR_DECISION;
        err_wrap(err, "batch %" PRId64 " needs its table as it was",
                 database->job->active.plan.number);
    }
    return database_blame_table(database, table->rows, err);
}

/* The tables after one that fails have been sent in vain. So fewer are sent next: as many as were
 * written, and then twice as many each time. *again_out: as from database_refused_spread. */
static bool database_write_tables(struct database *database, struct database_refused *refused,
                                  bool *again_out, struct err *err)
{
    struct batch_tables tables;
    bool ok = batch_tables_init(&tables, database, refused, err);
    size_t size = tables.count;

    for (size_t at = 0; ok;) {
        bool is_last = size >= tables.count - at;
        size_t count = is_last ? tables.count - at : size;
        size_t written = 0;

        ok = postgres_write_pipelined(database->postgres, tables.items + at, count, is_last,
                                      &written, err);
        assert(written <= count);
        at += written;
        if (!ok || (is_last && written == count)) {
            break;
        }
        if (written == count) {
            size *= 2;
            continue;
        }
        size = tables.items[at].has_failed ? written + 1 : size;
        refused->first = (size_t)(tables.items[at].left_out - tables.left_out);
        ok = database_write_table(database, &tables.items[at++], refused, err);
    }
    /* Some warnings come only when the rows are written. The ledger gets them before PostgreSQL
     * commits: after that, a new process wouldn't write these rows again. */
    ok = ok && database_refused_spread(refused, tables.left_out, again_out, err) &&
         runtime_commit_warnings(&database->job->runtime, database->job->active.plan.number, err);
    for (size_t i = 0; i < tables.count; i++) {
        free(tables.items[i].other_job);
    }
    free(tables.items);
    free(tables.left_out);
    return ok;
}

/* Deferred constraints are checked after the last row. If one is broken, the error doesn't tell by
 * which row. So the batch is written once more, with immediate constraints. It is also written once
 * more if only some rows of a record are refused. */
bool database_write_rows(struct database *database, struct database_refused *refused,
                         struct err *err)
{
    for (bool is_immediate = false;;) {
        bool again = true;

        if (!database_write_tables(database, refused, &again, err)) {
            if (err->kind != ERR_CONTENT || is_immediate) {
                return false;
            }
            database_refused_reset(refused);
            is_immediate = again = true;
        }
        if (!again) {
            return true;
        }
        if (!postgres_write_anew(database->postgres, is_immediate, err)) {
            return false;
        }
    }
}
