/* The schema that a setting names by its file: avro:FILE, protobuf:FILE. Main thread. */
#ifndef SCHEMA_LOAD_H
#define SCHEMA_LOAD_H

#include "config/config_format.h"
#include "job/serde/schema.h"

/* Reads the file, and those that a .proto file imports. NULL: ERR_SETTINGS names the file.
 * Adds their bytes to *hash (bytes_fnv), unless that is NULL. */
struct schema *schema_load(const struct config_format *format, uint64_t *hash, struct err *err);

#endif
