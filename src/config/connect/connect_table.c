/* A sink's routers and its table.name.format become output.table in one of two ways.
 *
 * A router's expression becomes output.table.match, which holds for all topics. Or each topic gets
 * its table as in the sink, and parts of the first table's name become placeholders, until the
 * result is right for all of them. That is exact for a list of topics, and simpler to read.
 *
 * No setting is exact for topics.regex with several routers, or if Confluent's sink takes a schema
 * from a group or from a topic that the router misses. The second way then uses made-up topics, and
 * a remark shows one. */
#include "config/connect/connect_table.h"

#include "base/mem.h"
#include "base/pattern.h"
#include "base/strbuf.h"
#include "config/config_list.h"
#include "config/config_match.h"
#include "config/connect/java_regex.h"

#include <ctype.h>
#include <string.h>

/* ---- the sink's names ---- */

char *connect_table_regex(const char *java)
{
    struct java_regex regex;
    char *posix = java_regex_init(&regex, java) ? mem_print("^(%s)$", regex.posix) : NULL;

    java_regex_deinit(&regex);
    return posix;
}

/* The replacement with the topic's groups, or with {1} to {9} if `topic` is NULL. The caller frees
 * it. NULL = a group is missing. */
static char *replacement_fill(const struct java_regex *regex, const char *replacement,
                              const char *topic, const regmatch_t *groups)
{
    struct buffer routed = {0};

    for (const char *at = replacement; *at != '\0';) {
        int number = 0;

        if (*at != '$') {
            at += at[0] == '\\' && at[1] != '\0';
            strbuf_add(&routed, "%c", *at++);
        } else if (!java_regex_read_reference(regex, &at, &number) ||
                   (topic == NULL && number > MATCH_GROUP_MAX)) {
            free(routed.at);
            return NULL;
        } else if (topic == NULL) {
            strbuf_add(&routed, "{%d}", number);
        } else if (groups[number].rm_so >= 0) {
            strbuf_add(&routed, "%.*s", groups[number].rm_eo - groups[number].rm_so,
                       topic + groups[number].rm_so);
        }
    }
    return strbuf_take(&routed);
}

/* Renames the topic as RegexRouter does. False: it can't, or the topic must match and doesn't. */
static bool router_apply(const char *java, const char *replacement, bool must_match, char **topic)
{
    regmatch_t groups[JAVA_GROUPS_MAX];
    struct java_regex regex;
    regex_t compiled;
    bool ok = false;

    if (java_regex_init(&regex, java) && pattern_compile(regex.posix, 0, &compiled, NULL) == 0) {
        const bool matches = regexec(&compiled, *topic, JAVA_GROUPS_MAX, groups, 0) == 0 &&
                             groups[0].rm_so == 0 && (*topic)[groups[0].rm_eo] == '\0';
        char *routed = matches ? replacement_fill(&regex, replacement, *topic, groups) : NULL;

        ok = !matches && !must_match;
        if (routed != NULL) {
            free(*topic);
            *topic = routed;
            ok = config_topic_is_valid(routed);
        }
        regfree(&compiled);
    }
    java_regex_deinit(&regex);
    return ok;
}

/* Adds two made-up topics that stand for those of topics.regex. The first one is for people. */
static void samples_add(const struct connect_table *table, const char *regex,
                        struct strlist *topics)
{
    static const char *const PARTS[][3] = {{"PREFIX.SCHEMA.TABLE", "SCHEMA.TABLE", "TABLE"},
                                           {"p_1.s_2.t_3", "s_2.t_3", "t_3"}};
    struct buffer start = {0}; /* of all topics */
    int depth = 0;
    int dots = 0;
    bool has_start = true;

    for (const char *at = regex; *at != '\0'; at++) {
        depth += (*at == '(') - (*at == ')');
        has_start = has_start && (*at != '|' || depth > 0);
    }
    for (const char *at = regex + (*regex == '^'); has_start && *at != '\0';) {
        const bool is_bracket = strncmp(at, "[.]", 3) == 0;
        const bool is_escape = strncmp(at, "\\.", 2) == 0;
        const char letter = at[is_bracket || is_escape];

        at += 1 + is_escape + 2 * is_bracket;
        if (letter == '.' && *at == '*' && !is_escape && dots == 1 &&
            isalnum((unsigned char)at[-2])) {
            strbuf_add(&start, "."); /* people write shop.public.* for shop\.public\..* */
            dots++;
        }
        if (strspn(at, "*+?{") > 0 ||
            (!isalnum((unsigned char)letter) && strchr("._-", letter) == NULL)) {
            break;
        }
        strbuf_add(&start, "%c", letter);
        dots += letter == '.';
    }

    /* With a sign of dots, the topics are taken for Debezium's, which have three parts. */
    const char *router = table->routers.count > 0 ? table->routers.items[0] : "";
    const bool has_parts = dots > 0 || strstr(regex, "\\.") != NULL ||
                           strstr(router, "\\.") != NULL || strstr(router, ".]") != NULL ||
                           table->replaces_dots;

    for (int i = 0; i < 2; i++) {
        strlist_add(topics, mem_print("%s%s", strbuf_text(&start),
                                      PARTS[i][has_parts && dots < 2 ? dots : 2]));
    }
    free(start.at);
}

/* table.name.format for this value of ${topic}, with our placeholders for the source's names. */
static char *format_fill(const struct connect_table *table, const char *routed)
{
    char *flat = strbuf_replace(mem_text(routed), ".", table->replaces_dots ? "_" : ".");
    char *name = strbuf_replace(mem_text(table->format), "${topic}", flat);

    name = strbuf_replace(name, "${source.schema}", "{schema}");
    name = strbuf_replace(name, "${source.table}", "{table}");

    const char *dot = strchr(name, '.');

    if (dot != NULL && strchr(dot + 1, '.') != NULL) { /* the first of three is the database */
        memmove(name, dot + 1, strlen(dot + 1) + 1);
    }
    free(flat);
    return name;
}

char *connect_table_name(const struct connect_table *table, const char *topic, const char *routed)
{
    char *format = format_fill(table, routed);
    char *name = config_table_name(format, topic);

    free(format);
    return name;
}

/* The sink's table for a topic, which the caller frees; NULL = it has none. */
static char *topic_table(const struct connect_table *table, const char *topic, bool must_match)
{
    char *routed = mem_text(topic);
    bool ok = config_topic_is_valid(routed);

    for (size_t i = 0; ok && i < table->routers.count; i += 2) {
        ok =
            router_apply(table->routers.items[i], table->routers.items[i + 1], must_match, &routed);
    }

    char *name = connect_table_name(table, topic, routed);

    free(routed);
    if (!ok || !config_topic_is_valid(name) || strchr(name, '.') != strrchr(name, '.')) {
        free(name);
        return NULL;
    }
    return name;
}

/* ---- placeholders ---- */

/* What the job makes of a pattern. A dot that stays in {topic} separates no schema: '?' marks
 * it. */
static char *pattern_fill(const struct connect_table *table, const char *pattern, const char *topic)
{
    char *flat = strbuf_replace(mem_text(topic), ".", table->is_lower ? "_" : "?");
    char *half = config_topic_name(pattern, flat);
    char *name = config_table_name(half, topic);

    free(half);
    free(flat);
    return name;
}

/* Puts `placeholders` into the first of the names, at each place in turn where they could stand. */
static char *pattern_find(const struct connect_table *table, const char *placeholders,
                          const struct strlist *topics, const struct strlist *names)
{
    const char *first = names->items[0];
    char *part = pattern_fill(table, placeholders, topics->items[0]);
    char *pattern = NULL;

    for (const char *at = first; pattern == NULL && *at != '\0'; at++) {
        if (strncmp(at, part, strlen(part)) == 0) {
            pattern =
                mem_print("%.*s%s%s", (int)(at - first), first, placeholders, at + strlen(part));
        }
        for (size_t i = 1; pattern != NULL && i < topics->count; i++) {
            char *name = pattern_fill(table, pattern, topics->items[i]);

            if (strcmp(name, names->items[i]) != 0) {
                free(pattern);
                pattern = NULL;
            }
            free(name);
        }
    }
    free(part);
    return pattern;
}

/* The output.table that is right for all these topics; NULL = none was found. A sample that a
 * router doesn't match tells nothing of real topics. */
static char *pattern_of_topics(const struct connect_table *table, const struct strlist *topics,
                               bool are_samples)
{
    static const char *const PLACEHOLDERS[] = {
        "", "{topic}", "{schema}.{table}", "{schema}_{table}", "{table}", NULL};
    struct strlist names = {0};
    char *pattern = NULL;
    bool ok = topics->count > 0;
    bool shares = false; /* a job refuses placeholders that give two topics one table */

    for (size_t i = 0; ok && i < topics->count; i++) {
        char *name = topic_table(table, topics->items[i], are_samples);

        ok = name != NULL;
        if (ok) {
            shares = shares || (table->routers.count == 2 && strlist_has(&names, name));
            strlist_add(&names, name);
        }
    }
    for (size_t i = 0; ok && pattern == NULL && PLACEHOLDERS[i] != NULL; i++) {
        pattern = pattern_find(table, PLACEHOLDERS[i], topics, &names);
        ok = !shares;
    }
    strlist_deinit(&names);
    return pattern;
}

/* The output.table that is right for any topic without a router's help; NULL = there is none. */
static char *pattern_of_format(const struct connect_table *table)
{
    if (strstr(table->format, "${topic}") == NULL ||
        (table->routers.count == 0 && table->replaces_dots && table->is_lower)) {
        return format_fill(table, "{topic}");
    }
    if (table->routers.count == 0 && !table->replaces_dots &&
        strcmp(table->format, "${topic}") == 0) {
        return mem_text("{schema}.{table}");
    }
    return NULL;
}

/* ---- output.table.match ---- */

/* True: the job gives the topic the sink's table. */
static bool route_fits(const struct connect_table *table, const struct connect_route *route,
                       const char *topic)
{
    char *pattern = config_match_fill(route->match, route->pattern, TABLE_NAMES_EXACT, topic);
    char *ours = pattern_fill(table, pattern, topic);
    char *theirs = topic_table(table, topic, false);
    const bool fits = theirs != NULL && strcmp(ours, theirs) == 0;

    free(theirs);
    free(ours);
    free(pattern);
    return fits;
}

/* Translates the only router. A sink without one is like (.*) with $1. */
static struct connect_route route_of_router(const struct connect_table *table)
{
    const bool has_router = table->routers.count > 0;
    const char *replacement = has_router ? table->routers.items[1] : "$1";
    const bool needs_whole = strstr(replacement, "$0") != NULL; /* there is no {0} */
    char *java =
        mem_print(needs_whole ? "(?:%s)" : "%s", has_router ? table->routers.items[0] : "(.*)");
    struct connect_route route = {0};
    struct java_regex regex;
    char *routed = NULL;

    if (java_regex_init(&regex, java) && table->routers.count <= 2) {
        regex.numbers[0] = 1;
        routed = replacement_fill(&regex, replacement, NULL, NULL);
    }
    if (routed != NULL) {
        route.pattern = format_fill(table, routed);
        route.match = mem_text(regex.posix);
    }
    java_regex_deinit(&regex);
    free(routed);
    free(java);
    return route;
}

/* Refuses the route if it is wrong for one of the topics. For samples, it remarks on the topics for
 * which it would be. */
static void route_judge(const struct connect_table *table, const struct strlist *topics,
                        bool are_samples, struct connect_route *route)
{
    struct buffer conditions = {0};

    for (size_t i = 0; i < topics->count; i++) {
        if (!route_fits(table, route, topics->items[i])) {
            route->is_refused = true;
            route->remark = mem_text(
                "the job gives a topic another table than the sink if output.table.match misses "
                "it, or if the sink takes a schema from a group; check that and output.table");
            return;
        }
    }

    const struct connect_table unrouted = {.format = table->format,
                                           .replaces_dots = table->replaces_dots,
                                           .is_lower = table->is_lower};
    const struct connect_route missing = {.pattern = route->pattern, .match = (char[]){"none"}};

    if (are_samples && table->routers.count > 0 && !route_fits(&unrouted, &missing, "a.b")) {
        strbuf_add(&conditions, "it matches each topic");
    }
    if (are_samples && !table->replaces_dots && config_match_last_placeholder(route->pattern) > 0) {
        strbuf_list(&conditions, ", and ", "the groups in output.table have no dot");
    }
    if (conditions.size > 0) {
        route->remark =
            mem_print("Check output.table.match: it is right if %s", strbuf_text(&conditions));
    }
    free(conditions.at);
}

/* ---- the choice ---- */

/* Why a router or the format has no translation; NULL = each has one. *doubt_out: as in struct
 * java_regex. */
static const char *routers_fault(const struct connect_table *table, const char **doubt_out)
{
    char *name = connect_table_name(table, "s.t", "t");
    const char *fault = config_topic_is_valid(name)
                            ? NULL
                            : "the job lacks a placeholder or a character of the table's name";

    free(name);
    *doubt_out = NULL;
    for (size_t i = 0; i < table->routers.count; i += 2) {
        struct java_regex regex;

        if (!java_regex_init(&regex, table->routers.items[i])) {
            fault =
                "the router's regex has another meaning in POSIX than in Java, or is invalid there";
        } else if (regex.is_lazy) {
            fault =
                "a lazy quantifier takes the shortest text, and the job's would take the longest";
        } else if (regex.doubt != NULL) {
            *doubt_out = regex.doubt;
        }
        java_regex_deinit(&regex);
    }
    return fault;
}

static bool regex_takes_topic(const char *java, const char *topic)
{
    char *routed = mem_text(topic);
    const bool matches = router_apply(java, "$0", true, &routed);

    free(routed);
    return matches;
}

/* True: for some topic of topics.regex, the pattern is right and the route is wrong. It tries the
 * sample with a hyphen, and with more and fewer parts, since the router may miss such topics. */
static bool pattern_beats_route(const struct connect_table *table, const char *pattern,
                                const struct connect_route *route, const char *regex,
                                const char *sample)
{
    const bool is_sample_taken = regex_takes_topic(regex, sample);
    char *topic = mem_print("%s-x.y.", sample);
    bool beats = false;

    for (size_t size = strlen(topic) - 1; !beats && size > 0; size--) {
        if (topic[size] != '.' && topic[size] != '-') {
            continue;
        }
        topic[size] = '\0';

        char *ours = pattern_fill(table, pattern, topic);
        char *theirs = topic_table(table, topic, false);

        beats = theirs != NULL && strcmp(ours, theirs) == 0 && !route_fits(table, route, topic) &&
                (!is_sample_taken || regex_takes_topic(regex, topic));
        free(theirs);
        free(ours);
    }
    free(topic);
    return beats;
}

static struct connect_route route_choose(const struct connect_table *table,
                                         const struct strlist *topics, const char *regex,
                                         const char *doubt)
{
    const bool are_samples = *regex != '\0';
    char *pattern = pattern_of_topics(table, topics, are_samples);
    struct connect_route route = route_of_router(table);

    if (route.match == NULL) {
        route.is_refused = true;
        route.remark = mem_text("the job has one router with nine groups, so it would fill other "
                                "tables; set output.table.match and output.table");
    } else if (doubt != NULL) {
        route.is_refused = true;
        route.remark =
            mem_print("%s; check that output.table.match gives the sink's tables", doubt);
    } else {
        route_judge(table, topics, are_samples, &route);
    }
    if (pattern == NULL ||
        (are_samples && !route.is_refused &&
         !pattern_beats_route(table, pattern, &route, regex, topics->items[1]))) {
        free(pattern);
        return route;
    }
    free(route.pattern);
    free(route.match);
    free(route.remark);
    route = (struct connect_route){.pattern = pattern};
    if (are_samples) {
        route.remark = mem_print(
            "Check output.table: it is meant for topics such as %s, with no further dot%s%s",
            topics->items[0], doubt != NULL ? ". " : "", doubt != NULL ? doubt : "");
    } else if (doubt != NULL) {
        route.remark = mem_print("Check output.table: %s", doubt);
    }
    return route;
}

struct connect_route connect_table_route(const struct connect_table *table,
                                         const struct strlist *topics, const char *regex)
{
    const char *doubt;
    const char *fault = routers_fault(table, &doubt);
    struct connect_route route = {.pattern = *regex != '\0' ? pattern_of_format(table) : NULL};
    struct strlist samples = {0};

    if (route.pattern != NULL) {
        return route;
    }
    if (fault != NULL) {
        route.is_refused = true;
        route.remark =
            mem_print("%s; set output.table, and output.table.match for a router", fault);
        return route;
    }
    if (*regex == '\0') {
        return route_choose(table, topics, regex, doubt);
    }
    samples_add(table, regex, &samples);
    route = route_choose(table, &samples, regex, doubt);
    strlist_deinit(&samples);
    return route;
}
