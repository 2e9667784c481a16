/* What only the table knows, and a write's answer tells: an update has found no row, or a new row
 * has got Debezium's placeholder. */
#include "postgres/postgres_writer.h"

#include "table/row/row.h"

bool postgres_resets_expects_row(const struct postgres_writer *writer,
                                 const struct round_row *planned)
{
    if (!writer->has_updates || planned->round == ROUND_LEFT_OUT) {
        return false;
    }
    while (planned->earlier != NULL && planned->earlier->round == ROUND_LEFT_OUT) {
        planned = planned->earlier;
    }
    return rows_is_update(writer->from->rows, writer->lines[planned->row]);
}

/* Few values look like a placeholder, and only those are parsed. */
static bool value_is_placeholder(struct bytes staged)
{
    static const char *const BEGINNINGS[] = {"__deb", "X19kZ", "b68a3", "95"};
    struct buffer text = {0};
    bool is_so = false;
    const char *at;

    if (staged.size < (int64_t)strlen(CELL_PLACEHOLDER)) {
        return false;
    }
    at = staged.at + strspn(staged.at, "[{\"\\"); /* stops at the tab or newline */
    for (size_t i = 0; i < sizeof(BEGINNINGS) / sizeof(BEGINNINGS[0]); i++) {
        is_so |= strncmp(at, BEGINNINGS[i], strlen(BEGINNINGS[i])) == 0;
    }
    if (is_so) {
        rows_unescape(&text, staged);
        buffer_put(&text, "", 1);
        is_so = cell_is_placeholder((struct bytes){.at = text.at, .size = (int64_t)text.size - 1});
        buffer_deinit(&text);
    }
    return is_so;
}

/* A new row isn't refused for a placeholder: in a history table, each row has a new key. */
char postgres_resets_flag_of_sql(const struct postgres_writer *writer, const struct column_map *map,
                                 struct bytes *value)
{
    if (value->size < 0 && writer->nulls_are_defaults && map->column->default_expr != NULL &&
        (map->column->is_required || !writer->from->is_of_sql)) {
        return FLAG_DEFAULT;
    }
    if (!writer_has_key(writer) || !value_is_placeholder(*value)) {
        return FLAG_VALUE;
    }
    if (map->column->kind == COLUMN_JSON && value->at[0] == '_') { /* its cast would fail */
        value->size = -1;
        return FLAG_UNAVAILABLE;
    }
    return FLAG_PLACEHOLDER;
}

void postgres_resets_warn(const struct postgres *postgres, const struct postgres_rows *table)
{
    if (postgres_text(postgres, 0, 0)[0] == '\0') {
        row_warn_of_no_row(table->def);
        return;
    }
    for (int row = 0; row < postgres_row_count(postgres); row++) {
        const char *flags = postgres_text(postgres, row, 0);

        if (flags[0] == '-') {
            const size_t at = strtoul(flags + 1, NULL, 10) - 1;
            const char *name = table->rows->columns[at];

            cell_warn_of_placeholder(table->def,
                                     table_def_column(table->def, name, strlen(name), at));
        }
    }
}
