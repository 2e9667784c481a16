/* A list of strings, which it owns. Any thread. */
#ifndef STRLIST_H
#define STRLIST_H

#include <stddef.h>

/* Zero at first. */
struct strlist {
    char **items;
    size_t count;
};

void strlist_deinit(struct strlist *list); /* leaves it empty */

bool strlist_has(const struct strlist *list, const char *text);
void strlist_add(struct strlist *list, char *text);      /* takes the text */
void strlist_add_once(struct strlist *list, char *text); /* frees a text that the list has */

#endif
