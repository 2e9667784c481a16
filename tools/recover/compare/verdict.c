#include "recover/compare/verdict.h"

enum verdict verdict_of(const struct diff_table *table)
{
    int64_t left =
        diff_total(table->counts) - diff_total(table->written) - table->changed_meanwhile;

    if (left > 0 || table->stale > 0 || table->differs.size > 0) {
        return VERDICT_DIFFERS;
    }
    /* Without a row in oncesink_source, the table's name is a guess, and it may never have had a
     * row. */
    if (table->source_table != NULL && table->source_table->table[0] != '\0' &&
        table->relations[IN_COPY].id == 0) {
        if (table->relations[IN_SOURCE].id != 0) {
            return VERDICT_DIFFERS;
        }
        if (!table->source_table->has_several_sources) {
            return VERDICT_EQUAL; /* both sides have dropped it */
        }
    }
    if (table->not_compared != NULL || table->err.kind != ERR_NONE || table->unproven.size > 0) {
        return VERDICT_UNPROVEN;
    }
    if (table->comparison.unproven.size > 0 || table->filtered > 0 || table->one_sided > 0 ||
        table->changed_meanwhile > 0) {
        return VERDICT_UNPROVEN;
    }
    return VERDICT_EQUAL;
}

enum verdict verdict_of_row(const struct changed_row *row)
{
    if (row->has_changed[IN_COPY]) {
        return row->kind == DIFF_EQUAL || row->has_changed[IN_SOURCE] ? VERDICT_EQUAL
                                                                      : VERDICT_UNPROVEN;
    }
    /* Rows of a queue come and go. If no event tells of that, the copy lacks today's rows, too. */
    if (row->kind == DIFF_EQUAL) {
        return row->has_new_records ? VERDICT_EQUAL : VERDICT_UNPROVEN;
    }
    /* If events flow, that of the last change may be under way, and brings the whole row. */
    if (row->has_new_records || (row->kind == DIFF_MISSING && row->has_row_filter)) {
        return VERDICT_UNPROVEN;
    }
    return row->is_caught_up && row->has_key ? VERDICT_DIFFERS : VERDICT_UNPROVEN;
}

const char *verdict_name(enum verdict verdict)
{
    static const char *const NAMES[VERDICTS] = {"equal", "unproven", "differs"};

    return NAMES[verdict];
}
