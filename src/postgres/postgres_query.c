#include "postgres/postgres_query.h"

#include "base/buffer.h"

#include <assert.h>
#include <string.h>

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
