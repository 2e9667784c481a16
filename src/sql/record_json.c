/* kcat writes a record's bytes into a text of JSON as they are, whether that is UTF-8 or not, and
 * only escapes what JSON demands. So do we.
 *
 * SQLite checks a line and takes its blanks out. The line is taken apart here, in that one copy:
 * each further question to SQLite would cost several copies more. */
#include "sql/record_json.h"

#include "base/buffer.h"
#include "base/mem.h"
#include "base/strbuf.h"
#include "formats/json_reader.h"
#include "formats/json_writer.h"
#include "ledger/ledger_internal.h"
#include "protocol/packed_headers.h"
#include "protocol/provenance.h"
#include "table/change/change.h"

#include <yyjson.h>
#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

/* json() alone may take JSON5. */
static const char READ_SQL[] = "SELECT iif(json_valid(?1), json(?1), '')";

enum field { TOPIC, PARTITION, OFFSET, TIME, KEY, VALUE, HEADERS, SCHEMA, FIELDS };

/* After ours come those that kcat writes, and that nobody needs. */
static const char *const FIELD_NAMES[] = {
    [TOPIC] = "topic",
    [PARTITION] = "partition",
    [OFFSET] = "offset",
    [TIME] = "ts",
    [KEY] = "key",
    [VALUE] = "payload",
    [HEADERS] = "headers",
    [SCHEMA] = "schema",
    "tstype",
    "broker",
    "key_schema_id",
    "key_error",
    "value_schema_id",
    "payload_error",
};

struct record_json {
    sqlite3_stmt *read;
    struct arena bytes; /* of the line that was read last */
};

bool record_json_open(struct ledger *ledger, struct record_json **json_out, struct err *err)
{
    struct record_json *json = mem_zero(sizeof(*json));

    if (sqlite3_prepare_v2(ledger->db, READ_SQL, -1, &json->read, NULL) != SQLITE_OK) {
        record_json_close(json);
        return ledger_error(ledger, err, "cannot use SQLite's JSON functions");
    }
    *json_out = json;
    return true;
}

void record_json_close(struct record_json *json)
{
    if (json == NULL) {
        return;
    }
    sqlite3_finalize(json->read);
    arena_free(&json->bytes);
    free(json);
}

/* ---- reading ---- */

/* A text loses its quotes and escapes, null and nothing are null, and all else stays JSON. */
static struct bytes json_value(struct record_json *json, struct bytes item)
{
    char *copy;
    yyjson_doc *doc;
    const char *text;

    if (item.size == 0 || item.at[0] == 'n') {
        return (struct bytes){.size = -1};
    }
    item.at = copy = arena_copy(&json->bytes, item.at, (size_t)item.size);
    if (copy[0] != '"') {
        return item;
    }
    doc = change_json_read(item);
    text = yyjson_get_str(yyjson_doc_get_root(doc));
    assert(text != NULL); /* SQLite has checked the text */
    item.size = (int64_t)yyjson_get_len(doc->root);
    memcpy(copy, text, (size_t)item.size + 1);
    yyjson_doc_free(doc);
    return item;
}

/* The next name or value of a list or an object; size 0 = it has no more. *at is on the sign before
 * it, and moves to the sign after it. SQLite has written the text: it is valid, without blanks. */
static struct bytes take_item(const char **at)
{
    const char *begin = *at + 1;
    const char *end = begin;
    size_t depth = 0;
    bool quoted = false;

    if (**at == ']' || **at == '}') {
        return (struct bytes){.at = *at};
    }
    for (; quoted || depth > 0 || strchr(",:]}", *end) == NULL; end++) {
        if (*end == '\\') {
            end++;
        } else if (*end == '"') {
            quoted = !quoted;
        } else if (!quoted) {
            depth += *end == '[' || *end == '{';
            depth -= *end == ']' || *end == '}';
        }
    }
    *at = end;
    return (struct bytes){.at = begin, .size = end - begin};
}

/* Names and values by turns. */
static bool read_headers(struct record_json *json, const char *list, struct bytes *headers_out,
                         struct err *err)
{
    struct buffer block = {0};
    bool ok = true;

    for (struct bytes name; ok && (name = take_item(&list)).size > 0;) {
        struct bytes value = take_item(&list);

        ok = value.size > 0;
        packed_headers_add(&block, json_value(json, name), json_value(json, value));
    }
    if (block.size > 0) {
        *headers_out = (struct bytes){.at = arena_copy(&json->bytes, block.at, block.size),
                                      .size = (int64_t)block.size};
    }
    buffer_deinit(&block);
    return ok || err_set(err, ERR_FAILED, 0,
                         "a header without a value: `headers` must alternate names and values");
}

/* −1 = there is none. */
static bool json_number(const struct bytes *fields, enum field which, int64_t *number_out,
                        struct err *err)
{
    const struct bytes *item = &fields[which];
    char *end;

    if (item->size == 0 || item->at[0] == 'n') {
        *number_out = -1;
        return true;
    }
    errno = 0;
    *number_out = strtoll(item->at, &end, 10);
    return (errno == 0 && end == item->at + item->size) ||
           err_set(err, ERR_FAILED, 0, "`%s` is no whole number", FIELD_NAMES[which]);
}

/* Fills `fields`; of a name that is there twice the first counts. Returns how many there are. */
static size_t read_fields(struct record_json *json, const char *object, struct bytes *fields,
                          const char **unknown_out)
{
    const size_t names = sizeof(FIELD_NAMES) / sizeof(FIELD_NAMES[0]);
    struct buffer unknown = {0};
    size_t count = 0;

    for (struct bytes item; (item = take_item(&object)).size > 0; count++) {
        const struct bytes name = json_value(json, item);
        size_t which = 0;

        assert(name.at != NULL); /* a name is a text */
        item = take_item(&object);
        while (which < names && strcmp(name.at, FIELD_NAMES[which]) != 0) {
            which++;
        }
        if (which < FIELDS && fields[which].size == 0) {
            fields[which] = item;
        }
        if (which == names || which == SCHEMA) {
            buffer_put(&unknown, ", ", unknown.size > 0 ? 2 : 0);
            buffer_put(&unknown, name.at, (size_t)name.size);
        }
    }
    *unknown_out = arena_copy(&json->bytes, unknown.at, unknown.size);
    buffer_deinit(&unknown);
    return count;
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
    const char *help = "";

    if (text.at[0] == '[') {
        help = ": each record needs a line of its own; jq -c '.[]' makes them";
    } else if (text.at[0] != '{') {
        help = ": kcat -C -J writes records as they are needed";
    } else if (text.at[text.size - 1] != '}') {
        help = ": each record must be in one line; jq -c . makes it so";
    } else if (json_reader_is_deep(text.at, (size_t)text.size)) {
        return err_set(err, ERR_FAILED, 0, JSON_READER_TOO_DEEP);
    }
    return err_set(err, ERR_FAILED, 0, "isn't an object of JSON%s", help);
}

/* `object`: SQLite's copy of `text`. */
static bool read_object(struct record_json *json, const char *object, struct bytes text,
                        struct record_line *line, struct err *err)
{
    struct bytes fields[FIELDS] = {0};
    size_t count = read_fields(json, object, fields, &line->unknown);

    if (fields[VALUE].size == 0) {
        return err_set(err, ERR_FAILED, 0,
                       "the JSON object has no `payload`, the field for the record's value. For a "
                       "tombstone, set `payload` to null. If each line is only a record's value, "
                       "first pipe the lines through: jq -c '{payload: .}'");
    }
    /* Connect writes values with their schema, which is an object or null. The job gets such a
     * value whole. */
    if (count == 2 && fields[SCHEMA].size > 0 && strchr("{n", fields[SCHEMA].at[0]) != NULL) {
        fields[VALUE] = text;
        line->unknown = "";
    }
    if (fields[HEADERS].size > 0 && fields[HEADERS].at[0] != '[') {
        return err_set(err, ERR_FAILED, 0, "`headers` is no list");
    }
    if (!json_number(fields, PARTITION, &line->partition, err) ||
        !json_number(fields, OFFSET, &line->offset, err) ||
        !json_number(fields, TIME, &line->timestamp_ms, err)) {
        return false;
    }
    line->is_timeless = fields[TIME].size > 0 && fields[TIME].at[0] == '-';
    line->topic = json_value(json, fields[TOPIC]).at;
    line->key = json_value(json, fields[KEY]);
    line->value = json_value(json, fields[VALUE]);
    line->is_json = strchr("{[", fields[VALUE].at[0]) != NULL;
    return fields[HEADERS].size == 0 || read_headers(json, fields[HEADERS].at, &line->headers, err);
}

bool record_json_read(struct record_json *json, const char *line, struct record_line *line_out,
                      struct err *err)
{
    struct bytes text = trimmed(line);
    sqlite3_stmt *row = json->read;
    struct record_line record = {.headers.size = -1};
    int code;
    bool ok;

    sqlite3_bind_text64(row, 1, text.at, (sqlite3_uint64)text.size, SQLITE_STATIC, SQLITE_UTF8);
    code = sqlite3_step(row);
    arena_free(&json->bytes);
    if (code == SQLITE_ROW && ledger_text(row, 0)[0] == '{') {
        ok = read_object(json, ledger_text(row, 0), text, &record, err);
    } else if (code == SQLITE_ROW) {
        ok = refuse_text(text, err);
    } else {
        ok = err_set(err, ERR_FAILED, code, "can't be read: %s", sqlite3_errstr(code));
    }
    /* Else SQLite keeps the texts in the memory that the user's SQL may have. */
    sqlite3_reset(row);
    sqlite3_clear_bindings(row);
    if (ok) {
        *line_out = record;
    }
    return ok;
}

/* ---- writing ---- */

static void write_text(struct buffer *line, const char *before, struct bytes text)
{
    strbuf_add(line, text.size < 0 ? "%snull" : "%s", before);
    if (text.size >= 0) {
        (void)json_put_exact_string(line, text.at, (size_t)text.size);
    }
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
static void write_headers(struct buffer *line, const struct outbox_record *record)
{
    struct bytes rest = record->headers;
    struct bytes name;
    struct bytes value;
    const char *before = ",\"headers\":[";

    while (packed_headers_take(&rest, &name, &value)) {
        if (!header_is(name, PROVENANCE_HEADER) &&
            !(record->reason != NULL && rest.size == 0 && header_is(name, INPUT_HEADER))) {
            write_text(line, before, name);
            write_text(line, ",", value);
            before = ",";
        }
    }
    if (record->reason != NULL) {
        write_text(line, before, text_bytes(REASON_HEADER));
        write_text(line, ",", text_bytes(record->reason));
        before = ",";
    }
    if (strcmp(before, ",") == 0) {
        strbuf_add(line, "]");
    }
}

void record_json_write(const char *topic, const struct outbox_record *record, FILE *out)
{
    struct buffer line = {0};

    write_text(&line, "{\"topic\":", text_bytes(topic));
    if (record->partition != OUTBOX_BY_KEY && record->reason == NULL) {
        strbuf_add(&line, ",\"partition\":%" PRId32, record->partition);
    }
    strbuf_add(&line, ",\"ts\":%" PRId64, record->timestamp_ms);
    write_headers(&line, record);
    write_text(&line, ",\"key\":", record->key);
    write_text(&line, ",\"payload\":", record->value);
    fprintf(out, "%.*s}\n", (int)line.size, line.at);
    buffer_deinit(&line);
}
