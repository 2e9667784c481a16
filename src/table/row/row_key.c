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
#include "table/def/table_form.h"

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
    return table_def_key_has(def, key, def->parts[source]);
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

        if (!table_def_key_has(def, key, column)) {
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

    if (table_def_key_has(builder->def, builder->row->key, alike)) {
        return "Its column has other capitals. Names are case-sensitive: rename the table's "
               "columns to match the fields";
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
    struct mapping_advice advice;

    for (size_t i = 0; i < key->count; i++) {
        const struct column *column = &def->columns[key->columns[i]];
        yyjson_val *name = row_part_name(def, &builder->change->key, column);

        is_wider &= name != NULL || column->source != FROM_FIELD;
        strbuf_list(&columns, ", ", "%s", column->sql_name);
        strbuf_list(&fields, ", ", "%s.%s", builder->change->topic,
                    name != NULL ? change_json_name(name) : column->name);
    }
    if (is_wider && added != NULL && key->is_primary && def->postgres.primary_name != NULL) {
        strbuf_add(
            &line, ". Otherwise run: ALTER TABLE %s DROP CONSTRAINT %s, ADD PRIMARY KEY (%s, %s)",
            def->postgres.primary_table, def->postgres.primary_name, columns.at, added->sql_name);
    }
    advice = mapping_advice("key.fields", builder->source->settings->key_fields, ROW_FAULT_SIZE / 8,
                            "%s", strbuf_text(&fields));
    row_refuse_table(builder->row,
                     "%s: a record's key has the field %.63s, which the table's key lacks, so "
                     "different keys would share one row. %s. If they shall share it, set "
                     "output.table.key = key, and %s%s",
                     def->name, field, surplus_advice(builder, field), advice.text,
                     strbuf_text(&line));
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
        return row_refuse(builder->row, surplus,
                          "a field of the record's key that the table's key lacks. %s",
                          surplus_advice(builder, surplus));
    }
    return refuse_surplus_field(builder, surplus);
}

bool row_builder_key_has_null(const struct row_builder *builder)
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
        (table_def_primary(def) == NULL && row_builder_key_has_null(builder))) {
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
           table_def_find(def, "op") != NULL || key_has_source(def, primary, FROM_OFFSET);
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

    if (row_is_for_copy(settings)) {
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
