/* A part of check_brokers: what does compression save? A consumer isn't told how large records are
 * in Kafka. So the newest ones of the fullest input partition are compressed here. */
#include "check/check_internal.h"

#include "base/mem.h"
#include "config/config_client.h"

#include <lz4.h>
#include <stdlib.h>
#include <string.h>

enum {
    SAMPLE_RECORDS = 1000,
    SAMPLE_BYTES = 1 << 20,
    WORTH_PERCENT = 20, /* a smaller saving gets no warning */
};

struct sample {
    char *bytes; /* keys and values, one after the other */
    int size;
    int records;
};

static void sample_add(struct sample *sample, const void *bytes, size_t size)
{
    size_t room = (size_t)(SAMPLE_BYTES - sample->size);
    size_t taken = size < room ? size : room;

    if (taken > 0) {
        memcpy(sample->bytes + sample->size, bytes, taken);
        sample->size += (int)taken;
    }
}

static bool sample_take(void *arg, size_t span, const rd_kafka_message_t *message, struct err *err)
{
    struct sample *sample = arg;

    (void)span;
    sample_add(sample, message->key, message->key_len);
    sample_add(sample, message->payload, message->len);
    sample->records++;
    return sample->size < SAMPLE_BYTES || err_set(err, ERR_STOPPED, 0, "it is large enough");
}

static int sample_saving_percent(const struct sample *sample)
{
    char *smaller = mem_array((size_t)sample->size, 1);
    int size = LZ4_compress_default(sample->bytes, smaller, sample->size, sample->size);

    free(smaller);
    return size == 0 ? 0 : 100 - (int)(100 * (int64_t)size / sample->size);
}

/* The output of the sampled input has a codec of its own: brokers compress whatever comes. */
static bool output_compresses(const struct check *check)
{
    char *topic = config_topic_name(check->config->output_topic, check->fullest.topic);
    const struct topic_info *info = topic_sides_find(&check->metadata, SIDE_OUTPUTS, topic);

    free(topic);
    return info != NULL && info->configured && strcmp(info->compression, "producer") != 0 &&
           strcmp(info->compression, "uncompressed") != 0;
}

void check_codec(struct check *check)
{
    const char *codec = config_codec(check->config, check->codec);
    bool compresses = config_compresses(check->config, check->codec);
    struct sample sample = {.bytes = mem_array(SAMPLE_BYTES, 1)};

    if (check->fullest_offsets > 0) {
        check_read_newest(check, &check->fullest,
                          check->fullest_offsets < SAMPLE_RECORDS ? check->fullest_offsets
                                                                  : SAMPLE_RECORDS,
                          sample_take, &sample);
    }
    if (sample.size == 0) {
        check_say(check, "codec", codec, "there are no records to try compression on");
    } else {
        int percent = sample_saving_percent(&sample);

        check_say(check, "codec", codec, "lz4 %s %d %% of the %d newest records of '%s'[%d]",
                  compresses ? "saves" : "would save", percent, sample.records,
                  check->fullest.topic, (int)check->fullest.partition);
        if (!compresses && percent >= WORTH_PERCENT && !output_compresses(check)) {
            check_warn(check, "the outputs get their records uncompressed. If their consumers can "
                              "read lz4, add to the settings: producer.compression.type = lz4");
        }
    }
    free(sample.bytes);
}
