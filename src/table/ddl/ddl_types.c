/* Chooses a new column's type, from its fields' schemas or else from their values. */
#include "table/ddl/ddl.h"

#include <yyjson.h>

static enum field_kind kind_of_value(yyjson_val *json)
{
    struct bytes digits = {.at = yyjson_get_raw(json), .size = (int64_t)yyjson_get_len(json)};
    int64_t number;

    if (digits.at != NULL) {
        bool is_whole = strpbrk(digits.at, ".eE") == NULL && cell_read_integer(digits, &number);

        return is_whole ? FIELD_INT64 : FIELD_DECIMAL;
    }
    if (yyjson_is_bool(json)) {
        return FIELD_BOOLEAN;
    }
    if (yyjson_is_str(json)) {
        return FIELD_TEXT;
    }
    return yyjson_is_ctn(json) ? FIELD_STRUCT : FIELD_ANY;
}

/* A type that can hold the values of both `a` and `b`. */
static enum field_kind kind_of_both(enum field_kind a, enum field_kind b)
{
    if (a == b || b == FIELD_ANY) {
        return a;
    }
    if (a == FIELD_ANY) {
        return b;
    }
    if (a == FIELD_STRUCT || b == FIELD_STRUCT) {
        return FIELD_STRUCT;
    }
    if ((a == FIELD_INT64 && b == FIELD_DECIMAL) || (a == FIELD_DECIMAL && b == FIELD_INT64)) {
        return FIELD_DECIMAL;
    }
    return FIELD_TEXT;
}

/* True: a column of type `wide` can hold every value of type `narrow`. */
static bool kind_widens(enum field_kind narrow, enum field_kind wide)
{
    bool is_decimal = wide == FIELD_DECIMAL || wide == FIELD_VARIABLE_DECIMAL;

    if (narrow >= FIELD_INT16 && narrow <= FIELD_INT64) {
        return is_decimal || (wide > narrow && wide <= FIELD_INT64);
    }
    return (narrow == FIELD_FLOAT32 && wide == FIELD_FLOAT64) ||
           (narrow == FIELD_DATE && wide == FIELD_TIMESTAMP);
}

/* Other databases send the same logical types for other things: MySQL's FloatVector has twice the
 * bits of a halfvec. PostgreSQL's own shapes come as a Geometry with `extensions`. */
static void column_learn_extension(struct ddl_column *column, const struct change *change,
                                   struct field field)
{
    const struct field_type *type = field.type;

    column->is_extension_list = type->extension_type == NULL && column->is_list;
    type = column->is_extension_list ? field_type_item(type) : type;
    if (change_is_from_postgres(change) &&
        !yyjson_is_obj(yyjson_obj_get(field.json, "extensions"))) {
        column->extension_type = type->extension_type;
    }
}

static void column_guess(struct ddl_column *column, enum field_kind kind)
{
    column->is_guessed = true;
    column->is_mixed |= kind != FIELD_TEXT && kind != FIELD_ANY;
    column->kind = kind_of_both(column->kind, kind);
}

static void column_count(struct ddl_column *column, yyjson_val *json)
{
    column->counts[DDL_TEXT] += yyjson_is_str(json) ? 1 : 0;
    column->counts[DDL_NUMBER] += yyjson_is_raw(json) ? 1 : 0;
    column->counts[DDL_BOOLEAN] += yyjson_is_bool(json) ? 1 : 0;
    column->counts[DDL_STRUCT] += yyjson_is_ctn(json) ? 1 : 0;
}

void ddl_column_guess_for_most(struct ddl_column *column)
{
    static const enum field_kind KINDS[] = {[DDL_TEXT] = FIELD_TEXT,
                                            [DDL_NUMBER] = FIELD_DECIMAL,
                                            [DDL_BOOLEAN] = FIELD_BOOLEAN,
                                            [DDL_STRUCT] = FIELD_STRUCT};
    size_t all = 0;

    for (enum ddl_class each = 0; each < DDL_CLASSES; each++) {
        all += column->counts[each];
    }
    if (all == 0) {
        return;
    }
    column->is_guessed = column->is_mixed = true;
    column->is_list = false;
    column->extension_type = NULL;
    column->kind = column->counts[DDL_STRUCT] > 0 ? FIELD_STRUCT : FIELD_TEXT;
    for (enum ddl_class each = 0; each < DDL_CLASSES; each++) {
        if (2 * column->counts[each] > all) {
            column->kind = KINDS[each];
        }
    }
}

/* Avro and Protobuf let a field become a wider one. A log of events lives long enough for that. */
static enum field_kind kind_after_evolution(enum field_kind kind)
{
    if (kind == FIELD_INT16 || kind == FIELD_INT32) {
        return FIELD_INT64;
    }
    return kind == FIELD_FLOAT32 ? FIELD_FLOAT64 : kind;
}

void ddl_column_learn(const struct ddl *ddl, struct ddl_column *column, const struct change *change,
                      struct field field)
{
    const struct field_type *item =
        field.type != NULL && field.type->kind == FIELD_LIST ? field_type_item(field.type) : NULL;
    bool is_list = item != NULL && item->kind != FIELD_ANY &&
                   (item->kind < FIELD_LIST || item->kind > FIELD_STRUCT);
    enum field_kind kind;

    if (column->is_part) {
        return;
    }
    column_count(column, field.json);
    if (field.type == NULL || field.type->kind == FIELD_ANY || column->has_two_types) {
        if (column->kind != FIELD_ANY && !column->is_guessed && !column->has_two_types) {
            return;
        }
        if (ddl->is_appended) {
            ddl_column_guess_for_most(column);
        } else {
            column_guess(column, kind_of_value(field.json));
        }
        return;
    }
    kind = is_list ? item->kind : field.type->kind;
    /* The job refuses such a decimal until the connector sends its digits. */
    if (kind == FIELD_BYTES && (is_list ? item : field.type)->has_unusable_scale &&
        !ddl->is_appended) {
        kind = FIELD_DECIMAL;
    }
    /* MySQL's times may be negative, or longer than a day. */
    if (kind == FIELD_TIME && change_connector(change) != CONNECTOR_OTHER) {
        kind = FIELD_DURATION;
    }
    kind = ddl->is_appended ? kind_after_evolution(kind) : kind;
    if (column->kind == FIELD_ANY || column->is_guessed ||
        (is_list == column->is_list && kind_widens(column->kind, kind))) {
        column->is_guessed = false;
        column->is_list = is_list;
        column->kind = kind;
        column_learn_extension(column, change, field);
    } else if (ddl->is_appended && (is_list != column->is_list ||
                                    (kind != column->kind && !kind_widens(kind, column->kind)))) {
        column->has_two_types = true;
        ddl_column_guess_for_most(column);
    }
}
