/* Java's regular expressions as those of base/pattern.h. The two are equal only for topics' names,
 * which have no other characters than ASCII's letters, digits, '.', '_' and '-'. Any thread. */
#ifndef JAVA_REGEX_H
#define JAVA_REGEX_H

#include "base/strlist.h"

enum { JAVA_GROUPS_MAX = 32 };

struct java_regex {
    char *posix;                  /* matches the same whole names */
    struct strlist names;         /* of each of Java's groups, from group 0 on; "" = it has none */
    int numbers[JAVA_GROUPS_MAX]; /* of these groups in `posix`, where (?:…) counts, too */
    bool is_lazy;                 /* it has a lazy quantifier, which is greedy in `posix` */
    const char *doubt; /* why RegexRouter may get other groups than POSIX; NULL = it never does */
};

/* False: POSIX has no such expression. Call java_regex_deinit in either case. */
bool java_regex_init(struct java_regex *regex, const char *java);
void java_regex_deinit(struct java_regex *regex);

/* Reads $N or ${NAME} of a replacement at *at, and moves behind it. *number_out: the group in
 * `posix`. False: there is no such group. */
bool java_regex_read_reference(const struct java_regex *regex, const char **at, int *number_out);

#endif
