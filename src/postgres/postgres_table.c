#include "postgres/postgres_table.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/search.h"
#include "base/strbuf.h"

#include <assert.h>

enum { TABLE_AGE_MS = 1000, COLUMNS_SHOWN = 400 /* bytes of their names in a message */ };

struct postgres_table {
    char *asked;           /* the name that it is found by */
    struct table_def *def; /* NULL = there is none */
    int64_t asked_ms;      /* when the catalog was read; 0 = it must be read again */
    char *version;         /* of SUMMARY_SQL, as it was then */
    char *fingerprint;     /* FINGERPRINT_SQL, likewise; "" = it has none */
    bool is_listed;        /* it is among those of the query that is being made */
    bool is_unsafe;        /* UNLOGGED or foreign, and the log has warned of that */
};

/* Members of table_def.h's JSON, for concat(). One that is null or false is left out, which
 * saves half of what PostgreSQL writes, the job parses and the ledger stores. */
#define MEMBER(name, value)   ", ',\"" name "\":' || to_json(" value ")"
#define FLAG(name, condition) ", CASE WHEN " condition " THEN ',\"" name "\":true' END"

/* OFFSET 0 makes the planner look each type up. A join, or an EXISTS without it, may read a whole
 * catalog: then each table would cost as much as all of them. */
#define TYPED_COLUMNS_SQL                                                                          \
    "pg_attribute, LATERAL (SELECT * FROM pg_type WHERE oid = atttypid OFFSET 0) t"

/* What one look at the columns of the table c.oid tells. `version` changes with each change of a
 * column: that rewrites its row in the catalog. The others spare most tables further looks. */
#define SUMMARY_SQL                                                                                \
    "LATERAL (SELECT sum(xmin::text::bigint) AS version, max(atttypid) AS newest_type,"            \
    " count(*) FILTER (WHERE attisdropped) AS dropped, bool_or(" MAY_CHECK_SQL ") AS may_check"    \
    " FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0) summary"

/* False: the column surely has no check that only writing a row can test. Types with oids below
 * 10000 are built in, and are neither domains nor enums. */
#define MAY_CHECK_SQL                                                                              \
    "attgenerated <> '' OR atttypid >= 10000 OR atttypmod >= 0 OR"                                 \
    " atttypid IN ('bit'::regtype, 'varbit'::regtype)"

/* What COLUMNS_SQL keeps of a type, so that it looks each one up once. `next`: the type that a
 * domain or an array is made of; else 0. */
#define STEP_NAMES "next, next_typmod, is_domain, its_default, its_notnull, category"
#define STEP_SQL                                                                                   \
    "CASE WHEN typtype = 'd' THEN typbasetype WHEN typinput = 'array_in'::regproc THEN typelem"    \
    " ELSE 0 END, typtypmod, typtype = 'd', typdefault, typnotnull, typcategory"

/* clang-format off */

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
    "SELECT string_agg(concat('{\"name\":', to_json(attname)"                                      \
    MEMBER("type", "format_type(type, typmod) || CASE WHEN list <> 0 THEN '[]' ELSE '' END")       \
    MEMBER("cast", "CASE WHEN category IN ('S', 'V') AND (list <> 0 OR typmod <> -1) THEN"         \
                   " format_type(coalesce(nullif(list, 0), type), -1)"                             \
                   " WHEN list <> 0 THEN format_type(list, list_typmod) END")                      \
    MEMBER("default", "coalesce(CASE WHEN hasdef THEN (SELECT pg_get_expr(adbin, adrelid) FROM"    \
                      " pg_attrdef WHERE adrelid = c.oid AND adnum = attnum) END, fallback)")      \
    MEMBER("made", "made")                                                                         \
    FLAG("required", "required")                                                                   \
    FLAG("checked", "c.relchecks > 0 AND EXISTS (SELECT FROM pg_constraint WHERE"                  \
                    " conrelid = c.oid AND contype = 'c' AND attnum = ANY (conkey))")              \
    FLAG("literal", "type IN ('text'::regtype, 'varchar'::regtype) AND (collid = 100 OR"           \
                    " (SELECT collisdeterministic FROM pg_collation WHERE oid = collid))")         \
    ", '}'), ',' ORDER BY attnum) FROM way WHERE next = 0"

/* What one look at the table's indexes tells. Expression indexes and partial indexes don't count as
 * keys. `has_others`: some other index can refuse a row. */
#define IS_KEY_SQL "indisunique AND indisvalid AND indexprs IS NULL AND indpred IS NULL"
#define INDEXES_SQL                                                                                \
    "LATERAL (SELECT string_agg(concat('{\"columns\":', to_json(ARRAY (SELECT attname FROM"        \
    " pg_attribute WHERE attrelid = c.oid AND attnum = ANY (indkey[0:indnkeyatts - 1])"            \
    " ORDER BY attnum))"                                                                           \
    FLAG("primary", "indisprimary")                                                                \
    FLAG("deferrable", "NOT indimmediate")                                                         \
    ", '}'), ',' ORDER BY NOT indisprimary, indexrelid) FILTER (WHERE " IS_KEY_SQL ") AS keys,"    \
    " count(*) > 1 AS has_several, bool_or(indisexclusion OR NOT (" IS_KEY_SQL ")) AS has_others"  \
    " FROM pg_index WHERE indrelid = c.oid AND (indisunique OR indisexclusion)) indexes"

/* `family`: the table and its partitions, which may have triggers and indexes of their own. As a
 * replica, the session neither checks foreign keys nor runs ordinary triggers. */
#define FIRES_SQL "IN ('A', CASE WHEN is_replica THEN 'R' ELSE 'O' END::\"char\")"
#define FAMILY_SQL                                                                                 \
    "LATERAL (SELECT current_setting('session_replication_role') = 'replica' AS is_replica) r, "   \
    "LATERAL (SELECT CASE WHEN relkind = 'p' THEN ARRAY (" POSTGRES_FAMILY_SQL ")"                 \
    "  ELSE ARRAY[c.oid] END AS family,"                                                           \
    " ARRAY (SELECT confrelid FROM pg_constraint WHERE conrelid = c.oid AND contype = 'f' AND"     \
    "  NOT is_replica ORDER BY 1) AS parents OFFSET 0) f, "                                        \
    "LATERAL (SELECT CASE WHEN relhastriggers OR relkind = 'p' THEN (SELECT"                       \
    "  CASE WHEN bool_or(tgtype & 1 = 1) THEN 'single' WHEN count(*) > 0 THEN 'kept' END"          \
    "  FROM pg_trigger WHERE tgrelid = ANY (family) AND NOT tgisinternal AND"                      \
    "  tgenabled " FIRES_SQL ") END"                                                               \
    " AS trigger_order OFFSET 0) triggers"

/* COPY passes a table's rule for INSERT by, and a statement with many rows may run it only once. */
#define HAS_RULE_SQL                                                                               \
    "relhasrules AND relkind <> 'v' AND EXISTS (SELECT FROM pg_rewrite WHERE ev_class = c.oid AND" \
    " ev_type = '3' AND ev_enabled " FIRES_SQL ")"

/* For table_def.order and is_ordered_by_keys, and the tables that its rows depend on. */
#define ORDER_SQL                                                                                  \
    MEMBER("order", "coalesce(CASE WHEN " HAS_RULE_SQL " THEN 'single' END, trigger_order,"        \
                    " CASE WHEN c.oid = ANY (parents) OR relhasrules OR"                           \
                    " has_several OR relkind = 'p' AND EXISTS (SELECT FROM pg_index WHERE"         \
                    " indrelid = ANY (family) AND (indisunique OR indisexclusion)"                 \
                    " GROUP BY indrelid HAVING count(*) > 1) THEN 'kept' END)")                    \
    FLAG("key_order", "relkind = 'r' AND NOT relhasrules AND c.oid <> ALL (parents) AND"           \
                      " trigger_order IS NULL AND has_others IS NOT TRUE")                         \
    MEMBER("parents", "nullif(parents, '{}')::bigint[]")                                           \
    MEMBER("cascades", "CASE WHEN parents <> '{}' THEN ARRAY (SELECT confrelid::bigint FROM"       \
                       " pg_constraint WHERE conrelid = c.oid AND confrelid = ANY (parents) AND"   \
                       " confdeltype IN ('c', 'n', 'd') ORDER BY 1) END")                          \
    MEMBER("bases", "CASE WHEN relispartition OR relkind = 'p' THEN ARRAY (SELECT"                 \
                    " relid::bigint FROM pg_partition_ancestors(c.oid) ORDER BY 1)"                \
                    " ELSE nullif(ARRAY (SELECT inhparent::bigint FROM pg_inherits"                \
                    " WHERE inhrelid = c.oid ORDER BY 1), '{}') END")                              \
    FLAG("heirs", "relkind = 'r' AND relhassubclass")

/* What writing a row meets. `judges` is table_def.has_row_checks. `limited`: the commands that row
 * security doesn't allow the role for every row. */
#define WRITING_SQL                                                                                \
    FLAG("copy", "relkind IN ('r', 'p') AND NOT relrowsecurity")                                   \
    FLAG("xmin", "relkind IN ('r', 'p') AND has_table_privilege(c.oid, 'SELECT')")                 \
    FLAG("utc", "extract(timezone FROM timestamptz '2000-01-01') = 0 AND"                          \
                " extract(timezone FROM timestamptz '2000-07-01') = 0")                            \
    FLAG("judges", "relchecks > 0 OR relkind = 'p' OR relispartition OR relrowsecurity OR"         \
                   " may_check AND EXISTS (SELECT FROM " TYPED_COLUMNS_SQL " WHERE"                \
                   " attrelid = c.oid AND attnum > 0 AND (" MAY_CHECK_SQL ") AND"                  \
                   " (attgenerated <> '' OR typtype = 'd' OR typcategory = 'V' OR"                 \
                   " (typcategory = 'A' AND atttypmod >= 0) OR"                                    \
                   " (SELECT typtype = 'd' FROM pg_type WHERE oid = t.typelem)) OFFSET 0)")        \
    MEMBER("limited", "CASE WHEN relrowsecurity AND row_security_active(c.oid) THEN (SELECT"       \
                      " string_agg(cmd, '' ORDER BY cmd) FROM unnest('{r,w,d}'::text[]) cmd WHERE" \
                      " (SELECT bool_or(polpermissive AND is_all) AND"                             \
                      " bool_and(polpermissive OR is_all) FROM pg_policy,"                         \
                      " LATERAL (SELECT pg_get_expr(polqual, polrelid) = 'true' AS is_all) q"      \
                      " WHERE polrelid = c.oid AND polcmd::text IN (cmd, '*') AND EXISTS (SELECT"  \
                      " FROM unnest(polroles) r WHERE r = 0 OR pg_has_role(r, 'USAGE')))"          \
                      " IS NOT TRUE) END")

/* For table/alter.h: the primary key's name, the columns of domains, the labels of enums, and the
 * columns that the table is partitioned by. */
#define ALTER_SQL                                                                                  \
    MEMBER("primary", "(SELECT conname FROM pg_constraint WHERE conrelid = c.oid AND"              \
                      " contype = 'p')")                                                           \
    MEMBER("domains", "CASE WHEN newest_type >= 10000 THEN (SELECT json_object_agg(attname, true"  \
                      " ORDER BY attnum) FROM " TYPED_COLUMNS_SQL " WHERE attrelid = c.oid AND"    \
                      " atttypid >= 10000 AND (typtype = 'd' OR"                                   \
                      " (SELECT typtype = 'd' FROM pg_type WHERE oid = t.typelem))) END")          \
    MEMBER("labels", "CASE WHEN newest_type >= 10000 THEN (SELECT json_object_agg(attname, ARRAY"  \
                     " (SELECT enumlabel FROM pg_enum WHERE enumtypid = e.oid"                     \
                     " ORDER BY enumsortorder) ORDER BY attnum) FROM " TYPED_COLUMNS_SQL           \
                     " JOIN pg_type e ON e.oid = CASE WHEN t.typtype = 'e' THEN t.oid"             \
                     " WHEN t.typtype = 'd' THEN t.typbasetype ELSE t.typelem END"                 \
                     " WHERE attrelid = c.oid AND atttypid >= 10000 AND e.typtype = 'e') END")     \
    MEMBER("partitioned_by", "CASE WHEN relkind = 'p' THEN (SELECT json_object_agg(attname, true"  \
                             " ORDER BY attname) FROM pg_partitioned_table JOIN pg_attribute ON"   \
                             " attrelid = partrelid AND attnum = ANY (partattrs)"                  \
                             " WHERE partrelid = ANY (family)) END")                               \
    MEMBER("dropped", "nullif(dropped, 0)")

/* clang-format on */

/* The table or a partition of it, if it is UNLOGGED or foreign: after a crash its rows may not
 * agree with oncesink_job. */
#define UNSAFE_SQL                                                                                 \
    "LEFT JOIN LATERAL (SELECT oid::regclass AS part, relkind = 'f' AS is_foreign FROM pg_class"   \
    " WHERE (c.relkind <> 'r' OR c.relpersistence = 'u') AND oid = ANY (family) AND"               \
    " (relkind = 'f' OR (relkind = 'r' AND relpersistence = 'u')) LIMIT 1) unsafe ON true"

/* Changes with anything that TABLES_SQL tells of the table c, at a small part of its cost. It is
 * null where that depends on more than the table's own rows in the catalog: on partitions, on
 * policies or rules, or on types that users have made, whose oids begin at 16384. */
#define FINGERPRINT_SQL                                                                            \
    "CASE WHEN relkind = 'r' AND NOT relispartition AND NOT relrowsecurity AND NOT relhasrules "   \
    "AND"                                                                                          \
    " newest_type < 16384 THEN (version, c.oid, c.oid::regclass, c.xmin, relhassubclass,"          \
    " has_table_privilege(c.oid, 'SELECT'), current_setting('TimeZone'),"                          \
    " current_setting('session_replication_role'),"                                                \
    " ARRAY (SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE adrelid = c.oid),"           \
    " ARRAY (SELECT (xmin, indisvalid) FROM pg_index WHERE indrelid = c.oid),"                     \
    " ARRAY (SELECT xmin FROM pg_constraint WHERE conrelid = c.oid),"                              \
    " CASE WHEN relhastriggers THEN"                                                               \
    "  ARRAY (SELECT xmin FROM pg_trigger WHERE tgrelid = c.oid) END,"                             \
    " ARRAY (SELECT inhparent FROM pg_inherits WHERE inhrelid = c.oid))::text END"

/* A row for each name of the array, with its table c if there is one. */
#define ASKED_SQL                                                                                  \
    "FROM unnest(ARRAY[%s]) WITH ORDINALITY AS asked (name, place) "                               \
    "LEFT JOIN pg_class c ON c.oid = to_regclass(name), " SUMMARY_SQL

/* This statement is only parsed. LOCK TABLE would refuse a foreign table, and a role that has its
 * permissions by column. */
#define LOCK_SQL "INSERT INTO %s DEFAULT VALUES"

#define VERSIONS_SQL                                                                               \
    "SELECT version FROM (SELECT place,"                                                           \
    " to_regclass(name) AS oid FROM unnest(ARRAY[%s]) WITH ORDINALITY AS asked (name, place)"      \
    " OFFSET 0) c, " SUMMARY_SQL " ORDER BY place"

#define CONFIRM_SQL "SET LOCAL jit = off; SELECT " FINGERPRINT_SQL " " ASKED_SQL " ORDER BY place"

enum { TABLES_JSON, TABLES_UNSAFE_NAME, TABLES_IS_FOREIGN, TABLES_VERSION, TABLES_FINGERPRINT };

/* A row for each name of the array, in its order. Some parts are put in later: a C compiler needn't
 * accept so long a string. */
#define TABLES_SQL                                                                                 \
    "SELECT CASE WHEN c.oid IS NOT NULL THEN concat('{\"name\":', to_json(c.oid::regclass),"       \
    " ',\"database\":true,\"id\":', c.oid, ',\"columns\":[', (%s), '],\"keys\":[', keys, ']'"      \
    " %s %s, '}') END, part, is_foreign, version, " FINGERPRINT_SQL " " ASKED_SQL ", " INDEXES_SQL \
    ", " FAMILY_SQL " " UNSAFE_SQL " ORDER BY place"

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
    struct search search = {.until = tables->count};

    while (search_next(&search)) {
        search_narrow(&search, strcmp(tables->items[search.at]->asked, name) < 0);
    }
    return search.at;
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
    return clock_monotonic_ms() - table->asked_ms >= TABLE_AGE_MS;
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

        list.items[row]->asked_ms = is_same ? clock_monotonic_ms() : 0;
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
                                    ORDER_SQL WRITING_SQL, ALTER_SQL, list.names.at),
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
        table->asked_ms = table->def != NULL ? clock_monotonic_ms() : 0;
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

struct locking {
    struct postgres *postgres;
    struct table_list list;
    bool has_changed; /* some table's columns have */
};

static void locking_take_versions(void *arg, size_t statement)
{
    struct locking *locking = arg;

    (void)statement;
    for (int row = 0; row < (int)locking->list.count; row++) {
        struct postgres_table *table = locking->list.items[row];

        if (strcmp(postgres_text(locking->postgres, row, 0), table->version) != 0) {
            table->asked_ms = 0;
            locking->has_changed = true;
        }
    }
}

bool postgres_tables_lock(struct postgres_tables *tables, struct postgres *postgres,
                          const char *const *names, size_t count, struct err *err)
{
    struct locking locking = {.postgres = postgres};
    bool ok = postgres_tables_read(tables, postgres, names, count, err);

    locking.list = table_list_make(tables, names, count, table_is_there);
    for (size_t i = 0; ok && i < locking.list.count; i++) {
        char *sql = mem_print(LOCK_SQL, locking.list.items[i]->def->name);

        ok = postgres_send_parse(postgres, sql, err);
        free(sql);
    }
    /* This statement sees what was committed during the wait for the locks. */
    if (ok && locking.list.count > 0) {
        char *sql = mem_print(VERSIONS_SQL, locking.list.names.at);

        ok = postgres_send(postgres, sql, err) &&
             postgres_finish_rows(postgres, locking_take_versions, &locking, err);
        free(sql);
    }
    table_list_deinit(&locking.list);
    return ok && (!locking.has_changed ||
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
    size_t count = rows->column_count - (rows_have_op_column(rows) ? 1 : 0);
    size_t key_columns = 0;

    for (size_t i = 0; i < count; i++) {
        const struct column *column =
            table_def_column(def, rows->columns[i], strlen(rows->columns[i]), i);

        if (column == NULL) {
            return table_refuse_column(def, rows->columns[i], err);
        }
        key_columns += table_key_has(key, (size_t)(column - def->columns)) ? 1 : 0;
    }
    if (rows_have_op_column(rows) && !rows->never_deletes &&
        (key == NULL || key_columns < key->count)) {
        return err_set(err, ERR_SETTINGS, 0,
                       "INSERT INTO db.%s has " ROWS_DELETES ", but no row could be found: %s",
                       rows->name,
                       key == NULL ? "give the table a primary key"
                                   : "name all columns of the table's primary key in its list");
    }
    return true;
}
