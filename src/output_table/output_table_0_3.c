/* Parses a PostgreSQL table's columns, as release 0.3 has stored them in the ledger. */
#include "output_table/output_table_internal.h"

#include "base/strbuf.h"
#include "formats/json_writer.h"

/* Moves *at behind `word`, if that stands there. */
static bool columns_skip(const char **at, const char *word)
{
    bool is_there = strncmp(*at, word, strlen(word)) == 0;

    *at += is_there ? strlen(word) : 0;
    return is_there;
}

/* Appends the name in double quotes at *at as a JSON string, and moves *at behind it. */
static void columns_take_name(const char **at, struct buffer *json)
{
    struct buffer name = {0};

    (void)columns_skip(at, "\"");
    for (; **at != '\0' && (!columns_skip(at, "\"") || **at == '"'); ++*at) {
        buffer_put(&name, *at, 1);
    }
    json_put_string(json, name.size == 0 ? "" : name.at, name.size);
    buffer_deinit(&name);
}

struct table_def *output_table_def_of_0_3(const char *table, const char *at)
{
    struct buffer json = {0};
    struct table_def *def;

    strbuf_add(&json, "{\"database\":true,\"name\":");
    json_put_string(&json, table, strlen(table));
    strbuf_add(&json, ",\"columns\":[");
    for (const char *comma = ""; *at == '"'; comma = ",") {
        const char *type;

        strbuf_add(&json, "%s{\"name\":", comma);
        columns_take_name(&at, &json);
        type = columns_skip(&at, " ANY") ? "jsonb" : "text";
        type = columns_skip(&at, " BLOB") ? "bytea" : type;
        (void)columns_skip(&at, " TEXT");
        strbuf_add(&json, ",\"type\":\"%s\"%s}", type,
                   columns_skip(&at, " DEFAULT NULL") ? ",\"default\":\"DEFAULT\"" : "");
        (void)columns_skip(&at, ", ");
    }
    if (columns_skip(&at, "PRIMARY KEY (")) {
        strbuf_add(&json, "],\"keys\":[{\"primary\":true,\"columns\":[");
        do {
            columns_take_name(&at, &json);
            strbuf_add(&json, "%s", *at == ',' ? "," : "]}");
        } while (columns_skip(&at, ", "));
        (void)columns_skip(&at, ")");
    }
    strbuf_add(&json, "]}");
    def = *at == '\0' ? table_def_new(json.at) : NULL;
    buffer_deinit(&json);
    return def;
}
