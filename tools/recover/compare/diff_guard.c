/* Keeps `repair` from writes that nothing proves safe (V10, the newer row; V11, the right source).
 * It also withholds a row that an event would write more fully (comparison.h).
 * A guard stands around a table's second look:
 *
 *     diff_guard_init ─► diff_guard_allows, for each row that differs ─► diff_guard_finish
 *
 * A row that it withholds counts as different, but is no candidate any more. */
#include "recover/compare/diff_internal.h"

#include "base/strbuf.h"
#include "base/strlist.h"
#include "config/config_inputs.h"
#include "table/change/change.h"
#include "table/target/target.h"

#include "filling_jobs_sql.h"
#include "unique_columns_sql.h"

#include <inttypes.h>
#include <yyjson.h>

enum { SMALL_LOSS_ROWS = 100 };

/* TRUNCATE counts no delete, but it gives the table a new file and resets n_live_tup. */
static const char SHRUNK_TABLES_SQL[] =
    "SELECT relname FROM pg_stat_user_tables "
    "WHERE :id::oid IN (relid, pg_partition_root(relid)::oid) "
    "AND (n_tup_del > 0 OR n_tup_ins > n_live_tup AND pg_relation_filenode(relid) <> relid)";

/* Adds the names that the query gives for the copy's table. */
static bool guard_ask_names(struct diff *diff, const struct diff_table *table, const char *query,
                            struct strlist *names, struct err *err)
{
    struct postgres *copy = diff->servers[IN_COPY];
    char *id = mem_print("%" PRId64, table->relations[IN_COPY].id);
    bool ok = postgres_run(copy, postgres_query(query, ":id", id), err);

    for (int row = 0; ok && row < postgres_row_count(copy); row++) {
        strlist_add(names, mem_text(postgres_text(copy, row, 0)));
    }
    free(id);
    return ok || diff_wrap_error(IN_COPY, err);
}

bool diff_find_newer_row(struct diff *diff, const struct diff_table *table, enum table_side side,
                         const struct server_facts *server, uint32_t xid, bool *is_newer_out,
                         struct err *err)
{
    struct buffer room = {0};
    bool ok = diff_file_seek(diff->candidates, table->candidates.from, err);

    *is_newer_out = false;
    for (int64_t i = 0; ok && !*is_newer_out && i < table->candidates.count; i++) {
        struct candidate candidate;

        ok = diff_file_take(diff->candidates, &room, &candidate, err);
        *is_newer_out = ok && xid_is_newer(server, candidate.xmins[side], xid);
    }
    buffer_deinit(&room);
    return ok;
}

/* V13, the stopped job. A deleted row leaves no xmin, and the statistics don't tell who has deleted
 * it. So a missing row is safe to insert only if the table has never lost one. */
static bool guard_find_deletes(struct diff_guard *guard, struct diff *diff,
                               const struct diff_table *table, struct err *err)
{
    struct strlist shrunk = {0};
    bool ok = guard_ask_names(diff, table, SHRUNK_TABLES_SQL, &shrunk, err);

    if (shrunk.count > 0) {
        guard->insert_refusal =
            "the table has had deletes. If the application has moved to the copy, a repair would "
            "bring back rows that it has deleted. If it still uses the server in source.database, "
            "repair this table once with --force";
    }
    strlist_deinit(&shrunk);
    return ok;
}

/* A job that has read one of this job's topics, such as its predecessor, has written no other
 * rows from that topic. */
static bool guard_find_other_job(struct diff_guard *guard, struct diff *diff,
                                 const struct diff_table *table, struct err *err)
{
    struct strlist jobs = {0};
    bool ok = guard_ask_names(diff, table, FILLING_JOBS_SQL, &jobs, err);

    for (size_t i = 0; guard->other_job == NULL && i < jobs.count; i++) {
        const char *topic = postgres_text(diff->servers[IN_COPY], (int)i, 1);

        if (strcmp(jobs.items[i], diff->config->job_name) != 0 &&
            (topic[0] == '\0' || !config_inputs_has(diff->config, topic))) {
            guard->other_job = strbuf_quote(jobs.items[i], '\'');
        }
    }
    strlist_deinit(&jobs);
    return ok;
}

bool diff_guard_init(struct diff_guard *guard, struct diff *diff, const struct diff_table *table,
                     struct err *err)
{
    *guard = (struct diff_guard){0};
    if (!diff->options.is_for_repair || table->refusal != NULL) {
        return true;
    }
    guard->insert_refusal = table->comparison.insert_refusal;
    if (diff->is_mysql && !diff->options.undoes_deletes && guard->insert_refusal == NULL &&
        !guard_find_deletes(guard, diff, table, err)) {
        return false;
    }
    return (diff->highest_xid == 0 ||
            diff_find_newer_row(diff, table, IN_SOURCE, &diff->source, diff->highest_xid,
                                &guard->has_newer_row, err)) &&
           (!guard->has_newer_row ||
            guard_ask_names(diff, table, UNIQUE_COLUMNS_SQL, &guard->unique_columns, err)) &&
           (!diff->options.deletes || guard_find_other_job(guard, diff, table, err));
}

void diff_guard_deinit(struct diff_guard *guard)
{
    strlist_deinit(&guard->unique_columns);
    free(guard->other_job);
}

static bool guard_changes_unique(const struct diff_guard *guard,
                                 const struct comparison *comparison, const struct lookup *lookup,
                                 size_t index)
{
    char *differs = mem_zero(comparison->count);
    bool changes = false;

    lookup_columns(lookup, index, differs, comparison->count);
    for (size_t i = 0; i < comparison->count; i++) {
        changes |= differs[i] == 't' && strlist_has(&guard->unique_columns,
                                                    comparison->columns[i].columns[IN_COPY]->name);
    }
    free(differs);
    return changes;
}

bool diff_guard_allows(const struct diff_guard *guard, struct diff_table *table,
                       const struct lookup *lookup, size_t index)
{
    enum diff_kind kind = lookup_kind(lookup, index);
    bool is_others = kind == DIFF_SURPLUS && guard->other_job != NULL;
    bool is_early =
        guard->has_newer_row && (kind != DIFF_OTHER_VALUES ||
                                 guard_changes_unique(guard, &table->comparison, lookup, index));
    bool is_withheld =
        is_others || is_early || (kind == DIFF_MISSING && guard->insert_refusal != NULL);

    table->withheld[kind] += is_withheld ? 1 : 0;
    return !is_withheld;
}

static void guard_withhold_all(struct diff_table *table)
{
    memcpy(table->withheld, table->counts, sizeof(table->withheld));
    table->candidates = (struct candidate_list){0};
}

void diff_guard_finish(const struct diff_guard *guard, const struct diff *diff,
                       struct diff_table *table)
{
    int64_t lost = diff->options.deletes ? table->counts[DIFF_SURPLUS] : 0;
    int64_t kept = table->rows - table->counts[DIFF_MISSING];

    if (table->refusal == NULL && table->counts[DIFF_SURPLUS] > 0) {
        table->refusal = comparison_refusal_of_surplus(&table->comparison, diff->options.deletes,
                                                       table->counts[DIFF_MISSING] > 0);
    }
    if (table->refusal != NULL) {
        return;
    }
    if (lost > SMALL_LOSS_ROWS && lost > kept && !diff->is_right_source) {
        guard_withhold_all(table);
        err_set(&table->err, ERR_DECISION, 0,
                "not repaired, since the repair would delete %" PRId64 " of the table's %" PRId64
                " rows. Check that source.database names the right server. If Debezium really "
                "reads %s, repair only this table (--table) once with --force",
                lost, lost + kept, diff->source.name);
    } else if (diff->is_unproven_server && table->candidates.count > 0) {
        guard_withhold_all(table);
        err_set(
            &table->err, ERR_DECISION, 0,
            "not repaired, since no event shows that Debezium reads %s. Check that source.database "
            "isn't a staging server. If the server is the right one, repair with --force, which "
            "also allows mass deletes, and brings back rows that the copy has deleted",
            diff->source.name);
    } else if (lost > 0 && guard->other_job != NULL) {
        if (table->comparison.key_count == 0) {
            guard_withhold_all(table); /* a changed row would be there twice */
        }
        err_set(&table->err, ERR_DECISION, 0,
                "no row is deleted, since the job %s fills this table, too. If that job is retired "
                "and its rows may go, run this in the copy: DELETE FROM oncesink_source WHERE job "
                "= %s; UPDATE oncesink_job SET offsets = offsets #- CASE jsonb_typeof(offsets) "
                "WHEN 'object' THEN '{tables}'::text[] ELSE '{0,tables}' END WHERE job = %s",
                guard->other_job, guard->other_job, guard->other_job);
    } else if (table->withheld[DIFF_MISSING] > 0 && guard->insert_refusal != NULL) {
        err_set(&table->err, ERR_DECISION, 0, "no row is inserted, since %s",
                guard->insert_refusal);
    } else if (diff_total(table->withheld) > 0) {
        err_set(&table->err, ERR_TEMPORARY, 0,
                "the source has rows that are newer than all events in Kafka, so Debezium may be "
                "behind. Therefore repair leaves out inserts, deletes, and updates of unique "
                "columns. Try again when Debezium has sent a later change. If you are sure that "
                "Debezium has caught up, repair once with --force, which also allows mass deletes");
    }
}

/* ---- an event's row ---- */

char *diff_event_row(const struct change *change)
{
    const struct change_source *source = change_source(change);
    yyjson_obj_iter names = yyjson_obj_iter_with(change->key.json);
    struct buffer sql = {0};
    char *table;

    if (source->table == NULL || names.max == 0) {
        return NULL;
    }
    table = target_name_in_database(source->schema, source->table);
    strbuf_add(&sql, "%s WHERE xmin = '%" PRIu32 "'", table, source->xid);
    free(table);
    for (yyjson_val *name; (name = yyjson_obj_iter_next(&names)) != NULL;) {
        yyjson_val *json = yyjson_obj_iter_get_val(name);
        const char *text = yyjson_is_raw(json) ? yyjson_get_raw(json) : yyjson_get_str(json);
        char *column = strbuf_quote(change_json_name(name), '"');
        char *value = text == NULL ? mem_text("NULL") : postgres_quote_text(text);

        strbuf_add(&sql, " AND %s = %s", column, value);
        free(column);
        free(value);
    }
    return strbuf_take(&sql);
}

/* The query fails where an event has its key in another form than SQL, as with a date. */
bool diff_source_has_row(struct diff *diff, const char *row)
{
    struct postgres *source = diff->servers[IN_SOURCE];
    struct err ignored;

    if (!diff_reach(diff, &ignored) || !side_scan_begin(source, false, &ignored) ||
        !postgres_run(source, mem_print("SELECT EXISTS (SELECT FROM %s); COMMIT", row), &ignored)) {
        diff_disconnect(diff);
        return false;
    }
    return postgres_is_true(source, 0, 0);
}
