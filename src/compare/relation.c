#include "compare/relation.h"

#include "base/strbuf.h"
#include "base/strlist.h"
#include "postgres/postgres_table.h"

/* hashtextextended depends on the server's byte order and encoding, and no version promises it. */
#define SERVER_SQL                                                                                 \
    "SELECT current_database(),"                                                                   \
    " concat(extract(epoch FROM pg_postmaster_start_time())::numeric(20, 3), current_database())," \
    " concat(current_setting('server_encoding'),"                                                  \
    "  hashtextextended('a text that is longer than two words' COLLATE \"C\", -1234567890123)),"   \
    " pg_is_in_recovery(), EXISTS (SELECT FROM pg_replication_slots"                               \
    "  WHERE active AND slot_type = 'logical' AND database = current_database()),"                 \
    " (extract(epoch FROM clock_timestamp()) * 1000)::bigint, pg_last_wal_replay_lsn() - '0/0',"   \
    " ceil(extract(epoch FROM pg_last_xact_replay_timestamp()) * 1000)::bigint"

bool server_facts_ask(struct postgres *postgres, struct server_facts *server_out, struct err *err)
{
    enum { DATABASE, IDENTITY, PROBE, IS_STANDBY, HAS_SLOT, NOW, REPLAY_LSN, REPLAY_MS };

    if (!postgres_run(postgres, mem_text(SERVER_SQL), err)) {
        return false;
    }
    *server_out = (struct server_facts){
        .is_standby = postgres_is_true(postgres, 0, IS_STANDBY),
        .has_active_slot = postgres_is_true(postgres, 0, HAS_SLOT),
        .now_ms = postgres_number(postgres, 0, NOW),
        .replay_lsn = postgres_number(postgres, 0, REPLAY_LSN),
        .replay_ms = postgres_number(postgres, 0, REPLAY_MS),
    };
    snprintf(server_out->database, SERVER_TEXT_SIZE, "%s", postgres_text(postgres, 0, DATABASE));
    snprintf(server_out->identity, SERVER_TEXT_SIZE, "%s", postgres_text(postgres, 0, IDENTITY));
    snprintf(server_out->probe, SERVER_TEXT_SIZE, "%s", postgres_text(postgres, 0, PROBE));
    return true;
}

/* ---- tables ---- */

/* The table, and those that it is a partition of. */
#define ANCESTORS_SQL                                                                              \
    "WITH RECURSIVE whole (id) AS (SELECT c.oid UNION SELECT inhparent FROM pg_inherits, whole"    \
    " WHERE inhrelid = id) SELECT id FROM whole"

#define LIVE_COLUMNS "attrelid = c.oid AND attnum > 0 AND NOT attisdropped"

/* A renamed label of an enum changes rows, though it touches no table. A failover changes nothing
 * here, but a connection that has got to a standby must be noticed. */
#define FINGERPRINT_SQL                                                                            \
    "concat(pg_is_in_recovery(),"                                                                  \
    " ARRAY (SELECT (oid, relfilenode) FROM pg_class WHERE oid = ANY (family) ORDER BY oid),"      \
    " ARRAY (SELECT (attnum, attname, atttypid, atttypmod, attnotnull, attgenerated,"              \
    "  ARRAY (SELECT enumlabel FROM pg_enum, pg_type t WHERE t.oid = atttypid AND"                 \
    "   enumtypid IN (t.oid, typelem, typbasetype) ORDER BY enumsortorder))"                       \
    "  FROM pg_attribute WHERE " LIVE_COLUMNS " ORDER BY attnum),"                                 \
    " ARRAY (SELECT indkey::text FROM pg_index WHERE indrelid = c.oid AND indisunique AND"         \
    "  indisvalid ORDER BY 1), fires, deletes, updates, filters)"

/* As a replica, the session neither follows foreign keys nor runs ordinary triggers. */
#define FIRES "IN ('A', CASE WHEN is_replica THEN 'R' ELSE 'O' END::\"char\")"

#define REFERENCES_SQL                                                                             \
    "SELECT FROM pg_constraint f WHERE contype = 'f' AND confrelid = ANY (family) AND "            \
    "NOT is_replica"

/* to_regclass fails without USAGE on the schema, which would hide all other tables. The column
 * prqual is there from PostgreSQL 15 on. */
#define RELATIONS_SQL                                                                              \
    "SET LOCAL jit = off; SELECT c.oid, " FINGERPRINT_SQL ","                                      \
    " (SELECT string_agg(left((typtype = 'e')::text, 1), '' ORDER BY attnum)"                      \
    "  FROM pg_attribute JOIN pg_type t ON t.oid = atttypid WHERE " LIVE_COLUMNS "),"              \
    " NOT EXISTS (SELECT FROM pg_class WHERE oid = ANY (family) AND relkind NOT IN ('r', 'p')),"   \
    " c.relkind = 'p', fires, deletes, updates, filters "                                          \
    "FROM unnest(ARRAY[%s]::text[]) WITH ORDINALITY AS asked (name, place) "                       \
    "CROSS JOIN LATERAL parse_ident(name) parts LEFT JOIN pg_class c ON c.oid = "                  \
    "CASE WHEN cardinality(parts) = 1 THEN to_regclass(name)::oid ELSE (SELECT r.oid"              \
    " FROM pg_class r JOIN pg_namespace n ON n.oid = relnamespace"                                 \
    " WHERE nspname = parts[1]::name AND relname = parts[2]::name) END, "                          \
    "LATERAL (SELECT current_setting('session_replication_role') = 'replica' AS is_replica,"       \
    " ARRAY (" POSTGRES_FAMILY_SQL ") AS family OFFSET 0) a, LATERAL (SELECT"                      \
    " EXISTS (SELECT FROM pg_trigger WHERE tgrelid = ANY (family) AND NOT tgisinternal AND"        \
    "  tgenabled " FIRES ") OR EXISTS (SELECT FROM pg_rewrite WHERE ev_class = c.oid AND"          \
    "  ev_enabled " FIRES ") AS fires,"                                                            \
    " EXISTS (" REFERENCES_SQL " AND confdeltype IN ('c', 'n', 'd')) AS deletes,"                  \
    " EXISTS (" REFERENCES_SQL " AND confupdtype IN ('c', 'n', 'd') AND NOT EXISTS"                \
    "  (SELECT FROM pg_index WHERE indexrelid = f.conindid AND indisprimary)) AS updates,"         \
    " EXISTS (SELECT FROM pg_publication_rel p WHERE prrelid = ANY (family || ARRAY"               \
    "  (" ANCESTORS_SQL ")) AND to_jsonb(p) ->> 'prqual' IS NOT NULL) AS filters OFFSET 0) b "     \
    "ORDER BY place"

void relation_deinit(struct relation *relation)
{
    free(relation->fingerprint);
    free(relation->enums);
    *relation = (struct relation){0};
}

bool relations_ask(struct postgres *postgres, char *const *names, size_t count,
                   struct relation *relations_out, struct err *err)
{
    enum { ID, FINGERPRINT, ENUMS, IS_TABLE, IS_PARTITIONED, TRIGGERS, DELETES, UPDATES, FILTER };
    struct buffer list = {0};
    bool ok;

    for (size_t i = 0; i < count; i++) {
        char *name = postgres_quote_text(names[i]);

        strbuf_list(&list, ", ", "%s", name);
        free(name);
    }
    ok = postgres_run(postgres, mem_print(RELATIONS_SQL, strbuf_text(&list)), err);
    buffer_deinit(&list);
    for (int row = 0; ok && row < (int)count; row++) {
        relations_out[row] = (struct relation){
            .id = postgres_number(postgres, row, ID),
            .fingerprint = mem_text(postgres_text(postgres, row, FINGERPRINT)),
            .enums = mem_text(postgres_text(postgres, row, ENUMS)),
            .is_table = postgres_is_true(postgres, row, IS_TABLE),
            .is_partitioned = postgres_is_true(postgres, row, IS_PARTITIONED),
            .has_triggers = postgres_is_true(postgres, row, TRIGGERS),
            .cascades_deletes = postgres_is_true(postgres, row, DELETES),
            .cascades_updates = postgres_is_true(postgres, row, UPDATES),
            .has_row_filter = postgres_is_true(postgres, row, FILTER),
        };
    }
    return ok;
}

/* Only tables of the log can have a topic: none that is temporary or UNLOGGED. */
#define OTHERS_SQL                                                                                 \
    "SELECT nspname || '.' || relname FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace" \
    " WHERE relkind = 'r' AND relpersistence = 'p' AND nspname !~ '^(pg_|information_schema$)'"    \
    " AND NOT ARRAY[%s]::oid[] && CASE WHEN relispartition THEN ARRAY (" ANCESTORS_SQL ")"         \
    " ELSE ARRAY[c.oid] END ORDER BY nspname, relname"

bool relations_list_others(struct postgres *postgres, const char *ids, struct strlist *names,
                           struct err *err)
{
    if (!postgres_run(postgres, mem_print("SET LOCAL jit = off; " OTHERS_SQL, ids), err)) {
        return false;
    }
    for (int row = 0; row < postgres_row_count(postgres); row++) {
        strlist_add(names, mem_text(postgres_text(postgres, row, 0)));
    }
    return true;
}
