/* Where in a record something is wrong, as `items[3].price`. Any thread. */
#ifndef JSON_TRAIL_H
#define JSON_TRAIL_H

#include "base/err.h"

#include <stdint.h>

/* The path grows at its front, on the way up from the fault, so that it costs nothing while all is
 * well. Zero at first. */
struct json_trail {
    char text[200];
    size_t size; /* at the text's end */
    bool is_full;
};

void json_trail_name(struct json_trail *trail, const char *name, size_t size);
void json_trail_index(struct json_trail *trail, uint64_t index);

/* Puts the path before the error's text. Returns false. */
bool json_trail_tell(const struct json_trail *trail, struct err *err);

#endif
