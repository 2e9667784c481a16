#include "config/config_address.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

enum { PORT_DIGITS_MAX = 5 };

static bool read_port(const char *text, in_port_t *port_out)
{
    size_t digits = strspn(text, "0123456789");
    long port;

    if (digits == 0 || digits > PORT_DIGITS_MAX || text[digits] != '\0') {
        return false;
    }
    port = strtol(text, NULL, 10);
    *port_out = htons((uint16_t)port);
    return port <= UINT16_MAX;
}

bool config_address_read(const char *text, struct sockaddr_storage *address_out,
                         socklen_t *size_out)
{
    const char *colon = strrchr(text, ':');
    bool brackets = text[0] == '[';
    char host[INET6_ADDRSTRLEN + 2]; /* with its brackets */
    struct sockaddr_in v4 = {.sin_family = AF_INET};
    struct sockaddr_in6 v6 = {.sin6_family = AF_INET6};
    size_t size = colon == NULL ? 0 : (size_t)(colon - text);
    in_port_t port;

    if (size == 0 || size >= sizeof(host) || (brackets && text[size - 1] != ']') ||
        !read_port(colon + 1, &port)) {
        return false;
    }
    memcpy(host, text, size);
    host[brackets ? size - 1 : size] = '\0';
    v4.sin_port = port;
    v6.sin6_port = port;
    if (brackets ? inet_pton(AF_INET6, host + 1, &v6.sin6_addr) != 1
                 : inet_pton(AF_INET, host, &v4.sin_addr) != 1) {
        return false;
    }
    *size_out = brackets ? sizeof(v6) : sizeof(v4);
    *address_out = (struct sockaddr_storage){0};
    memcpy(address_out, brackets ? (const void *)&v6 : (const void *)&v4, *size_out);
    return true;
}

bool config_address_is_broker(const char *text, size_t size)
{
    static const char *const PROTOCOLS[] = {"plaintext://", "ssl://", "sasl_plaintext://",
                                            "sasl_ssl://"};
    const char *colon;
    size_t port;

    for (size_t i = 0; i < sizeof(PROTOCOLS) / sizeof(PROTOCOLS[0]); i++) {
        size_t length = strlen(PROTOCOLS[i]);

        if (size > length && strncasecmp(text, PROTOCOLS[i], length) == 0) {
            text += length;
            size -= length;
            break;
        }
    }
    if (size == 0 || strcspn(text, "/;@ \t") < size) {
        return false;
    }
    colon = memrchr(text, ':', size);
    if (colon == NULL || text[size - 1] == ']' ||
        (text[0] != '[' && memchr(text, ':', size) != colon)) {
        return true; /* without a port; IPv6 also without brackets */
    }
    port = size - (size_t)(colon + 1 - text);
    return port > 0 && port <= PORT_DIGITS_MAX && strspn(colon + 1, "0123456789") >= port;
}

const char *config_address_database_fault(const char *address)
{
    const char *rest;

    if (strncmp(address, "postgresql://", strlen("postgresql://")) != 0 &&
        strncmp(address, "postgres://", strlen("postgres://")) != 0) {
        return "must be as postgresql://USER@HOST:PORT/NAME, without jdbc: before it";
    }
    /* libpq would take the rest of a password with an @ or a / for the host, and show it. */
    rest = strstr(address, "://") + strlen("://");
    if (strchr(rest, '@') != NULL && rest + strcspn(rest, "@/?") != strrchr(rest, '@')) {
        return "has an @ that doesn't stand before the host: write it as %40, or put the password "
               "into a setting of its own, which has this name and .password";
    }
    return NULL;
}
