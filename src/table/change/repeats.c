#include "table/change/repeats.h"

#include "base/strbuf.h"

#include <assert.h>
#include <inttypes.h>

/* ---- what was read ---- */

struct latest_event {
    int64_t partition;
    int64_t offset;
    struct log_position position;
};

static struct latest_event *repeats_add(struct repeats *repeats)
{
    repeats->items = mem_grow(repeats->items, repeats->count + 1, sizeof(*repeats->items));
    return &repeats->items[repeats->count++];
}

static struct latest_event *repeats_find(const struct repeats *repeats, int32_t partition)
{
    for (size_t i = 0; i < repeats->count; i++) {
        if (repeats->items[i].partition == partition) {
            return &repeats->items[i];
        }
    }
    return NULL;
}

/* The text has six numbers for each of the two runs, and then five for each partition. */
char *repeats_write(const struct repeats *repeats)
{
    struct buffer text = {0};

    for (const struct connector_run *run = repeats->runs; run < repeats->runs + 2; run++) {
        strbuf_add(&text,
                   "%" PRIu64 " %" PRIu64 " %" PRId64 " %" PRId64 " %" PRId64 " %" PRId64 " ",
                   run->connector, run->id, run->first.time_ms, run->first.order, run->last.time_ms,
                   run->last.order);
    }
    for (size_t i = 0; i < repeats->count; i++) {
        const struct latest_event *item = &repeats->items[i];

        strbuf_add(&text, "%" PRId64 " %" PRId64 " %" PRId64 " %" PRId64 " %" PRId64 ";",
                   item->partition, item->offset, item->position.at.time_ms,
                   item->position.at.order, item->position.part);
    }
    return strbuf_take(&text);
}

static struct source_position position_take(char **rest)
{
    int64_t time_ms = strtoll(*rest, rest, 10);

    return (struct source_position){.time_ms = time_ms, .order = strtoll(*rest, rest, 10)};
}

void repeats_reset(struct repeats *repeats, const char *text)
{
    char *rest = (char *)(uintptr_t)text; /* for strtoll, which doesn't change it */

    free(repeats->items);
    *repeats = (struct repeats){0};
    if (text == NULL) {
        return;
    }
    for (struct connector_run *run = repeats->runs; run < repeats->runs + 2; run++) {
        run->connector = strtoull(rest, &rest, 10);
        run->id = strtoull(rest, &rest, 10);
        run->first = position_take(&rest);
        run->last = position_take(&rest);
    }
    for (;;) {
        struct latest_event item;

        item.partition = strtoll(rest, &rest, 10);
        item.offset = strtoll(rest, &rest, 10);
        item.position.at = position_take(&rest);
        item.position.part = strtoll(rest, &rest, 10);
        if (*rest++ != ';') {
            return;
        }
        *repeats_add(repeats) = item;
    }
}

/* The time alone misleads, since commits aren't quite in the order of their times. The log alone
 * misleads, too: it begins again in a source that was restored or upgraded. */
static bool position_is_before(struct log_position a, struct log_position b)
{
    if (a.part == 0 || b.part == 0) {
        return source_position_is_after(b.at, a.at);
    }
    return a.at.time_ms <= b.at.time_ms &&
           (a.part != b.part ? a.part < b.part : a.at.order < b.at.order);
}

/* Offsets go back after a rewind, and in a topic that was recreated. */
bool repeats_has(const struct repeats *repeats, const struct change *change,
                 struct log_position position)
{
    const struct latest_event *latest = repeats_find(repeats, change->partition);

    return latest != NULL && change->record->offset > latest->offset &&
           position_is_before(position, latest->position);
}

void repeats_note(struct repeats *repeats, const struct change *change,
                  struct log_position position)
{
    struct latest_event *latest = repeats_find(repeats, change->partition);

    if (repeats_has(repeats, change, position)) {
        return;
    }
    *(latest != NULL ? latest : repeats_add(repeats)) = (struct latest_event){
        .partition = change->partition, .offset = change->record->offset, .position = position};
    repeats->has_changed = true;
}

/* ---- the runs of a connector ---- */

static uint64_t header_hash(const struct change *change, const char *name)
{
    struct bytes value = change_header(change->record, name);

    return value.size > 0 ? bytes_fnv(BYTES_FNV_FIRST, value) : 0;
}

bool repeats_note_run(struct repeats *repeats, const struct change *change,
                      struct source_position at)
{
    const struct connector_run now = {.connector =
                                          header_hash(change, "context.connectorLogicalName"),
                                      .id = header_hash(change, "context.runId"),
                                      .first = at,
                                      .last = at};
    struct connector_run *run = &repeats->runs[repeats->runs[1].id == now.id ? 1 : 0];
    const struct connector_run *other;

    if (now.id == 0) {
        return false;
    }
    if (run->id != now.id) {
        repeats->runs[1] = *run;
        *run = now;
    }
    run->first = source_position_is_after(run->first, at) ? at : run->first;
    run->last = source_position_is_after(at, run->last) ? at : run->last;
    repeats->has_changed = true;
    other = &repeats->runs[run == repeats->runs ? 1 : 0];
    return other->connector == now.connector && !source_position_is_after(other->first, at) &&
           !source_position_is_after(at, other->last);
}

/* ---- tombstones that will be read ---- */

/* A flattened delete keeps its schema, so JsonConverter wraps its null. */
static bool record_is_tombstone(const struct input_record *record)
{
    static const char BEGIN[] = "{\"schema\":{";
    static const char END[] = ",\"payload\":null}";
    const struct bytes value = record->value;
    const int64_t end_at = value.size - (int64_t)strlen(END);
    const bool is_wrapped = end_at >= 0 && memcmp(value.at + end_at, END, strlen(END)) == 0 &&
                            (record->schema != 0 || memcmp(value.at, BEGIN, strlen(BEGIN)) == 0);

    return (value.size < 0 || is_wrapped) && record->key.size > 0;
}

/* The slot for the record's partition and key: it has their tombstone, or is empty. */
static const struct input_record **tombstones_find(const struct tombstones *tombstones,
                                                   const struct input_record *record)
{
    uint64_t hash = bytes_fnv(BYTES_FNV_FIRST + record->range, record->key);
    size_t at = (hash ^ hash >> 32) % tombstones->room;

    for (const struct input_record *found; (found = tombstones->slots[at]) != NULL;) {
        if (found->range == record->range && bytes_are_equal(&found->key, &record->key)) {
            break;
        }
        at = (at + 1) % tombstones->room;
    }
    return &tombstones->slots[at];
}

static void tombstones_fill(struct tombstones *tombstones, const struct records *records)
{
    tombstones->room = 1;
    for (size_t i = 0; i < records->count; i++) {
        tombstones->room += record_is_tombstone(&records->items[i]) ? 2 : 0;
    }
    tombstones->slots = mem_array(tombstones->room, sizeof(*tombstones->slots));
    for (size_t i = 0; i < records->count; i++) {
        if (record_is_tombstone(&records->items[i])) {
            *tombstones_find(tombstones, &records->items[i]) = &records->items[i];
        }
    }
}

bool tombstones_follow(struct tombstones *tombstones, const struct records *records,
                       const struct input_record *record)
{
    const struct input_record *last;

    assert(record >= records->items && record < records->items + records->count);
    if (tombstones->slots == NULL) {
        tombstones_fill(tombstones, records);
    }
    last = *tombstones_find(tombstones, record);
    return last != NULL && last->offset > record->offset;
}
