/* What a command of oncesink-recover prints on stdout, for people or with --json. */
#ifndef ANSWER_H
#define ANSWER_H

#include "recover/command_line.h"

#include <stdio.h>

/* Prints the text as a JSON string. */
void answer_print_json_text(FILE *out, const char *text);

/* Says which job and ledger a command is about: as a line, or as two members of a JSON object, each
 * behind a comma. */
void answer_print_job(const struct config *config, bool json);

/* ---- the answer of a command that takes --yes, in whole sentences ---- */

struct answer {
    char *text;        /* owned */
    const char *next;  /* what to do then; NULL = "start the service" */
    const char *shown; /* what to do if it was only shown; NULL = "--yes does it" */
    char *members;     /* more of them for --json, each behind a comma; owned, NULL = none */
};

/* Adds a line, or several; an empty one isn't added. */
void answer_add(struct answer *answer, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Prints it, and whether it was done. `nothing`: there was nothing to do. */
void answer_print(const struct answer *answer, const struct command_line *line,
                  const struct config *config, bool nothing);

/* Frees what it owns; then it is empty. */
void answer_reset(struct answer *answer);

#endif
