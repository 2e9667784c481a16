/* What value.format and key.format say. Any thread. */
#ifndef CONFIG_FORMAT_H
#define CONFIG_FORMAT_H

#include "config/config.h"
#include "formats/field_type.h"

enum format_kind { FORMAT_PLAIN, FORMAT_REGISTRY, FORMAT_AVRO, FORMAT_PROTOBUF, FORMAT_NUMBER };

struct config_format {
    enum format_kind kind;
    const char *file; /* of the schema, not ended: it has file_size bytes; NULL = none */
    int file_size;
    const char *message;    /* of Protobuf; NULL = the file's first */
    enum field_kind number; /* of FORMAT_NUMBER */
};

/* Only for key.format. It is FORMAT_PLAIN, but output.table never reads the key as JSON. */
#define FORMAT_STRING "string"

/* False: it isn't one. *format_out borrows the text. */
bool config_format_read(const char *text, struct config_format *format_out);

/* A format needs the schema registry. */
bool config_format_asks_registry(const struct config *config);

/* Which formats go together, and what they need. Warns of what has no effect. */
MUST_CHECK bool config_format_check(const struct config *config, struct err *err);

#endif
