/* rehearsal.c works out the rows that the table should have, and rehearsal_report.c tells how it
 * differs. Only these two include this. */
#ifndef REHEARSAL_INTERNAL_H
#define REHEARSAL_INTERNAL_H

#include "check/rehearsal.h"

enum { FINDINGS_MAX = 50 };

enum presence {
    MUST_EXIST,
    MUST_BE_GONE,
    MAY_EXIST, /* a soft delete, of a row that the sample hasn't written */
};

struct place {
    const char *topic;
    int32_t partition;
    int64_t offset;
};

struct expected {
    struct lookup_row row;
    struct bytes key;   /* as key_text gives it */
    struct place place; /* of its last record */
    enum presence presence;
    bool is_discarded, is_doubted;
};

struct finding {
    char *text, *example;
    size_t count;
};

struct rehearsal {
    const struct table_def *def;
    const struct table_settings *settings;
    struct expected *rows;
    size_t count;
    size_t records;
    size_t unchecked;     /* records whose effect no lookup shows */
    bool ignores_deletes; /* of the sample */
    bool *is_written;     /* for each column: some record of the sample has it */
    struct arena texts;   /* of the cells and keys */
    struct finding findings[FINDINGS_MAX];
    size_t finding_count;
};

/* Counts a finding, and takes its text. The first one of a text is its example. */
void rehearsal_note(struct rehearsal *rehearsal, struct place place, const char *details,
                    char *text);

#endif
