/* How many bytes of records may be on their way to the outputs at once.
 *
 * A request and a transaction must end within their time-outs, however little a line or a quota
 * lets pass. What librdkafka has been given can't be taken back. So it gets no more than arrives
 * within a few seconds.
 *
 * A *turn* begins with the records that are on their way, and ends when all of them are
 * acknowledged. How long turns take decides how large the window is. Main thread. */
#ifndef SEND_WINDOW_H
#define SEND_WINDOW_H

#include <stdint.h>

struct send_window_options {
    uint64_t bytes_max;      /* the memory for records on their way */
    int64_t turn_ms;         /* no turn should take longer */
    bool careful;            /* grow slowly */
    int64_t (*now_ms)(void); /* any clock */
};

struct send_window {
    struct send_window_options options;
    uint64_t bytes;  /* so many may be on their way; a larger record goes alone */
    uint64_t used;   /* so many are */
    unsigned slow;   /* turns in a row that used the window and took too long for a larger one */
    int64_t fast_ms; /* when the last turn that wasn't slow ended, or nothing was on its way */

    /* The turn under way; all 0 = there is none, as nothing is on its way. */
    uint64_t turn_left;    /* of the bytes that it began with, not acknowledged yet */
    uint64_t turn_arrived; /* acknowledged since it began, later records too */
    int64_t began_ms;
};

/* The window is small at first, and grows while it is used. */
void send_window_init(struct send_window *window, const struct send_window_options *options);

void send_window_set_max(struct send_window *window, uint64_t bytes_max);

bool send_window_takes(const struct send_window *window, uint64_t bytes);

/* A record is handed over, and it is acknowledged or has failed. */
void send_window_add(struct send_window *window, uint64_t bytes);
void send_window_remove(struct send_window *window, uint64_t bytes);

/* Call it when all acknowledgements that have come were taken: the turn may be over. */
void send_window_look(struct send_window *window);

/* It is less than a quarter of what it may become. */
bool send_window_is_small(const struct send_window *window);

/* For some time now, the outputs have taken records so slowly that the window can't grow. */
bool send_window_is_slow(const struct send_window *window);

#endif
