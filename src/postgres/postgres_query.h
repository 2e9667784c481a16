/* Catalog queries are .sql files, which CMakeLists.txt embeds. Each has one psql variable, and a
 * comment that tells how to run it in psql. Any thread. */
#ifndef POSTGRES_QUERY_H
#define POSTGRES_QUERY_H

/* The file's statement as one line, with `value` for each `variable`, such as ":names". As in psql,
 * the value is SQL: the caller has quoted it. Comments are left out, so no literal in the file may
 * contain two hyphens, or span lines. The caller frees the result. */
char *postgres_query(const char *file, const char *variable, const char *value);

#endif
