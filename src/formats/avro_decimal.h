/* Avro's decimals: whole numbers of any length, as two's complement with the highest byte first,
 * whose last digits stand behind the point. Any thread. */
#ifndef AVRO_DECIMAL_H
#define AVRO_DECIMAL_H

#include "base/buffer.h"

enum { AVRO_DECIMAL_BYTES = 416 }; /* hold 1,000 digits */

/* All digits of at most AVRO_DECIMAL_BYTES, `digits` of them behind the point. */
void avro_put_decimal(struct buffer *json, const uint8_t *bytes, size_t size, uint32_t digits);

enum avro_decimal_fault {
    AVRO_DECIMAL_OK,
    AVRO_DECIMAL_NONE,
    AVRO_DECIMAL_LONG,
    AVRO_DECIMAL_FINE
};

/* Of a number as JSON writes it, also with an exponent, the bytes, as few as possible, at the end
 * of `bytes`. Else: it is no number, has more than `precision` digits, or more than `digits` behind
 * the point that aren't zeros. */
enum avro_decimal_fault avro_read_decimal(const char *text, size_t size, uint32_t precision,
                                          uint32_t digits, uint8_t bytes[AVRO_DECIMAL_BYTES],
                                          size_t *size_out);

#endif
