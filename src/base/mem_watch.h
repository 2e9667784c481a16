/* Ends the process with a message and exit code 78 just before it has all the memory of its control
 * group. The kernel would kill it without a word, and a service manager would start it again and
 * again. Nothing is lost by either, as the next start recovers from a stop at any instruction.
 *
 * This is for work whose need is only known to be at most so large. Other processes in the group
 * aren't counted. Any thread. */
#ifndef MEM_WATCH_H
#define MEM_WATCH_H

#include <stdint.h>

/* Because of `cause`, the process may soon take up to need_bytes. If its group has less, that is
 * logged, and a thread watches for the next minute. The message names the cause with the largest
 * need. On a machine with swap, or without /proc or a thread, the end is left to the kernel. */
void mem_watch(int64_t need_bytes, const char *cause);

#endif
