/* mysql_client ADDRESS PASSWORD STATEMENT…, for test_mysql_client.py. An empty password is none.
 *
 * Prints each row as "FIRST|SECOND", and each failed statement as "EXIT_CODE LIMIT: TEXT".
 * A failed log-in ends it with its exit code. */
#include "recover/compare/mysql_client.h"

#include "base/mem.h"

#include <stdio.h>

enum { BYTES_MAX = 1 << 20, COLUMNS = 2 };

static void rows_print(const struct mysql_client *client)
{
    for (int row = 0; row < mysql_client_row_count(client); row++) {
        for (int column = 0; column < COLUMNS; column++) {
            size_t size;
            const char *value = mysql_client_value(client, row, column, &size);

            fwrite(value != NULL ? value : "null", 1, value != NULL ? size : 4, stdout);
            putchar(column + 1 < COLUMNS ? '|' : '\n');
        }
    }
}

int main(int argc, char **argv)
{
    static const char *const LIMITS[] = {"none", "time", "size", "lock"};
    const struct config config = {.source_database = argv[1],
                                  .source_password = argv[2][0] != '\0' ? argv[2] : NULL};
    struct mysql_client *client = mysql_client_new(&config);
    struct err err;
    int code = 0;

    for (int i = 3; i < argc && code == 0; i++) {
        if (!mysql_client_is_connected(client) && !mysql_client_connect(client, &err)) {
            puts(err.text);
            code = err_exit_code(err.kind);
        } else if (mysql_client_run(client, mem_text(argv[i]), BYTES_MAX, &err)) {
            rows_print(client);
        } else {
            printf("%d %s: %s\n", err_exit_code(err.kind), LIMITS[mysql_client_limit_met(client)],
                   err.text);
        }
    }
    mysql_client_free(client);
    return code;
}
