#include "base/strlist.h"

#include "base/mem.h"

#include <stdlib.h>
#include <string.h>

void strlist_deinit(struct strlist *list)
{
    for (size_t i = 0; i < list->count; i++) {
        free(list->items[i]);
    }
    free(list->items);
    *list = (struct strlist){0};
}

bool strlist_has(const struct strlist *list, const char *text)
{
    for (size_t i = 0; i < list->count; i++) {
        if (strcmp(list->items[i], text) == 0) {
            return true;
        }
    }
    return false;
}

void strlist_add(struct strlist *list, char *text)
{
    list->items = mem_grow(list->items, list->count + 1, sizeof(*list->items));
    list->items[list->count++] = text;
}

void strlist_add_once(struct strlist *list, char *text)
{
    if (strlist_has(list, text)) {
        free(text);
    } else {
        strlist_add(list, text);
    }
}
