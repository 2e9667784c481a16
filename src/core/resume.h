/* The group's marks where transactions carry them, beside the ledger's places: read, judged,
 * refused (T4, T5, T7). Used by recovery_transactional.c; main thread. */
#ifndef MARKS_H
#define MARKS_H

#include "core/recovery.h"

#define SETTING_GROUP "group.id" /* as the ledger notes it */

/* Every input partition of the definition in force. */
struct marks {
    struct group_offset *offsets; /* the group's */
    struct mark_place *places;    /* the same, with the ledger's place */
    int64_t *ranges; /* of each: index into the active batch's ranges, −1 = not planned */
    size_t count;
    enum marks_verdict verdict; /* after marks_read */
    size_t place;               /* the one that the verdict is about */
};

void marks_init(struct marks *marks, const struct recovery *recovery);
void marks_deinit(struct marks *marks);

/* Reads the group's offsets and judges them: `verdict`. */
MUST_CHECK bool marks_read(struct marks *marks, const struct recovery *recovery,
                           enum group_offsets_reading reading, struct err *err);

/* This group knows nothing of the batch in doubt. If group.id has changed since the last start,
 * asks that one's group. The verdict stays ABSENT unless it knows how much of the batch is
 * committed. */
MUST_CHECK bool marks_read_last_group(struct marks *marks, const struct recovery *recovery,
                                      struct err *err);

/* The verdict is that the job must stop: ERR_DECISION in words; returns false. Otherwise true. */
MUST_CHECK bool marks_check(const struct marks *marks, const struct recovery *recovery,
                            struct err *err);

#endif
