/* SQL, or a message, that is put together piece by piece. Any thread. */
#ifndef STRBUF_H
#define STRBUF_H

#include "base/buffer.h"

/* Appends, and leaves a zero byte after the text, which isn't counted. */
void strbuf_add(struct buffer *strbuf, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* The same for an item of a list: `between` stands before each but the first. */
void strbuf_list(struct buffer *list, const char *between, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* What was added so far; "" = nothing. */
static inline const char *strbuf_text(const struct buffer *strbuf)
{
    return strbuf->size == 0 ? "" : strbuf->at;
}

/* The same for the caller to free. Leaves the script zero. */
char *strbuf_take(struct buffer *strbuf);

/* The text between two of `quote`, and each such letter in it twice: a name for SQL with '"', a
 * text with '\''. The caller frees it. */
char *strbuf_quote(const char *text, char quote);

#endif
