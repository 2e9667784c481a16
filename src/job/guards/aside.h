/* A record that its output refuses for what it is (C1, the refused record; setting on.bad.record).
 * Main thread.
 *
 * The output topic's settings tell what to do with a record:
 *
 *     it fits           sent with others. If the request is refused, all its records are suspects.
 *     it may not fit    a suspect. If the broker refuses it: set aside, or the job stops.
 *     it doesn't fit    set aside without being sent. With on.bad.record=stop: a suspect.
 *
 * So only a broker's own refusal stops the job. */
#ifndef ASIDE_H
#define ASIDE_H

#include "job/guards/refusal.h"

struct delivery;

/* The next record of a plain copy needn't be sent: its output would refuse it, by settings that are
 * a moment old. */
bool aside_is_sure(struct delivery *delivery);

/* It is set aside: as aside_put. */
MUST_CHECK bool aside_put_unsent(struct delivery *delivery, struct err *err);

/* It is refused, and `err` says why; `by_broker`: it was sent. Takes its headers over. Policy stop:
 * ERR_DECISION that names the record, the reason and what a person can do. Policy set-aside: when
 * this returns true, the record with its bytes, the reason and the place in its error partition are
 * durable, and it goes there next. A producer that the refusal has broken, and all of whose answers
 * are known, has been replaced. */
MUST_CHECK bool aside_put(struct delivery *delivery, rd_kafka_headers_t *headers, bool by_broker,
                          struct err *err);

/* For what is set aside of a staged batch: the partition of the error topic that belongs to that
 * input partition. When this returns true, the ledger has its place, and the batch may send to
 * it. */
MUST_CHECK bool aside_reach(struct delivery *delivery, const char *error_topic,
                            int32_t input_partition, size_t *output_out, struct err *err);

/* A broker has taken it, though the settings spoke against it. */
void aside_note_taken(struct delivery *delivery);

#endif
