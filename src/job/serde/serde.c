#include "job/serde/serde.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/wait.h"
#include "config/config_format.h"
#include "config/config_table.h"
#include "job/serde/schema_cache.h"
#include "job/serde/schema_load.h"
#include "protocol/packed_headers.h"

#include <stdlib.h>
#include <string.h>

enum part { KEY, VALUE, PARTS };

enum {
    CHECK_MS = 3000, /* a start needs no registry */
    STALE_MS = 5000, /* a latest schema this old may have a successor */
};

static const char *const PART_NAMES[] = {[KEY] = "key", [VALUE] = "value"};
static const char *const ID_HEADERS[] = {[KEY] = FRAMING_KEY_HEADER,
                                         [VALUE] = FRAMING_VALUE_HEADER};

/* What a subject's records are written with. */
struct subject {
    char *topic;
    enum part part;
    struct schema *schema; /* NULL = it must be asked for */
    uint32_t id;
    int64_t asked_ms; /* CLOCK_MONOTONIC */
    bool is_fresh;    /* it was asked for in this batch */
    bool is_wanted;
};

struct serde {
    bool is_trial;
    bool fills_tables;         /* output.table */
    struct registry *registry; /* NULL = no format needs one */
    struct schema_cache schemas;
    struct config_format in[PARTS];
    unsigned options[PARTS]; /* of decoded.h */
    enum config_output_format out[PARTS];
    struct schema *fixed[PARTS]; /* of all records, from a file or of numbers; else NULL */
    struct buffer rooms[PARTS];
    struct avro_choices *noted;  /* of the records that are being read; NULL = no row is encoded */
    const struct batch_run *run; /* that was joined last */
    struct subject *subjects;
    size_t subject_count;
};

/* ---- opening ---- */

/* A registry that is away is waited for when it is needed. */
static bool check_registry(const struct serde *serde, const struct patience *patience,
                           struct err *err)
{
    struct patience short_one = *patience;

    short_one.timeout_ms = CHECK_MS;
    if (registry_check(serde->registry, &short_one, err)) {
        return true;
    }
    if (err->kind == ERR_TEMPORARY) {
        log_warning(
            "%s; the job continues, as it needs no registry for the schemas that it already knows",
            err->text);
    }
    return err->kind == ERR_TEMPORARY;
}

/* A table refuses a string that isn't UTF-8 by itself, unless its field is excluded. Stored keys
 * must keep their form. Unknown fields may be excluded ones. */
static unsigned options_for(const struct config *config, enum part part)
{
    const struct table_settings *table = &config->table;

    if (config->output_table == NULL) {
        return 0;
    }
    if (table->rules != TABLE_RULES_APPEND) {
        if (part == KEY) {
            return 0;
        }
        return DECODED_KEEPS_BYTES | (table->key == TABLE_KEY_VALUE ? 0 : DECODED_NAMES_RECORDS);
    }
    if (part == KEY) {
        return DECODED_KEEPS_BYTES;
    }
    return DECODED_KEEPS_BYTES | DECODED_NAMES_RECORDS | DECODED_NAMES_TEXTS |
           (table->exclude == NULL && table->include == NULL && table->hash == NULL
                ? DECODED_KEEPS_UNKNOWN
                : 0);
}

static bool serde_load(struct serde *serde, enum part part, struct err *err)
{
    const struct config_format *format = &serde->in[part];
    const char *first;
    const char *outer;

    serde->fixed[part] = schema_load(format, NULL, err);
    if (serde->fixed[part] == NULL) {
        return err_wrap(err, "%s.format", PART_NAMES[part]);
    }
    outer = format->message != NULL ? NULL : schema_outer_message(serde->fixed[part], &first);
    return outer == NULL ||
           err_set(err, ERR_SETTINGS, 0,
                   "%s.format doesn't name a Protobuf message, and the file's first message, %s, "
                   "is used inside the message %s. Add '#' and the name of the records' message to "
                   "the setting. If the records are of the type %s, add that name. For the outer "
                   "message, set: %s.format = protobuf:%.*s#%s",
                   PART_NAMES[part], first, outer, first, PART_NAMES[part], format->file_size,
                   format->file, outer);
}

bool serde_open(const struct config *config, struct ledger *ledger, struct runtime *runtime,
                const struct patience *patience, struct serde **serde_out, struct err *err)
{
    struct serde *serde = mem_zero(sizeof(*serde));
    bool ok = config_format_read(config->key_format, &serde->in[KEY]) &&
              config_format_read(config->value_format, &serde->in[VALUE]);
    bool is_plain = true;

    serde->is_trial = runtime == NULL;
    serde->fills_tables = config->output_table != NULL;
    serde->out[KEY] = config->output_key_format;
    serde->out[VALUE] = config->output_value_format;
    for (enum part part = KEY; ok && part < PARTS; part++) {
        is_plain &= serde->in[part].kind == FORMAT_PLAIN && serde->out[part] == OUTPUT_PLAIN;
        serde->options[part] = options_for(config, part);
        if (serde->in[part].kind == FORMAT_NUMBER) {
            serde->fixed[part] = schema_new_number(serde->in[part].number);
        } else if (serde->in[part].file != NULL) {
            ok = serde_load(serde, part, err);
        }
    }
    if (ok && config_format_asks_registry(config)) {
        serde->registry = registry_new(config, ledger, runtime);
        serde->schemas.registry = serde->registry;
        serde->schemas.refuses_rules = serde->fills_tables && config->table.include == NULL &&
                                       !config_row_is_set(config, "output.table.exclude");
        ok = patience == NULL || check_registry(serde, patience, err);
    }
    if (!ok || is_plain) {
        serde_close(serde);
        serde = NULL;
    }
    *serde_out = serde;
    return ok;
}

void serde_close(struct serde *serde)
{
    if (serde == NULL) {
        return;
    }
    for (size_t i = 0; i < serde->subject_count; i++) {
        schema_free(serde->subjects[i].schema);
        free(serde->subjects[i].topic);
    }
    for (enum part part = KEY; part < PARTS; part++) {
        schema_free(serde->fixed[part]);
        buffer_deinit(&serde->rooms[part]);
    }
    free(serde->subjects);
    schema_cache_deinit(&serde->schemas);
    registry_free(serde->registry);
    free(serde);
}

/* ---- input ---- */

/* The last one of that name counts, as for Confluent's clients: a serializer adds its header after
 * those that a record has brought along. */
static bool find_header(struct bytes headers, const char *name, struct bytes *value_out)
{
    struct bytes found;
    struct bytes value;

    *value_out = (struct bytes){.size = -1};
    while (packed_headers_take(&headers, &found, &value)) {
        if (found.size == (int64_t)strlen(name) &&
            memcmp(found.at, name, (size_t)found.size) == 0) {
            *value_out = value;
        }
    }
    return value_out->size > 0;
}

/* Its schema is named by a header, or in front of it. */
static bool read_framed(struct serde *serde, const struct input_record *record, const char *topic,
                        enum part part, struct bytes raw, const struct patience *patience,
                        struct translated *made_out, struct err *err)
{
    struct schema *schema;
    const char *id;
    struct framing framing;
    struct bytes header;
    struct bytes index;
    bool has_header = record->headers.size > 0 &&
                      find_header(record->headers, ID_HEADERS[part], &header) &&
                      framing_read(header.at, (size_t)header.size, &framing);

    if (!has_header && !framing_read(raw.at, (size_t)raw.size, &framing)) {
        return err_set(err, ERR_CONTENT, 0,
                       "doesn't begin with the id of a schema, as records of a schema registry do");
    }
    if (!schema_cache_named(&serde->schemas, &framing, topic, part == KEY, patience, &schema, &id,
                            err)) {
        return false;
    }
    if (has_header) {
        index = (struct bytes){.at = header.at + framing.size,
                               .size = header.size - (int64_t)framing.size};
    } else {
        raw = (struct bytes){.at = raw.at + framing.size, .size = raw.size - (int64_t)framing.size};
    }
    if (!schema_decode(schema, raw, has_header ? &index : NULL,
                       serde->options[part] | DECODED_MERGES, serde->noted, &serde->rooms[part],
                       made_out, err)) {
        return false;
    }
    /* Two JSON Schemas without a title may be two types of events with the same fields. */
    if (made_out->schema_name == NULL && serde->fills_tables) {
        made_out->schema_name = id;
    }
    return true;
}

static bool begins_with(struct bytes bytes, const char *head)
{
    return bytes.size >= (int64_t)strlen(head) && memcmp(bytes.at, head, strlen(head)) == 0;
}

/* The bytes don't fit a file's schema. Their beginning may tell why, or only look so by chance. */
static void add_guess(bool is_avro, enum part part, struct bytes raw, struct err *err)
{
    const struct err cause = *err;

    if (framing_is_likely(raw.at, (size_t)raw.size)) {
        err_set(err, cause.kind, 0,
                "%s. The data seems to begin with a schema registry's id. If the producer uses a "
                "schema registry, set %s.format = registry",
                cause.text, PART_NAMES[part]);
    } else if (is_avro && begins_with(raw, "Obj\1")) {
        err_set(err, cause.kind, 0,
                "%s; it begins like an Avro container file, but a record must be one bare value",
                cause.text);
    } else if (is_avro && begins_with(raw, "\xc3\1")) {
        err_set(
            err, cause.kind, 0,
            "%s; it begins like Avro's single-object encoding, but a record must be one bare value",
            cause.text);
    }
}

static bool read_part(struct serde *serde, const struct input_record *record, const char *topic,
                      enum part part, const struct patience *patience, struct translated *made_out,
                      struct err *err)
{
    struct bytes raw = part == KEY ? record->key : record->value;

    *made_out = (struct translated){.text = raw};
    if (raw.size < 0 || serde->in[part].kind == FORMAT_PLAIN) {
        return true;
    }
    if (serde->fixed[part] == NULL) {
        return read_framed(serde, record, topic, part, raw, patience, made_out, err);
    }
    if (schema_decode(serde->fixed[part], raw, NULL, serde->options[part], serde->noted,
                      &serde->rooms[part], made_out, err)) {
        return true;
    }
    /* A small number begins with zeros, as the id of a schema does. */
    if (serde->in[part].kind != FORMAT_NUMBER) {
        add_guess(serde->in[part].kind == FORMAT_AVRO, part, raw, err);
    }
    return false;
}

bool serde_read(struct serde *serde, struct records *records, size_t index, const char *topic,
                const struct patience *patience, struct err *err)
{
    const struct input_record *record;
    struct translated made[PARTS];

    if (serde == NULL ||
        (serde->in[KEY].kind == FORMAT_PLAIN && serde->in[VALUE].kind == FORMAT_PLAIN)) {
        return true;
    }
    record = &records->items[index];
    if (serde->out[KEY] == OUTPUT_REGISTRY || serde->out[VALUE] == OUTPUT_REGISTRY) {
        serde->noted = &records->choices;
    }
    for (enum part part = KEY; part < PARTS; part++) {
        if (!read_part(serde, record, topic, part, patience, &made[part], err)) {
            if (err->kind != ERR_CONTENT) {
                return false;
            }
            err_wrap(err, "%s", PART_NAMES[part]);
            made[KEY] = (struct translated){.text = record->key};
            made[VALUE] = (struct translated){.text = record->value};
            records_translate(records, index, made[KEY], made[VALUE], err->text);
            return true;
        }
    }
    records_translate(records, index, made[KEY], made[VALUE], NULL);
    return true;
}

void serde_give_types(struct serde *serde, struct records *records, size_t index)
{
    struct translated made[PARTS] = {
        [KEY] = {.text = records->items[index].key},
        [VALUE] = {.text = records->items[index].value},
    };

    for (enum part part = KEY; serde != NULL && part < PARTS; part++) {
        if (serde->fixed[part] != NULL && made[part].text.size >= 0) {
            made[part] = schema_describe(serde->fixed[part], made[part].text);
        }
    }
    if (made[KEY].type != NULL || made[VALUE].type != NULL) {
        records_translate(records, index, made[KEY], made[VALUE], NULL);
    }
}

/* ---- output ---- */

static struct subject *subject_of(struct serde *serde, const char *topic, enum part part)
{
    struct subject *added;

    for (size_t i = 0; i < serde->subject_count; i++) {
        if (serde->subjects[i].part == part && strcmp(serde->subjects[i].topic, topic) == 0) {
            return &serde->subjects[i];
        }
    }
    serde->subjects = mem_grow(serde->subjects, serde->subject_count + 1, sizeof(*serde->subjects));
    added = &serde->subjects[serde->subject_count++];
    *added = (struct subject){.topic = mem_text(topic), .part = part, .is_wanted = true};
    return added;
}

static bool encode_part(struct serde *serde, const struct subject *subject,
                        const struct bytes *text, const struct avro_choices *choices,
                        struct err *err)
{
    struct buffer *room = &serde->rooms[subject->part];
    uint8_t framing[FRAMING_ID_SIZE];

    buffer_reset(room);
    framing_write(subject->id, framing);
    buffer_put(room, framing, sizeof(framing));
    return schema_encode(subject->schema, text, choices, room, err);
}

/* The batch may have the same JSON with two types of a union. Then the row's own record tells. */
static bool encode_as_input(struct serde *serde, const struct subject *subject,
                            const struct bytes *text, const struct input_record *input,
                            struct err *err)
{
    const struct batch *batch = serde->run->batch;
    const char *topic = batch->definition.inputs[batch->ranges[input->range].input].topic;
    const struct raw_bytes raw = records_raw(serde->run->records, input);
    const struct input_record undecoded = {
        .key = raw.key, .value = raw.value, .headers = input->headers};
    struct avro_choices choices = {0};
    struct translated made;
    struct err unread;
    bool ok;

    serde->noted = &choices;
    ok = read_part(serde, &undecoded, topic, subject->part, NULL, &made, &unread) &&
         choices.count > 0 && encode_part(serde, subject, text, &choices, err);
    serde->noted = NULL;
    avro_choices_deinit(&choices);
    return ok;
}

/* Without its schema the row stays as it is: this run won't count. */
static bool write_part(struct serde *serde, const char *topic, enum part part,
                       const struct input_record *input, struct bytes *bytes, struct err *err)
{
    struct subject *subject = subject_of(serde, topic, part);
    const struct buffer *room = &serde->rooms[part];
    const struct batch_run *run = serde->run;
    bool fits;

    if (subject->schema == NULL) {
        subject->is_wanted = true;
        return true;
    }
    fits = encode_part(serde, subject, bytes, &run->records->choices, err);
    if (!fits && run->records->scan.is_straight) {
        fits = encode_as_input(serde, subject, bytes, input, err);
    }
    if (fits) {
        if (!serde->is_trial) {
            *bytes = (struct bytes){.at = room->at, .size = (int64_t)room->size};
        }
        return true;
    }
    if (!subject->is_fresh && clock_monotonic_ms() - subject->asked_ms >= STALE_MS) {
        subject->is_wanted = true; /* there may be a newer one that it fits */
        return true;
    }
    return err_wrap(err, "%s for the schema %u of '%s-%s'", PART_NAMES[part], (unsigned)subject->id,
                    topic, PART_NAMES[part]);
}

/* True: an unchanged key or value leaves with the input's own bytes. */
static bool keeps_raw(const struct serde *serde, enum part part, const struct input_record *input,
                      const struct outbox_record *record)
{
    struct bytes header;

    if (serde->in[part].kind != FORMAT_REGISTRY || serde->out[part] != OUTPUT_REGISTRY) {
        return false;
    }
    if ((record->same & OUTBOX_HEADERS) != 0) {
        return true;
    }
    /* If a header names the schema, the bytes can't be read without the input's headers. */
    return input->headers.size <= 0 || !find_header(input->headers, ID_HEADERS[part], &header);
}

static void drop_header(struct outbox_record *record, const char *name, char **made)
{
    struct bytes rest = record->headers;
    struct bytes found;
    struct bytes value;
    struct buffer block = {0};

    while (packed_headers_take(&rest, &found, &value)) {
        if (found.size != (int64_t)strlen(name) ||
            memcmp(found.at, name, (size_t)found.size) != 0) {
            packed_headers_add(&block, found, value);
        }
    }
    free(*made);
    *made = block.at;
    record->headers =
        (struct bytes){.at = block.at, .size = block.size == 0 ? -1 : (int64_t)block.size};
    record->same &= ~(unsigned)OUTBOX_HEADERS;
}

static bool write_row(void *arg, const char *topic, const struct input_record *input,
                      const struct raw_bytes *raw, struct outbox_record *record, char **made,
                      struct err *err)
{
    static const unsigned SAME[] = {[KEY] = OUTBOX_KEY, [VALUE] = OUTBOX_VALUE};
    struct serde *serde = arg;

    for (enum part part = KEY; part < PARTS; part++) {
        struct bytes *bytes = part == KEY ? &record->key : &record->value;
        bool is_same = (record->same & SAME[part]) != 0;
        struct bytes header;

        if (serde->in[part].kind == FORMAT_PLAIN && serde->out[part] == OUTPUT_PLAIN) {
            continue;
        }
        if (is_same && keeps_raw(serde, part, input, record)) {
            if (!serde->is_trial) {
                *bytes = part == KEY ? raw->key : raw->value;
            }
            continue;
        }
        record->same &= ~SAME[part];
        if (bytes->size < 0) {
            continue;
        }
        if (record->headers.size > 0 && find_header(record->headers, ID_HEADERS[part], &header)) {
            drop_header(record, ID_HEADERS[part], made);
        }
        if (serde->out[part] == OUTPUT_REGISTRY &&
            !write_part(serde, topic, part, input, bytes, err)) {
            return false;
        }
    }
    return true;
}

void serde_join(struct serde *serde, struct batch_run *run)
{
    for (size_t i = 0; serde != NULL && i < serde->subject_count; i++) {
        serde->subjects[i].is_fresh = false;
    }
    if (serde != NULL) {
        serde->run = run;
        run->write_row = write_row;
        run->write_arg = serde;
    }
}

bool serde_needs_schemas(const struct serde *serde)
{
    for (size_t i = 0; serde != NULL && i < serde->subject_count; i++) {
        if (serde->subjects[i].is_wanted) {
            return true;
        }
    }
    return false;
}

bool serde_learn(struct serde *serde, const struct patience *patience, struct err *err)
{
    for (size_t i = 0; i < serde->subject_count; i++) {
        struct subject *subject = &serde->subjects[i];
        struct schema *schema;
        char *name;
        bool ok;

        if (!subject->is_wanted) {
            continue;
        }
        name = mem_print("%s-%s", subject->topic, PART_NAMES[subject->part]);
        ok = schema_cache_latest(&serde->schemas, name, patience, &schema, &subject->id, err);
        free(name);
        if (!ok) {
            return false;
        }
        schema_free(subject->schema);
        subject->schema = schema;
        subject->asked_ms = clock_monotonic_ms();
        subject->is_fresh = true;
        subject->is_wanted = false;
    }
    return true;
}
