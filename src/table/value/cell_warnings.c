#include "table/value/cell_warnings.h"

#include "table/value/logical_type.h"

#include <yyjson.h>

void cell_note_field_name(const struct table_def *def, struct column *column, struct bytes name)
{
    enum { CHARACTER_BYTES_MAX = 4 };
    uint64_t hash;

    if (column->name_size + CHARACTER_BYTES_MAX <= def->dialect->name_max) {
        return;
    }
    hash = bytes_fnv(BYTES_FNV_FIRST, name);
    if (column->field_hash == 0) {
        column->field_hash = hash;
    } else if (column->field_hash != hash && !def->is_appended) { /* kafka_raw has both */
        warning_say(WARN_TRUNCATED_NAME, column->subject,
                    "%s: the field %.*s shares the column %s with another field, as PostgreSQL "
                    "truncates names at 63 bytes. Their values get mixed or lost: give the fields "
                    "shorter names in the source",
                    def->name, err_fit(name.at, 200), name.at, column->name);
    }
}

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
