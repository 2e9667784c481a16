/* Takes excluded fields out of a record's own bytes. field_map.h only keeps whole fields out of
 * columns. That leaves three cases:
 *
 *     a nested field, such as $.user.email    exclusion_cut, before the record becomes a row
 *     the column kafka_raw                    exclusion_write_value
 *     a record that is set aside              exclusion_withhold, before it is stored or sent
 *
 * A path leads through objects, through each item of an array, through a map's pairs, and through
 * strings that contain JSON. Its names match in any case. Main thread. */
#ifndef EXCLUSION_H
#define EXCLUSION_H

#include "table/row/row.h"

/* The last header of a record from exclusion_withhold. Ledgers and dead letters store it. */
#define WITHHELD_HEADER "oncesink.withheld"

enum withheld {
    WITHHELD_NOTHING, /* the record has no such header */
    WITHHELD_FIELDS,  /* "fields": it lacks only excluded fields, so it gives the same row */
    WITHHELD_RECORD,  /* "record": a row needs the original from the input topic */
};

/* Removes the nested excluded fields from the value of `record`, of which `change` was read. True:
 * the record has a new value, so read it again. */
bool exclusion_cut(struct field_map *map, struct change *change, struct records *records,
                   struct input_record *record);

/* After exclusion_cut. `source`: what the topic's earlier events have told. False: the table might
 * still get an excluded value, and row->fault says how. It is nested in the key, or is in bytes
 * or invalid JSON, or the source may have renamed its field. */
bool exclusion_check(struct field_map *map, const struct change *change,
                     const struct source_table *source, struct row *row);

/* A format, for the names of a column and of its table. */
#define EXCLUSION_WHOLE_ROWS                                                                       \
    "output.table.exclude, include and hash can't go with the column %s of the table %s, which "   \
    "gets all fields: drop or rename that column"

/* The name of a column `before` or `after` whose field may be another tool's image of a row, with
 * its excluded fields; NULL = there is none. */
const char *exclusion_find_image(const struct table_def *def, const struct change *change);

/* The column `name` is about to get that member of a change event. False: the member is a whole
 * row, and row->fault says so. */
bool exclusion_check_member(const struct table_def *def, const char *name, struct row *row);

/* For kafka_raw: the value as exclusion_withhold leaves it, in `room`; null = it is unreadable. */
struct bytes exclusion_write_value(struct field_map *map, struct change *change,
                                   struct buffer *room);

/* The change's record without any excluded value, as JSON, and with WITHHELD_HEADER. Of a value
 * that isn't a JSON object, only the record's position stays. The bytes belong to `records`. The
 * record's value must be whole. */
struct input_record exclusion_withhold(struct field_map *map, const struct change *change,
                                       struct records *records);

/* *own_out: the headers before WITHHELD_HEADER, which are a part of `headers`. */
enum withheld exclusion_withheld(struct bytes headers, struct bytes *own_out);

#endif
