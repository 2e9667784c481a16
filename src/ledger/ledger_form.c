/* schema/0030_forms.sql tells where a form is stored. Only SQLite's names ignore case. */
#include "ledger/ledger_form.h"

#include "ledger/ledger_internal.h"
#include "ledger/ledger_state.h"

#include <assert.h>
#include <stdlib.h>

bool ledger_form_find(struct ledger *ledger, const char *table, bool in_database,
                      unsigned *form_out, struct err *err)
{
    sqlite3_stmt *row = ledger_rows(ledger, err,
                                    "SELECT form FROM main.oncesink_table_forms "
                                    "WHERE in_database = ?2 AND name = ?1 COLLATE NOCASE "
                                    "AND (name = ?1 OR NOT ?2)",
                                    table, in_database);
    bool ok = true;

    *form_out = 0;
    while (ledger_next(ledger, row, &ok, err)) {
        unsigned form = 0;

        ok = table_form_parse(ledger_text(row, 0), &form) ||
             ledger_damaged(ledger, err, "a form in oncesink_table_forms");
        *form_out |= form;
    }
    return ok;
}

bool ledger_form_forget(struct ledger *ledger, const char *table, bool in_database, struct err *err)
{
    static const char DROP_SQL[] =
        "SELECT group_concat(printf('DROP TRIGGER main.\"%w\"', name), ';') "
        "FROM main.sqlite_schema "
        "WHERE type = 'trigger' AND name GLOB 'oncesink_form_*' AND tbl_name = ? COLLATE NOCASE";

    assert(ledger->in_transaction);
    if (in_database) {
        return ledger_run(
            ledger, err,
            "DELETE FROM main.oncesink_state WHERE kind = 'database_form' AND name = ?", table);
    }
    return ledger_run(
               ledger, err,
               "DELETE FROM main.oncesink_state WHERE kind = 'form' AND name = ? COLLATE NOCASE",
               table) &&
           ledger_exec_made(ledger, ledger_rows(ledger, err, DROP_SQL, table),
                            "forget a table's form", err);
}

bool ledger_form_export(struct ledger *ledger, char **json_out, struct err *err)
{
    sqlite3_stmt *row = ledger_rows(ledger, err,
                                    "SELECT json_group_object(name, value) "
                                    "FROM main.oncesink_state WHERE kind = 'database_form'");

    return ledger_take_text(ledger, row, json_out, err);
}

bool ledger_form_import(struct ledger *ledger, const char *json, struct err *err)
{
    assert(ledger->in_transaction);
    return ledger_run(
        ledger, err,
        "REPLACE INTO main.oncesink_state SELECT 'database_form', key, value, 0 FROM json_each(?)",
        json);
}

bool ledger_form_partitioned_key(struct ledger *ledger, enum partitioned_key *key_out,
                                 struct err *err)
{
    char *word = NULL;
    bool ok = ledger_state_find(ledger, STATE_PARTITIONED_KEY, "", &word, err);

    *key_out = table_form_partitioned_key(word != NULL ? word : "");
    free(word);
    return ok;
}
