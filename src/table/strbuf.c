#include "table/strbuf.h"

#include "base/mem.h"

#include <stdarg.h>
#include <stdio.h>

__attribute__((format(printf, 2, 0))) static void script_print(struct buffer *script,
                                                               const char *format, va_list args)
{
    char *piece;
    int size = vasprintf(&piece, format, args);

    if (size < 0) {
        abort(); /* as mem.h does */
    }
    buffer_put(script, piece, (size_t)size + 1);
    script->size--;
    free(piece);
}

void script_add(struct buffer *script, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    script_print(script, format, args);
    va_end(args);
}

void script_list(struct buffer *list, const char *between, const char *format, ...)
{
    va_list args;

    if (list->size > 0) {
        buffer_put(list, between, strlen(between));
    }
    va_start(args, format);
    script_print(list, format, args);
    va_end(args);
}

char *script_take(struct buffer *script)
{
    char *text = mem_text(script_text(script));

    buffer_deinit(script);
    *script = (struct buffer){0};
    return text;
}

char *script_quote(const char *text, char quote)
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
