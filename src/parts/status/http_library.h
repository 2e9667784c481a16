/* libmicrohttpd, loaded only when http.listen is set: it brings GnuTLS and seven other libraries
 * into the process, 2.8 MiB that nobody else shall pay. Main thread. */
#ifndef HTTP_LIBRARY_H
#define HTTP_LIBRARY_H

#include "base/err.h"

#include <microhttpd.h>

/* What we call of it: CALL(name) for each MHD_name. */
#define HTTP_LIBRARY_CALLS(CALL)                                                                   \
    CALL(start_daemon)                                                                             \
    CALL(stop_daemon)                                                                              \
    CALL(create_response_from_buffer)                                                              \
    CALL(add_response_header)                                                                      \
    CALL(queue_response)                                                                           \
    CALL(destroy_response)

#define HTTP_LIBRARY_FIELD(name) __typeof__(MHD_##name) *name;

struct http_library {
    HTTP_LIBRARY_CALLS(HTTP_LIBRARY_FIELD)
};

/* It stays loaded until the process ends. ERR_SETTINGS: it isn't installed. */
MUST_CHECK bool http_library_load(struct http_library *library_out, struct err *err);

#endif
