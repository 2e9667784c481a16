/* libpq goes through the servers of the address, and uses the first one that can write; for the
 * source, the first one that answers. But a connection that doesn't block has no connect_timeout,
 * so libpq would wait for ever for a server that hangs. We keep the time ourselves:
 *
 *     a server is silent for connect_timeout ─► libpq begins again with all others
 *                                                └ there are none ─► ERR_TEMPORARY */
#include "postgres/postgres_internal.h"

#include "base/mem.h"
#include "base/strbuf.h"
#include "base/text.h"
#include "config/config_renew.h"

#include <inttypes.h>
#include <netdb.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>

enum {
    CONNECT_MS = 30000, /* for each server, if the address has no connect_timeout */
    SILENT_MAX = 32,    /* servers; then the attempt fails */
};

#define DEFAULT_PORT "5432"

/* The lists of libpq's options host, hostaddr and port. Empty = as the address says. */
struct servers {
    struct buffer hosts, addresses, ports;
    size_t count;
};

struct server {
    char host[NI_MAXHOST], address[NI_MAXHOST], port[NI_MAXSERV];
};

/* ---- the servers ---- */

static void servers_deinit(struct servers *servers)
{
    buffer_deinit(&servers->hosts);
    buffer_deinit(&servers->addresses);
    buffer_deinit(&servers->ports);
}

static bool server_is(const struct server *server, const struct server *other)
{
    return strcmp(server->host, other->host) == 0 && strcmp(server->port, other->port) == 0 &&
           strcmp(server->address, other->address) == 0;
}

/* The server that libpq is talking to. */
static struct server server_of(const PGconn *connection)
{
    const char *port = pq.PQport(connection);
    struct server server;

    snprintf(server.host, sizeof(server.host), "%s", pq.PQhost(connection));
    snprintf(server.address, sizeof(server.address), "%s", pq.PQhostaddr(connection));
    snprintf(server.port, sizeof(server.port), "%s",
             port == NULL || port[0] == '\0' ? DEFAULT_PORT : port);
    return server;
}

static void servers_add(struct servers *servers, const struct server *server,
                        const struct server *silent)
{
    const char *comma = servers->count == 0 ? "" : ",";

    if (!server_is(server, silent)) {
        strbuf_add(&servers->hosts, "%s%s", comma, server->host);
        strbuf_add(&servers->addresses, "%s%s", comma, server->address);
        strbuf_add(&servers->ports, "%s%s", comma, server->port);
        servers->count++;
    }
}

/* The silent server's name may have further addresses. */
static void servers_add_namesakes(struct servers *servers, const struct server *silent)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    struct server server = *silent;
    struct addrinfo *all;

    if (getaddrinfo(silent->host, NULL, &hints, &all) != 0) {
        return;
    }
    for (const struct addrinfo *one = all; one != NULL; one = one->ai_next) {
        if (getnameinfo(one->ai_addr, one->ai_addrlen, server.address, sizeof(server.address), NULL,
                        0, NI_NUMERICHOST) == 0) {
            servers_add(servers, &server, silent);
        }
    }
    freeaddrinfo(all);
}

/* "" if it isn't set. */
static const char *option_text(const PQconninfoOption *options, const char *name)
{
    for (; options != NULL && options->keyword != NULL; options++) {
        if (strcmp(options->keyword, name) == 0 && options->val != NULL) {
            return options->val;
        }
    }
    return "";
}

/* Copies a list's first item, and returns the rest. The last item repeats: a single port applies to
 * all hosts. */
static const char *option_take_item(const char *list, char *item, size_t item_size)
{
    size_t size = strcspn(list, ",");

    snprintf(item, item_size, "%.*s", (int)size, list);
    return list[size] == ',' ? list + size + 1 : list;
}

/* The servers of the connection's options, without the one that it is talking to. */
static struct servers servers_without_silent(PGconn *connection)
{
    const struct server silent = server_of(connection);
    PQconninfoOption *options = pq.PQconninfo(connection);
    const char *hosts = option_text(options, "host");
    const char *addresses = option_text(options, "hostaddr");
    const char *ports = option_text(options, "port");
    struct servers others = {0};

    for (bool more = true; more;) {
        struct server server = {0};

        more = strchr(hosts, ',') != NULL || strchr(addresses, ',') != NULL;
        hosts = option_take_item(hosts, server.host, sizeof(server.host));
        addresses = option_take_item(addresses, server.address, sizeof(server.address));
        ports = option_take_item(ports, server.port, sizeof(server.port));
        if (server.port[0] == '\0') {
            snprintf(server.port, sizeof(server.port), DEFAULT_PORT);
        }
        if (server.host[0] == '\0') {
            memcpy(server.host, server.address, sizeof(server.host));
        }
        if (server.host[0] == '\0') { /* libpq's default socket has no name to give back */
            continue;
        }
        if (server.address[0] == '\0' && strcmp(server.host, silent.host) == 0 &&
            strcmp(server.port, silent.port) == 0) {
            servers_add_namesakes(&others, &silent);
        } else {
            servers_add(&others, &server, &silent);
        }
    }
    pq.PQconninfoFree(options);
    return others;
}

/* ---- the log-in ---- */

static const char *postgres_setting(const struct postgres *postgres)
{
    return postgres->is_source ? "source.database" : "output.database";
}

static const char *postgres_address(const struct postgres *postgres)
{
    return postgres->is_source ? postgres->config->source_database : postgres->config->database;
}

/* libpq's own message about a bad address would show the password. */
static bool postgres_check_address(const struct postgres *postgres, struct err *err)
{
    PQconninfoOption *options = pq.PQconninfoParse(postgres_address(postgres), NULL);

    if (options == NULL) {
        return err_set(err, ERR_SETTINGS, 0,
                       "%s: libpq can't read this address. Check what follows the '?', and put the "
                       "password into %s.password",
                       postgres_setting(postgres), postgres_setting(postgres));
    }
    pq.PQconninfoFree(options);
    return true;
}

/* Of several `options`, libpq takes the last one. But messages advise one at a time, and each must
 * count. So the result ends with one that has them all. The caller frees it. */
static char *address_join_options(const char *address)
{
    static const char NAME[] = "options=";
    struct buffer all = {0};
    size_t count = 0;
    char *joined;

    for (const char *at = address; (at = strpbrk(at, "?&")) != NULL;) {
        if (strncmp(++at, NAME, strlen(NAME)) == 0) {
            at += strlen(NAME);
            strbuf_list(&all, "%20", "%.*s", (int)strcspn(at, "&"), at);
            count++;
        }
    }
    joined = count > 1 ? mem_print("%s&%s%s", address, NAME, strbuf_text(&all)) : mem_text(address);
    buffer_deinit(&all);
    return joined;
}

/* libpq expands the address (dbname) in order: it overrides the settings before it, and those after
 * it override the address unless they are empty. */
static PGconn *postgres_start(const struct postgres *postgres, const struct servers *servers)
{
    const struct config *config = postgres->config;
    char *address = address_join_options(postgres_address(postgres));
    const char *const settings[][2] = {
        {"fallback_application_name", postgres->application_name},
        {"keepalives_idle", "10"},
        {"keepalives_interval", "5"},
        {"tcp_user_timeout", "30000"},
        {"target_session_attrs", postgres->is_source ? "any" : "read-write"},
        {"dbname", address},
        {"password", postgres->is_source ? config->source_password : config->database_password},
        {"client_encoding", "UTF8"},
        {"host", strbuf_text(&servers->hosts)},
        {"hostaddr", strbuf_text(&servers->addresses)},
        {"port", strbuf_text(&servers->ports)},
    };
    enum { COUNT = sizeof(settings) / sizeof(settings[0]) };
    const char *names[COUNT + 1] = {NULL};
    const char *values[COUNT + 1] = {NULL};
    PGconn *connection;

    for (size_t i = 0; i < COUNT; i++) {
        names[i] = settings[i][0];
        values[i] = settings[i][1];
    }
    connection = pq.PQconnectStartParams(names, values, 1);
    free(address);
    return connection;
}

/* The line reports a mistake in the settings, and not a server that is down. */
static bool line_is_refusal(const char *line)
{
    static const char *const SIGNS[] = {
        /* The server's codes for password, role, database and permission. */
        " 28P01: ", " 28000: ", " 3D000: ", " 42501: ",
        /* libpq's own words. */
        "invalid ", "certificate", "does not support SSL", "no password supplied",
        /* PgBouncer has one code for all its errors, and speaks only English. */
        "authentication failed", "no such database", "no such user", "login rejected",
        "unsupported startup parameter", "SSL required"};

    for (size_t i = 0; i < sizeof(SIGNS) / sizeof(SIGNS[0]); i++) {
        if (strstr(line, SIGNS[i]) != NULL) {
            return true;
        }
    }
    return false;
}

/* libpq has a line for each server, and advice in indented ones. ERR_SETTINGS with the line that
 * is a refusal; else ERR_TEMPORARY with those of all servers. */
static bool postgres_refuse_connection(const struct postgres *postgres, struct err *err)
{
    char *words = mem_text(pq.PQerrorMessage(postgres->connection));
    struct buffer lines = {0};
    bool is_refused = false;

    for (char *rest = words, *line; !is_refused && (line = strsep(&rest, "\n")) != NULL;) {
        if (line[0] == '\0' || line[0] == '\t' || strncmp(line, "LOCATION:", 9) == 0) {
            continue;
        }
        is_refused = line_is_refusal(line);
        lines.size = is_refused ? 0 : lines.size;
        strbuf_list(&lines, "; ", "%s", line);
    }
    is_refused |= pq.PQconnectionNeedsPassword(postgres->connection) != 0;
    err_set(err, is_refused ? ERR_SETTINGS : ERR_TEMPORARY, 0, "PostgreSQL: %s",
            strbuf_text(&lines));
    text_clean(err->text, sizeof(err->text));
    buffer_deinit(&lines);
    free(words);
    return false;
}

/* How long each server may take. */
static int64_t postgres_connect_ms(const struct postgres *postgres)
{
    PQconninfoOption *options = pq.PQconninfo(postgres->connection);
    int64_t seconds = strtoll(option_text(options, "connect_timeout"), NULL, 10);
    int64_t ms = seconds > 0 && seconds <= INT32_MAX ? seconds * 1000 : CONNECT_MS;
    int64_t patience_ms = postgres->patience.timeout_ms;

    pq.PQconninfoFree(options);
    return patience_ms >= 0 && patience_ms < ms ? patience_ms : ms;
}

/* *is_silent_out: it has failed since a server didn't answer in time. */
static bool postgres_log_in(struct postgres *postgres, const struct servers *servers,
                            bool *is_silent_out, struct err *err)
{
    PostgresPollingStatusType status = PGRES_POLLING_WRITING;
    struct patience patience = postgres->patience;
    struct server timed = {0};
    PGconn *connection;
    struct wait wait;

    *is_silent_out = false;
    postgres_disconnect(postgres);
    connection = postgres->connection = postgres_start(postgres, servers);
    pq.PQsetErrorVerbosity(connection, PQERRORS_VERBOSE); /* with the SQLSTATE */
    pq.PQsetNoticeReceiver(connection, postgres_on_notice, postgres);
    patience.timeout_ms = postgres_connect_ms(postgres);
    wait_init(&wait, &patience);
    for (; status != PGRES_POLLING_OK; status = pq.PQconnectPoll(connection)) {
        struct server server;

        if (status == PGRES_POLLING_FAILED || pq.PQstatus(connection) == CONNECTION_BAD) {
            return postgres_refuse_connection(postgres, err);
        }
        server = server_of(connection);
        if (!server_is(&server, &timed)) {
            timed = server;
            wait_init(&wait, &patience);
        }
        if (!postgres_await(postgres, status == PGRES_POLLING_READING ? POLLIN : POLLOUT, &wait,
                            err)) {
            *is_silent_out = err->kind == ERR_TEMPORARY;
            return *is_silent_out && err_set(err, ERR_TEMPORARY, 0,
                                             "PostgreSQL: no answer from %s:%s within %" PRId64
                                             " ms (connect_timeout)",
                                             server.host, server.port, patience.timeout_ms);
        }
    }
    snprintf(postgres->name, sizeof(postgres->name), "%s at %s:%s", pq.PQdb(connection),
             pq.PQhost(connection), pq.PQport(connection));
    return pq.PQsetnonblocking(connection, 1) == 0 || postgres_lost(postgres, err);
}

static bool postgres_find_server(struct postgres *postgres, struct err *err)
{
    struct servers servers = {0};
    struct err silence = {0};
    bool is_silent = false;
    bool ok = postgres_log_in(postgres, &servers, &is_silent, err);

    for (int i = 0; is_silent && i < SILENT_MAX; i++) {
        silence = *err;
        servers_deinit(&servers);
        servers = servers_without_silent(postgres->connection);
        if (servers.count == 0) {
            break;
        }
        ok = postgres_log_in(postgres, &servers, &is_silent, err);
    }
    if (!ok && !is_silent && err->kind == ERR_TEMPORARY && silence.text[0] != '\0') {
        err_wrap(err, "%s", silence.text);
    }
    servers_deinit(&servers);
    return ok;
}

bool postgres_connect(struct postgres *postgres, struct err *err)
{
    enum config_login_to to = postgres->is_source ? CONFIG_TO_SOURCE : CONFIG_TO_DATABASE;
    const char *setting = postgres_setting(postgres);

    postgres->fault.may_be_transient = false;
    if (!postgres_load(err) || !postgres_check_address(postgres, err)) {
        return false;
    }
    if (postgres_find_server(postgres, err)) {
        return true;
    }
    /* The password's file may have a new one by now. */
    if (err->kind == ERR_SETTINGS && config_renew_secrets(postgres->config, to)) {
        if (!postgres_check_address(postgres, err)) {
            return false;
        }
        if (postgres_find_server(postgres, err)) {
            return true;
        }
    }
    if (err->kind != ERR_SETTINGS) {
        return false;
    }
    /* A log-in that has worked may be refused for a while, as when a password is changed. */
    if (postgres->name[0] != '\0') {
        err->kind = ERR_TEMPORARY;
    }
    if (strstr(err->text, "to set parameter") != NULL) {
        return err_wrap(err, "%s has an option for which its role needs GRANT SET ON PARAMETER",
                        setting);
    }
    return err_wrap(err, "%s or %s.password", setting, setting);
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
    free(postgres->asked_ahead);
    postgres->prepared = postgres->asked_ahead = NULL;
    postgres->fault.limit_met = POSTGRES_LIMIT_NONE;
}

bool postgres_is_connected(const struct postgres *postgres)
{
    return postgres->connection != NULL;
}

const char *postgres_name(const struct postgres *postgres)
{
    return postgres->name;
}
