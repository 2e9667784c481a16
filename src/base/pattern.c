#include "base/pattern.h"

#include "base/mem.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

/* What a class as \d stands for; NULL = POSIX knows it, or it is none. */
static const char *posix_class(const char *at, bool in_brackets)
{
    if (at[0] != '\\') {
        return NULL;
    }
    switch (at[1]) {
    case 'd':
        return in_brackets ? "0-9" : "[0-9]";
    case 'D':
        return in_brackets ? NULL : "[^0-9]";
    case 'w':
        return in_brackets ? "[:alnum:]_" : NULL;
    default:
        return NULL;
    }
}

/* `next`: what follows a backslash that posix_class doesn't know. */
static bool escape_is_odd(char next, bool in_brackets)
{
    if (in_brackets) {
        return next != '\\';
    }
    if (isalnum((unsigned char)next)) {
        return strchr("wWsSbB", next) == NULL;
    }
    return strchr("<>`'", next) != NULL; /* anchors of glibc */
}

/* People write \d for a digit and [\w-] for a letter, as nearly everywhere. For POSIX the first is
 * the letter d, and the second a backslash or a w. */
int pattern_compile(const char *pattern, int flags, regex_t *regex_out, const char **odd_out)
{
    char *posix = mem_zero(strlen(pattern) * strlen("[:alnum:]_") + 1);
    const char *bracket = NULL; /* behind the one that is open */
    const char *odd = NULL;
    char *to = posix;
    int code;

    for (const char *at = pattern; *at != '\0';) {
        const char *class = posix_class(at, bracket != NULL);
        size_t size = *at == '\\' && at[1] != '\0' && (class != NULL || bracket == NULL) ? 2 : 1;

        if (*at == '\\' && class == NULL && escape_is_odd(at[1], bracket != NULL) &&
            (bracket == NULL || at[-1] != '\\')) {
            odd = at;
        }
        if (bracket == NULL && *at == '[') {
            bracket = at + 1 + (at[1] == '^');
        } else if (bracket != NULL && at > bracket && *at == ']') {
            bracket = NULL;
        } else if (bracket != NULL && strncmp(at, "[:", 2) == 0 && strstr(at, ":]") != NULL) {
            size = (size_t)(strstr(at, ":]") + 2 - at);
        }
        to = class != NULL ? stpcpy(to, class) : mempcpy(to, at, size);
        at += size;
    }
    if (odd_out != NULL) {
        *odd_out = odd;
    }
    code = regcomp(regex_out, posix, REG_EXTENDED | flags);
    free(posix);
    return code;
}
