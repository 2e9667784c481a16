/* A member's commit of offsets. It is written, or refused, or nobody knows which (G5, joining
 * anew). */
#include "kafka/membership_internal.h"

#include "base/wait.h"
#include "kafka/client.h"

#include <assert.h>

/* These errors mean a rebalance, or a lost membership. */
static bool is_of_group(rd_kafka_resp_err_t code)
{
    return code == RD_KAFKA_RESP_ERR_ILLEGAL_GENERATION ||
           code == RD_KAFKA_RESP_ERR_UNKNOWN_MEMBER_ID ||
           code == RD_KAFKA_RESP_ERR_REBALANCE_IN_PROGRESS ||
           code == RD_KAFKA_RESP_ERR_FENCED_INSTANCE_ID || code == RD_KAFKA_RESP_ERR__FATAL;
}

/* The broker has looked at the request and written nothing. COORDINATOR_NOT_AVAILABLE,
 * NOT_COORDINATOR and REQUEST_TIMED_OUT aren't here: they also come when the coordinator has
 * written, and its followers didn't acknowledge in time. */
static bool is_refusal(rd_kafka_resp_err_t code)
{
    return is_of_group(code) || code == RD_KAFKA_RESP_ERR_GROUP_AUTHORIZATION_FAILED ||
           code == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED ||
           code == RD_KAFKA_RESP_ERR_OFFSET_METADATA_TOO_LARGE ||
           code == RD_KAFKA_RESP_ERR_INVALID_COMMIT_OFFSET_SIZE ||
           code == RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART ||
           code == RD_KAFKA_RESP_ERR_COORDINATOR_LOAD_IN_PROGRESS;
}

/* Waits for the answer. After an unclean one librdkafka would send the commit again, perhaps with a
 * later generation: so it isn't waited for any longer. False: no answer. */
static bool await_answer(struct membership *membership, rd_kafka_queue_t *queue,
                         const struct patience *patience, rd_kafka_resp_err_t *code_out,
                         struct err *err)
{
    rd_kafka_event_t *event;
    struct wait wait;
    int wait_ms = 0;

    wait_init(&wait, patience);
    while ((event = rd_kafka_queue_poll(queue, wait_ms)) == NULL) {
        if (atomic_load(&membership->tainted)) {
            return err_set(err, ERR_TEMPORARY, 0, "the answer got lost");
        }
        if (!wait_check(&wait, err)) {
            return false;
        }
        wait_ms = patience_work(patience);
    }
    *code_out = rd_kafka_event_error(event);
    rd_kafka_event_destroy(event);
    return true;
}

/* Sends the commit. `err` has the reason for all but MEMBERSHIP_WRITTEN. */
static enum membership_answer commit_once(struct membership *membership,
                                          const struct group_offset *items, size_t count,
                                          const struct patience *patience, struct err *err)
{
    rd_kafka_topic_partition_list_t *list = group_offsets_list(items, count, NULL);
    rd_kafka_queue_t *queue = rd_kafka_queue_new(membership->client);
    rd_kafka_resp_err_t code = RD_KAFKA_RESP_ERR_NO_ERROR;
    bool answered;

    rd_kafka_commit_queue(membership->client, list, queue, NULL, NULL);
    rd_kafka_topic_partition_list_destroy(list);
    answered = await_answer(membership, queue, patience, &code, err);
    rd_kafka_queue_destroy(queue);
    if (!answered) {
        return MEMBERSHIP_UNCLEAR;
    }
    if (atomic_load(&membership->tainted)) {
        err_set(err, ERR_TEMPORARY, 0, "an answer got lost");
        return MEMBERSHIP_UNCLEAR;
    }
    if (code == RD_KAFKA_RESP_ERR_NO_ERROR) {
        client_note_answer(membership->client);
        return MEMBERSHIP_WRITTEN;
    }
    err_set(err, is_of_group(code) ? ERR_TEMPORARY : client_errors_kind(code), (int)code, "%s%s",
            rd_kafka_err2str(code), client_errors_advice(code));
    return is_refusal(code) ? MEMBERSHIP_REFUSED : MEMBERSHIP_UNCLEAR;
}

enum membership_answer membership_commit(struct membership *membership,
                                         const struct group_offset *items, size_t count,
                                         const struct patience *patience, struct err *err)
{
    enum membership_answer answer = MEMBERSHIP_REFUSED;

    assert(count > 0 && !atomic_load(&membership->tainted)); /* unclear: membership_rejoin first */
    if (membership_is_there(membership)) {
        answer = commit_once(membership, items, count, patience, err);
    } else {
        err_set(err, ERR_TEMPORARY, 0, "this process is no member now");
    }
    if (answer != MEMBERSHIP_WRITTEN) {
        err_wrap(err, "committing offsets as a member of the group '%s'", membership->group);
    }
    return answer;
}
