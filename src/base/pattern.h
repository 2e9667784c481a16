/* Regular expressions: POSIX's extended ones, with \d and [\w]. Any thread. */
#ifndef PATTERN_H
#define PATTERN_H

#include <regex.h>

/* As regcomp. *odd_out: the last backslash that POSIX doesn't read as Perl does, or
 * that refers back to a group; NULL = there is none. `odd_out` may be NULL. REG_ESIZE: the pattern
 * is past a limit. */
int pattern_compile(const char *pattern, int flags, regex_t *regex_out, const char **odd_out);

/* As regerror. For REG_ESIZE, the text points to the limits. */
void pattern_error(int code, const regex_t *regex, char *text_out, size_t size);

#endif
