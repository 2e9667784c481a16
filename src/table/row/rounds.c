#include "table/row/rounds.h"

struct planning {
    enum table_order order;
    bool are_keys_exact;
    bool may_reorder;
    struct round_row **latest; /* hash table: the latest row of each key */
    size_t room;
    const struct round_row *source_first; /* the rows from this one on have the same source */
    const struct round_row *plain_first; /* the rows from this one on change only their key's row */
    const struct round_row *last_needing; /* the last row with may_need_row; NULL = none */
    uint32_t floor;                       /* no later row gets a lower round */
    uint32_t top;                         /* the highest round so far, */
    uint8_t top_statement;                /* … and the statement of its last row */
};

/* The hash table's slot for that key: it has the key's latest row, or is empty. */
static struct round_row **planning_find(const struct planning *planning, struct bytes key)
{
    uint64_t hash = bytes_fnv(BYTES_FNV_FIRST, key);
    size_t at = (hash ^ hash >> 32) & (planning->room - 1);

    for (const struct round_row *found; (found = planning->latest[at]) != NULL;) {
        if (bytes_are_equal(&found->key, &key)) {
            break;
        }
        at = (at + 1) & (planning->room - 1);
    }
    return &planning->latest[at];
}

/* True: `later` leaves no trace of `earlier`. A write doesn't undo a delete: the delete may have
 * affected other tables, and columns that the write doesn't set. */
static bool round_row_overwrites(const struct round_row *later, const struct round_row *earlier)
{
    if (later->erases && !later->is_guarded) {
        return true;
    }
    if (!later->erases && (!later->writes || !earlier->writes)) {
        return false;
    }
    if (later->kept != 0 && later->kept != earlier->kept) {
        return false;
    }
    return later->has_rank && earlier->has_rank && later->source == earlier->source &&
           later->rank >= earlier->rank;
}

/* True: `middle` leaves the unique indexes as the row before it has left them. */
static bool planning_is_unnoticed(const struct planning *planning, const struct round_row *middle,
                                  const struct round_row *later)
{
    const struct round_row *first = middle->earlier;

    if (!planning->are_keys_exact || first == NULL || first < planning->plain_first) {
        return false;
    }
    if (middle->unique == 0 || middle->unique != first->unique || middle->unique != later->unique) {
        return false;
    }
    if (middle->kept != first->kept || middle->kept != later->kept) {
        return false;
    }
    /* If the guard skips `first`, it is `middle` that takes the values. */
    return !middle->is_guarded || later == middle + 1;
}

static bool planning_may_leave_out(const struct planning *planning, const struct round_row *earlier,
                                   const struct round_row *later)
{
    if (planning->order == ORDER_SINGLE || earlier->is_needed) {
        return false;
    }
    if (later->toast_nulls != 0 && later->toast_nulls != earlier->toast_nulls) {
        return false;
    }
    if (planning->order == ORDER_KEPT) {
        return planning_is_unnoticed(planning, earlier, later) &&
               round_row_overwrites(later, earlier);
    }
    /* PostgreSQL may refuse the earlier row, and that refusal must not be lost. So only a row that
     * would be refused too may replace it. */
    if (earlier->may_need_row && (!later->writes || later->kept != earlier->kept)) {
        return false;
    }
    if (planning->may_reorder) {
        return round_row_overwrites(later, earlier);
    }
    /* Keys aren't exact here: a row in between may have this key in another spelling. A delete
     * undoes that row too, but `earlier` may decide whether it is refused. */
    if (later->erases && !later->is_guarded) {
        return planning->last_needing == NULL || planning->last_needing < earlier;
    }
    /* Any other row replaces `earlier` only if all rows since are in its round and from its source.
     * Otherwise the table would keep that spelling, or the version guard would never compare with
     * `earlier`. */
    if (earlier->round != planning->top || earlier < planning->source_first) {
        return false;
    }
    return round_row_overwrites(later, earlier);
}

static uint32_t planning_round(const struct planning *planning, const struct round_row *row,
                               struct round_row *earlier)
{
    uint32_t round = planning->floor;

    if (earlier != NULL && earlier->round >= planning->floor) {
        round = earlier->round + 1;
        if (planning_may_leave_out(planning, earlier, row)) {
            round = earlier->round;
            earlier->round = ROUND_LEFT_OUT;
        }
    }
    if (planning->may_reorder || round > planning->top) {
        return round;
    }
    return planning->top + (row->statement == planning->top_statement ? 0 : 1);
}

/* Gives the row a round of its own. Unless it is a write, it may change any row. */
static void planning_set_apart(struct planning *planning, struct round_row *row,
                               struct round_row *earlier)
{
    if (!row->writes) {
        planning->plain_first = row + 1;
    }
    if (planning->order == ORDER_KEPT && earlier != NULL &&
        planning_may_leave_out(planning, earlier, row)) {
        earlier->round = ROUND_LEFT_OUT;
    }
    row->round = planning->top + 1;
    planning->floor = row->round + 1;
}

static int round_row_compare(const void *a, const void *b)
{
    const struct round_row *first = *(struct round_row *const *)a;
    const struct round_row *second = *(struct round_row *const *)b;

    if (first->round != second->round) {
        return first->round < second->round ? -1 : 1;
    }
    if (first->statement != second->statement) {
        return first->statement < second->statement ? -1 : 1;
    }
    return (first > second) - (first < second);
}

struct round_row **rounds_plan(struct round_row *rows, size_t count, enum table_order order)
{
    struct planning planning = {.order = order,
                                .may_reorder = order == ORDER_FREE,
                                .are_keys_exact = true,
                                .room = 16,
                                .plain_first = rows,
                                .floor = 1};
    struct round_row **plan = mem_grow(NULL, count + 1, sizeof(*plan));
    bool is_sorted = true;

    /* Two inexact keys may be the same key, whose rows must stay in their order. */
    for (size_t i = 0; i < count; i++) {
        planning.may_reorder &= rows[i].key_is_exact || rows[i].has_own_round;
        planning.are_keys_exact &= rows[i].key_is_exact;
    }
    while (planning.room < 2 * count) {
        planning.room *= 2;
    }
    planning.latest = mem_array(planning.room, sizeof(*planning.latest));
    for (size_t i = 0; i < count; i++) {
        struct round_row *row = plan[i] = &rows[i];
        struct round_row *earlier = NULL;

        if (i == 0 || row->source != rows[i - 1].source) {
            planning.source_first = row;
        }
        if (row->key.size >= 0) {
            struct round_row **latest = planning_find(&planning, row->key);

            row->earlier = earlier = *latest;
            *latest = row;
        }
        if (row->has_own_round || order == ORDER_SINGLE) {
            planning_set_apart(&planning, row, earlier);
        } else {
            row->round = planning_round(&planning, row, earlier);
        }
        if (row->may_need_row) {
            planning.last_needing = row;
        }
        if (row->round >= planning.top) {
            planning.top = row->round;
            planning.top_statement = row->statement;
        }
    }
    for (size_t i = 1; is_sorted && i < count; i++) {
        is_sorted = round_row_compare(&plan[i - 1], &plan[i]) < 0;
    }
    if (!is_sorted) {
        qsort(plan, count, sizeof(*plan), round_row_compare);
    }
    free(planning.latest);
    return plan;
}
