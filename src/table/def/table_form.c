#include "table/def/table_form.h"

#include "base/count.h"
#include "table/def/table_def.h"

#include <string.h>

/* In the order of the bits. Ledgers and oncesink_job have these words: never change one. */
static const char *const FORM_WORDS[] = {
    "keeps-envelope", "whole-key",    "short-numbers",  "untyped",      "raw-keys",
    "raw-values",     "raw-times",    "parsed-key",     "own-identity", "deleted-field",
    "mixed-keys",     "schema-field", "untyped-unions",
};

static const char *const PARTITIONED_WORDS[] = {
    [PARTITIONED_KEY_AUTO] = "",
    [PARTITIONED_KEY_RECORD] = "record",
    [PARTITIONED_KEY_PRIMARY] = "primary",
    [PARTITIONED_KEY_UNDECIDED] = "undecided",
};

bool table_form_parse(const char *words, unsigned *form_out)
{
    unsigned form = 0;

    for (const char *at = words; *at != '\0'; at += strspn(at, " ")) {
        const size_t size = strcspn(at, " ");
        unsigned bit = 0;

        while (bit < COUNT(FORM_WORDS) &&
               (strlen(FORM_WORDS[bit]) != size || memcmp(at, FORM_WORDS[bit], size) != 0)) {
            bit++;
        }
        if (bit == COUNT(FORM_WORDS)) {
            return false;
        }
        form |= 1U << bit;
        at += size;
    }
    *form_out = form;
    return true;
}

/* Other columns refuse an unconverted value, or misread it. */
static bool column_takes_raw_values(const struct table_def *def, const struct column *column)
{
    enum column_kind kind = column->kind;

    if (def->dialect->is_ledger) {
        return !column->is_strict || (kind != COLUMN_INTEGER && kind != COLUMN_REAL);
    }
    return kind == COLUMN_TEXT || kind == COLUMN_JSON || kind == COLUMN_BYTES;
}

/* A column that has unconverted values gets more of them, unless the user asks for types. Keys stay
 * unconverted even then, or they wouldn't find their rows. */
bool table_form_takes_types(const struct table_def *def, const struct column *column, bool in_key,
                            const struct table_settings *settings)
{
    if (def->form & FORM_UNTYPED) {
        return false;
    }
    if ((def->form & FORM_RAW_KEYS) && in_key &&
        (def->dialect->is_ledger || column->kind == COLUMN_TEXT)) {
        return false;
    }
    return !(def->form & FORM_RAW_VALUES) || !column_takes_raw_values(def, column) ||
           (!in_key && settings->types == TABLE_TYPES_DEBEZIUM);
}

const char *table_form_partitioned_word(enum partitioned_key key)
{
    return PARTITIONED_WORDS[key];
}

enum partitioned_key table_form_partitioned_key(const char *word)
{
    enum partitioned_key key = PARTITIONED_KEY_AUTO;

    while (key < PARTITIONED_KEY_UNDECIDED && strcmp(word, PARTITIONED_WORDS[key]) != 0) {
        key++;
    }
    return key;
}
