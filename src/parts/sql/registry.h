/* Questions to a schema registry (schema.registry.url). Its answers are kept in the ledger. Main
 * thread. */
#ifndef REGISTRY_H
#define REGISTRY_H

#include "runtime/runtime.h"

struct registry;

/* `ledger` has the answers of earlier starts; NULL = there are none. `runtime`: NULL = nothing is
 * kept, as there is no job. All are borrowed. */
struct registry *registry_new(const struct config *config, struct ledger *ledger,
                              struct runtime *runtime);
void registry_free(struct registry *registry); /* accepts NULL */

/* How much an answer of an earlier time is worth. */
enum registry_age {
    REGISTRY_KEPT,  /* it never changes */
    REGISTRY_NEWEST /* the registry is asked, unless it is away and an answer was kept */
};

/* The answer to the question `path`, as schemas/ids/7. The caller frees it. `patience` NULL: the
 * registry isn't asked.
 *
 * ERR_TEMPORARY: it isn't known without asking, or the time is over. ERR_CONTENT: the registry
 * doesn't have it. ERR_SETTINGS: the log-in is refused, or that is no schema registry. */
MUST_CHECK bool registry_get(struct registry *registry, const char *path, enum registry_age age,
                             const struct patience *patience, char **answer_out, struct err *err);

/* Asks something that every registry answers, for its log-in. Errors are as above. */
MUST_CHECK bool registry_check(struct registry *registry, const struct patience *patience,
                               struct err *err);

#endif
