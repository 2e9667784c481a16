/* SQL, or a message, that is put together piece by piece. Any thread. */
#ifndef STRBUF_H
#define STRBUF_H

#include "base/buffer.h"

/* Appends, and leaves a zero byte after the text, which isn't counted. */
void strbuf_add(struct buffer *strbuf, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* As strbuf_add, for an item of a list: `between` goes before each item but the first. */
void strbuf_list(struct buffer *list, const char *between, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* What was added so far; "" = nothing. */
static inline const char *strbuf_text(const struct buffer *strbuf)
{
    return strbuf->size == 0 ? "" : strbuf->at;
}

/* Returns the text, which the caller frees, and leaves the buffer zero. */
char *strbuf_take(struct buffer *strbuf);

/* Quotes the text for SQL, and doubles each `quote` in it: '"' for an identifier, '\'' for a
 * string. The caller frees the result. */
char *strbuf_quote(const char *text, char quote);

/* Takes the text, and returns it with each `old` replaced. The caller frees the result. */
char *strbuf_replace(char *text, const char *old, const char *new);

#endif
