/* HMAC-SHA-256, as output.table.hash and SQL's hmac() give it. Any thread. */
#ifndef HMAC_H
#define HMAC_H

#include <stddef.h>

struct hmac {
    char hex[64 + 1]; /* small letters, and a zero byte */
};

struct hmac hmac_of(const char *secret, const void *bytes, size_t size);

#endif
