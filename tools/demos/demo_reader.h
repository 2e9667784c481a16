/* Compares the demo's topics, with a plain consumer that shares no code with the
 * product.
 *
 * Record number n of an input partition has offset n and the value {"order": n, …}. When a topic
 * can't be read, the process ends with a message. Main thread. */
#ifndef DEMO_READER_H
#define DEMO_READER_H

#include <stdint.h>

struct demo_topics {
    const char *bootstrap;
    const char *input;
    const char *output;
    const char *errors; /* where records go that were set aside */
    int32_t partitions; /* of each */
};

struct demo_account {
    int64_t in;
    int64_t out;
    int64_t set_aside; /* in the topic for errors */
    int64_t missing;   /* in neither of the two */
    int64_t doubled;
    int64_t out_of_order;
    int64_t changed;    /* the key, value, timestamp or headers differ */
    int64_t unexpected; /* the input partition has no such record */
    int64_t priced;     /* input records with a number as "cents" */
    int64_t cents;      /* their sum */
};

/* Compares the topics record by record. */
void demo_compare(const struct demo_topics *topics, struct demo_account *account_out);

/* How many records of this batch have been delivered, by their last header. */
int64_t demo_count_batch(const struct demo_topics *topics, int64_t batch);

/* Prints the message and ends the process with exit code 1. */
void demo_give_up(const char *format, ...) __attribute__((noreturn, format(printf, 1, 2)));

#endif
