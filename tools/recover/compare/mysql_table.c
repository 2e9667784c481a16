/* Reads what MySQL's catalog says about a table. */
#include "recover/compare/mysql_table.h"

#include "base/count.h"
#include "base/strbuf.h"
#include "formats/json_writer.h"

static const struct {
    const char *names; /* MySQL's, with a blank on both sides of each */
    enum mysql_kind kind;
    const char *type;
} TYPES[] = {
    {" tinyint smallint mediumint year ", MYSQL_NUMBER, "integer"},
    {" int bigint ", MYSQL_NUMBER, "bigint"},
    {" decimal ", MYSQL_NUMBER, "numeric"},
    {" float ", MYSQL_FLOAT, "real"},
    {" double ", MYSQL_FLOAT, "double precision"},
    {" bit ", MYSQL_BITS, "bit"},
    {" char ", MYSQL_CHAR, "text"},
    {" varchar tinytext text mediumtext longtext ", MYSQL_TEXT, "text"},
    {" enum ", MYSQL_ENUM, "text"},
    {" set ", MYSQL_SET, "text"},
    {" uuid ", MYSQL_UUID, "uuid"},
    {" json ", MYSQL_JSON, "json"},
    {" binary varbinary tinyblob blob mediumblob longblob ", MYSQL_BYTES, "bytea"},
    {" date ", MYSQL_DATE, "date"},
    {" datetime ", MYSQL_DATETIME, "timestamp without time zone"},
    {" timestamp ", MYSQL_DATETIME, "timestamp with time zone"},
    {" time ", MYSQL_TIME, "interval"},
    {" geometry point linestring polygon multipoint multilinestring multipolygon "
     "geometrycollection geomcollection ",
     MYSQL_GEOMETRY, "bytea"},
};

void mysql_table_deinit(struct mysql_table *table)
{
    for (size_t i = 0; i < table->count; i++) {
        free(table->columns[i].name);
        free(table->columns[i].sql_name);
        free(table->columns[i].type);
        free(table->columns[i].charset);
        free(table->columns[i].required_default);
        for (int at = 0; table->columns[i].labels != NULL && at <= table->columns[i].size; at++) {
            free(table->columns[i].labels[at]);
        }
        free(table->columns[i].labels);
    }
    for (size_t i = 0; i < table->key_count; i++) {
        free(table->keys[i].name);
    }
    free(table->columns);
    free(table->keys);
    *table = (struct mysql_table){0};
}

/* Of a list such as ('a','b,''c'''). */
static int labels_count(const char *list)
{
    bool is_quoted = false;
    int count = 1;

    for (; *list != '\0'; list++) {
        is_quoted ^= *list == '\'';
        count += *list == ',' && !is_quoted ? 1 : 0;
    }
    return count;
}

static void column_read_type(struct mysql_column *column, const char *type)
{
    const char *rest = type + strcspn(type, "( ");
    char *name = mem_print(" %.*s ", (int)(rest - type), type);
    size_t at = 0;

    while (at < COUNT(TYPES) && strstr(TYPES[at].names, name) == NULL) {
        at++;
    }
    column->kind = at == COUNT(TYPES) ? MYSQL_UNKNOWN : TYPES[at].kind;
    if (at == COUNT(TYPES)) {
        column->type = mem_print("MySQL's %.*s", (int)(rest - type), type);
    } else if (strcmp(name, " bigint ") == 0 && strstr(rest, "unsigned") != NULL) {
        column->type = mem_text("numeric(20,0)");
    } else if (rest[0] == '(' && (column->kind == MYSQL_BITS || strcmp(name, " decimal ") == 0)) {
        column->type =
            mem_print("%s%.*s", TYPES[at].type, (int)strspn(rest, "(0123456789,)"), rest);
        column->size = (int)strtol(rest + 1, NULL, 10);
    } else {
        column->type = mem_text(TYPES[at].type);
        column->size = labels_count(rest);
    }
    free(name);
}

void mysql_table_add_column(struct mysql_table *table, const char *name, const char *type,
                            const char *collation, const char *required_default)
{
    table->columns = mem_grow(table->columns, table->count + 1, sizeof(*table->columns));
    table->columns[table->count] = (struct mysql_column){
        .name = mem_text(name),
        .sql_name = strbuf_quote(name, '`'),
        .charset = mem_print("%.*s", (int)strcspn(collation, "_"), collation),
        .required_default = required_default == NULL ? NULL : mem_text(required_default),
    };
    column_read_type(&table->columns[table->count++], type);
}

void mysql_table_add_key_part(struct mysql_table *table, const char *key_name, const char *column,
                              char order)
{
    struct mysql_key *key;
    size_t at = 0;

    if (table->key_count == 0 || strcmp(table->keys[table->key_count - 1].name, key_name) != 0) {
        table->keys = mem_grow(table->keys, table->key_count + 1, sizeof(*table->keys));
        table->keys[table->key_count++] =
            (struct mysql_key){.name = mem_text(key_name), .can_page = true};
    }
    key = &table->keys[table->key_count - 1];
    while (at < table->count && strcmp(table->columns[at].name, column) != 0) {
        at++;
    }
    if (at == table->count || table->columns[at].kind >= MYSQL_UNKNOWN ||
        (order != 'A' && order != 'D') || key->count == MYSQL_KEY_PARTS_MAX) {
        key->can_page = false;
        return;
    }
    key->is_descending[key->count] = order == 'D';
    key->columns[key->count++] = at;
}

static void table_define_keys(struct mysql_table *table, struct table_def *def)
{
    def->keys = mem_grow(def->keys, table->key_count + 1, sizeof(*def->keys));
    for (size_t i = 0; i < table->key_count; i++) {
        const struct mysql_key key = table->keys[i];
        size_t *columns;

        if (!key.can_page) {
            free(key.name);
            continue;
        }
        columns = mem_array(key.count, sizeof(*columns));
        memcpy(columns, key.columns, key.count * sizeof(*columns));
        table->keys[def->key_count] = key;
        def->keys[def->key_count++] = (struct table_key){.columns = columns, .count = key.count};
    }
    table->key_count = def->key_count;
}

/* PostgreSQL would truncate long names. So its SQL calls the columns by their numbers. */
struct table_def *mysql_table_define(struct mysql_table *table, const char *sql_name)
{
    struct buffer json = {0};
    struct table_def *def;

    strbuf_add(&json, "{\"database\":true,\"name\":");
    json_put_string(&json, sql_name, strlen(sql_name));
    strbuf_add(&json, ",\"columns\":[");
    for (size_t i = 0; i < table->count; i++) {
        const struct mysql_column *column = &table->columns[i];

        strbuf_add(&json, "%s{\"name\":", i == 0 ? "" : ",");
        json_put_string(&json, column->name, strlen(column->name));
        strbuf_add(&json, ",\"type\":");
        json_put_string(&json, column->type, strlen(column->type));
        strbuf_add(&json, ",\"required\":%s}", column->required_default != NULL ? "true" : "false");
    }
    strbuf_add(&json, "]}");
    def = table_def_new(json.at);
    buffer_deinit(&json);
    assert(def != NULL);
    for (size_t i = 0; i < def->count; i++) {
        free(def->columns[i].sql_name);
        def->columns[i].sql_name = mem_print("c%zu", i);
    }
    table_define_keys(table, def);
    return def;
}

/* MariaDB's information_schema hides the rules of foreign keys from a user who may only read. */
void mysql_table_read_statement(const char *statement, struct relation *relation)
{
    static const char CONSTRAINT[] = "  CONSTRAINT ";
    static const char COUNTER[] = " AUTO_INCREMENT="; /* each insert changes it */
    char *lines = mem_text(statement);
    struct buffer fingerprint = {0};
    struct buffer cascades = {0};

    for (char *rest = lines, *line; (line = strsep(&rest, "\n")) != NULL;) {
        char *counter = line[0] == ')' ? strstr(line, COUNTER) : NULL;

        if (counter != NULL) {
            const char *end = strchrnul(counter + 1, ' ');

            memmove(counter, end, strlen(end) + 1);
        }
        strbuf_add(&fingerprint, "%s\n", line);
        if (strncmp(line, CONSTRAINT, strlen(CONSTRAINT)) == 0 &&
            strstr(line, " FOREIGN KEY ") != NULL &&
            (strstr(line, " CASCADE") != NULL || strstr(line, " SET NULL") != NULL)) {
            const char *rule = line + strlen(CONSTRAINT);
            int size = (int)strlen(rule);

            strbuf_list(&cascades, "; ", "%.*s", rule[size - 1] == ',' ? size - 1 : size, rule);
        }
    }
    relation->is_table = strncmp(statement, "CREATE TABLE", strlen("CREATE TABLE")) == 0;
    relation->fingerprint = strbuf_take(&fingerprint);
    relation->cascades = cascades.at;
    free(lines);
}
