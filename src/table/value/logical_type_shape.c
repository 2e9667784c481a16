/* Debezium sends a shape as an object, and PostgreSQL reads it as a text:
 *
 *     point                      {"x":1,"y":2}                         (1,2)
 *     geometry, geography        {"wkb":"…","srid":4326}               EWKB in hex digits
 *     box, lseg, path, polygon   {"wkb":"…","extensions":{…}}          ((0,0),(1,1))
 *     circle                     {"center":{"x":1,"y":2},"radius":3}   <(1,2),3>
 *     line                       {"a":1,"b":2,"c":3}                   {1,2,3}
 *     sparsevec                  {"dimensions":9,"vector":[[1,0.5]]}   {1:0.5}/9
 *
 * WKB (well-known binary) begins with a byte for its byte order, and four for its type. In EWKB, a
 * flag in the type says that an SRID follows. */
#include "table/value/logical_type.h"

#include "base/strbuf.h"
#include "table/change/change.h"

#include <yyjson.h>

enum {
    WKB_LINE_STRING = 2,
    WKB_POLYGON = 3,
    WKB_HAS_SRID = 0x20000000,
    WKB_WORD_SIZE = 4,
    WKB_HEAD_SIZE = 1 + WKB_WORD_SIZE,
    WKB_POINT_SIZE = 16,
    BOX_POINTS = 5, /* its corners, and the first one again */
};

/* ---- WKB ---- */

/* The number in `size` bytes from `at` on; 0 if the WKB ends before. */
static uint64_t wkb_number(const struct buffer *wkb, size_t at, size_t size)
{
    uint64_t number = 0;

    for (size_t i = 0; at + size <= wkb->size && i < size; i++) {
        number = number << 8 | (unsigned char)wkb->at[at + (wkb->at[0] == 0 ? i : size - 1 - i)];
    }
    return number;
}

static void put_hex_byte(unsigned char byte, struct buffer *out)
{
    static const char DIGITS[] = "0123456789ABCDEF";

    buffer_put(out, (char[]){DIGITS[byte >> 4], DIGITS[byte & 15]}, 2);
}

static void put_hex_word(const struct buffer *wkb, uint32_t word, struct buffer *out)
{
    for (int i = 0; i < WKB_WORD_SIZE; i++) {
        put_hex_byte((unsigned char)(word >> 8 * (wkb->at[0] == 0 ? WKB_WORD_SIZE - 1 - i : i)),
                     out);
    }
}

/* A geometry also reads SRID=4326; before the digits, but a geography doesn't. `srid` may be
 * NULL. */
static void put_ewkb(const struct buffer *wkb, const char *srid, struct buffer *out)
{
    size_t at = 0;

    if (srid != NULL && wkb->size >= WKB_HEAD_SIZE) {
        uint32_t type = (uint32_t)wkb_number(wkb, 1, WKB_WORD_SIZE);

        put_hex_byte((unsigned char)wkb->at[0], out);
        put_hex_word(wkb, type | WKB_HAS_SRID, out);
        put_hex_word(wkb, (uint32_t)strtoll(srid, NULL, 10), out);
        at = (type & WKB_HAS_SRID) != 0 ? WKB_HEAD_SIZE + WKB_WORD_SIZE : WKB_HEAD_SIZE;
    }
    for (; at < wkb->size; at++) {
        put_hex_byte((unsigned char)wkb->at[at], out);
    }
}

static double wkb_coordinate(const struct buffer *wkb, size_t at)
{
    uint64_t bits = wkb_number(wkb, at, sizeof(bits));
    double coordinate;

    memcpy(&coordinate, &bits, sizeof(coordinate));
    return coordinate;
}

/* A box and a polygon come as a polygon of one ring, which ends with its first point. An lseg and a
 * path come as a line string. */
static bool put_points(enum column_shape shape, const struct buffer *wkb, bool is_open,
                       struct buffer *out)
{
    bool is_ring = shape == SHAPE_BOX || shape == SHAPE_POLYGON;
    size_t first = WKB_HEAD_SIZE + (size_t)(is_ring ? 2 : 1) * WKB_WORD_SIZE;
    size_t count = wkb_number(wkb, first - WKB_WORD_SIZE, WKB_WORD_SIZE);

    if (wkb_number(wkb, 1, WKB_WORD_SIZE) != (is_ring ? WKB_POLYGON : WKB_LINE_STRING) ||
        wkb->size != first + count * WKB_POINT_SIZE ||
        (shape == SHAPE_BOX && count != BOX_POINTS)) {
        return false;
    }
    if (is_ring && count > 1 &&
        memcmp(wkb->at + first, wkb->at + wkb->size - WKB_POINT_SIZE, WKB_POINT_SIZE) == 0) {
        count--;
    }
    strbuf_add(out, "%c", is_open ? '[' : '(');
    for (size_t i = 0; i < count; i += shape == SHAPE_BOX ? 2 : 1) {
        size_t at = first + i * WKB_POINT_SIZE;

        strbuf_add(out, "%s(%.17g,%.17g)", i > 0 ? "," : "", wkb_coordinate(wkb, at),
                   wkb_coordinate(wkb, at + sizeof(double)));
    }
    strbuf_add(out, "%c", is_open ? ']' : ')');
    return true;
}

/* ---- objects of numbers ---- */

/* The number may be the text "NaN". */
static bool put_number(const char *before, yyjson_val *json, struct buffer *out)
{
    const char *text = change_json_text(json).at;

    strbuf_add(out, "%s", before);
    buffer_put(out, text, text == NULL ? 0 : yyjson_get_len(json));
    return text != NULL;
}

static bool put_point(yyjson_val *json, struct buffer *out)
{
    bool ok = put_number("(", yyjson_obj_get(json, "x"), out) &&
              put_number(",", yyjson_obj_get(json, "y"), out);

    strbuf_add(out, ")");
    return ok;
}

/* A pair of the map is an array in JSON, and a record in Avro. */
static bool put_sparse_vector(yyjson_val *json, struct buffer *out)
{
    yyjson_arr_iter pairs = yyjson_arr_iter_with(yyjson_obj_get(json, "vector"));
    bool ok = yyjson_is_arr(yyjson_obj_get(json, "vector"));

    strbuf_add(out, "{");
    for (yyjson_val *pair; ok && (pair = yyjson_arr_iter_next(&pairs)) != NULL;) {
        bool is_array = yyjson_is_arr(pair);

        ok = put_number(pairs.idx > 1 ? "," : "",
                        is_array ? yyjson_arr_get(pair, 0) : yyjson_obj_get(pair, "key"), out) &&
             put_number(":", is_array ? yyjson_arr_get(pair, 1) : yyjson_obj_get(pair, "value"),
                        out);
    }
    return ok && put_number("}/", yyjson_obj_get(json, "dimensions"), out);
}

/* ---- by the column ---- */

enum logical_form logical_type_put_shape(struct conversion *conversion, yyjson_val *json,
                                         struct buffer *out)
{
    yyjson_val *closed = yyjson_obj_get(yyjson_obj_get(json, "extensions"), "closed");
    struct buffer wkb = {0};
    bool ok;

    if (conversion->shape == SHAPE_SPARSEVEC) {
        ok = put_sparse_vector(json, out);
    } else if (conversion->shape == SHAPE_CIRCLE) {
        strbuf_add(out, "<");
        ok = put_point(yyjson_obj_get(json, "center"), out) &&
             put_number(",", yyjson_obj_get(json, "radius"), out);
        strbuf_add(out, ">");
    } else if (conversion->shape == SHAPE_LINE) {
        ok = put_number("{", yyjson_obj_get(json, "a"), out) &&
             put_number(",", yyjson_obj_get(json, "b"), out) &&
             put_number(",", yyjson_obj_get(json, "c"), out);
        strbuf_add(out, "}");
    } else {
        ok = change_json_read_base64(yyjson_obj_get(json, "wkb"), &wkb) &&
             put_points(conversion->shape, &wkb,
                        conversion->shape == SHAPE_PATH && !yyjson_equals_str(closed, "true"), out);
    }
    buffer_deinit(&wkb);
    if (!ok) {
        conversion->fault = "an object, but not the one that Debezium sends for the column's type";
    }
    return ok ? LOGICAL_TEXT : LOGICAL_NONE;
}

enum logical_form logical_type_put_geometry(struct conversion *conversion, yyjson_val *json,
                                            struct buffer *out)
{
    enum column_kind kind = conversion->kind;
    struct buffer wkb = {0};

    if (!yyjson_is_obj(json) ||
        (kind != COLUMN_POINT && kind != COLUMN_GEOMETRY && kind != COLUMN_BYTES)) {
        return LOGICAL_SAME;
    }
    if (kind == COLUMN_POINT) {
        conversion->fault = put_point(json, out) ? NULL : "a point needs x and y";
    } else if (change_json_read_base64(yyjson_obj_get(json, "wkb"),
                                       kind == COLUMN_BYTES ? out : &wkb)) {
        put_ewkb(&wkb, yyjson_get_raw(yyjson_obj_get(json, "srid")), out);
    } else {
        conversion->fault = "a geometry needs its wkb in base64";
    }
    buffer_deinit(&wkb);
    if (conversion->fault != NULL) {
        return LOGICAL_NONE;
    }
    return kind == COLUMN_BYTES ? LOGICAL_BYTES : LOGICAL_TEXT;
}
