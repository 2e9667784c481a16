/* Which release's results a ledger and its tables get. Releases have made different rows of the
 * same record. A table that one of them has filled goes on by that one's rules, so that its rows
 * are still found by their keys: oncesink-upgrade(7), "Tables of earlier releases".
 *
 * A scratch ledger answers as its file would. Main thread. */
#ifndef LEDGER_ORIGIN_H
#define LEDGER_ORIGIN_H

#include "ledger/ledger.h"

/* The release that worked with the ledger last before its origin was noted. The release that it
 * came from before that is ledger_identity()->upgraded_from. */
enum ledger_origin {
    ORIGIN_TODAY,
    ORIGIN_0_3,
    ORIGIN_0_2, /* or older */
};

MUST_CHECK bool ledger_origin(struct ledger *ledger, enum ledger_origin *origin_out,
                              struct err *err);

/* The ledger's origin, if the table was there then. ORIGIN_TODAY for one that was made later, or
 * was dropped and made again, or isn't there. `in_database`: it is a table of PostgreSQL, with its
 * name as in struct rows. The ledger doesn't see such a table go: ledger_origin_forget tells it. */
MUST_CHECK bool ledger_origin_of_table(struct ledger *ledger, const char *table, bool in_database,
                                       enum ledger_origin *origin_out, struct err *err);

/* The ledger came from 0.3 or an older release, and not by way of 0.4. */
MUST_CHECK bool ledger_origin_has_skipped_0_4(struct ledger *ledger, bool *has_out,
                                              struct err *err);

/* The kind of oncesink_state that has the job's rule for partitioned copies (table/compat.h). */
#define STATE_PARTITIONED_KEY "partitioned_key"

/* That rule's word, or else that of the release which has used the ledger last; "" = the ledger
 * doesn't tell. The caller frees it. */
MUST_CHECK bool ledger_origin_partitioned_key(struct ledger *ledger, char **word_out,
                                              struct err *err);

/* This kind of oncesink_state has a row if pipeline.json = auto means library. */
#define STATE_JSON "json"

/* [txn] Adds that row if the ledger needs it. `schema`: the one that it had before this upgrade. */
MUST_CHECK bool ledger_origin_note_json(struct ledger *ledger, int64_t schema, struct err *err);

/* [txn] The table is filled anew: from now on it has ORIGIN_TODAY. */
MUST_CHECK bool ledger_origin_forget(struct ledger *ledger, const char *table, bool in_database,
                                     struct err *err);

/* What the ledger knows of the database's old tables, as a JSON array; the caller frees it. The
 * job's row in the database keeps it, so that it isn't lost with the ledger. */
MUST_CHECK bool ledger_origin_export(struct ledger *ledger, char **json_out, struct err *err);

/* [txn] Gives a rebuilt ledger what the lost one has exported. `is_of_0_3`: release 0.3 has used
 * the lost one last, and `json` has the names of its tables. */
MUST_CHECK bool ledger_origin_import(struct ledger *ledger, const char *json, bool is_of_0_3,
                                     struct err *err);

#endif
