/* The options of a .proto text. Few of them change how a record is read or written: features,
 * `packed`, `default`, `json_name`, `map_entry`, and Confluent's `field_meta`. The others are
 * passed over. A feature that isn't known is refused, as it may be one of the few. */
#ifndef PROTO_OPTIONS_H
#define PROTO_OPTIONS_H

#include "formats/proto_tokens.h"

/* `NAME = VALUE;` behind the word `option`. `message` is NULL in a file and in a oneof. */
MUST_CHECK bool proto_read_option(struct proto_tokens *tokens, struct proto_features *features,
                                  struct proto_message *message);

/* `[NAME = VALUE, …]` behind a field or an enum's value, if it is there. */
MUST_CHECK bool proto_read_brackets(struct proto_tokens *tokens, struct proto_field *field,
                                    struct proto_features *features);

#endif
