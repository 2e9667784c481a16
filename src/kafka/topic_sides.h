/* What brokers know about the job's topics, on both sides: of inputs on one, of outputs and error
 * topics on the other (topic_metadata.h). With one cluster it is asked once for all of them.
 *
 *     topic_sides_add… → topic_sides_open → questions → topic_sides_close
 *
 * Main thread. */
#ifndef TOPIC_SIDES_H
#define TOPIC_SIDES_H

#include "config/config.h"
#include "kafka/topic_metadata.h"
#include "protocol/batch.h"

struct topic_sides {
    struct strlist names[SIDES];         /* until topic_sides_open */
    struct topic_metadata *known[SIDES]; /* with one cluster both are the same */
};

/* Takes the name; one that is there already does no harm. */
void topic_sides_add(struct topic_sides *topics, enum side side, char *name);

/* `admins`: of each side (client_new_admins); they must outlive it. */
void topic_sides_open(struct topic_sides *topics, rd_kafka_t *const admins[SIDES]);
void topic_sides_close(struct topic_sides *topics); /* accepts zero, and leaves it */

/* As topic_metadata_note_hidden. */
void topic_sides_note_hidden(struct topic_sides *topics);

/* NULL = the topic wasn't added on that side. Borrowed until topic_sides_close. */
const struct topic_info *topic_sides_find(const struct topic_sides *topics, enum side side,
                                          const char *topic);

/* The smallest max.message.bytes of the definition's outputs; 0 = unknown. */
size_t topic_sides_largest_request(const struct topic_sides *topics,
                                   const struct definition *definition);

/* As the functions of topic_metadata.h, for both sides. */
MUST_CHECK bool topic_sides_refresh(struct topic_sides *topics, const struct patience *patience,
                                    struct err *err);
MUST_CHECK bool topic_sides_find_hidden(struct topic_sides *topics, const struct patience *patience,
                                        struct err *err);
void topic_sides_suggest(const struct topic_sides *topics, struct err *err);
void topic_sides_ask(struct topic_sides *topics);
void topic_sides_ask_ids(struct topic_sides *topics);
bool topic_sides_step(struct topic_sides *topics, int timeout_ms);

#endif
