/* The settings of a connector of Kafka Connect, as its REST API or a standalone worker takes them:
 * JSON with or without the "config" wrapper, or Java's properties. Pure; any thread. */
#ifndef CONNECT_FILE_H
#define CONNECT_FILE_H

#include "base/err.h"

struct connect_setting {
    char *name;
    char *value; /* trimmed; a list of JSON has commas between its items, and null is "" */
    int line;
    bool is_taken; /* the caller's */
};

/* Zero at first. Of two settings with one name it has the last, as Kafka Connect does. */
struct connect_file {
    struct connect_setting *settings;
    size_t count;
};

/* An error has `path` and the line, but nothing of the text, which may be a password. */
MUST_CHECK bool connect_file_read(struct connect_file *file, const char *path, const char *text,
                                  struct err *err);

/* Also after a failure. */
void connect_file_deinit(struct connect_file *file);

/* NULL = the file hasn't that setting. */
struct connect_setting *connect_file_find(const struct connect_file *file, const char *name);

#endif
