/* What the files of oncesink-recover translate share. */
#ifndef TRANSLATE_H
#define TRANSLATE_H

#include "protocol/translation.h"
#include "recover/survey/survey.h"

enum translate_verdict {
    TRANSLATE_FOUND,
    TRANSLATE_NOT_COPIED, /* up to `problem_offset` only */
    /* The input has a record at `problem_offset` that the copy doesn't have. */
    TRANSLATE_MISSING_IN_COPY,
    TRANSLATE_BEYOND,     /* the input ends at `problem_offset` */
    TRANSLATE_LOST,       /* the copy has lost records, and nobody has decided yet what then */
    TRANSLATE_DISORDERED, /* records that the group has read stand behind others */
};

/* A pair: an input partition that the group reads, and its copy. It is the `own` of both. */
struct translate_partition {
    struct survey_partition *input, *copy;
    int64_t offset; /* the group's */

    enum translate_verdict verdict;
    int64_t to; /* with TRANSLATE_FOUND: where the group goes on in the copy */
    int64_t problem_offset;

    /* the search's own: */
    struct translation translation;
    int64_t settled;       /* up to where the job has copied; −1 = it hasn't read the partition */
    int64_t began;         /* from where on */
    bool may_be_unordered; /* the copy may be out of order */
    bool answered;         /* there was a record in this turn */
};

struct translating {
    struct survey *survey;
    rd_kafka_topic_partition_list_t *read;  /* the group's offsets on the inputs' cluster, */
    rd_kafka_topic_partition_list_t *moved; /* … and on the outputs' */
    struct translate_partition *pairs;
    size_t count;
};

/* Finds where the group goes on. The survey has only these partitions. The group's offsets must
 * have been read before. */
MUST_CHECK bool translate_search(struct translating *it, struct err *err);

#endif
