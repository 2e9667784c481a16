#include "table/row_builder.h"

#include "base/log.h"
#include "table/compat.h"
#include "table/version_guard.h"

#include <stdio.h>
#include <yyjson.h>

/* ---- memory ---- */

static void row_reserve(struct row *row, size_t count)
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

void row_refuse(struct row *row, const char *subject, const char *why)
{
    snprintf(row->fault, ROW_FAULT_SIZE, "%.*s: %s", err_fit(subject, SUBJECT_SHOWN), subject, why);
}

void row_warn_of_reset(const struct table_def *def, struct column *column)
{
    if (warn_once(&column->warned, WARN_OF_DEFAULT)) {
        log_warning(
            "%s: a record has no field for the column %s, so its row loses the value that it "
            "had there. To keep such values, set output.table.upsert = merge",
            def->name, column->name);
    }
}

bool row_builder_refuse(struct row_builder *builder, const char *subject, const char *why)
{
    row_refuse(builder->row, subject, why);
    return false;
}

bool row_builder_refuse_part(struct row_builder *builder, const struct change_part *part,
                             const char *name)
{
    yyjson_doc *doc;
    bool is_json;

    if (change_part_is_null(part)) {
        return row_builder_refuse(builder, name, "missing");
    }
    if (part->text.size > 0 && part->text.at[0] == '\0') {
        snprintf(builder->row->fault, ROW_FAULT_SIZE,
                 "%s: begins with a schema registry's id: %s.format = registry reads it", name,
                 name);
        return false;
    }
    doc = change_json_read(part->text);
    is_json = doc != NULL || part->json != NULL;
    yyjson_doc_free(doc);
    return row_builder_refuse(builder, name, is_json ? "no JSON object" : "not JSON");
}

/* ---- the cells ---- */

/* Finds each column's field. Fields mostly come in the order of the columns and of their schema. */
static void row_builder_match(struct row_builder *builder, const struct change_part *part)
{
    struct row *row = builder->row;
    const struct field_type *type = part->type;
    yyjson_obj_iter names = yyjson_obj_iter_with(part->json);
    size_t near = 0;

    memset(row->fields, 0, builder->def->count * sizeof(*row->fields));
    row->extra_count = 0;
    if (row->extra_room < names.max) {
        row->extra_room = names.max;
        row->extras = mem_grow(row->extras, names.max, sizeof(*row->extras));
    }
    for (yyjson_val *name; (name = yyjson_obj_iter_next(&names)) != NULL;) {
        const char *text = change_json_name(name);
        struct column *column = table_def_column(builder->def, text, yyjson_get_len(name), near);
        const struct field_type *member =
            type != NULL && names.idx <= type->count ? &type->members[names.idx - 1] : NULL;

        if (column == NULL) {
            row->extras[row->extra_count++] = name;
            continue;
        }
        if (member == NULL || member->name == NULL || strcmp(member->name, text) != 0) {
            member = field_type_member(type, text);
        }
        near = (size_t)(column - builder->def->columns);
        if (row->fields[near].json == NULL) { /* of two with one name, the first counts */
            row->fields[near] =
                (struct field){.json = yyjson_obj_iter_get_val(name), .type = member};
        }
        if (column->source != FROM_FIELD && warn_once(&column->warned, WARN_OF_NAME)) {
            log_warning("%s: the column %s gets a part of the record itself, and not the field of "
                        "that name. To keep that field, rename it in the source",
                        builder->def->name, column->name);
        }
        cell_note_field_name(builder->def, column,
                             (struct bytes){.at = text, .size = (int64_t)yyjson_get_len(name)});
        column->has_field = true;
        near++;
    }
}

bool row_builder_fill_part(struct row_builder *builder, struct cell *cell,
                           const struct column *column, bool in_key)
{
    struct change *change = builder->change;
    const char *name = column->name + strlen("kafka_");
    struct bytes text = change->record->key;
    const char *fault;

    switch (column->source) {
    case FROM_PARTITION:
        cell_fill_integer(cell, change->partition);
        return true;
    case FROM_OFFSET:
        cell_fill_integer(cell, change->record->offset);
        return true;
    case FROM_TIMESTAMP:
        cell_fill_integer(cell, change->record->timestamp_ms);
        return true;
    case FROM_DELETED: /* 1 and 0 suit a column of numbers, too */
        cell_fill_integer(cell, 0);
        return true;
    case FROM_TOPIC:
        text = (struct bytes){.at = change->topic, .size = (int64_t)strlen(change->topic)};
        break;
    case FROM_VALUE:
        text = change_value(change);
        break;
    case FROM_KEY:
    case FROM_FIELD:
    case COLUMN_SOURCES:
        break;
    }
    if (text.size < 0) {
        bool is_needed = in_key || (!builder->def->dialect->checks_values && column->is_required &&
                                    column->default_expr == NULL && builder->row->op == ROW_WRITE);

        cell->kind = CELL_DEFAULT;
        return !is_needed || row_builder_refuse(builder, name, "missing");
    }
    fault = cell_fill_text(cell, builder->def, column, in_key, text);
    if (!builder->def->dialect->is_ledger && column->kind == COLUMN_BYTES) {
        cell->kind = CELL_BYTES;
    }
    return fault == NULL || row_builder_refuse(builder, name, fault);
}

/* True: output.table.key says that the table is a copy of a source table. */
static bool row_builder_is_copy(const struct row_builder *builder)
{
    enum table_key_setting setting = builder->source->settings->key;

    return setting == TABLE_KEY_KEY || setting == TABLE_KEY_VALUE;
}

/* True: the column isn't written, because the database generates its value. */
static bool row_builder_leaves_out(const struct row_builder *builder, size_t index)
{
    const struct column *column = &builder->def->columns[index];
    enum table_key_setting setting = builder->source->settings->key;
    yyjson_val *json = builder->row->fields[index].json;
    bool is_copy = row_builder_is_copy(builder);

    if (column->generation == GENERATED_NEVER && column->default_expr == NULL) {
        return false;
    }
    if (column->generation == GENERATED_STORED) {
        return true;
    }
    if (column->source != FROM_FIELD) {
        return false; /* kafka_offset and the like always come from the record */
    }
    /* Unless the table is a copy, the database fills a primary key that it can generate. */
    if (!is_copy && table_key_has(table_def_primary(builder->def), index)) {
        return column->generation != GENERATED_NEVER ||
               (setting == TABLE_KEY_NONE && column->default_expr != NULL);
    }
    if (column->generation == GENERATED_NEVER) {
        return false;
    }
    /* An identity column takes the field only if the record is a row of a source table. */
    if (json == NULL || yyjson_is_null(json)) {
        return true;
    }
    return !is_copy && !(builder->change->is_debezium && compat_fills_identity(builder->def));
}

/* The cell for a field that is null. The column's default replaces the null, unless the record
 * explicitly asks for NULL and the column allows it. */
static enum cell_kind row_builder_null(const struct row_builder *builder, struct column *column)
{
    bool is_explicit =
        builder->change->is_debezium || builder->source->settings->upsert == TABLE_UPSERT_MERGE;

    if (column->default_expr == NULL || (is_explicit && !column->is_required)) {
        return CELL_NULL;
    }
    if (warn_once(&column->warned, WARN_OF_DEFAULT)) {
        log_warning("%s: a null became the default of the column %s. %s", builder->def->name,
                    column->name,
                    column->is_required ? "It is NOT NULL"
                                        : "With output.table.upsert = merge it would be NULL");
    }
    return CELL_DEFAULT;
}

/* The cell for a column whose field is missing. */
static enum cell_kind row_builder_missing(const struct row_builder *builder)
{
    if (builder->finding != FIND_BY_KEY && builder->finding != FIND_BY_VALUE) {
        return CELL_DEFAULT;
    }
    if (builder->source->settings->upsert == TABLE_UPSERT_MERGE) {
        return CELL_KEPT;
    }
    return CELL_MISSING;
}

static bool row_builder_fill_field(struct row_builder *builder, struct cell *cell,
                                   struct column *column, struct field field)
{
    const char *version = builder->source->settings->version;
    bool is_version = version != NULL && strcmp(version, column->name) == 0;
    const char *fault = NULL;

    /* A column such as `op` or `source` gets that member of the envelope. In a copy only the
     * version column does: any other is a column that the source table has dropped. */
    if (field.json == NULL && (is_version || !row_builder_is_copy(builder)) &&
        change_is_envelope_name(column->name, column->name_size)) {
        field.json = change_envelope_member(builder->change, column->name);
    }
    if (field.json == NULL) {
        cell->kind = row_builder_missing(builder);
    } else if (yyjson_is_null(field.json)) {
        cell->kind = row_builder_null(builder, column);
        cell->is_doubtful = row_builder_doubts_null(builder, column, field.type);
    } else {
        fault = cell_fill(cell, &builder->rules, column, false, field);
    }
    if (fault != NULL) {
        builder->row->culprit = field.json;
        return row_builder_refuse(builder, column->name, fault);
    }
    if (cell->kind >= CELL_TEXT) {
        return true;
    }
    if (cell->kind == CELL_UNAVAILABLE && row_builder_lacks_old_row(builder)) {
        return row_builder_refuse(builder, column->name, ROW_NO_OLD_VALUE);
    }
    builder->row->lacks_values |= cell->kind == CELL_UNAVAILABLE;
    if (is_version) {
        return row_builder_refuse(builder, column->name, "missing, and it is output.table.version");
    }
    /* NOT NULL. PostgreSQL checks that itself. */
    if (!builder->def->dialect->checks_values && column->is_required &&
        column->default_expr == NULL && cell->kind < CELL_KEPT) {
        return row_builder_refuse(
            builder, builder->change->row.json == NULL ? "value" : column->name, "missing");
    }
    return true;
}

/* Fills the cells of a write, except those of its key. row_builder_match must have run. */
static bool row_builder_fill_values(struct row_builder *builder)
{
    const struct change_part *value = &builder->change->row;
    struct row *row = builder->row;
    bool has_fields = yyjson_is_obj(value->json) || change_part_is_null(value);
    bool ok = true;

    for (size_t i = 0; ok && i < builder->def->count; i++) {
        struct column *column = &builder->def->columns[i];

        if (table_key_has(row->key, i)) {
            continue;
        }
        if (row_builder_leaves_out(builder, i)) {
            row->cells[i].kind = CELL_ABSENT;
        } else if (column->source != FROM_FIELD) {
            ok = row_builder_fill_part(builder, &row->cells[i], column, false);
        } else if (!has_fields) {
            ok = row_builder_refuse_part(builder, value, "value");
        } else {
            ok = row_builder_fill_field(builder, &row->cells[i], column, row->fields[i]);
        }
    }
    return ok;
}

/* Fills kafka_offset and the like for a delete. A soft delete stores them in the row, and a retry
 * compares them with the row's. */
static bool row_builder_fill_kafka_columns(struct row_builder *builder, struct cell *cells)
{
    bool ok = true;

    for (size_t i = 0; ok && i < builder->def->count; i++) {
        const struct column *column = &builder->def->columns[i];

        if (column->generation == GENERATED_STORED || table_key_has(builder->row->key, i)) {
            continue;
        }
        if (column->source == FROM_DELETED) {
            cell_fill_integer(&cells[i], 1);
        } else if (column->source != FROM_FIELD && column->source <= FROM_KEY) {
            ok = row_builder_fill_part(builder, &cells[i], column, false);
        }
    }
    return ok;
}

/* Fills the cells of a delete, except those of its key. */
static bool row_builder_fill_deletion(struct row_builder *builder, struct cell *cells)
{
    for (size_t i = 0; i < builder->def->count; i++) {
        if (!table_key_has(builder->row->key, i)) {
            cells[i].kind =
                builder->def->columns[i].generation == GENERATED_NEVER ? CELL_NULL : CELL_ABSENT;
        }
    }
    return row_builder_fill_kafka_columns(builder, cells);
}

/* Fills the cells that identify a row without a key, from the event's `before`. A column that
 * `before` has no value for gets CELL_KEPT, and isn't compared. */
static bool row_builder_fill_before(struct row_builder *builder, struct cell *cells)
{
    const struct change_part *before = &builder->change->before;
    bool has_value = false;

    row_builder_match(builder, before);
    for (size_t i = 0; i < builder->def->count; i++) {
        struct column *column = &builder->def->columns[i];
        struct field field = builder->row->fields[i];
        const char *fault = NULL;

        cells[i].kind = row_builder_leaves_out(builder, i) ? CELL_ABSENT : CELL_KEPT;
        if (field.json == NULL || column->source != FROM_FIELD || cells[i].kind == CELL_ABSENT) {
            continue;
        }
        cells[i].kind = CELL_NULL;
        if (!yyjson_is_null(field.json)) {
            fault = cell_fill(&cells[i], &builder->rules, column, false, field);
        }
        if (fault != NULL) {
            builder->row->culprit = field.json;
            return row_builder_refuse(builder, column->name, fault);
        }
        cells[i].kind = cells[i].kind == CELL_UNAVAILABLE ? CELL_KEPT : cells[i].kind;
        has_value |= cells[i].kind != CELL_KEPT;
    }
    if (!has_value) {
        return row_builder_refuse(builder, "before",
                                  "missing, and the record has no key: the source's table needs a "
                                  "primary key, or REPLICA IDENTITY FULL");
    }
    return row_builder_fill_kafka_columns(builder, cells);
}

/* ---- what happens to the row ---- */

/* Turns a flattened event with __deleted into a delete, unless the table has a column __deleted,
 * and so keeps deleted rows. Debezium writes the string "true". A boolean may be any producer's
 * field, so it counts only in a record of Debezium's. */
static void row_builder_read_flat_delete(struct row_builder *builder)
{
    struct change *change = builder->change;

    for (size_t i = 0; builder->finding != FIND_NOTHING && i < builder->row->extra_count; i++) {
        yyjson_val *value = yyjson_obj_iter_get_val(builder->row->extras[i]);

        if (!yyjson_equals_str(builder->row->extras[i], CHANGE_DELETED_FIELD)) {
            continue;
        }
        builder->row->extras[i] = builder->row->extras[--builder->row->extra_count];
        if (yyjson_equals_str(value, "true") || (change->is_debezium && yyjson_is_true(value))) {
            change->op = CHANGE_DELETE;
            change->before = change->row;
            change->row = (struct change_part){.text.size = -1};
        }
        return;
    }
}

static bool table_is_log(const struct table_def *def)
{
    return def->parts[FROM_VALUE] != NULL || table_def_column(def, "op", 2, 0) != NULL;
}

static bool make_new_row(struct row_builder *builder)
{
    const struct table_def *def = builder->def;

    if (builder->change->op != CHANGE_WRITE && builder->source->settings->key == TABLE_KEY_AUTO &&
        !table_is_log(def) && warn_once(&builder->def->warned, WARN_OF_NEW_ROWS)) {
        log_warning("%s: an update or a delete became a new row, as the table has no primary key "
                    "that a record's key can fill. For a copy of the source, set output.table.key "
                    "= key; for a log of changes, output.table.key = none",
                    def->name);
    }
    builder->row->op = ROW_WRITE;
    builder->rules.is_log = true;
    if (builder->row->key != NULL &&
        !row_builder_fill_key(builder, builder->row->cells, &builder->change->key,
                              &builder->change->row)) {
        builder->row->key = NULL; /* PostgreSQL names the column that is missing */
    }
    return row_builder_fill_values(builder);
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
           table_def_column(builder->def, CHANGE_ROUTER_FIELD, strlen(CHANGE_ROUTER_FIELD), 0) !=
               NULL;
}

static bool make_truncation(struct row_builder *builder)
{
    builder->row->op = ROW_TRUNCATE;
    builder->row->key = NULL;
    if (!builder->source->is_one_partition) {
        return row_builder_refuse(
            builder, "truncate",
            "several partitions fill the table, so which records come before it "
            "isn't known. Empty the table yourself, or fill it again");
    }
    if (row_builder_has_several_sources(builder)) {
        return row_builder_refuse(builder, "truncate",
                                  "several source tables fill the table, and only one of them was "
                                  "emptied. Delete that one's rows yourself");
    }
    if (row_builder_may_hit_newer(builder)) {
        return row_builder_refuse(builder, "truncate", ROW_NO_AGE);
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

/* Debezium sends a change of a primary key as a delete and an insert, and the insert doesn't have
 * the unchanged large values (TOAST). So the delete moves the row to its new key, and the insert
 * finds it there. */
static bool make_deletion(struct row_builder *builder)
{
    struct change *change = builder->change;
    struct row *row = builder->row;

    row->op = ROW_DELETE;
    if (!row_builder_fill_key(builder, row->cells, &change->key, &change->before)) {
        row->op = ROW_SKIP;
        return row->fault[0] == '\0';
    }
    row_builder_doubt_key(builder);
    if (change->new_key.json != NULL && row_builder_can_move(builder, &change->new_key)) {
        if (row_builder_fill_key(builder, row->others, &change->new_key, &change->new_key) &&
            row_builder_fill_deletion(builder, row->others)) {
            row->op = ROW_MOVE;
        }
        row->fault[0] = '\0';
    }
    if (change->new_key.json != NULL) {
        row_builder_doubt_before(builder);
    }
    return row_builder_fill_deletion(builder, builder->row->cells);
}

static bool keys_are_equal(const struct row *row)
{
    for (size_t i = 0; i < row->key->count; i++) {
        struct bytes a = row->cells[row->key->columns[i]].text;
        struct bytes b = row->others[row->key->columns[i]].text;

        if (a.size != b.size || memcmp(a.at, b.at, (size_t)a.size) != 0) {
            return false;
        }
    }
    return true;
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
        .rules = {.def = def, .settings = source->settings, .change = change},
    };

    row_reserve(row, def->count + 1);
    row->fault[0] = '\0';
    row->culprit = NULL;
    row->lacks_values = row->delete_follows = false;
    for (size_t i = 0; i < def->count; i++) {
        row->cells[i].is_doubtful = false;
    }
    change->is_debezium |= source->settings->types == TABLE_TYPES_DEBEZIUM;
    row_builder_match(&builder, &change->row);
    if (!row_builder_choose_key(&builder)) {
        return false;
    }
    if (change->event == NULL && compat_opens_envelopes(def)) {
        row_builder_read_flat_delete(&builder);
    }
    if (builder.finding == FIND_NOTHING) {
        return make_new_row(&builder);
    }
    if (change->op == CHANGE_TRUNCATE) {
        return make_truncation(&builder);
    }
    if (builder.finding == FIND_BY_BEFORE) {
        return make_without_key(&builder);
    }
    if (!row_builder_check_key(&builder) ||
        !(change->op >= CHANGE_DELETE ? make_deletion(&builder) : make_upsert(&builder))) {
        return false;
    }
    /* A version column protects newer rows from retries, but a delete has no version. */
    if (row->op > ROW_WRITE && source->settings->version != NULL &&
        row_builder_may_hit_newer(&builder)) {
        return row_builder_refuse(&builder, "delete", ROW_NO_AGE);
    }
    return true;
}
