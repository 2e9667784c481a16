#include "base/hmac.h"

#include <openssl/hmac.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct hmac hmac_of(const char *secret, const void *bytes, size_t size)
{
    static const char DIGITS[] = "0123456789abcdef";
    struct hmac hmac = {0};
    unsigned char hash[sizeof(hmac.hex) / 2];

    if (HMAC(EVP_sha256(), secret, (int)strlen(secret), bytes, size, hash, NULL) == NULL) {
        fputs("OpenSSL's settings offer no HMAC-SHA-256 with this secret\n", stderr);
        abort(); /* no caller may go on with the clear value */
    }
    for (size_t i = 0; i < sizeof(hash); i++) {
        hmac.hex[2 * i] = DIGITS[hash[i] >> 4];
        hmac.hex[2 * i + 1] = DIGITS[hash[i] & 15];
    }
    return hmac;
}
