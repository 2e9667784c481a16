/* Ends the process with a message and exit code 78 just before it has all the memory of its control
 * group. The kernel would kill it without a word, and a service manager would start it again and
 * again. Nothing is lost by either, as the next start recovers from a stop at any instruction.
 *
 * This is for work whose need is only known to be at most so large. Other processes in the group
 * aren't counted. Main thread. */
#ifndef MEM_WATCH_H
#define MEM_WATCH_H

#include <stdint.h>

/* The first call starts a thread that watches from then on. `message` is copied, and replaces that
 * of an earlier call. Without /proc or a thread, the end is left to the kernel. */
void mem_watch(int64_t limit_bytes, const char *message);

#endif
