/* Whether each settled batch is in the outputs exactly once. oncesink-recover audit reads the
 * output partitions, some side by side, and gives each record of the job to audit_add.
 *
 * A record counts for the batch that has read its input offset. Three things together prove a
 * batch:
 *
 *   order   In an output partition, the offsets of each input partition rise within the batch. So
 *           no record is there twice.
 *   count   All outputs together have as many records of the batch as the ledger has settled.
 *   sum     Their offsets have the right sum. So a record that is in two partitions can't stand for
 *           one that is missing. Only where each offset of the batch had a record.
 *
 * Records that oncesink-recover replay has sent name the batch that was the last one then. They may
 * stand behind newer ones, so their order isn't looked at.
 *
 * Memory: a few numbers for each batch, and for each input partition of the outputs that are being
 * read. No I/O. Main thread. */
#ifndef AUDIT_H
#define AUDIT_H

#include "base/err.h"
#include "protocol/provenance.h"

enum { AUDIT_OUTPUTS_MAX = 64 }; /* output partitions that are read side by side */

/* What a batch has read of an input partition. */
struct audit_range {
    int64_t batch; /* 0 = none */
    int64_t from;
    int64_t until;
};

/* What the ledger says of a settled batch, and what was found of it. */
struct audit_batch {
    int64_t records;     /* that the outputs must have, error topics too */
    int64_t offsets_sum; /* of their offsets, each from its range's beginning on; −1 = unknown */
    bool untold;         /* its records don't say where they come from */
    bool lacks_rows;     /* the database has lost it, and a person has accepted that */

    int64_t found, found_sum;
    bool disordered;
};

enum audit_verdict {
    AUDIT_THERE,  /* all of it, exactly once */
    AUDIT_UNTOLD, /* its records have no headers, or an output doesn't have them any more */
    AUDIT_DIFFERS,
};

/* An output partition that is being read. */
struct audit_output {
    struct audit_source *sources; /* the input partitions found */
    size_t source_count;
    size_t last_source;
    bool is_cut; /* it has lost records, and none of ours was found yet */
};

struct audit {
    int64_t first;               /* the number of batches[0] */
    struct audit_batch *batches; /* owned */
    size_t count;
    int64_t gone;   /* an output has deleted records of this batch, or of earlier ones; 0 = none.
                     INT64_MAX: any batch can have had some */
    int64_t behind; /* records that stand behind newer ones of their input partition */
    /* The first record that stands behind a newer one, or is there twice; "" = none. It is wrong if
     * its batch differs. */
    char suspect[1024];
    int64_t suspect_batch;
    size_t suspect_output;

    /* Finds the range that a record belongs to: of the batch that the record names, or else of the
     * first batch above `above` that has read its offset. */
    bool (*find_range)(void *arg, const struct provenance *record, int64_t above,
                       struct audit_range *range_out, struct err *err);
    void *arg;

    struct audit_output outputs[AUDIT_OUTPUTS_MAX];
};

void audit_deinit(struct audit *audit); /* accepts zero */

/* Begins to read the output partition with the number `output`. The one whose number is lower by
 * AUDIT_OUTPUTS_MAX must be read by now. `cut`: the first records are deleted. */
void audit_begin_output(struct audit *audit, size_t output, bool cut);

/* A record of this ledger at `offset` of that output partition, in the order of offsets. */
MUST_CHECK bool audit_add(struct audit *audit, size_t output, const char *topic, int32_t partition,
                          int64_t offset, const struct provenance *record, struct err *err);

/* When all outputs were read. */
enum audit_verdict audit_judge(const struct audit *audit, size_t batch);

#endif
