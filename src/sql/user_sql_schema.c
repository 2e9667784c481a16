/* The user's CREATE statements.
 *
 *     TEMP VIEW, TEMP TRIGGER    made anew at each start: other programs don't meet them
 *     TABLE, INDEX               made when it isn't there, else compared with what is
 *
 * A table that lacks columns which the text has at its end gets them. It may also have more than
 * the text, if these may be empty: so an older text runs again. Any other difference is the user's
 * to decide. Definitions are compared without comments, blanks and case. */
#include "sql/user_sql_internal.h"

#include "base/advice.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "table/target/target.h"

#include <fnmatch.h>
#include <inttypes.h>
#include <search.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

enum { DEFINITION_SHOWN = 300 }; /* bytes of it in a message */

/* The ledger's views for people, which give way to a table of the user's. Each exists a second time
 * as oncesink_NAME. */
static bool is_short_view(const char *name)
{
    return fnmatch("@(batches|events|in_doubt|lag|totals|set_aside_records)", name,
                   FNM_EXTMATCH | FNM_CASEFOLD) == 0;
}

static bool create_execute(struct user_sql *sql, struct sql_piece statement, struct err *err)
{
    char *text =
        mem_print("%.*s", (int)(statement.end - statement.at), user_sql_compiled(sql, statement));
    bool ok;

    sql->refusal[0] = '\0';
    sql->phase = USER_SQL_CREATING;
    ok = sqlite3_exec(sql->ledger->db, text, NULL, NULL, NULL) == SQLITE_OK;
    sql->phase = USER_SQL_OFF;
    free(text);
    if (!ok && sql->is_stopped) {
        return err_set(err, ERR_STOPPED, 0, "asked to stop while an index was being created");
    }
    return ok || user_sql_error(sql, ERR_SETTINGS, statement, err);
}

/* ---- what may be made ---- */

static bool name_is_taken(const char *name)
{
    return strcasecmp(name, "batch") == 0 || strcasecmp(name, "output") == 0 ||
           strcasecmp(name, "set_aside") == 0 || user_sql_is_ours(name);
}

static bool create_check(const struct user_sql *sql, struct sql_piece statement,
                         const struct sql_create *create, struct err *err)
{
    const char *at = create->rest.at;
    bool lasting = sql_is(create->kind, "TABLE") || sql_is(create->kind, "INDEX");
    bool fleeting = sql_is(create->kind, "VIEW") || sql_is(create->kind, "TRIGGER");

    if (!lasting && !fleeting) {
        return user_sql_refuse(
            sql, statement.at, err,
            "CREATE %.*s isn't allowed: create a TABLE, an INDEX, a TEMP VIEW or "
            "a TEMP TRIGGER",
            (int)(create->kind.end - create->kind.at), create->kind.at);
    }
    if (fleeting && !create->temporary) {
        return user_sql_refuse(sql, statement.at, err,
                               "write CREATE TEMP %.*s: it is recreated at each start, and other "
                               "programs that open the ledger don't see it",
                               (int)(create->kind.end - create->kind.at), create->kind.at);
    }
    if (lasting && create->temporary) {
        return user_sql_refuse(sql, statement.at, err,
                               "a temporary table is empty after each start: leave out TEMP");
    }
    if (name_is_taken(create->name)) {
        return user_sql_refuse(sql, statement.at, err,
                               "'%s' is taken: batch, output, set_aside and names with oncesink_ "
                               "are the program's",
                               create->name);
    }
    if (sql_is(create->kind, "TABLE") && sql_is(sql_token(&at), "AS")) {
        return user_sql_refuse(sql, statement.at, err,
                               "CREATE TABLE … AS isn't allowed: it would run at the first start "
                               "only; name the columns, and fill the table with INSERT");
    }
    return true;
}

/* Other databases' words for a number that counts by itself. SQLite takes them for a part of the
 * type's name, and leaves the column NULL. */
static bool counts_itself(struct sql_piece word)
{
    static const char *const WORDS[] = {"SERIAL", "SMALLSERIAL", "BIGSERIAL", "AUTO_INCREMENT",
                                        "IDENTITY"};

    for (size_t i = 0; i < sizeof(WORDS) / sizeof(WORDS[0]); i++) {
        if (sql_is(word, WORDS[i])) {
            return true;
        }
    }
    return false;
}

/* The word in a column's definition that would make it count by itself; at == end: it has none. */
static struct sql_piece column_find_counter(struct sql_piece column)
{
    const char *at = column.at;

    sql_token(&at); /* its name */
    for (struct sql_piece word = sql_token(&at); word.at < column.end; word = sql_token(&at)) {
        if (counts_itself(word)) {
            return word;
        }
        /* From here on there are names of other columns and tables. */
        if (sql_is(word, "(") || sql_is(word, "REFERENCES")) {
            break;
        }
        /* The next word is a text or a name. */
        if (sql_is(word, "DEFAULT") || sql_is(word, "CONSTRAINT") || sql_is(word, "COLLATE")) {
            if (sql_is(sql_token(&at), "(")) {
                break;
            }
        }
    }
    return (struct sql_piece){0};
}

/* Only of a new table: there may be old ones, with ids that their SQL gives. */
static bool check_columns(const struct user_sql *sql, const struct sql_create *create,
                          struct err *err)
{
    struct sql_columns columns = {0};
    bool ok = true;

    if (!sql_columns_read(create->rest, &columns)) {
        return true;
    }
    for (size_t i = 0; ok && i < columns.columns; i++) {
        const char *at = columns.items[i].at;
        struct sql_piece name = sql_token(&at);
        struct sql_piece word = column_find_counter(columns.items[i]);

        if (word.at != word.end) {
            ok = user_sql_refuse(sql, word.at, err,
                                 "SQLite has no %.*s, and the column would stay empty: write %.*s "
                                 "INTEGER PRIMARY KEY, which counts by itself",
                                 (int)(word.end - word.at), word.at, (int)(name.end - name.at),
                                 name.at);
        }
    }
    free(columns.items);
    return ok;
}

/* ---- what is there ---- */

bool user_sql_find(struct ledger *ledger, const char *name, char **type_out, char **text_out,
                   struct err *err)
{
    sqlite3_stmt *row = ledger_rows(ledger, err,
                                    "SELECT type, sql FROM sqlite_schema "
                                    "WHERE name = ? COLLATE NOCASE AND sql IS NOT NULL "
                                    "AND type <> 'trigger'", /* it may have a table's name */
                                    name);
    bool ok = true;

    *type_out = *text_out = NULL;
    while (ledger_next(ledger, row, &ok, err)) {
        *type_out = mem_text(ledger_text(row, 0));
        *text_out = mem_text(ledger_text(row, 1));
    }
    return ok;
}

struct schema_name {
    char *name;
    int64_t row;
};

static int schema_name_compare(const void *a, const void *b)
{
    return sqlite3_stricmp(((const struct schema_name *)a)->name,
                           ((const struct schema_name *)b)->name);
}

static void schema_name_free(void *arg)
{
    struct schema_name *name = arg;

    free(name->name);
    free(name);
}

void user_sql_names_reset(struct user_sql_names *names)
{
    tdestroy(names->tree, schema_name_free);
    *names = (struct user_sql_names){0};
}

static bool names_add_new(struct user_sql_names *names, struct ledger *ledger, struct err *err)
{
    sqlite3_stmt *row = ledger_rows(ledger, err,
                                    "SELECT rowid, name FROM sqlite_schema WHERE rowid > ? "
                                    "AND sql IS NOT NULL AND type <> 'trigger' ORDER BY rowid",
                                    names->last_row);
    bool ok = true;

    while (ledger_next(ledger, row, &ok, err)) {
        struct schema_name *name = mem_zero(sizeof(*name));

        name->row = names->last_row = sqlite3_column_int64(row, 0);
        name->name = mem_text(ledger_text(row, 1));
        if (tsearch(name, &names->tree, schema_name_compare) == NULL) {
            schema_name_free(name);
            ok = err_set(err, ERR_FAILED, 0, "no memory for the names of the tables");
        }
    }
    return ok;
}

/* As user_sql_find, but it doesn't read all of the schema. Both results must be NULL before. */
static bool names_find(struct user_sql_names *names, struct ledger *ledger, char *name,
                       char **type_out, char **text_out, struct err *err)
{
    struct schema_name *const *found;
    sqlite3_stmt *row;
    bool ok = true;

    if (!names_add_new(names, ledger, err)) {
        return false;
    }
    found = tfind(&(struct schema_name){.name = name}, &names->tree, schema_name_compare);
    if (found == NULL) {
        return true;
    }
    row = ledger_rows(ledger, err, "SELECT type, sql FROM sqlite_schema WHERE rowid = ?",
                      (*found)->row);
    while (ledger_next(ledger, row, &ok, err)) {
        *type_out = mem_text(ledger_text(row, 0));
        *text_out = mem_text(ledger_text(row, 1));
    }
    return ok;
}

static bool give_way(struct user_sql *sql, const char *name, int64_t wall_ms, struct err *err)
{
    char *drop = mem_print("DROP VIEW \"%s\"", name);
    bool ok;

    ok = ledger_exec(sql->ledger, drop, err) &&
         ledger_event(sql->ledger, EVENT_OPERATOR, 0, wall_ms, err,
                      "the view %s gave way to a table of %s; it is still there as oncesink_%s",
                      name, sql->file, name);
    free(drop);
    return ok;
}

/* ---- new tables ---- */

/* The topic that output.table names the table after. NULL = any topic may fill the table. */
static const char *table_topic(const struct targets *targets, const char *table)
{
    for (size_t i = 0; targets != NULL && i < targets->count; i++) {
        const struct target *target = targets->items[i];

        if (strcasecmp(target->name, table) == 0 && target->topics.count == 1 &&
            !mapping_has_one_table(targets->config)) {
            return target->topics.items[0];
        }
    }
    return NULL;
}

/* Tells that a new table of the user's SQL lacks the records that the job has read so far. */
static bool tell_new_table(struct user_sql *sql, const char *table, int64_t wall_ms,
                           struct err *err)
{
    int64_t records = 0;
    bool anew = false;

    if (sql->targets != NULL && sql->targets->unrouted != NULL) {
        return true; /* a route gets its table with its first record */
    }

    bool ok = ledger_has_begun_anew(sql->ledger, &anew, err) &&
              ledger_ask(sql->ledger, &records, err,
                         "SELECT sum(records) FROM oncesink_input WHERE topic = coalesce(?, topic)",
                         table_topic(sql->targets, table));

    /* After a restart from the beginning, the inputs' sums still count what was read before. */
    if (ok && anew) {
        ok = ledger_ask(sql->ledger, &records, err,
                        "SELECT min(sum(records), ?) FROM oncesink_batch", records);
    }
    if (ok && records > 0) {
        log_notice("%s: the table %s is new and empty; the job has already read %" PRId64
                   " records, which won't be added to the table. If the table needs them, fill it "
                   "from the beginning: %s",
                   sql->file, table, records, advice_command("restart-from-beginning").text);
        ok = ledger_event(sql->ledger, EVENT_OPERATOR, 0, wall_ms, err,
                          "%s: the table %s is new; %" PRId64
                          " records that the job had read before aren't in it",
                          sql->file, table, records);
    }
    return ok;
}

/* ---- tables that grew ---- */

/* The new definition has the old one's columns, and maybe more after them; all else is the
 * same. */
static bool has_grown(const struct sql_columns *old, const struct sql_columns *new)
{
    size_t more = new->columns - old->columns;

    if (new->columns < old->columns || new->count != old->count + more ||
        !sql_same(old->tail, new->tail)) {
        return false;
    }
    for (size_t i = 0; i < old->count; i++) {
        if (!sql_same(old->items[i], new->items[i < old->columns ? i : i + more])) {
            return false;
        }
    }
    return true;
}

static bool add_columns(struct user_sql *sql, const char *table, const struct sql_columns *new,
                        size_t from, int64_t wall_ms, struct err *err)
{
    bool ok = true;

    for (size_t i = from; ok && i < new->columns; i++) {
        struct sql_piece column = new->items[i];
        char *text = mem_print("ALTER TABLE \"%s\" ADD COLUMN %.*s", table,
                               (int)(column.end - column.at), column.at);

        ok = sqlite3_exec(sql->ledger->db, text, NULL, NULL, NULL) == SQLITE_OK ||
             user_sql_refuse(sql, column.at, err, "the table %s can't get this column: %s", table,
                             sqlite3_errmsg(sql->ledger->db));
        ok = ok && ledger_event(sql->ledger, EVENT_OPERATOR, 0, wall_ms, err,
                                "%s: the table %s got the column %.*s; older rows have only its "
                                "default",
                                sql->file, table, (int)(column.end - column.at), column.at);
        if (ok) {
            log_notice("%s: the table %s got the column %.*s; older rows have only its default",
                       sql->file, table, (int)(column.end - column.at), column.at);
        }
        free(text);
    }
    return ok;
}

/* The table has a NOT NULL column that the text lacks. Fills `err`. */
static bool refuse_column(struct user_sql *sql, struct sql_piece statement, const char *table,
                          const char *column, struct err *err)
{
    char *file = advice_path(sql->ledger->path);
    char *drop = mem_print("ALTER TABLE \"%s\" DROP COLUMN \"%s\"", table, column);
    char *command = text_shell_word(drop);

    user_sql_refuse(sql, statement.at, err,
                    "the table %s has one more column, %s, which can't be empty: add it to the "
                    "CREATE TABLE statement, or drop it: sqlite3 %s %s",
                    table, column, file, command);
    free(command);
    free(drop);
    free(file);
    return false;
}

/* The table has more columns than the text: a person has gone back to an older one. */
static bool check_more_columns(struct user_sql *sql, struct sql_piece statement, const char *table,
                               const struct sql_columns *old, size_t from, struct err *err)
{
    const struct sql_piece more = {.at = old->items[from].at,
                                   .end = old->items[old->columns - 1].end};
    sqlite3_stmt *needed;
    bool ok = true;

    needed = ledger_rows(sql->ledger, err,
                         "SELECT name FROM pragma_table_xinfo(?) WHERE cid >= ? AND hidden = 0 "
                         "AND \"notnull\" AND dflt_value IS NULL LIMIT 1",
                         table, (int64_t)from);
    while (ledger_next(sql->ledger, needed, &ok, err)) {
        ok = refuse_column(sql, statement, table, ledger_text(needed, 0), err);
    }
    if (ok && !sql->only_creates) { /* output.table fills them all */
        log_notice("%s: the table %s has more columns than its CREATE TABLE in this file. New rows "
                   "get only the default in these columns: %.*s. INSERT statements must name their "
                   "columns now",
                   sql->file, table, (int)(more.end - more.at), more.at);
    }
    return ok;
}

/* The text has another definition than the file. Only whoever fills a table can fill it again. */
static bool refuse_other(struct user_sql *sql, struct sql_piece statement,
                         const struct sql_create *create, const struct sql_create *before,
                         struct err *err)
{
    bool is_table = sql_is(create->kind, "TABLE");
    char *drop = mem_print("DROP %.*s \"%s\"", (int)(create->kind.end - create->kind.at),
                           create->kind.at, create->name);
    char *command = text_shell_word(drop);
    char *path = advice_path(sql->ledger->path);
    char *restart = is_table ? mem_print("if the SQL fills it, %s; if you filled it, ",
                                         advice_command("restart-from-beginning").text)
                             : mem_text("");
    char *wanted = sql_line(create->rest);
    char *found = sql_line(before->rest);

    user_sql_refuse(sql, statement.at, err,
                    "%s is there with another definition: it has %s%.*s, the text has %s%.*s; "
                    "change the text, or begin with a new %s: %ssqlite3 %s %s",
                    create->name, before->unique ? "UNIQUE " : "", err_fit(found, DEFINITION_SHOWN),
                    found, create->unique ? "UNIQUE " : "", err_fit(wanted, DEFINITION_SHOWN),
                    wanted, is_table ? "table" : "one", restart, path, command);
    free(found);
    free(wanted);
    free(restart);
    free(path);
    free(command);
    free(drop);
    return false;
}

/* `there`: the definition that the file has. */
static bool create_compare(struct user_sql *sql, struct sql_piece statement,
                           const struct sql_create *create, const char *there, int64_t wall_ms,
                           struct err *err)
{
    struct sql_piece whole = {.at = there, .end = there + strlen(there)};
    struct sql_columns old = {0};
    struct sql_columns new = {0};
    struct sql_create before;
    bool same;
    bool ok = true;

    sql_create_read(whole, &before);
    same = before.unique == create->unique && sql_same(before.rest, create->rest);
    if (!same && sql_is(create->kind, "TABLE") && sql_columns_read(before.rest, &old) &&
        sql_columns_read(create->rest, &new)) {
        same = true;
        if (has_grown(&old, &new)) {
            ok = add_columns(sql, create->name, &new, old.columns, wall_ms, err);
        } else if (has_grown(&new, &old)) {
            ok = check_more_columns(sql, statement, create->name, &old, new.columns, err);
        } else {
            same = false;
        }
    }
    if (!same) {
        ok = refuse_other(sql, statement, create, &before, err);
    }
    free(before.name);
    free(old.items);
    free(new.items);
    return ok;
}

bool user_sql_create(struct user_sql *sql, struct user_sql_names *names, struct sql_piece statement,
                     int64_t wall_ms, struct err *err)
{
    struct sql_create create;
    char *type = NULL;
    char *there = NULL;
    bool ok;

    sql_create_read(statement, &create);
    ok = create_check(sql, statement, &create, err) &&
         (create.temporary || names_find(names, sql->ledger, create.name, &type, &there, err));
    if (ok && type != NULL && strcmp(type, "view") == 0 && is_short_view(create.name)) {
        ok = give_way(sql, create.name, wall_ms, err);
        user_sql_names_reset(names); /* a new row may get the place of the dropped one */
        free(type);
        type = NULL;
    }
    if (ok && type != NULL) {
        ok = create_compare(sql, statement, &create, there, wall_ms, err);
    } else if (ok && sql_is(create.kind, "TABLE")) {
        ok = check_columns(sql, &create, err) && create_execute(sql, statement, err) &&
             tell_new_table(sql, create.name, wall_ms, err);
    } else if (ok) {
        ok = create_execute(sql, statement, err);
    }
    free(type);
    free(there);
    free(create.name);
    return ok;
}

/* ---- tables of output.table ---- */

bool user_sql_check_name(const char *table, bool is_new, struct err *err)
{
    /* An older table may have the name batch_changes, which came later. */
    if (name_is_taken(table) || (is_new && strcasecmp(table, "batch_changes") == 0)) {
        return err_set(err, ERR_SETTINGS, 0,
                       "output.table: '%s' is taken: Oncesink reserves batch, batch_changes, "
                       "output, set_aside and names with oncesink_",
                       table);
    }
    return true;
}

bool user_sql_make_table(struct user_sql *sql, const char *table, const char *statement,
                         int64_t wall_ms, struct err *err)
{
    char *type = NULL;
    char *there = NULL;
    bool ok = user_sql_find(sql->ledger, table, &type, &there, err);

    if (ok && type != NULL && strcmp(type, "view") == 0 && is_short_view(table)) {
        ok = give_way(sql, table, wall_ms, err);
    } else if (ok && type != NULL) {
        ok = err_set(err, ERR_SETTINGS, 0,
                     "output.table: the ledger has a %s with the name %s: choose another name",
                     type, table);
    }
    if (ok && sqlite3_exec(sql->ledger->db, statement, NULL, NULL, NULL) != SQLITE_OK) {
        ok = err_set(err, ERR_SETTINGS, 0, "output.table: the table %s can't be created: %s", table,
                     sqlite3_errmsg(sql->ledger->db));
    }
    free(type);
    free(there);
    return ok;
}
