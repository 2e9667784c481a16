#include "job/guards/codec.h"

#include "base/log.h"
#include "config/config_client.h"

#include <string.h>

/* Azure Event Hubs answers with UNSUPPORTED_FOR_MESSAGE_FORMAT. */
bool codec_is_refused(const struct err *err)
{
    return (err->kind == ERR_DECISION || err->kind == ERR_PRODUCER) &&
           (err->cause == RD_KAFKA_RESP_ERR_UNSUPPORTED_COMPRESSION_TYPE ||
            err->cause == RD_KAFKA_RESP_ERR_UNSUPPORTED_FOR_MESSAGE_FORMAT);
}

static bool codec_store_next(void *arg, struct err *err)
{
    const struct runtime *runtime = arg;
    const char *next = strcmp(runtime->identity->codec, "lz4") == 0 ? "gzip" : "none";

    return runtime_event(runtime, EVENT_TOPIC, 0, err,
                         "the brokers refuse %s: the outputs' codec is %s from now on",
                         runtime->identity->codec, next) &&
           ledger_codec_put(runtime->ledger, next, err);
}

void codec_give_way(struct runtime *runtime, struct err *err)
{
    const char *codec = runtime->identity->codec;
    int cause = err->cause;

    if (!codec_is_refused(err) || !config_compresses(runtime->config, codec)) {
        return;
    }
    if (config_producer_value(runtime->config, "compression.codec") != NULL) {
        return; /* the user has chosen this codec */
    }
    if (!runtime_transaction(runtime, codec_store_next, runtime, err)) {
        return;
    }
    if (strcmp(codec, "gzip") == 0) {
        log_warning(
            "the brokers refuse records in lz4: the job uses gzip from now on, or no compression "
            "if they refuse gzip, too. To choose a codec, set producer.compression.type");
    } else {
        log_notice("the brokers refuse gzip, too: the outputs aren't compressed from now on");
    }
    err_set(err, ERR_PRODUCER, cause, "the codec is %s now", codec);
}
