#include "recover/compare/comparison.h"

#include "base/strbuf.h"
#include "config/config_format.h"
#include "config/config_list.h"
#include "table/change/change.h"
#include "table/def/soft_delete.h"
#include "table/row/hashing.h"

/* ---- the columns ---- */

static bool column_is_enum(const struct comparison *comparison, enum table_side side,
                           const struct column *column)
{
    const char *enums = comparison->facts.relations[side]->enums;
    size_t index = (size_t)(column - comparison->facts.defs[side]->columns);

    return index < strlen(enums) && enums[index] == 't';
}

static const char EXCLUDED[] = "excluded";
static const char HASHED[] = "hashed";
static const char MASKED[] = "masked";
static const char PARTLY_EXCLUDED[] = "partly excluded";
static const char UNSENT[] = "in no event";

/* A path such as customer.iban can lead into the source's column. A text or bytes may contain JSON,
 * and Debezium sends a shape as an object. */
static bool comparison_may_nest(const struct comparison *comparison, const char *name)
{
    const struct column *column = table_def_find(comparison->facts.defs[IN_SOURCE], name);

    return column == NULL || column->kind == COLUMN_TEXT || column->kind == COLUMN_BYTES ||
           column->kind == COLUMN_JSON || column->kind == COLUMN_HSTORE ||
           column->kind == COLUMN_POINT || column->kind == COLUMN_GEOMETRY ||
           (column->kind == COLUMN_OTHER && !column_is_enum(comparison, IN_SOURCE, column));
}

/* output.table.exclude or include leaves out the column or, with `or_part`, a nested field.
 * An entry for a root in the source counts even if the copy's table is no partition. */
static bool facts_leave_unmapped(const struct comparison_facts *facts, const char *name,
                                 bool or_part)
{
    struct field_map *map = facts->defs[IN_COPY]->map;
    const char *exclude = facts->config->table.exclude;
    bool is_unmapped = field_map_excludes(map, name) ||
                       (or_part && map != NULL && mapping_cuts(&map->scope, exclude, name));

    for (size_t i = 0; map != NULL && i < facts->ancestors.count; i++) {
        const char *own = strstr(map->scope.topic, facts->name);
        char *topic = mem_print("%.*s%s", own == NULL ? 0 : (int)(own - map->scope.topic),
                                map->scope.topic, facts->ancestors.items[i]);
        const struct mapping_scope scope = {.config = facts->config, .topic = topic};

        is_unmapped |= mapping_lists(&scope, exclude, name) ||
                       (or_part && mapping_cuts(&scope, exclude, name));
        free(topic);
    }
    return is_unmapped;
}

/* Why no event brings the column's values; NULL = they do, as far as is known. */
static const char *comparison_why_unsent(const struct comparison *comparison, const char *name)
{
    const struct comparison_facts *facts = &comparison->facts;
    const struct source_field *field =
        facts->source_table == NULL ? NULL : source_table_field(facts->source_table, name);
    const bool may_nest = comparison_may_nest(comparison, name);
    bool is_excluded = false;

    for (size_t i = 0; i <= facts->ancestors.count; i++) {
        char *whole =
            mem_print("%s.%s", i == 0 ? facts->name : facts->ancestors.items[i - 1], name);

        is_excluded |= config_columns_have(facts->config->source_excluded, whole);
        free(whole);
    }
    if (is_excluded || facts_leave_unmapped(facts, name, false)) {
        return EXCLUDED;
    }
    if (hashing_reaches(facts->defs[IN_COPY]->map, name, may_nest)) {
        return HASHED;
    }
    if (field == NULL && facts->source_table != NULL) {
        return UNSENT;
    }
    if (field != NULL && field->is_masked) {
        return MASKED;
    }
    return may_nest && facts_leave_unmapped(facts, name, true) ? PARTLY_EXCLUDED : NULL;
}

/* PostgreSQL keeps the source's column from Debezium. */
static bool column_is_unpublished(const struct comparison *comparison, const struct column *column)
{
    const char *unlisted = comparison->facts.relations[IN_SOURCE]->unlisted;
    size_t index = (size_t)(column - comparison->facts.defs[IN_SOURCE]->columns);

    return column->generation == GENERATED_STORED ||
           (index < strlen(unlisted) && unlisted[index] == 't');
}

static void comparison_leave_out(struct comparison *comparison, const struct column_pair *pair,
                                 const char *why)
{
    const char *name = pair->source->name;
    bool holds_field = pair->copy != NULL && pair->copy->source == FROM_FIELD &&
                       pair->copy != comparison->deleted &&
                       pair->copy->generation != GENERATED_STORED;

    strbuf_list(&comparison->left_out, ", ", "%s (%s)", name, why);
    comparison->hides_values |= holds_field;
    if (why == PARTLY_EXCLUDED) {
        strbuf_list(&comparison->unmapped, ", ", "nested fields of %s", name);
    } else if (facts_leave_unmapped(&comparison->facts, name, false)) {
        strbuf_list(&comparison->unmapped, ", ", "%s", name);
    }
    if (why == EXCLUDED || why == MASKED) {
        return;
    }
    if (why != HASHED && why != PARTLY_EXCLUDED) {
        strbuf_list(&comparison->unproven, ", ", "%s (%s)", name, why);
    }
    if (why == UNSENT && column_is_unpublished(comparison, pair->source)) {
        return; /* an event's row would lack it, too */
    }
    if (holds_field && comparison->insert_refusal == NULL) {
        comparison->insert_refusal = mem_print(
            "a new row would lack %s (%s). %s. If its default "
            "will do, add %s.%s to source.exclude.columns%s",
            name, why,
            why == UNSENT ? "Wait for the table's next event" : "Let Debezium take a new snapshot",
            comparison->facts.name, name,
            why == PARTLY_EXCLUDED ? ". If output.table.exclude means another table of that name, "
                                     "write its entry as SCHEMA.TABLE.FIELD"
                                   : "");
    }
}

/* output.table.types calls the field a time. The job then writes an ISO time into the text column,
 * where the source has a number or another spelling. A key keeps the record's text. */
static bool pair_is_given_time(const struct table_def *def, const struct column_pair *pair)
{
    const struct field_type *given = field_type_member(field_map_types(def->map), pair->copy->name);

    return given != NULL && given->kind >= FIELD_DATE && given->kind <= FIELD_DURATION &&
           pair->copy->kind == COLUMN_TEXT &&
           !table_key_has(table_def_primary(def), (size_t)(pair->copy - def->columns));
}

static void comparison_add(struct comparison *comparison, const struct column *source)
{
    const struct comparison_facts *facts = &comparison->facts;
    const struct table_def *def = facts->defs[IN_COPY];
    const char *why = comparison_why_unsent(comparison, source->name);
    const struct source_field *field =
        facts->source_table == NULL ? NULL : source_table_field(facts->source_table, source->name);
    const char *name = field_map_column_name(def->map, source->name);
    struct column_pair pair = {.copy = table_def_column(def, name, strlen(name), 0),
                               .source = source,
                               .field = field == NULL ? FIELD_ANY : field->kind,
                               .encodings_differ = facts->encodings_differ,
                               .is_mysql = facts->is_mysql};

    if (why == NULL && pair.copy == NULL) {
        why = "not in the copy";
        if (field != NULL && form_knows_type(&pair)) {
            char *quoted = strbuf_quote(name, '"');

            strbuf_add(&comparison->advice, "ALTER TABLE %s ADD %s %s;\n", def->root_name, quoted,
                       source->type);
            free(quoted);
        }
    } else if (why == NULL &&
               (pair.copy == comparison->deleted ||
                (pair.copy->source != FROM_FIELD && pair.copy->source != FROM_DELETED))) {
        why = "the job fills it from the record";
    } else if (why == NULL && pair_is_given_time(def, &pair)) {
        why = "output.table.types converts it";
    }
    if (why != NULL) {
        comparison_leave_out(comparison, &pair, why);
        return;
    }
    pair.is_enum[IN_COPY] = column_is_enum(comparison, IN_COPY, pair.copy);
    pair.is_enum[IN_SOURCE] = column_is_enum(comparison, IN_SOURCE, source);
    if (!form_init(&comparison->columns[comparison->count], &pair)) {
        char *types = mem_print("%s, but %s in the copy", source->type, pair.copy->type);

        comparison_leave_out(comparison, &pair, types);
        free(types);
        return;
    }
    comparison->count++;
}

/* ---- the key ---- */

/* The index of the table's column among the compared ones; their count = it isn't compared. */
static size_t comparison_find(const struct comparison *comparison, enum table_side side,
                              size_t column)
{
    const struct column *wanted = &comparison->facts.defs[side]->columns[column];
    size_t at = 0;

    while (at < comparison->count && comparison->columns[at].columns[side] != wanted) {
        at++;
    }
    return at;
}

/* The first unique index that tells all rows apart by compared columns; NULL = there is none. */
static const struct table_key *comparison_find_key(const struct comparison *comparison,
                                                   enum table_side side)
{
    const struct table_def *def = comparison->facts.defs[side];

    for (size_t i = 0; i < def->key_count; i++) {
        const struct table_key *key = &def->keys[i];
        size_t at = 0;

        for (; at < key->count && def->columns[key->columns[at]].is_required; at++) {
            size_t found = comparison_find(comparison, side, key->columns[at]);

            if (found == comparison->count || !comparison->columns[found].can_be_key) {
                break;
            }
        }
        if (at == key->count) {
            return key;
        }
    }
    return NULL;
}

/* The forms decide, since the index may find a row that is spelled otherwise, as for a citext. */
static char *comparison_match(const struct comparison *comparison, enum table_side side,
                              const struct table_key *key)
{
    struct buffer match = {0};

    for (size_t i = 0; i < comparison->key_count; i++) {
        const struct compared_column *compared = &comparison->columns[i];
        const struct column *column = compared->columns[side];
        bool is_indexed =
            table_key_has(key, (size_t)(column - comparison->facts.defs[side]->columns));
        char *form = mem_print("k.key[%zu]", i + 1);
        char *probe = is_indexed ? form_probe(compared, side, form) : NULL;

        /* Only = can be a join by hash, which is what a key without a probe needs. */
        strbuf_list(&match, " AND ", "(%s) COLLATE \"C\" %s %s", compared->forms[side],
                    is_indexed && probe == NULL ? "=" : "IS NOT DISTINCT FROM", form);
        if (probe != NULL) {
            strbuf_add(&match, " AND t.%s %s %s", column->sql_name, column->equals, probe);
        }
        free(probe);
        free(form);
    }
    return strbuf_take(&match);
}

/* After a migration the two tables may have different keys. The columns of both together tell the
 * rows apart on each side, and each side has an index for them. */
static void comparison_choose_key(struct comparison *comparison)
{
    const struct table_key *keys[] = {comparison_find_key(comparison, IN_COPY),
                                      comparison_find_key(comparison, IN_SOURCE)};

    if (keys[IN_COPY] == NULL || keys[IN_SOURCE] == NULL) {
        return;
    }
    comparison->source_key = keys[IN_SOURCE];
    for (enum table_side side = 0; side < TABLE_SIDES; side++) {
        for (size_t i = 0; i < keys[side]->count; i++) {
            size_t at = comparison_find(comparison, side, keys[side]->columns[i]);
            struct compared_column moved = comparison->columns[at];

            if (at >= comparison->key_count) {
                memmove(&comparison->columns[comparison->key_count + 1],
                        &comparison->columns[comparison->key_count],
                        (at - comparison->key_count) * sizeof(moved));
                comparison->columns[comparison->key_count++] = moved;
            }
        }
    }
    for (enum table_side side = 0; side < TABLE_SIDES; side++) {
        comparison->matches[side] = comparison_match(comparison, side, keys[side]);
    }
}

/* ---- the comparison ---- */

void comparison_init(struct comparison *comparison, const struct comparison_facts *facts)
{
    const struct table_def *copy = facts->defs[IN_COPY];
    const struct table_def *source = facts->defs[IN_SOURCE];
    const size_t flag_size = strlen(CHANGE_DELETED_FIELD);
    bool has_soft_deletes = facts->source_table == NULL || !facts->source_table->lacks_soft_deletes;

    *comparison = (struct comparison){
        .facts = *facts,
        .columns = mem_array(source->count, sizeof(*comparison->columns)),
        .has_hashed_key = copy->map != NULL &&
                          (copy->map->has_hashed_key ||
                           (copy->map->hashes_key &&
                            (facts->source_table == NULL || facts->source_table->key.count == 0))),
        .deleted = has_soft_deletes ? copy->parts[FROM_DELETED] : NULL,
    };
    if (facts->config->table.deletes == TABLE_DELETES_MARK) {
        comparison->deleted = soft_delete_column(copy, &facts->config->table);
    } else if (comparison->deleted == NULL &&
               table_def_column(source, CHANGE_DELETED_FIELD, flag_size, 0) == NULL) {
        comparison->deleted = table_def_field_column(copy, CHANGE_DELETED_FIELD, flag_size, 0);
    }
    for (size_t i = 0; i < source->count; i++) {
        comparison_add(comparison, &source->columns[i]);
    }
    for (size_t i = 0; facts->source_table != NULL && i < facts->source_table->key.count; i++) {
        const char *name = facts->source_table->key.items[i];

        comparison->has_masked_key |= comparison_why_unsent(comparison, name) != NULL;
        comparison->has_hashed_key |=
            hashing_reaches(copy->map, name, comparison_may_nest(comparison, name));
    }
    comparison_choose_key(comparison);
    /* Without a key, the job finds a row by the texts of all its columns. */
    for (size_t i = 0; comparison->key_count == 0 && i < comparison->count; i++) {
        const struct column *column = comparison->columns[i].columns[IN_SOURCE];

        if (comparison->columns[i].is_respelled && comparison->insert_refusal == NULL) {
            comparison->insert_refusal =
                mem_print("it has no key, and an event that spells %s otherwise would miss a new "
                          "row. Give that column the type %s in the copy",
                          column->name, column->type);
        }
    }
}

void comparison_deinit(struct comparison *comparison)
{
    for (enum table_side side = 0; side < TABLE_SIDES; side++) {
        free(comparison->matches[side]);
    }
    for (size_t i = 0; i < comparison->count; i++) {
        form_deinit(&comparison->columns[i]);
    }
    free(comparison->columns);
    free(comparison->insert_refusal);
    buffer_deinit(&comparison->left_out);
    buffer_deinit(&comparison->unmapped);
    buffer_deinit(&comparison->unproven);
    buffer_deinit(&comparison->advice);
    *comparison = (struct comparison){0};
}

/* ---- refusals ---- */

/* A stored table may lack shows_masks. But only Connect's JSON has a schema in a plain value, and
 * one mark proves that a format has marks, unless the job's own hash has set it. */
static bool facts_show_masks(const struct comparison_facts *facts)
{
    const struct source_table *source = facts->source_table;
    struct config_format format;
    bool shows = source->shows_masks ||
                 (source->has_schema && config_format_read(facts->config->value_format, &format) &&
                  format.kind == FORMAT_PLAIN);

    for (size_t i = 0; i < source->count; i++) {
        shows |= source->fields[i].is_masked &&
                 !hashing_reaches(facts->defs[IN_COPY]->map, source->fields[i].name, true);
    }
    return shows;
}

/* The job would stop at the table's next event (field_map_check_record). */
static bool facts_have_misspelt_entry(const struct comparison_facts *facts)
{
    const struct table_def *source = facts->defs[IN_SOURCE];
    struct field_map *map = facts->defs[IN_COPY]->map;

    for (size_t i = 0; map != NULL && i < source->count; i++) {
        const char *entry =
            field_map_find(map, source->columns[i].name, source->columns[i].name_size)->misspelt;

        if (entry != NULL && table_def_column(source, entry, strlen(entry), 0) == NULL) {
            return true;
        }
    }
    return false;
}

const char *comparison_refusal(const struct comparison *comparison, bool deletes)
{
    const struct comparison_facts *facts = &comparison->facts;
    const struct table_settings *settings = &facts->config->table;
    const struct relation *copy = facts->relations[IN_COPY];
    bool has_usual_key = row_usual_key(facts->defs[IN_COPY], settings) != NULL;

    if (facts->source_table == NULL) {
        return "oncesink_source doesn't say what its events have. The job writes that at the "
               "table's next event, if it runs with source.database";
    }
    if (facts->source_table->table[0] == '\0') {
        return "its events don't name their source";
    }
    if (!facts_show_masks(facts) && facts->config->source_excluded == NULL) {
        return "its events have no schema that tells which columns the connector masks. "
               "Name them in source.exclude.columns; if there are none, set it to nothing";
    }
    if (facts->has_borrowed_fields && facts->config->source_excluded == NULL) {
        return "only other partitions' events have shown some of its columns. Wait for its next "
               "event, or name all that the connector masks or excludes in source.exclude.columns; "
               "if there are none, set it to nothing";
    }
    if ((!facts_show_masks(facts) || facts->has_borrowed_fields) && facts->has_stray_exclusion) {
        return "its events can't show masks, and an entry of source.exclude.columns matches "
               "nothing. Correct that entry";
    }
    if (facts->source_table->keeps_old_forms) {
        return "it keeps its values in the forms of an earlier release";
    }
    if (settings->key != TABLE_KEY_KEY && !has_usual_key) {
        return "it gets a new row for each event (output.table.key)";
    }
    if (settings->deletes == TABLE_DELETES_MARK && comparison->deleted == NULL) {
        return "it lacks the column that output.table.deletes = mark sets";
    }
    if (facts_have_misspelt_entry(facts)) {
        return "output.table.rename, exclude, include or key.fields nearly names one of its "
               "columns. "
               "Spell the entry as the source does, and start the job again";
    }
    if (facts->has_unknown_exclusion) {
        return "an entry of source.exclude.columns matches a column of "
               "neither source nor copy. Correct that entry, or remove it if its column is gone";
    }
    if (comparison->has_masked_key) {
        return "its key is masked or excluded";
    }
    if (comparison->key_count == 0 && facts->is_mysql) {
        return "it has no key that can be compared. Empty the copy's table, and let Debezium take "
               "a blocking snapshot of it";
    }
    if (comparison->key_count == 0 && (has_usual_key || facts->source_table->key.count > 0)) {
        return "the job finds its rows by a key that can't be compared: both tables need a unique "
               "index of NOT NULL columns that are compared";
    }
    if (facts->relations[IN_SOURCE]->has_row_filter) {
        return "a publication of the source has a row filter for it. If Debezium reads another "
               "publication, put its name into source.publication";
    }
    if (copy->has_triggers) {
        return "its triggers or rules would fire";
    }
    if (copy->cascades_updates ||
        (copy->cascades_deletes && deletes && comparison->deleted == NULL)) {
        return "a foreign key would cascade to other rows";
    }
    return NULL;
}

/* Without a key, a changed row is one that is missing and one that is surplus. */
const char *comparison_refusal_of_surplus(const struct comparison *comparison, bool deletes,
                                          bool has_missing)
{
    if (comparison->key_count > 0 || (!deletes && !has_missing)) {
        return NULL;
    }
    if (comparison->hides_values) {
        return "it has no key, and a deleted row would take the columns that aren't compared with "
               "it. Empty the copy's table, and let Debezium take a new snapshot of it";
    }
    if (has_missing && comparison->insert_refusal != NULL) {
        return comparison->insert_refusal;
    }
    return deletes ? NULL : "it has no key, so each changed row would be there twice. Add --delete";
}
