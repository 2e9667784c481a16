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
    char *folder;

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
    folder = archive_folder("sasl2");
    if (folder != NULL && getenv("SASL_PATH") == NULL) {
        (void)sasl_set_path(SASL_PATH_TYPE_PLUGIN, folder);
    }
    free(folder);
}

bool archive_ca_file(const char **path_out)
{
    *path_out = getenv("SSL_CERT_FILE");
    return ONCESINK_ARCHIVE;
}

char *archive_folder(const char *name)
{
    char *program = ONCESINK_ARCHIVE ? realpath("/proc/self/exe", NULL) : NULL;
    char *folder =
        program == NULL ? NULL : mem_print("%s/../lib/oncesink/%s", dirname(program), name);

    free(program);
    return folder;
}
