/* Addresses, as people write them in settings. Pure; any thread. */
#ifndef CONFIG_ADDRESS_H
#define CONFIG_ADDRESS_H

#include <stddef.h>
#include <sys/socket.h>

/* To listen at: an IPv4 address, or an IPv6 one in brackets, then a colon and a port. Names aren't
 * taken: asking for one can take long. */
bool config_address_read(const char *text, struct sockaddr_storage *address_out,
                         socklen_t *size_out);

/* A broker's, of `size` bytes: a name or an address, and perhaps a colon and a port. PLAINTEXT://
 * and the like may stand before it. */
bool config_address_is_broker(const char *text, size_t size);

/* What is wrong with the form of output.database, to be put behind that name; NULL = nothing. */
const char *config_address_database_fault(const char *address);

/* The same for source.database, which may also be MySQL's or MariaDB's. */
const char *config_address_source_fault(const char *address);
bool config_address_is_mysql(const char *address); /* accepts NULL */

/* A value as it may stand in a URL (RFC 3986). The caller frees it. */
char *config_address_encode(const char *value);

/* The values of ssl-mode. MySQL's own client has two more. PREFERRED falls back to plain text, and
 * libmariadb has no option for VERIFY_CA. */
enum mysql_tls { MYSQL_TLS_VERIFY_IDENTITY, MYSQL_TLS_REQUIRED, MYSQL_TLS_DISABLED };

/* mysql://USER[:PASSWORD]@HOST[:PORT]/NAME[?ssl-mode=MODE&ssl-ca=FILE], with each %XX decoded. */
struct mysql_address {
    char *text; /* holds the parts; the caller frees it, also after a fault */
    char *user, *host, *database;
    char *password, *ca_file; /* NULL = not given */
    unsigned port;
    enum mysql_tls tls;
};

/* Returns the fault, which shows nothing of the address. */
const char *config_address_read_mysql(const char *text, struct mysql_address *address_out);

#endif
