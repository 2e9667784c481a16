/* K16, the job's definition: the SQL, the schema files, and the settings that name inputs, outputs
 * and their mapping. The ledger keeps the current definition and all that were replaced. Without
 * that, a standby could bring old SQL back.
 *
 *     job_definition_read → job_definition_judge… → job_definition_store
 *
 * Main thread. */
#ifndef JOB_DEFINITION_H
#define JOB_DEFINITION_H

#include "config/config.h"
#include "ledger/ledger.h"

/* The `cause` of an ERR_SETTINGS: a later definition has replaced this one. */
enum { JOB_DEFINITION_REPLACED = -1 };

/* This process's definition. A text has a line NAME=HASH for each setting that differs from its
 * default, so a release may add settings. */
struct job_definition {
    char *text;      /* has hashes of the files' contents; NULL = it wasn't read */
    uint64_t digest; /* of `text`; never 0 */
    int64_t since;   /* the topic had so many commits at the first look with this definition */

    /* A ledger that has stored no definition knows only the last start's settings. */
    char *by_settings;    /* our definition in that form */
    char *first;          /* that ledger's, once it is judged; else NULL */
    bool has_schema_file; /* so the settings don't show each change */
};

/* Reads the files. ERR_SETTINGS: one can't be read. job_definition_deinit follows in any case. */
MUST_CHECK bool job_definition_read(const struct config *config, struct job_definition *definition,
                                    struct err *err);
void job_definition_deinit(struct job_definition *definition); /* accepts zero */

/* A start reads the files again, and the settings not. ERR_RESTART: the files have changed. */
MUST_CHECK bool job_definition_check_files(const struct job_definition *definition,
                                           const struct config *config, struct err *err);

/* May a process with this definition go on with the ledger at `path`? Only reads that file.
 * `has_waited`: the topic had another definition at `since`. ERR_SETTINGS: it may not. */
MUST_CHECK bool job_definition_judge(struct job_definition *definition, const struct config *config,
                                     const char *path, bool has_waited, struct err *err);

/* Before a start stores its settings: keeps `first`, in case that start fails. */
MUST_CHECK bool job_definition_keep_first(const struct job_definition *definition,
                                          struct ledger *ledger, struct err *err);

/* Replaces the ledger's current definition with this one, in a transaction of its own. */
MUST_CHECK bool job_definition_store(const struct job_definition *definition, struct ledger *ledger,
                                     struct err *err);

/* Of the ledger's current definition; 0 = it has stored none. */
MUST_CHECK bool job_definition_find_digest(struct ledger *ledger, uint64_t *digest_out,
                                           struct err *err);

#endif
