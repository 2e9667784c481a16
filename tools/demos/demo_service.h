/* Runs, kills and stops the service, and reads its ledger as a person would with sqlite3. Errors
 * end the process (demo_give_up) and name the service's log. Main thread. */
#ifndef DEMO_SERVICE_H
#define DEMO_SERVICE_H

#include "demos/demo_reader.h"

#include <sqlite3.h>
#include <stdint.h>
#include <sys/types.h>

enum { DEMO_PATH_BYTES_MAX = 1024 };

struct demo_service {
    char program[DEMO_PATH_BYTES_MAX];
    char folder[DEMO_PATH_BYTES_MAX];
    const char *job; /* its files in the folder: JOB.conf, .sql, .db, .log */
    pid_t pid;       /* 0 = not running */
    sqlite3 *ledger; /* NULL = not open */
};

/* Finds oncesinkd beside this program, and makes a folder for its files. */
void demo_service_init(struct demo_service *service);

/* Writes the settings of a new job, which has the name of its output topic. From now on the service
 * is this job. limits: the lines that size its batches. pipeline: its SQL; NULL = it copies. */
void demo_service_set_job(struct demo_service *service, const struct demo_topics *topics,
                          const char *limits, const char *pipeline);

void demo_service_start(struct demo_service *service);

/* Sends the signal, waits for the service's end and returns its wait status. */
int demo_service_end(struct demo_service *service, int signal_number);

/* Ends this process if the service has ended by itself. */
void demo_service_check(struct demo_service *service);

/* Ends this process with the message and the log's path. */
[[noreturn]] void demo_service_failed(const struct demo_service *service, const char *what);

/* Asks the ledger. *numbers: the first row's `count` columns. false when there is no row, or no
 * ledger yet. */
bool demo_service_ask(struct demo_service *service, const char *sql, int64_t *numbers, int count);

/* Shows a query of sqlite3 and its answer, as a person gets it. */
void demo_service_show(const struct demo_service *service, const char *sql);

/* Closes the connection to the ledger; the next call that needs it opens it again. */
void demo_service_close_ledger(struct demo_service *service);

#endif
