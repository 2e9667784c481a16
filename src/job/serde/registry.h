/* Questions to a schema registry (schema.registry.url), and its answers in the ledger. Main
 * thread. */
#ifndef REGISTRY_H
#define REGISTRY_H

#include "job/runtime/runtime.h"

#include <yyjson.h>

struct registry;

/* `ledger` has the answers of earlier starts; NULL = there are none. `runtime`: NULL = nothing is
 * kept, as there is no job. All are borrowed. */
struct registry *registry_new(const struct config *config, struct ledger *ledger,
                              struct runtime *runtime);
void registry_free(struct registry *registry); /* accepts NULL */

/* Which refusals mean that the registry doesn't have what is asked for. */
enum registry_question {
    REGISTRY_USUAL,   /* every registry knows the question: only its own codes for "not found" */
    REGISTRY_OPTIONAL /* some don't know it, or don't allow it: any refusal but of the log-in */
};

/* Asks for a schema, as with schemas/ids/7. The answer is an object with the text "schema"; the
 * caller frees it.
 *
 * ERR_TEMPORARY: the time is over. ERR_CONTENT: the registry doesn't have it (the cause is HTTP's
 * status), or the answer is too large. ERR_SETTINGS, only until the registry has answered once: the
 * log-in or a certificate is refused, or that is no schema registry. Later these are waited for. */
MUST_CHECK bool registry_ask(struct registry *registry, const char *path,
                             enum registry_question question, const struct patience *patience,
                             yyjson_doc **answer_out, struct err *err);

/* Is it a schema registry, and does it take the log-in? Errors are as above. */
MUST_CHECK bool registry_check(struct registry *registry, const struct patience *patience,
                               struct err *err);

/* An answer, and its name in the ledger. */
struct registry_answer {
    char *key;
    yyjson_doc *doc;
};

/* Keeps all of them in one transaction, in place of earlier ones. */
MUST_CHECK bool registry_keep(struct registry *registry, const struct registry_answer *answers,
                              size_t count, struct err *err);

/* An answer as registry_ask gives it. NULL = none was kept. */
MUST_CHECK bool registry_recall(struct registry *registry, const char *key, yyjson_doc **answer_out,
                                struct err *err);

/* A command line that makes the ledger forget all answers. The caller frees it. */
char *registry_forget_command(const struct registry *registry);

#endif
