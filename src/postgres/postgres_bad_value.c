/* PostgreSQL has refused a single row: finds the column, if its error doesn't name it. */
#include "postgres/postgres_writer.h"

#include "base/text.h"
#include "table/value/coerce.h"
#include "table/value/nul.h"

/* PostgreSQL doesn't say which column's value is invalid, and some types report that with the
 * SQLSTATE of another error. So each value is tried by itself. If one fails, `err` names its
 * column and is ERR_CONTENT. False: the values couldn't be tried. */
static bool writer_find_column(struct postgres_writer *writer, struct bytes line, struct err *err)
{
    struct buffer array = {0};
    struct bytes rest = line;
    struct err why;
    bool ok = postgres_write_roll_back(writer, &why);

    (void)rows_take_value(&rest);
    for (size_t i = 0; ok && i < writer->width; i++) {
        const struct column_map *map = &writer->maps[i];
        bool is_there = map->column != NULL;
        char *statement = is_there ? statement_try_column(map->column) : mem_text("");
        char flag;

        array_begin(&array);
        array_add(&array, postgres_writer_take_value(writer, map, &rest, &flag));
        array_end(&array, 1);
        ok = postgres_send_with(writer->postgres, statement, POSTGRES_TEXT_ARRAY, &array,
                                is_there ? 1 : 0, &why);
        free(statement);
    }
    buffer_deinit(&array);
    if (ok && postgres_finish(writer->postgres, &why)) {
        return true;
    }
    *err = why;
    if (!ok || (why.kind != ERR_CONTENT && why.kind != ERR_DECISION)) {
        return false;
    }
    err_set(err, ERR_CONTENT, why.cause, "%s (column %s)", why.text,
            writer->maps[postgres_fault(writer->postgres)->line - 1].column->name);
    text_clean(err->text, sizeof(err->text));
    return postgres_write_abort(writer, err);
}

static const char *writer_zero_advice(const struct postgres_writer *writer, size_t index,
                                      struct bytes value)
{
    const struct column_map *map = &writer->maps[index];

    if ((map->is_key || map->source == FROM_KEY) && value.at[0] == '\0') {
        return "begins with a zero byte: an encoded key needs key.format";
    }
    if (writer->from->rows->roles == NULL) {
        return "has U+0000: to remove that character, see oncesink-sql(7), batch";
    }
    return nul_find_column(writer->from->rows, writer->def, index) != NULL
               ? "has U+0000: output.table.nul = replace writes U+FFFD for it"
               : "has U+0000, which output.table.nul never replaces in a key or in bytea";
}

/* PostgreSQL's message about U+0000 names neither the column nor a remedy: adds both to `err`.
 * False: the error is another one. */
static bool writer_explain_zero(struct postgres_writer *writer, struct bytes line, struct err *err)
{
    bool is_in_json = strstr(err->text, "\\u0000") != NULL || strstr(err->text, "Unicode") != NULL;
    struct bytes zero = is_in_json ? (struct bytes){.at = "\\u0000", .size = 6}
                                   : (struct bytes){.at = "", .size = 1};

    if (!is_in_json && strstr(err->text, "0x00") == NULL) {
        return false;
    }
    (void)rows_take_value(&line);
    for (size_t i = 0; i < writer->width; i++) {
        const struct column *column = writer->maps[i].column;
        char flag;
        struct bytes value = postgres_writer_take_value(writer, &writer->maps[i], &line, &flag);

        if (column != NULL && value.size > 0 &&
            (!is_in_json || column_type_begins(column, "jsonb")) &&
            memmem(value.at, (size_t)value.size, zero.at, (size_t)zero.size) != NULL) {
            snprintf(err->text + strlen(err->text), sizeof(err->text) - strlen(err->text),
                     " (column %s %s)", column->name, writer_zero_advice(writer, i, value));
            return true;
        }
    }
    return false;
}

/* coerce_value has spoilt a value with two readings: adds its column and the reason to `err`.
 * False: the row has no such value. */
static bool writer_explain_doubt(struct postgres_writer *writer, struct bytes line, struct err *err)
{
    (void)rows_take_value(&line);
    for (const struct column_map *map = writer->maps; map < writer->maps + writer->width; map++) {
        const char *doubt =
            coerce_doubt_in(postgres_writer_take_value(writer, map, &line, &(char){0}));

        if (doubt != NULL && !map->skips_coercion) {
            snprintf(err->text + strlen(err->text), sizeof(err->text) - strlen(err->text),
                     " (column %s: %s)", map->column->name, doubt);
            return true;
        }
    }
    return false;
}

bool postgres_bad_value_find(struct postgres_writer *writer, struct bytes line, bool may_be_value,
                             struct err *err)
{
    return writer_explain_zero(writer, line, err) || writer_explain_doubt(writer, line, err) ||
           !may_be_value || writer_find_column(writer, line, err);
}
