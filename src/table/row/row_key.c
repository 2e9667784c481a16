/* Which of the table's keys identifies a record's row (output.table.key).
 *
 *     auto    the primary key, unless the database generates it or it has kafka_offset. Then a
 *             change event takes the unique index that has the fields of its key
 *     key     the primary key or the unique index that has the fields of the record's key
 *     value   the primary key, or the only unique index
 *     none    no key: each record is a new row
 *
 * With `auto`, the topic waits as soon as the key, the value and the table disagree. */
#include "table/row/row_builder.h"

#include "base/advice.h"
#include "base/strbuf.h"
#include "protocol/rows.h"
#include "table/def/table_form.h"

#include <math.h>
#include <yyjson.h>

/* ---- the key's columns ---- */

static inline bool column_takes(const struct table_def *def, const struct column *column,
                                const char *name, size_t size)
{
    if (def->map != NULL) {
        return field_map_find(def->map, name, size)->column == column;
    }
    size = dialect_name_size(def->dialect, name, size);
    return size == column->name_size && memcmp(name, column->name, size) == 0;
}

yyjson_val *row_part_name(const struct table_def *def, const struct change_part *part,
                          const struct column *column)
{
    yyjson_obj_iter names;

    if (part->json == NULL) {
        return NULL;
    }
    names = yyjson_obj_iter_with(part->json);
    for (yyjson_val *name; (name = yyjson_obj_iter_next(&names)) != NULL;) {
        if (column_takes(def, column, change_json_name(name), yyjson_get_len(name))) {
            return name;
        }
    }
    return NULL;
}

struct field row_part_field(const struct table_def *def, const struct change_part *part,
                            const struct column *column)
{
    yyjson_val *name = row_part_name(def, part, column);
    yyjson_val *json = yyjson_obj_iter_get_val(name);

    return (struct field){
        .json = yyjson_is_null(json) ? NULL : json,
        .type = name == NULL ? NULL : field_type_member(part->type, change_json_name(name))};
}

const struct source_field *row_source_field(const struct source_table *source,
                                            const struct table_def *def,
                                            const struct column *column)
{
    for (size_t i = 0; source != NULL && i < source->count; i++) {
        const char *name = source->fields[i].name;

        if (column_takes(def, column, name, strlen(name))) {
            return &source->fields[i];
        }
    }
    return NULL;
}

static bool key_has_source(const struct table_def *def, const struct table_key *key,
                           enum column_source source)
{
    return def->parts[source] != NULL &&
           table_key_has(key, (size_t)(def->parts[source] - def->columns));
}

static bool key_is_generated(const struct table_def *def, const struct table_key *key)
{
    for (size_t i = 0; i < key->count; i++) {
        if (def->columns[key->columns[i]].generation >= GENERATED_ALWAYS) {
            return true;
        }
    }
    return false;
}

/* True: the record's key has a field for each column of `key`, and no other field. */
static bool key_fits(const struct row_builder *builder, const struct table_key *key,
                     const struct change_part *part)
{
    for (size_t i = 0; i < key->count; i++) {
        if (row_part_field(builder->def, part, &builder->def->columns[key->columns[i]]).json ==
            NULL) {
            return false;
        }
    }
    return yyjson_obj_size(part->json) == key->count;
}

/* A field of the record's key that isn't in the table's key; NULL = there is none. Records that
 * differ only in that field would overwrite each other. */
static const char *key_surplus_field(const struct row_builder *builder, const struct table_key *key)
{
    const struct table_def *def = builder->def;
    yyjson_obj_iter names = yyjson_obj_iter_with(builder->change->key.json);

    if (key_has_source(def, key, FROM_KEY) || (key->count == 1 && (def->form & FORM_WHOLE_KEY))) {
        return NULL;
    }
    for (yyjson_val *name; (name = yyjson_obj_iter_next(&names)) != NULL;) {
        const struct column *column = table_def_field_column(def, change_json_name(name),
                                                             yyjson_get_len(name), key->columns[0]);

        if (column == NULL || !table_key_has(key, (size_t)(column - def->columns))) {
            return change_json_name(name);
        }
    }
    return NULL;
}

/* The unique index or primary key that has the fields of the record's key; NULL = there is none. */
static const struct table_key *key_fitting(const struct row_builder *builder)
{
    for (size_t i = 0; i < builder->def->key_count; i++) {
        if (key_fits(builder, &builder->def->keys[i], &builder->change->key)) {
            return &builder->def->keys[i];
        }
    }
    return NULL;
}

/* The key of output.table.key.fields, the primary key, or the only unique index; NULL = none. */
static const struct table_key *key_only(const struct table_def *def)
{
    if (field_map_key(def) != NULL) {
        return field_map_key(def);
    }
    return table_def_primary(def) != NULL || def->key_count == 1 ? &def->keys[0] : NULL;
}

/* With kafka_offset in its primary key, each record is a row of its own. After `rewind` PostgreSQL
 * gets a record again, which should replace its own row. Returns the key for that upsert; NULL if
 * another record could have the same key. */
static const struct table_key *key_of_a_record(const struct row_builder *builder,
                                               const struct table_key *primary)
{
    const struct table_def *def = builder->def;
    bool tells_topic = builder->source->is_one_topic || key_has_source(def, primary, FROM_TOPIC);
    bool tells_partition =
        builder->source->is_one_partition || key_has_source(def, primary, FROM_PARTITION);

    if (def->dialect->is_ledger || key_is_generated(def, primary)) {
        return NULL;
    }
    return tells_topic && tells_partition ? primary : NULL;
}

static const char *surplus_advice(const struct row_builder *builder, const char *field)
{
    const struct change *change = builder->change;
    const struct column *alike =
        table_def_column_alike(builder->def, field_map_column_name(builder->def->map, field));
    yyjson_val *image = change->row.json != NULL ? change->row.json : change->before.json;

    if (alike != NULL &&
        table_key_has(builder->row->key, (size_t)(alike - builder->def->columns))) {
        return "Its column has other capitals. Names are case-sensitive: rename the table's "
               "columns as the fields are written";
    }
    if (change->event != NULL && image != NULL && yyjson_obj_get(image, field) == NULL) {
        return "A transform has added this field to the key. Add such a column to the primary key. "
               "If no two source tables share a key, key.enforce.uniqueness=false omits the field";
    }
    return "Give the table the primary key that its source has now";
}

/* Ends with the statement that widens the primary key, where there is one. Otherwise it ends with
 * the setting that accepts the table's key. */
static bool refuse_surplus_field(struct row_builder *builder, const char *field)
{
    const struct table_def *def = builder->def;
    const struct table_key *key = builder->row->key;
    const struct column *added = table_def_field_column(def, field, strlen(field), 0);
    struct buffer columns = {0};
    struct buffer fields = {0};
    struct buffer line = {0};
    bool is_wider = true; /* the record's key still has the table's */
    char *advice;

    for (size_t i = 0; i < key->count; i++) {
        const struct column *column = &def->columns[key->columns[i]];
        yyjson_val *name = row_part_name(def, &builder->change->key, column);

        is_wider &= name != NULL || column->source != FROM_FIELD;
        strbuf_list(&columns, ", ", "%s", column->sql_name);
        strbuf_list(&fields, ", ", "%s.%s", builder->change->topic,
                    name != NULL ? change_json_name(name) : column->name);
    }
    if (is_wider && added != NULL && key->is_primary && def->postgres.primary_name != NULL) {
        char *constraint = strbuf_quote(def->postgres.primary_name, '"');

        strbuf_add(&line,
                   ". Otherwise run: ALTER TABLE %s DROP CONSTRAINT %s, ADD PRIMARY KEY (%s, %s)",
                   def->postgres.primary_table, constraint, columns.at, added->sql_name);
        free(constraint);
    }
    advice = mapping_advice("key.fields", builder->source->settings->key_fields, ROW_FAULT_SIZE / 8,
                            strbuf_text(&fields));
    row_refuse_table(builder->row,
                     "%s: a record's key has the field %.63s, which the table's key lacks, so "
                     "different keys would share one row. %s. If they shall share it, set "
                     "output.table.key = key, and %s%s",
                     def->name, field, surplus_advice(builder, field), advice, strbuf_text(&line));
    free(advice);
    buffer_deinit(&columns);
    buffer_deinit(&fields);
    buffer_deinit(&line);
    return false;
}

/* False: the record's key has a field that row->key lacks. With `auto`, a key of one field may
 * only choose the record's partition, and a single column that matches no field gets the whole key.
 * Neither holds once the source has changed its key. */
static bool check_surplus_field(struct row_builder *builder)
{
    const struct table_def *def = builder->def;
    const struct table_key *key = builder->row->key;
    const struct change_part *part = &builder->change->key;
    const struct source_table *source = builder->source->table;
    const bool is_auto = builder->source->settings->key == TABLE_KEY_AUTO;
    const bool is_single = yyjson_obj_size(part->json) <= 1;
    const struct source_field *field;
    const char *surplus;

    if (is_auto && is_single && !builder->change->is_debezium) {
        return true;
    }
    surplus = key_surplus_field(builder, key);
    if (surplus == NULL) {
        return true;
    }
    field = source != NULL ? source_table_field(source, surplus) : NULL;
    if (is_auto && (field == NULL || !field->has_joined_key) &&
        (is_single || (key->count == 1 &&
                       row_part_field(def, part, &def->columns[key->columns[0]]).json == NULL))) {
        return true;
    }
    /* The event may be from before the source changed its key. Such events must be set aside. */
    if (builder->change->is_debezium && source != NULL && source->connector != NULL &&
        (!strlist_has(&source->key, surplus) ||
         (!is_auto && (field == NULL || !field->has_joined_key)))) {
        char *why = mem_print("a field of the record's key that the table's key lacks. %s",
                              surplus_advice(builder, surplus));

        row_refuse(builder->row, surplus, why);
        free(why);
        return false;
    }
    return refuse_surplus_field(builder, surplus);
}

/* For a table without a primary key, Debezium takes a unique index, also one that allows NULL.
 * Several rows may have such a key, so they are found as if they had none. */
static bool key_is_partly_null(const struct row_builder *builder)
{
    yyjson_obj_iter names = yyjson_obj_iter_with(builder->change->key.json);

    for (yyjson_val *name; (name = yyjson_obj_iter_next(&names)) != NULL;) {
        if (yyjson_is_null(yyjson_obj_iter_get_val(name))) {
            return field_map_key(builder->def) == NULL && row_builder_is_of_debezium(builder);
        }
    }
    return false;
}

static bool choose_by_record_key(struct row_builder *builder)
{
    const struct table_def *def = builder->def;
    const struct change *change = builder->change;

    if ((change_part_is_null(&change->key) && (change->is_debezium || def->key_count == 0)) ||
        (table_def_primary(def) == NULL && key_is_partly_null(builder))) {
        builder->finding = FIND_BY_BEFORE;
        return true;
    }
    builder->finding = FIND_BY_KEY;
    builder->row->key = field_map_key(def);
    if (builder->row->key == NULL && def->key_count > 1) {
        builder->row->key = key_fitting(builder);
    }
    if (builder->row->key != NULL) {
        return true;
    }
    builder->row->key = key_only(def);
    /* As `auto` creates it. Nothing tells which row of a key is the latest. */
    if (def->key_count == 0 && !yyjson_is_obj(change->key.json) &&
        builder->source->settings->create_tables &&
        (!def->dialect->is_ledger || def->may_replace_columns)) {
        return row_refuse_table(builder->row,
                                "%s: the table has no primary key. For a row for each record, set "
                                "output.table.key = none. To fill a new table with a key, stop the "
                                "job, and rename this one: ALTER TABLE %s RENAME TO \"old_%.59s\"; "
                                "Then run: %s",
                                def->name, def->name, change->topic,
                                advice_command("restart-from-beginning").text);
    }
    if (builder->row->key == NULL) {
        return row_refuse_table(builder->row,
                                "%s: the table has no primary key, and no unique index of the "
                                "key's fields. Give it one. For a row for each record, set: "
                                "output.table.key = none",
                                def->name);
    }
    return check_surplus_field(builder);
}

bool row_builder_is_log(const struct row_builder *builder)
{
    const struct table_def *def = builder->def;
    const struct table_key *primary = table_def_primary(def);

    return builder->source->settings->key == TABLE_KEY_NONE || def->parts[FROM_VALUE] != NULL ||
           table_def_column(def, "op", 2, 0) != NULL ||
           (primary != NULL && key_has_source(def, primary, FROM_OFFSET));
}

bool row_builder_is_of_debezium(const struct row_builder *builder)
{
    const struct source_table *source = builder->source->table;

    return builder->change->is_debezium || (builder->change->op == CHANGE_TOMBSTONE &&
                                            (builder->def->cache.has_delete_events ||
                                             (source != NULL && source->connector != NULL)));
}

const struct table_key *row_usual_key(const struct table_def *def,
                                      const struct table_settings *settings)
{
    const struct table_key *primary = table_def_primary(def);

    if (settings->key == TABLE_KEY_KEY || settings->key == TABLE_KEY_VALUE) {
        return key_only(def);
    }
    if (settings->key == TABLE_KEY_NONE || primary == NULL) {
        return NULL;
    }
    return key_is_generated(def, primary) || key_has_source(def, primary, FROM_OFFSET) ? NULL
                                                                                       : primary;
}

bool row_builder_choose_key(struct row_builder *builder)
{
    const struct table_key *primary = table_def_primary(builder->def);
    enum table_key_setting setting = builder->source->settings->key;
    struct row *row = builder->row;

    row->key = NULL;
    if (setting == TABLE_KEY_KEY) {
        if (!choose_by_record_key(builder)) {
            return false;
        }
        row->key = row_builder_source_key(builder, row->key);
        return true;
    }
    row->key = row_usual_key(builder->def, builder->source->settings);
    if (setting == TABLE_KEY_VALUE) {
        builder->finding = FIND_BY_VALUE;
        return row->key != NULL ||
               row_refuse_table(row,
                                "%s: with output.table.key = value, the table needs a primary key, "
                                "or one unique index. For a row for each record, set: "
                                "output.table.key = none",
                                builder->def->name);
    }
    builder->finding = row->key != NULL ? FIND_BY_KEY : FIND_NOTHING;
    if (primary != NULL && key_has_source(builder->def, primary, FROM_OFFSET)) {
        row->key = key_of_a_record(builder, primary);
    } else if (row->key != NULL) {
        return check_surplus_field(builder);
    } else if (row_builder_is_of_debezium(builder) && !row_builder_is_log(builder)) {
        /* A generated primary key may number the rows of a history. So does each identity column
         * that has got no fields. */
        row->key = key_fitting(builder);
        if (row->key == primary || (row->key != NULL && (builder->def->form & FORM_OWN_IDENTITY) &&
                                    key_is_generated(builder->def, row->key))) {
            row->key = NULL;
        }
        builder->finding = row->key != NULL ? FIND_BY_KEY : FIND_NOTHING;
    }
    return true;
}

bool row_builder_can_move(const struct row_builder *builder, const struct change_part *new_key)
{
    const struct table_key *key = builder->row->key;

    /* If the insert may have come first, the new key could have been deleted since. */
    if (!builder->source->is_one_partition && !builder->source->is_paired) {
        return false;
    }
    /* The insert is the new key's first record: it must not find a row. */
    if (builder->source->settings->upsert == TABLE_UPSERT_IGNORE) {
        return false;
    }
    /* The move would replace a row with the new key, which may be newer than a retried record. */
    if (builder->source->settings->deletes == TABLE_DELETES_IGNORE && builder->source->is_retry) {
        return false;
    }
    /* A soft delete leaves the old row, so its copy would break any other unique index. */
    if (builder->def->parts[FROM_DELETED] != NULL && builder->def->key_count > 1) {
        return false;
    }
    return builder->finding == FIND_BY_KEY && !(builder->def->form & FORM_WHOLE_KEY) &&
           !key_is_generated(builder->def, key) && key_fits(builder, key, new_key);
}

/* Where deleted rows stay, the insert of a change of a key would find the values of a deleted row
 * that has had the new key. */
bool row_builder_lacks_old_row(const struct row_builder *builder)
{
    const struct change *change = builder->change;
    bool keeps_deleted = builder->def->parts[FROM_DELETED] != NULL ||
                         builder->source->settings->deletes == TABLE_DELETES_IGNORE;

    if (builder->row->key == NULL || builder->row->op == ROW_REPLACE) {
        return true;
    }
    return keeps_deleted && change_old_key(change->record).size >= 0 &&
           !row_builder_can_move(builder, &change->key);
}

/* ---- a record's key that may not be its row's ---- */

static const char *scalar_text(yyjson_val *json)
{
    return yyjson_is_raw(json) ? yyjson_get_raw(json) : yyjson_get_str(json);
}

/* Such as 1 and 1.0. Two integers are compared by their digits, which a double may lose. */
static bool key_is_same_number(const char *key_text, yyjson_val *value)
{
    const char *number = yyjson_get_raw(value);

    return number != NULL && (strpbrk(number, ".eE") != NULL || strpbrk(key_text, ".eE") != NULL) &&
           rows_looks_like_number(
               (struct bytes){.at = key_text, .size = (int64_t)strlen(key_text)}) &&
           !islessgreater(strtod(key_text, NULL), strtod(number, NULL));
}

/* With `auto`: false if the record's key and value disagree about a key column. `field`: the key's
 * field for that column; NULL = the column gets the whole key. In a change event the two agree, but
 * a transform that flattens it may end that. */
static bool check_key_agrees(struct row_builder *builder, const struct column *column,
                             yyjson_val *field)
{
    const struct table_def *def = builder->def;
    const struct change *change = builder->change;
    yyjson_val *value = builder->row->fields[column - def->columns].json;
    const char *key_text = change->key.text.at;

    if (builder->source->settings->key != TABLE_KEY_AUTO || change->event != NULL ||
        change->row.json == NULL || (field == NULL && (def->form & FORM_WHOLE_KEY))) {
        return true;
    }
    if (field != NULL || change->key.text.size < 0) {
        key_text = scalar_text(field != NULL ? field : change->key.json);
    }
    if (key_text != NULL && scalar_text(value) != NULL &&
        strcmp(key_text, scalar_text(value)) != 0 && !key_is_same_number(key_text, value)) {
        return row_refuse_table(builder->row,
                                "%s: a record's key differs from its value's field for the column "
                                "%s. If the record's key identifies the row, set output.table.key "
                                "= key. If that field does, set: output.table.key = value",
                                def->name, column->name);
    }
    /* A serial column is mostly meant to number the rows, not to take the record's key. */
    if (change->key.json == NULL && !change->is_debezium && !def->dialect->is_ledger &&
        (value == NULL || yyjson_is_null(value)) &&
        (column->generation == GENERATED_BY_DEFAULT ||
         (column->default_expr != NULL && strstr(column->default_expr, "nextval(") != NULL))) {
        return row_refuse_table(builder->row,
                                "%s: the serial column %s would get the record's key, so records "
                                "with equal keys would replace each other. If they shall, set "
                                "output.table.key = key. For a row for each record, set: "
                                "output.table.key = none",
                                def->name, column->name);
    }
    return true;
}

/* ---- the key's cells ---- */

/* Fills the only key column with the record's whole key. A key that isn't an object may have a
 * logical type too. */
static const char *fill_whole_key(struct row_builder *builder, struct cell *cell,
                                  struct column *column)
{
    const struct change_part *key = &builder->change->key;
    const struct bytes record_key = builder->change->record->key;
    yyjson_val scalar = {0};

    if (builder->def->form & FORM_WHOLE_KEY) {
        return cell_fill_text(cell, builder->def, column, true, record_key);
    }
    if (key->text.size < 0) {
        return cell_fill(cell, &builder->rules, column, true,
                         (struct field){.json = key->json, .type = key->type});
    }
    if (key->json != NULL || key->type == NULL || key->type->kind < FIELD_BYTES) {
        return cell_fill_text(cell, builder->def, column, true, key->text);
    }
    if (key->is_string) {
        yyjson_set_strn(&scalar, key->text.at, (size_t)key->text.size);
    } else if (rows_looks_like_number(key->text)) {
        yyjson_set_raw(&scalar, key->text.at, (size_t)key->text.size);
    } else {
        return cell_fill_text(cell, builder->def, column, true, key->text);
    }
    return cell_fill(cell, &builder->rules, column, true,
                     (struct field){.json = &scalar, .type = key->type});
}

static bool refuse_missing(struct row_builder *builder, const struct change_part *key,
                           const struct column *column)
{
    if (builder->change->op == CHANGE_TOMBSTONE) {
        return false;
    }
    /* The value may have the field, once it is decoded. But kafka_value takes any bytes. */
    if (change_part_is_null(key) && builder->def->parts[FROM_VALUE] == NULL &&
        row_refuse_schema_id(builder->row, &builder->change->row, "value")) {
        return false;
    }
    if (builder->finding == FIND_BY_KEY && !yyjson_is_obj(key->json)) {
        return row_builder_refuse_part(builder, key, "key");
    }
    return row_builder_refuse(builder, column->name, "missing");
}

/* The event is right, so it isn't set aside. */
static bool refuse_null_in_primary(struct row_builder *builder, const struct column *column)
{
    const struct table_def *def = builder->def;
    const struct table_key *key = builder->row->key;
    struct buffer columns = {0};
    struct buffer line = {0};

    if (def->postgres.primary_name != NULL) {
        char *constraint = strbuf_quote(def->postgres.primary_name, '"');

        strbuf_add(&line, ". Run: ALTER TABLE %s DROP CONSTRAINT %s", def->postgres.primary_table,
                   constraint);
        for (size_t i = 0; i < key->count; i++) {
            strbuf_list(&columns, ", ", "%s", def->columns[key->columns[i]].sql_name);
            strbuf_add(&line, ", ALTER %s DROP NOT NULL", def->columns[key->columns[i]].sql_name);
        }
        strbuf_add(&line, ", ADD UNIQUE (%s)", columns.at);
        free(constraint);
    }
    row_refuse_table(builder->row,
                     "%s: the source's key allows NULL in %s. So the table needs a unique index in "
                     "place of its primary key%s",
                     def->name, column->name, strbuf_text(&line));
    buffer_deinit(&columns);
    buffer_deinit(&line);
    return false;
}

static bool fill_key_column(struct row_builder *builder, struct cell *cell, struct column *column,
                            const struct change_part *key, const struct change_part *value)
{
    const struct table_def *def = builder->def;
    bool is_only =
        builder->row->key->count == 1 && !change_part_is_null(key) &&
        (field_map_key(def) == NULL || !yyjson_is_obj(key->json) || (def->form & FORM_WHOLE_KEY));
    struct field field = {0};
    const char *fault;

    if (!(is_only && (def->form & FORM_WHOLE_KEY))) {
        field = row_part_field(def, key, column);
    }
    if (field.json == NULL && !(def->form & FORM_WHOLE_KEY) &&
        row_part_name(def, key, column) != NULL) {
        if (builder->row->key->is_primary && change_writes_row(builder->change) &&
            key_is_partly_null(builder)) {
            return refuse_null_in_primary(builder, column);
        }
        if (is_only) {
            return row_builder_refuse(builder, column->name,
                                      "null in the record's key, so it identifies no row");
        }
    }
    if ((field.json != NULL || is_only) && !check_key_agrees(builder, column, field.json)) {
        return false;
    }
    if (field.json == NULL && !is_only) {
        field = row_part_field(def, value, column);
    }
    if (is_only && yyjson_is_str(field.json) && (def->form & FORM_PARSED_KEY) &&
        column->kind == COLUMN_JSON && !column->is_list) {
        fault = cell_fill_text(cell, def, column, true,
                               (struct bytes){.at = yyjson_get_str(field.json),
                                              .size = (int64_t)yyjson_get_len(field.json)});
    } else if (field.json != NULL) {
        fault = cell_fill(cell, &builder->rules, column, true, field);
    } else if (is_only) {
        fault = fill_whole_key(builder, cell, column);
    } else {
        return refuse_missing(builder, key, column);
    }
    if (fault != NULL) {
        return row_builder_refuse(builder, is_only ? "key" : column->name, fault);
    }
    /* In a column of SQLite without a type, 7 and {"id":7} must be the same key. */
    if (builder->row->key->count == 1 && def->dialect->is_ledger &&
        column->kind != COLUMN_INTEGER && cell->kind != CELL_BYTES) {
        cell->kind = CELL_TEXT;
    }
    return true;
}

bool row_builder_fill_key(struct row_builder *builder, struct cell *cells,
                          const struct change_part *key, const struct change_part *value)
{
    static const struct change_part NO_KEY = {.text.size = -1};
    const struct table_key *table_key = builder->row->key;
    bool ok = true;

    for (size_t i = 0; ok && i < table_key->count; i++) {
        struct column *column = &builder->def->columns[table_key->columns[i]];
        struct cell *cell = &cells[table_key->columns[i]];

        if (column->source != FROM_FIELD) {
            ok = row_builder_fill_part(builder, cell, column, true);
        } else {
            ok = fill_key_column(builder, cell, column,
                                 builder->finding == FIND_BY_KEY ? key : &NO_KEY, value);
        }
    }
    return ok;
}
