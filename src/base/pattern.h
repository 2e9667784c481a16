/* Regular expressions: POSIX's extended ones, with \d and [\w]. Any thread. */
#ifndef PATTERN_H
#define PATTERN_H

#include <regex.h>

/* As regcomp. *odd_out: the last backslash that POSIX doesn't read as Perl does, or
 * that refers back to a group; NULL = there is none. `odd_out` may be NULL. */
int pattern_compile(const char *pattern, int flags, regex_t *regex_out, const char **odd_out);

#endif
