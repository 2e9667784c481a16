#include "table/row/later_events.h"

#include "base/hash.h"

#include <search.h>

#define PARTLY_OUTDATED                                                                            \
    "a later record has replaced only a part of this one, and a retry would undo that change. "
#define EXPIRED                                                                                    \
    "the topic no longer has this record, and a retry may undo later ones that are gone, too. "
#define EVENT_WAY_OUT                                                                              \
    "A blocking snapshot brings the source's row. With a PostgreSQL source, repair does too"
#define RECORD_WAY_OUT "If its values are still right, send it to the topic again"

struct retried_event {
    const struct row_history *history; /* NULL = not judged */
    bool is_in_log;
    bool is_outdated;
};

/* The offsets of the last events that aren't part of the retry. 0 = there is none. */
struct row_history {
    uint64_t name;
    int64_t written;
    int64_t patched; /* it has left a part of the row as it was */
    int64_t deleted;
    int64_t moved; /* a delete that has given the row's large values to another key */
};

void later_events_init(struct later_events *later, const struct records *retried)
{
    *later = (struct later_events){.retried = retried,
                                   .events = mem_array(retried->count, sizeof(*later->events))};
}

void later_events_deinit(struct later_events *later)
{
    tdestroy(later->rows, free);
    free(later->events);
}

/* Without a key it names all rows of the range, as a truncate does. */
static uint64_t history_name(uint32_t range, const struct row *row, const struct cell *cells)
{
    const struct table_key *key = row == NULL ? NULL : row->key;
    uint64_t name = key == NULL ? range : hash_join(range, row->table);

    for (size_t i = 0; key != NULL && i < key->count; i++) {
        const struct bytes text = cells[key->columns[i]].text;

        name = hash_join(name, hash_bytes(text.at, text.size < 0 ? 0 : (size_t)text.size));
    }
    return name;
}

static int history_compare(const void *a, const void *b)
{
    const uint64_t first = ((const struct row_history *)a)->name;
    const uint64_t second = ((const struct row_history *)b)->name;

    return (first > second) - (first < second);
}

static struct row_history *history_find(const struct later_events *later, uint64_t name)
{
    struct row_history **found =
        tfind(&(struct row_history){.name = name}, &later->rows, history_compare);

    return found == NULL ? NULL : *found;
}

static const struct row_history *history_ask(struct later_events *later, uint64_t name)
{
    struct row_history *history = history_find(later, name);

    if (history == NULL) {
        history = mem_zero(sizeof(*history));
        history->name = name;
        if (tsearch(history, &later->rows, history_compare) == NULL) {
            abort(); /* as base/mem.h does */
        }
        later->is_due = true;
    }
    return history;
}

static bool history_has_write(const struct row_history *history, int64_t after)
{
    return history->written > after || history->patched > after;
}

static bool history_has_event(const struct row_history *history, int64_t after)
{
    return history_has_write(history, after) || history->deleted > after;
}

/* ---- the partitions are read ---- */

bool later_events_need_range(const struct later_events *later, uint32_t range)
{
    return history_find(later, history_name(range, NULL, NULL)) != NULL;
}

void later_events_note(struct later_events *later, const struct change *change,
                       const struct row *row)
{
    const struct input_record *record = change->record;
    const int64_t own = records_find(later->retried, record->range, record->offset);
    /* A topic that was recreated has another record at the offset. */
    const bool is_own = own >= 0 && later->retried->items[own].timestamp_ms == record->timestamp_ms;
    const bool fits = row->fault[0] == '\0';
    struct row_history *history;

    if (is_own) {
        later->events[own].is_in_log = true;
    }
    if (change->op == CHANGE_TRUNCATE && !row->is_ignored) {
        /* A truncate that the job refuses may not have deleted the retried rows. */
        history = history_find(later, history_name(record->range, NULL, NULL));
        *(fits ? &history->deleted : &history->patched) = record->offset;
        return;
    }
    if (is_own || !fits || row->key == NULL || row->op == ROW_SKIP) {
        return;
    }
    history = history_find(later, history_name(record->range, row, row->cells));
    if (history != NULL && (row->op == ROW_WRITE || row->op == ROW_REPLACE)) {
        *(row->lacks_values || later->merges ? &history->patched : &history->written) =
            record->offset;
    } else if (history != NULL) {
        history->deleted = record->offset;
        history->moved = change->new_key.json != NULL ? record->offset : history->moved;
    }
    if (row->op == ROW_REPLACE) {
        history = history_find(later, history_name(record->range, row, row->others));
        if (history != NULL) {
            history->deleted = record->offset;
        }
    }
}

/* ---- a retried record is judged ---- */

enum verdict { IS_NEWEST, IS_OUTDATED, IS_PARTLY_OUTDATED };

static bool row_has_large_value(const struct row *row, const struct table_def *def)
{
    for (size_t i = 0; i < def->count; i++) {
        if (cell_has_value(&row->cells[i]) && row->cells[i].text.size >= ROW_LARGE_BYTES) {
            return true;
        }
    }
    return false;
}

static enum verdict history_judge(const struct row_history *history, int64_t offset,
                                  const struct table_def *def,
                                  const struct table_settings *settings, const struct row *row)
{
    if (row->op == ROW_DELETE || row->op == ROW_MOVE) {
        return history_has_write(history, offset) ? IS_OUTDATED : IS_NEWEST;
    }
    if (history->moved > offset && row_has_large_value(row, def)) {
        return IS_PARTLY_OUTDATED;
    }
    if (history->deleted > offset) {
        return IS_OUTDATED;
    }
    if (settings->version != NULL) {
        return IS_NEWEST; /* between two writes the version decides, not the offset */
    }
    if (history->written > offset) {
        return IS_OUTDATED;
    }
    return history->patched > offset ? IS_PARTLY_OUTDATED : IS_NEWEST;
}

/* The record changes a key. Leaves out its part about the second key, if that is outdated. */
static void spare_second_key(struct later_events *later, size_t record, size_t next,
                             struct row *row)
{
    const struct input_record *items = later->retried->items;
    const struct row_history *second =
        history_ask(later, history_name(items[record].range, row, row->others));
    /* The new key's insert may be in another partition. */
    const struct retried_event *insert = next == SIZE_MAX ? NULL : &later->events[next];

    if (history_has_event(second, items[record].offset)) {
        row->op = row->op == ROW_MOVE ? ROW_DELETE : ROW_WRITE;
    } else if (row->op == ROW_MOVE && insert != NULL && insert->history != NULL &&
               history_has_event(insert->history, items[next].offset)) {
        row->op = ROW_DELETE;
    }
}

/* True: the rows tell which record has written them. A copy must also know of each delete. */
static bool table_tells_later_records(const struct table_def *def, bool is_event)
{
    return def->parts[FROM_OFFSET] != NULL && def->parts[FROM_PARTITION] != NULL &&
           (def->parts[FROM_DELETED] != NULL || !is_event);
}

void later_events_judge(struct later_events *later, size_t record, size_t next, bool is_event,
                        const struct table_def *def, const struct table_settings *settings,
                        struct row *row)
{
    const struct input_record *input = &later->retried->items[record];
    struct retried_event *event = &later->events[record];
    const struct row_history *all;
    enum verdict verdict;

    if (row->op == ROW_SKIP || row->op == ROW_TRUNCATE ||
        (settings->key != TABLE_KEY_KEY && row_usual_key(def, settings) == NULL &&
         (row->key == NULL || row->key->is_primary)) ||
        (row->key == NULL && !is_event)) {
        return; /* a truncate has its own rule, and a log of changes takes each record */
    }
    later->merges = settings->upsert == TABLE_UPSERT_MERGE && !is_event;
    all = history_ask(later, history_name(input->range, NULL, NULL));
    event->history = history_ask(later, history_name(input->range, row, row->cells));
    if (row->key != NULL && (row->op == ROW_MOVE || row->op == ROW_REPLACE)) {
        spare_second_key(later, record, next, row);
    }
    verdict = row->key == NULL ? IS_NEWEST
                               : history_judge(event->history, input->offset, def, settings, row);
    /* An outdated ROW_REPLACE has still an old row to delete. */
    event->is_outdated =
        all->deleted > input->offset || (verdict == IS_OUTDATED && row->op != ROW_REPLACE);
    if (later->is_due || event->is_outdated) {
        row->op = ROW_SKIP;
    } else if (verdict != IS_NEWEST || all->patched > input->offset) {
        row_refuse(row, "retry",
                   is_event ? PARTLY_OUTDATED EVENT_WAY_OUT : PARTLY_OUTDATED RECORD_WAY_OUT);
    } else if (!event->is_in_log && !table_tells_later_records(def, is_event)) {
        /* Retention and compaction remove a record before the later ones of its key. */
        row_refuse(row, "retry", is_event ? EXPIRED EVENT_WAY_OUT : EXPIRED RECORD_WAY_OUT);
    }
}

size_t later_events_count_outdated(const struct later_events *later)
{
    size_t count = 0;

    for (size_t i = 0; i < later->retried->count; i++) {
        count += later->events[i].is_outdated ? 1 : 0;
    }
    return count;
}
