/* SQL, or a message, that is put together piece by piece. Any thread. */
#ifndef STRBUF_H
#define STRBUF_H

#include "base/buffer.h"

/* Appends, and leaves a zero byte after the text, which isn't counted. */
void script_add(struct buffer *script, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* The same for an item of a list: `between` stands before each but the first. */
void script_list(struct buffer *list, const char *between, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* What was added so far; "" = nothing. */
static inline const char *script_text(const struct buffer *script)
{
    return script->size == 0 ? "" : script->at;
}

/* The same for the caller to free. Leaves the script zero. */
char *script_take(struct buffer *script);

/* The text between two of `quote`, and each such letter in it twice: a name for SQL with '"', a
 * text with '\''. The caller frees it. */
char *script_quote(const char *text, char quote);

#endif
