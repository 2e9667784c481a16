/* PostgreSQL's log lacks a part of each row, unless the table has REPLICA IDENTITY FULL. Debezium's
 * events then have stand-ins that look like values:
 *
 *     `after` of an update     null for an unchanged large value whose type has no placeholder
 *     `before` of an update    null; or as that of a delete, if the update has changed a column of
 *                              the index that REPLICA IDENTITY names
 *     `before` of a delete     null, zero, "" or the default for each column outside the key
 *     the key of a delete      the same, if REPLICA IDENTITY names an index without its columns */
#include "table/row/row_builder.h"

#include "base/advice.h"
#include "base/log.h"

#include <yyjson.h>

/* ---- a null for a large value ---- */

/* text[] and bigint[] have one, too. But their schemas are those of inet[] and oid[], which have
 * none. */
static bool array_has_placeholder(const struct field_type *item)
{
    return item != NULL &&
           (item->kind == FIELD_INT32 || item->kind == FIELD_DATE || item->kind == FIELD_UUID ||
            item->kind == FIELD_JSON || item->kind == FIELD_BYTES);
}

/* Strings, bytes and maps have a placeholder, and most other types are small. */
static bool type_may_lack_placeholder(const struct column *column, const struct field_type *type)
{
    if (type == NULL) {
        return column->is_list || column->kind == COLUMN_OTHER || column->kind == COLUMN_BITS ||
               column->kind == COLUMN_GEOMETRY;
    }
    if (type->kind == FIELD_LIST) {
        return !array_has_placeholder(field_type_item(type));
    }
    return type->kind == FIELD_STRUCT || type->kind == FIELD_BITS || type->kind == FIELD_GEOMETRY;
}

/* A flattened event may be an update, and so is the insert of a change of a key. */
bool row_builder_null_may_be_toast(const struct row_builder *builder, const struct column *column,
                                   const struct field_type *type)
{
    const struct change *change = builder->change;

    if (builder->row->key == NULL || !type_may_lack_placeholder(column, type) ||
        row_part_field(builder->def, &change->before, column).json != NULL ||
        !change_is_from_postgres(change)) {
        return false;
    }
    return change->op == CHANGE_UPDATE || change->event == NULL ||
           change_old_key(change->record).size >= 0;
}

/* For the delete of a change of a key. Unless the row moves, its insert finds no old row to compare
 * with. */
void row_builder_mark_toast_in_before(struct row_builder *builder)
{
    const struct table_def *def = builder->def;
    bool may_lose = builder->row->op == ROW_DELETE && change_is_from_postgres(builder->change);

    for (size_t i = 0; may_lose && i < def->count; i++) {
        struct field old = row_part_field(def, &builder->change->before, &def->columns[i]);

        builder->row->cells[i].may_be_unchanged_toast =
            old.json == NULL && type_may_lack_placeholder(&def->columns[i], old.type) &&
            row_part_name(def, &builder->change->before, &def->columns[i]) != NULL;
    }
}

void row_refuse_erasing(struct row *row, const char *column)
{
    row_refuse(
        row, column,
        "a null would erase a large value. Debezium also sends null for such a value if it is "
        "unchanged. If the source has NULL now, set the copy's value to NULL. Otherwise set "
        "REPLICA IDENTITY FULL in the source, skip this event, and run: %s",
        advice_command("repair").text);
}

/* ---- a key that is wider than the source's ---- */

#define UNKNOWN_PARTITION                                                                          \
    "the table is partitioned by this column, and the event lacks its old value. If no two rows "  \
    "of the source share a record's key, set: "

static bool builder_key_has(const struct row_builder *builder, size_t column)
{
    const struct table_def *def = builder->def;

    return row_part_field(def, &builder->change->key, &def->columns[column]).json != NULL;
}

/* Without the setting, the log says once which key the job takes. If the job's rule is undecided,
 * output_table_store sees has_used_source_key, and stops the job. */
static bool builder_takes_record_key(const struct row_builder *builder)
{
    enum partitioned_key setting = builder->source->settings->partitioned_key;
    enum partitioned_key rule = builder->source->partitioned_key;
    bool is_record = rule == PARTITIONED_KEY_AUTO || rule == PARTITIONED_KEY_RECORD;
    const char *table = builder->def->name;

    if (setting != PARTITIONED_KEY_AUTO) {
        return setting == PARTITIONED_KEY_RECORD;
    }
    if (builder->def->cache.has_used_source_key) {
        return is_record;
    }
    builder->def->cache.has_used_source_key = true;
    if (is_record) {
        log_notice("%s: the table's primary key has a partitioning column that the records' keys "
                   "lack. The job finds each row by the record's key alone, so records with the "
                   "same key change the same row. If different rows of the source can have the "
                   "same record key, set output.table.partitioned.key = primary",
                   table);
    } else if (rule == PARTITIONED_KEY_PRIMARY) {
        log_notice("%s: the table's primary key has a partitioning column that the records' keys "
                   "lack. The job finds each row by the whole primary key. If each row of the "
                   "source has its own record key, you may set output.table.partitioned.key = "
                   "record. An update of the partitioning column then moves the row",
                   table);
    }
    return is_record;
}

/* Any other column may be there because the record's key doesn't identify a row: the connector's
 * message.key.columns can name a part of the source's key. Rows would then overwrite each other. */
const struct table_key *row_builder_source_key(struct row_builder *builder,
                                               const struct table_key *key)
{
    struct table_def *def = builder->def;
    struct table_key *own = &def->cache.source_key;
    size_t size = yyjson_obj_size(builder->change->key.json);
    size_t found = 0;

    if (key == NULL || size == 0 || size >= key->count || key == field_map_key(def) ||
        !change_is_from_postgres(builder->change)) {
        return key;
    }
    for (size_t i = 0; i < key->count; i++) {
        const struct column *column = &def->columns[key->columns[i]];

        if (builder_key_has(builder, key->columns[i])) {
            found++;
        } else if (!column->is_partition_key || column->source != FROM_FIELD) {
            return key;
        }
    }
    if (found != size || !builder_takes_record_key(builder)) {
        return key;
    }
    own->columns = mem_grow(own->columns, size, sizeof(*own->columns));
    own->count = 0;
    for (size_t i = 0; i < key->count; i++) {
        if (builder_key_has(builder, key->columns[i])) {
            own->columns[own->count++] = key->columns[i];
        }
    }
    return own;
}

/* Zero in each of Debezium's encodings. */
static bool json_is_zero(yyjson_val *json)
{
    yyjson_val *value = yyjson_is_obj(json) ? yyjson_obj_get(json, "value") : json; /* a decimal */
    const char *text = change_json_text(value).at;

    if (text == NULL) {
        return yyjson_is_false(json);
    }
    text += strncmp(text, "1970-01-01", strlen("1970-01-01")) == 0 ? strlen("1970-01-01") : 0;
    return text[strspn(text, "0.:-TZ")] == '\0' || strcmp(text, "AA==") == 0;
}

/* True: `before` has a value outside the record's key that can be no stand-in.
 * `counts_defaults`: also in a field whose default may be one. */
static bool builder_has_old_row(const struct row_builder *builder, bool counts_defaults)
{
    const struct change *change = builder->change;
    yyjson_obj_iter names = yyjson_obj_iter_with(change->before.json);

    for (yyjson_val *name; (name = yyjson_obj_iter_next(&names)) != NULL;) {
        const char *text = change_json_name(name);
        const struct field_type *type = field_type_member(change->before.type, text);
        yyjson_val *value = yyjson_obj_iter_get_val(name);

        /* The fields that a transform adds begin with two underscores. */
        if ((yyjson_is_raw(value) || yyjson_is_str(value)) && !json_is_zero(value) &&
            (counts_defaults || type == NULL || !type->has_default) &&
            yyjson_obj_get(change->key.json, text) == NULL && strncmp(text, "__", 2) != 0) {
            return true;
        }
    }
    return false;
}

/* An update has a `before` hardly ever without REPLICA IDENTITY FULL, so a zero is true there. */
static bool builder_lacks_old_value(const struct row_builder *builder, const struct column *column)
{
    const struct change *change = builder->change;
    struct field old = row_part_field(builder->def, &change->before, column);

    if (change->op == CHANGE_UPDATE) {
        return old.json == NULL;
    }
    return (json_is_zero(old.json) || (old.type != NULL && old.type->has_default)) &&
           !builder_has_old_row(builder, false);
}

static bool builder_refuse_old_key(struct row_builder *builder, const struct column *column)
{
    if (column->is_partition_key && builder->finding == FIND_BY_KEY &&
        builder->row->key != field_map_key(builder->def)) {
        return row_refuse(builder->row, column->name,
                          builder->source->settings->key == TABLE_KEY_AUTO
                              ? UNKNOWN_PARTITION "output.table.key = key"
                              : UNKNOWN_PARTITION "output.table.partitioned.key = record");
    }
    return row_refuse(builder->row, column->name,
                      "a column of the table's key that the record's key lacks, and the event "
                      "lacks its old value. Give the table the primary key that its source has "
                      "now. For later events, REPLICA IDENTITY FULL in the source helps, too");
}

bool row_builder_check_key(struct row_builder *builder)
{
    struct table_def *def = builder->def;
    const struct table_key *key = builder->row->key;
    const struct change *change = builder->change;

    /* A single column that matches no field gets the record's whole key. */
    if ((change->op != CHANGE_UPDATE && change->op != CHANGE_DELETE) ||
        yyjson_obj_size(change->key.json) == 0 ||
        (key->count == 1 && builder->finding == FIND_BY_KEY)) {
        return true;
    }
    for (size_t i = 0; i < key->count; i++) {
        const struct column *column = &def->columns[key->columns[i]];

        if (column->source == FROM_FIELD && !builder_key_has(builder, key->columns[i]) &&
            change_is_from_postgres(change) && builder_lacks_old_value(builder, column)) {
            return builder_refuse_old_key(builder, column);
        }
    }
    return true;
}

/* ---- a key that the log lacks ---- */

/* The log has an old key only if a column of the REPLICA IDENTITY has changed. An index for that
 * has only NOT NULL columns. So if the table has just one of them, the index is the key. */
bool row_builder_may_hide_key_change(const struct row_builder *builder)
{
    const struct change *change = builder->change;
    const struct field_type *type = change->row.type;
    size_t required = 0;

    if (change->op != CHANGE_UPDATE || change->before.json != NULL || builder->source->is_retry) {
        return false;
    }
    for (size_t i = 0; type != NULL && i < type->count && required < 2; i++) {
        required += type->members[i].is_required ? 1 : 0;
    }
    return (type == NULL || required >= 2) && yyjson_obj_size(change->key.json) > 0 &&
           change_is_from_postgres(change);
}

void row_warn_of_no_row(struct table_def *def)
{
    warning_say(WARN_UPDATE_WITHOUT_ROW, def->subject,
                "%s: an update has found no row with its key, and has added one. If the source's "
                "table has REPLICA IDENTITY USING INDEX, the update may have changed the key, and "
                "the old row stays: set REPLICA IDENTITY FULL there. Otherwise the job never read "
                "the row's insert: there was no snapshot, say, or the topic is compacted. See "
                "oncesink-troubleshooting(7), When the copy may be wrong",
                def->name);
}

/* With the default REPLICA IDENTITY a key of zero is true, and all other fields are stand-ins. With
 * FULL it is true as well, but no event tells FULL from an index. */
void row_builder_warn_of_stand_in_key(struct row_builder *builder)
{
    const struct change *change = builder->change;
    yyjson_obj_iter keys = yyjson_obj_iter_with(change->key.json);
    yyjson_val *zero;

    do {
        zero = yyjson_obj_iter_next(&keys);
    } while (zero != NULL && !json_is_zero(yyjson_obj_iter_get_val(zero)));
    if (zero != NULL && change_is_from_postgres(change) && builder_has_old_row(builder, true) &&
        warning_is_due(WARN_ZERO_KEY, builder->def->subject)) {
        warning_say(WARN_ZERO_KEY, builder->def->subject,
                    "%s: a delete's key has zero or nothing for %.63s. If the source's table "
                    "has REPLICA IDENTITY USING INDEX, and that index lacks this column, "
                    "Debezium has made the key up, and deletes miss their rows or hit others. "
                    "Then set REPLICA IDENTITY FULL there; %s finds the wrong rows. Otherwise "
                    "all is well",
                    builder->def->name, change_json_name(zero), advice_command("compare").text);
    }
}
