/* Debezium spells one timestamp of MySQL in two ways: 10:00:00.12Z in a snapshot, and 10:00:00.120Z
 * from the binlog. SQLite compares texts, so a change would miss its row. A time that finds a row
 * is therefore padded to six digits of a second, which also sort rightly.
 *
 * Release 0.6 stored the times as they came. A column that has shorter ones gets more of them. */
#include "sql/sqlite_table_internal.h"

#include "base/strbuf.h"

#include <fnmatch.h>

enum {
    SECONDS_SIZE = sizeof("2026-12-24T13:45:00") - 1,
    PADDED_SIZE = sizeof("2026-12-24T13:45:00.000000Z") - 1,
    SAMPLE_ROWS = 1000,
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

/* The topic's description tells, and not the record: a tombstone may have no schema. */
static bool column_gets_instants(const struct sqlite_tables *tables,
                                 const struct topic_target *topic, const struct column *column)
{
    const struct source_field *field =
        row_source_field(&topic->drift.source, topic->target->def, column);

    return (field != NULL && field->kind == FIELD_INSTANT) ||
           (column->kind == COLUMN_TIMESTAMP &&
            tables->targets->config->table.types == TABLE_TYPES_DEBEZIUM);
}

static bool column_learn_times(const struct sqlite_tables *tables, const struct table_def *def,
                               struct column *column, struct err *err)
{
    char *text = mem_print("SELECT 1 FROM (SELECT %s AS at FROM %s WHERE %s NOT NULL LIMIT %d) "
                           "WHERE length(at) < %d AND at GLOB '" TIME_PATTERN "'",
                           column->sql_name, def->name, column->sql_name, SAMPLE_ROWS, PADDED_SIZE);
    sqlite3_stmt *query = NULL;
    int code = sqlite3_prepare_v2(tables->sql->ledger->db, text, -1, &query, NULL);
    bool ok;

    if (code == SQLITE_OK) {
        code = sqlite3_step(query);
    }
    ok = code == SQLITE_ROW || code == SQLITE_DONE ||
         user_sql_error(tables->sql, ERR_CONTENT, (struct sql_piece){0}, err);
    if (ok) {
        column->times = code == SQLITE_ROW ? TIMES_AS_SENT : TIMES_PADDED;
    }
    sqlite3_finalize(query);
    free(text);
    return ok;
}

/* Only the binlog's spelling has a fraction that ends in a zero. */
static void warn_of_spelling(const struct topic_target *topic, struct column *column,
                             struct bytes time)
{
    const struct table_def *def = topic->target->def;

    if (time.at[SECONDS_SIZE] == '.' && time.at[time.size - 2] == '0' &&
        drift_is_of_mysql(&topic->drift) && warn_once(&column->warned, WARN_OF_SPELLING)) {
        copy_warning_add(def->warnings, COPY_WRONG_KEY,
                         "%s: the column %s gets %s, which a snapshot spells without the last "
                         "zeros. So a change may miss its row. A new table gets one spelling, if "
                         "the events have schemas",
                         def->name, column->name, time.at);
    }
}

static bool cells_pad_times(const struct sqlite_tables *tables, const struct topic_target *topic,
                            const struct table_key *key, struct cell *cells, struct err *err)
{
    const struct table_def *def = topic->target->def;

    for (size_t i = 0; i < (key != NULL ? key->count : def->count); i++) {
        const size_t index = key != NULL ? key->columns[i] : i;
        struct column *column = &def->columns[index];

        if (!cell_is_time(&cells[index])) {
            continue;
        }
        if (column->times == TIMES_UNKNOWN && column_gets_instants(tables, topic, column) &&
            !column_learn_times(tables, def, column, err)) {
            return false;
        }
        if (column->times == TIMES_PADDED) {
            cell_pad_time(&cells[index]);
        } else {
            warn_of_spelling(topic, column, cells[index].text);
        }
    }
    return true;
}

bool sqlite_table_pad_times(const struct sqlite_tables *tables, const struct topic_target *topic,
                            struct row *row, struct err *err)
{
    const bool has_others = row->op == ROW_MOVE || row->op == ROW_REPLACE;

    if (topic->target->def->is_appended || topic->target->def->release != RELEASE_NONE ||
        (row->key == NULL && tables->targets->config->table.key != TABLE_KEY_KEY)) {
        return true;
    }
    return cells_pad_times(tables, topic, row->key, row->cells, err) &&
           (!has_others || cells_pad_times(tables, topic, row->key, row->others, err));
}
