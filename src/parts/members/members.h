/* Several processes share the job: which of them has which input partition, and how far each is, as
 * the brokers tell. The same on every machine. Main thread. */
#ifndef MEMBERS_H
#define MEMBERS_H

#include "base/err.h"
#include "config/config.h"

#include <stdio.h>

/* Prints a table. Asks the brokers, and waits for some seconds. */
MUST_CHECK bool members_print(const struct config *config, FILE *out, struct err *err);

#endif
