/* What the tests of Protobuf share: a schema from its text, and a look at what comes out. */
#ifndef PROTO_CASE_H
#define PROTO_CASE_H

#include "formats/proto.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

/* Bytes with zeros among them, and how many there are. */
#define BYTES(text) (text), sizeof(text) - 1

static inline struct proto *schema(const char *text)
{
    struct schema_file file = {.name = "shop.proto", .at = text, .size = strlen(text)};
    struct err err = {0};
    struct proto *proto = proto_new(&file, 1, &err);

    if (proto == NULL) {
        fail_msg("%s", err.text);
    }
    return proto;
}

static inline const struct proto_message *named(const struct proto *proto, const char *name)
{
    const struct proto_message *message = proto_named(proto, name);

    assert_non_null(message);
    return message;
}

static inline void assert_written(const struct buffer *writer, const void *bytes, size_t size)
{
    assert_int_equal(writer->size, size);
    assert_memory_equal(writer->at, bytes, size);
}

/* The bytes as JSON. */
static inline void assert_decoded(const struct proto_message *message, const void *bytes,
                                  size_t size, const char *wanted)
{
    struct buffer json = {0};
    struct err err = {0};
    char *copy = malloc(size > 0 ? size : 1); /* a sanitizer sees a byte too much */

    memcpy(copy, bytes, size);
    if (!proto_decode(message, copy, size, DECODED_MERGES, &json, &err)) {
        fail_msg("%s", err.text);
    }
    buffer_put(&json, "", 1);
    assert_string_equal(json.at, wanted);
    free(copy);
    buffer_deinit(&json);
}

static inline void assert_encoded(const struct proto_message *message, const char *json,
                                  const void *bytes, size_t size)
{
    struct buffer datum = {0};
    struct err err = {0};

    if (!proto_encode(message, json, strlen(json), &datum, &err)) {
        fail_msg("%s", err.text);
    }
    assert_written(&datum, bytes, size);
    buffer_deinit(&datum);
}

#endif
