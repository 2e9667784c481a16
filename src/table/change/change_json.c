/* Reads and writes the JSON of records, which may have invalid Unicode. */
#include "table/change/change.h"

#include "base/text.h"
#include "formats/json_writer.h"

#include <assert.h>
#include <ctype.h>
#include <string.h>
#include <yyjson.h>

/* True: a \uDxxx escape begins here, whose second hex digit is one of `second`. */
static bool is_surrogate(const char *at, const char *second)
{
    return at[0] == '\\' && at[1] == 'u' && (at[2] == 'd' || at[2] == 'D') && at[3] != '\0' &&
           strchr(second, at[3]) != NULL && isxdigit((unsigned char)at[4]) &&
           isxdigit((unsigned char)at[5]);
}

/* Replaces each lone surrogate by its three bytes, which yyjson lets pass. The text ends at a zero
 * byte, as it does for SQLite. NULL: a string has a control character. */
static char *json_mend(const char *at)
{
    enum { ESCAPE_SIZE = 6 };
    char *mended = mem_zero(strlen(at) + 1);
    bool quoted = false;

    for (char *to = mended; *at != '\0';) {
        size_t size = at[0] == '\\' && at[1] != '\0' ? 2 : 1;

        if (is_surrogate(at, "89abAB") && is_surrogate(at + ESCAPE_SIZE, "cdefCDEF")) {
            size = 2 * ESCAPE_SIZE;
        } else if (is_surrogate(at, "89abABcdefCDEF")) {
            unsigned long low = strtoul((char[]){at[3], at[4], at[5], '\0'}, NULL, 16);

            *to++ = (char)0xed;
            *to++ = (char)(0x80 | low >> 6);
            *to++ = (char)(0x80 | (low & 0x3f));
            at += ESCAPE_SIZE;
            continue;
        } else if (quoted && (unsigned char)*at < ' ') {
            free(mended);
            return NULL;
        }
        quoted ^= *at == '"';
        to = mempcpy(to, at, size);
        at += size;
    }
    return mended;
}

yyjson_doc *change_json_read(struct bytes text)
{
    size_t size = text.size < 0 ? 0 : (size_t)text.size;
    yyjson_doc *doc = yyjson_read(text.at, size, YYJSON_READ_NUMBER_AS_RAW);
    char *mended;

    if (doc != NULL || size == 0) {
        return doc;
    }
    mended = json_mend(text.at);
    if (mended != NULL) {
        doc = yyjson_read(mended, strlen(mended),
                          YYJSON_READ_NUMBER_AS_RAW | YYJSON_READ_ALLOW_INVALID_UNICODE);
    }
    free(mended);
    return doc;
}

bool change_json_is_valid(struct bytes text)
{
    yyjson_doc *doc = change_json_read(text);
    const bool is_json = doc != NULL;

    yyjson_doc_free(doc);
    return is_json;
}

/* yyjson keeps all that a value has inside in one array, directly after that value. */
bool change_json_is_utf8(yyjson_val *value)
{
    for (yyjson_val *at = value; value != NULL && at < unsafe_yyjson_get_next(value); at++) {
        if (yyjson_is_str(at) &&
            text_valid(yyjson_get_str(at), yyjson_get_len(at)) < yyjson_get_len(at)) {
            return false;
        }
    }
    return true;
}

const char *change_json_name(yyjson_val *name)
{
    assert(yyjson_is_str(name));
    return yyjson_get_str(name);
}

struct bytes change_json_text(yyjson_val *value)
{
    return (struct bytes){.at =
                              yyjson_is_raw(value) ? yyjson_get_raw(value) : yyjson_get_str(value),
                          .size = (int64_t)yyjson_get_len(value)};
}

bool change_json_read_base64(yyjson_val *value, struct buffer *out)
{
    return yyjson_is_str(value) &&
           json_read_base64(out, yyjson_get_str(value), yyjson_get_len(value), true);
}

char *change_json_write(yyjson_val *value, size_t *size_out)
{
    char *text = yyjson_val_write(value, YYJSON_WRITE_ALLOW_INVALID_UNICODE, size_out);

    if (text == NULL) {
        abort(); /* no memory: as mem.h does */
    }
    return text;
}

void change_json_put(yyjson_val *value, struct buffer *out)
{
    size_t size = yyjson_get_len(value);
    char *text;

    if (yyjson_is_raw(value)) {
        buffer_put(out, yyjson_get_raw(value), size);
        return;
    }
    text = change_json_write(value, &size);
    buffer_put(out, text, size);
    free(text);
}
