/* The schemas that a job's records have, by the names that a schema registry gives them. Each is
 * fetched once, with those that it refers to. Main thread. */
#ifndef SCHEMA_CACHE_H
#define SCHEMA_CACHE_H

#include "formats/framing.h"
#include "job/serde/registry.h"
#include "job/serde/schema.h"

/* Zero at first, but for `registry`. */
struct schema_cache {
    struct registry *registry; /* borrowed */
    bool refuses_rules;        /* output.table would get each field, also an encrypted one */
    struct named_schema *items;
    size_t count;
    size_t last_key, last_value; /* the items that were found last */
    struct compiled_schema *compiled;
    int64_t away_until_ms; /* CLOCK_MONOTONIC: until then kept schemas aren't compared */
};

void schema_cache_deinit(struct schema_cache *schemas);

/* The schema that the key or the value of a record of `topic` names. `patience` NULL: without
 * asking the registry. Valid until schema_cache_deinit: records borrow its types, so no schema
 * is ever dropped. The same holds for *id_out, its id or GUID as text.
 *
 * ERR_CONTENT: there is none, or it can't be used. ERR_TEMPORARY: the registry must be asked.
 * ERR_DECISION: the ledger has kept another schema for this id. Others are registry_ask's. */
MUST_CHECK bool schema_cache_named(struct schema_cache *schemas, const struct framing *framing,
                                   const char *topic, bool is_key, const struct patience *patience,
                                   struct schema **schema_out, const char **id_out,
                                   struct err *err);

/* The latest schema of a subject, fetched now: the caller frees it. *id_out: its id. ERR_DECISION:
 * there is none, or it can't be used, as when a rule of it encrypts fields. */
MUST_CHECK bool schema_cache_latest(struct schema_cache *schemas, const char *subject,
                                    const struct patience *patience, struct schema **schema_out,
                                    uint32_t *id_out, struct err *err);

#endif
