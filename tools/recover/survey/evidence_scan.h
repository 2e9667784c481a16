/* Reads what the job's outputs hold, as evidence (protocol/evidence.h): from where the ledger ends,
 * or as far back as the group's mark makes necessary, to the outputs' ends. After the settle wait
 * it looks once more, as another process may still be writing. */
#ifndef EVIDENCE_SCAN_H
#define EVIDENCE_SCAN_H

#include "base/mem.h"
#include "job/sharing/last_copies.h"
#include "protocol/evidence.h"
#include "recover/survey/survey.h"

/* A record that was set aside, as the error topic has it. */
struct evidence_scan_set_aside {
    struct provenance provenance;
    const struct survey_partition *output;
    struct ledger_record record; /* owns its bytes; the topic is that of `provenance` */
};

struct evidence_scan {
    struct survey *survey;
    const struct definition *definition;
    char uuid[UUID_SIZE]; /* without a ledger: its uuid; "" = 12 digits of the first record */
    bool committed;       /* read committed records only */
    bool reads_once;      /* without the settle wait */
    int64_t below;        /* begin so far below the ledger's places */
    int64_t enough;       /* without a ledger, reading back ends at a record of this batch or an
                             older one; −1 = never */

    /* What was found: */
    struct evidence evidence; /* its outputs are the survey's */
    int64_t *lowest;          /* beside them: our lowest batch; INT64_MAX = none */
    bool has_lost;            /* one of them is `lost` */
    int64_t newer;            /* records of batches that the ledger hasn't settled */
    struct last_copies last;  /* beside the survey's inputs; not proved yet */
    struct evidence_scan_set_aside *set_aside;
    size_t set_aside_count;
    struct arena bytes; /* their keys and values */
    char misfit[512];   /* names a record that the definition would send elsewhere; "" = none */
    int64_t misfit_batch;
    char stranger[512]; /* names a record of this job by another ledger; "" = none */
};

/* The survey keeps the definition's outputs, and error topics. ERR_TEMPORARY: records still arrive,
 * so another process works for the job. */
MUST_CHECK bool evidence_scan_read(struct evidence_scan *scan, struct err *err);

void evidence_scan_deinit(struct evidence_scan *scan); /* accepts zero */

/* Where the output was read from on; −1 = as far back as necessary. */
int64_t evidence_scan_from(const struct evidence_scan *scan, const struct survey_partition *output);

#endif
