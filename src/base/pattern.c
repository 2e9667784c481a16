/* glibc's regcomp has no limits. It recurses for each nested group, and copies what a count
 * repeats. Its memory grows with the square of the choices that no letter separates, and its time
 * doubles with each ambiguous way to match nothing. So a pattern is measured first. At the limits,
 * regcomp needs 100 to 200 MiB. */
#include "base/pattern.h"

#include "base/clamp.h"
#include "base/mem.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { DEPTH_MAX = 100, LETTERS_MAX = 100000, CHOICES_MAX = 2500, AMBIGUITIES_MAX = 10 };
enum { COPIES_AN_AMBIGUITY = 4 }; /* a count of what may be empty is cheaper than a loop of it */

/* ---- the limits ---- */

/* The size of a part of a pattern, with its counts written out. */
struct part {
    int64_t letters;
    int64_t choices;     /* groups, alternatives, and what is optional */
    int64_t separated;   /* the cost of other choices, which letters separate from these */
    int64_t ambiguities; /* as in (a*)* and (a?|b?), or an anchor that may follow another one */
    bool may_be_empty;
};

struct measuring {
    const char *at;
    bool is_after_anchor; /* no letter must come between the last anchor and `at` */
};

static bool part_fits(const struct part *part)
{
    return part->letters <= LETTERS_MAX && part->ambiguities <= AMBIGUITIES_MAX &&
           part->choices * part->choices + part->separated <= (int64_t)CHOICES_MAX * CHOICES_MAX;
}

static void part_add(struct part *sum, const struct part *part)
{
    sum->letters += part->letters;
    sum->choices += part->choices;
    sum->separated += part->separated;
    sum->ambiguities += part->ambiguities;
}

/* Reads one of *, +, ? and {MIN,MAX}, and applies it to the part. */
static void part_repeat(struct part *part, const char **at)
{
    const char sign = *(*at)++;
    int64_t least = sign == '+';
    int64_t most = sign == '?' ? 1 : -1;
    int64_t copies;
    int64_t optional;
    char *end;

    if (sign == '{') {
        least = most = clamp(strtoll(*at, &end, 10), 0, LETTERS_MAX);
        if (*end == ',') {
            most = end[1] == '}' ? -1 : clamp(strtoll(end + 1, &end, 10), least, LETTERS_MAX);
        }
        *at = end;
        *at += strspn(*at, "}") > 0;
    }
    copies = clamp(most, least + (most < 0), INT64_MAX) + (most == 0);
    optional = copies - least;
    part->letters *= copies;
    part->separated *= copies;
    if (part->may_be_empty) {
        part->choices *= copies;
        part->ambiguities *= copies;
        part->ambiguities += most < 0 ? copies : (copies - 1) / COPIES_AN_AMBIGUITY + 1;
    } else if (copies > 1) { /* a letter separates the copies, but each may be the first one */
        part->separated += part->choices * (copies * part->choices + optional * optional);
        part->ambiguities *= 2;
    }
    part->choices += optional;
    part->may_be_empty |= least == 0;
}

/* Returns the end of the brackets that begin at `at`. */
static const char *brackets_end(const char *at)
{
    at += 1 + (at[1] == '^');
    for (at += *at == ']'; *at != '\0' && *at != ']'; at++) {
        if (at[0] == '[' && strspn(at + 1, ":.=") > 0) {
            const char *end = strstr(at + 2, (const char[]){at[1], ']', '\0'});

            if (end == NULL) {
                return at + strlen(at);
            }
            at = end + 1;
        }
    }
    return at + (*at == ']');
}

/* Reads a letter, a class of letters, or an anchor. */
static struct part measure_letter(struct measuring *measuring)
{
    const char *at = measuring->at;
    const bool is_escape = at[0] == '\\' && at[1] != '\0';
    const bool is_anchor = is_escape ? strchr("bB<>`'", at[1]) != NULL : strchr("^$", *at) != NULL;
    const struct part part = {.letters = 1,
                              .choices = is_anchor,
                              .ambiguities = is_anchor && measuring->is_after_anchor,
                              .may_be_empty = is_anchor};

    measuring->at = *at == '[' ? brackets_end(at) : at + 1 + is_escape;
    while ((*measuring->at & 0xc0) == 0x80) { /* of UTF-8 */
        measuring->at++;
    }
    measuring->is_after_anchor = is_anchor;
    return part;
}

/* Reads alternatives up to the end of their group, or until they are past a limit. */
static struct part measure_group(struct measuring *measuring, int depth)
{
    const bool begins_after_anchor = measuring->is_after_anchor;
    struct part group = {.letters = depth > DEPTH_MAX ? LETTERS_MAX + 1 : 0, .choices = depth > 0};
    bool ends_after_anchor = false;
    bool may_be_empty = true; /* the current alternative */

    while (part_fits(&group)) {
        const char letter = *measuring->at;
        const bool was_after_anchor = measuring->is_after_anchor;
        struct part part;

        if (letter == '|' || letter == '\0' || (letter == ')' && depth > 0)) {
            group.ambiguities += group.may_be_empty && may_be_empty;
            group.may_be_empty |= may_be_empty;
            ends_after_anchor |= was_after_anchor;
            measuring->at += letter != '\0';
            if (letter != '|') {
                break;
            }
            group.choices++;
            may_be_empty = true;
            measuring->is_after_anchor = begins_after_anchor;
            continue;
        }
        measuring->at += letter == '(';
        part = letter == '(' ? measure_group(measuring, depth + 1) : measure_letter(measuring);
        while (part_fits(&part) && *measuring->at != '\0' &&
               strchr("*+?{", *measuring->at) != NULL) {
            part_repeat(&part, &measuring->at);
        }
        part_add(&group, &part);
        may_be_empty &= part.may_be_empty;
        measuring->is_after_anchor |= was_after_anchor && part.may_be_empty;
    }
    measuring->is_after_anchor = ends_after_anchor;
    return group;
}

void pattern_error(int code, const regex_t *regex, char *text_out, size_t size)
{
    if (code != REG_ESIZE) {
        regerror(code, regex, text_out, size);
        return;
    }
    snprintf(text_out, size,
             "it is too costly: write fewer alternatives and smaller counts, and don't repeat what "
             "may be empty (see oncesink-limits(7), Sizes)");
}

/* ---- Perl's classes ---- */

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
    struct part whole;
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
    whole = measure_group(&(struct measuring){.at = posix}, 0);
    code = part_fits(&whole) ? regcomp(regex_out, posix, REG_EXTENDED | flags) : REG_ESIZE;
    free(posix);
    return code;
}
