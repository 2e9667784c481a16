#include "recover/compare/form.h"

#include "base/strbuf.h"

#include <float.h>

/* ---- patterns ---- */

/* In these patterns, @ is the value. */
static const char PLAIN[] = "@::text";
/* As Debezium gets it. A cast would trim a char(n), and add /32 to an inet. */
static const char OUTPUT[] = "CASE WHEN num_nulls(@) = 0 THEN concat(@) END";
static const char TRIMMED[] = "rtrim(@::text)";
static const char NUMBER[] = "CASE WHEN scale(@::numeric) > 0 THEN "
                             "rtrim(rtrim(@::numeric::text, '0'), '.') ELSE @::numeric::text END";
static const char TIMESTAMP[] = "@::timestamp::text";
static const char INTERVAL[] = "justify_interval(@)::text";
static const char AS_REAL[] =
    "CASE WHEN abs(@) BETWEEN 1e-45 AND 3.4028235e38 THEN @::real::text ELSE @::text END";
static const char AS_DOUBLE[] = "@::text::float8::text";

static const char ROUNDED[] =
    "CASE WHEN abs(@::numeric) BETWEEN 5e-324 AND 1.7976931348623158e308 "
    "OR @::numeric = 0 THEN @::numeric::float8::text ELSE @::numeric::text END";
static const char DIGITS[] = "@::numeric::text";

/* Outside of its strings, the document has an exponent beyond those of a numeric, and so of
 * jsonb. */
#define OVERFLOWS(doc)                                                                             \
    "(" doc " ~ $$[eE][-+]?[0-9]{5,}\\s*(?:[]},]|\\Z)$$ AND EXISTS (SELECT FROM regexp_matches("   \
    "regexp_replace(" doc ", $$\"(?:[^\"\\\\]|\\\\.)*\"$$, '', 'g'), "                             \
    "'([0-9]+)[.]?([0-9]*)e([-+]?[0-9]+)', 'gi') number (m) "                                      \
    "WHERE m[3]::numeric NOT BETWEEN length(m[2]) - 16383 AND 131072 - length(m[1])))"
#define VALUE_OVERFLOWS OVERFLOWS("@::text")
#define DOC_OVERFLOWS   OVERFLOWS("doc")

/* jsonb has no place for a zero byte, or for half of a surrogate pair. */
static const char DOCUMENT[] =
    "CASE WHEN strpos(@::text, $$\\u$$) > 0 AND regexp_replace(@::text, "
    "$$\\\\\\\\|\\\\ud[89ab]..\\\\ud[c-f]$$, '', 'gi') ~* $$\\\\u(0000|d[89a-f])$$ "
    "OR " VALUE_OVERFLOWS " THEN @::text ELSE @::jsonb::text END";
/* The server's encoding may lack an escaped character, too. Two json have the same escapes. */
static const char ESCAPED_DOCUMENT[] = "CASE WHEN strpos(@::text, $$\\u$$) > 0 OR " VALUE_OVERFLOWS
                                       " THEN @::text ELSE @::jsonb::text END";
static const char HSTORE[] = "to_jsonb(@)::text";

/* jsonb and hstore sort their keys by the length in bytes, which depends on the encoding. So this
 * lists each value with its path. Here @ is a document's form. One that jsonb may refuse stays. */
static const char SORTED[] =
    "(SELECT CASE WHEN doc ~ '^[ -~]*$' OR replace(doc, $$\\\\$$, '') ~ $$\\\\u(0000|(?!00[01]))$$ "
    "OR " DOC_OVERFLOWS " THEN doc "
    "ELSE (WITH RECURSIVE node (path, j) AS (SELECT '{}'::text[], doc::jsonb UNION ALL "
    "SELECT path || key, value FROM node, LATERAL ("
    "SELECT * FROM jsonb_each(CASE jsonb_typeof(j) WHEN 'object' THEN j END) UNION ALL "
    "SELECT ordinality::text, value FROM "
    "jsonb_array_elements(CASE jsonb_typeof(j) WHEN 'array' THEN j END) WITH ORDINALITY) part) "
    "SELECT string_agg(path::text || CASE WHEN jsonb_typeof(j) IN ('object', 'array') "
    "THEN jsonb_typeof(j) ELSE j::text END, '' ORDER BY convert_to(path::text, 'UTF8')) FROM node) "
    "END FROM (SELECT @ OFFSET 0) whole (doc))";

/* Debezium sends a shape as well-known binary, with the lowest byte of each number first. `points`
 * is a text with the coordinates. */
#define WKB(header, points)                                                                        \
    "(SELECT $$\\x$$ || " header " || string_agg(regexp_replace(encode(float8send(m[1]::float8), " \
    "'hex'), repeat('(..)', 8), $$\\8\\7\\6\\5\\4\\3\\2\\1$$), '' ORDER BY i) "                    \
    "FROM regexp_matches(" points ", '[^][(),]+', 'g') WITH ORDINALITY number (m, i))"
#define WKB_COUNT                                                                                  \
    "regexp_replace(lpad(to_hex(count(*) / 2), 8, '0'), repeat('(..)', 4), $$\\4\\3\\2\\1$$)"
#define WKB_LINE         WKB("'0102000000' || " WKB_COUNT, "@::text")
#define WKB_RING(points) WKB("'010300000001000000' || " WKB_COUNT, points)
#define WKB_CENTER       WKB("'0101000000'", "center(@)::text")
#define FIRST_POINT      "substring(@::text, '[(][^()]*[)]')"

/* The way back, from a point's well-known binary. SQL has no cast from bytes to a double. */
static const char WKB_TO_POINT[] =
    "(SELECT point(xy[1], xy[2])::text FROM (SELECT array_agg(sign(bits | 1)::float8 * "
    "((bits & 4503599627370495) + (least(exponent, 1) << 52)) * "
    "2::float8 ^ (greatest(exponent, 1) - 1075) ORDER BY i) FROM unnest(ARRAY[6, 14]) i, "
    "LATERAL (SELECT ('x' || regexp_replace(encode(substr(@, i, 8), 'hex'), repeat('(..)', 8), "
    "$$\\8\\7\\6\\5\\4\\3\\2\\1$$))::bit(64)::bigint) number (bits), "
    "LATERAL (SELECT (bits >> 52) & 2047) part (exponent) WHERE exponent < 2047) whole (xy))";

/* A line and a circle come as objects. Java ends some numbers with zeros, which jsonb keeps. */
static const char WITHOUT_ZEROS[] =
    "regexp_replace(@::text, '(?:[.]0|([.][0-9]*[1-9])0)([,}])', $$\\1\\2$$, 'g')";
static const char LINE[] =
    "CASE WHEN @ IS NOT NULL THEN jsonb_build_object('a', @[0], 'b', @[1], 'c', @[2])::text END";
static const char CIRCLE[] =
    "CASE WHEN @ IS NOT NULL THEN jsonb_build_object('radius', radius(@), 'center', "
    "jsonb_build_object('x', (center(@))[0], 'y', (center(@))[1], 'srid', NULL, "
    "'wkb', encode(" WKB_CENTER "::bytea, 'base64')))::text END";

/* With include.unknown.datatypes. */
static const char TEXT_BYTES[] =
    "CASE WHEN num_nulls(@) = 0 THEN convert_to(concat(@), 'UTF8')::text END";
/* For a text with a tstzrange, which comes in the time zone of Debezium. */
static const char IN_UTC[] =
    "CASE WHEN @ ~ '^[[(](\"[0-9][^\"]+\"|-?infinity)?,"
    "(\"[0-9][^\"]+\"|-?infinity)?[])]$' THEN @::tstzrange::text ELSE @::text END";
/* For a text with a numeric(5,-2): Debezium takes that scale for 2046. */
static const char WHOLE[] = "regexp_replace(@::text, '[.]0+$', '')";

/* A float comes with its shortest digits, or with those of its double. No other double is equal. */
static const char EXACT_REAL[] =
    "CASE WHEN abs(@) NOT BETWEEN 1e-45 AND 3.4028235e38 THEN @::text "
    "WHEN @ IN (@::real::float8, @::real::text::float8) THEN @::real::text ELSE '~' || @::text END";
static const char FLOAT_DIGITS[] = "@::text::numeric::text";
/* MySQL's document has 10000000.0 where its binlog gives 10000000. It also has blanks, which
 * remain if jsonb refuses it. Here @ is a document's form. */
static const char SHORT_NUMBERS[] =
    "(SELECT CASE WHEN doc ~ $$[.][0-9]*0\\M$$ THEN regexp_replace(doc, "
    "$$(\"(?:[^\"\\\\]|\\\\.)*\")|([.][0-9]*[1-9])0+\\M|[.]0+\\M$$, $$\\1\\2$$, 'g') ELSE doc END "
    "FROM (SELECT CASE WHEN strpos(form, $$\\u0000$$) > 0 THEN regexp_replace(form, "
    "$$(\"(?:[^\"\\\\]|\\\\.)*\")|([,:]) +$$, $$\\1\\2$$, 'g') ELSE form END "
    "FROM (SELECT (@) COLLATE \"C\" OFFSET 0) given (form) OFFSET 0) whole (doc))";

/* Each spelling that PostgreSQL reads. Any other value stays, and so differs from a uuid. */
#define UUID_DIGITS "([0-9a-fA-F]{4}-?){7}[0-9a-fA-F]{4}"
static const char UUID_TEXT[] = "CASE WHEN @ COLLATE \"C\" ~ '^(" UUID_DIGITS "|[{]" UUID_DIGITS
                                "[}])$' THEN @::uuid::text ELSE @ END";
static const char UUID_BYTES[] =
    "CASE WHEN length(@) = 16 THEN encode(@, 'hex')::uuid::text ELSE @::text END";

/* NULL patterns: the two types can't be compared. */
struct forms {
    const char *copy, *source;
};

/* Debezium sends these types as other ones, so a table that the job creates has these pairs. Each
 * source's form is a value for the copy, too. */
static const struct {
    const char *source, *copy;
    const char *form;
} CONVERSIONS[] = {
    {"hstore", "jsonb", HSTORE},
    {"bit(1)", "boolean", "(@ = B'1')::text"},
    {"bit varying(1)", "boolean", "(@ = B'1')::text"},
    {"oid", "bigint", PLAIN},
    {"numeric", "double precision", ROUNDED},
    {"money", "double precision", ROUNDED},
    {"line", "jsonb", LINE},
    {"circle", "jsonb", CIRCLE},
    {"lseg", "bytea", WKB_LINE},
    {"path", "bytea", WKB_LINE},
    {"box", "bytea",
     WKB_RING("regexp_replace(@::text, '(.*),(.*),(.*),(.*)', "
              "$$\\1,\\2\\1,\\4\\3,\\4\\3,\\2\\1,\\2$$)")},
    {"polygon", "bytea",
     WKB_RING("@::text || CASE WHEN @::text LIKE '%' || " FIRST_POINT " || ')' "
              "THEN '' ELSE " FIRST_POINT " END")},
    {"geometry", "bytea", "$$\\x$$ || lower(@::text)"},
    {"geography", "bytea", "$$\\x$$ || lower(@::text)"},
    {"vector", "double precision[]", "translate(@::text, '[]', '{}')::float8[]::text"},
    {"halfvec", "real[]", "translate(@::text, '[]', '{}')::real[]::text"},
};

/* ---- the patterns of two types ---- */

static char *pattern_fill(const char *pattern, const char *value)
{
    return strbuf_replace(mem_text(pattern), "@", value);
}

/* The type's name without its schema. */
static const char *type_name(const struct column *column)
{
    const char *dot = strrchr(column->type, '.');

    return dot == NULL ? column->type : dot + 1;
}

/* Whatever its modifier is, and also for an array of that type. */
static bool type_is(const struct column *column, const char *name)
{
    const char *type = type_name(column);

    return strncmp(type, name, strlen(name)) == 0 && strchr("([", type[strlen(name)]) != NULL;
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
static bool pair_has_source_text(const struct column_pair *pair)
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
        return field == FIELD_TEXT;
    }
    if (source->kind == COLUMN_OTHER) { /* a tstzmultirange comes in the time zone of Debezium */
        return is_string && !column_type_begins(source, "tstz");
    }
    return is_string && (source->kind == COLUMN_UUID || source->kind == COLUMN_JSON);
}

static struct forms forms_of_numbers(const struct column_pair *pair)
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
static struct forms forms_of_kind(const struct column_pair *pair)
{
    const struct column *copy = pair->copy;
    const struct column *source = pair->source;
    bool is_same = strcmp(type_name(copy), type_name(source)) == 0;

    if (copy->kind == COLUMN_JSON) {
        if (is_same && type_is(copy, "json")) {
            return (struct forms){ESCAPED_DOCUMENT, ESCAPED_DOCUMENT};
        }
        return (struct forms){column_type_begins(copy, "jsonb") ? PLAIN : DOCUMENT,
                              column_type_begins(source, "jsonb") ? PLAIN : DOCUMENT};
    }
    if (copy->kind == COLUMN_HSTORE && pair->encodings_differ) {
        return (struct forms){HSTORE, HSTORE};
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
    } else if (copy->kind != COLUMN_OTHER || type_is(source, type_name(copy))) {
        is_same = true; /* the job creates a vector for a vector(3) */
    }
    return is_same ? (struct forms){PLAIN, PLAIN} : (struct forms){0};
}

/* For a copy that doesn't have the source's own text. Of arrays, the forms of their items. */
static struct forms forms_of_conversion(const struct column_pair *pair)
{
    const struct column *copy = pair->copy;
    const struct column *source = pair->source;

    if (copy->is_list == source->is_list && copy->kind == COLUMN_BYTES &&
        source->kind == COLUMN_OTHER && pair->field == FIELD_BYTES) {
        return (struct forms){PLAIN, TEXT_BYTES};
    }
    for (size_t i = 0; i < sizeof(CONVERSIONS) / sizeof(CONVERSIONS[0]); i++) {
        const char *form = CONVERSIONS[i].form;
        bool makes_list = strchr(CONVERSIONS[i].copy, '[') != NULL;

        if (form == ROUNDED && pair->field != FIELD_FLOAT64 && pair->field != FIELD_ANY) {
            continue; /* the events have all digits, and the copy loses them */
        }
        if (type_is(source, CONVERSIONS[i].source) && type_is(copy, CONVERSIONS[i].copy) &&
            source->is_list == (copy->is_list && !makes_list)) {
            return (struct forms){form == LINE || form == CIRCLE ? WITHOUT_ZEROS : PLAIN, form};
        }
    }
    if (copy->is_list != source->is_list || copy->kind != COLUMN_TEXT) {
        return (struct forms){0};
    }
    if (type_is(source, "tstzrange")) {
        return (struct forms){IN_UTC, PLAIN};
    }
    if (pair->field == FIELD_TEXT && type_is(source, "money")) {
        return (struct forms){PLAIN, DIGITS};
    }
    if (pair->field == FIELD_TEXT && type_is(source, "numeric") &&
        strchr(source->type, '-') != NULL) {
        return (struct forms){WHOLE, PLAIN};
    }
    return (struct forms){0};
}

/* Of arrays, the forms of their items. */
static struct forms forms_of(const struct column_pair *pair)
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

/* The pairs that only MySQL has, and those where the usual forms would round or trim a value. */
static struct forms forms_of_mysql(const struct column_pair *pair)
{
    const struct column *copy = pair->copy;
    const struct column *source = pair->source;

    if (source->kind == COLUMN_JSON && copy->kind == COLUMN_TEXT) {
        return (struct forms){DOCUMENT, DOCUMENT};
    }
    /* MariaDB's JSON is a text. */
    if (copy->kind == COLUMN_JSON && (source->kind == COLUMN_JSON || source->kind == COLUMN_TEXT)) {
        return (struct forms){type_is(copy, "jsonb") ? PLAIN : DOCUMENT, DOCUMENT};
    }
    if (source->kind == COLUMN_TEXT && copy->kind == COLUMN_TEXT) {
        return (struct forms){PLAIN, PLAIN};
    }
    if (copy->kind == COLUMN_UUID &&
        (source->kind == COLUMN_TEXT || source->kind == COLUMN_BYTES)) {
        return (struct forms){PLAIN, source->kind == COLUMN_TEXT ? UUID_TEXT : UUID_BYTES};
    }
    if (source->kind == COLUMN_INTERVAL &&
        (copy->kind == COLUMN_INTERVAL ||
         (copy->kind == COLUMN_TIME && strstr(copy->type, "without") != NULL))) {
        return (struct forms){PLAIN, PLAIN};
    }
    if (source->kind == COLUMN_INTEGER && copy->kind == COLUMN_BOOLEAN) {
        return (struct forms){"@::int::text", PLAIN};
    }
    if (type_is_number(source) && copy->kind == COLUMN_REAL) {
        return (struct forms){FLOAT_DIGITS, NUMBER};
    }
    if (type_is(source, "double precision") && type_is_number(copy)) {
        return (struct forms){NUMBER, FLOAT_DIGITS};
    }
    if (type_is(source, "real") && type_is(copy, "double precision")) {
        return (struct forms){EXACT_REAL, PLAIN};
    }
    if (source->kind == COLUMN_BYTES && copy->kind == COLUMN_POINT) {
        return (struct forms){WKB("'0101000000'", "@::text"), PLAIN};
    }
    return forms_of_conversion(pair);
}

/* ---- the SQL ---- */

/* `by_item`: the column is an array, and the pattern is for each item. */
static char *form_of_column(const char *pattern, const struct column *column, bool by_item)
{
    char *value = mem_print("t.%s", column->sql_name);
    char *form = pattern_fill(pattern, by_item ? "item" : value);

    if (by_item) {
        char *item = form;

        form = mem_print("CASE WHEN %s IS NOT NULL THEN concat(array_dims(%s) || '=', "
                         "ARRAY (SELECT %s FROM (SELECT unnest(%s)) items (item))) END",
                         value, value, item, value);
        free(item);
    }
    free(value);
    return form;
}

/* The source's own text keeps the digits of 1.50 and the layout of a json. */
static char *value_of(const struct column_pair *pair, struct forms forms)
{
    const char *pattern = pair->source->is_list ? PLAIN : OUTPUT;

    if (!pair->source->is_list && pair->source->kind == COLUMN_DECIMAL) {
        pattern = pair->copy->kind == COLUMN_INTEGER ? forms.source : DIGITS;
    }
    if (forms.copy == EXACT_REAL && pair->field == FIELD_FLOAT64) {
        pattern = "@::float8::text"; /* as Debezium sends a float(10,2) */
    }
    if (pair->is_mysql && pair->copy->kind == COLUMN_POINT) {
        pattern = WKB_TO_POINT;
    }
    return form_of_column(pattern, pair->source, false);
}

/* A key's form must lead back to one value of the source. A double keeps 15 digits. */
static bool conversion_is_reversible(const struct column_pair *pair, struct forms forms)
{
    const char *precision = strchr(pair->source->type, '(');

    if (forms.source == ROUNDED) {
        return precision != NULL && strtol(precision + 1, NULL, 10) <= DBL_DIG;
    }
    return forms.copy == PLAIN && (forms.source == PLAIN || pair->copy->kind == COLUMN_BOOLEAN ||
                                   pair->copy->kind == COLUMN_UUID);
}

bool form_init(struct compared_column *compared, const struct column_pair *pair)
{
    const struct column *source = pair->source;
    struct forms forms = pair->is_mysql ? forms_of_mysql(pair) : forms_of_conversion(pair);
    bool is_converted = forms.copy != NULL;
    bool is_sorted = pair->encodings_differ &&
                     (pair->copy->kind == COLUMN_JSON || pair->copy->kind == COLUMN_HSTORE);
    const char *outer = pair->is_mysql && forms.source == DOCUMENT ? SHORT_NUMBERS : "@";

    if (!form_knows_type(pair) || (pair->is_mysql && pair->copy->is_list)) {
        return false;
    }
    if (!is_converted) {
        forms = forms_of(pair);
    }
    if (forms.copy == NULL) {
        return false;
    }
    *compared = (struct compared_column){
        .columns = {pair->copy, source},
        .value = is_converted && forms.source != DOCUMENT && forms.copy != EXACT_REAL &&
                         pair->copy->kind != COLUMN_POINT
                     ? form_of_column(forms.source, source, source->is_list)
                     : value_of(pair, forms),
        .is_respelled = is_converted && forms.copy != PLAIN,
        .can_be_key = !is_converted || conversion_is_reversible(pair, forms),
        .is_enum = {pair->is_enum[IN_COPY], pair->is_enum[IN_SOURCE]},
        .is_plain = forms.copy == PLAIN && forms.source == PLAIN && !is_sorted,
    };
    for (enum table_side side = 0; side < TABLE_SIDES; side++) {
        char *pattern =
            pattern_fill(is_sorted ? SORTED : outer, side == IN_COPY ? forms.copy : forms.source);

        if (pair->is_mysql && side == IN_COPY && pair->copy->kind == COLUMN_REAL) {
            pattern = strbuf_replace(pattern, "@", "(@ + 0::real)"); /* -0 is 0: mysql_select */
        }
        compared->forms[side] = form_of_column(pattern, compared->columns[side],
                                               source->is_list && !compared->is_plain);
        free(pattern);
    }
    return true;
}

void form_deinit(struct compared_column *compared)
{
    free(compared->forms[IN_COPY]);
    free(compared->forms[IN_SOURCE]);
    free(compared->value);
}

/* ---- keys ---- */

/* The copy has the key as a text, which may be from before a migration, and fail in a cast. Each
 * expression must match all texts of its type: another row would seem to be absent. */
static char *form_probe_from_text(const struct column *column, const char *form)
{
    static const char ADDRESS[] = "^([0-9]+([.][0-9]+){3}|[0-9a-f]*:[0-9a-f:.]+)(/[0-9]+)?$";
    static const char RANGE[] = "^(empty|[[(].*,.*[])])$";
    static const struct {
        const char *type, *texts;
    } TYPES[] = {
        {"uuid", "^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$"},
        {"numeric", "^(-?[0-9]+([.][0-9]+)?|NaN|-?Infinity)$"},
        {"inet", ADDRESS},
        {"cidr", ADDRESS},
        {"macaddr", "^[0-9a-f]{2}(:[0-9a-f]{2}){5}$"},
        {"macaddr8", "^[0-9a-f]{2}(:[0-9a-f]{2}){7}$"},
        {"ltree", "^([^ -,./:-@]+([.][^ -,./:-@]+)*)?$"},
        {"int4range", RANGE},
        {"int8range", RANGE},
        {"numrange", RANGE},
        {"daterange", RANGE},
        {"tsrange", RANGE},
    };
    /* The role may lack USAGE on a schema outside its search_path. */
    bool is_usable = type_name(column) == column->type || strcmp(column->equals, "=") != 0;

    for (size_t i = 0; is_usable && i < sizeof(TYPES) / sizeof(TYPES[0]); i++) {
        if (type_is(column, TYPES[i].type)) {
            return mem_print("CASE WHEN %s ~ '%s' THEN %s::%s END", form, TYPES[i].texts, form,
                             column->kind == COLUMN_DECIMAL ? "numeric" : column->cast);
        }
    }
    return NULL;
}

char *form_probe(const struct compared_column *compared, enum table_side side, const char *form)
{
    const struct column *column = compared->columns[side];
    const struct column *other = compared->columns[side == IN_COPY ? IN_SOURCE : IN_COPY];

    if (column->is_list || column->kind == COLUMN_JSON || column->kind == COLUMN_HSTORE) {
        return compared->is_plain && strcmp(type_name(column), type_name(other)) == 0
                   ? mem_print("%s::%s", form, column->cast)
                   : NULL;
    }
    if (column->kind == COLUMN_BITS && other->kind == COLUMN_BOOLEAN) {
        return mem_print("%s::boolean::int::bit", form);
    }
    if (type_is(column, "oid") && other->kind == COLUMN_INTEGER) {
        return mem_print("(%s::bigint & 4294967295)::oid", form);
    }
    if (compared->is_enum[side]) {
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
    if (column->kind == COLUMN_TEXT) {
        /* The trimmed form doesn't tell the blanks of a text. */
        return type_is_padded(other) && !type_is_padded(column) && side == IN_SOURCE
                   ? NULL
                   : mem_print("%s::%s", form, column->cast);
    }
    if (other->kind == COLUMN_TEXT ||
        (column->kind == COLUMN_UUID && other->kind == COLUMN_BYTES)) {
        return form_probe_from_text(column, form);
    }
    if (other->kind == COLUMN_REAL && column->kind == COLUMN_REAL && !compared->is_plain) {
        return NULL;
    }
    return mem_print("%s::%s", form,
                     column_type_begins(column, "numeric") ? "numeric" : column->cast);
}
