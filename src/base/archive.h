/* What the programs of the relocatable archive (tools/archive) must find at run time. A system's
 * libraries know where their certificates and plug-ins lie; the archive's can't. In any other
 * build these calls do nothing. */
#ifndef ARCHIVE_H
#define ARCHIVE_H

/* Tells OpenSSL of the host's certificates, for Kafka and libpq, and SASL of the archive's
 * plug-ins. The user's SSL_CERT_FILE and SASL_PATH win. In main, before there is another thread. */
void archive_init(void);

/* The same certificates for libcurl, which doesn't ask OpenSSL; NULL if the host has none.
 * False: this isn't the archive. Any thread. */
bool archive_ca_file(const char **path_out);

/* The archive's folder of a library's plug-ins, which the caller frees; NULL = this isn't the
 * archive. */
char *archive_folder(const char *name);

#endif
