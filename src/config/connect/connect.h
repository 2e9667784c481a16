/* oncesinkd --from-connect: translates the settings of Confluent's or Debezium's JDBC sink. It
 * contacts nothing. Main thread. */
#ifndef CONNECT_H
#define CONNECT_H

#include "base/err.h"

#include <stdio.h>

/* Prints a job's settings for the connector in `text`; messages call it `path`. What the user must
 * add or know becomes a comment, and a warning in the log. No password is printed.
 *
 * ERR_SETTINGS: the text is no JDBC sink's, and nothing is printed. Or some settings have no
 * translation: each has a line "TODO: …" then, with which no job starts. */
MUST_CHECK bool connect_translate(const char *path, const char *text, FILE *out, struct err *err);

/* Our setting for a JDBC sink's setting; its values may differ. "" = we have none. NULL = no
 * sink has this setting. */
const char *connect_our_name(const char *name);

#endif
