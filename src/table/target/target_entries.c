/* Tells of each entry of the mapping that matches no field. */
#include "table/target/target.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/strlist.h"
#include "config/config_mapping.h"

enum { ENTRIES_WAIT_MS = 60000 }; /* meanwhile a misspelt entry excludes nothing */

/* `fields`: for each topic, as mapping_fields gives them. The entry waits without a limit while
 * only topics without records could have its field. */
static void targets_judge_entry(struct targets *targets, const char *setting, const char *entry,
                                const struct strlist *fields, size_t index)
{
    bool is_found = false;
    bool is_missed = false;
    bool may_come = false;

    for (size_t i = 0; i < targets->topic_count; i++) {
        const struct field_map *map = targets->topics[i]->map;
        const char *field = fields[i].items[index];
        bool is_meant = strchr(field, '.') == NULL;

        is_found |= field_map_has(map, field) || field_map_has(map, entry) ||
                    strlist_has(&map->key_fields, field) || strcmp(entry, "kafka_key") == 0;
        is_missed |= is_meant && map->has_records;
        may_come |= is_meant && !map->has_records;
    }
    if (targets->entries_due_ms != 0) {
        may_come |= targets->config->input_patterns.count > 0;
    } else {
        may_come &= !is_missed;
    }
    if (strlist_has(&targets->judged_entries, entry) || (may_come && !is_found)) {
        return;
    }
    strlist_add(&targets->judged_entries, mem_text(entry));
    if (!is_found) {
        log_notice("output.table.%s: %s has matched no field so far. Spell it as the records do",
                   setting, entry);
    }
}

static void targets_judge_list(struct targets *targets, const char *setting, const char *list)
{
    struct strlist entries = config_mapping_entries(list);
    struct strlist *fields = mem_array(targets->topic_count, sizeof(*fields));

    for (size_t i = 0; i < targets->topic_count; i++) {
        fields[i] = mapping_fields(&targets->topics[i]->map->scope, list);
    }
    for (size_t i = 0; i < entries.count; i++) {
        targets_judge_entry(targets, setting, entries.items[i], fields, i);
    }
    for (size_t i = 0; i < targets->topic_count; i++) {
        strlist_deinit(&fields[i]);
    }
    free(fields);
    strlist_deinit(&entries);
}

void targets_warn_of_entries(struct targets *targets)
{
    const int64_t now_ms = clock_monotonic_ms();
    const bool is_due = targets->entries_due_ms != 0 && now_ms >= targets->entries_due_ms;
    const struct table_settings *settings = &targets->config->table;
    size_t read_topics = 0;

    for (size_t i = 0; i < targets->topic_count; i++) {
        if (targets->topics[i]->map == NULL) {
            return; /* the job has no mapping */
        }
        read_topics += targets->topics[i]->map->has_records ? 1 : 0;
    }
    if (is_due || read_topics > targets->read_topics) {
        if (is_due || targets->read_topics == 0) {
            targets->entries_due_ms = is_due ? 0 : now_ms + ENTRIES_WAIT_MS;
        }
        targets->read_topics = read_topics;
        targets_judge_list(targets, "rename", settings->rename);
        targets_judge_list(targets, "exclude", settings->exclude);
        targets_judge_list(targets, "hash", settings->hash);
        targets_judge_list(targets, "include", settings->include);
        targets_judge_list(targets, "key.fields", settings->key_fields);
    }
}
