/* Changes to a ledger that a person decides, with oncesink-recover. The service never calls them.
 * Calls marked [txn] belong between ledger_begin and ledger_commit, together with an event that
 * tells of the change. Main thread. */
#ifndef LEDGER_EDIT_H
#define LEDGER_EDIT_H

#include "ledger/ledger.h"

/* [txn] An incarnation that was found in a mark or an output is this ledger's from now on. In a
 * ledger without any it becomes the current one. */
MUST_CHECK bool ledger_learn_incarnation(struct ledger *ledger, const char *incarnation,
                                         int64_t wall_ms, struct err *err);

/* [txn] Another process has settled batches up to `settled`, which isn't below ours: the next batch
 * comes after that one. A batch in doubt is deleted. If `settled` is above ours, all batches are
 * deleted, as if they were old. The caller must set the inputs and outputs. */
MUST_CHECK bool ledger_renumber(struct ledger *ledger, int64_t settled, struct err *err);

/* [txn] The batch in doubt gets this number, which is above its own. Nothing of it counts as
 * delivered. All settled batches are deleted, as if they were old. */
MUST_CHECK bool ledger_renumber_in_doubt(struct ledger *ledger, int64_t number, struct err *err);

/* [txn] The job begins anew: all planned batches count as settled, also one in doubt, and are
 * deleted as if they were old. So are the records that were set aside, which the job will meet
 * again, and losses that nobody has decided. The caller must set inputs and outputs. */
MUST_CHECK bool ledger_begin_anew(struct ledger *ledger, struct err *err);

/* [txn] Nothing of the batch in doubt has arrived, and it has changed none of the user's tables. It
 * counts as never planned: its inputs go back, and the records that it has retried wait again. */
MUST_CHECK bool ledger_give_up_batch(struct ledger *ledger, struct err *err);

MUST_CHECK bool ledger_has_user_tables(struct ledger *ledger, bool *has_out, struct err *err);

/* *is_out: the ledger has no batch, no row of the user's and no decision of a person. A start
 * leaves such a ledger where the job's own one is lost. */
MUST_CHECK bool ledger_is_unused(struct ledger *ledger, bool *is_out, struct err *err);

/* When the ledger has last learned of another process' work (ledger_learn_incarnation);
 * 0 = never. */
MUST_CHECK bool ledger_followed_when(struct ledger *ledger, int64_t *wall_ms_out, struct err *err);

/* [txn] The batch in doubt doesn't read this input partition any more: its records are gone. The
 * batch must read others, too. What was set aside of the partition stays. */
MUST_CHECK bool ledger_forget_range(struct ledger *ledger, const char *topic, int32_t partition,
                                    struct err *err);

/* *ran_out: this ledger has had a SQL pipeline: there may be tables that belong to its offsets. */
MUST_CHECK bool ledger_ran_sql(struct ledger *ledger, bool *ran_out, struct err *err);

/* *ran_out: some stored definition writes records without the provenance header. */
MUST_CHECK bool ledger_ran_without_headers(struct ledger *ledger, bool *ran_out, struct err *err);

/* *was_out: some stored definition copies the input topic to that output. */
MUST_CHECK bool ledger_was_copied_to(struct ledger *ledger, const char *input, const char *output,
                                     bool *was_out, struct err *err);

/* *was_out: one copies it to another output, or with another partitioner, or to the topic of that
 * id with another number of partitions. */
MUST_CHECK bool ledger_was_copied_otherwise(struct ledger *ledger, const char *input,
                                            const struct definition_output *output,
                                            enum partitioner partitioner, bool *was_out,
                                            struct err *err);

/* Where the job began to read an input partition. */
struct ledger_beginning {
    int64_t offset;
    /* Records of this batch and earlier ones came from another topic that had the same name
     * (oncesink-recover forget); 0 = there was none. */
    int64_t after_batch;
};

MUST_CHECK bool ledger_input_began(struct ledger *ledger, const struct ledger_input *input,
                                   struct ledger_beginning *began_out, struct err *err);

/* [txn] Sets the partition's began_offset, if the ledger has the partition. */
MUST_CHECK bool ledger_input_put_began(struct ledger *ledger, const char *topic, int32_t partition,
                                       int64_t offset, struct err *err);

/* [txn] The topic no longer has the partition. ledger_inputs_load leaves it out, until
 * ledger_input_put brings it back. */
MUST_CHECK bool ledger_input_retire(struct ledger *ledger, const char *topic, int32_t partition,
                                    struct err *err);

/* *batch_out: records of this batch and earlier ones aren't the last delivery of this input offset:
 * it was sent again (oncesink-recover rewind), or they are of another topic that had the same name.
 * 0 = all are. */
MUST_CHECK bool ledger_sent_again_after(struct ledger *ledger, const char *topic, int32_t partition,
                                        int64_t offset, int64_t *batch_out, struct err *err);

/* [txn] A person has given the record up: if the job would stop because of it, the record is set
 * aside. Of `record`, topic, partition and offset count. */
MUST_CHECK bool ledger_skip_put(struct ledger *ledger, const struct ledger_record *record,
                                const char *reason, int64_t wall_ms, struct err *err);

/* [txn] A person accepts that records of the input partition below `until` are gone: the job goes
 * on without them. */
MUST_CHECK bool ledger_input_loss_accept(struct ledger *ledger, const char *topic,
                                         int32_t partition, int64_t until, struct err *err);

/* [txn] A person moves the job to input->next_offset, which isn't its next offset, within the same
 * topic. To move it forwards, call ledger_skipped_put. */
MUST_CHECK bool ledger_input_move(struct ledger *ledger, const struct ledger_input *input,
                                  struct err *err);

/* Where the next offset was when this batch was planned; input->next_offset if neither it nor a
 * later one has read the partition. The topic is the one that the job reads now. ERR_USAGE: the
 * ledger doesn't have the batch, or not any more. */
MUST_CHECK bool ledger_batch_began(struct ledger *ledger, int64_t batch,
                                   const struct ledger_input *input, int64_t *offset_out,
                                   struct err *err);

/* The partition's first offset from `from` on that was set aside, in any batch; INT64_MAX = none.
 * It reads all dead letters, so don't call it for each record. */
MUST_CHECK bool ledger_next_set_aside(struct ledger *ledger, const char *topic, int32_t partition,
                                      int64_t from, int64_t *offset_out, struct err *err);

/* The message with which the service has stopped, the caller's to free; NULL = something has
 * happened since, such as a person's act. */
MUST_CHECK bool ledger_last_refusal(struct ledger *ledger, char **text_out, struct err *err);

/* Copies the ledger as it is at one moment, also while the service runs. The copy is a single file
 * with mode 0640. ERR_USAGE: `copy_path` exists. After a failure there is no copy. */
MUST_CHECK bool ledger_backup(const char *path, const char *copy_path, struct err *err);

/* How many records of the range a person has given up. `topic`: the range's. */
MUST_CHECK bool ledger_skips_count(struct ledger *ledger, const char *topic,
                                   const struct range *range, int64_t *count_out, struct err *err);

#endif
