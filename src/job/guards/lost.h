/* Records that an input or an output has lost. Main thread.
 *
 * Those of an output (R8, an output that lost records): Kafka had acknowledged them, and then the
 * log was cut by an unclean leader election, or the topic was deleted and recreated. Such a
 * loss is stored in the ledger before the job stops. No later start goes on before a person has
 * decided: oncesink-recover accept-loss, or replay. */
#ifndef LOST_H
#define LOST_H

#include "job/core/reader.h"

/* The range can't be read on. Asks where its log begins and ends, and reads on where on.data.loss
 * allows it. ERR_DECISION: it doesn't. */
MUST_CHECK bool lost_judge_input(struct reader *reader, struct source_reading *reading,
                                 enum source_trouble trouble, struct err *err);

/* Warns of outputs that may lose records of a batch in doubt (R8, an output that lost records):
 * compacted, or with a shorter retention than their input. */
void lost_warn(const struct topics *topics);
void lost_warn_of_compaction(const char *output);

/* Stores the loss and returns false with ERR_DECISION, which names the partition and the two
 * commands. `found_offset`: where our next record came to stand, or where the log ends. */
bool lost_refuse(const struct topics *topics, const struct output *output, int64_t found_offset,
                 struct err *err);

/* The same if the output's last committed record is aborted (T10, the skipped marker). */
bool lost_refuse_aborted(const struct topics *topics, const struct ledger_output *output,
                         struct err *err);

/* The same if an output of the definition was recreated, without a partition in which the
 * ledger's `rows` have records. It passes if they have records in the new topic, too. */
MUST_CHECK bool lost_check_partitions(const struct topics *topics,
                                      const struct definition *definition,
                                      const struct ledger_outputs *rows, struct err *err);

/* For a transactional batch in doubt, and outputs of which the ledger knows no record. If such a
 * topic was recreated and is empty, it has lost what the batch has committed to it: the same
 * error. If it has records, the marks prove no commit to it, or a person has decided about other
 * partitions of it, this only warns. The batch must have taken its marks. */
MUST_CHECK bool lost_check_in_doubt(const struct topics *topics, bool has_committed,
                                    struct err *err);

/* At the start: ERR_DECISION, with the same words, while a loss waits for its decision. */
MUST_CHECK bool lost_check_decided(const struct topics *topics, struct err *err);

#endif
