/* Errors: what a call that failed tells its caller.
 *
 * A call that can fail returns bool, is marked MUST_CHECK and fills a `struct err`; on success it
 * leaves the struct alone. The table in err.c says what each kind of error means: what the caller
 * does, and the process's exit code. Any thread; a struct err belongs to its caller. */
#ifndef ERR_H
#define ERR_H

#include <stddef.h>
#include <stdint.h>

#define MUST_CHECK [[nodiscard]]

/* For the long way of a function that each value passes: the short way then gets inlined. */
#define OUT_OF_LINE __attribute__((noinline))

enum err_kind {
    ERR_NONE,
    ERR_FAILED,   /* a defect, or something that no other kind describes */
    ERR_USAGE,    /* a mistake on the command line */
    ERR_SETTINGS, /* a wrong setting, or a log-in that is refused at the start */
    /* the ledger is damaged, isn't a ledger, is of a newer version, or its file can't be used */
    ERR_LEDGER,
    ERR_LEDGER_FULL, /* the ledger's disk is full: wait, then try again */
    ERR_LEDGER_BUSY, /* the ledger is in use, and this call doesn't wait for it */
    ERR_LOCKED,      /* this process can't begin, as another one has the ledger or the job */
    ERR_RESTART,     /* this process can't go on with ledger.topic; its next start can */
    ERR_TEMPORARY,   /* a broker is away, slow or not ready yet: try again */
    /* whether some records arrived is unknown (R2, replacing a producer) */
    ERR_PRODUCER,
    ERR_CONTENT, /* a broker refuses one record for its content */
    /* fenced, stale ledger, lost data: a person must decide before the next start */
    ERR_DECISION,
    ERR_STOPPED, /* asked to stop while waiting */
    ERR_FORCED,  /* told to stop at once, with a batch unfinished */
};

/* What the caller does about an error. */
enum err_action { ERR_RETRY, ERR_PAUSE, ERR_REPLACE, ERR_SET_ASIDE, ERR_STOP };

/* A text has room for its own words and for two commands (advice.h). */
enum { ERR_TEXT_MAX = 3072, ERR_TOPIC_SIZE = 250 };

struct err {
    enum err_kind kind;
    int cause; /* errno, or the code that SQLite or librdkafka gave; 0 = none */
    char text[ERR_TEXT_MAX];
    char topic[ERR_TOPIC_SIZE]; /* err_about; "" = it is about more than one topic */
};

/* Fills `err` and returns false, so that a caller can write `return err_set(…)`. A text that is too
 * long loses its end. `cold` keeps the code that leads here out of the pages that a job uses. */
bool err_set(struct err *err, enum err_kind kind, int cause, const char *format, ...)
    __attribute__((cold, format(printf, 4, 5)));

/* Puts the caller's words before the text: "words: text". Returns false. */
bool err_wrap(struct err *err, const char *format, ...) __attribute__((cold, format(printf, 2, 3)));

/* Of an error that would stop the job: only what has to do with this topic must stop. Returns
 * false. */
bool err_about(struct err *err, const char *topic);

enum err_action err_action(enum err_kind kind);

/* The exit code of a process that ends with this error. All our programs have the same codes. */
int err_exit_code(enum err_kind kind);

/* So many bytes of the text fit into `room`, without half a letter at their end (UTF-8): journalctl
 * hides lines with half a letter, and they aren't JSON. For "%.*s", and to end a text there. */
int err_fit(const char *text, size_t room);

#endif
