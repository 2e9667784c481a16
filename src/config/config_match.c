#include "config/config_match.h"

#include "base/count.h"
#include "base/mem.h"
#include "base/pattern.h"
#include "base/strbuf.h"
#include "base/text.h"
#include "config/config_mapping.h"
#include "config/config_table.h"
#include "protocol/batch.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

int config_match_placeholder(const char *text)
{
    return text[0] == '{' && text[1] >= '1' && text[1] <= '9' && text[2] == '}' ? text[1] - '0' : 0;
}

int config_match_last_placeholder(const char *pattern)
{
    int last = 0;

    for (const char *at = pattern; *at != '\0'; at++) {
        if (config_match_placeholder(at) > last) {
            last = config_match_placeholder(at);
        }
    }
    return last;
}

/* The text of a group, for the caller to free; group 0 is the whole name. "" = the group is no part
 * of the match. NULL = the topic doesn't match. */
static char *match_group(const char *match, const char *topic, int group)
{
    /* regcomp is slow, and the mapping asks for a topic's table with each entry of its lists. */
    static thread_local struct {
        char match[MATCH_BYTES_MAX + 1], topic[TOPIC_NAME_MAX + 1];
        regmatch_t groups[MATCH_GROUP_MAX + 1];
        bool matches;
    } last;

    assert(group <= MATCH_GROUP_MAX);
    if (strlen(match) > MATCH_BYTES_MAX || strlen(topic) > TOPIC_NAME_MAX) {
        return NULL;
    }
    if (strcmp(match, last.match) != 0 || strcmp(topic, last.topic) != 0) {
        regex_t regex;

        if (pattern_compile(match, 0, &regex, NULL) != 0) {
            return NULL;
        }
        /* POSIX finds the longest match, so the expression needs no anchors. */
        last.matches = regexec(&regex, topic, COUNT(last.groups), last.groups, 0) == 0 &&
                       last.groups[0].rm_so == 0 && topic[last.groups[0].rm_eo] == '\0';
        regfree(&regex);
        snprintf(last.match, sizeof(last.match), "%s", match);
        snprintf(last.topic, sizeof(last.topic), "%s", topic);
    }
    if (!last.matches) {
        return NULL;
    }

    const regmatch_t found = last.groups[group];

    return found.rm_so < 0 ? mem_text("")
                           : mem_print("%.*s", found.rm_eo - found.rm_so, topic + found.rm_so);
}

/* Refuses what POSIX would accept, but with another meaning than people expect. */
static bool match_count_groups(const char *match, size_t *count_out, struct err *err)
{
    char why[TEXT_SHOWN_SIZE];
    const char *odd;
    regex_t regex;

    for (const char *at = match; *at != '\0'; at++) {
        if (strchr("(*+?}", at[0]) != NULL && strspn(at + 1, "?+") > 0) {
            return err_set(
                err, ERR_SETTINGS, 0,
                "'%.2s' isn't supported in a POSIX regular expression. Write a group as (abc), not "
                "as (?:abc). To match the text up to the next dot, write [^.]* instead of .*?",
                at);
        }
    }

    const int code = pattern_compile(match, 0, &regex, &odd);

    if (code != 0) {
        pattern_error(code, &regex, why, sizeof(why));
        return err_set(err, ERR_SETTINGS, 0, "%s%s",
                       code == REG_ESIZE ? "" : "it isn't a regular expression: ", why);
    }
    *count_out = regex.re_nsub;
    regfree(&regex);
    return odd == NULL || err_set(err, ERR_SETTINGS, 0,
                                  "'%.2s' isn't supported at this place in the regular expression. "
                                  "In brackets, write a dot without a backslash, and a hyphen last",
                                  odd);
}

bool config_match_check(const struct config *config, struct err *err)
{
    const char *match = config->table.match;
    const int last =
        config->output_table == NULL ? 0 : config_match_last_placeholder(config->output_table);
    size_t count = 0;

    if (match != NULL && config->output_table == NULL) {
        return err_set(err, ERR_SETTINGS, 0, "%s: output.table.match needs output.table",
                       config_row_origin(config, "output.table.match"));
    }
    if (match != NULL && !match_count_groups(match, &count, err)) {
        return err_wrap(err, "%s: output.table.match",
                        config_row_origin(config, "output.table.match"));
    }
    return (size_t)last <= count ||
           err_set(err, ERR_SETTINGS, 0,
                   "%s: {%d} in output.table needs a group of that number in output.table.match",
                   config_row_origin(config, "output.table"), last);
}

char *config_match_fill(const char *match, const char *pattern, enum table_names_setting names,
                        const char *topic)
{
    struct buffer filled = {0};

    for (const char *at = pattern; *at != '\0'; at++) {
        const int number = config_match_placeholder(at);
        char *group = match_group(match, topic, number);

        if (group != NULL && number != 0) {
            char *spelled = config_mapping_name(names, group);

            for (const char *letter = spelled; *letter != '\0'; letter++) {
                strbuf_add(&filled, "%c", *letter == '.' ? '_' : *letter);
            }
            free(spelled);
            at += 2;
        } else if (group != NULL && (*at != '.' || filled.size > 0)) { /* no empty schema */
            strbuf_add(&filled, "%c", *at);
        }
        free(group);
    }
    if (filled.size > 0 && strbuf_text(&filled)[filled.size - 1] != '.') {
        return strbuf_take(&filled);
    }
    free(filled.at);

    /* The topic doesn't match, or its groups leave no name. A schema that is spelled out stays. */
    const size_t size = strcspn(pattern, ".{");

    return mem_print("%.*s{topic}", pattern[size] == '.' ? (int)size + 1 : 0, pattern);
}
