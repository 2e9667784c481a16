/* The id that an idempotent producer inherits from the one before it. A broker takes only the next
 * sequence number of an id. So it takes either a dead producer's late request or ours, never both.
 *
 *     stored (R10, the stored id) ─► inherited (R11, the inherited id) ─► …
 *        ▲                               │ it can't protect the batch
 *        └── the settle wait ◄───────────┘ (R14, the new id)
 *
 * The ledger's identity has the id, and each output has its next sequence number. Main thread. */
#ifndef INHERITED_ID_H
#define INHERITED_ID_H

#include "job/core/topics.h"
#include "kafka/record.h"

#include <librdkafka/rdkafka.h>

/* False: the ledger must name no id. Either an output drops producer ids. Or it doesn't tell a
 * duplicate from a write, and one sequence number may mean different records there: a frozen
 * process and a clone of its ledger would lose records (R13, the duplicate answer). Also notes
 * which outputs hide duplicates. */
bool inherited_id_is_safe(struct topics *topics);

/* Before each record of an idempotent producer. ERR_PRODUCER: the ledger's id isn't safe any more,
 * because the record has no timestamp, or its output has joined in mid-batch. */
MUST_CHECK bool inherited_id_check_record(struct topics *topics, const struct output_record *record,
                                          struct err *err);

/* The next records are sent with a new id, whose sequence numbers begin at 0. With
 * PRODUCER_ID_NONE no later producer can inherit it. The disk has it when this returns. */
MUST_CHECK bool inherited_id_store(struct topics *topics, struct producer_id id, struct err *err);

/* A reading counts this record as delivered. If it has the id, the output's numbers continue after
 * it. False: it has another id, or none. */
bool inherited_id_note_found(const struct topics *topics, struct output *output,
                             const rd_kafka_message_t *message);

/* The batch in doubt was read back. `has_other_id`: a record of it lacks the id. Returns why the
 * next producer needs a new id; NULL = it inherits. */
const char *inherited_id_judge(struct topics *topics, bool has_other_id);

/* Records of a late request won't be sent again, so other records will get their sequence numbers.
 * Removes the id if an output hides duplicates. */
MUST_CHECK bool inherited_id_before_omission(struct topics *topics, struct err *err);

#endif
