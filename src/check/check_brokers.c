/* Each part asks and prints on its own:
 *
 *     brokers, log-in → topics: partitions, settings, permissions → codec → schema registry
 *     → database → group → ledger → what wasn't tested → the rules of output.table
 *
 * Warnings begin with "?" (the job runs, but look), faults with "!" (it won't run, or it will
 * stop). */
#include "check/check_brokers.h"

#include "base/mem.h"
#include "check/check_internal.h"
#include "check/trial.h"
#include "config/config_client.h"
#include "config/config_format.h"
#include "config/config_inputs.h"
#include "config/config_tools.h"
#include "job/core/range_reader.h"
#include "job/core/transaction.h"
#include "job/guards/clusters.h"
#include "job/guards/patterns.h"
#include "job/serde/schema_cache.h"
#include "job/serde/serde.h"
#include "job/stage/pipeline.h"
#include "kafka/client.h"
#include "kafka/create_topic.h"
#include "kafka/group_offsets.h"
#include "kafka/list_offsets.h"
#include "kafka/topic_sides.h"
#include "ledger/ledger_scratch.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { PATIENCE_MS = 30000, ANSWER_MS = 10000, MINUTE_MS = 60000 };

void check_say(struct check *check, const char *what, const char *name, const char *format, ...)
{
    va_list args;

    fprintf(check->out, "%-8s %-24s ", what, name);
    va_start(args, format);
    vfprintf(check->out, format, args);
    va_end(args);
    fputc('\n', check->out);
}

void check_warn(struct check *check, const char *format, ...)
{
    va_list args;

    fputs("       ? ", check->out);
    va_start(args, format);
    vfprintf(check->out, format, args);
    va_end(args);
    fputc('\n', check->out);
}

void check_fault(struct check *check, const char *format, ...)
{
    va_list args;
    char text[2 * ERR_TEXT_MAX];

    va_start(args, format);
    vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    fprintf(check->out, "       ! %s\n", text);
    strlist_add(&check->faults, mem_text(text));
}

/* ---- topics ---- */

static bool uses_errors(const struct config *config)
{
    return config->on_bad_record == ON_BAD_RECORD_SET_ASIDE;
}

/* The ledger knows outputs that no longer have the form of the settings. */
static bool find_topics(struct check *check, struct config *config, struct err *err)
{
    bool ok =
        patterns_find(config, check->admin[SIDE_INPUTS], check->ledger, &check->patience, err);

    if (ok && config->input_topics.count == 0) {
        check_say(check, "input", config->input_patterns.items[0],
                  "matches no topic yet: the job will wait for one");
    }
    return ok;
}

static bool ask_topics(struct check *check, struct err *err)
{
    const struct config *config = check->config;
    bool ok;

    for (size_t i = 0; i < config->input_topics.count; i++) {
        const char *input = config->input_topics.items[i];

        topic_sides_add(&check->metadata, SIDE_INPUTS, mem_text(input));
        if (!config_stages_batches(config)) {
            topic_sides_add(&check->metadata, SIDE_OUTPUTS,
                            config_topic_name(config->output_topic, input));
        }
        if (uses_errors(config)) {
            topic_sides_add(&check->metadata, SIDE_OUTPUTS,
                            config_topic_name(config->error_topic, input));
        }
    }
    if (check->default_topic != NULL) {
        topic_sides_add(&check->metadata, SIDE_OUTPUTS, mem_text(check->default_topic));
    }
    topic_sides_open(&check->metadata, check->admin);
    ok = topic_sides_refresh(&check->metadata, &check->patience, err);
    if (ok) {
        topic_sides_ask(&check->metadata);
        topic_sides_step(&check->metadata, ANSWER_MS);
    }
    return ok;
}

static void need(struct check *check, enum side side, const char *what, const char *operation,
                 const char *kind, const char *name)
{
    check_fault(check, "the job's user may not %s: %s", what,
                config_tools_grant(check->config, side, operation, kind, name).text);
}

/* For the default topic of SQL. */
static void warn_of_acl(struct check *check, const char *operation, const char *topic)
{
    check_warn(check, "if the SQL sends rows to this default topic, the job needs an ACL: %s",
               config_tools_grant(check->config, SIDE_OUTPUTS, operation, "topic", topic).text);
}

static void check_rights(struct check *check, enum side side, const struct topic_info *info)
{
    if (info->rights_known && !info->may_read) {
        need(check, side, side == SIDE_INPUTS ? "read it" : "read it back", "Read", "topic",
             info->topic);
    }
    if (info->rights_known && side == SIDE_OUTPUTS && !info->may_write) {
        need(check, side, "write to it", "Write", "topic", info->topic);
    }
    if (!info->configured) {
        check_warn(check, "its settings can't be read (ACL DescribeConfigs): retention, compaction "
                          "and sizes weren't checked");
    }
}

/* How many records its log may have. False: not told. */
static bool count_records(struct check *check, const struct topic_info *info, int64_t *count_out)
{
    size_t count = (size_t)info->partitions;
    struct listed_offset *starts = mem_array(2 * count, sizeof(*starts));
    struct listed_offset *ends = starts + count;
    rd_kafka_t *admin = check->admin[SIDE_INPUTS];
    struct err err;
    bool ok;

    for (int32_t p = 0; p < info->partitions; p++) {
        starts[p] = ends[p] = (struct listed_offset){.topic = info->topic, .partition = p};
    }
    ok = list_offsets_get(admin, OFFSET_LOG_START, starts, count, &check->patience, &err) &&
         list_offsets_get(admin, OFFSET_LOG_END, ends, count, &check->patience, &err);
    *count_out = 0;
    for (size_t p = 0; ok && p < count; p++) {
        *count_out += ends[p].offset - starts[p].offset;
    }
    check->has_records |= *count_out > 0;
    free(starts);
    return ok;
}

static void check_inputs(struct check *check)
{
    for (size_t i = 0; i < check->config->input_topics.count; i++) {
        const char *topic = check->config->input_topics.items[i];
        const struct topic_info *info = topic_sides_find(&check->metadata, SIDE_INPUTS, topic);
        int64_t records = 0;

        if (info->partitions == 0) {
            struct err missing;

            check_say(check, "input", topic, "isn't there");
            err_set(&missing, ERR_DECISION, 0,
                    "fix the name in input.topics, or create it: "
                    "kafka-topics.sh %s --create --topic %s",
                    check->reach[SIDE_INPUTS], topic);
            topic_metadata_suggest(check->metadata.known[SIDE_INPUTS], topic, &missing);
            check_fault(check, "%s", missing.text);
            continue;
        }
        if (count_records(check, info, &records)) {
            check_say(check, "input", topic, "%" PRId32 " partitions, %" PRId64 " offsets",
                      info->partitions, records);
        } else {
            check_say(check, "input", topic, "%" PRId32 " partitions", info->partitions);
        }
        check_rights(check, SIDE_INPUTS, info);
    }
}

/* Against the input that it gets its records from. */
static void compare(struct check *check, const struct topic_info *from, const struct topic_info *to)
{
    if (!from->configured || !to->configured) {
        return;
    }
    if (to->max_message_bytes >= 0 && to->max_message_bytes < from->max_message_bytes) {
        check_warn(check,
                   "takes records up to %" PRId64 " bytes, and '%s' up to %" PRId64
                   ": larger ones will stop the job. kafka-configs.sh %s --alter "
                   "--topic %s --add-config max.message.bytes=%" PRId64,
                   to->max_message_bytes, from->topic, from->max_message_bytes,
                   check->reach[SIDE_OUTPUTS], to->topic, from->max_message_bytes + 1000);
    }
    if (to->retention_ms >= 0 &&
        (from->retention_ms < 0 || from->retention_ms > to->retention_ms)) {
        check_warn(check,
                   "keeps records for %" PRId64
                   " minutes, less than '%s': old ones may be deleted before "
                   "a recovery has read them",
                   to->retention_ms / MINUTE_MS, from->topic);
    }
}

/* Each partition of the output has the records of one input partition at most. */
static bool fills_alone(const struct check *check, const struct topic_info *from,
                        const struct topic_info *to, bool is_copy)
{
    const struct config *config = check->config;

    return is_copy &&
           partitioner_keeps_apart(config->partitioner, from->partitions, to->partitions) &&
           (strstr(config->output_topic, "{topic}") != NULL || config_inputs_only(config) != NULL);
}

/* False: the ACL Create is missing. The job also gives the topic settings, which a broker's policy
 * may ask for: so most other refusals prove nothing. */
static bool may_create(struct check *check, const char *topic, int32_t partitions, bool is_needed)
{
    const struct new_topic wanted = {.name = topic,
                                     .partitions = partitions,
                                     .replicas = (int32_t)check->config->output_replicas,
                                     .validate_only = true};
    struct err err;

    if (create_topic(check->admin[SIDE_OUTPUTS], &wanted, &check->patience, &err)) {
        return true;
    }
    if (err.cause == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED ||
        err.cause == RD_KAFKA_RESP_ERR_CLUSTER_AUTHORIZATION_FAILED) {
        return false;
    }
    if (is_needed && err.cause == RD_KAFKA_RESP_ERR_INVALID_REPLICATION_FACTOR) {
        check_fault(check, "lower output.replication.factor: %s", err.text);
    } else {
        check_warn(check, "a trial with the brokers' defaults has failed: %s", err.text);
    }
    return true;
}

static void check_target(struct check *check, bool is_copy, const char *topic,
                         const struct topic_info *from)
{
    const char *what = is_copy ? "output" : "errors";
    const struct topic_info *to = topic_sides_find(&check->metadata, SIDE_OUTPUTS, topic);

    if (to->partitions == 0 && check->config->create_topics) {
        check_say(check, what, topic, "isn't there: the job will create it");
        if (from->partitions > 0 && !may_create(check, topic, from->partitions, true)) {
            need(check, SIDE_OUTPUTS, "create it", "Create", "topic", topic);
        }
        return;
    }
    if (to->partitions == 0) {
        check_say(check, what, topic, "isn't there");
        if (from->partitions == 0) { /* its name may be mistyped, too */
            return;
        }
        check_fault(check,
                    "kafka-topics.sh %s --create --topic %s --partitions %" PRId32
                    ", or output.create.topics=true",
                    check->reach[SIDE_OUTPUTS], topic, from->partitions);
        return;
    }
    check_say(check, what, topic, "%" PRId32 " partitions, %" PRId32 " replicas", to->partitions,
              to->replicas);
    check_rights(check, SIDE_OUTPUTS, to);
    compare(check, from, to);
    if (to->configured && to->compacted && !fills_alone(check, from, to, is_copy)) {
        check_warn(check, "is compacted, and has records of several input partitions: compaction "
                          "may remove records that the job looks for after a crash");
    }
}

/* `are_copies`: outputs; else error topics. */
static void check_targets(struct check *check, bool are_copies, const char *pattern)
{
    const struct strlist *inputs = &check->config->input_topics;
    char *before = NULL;

    for (size_t i = 0; i < inputs->count; i++) {
        char *topic = config_topic_name(pattern, inputs->items[i]);

        if (before == NULL || strcmp(before, topic) != 0) {
            check_target(check, are_copies, topic,
                         topic_sides_find(&check->metadata, SIDE_INPUTS, inputs->items[i]));
        }
        free(before);
        before = topic;
    }
    free(before);
}

/* SQL may name another topic in each row, so this one may not be needed. */
static void check_default_topic(struct check *check)
{
    const struct strlist *inputs = &check->config->input_topics;
    const char *topic = check->default_topic;
    const struct topic_info *to = topic_sides_find(&check->metadata, SIDE_OUTPUTS, topic);
    int32_t partitions = 1;

    if (to->partitions > 0) {
        check_say(check, "output", topic, "%" PRId32 " partitions, %" PRId32 " replicas",
                  to->partitions, to->replicas);
        if (to->rights_known && !(to->may_write && to->may_read)) {
            warn_of_acl(check, to->may_write ? "Read" : "Write", topic);
        }
        return;
    }
    for (size_t i = 0; i < inputs->count; i++) {
        const struct topic_info *from =
            topic_sides_find(&check->metadata, SIDE_INPUTS, inputs->items[i]);

        partitions = from->partitions > partitions ? from->partitions : partitions;
    }
    if (check->config->create_topics) {
        check_say(check, "output", topic, "isn't there: the job will create it");
        if (!may_create(check, topic, partitions, false)) {
            warn_of_acl(check, "Create", topic);
        }
        return;
    }
    check_say(check, "output", topic, "isn't there");
    check_warn(check, "rows that name no other topic need it: %s, or output.create.topics=true",
               config_tools_partitions(check->config, SIDE_OUTPUTS, topic, 0, partitions).text);
}

/* ---- transactions ---- */

/* Each process that shares the job has an id of its own, which begins with that of the settings.
 * None has this one, so no process is disturbed. */
static void check_shared_ids(struct check *check)
{
    const char *prefix = check->config->transactional_id;
    char *id = mem_print("%s-check", prefix);
    struct err err;

    if (!transaction_end_of(check->config, id, &check->patience, &err)) {
        check_say(check, "producer", id, "can't begin transactions");
        if (err.cause == RD_KAFKA_RESP_ERR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED) {
            need(check, SIDE_OUTPUTS, "use ids that begin so", "Write", "transactional-id", prefix);
        } else {
            check_fault(check, "%s", err.text);
        }
    }
    free(id);
}

/* ---- ledger.topic ---- */

/* Reading an offset needs the ACL Describe, which Read implies. */
static void check_standby_group(struct check *check, const char *group)
{
    struct group_offset item = {.topic = group};
    struct err err;

    check_say(check, "standby", group, "is the group of the job's processes");
    if (!group_offsets_read(check->admin[SIDE_INPUTS], group, OFFSETS_AS_THEY_ARE, &item, 1,
                            &check->patience, &err) &&
        err.cause == RD_KAFKA_RESP_ERR_GROUP_AUTHORIZATION_FAILED) {
        need(check, SIDE_INPUTS, "join it", "Read", "group", group);
    }
}

static void check_ledger_topic(struct check *check)
{
    const char *topic = check->config->ledger_topic;
    struct err *fault = &check->topic_fault;
    const bool ok = fault->kind == ERR_NONE;
    struct ledger_view look = check->view;

    if (!ok) {
        check_say(check, "pages", topic, "can't be used");
        check_fault(check, "%s", fault->text);
    } else if (look.info.partitions == 0) {
        check_say(check, "pages", topic, "isn't there: the job will create it");
        if (!may_create(check, topic, 1, true)) {
            need(check, SIDE_INPUTS, "create it", "Create", "topic", topic);
        }
    } else if (look.head.timeline.id[0] == '\0') {
        check_say(check, "pages", topic, "has no ledger yet");
    } else {
        check_say(check, "pages", topic,
                  "has the ledger as of batch %" PRId64 ", in %" PRId64 " KiB", look.head.batch,
                  (int64_t)look.head.pages * look.head.page_size / 1024);
    }
    if (ok && check->ledger != NULL && !ledger_view_judge(check->config, &look, fault)) {
        check_fault(check, "%s", fault->text);
    }
    if (ok && look.info.partitions > 0) {
        look.info.topic = check->config->ledger_topic;
        check_rights(check, SIDE_OUTPUTS, &look.info);
    }
    if (look.info.replicas == 1) {
        check_warn(check, "it has one replica: the ledger is lost if that broker's disk and this "
                          "machine's disk both fail");
    }
    check_standby_group(check, topic);
}

/* ---- schema registry ---- */

static void check_subject(struct check *check, struct schema_cache *schemas, const char *part)
{
    char *subject = mem_print("%s-%s", check->default_topic, part);
    struct patience patience = {.timeout_ms = ANSWER_MS};
    struct schema *schema;
    struct err err;
    uint32_t id;

    if (schema_cache_latest(schemas, subject, &patience, &schema, &id, &err)) {
        check_say(check, "schema", subject, "%" PRIu32 " is the latest", id);
        schema_free(schema);
    } else {
        check_say(check, "schema", subject, "isn't there");
        check_warn(check, "rows that name no other topic need it: %s", err.text);
    }
    free(subject);
}

static void check_registry(struct check *check)
{
    const struct config *config = check->config;
    struct schema_cache schemas = {.registry = registry_new(config, NULL, NULL)};
    struct patience patience = {.timeout_ms = ANSWER_MS};
    struct err err;

    if (!registry_check(schemas.registry, &patience, &err)) {
        check_say(check, "registry", config->registry.url, "can't be used");
        check_fault(check, "%s", err.text);
    } else {
        check_say(check, "registry", config->registry.url, "answers");
        if (check->default_topic != NULL && config->output_value_format == OUTPUT_REGISTRY) {
            check_subject(check, &schemas, "value");
        }
        if (check->default_topic != NULL && config->output_key_format == OUTPUT_REGISTRY) {
            check_subject(check, &schemas, "key");
        }
    }
    schema_cache_deinit(&schemas);
    registry_free(schemas.registry);
}

/* ---- all of it ---- */

static void say_untested(struct check *check, bool sends_rows)
{
    const struct config *config = check->config;

    if (config->delivery == DELIVERY_TRANSACTIONAL && !config->group_share) {
        check_say(check, "ACL", "Write",
                  "not tested on the transactional id '%s': that would fence a running job",
                  config->transactional_id);
    }
    if (config->ledger_topic != NULL) {
        check_say(check, "ACL", "Write, Read",
                  "not tested on the transactional id and the group '%s': that would take the job "
                  "over",
                  config->ledger_topic);
    }
    if (config->create_topics) {
        check_say(check, "ACL", "Read, Write", "not tested on topics that aren't there yet");
        check_say(check, "ACL", "Alter", "not tested: it is needed only to add partitions");
    }
    if (sends_rows) {
        check_say(check, "ACL", "all", "not tested on topics that the SQL names itself");
    }
}

/* An older ledger is read through a copy. The scratch's comes first, so one exists at a time. */
static bool check_open_ledgers(struct check *check, struct err *err)
{
    const struct config *config = check->config;
    const char *path = check->view.path;

    if ((config->output_table != NULL || config->database != NULL) &&
        !ledger_scratch_open(path, config->job_name, false, &check->scratch, err)) {
        return false;
    }
    if (access(path, F_OK) == 0 && !ledger_open_to_read(path, &check->ledger, err)) {
        check->ledger_fault = *err;
    }
    return config->output_table == NULL ||
           ((check->ledger == NULL ||
             ledger_scratch_copy_inputs(check->scratch, check->ledger, err)) &&
            serde_open(config, check->scratch, NULL, NULL, &check->serde, err) &&
            range_reader_new(config, CLIENT_INPUT, &check->sampler, err));
}

bool check_open(struct check *check, struct config *config, bool compiles, FILE *out,
                struct err *err)
{
    *check = (struct check){.config = config, .out = out, .patience = {.timeout_ms = PATIENCE_MS}};
    for (enum side side = 0; side < SIDES; side++) {
        check->reach[side] = mem_text(config_tools_reach(config, side).text);
    }
    if (!client_new_admins(config, check->admin, err)) {
        return false;
    }
    if (!ledger_view_open(config, true, &check->view, err)) {
        check->topic_fault = *err;
    }
    if (check->topic_fault.kind == ERR_TEMPORARY ||
        (compiles && !trial_check(config, check->view.path, out, &check->sends_rows, err)) ||
        !check_open_ledgers(check, err) || !find_topics(check, config, err)) {
        return false;
    }
    check->default_topic = check->sends_rows ? pipeline_default_topic(config) : NULL;
    return ask_topics(check, err);
}

void check_close(struct check *check)
{
    for (enum side side = 0; side < SIDES; side++) {
        free(check->reach[side]);
    }
    free(check->default_topic);
    strlist_deinit(&check->faults);
    range_reader_free(check->sampler);
    serde_close(check->serde);
    ledger_close(check->scratch);
    ledger_close(check->ledger);
    ledger_view_close(&check->view);
    topic_sides_close(&check->metadata);
    client_free_admins(check->admin);
}

bool check_brokers(struct config *config, FILE *out, struct err *err)
{
    struct check check;
    bool ok = check_open(&check, config, true, out, err) &&
              clusters_check_own(config, check.admin, &check.patience, err);

    if (ok) {
        for (enum side side = 0; side < (config->two_clusters ? SIDES : SIDE_OUTPUTS); side++) {
            check_say(&check, "brokers",
                      config_client_connection(config, side, "metadata.broker.list"), "answer");
        }
        check_inputs(&check);
        if (!config_stages_batches(config)) {
            check_targets(&check, true, config->output_topic);
        }
        if (check.default_topic != NULL) {
            check_default_topic(&check);
        }
        if (uses_errors(config)) {
            check_targets(&check, false, config->error_topic);
        }
        if (config->group_share) {
            check_shared_ids(&check);
        }
        if (config_stages_batches(config) && config_format_asks_registry(config)) {
            check_registry(&check);
        }
        const bool has_tables = config->database == NULL || check_database(&check);

        if (config->ledger_topic != NULL) {
            check_ledger_topic(&check);
        }
        check_ledger(&check);
        say_untested(&check, check.sends_rows);
        if (has_tables && config->output_table != NULL) {
            check_rules(&check, true);
        }
        ok = check.faults.count == 0 ||
             err_set(err, ERR_DECISION, 0,
                     "%zu thing%s to be fixed before the job can run, "
                     "marked with !",
                     check.faults.count, check.faults.count == 1 ? " has" : "s have");
    }
    check_close(&check);
    return ok;
}
