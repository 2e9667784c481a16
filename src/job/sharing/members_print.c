/* Who has which partition: the group's description names the members and their hosts, and the marks
 * in the offsets' metadata name the ledgers. Both must agree: the group also gives partitions to a
 * member that has just started and hasn't taken them over, or that has ended and may come back. */
#include "job/sharing/members.h"

#include "base/mem.h"
#include "job/database/database_admin.h"
#include "job/guards/patterns.h"
#include "kafka/client.h"
#include "kafka/group_members.h"
#include "kafka/group_offsets.h"
#include "kafka/list_offsets.h"
#include "kafka/topic_metadata.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { ASK_MS = 10000, PARTITION_NAME_SIZE = TOPIC_NAME_MAX + 16, LEDGER_DIGITS = 12 };

struct members_report {
    struct config *config;
    rd_kafka_t *admin;
    struct topic_metadata *metadata;
    struct patience patience;
    struct group_offset *offsets;
    struct listed_offset *ends; /* one for each of the offsets */
    size_t count;
    rd_kafka_event_t *group;
};

static void list_partitions(struct members_report *report)
{
    const struct strlist *topics = &report->config->input_topics;

    for (size_t i = 0; i < topics->count; i++) {
        const struct topic_info *info = topic_metadata_find(report->metadata, topics->items[i]);

        for (int32_t p = 0; info != NULL && p < info->partitions; p++) {
            report->offsets =
                mem_grow(report->offsets, report->count + 1, sizeof(*report->offsets));
            report->ends = mem_grow(report->ends, report->count + 1, sizeof(*report->ends));
            report->offsets[report->count] =
                (struct group_offset){.topic = info->topic, .partition = p};
            report->ends[report->count++] =
                (struct listed_offset){.topic = info->topic, .partition = p};
        }
    }
}

static bool report_ask(struct members_report *report, struct err *err)
{
    const struct client_options options = {.purpose = CLIENT_ADMIN};

    if (!client_new(report->config, &options, &report->admin, err) ||
        !patterns_find(report->config, report->admin, NULL, &report->patience, err)) {
        return false;
    }
    if (report->config->input_topics.count == 0) {
        return true;
    }
    report->metadata =
        topic_metadata_new(report->admin, (const char *const *)report->config->input_topics.items,
                           report->config->input_topics.count);
    if (!topic_metadata_refresh(report->metadata, &report->patience, err)) {
        return false;
    }
    list_partitions(report);
    return group_offsets_read(report->admin, report->config->group_id, OFFSETS_AS_THEY_ARE,
                              report->offsets, report->count, &report->patience, err) &&
           list_offsets_get(report->admin,
                            report->config->isolation == ISOLATION_READ_COMMITTED
                                ? OFFSET_LAST_STABLE
                                : OFFSET_LOG_END,
                            report->ends, report->count, &report->patience, err) &&
           group_members_ask(report->admin, report->config->group_id, &report->patience,
                             &report->group, err);
}

static void report_deinit(struct members_report *report)
{
    if (report->group != NULL) {
        rd_kafka_event_destroy(report->group);
    }
    free(report->offsets);
    free(report->ends);
    topic_metadata_free(report->metadata);
    client_free(report->admin, "ending the client that asked for the members");
}

static void print_row(const struct members_report *report, size_t row, FILE *out)
{
    const struct group_offset *offset = &report->offsets[row];
    const rd_kafka_MemberDescription_t *owner =
        group_members_owner(report->group, offset->topic, offset->partition);
    const char *ledger = owner == NULL ? NULL : rd_kafka_MemberDescription_group_instance_id(owner);
    bool stranger = owner != NULL && !group_members_is_process(owner);
    bool has_it =
        stranger || (ledger != NULL && offset->ours && strcmp(offset->text.uuid, ledger) == 0);
    const char *host = has_it ? rd_kafka_MemberDescription_host(owner) : "";
    char name[PARTITION_NAME_SIZE];

    if (stranger) {
        ledger = "a stranger";
    } else if (!has_it) {
        ledger = "nobody";
    }
    snprintf(name, sizeof(name), "%s[%" PRId32 "]", offset->topic, offset->partition);
    fprintf(out, "%-32s %-12.*s %-16s", name, LEDGER_DIGITS, ledger,
            host[0] == '/' ? host + 1 : host);
    if (offset->offset < 0) {
        fprintf(out, " %12s %10" PRId64 "\n", "none", report->ends[row].offset);
    } else {
        fprintf(out, " %12" PRId64 " %10" PRId64 "\n", offset->offset,
                report->ends[row].offset - offset->offset);
    }
}

static bool print_database(const struct config *config, FILE *out, struct err *err)
{
    struct database_admin *admin =
        database_admin_new(config, (struct patience){.timeout_ms = ASK_MS});
    struct database_shared state = {0};
    bool ok = database_admin_ask_shared(admin, &state, err);

    if (ok) {
        fprintf(out,
                "\nset aside    %" PRId64 " wait in oncesink_set_aside of %s: %" PRId64
                " of them for their dead letter, %" PRId64 " for a retry\n",
                state.entries.waiting, database_admin_name(admin), state.entries.unsent,
                state.entries.wanted);
    }
    shared_offsets_deinit(&state.offsets);
    database_admin_free(admin);
    return ok;
}

bool members_print(struct config *config, FILE *out, struct err *err)
{
    struct members_report report = {.config = config, .patience = {.timeout_ms = ASK_MS}};
    bool ok = report_ask(&report, err);

    if (ok) {
        fprintf(out, "%-32s %-12s %-16s %12s %10s\n", "input partition", "ledger", "host",
                "next offset", "behind");
        for (size_t i = 0; i < report.count; i++) {
            print_row(&report, i, out);
        }
    }
    report_deinit(&report);
    return ok && (config->database == NULL || print_database(config, out, err));
}
