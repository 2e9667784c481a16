/* Where the other group's offset lies in a partition:
 *
 *     ── fine ──► began ── both have written ──► next ── only the group has written ──►
 *
 * `next` is what the database has, so it lies before a staged batch that the database lacks. */
#include "job/database/second_writer.h"

#include "base/advice.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/strbuf.h"
#include "job/database/database_admin.h"
#include "kafka/group_members.h"
#include "ledger/ledger_skipped.h"

#include <inttypes.h>
#include <stdlib.h>

enum { LIST_BYTES_MAX = 400 }; /* a list of partitions ends here, to leave room for the advice */

static const struct patience LOOK = {.timeout_ms = START_GROUP_LOOK_MS};

/* How far the job is. */
struct position {
    struct group_offset *next;
    int64_t *began; /* for each of `next` */
    size_t count;
    bool is_shared; /* other processes may have further partitions */
    bool can_skip;  /* I7, the jump, is possible */
    bool is_first;  /* no batch has arrived */
};

/* How the group's offsets differ from that. */
struct overlap {
    struct buffer both;  /* the offsets that both have written */
    struct buffer ahead; /* those that only the group has written, */
    struct buffer skips; /* … and the options that skip them */
    bool is_behind;      /* in some partition, the job has written more */
    bool has_members;
};

bool second_writer_is_watched(const struct config *config)
{
    return config->start_takeover && config->start_group != NULL;
}

static void position_add(struct position *position, struct group_offset next, int64_t began)
{
    position->next = mem_grow(position->next, position->count + 1, sizeof(*position->next));
    position->began = mem_grow(position->began, position->count + 1, sizeof(*position->began));
    position->next[position->count] = next;
    position->began[position->count++] = began;
}

static void position_deinit(struct position *position)
{
    free(position->next);
    free(position->began);
}

/* ---- a watched group ---- */

/* A range that the message has no room for gets a warning. `who` has written it. */
static void overlap_list(struct buffer *list, const char *who, const struct group_offset *item,
                         int64_t from, int64_t until)
{
    char *range;

    if (from >= until) {
        return;
    }
    range = mem_print("%" PRId64 " to %" PRId64 " of '%s'[%" PRId32 "]", from, until - 1,
                      item->topic, item->partition);
    if (list->size >= LIST_BYTES_MAX) {
        log_warning("%s may have written offsets %s", who, range);
    } else {
        strbuf_list(list, ", ", "%s", range);
        if (list->size >= LIST_BYTES_MAX) {
            strbuf_add(list, ", and any in the warnings");
        }
    }
    free(range);
}

/* `theirs`: the group's offset. A member writes before it commits, and goes on when the job has
 * stopped. So it may repeat all that the job has written. */
static void overlap_add(struct overlap *overlap, const struct group_offset *theirs, int64_t began,
                        int64_t next)
{
    const int64_t offset = theirs->offset;

    overlap->is_behind |= offset < next && next > 0;
    overlap_list(&overlap->both, "both the connector and the job", theirs, began,
                 offset < next && !overlap->has_members ? offset : next);
    if (offset > began && offset > next) {
        overlap_list(&overlap->ahead, "only the connector", theirs, next, offset);
        strbuf_add(&overlap->skips, " --to '%s[%" PRId32 "]=%" PRId64 "'", theirs->topic,
                   theirs->partition, offset);
    }
}

static struct overlap overlap_find(rd_kafka_t *admin, const char *group,
                                   const struct position *position)
{
    struct group_offset *items = mem_array(position->count, sizeof(*items));
    struct overlap overlap = {0};
    bool has_offset = false;
    enum group_use use;
    struct err trouble;
    bool ok;

    for (size_t i = 0; i < position->count; i++) {
        items[i] = position->next[i];
    }
    ok = group_offsets_read(admin, group, OFFSETS_AS_THEY_ARE, items, position->count, &LOOK,
                            &trouble);
    if (!ok) {
        log_warning("cannot look for a second writer, that is, whether the old sink (consumer "
                    "group '%s') is running again: %s. If this warning repeats, check that the "
                    "job's Kafka user has the ACL Describe on that group",
                    group, trouble.text);
    }
    for (size_t i = 0; i < position->count; i++) {
        items[i].offset = ok ? items[i].offset : -1;
        has_offset |= items[i].offset >= 0;
    }
    overlap.has_members = group_members_ask_use(admin, group, has_offset, &LOOK, &use, &trouble) &&
                          use == GROUP_USE_MEMBERS;
    for (size_t i = 0; i < position->count; i++) {
        overlap_add(&overlap, &items[i], position->began[i], position->next[i].offset);
    }
    free(items);
    return overlap;
}

/* Names only the ways on that work in this position, and write nothing more twice. */
static void overlap_advise(const struct overlap *overlap, const struct position *position,
                           struct buffer *text)
{
    if (overlap->ahead.size == 0) {
        strbuf_add(text, "If the connector fills the same tables, delete it, and check those rows. "
                         "To continue, remove input.start.takeover");
        return;
    }
    strbuf_add(text,
               "If the group fills other tables, or the job shall write these records too, remove "
               "input.start.takeover%s. Otherwise keep the connector stopped. ",
               position->is_first ? " and input.start" : "");
    if (overlap->is_behind || position->is_shared) {
        strbuf_add(text, "Give it the offsets that this prints, as in oncesink-jdbc(7): %s. ",
                   advice_command("offsets --connect").text);
    }
    strbuf_add(text,
               "Then take over with a new job: change job.name, and any group.id and ledger.path");
    if (position->can_skip && overlap->skips.size < LIST_BYTES_MAX) {
        strbuf_add(text, ". Or keep this job%s, and run: %s%s --reason takeover --yes",
                   overlap->both.size > 0 ? ", delete the connector, remove input.start.takeover"
                                          : "",
                   advice_command("skip").text, strbuf_text(&overlap->skips));
    }
}

static bool position_check_watched(rd_kafka_t *admin, const struct config *config,
                                   const struct position *position, struct err *err)
{
    struct overlap overlap = overlap_find(admin, config->start_group, position);
    struct buffer text = {0};
    const bool ok = !overlap.has_members && overlap.both.size == 0 && overlap.ahead.size == 0;

    if (overlap.both.size > 0) {
        strbuf_add(&text, "Both that group and the job may have written offsets %s. ",
                   strbuf_text(&overlap.both));
    }
    if (overlap.ahead.size > 0) {
        strbuf_add(&text, "That group is ahead of the job by offsets %s. ",
                   strbuf_text(&overlap.ahead));
    }
    if (!ok && position->is_shared) {
        strbuf_add(&text, "Both may have written all offsets from the takeover up to the job's. ");
    }
    if (overlap.has_members) {
        strbuf_add(&text, "Stop or delete the connector, then start again. If the group fills "
                          "other tables, remove input.start.takeover");
    } else if (!ok) {
        overlap_advise(&overlap, position, &text);
    }
    if (!ok) {
        err_set(err, ERR_DECISION, 0, "the tables have a second writer: group '%s' %s. %s",
                config->start_group, overlap.has_members ? "has members" : "has read on",
                strbuf_text(&text));
    }
    buffer_deinit(&text);
    buffer_deinit(&overlap.both);
    buffer_deinit(&overlap.ahead);
    buffer_deinit(&overlap.skips);
    return ok;
}

bool second_writer_check_shared(rd_kafka_t *admin, const struct config *config,
                                const struct shared_offsets *held, struct err *err)
{
    struct position position = {.is_shared = true};
    bool ok;

    for (size_t i = 0; i < held->count; i++) {
        const struct shared_offset *row = &held->items[i];
        const struct group_offset next = {
            .topic = row->topic, .partition = row->partition, .offset = row->next_offset};

        position_add(&position, next, next.offset); /* nothing stores where a shared job began */
    }
    ok = position_check_watched(admin, config, &position, err);
    position_deinit(&position);
    return ok;
}

bool second_writer_check_table(rd_kafka_t *admin, const struct config *config, const char *table,
                               const struct group_offset *partitions, size_t count, struct err *err)
{
    struct err ignored;

    if (start_group_is_ahead(admin, config, partitions, count, &ignored)) {
        return err_set(
            err, ERR_DECISION, 0,
            "the database has no table %s, but the old sink (group '%s') has already read the "
            "topic for that table. The old sink may have written to another table. Check "
            "output.table and output.database. If you want a new table without the earlier "
            "records, create the table yourself, or remove input.start.takeover",
            table, config->start_group);
    }
    return true;
}

bool second_writer_check_tables(rd_kafka_t *admin, const struct targets *targets,
                                const struct ledger_inputs *inputs, struct err *err)
{
    const struct config *config = targets->config;
    bool ok = true;

    if (!second_writer_is_watched(config) || !config->table.create_tables) {
        return true;
    }
    for (size_t t = 0; ok && t < targets->count; t++) {
        const struct target *target = targets->items[t];
        struct position zero = {0};

        for (size_t i = 0; target->needs_ddl && target->def == NULL && i < inputs->count; i++) {
            const struct group_offset first = {.topic = inputs->items[i].topic,
                                               .partition = inputs->items[i].partition};

            if (strlist_has(&target->topics, first.topic)) {
                position_add(&zero, first, 0);
            }
        }
        ok = second_writer_check_table(admin, config, target->name, zero.next, zero.count, err);
        position_deinit(&zero);
    }
    return ok;
}

/* ---- a job that isn't shared ---- */

static bool position_check_unwatched(rd_kafka_t *admin, const struct config *config,
                                     const struct position *position, struct err *err)
{
    struct err why;

    if (!start_group_is_ahead(admin, config, position->next, position->count, &why)) {
        return true;
    }
    if (position->is_first) {
        return err_set(err, ERR_DECISION, 0,
                       "%s. The job has not processed any records yet. To start at the group's "
                       "current offsets, move the job's ledger %s to another folder, and start the "
                       "job again. If the job should also read the records that the group has "
                       "already read, set input.start = earliest",
                       why.text, config->ledger_path);
    }
    log_warning("%s", why.text);
    return true;
}

/* Fills a zero position, which borrows the topics of `inputs`. */
static bool position_load(struct position *position, const struct config *config,
                          struct ledger *ledger, const struct ledger_inputs *inputs,
                          const struct patience *patience, struct err *err)
{
    struct ledger_skipped skipped = {0};
    struct batch batch = {0};
    bool in_doubt = false;
    bool is_lacking = false;
    bool is_anew = false;
    bool ok = ledger_has_begun_anew(ledger, &is_anew, err) &&
              ledger_skipped_load(ledger, &skipped, err) &&
              ledger_unsettled(ledger, &batch, &in_doubt, err);

    /* A job that doesn't watch the group needs PostgreSQL's answer only for its first batch. */
    if (ok && in_doubt && batch.is_staged && config->database != NULL &&
        (config->start_takeover || batch.number == 1)) {
        is_lacking = patience == NULL;
        ok = is_lacking || database_lacks_batch(config, ledger, patience, &is_lacking, err);
    }
    for (size_t i = 0; ok && i < inputs->count; i++) {
        const struct ledger_input *input = &inputs->items[i];
        const int64_t range =
            is_lacking ? batch_find_range(&batch, input->topic, input->partition) : -1;
        const struct group_offset next = {.topic = input->topic,
                                          .partition = input->partition,
                                          .offset = range < 0 ? input->next_offset
                                                              : batch.ranges[range].from};
        const int64_t began = input->began_offset < 0 ? next.offset : input->began_offset;

        if (strlist_has(&config->input_topics, input->topic)) {
            position_add(position, next,
                         ledger_skipped_pass(&skipped, input->topic, input->partition, began));
        }
    }
    position->can_skip = !in_doubt;
    position->is_first = !is_anew && ledger_identity(ledger)->batch == (is_lacking ? 1 : 0);
    ledger_skipped_deinit(&skipped);
    batch_deinit(&batch);
    return ok;
}

bool second_writer_check_ledger(rd_kafka_t *admin, const struct config *config,
                                struct ledger *ledger, const struct patience *patience,
                                struct err *err)
{
    struct ledger_inputs inputs = {0};
    struct position position = {0};
    bool ok;

    if (config->start_group == NULL) {
        return true;
    }
    ok = ledger_inputs_load(ledger, &inputs, err) &&
         position_load(&position, config, ledger, &inputs, patience, err);
    if (ok && position.count > 0) {
        ok = config->start_takeover ? position_check_watched(admin, config, &position, err)
                                    : position_check_unwatched(admin, config, &position, err);
    }
    position_deinit(&position);
    ledger_inputs_deinit(&inputs);
    return ok;
}
