/* A source in MySQL or MariaDB (diff_source.h): the server, and its catalog. A database of MySQL
 * counts as a schema, since one connector may read several.
 *
 * The catalog is asked table by table. A query for a whole database may open all its tables, and
 * warns of each broken view. */
#include "recover/compare/diff_internal.h"

#include "base/count.h"
#include "base/hash.h"
#include "base/strbuf.h"
#include "base/text.h"
#include "recover/compare/mysql_client.h"

#include <inttypes.h>
#include <strings.h>

enum { ANSWER_BYTES_MAX = 6 << 20, LOCK_TRIES = 3 };

/* MySQL's numbers of errors. */
enum {
    DATABASE_DENIED = 1044,
    NO_DATABASE = 1049,
    TABLE_DENIED = 1142,
    COLUMN_DENIED = 1143,
    NO_TABLE = 1146,
};

static const char FILE_LETTERS[] =
    "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-";

static const char UNNAMED[] =
    "no event has named its source table. The topic may be missing or empty: check input.topics. "
    "Start the job with source.database. Flattened events "
    "need the __debezium headers of a recent connector, this setting there, and then a new event: "
    "transforms.NAME.add.fields=op,db,table,source.ts_ms,source.snapshot,source.file,source.pos "
    "(with a table that has no key, first read oncesink-debezium(7), Flattened events)";

/* ---- the server ---- */

/* V12, the source without xmin: one address may lead to several servers. */
static bool my_source_ask_facts(struct diff *diff, struct err *err)
{
    enum { DATABASE, IDENTITY, NOW, IS_READ_ONLY };
    struct mysql_client *client = diff->mysql;
    struct server_facts *facts = &diff->source;
    char *sql = mem_print(
        "SELECT database(), concat_ws(' ', @@global.server_id, @@port, @@hostname, @@%s), "
        "ceil(unix_timestamp(now(6)) * 1000), "
        "concat(@@read_only) NOT IN ('0', 'OFF')",
        mysql_client_is_mariadb(client) ? "datadir" : "server_uuid");
    const char *identity;

    if (!mysql_client_run(client, sql, ANSWER_BYTES_MAX, err)) {
        return false;
    }
    identity = mysql_client_row_count(client) == 1 ? mysql_client_text(client, 0, IDENTITY) : NULL;
    if (identity == NULL || (facts->identity[0] != '\0' &&
                             strncmp(facts->identity, identity, SERVER_TEXT_SIZE - 1) != 0)) {
        mysql_client_disconnect(client);
        return err_set(err, ERR_TEMPORARY, 0,
                       "the address in source.database now leads to another server than at the "
                       "start of this command, perhaps because of a proxy or a failover. Try "
                       "again, with an address that leads to one server only");
    }
    snprintf(facts->identity, SERVER_TEXT_SIZE, "%s", identity);
    snprintf(facts->database, SERVER_TEXT_SIZE, "%s", mysql_client_text(client, 0, DATABASE));
    snprintf(facts->name, SERVER_TEXT_SIZE, "%s", mysql_client_name(client));
    facts->now_ms = mysql_client_number(client, 0, NOW);
    facts->is_replica |= mysql_client_number(client, 0, IS_READ_ONLY) != 0;
    return true;
}

static bool my_source_reach(struct diff *diff, struct err *err)
{
    return mysql_client_is_connected(diff->mysql) ||
           (mysql_client_connect(diff->mysql, err) && my_source_ask_facts(diff, err));
}

bool diff_mysql_run(struct diff *diff, char *sql, struct err *err)
{
    struct err trouble;
    int tries = 0;
    bool ok;

    do {
        ok = my_source_reach(diff, &trouble) &&
             mysql_client_run(diff->mysql, mem_text(sql), ANSWER_BYTES_MAX, &trouble);
    } while (!ok && ++tries < LOCK_TRIES &&
             mysql_client_limit_met(diff->mysql) == MYSQL_LIMIT_LOCK);
    if (!ok) {
        *err = trouble;
    }
    free(sql);
    return ok;
}

/* A replica needn't be read-only, and a primary may be, to stop the writes. Only a privileged user
 * learns which it is; MariaDB tells others of a replica that runs. A stopped channel counts, too:
 * a promoted primary that has kept its channel looks like a replica that is behind. */
static bool my_source_check_replica(struct diff *diff, struct err *err)
{
    static const char RUNNING_SQL[] =
        "SHOW GLOBAL STATUS WHERE variable_name = 'Slaves_running' AND value <> '0'";
    const struct mysql_client *client = diff->mysql;
    const bool is_mariadb = mysql_client_is_mariadb(client);
    struct err denied;
    const bool is_known = diff_mysql_run(
        diff, mem_text(is_mariadb ? "SHOW ALL SLAVES STATUS" : "SHOW REPLICA STATUS"), &denied);
    const bool has_primary =
        (is_known || (is_mariadb && diff_mysql_run(diff, mem_text(RUNNING_SQL), &denied))) &&
        mysql_client_row_count(client) > 0;
    char *channel;

    diff->source.is_replica |= has_primary;
    if (!diff->options.is_for_repair || !(is_known ? has_primary : diff->source.is_replica)) {
        return true;
    }
    if (!is_known) {
        return err_set(err, ERR_DECISION, 0,
                       "source.database is a replica or read-only, %s, so its rows may be older "
                       "than the copy's. Name the primary for a repair. If this is the primary, "
                       "grant %s to the user, so that repair can verify that",
                       mysql_client_name(client),
                       is_mariadb ? "SLAVE MONITOR" : "REPLICATION CLIENT");
    }
    channel = is_mariadb ? strbuf_quote(mysql_client_text(client, 0, 0), '\'') : mem_text("");
    err_set(err, ERR_DECISION, 0,
            "source.database has a replication channel, %s, so its rows may be older than the "
            "copy's. Name the primary for a repair. If this server has become the primary, remove "
            "its old channel: RESET REPLICA %s%sALL",
            mysql_client_name(client), channel, is_mariadb ? " " : "");
    free(channel);
    return false;
}

/* With other values, Debezium skips events or gets only a part of a row. The rows can be compared
 * and repaired all the same. A variable that the server lacks does no harm. */
static bool my_source_check_log(struct diff *diff, struct err *err)
{
    static const char *const NEEDED[][2] = {{"binlog_format", "ROW"},
                                            {"binlog_row_image", "FULL"},
                                            {"binlog_row_value_options", ""},
                                            {"log_bin_compress", "OFF"}};

    for (size_t i = 0; i < COUNT(NEEDED); i++) {
        if (!diff_mysql_run(diff, mem_print("SHOW GLOBAL VARIABLES LIKE '%s'", NEEDED[i][0]),
                            err)) {
            return diff_fail(diff, IN_SOURCE, err);
        }
        if (mysql_client_row_count(diff->mysql) == 1 &&
            strcmp(mysql_client_text(diff->mysql, 0, 1), NEEDED[i][1]) != 0) {
            strbuf_list(&diff->log_statements, " ", "SET GLOBAL %s = '%s';", NEEDED[i][0],
                        NEEDED[i][1]);
        }
    }
    return true;
}

bool diff_source_has_event(struct diff *diff, const char *file, int64_t position, int64_t server_id)
{
    enum { POSITION = 1, TYPE };
    const struct mysql_client *client = diff->mysql;
    struct err ignored;

    /* A clone has the log of its original. The identity begins with the server's id. */
    if ((server_id != 0 && strtoll(diff->source.identity, NULL, 10) != server_id) ||
        file[strspn(file, FILE_LETTERS)] != '\0' ||
        !diff_mysql_run(
            diff, mem_print("SHOW BINLOG EVENTS IN '%s' FROM %" PRId64 " LIMIT 1", file, position),
            &ignored)) {
        return false;
    }
    return mysql_client_row_count(client) == 1 &&
           mysql_client_number(client, 0, POSITION) == position &&
           (strstr(mysql_client_text(client, 0, TYPE), "_rows") != NULL ||
            strcmp(mysql_client_text(client, 0, TYPE), "Transaction_payload") == 0);
}

/* ---- the job's tables ---- */

static const char *my_source_schema_of(const struct diff *diff, const struct source_table *table)
{
    return table->db[0] != '\0' ? table->db : diff->source.database;
}

static char *my_source_sql_name(const char *schema, const char *table)
{
    char *first = schema == NULL ? mem_text("") : strbuf_quote(schema, '`');
    char *second = strbuf_quote(table, '`');
    char *name = mem_print("%s%s%s", first, schema == NULL ? "" : ".", second);

    free(first);
    free(second);
    return name;
}

/* MySQL shows no ids of tables. */
static int64_t my_table_id(const char *sql_name)
{
    return (int64_t)(hash_bytes(sql_name, strlen(sql_name)) | 1);
}

static bool error_is_denial(const struct err *err)
{
    return err->cause == DATABASE_DENIED || err->cause == TABLE_DENIED ||
           err->cause == COLUMN_DENIED;
}

/* With grants for single columns, the catalog hides the others. The first statement needs SELECT
 * for each visible column, and the second one a grant for the table. */
static bool my_table_ask_relation(struct diff *diff, const char *name, struct relation *relation,
                                  struct err *err)
{
    struct err trouble;
    bool is_shown = diff_mysql_run(diff, mem_print("SELECT * FROM %s LIMIT 0", name), &trouble) &&
                    diff_mysql_run(diff, mem_print("SHOW CREATE TABLE %s", name), &trouble);
    bool is_denied = !is_shown && error_is_denial(&trouble);

    if (!is_shown && !is_denied && trouble.cause != NO_TABLE && trouble.cause != NO_DATABASE) {
        *err = trouble;
        return err_wrap(err, "%s", name);
    }
    *relation = (struct relation){.id = is_shown || is_denied ? my_table_id(name) : 0,
                                  .enums = mem_text(""),
                                  .unlisted = mem_text(""),
                                  .is_denied = is_denied};
    mysql_table_read_statement(is_shown ? mysql_client_text(diff->mysql, 0, 1) : "", relation);
    return true;
}

static bool my_source_ask_relations(struct diff *diff, enum table_side side, char *const *names,
                                    size_t count, struct relation *relations_out, struct err *err)
{
    bool ok = my_source_reach(diff, err) && my_source_ask_facts(diff, err);

    assert(side == IN_SOURCE);
    for (size_t i = 0; ok && i < count; i++) {
        ok = my_table_ask_relation(diff, names[i], &relations_out[i], err);
    }
    return ok;
}

/* The databases that the events are from. */
static struct strlist my_source_databases(const struct diff *diff)
{
    struct strlist databases = {0};

    for (size_t i = 0; i < diff->count; i++) {
        const struct source_table *table = diff->tables[i].source_table;

        if (table != NULL && table->table[0] != '\0') {
            strlist_add_once(&databases, mem_text(my_source_schema_of(diff, table)));
        }
    }
    return databases;
}

/* Only the events tell which columns may be read, so no table's name is guessed. */
static bool my_source_finish_list(struct diff *diff, const struct server_facts *copy,
                                  struct err *err)
{
    struct strlist databases = my_source_databases(diff);
    bool ok = my_source_check_replica(diff, err) && my_source_check_log(diff, err);

    (void)copy;
    for (size_t i = 0; ok && i < diff->count; i++) {
        struct diff_table *table = &diff->tables[i];
        const struct source_table *events = table->source_table;

        if (events != NULL && events->connector[0] != '\0' &&
            strcmp(events->connector, "mysql") != 0 && strcmp(events->connector, "mariadb") != 0) {
            ok = diff_refuse_connector(table, "MySQL", err);
        } else if (events == NULL || events->table[0] == '\0') {
            table->not_compared = UNNAMED;
            ok = databases.count > 0 ||
                 err_set(err, ERR_SETTINGS, 0, "'%s': %s", table->topic, UNNAMED);
        } else if (table->relations[IN_SOURCE].is_denied) {
            table->not_compared = "the source's user lacks SELECT on the whole table";
        }
    }
    if (ok && databases.count > 0 && !strlist_has(&databases, diff->source.database)) {
        ok = err_set(err, ERR_DECISION, 0,
                     "source.database is %s, but the events are from the database %s",
                     mysql_client_name(diff->mysql), databases.items[0]);
    }
    strlist_deinit(&databases);
    return ok;
}

enum { SHOWN_NAME, SHOWN_TYPE, SHOWN_COLLATION, SHOWN_NULL, SHOWN_KEY, SHOWN_DEFAULT };

static bool my_table_ask_columns(struct diff *diff, const char *sql_name, struct err *err)
{
    return diff_mysql_run(diff, mem_print("SHOW FULL COLUMNS FROM %s", sql_name), err);
}

static bool my_source_describe(struct diff *diff, struct diff_table *table, enum table_side side,
                               struct err *err)
{
    enum { KEY, COLUMN, ORDER };
    const struct mysql_client *client = diff->mysql;
    struct buffer sql = {0};

    if (!my_table_ask_columns(diff, table->sql_names[side], err)) {
        return false;
    }
    for (int row = 0; row < mysql_client_row_count(client); row++) {
        bool is_required = strcmp(mysql_client_text(client, row, SHOWN_NULL), "NO") == 0;

        mysql_table_add_column(&table->mysql, mysql_client_text(client, row, SHOWN_NAME),
                               mysql_client_text(client, row, SHOWN_TYPE),
                               mysql_client_text(client, row, SHOWN_COLLATION),
                               is_required ? mysql_client_text(client, row, SHOWN_DEFAULT) : NULL);
    }
    strbuf_add(&sql, "SELECT index_name, column_name, "
                     "if(sub_part IS NULL AND index_type <> 'HASH', `collation`, NULL) "
                     "FROM information_schema.statistics WHERE non_unique = 0 AND table_schema = ");
    mysql_select_quote(my_source_schema_of(diff, table->source_table), &sql);
    strbuf_add(&sql, " AND table_name = ");
    mysql_select_quote(table->source_table->table, &sql);
    strbuf_add(&sql, " ORDER BY index_name <> 'PRIMARY', hex(index_name), seq_in_index");
    if (!diff_mysql_run(diff, strbuf_take(&sql), err)) {
        return false;
    }
    for (int row = 0; row < mysql_client_row_count(client); row++) {
        mysql_table_add_key_part(&table->mysql, mysql_client_text(client, row, KEY),
                                 mysql_client_text(client, row, COLUMN),
                                 mysql_client_text(client, row, ORDER)[0]);
    }
    table->defs[side] = mysql_table_define(&table->mysql, table->sql_names[side]);
    return true;
}

static bool my_source_has_rows(struct diff *diff, const struct diff_table *table,
                               enum table_side side, bool *has_rows_out, struct err *err)
{
    if (!diff_mysql_run(diff, mem_print("SELECT 1 FROM %s LIMIT 1", table->sql_names[side]), err)) {
        return false;
    }
    *has_rows_out = mysql_client_row_count(diff->mysql) > 0;
    return true;
}

/* ---- all tables ---- */

/* Adds to `schemas` and `names` each table of the events' databases that the user may see. */
static bool my_source_list_tables(struct diff *diff, struct other_tables *all, struct err *err)
{
    struct strlist databases = my_source_databases(diff);
    bool ok = true;

    for (size_t i = 0; ok && i < databases.count; i++) {
        struct buffer sql = {0};

        strbuf_add(&sql, "SELECT table_name FROM information_schema.tables "
                         "WHERE table_type NOT IN ('VIEW', 'SEQUENCE') AND table_schema = ");
        mysql_select_quote(databases.items[i], &sql);
        strbuf_add(&sql, " ORDER BY 1");
        ok = diff_mysql_run(diff, strbuf_take(&sql), err);
        for (int row = 0; ok && row < mysql_client_row_count(diff->mysql); row++) {
            strlist_add(&all->schemas, mem_text(databases.items[i]));
            strlist_add(&all->names, mem_text(mysql_client_text(diff->mysql, row, 0)));
        }
    }
    strlist_deinit(&databases);
    return ok;
}

static bool my_source_list_others(struct diff *diff, struct other_tables *others, struct err *err)
{
    struct other_tables all = {0};
    bool ok = my_source_list_tables(diff, &all, err);

    for (size_t i = 0; ok && i < all.names.count; i++) {
        char *name = mem_print("%s.%s", all.schemas.items[i], all.names.items[i]);
        size_t at = 0;

        while (at < diff->count && strcmp(diff->tables[at].name, name) != 0) {
            at++;
        }
        if (at == diff->count) {
            strlist_add(&others->schemas, mem_text(all.schemas.items[i]));
            strlist_add(&others->names, mem_text(all.names.items[i]));
            strlist_add(others->ordinary, mem_text(name));
        }
        free(name);
    }
    other_tables_deinit(&all);
    return ok;
}

/* Gives the columns of the tables whose name is in `text`; NULL = of all tables. */
static bool my_source_read_columns(struct diff *diff, const char *text, column_taker *take,
                                   void *arg, struct err *err)
{
    struct other_tables all = {0};
    bool ok = my_source_list_tables(diff, &all, err);

    for (size_t i = 0; ok && i < all.names.count; i++) {
        struct source_column column = {.schema = all.schemas.items[i], .table = all.names.items[i]};
        char *name;

        if (text != NULL && strcasestr(text, column.table) == NULL) {
            continue;
        }
        name = my_source_sql_name(column.schema, column.table);
        column.table_id = my_table_id(name);
        ok = my_table_ask_columns(diff, name, err);
        for (int row = 0; ok && row < mysql_client_row_count(diff->mysql); row++) {
            column.name = mysql_client_text(diff->mysql, row, SHOWN_NAME);
            take(arg, &column);
        }
        free(name);
    }
    other_tables_deinit(&all);
    return ok;
}

static bool my_source_list_columns(struct diff *diff, const char *entry, column_taker *take,
                                   void *arg, struct err *err)
{
    (void)entry;
    return my_source_read_columns(diff, NULL, take, arg, err);
}

static void column_add_name(void *arg, const struct source_column *column)
{
    strlist_add(arg, mem_print("%s.%s.%s", column->schema, column->table, column->name));
}

static bool my_source_list_strays(struct diff *diff, struct strlist *entries, struct err *err)
{
    char *setting = mem_text(diff->config->source_excluded);
    struct strlist columns = {0};
    bool ok = my_source_read_columns(diff, setting, column_add_name, &columns, err);

    for (char *rest = setting, *item; ok && (item = strsep(&rest, ",")) != NULL;) {
        char *entry = text_trimmed(item);
        bool is_stray = entry[0] != '\0';

        for (size_t i = 0; is_stray && i < columns.count; i++) {
            is_stray = strcasecmp(columns.items[i], entry) != 0;
        }
        if (is_stray) {
            strlist_add(entries, mem_text(entry));
        }
        free(entry);
    }
    strlist_deinit(&columns);
    free(setting);
    return ok;
}

const struct diff_source DIFF_MYSQL = {
    .reach = my_source_reach,
    .ask_facts = my_source_ask_facts,
    .schema_of = my_source_schema_of,
    .sql_name = my_source_sql_name,
    .ask_relations = my_source_ask_relations,
    .finish_list = my_source_finish_list,
    .list_others = my_source_list_others,
    .list_strays = my_source_list_strays,
    .list_columns = my_source_list_columns,
    .describe = my_source_describe,
    .has_rows = my_source_has_rows,
    .read_rows = diff_mysql_read_rows,
    .look_up = diff_mysql_look_up,
};
