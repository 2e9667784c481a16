/* The *head* ends each transaction in ledger.topic, and says which ledger the topic has. A start
 * holds its own file against it (K5, the timeline; K6, the start). Pure; any thread. */
#ifndef LEDGER_HEAD_H
#define LEDGER_HEAD_H

#include "protocol/batch.h"
#include "protocol/records.h"

enum {
    LEDGER_HEAD_FORMAT = 2,
    LEDGER_HEAD_JOB_SIZE = 256,
    LEDGER_HEAD_TEXT_SIZE = 512,
    /* "NAME/ID": a topic that is recreated may count its commits anew. */
    TIMELINE_TOPIC_SIZE = TOPIC_NAME_MAX + 1 + TOPIC_ID_SIZE,
};

/* As in PostgreSQL, each process that takes over begins a timeline of its own. The count goes on
 * through all timelines, so it names one head of a topic. */
struct timeline {
    char id[UUID_SIZE]; /* random; "" = there is none */
    int64_t commits;
};

struct ledger_head {
    struct timeline timeline; /* without an id there is no head */
    char uuid[UUID_SIZE];
    int64_t batch; /* the last one that was planned */
    uint32_t page_size;
    uint32_t pages;
    uint64_t sum;    /* of the pages' hashes */
    uint64_t digest; /* of the job's current definition; 0 = the ledger has stored none */
    char job[LEDGER_HEAD_JOB_SIZE];
};

/* "FORMAT TIMELINE COMMITS UUID BATCH PAGE_SIZE PAGES SUM DIGEST JOB". Sum and digest are
 * hexadecimal. A head without a digest has format 1, which lacks that word. */
void ledger_head_format(const struct ledger_head *head, char text[LEDGER_HEAD_TEXT_SIZE]);

enum ledger_head_text { HEAD_TEXT_GOOD, HEAD_TEXT_NEWER, HEAD_TEXT_FOREIGN };

/* Takes only what ledger_head_format writes. */
enum ledger_head_text ledger_head_parse(struct bytes text, struct ledger_head *head_out);

/* These bytes are the id of a timeline, or a ledger's uuid. */
bool ledger_head_is_id(struct bytes text);

/* SQLite has pages of this size. */
bool ledger_head_is_page_size(int64_t size);

/* The file at ledger.path. Only a sound one has the other members. */
struct local_ledger {
    enum { LOCAL_NONE, LOCAL_DAMAGED, LOCAL_SOUND } state;
    char uuid[UUID_SIZE];
    int64_t batch;

    /* As of its last commit with ledger.topic: */
    struct timeline timeline;
    char topic[TIMELINE_TOPIC_SIZE];
    int64_t acknowledged; /* the topic had this commit */
    int64_t timeline_batch;
};

enum head_verdict {
    HEAD_KEEP,      /* the file goes on, or a new one */
    HEAD_RESTORE,   /* the topic's ledger does */
    HEAD_OTHER_JOB, /* the topic is another job's */
    HEAD_NO_LEDGER, /* the file is damaged, and the topic has nothing to restore */
    HEAD_CONFLICT,  /* each may have batches that the other lacks: a person chooses */
};

/* `job`: job.name. `topic`: ledger.topic, with its id. */
enum head_verdict ledger_head_judge(const struct ledger_head *head,
                                    const struct local_ledger *local, const char *job,
                                    const char *topic);

#endif
