/* The words, numbers, strings and signs of a .proto text, one after the other.
 *
 * The current token is in the struct; proto_next reads the one behind it. Faults name file and
 * line. */
#ifndef PROTO_TOKENS_H
#define PROTO_TOKENS_H

#include "formats/proto_types.h"

enum proto_token {
    PROTO_TOKEN_END,
    PROTO_TOKEN_NAME,   /* also with dots */
    PROTO_TOKEN_NUMBER, /* without a sign */
    PROTO_TOKEN_STRING, /* with its quotes and escapes */
    PROTO_TOKEN_SIGN,   /* one letter */
};

struct proto_tokens {
    struct proto *proto; /* keeps what is taken */
    const char *file;
    const char *at, *end; /* behind the current token */
    unsigned line;
    enum proto_token kind;
    const char *text;
    size_t size;
    struct err *err;
};

MUST_CHECK bool proto_next(struct proto_tokens *tokens);

bool proto_is(const struct proto_tokens *tokens, const char *text);

/* The token behind the current one. Where that is a mistake, the text seems to end. */
struct proto_tokens proto_peek(const struct proto_tokens *tokens);

/* "FILE:3: 'x' stands where … should be". Returns false. */
bool proto_unexpected(const struct proto_tokens *tokens, const char *wanted);

/* These move behind what they take. */
MUST_CHECK bool proto_expect(struct proto_tokens *tokens, const char *text);
MUST_CHECK bool proto_take_name(struct proto_tokens *tokens, const char *wanted,
                                const char **name_out);
MUST_CHECK bool proto_take_integer(struct proto_tokens *tokens, const char *wanted, int64_t min,
                                   int64_t max, int64_t *number_out);

/* Strings in a row are one. */
MUST_CHECK bool proto_take_string(struct proto_tokens *tokens, struct proto_text *text_out);

/* Moves behind the next ';', or behind the next block in braces, with all that is in it. */
MUST_CHECK bool proto_skip_statement(struct proto_tokens *tokens);
MUST_CHECK bool proto_skip_block(struct proto_tokens *tokens);

#endif
