#include "base/nearest.h"

#include <argp.h>
#include <assert.h>
#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

enum { NAME_MAX_BYTES = 250 };

static size_t least(size_t a, size_t b)
{
    return a < b ? a : b;
}

/* Levenshtein's distance, row by row. `b` has at most NAME_MAX_BYTES. */
static size_t distance(const char *a, const char *b)
{
    size_t row[NAME_MAX_BYTES + 1];
    size_t width = strlen(b);

    assert(width <= NAME_MAX_BYTES);
    for (size_t j = 0; j <= width; j++) {
        row[j] = j;
    }
    for (size_t i = 0; a[i] != '\0'; i++) {
        size_t diagonal = row[0];

        row[0] = i + 1;
        for (size_t j = 0; j < width; j++) {
            size_t change =
                diagonal + (tolower((unsigned char)a[i]) != tolower((unsigned char)b[j]));

            diagonal = row[j + 1];
            row[j + 1] = least(change, least(row[j], row[j + 1]) + 1);
        }
    }
    return row[width];
}

/* Two neighbours have changed places, and all else is the same. That is one typing error. */
static bool is_swapped(const char *a, const char *b)
{
    while (*a != '\0' && *a == *b) {
        a++;
        b++;
    }
    return *a != '\0' && *b != '\0' && a[0] == b[1] && a[1] == b[0] && strcmp(a + 2, b + 2) == 0;
}

/* ---- words ---- */

/* `topic` and `Topics` are the same word. */
static bool is_word(const char *a, size_t a_size, const char *b, size_t b_size)
{
    size_t size = least(a_size, b_size);

    return strncasecmp(a, b, size) == 0 &&
           (a_size == b_size || (a_size + b_size == 2 * size + 1 &&
                                 tolower((unsigned char)(a_size > b_size ? a : b)[size]) == 's'));
}

static size_t count_words(const char *name)
{
    size_t count = 1;

    for (; *name != '\0'; name++) {
        count += *name == '.';
    }
    return count;
}

static bool has_word(const char *name, const char *word, size_t size)
{
    bool has = false;

    for (bool more = true; more && !has;) {
        size_t length = strcspn(name, ".");

        has = is_word(name, length, word, size);
        more = name[length] != '\0';
        name += length + more;
    }
    return has;
}

/* Nobody who writes `sql` for pipeline.sql, or Java's fetch.max.wait.ms for fetch.wait.max.ms, has
 * mistyped a letter. Has `name` all the words, and one more at most? */
static bool has_words(const char *name, const char *words, size_t *more_out)
{
    size_t there = count_words(name);
    size_t wanted = count_words(words);

    *more_out = there - wanted;
    if (there < wanted || there > wanted + 1) {
        return false;
    }
    for (bool more = true; more;) {
        size_t size = strcspn(words, ".");

        if (!has_word(name, words, size)) {
            return false;
        }
        more = words[size] != '\0';
        words += size + more;
    }
    return true;
}

struct nearest nearest_to(const char *wanted)
{
    size_t size = strlen(wanted);

    return (struct nearest){.wanted = wanted, .distance = (size > 9 ? size / 3 : 3) + 1};
}

struct nearest nearest_to_word(const char *wanted)
{
    return (struct nearest){.wanted = wanted, .distance = (strlen(wanted) + 1) / 3 + 1};
}

void nearest_try(struct nearest *nearest, const char *name)
{
    size_t away;

    if (strlen(name) > NAME_MAX_BYTES || strlen(nearest->wanted) > NAME_MAX_BYTES) {
        return;
    }
    if (!has_words(name, nearest->wanted, &away)) {
        away = is_swapped(nearest->wanted, name) ? 1 : distance(nearest->wanted, name);
    }
    if (away < nearest->distance) {
        nearest->best = name;
        nearest->distance = away;
    }
}

const char *nearest_option(const struct argp_option *options, const char *word)
{
    const char *begin = word + strspn(word, "-");
    char name[NAME_MAX_BYTES + 1];

    snprintf(name, sizeof(name), "%.*s", (int)strcspn(begin, "="), begin);

    struct nearest nearest = nearest_to_word(name);

    for (; options != NULL && options->key != 0; options++) {
        if (options->name != NULL) {
            nearest_try(&nearest, options->name);
        }
    }
    nearest_try(&nearest, "help");
    nearest_try(&nearest, "version");
    /* The name is right, or cut short: something else is wrong. */
    if (nearest.best != NULL && begin == word + 2 &&
        strncmp(nearest.best, name, strlen(name)) == 0) {
        return NULL;
    }
    return nearest.best;
}
