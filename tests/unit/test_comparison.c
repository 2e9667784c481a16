/* Which columns of a copy are compared with its source, by which key, and what `repair` refuses.
 * That the forms give equal texts takes two servers: test_recover_compare.py. */
#include "recover/compare/comparison.h"

#include "base/strbuf.h"
#include "config/config.h"
#include "table/def/dialect.h"
#include "table/row/field_map.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define JSON(members, fields)                                                                      \
    "{\"table\":\"t\",\"has_schema\":true,\"key\":[\"id\"]," members "\"fields\":[" fields "]}"
#define FIELD(name, type) "{\"name\":\"" name "\",\"type\":\"" type "\"}"
#define ID_AND_V          FIELD("id", "int32") "," FIELD("v", "string")

struct scene {
    struct config config;
    struct source_table source_table;
    struct table_def *defs[TABLE_SIDES];
    struct relation relations[TABLE_SIDES];
    struct comparison comparison;
};

/* `columns`: "NAME TYPE;…". A '*' before a name puts the column into the primary key. */
static struct table_def *def_of(const char *columns)
{
    char *all = mem_text(columns);
    struct buffer list = {0};
    struct buffer key = {0};
    struct table_def *def;
    char *json;

    for (char *rest = all, *type; (type = strsep(&rest, ";")) != NULL;) {
        bool is_key = type[0] == '*';
        const char *name = strsep(&type, " ") + (is_key ? 1 : 0);

        strbuf_list(&list, ",", "{\"name\":\"%s\",\"type\":\"%s\",\"required\":%s}", name, type,
                    is_key ? "true" : "false");
        if (is_key) {
            strbuf_list(&key, ",", "\"%s\"", name);
        }
    }
    json = mem_print("{\"name\":\"t\",\"database\":true,\"columns\":[%s],\"keys\":[%s%s%s]}",
                     list.at, key.size > 0 ? "{\"primary\":true,\"columns\":[" : "",
                     strbuf_text(&key), key.size > 0 ? "]}" : "");
    def = table_def_new(json);
    assert_non_null(def);
    buffer_deinit(&list);
    buffer_deinit(&key);
    free(json);
    free(all);
    return def;
}

/* `json` and `excluded` may be NULL. */
static struct scene *scene_new(const char *source, const char *copy, const char *json,
                               char *excluded)
{
    struct scene *scene = mem_zero(sizeof(*scene));
    struct comparison_facts facts = {.config = &scene->config, .name = "public.t"};

    scene->config.table.key = TABLE_KEY_KEY;
    scene->config.value_format = "plain";
    scene->config.source_excluded = excluded;
    if (json != NULL) {
        assert_true(source_table_read(json, &scene->source_table));
        facts.source_table = &scene->source_table;
    }
    for (enum table_side side = 0; side < TABLE_SIDES; side++) {
        facts.defs[side] = scene->defs[side] = def_of(side == IN_COPY ? copy : source);
        scene->relations[side].enums = scene->relations[side].unlisted = "";
        facts.relations[side] = &scene->relations[side];
    }
    comparison_init(&scene->comparison, &facts);
    return scene;
}

static void scene_free(struct scene *scene)
{
    comparison_deinit(&scene->comparison);
    table_def_free(scene->defs[IN_COPY]);
    table_def_free(scene->defs[IN_SOURCE]);
    source_table_deinit(&scene->source_table);
    free(scene);
}

static void two_types_are_compared_only_if_the_job_keeps_the_meaning(void **state)
{
    static const struct {
        const char *source, *copy, *field;
        bool is_compared;
    } PAIRS[] = {
        {"json", "jsonb", "string", true},
        {"numeric(6,2)", "bigint", "string", true},
        {"money", "numeric", "bytes", true},
        {"real", "double precision", "float32", true},
        {"date", "timestamp with time zone", "int32", true},
        {"time(3) without time zone", "time without time zone", "int32", true},
        {"ext.inet", "inet", "string", true},
        {"integer[]", "bigint[]", "int32", true},
        {"integer", "text", "int32", true},
        {"numeric", "text", "string", true},
        {"inet", "text", "string", true},

        {"numeric", "text", "bytes", false},
        {"numeric", "double precision", "decimal", false},
        {"bytea", "text", "string", false},
        {"interval", "text", "string", false},
        {"timestamp without time zone", "text", "int64", false},
        {"timestamp without time zone", "bigint", "int64", false},
        {"time with time zone", "time without time zone", "string", false},
        {"text", "integer", "string", false},
        {"hstore[]", "jsonb", "string", false},
        {"inet", "cidr", "string", false},
        {"integer[]", "jsonb", "int32", false},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(PAIRS) / sizeof(PAIRS[0]); i++) {
        char *source = mem_print("v %s", PAIRS[i].source);
        char *copy = mem_print("v %s", PAIRS[i].copy);
        char *json = mem_print(JSON("", FIELD("v", "%s")), PAIRS[i].field);
        struct scene *scene = scene_new(source, copy, json, NULL);

        if ((scene->comparison.count == 1) != PAIRS[i].is_compared) {
            fail_msg("%s in the source, %s in the copy", source, copy);
        }
        scene_free(scene);
        free(source);
        free(copy);
        free(json);
    }
}

static void each_column_that_is_left_out_has_its_reason(void **state)
{
    static const char COPY[] = "*id integer;v text;m text;x text;n text;kafka_key text;old text";
    static const char SOURCE[] = "*id integer;v text;m text;x text;n text;kafka_key text;w date";
    struct scene *scene = scene_new(
        SOURCE, COPY,
        JSON("", ID_AND_V ",{\"name\":\"m\",\"masked\":true}," FIELD("x", "string") "," FIELD(
                     "kafka_key", "string") "," FIELD("w", "int32")),
        "public.u.v , public.T.x");

    (void)state;
    assert_int_equal(scene->comparison.count, 2);
    assert_string_equal(scene->comparison.left_out.at,
                        "m (masked), x (excluded), n (in no event), kafka_key (the job fills it "
                        "from the record), w (not in the copy)");
    assert_string_equal(scene->comparison.advice.at, "ALTER TABLE t ADD \"w\" date;\n");
    scene_free(scene);

    /* Without a source_table, nobody knows whether the connector leaves `w` out on purpose. */
    scene = scene_new(SOURCE, COPY, NULL, NULL);
    assert_int_equal(scene->comparison.count, 5);
    assert_int_equal(scene->comparison.advice.size, 0);
    scene_free(scene);
}

static void the_key_has_the_columns_of_both_tables_keys(void **state)
{
    static const struct {
        const char *source, *copy, *order; /* the key's columns are capitals there */
    } CASES[] = {
        {"a text;b text;*c text", "*c text;a text;b text", "Cab"},
        {"a text;*b text;*c text", "a text;b text;*c text", "CBa"},
        {"*a text;b text;c text", "a text;b text;*c text", "CAb"},
        {"*a text;b text", "a text;b text", "ab"},
        {"*a numeric(15,0);b text", "*a double precision;b text", "Ab"},
        {"*a numeric(16,0);b text", "*a double precision;b text", "ab"},
        {"*a tstzrange;b text", "*a text;b text", "ab"},
        {"*a text;b text", "*a integer;b text", "b"},
        {"*a text;b text", "a text;b text;*own integer", "ab"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(CASES) / sizeof(CASES[0]); i++) {
        struct scene *scene = scene_new(CASES[i].source, CASES[i].copy, NULL, NULL);
        const struct comparison *comparison = &scene->comparison;
        char order[4] = "";

        for (size_t at = 0; at < comparison->count; at++) {
            order[at] = (char)(comparison->columns[at].columns[IN_COPY]->name[0] +
                               (at < comparison->key_count ? 'A' - 'a' : 0));
        }
        assert_string_equal(order, CASES[i].order);
        scene_free(scene);
    }
}

/* `words`: NULL = there is no refusal. */
static void assert_refusal(const struct scene *scene, bool deletes, const char *words)
{
    const char *refusal = comparison_refusal(&scene->comparison, deletes);

    if (words == NULL ? refusal != NULL : refusal == NULL || strstr(refusal, words) == NULL) {
        fail_msg("expected '%s', but got '%s'", words == NULL ? "" : words,
                 refusal == NULL ? "" : refusal);
    }
}

static void repair_refuses_by_what_the_source_table_says(void **state)
{
    static const char PLAIN[] = "*id integer;v text";
    static const struct {
        const char *source, *json;
        char *excluded;
        const char *words;
    } CASES[] = {
        {PLAIN, JSON("", ID_AND_V), NULL, NULL},
        {PLAIN, NULL, NULL, "oncesink_source"},
        {PLAIN, "{\"fields\":[" ID_AND_V "]}", "", "don't name their source"},
        {PLAIN, "{\"table\":\"t\",\"fields\":[" ID_AND_V "]}", NULL, "no schema"},
        {PLAIN, "{\"table\":\"t\",\"fields\":[" ID_AND_V "]}", "", NULL},
        {PLAIN, JSON("\"old_forms\":true,", ID_AND_V), NULL, "earlier release"},
        {PLAIN, JSON("", ID_AND_V), "public.t.id", "masked or excluded"},
        {"id integer;v text", JSON("", ID_AND_V), NULL, "key that can't be compared"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(CASES) / sizeof(CASES[0]); i++) {
        struct scene *scene = scene_new(CASES[i].source, PLAIN, CASES[i].json, CASES[i].excluded);

        assert_refusal(scene, true, CASES[i].words);
        scene_free(scene);
    }
}

static void a_note_of_0_5_tells_of_masks_only_for_json_or_with_a_mark(void **state)
{
    static const char *const CASES[][2] = {
        {JSON("", ID_AND_V), "source.exclude.columns"},
        {JSON("", ID_AND_V ",{\"name\":\"m\",\"masked\":true}"), NULL},
        {JSON("\"shows_masks\":true,", ID_AND_V), NULL},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(CASES) / sizeof(CASES[0]); i++) {
        struct scene *scene = scene_new("*id integer", "*id integer", CASES[i][0], NULL);

        assert_refusal(scene, false, NULL);
        scene->config.value_format = "registry";
        assert_refusal(scene, false, CASES[i][1]);
        scene_free(scene);
    }
}

static void the_jobs_own_hash_proves_no_marks_of_the_connector(void **state)
{
    struct scene *scene = scene_new("*id integer", "*id integer",
                                    JSON("", ID_AND_V ",{\"name\":\"m\",\"masked\":true}"), NULL);

    (void)state;
    scene->config.value_format = "registry";
    scene->config.table.hash = "m";
    field_map_bind(field_map_new(&scene->config, &DIALECT_POSTGRES, "shop.public.t", NULL),
                   scene->defs[IN_COPY]);
    assert_refusal(scene, false, "source.exclude.columns");
    field_map_free(scene->defs[IN_COPY]->map);
    scene_free(scene);
}

static void a_cascade_is_refused_only_if_it_would_fire(void **state)
{
    struct scene *hard = scene_new("*id integer", "*id integer", JSON("", ID_AND_V), NULL);
    struct scene *soft =
        scene_new("*id integer", "*id integer;kafka_deleted boolean", JSON("", ID_AND_V), NULL);

    (void)state;
    hard->relations[IN_COPY].cascades_deletes = soft->relations[IN_COPY].cascades_deletes = true;
    assert_refusal(hard, true, "cascade");
    assert_refusal(hard, false, NULL);
    assert_refusal(soft, true, NULL);
    soft->relations[IN_COPY].cascades_updates = true;
    assert_refusal(soft, false, "cascade");
    scene_free(hard);
    scene_free(soft);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(two_types_are_compared_only_if_the_job_keeps_the_meaning),
        cmocka_unit_test(each_column_that_is_left_out_has_its_reason),
        cmocka_unit_test(the_key_has_the_columns_of_both_tables_keys),
        cmocka_unit_test(repair_refuses_by_what_the_source_table_says),
        cmocka_unit_test(a_note_of_0_5_tells_of_masks_only_for_json_or_with_a_mark),
        cmocka_unit_test(the_jobs_own_hash_proves_no_marks_of_the_connector),
        cmocka_unit_test(a_cascade_is_refused_only_if_it_would_fire),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
