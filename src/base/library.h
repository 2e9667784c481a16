/* Functions of a library that is loaded only when it is needed (dlopen). Any thread. */
#ifndef LIBRARY_H
#define LIBRARY_H

#include <dlfcn.h>
#include <string.h>

/* `function_out` points to a pointer to a function. False: the library has no such function. */
static inline bool library_find(void *file, const char *name, void *function_out)
{
    void *found = dlsym(file, name);

    memcpy(function_out, &found, sizeof(found));
    return found != NULL;
}

#endif
