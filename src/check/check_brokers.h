/* oncesinkd --check=brokers and --check=rows: the checks that log in to Kafka. Main thread. */
#ifndef CHECK_BROKERS_H
#define CHECK_BROKERS_H

#include "config/config.h"

#include <stdio.h>

/* Prints a line for each thing that was looked at, and below it what will not work, with the
 * command that mends it. Changes nothing. ERR_DECISION: something won't work. ERR_SETTINGS: the SQL
 * has a mistake, or Kafka refuses the log-in. ERR_TEMPORARY: no broker has answered within half a
 * minute. */
MUST_CHECK bool check_brokers(struct config *config, FILE *out, struct err *err);

/* Makes rows of the records just before the job's start, and compares them with those that another
 * sink has written. Changes nothing. ERR_DECISION: they differ, or no row could be compared.
 * ERR_SETTINGS: the job fills no table of PostgreSQL by output.table. ERR_TEMPORARY: a time-out. */
MUST_CHECK bool check_rows(struct config *config, FILE *out, struct err *err);

#endif
