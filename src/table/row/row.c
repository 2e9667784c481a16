#include "table/row/row_builder.h"

#include "table/def/table_form.h"
#include "table/row/version_guard.h"
#include "table/def/soft_delete.h"

#include <stdio.h>
#include <stdarg.h>
#include <yyjson.h>

/* ---- memory ---- */

void row_reserve(struct row *row, size_t count)
{
    if (count <= row->room) {
        return;
    }
    row->cells = mem_grow(row->cells, count, sizeof(*row->cells));
    row->others = mem_grow(row->others, count, sizeof(*row->others));
    row->fields = mem_grow(row->fields, count, sizeof(*row->fields));
    for (; row->room < count; row->room++) {
        row->cells[row->room] = row->others[row->room] = (struct cell){0};
    }
}

void row_deinit(struct row *row)
{
    for (size_t i = 0; i < row->room; i++) {
        buffer_deinit(&row->cells[i].room);
        buffer_deinit(&row->others[i].room);
    }
    free(row->cells);
    free(row->others);
    free(row->fields);
    free(row->extras);
    *row = (struct row){0};
}

/* ---- faults ---- */

enum { SUBJECT_SHOWN = 64 }; /* bytes: any name of PostgreSQL fits */

bool row_refuse(struct row *row, const char *subject, const char *format, ...)
{
    const int size =
        snprintf(row->fault, ROW_FAULT_SIZE, "%.*s: ", err_fit(subject, SUBJECT_SHOWN), subject);
    va_list args;

    va_start(args, format);
    vsnprintf(row->fault + size, (size_t)(ROW_FAULT_SIZE - size), format, args);
    va_end(args);
    row->is_table_fault = false;
    return false;
}

bool row_refuse_table(struct row *row, const char *format, ...)
{
    char text[2 * ROW_FAULT_SIZE];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    snprintf(row->fault, ROW_FAULT_SIZE, "%.*s", err_fit(text, ROW_FAULT_SIZE - 1), text);
    row->is_table_fault = true;
    return false;
}

bool row_refuse_schema_id(struct row *row, const struct change_part *part, const char *name)
{
    if (part->text.size <= 0 || part->text.at[0] != '\0') {
        return false;
    }
    row_refuse(row, name, "begins with a schema registry's id: %s.format = registry reads it",
               name);
    return true;
}

bool row_builder_refuse_part(struct row_builder *builder, const struct change_part *part,
                             const char *name)
{
    if (change_part_is_null(part)) {
        return row_refuse(builder->row, name, "missing");
    }
    if (row_refuse_schema_id(builder->row, part, name)) {
        return false;
    }
    return row_refuse(builder->row, name,
                      part->json != NULL || change_json_is_valid(part->text) ? "no JSON object"
                                                                             : "not JSON");
}

/* ---- what happens to the row ---- */

/* Turns a flattened event with __deleted into a delete, unless a column gets that field, and so
 * keeps deleted rows. Debezium writes the string "true". A boolean may be any producer's field, so
 * it counts only in a record of Debezium's, or for the column that marks deletes. False: the table
 * is refused. */
static bool row_builder_read_flat_delete(struct row_builder *builder)
{
    const struct column *mark = builder->def->parts[FROM_DELETED];
    struct change *change = builder->change;
    struct row *row = builder->row;
    yyjson_val *value = NULL;

    if (soft_delete_is_ordinary_field(builder->source->settings) ||
        (builder->finding == FIND_NOTHING &&
         builder->source->settings->deletes != TABLE_DELETES_MARK)) {
        return true;
    }
    if (mark != NULL && mark == table_def_field_column(builder->def, CHANGE_DELETED_FIELD,
                                                       strlen(CHANGE_DELETED_FIELD), 0)) {
        value = row->fields[mark - builder->def->columns].json;
    }
    for (size_t i = 0; value == NULL && i < row->extra_count; i++) {
        if (yyjson_equals_str(row->extras[i], CHANGE_DELETED_FIELD)) {
            value = yyjson_obj_iter_get_val(row->extras[i]);
            if (yyjson_is_true(value) && !change->is_debezium) {
                return row_refuse_table(row,
                                        "%s has no column for the field __deleted. Only the string "
                                        "\"true\" or a tombstone "
                                        "deletes a row, and no boolean. To keep the field, set: "
                                        "output.create.columns = true",
                                        builder->def->name);
            }
            row->extras[i] = row->extras[--row->extra_count];
        }
    }
    if (yyjson_equals_str(value, "true") || yyjson_is_true(value)) {
        change->op = CHANGE_DELETE;
        change->before = change->row;
        if (builder->finding != FIND_NOTHING) { /* a new row needs the values */
            change->row = (struct change_part){.text.size = -1};
        }
    }
    return true;
}

/* True: output.table.deletes = ignore leaves the record out, even if its key doesn't fit. The
 * delete of a change of a key still moves its row. */
static bool make_ignored(struct row_builder *builder)
{
    const struct change *change = builder->change;
    struct row *row = builder->row;

    row->is_ignored = builder->source->settings->deletes == TABLE_DELETES_IGNORE &&
                      !change_writes_row(change) &&
                      (change->new_key.json == NULL || builder->finding == FIND_NOTHING);
    if (row->is_ignored) {
        row->op = ROW_SKIP;
        row->key = NULL;
        row->fault[0] = '\0';
    }
    return row->is_ignored;
}

/* ExtractNewRecordState drops an update's old row, and turns a delete into a tombstone. Without a
 * key, neither finds its row. A table that stores what each record was is a log. */
static bool row_builder_check_flat_without_key(struct row_builder *builder)
{
    const struct table_def *def = builder->def;
    const struct change *change = builder->change;
    /* A flattened delete keeps its schema, so JsonConverter wraps its null. In other formats,
     * only the records before it tell it from the tombstone that follows a delete event. */
    const bool is_delete = change->op == CHANGE_TOMBSTONE && builder->finding == FIND_BY_BEFORE &&
                           row_builder_is_of_debezium(builder) && !def->cache.has_delete_events &&
                           (change->record->value.size >= 0 ||
                            (def->cache.has_plain_rows && builder->source->is_one_partition));
    const bool is_update =
        change->event == NULL &&
        yyjson_equals_str(yyjson_obj_get(change->row.json, CHANGE_OP_FIELD), "u");

    if (!(is_delete || is_update) || row_builder_is_log(builder) || def->is_jdbc ||
        table_def_field_column(def, CHANGE_OP_FIELD, strlen(CHANGE_OP_FIELD), 0) != NULL ||
        table_def_field_column(def, CHANGE_DELETED_FIELD, strlen(CHANGE_DELETED_FIELD), 0) !=
            NULL) {
        return true;
    }
    return row_refuse_table(
        builder->row,
        "%s: a flattened update or delete can't find its old row without a key. For a copy of the "
        "source, remove ExtractNewRecordState from the connector, and fill a new table from a new "
        "snapshot. For a log of changes, add a column __op of text",
        def->name);
}

static bool make_new_row(struct row_builder *builder)
{
    const struct table_def *def = builder->def;
    const enum change_op op = builder->change->op;

    if (def->is_jdbc && (op == CHANGE_TOMBSTONE || op == CHANGE_TRUNCATE)) {
        builder->row->op = ROW_SKIP;
        builder->row->key = NULL;
        builder->row->is_ignored = true;
        return true;
    }
    if (op != CHANGE_WRITE && !row_builder_is_log(builder)) {
        return row_refuse_table(
            builder->row,
            "%s: an update or a delete would become a new row, as the table has no key that finds "
            "the old row. For a copy of the source, give the table its source's key, and set "
            "output.table.key = key. For a log of changes in this table alone, add a column op of "
            "text. For such a log in each of the job's tables, set: output.table.key = none",
            def->name);
    }
    builder->row->op = ROW_WRITE;
    builder->rules.is_log = true;
    if (builder->row->key != NULL &&
        !row_builder_fill_key(builder, builder->row->cells, &builder->change->key,
                              &builder->change->row)) {
        builder->row->key = NULL; /* PostgreSQL names the column that is missing */
    }
    return def->is_appended ? row_builder_fill_appended(builder) : row_builder_fill_values(builder);
}

/* True: the record is retried, and its delete can't spare the rows that are newer. */
static bool row_builder_may_hit_newer(const struct row_builder *builder)
{
    return builder->source->is_retry &&
           !version_guard_knows_age(builder->def->parts, builder->source->is_one_partition);
}

/* A process that has just begun may not have seen a second table yet. But ByLogicalTableRouter's
 * field tells of them, too. */
static bool row_builder_has_several_sources(const struct row_builder *builder)
{
    const struct source_table *source = builder->source->table;

    return (source != NULL && source->has_several_sources) ||
           table_def_field_column(builder->def, CHANGE_ROUTER_FIELD, strlen(CHANGE_ROUTER_FIELD),
                                  0) != NULL;
}

static bool make_truncation(struct row_builder *builder)
{
    builder->row->op = ROW_TRUNCATE;
    builder->row->key = NULL;
    if (!builder->source->is_one_partition) {
        return row_refuse(builder->row, "truncate",
                          "several partitions fill the table, so the job can't determine which "
                          "rows are older than the truncate. Newer rows may be there already: fill "
                          "the table again. With a PostgreSQL source, you can use repair --delete");
    }
    if (row_builder_has_several_sources(builder)) {
        return row_refuse(builder->row, "truncate",
                          "several source tables fill the table, and only one of them was "
                          "emptied. Delete that one's rows yourself");
    }
    if (row_builder_may_hit_newer(builder)) {
        return row_refuse(builder->row, "truncate", ROW_NO_AGE);
    }
    return row_builder_fill_deletion(builder, builder->row->cells);
}

static bool make_without_key(struct row_builder *builder)
{
    struct row *row = builder->row;

    if (builder->change->op == CHANGE_TOMBSTONE) {
        row->op = ROW_SKIP;
        return true;
    }
    if (builder->change->op == CHANGE_DELETE) {
        row->op = ROW_DELETE;
        return row_builder_fill_before(builder, row->cells);
    }
    row->op = builder->change->op == CHANGE_UPDATE ? ROW_REPLACE : ROW_WRITE;
    if (row->op == ROW_REPLACE) {
        if (!row_builder_fill_before(builder, row->others)) {
            return false;
        }
        row_builder_match(builder, &builder->change->row);
    }
    return row_builder_fill_values(builder);
}

static bool keys_are_equal(const struct row *row)
{
    for (size_t i = 0; i < row->key->count; i++) {
        const size_t column = row->key->columns[i];

        if (!bytes_are_equal(&row->cells[column].text, &row->others[column].text)) {
            return false;
        }
    }
    return true;
}

/* If only the rest of a record's key changes, the delete and the insert mean one row. They may be
 * in two partitions, and then the delete or its tombstone may come last. */
static bool check_partial_key(struct row_builder *builder)
{
    const struct change_part *new_key = &builder->change->new_key;
    struct row *row = builder->row;

    if (!builder->source->is_one_partition && field_map_key(builder->def) != NULL &&
        yyjson_obj_size(new_key->json) > row->key->count &&
        row_builder_fill_key(builder, row->others, new_key, new_key) && keys_are_equal(row)) {
        return row_refuse_table(
            row,
            "%s: a changed key may lose its row, since output.table.key.fields has only a part of "
            "the record's key, and several partitions fill the table. Use the record's whole key, "
            "in the table and in that setting",
            builder->def->name);
    }
    row->fault[0] = '\0';
    return true;
}

/* The tombstone's key doesn't have all columns of the table's key. That is harmless if the settings
 * say so, or if a delete event comes before each tombstone. */
static bool make_tombstone_without_row(struct row_builder *builder)
{
    const struct table_def *def = builder->def;

    builder->row->op = ROW_SKIP;
    if (builder->finding == FIND_BY_VALUE || def->cache.has_delete_events ||
        (row_builder_is_of_debezium(builder) && !def->cache.has_plain_rows)) {
        return true;
    }
    if (change_part_is_null(&builder->change->key)) {
        return row_refuse(builder->row, "key", "missing");
    }
    return row_refuse_table(builder->row,
                            "%s: a tombstone's key has only a part of the table's key, so it can "
                            "delete no row. Give the records the table's whole key. To keep the "
                            "rows, set: %s",
                            def->name,
                            def->parts[FROM_DELETED] != NULL ? "output.table.key = value"
                                                             : "output.table.deletes = ignore");
}

/* Debezium sends a change of a primary key as a delete and an insert, and the insert doesn't have
 * the unchanged large values (TOAST). So the delete moves the row to its new key, and the insert
 * finds it there. */
static bool make_deletion(struct row_builder *builder)
{
    struct change *change = builder->change;
    struct row *row = builder->row;

    row->op = ROW_DELETE;
    if (!row_builder_fill_key(builder, row->cells, &change->key, &change->before)) {
        return row->fault[0] == '\0' && make_tombstone_without_row(builder);
    }
    if (!check_partial_key(builder)) {
        return false;
    }
    row_builder_warn_of_stand_in_key(builder);
    if (change->new_key.json != NULL && row_builder_can_move(builder, &change->new_key)) {
        if (row_builder_fill_key(builder, row->others, &change->new_key, &change->new_key) &&
            row_builder_fill_deletion(builder, row->others)) {
            row->op = ROW_MOVE;
        }
        row->fault[0] = '\0';
    }
    if (change->new_key.json != NULL) {
        row_builder_mark_toast_in_before(builder);
    }
    return row_builder_fill_deletion(builder, builder->row->cells);
}

/* An update may change a key column that comes from the value. Then `before` identifies the old
 * row, which is deleted. */
static bool make_upsert(struct row_builder *builder)
{
    struct change *change = builder->change;
    struct row *row = builder->row;

    row->op = ROW_WRITE;
    if (!row_builder_fill_key(builder, row->cells, &change->key, &change->row)) {
        return false;
    }
    row->may_have_new_key = row_builder_may_hide_key_change(builder);
    if (change->op == CHANGE_UPDATE && change->before.json != NULL) {
        if (row_builder_fill_key(builder, row->others, &change->key, &change->before) &&
            !keys_are_equal(row) && row_builder_fill_deletion(builder, row->others)) {
            row->op = ROW_REPLACE;
        }
        row->fault[0] = '\0';
    }
    return row_builder_fill_values(builder);
}

bool row_make(struct row *row, struct table_def *def, const struct row_source *source,
              struct change *change)
{
    struct row_builder builder = {
        .row = row,
        .def = def,
        .source = source,
        .change = change,
        .rules = {.def = def,
                  .settings = source->settings,
                  .change = change,
                  .given = field_map_types(def->map)},
    };

    row_reserve(row, def->count + 1);
    row->table = def->subject;
    row->is_table_fault = false;
    row->fault[0] = '\0';
    row->may_have_new_key = row->lacks_values = row->delete_follows = row->has_misfit = false;
    row->is_insert = change->event != NULL && change->op == CHANGE_WRITE && !source->is_retry;
    for (size_t i = 0; i < def->count; i++) {
        row->cells[i].may_be_unchanged_toast = false;
    }
    change->is_debezium |= source->settings->types == TABLE_TYPES_DEBEZIUM;
    if (!source->is_matched) {
        row_builder_match(&builder, &change->row);
    }
    if (!row_builder_choose_key(&builder)) {
        return make_ignored(&builder);
    }
    if (builder.twice != NULL) {
        return row_refuse(
            row, builder.twice->name,
            "the field comes twice, with different values. A column kafka_value keeps both");
    }
    if (change->event == NULL && !(def->form & FORM_KEEPS_ENVELOPE) &&
        !row_builder_read_flat_delete(&builder)) {
        return false;
    }
    def->cache.has_delete_events |= change->op == CHANGE_DELETE;
    def->cache.has_plain_rows |= change->op == CHANGE_WRITE && change->event == NULL;
    if (make_ignored(&builder)) {
        return true;
    }
    if (source->settings->upsert == TABLE_UPSERT_IGNORE && row->key == NULL &&
        change_writes_row(change)) {
        return row_refuse_table(row,
                                "%s: output.table.upsert = ignore would leave no duplicate out, "
                                "since no key finds a record's row. Give the table a primary key. "
                                "Or, for a row for each record, set: output.table.upsert = replace",
                                def->name);
    }
    if (builder.finding == FIND_NOTHING) {
        return row_builder_check_flat_without_key(&builder) && make_new_row(&builder);
    }
    if (change->op == CHANGE_TRUNCATE) {
        return make_truncation(&builder);
    }
    if (builder.finding == FIND_BY_BEFORE) {
        return row_builder_check_flat_without_key(&builder) && make_without_key(&builder);
    }
    if (!row_builder_check_key(&builder) ||
        !(change_writes_row(change) ? make_upsert(&builder) : make_deletion(&builder))) {
        return false;
    }
    /* A version column protects newer rows from retries, but a delete has no version. */
    if (row->op > ROW_WRITE && source->settings->version != NULL &&
        row_builder_may_hit_newer(&builder)) {
        return row_refuse(row, "delete", ROW_NO_AGE);
    }
    return true;
}
