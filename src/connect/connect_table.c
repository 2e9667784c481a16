/* Regular expressions aren't analysed, but run: each topic gets its table as in the sink. Parts of
 * the first table's name then become placeholders, until the result is right for all topics. */
#include "connect/connect_table.h"

#include "base/mem.h"
#include "base/strbuf.h"
#include "base/pattern.h"
#include "config/config_list.h"

#include <ctype.h>
#include <string.h>

enum { GROUPS_MAX = 32 };

/* `groups`: for each of Java's groups, its number in the result, where (?:…) counts, too. */
static char *regex_translate(const char *java, int groups[GROUPS_MAX], regex_t *regex_out)
{
    struct buffer posix = {0};
    int opened = 1;
    int captured = 0;
    bool ok = true;

    groups[0] = 1;
    strbuf_add(&posix, "^(");
    for (const char *at = java; ok && *at != '\0'; at++) {
        strbuf_add(&posix, "%c", *at);
        if (*at == '\\') {
            at++;
            ok = *at != '\0' && strchr("dw._-", *at) != NULL;
            strbuf_add(&posix, "%c", *at);
        } else if (*at != '(') {
            ok = strchr("*+?}", *at) == NULL || strspn(at + 1, "*+?{") == 0; /* not greedy */
        } else if (++opened == GROUPS_MAX) {
            ok = false;
        } else if (strncmp(at, "(?:", 3) == 0) {
            at += 2;
        } else {
            groups[++captured] = opened;
        }
    }
    strbuf_add(&posix, ")$");
    /* In brackets, POSIX takes \-_ for a range, and knows no &&. */
    for (const char *at = java; ok && (at = strstr(at, "\\-")) != NULL; at++) {
        ok = at[2] == ']' || at[strcspn(at, "[]")] != ']';
    }
    if (!ok || strstr(java, "&&") != NULL || pattern_compile(posix.at, 0, regex_out, NULL) != 0) {
        free(posix.at);
        return NULL;
    }
    return strbuf_take(&posix);
}

char *connect_table_regex(const char *java)
{
    int groups[GROUPS_MAX];
    regex_t regex;
    char *posix = regex_translate(java, groups, &regex);

    if (posix != NULL) {
        regfree(&regex);
    }
    return posix;
}

/* Renames the topic as RegexRouter does. A sample that doesn't match tells nothing of real ones. */
static bool router_apply(const char *java, const char *replacement, bool is_sample, char **topic)
{
    int groups[GROUPS_MAX] = {0};
    regmatch_t found[GROUPS_MAX];
    regex_t regex;
    struct buffer routed = {0};
    char *posix = regex_translate(java, groups, &regex);

    if (posix == NULL) {
        return false;
    }

    const bool matches = regexec(&regex, *topic, GROUPS_MAX, found, 0) == 0;

    regfree(&regex);
    free(posix);
    if (!matches) {
        return !is_sample;
    }
    for (const char *at = replacement; *at != '\0'; at++) {
        if (*at == '$' && isdigit((unsigned char)at[1]) && groups[at[1] - '0'] != 0) {
            const regmatch_t group = found[groups[*++at - '0']];

            if (group.rm_so >= 0) {
                strbuf_add(&routed, "%.*s", group.rm_eo - group.rm_so, *topic + group.rm_so);
            }
        } else if (*at != '\\') {
            strbuf_add(&routed, "%c", *at);
        }
    }
    free(*topic);
    *topic = strbuf_take(&routed);
    return config_topic_is_valid(*topic);
}

void connect_table_samples(const struct connect_table *table, const char *regex,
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

/* Takes `name`, and returns it with each `old` replaced. */
static char *name_replace(char *name, const char *old, const char *new)
{
    struct buffer result = {0};
    const char *at = name;

    for (const char *found; *old != '\0' && (found = strstr(at, old)) != NULL;) {
        strbuf_add(&result, "%.*s%s", (int)(found - at), at, new);
        at = found + strlen(old);
    }
    strbuf_add(&result, "%s", at);
    free(name);
    return strbuf_take(&result);
}

char *connect_table_name(const struct connect_table *table, const char *topic, const char *routed)
{
    char *flat = name_replace(mem_text(routed), ".", table->replaces_dots ? "_" : ".");
    char *format = name_replace(mem_text(table->format), "${topic}", flat);

    format = name_replace(format, "${source.schema}", "{schema}");
    format = name_replace(format, "${source.table}", "{table}");

    char *name = config_table_name(format, topic);
    const char *dot = strchr(name, '.');

    if (dot != NULL && strchr(dot + 1, '.') != NULL) { /* the first of three is the database */
        memmove(name, dot + 1, strlen(dot + 1) + 1);
    }
    free(format);
    free(flat);
    return name;
}

/* What the job makes of a pattern. A dot that stays in {topic} separates no schema: '?' marks
 * it. */
static char *pattern_fill(const struct connect_table *table, const char *pattern, const char *topic)
{
    char *flat = name_replace(mem_text(topic), ".", table->is_lower ? "_" : "?");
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

char *connect_table_pattern(const struct connect_table *table, const struct strlist *topics,
                            bool are_samples)
{
    static const char *const PLACEHOLDERS[] = {
        "", "{topic}", "{schema}.{table}", "{schema}_{table}", "{table}", NULL};
    struct strlist names = {0};
    char *pattern = NULL;
    bool ok = true;

    for (size_t i = 0; ok && i < topics->count; i++) {
        char *routed = mem_text(topics->items[i]);

        ok = config_topic_is_valid(routed);
        for (size_t r = 0; ok && r < table->routers.count; r += 2) {
            ok = router_apply(table->routers.items[r], table->routers.items[r + 1], are_samples,
                              &routed);
        }

        char *name = connect_table_name(table, topics->items[i], routed);

        ok = ok && config_topic_is_valid(name) && strchr(name, '.') == strrchr(name, '.');
        strlist_add(&names, name);
        free(routed);
    }
    for (size_t i = 0; ok && names.count > 0 && pattern == NULL && PLACEHOLDERS[i] != NULL; i++) {
        pattern = pattern_find(table, PLACEHOLDERS[i], topics, &names);
    }
    strlist_deinit(&names);
    return pattern;
}
