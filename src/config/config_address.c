#include "config/config_address.h"

#include "base/mem.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <netinet/in.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

enum { PORT_DIGITS_MAX = 5, MYSQL_DEFAULT_PORT = 3306 };

#define MYSQL_SCHEME  "mysql://"
#define MYSQL_FORM    MYSQL_SCHEME "USER@HOST:PORT/NAME"
#define POSTGRES_FORM "postgresql://USER@HOST:PORT/NAME"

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

char *config_address_encode(const char *value)
{
    char *encoded = mem_array(strlen(value) + 1, strlen("%XX"));
    char *end = encoded;

    for (const unsigned char *at = (const unsigned char *)value; *at != '\0'; at++) {
        end += snprintf(end, sizeof("%XX"),
                        isalnum(*at) || strchr("-._~", *at) != NULL ? "%c" : "%%%02X", *at);
    }
    return encoded;
}

/* ---- databases ---- */

static bool address_is_postgres(const char *address)
{
    return strncmp(address, "postgresql://", strlen("postgresql://")) == 0 ||
           strncmp(address, "postgres://", strlen("postgres://")) == 0;
}

bool config_address_is_mysql(const char *address)
{
    return address != NULL && strncmp(address, MYSQL_SCHEME, strlen(MYSQL_SCHEME)) == 0;
}

/* The rest of a password with an @ or a / would be taken for the host, and be shown. */
static const char *address_password_fault(const char *address)
{
    const char *rest = strstr(address, "://") + strlen("://");

    if (strchr(rest, '@') != NULL && rest + strcspn(rest, "@/?") != strrchr(rest, '@')) {
        return "has an @ that doesn't stand before the host: write it as %40, or put the password "
               "into a setting of its own, which has this name and .password";
    }
    return NULL;
}

const char *config_address_database_fault(const char *address)
{
    return address_is_postgres(address) ? address_password_fault(address)
                                        : "must be as " POSTGRES_FORM ", without jdbc: before it";
}

/* Replaces each %XX by its byte. Accepts NULL. */
static bool part_decode(char *part)
{
    for (char *at = part; at != NULL && (at = strchr(at, '%')) != NULL; at++) {
        if (!isxdigit((unsigned char)at[1]) || !isxdigit((unsigned char)at[2]) ||
            strncmp(at, "%00", 3) == 0) {
            return false;
        }
        *at = (char)strtol((char[]){at[1], at[2], '\0'}, NULL, 16);
        memmove(at + 1, at + 3, strlen(at + 3) + 1);
    }
    return true;
}

/* HOST[:PORT], with IPv6 in brackets. libmariadb would take a host with commas for a list. */
static bool address_read_server(char *text, struct mysql_address *address)
{
    bool brackets = text[0] == '[';
    char *end = text + strcspn(text, brackets ? "],; " : ":,; ");
    const char *rest = brackets && *end == ']' ? end + 1 : end;
    in_port_t port = htons(MYSQL_DEFAULT_PORT);

    if ((brackets && *end != ']') ||
        (*rest != '\0' && (*rest != ':' || !read_port(rest + 1, &port)))) {
        return false;
    }
    *end = '\0';
    address->host = brackets ? text + 1 : text;
    address->port = ntohs(port);
    return address->host[0] != '\0' && port != 0;
}

static const char *address_read_parameters(char *rest, struct mysql_address *address)
{
    const char *mode = NULL;

    while (rest != NULL) {
        char *value = strsep(&rest, "&");
        const char *name = strsep(&value, "=");
        bool has_value = value != NULL && value[0] != '\0';

        if (has_value && strcmp(name, "ssl-mode") == 0 && mode == NULL) {
            mode = value;
        } else if (has_value && strcmp(name, "ssl-ca") == 0 && address->ca_file == NULL) {
            address->ca_file = value;
        } else {
            return "takes only ssl-mode=MODE and ssl-ca=FILE after the '?', each once";
        }
    }
    if (mode == NULL || strcasecmp(mode, "VERIFY_IDENTITY") == 0) {
        return NULL;
    }
    if (strcasecmp(mode, "REQUIRED") == 0) {
        address->tls = MYSQL_TLS_REQUIRED;
    } else if (strcasecmp(mode, "DISABLED") == 0) {
        address->tls = MYSQL_TLS_DISABLED;
    } else {
        return "must have the ssl-mode VERIFY_IDENTITY (the default), REQUIRED (TLS with any "
               "certificate) or DISABLED (plain text)";
    }
    return address->ca_file == NULL
               ? NULL
               : "has ssl-ca, but its ssl-mode checks no certificate: remove one of the two";
}

const char *config_address_read_mysql(const char *text, struct mysql_address *address_out)
{
    const char *fault = address_password_fault(text);
    char *rest = mem_text(text + strlen(MYSQL_SCHEME));
    char *server;

    *address_out = (struct mysql_address){.text = rest};
    if (fault != NULL) {
        return fault;
    }
    address_out->password = strsep(&rest, "@");
    address_out->user = strsep(&address_out->password, ":");
    server = strsep(&rest, "/");
    address_out->database = strsep(&rest, "?");
    if (address_out->database == NULL || address_out->database[0] == '\0' ||
        address_out->user[0] == '\0' || strchr(server, '?') != NULL ||
        !address_read_server(server, address_out)) {
        return "must be as " MYSQL_FORM;
    }
    fault = address_read_parameters(rest, address_out);
    if (!part_decode(address_out->user) || !part_decode(address_out->password) ||
        !part_decode(address_out->database) || !part_decode(address_out->ca_file)) {
        return "has a % that encodes no character: write it as %25";
    }
    return fault;
}

const char *config_address_source_fault(const char *address)
{
    struct mysql_address parts;
    const char *fault;

    if (address_is_postgres(address)) {
        return address_password_fault(address);
    }
    if (!config_address_is_mysql(address)) {
        return "must be as " POSTGRES_FORM " or " MYSQL_FORM ", without jdbc: before it";
    }
    fault = config_address_read_mysql(address, &parts);
    free(parts.text);
    return fault;
}
