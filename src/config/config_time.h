/* Times as people write them in settings. Pure; any thread. */
#ifndef CONFIG_TIME_H
#define CONFIG_TIME_H

#include <stdint.h>

/* An ISO 8601 duration of days, hours, minutes and seconds, as Java's Duration reads it: `P1D`,
 * `PT12H30M`, `PT0.5S`. Nothing negative; at most 36500 days in all. */
bool config_time_duration(const char *text, int64_t *ms_out);

/* An RFC 3339 time with its zone, as ms since 1970, and not before that: `2026-01-31T12:00:00Z`,
 * `…+01:00`. Fractions of a second are cut to ms. The seconds may be missing, and the zone may be
 * `+0100` or `+01`, as `date` and psql print it. */
bool config_time_rfc3339(const char *text, int64_t *ms_out);

enum { CONFIG_TIME_SIZE = 32 };

/* For the message that refuses `given`: a valid time. If only the zone or the time of day is
 * missing, it is the given one in UTC. */
const char *config_time_example(const char *given, char text[CONFIG_TIME_SIZE]);

/* The reverse, in UTC. Returns `text`. */
const char *config_time_text(int64_t ms, char text[CONFIG_TIME_SIZE]);

#endif
