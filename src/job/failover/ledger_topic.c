/* The topic while the job runs: what follows from a failed sync, and the watch between syncs.
 *
 * K8, the last writer. After trouble the producer is replaced (T2, the unclean answer; T3, the
 * abort). But a new producer fences, also the process that may have replaced this one:
 *
 *     are we the last writer? → fence → are we still, and is our last commit there? → send again
 *
 * The first look spares the other process. The second one decides.
 *
 * K9, the lost topic. A sync notices offsets that go back. The watch asks where the log begins and
 * ends. If the end isn't ours, it only commits: that sync finds out why. */
#include "job/failover/ledger_topic_internal.h"

#include "base/clamp.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/mem.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum {
    LOOK_MS = 1000,  /* for other programs' edits */
    ASK_MS = 3000,   /* for the log's start and end, */
    ANSWER_MS = 500, /* … and so long the answer may take */
    LATE_MS = 2000,  /* a sync may take so long without a word, and even after a stop */
    SHORT_PATIENCE_MS = 5000,
    FENCED_PAUSE_MS = 1000, /* whoever has fenced us needs a moment to commit `owner` */
    BACK_OFF_MS = 200,
    BACK_OFF_MS_MAX = 5000,
    TIMEOUTS_MAX = 2,
    HEAVY_MIB = 256,
    HEAVY_FACTOR = 10,
};

bool topic_refuse_lost(const struct ledger_topic *it, const char *what, struct err *err)
{
    return err_set(
        err, ERR_RESTART, 0,
        "ledger.topic '%s' %s. Restart the job on the machine that ran the job last, and keep that "
        "machine's ledger file: the job fills the topic again from that file",
        it->name, what);
}

/* A topic that has lost its end may show an earlier owner. But its head is older than ours then. */
bool topic_check_writer(const struct ledger_topic *it, const struct ledger_image *tail,
                        struct err *err)
{
    if (tail->writer[0] == '\0' || tail->head.timeline.commits < it->replica.acknowledged) {
        return topic_refuse_lost(it, "has lost its end, or was recreated", err);
    }
    return strcmp(tail->writer, it->replica.timeline.id) == 0 ||
           err_set(err, ERR_RESTART, 0,
                   "another process has taken the job over, through ledger.topic '%s'; nothing is "
                   "lost, and after a restart this process is a standby. If this machine was not "
                   "down, raise session.timeout.ms",
                   it->name);
}

/* The `at_least` for a look at our last commit, whose marker may not be written yet. A topic that
 * has lost its end doesn't reach so far. */
static bool topic_ask_committed(struct ledger_topic *it, int64_t *until_out, struct err *err)
{
    const int64_t committed = atomic_load(&it->writer.committed_until);

    if (!topic_ask_offset(it, OFFSET_LOG_END, until_out, err)) {
        return false;
    }
    *until_out = *until_out < committed ? *until_out : committed;
    return true;
}

/* `at_least`: as in topic_read_tail. */
static bool topic_check_tail(struct ledger_topic *it, int64_t at_least, struct err *err)
{
    struct ledger_image tail;
    struct offset_span log;

    if (!topic_read_tail(it, at_least, &tail, &log, err)) {
        return err->kind == ERR_PRODUCER &&
               topic_refuse_lost(it, "has a transaction that hangs", err);
    }
    return topic_check_writer(it, &tail, err) &&
           (log.from == it->log_start || topic_refuse_lost(it, "has lost its first records", err));
}

void ledger_topic_warn_of_no_ledger(const struct config *config)
{
    log_warning("ledger.topic '%s' has no ledger yet. If the job has run before, this machine's "
                "ledger may be outdated, so don't run a recovery command here yet. First check the "
                "topic's name, and start the machine that ran the job last",
                config->ledger_topic);
}

bool ledger_topic_is_empty(const struct ledger_topic *it)
{
    return it->replica.acknowledged == 0;
}

void ledger_topic_explain(struct ledger_topic *it, struct err *err)
{
    struct ledger_image tail;
    struct offset_span log;
    struct err found;
    struct patience patience;
    int64_t until;

    if (it == NULL || it->writer.producer == NULL || err->kind != ERR_DECISION) {
        return;
    }
    patience = it->patience;
    it->patience = (struct patience){.timeout_ms = SHORT_PATIENCE_MS};
    if (topic_ask_committed(it, &until, &found) &&
        topic_read_tail(it, until, &tail, &log, &found) && !topic_check_writer(it, &tail, &found)) {
        *err = found;
    } else if (ledger_topic_is_empty(it)) {
        ledger_topic_warn_of_no_ledger(it->config);
    }
    it->patience = patience;
}

/* ---- after a failed sync ---- */

static bool topic_replace_producer(struct ledger_topic *it, struct err *err)
{
    const bool is_fenced = err->cause == RD_KAFKA_RESP_ERR_PRODUCER_FENCED ||
                           err->cause == RD_KAFKA_RESP_ERR__FENCED ||
                           err->cause == RD_KAFKA_RESP_ERR_INVALID_PRODUCER_EPOCH;
    const int64_t pause_ms = clamp((int64_t)it->writer.failures++ * BACK_OFF_MS,
                                   is_fenced ? FENCED_PAUSE_MS : 0, BACK_OFF_MS_MAX);
    const struct err trouble = *err;
    struct wait wait;
    int64_t end;

    wait_init(&wait, &it->patience);
    if (!wait_pause(&wait, pause_ms, err) || !topic_await(it, TOPIC_GONE_MS, err)) {
        return false;
    }
    if (topic_known(it)->partitions == 0) {
        return topic_refuse_lost(it, "is gone", err);
    }
    if (!topic_ask_committed(it, &end, err) || !topic_check_tail(it, end, err)) {
        return false;
    }
    log_warning("ledger.topic '%s': %s; replacing its producer", it->name, trouble.text);
    return writer_fence(it, err) && topic_ask_offset(it, OFFSET_LOG_END, &end, err) &&
           topic_check_tail(it, end, err);
}

static bool topic_mend(void *arg, struct err *err)
{
    struct ledger_topic *it = arg;

    if (it->writer.timeouts >= TIMEOUTS_MAX) {
        return err_set(err, ERR_SETTINGS, 0,
                       "the ledger's pages take longer to reach ledger.topic '%s' than a "
                       "transaction may last: raise transaction.timeout.ms above %" PRId64
                       ", and the brokers' transaction.max.timeout.ms if that is lower",
                       it->name, it->writer.timeout_ms);
    }
    if (err->kind == ERR_DECISION) {
        return err_wrap(err, "ledger.topic '%s'", it->name);
    }
    while (err->kind == ERR_PRODUCER) {
        if (topic_replace_producer(it, err)) {
            topic_end_reading(it);
            return true;
        }
    }
    if (err->kind == ERR_TEMPORARY) {
        err->kind = ERR_RESTART; /* no caller may try again */
    }
    return false;
}

/* ---- the watch ---- */

/* Now and then. False: there is no answer. A topic that is gone has the span −1 to −1. */
static bool topic_watch(struct ledger_topic *it, struct offset_span *log_out)
{
    rd_kafka_resp_err_t code;

    if (clock_monotonic_ms() - it->asked_ms < ASK_MS) {
        return false;
    }
    *log_out = (struct offset_span){-1, -1};
    rd_kafka_poll(it->admin, 0); /* error events */
    code = rd_kafka_query_watermark_offsets(it->admin, it->name, 0, &log_out->from, &log_out->until,
                                            ANSWER_MS);
    it->asked_ms = clock_monotonic_ms();
    return code == RD_KAFKA_RESP_ERR_NO_ERROR || client_errors_is_missing(code);
}

/* librdkafka would wait for a deleted topic until the transaction's time is over. */
static void topic_wait(void *arg, int64_t waited_ms)
{
    struct ledger_topic *it = arg;
    const bool is_stopped = it->patience.stopped != NULL && it->patience.stopped(it->patience.arg);
    struct offset_span log;

    if (waited_ms < LATE_MS) {
        return;
    }
    wait_tell_brokers("ledger.topic '%s' hasn't taken the last commit yet", it->name);
    if (is_stopped || (topic_watch(it, &log) && log.until < 0)) {
        ledger_topic_interrupt(it);
    }
}

bool ledger_topic_step(struct ledger_topic *it, struct ledger *ledger, struct err *err)
{
    struct offset_span log;
    bool is_synced;

    if (clock_monotonic_ms() - it->looked_ms < LOOK_MS) {
        return true;
    }
    if (!standby_step(it, err) || !ledger_synced(ledger, false, &is_synced, err)) {
        return false;
    }
    if (!is_synced) {
        return true; /* the writer is the other thread's */
    }
    it->looked_ms = clock_monotonic_ms();
    rd_kafka_poll(it->writer.producer, 0); /* error events */
    if (!topic_watch(it, &log)) {
        ledger_pages_renew(ledger, false);
        return true;
    }
    if (log.from > it->log_start) {
        return topic_refuse_lost(it, "has lost its first records", err);
    }
    /* Our last record has its marker behind it, which a busy job may not wait for. */
    ledger_pages_renew(ledger, log.until != it->writer.last_offset + 2 &&
                                   it->looked_ms - it->writer.acknowledged_ms >= LOOK_MS);
    return true;
}

/* ---- beginning and end ---- */

bool ledger_topic_open(const struct config *config, const struct patience *patience,
                       struct ledger_topic **topic_out, struct err *err)
{
    struct ledger_topic *it = mem_zero(sizeof(*it));

    it->config = config;
    it->name = config->ledger_topic;
    it->patience = *patience;
    it->replica = (struct ledger_replica){.send = writer_send,
                                          .mend = topic_mend,
                                          .wait = topic_wait,
                                          .arg = it,
                                          .topic = it->name_and_id};
    *topic_out = it;
    return ledger_draw_digits(it->replica.timeline.id, UUID_SIZE, err) &&
           ledger_file_lock(config->ledger_path, &it->file, err);
}

const struct ledger *ledger_topic_lock(const struct ledger_topic *it)
{
    return it == NULL ? NULL : it->file.unopened;
}

bool ledger_topic_follow(struct ledger_topic *it, struct ledger *ledger, struct err *err)
{
    return job_definition_find_digest(ledger, &it->digest, err) &&
           ledger_pages_follow(ledger, &it->replica, err);
}

bool ledger_topic_keep_first(const struct ledger_topic *it, struct ledger *ledger, struct err *err)
{
    return it == NULL || job_definition_keep_first(&it->definition, ledger, err);
}

bool ledger_topic_has_new_definition(const struct ledger_topic *it)
{
    return it != NULL && it->digest != it->definition.digest;
}

bool ledger_topic_define(struct ledger_topic *it, struct ledger *ledger, struct err *err)
{
    bool is_synced;

    if (it == NULL) {
        return true;
    }
    if (!job_definition_check_files(&it->definition, it->config, err)) {
        return false;
    }
    if (it->digest == it->definition.digest) {
        return true;
    }
    if (!ledger_synced(ledger, true, &is_synced, err)) { /* that thread reads the digest */
        return false;
    }
    it->digest = it->definition.digest;
    return job_definition_store(&it->definition, ledger, err);
}

void ledger_topic_interrupt(struct ledger_topic *it)
{
    if (it != NULL) {
        atomic_store(&it->writer.is_interrupted, true);
    }
}

void ledger_topic_close(struct ledger_topic *it)
{
    if (it == NULL) {
        return;
    }
    writer_close(&it->writer);
    standby_leave(it);
    topic_disconnect(it);
    ledger_image_deinit(&it->image);
    job_definition_deinit(&it->definition);
    ledger_close(it->file.unopened);
    free(it);
}

/* ---- for others to see ---- */

bool ledger_topic_is_standby(const struct ledger_topic *it)
{
    return it != NULL && it->is_standby;
}

int64_t ledger_topic_sent_bytes(const struct ledger_topic *it)
{
    return it == NULL ? 0 : atomic_load(&it->writer.sent_bytes);
}

void ledger_topic_weigh(struct ledger_topic *it, size_t input_bytes)
{
    int64_t sent;

    if (it == NULL || it->input_bytes < 0 || input_bytes == 0) {
        return;
    }
    if (it->input_bytes == 0) {
        it->first_bytes = ledger_topic_sent_bytes(it); /* may be the whole ledger */
    }
    it->input_bytes += (int64_t)input_bytes;
    sent = ledger_topic_sent_bytes(it) - it->first_bytes;
    if (sent >> 20 >= HEAVY_MIB && sent / it->input_bytes >= HEAVY_FACTOR) {
        log_warning(
            "ledger.topic '%s' has received %" PRId64 " MiB of SQLite pages for %" PRId64
            " MiB of input. Each batch sends each page that it changes, so scattered updates cost "
            "a page for each row. With a longer batch.interval.ms, the job sends fewer pages",
            it->name, sent >> 20, it->input_bytes >> 20);
        it->input_bytes = -1;
    }
}
