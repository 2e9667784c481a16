/* The two servers, and the list of tables. */
#include "recover/compare/diff_internal.h"

#include "base/strbuf.h"
#include "base/strlist.h"
#include "config/config_address.h"
#include "config/config_inputs.h"
#include "postgres/postgres_job.h"
#include "postgres/postgres_offset.h"
#include "postgres/postgres_table.h"
#include "recover/compare/mysql_client.h"
#include "table/row/field_map.h"
#include "table/target/stored_mapping.h"

static void diff_table_deinit(struct diff_table *table)
{
    comparison_deinit(&table->comparison);
    mysql_table_deinit(&table->mysql);
    if (table->defs[IN_COPY] != NULL) {
        field_map_free(table->defs[IN_COPY]->map);
    }
    for (enum table_side side = 0; side < TABLE_SIDES; side++) {
        free(table->sql_names[side]);
        relation_deinit(&table->relations[side]);
        table_def_free(table->defs[side]);
    }
    for (enum diff_kind kind = 0; kind < DIFF_KINDS; kind++) {
        strlist_deinit(&table->examples[kind]);
    }
    buffer_deinit(&table->differs);
    buffer_deinit(&table->unproven);
    buffer_deinit(&table->placement);
    strlist_deinit(&table->ancestors);
    free(table->topic);
    free(table->name);
    free(table->signature);
    free(table->columns_differ);
    free(table->refused_why);
}

static void diff_reset(struct diff *diff)
{
    for (size_t i = 0; i < diff->count; i++) {
        diff_table_deinit(&diff->tables[i]);
    }
    free(diff->tables);
    source_topics_deinit(&diff->source_topics);
    buffer_deinit(&diff->log_statements);
    diff_file_close(diff->candidates);
    diff->tables = NULL;
    diff->count = 0;
    diff->candidates = NULL;
}

/* A repair from MySQL looks for the job's sessions, so its own must have another name. */
struct postgres *diff_new_session(const struct diff *diff)
{
    struct postgres *copy = postgres_new(diff->config);

    postgres_wait_with(copy, (struct patience){.timeout_ms = DIFF_ANSWER_MS});
    if (diff->is_mysql) {
        postgres_set_application_name(copy, "oncesink-recover");
    }
    return copy;
}

struct diff *diff_new(const struct config *config, const struct diff_options *options)
{
    struct diff *diff = mem_zero(sizeof(*diff));

    diff->config = config;
    diff->options = *options;
    diff->is_mysql =
        config->source_database != NULL && config_address_is_mysql(config->source_database);
    diff->servers[IN_COPY] = diff_new_session(diff);
    diff->kind = diff->is_mysql ? &DIFF_MYSQL : &DIFF_POSTGRES;
    diff->servers[IN_SOURCE] = postgres_new_source(config);
    postgres_wait_with(diff->servers[IN_SOURCE], (struct patience){.timeout_ms = DIFF_ANSWER_MS});
    diff->mysql = mysql_client_new(config);
    return diff;
}

void diff_free(struct diff *diff)
{
    if (diff != NULL) {
        diff_reset(diff);
        postgres_free(diff->servers[IN_COPY]);
        postgres_free(diff->servers[IN_SOURCE]);
        postgres_free(diff->job_lock);
        mysql_client_free(diff->mysql);
        free(diff);
    }
}

/* ---- the servers ---- */

bool diff_wrap_error(enum table_side side, struct err *err)
{
    if (err->kind == ERR_CONTENT) {
        err->kind = ERR_DECISION; /* no row can be set aside here */
    }
    return err_wrap(err, "%s", side == IN_COPY ? "the copy" : "the source");
}

void diff_disconnect(struct diff *diff)
{
    postgres_disconnect(diff->servers[IN_COPY]);
    postgres_disconnect(diff->servers[IN_SOURCE]);
    mysql_client_disconnect(diff->mysql);
}

enum table_side diff_side_at_limit(const struct diff *diff, const struct err *err)
{
    if (err->kind != ERR_TEMPORARY) {
        return TABLE_SIDES;
    }
    for (enum table_side side = 0; side < TABLE_SIDES; side++) {
        if (postgres_fault(diff->servers[side])->limit_met == POSTGRES_LIMIT_QUERY) {
            return side;
        }
    }
    return mysql_client_needs_fewer_rows(diff->mysql) ? IN_SOURCE : TABLE_SIDES;
}

bool diff_fail(struct diff *diff, enum table_side side, struct err *err)
{
    diff_disconnect(diff);
    return diff_wrap_error(side, err);
}

bool diff_reach(struct diff *diff, struct err *err)
{
    struct postgres *copy = diff->servers[IN_COPY];
    bool has_copy = postgres_is_connected(copy) || postgres_connect(copy, err);

    if (has_copy && diff->kind->reach(diff, err)) {
        return true;
    }
    diff_disconnect(diff);
    return err->kind != ERR_SETTINGS && /* that names its setting */
           err_wrap(err, "%s", has_copy ? "source.database" : "output.database");
}

bool diff_ask_source(struct diff *diff, struct err *err)
{
    return diff_reach(diff, err) &&
           (diff->kind->ask_facts(diff, err) || diff_fail(diff, IN_SOURCE, err));
}

bool diff_ask_offsets(struct diff *diff, struct shared_offsets *offsets, struct err *err)
{
    struct postgres *copy = diff->servers[IN_COPY];
    const char *job = diff->config->job_name;
    struct ledger_inputs inputs = {0};
    struct postgres_job found;
    bool has_tables = false;
    bool ok;

    if (!diff_reach(diff, err)) {
        return false;
    }
    ok = postgres_job_read(copy, job, false, &found, err);
    if (ok && found.is_shared) {
        ok = postgres_offset_find_tables(copy, &has_tables, err) &&
             (!has_tables || postgres_offset_read(copy, job, offsets, err));
    } else if (ok) {
        ok = postgres_job_read_inputs(copy, job, &found, &inputs, err);
    }
    for (size_t i = 0; i < inputs.count; i++) {
        const struct ledger_input *input = &inputs.items[i];
        struct shared_offset offset = {.topic = input->topic,
                                       .partition = input->partition,
                                       .next_offset = input->next_offset};

        memcpy(offset.topic_id, input->topic_id, TOPIC_ID_SIZE);
        shared_offsets_put(offsets, &offset);
    }
    ledger_inputs_deinit(&inputs);
    return ok || diff_fail(diff, IN_COPY, err);
}

/* ---- the list of tables ---- */

/* Without a row in oncesink_source, the topic's name tells the table: PREFIX.SCHEMA.TABLE. */
static void diff_table_init(struct diff_table *table, const struct diff *diff, const char *topic,
                            const struct target *target)
{
    const struct source_table *source_table = source_topics_find(&diff->source_topics, topic);
    bool is_named = source_table != NULL && source_table->table[0] != '\0';
    char *schema = is_named ? mem_text(diff->kind->schema_of(diff, source_table))
                            : config_table_name("{schema}", topic);
    char *name = is_named ? mem_text(source_table->table) : config_table_name("{table}", topic);

    *table = (struct diff_table){
        .topic = mem_text(topic),
        .name = mem_print("%s%s%s", schema, schema[0] == '\0' ? "" : ".", name),
        .sql_names = {mem_text(target->name),
                      diff->kind->sql_name(schema[0] == '\0' ? NULL : schema,
                                           name[0] == '\0' ? topic : name)},
        .is_chosen = true,
        .source_table = source_table,
    };
    if (target->topics.count > 1) {
        table->not_compared = table->refusal = "several topics fill its copy";
    } else if (source_table != NULL && source_table->has_several_sources) {
        table->not_compared = table->refusal = "its topic has events of several tables";
    }
    free(schema);
    free(name);
}

struct diff_table *diff_add_table(struct diff *diff, const char *topic, const char *schema,
                                  const char *name)
{
    struct targets *targets = targets_new(diff->config);

    diff->tables = mem_grow(diff->tables, diff->count + 1, sizeof(*diff->tables));
    diff->tables[diff->count] = (struct diff_table){
        .topic = mem_text(topic),
        .name = mem_print("%s.%s", schema, name),
        .sql_names = {mem_text(targets_find(targets, topic)->name),
                      diff->kind->sql_name(schema, name)},
    };
    targets_free(targets);
    return &diff->tables[diff->count++];
}

void diff_keep_chosen(struct diff *diff, size_t first)
{
    size_t kept = first;

    for (size_t i = first; i < diff->count; i++) {
        if (diff->tables[i].is_chosen) {
            diff->tables[kept++] = diff->tables[i];
        } else {
            diff_table_deinit(&diff->tables[i]);
        }
    }
    diff->count = kept;
}

static void diff_list_topics(struct diff *diff)
{
    struct targets *targets = targets_new(diff->config);

    for (size_t i = 0; i < diff->source_topics.count; i++) {
        if (config_inputs_has(diff->config, diff->source_topics.items[i].topic)) {
            (void)targets_find(targets, diff->source_topics.items[i].topic);
        }
    }
    diff->count = targets->topic_count;
    diff->tables = mem_array(diff->count, sizeof(*diff->tables));
    for (size_t i = 0; i < diff->count; i++) {
        diff_table_init(&diff->tables[i], diff, targets->topics[i]->topic,
                        targets->topics[i]->target);
    }
    targets_free(targets);
}

bool diff_list_relations(struct diff *diff, size_t first, struct err *err)
{
    const size_t count = diff->count - first;
    bool ok = true;

    for (enum table_side side = 0; ok && side < TABLE_SIDES; side++) {
        char **names = mem_array(count, sizeof(*names));
        struct relation *relations = mem_array(count, sizeof(*relations));

        for (size_t i = 0; i < count; i++) {
            names[i] = diff->tables[first + i].sql_names[side];
        }
        ok = diff_reader(diff, side)->ask_relations(diff, side, names, count, relations, err) ||
             diff_fail(diff, side, err);
        for (size_t i = 0; i < count; i++) {
            diff->tables[first + i].relations[side] = relations[i];
        }
        free(relations);
        free(names);
    }
    return ok;
}

bool diff_refuse_connector(const struct diff_table *table, const char *server, struct err *err)
{
    return err_set(
        err, ERR_SETTINGS, 0,
        "the events of '%s' are from %s, but source.database is in %s. Name the database "
        "that Debezium reads, if that is in PostgreSQL, MySQL or MariaDB. Otherwise let "
        "Debezium take a new snapshot: see oncesink-debezium(7)",
        table->topic, table->source_table->connector, server);
}

/* Decides what the catalogs and oncesink_source can tell. */
static void diff_table_check(struct diff_table *table)
{
    const struct relation *copy = &table->relations[IN_COPY];
    const struct relation *source = &table->relations[IN_SOURCE];
    const struct source_table *source_table = table->source_table;
    char *json = source_table == NULL ? mem_text("") : source_table_write(source_table);

    table->signature = mem_print("%s %s %s %s", copy->fingerprint, source->fingerprint, json,
                                 strbuf_text(&table->placement));
    free(json);
    if (table->not_compared != NULL) {
        return;
    }
    if (source->id == 0) {
        table->not_compared = "the source has no such table";
    } else if (copy->id == 0) {
        table->not_compared = "it has no copy";
    } else if (!copy->is_table || !source->is_table) {
        table->not_compared = "a view or a foreign table has no xmin";
    }
}

/* With another mapping, repair might write a field that the job leaves out. */
static bool diff_check_mapping(struct diff *diff, struct err *err)
{
    struct postgres_mapping stored;
    bool ok;

    if (!postgres_job_read_mapping(diff->servers[IN_COPY], diff->config->job_name, &stored, err)) {
        return diff_fail(diff, IN_COPY, err);
    }
    ok = stored.text == NULL ||
         stored_mapping_check_same(diff->config, stored.text,
                                   "Take the job's settings, or first start the job with these",
                                   err);
    free(stored.text);
    return ok;
}

bool diff_list(struct diff *diff, struct err *err)
{
    struct server_facts copy;

    diff_reset(diff);
    if (!diff_ask_source(diff, err)) {
        return false;
    }
    if (diff->options.is_for_repair && diff->source.is_standby) {
        return err_set(err, ERR_DECISION, 0,
                       "source.database is a standby, %s, whose rows may be older than the copy's: "
                       "name the primary for a repair",
                       postgres_name(diff->servers[IN_SOURCE]));
    }
    if (!server_facts_ask(diff->servers[IN_COPY], &copy, err) ||
        !postgres_source_read(diff->servers[IN_COPY], diff->config->job_name, &diff->source_topics,
                              err)) {
        return diff_fail(diff, IN_COPY, err);
    }
    if (diff->options.is_for_repair && !diff_check_mapping(diff, err)) {
        return false;
    }
    diff_list_topics(diff);
    if (!diff_list_relations(diff, 0, err) || !diff->kind->finish_list(diff, &copy, err)) {
        return false;
    }
    for (size_t i = 0; i < diff->count; i++) {
        diff_table_check(&diff->tables[i]);
    }
    return true;
}

/* ---- one table ---- */

struct side_scan diff_scan_of(const struct diff *diff, const struct diff_table *table,
                              enum table_side side)
{
    return (struct side_scan){.postgres = diff->servers[side],
                              .comparison = &table->comparison,
                              .side = side,
                              .uses_md5 = diff->uses_md5};
}

bool diff_describe(struct diff *diff, struct diff_table *table, struct err *err)
{
    struct comparison_facts facts = {.config = diff->config,
                                     .name = table->name,
                                     .ancestors = table->ancestors,
                                     .source_table = table->source_table,
                                     .has_stray_exclusion = diff->has_stray_exclusion,
                                     .has_unknown_exclusion = diff->has_unknown_exclusion,
                                     .has_borrowed_fields = table->has_borrowed_fields,
                                     .encodings_differ = diff->uses_md5,
                                     .is_mysql = diff->is_mysql};

    for (enum table_side side = 0; side < TABLE_SIDES; side++) {
        if (!diff_reader(diff, side)->describe(diff, table, side, err)) {
            return diff_wrap_error(side, err);
        }
        facts.defs[side] = table->defs[side];
        facts.relations[side] = &table->relations[side];
    }
    field_map_bind(field_map_new(diff->config, &DIALECT_POSTGRES, table->topic, NULL),
                   table->defs[IN_COPY]);
    comparison_init(&table->comparison, &facts);
    table->columns_differ = mem_array(table->comparison.count, sizeof(*table->columns_differ));
    if (table->refusal == NULL) {
        table->refusal = comparison_refusal(&table->comparison, diff->options.deletes);
    }
    if (table->comparison.has_hashed_key) {
        table->not_compared = table->refusal = "output.table.hash hashes its key";
    } else if (table->comparison.count == 0) {
        table->not_compared = "none of its columns can be compared";
    } else if (table->source_table == NULL && table->defs[IN_COPY]->parts[FROM_DELETED] != NULL &&
               table->defs[IN_SOURCE]->parts[FROM_DELETED] != NULL) { /* FORM_DELETED_FIELD */
        table->not_compared = "only oncesink_source can tell what its kafka_deleted means";
    } else if (diff->options.needs_key && table->comparison.key_count == 0) {
        table->not_compared = "it has no key";
        table->refusal = NULL;
    }
    return true;
}

/* *is_same_out: the table is as it was listed. */
static bool diff_ask_again(struct diff *diff, const struct diff_table *table, enum table_side side,
                           bool *is_same_out, struct err *err)
{
    struct relation now = {0};

    if (!diff_reader(diff, side)
             ->ask_relations(diff, side, &table->sql_names[side], 1, &now, err)) {
        return diff_wrap_error(side, err);
    }
    *is_same_out = strcmp(now.fingerprint, table->relations[side].fingerprint) == 0;
    relation_deinit(&now);
    return true;
}

static bool diff_refuse_changed(enum table_side side, struct err *err)
{
    err_set(err, ERR_TEMPORARY, 0,
            "the table was dropped, rewritten or altered meanwhile: try again");
    return diff_wrap_error(side, err);
}

bool diff_check_unchanged(struct diff *diff, const struct diff_table *table, enum table_side side,
                          struct err *err)
{
    bool is_same = false;

    return diff_ask_again(diff, table, side, &is_same, err) &&
           (is_same || diff_refuse_changed(side, err));
}

/* A migration shows as all kinds of errors: a table or a column is missing, a cast fails. */
bool diff_give_up(struct diff *diff, struct diff_table *table, struct err *err)
{
    table->candidates = (struct candidate_list){0};
    diff_disconnect(diff);
    if (table->err.kind == ERR_FAILED) {
        *err = table->err;
        return false;
    }
    if (!diff_reach(diff, err)) {
        return false;
    }
    for (enum table_side side = 0; side < TABLE_SIDES; side++) {
        bool is_same = true;

        if (!diff_ask_again(diff, table, side, &is_same, err)) {
            diff_disconnect(diff);
            return false;
        }
        if (!is_same) {
            (void)diff_refuse_changed(side, &table->err);
        }
    }
    return true;
}
