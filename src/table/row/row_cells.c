/* Fills a row's cells from a change's fields, and from the record itself. */
#include "table/row/row_builder.h"

#include "base/count.h"
#include "table/value/cell_fit.h"
#include "table/def/table_form.h"
#include "table/row/exclusion.h"
#include "table/row/headers.h"
#include "table/row/jdbc.h"
#include "table/def/soft_delete.h"

#include <ctype.h>
#include <yyjson.h>

static void row_forget_fields(struct row *row, const struct table_def *def, size_t field_count)
{
    memset(row->fields, 0, def->count * sizeof(*row->fields));
    row->extra_count = 0;
    if (row->extra_room < field_count) {
        row->extra_room = field_count;
        row->extras = mem_grow(row->extras, field_count, sizeof(*row->extras));
    }
}

static bool part_has_members(const struct change_part *part)
{
    return part->type != NULL && part->type->kind == FIELD_STRUCT && part->type->count > 0;
}

/* A field that the schema has and the record omits gets its type, for row_builder_missing. */
static void row_match_omitted(struct row *row, const struct table_def *def,
                              const struct field_type *type)
{
    for (size_t i = 0; i < type->count; i++) {
        const char *name = type->members[i].name;
        const struct column *column = table_def_field_column(def, name, strlen(name), i);

        if (column != NULL && row->fields[column - def->columns].json == NULL) {
            row->fields[column - def->columns].type = &type->members[i];
        }
    }
}

/* True: the column of the field `name` gets a part of the record, or another field whose name
 * PostgreSQL truncates to the same. With --append, kafka_raw has such a field. */
static bool column_is_taken(const struct table_def *def, struct column *column, struct bytes name)
{
    enum { CHARACTER_BYTES_MAX = 4 };
    uint64_t hash;

    if (column->source != FROM_FIELD) {
        return !def->is_appended && strcmp(name.at, CHANGE_DELETED_FIELD) != 0 &&
               !jdbc_prefers_field(def, column);
    }
    if (column->name_size + CHARACTER_BYTES_MAX <= def->dialect->name_max || def->is_appended) {
        return false;
    }
    hash = bytes_fnv(BYTES_FNV_FIRST, name);
    if (column->field_hash == 0) {
        column->field_hash = hash;
    }
    return column->field_hash != hash;
}

void row_builder_match(struct row_builder *builder, const struct change_part *part)
{
    struct row *row = builder->row;
    const struct field_type *type = part->type;
    yyjson_obj_iter names = yyjson_obj_iter_with(part->json);
    size_t near = 0;
    bool has_all = type != NULL && names.max == type->count;

    row_forget_fields(row, builder->def, names.max);
    for (yyjson_val *name; (name = yyjson_obj_iter_next(&names)) != NULL;) {
        const char *text = change_json_name(name);
        struct column *column =
            table_def_field_column(builder->def, text, yyjson_get_len(name), near);
        const struct field_type *member =
            type != NULL && names.idx <= type->count ? &type->members[names.idx - 1] : NULL;

        if (column == NULL) {
            if (!field_map_excludes(builder->def->map, text)) {
                row->extras[row->extra_count++] = name;
            }
            continue;
        }
        if (member == NULL || member->name == NULL || strcmp(member->name, text) != 0) {
            member = field_type_member(type, text);
            has_all = false;
        }
        near = (size_t)(column - builder->def->columns);
        if (row->fields[near].json == NULL) { /* of two with one name, the first counts */
            row->fields[near] =
                (struct field){.json = yyjson_obj_iter_get_val(name), .type = member};
        } else if (yyjson_obj_get(part->json, text) == row->fields[near].json &&
                   !table_def_keeps_value(builder->def) && !builder->def->is_appended) {
            builder->twice = yyjson_equals(row->fields[near].json, yyjson_obj_iter_get_val(name))
                                 ? builder->twice
                                 : column;
        }
        if (column_is_taken(builder->def, column,
                            (struct bytes){.at = text, .size = (int64_t)yyjson_get_len(name)})) {
            row->extras[row->extra_count++] = name;
        }
        column->has_field = true;
        near++;
    }
    if (builder->def->is_jdbc) {
        jdbc_follow_schema(row, builder->def, builder->change, part);
    } else if (!has_all && part_has_members(part)) {
        row_match_omitted(row, builder->def, type);
    }
}

void row_keep_usual(const struct row *row, struct table_def *def, const struct change *change)
{
    yyjson_obj_iter names = yyjson_obj_iter_with(change->row.json);
    bool may_keep = change->row.type == NULL;

    table_def_forget_usual(def);
    def->cache.usual_map = def->map;
    for (size_t i = 0; i < row->extra_count; i++) {
        may_keep &= !yyjson_is_null(yyjson_obj_iter_get_val(row->extras[i])) &&
                    table_def_field_column(def, change_json_name(row->extras[i]),
                                           yyjson_get_len(row->extras[i]), 0) == NULL;
    }
    def->cache.usual_fields = mem_array(names.max, sizeof(*def->cache.usual_fields));
    for (yyjson_val *name; may_keep && (name = yyjson_obj_iter_next(&names)) != NULL;) {
        const char *text = change_json_name(name);
        size_t size = yyjson_get_len(name);

        def->cache.usual_fields[def->cache.usual_count++] =
            (struct usual_field){.name = memcpy(mem_zero(size), text, size),
                                 .name_size = size,
                                 .is_excluded = field_map_excludes(def->map, text),
                                 .column = table_def_field_column(def, text, size, names.idx - 1)};
    }
}

bool row_match_usual(struct row *row, const struct table_def *def, const struct change *change)
{
    yyjson_obj_iter names = yyjson_obj_iter_with(change->row.json);
    const struct usual_field *usual = def->cache.usual_fields;

    if (names.max == 0 || names.max != def->cache.usual_count || change->row.type != NULL ||
        def->cache.usual_map != def->map) {
        return false;
    }
    row_reserve(row, def->count + 1);
    row_forget_fields(row, def, names.max);
    for (yyjson_val *name; (name = yyjson_obj_iter_next(&names)) != NULL; usual++) {
        if (!yyjson_equals_strn(name, usual->name, usual->name_size)) {
            return false;
        }
        if (usual->column == NULL) {
            if (!usual->is_excluded) {
                row->extras[row->extra_count++] = name;
            }
        } else if (row->fields[usual->column - def->columns].json == NULL) {
            row->fields[usual->column - def->columns].json = yyjson_obj_iter_get_val(name);
        } else {
            return false; /* row_builder_match compares the two values */
        }
    }
    return true;
}

static void cell_fill_deleted(struct cell *cell, const struct column *column, bool is_deleted)
{
    const char *word = is_deleted ? "true" : "false";

    if (soft_delete_is_text(column)) {
        cell->kind = CELL_TEXT;
        cell->text = (struct bytes){.at = word, .size = (int64_t)strlen(word)};
    } else {
        cell_fill_integer(cell, is_deleted ? 1 : 0);
    }
}

/* A name that PostgreSQL would refuse counts as none. */
static struct bytes bytes_of_name(const char *name)
{
    const struct bytes text = {.at = name, .size = name == NULL ? -1 : (int64_t)strlen(name)};

    return name != NULL && cell_fit_is_text(text) ? text : (struct bytes){.size = -1};
}

bool row_builder_fill_part(struct row_builder *builder, struct cell *cell,
                           const struct column *column, bool in_key)
{
    struct change *change = builder->change;
    const char *name;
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
    case FROM_DELETED: /* in an append-only table, a delete is a row of its own */
        cell_fill_deleted(cell, column,
                          builder->finding == FIND_NOTHING && !change_writes_row(change) &&
                              builder->source->settings->deletes == TABLE_DELETES_MARK);
        return true;
    case FROM_TOPIC:
        text = (struct bytes){.at = change->topic, .size = (int64_t)strlen(change->topic)};
        break;
    case FROM_VALUE:
    case FROM_RAW:
        if (builder->def->map == NULL || !builder->def->map->may_exclude ||
            change->record->value.size < 0) {
            text = change_value(change);
            break;
        }
        text = exclusion_write_value(builder->def->map, change, &cell->room);
        if (text.size < 0) {
            return row_refuse(builder->row, "value",
                              "no JSON object, so kafka_raw might get the excluded fields");
        }
        break;
    case FROM_SCHEMA:
        text = bytes_of_name(change->schema_name);
        break;
    case FROM_BASE64:
        text = bytes_of_name(base64_paths_of(builder->def, change).text);
        break;
    case FROM_HEADERS:
        text = headers_write(change->record->headers, &cell->room);
        break;
    case FROM_KEY:
    case FROM_FIELD:
    case COLUMN_SOURCES:
        break;
    }
    name = column->source == FROM_TOPIC ? "topic" : column->name + strlen("kafka_");
    if (text.size < 0) {
        bool is_needed = in_key || (!builder->def->dialect->checks_values && column->is_required &&
                                    column->default_expr == NULL && builder->row->op == ROW_WRITE);

        cell->kind = CELL_DEFAULT;
        return !is_needed || row_refuse(builder->row, name, "missing");
    }
    fault = cell_fill_text(cell, builder->def, column, in_key, text);
    if (!builder->def->dialect->is_ledger && column->kind == COLUMN_BYTES) {
        cell->kind = CELL_BYTES;
    }
    return fault == NULL || row_refuse(builder->row, name, "%s", fault);
}

bool row_builder_leaves_out(const struct row_builder *builder, size_t index)
{
    const struct column *column = &builder->def->columns[index];
    enum table_key_setting setting = builder->source->settings->key;
    yyjson_val *json = builder->row->fields[index].json;
    bool is_copy = row_is_for_copy(builder->source->settings);

    if (json == NULL && field_map_spares(builder->def, index)) {
        return true;
    }
    if (column->generation == GENERATED_NEVER && column->default_expr == NULL) {
        return false;
    }
    if (column->generation == GENERATED_STORED) {
        return true;
    }
    if (column->source != FROM_FIELD) {
        return false; /* kafka_offset and the like always come from the record */
    }
    if (builder->def->is_jdbc && json != NULL && !yyjson_is_null(json)) {
        return false;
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
    return !is_copy && (!builder->change->is_debezium || (builder->def->form & FORM_OWN_IDENTITY));
}

/* The cell for a field that is null. A NOT NULL column gives a plain record its default. But a
 * change event's null is the source's value. output.alter.columns drops the NOT NULL for it. */
static bool row_builder_fill_null(struct row_builder *builder, struct cell *cell,
                                  const struct column *column, const struct field_type *type)
{
    const struct change *change = builder->change;
    const struct table_def *def = builder->def;

    cell->kind = CELL_NULL;
    cell->may_be_unchanged_toast = builder->source->settings->upsert != TABLE_UPSERT_IGNORE &&
                                   row_builder_null_may_be_toast(builder, column, type);
    if (!column->is_required || column->default_expr == NULL) {
        return true;
    }
    if (!change->is_debezium || !change_writes_row(change)) {
        cell->kind = CELL_DEFAULT;
        return true;
    }
    if (def->dialect->is_ledger) {
        return row_refuse(builder->row, column->name,
                          "null in the source, and the column is NOT NULL. Remove NOT NULL "
                          "from the table's CREATE TABLE");
    }
    if (builder->source->may_alter && change->row.type != NULL) {
        return true;
    }
    return row_refuse(
        builder->row, column->name,
        "null in the source, and the column is NOT NULL. Run: ALTER TABLE %s ALTER %s "
        "DROP NOT NULL",
        def->root_name, column->sql_name);
}

/* False for a default such as now(), or 'INV-' || nextval(…). A type's size is no call. */
static bool default_is_constant(const char *sql)
{
    static const char *const WORDS[] = {"true", "false", "null", "array[", "x'"};
    bool is_quoted = false;

    for (const char *at = sql; *at != '\0'; at++) {
        const size_t digits = at[0] == '(' ? strspn(at + 1, "0123456789, ") : 0;
        const bool is_call = at > sql && at[0] == '(' && isalnum((unsigned char)at[-1]) &&
                             (digits == 0 || at[1 + digits] != ')');

        is_quoted ^= at[0] == '\'';
        if (!is_quoted && (is_call || strncasecmp(at, "current_", strlen("current_")) == 0)) {
            return false;
        }
    }
    sql += strspn(sql, "( ");
    for (size_t i = 0; i < COUNT(WORDS); i++) {
        if (strncasecmp(sql, WORDS[i], strlen(WORDS[i])) == 0) {
            return true;
        }
    }
    return strchr("'+-.0123456789", sql[0]) != NULL;
}

/* The cell for a column whose field is missing. A producer may omit nulls, so the old value goes.
 * But the table's own columns stay: those that the schema lacks, or without a schema those that the
 * database fills. */
static enum cell_kind row_builder_missing(const struct row_builder *builder,
                                          const struct column *column, struct field field)
{
    const enum table_upsert_setting upsert = builder->source->settings->upsert;
    bool is_own;

    if ((builder->finding != FIND_BY_KEY && builder->finding != FIND_BY_VALUE) ||
        upsert == TABLE_UPSERT_IGNORE) {
        return CELL_DEFAULT;
    }
    if (part_has_members(&builder->change->row)) {
        is_own = field.type == NULL;
    } else {
        is_own = column->default_expr != NULL && !default_is_constant(column->default_expr);
    }
    return is_own || upsert == TABLE_UPSERT_MERGE ? CELL_KEPT : CELL_DEFAULT;
}

static bool row_builder_is_version(const struct row_builder *builder, const struct column *column)
{
    const char *version = builder->source->settings->version;

    return version != NULL && strcmp(version, column->name) == 0;
}

static bool row_builder_fill_field(struct row_builder *builder, struct cell *cell,
                                   struct column *column, struct field field)
{
    bool is_version = row_builder_is_version(builder, column);
    const char *fault = NULL;

    /* A column such as `op` or `source` gets that member of the envelope. In a copy only the
     * version column does: any other is a column that the source table has dropped. */
    if (field.json == NULL && (is_version || !row_is_for_copy(builder->source->settings)) &&
        change_is_envelope_name(column->name, column->name_size)) {
        field.json = change_envelope_member(builder->change, column->name);
        if (field.json != NULL && builder->def->map != NULL && builder->def->map->may_exclude &&
            strcmp(column->name, "payload") == 0) {
            return row_refuse(builder->row, column->name,
                              "this column would get the excluded fields, too: drop or rename it");
        }
        if (field.json != NULL &&
            !exclusion_check_member(builder->def, column->name, builder->row)) {
            return false;
        }
    }
    if (field.json == NULL) {
        cell->kind = row_builder_missing(builder, column, field);
    } else if (yyjson_is_null(field.json)) {
        if (!row_builder_fill_null(builder, cell, column, field.type)) {
            return false;
        }
    } else {
        fault = cell_fill(cell, &builder->rules, column, false, field);
    }
    if (fault != NULL && cell->is_table_fault) {
        return row_refuse_table(builder->row, "%s: %s: %s", builder->def->name, column->name,
                                fault);
    }
    if (fault != NULL) {
        return row_refuse(builder->row, column->name, "%s", fault);
    }
    if (cell_has_value(cell)) {
        return true;
    }
    if (cell->kind == CELL_UNAVAILABLE && row_builder_lacks_old_row(builder)) {
        return row_refuse(builder->row, column->name, ROW_NO_OLD_VALUE);
    }
    builder->row->lacks_values |= cell->kind == CELL_UNAVAILABLE;
    if (is_version) {
        return row_refuse(builder->row, column->name, "missing, and it is output.table.version");
    }
    /* NOT NULL. PostgreSQL checks that itself. */
    if (!builder->def->dialect->checks_values && column->is_required &&
        column->default_expr == NULL && !cell_keeps_old_value(cell)) {
        return row_refuse(builder->row, builder->change->row.json == NULL ? "value" : column->name,
                          "missing");
    }
    return true;
}

bool row_builder_fill_values(struct row_builder *builder)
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
        } else if (column->source != FROM_FIELD &&
                   (row->fields[i].json == NULL || !jdbc_prefers_field(builder->def, column))) {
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
            cell_fill_deleted(&cells[i], column, true);
        } else if (column->source != FROM_FIELD && column->source <= FROM_KEY) {
            ok = row_builder_fill_part(builder, &cells[i], column, false);
        }
    }
    return ok;
}

bool row_builder_fill_deletion(struct row_builder *builder, struct cell *cells)
{
    for (size_t i = 0; i < builder->def->count; i++) {
        if (!table_key_has(builder->row->key, i)) {
            cells[i].kind = builder->def->columns[i].generation == GENERATED_NEVER &&
                                    !field_map_spares(builder->def, i)
                                ? CELL_NULL
                                : CELL_ABSENT;
        }
    }
    return row_builder_fill_kafka_columns(builder, cells);
}

bool row_builder_fill_before(struct row_builder *builder, struct cell *cells)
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
            return row_refuse(builder->row, column->name, "%s", fault);
        }
        cells[i].kind = cells[i].kind == CELL_UNAVAILABLE ? CELL_KEPT : cells[i].kind;
        has_value |= cells[i].kind != CELL_KEPT;
    }
    if (!has_value) {
        return row_refuse(builder->row, "before",
                          "missing, and the record has no key: the source's table needs a "
                          "primary key, or " CELL_WHOLE_ROWS);
    }
    return row_builder_fill_kafka_columns(builder, cells);
}
