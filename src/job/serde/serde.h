/* Deserializes records to JSON for the SQL or output.table, and serializes what the SQL sends
 * (value.format and the other formats).
 *
 * A record keeps its raw bytes beside the JSON. Its dead letter has these bytes, and so do a key
 * and a value that the SQL sends on unchanged, if input and output have the same format. All else
 * is encoded before the outbox is stored, so a later delivery has the same bytes.
 *
 * Schemas are asked for while the input is read, or between two runs of the SQL: never in a
 * transaction of the ledger. Main thread. */
#ifndef SERDE_H
#define SERDE_H

#include "job/runtime/runtime.h"
#include "ledger/ledger.h"
#include "protocol/batch_run.h"

struct serde;

/* `runtime`: NULL = there is no job, and rows of `output` keep their text, which must fit all the
 * same. All are borrowed. *serde_out is NULL if all formats are plain. With `patience`, a
 * registry that is there is asked whether it takes the log-in. ERR_SETTINGS: it doesn't, or a
 * schema's file can't be used. */
MUST_CHECK bool serde_open(const struct config *config, struct ledger *ledger,
                           struct runtime *runtime, const struct patience *patience,
                           struct serde **serde_out, struct err *err);
void serde_close(struct serde *serde); /* accepts NULL */

/* Decodes the record at `index`, which is of `topic`. One that can't be read gets a fault
 * (records_translate). `patience` NULL: nobody is asked; ERR_TEMPORARY: the record stays as it is,
 * since the registry must be asked. Accepts NULL as `serde`. */
MUST_CHECK bool serde_read(struct serde *serde, struct records *records, size_t index,
                           const char *topic, const struct patience *patience, struct err *err);

/* In place of serde_read, for a record that is JSON already, as a sample's may be. It gets the
 * types of a format that is the same for all records; a registry's tells none. Accepts NULL. */
void serde_give_types(struct serde *serde, struct records *records, size_t index);

/* Lets the rows of `output` become bytes in that run; once for a batch. Accepts NULL. */
void serde_join(struct serde *serde, struct batch_run *run);

/* The run before needs schemas that nobody has asked for yet: undo it, call serde_learn, and
 * run the SQL again. Accepts NULL. */
bool serde_needs_schemas(const struct serde *serde);
MUST_CHECK bool serde_learn(struct serde *serde, const struct patience *patience, struct err *err);

#endif
