#include "table/value/cell_doubt.h"

#include "base/advice.h"
#include "base/count.h"
#include "base/strbuf.h"
#include "protocol/rows.h"
#include "table/def/mapping.h"
#include "table/value/coerce.h"
#include "table/value/logical_type_time.h"

#include <ctype.h>
#include <yyjson.h>

#define DIGITS "0123456789"

enum { LIST_BYTES_MAX = 400 }; /* a row's fault has no room for a longer list */

/* Continues `why`, which ends in "set", with the line of output.table.types. `type`: for the field;
 * NULL = the word `debezium`, for all fields. */
static const char *doubt_ask_for_type(const struct cell_reading *reading, const char *why,
                                      const char *type)
{
    const char *list = reading->rules->settings->type_list;
    const char *old = list == NULL || strcmp(list, "schema") == 0 ? NULL : list;
    const struct mapping_advice advice =
        type == NULL ? mapping_advice("types", old, LIST_BYTES_MAX, "debezium")
                     : mapping_advice("types", old, LIST_BYTES_MAX, "%s.%s:%s",
                                      reading->rules->change->topic, reading->column->name, type);
    struct buffer *text = &reading->cell->room;

    text->size = 0;
    strbuf_add(text, "%.*s%s", (int)(strlen(why) - strlen("set")), why, advice.text);
    return text->at;
}

/* All records of the topic have the same fault. */
static const char *doubt_blame_table(const struct cell_reading *reading, const char *why,
                                     const char *type)
{
    reading->cell->is_table_fault = true;
    return doubt_ask_for_type(reading, why, type);
}

static bool doubt_is_bare_debezium(const struct cell_reading *reading)
{
    return reading->rules->change->is_debezium && reading->field.type == NULL &&
           reading->rules->settings->types != TABLE_TYPES_DEBEZIUM;
}

/* ---- times ---- */

static const char *doubt_unit(const struct cell_reading *reading, struct bytes number)
{
    const enum column_kind kind = reading->column->kind;
    const size_t digits = strspn(number.at + (number.at[0] == '-' ? 1 : 0), DIGITS);

    if (doubt_is_bare_debezium(reading)) {
        return doubt_blame_table(
            reading, "Debezium's time has no schema. If the columns have the source's types, set",
            NULL);
    }
    if (kind == COLUMN_DATE) {
        return doubt_ask_for_type(reading, "a number without a unit. For days since 1970, set",
                                  "date");
    }
    if (kind == COLUMN_TIME) {
        return doubt_ask_for_type(
            reading, "a number without a unit. For milliseconds (else -micros or -nanos), set",
            "time-millis");
    }
    if (kind == COLUMN_INTERVAL) {
        return doubt_ask_for_type(
            reading, "a number without a unit. For seconds (else -millis, -micros or -nanos), set",
            "duration-seconds");
    }
    if (digits <= 10) {
        return doubt_ask_for_type(
            reading, "a number without a unit. For seconds since 1970 (else timestamp-millis), set",
            "unix-seconds");
    }
    if (digits >= 18) {
        return doubt_ask_for_type(
            reading, "a number without a unit. For nanoseconds since 1970, set", "timestamp-nanos");
    }
    return doubt_ask_for_type(
        reading, "a number without a unit. For microseconds since 1970 (else -millis), set",
        "timestamp-micros");
}

static bool text_depends_on_today(const char *text)
{
    static const char *const WORDS[] = {"now", "today", "tomorrow", "yesterday"};

    for (size_t i = 0; isalpha((unsigned char)text[0]) && i < COUNT(WORDS); i++) {
        if (strncasecmp(text, WORDS[i], strlen(WORDS[i])) == 0) {
            return true;
        }
    }
    return false;
}

/* A column without a zone gets UTC (coerce.h). But stored keys have the text's own clock, also
 * those of a unique index, and so have stored versions. */
static const char *doubt_offset(const struct cell_reading *reading, struct bytes text)
{
    const struct field_type *type = reading->field.type;

    if (logical_type_find_offset(text) == NULL ||
        (reading->is_given && type->kind == FIELD_TIMESTAMP)) {
        return NULL;
    }
    if (!logical_type_put_utc(text, &reading->cell->room)) {
        return "the column has no time zone, and the value with its offset isn't in RFC 3339. Make "
               "the column a timestamptz";
    }
    if (reading->is_given ||
        !(reading->in_key ||
          coerce_keeps_clock(reading->rules->def, reading->rules->settings, reading->column))) {
        return NULL;
    }
    return doubt_ask_for_type(
        reading,
        "a key or version with an offset from UTC, for a column without a time zone. To drop the "
        "offset, as in the stored rows (else use timestamp), set",
        "local-timestamp-millis");
}

static const char *doubt_time_text(const struct cell_reading *reading, struct bytes text)
{
    const enum column_kind kind = reading->column->kind;
    const char *doubt;

    if (text_depends_on_today(text.at + strspn(text.at, " \t"))) {
        return "a word such as now or today, which would mean the time of writing";
    }
    doubt = coerce_doubt_time(reading->rules->def, reading->rules->settings, kind, text);
    return doubt == NULL && kind == COLUMN_TIMESTAMP ? doubt_offset(reading, text) : doubt;
}

/* The kind of a range's bounds; COLUMN_OTHER = the column is no range of times. */
static enum column_kind column_bound_kind(const struct column *column)
{
    if (column->kind != COLUMN_OTHER || strstr(column->type, "range") == NULL) {
        return COLUMN_OTHER;
    }
    if (column_type_begins(column, "tstzrange") || column_type_begins(column, "tstzmultirange")) {
        return COLUMN_INSTANT;
    }
    if (column_type_begins(column, "tsrange") || column_type_begins(column, "tsmultirange")) {
        return COLUMN_TIMESTAMP;
    }
    return column_type_begins(column, "daterange") || column_type_begins(column, "datemultirange")
               ? COLUMN_DATE
               : COLUMN_OTHER;
}

/* A range or an array in PostgreSQL's own syntax. The job converts none of the times inside. */
static const char *doubt_times_inside(const struct cell_reading *reading, enum column_kind kind,
                                      const char *at)
{
    static const char AROUND[] = "[](){},\"\\";
    const char *fault = NULL;

    for (size_t size; fault == NULL && *(at += strspn(at, AROUND)) != '\0'; at += size) {
        char *time = mem_print("%.*s", (int)(size = strcspn(at, AROUND)), at);
        const struct bytes text = {.at = time, .size = (int64_t)size};
        const char *offset = logical_type_find_offset(text);

        fault = coerce_doubt_time(reading->rules->def, reading->rules->settings, kind, text);
        if (fault == NULL && offset != NULL &&
            (kind == COLUMN_TIMESTAMP || (kind == COLUMN_INSTANT && isalpha(offset[-1] & 0xff)))) {
            fault = "PostgreSQL would drop or reverse the offset of a time inside it. Send that "
                    "time in UTC";
        }
        free(time);
    }
    return fault;
}

/* ---- a value that PostgreSQL parses ---- */

/* `kind`: of the value's type. */
static const char *doubt_value(const struct cell_reading *reading, enum field_kind kind,
                               yyjson_val *json)
{
    const struct column *column = reading->column;
    const bool is_text = yyjson_is_str(json);
    const struct bytes value = change_json_text(json);
    yyjson_arr_iter items = yyjson_arr_iter_with(column->is_list ? json : NULL);
    const char *fault = NULL;

    for (yyjson_val *item; fault == NULL && (item = yyjson_arr_iter_next(&items)) != NULL;) {
        fault = doubt_value(reading, kind, item);
    }
    if (value.at == NULL) {
        return fault;
    }
    if (column_bound_kind(column) != COLUMN_OTHER && is_text) {
        return doubt_times_inside(reading, column_bound_kind(column), value.at);
    }
    if (column->kind >= COLUMN_DATE && column->kind <= COLUMN_INTERVAL) {
        if (column->is_list && value.at[0] == '{') {
            return doubt_times_inside(reading, column->kind, value.at);
        }
        if (kind < FIELD_DATE && coerce_lacks_unit(column->kind, value, is_text)) {
            return doubt_unit(reading, value);
        }
        return is_text ? doubt_time_text(reading, value) : NULL;
    }
    if (column->kind == COLUMN_BYTES && !column->is_list && kind <= FIELD_TEXT &&
        !(reading->is_given && kind == FIELD_TEXT) && strncmp(value.at, "\\x", 2) != 0 &&
        !(is_text && coerce_is_base64(value))) {
        return doubt_ask_for_type(
            reading, "the column is for bytes, and this isn't base64. If all values are texts, set",
            "string");
    }
    /* PostgreSQL's money skips commas, so 1,50 would be 150. */
    if (column->kind == COLUMN_DECIMAL && strchr(value.at, ',') != NULL &&
        strchr(strrchr(value.at, ','), '.') == NULL && column_type_begins(column, "money") &&
        value.at[0] != '{') {
        return "its comma may mark a fraction or thousands. Send a number, or convert it in SQL";
    }
    return NULL;
}

/* ---- types ---- */

/* Debezium's forms that no record explains. `type`: the schema's, of the field or of its items. */
static const char *doubt_encoding(const struct cell_reading *reading, const struct field_type *type)
{
    const struct column *column = reading->column;
    const char *text = yyjson_get_str(reading->field.json);

    if (reading->rules->change->has_lost_types &&
        reading->rules->settings->types != TABLE_TYPES_DEBEZIUM && column->kind >= COLUMN_JSON &&
        column->kind <= COLUMN_INTERVAL) {
        return doubt_blame_table(reading,
                                 "as Protobuf, Debezium's records have lost the types of times and "
                                 "of JSON. If the columns have the source's types, set",
                                 NULL);
    }
    if (column->kind == COLUMN_BYTES && type != NULL && type->kind == FIELD_TEXT) {
        return doubt_blame_table(reading,
                                 "the column is for bytes, but Debezium sends a string. Leave the "
                                 "connector's binary.handling.mode at bytes. If it is base64, set",
                                 "bytes");
    }
    if (column->kind == COLUMN_DECIMAL && doubt_is_bare_debezium(reading) && text != NULL &&
        strlen(text) % 4 == 0 && strchr(text, '.') == NULL) {
        return doubt_blame_table(reading,
                                 "Debezium's decimal has no schema, and may be in base64. With "
                                 "decimal.handling.mode=string, give it the type decimal. Else, if "
                                 "the columns have the source's types, set",
                                 NULL);
    }
    return NULL;
}

#define UNUSABLE_SCALE                                                                             \
    "a decimal whose scale is out of range, as Debezium sends a negative one. Set the "            \
    "connector's decimal.handling.mode=string, "

static const char *doubt_type(const struct cell_reading *reading, const struct field_type *type)
{
    const struct column *column = reading->column;

    if (type->is_unknown) {
        return doubt_blame_table(reading,
                                 "the job doesn't know this type of Debezium's. Change the "
                                 "connector's mode for it. To store the value as it comes, set",
                                 type->kind >= FIELD_LIST ? "json" : "string");
    }
    /* Debezium takes the scale of a numeric(5,-2) for 2046. */
    if (type->kind == FIELD_BYTES && type->has_unusable_scale) {
        reading->cell->is_table_fault = true;
        if (reading->in_key) {
            reading->cell->room.size = 0;
            strbuf_add(&reading->cell->room,
                       UNUSABLE_SCALE "skip the older events, and then take a new snapshot. To "
                                      "skip them, stop the job and run: %s",
                       advice_command("skip --to-end --input %s --reason scale",
                                      reading->rules->change->topic)
                           .text);
            return reading->cell->room.at;
        }
        return UNUSABLE_SCALE "name the field in output.table.exclude until the job has read the "
                              "older events, and then take a new snapshot";
    }
    if (type->kind == FIELD_BYTES && column->kind == COLUMN_TEXT && !column->is_list &&
        type == reading->field.type) {
        return doubt_blame_table(reading,
                                 "the field has bytes, and the column is for text. Give the column "
                                 "a type for bytes. Or, if it shall have base64, set",
                                 "string");
    }
    /* PostgreSQL has such years. */
    if (reading->is_derived && logical_type_has_wrong_unit(type, reading->field.json) &&
        !change_is_from_postgres(reading->rules->change)) {
        return doubt_ask_for_type(reading,
                                  "the job took the unit from the column's precision, and got an "
                                  "unlikely time. For nanoseconds (else -millis or -micros), set",
                                  type->kind == FIELD_TIME ? "time-nanos"
                                                           : "local-timestamp-nanos");
    }
    return NULL;
}

static const struct field_type *type_of_items(const struct field_type *type)
{
    return type != NULL && type->kind == FIELD_LIST ? field_type_item(type) : type;
}

const char *cell_doubt_field(const struct cell_reading *reading, const struct field_type *own)
{
    const struct field_type *type = type_of_items(reading->field.type);
    /* A log of events keeps each field in the form that it has. */
    const bool asks_for_type = !reading->is_given && !reading->rules->def->is_appended;
    const char *fault = NULL;

    if (asks_for_type && type != NULL) {
        fault = doubt_type(reading, type);
    }
    if (fault == NULL && asks_for_type && reading->rules->change->is_debezium) {
        fault = doubt_encoding(reading, type_of_items(own));
    }
    if (reading->is_given && type != NULL && type->kind == FIELD_DATE &&
        yyjson_is_raw(reading->field.json) &&
        strspn(yyjson_get_raw(reading->field.json), DIGITS) == strlen("20261224")) {
        return doubt_ask_for_type(
            reading, "its type is days since 1970, but it looks like 20261224. For that form, set",
            "string");
    }
    if (fault == NULL && !reading->rules->def->dialect->is_ledger) {
        fault = doubt_value(reading, type == NULL ? FIELD_ANY : type->kind, reading->field.json);
    }
    return fault;
}

/* ---- a guessed type ---- */

/* A column of numbers takes the string, and gives back another one. */
static bool number_changes_text(const struct column *column, struct bytes text)
{
    const char *digits = text.at + (text.at[0] == '-' ? 1 : 0);
    int64_t integer;
    double real;

    if (!cell_read_real(text, &real)) {
        return false;
    }
    if (column->kind == COLUMN_INTEGER) {
        return !column_tells_apart(column, text) && cell_read_integer(text, &integer);
    }
    return !rows_looks_like_number(text) || text.at[text.size - 1] == '.' ||
           (digits[0] == '0' && isdigit((unsigned char)digits[1]));
}

/* No catalog tells that a column's type was guessed. So each type counts that ddl.c may guess. */
static bool guess_changes_value(const struct cell_reading *reading)
{
    const struct column *column = reading->column;
    const struct cell *cell = reading->cell;
    const bool is_ledger = reading->rules->def->dialect->is_ledger;
    bool is_for_numbers;

    if (column->kind == COLUMN_BOOLEAN) { /* Debezium sends MySQL's booleans as numbers */
        return !reading->rules->change->is_debezium && strcmp(cell->text.at, "true") != 0 &&
               strcmp(cell->text.at, "false") != 0;
    }
    if (cell->kind != CELL_TEXT) {
        return false;
    }
    is_for_numbers =
        is_ledger ? reading->in_key && column->kind == COLUMN_INTEGER
                  : strcmp(column->type, "bigint") == 0 || strcmp(column->type, "numeric") == 0;
    return is_for_numbers && number_changes_text(column, cell->text);
}

const char *cell_doubt_guess(const struct cell_reading *reading)
{
    const struct table_settings *settings = reading->rules->settings;
    const struct table_def *def = reading->rules->def;
    const struct column *column = reading->column;
    const char *own = column->kind == COLUMN_INTEGER ? "long" : "decimal";
    char *statement;

    if (!(settings->create_tables || settings->create_columns) || column->is_list ||
        def->is_appended || reading->is_given || !guess_changes_value(reading)) {
        return NULL;
    }
    doubt_ask_for_type(reading,
                       "the column's type may be guessed, and would change the value. If that "
                       "type is meant, set",
                       column->kind == COLUMN_BOOLEAN ? "boolean" : own);
    statement = def->dialect->retype(def, column, "text");
    if (statement != NULL) {
        strbuf_add(&reading->cell->room, ". To keep the value, run: %s", statement);
    }
    free(statement);
    return reading->cell->room.at;
}
