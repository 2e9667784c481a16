#include "parts/status/http_library.h"

#include <dlfcn.h>
#include <string.h>

static const char FILE_NAME[] = "libmicrohttpd.so.12";

/* `function_out` points to a pointer to a function. */
static bool find(void *file, const char *name, void *function_out)
{
    void *found = dlsym(file, name);

    memcpy(function_out, &found, sizeof(found));
    return found != NULL;
}

bool http_library_load(struct http_library *library_out, struct err *err)
{
    void *file = dlopen(FILE_NAME, RTLD_NOW | RTLD_LOCAL);
    bool found = file != NULL;

#define FIND(name) found = found && find(file, "MHD_" #name, &library_out->name);
    HTTP_LIBRARY_CALLS(FIND)
#undef FIND
    return found || err_set(err, ERR_SETTINGS, 0,
                            "http.listen needs libmicrohttpd: install the Debian package "
                            "libmicrohttpd12, or remove the setting (%s)",
                            dlerror());
}
