/* The connection to a source.database that is MySQL or MariaDB (config_address_is_mysql), through
 * libmariadb, which is loaded by the first mysql_client_connect.
 *
 *     mysql_client_new → (mysql_client_connect → mysql_client_run…)… → mysql_client_free
 *
 * The session only reads, and each statement commits by itself. Times are in UTC, and texts in
 * utf8mb4. sql_mode is empty: `name` is a name, and a backslash escapes. Nothing reconnects by
 * itself. Calls block. Errors have the server's own words, and never the password:
 *
 *     ERR_TEMPORARY   The server is down or busy, or a limit was met. Try again.
 *     ERR_SETTINGS    libmariadb is missing, or the first log-in or its TLS is refused.
 *     ERR_DECISION    Anything else, such as a missing permission or table, or a warning.
 *
 * err->cause is MySQL's number of the error or warning. Any error may have ended the connection:
 * mysql_client_is_connected tells. Main thread. */
#ifndef MYSQL_CLIENT_H
#define MYSQL_CLIENT_H

#include "config/config.h"

/* An ALTER waits for a statement that runs, and the application waits behind the ALTER. */
enum { MYSQL_CLIENT_STATEMENT_MS = 1500 };

struct mysql_client;

struct mysql_client *mysql_client_new(const struct config *config); /* `config` is borrowed */
void mysql_client_free(struct mysql_client *client);                /* accepts NULL */

/* An ERR_SETTINGS names its setting. */
MUST_CHECK bool mysql_client_connect(struct mysql_client *client, struct err *err);
void mysql_client_disconnect(struct mysql_client *client); /* also when it isn't connected */
bool mysql_client_is_connected(const struct mysql_client *client);

/* For people: "shop at db.example:3306"; "" before the first connection. */
const char *mysql_client_name(const struct mysql_client *client);
bool mysql_client_is_mariadb(const struct mysql_client *client); /* of the last connection */

/* Runs one statement, frees its text, and fetches all its rows. They stay until the next run, and
 * may take `bytes_max` of memory: each value takes its size and 5 bytes. A warning fails it. */
MUST_CHECK bool mysql_client_run(struct mysql_client *client, char *sql, size_t bytes_max,
                                 struct err *err);
int mysql_client_row_count(const struct mysql_client *client);
size_t mysql_client_rows_size(const struct mysql_client *client); /* as bytes_max counts */

/* A value's raw bytes, with a zero byte behind them; NULL = null, with the size 0. */
const char *mysql_client_value(const struct mysql_client *client, int row, int column,
                               size_t *size_out);
const char *mysql_client_text(const struct mysql_client *client, int row, int column); /* or "" */
int64_t mysql_client_number(const struct mysql_client *client, int row, int column);   /* or 0 */

/* The limit that has failed the last run, with ERR_TEMPORARY. */
enum mysql_limit {
    MYSQL_LIMIT_NONE,
    MYSQL_LIMIT_TIME, /* MYSQL_CLIENT_STATEMENT_MS: ask for fewer rows */
    MYSQL_LIMIT_SIZE, /* bytes_max: ask for fewer rows. The connection has ended */
    MYSQL_LIMIT_LOCK, /* another session has kept the table locked for a second */
};

enum mysql_limit mysql_client_limit_met(const struct mysql_client *client);
bool mysql_client_needs_fewer_rows(const struct mysql_client *client); /* by that limit */

#endif
