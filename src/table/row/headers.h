/* output.table.headers: the column kafka_headers gets a record's headers as a JSON object.
 *
 *     {"ce_type":"Paid","tag":["a","b"],"trace":{"base64":"AAE="},"empty":null}
 *
 * A name that comes several times has an array. A value that is no text has an object. Nothing is
 * stored unasked, since headers may hold tokens. Main thread. */
#ifndef HEADERS_H
#define HEADERS_H

#include "table/value/cell.h"

/* True: the setting asks for the column, and the table lacks it. */
static inline bool headers_need_column(const struct table_def *def,
                                       const struct table_settings *settings)
{
    return settings->headers == TABLE_HEADERS_STORE && def->parts[FROM_HEADERS] == NULL;
}

/* The JSON, which is in `room`; null = the record has no headers. */
struct bytes headers_write(struct bytes headers, struct buffer *room);

/* True: it has logged that a table which keeps every record leaves the producer's headers out. */
bool headers_tell_left_out(const struct table_def *def, const struct table_settings *settings,
                           struct bytes headers);

#endif
