/* Which row a record means (output.table.key).
 *
 *     auto    the primary key, unless the database makes it or it names the record
 *     key     the primary key or the unique index that has the fields of the record's key
 *     value   the primary key, or the only unique index
 *     none    no row: each record is a new one */
#include "table/row_builder.h"

#include "base/log.h"
#include "protocol/rows.h"
#include "table/compat.h"

#include <yyjson.h>

/* ---- the key's columns ---- */

static struct field part_field(const struct table_def *def, const struct change_part *part,
                               const struct column *column)
{
    yyjson_obj_iter names = yyjson_obj_iter_with(part->json);

    for (yyjson_val *name; (name = yyjson_obj_iter_next(&names)) != NULL;) {
        const char *text = change_json_name(name);
        size_t size = yyjson_get_len(name);

        size = def->in_database ? table_def_name_size(text, size) : size;
        if (size == column->name_size && memcmp(text, column->name, size) == 0) {
            yyjson_val *json = yyjson_obj_iter_get_val(name);

            return (struct field){.json = yyjson_is_null(json) ? NULL : json,
                                  .type = field_type_member(part->type, text)};
        }
    }
    return (struct field){0};
}

static bool key_has_source(const struct table_def *def, const struct table_key *key,
                           enum column_source source)
{
    return def->parts[source] != NULL &&
           table_key_has(key, (size_t)(def->parts[source] - def->columns));
}

static bool key_is_made(const struct table_def *def, const struct table_key *key)
{
    for (size_t i = 0; i < key->count; i++) {
        if (def->columns[key->columns[i]].maker >= MADE_ALWAYS) {
            return true;
        }
    }
    return false;
}

/* A record's key has a field for each column, and no other. */
static bool key_fits(const struct making *making, const struct table_key *key,
                     const struct change_part *part)
{
    for (size_t i = 0; i < key->count; i++) {
        if (part_field(making->def, part, &making->def->columns[key->columns[i]]).json == NULL) {
            return false;
        }
    }
    return yyjson_obj_size(part->json) == key->count;
}

/* A field of the record's key that the table's key lacks; NULL = there is none. Records that differ
 * only there would be one row. */
static const char *key_surplus_field(const struct making *making, const struct table_key *key)
{
    const struct table_def *def = making->def;
    yyjson_obj_iter names = yyjson_obj_iter_with(making->change->key.json);

    if (key_has_source(def, key, FROM_KEY) || (key->count == 1 && released_keeps_whole_key(def))) {
        return NULL;
    }
    for (yyjson_val *name; (name = yyjson_obj_iter_next(&names)) != NULL;) {
        const struct column *column =
            table_def_column(def, change_json_name(name), yyjson_get_len(name), key->columns[0]);

        if (column == NULL || !table_key_has(key, (size_t)(column - def->columns))) {
            return change_json_name(name);
        }
    }
    return NULL;
}

/* With `auto`, warns of a key field that the primary key lacks. A single key column that matches no
 * field gets the whole key, so nothing is lost there. */
static void warn_of_surplus_field(const struct making *making, const struct table_key *key)
{
    struct table_def *def = making->def;
    const struct change_part *part = &making->change->key;
    const char *surplus = yyjson_obj_size(part->json) > 1 ? key_surplus_field(making, key) : NULL;

    if (surplus == NULL ||
        (key->count == 1 && part_field(def, part, &def->columns[key->columns[0]]).json == NULL)) {
        return;
    }
    if (warn_once(&def->warned, WARN_OF_KEY)) {
        log_warning(
            "%s: a record's key has the field %.63s, which the primary key lacks. So records "
            "that differ only there take each other's place",
            def->name, surplus);
    }
}

/* The primary key, or else the only unique index; NULL = neither is there. */
static const struct table_key *key_only(const struct table_def *def)
{
    return table_def_primary(def) != NULL || def->key_count == 1 ? &def->keys[0] : NULL;
}

/* With kafka_offset in its primary key, each record is a row of its own. After `rewind` PostgreSQL
 * gets a record again, which should replace its own row. Returns the key for that upsert; NULL if
 * another record could have the same key. */
static const struct table_key *key_of_a_record(const struct making *making,
                                               const struct table_key *primary)
{
    const struct table_def *def = making->def;
    bool tells_topic = making->source->is_one_topic || key_has_source(def, primary, FROM_TOPIC);
    bool tells_partition =
        making->source->is_one_partition || key_has_source(def, primary, FROM_PARTITION);

    if (!def->in_database || key_is_made(def, primary)) {
        return NULL;
    }
    return tells_topic && tells_partition ? primary : NULL;
}

static bool choose_by_record_key(struct making *making)
{
    const struct table_def *def = making->def;
    const struct change *change = making->change;
    const char *surplus;

    if (change_part_is_null(&change->key) && (change->is_debezium || def->key_count == 0)) {
        making->finding = FIND_BY_BEFORE;
        return true;
    }
    making->finding = FIND_BY_KEY;
    for (size_t i = 0; def->key_count > 1 && i < def->key_count; i++) {
        if (key_fits(making, &def->keys[i], &change->key)) {
            making->row->key = &def->keys[i];
            return true;
        }
    }
    making->row->key = key_only(def);
    if (making->row->key == NULL) {
        return making_refuse(
            making, "key", "the table has no primary key, and no unique index of the key's fields");
    }
    surplus = key_surplus_field(making, making->row->key);
    return surplus == NULL ||
           making_refuse(making, surplus,
                         "a field of the record's key that the table's key lacks. Give the table "
                         "the primary key that its source has now");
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
    return key_is_made(def, primary) || key_has_source(def, primary, FROM_OFFSET) ? NULL : primary;
}

bool making_choose_key(struct making *making)
{
    const struct table_key *primary = table_def_primary(making->def);
    enum table_key_setting setting = making->source->settings->key;
    struct row *row = making->row;

    row->key = NULL;
    if (setting == TABLE_KEY_KEY) {
        return choose_by_record_key(making);
    }
    row->key = row_usual_key(making->def, making->source->settings);
    if (setting == TABLE_KEY_VALUE) {
        making->finding = FIND_BY_VALUE;
        return row->key != NULL ||
               making_refuse(making, "output.table.key = value",
                             "the table needs a primary key, or one unique index");
    }
    making->finding = row->key != NULL ? FIND_BY_KEY : FIND_NOTHING;
    if (primary != NULL && key_has_source(making->def, primary, FROM_OFFSET)) {
        row->key = key_of_a_record(making, primary);
    } else if (row->key != NULL) {
        warn_of_surplus_field(making, row->key);
    }
    return true;
}

bool making_can_move(const struct making *making)
{
    const struct table_key *key = making->row->key;

    return making->finding == FIND_BY_KEY && !released_keeps_whole_key(making->def) &&
           !key_is_made(making->def, key) && key_fits(making, key, &making->change->new_key);
}

/* ---- what looks wrong with output.table.key = auto ---- */

static const char *scalar_text(yyjson_val *json)
{
    return yyjson_is_raw(json) ? yyjson_get_raw(json) : yyjson_get_str(json);
}

/* `said`: what the record's key has for the column. */
static void warn_of_contradiction(const struct making *making, const struct column *column,
                                  const char *said)
{
    const char *own = scalar_text(part_field(making->def, &making->change->row, column).json);

    if (said != NULL && own != NULL && strcmp(said, own) != 0 &&
        warn_once(&making->def->warned, WARN_OF_KEY)) {
        log_warning("%s: a record's key is %.60s, but its value has %s = %.60s. The key counts. "
                    "Say which is meant: output.table.key = key, or value",
                    making->def->name, said, column->name, own);
    }
}

/* A serial key is mostly meant to number the rows, and not to take the record's key. Warns when two
 * records have the same key. The offset tells them from one record whose batch runs again. */
static void warn_of_serial(const struct making *making, const struct column *column,
                           const char *said)
{
    struct table_def *def = making->def;
    bool is_serial = def->in_database &&
                     (column->maker == MADE_BY_DEFAULT ||
                      (column->fallback != NULL && strstr(column->fallback, "nextval(") != NULL));
    uint64_t number = strtoull(said, NULL, 10);
    struct serial_key *seen = &def->serial_keys[number % SERIAL_KEYS_KEPT];
    int64_t offset = making->change->record->offset;

    if (!is_serial || part_field(def, &making->change->row, column).json != NULL) {
        return;
    }
    if (seen->number == number + 1 && seen->offset != offset &&
        warn_once(&def->warned, WARN_OF_KEY)) {
        log_warning("%s: records with the same key take each other's place, as the serial column "
                    "%s gets the record's key. If each record shall be a new row, set "
                    "output.table.key = none; else output.table.key = key",
                    def->name, column->name);
    }
    *seen = (struct serial_key){.number = number + 1, .offset = offset};
}

static bool is_watched(const struct making *making)
{
    return making->source->settings->key == TABLE_KEY_AUTO && making->change->row.json != NULL &&
           !making->change->is_debezium && !was_warned(making->def->warned, WARN_OF_KEY);
}

/* ---- the key's cells ---- */

/* A key that isn't an object may have a type, too. */
static const char *fill_whole_key(struct making *making, struct cell *cell, struct column *column)
{
    const struct change_part *key = &making->change->key;
    const struct bytes own = making->change->record->key;
    yyjson_val scalar = {0};

    if (released_keeps_whole_key(making->def)) {
        return cell_fill_text(cell, making->def, column, true, own);
    }
    if (key->text.size < 0) {
        return cell_fill(cell, &making->rules, column, true,
                         (struct field){.json = key->json, .type = key->type});
    }
    if (is_watched(making) && key->json == NULL) {
        warn_of_contradiction(making, column, key->text.at);
        warn_of_serial(making, column, key->text.at);
    }
    if (key->json != NULL || key->type == NULL || key->type->kind < FIELD_BYTES) {
        return cell_fill_text(cell, making->def, column, true, key->text);
    }
    if (key->is_string) {
        yyjson_set_strn(&scalar, key->text.at, (size_t)key->text.size);
    } else if (rows_looks_like_number(key->text)) {
        yyjson_set_raw(&scalar, key->text.at, (size_t)key->text.size);
    } else {
        return cell_fill_text(cell, making->def, column, true, key->text);
    }
    return cell_fill(cell, &making->rules, column, true,
                     (struct field){.json = &scalar, .type = key->type});
}

static bool refuse_missing(struct making *making, const struct change_part *key,
                           const struct column *column)
{
    if (making->change->op == CHANGE_TOMBSTONE) {
        return false;
    }
    if (making->finding == FIND_BY_KEY && !yyjson_is_obj(key->json)) {
        return making_refuse_part(making, key, "key");
    }
    return making_refuse(making, column->name, "missing");
}

static bool fill_key_column(struct making *making, struct cell *cell, struct column *column,
                            const struct change_part *key, const struct change_part *value)
{
    const struct table_def *def = making->def;
    bool is_only = making->row->key->count == 1 && !change_part_is_null(key);
    struct field field = {0};
    const char *fault;

    if (!(is_only && released_keeps_whole_key(def))) {
        field = part_field(def, key, column);
    }
    if (field.json != NULL && is_watched(making)) {
        warn_of_contradiction(making, column, scalar_text(field.json));
    }
    if (field.json == NULL && !is_only) {
        field = part_field(def, value, column);
    }
    if (field.json != NULL) {
        fault = cell_fill(cell, &making->rules, column, true, field);
    } else if (is_only) {
        fault = fill_whole_key(making, cell, column);
    } else {
        return refuse_missing(making, key, column);
    }
    if (fault != NULL) {
        making->row->culprit = field.json;
        return making_refuse(making, is_only ? "key" : column->name, fault);
    }
    /* In a column of SQLite without a type, 7 and {"id":7} must be the same key. */
    if (making->row->key->count == 1 && !def->in_database && column->kind != COLUMN_INTEGER &&
        cell->kind != CELL_BYTES) {
        cell->kind = CELL_TEXT;
    }
    return true;
}

bool making_fill_key(struct making *making, struct cell *cells, const struct change_part *key,
                     const struct change_part *value)
{
    static const struct change_part NO_KEY = {.text.size = -1};
    const struct table_key *table_key = making->row->key;
    bool ok = true;

    for (size_t i = 0; ok && i < table_key->count; i++) {
        struct column *column = &making->def->columns[table_key->columns[i]];
        struct cell *cell = &cells[table_key->columns[i]];

        if (column->source != FROM_FIELD) {
            ok = making_fill_part(making, cell, column, true);
        } else {
            ok = fill_key_column(making, cell, column,
                                 making->finding == FIND_BY_KEY ? key : &NO_KEY, value);
        }
    }
    return ok;
}
