/* A record that its output refuses for what it is (rule C1; setting on.bad.record). Main thread. */
#ifndef DEAD_LETTER_H
#define DEAD_LETTER_H

#include "core/delivery.h"

/* `refusal`: the reason. Policy stop: ERR_DECISION that names the record, the reason and what a
 * person can do. Policy set-aside: when this returns true, the record with its bytes, the reason
 * and the place in its error partition are durable. The record is then to be sent to that partition
 * (batch_find_set_aside tells). A producer that the refusal has broken, and all of whose answers
 * are known, has been replaced. */
MUST_CHECK bool dead_letter_refused(struct delivery *delivery, size_t range,
                                    rd_kafka_message_t *message, const struct err *refusal,
                                    struct err *err);

#endif
