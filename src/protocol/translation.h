/* Where a consumer group goes on when it moves from an input partition to its copy. For
 * oncesink-recover translate.
 *
 * The records of one input partition stand in their output partition in the input's order, and each
 * names its input offset. So the first record that the group hasn't read is found by halving:
 *
 *     translation_init → translation_next ──true──► the log is read from that offset on
 *                         ▲      │                        │ its first record, or that there is none
 *                         │      └false: found            ▼
 *                         └──────────────── translation_record, translation_nothing
 *
 * Both logs have gaps: compaction, transaction markers, records that were set aside or deleted. So
 * what was found is only exact if the input has no record that the copy lacks (translation_gap).
 *
 * A log may be out of order: records were lost and sent again, or a dead producer's request came
 * late. There each record is looked at instead, in the log's order (translation_add).
 *
 * No I/O. Any thread. */
#ifndef TRANSLATION_H
#define TRANSLATION_H

#include <stdint.h>

struct translation {
    int64_t wanted;      /* the next input offset that the group reads */
    int64_t after_batch; /* records of this batch and earlier ones were sent again, or are of an
                            older topic: they count as read; 0 = none */

    /* All records below `low` are read. In [low, high) it isn't known. Then, up to `found`, there
     * is no record. */
    int64_t low, high;
    int64_t last;  /* the input offset of the last record below `low`; −1 = unknown, or none */
    int64_t found; /* the first record known that isn't read; −1 = none */
    int64_t first; /* its input offset */

    int64_t asked; /* how wide [low, high) was at the last question */
};

/* [start, end): the output partition's log. */
void translation_init(struct translation *translation, int64_t wanted, int64_t after_batch,
                      int64_t start, int64_t end);

/* *offset_out: read from there on, up to translation->high. False: the search is over. */
bool translation_next(struct translation *translation, int64_t *offset_out);

/* The answer to translation_next's `from`: the first record there stands at `at`, and copies
 * `offset` in this batch. */
void translation_record(struct translation *translation, int64_t from, int64_t at, int64_t batch,
                        int64_t offset);

/* The other answer: there is no record. */
void translation_nothing(struct translation *translation, int64_t from);

/* Instead of the search: the next record of the log stands at `at`. */
void translation_add(struct translation *translation, int64_t at, int64_t batch, int64_t offset);

/* After translation_add: behind a record that the group hasn't read there is one that it has. So no
 * place is exact. */
bool translation_repeats(const struct translation *translation);

/* Input offsets at which there must be no record that the job copies. */
struct translation_gap {
    int64_t from, until; /* not above `from` = none */
    /* What a record there means. true: the group has read it, but it isn't copied yet. false: the
     * group hasn't read it, and the copy doesn't have it. */
    bool ahead;
};

/* After the search. `settled`: the job had copied everything below this input offset before it was
 * asked where the copy ends. */
struct translation_gap translation_gap(const struct translation *translation, int64_t settled);

#endif
