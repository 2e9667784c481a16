#include "recover/compare/relation.h"

#include "base/strbuf.h"
#include "base/strlist.h"

#include "other_tables_sql.h"
#include "relations_sql.h"
#include "server_facts_sql.h"

bool server_facts_ask(struct postgres *postgres, struct server_facts *server_out, struct err *err)
{
    enum { DATABASE, IDENTITY, PROBE, IS_STANDBY, HAS_SLOT, NOW, LSN, REPLAY_MS, XID, JOB_TABLES };

    if (!postgres_run(postgres, mem_text(SERVER_FACTS_SQL), err)) {
        return false;
    }
    *server_out = (struct server_facts){
        .is_standby = postgres_is_true(postgres, 0, IS_STANDBY),
        .has_active_slot = postgres_is_true(postgres, 0, HAS_SLOT),
        .now_ms = postgres_number(postgres, 0, NOW),
        .lsn = postgres_number(postgres, 0, LSN),
        .next_xid = (uint32_t)postgres_number(postgres, 0, XID),
        .replay_ms = postgres_number(postgres, 0, REPLAY_MS),
    };
    snprintf(server_out->database, SERVER_TEXT_SIZE, "%s", postgres_text(postgres, 0, DATABASE));
    snprintf(server_out->name, SERVER_TEXT_SIZE, "%s", postgres_name(postgres));
    snprintf(server_out->identity, SERVER_TEXT_SIZE, "%s", postgres_text(postgres, 0, IDENTITY));
    snprintf(server_out->probe, SERVER_TEXT_SIZE, "%s", postgres_text(postgres, 0, PROBE));
    snprintf(server_out->job_tables, SERVER_TEXT_SIZE, "%s",
             postgres_text(postgres, 0, JOB_TABLES));
    return true;
}

/* The system identifier can't tell: a copy may have begun as a base backup of its source. */
bool server_is_copy(const struct server_facts *server, const struct server_facts *copy)
{
    return strcmp(server->identity, copy->identity) == 0 ||
           (server->is_standby && copy->job_tables[0] != '\0' &&
            strcmp(server->job_tables, copy->job_tables) == 0);
}

bool xid_is_newer(const struct server_facts *server, uint32_t xid, uint32_t than)
{
    enum { FIRST_NORMAL_XID = 3 };

    return xid >= FIRST_NORMAL_XID && server->next_xid - xid < server->next_xid - than;
}

/* ---- tables ---- */

/* As postgres_run. Compiling a catalog query would take longer than running it. */
static bool run_without_jit(struct postgres *postgres, char *query, struct err *err)
{
    char *sql = mem_print("SET LOCAL jit = off; %s", query);

    free(query);
    return postgres_run(postgres, sql, err);
}

void relation_deinit(struct relation *relation)
{
    free(relation->fingerprint);
    free(relation->cascades);
    free(relation->enums);
    free(relation->unlisted);
    free(relation->unfiltered_in);
    *relation = (struct relation){0};
}

bool relations_ask(struct postgres *postgres, char *const *names, size_t count,
                   struct relation *relations_out, struct err *err)
{
    enum {
        ID,
        FINGERPRINT,
        ENUMS,
        UNLISTED,
        IS_TABLE,
        IS_PARTITIONED,
        TRIGGERS,
        DELETES,
        UPDATES,
        FILTER,
        UNFILTERED
    };
    struct buffer list = {0};
    bool ok;

    for (size_t i = 0; i < count; i++) {
        strbuf_list(&list, ", ", "%s", postgres_literal(postgres, names[i]));
    }
    ok =
        run_without_jit(postgres, postgres_query(RELATIONS_SQL, ":names", strbuf_text(&list)), err);
    buffer_deinit(&list);
    for (int row = 0; ok && row < (int)count; row++) {
        relations_out[row] = (struct relation){
            .id = postgres_number(postgres, row, ID),
            .fingerprint = mem_text(postgres_text(postgres, row, FINGERPRINT)),
            .enums = mem_text(postgres_text(postgres, row, ENUMS)),
            .unlisted = mem_text(postgres_text(postgres, row, UNLISTED)),
            .is_table = postgres_is_true(postgres, row, IS_TABLE),
            .is_partitioned = postgres_is_true(postgres, row, IS_PARTITIONED),
            .has_triggers = postgres_is_true(postgres, row, TRIGGERS),
            .cascades_deletes = postgres_is_true(postgres, row, DELETES),
            .cascades_updates = postgres_is_true(postgres, row, UPDATES),
            .has_row_filter = postgres_is_true(postgres, row, FILTER),
            .unfiltered_in = mem_text(postgres_text(postgres, row, UNFILTERED)),
        };
    }
    return ok;
}

void other_tables_deinit(struct other_tables *others)
{
    strlist_deinit(&others->schemas);
    strlist_deinit(&others->names);
}

bool relations_list_others(struct postgres *postgres, const char *ids, struct other_tables *others,
                           struct err *err)
{
    enum { SCHEMA, NAME, IS_ORDINARY };

    if (!run_without_jit(postgres, postgres_query(OTHER_TABLES_SQL, ":ids", ids), err)) {
        return false;
    }
    for (int row = 0; row < postgres_row_count(postgres); row++) {
        const char *schema = postgres_text(postgres, row, SCHEMA);
        const char *name = postgres_text(postgres, row, NAME);

        strlist_add(&others->schemas, mem_text(schema));
        strlist_add(&others->names, mem_text(name));
        if (postgres_is_true(postgres, row, IS_ORDINARY)) {
            strlist_add(others->ordinary, mem_print("%s.%s", schema, name));
        }
    }
    return true;
}
