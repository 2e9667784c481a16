/* A line of /proc/self/cgroup is NUMBER:CONTROLLERS:PATH. Version 2 of control groups has no
 * controllers there; version 1 has a tree for each. In a container a group's folder may be missing
 * although it has limits: then a folder around it has them. */
#include "base/control_group.h"

#include "base/failpoint.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { LINE_SIZE = 1024 };

bool control_group_number(const char *folder, const char *file, int64_t *number_out)
{
    char path[CONTROL_GROUP_PATH_SIZE + 32];
    char text[32] = "";
    char *end = text;
    FILE *in;

    snprintf(path, sizeof(path), "%s/%s", folder, file);
    in = fopen(path, "re");
    if (in == NULL) {
        return false;
    }
    if (fgets(text, sizeof(text), in) != NULL) {
        *number_out = strtoll(text, &end, 10);
    }
    fclose(in);
    return end != text;
}

/* Writes the folder of the group that the line names; false: it is another controller's. */
static bool read_line(char *line, char folder[CONTROL_GROUP_PATH_SIZE])
{
    char *controllers = strchr(line, ':');
    char *path = controllers == NULL ? NULL : strchr(controllers + 1, ':');

    if (path == NULL) {
        return false;
    }
    *path++ = '\0';
    controllers++;
    *strchrnul(path, '\n') = '\0';
    if (*controllers != '\0' && strcmp(controllers, "memory") != 0) {
        return false;
    }
    snprintf(folder, CONTROL_GROUP_PATH_SIZE, "%s/sys/fs/cgroup%s%s%s", failpoint_root(),
             *controllers != '\0' ? "/" : "", controllers, path);
    return true;
}

bool control_groups_look(bool (*look)(const char *folder, void *arg), void *arg)
{
    char folder[CONTROL_GROUP_PATH_SIZE];
    char line[LINE_SIZE];
    bool found = false;
    FILE *in;

    snprintf(folder, sizeof(folder), "%s/proc/self/cgroup", failpoint_root());
    in = fopen(folder, "re");
    while (in != NULL && !found && fgets(line, sizeof(line), in) != NULL) {
        char *end = NULL;

        if (read_line(line, folder)) {
            end = folder + strlen(folder);
        }
        for (; end != NULL && !found; end = strrchr(folder, '/')) {
            *end = '\0';
            found = look(folder, arg);
        }
    }
    if (in != NULL) {
        fclose(in);
    }
    return found;
}
