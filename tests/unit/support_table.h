/* The tables of numbers in tests/conformance. Blanks separate a line's fields. Empty lines and
 * those that begin with # are comments. Lines may end with CR LF. */
#ifndef SUPPORT_TABLE_H
#define SUPPORT_TABLE_H

#include <stddef.h>
#include <stdio.h>

enum { TABLE_LINE_BYTES_MAX = 65536, TABLE_FIELDS_MAX = 16 };

struct table {
    FILE *file;
    const char *name;
    size_t line; /* the number of the line taken last */
    char text[TABLE_LINE_BYTES_MAX];
    char *fields[TABLE_FIELDS_MAX]; /* of that line */
    size_t count;
};

/* Fails the test when it isn't there. */
void table_open(struct table *table, const char *name);

/* The next line that isn't a comment; false at the end, when the table is closed again. */
bool table_take(struct table *table);

#endif
