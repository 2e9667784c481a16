/* The two files in which Amazon's tools find credentials: ~/.aws/credentials and ~/.aws/config, or
 * what AWS_SHARED_CREDENTIALS_FILE and AWS_CONFIG_FILE name. A profile is a section of them. Any
 * thread. */
#ifndef AWS_FILES_H
#define AWS_FILES_H

#include "base/err.h"

/* NULL = the variable isn't set, or is empty. */
const char *aws_variable(const char *name);

struct aws_file {
    char *path;
    char *text; /* NULL = it can't be read */
    int cause;  /* … and why: errno */
};

struct aws_files {
    struct aws_file credentials;
    struct aws_file config;
};

/* A file that can't be read is no error, as nobody needs to have one. ERR_SETTINGS: one of them is
 * no text. */
MUST_CHECK bool aws_files_read(struct aws_files *files, struct err *err);
void aws_files_deinit(struct aws_files *files);

/* A value of the profile; that of the credentials' file comes first. NULL = it isn't there, or is
 * empty. The caller frees it. */
char *aws_files_value(const struct aws_files *files, const char *profile, const char *name);

#endif
