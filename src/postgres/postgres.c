#include "postgres/postgres.h"

#include "base/library.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"

#include <libpq-fe.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>

enum {
    CONNECT_MS_MAX = 100000, /* a silent host is given up after 30 s, and the next is tried */
    TELL_AFTER_MS = 5000,
    NAME_SIZE = 256,
    DETAIL_SHOWN = 300, /* bytes of it in a message */
    FLUSH_BYTES = 64 << 10,
};

/* ---- the library ---- */

/* clang-format off */
#define FUNCTIONS(X)                                                                               \
    X(PQconninfoParse) X(PQconninfoFree) X(PQconnectStartParams) X(PQconnectPoll) X(PQfinish)      \
    X(PQstatus) X(PQsocket) X(PQerrorMessage) X(PQconnectionNeedsPassword) X(PQsetErrorVerbosity)  \
    X(PQsetNoticeProcessor) X(PQsetnonblocking) X(PQdb) X(PQhost) X(PQport) X(PQsendQuery)         \
    X(PQflush) X(PQconsumeInput) X(PQisBusy) X(PQgetResult) X(PQresultStatus)                      \
    X(PQresultErrorField) X(PQntuples) X(PQgetvalue) X(PQclear) X(PQputCopyData) X(PQputCopyEnd) \
    X(PQsendQueryParams) X(PQsendQueryPrepared) X(PQenterPipelineMode) X(PQexitPipelineMode)       \
    X(PQpipelineSync)
/* clang-format on */

/* What we call of libpq. */
static struct {
#define MEMBER(name) __typeof__(&(name)) name; /* NOLINT(bugprone-macro-parentheses) */
    FUNCTIONS(MEMBER)
    bool is_loaded;
} pq;

/* It brings Kerberos, LDAP and GnuTLS into the process, which nobody else shall pay for. It stays
 * until the process ends. */
static bool postgres_load(struct err *err)
{
    void *file = pq.is_loaded ? NULL : dlopen("libpq.so.5", RTLD_NOW | RTLD_LOCAL);

#define FIND(name) &&library_find(file, #name, &pq.name)
    pq.is_loaded = pq.is_loaded || (file != NULL FUNCTIONS(FIND));
    return pq.is_loaded ||
           err_set(err, ERR_SETTINGS, 0,
                   "output.database needs libpq 14 or later: install the Debian package libpq5 "
                   "(%s)",
                   dlerror());
}

struct postgres {
    const struct config *config;
    struct patience patience;
    int (*meanwhile)(void *arg);
    void *arg;

    PGconn *connection; /* NULL = none */
    PGresult *rows;
    size_t refused_line;
    bool may_be_value; /* of the last error */
    char *prepared;    /* the text of the last postgres_send; NULL = all are finished */
    size_t unflushed;  /* bytes of them */
    char name[NAME_SIZE];
};

struct postgres *postgres_new(const struct config *config)
{
    struct postgres *postgres = mem_zero(sizeof(*postgres));

    postgres->config = config;
    postgres->patience.timeout_ms = -1;
    return postgres;
}

void postgres_free(struct postgres *postgres)
{
    if (postgres != NULL) {
        postgres_disconnect(postgres);
        free(postgres);
    }
}

void postgres_wait_with(struct postgres *postgres, struct patience patience,
                        int (*meanwhile)(void *arg), void *arg)
{
    postgres->patience = patience;
    postgres->meanwhile = meanwhile;
    postgres->arg = arg;
}

/* ---- errors ---- */

/* The first line of what libpq says. With several hosts it has one for each. */
static bool postgres_lost(const struct postgres *postgres, enum err_kind kind, struct err *err)
{
    const char *words = pq.PQerrorMessage(postgres->connection);

    err_set(err, kind, 0, "PostgreSQL: %.*s", (int)strcspn(words, "\n"), words);
    text_clean(err->text, sizeof(err->text));
    return false;
}

static enum err_kind postgres_kind_of(const char *state)
{
    static const struct {
        const char *begins;
        enum err_kind kind;
    } KINDS[] = {
        {"08", ERR_TEMPORARY},    /* the connection */
        {"21", ERR_CONTENT},      /* two rows of one statement have the same key */
        {"2200H", ERR_DECISION},  /* a sequence is used up: each row would be refused */
        {"22", ERR_CONTENT},      /* a value */
        {"23", ERR_CONTENT},      /* a constraint */
        {"25006", ERR_TEMPORARY}, /* a standby */
        {"25P03", ERR_TEMPORARY}, /* our transaction was idle for too long */
        {"40", ERR_TEMPORARY},    /* a deadlock */
        {"44", ERR_CONTENT},      /* a view's CHECK OPTION */
        {"53", ERR_TEMPORARY},    /* disk, memory, connections */
        {"54", ERR_CONTENT},      /* too large for an index, or nested too deeply */
        {"55P03", ERR_TEMPORARY}, /* lock_timeout */
        {"57", ERR_TEMPORARY},    /* it ends, or somebody has cancelled the statement */
        {"58", ERR_TEMPORARY},    /* its files */
        {"P0", ERR_CONTENT},      /* a trigger raises an exception */
    };

    for (size_t i = 0; i < sizeof(KINDS) / sizeof(KINDS[0]); i++) {
        if (strncmp(state, KINDS[i].begins, strlen(KINDS[i].begins)) == 0) {
            return KINDS[i].kind;
        }
    }
    return ERR_DECISION;
}

/* The context of an error in a COPY is "COPY t, line 7, column a: …", in the server's language.
 * Returns what follows the number. */
static const char *postgres_read_context(struct postgres *postgres, const char *context)
{
    const char *at = context == NULL ? NULL : strstr(context, "COPY");
    char *rest;

    at = at == NULL ? NULL : strchr(at, ',');
    if (at == NULL) {
        return "";
    }
    postgres->refused_line = strtoul(at + strcspn(at, "0123456789"), &rest, 10);
    return rest[0] == ',' ? rest + strspn(rest, ", ") : "";
}

static bool postgres_refuse(struct postgres *postgres, const PGresult *result, struct err *err)
{
    const char *state = pq.PQresultErrorField(result, PG_DIAG_SQLSTATE);
    const char *words = pq.PQresultErrorField(result, PG_DIAG_MESSAGE_PRIMARY);
    const char *detail = pq.PQresultErrorField(result, PG_DIAG_MESSAGE_DETAIL);
    const char *column =
        postgres_read_context(postgres, pq.PQresultErrorField(result, PG_DIAG_CONTEXT));
    enum err_kind kind;

    if (state == NULL || words == NULL) { /* libpq's own */
        return postgres_lost(postgres, ERR_TEMPORARY, err);
    }
    kind = postgres_kind_of(state);
    /* Some types, such as tsvector, have other codes for a value that they can't read. */
    kind = kind == ERR_DECISION && column[0] != '\0' ? ERR_CONTENT : kind;
    postgres->may_be_value =
        column[0] == '\0' && (kind == ERR_DECISION || strncmp(state, "22", 2) == 0);
    if (column[0] != '\0' || detail == NULL) {
        detail = column;
    }
    err_set(err, kind, 0, "PostgreSQL: %.*s%s%.*s%s", err_fit(words, DETAIL_SHOWN), words,
            detail[0] == '\0' ? "" : " (", err_fit(detail, DETAIL_SHOWN), detail,
            detail[0] == '\0' ? "" : ")");
    text_clean(err->text, sizeof(err->text));
    return false;
}

size_t postgres_refused_line(const struct postgres *postgres)
{
    return postgres->refused_line;
}

bool postgres_may_be_value(const struct postgres *postgres)
{
    return postgres->may_be_value;
}

/* ---- waiting ---- */

/* Until the socket is ready for `events`. */
static bool postgres_await(struct postgres *postgres, short events, const struct wait *wait,
                           struct err *err)
{
    struct pollfd socket = {.fd = pq.PQsocket(postgres->connection), .events = events};
    int wait_ms = 0;
    bool is_told = false;

    while (socket.fd >= 0 && poll(&socket, 1, wait_ms) <= 0) {
        if (!wait_check(wait, err)) {
            return err->kind == ERR_TEMPORARY && err_wrap(err, "PostgreSQL");
        }
        wait_ms = postgres->meanwhile != NULL ? postgres->meanwhile(postgres->arg) : WAIT_STEP_MS;
        if (wait_now_ms() - wait->begun_ms >= TELL_AFTER_MS) {
            wait_tell("PostgreSQL doesn't answer, or another transaction has a lock that the job "
                      "needs (pg_stat_activity tells)");
            if (!is_told) {
                log_warning("%s; waiting", wait_reason());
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
    return left == 0 || postgres_lost(postgres, ERR_TEMPORARY, err);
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
            return postgres_lost(postgres, ERR_TEMPORARY, err);
        }
    }
    *result_out = pq.PQgetResult(postgres->connection);
    return true;
}

/* Takes all results, or those up to the beginning of a COPY. The first error counts. */
static bool postgres_take_results(struct postgres *postgres, struct err *err)
{
    struct wait wait;
    bool ok = postgres_flush(postgres, err);

    wait_init(&wait, &postgres->patience);
    postgres->refused_line = 0;
    for (bool more = ok; more;) {
        PGresult *result;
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

/* ---- the connection ---- */

static void postgres_on_notice(void *arg, const char *words)
{
    (void)arg;
    log_debug("PostgreSQL: %.*s", (int)strcspn(words, "\n"), words);
}

/* libpq's words about an address would show the password. */
static bool postgres_check_address(const char *address, struct err *err)
{
    PQconninfoOption *options = pq.PQconninfoParse(address, NULL);

    if (options == NULL) {
        return err_set(err, ERR_SETTINGS, 0,
                       "output.database: libpq can't read this address. Look at what follows the "
                       "'?', and put the password into output.database.password");
    }
    pq.PQconninfoFree(options);
    return true;
}

/* What the address says wins over what stands before it. */
static PGconn *postgres_start(const struct config *config)
{
    const char *const settings[][2] = {
        {"fallback_application_name", config->job_name},
        {"keepalives_idle", "10"},
        {"keepalives_interval", "5"},
        {"tcp_user_timeout", "30000"},
        {"target_session_attrs", "read-write"},
        {"dbname", config->database},
        {"password", config->database_password},
        {"client_encoding", "UTF8"},
    };
    enum { COUNT = sizeof(settings) / sizeof(settings[0]) };
    const char *names[COUNT + 1] = {NULL};
    const char *values[COUNT + 1] = {NULL};

    for (size_t i = 0; i < COUNT; i++) {
        names[i] = settings[i][0];
        values[i] = settings[i][1];
    }
    return pq.PQconnectStartParams(names, values, 1);
}

/* A log-in that has worked may be refused for a moment, as while a password is changed. */
static bool postgres_refuse_connection(const struct postgres *postgres, struct err *err)
{
    /* The server's codes for password, role, database and permission; libpq's own words. */
    static const char *const SIGNS[] = {" 28P01: ",
                                        " 28000: ",
                                        " 3D000: ",
                                        " 42501: ",
                                        "invalid ",
                                        "certificate",
                                        "does not support SSL"};
    const char *words = pq.PQerrorMessage(postgres->connection);
    bool is_wrong = pq.PQconnectionNeedsPassword(postgres->connection) != 0;

    for (size_t i = 0; i < sizeof(SIGNS) / sizeof(SIGNS[0]); i++) {
        is_wrong |= strstr(words, SIGNS[i]) != NULL;
    }
    postgres_lost(postgres, ERR_TEMPORARY, err);
    if (is_wrong && postgres->name[0] == '\0') {
        bool is_option = strstr(err->text, "to set parameter") != NULL;

        err->kind = ERR_SETTINGS;
        err_wrap(err, "output.database%s",
                 is_option ? " has an option for which its role needs GRANT SET ON PARAMETER"
                           : " or output.database.password");
    }
    return false;
}

bool postgres_connect(struct postgres *postgres, struct err *err)
{
    struct patience patience = postgres->patience;
    PostgresPollingStatusType status = PGRES_POLLING_WRITING;
    PGconn *connection;
    struct wait wait;

    postgres_disconnect(postgres);
    if (!postgres_load(err) || !postgres_check_address(postgres->config->database, err)) {
        return false;
    }
    connection = postgres->connection = postgres_start(postgres->config);
    pq.PQsetErrorVerbosity(connection, PQERRORS_VERBOSE); /* with the SQLSTATE */
    pq.PQsetNoticeProcessor(connection, postgres_on_notice, NULL);
    patience.timeout_ms = patience.timeout_ms < 0 ? CONNECT_MS_MAX : patience.timeout_ms;
    wait_init(&wait, &patience);
    while (status != PGRES_POLLING_OK) {
        if (status == PGRES_POLLING_FAILED || pq.PQstatus(connection) == CONNECTION_BAD) {
            return postgres_refuse_connection(postgres, err);
        }
        if (!postgres_await(postgres, status == PGRES_POLLING_READING ? POLLIN : POLLOUT, &wait,
                            err)) {
            return false;
        }
        status = pq.PQconnectPoll(connection);
    }
    snprintf(postgres->name, sizeof(postgres->name), "%s at %s:%s", pq.PQdb(connection),
             pq.PQhost(connection), pq.PQport(connection));
    return pq.PQsetnonblocking(connection, 1) == 0 || postgres_lost(postgres, ERR_TEMPORARY, err);
}

void postgres_disconnect(struct postgres *postgres)
{
    if (postgres->connection != NULL) {
        pq.PQclear(postgres->rows);
        pq.PQfinish(postgres->connection);
        postgres->rows = NULL;
        postgres->connection = NULL;
    }
    free(postgres->prepared);
    postgres->prepared = NULL;
}

bool postgres_is_connected(const struct postgres *postgres)
{
    return postgres->connection != NULL;
}

const char *postgres_name(const struct postgres *postgres)
{
    return postgres->name;
}

/* ---- statements ---- */

static void postgres_forget_rows(struct postgres *postgres)
{
    pq.PQclear(postgres->rows);
    postgres->rows = NULL;
}

bool postgres_run(struct postgres *postgres, char *sql, struct err *err)
{
    bool is_sent = pq.PQsendQuery(postgres->connection, sql) != 0;

    free(sql);
    postgres_forget_rows(postgres);
    return is_sent ? postgres_take_results(postgres, err)
                   : postgres_lost(postgres, ERR_TEMPORARY, err);
}

bool postgres_send(struct postgres *postgres, const char *sql, const struct json_writer *parameters,
                   size_t count, struct err *err)
{
    PGconn *connection = postgres->connection;
    const char **values = mem_array(count, sizeof(*values));
    int *sizes = mem_array(2 * count, sizeof(*sizes));
    int *formats = sizes + count;
    bool is_sent = postgres->prepared != NULL || pq.PQenterPipelineMode(connection) != 0;

    postgres->refused_line = 0;
    for (size_t i = 0; i < count; i++) {
        values[i] = parameters[i].at;
        sizes[i] = (int)parameters[i].size;
        formats[i] = 1; /* binary */
        postgres->unflushed += parameters[i].size;
    }
    /* The statement has no name, so a pooler needn't know of it. It lasts until the next one. */
    if (postgres->prepared != NULL && strcmp(postgres->prepared, sql) == 0) {
        is_sent =
            pq.PQsendQueryPrepared(connection, "", (int)count, values, sizes, formats, 0) != 0;
    } else if (is_sent) {
        is_sent =
            pq.PQsendQueryParams(connection, sql, (int)count, NULL, values, sizes, formats, 0) != 0;
        free(postgres->prepared);
        postgres->prepared = mem_text(sql);
    }
    free(values);
    free(sizes);
    if (!is_sent) {
        return postgres_lost(postgres, ERR_TEMPORARY, err);
    }
    if (postgres->unflushed < FLUSH_BYTES) {
        return true;
    }
    postgres->unflushed = 0;
    return postgres_flush(postgres, err);
}

/* A null result stands behind each statement's. After an error the other statements are skipped. */
bool postgres_finish(struct postgres *postgres, struct err *err)
{
    ExecStatusType status = PGRES_COMMAND_OK;
    struct wait wait;
    size_t number = 1;
    bool ok = true;

    postgres_forget_rows(postgres);
    free(postgres->prepared);
    postgres->prepared = NULL;
    if (pq.PQpipelineSync(postgres->connection) == 0) {
        return postgres_lost(postgres, ERR_TEMPORARY, err);
    }
    if (!postgres_flush(postgres, err)) {
        return false;
    }
    wait_init(&wait, &postgres->patience);
    while (status != PGRES_PIPELINE_SYNC) {
        PGresult *result;

        if (!postgres_next_result(postgres, &wait, &result, err)) {
            return false;
        }
        if (result == NULL && pq.PQstatus(postgres->connection) == CONNECTION_BAD) {
            return (ok || err->kind != ERR_TEMPORARY) &&
                   postgres_lost(postgres, ERR_TEMPORARY, err);
        }
        if (result == NULL) {
            number++;
            continue;
        }
        status = pq.PQresultStatus(result);
        if (ok && status == PGRES_FATAL_ERROR) {
            ok = postgres_refuse(postgres, result, err);
            postgres->refused_line = number;
        }
        if (ok && postgres->rows == NULL && pq.PQntuples(result) > 0) {
            postgres->rows = result;
            postgres->refused_line = number;
        } else {
            pq.PQclear(result);
        }
    }
    return pq.PQexitPipelineMode(postgres->connection) != 0
               ? ok
               : postgres_lost(postgres, ERR_TEMPORARY, err);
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

bool postgres_is_true(const struct postgres *postgres, int row, int column)
{
    return postgres_text(postgres, row, column)[0] == 't';
}

bool postgres_copy_put(struct postgres *postgres, const char *lines, size_t size, struct err *err)
{
    return pq.PQputCopyData(postgres->connection, lines, (int)size) == 1
               ? postgres_flush(postgres, err)
               : postgres_lost(postgres, ERR_TEMPORARY, err);
}

bool postgres_copy_end(struct postgres *postgres, struct err *err)
{
    return pq.PQputCopyEnd(postgres->connection, NULL) == 1
               ? postgres_take_results(postgres, err)
               : postgres_lost(postgres, ERR_TEMPORARY, err);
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
