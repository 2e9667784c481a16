/* The control groups (cgroups) that limit this process's memory. Any thread. */
#ifndef CONTROL_GROUP_H
#define CONTROL_GROUP_H

#include <stdint.h>

enum { CONTROL_GROUP_PATH_SIZE = 512 };

/* Calls `look` with the folder of the process's own group, and then with those around it, until
 * `look` returns true. Returns whether it has. */
bool control_groups_look(bool (*look)(const char *folder, void *arg), void *arg);

/* The number that a group's file has. False: there is no such file, or it says "max". */
bool control_group_number(const char *folder, const char *file, int64_t *number_out);

#endif
