/* How well a value fits a type, as its text alone tells; and what to say when it fits nowhere. */
#include "formats/avro_fit.h"

#include "base/strbuf.h"

#include <inttypes.h>
#include <stdlib.h>

static enum avro_fit fit_of(const struct avro_type *type, yyjson_val *value, bool look_inside,
                            enum avro_bytes_form form);

/* ---- single values ---- */

/* So long is a time's text as the decoder writes it. */
static size_t time_size(const struct avro_type *type)
{
    size_t fraction = type->digits > 0 ? type->digits + 1 : 0;

    if (type->kind == AVRO_DATE) {
        return fraction + strlen("2026-12-24");
    }
    if (type->kind == AVRO_TIME) {
        return fraction + strlen("13:45:00");
    }
    return fraction + strlen("2026-12-24T13:45:00") +
           (type->kind == AVRO_TIMESTAMP ? strlen("Z") : 0);
}

static enum avro_fit fit_number(const struct avro_type *type, const char *number)
{
    bool is_whole = strpbrk(number, ".eE") == NULL;

    switch ((int)type->kind) {
    case AVRO_INT:
    case AVRO_LONG:
        return is_whole ? FIT_EXACTLY : FIT_CONVERTED;
    case AVRO_FLOAT:
    case AVRO_DOUBLE:
    case AVRO_DECIMAL:
        return is_whole ? FIT_ROUGHLY : FIT_EXACTLY;
    default:
        return FIT_CONVERTED;
    }
}

static enum avro_fit fit_text(const struct avro_type *type, yyjson_val *value)
{
    size_t size = yyjson_get_len(value);

    switch ((int)type->kind) {
    case AVRO_STRING:
        return FIT_ROUGHLY;
    case AVRO_ENUM:
    case AVRO_UUID:
        return FIT_EXACTLY;
    case AVRO_DATE:
    case AVRO_TIME:
    case AVRO_TIMESTAMP:
    case AVRO_LOCAL_TIMESTAMP:
        return size == time_size(type) &&
                       (type->kind != AVRO_TIMESTAMP || yyjson_get_str(value)[size - 1] == 'Z')
                   ? FIT_EXACTLY
                   : FIT_CONVERTED;
    default:
        return FIT_CONVERTED;
    }
}

static enum avro_fit fit_scalar(const struct avro_type *type, yyjson_val *value,
                                enum avro_bytes_form form)
{
    struct buffer datum = {0};
    bool fits = avro_put_scalar(&datum, type, value, form);

    buffer_deinit(&datum);
    if (!fits) {
        return FIT_NOT;
    }
    if (yyjson_is_raw(value)) {
        return fit_number(type, yyjson_get_raw(value));
    }
    return yyjson_is_str(value) ? fit_text(type, value) : FIT_EXACTLY;
}

/* ---- what has values inside ---- */

/* Looks one level into the object, no further: else a few unions inside each other would take
 * endless time. An object that isn't this record may still be meant as it; then the encoder says
 * what is wrong. */
static enum avro_fit fit_record(const struct avro_type *type, yyjson_val *object,
                                enum avro_bytes_form form)
{
    yyjson_obj_iter fields = yyjson_obj_iter_with(object);
    size_t found = 0;

    for (const struct avro_part *part = type->parts; part < type->parts + type->count; part++) {
        yyjson_val *value = yyjson_obj_iter_getn(&fields, part->name, part->name_size);

        if (value == NULL ? part->preset == NULL && avro_null_branch(part->type) == NULL
                          : fit_of(part->type, value, false, form) == FIT_NOT) {
            return FIT_CONVERTED;
        }
        found += value != NULL;
    }
    if (found != yyjson_obj_size(object)) {
        return FIT_CONVERTED;
    }
    return found == type->count ? FIT_WHOLLY : FIT_EXACTLY;
}

static enum avro_fit fit_of(const struct avro_type *type, yyjson_val *value, bool look_inside,
                            enum avro_bytes_form form)
{
    if (type->kind == AVRO_ARRAY) {
        return yyjson_is_arr(value) ? FIT_EXACTLY : FIT_NOT;
    }
    if (type->kind == AVRO_MAP) {
        return yyjson_is_obj(value) ? FIT_ROUGHLY : FIT_NOT;
    }
    if (type->kind == AVRO_RECORD) {
        if (!yyjson_is_obj(value)) {
            return FIT_NOT;
        }
        return look_inside ? fit_record(type, value, form) : FIT_EXACTLY;
    }
    if (type->kind == AVRO_UNION) {
        enum avro_fit best = FIT_NOT;

        for (uint32_t i = 0; i < type->count && !look_inside && best == FIT_NOT; i++) {
            /* A union has no other inside. */
            best = type->parts[i].type->kind == AVRO_UNION
                       ? FIT_NOT
                       : fit_of(type->parts[i].type, value, false, form);
        }
        return best;
    }
    return fit_scalar(type, value, form);
}

const struct avro_part *avro_null_branch(const struct avro_type *type)
{
    for (uint32_t i = 0; i < type->count && type->kind == AVRO_UNION; i++) {
        if (type->parts[i].type->kind == AVRO_NULL) {
            return &type->parts[i];
        }
    }
    return NULL;
}

enum avro_fit avro_fit(const struct avro_type *type, yyjson_val *value, enum avro_bytes_form form)
{
    return fit_of(type, value, true, form);
}

const struct avro_part *avro_named_branch(const struct avro_type *type, yyjson_val *value)
{
    yyjson_obj_iter members = yyjson_obj_iter_with(value);
    yyjson_val *key = yyjson_obj_size(value) == 1 ? yyjson_obj_iter_next(&members) : NULL;
    const struct avro_part *found = NULL;
    uint32_t count = 0;

    for (uint32_t i = 0; key != NULL && i < type->count; i++) {
        const char *name = avro_type_name(type->parts[i].type);
        const char *dot = strrchr(name, '.');

        if (yyjson_equals_str(key, name)) {
            return &type->parts[i];
        }
        if (dot != NULL && yyjson_equals_str(key, dot + 1)) {
            found = &type->parts[i];
            count++;
        }
    }
    return count == 1 ? found : NULL;
}

/* ---- what is wanted ---- */

static void put_wanted(struct buffer *text, const struct avro_type *type)
{
    static const char *const WANTED[] = {
        [AVRO_NULL] = "null",
        [AVRO_BOOLEAN] = "true or false",
        [AVRO_INT] = "a whole number of 32 bits",
        [AVRO_LONG] = "a whole number of 64 bits",
        [AVRO_FLOAT] = "a number",
        [AVRO_DOUBLE] = "a number",
        [AVRO_BYTES] = "base64",
        [AVRO_STRING] = "a string",
        [AVRO_ARRAY] = "a list",
        [AVRO_MAP] = "an object",
        [AVRO_RECORD] = "an object",
        [AVRO_DATE] = "a day as \"2026-12-24\"",
        [AVRO_TIME] = "a time as \"13:45:00\"",
        [AVRO_TIMESTAMP] = "a time as \"2026-12-24T13:45:00Z\"",
        [AVRO_LOCAL_TIMESTAMP] = "a time as \"2026-12-24T13:45:00\"",
        [AVRO_UUID] = "a UUID",
    };
    const uint32_t shown_max = 10; /* branches or symbols */

    if (type->kind == AVRO_FIXED) {
        strbuf_add(text, "base64 of %" PRIu64 " bytes", (uint64_t)type->size);
    } else if (type->kind == AVRO_DECIMAL) {
        strbuf_add(text,
                   "a number of at most %" PRIu32 " digits, %" PRIu32 " of them after the point",
                   type->precision, type->digits);
    } else if (type->kind == AVRO_UNION || type->kind == AVRO_ENUM) {
        for (uint32_t i = 0; i < type->count; i++) {
            if (i > 0) {
                strbuf_add(text, i + 1 == type->count ? " or " : ", ");
            }
            if (i == shown_max) {
                strbuf_add(text, "…");
                break;
            }
            if (type->kind == AVRO_ENUM) {
                buffer_put(text, type->parts[i].json + 1, type->parts[i].json_size - 2);
            } else if (type->parts[i].type->kind != AVRO_UNION) {
                put_wanted(text, type->parts[i].type);
            }
        }
    } else {
        strbuf_add(text, "%s", WANTED[type->kind]);
    }
}

bool avro_refuse(const struct avro_type *type, yyjson_val *value, struct err *err)
{
    const size_t shown_max = 60;
    struct buffer text = {0};

    strbuf_add(&text, "must be ");
    put_wanted(&text, type);
    strbuf_add(&text, ", not ");
    if (yyjson_is_obj(value) || yyjson_is_arr(value)) {
        strbuf_add(&text, yyjson_is_obj(value) ? "an object" : "a list");
    } else {
        char *shown = yyjson_val_write(value, 0, NULL);
        int fit = shown == NULL ? 0 : err_fit(shown, shown_max);

        buffer_put(&text, shown, (size_t)fit);
        strbuf_add(&text, "%s", shown != NULL && shown[fit] != '\0' ? "…" : "");
        free(shown);
    }
    err_set(err, ERR_CONTENT, 0, "%.*s", (int)text.size, text.at);
    buffer_deinit(&text);
    return false;
}
