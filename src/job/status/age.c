/* While a backlog shrinks, the last timestamp stays until the next one is fetched. So the age is a
 * little too high in between, and never drops to zero: that would reset an alert. */
#include "job/status/age.h"

static int64_t age_offset(const struct age *age)
{
    return age->settled > age->empty_until ? age->settled : age->empty_until;
}

static void age_forget_record(struct age *age)
{
    age->record_ms = 0;
    age->is_asked = false;
}

void age_see(struct age *age, struct age_offsets offsets, int64_t now_ms)
{
    if (offsets.end < 0 || offsets.settled < age->settled) {
        *age = (struct age){0}; /* another process has the partition, or the job has gone back */
    }
    if (offsets.end < 0) {
        return;
    }
    age->settled = offsets.settled;
    if (age_offset(age) >= offsets.end) {
        age_forget_record(age);
        age->is_known = true;
        age->seen_ms = 0;
        return;
    }
    if (age->seen_ms > 0 && age_offset(age) < age->seen_until) {
        return;
    }
    if (age->seen_ms > 0 && now_ms - age->seen_ms < AGE_ASK_MS) { /* the job keeps up */
        age_forget_record(age);
        age->is_known = true;
    }
    age->seen_until = offsets.end;
    age->seen_ms = now_ms;
}

int64_t age_since_ms(const struct age *age)
{
    if (!age->is_known) {
        return AGE_UNKNOWN;
    }
    return age->record_ms > 0 && age->record_ms < age->seen_ms ? age->record_ms : age->seen_ms;
}

bool age_is_due(const struct age *age, int64_t now_ms)
{
    if (age->seen_ms == 0 || now_ms < age->quiet_until_ms) {
        return false;
    }
    return age->is_asked ? age->asked_offset != age_offset(age)
                         : now_ms - age->seen_ms >= AGE_ASK_MS;
}

int64_t age_ask(struct age *age, int64_t now_ms)
{
    age->is_asked = true;
    age->asked_offset = age_offset(age);
    age->quiet_until_ms = now_ms + AGE_ASK_MS;
    return age->asked_offset;
}

void age_found(struct age *age, int64_t timestamp_ms)
{
    if (age->is_asked) {
        age->is_known = true;
        age->record_ms = timestamp_ms > 0 ? timestamp_ms : 0;
    }
}

void age_found_none(struct age *age, int64_t end_offset)
{
    if (age->is_asked) {
        age_forget_record(age);
        age->is_known = true;
        age->empty_until = end_offset;
        age->seen_ms = 0;
    }
}

void age_failed(struct age *age, int64_t now_ms)
{
    if (age->is_asked) {
        age->is_known = true;
        age->is_asked = false;
        age->quiet_until_ms = now_ms + AGE_RETRY_MS;
    }
}
