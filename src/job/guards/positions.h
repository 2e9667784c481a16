/* R7, records without our header (output.provenance=positions). What this setting needs beside the
 * ordinary way is here: its conditions, and how a batch in doubt is told. Main thread.
 *
 * Each output partition has the records of one input partition, in their order, and nobody else
 * writes there. So their number tells how far a batch in doubt is delivered:
 *
 *              next          there
 *     … known │ 4th │ 5th │ 6th │ the rest must be sent
 *
 * Recovery asks for the end, `there`, and reads the last record only. The delivery reads the input
 * from the last checkpoint on, and leaves out a record for each one that is there. The last one
 * that it leaves out must be the one that recovery has read. If it isn't, the number is wrong: a
 * dead producer's request came late (R5, late writes) and the job was killed again, somebody else
 * writes there, or the input has lost records. The job stops then, since it would leave out too
 * many. */
#ifndef POSITIONS_H
#define POSITIONS_H

#include "job/core/topics.h"

#include <librdkafka/rdkafka.h>

/* The batch under way, or else the next one, sends its records there without our header. An error
 * topic always gets headers. */
bool positions_apply(const struct topics *topics, const char *output);

/* Of today's topics. ERR_DECISION: an output partition would have several sources, or the input
 * loses records by compaction. */
MUST_CHECK bool positions_check_topics(const struct topics *topics, struct err *err);

/* At start, nothing being in doubt there: the output's log ends at `end`. ERR_DECISION: that isn't
 * after our last record. */
MUST_CHECK bool positions_check_end(const struct topics *topics, const struct output *output,
                                    int64_t end, struct err *err);

/* Recovery has read the last record, below output->there. */
void positions_note_last(struct output *output, const rd_kafka_message_t *message);

/* How many records of the batch are there that the delivery hasn't come to yet. */
int64_t positions_left(const struct topics *topics);

/* The range's output has some of these. Only the input tells which records they are. */
bool positions_has_more(const struct topics *topics, const struct range *range);

/* The delivery has come to a record that is there already, as output->next is below
 * output->there. ERR_DECISION: the last one is another record. */
MUST_CHECK bool positions_leave_out(const struct topics *topics, struct output *output,
                                    const rd_kafka_message_t *message, struct err *err);

/* The batch's input was read to its end. ERR_DECISION: an output has more records than that. */
MUST_CHECK bool positions_check_rest(const struct topics *topics, struct err *err);

/* Every record of the batch is acknowledged. ERR_DECISION: others stand between or after them;
 * settle the batch, then stop. */
MUST_CHECK bool positions_check_gaps(struct topics *topics, struct err *err);

#endif
