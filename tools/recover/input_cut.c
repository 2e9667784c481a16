/* A record that was written after the last one that the job has read has a higher leader epoch. So
 * below the job's next offset, such records are others than the job has read. They end the log. */
#include "recover/input_cut.h"

#include "core/output_reader.h"

enum { FIRST_WINDOW = 1000, WIDER = 8 };

struct search {
    int32_t epoch;  /* of the last record that the job has read */
    int64_t first;  /* the lowest offset with a higher one */
    bool found_own; /* a record that the job has read */
};

static bool on_record(void *arg, size_t span, const rd_kafka_message_t *message, struct err *err)
{
    struct search *search = arg;

    (void)span;
    (void)err;
    if (rd_kafka_message_leader_epoch(message) <= search->epoch) {
        search->found_own = true;
    } else if (message->offset < search->first) {
        search->first = message->offset;
    }
    return true;
}

bool input_cut_find(struct cluster *cluster, const struct ledger_input *input, int64_t *offset_out,
                    struct err *err)
{
    struct search search = {.epoch = input->leader_epoch};
    struct output_reader *reader = NULL;
    int64_t start;
    int64_t until;
    bool ok =
        cluster_log(cluster, SIDE_INPUTS, input->topic, input->partition, &start, &until, err) &&
        output_reader_new(cluster->config, CLIENT_INPUT_LOG, &reader, err);

    until = ok && until < input->next_offset ? until : input->next_offset;
    search.first = until;
    for (int64_t window = FIRST_WINDOW; ok && input->leader_epoch >= 0 && until > start;
         window *= WIDER) {
        struct output_span span = {.topic = input->topic,
                                   .partition = input->partition,
                                   .from = until - window > start ? until - window : start,
                                   .until = until};

        until = span.from;
        ok = output_reader_read(reader, &span, 1, on_record, &search, &cluster->patience, err);
        if (search.found_own) {
            break;
        }
    }
    output_reader_free(reader);
    if (ok) {
        *offset_out = search.first;
    }
    return ok;
}
