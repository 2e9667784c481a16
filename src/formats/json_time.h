/* Points in time as text, as SQLite's date functions read them: "2026-03-01T10:00:00Z". A fraction
 * of a second has three, six or nine digits. Any thread. */
#ifndef JSON_TIME_H
#define JSON_TIME_H

#include "formats/json_writer.h"

/* In quotes. `seconds` since 1970, and as many nanoseconds more, below a second. Years beyond 9999
 * get more digits. */
void json_put_time(struct buffer *writer, int64_t seconds, uint32_t nanos);

/* The parts of a time that a text has, or-ed. */
enum { JSON_TIME_DAY = 1, JSON_TIME_CLOCK = 2, JSON_TIME_UTC = 7 /* both, and the Z */ };

/* Only these parts, and always so many digits of the second's fraction: such texts sort by time. */
void json_put_time_parts(struct buffer *writer, unsigned parts, int64_t seconds, uint32_t nanos,
                         int digits);

/* Reads the same, also with a zone as +01:00, with a blank for the T, without seconds, or as a day
 * alone. Without a zone it is UTC, as SQLite's datetime() writes it. false: the text is no time. */
bool json_read_time(const char *text, size_t size, int64_t *seconds_out, uint32_t *nanos_out);

#endif
