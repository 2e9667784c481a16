/* Bytes that are appended piece by piece: JSON, an encoded record, COPY data, a statement. Nothing
 * here can fail. A buffer belongs to one thread at a time. */
#ifndef BUFFER_H
#define BUFFER_H

#include <assert.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

/* Zero at first. */
struct buffer {
    char *at; /* no zero byte follows; NULL = nothing was ever put */
    size_t size, room;
};

void buffer_deinit(struct buffer *buffer);

/* Empties it, and keeps its memory. */
void buffer_reset(struct buffer *buffer);

/* For buffer_room. */
void buffer_grow(struct buffer *buffer, size_t size);

/* Where the next `size` bytes may be written; never NULL. The caller then adds what it has written
 * to buffer->size. */
static inline char *buffer_room(struct buffer *buffer, size_t size)
{
    if (buffer->room - buffer->size <= size) {
        buffer_grow(buffer, size);
    }
    return buffer->at + buffer->size;
}

static inline void buffer_put(struct buffer *buffer, const void *bytes, size_t size)
{
    if (size > 0) {
        assert(bytes != NULL);
        memcpy(buffer_room(buffer, size), bytes, size);
        buffer->size += size;
    }
}

#endif
