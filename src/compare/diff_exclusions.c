/* Finds the entries of source.exclude.columns and output.table.exclude that name no column. Such an
 * entry may be mistyped, and `repair` would then write the values that it should hide. An entry
 * whose column only the copy has isn't mistyped: the source has dropped that column.
 *
 * Only source.exclude.columns forbids a repair. What output.table.exclude misses, the job writes,
 * too. */
#include "compare/diff_internal.h"

#include "base/strbuf.h"
#include "config/config_mapping.h"
#include "postgres/postgres_query.h"
#include "table/field_map.h"

#include "stray_exclusions_sql.h"

#include <inttypes.h>
#include <strings.h>

static const char COPY_COLUMNS_SQL[] =
    "SELECT FROM pg_attribute JOIN (VALUES :columns) asked (id, name) ON attrelid = id::oid "
    "WHERE attnum > 0 AND lower(attname) = lower(name)";

/* The columns whose name the entry ends with. */
static const char SOURCE_COLUMNS_SQL[] =
    "SELECT c.oid, nspname, relname, attname "
    "FROM pg_attribute JOIN pg_class c ON c.oid = attrelid "
    "JOIN pg_namespace n ON n.oid = relnamespace "
    "WHERE relkind IN ('r', 'p') AND nspname !~ '^pg_' AND attnum > 0 "
    "AND right(:entry, length(attname)) = attname";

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
            char *quoted = postgres_quote_text(column);

            strbuf_add(&columns, ", (%" PRId64 ", %s)", table->relations[IN_COPY].id, quoted);
            free(quoted);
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

static bool source_entries_check(struct diff *diff, struct buffer *strays, struct err *err)
{
    struct postgres *source = diff->servers[IN_SOURCE];
    char *setting = postgres_quote_text(diff->config->source_excluded);
    struct buffer given = {0};
    bool ok;

    strbuf_add(&given, "%s, '{0", setting);
    for (size_t i = 0; i < diff->count; i++) {
        strbuf_add(&given, ",%" PRId64, diff->tables[i].relations[IN_SOURCE].id);
    }
    strbuf_add(&given, "}'");
    ok = postgres_run(source, postgres_query(STRAY_EXCLUSIONS_SQL, ":given", given.at), err) ||
         diff_fail(diff, IN_SOURCE, err);
    buffer_deinit(&given);
    free(setting);
    for (int row = 0; ok && row < postgres_row_count(source); row++) {
        const char *entry = postgres_text(source, row, 0);
        bool is_found = false;

        strbuf_list(strays, ", ", "%s", entry);
        ok = entry_find_in_copy(diff, entry, source_entry_field, &is_found, err);
        diff->has_unknown_exclusion |= !is_found;
    }
    diff->has_stray_exclusion = strays->size > 0;
    return ok;
}

/* ---- output.table.exclude ---- */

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

/* Tables without a topic count, too: the root of partitions, or one that has had no row yet. */
static bool mapping_entry_find_in_source(struct diff *diff, const char *entry, bool *is_found_out,
                                         struct err *err)
{
    struct postgres *source = diff->servers[IN_SOURCE];
    char *quoted = postgres_quote_text(entry);
    bool ok = postgres_run(source, postgres_query(SOURCE_COLUMNS_SQL, ":entry", quoted), err);

    free(quoted);
    *is_found_out = false;
    for (int row = 0; ok && !*is_found_out && row < postgres_row_count(source); row++) {
        int64_t id = strtoll(postgres_text(source, row, 0), NULL, 10);
        char *guess =
            diff_topic_of(diff, postgres_text(source, row, 1), postgres_text(source, row, 2));
        const char *topic = guess != NULL ? guess : postgres_text(source, row, 2);

        for (size_t i = 0; i < diff->count; i++) {
            topic = diff->tables[i].relations[IN_SOURCE].id == id ? diff->tables[i].topic : topic;
        }
        *is_found_out =
            mapping_lists(&(struct mapping_scope){.config = diff->config, .topic = topic}, entry,
                          postgres_text(source, row, 3));
        free(guess);
    }
    return ok || diff_fail(diff, IN_SOURCE, err);
}

static bool mapping_entries_check(struct diff *diff, struct buffer *strays, struct err *err)
{
    struct strlist entries = config_mapping_entries(diff->config->table.exclude);
    bool ok = true;

    for (size_t i = 0; ok && i < entries.count; i++) {
        const char *entry = entries.items[i];
        bool is_found = mapping_entry_is_in_events(diff, entry);

        ok = is_found || mapping_entry_find_in_source(diff, entry, &is_found, err);
        ok = ok &&
             (is_found || entry_find_in_copy(diff, entry, mapping_entry_field, &is_found, err));
        if (ok && !is_found) {
            strbuf_list(strays, ", ", "%s", entry);
        }
    }
    strlist_deinit(&entries);
    return ok;
}

bool diff_check_exclusions(struct diff *diff, struct buffer strays[TABLE_SIDES], struct err *err)
{
    diff->has_unknown_exclusion = false;
    return diff_reach(diff, err) &&
           (diff->config->source_excluded == NULL ||
            source_entries_check(diff, &strays[IN_SOURCE], err)) &&
           mapping_entries_check(diff, &strays[IN_COPY], err);
}
