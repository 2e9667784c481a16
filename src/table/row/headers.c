#include "table/row/headers.h"

#include "base/log.h"
#include "base/count.h"
#include "formats/framing.h"
#include "formats/json_writer.h"
#include "protocol/packed_headers.h"
#include "table/value/cell_fit.h"

/* ---- as JSON ---- */

/* Takes headers from *rest up to the next one of that name. False: there is none. */
static bool headers_find(struct bytes *rest, struct bytes wanted, struct bytes *value_out)
{
    struct bytes name;

    while (packed_headers_take(rest, &name, value_out)) {
        if (bytes_are_equal(&name, &wanted)) {
            return true;
        }
    }
    return false;
}

static void headers_put_value(struct buffer *json, struct bytes value)
{
    if (value.size < 0) {
        buffer_put(json, "null", strlen("null"));
    } else if (cell_fit_is_text(value)) {
        json_put_string(json, value.at, (size_t)value.size);
    } else {
        buffer_put(json, "{\"base64\":", strlen("{\"base64\":"));
        json_put_base64(json, value.at, (size_t)value.size);
        buffer_put(json, "}", 1);
    }
}

/* `rest`: the headers after the first one of that name, which has `value`. */
static void headers_put_values(struct buffer *json, struct bytes name, struct bytes value,
                               struct bytes rest)
{
    struct bytes next;

    if (!headers_find(&rest, name, &next)) {
        headers_put_value(json, value);
        return;
    }
    buffer_put(json, "[", 1);
    headers_put_value(json, value);
    do {
        buffer_put(json, ",", 1);
        headers_put_value(json, next);
    } while (headers_find(&rest, name, &next));
    buffer_put(json, "]", 1);
}

struct bytes headers_write(struct bytes headers, struct buffer *room)
{
    struct bytes rest = headers;
    struct bytes name;
    struct bytes value;

    if (headers.size <= 0) {
        return (struct bytes){.size = -1};
    }
    room->size = 0;
    while (packed_headers_take(&rest, &name, &value)) {
        struct bytes after_first = headers;

        if (headers_find(&after_first, name, &value) && after_first.size == rest.size) {
            buffer_put(room, ",", 1);
            json_put_string(room, name.at, (size_t)name.size);
            buffer_put(room, ":", 1);
            headers_put_values(room, name, value, rest);
        }
    }
    json_close_brackets(room, 0, "{}");
    *buffer_room(room, 1) = '\0';
    return (struct bytes){.at = room->at, .size = (int64_t)room->size};
}

/* ---- left out ---- */

/* These tell how a record was sent, and nothing of its event. */
static bool header_is_technical(struct bytes name)
{
    static const char *const BEGINNINGS[] = {"oncesink", "__debezium.", FRAMING_KEY_HEADER,
                                             FRAMING_VALUE_HEADER};

    for (size_t i = 0; i < COUNT(BEGINNINGS); i++) {
        const size_t size = strlen(BEGINNINGS[i]);

        if ((size_t)name.size >= size && memcmp(name.at, BEGINNINGS[i], size) == 0) {
            return true;
        }
    }
    return false;
}

bool headers_tell_left_out(const struct table_def *def, const struct table_settings *settings,
                           struct bytes headers)
{
    enum { NAME_SHOWN_MAX = 60 };
    struct bytes name;
    struct bytes value;

    if (!def->is_appended || settings->headers != TABLE_HEADERS_WARN) {
        return false;
    }
    while (headers.size > 0 && packed_headers_take(&headers, &name, &value)) {
        if (!header_is_technical(name)) {
            log_notice("%s doesn't get the records' headers, such as %.*s. To keep them from now "
                       "on, set output.table.headers = store. To turn this notice off, set "
                       "output.table.headers = ignore",
                       def->name, name.size < NAME_SHOWN_MAX ? (int)name.size : NAME_SHOWN_MAX,
                       name.at);
            return true;
        }
    }
    return false;
}
