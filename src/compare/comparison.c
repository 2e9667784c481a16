#include "compare/comparison.h"

#include "base/strbuf.h"
#include "change/change.h"
#include "config/config_list.h"
#include "table/row.h"

/* ---- forms ---- */

/* In these patterns, @ is the value. The transaction has fixed the time zone and the styles. */
static const char PLAIN[] = "@::text";
/* As Debezium gets it. A cast would trim a char(n), and add /32 to an inet. */
static const char OUTPUT[] = "CASE WHEN num_nulls(@) = 0 THEN concat(@) END";
static const char TRIMMED[] = "rtrim(@::text)";
static const char NUMBER[] = "CASE WHEN scale(@::numeric) > 0 THEN "
                             "rtrim(rtrim(@::numeric::text, '0'), '.') ELSE @::numeric::text END";
static const char TIMESTAMP[] = "@::timestamp::text";
static const char INTERVAL[] = "justify_interval(@)::text";
/* jsonb has no place for a zero byte. */
static const char DOCUMENT[] =
    "CASE WHEN strpos(@::text, E'\\\\u0000') > 0 THEN @::text ELSE @::jsonb::text END";
static const char AS_REAL[] =
    "CASE WHEN abs(@) BETWEEN 1e-45 AND 3.4028235e38 THEN @::real::text ELSE @::text END";
static const char AS_DOUBLE[] = "@::text::float8::text";

/* NULL patterns: the two types can't be compared. */
struct forms {
    const char *copy, *source;
};

/* A column of the copy, and the source's column of that name. */
struct pair {
    const struct column *copy, *source;
    bool is_enum[TABLE_SIDES];
    enum field_kind field;
};

static char *pattern_fill(const char *pattern, const char *value)
{
    struct buffer sql = {0};

    for (const char *at; (at = strchr(pattern, '@')) != NULL; pattern = at + 1) {
        strbuf_add(&sql, "%.*s%s", (int)(at - pattern), pattern, value);
    }
    strbuf_add(&sql, "%s", pattern);
    return strbuf_take(&sql);
}

/* The type's name without its schema. */
static const char *type_name(const struct column *column)
{
    const char *dot = strrchr(column->type, '.');

    return dot == NULL ? column->type : dot + 1;
}

static bool type_is_padded(const struct column *column)
{
    return column_type_begins(column, "character(") || column_type_begins(column, "bpchar");
}

static bool type_is_number(const struct column *column)
{
    return column->kind == COLUMN_INTEGER || column->kind == COLUMN_DECIMAL;
}

static bool type_has_day(const struct column *column)
{
    return column->kind == COLUMN_DATE || column->kind == COLUMN_TIMESTAMP ||
           column->kind == COLUMN_INSTANT;
}

/* True: the job writes the source's own text into a text column. A string isn't enough for that:
 * Debezium can send bytes, times and money as strings in forms of its own. */
static bool pair_has_source_text(const struct pair *pair)
{
    const struct column *source = pair->source;
    enum field_kind field = pair->field;
    bool is_string = field == FIELD_TEXT || field == FIELD_UUID || field == FIELD_XML ||
                     field == FIELD_JSON || field == FIELD_ANY;

    if (source->kind == COLUMN_TEXT) {
        return true;
    }
    if (source->kind == COLUMN_INTEGER) {
        return is_string || (field >= FIELD_INT16 && field <= FIELD_INT64);
    }
    if (source->kind == COLUMN_DECIMAL) {
        return field == FIELD_TEXT && !column_type_begins(source, "money");
    }
    if (source->kind == COLUMN_OTHER) { /* a tstzrange comes in the time zone of Debezium */
        return is_string && !column_type_begins(source, "tstz");
    }
    return is_string && (source->kind == COLUMN_UUID || source->kind == COLUMN_JSON);
}

static struct forms forms_of_numbers(const struct pair *pair)
{
    const struct column *copy = pair->copy;
    const struct column *source = pair->source;

    if (column_type_begins(copy, "numeric(") && strcmp(copy->type, source->type) == 0) {
        return (struct forms){PLAIN, PLAIN};
    }
    return (struct forms){copy->kind == COLUMN_INTEGER ? PLAIN : NUMBER,
                          source->kind == COLUMN_INTEGER ? PLAIN : NUMBER};
}

/* The two columns are of one kind. */
static struct forms forms_of_kind(const struct pair *pair)
{
    const struct column *copy = pair->copy;
    const struct column *source = pair->source;
    bool is_same = strcmp(type_name(copy), type_name(source)) == 0;

    if (copy->kind == COLUMN_JSON) {
        return (struct forms){column_type_begins(copy, "jsonb") ? PLAIN : DOCUMENT,
                              column_type_begins(source, "jsonb") ? PLAIN : DOCUMENT};
    }
    if (copy->kind == COLUMN_INTERVAL) {
        return (struct forms){INTERVAL, INTERVAL};
    }
    if (copy->kind == COLUMN_REAL && !is_same) {
        return (struct forms){column_type_begins(copy, "real") ? AS_DOUBLE : AS_REAL, PLAIN};
    }
    if (copy->kind == COLUMN_TIME) {
        is_same =
            (strstr(copy->type, "without") == NULL) == (strstr(source->type, "without") == NULL);
    } else if (copy->kind != COLUMN_OTHER) {
        is_same = true;
    }
    return is_same ? (struct forms){PLAIN, PLAIN} : (struct forms){0};
}

/* Of arrays, the forms of their items. */
static struct forms forms_of(const struct pair *pair)
{
    const struct column *copy = pair->copy;
    const struct column *source = pair->source;

    if (copy->is_list != source->is_list) {
        return (struct forms){0};
    }
    if (copy->kind == COLUMN_TEXT) {
        bool is_cast_exact = source->kind != COLUMN_OTHER && !type_is_padded(source);

        if (!pair_has_source_text(pair)) {
            return (struct forms){0};
        }
        if (type_is_padded(copy)) {
            return (struct forms){TRIMMED, TRIMMED};
        }
        return (struct forms){PLAIN, is_cast_exact ? PLAIN : OUTPUT};
    }
    if (pair->is_enum[IN_COPY] && (pair->is_enum[IN_SOURCE] || source->kind == COLUMN_TEXT)) {
        return (struct forms){PLAIN, PLAIN};
    }
    if (type_is_number(copy) && type_is_number(source)) {
        return forms_of_numbers(pair);
    }
    if (copy->kind != source->kind && type_has_day(copy) && type_has_day(source)) {
        return (struct forms){TIMESTAMP, TIMESTAMP};
    }
    return copy->kind == source->kind ? forms_of_kind(pair) : (struct forms){0};
}

/* `by_item`: the column is an array, and the pattern is for each item. */
static char *form_of_column(const char *pattern, const struct column *column, bool by_item)
{
    char *value = mem_print("t.%s", column->sql_name);
    char *form = pattern_fill(pattern, by_item ? "item" : value);

    if (by_item) {
        char *item = form;

        form = mem_print("CASE WHEN %s IS NOT NULL THEN concat(array_dims(%s), "
                         "ARRAY (SELECT %s FROM unnest(%s) item)) END",
                         value, value, item, value);
        free(item);
    }
    free(value);
    return form;
}

/* The source's own text keeps the digits of 1.50 and the layout of a json. */
static char *value_of(const struct pair *pair, struct forms forms)
{
    const char *pattern = pair->source->is_list ? PLAIN : OUTPUT;

    if (!pair->source->is_list && pair->source->kind == COLUMN_DECIMAL) {
        pattern = pair->copy->kind == COLUMN_INTEGER ? forms.source : "@::numeric::text";
    }
    return form_of_column(pattern, pair->source, false);
}

/* ---- the columns ---- */

static bool column_is_enum(const struct comparison *comparison, enum table_side side,
                           const struct column *column)
{
    const char *enums = comparison->facts.relations[side]->enums;
    size_t index = (size_t)(column - comparison->facts.defs[side]->columns);

    return index < strlen(enums) && enums[index] == 't';
}

static const char EXCLUDED[] = "excluded";
static const char MASKED[] = "masked";

/* Why no event brings the column's values; NULL = they do, as far as is known. */
static const char *comparison_why_unsent(const struct comparison *comparison, const char *name)
{
    const struct comparison_facts *facts = &comparison->facts;
    const struct source_field *field =
        facts->source_table == NULL ? NULL : source_table_field(facts->source_table, name);
    char *whole = mem_print("%s.%s", facts->name, name);
    bool is_excluded = config_columns_have(facts->config->source_excluded, whole);

    free(whole);
    if (is_excluded) {
        return EXCLUDED;
    }
    if (field == NULL) {
        return facts->source_table == NULL ? NULL : "in no event";
    }
    return field->is_masked ? MASKED : NULL;
}

static void comparison_leave_out(struct comparison *comparison, const char *name, const char *why)
{
    strbuf_list(&comparison->left_out, ", ", "%s (%s)", name, why);
    if (why != EXCLUDED && why != MASKED) {
        strbuf_list(&comparison->unproven, ", ", "%s (%s)", name, why);
    }
}

static void comparison_add(struct comparison *comparison, const struct column *source)
{
    const struct comparison_facts *facts = &comparison->facts;
    const struct table_def *def = facts->defs[IN_COPY];
    const char *why = comparison_why_unsent(comparison, source->name);
    const struct source_field *field =
        facts->source_table == NULL ? NULL : source_table_field(facts->source_table, source->name);
    struct pair pair = {.copy = table_def_column(def, source->name, source->name_size, 0),
                        .source = source,
                        .field = field == NULL ? FIELD_ANY : field->kind};
    struct forms forms;
    bool by_item;

    if (why == NULL && pair.copy == NULL) {
        why = "not in the copy";
        if (field != NULL) {
            strbuf_add(&comparison->advice, "ALTER TABLE %s ADD %s %s;\n", def->name,
                       source->sql_name, source->type);
        }
    } else if (why == NULL && pair.copy->source != FROM_FIELD &&
               (pair.copy->source != FROM_DELETED || pair.copy == comparison->deleted)) {
        why = "the job fills it from the record";
    }
    if (why != NULL) {
        comparison_leave_out(comparison, source->name, why);
        return;
    }
    pair.is_enum[IN_COPY] = column_is_enum(comparison, IN_COPY, pair.copy);
    pair.is_enum[IN_SOURCE] = column_is_enum(comparison, IN_SOURCE, source);
    forms = forms_of(&pair);
    if (forms.copy == NULL) {
        char *types = mem_print("%s, but %s in the copy", source->type, pair.copy->type);

        comparison_leave_out(comparison, source->name, types);
        free(types);
        return;
    }
    by_item = source->is_list && (forms.copy != PLAIN || forms.source != PLAIN);
    comparison->columns[comparison->count++] = (struct compared_column){
        .columns = {pair.copy, source},
        .forms = {form_of_column(forms.copy, pair.copy, by_item),
                  form_of_column(forms.source, source, by_item)},
        .value = value_of(&pair, forms),
    };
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

        while (at < key->count && def->columns[key->columns[at]].is_required &&
               comparison_find(comparison, side, key->columns[at]) < comparison->count) {
            at++;
        }
        if (at == key->count) {
            return key;
        }
    }
    return NULL;
}

/* A pattern that makes a value of the column's type from a form, so that the index finds the row.
 * The form may be the other side's, so the pattern must not fail on what the column can't hold.
 * NULL = there is no such pattern, and the server reads the table. The caller frees it. */
static char *comparison_probe(const struct comparison *comparison, enum table_side side,
                              const struct compared_column *compared, const char *form)
{
    const struct column *column = compared->columns[side];
    const struct column *other = compared->columns[side == IN_COPY ? IN_SOURCE : IN_COPY];

    if (column->kind == COLUMN_JSON ||
        (column->is_list && strcmp(column->type, other->type) != 0)) {
        return NULL;
    }
    if (column->is_list) {
        return strstr(compared->forms[side], "unnest(") != NULL
                   ? NULL
                   : mem_print("%s::%s", form, column->cast);
    }
    if (column_is_enum(comparison, side, column)) {
        return mem_print("(SELECT e FROM unnest(enum_range(NULL::%s)) e WHERE e::text = %s)",
                         column->cast, form);
    }
    if (column->kind == COLUMN_INTEGER) {
        return pattern_fill(
            other->kind == COLUMN_INTEGER
                ? "@::bigint"
                : "CASE WHEN @ ~ '^-?[0-9]{1,19}$' THEN CASE WHEN @::numeric BETWEEN "
                  "-9223372036854775808 AND 9223372036854775807 THEN @::bigint END END",
            form);
    }
    if (column->kind == COLUMN_UUID && other->kind == COLUMN_TEXT) {
        return pattern_fill(
            "CASE WHEN @ ~ '^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$' THEN @::uuid END", form);
    }
    if (column->kind == COLUMN_TEXT) {
        /* The trimmed form doesn't tell the blanks of a text. */
        return type_is_padded(other) && !type_is_padded(column) && side == IN_SOURCE
                   ? NULL
                   : mem_print("%s::%s", form, column->cast);
    }
    if (other->kind == COLUMN_TEXT ||
        (column->kind == COLUMN_REAL && strcmp(column->type, other->type) != 0)) {
        return NULL;
    }
    return mem_print("%s::%s", form,
                     column_type_begins(column, "numeric") ? "numeric" : column->cast);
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
        char *probe = is_indexed ? comparison_probe(comparison, side, compared, form) : NULL;

        /* Only = can be a join by hash, which is what a key without a probe needs. */
        strbuf_list(&match, " AND ", "(%s) COLLATE \"C\" %s %s", compared->forms[side],
                    is_indexed && probe == NULL ? "=" : "IS NOT DISTINCT FROM", form);
        if (probe != NULL) {
            strbuf_add(&match, " AND t.%s = %s", column->sql_name, probe);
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
        .deleted = has_soft_deletes ? copy->parts[FROM_DELETED] : NULL,
    };
    if (comparison->deleted == NULL &&
        table_def_column(source, CHANGE_DELETED_FIELD, flag_size, 0) == NULL) {
        comparison->deleted = table_def_column(copy, CHANGE_DELETED_FIELD, flag_size, 0);
    }
    for (size_t i = 0; i < source->count; i++) {
        comparison_add(comparison, &source->columns[i]);
    }
    for (size_t i = 0; facts->source_table != NULL && i < facts->source_table->key.count; i++) {
        const char *why = comparison_why_unsent(comparison, facts->source_table->key.items[i]);

        comparison->has_masked_key |= why != NULL;
    }
    comparison_choose_key(comparison);
}

void comparison_deinit(struct comparison *comparison)
{
    for (enum table_side side = 0; side < TABLE_SIDES; side++) {
        for (size_t i = 0; i < comparison->count; i++) {
            free(comparison->columns[i].forms[side]);
        }
        free(comparison->matches[side]);
    }
    for (size_t i = 0; i < comparison->count; i++) {
        free(comparison->columns[i].value);
    }
    free(comparison->columns);
    buffer_deinit(&comparison->left_out);
    buffer_deinit(&comparison->unproven);
    buffer_deinit(&comparison->advice);
    *comparison = (struct comparison){0};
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
    if (!facts->source_table->has_schema && facts->config->source_excluded == NULL) {
        return "its events have no schema, so nothing tells which columns the connector masks. "
               "Name them in source.exclude.columns; if there are none, set it to nothing";
    }
    if (facts->source_table->keeps_old_forms) {
        return "it keeps its values in the forms of an earlier release";
    }
    if (settings->key != TABLE_KEY_KEY && !has_usual_key) {
        return "it gets a new row for each event (output.table.key)";
    }
    if (comparison->has_masked_key) {
        return "its key is masked or excluded";
    }
    if (comparison->key_count == 0 && (has_usual_key || facts->source_table->key.count > 0)) {
        return "the job finds its rows by a key that can't be compared: both tables need a unique "
               "index of NOT NULL columns that are compared";
    }
    if (facts->relations[IN_SOURCE]->has_row_filter) {
        return "a publication of the source has a row filter for it";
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
