#include "config/config_format.h"

#include "base/log.h"
#include "config/config_table.h"

#include <string.h>
#include <strings.h>

/* Kafka Connect names converters by their Java classes. */
static bool read_converter(const char *text, enum format_kind *kind_out)
{
    static const struct {
        const char *name;
        enum format_kind kind;
    } CONVERTERS[] = {
        {"io.confluent.connect.avro.AvroConverter", FORMAT_REGISTRY},
        {"io.confluent.connect.protobuf.ProtobufConverter", FORMAT_REGISTRY},
        {"io.confluent.connect.json.JsonSchemaConverter", FORMAT_REGISTRY},
        {"org.apache.kafka.connect.json.JsonConverter", FORMAT_PLAIN},
        {"org.apache.kafka.connect.storage.StringConverter", FORMAT_PLAIN},
        {"org.apache.kafka.connect.converters.ByteArrayConverter", FORMAT_PLAIN},
    };

    for (size_t i = 0; i < sizeof(CONVERTERS) / sizeof(CONVERTERS[0]); i++) {
        if (strcmp(CONVERTERS[i].name, text) == 0) {
            *kind_out = CONVERTERS[i].kind;
            return true;
        }
    }
    return false;
}

/* FIELD_ANY: the text names no format of numbers. */
static enum field_kind read_number_format(const char *text)
{
    static const struct {
        const char *name, *converter;
        enum field_kind kind;
    } NUMBERS[] = {
        {"long", "org.apache.kafka.connect.converters.LongConverter", FIELD_INT64},
        {"integer", "org.apache.kafka.connect.converters.IntegerConverter", FIELD_INT32},
        {"short", "org.apache.kafka.connect.converters.ShortConverter", FIELD_INT16},
        {"double", "org.apache.kafka.connect.converters.DoubleConverter", FIELD_FLOAT64},
        {"float", "org.apache.kafka.connect.converters.FloatConverter", FIELD_FLOAT32},
    };

    for (size_t i = 0; i < sizeof(NUMBERS) / sizeof(NUMBERS[0]); i++) {
        if (strcmp(NUMBERS[i].name, text) == 0 || strcmp(NUMBERS[i].converter, text) == 0) {
            return NUMBERS[i].kind;
        }
    }
    return FIELD_ANY;
}

bool config_format_read(const char *text, struct config_format *format_out)
{
    static const char AVRO[] = "avro:";
    static const char PROTOBUF[] = "protobuf:";
    struct config_format format = {.kind = FORMAT_PLAIN, .number = read_number_format(text)};

    if (format.number != FIELD_ANY) {
        format.kind = FORMAT_NUMBER;
    } else if (strcmp(text, "registry") == 0) {
        format.kind = FORMAT_REGISTRY;
    } else if (strncmp(text, AVRO, strlen(AVRO)) == 0) {
        format.kind = FORMAT_AVRO;
        format.file = text + strlen(AVRO);
    } else if (strncmp(text, PROTOBUF, strlen(PROTOBUF)) == 0) {
        format.kind = FORMAT_PROTOBUF;
        format.file = text + strlen(PROTOBUF);
        format.message = strrchr(format.file, '#');
    } else if (strcmp(text, "plain") != 0 && strcmp(text, FORMAT_STRING) != 0 &&
               !read_converter(text, &format.kind)) {
        return false;
    }
    if (format.file != NULL) {
        format.file_size =
            format.message == NULL ? (int)strlen(format.file) : (int)(format.message - format.file);
        format.message = format.message == NULL ? NULL : format.message + 1;
    }
    *format_out = format;
    return format.file == NULL ||
           (format.file_size > 0 && (format.message == NULL || *format.message != '\0'));
}

/* ---- with the other settings ---- */

static bool check_url(const struct config *config, struct err *err)
{
    const char *url = config->registry.url;
    const char *origin = config_row_origin(config, "schema.registry.url");

    for (const char *at = url; at != NULL && *at != '\0';) {
        size_t size = strcspn(at, ",");
        const char *login = memchr(at, '@', size);

        if (strncasecmp(at, "http://", 7) != 0 && strncasecmp(at, "https://", 8) != 0) {
            return err_set(err, ERR_SETTINGS, 0,
                           "%s: schema.registry.url must begin with https:// or http://, as in "
                           "http://localhost:8081",
                           origin);
        }
        if (login != NULL) {
            return err_set(err, ERR_SETTINGS, 0,
                           "%s: schema.registry.url has credentials, which would be in the log: "
                           "put them into schema.registry.basic.auth.user.info, as USER:PASSWORD",
                           origin);
        }
        at += size;
        at += strspn(at, ", ");
    }
    return true;
}

/* A format that does nothing here isn't refused: the same file may serve jobs with and without
 * SQL. An output's would be missed by its readers. */
static bool check_without_sql(const struct config *config, struct err *err)
{
    const char *input = config_row_is_set(config, "value.format") ? "value.format" : "key.format";
    const char *output =
        config->output_value_format != OUTPUT_PLAIN ? "output.value.format" : "output.key.format";

    if (config->output_value_format != OUTPUT_PLAIN || config->output_key_format != OUTPUT_PLAIN) {
        return err_set(err, ERR_SETTINGS, 0,
                       "%s: %s = registry is for what SQL sends, and there is no pipeline.sql. "
                       "Without SQL, records leave with the bytes that they came with, and so in "
                       "the format of the input: leave this setting out",
                       config_row_origin(config, output), output);
    }
    if (config_row_is_set(config, input)) {
        log_notice("%s: %s has no effect without SQL: records are copied with the bytes that they "
                   "have",
                   config_row_origin(config, input), input);
    }
    return true;
}

bool config_format_asks_registry(const struct config *config)
{
    const char *const inputs[] = {config->value_format, config->key_format};
    struct config_format format;

    for (size_t i = 0; i < sizeof(inputs) / sizeof(inputs[0]); i++) {
        if (config_format_read(inputs[i], &format) && format.kind == FORMAT_REGISTRY) {
            return true;
        }
    }
    return config->output_value_format == OUTPUT_REGISTRY ||
           config->output_key_format == OUTPUT_REGISTRY;
}

bool config_format_check(const struct config *config, struct err *err)
{
    bool is_asked = config_format_asks_registry(config);

    if (!config_stages_batches(config)) {
        return check_without_sql(config, err);
    }
    if (is_asked && config->registry.url == NULL) {
        return err_set(err, ERR_SETTINGS, 0,
                       "schema.registry.url isn't set: where is the schema registry? For example "
                       "http://localhost:8081");
    }
    if (!is_asked && config->registry.url != NULL) {
        log_warning("%s: schema.registry.url isn't used, since no format is registry. Shall it be "
                    "value.format = registry?",
                    config_row_origin(config, "schema.registry.url"));
    }
    return check_url(config, err);
}
