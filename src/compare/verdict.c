#include "compare/verdict.h"

enum verdict verdict_of(const struct diff_table *table)
{
    int64_t left =
        diff_total(table->counts) - diff_total(table->written) - table->changed_meanwhile;

    if (left > 0 || table->differs.size > 0) {
        return VERDICT_DIFFERS;
    }
    if (table->not_compared != NULL || table->err.kind != ERR_NONE || table->unproven.size > 0) {
        return VERDICT_UNPROVEN;
    }
    if (table->comparison.unproven.size > 0 || table->filtered > 0 ||
        table->changed_meanwhile > 0) {
        return VERDICT_UNPROVEN;
    }
    return VERDICT_EQUAL;
}

const char *verdict_name(enum verdict verdict)
{
    static const char *const NAMES[VERDICTS] = {"equal", "unproven", "differs"};

    return NAMES[verdict];
}
