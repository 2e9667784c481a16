/* A schema as a registry tells it: the answer for the schema itself, and those for the schemas that
 * it refers to. They are asked for, kept and recalled as a whole.
 *
 *     registry_schema_ask → registry_schema_compile → registry_schema_keep
 *     registry_schema_recall → registry_schema_compile
 *
 * Main thread. */
#ifndef REGISTRY_SCHEMA_H
#define REGISTRY_SCHEMA_H

#include "job/serde/registry.h"
#include "job/serde/schema.h"

enum {
    REGISTRY_SCHEMA_REFERENCES_MAX = 1000, /* of one schema, with those of its references */
    REGISTRY_SCHEMA_DEPTH_MAX = 100,       /* of references to references */
    REGISTRY_SCHEMA_MIB_MAX = 64,          /* of all answers for one schema */
};

struct registry_schema;

/* Asks for the schema at `path`, and for its references. The caller frees the result. NULL:
 * registry_ask's errors. ERR_CONTENT also when a limit is passed, or an answer isn't understood;
 * its cause isn't 0 only if the registry has refused `path` itself. */
struct registry_schema *registry_schema_ask(struct registry *registry, const char *path,
                                            enum registry_question question,
                                            const struct patience *patience, struct err *err);

/* For a schema that records are read with. If its text doesn't tell how a Protobuf record counts
 * the messages, asks for the descriptor. A registry that has none gets a warning. */
MUST_CHECK bool registry_schema_ask_descriptor(struct registry_schema *schema, const char *path,
                                               const struct patience *patience, struct err *err);

/* Keeps it in the ledger under `key`, which is the usual question for it. */
MUST_CHECK bool registry_schema_keep(const struct registry_schema *schema, const char *key,
                                     struct err *err);

/* *schema_out is NULL if it wasn't kept, or not all of it. */
MUST_CHECK bool registry_schema_recall(struct registry *registry, const char *key,
                                       struct registry_schema **schema_out, struct err *err);

void registry_schema_free(struct registry_schema *schema); /* accepts NULL */

/* The caller frees it. NULL: ERR_CONTENT. */
struct schema *registry_schema_compile(const struct registry_schema *schema, struct err *err);

/* Are they the same schema, apart from the formatting of their texts? */
bool registry_schema_is_same(const struct registry_schema *a, const struct registry_schema *b);

/* Appends all that registry_schema_compile reads: equal bytes give equal schemas. */
void registry_schema_put_content(const struct registry_schema *schema, struct buffer *content);

/* The answer for the schema itself. Borrowed. */
yyjson_val *registry_schema_answer(const struct registry_schema *schema);

#endif
