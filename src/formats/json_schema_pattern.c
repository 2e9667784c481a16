/* JSON Schema's keyword `pattern`, by the regular expressions of POSIX. */
#include "formats/json_schema_files.h"

#include "base/mem.h"
#include "base/pattern.h"

#include <assert.h>
#include <ctype.h>
#include <locale.h>
#include <regex.h>
#include <stdlib.h>
#include <string.h>

/* A pattern is compiled when the first value needs it. */
struct json_pattern {
    yyjson_val *text;
    bool is_compiled; /* false: POSIX can't express it */
    regex_t regex;
    struct json_pattern *next;
};

void json_patterns_free(struct json_pattern *first)
{
    for (struct json_pattern *pattern = first, *next; pattern != NULL; pattern = next) {
        next = pattern->next;
        if (pattern->is_compiled) {
            regfree(&pattern->regex);
        }
        free(pattern);
    }
}

/* JavaScript's patterns have groups as (?:…), and escapes in brackets, as in [a\-\.]. POSIX needs
 * neither, and takes a hyphen at the brackets' end. The caller frees the result. */
static char *pattern_for_posix(const char *at)
{
    char *posix = mem_zero(strlen(at) * strlen("[:space:]") + 1);
    bool in_brackets = false;
    bool has_hyphen = false;

    for (char *to = posix; *at != '\0'; at++) {
        const bool is_escape = at[0] == '\\' && at[1] != '\0';

        if (is_escape && in_brackets && at[1] == 's') {
            to = stpcpy(to, "[:space:]");
        } else if (is_escape && in_brackets && at[1] == '-') {
            has_hyphen = true;
        } else if (is_escape && in_brackets && ispunct((unsigned char)at[1]) &&
                   strchr("\\[]^", at[1]) == NULL) {
            *to++ = at[1];
        } else if (is_escape) {
            to = mempcpy(to, at, 2);
        } else if (in_brackets && *at == ']') {
            to = stpcpy(to, has_hyphen ? "-]" : "]");
            in_brackets = has_hyphen = false;
        } else {
            in_brackets |= *at == '[';
            *to++ = *at;
            at += !in_brackets && strncmp(at, "(?:", 3) == 0 ? 2 : 0;
        }
        at += is_escape ? 1 : 0;
    }
    return posix;
}

/* NULL: POSIX can't express it. */
static const regex_t *pattern_regex(struct json_schema *schema, yyjson_val *text)
{
    struct json_pattern *pattern = schema->patterns;

    while (pattern != NULL && pattern->text != text) {
        pattern = pattern->next;
    }
    if (pattern == NULL) {
        assert(yyjson_is_str(text));
        char *posix = pattern_for_posix(yyjson_get_str(text));
        const char *odd;

        pattern = mem_zero(sizeof(*pattern));
        *pattern = (struct json_pattern){.text = text, .next = schema->patterns};
        schema->patterns = pattern;
        if (pattern_compile(posix, REG_NOSUB, &pattern->regex, &odd) == 0) {
            pattern->is_compiled = odd == NULL;
            if (odd != NULL) {
                regfree(&pattern->regex);
            }
        }
        free(posix);
    }
    return pattern->is_compiled ? &pattern->regex : NULL;
}

bool json_pattern_match(struct json_schema *schema, yyjson_val *pattern, yyjson_val *value,
                        bool *matches_out)
{
    static thread_local locale_t utf8; /* in the program's locale, a dot would match one byte */
    regmatch_t whole = {.rm_eo = (regoff_t)yyjson_get_len(value)};
    const regex_t *regex;
    locale_t before;

    utf8 = utf8 != NULL ? utf8 : newlocale(LC_CTYPE_MASK, "C.UTF-8", NULL);
    if (utf8 == NULL || !yyjson_is_str(pattern)) {
        return false;
    }
    before = uselocale(utf8);
    regex = pattern_regex(schema, pattern);
    *matches_out =
        regex != NULL && regexec(regex, yyjson_get_str(value), 1, &whole, REG_STARTEND) == 0;
    uselocale(before);
    return regex != NULL;
}
