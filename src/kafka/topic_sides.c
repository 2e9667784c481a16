/* One struct topic_metadata for each cluster. */
#include "kafka/topic_sides.h"

#include "base/clock.h"
#include "base/mem.h"
#include "base/strlist.h"
#include "base/wait.h"

#include <stdlib.h>
#include <string.h>

void topic_sides_add(struct topic_sides *topics, enum side side, char *name)
{
    strlist_add_once(&topics->names[side], name);
}

static struct topic_metadata *open_side(rd_kafka_t *admin, struct strlist *names)
{
    struct topic_metadata *known =
        topic_metadata_new(admin, (const char *const *)names->items, names->count);

    strlist_deinit(names);
    return known;
}

void topic_sides_open(struct topic_sides *topics, rd_kafka_t *const admins[SIDES])
{
    bool one_cluster = admins[SIDE_INPUTS] == admins[SIDE_OUTPUTS];
    struct strlist *outputs = &topics->names[SIDE_OUTPUTS];

    for (size_t i = 0; one_cluster && i < outputs->count; i++) {
        topic_sides_add(topics, SIDE_INPUTS, mem_text(outputs->items[i]));
    }
    topics->known[SIDE_INPUTS] = open_side(admins[SIDE_INPUTS], &topics->names[SIDE_INPUTS]);
    if (one_cluster) {
        strlist_deinit(outputs);
        topics->known[SIDE_OUTPUTS] = topics->known[SIDE_INPUTS];
    } else {
        topics->known[SIDE_OUTPUTS] = open_side(admins[SIDE_OUTPUTS], outputs);
    }
}

/* How many clusters must be asked. */
static enum side clusters(const struct topic_sides *topics)
{
    return topics->known[SIDE_INPUTS] == topics->known[SIDE_OUTPUTS] ? SIDE_OUTPUTS : SIDES;
}

void topic_sides_close(struct topic_sides *topics)
{
    for (enum side side = 0; side < clusters(topics); side++) {
        topic_metadata_free(topics->known[side]);
    }
    *topics = (struct topic_sides){0};
}

void topic_sides_note_hidden(struct topic_sides *topics)
{
    for (enum side side = 0; side < clusters(topics); side++) {
        topic_metadata_note_hidden(topics->known[side]);
    }
}

const struct topic_info *topic_sides_find(const struct topic_sides *topics, enum side side,
                                          const char *topic)
{
    return topic_metadata_find(topics->known[side], topic);
}

size_t topic_sides_largest_request(const struct topic_sides *topics,
                                   const struct definition *definition)
{
    size_t least = 0;

    for (size_t i = 0; i < definition->output_count; i++) {
        const struct topic_info *info =
            topic_sides_find(topics, SIDE_OUTPUTS, definition->outputs[i].topic);

        if (info != NULL && info->max_message_bytes > 0 &&
            (least == 0 || (size_t)info->max_message_bytes < least)) {
            least = (size_t)info->max_message_bytes;
        }
    }
    return least;
}

bool topic_sides_refresh(struct topic_sides *topics, const struct patience *patience,
                         struct err *err)
{
    bool ok = true;

    for (enum side side = 0; ok && side < clusters(topics); side++) {
        ok = topic_metadata_refresh(topics->known[side], patience, err);
    }
    return ok;
}

bool topic_sides_find_hidden(struct topic_sides *topics, const struct patience *patience,
                             struct err *err)
{
    bool ok = true;

    for (enum side side = 0; ok && side < clusters(topics); side++) {
        ok = topic_metadata_find_hidden(topics->known[side], patience, err);
    }
    return ok;
}

void topic_sides_suggest(const struct topic_sides *topics, struct err *err)
{
    size_t size = strlen(err->text);

    for (enum side side = 0; strlen(err->text) == size && side < clusters(topics); side++) {
        topic_metadata_suggest(topics->known[side], NULL, err);
    }
}

void topic_sides_ask(struct topic_sides *topics)
{
    for (enum side side = 0; side < clusters(topics); side++) {
        topic_metadata_ask(topics->known[side]);
    }
}

void topic_sides_ask_ids(struct topic_sides *topics)
{
    for (enum side side = 0; side < clusters(topics); side++) {
        topic_metadata_ask_ids(topics->known[side]);
    }
}

bool topic_sides_step(struct topic_sides *topics, int timeout_ms)
{
    int64_t until_ms = clock_monotonic_ms() + timeout_ms;
    bool done = true;

    for (enum side side = 0; side < clusters(topics); side++) {
        int64_t left_ms = until_ms - clock_monotonic_ms();

        done = topic_metadata_step(topics->known[side], left_ms > 0 ? (int)left_ms : 0) && done;
    }
    return done;
}
