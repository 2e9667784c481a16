/* Runs a program that a person has named in the settings, and takes what it prints: a token,
 * credentials. Any thread. */
#ifndef COMMAND_H
#define COMMAND_H

#include "base/err.h"

#include <spawn.h>

enum { COMMAND_PRINTED_BYTES_MAX = 1024 * 1024 };

/* `command` is for the shell. The text that it prints is without blanks at its ends; the caller
 * frees it. Waits for `timeout_ms` at most, then ends the program and what that has started.
 *
 * ERR_SETTINGS: there is no such program. ERR_TEMPORARY: it was too slow, or has failed; then the
 * text has the last line of its standard error. */
MUST_CHECK bool command_run(const char *command, int64_t timeout_ms, char **printed_out,
                            struct err *err);

/* As posix_spawn, with its result. `files` sets the child's standard streams, and is added to: the
 * child gets no other file of ours, and no blocked signal. It leads a process group of its own:
 * Ctrl-C is for us, and what the child starts can be ended with it. */
MUST_CHECK int command_spawn(const char *path, char *const argv[],
                             posix_spawn_file_actions_t *files, pid_t *child_out);

#endif
