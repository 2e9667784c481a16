/* What the tests of Avro share. Schemas and JSON are written with ' for ", and bytes as hexadecimal
 * digits. */
#ifndef AVRO_CASE_H
#define AVRO_CASE_H

#include "base/mem.h"
#include "formats/avro.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

/* The caller frees it. */
static inline char *avro_case_quoted(const char *text)
{
    char *quoted = mem_text(text);

    for (char *at = quoted; (at = strchr(at, '\'')) != NULL;) {
        *at = '"';
    }
    return quoted;
}

static inline struct avro *avro_case_schema(const char *text)
{
    char *quoted = avro_case_quoted(text);
    const struct schema_file file = {.name = "test", .at = quoted, .size = strlen(quoted)};
    struct err err = {0};
    struct avro *avro = avro_new(&file, 1, &err);

    if (avro == NULL) {
        fail_msg("%s: %s", text, err.text);
    }
    free(quoted);
    return avro;
}

/* What becomes of the bytes: JSON, or the error after "! ". The caller frees it. */
static inline char *avro_case_decode(const char *schema, const char *hex)
{
    struct avro *avro = avro_case_schema(schema);
    struct buffer json = {0};
    struct err err = {0};
    size_t size = strlen(hex) / 2;
    uint8_t *bytes = malloc(size > 0 ? size : 1); /* a sanitizer sees a byte too much */
    char *answer;

    for (size_t i = 0; i < size; i++) {
        const char digits[] = {hex[2 * i], hex[2 * i + 1], '\0'};

        bytes[i] = (uint8_t)strtoul(digits, NULL, 16);
    }
    if (avro_decode(avro, bytes, size, 0, NULL, &json, &err)) {
        answer = mem_print("%.*s", (int)json.size, json.at);
    } else {
        assert_int_equal(err.kind, ERR_CONTENT);
        assert_int_equal(json.size, 0);
        answer = mem_print("! %s", err.text);
    }
    free(bytes);
    buffer_deinit(&json);
    avro_free(avro);
    return answer;
}

/* What becomes of the JSON: hexadecimal digits, or the error after "! ". The caller frees it. */
static inline char *avro_case_encode(const char *schema, const char *text)
{
    struct avro *avro = avro_case_schema(schema);
    struct buffer datum = {0};
    struct err err = {0};
    char *json = avro_case_quoted(text);
    char *answer;

    if (avro_encode(avro, json, strlen(json), NULL, &datum, &err)) {
        answer = mem_zero(datum.size * 2 + 1);
        for (size_t i = 0; i < datum.size; i++) {
            snprintf(answer + 2 * i, 3, "%02x", (uint8_t)datum.at[i]);
        }
    } else {
        assert_int_equal(err.kind, ERR_CONTENT);
        assert_int_equal(datum.size, 0);
        answer = mem_print("! %s", err.text);
    }
    free(json);
    buffer_deinit(&datum);
    avro_free(avro);
    return answer;
}

/* `answer` is freed. */
static inline void avro_case_expect(char *answer, const char *expected)
{
    char *quoted = avro_case_quoted(expected);

    assert_string_equal(answer, quoted);
    free(quoted);
    free(answer);
}

#endif
