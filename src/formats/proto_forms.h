/* Messages of Google's and Confluent's that have a JSON of their own: a time, a duration,
 * a list of field names, any message. */
#ifndef PROTO_FORMS_H
#define PROTO_FORMS_H

#include "formats/proto_wire.h"

/* The last values of two fields, if they are there. Each comes with its number and wire type, and
 * is zero otherwise. false: the bytes are damaged, or of other wire types. */
MUST_CHECK bool proto_take_pair(struct proto_bytes in, struct proto_value *first,
                                struct proto_value *second);

/* The number of a google.protobuf.Value, which has one type for all. A whole one stays whole. */
void proto_put_value_number(struct buffer *json, uint64_t bits);

/* The name of the one member of an object that stands for a Value's NaN or infinity. */
#define PROTO_NUMBER_MEMBER "@number"

/* "type.googleapis.com/shop.Order" is shop.Order; NULL = the schema hasn't got that. */
const struct proto_message *proto_any_type(const struct proto *proto, const char *url, size_t size);

/* Any form that has no fields of the user's: from PROTO_TIMESTAMP on.
 * ERR_CONTENT: the bytes are no such message. */
MUST_CHECK bool proto_put_form(const struct proto_message *message, struct proto_bytes in,
                               struct buffer *json, struct err *err);

/* ERR_CONTENT: the bytes are no such message. Returns false. */
bool proto_refuse_bytes(const struct proto_message *message, struct err *err);

/* The reverse, of a text or a number as text, with a zero byte behind it. false: it is no such
 * value. */
MUST_CHECK bool proto_read_form(enum proto_form form, const char *text, size_t size,
                                struct buffer *datum);

/* What to tell who gave something else. */
const char *proto_form_wanted(enum proto_form form);

#endif
