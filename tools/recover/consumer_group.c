/* Each question is asked again until it is answered, as `patience` allows. */
#include "recover/consumer_group.h"

#include "base/wait.h"
#include "kafka/client.h"

enum { ANSWER_MS = 60000, PAUSE_MS = 1000 };

/* A process that has died stays in the group until its session ends: that is waited for. */
static bool refuse(rd_kafka_resp_err_t code, const char *words, struct err *err)
{
    if (code == RD_KAFKA_RESP_ERR_GROUP_AUTHORIZATION_FAILED) { /* it may not be the job's own */
        return err_set(err, client_errors_kind(code), 0,
                       "%s; the job's user needs the ACL Read on this group",
                       rd_kafka_err2str(code));
    }
    return code == RD_KAFKA_RESP_ERR_UNKNOWN_MEMBER_ID
               ? err_set(err, ERR_TEMPORARY, 0, "others are in the group: stop them all")
               : err_set(err, client_errors_kind(code), 0, "%s%s", words,
                         client_errors_advice(code));
}

/* *list_out: borrowed from the event. */
static bool judge_answer(rd_kafka_event_t *event, const rd_kafka_topic_partition_list_t **list_out,
                         struct err *err)
{
    const rd_kafka_AlterConsumerGroupOffsets_result_t *altered =
        rd_kafka_event_AlterConsumerGroupOffsets_result(event);
    const rd_kafka_ListConsumerGroupOffsets_result_t *listed =
        rd_kafka_event_ListConsumerGroupOffsets_result(event);
    const rd_kafka_topic_partition_list_t *list;
    const rd_kafka_group_result_t **groups = NULL;
    const rd_kafka_error_t *error;
    size_t count = 0;

    if (rd_kafka_event_error(event) != RD_KAFKA_RESP_ERR_NO_ERROR) {
        return refuse(rd_kafka_event_error(event), rd_kafka_event_error_string(event), err);
    }
    if (altered != NULL) {
        groups = rd_kafka_AlterConsumerGroupOffsets_result_groups(altered, &count);
    } else if (listed != NULL) {
        groups = rd_kafka_ListConsumerGroupOffsets_result_groups(listed, &count);
    }
    if (count != 1) {
        return err_set(err, ERR_TEMPORARY, 0, "an odd answer");
    }
    error = rd_kafka_group_result_error(groups[0]);
    if (error != NULL) {
        return refuse(rd_kafka_error_code(error), rd_kafka_error_string(error), err);
    }
    list = rd_kafka_group_result_partitions(groups[0]);
    for (int i = 0; list != NULL && i < list->cnt; i++) {
        if (list->elems[i].err != RD_KAFKA_RESP_ERR_NO_ERROR) {
            return refuse(list->elems[i].err, rd_kafka_err2str(list->elems[i].err), err);
        }
    }
    *list_out = list;
    return true;
}

/* Waits for transactions that are about to commit offsets. */
static void ask_for_all(rd_kafka_t *admin, const char *group, rd_kafka_queue_t *queue)
{
    rd_kafka_AdminOptions_t *options =
        rd_kafka_AdminOptions_new(admin, RD_KAFKA_ADMIN_OP_LISTCONSUMERGROUPOFFSETS);
    rd_kafka_ListConsumerGroupOffsets_t *question =
        rd_kafka_ListConsumerGroupOffsets_new(group, NULL);

    rd_kafka_error_destroy(rd_kafka_AdminOptions_set_require_stable_offsets(options, 1));
    rd_kafka_ListConsumerGroupOffsets(admin, &question, 1, options, queue);
    rd_kafka_ListConsumerGroupOffsets_destroy(question);
    rd_kafka_AdminOptions_destroy(options);
}

/* `list`: to be committed; NULL = all offsets are asked for, and go to *list_out. */
static bool ask_once(rd_kafka_t *admin, const char *group,
                     const rd_kafka_topic_partition_list_t *list,
                     rd_kafka_topic_partition_list_t **list_out, struct err *err)
{
    rd_kafka_queue_t *queue = rd_kafka_queue_new(admin);
    const rd_kafka_topic_partition_list_t *answer = NULL;
    rd_kafka_event_t *event;
    bool ok = false;

    if (list != NULL) {
        rd_kafka_AlterConsumerGroupOffsets_t *order =
            rd_kafka_AlterConsumerGroupOffsets_new(group, list);

        rd_kafka_AlterConsumerGroupOffsets(admin, &order, 1, NULL, queue);
        rd_kafka_AlterConsumerGroupOffsets_destroy(order);
    } else {
        ask_for_all(admin, group, queue);
    }
    event = rd_kafka_queue_poll(queue, ANSWER_MS);
    if (event == NULL) {
        err_set(err, ERR_TEMPORARY, 0, "no answer");
    } else {
        ok = judge_answer(event, &answer, err);
        if (ok && list_out != NULL) {
            *list_out = answer == NULL ? rd_kafka_topic_partition_list_new(0)
                                       : rd_kafka_topic_partition_list_copy(answer);
        }
        rd_kafka_event_destroy(event);
    }
    rd_kafka_queue_destroy(queue);
    return ok;
}

static bool ask(rd_kafka_t *admin, const char *group, const struct patience *patience,
                const rd_kafka_topic_partition_list_t *list,
                rd_kafka_topic_partition_list_t **list_out, struct err *err)
{
    struct wait wait;
    struct err trouble;

    wait_init(&wait, patience);
    while (!ask_once(admin, group, list, list_out, &trouble)) {
        if (trouble.kind != ERR_TEMPORARY || !wait_pause(&wait, PAUSE_MS, &trouble)) {
            *err = trouble;
            return err_wrap(err, "%s the offsets of group '%s'",
                            list == NULL ? "reading" : "writing", group);
        }
    }
    return true;
}

bool consumer_group_read(rd_kafka_t *admin, const char *group, const struct patience *patience,
                         rd_kafka_topic_partition_list_t **list_out, struct err *err)
{
    return ask(admin, group, patience, NULL, list_out, err);
}

bool consumer_group_commit(rd_kafka_t *admin, const char *group, const struct patience *patience,
                           const rd_kafka_topic_partition_list_t *list, struct err *err)
{
    return ask(admin, group, patience, list, NULL, err);
}
