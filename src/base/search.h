/* Binary search in anything that is sorted and has an index:
 *
 *     struct search search = {.until = count};
 *
 *     while (search_next(&search)) {
 *         search_narrow(&search, items[search.at] < wanted);
 *     }
 *
 * Then search.at is the lower bound: the first item that isn't before the wanted one, or count. */
#ifndef SEARCH_H
#define SEARCH_H

#include <stddef.h>

struct search {
    size_t from, until; /* the items that are left */
    size_t at;
};

/* True: compare the item `at`. */
static inline bool search_next(struct search *search)
{
    search->at = search->from + (search->until - search->from) / 2;
    return search->from < search->until;
}

/* is_before: the item `at` sorts before the wanted one. */
static inline void search_narrow(struct search *search, bool is_before)
{
    if (is_before) {
        search->from = search->at + 1;
    } else {
        search->until = search->at;
    }
}

#endif
