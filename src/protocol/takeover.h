/* Where a transactional job goes on, by its group's offsets. Pure; any thread. */
#ifndef TAKEOVER_H
#define TAKEOVER_H

#include "protocol/verdicts.h"

/* ── a job that runs alone ───────────────────────────────────────────────────────────────────── */

enum takeover_answer {
    TAKEOVER_KNOWN,        /* on from the group's offset */
    TAKEOVER_LEDGER,       /* no batch of the ledger was a transaction: the ledger decides */
    TAKEOVER_UNTOLD,       /* no mark, or somebody has written over it: the outputs may tell */
    TAKEOVER_MOVED,        /* stop: it isn't an offset that the job has committed */
    TAKEOVER_COPY,         /* stop: as MARK_COPY */
    TAKEOVER_AHEAD,        /* stop: as MARK_AHEAD */
    TAKEOVER_OTHER_LEDGER, /* stop: as MARK_OTHER_LEDGER */
};

/* What the group has for one input partition. */
struct takeover_offset {
    int64_t offset; /* −1 = none */
    bool ours;      /* it has a mark, of any ledger */
    struct mark_text text;
    bool incarnation_known; /* of text */
    /* The range that the batch under way has of it, or twice the ledger's next offset. */
    int64_t from, until;
};

/* `by_transaction`: the last batch of the ledger was one. */
enum takeover_answer takeover_judge(const struct verdict_self *self, bool by_transaction,
                                    const struct takeover_offset *place);

/* ── a partition just assigned to this process (G2, ending the last owner's transaction) ─────── */

enum takeover {
    TAKEOVER_CLAIM,      /* nobody can have a transaction open there */
    TAKEOVER_END_MEMBER, /* end the transaction of the mark's ledger first */
    TAKEOVER_END_ALONE,  /* the same, of a process that doesn't share: its id has no uuid */
    TAKEOVER_END_TWIN,   /* the same, of another start with our id: a new producer of ours does */
    TAKEOVER_MOVED_ONE,  /* stop: somebody has moved the offset */
    TAKEOVER_IDEMPOTENT, /* stop: the job ran with delivery.mode=idempotent, so a ledger decides */
};

/* What the group has for the partition. */
struct takeover_found {
    bool has_offset;
    bool ours; /* the offset has a mark */
    struct mark_text text;
};

/* `uuid`, `incarnation`: of this process' ledger and producer. */
enum takeover takeover_next(const char *uuid, const char *incarnation,
                            const struct takeover_found *found);

/* The group has no offset for the partition. Either nobody has read it yet, or Kafka has forgotten
 * the offset: it does so when a group has had no member for offsets.retention.minutes, or when a
 * person deletes the group or the topic. */
struct takeover_unmarked {
    int64_t first, next; /* the ledger's: it has read the partition if they differ */
    int64_t copied;      /* behind the partition's last record in the outputs; −1 = none found */
    bool by_us;          /* the outputs hold records of this ledger, */
    bool by_others;      /* … and of the job's other ledgers */
    bool forgotten;      /* the group has no offset for any partition */

    int64_t start, end;    /* of the partition's log; needed if `forgotten` or `is_latest` */
    bool has_siblings;     /* the group has offsets for other partitions of its topic */
    bool is_new_ledger;    /* it has had no batch, so it knows no earlier topic or first offset */
    bool is_latest;        /* `first` is where the log ended when the ledger was made */
    bool has_headers;      /* output.provenance */
    bool is_sql;           /* its records name no input offset */
    bool has_other_topics; /* the SQL names outputs, which weren't looked at */
    bool is_used;          /* some output partition has ever had a record, */
    bool is_cut;           /* … has older records that weren't looked at, */
    bool is_trimmed;       /* … has lost its oldest records, */
    bool is_emptied;       /* … or all of them */
};

/* Where to begin. False: it can't be told. */
bool takeover_begin(const struct takeover_unmarked *found, int64_t *offset_out);

/* ── a member's SQL batch, after its producer was replaced (G10, the batch in memory) ────────── */

enum takeover_range {
    RANGE_UNSENT,    /* the group's offset is at its beginning */
    RANGE_COMMITTED, /* … at its end, with the batch's mark */
    RANGE_LOST,      /* another process has gone on there */
};

/* `uuid`: of this process' ledger. `mark`: beside the group's `offset`; NULL = it has none. */
enum takeover_range takeover_judge_range(const char *uuid, int64_t batch, const struct range *range,
                                         int64_t offset, const struct mark_text *mark);

#endif
