/* libpq, and statements through it. Each wait is a poll() of the connection's socket. */
#include "postgres/postgres_internal.h"

#include "base/clock.h"
#include "base/library.h"
#include "base/log.h"
#include "base/mem.h"

#include <poll.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

enum {
    WARN_AFTER_MS = 5000,
    WARN_AGAIN_MS = 60000,
    FLUSH_BYTES = 64 << 10,
    /* PostgreSQL keeps a statement's plan, however the table grows. A plan for a small table reads
     * all of it. So a statement is parsed again after so many runs. */
    PLAN_RUNS_MAX = 200,
};

#define NO_ANSWER                                                                                  \
    "PostgreSQL doesn't answer: a statement is slow, or waits for a lock or a synchronous "        \
    "standby (see pg_stat_activity), or the server hangs (a new start of the job reconnects)"

/* ---- the library ---- */

struct libpq pq;

/* libpq is loaded on demand: it brings Kerberos, LDAP and GnuTLS into the process, which a job
 * without a database doesn't need. It stays loaded until the process ends. */
bool postgres_load(struct err *err)
{
    void *file = pq.is_loaded ? NULL : dlopen("libpq.so.5", RTLD_NOW | RTLD_LOCAL);

#define FIND(name) &&library_find(file, #name, &pq.name)
    pq.is_loaded = pq.is_loaded || (file != NULL LIBPQ_FUNCTIONS(FIND));
    return pq.is_loaded ||
           err_set(err, ERR_SETTINGS, 0,
                   "output.database needs libpq 14 or later: install the Debian package libpq5 "
                   "(%s)",
                   dlerror());
}

struct postgres *postgres_new(const struct config *config)
{
    struct postgres *postgres = mem_zero(sizeof(*postgres));

    postgres->config = config;
    postgres->application_name = config->job_name;
    postgres->patience.timeout_ms = -1;
    return postgres;
}

struct postgres *postgres_new_source(const struct config *config)
{
    struct postgres *postgres = postgres_new(config);

    postgres->is_source = true;
    return postgres;
}

void postgres_free(struct postgres *postgres)
{
    if (postgres != NULL) {
        postgres_disconnect(postgres);
        strlist_deinit(&postgres->pieces);
        free(postgres);
    }
}

void postgres_set_application_name(struct postgres *postgres, const char *name)
{
    postgres->application_name = name;
}

void postgres_wait_with(struct postgres *postgres, struct patience patience)
{
    postgres->patience = patience;
}

/* ---- waiting ---- */

bool postgres_await(struct postgres *postgres, short events, const struct wait *wait,
                    struct err *err)
{
    struct pollfd socket = {.fd = pq.PQsocket(postgres->connection), .events = events};
    int64_t checked_ms = 0;
    int wait_ms = 0;
    bool is_told = false;

    while (socket.fd >= 0 && poll(&socket, 1, wait_ms) <= 0) {
        int64_t now_ms = clock_monotonic_ms();

        /* The check takes a system call, and ten steps of work may fit into a millisecond. */
        if (now_ms != checked_ms && !wait_check(wait, err)) {
            return err->kind == ERR_TEMPORARY && err_wrap(err, "PostgreSQL");
        }
        checked_ms = now_ms;
        wait_ms = patience_work(&postgres->patience);
        if (now_ms - wait->begun_ms >= WARN_AFTER_MS) {
            wait_tell("%s",
                      pq.PQstatus(postgres->connection) == CONNECTION_OK
                          ? NO_ANSWER
                          : "PostgreSQL doesn't answer during authentication: the job gives each "
                            "server connect_timeout, and then tries the next");
            if (clock_monotonic_ms() >= postgres->warn_ms) {
                log_warning("%s; waiting", wait_reason());
                postgres->warn_ms = clock_monotonic_ms() + WARN_AGAIN_MS;
            }
            is_told = true;
        }
    }
    if (is_told) {
        wait_over();
    }
    return true;
}

/* Sends what libpq has buffered. */
static bool postgres_flush(struct postgres *postgres, struct err *err)
{
    struct wait wait;
    int left;

    wait_init(&wait, &postgres->patience);
    while ((left = pq.PQflush(postgres->connection)) > 0) {
        if (!postgres_await(postgres, POLLIN | POLLOUT, &wait, err)) {
            return false;
        }
        if (pq.PQconsumeInput(postgres->connection) == 0) {
            break;
        }
    }
    return left == 0 || postgres_lost(postgres, err);
}

/* *result_out: the caller's to clear; NULL = the statement has no more. */
static bool postgres_next_result(struct postgres *postgres, const struct wait *wait,
                                 PGresult **result_out, struct err *err)
{
    while (pq.PQisBusy(postgres->connection) != 0) {
        if (!postgres_await(postgres, POLLIN, wait, err)) {
            return false;
        }
        if (pq.PQconsumeInput(postgres->connection) == 0) {
            return postgres_lost(postgres, err);
        }
    }
    *result_out = pq.PQgetResult(postgres->connection);
    return true;
}

/* Reads all results, or those up to the beginning of a COPY. Reports the first error. */
static bool postgres_read_results(struct postgres *postgres, struct err *err)
{
    struct wait wait;
    bool ok = postgres_flush(postgres, err);

    wait_init(&wait, &postgres->patience);
    postgres->fault.line = 0;
    for (bool more = ok; more;) {
        PGresult *result = NULL;
        ExecStatusType status;
        struct err trouble;

        if (!postgres_next_result(postgres, &wait, &result, &trouble)) {
            /* The server may have said why it ends the connection. */
            if (ok || err->kind == ERR_CONTENT || trouble.kind != ERR_TEMPORARY) {
                *err = trouble;
            }
            return false;
        }
        status = pq.PQresultStatus(result);
        more = result != NULL && status != PGRES_COPY_IN;
        if (status == PGRES_TUPLES_OK) {
            pq.PQclear(postgres->rows);
            postgres->rows = result;
            continue;
        }
        if (ok && more && status != PGRES_COMMAND_OK) {
            ok = postgres_refuse(postgres, result, err);
        }
        pq.PQclear(result);
    }
    return ok;
}

/* ---- statements ---- */

static void postgres_forget_rows(struct postgres *postgres)
{
    pq.PQclear(postgres->rows);
    postgres->rows = NULL;
}

static bool postgres_send_query(struct postgres *postgres, const char *sql, struct err *err)
{
    bool is_sent = pq.PQsendQuery(postgres->connection, sql) != 0;

    postgres_forget_rows(postgres);
    postgres->is_unreplicated = false;
    return is_sent ? postgres_flush(postgres, err) : postgres_lost(postgres, err);
}

/* True, once: postgres_ask_ahead has sent `sql`; NULL = anything. */
static bool postgres_claim_ahead(struct postgres *postgres, const char *sql)
{
    if (postgres->asked_ahead == NULL || (sql != NULL && strcmp(postgres->asked_ahead, sql) != 0)) {
        return false;
    }
    free(postgres->asked_ahead);
    postgres->asked_ahead = NULL;
    return true;
}

static bool postgres_roll_back_ahead(struct postgres *postgres, struct err *err)
{
    return !postgres_claim_ahead(postgres, NULL) ||
           (postgres_read_results(postgres, err) &&
            postgres_send_query(postgres, "ROLLBACK", err) && postgres_read_results(postgres, err));
}

bool postgres_ask(struct postgres *postgres, char *sql, struct err *err)
{
    bool ok = postgres_claim_ahead(postgres, sql) ||
              (postgres_roll_back_ahead(postgres, err) && postgres_send_query(postgres, sql, err));

    strlist_deinit(&postgres->pieces);
    free(sql);
    return ok;
}

bool postgres_ask_ahead(struct postgres *postgres, char *sql, struct err *err)
{
    bool ok = postgres_ask(postgres, mem_text(sql), err);

    postgres->asked_ahead = sql;
    return ok;
}

bool postgres_take_answer(struct postgres *postgres, struct err *err)
{
    if (!postgres_read_results(postgres, err)) {
        return false;
    }
    return !postgres->is_unreplicated ||
           err_set(err, ERR_TEMPORARY, 0,
                   "PostgreSQL: a COMMIT was cancelled while it waited for a synchronous standby");
}

bool postgres_run(struct postgres *postgres, char *sql, struct err *err)
{
    const bool is_ahead = postgres->asked_ahead != NULL;
    const int64_t began_us = clock_monotonic_us();
    const bool ok = postgres_ask(postgres, sql, err) && postgres_take_answer(postgres, err);
    const int64_t took_us = clock_monotonic_us() - began_us;

    if (ok && !is_ahead && (postgres->round_trip_us == 0 || took_us < postgres->round_trip_us)) {
        postgres->round_trip_us = took_us;
    }
    return ok;
}

int64_t postgres_round_trip_us(const struct postgres *postgres)
{
    return postgres->round_trip_us;
}

bool postgres_runf(struct postgres *postgres, struct err *err, const char *format, ...)
{
    va_list args;
    char *sql;

    va_start(args, format);
    if (vasprintf(&sql, format, args) < 0) {
        abort(); /* no memory: as mem.h does */
    }
    va_end(args);
    return postgres_run(postgres, sql, err);
}

bool postgres_run_test(struct postgres *postgres, char *sql, bool *is_true_out, struct err *err)
{
    const bool ok = postgres_run(postgres, sql, err);

    *is_true_out = ok && postgres_is_true(postgres, 0, 0);
    return ok;
}

const char *postgres_keep(struct postgres *postgres, char *piece)
{
    strlist_add(&postgres->pieces, piece);
    return piece;
}

const char *postgres_literal(struct postgres *postgres, const char *text)
{
    return text == NULL ? "NULL" : postgres_keep(postgres, postgres_quote_text(text));
}

bool postgres_send_with(struct postgres *postgres, const char *sql, enum postgres_type type,
                        const struct buffer *parameters, size_t count, struct err *err)
{
    PGconn *connection = postgres->connection;
    const char **values = mem_array(count, sizeof(*values));
    int *sizes = mem_array(2 * count, sizeof(*sizes));
    int *formats = sizes + count;
    Oid *types = mem_array(count, sizeof(*types));
    bool is_sent = postgres->prepared != NULL || pq.PQenterPipelineMode(connection) != 0;

    assert(postgres->asked_ahead == NULL);
    postgres->fault.line = 0;
    for (size_t i = 0; i < count; i++) {
        values[i] = parameters[i].at;
        sizes[i] = (int)parameters[i].size;
        formats[i] = 1; /* binary */
        types[i] = type;
        postgres->unflushed += parameters[i].size;
    }
    /* The statement has no name, so a pooler needn't know of it. It lasts until the next one. */
    if (postgres->prepared != NULL && strcmp(postgres->prepared, sql) == 0 &&
        ++postgres->runs < PLAN_RUNS_MAX) {
        is_sent =
            pq.PQsendQueryPrepared(connection, "", (int)count, values, sizes, formats, 0) != 0;
    } else if (is_sent) {
        is_sent = pq.PQsendQueryParams(connection, sql, (int)count, types, values, sizes, formats,
                                       0) != 0;
        free(postgres->prepared);
        postgres->prepared = mem_text(sql);
        postgres->runs = 0;
    }
    free(values);
    free(sizes);
    free(types);
    if (!is_sent) {
        return postgres_lost(postgres, err);
    }
    if (postgres->unflushed < FLUSH_BYTES) {
        return true;
    }
    postgres->unflushed = 0;
    return postgres_flush(postgres, err);
}

bool postgres_send(struct postgres *postgres, const char *sql, struct err *err)
{
    return postgres_send_with(postgres, sql, POSTGRES_INFERRED, NULL, 0, err);
}

bool postgres_send_parse(struct postgres *postgres, const char *sql, struct err *err)
{
    assert(postgres->asked_ahead == NULL);
    free(postgres->prepared);
    postgres->prepared = mem_text(sql);
    return (pq.PQenterPipelineMode(postgres->connection) != 0 &&
            pq.PQsendPrepare(postgres->connection, "", sql, 0, NULL) != 0) ||
           postgres_lost(postgres, err);
}

/* libpq ends each statement's results with a null one. After an error the other statements are
 * skipped. */
bool postgres_finish_rows(struct postgres *postgres, void (*take)(void *arg, size_t statement),
                          void *arg, struct err *err)
{
    ExecStatusType status = PGRES_COMMAND_OK;
    struct wait wait;
    size_t number = 1;
    bool ok = true;

    postgres_forget_rows(postgres);
    free(postgres->prepared);
    postgres->prepared = NULL;
    if (pq.PQpipelineSync(postgres->connection) == 0) {
        return postgres_lost(postgres, err);
    }
    if (!postgres_flush(postgres, err)) {
        return false;
    }
    wait_init(&wait, &postgres->patience);
    while (status != PGRES_PIPELINE_SYNC) {
        PGresult *result = NULL;
        struct err trouble;

        if (!postgres_next_result(postgres, &wait, &result, &trouble)) {
            /* A pooler may have said why it ends the connection. */
            if (ok || err->kind != ERR_TEMPORARY || trouble.kind != ERR_TEMPORARY) {
                *err = trouble;
            }
            return false;
        }
        if (result == NULL && pq.PQstatus(postgres->connection) == CONNECTION_BAD) {
            return (ok || err->kind != ERR_TEMPORARY) && postgres_lost(postgres, err);
        }
        if (result == NULL) {
            number++;
            continue;
        }
        status = pq.PQresultStatus(result);
        if (ok && status == PGRES_FATAL_ERROR) {
            ok = postgres_refuse(postgres, result, err);
            postgres->fault.line = number;
        }
        postgres->rows = result;
        if (take != NULL && pq.PQntuples(result) > 0) {
            take(arg, number);
        }
        postgres_forget_rows(postgres);
    }
    return pq.PQexitPipelineMode(postgres->connection) != 0 ? ok : postgres_lost(postgres, err);
}

bool postgres_finish(struct postgres *postgres, struct err *err)
{
    return postgres_finish_rows(postgres, NULL, NULL, err);
}

int postgres_row_count(const struct postgres *postgres)
{
    return pq.PQntuples(postgres->rows);
}

const char *postgres_text(const struct postgres *postgres, int row, int column)
{
    const char *text = pq.PQgetvalue(postgres->rows, row, column);

    return text == NULL ? "" : text;
}

int64_t postgres_number(const struct postgres *postgres, int row, int column)
{
    return strtoll(postgres_text(postgres, row, column), NULL, 10);
}

bool postgres_is_true(const struct postgres *postgres, int row, int column)
{
    return postgres_text(postgres, row, column)[0] == 't';
}

bool postgres_copy_put(struct postgres *postgres, const char *lines, size_t size, struct err *err)
{
    return pq.PQputCopyData(postgres->connection, lines, (int)size) == 1
               ? postgres_flush(postgres, err)
               : postgres_lost(postgres, err);
}

bool postgres_copy_end(struct postgres *postgres, struct err *err)
{
    return pq.PQputCopyEnd(postgres->connection, NULL) == 1 ? postgres_read_results(postgres, err)
                                                            : postgres_lost(postgres, err);
}

/* A backslash is doubled, too, whatever standard_conforming_strings says. */
char *postgres_quote_text(const char *text)
{
    char *quoted = mem_zero(2 * strlen(text) + sizeof("E''"));
    char *to = mempcpy(quoted, "E'", 2);

    for (; *text != '\0'; text++) {
        if (*text == '\'' || *text == '\\') {
            *to++ = *text;
        }
        *to++ = *text;
    }
    *to = '\'';
    return quoted;
}

char *postgres_query(const char *file, const char *variable, const char *value)
{
    struct buffer sql = {0};
    size_t variable_size = strlen(variable);

    assert(variable[0] == ':' && strstr(file, variable) != NULL);
    for (const char *at = file; *at != '\0';) {
        if (strncmp(at, "--", 2) == 0) {
            at += strcspn(at, "\n");
        } else if (*at == '\n') {
            at += strspn(at, "\n ");
            if (sql.size > 0 && sql.at[sql.size - 1] != ' ') {
                buffer_put(&sql, " ", 1);
            }
        } else if (strncmp(at, variable, variable_size) == 0) {
            buffer_put(&sql, value, strlen(value));
            at += variable_size;
        } else {
            size_t size = 1 + strcspn(at + 1, "-\n:");

            buffer_put(&sql, at, size);
            at += size;
        }
    }
    buffer_put(&sql, "", 1);
    return sql.at;
}
