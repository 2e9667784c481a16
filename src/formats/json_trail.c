#include "formats/json_trail.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* If there is no room, the innermost names are there, which say where to look. */
static void trail_add(struct json_trail *trail, const char *before, const char *text, size_t size)
{
    size_t left = sizeof(trail->text) - trail->size;

    if (trail->is_full || size + strlen(before) > left) {
        trail->is_full = true;
        return;
    }
    memcpy(trail->text + left - size, text, size);
    memcpy(trail->text + left - size - strlen(before), before, strlen(before));
    trail->size += size + strlen(before);
}

void json_trail_name(struct json_trail *trail, const char *name, size_t size)
{
    trail_add(trail, ".", name, size);
}

void json_trail_index(struct json_trail *trail, uint64_t index)
{
    char text[32];
    int size = snprintf(text, sizeof(text), "[%" PRIu64 "]", index);

    trail_add(trail, "", text, (size_t)size);
}

bool json_trail_tell(const struct json_trail *trail, struct err *err)
{
    const char *path = trail->text + sizeof(trail->text) - trail->size;
    int size = (int)trail->size;

    if (size > 0 && path[0] == '.') {
        path++;
        size--;
    }
    return size == 0 ? false : err_wrap(err, "%.*s", size, path);
}
