/* A source in PostgreSQL (diff_source.h). */
#include "recover/compare/diff_internal.h"

#include "base/strbuf.h"
#include "postgres/postgres_table.h"
#include "table/target/target.h"

#include "stray_exclusions_sql.h"

#include <inttypes.h>

/* The columns whose name the entry ends with. */
static const char SOURCE_COLUMNS_SQL[] =
    "SELECT c.oid, nspname, relname, attname "
    "FROM pg_attribute JOIN pg_class c ON c.oid = attrelid "
    "JOIN pg_namespace n ON n.oid = relnamespace "
    "WHERE relkind IN ('r', 'p') AND nspname !~ '^pg_' AND attnum > 0 "
    "AND strpos(:entry, attname) > 0";

/* ---- either side ---- */

static bool pg_source_ask_relations(struct diff *diff, enum table_side side, char *const *names,
                                    size_t count, struct relation *relations_out, struct err *err)
{
    return relations_ask(diff->servers[side], names, count, relations_out, err);
}

static bool pg_source_describe(struct diff *diff, struct diff_table *table, enum table_side side,
                               struct err *err)
{
    struct postgres *postgres = diff->servers[side];
    struct postgres_tables tables = {0};
    struct table_def *def = NULL;
    bool ok = side_scan_begin(postgres, false, err) &&
              postgres_tables_need(&tables, postgres, table->sql_names[side], &def, err) &&
              postgres_run(postgres, mem_text("COMMIT"), err);

    if (side == IN_SOURCE && diff->config->source_publication != NULL) {
        struct relation *source = &table->relations[IN_SOURCE];
        char *name = mem_print(",%s,", diff->config->source_publication);

        source->has_row_filter &= strstr(source->unfiltered_in, name) == NULL;
        free(name);
    }
    if (ok) {
        table->defs[side] = table_def_new(def->text);
    }
    postgres_tables_deinit(&tables);
    return ok;
}

static bool pg_source_has_rows(struct diff *diff, const struct diff_table *table,
                               enum table_side side, bool *has_rows_out, struct err *err)
{
    struct postgres *postgres = diff->servers[side];

    if (!side_scan_begin(postgres, false, err) ||
        !postgres_run(postgres,
                      mem_print("SELECT EXISTS (SELECT FROM %s%s); COMMIT",
                                table->relations[side].is_partitioned ? "" : "ONLY ",
                                table->sql_names[side]),
                      err)) {
        return false;
    }
    *has_rows_out = postgres_is_true(postgres, 0, 0);
    return true;
}

static bool pg_source_look_up(struct diff *diff, const struct diff_table *table,
                              enum table_side side, struct lookup *lookup, struct err *err)
{
    const struct side_scan scan = diff_scan_of(diff, table, side);

    return side_scan_begin(scan.postgres, false, err) && lookup_read(lookup, &scan, 0, err) &&
           postgres_run(scan.postgres, mem_text("COMMIT"), err);
}

/* ---- the server ---- */

static bool pg_source_reach(struct diff *diff, struct err *err)
{
    return postgres_is_connected(diff->servers[IN_SOURCE]) ||
           postgres_connect(diff->servers[IN_SOURCE], err);
}

static bool pg_source_ask_facts(struct diff *diff, struct err *err)
{
    return server_facts_ask(diff->servers[IN_SOURCE], &diff->source, err);
}

/* ---- its catalog ---- */

static const char *pg_source_schema_of(const struct diff *diff, const struct source_table *table)
{
    (void)diff;
    return table->schema;
}

static bool pg_source_check(const struct diff *diff, const struct diff_table *table,
                            bool is_one_database, struct err *err)
{
    const struct relation *copy = &table->relations[IN_COPY];
    const struct source_table *source_table = table->source_table;

    if (source_table != NULL && source_table->connector[0] != '\0' &&
        strcmp(source_table->connector, "postgresql") != 0) {
        return diff_refuse_connector(table, "PostgreSQL", err);
    }
    if (is_one_database && copy->id != 0 && copy->id == table->relations[IN_SOURCE].id) {
        return err_set(
            err, ERR_DECISION, 0,
            "source.database leads to the copy itself or its standby, %s: name the database that "
            "Debezium reads",
            postgres_name(diff->servers[IN_SOURCE]));
    }
    if (!diff->options.takes_any_name && source_table != NULL && source_table->table[0] != '\0' &&
        strcmp(source_table->db, diff->source.database) != 0) {
        return err_set(err, ERR_DECISION, 0,
                       "source.database is %s, but the events of '%s' are from the database %s",
                       postgres_name(diff->servers[IN_SOURCE]), table->topic, source_table->db);
    }
    return true;
}

static bool pg_source_finish_list(struct diff *diff, const struct server_facts *copy,
                                  struct err *err)
{
    bool ok;

    diff->uses_md5 = strcmp(copy->probe, diff->source.probe) != 0;
    ok = diff_list_partitions(diff, err);
    for (size_t i = 0; ok && i < diff->count; i++) {
        ok = pg_source_check(diff, &diff->tables[i], server_is_copy(&diff->source, copy), err);
    }
    return ok;
}

static bool pg_source_list_others(struct diff *diff, struct other_tables *others, struct err *err)
{
    struct buffer ids = {0};
    bool ok;

    for (size_t i = 0; i < diff->count; i++) {
        strbuf_list(&ids, ",", "%" PRId64, diff->tables[i].relations[IN_SOURCE].id);
    }
    ok = relations_list_others(diff->servers[IN_SOURCE], strbuf_text(&ids), others, err);
    buffer_deinit(&ids);
    return ok;
}

static bool pg_source_list_strays(struct diff *diff, struct strlist *entries, struct err *err)
{
    struct postgres *source = diff->servers[IN_SOURCE];
    struct buffer given = {0};
    bool ok;

    strbuf_add(&given, "%s, '{0", postgres_literal(source, diff->config->source_excluded));
    for (size_t i = 0; i < diff->count; i++) {
        strbuf_add(&given, ",%" PRId64, diff->tables[i].relations[IN_SOURCE].id);
    }
    strbuf_add(&given, "}'");
    ok = postgres_run(source, postgres_query(STRAY_EXCLUSIONS_SQL, ":given", given.at), err);
    buffer_deinit(&given);
    for (int row = 0; ok && row < postgres_row_count(source); row++) {
        strlist_add(entries, mem_text(postgres_text(source, row, 0)));
    }
    return ok;
}

static bool pg_source_list_columns(struct diff *diff, const char *entry, column_taker *take,
                                   void *arg, struct err *err)
{
    struct postgres *source = diff->servers[IN_SOURCE];
    const char *quoted = postgres_literal(source, entry);
    bool ok = postgres_run(source, postgres_query(SOURCE_COLUMNS_SQL, ":entry", quoted), err);

    for (int row = 0; ok && row < postgres_row_count(source); row++) {
        take(arg, &(struct source_column){.table_id = postgres_number(source, row, 0),
                                          .schema = postgres_text(source, row, 1),
                                          .table = postgres_text(source, row, 2),
                                          .name = postgres_text(source, row, 3)});
    }
    return ok;
}

const struct diff_source DIFF_POSTGRES = {
    .reach = pg_source_reach,
    .ask_facts = pg_source_ask_facts,
    .schema_of = pg_source_schema_of,
    .sql_name = target_name_in_database,
    .ask_relations = pg_source_ask_relations,
    .finish_list = pg_source_finish_list,
    .list_others = pg_source_list_others,
    .list_strays = pg_source_list_strays,
    .list_columns = pg_source_list_columns,
    .describe = pg_source_describe,
    .has_rows = pg_source_has_rows,
    .look_up = pg_source_look_up,
};
