/* What a run does about events that Debezium repeats. table/change/repeats.h has the signs of a
 * repeat. */
#include "job/tables/output_table_internal.h"

#include "base/advice.h"

/* The event has no key, so nothing keeps the table from getting it twice. Without `part`, a
 * position also goes back when transactions overlap. */
static void warn_of_duplicates(struct topic_target *topic, const struct change *change,
                               struct log_position position)
{
    struct table_def *def = topic->target->def;
    bool is_repeat = repeats_note_run(&topic->repeats, change, position.at) ||
                     (position.part != 0 && !topic->drift.source.has_several_sources &&
                      repeats_has(&topic->repeats, change, position));

    if (is_repeat && warning_is_due(WARN_REPEATED_EVENTS, def->subject)) {
        warning_say(WARN_REPEATED_EVENTS, def->subject,
                    "%s: Debezium seems to repeat events, as after a crash of Kafka Connect. The "
                    "table has no key, so it may have rows twice now, or lack some: %s checks "
                    "that. A primary key in the source and in the copy prevents this",
                    def->name, advice_command("compare").text);
    }
}

void output_table_follow_repeats(const struct batch_run *run, struct tombstones *tombstones,
                                 struct topic_target *topic, const struct change *change,
                                 struct row *row)
{
    bool deletes = change->op == CHANGE_DELETE || change->op == CHANGE_TRUNCATE;
    bool lacks_key = row->key == NULL && change_part_is_null(&change->key) &&
                     (change_writes_row(change) || change->op == CHANGE_DELETE);
    struct log_position position;

    if (!(deletes || lacks_key || row->lacks_values || row->may_have_new_key) || run->is_retry ||
        !change_position(change, &position)) {
        return;
    }
    if (lacks_key) {
        warn_of_duplicates(topic, change, position);
    }
    if (deletes || lacks_key) {
        repeats_note(&topic->repeats, change, position);
        return;
    }
    /* One source may lag behind another, so the positions of two tell nothing. */
    row->delete_follows =
        !topic->drift.source.has_several_sources && repeats_has(&topic->repeats, change, position);
    /* A repeat may find its row deleted. A row that lacks values is never added. */
    row->may_have_new_key &= !row->delete_follows && !row->lacks_values;
    if (!row->lacks_values) {
        return;
    }
    /* The insert of a repeated change of a key may find the old key in use again. */
    if (row->delete_follows && change_old_key(change->record).size >= 0) {
        row->op = ROW_SKIP;
        row_refuse(row, "key",
                   "Debezium has repeated a change of a primary key, without the row's large "
                   "values, so the row could get another row's values. " CELL_WHOLE_ROWS
                   " in the source prevents this");
    }
    row->delete_follows |= tombstones_follow(tombstones, run->records, change->record);
}
