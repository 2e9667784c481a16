/* The log: lines on stderr. A line begins with the time (UTC) and the level, or it is a JSON
 * object. If stderr is the journal, journald's level prefix comes first, and text has no time.
 * A log that nobody reads holds up nobody: lines are left out then, and counted.
 *
 * Write a line so: its level says what follows from it for people; it names one subject and its
 * values, and says what happens next. Any thread. */
#ifndef LOG_H
#define LOG_H

#include <stddef.h>

enum log_level { LOG_ERROR = 3, LOG_WARNING = 4, LOG_NOTICE = 5, LOG_INFO = 6, LOG_DEBUG = 7 };

enum log_format { LOG_TEXT, LOG_JSON };

/* Lines above this level are dropped. Before the first call: LOG_INFO. */
void log_set_level(enum log_level level);

/* Before the first call: LOG_TEXT. */
void log_set_format(enum log_format format);

/* True: stderr is the journal, so lines begin with <LEVEL>. */
bool log_to_journal(void);

void log_line(enum log_level level, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Shows an ASCII text in the terminal's last line, until the next such text or log line takes its
 * place. False: the log isn't a text of level info on a terminal, or we run in its background. */
bool log_progress(const char *text);

/* Writes to stderr as it is, and waits 100 ms for room at most. False: not all of it found room.
 * May be called in a signal handler. */
bool log_write(const char *text, size_t size);

/* There is still no room for lines that nobody has read. */
bool log_is_unread(void);

#define log_error(...)   log_line(LOG_ERROR, __VA_ARGS__)
#define log_warning(...) log_line(LOG_WARNING, __VA_ARGS__)
#define log_notice(...)  log_line(LOG_NOTICE, __VA_ARGS__)
#define log_info(...)    log_line(LOG_INFO, __VA_ARGS__)
#define log_debug(...)   log_line(LOG_DEBUG, __VA_ARGS__)

#endif
