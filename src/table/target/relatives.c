/* An entry TABLE.FIELD of output.table.exclude misses the rows of that table which come in another
 * topic: those of a partition, or after the table was renamed. No event tells of either. So names,
 * fields and snapshots must tell such a *relative* from a table that only has the same field.
 * Main thread. */
#include "table/target/target.h"

#include "table/row/exclusion_names.h"

#include <ctype.h>

/* `root`: the beginning of the topic's name. The root's topic has only the snapshot, so it may lack
 * a migration. If the job can't know the root's fields, it takes a number for a sign. */
static bool topic_may_be_partition(const struct targets *targets, const struct topic_target *topic,
                                   const char *root, bool sees_all)
{
    const struct source_table *own = &topic->drift.source;

    for (size_t i = 0; i < targets->topic_count; i++) {
        const struct source_table *other = &targets->topics[i]->drift.source;

        if (strcmp(targets->topics[i]->name, root) == 0) {
            const size_t common = source_table_count_common(own, other);

            return other->count > 0
                       ? common == other->count || common == own->count
                       : sees_all || strpbrk(topic->topic + strlen(root), "0123456789") != NULL;
        }
    }
    return true;
}

/* For a topic's first event. Two tables of one snapshot were both there, so they are two. A first
 * update or delete has a row from somewhere, so there most fields are enough. */
static bool source_may_be_renamed(const struct source_table *own, const struct source_table *old,
                                  const struct change *change)
{
    const size_t common = source_table_count_common(own, old);

    if (old->count == 0 || source_names_differ(own->prefix, old->prefix) ||
        (!source_names_differ(own->table, old->table) &&
         !source_names_differ(own->schema, old->schema) &&
         !source_names_differ(own->db, old->db)) ||
        source_position_is_after(old->since, own->since) ||
        ((change->is_snapshot_read || own->snapshot.time_ms != 0) &&
         own->snapshot.order == old->snapshot.order)) {
        return false;
    }
    if (change->op != CHANGE_WRITE && old->snapshot.time_ms != 0) {
        return 2 * common > old->count;
    }
    return common == old->count && common == own->count;
}

bool relatives_check(const struct targets *targets, const struct topic_target *topic,
                     const struct change *change, bool is_first, bool sees_all, struct row *row)
{
    const struct source_table *own = &topic->drift.source;
    const char *dot = strrchr(topic->topic, '.');
    char *name;
    bool ok;

    if (own->count == 0 || topic->map->paths.count == 0) {
        return true;
    }
    name = mem_print("%s.%s.%s", own->db, own->schema, own->table);
    ok = dot == NULL || strcmp(dot + 1, own->table) != 0 ||
         exclusion_check_relative(topic->map, own, name, "is", row);
    free(name);
    /* Only PostgreSQL's partitions have topics. */
    for (const char *at = dot != NULL ? dot + 1 : topic->topic;
         ok && strcmp(own->connector, "postgresql") == 0 && *at != '\0'; at++) {
        if (at[1] != '\0' && !isalpha((unsigned char)at[1])) {
            name = mem_print("%.*s", (int)(at + 1 - topic->topic), topic->topic);
            ok = !topic_may_be_partition(targets, topic, name, sees_all) ||
                 exclusion_check_relative(topic->map, own, name, "may be a partition of", row);
            free(name);
        }
    }
    for (size_t i = 0; ok && is_first && i < targets->topic_count; i++) {
        const struct topic_target *other = targets->topics[i];

        ok = !source_may_be_renamed(own, &other->drift.source, change) ||
             exclusion_check_relative(topic->map, own, other->topic, "may be a new name of", row);
    }
    return ok;
}
