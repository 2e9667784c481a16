#include "protocol/packed_headers.h"

#include <arpa/inet.h>
#include <string.h>

/* The size −1 stands for null, as all bits. */
static void put(struct buffer *block, struct bytes piece)
{
    uint32_t big = htonl(piece.size < 0 ? UINT32_MAX : (uint32_t)piece.size);

    buffer_put(block, &big, sizeof(big));
    buffer_put(block, piece.at, piece.size < 0 ? 0 : (size_t)piece.size);
}

void packed_headers_add(struct buffer *block, struct bytes name, struct bytes value)
{
    put(block, name);
    put(block, value);
}

static bool take(struct bytes *rest, struct bytes *piece_out)
{
    uint32_t number;

    if (rest->size < (int64_t)sizeof(number)) {
        return false;
    }
    memcpy(&number, rest->at, sizeof(number));
    number = ntohl(number);
    rest->at += sizeof(number);
    rest->size -= (int64_t)sizeof(number);
    *piece_out =
        (struct bytes){.at = rest->at, .size = number == UINT32_MAX ? -1 : (int64_t)number};
    if (piece_out->size > rest->size) {
        return false;
    }
    if (piece_out->size > 0) {
        rest->at += piece_out->size;
        rest->size -= piece_out->size;
    }
    return true;
}

bool packed_headers_take(struct bytes *rest, struct bytes *name_out, struct bytes *value_out)
{
    return take(rest, name_out) && name_out->size >= 0 && take(rest, value_out);
}
