/* Taking the inputs over. */
#include "protocol/takeover.h"

#include <string.h>

/* The offset is one that the mark's batch can have committed. */
static bool is_where_it_was(const struct verdict_self *self, const struct takeover_offset *place)
{
    if (self->in_doubt == 0 || place->text.batch != self->in_doubt) {
        return place->offset == place->from;
    }
    return place->text.slices > 0 ? place->offset == place->until
                                  : place->offset >= place->from && place->offset <= place->until;
}

enum takeover_answer takeover_judge(const struct verdict_self *self, bool by_transaction,
                                    const struct takeover_offset *place)
{
    const struct mark_text *text = &place->text;

    if (place->offset < 0) {
        return TAKEOVER_UNTOLD;
    }
    const enum mark_verdict verdict =
        place->ours ? verdict_on_mark(self, text, place->incarnation_known) : MARK_FINE;

    switch (verdict) {
    case MARK_OTHER_LEDGER:
        return TAKEOVER_OTHER_LEDGER;
    case MARK_AHEAD:
        return TAKEOVER_AHEAD;
    case MARK_COPY:
        return TAKEOVER_COPY;
    case MARK_FINE:
        break;
    }
    if (place->ours && strcmp(text->uuid, self->uuid) != 0) {
        return TAKEOVER_UNTOLD; /* that ledger has delivered nothing */
    }
    if (!by_transaction) {
        return TAKEOVER_LEDGER;
    }
    if (!place->ours) {
        /* A consumer was in the job's group. It commits what it has read, however long ago: where
         * the job can be, the offset says as little as none (O4, the missing mark). */
        return place->offset >= place->from && place->offset <= place->until ? TAKEOVER_UNTOLD
                                                                             : TAKEOVER_MOVED;
    }
    /* Before its first transactional batch a job writes marks in a transaction (T7, the first
     * mark). So an idempotent mark can only be one that arrived late: it says nothing. */
    if (text->delivery == DELIVERY_IDEMPOTENT) {
        return TAKEOVER_UNTOLD;
    }
    return is_where_it_was(self, place) ? TAKEOVER_KNOWN : TAKEOVER_MOVED;
}

enum takeover takeover_next(const char *uuid, const char *incarnation,
                            const struct takeover_found *found)
{
    if (!found->has_offset) {
        return TAKEOVER_CLAIM;
    }
    if (!found->ours) {
        return TAKEOVER_MOVED_ONE;
    }
    if (found->text.delivery != DELIVERY_TRANSACTIONAL) {
        return TAKEOVER_IDEMPOTENT;
    }
    switch (found->text.hold) {
    case MARK_ALONE:
        return TAKEOVER_END_ALONE;
    case MARK_HELD:
        if (strcmp(found->text.uuid, uuid) != 0) {
            return TAKEOVER_END_MEMBER;
        }
        return strcmp(found->text.incarnation, incarnation) != 0 ? TAKEOVER_END_TWIN
                                                                 : TAKEOVER_CLAIM;
    case MARK_FREE:
        return TAKEOVER_CLAIM;
    }
    return TAKEOVER_MOVED_ONE;
}

/* The group has no offset at all, and no copy of the partition was found. True: the job may have
 * run before, and a new beginning could duplicate or lose records (G11, the outputs that can't
 * tell). */
static bool may_have_run(const struct takeover_unmarked *found)
{
    const bool has_run = found->by_us || found->by_others;
    const bool has_records = found->start < found->end;

    if (found->is_sql || !found->has_headers) { /* no record names its input offset */
        if (found->end > 0) {
            return found->is_used || found->has_other_topics;
        }
        /* Nothing can be duplicated, but the input may have been recreated. */
        return found->is_new_ledger && (found->has_headers ? has_run : found->is_used);
    }
    if (!has_run) { /* other programs' records are no sign of this job */
        return has_records && found->is_emptied;
    }
    if (found->is_cut || (has_records && found->is_trimmed)) {
        return true;
    }
    /* Nothing of it was copied. Its records may have come before the job's first start or after. */
    return found->is_latest && found->is_new_ledger && found->first > found->start;
}

bool takeover_begin(const struct takeover_unmarked *found, int64_t *offset_out)
{
    bool is_read = found->next != found->first;

    if (found->copied >= 0) {
        /* Both are reached. The last offsets of a partition may have no record. */
        *offset_out = is_read && found->next > found->copied ? found->next : found->copied;
        return true;
    }
    *offset_out = found->next;
    if (is_read) { /* another process may have read on */
        return found->by_us && !found->by_others;
    }
    /* With `latest`, a topic's first offsets are committed together. So this partition was added
     * later, and a new ledger's first offset would skip its records. */
    if (found->has_siblings && found->is_latest && found->is_new_ledger) {
        *offset_out = found->start;
    }
    return !found->forgotten || !may_have_run(found);
}

enum takeover_range takeover_judge_range(const char *uuid, int64_t batch, const struct range *range,
                                         int64_t offset, const struct mark_text *mark)
{
    if (offset == range->from) {
        return RANGE_UNSENT;
    }
    if (offset == range->until && mark != NULL && mark->batch == batch &&
        strcmp(mark->uuid, uuid) == 0) {
        return RANGE_COMMITTED;
    }
    return RANGE_LOST;
}
