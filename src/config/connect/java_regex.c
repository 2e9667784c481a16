/* Java takes the first match in the order of its choices, and POSIX the longest. RegexRouter even
 * searches again after it has matched the whole name, so it may replace only the beginning: with
 * (a|ab), the topic ab keeps its b.
 *
 * Both agree on a sequence of greedily repeated characters, and of choices among words of which
 * none contains another. For of any two such matches, the later end of each item gives a match
 * again, and both find the match in which all items end last. Anything else is in doubt. */
#include "config/connect/java_regex.h"

#include "base/mem.h"
#include "base/pattern.h"
#include "base/strbuf.h"

#include <assert.h>
#include <ctype.h>
#include <string.h>

/* Copies the brackets at *at, and moves behind them. POSIX knows no escapes in them, so a hyphen
 * goes last. */
static bool brackets_copy(const char **at, struct buffer *posix)
{
    const char *next = *at + 1 + ((*at)[1] == '^');
    bool has_hyphen = false;

    strbuf_add(posix, "%.*s", (int)(next - *at), *at);
    do {
        int size = 1;

        if (next[0] == '\\' && strspn(next + 1, "dw") > 0) {
            size = 2;
        } else {
            next += next[0] == '\\' && strspn(next + 1, "._-") > 0;
            if (strchr("[]\\", *next) != NULL || strncmp(next, "&&", 2) == 0) {
                return false;
            }
            size = next[1] == '-' && next[2] != ']' ? 3 : 1;
        }
        if ((size == 3 && (*next == '-' || strchr("[\\", next[2]) != NULL)) ||
            (has_hyphen && *next == '^')) {
            return false;
        }
        has_hyphen |= *next == '-';
        strbuf_add(posix, "%.*s", *next == '-' ? 0 : size, next);
        next += size;
    } while (*next != ']');
    strbuf_add(posix, "%s]", has_hyphen ? "-" : "");
    *at = next + 1;
    return true;
}

/* True: the alternatives from `at` to the end of their group are words, and none has another. */
static bool choice_is_clear(const char *at)
{
    struct strlist words = {0};
    bool is_clear;

    do {
        struct buffer word = {0};

        for (; isalnum((unsigned char)*at) || strspn(at, "_-") > 0 || strncmp(at, "\\.", 2) == 0;
             at++) {
            at += *at == '\\';
            strbuf_add(&word, "%c", *at);
        }
        strlist_add(&words, strbuf_take(&word));
        is_clear = *at == ')' || *at == '\0';
    } while (*at++ == '|');
    for (size_t i = 0; is_clear && i < words.count; i++) {
        for (size_t j = 0; is_clear && j < words.count; j++) {
            is_clear = i == j || strstr(words.items[i], words.items[j]) == NULL;
        }
    }
    strlist_deinit(&words);
    return is_clear;
}

/* Notes the group whose parenthesis is before `at`, and returns where its content begins. */
static const char *group_open(struct java_regex *regex, const char *at, int number)
{
    const char *name_end =
        strncmp(at, "?<", 2) == 0 && isalpha((unsigned char)at[2]) ? strchr(at, '>') : NULL;

    if (strncmp(at, "?:", 2) == 0) {
        return at + 2;
    }
    regex->numbers[regex->names.count] = number;
    strlist_add(&regex->names, name_end == NULL
                                   ? mem_text("")
                                   : mem_print("%.*s", (int)(name_end - at - 2), at + 2));
    return name_end == NULL ? at : name_end + 1;
}

bool java_regex_init(struct java_regex *regex, const char *java)
{
    const char *contents[JAVA_GROUPS_MAX] = {java}; /* of the groups that are open */
    struct buffer posix = {0};
    int opened = 0;
    int depth = 0;
    bool ok = true;
    regex_t compiled;

    *regex = (struct java_regex){0};
    strlist_add(&regex->names, mem_text(""));
    for (const char *at = java; ok && *at != '\0';) {
        if (*at == '[') {
            ok = brackets_copy(&at, &posix);
            continue;
        }

        const char letter = *at++;

        strbuf_add(&posix, "%c", letter);
        if (letter == '\\') {
            ok = strspn(at, "dDwWS._-") > 0;
            strbuf_add(&posix, "%.1s", at++);
        } else if (letter == '(') {
            ok = ++opened < JAVA_GROUPS_MAX;
            if (ok) {
                at = contents[++depth] = group_open(regex, at, opened);
            }
        } else if (letter == ')') {
            ok = depth-- > 0;
            if (strspn(at, "*+?{") > 0) {
                regex->doubt = "Java may end an optional or repeated group elsewhere than the job";
            }
        } else if (letter == '|' && regex->doubt == NULL && !choice_is_clear(contents[depth])) {
            regex->doubt = "Java takes the first alternative that fits, and the job the longest";
        } else if (strchr("*+?}", letter) != NULL) {
            regex->is_lazy |= *at == '?';
            at += *at == '?';
            ok = strspn(at, "*+?{") == 0; /* possessive */
        }
    }
    regex->posix = strbuf_take(&posix);
    ok = ok && pattern_compile(regex->posix, 0, &compiled, NULL) == 0;
    if (ok) {
        regfree(&compiled);
    }
    return ok;
}

void java_regex_deinit(struct java_regex *regex)
{
    free(regex->posix);
    strlist_deinit(&regex->names);
}

bool java_regex_read_reference(const struct java_regex *regex, const char **at, int *number_out)
{
    const size_t count = regex->names.count;
    const char *next = *at + 1;
    size_t group = count;

    if (isdigit((unsigned char)*next)) {
        group = (size_t)(*next++ - '0');
        while (isdigit((unsigned char)*next) && 10 * group + (size_t)(*next - '0') < count) {
            group = 10 * group + (size_t)(*next++ - '0');
        }
    }
    for (size_t i = 1; (*at)[1] == '{' && group == count && i < count; i++) {
        const size_t size = strlen(regex->names.items[i]);

        if (size > 0 && strncmp(next + 1, regex->names.items[i], size) == 0 &&
            next[size + 1] == '}') {
            group = i;
            next += size + 2;
        }
    }
    if (group >= count) {
        return false;
    }
    assert(group < JAVA_GROUPS_MAX);
    *at = next;
    *number_out = regex->numbers[group];
    return true;
}
