/* Runs a program that a person has named in the settings, and takes what it prints: a token,
 * credentials. Any thread. */
#ifndef COMMAND_H
#define COMMAND_H

#include "base/err.h"

enum { COMMAND_PRINTED_BYTES_MAX = 1024 * 1024 };

/* `line` is for the shell. The text that it prints is without blanks at its ends; the caller
 * frees it. Waits for `timeout_ms` at most, then ends the program and what that has started.
 *
 * ERR_SETTINGS: there is no such program. ERR_TEMPORARY: it was too slow, or has failed; then the
 * text has the last line of its standard error. */
MUST_CHECK bool command_run(const char *line, int64_t timeout_ms, char **printed_out,
                            struct err *err);

#endif
