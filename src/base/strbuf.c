#include "base/strbuf.h"

#include "base/mem.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

__attribute__((format(printf, 2, 0))) static void strbuf_print(struct buffer *strbuf,
                                                               const char *format, va_list args)
{
    char *piece;
    int size = vasprintf(&piece, format, args);

    if (size < 0) {
        abort(); /* as mem.h does */
    }
    buffer_put(strbuf, piece, (size_t)size + 1);
    strbuf->size--;
    free(piece);
}

void strbuf_add(struct buffer *strbuf, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    strbuf_print(strbuf, format, args);
    va_end(args);
}

void strbuf_list(struct buffer *list, const char *between, const char *format, ...)
{
    va_list args;

    if (list->size > 0) {
        buffer_put(list, between, strlen(between));
    }
    va_start(args, format);
    strbuf_print(list, format, args);
    va_end(args);
}

char *strbuf_take(struct buffer *strbuf)
{
    char *text = mem_text(strbuf_text(strbuf));

    buffer_deinit(strbuf);
    *strbuf = (struct buffer){0};
    return text;
}

char *strbuf_quote(const char *text, char quote)
{
    char *quoted = mem_zero(2 * strlen(text) + 3);
    char *to = quoted;

    *to++ = quote;
    for (; *text != '\0'; text++) {
        if (*text == quote) {
            *to++ = quote;
        }
        *to++ = *text;
    }
    *to = quote;
    return quoted;
}

char *strbuf_replace(char *text, const char *old, const char *new)
{
    struct buffer result = {0};
    const char *at = text;

    for (const char *found; *old != '\0' && (found = strstr(at, old)) != NULL;) {
        strbuf_add(&result, "%.*s%s", (int)(found - at), at, new);
        at = found + strlen(old);
    }
    strbuf_add(&result, "%s", at);
    free(text);
    return strbuf_take(&result);
}
