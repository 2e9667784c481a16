/* A buffer grows by half, so that appending takes linear time. */
#include "base/buffer.h"

#include "base/mem.h"

#include <stdlib.h>

void buffer_deinit(struct buffer *buffer)
{
    free(buffer->at);
    *buffer = (struct buffer){0};
}

void buffer_reset(struct buffer *buffer)
{
    buffer->size = 0;
}

void buffer_grow(struct buffer *buffer, size_t size)
{
    enum { ROOM_MIN = 256 };

    buffer->room = buffer->size + size + buffer->size / 2 + ROOM_MIN;
    buffer->at = mem_grow(buffer->at, buffer->room, 1);
}
