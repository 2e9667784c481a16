/* Which topics a pattern in input.topics chooses. */
#include "config_case.h"

#include "config/config_inputs.h"
#include "config/config_list.h"

#define PATTERNS "job.name = j\nbootstrap.servers = localhost:9092\ninput.topics = "

/* As config_case_try, but `text` begins with the value of input.topics. */
static struct config *read_inputs(const char *text, struct err *err)
{
    char *whole = mem_print(PATTERNS "%s\n", text);
    struct config *config = config_new();
    bool done = config_read_text(config, "f.conf", whole, strlen(whole), err) &&
                config_finish(config, CONFIG_CASE_NOW_MS, err);

    free(whole);
    if (!done) {
        config_free(config);
        return NULL;
    }
    return config;
}

/* What the settings choose of the topics that are there, with a blank behind each. */
static void assert_chosen(const char *text, const char *there, const char *chosen)
{
    struct err err = {.kind = ERR_NONE};
    struct config *config = read_inputs(text, &err);
    struct strlist topics = {0};
    struct strlist found;
    struct strlist too_long;
    char *names = mem_text("");

    if (config == NULL) {
        fail_msg("'%s' was refused: %s", text, err.text);
    }
    assert_true(config_list_read(there, &topics, &err));
    config_inputs_choose(config, &topics, &found, &too_long);
    for (size_t i = 0; i < found.count; i++) {
        char *longer = mem_print("%s%s ", names, found.items[i]);

        free(names);
        names = longer;
        assert_true(config_inputs_has(config, found.items[i]));
    }
    assert_string_equal(names, chosen);
    free(names);
    strlist_deinit(&found);
    strlist_deinit(&too_long);
    strlist_deinit(&topics);
    config_free(config);
}

static void a_pattern_chooses_topics_and_leaves_some_out(void **state)
{
    (void)state;
    assert_chosen("^orders", "orders,orders.eu,my.orders,bills", "orders orders.eu ");
    assert_chosen("^orders$,^b.*s$", "orders,orders.eu,bills,bill", "orders bills ");
    assert_chosen("^(a|b)[0-9]+$", "a1,b22,c3,a", "a1 b22 ");
    assert_chosen("^.*\ninput.topics.exclude = ^tmp\\., b", "a,b,bb,tmp.c,tmpc", "a bb tmpc ");
    assert_chosen("^a-\\d+$", "a-1,a-d,a-12", "a-1 a-12 ");
    assert_chosen("^[\\w.-]+\\d$,^\\D$", "a-1,a,a.b2,ab", "a-1 a a.b2 ");
    assert_chosen("^[]\\d[:alpha:]\\d]+$,^a\\[?\\d$", "b,1,a-,a2", "b 1 a2 ");
    assert_chosen("^.*", "__consumer_offsets,__x,_y,a", "_y a ");
}

static void a_name_alone_rules_out_only_an_output_that_the_settings_spell_out(void **state)
{
    (void)state;
    assert_chosen("^.*", "a,a_out,a_error,_out,out", "a a_out a_error _out out ");
    assert_chosen("^.*\noutput.topic = to.{topic}.{topic}\nerror.topic = refused",
                  "a,to.a.a,to.a.b,refused,a_error", "a to.a.a to.a.b a_error ");
    assert_chosen("^.*\noutput.topic = all", "a,all", "a ");
    assert_chosen("^.*\noutput.topic = {topic}\noutput.bootstrap.servers = b:1",
                  "a,a_out,a_error,__x", "a a_out a_error "); /* the outputs are elsewhere */
}

/* `text` chooses a topic whose name has so many bytes; one more is too long. */
static void assert_longest(const char *text, size_t size)
{
    struct err err = {.kind = ERR_NONE};
    struct config *config = read_inputs(text, &err);
    char name[TOPIC_NAME_MAX + 1] = "";
    char longer[TOPIC_NAME_MAX + 1] = "";
    char *names[] = {name, longer};
    const struct strlist there = {.items = names, .count = 2};
    struct strlist found;
    struct strlist too_long;

    assert_non_null(config);
    memset(name, 'a', size);
    memset(longer, 'a', size + 1);
    config_inputs_choose(config, &there, &found, &too_long);
    assert_int_equal(found.count, 1);
    assert_string_equal(found.items[0], name);
    assert_int_equal(too_long.count, 1);
    assert_string_equal(too_long.items[0], longer);
    assert_false(config_inputs_has(config, longer));
    strlist_deinit(&found);
    strlist_deinit(&too_long);
    config_free(config);
}

static void a_topic_whose_output_would_have_too_long_a_name_is_left_out(void **state)
{
    (void)state;
    assert_longest("^a", TOPIC_NAME_MAX - strlen("_out"));
    assert_longest("^a\non.bad.record = set-aside", TOPIC_NAME_MAX - strlen("_error"));
    assert_longest("^a\noutput.topic = b\nerror.topic = c.{topic}\non.bad.record = set-aside",
                   TOPIC_NAME_MAX - strlen("c."));
}

static void named_topics_stand_beside_patterns(void **state)
{
    struct err err = {.kind = ERR_NONE};
    struct config *config = read_inputs("^a, b_out ,^c$", &err);

    (void)state;
    assert_non_null(config);
    assert_int_equal(config->input_topics.count, 1);
    assert_int_equal(config->input_named, 1);
    assert_int_equal(config->input_patterns.count, 2);
    assert_true(config_inputs_names(config, "b_out") && config_inputs_has(config, "b_out"));
    assert_true(!config_inputs_names(config, "a") && config_inputs_has(config, "a"));
    assert_false(config_inputs_has(config, "b"));
    assert_null(config_inputs_only(config));
    config_free(config);
    config = config_case_good("");
    assert_string_equal(config_inputs_only(config), "in");
    config_free(config);
}

static void what_can_t_work_with_a_pattern_is_refused(void **state)
{
    static const struct {
        const char *text;
        const char *words;
    } CASES[] = {
        {"^a(b", "'^a(b' isn't a regular expression: Unmatched ("},
        {"^a{1,2}", "can't contain a comma"},
        {"^a,^a", "twice"},
        {"shop.*", "'shop.*' isn't a topic's name. A pattern begins with ^"},
        {"a\ninput.topics.exclude = b", "input.topics has none"},
        {"^a\ninput.topics.exclude = ^[", "input.topics.exclude = ^["},
        {"^a\ngroup.share = true\ndelivery.mode = transactional\nauto.offset.reset = latest",
         "auto.offset.reset must be earliest"},
        {"^a\noutput.topic = {topic}", "would read what it writes"},
        {"^a\nerror.topic = {topic}", "would read what it writes"},
        {"^a\ntopics.refresh.interval.ms = 10", "topics.refresh.interval.ms"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(CASES) / sizeof(CASES[0]); i++) {
        struct err err = {.kind = ERR_NONE};

        assert_null(read_inputs(CASES[i].text, &err));
        assert_int_equal(err.kind, ERR_SETTINGS);
        if (strstr(err.text, CASES[i].words) == NULL) {
            fail_msg("'%s': no '%s' in: %s", CASES[i].text, CASES[i].words, err.text);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_pattern_chooses_topics_and_leaves_some_out),
        cmocka_unit_test(a_name_alone_rules_out_only_an_output_that_the_settings_spell_out),
        cmocka_unit_test(a_topic_whose_output_would_have_too_long_a_name_is_left_out),
        cmocka_unit_test(named_topics_stand_beside_patterns),
        cmocka_unit_test(what_can_t_work_with_a_pattern_is_refused),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
