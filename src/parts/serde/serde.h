/* Makes JSON of the records' bytes for SQL, and bytes of what SQL sends (value.format and the other
 * formats).
 *
 * A record keeps its own bytes beside the JSON. Set aside, it leaves with these, and so do a key
 * and a value that the SQL sends on unchanged, if input and output have the same format. All else
 * is encoded before the outbox is stored, so a later delivery has the same bytes.
 *
 * Schemas are asked for while the input is read, or between two runs of the SQL: never in a
 * transaction of the ledger. Main thread. */
#ifndef SERDE_H
#define SERDE_H

#include "sql/user_sql.h"
#include "runtime/runtime.h"

struct translator;

/* `runtime`: NULL = there is no job, and rows of `output` keep their text, which must fit all the
 * same. All are borrowed. *translator_out is NULL if all formats are plain. With `patience`, a
 * registry that is there is asked whether it takes the log-in. ERR_SETTINGS: it doesn't, or a
 * schema's file can't be used. */
MUST_CHECK bool translator_open(const struct config *config, struct ledger *ledger,
                                struct runtime *runtime, const struct patience *patience,
                                struct translator **translator_out, struct err *err);
void translator_close(struct translator *translator); /* accepts NULL */

/* SQL shall see the record at `index`, which is of `topic`. One that can't be read gets a fault
 * (records_translate). `patience` NULL: nobody is asked; ERR_TEMPORARY: the record stays as it is,
 * since the registry must be asked. Accepts NULL as translator. */
MUST_CHECK bool translator_read(struct translator *translator, struct records *records,
                                size_t index, const char *topic, const struct patience *patience,
                                struct err *err);

/* In place of translator_read, for a record that is JSON already, as a sample's may be. It gets the
 * types of a format that is the same for all records; a registry's tells none. Accepts NULL. */
void translator_give_types(struct translator *translator, struct records *records, size_t index);

/* Lets the rows of `output` become bytes in that run; once for a batch. Accepts NULL. */
void translator_join(struct translator *translator, struct user_sql_run *run);

/* The run before needs schemas that nobody has asked for yet: undo it, call translator_learn, and
 * run the SQL again. Accepts NULL. */
bool translator_lacks(const struct translator *translator);
MUST_CHECK bool translator_learn(struct translator *translator, const struct patience *patience,
                                 struct err *err);

#endif
