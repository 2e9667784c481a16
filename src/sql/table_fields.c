/* Does a table that output.table fills find its columns in the records? A column whose name no
 * field has is NULL in each row, which nobody sees in time. */
#include "sql/user_sql_internal.h"

#include "base/mem.h"
#include "config/config_list.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <yyjson.h>

enum {
    SAMPLE_MAX = 1000, /* records of a batch that are looked at; of so many, one has the field */
    SHOWN_MAX = 400,   /* bytes of names in a message */
};

struct columns {
    struct config_list names; /* of which no field was found yet */
    size_t found;
    bool is_spelt; /* one has a field's name, but for capitals and underscores */
};

static yyjson_doc *record_row(const struct input_record *record)
{
    char *made;
    struct bytes text = user_sql_unwrap(&record->value, &made);
    yyjson_doc *doc = user_sql_json_read(text);

    free(made);
    return doc;
}

/* ---- names ---- */

static bool is_alike(const char *column, const char *field)
{
    for (;; column++, field++) {
        column += *column == '_';
        field += *field == '_';
        if (tolower((unsigned char)*column) != tolower((unsigned char)*field)) {
            return false;
        }
        if (*column == '\0') {
            return true;
        }
    }
}

/* Adds a name to a list for a message. */
static void list_add(char **list, const char *name)
{
    char *longer = mem_print("%s%s%s", *list, **list == '\0' ? "" : ", ", name);

    longer[err_fit(longer, SHOWN_MAX)] = '\0';
    free(*list);
    *list = longer;
}

static char *names_of(yyjson_val *row)
{
    yyjson_obj_iter fields = yyjson_obj_iter_with(row);
    char *names = mem_text("");

    for (yyjson_val *name; (name = yyjson_obj_iter_next(&fields)) != NULL;) {
        list_add(&names, yyjson_get_str(name));
    }
    return names;
}

char *user_sql_field_names(const struct input_record *record)
{
    yyjson_doc *doc = record_row(record);
    char *names = names_of(yyjson_doc_get_root(doc));

    yyjson_doc_free(doc);
    return names;
}

/* ---- a batch ---- */

static void columns_add(struct columns *columns, const char *name)
{
    if (!user_sql_is_envelope_name(name, strlen(name))) {
        config_list_add(&columns->names, mem_text(name));
    }
}

/* Those that get a field of the value. In the database, a column with a default may be meant to get
 * nothing else. */
static bool columns_read(struct ledger *ledger, const struct user_sql_target *target,
                         struct columns *columns, struct err *err)
{
    struct follower follower;
    bool ok = true;

    if (target->columns == NULL) {
        sqlite3_stmt *row = ledger_rows(ledger, err,
                                        "SELECT name FROM pragma_table_info(?) WHERE pk = 0 AND "
                                        "lower(name) NOT IN " KAFKA_COLUMNS,
                                        target->table);

        while (ledger_next(ledger, row, &ok, err)) {
            columns_add(columns, ledger_text(row, 0));
        }
        return ok;
    }
    follower_init(&follower, target);
    for (size_t c = 0; c < follower.count; c++) {
        if (follower.columns[c].source == FROM_VALUE_FIELD && !follower.columns[c].has_default) {
            columns_add(columns, follower.columns[c].name);
        }
    }
    follower_deinit(&follower);
    return true;
}

static void columns_find(struct columns *columns, yyjson_val *row)
{
    for (size_t i = columns->names.count; i-- > 0;) {
        if (yyjson_obj_get(row, columns->names.items[i]) != NULL) {
            free(columns->names.items[i]);
            columns->names.items[i] = columns->names.items[--columns->names.count];
            columns->found++;
        }
    }
}

static void columns_compare(struct columns *columns, yyjson_val *row)
{
    yyjson_obj_iter fields = yyjson_obj_iter_with(row);

    for (yyjson_val *name; (name = yyjson_obj_iter_next(&fields)) != NULL;) {
        const char *field = yyjson_get_str(name);

        for (size_t i = 0; field != NULL && i < columns->names.count; i++) {
            columns->is_spelt |= is_alike(columns->names.items[i], field);
        }
    }
}

static char *columns_complain(const struct columns *columns, const char *table, yyjson_val *row)
{
    char *fields = names_of(row);
    char *empty = mem_text("");
    char *complaint;

    for (size_t i = 0; i < columns->names.count; i++) {
        list_add(&empty, columns->names.items[i]);
    }
    complaint = mem_print("columns of %s stay empty, as no record has fields of these names: %s. "
                          "The records have: %s. Name the columns as the fields are written, with "
                          "the same capitals",
                          table, empty, fields);
    free(empty);
    free(fields);
    return complaint;
}

bool user_sql_find_empty(struct ledger *ledger, const struct user_sql_run *run, size_t from,
                         size_t until, const struct user_sql_target *target, char **complaint_out,
                         struct err *err)
{
    struct columns columns = {0};
    yyjson_doc *last = NULL;
    size_t looked = 0;
    bool ok = columns_read(ledger, target, &columns, err);

    *complaint_out = NULL;
    for (size_t i = from; i < until && looked < SAMPLE_MAX && columns.names.count > 0; i++) {
        const struct input_record *record = &run->records->items[i];
        yyjson_doc *doc = record->place == RECORD_IN_BATCH ? record_row(record) : NULL;

        if (yyjson_obj_size(yyjson_doc_get_root(doc)) == 0) {
            yyjson_doc_free(doc);
            continue;
        }
        columns_find(&columns, yyjson_doc_get_root(doc));
        yyjson_doc_free(last);
        last = doc;
        looked++;
    }
    columns_compare(&columns, yyjson_doc_get_root(last));
    if (ok && last != NULL && columns.names.count > 0 &&
        (columns.found == 0 || columns.is_spelt || looked == SAMPLE_MAX)) {
        *complaint_out = columns_complain(&columns, target->table, yyjson_doc_get_root(last));
    }
    yyjson_doc_free(last);
    config_list_deinit(&columns.names);
    return ok;
}
