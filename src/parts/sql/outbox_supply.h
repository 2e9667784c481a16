/* Sends the outbox of a SQL pipeline's batch until each record is acknowledged or committed.
 * Used by delivery.c; main thread. */
#ifndef OUTBOX_DELIVERY_H
#define OUTBOX_DELIVERY_H

#include "core/delivery.h"

/* As delivery_run, for a staged batch. */
MUST_CHECK bool outbox_deliver(struct delivery *delivery, struct err *err);

#endif
