/* A member of the job's group, on a consumer handle of its own.
 *
 * librdkafka tells of each rebalance by an event, and waits for our *assign() before it goes on: so
 * a partition that is asked back stays ours until membership_accept. *assign() gets an empty list.
 * For the group the partitions are ours all the same, but librdkafka fetches nothing of them.
 *
 * Whoever was put out of the group may not write about its partitions any more. But Kafka accepts a
 * member's OffsetCommit for any partition, also for one that is somebody else's now. And librdkafka
 * doesn't always tell that it was put out: while a change waits, and when a static member's
 * JoinGroup is answered with UNKNOWN_MEMBER_ID, it joins anew with the partitions that it
 * remembers. The member id shows that, as whoever comes back gets a new one. So each commit looks
 * whether we still have the id under which the partitions were given to us. If not, they are lost,
 * and a new handle joins. */
#include "kafka/membership_internal.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/strlist.h"
#include "kafka/client.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

enum {
    CLOSE_MS = 3000,
    CLOSE_STEP_MS = 50,
    FENCED_AGAIN_MS = 60000, /* a copy of the ledger joins again at once when we do */
};

/* ── partitions ──────────────────────────────────────────────────────────────────────────────── */

/* librdkafka's own lists hold on to parts of the client, which then can't be destroyed. */
static void add_names(rd_kafka_topic_partition_list_t *to,
                      const rd_kafka_topic_partition_list_t *from)
{
    for (int i = 0; i < from->cnt; i++) {
        rd_kafka_topic_partition_list_add(to, from->elems[i].topic, from->elems[i].partition);
    }
}

static void set_change(struct membership *membership, enum membership_change change,
                       const rd_kafka_topic_partition_list_t *partitions)
{
    rd_kafka_topic_partition_list_t *waiting = rd_kafka_topic_partition_list_new(0);

    add_names(waiting, partitions);
    rd_kafka_topic_partition_list_destroy(membership->waiting);
    free(membership->partitions);
    membership->change = change;
    membership->waiting = waiting;
    membership->partitions = mem_array((size_t)waiting->cnt, sizeof(*membership->partitions));
    for (int i = 0; i < waiting->cnt; i++) {
        membership->partitions[i] =
            (struct membership_partition){waiting->elems[i].topic, waiting->elems[i].partition};
    }
}

static void clear_list(rd_kafka_topic_partition_list_t **list)
{
    rd_kafka_topic_partition_list_destroy(*list);
    *list = rd_kafka_topic_partition_list_new(0);
}

/* ── the handle ──────────────────────────────────────────────────────────────────────────────── */

/* NULL: we are no member. */
static rd_kafka_consumer_group_metadata_t *metadata_now(const struct membership *membership)
{
    rd_kafka_consumer_group_metadata_t *metadata =
        membership->client != NULL ? rd_kafka_consumer_group_metadata(membership->client) : NULL;

    if (metadata != NULL && (rd_kafka_consumer_group_metadata_generation_id(metadata) < 0 ||
                             *rd_kafka_consumer_group_metadata_member_id(metadata) == '\0')) {
        rd_kafka_consumer_group_metadata_destroy(metadata);
        return NULL;
    }
    return metadata;
}

/* Answers a rebalance: librdkafka has nothing assigned, whatever the group has given. */
static rd_kafka_error_t *answer(struct membership *membership, bool given)
{
    rd_kafka_topic_partition_list_t *none = rd_kafka_topic_partition_list_new(0);
    rd_kafka_error_t *error = given ? rd_kafka_incremental_assign(membership->client, none)
                                    : rd_kafka_incremental_unassign(membership->client, none);

    rd_kafka_topic_partition_list_destroy(none);
    membership->unanswered = MEMBERSHIP_SAME;
    return error;
}

/* Returns whether it was a rebalance. */
static bool answer_event(struct membership *membership, rd_kafka_event_t *event)
{
    bool is_rebalance = rd_kafka_event_type(event) == RD_KAFKA_EVENT_REBALANCE;

    if (is_rebalance) {
        rd_kafka_error_destroy(answer(membership, rd_kafka_event_error(event) ==
                                                      RD_KAFKA_RESP_ERR__ASSIGN_PARTITIONS));
    }
    rd_kafka_event_destroy(event);
    return is_rebalance;
}

/* A client that waits for the answer to a rebalance can't be destroyed: its thread would never end.
 * So the client is closed first. That isn't told to the group, as we are a static member.
 *
 * While it closes, it takes the first answer for all partitions, and ends. A rebalance that was
 * waiting already makes a second event. Whoever answers that, too, waits for ever. */
static void close_client(struct membership *membership)
{
    int64_t end_ms = clock_monotonic_ms() + CLOSE_MS;
    rd_kafka_event_t *event;
    rd_kafka_error_t *error;
    bool answered = false;

    if (membership->unanswered != MEMBERSHIP_SAME) {
        rd_kafka_error_destroy(answer(membership, membership->unanswered == MEMBERSHIP_GIVEN));
    }
    error = rd_kafka_consumer_close_queue(membership->client, membership->queue);
    /* One that was fenced isn't closed, but tells of its loss. */
    while (error != NULL &&
           (event = rd_kafka_queue_poll(membership->queue, CLOSE_STEP_MS)) != NULL) {
        (void)answer_event(membership, event);
    }
    while (error == NULL && !rd_kafka_consumer_closed(membership->client) &&
           clock_monotonic_ms() < end_ms) {
        event = rd_kafka_queue_poll(membership->queue, CLOSE_STEP_MS);
        if (answered) {
            rd_kafka_event_destroy(event);
        } else {
            answered = answer_event(membership, event);
        }
    }
    rd_kafka_error_destroy(error);
}

static void end_client(struct membership *membership)
{
    if (membership->client != NULL) {
        close_client(membership);
        rd_kafka_queue_io_event_enable(membership->queue, -1, NULL, 0);
        rd_kafka_queue_destroy(membership->queue);
        client_free(membership->client, "ending the member of the group");
        membership->client = NULL;
    }
}

static bool subscribe(struct membership *membership, struct err *err)
{
    const struct strlist *topics = &membership->topics;
    rd_kafka_topic_partition_list_t *list = rd_kafka_topic_partition_list_new((int)topics->count);
    rd_kafka_resp_err_t code;

    for (size_t i = 0; i < topics->count; i++) {
        rd_kafka_topic_partition_list_add(list, topics->items[i], RD_KAFKA_PARTITION_UA);
    }
    code = rd_kafka_subscribe(membership->client, list);
    rd_kafka_topic_partition_list_destroy(list);
    return code == RD_KAFKA_RESP_ERR_NO_ERROR ||
           err_set(err, ERR_FAILED, (int)code, "subscribing to the inputs: %s",
                   rd_kafka_err2str(code));
}

static bool join(struct membership *membership, struct err *err)
{
    static const uint64_t ONE = 1;
    const struct client_options options = {.purpose = CLIENT_MEMBER,
                                           .group = membership->group,
                                           .instance = membership->instance,
                                           .tainted = &membership->tainted,
                                           .joining = &membership->joining};

    atomic_store(&membership->tainted, false);
    membership->fenced = false;
    if (!client_new(membership->config, &options, &membership->client, err)) {
        return err_wrap(err, "joining the group '%s'", membership->group);
    }
    rd_kafka_poll_set_consumer(membership->client);
    membership->queue = rd_kafka_queue_get_consumer(membership->client);
    rd_kafka_queue_io_event_enable(membership->queue, membership->fd, &ONE, sizeof(ONE));
    return membership->topics.count == 0 || subscribe(membership, err);
}

bool membership_is_subscribed(const struct membership *membership)
{
    const struct strlist *inputs = membership->wanted;
    bool is_same = inputs->count == membership->topics.count;

    for (size_t i = 0; is_same && i < inputs->count; i++) {
        is_same = strcmp(inputs->items[i], membership->topics.items[i]) == 0;
    }
    return is_same || inputs->count == 0;
}

bool membership_subscribe(struct membership *membership, struct err *err)
{
    const struct strlist *inputs = membership->wanted;

    assert(inputs->count > 0);
    strlist_deinit(&membership->topics);
    for (size_t i = 0; i < inputs->count; i++) {
        strlist_add(&membership->topics, mem_text(inputs->items[i]));
    }
    /* A fenced client refuses everything. The next one subscribes when it joins. */
    if (membership->client == NULL ||
        rd_kafka_fatal_error(membership->client, NULL, 0) != RD_KAFKA_RESP_ERR_NO_ERROR) {
        return true;
    }
    return subscribe(membership, err);
}

static void end_membership(struct membership *membership)
{
    end_client(membership);
    free(membership->id);
    membership->id = NULL;
}

bool membership_rejoin(struct membership *membership, struct err *err)
{
    end_membership(membership);
    clear_list(&membership->held);
    set_change(membership, MEMBERSHIP_SAME, membership->held);
    return join(membership, err);
}

/* The group hears of it, unlike of a static member that ends. */
static void leave(struct membership *membership)
{
    int64_t end_ms = clock_monotonic_ms() + CLOSE_MS;
    rd_kafka_consumer_group_metadata_t *member;

    if (membership->unanswered != MEMBERSHIP_SAME) {
        rd_kafka_error_destroy(answer(membership, membership->unanswered == MEMBERSHIP_GIVEN));
    }
    rd_kafka_unsubscribe(membership->client);
    while ((member = metadata_now(membership)) != NULL && clock_monotonic_ms() < end_ms) {
        rd_kafka_consumer_group_metadata_destroy(member);
        answer_event(membership, rd_kafka_queue_poll(membership->queue, CLOSE_STEP_MS));
    }
    if (member != NULL) {
        rd_kafka_consumer_group_metadata_destroy(member);
    }
}

bool membership_leave(struct membership *membership, struct err *err)
{
    if (membership->client != NULL) {
        leave(membership);
    }
    return membership_rejoin(membership, err);
}

void membership_step_aside(struct membership *membership)
{
    if (membership->client != NULL) {
        leave(membership);
        end_membership(membership);
        set_change(membership, membership->held->cnt > 0 ? MEMBERSHIP_LOST : MEMBERSHIP_SAME,
                   membership->held);
    }
}

bool membership_new(const struct config *config, const struct membership_options *options,
                    struct membership **membership_out, struct err *err)
{
    struct membership *membership = mem_zero(sizeof(*membership));

    membership->config = config;
    membership->group = options->group;
    membership->wanted = options->topics;
    membership->instance = mem_text(options->instance);
    membership->held = rd_kafka_topic_partition_list_new(0);
    membership->waiting = rd_kafka_topic_partition_list_new(0);
    membership->fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    assert(membership->fd >= 0);
    if (!join(membership, err)) {
        membership_free(membership);
        return false;
    }
    *membership_out = membership;
    return true;
}

void membership_free(struct membership *membership)
{
    if (membership == NULL) {
        return;
    }
    end_client(membership);
    rd_kafka_topic_partition_list_destroy(membership->held);
    rd_kafka_topic_partition_list_destroy(membership->waiting);
    free(membership->partitions);
    close(membership->fd);
    free(membership->id);
    free(membership->instance);
    strlist_deinit(&membership->topics);
    free(membership);
}

int membership_fd(const struct membership *membership)
{
    return membership->fd;
}

/* ── who we are in the group ─────────────────────────────────────────────────────────────────── */

bool membership_is_there(const struct membership *membership)
{
    rd_kafka_consumer_group_metadata_t *metadata = metadata_now(membership);
    /* After a loss librdkafka may come back with the same id, and without the partitions. */
    bool is_there =
        metadata != NULL && membership->id != NULL && membership->change != MEMBERSHIP_LOST &&
        strcmp(rd_kafka_consumer_group_metadata_member_id(metadata), membership->id) == 0;

    if (metadata != NULL) {
        rd_kafka_consumer_group_metadata_destroy(metadata);
    }
    return is_there;
}

bool membership_is_rebalancing(const struct membership *membership)
{
    return membership->change != MEMBERSHIP_SAME || atomic_load(&membership->joining);
}

static void keep_id(struct membership *membership)
{
    rd_kafka_consumer_group_metadata_t *metadata = metadata_now(membership);

    free(membership->id);
    membership->id = NULL;
    if (metadata != NULL) {
        membership->id = mem_text(rd_kafka_consumer_group_metadata_member_id(metadata));
        rd_kafka_consumer_group_metadata_destroy(metadata);
    }
}

/* ── changes ─────────────────────────────────────────────────────────────────────────────────── */

/* All that we hold is lost. If that is nothing, nobody needs to know. */
static bool lose(struct membership *membership, struct err *err)
{
    if (membership->change == MEMBERSHIP_GIVEN || membership->change == MEMBERSHIP_ASKED_BACK) {
        rd_kafka_error_destroy(answer(membership, membership->change == MEMBERSHIP_GIVEN));
    }
    if (membership->held->cnt == 0) {
        return membership_rejoin(membership, err);
    }
    set_change(membership, MEMBERSHIP_LOST, membership->held);
    return true;
}

/* *lost_out: set if the partitions may be somebody else's. */
static bool take_rebalance(struct membership *membership, rd_kafka_event_t *event, bool *lost_out,
                           struct err *err)
{
    const rd_kafka_topic_partition_list_t *list = rd_kafka_event_topic_partition_list(event);
    bool given = rd_kafka_event_error(event) == RD_KAFKA_RESP_ERR__ASSIGN_PARTITIONS;

    membership->unanswered = given ? MEMBERSHIP_GIVEN : MEMBERSHIP_ASKED_BACK;
    if (given && membership->held->cnt == 0) {
        keep_id(membership);
    }
    /* librdkafka tells of no second change before the first is accepted. Should it do so, we don't
     * know any more what is ours. */
    if (membership->change != MEMBERSHIP_SAME || !membership_is_there(membership) ||
        (!given && rd_kafka_assignment_lost(membership->client))) {
        rd_kafka_error_destroy(answer(membership, given)); /* nothing of ours is left to end */
        *lost_out = true;
        return true;
    }
    set_change(membership, given ? MEMBERSHIP_GIVEN : MEMBERSHIP_ASKED_BACK, list);
    return list->cnt > 0 || membership_accept(membership, err);
}

static bool has_member_id(const struct membership *membership)
{
    rd_kafka_consumer_group_metadata_t *metadata =
        rd_kafka_consumer_group_metadata(membership->client);
    bool has_id = metadata != NULL && *rd_kafka_consumer_group_metadata_member_id(metadata) != '\0';

    if (metadata != NULL) {
        rd_kafka_consumer_group_metadata_destroy(metadata);
    }
    return has_id;
}

/* The brokers know our instance by another member id, and refuse this client from now on.
 *
 * A client without an id has fenced itself. librdkafka forgets the id when the coordinator has been
 * silent for session.timeout.ms. But it sends heartbeats until we have answered that loss, and a
 * coordinator that is back takes them for another process'.
 *
 * Otherwise somebody has joined with our instance. That may have been a request of our own which
 * came late: so we join again. If it was another process, that does the same, and the older one is
 * refused for the second time. */
static bool check_fenced(struct membership *membership, bool *lost_out, struct err *err)
{
    char text[256];
    rd_kafka_resp_err_t code = rd_kafka_fatal_error(membership->client, text, sizeof(text));
    int64_t now_ms = clock_monotonic_ms();

    if (code == RD_KAFKA_RESP_ERR_FENCED_INSTANCE_ID && membership->fenced) {
        return true; /* the loss waits to be accepted */
    }
    if (code == RD_KAFKA_RESP_ERR_FENCED_INSTANCE_ID) {
        if (!has_member_id(membership)) {
            log_notice("this process' session in the group '%s' has ended: joining again",
                       membership->group);
        } else if (membership->fenced_ms == 0 ||
                   now_ms - membership->fenced_ms >= FENCED_AGAIN_MS) {
            log_notice("this process was fenced in the consumer group '%s', because another join "
                       "request used the same group.instance.id; joining again",
                       membership->group);
            membership->fenced_ms = now_ms;
        } else {
            return err_set(
                err, ERR_LOCKED, (int)code,
                "this process has lost its place in the group '%s' twice within a minute (it was "
                "fenced). The cause is a broker problem, or another process with a copy of the "
                "ledger %s. If no such process runs, start this one again",
                membership->group, membership->config->ledger_path);
        }
        membership->fenced = *lost_out = true;
        return true;
    }
    return code == RD_KAFKA_RESP_ERR_NO_ERROR ||
           err_set(err, ERR_FAILED, (int)code, "the member of the group '%s' has failed: %s",
                   membership->group, text);
}

bool membership_step(struct membership *membership, struct err *err)
{
    rd_kafka_event_t *event;
    uint64_t wakes;
    bool lost = false;
    bool fine = true;

    if (membership->client == NULL && membership->change == MEMBERSHIP_LOST) {
        return true; /* accepting it joins */
    }
    if (membership->client == NULL && !join(membership, err)) {
        return false;
    }
    (void)!read(membership->fd, &wakes, sizeof(wakes));
    while (fine && (event = rd_kafka_queue_poll(membership->queue, 0)) != NULL) {
        if (rd_kafka_event_type(event) == RD_KAFKA_EVENT_REBALANCE) {
            fine = take_rebalance(membership, event, &lost, err);
        }
        rd_kafka_event_destroy(event);
    }
    if (!fine || !check_fenced(membership, &lost, err)) {
        return false;
    }
    if (membership->change == MEMBERSHIP_SAME || membership->change == MEMBERSHIP_LOST) {
        return !lost || lose(membership, err);
    }
    return (!lost && membership_is_there(membership)) || lose(membership, err);
}

enum membership_change membership_waiting(const struct membership *membership,
                                          const struct membership_partition **partitions_out,
                                          size_t *count_out)
{
    *partitions_out = membership->partitions;
    *count_out = (size_t)membership->waiting->cnt;
    return membership->change;
}

static void hand_back(struct membership *membership)
{
    for (int i = 0; i < membership->waiting->cnt; i++) {
        rd_kafka_topic_partition_list_del(membership->held, membership->waiting->elems[i].topic,
                                          membership->waiting->elems[i].partition);
    }
}

bool membership_accept(struct membership *membership, struct err *err)
{
    bool given = membership->change == MEMBERSHIP_GIVEN;
    rd_kafka_error_t *error;
    rd_kafka_resp_err_t code;

    assert(membership->change != MEMBERSHIP_SAME);
    if (membership->change == MEMBERSHIP_LOST) {
        return membership_rejoin(membership, err);
    }
    if (given) {
        add_names(membership->held, membership->waiting);
    } else {
        hand_back(membership);
    }
    clear_list(&membership->waiting);
    membership->change = MEMBERSHIP_SAME;
    error = answer(membership, given);
    if (error == NULL) {
        return true;
    }
    code = rd_kafka_error_code(error);
    err_set(err, ERR_FAILED, (int)code, "a change of the group '%s': %s", membership->group,
            rd_kafka_error_string(error));
    rd_kafka_error_destroy(error);
    return false;
}
