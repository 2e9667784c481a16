/* A turn shows how much arrives within turn_ms. The window after it:
 *
 *     less than the window arrives     as much as arrives
 *     enough for a larger window       twice as large; an eighth larger with `careful`
 *     between these, or hardly used    as it was
 *
 * A broker with a quota first takes about ten seconds' worth at once. Only then it makes the
 * producer wait. By then a window that doubles is ten seconds' worth. One that grows by an eighth
 * is one second's worth. So after failures the window grows carefully. */
#include "job/core/send_window.h"

#include <assert.h>

enum {
    BYTES_MIN = 128 * 1024, /* even 5 KB/s carry this much within 30 s */
    CAREFUL_PART = 8,
    SMALL_PART = 4,
    SLOW_TURNS = 2, /* a single slow turn can be a broker that was away */
    SLOW_MS = 9000, /* below 25 KB/s two turns of the smallest window take longer */
};

void send_window_init(struct send_window *window, const struct send_window_options *options)
{
    *window = (struct send_window){
        .options = *options,
        .bytes = BYTES_MIN < options->bytes_max ? BYTES_MIN : options->bytes_max,
    };
}

void send_window_set_max(struct send_window *window, uint64_t bytes_max)
{
    window->options.bytes_max = bytes_max;
    window->bytes = window->bytes < bytes_max ? window->bytes : bytes_max;
}

static void resize(struct send_window *window, int64_t took_ms)
{
    const struct send_window_options *options = &window->options;
    bool was_used = window->turn_arrived >= window->bytes / 2;
    uint64_t bytes = window->bytes;
    uint64_t larger = bytes + (options->careful ? bytes / CAREFUL_PART : bytes);
    /* So much arrives within turn_ms. */
    uint64_t arrives =
        window->turn_arrived * (uint64_t)options->turn_ms / (uint64_t)(took_ms > 0 ? took_ms : 1);

    if (arrives < (was_used ? bytes : window->turn_arrived)) {
        bytes = arrives > BYTES_MIN ? arrives : BYTES_MIN;
    } else if (was_used && arrives >= larger) {
        bytes = larger;
    }
    if (was_used) {
        window->slow = arrives < larger ? window->slow + 1 : 0;
    }
    if (window->slow == 0) {
        window->fast_ms = options->now_ms();
    }
    window->bytes = bytes < options->bytes_max ? bytes : options->bytes_max;
}

static void begin_turn(struct send_window *window, int64_t now_ms)
{
    window->turn_left = window->used;
    window->turn_arrived = 0;
    window->began_ms = now_ms;
}

bool send_window_takes(const struct send_window *window, uint64_t bytes)
{
    return window->used == 0 || window->used + bytes <= window->bytes;
}

void send_window_add(struct send_window *window, uint64_t bytes)
{
    if (window->used == 0) {
        window->fast_ms = window->options.now_ms();
    }
    window->used += bytes;
    if (window->turn_left + window->turn_arrived == 0) {
        begin_turn(window, window->options.now_ms());
    }
}

void send_window_remove(struct send_window *window, uint64_t bytes)
{
    assert(bytes <= window->used);
    window->used -= bytes;
    window->turn_left -= bytes < window->turn_left ? bytes : window->turn_left;
    window->turn_arrived += bytes;
}

void send_window_look(struct send_window *window)
{
    if (window->turn_arrived > 0 && window->turn_left == 0) {
        int64_t now_ms = window->options.now_ms();

        resize(window, now_ms - window->began_ms);
        begin_turn(window, now_ms);
    }
}

bool send_window_is_small(const struct send_window *window)
{
    return window->bytes < window->options.bytes_max / SMALL_PART;
}

bool send_window_is_slow(const struct send_window *window)
{
    if (window->slow >= SLOW_TURNS) {
        return true;
    }
    /* On a very slow network, two turns would take too long to wait for. */
    return window->used > 0 && window->bytes <= BYTES_MIN &&
           window->options.now_ms() - window->fast_ms >= SLOW_MS;
}
