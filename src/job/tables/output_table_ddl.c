/* What a record of a run needs of its table: the table itself, more columns, a longer key, or no
 * rows. The run only notes that. It then ends with RUN_NEEDS_DDL, and is repeated afterwards. */
#include "job/tables/output_table_internal.h"

#include "table/ddl/append.h"
#include "table/def/table_form.h"
#include "table/row/headers.h"
#include "table/target/near_miss.h"

#include <yyjson.h>

/* ---- missing tables and columns ---- */

bool table_run_refuse_guess(struct table_run *table_run, const struct target *target, size_t record,
                            struct err *err)
{
    (void)row_refuse_table(
        &table_run->row,
        "%s: %s: Debezium's records have no schema with its types, so the job creates no column "
        "for them. Create the table or the column with the source's types, and add the word "
        "debezium to output.table.types. Or let the connector write JSON with schemas, or Avro",
        target->name, target->ddl.untyped);
    return table_run_set_aside(table_run, record, err);
}

/* The batch will end before this record. */
static void table_run_begin_turn(struct table_run *table_run, size_t record)
{
    const size_t count = table_run->run->batch->range_count;

    table_run->rekeyed = table_run->topic;
    table_run->rekeyed_record = record;
    table_run->ends = mem_array(count, sizeof(*table_run->ends));
    for (size_t i = 0; i < count; i++) {
        table_run->ends[i] = SIZE_MAX;
    }
}

/* True: the source may have renamed a column of its key, so the field must get no new column. The
 * table's earlier events need the old name: they are written before the table is refused. */
static bool table_run_meet_renamed_key(struct table_run *table_run,
                                       const struct topic_target *topic,
                                       const struct change *change)
{
    const struct batch_run *run = table_run->run;
    const size_t record = (size_t)(change->record - run->records->items);

    if (!table_run->row.is_table_fault || table_run->row.fault[0] == '\0' ||
        !near_miss_refuse_renamed_key(topic, change, &table_run->row)) {
        return false;
    }
    if (topic->target->run_records > 1 && table_run->is_dry) {
        (void)row_refuse_table(
            &table_run->row,
            "%s: the source's key has a new field in place of an old one. The job writes the "
            "earlier events, and then stops and prints the statement to run",
            topic->target->name);
    } else if (topic->target->run_records > 1 && !run->is_retry && !batch_run_is_sample(run)) {
        table_run_begin_turn(table_run, record);
        table_run->ends[change->record->range] = record;
        table_run->needs_ddl = true;
    }
    return true;
}

/* A delete may be the first event with a longer key. The statement that extends the table's key
 * needs the new column. */
static void table_run_note_key_fields(struct table_run *table_run, const struct topic_target *topic,
                                      const struct change *change)
{
    struct target *target = topic->target;
    yyjson_obj_iter names = yyjson_obj_iter_with(change->key.json);
    struct change keyed = *change;

    keyed.row = change->key;
    for (yyjson_val *name; (name = yyjson_obj_iter_next(&names)) != NULL;) {
        const char *text = change_json_name(name);
        const struct source_field *field = source_table_field(&topic->drift.source, text);

        if (field != NULL && field->has_joined_key && !field_map_excludes(topic->map, text) &&
            table_def_field_column(target->def, text, strlen(text), 0) == NULL &&
            ddl_add_field(&target->ddl, target->def, &keyed, name)) {
            table_run->needs_ddl = target->needs_ddl = true;
        }
    }
}

void table_run_note_extras(struct table_run *table_run, const struct topic_target *topic,
                           const struct change *change)
{
    struct target *target = topic->target;
    const struct row *row = &table_run->row;
    const struct table_settings *settings = table_run->settings;

    if (table_run_meet_renamed_key(table_run, topic, change)) {
        return;
    }
    if (settings->deletes == TABLE_DELETES_MARK && target->def->parts[FROM_DELETED] == NULL) {
        /* target_check has found that the column may be added. */
        (void)ddl_add_deleted(&target->ddl, target->def, target->def->dialect, settings);
        table_run->needs_ddl = target->needs_ddl = true;
    }
    if (headers_need_column(target->def, settings)) { /* the same */
        (void)ddl_add_part(&target->ddl, target->def, target->def->dialect, FROM_HEADERS);
        table_run->needs_ddl = target->needs_ddl = true;
    }
    if (settings->create_columns && append_add_columns(&target->ddl, target->def, change, row)) {
        table_run->needs_ddl = target->needs_ddl = true;
    }
    if (!settings->create_columns || (target->def->form & FORM_KEEPS_ENVELOPE)) {
        return;
    }
    if (row->is_table_fault && change->op == CHANGE_DELETE) {
        table_run_note_key_fields(table_run, topic, change);
    }
    for (size_t i = 0; change->row.json != NULL && i < row->extra_count; i++) {
        /* The record may be refused for its capitals. Then the user renames the column. */
        if ((row->fault[0] == '\0' ||
             table_def_column_alike(
                 target->def, field_map_column_name(target->def->map,
                                                    change_json_name(row->extras[i]))) == NULL) &&
            ddl_add_field(&target->ddl, target->def, change, row->extras[i])) {
            /* A field that was merely left out has its own values in the older rows. */
            if (change->is_debezium
                    ? strlist_has(&topic->drift.new_fields, change_json_name(row->extras[i]))
                    : target->def->is_jdbc) {
                ddl_fill_older_rows(&target->ddl, target->def, change, row->extras[i]);
            }
            table_run->needs_ddl = target->needs_ddl = true;
        }
    }
}

/* True: `auto` would create a table without a key, which must then refuse this update or delete. */
static bool change_needs_key_setting(const struct change *change, const struct ddl *ddl,
                                     const struct table_settings *settings)
{
    for (size_t i = 0; change->op != CHANGE_WRITE && i < ddl->count; i++) {
        if (strcmp(ddl->columns[i].name, "op") == 0) {
            return false; /* the table is a log */
        }
    }
    return change->op != CHANGE_WRITE && settings->create_tables &&
           settings->key == TABLE_KEY_AUTO && settings->deletes != TABLE_DELETES_IGNORE &&
           settings->rules != TABLE_RULES_APPEND && settings->rules != TABLE_RULES_JDBC &&
           !change_part_is_null(&change->key) && !yyjson_is_obj(change->key.json);
}

bool table_run_note_missing(struct table_run *table_run, struct target *target,
                            const struct change *change, size_t record, struct err *err)
{
    const struct config *config = table_run->targets->config;
    const struct dialect *dialect = table_run->targets->dialect;
    struct field_map *map = table_run->topic->map;
    const char *missing;

    /* The primary key would be the text kafka_key, in which PostgreSQL refuses a zero byte. */
    if (config->table.create_tables && config->table.key == TABLE_KEY_KEY && !dialect->is_ledger &&
        (map == NULL || map->key_fields.count == 0) && change_writes_row(change) &&
        change->key.text.size > 0 && change->key.text.at[0] == '\0') {
        row_refuse(&table_run->row, "key",
                   "begins like a schema registry's id or a binary number: set key.format");
        return table_run_set_aside(table_run, record, err);
    }
    if (!append_check_format(config, change, err)) {
        return err_about(err, table_run->topic->topic);
    }
    if (change_needs_key_setting(change, &target->ddl, &config->table)) {
        (void)row_refuse_table(&table_run->row,
                               "%s: an update or a delete would become a new row, as the table "
                               "would get no key. For a copy of the source, set output.table.key = "
                               "key. For a log of changes in each of the job's tables, set: "
                               "output.table.key = none",
                               target->name);
        return table_run_set_aside(table_run, record, err);
    }
    missing = ddl_add_change(&target->ddl, dialect, map, &config->table, change);
    ddl_add_origin(&target->ddl, dialect, map, &config->table, change, target->topics.count > 1);
    if (target->ddl.untyped != NULL) {
        return table_run_refuse_guess(table_run, target, record, err);
    }
    if (ddl_has_columns(&target->ddl) || !config->table.create_tables) {
        table_run->needs_ddl = target->needs_ddl = true;
        return true;
    }
    if (!change_writes_row(change)) {
        return true;
    }
    if (!row_refuse_schema_id(&table_run->row, &change->row, "value")) {
        row_refuse(&table_run->row, missing != NULL ? missing : "value",
                   missing != NULL
                       ? "missing"
                       : "no JSON object with fields, of which a table could be created");
    }
    return table_run_set_aside(table_run, record, err);
}

/* ---- a snapshot that would double the rows ---- */

/* True: the table has only the rows of the topic's earlier events, and the job can see whether it
 * is empty. Then emptying it loses nothing. A member may take over in the middle of a snapshot. */
static bool table_run_is_plain_copy(const struct table_run *table_run,
                                    const struct topic_target *topic, uint32_t input)
{
    const struct config *config = table_run->targets->config;
    const struct table_def *def = topic->target->def;
    const struct source_table *source = &topic->drift.source;

    if (batch_run_is_sample(table_run->run) || table_run->run->is_retry || config->group_share) {
        return false;
    }
    if (table_run->run->partitions[input] != 1 || topic->target->topics.count > 1 ||
        source->has_several_sources || def->parts[FROM_TOPIC] != NULL) {
        return false; /* other rows may come between, or are there already */
    }
    if (config->table.key == TABLE_KEY_NONE || config->table.deletes != TABLE_DELETES_APPLY ||
        def->is_appended || def->parts[FROM_DELETED] != NULL || def->parts[FROM_VALUE] != NULL ||
        table_def_find(def, "op") != NULL) {
        return false; /* it keeps history */
    }
    return source->key.count == 0 && def->key_count == 0 &&
           (def->dialect->is_ledger || def->postgres.takes_copy);
}

/* The record begins that snapshot. True: the table gets earlier records of the batch first.
 * Otherwise the run ends as for DDL, and output_table_judge_near_misses looks at the table. */
static bool table_run_meet_snapshot(struct table_run *table_run, struct topic_target *topic,
                                    size_t record)
{
    const struct input_record *input = &table_run->run->records->items[record];
    struct target *target = topic->target;

    topic->drift.doubles_rows = false;
    if (target->def == NULL || table_run->rekeyed != NULL) {
        return false; /* the run is repeated */
    }
    if (!table_run_is_plain_copy(table_run, topic,
                                 table_run->run->batch->ranges[input->range].input)) {
        drift_note_doubled_rows(&topic->drift);
        return false;
    }
    if (target->run_records == 0 && target->was_empty_at != input->offset + 1) {
        target->must_be_empty_at = input->offset + 1;
        table_run->needs_ddl = true;
    }
    return target->run_records > 0;
}

/* ---- an update that would reset an excluded column ---- */

static bool column_is_excluded(const struct table_def *def, size_t index)
{
    return field_map_spares(def, index) && def->columns[index].generation == GENERATED_NEVER;
}

/* Some updates are a delete and an insert, which can't take along what no statement names. SQLite's
 * copy of a moved row has all columns. PostgreSQL isn't asked for a sample. */
void table_run_note_reset(struct table_run *table_run, const struct topic_target *topic,
                          const struct change *change)
{
    const struct table_def *def = topic->target->def;
    const enum row_op op = table_run->row.op;
    struct resets *resets = table_run->resets;
    bool does_reset = false;

    if (topic->map == NULL || op == ROW_WRITE ||
        (!def->dialect->is_ledger && batch_run_is_sample(table_run->run))) {
        return;
    }
    if (op == ROW_REPLACE || (op == ROW_DELETE && change->new_key.json != NULL) ||
        (op == ROW_MOVE && def->parts[FROM_DELETED] != NULL && !def->dialect->is_ledger)) {
        for (size_t i = 0; i < def->count; i++) {
            does_reset |= column_is_excluded(def, i);
        }
    }
    if (does_reset && resets->batch != table_run->run->batch->number) {
        strlist_deinit(&resets->harmless);
        resets->batch = table_run->run->batch->number;
    }
    if (does_reset && !strlist_has(&resets->harmless, topic->name)) {
        strlist_add_once(&resets->due, mem_text(topic->name));
        table_run->needs_ddl = true;
    }
}

/* A new row gets the default, so a constant one is no loss. A function may have side effects. */
static bool column_check_reset(const struct table_def *def, const struct column *column,
                               const struct table_catalog *catalog, struct err *err)
{
    const char *given = column->default_expr;
    const char *constant = given != NULL && strchr(given, '(') == NULL ? given : "NULL";
    struct column probe = *column;
    bool has_values = false;
    bool ok;

    /* Some of PostgreSQL's types can't be compared. As a numeric(10,2), 0 has the text 0.00. */
    probe.sql_name = def->dialect->is_ledger
                         ? mem_print("nullif(%s IS (%s) OR %s IS NULL, 1)", column->sql_name,
                                     constant, column->sql_name)
                         : mem_print("nullif(%s::text, CAST(%s AS %s)::text)", column->sql_name,
                                     constant, column->type);
    ok = catalog->has_values(catalog->arg, def, &probe, &has_values, err);
    free(probe.sql_name);
    return ok &&
           (!has_values ||
            err_set(err, ERR_DECISION, 0,
                    "%s: the job would lose values in the excluded column %s. If an update has no "
                    "key, or changes the key, the job writes a new row, without the old row's "
                    "value in that column. So you must drop the column. If you need its values, "
                    "first copy them to another table. Run: ALTER TABLE %s DROP COLUMN %s;",
                    def->name, column->name, def->root_name, column->sql_name));
}

bool output_table_judge_resets(struct output_table *table, const struct table_catalog *catalog,
                               struct err *err)
{
    struct resets *resets = &table->resets;

    for (size_t at = 0; at < resets->due.count; at++) {
        const struct topic_target *topic =
            targets_find_topic(table->targets, resets->due.items[at]);
        struct table_def *def = topic->target->def;

        for (size_t i = 0; def != NULL && i < def->count; i++) {
            def->map = topic->map;
            if (column_is_excluded(def, i) &&
                !column_check_reset(def, &def->columns[i], catalog, err)) {
                return err_about(err, topic->topic);
            }
        }
        strlist_add_once(&resets->harmless, mem_text(topic->name));
    }
    return true;
}

/* ---- a key that has gained fields ---- */

bool table_run_ends_before(struct table_run *table_run, const struct change *change, size_t record)
{
    const struct batch_run *run = table_run->run;
    struct topic_target *topic = table_run->topic;
    struct target *target = topic->target;
    uint32_t range = run->records->items[record].range;
    bool has_gained = target->def != NULL &&
                      alter_check_key(&target->alter, target->def, change, &topic->drift.source);
    bool is_turn =
        (topic->drift.doubles_rows && table_run_meet_snapshot(table_run, topic, record)) ||
        has_gained;

    if (table_run->rekeyed == NULL && is_turn) {
        table_run_begin_turn(table_run, record);
    }
    if (table_run->rekeyed == NULL ||
        (target == table_run->rekeyed->target && !is_turn && table_run->ends[range] == SIZE_MAX)) {
        target->run_records++;
    } else if (table_run->ends[range] == SIZE_MAX) {
        table_run->ends[range] = record;
    }
    return table_run->rekeyed != NULL;
}

void table_run_rekey(struct table_run *table_run)
{
    struct target *target = table_run->rekeyed->target;
    struct change change;

    table_run->needs_ddl = true;
    if (target->run_records > 0 && !table_run->run->is_retry &&
        !batch_run_is_sample(table_run->run)) {
        return;
    }
    table_run_read(table_run, table_run->rekeyed, &change, table_run->rekeyed_record);
    alter_add_key(&target->alter, target->def, &change);
    change_deinit(&change);
    target->needs_ddl = true;
    free(table_run->ends);
    table_run->ends = NULL;
}
