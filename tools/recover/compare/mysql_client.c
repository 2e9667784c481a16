/* A statement's rows are read as they come, and copied: libmariadb's own way to fetch them whole
 * has no limit. A build without libmariadb's headers has the same calls, but can't connect. */
#include "recover/compare/mysql_client.h"

#include "base/archive.h"
#include "base/buffer.h"
#include "base/count.h"
#include "base/library.h"
#include "base/mem.h"
#include "base/text.h"
#include "config/config_address.h"

#include <errno.h>
#include <openssl/x509.h>
#include <signal.h>
#include <unistd.h>

struct mysql_client {
    const struct config *config;
    struct st_mysql *connection; /* NULL = none */
    char *name;                  /* NULL = no log-in has worked yet */
    bool is_mariadb;
    enum mysql_limit limit_met;
    int row_count, column_count;
    struct buffer values; /* each with a zero byte behind it; a null has no byte at all */
    struct buffer ends;   /* of each value in `values`, as uint32_t */
};

struct mysql_client *mysql_client_new(const struct config *config)
{
    struct mysql_client *client = mem_zero(sizeof(*client));

    client->config = config;
    return client;
}

void mysql_client_free(struct mysql_client *client)
{
    if (client != NULL) {
        mysql_client_disconnect(client);
        buffer_deinit(&client->values);
        buffer_deinit(&client->ends);
        free(client->name);
        free(client);
    }
}

bool mysql_client_is_connected(const struct mysql_client *client)
{
    return client->connection != NULL;
}

const char *mysql_client_name(const struct mysql_client *client)
{
    return client->name == NULL ? "" : client->name;
}

bool mysql_client_is_mariadb(const struct mysql_client *client)
{
    return client->is_mariadb;
}

enum mysql_limit mysql_client_limit_met(const struct mysql_client *client)
{
    return client->limit_met;
}

bool mysql_client_needs_fewer_rows(const struct mysql_client *client)
{
    return client->limit_met == MYSQL_LIMIT_TIME || client->limit_met == MYSQL_LIMIT_SIZE;
}

/* ---- the rows ---- */

int mysql_client_row_count(const struct mysql_client *client)
{
    return client->row_count;
}

size_t mysql_client_rows_size(const struct mysql_client *client)
{
    return client->values.size + client->ends.size;
}

const char *mysql_client_value(const struct mysql_client *client, int row, int column,
                               size_t *size_out)
{
    const uint32_t *ends = (const void *)client->ends.at;
    size_t index = (size_t)row * (size_t)client->column_count + (size_t)column;
    uint32_t begin;

    assert(row >= 0 && row < client->row_count);
    assert(column >= 0 && column < client->column_count);
    begin = index == 0 ? 0 : ends[index - 1];
    *size_out = begin == ends[index] ? 0 : ends[index] - begin - 1;
    return begin == ends[index] ? NULL : client->values.at + begin;
}

const char *mysql_client_text(const struct mysql_client *client, int row, int column)
{
    size_t size;
    const char *value = mysql_client_value(client, row, column, &size);

    return value == NULL ? "" : value;
}

int64_t mysql_client_number(const struct mysql_client *client, int row, int column)
{
    return strtoll(mysql_client_text(client, row, column), NULL, 10);
}

#ifdef ONCESINK_MARIADB

/* ---- the library ---- */

#include <errmsg.h>
#include <mysql.h>
#include <mysqld_error.h>

enum {
    SILENCE_SECONDS_MAX = 30,   /* of the server, at the log-in and later */
    SMALL_BYTES_MAX = 64 << 10, /* of a warning, or of a row's packet without its values */
    /* libmariadb reports a row above its limit as a lost connection, with this in net.error. */
    NET_PACKET_REFUSED = 1,
    /* Errors that only MySQL has. */
    MYSQL_QUERY_TIMEOUT = 3024,
    MYSQL_SESSION_KILLED = 3169,
    MYSQL_IDLE_TIMEOUT = 4031,
};

/* Each libmariadb.so.3 exports this, for its plug-ins. The callback follows each read and write. */
int ma_pvio_register_callback(my_bool adds, void (*callback)(int is_write, MYSQL *connection,
                                                             const unsigned char *at, size_t size));

/* clang-format off */
#define LIBMARIADB_FUNCTIONS(X)                                                                    \
    X(mariadb_cancel) X(mariadb_connection) X(mysql_close) X(mysql_errno) X(mysql_error)           \
    X(mysql_fetch_lengths) X(mysql_fetch_row) X(mysql_field_count) X(mysql_free_result)            \
    X(mysql_get_ssl_cipher) X(mysql_init) X(mysql_options) X(mysql_query) X(mysql_real_connect)    \
    X(mysql_use_result) X(mysql_warning_count) X(ma_pvio_register_callback)
/* clang-format on */

/* What we call of libmariadb. */
static struct {
#define MEMBER(name) typeof(&(name)) name; /* NOLINT(bugprone-macro-parentheses) */
    LIBMARIADB_FUNCTIONS(MEMBER)
    bool is_loaded;
} lib;

/* For ssl-mode=REQUIRED. In spite of SSL_ENFORCE, libmariadb would log in to a server without TLS.
 * It refuses one if it has a fingerprint to check, even an empty one. But with a fingerprint, 3.4
 * also verifies the certificate. The refusal comes before the first write, and the certificate
 * after it. So a connection has the fingerprint only until then. */
static void connection_drop_fingerprint(int is_write, MYSQL *connection, const unsigned char *at,
                                        size_t size)
{
    (void)at;
    (void)size;
    /* The option also marks the connection as encrypted, and a plug-in then sends the bare
     * password. So a plain connection must never get it. */
    if (is_write && (connection->client_flag & CLIENT_SSL) != 0) {
        lib.mysql_options(connection, MARIADB_OPT_TLS_PEER_FP, NULL);
    }
}

/* It stays loaded until the process ends. */
static bool libmariadb_load(struct err *err)
{
    void *file;

    if (lib.is_loaded) {
        return true;
    }
    file = dlopen("libmariadb.so.3", RTLD_NOW | RTLD_LOCAL);
    signal(SIGPIPE, SIG_IGN); /* its TLS writes to a broken connection without MSG_NOSIGNAL */
#define FIND(name) &&library_find(file, #name, &lib.name)
    lib.is_loaded = file != NULL LIBMARIADB_FUNCTIONS(FIND);
    if (lib.is_loaded) {
        lib.ma_pvio_register_callback(true, connection_drop_fingerprint);
    }
    return lib.is_loaded || err_set(err, ERR_SETTINGS, 0,
                                    "source.database needs libmariadb for MySQL: install the "
                                    "Debian package libmariadb3 (%s)",
                                    dlerror());
}

/* ---- errors ---- */

static enum mysql_limit code_limit(int code)
{
    switch (code) {
    case ER_STATEMENT_TIMEOUT:
    case MYSQL_QUERY_TIMEOUT:
    case ER_FILSORT_ABORT: /* the time ran out during a sort */
        return MYSQL_LIMIT_TIME;
    case CR_NET_PACKET_TOO_LARGE:
        return MYSQL_LIMIT_SIZE;
    case ER_LOCK_WAIT_TIMEOUT:
        return MYSQL_LIMIT_LOCK;
    default:
        return MYSQL_LIMIT_NONE;
    }
}

/* The server is away or busy, or has ended our work. */
static bool code_is_transient(int code)
{
    static const int CODES[] = {CR_CONNECTION_ERROR,      CR_CONN_HOST_ERROR,
                                CR_UNKNOWN_HOST,          CR_SERVER_GONE_ERROR,
                                CR_SERVER_LOST,           CR_SERVER_LOST_EXTENDED,
                                ER_CON_COUNT_ERROR,       ER_TOO_MANY_USER_CONNECTIONS,
                                ER_USER_LIMIT_REACHED,    ER_SERVER_SHUTDOWN,
                                ER_CONNECTION_KILLED,     ER_QUERY_INTERRUPTED,
                                ER_LOCK_DEADLOCK,         ER_TABLE_DEF_CHANGED,
                                ER_NET_WRITE_INTERRUPTED, MYSQL_SESSION_KILLED,
                                MYSQL_IDLE_TIMEOUT};

    for (size_t i = 0; i < COUNT(CODES); i++) {
        if (CODES[i] == code) {
            return true;
        }
    }
    return false;
}

/* Of a statement. `level` is "error" or "warning". */
static bool mysql_client_fail(struct mysql_client *client, const char *level, int code,
                              const char *message, struct err *err)
{
    bool must_end = code_is_transient(code) || (code >= CR_MIN_ERROR && code <= CR_MAX_ERROR) ||
                    (code >= CER_MIN_ERROR && code <= CER_MAX_ERROR);

    client->limit_met = code_limit(code);
    err_set(err, must_end || client->limit_met != MYSQL_LIMIT_NONE ? ERR_TEMPORARY : ERR_DECISION,
            code, "MySQL: %s (%s %d)", message, level, code);
    text_clean(err->text, sizeof(err->text));
    client->row_count = 0;
    if (must_end) {
        mysql_client_disconnect(client);
    }
    return false;
}

/* ---- statements ---- */

/* False: the rows take more than bytes_max. */
static bool mysql_client_take_rows(struct mysql_client *client, MYSQL_RES *result, size_t bytes_max)
{
    for (MYSQL_ROW row; (row = lib.mysql_fetch_row(result)) != NULL; client->row_count++) {
        const unsigned long *sizes = lib.mysql_fetch_lengths(result);

        for (int i = 0; i < client->column_count; i++) {
            uint32_t end;

            if (mysql_client_rows_size(client) + sizes[i] + 1 + sizeof(end) > bytes_max) {
                return false;
            }
            if (row[i] != NULL) {
                buffer_put(&client->values, row[i], sizes[i]);
                buffer_put(&client->values, "", 1);
            }
            end = (uint32_t)client->values.size;
            buffer_put(&client->ends, &end, sizeof(end));
        }
    }
    return true;
}

static bool mysql_client_fetch(struct mysql_client *client, const char *sql, size_t bytes_max,
                               struct err *err)
{
    MYSQL *connection = client->connection;
    MYSQL_RES *result = NULL;
    bool fits = true;
    int code;

    assert(connection != NULL);
    buffer_reset(&client->values);
    buffer_reset(&client->ends);
    client->row_count = 0;
    /* libmariadb reads each row whole. Its option for this limit counts only at the log-in. */
    connection->net.max_packet_size = bytes_max + strlen(sql) + SMALL_BYTES_MAX;
    if (lib.mysql_query(connection, sql) == 0 && lib.mysql_field_count(connection) > 0) {
        client->column_count = (int)lib.mysql_field_count(connection);
        result = lib.mysql_use_result(connection);
        fits = result == NULL || mysql_client_take_rows(client, result, bytes_max);
    }
    if (!fits) {
        lib.mariadb_cancel(connection); /* or freeing the result would read the rest */
    }
    code = fits ? (int)lib.mysql_errno(connection) : CR_NET_PACKET_TOO_LARGE;
    lib.mysql_free_result(result);
    if (code == CR_NET_PACKET_TOO_LARGE ||
        (code == CR_SERVER_LOST && connection->net.error == NET_PACKET_REFUSED)) {
        return mysql_client_fail(client, "error", CR_NET_PACKET_TOO_LARGE,
                                 "the rows are too large to read", err);
    }
    return code == 0 || mysql_client_fail(client, "error", code, lib.mysql_error(connection), err);
}

/* With a warning, the server may have cut or replaced a value. */
static bool mysql_client_check_warnings(struct mysql_client *client, struct err *err)
{
    enum { LEVEL, CODE, MESSAGE, COLUMNS };

    if (lib.mysql_warning_count(client->connection) == 0) {
        return true;
    }
    if (!mysql_client_fetch(client, "SHOW WARNINGS LIMIT 1", SMALL_BYTES_MAX, err)) {
        return false;
    }
    if (client->row_count == 0 || client->column_count < COLUMNS) {
        return mysql_client_fail(client, "warning", 0, "the server warns, but keeps no text", err);
    }
    return mysql_client_fail(client, "warning", (int)mysql_client_number(client, 0, CODE),
                             mysql_client_text(client, 0, MESSAGE), err);
}

bool mysql_client_run(struct mysql_client *client, char *sql, size_t bytes_max, struct err *err)
{
    bool ok = client->connection != NULL ||
              err_set(err, ERR_TEMPORARY, 0, "MySQL: the connection has ended");

    assert(bytes_max <= INT32_MAX);
    client->limit_met = MYSQL_LIMIT_NONE;
    ok = ok && mysql_client_fetch(client, sql, bytes_max, err) &&
         mysql_client_check_warnings(client, err);
    free(sql);
    return ok;
}

/* ---- the log-in ---- */

static void connection_set(MYSQL *connection, enum mysql_option option, const void *value)
{
    int failed = lib.mysql_options(connection, option, value);

    assert(!failed); /* each libmariadb.so.3 has our options */
}

/* libmariadb 3.4 takes some self-signed certificates, unless it is given authorities. So the
 * system's are named, too. */
static void connection_set_authorities(MYSQL *connection, const char *file)
{
    if (file == NULL) {
        const char *folder = getenv(X509_get_default_cert_dir_env());

        connection_set(connection, MYSQL_OPT_SSL_CAPATH,
                       folder != NULL ? folder : X509_get_default_cert_dir());
        file = getenv(X509_get_default_cert_file_env());
    }
    if (file == NULL && access(X509_get_default_cert_file(), R_OK) == 0) {
        file = X509_get_default_cert_file();
    }
    connection_set(connection, MYSQL_OPT_SSL_CA, file);
}

/* libmariadb reads no option file, such as my.cnf, unless it is told to. */
static void connection_set_options(MYSQL *connection, const struct mysql_address *address)
{
    const unsigned silence_seconds = SILENCE_SECONDS_MAX;
    const my_bool encrypts = (my_bool)(address->tls != MYSQL_TLS_DISABLED);
    const my_bool verifies = (my_bool)(address->tls == MYSQL_TLS_VERIFY_IDENTITY);
    char *plugins = archive_folder("mariadb");

    connection_set(connection, MYSQL_OPT_PROTOCOL, &(unsigned){MYSQL_PROTOCOL_TCP});
    connection_set(connection, MYSQL_OPT_LOCAL_INFILE, &(unsigned){0});
    connection_set(connection, MYSQL_OPT_RECONNECT, &(my_bool){0});
    connection_set(connection, MYSQL_OPT_CONNECT_TIMEOUT, &silence_seconds);
    connection_set(connection, MYSQL_OPT_READ_TIMEOUT, &silence_seconds);
    connection_set(connection, MYSQL_OPT_WRITE_TIMEOUT, &silence_seconds);
    connection_set(connection, MYSQL_SET_CHARSET_NAME, "utf8mb4");
    connection_set(connection, MYSQL_PLUGIN_DIR, plugins);
    connection_set(connection, MYSQL_OPT_SSL_ENFORCE, &encrypts);
    connection_set(connection, MYSQL_OPT_SSL_VERIFY_SERVER_CERT, &verifies);
    if (verifies) {
        connection_set_authorities(connection, address->ca_file);
    } else if (encrypts) {
        connection_set(connection, MARIADB_OPT_TLS_PEER_FP, ""); /* connection_drop_fingerprint */
    }
    free(plugins);
}

static const char *login_advice(int code, const char *message, enum mysql_tls tls)
{
    if (code == CR_SSL_CONNECTION_ERROR && strstr(message, "does not support") != NULL) {
        return ". Turn on the server's TLS. On a network that you trust, ?ssl-mode=DISABLED does "
               "without";
    }
    if (code == CR_SSL_CONNECTION_ERROR && tls == MYSQL_TLS_VERIFY_IDENTITY) {
        return ". Name the host as its certificate does, and the certificate's authority with "
               "?ssl-ca=FILE. On a network that you trust, ?ssl-mode=REQUIRED takes any "
               "certificate";
    }
    if (code == ER_DBACCESS_DENIED_ERROR) {
        return ". Check the database's name, and grant the user SELECT on it";
    }
    return "";
}

static bool mysql_client_refuse_login(const struct mysql_client *client, enum mysql_tls tls,
                                      struct err *err)
{
    int code = (int)lib.mysql_errno(client->connection);
    const char *message = lib.mysql_error(client->connection);

    err_set(err, ERR_TEMPORARY, code, "MySQL: %s (error %d)%s", message, code,
            login_advice(code, message, tls));
    text_clean(err->text, sizeof(err->text));
    /* A log-in that has worked may be refused for a while, as when a password is changed. */
    if (code_is_transient(code) || client->name != NULL) {
        return false;
    }
    err->kind = ERR_SETTINGS;
    return err_wrap(err, "source.database%s",
                    code == ER_ACCESS_DENIED_ERROR ? " or source.database.password" : "");
}

static bool mysql_client_log_in(struct mysql_client *client, const struct mysql_address *address,
                                struct err *err)
{
    const char *password = client->config->source_password;
    MYSQL *connection;

    if (address->ca_file != NULL && access(address->ca_file, R_OK) != 0) {
        return err_set(err, ERR_SETTINGS, errno,
                       "source.database: can't read the file of ssl-ca: %s", strerror(errno));
    }
    connection = client->connection = lib.mysql_init(NULL);
    if (connection == NULL) {
        return err_set(err, ERR_FAILED, 0, "libmariadb can't start");
    }
    connection_set_options(connection, address);
    if (lib.mysql_real_connect(connection, address->host, address->user,
                               password != NULL ? password : address->password, address->database,
                               address->port, NULL, 0) == NULL) {
        return mysql_client_refuse_login(client, address->tls, err);
    }
    if (address->tls != MYSQL_TLS_DISABLED && lib.mysql_get_ssl_cipher(connection) == NULL) {
        return err_set(err, ERR_SETTINGS, 0,
                       "source.database: this libmariadb has logged in without TLS");
    }
    client->is_mariadb = lib.mariadb_connection(connection) != 0;
    free(client->name);
    client->name = mem_print("%s at %s:%u", address->database, address->host, address->port);
    return true;
}

/* No default of the server may change what a SELECT gives. net_write_timeout frees a table's lock
 * if this process is suspended. wait_timeout keeps the session while compare waits for the job. */
static bool mysql_client_set_session(struct mysql_client *client, struct err *err)
{
    char *sql =
        mem_print("SET NAMES utf8mb4, time_zone = '+00:00', sql_mode = '', autocommit = 1, "
                  "sql_select_limit = 18446744073709551615, sql_big_selects = 1, sql_notes = 0, "
                  "lock_wait_timeout = 1, net_write_timeout = 2, wait_timeout = 86400, %s %d",
                  client->is_mariadb ? "max_statement_time = 0.001 *" : "max_execution_time =",
                  MYSQL_CLIENT_STATEMENT_MS);
    bool ok =
        mysql_client_fetch(client, sql, 0, err) &&
        mysql_client_fetch(
            client, "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED, READ ONLY", 0, err);

    free(sql);
    return ok;
}

bool mysql_client_connect(struct mysql_client *client, struct err *err)
{
    struct mysql_address address;
    const char *fault = config_address_read_mysql(client->config->source_database, &address);
    bool ok;

    assert(fault == NULL); /* the settings were checked */
    mysql_client_disconnect(client);
    client->limit_met = MYSQL_LIMIT_NONE;
    ok = libmariadb_load(err) && mysql_client_log_in(client, &address, err) &&
         mysql_client_set_session(client, err);
    if (!ok) {
        mysql_client_disconnect(client);
    }
    free(address.text);
    return ok;
}

void mysql_client_disconnect(struct mysql_client *client)
{
    if (client->connection != NULL) {
        lib.mysql_close(client->connection);
        client->connection = NULL;
    }
}

#else /* a build without libmariadb's headers */

bool mysql_client_connect(struct mysql_client *client, struct err *err)
{
    (void)client;
    return err_set(err, ERR_SETTINGS, 0,
                   "source.database is MySQL, but this program was built without libmariadb: "
                   "install its headers (apt: libmariadb-dev, dnf: mariadb-connector-c-devel), run "
                   "cmake, and build again");
}

void mysql_client_disconnect(struct mysql_client *client)
{
    (void)client;
}

bool mysql_client_run(struct mysql_client *client, char *sql, size_t bytes_max, struct err *err)
{
    (void)bytes_max;
    free(sql);
    return mysql_client_connect(client, err);
}

#endif
