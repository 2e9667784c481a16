#include "table/def/dialect.h"

#include "base/count.h"
#include "base/text.h"
#include "protocol/rows.h"
#include "table/def/table_def.h"

#include <strings.h>

/* ---- the types of existing columns ---- */

struct type_name {
    const char *name;
    enum column_kind kind;
};

/* As format_type() writes them, without what stands in parentheses. */
static const struct type_name POSTGRES_TYPES[] = {
    {"text", COLUMN_TEXT},
    {"character varying", COLUMN_TEXT},
    {"character", COLUMN_TEXT},
    {"bpchar", COLUMN_TEXT},
    {"citext", COLUMN_TEXT},
    {"boolean", COLUMN_BOOLEAN},
    {"smallint", COLUMN_INTEGER},
    {"integer", COLUMN_INTEGER},
    {"bigint", COLUMN_INTEGER},
    {"real", COLUMN_REAL},
    {"double precision", COLUMN_REAL},
    {"numeric", COLUMN_DECIMAL},
    {"money", COLUMN_DECIMAL},
    {"bytea", COLUMN_BYTES},
    {"json", COLUMN_JSON},
    {"jsonb", COLUMN_JSON},
    {"hstore", COLUMN_HSTORE},
    {"date", COLUMN_DATE},
    {"time without time zone", COLUMN_TIME},
    {"time with time zone", COLUMN_TIME},
    {"timestamp without time zone", COLUMN_TIMESTAMP},
    {"timestamp with time zone", COLUMN_INSTANT},
    {"interval", COLUMN_INTERVAL},
    {"bit", COLUMN_BITS},
    {"\"bit\"", COLUMN_BITS},
    {"bit varying", COLUMN_BITS},
    {"point", COLUMN_POINT},
    {"geometry", COLUMN_GEOMETRY},
    {"geography", COLUMN_GEOMETRY},
    {"uuid", COLUMN_UUID},
};

/* SQLite looks for a substring of the type's name, and the first match wins. The entries up to DOUB
 * are its rules of type affinity. */
static const struct type_name SQLITE_TYPES[] = {
    {"INT", COLUMN_INTEGER}, {"CHAR", COLUMN_TEXT},          {"CLOB", COLUMN_TEXT},
    {"TEXT", COLUMN_TEXT},   {"BLOB", COLUMN_BYTES},         {"REAL", COLUMN_REAL},
    {"FLOA", COLUMN_REAL},   {"DOUB", COLUMN_REAL},          {"DEC", COLUMN_DECIMAL},
    {"NUM", COLUMN_DECIMAL}, {"DATETIME", COLUMN_TIMESTAMP}, {"TIMESTAMP", COLUMN_TIMESTAMP},
    {"DATE", COLUMN_DATE},   {"TIME", COLUMN_TIME},
};

static int type_size(const char *type, enum column_kind kind)
{
    const char *open = strchr(type, '(');
    const char *comma = strchr(type, ',');

    if (strncmp(type, "money", strlen("money")) == 0) {
        return 2;
    }
    if (open == NULL || strncmp(type, "bit varying", strlen("bit varying")) == 0) {
        return COLUMN_NO_SIZE;
    }
    if (kind == COLUMN_DECIMAL) {
        return comma == NULL ? 0 : (int)strtol(comma + 1, NULL, 10);
    }
    return (int)strtol(open + 1, NULL, 10);
}

static void postgres_read_type(struct column *column)
{
    static const char *const SHAPES[] = {[SHAPE_BOX] = "box",
                                         [SHAPE_LSEG] = "lseg",
                                         [SHAPE_PATH] = "path",
                                         [SHAPE_POLYGON] = "polygon",
                                         [SHAPE_CIRCLE] = "circle",
                                         [SHAPE_LINE] = "line",
                                         [SHAPE_SPARSEVEC] = "sparsevec"};
    char name[64];
    size_t size = 0;
    bool is_inside = false;

    for (const char *at = column->type; *at != '\0' && *at != '[' && size + 1 < sizeof(name);
         at++) {
        if (*at == '(' || *at == ')') {
            is_inside = *at == '(';
        } else if (*at == '.') {
            size = 0; /* an extension's schema */
        } else if (!is_inside) {
            name[size++] = *at;
        }
    }
    name[size] = '\0';
    column->kind = COLUMN_OTHER;
    if (strncmp(name, "interval ", strlen("interval ")) == 0) { /* DAY TO SECOND */
        column->kind = COLUMN_INTERVAL;
    }
    for (size_t i = 0; i < COUNT(POSTGRES_TYPES); i++) {
        if (strcmp(name, POSTGRES_TYPES[i].name) == 0) {
            column->kind = POSTGRES_TYPES[i].kind;
        }
    }
    for (enum column_shape shape = SHAPE_BOX; shape <= SHAPE_SPARSEVEC; shape++) {
        if (strcmp(name, SHAPES[shape]) == 0) {
            column->shape = shape;
        }
    }
    column->is_list = strstr(column->type, "[]") != NULL;
    column->size = type_size(column->type, column->kind);
}

static void sqlite_read_type(struct column *column)
{
    size_t at = 0;

    while (at < COUNT(SQLITE_TYPES) && strcasestr(column->type, SQLITE_TYPES[at].name) == NULL) {
        at++;
    }
    column->kind = at < COUNT(SQLITE_TYPES) ? SQLITE_TYPES[at].kind : COLUMN_ANY;
    column->size = type_size(column->type, column->kind);
}

/* ---- the types of new columns ---- */

/* A numeric gets no precision, so that it still fits when the source's column is widened. SQLite
 * has no decimals: ANY takes a number, or a text if no double has all digits. Floats get ANY,
 * because SQLite's REAL can't store NaN. */
static const struct {
    const char *postgres, *sqlite;
} TYPES[] = {
    [FIELD_ANY] = {"jsonb", "ANY"},
    [FIELD_BOOLEAN] = {"boolean", "INTEGER"},
    [FIELD_INT16] = {"smallint", "INTEGER"},
    [FIELD_INT32] = {"integer", "INTEGER"},
    [FIELD_INT64] = {"bigint", "INTEGER"},
    [FIELD_FLOAT32] = {"real", "ANY"},
    [FIELD_FLOAT64] = {"double precision", "ANY"},
    [FIELD_TEXT] = {"text", "TEXT"},
    [FIELD_BYTES] = {"bytea", "BLOB"},
    [FIELD_LIST] = {"jsonb", "TEXT"},
    [FIELD_MAP] = {"jsonb", "TEXT"},
    [FIELD_STRUCT] = {"jsonb", "TEXT"},
    [FIELD_DECIMAL] = {"numeric", "ANY"},
    [FIELD_VARIABLE_DECIMAL] = {"numeric", "ANY"},
    [FIELD_DATE] = {"date", "TEXT"},
    [FIELD_TIME] = {"time without time zone", "TEXT"},
    [FIELD_TIMESTAMP] = {"timestamp without time zone", "TEXT"},
    [FIELD_INSTANT] = {"timestamp with time zone", "TEXT"},
    [FIELD_DURATION] = {"interval", "TEXT"},
    [FIELD_ZONED_TIME] = {"time with time zone", "TEXT"},
    [FIELD_JSON] = {"jsonb", "TEXT"},
    [FIELD_BITS] = {"bit varying", "TEXT"},
    [FIELD_POINT] = {"point", "TEXT"},
    [FIELD_GEOMETRY] = {"bytea", "BLOB"},
    [FIELD_UUID] = {"uuid", "TEXT"},
    [FIELD_XML] = {"text", "TEXT"},
};

static char *postgres_type_for(const struct ddl_column *column)
{
    if (column->type != NULL) {
        return mem_print("%s%s", column->type, column->is_extension_list ? "[]" : "");
    }
    return mem_print("%s%s", TYPES[column->kind].postgres, column->is_list ? "[]" : "");
}

static char *sqlite_type_for(const struct ddl_column *column)
{
    /* A guessed type may be wrong for later values. ANY takes all, and keeps numbers as numbers. */
    if (column->is_guessed && !column->is_key && (column->kind != FIELD_TEXT || column->is_mixed)) {
        return mem_text("ANY");
    }
    /* A key is stored as text. */
    if (column->is_key &&
        (column->kind == FIELD_DECIMAL || column->kind == FIELD_VARIABLE_DECIMAL)) {
        return mem_text("TEXT");
    }
    return mem_text(column->is_list ? "TEXT" : TYPES[column->kind].sqlite);
}

/* ---- another type ---- */

static char *postgres_retype(const struct table_def *def, const struct column *column,
                             const char *type)
{
    return mem_print("ALTER TABLE %s ALTER %s TYPE %s", def->root_name, column->sql_name, type);
}

/* SQLite can only replace a column, and the new one has no constraints. Only a STRICT table refuses
 * other types. */
static char *sqlite_retype(const struct table_def *def, const struct column *column,
                           const char *type)
{
    const char *table = def->name;
    const char *name = column->sql_name;
    bool is_plain =
        !column->is_required && column->default_expr == NULL && !table_def_is_in_key(def, column);
    char *value;
    char *statement;

    if (!def->may_replace_columns || !column->is_strict || !is_plain) {
        return NULL;
    }
    /* SQLite's own conversion keeps only 15 digits of a double. */
    value = strcasecmp(type, "text") == 0
                ? mem_print("iif(typeof(%s) = 'real', quote(%s), %s)", name, name, name)
                : mem_text(name);
    statement =
        mem_print("ALTER TABLE %s ADD COLUMN oncesink_new %s; UPDATE %s SET oncesink_new = %s; "
                  "ALTER TABLE %s DROP COLUMN %s; ALTER TABLE %s RENAME oncesink_new TO %s",
                  table, type, table, value, table, name, table, name);
    free(value);
    return statement;
}

/* ---- the two dialects ---- */

const struct dialect DIALECT_POSTGRES = {
    .read_type = postgres_read_type,
    .type_for = postgres_type_for,
    .retype = postgres_retype,
    .add_column = "ADD COLUMN IF NOT EXISTS", /* another job may add the same column */
    .table_suffix = "",
    .reserved_names = (const char *const[]){"tableoid", "xmin", "cmin", "xmax", "cmax", "ctid",
                                            ROWS_DELETES, NULL},
    .columns_max = 1600,
    .column_rules = "PostgreSQL has system columns such as xmin and ctid, and allows 1600 columns. "
                    "A name must be UTF-8, and not empty. A column kafka_value keeps all fields",
    .name_max = 63,
    .checks_values = true,
};

const struct dialect DIALECT_SQLITE = {
    .read_type = sqlite_read_type,
    .type_for = sqlite_type_for,
    .retype = sqlite_retype,
    .add_column = "ADD COLUMN",
    .table_suffix = " STRICT",
    .reserved_names = (const char *const[]){NULL},
    .columns_max = 2000,
    .column_rules = "SQLite ignores capitals in names, and allows 2000 columns. A name must be "
                    "UTF-8, and not empty. A column kafka_value keeps all fields",
    .name_max = SIZE_MAX,
    .ignores_case = true,
    .is_ledger = true,
};

size_t dialect_name_size(const struct dialect *dialect, const char *name, size_t size)
{
    if (size <= dialect->name_max) {
        return size;
    }
    size = dialect->name_max;
    while (size > 0 && ((unsigned char)name[size] & 0xc0) == 0x80) { /* inside a character */
        size--;
    }
    return size;
}

bool dialect_allows_name(const struct dialect *dialect, const char *text)
{
    const size_t size = strlen(text);

    for (const char *const *name = dialect->reserved_names; *name != NULL; name++) {
        if (strcmp(*name, text) == 0) {
            return false;
        }
    }
    return size > 0 && text_valid(text, size) == size;
}

bool dialect_is_same_name(const struct dialect *dialect, const char *a, const char *b)
{
    return (dialect->ignores_case ? strcasecmp(a, b) : strcmp(a, b)) == 0;
}
