/* Reads SQL as far as that goes without a parser: tokens, statements, a table's columns. Any
 * thread. */
#ifndef USER_SQL_TEXT_H
#define USER_SQL_TEXT_H

#include <stddef.h>

/* A piece of a text; at == end: there is none. */
struct sql_piece {
    const char *at, *end;
};

/* The line of `at` in the text, from 1 on. */
int sql_line_of(const char *text, const char *at);

/* The next token at or after *at, which moves after it. Blanks and comments are none. */
struct sql_piece sql_token(const char **at);

/* The first token that isn't UTF-8; at == end: there is none. Comments may be as they like. */
struct sql_piece sql_foreign(const char *text);

/* Names what looks like a blank outside of quotes, and is a letter for SQLite; NULL = nothing. */
const char *sql_hidden(struct sql_piece piece);

/* Is the token this word? Upper and lower case are the same. */
bool sql_is(struct sql_piece token, const char *word);

/* Is that the statement's first word? */
bool sql_begins(struct sql_piece statement, const char *word);

/* The next statement, without blanks and comments before it, and without its semicolon. A trigger's
 * body belongs to it. */
struct sql_piece sql_statement(const char **at);

/* The piece's tokens with one blank between them, in lower case but for what is quoted. The
 * caller's to free. */
char *sql_normal(struct sql_piece piece);

/* Do both have the same sql_normal? */
bool sql_same(struct sql_piece a, struct sql_piece b);

/* The piece as it was written, but on one line and without comments. The caller's to free. */
char *sql_line(struct sql_piece piece);

/* Does some INSERT of the text give that column of that table a value? One without a list of
 * columns does. */
bool sql_inserts_column(const char *text, const char *table, const char *column);

/* What a CREATE statement makes. */
struct sql_create {
    bool temporary;
    bool unique;           /* an index */
    struct sql_piece kind; /* TABLE, VIEW, TRIGGER, INDEX, or another word */
    char *name;            /* without quotes; owned */
    struct sql_piece rest; /* after the name */
};

/* `statement` begins with CREATE. */
void sql_create_read(struct sql_piece statement, struct sql_create *create_out);

/* A table's columns and constraints, as they stand between the parentheses. */
struct sql_columns {
    struct sql_piece *items; /* owned */
    size_t count;
    size_t columns;        /* the first so many are columns */
    struct sql_piece tail; /* after the parentheses: STRICT, WITHOUT ROWID */
};

/* `rest` is a table's sql_create.rest. False: it doesn't begin with a parenthesis. */
bool sql_columns_read(struct sql_piece rest, struct sql_columns *columns_out);

#endif
