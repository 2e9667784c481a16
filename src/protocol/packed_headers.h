/* A record's headers as one block of bytes: in the ledger, and in the SQL's `headers`.
 * A record without headers has null. Otherwise the block has for each header, in order:
 *
 *     4 bytes   size of the name: unsigned, big-endian
 *               the name
 *     4 bytes   size of the value: signed, big-endian; −1 = null, and no value follows
 *               the value
 *
 * Users read this layout, so it must not change. Any thread. */
#ifndef PACKED_HEADERS_H
#define PACKED_HEADERS_H

#include "base/buffer.h"
#include "protocol/records.h"

/* Adds a header at the end. */
void packed_headers_add(struct buffer *block, struct bytes name, struct bytes value);

/* Takes the next header from *rest, which moves behind it. False: there is none, or that is no such
 * block. */
bool packed_headers_take(struct bytes *rest, struct bytes *name_out, struct bytes *value_out);

#endif
