/* The lag in seconds of all input partitions, and the source's time of their change events. Nothing
 * here waits or fails. Main thread. */
#ifndef INPUT_AGES_H
#define INPUT_AGES_H

#include "job/core/plan.h"
#include "job/status/age.h"
#include "kafka/first_records.h"
#include "ledger/ledger_status.h"
#include "table/target/target.h"

/* Zero at first. */
struct input_ages {
    /* Both beside the topics' inputs, as of the last input_ages_look. */
    struct ledger_age *items; /* what others are told; the topics are owned */
    struct age *states;
    size_t count;

    struct first_records *consumer; /* NULL = none was needed lately */
    struct first_record question[FIRST_RECORDS_MAX];
    size_t asked;     /* items in the question, whose topics are owned; 0 = none is under way */
    int64_t asked_ms; /* CLOCK_MONOTONIC */
    size_t next;      /* the partitions take turns: the next question begins here */

    struct change_schemas schemas; /* for a job without output.table */
};

/* Brings `items` up to date. Without `has_ages` they get only the source's times. */
void input_ages_look(struct input_ages *ages, const struct planner *planner, bool has_ages);

/* Asks for the oldest records that have waited for long, or takes the answers. Call it in each turn
 * of the loop, and while a call waits. */
void input_ages_turn(struct input_ages *ages, const struct runtime *runtime);

/* The batch under way is delivered: takes the source's times from its records. A plain copy keeps
 * no records, and a batch that recovery has finished has none. `targets`: those of output.table,
 * which have parsed the records' schemas already; may be NULL. */
void input_ages_delivered(struct input_ages *ages, const struct topics *topics,
                          struct targets *targets);

void input_ages_deinit(struct input_ages *ages);

#endif
