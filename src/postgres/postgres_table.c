#include "postgres/postgres_table.h"

#include "base/log.h"
#include "table/strbuf.h"

#include <assert.h>

enum { TABLE_AGE_MS = 1000, COLUMNS_SHOWN = 400 /* bytes of their names in a message */ };

struct postgres_table {
    char *asked;           /* the name that it is found by */
    struct table_def *def; /* NULL = there is none */
    int64_t asked_ms;      /* when the catalog was read; 0 = it must be read again */
    char *version;         /* VERSION_SQL, as it was then */
    char *fingerprint;     /* FINGERPRINT_SQL, likewise; "" = it has none */
    bool is_listed;        /* it is among those of the query that is being made */
    bool is_unsafe;        /* UNLOGGED or foreign, and the log has warned of that */
};

/* OFFSET 0 makes the planner look each type up. A join, or an EXISTS without it, may read a whole
 * catalog: then each table would cost as much as all of them. */
#define TYPED_COLUMNS_SQL                                                                          \
    "pg_attribute, LATERAL (SELECT * FROM pg_type WHERE oid = atttypid OFFSET 0) t"

/* What COLUMNS_SQL keeps of a type, so that it looks each one up once. `next`: the type that a
 * domain or an array is made of; else 0. */
#define STEP_NAMES "next, next_typmod, is_domain, its_default, its_notnull, category"
#define STEP_SQL                                                                                   \
    "CASE WHEN typtype = 'd' THEN typbasetype WHEN typinput = 'array_in'::regproc THEN typelem"    \
    " ELSE 0 END, typtypmod, typtype = 'd', typdefault, typnotnull, typcategory"

/* Follows each column's type through domains and arrays, down to its base type.
 *
 * `cast` is the first type on that way that is no domain. A cast to varchar(5) or bit(5) would cut
 * a value off where an assignment refuses it, so these go without their length.
 * Collation 100 is the default one, which is always deterministic. */
#define COLUMNS_SQL                                                                                \
    "WITH RECURSIVE way (attnum, attname, hasdef, made, collid, type, typmod, list, list_typmod,"  \
    " fallback, required, " STEP_NAMES ") AS ("                                                    \
    " SELECT attnum, attname, atthasdef, CASE WHEN attgenerated <> '' THEN 'generated'"            \
    " WHEN attidentity = 'a' THEN 'always' WHEN attidentity = 'd' THEN 'by default' END,"          \
    " attcollation, atttypid, atttypmod, 0::oid, -1, NULL::text COLLATE \"C\", "                   \
    "attnotnull, " STEP_SQL " FROM " TYPED_COLUMNS_SQL                                             \
    " WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped UNION ALL"                        \
    " SELECT attnum, attname, hasdef, made, collid, next, greatest(typmod, next_typmod),"          \
    " CASE WHEN list = 0 AND NOT is_domain THEN type ELSE list END,"                               \
    " CASE WHEN list = 0 AND NOT is_domain THEN typmod ELSE list_typmod END,"                      \
    " coalesce(fallback, CASE WHEN list = 0 THEN its_default END),"                                \
    " required OR (list = 0 AND its_notnull), " STEP_SQL                                           \
    " FROM way, LATERAL (SELECT * FROM pg_type WHERE oid = next OFFSET 0) t WHERE next <> 0) "     \
    "SELECT json_agg(json_build_object('name', attname,"                                           \
    " 'type', format_type(type, typmod) || CASE WHEN list <> 0 THEN '[]' ELSE '' END,"             \
    " 'cast', format_type(coalesce(nullif(list, 0), type),"                                        \
    "  CASE WHEN category IN ('S', 'V') THEN -1 WHEN list <> 0 THEN list_typmod ELSE typmod END)," \
    " 'default', coalesce(CASE WHEN hasdef THEN (SELECT pg_get_expr(adbin, adrelid)"               \
    "  FROM pg_attrdef WHERE adrelid = c.oid AND adnum = attnum) END, fallback),"                  \
    " 'required', required, 'made', made,"                                                         \
    " 'checked', c.relchecks > 0 AND EXISTS (SELECT FROM pg_constraint WHERE conrelid = c.oid AND" \
    "  contype = 'c' AND attnum = ANY (conkey)),"                                                  \
    " 'literal', type IN ('text'::regtype, 'varchar'::regtype) AND (collid = 100 OR"               \
    "  (SELECT collisdeterministic FROM pg_collation WHERE oid = collid)))"                        \
    " ORDER BY attnum) FROM way WHERE next = 0"

/* Expression indexes and partial indexes don't count as keys. */
#define KEYS_SQL                                                                                   \
    "SELECT json_agg(json_build_object('primary', indisprimary, 'deferrable', NOT indimmediate,"   \
    " 'columns', (SELECT json_agg(attname ORDER BY attnum) FROM pg_attribute"                      \
    "  WHERE attrelid = c.oid AND attnum = ANY (indkey[0:indnkeyatts - 1])))"                      \
    " ORDER BY NOT indisprimary, indexrelid) FROM pg_index "                                       \
    "WHERE indrelid = c.oid AND indisunique AND indisvalid AND indexprs IS NULL AND indpred IS "   \
    "NULL"

/* As a replica, the session neither checks foreign keys nor runs ordinary triggers. A table's
 * partitions may have triggers and indexes of their own. */
#define TRIGGER_SQL                                                                                \
    "SELECT FROM pg_trigger WHERE tgrelid = ANY (family) AND NOT tgisinternal AND "                \
    "tgenabled IN ('A', CASE WHEN is_replica THEN 'R' ELSE 'O' END::\"char\")"

#define ORDER_SQL                                                                                  \
    "CASE WHEN EXISTS (" TRIGGER_SQL " AND tgtype & 1 = 1) THEN 'single'"                          \
    " WHEN EXISTS (" TRIGGER_SQL ") OR c.oid = ANY (parents) OR c.relhasrules OR EXISTS"           \
    " (SELECT FROM pg_index WHERE indrelid = ANY (family) AND (indisunique OR indisexclusion)"     \
    "  GROUP BY indrelid HAVING count(*) > 1) THEN 'kept' END"

/* For table_def.is_ordered_by_keys. */
#define KEYS_ORDER_SQL                                                                             \
    "'key_order', relkind = 'r' AND NOT relhasrules AND c.oid <> ALL (parents) AND NOT EXISTS"     \
    " (" TRIGGER_SQL ") AND NOT EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid AND"           \
    "  (indisexclusion OR indisunique AND (NOT indisvalid OR indexprs IS NOT NULL OR"              \
    "  indpred IS NOT NULL)) OFFSET 0)"

/* For table_def.has_row_checks. Most columns need no look at their type: see ALTER_SQL. */
#define ROW_CHECKS_SQL                                                                             \
    "c.relchecks > 0 OR c.relkind = 'p' OR c.relispartition OR c.relrowsecurity OR EXISTS"         \
    " (SELECT FROM " TYPED_COLUMNS_SQL " WHERE attrelid = c.oid AND attnum > 0 AND"                \
    "  (attgenerated <> '' OR atttypid >= 10000 OR atttypmod >= 0 OR"                              \
    "  atttypid IN ('bit'::regtype, 'varbit'::regtype)) AND"                                       \
    "  (attgenerated <> '' OR typtype = 'd' OR typcategory = 'V' OR"                               \
    "  (typcategory = 'A' AND atttypmod >= 0) OR"                                                  \
    "  (SELECT typtype = 'd' FROM pg_type WHERE oid = t.typelem)) OFFSET 0)"

/* The table or a partition of it, if it is UNLOGGED or foreign: after a crash its rows may not
 * agree with oncesink_job. */
#define UNSAFE_SQL                                                                                 \
    "SELECT oid::regclass AS part, relkind = 'f' AS is_foreign FROM pg_class WHERE "               \
    "oid = ANY (family) AND (relkind = 'f' OR (relkind = 'r' AND relpersistence = 'u')) LIMIT 1"

/* For table/alter.h: the primary key's name, the columns of domains, and the labels of enums. Types
 * with oids below 10000 are built in, and are neither. */
#define ALTER_SQL                                                                                  \
    "'primary', (SELECT conname FROM pg_constraint WHERE conrelid = c.oid AND contype = 'p'),"     \
    " 'domains', (SELECT json_object_agg(attname, true ORDER BY attnum) FROM " TYPED_COLUMNS_SQL   \
    "  WHERE attrelid = c.oid AND atttypid >= 10000 AND"                                           \
    "  (typtype = 'd' OR (SELECT typtype = 'd' FROM pg_type WHERE oid = t.typelem))),"             \
    " 'labels', (SELECT json_object_agg(attname, ARRAY (SELECT enumlabel FROM pg_enum"             \
    "  WHERE enumtypid = e.oid ORDER BY enumsortorder) ORDER BY attnum) FROM " TYPED_COLUMNS_SQL   \
    "  JOIN pg_type e ON e.oid = CASE WHEN t.typtype = 'e'"                                        \
    "  THEN t.oid WHEN t.typtype = 'd' THEN t.typbasetype ELSE t.typelem END"                      \
    "  WHERE attrelid = c.oid AND atttypid >= 10000 AND e.typtype = 'e'), " EVENTS_SQL

/* The columns that the table is partitioned by, and the parents whose deletes change its rows. */
#define EVENTS_SQL                                                                                 \
    "'partitioned_by', (SELECT json_object_agg(attname, true ORDER BY attname) FROM"               \
    "  pg_partitioned_table JOIN pg_attribute ON attrelid = partrelid AND attnum = ANY "           \
    "(partattrs)"                                                                                  \
    "  WHERE partrelid = ANY (family)),"                                                           \
    " 'cascades', ARRAY (SELECT confrelid::bigint FROM pg_constraint WHERE conrelid = c.oid AND"   \
    "  confrelid = ANY (parents) AND confdeltype IN ('c', 'n', 'd') ORDER BY 1)"

/* `limited`: the commands that row security doesn't allow the role for every row. */
#define LIMITS_SQL                                                                                 \
    "'dropped', (SELECT count(*) FROM pg_attribute WHERE attrelid = c.oid AND attisdropped),"      \
    " 'limited', (SELECT string_agg(cmd, '' ORDER BY cmd) FROM unnest('{r,w,d}'::text[]) cmd"      \
    "  WHERE c.relrowsecurity AND row_security_active(c.oid) AND"                                  \
    "  (SELECT bool_or(polpermissive AND is_all) AND bool_and(polpermissive OR is_all)"            \
    "   FROM pg_policy, LATERAL (SELECT pg_get_expr(polqual, polrelid) = 'true' AS is_all) q"      \
    "   WHERE polrelid = c.oid AND polcmd::text IN (cmd, '*') AND EXISTS"                          \
    "   (SELECT FROM unnest(polroles) r WHERE r = 0 OR pg_has_role(r, 'USAGE'))) IS NOT TRUE)"

/* Changes with each change of a column of the table c.oid: that rewrites its row in the catalog. */
#define VERSION_SQL "(SELECT sum(xmin::text::bigint) FROM pg_attribute WHERE attrelid = c.oid)"

/* Changes with anything that TABLES_SQL tells of the table c, at a small part of its cost. It is
 * null where that depends on more than the table's own rows in the catalog: on partitions, on
 * policies, or on types that users have made, whose oids begin at 16384. */
#define FINGERPRINT_SQL                                                                            \
    "CASE WHEN c.relkind = 'r' AND NOT c.relispartition AND NOT c.relrowsecurity THEN"             \
    " (SELECT sum(xmin::text::bigint) FROM pg_attribute WHERE attrelid = c.oid"                    \
    "  HAVING max(atttypid) < 16384) || (c.oid, c.oid::regclass, c.xmin, c.relhassubclass,"        \
    " has_table_privilege(c.oid, 'SELECT'), current_setting('TimeZone'),"                          \
    " current_setting('session_replication_role'),"                                                \
    " ARRAY (SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE adrelid = c.oid),"           \
    " ARRAY (SELECT (xmin, indisvalid) FROM pg_index WHERE indrelid = c.oid),"                     \
    " ARRAY (SELECT xmin FROM pg_constraint WHERE conrelid = c.oid),"                              \
    " ARRAY (SELECT xmin FROM pg_trigger WHERE tgrelid = c.oid),"                                  \
    " ARRAY (SELECT inhparent FROM pg_inherits WHERE inhrelid = c.oid))::text END"

/* A row for each name of the array, with its table c if there is one. */
#define ASKED_SQL                                                                                  \
    "FROM unnest(ARRAY[%s]) WITH ORDINALITY AS asked (name, place) "                               \
    "LEFT JOIN pg_class c ON c.oid = to_regclass(name)"

/* PostgreSQL locks the tables when it parses the WITH, and never runs it. So this needs no
 * permission, unlike LOCK TABLE. The second statement sees what was committed during the wait. */
#define LOCK_SQL                                                                                   \
    "WITH unused AS (SELECT ARRAY[%s]) SELECT; SELECT " VERSION_SQL " FROM (SELECT place,"         \
    " to_regclass(name) AS oid FROM unnest(ARRAY[%s]) WITH ORDINALITY AS asked (name, place)"      \
    " OFFSET 0) c ORDER BY place"

#define CONFIRM_SQL "SET LOCAL jit = off; SELECT " FINGERPRINT_SQL " " ASKED_SQL " ORDER BY place"

enum { TABLES_JSON, TABLES_UNSAFE_NAME, TABLES_IS_FOREIGN, TABLES_VERSION, TABLES_FINGERPRINT };

/* A row for each name of the array, in its order. Some parts are put in later: a C compiler needn't
 * accept so long a string. */
#define TABLES_SQL                                                                                 \
    "SELECT CASE WHEN c.oid IS NOT NULL THEN json_build_object('name', c.oid::regclass,"           \
    " 'database', true, 'id', c.oid::bigint, 'columns', (%s),"                                     \
    " 'keys', coalesce((" KEYS_SQL "), '[]'), 'order', " ORDER_SQL ","                             \
    " 'parents', parents::bigint[], 'copy', relkind IN ('r', 'p') AND NOT relrowsecurity,"         \
    " 'judges', " ROW_CHECKS_SQL ","                                                               \
    " 'heirs', relkind = 'r' AND relhassubclass,"                                                  \
    " 'xmin', relkind IN ('r', 'p') AND has_table_privilege(c.oid, 'SELECT'),"                     \
    " 'bases', (SELECT array_agg(id::bigint ORDER BY id) FROM (SELECT inhparent FROM pg_inherits"  \
    "  WHERE inhrelid = c.oid UNION SELECT relid FROM pg_partition_ancestors(c.oid)) b (id)),"     \
    " 'utc', extract(timezone FROM timestamptz '2000-01-01') = 0 AND"                              \
    "  extract(timezone FROM timestamptz '2000-07-01') = 0, %s) END, part, "                       \
    "is_foreign, " VERSION_SQL ", %s " ASKED_SQL ", "                                              \
    "LATERAL (SELECT current_setting('session_replication_role') = 'replica' AS is_replica) r, "   \
    "LATERAL (SELECT c.oid || ARRAY (SELECT relid::oid FROM pg_partition_tree(c.oid)) AS family,"  \
    " ARRAY (SELECT confrelid FROM pg_constraint WHERE conrelid = c.oid AND contype = 'f' AND"     \
    "  NOT is_replica ORDER BY 1) AS parents OFFSET 0) f "                                         \
    "LEFT JOIN LATERAL (" UNSAFE_SQL ") unsafe ON true "                                           \
    "ORDER BY place"

void postgres_tables_deinit(struct postgres_tables *tables)
{
    for (size_t i = 0; i < tables->count; i++) {
        table_def_free(tables->items[i]->def);
        free(tables->items[i]->asked);
        free(tables->items[i]->version);
        free(tables->items[i]->fingerprint);
        free(tables->items[i]);
    }
    free((void *)tables->items);
    *tables = (struct postgres_tables){0};
}

void postgres_tables_invalidate(struct postgres_tables *tables)
{
    for (size_t i = 0; i < tables->count; i++) {
        tables->items[i]->asked_ms = 0;
    }
}

static bool table_update(struct postgres_table *table, const char *json, struct err *err)
{
    struct table_def *old = table->def;

    if (old != NULL && strcmp(old->text, json) == 0) {
        return true;
    }
    table->def = json[0] == '\0' ? NULL : table_def_new(json);
    table_def_inherit(table->def, old);
    table_def_free(old);
    return json[0] == '\0' || table->def != NULL ||
           err_set(err, ERR_DECISION, 0, "the catalog's answer about %s can't be read",
                   table->asked);
}

static void table_warn_of_unsafe(struct postgres_table *table, const struct postgres *postgres,
                                 int row)
{
    const char *unsafe = postgres_text(postgres, row, TABLES_UNSAFE_NAME);
    bool was_unsafe = table->is_unsafe;

    table->is_unsafe = unsafe[0] != '\0';
    if (!table->is_unsafe || was_unsafe) {
        return;
    }
    if (postgres_is_true(postgres, row, TABLES_IS_FOREIGN)) {
        log_warning(
            "%s is a foreign table, which commits apart from oncesink_job: after a crash "
            "it may get duplicate rows. Let output.database name the server that has the table",
            unsafe);
    } else {
        log_warning("the table %s is UNLOGGED: a crash or a failover of PostgreSQL empties it, and "
                    "the job won't notice. To keep its rows: ALTER TABLE %s SET LOGGED",
                    unsafe, unsafe);
    }
}

/* The index of the table with that name, or else where it would be. */
static size_t tables_search(const struct postgres_tables *tables, const char *name)
{
    size_t low = 0;

    for (size_t high = tables->count; low < high;) {
        size_t middle = low + (high - low) / 2;

        if (strcmp(tables->items[middle]->asked, name) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

/* Adds the table if it is new. */
static struct postgres_table *tables_entry(struct postgres_tables *tables, const char *name)
{
    size_t at = tables_search(tables, name);

    if (at == tables->count || strcmp(tables->items[at]->asked, name) != 0) {
        tables->items = mem_grow((void *)tables->items, tables->count + 1, sizeof(void *));
        memmove((void *)(tables->items + at + 1), (void *)(tables->items + at),
                (tables->count++ - at) * sizeof(void *));
        tables->items[at] = mem_zero(sizeof(struct postgres_table));
        tables->items[at]->asked = mem_text(name);
    }
    return tables->items[at];
}

/* The tables that one query asks for, each once. */
struct table_list {
    struct postgres_table **items;
    size_t count;
    struct buffer names; /* as texts of SQL */
};

static struct table_list table_list_make(struct postgres_tables *tables, const char *const *names,
                                         size_t count,
                                         bool (*is_wanted)(const struct postgres_table *table))
{
    struct table_list list = {.items = mem_array(count, sizeof(void *))};

    for (size_t i = 0; i < count; i++) {
        struct postgres_table *table = tables_entry(tables, names[i]);

        if (!table->is_listed && is_wanted(table)) {
            char *name = postgres_quote_text(table->asked);

            strbuf_list(&list.names, ", ", "%s", name);
            free(name);
            table->is_listed = true;
            list.items[list.count++] = table;
        }
    }
    for (size_t i = 0; i < list.count; i++) {
        list.items[i]->is_listed = false;
    }
    return list;
}

static void table_list_deinit(struct table_list *list)
{
    free((void *)list->items);
    buffer_deinit(&list->names);
}

static bool table_is_there(const struct postgres_table *table)
{
    return table->def != NULL;
}

static bool table_is_invalid(const struct postgres_table *table)
{
    return table->asked_ms == 0;
}

static bool table_is_old(const struct postgres_table *table)
{
    return wait_now_ms() - table->asked_ms >= TABLE_AGE_MS;
}

static bool table_needs_confirming(const struct postgres_table *table)
{
    return !table_is_invalid(table) && table->fingerprint[0] != '\0' && table_is_old(table);
}

static bool table_needs_describing(const struct postgres_table *table)
{
    return table_is_invalid(table) || (table->fingerprint[0] == '\0' && table_is_old(table));
}

/* A table whose fingerprint is the same counts as just read. Any other becomes invalid. Takes the
 * list. */
static bool tables_confirm(struct postgres *postgres, struct table_list list, struct err *err)
{
    bool ok = list.count == 0 || postgres_run(postgres, mem_print(CONFIRM_SQL, list.names.at), err);

    for (int row = 0; ok && row < (int)list.count; row++) {
        bool is_same = strcmp(postgres_text(postgres, row, 0), list.items[row]->fingerprint) == 0;

        list.items[row]->asked_ms = is_same ? wait_now_ms() : 0;
    }
    table_list_deinit(&list);
    return ok;
}

/* One query describes all tables, since planning it costs more than running it. JIT is off: the
 * query reads few rows, whatever the planner estimates. Takes the list. */
static bool tables_describe(struct postgres *postgres, struct table_list list, struct err *err)
{
    bool ok = true;

    if (list.count > 0) {
        ok = postgres_run(postgres,
                          mem_print("SET LOCAL jit = off; " TABLES_SQL, COLUMNS_SQL,
                                    ALTER_SQL ", " LIMITS_SQL ", " KEYS_ORDER_SQL, FINGERPRINT_SQL,
                                    list.names.at),
                          err);
    }
    for (int row = 0; ok && row < (int)list.count; row++) {
        struct postgres_table *table = list.items[row];

        table_warn_of_unsafe(table, postgres, row);
        free(table->version);
        table->version = mem_text(postgres_text(postgres, row, TABLES_VERSION));
        free(table->fingerprint);
        table->fingerprint = mem_text(postgres_text(postgres, row, TABLES_FINGERPRINT));
        ok = table_update(table, postgres_text(postgres, row, TABLES_JSON), err);
        table->asked_ms = table->def != NULL ? wait_now_ms() : 0;
    }
    table_list_deinit(&list);
    return ok;
}

bool postgres_tables_read(struct postgres_tables *tables, struct postgres *postgres,
                          const char *const *names, size_t count, struct err *err)
{
    return tables_confirm(postgres, table_list_make(tables, names, count, table_needs_confirming),
                          err) &&
           tables_describe(postgres, table_list_make(tables, names, count, table_needs_describing),
                           err);
}

struct table_def *postgres_tables_peek(struct postgres_tables *tables, const char *name)
{
    return tables_entry(tables, name)->def;
}

bool postgres_tables_find(struct postgres_tables *tables, struct postgres *postgres,
                          const char *name, struct table_def **def_out, struct err *err)
{
    if (!postgres_tables_read(tables, postgres, &name, 1, err)) {
        return false;
    }
    *def_out = postgres_tables_peek(tables, name);
    return true;
}

bool postgres_table_refuse_missing(const struct postgres *postgres, const char *name,
                                   struct err *err)
{
    return err_set(err, ERR_SETTINGS, 0,
                   "the database %s has no table %s: create it, or fix its name",
                   postgres_name(postgres), name);
}

bool postgres_tables_need(struct postgres_tables *tables, struct postgres *postgres,
                          const char *name, struct table_def **def_out, struct err *err)
{
    return postgres_tables_find(tables, postgres, name, def_out, err) &&
           (*def_out != NULL || postgres_table_refuse_missing(postgres, name, err));
}

bool postgres_tables_lock(struct postgres_tables *tables, struct postgres *postgres,
                          const char *const *names, size_t count, struct err *err)
{
    struct buffer selects = {0};
    struct table_list list;
    bool has_changed = false;
    bool ok;

    if (!postgres_tables_read(tables, postgres, names, count, err)) {
        return false;
    }
    list = table_list_make(tables, names, count, table_is_there);
    for (size_t i = 0; i < list.count; i++) {
        strbuf_list(&selects, ", ", "EXISTS (SELECT FROM %s)", list.items[i]->def->name);
    }
    ok = list.count == 0 ||
         postgres_run(postgres, mem_print(LOCK_SQL, selects.at, list.names.at), err);
    for (int row = 0; ok && row < (int)list.count; row++) {
        if (strcmp(postgres_text(postgres, row, 0), list.items[row]->version) != 0) {
            list.items[row]->asked_ms = 0;
            has_changed = true;
        }
    }
    buffer_deinit(&selects);
    table_list_deinit(&list);
    return ok && (!has_changed ||
                  tables_describe(postgres, table_list_make(tables, names, count, table_is_invalid),
                                  err));
}

/* ---- the user's SQL ---- */

static bool table_refuse_column(const struct table_def *def, const char *name, struct err *err)
{
    struct buffer names = {0};

    for (size_t i = 0; i < def->count; i++) {
        strbuf_list(&names, ", ", "%s", def->columns[i].name);
    }
    err_set(err, ERR_SETTINGS, 0,
            "the table %s of the database has no column \"%s\": add it, or fix the SQL. A name "
            "with capitals needs double quotes. The table has: %.*s",
            def->name, name, err_fit(strbuf_text(&names), COLUMNS_SHOWN), strbuf_text(&names));
    buffer_deinit(&names);
    return false;
}

bool postgres_table_check(const struct table_def *def, const struct rows_table *rows,
                          struct err *err)
{
    const struct table_key *key = table_def_primary(def);
    size_t count = rows->column_count - (rows_follow_topic(rows) ? 1 : 0);
    size_t key_columns = 0;

    for (size_t i = 0; i < count; i++) {
        const struct column *column =
            table_def_column(def, rows->columns[i], strlen(rows->columns[i]), i);

        if (column == NULL) {
            return table_refuse_column(def, rows->columns[i], err);
        }
        key_columns += table_key_has(key, (size_t)(column - def->columns)) ? 1 : 0;
    }
    if (rows_follow_topic(rows) && !rows->never_deletes &&
        (key == NULL || key_columns < key->count)) {
        return err_set(err, ERR_SETTINGS, 0,
                       "INSERT INTO db.%s has " ROWS_DELETES ", but no row could be found: %s",
                       rows->name,
                       key == NULL ? "give the table a primary key"
                                   : "name all columns of the table's primary key in its list");
    }
    return true;
}
