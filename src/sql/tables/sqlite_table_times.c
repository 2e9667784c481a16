/* Debezium spells one timestamp of MySQL in two ways: 10:00:00.12Z in a snapshot, and 10:00:00.120Z
 * from the binlog. SQLite compares texts, so a change would miss its row. A table that is created
 * from such events therefore has DDL_PADS_TIMES in its declaration. Its times get six digits of a
 * second, in all columns, so that joins work. Any other table gets them as they come. */
#include "sql/tables/sqlite_table_internal.h"

#include "base/strbuf.h"

#include <fnmatch.h>

enum {
    SECONDS_SIZE = sizeof("2026-12-24T13:45:00") - 1,
    PADDED_SIZE = sizeof("2026-12-24T13:45:00.000000Z") - 1,
};

#define TIME_PATTERN "[0-9][0-9][0-9][0-9]-*T??:??:??*Z"

static bool cell_is_time(const struct cell *cell)
{
    return cell->kind == CELL_TEXT && cell->text.size > SECONDS_SIZE &&
           cell->text.size <= PADDED_SIZE && cell->text.at[cell->text.size - 1] == 'Z' &&
           strchr(".Z", cell->text.at[SECONDS_SIZE]) != NULL &&
           fnmatch(TIME_PATTERN, cell->text.at, 0) == 0;
}

static void cell_pad_time(struct cell *cell)
{
    char padded[] = "YYYY-MM-DDThh:mm:ss.000000Z";

    memcpy(padded, cell->text.at, (size_t)cell->text.size - 1);
    cell->room.size = 0;
    strbuf_add(&cell->room, "%s", padded);
    cell->text = (struct bytes){.at = cell->room.at, .size = PADDED_SIZE};
}

/* In a table that doesn't pad: only the binlog's spelling has a fraction that ends in a zero. */
static bool time_may_miss(const struct table_def *def, struct bytes time)
{
    return def->pads_times ? time.size < PADDED_SIZE
                           : time.at[SECONDS_SIZE] == '.' && time.at[time.size - 2] == '0';
}

static void warn_of_spelling(const struct table_def *def, struct column *column, struct bytes time)
{
    if (time_may_miss(def, time)) {
        warning_say(WARN_TIME_SPELLING, column->subject,
                    "%s: the column %s gets %s, but its row may have another spelling of "
                    "that time. So a change may miss its row. For one spelling, let a new "
                    "job create the table (output.create.tables), from events with schemas",
                    def->name, column->name, time.at);
    }
}

/* The topic's description tells the type, and not the record: a tombstone may have no schema. */
static void cells_pad_times(const struct sqlite_tables *tables, const struct topic_target *topic,
                            const struct table_key *key, struct cell *cells)
{
    const struct table_def *def = topic->target->def;
    const bool has_key_setting = tables->targets->config->table.key == TABLE_KEY_KEY;

    for (size_t i = 0; i < def->count; i++) {
        const bool finds_row = key != NULL ? table_key_has(key, i) : has_key_setting;
        const struct source_field *field;
        enum field_kind kind;

        if (!(def->pads_times || finds_row) || !cell_is_time(&cells[i])) {
            continue;
        }
        field = row_source_field(&topic->drift.source, def, &def->columns[i]);
        kind = field != NULL ? field->kind : FIELD_ANY;
        if (def->pads_times && kind == FIELD_INSTANT) {
            cell_pad_time(&cells[i]);
        } else if (finds_row && (kind == FIELD_INSTANT || kind == FIELD_ANY)) {
            warn_of_spelling(def, &def->columns[i], cells[i].text);
        }
    }
}

void sqlite_table_pad_times(const struct sqlite_tables *tables, const struct topic_target *topic,
                            struct row *row)
{
    const struct table_def *def = topic->target->def;

    if (def->is_appended || !(def->pads_times || drift_is_of_mysql(&topic->drift))) {
        return;
    }
    cells_pad_times(tables, topic, row->key, row->cells);
    if (row->op == ROW_MOVE || row->op == ROW_REPLACE) {
        cells_pad_times(tables, topic, row->key, row->others);
    }
}
