/* The two kinds of jobs. */
#include "protocol/job_kind.h"

const struct job_kind JOB_KIND_COPY = {.pairs_topics = true};
const struct job_kind JOB_KIND_SQL = {.stages_batches = true, .keeps_state = true};

const struct job_kind *job_kind_of(const struct definition *definition)
{
    return definition_is_sql(definition) ? &JOB_KIND_SQL : &JOB_KIND_COPY;
}
