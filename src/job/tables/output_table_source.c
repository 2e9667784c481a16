/* The ledger keeps each topic's description of its source table, so that a restart hides no sign of
 * drift. A run changes only the copy in memory. That copy is stored with the batch, and the next
 * run loads it again. So a run that is rolled back leaves nothing, and each sign counts once.
 * The same holds for the topic's latest events (repeats.h).
 *
 * It also keeps the statements that would widen a table. A batch that PostgreSQL refuses may have
 * to stay staged, and isn't run again when the job starts with output.alter.columns. */
#include "job/tables/output_table_internal.h"

#include "base/advice.h"
#include "base/log.h"
#include "base/strlist.h"
#include "ledger/ledger_state.h"
#include "table/def/table_form.h"

#define STATE_SOURCE  "source"
#define STATE_ALTER   "alter"
#define STATE_DELETES "deletes"

bool output_table_load_alter(struct output_table *table, struct target *target, struct err *err)
{
    char *json = NULL;

    if (target->def == NULL || table->sqlite != NULL) {
        return true;
    }
    if (!ledger_state_find(table->ledger, STATE_ALTER, target->name, &json, err)) {
        return false;
    }
    if (json != NULL) {
        alter_read(&target->alter, target->def, json);
    }
    free(json);
    return true;
}

bool output_table_reads_ledger(const struct output_table *table)
{
    for (size_t i = 0; i < table->targets->topic_count; i++) {
        const struct topic_target *topic = table->targets->topics[i];

        if (!topic->is_loaded || topic->drift.has_changed || topic->repeats.has_changed) {
            return true;
        }
    }
    return false;
}

bool output_table_load_sources(struct output_table *table, struct err *err)
{
    for (size_t i = 0; i < table->targets->topic_count; i++) {
        struct topic_target *topic = table->targets->topics[i];
        char *json = NULL;
        char *deletes = NULL;

        if (!topic->is_loaded || topic->drift.has_changed) {
            if (!ledger_state_find(table->ledger, STATE_SOURCE, topic->name, &json, err)) {
                return false;
            }
            drift_reset(&topic->drift, json);
            free(json);
        }
        if (!topic->is_loaded || topic->repeats.has_changed) {
            if (!table->is_dry &&
                !ledger_state_find(table->ledger, STATE_DELETES, topic->name, &deletes, err)) {
                return false;
            }
            repeats_reset(&topic->repeats, deletes);
            free(deletes);
        }
        topic->is_loaded = true;
    }
    return true;
}

/* The settings tell of the other topic: a member of a shared job may never read it. */
void output_table_check_topics(struct topic_target *topic, const struct row *row)
{
    const struct target *target = topic->target;
    struct drift *drift = &topic->drift;
    char *const *topics = target->topics.items;

    if (target->topics.count < 2 || row->key == NULL || !drift_is_known(drift) ||
        drift->source.shares_keys || strlist_has(&drift->source.key, CHANGE_ROUTER_FIELD)) {
        return;
    }
    for (size_t i = 0; i < row->key->count; i++) {
        if (target->def->columns[row->key->columns[i]].source == FROM_TOPIC) {
            return;
        }
    }
    for (size_t i = 0; i < target->topics.count; i++) { /* one sign for the table */
        if (target->fillers[i]->drift.source.shares_keys) {
            drift->source.shares_keys = drift->has_changed = true;
            return;
        }
    }
    drift_note_other_topic(drift, topics[topics[0] == topic->topic ? 1 : 0]);
}

/* The caller frees the text. */
static char *source_sign_text(const struct topic_target *topic, size_t sign)
{
    return mem_print("%s may differ from its source now. In the events of '%s', %s",
                     topic->target->name, topic->topic, topic->drift.signs.items[sign]);
}

static bool source_store(struct output_table *table, struct topic_target *topic, int64_t batch,
                         int64_t wall_ms, struct err *err)
{
    char *json = source_table_write(&topic->drift.source);
    bool ok = ledger_state_put(table->ledger, STATE_SOURCE, topic->name, json, wall_ms, err);

    free(json);
    for (size_t i = 0; ok && i < topic->drift.signs.count; i++) {
        char *text = source_sign_text(topic, i);

        ok = ledger_warning(table->ledger, WARN_DRIFT, text, batch, wall_ms, err);
        free(text);
    }
    topic->is_published = false;
    return ok;
}

/* No row is staged for which the job would have to guess its rule (table/def/table_form.h). */
static bool targets_check_partitioned(const struct targets *targets, struct err *err)
{
    for (size_t i = 0; targets->partitioned_key == PARTITIONED_KEY_UNDECIDED && i < targets->count;
         i++) {
        const struct table_def *def = targets->items[i]->def;

        if (def != NULL && def->cache.has_used_source_key) {
            return err_set(
                err, ERR_SETTINGS, 0,
                "%s: an earlier release has filled this partitioned table, and the job cannot "
                "determine which key that release used to find rows. If it used the Kafka record's "
                "key alone, set output.table.partitioned.key = record. If it used the table's "
                "whole primary key, set output.table.partitioned.key = primary. To find out, "
                "search the changelog for that setting",
                def->name);
        }
    }
    return true;
}

bool output_table_store(struct output_table *table, int64_t batch, int64_t wall_ms, struct err *err)
{
    bool ok = targets_check_partitioned(table->targets, err) &&
              output_table_store_counts(table, wall_ms, err);

    for (size_t i = 0; ok && i < table->targets->topic_count; i++) {
        struct topic_target *topic = table->targets->topics[i];
        char *deletes = topic->repeats.has_changed ? repeats_write(&topic->repeats) : NULL;

        ok = (!topic->drift.has_changed || source_store(table, topic, batch, wall_ms, err)) &&
             (deletes == NULL ||
              ledger_state_stage(table->ledger, STATE_DELETES, topic->name, deletes, wall_ms, err));
        free(deletes);
    }
    for (size_t i = 0; ok && table->sqlite == NULL && i < table->targets->count; i++) {
        const struct target *target = table->targets->items[i];
        char *json = target->alter.has_changed ? alter_write(&target->alter, target->def) : NULL;

        ok = json == NULL ||
             ledger_state_put(table->ledger, STATE_ALTER, target->name, json, wall_ms, err);
        free(json);
    }
    return ok;
}

void output_table_committed(struct output_table *table)
{
    for (size_t i = 0; table != NULL && i < table->targets->count; i++) {
        table->targets->items[i]->alter.has_changed = false;
    }
    for (size_t i = 0; table != NULL && i < table->targets->topic_count; i++) {
        struct topic_target *topic = table->targets->topics[i];

        for (size_t sign = 0; sign < topic->drift.signs.count; sign++) {
            char *text = source_sign_text(topic, sign);

            /* compare leaves such a table out. */
            if (topic->target->topics.count > 1 || topic->drift.source.mixes_tables ||
                table->targets->unrouted != NULL) {
                log_warning("%s; see oncesink-troubleshooting(7), Signs of drift", text);
            } else {
                log_warning(
                    "%s. From PostgreSQL, MySQL or MariaDB into PostgreSQL, %s finds the rows that "
                    "differ. Otherwise fill the table again from a blocking snapshot of Debezium; "
                    "see oncesink-troubleshooting(7), Signs of drift",
                    text, advice_command("compare").text);
            }
            free(text);
        }
        strlist_deinit(&topic->drift.signs);
    }
}

bool output_table_merge_source(struct output_table *table, struct topic_target *topic,
                               struct source_table *theirs, int64_t wall_ms, char **json_out,
                               struct err *err)
{
    const struct table_def *def = topic->target->def;
    struct source_table source = {0};
    char *stored = NULL;
    char *json;
    bool ok = ledger_state_find(table->ledger, STATE_SOURCE, topic->name, &stored, err);
    bool is_ours = stored != NULL && source_table_read(stored, &source);

    *json_out = NULL;
    if (!ok || (!is_ours && theirs == NULL)) {
        free(stored);
        return ok;
    }
    if (!is_ours) {
        source = *theirs;
        *theirs = (struct source_table){0};
    } else if (theirs != NULL) {
        source_table_merge(&source, theirs);
    }
    source.keeps_old_forms = source.lacks_soft_deletes = false; /* the ledger knows that itself */
    json = source_table_write(&source);
    if (stored == NULL || strcmp(stored, json) != 0) {
        output_table_drop(table);
        topic->is_loaded = false;
        ok = ledger_begin(table->ledger, err) &&
             ledger_finish(
                 table->ledger,
                 ledger_state_put(table->ledger, STATE_SOURCE, topic->name, json, wall_ms, err),
                 err);
    }
    source.keeps_old_forms = def != NULL && def->form != 0;
    source.lacks_soft_deletes = def != NULL && (def->form & FORM_DELETED_FIELD);
    *json_out = ok ? source_table_write(&source) : NULL;
    source_table_deinit(&source);
    free(stored);
    free(json);
    return ok;
}
