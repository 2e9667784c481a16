/* Who has which partition: the group's description names the members and their hosts, the marks
 * beside the offsets name the ledgers. Both must agree: the group also gives partitions to a member
 * that has just started and hasn't taken them over, or that has ended and may come back. */
#include "parts/members/members.h"

#include "base/mem.h"
#include "kafka/client.h"
#include "kafka/group_members.h"
#include "kafka/group_offsets.h"
#include "kafka/list_offsets.h"
#include "kafka/topic_metadata.h"
#include "parts/database/database_admin.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { ASK_MS = 10000, PLACE_SIZE = TOPIC_NAME_MAX + 16, LEDGER_DIGITS = 12 };

struct look {
    const struct config *config;
    rd_kafka_t *admin;
    struct topic_metadata *metadata;
    struct patience patience;
    struct group_offset *offsets;
    struct listed_offset *ends; /* beside them */
    size_t count;
    rd_kafka_event_t *group;
};

static void list_partitions(struct look *look)
{
    const struct config_list *topics = &look->config->input_topics;

    for (size_t i = 0; i < topics->count; i++) {
        const struct topic_info *info = topic_metadata_find(look->metadata, topics->items[i]);

        for (int32_t p = 0; info != NULL && p < info->partitions; p++) {
            look->offsets = mem_grow(look->offsets, look->count + 1, sizeof(*look->offsets));
            look->ends = mem_grow(look->ends, look->count + 1, sizeof(*look->ends));
            look->offsets[look->count] =
                (struct group_offset){.topic = info->topic, .partition = p};
            look->ends[look->count++] =
                (struct listed_offset){.topic = info->topic, .partition = p};
        }
    }
}

static bool ask(struct look *look, struct err *err)
{
    const struct client_options options = {.purpose = CLIENT_ADMIN};

    if (!client_new(look->config, &options, &look->admin, err)) {
        return false;
    }
    look->metadata =
        topic_metadata_new(look->admin, (const char *const *)look->config->input_topics.items,
                           look->config->input_topics.count);
    if (!topic_metadata_refresh(look->metadata, &look->patience, err)) {
        return false;
    }
    list_partitions(look);
    return group_offsets_read(look->admin, look->config->group_id, OFFSETS_AS_THEY_ARE,
                              look->offsets, look->count, &look->patience, err) &&
           list_offsets_get(look->admin,
                            look->config->isolation == ISOLATION_READ_COMMITTED ? OFFSET_LAST_STABLE
                                                                                : OFFSET_LOG_END,
                            look->ends, look->count, &look->patience, err) &&
           group_members_ask(look->admin, look->config->group_id, &look->patience, &look->group,
                             err);
}

static void look_deinit(struct look *look)
{
    if (look->group != NULL) {
        rd_kafka_event_destroy(look->group);
    }
    free(look->offsets);
    free(look->ends);
    topic_metadata_free(look->metadata);
    client_free(look->admin, "ending the client that asked for the members");
}

static void print_row(const struct look *look, size_t row, FILE *out)
{
    const struct group_offset *offset = &look->offsets[row];
    const rd_kafka_MemberDescription_t *owner =
        group_members_owner(look->group, offset->topic, offset->partition);
    const char *ledger = owner == NULL ? NULL : rd_kafka_MemberDescription_group_instance_id(owner);
    bool stranger = owner != NULL && !group_members_is_process(owner);
    bool has_it =
        stranger || (ledger != NULL && offset->ours && strcmp(offset->text.uuid, ledger) == 0);
    const char *host = has_it ? rd_kafka_MemberDescription_host(owner) : "";
    char place[PLACE_SIZE];

    if (stranger) {
        ledger = "a stranger";
    } else if (!has_it) {
        ledger = "nobody";
    }
    snprintf(place, sizeof(place), "%s[%" PRId32 "]", offset->topic, offset->partition);
    fprintf(out, "%-32s %-12.*s %-16s", place, LEDGER_DIGITS, ledger,
            host[0] == '/' ? host + 1 : host);
    if (offset->offset < 0) {
        fprintf(out, " %12s %10" PRId64 "\n", "none", look->ends[row].offset);
    } else {
        fprintf(out, " %12" PRId64 " %10" PRId64 "\n", offset->offset,
                look->ends[row].offset - offset->offset);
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

bool members_print(const struct config *config, FILE *out, struct err *err)
{
    struct look look = {.config = config, .patience = {.timeout_ms = ASK_MS}};
    bool ok = ask(&look, err);

    if (ok) {
        fprintf(out, "%-32s %-12s %-16s %12s %10s\n", "input partition", "ledger", "host",
                "next offset", "behind");
        for (size_t i = 0; i < look.count; i++) {
            print_row(&look, i, out);
        }
    }
    look_deinit(&look);
    return ok && (config->database == NULL || print_database(config, out, err));
}
