/* Finds the entries of source.exclude.columns and output.table.exclude that name no column. Such an
 * entry may be mistyped, and `repair` would then write the values that it should hide. An entry
 * whose column only the copy has isn't mistyped: the source has dropped that column.
 *
 * Only source.exclude.columns forbids a repair. What output.table.exclude misses, the job writes,
 * too. output.table.include is checked in the same way. */
#include "recover/compare/diff_internal.h"

#include "base/strbuf.h"
#include "config/config_mapping.h"
#include "table/row/field_map.h"

#include <inttypes.h>
#include <strings.h>

static const char COPY_COLUMNS_SQL[] =
    "SELECT FROM pg_attribute JOIN (VALUES :columns) asked (id, name) ON attrelid = id::oid "
    "WHERE attnum > 0 AND lower(attname) = lower(name)";

/* The field that the entry names in that table; NULL = none. The caller frees it. */
typedef char *entry_reader(const struct diff *diff, const struct diff_table *table,
                           const char *entry);

static bool entry_find_in_copy(struct diff *diff, const char *entry, entry_reader *field_of,
                               bool *is_found_out, struct err *err)
{
    struct postgres *copy = diff->servers[IN_COPY];
    struct buffer columns = {0};
    bool ok;

    strbuf_add(&columns, "(0, '')");
    for (size_t i = 0; i < diff->count; i++) {
        const struct diff_table *table = &diff->tables[i];
        char *field = field_of(diff, table, entry);

        if (field != NULL) {
            const struct mapping_scope scope =
                table_def_scope(table->defs[IN_COPY], diff->config, table->topic);
            char *column = mapping_column(&scope, field);

            strbuf_add(&columns, ", (%" PRId64 ", %s)", table->relations[IN_COPY].id,
                       postgres_literal(copy, column));
            free(column);
        }
        free(field);
    }
    ok = postgres_run(copy, postgres_query(COPY_COLUMNS_SQL, ":columns", columns.at), err);
    buffer_deinit(&columns);
    *is_found_out = ok && postgres_row_count(copy) > 0;
    return ok || diff_fail(diff, IN_COPY, err);
}

/* ---- source.exclude.columns ---- */

static char *source_entry_field(const struct diff *diff, const struct diff_table *table,
                                const char *entry)
{
    (void)diff;
    for (size_t i = 0; i <= table->ancestors.count; i++) {
        const char *name = i == 0 ? table->name : table->ancestors.items[i - 1];
        size_t size = strlen(name);

        if (strncasecmp(entry, name, size) == 0 && entry[size] == '.') {
            return mem_text(entry + size + 1);
        }
    }
    return NULL;
}

/* MySQL's values travel to the copy's server, so there even a comparison would show them. */
static bool source_entries_check(struct diff *diff, struct buffer *strays, struct err *err)
{
    struct strlist entries = {0};
    bool ok = diff->kind->list_strays(diff, &entries, err) || diff_fail(diff, IN_SOURCE, err);

    for (size_t i = 0; ok && i < entries.count; i++) {
        bool is_found = false;

        ok = entry_find_in_copy(diff, entries.items[i], source_entry_field, &is_found, err);
        if (ok && !is_found && diff->is_mysql) {
            ok = err_set(
                err, ERR_DECISION, 0,
                "in source.exclude.columns, %s matches no column of the copy, and none that "
                "the source's user may see. No row was read. Correct that entry "
                "(DATABASE.TABLE.COLUMN), or remove it if its column is gone",
                entries.items[i]);
        } else {
            strbuf_list(strays, ", ", "%s", entries.items[i]);
        }
        diff->has_unknown_exclusion |= !is_found;
    }
    strlist_deinit(&entries);
    diff->has_stray_exclusion = strays->size > 0;
    return ok;
}

/* ---- output.table.exclude and include ---- */

static char *mapping_entry_field(const struct diff *diff, const struct diff_table *table,
                                 const char *entry)
{
    const struct mapping_scope scope =
        table_def_scope(table->defs[IN_COPY], diff->config, table->topic);
    struct strlist fields = mapping_fields(&scope, entry);
    char *field = fields.count == 0 ? NULL : mem_text(fields.items[0]);

    strlist_deinit(&fields);
    return field;
}

/* A transform may add fields that no table has. Those of Debezium's begin with "__". */
static bool mapping_entry_is_in_events(const struct diff *diff, const char *entry)
{
    bool is_found = false;

    for (size_t i = 0; !is_found && i < diff->count; i++) {
        const struct source_table *source = diff->tables[i].source_table;
        char *field = mapping_entry_field(diff, &diff->tables[i], entry);

        is_found = field != NULL && (strncmp(field, "__", 2) == 0 ||
                                     (source != NULL && source_table_field(source, field) != NULL));
        free(field);
    }
    return is_found;
}

struct mapping_search {
    const struct diff *diff;
    const char *entry;
    bool is_found;
};

/* Tables without a topic count, too: the root of partitions, or one that has had no row yet. */
static void mapping_search_take(void *arg, const struct source_column *column)
{
    struct mapping_search *search = arg;
    const struct diff *diff = search->diff;
    struct mapping_scope scope = {.config = diff->config};
    char *guess;

    if (search->is_found || strstr(search->entry, column->name) == NULL) {
        return;
    }
    guess = diff_topic_of(diff, column->schema, column->table);
    scope.topic = guess != NULL ? guess : column->table;
    for (size_t i = 0; i < diff->count; i++) {
        if (diff->tables[i].relations[IN_SOURCE].id == column->table_id) {
            scope.topic = diff->tables[i].topic;
        }
    }
    search->is_found = mapping_lists(&scope, search->entry, column->name) ||
                       mapping_cuts(&scope, search->entry, column->name);
    free(guess);
}

static bool mapping_entries_check(struct diff *diff, const char *list, struct buffer *strays,
                                  struct err *err)
{
    struct strlist entries = config_mapping_entries(list);
    bool ok = true;

    for (size_t i = 0; ok && i < entries.count; i++) {
        const char *entry = entries.items[i];
        struct mapping_search search = {
            .diff = diff, .entry = entry, .is_found = mapping_entry_is_in_events(diff, entry)};

        ok = search.is_found ||
             diff->kind->list_columns(diff, entry, mapping_search_take, &search, err) ||
             diff_fail(diff, IN_SOURCE, err);
        ok = ok && (search.is_found ||
                    entry_find_in_copy(diff, entry, mapping_entry_field, &search.is_found, err));
        if (ok && !search.is_found) {
            strbuf_list(strays, ", ", "%s", entry);
        }
    }
    strlist_deinit(&entries);
    return ok;
}

bool diff_check_exclusions(struct diff *diff, struct buffer strays[STRAY_LISTS], struct err *err)
{
    diff->has_unknown_exclusion = false;
    return diff_reach(diff, err) &&
           (diff->config->source_excluded == NULL ||
            source_entries_check(diff, &strays[STRAYS_OF_SOURCE], err)) &&
           mapping_entries_check(diff, diff->config->table.exclude, &strays[STRAYS_OF_EXCLUDE],
                                 err) &&
           mapping_entries_check(diff, diff->config->table.include, &strays[STRAYS_OF_INCLUDE],
                                 err);
}
