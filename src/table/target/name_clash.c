/* Debezium writes _ for each character that a topic's name can't have. So the tables "客户" and
 * "产品" both get the topic shop.public.__, and their rows would overwrite each other.
 *
 * A renamed table looks alike, and a router unites shards on purpose. So only this is a clash: both
 * tables' own names give the topic's, and both exist at once. One snapshot has both, or the first
 * table changes after the second has appeared. Main thread. */
#include "table/target/target.h"

#include "base/strbuf.h"
#include "config/config.h"

#include <ctype.h>

/* The topic ends with this table's name, as Debezium spells it. */
static bool topic_is_named_after(const char *topic, const char *table)
{
    struct buffer end = {0};
    const size_t size = strlen(topic);
    bool is_named;

    strbuf_add(&end, ".");
    for (const unsigned char *at = (const unsigned char *)table; *at != '\0'; at++) {
        if (isalnum(*at) || *at == '.' || *at == '-') {
            buffer_put(&end, at, 1);
        } else if ((*at & 0xC0) != 0x80) {
            buffer_put(&end, "__", *at >= 0xF0 ? 2 : 1); /* Java counts in UTF-16 */
        }
    }
    is_named = size >= end.size && memcmp(topic + size - end.size, end.at, end.size) == 0;
    buffer_deinit(&end);
    return is_named;
}

/* True: the event shows that two tables with the topic's name exist at once. When the second one
 * appears, the description gets `mixes_tables`, and that event's position as `since`. */
static bool drift_meets_clash(struct drift *drift, const char *topic,
                              const struct change_source *origin)
{
    struct source_table *source = &drift->source;
    const struct source_position at = origin->position.at;

    if (strcmp(origin->table, source->table) == 0) {
        return source->mixes_tables && !source_position_is_after(source->since, at) &&
               strstr(topic, source->table) == NULL && topic_is_named_after(topic, source->table);
    }
    if (!topic_is_named_after(topic, source->table) ||
        !topic_is_named_after(topic, origin->table)) {
        return false;
    }
    if (drift->has_changed) {
        source->mixes_tables = true;
        source->since = source_position_is_after(at, source->since) ? at : source->since;
    }
    return origin->snapshot >= SNAPSHOT_FIRST && at.order > 0 && at.order == source->snapshot.order;
}

bool name_clash_check(struct topic_target *topic, const struct table_settings *settings,
                      const struct change *change, struct row *row)
{
    const struct source_table *source = &topic->drift.source;
    const struct change_source *origin = change_source(change);
    const struct table_def *def = topic->target->def;

    /* Without a key no row replaces another, and a router's key tells the tables apart. */
    if (origin->table == NULL || source->key.count == 0 || settings->key == TABLE_KEY_NONE ||
        (def != NULL && def->is_appended) || strlist_has(&source->key, CHANGE_ROUTER_FIELD) ||
        !drift_meets_clash(&topic->drift, topic->topic, origin)) {
        return true;
    }
    return row_refuse_table(
        row,
        "the source table %s shares its topic with another, as Debezium writes _ for other "
        "characters than A-Z, a-z and 0-9. Their rows would overwrite each other. Give both other "
        "names in the source, take a snapshot of them, and add to input.topics.exclude: %s",
        source->table, topic->topic);
}
