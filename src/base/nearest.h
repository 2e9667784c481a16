/* Of some names the one that is nearest to a wrong one, as far as it can be a typing error. Any
 * thread. */
#ifndef NEAREST_H
#define NEAREST_H

#include <stddef.h>

struct argp_option;

struct nearest {
    const char *wanted; /* the wrong name; borrowed, as the others are */
    const char *best;   /* NULL = none is near */
    size_t distance;    /* the next one must be nearer */
};

struct nearest nearest_to(const char *wanted);

/* For commands and options, which are short: fewer letters may differ. */
struct nearest nearest_to_word(const char *wanted);

void nearest_try(struct nearest *nearest, const char *name);

/* For a `word` such as --jsno=1: the nearest long option, without its dashes; NULL = none.
 * `options` may be NULL. Every program has --help and --version. */
const char *nearest_option(const struct argp_option *options, const char *word);

#endif
