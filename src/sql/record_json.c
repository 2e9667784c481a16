/* kcat writes a record's bytes into a text of JSON as they are, whether that is UTF-8 or not, and
 * only escapes what JSON demands. So do we. */
#include "sql/record_json.h"

#include "base/mem.h"
#include "ledger/ledger_internal.h"
#include "protocol/packed_headers.h"
#include "protocol/provenance.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { READ, READ_TEXT, WRITE_TEXT, STATEMENTS };

static const char *const SQL[STATEMENTS] = {
    [READ] = "SELECT json_type(?1) IS 'object', ?1 ->> '$.topic', ?1 ->> '$.partition', "
             "?1 ->> '$.offset', ?1 ->> '$.ts', ?1 -> '$.key', ?1 -> '$.payload', "
             "?1 -> '$.headers', "
             "(SELECT group_concat(key, ', ') FROM json_each(?1) WHERE key NOT IN ('topic', "
             "'partition', 'offset', 'tstype', 'ts', 'broker', 'headers', 'key', 'payload', "
             "'key_schema_id', 'key_error', 'value_schema_id', 'payload_error')), "
             "(SELECT group_concat(key) FROM json_each(?1)) IN ('schema,payload', "
             "'payload,schema') AND json_type(?1, '$.schema') IN ('object', 'null')",
    [READ_TEXT] = "SELECT ?1 ->> '$'",
    [WRITE_TEXT] = "SELECT json_quote(?1)",
};

struct record_json {
    struct ledger *ledger;
    sqlite3_stmt *statements[STATEMENTS];
    struct arena bytes; /* of the line that was read last */
};

bool record_json_open(struct ledger *ledger, struct record_json **json_out, struct err *err)
{
    struct record_json *json = mem_zero(sizeof(*json));

    json->ledger = ledger;
    for (size_t i = 0; i < STATEMENTS; i++) {
        if (sqlite3_prepare_v2(ledger->db, SQL[i], -1, &json->statements[i], NULL) != SQLITE_OK) {
            record_json_close(json);
            return ledger_error(ledger, err, "cannot use SQLite's JSON functions");
        }
    }
    *json_out = json;
    return true;
}

void record_json_close(struct record_json *json)
{
    if (json == NULL) {
        return;
    }
    for (size_t i = 0; i < STATEMENTS; i++) {
        sqlite3_finalize(json->statements[i]);
    }
    arena_free(&json->bytes);
    free(json);
}

/* The statement with its one parameter, before its first row. */
static sqlite3_stmt *json_ask(struct record_json *json, unsigned which, struct bytes text)
{
    sqlite3_stmt *statement = json->statements[which];

    sqlite3_reset(statement);
    sqlite3_bind_text64(statement, 1, text.at, (sqlite3_uint64)text.size, SQLITE_TRANSIENT,
                        SQLITE_UTF8);
    return statement;
}

/* Else SQLite keeps their texts in the memory that the user's SQL may have. */
static void let_go(struct record_json *json)
{
    for (size_t i = 0; i < STATEMENTS; i++) {
        sqlite3_reset(json->statements[i]);
        sqlite3_clear_bindings(json->statements[i]);
    }
}

/* ---- reading ---- */

/* The next zero byte in a text of JSON, or its end. */
static const char *find_zero(const char *at, const char *end)
{
    while (at < end && strncmp(at, "\\u0000", 6) != 0) {
        at += *at == '\\' ? 2 : 1;
    }
    return at;
}

/* SQLite ends a text at a zero byte, so what is between them is read piece by piece. `text` has its
 * quotes. */
static struct bytes read_text(struct record_json *json, const char *text)
{
    const char *end = text + strlen(text) - 1;
    char *all = mem_zero(strlen(text));
    struct bytes bytes = {.at = all};

    for (const char *at = text + 1;; at += 6) {
        const char *zero = find_zero(at, end);
        char *piece = mem_print("\"%.*s\"", (int)(zero - at), at);
        sqlite3_stmt *row =
            json_ask(json, READ_TEXT, (struct bytes){.at = piece, .size = (int64_t)strlen(piece)});

        free(piece);
        if (sqlite3_step(row) == SQLITE_ROW) {
            memcpy(all + bytes.size, ledger_text(row, 0), (size_t)sqlite3_column_bytes(row, 0));
            bytes.size += sqlite3_column_bytes(row, 0);
        }
        at = zero;
        if (at == end) {
            break;
        }
        bytes.size++;
    }
    bytes.at = arena_copy(&json->bytes, all, (size_t)bytes.size);
    free(all);
    return bytes;
}

/* `text`: JSON, or "" for NULL. */
static struct bytes json_value(struct record_json *json, const char *text)
{
    if (text[0] == '\0' || strcmp(text, "null") == 0) {
        return (struct bytes){.size = -1};
    }
    if (text[0] == '"') {
        return read_text(json, text);
    }
    return (struct bytes){.at = arena_copy(&json->bytes, text, strlen(text)),
                          .size = (int64_t)strlen(text)};
}

/* Where an item of a list ends. SQLite has written the list: it is valid, and without blanks. */
static const char *item_end(const char *at)
{
    size_t depth = 0;
    bool quoted = false;

    for (; quoted || depth > 0 || (*at != ',' && *at != ']'); at++) {
        if (*at == '\\') {
            at++;
        } else if (*at == '"') {
            quoted = !quoted;
        } else if (!quoted) {
            depth += *at == '[' || *at == '{';
            depth -= *at == ']' || *at == '}';
        }
    }
    return at;
}

/* Names and values by turns. */
static bool read_headers(struct record_json *json, const char *list, struct bytes *headers_out,
                         struct err *err)
{
    const char *at = list[1] == ']' ? list + 1 : list; /* before the next item */
    struct bytes name = {.size = -1};
    char *block = NULL;
    size_t size = 0;
    bool is_value = false;

    while (*at != ']') {
        const char *end = item_end(at + 1);
        char *item = mem_print("%.*s", (int)(end - at - 1), at + 1);
        struct bytes text = json_value(json, item);

        free(item);
        if (is_value) {
            packed_headers_add(&block, &size, name, text);
        }
        name = text;
        is_value = !is_value;
        at = end;
    }
    if (size > 0) {
        *headers_out =
            (struct bytes){.at = arena_copy(&json->bytes, block, size), .size = (int64_t)size};
    }
    free(block);
    return !is_value || err_set(err, ERR_FAILED, 0,
                                "a header without a value: names and values "
                                "take turns in `headers`");
}

static bool json_number(sqlite3_stmt *row, int column, const char *name, int64_t *number_out,
                        struct err *err)
{
    int type = sqlite3_column_type(row, column);

    *number_out = type == SQLITE_NULL ? -1 : sqlite3_column_int64(row, column);
    return type == SQLITE_NULL || type == SQLITE_INTEGER ||
           err_set(err, ERR_FAILED, 0, "`%s` is no whole number", name);
}

static struct bytes trimmed(const char *line)
{
    static const char BLANKS[] = " \t\r\n";
    struct bytes text = {.at = line + strspn(line, BLANKS)};

    text.size = (int64_t)strlen(text.at);
    while (text.size > 0 && strchr(BLANKS, text.at[text.size - 1]) != NULL) {
        text.size--;
    }
    return text;
}

/* What people have instead of a line for each record, and what makes such lines of it. */
static bool refuse_text(struct bytes text, struct err *err)
{
    const char *first = text.at;
    const char *last = first + text.size - 1;

    return err_set(err, ERR_FAILED, 0, "isn't an object of JSON%s",
                   *first == '['   ? ": each record needs a line of its own; jq -c '.[]' makes them"
                   : *first != '{' ? ": kcat -C -J writes records as they are needed"
                   : *last != '}'  ? ": each record must be in one line; jq -c . makes it so"
                                   : "");
}

/* Connect writes values with their schema, which is an object or null. The job gets such a value
 * whole. */
static bool read_row(struct record_json *json, sqlite3_stmt *row, struct bytes text,
                     struct record_line *line, struct err *err)
{
    enum { TOPIC = 1, PARTITION, OFFSET, TIME, KEY, VALUE, HEADERS, UNKNOWN, IS_VALUE };
    const char *headers = ledger_text(row, HEADERS);

    if (sqlite3_column_int(row, IS_VALUE) != 0) {
        line->partition = line->offset = line->timestamp_ms = -1;
        line->key.size = -1;
        line->value = (struct bytes){.at = arena_copy(&json->bytes, text.at, (size_t)text.size),
                                     .size = text.size};
        line->unknown = "";
        line->is_json = true;
        return true;
    }
    if (sqlite3_column_type(row, VALUE) == SQLITE_NULL) {
        return err_set(err, ERR_FAILED, 0,
                       "has no `payload` (null stands for a deletion). If the lines are the "
                       "records' values, jq -c '{payload: .}' makes records of them");
    }
    if (sqlite3_column_type(row, TOPIC) != SQLITE_NULL) {
        line->topic =
            arena_copy(&json->bytes, ledger_text(row, TOPIC), strlen(ledger_text(row, TOPIC)));
    }
    if (headers[0] != '\0' && headers[0] != '[') {
        return err_set(err, ERR_FAILED, 0, "`headers` is no list");
    }
    line->key = json_value(json, ledger_text(row, KEY));
    line->value = json_value(json, ledger_text(row, VALUE));
    line->is_json = strchr("{[", ledger_text(row, VALUE)[0]) != NULL;
    line->unknown =
        arena_copy(&json->bytes, ledger_text(row, UNKNOWN), strlen(ledger_text(row, UNKNOWN)));
    line->is_timeless = sqlite3_column_int64(row, TIME) < 0;
    return json_number(row, PARTITION, "partition", &line->partition, err) &&
           json_number(row, OFFSET, "offset", &line->offset, err) &&
           json_number(row, TIME, "ts", &line->timestamp_ms, err) &&
           (headers[0] == '\0' || read_headers(json, headers, &line->headers, err));
}

bool record_json_read(struct record_json *json, const char *line, struct record_line *line_out,
                      struct err *err)
{
    struct bytes text = trimmed(line);
    sqlite3_stmt *row = json_ask(json, READ, text);
    struct record_line record = {.headers.size = -1};
    bool ok;

    arena_free(&json->bytes);
    ok = sqlite3_step(row) == SQLITE_ROW && sqlite3_column_int(row, 0) != 0
             ? read_row(json, row, text, &record, err)
             : refuse_text(text, err);
    let_go(json);
    if (ok) {
        *line_out = record;
    }
    return ok;
}

/* ---- writing ---- */

static bool write_text(struct record_json *json, const char *before, struct bytes text, FILE *out,
                       struct err *err)
{
    sqlite3_stmt *row;

    fputs(before, out);
    if (text.size < 0) {
        fputs("null", out);
        return true;
    }
    row = json_ask(json, WRITE_TEXT, text);
    if (sqlite3_step(row) != SQLITE_ROW) {
        return ledger_error(json->ledger, err, "cannot write JSON");
    }
    fputs(ledger_text(row, 0), out);
    return true;
}

static struct bytes text_bytes(const char *text)
{
    return (struct bytes){.at = text, .size = (int64_t)strlen(text)};
}

static bool header_is(struct bytes name, const char *header)
{
    return name.size == (int64_t)strlen(header) && memcmp(name.at, header, (size_t)name.size) == 0;
}

/* Our own header differs from run to run: it isn't shown, and another job's isn't passed on. The
 * last one of an error record only says which input record it is. */
static bool write_headers(struct record_json *json, const struct outbox_record *record, FILE *out,
                          struct err *err)
{
    struct bytes rest = record->headers;
    struct bytes name;
    struct bytes value;
    const char *before = ",\"headers\":[";
    bool ok = true;

    while (ok && packed_headers_take(&rest, &name, &value)) {
        if (!header_is(name, PROVENANCE_HEADER) &&
            !(record->reason != NULL && rest.size == 0 && header_is(name, INPUT_HEADER))) {
            ok = write_text(json, before, name, out, err) && write_text(json, ",", value, out, err);
            before = ",";
        }
    }
    if (ok && record->reason != NULL) {
        ok = write_text(json, before, text_bytes(REASON_HEADER), out, err) &&
             write_text(json, ",", text_bytes(record->reason), out, err);
        before = ",";
    }
    if (strcmp(before, ",") == 0) {
        fputs("]", out);
    }
    return ok;
}

bool record_json_write(struct record_json *json, const char *topic,
                       const struct outbox_record *record, FILE *out, struct err *err)
{
    bool ok = write_text(json, "{\"topic\":", text_bytes(topic), out, err);

    if (record->partition != OUTBOX_BY_KEY && record->reason == NULL) {
        fprintf(out, ",\"partition\":%" PRId32, record->partition);
    }
    fprintf(out, ",\"ts\":%" PRId64, record->timestamp_ms);
    ok = ok && write_headers(json, record, out, err) &&
         write_text(json, ",\"key\":", record->key, out, err) &&
         write_text(json, ",\"payload\":", record->value, out, err);
    if (ok) {
        fputs("}\n", out);
    }
    let_go(json);
    return ok;
}
