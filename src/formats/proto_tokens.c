/* A string keeps its quotes until somebody takes it: most of them are in options that nobody
 * reads. */
#include "formats/proto_tokens.h"

#include "base/text.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static bool is_word(char letter)
{
    return isalnum((unsigned char)letter) || letter == '_' || letter == '.';
}

/* Moves to the next token, past blanks and comments. */
static bool skip_blanks(struct proto_tokens *tokens)
{
    while (tokens->at < tokens->end) {
        const char *at = tokens->at;
        size_t left = (size_t)(tokens->end - at);

        if (isspace((unsigned char)*at)) {
            tokens->line += *at == '\n';
            tokens->at++;
        } else if (left >= 2 && memcmp(at, "//", 2) == 0) {
            const char *line_end = memchr(at, '\n', left);

            tokens->at = line_end == NULL ? tokens->end : line_end;
        } else if (left >= 2 && memcmp(at, "/*", 2) == 0) {
            const char *close = memmem(at + 2, left - 2, "*/", 2);

            if (close == NULL) {
                return err_set(tokens->err, ERR_SETTINGS, 0, "%s:%u: this comment has no end",
                               tokens->file, tokens->line);
            }
            for (; at < close; at++) {
                tokens->line += *at == '\n';
            }
            tokens->at = close + 2;
        } else {
            break;
        }
    }
    return true;
}

/* The end of the string that begins at `at`; NULL = it has none on its line. */
static const char *string_end(const char *at, const char *end)
{
    const char quote = *at++;

    while (at < end && *at != quote && *at != '\n') {
        at += *at == '\\' && end - at > 1 ? 2 : 1;
    }
    return at < end && *at == quote ? at + 1 : NULL;
}

/* A letter of UTF-8, or one byte that is none. */
static size_t letter_size(const char *at, const char *end)
{
    size_t size = text_letter_size((unsigned char)*at);

    return size > 1 && size <= (size_t)(end - at) && text_valid(at, size) == size ? size : 1;
}

bool proto_next(struct proto_tokens *tokens)
{
    const char *at;

    if (!proto_check_size(tokens->proto, tokens->err) || !skip_blanks(tokens)) {
        return false;
    }
    at = tokens->at;
    tokens->text = at;
    if (at == tokens->end) {
        tokens->kind = PROTO_TOKEN_END;
    } else if (*at == '"' || *at == '\'') {
        tokens->kind = PROTO_TOKEN_STRING;
        at = string_end(at, tokens->end);
        if (at == NULL) {
            return err_set(tokens->err, ERR_SETTINGS, 0, "%s:%u: this string has no end",
                           tokens->file, tokens->line);
        }
    } else if (isdigit((unsigned char)*at) ||
               (*at == '.' && tokens->end - at > 1 && isdigit((unsigned char)at[1]))) {
        tokens->kind = PROTO_TOKEN_NUMBER;
        while (at < tokens->end &&
               (is_word(*at) || ((*at == '+' || *at == '-') && (at[-1] == 'e' || at[-1] == 'E')))) {
            at++;
        }
    } else if (is_word(*at)) {
        tokens->kind = PROTO_TOKEN_NAME;
        while (at < tokens->end && is_word(*at)) {
            at++;
        }
    } else {
        tokens->kind = PROTO_TOKEN_SIGN;
        at += letter_size(at, tokens->end);
    }
    tokens->at = at;
    tokens->size = (size_t)(at - tokens->text);
    return true;
}

bool proto_is(const struct proto_tokens *tokens, const char *text)
{
    return tokens->kind != PROTO_TOKEN_STRING && tokens->size == strlen(text) &&
           memcmp(tokens->text, text, tokens->size) == 0;
}

struct proto_tokens proto_peek(const struct proto_tokens *tokens)
{
    struct proto_tokens next = *tokens;

    /* `err` may be filled, but whoever goes on reading comes to the same mistake. */
    if (!proto_next(&next)) {
        next.kind = PROTO_TOKEN_END;
        next.size = 0;
    }
    return next;
}

enum { SHOWN_MAX = 40, SHOWN_SIZE = 64 };

/* The token in quotes, or its name if it can't be seen or looks like another. */
static const char *show_token(const struct proto_tokens *tokens, char shown[SHOWN_SIZE])
{
    const unsigned char first = (unsigned char)*tokens->text;
    const bool is_sign = tokens->kind == PROTO_TOKEN_SIGN;
    const size_t size = tokens->size < SHOWN_MAX ? tokens->size : SHOWN_MAX;
    const size_t valid = text_valid(tokens->text, size);

    if (is_sign && text_hidden(tokens->text, size) != NULL) {
        return text_hidden(tokens->text, size);
    }
    if (iscntrl(first)) {
        snprintf(shown, SHOWN_SIZE, "the control character 0x%02X (Ctrl-%c)", first, first ^ 0x40);
    } else if (valid == 0) {
        snprintf(shown, SHOWN_SIZE, "the byte 0x%02X, which isn't UTF-8,", first);
    } else if (is_sign && size == 3 &&
               memmem("‘’‚“”„", strlen("‘’‚“”„"), tokens->text, 3) != NULL) {
        snprintf(shown, SHOWN_SIZE, "the curly quote %.3s", tokens->text);
    } else {
        snprintf(shown, SHOWN_SIZE, "'%.*s'", (int)valid, tokens->text);
    }
    return shown;
}

bool proto_unexpected(const struct proto_tokens *tokens, const char *wanted)
{
    char shown[SHOWN_SIZE];

    if (tokens->kind == PROTO_TOKEN_END) {
        return err_set(tokens->err, ERR_SETTINGS, 0, "%s:%u: the text ends where %s should be",
                       tokens->file, tokens->line, wanted);
    }
    return err_set(tokens->err, ERR_SETTINGS, 0, "%s:%u: %s stands where %s should be",
                   tokens->file, tokens->line, show_token(tokens, shown), wanted);
}

bool proto_expect(struct proto_tokens *tokens, const char *text)
{
    char wanted[16];

    if (!proto_is(tokens, text)) {
        snprintf(wanted, sizeof(wanted), "'%s'", text);
        return proto_unexpected(tokens, wanted);
    }
    return proto_next(tokens);
}

bool proto_take_name(struct proto_tokens *tokens, const char *wanted, const char **name_out)
{
    struct buffer name = {0};
    bool ends_with_dot;
    bool ok;

    if (tokens->kind != PROTO_TOKEN_NAME) {
        return proto_unexpected(tokens, wanted);
    }
    /* Blanks and comments may stand beside a name's dots. */
    do {
        buffer_put(&name, tokens->text, tokens->size);
        ends_with_dot = tokens->text[tokens->size - 1] == '.';
        ok = proto_next(tokens);
    } while (ok && tokens->kind == PROTO_TOKEN_NAME && (ends_with_dot || *tokens->text == '.'));
    *name_out = proto_keep(tokens->proto, name.at, name.size);
    buffer_deinit(&name);
    return ok;
}

bool proto_take_integer(struct proto_tokens *tokens, const char *wanted, int64_t min, int64_t max,
                        int64_t *number_out)
{
    bool negative = proto_is(tokens, "-");
    char digits[32] = "";
    char *end;
    int64_t number;

    if (negative && !proto_next(tokens)) {
        return false;
    }
    if (tokens->kind != PROTO_TOKEN_NUMBER || tokens->size >= sizeof(digits)) {
        return proto_unexpected(tokens, wanted);
    }
    memcpy(digits, tokens->text, tokens->size);
    errno = 0;
    number = strtoll(digits, &end, 0); /* also 0x1f and 017 */
    number = negative ? -number : number;
    if (errno != 0 || *end != '\0' || number < min || number > max) {
        return err_set(tokens->err, ERR_SETTINGS, 0,
                       "%s:%u: %s%s stands where %s from %" PRId64 " to %" PRId64 " should be",
                       tokens->file, tokens->line, negative ? "-" : "", digits, wanted, min, max);
    }
    *number_out = number;
    return proto_next(tokens);
}

bool proto_take_string(struct proto_tokens *tokens, struct proto_text *text_out)
{
    struct buffer all = {0}; /* the pieces */
    bool ok = tokens->kind == PROTO_TOKEN_STRING || proto_unexpected(tokens, "a string in quotes");

    while (ok && tokens->kind == PROTO_TOKEN_STRING) {
        char *piece = buffer_room(&all, tokens->size);

        memcpy(piece, tokens->text + 1, tokens->size - 2);
        all.size += proto_unescape(piece, tokens->size - 2);
        ok = proto_next(tokens);
    }
    *text_out = (struct proto_text){
        .at = proto_keep(tokens->proto, all.at, all.size),
        .size = all.size,
    };
    buffer_deinit(&all);
    return ok;
}

static bool skip_until(struct proto_tokens *tokens, const char *last)
{
    size_t depth = 0;

    for (bool ends = false; !ends;) {
        if (tokens->kind == PROTO_TOKEN_END || (depth == 0 && proto_is(tokens, "}"))) {
            return proto_unexpected(tokens, last);
        }
        depth += proto_is(tokens, "{");
        depth -= proto_is(tokens, "}");
        ends = depth == 0 && proto_is(tokens, last);
        if (!proto_next(tokens)) {
            return false;
        }
    }
    return true;
}

bool proto_skip_statement(struct proto_tokens *tokens)
{
    return skip_until(tokens, ";");
}

bool proto_skip_block(struct proto_tokens *tokens)
{
    return skip_until(tokens, "}");
}

/* ---- escapes ---- */

/* So many digits at most, in this base, as a number; moves behind them. */
static uint32_t take_digits(const char **at, const char *end, int most, int base)
{
    uint32_t number = 0;

    for (; most > 0 && *at < end; most--, (*at)++) {
        const char letter = **at;
        int digit = isdigit((unsigned char)letter) ? letter - '0' : (letter | 0x20) - 'a' + 10;

        if (!isxdigit((unsigned char)letter) || digit >= base) {
            break;
        }
        number = number * (uint32_t)base + (uint32_t)digit;
    }
    return number;
}

static char *put_letter(char *to, uint32_t letter)
{
    if (letter >= 0x10000) {
        *to++ = (char)(0xF0 | (letter >> 18 & 0x07));
        *to++ = (char)(0x80 | (letter >> 12 & 0x3F));
    } else if (letter >= 0x800) {
        *to++ = (char)(0xE0 | letter >> 12);
    }
    if (letter >= 0x800) {
        *to++ = (char)(0x80 | (letter >> 6 & 0x3F));
    } else if (letter >= 0x80) {
        *to++ = (char)(0xC0 | letter >> 6);
    }
    *to++ = (char)(letter >= 0x80 ? 0x80 | (letter & 0x3F) : letter);
    return to;
}

size_t proto_unescape(char *text, size_t size)
{
    static const char LETTERS[] = "abfnrtv\\'\"?";
    static const char MEANT[] = "\a\b\f\n\r\t\v\\'\"?";
    const char *from = text;
    const char *end = text + size;
    char *to = text;

    while (from < end) {
        const char *known;

        if (*from != '\\' || from + 1 == end) {
            *to++ = *from++;
            continue;
        }
        from++;
        known = strchr(LETTERS, *from);
        if (known != NULL && *known != '\0') {
            *to++ = MEANT[known - LETTERS];
            from++;
        } else if (*from >= '0' && *from <= '7') {
            *to++ = (char)take_digits(&from, end, 3, 8);
        } else if (*from == 'x' || *from == 'X') {
            from++;
            *to++ = (char)take_digits(&from, end, 2, 16);
        } else if (*from == 'u' || *from == 'U') {
            int digits = *from++ == 'u' ? 4 : 8;

            to = put_letter(to, take_digits(&from, end, digits, 16));
        } else {
            *to++ = *from++; /* no escape that C knows */
        }
    }
    return (size_t)(to - text);
}
