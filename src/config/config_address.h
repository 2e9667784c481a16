/* Addresses, as people write them in settings. Pure; any thread. */
#ifndef CONFIG_ADDRESS_H
#define CONFIG_ADDRESS_H

#include <stdbool.h>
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

#endif
