#include "config/config_format.h"

#include "base/log.h"
#include "config/config_table.h"

#include <string.h>
#include <strings.h>

/* The formats without a file. Kafka Connect names them by the Java classes of its converters. */
static const struct {
    const char *name, *converter;
    enum format_kind kind;
    enum field_kind number;
} FORMATS[] = {
    {"registry", "io.confluent.connect.avro.AvroConverter", FORMAT_REGISTRY, FIELD_ANY},
    {"registry", "io.confluent.connect.protobuf.ProtobufConverter", FORMAT_REGISTRY, FIELD_ANY},
    {"registry", "io.confluent.connect.json.JsonSchemaConverter", FORMAT_REGISTRY, FIELD_ANY},
    {"plain", "org.apache.kafka.connect.json.JsonConverter", FORMAT_PLAIN, FIELD_ANY},
    {"plain", "org.apache.kafka.connect.converters.ByteArrayConverter", FORMAT_PLAIN, FIELD_ANY},
    {FORMAT_STRING, "org.apache.kafka.connect.storage.StringConverter", FORMAT_PLAIN, FIELD_ANY},
    {"long", "org.apache.kafka.connect.converters.LongConverter", FORMAT_NUMBER, FIELD_INT64},
    {"integer", "org.apache.kafka.connect.converters.IntegerConverter", FORMAT_NUMBER, FIELD_INT32},
    {"short", "org.apache.kafka.connect.converters.ShortConverter", FORMAT_NUMBER, FIELD_INT16},
    {"double", "org.apache.kafka.connect.converters.DoubleConverter", FORMAT_NUMBER, FIELD_FLOAT64},
    {"float", "org.apache.kafka.connect.converters.FloatConverter", FORMAT_NUMBER, FIELD_FLOAT32},
};

bool config_format_read(const char *text, struct config_format *format_out)
{
    static const char AVRO[] = "avro:";
    static const char PROTOBUF[] = "protobuf:";
    struct config_format format = {0};

    for (size_t i = 0; i < sizeof(FORMATS) / sizeof(FORMATS[0]); i++) {
        if (strcmp(text, FORMATS[i].name) == 0 || strcmp(text, FORMATS[i].converter) == 0) {
            *format_out =
                (struct config_format){.kind = FORMATS[i].kind, .number = FORMATS[i].number};
            return true;
        }
    }
    if (strncmp(text, AVRO, strlen(AVRO)) == 0) {
        format.kind = FORMAT_AVRO;
        format.file = text + strlen(AVRO);
    } else if (strncmp(text, PROTOBUF, strlen(PROTOBUF)) == 0) {
        format.kind = FORMAT_PROTOBUF;
        format.file = text + strlen(PROTOBUF);
        format.message = strrchr(format.file, '#');
    } else {
        return false;
    }
    format.file_size =
        format.message == NULL ? (int)strlen(format.file) : (int)(format.message - format.file);
    format.message = format.message == NULL ? NULL : format.message + 1;
    *format_out = format;
    return format.file_size > 0 && (format.message == NULL || *format.message != '\0');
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
                       "%s: %s = registry applies only to records that SQL sends, and there is no "
                       "pipeline.sql. Without SQL, the job copies each record's bytes unchanged: "
                       "remove this setting",
                       config_row_origin(config, output), output);
    }
    if (config_row_is_set(config, input)) {
        log_notice("%s: %s has no effect without SQL: the job copies each record's bytes unchanged",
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
        log_warning("%s: schema.registry.url isn't used, because no format setting has the value "
                    "'registry'. If the records' values were written with the schema registry, set "
                    "value.format = registry. Otherwise remove schema.registry.url",
                    config_row_origin(config, "schema.registry.url"));
    }
    return check_url(config, err);
}
