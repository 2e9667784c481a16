#include "table/value/cell_warnings.h"

#include "table/value/logical_type.h"

#include <yyjson.h>

/* For a cell that has a field of bytes. MySQL's uuid_to_bin(x, 1) moves the digit with a UUID's
 * version, 1, to the front, and no event tells of that. */
void cell_warn_of_uuid(const struct table_def *def, struct column *column, const struct cell *cell)
{
    enum { UUID_DIGITS = 32, VERSION_AT = 12, VARIANT_AT = 16 };
    const char *text = cell->text.at;

    if (column->kind == COLUMN_UUID && cell->text.size == UUID_DIGITS && text[0] == '1' &&
        strchr("89ab", text[VARIANT_AT]) != NULL && strchr("12345678", text[VERSION_AT]) == NULL) {
        warning_say(WARN_SWAPPED_UUID, column->subject,
                    "%s: the column %s gets 16 bytes that look like a UUID with swapped parts, as "
                    "of uuid_to_bin(..., 1). They are stored in this order, so the application "
                    "may know another UUID. If so, make the column bytea, and convert it later",
                    def->name, column->name);
    }
}
