/* Debezium writes _ for each character that a topic's name can't have. So the tables "客户" and
 * "产品" both get the topic shop.public.__, and their rows would overwrite each other.
 *
 * A renamed table looks alike, and a router unites shards on purpose. So only this is a clash: both
 * tables' own names give the topic's, and both exist at once. One snapshot has both, or the first
 * table changes after the second has appeared. Main thread. */
#ifndef NAME_CLASH_H
#define NAME_CLASH_H

#include "table/target/target.h"

/* After drift_observe, if the topic has several sources. False: the event proves a clash, and
 * row->fault says so. */
bool name_clash_check(struct topic_target *topic, const struct table_settings *settings,
                      const struct change *change, struct row *row);

#endif
