/* Where the targets get their definitions. SQLite's catalog is asked here. PostgreSQL's is asked by
 * the caller, and the ledger keeps its last answer, so that --try needs no database. */
#include "job/tables/output_table_internal.h"

#include "base/clock.h"
#include "base/log.h"
#include "ledger/ledger_form.h"
#include "ledger/ledger_state.h"
#include "table/target/routes.h"
#include "table/target/target_begin.h"

/* The ledger's cache of schemas has PostgreSQL's definitions under this name of a registry. */
#define CATALOG_REGISTRY "postgresql"

/* ---- definitions ---- */

/* `old`: the definition that `def` replaces; may be NULL. */
static void catalog_make_deleted_a_field(struct table_def *def, const struct table_def *old)
{
    struct column *column = def->parts[FROM_DELETED];

    column->source = FROM_FIELD;
    def->parts[FROM_DELETED] = NULL;
    if (old == NULL || table_def_column(old, column->name, column->name_size, 0) == NULL) {
        log_notice(
            "%s: this table keeps the behaviour of the earlier release that first filled it: the "
            "column kafka_deleted is an ordinary column, filled from the records' field "
            "kafka_deleted, and a delete removes the row. For soft deletes, fill a new table",
            def->name);
    }
}

/* Takes `def`, which may be NULL. */
static bool catalog_define(struct output_table *table, struct target *target, struct table_def *def,
                           struct err *err)
{
    unsigned form = 0;

    if (def != NULL || target->def != NULL) {
        output_table_drop(table);
    }
    if (def != NULL) {
        if (!output_table_find_form(table, target->name, &form, err)) {
            table_def_free(def);
            return false;
        }
        def->form |= form;
        if (def->parts[FROM_DELETED] != NULL && (form & FORM_DELETED_FIELD)) {
            catalog_make_deleted_a_field(def, target->def);
        }
    }
    if (table->sqlite != NULL) {
        sqlite_table_forget(table->sqlite, target);
    }
    return !target_define(table->targets, target, def) ||
           output_table_load_alter(table, target, err);
}

bool output_table_load(struct output_table *table, struct target *target, struct err *err)
{
    struct table_def *def = NULL;
    char *json = NULL;
    bool ok;

    if (!target_is_ours(target)) {
        return true;
    }
    if (table->sqlite != NULL) {
        ok = sqlite_table_describe(table->sqlite, target->name, &def, err);
        target->asked_ms = clock_monotonic_ms();
    } else {
        /* An entry that isn't a definition counts as missing. */
        ok = ledger_schema_cache_find(table->ledger, CATALOG_REGISTRY, target->name, &json, err);
        def = ok && json != NULL ? table_def_new(json) : NULL;
    }
    free(json);
    return ok && catalog_define(table, target, def, err);
}

static bool catalog_is_new(const struct target *target, const char *json)
{
    return json != NULL && (target->def == NULL || strcmp(target->def->text, json) != 0);
}

bool output_table_store_defs(struct output_table *table, struct target *const *targets,
                             const char *const *jsons, size_t count, int64_t wall_ms,
                             struct err *err)
{
    struct ledger *ledger = table->ledger;
    bool has_begun = false;
    bool ok = true;

    for (size_t i = 0; ok && i < count; i++) {
        if (!catalog_is_new(targets[i], jsons[i])) {
            continue;
        }
        ok = (has_begun || ledger_begin(ledger, err)) &&
             ledger_schema_cache_put(ledger, CATALOG_REGISTRY, targets[i]->name, jsons[i], wall_ms,
                                     err);
        has_begun = true;
        /* A table that the job has just created has no form, even if an earlier one of that name
         * had one. */
        if (ok && targets[i]->needs_ddl && targets[i]->def == NULL) {
            ok = ledger_form_forget(ledger, targets[i]->name, true, err);
        }
    }
    return !has_begun || ledger_finish(ledger, ok, err);
}

bool output_table_define(struct output_table *table, struct target *target, const char *json,
                         struct err *err)
{
    if (json == NULL) {
        return catalog_define(table, target, NULL, err);
    }
    return !catalog_is_new(target, json) || catalog_define(table, target, table_def_new(json), err);
}

bool output_table_stores_schemas(const struct output_table *table)
{
    for (size_t i = 0; i < table->targets->count; i++) {
        const struct table_def *def = table->targets->items[i]->def;

        if (def != NULL &&
            (def->parts[FROM_VALUE] != NULL || table_def_find(def, "schema") != NULL)) {
            return true;
        }
    }
    return false;
}

/* ---- new tables and columns of the ledger ---- */

/* Before a route's table is created. Afterwards the target is ours, or else is refused. */
static bool catalog_claim(struct output_table *table, struct target *target, int64_t wall_ms,
                          struct err *err)
{
    bool is_taken = false;

    if (target->claim == CLAIM_OPEN &&
        !sqlite_table_find_name(table->sqlite, target->name, &is_taken, err)) {
        return false;
    }
    if (is_taken) {
        target->claim = CLAIM_REFUSED;
        return true;
    }
    routes_note_created(table->targets, target->name, target->value);
    return ledger_state_put(table->ledger, STATE_ROUTE, target->name, target->value, wall_ms, err);
}

static bool catalog_create(struct output_table *table, struct target *target, int64_t wall_ms,
                           struct err *err)
{
    assert(table->sqlite != NULL);
    if (target->def == NULL && target->route != NULL &&
        !catalog_claim(table, target, wall_ms, err)) {
        return false;
    }
    if (!target_is_ours(target)) {
        return true;
    }
    return (target->def != NULL ||
            (output_table_has_upsert(table, target, &target->has_upsert, err) &&
             (target->has_upsert || output_table_check_expired(table, target, err)))) &&
           sqlite_table_run_ddl(table->sqlite, target, wall_ms, err) &&
           output_table_load(table, target, err) && target_check_created(target, err) &&
           target_check(table->targets, target, err) &&
           sqlite_table_prepare(table->sqlite, target, err);
}

bool output_table_run_ddl(struct output_table *table, int64_t wall_ms, struct err *err)
{
    struct targets *targets = table->targets;
    const struct table_catalog catalog = sqlite_tables_catalog(table->sqlite);
    bool ok =
        ledger_begin(table->ledger, err) && output_table_judge_near_misses(table, &catalog, err);

    for (size_t i = 0; ok && i < targets->count; i++) {
        if (targets->items[i]->needs_ddl) {
            ok = catalog_create(table, targets->items[i], wall_ms, err) ||
                 target_blame(targets->items[i], err);
        }
    }
    if (ledger_finish(table->ledger, ok, err)) {
        return true;
    }
    for (size_t i = 0; i < targets->count; i++) {
        targets->items[i]->asked_ms = 0; /* its definition may have been rolled back */
    }
    return false;
}

/* ---- opening ---- */

static bool catalog_open_target(struct output_table *table, struct target *target, int64_t wall_ms,
                                struct err *err)
{
    if (!output_table_load(table, target, err)) {
        return false;
    }
    /* The ledger's copy of a definition may be old. It is checked when PostgreSQL has answered. */
    if (table->sqlite == NULL) {
        return true;
    }
    if (!target_check(table->targets, target, err)) {
        return false;
    }
    if (target->def == NULL && !table->targets->config->table.create_tables) {
        return catalog_create(table, target, wall_ms, err);
    }
    return target->def == NULL || sqlite_table_prepare(table->sqlite, target, err);
}

bool output_table_open(const struct config *config, struct ledger *ledger, struct user_sql *sql,
                       int64_t wall_ms, struct output_table **table_out, struct err *err)
{
    struct output_table *table;
    bool ok;

    if (!ledger_begin(ledger, err)) {
        return false;
    }
    table = mem_zero(sizeof(*table));
    *table = (struct output_table){.ledger = ledger, .targets = targets_new(config)};
    ok = sql == NULL ? ledger_form_partitioned_key(ledger, &table->targets->partitioned_key, err)
                     : sqlite_tables_open(sql, table->targets, wall_ms, &table->sqlite, err) &&
                           output_table_load_routes(table, err) &&
                           output_table_store_mapping(table, wall_ms, err);
    for (size_t i = 0; ok && i < table->targets->count; i++) {
        ok = catalog_open_target(table, table->targets->items[i], wall_ms, err);
    }
    if (!ledger_finish(ledger, ok, err)) {
        output_table_close(table);
        return false;
    }
    *table_out = table;
    return true;
}

void output_table_close(struct output_table *table)
{
    if (table == NULL) {
        return;
    }
    sqlite_tables_close(table->sqlite);
    targets_free(table->targets);
    strlist_deinit(&table->resets.due);
    strlist_deinit(&table->resets.harmless);
    free(table->ends);
    free(table);
}

struct targets *output_table_targets(const struct output_table *table)
{
    return table == NULL ? NULL : table->targets;
}
