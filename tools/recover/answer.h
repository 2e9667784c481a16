/* What a command of oncesink-recover prints on stdout, for people or with --json. */
#ifndef ANSWER_H
#define ANSWER_H

#include "recover/command_line.h"

#include <stdio.h>

/* Prints the text as a JSON string, and NULL as null. */
void answer_print_json_text(FILE *out, const char *text);

/* Says which job and ledger a command is about: as a line, or as two members of a JSON object, each
 * behind a comma. */
void answer_print_job(const struct config *config, bool json);

/* ---- the answer of a command that takes --yes, in whole sentences ---- */

/* An upper bound of records, for outputs and tables. Dead letters don't count. It comes from
 * offsets, so it may include markers, and records that retention has deleted anyway. */
struct answer_count {
    int64_t records;
    bool is_unknown; /* there may be more, and nothing tells how many */
};

struct answer {
    struct answer_count lost, duplicated; /* once the job has gone on as the answer says */
    bool has_no_counts;                   /* it offers choices, which have their own */
    char *text;                           /* owned */
    const char *next;                     /* what to do then; NULL = "start the service" */
    const char *shown; /* what to do if it was only shown; NULL = "--yes does it" */
    char *members;     /* more of them for --json, each behind a comma; owned, NULL = none */
    bool nothing;      /* there was nothing to do; also beside an error that only says so */
    bool must_decide;  /* what the command does can lose or double records */
    bool is_told;      /* the command has printed its answer itself */
    int code;          /* the exit code of a command that has succeeded */
};

/* Adds a line, or several; an empty one isn't added. */
void answer_add(struct answer *answer, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Adds to the count; a number below 0 adds nothing. */
void answer_count_add(struct answer_count *count, int64_t records);

/* A line for each count that isn't 0; "" = there is none. The caller frees it. */
char *answer_sum(const struct answer *answer);

/* The counts as two members of a JSON object, each behind a comma. */
void answer_print_counts(FILE *out, const struct answer *answer);

/* Prints it, and whether it was done. */
void answer_print(const struct answer *answer, const struct command_line *line,
                  const struct config *config);

/* Frees what it owns; then it is empty. */
void answer_reset(struct answer *answer);

#endif
