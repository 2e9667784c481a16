#include "table/target/target_begin.h"

#include "base/log.h"
#include "base/strbuf.h"
#include "table/target/near_miss.h"

#include <yyjson.h>

/* It turns off triggers, and also the cascades that a copy of MySQL needs. */
#define REPLICA_ADVICE                                                                             \
    "add this to output.database, after ? or &: options=-csession_replication_role%3Dreplica"

#define HAS_TRIGGER                                                                                \
    "%s has a row trigger or a rule, which may change what Debezium has sent; see "                \
    "oncesink-debezium(7), Foreign keys and triggers. If it should run on the copy, replace "      \
    "DISABLE with ENABLE ALWAYS"

bool target_blame(const struct target *target, struct err *err)
{
    return target->topics.count > 0 && err_about(err, target->topics.items[0]);
}

/* ---- a missing table ---- */

bool target_refuse_creation(const struct target *target, const char *why, const char *command,
                            struct err *err)
{
    /* A command that is cut off is of no use. */
    if (strlen(command) > ERR_TEXT_MAX / 2) {
        log_error("to create the table %s, run: %s", target->name, command);
        command = "the statement that the log has above";
    }
    err_set(err, ERR_SETTINGS, 0,
            "the table %s doesn't exist, but %s. To continue with a new, empty table, run: %s",
            target->name, why, command);
    return target_blame(target, err);
}

char *target_doubt_name(const struct targets *targets, const struct target *target,
                        const char *other)
{
    char *quoted = strbuf_quote(other, '"');
    char *name =
        target->schema != NULL ? mem_print("%s.%s", target->schema, quoted) : mem_text(quoted);
    /* Debezium writes _ for each letter outside ASCII, so such names have nothing to compare. */
    bool is_near = target->claim == CLAIM_LISTED &&
                   other[strspn(other, NEAR_MISS_SEPARATORS)] != '\0' &&
                   near_miss_names(name, target->sql_name);

    for (size_t i = 0; is_near && i < targets->count; i++) {
        is_near = !dialect_is_same_name(targets->dialect, name, targets->items[i]->sql_name);
    }
    free(quoted);
    free(name);
    return is_near ? mem_print("the table %s does. If that one is meant, set output.table.names, "
                               "or correct output.table",
                               other)
                   : NULL;
}

/* ---- triggers and cascades ---- */

static bool topic_is_of_postgres(const struct topic_target *topic)
{
    return drift_is_known(&topic->drift) &&
           strcmp(topic->drift.source.connector, "postgresql") == 0;
}

const char *targets_advise_replica(struct targets *targets, const char *topic)
{
    for (size_t i = 0; i < targets->topic_count; i++) {
        if (drift_is_of_mysql(&targets->topics[i]->drift)) {
            return NULL;
        }
    }
    for (size_t i = 0; i < targets->topic_count; i++) {
        if (strcmp(targets->topics[i]->topic, topic) == 0 &&
            topic_is_of_postgres(targets->topics[i])) {
            return REPLICA_ADVICE;
        }
    }
    return NULL;
}

/* A member of the definition's JSON; NULL = it has none. */
static const char *def_statement(const struct table_def *def, const char *name)
{
    return yyjson_get_str(yyjson_obj_get(yyjson_doc_get_root(def->doc), name));
}

/* PostgreSQL's events have the children's changes, too, so its copy needs no cascade. */
static bool topic_check_ledger_cascade(const struct topic_target *topic,
                                       const struct table_settings *settings, struct err *err)
{
    const struct table_def *def = topic->target->def;
    const char *cascading = def_statement(def, "cascading");

    return cascading == NULL || settings->key == TABLE_KEY_NONE ||
           settings->deletes == TABLE_DELETES_IGNORE || def->parts[FROM_DELETED] != NULL ||
           def->is_appended || topic_is_of_postgres(topic) ||
           err_set(err, ERR_SETTINGS, 0,
                   "a foreign key to %s has ON DELETE, but the ledger enforces no foreign key, so "
                   "the children of a deleted row would stay. Add this to pipeline.sql: %s",
                   def->name, cascading);
}

static bool topic_check_side_effects(struct targets *targets, const struct topic_target *topic,
                                     struct err *err)
{
    const struct target *target = topic->target;
    const struct target *parent = target->cascading_parent;
    const char *disabling = def_statement(target->def, "disabling");
    const char *replica =
        parent != NULL || disabling != NULL ? targets_advise_replica(targets, topic->topic) : NULL;

    /* Nothing orders the events of two topics across batches. */
    if (replica != NULL && parent != NULL && parent->def != NULL) {
        return err_set(err, ERR_SETTINGS, 0,
                       "a delete in %s cascades to %s (ON DELETE), and the job fills both tables. "
                       "A delete that arrives late could then delete or change newer child rows. "
                       "The cascade isn't needed, because Debezium also sends the child rows' "
                       "changes: see oncesink-debezium(7), Foreign keys and triggers. Drop that "
                       "foreign key in the copy, or %s",
                       parent->def->name, target->def->name, replica);
    }
    if (disabling == NULL || !drift_is_known(&topic->drift)) {
        return true;
    }
    /* The option also turns off the foreign keys, which would stop the job next. */
    if (replica != NULL) {
        return err_set(err, ERR_SETTINGS, 0, HAS_TRIGGER " in: %s Otherwise %s", target->def->name,
                       disabling, replica);
    }
    return err_set(err, ERR_SETTINGS, 0, HAS_TRIGGER " in what follows. Run: %s", target->def->name,
                   disabling);
}

bool targets_check_side_effects(struct targets *targets, struct err *err)
{
    for (size_t i = 0; i < targets->topic_count; i++) {
        const struct topic_target *topic = targets->topics[i];
        const struct target *target = topic->target;
        const struct target *parent = target->cascading_parent;
        const bool is_changed =
            target->run_records > 0 || (parent != NULL && parent->run_records > 0);

        if (is_changed && target->def != NULL &&
            !(targets->dialect->is_ledger
                  ? topic_check_ledger_cascade(topic, &targets->config->table, err)
                  : topic_check_side_effects(targets, topic, err))) {
            return err_about(err, topic->topic);
        }
    }
    return true;
}

/* Nothing orders the events of two topics across batches. This is no refusal: unless the source is
 * PostgreSQL (see above), the child's topic may lack the deletes that the cascade makes. */
static void warn_of_cascade(const struct table_def *child, const struct table_def *parent,
                            bool has_mysql)
{
    warning_say(
        WARN_CASCADE, child->subject,
        "a delete in %s cascades to %s (ON DELETE), and the job fills both. If the job "
        "reads a parent's delete late, the cascade deletes or changes newer child rows. %s; see "
        "oncesink-debezium(7), Foreign keys and triggers",
        parent->name, child->name,
        has_mysql ? "Keep the cascade all the same, unless the source is MySQL 9.6 or later"
                  : "If the child's topic has its own deletes, as from PostgreSQL but not "
                    "from MySQL or MariaDB, add options=-csession_replication_role%3Dreplica "
                    "to output.database");
}

void targets_warn_of_cascades(struct targets *targets)
{
    for (size_t i = 0; !targets->has_mysql && i < targets->topic_count; i++) {
        targets->has_mysql = drift_is_of_mysql(&targets->topics[i]->drift);
        if (targets->has_mysql) {
            log_notice("MariaDB, and MySQL before 9.6, send no events for cascades. If a foreign "
                       "key of the source has CASCADE or SET NULL, a copy without that foreign key "
                       "keeps the old rows; see oncesink-mysql(7)");
        }
    }
    for (size_t i = 0; i < targets->count; i++) {
        struct table_def *child = targets->items[i]->def;
        const struct target *parent = targets->items[i]->cascading_parent;

        if (child != NULL && parent != NULL && parent->def != NULL) {
            warn_of_cascade(child, parent->def, targets->has_mysql);
        }
    }
}
