#include "base/archive.h"

#include "base/mem.h"

#include <libgen.h>
#include <sasl/sasl.h>
#include <stdlib.h>
#include <unistd.h>

#ifndef ONCESINK_ARCHIVE
#define ONCESINK_ARCHIVE 0
#endif

static const char *const CA_FILES[] = {
    "/etc/ssl/certs/ca-certificates.crt",                /* Debian, Ubuntu, Arch */
    "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", /* Red Hat */
    "/etc/pki/tls/certs/ca-bundle.crt",                  /* Red Hat's older name */
    "/etc/ssl/ca-bundle.pem",                            /* SUSE */
    "/etc/ssl/cert.pem",
};

void archive_init(void)
{
    char *program;

    if (!ONCESINK_ARCHIVE) {
        return;
    }
    for (size_t i = 0; i < sizeof(CA_FILES) / sizeof(CA_FILES[0]); i++) {
        if (access(CA_FILES[i], F_OK) == 0) {
            setenv("SSL_CERT_FILE", CA_FILES[i], 0);
            break;
        }
    }
    /* Not by SASL_PATH: the host's programs that we start would load our plug-ins. */
    program = realpath("/proc/self/exe", NULL);
    if (program != NULL && getenv("SASL_PATH") == NULL) {
        char *folder = mem_print("%s/../lib/oncesink/sasl2", dirname(program));

        (void)sasl_set_path(SASL_PATH_TYPE_PLUGIN, folder);
        free(folder);
    }
    free(program);
}

bool archive_ca_file(const char **path_out)
{
    *path_out = getenv("SSL_CERT_FILE");
    return ONCESINK_ARCHIVE;
}
