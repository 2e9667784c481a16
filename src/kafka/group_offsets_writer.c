/* Writes the job's marks without waiting. One question is under way at a time.
 *
 * Before a new mark is written, the old one is read (O2, the mark). This shows a copy of the ledger
 * that runs at the same time. Kafka has no conditional commit, so both may still overwrite each
 * other's mark between reading and writing; then the next reading shows it. */
#include "kafka/group_offsets_internal.h"

#include "base/advice.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "kafka/client.h"
#include "protocol/verdicts.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

enum {
    GONE_PAUSE_MS = 800, /* 0.7 s after the first try */
    TELL_EVERY_MS = 60000,
};

enum writer_state {
    WRITER_IDLE,
    WRITER_DUE,     /* begins, or begins again, at due_ms */
    WRITER_READING, /* the old mark */
    WRITER_WRITING, /* the new one */
};

struct group_offsets {
    rd_kafka_t *admin;
    char *group;
    struct mark_text mark; /* to be written */
    rd_kafka_queue_t *queue;
    int fd;
    enum writer_state state;
    int64_t due_ms; /* while a question is under way: when it is given up */
    int64_t pause_ms;
    int64_t told_ms;
    struct group_offset *items; /* to be written; their topics are owned */
    struct group_offset *old;   /* what the group has; their topics are those of `items` */
    size_t count;
    size_t at;           /* where the part begins that is read or written now */
    int64_t known_batch; /* up to this one, marks are from earlier starts */
    bool occupied;       /* the group has members */
    int64_t written;
};

static void mark_forget_question(struct group_offsets *writer)
{
    if (writer->queue != NULL) {
        rd_kafka_queue_io_event_enable(writer->queue, -1, NULL, 0);
        rd_kafka_queue_destroy(writer->queue);
        writer->queue = NULL;
    }
}

static void new_question(struct group_offsets *writer)
{
    static const uint64_t ONE = 1;

    mark_forget_question(writer);
    writer->queue = rd_kafka_queue_new(writer->admin);
    rd_kafka_queue_io_event_enable(writer->queue, writer->fd, &ONE, sizeof(ONE));
}

static void free_items(struct group_offsets *writer)
{
    for (size_t i = 0; i < writer->count; i++) {
        free((char *)writer->items[i].topic);
    }
    free(writer->items);
    free(writer->old);
    writer->items = writer->old = NULL;
    writer->count = 0;
}

struct group_offsets *group_offsets_new(rd_kafka_t *admin, const char *group, const char *uuid,
                                        const char *incarnation, int64_t known_batch)
{
    struct group_offsets *writer = mem_zero(sizeof(*writer));

    writer->admin = admin;
    writer->group = mem_text(group);
    writer->known_batch = known_batch;
    assert(strlen(uuid) == UUID_SIZE - 1 && strlen(incarnation) == INCARNATION_SIZE - 1);
    memcpy(writer->mark.uuid, uuid, UUID_SIZE);
    memcpy(writer->mark.incarnation, incarnation, INCARNATION_SIZE);
    writer->mark.delivery = DELIVERY_IDEMPOTENT;
    writer->mark.slice = writer->mark.slices = 1;
    writer->fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    assert(writer->fd >= 0);
    return writer;
}

void group_offsets_know(struct group_offsets *writer, int64_t batch)
{
    writer->known_batch = batch;
}

void group_offsets_free(struct group_offsets *writer)
{
    if (writer == NULL) {
        return;
    }
    mark_forget_question(writer);
    free_items(writer);
    close(writer->fd);
    free(writer->group);
    free(writer);
}

void group_offsets_begin(struct group_offsets *writer, int64_t batch,
                         const struct group_offset *items, size_t count)
{
    assert(writer->state == WRITER_IDLE && batch >= 0);
    free_items(writer);
    writer->mark.batch = batch;
    writer->count = count;
    writer->items = mem_array(count, sizeof(writer->items[0]));
    writer->old = mem_array(count, sizeof(writer->old[0]));
    for (size_t i = 0; i < count; i++) {
        writer->items[i] = items[i];
        writer->items[i].topic = mem_text(items[i].topic);
        writer->old[i] = writer->items[i];
    }
    writer->pause_ms = RETRY_MS_FIRST;
    writer->due_ms = 0;
    writer->state = WRITER_DUE;
}

/* May the old mark be overwritten? An error if it is somebody else's, or newer than ours. */
static bool mark_judge(struct group_offsets *writer, struct err *err)
{
    const struct mark_text *we = &writer->mark;

    for (size_t i = 0; i < writer->count; i++) {
        const struct group_offset *old = &writer->old[i];
        const struct mark_text *they = &old->text;

        /* A start accepts the mark of a ledger that had no batch. Our first batch replaces it. */
        if (!old->ours || (verdict_mark_says_nothing(they) && we->batch > MARK_BATCH_NONE)) {
            continue;
        }
        if (strcmp(they->uuid, we->uuid) != 0 ||
            (they->batch > writer->known_batch &&
             strcmp(they->incarnation, we->incarnation) != 0)) {
            return err_set(
                err, ERR_DECISION, 0,
                "group '%s' has an offset for %s[%" PRId32
                "] that another process has committed (ledger id %.12s, start id %s, batch %" PRId64
                "). This process has ledger id %.12s and start id %s. So %s%s",
                writer->group, old->topic, old->partition, they->uuid, they->incarnation,
                they->batch, we->uuid, we->incarnation,
                strcmp(they->uuid, we->uuid) != 0
                    ? "another job uses this group: give one of the jobs another group.id"
                    : "another process works on a copy of this ledger: end one of the two, then ",
                strcmp(they->uuid, we->uuid) != 0 ? "" : advice_command("reconcile").text);
        }
        if (they->batch > we->batch) {
            return err_set(err, ERR_DECISION, 0,
                           "group '%s' at %s[%" PRId32 "] has the offsets of batch %" PRId64
                           ", but the job's ledger ends at batch %" PRId64
                           ", so the ledger is out of date. If you have a newer ledger file, start "
                           "the job with that file. Otherwise bring the ledger up to date: %s",
                           writer->group, old->topic, old->partition, they->batch, we->batch,
                           advice_command("reconcile").text);
        }
    }
    return true;
}

/* About the part that begins at `at`. */
static void begin_question(struct group_offsets *writer, enum writer_state state)
{
    size_t part = group_offsets_part(writer->count, writer->at);

    new_question(writer);
    writer->state = state;
    writer->due_ms = clock_monotonic_ms() + CLIENT_GROUP_CALL_MS;
    if (state == WRITER_READING) {
        group_offsets_ask(writer->admin, writer->group, OFFSETS_AS_THEY_ARE,
                          &writer->old[writer->at], part, writer->queue);
        return;
    }
    group_offsets_send(writer->admin, writer->group, &writer->items[writer->at], part,
                       &writer->mark, writer->queue);
}

/* The group takes the other topics' offsets all the same. Brokers that have just started may not
 * know a topic yet, so this isn't believed at once. Whoever reads a forbidden topic tells of it. */
static bool is_about_one(const struct group_offsets *writer, const struct err *err)
{
    return (err->cause == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED && err->topic[0] != '\0') ||
           (writer->state == WRITER_WRITING && writer->pause_ms >= GONE_PAUSE_MS &&
            client_errors_is_missing((rd_kafka_resp_err_t)err->cause));
}

static bool try_later(struct group_offsets *writer, struct err *err)
{
    int64_t now_ms = clock_monotonic_ms();

    writer->occupied = err->cause == RD_KAFKA_RESP_ERR_UNKNOWN_MEMBER_ID;
    if (err->kind != ERR_TEMPORARY && !writer->occupied) {
        writer->state = WRITER_IDLE;
        return false;
    }
    if (now_ms - writer->told_ms >= TELL_EVERY_MS || writer->told_ms == 0) {
        writer->told_ms = now_ms;
        log_warning("cannot commit the group's offsets of batch %" PRId64 ": %s; %s",
                    writer->mark.batch, err->text,
                    writer->occupied ? "trying again until the group is free" : "trying again");
    }
    writer->state = writer->occupied ? WRITER_IDLE : WRITER_DUE;
    writer->due_ms = now_ms + writer->pause_ms;
    writer->pause_ms = writer->pause_ms * 2 < RETRY_MS_MAX ? writer->pause_ms * 2 : RETRY_MS_MAX;
    return true;
}

static bool mark_take_answer(struct group_offsets *writer, rd_kafka_event_t *event, struct err *err)
{
    const rd_kafka_topic_partition_list_t *list = NULL;
    struct err trouble = {.kind = ERR_NONE};
    bool reading = writer->state == WRITER_READING;

    if (!group_offsets_open_answer(event, reading ? "reading the mark" : "writing the mark",
                                   writer->group, &list, &trouble) &&
        !is_about_one(writer, &trouble)) {
        if (!try_later(writer, &trouble)) {
            *err = trouble;
            return false;
        }
        return true;
    }
    client_note_answer(writer->admin);
    if (reading) {
        group_offsets_take(list, &writer->old[writer->at],
                           group_offsets_part(writer->count, writer->at));
    }
    writer->at += TOGETHER_MAX;
    if (writer->at < writer->count) {
        begin_question(writer, writer->state);
        return true;
    }
    writer->at = 0;
    if (!reading) {
        writer->written = writer->mark.batch;
        writer->state = WRITER_IDLE;
        writer->occupied = false;
        writer->told_ms = 0;
        return true;
    }
    if (!mark_judge(writer, err)) {
        writer->state = WRITER_IDLE;
        return false;
    }
    begin_question(writer, WRITER_WRITING);
    return true;
}

bool group_offsets_step(struct group_offsets *writer, struct err *err)
{
    rd_kafka_event_t *event;
    uint64_t count;
    bool fine;

    rd_kafka_poll(writer->admin, 0); /* error events */
    /* Clear the descriptor in the idle state too, or it would wake the loop again and again. */
    if (read(writer->fd, &count, sizeof(count)) < 0 && errno != EAGAIN) {
        return err_set(err, ERR_FAILED, errno, "reading an eventfd: %s", strerror(errno));
    }
    if (writer->state == WRITER_IDLE) {
        return true;
    }
    if (writer->count == 0) {
        writer->written = writer->mark.batch;
        writer->state = WRITER_IDLE;
        return true;
    }
    if (writer->state == WRITER_DUE) {
        if (clock_monotonic_ms() >= writer->due_ms) {
            writer->at = 0;
            begin_question(writer, WRITER_READING);
        }
        return true;
    }
    event = rd_kafka_queue_poll(writer->queue, 0);
    if (event == NULL && clock_monotonic_ms() >= writer->due_ms) {
        group_offsets_refuse("writing the mark", writer->group, RD_KAFKA_RESP_ERR__TIMED_OUT,
                             "no answer", err);
        return try_later(writer, err);
    }
    if (event == NULL) {
        return true;
    }
    fine = mark_take_answer(writer, event, err);
    rd_kafka_event_destroy(event);
    return fine;
}

bool group_offsets_idle(const struct group_offsets *writer)
{
    return writer->state == WRITER_IDLE;
}

bool group_offsets_occupied(const struct group_offsets *writer)
{
    return writer->occupied;
}

int64_t group_offsets_written(const struct group_offsets *writer)
{
    return writer->written;
}

int group_offsets_fd(const struct group_offsets *writer)
{
    return writer->fd;
}
