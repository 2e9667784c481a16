/* A JDBC sink while connect.c translates it: its settings, and what has become of them.
 * Main thread. */
#ifndef SINK_H
#define SINK_H

#include "base/buffer.h"
#include "config/config.h"
#include "config/connect/connect_file.h"
#include "config/connect/connect_table.h"

#define SINK_LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"

enum sink_kind { SINK_BOTH, SINK_CONFLUENT, SINK_DEBEZIUM };

struct sink {
    const char *path;
    struct connect_file file;
    enum sink_kind kind;
    struct connect_table table;
    struct strlist renames; /* of ReplaceField: an old name, then its new one */
    struct strlist key_fields;
    struct strlist excluded; /* the fields of all lists that exclude some */
    bool replaces_fields, is_flattened, drops_deletes, marks_deletes; /* by its transforms */
    const char *value_to_key;   /* the setting with the fields of ValueToKey; may be NULL */
    const char *key_extraction; /* the same for ExtractField$Key */
    size_t key_renames_count;   /* so many items of `renames` came before ValueToKey */
    bool converts_times;        /* it has a TimestampConverter */
    bool has_kafka_key;         /* pk.mode = kafka */

    struct config *config; /* checks each of our values */
    struct strlist lines, notes, refused;
    struct buffer todo;
    struct strlist texts; /* of sink_keep */
};

void sink_deinit(struct sink *sink);

/* Takes the text, which may be NULL, and returns it. It lasts until sink_deinit. */
char *sink_keep(struct sink *sink, char *text);

/* The next item of a list, trimmed; NULL = there is none. */
char *sink_item(struct sink *sink, const char **at, const char *separator);

/* A name of a table or column, as the database gets it. */
char *sink_fold(const struct sink *sink, char *name);

/* What the user must add or know. */
void sink_note(struct sink *sink, const char *note);
void sink_ask_secret(struct sink *sink, const char *ours);

/* Their setting's name and line, for a message. */
const char *sink_shown(struct sink *sink, const char *name);

/* What the job would do otherwise than this sink with this setting; NULL = nothing is known. */
const char *sink_difference(const struct sink *sink, const char *name);

/* Their setting `name` has no translation. Only its first reason is kept. */
void sink_refuse(struct sink *sink, const char *name, const char *reason);

/* Sets `ours`, for their setting `from`. */
void sink_set(struct sink *sink, const char *from, const char *ours, const char *value);

/* The same, unless the list is empty. */
void sink_set_list(struct sink *sink, const char *from, const char *ours,
                   const struct strlist *list);

/* A copy in which each character of a ${env:NAME} is a digit, which fits anywhere in a URL. */
const char *sink_mask_variables(struct sink *sink, const char *text);

/* Marks their setting as translated, and returns its value; "" = it isn't set. */
const char *sink_take(struct sink *sink, const char *name);

/* Looks the setting's value up in `words`, as in connect_names.h. An entry " =OURS" is the default.
 * A value without an entry is refused, and gives "". */
const char *sink_word(struct sink *sink, const char *name, const char *words);
bool sink_is_on(struct sink *sink, const char *name);

/* This sink's name of a setting. */
const char *sink_either(const struct sink *sink, const char *confluent, const char *debezium);

/* Prints notes, settings and refusals. Fails as connect_translate does. */
MUST_CHECK bool sink_print(struct sink *sink, FILE *out, struct err *err);

#endif
