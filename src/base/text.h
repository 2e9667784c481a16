/* Texts as people save them, and texts that people will read.
 *
 * Every file that a person has written is read by text_read: settings, SQL, passwords. What is read
 * line by line asks text_fault. Any thread. */
#ifndef TEXT_H
#define TEXT_H

#include "base/err.h"

#include <stdint.h>
#include <stdio.h>

/* Reads the rest of the file, without the byte order mark at its beginning, and puts a zero byte
 * behind it. Refuses what text_fault names, with file and line, and more than `mib_max` MiB. The
 * caller frees the text. */
MUST_CHECK bool text_read(FILE *file, const char *name, size_t mib_max, char **text_out,
                          size_t *size_out, struct err *err);

/* Why nobody could read these bytes as a text: UTF-16, a zero byte, a database. NULL = they are
 * one, but perhaps not in UTF-8. *at_out: where the fault is. */
const char *text_fault(const char *text, size_t size, size_t *at_out);

/* So many bytes at the beginning are a byte order mark, as Windows writes it. */
size_t text_mark(const char *text, size_t size);

enum { TEXT_DATABASE_HEAD = 16 };

/* Does it begin as an SQLite database does, with these bytes, or with a zero byte? No text does,
 * but a database whose beginning a disk has lost. */
bool text_is_database(const char *text, size_t size);

/* The bytes before the first one that isn't UTF-8; `size` = all of them are. */
size_t text_valid(const char *text, size_t size);

/* What can't be seen, or looks like a blank and isn't: the name of the first such letter, as "a
 * non-breaking space"; NULL = there is none. */
const char *text_hidden(const char *text, size_t size);

/* Moves both ends of the piece past blanks, and past what looks like them. */
void text_trim(const char **begin, const char **end);

/* The text without both; the caller frees it. */
char *text_trimmed(const char *text);

/* The text as a shell reads it back, for commands that messages print: in quotes if it needs them.
 * The caller frees it. */
char *text_shell_word(const char *text);

/* All are hex digits, in lower case. Reads nothing behind the first byte that is none. */
bool text_is_hex(const char *text, size_t size);

/* For qsort and bsearch over an array of texts. */
int text_compare(const void *a, const void *b);

enum { NUMBER_SIZE = 32 };

/* Writes 903000 as 903,000. Returns `text`. */
const char *text_number(int64_t number, char text[NUMBER_SIZE]);
#define TEXT_NUMBER(number) text_number(number, (char[NUMBER_SIZE]){0}) /* lasts for its block */

enum { TEXT_SHOWN_SIZE = 100 };

/* A text from outside (a name, a value, a word of an input file) as it may stand in a message:
 * copies it to `shown`, with '?' for control characters. One that is too long is cut and ends in
 * "...". Returns `shown`. */
const char *text_shown(const char *text, char shown[TEXT_SHOWN_SIZE]);
#define TEXT_SHOWN(text) text_shown(text, (char[TEXT_SHOWN_SIZE]){0}) /* lasts for its block */

enum { TEXT_CLEAN_GROWTH = 4 }; /* a byte becomes as many at most */

/* Makes a text fit for logs, terminals and JSON, in its own `room` (with the zero byte): line ends
 * and tabs become blanks, other control characters \x1b, and bytes that aren't UTF-8 the letter
 * U+FFFD. Ends with a whole letter. A text that fills its room may have been cut, so a command at
 * its end is left out: half a command may do something else than the whole one. */
void text_clean(char *text, size_t room);

/* How many bytes a letter of UTF-8 has that begins with this one; 0 = it continues a letter. */
size_t text_letter_size(unsigned char first);

#endif
