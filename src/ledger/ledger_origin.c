/* The origin is noted once, by the upgrade that passes schema/0020_origin.sql.
 *
 * A person may drop a table and make it again with sqlite3, and no row of ours would know. So each
 * table that is there gets a trigger which never fires: SQLite drops it with the table, and keeps
 * it when the table is renamed or gets columns. Virtual tables and those of the database can't have
 * that trigger. They are listed in oncesink_old_table.
 *
 * Release 0.4 has noted the origin in the same way. Later ones add SKIPPED_0_4 to that list. */
#include "ledger/ledger_origin.h"

#include "ledger/ledger_internal.h"

#include <assert.h>

/* No table of the database has this name: one with a blank is in double quotes. */
#define SKIPPED_0_4 "'without 0.4'"

/* ---- noting it ---- */

/* Release 0.3 kept the columns of the tables of output.table among the registries' answers. */
static const char LIST_SQL[] =
    "INSERT INTO main.oncesink_old_table (in_database, name) "
    "SELECT 1, " SKIPPED_0_4 " UNION ALL "
    "SELECT 1, path FROM main.oncesink_schema WHERE registry = 'postgresql' UNION ALL "
    "SELECT 0, name FROM pragma_table_list WHERE schema = 'main' AND type = 'virtual'";

/* No table has the column oncesink_origin, so no statement is slower for the trigger. */
static const char MARK_SQL[] =
    "SELECT group_concat(printf('CREATE TRIGGER main.\"oncesink_origin_%w\" "
    "AFTER UPDATE OF oncesink_origin ON \"%w\" "
    "BEGIN SELECT ''This table is from an earlier release: see oncesink-upgrade(7)''; END', "
    "name, name), ';') FROM pragma_table_list WHERE schema = 'main' AND type = 'table' "
    "AND name NOT GLOB 'oncesink_*' AND name NOT GLOB 'sqlite_*'";

bool ledger_origin_note(struct ledger *ledger, int64_t schema, struct err *err)
{
    assert(schema > 0 && schema < LEDGER_ORIGIN_SCHEMA);
    return ledger_run(ledger, err, "UPDATE main.oncesink_ledger SET origin = ?", schema) &&
           ledger_run(ledger, err, LIST_SQL) &&
           ledger_exec_made(ledger, ledger_rows(ledger, err, MARK_SQL), "note its tables", err);
}

/* With SQLite 3.40 the portable answers are the library's, and outlast its next upgrade. */
bool ledger_origin_note_json(struct ledger *ledger, int64_t schema, struct err *err)
{
    enum { SCHEMA_0_5 = 22 };

    return schema > SCHEMA_0_5 || sqlite3_libversion_number() < 3041000 ||
           ledger_run(ledger, err,
                      "INSERT INTO main.oncesink_state VALUES ('" STATE_JSON
                      "', '', 'library', 0)");
}

/* ---- asking for it ---- */

/* The parameters of both: ?1 is the table, ?2 is in_database. Only SQLite's names ignore case. */
#define ITS_TRIGGER                                                                                \
    "main.sqlite_schema WHERE type = 'trigger' AND name GLOB 'oncesink_origin_*' "                 \
    "AND tbl_name = ?1 COLLATE NOCASE AND NOT ?2"
#define ITS_ROW                                                                                    \
    "main.oncesink_old_table WHERE in_database = ?2 "                                              \
    "AND (name = ?1 OR (name = ?1 COLLATE NOCASE AND NOT ?2))"

bool ledger_origin(struct ledger *ledger, enum ledger_origin *origin_out, struct err *err)
{
    int64_t schema;

    if (!ledger_ask(ledger, &schema, err, "SELECT origin FROM main.oncesink_ledger")) {
        return false;
    }
    if (schema == 0) {
        *origin_out = ORIGIN_TODAY;
    } else if (schema <= LEDGER_SCHEMA_0_2) {
        *origin_out = ORIGIN_0_2;
    } else {
        *origin_out = ORIGIN_0_3;
    }
    return true;
}

bool ledger_origin_of_table(struct ledger *ledger, const char *table, bool in_database,
                            enum ledger_origin *origin_out, struct err *err)
{
    enum ledger_origin origin;
    bool is_old = false;

    if (!ledger_origin(ledger, &origin, err)) {
        return false;
    }
    /* This question reads SQLite's whole catalog. */
    if (origin != ORIGIN_TODAY &&
        !ledger_ask_if(ledger, &is_old, err,
                       "SELECT 1 FROM " ITS_TRIGGER " UNION SELECT 1 FROM " ITS_ROW, table,
                       in_database)) {
        return false;
    }
    *origin_out = is_old ? origin : ORIGIN_TODAY;
    return true;
}

bool ledger_origin_has_skipped_0_4(struct ledger *ledger, bool *has_out, struct err *err)
{
    return ledger_ask_if(ledger, has_out, err,
                         "SELECT 1 FROM main.oncesink_old_table "
                         "WHERE in_database AND name = " SKIPPED_0_4);
}

/* Releases 0.4 and 0.5 have the same schema. But in the definitions of the database's tables, 0.4
 * has put a blank before each colon. */
bool ledger_origin_partitioned_key(struct ledger *ledger, char **word_out, struct err *err)
{
    static const char SQL[] = "SELECT coalesce((SELECT value FROM main.oncesink_state "
                              "WHERE kind = '" STATE_PARTITIONED_KEY "'), "
                              "(SELECT CASE max(answer GLOB '{\"name\":*') WHEN 1 THEN 'record' "
                              "WHEN 0 THEN 'primary' END "
                              "FROM main.oncesink_schema WHERE registry = 'postgresql'), '')";

    return ledger_take_text(ledger, ledger_rows(ledger, err, SQL), word_out, err);
}

bool ledger_origin_forget(struct ledger *ledger, const char *table, bool in_database,
                          struct err *err)
{
    static const char DROP_SQL[] =
        "SELECT printf('DROP TRIGGER main.\"%w\"', name) FROM " ITS_TRIGGER;

    assert(ledger->in_transaction);
    return ledger_run(ledger, err, "DELETE FROM " ITS_ROW, table, in_database) &&
           ledger_exec_made(ledger, ledger_rows(ledger, err, DROP_SQL, table, in_database),
                            "forget a table's origin", err);
}

/* ---- for a ledger that is rebuilt ---- */

bool ledger_origin_export(struct ledger *ledger, char **json_out, struct err *err)
{
    return ledger_take_text(ledger,
                            ledger_rows(ledger, err,
                                        "SELECT json_group_array(name) "
                                        "FROM main.oncesink_old_table WHERE in_database"),
                            json_out, err);
}

/* Of the releases that have an origin, only 0.3 has filled tables of the database. */
bool ledger_origin_import(struct ledger *ledger, const char *json, bool is_of_0_3, struct err *err)
{
    assert(ledger->in_transaction);
    return ledger_run(ledger, err,
                      "REPLACE INTO main.oncesink_old_table SELECT 1, value FROM json_each(?1) "
                      "UNION SELECT 1, " SKIPPED_0_4 " WHERE ?2",
                      json, is_of_0_3) &&
           ledger_run(ledger, err,
                      "UPDATE main.oncesink_ledger SET origin = ? WHERE EXISTS "
                      "(SELECT 1 FROM main.oncesink_old_table WHERE name <> " SKIPPED_0_4 ")",
                      (int64_t)LEDGER_ORIGIN_SCHEMA - 1);
}
