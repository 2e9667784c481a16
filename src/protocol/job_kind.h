/* What a job does with its records: it copies them, or runs SQL over them (output.table counts as
 * SQL). The settings decide that once. The rest of the service asks for the property that it
 * depends on, and not for the kind.
 *
 * A batch in doubt has the kind of its own definition, which may differ from today's settings.
 * Pure; any thread. */
#ifndef JOB_KIND_H
#define JOB_KIND_H

#include "protocol/batch.h"

struct job_kind {
    /* A batch is read whole and worked on, and its results are stored with its plan. Only then is
     * anything sent. So the batch can't end early, and can't do without one of its topics.
     * Otherwise each record is sent as it is read. */
    bool stages_batches;

    /* Each input has one output, which output.topic names. Its records keep their order and their
     * timestamps there. Otherwise any input may feed any output. */
    bool pairs_topics;

    /* The ledger may have tables that can't be made again from Kafka, and that can't go back. So
     * lost output records can't be sent again either. */
    bool keeps_state;
};

extern const struct job_kind JOB_KIND_COPY, JOB_KIND_STAGING;

const struct job_kind *job_kind_of(const struct definition *definition);

#endif
