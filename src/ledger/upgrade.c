/* Releases have made different rows of the same record. A table that one of them has filled must go
 * on in the same way, so it gets a form (table_form.h). This runs once, in the transaction of
 * the migration.
 *
 * Which tables are old? In a ledger of 0.3 or before, all. Releases 0.4 to 0.8 have noted them:
 *
 * - oncesink_ledger.origin has the ledger's last schema before 0.4.
 * - oncesink_ledger.upgraded_from is set if 0.1 or 0.2 has used the ledger.
 * - Each old table of the ledger has a trigger oncesink_origin_*.
 * - oncesink_old_table lists the old virtual tables, and the old tables of PostgreSQL.
 * - Its row 'without 0.4' is no table. That row means that 0.4 has never used these tables.
 *
 * Since 0.5, the job's row in PostgreSQL has had that list as `old_tables`. */
#include "ledger/upgrade.h"

#include "base/mem.h"
#include "base/strbuf.h"
#include "formats/json_writer.h"
#include "ledger/ledger_internal.h"
#include "ledger/ledger_state.h"

#include <stdlib.h>
#include <string.h>
#include <yyjson.h>

enum { SCHEMA_0_2 = 12, SCHEMA_0_3 = 19, SCHEMA_0_5 = 22 };

#define FORM_0_2 "keeps-envelope whole-key short-numbers untyped raw-times own-identity"
#define FORM_0_3 "raw-keys raw-times own-identity"

/* Release 0.4 gave these up also in old tables. A table that it has used stays so. */
#define FORM_WITHOUT_0_4 " raw-values parsed-key deleted-field"

/* Release 0.3 wrote its own keys into the tables of 0.2. */
#define FORM_0_3_AFTER_0_2 " mixed-keys"

#define WITHOUT_0_4 "without 0.4"

/* ---- the forms of a ledger's tables ---- */

/* ?1 is the form. ?2: all tables are old. Release 0.3 kept the columns of PostgreSQL's tables among
 * the registries' answers. */
static const char LISTED_SQL[] =
    "REPLACE INTO oncesink_state "
    "SELECT iif(in_database, 'database_form', 'form'), name, ?1, 0 FROM oncesink_old_table "
    "WHERE NOT (in_database AND name = '" WITHOUT_0_4 "') UNION ALL "
    "SELECT 'database_form', path, ?1, 0 FROM oncesink_schema "
    "WHERE ?2 AND registry = 'postgresql' UNION ALL "
    "SELECT 'form', name, ?1, 0 FROM pragma_table_list "
    "WHERE ?2 AND schema = 'main' AND type = 'virtual'";

/* The same parameters. No table has the column oncesink_form, so the trigger slows no statement. */
static const char TRIGGERS_SQL[] =
    "WITH old AS (SELECT tbl_name AS name, printf('DROP TRIGGER main.\"%w\";', name) AS first "
    "FROM sqlite_schema WHERE type = 'trigger' AND name GLOB 'oncesink_origin_*' UNION ALL "
    "SELECT name, '' FROM pragma_table_list WHERE ?2 AND schema = 'main' AND type = 'table' "
    "AND name NOT GLOB 'oncesink_*' AND name NOT GLOB 'sqlite_*') "
    "SELECT group_concat(printf('%s CREATE TRIGGER main.\"oncesink_form_%w\" "
    "AFTER UPDATE OF oncesink_form ON \"%w\" BEGIN SELECT %Q; END', first, name, name, ?1), ';') "
    "FROM old";

static bool upgrade_forms(struct ledger *ledger, int64_t schema, struct err *err)
{
    const bool are_all_old = schema <= SCHEMA_0_3;
    int64_t origin = schema;
    bool is_without_0_4 = true;
    bool has_had_0_2;
    char *form;
    bool ok;

    if (!are_all_old &&
        (!ledger_ask(ledger, &origin, err, "SELECT origin FROM oncesink_ledger") ||
         !ledger_ask_if(ledger, &is_without_0_4, err,
                        "SELECT 1 FROM oncesink_old_table WHERE in_database AND name = ?",
                        WITHOUT_0_4))) {
        return false;
    }
    if (origin == 0) {
        return true;
    }
    if (!ledger_ask_if(ledger, &has_had_0_2, err, "SELECT upgraded_from FROM oncesink_ledger")) {
        return false;
    }
    form = mem_print("%s%s%s", origin <= SCHEMA_0_2 ? FORM_0_2 : FORM_0_3,
                     is_without_0_4 ? FORM_WITHOUT_0_4 : "",
                     origin > SCHEMA_0_2 && has_had_0_2 ? FORM_0_3_AFTER_0_2 : "");
    ok = ledger_run(ledger, err, LISTED_SQL, form, are_all_old) &&
         ledger_exec_made(ledger, ledger_rows(ledger, err, TRIGGERS_SQL, form, are_all_old),
                          "store the forms of its tables", err);
    free(form);
    return ok;
}

/* Release 0.8 knew the types of events only in a table of --append that had its comment. */
#define APPENDED_SQL                                                                               \
    "WITH defined AS (SELECT name, 0 AS in_database, sql AS text FROM sqlite_schema "              \
    "WHERE type = 'table' AND NOT instr(sql, 'oncesink: rules of 0.8') UNION ALL "                 \
    "SELECT path, 1, answer FROM oncesink_schema "                                                 \
    "WHERE registry = 'postgresql' AND NOT instr(answer, '\"of_0_8\":true')), "                    \
    "old AS (SELECT name, in_database, trim(iif(instr(text, 'kafka_schema'), 'schema-field', '') " \
    "|| iif(EXISTS (SELECT 1 FROM oncesink_setting WHERE name = 'value.format' AND "               \
    "(value GLOB 'avro*' OR value GLOB 'registry*')), ' untyped-unions', '')) AS form "            \
    "FROM defined WHERE instr(text, 'kafka_raw') OR instr(text, 'kafka_value')) "

static bool upgrade_appended(struct ledger *ledger, struct err *err)
{
    static const char DATABASE_SQL[] =
        APPENDED_SQL "INSERT INTO oncesink_state SELECT 'database_form', name, form, 0 FROM old "
                     "WHERE in_database AND form <> '' "
                     "ON CONFLICT DO UPDATE SET value = value || ' ' || excluded.value";
    static const char LEDGER_SQL[] =
        APPENDED_SQL "SELECT group_concat(printf('CREATE TRIGGER main.\"oncesink_form_%w append\" "
                     "AFTER UPDATE OF oncesink_form ON \"%w\" BEGIN SELECT %Q; END', "
                     "name, name, form), ';') FROM old WHERE NOT in_database AND form <> ''";
    bool appends = false;

    return ledger_ask_if(ledger, &appends, err,
                         "SELECT 1 FROM oncesink_setting "
                         "WHERE name = 'output.table.rules' AND value = 'append'") &&
           (!appends || (ledger_run(ledger, err, DATABASE_SQL) &&
                         ledger_exec_made(ledger, ledger_rows(ledger, err, LEDGER_SQL),
                                          "store the forms of its tables", err)));
}

/* ---- what else a release has left ---- */

/* In a partitioned copy, 0.4 found a row by the whole primary key, and 0.5 by the record's key.
 * Neither stored its rule, and both have the same schema. But in the definitions of PostgreSQL's
 * tables, 0.4 has put a blank before each colon. */
static const char PARTITIONED_SQL[] =
    "INSERT OR IGNORE INTO oncesink_state SELECT '" STATE_PARTITIONED_KEY "', '', "
    "iif(max(answer GLOB '{\"name\":*'), 'record', 'primary'), 0 "
    "FROM oncesink_schema WHERE registry = 'postgresql' GROUP BY registry";

/* Release 0.3 couldn't retry a refused row, and advised to send its record again. So the table may
 * have the row. Only rows of 0.3 lack an error_position. */
static const char REFUSED_SQL[] =
    "UPDATE oncesink_database SET unsure_until = max(unsure_until, (SELECT ifnull(max(batch), 0) "
    "FROM oncesink_refused_row WHERE error_position IS NULL AND retry IS NULL "
    "AND (row IS NOT NULL OR record_timestamp_ms IS NOT NULL)))";

/* Up to 0.5, the SQL's JSON functions were the library's. With SQLite 3.40 those answers are the
 * portable ones, which outlast the library's next upgrade. */
static bool upgrade_json(struct ledger *ledger, int64_t schema, struct err *err)
{
    return schema > SCHEMA_0_5 || sqlite3_libversion_number() < 3041000 ||
           ledger_run(ledger, err,
                      "INSERT INTO oncesink_state VALUES ('" STATE_JSON "', '', 'library', 0)");
}

bool upgrade_ledger(struct ledger *ledger, int64_t schema, struct err *err)
{
    return upgrade_forms(ledger, schema, err) && upgrade_appended(ledger, err) &&
           ledger_run(ledger, err, PARTITIONED_SQL) && ledger_run(ledger, err, REFUSED_SQL) &&
           upgrade_json(ledger, schema, err);
}

/* ---- the job's row in PostgreSQL ---- */

/* Of the releases with forms, only 0.3 has filled tables of PostgreSQL. */
static char *upgrade_list_forms(const struct strlist *tables, bool is_without_0_4)
{
    struct buffer json = {0};

    strbuf_add(&json, "{");
    for (size_t i = 0; i < tables->count; i++) {
        if (strcmp(tables->items[i], WITHOUT_0_4) != 0) {
            strbuf_add(&json, "%s", json.size > 1 ? "," : "");
            json_put_string(&json, tables->items[i], strlen(tables->items[i]));
            strbuf_add(&json, ":\"" FORM_0_3 "%s\"", is_without_0_4 ? FORM_WITHOUT_0_4 : "");
        }
    }
    strbuf_add(&json, "}");
    return strbuf_take(&json);
}

bool upgrade_job_row(const char *item, const struct strlist *tables, char **forms_out,
                     struct err *err)
{
    yyjson_doc *doc = yyjson_read(item, strlen(item), 0);
    yyjson_val *root = yyjson_doc_get_root(doc);
    yyjson_val *forms = yyjson_obj_get(root, "forms");
    yyjson_val *old_tables = yyjson_obj_get(root, "old_tables");
    struct strlist listed = {0};
    bool ok = true;

    for (size_t i = 0; i < yyjson_arr_size(old_tables); i++) {
        const char *name = yyjson_get_str(yyjson_arr_get(old_tables, i));

        strlist_add(&listed, mem_text(name != NULL ? name : ""));
    }
    if (forms != NULL) {
        *forms_out = yyjson_val_write(forms, 0, NULL);
    } else if (old_tables != NULL) {
        *forms_out = upgrade_list_forms(&listed, strlist_has(&listed, WITHOUT_0_4));
    } else if (yyjson_obj_get(root, "began") == NULL) { /* 0.3 */
        *forms_out = upgrade_list_forms(tables, true);
    } else {
        ok = err_set(
            err, ERR_DECISION, 0,
            "The job can't determine whether Oncesink 0.3 began to fill its tables, and assumes "
            "that 0.3 didn't. If 0.3 never ran this job, do nothing. Otherwise keys that are times "
            "or decimals in a text column will no longer match their rows: restore a backup of the "
            "ledger and run the command reconcile, or empty the tables and fill them again.");
    }
    strlist_deinit(&listed);
    yyjson_doc_free(doc);
    return ok;
}
