/* The stored forms of tables (table_form.h), which the view oncesink_table_forms shows. Only
 * the upgrade gives a table one. A scratch ledger answers as its file would. Main thread. */
#ifndef LEDGER_FORM_H
#define LEDGER_FORM_H

#include "ledger/ledger.h"
#include "table/def/table_form.h"

/* The table's form. A table of the ledger keeps it when it is renamed, and loses it when it is
 * dropped. `in_database`: it is a table of PostgreSQL, with its name as in struct rows. The ledger
 * doesn't see such a table go: ledger_form_forget tells it. */
MUST_CHECK bool ledger_form_find(struct ledger *ledger, const char *table, bool in_database,
                                 unsigned *form_out, struct err *err);

/* [txn] The table is filled anew, so it has no form from now on. */
MUST_CHECK bool ledger_form_forget(struct ledger *ledger, const char *table, bool in_database,
                                   struct err *err);

/* The forms of PostgreSQL's tables, as in {"orders":"raw-keys"}; the caller frees them. The job's
 * row in the database keeps them, so that they aren't lost with the ledger. */
MUST_CHECK bool ledger_form_export(struct ledger *ledger, char **json_out, struct err *err);

/* [txn] Gives a rebuilt ledger what the lost one has exported. */
MUST_CHECK bool ledger_form_import(struct ledger *ledger, const char *json, struct err *err);

/* The job's rule for partitioned copies; PARTITIONED_KEY_AUTO = the ledger has none. */
MUST_CHECK bool ledger_form_partitioned_key(struct ledger *ledger, enum partitioned_key *key_out,
                                            struct err *err);

#endif
