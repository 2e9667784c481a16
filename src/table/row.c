#include "table/row_builder.h"

#include "base/log.h"
#include "table/compat.h"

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

void row_refuse(struct row *row, const char *subject, const char *why)
{
    snprintf(row->fault, ROW_FAULT_SIZE, "%.*s: %s", err_fit(subject, POSTGRES_NAME_MAX + 1),
             subject, why);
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

bool making_refuse(struct making *making, const char *subject, const char *why)
{
    row_refuse(making->row, subject, why);
    return false;
}

bool making_refuse_part(struct making *making, const struct change_part *part, const char *name)
{
    yyjson_doc *doc;
    bool is_json;

    if (change_part_is_null(part)) {
        return making_refuse(making, name, "missing");
    }
    if (part->text.size > 0 && part->text.at[0] == '\0') {
        snprintf(making->row->fault, ROW_FAULT_SIZE,
                 "%s: begins with a schema registry's id: %s.format = registry reads it", name,
                 name);
        return false;
    }
    doc = change_json_read(part->text);
    is_json = doc != NULL || part->json != NULL;
    yyjson_doc_free(doc);
    return making_refuse(making, name, is_json ? "no JSON object" : "not JSON");
}

/* ---- the cells ---- */

/* Finds each column's field. Fields mostly come in the order of the columns and of their schema. */
static void making_match(struct making *making, const struct change_part *part)
{
    struct row *row = making->row;
    const struct field_type *type = part->type;
    yyjson_obj_iter names = yyjson_obj_iter_with(part->json);
    size_t near = 0;

    memset(row->fields, 0, making->def->count * sizeof(*row->fields));
    row->extra_count = 0;
    if (row->extra_room < names.max) {
        row->extra_room = names.max;
        row->extras = mem_grow(row->extras, names.max, sizeof(*row->extras));
    }
    for (yyjson_val *name; (name = yyjson_obj_iter_next(&names)) != NULL;) {
        const char *text = change_json_name(name);
        struct column *column = table_def_column(making->def, text, yyjson_get_len(name), near);
        const struct field_type *member =
            type != NULL && names.idx <= type->count ? &type->members[names.idx - 1] : NULL;

        if (column == NULL) {
            row->extras[row->extra_count++] = name;
            continue;
        }
        if (member == NULL || member->name == NULL || strcmp(member->name, text) != 0) {
            member = field_type_member(type, text);
        }
        near = (size_t)(column - making->def->columns);
        if (row->fields[near].json == NULL) { /* of two with one name, the first counts */
            row->fields[near] =
                (struct field){.json = yyjson_obj_iter_get_val(name), .type = member};
        }
        if (column->source != FROM_FIELD && warn_once(&column->warned, WARN_OF_NAME)) {
            log_warning("%s: the column %s gets a part of the record itself, and not the field of "
                        "that name. To keep that field, rename it in the source",
                        making->def->name, column->name);
        }
        column->has_field = true;
        near++;
    }
}

bool making_fill_part(struct making *making, struct cell *cell, const struct column *column,
                      bool in_key)
{
    const struct change *change = making->change;
    const char *name = column->name + strlen("kafka_");
    struct bytes text = column->source == FROM_KEY ? change->record->key : change->record->value;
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
    case FROM_KEY:
    case FROM_VALUE:
    case FROM_FIELD:
    case COLUMN_SOURCES:
        break;
    }
    if (text.size < 0) {
        bool is_needed = in_key || (!making->def->in_database && column->is_required &&
                                    column->fallback == NULL && making->row->op == ROW_WRITE);

        cell->kind = CELL_DEFAULT;
        return !is_needed || making_refuse(making, name, "missing");
    }
    fault = cell_fill_text(cell, making->def, column, in_key, text);
    if (making->def->in_database && column->kind == COLUMN_BYTES) {
        cell->kind = CELL_BYTES;
    }
    return fault == NULL || making_refuse(making, name, fault);
}

/* The settings say that the table is a copy of one in the source. */
static bool making_is_copy(const struct making *making)
{
    enum table_key_setting setting = making->source->settings->key;

    return setting == TABLE_KEY_KEY || setting == TABLE_KEY_VALUE;
}

/* True: the record gives the column nothing, and the database generates its value. */
static bool making_leaves_out(const struct making *making, size_t index)
{
    const struct column *column = &making->def->columns[index];
    enum table_key_setting setting = making->source->settings->key;
    yyjson_val *json = making->row->fields[index].json;
    bool is_copy = making_is_copy(making);

    if (column->maker == MADE_GENERATED) {
        return true;
    }
    if (column->source != FROM_FIELD) {
        return false; /* kafka_offset and the like always come from the record */
    }
    /* Unless the table is a copy, a primary key that can number the rows does so. */
    if (!is_copy && table_key_has(table_def_primary(making->def), index)) {
        return column->maker != MADE_NEVER ||
               (setting == TABLE_KEY_NONE && column->fallback != NULL);
    }
    if (column->maker == MADE_NEVER) {
        return false;
    }
    /* It is an identity column. That takes the field only from a source's own row. */
    if (json == NULL || yyjson_is_null(json)) {
        return true;
    }
    return !is_copy && !making->change->is_debezium;
}

/* What a null becomes. */
static enum cell_kind making_null(const struct making *making, struct column *column)
{
    bool is_meant =
        making->change->is_debezium || making->source->settings->upsert == TABLE_UPSERT_MERGE;

    if (column->fallback == NULL || (is_meant && !column->is_required)) {
        return CELL_NULL;
    }
    if (warn_once(&column->warned, WARN_OF_DEFAULT)) {
        log_warning("%s: a null became the default of the column %s. %s", making->def->name,
                    column->name,
                    column->is_required ? "It is NOT NULL"
                                        : "With output.table.upsert = merge it would be NULL");
    }
    return CELL_DEFAULT;
}

/* What a column gets whose field is missing. */
static enum cell_kind making_missing(const struct making *making)
{
    if (making->finding != FIND_BY_KEY && making->finding != FIND_BY_VALUE) {
        return CELL_DEFAULT;
    }
    if (making->source->settings->upsert == TABLE_UPSERT_MERGE) {
        return CELL_KEPT;
    }
    /* An event has the whole row: the source has no such column. */
    return making->change->is_debezium ? CELL_DEFAULT : CELL_MISSING;
}

static bool making_fill_field(struct making *making, struct cell *cell, struct column *column,
                              struct field field)
{
    const struct row *row = making->row;
    const char *version = making->source->settings->version;
    bool is_version = version != NULL && strcmp(version, column->name) == 0;
    const char *fault = NULL;

    /* A column such as `op` or `source` gets that member of the envelope. Not in a copy: there it
     * is a column that the source's table has dropped. */
    if (field.json == NULL && (is_version || !making_is_copy(making)) &&
        change_is_envelope_name(column->name, column->name_size)) {
        field.json = change_envelope_member(making->change, column->name);
    }
    if (field.json == NULL) {
        cell->kind = making_missing(making);
    } else if (yyjson_is_null(field.json)) {
        cell->kind = making_null(making, column);
    } else {
        fault = cell_fill(cell, &making->rules, column, false, field);
    }
    if (fault != NULL) {
        making->row->culprit = field.json;
        return making_refuse(making, column->name, fault);
    }
    if (cell->kind >= CELL_TEXT) {
        return true;
    }
    if (cell->kind == CELL_UNAVAILABLE && (row->key == NULL || row->op == ROW_REPLACE)) {
        return making_refuse(making, column->name, ROW_NO_OLD_VALUE);
    }
    if (is_version) {
        return making_refuse(making, column->name, "missing, and it is output.table.version");
    }
    /* NOT NULL. PostgreSQL checks that itself. */
    if (!making->def->in_database && column->is_required && column->fallback == NULL &&
        cell->kind < CELL_KEPT) {
        return making_refuse(making, making->change->row.json == NULL ? "value" : column->name,
                             "missing");
    }
    return true;
}

/* The cells of a write, but for those of its key. The row's fields are matched. */
static bool making_fill_values(struct making *making)
{
    const struct change_part *value = &making->change->row;
    struct row *row = making->row;
    bool has_fields = yyjson_is_obj(value->json) || change_part_is_null(value);
    bool ok = true;

    for (size_t i = 0; ok && i < making->def->count; i++) {
        struct column *column = &making->def->columns[i];

        if (table_key_has(row->key, i)) {
            continue;
        }
        if (making_leaves_out(making, i)) {
            row->cells[i].kind = CELL_ABSENT;
        } else if (column->source != FROM_FIELD) {
            ok = making_fill_part(making, &row->cells[i], column, false);
        } else if (!has_fields) {
            ok = making_refuse_part(making, value, "value");
        } else {
            ok = making_fill_field(making, &row->cells[i], column, row->fields[i]);
        }
    }
    return ok;
}

/* Fills kafka_offset and the like for a delete. A soft delete stores them in the row, and a retry
 * compares them with the row's. */
static bool making_fill_place(struct making *making, struct cell *cells)
{
    bool ok = true;

    for (size_t i = 0; ok && i < making->def->count; i++) {
        const struct column *column = &making->def->columns[i];

        if (column->maker == MADE_GENERATED || table_key_has(making->row->key, i)) {
            continue;
        }
        if (column->source == FROM_DELETED) {
            cell_fill_integer(&cells[i], 1);
        } else if (column->source != FROM_FIELD && column->source <= FROM_KEY) {
            ok = making_fill_part(making, &cells[i], column, false);
        }
    }
    return ok;
}

/* The cells of a delete, but for those of its key. */
static bool making_fill_deletion(struct making *making, struct cell *cells)
{
    for (size_t i = 0; i < making->def->count; i++) {
        if (!table_key_has(making->row->key, i)) {
            cells[i].kind = making->def->columns[i].maker == MADE_NEVER ? CELL_NULL : CELL_ABSENT;
        }
    }
    return making_fill_place(making, cells);
}

/* The cells that a row without a key is found by. Those that tell nothing are CELL_KEPT. */
static bool making_fill_before(struct making *making, struct cell *cells)
{
    const struct change_part *before = &making->change->before;
    bool tells = false;

    making_match(making, before);
    for (size_t i = 0; i < making->def->count; i++) {
        struct column *column = &making->def->columns[i];
        struct field field = making->row->fields[i];
        const char *fault = NULL;

        cells[i].kind = making_leaves_out(making, i) ? CELL_ABSENT : CELL_KEPT;
        if (field.json == NULL || column->source != FROM_FIELD || cells[i].kind == CELL_ABSENT) {
            continue;
        }
        cells[i].kind = CELL_NULL;
        if (!yyjson_is_null(field.json)) {
            fault = cell_fill(&cells[i], &making->rules, column, false, field);
        }
        if (fault != NULL) {
            making->row->culprit = field.json;
            return making_refuse(making, column->name, fault);
        }
        cells[i].kind = cells[i].kind == CELL_UNAVAILABLE ? CELL_KEPT : cells[i].kind;
        tells |= cells[i].kind != CELL_KEPT;
    }
    if (!tells) {
        return making_refuse(making, "before",
                             "missing, and the record has no key: the source's table needs a "
                             "primary key, or REPLICA IDENTITY FULL");
    }
    return making_fill_place(making, cells);
}

/* ---- what happens to the row ---- */

/* A table with a column __deleted is meant to keep deleted rows. Debezium writes the field as a
 * text; a boolean may be anybody's. */
static void making_read_flat_delete(struct making *making)
{
    struct change *change = making->change;

    for (size_t i = 0; making->finding != FIND_NOTHING && i < making->row->extra_count; i++) {
        yyjson_val *value = yyjson_obj_iter_get_val(making->row->extras[i]);

        if (!yyjson_equals_str(making->row->extras[i], CHANGE_DELETED_FIELD)) {
            continue;
        }
        making->row->extras[i] = making->row->extras[--making->row->extra_count];
        if (yyjson_equals_str(value, "true") || (change->is_debezium && yyjson_is_true(value))) {
            change->op = CHANGE_DELETE;
            change->before = change->row;
            change->row = (struct change_part){.text.size = -1};
        }
        return;
    }
}

static bool make_new_row(struct making *making)
{
    const struct table_def *def = making->def;
    bool is_log = def->parts[FROM_VALUE] != NULL || table_def_column(def, "op", 2, 0) != NULL;

    if (making->change->op != CHANGE_WRITE && making->source->settings->key == TABLE_KEY_AUTO &&
        !is_log && warn_once(&making->def->warned, WARN_OF_NEW_ROWS)) {
        log_warning("%s: an update or a delete became a new row, as the table has no primary key "
                    "that a record's key can fill. For a copy of the source, set output.table.key "
                    "= key; for a log of changes, output.table.key = none",
                    def->name);
    }
    making->row->op = ROW_WRITE;
    making->rules.is_log = true;
    if (making->row->key != NULL &&
        !making_fill_key(making, making->row->cells, &making->change->key, &making->change->row)) {
        making->row->key = NULL; /* PostgreSQL names the column that is missing */
    }
    return making_fill_values(making);
}

static bool make_truncation(struct making *making)
{
    making->row->op = ROW_TRUNCATE;
    making->row->key = NULL;
    if (!making->source->is_one_partition) {
        return making_refuse(making, "truncate",
                             "several partitions fill the table, so which records come before it "
                             "isn't known. Empty the table yourself, or fill it again");
    }
    return making_fill_deletion(making, making->row->cells);
}

static bool make_without_key(struct making *making)
{
    struct row *row = making->row;

    if (making->change->op == CHANGE_TOMBSTONE) {
        row->op = ROW_SKIP;
        return true;
    }
    if (making->change->op == CHANGE_DELETE) {
        row->op = ROW_DELETE;
        return making_fill_before(making, row->cells);
    }
    row->op = making->change->op == CHANGE_UPDATE ? ROW_REPLACE : ROW_WRITE;
    if (row->op == ROW_REPLACE) {
        if (!making_fill_before(making, row->others)) {
            return false;
        }
        making_match(making, &making->change->row);
    }
    return making_fill_values(making);
}

/* Debezium sends a change of the key as a delete and an insert, which lacks the large values. So
 * the delete moves the row, and the insert finds it. If the insert may have come first, the row
 * must not be moved: it could have been deleted since. */
static bool make_deletion(struct making *making)
{
    struct change *change = making->change;
    struct row *row = making->row;
    bool is_in_order = making->source->is_one_partition || making->source->new_key_follows;

    row->op = ROW_DELETE;
    if (!making_fill_key(making, row->cells, &change->key, &change->before)) {
        row->op = ROW_SKIP;
        return row->fault[0] == '\0';
    }
    if (change->new_key.json != NULL && is_in_order && making->def->parts[FROM_DELETED] == NULL &&
        making_can_move(making)) {
        if (making_fill_key(making, row->others, &change->new_key, &change->new_key) &&
            making_fill_deletion(making, row->others)) {
            row->op = ROW_MOVE;
        }
        row->fault[0] = '\0';
    }
    return making_fill_deletion(making, making->row->cells);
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

/* Where a key column comes from the value, an update may change it. Then `before` tells the old
 * row. */
static bool make_upsert(struct making *making)
{
    struct change *change = making->change;
    struct row *row = making->row;

    row->op = ROW_WRITE;
    if (!making_fill_key(making, row->cells, &change->key, &change->row)) {
        return false;
    }
    if (change->op == CHANGE_UPDATE && change->before.json != NULL) {
        if (making_fill_key(making, row->others, &change->key, &change->before) &&
            !keys_are_equal(row) && making_fill_deletion(making, row->others)) {
            row->op = ROW_REPLACE;
        }
        row->fault[0] = '\0';
    }
    return making_fill_values(making);
}

bool row_make(struct row *row, struct table_def *def, const struct row_source *source,
              struct change *change)
{
    struct making making = {
        .row = row,
        .def = def,
        .source = source,
        .change = change,
        .rules = {.def = def, .settings = source->settings, .change = change},
    };

    row_reserve(row, def->count + 1);
    row->fault[0] = '\0';
    row->culprit = NULL;
    change->is_debezium |= source->settings->types == TABLE_TYPES_DEBEZIUM;
    making_match(&making, &change->row);
    if (!making_choose_key(&making)) {
        return false;
    }
    if (change->event == NULL && released_opens_envelopes(def)) {
        making_read_flat_delete(&making);
    }
    if (making.finding == FIND_NOTHING) {
        return make_new_row(&making);
    }
    if (change->op == CHANGE_TRUNCATE) {
        return make_truncation(&making);
    }
    if (making.finding == FIND_BY_BEFORE) {
        return make_without_key(&making);
    }
    return change->op >= CHANGE_DELETE ? make_deletion(&making) : make_upsert(&making);
}
