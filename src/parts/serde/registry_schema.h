/* A schema as a registry tells it: the answer for the schema itself, and those for the schemas that
 * it refers to. They are asked for, kept and recalled as a whole.
 *
 *     registered_ask → registered_compile → registered_keep
 *     registered_recall → registered_compile
 *
 * Main thread. */
#ifndef REGISTRY_SCHEMA_H
#define REGISTRY_SCHEMA_H

#include "parts/serde/registry.h"
#include "parts/serde/schema.h"

enum {
    REGISTERED_REFERENCES_MAX = 1000, /* of one schema, with those of its references */
    REGISTERED_DEPTH_MAX = 100,       /* of references to references */
    REGISTERED_MIB_MAX = 64,          /* of all answers for one schema */
};

struct registered;

/* Asks for the schema at `path`, and for its references. The caller frees the result. NULL:
 * registry_ask's errors. ERR_CONTENT also when a limit is passed, or an answer isn't understood;
 * its cause isn't 0 only if the registry has refused `path` itself. */
struct registered *registered_ask(struct registry *registry, const char *path,
                                  enum registry_question question, const struct patience *patience,
                                  struct err *err);

/* For a schema that records are read with. If its text doesn't tell how a Protobuf record counts
 * the messages, asks for the descriptor. A registry that has none gets a warning. */
MUST_CHECK bool registered_ask_descriptor(struct registered *registered, const char *path,
                                          const struct patience *patience, struct err *err);

/* Keeps it in the ledger under `key`, which is the usual question for it. */
MUST_CHECK bool registered_keep(const struct registered *registered, const char *key,
                                struct err *err);

/* *registered_out is NULL if it wasn't kept, or not all of it. */
MUST_CHECK bool registered_recall(struct registry *registry, const char *key,
                                  struct registered **registered_out, struct err *err);

void registered_free(struct registered *registered); /* accepts NULL */

/* The caller frees it. NULL: ERR_CONTENT. */
struct schema *registered_compile(const struct registered *registered, struct err *err);

/* Are they the same schema, apart from the layout of their texts? */
bool registered_is_same(const struct registered *a, const struct registered *b);

/* Appends all that registered_compile reads: equal bytes give equal schemas. */
void registered_put_content(const struct registered *registered, struct buffer *content);

/* The answer for the schema itself. Borrowed. */
yyjson_val *registered_answer(const struct registered *registered);

/* A subject as it may stand in a question. The caller frees it. */
char *registered_escape(const char *subject);

#endif
