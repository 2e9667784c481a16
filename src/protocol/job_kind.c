/* The two kinds of jobs. */
#include "protocol/job_kind.h"

const struct job_kind JOB_KIND_COPY = {.pairs_topics = true};
const struct job_kind JOB_KIND_STAGING = {.stages_batches = true, .keeps_state = true};

const struct job_kind *job_kind_of(const struct definition *definition)
{
    return definition_stages_batches(definition) ? &JOB_KIND_STAGING : &JOB_KIND_COPY;
}
