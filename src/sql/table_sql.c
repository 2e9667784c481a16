/* What the SQL of output.table says about a table's rows: where a column's value comes from, and
 * how the rows are written (user_sql_fill.c puts it together). It reads `batch_changes`. */
#include "sql/user_sql_internal.h"

#include <string.h>
#include <strings.h>
#include <yyjson.h>

/* ---- what the definition doesn't say of itself ---- */

/* A table in the file. PRAGMAs would find `batch`, too, and connect to it. */
static const char IS_THERE_SQL[] =
    "SELECT EXISTS (SELECT 1 FROM sqlite_schema WHERE type = 'table' "
    "AND name = ? COLLATE NOCASE)";

static const char UNIQUE_SQL[] = "SELECT EXISTS (SELECT 1 FROM pragma_index_list(?) WHERE "
                                 "\"unique\" AND origin <> 'pk')";

/* Both are there: which of two records of a key is newer can be told between batches, too. */
static const char ORIGIN_SQL[] = "SELECT count(*) = 2 FROM pragma_table_info(?) WHERE pk = 0 AND "
                                 "lower(name) IN ('kafka_partition', 'kafka_timestamp')";

static const char TOPIC_SQL[] =
    "SELECT count(*) FROM pragma_table_info(?) WHERE pk = 0 AND lower(name) = 'kafka_topic'";

/* The first keys that begin as a JSON object, and the name of their column. */
static const char KEYS_SQL[] =
    "SELECT printf('SELECT \"%w\", %Q FROM \"%w\" WHERE \"%w\" >= ''{'' AND \"%w\" < ''|'' LIMIT "
    "100', name, name, ?1, name, name) FROM pragma_table_info(?1) WHERE pk = 1";

static sqlite3_stmt *table_ask(sqlite3 *db, const char *sql, const char *table)
{
    sqlite3_stmt *row = NULL;

    if (sqlite3_prepare_v2(db, sql, -1, &row, NULL) == SQLITE_OK &&
        (sqlite3_bind_parameter_count(row) == 0 ||
         sqlite3_bind_text(row, 1, table, -1, SQLITE_STATIC) == SQLITE_OK) &&
        sqlite3_step(row) == SQLITE_ROW) {
        return row;
    }
    sqlite3_finalize(row);
    return NULL;
}

/* False: no, or there is no such table. */
static bool table_tells(sqlite3 *db, const char *sql, const char *table)
{
    sqlite3_stmt *row = table_ask(db, sql, table);
    bool yes = row != NULL && sqlite3_column_int(row, 0) != 0;

    sqlite3_finalize(row);
    return yes;
}

static bool has_field(const char *json, const char *name)
{
    yyjson_doc *doc = yyjson_read(json, strlen(json), 0);
    bool yes = yyjson_obj_get(yyjson_doc_get_root(doc), name) != NULL;

    yyjson_doc_free(doc);
    return yes;
}

/* Versions before key_field() wrote the whole key, such as {"id":1}. */
static bool has_whole_keys(sqlite3 *db, const char *table)
{
    sqlite3_stmt *made = table_ask(db, KEYS_SQL, table);
    sqlite3_stmt *keys =
        made == NULL ? NULL : table_ask(db, (const char *)sqlite3_column_text(made, 0), table);
    bool yes = false;

    for (bool row = keys != NULL; row && !yes; row = sqlite3_step(keys) == SQLITE_ROW) {
        yes = has_field(ledger_text(keys, 0), ledger_text(keys, 1));
    }
    sqlite3_finalize(keys);
    sqlite3_finalize(made);
    return yes;
}

static bool makes_unique_index(const char *text)
{
    struct sql_piece statement;

    while (statement = sql_statement(&text), statement.at < statement.end) {
        const char *at = statement.at;

        (void)sql_token(&at); /* CREATE */
        if (sql_is(sql_token(&at), "UNIQUE")) {
            return true;
        }
    }
    return false;
}

void table_facts_read(struct ledger *ledger, const char *text, sqlite3 *defined, const char *table,
                      struct table_facts *facts_out)
{
    bool is_there = ledger != NULL && table_tells(ledger->db, IS_THERE_SQL, table);

    *facts_out = (struct table_facts){
        .is_unique = makes_unique_index(text) || table_tells(defined, UNIQUE_SQL, table) ||
                     (is_there && table_tells(ledger->db, UNIQUE_SQL, table)),
        .has_whole_keys = is_there && has_whole_keys(ledger->db, table),
        .has_origin = table_tells(defined, ORIGIN_SQL, table),
        .has_topic = table_tells(defined, TOPIC_SQL, table),
    };
}

/* ---- columns ---- */

/* SQLite's rule for the affinity TEXT. */
static bool is_text(const char *type)
{
    return strstr(type, "INT") == NULL &&
           (strstr(type, "CHAR") != NULL || strstr(type, "CLOB") != NULL ||
            strstr(type, "TEXT") != NULL);
}

char *table_source(const struct table_facts *facts, const char *name, const char *type,
                   bool is_field, char *plain)
{
    bool of_key = strncmp(plain, "key", 3) == 0;
    char *source;

    if (!is_field && !of_key && strcmp(plain, "value") != 0) {
        return plain; /* topic, partition, offset, timestamp */
    }
    if (!is_field && (strncasecmp(name, "kafka_", 6) == 0 || facts->has_whole_keys)) {
        source = sqlite3_mprintf("kafka_%s", plain);
    } else if (!is_field) {
        source = sqlite3_mprintf("key_field(key, %Q)", name);
    } else {
        source = is_text(type) ? sqlite3_mprintf("field(%s, %Q)", of_key ? "key" : "value", name)
                               : sqlite3_mprintf("%s", plain);
        if (!of_key && user_sql_is_envelope_name(name, strlen(name))) {
            /* The row's own field counts, even if it is null. */
            char *of_envelope = is_text(type) ? sqlite3_mprintf("field(kafka_value, %Q)", name)
                                              : sqlite3_mprintf("kafka_%s", plain);

            source = sqlite3_mprintf("iif(json_type(value, '$.%q') IS NULL, %z, %z)", name,
                                     of_envelope, source);
        }
    }
    sqlite3_free(plain);
    return source;
}

/* ---- rows ---- */

/* With a further UNIQUE, a value may go from row to row within a batch. So each record is written
 * then, and else only the last one of each key. */
void table_add_insert(sqlite3_str *sql, const struct table_facts *facts,
                      const struct table_insert *insert)
{
    const char *and = insert->where[0] == '\0' ? " WHERE" : " AND";
    char *row = sqlite3_mprintf(insert->keys > 1 ? "json_array(%s)" : "%s", insert->key_values);

    sqlite3_str_appendf(
        sql,
        "-- The others write their rows, the newest last, unless a later record deletes the row.\n"
        "INSERT INTO %s (%s)\nSELECT %s\nFROM batch_changes\n"
        "LEFT JOIN (SELECT %s AS deleted, max(rowid) AS until\n"
        "           FROM batch_changes%s%s value IS NULL GROUP BY 1) ON deleted = %s\n"
        "%s%s value IS NOT NULL%s AND batch_changes.rowid > ifnull(until, -1)\n"
        "ON CONFLICT (%s) DO %s%s",
        insert->table, insert->names, insert->values, row, insert->where, and, row,
        insert->where[0] == '\0' ? "" : insert->where + 1, insert->where[0] == '\0' ? "WHERE" : and,
        facts->is_unique ? "" : " AND is_last", insert->key_names,
        insert->updates == NULL ? "NOTHING" : "UPDATE SET ",
        insert->updates == NULL ? "" : insert->updates);
    if (facts->has_origin) {
        sqlite3_str_appendf(
            sql,
            "\nWHERE excluded.kafka_timestamp >= %s.kafka_timestamp\n"
            "    OR (excluded.kafka_partition = %s.kafka_partition%s%s%s)",
            insert->table, insert->table, facts->has_topic ? " AND excluded.kafka_topic = " : "",
            facts->has_topic ? insert->table : "", facts->has_topic ? ".kafka_topic" : "");
    }
    sqlite3_str_appendall(sql, ";\n");
    sqlite3_free(row);
}
