/* Holds a value against a JSON Schema of the drafts 4 to 2020-12.
 *
 * Each keyword of a part gives a verdict, and the worst one counts. A keyword that isn't checked
 * gives UNSURE, which `not`, `oneOf` and `if` hand on. A value that stays UNSURE is refused.
 *
 * References may run in a circle, and choices inside choices multiply. So depth and steps have
 * limits; past them the value is refused. */
#include "formats/json_schema_files.h"

#include "formats/json_reader.h"
#include "formats/json_trail.h"

#include <float.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

enum {
    PARTS_DEPTH_MAX = 1000, /* parts of the schema that are under way at a time */
    STEPS_SPARE = 100000,
    STEPS_A_VALUE = 1000,
};

enum verdict { REFUSED, UNSURE, FITS };

struct check {
    struct json_schema *schema;
    const struct json_file *file; /* of the part that is under way */
    struct err *err;
    struct json_trail trail;
    unsigned depth;
    unsigned quiet; /* so many choices are being tried: nobody needs the words of a fault */
    size_t steps_left;
    bool is_past_limit;
    const char *unchecked;
};

/* A keyword of a schema's part. */
struct rule {
    yyjson_val *part;
    const char *name;
    yyjson_val *says;
};

static enum verdict check_part(struct check *check, yyjson_val *part, yyjson_val *value);

#define REFUSE(check, ...)                                                                         \
    ((void)((check)->quiet == 0 && err_set((check)->err, ERR_CONTENT, 0, __VA_ARGS__)), REFUSED)

static enum verdict worse(enum verdict a, enum verdict b)
{
    return a < b ? a : b;
}

static enum verdict check_quietly(struct check *check, yyjson_val *part, yyjson_val *value)
{
    enum verdict verdict;

    check->quiet++;
    verdict = check_part(check, part, value);
    check->quiet--;
    return verdict;
}

static enum verdict check_nothing(struct check *check, const struct rule *rule, yyjson_val *value)
{
    (void)value;
    check->unchecked = rule->name;
    return UNSURE;
}

/* ---- single values ---- */

/* A number that is too large for yyjson stays text. */
static bool is_number(yyjson_val *value)
{
    return yyjson_is_num(value) || yyjson_is_raw(value);
}

static long double number_value(yyjson_val *value)
{
    if (yyjson_is_raw(value)) {
        return strtold(yyjson_get_raw(value), NULL);
    }
    if (yyjson_is_uint(value)) {
        return (long double)yyjson_get_uint(value);
    }
    return yyjson_is_sint(value) ? (long double)yyjson_get_sint(value) : yyjson_get_real(value);
}

static const char *type_of(yyjson_val *value)
{
    if (is_number(value)) {
        return truncl(number_value(value)) == number_value(value) ? "integer" : "number";
    }
    return yyjson_is_bool(value) ? "boolean" : yyjson_get_type_desc(value);
}

static bool type_takes(yyjson_val *type, yyjson_val *value)
{
    return yyjson_equals_str(type, type_of(value)) ||
           (is_number(value) && yyjson_equals_str(type, "number"));
}

/* Says what the keyword wants, in the schema's own words. */
static enum verdict refuse_by(struct check *check, const struct rule *rule, const char *is)
{
    enum { SHOWN_MAX = 120 };
    char *says = check->quiet > 0 ? NULL : yyjson_val_write(rule->says, 0, NULL);
    int fit = says == NULL ? 0 : err_fit(says, SHOWN_MAX);

    if (says != NULL) {
        err_set(check->err, ERR_CONTENT, 0, "%s, but the schema has \"%s\": %.*s%s", is, rule->name,
                fit, says, says[fit] == '\0' ? "" : "…");
    }
    free(says);
    return REFUSED;
}

static enum verdict check_type(struct check *check, const struct rule *rule, yyjson_val *value)
{
    yyjson_arr_iter types = yyjson_arr_iter_with(rule->says);
    char is[32];

    for (yyjson_val *type; (type = yyjson_arr_iter_next(&types)) != NULL;) {
        if (type_takes(type, value)) {
            return FITS;
        }
    }
    if (type_takes(rule->says, value)) {
        return FITS;
    }
    snprintf(is, sizeof(is), "has the type %s", type_of(value));
    return refuse_by(check, rule, is);
}

/* For yyjson 1 and 1.0 differ. The value's depth bounds the recursion. */
static bool values_are_equal(yyjson_val *a, yyjson_val *b)
{
    yyjson_arr_iter items = yyjson_arr_iter_with(a);
    yyjson_arr_iter other_items = yyjson_arr_iter_with(b);
    yyjson_obj_iter keys = yyjson_obj_iter_with(a);
    bool is_equal;

    if (is_number(a) && is_number(b)) {
        return number_value(a) == number_value(b);
    }
    if (!yyjson_is_ctn(a) || yyjson_get_type(a) != yyjson_get_type(b)) {
        return yyjson_equals(a, b);
    }
    is_equal = yyjson_get_len(a) == yyjson_get_len(b);
    for (yyjson_val *item; is_equal && (item = yyjson_arr_iter_next(&items)) != NULL;) {
        is_equal = values_are_equal(item, yyjson_arr_iter_next(&other_items));
    }
    for (yyjson_val *key; is_equal && (key = yyjson_obj_iter_next(&keys)) != NULL;) {
        is_equal = values_are_equal(yyjson_obj_iter_get_val(key),
                                    yyjson_obj_getn(b, yyjson_get_str(key), yyjson_get_len(key)));
    }
    return is_equal;
}

static enum verdict check_const(struct check *check, const struct rule *rule, yyjson_val *value)
{
    return values_are_equal(value, rule->says) ? FITS : refuse_by(check, rule, "is another value");
}

static enum verdict check_enum(struct check *check, const struct rule *rule, yyjson_val *value)
{
    yyjson_arr_iter items = yyjson_arr_iter_with(rule->says);

    for (yyjson_val *item; (item = yyjson_arr_iter_next(&items)) != NULL;) {
        if (values_are_equal(value, item)) {
            return FITS;
        }
    }
    return refuse_by(check, rule, "is another value");
}

/* A number itself, the letters of a text, or how many items or fields there are. */
static long double measure_of(yyjson_val *value)
{
    const char *text = yyjson_get_str(value);
    size_t count = yyjson_get_len(value);

    if (is_number(value)) {
        return number_value(value);
    }
    for (size_t i = 0; text != NULL && i < yyjson_get_len(value); i++) {
        count -= (text[i] & 0xC0) == 0x80;
    }
    return (long double)count;
}

/* minimum, exclusiveMaximum, maxLength, minItems and their like. In draft 4, exclusiveMinimum is
 * true or false, and tells about minimum. */
static enum verdict check_bound(struct check *check, const struct rule *rule, yyjson_val *value)
{
    bool is_least = strncmp(rule->name, "min", 3) == 0 || strstr(rule->name, "Min") != NULL;
    const char *flag = is_least ? "exclusiveMinimum" : "exclusiveMaximum";
    bool is_exclusive = strcmp(rule->name, flag) == 0 ||
                        (is_number(value) && yyjson_is_true(yyjson_obj_get(rule->part, flag)));
    long double over;

    if (!is_number(rule->says)) {
        return FITS;
    }
    over = measure_of(value) - number_value(rule->says);
    if ((is_least ? over < 0 : over > 0) || (is_exclusive && over == 0)) {
        return refuse_by(check, rule, is_least ? "is too small" : "is too large");
    }
    return FITS;
}

/* A double has 0.01 only nearly, so the quotient may miss a whole number by its rounding. */
static enum verdict check_multiple(struct check *check, const struct rule *rule, yyjson_val *value)
{
    const long double step = is_number(rule->says) ? number_value(rule->says) : 0;
    const bool is_exact = yyjson_is_int(value) && yyjson_is_int(rule->says);

    if (step > 0 && fabsl(remainderl(number_value(value), step)) >
                        (is_exact ? 0 : 2 * DBL_EPSILON * fabsl(number_value(value)))) {
        return refuse_by(check, rule, "is not a multiple of the required number");
    }
    return FITS;
}

static enum verdict check_pattern(struct check *check, const struct rule *rule, yyjson_val *value)
{
    bool matches;

    if (!json_pattern_match(check->schema, rule->says, value, &matches)) {
        return check_nothing(check, rule, value);
    }
    return matches ? FITS : refuse_by(check, rule, "doesn't match");
}

/* ---- objects and lists ---- */

static enum verdict check_unique(struct check *check, const struct rule *rule, yyjson_val *list)
{
    yyjson_arr_iter items = yyjson_arr_iter_with(yyjson_is_true(rule->says) ? list : NULL);

    for (yyjson_val *item; (item = yyjson_arr_iter_next(&items)) != NULL;) {
        yyjson_arr_iter later = items;

        for (yyjson_val *other; (other = yyjson_arr_iter_next(&later)) != NULL;) {
            if (values_are_equal(item, other)) {
                return refuse_by(check, rule, "has an item twice");
            }
        }
    }
    return FITS;
}

static enum verdict check_required(struct check *check, const struct rule *rule, yyjson_val *object)
{
    yyjson_arr_iter names = yyjson_arr_iter_with(rule->says);
    yyjson_obj_iter fields = yyjson_obj_iter_with(object);

    for (yyjson_val *name; (name = yyjson_arr_iter_next(&names)) != NULL;) {
        const char *text = yyjson_get_str(name);

        if (text != NULL && yyjson_obj_iter_getn(&fields, text, yyjson_get_len(name)) == NULL) {
            if (check->quiet == 0) {
                json_trail_name(&check->trail, text, yyjson_get_len(name));
            }
            return REFUSE(check, "is missing, and the schema requires it");
        }
    }
    return FITS;
}

/* `properties` checks the fields that it names, and `additionalProperties` the others. */
static enum verdict check_fields(struct check *check, const struct rule *rule, yyjson_val *object)
{
    yyjson_val *properties = yyjson_obj_get(rule->part, "properties");
    yyjson_obj_iter named = yyjson_obj_iter_with(properties);
    yyjson_obj_iter keys = yyjson_obj_iter_with(object);
    bool is_for_others = rule->says != properties;
    enum verdict verdict = FITS;

    if (is_for_others && yyjson_obj_get(rule->part, "patternProperties") != NULL) {
        return FITS; /* which are the others? That keyword is UNSURE itself */
    }
    for (yyjson_val *key; verdict != REFUSED && (key = yyjson_obj_iter_next(&keys)) != NULL;) {
        yyjson_val *part = NULL;

        if (named.max > 0) { /* yyjson would add to a null pointer */
            part = yyjson_obj_iter_getn(&named, yyjson_get_str(key), yyjson_get_len(key));
        }
        if (is_for_others != (part == NULL)) {
            continue;
        }
        part = is_for_others ? rule->says : part;
        if (yyjson_is_false(part)) {
            verdict = REFUSE(check, "the schema has no such field");
        } else {
            verdict = worse(verdict, check_part(check, part, yyjson_obj_iter_get_val(key)));
        }
        if (verdict == REFUSED && check->quiet == 0) {
            json_trail_name(&check->trail, yyjson_get_str(key), yyjson_get_len(key));
        }
    }
    return verdict;
}

/* A list of parts is for the first items, one for each. A single part is for the items behind
 * them. */
static enum verdict check_items(struct check *check, const struct rule *rule, yyjson_val *list)
{
    bool is_additional = strcmp(rule->name, "additionalItems") == 0;
    yyjson_val *firsts = yyjson_obj_get(rule->part, is_additional ? "items" : "prefixItems");
    yyjson_arr_iter parts = yyjson_arr_iter_with(rule->says);
    yyjson_arr_iter items = yyjson_arr_iter_with(list);
    enum verdict verdict = FITS;

    if (is_additional && !yyjson_is_arr(firsts)) {
        return FITS;
    }
    for (size_t i = 0; verdict != REFUSED && i < yyjson_arr_size(list); i++) {
        yyjson_val *item = yyjson_arr_iter_next(&items);
        yyjson_val *part = yyjson_arr_iter_next(&parts);

        if (!yyjson_is_arr(rule->says) && i >= yyjson_arr_size(firsts)) {
            part = rule->says;
        }
        if (part != NULL) {
            verdict = worse(verdict, check_part(check, part, item));
        }
        if (verdict == REFUSED && check->quiet == 0) {
            json_trail_index(&check->trail, i);
        }
    }
    return verdict;
}

/* ---- parts that lead to others ---- */

static enum verdict check_all(struct check *check, const struct rule *rule, yyjson_val *value)
{
    yyjson_arr_iter parts = yyjson_arr_iter_with(rule->says);
    enum verdict verdict = FITS;

    for (yyjson_val *part; verdict != REFUSED && (part = yyjson_arr_iter_next(&parts)) != NULL;) {
        verdict = worse(verdict, check_part(check, part, value));
    }
    return verdict;
}

/* anyOf and oneOf. */
static enum verdict check_choice(struct check *check, const struct rule *rule, yyjson_val *value)
{
    bool is_one = strcmp(rule->name, "oneOf") == 0;
    yyjson_arr_iter parts = yyjson_arr_iter_with(rule->says);
    size_t counts[FITS + 1] = {0};
    bool has_null = false;
    yyjson_val *only;

    for (yyjson_val *part; (part = yyjson_arr_iter_next(&parts)) != NULL;) {
        counts[check_quietly(check, part, value)]++;
        if (!is_one && counts[FITS] > 0) {
            return FITS;
        }
    }
    if (counts[FITS] > 1) {
        return REFUSE(check, "fits several parts of the schema's \"oneOf\"");
    }
    if (counts[UNSURE] > 0) {
        return UNSURE;
    }
    if (counts[FITS] == 1) {
        return FITS;
    }
    /* Mostly the choice is between null and one type. That type can say what is wrong. */
    only = check->quiet > 0 ? NULL : json_only_choice(rule->says, &has_null);
    if (only != NULL) {
        return check_part(check, only, value);
    }
    return REFUSE(check, "fits no part of the schema's \"%s\"", rule->name);
}

static enum verdict check_not(struct check *check, const struct rule *rule, yyjson_val *value)
{
    enum verdict verdict = check_quietly(check, rule->says, value);

    if (verdict == FITS) {
        return refuse_by(check, rule, "is a forbidden value");
    }
    return verdict == REFUSED ? FITS : UNSURE;
}

static enum verdict check_if(struct check *check, const struct rule *rule, yyjson_val *value)
{
    enum verdict verdict = check_quietly(check, rule->says, value);

    if (verdict == UNSURE) {
        return UNSURE;
    }
    return check_part(check, yyjson_obj_get(rule->part, verdict == FITS ? "then" : "else"), value);
}

static enum verdict check_reference(struct check *check, const struct rule *rule, yyjson_val *value)
{
    const struct json_file *from = check->file;
    const char *reference = yyjson_get_str(rule->says);
    yyjson_val *part = reference == NULL ? NULL : json_follow(reference, &check->file);
    enum verdict verdict =
        part == NULL ? check_nothing(check, rule, value) : check_part(check, part, value);

    check->file = from;
    return verdict;
}

/* ---- a part ---- */

/* All other keywords only describe. */
static const struct {
    const char *name;
    yyjson_type about; /* other values pass; YYJSON_TYPE_NONE = it is about all */
    enum verdict (*check)(struct check *check, const struct rule *rule, yyjson_val *value);
} KEYWORDS[] = {
    {"type", YYJSON_TYPE_NONE, check_type},
    {"properties", YYJSON_TYPE_OBJ, check_fields},
    {"additionalProperties", YYJSON_TYPE_OBJ, check_fields},
    {"required", YYJSON_TYPE_OBJ, check_required},
    {"items", YYJSON_TYPE_ARR, check_items},
    {"prefixItems", YYJSON_TYPE_ARR, check_items},
    {"additionalItems", YYJSON_TYPE_ARR, check_items},
    {"$ref", YYJSON_TYPE_NONE, check_reference},
    {"oneOf", YYJSON_TYPE_NONE, check_choice},
    {"anyOf", YYJSON_TYPE_NONE, check_choice},
    {"allOf", YYJSON_TYPE_NONE, check_all},
    {"not", YYJSON_TYPE_NONE, check_not},
    {"if", YYJSON_TYPE_NONE, check_if},
    {"enum", YYJSON_TYPE_NONE, check_enum},
    {"const", YYJSON_TYPE_NONE, check_const},
    {"minimum", YYJSON_TYPE_NUM, check_bound},
    {"maximum", YYJSON_TYPE_NUM, check_bound},
    {"exclusiveMinimum", YYJSON_TYPE_NUM, check_bound},
    {"exclusiveMaximum", YYJSON_TYPE_NUM, check_bound},
    {"minLength", YYJSON_TYPE_STR, check_bound},
    {"maxLength", YYJSON_TYPE_STR, check_bound},
    {"minItems", YYJSON_TYPE_ARR, check_bound},
    {"maxItems", YYJSON_TYPE_ARR, check_bound},
    {"minProperties", YYJSON_TYPE_OBJ, check_bound},
    {"maxProperties", YYJSON_TYPE_OBJ, check_bound},
    {"multipleOf", YYJSON_TYPE_NUM, check_multiple},
    {"pattern", YYJSON_TYPE_STR, check_pattern},
    {"uniqueItems", YYJSON_TYPE_ARR, check_unique},
    {"contains", YYJSON_TYPE_ARR, check_nothing},
    {"unevaluatedItems", YYJSON_TYPE_ARR, check_nothing},
    {"patternProperties", YYJSON_TYPE_OBJ, check_nothing},
    {"propertyNames", YYJSON_TYPE_OBJ, check_nothing},
    {"dependencies", YYJSON_TYPE_OBJ, check_nothing},
    {"dependentRequired", YYJSON_TYPE_OBJ, check_nothing},
    {"dependentSchemas", YYJSON_TYPE_OBJ, check_nothing},
    {"unevaluatedProperties", YYJSON_TYPE_OBJ, check_nothing},
    {"$dynamicRef", YYJSON_TYPE_NONE, check_nothing},
    {"$recursiveRef", YYJSON_TYPE_NONE, check_nothing},
};

static enum verdict check_keyword(struct check *check, yyjson_val *part, yyjson_val *key,
                                  yyjson_val *value)
{
    yyjson_type type = is_number(value) ? YYJSON_TYPE_NUM : yyjson_get_type(value);

    for (size_t i = 0; i < sizeof(KEYWORDS) / sizeof(KEYWORDS[0]); i++) {
        if ((KEYWORDS[i].about == YYJSON_TYPE_NONE || KEYWORDS[i].about == type) &&
            yyjson_equals_str(key, KEYWORDS[i].name)) {
            const struct rule rule = {
                .part = part, .name = KEYWORDS[i].name, .says = yyjson_obj_iter_get_val(key)};

            return KEYWORDS[i].check(check, &rule, value);
        }
    }
    return FITS;
}

/* Up to draft 7, the keywords beside a reference don't count. Later drafts have a year as name. */
static bool is_only_reference(const struct check *check, yyjson_val *part)
{
    const char *draft;

    if (yyjson_obj_get(part, "$ref") == NULL) {
        return false;
    }
    draft = yyjson_get_str(yyjson_obj_get(yyjson_doc_get_root(check->file->doc), "$schema"));
    return draft == NULL || strstr(draft, "/draft/20") == NULL;
}

/* `part`: NULL takes all values, as true does. */
static enum verdict check_part(struct check *check, yyjson_val *part, yyjson_val *value)
{
    yyjson_obj_iter keys = yyjson_obj_iter_with(part);
    bool is_reference = is_only_reference(check, part);
    enum verdict verdict = FITS;

    check->is_past_limit |= check->steps_left == 0 || check->depth == PARTS_DEPTH_MAX;
    if (check->is_past_limit) {
        return REFUSED;
    }
    if (yyjson_is_false(part)) {
        return REFUSE(check, "the schema takes no value here");
    }
    check->steps_left--;
    check->depth++;
    for (yyjson_val *key; verdict != REFUSED && (key = yyjson_obj_iter_next(&keys)) != NULL;) {
        if (!is_reference || yyjson_equals_str(key, "$ref")) {
            verdict = worse(verdict, check_keyword(check, part, key, value));
        }
    }
    check->depth--;
    return verdict;
}

bool json_schema_check(struct json_schema *schema, const char *json, size_t size, struct err *err)
{
    struct check check = {.schema = schema, .file = &schema->files[schema->count - 1], .err = err};
    yyjson_doc *doc;
    enum verdict verdict;

    if (size > JSON_READER_DEPTH_MAX && json_reader_is_deep(json, size)) {
        return err_set(err, ERR_CONTENT, 0, JSON_READER_TOO_DEEP);
    }
    doc = yyjson_read(json, size, YYJSON_READ_BIGNUM_AS_RAW);
    if (doc == NULL) {
        return err_set(err, ERR_CONTENT, 0, "isn't JSON");
    }
    check.steps_left = STEPS_SPARE + STEPS_A_VALUE * yyjson_doc_get_val_count(doc);
    verdict = check_part(&check, yyjson_doc_get_root(check.file->doc), yyjson_doc_get_root(doc));
    yyjson_doc_free(doc);
    if (check.is_past_limit) {
        return err_set(
            err, ERR_CONTENT, 0,
            "the schema is too deep or too complex to validate this record. Oncesink's limits are "
            "%d nested subschemas, and about %d validation steps for each JSON value. Simplify the "
            "JSON Schema, and make sure that no $ref leads to an endless loop",
            PARTS_DEPTH_MAX, STEPS_A_VALUE);
    }
    if (verdict == REFUSED) {
        return json_trail_tell(&check.trail, err);
    }
    if (check.file->doc == NULL) {
        return err_set(err, ERR_CONTENT, 0, "can't be checked, since the schema isn't JSON");
    }
    return verdict == FITS ||
           err_set(err, ERR_CONTENT, 0,
                   "the schema has a \"%s\" that Oncesink can't check, so the job can't validate "
                   "the record. Register a version of the JSON Schema without that keyword, and "
                   "let your SQL check the keyword's rule instead",
                   check.unchecked);
}
