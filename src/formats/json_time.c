/* Days become dates by Howard Hinnant's algorithms. A year begins in March there, so a leap day is
 * the last day of its year. After an era of 400 years the calendar repeats. */
#include "formats/json_time.h"

#include "formats/json_writer.h"

#include <ctype.h>

enum {
    DAY_S = 86400,
    ERA_DAYS = 146097,
    EPOCH_DAYS = 719468, /* from 0000-03-01 to 1970-01-01 */
    FRACTION_DIGITS = 9,
    SECOND_NS = 1000000000,
};

static char *put_digits(char *to, uint64_t number, int digits)
{
    for (int i = digits - 1; i >= 0; i--) {
        to[i] = (char)('0' + number % 10);
        number /= 10;
    }
    return to + digits;
}

static char *put_day(char *to, int64_t days)
{
    int64_t era = (days >= 0 ? days : days - (ERA_DAYS - 1)) / ERA_DAYS;
    int64_t day = days - era * ERA_DAYS; /* of the era */
    int64_t year = (day - day / 1460 + day / 36524 - day / 146096) / 365;
    int64_t rest = day - (365 * year + year / 4 - year / 100);
    int64_t month = (5 * rest + 2) / 153; /* 0 = March */
    int digits = 4;

    year += era * 400 + (month >= 10);
    if (year < 0) {
        *to++ = '-';
        year = -year;
    }
    for (int64_t left = year / 10000; left > 0; left /= 10) {
        digits++;
    }
    to = put_digits(to, (uint64_t)year, digits);
    *to++ = '-';
    to = put_digits(to, (uint64_t)(month < 10 ? month + 3 : month - 9), 2);
    *to++ = '-';
    return put_digits(to, (uint64_t)(rest - (153 * month + 2) / 5 + 1), 2);
}

void json_put_time_parts(struct buffer *writer, unsigned parts, int64_t seconds, uint32_t nanos,
                         int digits)
{
    enum { TIME_BYTES_MAX = 64 };
    char *start = buffer_room(writer, TIME_BYTES_MAX);
    char *to = start;
    int64_t days = seconds / DAY_S;
    int64_t rest = seconds % DAY_S;

    if (rest < 0) {
        rest += DAY_S;
        days--;
    }
    *to++ = '"';
    if ((parts & JSON_TIME_DAY) != 0) {
        to = put_day(to, days + EPOCH_DAYS);
    }
    if (parts == (JSON_TIME_DAY | JSON_TIME_CLOCK) || parts == JSON_TIME_UTC) {
        *to++ = 'T';
    }
    if ((parts & JSON_TIME_CLOCK) != 0) {
        to = put_digits(to, (uint64_t)rest / 3600, 2);
        *to++ = ':';
        to = put_digits(to, (uint64_t)rest / 60 % 60, 2);
        *to++ = ':';
        to = put_digits(to, (uint64_t)rest % 60, 2);
    }
    if (digits > 0) {
        for (int i = digits; i < FRACTION_DIGITS; i++) {
            nanos /= 10;
        }
        *to++ = '.';
        to = put_digits(to, nanos, digits);
    }
    if (parts == JSON_TIME_UTC) {
        *to++ = 'Z';
    }
    *to++ = '"';
    writer->size += (size_t)(to - start);
}

void json_put_time(struct buffer *writer, int64_t seconds, uint32_t nanos)
{
    int digits = FRACTION_DIGITS;

    /* 9, 6, 3 or 0: the fewest that lose nothing. */
    for (uint32_t rest = nanos; digits > 0 && rest % 1000 == 0; rest /= 1000) {
        digits -= 3;
    }
    json_put_time_parts(writer, JSON_TIME_UTC, seconds, nanos, digits);
}

/* ---- reading ---- */

struct reader {
    const char *at, *end;
};

static bool take_letter(struct reader *in, const char *letters)
{
    if (in->at < in->end && *in->at != '\0' && strchr(letters, *in->at) != NULL) {
        in->at++;
        return true;
    }
    return false;
}

/* So many digits, and a number up to `most`. */
static bool take_number(struct reader *in, int digits, int64_t least, int64_t most,
                        int64_t *number_out)
{
    int64_t number = 0;

    for (int i = 0; i < digits; i++) {
        if (in->at == in->end || !isdigit((unsigned char)*in->at)) {
            return false;
        }
        number = number * 10 + (*in->at++ - '0');
    }
    *number_out = number;
    return number >= least && number <= most;
}

static bool take_day(struct reader *in, int64_t *days_out)
{
    static const int DAYS[] = {31, 29, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
    int64_t year;
    int64_t month;
    int64_t day;
    int64_t of_year;
    bool leap;

    if (!take_number(in, 4, 0, 9999, &year) || !take_letter(in, "-") ||
        !take_number(in, 2, 1, 12, &month) || !take_letter(in, "-") ||
        !take_number(in, 2, 1, DAYS[month - 1], &day)) {
        return false;
    }
    leap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
    if (month == 2 && day == 29 && !leap) {
        return false;
    }
    year -= month <= 2;
    of_year = (153 * (month > 2 ? month - 3 : month + 9) + 2) / 5 + day - 1;
    /* The year before 0000-03-01 is -1; with 400 more none is negative. */
    year += 400;
    *days_out = year * 365 + year / 4 - year / 100 + year / 400 + of_year - ERA_DAYS - EPOCH_DAYS;
    return true;
}

/* Behind the minutes: seconds with a fraction. */
static bool take_seconds(struct reader *in, int64_t *seconds_out, uint32_t *nanos_out)
{
    uint32_t unit = SECOND_NS;

    *seconds_out = 0;
    *nanos_out = 0;
    if (!take_letter(in, ":")) {
        return true;
    }
    if (!take_number(in, 2, 0, 60, seconds_out)) { /* 60: a leap second */
        return false;
    }
    if (take_letter(in, ".,")) {
        int64_t digit;

        if (in->at == in->end || !isdigit((unsigned char)*in->at)) {
            return false;
        }
        while (take_number(in, 1, 0, 9, &digit)) {
            unit /= 10;
            *nanos_out += (uint32_t)digit * unit;
        }
        /* take_number leaves what isn't a digit */
    }
    return true;
}

/* `Z`, `+01:00`, `+0100`, `+01` or nothing, as seconds to subtract. */
static bool take_zone(struct reader *in, int64_t *zone_out)
{
    int64_t hours;
    int64_t minutes = 0;
    bool west = in->at < in->end && *in->at == '-';

    *zone_out = 0;
    if (in->at == in->end || take_letter(in, "Zz")) {
        return true;
    }
    if (!take_letter(in, "+-") || !take_number(in, 2, 0, 23, &hours)) {
        return false;
    }
    (void)take_letter(in, ":");
    if (in->at < in->end && !take_number(in, 2, 0, 59, &minutes)) {
        return false;
    }
    *zone_out = (hours * 60 + minutes) * (west ? -60 : 60);
    return true;
}

bool json_read_time(const char *text, size_t size, int64_t *seconds_out, uint32_t *nanos_out)
{
    struct reader in = {.at = text, .end = text + size};
    int64_t days;
    int64_t hours = 0;
    int64_t minutes = 0;
    int64_t seconds = 0;
    int64_t zone = 0;
    uint32_t nanos = 0;

    if (!take_day(&in, &days)) {
        return false;
    }
    if (in.at < in.end && (!take_letter(&in, "Tt ") || !take_number(&in, 2, 0, 23, &hours) ||
                           !take_letter(&in, ":") || !take_number(&in, 2, 0, 59, &minutes) ||
                           !take_seconds(&in, &seconds, &nanos) || !take_zone(&in, &zone))) {
        return false;
    }
    *seconds_out = days * DAY_S + hours * 3600 + minutes * 60 + seconds - zone;
    *nanos_out = nanos;
    return in.at == in.end;
}
