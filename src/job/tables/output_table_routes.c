/* Gives a record to the tables that it concerns. Without routes that is its topic's table. With
 * routes (table/target/routes.h), a key may be in any table of the topic:
 *
 *     record                           its route's table    the other tables that take deletes
 *     a plain row, or an insert        the row              nothing
 *     any other change event's row     the row              a delete of its key
 *     a delete, tombstone or truncate  the same as those    the record
 *
 * A delete's `before` may have made-up values, so its route counts only for a table that keeps
 * history. A source table without a key sends true values, and there the route of `before` names
 * the only table with the old row.
 *
 * Each table gets a change of its own, since making a row alters the change. */
#include "job/tables/output_table_internal.h"

#include "base/log.h"
#include "ledger/ledger_state.h"
#include "table/ddl/append.h"
#include "table/row/exclusion.h"
#include "table/row/exclusion_names.h"
#include "table/row/jdbc.h"
#include "table/target/routes.h"

#include <inttypes.h>
#include <yyjson.h>

/* ---- reading ---- */

static struct topic_target *table_run_input(const struct table_run *table_run, size_t record)
{
    const struct batch_run *run = table_run->run;

    return table_run->inputs[run->batch->ranges[run->records->items[record].range].input];
}

static void table_run_parse(const struct table_run *table_run, struct change *change, size_t record)
{
    change_read(change, target_schemas(table_run_input(table_run, record)->target),
                table_run->run->batch, table_run->run->records, record);
}

/* The first half of reading, which no table concerns. */
static void table_run_read_input(struct table_run *table_run, struct change *change, size_t record)
{
    struct records *records = table_run->run->records;
    struct topic_target *input = table_run->topic = table_run_input(table_run, record);

    table_run_parse(table_run, change, record);
    if (input->map != NULL && hashing_apply(input->map, change, records, &records->items[record])) {
        change_deinit(change);
        table_run_parse(table_run, change, record);
    }
}

/* The second half. */
static void table_run_read_for(struct table_run *table_run, struct topic_target *topic,
                               struct change *change, size_t record)
{
    struct records *records = table_run->run->records;
    struct table_def *def = topic->target->def;

    table_run->topic = topic;
    if (def != NULL) {
        def->map = topic->map;
    }
    if (topic->map != NULL) {
        if (exclusion_cut(topic->map, change, records, &records->items[record])) {
            change_deinit(change);
            table_run_parse(table_run, change, record);
        }
        hashing_retype(topic->map, change, &table_run->hashed_types);
    }
    if (topic->target->route != NULL && change->row.type != NULL &&
        change->row.type->branch != NULL) {
        change->row.type = change->row.type->branch;
    }
    if (table_run->settings->rules == TABLE_RULES_JDBC) {
        jdbc_rewrite_delete(change, def, table_run->settings);
    }
    append_read_event(change, def, table_run->settings);
}

void table_run_read(struct table_run *table_run, struct topic_target *topic, struct change *change,
                    size_t record)
{
    table_run_read_input(table_run, change, record);
    table_run_read_for(table_run, topic, change, record);
}

/* ---- a routed record ---- */

enum visit_form { AS_IT_IS, AS_INSERT, AS_DELETE };

/* One record on its way to its tables. */
struct visit {
    struct table_run *table_run;
    size_t record;
    table_run_step *step;
    void *arg;
    struct topic_target *input;
    struct topic_target *own; /* the table of its route; NULL = it has none */
    struct change *change;    /* is read, and no table has had it, until `is_used` */
    bool is_used;
};

static bool visit_is_aside(const struct visit *visit)
{
    return visit->table_run->run->records->items[visit->record].fate != RECORD_IN_BATCH;
}

/* Does nothing if `table` is NULL, or an earlier table has set the record aside. */
static bool visit_table(struct visit *visit, struct topic_target *table, enum visit_form form,
                        table_run_step *step, struct err *err)
{
    struct change *change = visit->change;
    struct input_record *record = &visit->table_run->run->records->items[visit->record];
    const struct input_record whole = *record;
    const struct change_part none = {.text.size = -1};
    bool ok;

    if (table == NULL || (visit->is_used && visit_is_aside(visit))) {
        return true;
    }
    if (visit->is_used) {
        change_deinit(change);
        table_run_parse(visit->table_run, change, visit->record);
    }
    visit->is_used = true;
    table_run_read_for(visit->table_run, table, change, visit->record);
    if (form == AS_INSERT) {
        change->op = CHANGE_WRITE;
        change->before = none;
    } else if (form == AS_DELETE) {
        change->op = CHANGE_DELETE;
        change->before = change->before.json != NULL ? change->before : change->row;
        change->row = none;
    }
    ok = step(visit->table_run, change, visit->record, visit->arg, err);
    if (table != visit->input) { /* the next table may take what this one excludes */
        record->value = whole.value;
        record->schema = whole.schema;
    }
    return ok;
}

static bool table_takes_deletes(const struct topic_target *table,
                                const struct table_settings *settings)
{
    return table != NULL && table->target->def != NULL &&
           !row_is_always_new(table->target->def, settings);
}

/* Each table of the topic that takes deletes, but `spared`. */
static bool visit_others(struct visit *visit, const struct topic_target *spared,
                         enum visit_form form, struct err *err)
{
    bool ok = true;

    for (size_t i = 0; ok && i < visit->input->table_count && !visit_is_aside(visit); i++) {
        struct topic_target *table = visit->input->tables[i];

        ok = table == spared || !table_takes_deletes(table, visit->table_run->settings) ||
             visit_table(visit, table, form, visit->step, err);
    }
    return ok;
}

/* False: the table can't have the tombstone's key. PostgreSQL would tell that only later. */
static bool table_run_probe(struct table_run *table_run, struct change *change, size_t record,
                            void *, struct err *)
{
    enum { UUID_DIGITS = 32 };
    const struct table_def *def = table_run->topic->target->def;
    const struct row *row = &table_run->row;
    bool fits = table_run_make_row(table_run, change, record, false);

    for (size_t i = 0; fits && !def->dialect->is_ledger && row->op != ROW_SKIP &&
                       row->key != NULL && i < row->key->count;
         i++) {
        const enum column_kind kind = def->columns[row->key->columns[i]].kind;
        const struct cell *cell = &row->cells[row->key->columns[i]];

        fits = !cell_has_value(cell) ||
               ((kind != COLUMN_INTEGER || rows_looks_like_number(cell->text)) &&
                (kind != COLUMN_UUID || cell->text.size >= UUID_DIGITS));
    }
    return fits;
}

/* Each type may have keys of another form. So a tombstone passes the tables that can't have its
 * key, unless none can. */
static bool visit_tombstone(struct visit *visit, struct err *err)
{
    bool is_taken = visit->own != NULL;
    bool ok = true;

    for (size_t i = 0; ok && i < visit->input->table_count && !visit_is_aside(visit); i++) {
        struct topic_target *table = visit->input->tables[i];

        if (table != visit->own && table_takes_deletes(table, visit->table_run->settings) &&
            visit_table(visit, table, AS_IT_IS, table_run_probe, err)) {
            is_taken = true;
            ok = visit_table(visit, table, AS_IT_IS, visit->step, err);
        }
    }
    return ok && (is_taken || visit_others(visit, NULL, AS_IT_IS, err));
}

/* The record has no table, and table_run->row has the reason. */
static bool visit_none(struct visit *visit, enum route_verdict verdict, struct err *err)
{
    struct table_run *table_run = visit->table_run;
    struct targets *targets = table_run->targets;

    if (!table_run->is_taking) {
        return true;
    }
    if (verdict == ROUTE_NEW && table_run->is_early) {
        table_run->needs_ddl = true;
        return true;
    }
    if (verdict != ROUTE_OTHER || table_run->settings->route_others != ROUTE_OTHERS_SKIP) {
        return table_run_set_aside(table_run, visit->record, err);
    }
    if (!targets->is_skip_told) {
        targets->is_skip_told = true;
        log_notice("output.table.route.others = skip leaves records of '%s' out, and counts them. "
                   "The first skipped record's %s",
                   visit->input->topic, table_run->row.fault);
    }
    targets->unrouted->routed_records++;
    return true;
}

static bool visit_delete(struct visit *visit, enum route_verdict verdict, struct err *err)
{
    const struct table_settings *settings = visit->table_run->settings;
    const struct change *change = visit->change;
    const bool is_tombstone = change->op == CHANGE_TOMBSTONE;
    const bool is_by_before = !is_tombstone && change->op != CHANGE_TRUNCATE &&
                              change_part_is_null(&change->key) && settings->key != TABLE_KEY_VALUE;
    bool has_history = settings->key == TABLE_KEY_NONE;
    bool has_keyed = false;

    for (size_t i = 0; i < visit->input->table_count; i++) {
        const struct topic_target *table = visit->input->tables[i];

        has_keyed |= table_takes_deletes(table, settings);
        has_history |= table->target->def != NULL && !table_takes_deletes(table, settings);
    }
    if (visit->own == NULL && (is_by_before || (has_history && !has_keyed))) {
        return visit_none(visit, verdict, err);
    }
    if (!visit_table(visit, visit->own, AS_IT_IS, visit->step, err)) {
        return false;
    }
    return is_tombstone ? visit_tombstone(visit, err)
                        : is_by_before || visit_others(visit, visit->own, AS_IT_IS, err);
}

/* True: the key of this row may be in another table. An insert's can't, unless it is the second
 * half of a change of a key. A flattened event doesn't tell what it is. */
static bool change_may_leave_table(const struct change *change,
                                   const struct table_settings *settings)
{
    if (change->event == NULL) {
        return change->is_debezium || settings->types == TABLE_TYPES_DEBEZIUM ||
               yyjson_is_str(yyjson_obj_get(change->row.json, CHANGE_DELETED_FIELD));
    }
    return change->op == CHANGE_UPDATE || change->is_snapshot_read ||
           change_old_key(change->record).size >= 0;
}

/* A row without a key changes its table. A retry would repeat either half, so the new row is tried
 * before the old one is deleted, and is written only after that. */
static bool visit_move(struct visit *visit, struct topic_target *old, struct err *err)
{
    const struct table_run *table_run = visit->table_run;
    const enum visit_form form =
        table_takes_deletes(visit->own, table_run->settings) ? AS_INSERT : AS_IT_IS;

    if (visit_is_aside(visit)) {
        return true;
    }
    return (!table_run->is_taking || visit_table(visit, visit->own, form, table_run_try, err)) &&
           (!table_takes_deletes(old, table_run->settings) ||
            visit_table(visit, old, AS_DELETE, visit->step, err)) &&
           visit_table(visit, visit->own, form, visit->step, err);
}

static bool visit_write(struct visit *visit, enum route_verdict verdict, struct err *err)
{
    struct table_run *table_run = visit->table_run;
    const struct table_settings *settings = table_run->settings;
    const struct change *change = visit->change;
    const bool may_leave =
        settings->key != TABLE_KEY_NONE && change_may_leave_table(change, settings);
    const bool has_key = !change_part_is_null(&change->key) || settings->key == TABLE_KEY_VALUE;
    const bool has_old =
        may_leave && !has_key && change->before.json != NULL && settings->route[0] == '$';
    struct topic_target *old = NULL;

    if (has_old) {
        (void)routes_find(table_run->targets, visit->input, change, &change->before, false, &old,
                          &(struct row){0});
    }
    if (visit->own == NULL && !visit_none(visit, verdict, err)) {
        return false;
    }
    if (has_old && old != visit->own) {
        return visit_move(visit, old, err);
    }
    if (!visit_table(visit, visit->own, AS_IT_IS, visit->step, err)) {
        return false;
    }
    /* A row that lacks large values has its old row in its own table, or else is refused. */
    return !may_leave || !has_key || (visit->own != NULL && table_run->row.lacks_values) ||
           visit_others(visit, visit->own, AS_DELETE, err);
}

/* A route's first event may come after the source has renamed an excluded field. So the topic
 * follows its source, too. Its tables tell of drift. */
static bool visit_check_renames(struct visit *visit)
{
    struct topic_target *input = visit->input;

    if (!visit->table_run->is_taking || input->map == NULL || input->map->paths.count == 0) {
        return true;
    }
    if (!exclusion_check_renames(input->map, visit->change, &input->drift.source,
                                 &visit->table_run->row)) {
        return false;
    }
    drift_observe(&input->drift, visit->change, NULL);
    strlist_deinit(&input->drift.signs);
    return true;
}

static bool visit_routes(struct visit *visit, struct err *err)
{
    struct table_run *table_run = visit->table_run;
    const struct change *change = visit->change;
    const bool is_delete =
        !change_writes_row(change) ||
        (change->event == NULL &&
         yyjson_equals_str(yyjson_obj_get(change->row.json, CHANGE_DELETED_FIELD), "true"));
    const bool may_add = table_run->is_taking && !table_run->is_early &&
                         (!is_delete || table_run->settings->key == TABLE_KEY_NONE);
    enum route_verdict verdict;
    bool ok;

    if (!visit_check_renames(visit)) {
        return table_run_set_aside(table_run, visit->record, err);
    }
    verdict = routes_find(table_run->targets, visit->input, change,
                          change_writes_row(change) ? &change->row : &change->before, may_add,
                          &visit->own, &table_run->row);
    ok = is_delete ? visit_delete(visit, verdict, err) : visit_write(visit, verdict, err);
    if (visit->own != NULL && table_run->is_taking && !visit_is_aside(visit)) {
        visit->own->target->routed_records++;
    }
    return ok;
}

bool table_run_visit(struct table_run *table_run, size_t record, table_run_step *step, void *arg,
                     struct err *err)
{
    struct change change;
    struct visit visit = {
        .table_run = table_run, .record = record, .step = step, .arg = arg, .change = &change};
    bool ok;

    table_run_read_input(table_run, &change, record);
    visit.input = table_run->topic;
    ok = table_run->settings->route == NULL ? visit_table(&visit, visit.input, AS_IT_IS, step, err)
                                            : visit_routes(&visit, err);
    change_deinit(&change);
    return ok;
}

/* ---- what the ledger keeps ---- */

static void output_table_take_route(void *targets, const char *name, const char *value)
{
    routes_note_created(targets, name, value);
}

bool output_table_load_routes(struct output_table *table, struct err *err)
{
    return table->targets->unrouted == NULL ||
           ledger_state_each(table->ledger, STATE_ROUTE, output_table_take_route, table->targets,
                             err);
}

static bool target_store_count(struct ledger *ledger, struct target *target, const char *name,
                               int64_t wall_ms, struct err *err)
{
    char text[sizeof("9223372036854775807")];
    char *stored = NULL;
    bool ok;

    if (target->routed_records == 0) {
        return true;
    }
    ok = ledger_state_find(ledger, STATE_ROUTED, name, &stored, err);
    snprintf(text, sizeof(text), "%" PRId64,
             target->routed_records + (stored == NULL ? 0 : (int64_t)strtoll(stored, NULL, 10)));
    free(stored);
    return ok && ledger_state_stage(ledger, STATE_ROUTED, name, text, wall_ms, err);
}

bool output_table_store_counts(struct output_table *table, int64_t wall_ms, struct err *err)
{
    struct targets *targets = table->targets;
    bool ok = targets->unrouted == NULL ||
              target_store_count(table->ledger, targets->unrouted, "", wall_ms, err);

    for (size_t i = 0; ok && i < targets->count; i++) {
        ok = target_store_count(table->ledger, targets->items[i], targets->items[i]->name, wall_ms,
                                err);
    }
    return ok;
}
