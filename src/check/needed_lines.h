/* The lines of settings that a job needs. A refusal ends with its line:
 *
 *     … set: output.table.exclude = orders.note          … add to output.table.types: at:date
 *     … add to output.database: options=-cTimeZone%3DUTC
 *
 * This file takes such lines into a copy of the settings, and prints one for each setting.
 * Main thread. */
#ifndef NEEDED_LINES_H
#define NEEDED_LINES_H

#include "config/config.h"

struct needed_lines {
    struct config config; /* the job's, with the lines; it borrows all from that one, and `texts` */
    struct strlist names; /* of the settings that have a line */
    struct strlist options; /* of output.database, such as -cTimeZone%3DUTC */
    struct strlist texts;
};

void needed_lines_init(struct needed_lines *lines, const struct config *config);
void needed_lines_deinit(struct needed_lines *lines);

/* True: the message ends with a line, and `config` has changed. A line that says how all tables are
 * filled, such as output.table.key, is taken only once, and only if the job `has_one_table`. */
bool needed_lines_take(struct needed_lines *lines, const char *message, bool has_one_table);

void needed_lines_print(const struct needed_lines *lines, FILE *out);

#endif
