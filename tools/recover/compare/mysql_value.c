/* MySQL's values on their way to the copy's server. They travel as parameters, so neither
 * pg_stat_activity nor a failed statement shows them. */
#include "recover/compare/mysql_table.h"

#include "base/hash.h"
#include "base/strbuf.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <inttypes.h>

enum { BYTEA_OID = 17, TEXT_OID = 25, SRID_SIZE = 4 };

static const char EPOCH[] = "1970-01-01";
static const char REPLACEMENT[] = "\xef\xbf\xbd";
static const char NUL_ESCAPE[] = "\\u0000";

static bool column_has_bytes(const struct mysql_column *column)
{
    return column->kind == MYSQL_BYTES || column->kind == MYSQL_GEOMETRY;
}

const char *mysql_values_type(const struct mysql_column *column)
{
    return column_has_bytes(column) ? "bytea" : "text";
}

/* The head has the dimensions, a flag for nulls, the items' type, their count and first index. */
void mysql_values_begin(const struct mysql_values *values, int count)
{
    const uint32_t type = column_has_bytes(values->column) ? BYTEA_OID : TEXT_OID;
    const uint32_t head[] = {htonl(1), htonl(1), htonl(type), htonl((uint32_t)count), htonl(1)};

    buffer_put(values->array, head, sizeof(head));
}

bool mysql_value_is_zero_date(const struct mysql_column *column, const char *value, size_t size)
{
    return (column->kind == MYSQL_DATE || column->kind == MYSQL_DATETIME) &&
           size >= strlen(EPOCH) &&
           (memcmp(value, "0000", 4) == 0 || memcmp(value + 5, "00", 2) == 0 ||
            memcmp(value + 8, "00", 2) == 0);
}

/* What Debezium sends for a zero date: null if it may, else a constant default, else 1970. */
static const char *column_for_zero_date(const struct mysql_column *column)
{
    const char *fallback = column->required_default;

    if (fallback == NULL) {
        return NULL;
    }
    return isdigit((unsigned char)fallback[0]) &&
                   !mysql_value_is_zero_date(column, fallback, strlen(fallback))
               ? fallback
               : EPOCH;
}

static void values_put_replaced(const struct mysql_values *values, const char *text, size_t size)
{
    bool has_nul = false;

    for (size_t at = 0, step = 0; at < size; at += step) {
        bool is_escape = values->replaces_escapes && text[at] == '\\' && at + 1 < size;

        if (text[at] == '\0' ||
            (is_escape && strncmp(text + at, NUL_ESCAPE, strlen(NUL_ESCAPE)) == 0)) {
            step = is_escape ? strlen(NUL_ESCAPE) : 1;
            buffer_put(values->array, REPLACEMENT, strlen(REPLACEMENT));
            has_nul = true;
        } else {
            step = is_escape ? 2 : 1;
            buffer_put(values->array, text + at, step);
        }
    }
    values->losses->nul_values += has_nul ? 1 : 0;
}

static bool json_has_name_with(const char *json, const char *part)
{
    while ((json = strcasestr(json, part)) != NULL) {
        while (*json != '\0' && *json != '"') {
            json += json[0] == '\\' && json[1] != '\0' ? 2 : 1;
        }
        if (*json == '"' && json[1 + strspn(json + 1, " \t\r\n")] == ':') {
            return true;
        }
    }
    return false;
}

/* True: the replacement may give two members one name, and jsonb would keep only one of them. */
static bool json_may_lose_member(const char *json)
{
    return json_has_name_with(json, NUL_ESCAPE) &&
           (json_has_name_with(json, REPLACEMENT) || json_has_name_with(json, "\\ufffd"));
}

static void values_put_text(const struct mysql_values *values, const char *text, size_t size)
{
    if (strlen(text) == size && !(values->replaces_escapes && strstr(text, NUL_ESCAPE) != NULL)) {
        buffer_put(values->array, text, size);
    } else if (values->replaces_nul && !(values->replaces_escapes && json_may_lose_member(text))) {
        values_put_replaced(values, text, size);
    } else { /* No copy has this value. Its stand-in must differ, too, and be valid JSON. */
        strbuf_add(values->array, "\"" MYSQL_NUL_STAND_IN "%" PRIx64 "\"", hash_bytes(text, size));
    }
}

void mysql_values_add(const struct mysql_values *values, const char *value, size_t size)
{
    const struct mysql_column *column = values->column;
    struct buffer *array = values->array;
    const size_t start = array->size;
    uint32_t length = UINT32_MAX; /* null */

    buffer_put(array, &length, sizeof(length));
    if (value != NULL && mysql_value_is_zero_date(column, value, size)) {
        values->losses->zero_dates++;
        value = column_for_zero_date(column);
        size = value == NULL ? 0 : strlen(value);
    }
    if (value == NULL) {
        return;
    }
    if (column->kind == MYSQL_GEOMETRY && size >= SRID_SIZE) {
        buffer_put(array, value + SRID_SIZE, size - SRID_SIZE);
    } else if (column_has_bytes(column)) {
        buffer_put(array, value, size);
    } else {
        values_put_text(values, value, size);
    }
    length = htonl((uint32_t)(array->size - start - sizeof(length)));
    memcpy(array->at + start, &length, sizeof(length));
}
