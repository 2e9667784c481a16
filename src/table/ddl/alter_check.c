/* Finds what an event needs of its table: by the schema's types, by the values, and by the key. */
#include "table/ddl/alter.h"

#include "base/strbuf.h"
#include "base/strlist.h"
#include "base/text.h"
#include "protocol/rows.h"
#include "table/value/cell_fit.h"
#include "table/def/table_form.h"

#include <yyjson.h>

/* Fewer values without a schema may be odd ones, for which no column changes. */
enum { MISFITS_MIN = 5 };

/* A column of a domain would lose the domain's constraints, so a person must decide. */
static void alter_add_type(struct alter *alter, const struct table_def *def,
                           const struct column *column, enum field_kind kind,
                           struct alteration item)
{
    item.column = column;
    item.kind = kind;
    item.type =
        def->dialect->type_for(&(struct ddl_column){.kind = kind, .is_list = column->is_list});
    item.statement = def->dialect->retype(def, column, item.type);
    if (column->is_domain && item.need == ALTER_WIDENS) {
        item.need = ALTER_BY_HAND;
    }
    if (item.statement == NULL) {
        alteration_deinit(&item);
    } else {
        alter_add(alter, item);
    }
}

/* ---- types ---- */

/* With more digits, an event would no longer find a row whose key was rounded. Without a key,
 * all columns find the row. */
static bool column_may_gain_digits(const struct table_def *def, const struct column *column)
{
    return def->key_count > 0 && !table_def_is_in_key(def, column) && !column->is_domain &&
           !def->dialect->is_ledger;
}

/* A new column for such a field would be of the column's kind. */
static bool column_is_for(const struct table_def *def, const struct column *column,
                          enum field_kind kind)
{
    char *type = def->dialect->type_for(&(struct ddl_column){.kind = kind});
    struct column other = {.type = type};

    def->dialect->read_type(&other);
    free(type);
    return other.kind == column->kind;
}

/* MySQL's boolean is a tinyint. Debezium calls it boolean after the statement that adds it, and
 * int16 after a snapshot. So there is no migration whose USING clause would serve. */
static void alter_add_tinyint(struct alter *alter, const struct table_def *def,
                              const struct column *column)
{
    const char *name = column->sql_name;
    struct buffer text = {0};

    strbuf_add(&text, "ALTER TABLE %s ALTER %s TYPE smallint USING %s::int", def->root_name, name,
               name);
    if (column->default_expr != NULL) {
        strbuf_add(&text, ", ALTER %s DROP DEFAULT, ALTER %s SET DEFAULT (%s)::int", name, name,
                   column->default_expr);
    }
    alter_add(alter, (struct alteration){.statement = strbuf_take(&text),
                                         .need = ALTER_BY_HAND,
                                         .is_migration = true});
}

static void alter_check_type(struct alter *alter, const struct table_def *def,
                             struct column *column, const struct field_type *type,
                             const struct source_field *field, bool is_of_mysql)
{
    /* A late event has the field's old type, and tells nothing of its migration. */
    enum field_kind old_kind =
        field != NULL && field->kind == type->kind ? field->old_kind : FIELD_ANY;
    enum field_kind wider = column_widened(column, type, old_kind);
    struct alteration item = {.is_migration = old_kind != FIELD_ANY};

    if (is_of_mysql && type->kind == FIELD_BOOLEAN && column->kind == COLUMN_INTEGER) {
        return; /* it gets 1 or 0 */
    }
    if (wider != FIELD_ANY) {
        alter_add_type(alter, def, column, wider, item);
    } else if (is_of_mysql && old_kind == FIELD_BOOLEAN && type->kind == FIELD_INT16 &&
               column->kind == COLUMN_BOOLEAN && !def->dialect->is_ledger) {
        alter_add_tinyint(alter, def, column);
    } else if (item.is_migration && !def->dialect->is_ledger &&
               column_is_for(def, column, old_kind) && !column_is_for(def, column, type->kind)) {
        item.need = ALTER_CONVERTS;
        alter_add_type(alter, def, column, type->kind, item);
    }
}

void alter_check_types(struct alter *alter, struct table_def *def, const struct change *change,
                       const struct source_table *source)
{
    const struct field_type *row =
        change->op == CHANGE_DELETE ? change->before.type : change->row.type;

    if (!change->is_debezium || row == NULL || change->value_schema == alter->checked_schema) {
        return;
    }
    alter->checked_schema = change->value_schema;
    for (size_t i = 0; i < row->count && row->members[i].name != NULL; i++) {
        const char *name = row->members[i].name;
        struct column *column = table_def_field_column(def, name, strlen(name), i);
        const struct field_type *type = &row->members[i];

        if (column == NULL || column->source != FROM_FIELD ||
            column->generation == GENERATED_STORED ||
            !table_form_takes_types(def, column,
                                    table_def_key_has(def, table_def_primary(def), column),
                                    alter->settings)) {
            continue;
        }
        type = column->is_list ? field_type_item(type) : type;
        if (type != NULL) {
            alter_check_type(alter, def, column, type, source_table_field(source, name),
                             change_connector(change) != CONNECTOR_OTHER);
        }
    }
}

/* ---- values ---- */

/* The value tells the label. The schema's list can't: a label may have commas. */
static void alter_check_label(struct alter *alter, const struct column *column, yyjson_val *json)
{
    yyjson_arr_iter labels = yyjson_arr_iter_with(column->labels);
    const char *text = yyjson_get_str(json);
    size_t size = yyjson_get_len(json);
    const int type_size = (int)(strlen(column->type) - (column->is_list ? strlen("[]") : 0));
    char *literal;

    if (text == NULL) {
        return;
    }
    for (yyjson_val *label; (label = yyjson_arr_iter_next(&labels)) != NULL;) {
        if (yyjson_equals_strn(label, text, size)) {
            return;
        }
    }
    if (size > DIALECT_POSTGRES.name_max || strlen(text) != size ||
        text_valid(text, size) != size) {
        return;
    }
    literal = strbuf_replace(strbuf_quote(text, '\''), "\\", "\\\\");
    alter_add(alter, (struct alteration){
                         .statement = mem_print("ALTER TYPE %.*s ADD VALUE IF NOT EXISTS %s%s",
                                                type_size, column->type,
                                                strchr(text, '\\') != NULL ? "E" : "", literal)});
    free(literal);
}

static void alter_check_text(struct alter *alter, const struct table_def *def,
                             const struct column *column, struct field field)
{
    yyjson_arr_iter items = yyjson_arr_iter_with(column->is_list ? field.json : NULL);

    for (yyjson_val *item; (item = yyjson_arr_iter_next(&items)) != NULL;) {
        alter_check_text(alter, def, column,
                         (struct field){.json = item, .type = field_type_item(field.type)});
    }
    if (!yyjson_is_str(field.json)) {
        return;
    }
    if (column->labels != NULL && field.type != NULL && field.type->labels != NULL) {
        alter_check_label(alter, column, field.json);
    } else if (cell_fit_is_too_long(column, change_json_text(field.json)) &&
               column_type_begins(column, "character varying(")) {
        alter_add_type(alter, def, column, FIELD_TEXT, (struct alteration){0});
    }
}

/* PostgreSQL rounds without an error. False: the row is refused for that. If output.alter.columns
 * widens the column, the record comes again. */
static bool alter_check_rounding(struct alter *alter, const struct table_def *def, struct row *row,
                                 size_t index)
{
    const struct column *column = &def->columns[index];
    const struct field_type *type = row->fields[index].type;
    const struct field_type *item = column->is_list ? field_type_item(type) : type;
    const enum field_kind kind =
        column_unrounding(column, item != NULL ? item->kind : FIELD_ANY, row->cells[index].text.at);
    const bool needs_day =
        column->kind == COLUMN_TIME && (kind == FIELD_TIMESTAMP || kind == FIELD_INSTANT);
    char *wider;
    char *statement;

    if (kind == FIELD_ANY) {
        return true;
    }
    if (type != NULL && column_may_gain_digits(def, column) && !needs_day) {
        alter_add_type(alter, def, column, kind, (struct alteration){.is_told = true});
    }
    wider = def->dialect->type_for(&(struct ddl_column){.kind = kind, .is_list = column->is_list});
    statement = def->dialect->retype(def, column, wider);
    row_refuse(row, column->name,
               "the column, a %s, would round or cut the source's value. Run: %s%s%s", column->type,
               statement, needs_day ? " USING date 'epoch' + " : "",
               needs_day ? column->sql_name : "");
    free(statement);
    free(wider);
    return false;
}

/* Without a schema, output.create.tables and output.create.columns guess by the first values. */
static void alter_check_guess(struct alter *alter, const struct table_def *def,
                              const struct column *column, const struct cell *cell)
{
    const struct alteration item = {.need = ALTER_BY_HAND};
    bool is_for_numbers = column->kind == COLUMN_INTEGER || column->kind == COLUMN_DECIMAL;
    int64_t number;

    if (column->is_list || !cell_has_value(cell)) {
        return;
    }
    if (cell->kind == CELL_NUMBER && column->kind == COLUMN_INTEGER) {
        if (!cell_read_integer(cell->text, &number)) {
            alter_add_type(alter, def, column, FIELD_DECIMAL, item);
        }
    } else if ((is_for_numbers && cell->kind != CELL_NUMBER &&
                !rows_looks_like_number(cell->text)) ||
               (column->kind == COLUMN_BOOLEAN && cell->kind != CELL_BOOLEAN)) {
        alter_add_type(alter, def, column, FIELD_TEXT, item);
    }
}

/* With output.table.rules = append, the column has got NULL, and only kafka_raw has the value. */
static void alter_check_misfit(struct alter *alter, const struct table_def *def,
                               const struct column *column, struct field field)
{
    const struct field_type *type = column->is_list ? field_type_item(field.type) : field.type;
    const enum field_kind kind = type == NULL ? FIELD_ANY : type->kind;
    const bool is_float = kind == FIELD_FLOAT32 || kind == FIELD_FLOAT64; /* NaN is a string */
    const bool is_number = is_float || yyjson_is_raw(field.json) ||
                           (column->is_list && yyjson_is_raw(yyjson_arr_get_first(field.json)));
    struct alteration item = {.need = ALTER_BY_HAND, .is_migration = true};

    if ((field.type == NULL || field.type->kind == FIELD_ANY) && column->misfits < MISFITS_MIN) {
        return;
    }
    if (column->is_list && !yyjson_is_arr(field.json)) {
        char *json = mem_print("jsonb USING to_jsonb(%s)", column->sql_name);

        item.statement = def->dialect->retype(def, column, json);
        alter_add(alter, item);
        free(json);
    } else if (column->kind == COLUMN_BYTES && !column->is_list && !def->dialect->is_ledger) {
        /* A cast would give the bytes' hex digits. */
        char *text = mem_print("text USING convert_from(%s, 'UTF8')", column->sql_name);

        item.statement = def->dialect->retype(def, column, text);
        alter_add(alter, item);
        free(text);
    } else if (cell_fit_is_for_other_type(column, field)) {
        alter_add_type(alter, def, column, def->dialect->is_ledger ? FIELD_FLOAT64 : FIELD_TEXT,
                       item);
    } else if (column->kind == COLUMN_INTEGER && (is_number || def->dialect->is_ledger)) {
        item.need = is_number ? ALTER_WIDENS : ALTER_BY_HAND;
        /* In SQLite, a float's column takes any value. */
        alter_add_type(alter, def, column, def->dialect->is_ledger ? FIELD_FLOAT64 : FIELD_DECIMAL,
                       item);
    } else if (column->kind == COLUMN_BOOLEAN || column->kind == COLUMN_BYTES ||
               (column->kind >= COLUMN_INTEGER && column->kind <= COLUMN_DECIMAL && !is_number)) {
        alter_add_type(alter, def, column, FIELD_TEXT, item);
    }
}

void alter_check_misfits(struct alter *alter, const struct table_def *def, const struct row *row)
{
    for (size_t i = 0; i < def->count; i++) {
        if (def->columns[i].misfits > 0 && !cell_has_value(&row->cells[i]) &&
            row->fields[i].json != NULL && !yyjson_is_null(row->fields[i].json)) {
            alter_check_misfit(alter, def, &def->columns[i], row->fields[i]);
        }
    }
}

bool alter_check_values(struct alter *alter, const struct table_def *def,
                        const struct change *change, struct row *row)
{
    bool fits = true;
    bool is_typed = change->is_debezium && change->row.type != NULL;
    bool may_be_guessed = change->row.type == NULL &&
                          (alter->settings->create_tables || alter->settings->create_columns);

    if (!def->dialect->checks_values || !change_writes_row(change) ||
        !(change->is_debezium || may_be_guessed)) {
        return true;
    }
    for (size_t i = 0; i < def->count; i++) {
        const struct column *column = &def->columns[i];
        const struct cell *cell = &row->cells[i];

        if (column->source != FROM_FIELD || cell->kind == CELL_ABSENT) {
            continue;
        }
        if (change->is_debezium && !def->is_appended && column->kind >= COLUMN_REAL &&
            (cell->kind == CELL_TEXT || cell->kind == CELL_NUMBER)) {
            fits &= alter_check_rounding(alter, def, row, i);
        }
        if (!is_typed) {
            if (may_be_guessed) {
                alter_check_guess(alter, def, column, cell);
            }
        } else if (cell->kind == CELL_TEXT && (column->size > 0 || column->labels != NULL)) {
            alter_check_text(alter, def, column, row->fields[i]);
        } else if (cell_inserts_no_value(cell) && column->is_required &&
                   (column->default_expr == NULL || cell->kind == CELL_NULL) &&
                   column->generation == GENERATED_NEVER &&
                   !table_key_has(table_def_primary(def), i)) {
            alter_add(alter, (struct alteration){
                                 .statement = mem_print("ALTER TABLE %s ALTER %s DROP NOT NULL",
                                                        def->root_name, column->sql_name)});
        }
    }
    return fits;
}

/* ---- the key ---- */

/* How many fields of the event's key are columns of `key`. SIZE_MAX: one has no column at all. */
static size_t key_count_fields(const struct table_def *def, const struct table_key *key,
                               const struct change *change)
{
    yyjson_obj_iter names = yyjson_obj_iter_with(change->key.json);
    size_t count = 0;

    for (yyjson_val *name; (name = yyjson_obj_iter_next(&names)) != NULL;) {
        const struct column *column =
            table_def_field_column(def, change_json_name(name), yyjson_get_len(name), 0);

        if (column == NULL) {
            return SIZE_MAX;
        }
        count += table_def_key_has(def, key, column) ? 1 : 0;
    }
    return count;
}

/* With output.table.key = auto, a primary key may have fewer columns on purpose. */
static bool key_has_gained(const struct table_def *def, enum table_key_setting setting,
                           const struct change *change, const struct source_table *source)
{
    const struct table_key *primary = table_def_primary(def);
    size_t size = yyjson_obj_size(change->key.json);
    bool has_joined = false;

    if (primary == NULL || size <= primary->count || def->postgres.primary_name == NULL ||
        field_map_key(def) != NULL || !change->is_debezium || change->key.type == NULL ||
        key_count_fields(def, primary, change) != primary->count) {
        return false;
    }
    for (size_t i = 1; setting == TABLE_KEY_KEY && i < def->key_count; i++) {
        if (def->keys[i].count == size && key_count_fields(def, &def->keys[i], change) == size) {
            return false; /* that unique index identifies the row */
        }
    }
    for (size_t i = 0; i < source->count; i++) {
        has_joined |= source->fields[i].has_joined_key;
    }
    return setting == TABLE_KEY_KEY || (setting == TABLE_KEY_AUTO && has_joined);
}

static struct alteration key_alteration(const struct table_def *def, const struct change *change)
{
    yyjson_obj_iter names = yyjson_obj_iter_with(change->key.json);
    struct alteration item = {.is_migration = true};
    struct buffer list = {0};

    for (yyjson_val *name; (name = yyjson_obj_iter_next(&names)) != NULL;) {
        const struct column *column =
            table_def_field_column(def, change_json_name(name), yyjson_get_len(name), 0);

        strbuf_list(&list, ", ", "%s", column->sql_name);
        strlist_add(&item.key, mem_text(column->name));
    }
    item.statement = mem_print(
        "ALTER TABLE %s DROP CONSTRAINT %s, ADD CONSTRAINT %s PRIMARY KEY (%s)%s",
        def->postgres.primary_table, def->postgres.primary_name, def->postgres.primary_name,
        strbuf_text(&list), def->keys[0].is_deferrable ? " DEFERRABLE" : "");
    buffer_deinit(&list);
    return item;
}

bool alter_check_key(struct alter *alter, const struct table_def *def, const struct change *change,
                     const struct source_table *source)
{
    struct alteration item;

    if (!key_has_gained(def, alter->settings->key, change, source)) {
        return false;
    }
    item = key_alteration(def, change);
    if (alter_should_run(alter, &item)) {
        alteration_deinit(&item);
        return true;
    }
    alter_add(alter, item);
    return false;
}

void alter_add_key(struct alter *alter, const struct table_def *def, const struct change *change)
{
    alter_add(alter, key_alteration(def, change));
}
