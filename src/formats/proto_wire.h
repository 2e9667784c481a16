/* The bytes of Protobuf: fields in a row, each a number, a wire type and a value. Inline, since
 * every byte of every record goes through here. Avro and the outbox have the same varints. */
#ifndef PROTO_WIRE_H
#define PROTO_WIRE_H

#include "formats/decoded.h"
#include "formats/proto_types.h"

enum { PROTO_VARINT_BYTES_MAX = 10 };

/* Each field of a message costs a step, also one that isn't set and leaves no trace. So two bytes
 * can cost as much as the schema has fields. A record of `size` bytes may take so many steps. */
enum { PROTO_STEPS_A_BYTE = 4 }; /* of the largest JSON */

static inline size_t proto_steps_max(size_t size)
{
    return PROTO_STEPS_A_BYTE * decoded_bytes_max(size);
}

static inline bool proto_refuse_steps(struct err *err)
{
    return err_set(err, ERR_CONTENT, 0,
                   "its messages have too many fields, set or not: the limit is %d million plus %d "
                   "for each byte",
                   (int)(proto_steps_max(0) / 1000000), PROTO_STEPS_A_BYTE * DECODED_TIMES);
}

/* What hasn't been read yet. */
struct proto_bytes {
    const uint8_t *at, *end;
};

struct proto_value {
    uint32_t number; /* of the field */
    enum proto_wire_type wire;
    uint64_t bits;           /* the value, or how many bytes it has */
    const uint8_t *contents; /* those bytes */
};

/* false: the bytes end before the number does. */
static inline bool proto_take_varint(struct proto_bytes *in, uint64_t *number_out)
{
    const uint8_t *at = in->at;
    const uint8_t *end = in->end;
    uint64_t number = 0;

    if (at < end && *at < 0x80) { /* most are */
        *number_out = *at;
        in->at = at + 1;
        return true;
    }
    for (unsigned shift = 0; at < end && shift < 7 * PROTO_VARINT_BYTES_MAX; shift += 7) {
        const uint64_t byte = *at++;

        number |= (byte & 0x7F) << shift;
        if (byte < 0x80) {
            *number_out = number;
            in->at = at;
            return true;
        }
    }
    return false;
}

static inline bool proto_take_fixed(struct proto_bytes *in, size_t size, uint64_t *number_out)
{
    if ((size_t)(in->end - in->at) < size) {
        return false;
    }
    *number_out = 0;
    memcpy(number_out, in->at, size); /* little-endian, as all our processors are */
    in->at += size;
    return true;
}

/* Takes a group's contents; `in` stands behind its first tag. false: it is damaged, or
 * too deep; then value->bits is above PROTO_DEPTH_MAX. */
bool proto_take_group(struct proto_bytes *in, struct proto_value *value);

/* Takes the number of the next field, and how its value is written. */
static inline bool proto_take_tag(struct proto_bytes *in, uint32_t *number_out,
                                  enum proto_wire_type *wire_out)
{
    uint64_t tag;

    if (!proto_take_varint(in, &tag) || tag >> 3 == 0 || tag > UINT32_MAX) {
        return false;
    }
    *number_out = (uint32_t)(tag >> 3);
    *wire_out = (enum proto_wire_type)(tag & 7);
    return true;
}

/* Takes the value behind a tag, whose number and wire type it has. */
static inline bool proto_take_contents(struct proto_bytes *in, struct proto_value *value)
{
    switch (value->wire) {
    case PROTO_VARINT:
        return proto_take_varint(in, &value->bits);
    case PROTO_64_BITS:
        return proto_take_fixed(in, sizeof(uint64_t), &value->bits);
    case PROTO_32_BITS:
        return proto_take_fixed(in, sizeof(uint32_t), &value->bits);
    case PROTO_SIZED:
        if (!proto_take_varint(in, &value->bits) || value->bits > (uint64_t)(in->end - in->at)) {
            return false;
        }
        value->contents = in->at;
        in->at += value->bits;
        return true;
    case PROTO_GROUP_BEGIN:
        return proto_take_group(in, value);
    case PROTO_GROUP_END:
    default:
        return false;
    }
}

/* Takes the next field. false: these bytes are none. */
static inline bool proto_take_value(struct proto_bytes *in, struct proto_value *value)
{
    value->contents = NULL; /* numbers have none */
    return proto_take_tag(in, &value->number, &value->wire) && proto_take_contents(in, value);
}

static inline struct proto_bytes proto_contents(const struct proto_value *value)
{
    /* Nothing may be at NULL. */
    return (struct proto_bytes){
        .at = value->contents,
        .end = value->contents == NULL ? NULL : value->contents + value->bits,
    };
}

/* ---- writing ---- */

static inline size_t proto_varint_size(uint64_t number)
{
    size_t size = 1;

    for (; number >= 0x80; number >>= 7) {
        size++;
    }
    return size;
}

/* Writes it where there is room, and returns what is behind it. */
static inline char *proto_write_varint(char *to, uint64_t number)
{
    for (; number >= 0x80; number >>= 7) {
        *to++ = (char)(number | 0x80);
    }
    *to++ = (char)number;
    return to;
}

static inline void proto_put_varint(struct buffer *datum, uint64_t number)
{
    char *start = buffer_room(datum, PROTO_VARINT_BYTES_MAX);

    datum->size += (size_t)(proto_write_varint(start, number) - start);
}

#endif
