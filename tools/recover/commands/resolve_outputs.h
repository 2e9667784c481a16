/* What is left of the batch in doubt in the outputs tells as much as it can: an input partition's
 * records reach an output partition in order, and a log loses its beginning first. So if a record
 * of the batch is left, everything of its input partition up to the last one left was delivered,
 * and nothing above. If none is left of an input partition, either all its records are gone, or
 * they never were there: that is what a person decides. A staged batch has one source instead, its
 * outbox: positions stand for input offsets.
 *
 * Compaction deletes records anywhere. So above the last one left a person decides, too, unless
 * the partition has one source and ends with its record (as in output_scan.c). */
#ifndef RESOLVE_OUTPUTS_H
#define RESOLVE_OUTPUTS_H

#include "protocol/delivered.h"
#include "protocol/outbox.h"
#include "recover/survey/survey.h"

/* An output partition, and what its log still tells of the batch in doubt. */
struct resolve_output {
    struct survey_partition *partition; /* NULL = the batch has no records there */
    /* its log begins above the place, so recovery stops there (R8, an output that lost records) */
    bool cut;
    /* it is read even if its log reaches back; afterwards: compaction hides how far a source is
     * delivered, and it is `cut` */
    bool is_compacted;
    int64_t records; /* that were read */
    bool ends_with_record, has_others;
    /* input partitions that go there: some of their records of the batch are left, or none */
    size_t told, untold;
    bool chosen; /* this call decides it */
};

struct resolving {
    struct survey *survey;
    struct outbox outbox; /* of a staged batch: its one source, with positions for offsets */
    struct outputs outputs;
    struct resolve_output *found; /* beside them */
    struct delivered delivered;   /* as the last checkpoint says */
    struct delivered seen;        /* what is left of the batch in the logs that are cut */
};

/* Its input partitions, or 1 for its outbox. */
size_t resolve_count_sources(const struct resolving *it);

/* How many records of the batch are delivered in all, at most. */
int64_t resolve_count_planned(const struct resolving *it);

MUST_CHECK bool resolve_load_outbox(struct resolving *it, struct err *err);

/* R7, records without our header: the next start can only count its records in the output. */
bool resolve_is_counted(const struct resolving *it, size_t index);

/* Records of the source can go to the output. To an error topic go only those that the ledger
 * names. */
bool resolve_source_reaches(const struct resolving *it, size_t source, size_t output);

/* Up to which record the source is delivered to the output. */
struct delivered_entry resolve_conclude_source(const struct resolving *it, size_t source,
                                               size_t output, enum assumption assume);

/* How many records the next start may still send to the output. */
int64_t resolve_count_left(const struct resolving *it, size_t output, enum assumption assume);

/* How many offsets above the output's place have no record any more. */
int64_t resolve_count_lacking(const struct resolving *it, size_t output);

/* Fills `outputs`, `found`, `delivered` and `seen`. The survey has asked for the topics. */
MUST_CHECK bool resolve_read_outputs(struct resolving *it, struct err *err);

#endif
