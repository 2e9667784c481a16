#include "sql/user_sql_text.h"

#include "base/mem.h"
#include "base/text.h"

#include <ctype.h>
#include <sqlite3.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

int sql_line_of(const char *text, const char *at)
{
    int line = 1;

    for (const char *before = text; before < at; before++) {
        line += *before == '\n';
    }
    return line;
}

/* ---- tokens ---- */

static const char *blanks_end(const char *at)
{
    for (;;) {
        if (isspace((unsigned char)*at)) {
            at++;
        } else if (at[0] == '-' && at[1] == '-') {
            at += strcspn(at, "\n");
        } else if (at[0] == '/' && at[1] == '*') {
            const char *end = strstr(at + 2, "*/");

            at = end == NULL ? at + strlen(at) : end + 2;
        } else {
            return at;
        }
    }
}

/* After the closing quote, or at the end of the text. Two of them in a row are one within. */
static const char *skip_quoted(const char *at)
{
    char quote = (char)(*at == '[' ? ']' : *at);

    for (at++; *at != '\0'; at++) {
        if (*at == quote && (quote == ']' || at[1] != quote)) {
            return at + 1;
        }
        at += *at == quote;
    }
    return at;
}

static bool is_word_byte(char c)
{
    return isalnum((unsigned char)c) || c == '_' || c == '$' || ((unsigned char)c & 0x80) != 0;
}

struct sql_piece sql_token(const char **at)
{
    struct sql_piece token = {.at = blanks_end(*at)};

    token.end = token.at;
    if (*token.at != '\0' && strchr("'\"`[", *token.at) != NULL) {
        token.end = skip_quoted(token.at);
    } else if (is_word_byte(*token.at)) {
        while (is_word_byte(*token.end)) {
            token.end++;
        }
    } else if (*token.at != '\0') {
        token.end++;
    }
    *at = token.end;
    return token;
}

struct sql_piece sql_foreign(const char *text)
{
    struct sql_piece token;

    do {
        token = sql_token(&text);
    } while (token.at < token.end && text_valid(token.at, (size_t)(token.end - token.at)) ==
                                         (size_t)(token.end - token.at));
    return token;
}

const char *sql_hidden(struct sql_piece piece)
{
    const char *name = NULL;
    const char *at = piece.at;
    struct sql_piece token;

    while (name == NULL && (token = sql_token(&at), token.at < token.end && token.at < piece.end)) {
        name =
            is_word_byte(*token.at) ? text_hidden(token.at, (size_t)(token.end - token.at)) : NULL;
    }
    return name;
}

bool sql_is(struct sql_piece token, const char *word)
{
    size_t size = (size_t)(token.end - token.at);

    return size == strlen(word) && strncasecmp(token.at, word, size) == 0;
}

bool sql_begins(struct sql_piece statement, const char *word)
{
    return sql_is(sql_token(&statement.at), word);
}

static struct sql_piece token_unquoted(struct sql_piece token)
{
    const int quote = token.end - token.at >= 2 && strchr("'\"`[", *token.at) != NULL;

    return (struct sql_piece){.at = token.at + quote, .end = token.end - quote};
}

/* `at`: after the table's name. */
static bool insert_has_column(const char *at, const char *column)
{
    struct sql_piece token = sql_token(&at);

    if (sql_is(token, "AS")) {
        (void)sql_token(&at);
        token = sql_token(&at);
    }
    if (!sql_is(token, "(")) {
        return true;
    }
    while (token.at < token.end && !sql_is(token, ")")) {
        if (sql_is(token_unquoted(token), column)) {
            return true;
        }
        token = sql_token(&at);
    }
    return false;
}

bool sql_inserts_column(const char *text, const char *table, const char *column)
{
    struct sql_piece token;

    while (token = sql_token(&text), token.at < token.end) {
        const char *ahead;

        if (!sql_is(token, "INTO")) {
            continue;
        }
        token = sql_token(&text);
        ahead = text;
        if (sql_is(sql_token(&ahead), ".")) { /* that was the schema */
            token = sql_token(&ahead);
            text = ahead;
        }
        if (sql_is(token_unquoted(token), table) && insert_has_column(text, column)) {
            return true;
        }
    }
    return false;
}

struct sql_piece sql_statement(const char **at)
{
    struct sql_piece statement = {.at = blanks_end(*at)};
    struct sql_piece token;

    while (sql_is(token = sql_token(at), ";")) {
        statement.at = blanks_end(*at); /* an empty one */
    }
    for (; token.at < token.end; token = sql_token(at)) {
        char *text;
        bool complete;

        if (!sql_is(token, ";")) {
            continue;
        }
        text = mem_print("%.*s", (int)(token.end - statement.at), statement.at);
        complete = sqlite3_complete(text) != 0;
        free(text);
        if (complete) {
            break;
        }
    }
    statement.end = token.at;
    return statement;
}

/* The tokens, with one blank between all of them, or where there was any as it was written. */
static char *join_tokens(struct sql_piece piece, bool as_written)
{
    char *text = mem_zero(2 * (size_t)(piece.end - piece.at) + 1);
    char *to = text;
    const char *at = piece.at;
    const char *last = piece.at;

    for (struct sql_piece token;
         token = sql_token(&at), token.at < token.end && token.at < piece.end;) {
        bool keep = as_written || strchr("'\"`[", *token.at) != NULL;

        if (to > text && (!as_written || token.at > last)) {
            *to++ = ' ';
        }
        for (const char *from = token.at; from < token.end; from++) {
            *to++ = (char)(keep ? *from : tolower((unsigned char)*from));
        }
        last = token.end;
    }
    return text;
}

char *sql_normal(struct sql_piece piece)
{
    return join_tokens(piece, false);
}

bool sql_same(struct sql_piece a, struct sql_piece b)
{
    char *first = sql_normal(a);
    char *second = sql_normal(b);
    bool same = strcmp(first, second) == 0;

    free(first);
    free(second);
    return same;
}

char *sql_line(struct sql_piece piece)
{
    return join_tokens(piece, true);
}

/* ---- CREATE ---- */

void sql_create_read(struct sql_piece statement, struct sql_create *create_out)
{
    struct sql_create create = {0};
    const char *at = statement.at;
    const char *after;
    struct sql_piece token;

    (void)sql_token(&at); /* CREATE */
    token = sql_token(&at);
    if (sql_is(token, "TEMP") || sql_is(token, "TEMPORARY")) {
        create.temporary = true;
        token = sql_token(&at);
    }
    if (sql_is(token, "UNIQUE")) {
        create.unique = true;
        token = sql_token(&at);
    }
    create.kind = token;
    token = sql_token(&at);
    if (sql_is(token, "IF")) {
        (void)sql_token(&at); /* NOT */
        (void)sql_token(&at); /* EXISTS */
        token = sql_token(&at);
    }
    after = at;
    if (sql_is(sql_token(&after), ".")) { /* a schema's name was before it */
        token = sql_token(&after);
        at = after;
    }
    token = token_unquoted(token);
    create.name = mem_print("%.*s", (int)(token.end - token.at), token.at);
    create.rest = (struct sql_piece){.at = at, .end = statement.end};
    *create_out = create;
}

static void columns_add(struct sql_columns *columns, struct sql_piece item)
{
    bool is_constraint = sql_begins(item, "CONSTRAINT") || sql_begins(item, "PRIMARY") ||
                         sql_begins(item, "UNIQUE") || sql_begins(item, "CHECK") ||
                         sql_begins(item, "FOREIGN");

    columns->items = mem_grow(columns->items, columns->count + 1, sizeof(*columns->items));
    columns->items[columns->count++] = item;
    if (!is_constraint && columns->columns == columns->count - 1) {
        columns->columns++;
    }
}

bool sql_columns_read(struct sql_piece rest, struct sql_columns *columns_out)
{
    struct sql_columns columns = {0};
    const char *at = rest.at;
    struct sql_piece item;
    unsigned depth = 1;

    if (!sql_is(sql_token(&at), "(")) {
        return false;
    }
    item = (struct sql_piece){.at = blanks_end(at), .end = at};
    while (depth > 0 && at < rest.end) {
        struct sql_piece token = sql_token(&at);

        depth += sql_is(token, "(");
        depth -= sql_is(token, ")");
        if (depth == 0 || (depth == 1 && sql_is(token, ","))) {
            columns_add(&columns, item);
            item.at = blanks_end(at);
        }
        item.end = token.end;
    }
    columns.tail = (struct sql_piece){.at = at, .end = rest.end};
    *columns_out = columns;
    return true;
}
