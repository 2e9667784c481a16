/* What the service manager is told (systemd's sd_notify protocol): ready, status, stopping, and
 * that the main loop still turns.
 *
 *     sd_notify_open → starting ─sd_notify_ready→ running ─sd_notify_stopping→ stopping →
 *     sd_notify_close
 *
 * sd_notify_step is called by every turn of the main loop and by nothing else: a loop that hangs
 * says nothing, and the manager's watchdog ends the process. While starting and stopping each such
 * sign of life asks for more time too, so that a start or a stop that makes progress isn't cut off.
 *
 * Nothing here waits or fails: what the manager can't take now is sent by a later step. Without
 * NOTIFY_SOCKET in the environment nothing is sent. Main thread. */
#ifndef SD_NOTIFY_H
#define SD_NOTIFY_H

#include <stdint.h>
#include <sys/socket.h>
#include <sys/un.h>

enum { SD_NOTIFY_STATUS_SIZE = 1024, SD_NOTIFY_EXTEND_MS = 60000 };

enum sd_notify_phase { SD_NOTIFY_STARTING, SD_NOTIFY_RUNNING, SD_NOTIFY_STOPPING };

struct sd_notify {
    int fd; /* −1: nobody asked to be told */
    struct sockaddr_un to;
    socklen_t to_size;
    enum sd_notify_phase phase;
    int64_t watchdog_ms; /* the manager wants a sign of life so often; 0 = it doesn't */
    int64_t alive_ms;    /* when the last one was given; −1 = never */
    int64_t status_ms;   /* when the status was last sent; −1 = never */
    bool phase_owed;     /* READY or STOPPING isn't sent yet */
    bool status_owed;
    bool complained;
    char status[SD_NOTIFY_STATUS_SIZE];
};

/* From NOTIFY_SOCKET, WATCHDOG_USEC and WATCHDOG_PID. A socket that can't be used is a warning. */
void sd_notify_open(struct sd_notify *notify);
void sd_notify_close(struct sd_notify *notify); /* accepts a zeroed struct that was never opened */

/* Each tries to send at once. sd_notify_stopping may follow sd_notify_open directly. */
void sd_notify_ready(struct sd_notify *notify, int64_t now_ms);
void sd_notify_stopping(struct sd_notify *notify, int64_t now_ms);

/* One line for people; sent with the next step when it is news, once a second at most. */
void sd_notify_status(struct sd_notify *notify, const char *text);

/* A turn of the main loop. `now_ms`: CLOCK_MONOTONIC. Cheap when nothing is due. */
void sd_notify_step(struct sd_notify *notify, int64_t now_ms);

#endif
