/* One record of a batch on its way: from the messages taken to the producer. Used by delivery.c;
 * main thread. */
#ifndef DELIVERY_RECORD_H
#define DELIVERY_RECORD_H

#include "core/delivery.h"

/* The next message taken becomes a record: sent, set aside, or dropped because it is known to be
 * delivered. *moved_out is set when one of these happened, and left alone when the producer is
 * full. */
MUST_CHECK bool delivery_record(struct delivery *delivery, bool *moved_out, struct err *err);

#endif
