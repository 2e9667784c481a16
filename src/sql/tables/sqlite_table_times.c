/* Debezium spells one timestamp of MySQL in two ways: 10:00:00.12Z in a snapshot, and 10:00:00.120Z
 * from the binlog. SQLite compares texts, so a change would miss its row. A table that is created
 * from such events therefore has DDL_PADS_TIMES in its declaration. Its times get six digits of a
 * second, in all columns, so that joins work. Any other table gets them as they come, and
 * a key is looked up in each spelling. */
#include "sql/tables/sqlite_table_internal.h"

#include "base/strbuf.h"

#include <fnmatch.h>

enum {
    SECONDS_SIZE = sizeof("2026-12-24T13:45:00") - 1,
    DIGITS_MAX = 6,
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

/* Gives the time that many digits of a second. */
static void cell_spell_time(struct cell *cell, int digits)
{
    char padded[] = "YYYY-MM-DDThh:mm:ss.000000";

    memcpy(padded, cell->text.at, (size_t)cell->text.size - 1);
    cell->room.size = 0;
    strbuf_add(&cell->room, "%.*sZ", SECONDS_SIZE + (digits > 0 ? 1 + digits : 0), padded);
    cell->text = (struct bytes){.at = cell->room.at, .size = (int64_t)cell->room.size};
}

/* One of a row's two sets of cells. */
struct spelling {
    struct sqlite_tables *tables;
    const struct topic_target *topic;
    const struct row *row;
    struct cell *cells;
    bool is_one_partition;
    bool is_found; /* the table has a row with the key, as it is spelt now */
};

/* FIELD_ANY: it may be a time. FIELD_TEXT stands for all that is none. The topic's description
 * tells the type, and not the record: a tombstone may have no schema. */
static enum field_kind spelling_kind(const struct spelling *spelling, size_t index)
{
    const struct table_def *def = spelling->topic->target->def;
    const struct source_field *field;

    if (!cell_is_time(&spelling->cells[index])) {
        return FIELD_TEXT;
    }
    field = row_source_field(&spelling->topic->drift.source, def, &def->columns[index]);
    if (field == NULL || field->kind == FIELD_ANY) {
        return FIELD_ANY;
    }
    return field->kind == FIELD_INSTANT ? FIELD_INSTANT : FIELD_TEXT;
}

/* Tries each spelling of the key's columns from `at` on, the record's own first. The cells keep the
 * one that finds a row, or else the record's. */
static bool spelling_find(struct spelling *spelling, size_t at, struct err *err)
{
    const struct table_key *key = spelling->row->key;
    struct cell *cell;
    int given, least;

    if (at == key->count) {
        return sqlite_table_has_row(spelling->tables, spelling->topic->target, key, spelling->cells,
                                    spelling->is_one_partition, &spelling->is_found, err);
    }
    if (spelling_kind(spelling, key->columns[at]) == FIELD_TEXT) {
        return spelling_find(spelling, at + 1, err);
    }
    cell = &spelling->cells[key->columns[at]];
    given = cell->text.at[SECONDS_SIZE] == '.' ? (int)cell->text.size - SECONDS_SIZE - 2 : 0;
    for (least = given; least > 0 && cell->text.at[SECONDS_SIZE + least] == '0';) {
        least--;
    }
    for (int digits = given, left = DIGITS_MAX - least; left >= 0; left--) {
        if (!spelling_find(spelling, at + 1, err)) {
            return false;
        }
        if (spelling->is_found) {
            break;
        }
        digits = digits == DIGITS_MAX ? least : digits + 1;
        cell_spell_time(cell, digits);
    }
    return true;
}

static bool spelling_choose(struct spelling spelling, struct err *err)
{
    const struct table_def *def = spelling.topic->target->def;
    bool may_miss = false;

    for (size_t i = 0; i < def->count; i++) {
        const bool in_key = table_key_has(spelling.row->key, i);
        const enum field_kind kind =
            def->pads_times || in_key ? spelling_kind(&spelling, i) : FIELD_TEXT;

        if (def->pads_times && (kind == FIELD_INSTANT || (kind == FIELD_ANY && in_key))) {
            cell_spell_time(&spelling.cells[i], DIGITS_MAX);
        }
        may_miss |= kind != FIELD_TEXT && in_key && (kind == FIELD_ANY || !def->pads_times);
    }
    return !may_miss ||
           (sqlite_tables_flush(spelling.tables, err) && spelling_find(&spelling, 0, err));
}

bool sqlite_table_spell_times(struct sqlite_tables *tables, const struct topic_target *topic,
                              struct row *row, bool is_one_partition, struct err *err)
{
    const struct table_def *def = topic->target->def;
    struct spelling spelling = {.tables = tables,
                                .topic = topic,
                                .row = row,
                                .cells = row->cells,
                                .is_one_partition = is_one_partition};

    if (def->is_appended || row->op == ROW_TRUNCATE ||
        !(def->pads_times || drift_is_of_mysql(&topic->drift))) {
        return true;
    }
    if (!spelling_choose(spelling, err)) {
        return false;
    }
    spelling.cells = row->others;
    return (row->op != ROW_MOVE && row->op != ROW_REPLACE) || spelling_choose(spelling, err);
}
